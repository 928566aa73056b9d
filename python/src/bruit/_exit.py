"""Stops the members that the program has not stopped: at its exit, or when it drops them.

Their event loops may be closed or blocked by then, so this file asks the engines directly.
"""
import atexit
import contextlib
import os
import sys
import threading
import time
import weakref
from typing import TYPE_CHECKING

from ._crash import has_crashed, observe_worker
from ._errors import Closed
from ._unpatched import original, start_thread

if TYPE_CHECKING:
    from ._thread import EngineThread

# The rest of two seconds is for the leave message, and for closing sockets and disks.
FLUSH_TIME = 1.4
STOP_TIME = 1.75
POLL_PAUSE = 0.002
# An exception that drops a member on its way, as out of asyncio.run(), has so long to prove uncaught.
UNWINDING_TIME = 0.5

running: "weakref.WeakSet[EngineThread]" = weakref.WeakSet()
dropped: "set[EngineThread]" = set()  # stopping on a thread of their own


def is_worker() -> bool:
    """Also true while a new worker imports the main module, or that of its target."""
    package = sys.modules["multiprocessing"]
    return package.parent_process() is not None or hasattr(package.current_process(), "_inheriting")


def register(engine: "EngineThread") -> None:
    util = sys.modules.get("multiprocessing.util")
    if util is not None and not running and is_worker():
        observe_worker()
        stop_at_end_of_worker()
        # A worker of a fork server imports its target's module first, and then multiprocessing drops all finalizers.
        util.register_after_fork(running, lambda _: stop_at_end_of_worker())
    running.add(engine)


def stop_at_end_of_worker() -> None:
    """A forked worker drops the handlers of atexit that it inherits. Finalizers run after its threads and handlers."""
    sys.modules["multiprocessing.util"].Finalize(None, stop_all, exitpriority=-1000)


def stop_together(engines: "list[EngineThread]") -> None:
    begun, is_crash = time.monotonic(), has_crashed()
    try:
        for engine in engines:
            engine.begin_last_stop(is_crash)
        for limit in FLUSH_TIME, STOP_TIME:
            while time.monotonic() < begun + limit and not all(engine.has_stopped() for engine in engines):
                original("time", "sleep")(POLL_PAUSE)
            for engine in engines:
                engine.end_flush()
    finally:  # also after Ctrl-C, because no thread may encrypt while libcrypto cleans up
        for engine in engines:
            engine.end_last_stop()
        dropped.difference_update(engines)


def stop_dropped(engine: "EngineThread") -> None:
    """The collector may run on any thread, also on that of a loop, so it must not wait."""
    def stop() -> None:
        original("time", "sleep")(pause)
        stop_together([engine])

    pause = 0 if sys.exc_info()[1] is None else UNWINDING_TIME
    dropped.add(engine)
    with contextlib.suppress(RuntimeError):  # the exit has begun, and stop_all() takes over
        start_thread(stop)


def await_dropped() -> None:
    """A new member may need the port or the folder of a dropped one."""
    stop_together(list(dropped))


@atexit.register
def stop_all() -> None:
    with contextlib.suppress(KeyboardInterrupt):
        if any(engine.is_running for engine in running):
            quiet_daemon_threads()
        stop_together([*running, *dropped])


def quiet_daemon_threads() -> None:
    """They still run. That the exit closes a member or ends an iterator under them is no error of theirs."""
    report = threading.excepthook

    def report_others(failure: threading.ExceptHookArgs) -> None:
        if not isinstance(failure.exc_value, Closed | StopIteration | StopAsyncIteration):
            report(failure)

    threading.excepthook = report_others


def disown_all() -> None:
    for engine in [*running, *dropped]:
        engine.disown()
    running.clear()
    dropped.clear()


os.register_at_fork(after_in_child=disown_all)
