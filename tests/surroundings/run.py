#!/usr/bin/env python3
"""Tries the package and the image where people run them: under a real systemd, Docker, or Kubernetes. Needs root."""
import argparse
import os
import signal
import sys
import traceback
import unittest
from pathlib import Path

sys.dont_write_bytecode = True
sys.path += [str(Path(__file__).resolve().parents[1] / folder) for folder in (".", "docs", "release")]

import chart_settings  # noqa: E402
import chart_values  # noqa: E402
import trial_backups  # noqa: E402
import trial_certificates  # noqa: E402
import trial_chart  # noqa: E402
import trial_compose  # noqa: E402
import trial_groups  # noqa: E402
import trial_kubernetes  # noqa: E402
import trial_new_ca  # noqa: E402
import trial_production  # noqa: E402
import trial_systemd  # noqa: E402
import trial_wrapper  # noqa: E402
from client import serve_healthy  # noqa: E402
from lab import Lab, output_of, say  # noqa: E402
from manual import TRIAL_SECTIONS, sections_read  # noqa: E402
from rig.waiting import Skip  # noqa: E402
from supplies import ROOT, Release, fetch_programs, fetch_root, need, share_release  # noqa: E402
from support import LAST, last_program  # noqa: E402

TRIALS = {"systemd": trial_systemd.run, "tarball": trial_systemd.run_tarball, "compose": trial_compose.run,
          "kubernetes": trial_kubernetes.run, "certificates": trial_certificates.run,
          "production": trial_production.run, "backups": trial_backups.run, "chart": trial_chart.run,
          "wrapper": trial_wrapper.run, "groups": trial_groups.run, "new-ca": trial_new_ca.run}
FOLDER = ROOT / "build/surroundings"
CANNOT_RUN = 77


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("trial", choices=["manifests", *TRIALS],
                        help="`manifests` only renders the chart, and needs no root")
    parser.add_argument("--build", type=Path, default=ROOT / "build/release", help="the folder with the program bruit")
    parser.add_argument("--hold", action="store_true", help="after a failure, keep the hosts until Ctrl-C")
    return parser.parse_args()


def releases_of(options: argparse.Namespace) -> list[Release]:
    """The working tree may still have the version of the last release, so its package gets a higher one."""
    releases = [Release("new", f"{LAST.version}.0+next", options.build.resolve(), None)]
    if options.trial in ("systemd", "kubernetes", "chart"):
        releases.append(Release("old", f"{LAST.version}.0", last_program().parent, LAST.commit))
    return releases


def hold(lab: Lab) -> None:
    for host in lab.hosts:
        if host.init is not None:
            print(f"To enter {host.name}: nsenter --target={host.init} --all", flush=True)
    signal.pause()


def run_trial(options: argparse.Namespace) -> int:
    need("systemd-nspawn", "dh", "findmnt")
    lab = Lab(FOLDER, options.trial)
    try:
        lab.open()
        fetch_programs(lab.programs.parent)
        fetch_root(lab.root)
        for release in releases_of(options):
            share_release(lab, release)
        serve_healthy(lab)
        TRIALS[options.trial](lab)
        unread = TRIAL_SECTIONS[options.trial] - sections_read
        assert not unread, f"the trial has not followed these sections of the manual: {unread}"
    except AssertionError:
        traceback.print_exc()
        print(f"The logs and the disks of the hosts are in {lab.folder}.", flush=True)
        if options.hold:
            hold(lab)
        return 1
    finally:
        lab.close()
    say("done")
    print("no key or service lost, no answer empty")
    return 0


def main() -> int:
    options = parse_options()
    signal.signal(signal.SIGTERM, signal.default_int_handler)   # so that the lab is closed
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    os.umask(0o022)
    try:
        if options.trial != "manifests":
            return run_trial(options)
        fetch_programs(FOLDER / "programs")
        os.environ["PATH"] += f":{FOLDER}/programs/bin"
        print(output_of([str(ROOT / "packaging/render-manifests"), "--check"]))
        chart_values.run()
        chart_settings.run(str(ROOT / "build/release/bruit"))
        return 0
    except (Skip, unittest.SkipTest) as reason:
        print(reason)
        return CANNOT_RUN


if __name__ == "__main__":
    sys.exit(main())
