#!/usr/bin/env python3
"""Runs the `sh` blocks of the manual's start and operating pages on three hosts: run_pages.py BRUIT [--long].

Each host has a network namespace, a host name and a folder that stands for /etc/bruit and /var/lib/bruit. A block runs
on web1, unless its first line is `# on HOST` or `# on each host`. Each command must succeed, and one that ends in
`# prints TEXT` must print that text. The script `systemctl` beside this file sends the signals of the unit.
"""
import os
import re
import shlex
import subprocess
import sys
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True

from manual import place_of, script_of, shell_blocks  # noqa: E402

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
# Each page works on the cluster that the pages before it have left.
PAGES = ["start.md", "operating/configure.md", "concepts/events-and-queries.md", "operating/troubleshooting.md",
         "operating/security.md", "operating/upgrade.md"]
LONG_PAGES = ["operating/backup.md"]    # each leave of an agent takes seconds
PACKAGED_SETTINGS = ROOT / "packaging/systemd/agent.json"
HOSTS = ["web1", "web2", "web3"]
# The PID namespace ends all agents with the test.
ISOLATED = ["unshare", "--map-root-user", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
SUDO = 'sudo() { "$@"; }'


class Host:
    def __init__(self, name: str, number: int, top: Path) -> None:
        self.name = name
        self.folder = top / name
        (self.folder / "etc/bruit").mkdir(parents=True)
        (self.folder / "etc/bruit/agent.json").write_text(self.localize(PACKAGED_SETTINGS.read_text()))
        self.holder = subprocess.Popen(["unshare", "--net", "--uts", "sh", "-c", "echo; exec sleep 600"],
                                       stdout=subprocess.PIPE)
        assert self.holder.stdout is not None
        self.holder.stdout.readline()
        run_shell(f"ip link add {name} type veth peer name eth0 netns {self.holder.pid}; "
                  f"ip link set {name} master switch up")
        self.run(f"hostname {name}; ip link set lo up; ip addr add 10.0.0.{number}/24 dev eth0; ip link set eth0 up")

    def localize(self, text: str) -> str:
        """The test has one user. Files that a page writes for all hosts get a path from the working directory."""
        text = re.sub(r" -[og] bruit\b", "", text).replace('"/var/lib/bruit', '"../bruit')
        return re.sub(r"/etc/bruit|/var/lib/bruit", lambda path: f"{self.folder}{path[0]}", text)

    def run(self, script: str) -> None:
        script = SUDO + script_of(self.localize(script))
        subprocess.run(["nsenter", "--target", str(self.holder.pid), "--net", "--uts", "sh", "-ec", script],
                       cwd=self.folder.parent, env={**os.environ, "HOST_ROOT": str(self.folder)}, check=True,
                       stdin=subprocess.DEVNULL, timeout=120)


def run_shell(script: str) -> None:
    subprocess.run(["sh", "-ec", script], check=True)


def run_page(page: str, hosts: list[Host]) -> None:
    blocks = shell_blocks(page)
    assert blocks, f"{page} has no commands"
    for block in blocks:
        where = place_of(block) or HOSTS[0]
        chosen = [host for host in hosts if where in (host.name, "each host")]
        assert chosen, f"{page}: there is no host {where}"
        for host in chosen:
            print(f"--- {page}, on {host.name}:\n{block}", flush=True)
            host.run(block)


def run_pages(bruit: Path, top: Path) -> int:
    (top / "bin").mkdir()
    (top / "bin/bruit").symlink_to(bruit)
    os.environ["PATH"] = f"{top}/bin:{HERE}:{os.environ['PATH']}"
    run_shell("ip link add switch type bridge; ip link set switch up")
    hosts = [Host(name, number, top) for number, name in enumerate(HOSTS, 1)]
    try:
        for page in PAGES + (LONG_PAGES if "--long" in sys.argv else []):
            run_page(page, hosts)
    except subprocess.SubprocessError:
        for log in sorted(top.glob("*/log")):
            print(f"--- log of {log.parent.name}:\n{log.read_text()}")
        return 1
    return 0


def main() -> int:
    if os.getpid() == 1:
        with tempfile.TemporaryDirectory() as top:
            return run_pages(Path(sys.argv[1]).resolve(), Path(top))
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    trial = f"{shlex.join(ISOLATED)} sh -c 'ip link add switch type bridge && ip link add type veth'"
    if subprocess.run(["sh", "-c", trial], check=False).returncode != 0:
        print("[  SKIPPED ] test_pages: this system allows no namespaces with a bridge")
        return 0
    return subprocess.run([*ISOLATED, sys.executable, *sys.argv], check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
