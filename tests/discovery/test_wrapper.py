"""Who owns the service of `bruit service run`, and what holds while the wrapper or its agent is away."""
import contextlib
import json
import os
import select
import shutil
import signal
import socket
import subprocess
import time
from pathlib import Path
from typing import Any

from harness import SECONDS, Node, becomes, discovery, folder, same, write_file
from processes import (PORT, Wrapped, await_passing, command, need_pid_namespaces, refused, restart, run, sleeper,
                       states, tie, write)
from programs import start
from rig.rpc import Rpc, RpcError
from support import Failure, Skip, until


def ports(node: Node) -> list[int]:
    return [service["Port"] for service in node.read("agent/services").values()]


def freeze(lab: Any, web: Wrapped) -> None:
    """After the next restart of the agent, the wrapper is away until it gets SIGCONT."""
    web.wrapper.send_signal(signal.SIGSTOP)
    lab.cleanup.callback(web.wrapper.send_signal, signal.SIGCONT)


@discovery({f"{how}_{disk}_{when}": {"how": how, "has_disk": disk == "disk", "is_stopped": when == "draining"}
            for how, disk, when in (("pid", "disk", "serving"), ("http", "disk", "draining"),
                                    ("http", "memory", "serving"), ("pid", "memory", "draining"))})
def test_a_wrapper_that_was_away_spares_a_replacement_by(lab: Any, how: str, has_disk: bool, is_stopped: bool) -> None:
    node = Node(lab, flags=["-data-dir=" + folder(lab)] if has_disk else [])
    web = Wrapped(lab, node, "-drain=50ms")
    web.await_log("is registered")
    freeze(lab, web)
    restart(node)
    node.register("web", Port=9090, **({"Pid": sleeper(lab).pid} if how == "pid" else {}))
    if is_stopped:
        web.wrapper.send_signal(signal.SIGTERM)
    web.wrapper.send_signal(signal.SIGCONT)
    web.await_log("replaced")
    web.stop()
    same((ports(node), node.instances("web?passing")), ([9090], ["web"]))


@discovery({"http": {"is_reload": False}, "reload": {"is_reload": True}})
def test_a_connected_wrapper_is_dismissed_by(lab: Any, is_reload: bool) -> None:
    path = write_file(lab, "services.json", "{}")
    node = Node(lab, flags=["-config-file=" + path])
    web = Wrapped(lab, node, "-drain=50ms")
    await_passing(node)
    if is_reload:
        with open(path, "w", encoding="utf-8") as file:
            file.write('{"service": {"name": "web", "port": 9090}}')
        node.put("agent/reload")
    else:
        node.register("web", Port=9090)
    web.await_log("deregistered or replaced")
    web.stop()
    same((ports(node), states(node), "taken out" in web.read("log")), ([9090], {}, False))


@discovery({how: {"how": how} for how in ("untouched", "replaced", "deregistered")})
def test_a_wrapper_is_refused_an_id_of_the_configuration_that_is(lab: Any, how: str) -> None:
    node = Node(lab, config={"service": {"name": "web"}})
    if how == "replaced":
        node.register("web", Port=9090)
    if how == "deregistered":
        node.put("agent/service/deregister/web")
    refused([*command(node, "run"), "-name=web", "--", "true"], "remove it there")


@discovery()
def test_a_wrapper_offers_no_format_since_the_output_is_its_commands(lab: Any) -> None:
    refused([*command(Node(lab), "run"), "-format=text", "-name=web", "--", "true"], "-format")


@discovery()
def test_a_file_cannot_define_the_check_of_a_wrapper(lab: Any) -> None:
    path = write_file(lab, "web.json", {"service": {"name": "web", "check": {"wrapper": True}}})
    refused([lab.binaries["ours"], "consul", "validate", path], "only \"bruit service run\" registers a wrapper")


@discovery()
def test_a_dismissal_outlasts_a_restart_of_the_agent(lab: Any) -> None:
    node = Node(lab, flags=["-data-dir=" + folder(lab)])
    web = Wrapped(lab, node)
    await_passing(node)
    freeze(lab, web)
    restart(node)
    node.put("agent/service/deregister/web")
    restart(node, signal.SIGKILL)
    web.wrapper.send_signal(signal.SIGCONT)
    web.await_log("deregistered or replaced")
    same(ports(node), [])


@discovery()
def test_a_wrapper_returns_though_a_crash_lost_its_registration(lab: Any) -> None:
    """The disk still has that of its predecessor, but the new command in checks.state. Its report must stand."""
    data = folder(lab)
    node = Node(lab, flags=["-data-dir=" + data])
    first = Wrapped(lab, node, "-ttl=1h")
    becomes(lambda: states(node).get("process"), "passing")
    os.kill(first.pid, signal.SIGKILL)
    first.wrapper.wait(SECONDS)
    node.put("agent/maintenance?enable=false")  # answered once all is saved
    shutil.copy(data + "/services.state", data + "/old")
    second = Wrapped(lab, node, "-ttl=1h")
    becomes(lambda: f'"{second.pid}/' in Path(data, "checks.state").read_text(), True)
    freeze(lab, second)
    node.agent.kill()
    os.rename(data + "/old", data + "/services.state")
    node.start()
    node.put("agent/check/pass/service:web")
    second.wrapper.send_signal(signal.SIGCONT)
    second.await_log("is registered")
    same(states(node), {"process": "passing", "ttl": "passing"})


