"""Finds pages of the guide and releases of the changelog that are too long. Words are counted as by `wc -w`."""
from collections.abc import Iterator
from pathlib import Path

GUIDE = ("README.md", "docs/*.md", "docs/concepts/*.md", "docs/operating/*.md", "docs/library/*.md",
         "docs/simulator/*.md")
PAGE_WORDS_MAX = 1800
RELEASE_WORDS_MAX = 600


def length_warnings(root: Path) -> Iterator[str]:
    for page in sorted(page for pattern in GUIDE for page in root.glob(pattern)):
        words = len(page.read_text().split())
        if words > PAGE_WORDS_MAX:
            yield (f"{page.relative_to(root)}: warning: {words:,} words, more than {PAGE_WORDS_MAX:,}. "
                   "Move a subject to docs/reference/ or to a page of its own.")
    for release in (root / "CHANGELOG.md").read_text().split("\n## ")[1:]:
        heading, _, text = release.partition("\n")
        words = sum(len(line.split()) for line in text.splitlines() if not line.startswith("|"))
        if words > RELEASE_WORDS_MAX:
            yield (f"CHANGELOG.md: warning: {heading} has {words:,} words beside its table of upgrade steps, "
                   f"more than {RELEASE_WORDS_MAX:,}. Keep only what a user could notice.")
