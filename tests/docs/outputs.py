#!/usr/bin/env python3
"""Checks the examples of output in the manual against the program: outputs.py BRUIT [PAGE...].

An example is a block marked `console`: lines that begin with `$ ` are commands, and the others are their output. The
examples under one heading run in one shell, in a network of their own, beside the three agents that start.md
starts. A section gets none of them if its first command starts an agent, or if it runs the simulator.

    <!-- $ COMMAND -->       a command that prepares the example, and that the reader does not see
    <!-- numbers vary -->    in the next block, any number may stand for any other, and ms for s
    ...                      further lines of output
    (exit code N)            the command fails with this code
    ^C                       the command does not end by itself, and may print further lines

The order of lines, the widths of columns and whatever VARYING lists may differ from the page. The figures of
the simulator may not.
"""
import os
import re
import subprocess
import sys
import tempfile
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

sys.dont_write_bytecode = True

from manual import DOCS  # noqa: E402

COMMAND_OUTPUTS = DOCS.parent / "tests/cli/outputs.md"
# The PID namespace ends all agents with their section.
ISOLATED = ["unshare", "--map-root-user", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
SECTIONS_AT_ONCE = 32   # they mostly wait
PATIENCE_SECONDS = 20   # News needs a moment, so a command is repeated until it prints what the page says.
LISTEN_SECONDS = 1      # of each try of a command that does not end
SECTION_SECONDS_MAX = 120
END = "-- the command has ended with "
KILLED_JOB = re.compile(r"bash: line \d+: +\d+ Killed")     # The shell says this during some later command.
PART = re.compile(r"^```(?P<language>\w*)\n(?P<block>.*?)^```|^<!-- \$ (?P<hidden>[^\n]*) -->"
                  r"|^(?P<loose><!-- numbers vary -->)|^#+ (?P<heading>[^\n]*)", re.DOTALL | re.MULTILINE)
IDENTIFIER = re.compile(r"\b[0-9a-f]{16}\b|\b\d{17,}\b")
VARYING = re.compile("|".join([
    r"\d{4}[-/]\d\d[-/]\d\d[T ][\d:.]+Z?",      # a time
    IDENTIFIER.pattern,
    r"[\w+/]{43}=",                             # a key
    r"(?<![\d.])0\.\d+\.\d+(?![\d.])",          # the release
    r"(?<![\d.])\d+\.\d+(?![\d.])",             # a measurement
    r"(?<=Evidence: ).*",                       # depends on which member was first
]))


@dataclass
class Step:
    command: str
    output: list[str] | None = None     # None: any output, and success
    do_numbers_vary: bool = False

    def is_simulated(self) -> bool:
        return "bruit sim " in self.command

    def comparable(self, lines: list[str]) -> Counter[str]:
        if not self.is_simulated():
            lines = [VARYING.sub("*", line) for line in lines]
        if self.do_numbers_vary:
            lines = [re.sub(r"[\d*.]+( m?s\b)?", "*", line) for line in lines]
        return Counter(" ".join(line.split()).rstrip(",") for line in lines if line.strip())

    def accepts(self, lines: list[str]) -> bool:
        wanted, found = self.comparable([line for line in self.output or [] if line != "..."]), self.comparable(lines)
        if self.output is not None and "..." not in self.output:
            return wanted == found
        return wanted <= found and all(line in wanted for line in found if line.startswith("(exit code"))


@dataclass
class Section:
    name: str
    steps: list[Step] = field(default_factory=list)


def steps_of(block: str, do_numbers_vary: bool) -> list[Step]:
    steps = []
    for example in re.split(r"^\$ ", block, flags=re.MULTILINE)[1:]:
        command, output = re.split(r"(?<!\\)\n", example, maxsplit=1)   # only a command goes on after a backslash
        if output.endswith("^C\n"):
            command, output = f"timeout -s INT {LISTEN_SECONDS} {command} || true", output.replace("^C\n", "...\n")
        steps.append(Step(command.replace("\\\n", ""), output.splitlines(), do_numbers_vary))
    return steps


def sections_of(page: Path) -> list[Section]:
    sections, do_numbers_vary = [Section(page.name)], False
    for part in PART.finditer(page.read_text()):
        if part["heading"]:
            sections.append(Section(f"{page.name}, {part['heading']}"))
        elif part["hidden"]:
            sections[-1].steps.append(Step(part["hidden"]))
        elif part["language"] == "console":
            sections[-1].steps += steps_of(part["block"], do_numbers_vary)
        do_numbers_vary = bool(part["loose"])
    return [section for section in sections if section.steps]


def three_agents() -> list[Step]:
    first = sections_of(DOCS / "start.md")[0].steps
    return [step for step in first if step.command.startswith(("bruit agent", "bruit wait -members=3"))]


def run_command(shell: subprocess.Popen[str], command: str) -> list[str]:
    assert shell.stdin and shell.stdout
    print(f"{{ {command}\n}} </dev/null 2>&1\nprintf '\\n%s\\n' \"{END}$?\"", file=shell.stdin, flush=True)
    lines = []
    for line in shell.stdout:
        if line.startswith(END):
            code = int(line.removeprefix(END))
            return [*lines, f"(exit code {code})"] if code else lines
        if not KILLED_JOB.match(line):
            lines.append(line.rstrip())
    return [*lines, "(exit code of a command that did not end)"]


def run_steps(shell: subprocess.Popen[str], steps: list[Step]) -> str:
    """Says what differs, or nothing."""
    real: dict[str, str] = {}   # A command may name a version that an earlier one has printed.
    for step in steps:
        command = IDENTIFIER.sub(lambda found: real.get(found[0], found[0]), step.command)
        deadline = time.monotonic() + PATIENCE_SECONDS
        while not step.accepts(lines := run_command(shell, command)):
            if time.monotonic() > deadline or shell.poll() is not None:
                return "\n".join([f"$ {command}", *(step.output or []), "-- but the program prints:", *lines])
            time.sleep(0.2)
        real.update(zip(*(IDENTIFIER.findall("\n".join(each)) for each in (step.output or [], lines)), strict=False))
    return ""


def run_section(section: Section) -> str:
    is_alone = section.steps[0].command.startswith("bruit agent") or any(map(Step.is_simulated, section.steps))
    cluster = [] if is_alone else three_agents()
    command = ["timeout", "--signal=KILL", str(SECTION_SECONDS_MAX), *ISOLATED, "bash"]
    with tempfile.TemporaryDirectory() as folder, subprocess.Popen(
            command, cwd=folder, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL) as shell:
        return run_steps(shell, [Step("ip link set lo up"), *cluster, *section.steps])


def main() -> int:
    os.environ.pop("BRUIT_IN_MEMORY", None)  # a reader has not set it
    os.environ["PATH"] = f"{Path(sys.argv[1]).resolve().parent}:{os.environ['PATH']}:/usr/sbin:/sbin"
    if subprocess.run([*ISOLATED, "ip", "link", "set", "lo", "up"], check=False).returncode != 0:
        print("[  SKIPPED ] test_outputs: this system allows no namespaces")
        return 0
    pages = [Path(name) for name in sys.argv[2:]] or [*sorted(DOCS.rglob("*.md")), COMMAND_OUTPUTS]
    sections = [section for page in pages for section in sections_of(page)]
    assert sections, "the pages have no examples"
    with ThreadPoolExecutor(SECTIONS_AT_ONCE) as pool:
        differences = [f"--- {section.name}\n{difference}\n"
                       for section, difference in zip(sections, pool.map(run_section, sections), strict=True)
                       if difference]
    print(*differences, f"{len(sections) - len(differences)} of {len(sections)} sections are right", sep="\n")
    return 1 if differences else 0


if __name__ == "__main__":
    sys.exit(main())
