"""Plants random one-line bugs in the protocols, one at a time, and counts how many the tests catch.

    tools/mutate --seed 7                         100 bugs, in some twenty minutes
    tools/mutate --bugs 10 --rooms module/topic   a few in one room
    tools/mutate --files src/module/kv/ephemeral.c    only in the files that you have rewritten
    tools/mutate --seed 7 --list                  only shows them
    tools/mutate --seed 7 --only 12,40            tries these two of the hundred again

Each bug meets the tests, stories and seeds that CI runs for its room, for at most 60 s of CPU time. The checkout is
not changed: all happens in build/mutate.
"""
import argparse
import collections
import random
import sys
from collections.abc import Iterator
from itertools import islice
from pathlib import Path

from bugs import Bug, bugs_in
from trials import ROOMS, Workshop

ROOT = Path(__file__).resolve().parents[2]


def draw(rooms: list[str], files: list[Path] | None, seed: int) -> Iterator[tuple[str, Bug]]:
    """Every line that can have a bug is equally likely, so a large room gets more of them."""
    lines: dict[tuple[str, str, int], list[Bug]] = collections.defaultdict(list)
    for room in rooms:
        for path in sorted((ROOT / "src" / room).rglob("*.c")):
            if files is not None and path not in files:
                continue
            for bug in bugs_in(str(path.relative_to(ROOT)), path.read_bytes()):
                lines[room, bug.path, bug.line].append(bug)
    chance = random.Random(seed)
    for place in chance.sample(list(lines), len(lines)):
        yield place[0], chance.choice(lines[place])


def describe(bug: Bug) -> str:
    source = (ROOT / bug.path).read_bytes()
    planted = source[:bug.start] + bug.plain.encode() + source[bug.end:]
    was, now = (text.split(b"\n")[bug.line - 1].strip().decode() for text in (source, planted))
    return f"{bug.path}:{bug.line}: {bug.kind}\n        - {was}\n        + {now}"


def print_table(outcomes: dict[str, list[bool]]) -> None:
    print("\n| room | bugs | caught |\n|---|---|---|")
    for room, caught in [*sorted(outcomes.items()), ("all", sum(outcomes.values(), []))]:
        print(f"| {room} | {len(caught)} | {sum(caught)} |")


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser("tools/mutate", description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--bugs", type=int, default=100, metavar="N", help="how many (default 100)")
    parser.add_argument("--seed", type=int, default=1, help="with the same source, the same bugs (default 1)")
    parser.add_argument("--rooms", type=lambda text: text.split(","), default=list(ROOMS), metavar="ROOM,...",
                        help=", ".join(ROOMS))
    parser.add_argument("--files", type=lambda text: Path(text).resolve(), nargs="+", metavar="FILE",
                        help="plant bugs only in these files of the rooms")
    parser.add_argument("--only", type=lambda text: {int(number) for number in text.split(",")}, metavar="NUMBER,...",
                        help="try only the bugs with these numbers")
    parser.add_argument("--list", action="store_true", help="show the bugs, and try none")
    options = parser.parse_args()
    for room in set(options.rooms) - set(ROOMS):
        parser.error(f"there is no room '{room}'; --rooms takes some of {', '.join(ROOMS)}")
    for path in options.files or []:
        if not path.is_file() or not any(path.is_relative_to(ROOT / "src" / room) for room in options.rooms):
            parser.error(f"{path} is no file of the rooms {', '.join(options.rooms)}")
    return options


def main() -> None:
    options = parse_arguments()
    bugs = islice(draw(options.rooms, options.files, options.seed), options.bugs)
    drawn = [(number, room, bug, describe(bug)) for number, (room, bug) in enumerate(bugs, 1)
             if not options.only or number in options.only]
    if options.list:
        print(*(f"{number:3} {text}" for number, _, _, text in drawn), sep="\n")
        return
    print("Building a copy with all bugs. Each trial then runs once without any, when it is needed.", file=sys.stderr)
    workshop = Workshop(ROOT, ROOT / "build" / "mutate" / "source", {number: bug for number, _, bug, _ in drawn})
    outcomes: dict[str, list[bool]] = collections.defaultdict(list)
    try:
        for number, room, bug, text in drawn:
            trials = workshop.trials_for(number, room)
            catcher = workshop.find_catcher(trials, number)
            outcomes[room].append(catcher is not None)
            print(f"{number:3} caught by {catcher.name}: {bug.path}:{bug.line}" if catcher else
                  f"{number:3} SURVIVED {len(trials)} trials that meet it: {text}", flush=True)
    except KeyboardInterrupt:
        print("\nInterrupted; so far:")
    print_table(outcomes)


if __name__ == "__main__":
    main()
