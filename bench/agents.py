"""Agents as processes: how to start one, ask it over RPC, and read what it logs.

Serf's agent and bruit's take the same flags, speak the same RPC and log the same words (`EventMemberJoin: NAME`,
`EventMemberFailed: NAME`, `Suspect NAME has failed`, `Refuting a suspect message`), so a kind of agent is a program and
a 127.x network of its own. Times are stamped right after poll() returned, so they include this process's own
scheduling delay: below a millisecond on a quiet machine.
"""
import contextlib
import os
import re
import selectors
import subprocess
import threading
from typing import Any

from common import now
from rig.agent import Agent as RigAgent
from rig.rpc import Rpc

LOG = [(re.compile(r"EventMemberJoin: (\S+)"), "join"),
       (re.compile(r"EventMemberFailed: (\S+)"), "failed"),
       (re.compile(r"EventMemberLeave: (\S+)"), "leave"),
       (re.compile(r"Suspect (\S+) has failed"), "suspect"),
       (re.compile(r"Refuting a (suspect|dead) message"), "refute")]


class Agent(RigAgent):
    """An agent of the tests' rig that keeps no RPC connection open, because that would count as its memory."""

    def __init__(self, program: str, network: int, number: int) -> None:
        super().__init__(program, "n%03d" % number, "127.%d.%d.%d" % (network, number // 250, number % 250 + 1))

    def start(self, *flags: str, cwd: os.PathLike[str] | None = None) -> None:
        """Its log goes to a pipe, which Logs must read."""
        self.spawn([*self.command_line(), *flags], cwd=cwd, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def wait_ready(self, seconds: float = 30) -> None:
        super().wait_ready(seconds)
        self.drop_rpc()

    def open_rpc(self) -> Rpc:
        return Rpc(self.rpc_address, timeout=60)

    def ask(self, command: str, request: object = None) -> Any:
        with contextlib.closing(self.open_rpc()) as rpc:
            return rpc.call(command, request, has_answer=True)

    def alive_count(self) -> int:
        return sum(member["Status"] == "alive" for member in self.ask("members")["Members"])

    def crash(self) -> float:
        """Sends SIGKILL, and returns when it was sent."""
        self.process.kill()
        at = now()
        self.process.wait()
        return at


class Kind:
    """serf, bruit, or both by turns in one cluster; node 0 is then Serf's."""
    NETWORKS = {"serf": 77, "bruit": 78, "mixed": 76}

    def __init__(self, name, programs):
        self.name = name
        self.network = self.NETWORKS[name]
        self.programs = [programs["serf"], programs["bruit"]] if name == "mixed" else [programs[name]]

    def agents(self, count):
        return [Agent(self.programs[i % len(self.programs)], self.network, i) for i in range(count)]


class Logs(threading.Thread):
    """Reads every agent's log. Each line that reports something becomes (time, who says it, what, about whom)."""

    def __init__(self):
        super().__init__(daemon=True)
        self.selector = selectors.DefaultSelector()
        self.changed = threading.Condition()
        self.seen = []
        self.new = []
        wake_read, self.wake_write = os.pipe()
        os.set_blocking(wake_read, False)
        self.selector.register(wake_read, selectors.EVENT_READ, None)
        self.is_over = False
        self.start()

    def add(self, agent):
        os.set_blocking(agent.process.stdout.fileno(), False)
        self.new.append(agent)
        os.write(self.wake_write, b"x")

    def stop(self):
        self.is_over = True
        os.write(self.wake_write, b"x")
        self.join(5)
        self.selector.close()
        os.close(self.wake_write)

    def run(self):
        unread = {}
        while not self.is_over:
            ready = self.selector.select(1.0)
            at = now()
            found = []
            for key, _ in ready:
                if key.data is None:
                    os.read(key.fd, 4096)
                else:
                    self._read(key, at, unread, found)
            while self.new:
                agent = self.new.pop(0)
                unread[agent.process.stdout.fileno()] = b""
                self.selector.register(agent.process.stdout, selectors.EVENT_READ, agent)
            if found:
                with self.changed:
                    self.seen.extend(found)
                    self.changed.notify_all()

    def _read(self, key, at, unread, found):
        try:
            bytes_ = os.read(key.fd, 65536)
        except BlockingIOError:
            return
        except OSError:
            bytes_ = b""
        if not bytes_:
            self.selector.unregister(key.fileobj)
            return
        *lines, unread[key.fd] = (unread[key.fd] + bytes_).split(b"\n")
        for line in lines:
            text = line.decode("utf-8", "replace")
            for pattern, what in LOG:
                match = pattern.search(text)
                if match:
                    found.append((at, key.data.name, what, match.group(1)))
                    break

    def mark(self):
        with self.changed:
            return len(self.seen)

    def since(self, mark):
        with self.changed:
            return self.seen[mark:]

    def wait(self, mark, is_done, timeout):
        """Shows `is_done` each report after `mark` until it says yes, which is returned."""
        end = now() + timeout
        with self.changed:
            while True:
                while mark < len(self.seen):
                    mark += 1
                    if is_done(self.seen[mark - 1]):
                        return True
                left = end - now()
                if left <= 0:
                    return False
                self.changed.wait(min(left, 1.0))
