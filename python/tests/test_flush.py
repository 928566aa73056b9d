"""flush(): another member has what was accepted so far, and the member stays."""
import asyncio
import os
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from support import HOST, NOBODY, PATIENCE, blocking_member, cluster, member, next_event, until

import bruit


def unjoined(folder: Path) -> bruit.Member:
    """It joins when the test writes an address into the file `seeds`."""
    return member("job", join=[NOBODY, f"file://{folder}/seeds"], join_in_background=True)


async def test_a_crash_after_a_flush_loses_nothing() -> None:
    async with cluster("a", "b") as (a, b):
        topic = b.topic("t")
        for round in "12":
            for number in range(50):
                await a.kv.put(f"{round}/{number}", "x" * 20_000, ack=1)
            await a.topic("t").publish(round)
            await a.send(round)
            await a.flush()
            assert len(list(b.kv.items(round))) == 50
        await a.close()
        assert [(await anext(topic)).payload for _ in "12"] == [b"1", b"2"]
        assert [(await next_event(b, bruit.UserEvent)).name for _ in "12"] == ["1", "2"]


async def test_a_flush_with_nothing_to_send_needs_no_time_and_no_join(tmp_path: Path) -> None:
    async with unjoined(tmp_path) as job:
        await job.flush(0)
        await job.flush(None)


async def test_a_flush_waits_for_the_join_and_survives_failure_and_cancellation(tmp_path: Path) -> None:
    async with member("seed") as seed, unjoined(tmp_path) as job:
        await job.kv.put("report", "done", ack=1)
        with pytest.raises(bruit.Unsent, match=r"^no other member has confirmed all that job .*\(writes: 1; .*seeds"):
            await job.flush(0.05)
        cancelled, patient = (asyncio.create_task(job.flush(PATIENCE)) for _ in range(2))
        with pytest.raises(bruit.Unsent, match="writes: 1"):  # the engine now works for those with more time
            await job.flush(0.05)
        cancelled.cancel()
        (tmp_path / "seeds").write_text(seed.addr)
        await patient
        assert seed.kv.get("report") == b"done"


@pytest.mark.parametrize("what", ["messages", "user events"])
async def test_a_flush_covers_calls_that_wait_for_their_turn(what: str) -> None:
    async def send(number: int) -> None:
        await (a.topic("t").publish(bytes(1 << 19)) if what == "messages" else a.send("e", str(number)))

    async with cluster("a", "b", config={"gossip_interval": 0.05}) as (a, b):
        await send(0)
        await a.flush(PATIENCE)
        calls: list[asyncio.Task[None]] = []
        while len(a._inbox.waiting_calls) < 8:  # until the network is behind
            calls += [asyncio.create_task(send(len(calls) + 1 + number)) for number in range(32)]
            await asyncio.sleep(0)
        with pytest.raises(bruit.Unsent, match=f"{what} that wait for their turn: "):
            await a.flush(0)
        await a.flush(PATIENCE)
        assert all(call.done() for call in calls)
        await a.close()
        if what == "messages":
            assert b.topics[0].messages == len(calls) + 1
        else:
            assert {int((await next_event(b, bruit.UserEvent)).payload) for _ in range(len(calls) + 1)} == {
                *range(len(calls) + 1)}


@pytest.mark.parametrize("options", [{"ttl": 600}, {"version": 0, "timeout": PATIENCE}])
async def test_a_flush_covers_a_write_that_waits_for_the_sync(tmp_path: Path, options: dict[str, int]) -> None:
    async with member("seed") as seed, unjoined(tmp_path) as job:
        write = asyncio.create_task(job.kv.put("report", "done", **options))
        with pytest.raises(bruit.Unsent, match="writes that wait for their turn: 1"):
            await job.flush(0)
        (tmp_path / "seeds").write_text(seed.addr)
        await job.flush(PATIENCE)
        assert seed.kv.get("report") == b"done"
        await write


@pytest.mark.parametrize("leaves", [True, False])
async def test_a_stop_ends_a_flush(tmp_path: Path, leaves: bool) -> None:
    job = await unjoined(tmp_path).start()
    await job.kv.put("report", "done", ack=1)
    flush = asyncio.create_task(job.flush(None))
    await until(lambda: job._inbox.flushes)
    await asyncio.gather(job.leave(0.05) if leaves else job.close(), return_exceptions=True)
    with pytest.raises(bruit.Unsent if leaves else bruit.Closed):
        await flush
    with pytest.raises(bruit.Closed):
        await job.flush()


@pytest.mark.parametrize("ack", [1, 2])
async def test_a_flush_looks_beyond_the_workers_of_its_pool(ack: int) -> None:
    """A pool kills them together. But their receipt suffices if the seed hangs."""
    text = f"import bruit\nwith bruit.BlockingMember('seed', bind='{HOST}:0') as m: print(m.addr, flush=True); input()"
    with subprocess.Popen([sys.executable, "-c", text], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          text=True) as seed:
        assert seed.stdout is not None
        options = {"join": seed.stdout.readline().strip(), "config": {"suspicion_mult": 1000}, "watch": False}
        worker, other = await member("worker", **options).start(), await member("other", **options).start()
        try:
            await worker.wait(3)
            await worker.kv.put("warm", "up", ack=3, timeout=PATIENCE)
            seed.send_signal(signal.SIGSTOP)
            os.waitpid(seed.pid, os.WUNTRACED)
            await worker.kv.put("report", "done", ack=ack, timeout=PATIENCE)
            begun = time.monotonic()
            await worker.flush(PATIENCE)
            assert time.monotonic() - begun > 0.9 and other.kv.get("report") == b"done"
            seed.send_signal(signal.SIGCONT)
            await worker.flush(PATIENCE)
            await worker.flush(0)
        finally:
            seed.kill()
            await asyncio.gather(worker.close(), other.close())


def test_each_thread_gets_its_own_writes_flushed() -> None:
    def write(number: int) -> bytes | None:
        a.kv.put(str(number), "x", ack=1)
        a.flush(PATIENCE)
        return b.kv.get(str(number))

    with ThreadPoolExecutor(8) as pool, blocking_member("b") as b, blocking_member("a", join=b.addr) as a:
        assert list(pool.map(write, range(200))) == [b"x"] * 200


async def test_events_from_before_the_join_arrive_once_everywhere(tmp_path: Path) -> None:
    async def heard(reader: bruit.Member, last: str) -> list[str]:
        names: list[str] = []
        while last not in names:
            names.append((await next_event(reader, bruit.UserEvent)).name)
        return [name for name in names if name != "earlier"]

    names = [str(number) for number in range(300)]
    async with member("first") as first, unjoined(tmp_path) as job:
        for _ in range(5):
            await first.send("earlier")
        async with member("second", join=first.addr) as second:
            begun = time.monotonic()
            for name in names:
                await job.send(name)
            assert await heard(job, names[-1]) == names
            assert time.monotonic() - begun < 10  # no send has waited for the join
            (tmp_path / "seeds").write_text(first.addr)
            await job.flush(PATIENCE)
            await job.send("end")
            assert await heard(job, "end") == ["end"]
            for other in first, second:
                assert sorted(await heard(other, "end")) == sorted([*names, "end"])