@discovery()
def test_a_wrapper_takes_over_from_its_own_old_connection(lab: Any) -> None:
    node = Node(lab)
    old, new = Rpc(node.rpc_address), Rpc(node.rpc_address)
    request = {"Definitions": '{"service": {"name": "web"}}', "Token": "c0ffee", "Resume": True}
    for connection in (old, new):
        lab.cleanup.callback(connection.close)
        connection.call("service-wrap", request)
        await_passing(node)
    old.close()
    same(tie(node), ("passing", "The command runs"))
    new.close()
    becomes(lambda: states(node), {"process": "critical"})


@discovery()
def test_only_the_other_checks_of_a_wrapped_service_can_be_taken_away(lab: Any) -> None:
    node = Node(lab, flags=["-data-dir=" + folder(lab)])
    web = Wrapped(lab, node, "-ttl=1h")
    becomes(lambda: states(node), {"process": "passing", "ttl": "critical"})
    rival = {"ID": "service:web:process", "Name": "x", "ServiceID": "web", "TTL": "1h"}
    same(node.request("PUT", "agent/check/deregister/service:web:process").status, 400)
    same(node.request("PUT", "agent/check/register", rival).status, 400)
    same(node.request("PUT", "agent/check/register", {"Name": "x", "Wrapper": True}).status, 400)
    node.put("agent/check/deregister/service:web")
    web.await_log("is registered")
    restart(node)
    becomes(lambda: states(node), {"process": "passing"})


@discovery()
def test_the_drain_begins_when_the_agent_is_back(lab: Any) -> None:
    node = Node(lab, flags=["-data-dir=" + folder(lab)])
    web = Wrapped(lab, node, "-drain=500ms")
    web.await_log("is registered")
    node.agent.stop(signal.SIGTERM)
    web.wrapper.send_signal(signal.SIGTERM)
    web.await_log("has not confirmed yet that web is out")
    node.start()
    same((web.wrapper.wait(SECONDS), ports(node)), (7, []))
    web.await_log("web is taken out")


# The address of the connection goes, so that no packet tells the agent of the wrapper's end.
SILENCE = """
ip link set lo up && ip address add 10.9.0.1/32 dev lo || exit 77
export BRUIT_RPC_ADDR=10.9.0.1:7373
"$1" agent -node=a -bind=127.0.0.1 -rpc-addr=$BRUIT_RPC_ADDR >agent.log 2>&1 &
"$1" wait -members=1
"$1" service run -name=web -- sleep 1000 2>web.log & wrapper=$!
until grep -q "is registered" web.log; do sleep 0.02; done
ip address del 10.9.0.1/32 dev lo
kill -9 $wrapper
until grep -q "has lost its connection" agent.log; do sleep 0.1; done
"""


@discovery()
def test_a_wrapper_that_dies_behind_a_silent_connection_is_noticed(lab: Any) -> None:
    program = os.path.abspath(lab.binaries["ours"])
    done = subprocess.run([*need_pid_namespaces(), "-n", "sh", "-c", SILENCE, "sh", program],
                          cwd=folder(lab), capture_output=True, timeout=SECONDS, check=False)
    if done.returncode == 77:
        raise Skip("no network namespaces, or no ip")
    same(done.returncode, 0)


@discovery({"at_once": {"restarts": False}, "after_a_restart": {"restarts": True}})
def test_checks_follow_a_start_closely_until_they_pass(lab: Any, restarts: bool) -> None:
    node = Node(lab, flags=["-data-dir=" + folder(lab)])
    address = (lab.block.address(9), PORT)
    check = {"tcp": f"{address[0]}:{PORT}", "interval": "1h", "success_before_passing": 3, "status": "passing"}
    path = write_file(lab, "web.json", {"service": {"name": "web", "check": check}})
    wrapper = start(lab, *command(node, "run"), "-drain=0s", "-file=" + path, "--", "sleep", "1000")
    lab.cleanup.callback(wrapper.terminate)
    becomes(lambda: "refused" in str(node.read("agent/checks")), True)
    if restarts:
        restart(node)
    becomes(lambda: states(node), {"process": "passing", "tcp": "critical"})
    with socket.create_server(address):
        await_passing(node)


@discovery({"served": {"flags": []}, "never_passed": {"flags": ["-ttl=1h"]}})
def test_a_restarted_agent_still_says_how_a_command_has_ended_that(lab: Any, flags: list[str]) -> None:
    node = Node(lab, flags=["-data-dir=" + folder(lab)])
    run(*command(node, "run"), "-name=web", *flags, "--", "sh", "-c", "sleep 0.1; exit 3")
    restart(node)
    same(node.read("agent/checks")["service:web:process"]["Output"], "The command has exited with code 3")


@discovery()
def test_the_end_of_a_command_outlasts_an_agent_that_stops_before_the_wrapper(lab: Any) -> None:
    node = Node(lab, flags=["-data-dir=" + folder(lab)])
    connection = lab.cleanup.enter_context(contextlib.closing(Rpc(node.rpc_address)))
    connection.call("service-wrap", {"Definitions": '{"service": {"name": "web"}}', "Token": "c0ffee"})
    child, ending = sleeper(lab), "The command has exited with code 3"
    start_ticks = Path(f"/proc/{child.pid}/stat").read_text(encoding="ascii").rsplit(")", 1)[1].split()[19]
    connection.send("service-process", {"Runs": True, "Output": "The command runs", "Pid": child.pid,
                                        "PidIdentity": f"{child.pid}/{start_ticks}/"})
    await_passing(node)
    child.kill()
    child.wait()
    connection.send("service-process", {"Runs": False, "Output": ending})
    becomes(lambda: tie(node), ("critical", ending))
    restart(node)
    same(tie(node), ("critical", ending))


