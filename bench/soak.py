#!/usr/bin/env python3
"""Is memory flat? Three agents keep 10,000 keys through bursts, churn and floods of bad datagrams.

    bench/soak.py --client build/release/bench/kv_client build/release/bruit [--minutes 60]

Each minute, a fourth agent joins empty, writes, and leaves or is killed; one of the three rewrites all keys in a burst;
500 other keys come and go; and each agent gets 2,000 bad datagrams. The private memory of each is read at the start of
each minute. Two clusters run side by side, in memory and with -data-dir. Fails above 5 % from minute ten on.
"""
import argparse
import contextlib
import random
import socket
import subprocess
import sys
import time
from pathlib import Path

import common
import state

KEYS = 10_000


def anonymous_kib(pid: int) -> int:
    """Unlike private pages of files, these do not depend on what other processes map."""
    return int(Path(f"/proc/{pid}/smaps_rollup").read_text().split("Anonymous:")[1].split()[0])


def disturb(cluster: state.KvCluster, minute: int) -> None:
    visitor = cluster.add()
    line = cluster.lines[-1]
    state.wait(cluster.is_equal, 10)
    line.call("kv-put", {"Key": b"visitor", "Value": b"%04d" % minute}, has_answer=True)
    subprocess.run(cluster.write_command(KEYS, 100, writer=minute % 3), check=True)
    for command in ("kv-put", "kv-delete"):
        for i in range(500):
            cluster.lines[0].call(command, {"Key": b"short-%04d-%03d" % (minute, i)}, has_answer=True)
    with socket.socket(type=socket.SOCK_DGRAM) as sender:
        for i in range(3 * 2000):
            junk = bytes([random.randrange(14)]) + random.randbytes(random.randrange(1400))
            sender.sendto(junk, (cluster.ip(i % 3), state.PORT))
    if minute % 2:
        line.call("leave")
    cluster.lines.pop().close()
    common.end(visitor)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bruit")
    parser.add_argument("--client", required=True, help="the program of the target bench-kv_client")
    parser.add_argument("--minutes", type=int, default=60)
    parser.add_argument("--network", type=int, default=1, help="uses 127.112.N.* and the next one (default 1)")
    options = parser.parse_args()
    samples = []
    with contextlib.ExitStack() as stack:
        clusters = [state.KvCluster(stack, [options.bruit], bool(i), options.client, options.network + i)
                    for i in (0, 1)]
        for cluster in clusters:
            cluster.grow_to_three()
        begun = time.monotonic() + 5
        for minute in range(options.minutes + 1):
            time.sleep(max(0, begun + 60 * minute - time.monotonic()))
            samples.append([anonymous_kib(agent.pid) for cluster in clusters for agent in cluster.processes[:3]])
            print(f"minute {minute:2}: {samples[-1]} KiB", flush=True)
            for cluster in clusters:
                disturb(cluster, minute)
    if options.minutes <= 10:
        return 0
    worst = max(abs(kib / first - 1) for sample in samples[10:] for kib, first in zip(sample, samples[10], strict=True))
    print(f"greatest difference from minute ten: {worst:.1%}")
    return int(worst > 0.05)


if __name__ == "__main__":
    sys.exit(main())
