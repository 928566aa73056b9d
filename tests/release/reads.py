"""Each cell of the manual's table "When a read fails", through each interface. readers.py has the interfaces.

A scene brings two agents and a program in each language into the state of one row. Each of them holds a key, an
instance of the service `held`, and a value of the aggregate `held`. Nobody has anything named `missing`.
"""
import contextlib
import os
import re
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from typing import Any, NamedTuple

import ordinary
from readers import INTERFACES, LATE_SERVFAIL, SECONDS, SERVFAIL, AgentMember, Interface, LibraryMember, Read
from support import LAST, ROOT, Case, output_of

from rig.waiting import Failure, now, until

MANUAL = ROOT / "docs/concepts/partitions.md"
KINDS = {"a key": "key", "a list of keys": "keys", "services": "services", "owners": "owners",
         "an aggregate": "aggregate"}
# What the words of a cell mean for a read of something that is: held, missing, only beyond a partition.
MEANINGS = {
    "answers": ("found", "none", "found"),
    "waits": ("waits", "waits", "waits"),
    "waits, unless it holds the key": ("found", "waits", "waits"),
    "fails": ("fails", "fails", "fails"),
    "fails if missing": ("found", "fails", "fails"),
    "fails if empty": ("found", "fails", "fails"),
    "fails if none": ("found", "fails", "fails"),
    "fails if none, else partial": ("partial", "fails", "fails"),
    "fails if all healthy ones are out of reach": ("found", "none", "fails"),
}
TARGETS = ("held", "missing", "far")
LANGUAGES = ("c", "python", "go")
NAMES = ("agent", "stale-agent", *LANGUAGES)
MEMORY = 1 << 20
LARGE = "x" * 400_000  # two fit into MEMORY
STOPPED = "has stopped|Connection|connect|closed|shutting down|Timeout"

Member = AgentMember | LibraryMember


def table_of_manual() -> dict[str, dict[str, str]]:
    section = MANUAL.read_text().partition("## When a read fails")[2].partition("\n## ")[0]
    head, _, *rows = (re.sub(r"\[(.*?)\]\(.*?\)", r"\1", line).strip("| ").split(" | ")
                      for line in section.splitlines() if line.startswith("|"))
    return {row[0]: {KINDS[title]: cell for title, cell in zip(head[1:], row[1:], strict=True)} for row in rows}


def expected(cell: str, target: str, is_stale: bool) -> str:
    if is_stale and "*" in cell and target != "missing":
        return "found"
    return MEANINGS[cell.replace("*", "")][TARGETS.index(target)]


def key_of(member: Member) -> str:
    return "held/" + member.address


