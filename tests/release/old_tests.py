#!/usr/bin/env python3
"""Runs the tests of the last release, as git has them, against a build of today. See README.md.

    tests/release/old_tests.py build/release                     all suites
    tests/release/old_tests.py build/release go python           these suites
    tests/release/old_tests.py build/release discovery --only test_a_banned_key

excused.txt names the release, and the tests that must fail.
"""
import argparse
import os
import shlex
import sys
from pathlib import Path
from unittest import SkipTest

sys.dont_write_bytecode = True
from old_suites import SUITES, Outcome, Suite  # noqa: E402
from run import CANNOT_RUN  # noqa: E402
from support import HERE, ROOT, UPGRADE_STEPS, Case, from_history  # noqa: E402

EXCUSED = HERE / "excused.txt"


def read_excuses(text: str) -> tuple[str, list[list[str]], list[str], dict[str, set[str]]]:
    """The commit; each file with a text and its replacement; the dropped files; the excused tests of each suite."""
    commit = ""
    renames, dropped = [], []
    excused: dict[str, set[str]] = {suite: set() for suite in SUITES}
    for paragraph in text.split("\n\n"):
        lines = [line for line in paragraph.splitlines() if line and not line.startswith("#")]
        for line in (line for line in lines if not line.startswith(" ")):
            word, _, name = line.partition(" ")
            if word == "commit":
                commit = name
            elif word == "rename":
                renames.append(shlex.split(name))
            elif word == "drop":
                dropped.append(name)
            elif word not in SUITES:
                sys.exit(f"{EXCUSED}: '{line}' begins with none of: commit, rename, drop, {', '.join(SUITES)}")
            elif not lines[-1].startswith(" "):
                sys.exit(f"{EXCUSED}: '{line}' has no reason: indent one below it")
            else:
                excused[word].add(name)
    if not commit:
        sys.exit(f"{EXCUSED} lacks the line `commit HASH`")
    return commit, renames, dropped, excused


def judge(names: list[str], outcomes: dict[str, Outcome], excused: set[str]) -> dict[str, str]:
    """Each test that counts as failed, with the cause."""
    faults = {}
    for name in names:
        if name not in outcomes:
            faults[name] = "it has no result, so its runner has ended early"
        elif outcomes[name] == "failed" and name not in excused:
            faults[name] = f"mend the break, or show in {EXCUSED.name} that the old result was wrong"
        elif outcomes[name] == "passed" and name in excused:
            faults[name] = f"it passes, so take it out of {EXCUSED.name}"
    return faults


def run_suite(title: str, suite: Suite, excused: set[str], only: list[str]) -> list[str]:
    """Prints the faults, and returns a word for each test: passed, excused, skipped or failed."""
    existing = suite.names()
    names = [name for name in existing if any(part in name for part in only)]
    outcomes: dict[str, Outcome] = {}
    # Excused tests run apart, or they would use up the few second tries that an old runner gives.
    for are_excused in (False, True):
        if group := [name for name in names if (name in excused) == are_excused]:
            print(f"==== {title}: {len(group)} tests that must {'fail' if are_excused else 'pass'}", flush=True)
            outcomes |= suite.run(group)
    faults = judge(names, outcomes, excused)
    for name in sorted(excused - set(existing)):
        faults[name] = f"{EXCUSED.name} names it, but the release has no such test"
    for name, cause in faults.items():
        print(f"FAIL  {title} {name}: {cause}", flush=True)
    others = [outcomes[name] for name in names if name not in faults]
    return ["failed"] * len(faults) + ["excused" if outcome == "failed" else outcome for outcome in others]


def old_tree(commit: str, renames: list[list[str]], dropped: list[str]) -> Path:
    Case.requires_history = True
    tree = from_history(commit)
    tree.chmod(0o755)  # some tests start programs as another user
    for file, old, new in renames:
        if old not in (text := (tree / file).read_text()):
            sys.exit(f"{EXCUSED}: the release's {file} has no '{old}': delete that line")
        (tree / file).write_text(text.replace(old, new))
    for file in dropped:
        (tree / file).unlink()
    (tree / "build").mkdir()
    for name in ("clients", "promtool"):  # other people's programs, which today's tools have installed
        if (ROOT / "build" / name).exists():
            (tree / "build" / name).symlink_to(ROOT / "build" / name)
    return tree


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", type=Path, help="a build folder with the programs and the archives")
    parser.add_argument("suites", nargs="*", metavar="SUITE", help=", ".join(SUITES))
    parser.add_argument("--only", nargs="+", default=[""], metavar="TEXT", help="tests whose names have one of these")
    parser.add_argument("--list", action="store_true", help="list the tests, and run none")
    arguments = parser.parse_args()
    if unknown := set(arguments.suites) - set(SUITES):
        parser.error(f"there is no suite '{min(unknown)}': use {', '.join(SUITES)}")
    for program in ("bruit", "bruit-sim"):
        if not (arguments.build / program).is_file():
            parser.error(f"{arguments.build} has no program {program}: build it first")
    commit, renames, dropped, excused = read_excuses(EXCUSED.read_text())
    tree = old_tree(commit, renames, dropped)
    os.environ.update(UPGRADE_STEPS, BRUIT_KV_ACK="1")
    words: list[str] = []
    cannot_run = []
    for title in arguments.suites or SUITES:
        try:
            suite = SUITES[title](tree, arguments.build.resolve())
            if arguments.list:
                print(*(f"{title} {name}" for name in suite.names()), sep="\n")
            else:
                words += (found := run_suite(title, suite, excused[title], arguments.only))
                if set(found) == {"skipped"}:
                    cannot_run.append(f"{title}: all tests were skipped")
        except SkipTest as reason:
            cannot_run.append(f"{title}: {reason}")
    if words:
        print(", ".join(f"{words.count(word)} {word}" for word in ("passed", "excused", "skipped", "failed")))
    elif not cannot_run and not arguments.list:
        sys.exit("no test has such a name: --list names them")
    for line in cannot_run:
        print(line)
    return 1 if "failed" in words else CANNOT_RUN if cannot_run else 0


if __name__ == "__main__":
    sys.exit(main())
