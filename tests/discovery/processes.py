"""A server under `bruit service run`, and what the tests of services and their processes share."""
import os
import select
import shutil
import signal
import subprocess
import sys
from typing import Any

from harness import SECONDS, Node, becomes, folder
from programs import start
from support import Failure, Skip, until

PORT = 8080

# Listens once the file `go` exists, and notes in files of its folder what happens to it.
SERVER = """
import os, signal, socket, sys, time
os.chdir(sys.argv[1])
def note(name, text=""):
    with open("new", "w") as file:
        file.write(str(text))
    os.rename("new", name)
def end(number, _):
    note("signal", number)
    os._exit(7)
signal.signal(signal.SIGTERM, end)
signal.signal(signal.SIGINT, end)
signal.signal(signal.SIGHUP, lambda *_: note("hangup"))
note("pid", os.getpid())
while not os.path.exists("go"):
    time.sleep(0.01)
server = socket.create_server((sys.argv[2], 8080))
while True:
    server.accept()[0].close()
"""


class Wrapped:
    """The server under `bruit service run`, as the service web of `node`."""

    def __init__(self, lab: Any, node: Node, *flags: str, listens: bool = True, prefix: tuple[str, ...] = ()) -> None:
        self.folder, self.address = folder(lab), lab.block.address(9)
        if listens:
            self.listen()
        with open(self.path("log"), "w", encoding="utf-8") as log:
            self.wrapper = start(lab, *prefix, *command(node, "run"), "-name=web", f"-address={self.address}",
                                 f"-port={PORT}", *flags, "--", sys.executable, "-IS", "-c", SERVER, self.folder,
                                 self.address, stderr=log)
        lab.cleanup.callback(self.stop)
        self.pid = int(self.await_note("pid"))

    def stop(self) -> None:
        """The server must be gone before its folder is removed. The second signal ends the drain."""
        self.wrapper.send_signal(signal.SIGTERM)
        self.wrapper.send_signal(signal.SIGINT)
        self.wrapper.wait(SECONDS)

    def path(self, name: str) -> str:
        return os.path.join(self.folder, name)

    def listen(self) -> None:
        write(self.path("go"), "")

    def read(self, name: str) -> str:
        with open(self.path(name), encoding="utf-8") as file:
            return file.read()

    def await_note(self, name: str) -> str:
        until(lambda: os.path.exists(self.path(name)), SECONDS, lambda: f"the server notes {name}: {self.read('log')}")
        return self.read(name)

    def await_log(self, words: str) -> None:
        until(lambda: words in self.read("log"), SECONDS, lambda: f"the log has {words!r}: {self.read('log')}")


def wrap(lab: Any, node: Node, *words: str, prefix: tuple[str, ...] = ()) -> Any:
    """Starts the wrapper of web with three pipes. `words` are its other flags and its command."""
    wrapper = start(lab, *prefix, *command(node, "run"), "-name=web", *words,
                    stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    lab.cleanup.callback(wrapper.stdin.close)
    return wrapper


def next_line(pipe: Any) -> str:
    """Returns "" once all writers have gone."""
    line = b""
    while select.select([pipe], [], [], SECONDS)[0]:
        if (byte := os.read(pipe.fileno(), 1)) in (b"", b"\n"):
            return line.decode()
        line += byte
    raise Failure("neither a line nor the end of the pipe has come")


def await_note(wrapper: Any, words: str) -> None:
    while words not in (line := next_line(wrapper.stderr)):
        print(line)
        if not line and wrapper.poll() is not None:
            raise Failure(f"the wrapper has ended without saying {words!r}")


def write(path: str, text: object) -> None:
    with open(path, "w", encoding="utf-8") as file:
        file.write(str(text))


def command(node: Node, verb: str) -> list[str]:
    return [node.program, "service", verb, "-rpc-addr=" + node.rpc_text]


def run(*argv: str) -> tuple[int, str]:
    done = subprocess.run(argv, capture_output=True, text=True, timeout=SECONDS, check=False)
    return done.returncode, done.stderr


def refused(argv: list[str], words: str, code: int = 1) -> None:
    got = run(*argv)
    if got[0] != code or words not in got[1]:
        raise Failure(f"{argv[1:]} gives {got}, wanted code {code} and {words!r}")


def sleeper(lab: Any) -> Any:
    return start(lab, "sleep", "1000")


def end(process: Any) -> None:
    process.kill()
    process.wait()


def tie(node: Node) -> tuple[str, str] | None:
    """The process check of web, as the cluster has it."""
    checks = [check for check in node.read("health/checks/web") if check["Type"] == "process"]
    return (checks[0]["Status"], checks[0]["Output"]) if checks else None


def states(node: Node) -> dict[str, str]:
    """The status of the one check of each type."""
    return {check["Type"]: check["Status"] for check in node.read("agent/checks").values()}


def await_passing(node: Node) -> None:
    becomes(lambda: node.instances("web?passing"), ["web"])


def restart(node: Node, number: signal.Signals = signal.SIGTERM) -> None:
    node.agent.stop(number)
    node.start()


def need_pid_namespaces() -> tuple[str, ...]:
    """The prefix that runs a command as PID 1."""
    prefix = ("unshare", "-rpf", "--mount-proc", "--kill-child")
    if shutil.which("unshare") is None or run(*prefix, "true")[0] != 0:
        raise Skip("no PID namespaces")
    return prefix


def signal_first_process(unshare: Any, number: signal.Signals) -> None:
    with open(f"/proc/{unshare.pid}/task/{unshare.pid}/children", encoding="ascii") as children:
        os.kill(int(children.read()), number)
