"""A restart with -data-dir is no outage: checks keep their states, and the agent finds its cluster again."""
import json
import os
import signal
import socket
from typing import Any

from harness import SECONDS, Node, becomes, discovery, folder, same, write_file
from programs import WebServer
from support import Failure, until

STOPS = {"terminated": {"number": signal.SIGTERM}, "killed": {"number": signal.SIGKILL}}


def stop(node: Node, number: int = signal.SIGTERM) -> None:
    node.process.send_signal(number)
    node.process.wait()
    node.drop_rpc()


def checks(node: Node) -> dict[str, tuple[str, str]]:
    return {key: (check["Status"], check["Output"]) for key, check in node.read("agent/checks").items()}


def saved(data: str, name: str = "checks.state") -> str:
    try:
        with open(os.path.join(data, name), encoding="utf-8") as file:
            return file.read()
    except FileNotFoundError:
        return ""


def await_saved(data: str, words: str, name: str = "checks.state") -> None:
    until(lambda: words in saved(data, name), 30, f"{name} has {words}")


def web_server(lab: Any) -> WebServer:
    server = WebServer(lab.block.address(9))
    lab.cleanup.callback(server.server_close)
    return server


@discovery(STOPS)
def test_a_ttl_check_keeps_its_state_when_the_agent_is(lab: Any, number: int) -> None:
    data = folder(lab)
    node = Node(lab, flags=["-data-dir=" + data], config={"check": {"id": "filed", "ttl": "1h", "status": "passing"}})
    node.register("job", Check={"TTL": "1h"})
    node.put("agent/check/fail/filed?note=broken")
    node.put("agent/check/warn/service:job?note=slow")
    await_saved(data, "slow")
    node.put("kv/barrier", "1")     # answered when the records before it are durable
    stop(node, number)
    node.start()
    same(checks(node), {"filed": ("critical", "broken"), "service:job": ("warning", "slow")})


@discovery()
def test_a_restart_does_not_prolong_a_ttl(lab: Any) -> None:
    node = Node(lab, flags=["-data-dir=" + folder(lab)],
                config={"check": {"id": "job", "ttl": "1s", "status": "passing"}})

    def restart() -> dict[str, tuple[str, str]]:
        stop(node)
        node.start()
        return checks(node)
    becomes(restart, {"job": ("critical", "TTL expired")})


# The file of the states is older than the failure, as after a crash between the two writes.
@discovery()
def test_a_failure_that_others_may_have_seen_outlives_a_restart(lab: Any) -> None:
    data = folder(lab)
    node = Node(lab, flags=["-data-dir=" + data])
    node.register("job", Check={"TTL": "1h", "Status": "passing"})
    await_saved(data, "passing")
    outdated = saved(data)
    node.put("agent/check/fail/service:job?note=broken")
    stop(node)
    os.replace(write_file(lab, "checks.state", outdated), data + "/checks.state")
    node.start()
    same(checks(node), {"service:job": ("critical", "broken")})


@discovery()
def test_damaged_states_do_not_stop_the_agent(lab: Any) -> None:
    data = folder(lab)
    os.replace(write_file(lab, "checks.state", '{"version": 1, "checks": {"jo'), data + "/checks.state")
    node = Node(lab, flags=["-data-dir=" + data], config={"check": {"id": "job", "ttl": "1h"}})
    same(checks(node), {"job": ("critical", "")})
    until(lambda: node.log_since(0, "Ignoring .*checks.state"), 30, "a warning")


@discovery()
def test_one_success_after_a_restart_does_not_end_a_failure(lab: Any) -> None:
    data, server = folder(lab), web_server(lab)
    server.status = 500
    check = {"http": server.url + "/health", "interval": "1s", "timeout": "900ms", "success_before_passing": 100}
    node = Node(lab, flags=["-data-dir=" + data], config={"service": {"name": "web", "check": check}})
    await_saved(data, '"streak"')
    until(lambda: checks(node)["service:web"][1], 30, "the check has failed")
    stop(node)
    server.status = 200
    node.start()
    for _ in range(2):  # a run begins only after the result of the one before
        server.requests.clear()
        until(lambda: server.requests, 30, "the check runs")
    same(checks(node)["service:web"][0], "critical")


