"""What must last needs a place: an agent without a data directory refuses what a restart would lose."""
import os
import subprocess
from typing import Any

from harness import SECONDS, Node, becomes, discovery, folder, same
from stories import Site
from support import Lab, die_with_parent

EXTERNAL = {"Node": "db", "Address": "10.0.0.1"}


def plain_node(lab: Lab, name: str = "alpha", **options: Any) -> Node:
    """Each test is a process of its own, so the others keep the rig's variable."""
    os.environ.pop("BRUIT_IN_MEMORY", None)
    return Node(lab, name, **options)


def command_line(lab: Lab, node: Node, command: str, *words: str) -> list[str]:
    flag = "-http-addr=" + node.url if command.startswith("consul") else "-rpc-addr=" + node.rpc_text
    return [lab.binaries["ours"], *command.split(), flag, *words]


def bruit(lab: Lab, node: Node, command: str, *words: str) -> tuple[int, str]:
    done = subprocess.run(command_line(lab, node, command, *words), stdin=subprocess.DEVNULL, capture_output=True,
                          text=True, timeout=60, check=False)
    return done.returncode, done.stdout + done.stderr


def expect_success(result: tuple[int, str]) -> None:
    assert result[0] == 0, result


def expect_both_ways(result: tuple[int, str]) -> None:
    assert result[0] == 1 and "-data-dir" in result[1] and "-in-memory" in result[1], result


def expect_no_place(node: Node, path: str, body: Any) -> None:
    node.request("PUT", path, body).expect(500, "-data-dir").expect(500, "-in-memory")


@discovery()
def test_no_way_in_takes_a_lasting_key_without_a_disk(lab: Lab) -> None:
    node = plain_node(lab)
    for flags in [], ["-ack=1"]:
        expect_both_ways(bruit(lab, node, "kv put", *flags, "a", "1"))
    expect_both_ways(bruit(lab, node, "kv cas", "-version=0", "a", "1"))
    expect_both_ways(bruit(lab, node, "consul kv import", '[{"key": "a", "value": "MQ=="}]'))
    for path in "kv/a", "kv/a?flags=7", "bruit/key/a?version=0":
        expect_no_place(node, path, "1")
    expect_no_place(node, "catalog/register", EXTERNAL)
    node.get("kv/?recurse").expect(404)

    expect_success(bruit(lab, node, "kv put", "-ttl=1h", "expiring", "1"))
    expect_success(bruit(lab, node, "kv put", "-owner=alpha", "owned", "1"))
    expect_success(bruit(lab, node, "kv delete", "expiring"))
    node.request("DELETE", "kv/owned").expect(200)
    node.put("catalog/deregister", {"Node": "db"})


@discovery()
def test_a_refused_restore_deletes_nothing(lab: Lab) -> None:
    node, source, backup = plain_node(lab), plain_node(lab, "beta", flags=["-in-memory"]), folder(lab) + "/backup"
    expect_success(bruit(lab, source, "kv put", "-ttl=1h", "expiring", "1"))
    expect_success(bruit(lab, source, "backup", backup))
    expect_success(bruit(lab, node, "restore", backup))
    source.put("kv/lasting", "1")
    expect_success(bruit(lab, source, "kv delete", "expiring"))
    expect_success(bruit(lab, source, "backup", backup))
    expect_both_ways(bruit(lab, node, "restore", "-prune", "-prefix=", backup))
    expect_both_ways(bruit(lab, node, "consul snapshot restore", backup))
    same(node.read("kv/?keys"), ["expiring"])


