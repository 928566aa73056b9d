"""What a row is made of, and the ways to use each interface.

A text of a request may have $key (one of the scene's keys), $service (one of its services), $value (100 bytes),
$payload (as many bytes as the size), $turn, $self, $other, and what the scene has put into Lab.words.
"""
import contextlib
import itertools
import os
import string
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from .lab import HTTP_PORT, PORTS, RPC_PORT, Lab, Stream, call, question, require, resp

Count = int | Callable[[int], int]      # a number, or its function of the size
FILLER = string.ascii_lowercase * 40_000
VALUE = FILLER[:100].encode()
PACE_S = 0.02


@dataclass(frozen=True)
class Scene:
    """The state in which a row is timed. Rows that leave it as it was share its processes."""

    unit: str
    build: Callable[[Lab], None]
    size: int                           # the usual one; the large one is ten times that
    is_shared: bool = False


@dataclass
class Work:
    step: Callable[[int], int | None]   # does so many operations, or returns how many it has done instead
    before: Callable[[], object] | None = None  # is not timed; each step then has one operation
    least: int = 1                      # operations in a step
    most: int = 100_000
    is_once: bool = False               # only the first step is of interest


@dataclass(frozen=True)
class Act:
    kind: str                           # of the process that is timed
    begin: Callable[[Lab], Work]
    is_command: bool = False            # the command's own CPU time counts too; peers are commands as well
    name: str = ""                      # of a peer, if its kind does not say it


@dataclass(frozen=True)
class Row:
    features: str                       # of features.md, with ";" between them
    what: str
    scene: Scene
    ours: dict[str, Act]                # by interface; "C, thread" is one act that stands for both
    peers: Sequence[Act] = ()
    size: int = 0                       # in place of the scene's
    is_apart: bool = False              # it changes a shared scene, so it gets its own
    is_wall: bool = False               # the figure is time on the clock, and not CPU time
    # The highest ratio to a peer or to another row, by its name. Or the highest "growth", "ms" or "DNS wait, ms".
    goals: dict[str, float] = field(default_factory=dict)


def count_of(count: Count, lab: Lab) -> int:
    return count if isinstance(count, int) else count(lab.size)


def filled(lab: Lab, template: Any, turn: int | None = None) -> Any:
    """Replaces the $ variables in a text, or in all texts of a list or dict."""
    turn = next(lab.turns) if turn is None else turn
    if isinstance(template, dict):
        return {key: filled(lab, value, turn) for key, value in template.items()}
    if isinstance(template, (list, tuple)):
        return [filled(lab, item, turn) for item in template]
    if not isinstance(template, str) or "$" not in template:
        return template
    words = {"key": lab.key(turn % lab.size), "service": f"app{lab.mix(turn) % max(1, lab.size // 3)}", "turn": turn,
             "value": VALUE.decode(), "payload": FILLER[turn % 26:turn % 26 + lab.size * ("$payload" in template)],
             "self": lab.subject.name, "other": lab.others[0].name if lab.others else ""}
    return string.Template(template).substitute(words, **lab.words)


def check(lab: Lab, answer: bytes, mark: str, count: Count) -> None:
    wanted, found = count_of(count, lab), answer.count(filled(lab, mark).encode())
    require(found >= wanted, f"the answer has {mark!r} {found} times, and not {wanted}: {answer[:200]!r}")


def repeated(once: Callable[[], object]) -> Callable[[int], None]:
    def step(count: int) -> None:
        for _ in range(count):
            once()
    return step


# --------------------------------------------------------------------------------------------------------- interfaces


def node(kind: str, operation: str, result: Count = 1, text: str = "-", name: str = "") -> Act:
    def begin(lab: Lab) -> Work:
        def step(count: int) -> None:
            total, wanted = lab.subject.order(operation, count, text=filled(lab, text)), count_of(result, lab)
            require(total == count * wanted, f"{operation} gave {total / count:g}, and not {wanted}")
        return Work(step, most=10_000_000)
    return Act(kind, begin, name=name)


def bindings(operation: str, result: Count = 1, text: str = "-") -> dict[str, Act]:
    return {kind: node(kind, operation, result, text) for kind in ("Python", "Go")}


