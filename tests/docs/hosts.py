"""Hosts on one bridge. Each has a network namespace, a host name, and a folder that stands for its `OWN_PATHS`."""
import itertools
import os
import re
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from manual import DOCS, place_of, script_of

PACKAGED_SETTINGS = DOCS.parent / "packaging/systemd/agent.json"
OWN_PATHS = r"/etc/(bruit|serf|consul\.d)|/var/lib/bruit|/usr/bin/consul|/usr/local/bin"
SUDO = 'sudo() { "$@"; }'
SWITCH_NUMBERS = itertools.count()


def run_shell(script: str) -> None:
    subprocess.run(["sh", "-ec", script], check=True)


class Lan:
    """The hosts of the manual, on one switch."""

    def __init__(self, top: Path) -> None:
        self.top = top
        self.hosts: list[Host] = []
        self.switch = f"switch{next(SWITCH_NUMBERS)}"
        run_shell(f"ip link add {self.switch} type bridge; ip link set {self.switch} up")

    def new_host(self) -> "Host":
        """Host N is webN at 10.0.0.N."""
        self.hosts.append(Host(len(self.hosts) + 1, self.top, self.switch))
        return self.hosts[-1]

    def follow(self, *blocks: str) -> None:
        """Runs blocks of the manual where they say, or else on web1."""
        for block in blocks:
            where = place_of(block) or self.hosts[0].name
            chosen = [host for host in self.hosts if where in (host.name, "each host")]
            assert chosen, f"there is no host {where} for {block}"
            for host in chosen:
                print(f"--- on {host.name}:\n{block}", flush=True)
                host.run(block)

    @contextmanager
    def another(self) -> Iterator["Lan"]:
        """A network with a folder of its own, for a section that would spoil web1 to web3 for the next."""
        network = Lan(Path(tempfile.mkdtemp(dir=self.top)))
        yield network
        for host in network.hosts:
            host.close()


class Host:
    def __init__(self, number: int, top: Path, switch: str) -> None:
        self.name, self.address = f"web{number}", f"10.0.0.{number}"
        self.folder = top / self.name
        self.terminals: list[subprocess.Popen[bytes]] = []
        self.write("/etc/bruit/agent.json", PACKAGED_SETTINGS.read_text())
        self.holder = subprocess.Popen(["unshare", "--net", "--uts", "sh", "-c", "echo; exec sleep 1800"],
                                       stdout=subprocess.PIPE)
        assert self.holder.stdout is not None
        self.holder.stdout.readline()
        run_shell(f"ip link add {switch}-{number} type veth peer name eth0 netns {self.holder.pid}; "
                  f"ip link set {switch}-{number} master {switch} up")
        self.run(f"hostname {self.name}; ip link set lo up; ip addr add {self.address}/24 dev eth0; "
                 "ip link set eth0 up")

    def localize(self, text: str) -> str:
        """The test has one user. Files that a page writes for all hosts get a path from the working directory."""
        text = re.sub(r" -[og] bruit\b", "", text).replace('"/var/lib/bruit', '"../bruit')
        return re.sub(OWN_PATHS, lambda path: f"{self.folder}{path[0]}", text)

    def command_of(self, script: str) -> list[str]:
        return ["nsenter", "--target", str(self.holder.pid), "--net", "--uts", "env", "-C", str(self.folder.parent),
                f"HOST_ROOT={self.folder}", "sh", "-ec", SUDO + script_of(self.localize(script))]

    def run(self, script: str) -> None:
        subprocess.run(self.command_of(script), check=True, stdin=subprocess.DEVNULL, timeout=120)

    def output_of(self, script: str) -> str:
        return subprocess.check_output(self.command_of(script), stdin=subprocess.DEVNULL, timeout=120, text=True)

    def write(self, path: str, text: str) -> None:
        """The file may be run."""
        file = Path(self.localize(path))
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(self.localize(text))
        file.chmod(0o755)

    def start(self, script: str) -> Path:
        """Runs a script that does not return, as in a terminal of its own. Returns the file with its output."""
        log = self.folder / f"log-{len(self.terminals)}"
        with open(log, "wb") as output:
            self.terminals.append(subprocess.Popen(self.command_of(script), stdin=subprocess.DEVNULL, stdout=output,
                                                   stderr=output, start_new_session=True))
        return log

    def kill_agent(self) -> None:
        """Ends the agent of the unit as a crash would."""
        self.run("systemctl kill -s KILL bruit")

    def close_terminals(self) -> None:
        for terminal in self.terminals:
            if terminal.poll() is None:
                os.killpg(terminal.pid, signal.SIGKILL)
                terminal.wait()

    def close(self) -> None:
        self.close_terminals()
        if (self.folder / "pid").exists():
            self.kill_agent()
        self.holder.kill()
        self.holder.wait()
