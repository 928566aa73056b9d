#!/usr/bin/env python3
"""Times each feature through each interface, at a usual size and ten times that, beside the fastest peer.

    bench/matrix.py                      all rows, sorted by their gap; then the goals
    bench/matrix.py 'owner' 'Python$'    only cells whose "FEATURES: WHAT, INTERFACE" matches all of these patterns
    bench/matrix.py --committed          measures nothing: prints the results of bench/results.json

The build needs the targets bruit and bruit-uv-shared. A missing peer, package or static program is named and left out;
`bench/run matrix` installs them. The exit code is 1 if an answer was wrong. bench/README.md has the methods.
"""
import argparse
import contextlib
import json
import os
import re
import resource
import shlex
import socket
import statistics
import struct
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from http.client import HTTPException
from pathlib import Path
from typing import Any

import common
import gaps
from rig.waiting import Failure, Skip
from rows import ROWS
from rows.acts import Act, Row, Work
from rows.lab import A, AGENTS, Lab, Programs, Server, question

ROOT = Path(common.HERE).resolve().parent
SO_TIMESTAMPNS = 35
ROUND_S = 0.04          # a round repeats its operation for so long
LONG_S = 0.4            # rounds end early once they have taken so long


@dataclass
class Figure:
    """One act at one size."""

    row: Row
    act: Act
    size: int
    seconds: float | None = None
    wait: float | None = None
    failure: str = ""


# ---------------------------------------------------------------------------------------------------------- measuring


def cpu(lab: Lab) -> dict[int, float]:
    """By process, because a step may start a new subject."""
    pids = [lab.subject.process.pid] * (lab.subject.process.returncode is None) + lab.also_timed
    return {pid: time.clock_gettime(~pid << 3 | 2) for pid in pids}


def settle(lab: Lab, pause_s: float = 0.004, pauses: int = 15) -> None:
    """Waits for the work that follows the answers. The kernel also counts a running process only at its next tick."""
    for _ in range(pauses):
        before = sum(cpu(lab).values())
        time.sleep(pause_s)
        if sum(cpu(lab).values()) - before < pause_s / 20:
            return


def time_round(lab: Lab, figure: Figure, work: Work, count: int,
               waits: list[float] | None = None) -> tuple[float, float]:
    """The cost of an operation, and the round's time on the clock. With `waits`, DNS asks beside it."""
    def children() -> float:
        return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) * figure.act.is_command

    settle(lab)
    before, began = (cpu(lab), children()), common.now()
    with contextlib.nullcontext() if waits is None else asking_dns(lab.subject, waits):
        count = work.step(count) or count
        passed = common.now() - began
    if figure.row.is_wall:
        return passed / count, passed
    settle(lab)
    spent = sum(now - before[0].get(pid, 0) for pid, now in cpu(lab).items()) + children() - before[1]
    return spent / count, passed


@contextlib.contextmanager
def asking_dns(agent: Server, waits: list[float]) -> Iterator[None]:
    """A wait is the agent's CPU time between a query and its answer, or the time on the clock if that is less."""
    client, query, is_over = agent.resolver(), question(agent.name + ".node.consul", A), threading.Event()
    client.setsockopt(socket.SOL_SOCKET, SO_TIMESTAMPNS, 1)

    def ask() -> None:
        is_last = False
        while not is_last:
            is_last = is_over.wait(0.0005)  # one more query then, because work may follow the last answer
            before = agent.cpu()
            client.send(query)
            sent_at = time.time()
            seconds, nanoseconds = struct.unpack("ll", client.recvmsg(4096, 64)[1][0][2])
            waits.append(max(0, min(agent.cpu() - before, seconds + nanoseconds / 1e9 - sent_at)))

    thread = threading.Thread(target=ask)
    thread.start()
    try:
        yield
    finally:
        is_over.set()
        thread.join()


