"""The commands in the manual's pages, for the tests that follow them."""
import re
import shlex
import textwrap
from pathlib import Path

DOCS = Path(__file__).resolve().parents[2] / "docs"

# News needs a moment to reach another host, so a command that is to print something gets several tries.
PRINTS = """
prints() {
    for _ in $(seq 100); do
        output=$(eval "$2") && case $output in *"$1"*) return ;; esac
        sleep 0.1
    done
    echo "'$2' did not print '$1', but: $output"
    return 1
}
"""
BLOCK = re.compile(r"^```(\w*)\n(.*?)^```|^\n((?: {4}[^\n]*\n)+)|^#+ ([^\n]*)", re.DOTALL | re.MULTILINE)


def shell_blocks(page: str) -> list[str]:
    """All blocks of the page that are marked as `sh`."""
    return [match[2] for match in BLOCK.finditer((DOCS / page).read_text()) if match[1] == "sh"]


def section_blocks(page: str, heading: str) -> list[str]:
    """All blocks from this heading to the next one, also the indented ones and those in other languages."""
    blocks, section = [], ""
    for match in BLOCK.finditer((DOCS / page).read_text()):
        if match[4] is not None:
            section = match[4]
        elif section == heading:
            blocks.append(match[2] or textwrap.dedent(match[3]))
    assert blocks, f"{page} has no block under the heading '{heading}'"
    return blocks


def place_of(block: str) -> str | None:
    """The HOST of a first line `# on HOST`, which may be "each host"."""
    place = re.match(r"# on (.*)", block)
    return place[1] if place else None


def script_of(block: str) -> str:
    """A script for `sh -e` in which a command that ends in `# prints TEXT` must print that text."""
    return PRINTS + re.sub(r"^(\S.*?) +# prints (.*)$",
                           lambda line: f"prints {shlex.quote(line[2])} {shlex.quote(line[1])}",
                           block, flags=re.MULTILINE)
