"""A write without `ack` survives the loss of any one member."""
import asyncio
import os
import signal
import subprocess
import sys

import pytest
from support import HOST, NOBODY, PATIENCE, cluster, member, until

import bruit


async def test_a_job_replaces_the_value_of_the_last_one() -> None:
    async with member("seed") as seed:
        for name in "first", "second":
            job = await member(name, join=seed.addr, join_in_background=True).start()
            await job.kv.put("password", name, timeout=PATIENCE)
            await job.close()
            assert [entry.value for entry in seed.kv.entries("password")] == [name.encode()]


async def test_nothing_is_written_before_the_sync() -> None:
    async with member("job", join=NOBODY, join_in_background=True) as job:
        with pytest.raises(bruit.Unsynced, match="nothing was written.*ack=1.*kv_ack"):
            await job.kv.put("report", "done", timeout=0.05)


@pytest.mark.parametrize("kv_ack", [0, 1])
async def test_a_job_that_has_lost_its_seed_writes_only_with_kv_ack(kv_ack: int) -> None:
    seed = await member("seed").start()
    job = await member("job", join=seed.addr, config={"kv_ack": kv_ack}).start()
    await job.kv.wait_synced(PATIENCE)
    await seed.leave()
    await until(lambda: len(job.alive) == 1)
    [outcome] = await asyncio.gather(job.kv.put("report", "done"), return_exceptions=True)
    assert (type(outcome), job.kv.get("report")) == ((type(None), b"done") if kv_ack else (bruit.Unreachable, None))
    await job.close()


async def test_a_flush_fails_for_a_write_that_only_the_job_holds() -> None:
    seed = await member("seed").start()
    job = await member("job", join=seed.addr).start()
    await job.kv.wait_synced(PATIENCE)
    await seed.leave()
    await until(lambda: len(job.alive) == 1)
    await job.kv.put("report", "done", ack=1)
    with pytest.raises(bruit.Unsent, match="writes: 1"):
        await job.flush(0.5)
    await job.close()


async def test_writes_beyond_the_queue_wait() -> None:
    async with cluster("a", "b") as (a, b):
        await asyncio.gather(*(a.kv.put(str(number), "x", timeout=PATIENCE) for number in range(10_000)))
        assert len(list(b.kv)) == 10_000


async def test_writes_keep_their_order_across_the_sync() -> None:
    async with member("seed") as seed:
        for name in map(str, range(10)):
            async with member(name, join=seed.addr, join_in_background=True) as job:
                writes = []
                was_synced = False
                while not was_synced:
                    was_synced = job.kv.synced
                    writes.append(asyncio.create_task(job.kv.put(name, str(len(writes)), timeout=PATIENCE)))
                    await asyncio.sleep(0)
                await asyncio.gather(*writes)
                assert seed.kv[name] == str(len(writes) - 1).encode()


async def test_a_flush_fails_if_only_the_workers_of_a_pool_are_left() -> None:
    seed = await member("seed").start()
    worker, other = await member("worker", join=seed.addr).start(), await member("other", join=seed.addr).start()
    await worker.wait(3)
    await worker.kv.put("first", "done", timeout=PATIENCE)
    await worker.flush(PATIENCE)
    await seed.leave()
    await until(lambda: len(worker.alive) == 2)
    await worker.kv.put("second", "done", timeout=PATIENCE)
    with pytest.raises(bruit.Unsent, match="only programs on this host"):
        await worker.flush(PATIENCE)
    await asyncio.gather(worker.close(), other.close())


async def test_a_write_that_needs_no_second_member_overtakes_only_other_keys() -> None:
    text = f"import bruit\nwith bruit.BlockingMember('seed', bind='{HOST}:0') as m: print(m.addr, flush=True); input()"
    with subprocess.Popen([sys.executable, "-c", text], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          text=True) as seed:
        assert seed.stdout is not None
        job = member("job", join=seed.stdout.readline().strip(), config={"suspicion_mult": 1000}, watch=False)
        try:
            await (await job.start()).kv.wait_synced(PATIENCE)
            seed.send_signal(signal.SIGSTOP)
            os.waitpid(seed.pid, os.WUNTRACED)
            writes = [asyncio.create_task(job.kv.put(str(number), "old", timeout=PATIENCE)) for number in range(5000)]
            writes.append(asyncio.create_task(job.kv.put(b"4999", "new", ack=1, timeout=PATIENCE)))
            await asyncio.create_task(job.kv.put("other", "new", ack=1, timeout=PATIENCE))
            assert not any(write.done() for write in writes)
            seed.send_signal(signal.SIGCONT)
            await asyncio.gather(*writes)
            assert job.kv["4999"] == b"new"
        finally:
            seed.kill()
            await job.close()


async def test_a_seed_that_is_joined_by_loopback_is_no_worker_of_the_pool() -> None:
    async with member("seed", bind="0.0.0.0:0", advertise=HOST) as seed:
        async with member("job", join="127.0.0.1:" + seed.addr.rpartition(":")[2]) as job:
            await job.kv.put("report", "done", timeout=PATIENCE)
            await job.flush(PATIENCE)
