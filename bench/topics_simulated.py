#!/usr/bin/env python3
"""The time until the last member has a message of a topic, in large simulated clusters. Prints a Markdown table."""
import argparse
import json
import os
import subprocess

import common

# What the row shows, the flags of `bruit sim topic`, and the row of its report.
CASES = [("1,000 members", "--nodes 1000", "later"),
         ("the same, for the first message, which opens the links", "--nodes 1000", "opens the links"),
         ("400 members in 19 cities", "--nodes 400 --regions --publishers 100", "later"),
         ("1 MiB to 200 members with slow uplinks", "--nodes 200 --size 1048576 --uplink 10M", "later"),
         ("200 members; the root of the largest subtree is stopped", "--nodes 200 --stop", "parent stopped")]


def main() -> None:
    options = common.paths(argparse.ArgumentParser(description=__doc__)).parse_args()
    print("| what | `bruit sim topic --messages 1` and | ms, p99 | longest direct path, ms | bytes for each byte |")
    print("|---|---|---|---|---|")
    for what, flags, message in CASES:
        argv = [os.path.join(options.build, "bruit-sim"), "topic", "--messages", "1", "--json", *flags.split()]
        report = json.loads(subprocess.run(argv, stdout=subprocess.PIPE, check=True).stdout)
        row = next(row for row in report["tables"]["summary"] if row["message"] == message)
        print(f"| {what} | `{flags}` | {row['p99']:,.0f} | {row['direct']:.0f} | {row['bytes']:.2f} |", flush=True)


if __name__ == "__main__":
    main()
