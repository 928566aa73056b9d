"""What the journal hears of: instances, keys, requests, secrets, and the agent's own gaps."""
import base64
import pathlib
import re
import signal
import time
from typing import Any

from harness import SECONDS, Node, becomes, cluster, discovery, folder, same, write_file
from support import Network, until
from test_external_checks import URL, Site, Target, register
from test_signed_tokens import Host
from test_tokens import error_of, login
from trust import Pair, replace

Entry = dict[str, Any]


def entries(node: Node, kind: str, name: str = "") -> list[Entry]:
    found: list[Entry] = node.read(f"bruit/history?kind={kind}&name={name}&limit=1000")["Entries"]
    return found


def told(node: Node, kind: str, *fields: str, name: str = "") -> list[tuple[Any, ...]]:
    return [tuple(entry.get(field) for field in fields) for entry in entries(node, kind, name)]


def tells(node: Node, kind: str, fields: str, *wanted: tuple[Any, ...], name: str = "") -> None:
    becomes(lambda: told(node, kind, *fields.split(), name=name), list(wanted))


def last(node: Node, kind: str, fields: str, *wanted: Any) -> Entry:
    becomes(lambda: told(node, kind, *fields.split())[-1:], [wanted])
    return entries(node, kind)[-1]


def synced_cluster(lab: Any, count: int) -> list[Node]:
    nodes: list[Node] = cluster(lab, count)
    becomes(lambda: {node.rpc().call("kv-stat", has_answer=True)["peers"] for node in nodes}, {count - 1})
    becomes(lambda: told(nodes[-1], "agent", "Action")[-1], ("synced",))
    return nodes


def now_ms() -> int:
    return int(time.time() * 1000)


@discovery()
def test_another_agent_tells_the_life_of_an_instance(lab: Any) -> None:
    alpha, beta = synced_cluster(lab, 2)
    fields = "Action Was Health Detail"
    check = {"TTL": "1h", "Status": "passing"}
    beta.register("shop", ID="shop-1", Port=80, Tags=["v1"], Meta={"password": "hunter2"}, Check=check)
    entry = last(alpha, "service", fields, "registered", None, "passing", "port 80, tags v1")
    same([entry[field] for field in ("Member", "Service", "Instance", "By")], ["beta", "shop", "shop-1", "beta"])
    beta.put("agent/check/fail/service:shop-1?note=pool-exhausted")
    last(alpha, "service", fields, "health", "passing", "critical", "service:shop-1: pool-exhausted")
    beta.put("agent/service/maintenance/shop-1?enable=true&reason=repair")
    last(alpha, "service", fields, "maintenance", "critical", "maintenance", "repair")
    beta.put("agent/service/maintenance/shop-1?enable=false")
    last(alpha, "service", fields, "maintenance-ended", "maintenance", "critical", "service:shop-1: pool-exhausted")
    beta.put("agent/check/pass/service:shop-1?note=fine")
    last(alpha, "service", fields, "health", "critical", "passing", "service:shop-1: fine")
    beta.register("shop", ID="shop-1", Port=80, Tags=["v2"], Check=check)
    last(alpha, "service", fields, "registered", "passing", "passing", "port 80, tags v2")
    beta.register("shop", ID="shop-1", Port=80, Tags=["v2"], Check=check)
    beta.register("till", ID="shop-1")
    last(alpha, "service", "Action Service Was", "registered", "till", None)
    same(told(alpha, "service", "Action", "Service", "Health")[6:-1], [("deregistered", "shop", None)])
    assert "hunter2" not in alpha.get("bruit/history").text


@discovery()
def test_what_befalls_a_host_is_one_entry_with_its_instances(lab: Any) -> None:
    alpha, beta = synced_cluster(lab, 2)
    for number in range(20):
        beta.register(f"s{number:02}")
    becomes(lambda: len(entries(alpha, "service")), 20)
    beta.put("agent/maintenance?enable=true&reason=kernel")
    last(alpha, "service", "Action Member Instance InstanceCount Detail", "maintenance", "beta", None, 20, "kernel")
    beta.put("agent/maintenance?enable=false")
    last(alpha, "service", "Action Health", "maintenance-ended", "passing")
    beta.put("agent/check/register", {"Name": "disk", "TTL": "1h", "Status": "passing"})
    beta.put("agent/check/fail/disk?note=full")
    last(alpha, "service", "Action Health Detail InstanceCount", "health", "critical", "disk: full", 20)
    beta.kill()
    entry = last(alpha, "member", "Action Member InstanceCount", "failed", "beta", 20)
    same(entry["Instances"][7], {"Service": "s07", "Instance": "s07"})
    same(told(alpha, "member", "Action", name="s07"), [("failed",)])
    same(len(entries(alpha, "service")), 23)


