"""Builds other people's Go programs twice: with real memberlist, and with one `replace` line for bruit's package.

Their sources come from Go's module cache, and are copied below build/applications.
"""
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
BUILD = HERE.parents[1] / "build" / "applications"
PACKAGE = BUILD.parent / "packages" / "go-memberlist"
MEMBERLIST = "github.com/hashicorp/memberlist"
ORIGINAL, BRUIT = "memberlist", "bruit"  # the two libraries
CANNOT_RUN = 77

# The newest releases that require no memberlist after 0.6.0.
PINNED = {
    "memberlist": (MEMBERLIST + "@v0.6.0", "h1:hhVDLQUzWkLaitLLSrxLLqSD2l2+qiOz1DMr5zb9EQQ="),
    "serf": ("github.com/hashicorp/serf@v0.10.4", "h1:TCQOrJXHZ1Xf80c4WBhMM9OwUFgDaIP0R+YvoQUKadI="),
    "alertmanager": ("github.com/prometheus/alertmanager@v0.35.1", "h1:utQL+VZEoWOzkf9Z6YdrnGhPsLVV/ABS/W2TlDWstsA="),
    "networkdb": ("github.com/docker/docker@v28.5.2+incompatible", "h1:DBX0Y0zAjZbSrm1uzOkdr1onVghKaftjlSWt4AFexzM="),
    "ckit": ("github.com/grafana/ckit@v0.0.0-20260226120531-bbed30d6364e",
             "h1:XN6vpnyS0vur4R23ePYBgmU1GY9lPmf1jqWMFIdExS0="),
}
RENAMED = {"vendor.mod": "go.mod", "vendor.sum": "go.sum"}  # Docker's names for these files

# A network without a way out. It has a private address, because a member that binds 0.0.0.0 looks for one.
ISOLATED = ["unshare", "--map-root-user", "--net", "--pid", "--mount-proc", "--kill-child",
            "sh", "-c", 'ip link set lo up && ip address add 10.0.0.1/32 dev lo && "$@"', "sh"]

os.environ["PATH"] += ":/usr/sbin:/sbin"
os.environ.update(CGO_ENABLED="0", GOWORK="off")


def require_tools(*others: str) -> None:
    go_releases = subprocess.getoutput("go list -f {{context.ReleaseTags}} unsafe")
    has_programs = all(map(shutil.which, ["unshare", *others]))
    if "go1.27" not in go_releases or not has_programs or subprocess.call([*ISOLATED, "true"]) != 0:
        print(", ".join(["needs Go 1.27 or later (https://go.dev/dl)", *others, "ip and network namespaces"]))
        sys.exit(CANNOT_RUN)


def download(name: str) -> Path:
    release, checksum = PINNED[name]
    module = json.loads(subprocess.check_output(["go", "mod", "download", "-json", release], cwd="/"))
    if module["Sum"] != checksum:
        sys.exit(f"{release} has the checksum {module['Sum']}, and not {checksum}")
    return Path(module["Dir"])


def copy_of(name: str) -> Path:
    """A copy of the release that can be written to, unlike the module cache."""
    sources, folder = download(name), BUILD / PINNED[name][0].rpartition("/")[2].replace("@", "-")
    for source in filter(Path.is_file, sources.rglob("*")):
        name_there = source.relative_to(sources)
        target = folder / RENAMED.get(str(name_there), name_there)
        if not target.exists():
            target.parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(source, target)
    return folder


def new_module(name: str) -> Path:
    """An empty module that requires memberlist 0.6.0, and all else at the versions of that release."""
    sources, folder = download("memberlist"), BUILD / name
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    for file in "go.mod", "go.sum":
        shutil.copyfile(sources / file, folder / file)
    for command in ["edit", "-module", name, "-require", PINNED["memberlist"][0]], ["download", MEMBERLIST]:
        subprocess.run(["go", "mod", *command], cwd=folder, check=True)
    return folder


def go(folder: Path, library: str, verb: str, *arguments: str | Path, package: Path = PACKAGE) -> str:
    """Runs the go command in a module. Go refuses if go.mod needs more changes than the `go` and `replace` lines."""
    flags = ["-mod=readonly", "-buildvcs=false"]
    # Both libraries get the same `go` line, because it sets the defaults of the runtime.
    subprocess.run(["go", "mod", "edit", "-go=1.27"], cwd=folder, check=True)
    if library == BRUIT:
        if not (package / "go.mod").exists():
            sys.exit(f"there is no {package}: run `packaging/build go-memberlist` first")
        (folder / "bruit.mod").write_text((folder / "go.mod").read_text() + f'\nreplace {MEMBERLIST} => "{package}"\n')
        shutil.copyfile(folder / "go.sum", folder / "bruit.sum")
        flags.append("-modfile=bruit.mod")
    return subprocess.check_output(["go", verb, *flags, *arguments], cwd=folder, text=True)


def alertmanager(library: str) -> Path:
    folder, program = copy_of("alertmanager"), BUILD / f"alertmanager-with-{library}"
    # The program embeds its web pages, which npm builds and the module lacks.
    page = folder / "ui" / "app" / "dist" / "index.html"
    page.parent.mkdir(exist_ok=True)
    page.touch()
    go(folder, library, "build", "-ldflags=-s -w", "-o", program, "./cmd/alertmanager")
    return program
