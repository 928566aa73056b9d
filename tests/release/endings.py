"""Each way to end a program, in each language: what arrives, and what another member is told. endings.txt has the rows.

The programs are programs/ending.*. Each joins an agent of its release, the peer, and offers a service. It then reads an
ending from its input, sends what SENT counts, and ends without a pause: it also raises its signals itself.
"""
import contextlib
import os
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from statistics import median, mode
from typing import NamedTuple

import ordinary
from support import HERE, LAST, ROOT, UPGRADE_STEPS, Case

from rig.agent import Agent
from rig.waiting import Failure, until

SENT = {"writes": 10, "events": 3, "messages": 100}
LANGUAGES = {"c": "C", "python": "Python", "go": "Go"}
ENDINGS = {"leave": "leave", "restart": "restart", "close": "close or free", "return": "return from main",
           "exception": "exception, panic, abort", "SIGTERM": "SIGTERM", "SIGKILL": "SIGKILL",
           "flush+SIGKILL": "flush, then SIGKILL"}  # with their names in the guide
STDERR = {r"^\S+ \S+ INFO .*\n": "",  # Go's default logger
          r"Traceback .*\n(  .*\n)+RuntimeError: a bug\n": "traceback\n",
          r"panic: a bug\n\ngoroutine 1 .*\nmain\.main\(\)\n\t.*\n": "traceback\n",
          r"^(\S+ \S+ WARN|bruit:) .*(writes|events|messages): \d.*\n": "unsent\n"}
SECONDS = 60  # ends only a test that hangs
LATER = 3.0  # news takes a few round trips, or else more than a suspicion of 4 s
ROUNDS = 5  # of a comparison
# Cells mostly wait for the peer's timers. Few do anything else at once, or they would starve each other.
BUSY = threading.Semaphore(4)


class Cell(NamedTuple):
    ending: str
    language: str
    store: str


class Outcome(NamedTuple):
    """The columns of endings.txt."""

    writes: str
    events: str
    messages: str
    told: str
    when: str
    service: str
    exit: str
    stderr: str


class Run(NamedTuple):
    outcome: Outcome
    # From the order to end:
    exit_seconds: float
    told_seconds: float
    service_seconds: float


def expectations() -> dict[Cell, Outcome]:
    rows = [re.split("  +", line) for line in (HERE / "endings.txt").read_text().splitlines() if line[:1].isalpha()]
    return {Cell(*row[:3]): Outcome(*row[3:]) for row in rows[1:]}


# ---- one cell


def arrived_at(peer: Agent) -> list[int]:
    keys = peer.get("kv/last/?keys")
    messages = sum(topic["Messages"] for topic in peer.read("bruit/topics")["Topics"])
    return [0 if keys.status == 404 else len(keys.expect(200).json), len(peer.read("event/list?name=last")),
            messages - 1]  # without the first, which is_settled() awaits


def service_at(peer: Agent) -> str:
    instances = peer.read("health/service/web")
    if not instances:
        return "gone"
    return "passing" if all(check["Status"] == "passing" for check in instances[0]["Checks"]) else "critical"


def is_settled(peer: Agent) -> bool:
    """As for a program that has run for a while: the links are up, and the peer has the service and a message."""
    links = re.findall(r'^bruit_links\{.*state="up"\} [1-9]', peer.get("/metrics").text, re.MULTILINE)
    return len(links) == 2 and service_at(peer) == "passing" and arrived_at(peer) == [0, 0, 0]


def news_at(peer: Agent, begun: float) -> list[tuple[str, float]]:
    """The peer has noted the times itself, so they do not depend on when we ask."""
    words = {"member_leave": "left", "member_failed": "failed"}
    return [(words[line["Kind"]], seconds) for line in peer.read("bruit/why/program")["Lines"]
            if line["Kind"] in words and (seconds := (line["Time"] + 10) / 1000 - begun) >= 0]  # it rounds down


