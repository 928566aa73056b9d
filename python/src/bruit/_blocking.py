"""A member for programs with threads. Its calls run the coroutines of Member on a loop in the background."""
import contextlib
import inspect
import os
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Literal, Self, overload

from ._background import BlockingIterator, background
from ._config import Profile, Settings, Watching
from ._convert import Data, to_bytes
from ._counters import Counters, LocalCounters
from ._direct import Direct, DirectMessage, Listener
from ._events import Event, Lost
from ._keyring import Keyring
from ._local import LocalMember
from ._member import SEND_PAUSE, Member
from ._services import Health, Instance, LocalServices, Services
from ._store import Change, LocalStore, Mark, Store
from ._tls import TLS
from ._topics import Check, Message, Subscription, Topic, TopicInfo, Verdict
from ._worker import Worker


class BlockingStore(LocalStore):
    """`BlockingMember.kv`, with the methods of Store."""

    def __init__(self, store: Store) -> None:
        super().__init__(store._engine)
        self._store = store

    def put(self, key: Data, value: Data, *, ack: int = 0, ack_zones: int = 0, timeout: float = 5,
            ttl: float | None = None, owned: bool = False, version: int | None = None,
            seen: bytes | None = None) -> None:
        """As Store.put(): writes, and waits until a second member holds the write, or `ack` members."""
        background.complete(self._store.put(key, value, ack=ack, ack_zones=ack_zones, timeout=timeout, ttl=ttl,
                                            owned=owned, version=version, seen=seen))

    def delete(self, key: Data, *, ack: int = 0, ack_zones: int = 0, timeout: float = 5,
               version: int | None = None) -> bool:
        """As Store.delete(): deletes a key, and returns whether it had a value."""
        return background.complete(
            self._store.delete(key, ack=ack, ack_zones=ack_zones, timeout=timeout, version=version))

    def wait_synced(self, timeout: float | None = None) -> None:
        """As Store.wait_synced(): waits until we have the cluster's keys and services, or raises Timeout."""
        background.complete(self._store.wait_synced(timeout))

    @overload
    def watch(self, prefix: Data = "", timeout: float | None = None, *,
              mark_synced: Literal[False] = False) -> Iterator[Change]: ...
    @overload
    def watch(self, prefix: Data = "", timeout: float | None = None, *,
              mark_synced: bool) -> Iterator[Change | Mark]: ...

    def watch(self, prefix: Data = "", timeout: float | None = None, *,
              mark_synced: bool = False) -> Iterator[Change | Mark]:
        """As Store.watch(). A step raises Timeout after `timeout` seconds, and the iterator remains usable."""
        return BlockingIterator(self._store.watch(prefix, mark_synced=mark_synced), timeout)


class BlockingCounters(LocalCounters):
    """`BlockingMember.counters`, with the methods of Counters."""

    def __init__(self, counters: Counters) -> None:
        super().__init__(counters._engine)
        self._counters = counters

    def reset(self, name: Data, *, ack: int = 0, ack_zones: int = 0, timeout: float = 5) -> None:
        """As Counters.reset(): takes back the adds that we have seen, and waits as a write does."""
        background.complete(self._counters.reset(name, ack=ack, ack_zones=ack_zones, timeout=timeout))


class BlockingServices(LocalServices):
    """`BlockingMember.services`, with the methods of Services."""

    def __init__(self, services: Services) -> None:
        super().__init__(services._engine)
        self._services = services

    def watch(self, name: str, *, tag: str | None = None, health: Health = "passing",
              timeout: float | None = None) -> Iterator[list[Instance]]:
        """As Services.watch(). A step raises Timeout after `timeout` seconds, and the iterator remains usable."""
        return BlockingIterator(self._services.watch(name, tag=tag, health=health), timeout)


class BlockingKeyring:
    """`BlockingMember.keyring`, with the methods of Keyring."""

    def __init__(self, keyring: Keyring) -> None:
        self._keyring = keyring

    def install(self, key: str | bytes) -> None:
        """As Keyring.install(): adds a key with which all members decrypt."""
        background.complete(self._keyring.install(key))

    def use(self, key: str | bytes) -> None:
        """As Keyring.use(): all members encrypt with this installed key."""
        background.complete(self._keyring.use(key))

    def remove(self, key: str | bytes) -> None:
        """As Keyring.remove(): removes a key that is not in use."""
        background.complete(self._keyring.remove(key))

    def list(self) -> dict[str, tuple[str, ...]]:
        """As Keyring.list(): the keys of each member in base64, the one in use first."""
        return background.complete(self._keyring.list())


