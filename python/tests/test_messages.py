"""Topics and direct messages."""
import asyncio
import contextlib
import os
import sys
import threading

import pytest
from support import PATIENCE, blocking_member, cluster, member, until

import bruit

MIB = 2**20


async def take(reader, count):
    return [await anext(reader) for _ in range(count)]


async def test_every_reader_gets_its_topics_in_order():
    async with cluster("a", "b") as (a, b):
        own, exact, below = a.topic("cache"), b.topic("cache"), b.subscribe("cache")
        await a.topic("cache/other").publish("")
        await a.topic("chat").publish("hello")
        payloads = [b"%d" % number for number in range(300)]
        await asyncio.gather(*map(own.publish, payloads))
        for reader in own, exact:
            assert await take(reader, 300) == [bruit.Message("cache", payload, "a") for payload in payloads]
        assert bruit.Message("cache/other", b"", "a") in await take(below, 301)
        assert (await anext(b.topic("chat", replay=True))).payload == b"hello"
        assert [(each.name, each.messages) for each in b.topics] == [("cache", 300), ("cache/other", 1), ("chat", 1)]
        waiting = asyncio.ensure_future(anext(below, "ended"))
        await asyncio.sleep(0.01)
        below.close()
        assert await waiting == "ended"
    assert [each async for each in exact] == []


async def test_messages_on_a_new_topic_leave_before_a_close():
    async with cluster("a", "b") as (a, b):
        reader, topic = b.topic("prices"), a.topic("prices")
        for _ in range(20):
            await topic.publish("result")
        await a.close()
        assert await take(reader, 20) == [bruit.Message("prices", b"result", "a")] * 20


async def test_a_new_member_reads_older_messages_only_on_request():
    async with member("a") as a:
        for payload in "old", "newest":
            await a.topic("commands").publish(payload)
        await asyncio.sleep(0.5)
        b = member("b")
        plain, newest = b.topic("commands"), b.topic("commands", newest=True)
        async with b:
            await b.join(a.addr)
            message = await anext(newest)
            assert message.payload == b"newest" and message.age > 0.4
            await a.topic("commands").publish("later")
            assert (await anext(plain)).payload == b"later"


async def test_a_fast_publisher_waits_and_a_slow_reader_learns_of_its_loss():
    b = member("b")
    slow_readers = [b.topic("large")]
    async with member("a") as a, b:
        await b.join(a.addr)
        topic, prompt = a.topic("large"), b.topic("large")
        slow_readers += b.topic("large"), b.topic("large", replay=True)
        payloads = [bytes([number]) * 8 * MIB for number in range(5)]
        publishing = asyncio.gather(*map(topic.publish, payloads))
        assert [each.payload for each in await take(prompt, 5)] == payloads
        await publishing
        for slow in slow_readers:
            assert await anext(slow) == bruit.Lost(0, reason="overrun")
            assert (await anext(slow)).payload in payloads[1:]


@pytest.mark.parametrize("kind", [asyncio.CancelledError, BaseException])
async def test_a_check_that_raises_no_ordinary_exception_holds_nothing_up(caplog, kind):
    async def check(message):
        if message.payload == b"first":
            raise kind
        return True

    b = member("b")
    checked = b.topic("tx", check=check)
    async with member("a") as a, b:
        await b.join(a.addr)
        for payload in "first", "second":
            await a.topic("tx").publish(payload)
        assert await asyncio.wait_for(anext(checked), 30) == bruit.Lost(1, "tx", "a", "ignored")
        assert (await anext(checked)).payload == b"second"
        assert "the check of the topic" in caplog.text


async def test_busy_checks_of_a_topic_do_not_hold_up_one_with_a_longer_name():
    running = []

    async def never(message):
        running.append(message)
        await asyncio.Event().wait()

    b = member("b")
    b.topic("room1", check=never)
    other = b.topic("room10")
    async with member("a") as a, b:
        b.subscribe("room1", check=never).close()
        await b.join(a.addr)
        for _ in range(65):
            await a.topic("room1").publish("waits")
        await until(lambda: len(running) == 64)
        await a.topic("room10").publish("passes")
        assert (await asyncio.wait_for(anext(other), PATIENCE)).payload == b"passes"


@pytest.mark.parametrize("swallowed", [(), asyncio.CancelledError])
async def test_the_check_of_a_closed_subscription_has_no_say_and_keeps_no_place(swallowed):
    running = []

    async def never(message):
        running.append(message)
        with contextlib.suppress(swallowed):
            await asyncio.Event().wait()
        return False

    b = member("b")
    gone, other = b.topic("room", check=never), b.topic("room", check=lambda message: message.payload != b"bad")
    async with member("a") as a, b:
        await b.join(a.addr)
        for payload in ["good"] * 64 + ["bad"]:
            await a.topic("room").publish(payload)
        await until(lambda: len(running) == 64)
        gone.close()
        items = [await asyncio.wait_for(anext(other), PATIENCE) for _ in range(65)]
        assert [item.payload for item in items[:64]] == [b"good"] * 64
        assert (items[64], len(running)) == (bruit.Lost(1, "room", "a", "ignored"), 64)


