"""Threads, locks and queues of the operating system, also in a program that gevent has patched, or patches later.

gevent replaces threads with greenlets that share one thread. The loop of the blocking members cannot be one of those:
all greenlets would see a running asyncio loop, and Django, for one, then refuses its database.
"""
import importlib
import sys
from collections.abc import Callable
from typing import Any


def original(module: str, name: str) -> Any:
    """What the standard library has under this name without gevent's patches."""
    monkey = sys.modules.get("gevent.monkey")
    return getattr(importlib.import_module(module), name) if monkey is None else monkey.get_original(module, name)


RLock = original("_thread", "RLock")
SimpleQueue = original("queue", "SimpleQueue")
thread_id = original("_thread", "get_ident")
start_new_thread = original("_thread", "start_new_thread")


class Handover[T]:
    """Brings one value from any thread to the caller that has made it. Under gevent, other greenlets run meanwhile.

    Unlike a concurrent future, it holds no lock that would stop the giver while a signal handler interrupts the taker.
    """

    def __init__(self) -> None:
        self._values = SimpleQueue()
        self._hub = cooperative_hub()
        if self._hub is not None:
            self._arrived = importlib.import_module("gevent.event").Event()

    def give(self, value: T) -> None:
        self._values.put(value)
        if self._hub is not None:
            self._hub.loop.run_callback_threadsafe(self._arrived.set)

    def take(self) -> T:
        if self._hub is not None:
            # gevent does not know of the other thread. Without a watcher it would report a wait without an end.
            with self._hub.loop.async_() as watcher:
                watcher.start(lambda: None)
                try:
                    self._arrived.wait()
                finally:
                    watcher.stop()
        value: T = self._values.get()
        return value


def cooperative_hub() -> Any:
    """The hub of gevent to which a wait must yield, or None. The hub itself, which may run a signal handler, cannot."""
    monkey = sys.modules.get("gevent.monkey")
    if monkey is None or not monkey.is_anything_patched():
        return None
    gevent = sys.modules["gevent"]
    return None if gevent.getcurrent() is gevent.get_hub() else gevent.get_hub()


def start_thread(work: Callable[[], object]) -> None:
    """The end of the program does not wait for this thread. Raises RuntimeError if that end has begun."""
    start_new_thread(work, ())