@discovery()
def test_external_services_are_told_as_readers_see_them(lab: Any) -> None:
    alpha, beta = synced_cluster(lab, 2)
    fields = "Action Member Instance Was Health By"

    def report(status: str) -> None:
        beta.put("catalog/register", {"Node": "RDS", "Address": "10.0.0.9", "Service": {"ID": "db-1", "Service": "db"},
                                      "Check": {"CheckID": "up", "ServiceID": "db-1", "Status": status, "Output": "x"}})
    report("critical")
    last(alpha, "service", fields, "registered", "RDS", "db-1", None, "critical", "beta")
    report("passing")
    last(alpha, "service", fields, "health", "RDS", "db-1", "critical", "passing", "beta")
    report("critical")
    beta.put("catalog/deregister", {"Node": "RDS"})
    same(told(beta, "service", "Action", "Health", name="db"),
         [("registered", "critical"), ("health", "passing"), ("health", "critical"), ("deregistered", None)])
    same(entries(alpha, "key"), [])


@discovery()
def test_the_removal_of_an_external_node_is_a_request_about_the_node(lab: Any) -> None:
    node = Node(lab)
    for name, count in ("small", 3), ("large", 200):
        for i in range(count):  # the keys of these IDs sort before the node's own
            service = {"ID": f"-{name}-{i}", "Service": "db"}
            node.put("catalog/register", {"Node": name, "Address": "10.0.0.9", "Service": service})
    node.put("catalog/deregister", {"Node": "small", "ServiceID": "-small-0"})
    node.put("catalog/deregister", {"Node": "small"})
    node.put("catalog/deregister", {"Node": "large"})
    fields = "Member", "Instance", "InstanceCount"
    same(told(node, "request", *fields, name="db")[-3:],
         [("small", "-small-0", None), ("small", None, 2), ("large", None, 200)])
    same(told(node, "service", "Action", *fields, name="db")[-2:],
         [("deregistered", "small", "-small-2", None), ("deregistered", "large", None, 200)])


@discovery()
def test_a_failed_host_is_in_the_history_of_each_of_its_instances(lab: Any) -> None:
    data = folder(lab)
    alpha = Node(lab, flags=["-data-dir=" + data])
    beta, _ = Node(lab, "beta", join=alpha), Node(lab, "gamma", join=alpha)
    names = [f"service-with-a-long-name-{i:03}" for i in range(100)]
    for name in names:
        beta.register(name, ID=name + "-1")
    becomes(lambda: len(entries(alpha, "service")), len(names))
    beta.kill()
    last(alpha, "member", "Action InstanceCount", "failed", len(names))
    alpha.stop(signal.SIGTERM)
    alpha.kill()
    alpha.start()
    for name in names[0], names[-1], names[-1] + "-1":
        assert ("failed", "beta") in told(alpha, "member", "Action", "Member", name=name), name
    same(entries(alpha, "member", "absent"), [])


@discovery()
def test_the_results_of_an_external_check_are_told_without_its_credentials(lab: Any) -> None:
    site = Site(lab, [1, 2])
    first, second = site.nodes
    target = Target(site.network)
    register(first, {"http": {"HTTP": URL + "/?secret=rose", "Header": {"X-Key": ["rose"]}}}, "critical")
    last(second, "service", "Action Member Service Was Health", "health", "rds", "db", "critical", "passing")
    target.status = 500
    assert "500" in last(second, "service", "Action Was Health", "health", "passing", "critical")["Detail"]
    same(len(entries(second, "service")), 3)
    assert "rose" not in first.get("bruit/history").text + second.get("bruit/history").text