def in_c(operation: str, result: Count = 1, text: str = "-") -> dict[str, Act]:
    return {"C": node("C", "c:" + operation, result, text), "thread": node("C", operation, result, text)}


def libraries(operation: str, result: Count = 1, text: str = "-") -> dict[str, Act]:
    return in_c(operation, result, text) | bindings(operation, result, text)


def driven(operation: str, result: Count = 1, text: str = "-") -> dict[str, Act]:
    """For an operation that needs the network or a disk. The engine has neither, so C is timed with its thread."""
    return {"C, thread": node("C", operation, result, text)} | bindings(operation, result, text)


def http(request: str, mark: str = "", count: Count = 1, body: Any = None, kind: str = "bruit",
         is_kept: bool = True) -> Act:
    """The answer must have the status 200, and the mark so many times."""
    def begin(lab: Lab) -> Work:
        client = lab.enter_context(contextlib.closing(lab.subject.client())) if is_kept else None

        def once() -> None:
            line, data = filled(lab, [request, body])
            response, answer = lab.subject.fetch(line.split()[0], line.split()[1], data, client)
            require(response.status == 200, f"{request} got {response.status} {answer[:200]!r}")
            check(lab, answer, mark, count)
        return Work(repeated(once), most=1000)
    return Act(kind, begin)


def consul(request: str, mark: str = "", count: Count = 1, body: Any = None) -> Act:
    return http(request, mark, count, body, "Consul")


def requests_of(lab: Lab, encode: Callable[[Any], bytes], template: Any) -> Iterator[bytes]:
    """Without end. A request with a key is encoded once, or the client would take most of the time."""
    if "$key" not in repr(template):
        return (encode(filled(lab, template)) for _ in itertools.count())
    first, model = lab.key(0).encode(), encode(filled(lab, template, 0))
    return (model.replace(first, lab.key(turn % lab.size).encode()) for turn in itertools.count())


def over_tcp(kind: str, encode: Callable[[Any], bytes], template: Any, mark: bytes, count: Count, depth: int) -> Act:
    def begin(lab: Lab) -> Work:
        stream, requests = lab.subject.connect(), requests_of(lab, encode, template)
        return Work(lambda times: stream.ask(itertools.islice(requests, times), mark, count_of(count, lab), depth),
                    least=depth)
    return Act(kind, begin)


def rpc(command: str, body: Any = None, mark: bytes = b"\xa3Seq", count: Count = 1, kind: str = "bruit",
        depth: int = 1) -> Act:
    """The answer must have no error, and the mark exactly so many times. `depth` requests are under way."""
    return over_tcp(kind, lambda each: call(command, each), body, mark, count, depth)


def serf(command: str, body: Any = None, mark: bytes = b"\xa3Seq", count: Count = 1) -> Act:
    return rpc(command, body, mark, count, "Serf")


def redis(line: str, mark: bytes, count: Count = 1, depth: int = 1) -> Act:
    return over_tcp("Redis", lambda words: resp(*(word.encode() for word in words)), line.split(), mark, count, depth)


def argv_of(lab: Lab, line: str) -> tuple[list[str], dict[str, str]]:
    address = lab.subject.address
    words = ["redis-cli", "-h", address] if lab.kind == "Redis" else lab.programs.of(lab.kind)
    return [*words, *filled(lab, line.split())], {
        "SERF_RPC_ADDR": f"{address}:{RPC_PORT}", "CONSUL_HTTP_ADDR": f"{address}:{PORTS.get(lab.kind, HTTP_PORT)}"}


def command(line: str, mark: str = "", count: Count = 1, kind: str = "bruit", given: str = "",
            codes: Sequence[int] = (0,)) -> Act:
    def begin(lab: Lab) -> Work:
        def once() -> None:
            argv, variables = argv_of(lab, line)
            done = subprocess.run(argv, env=os.environ | variables, input=filled(lab, given).encode(), check=False,
                                  capture_output=True)
            require(done.returncode in codes, f"{line} ended with {done.returncode}: {done.stderr[:200]!r}")
            check(lab, done.stdout, mark, count)
        return Work(repeated(once))
    return Act(kind, begin, is_command=True)


