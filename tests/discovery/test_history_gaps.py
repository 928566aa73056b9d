"""What the journal says of changes that its agent learns late: after its own downtime, or after a partition."""
import signal
from pathlib import Path
from typing import Any

from harness import Node, becomes, discovery, folder, same
from test_history_sources import entries, last, now_ms, tells, told
from test_journal import await_on_disk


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
