"""How each suite of an old release is listed, and run against today's product. old_tests.py judges the outcomes."""
import json
import os
import re
import shutil
import subprocess
import sys
from abc import ABC, abstractmethod
from collections.abc import Iterator
from pathlib import Path
from typing import Literal
from unittest import SkipTest

from support import ROOT, output_of, python_of_today

Outcome = Literal["passed", "failed", "skipped"]


def lines_of(*command: object, folder: Path, **environment: str) -> Iterator[str]:
    """The lines that a command prints, as they come. Its exit code says nothing: excused tests fail."""
    with subprocess.Popen([*map(str, command)], cwd=folder, env={**os.environ, **environment}, encoding="utf-8",
                          errors="replace", stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT) as process:
        assert process.stdout
        yield from process.stdout


def shown(lines: Iterator[str]) -> Iterator[str]:
    for line in lines:
        print(line, end="", flush=True)
        yield line.rstrip("\n")


class Suite(ABC):
    def __init__(self, tree: Path, build: Path) -> None:
        self.tree, self.build = tree, build  # the old release's files, and today's build

    @abstractmethod
    def names(self) -> list[str]: ...

    @abstractmethod
    def run(self, names: list[str]) -> dict[str, Outcome]:
        """Prints what the tests print. A test that has not ended has no outcome."""


class Python(Suite):
    """python/tests, on the package that `tools/test-python install` has installed."""

    FOLDER = "python/tests/"

    def names(self) -> list[str]:
        listed = output_of(python_of_today(), "-m", "pytest", "--collect-only", "--quiet", self.tree / self.FOLDER)
        return re.findall(rf"^{self.FOLDER}(\w+\.py::.*)", self.stable(listed), re.MULTILINE)

    def stable(self, text: str) -> str:
        """A name that has a parameter must not depend on the scratch folder."""
        return text.replace(str(self.tree), "TREE")

    def run(self, names: list[str]) -> dict[str, Outcome]:
        words: dict[str, Outcome] = {"PASSED": "passed", "SKIPPED": "skipped", "FAILED": "failed", "ERROR": "failed"}
        python = python_of_today()
        tests = [self.FOLDER + name.replace("TREE", str(self.tree)) for name in names]
        outcomes: dict[str, Outcome] = {}
        for line in shown(lines_of(python, "-m", "pytest", "--verbose", "--color=no", *tests, folder=self.tree,
                                   BRUIT=str(self.build / "bruit"), PYTHONPATH="",
                                   PATH=f"{python.parent}:{os.environ['PATH']}")):
            if found := re.match(rf"{self.FOLDER}(\w+\.py::.*?) ({'|'.join(words)})\b", self.stable(line)):
                outcomes[found[1]] = words[found[2]]  # an error in the teardown comes later, and wins
        return outcomes


class Go(Suite):
    """The module with cgo. An overlay shows Go the old test files in the place of today's."""

    FOLDER = "golang"

    def module(self) -> Path:
        """Today's folder that stands for FOLDER."""
        return ROOT / self.FOLDER

    def test_files(self, folder: Path) -> list[Path]:
        return sorted(path.relative_to(folder) for path in folder.rglob("*_test.go")
                      if path.relative_to(folder).parts[0] != "memberlist")

    def names(self) -> list[str]:
        old = self.tree / self.FOLDER
        return [str(path.parent / name) for path in self.test_files(old)
                for name in re.findall(r"^func ((?:Test|Fuzz|Example)(?!Main\()\w*)\(", (old / path).read_text(),
                                       re.MULTILINE)]

    def run(self, names: list[str]) -> dict[str, Outcome]:
        if not shutil.which("go"):
            raise SkipTest("needs Go")
        old, module, overlay = self.tree / self.FOLDER, self.module(), self.tree / "build/overlay.json"
        hidden = {str(module / path): "" for path in self.test_files(module)}
        laid_over = {str(module / path): str(old / path) for path in self.test_files(old)}
        overlay.write_text(json.dumps({"Replace": hidden | laid_over}))
        outcomes: dict[str, Outcome] = {}
        for package in sorted({Path(name).parent for name in names}):
            tests = [Path(name).name for name in names if Path(name).parent == package]
            found = self.run_package(module / package, old / package, overlay, tests)
            outcomes |= {str(package / test): outcome for test, outcome in found.items()}
        return outcomes

    def run_package(self, folder: Path, old: Path, overlay: Path, tests: list[str]) -> dict[str, Outcome]:
        """A test that uses a private name may no longer compile. It fails, and the others run without it."""
        words: dict[str, Outcome] = {"PASS": "passed", "SKIP": "skipped", "FAIL": "failed"}
        outcomes: dict[str, Outcome] = {}
        while True:
            # With the flags of tools/test-go, Go's cache has the engine.
            text = "\n".join(shown(lines_of(
                "go", "test", f"-overlay={overlay}", "-vet=off", "-v", "-count=1", "-timeout=15m", "-parallel=16",
                f"-run=^({'|'.join(tests)})$", folder=folder, CGO_CFLAGS=os.environ.get("CGO_CFLAGS", "-O0"))))
            error = re.search(r"(\w+_test\.go):(\d+):\d+: ", text) if "[build failed]" in text else None
            if not error or (test := cut_out(old / error[1], int(error[2]))) is None:
                break
            if test:
                outcomes[test] = "failed"
        return outcomes | {test: words[word] for word, test in re.findall(r"^--- (\w+): (\w+) ", text, re.MULTILINE)}


