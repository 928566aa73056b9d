"""The agents run the checks of external services. tests/agent/external has the rule as a table.

Each test has a network of its own. The agents are on its two sides, and the targets on the router between them.
"""
import collections
import contextlib
import json
import re
import resource
import signal
import socket
import ssl
import subprocess
import threading
import time
from pathlib import Path
from typing import Any

from harness import Node, becomes, discovery, folder, same
from programs import WebServer, program, python_with, start
from rig.linux import inside
from support import Network, Skip, hold, until
from test_check_kinds import GRPC_SERVER, make_certificate

TARGET = "10.81.1.254"
URL = f"http://{TARGET}:8080"
LIVE = ".consul-flags/.consul-flags/live/"
UNRUN = "Nobody can run this check, so it keeps its status"
BARRED = "may not connect"


class Target:
    """A web server that is cheap enough for a thousand checks, and notes when each path was asked."""

    def __init__(self, network: Network) -> None:
        self.status = 200
        self.times: dict[str, list[float]] = collections.defaultdict(list)
        with inside(network.router):
            self.socket = socket.create_server((TARGET, 8080), backlog=1024)
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self) -> None:
        while True:
            with self.socket.accept()[0] as client, contextlib.suppress(OSError, IndexError):
                client.settimeout(10)
                self.times[client.recv(4096).split()[1].decode()].append(time.monotonic())
                client.sendall(b"HTTP/1.1 %d tulip\r\nContent-Length: 5\r\n\r\ntulip" % self.status)

    def await_runs(self, path: str, count: int) -> None:
        wanted = len(self.times[path]) + count
        until(lambda: len(self.times[path]) >= wanted, 30, f"{count} more runs of {path}")


class Site:
    """Agents n1, n2, …, each on the side that `sides` names."""

    def __init__(self, lab: Any, sides: list[int], flags: tuple[str, ...] = ()) -> None:
        self.lab, self.network, self.flags = lab, Network(), flags
        self.nodes: list[Node] = []
        for side in sides:
            self.add(side)
        lab.meet()

    def add(self, side: int, *flags: str) -> Node:
        number = 1 + len(self.nodes)
        self.nodes.append(Node(self.lab, f"n{number}", [*self.flags, *flags], config={"reconnect_interval": "1s"},
                               address=self.network.add_address(side, number), client_address=f"127.0.0.{number}",
                               namespace=self.network.sides[side - 1], join=self.nodes[0] if self.nodes else None))
        return self.nodes[-1]

    def firewall(self, *rules: str) -> None:
        text = "flush ruleset\ntable ip test {\nchain in { type filter hook input priority 0\n%s\n}\n}\n"
        with inside(self.network.router):
            subprocess.run([program("nft"), "-f", "-"], input=text % "\n".join(rules), text=True, check=True)

    def named(self, name: str) -> Node:
        return next(node for node in self.nodes if node.name == name)

    def count_writes(self) -> int:
        return sum(int(node.rpc().call("kv-stat", has_answer=True)["writes"]) for node in self.nodes if node.is_running)


def register(node: Node, definitions: dict[str, dict[str, Any]], status: str = "passing", name: str = "rds") -> None:
    checks = [{"Name": check, "ServiceID": "db", "Status": status,
               "Definition": {"Interval": "1s", "Timeout": "500ms", **definition}}
              for check, definition in definitions.items()]
    node.put("catalog/register", {"Node": name, "Address": TARGET, "Service": {"Service": "db"}, "Checks": checks})


def results(node: Node) -> dict[str, tuple[str, str]]:
    return {row["CheckID"]: (row["Status"], row["Output"]) for row in node.read("health/checks/db?stale")}


def expect(node: Node, **wanted: tuple[str, str]) -> None:
    """Each check gets a status, and a pattern for its output."""
    def wrong() -> Any:
        got = collections.defaultdict(lambda: ("", ""), results(node))
        return {check: got[check] for check, (status, pattern) in wanted.items()
                if got[check][0] != status or not re.search(pattern, got[check][1])}
    becomes(wrong, {})


def checkers(node: Node) -> dict[str, str]:
    return {check: "".join(re.findall(r"checked by (\w+)", output)) for check, (_, output) in results(node).items()}


