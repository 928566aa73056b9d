"""The output of checks. A report that was refused for its text would leave a broken service in rotation."""
from typing import Any

from harness import Node, becomes, discovery, folder, same
from processes import restart
from programs import WebServer
from stories import Site


def result(node: Node, check: str = "job") -> tuple[str, str]:
    found = node.read("agent/checks")[check]
    return found["Status"], found["Output"]


@discovery()
def test_a_report_counts_whatever_its_text(lab: Any) -> None:
    node = Node(lab, config={"check": {"id": "job", "ttl": "1h"}})
    for path, body, output in (("fail/job?note=a%00b", None, "a b"),
                               ("fail/job?note=100%+full%", None, "100% full%"),
                               ("fail/job?note=%FF", None, "\ufffd"),
                               ("update/job", {"Status": "critical", "Output": "a\0b"}, "a b"),
                               ("update/job", b'{"status": "critical", "output": "\xff", "Time": 1}', "\ufffd"),
                               ("update/job", {"Status": "critical", "Output": "€" * 200_000}, "€" * 1365)):
        node.put("agent/check/pass/job")
        node.put("agent/check/" + path, body)
        same(result(node), ("critical", output))
    for body in ("", "[]", "{", {"Output": "x"}, {"Status": "sick"}, {"Status": 2}):
        node.put("agent/check/update/job", body, 400)
    node.put("agent/check/pass/job%00", status=400)
    node.put("agent/maintenance?enable=true&reason=50%%00")
    same(node.read("agent/checks")["_node_maintenance"]["Notes"], "50% ")


@discovery()
def test_the_report_for_an_external_node_counts_too(lab: Any) -> None:
    node = Node(lab)
    node.put("catalog/register", {"Node": "rds", "Address": "10.0.0.9",
                                  "Check": {"Name": "up", "Status": "critical", "Output": "a\0" + "€" * 30_000}})
    same([(check["Status"], check["Output"][:3]) for check in node.read("health/node/rds")], [("critical", "a €")])


@discovery()
def test_an_expired_ttl_keeps_its_last_output(lab: Any) -> None:
    node = Node(lab, flags=["-data-dir=" + folder(lab)])
    expired = ("critical", "TTL expired (last output before timeout follows): at row 7")
    node.put("agent/check/register", {"Name": "job", "TTL": "200ms"})
    node.put("agent/check/pass/job?note=at+row+7")
    becomes(lambda: result(node), expired)
    node.put("agent/check/register", {"Name": "job", "TTL": "1ms"})
    restart(node)
    same(result(node), expired)


@discovery({"small": {"size": 10}, "large": {"size": 20_000}})
def test_check_output_max_size_limits_each_kind(lab: Any, size: int) -> None:
    web = WebServer(lab.block.address(10))
    node = Node(lab, flags=["-enable-local-script-checks"], config={"check_output_max_size": size, "checks": [
        {"id": "job", "ttl": "1h", "output_max_size": 65537}, {"id": "rpc", "ttl": "1h"},
        {"id": "own", "ttl": "1h", "output_max_size": 15},
        {"id": "http", "http": web.url + "/endless", "interval": "1h"},
        {"id": "script", "args": ["seq", "9000"], "interval": "1h"}]})
    for check in ("job", "own"):
        node.put("agent/check/update/" + check, {"Status": "passing", "Output": "x" * 30_000})
    node.rpc().call("check-update", {"ID": "rpc", "Status": "passing", "Output": "x" * 30_000})
    becomes(lambda: {name: len(check["Output"]) for name, check in node.read("agent/checks").items()},
            {"job": size, "rpc": size, "http": size, "script": size, "own": min(size, 15)})


@discovery()
def test_the_log_has_a_watchs_output_and_names_a_tag_override(lab: Any) -> None:
    settings = ('watches = [{type = "nodes", args = ["expr", "6", "*", "7000"]}] '
                'service {name = "db", enable_tag_override = true}')
    Site(lab, lab.binaries["ours"]).play(f"""
box& consul agent -dev -hcl='{settings}' > log
box$ grep -q 'DEBUG.*watch.*: 42000' log
box$ grep -c 'WARN.*enable_tag_override of the service db has no effect' log
1
""")
