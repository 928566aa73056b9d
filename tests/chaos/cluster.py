"""The agents, one on each host, and the truth about what has happened to them."""
import base64
import itertools
import json
import os
import shutil
import signal
import subprocess
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from network import SEED_NAME, Host, Sites
from rig.agent import RPC_PORT, Agent
from rig.lines import REGION_COUNT
from rig.rpc import Rpc
from rig.waiting import Failure, Skip

DNS_PORT = 8600
PINNED_COUNT = 3
HUB_SIZE = 3  # the first agents, which are also the seeds
OFFICE_COUNT = 3  # in a tree: the agents after the first
USUAL_CODES = {signal.SIGINT: 0, signal.SIGTERM: 1, signal.SIGKILL: -signal.SIGKILL}
LEFT_SOMETHING_BEHIND = 69


@dataclass(eq=False)
class Run:
    """One process of a member."""

    ended_by: signal.Signals | None = None  # set before the signal is sent
    owes_its_messages: bool = False  # it stopped in order, within reach of the others, and reported no loss


class Member(Agent):
    """Clients reach it on the loopback of its host, so faults of the network do not cut them off."""

    http_timeout = 120.0

    def __init__(self, kind: str, program: str, number: int, root: Path, key: str, site: int | None) -> None:
        self.kind, self.host, self.folder = kind, Host(number, site or 0), root / f"{kind}-{number}"
        self.keyring, self.data, self.clock = (self.folder / name for name in ("keyring", "data", "clock"))
        super().__init__(program, self.folder.name, self.host.addresses[-1], [f"-keyring-file={self.keyring}"],
                         rpc_address=("127.0.0.1", RPC_PORT), namespace=self.host.namespace)
        self.flags += ["-retry-join=" + SEED_NAME, "-retry-interval=3s"]
        if site is not None:
            self.flags.append(f"-tag=zone=z{site}")
        if kind != "serf":
            self.flags += [self.http_flag, f"-dns-addr=127.0.0.1:{DNS_PORT}", f"-data-dir={self.data}"]
        self.folder.mkdir()
        self.keyring.write_text(json.dumps([key]))
        self.run = Run()
        self.pathless: list[Member] = []  # those to which it has no direct path, from the start to the end
        self.behind: list[Member] = []  # those whose only way to the others leads through it
        self.is_flooded = False  # its publisher sends more than a slow link carries
        self.is_touched = False  # a fault of this round has made it hard or impossible to reach
        self.is_gone = False  # a scale-in has taken its host, and the others must agree without it
        self.is_doomed = False  # its host will die in this round, perhaps together with the second copy of its writes

    def start(self) -> None:
        self.address, self.run = self.host.addresses[-1], Run()
        with open(self.folder / "log", "ab") as log:
            self.spawn(stdout=log, stderr=log, env={**os.environ, "WALL_CLOCK_LINK": str(self.clock),
                                                    "LD_PRELOAD": str(self.folder.parent / "wall_clock.so")})
        self.wait_ready(120)

    def reaches(self, other: "Member") -> bool:
        """Is there a direct path between the two, once all faults are mended?"""
        return other not in self.pathless

    def check_process(self) -> None:
        if not self.is_running:
            raise Failure(f"{self} ended by itself, with {self.process.returncode}")

    def end(self, how: signal.Signals) -> bool:
        """Returns False if the agent has reported that something stayed behind."""
        self.check_process()
        self.run.ended_by = how
        code = self.stop(how)
        # Serf also ends with 1 if a leave has taken too long.
        if code not in (USUAL_CODES[how], LEFT_SOMETHING_BEHIND) and (self.kind != "serf" or code != 1):
            raise Failure(f"{self} ended with {code} after {how.name}")
        return code == USUAL_CODES[how]

    def open(self, timeout: float | None = 120) -> tuple[Rpc, Run]:
        """A new connection, and the process that is certainly behind it."""
        run = self.run
        rpc = Rpc(self.rpc_address, self.namespace, timeout)
        if run is not self.run or run.ended_by:
            rpc.close()
            raise ConnectionError("the agent is ending")
        return rpc, run


def present(members: list[Member]) -> list[Member]:
    return [member for member in members if not member.is_gone]


def new_key() -> str:
    return base64.b64encode(os.urandom(32)).decode()