def unrun(node: Node) -> list[str]:
    return [row["who"] for row in node.read("bruit/doctor")["findings"] if row["id"] == "unrun-check"]


def live_keys(node: Node) -> list[str]:
    entries = node.rpc().call("kv-list", {"Prefix": LIVE}, has_answer=True)["Entries"]
    return [(key.decode() if isinstance(key, bytes) else key)[len(LIVE):] for key in (row["Key"] for row in entries)]


def owners(node: Node, check: str) -> list[str]:
    answer = node.rpc().call("owner", {"Keys": ["rds/db/" + check], "Count": 10}, has_answer=True)
    return [row["Name"] for row in answer["Owners"][0]]


@discovery()
def test_external_checks_of_each_kind_run_and_follow_their_targets(lab: Any) -> None:
    site = Site(lab, [1, 2, 2])
    first, _, last = site.nodes
    target = Target(site.network)
    certificate, key = make_certificate(lab)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate, key)
    with inside(site.network.router):
        web = WebServer(TARGET, 8443, tls)
        database = socket.create_server((TARGET, 5432))
        start(lab, python_with("grpc"), "-c", GRPC_SERVER, TARGET, certificate, key)
    register(first, {"http": {"HTTP": URL + "/?secret=rose"}, "sql": {"TCP": TARGET + ":5432"},
                     "grpc": {"GRPC": TARGET + ":9000"},
                     "head": {"HTTP": web.url + "/head", "Method": "HEAD", "TLSSkipVerify": True, "Timeout": "5s",
                              "Header": {"X-Key": ["rose"]}}}, "critical")
    register(first, {"closed": {"TCP": TARGET + ":1"}, "broken": {"HTTP": web.url + "/500", "TLSSkipVerify": True},
                     "untrusted": {"HTTP": web.url}, "down": {"GRPC": TARGET + ":9000/down"}})
    expect(last, http=("passing", rf"^HTTP GET {URL}/: 200 \(checked by n\d\)$"), sql=("passing", "Success"),
           grpc=("passing", "success"), head=("passing", "HEAD"), closed=("critical", "connection refused"),
           broken=("critical", ": 500 "), untrusted=("critical", "certificate"), down=("critical", "NOT_SERVING"))
    same((web.requests["/head"][0], web.requests["/head"][1]["X-Key"], unrun(last)), ("HEAD", "rose", []))

    database.close()
    target.status = 429
    expect(last, sql=("critical", "connection refused"), http=("warning", ": 429 "))
    target.status = 503
    expect(last, http=("critical", ": 503 "))
    line = "Check http of the external node rds is now critical"
    until(lambda: any(node.log_since(0, line) for node in site.nodes), 10, "the checker logs the change")
    target.status = 200
    expect(last, http=("passing", ": 200 "))


@discovery()
def test_external_check_moves_on_when_its_agent_fails_leaves_or_restarts(lab: Any) -> None:
    site = Site(lab, [1] * 4)
    target = Target(site.network)
    bystander = site.add(1, "-tag=weight=0")
    register(bystander, {"up": {"HTTP": URL + "/up", "Interval": "2s"}})
    order = owners(bystander, "up")
    endings = [site.named(order[0]).kill, lambda: site.named(order[1]).leave("signal"),
               lambda: site.named(order[2]).stop(signal.SIGTERM)]
    for name, end in zip(order, [*endings, lambda: None], strict=True):
        expect(bystander, up=("passing", f"checked by {name}"))
        end()
    times = target.times["/up"]
    assert times[1] - times[0] < 3 * 2, "the check has missed more than two intervals after a kill"

    site.named(order[0]).start(join=bystander)
    expect(bystander, up=("passing", f"checked by {order[0]}"))


