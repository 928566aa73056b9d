"""Consul's HTTP API, item by item (docs/spec/wire/consul-http.md). test_recorded.py compares whole answers."""
import json
import time
from urllib.parse import quote

from harness import Answer, Node, becomes, cluster, discovery, folder, same, write_file
from support import now, until

TTL = {"TTL": "1h", "Status": "passing"}


def shop(lab):
    """A lone agent with two instances of web, and a db without checks."""
    node = Node(lab, config={"node_meta": {"rack": "r1"}})
    node.register("web", ID="web-1", Port=8080, Tags=["v1", "primary"], Meta={"team": "shop"}, Check=TTL)
    node.register("web", ID="web-2", Port=8081, Tags=["v2", "primary"], Address="web.example", Check=TTL)
    node.register("db", Port=5432)
    return node


def column(rows, field):
    return [row[field] for row in rows]


def stays_open(*queries):
    time.sleep(0.2)
    same([query.is_answered() for query in queries], [False] * len(queries))


def woken(query):
    answer = query.answer().expect(200)
    assert answer.index not in (0, query.index)
    return answer.json


@discovery()
def test_http_1_2_9_forms_of_answers(lab):
    node = shop(lab)
    same(node.get("catalog/services").headers["Content-Type"], "application/json")
    error = node.get("agent/service/a%0D%0AX-Evil:%20<b>").expect(404)
    same((error.headers["Content-Type"], error.text),
         ("text/plain; charset=utf-8", "unknown service ID: a  X-Evil: <b>"))
    same(node.request("POST", "kv/a").expect(405, "method POST not allowed").headers["Allow"], "OPTIONS,GET,PUT,DELETE")
    same(node.request("OPTIONS", "catalog/services").expect(200).headers["Allow"], "OPTIONS,GET")
    node.get("catalog/servicesx").expect(404, "Invalid URL path")
    node.register("odd", Tags=['a,{"[:\\', ""])
    same(node.get("health/service/odd?pretty").text, json.dumps(node.read("health/service/odd"), indent=4) + "\n")


@discovery()
def test_http_3_6_7_8_10_24_parameters(lab):
    node = shop(lab)
    for query in ("x=1&&y", "stale", "stale=", "consistent", "cached", "dc=dc1", "dc=", "token=t", "filter=", "index="):
        same(node.instances("web?" + query), ["web-1", "web-2"])
    for headers in ({"X-Consul-Token": "t"}, {"Authorization": "Bearer t"}, {"Authorization": "Basic dTpw"}):
        node.get("catalog/services", headers).expect(200)
    node.get("health/service/web?dc=dc9").expect(500, "No path to datacenter")
    node.get("health/service/web?stale=&consistent").expect(400)
    same([node.get("catalog/services" + query).headers["X-Cache"] for query in ("?cached", "")], ["HIT", None])
    same(node.instances("WEB?tag=V2&tag=primary"), ["web-2"])
    same(node.instances("web?tag=v1&tag=v2"), [])


@discovery()
def test_http_11_12_13_19_20_waiting(lab):
    node = shop(lab)
    for path in ("catalog/nodes", "catalog/node/nope", "health/service/nope", "health/state/any", "kv/nope"):
        answer = node.get(path)
        assert 0 < answer.index < 2 ** 53
        same((answer.headers["X-Consul-LastContact"], answer.headers["X-Consul-KnownLeader"]), ("0", "true"))
    first = node.get("health/service/web")
    for query in ("wait=1m30s", "index=0&wait=525s", "index=1&wait=1.5h", "index=%d" % (2 ** 64 - 1)):
        same(node.get("health/service/web?" + query).index, first.index)
    for query in ("wait=5", "wait=soon", "index=-1", "index=abc", "index=%d" % 2 ** 64):
        node.get("health/service/web?" + query).expect(400, "Invalid")

    def returns_in_time():
        started = now()
        again = node.get("health/service/web?index=%d&wait=800000us" % first.index).expect(200)
        same((again.index, again.body, now() - started >= 0.8), (first.index, first.body, True))
        return now() - started <= 0.8 * 17 / 16
    until(returns_in_time, 30, "an answer within 17/16 of the wait")


@discovery()
def test_http_14_15_16_17_18_only_changed_results_wake(lab):
    owner = shop(lab)
    node = Node(lab, "beta", join=owner)
    becomes(lambda: node.instances("web") + node.instances("db"), ["web-1", "web-2", "db"])
    web, states, services, later, *others = map(node.watch, (
        "health/service/web", "health/state/any", "catalog/services", "health/service/later",
        "health/service/db", "health/service/web?tag=v2", "health/service/never", "catalog/service/web"))
    owner.put("agent/check/fail/service:web-1")
    same(column(woken(web)[0]["Checks"], "Status"), ["passing", "critical"])
    assert "critical" in column(woken(states), "Status")
    stays_open(services, later, *others)
    owner.register("later")
    same((woken(services)["later"], len(woken(later))), ([], 1))
    services = node.watch("catalog/services")
    owner.register("later", Tags=["new"])
    same(woken(services)["later"], ["new"])
    later = node.watch("health/service/later")
    owner.put("agent/service/deregister/later")
    same(woken(later), [])
    stays_open(*others)
    same(node.get("health/service/db").index, others[0].index)


