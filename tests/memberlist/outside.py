"""Selects the tests of memberlist that compile outside of it.

Its test files are copied into a package that has an alias for each exported name, and private.go. Then each declaration
that does not compile with real memberlist is blanked, until the rest does. Lines keep their numbers.
"""
import re
import subprocess
import sys
from pathlib import Path

import api
import builds

NAME = "outside"
DECLARATION = re.compile(r"(func|type|var|const) ")


def module_of_tests() -> Path:
    sources, module = builds.download("memberlist"), builds.new_module(NAME)
    for source in *sources.glob("*_test.go"), *sources.glob("internal/retry/retry.go"):
        target = module / source.relative_to(sources)
        target.parent.mkdir(parents=True, exist_ok=True)
        # A block comment around old tests would lose one of its ends with the declaration before it.
        text = re.sub(r"(?ms)^/\*.*?\*/", lambda comment: "\n" * comment[0].count("\n"), source.read_text())
        target.write_text(text.replace(f'"{builds.MEMBERLIST}/internal/', f'"{NAME}/internal/'))
    (module / "broadcast_test.go").unlink()  # would only test private.go
    private = (builds.HERE / "private.go").read_text().removeprefix("//go:build ignore")
    (module / "private.go").write_text(private + "".join(
        f"{kind.replace('func', 'var')} {name} = library.{name}\n"
        for kind, name, *_ in map(str.split, api.exported(module, builds.ORIGINAL))
        if kind not in ("field", "method") and name not in ("Create", "Memberlist")))
    while errors := compile_errors(module):
        for file, numbers in errors.items():
            blank(file, numbers)
    return module


def compile_errors(module: Path) -> dict[Path, list[int]]:
    """The lines with errors in each test file."""
    done = subprocess.run(["go", "list", "-test", "-export", "-gcflags=-e"], cwd=module, capture_output=True, text=True,
                          check=False)
    errors: dict[Path, list[int]] = {}
    for file, number in re.findall(r"(?m)^\./(\w+_test\.go):(\d+):", done.stderr):
        errors.setdefault(module / file, []).append(int(number))
    if done.returncode != 0 and not errors:
        sys.exit(done.stderr)
    return errors


def blank(file: Path, numbers: list[int]) -> None:
    """Blanks the declarations around these lines. An error above the first declaration is an unused import."""
    lines = file.read_text().split("\n")
    starts = [index for index, line in enumerate(lines) if DECLARATION.match(line)]
    for number in numbers:
        first, end = number - 1, number
        if starts and starts[0] < number:
            first = max(start for start in starts if start < number)
            end = min(start for start in [*starts, len(lines)] if start >= number)
        lines[first:end] = [""] * (end - first)
    file.write_text("\n".join(lines))