@discovery({"drop": {"action": "drop"}, "reset": {"action": "reject with tcp reset"}})
def test_external_service_stays_passing_if_one_agent_of_ten_reaches_it(lab: Any, action: str) -> None:
    site = Site(lab, [1] + [2] * 9)
    target, node = Target(site.network), site.nodes[-1]
    site.firewall("iifname side2 tcp dport 8080 " + action)
    checks = {f"c{i}": {"HTTP": f"{URL}/{i}"} for i in range(8)}
    register(site.nodes[0], checks)
    becomes(lambda: set(checkers(node).values()), {"n1"})
    same(len({owners(node, check)[0] for check in checks}) > 1, True)
    writes = site.count_writes()
    target.await_runs("/0", 2)
    same((site.count_writes(), node.instances("db?passing"), unrun(node)), (writes, ["db"], []))
    same([line for each in site.nodes for line in each.log_since(0, "external node rds (is now crit|does not)")], [])

    site.firewall("tcp dport 8080 drop")     # as if its host had died: the agent that has seen it pass decides
    expect(node, **dict.fromkeys(checks, ("critical", "timed out")))
    site.firewall("iifname side2 tcp dport 8080 " + action)
    expect(node, **dict.fromkeys(checks, ("passing", "checked by n1")))


@discovery()
def test_external_service_stays_passing_if_a_new_firewall_spares_one_agent(lab: Any) -> None:
    site = Site(lab, [1] + [2] * 4)
    Target(site.network)
    node = site.nodes[0]
    checks = {f"c{i}": {"HTTP": f"{URL}/{i}", "Timeout": "2s"} for i in range(8)}
    register(node, checks)
    becomes(lambda: checkers(node), {check: owners(node, check)[0] for check in checks})
    site.firewall("iifname side2 tcp dport 8080 drop")
    becomes(lambda: set(checkers(node).values()), {"n1"})
    same([line for each in site.nodes for line in each.log_since(0, "external node rds is now critical")], [])


@discovery()
def test_external_check_stays_with_the_agent_that_gets_a_pass(lab: Any) -> None:
    site = Site(lab, [1, 2])
    target, node = Target(site.network), site.nodes[0]
    register(node, {"up": {"HTTP": URL + "/up"}})
    first, second = owners(node, "up")
    expect(node, up=("passing", first))
    site.firewall(f"iifname side{first[1]} tcp dport 8080 drop")
    expect(node, up=("passing", second))
    site.firewall()
    target.await_runs("/up", 3)
    same(checkers(node), {"up": second})
    same([each.log_since(0, "rds is now critical") for each in site.nodes], [[], []])


@discovery()
def test_external_check_that_nobody_reaches_keeps_its_status_and_is_named(lab: Any) -> None:
    site = Site(lab, [1, 2])
    Target(site.network)
    first, second = site.nodes
    site.firewall("tcp dport 8080 drop", "tcp dport 5432 reject")    # by ICMP, which a client takes for a refusal
    register(first, {"silent": {"HTTP": URL}, "rejected": {"TCP": TARGET + ":5432"}})
    register(first, {"warned": {"TCP": TARGET + ":8080"}}, "warning")
    expect(second, silent=("passing", UNRUN + ".*timed out"), rejected=("passing", UNRUN + ".*refused"),
           warned=("warning", UNRUN))
    for node in site.nodes:
        becomes(lambda node=node: unrun(node), ["rejected on rds, silent on rds, warned on rds"])
    site.firewall("iifname side1 tcp dport 8080 drop")
    expect(first, silent=("passing", "200 .checked by n2"), rejected=("critical", "^dial"), warned=("passing", "n2"))
    becomes(lambda: unrun(first), [])


@discovery()
def test_external_result_counts_only_for_its_definition_and_ends_with_its_check(lab: Any) -> None:
    site = Site(lab, [1, 1])
    target, (first, second) = Target(site.network), site.nodes
    from_go = {"HTTP": "", "TCP": "", "Header": None, "Interval": "0s", "Timeout": "0s"}
    for status in ("critical", "warning"):      # without a definition, clients give the status, and it costs no key
        register(first, {"pushed": from_go}, status)
        expect(second, pushed=(status, "^$"))
    hold(0.7, lambda: same(live_keys(second), []))

    register(first, {"up": {"HTTP": URL + "/up"}}, "critical")
    expect(second, up=("passing", "200"), pushed=("warning", "^$"))
    same(live_keys(second), ["checkers/n1", "checkers/n2", "rs/rds/db/up"])
    register(second, {"up": {"HTTP": URL + "/up"}}, "critical")
    same(results(second)["up"][0], "passing")
    register(second, {"up": {"HTTP": URL + "/other", "Interval": "1h", "Method": "PUT"}}, "warning")
    same(results(second)["up"][0], "warning")
    register(second, {"up": {"HTTP": URL + "/new"}}, "warning")
    expect(first, up=("passing", "/new"))

    first.put("catalog/deregister", {"Node": "rds", "CheckID": "up"})
    becomes(lambda: [live_keys(node) for node in site.nodes], [[], []])
    runs = len(target.times["/new"])
    hold(1.2, lambda: same((len(target.times["/new"]), list(results(second))), (runs, ["pushed"])))