def measure(lab: Lab, figure: Figure) -> None:
    """The first round meets cold caches, so DNS asks beside it. The figure is the median of the rounds after it."""
    work = figure.act.begin(lab)
    count = work.least
    prepare: Callable[[], object] = work.before or (lambda: None)
    prepare()
    has_dns = lab.kind in AGENTS and not figure.row.is_wall and lab.subject.process.returncode is None
    waits: list[float] | None = [] if has_dns else None
    if has_dns and not work.is_once:   # the first query builds the catalogue, which has its own row
        with asking_dns(lab.subject, []):
            pass
    cost, passed = time_round(lab, figure, work, count, waits)
    if not work.before and not work.is_once:   # that round may have built an index, and would make all others too short
        cost, passed = time_round(lab, figure, work, count, waits)
    while not work.before and not work.is_once and passed < ROUND_S / 4 and count < work.most:
        count = min(work.most, count * 8)
        cost, passed = time_round(lab, figure, work, count, waits)
    costs, end = [cost] if work.is_once else [], common.now() + LONG_S
    count = 1 if work.before else max(work.least, min(work.most, round(count * ROUND_S / passed)))
    while not costs or (not work.is_once and len(costs) < (7 if work.before else 3) and common.now() < end):
        prepare()
        costs.append(time_round(lab, figure, work, count)[0])
    figure.seconds, figure.wait = statistics.median(costs), max(waits) if waits else None


def measure_together(figures: list[Figure], programs: Programs, seed: int) -> None:
    """They share a scene. After a failure, the others get a new one."""
    while figures:
        figure = figures[0]
        try:
            with Lab(programs, figure.act.kind, figure.size, seed) as lab:
                figure.row.scene.build(lab)
                if hasattr(lab, "subject"):
                    settle(lab, 0.02, 50)
                for figure in list(figures):
                    measure(lab, figure)
                    figures.remove(figure)
        except Skip as reason:
            programs.absent[figure.act.kind] = str(reason)
            return
        except (Failure, OSError, subprocess.CalledProcessError, HTTPException, ValueError, TypeError) as error:
            figure.failure = str(error) or repr(error)
            print(f"FAILED: {figure.row.what}, {figure.act.kind}, {figure.size}: {figure.failure}", flush=True)
            figures[:] = [other for other in figures if other is not figure]


# ----------------------------------------------------------------------------------------------------------- programs


def find_programs(options: argparse.Namespace, kinds: set[str]) -> Programs:
    """Compiles the nodes here, against the chosen build and its sources."""
    build, out = Path(options.build).resolve(), Path(options.out).resolve() / "nodes"
    source = (build / "CMakeCache.txt").read_text().split("CMAKE_HOME_DIRECTORY:INTERNAL=")[1].splitlines()[0]
    out.mkdir(parents=True, exist_ok=True)
    programs = Programs({
        "bruit": [str(build / "bruit")], "static": [options.static], "Consul": [options.consul], "Serf": ["serf"],
        "Redis": ["redis-server"], "NATS": ["nats-server"], "dnsmasq": ["dnsmasq"], "nginx": ["nginx"],
        "C": [f"{out}/thread"], "Redis client": [f"{out}/redis"], "Go": [f"{out}/go"], "memberlist": [f"{out}/go"],
        "Python": [options.python, f"{common.HERE}/node_python.py"]}, {})
    module = ROOT / "bench/go/node"
    (out / "go.mod").write_text((module / "go.mod").read_text().replace("../../..", json.dumps(source)))
    (out / "go.sum").write_text((module / "go.sum").read_text())
    commands = {
        ("C",): ["cc", "-O2", f"{common.HERE}/node_thread.c", "-o", f"{out}/thread", f"-I{source}/include",
                 f"-L{build}", f"-Wl,-rpath,{build}", "-lbruit-uv", "-lbruit"],
        ("Redis client",): ["cc", "-O2", f"{common.HERE}/node_redis.c", "-o", f"{out}/redis"],
        ("Go", "memberlist"): ["go", "build", "-C", str(module), f"-modfile={out}/go.mod", "-o", f"{out}/go"],
        ("Python",): [options.python, "-c", "import bruit"]}
    for made, argv in commands.items():
        if not kinds.isdisjoint(made) or argv[0] == "cc":
            try:
                subprocess.run(argv, check=True, stdout=subprocess.DEVNULL)
            except (OSError, subprocess.CalledProcessError):
                programs.absent |= dict.fromkeys(made, f"`{shlex.join(argv)}` has failed")
    return programs


# ------------------------------------------------------------------------------------------------------------ the run


def sizes_of(row: Row, is_quick: bool) -> list[int]:
    usual = row.size or row.scene.size
    return [usual] if is_quick else [usual, 10 * usual]


def peers_of(row: Row, act: Act) -> list[Act]:
    return [peer for peer in row.peers if peer.is_command == act.is_command]


