"""Runs blocking functions for coroutines, one after the other, on a thread of their own."""
import asyncio
import contextlib
import functools
import weakref
from collections.abc import Callable
from typing import Any

from ._unpatched import SimpleQueue, start_thread


class Worker:
    """As a ThreadPoolExecutor with one thread, which stays a real one under gevent. It ends when it is dropped."""

    def __init__(self) -> None:
        self._jobs = SimpleQueue()
        start_thread(functools.partial(run_jobs, self._jobs))
        weakref.finalize(self, self._jobs.put, None).atexit = False

    def run[T](self, function: Callable[[], T]) -> asyncio.Future[T]:
        future: asyncio.Future[T] = asyncio.get_running_loop().create_future()
        self._jobs.put(functools.partial(run_job, function, future))
        return future


def run_jobs(jobs: Any) -> None:
    while (job := jobs.get()) is not None:
        job()
        del job  # it may hold the last reference to a member


def run_job[T](function: Callable[[], T], future: asyncio.Future[T]) -> None:
    try:
        finish = functools.partial(future.set_result, function())
    except BaseException as error:
        finish = functools.partial(future.set_exception, error)
    with contextlib.suppress(RuntimeError):  # the loop has ended, so nobody waits
        future.get_loop().call_soon_threadsafe(lambda: future.done() or finish())
