"""Hosts in namespaces of their own, on bridges without a way out, with slow lines and a name server.

The test moves itself into new namespaces first, so nothing outside is touched, and all of it ends with the test.
"""
import os
import socket
import struct
import subprocess
import threading
from pathlib import Path

from rig.lines import NETWORKS, REGION_COUNT, Line, Lines
from rig.linux import CLONE_NEWNET, LIBC, become_root_of_own_namespace, inside, new_namespace
from rig.waiting import Skip

CLONE_NEWNS = 0x20000
NAME_SERVER = "10.77.0.1"
SEED_NAME = "seeds.chaos.test"
FAR_SITE, FAR_LINE = REGION_COUNT, Line(120, jitter_ms=60)  # for the victims of `delay`


def run(command: str, text: str | None = None, namespace: int | None = None) -> None:
    with inside(namespace):
        subprocess.run(command.split(), input=text, text=True, check=True, capture_output=True)


class Host:
    """Host N has one of the addresses 10.77.N.*, so a firewall still knows it after a move."""

    def __init__(self, number: int, site: int) -> None:
        self.site = site
        self.number, self.namespace, self.port = number, new_namespace(), f"port{number}"
        self.addresses: list[str] = []  # all that it has had; the last is today's
        self.range = f"10.77.{number}.0/24"
        run(f"ip link add {self.port} up master site{site} type veth peer name eth0 "
            f"netns /proc/{os.getpid()}/fd/{self.namespace}")
        self.run("ip -batch -", "link set lo up\nlink set eth0 up\n")
        self.move()

    def run(self, command: str, text: str | None = None) -> None:
        run(command, text, self.namespace)

    def plug(self, site: int | None = None) -> None:
        """Connects the host to another site, or to its own again."""
        run(f"ip link set {self.port} master site{self.site if site is None else site}")

    def move(self) -> None:
        self.addresses.append(f"10.77.{self.number}.{len(self.addresses) + 1}")
        self.run("ip -batch -", f"addr flush dev eth0\naddr add {self.addresses[-1]}/16 dev eth0\n")


class Sites:
    """Make it before the first thread: a process with threads cannot get a user namespace."""

    def __init__(self, folder: Path, name: str | None) -> None:
        self.usual_lines = NETWORKS[name] if name else {}
        if os.geteuid() != 0:
            become_root_of_own_namespace()
        if LIBC.unshare(CLONE_NEWNET | CLONE_NEWNS) != 0:
            raise Skip("no network namespaces")
        (folder / "resolv.conf").write_text(f"nameserver {NAME_SERVER}\noptions timeout:1\n")
        try:
            run("mount --make-rprivate /")
            subprocess.run(["mount", "--bind", folder / "resolv.conf", "/etc/resolv.conf"], check=True)
            far_lines = {(site, FAR_SITE): FAR_LINE for site in range(REGION_COUNT)}
            self.lines = Lines(folder, self.usual_lines | far_lines, None)
            run("ip -batch -", f"link set lo up\naddr add {NAME_SERVER}/16 dev site0\n")
            run("nft add table inet probe")
            run("tc qdisc add dev lo root tbf rate 1gbit burst 1mb latency 1s")
        except (OSError, subprocess.CalledProcessError) as error:
            raise Skip(f"needs ip, nft, tc with tbf, bind mounts and /dev/net/tun: {error}") from error
        self.seeds: list[Host] = []
        self.resolves = True
        server = socket.socket(type=socket.SOCK_DGRAM)
        server.bind((NAME_SERVER, 53))
        threading.Thread(target=self.serve_names, args=[server], daemon=True).start()

    def serve_names(self, server: socket.socket) -> None:
        """Every name has the addresses of the seeds, and no other records."""
        while True:
            query, client = server.recvfrom(512)
            question = query[12:query.index(0, 12) + 5]
            seeds = self.seeds if question.endswith(b"\0\1\0\1") else []
            records = b"".join(struct.pack(">HHHIH", 0xC00C, 1, 1, 0, 4) + socket.inet_aton(host.addresses[-1])
                               for host in seeds)
            if self.resolves:
                server.sendto(query[:2] + struct.pack(">5H", 0x8180, 1, len(seeds), 0, 0) + question + records, client)
