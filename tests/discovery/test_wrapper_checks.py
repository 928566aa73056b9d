"""What the other checks and a maintenance do to the service of `bruit service run`."""
from typing import Any

from harness import SECONDS, Node, becomes, discovery, same, write_file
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


@discovery()
def test_a_maintenance_outlasts_the_time_for_which_a_crashed_instance_stays(lab: Any) -> None:
    """The service `clock` has the longer time, so once it is gone, that of `web` is over too."""
    node = Node(lab, config={"check_deregister_interval_min": "100ms"})
    check = {"ttl": "1h", "deregister_critical_service_after": "100ms"}
    path = write_file(lab, "web.json", {"service": {"name": "web", "check": check}})
    wrapper = start(lab, *command(node, "run"), "-file=" + path, "--", "sleep", "1000")
    becomes(lambda: states(node), {"process": "passing", "ttl": "critical"})
    node.put("agent/service/maintenance/web?enable=true")
    wrapper.kill()
    wrapper.wait(SECONDS)
    becomes(lambda: states(node)["process"], "critical")
    node.put("agent/service/register",
             {"Name": "clock", "Check": {"TTL": "1h", "DeregisterCriticalServiceAfter": "300ms"}})
    becomes(lambda: "clock" in node.read("agent/services"), False)
    same(list(node.read("agent/services")), ["web"])
    node.put("agent/service/maintenance/web?enable=false")
    becomes(lambda: node.read("agent/services"), {})
