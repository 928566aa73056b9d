"""Parameters, headers and settings that Consul's HTTP handlers read, and that its clients rely on."""
from typing import Any

from harness import Node, becomes, discovery, same
from support import now
from test_cut_off import PASSING, cut_one_from_two


@discovery({"default": {"key": "default_query_time", "wait": ""},
            "negative": {"key": "default_query_time", "wait": "&wait=-1h"},
            "maximum": {"key": "max_query_time", "wait": "&wait=1h"}})
def test_http_19_the_settings_limit_a_wait(lab: Any, key: str, wait: str) -> None:
    """A proxy that cuts idle connections after a minute needs a shorter wait than the client asks for."""
    node = Node(lab, config={key: "300ms"})
    index, started = node.get("catalog/services").index, now()
    node.get(f"catalog/services?index={index}{wait}").expect(200)
    assert now() - started >= 0.3


@discovery()
def test_max_stale_is_stale_until_the_partition_is_older(lab: Any) -> None:
    _, node, _ = cut_one_from_two(lab, "on")
    node.get(PASSING + "&max_stale=0s").expect(500, "cut off")
    same(len(node.read(PASSING + "&max_stale=1h")), 2)
    becomes(lambda: node.get(PASSING + "&stale&max_stale=1ms").status, 500)
    node.get(PASSING + "&max_stale=soon").expect(400, "Invalid max_stale")
    node.get(PASSING + "&max_stale=1h&consistent").expect(400, "conflicting")
