"""An agent of bruit or Serf as a child process."""
import contextlib
import glob
import os
import signal
import subprocess
from collections.abc import Iterable
from typing import Any

from .http_client import HttpClient
from .linux import die_with_parent, inside
from .rpc import Member, Rpc
from .waiting import PATIENCE, Failure, Late, Skip, until

GOSSIP_PORT = 7946
RPC_PORT = 7373
HTTP_PORT = 8500

# Most agents of tests have no data directory, and not all are started by this class.
os.environ["BRUIT_IN_MEMORY"] = "1"


def skip_if_static(program: str) -> None:
    """For a test that preloads a library, which a static program ignores."""
    if "static build" in subprocess.run([program, "version"], capture_output=True, text=True, check=True).stdout:
        raise Skip("a static program preloads no library")


def text_of(address: tuple[str, int]) -> str:
    host, port = address
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


class Agent(HttpClient):
    """Starts, signals and asks one agent, which can be started again after its end.

    HTTP is not switched on by itself, because Serf has none: a caller that wants it adds `http_flag` to `flags`.
    """

    def __init__(self, program: str, name: str, address: str, flags: Iterable[str] = (), port: int = GOSSIP_PORT,
                 rpc_address: tuple[str, int] | None = None, namespace: int | None = None) -> None:
        self.program, self.name, self.address, self.port = program, name, address, port
        self.flags, self.namespace = list(flags), namespace
        self.rpc_address = rpc_address or (address, RPC_PORT)
        self.http_address = (self.rpc_address[0], HTTP_PORT)
        self.is_paused = self.has_answered = False
        self.rpc_connection: Rpc | None = None

    def __str__(self) -> str:
        return self.name

    @property
    def gossip_address(self) -> str:
        return text_of((self.address, self.port))

    @property
    def rpc_text(self) -> str:
        return text_of(self.rpc_address)

    @property
    def http_flag(self) -> str:
        return "-http-addr=" + text_of(self.http_address)

    @property
    def is_running(self) -> bool:
        return hasattr(self, "process") and self.process.poll() is None

    # ---- control

    def command_line(self) -> list[str]:
        return [self.program, "agent", "-node=" + self.name, "-bind=" + self.gossip_address,
                "-rpc-addr=" + self.rpc_text, *self.flags]

    def spawn(self, argv: list[str] | None = None, **options: Any) -> None:
        """Starts the process, and does not wait for it. The options are those of subprocess.Popen."""
        self.drop_rpc()
        options = {"stdin": subprocess.DEVNULL, "stdout": subprocess.DEVNULL, "preexec_fn": die_with_parent, **options}
        with inside(self.namespace):
            self.process: subprocess.Popen[bytes] = subprocess.Popen(argv or self.command_line(), **options)
        self.is_paused = False

    def wait_ready(self, seconds: float = 20) -> None:
        def answers() -> bool:
            if not self.is_running:
                raise Failure(f"{self} ended with exit code {self.process.returncode}")
            try:
                self.rpc()
                return True
            except OSError:
                return False
        # An agent that hangs at a restart withholds what it had accepted, which earns no second try.
        until(answers, seconds, f"{self} answers at {self.rpc_text}", Failure if self.has_answered else Late)
        self.has_answered = True

    def stop(self, how: signal.Signals, seconds: float = 120) -> int:
        """Sends the signal, waits for the end, and returns the exit code."""
        self.process.send_signal(how)
        try:
            return self.process.wait(seconds * PATIENCE)
        except subprocess.TimeoutExpired:
            raise Failure(f"{self} still runs {seconds * PATIENCE:.0f} s after {how.name}") from None
        finally:
            self.drop_rpc()

    def kill(self) -> None:
        self.stop(signal.SIGKILL)

    def pause(self) -> None:
        self.process.send_signal(signal.SIGSTOP)
        until(self.is_stopped, 10, f"{self} is stopped")
        self.is_paused = True

    def is_stopped(self) -> bool:
        """On a busy machine other threads work on until the one that got the signal has had its turn."""
        states = []
        for path in glob.glob(f"/proc/{self.process.pid}/task/*/stat"):
            with contextlib.suppress(OSError), open(path, encoding="ascii", errors="replace") as file:
                states.append(file.read().rpartition(")")[2].split()[0])
        return set(states) == {"T"}

    def resume(self) -> None:
        self.process.send_signal(signal.SIGCONT)
        self.is_paused = False

    # ---- questions

    def rpc(self) -> Rpc:
        """A connection that stays open until the agent ends. Only one thread may use it."""
        if self.rpc_connection is None:
            self.rpc_connection = Rpc(self.rpc_address, self.namespace)
        return self.rpc_connection

    def drop_rpc(self) -> None:
        if self.rpc_connection is not None:
            self.rpc_connection.close()
            self.rpc_connection = None

    def members(self) -> dict[str, Member]:
        rows = self.rpc().call("members", has_answer=True)["Members"]
        view = {row["Name"]: Member(row) for row in rows}
        if len(view) != len(rows):
            raise Failure(f"{self} lists a name twice: {sorted(row['Name'] for row in rows)}")
        return view
