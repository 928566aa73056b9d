"""Client managers for python-socketio, which carry its events between workers on one topic."""
import contextlib
import os
from collections.abc import AsyncIterator, Iterator
from typing import Any

from socketio import PubSubManager
from socketio.async_pubsub_manager import AsyncPubSubManager
from socketio.base_manager import BaseManager

from ._background import background
from ._blocking import BlockingMember, BlockingTopic
from ._errors import Closed
from ._events import Lost
from ._inbox import logger as member_logger
from ._topics import Message
from ._unpatched import cooperative_hub
from ._url import process_member

FLUSH_TIME = 5.0


class Stopped(BaseException):
    """Ends the listener with its member. After an Exception, python-socketio would listen again at once."""


class TopicManager(BaseManager):  # type: ignore[misc]
    name = "bruit"

    def __init__(self, url: str = "bruit://", channel: str = "socketio", write_only: bool = False, logger: Any = None,
                 json: Any = None, **options: Any) -> None:
        super().__init__(channel=channel, write_only=write_only, logger=logger, json=json)
        self._members = process_member(url, options, is_job=write_only)
        self._topics: dict[int, BlockingTopic] = {}  # by process
        if not write_only:
            self._members.get()

    @property
    def member(self) -> BlockingMember:
        """The member of this process."""
        return self._members.get()

    # A manager ignores messages with its own ID, so the workers of gunicorn's --preload must not share one.
    @property
    def host_id(self) -> str:
        return f"{self._host_id}-{os.getpid()}"

    @host_id.setter
    def host_id(self, value: str) -> None:
        self._host_id = value

    def initialize(self) -> None:
        mode = self.server.async_mode
        if mode == "eventlet" or ("gevent" in mode and cooperative_hub() is None):
            raise RuntimeError(f"a wait for bruit would stop all greenlets of {mode}: use async_mode='threading', or "
                               "gevent after gevent.monkey.patch_all()")
        self._topics[os.getpid()] = self.member.topic(self.channel)  # before the first client can miss an event
        super().initialize()

    def _topic(self) -> BlockingTopic:
        if os.getpid() not in self._topics:
            self._topics[os.getpid()] = self.member.topic(self.channel)
        return self._topics[os.getpid()]

    def _payloads(self, message: Message | Lost) -> Iterator[bytes]:
        if isinstance(message, Lost):
            member_logger.warning("the Socket.IO clients of this worker have missed events: %s", message)
        else:
            yield message.payload


class Manager(TopicManager, PubSubManager):  # type: ignore[misc]
    """`socketio.Server(client_manager=Manager("bruit://10.0.0.1,10.0.0.2"))`, with threads or gevent.

    `channel` is the name of the topic. Further options are those of Member, such as `key`. With `write_only`, a job
    emits without a server; emit() then waits until a worker has the event, and raises Unsent after 5 seconds.
    """

    def _publish(self, data: Any) -> None:
        self._topic().publish(self.json.dumps(data))
        if self.write_only:  # Celery ends its workers without a flush
            self.member.flush(FLUSH_TIME)

    def _listen(self) -> Iterator[bytes]:
        with contextlib.suppress(Closed):
            for message in self._topic():
                yield from self._payloads(message)
        raise Stopped

    def _thread(self) -> None:
        with contextlib.suppress(Stopped):
            super()._thread()


class AsyncManager(TopicManager, AsyncPubSubManager):  # type: ignore[misc]
    """As Manager, for `socketio.AsyncServer`."""

    async def _publish(self, data: Any) -> None:
        await self._topic()._publish_from_loop(self.json.dumps(data))
        if self.write_only:
            await background.submit(self.member._member.flush(FLUSH_TIME))

    async def _listen(self) -> AsyncIterator[bytes]:
        with contextlib.suppress(Closed, StopAsyncIteration):
            while True:
                for payload in self._payloads(await self._topic()._next_from_loop()):
                    yield payload
        raise Stopped

    async def _thread(self) -> None:
        with contextlib.suppress(Stopped):
            await super()._thread()
