#!/usr/bin/env python3
"""`./check PATH` and `./check --changed` find the tests of a file.

    tests/check/test_paths.py build/release
"""
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
BUILD = os.path.abspath(sys.argv.pop(1))


def run(*command, folder=ROOT, text=""):
    return subprocess.run(command, cwd=folder, input=text, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          check=False)


def words_of(*arguments, top=ROOT, folder=None):
    done = run(sys.executable, top / "tools/tests-of", *arguments, folder=folder or top)
    assert done.returncode == 0, done.stdout
    return set(done.stdout.split())


class Paths(unittest.TestCase):
    def test_each_word_of_the_table_names_a_test(self):
        done = run(sys.executable, "tools/tests-of", "--check", BUILD)
        self.assertEqual(done.returncode, 0, done.stdout)

    def test_a_file_has_the_entry_of_its_folder_and_a_folder_those_below_it_too(self):
        self.assertNotIn("discovery:backup", words_of("src/cli/main.c"))
        self.assertIn("discovery:backup", words_of("backup/", folder=ROOT / "src/cli"))
        self.assertLess(words_of("src/cli/backup"), words_of("src/cli"))

    def test_a_test_stands_for_itself(self):
        self.assertEqual(words_of("tests/base/test_heap.c", "tests/discovery/test_dns.py", "fuzz/fuzz_dns.c"),
                         {"base/heap", "discovery:dns", "fuzz/dns"})

    def test_the_plan_builds_and_runs_just_the_named_tests(self):
        plan = run(sys.executable, "tools/tests-of", "--plan", BUILD,
                   text="fuzz/dns base/he* examples/kv determinism discovery:dns* +go sim/world/churn").stdout
        plan = dict(line.split(" ", 1) for line in plan.splitlines())
        self.assertEqual(plan.pop("targets").split(),
                         ["bruit", "test-base-heap", "determinism", "example-kv", "fuzz_dns"])
        listed = run("ctest", "--test-dir", BUILD, "-N", "-I", plan.pop("units")).stdout
        self.assertEqual({line.split()[-1] for line in listed.splitlines() if " #" in line},
                         {"base/heap", "determinism", "examples/kv", "fuzz/dns"})
        self.assertEqual(plan, {"discovery": "^(dns|dns_recorded|dns_recursors):", "long": "sim/world/churn"})

    def test_a_mistake_is_refused_before_anything_is_built(self):
        for argument, words in ("src/agent/dsn", "is no file or folder"), ("--chnged", "no argument"), ("/", "outside"):
            done = run("sh", "check", argument)
            self.assertEqual(done.returncode, 1, done.stdout)
            self.assertIn(words, done.stdout)

    def test_a_change_counts_until_it_is_pushed(self):
        scratch = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, scratch)
        origin, clone = scratch / "origin", scratch / "clone"

        def git(folder, *words):
            subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@example.com", *words], cwd=folder,
                           env={"PATH": os.environ["PATH"]}, check=True, capture_output=True)
        for folder in "tools", "tests", "a", "b":
            (origin / folder).mkdir(parents=True)
        shutil.copy(ROOT / "tools/tests-of", origin / "tools")
        (origin / "tests/folders").write_text(". +plain\na of-a\nb of-b\n  more-of-b\n")
        for name in "a/one.c", "b/two.c":
            (origin / name).write_text(name)
        for words in ["init"], ["add", "."], ["commit", "-m", "first"], ["clone", ".", clone]:
            git(origin, *words)
        self.assertEqual(words_of("--changed", top=clone), set())
        (clone / "a/new file.c").touch()
        self.assertEqual(words_of("--changed", top=clone), {"of-a"})
        for words in ["add", "."], ["commit", "-m", "second"], ["rm", "b/two.c"]:
            git(clone, *words)
        self.assertEqual(words_of("--changed", top=clone), {"of-a", "of-b", "more-of-b"})


if __name__ == "__main__":
    unittest.main()
