"""What HTTP and DNS answer while an agent is cut off, and while the agent of a running service has crashed."""
import json
import re
from typing import Any

from dns_client import resolve
from harness import Node, becomes, cluster, discovery, folder, same
from support import Network, until

PASSING = "health/service/db?passing"


def contact(node: Node, path: str) -> tuple[int, str, bool]:
    """The status, KnownLeader, and whether LastContact is above 0."""
    answer = node.get(path)
    return answer.status, answer.headers["X-Consul-KnownLeader"], int(answer.headers["X-Consul-LastContact"]) > 0


def cut_one_from_two(lab: Any, watch: str, **config: Any) -> tuple[Network, Node, list[Node]]:
    """The two offer "db", and all three "web". Returns when the one knows that it is cut off."""
    network = Network()
    nodes: list[Node] = []
    for name, side in (("alpha", 1), ("beta", 2), ("gamma", 2)):
        nodes.append(Node(lab, name, ["-watch=" + watch], dns=True, config={"reconnect_interval": "1s", **config},
                          address=network.add_address(side, 1 + len(nodes)), namespace=network.sides[side - 1],
                          client_address=f"127.0.0.{1 + len(nodes)}", join=nodes[0] if nodes else None))
    node, *others = nodes
    for each in nodes:
        each.register("web")
    for each in others:
        each.register("db")
    node.register("mixed", Address="fd00::1")
    others[0].register("mixed")
    lab.agree()
    becomes(lambda: (len(node.instances("db?passing")), len(node.instances("web?passing"))), (2, 3))
    becomes(lambda: len(node.instances("mixed?passing")), 2)
    same(contact(node, PASSING), (200, "true", False))
    network.cut()
    becomes(lambda: node.read("bruit/ready"), {"CutOff": True, "Synced": True})
    return network, node, others


def check_answers_during_the_cut(node: Node, others: list[Node]) -> None:
    node.get(PASSING).expect(500, "cut off from all healthy instances of db")
    node.get("health/state/passing").expect(500, "cut off")
    node.get("query/db/execute").expect(500, "cut off from all healthy instances of db;")
    same((resolve(node, "db.query.consul").rcode, len(node.read("query/db/execute?stale")["Nodes"])), ("SERVFAIL", 2))
    same([resolve(node, "db.service.consul", kind).rcode for kind in ("A", "SRV")], ["SERVFAIL"] * 2)
    same([resolve(node, "mixed.service.consul", kind).rcode for kind in ("A", "AAAA")], ["SERVFAIL", "NOERROR"])
    same(len(node.instances("db?passing&stale")), 2)
    same(node.read("health/state/critical?stale"), [])
    same([check["Status"] for check in node.read("health/node/beta?stale")], ["passing"])
    same(contact(node, PASSING + "&stale"), (200, "false", True))

    same([row["Node"]["Node"] for row in node.read("health/service/web?passing")], ["alpha"])
    same(resolve(node, "web.service.consul").data, [node.address])
    same((node.instances("none?passing"), resolve(node, "none.service.consul").rcode), ([], "NXDOMAIN"))
    node.put("kv/written?ack=1", "while cut off")

    becomes(lambda: sorted(row["Node"]["Node"] for row in others[0].read("health/service/web?passing")),
            ["beta", "gamma"])
    same(contact(others[0], PASSING), (200, "true", False))


def check_that_db_is_gone(node: Node) -> None:
    becomes(lambda: node.get(PASSING).text.strip(), "[]")
    same(contact(node, PASSING), (200, "true", False))
    same((resolve(node, "db.service.consul").rcode, node.read("bruit/ready")["CutOff"]), ("NXDOMAIN", False))


def force_leave(lab: Any, node: Node, *words: str) -> Any:
    return lab.command("ours", "force-leave", "-rpc-addr=" + node.rpc_text, *words, namespace=node.namespace)


WATCHES = {watch: {"watch": watch} for watch in ("on", "off")}


@discovery(WATCHES, long=["off"])
def test_reads_fail_only_for_services_that_the_cut_hides(lab: Any, watch: str) -> None:
    _, node, others = cut_one_from_two(lab, watch)
    check_answers_during_the_cut(node, others)


@discovery()
def test_only_a_minority_calls_its_size_and_its_lists_of_values_partial(lab: Any) -> None:
    def agg(at: Node, *words: str) -> Any:
        return lab.command("ours", "agg", "-rpc-addr=" + at.rpc_text, *words, namespace=at.namespace)
    _, node, others = cut_one_from_two(lab, "on")
    for each in node, others[0]:
        same(agg(each, "publish", "queue", "4")[0], 0)
    for words, columns in ((["size"], r"\d  peers=\d\n"), (["top", "queue"], "alpha  4\n"),
                           (["list", "queue"], "alpha  queue  4\n")):
        code, out, error = agg(node, *words)
        assert code == 0 and re.fullmatch(columns, out) and "is partial" in error, (code, out, error)
        same(json.loads(agg(node, "-format=json", *words)[1])["partial"], True)
        code, out, error = agg(others[0], "-format=json", *words)
        same((code, "partial" in out + error), (0, False))


@discovery()
def test_dns_can_serve_the_last_known_instances(lab: Any) -> None:
    _, node, others = cut_one_from_two(lab, "on", dns_config={"serve_stale": True})
    node.get(PASSING).expect(500, "cut off from all healthy instances of db")
    same(sorted(resolve(node, "db.service.consul").data), [each.address for each in others])
    same(len(resolve(node, "db.service.consul", "SRV").data), 2)
    same([resolve(node, "mixed.service.consul", kind).data for kind in ("A", "AAAA")],
         [[others[0].address], ["fd00::1"]])
    same(resolve(node, "web.service.consul").data, [node.address])
    same([resolve(node, name + ".service.consul").rcode for name in ("none", "no-tag.db")], ["NXDOMAIN"] * 2)


