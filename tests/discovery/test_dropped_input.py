"""Input that would be dropped, or act elsewhere than it says, is refused."""
import json
import os
import pathlib
import subprocess
from typing import Any

from harness import Node, becomes, discovery, folder, same, write_file
from support import Lab, Skip


def bruit(lab: Lab, node: Node, command: str, *words: str, **variables: str) -> tuple[int, str]:
    flag = "-http-addr=" + node.url if command.startswith("consul") else "-rpc-addr=" + node.rpc_text
    done = subprocess.run([lab.binaries["ours"], *command.split(), flag, *words], env=os.environ | variables,
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60, check=False)
    return done.returncode, done.stdout + done.stderr


def expect_refusal(result: tuple[int, str], words: str) -> None:
    assert result[0] == 1 and words in result[1], result


def tags_of(node: Node) -> Any:
    return node.members()[node.name].tags


@discovery()
def test_consuls_commands_keep_the_keys_after_a_slip(lab: Lab) -> None:
    node, empty = Node(lab), folder(lab) + "/empty.snap"
    same(bruit(lab, node, "consul snapshot save", empty)[0], 0)
    same(bruit(lab, node, "consul snapshot restore", empty)[0], 0)
    same(bruit(lab, node, "consul kv put", "n", "-5")[0], 0)
    expect_refusal(bruit(lab, node, "consul kv put", "n", "-flags=7"), "-flags=7 stands too late")
    expect_refusal(bruit(lab, node, "consul kv delete", "-recurse", ""), "write / to delete all keys")
    expect_refusal(bruit(lab, node, "consul kv delete", "-recurse"), "write / to delete all keys")
    expect_refusal(bruit(lab, node, "consul snapshot restore", empty), "the backup has no keys")
    expect_refusal(bruit(lab, node, "restore", "-prune", "-prefix=", empty), "the backup has no keys")
    same(bruit(lab, node, "consul kv get", "n"), (0, "-5\n"))
    same(bruit(lab, node, "consul kv put", "--", "n", "-flags=7")[0], 0)
    same(bruit(lab, node, "consul kv delete", "-recurse", "/")[0], 0)
    node.get("kv/n").expect(404)


@discovery()
def test_a_request_for_elsewhere_changes_nothing_here(lab: Lab) -> None:
    node, external = Node(lab), {"Node": "db", "Address": "10.0.0.1"}
    node.put("kv/a", "here")
    node.put("catalog/register", external)
    writes = [("DELETE", "kv/a"), ("PUT", "agent/leave"), ("PUT", "agent/force-leave/x"), ("PUT", "event/fire/x"),
              ("DELETE", "operator/keyring"), ("PUT", "snapshot"), ("PUT", "bruit/event/x")]
    for method, path in writes:
        for query in ("dc=dc2", "datacenter=dc2", "dc=dc1&dc=dc2"):
            node.request(method, f"{path}?{query}").expect(500, "No path to datacenter")
        for query in ("ns=a", "ns=&ns=a", "partition=a"):
            node.request(method, f"{path}?{query}").expect(400, "bruit has no")
        for header in ("X-Consul-Namespace", "X-Consul-Partition"):
            node.request(method, path, headers={header: "a"}).expect(400, header)
    for field in ("Namespace", "Partition", "PeerName"):
        node.put("catalog/deregister", {"Node": "db", field: "a"}, 400)
        node.put("catalog/register", external | {"Address": "10.0.0.2", field: "a"}, 400)
        node.put("catalog/register", external | {"Checks": [{"Name": "c", field: "a"}]}, 400)
    expect_refusal(bruit(lab, node, "consul kv delete", "a", CONSUL_NAMESPACE="a"), "no namespaces")
    expect_refusal(bruit(lab, node, "consul kv import", '[{"key": "a", "namespace": "a"}]'), "no namespaces")
    same(bruit(lab, node, "consul kv get", "a", CONSUL_NAMESPACE="default"), (0, "here\n"))
    same(node.read("catalog/node/db")["Node"]["Address"], "10.0.0.1")
    node.request("DELETE", "kv/a?datacenter=DC1", headers={"X-Consul-Namespace": "default"}).expect(200)


@discovery()
def test_a_reload_changes_only_the_tags_that_the_file_has_changed(lab: Lab) -> None:
    path = pathlib.Path(write_file(lab, "tags.json", {"tags": {"weight": "2", "a": "1", "b": "1", "c": "1"}}))
    node = Node(lab, flags=[f"-config-file={path}"])
    same(bruit(lab, node, "tags", "-set=weight=0", "-set=own=1", "-set=a=mine", "-delete=b")[0], 0)
    same(bruit(lab, node, "reload")[0], 0)
    same(tags_of(node), {"weight": "0", "own": "1", "a": "mine", "c": "1"})
    path.write_text(json.dumps({"tags": {"weight": "2", "a": "2", "b": "1", "d": "1"}}), encoding="utf-8")
    same(bruit(lab, node, "reload")[0], 0)
    same(tags_of(node), {"weight": "0", "own": "1", "a": "2", "d": "1"})
    path.write_text(json.dumps({"tags": {"weight": "2.5"}}), encoding="utf-8")
    expect_refusal(bruit(lab, node, "reload"), "whole number")
    same(tags_of(node)["weight"], "0")


@discovery()
def test_a_weight_that_is_no_whole_number_is_refused(lab: Lab) -> None:
    node = Node(lab)
    for weight in ("0.0", "", "-1", "65536", " 2"):
        expect_refusal(bruit(lab, node, "tags", "-set", "weight=" + weight), "whole number")
    same(bruit(lab, node, "tags", "-set", "weight=65535")[0], 0)
    address = lab.block.address(9)
    for flag in ("-tag=weight=2.5", "-tags-file=" + write_file(lab, "tags", {"weight": "2.5"})):
        code, out, err = lab.command("ours", "agent", f"-bind={address}", f"-rpc-addr={address}:7373", flag)
        expect_refusal((code, out + err), "whole number")


@discovery()
def test_the_doctor_names_such_a_weight_of_another_member(lab: Lab) -> None:
    if lab.binaries["real"] is None:
        raise Skip("only Serf lets such a weight be set")
    node = Node(lab)
    lab.agent("real", name="drained", tags={"weight": "0.0"}, join=node.agent)
    becomes(lambda: "drained (weight=0.0)" in json.dumps(node.read("bruit/doctor")), True)
    assert "drained (weight=0.0)" in bruit(lab, node, "doctor")[1]
