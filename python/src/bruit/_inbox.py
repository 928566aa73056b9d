"""Hands the news of a member's thread to the coroutines that wait for it, on the asyncio loop."""
import asyncio
import contextlib
import logging
import math
import weakref
from collections import defaultdict
from collections.abc import Awaitable, Callable, Coroutine, Iterator
from typing import Any

from ._convert import to_nanoseconds
from ._errors import Closed, Error, Timeout
from ._events import MEMBER_EVENTS, Backlog, CutOff, Lost, Peer, Query, Reconnected, RemoteState, UserEvent
from ._ffi import lib
from ._thread import LOG_LEVELS, EngineThread
from ._worker import Worker
from ._writes import Writes

logger = logging.getLogger("bruit")
# A task that never has to wait lets others run after so many messages. A turn of the loop costs as much as ten.
MESSAGES_PER_TURN = 64


def trace_level() -> int:
    return sum(logger.isEnabledFor(level) for level in LOG_LEVELS.values())


async def within[T](timeout: float | None, work: Callable[[], Awaitable[T]], explain: Callable[[], str]) -> T:
    """Limits the time of `work`. Unlike asyncio.wait_for(), it lets work succeed that needs no time."""
    if timeout is None:
        return await work()
    to_nanoseconds("timeout", timeout)
    task = asyncio.ensure_future(work())
    try:
        await asyncio.wait([task], timeout=timeout)
    finally:
        is_late = task.cancel()
    if is_late:
        raise Timeout(explain())
    return task.result()


