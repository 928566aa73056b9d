"""Plants random one-line bugs in the protocols, one at a time, and counts how many the tests catch.

    tools/mutate --seed 7                         100 bugs; a minute for each that survives
    tools/mutate --bugs 10 --rooms module/topic   a few in one room
    tools/mutate --seed 7 --list                  only shows them
    tools/mutate --seed 7 --only 12,40            tries these two of the hundred again

Each bug meets the tests, stories and seeds that CI runs for its room, for at most 60 s of CPU time. One that the
compiler refuses does not count, and another is drawn. The checkout is not changed: all happens in build/mutate.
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


def draw(folder: Path, rooms: list[str], seed: int) -> Iterator[tuple[str, Bug]]:
    """Every line that can have a bug is equally likely, so a large room gets more of them."""
    lines: dict[tuple[str, str, int], list[Bug]] = collections.defaultdict(list)
    for room in rooms:
        for path in sorted((folder / "src" / room).rglob("*.c")):
            for bug in bugs_in(str(path.relative_to(folder)), path.read_bytes()):
                lines[room, bug.path, bug.line].append(bug)
    chance = random.Random(seed)
    for place in chance.sample(list(lines), len(lines)):
        yield place[0], chance.choice(lines[place])


def describe(folder: Path, bug: Bug) -> str:
    source = (folder / bug.path).read_bytes()
    was, now = (text.split(b"\n")[bug.line - 1].strip().decode() for text in (source, bug.planted_in(source)))
    return f"{bug.path}:{bug.line}: {bug.kind}\n        - {was}\n        + {now}"


def try_bug(workshop: Workshop, room: str, bug: Bug) -> str | None:
    """The trial that has caught the bug; "" if it has survived; None if it does not compile."""
    trials = workshop.trials_of(room)
    path = workshop.folder / bug.path
    source = path.read_bytes()
    path.write_bytes(bug.planted_in(source))
    try:
        if not workshop.makes("dev", "br-engine") or not workshop.makes("fast", "br-engine"):
            return None
        return next((trial.name for trial in trials if not workshop.passes(trial)), "")
    finally:
        path.write_bytes(source)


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
    parser.add_argument("--only", type=lambda text: {int(number) for number in text.split(",")}, metavar="NUMBER,...",
                        help="try only the bugs with these numbers")
    parser.add_argument("--list", action="store_true", help="show the bugs, and try none")
    options = parser.parse_args()
    for room in set(options.rooms) - set(ROOMS):
        parser.error(f"there is no room '{room}'; --rooms takes some of {', '.join(ROOMS)}")
    return options


def main() -> None:
    options = parse_arguments()
    if options.list:
        for number, (_, bug) in enumerate(islice(draw(ROOT, options.rooms, options.seed), options.bugs), 1):
            print(f"{number:3} {describe(ROOT, bug)}")
        return
    print("Building a copy, and timing each room's trials when it gets its first bug.", file=sys.stderr)
    workshop = Workshop(ROOT, ROOT / "build" / "mutate" / "source")
    outcomes: dict[str, list[bool]] = collections.defaultdict(list)
    try:
        for number, (room, bug) in enumerate(draw(workshop.folder, options.rooms, options.seed), 1):
            if sum(map(len, outcomes.values())) == options.bugs:
                break
            catcher = try_bug(workshop, room, bug) if not options.only or number in options.only else None
            if catcher is not None:
                outcomes[room].append(bool(catcher))
                print(f"{number:3} caught by {catcher}: {bug.path}:{bug.line}" if catcher else
                      f"{number:3} SURVIVED {describe(workshop.folder, bug)}", flush=True)
    except KeyboardInterrupt:
        print("\nInterrupted; so far:")
    print_table(outcomes)


if __name__ == "__main__":
    main()
