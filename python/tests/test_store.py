"""Replicated state."""
import asyncio
import contextlib
import subprocess
import sys

import pytest
from support import HOST, PATIENCE, blocking_member, cluster, member, until

import bruit


async def test_an_acknowledged_write_is_on_the_other_member():
    async with cluster("a", "b") as (a, b):
        await a.kv.put("color", "red", ack=2, timeout=PATIENCE, owned=True)
        assert (b.kv["color"], b.kv.entries("color")[0].owner) == (b"red", "a")
        assert await b.kv.delete("color", ack=2, timeout=PATIENCE)
        assert a.kv.get("color") is None
        assert not await a.kv.delete("color")


async def test_a_value_with_a_lifetime_waits_for_the_value_that_it_replaces():
    async with member("seed") as seed:
        await seed.kv.put("k", "old")
        async with member("a", join=seed.addr, join_in_background=True) as a:
            await a.kv.put("k", "brief", ttl=3600)
            await a.kv.wait_synced(PATIENCE)
            assert [entry.value for entry in a.kv.entries("k")] == [b"brief"]


async def test_a_stop_logs_a_removed_database(tmp_path, caplog):
    async with member("a", data_dir=tmp_path) as a:
        await a.kv.put("only", "here", timeout=PATIENCE)
        (tmp_path / "state.db").unlink()
    assert "keys, which may end with it, because its disk has failed or was removed: 1" in caplog.text


@pytest.mark.parametrize("has_disk", [False, True])
async def test_a_lone_member_whose_seed_is_down_stops_and_logs_its_keys(tmp_path, caplog, has_disk):
    async with member("seed") as seed:
        address = seed.addr
    with contextlib.nullcontext() if has_disk else pytest.raises(bruit.Unsent, match="could not join"):
        async with member("a", join=address, join_in_background=True, data_dir=tmp_path if has_disk else None) as a:
            await a.kv.put("only", "here", ack=1, timeout=PATIENCE)
    where = "its disk keeps" if has_disk else "it has only in memory"
    assert [record.levelname for record in caplog.records if f"keys, which {where}: 1" in record.message] == ["WARNING"]


async def test_the_last_member_stops_after_a_newcomer_was_closed(caplog):
    async with member("a", config={}) as a:
        await a.kv.put("color", "red")
        b = await member("b", join=a.addr, config={}).start()
        await b.close()
        await a.kv.put("color", "green", ack=1)
    assert "keys, which it has only in memory: 1" in caplog.text


async def test_a_write_waits_for_zones():
    async with member("a", tags={"zone": "eu"}) as a, member("b", tags={"zone": "us"}, join=a.addr) as b:
        await b.kv.put("k", "v", ack_zones=2, timeout=PATIENCE)
        assert a.kv["k"] == b"v"
        with pytest.raises(bruit.Timeout, match="of 3 zones"):
            await b.kv.delete("k", ack_zones=3, timeout=0.01)
        with pytest.raises(bruit.Invalid, match="ack_zones"):
            await b.kv.put("k", "v", ack_zones=65)


def test_a_blocking_member_without_the_tag_counts_for_no_zone():
    with blocking_member("a") as a:
        with pytest.raises(bruit.Timeout, match="only 0 of 1 zones"):
            a.kv.put("k", "v", ack_zones=1, timeout=0.01)
        with pytest.raises(bruit.Timeout, match="only 0 of 1 zones"):
            a.kv.delete("k", ack_zones=1, timeout=0.01)


async def test_a_write_counts_after_its_timeout():
    async with member("a") as a:
        with pytest.raises(bruit.Timeout, match="only 1 of 2"):
            await a.kv.put("empty", "", ack=2, timeout=0.01)
        assert a.kv["empty"] == b""


async def test_a_conditional_write_needs_the_current_version():
    async with member("a") as a:
        await a.kv.put("k", "1", version=0)
        [entry] = a.kv.entries("k")
        await a.kv.put("k", "2", version=entry.version)
        with pytest.raises(bruit.Changed):
            await a.kv.put("k", "3", version=entry.version)