@discovery()
def test_http_16_the_list_of_services_returns_for_each_instance(lab):
    """Gateways read all instances again then. A filter still hides what it does not show."""
    node = shop(lab)
    filtered = node.watch("catalog/services?filter=ServiceName==web")
    for change in (lambda: node.register("db", ID="db-2", Port=1), lambda: node.register("db", ID="db-2", Port=2),
                   lambda: node.put("agent/service/deregister/db-2")):
        services = node.watch("catalog/services")
        change()
        woken(services)
    stays_open(filtered)


@discovery()
def test_every_write_ends_the_wait_on_an_empty_prefix(lab):
    """Spring's configuration client waits on its prefixes in turn, and most are empty."""
    node = Node(lab)
    node.put("kv/config/all/a", "1")
    known = node.get("kv/config/shop,test/?recurse").index
    empty, full, key = map(node.watch, ("kv/config/all,test/?recurse", "kv/config/all/?recurse", "kv/missing"))
    node.register("web")
    stays_open(empty)
    node.put("kv/config/shop/a", "2")
    assert empty.answer().expect(404).index > empty.index
    assert node.get("kv/config/shop,test/?recurse&index=%d" % known).expect(404).index > known
    stays_open(full, key)


@discovery()
def test_http_21_an_index_names_one_result(lab):
    node = Node(lab, flags=["-data-dir=" + folder(lab)])
    bodies = {}
    for life in range(2):
        for port in range(1, 21):
            node.register("web", Port=100 * life + port, Tags=[str(port)])
            node.put("kv/a", "%d %d" % (life, port))
            if port % 4 == 0:
                node.put("agent/service/deregister/web")
                node.request("DELETE", "kv/a")
            for path in ("health/service/web", "catalog/services", "catalog/node/alpha", "kv/a", "kv/?recurse"):
                answer = node.get(path)
                same(bodies.setdefault((path, answer.index), answer.body), answer.body)
        node.kill()
        node.start()
    same(len(bodies), 200)


@discovery()
def test_http_22_25_26_27_31_catalogue(lab):
    node = shop(lab)
    same(node.read("catalog/services?node-meta=rack:r1"), {"db": [], "web": ["primary", "v1", "v2"]})
    same(node.read("catalog/services?node-meta=rack:r1&node-meta=rack:r2"), {})
    same(column(node.read("catalog/nodes"), "Node"), ["alpha"])
    same(list(node.read("catalog/node/alpha")["Services"]), ["db", "web-1", "web-2"])
    same((node.read("catalog/node/nope"), node.read("catalog/datacenters")), (None, ["dc1"]))
    same([(row["ServiceAddress"], row["Address"]) for row in node.read("catalog/service/web")],
         [("", node.address), ("web.example", node.address)])
    node.put("agent/check/warn/service:web-1")
    node.put("agent/check/fail/service:web-2")
    checks = ["serfHealth", "service:web-1", "service:web-2"]
    for path, wanted in {"checks/web": checks[1:], "node/alpha": checks, "state/any": checks, "state/bogus": [],
                         "state/passing": checks[:1], "state/warning": checks[1:2],
                         "state/critical": checks[2:]}.items():
        same(column(node.read("health/" + path), "CheckID"), wanted)


@discovery()
def test_http_29_35_36_37_42_47_48_49_50_health_of_a_lone_agent(lab):
    node = shop(lab)
    node.put("agent/check/register", {"Name": "disk", **TTL})
    for change, state, status, passing in (
            ("check/warn/service:web-1", "warning", 429, ["web-2", "db"]),
            ("check/fail/service:web-1", "critical", 503, ["web-2", "db"]),
            ("check/pass/service:web-1", "passing", 200, ["web-1", "web-2", "db"]),
            ("service/maintenance/web-1?enable=true", "maintenance", 503, ["web-2", "db"]),
            ("service/maintenance/web-1?enable=False", "passing", 200, ["web-1", "web-2", "db"]),
            ("check/fail/disk", "critical", 503, []),
            ("check/deregister/disk", "passing", 200, ["web-1", "web-2", "db"]),
            ("maintenance?enable=1&reason=new+kernel", "maintenance", 503, [])):
        same(node.put("agent/" + change).body, b"")
        for spelling in ("", "=", "=1", "=t", "=True"):
            same(node.instances("web?passing" + spelling) + node.instances("db?passing"), passing)
        same(node.instances("web?passing=false"), ["web-1", "web-2"])
        same(node.get("agent/health/service/id/web-1").expect(status).json["AggregatedStatus"], state)
        same(node.get("agent/health/service/name/web", {"Accept": "text/plain"}).expect(status).text, state)
    same(node.read("agent/checks")["_node_maintenance"]["Notes"], "new kernel")
    node.get("health/service/web?passing=maybe").expect(400)
    node.get("agent/health/service/name/nope?format=text").expect(404)
    for path in ("check/pass/nope", "check/deregister/", "service/deregister/"):
        node.put("agent/" + path, status=404)
    node.put("agent/service/maintenance/?enable=true", status=400)


