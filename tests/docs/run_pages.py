#!/usr/bin/env python3
"""Runs the `sh` blocks of the manual's start and operating pages on three hosts: run_pages.py BRUIT [OPTION].

A block runs on web1, unless its first line is `# on HOST` or `# on each host`. Each command must succeed, and one that
ends in `# prints TEXT` must print that text. The script `systemctl` beside this file sends the signals of the unit.
The test fails if an operating page has a block, or a command within a sentence or table, that no test runs.

    --long          also follows the sections of sections.py, and of the files that add to it
    --only=WORDS    runs start.md, and then only those sections that have these words in their page or heading
"""
import os
import shlex
import subprocess
import sys
import tempfile
import traceback
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[1]))

import ca_change  # noqa: E402, F401  (adds to FOLLOWERS)
import everyday  # noqa: E402, F401
import host_changes  # noqa: E402, F401
import other_stores  # noqa: E402, F401
import recovery  # noqa: E402, F401
import revocations  # noqa: E402, F401
import tokens  # noqa: E402, F401
from hosts import Lan  # noqa: E402
from manual import DOCS, TRIAL_SECTIONS, blocks_of, sections_of, shell_blocks  # noqa: E402
from rig.waiting import Skip  # noqa: E402
from sections import FOLLOWERS  # noqa: E402
from sentences import find_untested_commands  # noqa: E402

HERE = Path(__file__).resolve().parent
CLIENTS = DOCS.parent / "build/clients/bin"    # tools/clients puts Prometheus, Consul and others there
# Each page works on the cluster that the pages before it have left.
PAGES = ["start.md", "operating/configure.md", "concepts/events.md", "operating/troubleshooting.md",
         "operating/security.md", "operating/upgrade.md", "operating/certificates.md", "reference/certificates.md"]
LONG_PAGES = ["operating/backup.md", "reference/backups.md"]    # each leave of an agent takes seconds
# These pages of the reference have the operator's rare procedures, which are tested like those of the guide.
PROCEDURE_PAGES = ["reference/backups.md", "reference/certificates.md", "reference/chart.md",
                   "reference/consul-agent.md", "reference/large-clusters.md", "reference/packages.md"]
OPERATING_PAGES = sorted(str(path.relative_to(DOCS)) for path in DOCS.glob("operating/*.md")) + PROCEDURE_PAGES
# This block shows a report about a real Consul, with which tests/discovery/test_move.py compares it.
PREFLIGHT = ("operating/from-consul.md", "Is it for your cluster?")
# tests/discovery/test_resolvers.py follows these.
RESOLVERS = sections_of("dns.md", "The agent", "systemd-resolved", "dnsmasq", "CoreDNS", "Try it")
# The PID namespace ends all agents with the test.
ISOLATED = ["unshare", "--map-root-user", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]


def run_page(page: str, network: Lan) -> None:
    blocks = shell_blocks(page)
    assert blocks, f"{page} has no commands"
    print(f"--- {page}", flush=True)
    network.follow(*blocks)


def run_sections(network: Lan, words: str) -> None:
    chosen = [(page, heading) for page, heading in FOLLOWERS if words in f"{page}, {heading}"]
    assert chosen, f"no section has '{words}' in its page or heading"
    for page, heading in chosen:
        print(f"--- {page}, {heading}", flush=True)
        blocks = [block.text for block in blocks_of(page) if block.heading == heading]
        try:
            FOLLOWERS[page, heading](network, *blocks)
        except Skip as reason:
            print(f"[  SKIPPED ] {heading}: {reason}")
        for host in network.hosts:
            host.close_terminals()


def find_untested_sections() -> list[str]:
    followed = {PREFLIGHT, *RESOLVERS, *FOLLOWERS,
                *(section for sections in TRIAL_SECTIONS.values() for section in sections)}
    return [f"{page}, {block.heading}" for page in OPERATING_PAGES for block in blocks_of(page)
            if (page, block.heading) not in followed and block.language != "console"    # outputs.py runs those
            and not (block.language == "sh" and page in PAGES + LONG_PAGES)]


def run_pages(bruit: Path, top: Path) -> int:
    (top / "bin").mkdir()
    (top / "bin/bruit").symlink_to(bruit)
    os.environ["PATH"] = f"{top}/bin:{HERE}:{CLIENTS}:{os.environ['PATH']}"
    network = Lan(top)
    for _ in range(3):
        network.new_host()
    option, _, words = "".join(sys.argv[2:]).partition("=")
    try:
        for page in {"": PAGES, "--long": PAGES + LONG_PAGES, "--only": PAGES[:1]}[option]:
            run_page(page, network)
        if option:
            run_sections(network, words)
    except (subprocess.SubprocessError, AssertionError):
        for log in sorted(top.rglob("web*/log*")):
            print(f"--- log of {log.parent.relative_to(top)}:\n{log.read_text()}")
        traceback.print_exc()
        return 1
    return 0


def main() -> int:
    os.environ.pop("BRUIT_IN_MEMORY", None)  # a reader has not set it
    if os.getpid() == 1:
        with tempfile.TemporaryDirectory() as top:
            return run_pages(Path(sys.argv[1]).resolve(), Path(top))
    if untested := find_untested_sections():
        print("No test runs a block of these sections. Add them to sections.py, or to a trial:", *untested, sep="\n")
        return 1
    if untested := find_untested_commands(OPERATING_PAGES):
        print("No test runs these commands. Let one take them with inline_code(); see sentences.py:", *untested,
              sep="\n")
        return 1
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    trial = f"{shlex.join(ISOLATED)} sh -c 'ip link add switch type bridge && ip link add type veth'"
    if subprocess.run(["sh", "-c", trial], check=False).returncode != 0:
        print("[  SKIPPED ] test_pages: this system allows no namespaces with a bridge")
        return 0
    return subprocess.run([*ISOLATED, sys.executable, *sys.argv], check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
