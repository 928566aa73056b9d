#!/usr/bin/env python3
"""Replicated state on loopback: bursts, a newcomer, sustained writes, and the cost of a write and of a key.

    bench/state.py --client build/release/bench/kv_client now=build/release/bruit before=OLD/bruit

Prints a Markdown table with two columns for each program: in memory, and with -data-dir. NAME=A,B is a mixed cluster in
which A writes and B receives. Redis (one node, in memory) and etcd (three nodes) get a column if they are installed.
etcd is written through its JSON gateway in transactions of 100 keys, and confirms only what a majority has on disk.
Bytes on the wire include all headers and both directions. Counting them needs root, and takes a burst of its own.
"""
import argparse
import base64
import bisect
import contextlib
import http.client
import json
import os
import re
import shutil
import subprocess
import tempfile
import time
from collections.abc import Callable
from typing import Any

import common
from rig.agent import Agent
from rig.rpc import Rpc

BURSTS = [(10_000, 100), (500, 8000)]
KEYS = 100_000
NETWORK = 112
PORT, CLIENT_PORT = 17946, 17373
AFTERMATH = 1.5  # seconds in which the last offers and polls of a burst are sent
CPU_ROW = "CPU for a pipelined write, alone"
MEMORY_ROW = "private memory for a key of 11 bytes with a value of 100"

Column = dict[str, str]


def ip(index: int, network: int = 0) -> str:
    return f"127.{NETWORK}.{network}.{index + 1}"


def burst_row(count: int, size: int) -> str:
    return f"{count:,} writes of {size:,} bytes: written + until the others are equal"


def wait(condition: Callable[[], object], limit: float) -> str:
    """How long it took until the condition held. A server that does not listen yet counts as false."""
    start = time.monotonic()
    while time.monotonic() - start < limit:
        with contextlib.suppress(ConnectionRefusedError):
            if condition():
                return f"{time.monotonic() - start:.2f} s"
        time.sleep(0.01)
    return f"> {limit:g} s"