class BlockingSubscription(BlockingIterator[Message | Lost]):
    """Subscription for threads."""

    def __init__(self, subscription: Subscription, timeout: float | None) -> None:
        super().__init__(subscription, timeout)
        self.name = subscription.name
        self._subscription = subscription

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def __next__(self) -> Message | Lost:
        if self._is_fetching or self._arrived:  # an older message comes first
            return super().__next__()
        try:
            return self._subscription._take()  # spares two switches of threads for most of a burst
        except IndexError:
            return super().__next__()

    def close(self) -> None:
        """As Subscription.close(): ends the iteration and the check."""
        background.call(self._subscription.close)
        self._arrived.clear()


class BlockingTopic(BlockingSubscription):
    """Topic for threads."""

    def __init__(self, topic: Topic, timeout: float | None) -> None:
        super().__init__(topic, timeout)
        self._topic = topic

    def publish(self, payload: Data) -> None:
        """As Topic.publish(): publishes up to 8 MiB, and waits while the neighbours are behind."""
        if not self._topic._inbox.engine.try_publish(self._topic._raw_name, to_bytes(payload)):
            background.complete(self._topic.publish(payload))

    async def _publish_from_loop(self, payload: Data) -> None:
        """As publish(), for a coroutine that must not block its own loop."""
        if not self._topic._inbox.engine.try_publish(self._topic._raw_name, to_bytes(payload)):
            await background.submit(self._topic.publish(payload))

    async def _next_from_loop(self) -> Message | Lost:
        """As next(), for one such coroutine. A cancellation may lose a message."""
        with contextlib.suppress(IndexError):
            return self._topic._take()
        return await background.submit(self._topic.__anext__())


def on_own_thread(check: Check | None) -> Check | None:
    """A check may block, or use the member, so it cannot run on the shared loop."""
    if check is None or not callable(check):
        return check
    worker = Worker()

    async def run(message: Message) -> Verdict:
        is_awaited = True
        try:
            result = await worker.run(lambda: is_awaited and check(message))
        finally:
            is_awaited = False  # the subscription may have been closed while this call was queued
        return await result if inspect.isawaitable(result) else result

    return run


class BlockingListener(BlockingIterator[DirectMessage]):
    """Listener for threads."""

    def __init__(self, listener: Listener, timeout: float | None) -> None:
        super().__init__(listener, timeout)
        self._listener = listener

    def __enter__(self) -> "BlockingListener":
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def close(self) -> None:
        """As Listener.close(): ends the iteration. After the last listener, senders get Refused."""
        background.call(self._listener.close)


class BlockingDirect:
    """`BlockingMember.direct`, with the methods of Direct."""

    def __init__(self, direct: Direct) -> None:
        self._direct = direct

    def send(self, to: str, payload: Data = b"", *, timeout: float = 5) -> None:
        """As Direct.send(): sends to the member with this name, and returns when its program has taken the message."""
        background.complete(self._direct.send(to, payload, timeout=timeout))

    def request(self, to: str, payload: Data = b"", *, timeout: float = 5) -> bytes:
        """As Direct.request(): sends to the member with this name, and returns its answer."""
        return background.complete(self._direct.request(to, payload, timeout=timeout))

    def listen(self, timeout: float | None = None) -> BlockingListener:
        """As Direct.listen(). A step raises Timeout after `timeout` seconds, and the iterator remains usable."""
        return BlockingListener(background.call(self._direct.listen), timeout)