async def test_concurrent_values_can_be_merged():
    async with member("a") as a, member("b") as b:
        await a.kv.put("cart", "eggs")
        await b.kv.put("cart", "milk")
        await a.join(b.addr)
        await until(lambda: len(a.kv.entries("cart")) == 2)
        entries = a.kv.entries("cart")
        await a.kv.put("cart", b",".join(sorted(entry.value for entry in entries)), seen=entries[0].seen)
        await until(lambda: [entry.value for entry in b.kv.entries("cart")] == [b"eggs,milk"])


async def test_a_listing_continues_over_pages():
    values = {f"p/{number:02}\udcff": bytes([number]) * 60_000 for number in range(12)}
    async with member("a") as a:
        for key, value in (values | {"q": b""}).items():
            await a.kv.put(key, value)
        assert list(a.kv.items("p/")) == list(values.items())


async def test_a_watch_reports_the_state_and_then_writes_and_expiry():
    async with member("a") as a:
        await a.kv.put("p/old", "1")
        watch = a.kv.watch("p/")
        assert await anext(watch) == ("p/old", b"1")
        await a.kv.put("other", "2")
        await a.kv.put("p/new", "3")
        assert await anext(watch) == ("p/new", b"3")
        await a.kv.put("p/old", "4", ttl=0.05)
        while await anext(watch) != ("p/old", None):
            pass
    assert [change async for change in watch] == []


async def test_a_watch_tells_once_that_it_has_all_current_keys(tmp_path):
    async with member("a") as a, member("b", join=f"file://{tmp_path}/seeds", join_in_background=True) as b:
        for key in "p/1", "p/2":
            await a.kv.put(key, "old")
        watch, empty = b.kv.watch("p/", mark_synced=True), b.kv.watch("none/", mark_synced=True)
        first = asyncio.ensure_future(anext(watch))
        await asyncio.sleep(0)
        (tmp_path / "seeds").write_text(a.addr)
        assert {await first, await anext(watch)} == {("p/1", b"old"), ("p/2", b"old")}
        await b.kv.wait_synced()
        assert await anext(watch) == await anext(empty) == (None, None)
        await b.kv.put("p/3", "new")
        assert await anext(watch) == ("p/3", b"new")
    assert [change async for change in watch] == []


def test_steady_writes_do_not_postpone_the_mark_of_a_watch():
    with blocking_member("a") as a:
        a.kv.put("k", "0")
        watch = a.kv.watch(timeout=PATIENCE, mark_synced=True)
        assert next(watch) == ("k", b"0")
        a.kv.put("k", "1")
        assert [next(watch), next(watch)] == [(None, None), ("k", b"1")]


async def test_a_watch_that_fell_behind_misses_no_delete():
    async with member("a") as a:
        await a.kv.put("gone", "1")
        watch = a.kv.watch("gone")
        await anext(watch)
        await a.kv.delete("gone")
        for number in range(4100):
            await a.kv.put(str(number % 2), "x")
        assert await anext(watch) == ("gone", None)


async def test_a_newcomer_has_the_state_when_its_join_returns():
    async with member("old") as old:
        await old.kv.put("limit", "500")
        async with member("new", join=old.addr) as new:
            assert (new.kv.synced, new.kv.get("limit")) == (True, b"500")
            with pytest.raises(bruit.Changed):
                await new.kv.put("limit", "default", version=0)


def test_an_acknowledged_write_is_on_the_disk_after_a_kill(tmp_path):
    program = f"""import bruit, os
with bruit.BlockingMember("a", bind="{HOST}:0", data_dir={str(tmp_path / "data")!r}) as member:
    member.kv.put("color", "red", timeout={PATIENCE})
    os.kill(os.getpid(), 9)"""
    assert subprocess.run([sys.executable, "-c", program]).returncode == -9
    with blocking_member("a", data_dir=tmp_path / "data") as a:
        assert a.kv["color"] == b"red"
        with pytest.raises(bruit.Error, match="in use by another member"):
            blocking_member("b", data_dir=tmp_path / "data").start()
