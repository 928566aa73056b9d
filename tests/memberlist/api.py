#!/usr/bin/env python3
"""Fails unless bruit's package exports exactly the names, types, constants and defaults of memberlist 0.6.0."""
import shutil
import subprocess
import sys
from pathlib import Path

import builds


def exported(module: Path, library: str) -> list[str]:
    """The lines of api.go. Each begins with a kind and a name."""
    compiled = builds.go(module, library, "list", "-export", "-f={{.Export}}", builds.MEMBERLIST).strip()
    return subprocess.check_output(["go", "run", "api.go", compiled], cwd=builds.HERE, text=True).splitlines()


def main() -> int:
    builds.require_tools()
    module = builds.new_module("api")
    shutil.copy(builds.HERE / "defaults.go", module)
    theirs, ours = ({*exported(module, library), *builds.go(module, library, "run", "defaults.go").splitlines()}
                    for library in (builds.ORIGINAL, builds.BRUIT))
    for line in sorted(theirs ^ ours):
        print("only memberlist:" if line in theirs else "only bruit:     ", line)
    print(f"{len(theirs)} declarations and defaults, {len(theirs ^ ours)} differences")
    return 0 if theirs and theirs == ours else 1


if __name__ == "__main__":
    sys.exit(main())