def choose(patterns: list[str]) -> list[tuple[Row, str]]:
    """With the cells that the goals of the chosen ones compare with."""
    cells = [(row, interface) for row in ROWS for interface in row.ours]
    chosen = [(row, interface) for row, interface in cells
              if all(re.search(pattern, f"{row.features}: {row.what}, {interface}") for pattern in patterns)]
    named = {(name, interface) for row, interface in chosen for name in (row.what, *row.goals)}
    return [(row, interface) for row, interface in cells if (row.what, interface) in named]


def result_of(row: Row, interface: str, figures: dict[tuple[int, int], list[Figure]]) -> dict[str, Any]:
    def costs(act: Act) -> list[float | None]:
        return [figure.seconds for figure in figures[id(row), id(act)]]

    ours = figures[id(row), id(row.ours[interface])]
    return {"what": row.what, "interface": interface, "unit": row.scene.unit, "is_wall": row.is_wall,
            "sizes": [figure.size for figure in ours], "seconds": costs(row.ours[interface]), "goals": row.goals,
            "wait": max((figure.wait for figure in ours if figure.wait is not None), default=None),
            "peers": {peer.name or peer.kind: costs(peer) for peer in peers_of(row, row.ours[interface])
                      if None not in costs(peer)}}


def run(options: argparse.Namespace, cells: list[tuple[Row, str]]) -> bool:
    """Returns whether all answers were right."""
    acts = {(id(row), id(act)): (row, act) for row, interface in cells
            for act in (row.ours[interface], *peers_of(row, row.ours[interface]))}
    figures = {key: [Figure(row, act, size) for size in sizes_of(row, options.quick)]
               for key, (row, act) in acts.items()}
    groups: dict[object, list[Figure]] = {}
    for figure in (figure for some in figures.values() for figure in some):
        is_shared = figure.row.scene.is_shared and not figure.row.is_apart
        groups.setdefault((figure.row.scene.build, figure.size, figure.act.kind) if is_shared else id(figure),
                          []).append(figure)
    programs = find_programs(options, {act.kind for _, act in acts.values()})
    common.enter_own_network()
    common.allow_files(8192)
    common.restart_clock()
    sys.setswitchinterval(0.0005)   # or the thread that asks DNS would sleep through short holds
    for group in groups.values():
        began, what = common.now(), f"{group[0].act.kind}, {group[0].size:,} {group[0].row.scene.unit}: "
        what += group[0].row.what + f" and {len(group) - 1} more" * (len(group) > 1)
        measure_together(group, programs, options.seed)
        common.progress(f"{common.now() - began:4.1f} s  {what}")
    results = [result_of(row, interface, figures) for row, interface in cells]
    results = [result for result in results if None not in result["seconds"]]
    print(gaps.report(results))
    for kind, reason in programs.absent.items():
        print(f"Left out {kind}: {reason}.")
    failures = [figure for some in figures.values() for figure in some if figure.failure]
    for figure in failures:
        print(f"FAILED: {figure.row.what}, {figure.act.kind}, {figure.size}: {figure.failure}")
    if not options.patterns:
        common.save(options.out, "matrix", {"cells": results}, "bench/run matrix")
    return not failures


def main() -> None:
    parser = common.paths(argparse.ArgumentParser(description=__doc__,
                                                  formatter_class=argparse.RawDescriptionHelpFormatter))
    parser.add_argument("patterns", nargs="*", metavar="PATTERN", help="a regular expression; results are not kept")
    parser.add_argument("--python", default=f"{ROOT}/build/bench/venv/bin/python", help="one with the package bruit")
    parser.add_argument("--static", default=f"{ROOT}/build/static/bruit/bruit", help="of `packaging/build static`")
    parser.add_argument("--consul", default=f"{ROOT}/build/clients/bin/consul", help="of `tools/clients consul`")
    parser.add_argument("--seed", type=int, default=1, help="of the keys, names and tags, and of their order")
    parser.add_argument("--committed", action="store_true")
    options = parser.parse_intermixed_args()
    if options.committed:
        print(gaps.report(json.loads((ROOT / "bench/results.json").read_text())["matrix"]["cells"]))
        return
    for name in "python", "static", "consul":
        setattr(options, name, os.path.abspath(getattr(options, name)))
    cells = choose(options.patterns)
    if not cells:
        parser.error("no cell matches all patterns; the rows are in bench/rows")
    if not Path(options.build, "libbruit-uv.so").exists() or not Path(options.build, "bruit").exists():
        parser.error(f"build the targets bruit and bruit-uv-shared in {options.build}")
    sys.exit(0 if run(options, cells) else 1)


if __name__ == "__main__":
    main()
