#!/usr/bin/env python3
"""Runs the tests of Consul's Go client against `bruit consul agent`, each in its own network namespace.

The run fails unless exactly those tests fail that the table in README.md names. The tests are under the MPL, and
come from Go's module cache.
"""
import argparse
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

HERE = Path(__file__).resolve().parent
BUILD = HERE.parents[1] / "build" / "consul-client"
MODULE, CHECKSUM = "github.com/hashicorp/consul/api@v1.4.0", "h1:jfESivXnO5uLdH650JU/6AnjRoHrLhULq0FnC3Kp9EY="
OTHER_SUBJECTS = re.compile(
    "ACL|Connect|Lock|Semaphore|Session|Intention|ConfigEntr|DiscoveryChain|Namespace|Txn|MeshGateway|Sidecar")
CANNOT_RUN = 77

# The end of the PID namespace also ends the agents that a failed test leaves behind.
ISOLATED = ["unshare", "--map-root-user", "--net", "--pid", "--mount-proc", "--kill-child",
            "sh", "-c", 'ip link set lo up && "$@"', "sh"]

# The tests run `consul agent -config-file FILE`.
CONSUL = """#!/bin/sh
exec "$BRUIT" consul "$@"
"""


def build_tests() -> Path:
    """Returns the folder of the sources. Their go.mod names a neighbour in Consul's repository, so a copy is used."""
    BUILD.mkdir(parents=True, exist_ok=True)
    module = json.loads(subprocess.check_output(["go", "mod", "download", "-json", MODULE], cwd="/"))
    if module["Sum"] != CHECKSUM:
        sys.exit(f"{MODULE} has the checksum {module['Sum']}, and not {CHECKSUM}")
    sources = Path(module["Dir"])
    (BUILD / "go.mod").write_text(re.sub("(?m)^replace .*", "", (sources / "go.mod").read_text()))
    shutil.copyfile(sources / "go.sum", BUILD / "go.sum")
    subprocess.run(["go", "test", "-c", "-vet=off", "-mod=mod", f"-modfile={BUILD}/go.mod", "-o", BUILD / "api.test"],
                   cwd=sources, env={**os.environ, "CGO_ENABLED": "0"}, check=True)
    (BUILD / "consul").write_text(CONSUL)
    (BUILD / "consul").chmod(0o755)
    return sources


def read_excused() -> set[str]:
    """The first column of the table. A row without a reason excuses nothing."""
    cells = re.findall(r"(?m)^\| (`[^|]+) \| \S[^|]* \|$", (HERE / "README.md").read_text())
    return set(re.findall(r"`(\w+)`", " ".join(cells)))


def passes(name: str, sources: Path, bruit: Path) -> bool:
    log = BUILD / f"{name}.log"
    with tempfile.TemporaryDirectory() as folder, log.open("wb") as output:
        environment = {"PATH": f"{BUILD}:{os.environ['PATH']}", "BRUIT": str(bruit), "TMPDIR": folder}
        done = subprocess.run([*ISOLATED, BUILD / "api.test", "-test.v", "-test.timeout=60s", f"-test.run=^{name}$"],
                              cwd=sources, env=environment, stdout=output, stderr=output, check=False)
    return done.returncode == 0 and f"--- PASS: {name} " in log.read_text(errors="replace")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("bruit", type=Path)
    parser.add_argument("--only", default="", help="a regular expression for the names")
    parser.add_argument("--jobs", type=int, default=6)
    options = parser.parse_args()
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    if not all(map(shutil.which, ("go", "unshare"))) or subprocess.call([*ISOLATED, "true"]) != 0:
        print("needs Go, ip and network namespaces")
        return CANNOT_RUN
    sources, excused = build_tests(), read_excused()
    listed = subprocess.check_output([BUILD / "api.test", "-test.list=^Test"], text=True).split()
    known = [name for name in listed if not OTHER_SUBJECTS.search(name)]
    names = [name for name in known if re.search(options.only, name)]
    with ThreadPoolExecutor(options.jobs) as pool:
        results = list(pool.map(lambda name: passes(name, sources, options.bruit.resolve()), names))
    mistakes = [f"{name} is in the table, but no test" for name in sorted(excused - set(known))]
    mistakes += [f"{name} passes: take it out of the table" if passed else f"{name} fails: see {BUILD}/{name}.log"
                 for name, passed in zip(names, results, strict=True) if passed == (name in excused)]
    print(*mistakes, f"{sum(results)} of {len(names)} pass, {len(mistakes)} unexpected", sep="\n")
    return 1 if mistakes or not names else 0


if __name__ == "__main__":
    sys.exit(main())
