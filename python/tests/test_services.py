"""Services, and members that share a host."""
import pytest
from support import HOST, PATIENCE, blocking_member, cluster, member, until

import bruit
import bruit.sim


async def test_others_follow_a_service_through_its_life():
    async with cluster("a", "b", service_grace=0) as (a, b):
        watch = a.services.watch("web")
        assert await anext(watch) == []
        b.services.register("web", 80, tags="v2", meta={"zone": "é"})
        [web] = await anext(watch)
        assert web == bruit.Instance("web", "b", "web", HOST, 80, ("v2",), {"zone": "é"}, "passing")
        assert (a.services.names(), a.services.find("web", tag="v1")) == (["web"], [])

        b.services.set_health("web", "warning", "the disk is nearly full")
        assert await anext(watch) == []
        assert [each.health for each in a.services.find("web", health="warning")] == ["warning"]

        b.services.register("web", 81, id="web-2", address="::1")
        assert [each.addr for each in await anext(watch)] == ["[::1]:81"]
        assert (b.services.deregister("web"), b.services.deregister("web")) == (True, False)
        await until(lambda: a.stats["watch_links"] == 1)  # or a could not tell the crash from a cut
        await b.close()
        assert await anext(watch) == []
    assert [each async for each in watch] == []


async def test_only_a_tied_service_goes_at_once_when_its_member_crashes():
    async with cluster("a", "b", service_grace=600) as (a, b):
        b.services.register("web", 80, id="beside")
        b.services.register("web", 81, id="inside", tied=True)
        b.services.set_health("inside", "passing", "a new result keeps the tie")
        watch = a.services.watch("web")
        while len(await anext(watch)) < 2:
            continue
        await until(lambda: a.stats["watch_links"] == 1)
        await b.close()
        assert [each.id for each in await anext(watch)] == ["beside"]


def test_no_list_is_given_before_the_first_sync():
    world = bruit.sim.World(2, joined=False)
    world[0].services.register("web", 80)
    world.join(1)
    while len(world[1].alive) < 2:
        world.run(0.0001)
    world[1]._engine.call("join ended")  # as join() does
    with pytest.raises(bruit.Unsynced):
        world[1].services.find("web")
    world.run(1)
    assert [each.member for each in world[1].services.find("web")] == ["n0"]


def test_workers_on_free_ports_find_the_seed_at_the_default_port():
    with blocking_member("seed", bind="127.61.0.5") as seed:
        seed.services.register("db", 5432)
        with blocking_member("worker", join="127.61.0.5") as worker:
            assert [each.addr for each in worker.services.find("db")] == ["127.61.0.5:5432"]
            assert next(worker.services.watch("db", timeout=PATIENCE)) == worker.services.find("db")


@pytest.mark.parametrize("mistake, kind, words", [
    (lambda services: services.register("", 80), bruit.Invalid, "needs a name"),
    (lambda services: services.register("web", "80"), bruit.Invalid, "whole number"),
    (lambda services: services.register("a\0b"), bruit.Invalid, "zero character"),
    (lambda services: services.register("web", meta={"port": 80}), TypeError, "must be a str"),
    (lambda services: services.register("web", tags=["x"] * 65537), bruit.Invalid, "255 tags"),
    (lambda services: services.register("web", health="pasing"), bruit.Invalid, "did you mean 'passing'"),
    (lambda services: services.set_health("web", "warning"), bruit.Invalid, "register it first"),
    (lambda services: services.find(""), bruit.Invalid, "names"),
])
async def test_a_wrong_call_explains_itself_and_registers_nothing(mistake, kind, words):
    async with member("a") as a:
        with pytest.raises(kind, match=words):
            mistake(a.services)
        assert a.services.names() == []
