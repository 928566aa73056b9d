"""Consul's events, join, force-leave, metrics, monitor and keyring, and -http-open."""
from __future__ import annotations

import json
import subprocess
from pathlib import Path
from typing import Any

from harness import SECONDS, Node, becomes, cluster, discovery, same, write_file
from programs import output_of, program, start
from support import enter, random_key

SCRIPT = {"Args": ["/bin/true"], "Interval": "1h"}


def event_names(node: Node) -> list[str]:
    return [event["Name"] for event in node.read("event/list")]


@discovery()
def test_events_have_one_id_and_reach_whom_the_filters_name(lab: Any) -> None:
    seen = write_file(lab, "seen", "")
    alpha, beta = cluster(lab, 2, flags=["-event-handler=user:deploy=cat > " + seen])
    beta.register("web", Tags=["v1"])
    same((beta.get("event/list").index, event_names(beta)), (1, []))
    waiting, other = beta.watch("event/list?name=deploy"), beta.watch("event/list?name=other")
    fired = alpha.put("event/fire/deploy", "hello").json
    same(fired, {"ID": fired["ID"], "Name": "deploy", "Payload": "aGVsbG8=", "NodeFilter": "", "ServiceFilter": "",
                 "TagFilter": "", "Version": 1, "LTime": 0})
    answer = waiting.answer()
    same([{**event, "LTime": 0} for event in answer.json], [fired])
    digits = fired["ID"].replace("-", "")
    same(answer.index, int(digits[:16], 16) ^ int(digits[16:], 16))     # as Consul's watches compute it
    becomes(Path(seen).read_text, "hello\n")
    assert alpha.put("event/fire/deploy", "hello").json["ID"] != fired["ID"]
    for path in ("a?node=^al", "b?service=we.&tag=v1", "c?service=web&tag=v2", "d?service=db"):
        alpha.put("event/fire/" + path, b"\xff")
    alpha.put("bruit/event/consul:event:odd", b"\x81\xa2nf")
    becomes(lambda: sorted(event_names(beta)), ["b", "consul:event:odd", "deploy", "deploy"])
    same(event_names(alpha), ["deploy", "deploy", "a", "consul:event:odd"])
    same([(event["Payload"], event["TagFilter"]) for event in beta.read("event/list?name=b")], [("/w==", "v1")])
    assert not other.is_answered()


@discovery()
def test_the_list_of_events_is_bounded_and_mistakes_get_consuls_words(lab: Any) -> None:
    node = Node(lab)
    ids = [node.put(f"event/fire/{number}").json["ID"] for number in range(260)]
    same([event["ID"] for event in node.read("event/list")], ids[4:])
    node.put("event/fire/large", "x" * 600, status=500).expect(500, "exceeds configured limit of 512 bytes")
    for request, status, words in (
            ("PUT event/fire/", 400, "Missing name"), ("PUT event/fire/a?tag=x", 500, "without service filter"),
            ("PUT event/fire/a?node=(", 500, "Invalid node filter"), ("PUT event/fire/a?dc=x", 500, "No path to"),
            ("GET event/list?index=x", 400, "Invalid index"), ("PUT agent/join/", 500, "Failed to resolve"),
            ("PUT agent/join/" + lab.block.address(9), 500, "Failed to join"), ("PUT agent/join/a?wan=1", 501, "WAN"),
            ("PUT agent/force-leave/x", 500, "No node found with name 'x'"),
            ("GET agent/monitor?loglevel=x", 400, "Unknown log level: x"),
            ("POST operator/keyring", 400, "Request decode failed: EOF"), ("GET operator/keyring", 500, "alpha: "),
            ("GET operator/keyring?relay-factor=9", 400, "[0, 5]"),
            ("PUT operator/keyring?local-only=true", 400, "only be set for list")):
        node.request(*request.split()).expect(status, words)


