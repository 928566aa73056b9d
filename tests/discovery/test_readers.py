"""Many readers at one agent: each gets exactly the changes that concern it, and a burst takes few writes."""
import random
from pathlib import Path
from typing import Any

from harness import Node, discovery, same
from rig import msgpack
from rig.rpc import Rpc
from support import Lab

NAMES = ["a", "ab", "abc", "ac", "b", "ba"]


def connect(node: Node) -> Rpc:
    return Rpc(node.rpc_address, node.namespace)


def pipeline(client: Rpc, command: str, bodies: list[dict[str, Any]]) -> None:
    client.socket.sendall(b"".join(msgpack.pack({"Command": command, "Seq": 1}) + msgpack.pack(b) for b in bodies))
    for _ in bodies:
        same(client.read()["Error"], "")
        if command == "kv-put":
            client.read()


def next_record(client: Rpc) -> Any:
    same(client.read()["Error"], "")
    return client.read()


def subscribe(node: Node, prefix: str, is_exact: bool = False) -> Rpc:
    client = connect(node)
    client.call("topic-subscribe", {"Prefix": prefix, "Exact": is_exact})
    return client


def watch_keys(node: Node, prefix: str) -> Rpc:
    client = connect(node)
    client.call("kv-watch", {"Prefix": prefix})
    assert next_record(client)["Gap"]
    return client


def count_writes(node: Node) -> int:
    return int(Path(f"/proc/{node.process.pid}/io").read_text().split("syscw:")[1].split()[0])


@discovery()
def test_readers_get_a_burst_in_few_writes(lab: Lab) -> None:
    node = Node(lab)
    writer, readers = connect(node), [follow(node, "a") for follow in [subscribe, watch_keys] * 5]
    before = count_writes(node)
    pipeline(writer, "topic-publish", [{"Topic": "a", "Payload": b"x"}] * 50)
    pipeline(writer, "kv-put", [{"Key": f"a{i}", "Value": b"x"} for i in range(50)])
    for reader in readers * 50:
        next_record(reader)
    writes = count_writes(node) - before
    assert writes < 100, f"500 records took {writes} writes"


@discovery()
def test_readers_of_streams_get_what_concerns_them(lab: Lab) -> None:
    node, rng = Node(lab), random.Random(1)
    writer = connect(node)
    readers = [(subscribe(node, name, exact), "Topic", name, exact) for name in NAMES for exact in (False, True)]
    readers += [(watch_keys(node, name), "Key", name, False) for name in ["", *NAMES]]
    for _ in range(40):
        names = rng.choices([*NAMES, "abd", "c"], k=rng.choice([1, 2, 10]))
        pipeline(writer, "topic-publish", [{"Topic": name, "Payload": b"x"} for name in names])
        pipeline(writer, "kv-put", [{"Key": name, "Value": b"x"} for name in names])
        for client, field, wanted, is_exact in readers:
            for name in names:
                if name == wanted or (name.startswith(wanted) and not is_exact):
                    assert next_record(client)[field] in (name, name.encode())


@discovery()
def test_readers_of_a_quiet_key_get_no_gap(lab: Lab) -> None:
    node = Node(lab)
    writer, watch = connect(node), watch_keys(node, "quiet")
    for _ in range(50):  # more changes than the store remembers
        pipeline(writer, "kv-put", [{"Key": "busy", "Value": b"x"}] * 100)
    node.put("kv/quiet", b"x")
    assert not next_record(watch)["Gap"]


@discovery()
def test_readers_that_block_wake_whenever_a_fresh_read_differs(lab: Lab) -> None:
    """A fresh read has a parameter of its own, because the same URL would refresh the waiting query."""
    node, rng = Node(lab), random.Random(1)
    node_id = node.read("catalog/nodes")[0]["ID"]
    paths = ["kv/a?", "kv/ab?", "kv/a?recurse", "kv/ab?keys", "kv/b?recurse", "health/service/A?passing",
             "catalog/service/ab?", "health/checks/b?", "query/a/execute?", "catalog/services?", "catalog/nodes?",
             "health/state/passing?", "health/node/ALPHA?", f"catalog/node/{node_id}?", "catalog/node/far?"]
    known = {path: (node.get(path).body, node.watch(path)) for path in paths}
    for step in range(70):
        name, instance = rng.choice(["a", "ab", "b"]), rng.choice("xy")
        changes: list[tuple[str, str, Any]] = [
            ("PUT", f"kv/{name}?flags={step % 2}", str(step)),
            ("DELETE", f"kv/{name}", None),
            ("PUT", "agent/service/register", {"Name": name, "ID": instance, "Port": step, "Check": {"TTL": "1h"}}),
            ("PUT", f"agent/service/deregister/{instance}", None),
            ("PUT", f"agent/check/pass/service:{instance}", None),
            ("PUT", f"agent/maintenance?enable={rng.choice(['true', 'false'])}", None),
            ("PUT", "catalog/register", {"Node": "far", "Address": "127.0.0.1", "Service": {"Service": name}}),
            ("PUT", "catalog/deregister", {"Node": "far"})]
        node.request(*rng.choice(changes))
        for path, (body, pending) in known.items():
            fresh = node.get(f"{path}&step={step}").body
            if fresh != body or pending.is_answered():
                pending.answer()
                known[path] = fresh, node.watch(path)