class Cluster:
    """`members` are all agents, and `agents` those of bruit. The last three of these run the service `pin`."""

    def __init__(self, root: Path, programs: list[tuple[str, str]], cut_off_seconds: float | None = None,
                 network: str | None = None) -> None:
        if not shutil.which("cc"):
            raise Skip("needs a C compiler with the name cc")
        subprocess.run(["cc", "-shared", "-fPIC", Path(__file__).parents[1] / "rig/wall_clock.c",
                        "-o", root / "wall_clock.so"], check=True)
        self.network, self.key = Sites(root, network), new_key()
        self.members = [Member(*each, number, root, self.key, (number - 1) % REGION_COUNT if network else None)
                        for number, each in enumerate(programs, 1)]
        self.agents = [member for member in self.members if member.kind != "serf"]
        self.pinned = self.agents[-PINNED_COUNT:]
        self.network.seeds = [agent.host for agent in self.agents[:HUB_SIZE]]
        (root / "pin.json").write_text(json.dumps({"service": {"name": "pin", "port": 1}}))
        for agent in self.pinned:
            agent.flags.append(f"-config-file={root}/pin.json")
        if cut_off_seconds is not None:
            (root / "timeout.json").write_text(json.dumps({"cut_off_timeout": f"{cut_off_seconds:.0f}s"}))
            for agent in self.agents:
                agent.flags.append(f"-config-file={root}/timeout.json")

    def keep_paths(self, has_path: Callable[[Member, Member], bool]) -> None:
        """Two members drop each other's packets, unless `has_path` holds for them in either order."""
        for member in self.members:
            member.pathless = [other for other in self.members
                               if not (other is member or has_path(member, other) or has_path(other, member))]
            if member.pathless:
                rule = f"ip saddr {{ {', '.join(other.host.range for other in member.pathless)} }} drop"
                member.host.run("nft -f -", f"table inet paths {{\nchain in {{ type filter hook input priority 0\n"
                                            f"{rule}\n}}\n}}\n")

    def make_hub(self) -> None:
        """All members but the seeds become sites, which reach only the seeds."""
        self.keep_paths(lambda member, _: member.host in self.network.seeds)

    def make_tree(self) -> None:
        """The first member reaches only the offices, and each office its share of the others. Each names the one above
        as its seed, and the first names the offices."""
        head, offices, sites = self.members[0], self.members[1:1 + OFFICE_COUNT], self.members[1 + OFFICE_COUNT:]
        above = dict.fromkeys(offices, head) | dict(zip(sites, itertools.cycle(offices)))
        self.keep_paths(lambda member, other: above.get(member) is other)
        head.behind = offices + sites
        for office in offices:
            office.behind = [site for site in sites if above[site] is office]
        for member in self.members:
            member.flags.remove("-retry-join=" + SEED_NAME)
            seeds = offices if member is head else [above[member]]
            member.flags += ["-retry-join=" + seed.address for seed in seeds]

    def require_tls(self, root: Path, program: Path) -> None:
        for words in (["ca"], ["cert", *(agent.name for agent in self.agents)]):
            subprocess.run([program, "tls", *words], cwd=root, check=True, capture_output=True)
        for agent in self.agents:
            agent.flags += ["-tls-name={name}.bruit.internal", f"-tls-ca-file={root}/ca.pem",
                            f"-tls-cert-file={root}/{agent.name}.pem", f"-tls-key-file={root}/{agent.name}-key.pem"]
            agent.flags.remove(f"-keyring-file={agent.keyring}")

    def check_processes(self) -> None:
        for member in present(self.members):
            member.check_process()

    def wrong_views(self) -> list[str]:
        wanted = {member.name: (member.address, "alive") for member in present(self.members)}
        gone = {(member.name, status) for member in self.members if member.is_gone for status in ("failed", "left")}
        views = {member: {name: (row.address, row.status) for name, row in member.members().items()
                          if (name, row.status) not in gone} for member in present(self.members)}
        answers = {agent: agent.get("bruit/ready") for agent in present(self.agents)}
        return ([f"{member} sees {view}" for member, view in views.items() if view != wanted] +
                [f"{agent} is not ready: {answer.text}" for agent, answer in answers.items()
                 if answer.status != 200 or answer.json["CutOff"]])
