"""Messages and requests to one member; <bruit/direct.h> has the guarantees."""
import asyncio
import contextlib
import math
from collections.abc import AsyncIterator
from dataclasses import KW_ONLY, dataclass, field

from ._convert import Data, Engine, to_nanoseconds
from ._errors import Closed, Invalid, Refused, Timeout, check
from ._ffi import lib
from ._inbox import Inbox

# Why a send has not begun, and why it has ended.
NOT_BEGUN = {
    lib.BRUIT_EUNREACHABLE: "no live member has the name {to!r}",
    lib.BRUIT_ENOSYS: "{to!r} cannot take this: a plain memberlist program takes no requests, and Serf "
                      "and members with heartbeats take no direct messages",
    lib.BRUIT_ETOOBIG: f"a direct message has at most {lib.BRUIT_DIRECT_SIZE_MAX} bytes",
    lib.BRUIT_EINVAL: "{to!r} is a plain memberlist program, which would ignore an empty message",
}
ENDED = {
    lib.BRUIT_EUNREACHABLE: "{to!r} has not got the message: it has failed, has left, or cannot be reached",
    lib.BRUIT_EREFUSED: "{to!r} does not listen for direct messages: it must call direct.listen()",
    lib.BRUIT_ETIMEOUT: "{to!r} has not answered in {timeout} s; it may have got the message",
    lib.BRUIT_ERESET: "the connection with {to!r} has ended; it may have got the message",
    lib.BRUIT_EREMOTE: "{text}",
}


@dataclass(frozen=True, slots=True)
class DirectMessage:
    """The member `source` at `addr` has sent this to us alone. A plain memberlist program has no `source`."""

    payload: bytes
    source: str
    addr: str = field(default="", compare=False)


@dataclass(frozen=True, slots=True)
class Request(DirectMessage):
    """A direct message whose sender waits for respond() or fail(). Any thread may call these."""

    _: KW_ONLY
    _engine: Engine = field(repr=False, compare=False)
    _handle: int = field(repr=False, compare=False)

    def respond(self, payload: Data = b"") -> bool:
        """Sends the one answer. Returns False if the connection has ended; the sender then has an error."""
        return bool(self._engine.call("answer direct", value=payload, number=self._handle)[0])

    def fail(self, text: str) -> bool:
        """As respond(), but the sender gets RemoteError with this text."""
        return bool(self._engine.call("fail direct", value=text, number=self._handle)[0])


class Direct:
    """`Member.direct`. Nothing arrives twice, and what we send to one member arrives in order.

    After Unreachable or Refused, the other program has not got the message. After other errors it may have.
    """

    def __init__(self, inbox: Inbox) -> None:
        self._inbox = inbox
        self._listeners: set[Listener] = set()

    async def send(self, to: str, payload: Data = b"", *, timeout: float = 5) -> None:
        """Sends up to 8 MiB to the member with this name, and returns when its program has taken the message."""
        await self._exchange("send direct", to, payload, timeout)

    async def request(self, to: str, payload: Data = b"", *, timeout: float = 5) -> bytes:
        """As send(), but waits for the answer and returns it."""
        return await self._exchange("request direct", to, payload, timeout)

    def listen(self) -> "Listener":
        """Opens our inbox; until then senders get Refused. Call it before start() to refuse nobody.

        Iterate over the result. Several listeners share the messages: each goes to one of them.
        """
        self._inbox.prepare(lambda: self._inbox.engine.call("listen", number=True))
        return Listener(self._inbox, self._listeners)

    async def _exchange(self, operation: str, to: str, payload: Data, timeout: float) -> bytes:
        if to_nanoseconds("timeout", timeout) == 0:
            raise Invalid("the timeout of a direct message must be above 0")
        self._inbox.require_open()
        request = await self._begin(operation, to, payload, timeout)
        error, data = await self._inbox.result("direct", request, cancel="cancel direct")
        if -error == lib.BRUIT_EFULL:
            raise Refused(f"the inbox of {to!r} is full: its program takes the messages too slowly")
        if error:
            check(-error, ENDED.get(-error, "").format(to=to, timeout=timeout, text=data.decode(errors="replace")))
        return bytes(data)

    def _try(self, operation: str, to: str, payload: Data, timeout: float) -> int:
        """Returns the number of the send, or 0 if too many are unfinished."""
        error, request = self._inbox.engine.call(operation, to, payload, number=math.ceil(timeout * 1e9))
        if -error == lib.BRUIT_EFULL:
            return 0
        check(-error, NOT_BEGUN.get(-error, "").format(to=to))
        return int(request)

    async def _begin(self, operation: str, to: str, payload: Data, timeout: float) -> int:
        """Waits while too many sends are unfinished. It must not yield after the start: the result would be missed."""
        inbox, loop = self._inbox, asyncio.get_running_loop()
        deadline = loop.time() + timeout
        if not inbox.has_queue("direct", to) and (request := self._try(operation, to, payload, timeout)):
            return request
        turn = inbox.turn("direct", to)
        taking = asyncio.ensure_future(turn.acquire())
        try:
            await asyncio.wait([taking], timeout=timeout)
            while taking.done() and (left := deadline - loop.time()) > 0:
                if request := self._try(operation, to, payload, left):
                    return request
                alarm = loop.call_at(deadline, inbox.wake, "direct done")
                try:
                    await inbox.news("direct done")
                finally:
                    alarm.cancel()
        finally:
            if not taking.cancel() and not taking.cancelled():
                turn.release()
        raise Timeout(f"{to!r} has not got the message: it could not be sent within {timeout} s")


class Listener(AsyncIterator[DirectMessage]):
    """Yields DirectMessage and Request, until close() or until the member stops. A `with` block closes it."""

    def __init__(self, inbox: Inbox, listeners: set["Listener"]) -> None:
        self._inbox, self._listeners = inbox, listeners
        listeners.add(self)

    def __enter__(self) -> "Listener":
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    async def __aenter__(self) -> "Listener":
        return self

    async def __aexit__(self, *exception: object) -> None:
        self.close()

    async def __anext__(self) -> DirectMessage:
        inbox = self._inbox
        with inbox.until_stopped():
            await asyncio.sleep(0)  # a full inbox must not starve other tasks
            while self in self._listeners:
                inbox.require_open()
                # One at a time, because taking a message tells its sender that the program has it.
                match inbox.engine.call("take direct"):
                    case payload, source, addr, 0:
                        return DirectMessage(payload, source, addr)
                    case payload, source, addr, handle:
                        return Request(payload, source, addr, _engine=inbox.engine, _handle=handle)
                await inbox.news("inbox")
        raise StopAsyncIteration

    def close(self) -> None:
        """Ends the iteration. After the last listener, senders get Refused."""
        self._listeners.discard(self)
        self._inbox.wake("inbox")
        if not self._listeners:
            with contextlib.suppress(Closed):
                self._inbox.prepare(lambda: self._inbox.engine.call("listen", number=False))
