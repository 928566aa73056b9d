"""Seeds, datacenters, and joins that go wrong."""
import asyncio
import contextlib
import logging
import socket
import time
from pathlib import Path

import pytest
from support import HOST, NOBODY, cluster, member, next_event, until

import bruit

QUICK = {"gossip_interval": 0.01, "retry_interval": 0.1}


async def test_members_that_first_reach_only_themselves_meet(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    seeds = tmp_path / "seeds"
    with caplog.at_level(logging.WARNING, "bruit"):
        async with member("a", config=QUICK) as a, member("b") as b:
            seeds.write_text(a.addr)
            await a.join(f"file://{seeds}", trusted=True)
            await until(lambda: "a is alone" in caplog.text)
            seeds.write_text(f"{a.addr}\n{b.addr} # new\n")
            await b.wait(2)


async def test_commands_run_only_as_trusted_seeds(tmp_path: Path) -> None:
    async with member("a") as a:
        command = f"exec://touch {tmp_path}/ran; echo {a.addr}"
        async with member("b") as b:
            with pytest.raises(bruit.Invalid, match="trusted"):
                await b.join(command)
        assert not (tmp_path / "ran").exists()
        async with member("c", join=command):
            await a.wait(2)


async def test_datacenters_refuse_each_other() -> None:
    async with member("a", datacenter="prod") as a, member("b", datacenter="staging") as b:
        with pytest.raises(bruit.Timeout, match="'prod' does not merge with datacenter 'staging'"):
            await b.join(a.addr, timeout=1)
        assert len(a.members) == len(b.members) == 1


async def test_a_wrong_label_is_named() -> None:
    async with member("a", label="shop") as a, member("b", label="logs") as b:
        with pytest.raises(bruit.Timeout, match="same label"):
            await b.join(a.addr, timeout=1)


async def test_a_cancelled_start_leaves() -> None:
    async with cluster("a") as (a,):
        address = f"{HOST}:17946"
        start = asyncio.create_task(member("b", bind=address, join=NOBODY).start())
        await a.join(address)
        start.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await start
        assert start.cancelled()
        assert (await next_event(a, (bruit.Left, bruit.Failed))).member.state == "left"


async def test_an_unset_variable_means_no_seeds() -> None:
    async with member("a", join=None, join_in_background=True) as a:
        assert a.kv.synced


async def test_a_join_in_the_background_waits_for_its_seed(caplog: pytest.LogCaptureFixture) -> None:
    address = f"{HOST}:17947"
    async with member("web", join=[NOBODY, address], join_in_background=True) as web:
        await until(lambda: "Cannot join yet" in caplog.text and address in caplog.text)
        with pytest.raises(bruit.Timeout):  # another join does not end the wait
            await web.join(NOBODY, timeout=0.05)
        with pytest.raises(bruit.Unsynced):
            web.kv.get("color")
        with pytest.raises(bruit.Unsynced, match="has not joined"):
            web.owners("job")
        with pytest.raises(bruit.Timeout, match="has not got"):
            await web.kv.wait_synced(0.01)
        async with member("seed", bind=address) as seed:
            await seed.wait(2)
            await web.kv.wait_synced()
            assert web.kv.get("color") is None
            assert web.owners("job") == seed.owners("job")


async def test_a_join_in_the_background_is_not_content_with_itself(caplog: pytest.LogCaptureFixture) -> None:
    address = f"{HOST}:17948"
    async with member("web", bind=address, join=[address, NOBODY], join_in_background=True) as web:
        await until(lambda: "Cannot join yet" in caplog.text or web.kv.synced)
        with pytest.raises(bruit.Unsynced):
            web.kv.get("color")
    async with member("web", bind=address, join=address, join_in_background=True) as web:
        await web.kv.wait_synced(10)


async def test_a_member_with_seeds_is_unsynced_from_the_moment_that_it_listens() -> None:
    """Otherwise it tells a newcomer that its empty store is complete."""
    for in_background in (True, False):
        address = f"{HOST}:17948"
        web, seen = member("web", bind=address, join=address, join_in_background=in_background), []
        web._inbox.prepare(lambda: seen.append(web.kv.synced))  # noqa: B023
        async with web:
            assert seen == [False]
            await web.kv.wait_synced(10)


async def test_two_of_three_seeds_start_and_are_deployed_without_the_third() -> None:
    seeds = [f"{HOST}:17949", f"{HOST}:17950", NOBODY]

    async def start(number: int) -> bruit.Member:
        return await member(f"web{number}", bind=seeds[number], join=seeds, join_timeout=15).start()

    first, second = await asyncio.gather(start(0), start(1))
    assert first.kv.get("flag") is None and second.kv.get("flag") is None
    await second.wait(2)
    await first.kv.put("flag", "on", ack=2)
    await first.leave()
    first = await start(0)
    await until(lambda: first.kv.get("flag") == b"on")
    await asyncio.gather(first.close(), second.close())


async def test_a_seed_that_hangs_does_not_fail_the_start_of_the_others_in_its_file(tmp_path: Path) -> None:
    seeds = [f"{HOST}:{port}" for port in (17952, 17953, 17954)]
    (tmp_path / "seeds").write_text(" ".join(seeds))
    config = {"stream_timeout": 3600}
    with socket.create_server((HOST, 17954)):
        members = await asyncio.gather(*(
            member(f"web{n}", bind=seeds[n], join=f"file://{tmp_path}/seeds", config=config).start() for n in (0, 1)))
        assert [each.kv.get("flag") for each in members] == [None, None]
        await asyncio.gather(*(each.close() for each in members))


async def test_the_only_seed_is_found_when_it_returns_empty() -> None:
    address = f"{HOST}:17951"
    seed = await member("seed", bind=address, join=address).start()
    async with member("web", join=address, config={"retry_interval": 3600}) as web:
        await web.kv.put("flag", "on", ack=2)
        await seed.leave()
        async with member("seed", bind=address, join=address) as seed:
            await seed.wait(2, timeout=20)
            await until(lambda: seed.kv.synced and seed.kv.get("flag") == b"on")


async def test_a_malformed_seed_fails_also_in_the_background() -> None:
    with pytest.raises(bruit.Invalid, match="http://seed"):
        await member("web", join="http://seed", join_in_background=True).start()


async def test_owners_waits_for_the_first_attempt_to_join() -> None:
    async with cluster("seed") as (seed,):
        async with member("web", join=f"exec://sleep 0.05; echo {seed.addr}", join_in_background=True) as web:
            assert len(web.owners("job", 2)) == 2


async def test_owners_waits_only_once_for_a_seed_that_hangs() -> None:
    with socket.create_server((HOST, 17955)):
        async with member("web", join=f"{HOST}:17955", join_in_background=True) as web:
            begun = time.monotonic()
            for _ in range(10):
                with pytest.raises(bruit.Unsynced):
                    web.owners("job")
            assert time.monotonic() - begun < 5


async def test_owners_does_not_wait_for_a_second_attempt(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("bruit._thread.FIRST_JOIN_TIME", 20)
    async with member("web", join=NOBODY, join_in_background=True) as web:
        begun = time.monotonic()
        with pytest.raises(bruit.Unsynced):
            web.owners("job")
        assert time.monotonic() - begun < 10


async def test_workers_share_a_range_of_ports() -> None:
    def worker() -> bruit.Member:
        return bruit.Member(bind=f"{HOST}:17960-17961", join=HOST, join_in_background=True)

    async with worker() as lone:
        await lone.kv.put("color", "blue")  # it is its own seed, so the stop succeeds
    async with worker() as first, worker() as second:
        assert [first.name, second.name] == [f"{socket.gethostname()}-{port}" for port in (17960, 17961)]
        await first.wait(2)
        with pytest.raises(bruit.Error, match="all ports of the range"):
            await worker().start()
    for ports in "2-1", "0-1", "1-257", "1-", "65535-65536":
        with pytest.raises(bruit.Invalid, match="range"):
            await bruit.Member(bind=f"{HOST}:{ports}").start()
