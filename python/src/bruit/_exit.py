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
THREADS_PAUSE = 0.05
# An exception that drops a member on its way, as out of asyncio.run(), has so long to prove uncaught.
UNWINDING_TIME = 0.5

running: "weakref.WeakSet[EngineThread]" = weakref.WeakSet()
dropped: "set[EngineThread]" = set()  # stopping on a thread of their own


def is_worker() -> bool:
    """Also true while a spawned worker imports the main module."""
    package = sys.modules["multiprocessing"]
    return package.parent_process() is not None or hasattr(package.current_process(), "_inheriting")


def is_forked_worker() -> bool:
    """A spawned worker ends like any program, and its handlers of atexit may still use a member."""
    package = sys.modules["multiprocessing"]
    return package.parent_process() is not None and package.get_start_method(allow_none=True) != "spawn"


def register(engine: "EngineThread") -> None:
    util = sys.modules.get("multiprocessing.util")
    if util is not None and is_worker():
        observe_worker()
    if util is not None and not running and is_forked_worker():
        util.Finalize(None, stop_all_in_worker, exitpriority=-1000)
        if util.is_exiting():  # a thread has outlived the worker's target, and finalizers run no more
            stop_all_from_thread()
    running.add(engine)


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


def stop_all_in_worker() -> None:
    """A forked worker skips our atexit. It comes here after its threads in Python 3.13, and before them in 3.11."""
    if not threading.main_thread().is_alive():
        stop_all()
        return
    wait_for_threads = vars(threading)["_shutdown"]

    def stop_after_threads() -> None:
        try:
            wait_for_threads()
        finally:
            stop_all()

    # Those threads may still use a member. A thread of ours cannot wait for them, because one may join all others.
    vars(threading)["_shutdown"] = stop_after_threads


def stop_all_from_thread() -> None:
    def stop_after_others() -> None:
        # Python goes on waiting for this thread, but one that joins all others no longer finds it.
        listed = vars(threading)["_active"]
        this = listed.pop(threading.get_ident())
        is_hidden.set()
        try:
            while any(not thread.daemon and thread.is_alive() for thread in threading.enumerate()):
                time.sleep(THREADS_PAUSE)  # join() would list this thread again, as one that nobody can join
        finally:
            listed[threading.get_ident()] = this
        stop_all()

    is_hidden = threading.Event()
    with contextlib.suppress(RuntimeError):  # the interpreter is ending, and starts no thread
        threading.Thread(target=stop_after_others, daemon=False).start()
        is_hidden.wait()


def disown_all() -> None:
    for engine in [*running, *dropped]:
        engine.disown()
    running.clear()
    dropped.clear()


os.register_at_fork(after_in_child=disown_all)
