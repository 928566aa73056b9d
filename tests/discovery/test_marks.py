"""Marks of maintenance, which any agent sets and every reader applies (docs/reference/maintenance.md)."""
import glob
import json
import os
import shutil
import signal
import threading
from typing import Any

from dns_client import resolve
from harness import Node, becomes, cluster, discovery, folder, same, write_file
from programs import WebServer, missing, program, start
from rig.agent import skip_if_static
from rig.rpc import RpcError
from support import Failure, Skip, enter
from test_upgrade import HAPROXY, fetch, load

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
def test_a_mark_is_set_listed_and_ended_at_any_agent(lab: Any) -> None:
    alpha, beta, gamma = nodes = serving(lab, dns=True)
    watch = beta.watch("health/service/web?passing")
    same(enable(alpha, "-node=GAMMA", "-service=web", "-reason=leaks | memory\n\x1b[2J"),
         "Service web on GAMMA is marked for maintenance\n")
    same(len(watch.answer().json), 2)
    all_see(nodes, "alpha", "beta")
    same(sorted(resolve(gamma, "web.service.consul").data), [alpha.address, beta.address])
    check, = beta.read("health/state/critical")
    same((check["Node"], check["CheckID"], check["Notes"]),
         ("gamma", "_service_maintenance:web", "leaks | memory\n\x1b[2J"))
    for text in bruit(beta, "maintenance"), bruit(beta, "service show", "web").splitlines()[-1]:
        assert "alpha" in text and "leaks" in text and "\x1b" not in text and text.count("\n") <= 1, text
    mark, = json.loads(bruit(gamma, "maintenance", "-format=json"))["marks"]
    same([mark[key] for key in ("node", "service_id", "service", "by")], ["gamma", "web", "web", "alpha"])
    same(bruit(beta, "kv list"), "")
    gamma.get("agent/health/service/id/web").expect(503, "Marked by alpha")

    same(disable(beta, "-node=gamma", "-service=web"), "Service web on gamma is no longer marked for maintenance\n")
    all_see(nodes, "alpha", "beta", "gamma")
    same(disable(beta, "-node=gamma", "-service=web"), "Service web on gamma had no mark\n")

    alpha.put(ROUTE + "?node=beta&for=1h")
    all_see(nodes, "alpha", "gamma")
    assert ", ends in " in bruit(gamma, "maintenance")
    same(enable(gamma, "-node=beta", "-for=300ms"), "Node beta is marked for maintenance, for 300ms\n")
    all_see(nodes, "alpha", "beta", "gamma")
    same((marks(gamma), gamma.request("DELETE", ROUTE + "?node=beta").expect(200).json["Missing"]), ([], True))


@discovery()
def test_a_mark_holds_while_its_host_hangs_is_pruned_restarts_and_loses_its_disk(lab: Any) -> None:
    alpha, beta, gamma = nodes = serving(lab)

    def is_back_and_out() -> None:
        for node in nodes:
            becomes(lambda node=node: node.get("health/node/gamma").text.count('"Status":"passing"'), 1)
            becomes(lambda node=node: node.get("health/service/web").text.count('"Service":{'), 3)
            same(hosts(node), ["alpha", "beta"])

    gamma.pause()
    enable(alpha, "-node=gamma", "-reason=hangs")
    all_see([alpha, beta], "alpha", "beta")
    becomes(lambda: [node.members()["gamma"].status for node in (alpha, beta)], ["failed"] * 2)
    bruit(alpha, "force-leave", "-prune", "gamma")
    becomes(lambda: ["gamma" in node.members() for node in (alpha, beta)], [False] * 2)
    enable(beta, "-node=gamma", "-reason=pruned")
    becomes(lambda: [(mark["By"], mark["Reason"]) for mark in alpha.read(ROUTE)["Marks"]], [("beta", "pruned")])
    gamma.resume()
    becomes(lambda: marks(gamma), ["gamma/"])
    is_back_and_out()
    for loses_disk in False, True:
        gamma.agent.stop(signal.SIGTERM)
        if loses_disk:
            shutil.rmtree(next(flag for flag in gamma.flags if flag.startswith("-data-dir=")).partition("=")[2])
        gamma.start(alpha)
        is_back_and_out()
    disable(gamma, "-node=gamma")
    all_see(nodes, "alpha", "beta", "gamma")
    gamma.kill()
    enable(alpha, "-node=gamma", "-service=web")
    gamma.start(alpha)
    same(hosts(gamma), ["alpha", "beta"])
    disable(alpha, "-node=gamma", "-service=web")

    gamma.leave("rpc")
    becomes(lambda: alpha.members()["gamma"].status, "left")
    enable(alpha, "-node=gamma")
    bruit(alpha, "force-leave", "-prune", "gamma")
    becomes(lambda: "gamma" in alpha.members(), False)
    disable(alpha, "-node=gamma")
    refused(alpha, "nobody has the name 'gamma'", "-enable", "-node=gamma")


