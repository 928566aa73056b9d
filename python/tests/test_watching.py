"""Verdicts by evidence, restarts and cuts, as a program sees them."""
import contextlib

import pytest
from support import NOBODY, QUICK_PROBES, cluster, member, next_event, until

import bruit

# Suspicions last many minutes, so a verdict within a test's patience comes from watching.
PATIENT = {"gossip_interval": 0.01, "suspicion_mult": 1000}


@contextlib.asynccontextmanager
async def watched_cluster(*names):
    """A member that ends before its links are up is left to the probes."""
    async with cluster(*names, config=PATIENT) as members:
        await until(lambda: all(each.stats["watch_links"] == len(names) - 1 for each in members))
        yield members


async def next_about(reader, name):
    async for event in reader.events():
        if isinstance(event, bruit.MemberEvent) and event.member.name == name:
            return event


async def test_a_crash_is_told_with_its_cause_and_evidence():
    async with watched_cluster("a", "b", "c") as (a, b, _):
        await b.close()
        failed = (await next_event(a, bruit.Failed)).member
        assert (failed.name, failed.cause) == ("b", "crashed")
        assert "connection refused" in failed.evidence
        assert (a.members[1].cause, a.members[1].evidence) == (failed.cause, failed.evidence)
        assert a.reach == bruit.Reach(2, 2, is_cut_off=False)


async def test_a_quick_restart_is_a_failure_and_a_new_life_without_the_owned_keys():
    async with watched_cluster("a", "b") as (a, b):
        await b.kv.put("job", "running", owned=True, ack=2, timeout=60)
        first, addr = (await next_about(a, "b")).member, b.addr
        await b.close()
        async with member("b", bind=addr, join=a.addr, config=PATIENT):
            failed, joined = await next_about(a, "b"), await next_about(a, "b")
            assert (type(failed), type(joined)) == (bruit.Failed, bruit.Joined)
            assert failed.member.cause in ("crashed", "restarted")
            assert 0 != first.life != joined.member.life != 0
            await until(lambda: "job" not in a.kv)


async def test_an_announced_restart_is_no_event():
    async with watched_cluster("a", "b") as (a, b):
        await next_about(a, "b")
        addr = b.addr
        await b.close(restart=True)
        async with member("b", bind=addr, join=a.addr, config=PATIENT, tags={"version": "2"}):
            assert type(await next_about(a, "b")) is bruit.Updated


async def test_a_failed_start_leaves_an_announced_restart_to_the_next(tmp_path):
    async with member("a", data_dir=tmp_path) as a:
        await a.kv.put("job", "running", owned=True)
        await a.close(restart=True)
    with pytest.raises(bruit.Timeout):
        await member("a", data_dir=tmp_path, join=NOBODY, join_timeout=0.05).start()
    async with member("a", data_dir=tmp_path) as a:
        assert "job" in a.kv


async def test_the_first_read_after_a_crash_lacks_the_owned_value(tmp_path):
    for _ in range(4):
        async with member("a", data_dir=tmp_path) as a:
            assert "job" not in a.kv
            await a.kv.put("job", "running", owned=True)
            await a.close()


async def test_a_member_knows_that_it_is_cut_off_and_does_not_deny_services():
    async with cluster("a", "b", "c", watch=False, config=QUICK_PROBES) as (a, b, c):
        b.services.register("web", 80)
        await until(lambda: a.services.find("web"))
        await b.close()
        await c.close()
        assert await next_event(a, bruit.CutOff) == bruit.CutOff(1, 3)
        assert a.reach.is_cut_off
        assert [(peer.cause, peer.life) for peer in a.members[1:]] == [("silent", 0)] * 2
        with pytest.raises(bruit.Unreachable, match="cut off"):
            a.services.find("web")
        await a.force_leave("c", prune=False)
        assert a.reach.is_cut_off  # one of two is no majority
        await a.force_leave("b", prune=False)
        assert await next_event(a, bruit.Reconnected) == bruit.Reconnected(1, 1)
