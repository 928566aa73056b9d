"""What the other checks and a maintenance do to the service of `bruit service run`."""
from typing import Any

from harness import Node, becomes, discovery
from processes import await_passing, command, states
from programs import WebServer, start


@discovery()
def test_checks_follow_a_start_closely_also_while_they_warn(lab: Any) -> None:
    node, web = Node(lab), WebServer(lab.block.address(9))
    web.status = 429
    start(lab, *command(node, "run"), "-name=web", f"-http={web.url}/health", "-interval=1h", "--", "sleep", "1000")
    becomes(lambda: states(node), {"process": "passing", "http": "warning"})
    web.status = 200
    await_passing(node)
