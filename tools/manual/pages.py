"""Copies the manual for MkDocs, together with the files of the repository that it links to."""
import os
import re
import shutil
from pathlib import Path

from headers import header_page

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
HEADERS = ROOT / "include/bruit"
NOT_SEARCHED = "---\nsearch: {exclude: true}\n---\n"
IMAGES = (".png", ".gif", ".svg")
# Code comes first, so that brackets inside it are not taken for a link.
CODE_OR_LINK = re.compile(r"^```.*?^```|`[^`\n]*`|\]\((?![a-z]+:|#)([^)\s#]+)", re.DOTALL | re.MULTILINE)


def place_of(source: Path) -> Path:
    """Where a file or folder of the repository is among the pages of the site."""
    if source.is_relative_to(DOCS):
        return source.relative_to(DOCS)
    if source.parent == HEADERS:
        return Path("reference/c") / f"{source.stem}.md"
    # MkDocs leaves out names that begin with a dot.
    place = Path("source", *(part.lstrip(".") for part in source.relative_to(ROOT).parts))
    return place if source.suffix in (".md", *IMAGES) else place.with_name(f"{place.name}.md")


def adapt_markdown(text: str) -> str:
    """Python-Markdown wants four spaces below an item of a list, and no escape for a bar in the code of a table."""
    lines, indent = [], 0
    for line in text.splitlines():
        item = re.match(r"(\d+\.|-) ", line)
        if item or line[:1].strip():
            indent = item.end() if item else 0
        if indent and line.startswith(" " * indent):
            lines.append("    " + line[indent:])
        elif line.startswith("|"):
            lines.append(re.sub(r"`[^`]*`", lambda code: code[0].replace("\\|", "|"), line))
        else:
            lines.append(line)
    return "\n".join(lines) + "\n"


def source_page(source: Path) -> str:
    title = f"{NOT_SEARCHED}# `{source.relative_to(ROOT)}`\n\n"
    if source.is_dir():
        return title + "".join(f"- [`{file.name}`]({source.name}/{file.name})\n"
                               for file in sorted(source.iterdir()) if file.is_file())
    return f"{title}````````{source.suffix[1:]}\n{source.read_text()}\n````````\n"


def relink(source: Path, text: str, linked: list[Path]) -> str:
    """Points the links of a page at places in the site, and appends their files to `linked`."""
    def replace(match: re.Match[str]) -> str:
        if match[1] is None:
            return match[0]
        target = Path(os.path.normpath(source.parent / match[1]))
        if (target / "README.md").exists():
            target /= "README.md"
        if not target.exists():
            raise SystemExit(f"{source.relative_to(ROOT)} links to {match[1]}, which does not exist.")
        linked.append(target)
        return "](" + os.path.relpath(place_of(target), place_of(source).parent)
    return CODE_OR_LINK.sub(replace, text)


def copy_pages(folder: Path) -> None:
    waiting = [*DOCS.rglob("*.md"), *HEADERS.glob("*.h")]
    while waiting:
        source = waiting.pop()
        target = folder / place_of(source)
        if target.exists():
            continue
        target.parent.mkdir(parents=True, exist_ok=True)
        if source.suffix in IMAGES:
            shutil.copy(source, target)
        elif source.parent == HEADERS:
            target.write_text(header_page(source.name, source.read_text()))
        elif source.suffix == ".md":
            head = NOT_SEARCHED if source.is_relative_to(DOCS / "spec") else ""
            target.write_text(head + relink(source, adapt_markdown(source.read_text()), waiting))
        elif source.is_dir():
            target.write_text(relink(source, source_page(source), waiting))
        else:
            target.write_text(source_page(source))


def navigation() -> list[object]:
    """A section for each heading of docs/README.md, with the pages of its own folder in the order of their links."""
    sections: dict[str, list[object]] = {}
    seen = set()
    for section in (DOCS / "README.md").read_text().split("\n## ")[1:]:
        heading = section.partition("\n")[0]
        entries = sections[heading] = []
        for title, page in re.findall(r"\[([^]]+)\]\(([\w/-]+\.md)\)", section):
            if page not in seen and Path(page).parts[0] in (heading.lower(), page):
                seen.add(page)
                entries.append({title[0].upper() + title[1:]: page})
    sections["Simulator"].append({"Run it here": "simulator/page/index.html"})
    sections["Reference"].append({"C headers": [{header.name: str(place_of(header))}
                                                for header in sorted(HEADERS.glob("*.h"))]})
    return [{"Home": "README.md"}, *({title: entries} for title, entries in sections.items() if entries),
            {"Specification": "spec/README.md"}]