@discovery()
def test_a_minority_changes_no_external_result(lab: Any) -> None:
    site = Site(lab, [1, 1, 2, 2, 2])
    target, minority, majority = Target(site.network), site.nodes[0], site.nodes[-1]
    checks = {f"c{i}": {"HTTP": f"{URL}/{i}"} for i in range(12)}
    register(minority, checks)
    becomes(lambda: checkers(minority), {check: owners(minority, check)[0] for check in checks})
    before = results(minority)
    assert {"n1", "n2"} & set(checkers(minority).values())
    site.network.cut()
    becomes(lambda: [node.read("bruit/ready")["CutOff"] for node in site.nodes[:2]], [True, True])
    becomes(lambda: {"n1", "n2"} & set(checkers(majority).values()), set())
    target.status = 500
    expect(majority, **dict.fromkeys(checks, ("critical", "500")))
    target.await_runs("/0", 2)
    same({check: status for check, (status, _) in results(minority).items()}, dict.fromkeys(before, "passing"))
    site.network.heal()
    expect(minority, **dict.fromkeys(checks, ("critical", "500")))
    target.status = 200
    expect(minority, **dict.fromkeys(checks, ("passing", "200")))


@discovery({"plain": {"nonlocal_bind": "0"}, "nonlocal-bind": {"nonlocal_bind": "1"}})
def test_a_token_gains_no_reach_by_an_external_check(lab: Any, nonlocal_bind: str) -> None:
    site = Site(lab, [1], ("-enable-script-checks",))
    network, (node,), side = site.network, site.nodes, site.network.sides[0]
    network.ip(network.router, "addr add 169.254.77.1/32 dev side1")
    network.ip(side, "route add local 10.81.7.0/24 dev lo")
    with inside(side):
        own = WebServer("0.0.0.0")
        with open("/proc/sys/net/ipv4/ip_nonlocal_bind", "w", encoding="ascii") as file:
            file.write(nonlocal_bind)
    with inside(network.router):
        web, link_local = WebServer(TARGET), WebServer("169.254.77.1")
    hosts = ["127.0.0.1", "127.9.9.9", "localhost", "0.0.0.0", "[::1]", "[::ffff:127.0.0.1]", "2130706433",
             "169.254.77.1", "[fe80::1%25net]", node.address, network.add_address(1, 99),
             *["10.81.7.7"] * (nonlocal_bind == "0")]
    barred = {f"http{i}": {"HTTP": f"http://{host}:8080/"} for i, host in enumerate(hosts)}
    barred |= {"tcp": {"TCP": ":8080"}, "tls": {"TCP": "localhost:8080", "TCPUseTLS": True},
               "grpc": {"GRPC": "169.254.77.1:8080"}}
    made = folder(lab) + "/made"
    register(node, {**barred, "post": {"HTTP": URL + "/post", "Method": "POST"}, "echo": {"HTTP": URL + "/echo"},
                    "body": {"HTTP": URL + "/body", "Body": "x"}, "moved": {"HTTP": URL + "/to?/there"},
                    "script": {"ScriptArgs": ["touch", made], "Args": ["touch", made]},
                    "file": {"HTTP": "file://" + made}}, "warning")
    expect(node, **dict.fromkeys(barred, ("warning", f"{UNRUN}.*{BARRED}")), post=("warning", "only GET or HEAD"),
           body=("warning", "without a body"), moved=("warning", UNRUN + ".*no redirect"),
           script=("warning", "no target"), file=("warning", "not a URL"),
           echo=("passing", rf"^HTTP GET {URL}/echo: 200 \(checked by n1\)$"))
    same((own.requests, link_local.requests, sorted(web.requests)), ({}, {}, ["/echo", "/to?/there"]))


