"""Publishes to all members, and reads what they publish; docs/concepts/topics.md has the guarantees."""
import asyncio
import contextlib
import inspect
import itertools
import threading
import time
from collections import deque
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import dataclass, field
from typing import Any, Literal, Self

from ._config import choose
from ._convert import Data, to_bytes
from ._errors import Closed, Invalid
from ._events import Lost
from ._ffi import ffi, lib
from ._inbox import Inbox, logger
from ._queues import take_first
from ._reader import Reader

Verdict = bool | Literal["accept", "ignore", "reject"]
VERDICTS = {"accept": lib.BRUIT_TOPIC_ACCEPT, "ignore": lib.BRUIT_TOPIC_IGNORE, "reject": lib.BRUIT_TOPIC_REJECT}
CHECKS_MAX = 64  # that run at once; further messages wait in the engine, which bounds their memory


@dataclass(frozen=True, slots=True)
class Message:
    """A message of a topic. `feed` names the stream of one publishing process, in which `number` counts from 1.

    `age` is the seconds from its publication until we read it, without the time on the wire.
    """

    topic: str
    payload: bytes
    publisher: str
    feed: int = field(default=0, compare=False, repr=False)
    number: int = field(default=0, compare=False)
    age: float = field(default=0.0, compare=False, repr=False)


@dataclass(frozen=True, slots=True)
class TopicInfo:
    """What we have seen of a topic. `rate` is messages a second; `lag` is how long we have been behind a neighbour."""

    name: str
    publishers: int
    messages: int
    lost: int
    rate: float
    lag: float


Check = Callable[[Message], Verdict | Awaitable[Verdict]]


def decode(fields: tuple[Any, ...], waited: float) -> Message | Lost:
    topic, payload, publisher, feed, number, age, gap, lost = fields
    return Lost(lost, topic, publisher, gap) if gap else Message(topic, payload, publisher, feed, number, age + waited)


class Subscription(AsyncIterator[Message | Lost]):
    """Iterates over the messages of all topics with a prefix, until close() or until the member stops.

    It is a position in the messages that the member keeps, so an unread subscription costs nothing, and a waiting one
    only wakes for its own topics. A `with` or `async with` block closes it at its end.
    """

    _flags: int = 0

    def __init__(self, inbox: Inbox, judge: "Judge", name: str, replay: bool, newest: bool,
                 check: Check | None) -> None:
        if replay and newest:
            raise Invalid("a subscription begins either with a replay or with the newest message: choose one")
        self._raw_name = to_bytes(name)
        if len(self._raw_name) > lib.BRUIT_TOPIC_NAME_MAX:
            raise Invalid(f"the name of a topic has at most {lib.BRUIT_TOPIC_NAME_MAX} bytes")
        self.name = name
        self._inbox, self._judge = inbox, judge
        self._pending: deque[tuple[Any, ...]] = deque()
        self._fetched_at = made_at = time.monotonic()
        self._is_closed = False
        if check is not None:  # before the cursor is taken, so that no unchecked message lies behind it
            judge.add(self, check)
        flags = self._flags | replay * lib.BRUIT_TOPIC_REPLAY | newest * lib.BRUIT_TOPIC_NEWEST
        self._reader = Reader(inbox, flags)
        inbox.prepare(lambda: self._reader.subscribe(name, time.monotonic() - made_at))
        if replay or newest:  # they begin with what is kept at the first read
            inbox.prepare(lambda: self._keep(self._reader.read()))

    def __repr__(self) -> str:
        return f"<bruit.{type(self).__name__} {self.name!r}>"

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *exception: object) -> None:
        self.close()

    async def __anext__(self) -> Message | Lost:
        if self._inbox.is_turn_over():
            await asyncio.sleep(0)
        while not self._is_closed:
            if self._pending:
                try:
                    return self._take()
                except IndexError:  # another thread has taken the last one
                    continue
            with self._inbox.until_stopped():
                self._inbox.require_open()
                self._keep(await self._reader.read_or_wait())
        raise StopAsyncIteration

    def _take(self) -> Message | Lost:
        """Raises IndexError if nothing has been fetched."""
        return take_first(self._pending, self._decode)

    def _decode(self, row: tuple[Any, ...]) -> Message | Lost:
        return decode(row, time.monotonic() - self._fetched_at)

    def _keep(self, rows: tuple[Any, ...]) -> None:
        if rows:
            self._fetched_at = time.monotonic()
            self._pending.extend(rows)

    def close(self) -> None:
        """Ends the iteration and the check."""
        self._is_closed = True
        self._pending.clear()
        self._judge.remove(self)
        self._reader.release()


class Topic(Subscription):
    """One topic: publishes on it, and iterates over its messages, including our own."""

    _flags = lib.BRUIT_TOPIC_EXACT

    def __init__(self, inbox: Inbox, judge: "Judge", name: str, replay: bool, newest: bool,
                 check: Check | None) -> None:
        if not name:
            raise Invalid("the name of the topic is empty: subscribe('') reads all topics")
        super().__init__(inbox, judge, name, replay, newest, check)

    async def publish(self, payload: Data) -> None:
        """Publishes up to 8 MiB. Callers that are faster than the network wait for their turn, in their order."""
        inbox = self._inbox
        inbox.require_open()
        raw = to_bytes(payload)
        if inbox.waiting_publishers > 0 or not inbox.engine.try_publish(self._raw_name, raw):
            await self._publish_in_turn(raw)
        elif inbox.is_turn_over():
            await asyncio.sleep(0)

    async def _publish_in_turn(self, payload: bytes) -> None:
        inbox = self._inbox
        inbox.waiting_publishers += 1
        try:
            with inbox.before_engine("messages"):
                async with inbox.turn("topic", self.name):
                    while not inbox.engine.try_publish(self._raw_name, payload):
                        await inbox.news("writable")
        finally:
            inbox.waiting_publishers -= 1
        await asyncio.sleep(0)


