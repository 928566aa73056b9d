"""What the tests share. All traffic stays on loopback."""
import asyncio
import contextlib
import time

import bruit

HOST = "127.61.0.1"
NOBODY = "127.61.0.2:9"
PATIENCE = 60  # only ends a test that hangs
OPTIONS = {"bind": HOST + ":0", "join_timeout": PATIENCE, "config": {"gossip_interval": 0.01}}
QUICK_PROBES = {"gossip_interval": 0.01, "probe_interval": 0.1, "probe_timeout": 0.05}


def member(name, **options):
    return bruit.Member(name, **OPTIONS | options)


def blocking_member(name, **options):
    return bruit.BlockingMember(name, **OPTIONS | options)


@contextlib.asynccontextmanager
async def cluster(*names, **options):
    """All join the first. If it got a ping from a stranger, it would join that one, and be unsynced meanwhile."""
    async with contextlib.AsyncExitStack() as stack:
        members = []
        for name in names:
            members.append(await member(name, join=[each.addr for each in members[:1]], **options).start())
            stack.push_async_callback(members[-1].close)
        for each in members:
            await each.wait(len(names))
        yield members


async def next_event(reader, kind):
    async for event in reader.events():
        if isinstance(event, kind):
            return event


async def until(condition):
    while not condition():
        await asyncio.sleep(0.01)


def wait_until(condition):
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.02)
