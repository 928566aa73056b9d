"""Follows docs/operating/dns.md with the real resolvers, and with glibc as their client."""
import json
import os
import re
from pathlib import Path
from typing import Any

from harness import Node, becomes, discovery, same, write_file
from programs import output_of, program, start
from support import Network, Skip, enter

PAGE = Path(__file__).resolve().parents[2] / "docs/operating/dns.md"
DNSMASQ_FLAGS = ("--no-daemon", "--no-resolv", "--no-hosts", "--bind-interfaces")
# systemd-resolved has fixed paths, and wants a user of its own.
RESOLVED = """mount -t tmpfs none /run && mkdir -p /run/systemd/resolved.conf.d &&
cp "$1" /run/systemd/resolved.conf.d/ && mount --bind /dev/null /etc/resolv.conf &&
echo systemd-resolve:x:0:0::/:/bin/false >/run/passwd && mount --bind /run/passwd /etc/passwd && exec "$0"
"""


def block_under(heading: str) -> str:
    return str(re.findall(rf"^## {heading}\n.*?^```\w*\n(.*?)^```", PAGE.read_text(), re.DOTALL | re.MULTILINE)[0])


def start_resolver(lab: Any, name: str) -> str:
    """Returns its address."""
    settings = write_file(lab, "bruit.conf", block_under(name))
    if name == "dnsmasq":
        start(lab, program(name, "tools/needs all"), *DNSMASQ_FLAGS, "--listen-address=127.0.0.1", "--stop-dns-rebind",
              "--conf-file=" + settings)
    elif name == "CoreDNS":
        start(lab, program("coredns", "tools/clients coredns"), "-conf", settings)
    else:
        start(lab, "unshare", "--mount", "sh", "-c", RESOLVED, program(name, "tools/clients " + name), settings)
        return "127.0.0.53"
    return "127.0.0.1"


@discovery({name: {"name": name} for name in ("systemd-resolved", "dnsmasq", "CoreDNS")}, long=True)
def test_programs_resolve_services_through(lab: Any, name: str) -> None:
    if name == "systemd-resolved" and os.geteuid() != 0:
        raise Skip("systemd-resolved sets its groups, which needs root")
    network = Network()
    network.ip(network.router, "addr add 10.0.0.53/32 dev side1")
    enter(network.router)
    start(lab, program("dnsmasq", "tools/needs all"), *DNSMASQ_FLAGS, "--conf-file=/dev/null",
          "--listen-address=10.0.0.53", "--local=/example.net/", "--host-record=db1.example.net,10.9.0.7")
    enter(network.sides[0])
    node = Node(lab, config=json.loads(block_under("The agent")), address=network.add_address(1, 1),
                namespace=network.sides[0], client_address="127.0.0.1")
    node.register("db", Address="db1.example.net")
    for host in range(2, 14):
        node.register("web", ID=f"web{host}", Address=f"10.81.1.{host}")
    resolv_conf = write_file(lab, "resolv.conf", f"nameserver {start_resolver(lab, name)}\n")

    def addresses(command: str) -> list[str]:
        output = output_of("unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/resolv.conf && ' + command,
                           resolv_conf)
        return [line.split()[0] for line in output.splitlines()]
    becomes(lambda: len(addresses(block_under("Try it"))), 3)
    same(set(addresses("getent ahostsv4 db.service.consul")), {"10.9.0.7"})
    firsts = addresses("for _ in $(seq 60); do getent ahostsv4 web.service.consul | head -1; done")
    same(len(set(firsts)) > 3, True)


@discovery({"without": {"recursors": []}, "with": {"recursors": ["127.0.0.1:1"]}})
def test_doctor_names_a_host_name_that_needs_a_recursor(lab: Any, recursors: list[str]) -> None:
    node = Node(lab, dns=True, config={"recursors": recursors})
    for name, address in (("db", "db1.example.net"), ("web", "10.9.0.8"), ("alias", "web.service.consul"), ("own", "")):
        node.register(name, Address=address)
    report = node.read("bruit/doctor")
    same([row["who"] for row in report["findings"] if row["id"] == "no-recursor"],
         [] if recursors else ["db (db1.example.net)"])
    same(report["healthy"], True)
