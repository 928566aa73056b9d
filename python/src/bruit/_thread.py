"""Owns the C thread of a member. Any Python thread may use it, also while another one stops it."""
import contextlib
import logging
import os
import sys
import time
from typing import Any

from ._convert import BLOB, Engine, call_explained, take_array, take_blob, to_address, unpack
from ._errors import Closed, Error, check
from ._exit import POLL_PAUSE, await_dropped, register, stop_dropped
from ._ffi import ffi, lib
from ._unpatched import RLock

LOG_LEVELS = {1: logging.ERROR, 2: logging.WARNING, 3: logging.INFO, 4: logging.DEBUG, 5: 5}  # by bruit_trace_level
SEEDS_MAX = 1024  # of bruit_uv_keep_seeds()
FIRST_JOIN_TIME = 1.0  # a call may block an event loop until so long after the start, or for so long after a join
QUICK_GOODBYE_NANOSECONDS = 5_000_000

# Of the running members. The collector would otherwise free a dropped member before it has flushed.
pointers: set[Any] = set()


def open_wakeup() -> tuple[int, ...]:
    """Descriptors: the first is for reading, the last for writing."""
    descriptors = (os.eventfd(0),) if hasattr(os, "eventfd") else os.pipe()
    for descriptor in descriptors:
        os.set_blocking(descriptor, False)
    return descriptors


