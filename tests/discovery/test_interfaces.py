"""Hosts with several interfaces: the address that an agent chooses, and what it says of a wrong one."""
import json
import subprocess
from pathlib import Path
from typing import Any

from harness import Node, becomes, discovery, folder, same
from rig.linux import inside
from support import GOSSIP_PORT, Network, Skip

KEY = "-encrypt=" + "Q" * 43 + "="
PUBLIC, BRIDGE = "203.0.113.1", "172.17.0.1"


def configure(network: Network, side: int, *commands: str) -> None:
    for command in commands:
        try:
            network.ip(network.sides[side - 1], command)
        except subprocess.CalledProcessError as error:
            if "Unknown device type" in error.stderr:
                raise Skip("this kernel cannot " + command) from error
            raise


def start_unbound(lab: Any, network: Network, side: int, *flags: str, port: int = GOSSIP_PORT) -> Node:
    number = len(lab.agents) + 1
    return Node(lab, f"n{number}", flags, address=f"127.0.0.{number}", namespace=network.sides[side - 1],
                bind=f"0.0.0.0:{port}")


def advertised(node: Node) -> str:
    return str(node.read("agent/self")["Member"]["Addr"])


def rented_server(*commands: str) -> Network:
    network = Network()
    configure(network, 1, f"addr add {PUBLIC}/24 dev net", "link add docker0 up type bridge",
              f"addr add {BRIDGE}/16 dev docker0", "link add guest up master docker0 type veth peer name inner",
              *commands)
    return network


def virtual_machines(*nat_addresses: str) -> Network:
    """The default route of each leads nowhere. They reach each other at 10.81.1.1 and 10.81.2.1."""
    network = Network()
    for side, address in enumerate(nat_addresses, 1):
        network.add_address(side, 1)
        configure(network, side, f"route add 10.81.0.0/16 via 10.81.{side}.254",
                  "link add nat up type veth peer name outer", "link set outer up", f"addr add {address}/24 dev nat",
                  "route replace default via 10.0.2.2")
    return network


@discovery({
    "skipped": {"flags": [KEY], "commands": [], "wanted": PUBLIC},
    "skipped_for_private": {"flags": [], "commands": ["addr add 10.1.1.1/24 dev net"], "wanted": "10.1.1.1"},
    "last_resort": {"flags": [], "commands": [], "wanted": BRIDGE},
    "seed": {"flags": [KEY, "-retry-join=172.17.0.2"], "commands": [], "wanted": BRIDGE},
    "default_route": {"flags": [KEY], "commands": ["route add default via 172.17.0.9"], "wanted": BRIDGE},
    "uplink": {"flags": [KEY], "commands": ["link add out master docker0 type vxlan id 1"], "wanted": BRIDGE},
})
def test_the_address_of_a_host_with_a_bridge(lab: Any, flags: list[str], commands: list[str], wanted: str) -> None:
    node = start_unbound(lab, rented_server(*commands), 1, *flags)
    same((advertised(node), node.log_since(0, "moves from")), (wanted, []))


@discovery()
def test_a_later_seed_on_the_bridge_moves_the_member_there(lab: Any) -> None:
    """The libraries learn all their seeds after the start."""
    network = rented_server()
    start_unbound(lab, network, 1, KEY, f"-advertise={BRIDGE}:7000", port=7000)
    node = start_unbound(lab, network, 1, KEY)
    node.put(f"agent/join/{BRIDGE}:7000")
    becomes(lambda: [member["Addr"] for member in node.read("agent/members")], [BRIDGE, BRIDGE])
    same(node.read("bruit/doctor")["healthy"], True)


@discovery({"shared": {"second": "10.0.2.15", "words": "which is an address of this host"},
            "unreached": {"second": "10.0.2.16", "words": "of nat, but reaches the cluster from 10.81.2.1 of net"}},
           long=["unreached"])
def test_log_and_doctor_name_a_wrong_address(lab: Any, second: str, words: str) -> None:
    network = virtual_machines("10.0.2.15", second)
    start_unbound(lab, network, 1)
    node = start_unbound(lab, network, 2, f"-join=10.81.1.1:{GOSSIP_PORT}")
    becomes(lambda: len(node.log_since(0, f"WARN.*{words}.*Set advertise")), 1)
    first = node.read("bruit/doctor")["findings"][0]
    same((first["id"], words in first["who"]), ("advertise", True))


