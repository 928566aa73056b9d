"""systemd's variables and messages pass through `bruit service run`. tests/surroundings has the real systemd."""
import os
import select
import socket
import struct
import subprocess
import sys
from typing import Any

from harness import SECONDS, Node, discovery, folder, same
from processes import next_line, wrap
from support import Skip

PYTHON = (sys.executable, "-IS", "-c")
CONNECT = """
import os, socket
manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
manager.connect(os.environ["NOTIFY_SOCKET"].replace("@", "\\0"))
"""
NOTIFY = CONNECT + """
for text in b"", b"MAINPID=1", b"x" * 5000, b"READY=1\\nMAINPID=1\\nSTATUS=MAINPID=1":
    manager.send(text)
reader, writer = os.pipe()
socket.send_fds(manager, [b"BARRIER=1"], [writer])
os.close(writer)
os.read(reader, 1)
manager.send(b"STOPPING=1")
os._exit(0)
"""


def open_manager(lab: Any, path: str) -> Any:
    manager = lab.cleanup.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
    manager.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
    manager.settimeout(SECONDS)
    manager.bind(path.replace("@", "\0"))
    return manager


@discovery({"path": {"mark": ""}, "abstract": {"mark": "@"}})
def test_notifications_come_from_the_main_process_at_a_socket_that_is(lab: Any, mark: str) -> None:
    path = mark + folder(lab) + "/notify"
    manager = open_manager(lab, path)
    wrapper = wrap(lab, Node(lab), "--", *PYTHON, NOTIFY, prefix=("env", "NOTIFY_SOCKET=" + path))
    for wanted, file_count in (b"READY=1\nSTATUS=MAINPID=1", 0), (b"BARRIER=1", 1), (b"STOPPING=1", 0):
        text, control, _, _ = manager.recvmsg(8192, 256)
        sender, *files = (struct.unpack_from("i", data)[0] for _, _, data in control)
        same((text, sender, len(files)), (wanted, wrapper.pid, file_count))
        for file in files:
            os.close(file)
    same(wrapper.wait(SECONDS), 0)


@discovery()
def test_another_user_notifies_only_from_the_session_of_the_command(lab: Any) -> None:
    if os.getuid() != 0:
        raise Skip("only root can change its user")
    path, as_nobody = folder(lab) + "/notify", CONNECT + "os.setuid(65534)\n"
    manager = open_manager(lab, path)
    wrapper = wrap(lab, Node(lab), "--", "sh", "-c", 'echo "$NOTIFY_SOCKET"; read go; "$@"; exit', "sh", *PYTHON,
                   as_nobody + "manager.send(b'READY=1'); os.read(0, 1)", prefix=("env", "NOTIFY_SOCKET=" + path))
    subprocess.run([*PYTHON, as_nobody + "manager.send(b'STOPPING=1')"], check=True,
                   env={**os.environ, "NOTIFY_SOCKET": next_line(wrapper.stdout)})
    print(file=wrapper.stdin, flush=True)
    same(manager.recv(100), b"READY=1")


@discovery()
def test_the_command_alone_has_the_sockets_and_the_watchdog(lab: Any) -> None:
    """A variable that names another process stays as it is."""
    activate = 'LISTEN_FDS=9 LISTEN_PID=$$ WATCHDOG_PID=$$ SYSTEMD_EXEC_PID=1 exec "$@" 3>&1 >/dev/null'
    server = "echo $(($$ - LISTEN_PID)) $(($$ - WATCHDOG_PID)) $SYSTEMD_EXEC_PID >&3; exec cat 3>&-"
    wrapper = wrap(lab, Node(lab), "--", "sh", "-c", server, prefix=("sh", "-c", activate, "sh"))
    same(next_line(wrapper.stdout), "0 0 1")
    assert select.select([wrapper.stdout], [], [], SECONDS)[0], "the wrapper keeps the descriptor open"
    same(next_line(wrapper.stderr), "bruit service run: web is registered")