@discovery()
def test_http_30_33_70_an_agent_without_the_others(lab):
    alpha, beta = nodes = cluster(lab, 2)
    for node in nodes:
        node.register("web", ID=node.name)
    becomes(lambda: beta.instances("web"), ["alpha", "beta"])
    same([beta.instances("web?near=" + near)[0] for near in ("_agent", "beta", "nope")], ["beta", "beta", "alpha"])
    passing = beta.watch("health/service/web?passing")
    alpha.kill()
    same(len(woken(passing)), 1)
    same(column(beta.read("health/state/critical"), "Node"), ["alpha"])
    same((len(beta.instances("web")), beta.instances("web?passing")), (2, ["beta"]))
    beta.register("new", Check={"TCP": "%s:%d" % beta.http_address, "Interval": "1s"})
    becomes(lambda: beta.instances("new?passing"), ["new"])


@discovery()
def test_http_41_blocking_by_hash(lab):
    node = shop(lab)
    first = node.get("agent/service/db")
    path = "agent/service/db?hash=" + first.headers["X-Consul-ContentHash"]
    same(node.get(path + "&wait=10ms").body, first.body)
    query = node.send("GET", path)
    node.register("other")
    stays_open(query)
    node.register("db", Port=1)
    second = query.answer().json
    same(second["Port"], 1)
    query = node.send("GET", "agent/service/db?hash=" + second["ContentHash"])
    stays_open(query)
    node.put("agent/service/deregister/db")
    query.answer().expect(404)


@discovery()
def test_http_43_registering_again(lab):
    node = shop(lab)
    connection = node.connect()
    connection.request("PUT", "/v1/agent/service/register",    # an iterator is sent in chunks
                       iter([b'{"name":"web","id":"web-1","Che', b'cks":null,"Tags":null,"enable_tag_override":true}']))
    same(Answer(connection.getresponse()).expect(200).body, b"")
    service = node.read("agent/services")["web-1"]
    same((service["Port"], service["Tags"], service["EnableTagOverride"]), (0, [], True))
    same(list(node.read("agent/checks")), ["service:web-1", "service:web-2"])
    node.put("agent/service/register?replace-existing-checks=true", {"Name": "web", "ID": "web-1"})
    same(list(node.read("agent/checks")), ["service:web-2"])


@discovery()
def test_a_reload_reaches_cached_results(lab):
    path = write_file(lab, "node.json", {"node_meta": {"rack": "r1"}, "service": {"name": "web"}})
    node = Node(lab, flags=["-config-file=" + path])
    query = node.watch("catalog/services?filter=ServicePort==81")
    with open(path, "w", encoding="utf-8") as file:
        json.dump({"node_meta": {"rack": "r1"}, "service": {"name": "web", "port": 81}}, file)
    node.put("agent/reload")
    same(woken(query), {"web": []})


@discovery()
def test_http_61_62_filters(lab):
    node = shop(lab)
    for path, field, value, group in (
            ("health/service/web", "Service.ID", "web-1", "Service.Meta"),
            ("catalog/service/web", "ServiceID", "web-1", "ServiceMeta"), ("catalog/nodes", "Node", "alpha", "Meta"),
            ("health/state/any", "ServiceID", "web-1", "ServiceTags"), ("agent/services", "ID", "web-1", "Tags"),
            ("agent/checks", "ServiceID", "web-1", "ServiceTags")):
        total = len(node.read(path))
        for yes, no in (("{0} == {1}", "{0} != {1}"), ("{1} in {0}", "{1} not in {0}"),
                        ("{0} contains `{1}`", "{0} not contains {1}"), ('{0} matches "^{1}$"', "{0} not matches {1}"),
                        ("{0} == {1} and {2} is not empty", "not ({0} == {1}) or {2} is empty")):
            same([len(node.read(path + "?filter=" + quote(form.format(field, value, group)))) for form in (yes, no)],
                 [1, total - 1])
        node.get(path + "?filter=Nope==1").expect(500, 'Failed to create boolean expression evaluator: Selector "Nope"')


@discovery()
def test_http_68_69_refusals(lab):
    node = Node(lab)
    node.put("kv/a", "old")
    for request in ("PUT session/create", "PUT kv/a?acquire=s", "PUT kv/a?release=s", "PUT kv/a?cas=0", "PUT txn",
                    "DELETE kv/a?cas=1", "POST query", "GET query/q/explain", "GET agent/connect/ca/roots"):
        node.request(*request.split(), "{}", {"Content-Type": "application/json"}).expect(501, ". Use ")
    for name in ("ns", "partition"):
        node.get("catalog/services?%s=default" % name).expect(400, name)
        node.put("kv/a?%s=other" % name, "new", status=400)
    same((node.get("kv/a?raw").text, node.read("health/connect/web")), ("old", []))
