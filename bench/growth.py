#!/usr/bin/env python3
"""What must not grow with the number of services, watchers or former members. The last part takes 3 minutes.

    bench/growth.py register    CPU of one agent for its first and for its 2,000th registration; also with -data-dir
    bench/growth.py watchers    the longest wait for DNS after one change under 100 watchers of 10,000 instances
    bench/growth.py departed    CPU of an agent at rest, and 80 s after 3,000 members have left
"""
import argparse
import http.client
import json
import os
import select
import socket
import struct
import tempfile
import time

import common
from rig.agent import GOSSIP_PORT
from rig.agent import Agent as RigAgent
from rig.msgpack import pack

DNS_PORT = 8600


class Agent(RigAgent):
    """All calls share one HTTP connection, so that the agent's CPU does not include new connections."""

    def __init__(self, program: str, index: int, *flags: str) -> None:
        super().__init__(program, "n%d" % index, "127.77.0.%d" % (index + 1), flags)
        self.flags += ["-log-level=err", self.http_flag, "-dns-addr=%s:%d" % (self.address, DNS_PORT)]
        self.spawn()
        self.wait_ready()
        self.http = http.client.HTTPConnection(*self.http_address, timeout=120)

    def call(self, method: str, path: str, body: object = None) -> tuple[str, bytes]:
        self.http.request(method, "/v1/" + path, None if body is None else json.dumps(body))
        response = self.http.getresponse()
        text = response.read()
        if response.status == 429:
            time.sleep(0.2)
            return self.call(method, path, body)
        if response.status != 200:
            raise OSError("%s: %d %r" % (path, response.status, text))
        return response.headers.get("X-Consul-Index", ""), text

    def register(self, number: int) -> None:
        self.call("PUT", "agent/service/register", {"Name": "web", "ID": "web-%d" % number, "Port": 1 + number,
                                                    "Check": {"TTL": "1h", "Status": "passing"}})

    def cpu_seconds(self) -> float:
        """With the threads that have ended, which the scheduler's files for threads lack."""
        return time.clock_gettime(~self.process.pid << 3 | 2)


def measure_registering(program: str) -> None:
    for has_disk in (False, True):
        with tempfile.TemporaryDirectory() as folder:
            agent = Agent(program, 0, *(["-data-dir=" + folder] if has_disk else []))
            agent.call("GET", "catalog/services")
            costs = []
            for first in range(0, 2000, 100):
                before = agent.cpu_seconds()
                for number in range(first, first + 100):
                    agent.register(number)
                costs.append((agent.cpu_seconds() - before) * 10)
            agent.kill()
        print("%s: %.3f ms of CPU for each of the first 100, %.3f ms for each of the last 100: %.1f times"
              % ("with -data-dir" if has_disk else "in memory", costs[0], costs[-1], costs[-1] / costs[0]))


def watch_one_change(agent: Agent, queries: list[str], report: str) -> None:
    """The watchers read between the questions, so one question waits for one turn of the agent's loop."""
    watchers = []
    index = agent.call("GET", "health/service/web")[0]
    for query in queries:
        watchers.append(socket.create_connection(agent.http_address))
        watchers[-1].sendall(("GET /v1/health/service/web?index=%s%s HTTP/1.0\r\n\r\n" % (index, query)).encode())
        agent.call("GET", "agent/self")
    with socket.socket(type=socket.SOCK_DGRAM) as dns:
        dns.connect((agent.address, DNS_PORT))
        worst_cpu = worst_wait = 0.0
        room, start = bytearray(1 << 22), agent.cpu_seconds()
        agent.http.request("PUT", "/v1/agent/check/%s/service:web-0" % report)
        while watchers:
            cpu, asked = agent.cpu_seconds(), common.now()
            dns.send(struct.pack(">6H", 1, 0, 1, 0, 0, 0) + b"\2n0\4node\6consul\0\0\1\0\1")
            dns.recv(512)
            worst_cpu, worst_wait = max(worst_cpu, agent.cpu_seconds() - cpu), max(worst_wait, common.now() - asked)
            for watcher in select.select(watchers, [], [], 0.002)[0]:
                if watcher.recv_into(room) == 0:
                    watchers.remove(watcher)
                    watcher.close()
    agent.http.getresponse().read()
    print("%3d different queries: DNS waits at most %.0f ms, %.0f ms of the agent's CPU; all answers cost %.0f ms"
          % (len(set(queries)), worst_wait * 1000, worst_cpu * 1000, (agent.cpu_seconds() - start) * 1000))


def measure_watchers(program: str) -> None:
    agents = [Agent(program, 0), *(Agent(program, index, "-join=127.77.0.1:%d" % GOSSIP_PORT) for index in range(1, 5))]
    for agent in agents:
        for number in range(2000):
            agent.register(number)
    while agents[0].call("GET", "health/service/web")[1].count(b'"Service":{') < 10000:
        time.sleep(1)
    watch_one_change(agents[0], [""] * 100, "warn")
    watch_one_change(agents[0], ["&filter=Service.Port!=%d" % (10000 + number) for number in range(100)], "pass")


def come_and_go(agent: Agent, count: int) -> None:
    """Members that exist only as messages join, and then leave."""
    agent.http.close()  # the agent has closed its idle end
    with socket.socket(type=socket.SOCK_DGRAM) as udp:
        for is_leaving in (False, True):
            for number in range(count):
                name = "gone-%d" % number
                alive = {"Incarnation": 1, "Node": name, "Addr": bytes([127, 78, number >> 8, number & 255]),
                         "Port": GOSSIP_PORT, "Meta": b"\xff\x80", "Vsn": bytes([1, 5, 2, 2, 5, 4])}
                leave = [b"\10\0" + pack({"LTime": 10 + number, "Node": name}),
                         b"\5" + pack({"Incarnation": 1, "Node": name, "From": name})]
                for message in leave if is_leaving else [b"\4" + pack(alive)]:
                    udp.sendto(message, (agent.address, GOSSIP_PORT))
                if number % 20 == 19:   # an answer shows that the agent reads; a full socket would lose leaves
                    agent.call("GET", "status/leader")


def measure_departed(program: str) -> None:
    """Three clusters side by side: an agent alone, one of two, and one of three."""
    agents = []
    for first, size in ((0, 1), (10, 2), (20, 3)):
        agents.append(Agent(program, first))
        for index in range(first + 1, first + size):
            Agent(program, index, "-join=" + agents[-1].gossip_address)

    def cpu_ms_a_second(wait: float) -> list[float]:
        time.sleep(wait)
        before = [agent.cpu_seconds() for agent in agents]
        time.sleep(30)
        return [(agent.cpu_seconds() - start) / 30 * 1000 for agent, start in zip(agents, before, strict=True)]

    rests = cpu_ms_a_second(8)
    for agent in agents:
        come_and_go(agent, 3000)
    for size, (agent, rest, later) in enumerate(zip(agents, rests, cpu_ms_a_second(80), strict=True), 1):
        agent.http.close()  # the agent has closed its idle end
        left = sum(member["Status"] == 3 for member in json.loads(agent.call("GET", "agent/members")[1]))
        print("cluster of %d: %.3f ms of CPU a second at rest, %.3f ms 80 s after %d members have left: %.1f times"
              % (size, rest, later, left, later / rest))


def main() -> None:
    parts = {"register": measure_registering, "watchers": measure_watchers, "departed": measure_departed}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("part", choices=parts)
    parser.add_argument("--bruit", default=os.path.join(common.HERE, "..", "build", "release", "bruit"))
    options = parser.parse_args()
    parts[options.part](options.bruit)


if __name__ == "__main__":
    main()
