"""A position in the messages that a member keeps, and the wait for the next one; see python/native/parking.h."""
import asyncio
import contextlib
from typing import Any

from ._errors import Closed
from ._ffi import ffi
from ._inbox import Inbox


class Reader:
    """All tasks that wait on it are woken together, and only by a message that it may want."""

    def __init__(self, inbox: Inbox, flags: int) -> None:
        self._inbox = inbox
        self._native = ffi.new("struct br_py_reader *")
        self._native.ticket = self._ticket = id(self._native)
        self._native.place.flags = flags
        self._waiters: list[asyncio.Future[None]] = []

    def subscribe(self, name: str, seconds_ago: float) -> None:
        self._inbox.engine.call("subscribe", name, number=int(seconds_ago * 1e9),
                                options=ffi.addressof(self._native, "place"), is_read=True)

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
