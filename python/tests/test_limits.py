"""Each limit that an error tells to raise can be raised, and a member that is too small says so."""
import asyncio

import pytest
from support import PATIENCE, QUICK_PROBES, cluster, member, next_event, until

import bruit

KIB = 1024


async def write_70_kib(m):
    await m.kv.put("k", bytes(70 * KIB))


async def use_two_topics(m):
    for name in "ab":
        await m.topic(name).publish("")


async def respond_at_length(m):
    asking = asyncio.ensure_future(m.query("q", timeout=PATIENCE))
    try:
        (await next_event(m, bruit.Query)).respond(bytes(1100))
    finally:
        asking.cancel()


@pytest.mark.parametrize("limit, low, high, work", [
    ("kv_memory", 64 * KIB, 128 * KIB, write_70_kib),
    ("topic_feeds", 1, 2, use_two_topics),
    ("user_event_size_limit", 512, 1200, lambda m: m.send("e", bytes(1100))),
    ("query_size_limit", 1024, 1300, lambda m: m.query("q", bytes(1100), timeout=0.01)),
    ("query_response_size_limit", 1024, 1300, respond_at_length),
])
async def test_the_error_names_the_setting_that_helps(limit, low, high, work):
    async with member("a", config={limit: low}) as a:
        with pytest.raises(bruit.Error, match=f"raise {limit}"):
            await work(a)
    async with member("a", config={limit: high}) as a:
        await work(a)


@pytest.mark.parametrize("config, words", [
    ({"kv_memory": "256MiB"}, "whole number"), ({"kv_memory": 256}, "bytes"), ({"kv_memroy": 1}, "'kv_memory'"),
    ({"topic_keep": 0}, "1 second"), ({"topic_feeds": 0}, "from 1"), ({"user_event_size_limit": 10000}, "9216"),
])
async def test_a_wrong_limit_is_refused(config, words):
    with pytest.raises(bruit.Invalid, match=words):
        await member("a", config=config).start()


async def test_the_doubt_of_a_minority_ends_after_cut_off_timeout():
    """Without watching, members that stop are silent, as they are behind a partition."""
    async with cluster("a", "b", "c", watch=False, config=QUICK_PROBES | {"cut_off_timeout": 2}) as (a, b, c):
        await asyncio.gather(b.close(), c.close())
        await asyncio.wait_for(until(lambda: a.reach.is_cut_off), PATIENCE)
        await asyncio.wait_for(until(lambda: not a.reach.is_cut_off), PATIENCE)


async def test_a_crashed_member_goes_after_owner_grace_and_reconnect_timeout():
    async with cluster("a", "b", "c", config={"owner_grace": 0, "reconnect_timeout": 1}) as (a, _, c):
        await c.kv.put("online/c", "", owned=True, ack=3)
        await c.close()
        await next_event(a, bruit.Failed)
        await asyncio.wait_for(until(lambda: a.kv.get("online/c") is None), 25)  # the default is 30 s
        await asyncio.wait_for(next_event(a, bruit.Reaped), PATIENCE)


async def test_the_memory_of_the_engine_grows_with_the_limits():
    """Topics use a quarter of memory_max at most, which would be 64 MiB."""
    async with member("a", config={"topic_memory": 128 * KIB * KIB}) as a:
        topic = a.topic("t")
        for _ in range(9):
            await topic.publish(bytes(8 * KIB * KIB))
        assert isinstance(await anext(topic), bruit.Message)


async def test_a_member_that_cannot_hold_the_store_says_so(caplog):
    async with member("seed") as seed:
        for key in "abc":
            await seed.kv.put(key, bytes(60 * KIB))
        async with member("small", join=seed.addr, config={"kv_memory": 64 * KIB}) as small:
            assert not small.kv.synced
            for read in lambda: small.kv.get("d"), small.kv.items, lambda: small.services.find("web"):
                with pytest.raises(bruit.Incomplete, match="raise kv_memory"):
                    read()
            watch = small.kv.watch()
            await anext(watch)  # the one key that fits
            with pytest.raises(bruit.Incomplete):
                await asyncio.wait_for(anext(watch), PATIENCE)
            for work in small.kv.wait_synced, lambda: small.kv.put("d", "", version=0), lambda: small.kv.delete("d"):
                with pytest.raises(bruit.Incomplete):
                    await work()


async def test_a_member_that_holds_only_some_instances_says_so():
    async with member("seed") as seed, member("small", join=seed.addr, config={"kv_memory": 64 * KIB}) as small:
        small.services.register("web", 80)
        watch = small.services.watch("web")
        assert len(await anext(watch)) == 1
        waiting = asyncio.ensure_future(anext(watch))
        for number in range(40):
            seed.services.register("db", 5432, id=str(number), meta=dict.fromkeys("abcd", "x" * 500))
        with pytest.raises(bruit.Incomplete, match="raise kv_memory"):
            await waiting
        with pytest.raises(bruit.Incomplete):
            small.services.find("web")
        for number in range(40):
            seed.services.deregister(str(number))
        assert await anext(watch) == small.services.find("web") != []
