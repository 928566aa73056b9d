"""Commands as the first process of a container, to which the kernel gives only the signals that it handles."""
import os
import signal
import socket
import subprocess
from pathlib import Path
from typing import Any

from harness import SECONDS, Node, discovery, folder, same
from programs import program, start
from support import PATIENCE, Skip, until

KILLED = 128 + signal.SIGTERM
AS_PID_1 = ["--map-root-user", "--pid", "--kill-child"]


def start_as_pid_1(lab: Any, words: str, **options: Any) -> "subprocess.Popen[str]":
    unshare = program("unshare")
    if subprocess.call([unshare, *AS_PID_1, "true"]) != 0:
        raise Skip("needs PID namespaces")
    process: subprocess.Popen[str] = start(lab, unshare, *AS_PID_1, os.path.abspath(lab.binaries["ours"]),
                                           *words.split(), **options)
    return process


def exit_code_at_sigterm(outer: "subprocess.Popen[str]") -> int:
    os.kill(int(Path(f"/proc/{outer.pid}/task/{outer.pid}/children").read_text()), signal.SIGTERM)
    return outer.wait(SECONDS * PATIENCE)


@discovery()
def test_commands_that_wait_end_at_sigterm_as_pid_1(lab: Any) -> None:
    """The agent accepts each command's connection, and never answers."""
    place = folder(lab)
    agent = lab.cleanup.enter_context(socket.create_server((lab.block.address(0), 0)))
    agent.settimeout(SECONDS * PATIENCE)
    address = "%s:%d" % agent.getsockname()
    variables = {**os.environ, "BRUIT_RPC_ADDR": address, "CONSUL_HTTP_ADDR": address}
    for words, code in [("monitor", KILLED), ("kv watch", KILLED), ("topic subscribe news", KILLED),
                        ("wait -members=2", KILLED), ("query load", KILLED), ("backup file", KILLED),
                        ("consul snapshot save file", KILLED), ("consul kv export", KILLED),
                        ("consul monitor", 0), ("consul watch -type=nodes true", 0)]:
        outer = start_as_pid_1(lab, words, env=variables, cwd=place)
        with agent.accept()[0]:
            same((words, exit_code_at_sigterm(outer)), (words, code))
    same(os.listdir(place), [])


@discovery()
def test_a_watch_ends_at_sigterm_while_its_handler_runs(lab: Any) -> None:
    node, ran = Node(lab), Path(folder(lab), "ran")
    outer = start_as_pid_1(lab, "consul watch -http-addr=%s:%d -type=nodes " % node.http_address +
                           f"touch {ran}; sleep 1000")
    until(ran.exists, SECONDS, "the handler runs")
    same(exit_code_at_sigterm(outer), 0)
