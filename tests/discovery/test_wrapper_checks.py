"""What the other checks, a maintenance and the agent's disk do to the service of `bruit service run`."""
import os
import signal
from typing import Any

from harness import SECONDS, Node, becomes, discovery, folder, same, write_file
from processes import PORT, Wrapped, await_passing, command, refused, states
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


@discovery({how: {"how": how} for how in ("unsaved", "removal_unsaved", "saved")})
def test_only_a_crash_before_the_save_lets_a_wrapper_replace_again(lab: Any, how: str) -> None:
    data, is_saved = folder(lab), how == "saved"
    node = Node(lab, flags=["-data-dir=" + data])
    node.register("web", Port=7000)
    os.mkdir(data + "/services.state.new")  # lets each save fail
    if how == "removal_unsaved":
        refused([*command(node, "deregister"), "web"], "not saved")
    web = Wrapped(lab, node)
    web.await_log("is registered")
    web.wrapper.send_signal(signal.SIGSTOP)
    lab.cleanup.callback(web.wrapper.send_signal, signal.SIGCONT)
    if is_saved:
        os.rmdir(data + "/services.state.new")
        node.put("agent/maintenance?enable=false")  # answered once all is saved
    node.agent.kill()
    if is_saved:
        os.remove(data + "/services.state")     # so that no dismissal can be what stops the wrapper
    else:
        os.rmdir(data + "/services.state.new")
    node.start()
    if is_saved:
        node.register("web", Port=7000)
    web.wrapper.send_signal(signal.SIGCONT)
    if is_saved:
        web.await_log("was deregistered or replaced")
    becomes(lambda: node.read("agent/services")["web"]["Port"], 7000 if is_saved else PORT)


@discovery()
def test_a_port_that_is_no_number_is_a_mistake_and_no_absent_agent(lab: Any) -> None:
    refused([lab.binaries["ours"], "service", "run", "-rpc-addr=127.0.0.1:x", "-name=web", "--", "true"],
            "unknown port")