def start(stack: contextlib.ExitStack, argv: list[str]) -> Any:
    process = common.spawn(argv, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    stack.callback(common.end, process)
    return process


def costs(pid: int, write: Callable[[], object], count_keys: Callable[[], int]) -> Column:
    cpu, memory = common.cpu_seconds(pid), common.memory(pid)["private"]
    write()
    return {CPU_ROW: f"{(common.cpu_seconds(pid) - cpu) / KEYS * 1e6:.1f} µs",
            MEMORY_ROW: f"{(common.memory(pid)['private'] - memory) * 1024 / count_keys():.0f} B"}


class KvCluster:
    """Agents that end with `stack`. The first one is the writer."""

    def __init__(self, stack: contextlib.ExitStack, programs: list[str], has_disk: bool, client: str,
                 network: int = 0) -> None:
        self.stack, self.programs, self.client = stack, programs, client
        self.folder = stack.enter_context(tempfile.TemporaryDirectory()) if has_disk else None
        self.lines: list[Rpc] = []
        self.processes: list[Any] = []
        self.network = network
        self.writer = self.add()

    def ip(self, index: int) -> str:
        return ip(index, self.network)

    def add(self) -> Any:
        i = len(self.lines)
        flags = [f"-join={self.ip(0)}:{PORT}"] if i else []
        flags += [f"-data-dir={self.folder}/{len(self.processes)}"] if self.folder else []
        agent = Agent(self.programs[-1 if i else 0], f"n{i}", self.ip(i), flags, PORT, (self.ip(i), CLIENT_PORT))
        agent.spawn(stderr=subprocess.DEVNULL)
        self.stack.callback(agent.kill)
        wait(agent.rpc, 30)  # wait_ready() asks less often, and would hide a part of a newcomer's time
        self.lines.append(agent.rpc())
        self.processes.append(agent.process)
        return agent.process

    def grow_to_three(self) -> None:
        self.add()
        self.add()
        wait(lambda: set(self.stat("peers")) == {2} and set(self.stat("sync")) == {"equal"}, 30)

    def stat(self, name: str) -> list[Any]:
        return [line.call("kv-stat", has_answer=True)[name] for line in self.lines]

    def is_equal(self) -> bool:
        return len(set(self.stat("root"))) == 1

    def write_command(self, count: int, size: int, rate: int = 0, writer: int = 0, keys: int = KEYS) -> list[str]:
        return [self.client, self.ip(writer), *map(str, (CLIENT_PORT, count, keys, size, rate))]

    def write(self, count: int, size: int, *order: str) -> float:
        begun = time.monotonic()
        subprocess.run([*self.write_command(count, size), *order], check=True)
        return time.monotonic() - begun

    def sustain(self, rate: int, seconds: float, *order: str) -> str:
        """The lag is the time since the writer had made more writes than a receiver has merged now."""
        client = start(self.stack, [*self.write_command(int(rate * seconds), 100, rate), *order])
        times, written, lag = [time.monotonic()], [0], 0.0
        while client.poll() is None and times[-1] < times[0] + seconds:
            time.sleep(0.02)
            stats = [line.call("kv-stat", has_answer=True) for line in self.lines]
            times.append(time.monotonic())
            written.append(stats[0]["writes"])
            first_lacking = bisect.bisect_right(written, min(stat["merged"] for stat in stats[1:]))
            lag = max(lag, times[-1] - times[first_lacking - 1])
        if client.poll():
            return "refused"
        return f"{written[-1] / (times[-1] - times[0]):,.0f}/s, {lag:.2f} s"


def measure_wire(programs: list[str], has_disk: bool, options: argparse.Namespace, count: int, size: int) -> str:
    if os.geteuid() != 0:
        return ""
    with contextlib.ExitStack() as stack:
        cluster = KvCluster(stack, programs, has_disk, options.client)
        cluster.grow_to_three()
        tap = stack.enter_context(contextlib.closing(common.Tap(NETWORK, CLIENT_PORT)))
        cluster.write(count, size)
        wait(cluster.is_equal, options.limit)
        time.sleep(AFTERMATH)
        return f"{tap.ip_bytes() / 2 / (count * (11 + size)):.2f}" if cluster.is_equal() else ""


def measure_bruit(programs: list[str], has_disk: bool, options: argparse.Namespace) -> Column:
    column = {}
    for count, size in BURSTS:
        with contextlib.ExitStack() as stack:
            cluster = KvCluster(stack, programs, has_disk, options.client)
            cluster.grow_to_three()
            written = cluster.write(count, size)
            column[burst_row(count, size)] = f"{written:.2f} + {wait(cluster.is_equal, options.limit)}"
        row = f"bytes on the wire for each byte of these {count:,} and each receiver"
        column[row] = measure_wire(programs, has_disk, options, count, size)
    with contextlib.ExitStack() as stack:
        cluster = KvCluster(stack, programs, has_disk, options.client)
        column |= costs(cluster.writer.pid, lambda: cluster.write(KEYS, 100), lambda: KEYS)
        cluster.add()
        column[f"{KEYS:,} keys to a newcomer from one holder"] = wait(cluster.is_equal, options.limit)
    with contextlib.ExitStack() as stack:
        cluster = KvCluster(stack, programs, has_disk, options.client)
        cluster.write(KEYS, 100)
        rewrite = costs(cluster.writer.pid, lambda: cluster.write(KEYS, 100, "scattered"), lambda: KEYS)
        column["CPU for a pipelined rewrite, scattered, alone"] = rewrite[CPU_ROW]
        column["further private memory for a rewritten key"] = rewrite[MEMORY_ROW]
    return column


def measure_sustained(programs: list[str], has_disk: bool, options: argparse.Namespace) -> Column:
    column = {}
    for name, order in (("in order", []), ("scattered", ["scattered"])):
        with contextlib.ExitStack() as stack:
            cluster = KvCluster(stack, programs, has_disk, options.client)
            cluster.grow_to_three()
            row = f"rewriting {KEYS:,} keys for {options.seconds:g} s, {name}: rate, greatest lag"
            column[row] = cluster.sustain(15_000 if has_disk else 50_000, options.seconds, *order)
    return column


def measure_redis() -> Column:
    def tool(name: str, *words: str) -> str:
        argv = [name, "-h", ip(0), "-p", str(CLIENT_PORT), *words]
        return subprocess.run(argv, capture_output=True, text=True, check=False).stdout

    with contextlib.ExitStack() as stack:
        server = start(stack, ["redis-server", "--bind", ip(0), "--port", str(CLIENT_PORT), "--save", ""])
        wait(lambda: "PONG" in tool("redis-cli", "ping"), 30)
        words = f"-c 1 -P 256 -n {KEYS} -r 1000000000 set __rand_int__ {'x' * 100}".split()
        return costs(server.pid, lambda: tool("redis-benchmark", *words), lambda: int(tool("redis-cli", "dbsize")))


def etcd_call(index: int, name: str, request: object) -> Any:
    with contextlib.closing(http.client.HTTPConnection(ip(index), CLIENT_PORT, timeout=30)) as connection:
        body = json.dumps(request, default=lambda data: base64.b64encode(data).decode())
        connection.request("POST", f"/v3/kv/{name}", body)
        return json.load(connection.getresponse())


def etcd_burst(count: int, size: int, limit: float) -> str:
    def revision(index: int) -> int:
        return int(etcd_call(index, "range", {"key": b"k", "serializable": True})["header"]["revision"])

    begun, last = time.monotonic(), 0
    for first in range(0, count, 100):
        puts = [{"request_put": {"key": b"key-%07d" % i, "value": os.urandom(size)}} for i in range(first, first + 100)]
        last = int(etcd_call(0, "txn", {"success": puts})["header"]["revision"])
    return f"{time.monotonic() - begun:.2f} + {wait(lambda: min(revision(1), revision(2)) >= last, limit)}"


def measure_etcd(limit: float) -> Column:
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        members = ",".join(f"n{i}=http://{ip(i)}:{PORT}" for i in range(3))
        for i in range(3):
            peer, client = f"http://{ip(i)}:{PORT}", f"http://{ip(i)}:{CLIENT_PORT}"
            start(stack, ["etcd", f"--name=n{i}", f"--data-dir={folder}/{i}", f"--initial-cluster={members}",
                          f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}",
                          f"--listen-client-urls={client}", f"--advertise-client-urls={client}"])
        wait(lambda: all("header" in etcd_call(i, "range", {"key": b"k"}) for i in range(3)), 30)
        return {burst_row(count, size): etcd_burst(count, size, limit) for count, size in BURSTS}


