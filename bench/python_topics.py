#!/usr/bin/env python3
"""The CPU of a message in Python: bruit's package beside nats-py and redis-py, each with asyncio.

One process publishes messages of 200 bytes, and another one reads them. The CPU of both counts, and that of the broker.
"Paced" messages come 2 ms apart, so each wakes its reader. A "burst" is published as fast as possible. The "idle"
subscriptions wait in the reading process, each on a topic of its own and, where the library allows it, in a task of its
own. The systems take turns in each run. A last line says if bruit has missed a target.

Run it with a Python that has bruit, nats-py, redis and hiredis. Needs nats-server and redis-server (apt).
"""
import argparse
import asyncio
import contextlib
import os
import shutil
import socket
import statistics
import subprocess
import sys
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from typing import Any

import common

HOST = "127.62.0.2"
PORTS = {"bruit": 17946, "nats-py": 14222, "redis-py": 16379}
PAYLOAD = bytes(200)
PAUSE = 0.002
IDLE = 1000
COUNTS = {"paced": 1000, "burst": 50_000}
IDLE_RATIO_MAX = 1.5

Publish = Callable[[], Awaitable[Any]]
Ends = tuple[Publish, AsyncIterator[Any]]
tasks: list[asyncio.Task[None]] = []


# ------------------------------------------------------------------------ the two processes, as a user would write them


def wait_in_background(messages: AsyncIterator[Any]) -> None:
    async def wait() -> None:
        async for _ in messages:
            raise AssertionError("an idle subscription has got a message")

    tasks.append(asyncio.create_task(wait()))


async def open_bruit(is_reader: bool, idle: int) -> Ends:
    import bruit  # type: ignore[import-not-found, unused-ignore]
    seed = f"{HOST}:{PORTS['bruit']}"
    member = bruit.Member("reader", bind=seed) if is_reader else bruit.Member("publisher", bind=f"{HOST}:0", join=seed)
    await member.start()
    for number in range(idle):
        wait_in_background(member.topic(f"room/{number}"))
    topic = member.topic("busy")
    return lambda: topic.publish(PAYLOAD), topic


async def open_nats(is_reader: bool, idle: int) -> Ends:
    import nats  # type: ignore[import-not-found, unused-ignore]
    client = await nats.connect(f"nats://{HOST}:{PORTS['nats-py']}")
    for number in range(idle):
        wait_in_background((await client.subscribe(f"room.{number}")).messages)
    subscription = await client.subscribe("busy" if is_reader else "nothing")
    await client.flush(60)
    return lambda: client.publish("busy", PAYLOAD), subscription.messages


async def open_redis(is_reader: bool, idle: int) -> Ends:
    """A subscription of its own for each channel would be a connection for each, so one has all channels."""
    import redis.asyncio  # type: ignore[import-not-found, unused-ignore]
    client = redis.asyncio.Redis(host=HOST, port=PORTS["redis-py"], socket_timeout=None)
    subscription = client.pubsub()
    if is_reader:
        await subscription.subscribe("busy", *(f"room/{number}" for number in range(idle)))
        for _ in range(1 + idle):
            await subscription.get_message(timeout=60)
    return lambda: client.publish("busy", PAYLOAD), subscription.listen()


OPENERS = {"bruit": open_bruit, "nats-py": open_nats, "redis-py": open_redis}


async def serve(system: str, role: str, idle: int) -> None:
    """Each line of the input asks for "MODE COUNT" messages, and is answered when they are published or read."""
    publish, messages = await OPENERS[system](role == "reader", idle)
    orders = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(orders), sys.stdin)
    print("ready", flush=True)
    async for order in orders:
        mode, count = order.split()
        for _ in range(int(count)):
            if role == "reader":
                if type(await anext(messages)).__name__ == "Lost":
                    sys.exit("messages were lost")
                continue
            await publish()
            if mode == b"paced":
                await asyncio.sleep(PAUSE)
        print("done", flush=True)


# ---------------------------------------------------------------------------------------------------------- measuring


