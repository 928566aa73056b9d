#!/usr/bin/env python3
"""Checks the table in docs/spec/promises.md against the rules of docs/spec/ and the tests. It needs no build."""
import re
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/spec/promises.md"
ROW = re.compile(r"^\| \[([A-Z]\d+)\]\(([\w-]+\.md)\) \| `([\w/]+)` \| (.+) \|$", re.MULTILINE)


def rules() -> list[tuple[str, str]]:
    """Each numbered rule with its page."""
    return [(number, path.name) for path in sorted(ROOT.glob("docs/spec/*.md"))
            for number in re.findall(r"^- \*\*([A-Z]+\d+)\.\*\* ", path.read_text(), re.MULTILINE)]


def proofs() -> set[tuple[str, str]]:
    """Each checker with each bug that a test makes it find."""
    found = set()
    for path in ROOT.glob("tests/**/test_*.c"):
        text = path.read_text()
        prefix = "state/" if path.parent == ROOT / "tests/sim/state" else ""
        calls = re.findall(r'expect_found(?:_among)?\(([A-Z_]+), "(\w+)"', text)
        found |= {(prefix + check, bug) for bug, check in calls}
        found |= {("topics", bug) for bug in re.findall(r"expect_found_in_topics\(([A-Z_]+),", text)}
        found |= {(test, bug) for bug, test in re.findall(r"expect_test_finds\(([A-Z_]+),\s+(\w+),", text)}
        if path.name == "test_truth_bugs.c":
            found |= {(check, bug) for bug, check in re.findall(r'^    {([A-Z_]+), "(\w+)",', text, re.MULTILINE)}
    return found


class Promises(unittest.TestCase):
    rows = ROW.findall(PAGE.read_text())

    def test_each_line_of_the_table_is_a_row(self) -> None:
        self.assertEqual(len(self.rows), PAGE.read_text().partition("\n## ")[0].count("\n| ") - 1)

    def test_no_two_rules_have_one_number(self) -> None:
        numbers = [number for number, _ in rules()]
        self.assertEqual([number for number in numbers if numbers.count(number) > 1], [])

    def test_each_row_names_a_rule_and_its_page(self) -> None:
        self.assertEqual({(number, page) for number, page, _, _ in self.rows} - set(rules()), set())

    def test_the_rows_and_the_planted_bugs_are_the_same(self) -> None:
        listed = {(checker, bug) for _, _, checker, bugs in self.rows for bug in re.findall(r"`(\w+)`", bugs)}
        self.assertEqual(listed, proofs())

    def test_each_check_has_a_row(self) -> None:
        checks = set(re.findall(r"^    X\((\w+)\)", (ROOT / "src/sim/scenario/check.h").read_text(), re.MULTILINE))
        self.assertTrue(checks)
        self.assertEqual(checks - {checker for _, _, checker, _ in self.rows}, set())

    def test_each_invariant_and_each_rule_of_convergence_and_time_has_a_row(self) -> None:
        promised = {number for number, page in rules() if page == "contract.md" and not number.startswith("G")}
        self.assertTrue(promised)
        self.assertEqual(promised - {number for number, _, _, _ in self.rows}, set())


if __name__ == "__main__":
    Promises.maxDiff = None
    unittest.main()