@discovery()
def test_an_external_check_sends_no_orders_and_quotes_no_credentials(lab: Any) -> None:
    site = Site(lab, [1])
    target, (node,) = Target(site.network), site.nodes
    names = ["X-HTTP-Method-Override", "x_http_method", "X-Method-Override", "Content-Length", "Transfer-Encoding",
             "UPGRADE", "rose x"]
    checks: dict[str, Any] = {f"h{i}": {"HTTP": URL, "Header": {name: ["5"]}} for i, name in enumerate(names)}
    checks |= {"lines": {"GRPC": TARGET + ":8080/\r\nrose\r\n"}, "slash": {"GRPC": f"u:rose/x@{TARGET}:8080"},
               "long": {"TCP": f"u:{'rose' * 99}@{TARGET}:8080"},
               "value": {"HTTP": URL, "Header": {"A": ["\v"]}}, "path": {"HTTP": URL + "/\r\nrose"},
               "sni": {"TCP": TARGET + ":8080", "TCPUseTLS": True, "TLSServerName": "rose%0d%0a"}}
    register(node, checks, "warning")
    expect(node, **dict.fromkeys(checks, ("warning", f"^{UNRUN}(?!.*rose)")))
    same(target.times, {})


@discovery()
def test_silent_external_checks_leave_files_to_all_others(lab: Any) -> None:
    site = Site(lab, [1])
    target, (node,) = Target(site.network), site.nodes
    resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, (256, 256))
    site.firewall("tcp dport 81 drop")
    for i in range(8):      # more nodes and IDs get the service no more slots
        checks = [{"Name": f"c{j}", "ServiceID": f"web{i}",
                   "Definition": {"TCP": TARGET + ":81", "Interval": "1s", "Timeout": "1h"}} for j in range(50)]
        node.put("catalog/register", {"Node": f"e{i}", "Address": TARGET, "Checks": checks,
                                      "Service": {"Service": "web", "ID": f"web{i}"}})
    node.put("agent/check/register", {"Name": "local", "HTTP": URL + "/local", "Interval": "1s"})
    target.await_runs("/local", 3)
    register(node, {"up": {"HTTP": URL}}, "critical")
    until(lambda: results(node)["up"][0] == "passing", 5, "the check of another service runs")
    assert len(list(Path(f"/proc/{node.process.pid}/fd").iterdir())) < 64


@discovery()
def test_a_changed_external_check_runs_at_once_and_keeps_the_result_of_its_target(lab: Any) -> None:
    site = Site(lab, [1, 1])
    node = site.nodes[0]
    Target(site.network)
    register(node, {"up": {"HTTP": URL, "Interval": "1h"}})
    expect(node, up=("passing", "200"))
    site.firewall("tcp dport 8080 drop")
    register(node, {"up": {"HTTP": URL, "Interval": "2h", "Header": {"Key": ["new"]}}})
    expect(node, up=("critical", "timed out"))
    register(node, {"up": {"HTTP": URL, "Interval": "3h"}})
    same(results(node)["up"][0], "critical")
    register(node, {"up": {"HTTP": URL, "Interval": "3h", "Method": "PUT"}})
    expect(node, up=("passing", UNRUN + ".*only GET"))
    register(node, {"up": {"HTTP": URL, "Interval": "3h"}})
    expect(node, up=("passing", UNRUN + ".*timed out"))
    site.firewall()
    register(node, {"up": {"HTTP": URL, "Interval": "4h"}})
    expect(node, up=("passing", "200"))