def start_broker(system: str) -> Any:
    program = shutil.which(system.removesuffix("-py") + "-server", path=os.environ["PATH"] + ":/usr/sbin")
    if program is None:
        sys.exit(f"{system} needs its server: apt-get install nats-server redis-server")
    port = str(PORTS[system])
    flags = ["-a", HOST, "-p", port] if system == "nats-py" else ["--bind", HOST, "--port", port, "--save", "",
                                                                  "--protected-mode", "no"]
    broker = common.spawn([program, *flags], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    while broker.poll() is None:
        with contextlib.suppress(ConnectionError), socket.create_connection((HOST, PORTS[system])):
            return broker
        time.sleep(0.05)
    sys.exit(f"{program} has not started: is {HOST}:{port} in use?")


def await_line(process: Any) -> None:
    if not process.stdout.readline():
        sys.exit("a process of the benchmark has failed; its message is above")


@contextlib.contextmanager
def processes_of(system: str, idle: int) -> Iterator[list[Any]]:
    """The reader, the publisher, and the broker if there is one."""
    brokers = [] if system == "bruit" else [start_broker(system)]
    clients: list[Any] = []
    try:
        for role in "reader", "publisher":
            arguments = ["--serve", system, role, str(idle if role == "reader" else 0)]
            clients.append(common.spawn([sys.executable, __file__, *arguments], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, text=True, bufsize=1))
            await_line(clients[-1])
        yield clients + brokers
    finally:
        for process in clients + brokers:
            common.end(process)


def measure(processes: list[Any], mode: str, count: int) -> list[float]:
    """The microseconds of CPU for a message, of each process."""
    before = [common.cpu_seconds(process.pid) for process in processes]
    for client in processes[:2]:
        print(mode, count, file=client.stdin)
    for client in processes[:2]:
        await_line(client)
    return [(common.cpu_seconds(process.pid) - start) / count * 1e6
            for process, start in zip(processes, before, strict=True)]


def spread(values: list[float]) -> str:
    return f"{statistics.median(values):.1f} ({min(values):.1f}–{max(values):.1f})"


def total(runs: list[list[float]]) -> Any:
    return common.figure([sum(run) for run in runs])


def ratio(bruit: list[list[float]], peer: list[list[float]]) -> str:
    ours, theirs = total(bruit), total(peer)
    return "ranges overlap" if common.overlap(ours, theirs) else f"{ours['median'] / theirs['median']:.2f}"


def growth(beside_idle: list[list[float]], alone: list[list[float]]) -> str:
    """Idle subscriptions cannot save CPU, so a factor below 1 is noise."""
    more, less = total(beside_idle), total(alone)
    return f"{more['median'] / less['median']:.2f}" if more["min"] > less["max"] else "no more"


def report(results: dict[tuple[str, int, str], list[list[float]]]) -> bool:
    """Prints the table. Returns whether bruit has met its targets."""
    medians = {case: statistics.median(map(sum, runs)) for case, runs in results.items()}
    print("| messages | idle subscriptions | system | CPU for a message, µs | reader | publisher | broker "
          "| bruit / this | beside idle / alone |\n" + "|---" * 9 + "|")
    for (mode, idle, system), runs in sorted(results.items(), key=lambda item: (item[0][0] != "paced", item[0])):
        parts = [f"{statistics.median(part):.1f}" for part in zip(*runs, strict=True)] + [""]
        cells = [mode, f"{idle:,}", system, spread([sum(run) for run in runs]), *parts[:3],
                 "" if system == "bruit" else ratio(results[mode, idle, "bruit"], runs),
                 growth(runs, results[mode, 0, system]) if idle else ""]
        print("| " + " | ".join(cells) + " |")
    is_cheapest = all(medians[mode, idle, "bruit"] <= cost for (mode, idle, _), cost in medians.items())
    return is_cheapest and all(medians[mode, IDLE, "bruit"] <= IDLE_RATIO_MAX * medians[mode, 0, "bruit"]
                               for mode in COUNTS)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--runs", type=int, default=5)
    parser.add_argument("--quick", action="store_true", help="one run with a fifth of the messages")
    parser.add_argument("--serve", nargs=3, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.serve:
        asyncio.run(serve(options.serve[0], options.serve[1], int(options.serve[2])))
        return
    results: dict[tuple[str, int, str], list[list[float]]] = {}
    for run in range(1 if options.quick else options.runs):
        common.progress(f"run {run + 1}")
        for idle in 0, IDLE:
            for system in PORTS:
                with processes_of(system, idle) as processes:
                    measure(processes, "paced", 200)  # opens the connections, and lets the start pass
                    for mode, count in COUNTS.items():
                        costs = measure(processes, mode, count // 5 if options.quick else count)
                        results.setdefault((mode, idle, system), []).append(costs)
    if not report(results):
        print(f"bruit has missed a target: to cost no more than the cheaper peer, and beside {IDLE:,} idle "
              f"subscriptions at most {IDLE_RATIO_MAX} times as much as alone.")


if __name__ == "__main__":
    main()
