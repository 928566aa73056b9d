#!/usr/bin/env python3
"""run.py takes the commands of its README, and refuses a wrong round before it starts an agent."""
import contextlib
import io
import random
import shlex
import sys
import unittest
from pathlib import Path
from unittest import mock

sys.dont_write_bytecode = True

from run import (HUB_SET, REGIONS_SET, SHORT, SHRINKING_SET, TREE_SET, draw_round, main, parse_options,  # noqa: E402
                 short_set)
from stops import main as main_of_stops  # noqa: E402


def plans_of(*words: str) -> list[str]:
    with mock.patch("sys.argv", ["run.py", *words]):
        return list(parse_options().plans)


class Options(unittest.TestCase):
    def test_the_commands_of_the_readme_are_taken(self) -> None:
        lines = Path(__file__).with_name("README.md").read_text().splitlines()
        commands = [line.strip().partition("  ")[0] for line in lines if line.startswith("    tests/chaos/run.py")]
        self.assertEqual([plans_of(*shlex.split(command)[1:]) for command in commands],
                         [[], [], ["cut:1,2 crash:3 20"], SHRINKING_SET, REGIONS_SET, HUB_SET, TREE_SET])

    def test_good_rounds_are_taken(self) -> None:
        plans = [*SHORT, "0.5", "crash:6 1", "key:1 key:2 crash:1 1"]
        plans += [draw_round(random.Random(seed), 6) for seed in range(300)]
        self.assertEqual(plans_of("bruit", "--serf", *plans), plans)

    def test_the_short_set_fits_the_smallest_cluster(self) -> None:
        self.assertEqual(plans_of("bruit", "--agents=4", *short_set(4)), short_set(4))
        self.assertEqual(short_set(5), SHORT)

    def test_wrong_rounds_are_refused(self) -> None:
        for plan in ("crsh:1 1", "crash:1", "crash:0 1", "crash:6 1", "crash 1", "crash:1,1 1", "crash:1 -1", "",
                     "crash:1 crash:1 1", "crash:1 pause:2,1 1", "ahead:1 behind:1 1", "disk:1,2 1", "disk:1 disk:2 1",
                     "slow-leave:1,2 1", "crash:1 key:2 1", "scale-plug:1 crash:2 1", "attrition:1,2,3,4 1"):
            with self.subTest(plan), contextlib.redirect_stderr(io.StringIO()) as said:
                self.assertRaises(SystemExit, plans_of, "bruit", plan)
                self.assertIn(f"the round '{plan}'", said.getvalue())

    def test_rounds_that_would_not_be_drawn_are_refused(self) -> None:
        for words in (["--rounds=2", "crash:1 1"], ["--rounds=-1"], ["--rounds=0"], ["--shrinking", "--rounds=2"],
                      ["--hub", "--rounds=2"], ["--hub", "key:1 1"], ["--tls"], ["--hub", "--tls", "--serf"],
                      ["--hub", "--tree"], ["--tree", "--rounds=2"], ["--tree", "--old"], ["--tree", "move:1 1"]):
            with self.subTest(words), contextlib.redirect_stderr(io.StringIO()):
                self.assertRaises(SystemExit, plans_of, "bruit", *words)

    def test_a_wrong_program_is_refused_before_a_folder_is_made(self) -> None:
        for path in (Path(__file__).with_name("nothing"), Path(__file__).with_name("README.md"), Path(__file__).parent):
            with (self.subTest(path), mock.patch("sys.argv", ["run.py", str(path)]),
                  mock.patch("tempfile.mkdtemp", side_effect=AssertionError("a folder was made")),
                  contextlib.redirect_stderr(io.StringIO()) as said):
                self.assertEqual(main(), 2)
                self.assertRaises(SystemExit, main_of_stops)
                self.assertEqual(said.getvalue().count("is not a program"), 2)

    def test_a_machine_without_a_compiler_is_told_so(self) -> None:
        for each in (main, main_of_stops):
            with (self.subTest(each), mock.patch("sys.argv", ["run.py", sys.executable]),
                  mock.patch("shutil.which", lambda name: name != "cc"),
                  mock.patch("subprocess.run", side_effect=FileNotFoundError),
                  contextlib.redirect_stdout(io.StringIO()) as said):
                self.assertEqual(each(), 77)
                self.assertIn("C compiler", said.getvalue())


if __name__ == "__main__":
    unittest.main()
