"""Nodes without an agent: catalog/register and catalog/deregister."""
import base64
import json
import os
import subprocess
from pathlib import Path
from typing import Any

from dns_client import resolve
from harness import Node, becomes, cluster, discovery, folder, same, write_file
from programs import program

RDS = {"Node": "rds", "Address": "10.9.0.7"}
DB = {"Service": "db", "Port": 5432}
RECORDS = ".consul-flags/.consul-flags/catalog/"


def register(node: Node, **fields: Any) -> None:
    same(node.put("catalog/register", {**RDS, **fields}).json, True)


def checks(node: Node) -> list[tuple[str, str, str]]:
    return [(row["ServiceID"], row["CheckID"], row["Status"]) for row in node.read("health/node/rds")]


def bruit(node: Node, command: str, *words: str) -> str:
    code, out, error = node.lab.command("ours", *command.split(), "-rpc-addr=" + node.rpc_text, *words)
    assert code == 0, error
    return str(out)


@discovery()
def test_external_service_is_found_changed_and_removed_at_any_agent(lab: Any) -> None:
    alpha, beta = cluster(lab, 2, dns=True)
    watch = beta.watch("health/service/db")
    about = {"ID": "40e4a748-2192-161a-0510-9bf59fe950b5", "TaggedAddresses": {"wan": "192.0.2.1"}}
    register(alpha, Service=DB, NodeMeta={"cloud": "yes"}, **about)
    row, = watch.answer().json
    same(({key: row["Node"][key] for key in about}, row["Node"]["Meta"], row["Checks"]), (about, {"cloud": "yes"}, []))
    same(resolve(beta, "db.service.consul").data, ["10.9.0.7"])
    same(resolve(beta, "7.0.9.10.in-addr.arpa", "PTR").data, ["rds.node.dc1.consul."])
    assert "10.9.0.7:5432" in bruit(beta, "service show", "db")
    same(bruit(beta, "kv list"), "")

    index = beta.get("health/service/db").index
    register(beta, Service=DB, NodeMeta={"cloud": "yes"}, **about)
    register(beta, Node="RDS", Address="", SkipNodeUpdate=True, Service={"Service": "cache", "ID": "db/%2F"})
    same((beta.get("health/service/db").index, beta.instances("cache")), (index, ["db/%2F"]))

    register(beta, Address="db.example.com")
    for name in ("db.service.consul", "rds.node.consul"):
        same(resolve(beta, name).data, ["db.example.com."])
    assert "db (db.example.com)" in str(beta.read("bruit/doctor")["findings"])
    assert "db.example.com." in str(resolve(beta, "db.service.consul", "SRV").data)

    definition = {"HTTP": "https://localhost", "Header": {"a": ["b"]}, "Interval": "5s"}
    register(beta, Checks=[{"Name": "ping", "Status": "passing"},
                           {"CheckID": "sql", "ServiceID": "db", "Definition": definition}])
    becomes(lambda: checks(alpha), [("", "ping", "passing"), ("db", "sql", "critical")])
    same((alpha.instances("db?passing"), alpha.read("health/checks/db")[0]["Definition"]), ([], definition))
    register(beta, Check={"Name": "ping", "ServiceID": "db"})
    beta.put("catalog/deregister", {"Node": "rds", "CheckID": "sql"})
    same(checks(beta), [("db", "ping", "critical")])
    beta.put("catalog/deregister", {"Node": "rds", "ServiceID": "db"})
    same((checks(beta), beta.read("catalog/services")), ([], {"cache": []}))
    beta.put("catalog/deregister", {"Node": "rds"})
    becomes(lambda: alpha.read("catalog/node/rds"), None)
    becomes(lambda: beta.read("bruit/keys")["Entries"], [])


@discovery()
def test_external_registrations_at_agents_that_have_not_met_add_up(lab: Any) -> None:
    nodes = [Node(lab), Node(lab, "beta")]
    for node in nodes:
        register(node, Service={**DB, "ID": node.name}, Check={"Name": node.name})
    bruit(nodes[0], "join", nodes[1].gossip_address)
    becomes(lambda: [(node.instances("db"), len(checks(node))) for node in nodes], [(["alpha", "beta"], 2)] * 2)


