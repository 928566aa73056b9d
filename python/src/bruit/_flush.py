"""The flush of a member that stays: first the calls that wait in Python, then the engine's own flush."""
import asyncio
import time
from collections import Counter

from ._convert import SECONDS_MAX, to_nanoseconds
from ._errors import Unsent
from ._inbox import Inbox

POLL_PAUSE = 0.005
# The engine ends a flush at the caller's timeout, unless it works for another caller who has more time.
GRACE = 0.1


async def flush(inbox: Inbox, timeout: float | None) -> None:
    deadline = time.monotonic() + to_nanoseconds("timeout", SECONDS_MAX if timeout is None else timeout) / 1e9
    inbox.require_open()
    await asyncio.sleep(0)  # a task that the caller has just created to write or publish comes first
    waiting = await await_earlier_calls(inbox, deadline)
    remains = await flush_engine(inbox, max(0, deadline - time.monotonic()))
    if waiting or remains:
        parts = [remains, *(f"{what} that wait for their turn: {count}" for what, count in waiting.items())]
        raise Unsent(f"no other member has confirmed all that {inbox.engine.name} has accepted "
                     f"({'; '.join(filter(None, parts))})")


async def await_earlier_calls(inbox: Inbox, deadline: float) -> Counter[str]:
    """Counts those that still wait at the deadline. Later calls do not count, or a busy program could never flush."""
    earlier = list(inbox.waiting_calls)
    while earlier and time.monotonic() < deadline:
        if earlier[-1] in inbox.waiting_calls:
            await asyncio.sleep(POLL_PAUSE)
        else:
            earlier.pop()
    return Counter(filter(None, map(inbox.waiting_calls.get, earlier)))


async def flush_engine(inbox: Inbox, seconds: float) -> str:
    """Returns what is unsent. If the caller is cancelled, the engine goes on, because others may share its flush."""
    inbox.require_open()
    request, is_running = inbox.engine.call("flush", number=round(seconds * 1e9))
    done: asyncio.Future[str | None] = asyncio.get_running_loop().create_future()
    inbox.flushes[done] = request
    try:
        await asyncio.wait([done], timeout=seconds + GRACE if is_running else None)
    finally:
        inbox.flushes.pop(done, None)
    if done.done() and (remains := done.result()) is not None:
        return remains
    inbox.require_open()
    return inbox.engine.remains() or "the time is up"
