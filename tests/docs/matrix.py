#!/usr/bin/env python3
"""Each cell of docs/reference/features.md has a row in bench/rows, or a reason why it has none. It needs no build."""
import sys
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "bench"), str(ROOT / "tests")]
import gaps  # noqa: E402
from rows import ROWS, UNTIMED  # noqa: E402

INTERFACES = "C", "thread", "Python", "Go", "command", "HTTP"


def cells_of_page() -> set[tuple[str, str]]:
    lines = [line for line in (ROOT / "docs/reference/features.md").read_text().splitlines() if line.startswith("| ")]
    rows = [[cell.strip() for cell in line.split("|")[1:-1]] for line in lines[1:]]
    return {(feature, interface) for feature, *cells in rows
            for interface, cell in zip(INTERFACES, cells, strict=True) if not cell.startswith("no (")}


CELLS = cells_of_page()
TIMED = {(feature, interface) for row in ROWS for feature in row.features.split("; ")
         for interfaces in row.ours for interface in interfaces.split(", ")}
EXCUSED = {(feature, interface) for feature, (interfaces, _) in UNTIMED.items()
           for interface in interfaces or INTERFACES}


class Matrix(unittest.TestCase):
    def test_each_cell_has_a_row_or_a_reason(self) -> None:
        self.assertEqual(sorted(CELLS - TIMED - EXCUSED), [], "add rows to bench/rows: see bench/README.md")

    def test_no_reason_stands_beside_a_row(self) -> None:
        self.assertEqual(TIMED & EXCUSED, set())

    def test_rows_and_reasons_name_features_of_the_page(self) -> None:
        self.assertEqual({feature for feature, _ in TIMED | EXCUSED} - {feature for feature, _ in CELLS}, set())

    def test_rows_have_distinct_names(self) -> None:
        self.assertEqual(len({row.what for row in ROWS}), len(ROWS))

    def test_each_goal_names_a_measure_a_peer_or_a_row(self) -> None:
        """The table of goals would silently lack any other."""
        for row in ROWS:
            known = {"growth", "ms", gaps.DNS_WAIT, *(peer.name or peer.kind for peer in row.peers),
                     *(other.what for other in ROWS if other.ours.keys() >= row.ours.keys())}
            self.assertLessEqual(set(row.goals), known, row.what)


if __name__ == "__main__":
    unittest.main()
