"""Waits for news of one topic, prefix of keys or service; see src/driver/readers/parking.h."""
import asyncio
import contextlib
from collections.abc import Callable
from typing import Any

from ._errors import Closed
from ._ffi import ffi
from ._inbox import Inbox


async def watch_until[T](inbox: Inbox, subject: int, name: bytes, look: Callable[[], T | None],
                         skip_to: Callable[[int], None] | None = None) -> T:
    """Repeats `look` after each change that may concern `name`, until it has a result.

    After each wait, `skip_to` gets the cursor up to which all changes of keys were those of other names.
    """
    reader = ffi.new("struct br_py_reader *")
    reader.ticket = ticket = id(reader)
    while True:
        woken = asyncio.Event()
        inbox.engine.park(reader, subject, name)  # before the look, or a change between the two would wake nobody
        inbox.parked[ticket], has_waited = woken.set, False
        try:
            if (result := look()) is not None:
                return result
            inbox.require_open()
            has_waited = True
            await woken.wait()
        finally:
            del inbox.parked[ticket]
            with contextlib.suppress(Closed):
                inbox.engine.unpark(reader)
            if has_waited and skip_to is not None:
                skip_to(reader.place.cursor)


class Reader:
    """A position in the messages. All tasks that wait on it are woken together, by a message that it may want."""

    def __init__(self, inbox: Inbox, flags: int) -> None:
        self._inbox = inbox
        self._native = ffi.new("struct br_py_reader *")
        self._native.ticket = self._ticket = id(self._native)
        self._native.place.flags = flags
        self._waiters: list[asyncio.Future[None]] = []

    def subscribe(self, name: str, seconds_ago: float) -> None:
        self._inbox.engine.call("subscribe", name, number=int(seconds_ago * 1e9),
                                options=ffi.addressof(self._native, "place"))

    def read(self) -> tuple[Any, ...]:
        """The fields of the next messages, up to a page. No task may be waiting."""
        return self._inbox.engine.read(self._native, False)

    async def read_or_wait(self) -> tuple[Any, ...]:
        """As read(). If there is no message, it waits until there may be one, and returns nothing."""
        inbox = self._inbox
        if rows := inbox.engine.read(self._native, True):
            self.wake()  # the read has unparked the reader, so other tasks must read again too
            return rows
        waiter = asyncio.get_running_loop().create_future()
        self._waiters.append(waiter)
        inbox.parked[self._ticket] = self.wake
        try:
            await waiter
        except BaseException:
            with contextlib.suppress(ValueError):  # it was woken in the same turn of the loop
                self._waiters.remove(waiter)
            if not self._waiters:
                self.release()
            raise
        return ()

    def wake(self) -> None:
        if self._waiters:
            del self._inbox.parked[self._ticket]
            for waiter in self._waiters:
                if not waiter.done():
                    waiter.set_result(None)
            self._waiters.clear()

    def release(self) -> None:
        """Wakes the tasks that wait, and lets the member forget this reader until its next wait."""
        self.wake()
        self._inbox.parked.pop(self._ticket, None)
        with contextlib.suppress(Closed):
            self._inbox.engine.unpark(self._native)
