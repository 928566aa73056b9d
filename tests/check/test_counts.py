#!/usr/bin/env python3
"""./check loses no failure, and names what it skipped or tried twice. It runs in a scratch tree, with steps of ours."""
import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
AMONG_AGENTS = """
import os, subprocess
from harness import becomes, cluster, discovery, same
@discovery({options})
def test_it(lab):
    if not os.path.exists("ran"):
        open("ran", "w").close()
        {first_run}
"""


class Case(unittest.TestCase):
    def setUp(self):
        self.top = Path(tempfile.mkdtemp(" with blank"))
        self.addCleanup(shutil.rmtree, self.top)
        shutil.copy(ROOT / "check", self.top)
        shutil.copytree(ROOT / "tools/check", self.top / "tools/check")
        self.write("tools/needs", "")

    def write(self, path, text):
        (self.top / path).parent.mkdir(parents=True, exist_ok=True)
        (self.top / path).write_text(text)

    def check(self, steps, counts, *arguments, second_time="none"):
        """Returns the output, whose ending and exit code must fit the counts."""
        self.write("tools/check/steps.cmake", "set(part rules)\n" + steps + "\n")
        self.write("tools/check/long.cmake", "")
        done = subprocess.run(["sh", self.top / "check", *arguments], env={**os.environ, "CI": ""}, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        ending = [f"Passed only the second time: {second_time}", f"{counts[0]} passed, {counts[1]} failed"]
        self.assertEqual((done.stdout.splitlines()[-2:], done.returncode), (ending, min(counts[1], 1)), done.stdout)
        return done.stdout


class Steps(Case):
    def test_each_counts_once_also_aside(self):
        said = self.check('each(plain exit "0, 1, 77")\neach(plain "sh -c" "true, false" ASIDE)', (2, 2))
        self.assertIn("Skipped: rules: exit 77", said)
        self.assertIn("Failed: rules: exit 1: see build/check/rules-exit-1.log", said)

    def test_a_failed_build_is_shown_and_stops_what_needs_it(self):
        said = self.check('step("" build "echo it is $((6 * 7)); false")\nset(builds build)\nstep(plain a true)',
                          (0, 1))
        self.assertIn("it is 42", said)

    def test_what_never_counted_is_a_failure(self):
        self.check('step(plain killed "kill -9 $PPID")\nstep(plain good true)', (1, 1))
        self.check("no_such_command()", (0, 1))
        self.check("step(ci elsewhere true)", (0, 1))
        self.write("tools/needs", "exit 1")
        self.check("step(plain good true)", (0, 1))

    def test_a_runner_counts_its_tests_unless_it_crashes(self):
        for command, counts in (("echo 7 passed, 0 failed", (7, 0)), ("echo 7 passed, 2 failed", (7, 2)),
                                ("echo 7 passed, 0 failed; exit 3", (7, 1)), ("true", (0, 1)), ("kill $$", (0, 1))):
            self.check(f'step(plain runner "{command}" MANY)', counts)

    def test_parts_keep_their_order_and_get_what_they_need(self):
        steps = """step("" tool "echo tool >>order")
            foreach(part rules units lint ports)
                step(all ${part} "echo ${part} >>order")
            endforeach()
            set(part ports)
            step(all last "echo last >>order" NEEDS tool)"""
        self.check(steps, (4, 0), "--all", "--from", "lint")
        self.check(steps, (1, 0), "--all", "units")
        self.assertEqual((self.top / "order").read_text().split(), ["tool", "lint", "ports", "last", "units"])


class SecondTries(Case):
    """A test fails once and then passes. Only agents that were late earn it a second try."""

    def test_no_unit_test_gets_one(self):
        self.write("build/dev/CTestTestfile.cmake", """
            add_test(good echo "[  SKIPPED ] test_of_root")
            add_test(wrong sh -c "[ -e wrong ] || ! touch wrong")
            add_test(hang sh -c "[ -e hang ] || { touch hang; exec sleep 60; }")
            set_tests_properties(hang PROPERTIES TIMEOUT 1)""")
        self.assertIn("Skipped: test_of_root", self.check('units(plain some dev "" "")', (1, 2)))
        self.check('units(plain some dev "" "-R good")', (1, 0))
        self.check('units(plain some dev "" "-R none")', (0, 1))

    def among_agents(self, first_run, counts, options="", **ending):
        """The agent never listens."""
        (self.top / "ran").unlink(missing_ok=True)
        self.write("tests/sample/test_any.py", AMONG_AGENTS.format(options=options, first_run=first_run))
        said = self.check('agents(plain sample sample INTEROP_PATIENCE=0.05 "")', counts, **ending)
        self.assertTrue((self.top / "ran").exists(), said)

    def test_among_agents(self):
        self.write("build/release/bruit", "#!/bin/sh\nexec sleep 60\n")
        (self.top / "build/release/bruit").chmod(0o755)
        for name in "run.py", "harness.py":
            self.write(f"tests/sample/{name}", (ROOT / "tests/discovery" / name).read_text())
        for name in "interop", "rig":
            (self.top / "tests" / name).symlink_to(ROOT / "tests" / name)
        self.among_agents("cluster(lab, 2)", (1, 0), second_time="any: test_it")
        self.among_agents("cluster(lab, 2)", (0, 1), "once=True")
        self.among_agents('same("red", "green")', (0, 1))
        self.among_agents('becomes(lambda: None, "a value that was accepted", 1)', (0, 1))
        self.among_agents('subprocess.run(["sleep", "60"], timeout=0.05)', (0, 1))
        self.among_agents('subprocess.run(["sleep", "60"])', (0, 1), "seconds_max=40")


if __name__ == "__main__":
    unittest.main()
