"""What the tests of releases share: paths, a scratch folder and child processes."""
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
COMMIT = "704d50f"
RELEASED = HERE / COMMIT
RELEASED_0_2 = HERE / "f009fde"


def output_of(*command, **environment):
    """Runs a command that must succeed, and returns its standard output."""
    result = subprocess.run(command, capture_output=True, encoding="utf-8", errors="replace", timeout=1800,
                            env={**os.environ, **environment})
    assert result.returncode == 0, f"{command} ended with {result.returncode}:\n{result.stdout}{result.stderr}"
    return result.stdout


def build_unoptimised(source, *targets):
    """Builds targets of a copy of the project, and returns the build folder."""
    build = source / "build"
    output_of("cmake", "-S", source, "-B", build, "-GNinja", "-DCMAKE_BUILD_TYPE=None", "-DBRUIT_TESTS=OFF",
              "-DBRUIT_WERROR=OFF")
    output_of("cmake", "--build", build, "--target", *targets)
    return build


class Case(unittest.TestCase):
    build = None  # set by run.py

    def setUp(self):
        folder = tempfile.TemporaryDirectory(prefix="bruit-release-")
        self.addCleanup(folder.cleanup)
        self.scratch = Path(folder.name)
