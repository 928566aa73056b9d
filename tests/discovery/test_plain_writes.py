"""A write without -ack survives the loss of any one member (K39 to K45), in the commands, RPC and HTTP."""
import json
import os
import select
import subprocess
from typing import Any

from harness import Node, becomes, cluster, discovery, folder, same, write_file
from rig import msgpack
from support import Network

REMEDIES = ("ack=1", "kv_ack=1")


def run(lab: Any, node: Node, words: str) -> tuple[int, str]:
    addresses = {"BRUIT_RPC_ADDR": node.rpc_text, "CONSUL_HTTP_ADDR": node.url}
    done = subprocess.run([lab.binaries["ours"], *words.split()], env=os.environ | addresses, text=True,
                          capture_output=True, timeout=120, check=False)
    return done.returncode, done.stdout + done.stderr


def fails(outcome: tuple[int, str], *phrases: str) -> None:
    assert outcome[0] == 1 and all(phrase in outcome[1] for phrase in phrases), outcome


def refusal_of(node: Node, key: str) -> str:
    """The error of a plain write by RPC that was not made. The command cannot enter the node's namespace."""
    node.rpc().send("kv-put", {"Key": key, "Value": "1"})
    error: str = node.rpc().read()["Error"]
    if not error:
        same(node.rpc().read()["Error"], "")
    return error


@discovery()
def test_each_way_to_write_waits_for_the_second_member(lab: Any) -> None:
    alpha, beta = cluster(lab, 2)
    backup = folder(lab) + "/backup"
    export = write_file(lab, "export", [{"key": f"app/{number}", "value": "MQ=="} for number in range(300)])

    def held() -> int:
        return int(beta.rpc().call("kv-stat", has_answer=True)["keys"])

    for words, count in [(f"consul kv import @{export}", 300), (f"backup {backup}", 300),
                         ("kv delete -recurse app/", 0), (f"restore {backup}", 300),
                         ("consul kv delete -recurse app/", 0), ("kv put a 1", 1),
                         ("kv put -ttl=1h b 1", 2), ("consul kv put -flags=7 c 1", 4), ("kv delete a", 3)]:
        same((run(lab, alpha, words)[0], held()), (0, count))
    beta.pause()
    for words in "kv put -timeout=100ms a 2", "kv delete -timeout=100ms a", "kv delete -recurse -timeout=100ms b":
        fails(run(lab, alpha, words), "may still take effect", *REMEDIES)
    for words in "kv put -ack=1 a 3", "kv put -owner=alpha owned 1", "kv delete owned":
        same(run(lab, alpha, words)[0], 0)
    alpha.put("kv/a?ack=1", "4")
    alpha.request("PUT", "kv/a?ack=2", "5").expect(400, "takes only 1")


@discovery()
def test_a_repeat_that_finds_nothing_to_change_waits_for_the_first_attempt(lab: Any) -> None:
    alpha = Node(lab, flags=["-watch=off", "-profile=wan"])
    beta = Node(lab, "beta", flags=["-watch=off", "-profile=wan"], join=alpha)
    lab.meet()
    alpha.put("kv/app/1", "secret")
    beta.pause()
    for words in ["kv delete -recurse -timeout=100ms app/"] * 2 + ["kv delete -timeout=100ms app/1"]:
        fails(run(lab, alpha, words), "may still take effect")
    alpha.request("DELETE", "bruit/key/app/1?timeout=100ms").expect(500, "may still take effect")
    repeat = alpha.send("DELETE", "kv/app/1")
    alpha.read("status/leader")  # the agent has taken the delete when it answers a later request
    same(select.select([repeat.connection.sock], [], [], 0.1)[0], [])
    beta.resume()
    same((repeat.connection.getresponse().status, beta.get("kv/app/1").status), (200, 404))
    same(run(lab, alpha, "kv delete -recurse app/")[0], 0)
    alpha.request("PUT", "kv/a?ttl=1s", "1").expect(400, "/v1/bruit/key/")


@discovery()
def test_an_import_that_nobody_confirms_fails_at_its_end(lab: Any) -> None:
    """The other store has no room for the first entry, and confirms the last."""
    alpha = Node(lab)
    Node(lab, "small", flags=["-kv-memory=20kB"], join=alpha)
    lab.meet()
    export = write_file(lab, "export", [{"key": "large", "value": "eHh4" * 10000}, {"key": "small", "value": "MQ=="}])
    fails(run(lab, alpha, f"consul kv import @{export}"), "Imported: large", "is full", "not confirmed")


