"""Members of a plain memberlist cluster."""
import shutil
import subprocess
from pathlib import Path

import pytest
from support import HOST, PATIENCE, blocking_member, cluster, member, next_event, wait_until

import bruit

MEMBERLIST = "github.com/hashicorp/memberlist@v0.7.0"


async def test_members_have_metadata_and_owners_and_refuse_what_needs_serf():
    async with cluster("a", "b", memberlist=True, meta=b"\x00one") as (a, b):
        assert [(peer.meta, peer.tags) for peer in a.members] == [(b"\x00one", {})] * 2
        assert a.owners("key") == b.owners("key")
        for call in lambda: a.kv.get("key"), lambda: a.services.find("web"), lambda: a.topic("t"):
            with pytest.raises(bruit.Error, match="memberlist=True"):
                call()
        b.set_meta("two")
        events = a.events()
        seen = [await anext(events) for _ in range(3)]
        await b.leave()
        seen.append(await anext(events))
    assert [(type(event), event.member.name, event.member.meta) for event in seen] == [
        (bruit.Joined, "a", b"\x00one"), (bruit.Joined, "b", b"\x00one"), (bruit.Updated, "b", b"two"),
        (bruit.Left, "b", b"two")]


async def test_state_crosses_with_the_join_and_broadcasts_reach_the_inbox():
    async with member("a", memberlist=True) as a:
        a.set_state("of a")
        inbox, b = a.direct.listen(), member("b", memberlist=True, join=a.addr)
        b.set_state("of b")
        async with b:
            assert await next_event(a, bruit.RemoteState) == bruit.RemoteState(b"of b", is_join=True)
            assert await next_event(b, bruit.RemoteState) == bruit.RemoteState(b"of a", is_join=True)
            b.broadcast("news")
            assert await anext(inbox) == bruit.DirectMessage(b"news", source="")


async def test_a_broadcast_replaces_the_waiting_one_of_its_name():
    async with member("a", memberlist=True) as a, member("b", memberlist=True) as b:
        inbox = a.direct.listen()
        b.broadcast("outdated", name="color")
        b.broadcast("red", name="color")
        await b.join(a.addr)
        assert (await anext(inbox)).payload == b"red"


@pytest.mark.long
@pytest.mark.skipif(shutil.which("go") is None, reason="needs go")
def test_a_program_on_memberlist_sees_us_and_echoes_our_messages(tmp_path):
    shutil.copy(Path(__file__).parents[2] / "tests/memberlist/member.go", tmp_path)
    for words in ["mod", "init", "member"], ["get", MEMBERLIST], ["build", "member.go"]:
        subprocess.run(["go", *words], cwd=tmp_path, check=True)
    with subprocess.Popen([tmp_path / "member", HOST], stdout=subprocess.PIPE, text=True) as peer:
        try:
            with blocking_member("py", join=peer.stdout.readline().strip(), memberlist=True, meta="hello") as py:
                assert peer.stdout.readline() == "joined py hello\n"
                wait_until(lambda: py.members[0].meta == b"probed")
                echoes = py.direct.listen(PATIENCE)
                for payload in b"short", bytes(100_000):
                    py.direct.send("go", payload, timeout=PATIENCE)
                    assert peer.stdout.readline() == f"message {len(payload)}\n"
                    assert next(echoes) == bruit.DirectMessage(payload, source="")
            assert peer.stdout.read() == "gone py\n"
        finally:
            peer.kill()
