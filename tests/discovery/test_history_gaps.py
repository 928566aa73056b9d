"""What the journal says of changes that its agent learns late: after its own downtime, or after a partition."""
import os
import signal
from pathlib import Path
from typing import Any

from harness import SECONDS, Node, becomes, discovery, folder, same
from support import Network, Skip, until
from test_history_sources import entries, last, now_ms, tells, told
from test_journal import await_on_disk
from test_signed_tokens import Host
from trust import Pair


def assert_between(entry: dict[str, Any], begin_ms: int, end_ms: int) -> None:
    assert 0 < entry.get("Earliest", 0) <= begin_ms <= end_ms <= entry["Time"], (entry, begin_ms, end_ms)


@discovery({"crash": {"how": signal.SIGKILL}, "stop": {"how": signal.SIGTERM}, "leave": {"how": signal.SIGINT}})
def test_members_that_changed_while_the_agent_was_down_are_told_once(lab: Any, how: signal.Signals) -> None:
    data = folder(lab)
    stayer = Node(lab, "stayer")
    dier, leaver, mover = (Node(lab, name, join=stayer) for name in ("dier", "leaver", "mover"))
    dier.register("web")
    alpha = Node(lab, flags=["-data-dir=" + data], join=stayer)
    lab.meet()
    becomes(lambda: alpha.instances("web"), ["web"])
    alpha.put("kv/saved?ack=1", "1")
    await_on_disk(Path(data, "history.db"), b"saved")
    alpha.stop(how)
    begin_ms = now_ms()
    leaver.leave("rpc")
    mover.rpc().call("tags", {"Tags": {"role": "db"}})
    dier.kill()
    for name, action in ("dier", "failed"), ("mover", "changed"):
        tells(stayer, "member", "Action", ("joined",), (action,), name=name)
    end_ms = now_ms()
    # An agent that has left looks for nobody, so it cannot tell a failure from a leave.
    failed, left = ("forgotten", "forgotten") if how == signal.SIGINT else ("failed", "left")
    news = {"dier": [(failed, "alive")], "leaver": [(left, "alive")], "mover": [("changed", "alive")], "stayer": []}
    for run in 1, 2:
        alpha.start(join=stayer)
        becomes(lambda run=run: told(alpha, "agent", "Action").count(("synced",)), run + 1)
        for name, changes in news.items():
            tells(alpha, "member", "Action Was", ("joined", None), *changes, name=name)
            if changes:
                assert_between(entries(alpha, "member", name)[-1], begin_ms, end_ms)
        same(told(alpha, "member", "Action", "Member", name="web")[-1], (failed, "dier"))
        alpha.stop(signal.SIGTERM)


@discovery()
def test_a_member_that_does_not_return_from_a_power_cut_is_told(lab: Any) -> None:
    data = folder(lab)
    alpha = Node(lab, flags=["-data-dir=" + data])
    beta = Node(lab, "beta", join=alpha)
    await_on_disk(Path(data, "history.db"), b"beta")
    alpha.kill()
    beta.kill()
    cut_ms = now_ms()
    alpha.start()
    assert_between(last(alpha, "member", "Action Member Was", "failed", "beta", "alive"), cut_ms, cut_ms)
    beta.start(join=alpha)
    assert "Earliest" not in last(alpha, "member", "Action Member Was", "joined", "beta", "failed")


def two_sides(lab: Any, *sides: int) -> tuple[Network, list[Node]]:
    network = Network()
    nodes: list[Node] = []
    for number, side in enumerate(sides, 1):
        nodes.append(Node(lab, f"n{number}", config={"reconnect_interval": "1s"}, namespace=network.sides[side - 1],
                          address=network.add_address(side, number), join=nodes[0] if nodes else None,
                          client_address=f"127.0.0.{number}"))
    lab.agree()
    return network, nodes


def found(node: Node, kind: str, begin_ms: int, end_ms: int) -> list[str]:
    answer = node.read(f"bruit/history?kind={kind}&since={begin_ms}&until={end_ms}&limit=1000")
    return sorted(entry["Action"] for entry in answer["Entries"])


@discovery()
def test_writes_behind_an_unnoticed_partition_are_found_at_their_own_time(lab: Any) -> None:
    network, (writer, *others) = two_sides(lab, 1, 2, 2)
    writer.put("kv/first", "1")
    network.cut()
    begin_ms = now_ms()
    for number in range(400):
        writer.rpc().call("kv-put", {"Key": f"burst/{number}", "Value": b"1", "Ack": 1}, has_answer=True)
    end_ms = now_ms()
    until(lambda: now_ms() > end_ms + 1100, SECONDS, "the writes are old")
    network.heal()
    for node in others:
        becomes(lambda node=node: len(entries(node, "key", "burst/")), 400)
        assert len(found(node, "key", begin_ms, end_ms)) >= 400


