"""Sites with long and thin lines between them. Each site is a bridge, and lines.c carries frames between bridges."""
import fcntl
import os
import struct
import subprocess
from pathlib import Path
from typing import NamedTuple

from .linux import inside, new_namespace
from .waiting import Skip

TUNSETIFF, IFF_TAP_WITHOUT_HEADER = 0x400454CA, 0x1002


class Line(NamedTuple):
    """All but the round trip applies to each direction."""

    round_trip_ms: float
    jitter_ms: float = 0
    loss_percent: float = 0
    reorder_percent: float = 0
    mbit: float = 0  # 0: no limit
    queue_ms: float = 100


REGION_COUNT = 3
ROUND_TRIPS_MS = {(0, 1): 80, (1, 2): 150, (0, 2): 250}
NETWORKS = {
    "regions": {(0, 1): Line(80, 1, 0.1, 0.05, 100), (1, 2): Line(150, 2, 0.3, 0.05, 50),
                (0, 2): Line(250, 4, 1, 0.05, 20)},
    "backbone": {pair: Line(ms, 1, mbit=100) for pair, ms in ROUND_TRIPS_MS.items()},
    "thin": {pair: Line(ms, 1, mbit=4, queue_ms=1500) for pair, ms in ROUND_TRIPS_MS.items()},
}


def run_ip(namespace: int | None, *commands: str) -> None:
    with inside(namespace):
        subprocess.run(["ip", "-batch", "-"], input="\n".join(commands), text=True, check=True, capture_output=True)


class Lines:
    """Makes the bridges site0, site1, ... in `namespace`, or in the caller's. The router ends with the caller."""

    def __init__(self, folder: Path, lines: dict[tuple[int, int], Line], namespace: int | None) -> None:
        self.namespace, self.host_count = namespace, 0
        try:
            subprocess.run(["cc", "-O1", Path(__file__).with_suffix(".c"), "-o", folder / "lines"], check=True)
            taps = [self.open_site(site) for site in range(1 + max(max(pair) for pair in lines))]
        except OSError as error:
            raise Skip(f"needs cc, ip and /dev/net/tun: {error}") from error
        self.router = subprocess.Popen([str(folder / "lines"), *map(str, taps)], pass_fds=taps, text=True,
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True)
        for tap in taps:
            os.close(tap)
        for pair, line in lines.items():
            self.set(pair, line)

    def open_site(self, site: int) -> int:
        with inside(self.namespace):
            tap = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
            fcntl.ioctl(tap, TUNSETIFF, struct.pack("16sH22x", b"tap%d" % site, IFF_TAP_WITHOUT_HEADER))
        run_ip(self.namespace, f"link add site{site} up type bridge",
               f"link set tap{site} up txqueuelen 5000 master site{site}")
        return tap

    def add_host(self, site: int) -> tuple[str, int]:
        """Returns the address and the namespace of a new host."""
        self.host_count += 1
        address, namespace = f"10.78.{site}.{self.host_count}", new_namespace()
        run_ip(self.namespace, f"link add host{self.host_count} up master site{site} type veth peer name eth0 "
                               f"netns /proc/{os.getpid()}/fd/{namespace}")
        run_ip(namespace, "link set lo up", "link set eth0 up", f"addr add {address}/16 dev eth0")
        return address, namespace

    def set(self, pair: tuple[int, int], line: Line) -> None:
        for source, target in (pair, pair[::-1]):
            self.tell("line", source, target, line.round_trip_ms / 2, *line[1:])

    def crossed_bytes(self) -> int:
        """Since the start, with the headers of IP, and with lost packets."""
        return self.tell("count")

    def tell(self, *words: object) -> int:
        assert self.router.stdout is not None
        print(*words, file=self.router.stdin, flush=True)
        return int(self.router.stdout.readline())

    def close(self) -> None:
        self.router.communicate()
