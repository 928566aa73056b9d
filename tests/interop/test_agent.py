"""The agent in daily life: late networks, unusual parents, and handlers that must see every member."""
import pathlib
import tempfile

from support import interop, until

OURS = {"ours_only": True, "needs_serf": False}


def scratch_file(lab):
    lab.kept.append(tempfile.TemporaryDirectory())
    path = pathlib.Path(lab.kept[-1].name, "file")
    path.touch()
    return path


def await_text(path, text):
    until(lambda: text in path.read_text(), 30, lambda: f"{text!r} in {path.read_text()!r}")


# A new member sets a tag right after it has joined. The handler for joins must see it.
@interop(**OURS)
def test_join_followed_by_a_tag_is_a_join(lab):
    events = scratch_file(lab)
    first = lab.agent("ours", flags=[f"-event-handler=member-join=cut -f1 >>{events}"])
    second = lab.agent("ours", join=first)
    until(lambda: second.name in first.members(), 30, "the join")
    second.rpc().call("tags", {"Tags": {"role": "web"}})
    await_text(events, second.name)