@discovery()
def test_a_service_does_not_pass_on_its_old_record_after_a_reboot(lab: Any) -> None:
    data, server = folder(lab), web_server(lab)
    check = {"http": server.url + "/health", "interval": "1h", "timeout": "1m"}
    other = Node(lab, "other")
    node = Node(lab, flags=["-data-dir=" + data], join=other, config={"service": {"name": "web", "check": check}})
    becomes(lambda: other.instances("web?passing"), ["web"])
    await_saved(data, "passing")
    stop(node)
    server.shutdown()
    server.server_close()
    lab.cleanup.enter_context(socket.create_server(server.server_address))  # a service that is still starting
    states = {**json.loads(saved(data)), "wall_ms": 1}
    os.replace(write_file(lab, "checks.state", json.dumps(states)), data + "/checks.state")
    node.start(join=other)
    node.register("marker")
    becomes(lambda: other.instances("marker"), ["marker"])
    same(other.instances("web?passing"), [])


@discovery({"saved": {"has_states": True}, "unsaved": {"has_states": False}})
def test_a_restart_wakes_no_watcher_with_states(lab: Any, has_states: bool) -> None:
    data, server = folder(lab), web_server(lab)
    other = Node(lab, "other")
    own = [{"http": server.url + "/health", "interval": "1h"}, {"alias_node": "other"}]
    node = Node(lab, flags=["-data-dir=" + data], join=other, config={"service": {"name": "web", "checks": own}})
    becomes(lambda: other.instances("web?passing"), ["web"])
    watch = other.watch("health/service/web")
    stop(node)
    if not has_states:
        os.remove(data + "/checks.state")
    server.requests.clear()
    node.start(join=other)
    until(lambda: server.requests, 30, "the check runs")
    becomes(lambda: {status for status, _ in checks(node).values()}, {"passing"})
    node.register("marker")
    becomes(lambda: other.instances("marker"), ["marker"])
    if watch.is_answered():
        raise Failure("the watcher got " + watch.answer().text)
    server.status = 500
    stop(node)
    node.start(join=other)
    becomes(lambda: other.instances("web?passing"), [])


# ---------------------------------------------------------------------------------------------------------- members

MEMORIES = {"data-dir": {"flag": "-data-dir={}", "name": "members.state"},
            "snapshot": {"flag": "-snapshot={}/snapshot", "name": "snapshot"}}


def statuses(node: Node) -> dict[str, str]:
    return {name: member.status for name, member in node.members().items()}


@discovery()
def test_the_first_agent_finds_the_others_again_unless_it_left(lab: Any) -> None:
    data = folder(lab)
    first = Node(lab, flags=["-data-dir=" + data])
    Node(lab, "beta", join=first).register("shop")
    await_saved(data, "beta", "members.state")
    stop(first, signal.SIGKILL)
    first.start()
    becomes(lambda: first.instances("shop"), ["shop"])
    first.leave("signal")
    first.start()
    same((first.instances("shop"), statuses(first)), ([], {"alpha": "alive"}))


@discovery(MEMORIES)
def test_a_failed_member_is_remembered_by(lab: Any, flag: str, name: str) -> None:
    data = folder(lab)
    first = Node(lab, flags=[flag.format(data)])
    lost, removed = Node(lab, "lost", join=first), Node(lab, "removed", join=first)
    lost.kill()
    removed.kill()
    becomes(lambda: statuses(first), {"alpha": "alive", "lost": "failed", "removed": "failed"})
    first.rpc().call("force-leave", {"Node": "removed", "Prune": False})
    stop(first)
    first.start()
    becomes(lambda: statuses(first), {"alpha": "alive", "lost": "failed"})
    lost.start()    # it knows nobody
    becomes(lambda: statuses(first), {"alpha": "alive", "lost": "alive"})
    await_saved(data, "#failed: ", name)


