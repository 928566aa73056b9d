#!/usr/bin/env python3
"""1,000 external HTTP checks among ten agents: their shares, runs, writes and CPU, and the pause when an agent ends.

    unshare -rn sh -c 'ip link set lo up && bench/external_checks.py build/release/bruit'

The agents and the target have namespaces of their own, as in tests/discovery/test_external_checks.py.
"""
import argparse
import collections
import itertools
import signal
import sys
import time
from pathlib import Path

TESTS = Path(__file__).resolve().parent.parent / "tests"
sys.path[:0] = [str(TESTS / "discovery"), str(TESTS / "interop")]

from support import Lab  # type: ignore[attr-defined]  # noqa: E402
from test_external_checks import URL, Site, Target, checkers, register  # type: ignore[import-not-found]  # noqa: E402

AGENTS, CHECKS, INTERVALS = 10, 1000, 5


def cpu_seconds(site: Site) -> float:
    return sum(int(Path(f"/proc/{node.process.pid}/schedstat").read_text(encoding="ascii").split()[0])
               for node in site.nodes) / 1e9


def measure_rest(site: Site, target: Target, interval: int, title: str) -> None:
    before, writes = site.count_writes(), -1
    while writes != (writes := site.count_writes()):  # after a failure each candidate tries once, and says so
        time.sleep(2 * interval)
    print(f"{title}: {writes - before} writes until rest")
    cpu, began = cpu_seconds(site), time.monotonic()
    time.sleep(INTERVALS * interval)
    ended, cpu = time.monotonic(), cpu_seconds(site) - cpu
    runs = sum(began <= at < ended for times in list(target.times.values()) for at in times)
    print(f"{title}: {runs / CHECKS / (ended - began) * interval:.2f} runs of a check in an interval, "
          f"{site.count_writes() - writes} writes, {cpu / runs * 1e6:.0f} µs of the agents' CPU for a run")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bruit")
    parser.add_argument("--interval", type=int, default=5, help="in seconds")
    options = parser.parse_args()
    interval, lab = options.interval, Lab({"ours": options.bruit})
    try:
        site = Site(lab, [1] * AGENTS, ("-profile=lan", "-log-level=err"))
        target, node = Target(site.network), site.nodes[0]
        for part in range(CHECKS // 100):
            register(node, {f"c{i}": {"HTTP": f"{URL}/{i}", "Interval": f"{interval}s", "Timeout": "10s"}
                            for i in range(100 * part, 100 * part + 100)}, name=f"rds{part}")
        measure_rest(site, target, interval, "passing")
        print("shares:", *sorted(collections.Counter(checkers(node).values()).values()))
        target.status = 503
        measure_rest(site, target, interval, "critical")
        target.status = 200
        time.sleep(3 * interval)
        for victim, how in zip(site.nodes[1:], (signal.SIGKILL, signal.SIGINT, signal.SIGTERM, signal.SIGSTOP),
                               strict=False):
            paths = ["/" + check[1:] for check, name in checkers(node).items() if name == victim.name]
            firsts = [len(target.times[path]) - 1 for path in paths]
            victim.process.send_signal(how)
            time.sleep(4 * interval)
            pause = max(b - a for path, first in zip(paths, firsts, strict=True)
                        for a, b in itertools.pairwise([*target.times[path][first:], time.monotonic()]))
            print(f"{how.name}: at most {pause:.1f} s between two runs of its {len(paths)} checks")
    finally:
        lab.close()


if __name__ == "__main__":
    main()
