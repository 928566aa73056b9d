"""Marks of maintenance, which any agent sets and every reader applies (docs/reference/maintenance.md)."""
import glob
import json
import os
import shutil
import signal
from typing import Any

from dns_client import resolve
from harness import Node, becomes, cluster, discovery, folder, same, write_file
from programs import missing
from rig.agent import skip_if_static
from rig.rpc import RpcError
from support import Failure, Skip

LIVE = ".consul-flags/.consul-flags/live/"
ROUTE = "bruit/maintenance"


def run(node: Node, command: str, *words: str) -> tuple[int, str, str]:
    code, out, error = node.lab.command("ours", *command.split(), "-rpc-addr=" + node.rpc_text, *words)
    return int(code), str(out), str(error)


def bruit(node: Node, command: str, *words: str) -> str:
    """What the command prints on stdout and then on stderr. It must succeed."""
    code, out, error = run(node, command, *words)
    assert code == 0, error
    return out + error


def enable(node: Node, *words: str) -> str:
    return bruit(node, "maintenance", "-enable", *words)


def disable(node: Node, *words: str) -> str:
    return bruit(node, "maintenance", "-disable", *words)


def refused(node: Node, words: str, *flags: str) -> None:
    code, out, error = run(node, "maintenance", *flags)
    if (code, out) != (1, "") or words not in error:
        raise Failure(f"{flags} gives {code} {out!r} {error!r}, wanted {words!r}")


def marks(node: Node) -> list[str]:
    return sorted(mark["Tag"] or mark["Node"] + "/" + mark["ID"] for mark in node.read(ROUTE)["Marks"])


def hosts(node: Node, service: str = "web") -> list[str]:
    """The nodes of the instances that are in rotation; none while the agent cannot say."""
    answer = node.get(f"health/service/{service}?passing")
    return [row["Node"]["Node"] for row in answer.json] if answer.status == 200 else []


def serving(lab: Any, **options: Any) -> list[Node]:
    """alpha in zone a, beta and gamma in zone b, each with an instance of web."""
    nodes: list[Node] = []
    for name, zone in ("alpha", "a"), ("beta", "b"), ("gamma", "b"):
        flags = [f"-data-dir={folder(lab)}/data"] if name == "gamma" else []
        nodes.append(Node(lab, name, flags, config={"service": {"name": "web", "port": 80}}, tags={"zone": zone},
                          join=nodes[0] if nodes else None, **options))
    all_see(nodes, "alpha", "beta", "gamma")
    return nodes


def all_see(nodes: list[Node], *names: str) -> None:
    becomes(lambda: [hosts(node) for node in nodes], [list(names)] * len(nodes))


def start_released(lab: Any, name: str, seed: Node) -> Node:
    if "BRUIT_RELEASED" not in os.environ:
        raise Skip("BRUIT_RELEASED names no program of the last release")
    today, lab.binaries["ours"] = lab.binaries["ours"], os.environ["BRUIT_RELEASED"]
    try:
        return Node(lab, name, join=seed)
    finally:
        lab.binaries["ours"] = today


@discovery()
def test_a_mark_waits_for_a_second_member(lab: Any) -> None:
    alpha, beta = cluster(lab, 2)
    bruit(alpha, "kv put", "-ack=2", "a", "1")
    beta.pause()
    refused(alpha, "written here", "-enable", "-node=beta", "-timeout=100ms")
    beta.resume()
    becomes(lambda: marks(beta), ["beta/"])


@discovery()
def test_backups_and_restores_leave_marks_alone(lab: Any) -> None:
    node, file = Node(lab, tags={"zone": "a"}), folder(lab) + "/backup"
    bruit(node, "kv put", "a", "1")
    enable(node, "-tag=zone=a")
    assert "Saved 1 key " in bruit(node, "backup", file)
    snapshot = node.get("snapshot").expect(200).body
    assert LIVE.encode() not in snapshot
    disable(node, "-tag=zone=a")
    enable(node, "-node=alpha")
    assert "0 keys written, 0 deleted" in bruit(node, "restore", "-prune", "-prefix=", file)
    node.put("snapshot", snapshot)
    bruit(node, "kv delete", "-recurse", ".")
    node.request("DELETE", "kv/?recurse")
    same(marks(node), ["alpha/"])


@discovery()
def test_the_command_names_members_of_the_last_release_and_their_backups_bring_no_mark_back(lab: Any) -> None:
    alpha, file = Node(lab), folder(lab) + "/backup"
    old = start_released(lab, "old", alpha)
    beta = Node(lab, "beta", join=old)
    lab.meet()
    becomes(lambda: [node.read(ROUTE)["Lagging"] for node in (alpha, beta)], [["old"]] * 2)
    for command in ("maintenance", "-enable", "-node=beta"), ("maintenance",):
        assert "do not apply marks yet, so their clients still get the instances: old. " in bruit(alpha, *command)
    refused(old, "too old", "-enable", "-node=beta")
    same(bruit(old, "maintenance") + disable(old),
         "Nothing on this node is in maintenance\nThis node is not in maintenance\n")

    bruit(old, "kv put", "-ack=3", "a", "1")
    becomes(lambda: len(old.rpc().call("kv-list", {"Prefix": LIVE + "marks/"}, has_answer=True)["Entries"]), 1)
    lab.binaries["released"] = old.program
    same(lab.command("released", "backup", "-rpc-addr=" + old.rpc_text, file)[0], 0)
    with open(file, "rb") as backup:
        assert LIVE.encode() in backup.read()
    disable(alpha, "-node=beta")
    enable(alpha, "-node=alpha")
    for node in alpha, old:
        assert "0 keys written, 0 deleted" in bruit(node, "restore", "-prune", "-prefix=", file)
    same(marks(alpha), ["alpha/"])


@discovery()
def test_the_doctor_notes_a_mark_that_is_older_than_a_day(lab: Any) -> None:
    skip_if_static(lab.binaries["ours"])
    libraries = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
    if not libraries:
        raise missing("libfaketime", "tools/needs ci")
    node = Node(lab, flags=["-data-dir=" + folder(lab)], tags={"zone": "a"})
    for hours, target in (25, "-node=alpha"), (23, "-tag=zone=a"):
        node.agent.stop(signal.SIGTERM)
        clock = {"LD_PRELOAD": libraries[0], "FAKETIME": f"-{hours}h", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}
        node.spawn(node.argv(None), env=os.environ | clock)
        node.wait_ready()
        enable(node, target)
    node.agent.stop(signal.SIGTERM)
    node.start()
    same([row["who"] for row in node.read("bruit/doctor")["findings"] if row["id"] == "old-mark"],
         ["-node=alpha (25 h)"])
    assert "older than a day" in bruit(node, "doctor")
