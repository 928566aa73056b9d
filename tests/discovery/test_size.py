"""An agent with a large catalogue: no reader holds its loop. The tests compare CPU times and orders, not the clock."""
import json
import re
import signal
import socket
import struct
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from itertools import pairwise
from typing import Any

from dns_client import resolve
from harness import Node, Pending, cluster, discovery, same, until

COUNT = 2000


def large_node(lab: Any, tag_count: int = 0, dns: bool = True) -> Node:
    """Its instances belong to `web`. Tags make each of them more expensive."""
    services = [{"name": "web", "id": f"i{i:04}", "address": f"10.0.{i >> 8}.{i & 255}",
                 "tags": [f"tag{k}" for k in range(tag_count)], "check": {"ttl": "1h", "status": "passing"}}
                for i in range(COUNT)]
    return Node(lab, dns=dns, config={"services": services})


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


def begin(node: Node, path: str) -> Pending:
    pending = node.send("GET", path)
    for _ in range(2):      # the agent may serve the first in the same turn as the query, and before it
        node.get("status/leader")
    return pending


def lets_others_pass(node: Node, path: str) -> bool:
    """No other request waits for more than a few slices, or half of the work. A stall of this process can hide that."""
    times = [cpu_seconds(node)]
    pending = node.send("GET", path)
    while not pending.is_answered():
        node.members()
        times.append(cpu_seconds(node))
    times.append(cpu_seconds(node))
    pending.answer().expect(200, "i1999")
    return max(later - earlier for earlier, later in pairwise(times)) < max(0.008, (times[-1] - times[0]) / 2)


def critical(rows: list[Any]) -> list[str]:
    return [check["CheckID"] for row in rows for check in row["Checks"] if check["Status"] == "critical"]


@discovery()
def test_size_a_large_answer_lets_others_pass_and_shows_one_state(lab: Any) -> None:
    node = large_node(lab)
    path = "health/service/web?pretty"
    node.get("catalog/nodes")
    assert any(lets_others_pass(node, f"health/state/any?pretty&copy={i}") for i in range(10))
    first = begin(node, path)
    node.put("agent/check/fail/service:i1998")
    node.put("agent/service/deregister/i1999")
    node.put("agent/maintenance?enable=true")
    second = begin(node, path)      # must see these writes, so it cannot share the first answer
    old, new = first.answer(), second.answer()
    same((len(old.json), critical(old.json)), (COUNT, []))
    same(critical(new.json), ["_node_maintenance"] * (COUNT - 1) + ["service:i1998"])
    assert new.index > old.index
    assert old.text == json.dumps(old.json, indent=4) + "\n"


@discovery()
def test_size_blocking_queries_outlive_other_clients_of_a_large_answer(lab: Any) -> None:
    node = large_node(lab)
    path = "health/state/any?filter=ServiceID!=i0000"
    watch = node.watch(path)
    uncached = begin(node, f"{path}&stale&index={watch.index}")
    node.put("agent/check/fail/service:i0000")
    same(node.get(f"{path}&index={watch.index}&wait=1ms").index, watch.index)
    assert not watch.is_answered() and not uncached.is_answered()
    node.put("agent/check/fail/service:i0001")
    changed = node.get(f"{path}&index={watch.index}&wait=1ms")
    assert changed.index > watch.index
    assert watch.answer().body == uncached.answer().body == changed.body

    leavers = [begin(node, f"{path}&copy={i}") for i in range(7)]      # more than are rendered at once
    stayers = [begin(node, f"{path}&copy={i}") for i in (0, 3, 6)]
    for leaver in leavers:
        leaver.connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        leaver.connection.close()
    assert all(stayer.answer().body == changed.body for stayer in stayers)

    unfinished = [begin(node, f"health/service/web?pretty&copy={i}") for i in range(6)]
    node.put("agent/service/deregister/i1999")
    same(node.stop(signal.SIGINT), 0)
    for pending in unfinished:
        pending.connection.close()


@discovery()
def test_size_the_first_readers_wait_for_the_whole_catalogue_and_others_do_not(lab: Any) -> None:
    def cold_node(dns: bool = False) -> Node:
        node = large_node(lab, 40, dns)
        node.register("last", ID="i1999")
        node.get("kv/synced").expect(404)
        return node

    assert any(lets_others_pass(cold_node(), "health/service/last") for _ in range(6))
    node = cold_node(dns=True)
    with ThreadPoolExecutor() as pool:
        replies = [pool.submit(resolve, node, "last.service.consul", tcp=tcp) for tcp in (False, True)]
        listing = subprocess.check_output([node.program, "service", "list", "-rpc-addr=" + node.rpc_text], timeout=60)
    same([reply.result().data for reply in replies], [[node.address]] * 2)
    assert b"last" in listing and b"1999" in listing, listing


@discovery()
def test_size_a_scrape_lets_others_pass_and_has_each_series_once(lab: Any) -> None:
    names = [f"i{i:04}" + "x" * 200 for i in range(COUNT)]
    node = Node(lab, config={"services": [{"name": name} for name in names]})
    node.get("catalog/nodes")
    assert any(lets_others_pass(node, "/metrics") for _ in range(10))
    node.put("agent/service/deregister/" + names[1])
    leaver, scrape = begin(node, "/metrics"), begin(node, "/metrics")
    node.put("agent/service/deregister/" + names[0])
    node.put("agent/service/deregister/" + names[-2])
    node.register(names[1])
    leaver.connection.close()
    family = scrape.answer().text.split("# TYPE bruit_service_instances gauge\n")[1].split("# HELP")[0]
    same(sorted(re.findall('service="(.*)",health="passing"', family)), names)
    unfinished = begin(node, "/metrics")
    same(node.stop(signal.SIGINT), 0)
    unfinished.connection.close()


@discovery()
def test_size_the_members_of_the_page_let_others_pass(lab: Any) -> None:
    services = [{"name": f"i{i}" + "<" * 200} for i in range(1800, COUNT)]     # escaping them takes time
    node = cluster(lab, 3, config={"services": services})[0]
    until(lambda: [len(member["Services"]) for member in node.read("bruit/members")["Members"]] == [200] * 3,
          30, "all services are listed")
    assert any(lets_others_pass(node, "bruit/members") for _ in range(20))


@discovery()
def test_size_an_answer_beyond_the_limit_of_memory_fails_no_later_request(lab: Any) -> None:
    node = Node(lab)

    def register(**fields: Any) -> None:
        node.put("catalog/register", {"Node": "rds", "Address": "10.9.0.7", **fields})

    checks = [{"Name": f"c{i}", "Output": "x" * 60000} for i in range(4)]
    register(Checks=checks)
    for i in range(570):    # the answer repeats the checks of the node for each
        register(Service={"Service": "db", "ID": f"i{i}"})
    watch = node.watch("health/service/db")
    node.put("catalog/deregister", {"Node": "rds", "ServiceID": "i0"})
    assert len(watch.answer().expect(200).body) > 128 << 20    # its predecessor does not count against it
    node.get("health/node/rds").expect(200)
    node.get("health/service/db").expect(200)
    register(Checks=checks)