@discovery()
def test_a_tag_drains_its_members_and_disable_says_what_still_holds(lab: Any) -> None:
    alpha, beta, gamma = nodes = serving(lab)
    enable(gamma, "-tag=zone=b")
    all_see(nodes, "alpha")
    beta.get("agent/health/service/name/web?format=text").expect(503, "maintenance")
    refused(alpha, "add -node=NAME", "-enable", "-service=other")
    enable(alpha, "-node=gamma", "-service=web")
    enable(beta, "-service=web")
    becomes(lambda: (marks(beta), len(alpha.read(ROUTE + "?node=beta")["Holds"])), (["gamma/web", "zone=b"], 2))

    same(disable(beta), "This node is not in maintenance\n"
         'bruit maintenance: still out: gamma has set a mark, which "bruit maintenance -disable -tag=zone=b" ends\n'
         'bruit maintenance: still out: beta has its own maintenance: '
         'run "bruit maintenance -disable -service=web" there\n')
    assert "-disable -tag=zone=b" in lab.command("ours", "consul", "maint", "-disable", "-http-addr=" + beta.url)[2]
    same(json.loads(run(alpha, "maintenance", "-disable", "-tag=zone=b", "-format=json")[1])["holds"],
         ['alpha has set a mark, which "bruit maintenance -disable -node=gamma -service=web" ends',
          'beta has its own maintenance: run "bruit maintenance -disable -service=web" there'])
    assert "still out" not in disable(alpha, "-node=gamma", "-service=web")
    all_see(nodes, "alpha", "gamma")
    assert "had no mark" in (text := disable(beta, "-node=beta")) and "its own maintenance" in text, text
    assert "still out" not in disable(beta, "-service=web")
    all_see(nodes, "alpha", "beta", "gamma")

    enable(alpha, "-tag=zone=a")
    bruit(gamma, "tags", "-set", "zone=a")
    all_see(nodes, "beta")


@discovery()
def test_mistakes_and_the_last_healthy_instance_are_refused(lab: Any) -> None:
    alpha, beta = cluster(lab, 2, tags={"zone": "a"})
    alpha.register("web", ID="web-1")
    beta.register("web", ID="web-2", Check={"TTL": "1h", "Status": "warning"})
    alpha.put("catalog/register", {"Node": "rds", "Address": "10.9.0.7", "Service": {"Service": "db"}})
    becomes(lambda: (alpha.instances("web"), beta.instances("web"), hosts(beta, "db")),
            (["web-1", "web-2"], ["web-1", "web-2"], ["rds"]))
    for words, *flags in (
            ("did you mean 'alpha'?", "-node=alhpa", "-force"),
            ("did you mean 'web-1'?", "-node=alpha", "-service=web"),
            ("on that node with the ID", "-node=beta", "-service=cache"), ("nobody has the tag", "-tag=zone=A"),
            ("key=value", "-tag=zone"), ("key=value", "-tag=zone="), ("-node is empty", "-node="),
            ("-tag is empty", "-tag="), ("-service is empty", "-node=alpha", "-service="),
            ("one -node or one -tag", "-tag=zone=a", "-tag=role=db"), ("only a tag", "-tag=zone=a", "-service=web-1"),
            ("-node=NAME", "alpha"), ("nobody has the tag", "-tag=a=" + "x" * 510),
            ("add -node", "-for=1h"), ("above 0", "-node=beta", "-for=0s"), ("10 years", "-node=beta", "-for=100000h"),
            ("1024 bytes", "-node=beta", "-reason=" + "x" * 1025), ("too long", "-node=" + "x" * 300),
            ("last healthy instance of 'web'", "-tag=zone=a"), ("last healthy instance of 'db'", "-node=rds"),
            ("last healthy instance of 'web'", "-node=alpha", "-service=web-1")):
        refused(beta, words, "-enable", *flags)
    refused(beta, "nobody has the name", "-disable", "-node=delta")
    for query, status in (("node=delta", 404), ("node=rds", 409), ("node=beta&id=", 400), ("", 400), ("node=%00", 400),
                          ("node=beta&reason=%FF", 400), ("node=beta&service=web-2", 400)):
        beta.put(ROUTE + "?" + query, status=status)
    same(marks(beta), [])

    enable(alpha, "-node=beta")
    enable(alpha, "-node=rds", "-service=db", "-force")
    becomes(lambda: hosts(beta, "db"), [])
    enable(beta, "-node=rds", "-service=db", "-reason=it is out already")
    export = lab.command("ours", "consul", "catalog", "export", "-http-addr=" + beta.url)[1]
    assert "10.9.0.7" in export and "maintenance" not in export, export
    mark = "live/marks/node/beta//"
    for command, key in (("kv-put", ".consul-flags/" + mark), ("kv-delete", ".consul-flags/" + mark), ("kv-put", mark),
                         ("kv-put", "catalog/rds/db/")):
        try:
            alpha.rpc().call(command, {"Key": ".consul-flags/" + key, "Value": "x", "Flags": 1}, has_answer=True)
        except RpcError as error:
            assert "only agents write" in str(error), error
    bruit(alpha, "kv put", ".consul-flags/" + mark, "x")  # these two drop the flags of their key
    bruit(alpha, "kv delete", ".consul-flags/" + mark)
    same((marks(alpha), alpha.instances("db")), (["beta/", "rds/db"], ["db"]))


