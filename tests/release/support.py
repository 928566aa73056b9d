"""What the tests of releases share: the table of releases, a scratch folder and child processes."""
import atexit
import functools
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
sys.path.append(str(HERE.parent))  # for the rig
# What docs/operating/upgrade.md tells users of the last release to set, if they rely on its defaults.
UPGRADE_STEPS = {"BRUIT_OPEN_TO": "0.0.0.0/0,::/0", "BRUIT_IN_MEMORY": "1"}


@dataclass(frozen=True)
class Release:
    version: str
    commit: str
    killed: str  # when the agent that wrote stored/ was killed

    @property
    def record(self) -> Path:
        return HERE / self.commit

    @property
    def tree(self) -> Path:
        """The folder with the release's include/ and examples/."""
        return from_history(self.commit, "include", "examples")

    @property
    def stored_at(self) -> float:
        return datetime.fromisoformat(self.killed + "+00:00").timestamp()


RELEASES = [
    Release("0.1", "704d50f", "2026-12-23T08:35"),
    Release("0.2", "f009fde", "2026-12-25T21:33"),
    Release("0.3", "4d32ae8", "2026-12-26T19:55"),
    Release("0.4", "566faf6", "2027-01-01T13:19"),
    Release("0.5", "cf2d820", "2027-01-02T16:18"),
    Release("0.6", "fc7c1bd", "2027-01-04T04:38"),
    Release("0.7", "895d1e2", "2027-01-05T10:29"),
]
LAST = RELEASES[-1]  # only its programs run; of the others, the stored data is tested
LAST_SOURCE = ROOT / "build/released" / LAST.commit


def since(version: str) -> list[Release]:
    return RELEASES[[release.version for release in RELEASES].index(version):]


def having(path: str) -> list[Release]:
    """The releases whose record has this file or folder."""
    return [release for release in RELEASES if (release.record / path).exists()]


def output_of(*command, **environment):
    """Runs a command that must succeed, and returns its standard output."""
    result = subprocess.run(command, capture_output=True, encoding="utf-8", errors="replace", timeout=1800,
                            env={**os.environ, **environment})
    assert result.returncode == 0, f"{command} ended with {result.returncode}:\n{result.stdout}{result.stderr}"
    return result.stdout


@functools.cache
def from_history(commit: str, *paths: str) -> Path:
    """A folder with these paths of a commit, or all. It lasts until the tests end."""
    try:
        archive = subprocess.run(["git", "-C", ROOT, "archive", commit, *paths], capture_output=True, check=True)
    except (FileNotFoundError, subprocess.CalledProcessError):
        reason = f"git has no commit {commit}: use a full clone, or run `git fetch --unshallow`"
        raise (AssertionError if Case.requires_history else unittest.SkipTest)(reason) from None
    folder = Path(tempfile.mkdtemp(prefix=f"bruit-{commit}-"))
    atexit.register(shutil.rmtree, folder)
    subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)
    return folder


def build_unoptimised(source, *targets):
    """Builds targets of a copy of the project, and returns the build folder."""
    build = source / "build"
    output_of("cmake", "-S", source, "-B", build, "-GNinja", "-DCMAKE_BUILD_TYPE=None", "-DBRUIT_TESTS=OFF",
              "-DBRUIT_WERROR=OFF")
    output_of("cmake", "--build", build, "--target", *targets)
    return build


def last_source() -> Path:
    """The sources of the last release, which are taken once from git's history."""
    if not (LAST_SOURCE / "CMakeLists.txt").exists():
        shutil.copytree(from_history(LAST.commit), LAST_SOURCE, symlinks=True, dirs_exist_ok=True)
    return LAST_SOURCE


def last_program() -> Path:
    """The last release's `bruit`: that of BRUIT_RELEASED, or one that is built once from git's history."""
    program = Path(os.environ.get("BRUIT_RELEASED", LAST_SOURCE / "build/bruit")).resolve()
    if "BRUIT_RELEASED" not in os.environ and not program.exists():
        build_unoptimised(last_source(), "bruit")
    assert f"{LAST.version}.0" in output_of(program, "version"), f"{program} is not release {LAST.version}"
    return program


def python_of_today() -> Path:
    python = Path(os.environ.get("BRUIT_PYTHON", ROOT / "build/python/venv/bin/python"))
    if not python.exists():
        raise unittest.SkipTest("run `sh tools/test-python install`, or set BRUIT_PYTHON to a Python with the package")
    return python


class Case(unittest.TestCase):
    """run.py runs each test once for each of the class's `releases`."""

    releases = [LAST]
    build = None  # set by run.py
    requires_history = False  # with --long, a test that lacks git's history fails instead of being skipped

    def __init__(self, method: str, release: Release) -> None:
        super().__init__(method)
        self.release, self.record = release, release.record

    def __str__(self) -> str:
        return f"{self.id()} [{self.release.version}]"

    def shortDescription(self) -> None:
        return None

    def setUp(self):
        folder = tempfile.TemporaryDirectory(prefix="bruit-release-")
        self.addCleanup(folder.cleanup)
        self.scratch = Path(folder.name)
