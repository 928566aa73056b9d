"""Checks the links and anchors of all Markdown files by the rule of tools/tidy, without its slow rules for C."""
import runpy
from pathlib import Path


def broken_links(root: Path) -> list[str]:
    tidy = runpy.run_path(str(root / "tools/tidy"))
    findings = tidy["Findings"]()
    pages = [path for path in tidy["project_files"](root) if path.endswith(".md")]
    linked: set[str] = set()
    for page in pages:
        tidy["check_links"](root, page, (root / page).read_text(), linked, findings)
    return [*(f"{page}:{line}: {text}" for page, line, _, text in findings.lines),
            *(f"{page}: no other page leads here" for page in pages if page.startswith("docs/") and page not in linked)]