@discovery()
def test_a_tool_that_registers_what_it_reads_stores_no_mark(lab: Any) -> None:
    node, rds = Node(lab), {"Node": "rds", "Address": "10.9.0.7", "Service": {"Service": "db"}}
    node.put("catalog/register", rds)
    for target in ["-node=rds"], ["-node=rds", "-service=db"]:
        enable(node, *target, "-force")
        check, = node.read("health/node/rds")
        node.put("catalog/register", rds | {"Check": check | {"Output": "", "Type": ""}})
        disable(node, *target)
        node.put("catalog/register", rds | {"Checks": [check]})
        same(node.read("health/node/rds"), [])
    node.put("catalog/register", rds | {"Check": {"CheckID": "_node_maintenance", "Type": "maintenance"}})
    assert "the check _node_maintenance on rds is critical" in disable(node, "-node=rds")


@discovery()
def test_a_mark_needs_its_scope_and_spares_a_service_that_takes_the_id(lab: Any) -> None:
    tokens = "write adm1n\nwrite sh0p service:web\nwrite b4nk service:pay\nread l00k service:web\nwrite k3ys key:*\n"
    node = Node(lab, flags=["-token-file=" + write_file(lab, "tokens", tokens)], tags={"zone": "a"})

    def ask(token: str, method: str, path: str, body: Any = None) -> Any:
        return node.request(method, path, body, {"X-Consul-Token": token})

    def in_rotation(service: str) -> int:
        return len(ask("adm1n", "GET", f"health/service/{service}?passing").expect(200).json)

    ask("sh0p", "PUT", "agent/service/register", {"Name": "web", "ID": "one"}).expect(200)
    for token, query in ("b4nk", "node=alpha&id=one"), ("l00k", "node=alpha&id=one"), ("sh0p", "node=alpha"), \
            ("sh0p", "tag=zone=a"), ("k3ys", "node=alpha&id=one"):
        for method, more in ("PUT", "&force"), ("DELETE", ""):
            ask(token, method, f"{ROUTE}?{query}{more}").expect(403)
    ask("k3ys", "GET", ROUTE).expect(403)
    ask("sh0p", "PUT", ROUTE + "?node=alpha&id=one&force").expect(200)
    same((in_rotation("web"), len(ask("l00k", "GET", ROUTE).json["Marks"])), (0, 1))
    same(ask("k3ys", "GET", "bruit/keys").expect(200).json["Entries"], [])

    ask("sh0p", "PUT", "agent/service/deregister/one").expect(200)
    ask("b4nk", "PUT", "agent/service/register", {"Name": "pay", "ID": "one"}).expect(200)
    same(in_rotation("pay"), 1)
    same(ask("b4nk", "GET", ROUTE + "?node=alpha&id=one").json["Holds"], [])
    same(ask("b4nk", "DELETE", ROUTE + "?node=alpha&id=one").json["Missing"], True)

    def left_after(token: str, query: str = "") -> list[str]:
        """Marks both services of the ID, and ends what the token may."""
        for name in "web", "pay":
            ask("adm1n", "PUT", "agent/service/register", {"Name": name, "ID": "one"}).expect(200)
            ask("adm1n", "PUT", ROUTE + "?node=alpha&id=one&force").expect(200)
        ask(token, "DELETE", ROUTE + "?node=alpha&id=one" + query).expect(200)
        return [mark["Service"] for mark in ask("adm1n", "GET", ROUTE).json["Marks"]]

    same([left_after("adm1n"), left_after("sh0p"), left_after("adm1n", "&name=web"), left_after("b4nk")],
         [[], ["pay"], ["pay"], ["web"]])
    ask("adm1n", "PUT", "agent/service/register", {"Name": "web", "ID": "one"}).expect(200)
    same(in_rotation("web"), 0)
    ask("sh0p", "PUT", "agent/service/deregister/one").expect(200)
    for token, status in ("b4nk", 403), ("sh0p", 200), ("sh0p", 404):
        ask(token, "DELETE", ROUTE + "?node=alpha&id=one").expect(status)


