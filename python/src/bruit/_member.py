"""A member of a cluster, for asyncio."""
import asyncio
import contextlib
import functools
import itertools
import os
import re
import socket
from collections.abc import AsyncIterator, Iterable, Mapping, Sequence

from ._config import Profile, Settings, Watching, check_meta, configure, decode_key, encode_tags
from ._convert import Arena, Data, call_explained, shown_seed, to_address, to_bytes, to_count, to_list, to_nanoseconds
from ._counters import Counters
from ._direct import Direct
from ._errors import Closed, Invalid, Timeout, Unsent, check
from ._events import Event
from ._ffi import ffi, lib
from ._flush import flush
from ._inbox import Inbox, trace_level, within
from ._keyring import Keyring
from ._local import LocalMember
from ._services import Services
from ._store import Store
from ._thread import EngineThread
from ._tls import TLS, Trust, to_struct
from ._topics import Check, Judge, Subscription, Topic, TopicInfo

# The pause between attempts doubles: a seed that is just starting is found soon, and a dead one costs little.
JOIN_PAUSE_MIN = 0.05
JOIN_PAUSE_MAX = 1.0
# A seed that answers at all does so within this time.
JOIN_GRACE = 0.5
GOODBYE_NANOSECONDS = 5_000_000_000  # for each stage of a leave's goodbye, as the agent's -broadcast-timeout
# A start waits this long for the state of remembered members. They may all be gone, so it is no error if none answers.
REJOIN_GRACE = 2.0

# Gossip takes a window of events in some tens of milliseconds.
SEND_PAUSE = 0.005