@discovery()
def test_a_predecessor_at_our_address_is_no_fault(lab: Any) -> None:
    network = Network()
    seed = f"-join={network.add_address(1, 1)}:{GOSSIP_PORT}"
    network.add_address(2, 1)
    start_unbound(lab, network, 1, "-watch=off")
    start_unbound(lab, network, 2, seed).kill()
    node = start_unbound(lab, network, 2, seed)
    same([row for row in node.read("bruit/doctor")["findings"] if row["id"] == "advertise"], [])


@discovery({"other": {"seed": "10.81.1.1", "settings": {}, "wanted": "net"},
            "only_port": {"seed": "10.81.1.1", "settings": {"bind": "0.0.0.0:7000"}, "wanted": "net"},
            "usual": {"seed": "10.0.2.9", "settings": {}, "wanted": None},
            "loopback": {"seed": "localhost", "settings": {}, "wanted": None},
            "given": {"seed": "10.81.1.1", "settings": {"advertise": "10.0.2.15"}, "wanted": None}})
def test_init_and_accept_write_the_interface(lab: Any, seed: str, settings: dict[str, str], wanted: str | None) -> None:
    network, top = virtual_machines("10.0.2.15", "10.0.2.15"), Path(folder(lab))

    def bruit(side: int, *words: str, text: str = "") -> str:
        with inside(network.sides[side - 1]):
            return subprocess.check_output([lab.binaries["ours"], *words], input=text, text=True, cwd=top)
    for name in ("n1", "n2"):
        (top / name).mkdir()
        (top / name / "own.json").write_text(json.dumps(settings))
    bruit(1, "init", "-node=n1", "-config-dir=n1", seed)
    bruit(2, "accept", "-node=n2", "-config-dir=n2", text=bruit(1, "invite", "n2"))
    same([json.loads((top / name / "member.json").read_text()).get("interface") for name in ("n1", "n2")], [wanted] * 2)


@discovery()
def test_a_later_bind_wins_over_the_interface_of_an_invitation(lab: Any) -> None:
    settings = Path(folder(lab))
    (settings / "member.json").write_text('{"interface": "gone0"}')
    node = Node(lab, flags=[f"-config-dir={settings}"])
    same(advertised(node), node.address)


@discovery({"nat": {"flag": f"-advertise={PUBLIC}", "bound": "10.81.1.1"},
            "own": {"flag": "-advertise=10.0.2.15", "bound": "10.0.2.15"},
            "wildcard": {"flag": "-bind=[::0]:7946", "bound": "10.81.1.1"}})
def test_an_agent_with_an_interface_listens_at_one_address(lab: Any, flag: str, bound: str) -> None:
    settings = Path(folder(lab))
    (settings / "member.json").write_text('{"interface": "net"}')
    node = start_unbound(lab, virtual_machines("10.0.2.15"), 1, f"-config-dir={settings}", flag, KEY)
    becomes(lambda: len(node.log_since(0, f"Bind addr: '{bound}:7946'")), 1)


@discovery()
def test_init_binds_no_seed_away_from_its_floating_address(lab: Any) -> None:
    network, top = virtual_machines("10.0.2.15"), Path(folder(lab))
    configure(network, 1, "addr add 10.81.1.100/24 dev net")
    with inside(network.sides[0]):
        subprocess.check_output([lab.binaries["ours"], "init", "-config-dir=n1", "10.81.2.1", "10.81.1.100"], cwd=top)
    same(json.loads((top / "n1/member.json").read_text()).get("interface"), None)


@discovery()
def test_a_guest_that_reaches_only_the_bridge_moves_its_seed_there(lab: Any) -> None:
    network = Network()
    configure(network, 1, "link add br0 up type bridge", "link set net master br0", "addr add 10.81.1.1/24 dev br0",
              "route add 10.81.0.0/16 via 10.81.1.254", "link add lan up type veth peer name outer",
              "addr add 192.168.1.5/25 dev lan")
    network.add_address(2, 1)
    host = start_unbound(lab, network, 1)
    guest = start_unbound(lab, network, 2, f"-join=10.81.1.1:{GOSSIP_PORT}")
    becomes(lambda: advertised(host), "10.81.1.1")
    becomes(lambda: sorted((each["Addr"], each["Status"]) for each in guest.read("agent/members")),
            [("10.81.1.1", 1), ("10.81.2.1", 1)])
