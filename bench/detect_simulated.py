#!/usr/bin/env python3
"""The time until all know of a crash or a dead host in large simulated clusters. Prints a Markdown table."""
import argparse
import csv
import os
import subprocess

import common

TRIALS = {1000: 3, 10_000: 1}
FAULTS = {"`kill -9`": [], "dead host": ["--dead-host"]}


def measure(build: str, nodes: int, flags: list[str]) -> list[str]:
    argv = [os.path.join(build, "bruit-sim"), "detect", "--only", "watch,fast", "--nodes", str(nodes),
            "--trials", str(TRIALS[nodes]), "--watch", "5s", "--table", "detection", *flags]
    lines = subprocess.run(argv, stdout=subprocess.PIPE, text=True, check=True).stdout.splitlines()
    return [f"{float(row['all_p50']):#.2g}" if row["missed"] == "0" else "missed" for row in csv.DictReader(lines)]


def main() -> None:
    options = common.paths(argparse.ArgumentParser(description=__doc__)).parse_args()
    print("| seconds | members | bruit | bruit, `-watch=fast` | n |\n|---|---|---|---|---|")
    for fault, flags in FAULTS.items():
        for nodes in [min(TRIALS)] if options.quick else TRIALS:
            cells = " | ".join(measure(options.build, nodes, flags))
            print(f"| {fault} | {nodes:,} | {cells} | {TRIALS[nodes]} |", flush=True)


if __name__ == "__main__":
    main()