@discovery()
def test_join_monitor_keyring_metrics_and_force_leave(lab: Any) -> None:
    old, new = random_key(32), random_key(16)
    alpha, beta = (Node(lab, name, flags=["-keyring-file=" + write_file(lab, "keyring", [old])])
                   for name in ("alpha", "beta"))
    plain, structured = (alpha.send("GET", "agent/monitor" + query).connection.getresponse()
                         for query in ("", "?logjson=true&loglevel=INFO"))
    same(alpha.put("agent/join/" + beta.gossip_address).text, "")
    assert b"[INFO] agent: joining" in plain.readline()
    line = json.loads(structured.readline())
    same((line["@level"], line["@module"], line["@message"][:7]), ("info", "agent", "joining"))
    lab.agree()
    alpha.put("operator/keyring", {"Key": new}, status=500).expect(500, "beta: Requested key is not in the keyring")
    alpha.request("POST", "operator/keyring", {"Key": new}, {"Origin": alpha.url}).expect(415)
    for method, key in (("POST", new), ("PUT", new), ("DELETE", old)):
        same(alpha.request(method, "operator/keyring", {"Key": key}).expect(200).text, "")
    same(beta.read("operator/keyring"),
         [{"WAN": False, "Datacenter": "dc1", "Segment": "", "Keys": {new: 2}, "NumNodes": 2}])
    metrics = beta.read("agent/metrics")
    same(list(metrics), ["Timestamp", "Gauges", "Points", "Counters", "Samples"])
    same({row["Name"].split(".")[0] for kind in ("Gauges", "Counters") for row in metrics[kind]}, {"consul"})
    alpha.get("agent/metrics?format=prometheus").expect(200, "bruit_members")
    beta.kill()
    becomes(lambda: sorted(row["Status"] for row in alpha.read("agent/members")), [1, 4])
    alpha.put("agent/force-leave/beta?prune=1")
    becomes(lambda: len(alpha.read("agent/members")), 1)


@discovery()
def test_an_open_api_admits_programs_but_no_foreign_page_script_or_key(lab: Any, network: Any) -> None:
    address = network.add_address(1, 1)
    node = Node(lab, address=address, namespace=network.sides[0],
                flags=["-http-open", "-http-allow-host=ui.test", "-enable-script-checks", "-http-addr=:8500"])
    becomes(lambda: bool(node.log_since(0, "WARN.*Every host that reaches " + address)), True)
    doctor = node.read("bruit/doctor")
    same([(finding["id"], finding["warning"]) for finding in doctor["findings"]],
         [("open-rpc", True), ("open-http", True)])
    same(doctor["healthy"], True)
    for status, headers in ((200, {"Host": "consul:8500"}),
                            (200, {"Host": "consul", "Accept-Language": "*", "Sec-Fetch-Mode": "cors"}),   # Node.js
                            (200, {"Host": "ui.test", "Accept-Language": "en"}), (200, {"User-Agent": "Mozilla/5.0"}),
                            (403, {"Host": "rebound.test", "User-Agent": "Mozilla/5.0"}),
                            (403, {"Host": "rebound.test", "User-Agent": "curl", "Accept-Language": ""}),
                            (403, {"Host": "rebound.test", "Origin": "http://rebound.test"}),
                            (403, {"Origin": "http://foreign.test"})):
        node.request("PUT", "kv/a", "1", headers).expect(status)
    node.register("web", Check={"TTL": "1h"})
    scripts = (("check", {"Name": "s", **SCRIPT}), ("service", {"Name": "s", "Check": SCRIPT}),
               ("service", {"name": "s", "checks": [{"ttl": "1h"}, {"script_args": ["true"], "interval": "1h"}]}))
    for kind, body in scripts:
        node.put(f"agent/{kind}/register", body, status=403).expect(403, "runs a program")
    for method in ("GET", "POST", "PUT", "DELETE"):
        node.request(method, "operator/keyring", {"Key": random_key(16)}).expect(403, "the keyring")
    node.http_address = ("127.0.0.1", 8500)
    for kind, body in scripts:
        node.put(f"agent/{kind}/register", body)


