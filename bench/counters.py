#!/usr/bin/env python3
"""Counters in Python and Go, beside Redis with redis-py and go-redis.

adds   Ten processes add to the same 100 counters, at several rates. The CPU and the bytes are those of all processes,
       with Redis's server, and include what members spend at rest. Each run checks the sum at each process.
reads  One process has written 100 or 100,000 counters, and another one reads 100 of them in turn, or all.

Run it with a Python that has bruit, redis and hiredis. Needs redis-server (apt), and Go.
"""
import argparse
import contextlib
import shutil
import socket
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import common

HOST, PORT = "127.0.0.1", 7946
GO_SOURCE = Path(common.HERE, "go/counters")
GO_PROGRAM = Path(common.HERE, "../build/bench/counters-go").resolve()
SYSTEMS = "bruit", "Redis"
PROCESSES, COUNTERS, MANY = 10, 100, 100_000
RATES = {"Python": [10, 100, 1000, 10_000], "Go": [10, 100, 1000, 10_000, 100_000]}
SLICES = 100  # a second; a sleep after each add would cost more than the add
REDIS_ADDS_MAX = 3000  # for each client: two cores do not carry the high rates, and each INCR costs the same
PATIENCE = 120


# ----------------------------------------------------------------------------- the process in Python, as go/counters/


def open_system(system: str, name: str, seed: str) -> tuple[Callable[[str], int], Callable[[str], int]]:
    if system == "Redis":
        import redis  # type: ignore[import-not-found, unused-ignore]
        client: Any = redis.Redis.from_url(f"redis://{seed}", socket_timeout=PATIENCE)
        client.ping()
        return lambda name: client.incr(name), lambda name: int(client.get(name) or 0)
    import bruit  # type: ignore[import-not-found, unused-ignore]
    where: Any = {"bind": seed} if name == "0" else {"bind": f"{HOST}:0", "join": seed}
    counters = bruit.BlockingMember(name, config={"kv_memory": 512 << 20}, **where).start().counters
    return lambda name: counters.add(name, ttl=3600), lambda name: counters.get(name)


