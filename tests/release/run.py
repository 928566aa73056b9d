#!/usr/bin/env python3
"""Tests a build against what releases 0.1 and 0.2 offered and stored. See README.md."""
import argparse
import sys
import unittest
from pathlib import Path

sys.dont_write_bytecode = True
QUICK = ["library.Interface", "library.InterfaceOf02", "library.Wrappers", "library.Programs", "agents.Commands",
         "agents.StoredData", "agents.StoredServices", "agents.Migration"]
LONG = ["library.GrownStructs", "agents.MixedCluster", "rolling.RollingUpgrade"]
CANNOT_RUN = 77


def main():
    import support
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path, help="a build folder with the programs and shared libraries")
    parser.add_argument("--long", action="store_true", help="run the long tests instead of the quick ones")
    parser.add_argument("--only", nargs="+", metavar="TEST", help="for example agents.StoredData")
    arguments = parser.parse_args()
    support.Case.build = arguments.build.resolve()
    tests = unittest.defaultTestLoader.loadTestsFromNames(arguments.only or (LONG if arguments.long else QUICK))
    result = unittest.TextTestRunner(verbosity=2).run(tests)
    if not result.wasSuccessful():
        return 1
    return CANNOT_RUN if result.skipped else 0


if __name__ == "__main__":
    sys.exit(main())
