"""Many members at once, and many one after the other."""
import asyncio
import ctypes
import gc
import logging
import os
import resource
import sys

import pytest
from support import member


async def test_a_hundred_members_see_each_other():
    _, limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(limit, 4096), limit))
    seed = await member("m0", config={}).start()
    members = [seed] + [member(f"m{number}", join=seed.addr, config={}) for number in range(1, 100)]
    try:
        await asyncio.gather(*(each.start() for each in members[1:]))
        await asyncio.gather(*(each.wait(100) for each in members))
        assert {len(each.members) for each in members} == {100}
    finally:
        await asyncio.gather(*(each.close() for each in members))


def resources():
    class Mallinfo(ctypes.Structure):
        _fields_ = [("sizes", ctypes.c_size_t * 10)]

    gc.collect()
    mallinfo = getattr(ctypes.CDLL(None), "mallinfo2", None) or pytest.skip("needs glibc 2.33")
    mallinfo.restype = Mallinfo
    sizes = mallinfo().sizes
    return {"heap bytes": sizes[4] + sizes[7], "python blocks": sys.getallocatedblocks(),
            "descriptors": len(os.listdir("/dev/fd")), "threads": len(os.listdir("/proc/self/task"))}


async def start_and_stop(count):
    for number in range(count):
        async with member("a", tags={"role": "web"}, key=bytes(16) if number % 10 == 0 else None) as a:
            await a.kv.put("color", "red")
            await a.send("never read")


@pytest.mark.parametrize("count", [300, pytest.param(10_000, marks=pytest.mark.long)])
def test_starts_and_stops_leak_nothing(count, monkeypatch):
    monkeypatch.setattr(logging.getLogger("bruit"), "propagate", False)  # pytest would keep the warning of each stop
    asyncio.run(start_and_stop(100))
    before = resources()
    asyncio.run(start_and_stop(count))
    growth = {name: value - before[name] for name, value in resources().items()}
    print(count, "starts:", growth)
    # The allowances are constant, for caches and for a thread that is still ending.
    assert growth["descriptors"] <= 0
    assert growth["threads"] <= 2
    assert growth["python blocks"] < 300
    assert growth["heap bytes"] < 100_000