@discovery()
def test_writes_beyond_the_queue_wait(lab: Any) -> None:
    alpha, beta = cluster(lab, 2)
    count, rpc = 5000, alpha.rpc()
    rpc.socket.sendall(b"".join(msgpack.pack({"Command": "kv-put", "Seq": 100 + number}) +
                                msgpack.pack({"Key": f"k{number}", "Ack": number // 4300 * 2})
                                for number in range(count)))
    same({rpc.read()["Error"] for _ in range(2 * count)}, {""})
    same(beta.rpc().call("kv-stat", has_answer=True)["keys"], count)


@discovery()
def test_a_write_waits_for_the_sync_and_replaces_the_value(lab: Any) -> None:
    seed = Node(lab, "seed")
    seed.put("kv/limit", "real")
    seed.pause()
    node = Node(lab, flags=["-retry-join=" + seed.gossip_address])
    fails(run(lab, node, "kv put -timeout=100ms limit default"), "nothing was written", *REMEDIES)
    node.rpc().send("kv-put", {"Key": "limit", "Value": "new", "Timeout": 60 * 10**9})
    node.read("status/leader")  # the agent has taken the write when it answers a later request
    seed.resume()
    same((node.rpc().read()["Error"], node.rpc().read()["Error"]), ("", ""))
    same([entry["Value"] for entry in seed.read("bruit/key/limit?all=true")["Entries"]], ["new"])


def await_failures(node: Node, others: list[Node]) -> None:
    becomes(lambda: {node.members()[other.name].status for other in others}, {"failed"})


def split(lab: Any, first: str, second: str, **config: Any) -> tuple[list[Node], list[Node]]:
    """Each letter is an agent on that side, and an S is a server. Returns when all know of the partition."""
    network, sides = Network(), ([], [])
    nodes: list[Node] = []
    for side, letters in enumerate((first, second)):
        for letter in letters:
            number = 1 + len(nodes)
            nodes.append(Node(lab, f"n{number}", config={"reconnect_interval": "1s", **config},
                              tags={"role": "consul"} if letter == "S" else {"role": "node"},
                              address=network.add_address(side + 1, number), namespace=network.sides[side],
                              client_address=f"127.0.0.{number}", join=nodes[0] if nodes else None))
            sides[side].append(nodes[-1])
    lab.agree()
    nodes[0].put("kv/old", "1")
    becomes(lambda: [node.get("kv/old").status for node in nodes], [200] * len(nodes))
    network.cut()
    for here, there in sides, sides[::-1]:
        await_failures(here[0], there)
    return sides


@discovery()
def test_an_agent_that_is_cut_off_and_alone_writes_nothing(lab: Any) -> None:
    [lone], others = split(lab, "c", "cc")
    error = refusal_of(lone, "new")
    assert all(phrase in error for phrase in ("nothing was written", "cut off", *REMEDIES)), error
    for method, path in ("PUT", "kv/new"), ("DELETE", "kv/old"), ("DELETE", "kv/?recurse"), ("PUT", "snapshot"):
        lone.request(method, path, "1").expect(500, "No cluster leader: nothing was written")
    lone.request("PUT", "bruit/key/new?version=0", "1").expect(500, "nothing was written")
    same(lone.read("kv/?keys"), ["old"])
    lone.put("catalog/register", json.dumps({"Node": "rds", "Address": "10.9.0.7"}))
    others[0].put("kv/new", "1")
    for other in others:
        lone.rpc().call("force-leave", {"Node": other.name})
    becomes(lambda: lone.request("PUT", "kv/new", "1").status, 200)


@discovery()
def test_the_setting_lets_a_site_write_offline(lab: Any) -> None:
    [lone], _ = split(lab, "c", "cc", kv_ack=1)
    same(refusal_of(lone, "new"), "")
    lone.put("kv/other", "1")


@discovery()
def test_consuls_routes_write_on_the_side_that_has_most_servers(lab: Any) -> None:
    """The side with most members has the fewest servers. bruit's own writes need only a second member."""
    many, few = split(lab, "cSc", "SS")
    many[0].request("PUT", "kv/new", "1").expect(500, "reaches no majority")
    few[0].put("kv/new", "1")
    many[0].get("kv/old?consistent").expect(500, "No cluster leader")
    same([side[0].read("status/leader") != "" for side in (many, few)], [False, True])
    same([few[0].get("kv/old?consistent").status, many[0].get("kv/old").status], [200, 200])
    same([refusal_of(side[0], "own") for side in (many, few)], ["", ""])