def dns(name: str, record: int, answers: range, kind: str = "bruit") -> Act:
    def begin(lab: Lab) -> Work:
        client = lab.subject.resolver()

        def once() -> None:
            client.send(question(filled(lab, name), record))
            answer = client.recv(4096)
            require(answer[3] & 15 == 0 and answer[7] in answers, f"{name} got {answer[:12].hex()}")
        return Work(repeated(once))
    return Act(kind, begin)


# ------------------------------------------------------------------------------------------------------------ readers


def reading(opened: Callable[[Lab], Stream], mark: bytes, kind: str = "bruit") -> Act:
    def begin(lab: Lab) -> Work:
        stream = opened(lab)
        return Work(lambda count: stream.read(mark, count))
    return Act(kind, begin)


def rpc_stream(name: str, body: Any, mark: bytes, kind: str = "bruit") -> Act:
    def opened(lab: Lab) -> Stream:
        stream = lab.subject.connect()
        stream.ask(iter([call(name, body)]), b"\xa3Seq")
        return stream
    return reading(opened, mark, kind)


def event_stream(path: str, mark: bytes) -> Act:
    def opened(lab: Lab) -> Stream:
        stream = lab.subject.connect(HTTP_PORT)
        stream.ask(iter([b"GET /v1/%s HTTP/1.1\r\nHost: localhost\r\n\r\n" % path.encode()]), b"event: ready")
        return stream
    return reading(opened, mark)


def command_stream(line: str, mark: bytes) -> Act:
    """The command does not say when it listens, so we give it half a second."""
    def opened(lab: Lab) -> Stream:
        argv, variables = argv_of(lab, line)
        process = lab.spawn(["env", *(f"{key}={value}" for key, value in variables.items()), *argv])
        lab.also_timed.append(process.pid)
        time.sleep(0.5)
        return Stream(process.stdout.fileno())
    return replace(reading(opened, mark), is_command=True)


# ------------------------------------------------------------------------------------------------------- combinations

Change = Callable[[Act], Act]


def each(change: Change, acts: dict[str, Act]) -> dict[str, Act]:
    return {interface: change(act) for interface, act in acts.items()}


def wrapping(wrap: Callable[[Lab, Callable[[], Work]], Work]) -> Change:
    return lambda act: replace(act, begin=lambda lab: wrap(lab, lambda: act.begin(lab)))


def first(prepare: Callable[[Lab], object]) -> Change:
    """Prepares once."""
    def wrap(lab: Lab, begin: Callable[[], Work]) -> Work:
        prepare(lab)
        return begin()
    return wrapping(wrap)


def ordered(operation: str, count: Count = 1) -> Change:
    return first(lambda lab: lab.subject.order(operation, count_of(count, lab)))


def after(prepare: Callable[[Lab], object]) -> Change:
    """Prepares before each operation."""
    return wrapping(lambda lab, begin: replace(begin(), before=lambda: prepare(lab)))


def paced(act: Act) -> Act:
    """Pauses after each operation, or one pass over the idle readers would serve many changes."""
    def wrap(_: Lab, begin: Callable[[], Work]) -> Work:
        work = begin()

        def once() -> None:
            work.step(1)
            time.sleep(PACE_S)
        return Work(repeated(once))
    return wrapping(wrap)(act)


def beside(operation: str, together: int = 1000, least: int = 1) -> Change:
    """The other member, a node, does its half of each operation. It does at most so many before it waits for ours."""
    def wrap(lab: Lab, begin: Callable[[], Work]) -> Work:
        work, other = begin(), lab.others[0]

        def step(count: int) -> None:
            for done in range(0, count, together):
                other.tell(operation, times := min(together, count - done), text=lab.subject.name)
                work.step(times)
                require(other.hear() == times, f"the other member has failed to {operation}")
        return replace(work, step=step, least=least)
    return wrapping(wrap)


def shared_by(parts: Count) -> Change:
    """The figure is that of each part of an operation."""
    def wrap(lab: Lab, begin: Callable[[], Work]) -> Work:
        work = begin()
        return replace(work, step=lambda count: (work.step(count) or count) * count_of(parts, lab))
    return wrapping(wrap)