def in_short(stderr: str) -> str:
    for pattern, word in STDERR.items():
        stderr = re.sub(pattern, word, stderr, flags=re.MULTILINE)
    return ",".join(stderr.splitlines()) or "-"


def run_once(cell: Cell, program: ordinary.Program, agent: Path, network: str, host: int) -> Run:
    peer = Agent(str(agent), "peer", f"{network}.{host}")
    peer.flags.append(peer.http_flag)
    with tempfile.TemporaryDirectory(prefix="bruit-ending-") as folder, contextlib.ExitStack() as stack:
        log = Path(folder, "stderr")
        environment = {"GOTRACEBACK": "single", **({"ENDING_DISK": folder + "/data"} if cell.store == "disk" else {})}
        with BUSY:
            peer.spawn(stderr=subprocess.DEVNULL, env=os.environ | UPGRADE_STEPS)
            stack.callback(peer.kill)
            peer.wait_ready(SECONDS)
            member = ordinary.Member(replace(program, environment=program.environment | environment), "program",
                                     f"{network}.{host + 1}", [peer.address], log)
            stack.callback(member.close)
            if [member.read(SECONDS, "its start") for _ in range(2)] != ["starting", "started"]:
                raise Failure(f"{cell} has not started: {log.read_text()}")
        until(lambda: is_settled(peer), SECONDS, f"{cell} has settled")
        with BUSY:
            begun = time.time()
            assert member.process.stdin is not None
            member.process.stdin.write(cell.ending.encode() + b"\n")
            member.read(SECONDS, cell.ending)  # the exit closes the pipe
            exit_seconds = time.time() - begun
        code = member.process.wait(SECONDS)
        until(lambda: service_at(peer) != "passing", SECONDS, f"the service of {cell} ends")
        service_seconds = time.time() - begun
        until(lambda: news_at(peer, begun), SECONDS, f"the peer is told of the end of {cell}")
        news = news_at(peer, begun)
        told_seconds = news[0][1]
        writes, events, messages = map(str, arrived_at(peer))
        outcome = Outcome(writes, events, messages, ",".join(word for word, _ in news),
                          "later" if told_seconds > exit_seconds + LATER else "at once", service_at(peer),
                          str(code) if code >= 0 else signal.Signals(-code).name, in_short(log.read_text()))
        return Run(outcome, exit_seconds, told_seconds, service_seconds)


def differences(outcome: Outcome, expected: Outcome) -> list[str]:
    return [column for column, got, wanted in zip(Outcome._fields, outcome, expected, strict=True)
            if wanted != "?" and got not in wanted.rstrip("*").split("/")]


# ---- the table


def prepare(kind: type[ordinary.Ordinary], scratch: Path) -> tuple[dict[str, ordinary.Program], Path]:
    """The programs by language, and the agent, as ordinary.Today or ordinary.OwnRelease builds them."""
    builder = kind("runTest", LAST)
    builder.stem, builder.scratch = "ending", Path(tempfile.mkdtemp(dir=scratch))
    return {language: builder.prepare(language) for language in LANGUAGES}, builder.agent()


def measure(cells: list[Cell], programs: dict[str, ordinary.Program], agent: Path) -> dict[Cell, Run]:
    network = f"127.99.{os.getpid() % 250}"
    with ThreadPoolExecutor(len(cells)) as pool:
        futures = {cell: pool.submit(run_once, cell, programs[cell.language], agent, network, 2 * index + 1)
                   for index, cell in enumerate(cells)}
    return {cell: future.result() for cell, future in futures.items()}


def counts(runs: list[Run], column: str) -> list[int]:
    return sorted(int(getattr(run.outcome, column)) for run in runs)


