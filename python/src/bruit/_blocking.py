"""A member for programs with threads. All such members share one asyncio loop, on a thread in the background."""
import asyncio
import os
import queue
import threading
import time
from collections.abc import AsyncIterator, Coroutine, Iterable, Iterator, Mapping, Sequence
from typing import Any, TypeVar

from ._config import Profile, Settings
from ._convert import Data
from ._events import Event
from ._inbox import within
from ._local import LocalMember
from ._member import SEND_PAUSE, Member
from ._store import Change, LocalStore, Store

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


class BlockingStore(LocalStore):
    """`BlockingMember.kv`, with the methods of Store."""

    def __init__(self, store: Store) -> None:
        super().__init__(store._engine)
        self._store = store

    def put(self, key: Data, value: Data, *, ack: int = 1, timeout: float = 5, ttl: float | None = None,
            owned: bool = False, version: int | None = None, seen: bytes | None = None) -> None:
        background.complete(
            self._store.put(key, value, ack=ack, timeout=timeout, ttl=ttl, owned=owned, version=version, seen=seen))

    def delete(self, key: Data, *, ack: int = 1, timeout: float = 5, version: int | None = None) -> bool:
        return background.complete(self._store.delete(key, ack=ack, timeout=timeout, version=version))

    def watch(self, prefix: Data = "", timeout: float | None = None) -> Iterator[Change]:
        """As Store.watch(). A step raises Timeout after `timeout` seconds, and the iterator remains usable."""
        return BlockingIterator(self._store.watch(prefix), timeout)


class BlockingMember(LocalMember):
    """Member without `async` and `await`. Any number of threads may use it at once."""

    def __init__(self, name: str | None = None, *, bind: str = "0.0.0.0", advertise: str | None = None,
                 join: str | Iterable[str] = (), join_timeout: float | None = 10, tags: Mapping[str, str] | None = None,
                 key: str | bytes | Sequence[str | bytes] | None = None, label: str = "", profile: Profile = "lan",
                 config: Settings | None = None, backlog: int = 10_000, datacenter: str = "") -> None:
        self._member = Member(name, bind=bind, advertise=advertise, join=join, join_timeout=join_timeout, tags=tags,
                              key=key, label=label, profile=profile, config=config, backlog=backlog,
                              datacenter=datacenter)
        self._engine = self._member._engine
        self.name = self._member.name
        self.kv = BlockingStore(self._member.kv)

    def __repr__(self) -> str:
        return f"<bruit.BlockingMember {self.name!r}>"

    def __enter__(self) -> "BlockingMember":
        return self.start()

    def __exit__(self, *_: object) -> None:
        self.leave()

    def start(self) -> "BlockingMember":
        background.complete(self._member.start())
        return self

    def leave(self, timeout: float = 5) -> None:
        background.complete(self._member.leave(timeout))

    def close(self) -> None:
        background.complete(self._member.close())

    def join(self, addresses: str | Iterable[str], *, timeout: float | None = 10, replay: bool = False,
             trusted: bool = False) -> None:
        background.complete(self._member.join(addresses, timeout=timeout, replay=replay, trusted=trusted))

    def wait(self, members: int, timeout: float | None = None) -> None:
        background.complete(self._member.wait(members, timeout))

    def events(self, timeout: float | None = None) -> Iterator[Event]:
        """As Member.events(). A step raises Timeout after `timeout` seconds, and the iterator remains usable."""
        return BlockingIterator(self._member.events(), timeout)

    def send(self, name: str, payload: Data = b"", *, coalesce: bool = False) -> None:
        while self._engine.call("held")[0]:
            time.sleep(SEND_PAUSE)
        self._engine.call("send", name, payload, number=coalesce)

    def query(self, name: str, payload: Data = b"", *, nodes: str | Iterable[str] | None = None,
              tags: Mapping[str, str] | None = None, timeout: float | None = None, relay: int = 0) -> dict[str, bytes]:
        return background.complete(
            self._member.query(name, payload, nodes=nodes, tags=tags, timeout=timeout, relay=relay))
