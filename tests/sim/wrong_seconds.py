#!/usr/bin/env python3
"""Runs fixed sets of simulations, and compares the seconds of wrong hints with those in wrong_seconds.json.

docs/spec/contract.md has the rule. A broken invariant or no convergence in any run fails this test too.
"""
import argparse
import json
import subprocess
import sys
import tempfile
from pathlib import Path

RECORD = Path(__file__).with_suffix(".json")
SETS = {
    "stories": ["stories", "--nodes", "3", "--steps", "2"],
    "agents": ["swarm", "--from", "2000M", "--seeds", "100"],
}


def measure(program, arguments, folder):
    """The wrong seconds of each check that has some, and the number of runs."""
    done = subprocess.run([program, *arguments, "--json", "--into", folder], stdout=subprocess.PIPE, text=True)
    if done.returncode != 0:
        sys.exit(f"{done.stdout}bruit-sim {' '.join(arguments)} has failed")
    report = json.loads(done.stdout)
    settings = report["configuration"]
    runs = 2 * int(settings["stories"]) if "stories" in settings else settings["seeds"]  # with and without watching
    return {row["check"]: row["wrong"] for row in report["tables"]["checks"] if row["wrong"]}, runs


def has_grown(seconds, recorded, runs):
    return seconds - recorded > max(recorded / 10, runs)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", help="bruit-sim")
    parser.add_argument("sets", nargs="*", default=list(SETS), metavar="SET", help=" or ".join(SETS))
    parser.add_argument("--into", default=tempfile.gettempdir(), help="the folder for scenarios that fail")
    parser.add_argument("--record", action="store_true", help="write the sums; say in the commit why they change")
    options = parser.parse_args()
    record = json.loads(RECORD.read_text())
    grown = []
    for name in options.sets:
        sums, runs = measure(options.program, SETS[name], options.into)
        print(f"{name}, {runs} runs: check, wrong seconds, recorded")
        for check in sorted({*sums, *record[name]}):
            seconds, recorded = sums.get(check, 0), record[name].get(check, 0)
            print(f"  {check:14}{seconds:8}{recorded:8}")
            if has_grown(seconds, recorded, runs):
                grown.append(f"{check} in {name}")
        record[name] = sums
    if options.record:
        RECORD.write_text(json.dumps(record, indent=2, sort_keys=True) + "\n")
    elif grown:
        sys.exit("more wrong seconds than recorded: " + ", ".join(grown))
    print("no sum has grown")


if __name__ == "__main__":
    main()
