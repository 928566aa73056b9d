#!/usr/bin/env python3
"""Replicated state in under three minutes: programs side by side, and the cost of two million past writers.

    bench/state_costs.py --client build/release/bench/kv_client now=build/release/bruit before=OLD/bruit

Prints two Markdown tables. The first has two columns for each program: in memory, and with -data-dir. The second is
about the first program alone, whose state.db this script fills with past writers. state.py and delays.py measure more.
"""
import argparse
import contextlib
import itertools
import os
import random
import sqlite3
import subprocess
import time
import zlib

import common
import delays
import state

WRITERS = 2_000_000
MORE_WRITERS = 1000
ACK_TRIALS = 15
BUCKET_SHIFT = 52


def measure_once(programs: list[str], has_disk: bool, options: argparse.Namespace) -> state.Column:
    column = {}
    with contextlib.ExitStack() as stack:
        cluster = state.KvCluster(stack, programs, has_disk, options.client)
        cluster.grow_to_three()
        times = []
        for number in range(ACK_TRIALS):
            begun = time.monotonic()
            delays.write_with_ack(cluster.lines[0], number)
            times.append(1000 * (time.monotonic() - begun))
            time.sleep(0.02)
        column["a write with `-ack=2`, median"] = f"{sorted(times)[ACK_TRIALS // 2]:.2f} ms"
        for count, size in state.BURSTS:
            time.sleep(0.5)  # the last burst is over
            cpu, begun = cluster_cpu(cluster), time.monotonic()
            cluster.write(count, size)
            state.wait(cluster.is_equal, 30)
            row = f"{count:,} writes of {size:,} bytes"
            column[f"{row}: until three agents are equal"] = f"{1000 * (time.monotonic() - begun):.0f} ms"
            column[f"{row}: CPU of all three"] = f"{1000 * (cluster_cpu(cluster) - cpu):.0f} ms"
    with contextlib.ExitStack() as stack:
        cluster = state.KvCluster(stack, programs, has_disk, options.client)
        return column | state.costs(cluster.writer.pid, lambda: cluster.write(state.KEYS, 100), lambda: state.KEYS)


def cluster_cpu(cluster: state.KvCluster) -> float:
    return float(sum(common.cpu_seconds(process.pid) for process in cluster.processes))


def measure_scattered(programs: list[str], options: argparse.Namespace) -> state.Column:
    """Writes as fast as the agent answers, once all keys exist."""
    with contextlib.ExitStack() as stack:
        cluster = state.KvCluster(stack, programs, True, options.client)
        cluster.grow_to_three()
        cluster.write(state.KEYS, 100)
        state.wait(cluster.is_equal, 30)
        cpu, count = cluster_cpu(cluster), options.rewrites
        begun = time.monotonic()
        cluster.write(count, 100, "scattered")
        state.wait(cluster.is_equal, 30)
        rate = count / (time.monotonic() - begun)
        return {"scattered rewrites a second, until three agents are equal": f"{rate:,.0f}",
                "the same: CPU for each, at one agent": f"{(cluster_cpu(cluster) - cpu) / 3 / count * 1e6:.1f} µs"}


def archive_records(count: int) -> list[tuple[bytes, bytes]]:
    """The records "w" of so many writers with three writes each. A larger count has all writers of a smaller one."""
    draw = random.Random(1)
    places = sorted(draw.getrandbits(64) | 1 for _ in range(count))
    return [(b"w" + bucket.to_bytes(2, "big"), b"\1" + b"".join(place.to_bytes(8, "big") + b"\6" for place in group))
            for bucket, group in itertools.groupby(places, lambda place: place >> BUCKET_SHIFT)]


def restart_with(cluster: state.KvCluster, records: list[list[tuple[bytes, bytes]]]) -> None:
    """Stops all agents, adds a list of records to the state.db of each, and starts them again."""
    for process in cluster.processes:
        process.terminate()
        process.wait()
    for index, rows in enumerate(records):
        with contextlib.closing(sqlite3.connect(f"{cluster.folder}/{index}/state.db")) as database, database:
            for key, value in rows:
                checksum = zlib.crc32(b"kv") ^ zlib.crc32(key) ^ zlib.crc32(value)
                database.execute("INSERT OR REPLACE INTO state VALUES ('kv', ?, ?, ?)",
                                 (key, value, checksum - (checksum >> 31 << 32)))
    cluster.lines, cluster.processes = [], []
    for _ in records:
        cluster.add()


