#!/usr/bin/env python3
"""Stops real agents in good order, on slow and fast links and under load. Nothing accepted may vanish in silence."""
import argparse
import collections
import contextlib
import os
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[1]))

from cluster import Cluster, Member  # noqa: E402
from keys import as_bytes  # noqa: E402
from network import run  # noqa: E402
from rig.linux import inside  # noqa: E402
from rig.rpc import Rpc, RpcError  # noqa: E402
from rig.waiting import Failure, Skip, now, until  # noqa: E402

AGENTS = 4
# For each rate in Mbit/s, the most bytes that an agent accepts before its stop: two seconds and a third of one.
BACKLOG_MAX = {3: 750_000, 100: 4_000_000}
EXIT_CODES = {"SIGTERM": 1, "SIGINT": 0, "leave": 0}
EXIT_UNSENT = 69
ALL_AT_ONCE_EVERY = 7  # shares no factor with the numbers of rates and ways, so it meets each
ALL_AT_ONCE_SECONDS = 25  # below -stop-timeout, for which agents that wait for each other would run
PATIENCE_SECONDS = 120
CANNOT_RUN = 77
INTERRUPTED = 130


class Load:
    """The users of one agent that is about to stop, and what it has confirmed to them.

    They send large items until the agent has `backlog` bytes, and then small ones until it refuses them.
    """

    def __init__(self, agent: Member, others: list[Member], name: str, backlog: int, draw: random.Random) -> None:
        self.agent, self.others, self.name, self.backlog = agent, others, name, backlog
        self.noise = draw.randbytes(backlog // 10)
        self.accepted_bytes = 0
        self.has_ended = False
        self.writes: dict[str, bytes] = {}
        self.messages: list[bytes] = []
        self.answers: dict[bytes, bytes] = {}  # by request
        self.received: dict[bytes, bytes] = {}  # the answers that have reached their askers

    def next_payload(self, share: int) -> bytes:
        if self.accepted_bytes >= self.backlog:
            time.sleep(0.01)
        size = 100 if self.accepted_bytes >= self.backlog else len(self.noise) // share
        self.accepted_bytes += size
        return f"{self.name} {now()} ".encode() + self.noise[:size]

    def write(self, rpc: Rpc) -> None:
        """Each stop overwrites the keys of the agent's last one, so the store stays small."""
        key, value = f"{self.agent}/{len(self.writes)}", self.next_payload(4)
        if not rpc.call("kv-put", {"Key": key, "Value": value, "Ack": 1}, has_answer=True)["Error"]:
            self.writes[key] = value

    def publish(self, rpc: Rpc) -> None:
        payload = self.next_payload(2)
        rpc.call("topic-publish", {"Topic": self.name, "Payload": payload})
        self.messages.append(payload)

    def answer(self, rpc: Rpc) -> None:
        request, payload = rpc.call("direct-receive", has_answer=True), self.next_payload(1)
        rpc.call("direct-respond", {"Handle": request["Handle"], "Payload": payload})
        self.answers[as_bytes(request["Payload"])] = payload

    def ask(self, rpc: Rpc) -> None:
        question = f"{threading.get_ident()} {now()}".encode()
        body = {"To": self.agent.name, "Payload": question, "Request": True, "Timeout": 60 * 10**9}
        try:
            self.received[question] = as_bytes(rpc.call("direct-send", body, has_answer=True)["Payload"])
        except RpcError:  # the agent does not listen yet, or no longer
            rpc.read()  # this command has a body even after an error
            time.sleep(0.02)

    def repeat(self, at: Member, action: Callable[[Rpc], None]) -> None:
        with contextlib.suppress(OSError, RpcError), contextlib.closing(at.open()[0]) as rpc:
            while not self.has_ended:
                action(rpc)

    def users(self) -> Sequence[Callable[[], None]]:
        return ([partial(self.repeat, self.agent, action) for action in (self.write, self.publish, self.answer)] +
                [partial(self.repeat, other, self.ask) for other in self.others])

    def is_under_way(self) -> bool:
        return self.accepted_bytes >= self.backlog and bool(self.writes and self.messages and self.answers)

    def missing_writes(self, at: Member) -> list[str]:
        def value_of(key: str) -> bytes | None:
            with contextlib.suppress(RpcError):
                return as_bytes(at.rpc().call("kv-get", {"Key": key}, has_answer=True)["Entries"][0]["Value"])
            return None
        return [key for key, value in self.writes.items() if value_of(key) != value]

    def check_writes(self, at: Member) -> None:
        until(lambda: not self.missing_writes(at), PATIENCE_SECONDS,
              lambda: f"{at} has the writes of {self.name}, but lacks {self.missing_writes(at)}")

    def check_messages(self, at: Member) -> None:
        number = 0
        with contextlib.closing(at.open()[0]) as rpc:
            rpc.call("topic-subscribe", {"Prefix": self.name, "Replay": True})
            while number < len(self.messages):
                try:
                    record = (rpc.read(), rpc.read())[1]
                except TimeoutError:
                    raise Failure(f"{at} has {number} of {len(self.messages)} messages of {self.name}") from None
                is_right = not record["Gap"] and as_bytes(record["Payload"]) == self.messages[number]
                if record["Number"] != number + 1 or not is_right:
                    raise Failure(f"{at} reads {record!r:.300} after message {number} of {self.name}")
                number += 1

    def check_answers(self) -> None:
        if missing := [question for question, answer in self.answers.items() if self.received.get(question) != answer]:
            raise Failure(f"{len(missing)} of {len(self.answers)} answers of {self.name} have not arrived")


@contextlib.contextmanager
def limited_links(cluster: Cluster, rate: int) -> Iterator[None]:
    for agent in cluster.agents:
        agent.host.run(f"tc qdisc add dev eth0 root tbf rate {rate}mbit burst {max(8, rate)}kb latency 200ms")
    yield
    for agent in cluster.agents:
        agent.host.run("tc qdisc del dev eth0 root")


def stop_agent(load: Load, way: str) -> bool:
    """Returns whether the stop reports that something stays behind."""
    agent, command = load.agent, None
    if way == "leave":
        with inside(agent.namespace):
            command = subprocess.Popen([agent.program, "leave", f"-rpc-addr={agent.rpc_text}"],
                                       stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    else:
        agent.process.send_signal(signal.Signals[way])
    code = agent.process.wait()
    # A container loses its network with its process, so the kernel cannot send what is left in the sockets.
    run(f"ip link set {agent.host.port} nomaster")
    load.has_ended = True
    if code not in (EXIT_CODES[way], EXIT_UNSENT) or (command and (command.wait() != 0) != (code == EXIT_UNSENT)):
        raise Failure(f"{agent} ends with {code} after {way}; the command with {command and command.returncode}")
    return code == EXIT_UNSENT


class Trial:
    def __init__(self, cluster: Cluster, seed: int) -> None:
        self.cluster, self.draw = cluster, random.Random(seed)
        self.counts: collections.Counter[str] = collections.Counter()
        self.longest: dict[str, float] = collections.defaultdict(float)
        self.start(cluster.agents)

    def start(self, agents: list[Member]) -> None:
        for agent in agents:
            agent.host.plug()
            agent.start()
        until(lambda: not self.cluster.wrong_views(), PATIENCE_SECONDS, lambda: "\n".join(self.cluster.wrong_views()))
        until(self.is_at_rest, PATIENCE_SECONDS, "all stores are equal")

    def is_at_rest(self) -> bool:
        return len({agent.rpc().call("kv-stat", has_answer=True)["root"] for agent in self.cluster.agents}) == 1

    def stop_under_load(self, loads: list[Load], way: str, rate: int) -> tuple[list[bool], float]:
        """Returns what each stop has reported, and the seconds until the last one ended."""
        with ThreadPoolExecutor(AGENTS * (AGENTS + 3)) as pool:
            try:
                with limited_links(self.cluster, rate):
                    users = [pool.submit(user) for load in loads for user in load.users()]
                    until(lambda: all(load.is_under_way() for load in loads), PATIENCE_SECONDS, "each user succeeds")
                    begun = now()
                    stops = [pool.submit(stop_agent, load, way) for load in loads]
                    reports, seconds = [stop.result(PATIENCE_SECONDS) for stop in stops], now() - begun
            finally:
                for load in loads:
                    load.has_ended = True
                    load.agent.process.kill()
            for user in users:
                user.result()
        return reports, seconds

    def play(self, number: int) -> None:
        agents = self.cluster.agents
        rate, way = list(BACKLOG_MAX)[number % len(BACKLOG_MAX)], list(EXIT_CODES)[number % len(EXIT_CODES)]
        some = self.draw.sample(agents, self.draw.choice([1, 1, 1, 2]))
        victims = agents if number % ALL_AT_ONCE_EVERY == 0 else some
        loads = [Load(agent, [other for other in agents if other is not agent], f"stop {number} of {agent}.",
                      self.draw.randint(BACKLOG_MAX[rate] // 10, BACKLOG_MAX[rate]) // len(victims), self.draw)
                 for agent in victims]
        reports, seconds = self.stop_under_load(loads, way, rate)
        kind = f"{'all at once' if victims is agents else 'some'}, {rate} Mbit/s"
        print(f"{number:3}  {way:7}  {kind}: {len(victims)} in {seconds:.1f} s, {sum(reports)} report", flush=True)
        self.longest[kind] = max(self.longest[kind], seconds)
        self.counts.update({"stops": len(victims), f"stops by {way}": len(victims)})
        if victims is agents:
            self.judge_all(loads, reports, seconds)
        else:
            self.judge_some(loads, reports)

    def judge_some(self, loads: list[Load], reports: list[bool]) -> None:
        """The stopped agents are still down, so their disks hide no loss."""
        victims = [load.agent for load in loads]
        for load, has_reported in zip(loads, reports, strict=True):
            if has_reported:  # each backlog fits the link
                raise Failure(f"{load.agent} reports a rest, although others stay")
            for agent in self.cluster.agents:
                if agent not in victims:
                    load.check_messages(agent)
                    load.check_writes(agent)
            # An asker that stops too no longer waits for its answer.
            if len(victims) == 1:
                load.check_answers()
                self.counts["answers checked"] += len(load.answers)
            self.counts["messages checked"] += len(load.messages)
        self.start(victims)
        self.check_writes_everywhere(loads)

    def judge_all(self, loads: list[Load], reports: list[bool], seconds: float) -> None:
        if seconds > ALL_AT_ONCE_SECONDS:
            raise Failure(f"agents that all stop have waited for {seconds:.0f} s")
        if any(reports):
            raise Failure(f"{sum(reports)} stops have failed, although no agent stays that could take over")
        self.start(self.cluster.agents)
        self.check_writes_everywhere(loads)

    def check_writes_everywhere(self, loads: list[Load]) -> None:
        for load in loads:
            for agent in self.cluster.agents:
                load.check_writes(agent)
            self.counts["writes checked"] += len(load.writes)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("bruit", type=Path, help="the program")
    parser.add_argument("--rounds", type=int, default=100, choices=range(1, 100_001), metavar="N",
                        help="of one, two or all agents (default 100)")
    parser.add_argument("--first", type=int, default=1, help="the number of the first round, which decides its kind")
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    if not shutil.which(options.bruit.resolve()):
        parser.error(f"{options.bruit} is not a program: give the path of bruit, such as build/release/bruit")
    folder = Path(tempfile.mkdtemp(prefix="bruit-stops-"))
    os.environ["PATH"] += ":/usr/sbin:/sbin"  # Debian has nft and tc where only root's PATH looks
    try:
        cluster = Cluster(folder, [("new", str(options.bruit.resolve()))] * AGENTS)
    except Skip as reason:
        shutil.rmtree(folder)
        print(reason)
        return CANNOT_RUN
    try:
        trial = Trial(cluster, options.seed)
        for number in range(options.first, options.first + options.rounds):
            trial.play(number)
    except Failure as failure:
        print(f"FAILED: {failure}\nThe logs and files of the agents are in {folder}")
        return 1
    except KeyboardInterrupt:
        print(f"Interrupted. The logs and files of the agents are in {folder}")
        return INTERRUPTED
    finally:
        for member in cluster.members:
            if member.is_running:
                member.kill()
    print(*(f"{name}: {count}" for name, count in sorted(trial.counts.items())), sep="\n")
    print(*(f"longest stop, {kind}: {seconds:.1f} s" for kind, seconds in sorted(trial.longest.items())), sep="\n")
    shutil.rmtree(folder)
    return 0


if __name__ == "__main__":
    sys.exit(main())
