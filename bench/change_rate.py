#!/usr/bin/env python3
"""The highest rate of changes of health that 20 agents deliver to 20 blocking readers with a p99 under 1 s.

    unshare -rn sh -c 'ip link set lo up && bench/change_rate.py build/release/bruit build/clients/bin/consul'

Each agent has a disk and 200 services with TTL checks, which flip in turn between passing and critical. One service is
the sample: it changes once a second on each agent, and one reader on each agent follows it. A delay lasts from when a
change was due until the last reader has it. The rate doubles until the p99 exceeds 1 s.
"""
import argparse
import contextlib
import http.client
import itertools
import json
import math
import re
import socket
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import common
from discovery_agents import HTTP_PORT, PATIENCE_S, Agent, Kind, clusters

AGENTS, SERVICES = 20, 200
FIRST_RATE = 31.25
DRAIN_S = 5


class Writer:
    """Sends changes without waiting for the answers, so that a slow agent does not lower the offered rate."""

    def __init__(self, agent: Agent) -> None:
        self.index = agent.index
        self.socket = socket.create_connection((agent.ip, HTTP_PORT))
        self.socket.setblocking(False)
        self.unsent = b""
        self.other_count = 0
        self.samples_due: list[float] = []

    def flip(self, service: str, turn: int) -> None:
        body = json.dumps({"Status": "passing" if turn % 2 else "critical", "Output": f"change {self.index} {turn}."})
        self.unsent += (f"PUT /v1/agent/check/update/service:{service} HTTP/1.1\r\nHost: localhost\r\n"
                        f"Content-Length: {len(body)}\r\n\r\n{body}").encode()

    def change_sample(self, due: float) -> None:
        self.flip("sample", len(self.samples_due))
        self.samples_due.append(due)

    def change_other(self) -> None:
        turn, number = divmod(self.other_count, SERVICES - 1)
        self.flip(f"other{number}", turn)
        self.other_count += 1

    def flush(self) -> None:
        with contextlib.suppress(BlockingIOError):
            self.unsent = self.unsent[self.socket.send(self.unsent):]
        with contextlib.suppress(BlockingIOError):
            if refusal := re.search(rb"HTTP/1.1 [45].*", self.socket.recv(1 << 20)):
                sys.exit(f"an agent has refused a change: {refusal[0].decode()}")


class Reader:
    """Notes when each change of the sample arrives. A change that was overtaken arrives with its successor."""

    def __init__(self, agent: Agent) -> None:
        self.arrivals: list[list[float]] = [[] for _ in range(AGENTS)]
        threading.Thread(target=self.follow, args=[agent], daemon=True).start()

    def follow(self, agent: Agent) -> None:
        connection, index = http.client.HTTPConnection(agent.ip, HTTP_PORT, timeout=PATIENCE_S), "0"
        with contextlib.suppress(OSError, http.client.HTTPException):  # the agents are killed in the end
            while True:
                connection.request("GET", f"/v1/health/checks/sample?index={index}")
                response = connection.getresponse()
                body, index = response.read(), response.headers.get("X-Consul-Index", index)
                for writer, turn in re.findall(rb"change (\d+) (\d+)\.", body):
                    times = self.arrivals[int(writer)]
                    times += [common.now()] * (int(turn) + 1 - len(times))

    def arrival(self, writer: Writer, turn: int) -> float:
        times = self.arrivals[writer.index]
        return times[turn] if turn < len(times) else math.inf


def measure_p99(writers: list[Writer], readers: list[Reader], rate: float, seconds: int) -> float:
    began, first_turn, samples, others = common.now(), len(writers[0].samples_due), 0, 0
    while (elapsed := common.now() - began) < seconds + DRAIN_S:
        while samples < min(elapsed, seconds) * AGENTS:
            writers[samples % AGENTS].change_sample(began + samples / AGENTS)
            samples += 1
        while others < min(elapsed, seconds) * (rate - AGENTS):
            writers[others % AGENTS].change_other()
            others += 1
        for writer in writers:
            writer.flush()
        time.sleep(0.01)
    delays = sorted(max(reader.arrival(writer, turn) for reader in readers) - writer.samples_due[turn]
                    for writer in writers for turn in range(first_turn, first_turn + seconds))
    return delays[math.ceil(0.99 * len(delays)) - 1]


def register_services(agent: Agent) -> None:
    agent.wait_for_members(AGENTS)
    for number in range(SERVICES - 1):
        agent.register(f"other{number}")
    agent.register("sample")


def measure(kind: Kind, seconds: int) -> list[str]:
    """One cell of the table for each rate."""
    cells: list[str] = []
    with clusters([kind], AGENTS) as made, ThreadPoolExecutor(AGENTS) as pool:
        agents = made[kind.name]
        list(pool.map(register_services, agents))
        for agent in agents:
            agent.wait_for_instances("sample", AGENTS)
        writers, readers = [Writer(agent) for agent in agents], [Reader(agent) for agent in agents]
        p99 = 0.0
        while p99 < 1:
            rate = FIRST_RATE * 2 ** len(cells)
            p99 = measure_p99(writers, readers, rate, seconds)
            cells.append(f"over {DRAIN_S} s" if p99 > DRAIN_S else f"{1e3 * p99:,.0f} ms")
            common.progress(f"{kind.name}, {rate:.0f} changes a second: {cells[-1]}")
    return cells


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bruit")
    parser.add_argument("consul")
    parser.add_argument("--seconds", type=int, default=10, help="at each rate")
    options = parser.parse_args()
    columns = [measure(kind, options.seconds)
               for kind in (Kind("bruit", options.bruit, 2, has_disk=True), Kind("consul", options.consul, 3))]
    print("| changes a second | bruit, p99 | Consul, p99 |\n|---|---|---|")
    for step, (ours, theirs) in enumerate(itertools.zip_longest(*columns, fillvalue="")):
        print(f"| {FIRST_RATE * 2 ** step:,.0f} | {ours} | {theirs} |")


if __name__ == "__main__":
    main()