class Judge:
    """Runs the checks of a member's subscriptions. A message passes if all checks that cover it accept it."""

    def __init__(self, inbox: Inbox) -> None:
        self._inbox = inbox
        # By name and flags, so that a message costs nothing for other topics. The numbers keep the order of checks.
        self._checks: dict[tuple[bytes, int], dict[Subscription, tuple[int, Check]]] = {}
        self._numbers = itertools.count()
        self._running: set[asyncio.Task[None]] = set()
        self._asking: dict[asyncio.Task[Any] | None, Subscription] = {}  # whose check each task awaits
        self._puller: asyncio.Task[None] | None = None

    def add(self, subscription: Subscription, check: Check) -> None:
        if not callable(check):
            raise TypeError(f"check must be a function of the message, not {check!r}")
        if self._inbox.has_started:
            self._inbox.require_open()
        self._set_checked(subscription, True)
        checks = self._checks.setdefault((subscription._raw_name, subscription._flags), {})
        checks[subscription] = next(self._numbers), check
        self._inbox.prepare(self._start)

    def remove(self, subscription: Subscription) -> None:
        for task, asked in list(self._asking.items()):
            if asked is subscription and task is not None and task is not asyncio.current_task(task.get_loop()):
                task.cancel()  # the check may wait for ever, and would keep one of the places
        name = subscription._raw_name
        checks = self._checks.get((name, subscription._flags), {})
        if checks.pop(subscription, None) is None or checks:
            return
        self._checks.pop((name, subscription._flags), None)
        with contextlib.suppress(Closed):
            self._set_checked(subscription, False)

    def _set_checked(self, subscription: Subscription, is_checked: bool) -> None:
        flags = ffi.new("uint32_t *", subscription._flags)
        self._inbox.prepare(
            lambda: self._inbox.engine.call("check", subscription.name, number=is_checked, options=flags))

    def _checks_of(self, topic: str) -> list[tuple[Subscription, tuple[int, Check]]]:
        name = to_bytes(topic)
        keys = [(name, Topic._flags), *((name[:size], Subscription._flags) for size in range(len(name) + 1))]
        found = [entry for checks in filter(None, map(self._checks.get, keys)) for entry in list(checks.items())]
        return sorted(found, key=lambda entry: entry[1][0])

    def _start(self) -> None:
        if self._puller is None:
            self._puller = self._inbox.spawn(self._pull())

    async def _pull(self) -> None:
        with contextlib.suppress(Closed):
            while True:
                if len(self._running) >= CHECKS_MAX:
                    await asyncio.wait(self._running, return_when=asyncio.FIRST_COMPLETED)
                elif taken := self._inbox.engine.call("unchecked"):
                    task = self._inbox.spawn(self._judge(taken[0], Message(*taken[1][:6])))
                    self._running.add(task)
                    task.add_done_callback(self._running.discard)
                else:
                    await self._inbox.news("unchecked")

    async def _ask(self, subscription: Subscription, check: Check, message: Message) -> int:
        """A check whose subscription is closed meanwhile has no say about the messages of other readers."""
        task = asyncio.current_task()
        self._asking[task] = subscription
        try:
            verdict = await run_check(check, message)
            return int(lib.BRUIT_TOPIC_ACCEPT) if subscription._is_closed else verdict
        except (Exception, asyncio.CancelledError):
            if not subscription._is_closed or self._inbox.stopped is not None:
                raise
            return int(lib.BRUIT_TOPIC_ACCEPT)
        finally:
            del self._asking[task]

    async def _ask_all(self, message: Message) -> int:
        """If a subscription is closed meanwhile, this looks again, because a new check may have taken its place."""
        asked: set[Subscription] = set()
        while unasked := [entry for entry in self._checks_of(message.topic) if entry[0] not in asked]:
            for subscription, (_, check) in unasked:
                asked.add(subscription)
                if not subscription._is_closed:
                    verdict = await self._ask(subscription, check, message)
                    if verdict != lib.BRUIT_TOPIC_ACCEPT:
                        return verdict
            if not any(subscription._is_closed for subscription, _ in unasked):
                break
        return int(lib.BRUIT_TOPIC_ACCEPT)

    async def _judge(self, ticket: int, message: Message) -> None:
        """A check that raises anything, or returns no verdict, must neither let its message pass nor hold up others."""
        verdict = lib.BRUIT_TOPIC_ACCEPT
        try:
            verdict = await self._ask_all(message)
        except BaseException as error:
            verdict = lib.BRUIT_TOPIC_IGNORE
            if self._inbox.stopped is not None or isinstance(error, GeneratorExit):  # we have been ended
                raise
            logger.exception("the check of the topic %r has failed, so its message is ignored", message.topic)
            is_main = threading.current_thread() is threading.main_thread()
            if is_main and isinstance(error, KeyboardInterrupt | SystemExit):  # it may come from a signal
                raise
        finally:
            with contextlib.suppress(Closed):
                self._inbox.engine.call("judge", number=ticket, options=ffi.new("enum bruit_topic_verdict *", verdict))


async def run_check(check: Check, message: Message) -> int:
    result = check(message)
    verdict = await result if inspect.isawaitable(result) else result
    return int(choose("verdict", ("ignore", "accept")[verdict] if isinstance(verdict, bool) else verdict, VERDICTS))