class EngineThread(Engine):
    def __init__(self, name: str, has_disk: bool, config: Any) -> None:
        self.name, self._has_disk = name, has_disk
        # For each stage of the leave at exit. Only with link monitoring does its message go to all members at once.
        self._last_goodbye = QUICK_GOODBYE_NANOSECONDS if config.watch else config.gossip_interval * 5 // 4
        self.log_level_max = logging.CRITICAL
        self.why_closed = "the member has not started: use it in a `with` or `async with` block, or call start()"
        self.is_inherited = False
        self.is_exiting = False  # _exit.py has begun to stop the member, and will free it
        self._lock = RLock()  # keeps the descriptors open while they are read
        self._stopping = RLock()  # makes the end of the program wait for a stop on another thread
        self._pointer: Any = None
        self._wakeup: tuple[int, ...] = ()
        self._first_join_until = 0.0

    def start(self, options: Any, trace_level: int) -> int:
        """Returns a descriptor that is readable when there is news. Call stop() also after a failure."""
        await_dropped()
        out = ffi.new("struct br_py_member **")
        self._wakeup = open_wakeup()
        call_explained(lib.br_py_start, out, options, trace_level, self._wakeup[-1])
        self._pointer = ffi.gc(out[0], lib.br_py_free)  # a call under way keeps the memory beyond stop()
        self.why_closed = "the member has stopped: make a new one to join again"
        pointers.add(self._pointer)
        register(self)
        return self._wakeup[0]

    def stop(self) -> None:
        """Frees everything, after a running name lookup."""
        with self._stopping:
            with self._lock:
                pointer, self._pointer = self._pointer, None
                wakeup, self._wakeup = self._wakeup, ()
            if pointer is not None:
                lib.br_py_stop(pointer)
                pointers.discard(pointer)
        for descriptor in wakeup:
            os.close(descriptor)

    def __del__(self) -> None:
        if self._pointer is None or sys.is_finalizing():
            self.stop()
        else:
            stop_dropped(self)

    @property
    def is_running(self) -> bool:
        return self._pointer is not None

    def begin_last_stop(self, is_crash: bool) -> None:
        """Begins the stop of _exit.py. After a leave, the next start would not join the members on its disk."""
        self.is_exiting = True
        if not logging.getLogger("bruit").hasHandlers():  # a warning would go to stderr, although the stop may succeed
            self.log_level_max = logging.INFO
        with contextlib.suppress(Error):  # a stop has begun or ended already
            if is_crash:
                self.call("stop to fail")
            elif self._has_disk:
                self.call("stop to restart", number=lib.BRUIT_STOP_LIMIT)
            else:
                self.call("stop to leave", number=self._last_goodbye)

    def has_stopped(self) -> bool:
        try:
            self.call("nothing")  # only an input fails once the stop is over
        except Closed:
            return True
        return False

    def end_flush(self) -> None:
        with contextlib.suppress(Closed):
            self.call("hurry stop")

    def end_last_stop(self) -> None:
        """A failure goes to stderr and not to the log, which a script has seldom set up and may have silenced."""
        with self._stopping:
            if self._pointer is None:
                return
            self.end_flush()
            remains = self.remains()
            records, _ = self.take_news()
            self.stop()
            if remains and sys.stderr is not None:
                with contextlib.suppress(OSError, ValueError):  # stderr is closed
                    print("bruit:", self.describe_unsent(remains), file=sys.stderr, flush=True)
        for _, level, trace, line in (record for record in records if record[0] == "log"):
            logging.getLogger("bruit").log(min(LOG_LEVELS[level], self.log_level_max), "%s: %s", self.name, line,
                                           extra={"member": self.name, "trace": trace})

    def remains(self) -> str:
        """What the present or last flush has not sent."""
        text = ffi.new("char[400]")
        lib.br_py_remains(self.require_running(), text, len(text))
        return str(ffi.string(text).decode())

    def describe_unsent(self, remains: str) -> str:
        return f"{self.name} has stopped before another member had all that it had accepted ({remains})"

    def disown(self) -> None:
        """The child of a fork has no such thread, and a call would wait for it forever."""
        self._lock, self._stopping = RLock(), RLock()
        if self._pointer is not None:
            ffi.gc(self._pointer, None)
        self._pointer = None
        self.is_inherited = True
        self.why_closed = "the member belongs to the parent process: start members after the fork"

    def require_running(self) -> Any:
        pointer = self._pointer
        if pointer is None:
            raise Closed(self.why_closed)
        return pointer

    def execute(self, *arguments: Any) -> int:
        code: int = lib.br_py_call(self.require_running(), *arguments)
        return code

    def join(self, address: str, replay: bool, trusted: bool, ticket: int) -> None:
        check(lib.br_py_join(self.require_running(), to_address(address), replay, trusted, ticket))

    def keep_seeds(self, addresses: list[str], replay: bool, trusted: bool) -> None:
        texts = [ffi.new("char[]", to_address(address)) for address in addresses[-SEEDS_MAX:]]
        check(lib.br_py_keep_seeds(self.require_running(), texts, len(texts), replay, trusted))

    def join_in_background(self, addresses: list[str]) -> None:
        texts = [ffi.new("char[]", to_address(address)) for address in addresses]
        call_explained(lib.br_py_join_in_background, self.require_running(), texts, len(texts))
        self._first_join_until = time.monotonic() + FIRST_JOIN_TIME

    def await_sync(self, since: float) -> bool:
        until = time.monotonic() + POLL_PAUSE
        is_joining = until < self._first_join_until and not lib.br_py_has_tried_join(self.require_running())
        if not is_joining and (until > since + FIRST_JOIN_TIME or self.call("reach")[0] == 1):
            return False
        time.sleep(POLL_PAUSE)  # the caller may be the loop that reads the news, so we cannot wait for those
        return True

    def try_publish(self, topic: bytes, payload: bytes) -> bool:
        """Returns False if the neighbours are behind."""
        if lib.br_py_publish(self.require_running(), topic, len(topic), payload, len(payload)) == 0:
            return True
        return bool(self.call("publish", topic, payload)[0])  # the slower way explains an error

    def add(self, name: bytes, amount: int, nanoseconds: int) -> int:
        result = lib.br_py_add(self.require_running(), name, len(name), amount, nanoseconds)
        if result.error:
            if result.error == lib.BRUIT_ENOENT:
                self.call("get counter", name)  # explains that the member has no store
            check(result.error, ffi.string(result.why).decode(errors="replace"))
        count: int = result.count
        return count

    def read(self, reader: Any, may_park: bool) -> tuple[Any, ...]:
        """As br_py_read(). Returns the fields of each message."""
        page = ffi.new(BLOB)
        code = lib.br_py_read(self.require_running(), reader, may_park, page)
        if code < 0:
            check(code)
        return take_array(page) if code > 0 else ()

    def park(self, reader: Any, subject: int, name: bytes) -> None:
        check(lib.br_py_park(self.require_running(), reader, subject, name, len(name)))

    def unpark(self, reader: Any) -> None:
        check(lib.br_py_unpark(self.require_running(), reader))

    def take_news(self) -> tuple[list[Any], int]:
        """The records of python/native/records.c, and the number of dropped events."""
        blob = ffi.new(BLOB)
        with self._lock:
            if self._pointer is None:
                return [], 0
            with contextlib.suppress(BlockingIOError):
                os.read(self._wakeup[0], 64)
            dropped = lib.br_py_take_news(self._pointer, blob)
        return unpack(take_blob(blob)), dropped