@discovery()
def test_external_mistakes_change_nothing(lab: Any) -> None:
    node = Node(lab)
    for fields, words in (
            ({"Node": ""}, "provide node"), ({"Address": None}, "provide address"), ({"ID": "7"}, "UUID"),
            ({"Node": "ALPHA"}, "/v1/agent/service/register"), ({"Node": "n" * 999}, "at most"),
            ({"Service": {"Name": "db"}}, "service name"), ({"Service": {**DB, "Port": "1"}}, "'Port'"),
            ({"Service": {**DB, "Kind": "connect-proxy"}}, "mesh"), ({"Service": {"Service": "/" * 200}}, "too long"),
            ({"Service": {**DB, "Tags": ["t" * 70000]}}, "at most"), ({"Checks": [7]}, "CheckID"),
            ({"Check": {"Name": "c", "ServiceID": "other"}}, "Missing service"),
            ({"Check": {"Name": "c", "Node": "other"}}, "another node"),
            ({"Check": {"Name": "c", "Status": "fine"}}, "passing, warning"),
            ({"Check": {"Name": "c"}, "Checks": [{"Name": str(n)} for n in range(128)]}, "128 checks")):
        node.request("PUT", "catalog/register", {**RDS, "Service": DB, **fields}).expect(400, words)
    node.request("PUT", "catalog/register", {**RDS, "Datacenter": "dc9"}).expect(500, "No path")
    node.request("PUT", "catalog/deregister", {"Node": "alpha"}).expect(400, "force-leave")
    node.put("catalog/deregister", {"Node": "unknown"})
    same(node.read("bruit/keys")["Entries"], [])
    taken = node.read("catalog/nodes")[0]["ID"]
    for field in "ID", "Node":
        node.request("PUT", "catalog/register", {**RDS, field: taken}).expect(400, "this ID")
    register(node, Service=DB)
    for part in {"service_id": "other"}, {"ServcieID": "other", "Address": ""}, {"Service": {"ID": "other"}}:
        node.request("PUT", "catalog/deregister", {"Node": "rds", **part}).expect(400, "whole node")
    node.request("PUT", "agent/service/deregister/db").expect(404, 'external node "rds"')
    same(node.instances("db"), ["db"])


@discovery()
def test_a_page_of_folders_names_no_external_node(lab: Any) -> None:
    node = Node(lab)
    register(node, Service=DB)
    for key in [f"-{number}" for number in range(99)] + ["z"]:
        node.put("kv/" + key, "1")
    same(base64.b64decode(node.read("bruit/folder")["Next"]), b".consul-flags/")


@discovery()
def test_external_node_needs_the_scope_of_each_service(lab: Any) -> None:
    tokens = "write one service:db\nwrite both service:db service:cache\nwrite keys key:*\n"
    node = Node(lab, flags=["-token-file=" + write_file(lab, "tokens", tokens + "write admin\n")], wait=False)
    becomes(lambda: lab.command("ours", "members", "-rpc-addr=" + node.rpc_text, "-rpc-auth=one")[0], 0)

    def ask(token: str, verb: str, **fields: Any) -> Any:
        return node.request("PUT", f"catalog/{verb}?token={token}", {**RDS, **fields})

    ask("both", "register", Service={"Service": "cache"}, Check={"Name": "c", "ServiceID": "cache"}).expect(200)
    ask("one", "register", Service=DB).expect(200)
    for fields in ({"Address": "10.6.6.6"}, {"NodeMeta": {"a": "b"}}, {"Check": {"Name": "down"}},
                   {"Service": {**DB, "ID": "cache"}}, {"Service": {"Service": "cache", "ID": "new"}},
                   {"Check": {"Name": "d", "ServiceID": "cache"}}, {"Check": {"Name": "c", "ServiceID": "db"}}):
        ask("one", "register", **fields).expect(403, "service:cache")
    for fields in ({}, {"ServiceID": "cache"}, {"CheckID": "c"}):
        ask("one", "deregister", **fields).expect(403, "service:cache")
    ask("keys", "deregister").expect(403)
    same(node.read("bruit/keys?token=keys")["Entries"], [])
    refusal = lab.command("ours", "kv", "delete", "-rpc-addr=" + node.rpc_text, "-rpc-auth=keys", RECORDS + "rds//")
    assert "Permission denied" in str(refusal), refusal
    node.request("DELETE", "kv/?recurse&token=admin").expect(200)
    same(node.instances("db?token=one"), ["db"])
    ask("one", "deregister", ServiceID="db").expect(200)
    ask("both", "deregister").expect(200)


@discovery(long=True)
def test_external_node_is_hidden_by_a_member_of_its_name(lab: Any) -> None:
    alpha = Node(lab)
    register(alpha, Service=DB)
    for name in ("rds", "RDS"):
        member = Node(lab, name, join=alpha, config={"service": {"name": "web"}})
        becomes(lambda: alpha.read("catalog/services"), {"web": []})
        same(member.read("catalog/services"), {"web": []})
        member.leave("rpc")
        becomes(lambda: alpha.read("catalog/services"), {"db": []})


