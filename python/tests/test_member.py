"""Members on an asyncio loop: membership, events, queries, aggregates and mistakes."""
import asyncio
import base64
import logging
import os
import sys
import threading
import time
import types
from concurrent.futures import ThreadPoolExecutor

import pytest
from support import HOST, NOBODY, PATIENCE, QUICK_PROBES, cluster, member, next_event, until, wait_until

import bruit


async def test_events_tell_the_life_of_a_member():
    async with member("a") as a:
        async with member("b", join=a.addr, tags={"role": "wéb"}) as b:
            await a.wait(2)
            assert a.members[1] == bruit.Peer("b", b.addr, "alive", {"role": "wéb"})
            assert a.members[1].host == HOST
            b.set_tags({"role": "db"})
            await until(lambda: a.members[1].tags == b.tags == {"role": "db"})
        await until(lambda: a.members[1].state == "left")
        assert [peer.name for peer in a.alive] == ["a"]
    story = []
    async for event in a.events():
        match event:
            case bruit.Joined(peer) | bruit.Left(peer):
                story.append((type(event), peer.name))
            case bruit.Updated(bruit.Peer(tags={"role": role})):
                story.append(role)
    assert story == [(bruit.Joined, "a"), (bruit.Joined, "b"), "db", (bruit.Left, "b"), (bruit.Left, "a")]


async def test_a_member_that_is_leaving_owns_nothing():
    async with cluster("a", "b") as (a, b):
        leaving = asyncio.create_task(b.leave())
        await until(lambda: a.members[1].state != "alive")
        assert [peer.name for peer in a.owners("job", 2)] == ["a"]
        await leaving


async def test_a_data_directory_stays_locked_after_it_was_read(tmp_path):
    second = f"import bruit; bruit.BlockingMember('a', bind='{HOST}:0', data_dir={str(tmp_path)!r}).start().close()"
    async with member("a", data_dir=tmp_path):
        (tmp_path / "state.db").read_bytes()
        process = await asyncio.create_subprocess_exec(sys.executable, "-c", second, stderr=asyncio.subprocess.PIPE)
        assert b"is in use by another member" in (await process.communicate())[1]


async def test_a_closed_member_fails():
    async with cluster("a", "b", config={"probe_interval": 0.1, "probe_timeout": 0.05}) as (a, b):
        await b.close()
        assert (await next_event(a, bruit.Failed)).member.name == "b"


@pytest.mark.parametrize("name, payload", [("deploy", b"v2"), ("empty", b""), ("\udcff\0", bytes(range(256)))])
async def test_user_events_arrive_unchanged(name, payload):
    async with cluster("a", "b") as (a, b):
        await a.send(name, payload)
        for each in a, b:
            assert await next_event(each, bruit.UserEvent) == bruit.UserEvent(name, payload)


async def test_each_reader_gets_all_events_and_survives_a_timeout():
    async with member("a") as a:
        await next_event(a, bruit.Joined)
        first, second = a.events(), a.events()
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(anext(first), 0.01)
        await a.send("one")
        assert (await anext(first)).name == (await anext(second)).name == "one"


async def test_every_event_of_a_burst_arrives():
    async with cluster("a", "b") as (a, b):
        payloads = {os.urandom(400) for _ in range(1500)}
        await asyncio.gather(*(a.send("burst", payload) for payload in payloads))
        async for event in b.events():
            if isinstance(event, bruit.UserEvent):
                payloads.remove(event.payload)
            if not payloads:
                break


async def test_a_slow_reader_learns_how_many_events_it_lost():
    async with member("a", backlog=2) as a:
        for name in "vwxyz":
            await a.send(name)
        assert a.members  # returns after the events of the sends are queued
        await a.close()
    assert [event async for event in a.events()] == [bruit.Lost(4), *(bruit.UserEvent(name, b"") for name in "yz")]


@pytest.mark.long
async def test_the_queue_of_a_blocked_loop_is_bounded():
    async with member("a", backlog=30_000) as a:
        for _ in range(20_000):
            a._engine.call("send", "x", bytes(460))
    events = [event async for event in a.events()]
    lost = [event.count for event in events if isinstance(event, bruit.Lost)]
    assert lost and len(events) - len(lost) + sum(lost) >= 20_001


async def answer_queries(responder):
    async for event in responder.events():
        match event:
            case bruit.Query("echo", payload, source):
                assert event.respond(payload + source.encode())


async def test_queries_reach_the_members_that_pass_the_filters():
    async with cluster("a", "b", "c") as (a, b, c):
        responders = asyncio.gather(*map(answer_queries, (a, b, c)))
        c.set_tags({"role": "web"})
        await until(lambda: a.members[2].tags)
        assert await a.query("echo", "to ", timeout=600) == dict.fromkeys("abc", b"to a")
        assert list(await a.query("echo", nodes="b", timeout=600)) == ["b"]
        assert list(await a.query("echo", tags={"role": "^w"}, timeout=600)) == ["c"]
        assert await a.query("echo", nodes=[]) == {}
    await responders