@discovery()
def test_the_disk_of_another_member_is_a_place_for_keys_until_it_leaves(lab: Lab) -> None:
    keeper = plain_node(lab, flags=["-data-dir=" + folder(lab)])
    node = plain_node(lab, "beta", flags=["-retry-join=" + keeper.gossip_address])
    expect_success(bruit(lab, node, "kv put", "a", "1"))
    node.put("kv/b", "2")
    node.put("catalog/register", EXTERNAL)
    expect_no_place(node, "agent/service/register", {"Name": "web"})
    keeper.kill()
    becomes(lambda: node.members()["alpha"].status, "failed")
    expect_success(bruit(lab, node, "kv put", "-ack=1", "a", "2"))
    expect_success(bruit(lab, node, "force-leave", "alpha"))
    expect_both_ways(bruit(lab, node, "kv put", "-ack=1", "a", "3"))
    same(bruit(lab, node, "kv get", "a"), (0, "2"))


@discovery()
def test_a_write_waits_until_the_agent_has_met_the_member_with_the_disk(lab: Lab) -> None:
    keeper = plain_node(lab, flags=["-data-dir=" + folder(lab)])
    keeper.pause()
    node = plain_node(lab, "beta", flags=["-retry-join=" + keeper.gossip_address])
    by_http = node.send("PUT", "kv/a", "1")
    with subprocess.Popen(command_line(lab, node, "kv put", "-timeout=30s", "b", "2"),
                          stdout=subprocess.DEVNULL) as by_rpc:
        expect_both_ways(bruit(lab, node, "kv put", "-ack=1", "-timeout=200ms", "c", "3"))
        keeper.resume()
        same(by_rpc.wait(SECONDS), 0)
    by_http.answer().expect(200)


@discovery()
def test_only_services_that_come_back_by_themselves_are_taken(lab: Lab) -> None:
    node = plain_node(lab, config={"service": {"name": "filed"}})
    expect_both_ways(bruit(lab, node, "service register", "-name=web"))
    expect_no_place(node, "agent/service/register", {"Name": "web"})
    expect_no_place(node, "agent/check/register", {"Name": "cron", "TTL": "1h", "ServiceID": "filed"})
    wrapper = subprocess.Popen(command_line(lab, node, "service run", "-name=wrapped", "--", "sleep", "600"),
                               preexec_fn=die_with_parent)
    lab.cleanup.callback(wrapper.kill)
    becomes(lambda: sorted(node.read("agent/services")), ["filed", "wrapped"])
    same(node.read("agent/checks?filter=Name==cron"), {})
    node.put("agent/service/maintenance/filed?enable=true")


@discovery()
def test_the_flag_the_key_and_the_variable_allow_both(lab: Lab) -> None:
    nodes = [plain_node(lab, flags=["-in-memory"]), plain_node(lab, "beta", config={"in_memory": True})]
    os.environ["BRUIT_IN_MEMORY"] = "1"
    for node in *nodes, Node(lab, "gamma"):
        node.put("kv/a", "1")
        node.register("web")
    os.environ["BRUIT_IN_MEMORY"] = "0"
    expect_no_place(Node(lab, "delta"), "kv/a", "1")


@discovery()
def test_consuls_agent_needs_a_place_to_start(lab: Lab) -> None:
    Site(lab, lab.binaries["ours"]).play("""
a$ env -u BRUIT_IN_MEMORY consul agent -server 2>&1 | grep -c 'data_dir cannot be empty.*-in-memory'
1
a& env -u BRUIT_IN_MEMORY consul agent -server -in-memory
a$ consul kv put a 1 && consul services register -name=web
Success! Data written to: a
Registered service: web
b& env -u BRUIT_IN_MEMORY consul agent -dev
b$ consul kv put a 1 && consul services register -name=web
Success! Data written to: a
Registered service: web
c& env BRUIT_IN_MEMORY=1 consul agent -server
c$ consul kv put a 1
Success! Data written to: a
""")


@discovery()
def test_with_heartbeats_the_error_does_not_send_the_user_to_another_agent(lab: Lab) -> None:
    result = bruit(lab, plain_node(lab, flags=["-detector=heartbeat"]), "kv put", "a", "1")
    expect_both_ways(result)
    assert "heartbeats do not tell" in result[1], result