def describe(cell: Cell, version: str, runs: list[Run]) -> str:
    """One line, with the range of each count, and the median of each time."""
    ranges = ["-".join(map(str, sorted({min(found), max(found)}))) for found in (counts(runs, kind) for kind in SENT)]
    told, service, code, stderr = ("/".join(sorted({getattr(run.outcome, column) for run in runs}))
                                   for column in ("told", "service", "exit", "stderr"))
    return (f"{cell.ending:14}{cell.language:7}{cell.store:7}{version:6}{ranges[0]:>5}{ranges[1]:>5}{ranges[2]:>8}  "
            f"{told:7}{median(run.told_seconds for run in runs):4.1f} s  "
            f"{service:9}{median(run.service_seconds for run in runs):4.1f} s  {code:8}{stderr}")


def regressions(cell: Cell, expected: Outcome, runs: dict[str, list[Run]]) -> Iterator[str]:
    """Races decide many counts. So a cell loses more if today's best run is worse than the release's worst.

    Without a flush, writes and events leave by a timer in every release. Their counts then tell only how long the
    publishing after them took, and would punish a faster one.
    """
    today, released = runs["today"], runs[LAST.version]
    for kind in SENT if expected.writes != "?" else ["messages"]:
        if (best := counts(today, kind)[-1]) < (worst := counts(released, kind)[0]):
            yield f"at most {best} {kind} arrive, and with {LAST.version} at least {worst}"
    for column in ("told", "when", "service", "exit"):
        new, old = (mode(getattr(run.outcome, column) for run in each) for each in (today, released))
        if new != old:
            yield f"`{column}` is '{new}', and with {LAST.version} '{old}'"


def guide_table() -> str:
    def summary(row: Outcome) -> str:
        arrives = [kind for kind in SENT if getattr(row, kind) != "?"]
        told = "restart" if row.when == "later" else row.told
        return f"{'all' if arrives == list(SENT) else ' and '.join(arrives) or 'unsure'}; {told}"

    rows, expected = [["ending", *LANGUAGES.values()]], expectations()
    for ending, name in ENDINGS.items():
        pairs = [[summary(expected[Cell(ending, language, store)]) for store in ("memory", "disk")]
                 for language in LANGUAGES]
        rows.append([name, *(memory if memory == disk else f"{memory} (disk: {disk})" for memory, disk in pairs)])
    lines = [f"| {' | '.join(row)} |\n" for row in rows]
    return "".join([lines[0], "|---|---|---|---|\n", *lines[1:]])


class Today(Case):
    def test_each_cell_is_as_expected(self) -> None:
        expected, (programs, agent) = expectations(), prepare(ordinary.Today, self.scratch)
        runs = measure(list(expected), programs, agent)
        print("", *(describe(cell, "today", [run]) for cell, run in runs.items()), sep="\n", file=sys.stderr)
        if wrong := [cell for cell in runs if differences(runs[cell].outcome, expected[cell])]:
            self.fail("".join(f"\n{' '.join(cell)}: `{column}` is '{getattr(runs[cell].outcome, column)}', and not "
                              f"'{getattr(expected[cell], column)}'"
                              for cell in wrong for column in differences(runs[cell].outcome, expected[cell])))

    def test_the_guide_has_the_table(self) -> None:
        if guide_table() not in (ROOT / "docs/library/endings.md").read_text():
            self.fail("docs/library/endings.md needs this table, which follows from endings.txt:\n" + guide_table())


class LastRelease(Case):
    def test_no_cell_is_worse_than_in_the_release(self) -> None:
        columns = {LAST.version: prepare(ordinary.OwnRelease, self.scratch),
                   "today": prepare(ordinary.Today, self.scratch)}
        expected = expectations()
        table: dict[Cell, dict[str, list[Run]]] = {cell: {version: [] for version in columns} for cell in expected}
        for _ in range(ROUNDS):
            for version, (programs, agent) in columns.items():
                for cell, run in measure(list(table), programs, agent).items():
                    table[cell][version].append(run)
        print("", *(describe(cell, version, table[cell][version]) for cell in table for version in columns),
              sep="\n", file=sys.stderr)
        if worse := [f"\n{' '.join(cell)}: {text}" for cell in table
                     for text in regressions(cell, expected[cell], table[cell])]:
            self.fail("".join(worse))