def summarise(cells: list[str]) -> str:
    """Replaces each number of a cell by its median over the runs, and adds the range of the last number."""
    number = re.compile(r"\d+\.?\d*")
    if len(set(cells)) == 1 or len({number.sub("", cell) for cell in cells}) > 1:
        return "; ".join(dict.fromkeys(cells))
    places = [sorted(place, key=float) for place in zip(*map(number.findall, cells), strict=True)]
    medians = (place[len(place) // 2] for place in places)
    return f"{number.sub(lambda _: next(medians), cells[0])} ({places[-1][0]} to {places[-1][-1]})"


def make_parser(description: str) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", nargs="*", metavar="NAME=BRUIT")
    parser.add_argument("--client", required=True, help="the program of the target bench-kv_client")
    return parser


def read_setups(words: list[str]) -> dict[str, tuple[list[str], bool]]:
    """The programs of each column, and whether they have a disk."""
    setups: dict[str, tuple[list[str], bool]] = {}
    for word in words:
        name, _, paths = word.rpartition("=")
        setups |= {name or paths: (paths.split(","), False), f"{name or paths}, disk": (paths.split(","), True)}
    return setups


def print_table(corner: str, columns: dict[str, Column]) -> None:
    print(f"| {corner} | " + " | ".join(columns) + " |\n" + "|---" * (len(columns) + 1) + "|")
    for row in dict.fromkeys(row for column in columns.values() for row in column):
        print(f"| {row} | " + " | ".join(column.get(row, "") for column in columns.values()) + " |")


def main() -> None:
    parser = make_parser(__doc__)
    parser.add_argument("--seconds", type=float, default=60, help="of sustained writes, measured once (default 60)")
    parser.add_argument("--runs", type=int, default=3, help="of the other rows; 0 leaves them out (default 3)")
    parser.add_argument("--limit", type=float, default=10, help="seconds to wait for equal stores (default 10)")
    options = parser.parse_args()
    setups = read_setups(options.programs)
    runs = []
    for turn in range(options.runs):
        common.progress(f"run {turn + 1} of {options.runs}")
        runs.append({name: measure_bruit(*setup, options) for name, setup in setups.items()})
        if shutil.which("redis-server"):
            runs[-1]["Redis"] = measure_redis()
        if shutil.which("etcd"):
            runs[-1]["etcd"] = measure_etcd(options.limit)
    columns: dict[str, Column] = {name: {} for name in setups}
    for name, column in runs[0].items() if runs else ():
        columns[name] = {row: summarise([run[name][row] for run in runs]) for row in column}
    for name, setup in setups.items():
        common.progress(f"sustained writes: {name}")
        columns[name] |= measure_sustained(*setup, options)
    print_table("", columns)


if __name__ == "__main__":
    main()
