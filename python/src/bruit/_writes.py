"""The writes of a member that have not ended. The engine decides which must wait; we repeat those when it says so."""
import asyncio
import contextlib
import time
from collections import deque
from dataclasses import dataclass
from typing import Any

from ._convert import Data, to_bytes
from ._errors import Error
from ._ffi import lib
from ._thread import EngineThread

# The negated error, the members and the zones that hold the write, and a sentence if the engine has one.
Outcome = tuple[int, int, int, str]


@dataclass(eq=False, slots=True)
class Write:
    operation: str
    key: bytes
    value: Data
    how: Any
    began_at: float
    done: "asyncio.Future[Outcome | None]"  # None: there was nothing to wait for
    request: int = 0


class Writes:
    def __init__(self, engine: EngineThread, waiting_calls: dict[object, str]) -> None:
        self._engine, self._waiting_calls = engine, waiting_calls
        self._queue: deque[Write] = deque()  # not made yet
        self._made: dict[int, Write] = {}  # by their requests
        self._full_since: float | None = None  # the first of the queue waits for room, and new writes stand behind it

    async def write(self, operation: str, key: Data, value: Data, how: Any, began_at: float) -> Outcome | None:
        write = Write(operation, to_bytes(key), value, how, began_at, asyncio.get_running_loop().create_future())
        is_behind = bool(self._queue) and not self._may_overtake(write)
        if (is_behind and self._full_since is not None) or not self._make(write, is_behind):
            self._queue.append(write)
            self._waiting_calls[write] = "writes"
        elif write.done.done():
            outcome = write.done.result()
            await asyncio.sleep(0)  # a loop of writes must not starve other tasks
            return outcome
        try:
            return await write.done
        except asyncio.CancelledError:
            self._waiting_calls.pop(write, None)
            if self._made.pop(write.request, None) is not None:
                with contextlib.suppress(Error):  # the member has ended meanwhile
                    self._engine.call("forget write", number=write.request)
            raise

    def _may_overtake(self, write: Write) -> bool:
        """The queue waits for other members. A write that needs none waits only for earlier writes of its key."""
        return ((write.how.ack == 1 or write.how.lifetime == lib.BRUIT_KV_OWNED) and
                all(earlier.key != write.key for earlier in self._queue))

    def _make(self, write: Write, is_behind: bool) -> bool:
        """Returns False if the write must wait. The time in which others have stood before it does not count.

        `is_behind` says that earlier writes wait for the sync. If that has just come, this one must not overtake them.
        """
        now = time.monotonic()
        waited = now - max(write.began_at, self._full_since or 0)
        try:
            request, is_synced = self._engine.call(write.operation, write.key, write.value, real=waited,
                                                   number=is_behind, options=write.how)
        except Exception as error:  # also a value of the wrong type: its own task must get that
            write.done.set_exception(error)
            return True
        if request is None:
            self._full_since = (self._full_since or now) if is_synced else None
        elif request == 0:
            write.done.set_result(None)
        else:
            write.request, self._made[request] = request, write
        return request is not None

    def repeat(self) -> None:
        """Before the sync we try them all, because each has a timeout of its own."""
        waiting: list[Write] = []
        while self._queue and not (waiting and self._full_since is not None):
            write = self._queue.popleft()
            if write.done.done() or self._make(write, bool(waiting)):
                self._waiting_calls.pop(write, None)
                self._full_since = self._full_since and time.monotonic()
            else:
                waiting.append(write)
        self._queue.extendleft(reversed(waiting))
        if not self._queue:
            self._full_since = None

    def finish(self, request: int, outcome: Outcome) -> None:
        write = self._made.pop(request, None)
        if write is not None and not write.done.done():
            write.done.set_result(outcome)

    def close(self, error: Error) -> None:
        for write in [*self._queue, *self._made.values()]:
            self._waiting_calls.pop(write, None)
            if not write.done.done():
                write.done.set_exception(error)
        self._queue.clear()
        self._made.clear()
