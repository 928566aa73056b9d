"""Logs and metrics name an event handler without its arguments, which may be secrets."""
import json
from pathlib import Path
from typing import Any

from harness import SECONDS, Node, discovery, same, write_file
from support import until
from test_tokens import ADMIN, Guarded, login


@discovery()
def test_the_arguments_of_a_handler_stay_out_of_log_and_metrics(lab: Any) -> None:
    handlers = ["user:a= false --token tulip", "user:a=KEY=tulip false", "user:a=head -c 9000 /dev/zero # tulip"]
    path = write_file(lab, "handlers.json", {"event_handlers": handlers})
    node = Node(lab, flags=["-config-file=" + path])
    node.put("bruit/event/a")
    for line in "script 'false': exit status 1", "script 'KEY': exit status 1", "Script 'head' generated":
        until(lambda line=line: node.log_since(0, line), SECONDS, line)
    Path(path).write_text(json.dumps({"event_handlers": ["notify tulip --token=tulip"]}))
    node.put("agent/reload", status=500).expect(500, "begins with 'notify'")
    until(lambda: node.log_since(0, "Invalid event script"), SECONDS, "the error of the reload")
    same(node.log_since(0, "tulip"), [])
    assert "tulip" not in node.get("agent/metrics").text + node.get("/metrics").text


@discovery()
def test_info_shows_the_arguments_only_to_a_write_token(lab: Any) -> None:
    node = Guarded(lab, ADMIN + "read look\n", ("-event-handler=user:a=notify tulip",))
    same([login(node, token).call("stats", None, True)["event_handlers"] for token in ("adm1n", "look")],
         [{"user:a": "notify tulip"}, {"user:a": "notify"}])
