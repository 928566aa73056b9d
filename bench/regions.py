#!/usr/bin/env python3
"""bruit across three regions: the bytes between the regions, and the time until a write shows.

The agents take turns to write 100 bytes, ten times a second. Then one agent in each region publishes messages of 1 kB
at that rate, and another one reads them. Bytes include the headers of IP, less the rate at rest. They are given in
multiples of one copy for each other region.
"""
import argparse
import base64
import contextlib
import os
import shutil
import statistics
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "tests"))
from rig.agent import RPC_PORT, Agent
from rig.lines import NETWORKS, REGION_COUNT, Lines
from rig.linux import become_root_of_own_namespace, new_namespace
from rig.rpc import Rpc
from rig.waiting import Failure, Skip, now, until

RATE = 10
GOSSIP_KEY = base64.b64encode(os.urandom(32)).decode()
KEY, VALUE_SIZE, MESSAGE_SIZE = b"w/%06d", 100, 1000
SETTLING_SECONDS = 15  # the joins' gossip and syncs must not count as rest
TAIL_SECONDS = 3  # repeats follow the last delivery


def start_cluster(program: str, count: int, lines: Lines, cleanup: contextlib.ExitStack) -> list[Agent]:
    agents: list[Agent] = []
    for number in range(count):
        address, namespace = lines.add_host(number % REGION_COUNT)
        flags = [f"-tag=zone=z{number % REGION_COUNT}", "-encrypt=" + GOSSIP_KEY]
        flags += ["-retry-join=" + seed.address for seed in agents[:1]]
        agent = Agent(program, f"n{number}", address, flags, rpc_address=("127.0.0.1", RPC_PORT), namespace=namespace)
        agent.spawn()
        cleanup.callback(agent.kill)
        agent.wait_ready()
        agents.append(agent)
    until(lambda: all(len(agent.members()) == count for agent in agents), 120, "all agents know each other")
    return agents


def follow(agent: Agent, command: str, prefix: str, field: str) -> dict[bytes, float]:
    """When each value of `field` first came in the command's records. A thread adds to it until the agent ends."""
    rpc = Rpc(agent.rpc_address, agent.namespace, None)
    rpc.call(command, {"Prefix": prefix})
    arrivals: dict[bytes, float] = {}

    def read_records() -> None:
        with contextlib.suppress(OSError), contextlib.closing(rpc):
            while True:
                if value := rpc.read().get(field):
                    arrivals.setdefault(value, now())

    threading.Thread(target=read_records, daemon=True).start()
    return arrivals


def measure(agents: list[Agent], lines: Lines, seconds: int) -> list[str]:
    count = RATE * seconds
    written: dict[bytes, float] = {}
    watchers = [follow(agent, "kv-watch", "w/", "Key") for agent in agents]
    readers = [follow(agent, "topic-subscribe", "t/", "Payload") for agent in agents[-REGION_COUNT:]]
    time.sleep(SETTLING_SECONDS)
    before_rest = lines.crossed_bytes()
    time.sleep(seconds)
    rest = (lines.crossed_bytes() - before_rest) / seconds

    def write(number: int) -> None:
        key = KEY % number
        written[key] = now()
        agents[number % len(agents)].rpc().call("kv-put", {"Key": key, "Value": os.urandom(VALUE_SIZE), "Ack": 1}, True)

    def publish(number: int) -> None:
        agents[number % REGION_COUNT].rpc().call("topic-publish", {"Topic": "t/x", "Payload": os.urandom(MESSAGE_SIZE)})

    def copies(send: Callable[[int], None], size: int, receivers: list[dict[bytes, float]]) -> str:
        began, before = now(), lines.crossed_bytes()
        for number in range(count):
            time.sleep(max(0, began + number / RATE - now()))
            send(number)
        until(lambda: all(len(arrivals) == count for arrivals in receivers), 120, f"each {send.__name__} has arrived")
        time.sleep(TAIL_SECONDS)
        crossed = lines.crossed_bytes() - before - rest * (now() - began)
        return f"{crossed / (count * size * (REGION_COUNT - 1)):.1f}"

    costs = [copies(write, len(KEY % 0) + VALUE_SIZE, watchers), copies(publish, MESSAGE_SIZE, readers)]
    delays = [max(arrivals[key] for arrivals in watchers) - at for key, at in written.items()]
    percentiles = statistics.quantiles(delays, n=100, method="inclusive")
    return [f"{rest / 1000:.1f}", *costs, f"{percentiles[49]:.2f}", f"{percentiles[98]:.2f}"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", metavar="BRUIT")
    parser.add_argument("--agents", type=int, nargs="+", default=[9, 18], choices=range(6, 101), metavar="6..100")
    parser.add_argument("--seconds", type=int, default=30, choices=range(1, 601), metavar="1..600", help="of each part")
    parser.add_argument("--network", choices=NETWORKS, default="regions")
    options = parser.parse_args()
    if not shutil.which(options.program):
        parser.error(f"{options.program} is not a program: give the path of bruit, such as build/release/bruit")
    if os.geteuid() != 0:
        become_root_of_own_namespace()
    print("| agents | kB/s at rest | copies of a write | of a message | a write shows after, s | p99 |")
    print("|---" * 6 + "|")
    for count in options.agents:
        with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as cleanup:
            lines = Lines(Path(folder), NETWORKS[options.network], new_namespace())
            cleanup.callback(lines.close)
            figures = measure(start_cluster(options.program, count, lines, cleanup), lines, options.seconds)
            print(f"| {count} | {' | '.join(figures)} |", flush=True)


if __name__ == "__main__":
    try:
        main()
    except (Failure, Skip) as reason:
        sys.exit(str(reason))
