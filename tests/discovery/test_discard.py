"""discard_check_output keeps the output of every kind of check out of the catalogue and the log."""
import json
import os
from pathlib import Path
from typing import Any

from harness import Node, becomes, discovery, same, write_file
from programs import WebServer
from stories import Site


@discovery()
def test_a_reload_discards_the_outputs_and_brings_them_back(lab: Any) -> None:
    web, path = WebServer(lab.block.address(10)), write_file(lab, "discard.json", {})
    checks = [{"name": "http", "http": web.url + "/echo", "interval": "1s"}, {"name": "ttl", "ttl": "1h"},
              {"name": "tcp", "tcp": web.host + ":8080", "interval": "1s"}, {"name": "alias", "alias_node": "beta"},
              {"name": "script", "args": ["echo", "tulip"], "interval": "1s"}]
    alpha = Node(lab, flags=["-config-file=" + path, "-enable-local-script-checks"], config={"checks": checks})
    beta = Node(lab, "beta", join=alpha)
    alpha.register("web", pid=os.getpid())
    alpha.put("agent/check/pass/ttl?note=tulip")

    def reload(discards: bool) -> None:
        Path(path).write_text(json.dumps({"discard_check_output": discards}))
        alpha.put("agent/reload")

    def published() -> list[tuple[str, bool]]:
        return [(check["Status"], check["Output"] != "") for check in beta.read("health/node/alpha")[1:]]

    becomes(published, [("passing", True)] * 6)
    reload(True)
    becomes(published, [("passing", False)] * 6)
    alpha.put("agent/check/fail/ttl?note=orchid")
    becomes(lambda: sorted(published()), [("critical", False)] + [("passing", False)] * 5)
    same([check["Type"] for check in alpha.read("agent/checks").values() if check["Output"]], ["process"])
    same(alpha.log_since(0, "orchid|restart"), [])
    reload(False)
    alpha.put("agent/check/fail/ttl?note=orchid")
    becomes(lambda: [has_output for _, has_output in published()], [True] * 6)


@discovery()
def test_consul_agent_discards_the_output(lab: Any) -> None:
    Site(lab, lab.binaries["ours"]).play("""
box& consul agent -dev -hcl='discard_check_output = true check { name = "ttl" ttl = "1h" }'
box$ curl -sfX PUT 'localhost:8500/v1/agent/check/warn/ttl?note=tulip'
box$ curl -s localhost:8500/v1/health/state/warning | tr -d ' ' | grep -o '"Output":"[a-z]*"'
"Output":""
""")