class BlockingMember(LocalMember):
    """Member without `async` and `await`. Any number of threads may use it at once.

    The calls that return an iterator also take a `timeout`. A step then raises Timeout after that many seconds, and
    the iterator remains usable. The `check` of a topic runs on a thread of its own.
    """

    def __init__(self, name: str | None = None, *, bind: str = "0.0.0.0", advertise: str | None = None,
                 join: str | Iterable[str] | None = (), join_timeout: float | None = 10,
                 join_in_background: bool = False, tags: Mapping[str, str] | None = None,
                 key: str | bytes | Sequence[str | bytes] | None = None, label: str = "", profile: Profile = "lan",
                 config: Settings | None = None, backlog: int = 10_000, datacenter: str = "", watch: Watching = True,
                 data_dir: str | os.PathLike[str] | None = None, service_grace: float | None = None,
                 memberlist: bool = False, meta: Data | None = None, start_empty: bool = False,
                 tls: TLS | None = None, open_to: str | Iterable[str] = ()) -> None:
        self._member = Member(name, bind=bind, advertise=advertise, join=join, join_timeout=join_timeout,
                              join_in_background=join_in_background, tags=tags, key=key, label=label, profile=profile,
                              config=config, backlog=backlog, datacenter=datacenter, watch=watch, data_dir=data_dir,
                              service_grace=service_grace, memberlist=memberlist, meta=meta, start_empty=start_empty,
                              tls=tls, open_to=open_to)
        self._engine = self._member._engine
        self.name = self._member.name
        self.kv = BlockingStore(self._member.kv)
        self.counters = BlockingCounters(self._member.counters)
        self.services = BlockingServices(self._member.services)
        self.keyring = BlockingKeyring(self._member.keyring)
        self.tls = self._member.tls
        self.direct = BlockingDirect(self._member.direct)

    def __repr__(self) -> str:
        return f"<bruit.BlockingMember {self.name!r}>"

    def __enter__(self) -> "BlockingMember":
        return self.start()

    def __exit__(self, *exception: object) -> None:
        background.complete(self._member.__aexit__(*exception))

    def start(self) -> "BlockingMember":
        """As Member.start(): opens the sockets and joins. A `with` block does this, and leaves at its end."""
        self.name = background.complete(self._member.start()).name
        return self

    def flush(self, timeout: float | None = 30) -> None:
        """As Member.flush(): waits until another member holds our data so far, or raises Unsent."""
        background.complete(self._member.flush(timeout))

    def leave(self, timeout: float | None = None) -> None:
        """As Member.leave(): flushes, tells the cluster, and stops. Raises Unsent if the flush fails."""
        background.complete(self._member.leave(timeout))

    def close(self, *, restart: bool = False, timeout: float | None = None) -> None:
        """As Member.close(): stops at once, like a crash. With `restart`, it flushes and announces a successor."""
        background.complete(self._member.close(restart=restart, timeout=timeout))

    def join(self, addresses: str | Iterable[str], *, timeout: float | None = 10, replay: bool = False,
             trusted: bool = False) -> None:
        """As Member.join(): tries all addresses until one answers, or raises Timeout."""
        background.complete(self._member.join(addresses, timeout=timeout, replay=replay, trusted=trusted))

    def wait(self, members: int, timeout: float | None = None) -> None:
        """As Member.wait(): waits until at least this many members are live, including us, or raises Timeout."""
        background.complete(self._member.wait(members, timeout))

    def force_leave(self, name: str, *, prune: bool = False) -> None:
        """As Member.force_leave(): marks a failed member as left on all members; `prune` also removes it."""
        background.complete(self._member.force_leave(name, prune=prune))

    def events(self, timeout: float | None = None) -> Iterator[Event]:
        """As Member.events(). A step raises Timeout after `timeout` seconds, and the iterator remains usable."""
        return BlockingIterator(self._member.events(), timeout)

    def topic(self, name: str, *, check: Check | None = None, replay: bool = False, newest: bool = False,
              timeout: float | None = None) -> BlockingTopic:
        """As Member.topic(), with a `timeout` for each step as in events(). `check` runs on a thread of its own."""
        return BlockingTopic(background.call(
            lambda: self._member.topic(name, check=on_own_thread(check), replay=replay, newest=newest)), timeout)

    def subscribe(self, prefix: str = "", *, check: Check | None = None, replay: bool = False, newest: bool = False,
                  timeout: float | None = None) -> BlockingSubscription:
        """As topic(), to read all topics that begin with `prefix`."""
        return BlockingSubscription(background.call(
            lambda: self._member.subscribe(prefix, check=on_own_thread(check), replay=replay, newest=newest)), timeout)

    @property
    def topics(self) -> list[TopicInfo]:
        """The topics with a message in the last hour, by name."""
        return self._member.topics

    def broadcast(self, payload: Data, *, name: str = "") -> None:
        """As Member.broadcast(): gossips to a few members of a plain memberlist cluster."""
        self._member.broadcast(payload, name=name)

    def set_state(self, state: Data) -> None:
        """As Member.set_state(): sets memberlist's LocalState, which others get as RemoteState."""
        self._member.set_state(state)

    def send(self, name: str, payload: Data = b"", *, coalesce: bool = False) -> None:
        """As Member.send(): sends a UserEvent to all members, including us, and waits while gossip is behind."""
        with self._member._inbox.before_engine("user events"):
            while self._engine.call("held")[0]:
                time.sleep(SEND_PAUSE)
            self._engine.call("send", name, payload, number=coalesce)

    def query(self, name: str, payload: Data = b"", *, nodes: str | Iterable[str] | None = None,
              tags: Mapping[str, str] | None = None, timeout: float | None = None, relay: int = 0) -> dict[str, bytes]:
        """As Member.query(): sends a Query, and returns the responses by member."""
        return background.complete(
            self._member.query(name, payload, nodes=nodes, tags=tags, timeout=timeout, relay=relay))