class Stage:
    """The members of one scene, in a network of their own."""

    def __init__(self, agent: Path, programs: dict[str, ordinary.Program], network: str, folder: Path,
                 stack: contextlib.ExitStack) -> None:
        self.agent, self.programs, self.network, self.folder, self.stack = agent, programs, network, folder, stack
        self.members: dict[str, Any] = {}  # those that are asked
        self.count = 0
        self.has_tls = False

    def address(self, host: int) -> str:
        return f"{self.network}.{host}"

    def spawn(self, role: str, name: str, seeds: list[str], memory: int) -> Any:
        self.count += 1
        address = self.address(self.count)
        member: Member
        if role in LANGUAGES:
            program = self.programs[role]
            more = {"READ_MEMORY": str(memory)} | ({"READ_TLS": str(self.folder)} if self.has_tls else {})
            member = LibraryMember(replace(program, environment=program.environment | more), name, address, seeds,
                                   self.folder)
        else:
            settings = {"retry_join": seeds, "kv_memory": str(memory),
                        "dns_config": {"serve_stale": role == "stale-agent"}}
            if self.has_tls:
                settings |= {"tls_ca_file": f"{self.folder}/ca.pem", "tls_cert_file": f"{self.folder}/{name}.pem",
                             "tls_key_file": f"{self.folder}/{name}-key.pem", "tls_name": "{name}.test"}
            member = AgentMember(self.agent, name, address, settings, self.folder)
        self.stack.callback(member.kill)
        member.wait_ready(SECONDS)
        return member

    def start_peer(self, name: str = "peer", seed: Member | None = None) -> Any:
        """An agent with room for everything, which is not asked."""
        return self.spawn("agent", name, [seed.address] if seed else [], 64 * MEMORY)

    def start(self, *seeds: str, name: str = "") -> None:
        self.members = {role: self.spawn(role, name or role, list(seeds), MEMORY) for role in NAMES}

    def hold(self) -> None:
        for member in self.members.values():
            member.hold(key_of(member))

    def start_cluster(self, peer: AgentMember, size: int = len(NAMES) + 1) -> None:
        self.start(peer.address)
        self.await_all("owners", "held", "found")
        self.hold()
        until(lambda: len(peer.get("kv/held/?keys").text.split(",")) == len(NAMES), SECONDS, "the peer has all keys")
        for role in "python", "go":
            until(lambda role=role: self.members[role].ask("members held") == f"{len(NAMES)} of {size}", SECONDS,
                  f"the aggregate in {role} has {len(NAMES)} values of {size} members")
        self.await_all("aggregate", "held", "found")

    def await_all(self, kind: str, name: str, wanted: str) -> None:
        """One read shows that a member has reached the state. The name "own" stands for its key."""
        for role, member in self.members.items():
            read = Read(kind, key_of(member) if name == "own" else name)
            until(lambda member=member, read=read: probe(member, read) == wanted, SECONDS,
                  lambda role=role, member=member, read=read:
                  f"{role} answers {read} with '{probe(member, read)}', and not with '{wanted}'")

    def make_certificates(self) -> None:
        self.has_tls = True
        output_of(self.agent, "tls", "ca", f"-out={self.folder}")
        output_of(self.agent, "tls", "cert", f"-ca-file={self.folder}/ca.pem", f"-ca-key-file={self.folder}/ca-key.pem",
                  "-domain=test", f"-out={self.folder}", "peer", *NAMES)

    def shorten_certificate(self, name: str, seconds: int) -> None:
        """Only `openssl ca` makes certificates that last for seconds."""
        folder = self.folder
        (folder / "index").write_text("")
        (folder / "conf").write_text(f"[ca]\ndefault_ca=c\n[c]\ndatabase={folder}/index\nnew_certs_dir={folder}\n"
                                     "default_md=sha256\ncopy_extensions=copy\nrand_serial=yes\npolicy=p\n"
                                     "[p]\ncommonName=supplied\n")
        output_of("openssl", "req", "-new", "-config", "/dev/null", "-key", folder / f"{name}-key.pem", "-subj",
                  "/CN=" + name, "-addext", f"subjectAltName=DNS:{name}.test", "-out", folder / "request")
        begin, end = (time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + offset)) for offset in (-60, seconds))
        output_of("openssl", "ca", "-batch", "-notext", "-config", folder / "conf", "-cert", folder / "ca.pem",
                  "-keyfile", folder / "ca-key.pem", "-startdate", begin, "-enddate", end, "-in", folder / "request",
                  "-out", folder / "short")
        (folder / "short").replace(folder / f"{name}.pem")

    def logs(self) -> str:
        return "".join(f"\n--- {path.name}\n{path.read_text()[-600:]}" for path in sorted(self.folder.glob("*.log")))


def probe(member: Member, read: Read) -> str:
    return member.by_command(read) if isinstance(member, AgentMember) else member.by_call(read)


# ---- the scenes


def be_well(stage: Stage) -> None:
    stage.start_cluster(stage.start_peer())


def give_up_on_a_seed(stage: Stage) -> None:
    """The agents are two of three seeds."""
    stage.start(stage.address(1), stage.address(2), stage.address(99))
    stage.await_all("owners", "held", "found")
    stage.hold()
    stage.await_all("aggregate", "held", "found")


def meet_nobody(stage: Stage) -> None:
    stage.start(stage.address(99))
    stage.hold()


def lose_the_name(stage: Stage) -> None:
    """The agents and Python then stop. The keys that they cannot hand over keep them running for 8 s.

    A member with keys must join by itself, which also makes a library unsynced. So C and Go are joined while empty.
    """
    def lose(role: str) -> None:
        member = stage.members[role]
        if role in ("c", "go"):
            voter.join(member.address)
        else:
            member.hold(key_of(member))
            member.join(voter.address)
        log = stage.folder / f"{member.address}.log"
        until(lambda: "minority in name conflict resolution" in log.read_text(), SECONDS, f"{role} loses the vote")
        if role in ("c", "go"):
            member.hold(key_of(member))

    voter = stage.start_peer("voter", stage.start_peer("taken"))
    until(lambda: len(voter.members()) == 2, SECONDS, "the voter knows the holder of the name")
    stage.start(name="taken")
    for roles in ("c", "go"), ("agent", "stale-agent", "python"):
        with ThreadPoolExecutor(len(roles)) as pool:
            list(pool.map(lose, roles))


