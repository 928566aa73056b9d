#!/usr/bin/env python3
"""Backup and restore of a full store: 64 MiB in values of 1 kB.

    bench/backup.py --client build/release/bench/kv_client build/release/bruit

Prints a Markdown table, and fails if a restore does not give back every key. Memory is the peak of resident memory. For
the agent in a restore, that of an agent without a disk that holds the same keys is subtracted. In a backup, its own
before the backup is, which includes what the restore has left behind.
"""
import argparse
import contextlib
import os
import re
import subprocess
import tempfile
import time
from pathlib import Path

import common
import state

VALUE_SIZE, KEY_SIZE = 1000, 11
KEYS = (64 << 20) // (VALUE_SIZE + KEY_SIZE)
SETUPS = {"in memory": (False, 1), "with a disk": (True, 1), "three agents with disks": (True, 3)}


def status_mib(pid: int, field: str) -> float:
    """0 for a process that has just ended."""
    found = re.search(rf"^{field}:\s*(\d+) kB", Path(f"/proc/{pid}/status").read_text(), re.MULTILINE)
    return int(found[1]) / 1024 if found else 0


def measure_command(cluster: state.KvCluster, name: str, path: str, store_mib: float) -> state.Column:
    agent = cluster.writer.pid
    Path(f"/proc/{agent}/clear_refs").write_text("5")  # resets the peak
    cpu, begun, peak = common.cpu_seconds(agent) + sum(os.times()[2:4]), time.monotonic(), 0.0
    command = common.spawn([cluster.programs[0], name, f"-rpc-addr={cluster.ip(0)}:{state.CLIENT_PORT}", path],
                           stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
    while command.poll() is None:
        peak = max(peak, status_mib(command.pid, "VmHWM"))
        time.sleep(0.005)
    seconds = time.monotonic() - begun
    cpu = common.cpu_seconds(agent) + sum(os.times()[2:4]) - cpu
    if command.returncode != 0:
        raise SystemExit(f"bruit {name} failed: {command.stderr.read()}")
    common.end(command)
    beyond = max(0, status_mib(agent, "VmHWM") - store_mib)
    return {f"{name}: time": f"{seconds:.2f} s",
            f"{name}: CPU of the command and the asked agent": f"{cpu:.2f} s",
            f"{name}: memory of the command": f"{peak:.1f} MiB",
            f"{name}: memory of the agent beyond its store": f"{beyond:.1f} MiB"}


def start_cluster(stack: contextlib.ExitStack, has_disk: bool, size: int,
                  options: argparse.Namespace) -> state.KvCluster:
    cluster = state.KvCluster(stack, [options.bruit], has_disk, options.client)
    if size > 1:
        cluster.grow_to_three()
    return cluster


def make_backup(path: str, options: argparse.Namespace) -> float:
    """Fills an agent and saves its keys. Returns its resident memory before the backup."""
    with contextlib.ExitStack() as stack:
        cluster = start_cluster(stack, False, 1, options)
        cluster.write(KEYS, VALUE_SIZE)
        store_mib = status_mib(cluster.writer.pid, "VmRSS")
        measure_command(cluster, "backup", path, store_mib)
        return store_mib


def measure_setup(setup: tuple[bool, int], path: str, store_mib: float, options: argparse.Namespace) -> state.Column:
    with contextlib.ExitStack() as stack:
        cluster = start_cluster(stack, *setup, options)
        restore = measure_command(cluster, "restore", path, store_mib)
        state.wait(cluster.is_equal, 120)
        if set(cluster.stat("keys")) != {KEYS}:
            raise SystemExit(f"after the restore of {KEYS} keys the agents have {cluster.stat('keys')}")
        before_mib = status_mib(cluster.writer.pid, "VmRSS")
        return measure_command(cluster, "backup", path + ".again", before_mib) | restore


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bruit", help="the program")
    parser.add_argument("--client", required=True, help="the program of the target bench-kv_client")
    parser.add_argument("--runs", type=int, default=3, help="default 3")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        path = folder + "/keys"
        store_mib = make_backup(path, options)
        runs = [{name: measure_setup(setup, path, store_mib, options) for name, setup in SETUPS.items()}
                for _ in range(options.runs)]
    state.print_table(f"{KEYS:,} keys, which take {store_mib:.0f} MiB in an agent",
                      {name: {row: state.summarise([run[name][row] for run in runs]) for row in column}
                       for name, column in runs[0].items()})


if __name__ == "__main__":
    main()