@discovery(long=True)
def test_services_of_a_member_that_was_cut_off_are_found_at_their_own_time(lab: Any) -> None:
    network, (lone, other, _) = two_sides(lab, 1, 2, 2)
    lone.register("web", Check={"TTL": "1h", "Status": "passing"})
    last(other, "service", "Action", "registered")
    network.cut()
    until(lambda: lone.rpc().call("kv-stat", has_answer=True)["peers"] == 0, SECONDS, "it has no peer")
    begin_ms = now_ms()
    lone.put("agent/check/fail/service:web")
    lone.register("db")
    end_ms = now_ms()
    until(lambda: now_ms() > end_ms + 20000, SECONDS, "gossip to the failed members has ended")
    network.heal()
    becomes(lambda: len(entries(other, "service")), 3)
    same(found(other, "service", begin_ms, end_ms), ["health", "registered"])


@discovery({"crash": {"how": signal.SIGKILL}, "stop": {"how": signal.SIGTERM}, "hang": {"how": signal.SIGSTOP}})
def test_what_a_member_changes_after_its_restart_has_no_range(lab: Any, how: signal.Signals) -> None:
    alpha = Node(lab)
    beta = Node(lab, "beta", ["-data-dir=" + folder(lab)], join=alpha)
    beta.register("old")
    last(alpha, "service", "Service", "old")
    beta.process.send_signal(how)
    last(alpha, "member", "Action", "failed")
    beta.kill()
    beta.start(join=alpha)
    beta.register("new")
    becomes(lambda: len(entries(alpha, "service", "new")), 1)
    entry = entries(alpha, "service", "new")[0]
    assert entry.get("Earliest") in (None, entry["Written"]), entry


@discovery(long=True)
def test_a_minority_finds_a_forgotten_delete_from_the_start_of_the_partition(lab: Any) -> None:
    network, nodes = two_sides(lab, 1, 1, 2, 2, 2)
    nodes[-1].put("kv/doomed", "1")
    for node in nodes:
        tells(node, "key", "Key", ("doomed",))
    network.cut()
    begin_ms = now_ms()
    nodes[-1].request("DELETE", "kv/doomed?ack=1").expect(200)
    end_ms = now_ms()
    until(lambda: now_ms() > end_ms + 40000, 2 * SECONDS, "the tombstone has ended")
    network.heal()
    for node in nodes[:2]:
        assert_between(last(node, "key", "Action By", "deleted", None), begin_ms, end_ms)


@discovery()
def test_tokens_and_revocations_of_a_gap_are_told_between_two_times(lab: Any) -> None:
    alpha = Host(lab, "alpha", Pair(lab))
    beta = Host(lab, "beta", alpha.root, alpha)
    beta.put("kv/a", "1")  # the sync of an empty store is only one line
    beta.stop(signal.SIGTERM)
    begin_ms = now_ms()
    alpha.token("add", "shop", "read")
    alpha.revoke(alpha.root, "-cert=" + alpha.root.issue("thief").certificate, "thief")
    end_ms = now_ms()
    beta.start(join=alpha)
    becomes(lambda: sorted(told(beta, "security", "Action")), [("revoked",), ("tokens",)])
    for entry in entries(beta, "security"):
        assert_between(entry, begin_ms, end_ms)


@discovery()
def test_a_delete_during_a_crash_names_its_member(lab: Any) -> None:
    data = folder(lab)
    alpha = Node(lab)
    gamma = Node(lab, "gamma", join=alpha)
    beta = Node(lab, "beta", ["-data-dir=" + data], join=alpha)
    lab.meet()
    beta.put("kv/doomed", "1")
    becomes(lambda: alpha.get("kv/doomed").status, 200)
    await_on_disk(Path(data, "history.db"), b"doomed")
    beta.kill()
    alpha.request("DELETE", "kv/doomed").expect(200)

    def syncs(node: Node) -> int:
        count: int = node.rpc().call("kv-stat", has_answer=True)["syncs"]
        return count
    # After two comparisons, a store takes it that all members know what a write has replaced.
    before = syncs(alpha)
    for number in range(1, 4):
        gamma.leave("rpc")
        if number < 3:
            gamma.start(join=alpha)
            until(lambda number=number: syncs(alpha) >= before + number, SECONDS, "alpha has compared")
    beta.start(join=alpha)
    last(beta, "key", "Action Key By", "deleted", "doomed", "alpha")


@discovery()
def test_the_journal_does_not_claim_to_know_what_happened_under_the_last_release(lab: Any) -> None:
    if "BRUIT_RELEASED" not in os.environ:
        raise Skip("BRUIT_RELEASED names no program of the last release")
    alpha = Node(lab)
    beta = Node(lab, "beta", ["-data-dir=" + folder(lab)], join=alpha)
    beta.put("kv/old", "1")
    today = beta.argv(None)
    beta.stop(signal.SIGTERM)
    beta.agent.argv = lambda join: [os.environ["BRUIT_RELEASED"], *today[1:]]
    beta.start()
    begin_ms = now_ms()
    beta.put("kv/unseen", "1")
    end_ms = now_ms()
    beta.stop(signal.SIGTERM)
    beta.agent.argv = lambda join: today
    beta.start()
    last(beta, "agent", "Action Detail", "synced", "it brought 0 changes that the disk lacked")
    start = entries(beta, "agent")[-2]
    assert "may have missed changes" in start["Text"], start
    assert_between(start, begin_ms, end_ms)
