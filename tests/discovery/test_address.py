"""An agent that loses the address that it was told to bind, or its name."""
import os
import socket
import time
from typing import Any

from dns_client import resolve
from harness import SECONDS, Node, becomes, cluster, discovery, same
from rig.linux import inside
from support import GOSSIP_PORT, PATIENCE, Network

PASSING = "health/service/db?passing"


def lose_address(lab: Any) -> tuple[Network, Node]:
    """The host keeps another address, so the agent's own connections still open. Returns when it is unready."""
    network = Network()
    node = Node(lab, "alpha", ["-stop-timeout=100ms"], dns=True, config={"reconnect_interval": "1s"},
                address=network.add_address(1, 1), namespace=network.sides[0], client_address="127.0.0.1")
    other = Node(lab, "beta", address=network.add_address(2, 2), namespace=network.sides[1],
                 client_address="127.0.0.2", join=node)
    other.register("db")
    becomes(lambda: len(node.instances("db?passing")), 1)
    network.ip(network.sides[0], "addr del 10.81.1.1/24 dev net")
    network.add_address(1, 9)
    becomes(lambda: node.get("bruit/ready").status, 503)
    return network, node


@discovery()
def test_an_agent_is_cut_off_and_unready_while_its_address_is_gone(lab: Any) -> None:
    network, node = lose_address(lab)
    becomes(lambda: node.get("bruit/ready").json["CutOff"], True)
    same("no longer has the address" in node.get("bruit/ready").json["Why"], True)
    node.get(PASSING).expect(500, "cut off")
    same(resolve(node, "db.service.consul").rcode, "SERVFAIL")
    network.add_address(1, 1)
    becomes(lambda: (node.get("bruit/ready").status, node.get(PASSING).status), (200, 200))
    same(len(node.instances("db?passing")), 1)


@discovery({"by_itself": {"is_stopped": False}, "stopped": {"is_stopped": True}}, long=["by_itself"])
def test_the_last_sentence_of_an_agent_names_its_lost_address(lab: Any, is_stopped: bool) -> None:
    network, node = lose_address(lab)
    network.cut()
    node.put("kv/order?ack=1", "1")
    if is_stopped:
        node.process.terminate()
    same(node.process.wait(2 * SECONDS * PATIENCE), 69)
    node.drop_rpc()
    becomes(lambda: len(node.log_since(0, "before another member had all.*no longer has the advertised address")), 1)


@discovery()
def test_an_agent_that_stops_before_it_can_move_names_its_lost_address(lab: Any) -> None:
    network = Network()
    node = Node(lab, "alpha", ["-stop-timeout=6s"], address=network.add_address(1, 1), namespace=network.sides[0],
                client_address="127.0.0.1", bind=f"0.0.0.0:{GOSSIP_PORT}")
    Node(lab, "beta", address=network.add_address(2, 2), namespace=network.sides[1], client_address="127.0.0.2",
         join=node).register("db")
    becomes(lambda: len(node.instances("db?passing")), 1)
    network.cut()
    node.put("kv/order?ack=1", "1")
    node.process.terminate()
    becomes(lambda: len(node.log_since(0, "Caught signal")), 1)
    network.ip(network.sides[0], "addr del 10.81.1.1/24 dev net")
    network.add_address(1, 9)
    same(node.process.wait(2 * SECONDS * PATIENCE), 69)
    node.drop_rpc()
    becomes(lambda: len(node.log_since(0, "before another member had all.*no longer has the advertised address")), 1)


@discovery()
def test_an_agent_follows_its_host_although_datagrams_go_on_arriving(lab: Any) -> None:
    """As when two hosts swap their addresses. The regular check of the address comes only after 30 s."""
    network = Network()
    node = Node(lab, "alpha", address=network.add_address(1, 1), namespace=network.sides[0],
                client_address="127.0.0.1", bind=f"0.0.0.0:{GOSSIP_PORT}")
    started = time.monotonic()
    Node(lab, "beta", address=network.add_address(2, 2), namespace=network.sides[1], client_address="127.0.0.2",
         join=node)
    with inside(network.sides[0]):
        stray = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    network.ip(network.sides[0], "addr del 10.81.1.1/24 dev net")
    new_address = network.add_address(1, 9)

    def own_address() -> str:
        stray.sendto(b"?", ("127.0.0.1", GOSSIP_PORT))
        return node.read("agent/self")["Member"]["Addr"]
    becomes(own_address, new_address)
    same(time.monotonic() - started < 25, True)


@discovery()
def test_an_agent_that_has_lost_its_name_answers_for_no_key_and_no_node(lab: Any) -> None:
    """The others send their news to the holder of the name. Its unsent write keeps the loser running."""
    beta = cluster(lab, 2)[1]
    twin = Node(lab, "alpha", ["-stop-timeout=1m"], dns=True)
    twin.put("kv/order", os.urandom(3000))
    lab.command("ours", "join", "-rpc-addr=" + twin.rpc_text, beta.address)
    becomes(lambda: "has got this agent's name" in twin.get("bruit/ready").text, True, 3 * SECONDS)
    code, _, complaint = lab.command("ours", "kv", "get", "-rpc-addr=" + twin.rpc_text, "order")
    same((code, "has got this agent's name" in complaint), (2, True))
    same(resolve(twin, "alpha.node.consul").rcode, "SERVFAIL")
    twin.kill()
