"""The asyncio loop that all blocking members share, on a thread in the background."""
import asyncio
import os
from collections import deque
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator
from typing import Any

from ._inbox import within
from ._queues import take_first
from ._unpatched import Handover, RLock, original, start_thread, thread_id


class BackgroundLoop:
    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        self._lock = RLock()  # a signal handler may call complete() again
        self._loop: asyncio.AbstractEventLoop | None = None
        self._thread_id: int | None = None

    def _run(self, loop: asyncio.AbstractEventLoop) -> None:
        self._thread_id = thread_id()
        loop.run_forever()

    def _start(self) -> asyncio.AbstractEventLoop:
        with self._lock:
            if self._loop is None:
                loop = self._loop = asyncio.SelectorEventLoop(original("selectors", "DefaultSelector")())
                start_thread(lambda: self._run(loop))
            return self._loop

    def complete[T](self, work: Coroutine[Any, Any, T]) -> T:
        loop = self._loop or self._start()  # later calls take no lock, which an interruption could leave locked
        if thread_id() == self._thread_id:
            work.close()
            raise RuntimeError("a handler of bruit's log cannot wait for a member: use logging.handlers.QueueHandler")
        return complete_on(loop, work)

    def submit[T](self, work: Coroutine[Any, Any, T]) -> asyncio.Future[T]:
        """As complete(), for a coroutine on another loop."""
        return asyncio.wrap_future(asyncio.run_coroutine_threadsafe(work, self._loop or self._start()))

    def call[T](self, function: Callable[[], T]) -> T:
        async def work() -> T:
            return function()

        return self.complete(work())


def complete_on[T](loop: asyncio.AbstractEventLoop, work: Coroutine[Any, Any, T]) -> T:
    started: list[asyncio.Task[T]] = []
    finished: Handover[asyncio.Task[T]] = Handover()

    def start_task() -> None:
        started.append(loop.create_task(work))
        started[0].add_done_callback(finished.give)

    try:
        loop.call_soon_threadsafe(start_task)
        task = finished.take()
    except BaseException:  # Ctrl-C, or the end of a greenlet
        loop.call_soon_threadsafe(lambda: started and started[0].cancel())
        raise
    return task.result()


background = BackgroundLoop()
os.register_at_fork(after_in_child=background.reset)


class BlockingIterator[T](Iterator[T]):
    """Ctrl-C or gevent.Timeout may interrupt a wait just as its item arrives. The next call gets that item."""

    def __init__(self, source: AsyncIterator[T], timeout: float | None) -> None:
        self._source, self._timeout = source, timeout
        self._arrived: deque[T | Exception] = deque()
        self._is_fetching = False  # stays true after an interruption, since the loop may still add to `_arrived`

    async def _fetch(self) -> None:
        if not self._arrived:
            try:
                self._arrived.append(await self._source.__anext__())
            except Exception as error:
                self._arrived.append(error)

    def __next__(self) -> T:
        while True:
            try:
                is_error, item = take_first(self._arrived, lambda first: (isinstance(first, Exception), first))
                break
            except IndexError:
                self._is_fetching = True
            background.complete(
                within(self._timeout, self._fetch, lambda: f"nothing has happened for {self._timeout} s"))
            self._is_fetching = False
        if not is_error:
            return item  # type: ignore[return-value]  # cast() would be a call
        assert isinstance(item, Exception)
        raise StopIteration if isinstance(item, StopAsyncIteration) else item
