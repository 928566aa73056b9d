"""Follows docs/operating/dns.md with the real resolvers, and with glibc as their client."""
import json
import os
import re
import subprocess
from pathlib import Path
from typing import Any

from harness import Node, becomes, discovery, folder, same, write_file
from programs import output_of, program, start
from support import Failure, Network, Skip, enter

PAGE = Path(__file__).resolve().parents[2] / "docs/operating/dns.md"
DNSMASQ_FLAGS = ("--no-daemon", "--no-resolv", "--no-hosts", "--bind-interfaces")
# systemd-resolved has fixed paths, and wants a user of its own.
RESOLVED = """mount -t tmpfs none /run && install -D -m 644 "$1" "/run/$2" && mount --bind /dev/null /etc/resolv.conf &&
echo systemd-resolve:x:0:0::/:/bin/false >/run/passwd && mount --bind /run/passwd /etc/passwd && exec "$0"
"""
BUS = """<busconfig><listen>%s</listen><policy context="default">
<allow own="*"/><allow send_destination="*"/><allow receive_sender="*"/></policy></busconfig>"""


def block_under(heading: str) -> str:
    return str(re.findall(rf"^## {heading}\n.*?^```\w*\n(.*?)^```", PAGE.read_text(), re.DOTALL | re.MULTILINE)[0])


def start_resolved(lab: Any, settings: str) -> None:
    """Puts the page's file in its place. No systemd runs here, so this runs the commands of a unit itself."""
    resolved, daemon, resolvectl = (program(name, "tools/clients systemd-resolved")
                                    for name in ("systemd-resolved", "dbus-daemon", "resolvectl"))
    bus = f"unix:path={folder(lab)}/bus"
    environment = {**os.environ, "DBUS_SYSTEM_BUS_ADDRESS": bus,
                   "PATH": os.path.dirname(resolvectl) + os.pathsep + os.environ["PATH"]}

    def status_of(command: str) -> int:
        return subprocess.run(command.split(), env=environment, check=False).returncode
    place = re.findall(r"^## systemd-resolved\n.*?`/etc/(.*?)`", PAGE.read_text(), re.DOTALL | re.MULTILINE)[0]
    start(lab, daemon, "--nofork", "--config-file=" + write_file(lab, "bus.conf", BUS % bus))
    start(lab, "unshare", "--mount", "sh", "-c", RESOLVED, resolved, settings, place, env=environment)
    becomes(lambda: status_of("resolvectl dns net 10.0.0.54"), 0)  # as DHCP would

    # Small kernels lack dummy links. An ifb link is as idle, and systemd-resolved does not ask for the type.
    kind = "dummy" if status_of("unshare --net ip link add type dummy") == 0 else "ifb"
    for command in re.findall(r"^ExecStart=(.*)", Path(settings).read_text(), re.MULTILINE):
        same((command, status_of(command.replace("type dummy", "type " + kind))), (command, 0))


def start_resolver(lab: Any, name: str) -> str:
    """Returns its address."""
    settings = write_file(lab, "bruit.conf", block_under(name))
    if name == "dnsmasq":
        start(lab, program(name, "tools/needs all"), *DNSMASQ_FLAGS, "--listen-address=127.0.0.1", "--stop-dns-rebind",
              "--conf-file=" + settings)
    elif name == "CoreDNS":
        start(lab, program("coredns", "tools/clients coredns"), "-conf", settings)
    else:
        start_resolved(lab, settings)
        return "127.0.0.53"
    return "127.0.0.1"


@discovery({name: {"name": name} for name in ("systemd-resolved", "dnsmasq", "CoreDNS")}, long=True)
def test_programs_resolve_services_through(lab: Any, name: str) -> None:
    if name == "systemd-resolved" and os.geteuid() != 0:
        raise Skip("systemd-resolved sets its groups, which needs root")
    network = Network()
    enter(network.router)
    # The agent's recursor, and the server of the host's interface. Each knows names that the other denies.
    for server, names in (("10.0.0.53", "db1.example.net,leak.example.net"), ("10.0.0.54", "www.example.net")):
        network.ip(network.router, f"addr add {server}/32 dev side1")
        start(lab, program("dnsmasq", "tools/needs all"), *DNSMASQ_FLAGS, "--conf-file=/dev/null",
              "--listen-address=" + server, "--local=/example.net/", f"--host-record={names},10.9.0.7")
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
    if name == "systemd-resolved":
        same(addresses("getent hosts www.example.net"), ["10.9.0.7"])
    if addresses("getent hosts leak.example.net"):
        raise Failure("a name outside .consul has reached the agent")


@discovery({"without": {"recursors": []}, "with": {"recursors": ["127.0.0.1:1"]}})
def test_doctor_names_a_host_name_that_needs_a_recursor(lab: Any, recursors: list[str]) -> None:
    node = Node(lab, dns=True, config={"recursors": recursors})
    for name, address in (("db", "db1.example.net"), ("web", "10.9.0.8"), ("alias", "web.service.consul"), ("own", "")):
        node.register(name, Address=address)
    report = node.read("bruit/doctor")
    same([row["who"] for row in report["findings"] if row["id"] == "no-recursor"],
         [] if recursors else ["db (db1.example.net)"])
    same(report["healthy"], True)