async def test_a_check_that_takes_the_place_of_a_closed_one_judges_its_messages():
    running = []

    async def never(message):
        running.append(message)
        await asyncio.Event().wait()

    b = member("b")
    gone, reader = b.topic("room", check=never), b.topic("room")
    async with member("a") as a, b:
        await b.join(a.addr)
        await a.topic("room").publish("bad")
        await until(lambda: running)
        successor = b.topic("room", check=lambda message: message.payload != b"bad")
        gone.close()
        await a.topic("room").publish("good")
        assert await asyncio.wait_for(anext(reader), PATIENCE) == bruit.Lost(1, "room", "a", "ignored")
        successor.close()


async def test_a_check_decides_what_is_read(caplog):
    async def check(message):
        await asyncio.sleep(0.01 if message.payload == b"slow" else 0)
        return {b"slow": True, b"bad": False, b"forged": "reject", b"forgotten": None, b"good": True}[message.payload]

    b = member("b")
    checked, other = b.topic("tx", check=check), b.topic("tx2")
    async with member("a") as a, b:
        await b.join(a.addr)
        for payload in "slow", "bad", "forged", "forgotten", "raises", "good":
            await a.topic("tx").publish(payload)
        await a.topic("tx2").publish("bad")
        assert (await anext(checked)).payload == b"slow"
        lost = 0
        while isinstance(last := await anext(checked), bruit.Lost):
            assert (last.topic, last.publisher, last.reason) == ("tx", "a", "ignored")
            lost += last.count
        assert (lost, last.payload) == (4, b"good")
        assert (await anext(other)).payload == b"bad"
        assert sum("the check of the topic" in record.message for record in caplog.records) == 2
        checked.close()
        unchecked = b.topic("tx")
        await a.topic("tx").publish("bad")
        assert (await anext(unchecked)).payload == b"bad"


async def test_a_message_meets_its_checks_in_order_and_costs_nothing_for_the_others():
    ran, calls = [], []

    def check(name):
        return lambda message: ran.append(name) is None

    async with cluster("a", "b") as (a, b):
        own = b.topic("room/1", check=check("own"))
        b.subscribe("", check=check("all"))
        b.subscribe("room/1", check=check("below"))
        b.topic("room/1", check=check("closed")).close()
        for number in range(300):
            b.topic(f"hall/{number % 5}" if number % 2 else "room", check=check("other"))
        sys.setprofile(lambda frame, event, _: calls.append(frame.f_code.co_filename) if event == "call" else None)
        try:
            await a.topic("room/1").publish("")
            await anext(own)
        finally:
            sys.setprofile(None)
        assert ran == ["own", "all", "below"]
        assert sum(name.endswith("_topics.py") for name in calls) < 150


async def serve(listener, heard):
    async for message in listener:
        match message:
            case bruit.Request(b"fail"):
                message.fail("no such {key}")
            case bruit.Request(b"hang"):
                pass
            case bruit.Request(payload, source):
                message.respond(payload + source.encode())
            case _:
                heard.append(message)


async def test_direct_messages_arrive_or_the_sender_learns_why_not():
    async with cluster("a", "b") as (a, b):
        with pytest.raises(bruit.Refused, match="listen"):
            await a.direct.send("b", "early", timeout=PATIENCE)
        heard, large = [], os.urandom(MIB)
        server = asyncio.ensure_future(serve(b.direct.listen(), heard))
        await asyncio.gather(*(a.direct.send("b", b"%d" % number, timeout=PATIENCE) for number in range(100)))
        assert heard == [bruit.DirectMessage(b"%d" % number, "a") for number in range(100)]
        assert heard[0].addr == a.addr
        assert await a.direct.request("b", large, timeout=PATIENCE) == large + b"a"
        assert await b.direct.request("b", "to ", timeout=PATIENCE) == b"to b"
        with pytest.raises(bruit.RemoteError, match="^no such {key}$"):
            await a.direct.request("b", "fail", timeout=PATIENCE)
        with pytest.raises(bruit.Timeout, match="'b'"):
            await a.direct.request("b", "hang", timeout=0.05)
        await b.close()
        await server
        await until(lambda: len(a.alive) == 1)
        with pytest.raises(bruit.Unreachable, match="'b'"):
            await a.direct.send("b", "late")


async def test_sends_beyond_the_limit_wait_for_their_turn():
    async with member("a") as a:
        listener = a.direct.listen()
        sends = asyncio.gather(*(a.direct.send("a", bytes([n]) * 8 * MIB, timeout=PATIENCE) for n in range(5)))
        assert [each.payload[0] for each in await take(listener, 5)] == [0, 1, 2, 3, 4]
        await sends
        listener.close()
        with pytest.raises(bruit.Refused):
            await a.direct.send("a", "closed")