@discovery()
def test_keys_are_told_with_their_writer_unless_they_end_by_themselves(lab: Any) -> None:
    alpha, beta = synced_cluster(lab, 2)
    beta.put("kv/app/a?flags=7", "1")
    beta.put("bruit/key/lease?ttl=1h", "1")
    beta.rpc().call("kv-put", {"Key": "mine", "Value": b"1", "Lifetime": "owned"}, has_answer=True)
    beta.request("DELETE", "kv/lease").expect(200)
    beta.request("DELETE", "kv/absent").expect(200)
    beta.put("bruit/key/app/b", "1")
    beta.put("bruit/key/app/b?ttl=1h", "2")
    alpha.request("DELETE", "kv/app/?recurse").expect(200)
    for node in (alpha, beta):
        tells(node, "key", "Action Key By Detail Earliest", ("written", "app/a", "beta", None, None),
              ("written", "app/b", "beta", None, None), ("written", "app/b", "beta", "it now has a TTL", None),
              ("deleted", "app/a", "alpha", None, None))
    tells(beta, "request", "Action Key", ("PUT /v1/kv/", "app/a"), ("kv-put", "app/b"), ("kv-put", "app/b"))
    tells(alpha, "request", "Action Key Prefix", ("DELETE /v1/kv/", "app/", True), name="app/a")


@discovery()
def test_a_request_names_its_token_and_client_and_no_secret(lab: Any) -> None:
    old, new = (base64.b64encode(letter * 32).decode() for letter in (b"o", b"n"))
    tokens = write_file(lab, "tokens", "write s3cret-a name=admin\nwrite s3cret-b key:shop/\nread s3cret-c\n")
    data = folder(lab)
    node = Node(lab, flags=["-token-file=" + tokens, "-encrypt=" + old, "-data-dir=" + data])
    admin = {"X-Consul-Token": "s3cret-a"}
    rpc = login(node, "s3cret-a")
    node.put("kv/shop/a?token=s3cret-b", "s3cret-value")
    node.put("kv/other?token=s3cret-b", "s3cret-value", 403)
    node.request("PUT", "agent/service/deregister/s3cret-typo", None, admin).expect(404)
    assert error_of(login(node, "s3cret-c"), "kv-delete", {"Key": "shop/a"}, True)
    rpc.call("kv-delete", {"Key": "shop/a"}, has_answer=True)
    for _ in range(2):
        node.request("PUT", "agent/service/register", {"name": "web", "id": "web-1", "Token": "s3cret-body",
                                                      "Check": {"TTL": "1h"}}, admin).expect(200)
    node.request("PUT", "agent/check/pass/service:web-1", None, admin).expect(200)
    rpc.call("maintenance", {"ID": "web-1", "Enable": True})
    node.request("PUT", "bruit/topic/news", "s3cret-message", admin).expect(200)
    node.request("PUT", "event/fire/deploy", "s3cret-payload", admin).expect(200)
    node.request("POST", "operator/keyring", {"Key": new}, admin).expect(200)
    rpc.call("use-key", {"Key": new}, has_answer=True)
    rpc.call("list-keys", has_answer=True)
    rpc.call("remove-key", {"Key": old}, has_answer=True)
    replace(tokens, "write s3cret-a name=admin\nwrite s3cret-b key:till/\nread s3cret-d name=page\n")
    rpc.call("reload")

    answer = node.get("bruit/history", admin).expect(200)
    of_kind = {kind: [entry for entry in answer.json["Entries"] if entry["Kind"] == kind]
               for kind in ("request", "security", "key")}
    same([(entry["Action"], entry.get("Key") or entry.get("Instance"), entry.get("Detail"), entry["Token"])
          for entry in of_kind["request"]],
         [("PUT /v1/kv/", "shop/a", None, "line 2"), ("kv-delete", "shop/a", None, "admin"),
          *[("PUT /v1/agent/service/register", "web-1", None, "admin")] * 2,
          ("maintenance", "web-1", "enable", "admin"),
          ("PUT /v1/event/fire/", None, "deploy", "admin"), ("install-key", None, None, "admin"),
          ("use-key", None, None, "admin"), ("remove-key", None, None, "admin"), ("reload", None, None, "admin")])
    same(of_kind["key"][1]["Client"], "%s:%d" % rpc.socket.getsockname())
    same([entry["Token"] for entry in of_kind["key"]], ["line 2", "admin"])
    same([entry["Detail"] for entry in of_kind["security"]],
         ["installed a gossip key; the keyring has 2", "began to use another gossip key; the keyring has 2",
          "removed a gossip key; the keyring has 1",
          "removed the token of line 3, changed the rights of the token of line 2, added the token 'page' in this "
          "agent's file"])
    node.stop(signal.SIGTERM)
    stored = pathlib.Path(data, "history.db").read_bytes()
    assert b"shop/a" in stored
    same([secret for secret in (b"s3cret", old[:8].encode(), new[:8].encode(), b"o" * 8, b"n" * 8)
          if secret in answer.body + stored], [])