def fill_the_store(stage: Stage) -> AgentMember:
    peer: AgentMember = stage.start_peer()
    stage.start_cluster(peer)
    for number in range(3):
        peer.put(f"bruit/key/large/{number}?ack=1", LARGE)
    stage.await_all("key", "missing", "fails: full")
    return peer


def refuse_successors(stage: Stage) -> None:
    peer = fill_the_store(stage)
    for member in stage.members.values():
        peer.put(f"bruit/key/{key_of(member)}?ack=1", LARGE)
    stage.await_all("key", "own", "fails: full")
    meta = {f"m{number}": "x" * 500 for number in range(10)}
    for number in range(80):  # more than the keys have left, and the sixteenth that services have on top
        peer.put("agent/service/register", {"Name": f"large{number}", "Meta": meta})
    stage.await_all("services", "held", "fails: full")


def lose_the_majority(stage: Stage) -> None:
    """A stopped process is as silent as one beyond a partition."""
    peers = [stage.start_peer()]
    peers += [stage.start_peer(f"peer{number}", peers[0]) for number in range(len(NAMES))]
    peers[0].put("agent/service/register", {"Name": "far"})
    stage.start_cluster(peers[0], len(NAMES) + len(peers))
    stage.await_all("services", "far", "found")
    for peer in peers:
        peer.pause()
    stage.await_all("services", "far", "fails: cut off")
    stage.await_all("aggregate", "held", "partial")


def be_revoked(stage: Stage) -> None:
    stage.make_certificates()
    peer = stage.start_peer()
    stage.start_cluster(peer)
    for name in NAMES:
        done = peer.run("revoke", f"-signer={stage.folder}/ca.pem", f"-cert={stage.folder}/{name}.pem", name)
        assert done.returncode in (0, 2), done.stderr
    stage.await_all("key", "missing", "fails: revoked")


def expire(stage: Stage) -> None:
    """Members look at their files every 5 s, and refuse an expired one. So one that was too slow gets another."""
    stage.make_certificates()
    stage.start()
    stage.hold()
    renew_at = 0.0

    def have_all_expired() -> bool:
        nonlocal renew_at
        valid = [name for name in NAMES if probe(stage.members[name], Read("key", "missing")) != "fails: expired"]
        if now() > renew_at:
            for name in valid:
                stage.shorten_certificate(name, 8)
            renew_at = now() + 16
        return not valid
    until(have_all_expired, SECONDS, "all certificates expire")


class Scene(NamedTuple):
    play: Callable[[Stage], object]
    row: str  # "": every read is answered
    cause: str = ""  # which a failed read must name
    is_complete: bool = False


SCENES = [
    Scene(be_well, "", is_complete=True),
    Scene(give_up_on_a_seed, ""),
    Scene(meet_nobody, "is before its initial sync"),
    Scene(lose_the_name, "has lost its name to another"),
    Scene(fill_the_store, "has a full store", "full"),
    Scene(refuse_successors, "has had no room for the key's newer value, or for an instance", "full"),
    Scene(lose_the_majority, "is in a minority", "cut off", is_complete=True),
    Scene(be_revoked, "is revoked or expired", "revoked"),
    Scene(expire, "is revoked or expired", "expired"),
]


# ---- the questions


class Result(NamedTuple):
    interface: str
    kind: str
    question: str
    got: str
    wanted: str

    @property
    def is_right(self) -> bool:
        if self.got in (SERVFAIL, LATE_SERVFAIL):
            return self.wanted.startswith("fails") or (self.got, self.wanted) == (LATE_SERVFAIL, "waits")
        return self.got == self.wanted


def questions(scene: Scene, interface: Interface) -> Iterator[tuple[str, str, bool]]:
    if interface.member in LANGUAGES:
        yield "complete", "", False
    for kind in KINDS.values():
        if kind in interface.lacks.split():
            continue
        targets = ["held"] if kind == "owners" else ["held", "missing"]
        for target in targets + ["far"] * (kind == "services" and scene.play is lose_the_majority):
            yield kind, target, False
            if kind in interface.stale.split():
                yield kind, target, True


