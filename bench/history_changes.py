#!/usr/bin/env python3
"""The CPU that the journal takes for a change: at the agent that takes the request, and at one that hears of it.

    bench/history_changes.py build/release/bruit OLD/bruit

The second program is the last build without a journal. Prints a Markdown table of medians in µs, of all threads. No
change is summed up. Needs a network namespace, which it makes itself.
"""
import argparse
import json
import os
import statistics
import time
from collections import defaultdict
from collections.abc import Callable

import common
import writes
from rig.agent import Agent

# Each report makes the agent walk all its instances. With thousands, the noise of that hides the journal.
KEYS, INSTANCES = 50_000, 200
ROUNDS = 10  # the journal sums an instance up only after five changes to each health


def measure(agents: list[Agent], count: int, work: Callable[[], object]) -> list[float]:
    before = [common.cpu_seconds(agent.process.pid) for agent in agents]
    work()
    writes.await_equal_stores(agents)
    time.sleep(1.5)  # the journal reaches its disk within a second
    return [(common.cpu_seconds(agent.process.pid) - old) / count * 1e6
            for agent, old in zip(agents, before, strict=True)]


def measure_cluster(program: str, has_disks: bool) -> dict[str, list[float]]:
    with writes.start_cluster(program, 2, has_disks) as agents:
        rpc = agents[0].rpc()
        services = [{"name": f"s{i}", "check": {"ttl": "1h", "status": "passing"}} for i in range(INSTANCES)]
        for start in range(0, INSTANCES, 100):
            rpc.call("service-register", {"Definitions": json.dumps({"services": services[start:start + 100]})})
        writes.await_equal_stores(agents)
        time.sleep(1.5)

        def flip_checks() -> None:
            for status in ["critical", "passing"] * (ROUNDS // 2):
                for i in range(INSTANCES):
                    rpc.call("check-update", {"ID": f"service:s{i}", "Status": status, "Output": "connection refused"})
                writes.await_equal_stores(agents)
        return {"a change of health": measure(agents, ROUNDS * INSTANCES, flip_checks),
                "a write of a key": measure(agents, KEYS, lambda: writes.write_at_once(agents[0], "key/", KEYS))}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bruit", type=os.path.abspath)
    parser.add_argument("before", type=os.path.abspath)
    parser.add_argument("--runs", type=int, default=5)
    options = parser.parse_args()
    common.enter_own_network()
    samples: dict[str, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))
    for run in range(options.runs):
        common.progress(f"run {run + 1}")
        for has_disks in (False, True):
            for program in (options.bruit, options.before):
                for change, costs in measure_cluster(program, has_disks).items():
                    for role, cost in zip(("where it is made", "at another agent"), costs, strict=True):
                        row = f"{change}, {role}, {'with a disk' if has_disks else 'in memory'}"
                        samples[row][program].append(cost)
    print("| CPU in µs | with the journal | without | difference |\n|---|--:|--:|--:|")
    for row, columns in sorted(samples.items()):
        now, before = (statistics.median(columns[program]) for program in (options.bruit, options.before))
        print(f"| {row} | {now:.1f} | {before:.1f} | {now - before:.1f} |")


if __name__ == "__main__":
    main()