@discovery()
def test_only_the_given_networks_write(lab: Any, network: Any) -> None:
    node = Node(lab, address=network.add_address(1, 1), namespace=network.sides[0],
                flags=["-http-open", "-http-addr=:8500", "-http-writer=::1", "-http-writer=127.0.0.0/8"])
    for method in ("PUT", "DELETE"):
        node.request(method, "kv/a", "1").expect(403, "takes no writes from your address")
    node.request("GET", "kv/a").expect(404)
    node.http_address = ("127.0.0.1", 8500)
    node.request("PUT", "kv/a", "1").expect(200)


@discovery()
def test_an_http_check_of_another_host_reaches_no_script_or_key(lab: Any, network: Any) -> None:
    node = Node(lab, address=network.add_address(1, 1), namespace=network.sides[0],
                flags=["-http-open", "-enable-script-checks", "-http-addr=:8500", "-encrypt=" + random_key(16)])
    api, script = "http://127.0.0.1:8500/v1/", json.dumps({"Name": "script", **SCRIPT})
    second = f"PUT /v1/agent/check/register HTTP/1.0\r\nContent-Length: {len(script)}\r\n\r\n{script}"
    keys = {"HTTP": api + "operator/keyring"}
    checks = {"keys": keys, "blank": {**keys, "Header": {"bruit-check": [""]}},
              "longer": {**keys, "Header": {"Bruit-Check-2": ["1"]}},
              "register": {"HTTP": api + "agent/check/register", "Method": "PUT", "Body": script},
              "second": {**keys, "Body": second, "Header": {"Content-Length": ["0"], "Connection": ["keep-alive"]}}}
    for name, check in checks.items():
        node.put("agent/check/register", {"Name": name, "Interval": "1s", **check})
    becomes(lambda: all(node.read("agent/checks")[name]["Output"] for name in checks), True)
    same({name: "Permission denied" in check["Output"] for name, check in node.read("agent/checks").items()},
         dict.fromkeys(checks, True))


@discovery()
def test_a_read_token_does_not_show_the_keys(lab: Any) -> None:
    node = Node(lab, flags=["-encrypt=" + random_key(16), "-http-open",
                            "-http-token-file=" + write_file(lab, "tokens", "read r\nwrite w")])
    for token, status in (("", 403), ("r", 403), ("w", 200)):
        node.get("operator/keyring?token=" + token).expect(status)


@discovery(long=True)
def test_consuls_command_line_fires_watches_and_operates(lab: Any, network: Any) -> None:
    consul = program("consul", "tools/clients consul")
    enter(network.sides[0])
    old, new = random_key(32), random_key(32)
    alpha, beta = (Node(lab, name, flags=["-keyring-file=" + write_file(lab, "keyring", [old])])
                   for name in ("alpha", "beta"))

    def run(command: str, *words: str) -> str:
        return str(output_of(consul, command, "-http-addr=" + alpha.url, *words))
    assert "Successfully joined" in run("join", beta.gossip_address)
    seen = write_file(lab, "seen", "")
    monitor = start(lab, consul, "monitor", "-http-addr=" + beta.url, stdout=subprocess.PIPE)
    start(lab, consul, "watch", "-http-addr=" + beta.url, "-type=event", "-name=deploy", "cat >> " + seen)
    becomes(lambda: "bruit_http_waiting_requests 2" in beta.get("/metrics").text, True)
    for count in (1, 2):
        fired = run("event", "-name=deploy", "v1").split()[-1]
        becomes(lambda: Path(seen).read_text().count('"ID"'), count)
        assert fired in Path(seen).read_text()
    assert any("user-event: deploy" in line for line in monitor.stdout)
    run("keyring", "-install=" + new)
    assert new + " [2/2]" in run("keyring", "-list")
    beta.kill()
    becomes(lambda: "failed" in run("members"), True, 2 * SECONDS)
    run("force-leave", "beta")
    becomes(lambda: "left" in run("members"), True)
