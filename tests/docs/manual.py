"""The commands in the manual's pages, for the tests that follow them."""
import re
import shlex
import textwrap
from pathlib import Path
from typing import NamedTuple

DOCS = Path(__file__).resolve().parents[2] / "docs"


def path_of(page: str) -> str:
    """A page without a folder is in operating/."""
    return page if "/" in page else "operating/" + page


def sections_of(page: str, *headings: str) -> set[tuple[str, str]]:
    return {(path_of(page), heading) for heading in headings}


# What each trial of tests/surroundings must follow. It fails unless it has read all of these.
TRIAL_SECTIONS = {
    "systemd": sections_of("upgrade.md", "Upgrade", "Roll back") |
               sections_of("processes.md", "Under systemd", "PID files") |
               sections_of("security.md", "After a host is stolen or broken into"),
    "production": sections_of("production.md", "Start the cluster", "Give a team a token", "Back up", "Alerts",
                              "Withdraw a token", "After a host is stolen"),
    "groups": sections_of("groups.md", "Invite a group of hosts", "With cloud-init", "With Ansible", "Replace a group"),
    "new-ca": sections_of("certificates.md", "Change the CA"),
    "wrapper": sections_of("processes.md", "Under systemd"),
    "backups": sections_of("production.md", "Back up"),
    "chart": sections_of("kubernetes.md", "As a dependency"),
    "tarball": sections_of("install.md", "The static program"),
    "compose": sections_of("install.md", "Container", "Compose", "In the place of Consul's image") |
               sections_of("processes.md", "In a container"),
    "kubernetes": sections_of("kubernetes.md", "Install", "Use it", "Upgrade", "Change a secret", "Tokens",
                              "The gossip key") |
                  sections_of("reference/chart.md", "From the manifests to Helm"),
    "certificates": sections_of("reference/chart.md", "Switch certificates on", "Renew and revoke",
                                "Invite the nodes as a group"),
}
sections_read: set[tuple[str, str]] = set()

# News needs a moment to reach another host, so a command that is to print something gets several tries.
PRINTS = """
prints() {
    for _ in $(seq 300); do
        output=$(eval "$2") && case $output in *"$1"*) return ;; esac
        sleep 0.1
    done
    echo "'$2' did not print '$1', but: $output"
    return 1
}
"""
BLOCK = re.compile(r"^```(\w*)\n(.*?)^```|^\n((?: {4}[^\n]*\n)+)|^#+ ([^\n]*)", re.DOTALL | re.MULTILINE)


class Block(NamedTuple):
    heading: str    # of its section
    language: str   # empty for an indented block
    text: str


def blocks_of(page: str) -> list[Block]:
    blocks, heading = [], ""
    for match in BLOCK.finditer((DOCS / page).read_text()):
        if match[4] is not None:
            heading = match[4]
        else:
            blocks.append(Block(heading, match[1] or "", match[2] or textwrap.dedent(match[3])))
    return blocks


def shell_blocks(page: str) -> list[str]:
    """All blocks of the page that are marked as `sh`."""
    return [block.text for block in blocks_of(page) if block.language == "sh"]


def section_blocks(page: str, heading: str) -> list[str]:
    """All blocks from this heading to the next one, also the indented ones and those in other languages."""
    blocks = [block.text for block in blocks_of(page) if block.heading == heading]
    assert blocks, f"{page} has no block under the heading '{heading}'"
    sections_read.add((page, heading))
    return blocks


def only_block(page: str, heading: str) -> str:
    """Fails if the section gets a second block, which nobody would run."""
    [block] = section_blocks(page, heading)
    return block


def inline_codes(page: str) -> list[str]:
    """All code within the sentences and tables of the page, as the reader sees it."""
    prose = re.sub(r"^```.*?^```", "", (DOCS / page).read_text(), flags=re.DOTALL | re.MULTILINE)
    return [" ".join(code.split()).replace("\\|", "|") for code in re.findall(r"`([^`]+)`", prose)]


def inline_code(page: str, start: str) -> str:
    """The code within a sentence or a table that is these words, or else the first that begins with them.

    sentences.py looks for the calls of this function, so each argument is a text, or the name of one.
    """
    codes = [code for code in inline_codes(page) if code.startswith(start)]
    assert codes, f"{page} has no code that begins with '{start}'"
    return start if start in codes else codes[0]


def place_of(block: str) -> str | None:
    """The HOST of a first line `# on HOST`, which may be "each host"."""
    place = re.match(r"# on (.*)", block)
    return place[1] if place else None


def script_of(block: str) -> str:
    """A script for `sh -e` in which a command that ends in `# prints TEXT` must print that text."""
    return PRINTS + re.sub(r"^(\S.*?) +# prints (.*)$",
                           lambda line: f"prints {shlex.quote(line[2])} {shlex.quote(line[1])}",
                           block, flags=re.MULTILINE)
