#!/usr/bin/env python3
"""Builds and installs as the first table of install.md says, but into a temporary folder."""
import os
import subprocess
import sys
import tempfile

sys.dont_write_bytecode = True

from hosts import SUDO  # noqa: E402
from manual import DOCS, inline_code  # noqa: E402

PAGE = "operating/install.md"


def main() -> None:
    with tempfile.TemporaryDirectory() as root:
        for script in (inline_code(PAGE, "tools/needs build"), inline_code(PAGE, "sudo cmake --install"),
                       '"$DESTDIR/usr/local/bin/bruit" version'):
            subprocess.run(["sh", "-ec", f"{SUDO}\n{script}"], cwd=DOCS.parent, env={**os.environ, "DESTDIR": root},
                           check=True)


if __name__ == "__main__":
    main()