def cut_out(path: Path, line_number: int) -> str | None:
    """Blanks the Go test at this line, and returns its name; "" for an import, and None for any other line."""
    text = path.read_text()
    for found in re.finditer(r'^func (Test\w+)\(.*\{\n(?:(?!\}).*\n)*\}$|^\t"[\w/.-]+"$', text, re.MULTILINE):
        if 0 <= line_number - 1 - text.count("\n", 0, found.start()) <= found[0].count("\n"):
            path.write_text(text[:found.start()] + "\n" * found[0].count("\n") + text[found.end():])
            return found[1] or ""
    return None


class Memberlist(Go):
    """The module with memberlist's API, as packaging/build makes it."""

    FOLDER = "golang/memberlist"

    def module(self) -> Path:
        output_of(ROOT / "packaging/build", "go-memberlist")
        return ROOT / "build/packages/go-memberlist"


class Commands(Suite):
    """Each program of tests/cli, and the scripts that type commands. A file counts as one test."""

    def scripts(self) -> dict[str, list[object]]:
        bruit = self.build / "bruit"
        return {"cli/examples.py": [bruit], "agent/config/cases.py": ["--bruit", bruit],
                "docs/run_pages.py": [bruit, "--long"],
                "sim/commands/results.py": ["--bruit-sim", self.build / "bruit-sim"]}

    def names(self) -> list[str]:
        tests = self.tree / "tests"
        return [*sorted(str(path.relative_to(tests)) for path in tests.glob("cli/**/test_*.c")), *self.scripts()]

    def compiler(self, source: Path, program: Path) -> list[object]:
        """These tests call the commands in their own process, so they take today's headers and archives."""
        libraries = output_of("pkg-config", "--cflags", "--libs", "cmocka", "jansson", "libuv").split()
        wrapped = set(re.findall(r"__wrap_(\w+)", source.read_text()))
        archives = [self.build / f"libbr-{name}.a" for name in
                    "cli agent readers text uv disk engine module detect spread link member codec cipher base".split()]
        return ["cc", "-std=c17", "-D_GNU_SOURCE=", f'-DBRUIT_TEST_VECTORS="{self.tree}/tests/vectors"',
                f'-DBRUIT_TEST_SOURCE="{self.tree}"', f"-I{self.tree}/tests", f"-I{ROOT}/src", f"-I{ROOT}/include",
                "-Werror=implicit-function-declaration", source, "-o", program, "-Wl,-u,br_native_engine_new",
                *(f"-Wl,--wrap={name}" for name in wrapped), "-Wl,--start-group", *archives, "-Wl,--end-group",
                *libraries, "-lresolv", "-lm", "-ldl", "-pthread"]

    def steps(self, name: str) -> list[list[object]]:
        source, program = self.tree / "tests" / name, self.tree / "build/test"
        if name.endswith(".c"):
            return [self.compiler(source, program), [program]]
        return [[sys.executable, source, *self.scripts()[name]]]

    def outcome(self, name: str) -> Outcome:
        """A script that gets no namespaces says so in its last line, and exits with 0."""
        for command in self.steps(name):
            done = subprocess.run([*map(str, command)], cwd=self.tree / "build", stdin=subprocess.DEVNULL, timeout=1800,
                                  stdout=subprocess.PIPE, encoding="utf-8", errors="replace", check=False)
            print(done.stdout, end="", flush=True)
            if done.returncode != 0:
                return "failed"
        return "skipped" if re.search(r"^\[  SKIPPED \].*namespaces.*\n\Z", done.stdout, re.MULTILINE) else "passed"

    def run(self, names: list[str]) -> dict[str, Outcome]:
        outcomes: dict[str, Outcome] = {}
        for name in names:
            print(f"---- {name}", flush=True)
            outcomes[name] = self.outcome(name)
        return outcomes


