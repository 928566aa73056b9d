"""An agent with a large catalogue: no reader holds its loop. The tests compare CPU times and orders, not the clock."""
import time
from typing import Any

from dns_client import resolve
from harness import Node, discovery, same

COUNT = 2000


def large_node(lab: Any) -> Node:
    """Its instances belong to `web`, and the tags make each of them expensive to write."""
    services = [{"name": "web", "id": f"i{i:04}", "address": f"10.0.{i >> 8}.{i & 255}",
                 "tags": [f"tag{k}" for k in range(20)], "check": {"ttl": "1h", "status": "passing"}}
                for i in range(COUNT)]
    return Node(lab, dns=True, config={"services": services})


def cpu_seconds(node: Node) -> float:
    return time.clock_gettime((~node.process.pid << 3) | 2)


@discovery()
def test_size_a_reverse_lookup_costs_as_much_as_another(lab: Any) -> None:
    node = large_node(lab)

    def names() -> list[str]:
        return [name.split(".")[0] for name in resolve(node, "7.0.0.10.in-addr.arpa", "PTR").data]

    def cost(name: str, kind: str) -> float:
        before = cpu_seconds(node)
        for _ in range(20):
            resolve(node, name, kind)
        return cpu_seconds(node) - before

    same(names(), ["web"])
    node.register("a b", Address="10.0.0.7")    # the first by name, but DNS cannot carry it
    node.register("db", Address="::ffff:10.0.0.7")
    same(names(), ["db"])
    node.register("db", Address="10.9.9.9")
    node.put("agent/check/fail/service:i0007")
    same(names(), ["web"])
    node.put("agent/service/deregister/i0007")
    same(names(), [])
    rounds = [(cost("db.service.consul", "A"), cost("1.2.0.192.in-addr.arpa", "PTR")) for _ in range(9)]
    assert sum(reverse < 3 * forward for forward, reverse in rounds) > 4, rounds