class Inbox:
    def __init__(self, engine: EngineThread, backlog: int) -> None:
        self.engine = engine
        self.backlog = Backlog(backlog)
        self.responses: dict[int, dict[str, bytes]] = {}
        self.keys_answers: dict[int, dict[str, tuple[Any, ...]]] = {}
        self.parked: dict[int, Callable[[], None]] = {}  # wakes a reader of _reader.py, by its ticket
        self.waiting_publishers = 0
        self.waiting_calls: dict[object, str] = {}  # see before_engine()
        self.writes = Writes(engine, self.waiting_calls)
        self.flushes: dict[asyncio.Future[str | None], int] = {}  # their requests; each gets what is unsent
        self.open_joins = 0  # attempts of the driver, also those that nobody waits for any more
        self.has_lost_name = False
        self.is_giving_up = False  # it has lost its name, and stops without the program
        self.remains: str | None = None  # what an orderly stop has left behind, once it is over
        self.is_stopping = False  # because the program asked for it
        self.stopped: asyncio.Future[None] | None = None
        self._messages_left = MESSAGES_PER_TURN
        self._loop: asyncio.AbstractEventLoop | None = None
        self._wakeup = -1
        self._news: defaultdict[str, asyncio.Event] = defaultdict(asyncio.Event)
        self._prepared: list[Callable[[], object]] | None = []  # None after the start
        self._tasks: set[asyncio.Task[None]] = set()
        self._turns = weakref.WeakValueDictionary[tuple[str, ...], asyncio.Lock]()
        self._requests: dict[tuple[str, int], asyncio.Future[list[Any]]] = {}

    def open(self, wakeup: int) -> None:
        self._loop = asyncio.get_running_loop()
        self._wakeup = wakeup
        self._loop.add_reader(wakeup, self._on_wakeup)

    @property
    def has_started(self) -> bool:
        return self._prepared is None

    def prepare(self, call: Callable[[], object]) -> None:
        """Makes a call now. Before the start, it is made when the engine exists and has not joined yet."""
        if self._prepared is None:
            call()
        else:
            self._prepared.append(call)

    def run_prepared(self) -> None:
        calls, self._prepared = self._prepared or [], None
        for call in calls:
            call()

    def spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Runs a task until the member stops."""
        task = asyncio.ensure_future(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    def turn(self, *queue: str) -> asyncio.Lock:
        """The lock that keeps the order of callers who wait in this queue."""
        return self._turns.setdefault(queue, asyncio.Lock())

    def has_queue(self, *queue: str) -> bool:
        """Whether any caller has or awaits its turn()."""
        return queue in self._turns

    @contextlib.contextmanager
    def before_engine(self, what: str) -> Iterator[None]:
        """Around a call that may wait before it gives its data to the engine, on any thread. A flush waits for it."""
        call = object()
        try:
            self.waiting_calls[call] = what
            yield
        finally:
            self.waiting_calls.pop(call, None)

    def is_turn_over(self) -> bool:
        """Counts a message that was published or read without a wait. If it returns True, let other tasks run."""
        self._messages_left = (self._messages_left or MESSAGES_PER_TURN) - 1
        return self._messages_left == 0

    def close(self) -> asyncio.Future[None]:
        """Stops the member and ends all waits. The future is done when the sockets are closed."""
        assert self._loop is not None
        if self.stopped is None:
            self._loop.remove_reader(self._wakeup)
            self._read_news()
            for subject in self._news:
                self.wake(subject)
            self._wake_readers()
            self._end_flushes(math.inf, None)
            for task in self._tasks:
                task.cancel()
            try:  # all threads of the loop's own executor may be waiting for this stop
                self.stopped = Worker().run(self.engine.stop)
            except RuntimeError:  # the interpreter is exiting and starts no more threads
                self.engine.stop()
                self.stopped = self._loop.create_future()
                self.stopped.set_result(None)
            self.writes.close(Closed(self.engine.why_closed))
            for future in self._requests.values():
                if not future.done():
                    future.set_exception(Closed(self.engine.why_closed))
        return self.stopped

    def require_open(self) -> None:
        self.engine.require_running()
        if self.stopped is not None:
            raise Closed(self.engine.why_closed)
        if asyncio.get_running_loop() is not self._loop:
            raise RuntimeError("this member was started on another event loop: threads can share a BlockingMember")

    def until_stopped(self) -> "IterationEnd":
        return IterationEnd(self)

    async def news(self, subject: str = "") -> None:
        """Waits until anything has happened, or something about `subject`."""
        self.require_open()
        await self._news[subject].wait()

    async def result(self, kind: str, request: int, cancel: str | None = None) -> list[Any]:
        """Waits for the end of a request. If the caller gives up, the operation `cancel` frees its place."""
        self.require_open()
        future = self._requests[kind, request] = asyncio.get_running_loop().create_future()
        try:
            return list(await future)
        except asyncio.CancelledError:
            if cancel is not None:
                with contextlib.suppress(Error):  # the request or the member has ended meanwhile
                    self.engine.call(cancel, number=request)
            raise
        finally:
            del self._requests[kind, request]

    def _on_wakeup(self) -> None:
        self._read_news()
        if self.has_lost_name:
            self.has_lost_name = False
            self._give_up_name()
        if self.is_giving_up and self.remains is not None:
            if self.remains:
                self.engine.why_closed += f". No other member has all that this one had accepted ({self.remains})"
            self.close()

    def _give_up_name(self) -> None:
        """Begins a hand-over, unless one is under way."""
        self.engine.why_closed = (f"another member has the name {self.engine.name!r}: choose a unique name; processes "
                                  "that share a host can add os.getpid()")
        self._log(logging.ERROR, "name_lost", self.engine.why_closed)
        if not self.is_stopping and not self.is_giving_up:
            self.is_giving_up = True
            self.engine.call("stop to restart", number=lib.BRUIT_STOP_LIMIT)

    def _read_news(self) -> None:
        records, dropped = self.engine.take_news()
        has_other_news = False  # a message or a write must cost nothing for those who wait for events
        for record in records:
            if record[0] != "ready":
                has_other_news = True
                self._dispatch(record)
            elif wake := self.parked.get(record[1]):
                wake()
        if dropped:
            self.backlog.add(Lost(dropped))
            self._wake_readers()
        if has_other_news or dropped:
            self.wake("")

    def _wake_readers(self) -> None:
        for wake in list(self.parked.values()):
            wake()

    def _end_flushes(self, last_request: float, remains: str | None) -> None:
        for done, request in list(self.flushes.items()):
            if request <= last_request:
                del self.flushes[done]
                done.set_result(remains)

    def wake(self, subject: str) -> None:
        self._news[subject].set()
        self._news[subject].clear()

    def _dispatch(self, record: Any) -> None:
        match record:
            case "user", name, payload, ltime:
                self.backlog.add(UserEvent(name, payload, ltime))
            case "member", change, peer:
                self.backlog.add(MEMBER_EVENTS[change](Peer(*peer)))
            case "cut", is_cut_off, reached, total:
                self.backlog.add(CutOff(reached, total) if is_cut_off else Reconnected(reached, total))
            case "state", state, is_join:
                self.backlog.add(RemoteState(state, is_join))
            case "signal", subject:
                self.wake(subject)
            case "query", name, payload, source, handle:
                self.backlog.add(Query(name, payload, source, _engine=self.engine, _handle=handle))
            case "response", request, source, payload if request in self.responses:
                self.responses[request][source] = payload
            case "keys answer", request, source, answer if request in self.keys_answers:
                self.keys_answers[request][source] = answer
            case "log", level, trace, line:
                self._log(LOG_LEVELS[level], trace, line)
            case "flushed", request, remains:
                self._end_flushes(request, remains)
            case ["name lost"]:
                self.has_lost_name = True
            case "written", request, error, held, zones, why:
                self.writes.finish(request, (error, held, zones, why))
            case ["write again"]:
                self.writes.repeat()
            case ("joined" | "asked" | "left" | "forced" | "keys" | "direct") as kind, request, *result:
                if kind == "direct":
                    self.wake("direct done")
                elif kind == "left":
                    self.remains = result[-1]
                self.open_joins -= kind == "joined"
                future = self._requests.get((kind, request))
                if future is not None and not future.done():
                    future.set_result(result)

    def _log(self, level: int, trace: str, line: str) -> None:
        assert self._loop is not None
        level = min(level, self.engine.log_level_max)
        try:
            logger.log(level, "%s: %s", self.engine.name, line, extra={"member": self.engine.name, "trace": trace})
        except Exception as error:  # coroutines wait for the records after this one
            self._loop.call_exception_handler({"message": "a handler of bruit's log has failed", "exception": error})


class IterationEnd:
    """Around a step of an iterator: a stop that the program asked for ends the iteration, any other raises Closed."""

    def __init__(self, inbox: Inbox) -> None:
        self._inbox = inbox

    def __enter__(self) -> None:
        pass

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> None:
        if isinstance(error, Closed) and (self._inbox.is_stopping or self._inbox.engine.is_exiting):
            raise StopAsyncIteration from None
