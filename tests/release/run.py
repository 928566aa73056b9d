#!/usr/bin/env python3
"""Tests a build against what the last release offered, and what each release stored. See README.md."""
import argparse
import importlib
import sys
import unittest
from pathlib import Path

sys.dont_write_bytecode = True
QUICK = ["library.Interface", "library.Wrappers", "library.Programs", "library.Binaries", "agents.Commands",
         "agents.Routes", "agents.DirectRoutes", "stored.State", "stored.Services", "stored.Members",
         "stored.ConsulAgent", "stored.Backup", "stored.Sealed", "stored.SealedBackup", "stored.Invited",
         "stored.External", "stored.TokenRecords", "stored.InvitedGroup", "stored.HashedToken",
         "stored.CopiedDisk", "stored.NewServer", "stored.Maker", "stored.Accepted", "stored.Migration"]
LONG = ["library.GrownStructs", "mixed.MixedCluster", "mixed.Files", "rolling.WithoutKey", "rolling.WithKey",
        "rolling.WithCertificates", "rolling.ThereAndBack", "rolling.Rollback", "mixtures.Mixtures"]
CANNOT_RUN = 77


def tests_named(name: str) -> list[unittest.TestCase]:
    """The tests of MODULE.CLASS or MODULE.CLASS.METHOD, once for each release to which the class applies."""
    module, class_name, *methods = name.split(".")
    case = getattr(importlib.import_module(module), class_name)
    return [case(method, release) for method in methods or unittest.defaultTestLoader.getTestCaseNames(case)
            for release in case.releases]


def main():
    import support
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path, help="a build folder with the programs and shared libraries")
    parser.add_argument("--long", action="store_true", help="run the long tests, which fail without git's history")
    parser.add_argument("--only", nargs="+", metavar="TEST", help="for example stored.State")
    parser.add_argument("--release", choices=[release.version for release in support.RELEASES], help="only this one")
    arguments = parser.parse_args()
    support.Case.build = arguments.build.resolve()
    support.Case.requires_history = arguments.long
    tests = unittest.TestSuite(test for name in arguments.only or (LONG if arguments.long else QUICK)
                               for test in tests_named(name) if arguments.release in (None, test.release.version))
    result = unittest.TextTestRunner(verbosity=2).run(tests)
    if not result.wasSuccessful():
        return 1
    return CANNOT_RUN if result.skipped else 0


if __name__ == "__main__":
    sys.exit(main())