async def test_a_late_response_is_no_error():
    async with member("a") as a:
        assert await a.query("slow", timeout=0.01) == {}
        assert (await next_event(a, bruit.Query)).respond("late") is False


async def test_cancelled_queries_free_their_places():
    async with member("a") as a:
        for _ in range(300):
            task = asyncio.ensure_future(a.query("nobody answers", timeout=600))
            await asyncio.sleep(0)
            task.cancel()
            with pytest.raises(asyncio.CancelledError):
                await task


async def test_a_stop_ends_all_waits():
    async with member("a") as a:
        waits = asyncio.gather(a.wait(2), a.query("q", timeout=600), a.kv.put("k", "v", ack=2, timeout=600),
                               a.join(NOBODY, timeout=None), return_exceptions=True)
        await until(lambda: "k" in a.kv)
        await asyncio.gather(a.close(), a.leave(), a.close())
    assert [type(result) for result in await waits] == [bruit.Closed] * 4
    with pytest.raises(bruit.Closed, match="has stopped"):
        await a.send("late")


async def test_a_stop_does_not_wait_for_the_threads_of_the_program():
    loop, has_stopped = asyncio.get_running_loop(), threading.Event()
    loop.set_default_executor(ThreadPoolExecutor(1))
    async with member("a"):
        worker = loop.run_in_executor(None, has_stopped.wait, PATIENCE)
    has_stopped.set()
    assert await worker


async def test_aggregates_cover_all_members():
    async with cluster("a", "b", tags={"role": "web"}) as (a, b):
        assert a.aggregate("jobs") is None
        a.set_number("jobs", 1)
        b.set_number("jobs", 4)
        b.set_text("version", "v2")
        await until(lambda: a.aggregate("jobs").value == 2.5 and a.top("version") == [("v2", 1)])
        assert a.aggregate("jobs", "quantile", q=1).value == 4
        assert a.top("jobs", 1) == [("b", 4)]
        assert a.top("tag:role") == [("web", 2)]
        b.withdraw("jobs")
        await until(lambda: a.aggregate("jobs", "sum").value == 1)


async def test_a_join_waits_for_a_late_seed_and_needs_only_one():
    async with member("b") as b:
        seed = b.addr.replace(HOST, "127.61.0.3")
        joining = asyncio.ensure_future(b.join([NOBODY, seed], timeout=None))
        with pytest.raises(bruit.Timeout, match=seed):
            await b.join(seed, timeout=0.1)
        async with member("a", bind=seed):
            await joining
            await b.wait(2, timeout=0)


async def test_a_join_counts_although_the_loop_was_blocked_beyond_its_timeout():
    async with member("a") as a, member("b") as b:
        joining = asyncio.ensure_future(b.join(a.addr, timeout=0.5))
        for _ in range(2):  # one turn starts the join, and one its attempt
            await asyncio.sleep(0)
        late = time.monotonic() + 0.5
        wait_until(lambda: len(b.members) == 2 and time.monotonic() > late)
        assert b.members  # returns after the end of the join is queued
        await joining


async def test_only_the_right_key_joins(caplog):
    key = os.urandom(32)
    async with member("a", key=key) as a, member("b", key=[base64.b64encode(key).decode()], join=a.addr):
        async with member("c", key=os.urandom(32)) as c:
            joining = asyncio.ensure_future(c.join(a.addr, timeout=None))
            await until(lambda: any(record.trace == "key_missing" for record in caplog.records))
            assert joining.cancel()
            assert len(c.members) == 1


async def test_the_key_of_a_running_cluster_is_replaced():
    old, new = (base64.b64encode(os.urandom(32)).decode() for _ in range(2))
    async with cluster("a", "b", key=old) as (a, _):
        with pytest.raises(bruit.Error, match="2 of 2 members have refused"):
            await a.keyring.use(new)
        cancelled = asyncio.ensure_future(a.keyring.install(new))
        await asyncio.sleep(0)
        cancelled.cancel()
        await a.keyring.install(new)
        await a.keyring.use(new)
        assert await a.keyring.list() == dict.fromkeys("ab", (new, old))
        await a.keyring.remove(old)
        async with member("c", key=new, join=a.addr) as c:
            await c.wait(3)


async def test_a_probe_gives_a_round_trip_time_and_is_counted():
    async with cluster("a", "b", config=QUICK_PROBES | {"suspicion_mult": 1000}) as (a, _):
        await until(lambda: a.rtt("b") is not None)
        assert a.rtt("nobody") is None
        assert a.stats["bytes_in"] > a.stats["datagrams_in"] > 0


async def test_the_advertised_address_gets_the_bound_port():
    async with member("a", advertise="127.61.0.4") as a:
        assert a.addr.startswith("127.61.0.4:") and not a.addr.endswith(":0")


async def test_the_second_member_of_a_name_stops():
    async with cluster("a", "b", "c") as (_, b, _):
        with pytest.raises(bruit.Closed, match="another member has the name 'a'"):
            async with member("a", join=b.addr, config={}) as twin:
                await next_event(twin, bruit.Reaped)