@discovery()
def test_a_second_restart_knows_that_a_command_has_ended(lab: Any) -> None:
    node = Node(lab, flags=["-data-dir=" + folder(lab)])
    web = Wrapped(lab, node)
    web.await_log("is registered")
    freeze(lab, web)
    began = time.monotonic()
    restart(node)
    node.agent.stop(signal.SIGTERM)
    os.kill(web.pid, signal.SIGKILL)
    node.start()
    output = node.read("agent/checks")["service:web:process"]["Output"]
    has_waited_out = time.monotonic() - began > 2     # then the wrapper is given up anyway
    assert "has ended while the agent was down" in output or has_waited_out, output


def sockets_of(pid: int) -> set[str]:
    targets = set()
    for entry in os.scandir(f"/proc/{pid}/fd"):
        with contextlib.suppress(FileNotFoundError):    # it was closed meanwhile
            targets.add(os.readlink(entry.path))
    return {target for target in targets if target.startswith("socket:")}


@discovery()
def test_a_command_that_has_ended_while_its_wrapper_dialled_never_passes_again(lab: Any) -> None:
    node = Node(lab)
    web = Wrapped(lab, node)
    web.await_log("is registered")
    freeze(lab, web)
    restart(node)
    os.kill(node.process.pid, signal.SIGSTOP)
    old = sockets_of(web.wrapper.pid)
    web.wrapper.send_signal(signal.SIGCONT)
    until(lambda: sockets_of(web.wrapper.pid) - old, SECONDS, "the wrapper dials")
    os.kill(web.pid, signal.SIGKILL)
    until(lambda: not os.path.exists(f"/proc/{web.pid}/fd/0"), SECONDS, "the command has ended")
    os.kill(node.process.pid, signal.SIGCONT)
    web.wrapper.wait(SECONDS)
    same(web.read("log").count("is registered"), 1)


@discovery()
def test_a_command_that_was_replaced_before_it_listened_gets_its_drain(lab: Any) -> None:
    node = Node(lab)
    web = Wrapped(lab, node, "-drain=1h", listens=False)
    node.register("web", Port=PORT)
    web.await_log("deregistered or replaced at the agent")
    web.wrapper.terminate()
    web.await_log("gets the signal in 1h")


@discovery()
def test_a_wrapper_dials_once_more_to_say_how_its_command_has_ended(lab: Any) -> None:
    node = Node(lab, flags=["-data-dir=" + folder(lab)])
    web = Wrapped(lab, node)
    web.await_log("is registered")
    node.agent.stop(signal.SIGTERM)
    web.await_log("trying again")
    freeze(lab, web)
    node.start()
    os.kill(web.pid, signal.SIGKILL)
    until(lambda: not os.path.exists(f"/proc/{web.pid}/fd/0"), SECONDS, "the command has ended")
    web.wrapper.send_signal(signal.SIGCONT)
    web.wrapper.wait(SECONDS)
    same(tie(node), ("critical", "The command was ended by signal 9"))


@discovery()
def test_a_start_that_fails_late_stays_listed_for_the_whole_time(lab: Any) -> None:
    node = Node(lab, config={"check_deregister_interval_min": "1s"})
    check = {"ttl": "1h", "deregister_critical_service_after": "1s"}
    path = write_file(lab, "web.json", {"service": {"name": "web", "check": check}})
    script = 'sleep 0.6; touch "$0"; kill -9 $PPID'
    start(lab, *command(node, "run"), "-file=" + path, "--", "sh", "-c", script, path).wait(SECONDS)
    becomes(lambda: states(node), {})
    assert time.time() - os.path.getmtime(path) > 0.95


@discovery()
def test_a_missing_program_touches_no_registration_also_without_a_path(lab: Any) -> None:
    node = Node(lab)
    node.register("web", Port=9090)
    refused(["env", "-u", "PATH", *command(node, "run"), "-name=web", "--", "absent"], "No such file", 127)
    refused([*command(node, "run"), "-name=web", "--", ""], "No such file", 127)
    same((ports(node), run("env", "-u", "PATH", *command(node, "run"), "-name=b", "--", "true")[0]), ([9090], 0))


@discovery({"new": {"has_crashed": False}, "after_a_crash": {"has_crashed": True}})
def test_a_slow_start_is_not_deregistered(lab: Any, has_crashed: bool) -> None:
    """The removal of another service shows that the time is over."""
    node = Node(lab, config={"check_deregister_interval_min": "300ms"})
    check = {"ttl": "1h", "deregister_critical_service_after": "300ms"}
    if has_crashed:
        first = Wrapped(lab, node)
        await_passing(node)
        os.kill(first.pid, signal.SIGKILL)
        first.wrapper.wait(SECONDS)
    path = write_file(lab, "web.json", {"service": {"name": "web", "check": check}})
    wrapper = start(lab, *command(node, "run"), "-drain=0s", "-file=" + path, "--", "sleep", "1000")
    lab.cleanup.callback(wrapper.terminate)
    becomes(lambda: states(node), {"process": "passing", "ttl": "critical"})
    node.register("clock", Check=check)
    becomes(lambda: list(node.read("agent/services")), ["web"])
    node.put("agent/check/pass/service:web")
    await_passing(node)
    node.put("agent/check/fail/service:web")
    becomes(lambda: ports(node), [])


