"""The asyncio loop that all blocking members share, on a thread in the background."""
import asyncio
import os
import queue
import threading
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator
from typing import Any, TypeVar

from ._inbox import within

T = TypeVar("T")


class BackgroundLoop:
    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        self._lock = threading.RLock()  # a signal handler may call complete() again
        self._loop: asyncio.AbstractEventLoop | None = None

    def complete(self, work: Coroutine[Any, Any, T]) -> T:
        with self._lock:
            if self._loop is None:
                self._loop = asyncio.new_event_loop()
                self._thread = threading.Thread(target=self._loop.run_forever, name="bruit", daemon=True)
                self._thread.start()
        if threading.current_thread() is self._thread:
            work.close()
            raise RuntimeError("a handler of bruit's log cannot wait for a member: use logging.handlers.QueueHandler")
        return complete_on(self._loop, work)

    def call(self, function: Callable[[], T]) -> T:
        async def work() -> T:
            return function()

        return self.complete(work())


def complete_on(loop: asyncio.AbstractEventLoop, work: Coroutine[Any, Any, T]) -> T:
    """Unlike a concurrent future, this holds no lock that would stop the loop while a signal handler runs."""
    started: list[asyncio.Task[T]] = []
    finished: queue.SimpleQueue[asyncio.Task[T]] = queue.SimpleQueue()

    def start_task() -> None:
        started.append(loop.create_task(work))
        started[0].add_done_callback(finished.put)

    try:
        loop.call_soon_threadsafe(start_task)
        task = finished.get()
    except BaseException:  # Ctrl-C
        loop.call_soon_threadsafe(lambda: started and started[0].cancel())
        raise
    return task.result()


background = BackgroundLoop()
os.register_at_fork(after_in_child=background.reset)


class BlockingIterator(Iterator[T]):
    def __init__(self, source: AsyncIterator[T], timeout: float | None) -> None:
        self._source, self._timeout = source, timeout

    def __next__(self) -> T:
        try:
            return background.complete(
                within(self._timeout, self._source.__anext__, lambda: f"nothing has happened for {self._timeout} s"))
        except StopAsyncIteration:
            raise StopIteration from None
