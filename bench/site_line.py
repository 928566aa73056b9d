#!/usr/bin/env python3
"""What a site's line carries at rest, with TLS, beside a member of a full mesh of the same size.

    bench/site_line.py [--sites N] [--seconds N] [LABEL=]BRUIT...

A hub and a mesh run at the same time, each in namespaces of its own (tests/chaos). Bytes are those of a host's
interface in both directions, with the headers of Ethernet. They include what other sites send in vain, which the host
then drops.
"""
import argparse
import contextlib
import os
import shutil
import statistics
import sys
import tempfile
import time
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests/chaos"))
from chaos.cluster import HUB_SIZE, Cluster, Member
from rig.waiting import Failure, Skip, now, until

SETTLING_SECONDS = 30  # the joins' gossip and syncs must not count as rest
KEY_COUNT = 50
PUBLISHING_INTERVAL = 10


def line_bytes(member: Member) -> int:
    lines = Path(f"/proc/{member.process.pid}/net/dev").read_text().splitlines()
    counts = next(line for line in lines if "eth0:" in line).partition(":")[2].split()
    return int(counts[0]) + int(counts[8])


def tcp_count(member: Member, name: str) -> int:
    lines = Path(f"/proc/{member.process.pid}/net/snmp").read_text().splitlines()
    names, counts = (line.split() for line in lines if line.startswith("Tcp:"))
    return int(counts[names.index(name)])


def measure(cluster: Cluster, seconds: int, has_topic: bool) -> list[float]:
    """kB/s of a site, its dials in a minute, and the cluster's new connections in a minute for each site."""
    sites = cluster.members[HUB_SIZE:]

    def counters() -> list[float]:
        return [statistics.mean(map(line_bytes, sites)) / 1000,
                60 * statistics.mean(tcp_count(site, "ActiveOpens") for site in sites),
                60 * sum(tcp_count(member, "PassiveOpens") for member in cluster.members) / len(sites)]

    def rest(duration: int) -> None:
        for _ in range(duration // PUBLISHING_INTERVAL):
            if has_topic:
                cluster.members[0].rpc().call("topic-publish", {"Topic": "t", "Payload": os.urandom(100)})
            time.sleep(PUBLISHING_INTERVAL)

    rest(SETTLING_SECONDS)
    began, before = now(), counters()
    rest(seconds)
    return [(last - first) / (now() - began) for first, last in zip(before, counters(), strict=True)]


def run_cluster(program: str, is_hub: bool, sites: int, seconds: int) -> list[list[float]]:
    """The figures with an empty store, and with one in use."""
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as cleanup:
        cluster = Cluster(Path(folder), [("agent", program)] * (HUB_SIZE + sites))
        cluster.require_tls(Path(folder), Path(program))
        if is_hub:
            cluster.make_hub()
        for member in cluster.members:
            member.flags = [flag for flag in member.flags if not flag.endswith("/pin.json")]
            member.start()
            cleanup.callback(member.kill)
        until(lambda: all(len(member.members()) == len(cluster.members) for member in cluster.members), 180,
              "all agents know each other")
        empty = measure(cluster, seconds, has_topic=False)
        for member in cluster.members:
            member.put("agent/service/register", {"Name": "till", "Port": 80})
        with contextlib.closing(cluster.members[0].open()[0]) as rpc:
            for number in range(KEY_COUNT):
                rpc.call("kv-put", {"Key": f"k/{number}", "Value": os.urandom(100), "Ack": 1}, True)
        return [empty, measure(cluster, seconds, has_topic=True)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", nargs="+", metavar="[LABEL=]BRUIT")
    parser.add_argument("--sites", type=int, default=20, choices=range(6, 101), metavar="6..100")
    parser.add_argument("--seconds", type=int, default=120, choices=range(10, 3601, 10), metavar="10,20..3600")
    options = parser.parse_args()
    programs = {word.partition("=")[0]: os.path.abspath(word.rpartition("=")[2]) for word in options.programs}
    for program in programs.values():
        if not shutil.which(program):
            parser.error(f"{program} is not a program: give the path of bruit, such as build/release/bruit")
    print("| | store | kB/s: site | in a mesh | ratio | connections a minute: site | in a mesh | dials of a site |")
    print("|---" * 8 + "|")
    for label, program in programs.items():
        with ProcessPoolExecutor(2, max_tasks_per_child=1) as pool:
            runs = [pool.submit(run_cluster, program, hub, options.sites, options.seconds) for hub in (True, False)]
        for store, at_hub, in_mesh in zip(("empty", "in use"), *(run.result() for run in runs), strict=True):
            (site, dials, connections), (mesh, _, mesh_connections) = at_hub, in_mesh
            print(f"| {label} | {store} | {site:.2f} | {mesh:.2f} | {site / mesh:.2f} | {connections:.1f} | "
                  f"{mesh_connections:.1f} | {dials:.1f} |", flush=True)


if __name__ == "__main__":
    try:
        main()
    except (Failure, Skip) as reason:
        sys.exit(str(reason))