def ask_all(stage: Stage, scene: Scene, row: dict[str, str]) -> list[Result]:
    def ask(interface: Interface, kind: str, target: str, is_stale: bool) -> Result:
        member = stage.members[(is_stale and interface.stale_member) or interface.member]
        if kind == "complete":
            return Result(interface.name, kind, kind, member.ask("complete -"), str(scene.is_complete).lower())
        read = Read(kind, key_of(member) if (kind, target) == ("key", "held") else target, is_stale)
        wanted = expected(row[kind], target, is_stale).replace("fails", "fails: " + scene.cause)
        try:
            got = interface.ask(member, read)
        except OSError as error:
            got = repr(error)
        return Result(interface.name, kind, f"{'stale ' * is_stale}{kind}, {target}", got, wanted)

    # The agent's waits overlap. A program answers one line after another, so it has one thread.
    with contextlib.ExitStack() as stack:
        pools = {each: stack.enter_context(ThreadPoolExecutor(1 if each.member in LANGUAGES else 16))
                 for each in INTERFACES}
        futures = [pools[each].submit(ask, each, *question) for each in INTERFACES
                   for question in questions(scene, each)]
    return [future.result() for future in futures]


class Builder(ordinary.Today):
    stem = "read"

    def headers(self) -> Path:
        return ROOT / "include"


class Table(Case):
    def run_scene(self, scene: Scene, programs: dict[str, ordinary.Program], tries: int = 3) -> list[Result]:
        row = table_of_manual()[scene.row] if scene.row else dict.fromkeys(KINDS.values(), "answers")
        network, begun = f"127.{80 + SCENES.index(scene)}.{os.getpid() % 250}", now()
        with contextlib.ExitStack() as stack:
            stage = Stage(self.build / "bruit", programs, network, Path(tempfile.mkdtemp(dir=self.scratch)), stack)
            try:
                scene.play(stage)
                results = ask_all(stage, scene, row)
            except (AssertionError, OSError) as failure:
                raise Failure(f"{failure}{stage.logs()}") from failure
        # On a busy machine, the losers of a name may stop before they are asked. No other answer earns another try.
        wrong = [each.got for each in results if not each.is_right]
        if scene.play is lose_the_name and tries > 1 and wrong and all(re.search(STOPPED, got) for got in wrong):
            print(f"\n{scene.play.__name__} is played again: {wrong[0]}", end="", file=sys.stderr)
            return self.run_scene(scene, programs, tries - 1)
        counts = ", ".join(f"{name} {count}" for name, count in Counter(each.interface for each in results).items())
        print(f"\n{scene.play.__name__} in {now() - begun:.0f} s: {counts}", end="", file=sys.stderr)
        return results

    def test_each_interface_gives_each_cell(self) -> None:
        self.assertEqual({scene.row for scene in SCENES} - {""}, set(table_of_manual()), "each row needs a scene")
        builder = Builder("runTest", LAST)
        builder.scratch = self.scratch
        programs = {language: builder.prepare(language) for language in LANGUAGES}
        print("", *(f"{each.name}: no {each.lacks.replace(' ', ', ')}" for each in INTERFACES if each.lacks), sep="\n",
              end="", file=sys.stderr)
        with ThreadPoolExecutor(len(SCENES)) as pool:
            futures = {scene: pool.submit(self.run_scene, scene, programs) for scene in SCENES}
        cells = {(each.name, kind) for each in INTERFACES for kind in KINDS.values() if kind not in each.lacks.split()}
        for scene, future in futures.items():
            with self.subTest(scene.play.__name__):
                results = future.result()
                self.assertLessEqual(cells, {(each.interface, each.kind) for each in results})
                if wrong := [each for each in results if not each.is_right]:
                    self.fail("".join(f"\n{each.interface}: {each.question}: got '{each.got}', and not '{each.wanted}'"
                                      for each in wrong))

    def test_kv_get_exits_with_1_only_for_a_missing_key(self) -> None:
        """The cells of the table have the refusals of the gate."""
        with contextlib.ExitStack() as stack:
            (self.scratch / "token").write_text("the-token-for-http-is-not-used\n")
            agent = AgentMember(self.build / "bruit", "agent", f"127.79.{os.getpid() % 250}.1",
                                {"rpc_auth": "right", "http_token_file": str(self.scratch / "token")}, self.scratch)
            stack.callback(agent.kill)
            until(lambda: agent.run("kv", "put", "-rpc-auth=right", "held", "old").returncode == 0, SECONDS, "a write")
            for code, words in ((0, "-rpc-auth=right held"), (1, "-rpc-auth=right missing"),
                                (2, "-rpc-auth=wrong missing"), (2, "missing"), (2, "-rpc-auth=right"),
                                (2, "-rpc-auth=right missing too"), (2, "-rpc-auth=right -unknown missing"),
                                (2, "-rpc-auth=right -format=unknown missing")):
                self.assertEqual(agent.run("kv", "get", *words.split()).returncode, code, words)
        self.assertEqual(agent.run("kv", "get", "-rpc-auth=right", "missing").returncode, 2, "without an agent")