def footprint(cluster: state.KvCluster, index: int) -> str:
    disk = sum(entry.stat().st_size for entry in os.scandir(f"{cluster.folder}/{index}"))
    return f"{disk / 1e6:.1f} MB, {common.memory(cluster.processes[index].pid)['private'] * 1024 / 1e6:.1f} MB"


def measure_newcomer(cluster: state.KvCluster, writers: int) -> state.Column:
    begun = time.monotonic()
    cluster.add()
    address = f"-rpc-addr={cluster.ip(2)}:{state.CLIENT_PORT}"
    subprocess.run([cluster.programs[0], "wait", "-synced", address], check=True, stdout=subprocess.DEVNULL)
    cluster.lines[2].call("kv-get", {"Key": b"key-0000000"}, has_answer=True)
    serving = time.monotonic() - begun
    state.wait(lambda: cluster.stat("archived")[2] >= writers, 60)
    column = {"a newcomer serves after; knows all writers after": f"{serving:.2f} s; {time.monotonic() - begun:.2f} s"}
    time.sleep(2)  # for its disk
    return column | {"disk and private memory of the newcomer": footprint(cluster, 2)}


def measure_writers(program: str, options: argparse.Namespace) -> dict[str, state.Column]:
    """A cluster without past writers and one with them rest at the same time."""
    with contextlib.ExitStack() as stack:
        clusters = {count: state.KvCluster(stack, [program], True, options.client, network)
                    for network, count in enumerate((0, WRITERS))}
        columns: dict[int, state.Column] = {count: {} for count in clusters}
        for count, cluster in clusters.items():
            cluster.add()
            cluster.write(1000, 100)
            state.wait(cluster.is_equal, 30)
            restart_with(cluster, [archive_records(count), archive_records(count + MORE_WRITERS)])
            state.wait(lambda cluster=cluster: len(set(cluster.stat("archived"))) == 1, 30)  # type: ignore[misc]
            row = f"a comparison that brings {MORE_WRITERS:,} more writers"
            columns[count][row] = f"{sum(cluster.stat('bytes_out')) / 1000:.0f} kB"
        time.sleep(2)
        before = {count: (cluster_cpu(cluster), sum(cluster.stat("bytes_out"))) for count, cluster in clusters.items()}
        time.sleep(options.rest)
        for count, cluster in clusters.items():
            cpu, sent = cluster_cpu(cluster) - before[count][0], sum(cluster.stat("bytes_out")) - before[count][1]
            columns[count] |= {"at rest: CPU of an agent": f"{cpu / 2 / options.rest * 1e6:.0f} µs/s",
                               "at rest: its messages of kv": f"{sent / 2 / options.rest:.0f} B/s",
                               "disk and private memory of an agent": footprint(cluster, 0)}
        for count, cluster in clusters.items():
            columns[count] |= measure_newcomer(cluster, count)
        return {f"{count:,}": column for count, column in columns.items()}


def main() -> None:
    parser = state.make_parser(__doc__)
    parser.add_argument("--runs", type=int, default=3, help="of the first table; 0 leaves it out (default 3)")
    parser.add_argument("--rewrites", type=int, default=100_000, help="of scattered keys (default 100,000)")
    parser.add_argument("--rest", type=float, default=20, help="seconds at rest; 0: no second table (default 20)")
    options = parser.parse_args()
    setups = state.read_setups(options.programs)
    if not setups:
        parser.error("name at least one program")
    runs = [{name: measure_once(*setup, options) for name, setup in setups.items()} for _ in range(options.runs)]
    if runs:
        columns = {name: {row: state.summarise([run[name][row] for run in runs]) for row in column}
                   for name, column in runs[0].items()}
        for name, (programs, has_disk) in setups.items():
            columns[name] |= measure_scattered(programs, options) if has_disk else {}
        state.print_table("", columns)
    if options.rest > 0:
        print()
        state.print_table("past writers", measure_writers(next(iter(setups.values()))[0][0], options))


if __name__ == "__main__":
    main()
