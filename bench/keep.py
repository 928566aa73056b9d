#!/usr/bin/env python3
"""Runs a benchmark that prints one Markdown table, and keeps the table as a result for render.py.

    bench/keep.py NAME COMMAND...
"""
import os
import shlex
import subprocess
import sys

import common

OUT = os.path.join(common.HERE, "..", "build", "bench")


def main() -> None:
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    name, *command = sys.argv[1:]
    process = common.spawn(command, stdout=subprocess.PIPE, text=True)
    table = []
    for line in process.stdout:
        print(line, end="", flush=True)
        if line.startswith("|"):
            table.append(line.rstrip())
    if process.wait() != 0 or not table:
        sys.exit(f"{command[0]} failed or printed no table; the result {name} is unchanged.")
    common.save(OUT, name, {"table": table}, shlex.join(command))


if __name__ == "__main__":
    main()
