#!/usr/bin/env python3
"""Does what a new user does, in a fresh Debian that has only apt, on a copy of the working tree.

It needs root. The system lives in memory and in namespaces of its own, so it ends with this program, whatever happens.
The exit code 77 says that this host cannot run it; with CI=true, that is a failure.
"""
import argparse
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True
TESTS = Path(__file__).resolve().parents[1]
sys.path += [str(TESTS), str(TESTS / "docs")]

from pages import PAGES, Reader  # noqa: E402
from rig.linux import die_with_parent  # noqa: E402
from rig.waiting import Failure, Skip  # noqa: E402
from system import ROOT, boot, make_base, output_of  # noqa: E402
from terminal import ADD_USER  # noqa: E402

CANNOT_RUN = 77
INTERRUPTED = 130
ISOLATED = ["unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--isolated", action="store_true", help=argparse.SUPPRESS)
    trials = parser.add_subparsers(dest="trial", required=True)
    trials.add_parser("demo", help="runs ./demo as root in Debian 12")
    documents = trials.add_parser("documents", help="follows the README and the first examples, as a user with sudo")
    documents.add_argument("suite", choices=["bookworm", "trixie"])
    documents.add_argument("--only", action="append", choices=PAGES, help="follow only this page; may be repeated")
    documents.add_argument("--without-check", action="store_true", help="leave out the README's ./check")
    return parser.parse_args()


def run_isolated() -> int:
    if os.geteuid() != 0:
        raise Skip("needs root")
    if not shutil.which("apt-get") or not (ROOT / ".git").exists():
        raise Skip("needs apt, and a clone of git")
    if subprocess.run(["sh", ROOT / "tools/needs", "bare"], check=False).returncode != 0:
        raise Skip("needs what `tools/needs bare` installs")
    if subprocess.run([*ISOLATED, "true"], check=False).returncode != 0:
        raise Skip("needs namespaces for mounts and processes")
    return subprocess.run([*ISOLATED, sys.executable, __file__, "--isolated", *sys.argv[1:]],
                          preexec_fn=die_with_parent, check=False).returncode


def keep_files_in_memory() -> None:
    """Only this namespace sees the mount, so nobody has to remove the files."""
    folder = ROOT / "build"
    folder.mkdir(exist_ok=True)
    output_of("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", folder)
    os.environ["TMPDIR"] = tempfile.tempdir = str(folder)
    os.umask(0o022)


def run_demo() -> None:
    print("Making a bare bookworm ...", flush=True)
    with boot(make_base("bookworm")) as system:
        system.run_as_root("./demo")
    print("the demo works in a bare bookworm")


def run_documents(suite: str, pages: list[str], runs_check: bool) -> None:
    print(f"Making a bare {suite} ...", flush=True)
    with boot(make_base(suite, "sudo", "passwd")) as system:
        system.run_as_root(ADD_USER)
    reader = Reader(system.layers, runs_check)
    failures = []
    for page in pages:
        print(f"== {page}", flush=True)
        try:
            PAGES[page](reader)
        except (AssertionError, Skip) as failure:   # also a page that lacks what the test looks for
            print(failure, flush=True)
            failures.append(f"{page}: {str(failure).strip().splitlines()[-1]}")
    if failures:
        raise Failure("\n".join([f"== What failed in a bare {suite}", *failures]))
    print(f"followed {', '.join(pages)}")


def main() -> int:
    options = parse_arguments()
    try:
        if not options.isolated:
            return run_isolated()
        keep_files_in_memory()
        if options.trial == "demo":
            run_demo()
        else:
            run_documents(options.suite, options.only or list(PAGES), not options.without_check)
    except Skip as reason:
        print(reason)
        return CANNOT_RUN if os.environ.get("CI", "") in ("", "false", "0") else 1
    except Failure as failure:
        print(failure)
        return 1
    except KeyboardInterrupt:
        return INTERRUPTED
    return 0


if __name__ == "__main__":
    sys.exit(main())