async def test_a_member_that_loses_its_name_says_what_stays_behind(monkeypatch):
    monkeypatch.setattr("bruit._inbox.lib", types.SimpleNamespace(BRUIT_STOP_LIMIT=10**8))
    async with cluster("a", "b") as (_, b):
        with pytest.raises(bruit.Unsent, match="writes: 1"):
            async with member("a", config={}) as twin:
                await twin.kv.put("order", os.urandom(3000))
                with pytest.raises(bruit.Closed, match="another member has the name 'a'.*writes: 1"):
                    await twin.join(b.addr)
                    await next_event(twin, bruit.Reaped)


async def test_the_trace_goes_to_logging(caplog):
    caplog.set_level(logging.INFO, "bruit")
    async with cluster("a", "100%s"):
        await until(lambda: any(record.member == "a" and "100%s" in record.message for record in caplog.records))


async def test_a_log_handler_that_raises_loses_no_event(caplog, monkeypatch):
    errors = []
    asyncio.get_running_loop().set_exception_handler(lambda _, context: errors.append(context["exception"]))
    caplog.set_level(logging.DEBUG, "bruit")
    monkeypatch.setattr(logging.getLogger("bruit"), "callHandlers", lambda record: 1 / 0)
    async with member("a") as a, member("b", join=a.addr):
        await a.wait(2)
    assert [event.member.name async for event in a.events() if isinstance(event, bruit.Joined)] == ["a", "b"]
    assert {type(error) for error in errors} == {ZeroDivisionError}


@pytest.mark.parametrize("options, kind, words", [
    ({"key": "secret"}, bruit.Invalid, "bruit keygen"),
    ({"key": ""}, bruit.Invalid, "bruit keygen"),
    ({"key": []}, bruit.Invalid, "pass None"),
    ({"tags": {"port": 80}}, TypeError, "'port': '80'"),
    ({"tags": {"a": "x" * 600}}, bruit.Invalid, "limit is 512"),
    ({"bind": (HOST, 80)}, bruit.Invalid, "host:port"),
    ({"bind": HOST + ":99999"}, bruit.Invalid, "port"),
    ({"join": HOST + ":x"}, bruit.Invalid, "port"),
    ({"join": NOBODY, "join_timeout": 0.05}, bruit.Timeout, NOBODY),
    ({"watch": "fats"}, bruit.Invalid, "did you mean 'fast'"),
    ({"data_dir": __file__}, bruit.Error, "data_dir wants the name of a directory"),
    ({"data_dir": ""}, bruit.Invalid, "no path"),
    ({"data_dir": "data", "memberlist": True}, bruit.Invalid, "no state"),
    ({"tags": {"a": "b"}, "meta": "c"}, bruit.Invalid, "not both"),
    ({"profile": "fast"}, bruit.Invalid, "lan, local, wan"),
    ({"config": {"probe_intervall": 1}}, bruit.Invalid, "did you mean 'probe_interval'"),
    ({"config": {"probe_timeout": 5}}, bruit.Invalid, "probe_timeout"),
    ({"config": {"owner_grace": None}}, TypeError, "owner_grace must be a number of seconds"),
    ({"config": {"gossip_nodes": -1}}, bruit.Invalid, "whole number"),
])
async def test_a_failed_start_explains_itself_and_closes_everything(options, kind, words):
    await (await member("opens what libuv keeps for the process").start()).close()
    before = os.listdir("/dev/fd")
    with pytest.raises(kind, match=words):
        await member("a", **options).start()
    assert os.listdir("/dev/fd") == before


@pytest.mark.parametrize("mistake, kind, words", [
    (lambda a: a.send("big", bytes(600)), bruit.Invalid, "512"),
    (lambda a: a.send("number", 5), TypeError, "str or bytes"),
    (lambda a: a.query("big", bytes(2000)), bruit.Invalid, "1024"),
    (lambda a: a.query("q", tags={"role": "("}), bruit.Invalid, "regular expression"),
    (lambda a: a.wait(3, timeout=0), TimeoutError, "only 1 of 3"),
    (lambda a: a.wait(3, timeout=float("nan")), bruit.Invalid, "seconds"),
    (lambda a: a.owners("key", 33), bruit.Invalid, "1 to 32"),
    (lambda a: a.set_number("load", float("inf")), bruit.Invalid, "cannot publish"),
    (lambda a: a.kv.put("", "v"), bruit.Invalid, "key"),
    (lambda a: a.kv.put("k", bytes(600_000)), bruit.Invalid, "524,?288"),
    (lambda a: a.start(), RuntimeError, "only once"),
    (lambda a: member("b", bind=a.addr).start(), bruit.Error, "in use"),
    (lambda a: anext(member("b").events()), bruit.Closed, "async with"),
    (lambda a: asyncio.to_thread(asyncio.run, a.wait(2)), RuntimeError, "another event loop"),
])
async def test_a_wrong_call_explains_itself(mistake, kind, words):
    async with member("a") as a:
        with pytest.raises(kind, match=words):
            await mistake(a)
