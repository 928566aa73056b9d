#!/usr/bin/env python3
"""What a large catalogue costs one agent, in CPU time, memory and bytes written to its disk.

    unshare -rn sh -c 'ip link set lo up && bench/catalog.py build/release/bruit build/release/bench/catalog_feeder'

One member, catalog_feeder.c, offers all instances. The service `thousand` has 1,000 of them, `tenth` has a tenth, and
each `appN` has five. A wait is the CPU time that the agent has used between a query and its answer. On a busy machine
that includes time in which this script did not run, so it is an upper bound.
"""
import argparse
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "tests"))
from rig.agent import Agent
from rig.waiting import until

A, PTR, SRV = 1, 12, 33
SO_TIMESTAMPNS = 35


class Reader(Agent):
    """An agent that has fetched the catalogue from the feeder."""

    def __init__(self, stack: ExitStack, program: str, address: str, *flags: str) -> None:
        super().__init__(program, "reader-" + address[-1], address, flags)
        self.flags += [self.http_flag, f"-dns-addr={address}:8600", "-retry-join=127.0.0.1", "-kv-memory=512MiB"]
        self.spawn()
        stack.callback(self.kill)
        self.wait_ready()
        until(lambda: self.get("bruit/ready").status == 200, 120, "the agent is synced")
        self.dns = stack.enter_context(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
        self.dns.settimeout(60)
        self.dns.setsockopt(socket.SOL_SOCKET, SO_TIMESTAMPNS, 1)
        self.dns.connect((address, 8600))

    def cpu(self) -> float:
        return time.clock_gettime((~self.process.pid << 3) | 2)

    def cost(self, act: Callable[[], object]) -> float:
        before = self.cpu()
        act()
        return self.cpu() - before

    def counter(self, file: str, name: str) -> int:
        return int(Path(f"/proc/{self.process.pid}/{file}").read_text().split(f"\n{name}:")[1].split()[0])

    def resolve(self, name: str = "app1.service.consul", kind: int = A) -> float:
        """Returns the wait. The agent has one thread, so the time until the kernel had the answer bounds it too."""
        labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
        before, sent_at = self.cpu(), time.time()
        self.dns.send(struct.pack(">6H", 1, 0x100, 1, 0, 0, 0) + labels + struct.pack(">B2H", 0, kind, 1))
        seconds, nanoseconds = struct.unpack("ll", self.dns.recvmsg(4096, 64)[1][0][2])
        return min(self.cpu() - before, float(seconds + nanoseconds / 1e9 - sent_at))


def measure_first_read(agent: Reader) -> None:
    before, longest = agent.cpu(), 0.0
    pending = agent.send("GET", "health/service/app1")
    while not pending.is_answered(0.002):
        longest = max(longest, agent.cost(agent.members))
    pending.answer().expect(200)
    print(f"first read: {1e3 * (agent.cpu() - before):.0f} ms; another request waited for {1e3 * longest:.1f} ms")


def measure_small_answers(agent: Reader) -> None:
    connection = agent.connect()

    def read(path: str) -> None:
        connection.request("GET", "/v1/" + path)
        connection.getresponse().read()

    acts: dict[str, Callable[[int], object]] = {
        "DNS, A": lambda i: agent.resolve(f"app{i}.service.consul"),
        "DNS, PTR": lambda i: agent.resolve(f"{i % 256}.7.0.10.in-addr.arpa", PTR),
        "DNS, SRV of 1,000 instances with a tag": lambda _: agent.resolve("http.thousand.service.consul", SRV),
        "health of 5 instances, cached": lambda _: read("health/service/app1?passing"),
        "health of 5 instances": lambda i: read(f"health/service/app{i}?passing")}
    for what, act in acts.items():
        before, count = agent.cpu(), 0
        while count < 1500 and agent.cpu() - before < 0.4:
            act(count)
            count += 1
        print(f"{what}: {1e6 * (agent.cpu() - before) / count:.0f} us")
    connection.close()


def fetch(agent: Reader, path: str) -> None:
    connection = agent.connect()
    connection.request("GET", path)
    response = connection.getresponse()
    assert response.status == 200, response.read()
    while response.read(65536):
        pass
    connection.close()


def measure_large_answers(agent: Reader) -> None:
    def run(*words: str) -> None:
        subprocess.run([agent.program, *words[:2], "-rpc-addr=" + agent.rpc_text, *words[2:]],
                       stdout=subprocess.DEVNULL, check=True)

    acts = {path: partial(fetch, agent, path) for path in
            ("/metrics", "/v1/health/service/tenth?near=_agent", "/v1/health/state/any?near=_agent")}
    acts |= {line: partial(run, *line.split()) for line in ("service list", "service show tenth")}
    for what, act in acts.items():
        before, longest = agent.cpu(), 0.0
        with ThreadPoolExecutor() as pool:
            work = pool.submit(act)
            while not work.done():
                longest = max(longest, agent.resolve())
                time.sleep(0.001)
        work.result()
        print(f"{what}: {1e3 * (agent.cpu() - before):.0f} ms; a DNS query waited for {1e3 * longest:.1f} ms at most")


def follow(agent: Reader, path: str, done: threading.Event) -> int:
    """Returns the number of answers. It reads them in pieces, or it would hold up the thread that measures."""
    connection, index, count = agent.connect(), "0", 0
    while not done.is_set():
        connection.request("GET", f"/v1/{path}?index={index}&wait=1s")
        response = connection.getresponse()
        assert response.status == 200, response.read()
        while response.read(65536):
            pass
        index, count = response.headers["X-Consul-Index"], count + 1
    connection.close()
    return count


def change(agent: Reader, done: threading.Event) -> None:
    turn = 0
    while not done.wait(0.1):
        turn += 1
        agent.put("agent/service/register", {"Name": "tenth", "Port": turn, "Check": {"TTL": "1h"}})


def measure_watch(agent: Reader, path: str, seconds: float) -> None:
    """One client follows the path, while an instance changes ten times a second."""
    done, waits = threading.Event(), []
    with ThreadPoolExecutor() as pool, ExitStack() as stack:
        stack.callback(done.set)
        began, before = time.monotonic(), agent.cpu()
        answers, changes = pool.submit(follow, agent, path, done), pool.submit(change, agent, done)
        while time.monotonic() - began < seconds:
            waits.append(1e3 * agent.resolve())
            time.sleep(0.001)
        share = (agent.cpu() - before) / (time.monotonic() - began)
    changes.result()
    waits.sort()
    print(f"watch of {path}: {answers.result()} answers, {share:.0%} of a core; {len(waits)} DNS queries waited for "
          f"{waits[len(waits) * 99 // 100]:.1f} ms (p99), {waits[-1]:.1f} ms at most")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bruit")
    parser.add_argument("feeder")
    parser.add_argument("--instances", type=int, default=170000, help="at least 10000")
    parser.add_argument("--seconds", type=float, default=15, help="of each watch; 0 leaves out all large answers")
    parser.add_argument("--rest", type=float, default=70, help="seconds for the agent to free the memory of its sync")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
        feeder = stack.enter_context(subprocess.Popen([options.feeder, "127.0.0.1", str(options.instances)],
                                                      stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        stack.callback(feeder.kill)
        assert feeder.stdout is not None and feeder.stdout.readline() == b"ready\n"
        agent = Reader(stack, options.bruit, "127.0.0.2")

        def print_memory(when: str, name: str = "RssAnon") -> None:
            print(f"memory {when}: {1024 * agent.counter('status', name) / options.instances:.0f} bytes an instance")

        print_memory("right after the sync")
        time.sleep(options.rest)
        print_memory("before the first read")
        measure_first_read(agent)
        print_memory("with the catalogue")
        measure_small_answers(agent)
        if options.seconds > 0:
            for path in "health/state/any", "catalog/services", "health/service/tenth":
                measure_watch(agent, path, options.seconds)
            measure_large_answers(agent)
            print_memory("at its peak", "VmHWM")
        newcomer = Reader(stack, options.bruit, "127.0.0.3", "-data-dir=" + folder)
        newcomer.put("kv/last", "is answered when all before it is on the disk")
        print(f"newcomer: {newcomer.counter('io', 'write_bytes') / 1e6:.0f} MB written for a state.db of "
              f"{Path(folder, 'state.db').stat().st_size / 1e6:.0f} MB, in {newcomer.cpu():.0f} s of CPU")


if __name__ == "__main__":
    main()