@discovery()
def test_each_agent_tells_of_signed_tokens_and_revocations_but_a_newcomer_not_of_old_ones(lab: Any) -> None:
    alpha = Host(lab, "alpha", Pair(lab))
    beta = Host(lab, "beta", alpha.root, alpha)
    secret = alpha.add("shop")
    assert alpha.revoke(alpha.root, "-cert=" + alpha.root.issue("thief").certificate, "thief").get("complete")
    story = [("tokens", None, "added the token 'shop'"), ("revoked", "thief", "revoked thief")]
    tells(beta, "security", "Action Member Detail", *story)
    gamma = Host(lab, "gamma", alpha.root, alpha)
    alpha.token("remove", "shop")
    removal = ("tokens", None, "removed the token 'shop'")
    tells(alpha, "security", "Action Member Detail", *story, removal)
    tells(gamma, "security", "Action Member Detail", removal)
    assert secret not in alpha.get("bruit/history").text


@discovery({"at_start": {"is_alone_first": False}, "later": {"is_alone_first": True}})
def test_the_first_sync_is_one_line(lab: Any, is_alone_first: bool) -> None:
    alpha = Node(lab)
    alpha.register("web")
    for number in range(300):
        alpha.rpc().call("kv-put", {"Key": f"old/{number}", "Value": b"1"}, has_answer=True)
    beta = Node(lab, "beta", join=None if is_alone_first else alpha)
    if is_alone_first:
        becomes(lambda: beta.get("bruit/ready").status, 200)
        beta.put("agent/join/" + alpha.gossip_address)
    entry = last(beta, "agent", "Action", "synced")
    # An agent that was alone writes its services again when it meets a peer.
    assert re.fullmatch("its first sync brought 30[0-2] records", entry["Detail"]), entry
    alpha.put("kv/new", "1")
    tells(beta, "key", "Key", ("new",))
    assert is_alone_first or not entries(beta, "service")


@discovery()
def test_after_a_restart_the_journal_has_what_the_sync_changed(lab: Any) -> None:
    alpha = Node(lab, flags=["-data-dir=" + folder(lab)])
    beta = Node(lab, "beta", ["-data-dir=" + folder(lab)], join=alpha)
    lab.meet()
    alpha.put("kv/doomed", "1")
    alpha.put("kv/forgotten", "1")
    tells(beta, "key", "Key", ("doomed",), ("forgotten",))
    beta.stop(signal.SIGTERM)
    stopped_ms = now_ms()
    alpha.request("DELETE", "kv/forgotten?ack=1").expect(200)
    alpha.stop(signal.SIGTERM)  # a disk keeps no tombstones
    alpha.start()
    alpha.request("DELETE", "kv/doomed?ack=1").expect(200)
    alpha.put("kv/missed?ack=1", "1")
    alpha.register("web")
    written_ms = now_ms()
    until(lambda: now_ms() > written_ms + 1100, SECONDS, "the changes are old")
    beta.start(join=alpha)
    last(beta, "agent", "Action Detail", "synced", "it brought 4 changes that the disk lacked")
    stop, start = entries(beta, "agent")[-3:-1]
    same((stop["Action"], stop.get("Detail")), ("stopped", None))
    same((start["Action"], start["Earliest"]), ("started", stop["Time"]))
    news = {entry["Key"]: entry for entry in entries(beta, "key")}
    same([(news[key]["Action"], news[key].get("By")) for key in ("forgotten", "doomed", "missed")],
         [("deleted", None), ("deleted", "alpha"), ("written", "alpha")])
    same(news["forgotten"]["Earliest"], stop["Time"])
    assert stopped_ms <= news["missed"]["Earliest"] <= written_ms, news
    assert stop["Time"] <= news["doomed"]["Earliest"] <= written_ms < news["doomed"]["Time"], news
    same(told(beta, "service", "Action", "Service"), [("registered", "web")])