class Member(LocalMember):
    """One member of a cluster of bruit or Serf. `async with` starts it, joins, and leaves at the end.

    Its attributes `kv`, `counters`, `services`, `direct`, `keyring` and `tls` have further calls.

    name        unique in the cluster; by default the host's name
    bind        "host" or "host:port" for UDP and TCP; the default port is 7946, and 0 takes a free one. Of a range,
                as in "0.0.0.0:7946-7953", it takes the first free port; the default name is then HOST-PORT
    advertise   the address that others use, if it differs
    join        trusted seeds, as for join(); one must answer within `join_timeout` seconds (None: no limit)
    join_in_background  the start does not wait for a seed, and the member tries them until one answers
    tags        a dict of texts that all members see, 512 bytes in all
    key         encrypts the gossip: 16, 24 or 32 bytes, or base64 from `bruit keygen`; in a list, all decrypt and the
                first encrypts
    tls         our own certificate, which `bruit revoke` can revoke, instead of a key that all share
    open_to     without a key or required TLS, a member talks only with private addresses; this adds ranges such as
                "203.0.113.0/24", and so does the variable BRUIT_OPEN_TO
    label       keeps clusters apart that share a network
    datacenter  members that were given different ones refuse each other; without one, a member joins any
    profile     the timing of the cluster: "lan", "wan" or "local"
    config      single fields of <bruit/config.h>, limits such as `kv_memory`, `kv_ack`, and `cut_off_timeout`,
                `reconnect_timeout` and `owner_grace`; durations are in seconds
    backlog     the number of events kept for events()
    watch       link monitoring, which finds a crash in milliseconds; "fast" also finds dead hosts sooner, and
                `watch_window` in `config` sets its window
    data_dir    keeps the keys and the members in this directory, in the agent's format; unless we have left, we join
                those members again
    service_grace  how long the services of a crashed member keep their health here; by default a suspicion
    memberlist  joins plain memberlist programs, which have no events, queries, state or services
    meta        our metadata as bytes instead of `tags`, for such a cluster
    start_empty  for the first start of a cluster: an empty store becomes synced even if its seeds refuse us or are down
    """

    _engine: EngineThread

    def __init__(self, name: str | None = None, *, bind: str = "0.0.0.0", advertise: str | None = None,
                 join: str | Iterable[str] | None = (), join_timeout: float | None = 10,
                 join_in_background: bool = False, tags: Mapping[str, str] | None = None,
                 key: str | bytes | Sequence[str | bytes] | None = None, label: str = "", profile: Profile = "lan",
                 config: Settings | None = None, backlog: int = 10_000, datacenter: str = "", watch: Watching = True,
                 data_dir: str | os.PathLike[str] | None = None, service_grace: float | None = None,
                 memberlist: bool = False, meta: Data | None = None, start_empty: bool = False,
                 tls: TLS | None = None, open_to: str | Iterable[str] = ()) -> None:
        self.name = socket.gethostname() if name is None else name
        if not self.name:
            raise Invalid("the name is empty: pass None for the host's name")
        self._advertise = advertise
        self._seeds, self._join_timeout = to_list(() if join is None else join), join_timeout
        self._joins_in_background = join_in_background
        self._arena = arena = Arena()
        self._config = ffi.new("struct bruit_config *")
        self._options = ffi.new("struct bruit_thread_options *", {"config": self._config})
        self._options.bind = arena.new("char[]", to_address(bind))
        configure(self._config, profile, {"watch": watch, "start_empty": start_empty, **(config or {})}, self._options)
        if memberlist:
            if data_dir is not None or service_grace is not None:
                raise Invalid("a plain memberlist cluster has no state or services: omit data_dir and service_grace")
            lib.br_py_config_memberlist(self._config)
        if data_dir is not None:
            path = os.fsencode(data_dir)
            if not path or b"\0" in path:
                raise Invalid(f"data_dir is no path: {data_dir!r}; pass None to keep the state in memory")
            self._options.data_dir = arena.new("char[]", path)
        is_named_by_port = name is None and re.search(rb":\d+-\d+$", to_address(bind))
        self._config.name = arena.borrow("" if is_named_by_port else self.name)
        self._config.label = arena.borrow(label)
        self._config.datacenter = arena.borrow(datacenter)
        if tags and meta is not None:
            raise Invalid("pass tags or meta, not both: the tags are a format of the metadata")
        if tags or (meta is None and not memberlist):
            meta = encode_tags(tags or {})
        self._config.meta = arena.borrow(check_meta(meta or b""))
        if key is not None:
            keys = [key] if isinstance(key, (str, bytes)) else key
            if not keys:
                raise Invalid("the list of keys is empty: pass None for gossip without encryption")
            self._config.keys = arena.new("struct bruit_bytes[]", [arena.borrow(decode_key(each)) for each in keys])
            self._config.key_count = len(keys)
        ranges = ",".join(to_list(open_to))
        if "\0" in ranges:
            raise Invalid(f"open_to has a zero byte: {ranges!r}")
        self._options.open_to = arena.new("char[]", to_bytes(ranges))
        self._options.expects_join = bool(self._seeds)
        self._options.tls = to_struct(tls, arena)
        self._engine = EngineThread(self.name, data_dir is not None, self._config)
        self._inbox = Inbox(self._engine, to_count("backlog", backlog, 1, 2**31))
        self._tickets = itertools.count()
        self._leaving = asyncio.Lock()
        self._sending = asyncio.Lock()
        self._was_started = False
        self.kv = Store(self._inbox)
        self.counters = Counters(self.kv)
        self.services = Services(self._inbox)
        self.keyring = Keyring(self._inbox)
        self.tls = Trust(self._engine)
        self.direct = Direct(self._inbox)
        self._judge = Judge(self._inbox)
        if service_grace is not None:
            grace = to_nanoseconds("service_grace", service_grace)
            self._inbox.prepare(functools.partial(self._engine.call, "service grace", number=grace))

    def __repr__(self) -> str:
        return f"<bruit.Member {self.name!r}>"

    async def __aenter__(self) -> "Member":
        return await self.start()

    async def __aexit__(self, *exception: object) -> None:
        try:
            await self.leave()
        except Unsent:
            if not any(exception):  # otherwise the log has it, and the block's own exception matters more
                raise

    async def start(self) -> "Member":
        """Opens the sockets and joins. After a failure or a cancellation it leaves whom it met, and nothing is open."""
        if self._was_started:
            raise RuntimeError("a member starts only once: make a new one")
        if self._advertise is not None:
            advertise = ffi.addressof(self._config, "advertise")
            call_explained(lib.bruit_uv_resolve, to_address(self._advertise), 0, advertise)
        try:
            self._inbox.open(self._engine.start(self._options, trace_level()))
            self._was_started = True
            if self._config.name.size == 0:
                self.name = self._engine.name = self._engine.call("self")[0][0]
            self._inbox.run_prepared()
            if self._seeds and self._joins_in_background:
                self._engine.join_in_background(self._seeds)
            elif self._seeds:
                await self.join(self._seeds, timeout=self._join_timeout, trusted=True)
            elif self._options.data_dir and not self._joins_in_background:
                with contextlib.suppress(Timeout):
                    await within(REJOIN_GRACE, self.kv._until_synced, str)
        except BaseException as error:
            await self._abandon_start(JOIN_GRACE if isinstance(error, asyncio.CancelledError) else 0)
            raise
        return self

    async def _abandon_start(self, grace: float) -> None:
        """Leaves, after the attempts under way: a seed knows us before its answer tells us whom to say goodbye to."""
        async def until_answered() -> None:
            while self._inbox.open_joins > 0:
                await self._inbox.news()

        try:
            with contextlib.suppress(Closed, Timeout):
                await within(grace, until_answered, str)
            with contextlib.suppress(Closed, Unsent):
                if len(self.alive) > 1:  # nobody else would hear of a leave, and it would use up an announced restart
                    await self.leave()
        finally:
            await self.close()

    async def flush(self, timeout: float | None = 30) -> None:
        """Waits until another member holds our writes, user events and messages on topics so far. The member stays.

        It returns at once if nothing waits, and succeeds if no other member is left. A member that has seeds first
        waits for its join. Raises Unsent where leave() would, or after `timeout`; the member then keeps what is unsent.
        """
        await flush(self._inbox, timeout)

    async def leave(self, timeout: float | None = None) -> None:
        """Flushes our last writes, messages and answers to a peer, tells the cluster, and stops.

        The flush lasts while it makes progress, for at most 30 seconds. With `timeout` it has that long, and the
        whole leave twice as long. Raises Unsent if the flush fails; the member has stopped all the same. The
        leave of the last member succeeds, and logs a warning with what ends with it.
        """
        if timeout is None:
            await self._stop_in_order("stop to leave", GOODBYE_NANOSECONDS)
        else:
            await self._stop_in_order("leave", to_nanoseconds("timeout", timeout))

    async def close(self, *, restart: bool = False, timeout: float | None = None) -> None:
        """Stops at once. The others then detect a failure.

        With `restart`, the member first flushes as `leave` does, for at most `timeout`, and may raise Unsent. The
        others then hear that a successor will come. If it comes within a suspicion, they get no event.
        """
        if restart:
            limit = lib.BRUIT_STOP_LIMIT if timeout is None else to_nanoseconds("timeout", timeout)
            await self._stop_in_order("stop to restart", limit)
        else:
            await self._stop()

    async def _stop_in_order(self, operation: str, nanoseconds: int) -> None:
        async with self._leaving:
            try:
                with contextlib.suppress(Closed):
                    self._inbox.require_open()
                    self._inbox.is_stopping = True
                    if not self._inbox.is_giving_up and not self._engine.is_exiting:
                        self._engine.call(operation, number=nanoseconds)
                    if self._inbox.remains is None:
                        await self._inbox.result("left", 0, cancel="hurry stop")
                remains, self._inbox.remains = self._inbox.remains, None  # also of a stop that the member began itself
                if remains:
                    raise Unsent(self._engine.describe_unsent(remains))
            finally:
                await self._stop()

    async def _stop(self) -> None:
        if self._engine.is_exiting and self._engine.is_running:  # a daemon thread must not cut the exit's flush short
            return
        if self._was_started and not self._engine.is_inherited:  # a forked child shares the parent's selector
            self._inbox.is_stopping = True
            await asyncio.shield(self._inbox.close())
        else:
            self._engine.stop()

    async def join(self, addresses: str | Iterable[str], *, timeout: float | None = 10, replay: bool = False,
                   trusted: bool = False) -> None:
        """Tries all addresses until one answers, or raises Timeout. The default port is ours; 7946 if we bound 0.

        An address is "host", "host:port" or "srv://NAME"; if `trusted`, also "file://PATH" or "exec://COMMAND". After a
        success all stay seeds, and are looked up again until we leave. A join that reaches only ourselves succeeds,
        and logs a warning. Within `timeout` it also waits for the replicated state; see `kv.synced`. While a seed
        refuses us or its name gets no answer, an empty store stays unsynced, unless the member has `start_empty`.

        With `replay`, we also receive the recent user events of the cluster.
        """
        reasons = {address: f"{shown_seed(address)} did not answer" for address in to_list(addresses)}
        if not reasons:
            raise Invalid("join needs at least one address")
        if timeout is not None:
            to_nanoseconds("timeout", timeout)
        started = asyncio.get_running_loop().time()
        attempts = [asyncio.ensure_future(self._join_one(address, replay, trusted, reasons)) for address in reasons]
        if self._options.expects_join and not self._joins_in_background and not self.kv.synced:
            attempts.append(asyncio.ensure_future(self._until_serving()))
        try:
            done, _ = await asyncio.wait(attempts, timeout=timeout, return_when=asyncio.FIRST_COMPLETED)
            if not done:
                self._engine.call("join ended")  # a refusal shows that a cluster exists
                raise Timeout(f"could not join in {timeout} s: " + "; ".join(reasons.values()))
            for attempt in done:
                attempt.result()
            self._engine.keep_seeds(list(reasons), replay, trusted)
        finally:
            for attempt in attempts:
                attempt.cancel()
            await asyncio.gather(*attempts, return_exceptions=True)
        self._engine.call("join ended")
        if self._options.expects_join and not self._joins_in_background:
            self._engine.call("expect no join")
        left = None if timeout is None else max(0, started + timeout - asyncio.get_running_loop().time())
        with contextlib.suppress(Timeout):
            await within(left, self.kv._until_synced, str)

    async def _until_serving(self) -> None:
        """An attempt waits for all addresses of a name or file, and one that hangs may take the whole timeout."""
        await self.wait(2)
        await self.kv._until_synced()

    async def _join_one(self, address: str, replay: bool, trusted: bool, reasons: dict[str, str]) -> None:
        pause = JOIN_PAUSE_MIN
        while True:
            ticket = next(self._tickets)
            self._engine.join(address, replay, trusted, ticket)
            self._inbox.open_joins += 1
            error, reasons[address] = await self._inbox.result("joined", ticket)
            if error == 0:
                return
            if -error == lib.BRUIT_EINVAL:
                raise Invalid(reasons[address])
            await asyncio.sleep(pause)
            pause = min(2 * pause, JOIN_PAUSE_MAX)

    async def wait(self, members: int, timeout: float | None = None) -> None:
        """Waits until at least this many members are live, including us, or raises Timeout."""
        def count_live() -> int:
            return int(self._engine.call("count live")[0])

        async def until_enough() -> None:
            while count_live() < members:
                await self._inbox.news()

        await within(timeout, until_enough, lambda: f"only {count_live()} of {members} members after {timeout} s")

    async def force_leave(self, name: str, *, prune: bool = False) -> None:
        """Marks a failed member as left on all members; `prune` also removes it. A live member refutes this."""
        self._inbox.require_open()
        [request] = self._engine.call("force leave", name, number=prune)
        [error] = await self._inbox.result("forced", request)
        check(-error)

    def events(self) -> AsyncIterator[Event]:
        """Iterates over the events until the member stops.

        A new iterator begins with the oldest event that nobody has read. From there on, each iterator gets all events.
        """
        return EventReader(self._inbox)

    def topic(self, name: str, *, check: Check | None = None, replay: bool = False, newest: bool = False) -> Topic:
        """A topic to publish on, and to read from now on; with `replay`, from the oldest message that we keep.

        With `newest`, it begins with the newest message that was published before, if the members still keep it.

        `check`, a function or coroutine function, gets each Message of others before we read it or pass it on. It
        returns True, False (readers get Lost), or "reject" (it may be forged: ask another neighbour). Make the topic
        before start() so that no message passes unchecked.
        """
        return Topic(self._inbox, self._judge, name, replay, newest, check)

    def subscribe(self, prefix: str = "", *, check: Check | None = None, replay: bool = False,
                  newest: bool = False) -> Subscription:
        """As topic(), to read all topics that begin with `prefix`."""
        return Subscription(self._inbox, self._judge, prefix, replay, newest, check)

    @property
    def topics(self) -> list[TopicInfo]:
        """The topics with a message in the last hour, by name."""
        return [TopicInfo(*fields) for fields in sorted(self._engine.call("topics"))]

    def broadcast(self, payload: Data, *, name: str = "") -> None:
        """Gossips to a few members of a plain memberlist cluster. It may arrive several times, or never.

        It replaces a waiting broadcast with the same `name`, which is not sent.
        """
        self._engine.call("broadcast", name, payload)

    def set_state(self, state: Data) -> None:
        """Sets memberlist's LocalState, which others get as RemoteState. Call it before start() for the join."""
        self._inbox.prepare(functools.partial(self._engine.call, "set state", value=to_bytes(state)))

    async def send(self, name: str, payload: Data = b"", *, coalesce: bool = False) -> None:
        """Sends a UserEvent to all members, including us. With `coalesce`, agents may skip it for a newer one.

        By default, name and payload may have 472 bytes together.
        Callers that are faster than gossip wait for their turn, in the order of their calls.
        """
        with self._inbox.before_engine("user events"):
            async with self._sending:
                while self._engine.call("held")[0]:
                    await asyncio.sleep(SEND_PAUSE)
                self._engine.call("send", name, payload, number=coalesce)
        await asyncio.sleep(0)  # a loop of sends must not starve the readers

    async def query(self, name: str, payload: Data = b"", *, nodes: str | Iterable[str] | None = None,
                    tags: Mapping[str, str] | None = None, timeout: float | None = None,
                    relay: int = 0) -> dict[str, bytes]:
        """Sends a Query, and returns the responses by member when all have come or the time is over.

        It asks all members including us, or those in `nodes` whose tags match the regular expressions in `tags`.
        The default timeout grows with the cluster. `relay` members forward a copy of each response.
        """
        self._inbox.require_open()
        arena = Arena()
        names = [] if nodes is None else [arena.borrow(node) for node in to_list(nodes)]
        if nodes is not None and not names:
            return {}  # on the wire, no names would mean all members
        filters = [(arena.borrow(tag), arena.borrow(pattern)) for tag, pattern in (tags or {}).items()]
        params = ffi.new("struct bruit_query_params *", {
            "struct_size": ffi.sizeof("struct bruit_query_params"),
            "name": arena.borrow(name), "payload": arena.borrow(payload),
            "nodes": arena.new("struct bruit_bytes[]", names), "node_count": len(names),
            "tags": arena.new("struct bruit_tag_filter[]", filters), "tag_count": len(filters),
            "relay_factor": to_count("relay", relay, 0, 255),
            "timeout": 0 if timeout is None else max(1, to_nanoseconds("timeout", timeout)),
            "until": lib.BRUIT_QUERY_UNTIL_RESPONDED,
        })
        [request] = self._engine.call("query", options=params)
        self._inbox.responses[request] = {}
        try:
            await self._inbox.result("asked", request, cancel="stop query")
        finally:
            responses = self._inbox.responses.pop(request)
        return responses


class EventReader(AsyncIterator[Event]):
    """A class instead of a generator, because a timeout around one step would end a generator."""

    def __init__(self, inbox: Inbox) -> None:
        self._inbox = inbox
        self._position = inbox.backlog.first_unread

    async def __anext__(self) -> Event:
        inbox = self._inbox
        while self._position == inbox.backlog.end:
            with inbox.until_stopped():
                await inbox.news()
        event, self._position = inbox.backlog.read(self._position)
        return event