@discovery()
def test_an_external_check_reaches_other_hosts_by_ipv6_and_not_its_own(lab: Any) -> None:
    site = Site(lab, [1])
    network, (node,) = site.network, site.nodes
    if not Path("/proc/net/if_inet6").exists():
        raise Skip("this host has no IPv6")
    for namespace, address, device in ((network.router, "fd81::2", "side1"), (node.namespace, "fd81::1", "net")):
        network.ip(namespace, f"addr add {address}/64 dev {device} nodad")
        with inside(namespace):
            lab.cleanup.enter_context(socket.create_server((address, 5432), family=socket.AF_INET6))
    register(node, {"other": {"TCP": "[fd81::2]:5432"}, "own": {"TCP": "[fd81::1]:5432"}}, "warning")
    expect(node, other=("passing", "Success"), own=("warning", BARRED))


@discovery()
def test_a_thousand_external_checks_spread_over_ten_agents_and_cost_no_message(lab: Any) -> None:
    interval = 2
    site = Site(lab, [1] * 9, ("-profile=lan", "-log-level=warn"))
    target, node = Target(site.network), site.nodes[0]
    for part in range(10):
        register(node, {f"c{i}": {"HTTP": f"{URL}/{i}", "Interval": f"{interval}s", "Timeout": "10s"}
                        for i in range(100 * part, 100 * part + 100)}, "critical", f"rds{part}")
    until(lambda: len(target.times) == 1000, 30, "each check has run")
    site.add(1)     # it finds the checks taken, and must get its share
    lab.meet()
    wanted = {}
    for part in range(10):
        checks = [f"c{i}" for i in range(100 * part, 100 * part + 100)]
        asked = {"Keys": [f"rds{part}/db/{check}" for check in checks], "Count": 1}
        rows = node.rpc().call("owner", asked, has_answer=True)["Owners"]
        wanted |= {check: row[0]["Name"] for check, row in zip(checks, rows, strict=True)}
    until(lambda: time.sleep(0.5) or checkers(node) == wanted, 30, "each check is at its owner")
    shares = sorted(collections.Counter(wanted.values()).values())
    assert 70 <= shares[0] and shares[-1] <= 130, shares    # the hash gives a share a standard deviation of 9.5

    time.sleep(interval)    # after its first run, each check moves to its place in the interval
    writes, runs = site.count_writes(), []

    def has_steady_window() -> bool:
        """On a busy machine, late runs catch up within one window. A second checker would show in all of them."""
        began = time.monotonic()
        time.sleep(2 * interval)
        runs[:] = [sum(began <= at < began + 2 * interval for at in times) for times in list(target.times.values())]
        return 1700 < sum(runs) < 2200 and max(runs) <= 3

    until(has_steady_window, 90, lambda: f"each check runs once in an interval: {collections.Counter(runs)}")
    same((site.count_writes(), len(runs)), (writes, 1000))


@discovery(long=True)
def test_opentofu_plans_nothing_after_external_checks_have_run(lab: Any) -> None:
    binary = Path(program("tofu", "tools/clients tofu")).resolve()
    site = Site(lab, [1, 2])
    Target(site.network)
    node, home, plugins = site.nodes[0], Path(folder(lab)), binary.parents[1] / "plugins"
    timing = {"interval": "1s", "timeout": "1s"}
    checks = [{"check_id": "up", "name": "up", "http": URL, **timing},
              {"check_id": "down", "name": "down", "tcp": TARGET + ":1", **timing},
              {"check_id": "fell", "name": "fell", "tcp": TARGET + ":2", "status": "passing", **timing}]
    source = str(next(plugins.glob("*/hashicorp/consul")).relative_to(plugins))
    (home / "main.tf.json").write_text(json.dumps({
        "terraform": {"required_providers": {"consul": {"source": source}}},
        "provider": {"consul": {"address": node.url}},
        "resource": {"consul_node": {"rds": {"name": "rds", "address": TARGET}},
                     "consul_service": {"db": {"name": "db", "node": "${consul_node.rds.name}", "check": checks}}}}))

    def tofu(*words: str) -> None:
        with inside(node.namespace):
            done = subprocess.run([binary, *words, "-no-color"], cwd=home, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr

    tofu("init", f"-plugin-dir={plugins}")
    tofu("apply", "-auto-approve")
    expect(node, up=("passing", "200"), down=("critical", "refused"), fell=("critical", "refused"))
    tofu("plan", "-detailed-exitcode")
    tofu("destroy", "-auto-approve")
    becomes(lambda: live_keys(node), [])