def test_threads_publish_check_and_answer():
    with blocking_member("a") as a, blocking_member("b", join=a.addr) as b:
        a.wait(2, PATIENCE)
        topic = b.topic("t", check=lambda message: b.direct.request("a", message.payload) == b"yes", timeout=PATIENCE)
        listener = a.direct.listen()
        server = threading.Thread(target=lambda: [request.respond(request.payload) for request in listener])
        server.start()
        try:
            for payload in "no", "yes":
                a.topic("t").publish(payload)
            assert [next(topic), next(topic)] == [bruit.Lost(1, "t", "a", "ignored"), bruit.Message("t", b"yes", "a")]
        finally:
            listener.close()
            server.join()


@pytest.mark.parametrize("mistake, kind, words", [
    (lambda a: a.broadcast("x"), bruit.Error, "without memberlist=True"),
    (lambda a: a.topic(""), bruit.Invalid, "empty"),
    (lambda a: a.topic("x" * 256), bruit.Invalid, "255"),
    (lambda a: a.topic("t", check=True), TypeError, "function"),
    (lambda a: a.topic("t").publish(bytes(8 * MIB + 1)), bruit.Invalid, "8 MiB|8,?388,?608"),
    (lambda a: a.topic("t").publish({}), TypeError, "json"),
    (lambda a: member("b").topic("t").publish(""), bruit.Closed, "async with"),
    (lambda a: a.direct.send("a", bytes(8 * MIB + 1)), bruit.Invalid, "8388608"),
    (lambda a: a.direct.send("a", "x", timeout=0), bruit.Invalid, "above 0"),
    (lambda a: a.direct.request("nobody"), bruit.Unreachable, "no live member has the name 'nobody'"),
])
async def test_a_wrong_call_explains_itself(mistake, kind, words):
    async with member("a") as a:
        with pytest.raises(kind, match=words):
            await mistake(a)


async def test_a_send_ends_at_its_own_timeout_behind_longer_ones():
    async with cluster("a", "b") as (a, b):
        b.direct.listen()
        large = [asyncio.ensure_future(a.direct.send("b", bytes(7 * MIB), timeout=10 * PATIENCE)) for _ in range(4)]
        await asyncio.sleep(0)
        with pytest.raises(bruit.Timeout, match="could not be sent"):
            await a.direct.send("b", b"x", timeout=0.1)
        assert not any(send.done() for send in large)
        for send in large:
            send.cancel()
        await asyncio.gather(*large, return_exceptions=True)


async def test_a_message_wakes_only_its_own_readers(monkeypatch):
    async with member("a", config={"topic_memory": 65536}) as a:
        readers = {name: a.topic(name) for name in ["room/1", "room/12", *(f"idle/{i}" for i in range(100))]}
        readers |= {"room/": a.subscribe("room/"), "room/1*": a.subscribe("room/1"), "room/2*": a.subscribe("room/2")}
        waiting = {name: asyncio.ensure_future(anext(reader)) for name, reader in readers.items()}
        await until(lambda: len(a._inbox.parked) == len(readers))
        reads, read = [], a._engine.read
        monkeypatch.setattr(a._engine, "read", lambda *arguments: reads.append(arguments) or read(*arguments))
        await a.topic("room/12").publish("hello")
        for name in "room/12", "room/", "room/1*":
            assert (await waiting.pop(name)).topic == "room/12"
        assert len(reads) == 3

        # These push each other out of the member's memory, but the waiting readers have missed nothing.
        for _ in range(300):
            await a.topic("other").publish(bytes(1000))
        await a.topic("room/1").publish("later")
        assert (await waiting.pop("room/1")).payload == b"later"
        assert not any(task.done() for task in waiting.values())
    assert {type(task.exception()) for task in waiting.values()} == {StopAsyncIteration}


async def test_a_reader_of_all_topics_can_wait():
    async with member("a") as a:
        reader = a.subscribe("")
        for topic in "first", "second":
            waiting = asyncio.ensure_future(anext(reader))
            await until(lambda: a._inbox.parked)
            await a.topic(topic).publish("hello")
            assert (await waiting).topic == topic


async def test_tasks_share_a_subscription_and_a_cancelled_wait_loses_nothing():
    async with member("a") as a:
        with a.topic("t") as topic:
            tasks = [asyncio.ensure_future(anext(topic)) for _ in range(4)]
            await until(lambda: a._inbox.parked)
            tasks.pop(0).cancel()
            for payload in "123":
                await topic.publish(payload)
            assert sorted(each.payload for each in await asyncio.gather(*tasks)) == [b"1", b"2", b"3"]
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(anext(topic), 0.01)
            assert not a._inbox.parked and topic._reader._native.parked == bruit._ffi.ffi.NULL
            await topic.publish("4")
            assert (await anext(topic)).payload == b"4"
        assert await anext(topic, "closed") == "closed"


async def test_a_busy_topic_lets_other_tasks_run():
    async with member("a") as a:
        topic, other = a.topic("t"), asyncio.ensure_future(asyncio.sleep(0))
        for _ in range(200):
            await topic.publish("")
        assert other.done()
        other = asyncio.ensure_future(asyncio.sleep(0))
        await take(topic, 200)
        assert other.done()
