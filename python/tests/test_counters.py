"""Member.counters."""
import asyncio
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest
from support import HOST, NOBODY, PATIENCE, blocking_member, cluster, member, until, wait_until

import bruit

HOUR = 3600


async def test_members_sum_their_adds_and_a_reset_takes_them_back():
    async with cluster("a", "b") as (a, b):
        await b.kv.wait_synced()
        assert (a.counters.get("views"), a.counters.ttl("views"), a.counters.list()) == (0, None, {})
        assert [a.counters.add("views", n, ttl=HOUR) for n in (1, 2**40, -2**40, -3)] == [1, 2**40 + 1, 1, -2]
        await until(lambda: b.counters.get("views") == -2)
        assert b.counters.add("views", 9, ttl=5 * HOUR) == 7
        assert 0 < b.counters.ttl("views") < HOUR + 1
        await until(lambda: a.counters.get("views") == 7)
        assert (list(a.kv), a.kv.get("views")) == ([], None)

        await a.counters.reset("views")
        assert (a.counters.get("views"), b.counters.get("views")) == (0, 0)
        assert b.counters.add("views", ttl=HOUR) == 1
        await a.counters.reset("none")


async def test_a_counter_ends_and_begins_anew():
    async with member("a") as a:
        assert a.counters.add("short", 5, ttl=0.05) == 5
        await until(lambda: a.counters.ttl("short") is None)
        assert a.counters.add("short", ttl=HOUR) == 1


async def test_a_list_has_all_counters_of_its_prefix_in_order():
    async with member("a") as a:
        wanted = {f"long/{number:04}/{'ü' * 150}": number for number in range(1000)}  # more than a page
        for name, count in [*reversed(wanted.items()), ("lone", 1), ("other", 1)]:
            a.counters.add(name, count, ttl=HOUR)
        assert list(a.counters.list("long/").items()) == list(wanted.items())
        assert len(a.counters.list()) == 1002


async def test_an_add_does_not_wait_for_the_seeds_but_a_read_does():
    async with cluster("seed") as [seed]:
        seed.counters.add("views", 10, ttl=HOUR)
        await seed.flush()
        async with member("late", join=NOBODY, join_in_background=True) as late:
            assert late.counters.add("views", ttl=HOUR) == 1
            for read in late.counters.get, late.counters.ttl, late.counters.list:
                with pytest.raises(bruit.Unsynced):
                    read("views")
            with pytest.raises(bruit.Unsynced):
                await late.counters.reset("views", timeout=0.01)
            await late.join(seed.addr)
            await until(lambda: late.kv.synced and late.counters.get("views") == seed.counters.get("views") == 11)


@pytest.mark.parametrize("arguments, ttl, kind, words", [
    (("", 1), 1, bruit.Invalid, "1 to 400 bytes"), (("x" * 401, 1), 1, bruit.Invalid, "1 to 400 bytes"),
    (("a\0b", 1), 1, bruit.Invalid, "zero byte"), (("a", 1), 0, bruit.Invalid, "1 ms to 5 years"),
    (("a", 1), -1, bruit.Invalid, "seconds"), (("a", 1), None, TypeError, "seconds"),
    (("a", 1.5), 1, TypeError, "integer"), (("a", 2**63), 1, bruit.Invalid, "64-bit"),
    (("highest", 1), 1, bruit.Invalid, "64-bit"), ((7, 1), 1, TypeError, "str or bytes"),
])
def test_a_wrong_add_says_why_and_changes_nothing(arguments, ttl, kind, words):
    with blocking_member("a") as a:
        a.counters.add("highest", 2**63 - 1, ttl=HOUR)
        with pytest.raises(kind, match=words):
            a.counters.add(*arguments, ttl=ttl)
        assert a.counters.list() == {"highest": 2**63 - 1}


def test_a_member_that_cannot_count_says_why():
    with blocking_member("plain", memberlist=True) as plain, pytest.raises(bruit.Error, match="memberlist=True"):
        plain.counters.add("views", ttl=HOUR)
    with pytest.raises(bruit.Closed, match="has stopped"):
        plain.counters.add("views", ttl=HOUR)


async def test_counters_leave_room_for_keys():
    async with member("a", config={"kv_memory": 64 << 10}) as a:
        with pytest.raises(bruit.Error, match="raise kv_memory") as refusal:
            for number in range(10_000):
                a.counters.add(f"{number}", ttl=HOUR)
        assert refusal.value.code == "BRUIT_EFULL"
        assert a.counters.add("0", ttl=HOUR) == 2
        await a.kv.put("key", bytes(32 << 10))


def test_threads_lose_no_add():
    with blocking_member("a") as a, blocking_member("b", join=a.addr) as b, ThreadPoolExecutor(8) as pool:
        counts = pool.map(lambda _: [a.counters.add("views", ttl=HOUR) for _ in range(1000)], range(8))
        assert sorted(count for some in counts for count in some) == list(range(1, 8001))
        wait_until(lambda: b.counters.get("views") == 8000)
        b.counters.reset("views")
        assert a.counters.get("views") == 0


@pytest.mark.parametrize("ending", ["", "job.leave()", "job.flush(); os._exit(0)"])
async def test_a_job_that_ends_at_once_loses_no_add(ending):
    async with cluster("seed") as [seed]:
        program = (f"import bruit, os\njob = bruit.BlockingMember('job', bind='{HOST}:0', join='{seed.addr}').start()\n"
                   f"for n in range(1000): job.counters.add(str(n % 200), ttl={HOUR})\n{ending}")
        await asyncio.to_thread(subprocess.run, [sys.executable, "-c", program], check=True, timeout=PATIENCE)
        assert sum(seed.counters.list().values()) == 1000