def serve(system: str, name: str, seed: str) -> None:
    """Each line of the input is "add|get COUNT COUNTERS RATE", and is answered with the sum of the results."""
    add, get = open_system(system, name, seed)
    names = [f"views/{number}" for number in range(MANY)]
    print(0, flush=True)
    for order in sys.stdin:
        word, *numbers = order.split()
        count, counters, rate = map(int, numbers)
        operation, step = add if word == "add" else get, max(1, rate // SLICES) if rate else count
        total, began = 0, time.monotonic()
        for done in range(0, count, step):
            for i in range(done, min(done + step, count)):
                total += operation(names[i * 7919 % counters])
            if rate:
                time.sleep(max(0, began + (done + step) / rate - time.monotonic()))
        print(total, flush=True)


# ---------------------------------------------------------------------------------------------------------- measuring


def answer_of(process: Any) -> int:
    return int(process.stdout.readline() or sys.exit("a process of the benchmark has failed; its message is above"))


def order(processes: list[Any], *words: object) -> list[int]:
    for process in processes:
        print(*words, file=process.stdin)
    return [answer_of(process) for process in processes]


def await_sum(processes: list[Any], counters: int, wanted: int) -> None:
    deadline = common.now() + PATIENCE
    while (sums := order(processes, "get", counters, counters, 0)) != [wanted] * len(processes):
        if common.now() > deadline:
            sys.exit(f"the processes have counted {sums}, and not {wanted}")
        time.sleep(0.1)


def start_redis(host: str = HOST) -> Any:
    program = shutil.which("redis-server") or sys.exit("the benchmark needs Redis: apt-get install redis-server")
    server = common.spawn([program, "--bind", host, "--port", str(PORT), "--save", "", "--protected-mode", "no"],
                          stdout=subprocess.DEVNULL)
    while server.poll() is None:
        with contextlib.suppress(ConnectionError), socket.create_connection((host, PORT)):
            return server
        time.sleep(0.05)
    sys.exit("redis-server has not started")


@contextlib.contextmanager
def processes_of(system: str, language: str, count: int) -> Iterator[tuple[list[Any], list[Any]]]:
    """Those that take orders, and all."""
    program = [sys.executable, __file__, "--serve"] if language == "Python" else [str(GO_PROGRAM)]
    servers = [start_redis()] if system == "Redis" else []
    clients: list[Any] = []
    try:
        for name in range(count):
            clients.append(common.spawn([*program, system, str(name), f"{HOST}:{PORT}"], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, text=True, bufsize=1))
            answer_of(clients[-1])
        yield clients, clients + servers
    finally:
        for process in clients + servers:
            common.end(process)


def cpu_of(processes: list[Any]) -> float:
    return float(sum(common.cpu_seconds(process.pid) for process in processes))


def bytes_sent() -> int:
    """In our own network, with the headers of IP, UDP and TCP."""
    [line] = [line for line in Path("/proc/net/dev").read_text().splitlines() if line.lstrip().startswith("lo:")]
    return int(line.partition(":")[2].split()[0])


def number(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


def spread(values: list[float]) -> str:
    return f"{number(statistics.median(values))} ({number(min(values))}–{number(max(values))})"


def ratio(ours: list[float], theirs: list[float]) -> str:
    return f"{statistics.median(ours) / statistics.median(theirs):.2g}"


def measure_adds(runs: int, seconds: int) -> None:
    print("| language | adds a second, by each process | CPU of an add, µs | Redis | bruit / Redis "
          "| all bytes, kB/s | Redis | bruit / Redis |\n" + "|---" * 8 + "|")
    for language, rates in RATES.items():
        cpu: dict[tuple[str, int], list[float]] = {(system, rate): [] for system in SYSTEMS for rate in rates}
        sent: dict[tuple[str, int], list[float]] = {case: [] for case in cpu}
        for system in SYSTEMS * runs:
            with processes_of(system, language, PROCESSES) as (clients, everybody):
                order(clients, "add", COUNTERS, COUNTERS, 0)
                await_sum(clients, COUNTERS, total := PROCESSES * COUNTERS)
                time.sleep(2 * (system == "bruit"))  # the gossip of the joins passes
                for rate in rates:
                    count = rate * seconds if system == "bruit" else min(rate * seconds, REDIS_ADDS_MAX)
                    cpu_before, sent_before, adds = cpu_of(everybody), bytes_sent(), PROCESSES * count
                    began = common.now()
                    order(clients, "add", count, COUNTERS, rate)
                    passed = common.now() - began if system == "bruit" else count / rate
                    time.sleep(0.6 * (system == "bruit"))  # the last batch spreads
                    cpu[system, rate].append((cpu_of(everybody) - cpu_before) / adds * 1e6)
                    sent[system, rate].append((bytes_sent() - sent_before) / passed / 1e3)
                    await_sum(clients, COUNTERS, total := total + adds)
        for rate in rates:
            cells = [cell for costs in (cpu, sent) for ours, theirs in [(costs["bruit", rate], costs["Redis", rate])]
                     for cell in (spread(ours), spread(theirs), ratio(ours, theirs))]
            print("| " + " | ".join([language, f"{rate:,}", *cells]) + " |", flush=True)


def measure_reads(runs: int) -> None:
    print("| language | counters | of which it reads | CPU of a read, µs | Redis | bruit / Redis |")
    print("|---" * 6 + "|")
    for language in RATES:
        costs: dict[tuple[int, int], dict[str, list[float]]] = {}
        for system in SYSTEMS:
            with processes_of(system, language, 2) as ((writer, reader), everybody):
                for counters, added in (COUNTERS, COUNTERS), (MANY, MANY + COUNTERS):
                    order([writer], "add", counters, counters, 0)
                    if system == "bruit":
                        await_sum([reader], counters, added)
                    for read in sorted({COUNTERS, counters}) * runs:
                        count, before = 2 * MANY if system == "bruit" else MANY // 20, cpu_of(everybody)
                        order([reader], "get", count, read, 0)
                        cost = (cpu_of(everybody) - before) / count * 1e6
                        costs.setdefault((counters, read), {}).setdefault(system, []).append(cost)
        for (counters, read), of in costs.items():
            print(f"| {language} | {counters:,} | {read:,} | {spread(of['bruit'])} | {spread(of['Redis'])} "
                  f"| {ratio(of['bruit'], of['Redis'])} |", flush=True)


def main() -> None:
    if sys.argv[1:2] == ["--serve"]:
        serve(*sys.argv[2:])
        return
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("part", choices=["adds", "reads"])
    parser.add_argument("--quick", action="store_true", help="one short run")
    options = parser.parse_args()
    subprocess.run(["go", "build", "-o", GO_PROGRAM], cwd=GO_SOURCE, check=True)
    common.enter_own_network()
    if options.part == "adds":
        measure_adds(*(1, 2) if options.quick else (3, 5))
    else:
        measure_reads(1 if options.quick else 5)


if __name__ == "__main__":
    main()
