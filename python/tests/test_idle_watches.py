"""A change wakes only the watches that it concerns, and a read never waits for the member's thread."""
import asyncio
import resource
import sys

import pytest
from support import blocking_member, cluster, member, until


def count_looks(reader, operation):
    """A list that grows with each call of the operation."""
    looks, call = [], reader._engine.call

    def counting(name, *arguments, **options):
        if name == operation:
            looks.append(arguments[0])
        return call(name, *arguments, **options)

    reader._engine.call = counting
    return looks


async def test_a_write_wakes_only_the_watches_of_its_prefixes():
    async with member("a") as a:
        looks = count_looks(a, "changes")
        idle, wide, narrow = (asyncio.ensure_future(anext(a.kv.watch(prefix))) for prefix in ("idle/", "", "busy/"))
        await until(lambda: len(a._inbox.parked) == 3)
        looks.clear()
        await a.kv.put("busy/1", "x")
        assert await wide == await narrow == ("busy/1", b"x")
        assert "idle/" not in looks
        await a.kv.put("idle/1", "y")
        assert await idle == ("idle/1", b"y")


async def test_a_quiet_watch_does_not_fall_behind_the_writes_of_others():
    async with member("a") as a:
        await a.kv.put("quiet/old", "x")
        watch = a.kv.watch("quiet/")
        assert await anext(watch) == ("quiet/old", b"x")
        waiting = asyncio.ensure_future(anext(watch))
        listings = count_looks(a, "list")
        for i in range(5000):  # more than the engine's log of changes holds
            await a.kv.put("other", str(i))
        await a.kv.put("quiet/new", "y")
        assert await waiting == ("quiet/new", b"y")
        assert listings == []


async def test_a_change_wakes_only_the_watches_of_its_service():
    async with member("a") as a:
        idle, busy = a.services.watch("idle"), a.services.watch("busy")
        assert await anext(idle) == await anext(busy) == []
        waiting = asyncio.ensure_future(anext(idle))
        await until(lambda: a._inbox.parked)
        looks = count_looks(a, "instances")
        for port in range(1, 20):
            changed = asyncio.ensure_future(anext(busy))
            await until(lambda: len(a._inbox.parked) == 2)
            a.services.register("busy", port, id="one")
            assert [each.port for each in await changed] == [port]
        assert looks.count("idle") <= 1  # for the member's own join
        a.services.register("idle", 80, id="one")  # the instance changes its name
        assert (len(await waiting), await anext(busy)) == (1, [])


async def test_a_watch_sees_the_instances_of_a_pruned_member_go():
    async with cluster("a", "b", "c", service_grace=0) as (a, b, _):
        b.services.register("web", 80)
        await until(lambda: a.stats["watch_links"] == 2)
        watch = a.services.watch("web", health="critical")
        while not await anext(watch):
            continue
        await b.close()
        assert [each.health for each in await anext(watch)] == ["critical"]
        gone = asyncio.ensure_future(anext(watch))
        await a.force_leave("b", prune=True)
        assert await gone == []


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux counts the sleeps of one thread")
def test_no_read_sleeps():
    with blocking_member("a") as a:
        a.services.register("web", 80)
        a.set_number("load", 1)
        reads = [lambda: a.members, lambda: a.addr, lambda: a.reach, lambda: a.stats, lambda: a.rtt("a"),
                 lambda: a.owners("key"), lambda: a.aggregate("load"), lambda: a.top("load"), lambda: a.topics,
                 lambda: a.services.find("web"), a.services.names, lambda: list(a.kv.items())]
        for number, read in enumerate(reads):
            before = resource.getrusage(resource.RUSAGE_THREAD).ru_nvcsw
            for _ in range(200):
                read()
            assert resource.getrusage(resource.RUSAGE_THREAD).ru_nvcsw - before < 100, number
