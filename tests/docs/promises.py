#!/usr/bin/env python3
"""Checks the table in docs/internals/promises.md against the manual and the tests. It needs no build."""
import re
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/internals/promises.md"
CONCEPTS = sorted(ROOT.glob("docs/concepts/*.md"))
EXACT_RULES = [ROOT / f"docs/reference/{name}.md"
               for name in ("verdicts", "service-rules", "owned-values", "stop-reports")]
ROW = re.compile(r"^\| \[.+?\]\((.+?)\) \| (.+) \| `(.+)` \| `(\w+)` \|$", re.MULTILINE)


def plain(text: str) -> str:
    """Without emphasis, capitals and the places where lines break."""
    return " ".join(text.replace("*", "").lower().split())


def spoken(text: str) -> str:
    """Also without the marks of links and code, which comments in C do not have."""
    return plain(re.sub(r"\[([^]]+)\]\([^)]*\)", r"\1", text).replace("`", ""))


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

    def test_each_promise_is_on_its_page(self) -> None:
        self.assertEqual([(page, words) for page, words, _, _ in self.rows
                          if plain(words) not in plain((PAGE.parent / page).read_text())], [])

    def test_the_rows_and_the_planted_bugs_are_the_same(self) -> None:
        self.assertEqual({(checker, bug) for _, _, checker, bug in self.rows}, proofs())

    def test_each_check_has_a_row(self) -> None:
        checks = set(re.findall(r"^    X\((\w+)\)", (ROOT / "src/sim/scenario/check.h").read_text(), re.MULTILINE))
        self.assertTrue(checks)
        self.assertEqual(checks - {checker for _, _, checker, _ in self.rows}, set())

    def test_each_page_of_concepts_has_a_row(self) -> None:
        listed = {(PAGE.parent / page).resolve() for page, _, _, _ in self.rows}
        self.assertEqual([path.name for path in CONCEPTS if path not in listed], ["glossary.md"])

    def test_each_bold_promise_and_each_guarantee_has_a_row(self) -> None:
        pages = "\n".join(path.read_text() for path in CONCEPTS)
        bold = re.findall(r"\n\n\*\*([^*]+)\*\*\n\n", pages)
        table = pages.partition("| guarantee | meaning |\n|---|---|\n")[2].partition("\n\n")[0]
        guarantees = [line.split(" | ")[0].lstrip("| ") for line in table.splitlines()]
        self.assertTrue(bold and guarantees)
        listed = {plain(words) for _, words, _, _ in self.rows}
        self.assertEqual([words for words in bold + guarantees if plain(words).rstrip(".") not in listed], [])

    def test_checks_quote_their_exceptions_from_the_manual(self) -> None:
        pages = [*CONCEPTS, *EXACT_RULES, *ROOT.glob("docs/operating/*.md")]
        manual = spoken(" ".join(path.read_text() for path in pages))
        sources = [*ROOT.glob("src/sim/scenario/checks/*"), ROOT / "src/sim/scenario/truth.c"]
        quotes = [(path.name, spoken(quote).rstrip(". ")) for path in sources
                  for comment in re.findall(r"/\*.*?\*/", path.read_text(), re.DOTALL)
                  for quote in re.findall(r'"([^"]+)"', comment)]
        self.assertGreater(len(quotes), 20)
        self.assertEqual([(name, quote) for name, quote in quotes if quote.count(" ") > 1 and quote not in manual], [])


if __name__ == "__main__":
    Promises.maxDiff = None
    unittest.main()