@discovery(long=True)
def test_external_service_survives_all_agents_and_a_restore(lab: Any) -> None:
    nodes = cluster(lab, 3)
    register(nodes[0], Service=DB, Check={"Name": "sql", "ServiceID": "db", "Status": "warning"})
    for number in range(3):
        nodes.pop(0).leave("rpc")
        nodes.append(Node(lab, f"new-{number}", join=nodes[-1]))
        becomes(lambda: nodes[-1].instances("db"), ["db"])
    backup = os.path.join(folder(lab), "backup")
    bruit(nodes[-1], "backup", backup)
    for node in nodes:
        node.kill()
    empty = Node(lab, "empty", flags=["-data-dir=" + folder(lab)])
    same(empty.instances("db"), [])
    bruit(empty, "restore", backup)
    same(checks(empty), [("db", "sql", "warning")])
    empty.kill()
    empty.start()
    same(checks(empty), [("db", "sql", "warning")])


@discovery(long=True)
def test_external_service_is_managed_by_opentofu(lab: Any) -> None:
    binary = Path(program("tofu", "tools/clients tofu")).resolve()
    alpha, beta = cluster(lab, 2)
    home, plugins = Path(folder(lab)), binary.parents[1] / "plugins"
    source = str(next(plugins.glob("*/hashicorp/consul")).relative_to(plugins))

    def tofu(*words: str) -> None:
        done = subprocess.run([binary, *words, "-no-color"], cwd=home, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr

    for port in (5432, 5433):
        check = {"check_id": "sql", "name": "SQL", "status": "passing", "http": f"https://localhost:{port}",
                 "interval": "5s", "timeout": "1s", "header": [{"name": "a", "value": ["b"]}]}
        (home / "main.tf.json").write_text(json.dumps({
            "terraform": {"required_providers": {"consul": {"source": source}}},
            "provider": {"consul": {"address": alpha.url}},
            "resource": {
                "consul_node": {"rds": {"name": "rds", "address": "db.example.com", "meta": {"cloud": "yes"}}},
                "consul_service": {"db": {"name": "db", "node": "${consul_node.rds.name}", "port": port,
                                          "tags": ["main"], "meta": {"engine": "pg"}, "check": [check]}}}}))
        tofu("init", f"-plugin-dir={plugins}")
        tofu("apply", "-auto-approve")
        becomes(lambda: [row["Service"]["Port"] for row in beta.read("health/service/db?passing")], [port])
        tofu("plan", "-detailed-exitcode")
    bruit(alpha, "maintenance", "-enable", "-node=rds", "-service=db", "-force")
    tofu("apply", "-auto-approve")
    same(alpha.read("health/service/db?passing"), [])
    bruit(alpha, "maintenance", "-disable", "-node=rds", "-service=db")
    tofu("plan", "-detailed-exitcode")
    tofu("destroy", "-auto-approve")
    becomes(lambda: beta.read("bruit/keys")["Entries"], [])


@discovery()
def test_deregister_takes_a_failed_member_which_restores_its_own(lab: Any) -> None:
    tokens = write_file(lab, "tokens", "write admin\nwrite web service:web\nwrite db service:db\nread look\n")
    alpha = Node(lab)
    guarded = Node(lab, "guarded", flags=["-http-token-file=" + tokens], join=alpha)
    services = [{"name": "web", "id": "web-1"}, {"name": "db", "id": "web"}]
    worker = Node(lab, "w1", flags=["-data-dir=" + folder(lab)], join=alpha, config={"services": services})

    def ask(token: str, **fields: Any) -> Any:
        return guarded.request("PUT", f"catalog/deregister?token={token}", {"Node": "W1", **fields})

    def listed() -> Any:
        return [sorted(node.read("catalog/services?token=admin")) for node in (alpha, guarded)]

    def kill_worker() -> None:
        becomes(listed, [["db", "web"]] * 2)
        ask("admin", ServiceID="web-1").expect(400, "is a member")
        worker.kill()
        becomes(lambda: "w1" in bruit(guarded, "members", "-status=failed"), True)

    kill_worker()
    ask("web", ServiceID="web").expect(403, "service:db")
    ask("web").expect(403, "removal of a member")
    ask("look", ServiceID="web-1").expect(403)
    ask("admin", CheckID="serfHealth").expect(400, "ServiceID")
    ask("admin", ServcieID="web-1").expect(400, "whole node")
    ask("admin", Datacenter="dc9").expect(500, "No path")
    guarded.request("PUT", "catalog/register?token=admin", {**RDS, "Node": "w1"}).expect(400, "is a member")
    same(listed(), [["db", "web"]] * 2)
    watch = alpha.watch("health/service/web")
    same([ask("web", ServiceID="web-1").json for _ in range(2)], [True, True])
    watch.answer()
    becomes(listed, [["db"]] * 2)
    worker.start()
    kill_worker()
    same([ask("admin").json for _ in range(2)], [True, True])
    becomes(lambda: (listed(), alpha.read("catalog/node/w1")), ([[], []], None))
    worker.start()
    becomes(listed, [["db", "web"]] * 2)
