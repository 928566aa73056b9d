"""A client that keeps asking about healthy services and stored keys while a trial disturbs the agents.

An answer is *right* or *empty*: it says that there is no such instance or key. A question *fails* if it gets an error
or no answer. A client can survive a failure by keeping what it knew, but it believes an empty answer. So no answer
may be empty, and questions may fail only where the trial says so.
"""
import contextlib
import http.client
import http.server
import itertools
import socket
import struct
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from datetime import datetime, timezone

from lab import BRIDGE, Host, Lab, say
from rig.linux import enter, inside
from rig.waiting import Failure, now, until

RIGHT, EMPTY, TIMEOUT = "right", "empty", "timed out"   # every other outcome names an error
PAUSE_SECONDS = 0.1
TIMEOUT_SECONDS = 0.5
# A busy machine misses the timeout now and then. An outage of some seconds exceeds this share.
TIMEOUT_SHARE_MAX = 0.005
NO_ERROR, NO_SUCH_NAME = 0, 3
# A node sends the datagrams of one source port to the same pod, even just after that has ended. The kernel
# would choose a recent port now and then, and the question would fail by chance.
SOURCE_PORTS = itertools.cycle(range(10000, 30000))
# The service behind all registrations. It runs on the bridge, so no trial makes it unhealthy.
HEALTHY_PORT = 8080
HEALTHY = f"-address={BRIDGE} -port={HEALTHY_PORT} -http=http://{BRIDGE}:{HEALTHY_PORT}/ -interval=5s"


@dataclass(frozen=True)
class Question:
    text: str
    ask: Callable[[], str]
    may_fail: bool = False


def allow_failures(*questions: Question) -> list[Question]:
    """For questions to the very agent that the trial takes away."""
    return [replace(question, may_fail=True) for question in questions]


def by_dns(server: str, port: int, service: str) -> Question:
    labels = b"".join(bytes([len(label)]) + label.encode() for label in (service, "service", "consul", ""))
    query = struct.pack(">6H", 1, 0x100, 1, 0, 0, 0) + labels + struct.pack(">2H", 33, 1)   # SRV, with recursion

    def ask() -> str:
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as connection:
            connection.settimeout(TIMEOUT_SECONDS)
            connection.bind(("", next(SOURCE_PORTS)))
            connection.connect((server, port))
            connection.send(query)
            _, flags, _, answer_count = struct.unpack(">4H", connection.recv(4096)[:8])
        if flags & 15 not in (NO_ERROR, NO_SUCH_NAME):
            return f"response code {flags & 15}"
        return RIGHT if answer_count > 0 else EMPTY
    return Question(f"{service} by DNS at {server}", ask)


def by_http(server: str, path: str, token: Callable[[], str] = str) -> Question:
    """`path` is that of a list or a key, below /v1/."""
    def ask() -> str:
        with contextlib.closing(http.client.HTTPConnection(server, 8500, TIMEOUT_SECONDS)) as connection:
            connection.request("GET", "/v1/" + path, headers={"X-Consul-Token": token()})
            answer = connection.getresponse()
            if answer.status not in (200, 404):
                return f"status {answer.status}"
            return EMPTY if answer.status == 404 or answer.read().strip() == b"[]" else RIGHT
    return Question(f"{path} at {server}", ask)


class Asker(threading.Thread):
    """Asks one question ten times a second, from the network of a host."""

    def __init__(self, host: Host, question: Question) -> None:
        super().__init__(daemon=True)
        self.namespace, self.question = host.network(), question
        self.outcomes: list[str] = []
        self.failed_at: list[str] = []   # by the clock of the agents' logs
        self.is_done = False

    def run(self) -> None:
        enter(self.namespace)
        while not self.is_done:
            next_at = now() + PAUSE_SECONDS
            try:
                self.outcomes.append(self.question.ask())
            except TimeoutError:
                self.outcomes.append(TIMEOUT)
            except (OSError, http.client.HTTPException) as error:
                self.outcomes.append(type(error).__name__)
            if self.outcomes[-1] != RIGHT:
                self.failed_at.append(datetime.now(timezone.utc).strftime("%H:%M:%S.%f")[:-5])
            time.sleep(max(0.0, next_at - now()))

    def wait_until_right(self) -> None:
        """Waits for a second of right answers, because the questions may go to several agents."""
        first = len(self.outcomes)
        until(lambda: self.outcomes[first:][-10:] == [RIGHT] * 10, 180,
              lambda: f"{self.question.text} is answered: {self.outcomes[-10:]}")


@contextlib.contextmanager
def asking(trial: str, host: Host, questions: list[Question]) -> Iterator[None]:
    """All questions must be answered rightly before and after the trial, and none may get an empty answer during it."""
    askers = [Asker(host, question) for question in questions]
    try:
        for asker in askers:
            asker.start()
        for asker in askers:
            asker.wait_until_right()
        firsts = [len(asker.outcomes) for asker in askers]
        yield
        for asker in askers:
            asker.wait_until_right()
    finally:
        for asker in askers:
            asker.is_done = True
    counts = [Counter(asker.outcomes[first:]) for asker, first in zip(askers, firsts, strict=True)]
    say(f"{trial}: {describe(sum(counts, Counter()))}")
    for asker, count in zip(askers, counts, strict=True):
        print(f"           {asker.question.text}: {describe(count)}")
    for asker, count in zip(askers, counts, strict=True):
        question = asker.question
        error_count = count.total() - count[RIGHT] - count[EMPTY] - count[TIMEOUT]
        has_failed = error_count > 0 or count[TIMEOUT] > 1 + TIMEOUT_SHARE_MAX * count.total()
        if count[EMPTY] or (has_failed and not question.may_fail):
            times = " ".join(asker.failed_at[-20:])
            raise Failure(f"{trial}: {question.text}: {describe(count)}. The last failures were at {times} UTC")


def describe(count: Counter[str]) -> str:
    failures = {outcome: times for outcome, times in count.most_common() if outcome not in (RIGHT, EMPTY)}
    causes = "".join(f"; {times} {outcome}" for outcome, times in failures.items())
    return f"{count.total()} questions, {count[EMPTY]} empty answers, {sum(failures.values())} failed{causes}"


class Healthy(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(204)
        self.end_headers()

    def log_message(self, format: str, *args: object) -> None:
        pass


def serve_healthy(lab: Lab) -> None:
    with inside(lab.namespace):
        server = http.server.ThreadingHTTPServer((BRIDGE, HEALTHY_PORT), Healthy)
    threading.Thread(target=server.serve_forever, daemon=True).start()


KEY_COUNT = 100


def put_keys(host: Host, shell: str) -> None:
    """`shell` is the command that starts a shell beside an agent."""
    host.run(f"{shell} -ec 'for n in $(seq {KEY_COUNT}); do bruit kv put -ack=2 stored/$n $n; done'")


def expect_keys(host: Host, shell: str) -> None:
    host.expect(f"{shell} -ec 'bruit wait -synced -timeout=3m >/dev/null; bruit kv list stored/ | wc -l'",
                str(KEY_COUNT))