@discovery()
def test_a_stall_is_a_gap(lab: Any) -> None:
    alpha, _ = cluster(lab, 2)
    paused_ms = now_ms()
    alpha.pause()
    until(lambda: now_ms() > paused_ms + 2500, SECONDS, "the agent has missed a probe by far")
    alpha.resume()
    until(lambda: ("stalled",) in told(alpha, "agent", "Action"), SECONDS, "the stall is told")
    entry = [entry for entry in entries(alpha, "agent") if entry["Action"] == "stalled"][-1]
    assert paused_ms - 1000 <= entry["Earliest"] <= entry["Time"] - 1000, entry


@discovery()
def test_a_minority_is_a_gap(lab: Any) -> None:
    network = Network()
    nodes: list[Node] = []
    for name, side in (("alpha", 1), ("beta", 2), ("gamma", 2)):
        nodes.append(Node(lab, name, config={"reconnect_interval": "1s"}, namespace=network.sides[side - 1],
                          address=network.add_address(side, 1 + len(nodes)), join=nodes[0] if nodes else None,
                          client_address=f"127.0.0.{1 + len(nodes)}"))
    alpha, beta, _ = nodes
    lab.agree()
    network.cut()
    begin = last(alpha, "agent", "Action Detail", "minority", "it reaches 1 of 3 members")
    beta.put("kv/behind", "1")
    written_ms = now_ms()
    until(lambda: now_ms() > written_ms + 1100, SECONDS, "the write is old")
    network.heal()
    end = last(alpha, "agent", "Action", "majority")
    assert abs(end["Earliest"] - begin["Time"]) < 100, (begin, end)
    assert begin["Time"] <= last(alpha, "key", "Key By", "behind", "beta")["Earliest"] <= written_ms
    assert ("minority",) not in told(beta, "agent", "Action")


@discovery()
def test_marks_are_told_with_who_set_them_and_why(lab: Any) -> None:
    alpha = Node(lab)
    beta = Node(lab, "beta", join=alpha, tags={"zone": "b"})
    lab.meet()
    for node in (alpha, beta):
        node.register("web")
    becomes(lambda: len(alpha.instances("web")), 2)
    fields = "Action Member Instance InstanceCount Was Health By Detail"
    alpha.put("bruit/maintenance?node=beta&id=web&reason=leak&for=1s")
    tells(beta, "service", "Action Detail", *[("registered", None)] * 2, ("maintenance", "leak (for 1s)"),
          ("maintenance-ended", "its time is over"))
    same(told(beta, "service", *fields.split())[2][:7],
         ("maintenance", "beta", "web", None, "passing", "maintenance", "alpha"))
    alpha.put("bruit/maintenance?tag=zone=b&reason=drill")
    last(beta, "service", fields, "maintenance", "beta", None, 1, "passing", "maintenance", "alpha",
         "drill (tag zone=b)")
    alpha.put("bruit/maintenance?node=beta&force")
    last(beta, "service", "Action Was Detail", "maintenance", "maintenance", None)
    beta.request("DELETE", "bruit/maintenance?tag=zone=b").expect(200)
    last(alpha, "service", "Action Health By", "maintenance-ended", "maintenance", "beta")
    beta.request("DELETE", "bruit/maintenance?node=beta").expect(200)
    last(alpha, "service", "Action Health By", "maintenance-ended", "passing", "beta")
    same(told(alpha, "request", "Action", "Member", "Service", "Detail")[1:],
         [("maintenance-set", "beta", "web", None), ("maintenance-set", None, None, "zone=b"),
          ("maintenance-set", "beta", None, None)])
    beta.put("bruit/maintenance?node=beta&reason=own")
    last(alpha, "service", "Action Detail", "maintenance", "own (marked by beta)")


@discovery()
def test_a_restore_is_about_all_keys_and_a_reload_about_its_member(lab: Any) -> None:
    config = write_file(lab, "services.json", {})
    node = Node(lab, flags=["-config-file=" + config])
    node.put("kv/app/a", "1")
    snapshot = node.get("snapshot").expect(200).body
    node.request("DELETE", "kv/app/a").expect(200)
    node.put("snapshot", snapshot)
    assert ("PUT /v1/snapshot",) in told(node, "request", "Action", name="app/a")
    replace(config, '{"service": {"name": "web"}}')
    node.put("agent/reload")
    last(node, "service", "Action Service", "registered", "web")
    last(node, "request", "Action Member Service", "reload", "alpha", None)
    node.put("agent/maintenance?enable=true")
    last(node, "request", "Action Member Detail", "PUT /v1/agent/maintenance", "alpha", "enable")
