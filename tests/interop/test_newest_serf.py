"""A mixed cluster with the newest Serf, which tools/newest-serf builds. Other tests use the installed one."""
import pathlib
import shutil
import subprocess

from story import change_tags, kill_and_see_failed, leave_and_see_left, restart_and_see_alive
from support import SYNC_SECONDS, RpcError, Skip, interop, random_key, until
from test_events import Ear, ask
from test_keys import keyring_flag

TOOL = pathlib.Path(__file__).resolve().parents[2] / "tools" / "newest-serf"


def all_confirm(agent, command, key):
    try:
        return agent.rpc().call(command, {"Key": key}, has_answer=True)["NumResp"] == 4
    except RpcError:  # gossip may miss a member; an operator then repeats the command
        return False


# Two agents of each kind, encrypted. Each kind sends events, queries, tags and keys; members fail, return and leave.
@interop(long=True, needs_serf=False, seconds_max=1200)
def test_a_cluster_with_the_newest_serf(lab):
    if shutil.which("go") is None:
        raise Skip("Go is needed to build the newest Serf")
    lab.binaries = dict(lab.binaries, real=subprocess.check_output([TOOL], text=True).strip())
    old, new = random_key(32), random_key(16)
    real, ours = lab.cluster(2, 2, real_flags=["-encrypt=" + old], our_flags=[keyring_flag(lab, old)])
    ears = [Ear(lab, agent, answer=agent.name.encode()) for agent in lab.agents]
    for sender in (real[0], ours[0]):
        sender.rpc().call("event", {"Name": "deploy", "Payload": sender.name.encode(), "Coalesce": False})
        change_tags(lab, sender, {"zone": "Äbb"})
    until(lambda: all(len(ear.events) == 2 for ear in ears), SYNC_SECONDS, "everybody has both events")

    def selected(asker):
        _, responses = ask(asker, Name="q", FilterTags={"zone": r"^\p{uppercase_letter}\Qb\E+$"}, Timeout=2 * 10**9)
        return {name for name, _ in responses}
    until(lambda: selected(real[1]) == selected(ours[1]) == {real[0].name, ours[0].name}, 60,
          "a pattern selects the same members of both kinds")

    kill_and_see_failed(lab, real[1], ours[1])
    restart_and_see_alive(lab, ours[0], real[1], ours[1])
    for change in ((real[0], "install-key", new), (ours[0], "use-key", new), (real[0], "remove-key", old)):
        until(lambda change=change: all_confirm(*change), 60, f"all members confirm {change[1]}")
    leave_and_see_left(lab, "rpc", real[1], ours[1])
