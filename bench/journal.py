#!/usr/bin/env python3
"""The journal: its memory and its writes at rest, and questions to a full one with DNS beside them.

    bench/journal.py build/release/bruit [OLD/bruit]

Prints a Markdown table. With a second program, which has no journal, it also compares the memory and a removal.
It needs bench/full_journal beside the first program.
"""
import argparse
import contextlib
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

import common
from rig.agent import Agent

IP, DNS_PORT = "127.113.0.1", 8600
REST_SECONDS = 5
QUESTIONS = {"a name that it lacks": "absent", "an old key": "flood/50000", "a name that is part of most keys": "lood",
             "a prefix of most keys": "flood/", "the member that wrote all keys": "a"}

# Asks DNS in a process of its own until its input ends, and prints the longest wait in milliseconds.
RESOLVER = f"""
import select, socket, sys, time
line, longest = socket.socket(type=socket.SOCK_DGRAM), 0
line.connect(("{IP}", {DNS_PORT}))
while not select.select([sys.stdin], [], [], 0.001)[0]:
    begun = time.monotonic()
    line.send(b"\\0\\1\\0\\0\\0\\1" + bytes(6) + b"\\x0cjournal-host\\4node\\6consul\\0\\0\\1\\0\\1")
    line.recv(512)
    longest = max(longest, time.monotonic() - begun)
print(1000 * longest)
"""


@contextlib.contextmanager
def running(program: str, folder: str | None) -> Iterator[Agent]:
    flags = [f"-dns-addr={IP}:{DNS_PORT}", f"-http-addr={IP}:8500", *([f"-data-dir={folder}"] if folder else [])]
    agent = Agent(program, "journal-host", IP, flags)
    agent.spawn(stderr=subprocess.DEVNULL)
    try:
        agent.wait_ready()
        yield agent
    finally:
        agent.kill()


def written_bytes(pid: int) -> int:
    return int(Path(f"/proc/{pid}/io").read_text().split("write_bytes:")[1].split()[0])


def at_rest(agent: Agent) -> tuple[int, int]:
    """KiB of private memory, and the bytes that the agent writes to its disk meanwhile."""
    time.sleep(2)
    before = written_bytes(agent.process.pid)
    time.sleep(REST_SECONDS)
    status = Path(f"/proc/{agent.process.pid}/status").read_text()
    return int(status.split("RssAnon:")[1].split()[0]), written_bytes(agent.process.pid) - before


def cpu_ms(agent: Agent) -> float:
    """Also of the threads that have ended. Linux derives the ID of a process's CPU clock in this way."""
    return 1000 * time.clock_gettime(~agent.process.pid << 3 | 2)


def time_removal(agent: Agent) -> str:
    for i in range(5000):
        service = {"ID": f"db-{i}", "Service": "db"}
        agent.put("catalog/register", {"Node": "rds", "Address": "10.0.0.9", "Service": service})
    time.sleep(2)
    begun = cpu_ms(agent)
    agent.put("catalog/deregister", {"Node": "rds"})
    return f"{cpu_ms(agent) - begun:.0f} ms of CPU"


def time_question(agent: Agent, name: str) -> str:
    times, costs = [], []
    with subprocess.Popen([sys.executable, "-c", RESOLVER], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as resolver:
        time.sleep(0.2)
        for _ in range(20):
            begun, used = time.monotonic(), cpu_ms(agent)
            agent.get("bruit/history?name=" + name).expect(200)
            times.append(1000 * (time.monotonic() - begun))
            costs.append(cpu_ms(agent) - used)
        longest = float(resolver.communicate()[0])
    return (f"{statistics.median(times):.1f} ms, at most {max(times):.0f}; "
            f"CPU {statistics.median(costs):.1f} ms, at most {max(costs):.0f}; DNS at most {longest:.1f} ms")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", nargs="+")
    programs = parser.parse_args().programs
    os.environ["BRUIT_IN_MEMORY"] = "1"
    common.enter_own_network()
    print("| the journal | |\n|---|---|")
    for has_disk in False, True:
        for program in programs:
            with tempfile.TemporaryDirectory() as folder, running(program, folder if has_disk else None) as agent:
                kib, written = at_rest(agent)
                disk = "with a disk" if has_disk else "without a disk"
                print(f"| at rest {disk}: {program} | {kib} KiB; {written} bytes written |")
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run([Path(programs[0]).parent / "bench/full_journal", folder], check=True)
        print(f"| the full file | {Path(folder, 'history.db').stat().st_size / 2**20:.1f} MiB |")
        with running(programs[0], folder) as agent:
            time.sleep(2)
            for words, name in QUESTIONS.items():
                print(f"| a question about {words} | {time_question(agent, name)} |")
    for program in programs:
        with tempfile.TemporaryDirectory() as folder, running(program, folder) as agent:
            print(f"| removing an external node with 5,000 services: {program} | {time_removal(agent)} |")


if __name__ == "__main__":
    main()