@discovery()
def test_a_newcomer_remembers_whom_its_minority_has_lost(lab: Any) -> None:
    old, new = folder(lab), folder(lab)
    lines = "".join(f"alive: lost{i} {lab.block.address(i)}:7946\n" for i in (7, 8))
    os.replace(write_file(lab, "members.state", lines), old + "/members.state")
    teller = Node(lab, "teller", flags=["-data-dir=" + old])
    lost = {"lost7": "failed", "lost8": "failed"}
    becomes(lambda: statuses(teller), {"teller": "alive", **lost})
    newcomer = Node(lab, "newcomer", flags=["-data-dir=" + new], join=teller)
    becomes(lambda: statuses(newcomer), {"teller": "alive", "newcomer": "alive", **lost})
    stop(teller, signal.SIGKILL)
    stop(newcomer)
    newcomer.start()
    becomes(lambda: statuses(newcomer), {"teller": "failed", "newcomer": "alive", **lost})


# Each agent could stop at a partner that knows nobody else.
@discovery()
def test_a_restarted_agent_unites_the_islands_that_it_remembers(lab: Any) -> None:
    first = Node(lab, flags=["-data-dir=" + folder(lab)])
    others = [Node(lab, name, join=first) for name in ("beta", "gamma", "delta")]
    lab.agree()
    for node in (first, *others):
        stop(node)
    for node in (*others, first):
        node.start()
    becomes(lambda: list(statuses(others[0]).values()), ["alive"] * 4)


@discovery()
def test_services_outlast_a_restart_at_a_new_address(lab: Any) -> None:
    reader = Node(lab, flags=["-watch=on", "-service-grace=5m"])
    flags = ["-watch=on", "-data-dir=" + folder(lab), "-retry-join=" + reader.gossip_address]
    old = Node(lab, "pod", flags=flags)
    old.register("db", Address="192.0.2.1")
    becomes(lambda: reader.instances("db?passing"), ["db"])
    old.stop(signal.SIGTERM)

    def has_pod(status: str, address: str) -> bool:
        same(reader.instances("db?passing"), ["db"])
        pod = reader.members()["pod"]
        return (pod.status, pod.address) == (status, address)
    until(lambda: has_pod("failed", old.address), SECONDS, "the failure")
    new = Node(lab, "pod", flags=flags)
    until(lambda: has_pod("alive", new.address), SECONDS, "the return")


@discovery()
def test_doctor_blames_no_firewall_while_a_moved_agent_waits_for_its_name(lab: Any) -> None:
    flags = ["-profile=lan", "-watch=on"]   # a suspicion lasts long enough for several links to be declined
    seed = Node(lab, flags=flags)
    old = Node(lab, "pod", flags=flags, join=seed)
    lab.agree()
    old.stop(signal.SIGTERM)
    new = Node(lab, "pod", flags=flags, join=seed)

    def has_its_name() -> bool:
        same([found for found in new.read("bruit/doctor")["findings"] if found["id"] == "no-link"], [])
        return seed.members()["pod"].address == new.address
    until(has_its_name, SECONDS, "the move")


@discovery()
def test_a_restart_in_the_majority_is_not_cut_off_although_a_member_is_missing(lab: Any) -> None:
    node = Node(lab, "alpha", flags=["-data-dir=" + folder(lab)])
    beta, _, delta = (Node(lab, name, join=node) for name in ("beta", "gamma", "delta"))
    lab.agree()
    stop(node)
    stop(delta, signal.SIGKILL)
    until(lambda: statuses(beta)["delta"] == "failed", 30, "delta has failed")
    node.start()
    until(lambda: statuses(node).get("delta") == "failed", 30, "alpha lists delta as failed")
    same(node.request("GET", "bruit/ready").json["CutOff"], False)