@discovery()
def test_marks_have_a_limit_that_no_team_can_use_up(lab: Any) -> None:
    teams = "".join(f"write team{team} service:web{team}\n" for team in range(5))
    tokens = write_file(lab, "tokens", "write adm1n\n" + teams)
    services = [{"name": f"web{number // 101}", "id": str(number)} for number in range(505)]
    node = Node(lab, flags=["-http-token-file=" + tokens], config={"services": services})
    path = f"{ROUTE}?force&node=alpha&id="
    limits = {"team4": 400, "adm1n": 500}
    for token, first in ("team0", 0), ("team1", 101), ("team2", 202), ("team3", 303), ("team4", 404), ("adm1n", 404):
        room = 0 if token == "team4" else 100
        for number in range(first, first + room):
            node.put(f"{path}{number}&token={token}")
        refusal = node.request("PUT", f"{path}{first + room}&token={token}")
        refusal.expect(400, f"the limit of {limits.get(token, 100)} marks")
    node.put(f"{path}0&token=team0")


@discovery()
def test_a_mark_waits_for_a_second_member(lab: Any) -> None:
    alpha, beta = cluster(lab, 2)
    bruit(alpha, "kv put", "-ack=2", "a", "1")
    beta.pause()
    for words in "written here", ". An agent with the setting kv_ack=1":
        refused(alpha, words, "-enable", "-node=beta", "-timeout=100ms")
    beta.resume()
    becomes(lambda: marks(beta), ["beta/"])


@discovery()
def test_backups_and_restores_leave_marks_and_results_alone(lab: Any) -> None:
    node, file = Node(lab, tags={"zone": "a"}), folder(lab) + "/backup"

    def results() -> list[str]:
        return [key for key in bruit(node, "kv list", LIVE).split() if key.endswith("/sql")]

    bruit(node, "kv put", "a", "1")
    check = {"Name": "sql", "Definition": {"TCP": node.rpc_text, "Interval": "1s"}}
    node.put("catalog/register", {"Node": "rds", "Address": node.address, "Check": check})
    becomes(lambda: len(results()), 1)
    enable(node, "-tag=zone=a")
    bruit(node, "backup", file)
    snapshot = node.get("snapshot").expect(200).body
    assert node.rpc_text.encode() in snapshot and LIVE.encode() not in snapshot
    disable(node, "-tag=zone=a")
    enable(node, "-node=alpha")
    assert "0 keys written, 0 deleted" in bruit(node, "restore", "-prune", "-prefix=", file)
    node.put("snapshot", snapshot)
    bruit(node, "kv delete", "-recurse", ".")
    node.request("DELETE", "kv/?recurse")
    same((marks(node), len(results())), (["alpha/"], 1))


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


@discovery(long=True, alone=True)
def test_no_request_through_haproxy_fails_while_a_zone_is_drained(lab: Any, network: Any) -> None:
    """The servers of the zone are down in between, and HAProxy retries nothing."""
    enter(network.sides[0])
    os.environ["no_proxy"] = os.environ["NO_PROXY"] = "*"
    nodes: list[Node] = []
    servers = {f"127.60.0.{number}": WebServer(f"127.60.0.{number}") for number in range(1, 51)}
    zone = list(servers)[1::3]
    for host in servers:
        nodes.append(Node(lab, f"n{len(nodes)}", ["-profile=lan"], dns=True, address=host,
                          config={"service": {"name": "web", "port": 8080}}, tags={"zone": "ab"[host in zone]},
                          join=nodes[0] if nodes else None))
    becomes(lambda: [len(hosts(node)) for node in nodes], [len(nodes)] * len(nodes), 60)
    start(lab, program("haproxy"), "-db", "-f", write_file(lab, "haproxy.cfg", HAPROXY.replace("web 20", "web 50")))

    def await_rotation(wanted: set[str]) -> None:
        becomes(lambda: {fetch()[1] for _ in range(3 * len(servers))}, wanted, 60)

    await_rotation(set(servers))
    faults: list[str] = []
    done = threading.Event()
    lab.cleanup.callback(done.set)
    clients = [threading.Thread(target=load, args=(done, faults)) for _ in range(4)]
    for client in clients:
        client.start()
    enable(nodes[-1], "-tag=zone=b")
    await_rotation(set(servers) - set(zone))
    for host in zone:
        servers[host].shutdown()
        servers[host].server_close()
    await_rotation(set(servers) - set(zone))
    servers |= {host: WebServer(host) for host in zone}
    disable(nodes[-2], "-tag=zone=b")
    await_rotation(set(servers))
    done.set()
    for client in clients:
        client.join()
    same(faults, [])
