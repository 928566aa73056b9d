#!/usr/bin/env python3
"""Networks that are no full mesh, in the simulator: false failures, the time until all know, and traffic.

    bench/networks.py [--seeds N] [--only WORDS] BRUIT-SIM...

Each program gets a column. The simulator is deterministic, so other load changes no figure.
"""

import argparse
import json
import statistics
import subprocess
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from typing import Any

SETTLED = 70
# A run reports at most 20 findings, so a time is the first of these expectations that holds.
DATA_LIMITS = [0.25, 0.5, 0.75, 1, 1.25, 1.5, 1.75, 2, 2.5, 3, 3.5, 4, 5, 6, 8, 15, 30, 90]
FAILURE_LIMITS = [3.5, 4, 4.5, 5, 5.5, 6, 6.5, 7, 8, 9, 10, 12, 14, 16, 20, 25, 30, 60]


@dataclass
class Office:
    size: int
    sites: int
    above: int | None = None


def span(nodes: range) -> str:
    return f"n{nodes[0]}..n{nodes[-1]}"


class Network:
    """Offices whose members reach each other, their own sites, and the office above. Sites reach nothing else."""

    def __init__(self, *offices: Office, latency: int = 20) -> None:
        self.offices, self.latency = offices, latency
        self.members: list[range] = []
        self.sites: list[range] = []
        self.count = 0
        for office in offices:
            self.members.append(range(self.count, self.count + office.size))
            self.count += office.size + office.sites
            self.sites.append(range(self.count - office.sites, self.count))

    def cuts(self, at: int) -> Iterator[str]:
        for i, sites in enumerate(self.sites):
            if sites:
                yield f"at {at}s cut between {span(sites)} and all but {span(self.members[i])}"
            for j in range(i):
                if self.offices[i].above != j:
                    yield f"at {at}s cut between {span(self.members[i])} and {span(self.members[j])}"

    def scenario(self, starts_as_mesh: bool = False) -> str:
        lines = [f"nodes {self.count}", "like agent", f"latency {self.latency}ms"]
        if not starts_as_mesh:
            lines += ["begin stopped", "at 100ms start all over 5s"]
        for office, members, sites in zip(self.offices, self.members, self.sites, strict=True):
            lines.append(f"at 0s seed {span(members)} with {span(self.members[office.above or 0])}")
            if sites:
                lines.append(f"at 0s seed {span(sites)} with {span(members)}")
        return "\n".join([*lines, *self.cuts(10 if starts_as_mesh else 0), ""])


SHAPES = {
    "full mesh": Network(Office(43, 0)),
    "one hub": Network(Office(3, 40)),
    "two uneven hubs": Network(Office(3, 20), Office(3, 4, 0)),
    "tree of three levels": Network(Office(1, 0), Office(1, 8, 0), Office(1, 8, 0), Office(1, 8, 0)),
    "chain of three hubs": Network(Office(2, 8), Office(2, 8, 0), Office(2, 8, 1)),
}


def run(program: str, scenario: str, seed: int, *flags: str) -> str:
    command = [program, "run", "--seed", str(seed), *flags, "-"]
    done = subprocess.run(command, input=scenario, text=True, capture_output=True, check=False)
    if done.returncode > 2:
        raise RuntimeError(done.stderr)
    return done.stdout


def tables(program: str, scenario: str, seed: int) -> Any:
    return json.loads(run(program, scenario, seed, "--json"))["tables"]


def time_until(scenario: str, expectation: str, limits: list[float], program: str, seed: int) -> float:
    first_line = scenario.count("\n") + 1
    scenario += "".join(f"at {SETTLED}s expect {expectation} within {limit}s\n" for limit in limits)
    findings = tables(program, scenario + "until decided\n", seed).get("findings", [])
    missed = {value for finding in findings for value in finding.values()}
    met = [limit for i, limit in enumerate(limits) if f"line {first_line + i}" not in missed]
    return min(met, default=float("inf"))


def count_in_trace(scenario: str, words: str, since: int, program: str, seed: int) -> float:
    lines = run(program, scenario, seed, "--trace").splitlines()
    return sum(words in line and float(line.split()[0]) >= since for line in lines)


def total(scenario: str, what: str, begin: int, end: int, divisor: int, program: str, seed: int) -> float:
    def until(seconds: int) -> int:
        totals = tables(program, f"{scenario}for {seconds}s\n", seed)["totals"]
        return next(int(row["count"]) for row in totals if row["what"] == what)

    return (until(end) - until(begin)) / divisor


Row = tuple[str, Callable[[str, int], float]]


def rows_of(name: str, network: Network) -> Iterator[Row]:
    text, last, at = network.scenario(), f"n{network.count - 1}", f"at {SETTLED}s"

    def timed(what: str, action: str, expectation: str, limits: list[float]) -> Row:
        return f"{name}: {what} (s)", partial(time_until, f"{text}{at} {action}\n", expectation, limits)

    yield f"{name}: false failures in ten minutes", partial(count_in_trace, text + "for 10m\n", "EventMemberFailed", 0)
    yield timed("a write reaches all", f"put {last} k v", "values k 1", DATA_LIMITS)
    yield timed("a withdrawn service is gone at all", f"withdraw {last}", f"service {last} gone", DATA_LIMITS)
    yield timed("a message reaches all", f"publish {last} t 100", "messages 1", DATA_LIMITS)
    yield timed("all know of a dead host", f"freeze {last}", f"{last} gone at all but {last}", FAILURE_LIMITS)
    lost = "n0"
    if len(network.offices) > 1:
        lost = f"n{network.members[-1][0]}..{last}"
    dying = span(network.members[-1]) if len(network.offices) > 1 else lost
    yield timed("all know of a dead hub", f"freeze {dying}", f"{lost} gone at all but {lost}", FAILURE_LIMITS)
    for what in "bytes of datagrams", "streams":
        measure = partial(total, text, what, SETTLED, SETTLED + 60, network.count)
        yield f"{name}: {what} of a member in a minute at rest", measure


def all_rows() -> Iterator[Row]:
    for name, network in SHAPES.items():
        yield from rows_of(name, network)
    far = Network(Office(3, 20), latency=125).scenario() + "jitter 5ms\nfor 10m\n"
    yield "250 ms from the hub: suspicions in nine minutes", partial(count_in_trace, far, "is suspected by", 60)
    text = Network(Office(3, 200)).scenario() + f"at {SETTLED}s publish n200 t 100\n"
    yield "200 sites: a message reaches all (s)", partial(time_until, text, "messages 1", DATA_LIMITS)
    large = Network(Office(3, 497)).scenario(starts_as_mesh=True)
    yield "a mesh of 500 turns into a hub: million datagrams", partial(total, large, "datagrams sent", 10, 70, 10**6)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", nargs="+")
    parser.add_argument("--seeds", type=int, default=5, help="each cell has their median, and their maximum")
    parser.add_argument("--only", default="", help="the rows whose name has these words")
    options = parser.parse_args()
    print("| |", " | ".join(options.programs), "|\n|---|" + "---|" * len(options.programs))
    with ThreadPoolExecutor(2) as pool:
        for name, measure in all_rows():
            if options.only not in name:
                continue
            cells = [list(pool.map(partial(measure, p), range(1, options.seeds + 1))) for p in options.programs]
            texts = [f"{statistics.median(cell):.4g} ({max(cell):.4g})" for cell in cells]
            print(f"| {name} |", " | ".join(texts), "|", flush=True)


if __name__ == "__main__":
    main()