@discovery(WATCHES, long=True)
def test_a_cut_ends_by_healing(lab: Any, watch: str) -> None:
    network, node, others = cut_one_from_two(lab, watch)
    node.put("kv/written?ack=1", "while cut off")
    becomes(lambda: [node.members()[each.name].status for each in others], ["failed"] * 2)
    network.heal()

    def is_whole() -> bool:
        answer = node.get(PASSING)
        same(answer.status == 200 and answer.json == [], False)
        return answer.status == 200 and len(answer.json) == 2 and answer.headers["X-Consul-KnownLeader"] == "true"
    until(is_whole, 60, "both instances and a leader")
    same(sorted(resolve(node, "db.service.consul").data), [each.address for each in others])
    becomes(lambda: others[0].get("kv/written?raw").text, "while cut off")


@discovery(WATCHES, long=True)
def test_a_cut_ends_by_force_leave(lab: Any, watch: str) -> None:
    _, node, others = cut_one_from_two(lab, watch)
    becomes(lambda: [node.members()[each.name].status for each in others], ["failed"] * 2)
    code, _, warnings = force_leave(lab, node, "beta", "bteta", "gamma")
    same((code, warnings.count("knows no member"), "bteta" in warnings), (0, 1, True))
    check_that_db_is_gone(node)


@discovery(long=True)
def test_all_failed_members_go_at_once_but_a_minority_must_confirm(lab: Any) -> None:
    """The minority must confirm also after cut_off_timeout, because the others may still run."""
    _, node, (beta, _) = cut_one_from_two(lab, "on", cut_off_timeout="8s")
    becomes(lambda: [node.members()[name].status for name in ("beta", "gamma")], ["failed"] * 2)
    for _ in range(2):
        code, text, _ = force_leave(lab, node, "-failed")
        same((code, "\n  beta\n  gamma\n" in text, "will be deleted" in text, "-yes" in text), (1, True, True, True))
        same([node.members()[name].status for name in ("beta", "gamma")], ["failed"] * 2)
        becomes(lambda: node.read("bruit/ready")["CutOff"], False)
    for name in ("beta", "gamma"):
        put = ("kv", "put", "-rpc-addr=" + node.rpc_text, "-ack=1", "-owner=" + name, name, "1")
        same(lab.command("ours", *put, namespace=node.namespace)[0], 0)
    until(lambda: node.rpc().call("kv-stat", has_answer=True).get("hidden", 0) == 2, 120, "both keys are hidden")
    same(force_leave(lab, node, "-failed", "-yes")[:2], (0, "beta has left.\ngamma has left.\n"))
    same(node.rpc().call("kv-stat", has_answer=True).get("hidden", 0), 0)
    same([node.members()[name].status for name in ("beta", "gamma")], ["left"] * 2)
    becomes(lambda: beta.members()["alpha"].status, "failed")
    same(force_leave(lab, beta, "-failed")[:2], (0, "alpha has left.\n"))


@discovery()
def test_crashed_members_go_without_a_confirmation_however_many_they_are(lab: Any) -> None:
    node, *others = cluster(lab, 3)
    for each in others:
        each.kill()
        becomes(lambda name=each.name: node.members()[name].status, "failed")
    same(force_leave(lab, node, "-failed", "beta")[0], 1)
    same(force_leave(lab, node, "-failed")[:2], (0, "beta has left.\ngamma has left.\n"))
    same(force_leave(lab, node, "-failed")[:2], (0, "No member has failed.\n"))
    code, text, _ = force_leave(lab, node, "beta", "gamma", "-prune", "-format=json")
    same((code, json.loads(text)), (0, {"nodes": ["beta", "gamma"], "prune": True}))
    becomes(lambda: list(node.members()), ["alpha"])


@discovery(WATCHES, long=True)
def test_a_cut_ends_after_its_timeout(lab: Any, watch: str) -> None:
    _, node, _ = cut_one_from_two(lab, watch, cut_off_timeout="15s")
    check_that_db_is_gone(node)
    same([member.status for member in node.members().values() if member.name != node.name], ["failed"] * 2)


def crash_the_agent_of_db(lab: Any, grace: str) -> tuple[Node, Node]:
    node = Node(lab, flags=["-watch=on", "-service-grace=" + grace], dns=True)
    other = Node(lab, "beta", ["-watch=on", "-data-dir=" + folder(lab)], join=node)
    other.register("db")
    becomes(lambda: node.instances("db?passing"), ["db"])
    until(lambda: node.log_since(0, "The watch link with beta is up"), 30, "the link, whose end proves a crash")
    other.kill()
    becomes(lambda: node.members()["beta"].status, "failed")
    return node, other


@discovery()
def test_services_outlast_a_crashed_agent_for_the_grace(lab: Any) -> None:
    node, other = crash_the_agent_of_db(lab, "1h")
    same((node.instances("db?passing"), resolve(node, "db.service.consul").data), (["db"], [other.address]))
    same(contact(node, PASSING), (200, "true", False))
    other.start(join=node)

    def is_back() -> bool:
        same(node.instances("db?passing"), ["db"])
        return bool(node.members()["beta"].status == "alive" and other.get("bruit/ready").status == 200)
    until(is_back, 30, "the new agent")


@discovery({grace: {"grace": grace} for grace in ("0s", "1s")})
def test_services_of_a_crashed_agent_are_critical_after_the_grace(lab: Any, grace: str) -> None:
    node, _ = crash_the_agent_of_db(lab, grace)
    becomes(lambda: node.instances("db?passing"), [])
    same((node.instances("db"), resolve(node, "db.service.consul").rcode), (["db"], "NXDOMAIN"))