@discovery({"passes": {"is_replaced": False}, "is_replaced": {"is_replaced": True}})
def test_a_starting_service_stays_unlisted_over_a_restart_until_it(lab: Any, is_replaced: bool) -> None:
    node = Node(lab, flags=["-data-dir=" + folder(lab)])
    web = Wrapped(lab, node, "-ttl=1h")
    becomes(lambda: states(node), {"process": "passing", "ttl": "critical"})
    node.put("agent/maintenance?enable=false")  # answered once all is saved
    if is_replaced:
        freeze(lab, web)
    restart(node)
    becomes(lambda: states(node), {"process": "critical" if is_replaced else "passing", "ttl": "critical"})
    node.register("barrier")
    becomes(lambda: node.instances("barrier"), ["barrier"])
    same(node.instances("web"), [])
    if is_replaced:
        node.register("web", Check={"TTL": "1h"})
    else:
        node.put("agent/check/pass/service:web")
    becomes(lambda: node.instances("web"), ["web"])


@discovery()
def test_a_broken_connection_voids_no_report(lab: Any) -> None:
    node = Node(lab)
    request = {"Definitions": '{"service": {"name": "web", "check": {"ttl": "1h"}}}', "Token": "c0ffee", "Resume": True}
    old, new = Rpc(node.rpc_address), Rpc(node.rpc_address)
    lab.cleanup.callback(new.close)
    old.call("service-wrap", request)
    node.put("agent/check/pass/service:web")
    await_passing(node)
    old.close()
    becomes(lambda: states(node)["process"], "critical")
    new.call("service-wrap", request)
    same(states(node), {"process": "passing", "ttl": "passing"})