class Simulator(Commands):
    """The commands of bruit-sim. Their script ends at the first failure, so each story runs alone."""

    SCRIPT = "tests/sim/commands/typed.py"

    def names(self) -> list[str]:
        listed = (self.tree / self.SCRIPT).read_text().partition("    stories = [")[2].partition("]")[0]
        assert listed, f"{self.SCRIPT} has no list `stories`"
        return re.findall(r"\w+", listed)

    def steps(self, name: str) -> list[list[object]]:
        story = "import runpy, sys; found = runpy.run_path(sys.argv[1]); found[sys.argv[2]](found['Lab'](sys.argv[3]))"
        return [[sys.executable, "-c", story, self.tree / self.SCRIPT, name, self.build / "bruit-sim"]]


class Outputs(Suite):
    """The commands whose output the old manual and tests/cli/outputs.md show. A section counts as one test."""

    def sections(self) -> list[tuple[Path, str]]:
        script = ("from outputs import *\n"
                  "for page in *sorted(DOCS.rglob('*.md')), COMMAND_OUTPUTS:\n"
                  "    for section in sections_of(page): print(page, section.name, sep='\\t')")
        lines = output_of(sys.executable, "-c", script, PYTHONPATH=str(self.tree / "tests/docs")).splitlines()
        return [(Path(page), name) for page, name in (line.split("\t") for line in lines)]

    def names(self) -> list[str]:
        return [name for _, name in self.sections()]

    def run(self, names: list[str]) -> dict[str, Outcome]:
        pages = sorted({page for page, name in self.sections() if name in names})
        lines = list(shown(lines_of(sys.executable, "tests/docs/outputs.py", self.build / "bruit", *pages,
                                    folder=self.tree)))
        if lines[-1].startswith("[  SKIPPED ]"):
            raise SkipTest(lines[-1])
        has_ended = lines[-1].endswith("sections are right")
        return {name: "failed" if "--- " + name in lines else "passed" for name in names if has_ended}


class Interop(Suite):
    """The commands and agents beside real Serf. The old runner gives some failures a second try."""

    FOLDER = "tests/interop"

    def runner(self) -> list[object]:
        return [sys.executable, self.tree / self.FOLDER / "run.py", "--long", "--bruit", self.build / "bruit"]

    def names(self) -> list[str]:
        return [re.sub(r"( \((long|alone)\))+$", "", line) for line in output_of(*self.runner(), "--list").splitlines()]

    def run(self, names: list[str]) -> dict[str, Outcome]:
        words: dict[str, Outcome] = {"ok": "passed", "skip": "skipped", "FAIL": "failed"}
        others = sorted(set(self.names()) - set(names))
        # All names would come near the limit of one argument, so the pattern has the shorter list.
        lookahead, listed = ("?=", names) if len(names) <= len(others) else ("?!", others)
        only = f"^({lookahead}({'|'.join(map(re.escape, listed))})$)"
        outcomes: dict[str, Outcome] = {}
        for line in shown(lines_of(*self.runner(), "--only", only, folder=self.tree)):
            if found := re.match(r"(ok|skip|FAIL) +(?:[\d.]+ s +)?(\w+: \w+(?:\[.*?\](?=$|: | \(killed))?)", line):
                outcomes[found[2]] = words[found[1]]
        return outcomes


class Discovery(Interop):
    FOLDER = "tests/discovery"


SUITES: dict[str, type[Suite]] = {kind.__name__.lower(): kind for kind in
                                  (Python, Go, Memberlist, Commands, Simulator, Outputs, Interop, Discovery)}