@discovery({how: {"how": how} for how in ("from_pid", "to_pid", "drain", "restart")})
def test_the_end_of_a_predecessor_voids_its_answers(lab: Any, how: str) -> None:
    """The test answers in the place of the predecessor, which ignores SIGTERM."""
    node, address = Node(lab, flags=["-data-dir=" + folder(lab)]), (lab.block.address(9), PORT)
    flags = ["-name=web", f"-tcp={address[0]}:{PORT}", "-interval=1h"]

    def wrap(drain: str) -> tuple[Any, int]:
        wrapper = start(lab, *command(node, "run"), *flags, "-drain=" + drain, "--", "sh", "-c",
                        "trap '' TERM; echo $$; read line", stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        lab.cleanup.callback(wrapper.stdin.close)
        return wrapper, int(wrapper.stdout.readline())

    def register() -> tuple[Any, int]:
        process = sleeper(lab)
        subprocess.run([*command(node, "register"), *flags, f"-pid={process.pid}"], check=True, capture_output=True)
        return process, process.pid

    with socket.create_server(address):
        first, pid = register() if how == "from_pid" else wrap("1h")
        await_passing(node)
        if how in ("drain", "restart"):
            first.send_signal(signal.SIGTERM)
            becomes(lambda: node.instances("web?passing"), [])
        if how == "restart":
            becomes(lambda: ports(node), [])
            restart(node)
        _, successor = register() if how == "to_pid" else wrap("0s")
        becomes(lambda: tie(node), ("passing", f"Process {successor} runs" if how == "to_pid" else "The command runs"))
        becomes(lambda: states(node), {"process": "passing", "tcp": "passing"})
    os.kill(pid, signal.SIGKILL)
    becomes(lambda: states(node), {"process": "passing", "tcp": "critical"})


@discovery()
def test_a_mistyped_command_replaces_nothing(lab: Any) -> None:
    node = Node(lab)
    node.register("web")
    for program, code in (("/no/such/program", 127), ("no-such-program", 127), (write_file(lab, "text", "x"), 126)):
        refused([*command(node, "run"), "-name=web", "--", program], "Cannot start", code)
        same(states(node), {})


@discovery()
def test_an_instance_that_was_never_listed_needs_no_drain(lab: Any) -> None:
    node = Node(lab)
    web = Wrapped(lab, node, "-ttl=1h", "-drain=1h")
    becomes(lambda: states(node), {"process": "passing", "ttl": "critical"})
    web.wrapper.send_signal(signal.SIGTERM)
    same((web.wrapper.wait(SECONDS), ports(node)), (7, []))


@discovery()
def test_a_full_stderr_does_not_stop_the_wrapper(lab: Any) -> None:
    node = Node(lab)
    reader, writer = os.pipe()
    lab.cleanup.callback(os.close, reader)
    lab.cleanup.callback(os.close, writer)
    os.set_blocking(writer, False)
    with contextlib.suppress(BlockingIOError):
        while True:
            os.write(writer, bytes(4096))
    os.set_blocking(writer, True)
    wrapper = start(lab, *command(node, "run"), "-name=web", "-drain=50ms", "--", "sleep", "1000", stderr=writer)
    await_passing(node)
    wrapper.terminate()
    same((wrapper.wait(SECONDS), ports(node)), (-signal.SIGTERM, []))


@discovery({how: {"how": how} for how in ("serves", "starts", "saw_it_leave", "follows_a_crash")})
def test_a_restarted_agent_keeps_the_id_for_a_wrapper_that(lab: Any, how: str) -> None:
    node = Node(lab, flags=["-data-dir=" + folder(lab)])
    if how == "follows_a_crash":
        first = Wrapped(lab, node)
        await_passing(node)
        os.kill(first.pid, signal.SIGKILL)
        first.wrapper.wait(SECONDS)
    web = Wrapped(lab, node, "-drain=50ms", *["-ttl=1h"] * (how == "starts"), listens=how != "follows_a_crash")
    if how != "follows_a_crash":
        becomes(lambda: states(node)["process"], "passing")
    freeze(lab, web)
    restart(node, signal.SIGINT if how == "saw_it_leave" else signal.SIGTERM)
    web.listen()
    accepted = len(node.log_since(0, "Accepted client"))
    rival = start(lab, *command(node, "run"), "-name=web", "--", "touch", web.path("started"))
    until(lambda: len(node.log_since(0, "Accepted client")) > accepted + 1, SECONDS, "the rival tries again")
    web.wrapper.send_signal(signal.SIGCONT)
    same((rival.wait(SECONDS), os.path.exists(web.path("started"))), (1, False))
    becomes(lambda: (states(node)["process"], ports(node)), ("passing", [PORT]))


@discovery()
def test_a_silent_agent_does_not_delay_the_signal_beyond_the_limit(lab: Any) -> None:
    """The limit is 4 s and the drain. The wait for an answer during which it comes, or one more, would add 2 s."""
    node = Node(lab)
    web = Wrapped(lab, node, "-drain=50ms")
    web.await_log("is registered")
    node.agent.kill()
    with socket.create_server(node.rpc_address) as silent, silent.accept()[0] as connection:
        connection.recv(4096)
        sent_at = time.time()
        web.wrapper.send_signal(signal.SIGTERM)
        web.await_note("signal")
    assert os.path.getmtime(web.path("signal")) - sent_at < 5.5
    same(web.wrapper.wait(SECONDS), 7)


@discovery()
def test_a_service_that_has_never_passed_keeps_its_maintenance(lab: Any) -> None:
    node = Node(lab)
    first = Wrapped(lab, node, listens=False)
    node.put("agent/service/maintenance/web?enable=true")
    os.kill(first.pid, signal.SIGKILL)
    first.wrapper.wait(SECONDS)
    second = Wrapped(lab, node)
    becomes(lambda: sorted(states(node).values()), ["critical", "passing"])
    same(node.instances("web?passing"), [])
    second.await_log("If a check fails or it is in maintenance")


@discovery({"stopped": {"number": signal.SIGTERM}, "killed": {"number": signal.SIGKILL}})
def test_a_restarted_agent_does_not_wait_for_other_checks_if_a_wrapper_is(lab: Any, number: signal.Signals) -> None:
    """After the restart the slow check has no result, and the other wrapper does not return."""
    data = folder(lab)
    peer = Node(lab, "peer")
    node = Node(lab, flags=["-data-dir=" + data], join=peer)
    slow = lab.cleanup.enter_context(socket.create_server((lab.block.address(9), PORT + 1)))
    web = Wrapped(lab, node, "-drain=1h")
    web.await_log("is registered")
    node.put("agent/check/register", {"Name": "slow", "ServiceID": "web", "Status": "passing", "Interval": "1h",
                                      "HTTP": "http://{}:{}/".format(*slow.getsockname()), "Timeout": "1h"})
    other = start(lab, *command(node, "run"), "-name=other", "--", "sleep", "1000")
    becomes(lambda: peer.instances("other?passing"), ["other"])
    becomes(lambda: len(peer.read("health/checks/web")), 2)
    node.agent.stop(signal.SIGTERM)
    other.kill()
    os.remove(data + "/checks.state")
    node.start()
    becomes(lambda: node.read("agent/checks")["service:web:process"]["Status"], "passing")
    web.wrapper.send_signal(number)
    becomes(lambda: node.read("agent/checks").get("service:web:process", {}).get("Status") == "passing", False)
    node.register("barrier")
    becomes(lambda: peer.instances("barrier"), ["barrier"])
    same(peer.instances("web?passing"), [])


@discovery()
def test_an_agent_that_keeps_restarting_does_not_wait_for_a_wrapper_each_time(lab: Any) -> None:
    peer = Node(lab, "peer", flags=["-service-grace=1h"])
    node = Node(lab, flags=["-data-dir=" + folder(lab)], join=peer)
    web = Wrapped(lab, node)
    becomes(lambda: peer.instances("web?passing"), ["web"])
    node.agent.stop(signal.SIGTERM)
    freeze(lab, web)  # the agent would not wait for one whose command has ended
    node.start()
    node.agent.stop(signal.SIGTERM)
    time.sleep(2)  # at least as long as the agent waits for wrappers
    compared = peer.rpc().call("kv-stat", has_answer=True)["syncs"]
    node.start()
    until(lambda: peer.rpc().call("kv-stat", has_answer=True)["syncs"] > compared, SECONDS, "they have compared")
    same(peer.instances("web?passing"), [])


@discovery({"ended": {"reboots": False}, "reboot": {"reboots": True}})
def test_a_restarted_agent_does_not_wait_for_a_command_that_is_gone(lab: Any, reboots: bool) -> None:
    data = folder(lab)
    node = Node(lab, flags=["-data-dir=" + data])
    web = Wrapped(lab, node)
    await_passing(node)
    node.agent.stop(signal.SIGTERM)
    if reboots:  # as the file looks then, if the command ran in a container
        freeze(lab, web)
        with open(data + "/checks.state", encoding="utf-8") as file:
            saved = json.load(file)
        write(data + "/checks.state", json.dumps({**saved, "uptime_ms": saved["uptime_ms"] + 10**9, "commands": {}}))
    else:
        os.kill(web.pid, signal.SIGKILL)
        web.wrapper.wait(SECONDS)
    node.start()
    same(tie(node), ("critical", "The command has ended while the agent was down"))


@discovery()
def test_the_state_of_a_removed_check_is_not_kept(lab: Any) -> None:
    """It would hold a number that is used again for one that has ended."""
    data, path = folder(lab), write_file(lab, "web.json", {"service": {"name": "web", "pid": sleeper(lab).pid}})
    node = Node(lab, flags=["-data-dir=" + data, "-config-file=" + path])
    becomes(lambda: os.path.exists(data + "/checks.state"), True)
    write(path, '{"service": {"name": "web"}}')
    node.put("agent/reload")
    node.agent.stop(signal.SIGTERM)
    with open(data + "/checks.state", encoding="utf-8") as file:
        same(json.load(file)["processes"], {})


@discovery()
def test_the_echo_of_a_signal_does_not_end_the_drain(lab: Any) -> None:
    """A busy machine may delay the echo until it is a second signal, so one success in five counts."""
    node = Node(lab)
    for _ in range(5):
        web = Wrapped(lab, node, "-drain=1h")
        web.await_log("is registered")
        web.wrapper.send_signal(signal.SIGTERM)
        while ports(node):
            pass
        web.wrapper.send_signal(signal.SIGTERM)
        with contextlib.suppress(subprocess.TimeoutExpired):
            web.wrapper.wait(0.3)
        if web.wrapper.poll() is None:
            return
    raise Failure("the echo has ended the drain")


@discovery({"client": {"is_filed": False}, "file": {"is_filed": True}})
def test_the_report_of_a_dead_command_does_not_count_after_a_restart_for_a(lab: Any, is_filed: bool) -> None:
    path = write_file(lab, "services.json", "{}")
    node = Node(lab, flags=["-data-dir=" + folder(lab), "-config-file=" + path])
    web = Wrapped(lab, node, "-ttl=1h")
    becomes(lambda: states(node), {"process": "passing", "ttl": "critical"})
    node.put("agent/check/pass/service:web")
    node.agent.stop(signal.SIGTERM)
    web.wrapper.kill()
    if is_filed:
        write(path, json.dumps({"service": {"name": "web", "check": {"ttl": "1h"}}}))
    node.start()
    if not is_filed:
        node.register("web", Check={"TTL": "1h"})
    same(states(node), {"ttl": "critical"})


@discovery()
def test_a_missing_interpreter_is_named(lab: Any) -> None:
    node, script = Node(lab), write_file(lab, "script", "#!/no/such/shell\n")
    os.chmod(script, 0o700)
    refused([*command(node, "run"), "-name=web", "--", script], "its interpreter is missing", 127)
    same("Cannot start" in node.read("agent/checks")["service:web:process"]["Output"], True)


def expect_open(connection: socket.socket) -> None:
    connection.setblocking(False)
    with contextlib.suppress(BlockingIOError):
        while connection.recv(4096):
            pass
        raise Failure("the wrapper had given the agent up before the command got the signal")


@discovery()
def test_a_hangup_does_not_wait_for_a_silent_agent(lab: Any) -> None:
    node = Node(lab)
    web = Wrapped(lab, node)
    web.await_log("is registered")
    node.agent.kill()
    with socket.create_server(node.rpc_address) as silent, silent.accept()[0] as connection:
        connection.recv(4096)
        web.wrapper.send_signal(signal.SIGHUP)
        web.await_note("hangup")
        expect_open(connection)


@discovery()
def test_a_second_signal_does_not_wait_for_a_silent_agent(lab: Any) -> None:
    """The pause keeps the second signal from being an echo."""
    node = Node(lab)
    web = Wrapped(lab, node, "-drain=1h")
    web.await_log("is registered")
    node.agent.kill()
    with socket.create_server(node.rpc_address) as silent, silent.accept()[0] as connection:
        web.wrapper.send_signal(signal.SIGTERM)
        time.sleep(0.3)
        web.wrapper.send_signal(signal.SIGTERM)
        web.await_note("signal")
        expect_open(connection)
    same(web.wrapper.wait(SECONDS), 7)


@discovery()
def test_a_command_that_two_signals_end_before_the_agent_hears_of_them_is_removed(lab: Any) -> None:
    node = Node(lab, flags=["-data-dir=" + folder(lab)])
    web = Wrapped(lab, node, "-drain=1h")
    web.await_log("is registered")
    node.agent.stop(signal.SIGTERM)
    with socket.create_server(node.rpc_address) as silent:
        connection = lab.cleanup.enter_context(silent.accept()[0])
    web.wrapper.send_signal(signal.SIGTERM)
    web.wrapper.send_signal(signal.SIGINT)
    until(lambda: not os.path.exists(f"/proc/{web.pid}/fd/0"), SECONDS, "the command has ended")
    freeze(lab, web)
    connection.close()
    node.start()
    web.wrapper.send_signal(signal.SIGCONT)
    same((web.wrapper.wait(SECONDS), ports(node)), (7, []))


@discovery()
def test_a_wrapper_that_is_stopped_while_it_dials_replaces_nothing(lab: Any) -> None:
    node = Node(lab)
    node.register("web", Port=80)
    node.pause()
    wrapper = start(lab, *command(node, "run"), "-name=web", "-port=81", "--", "true")

    def is_dialling() -> bool:
        with contextlib.suppress(FileNotFoundError):
            return any("socket" in os.readlink(entry.path) for entry in os.scandir(f"/proc/{wrapper.pid}/fd")
                       if int(entry.name) > 2)
        return False
    until(is_dialling, SECONDS, "the wrapper dials")
    wrapper.terminate()
    node.resume()
    same((wrapper.wait(SECONDS), ports(node)), (-signal.SIGTERM, [80]))


@discovery()
def test_the_removal_is_confirmed_only_once_it_is_saved(lab: Any) -> None:
    data = folder(lab)
    node = Node(lab, flags=["-data-dir=" + data])
    web = Wrapped(lab, node, "-drain=1h")
    web.await_log("is registered")
    node.put("agent/maintenance?enable=false")  # answered once all is saved
    os.mkdir(data + "/services.state.new")
    web.wrapper.send_signal(signal.SIGTERM)
    web.await_log("has not confirmed yet that web is out (The change is in effect, but not saved")
    same(node.instances("web"), [])
    os.rmdir(data + "/services.state.new")
    web.await_log("web is taken out")
    restart(node, signal.SIGKILL)
    same(ports(node), [])


@discovery({"ended": {"how": "ended"}, "unseen": {"how": "unseen"}, "runs": {"how": "runs"}})
def test_a_report_ahead_of_its_wrapper_counts_unless_the_predecessor_is_seen_to_run(lab: Any, how: str) -> None:
    """The second command starts while the agent is away. An unseen predecessor is like one in a container."""
    data = folder(lab)
    node = Node(lab, flags=["-data-dir=" + data])
    first = Wrapped(lab, node, "-ttl=1h")
    becomes(lambda: states(node), {"process": "passing", "ttl": "critical"})
    node.agent.stop(signal.SIGTERM)
    if how == "runs":
        freeze(lab, first)
    else:
        os.kill(first.pid, signal.SIGKILL)
        first.wrapper.wait(SECONDS)
    with open(data + "/checks.state", encoding="utf-8") as file:
        saved = json.load(file)
    write(data + "/checks.state", json.dumps({**saved, "hold_ms": 0, **({"commands": {}} if how == "unseen" else {})}))
    second = Wrapped(lab, node, "-ttl=1h", "-drain=0s", listens=False)
    freeze(lab, second)
    node.start()
    node.put("agent/check/pass/service:web")
    second.wrapper.send_signal(signal.SIGCONT)
    becomes(lambda: states(node)["process"], "passing")
    same(states(node)["ttl"], "critical" if how == "runs" else "passing")


@discovery()
def test_a_report_from_before_the_start_of_a_command_is_void(lab: Any) -> None:
    node = Node(lab)
    node.register("web", Check={"TTL": "1h"})
    node.put("agent/check/pass/service:web")
    connection = Rpc(node.rpc_address)
    lab.cleanup.callback(connection.close)
    connection.call("service-wrap", {"Definitions": '{"service": {"name": "web", "check": {"ttl": "1h"}}}',
                                     "Token": "c0ffee", "Age": 1})
    same(states(node)["ttl"], "critical")


@discovery({"plain": {"mode": 0o755}, "set_uid": {"mode": 0o4755}})
def test_a_killed_wrapper_ends_a_command_that_is(lab: Any, mode: int) -> None:
    """Linux treats a file with capabilities as one with set-uid. Only the command holds the pipe after the kill."""
    node, program = Node(lab), shutil.copy(str(shutil.which("cat")), folder(lab))
    if mode == 0o4755 and os.getuid() != 0:
        raise Skip("only root can give a file away")
    if mode == 0o4755:
        os.chown(program, 65534, -1)
    os.chmod(program, mode)
    wrapper = start(lab, *command(node, "run"), "-name=web", "--", program, stdin=subprocess.PIPE,
                    stdout=subprocess.PIPE)
    lab.cleanup.callback(wrapper.stdin.close)
    await_passing(node)
    wrapper.kill()
    assert select.select([wrapper.stdout], [], [], SECONDS)[0], "the command runs on"


@discovery({"pid": {"is_wrapper": False}, "wrapper": {"is_wrapper": True}})
def test_a_wrapper_whose_service_has_timed_out_spares_a_restored_successor_with(lab: Any, is_wrapper: bool) -> None:
    """Nothing has dismissed the first wrapper, and with -pid the service is defined as it defines it."""
    node = Node(lab, flags=["-data-dir=" + folder(lab)], config={"check_deregister_interval_min": "100ms"})
    web = Wrapped(lab, node, "-drain=50ms")
    web.await_log("is registered")
    freeze(lab, web)
    restart(node)
    node.put("agent/check/register", {"Name": "x", "ServiceID": "web", "TTL": "1h",
                                      "DeregisterCriticalServiceAfter": "100ms"})
    becomes(lambda: ports(node), [])
    if is_wrapper:
        successor = Wrapped(lab, node, "-drain=0s", "-ttl=1h")
        freeze(lab, successor)
    else:
        run(*command(node, "register"), "-name=web", f"-address={web.address}", f"-port={PORT}", "-ttl=1h",
            f"-pid={sleeper(lab).pid}")
    restart(node)
    web.wrapper.send_signal(signal.SIGCONT)
    web.await_log("deregistered or replaced")
    web.stop()
    same(sorted(states(node)), ["process", "ttl"])


@discovery()
def test_a_crash_loop_does_not_push_out_the_dismissal_of_another_service(lab: Any) -> None:
    node = Node(lab)
    client = lab.cleanup.enter_context(contextlib.closing(Rpc(node.rpc_address)))

    def wrap(name: str, token: int) -> None:
        with contextlib.closing(Rpc(node.rpc_address)) as connection:
            connection.call("service-wrap", {"Definitions": json.dumps({"service": {"name": name}}),
                                             "Token": f"{token:x}", "Return": True})
        client.call("service-deregister", {"ID": name})

    wrap("web", 0)
    for token in range(1, 1026):
        wrap("other", token)
    try:
        wrap("web", 0)
    except RpcError as error:
        assert "deregistered or replaced" in str(error), error
    else:
        raise Failure("the deregistered service is back")


@discovery()
def test_a_late_answer_promises_no_signal_that_the_command_has_got(lab: Any) -> None:
    node = Node(lab)
    wrapper = start(lab, *command(node, "run"), "-name=web", "-drain=1h", "--", "sh", "-c",
                    "trap '' TERM; trap 'echo got; read line; exit' INT; echo ready; read line",
                    stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    lab.cleanup.callback(wrapper.stdin.close)
    assert "is registered" in wrapper.stderr.readline()
    wrapper.stdout.readline()
    node.pause()
    wrapper.terminate()
    time.sleep(0.2)     # for the request to be on its way; if it is not, the test proves less
    wrapper.send_signal(signal.SIGINT)
    wrapper.stdout.readline()
    node.resume()
    note = wrapper.stderr.readline()
    assert "or at the next one" not in note, note


@discovery()
def test_a_wrapper_drains_though_the_answer_to_its_first_report_was_lost(lab: Any) -> None:
    node = Node(lab)
    web = Wrapped(lab, node, "-drain=1h", listens=False)
    node.pause()
    web.listen()
    web.await_log("trying again")
    node.agent.kill()
    web.wrapper.terminate()
    web.await_log("has not confirmed yet that web is out")


@discovery()
def test_a_wrapper_that_is_killed_during_the_start_is_not_said_to_start(lab: Any) -> None:
    node = Node(lab)
    Wrapped(lab, node, listens=False).wrapper.kill()
    becomes(lambda: "has ended" in node.read("agent/checks")["service:web:process"]["Output"], True)


@discovery({"same": {"is_same": True}, "another": {"is_same": False}})
def test_a_report_outlasts_the_wrapper_only_if_the_new_tie_names_the_command(lab: Any, is_same: bool) -> None:
    node = Node(lab)
    web, other = Wrapped(lab, node, "-ttl=1h"), sleeper(lab)
    becomes(lambda: states(node), {"process": "passing", "ttl": "critical"})
    node.put("agent/check/pass/service:web")
    node.register("web", Pid=web.pid if is_same else other.pid, Check={"TTL": "1h"})
    same(states(node), {"process": "passing", "ttl": "passing" if is_same else "critical"})


@discovery({"serving": {"listens": True}, "starting": {"listens": False}})
def test_a_wrapper_without_a_drain_finds_an_agent_that_has_just_returned(lab: Any, listens: bool) -> None:
    node = Node(lab, flags=["-data-dir=" + folder(lab)])
    web = Wrapped(lab, node, "-drain=0s", listens=listens)
    becomes(lambda: len(ports(node)), 1)
    node.agent.stop(signal.SIGTERM)
    web.await_log("cannot tell the agent")
    time.sleep(4.1)  # the pause between two dials grows to its longest; the test passes after any time
    node.start()
    web.wrapper.terminate()
    web.wrapper.wait(SECONDS)
    same(ports(node), [])


@discovery()
def test_a_restarted_agent_does_not_say_that_a_command_starts(lab: Any) -> None:
    node = Node(lab, flags=["-data-dir=" + folder(lab)])
    web = Wrapped(lab, node, listens=False)
    becomes(lambda: len(ports(node)), 1)
    freeze(lab, web)
    restart(node)
    same("starting" in node.read("agent/checks")["service:web:process"]["Output"], False)


@discovery()
def test_a_wrapper_says_that_it_has_lost_its_agent(lab: Any) -> None:
    node = Node(lab)
    web = Wrapped(lab, node)
    web.await_log("is registered")
    node.agent.stop(signal.SIGKILL)
    web.await_log("(the connection was lost); trying again")


@discovery()
def test_the_entry_point_of_the_manual_takes_the_first_of_two_addresses(lab: Any) -> None:
    manual = (Path(__file__).resolve().parents[2] / "docs/operating/processes.md").read_text(encoding="utf-8")
    entry_point = json.loads(manual.split("ENTRYPOINT ")[1].splitlines()[0])
    node, place = Node(lab), folder(lab)
    os.symlink(os.path.abspath(node.program), place + "/bruit")
    for name, script in ("hostname", '[ "$1" = -i ] && echo 127.0.0.5 127.0.0.6 || echo box'), ("server", "exit 7"):
        write(f"{place}/{name}", f"#!/bin/sh\n{script}\n")
        os.chmod(f"{place}/{name}", 0o755)
    variables = {"PATH": place + ":" + os.environ["PATH"], "BRUIT_RPC_ADDR": node.rpc_text}
    same(subprocess.run(entry_point, cwd=place, env=variables, timeout=SECONDS, check=False).returncode, 7)
    same(node.read("agent/services")["web-box"]["Address"], "127.0.0.5")
