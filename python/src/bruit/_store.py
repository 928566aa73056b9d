"""Replicated key-value state; docs/concepts/keys.md has the guarantees."""
import time
from collections.abc import AsyncIterator, Iterator
from dataclasses import dataclass, field
from typing import Any, Literal, overload

from ._convert import Arena, Data, Engine, to_bytes, to_count, to_nanoseconds
from ._errors import Error, Incomplete, Invalid, Timeout, Unsynced, check
from ._ffi import ffi, lib
from ._inbox import Inbox, within
from ._reader import watch_until

Change = tuple[str, bytes | None]
Mark = tuple[None, None]


@dataclass(frozen=True, slots=True)
class Entry:
    """One value of a key. `version` is that of the key with all its values, and `ttl` the remaining seconds.

    `index` is higher than that of each value that this one has replaced, on every member.
    """

    key: str
    value: bytes
    version: int
    ttl: float | None
    owner: str | None
    seen: bytes = field(repr=False)
    index: int = 0


def read_certainly(engine: Engine, consequence: str, operation: str, name: Data = b"", value: Data = b"", *,
                   number: int = 1) -> list[Any]:
    """Runs an operation that fails while this member may lack what the cluster has."""
    try:
        return engine.call(operation, name, value, number=number)
    except Error as error:
        for doubt in Unsynced, Incomplete:
            if error.code == doubt.code:
                raise doubt(f"{consequence}, because {error}") from None
        raise


class LocalStore:
    """Reads the member's own copy of the state, from any thread."""

    def __init__(self, engine: Engine) -> None:
        self._engine = engine

    @property
    def synced(self) -> bool:
        """False while a missing key may exist: a join has not brought the cluster's state yet, or that is too large.

        It is also False while this member is shut out.
        """
        return self._doubt() is None

    @property
    def complete(self) -> bool:
        """Like `synced`, but also False after the member has given up waiting for a silent seed that may hold keys."""
        return bool(self._engine.call("is complete")[0]) and self.synced

    def _doubt(self) -> Unsynced | None:
        try:
            read_certainly(self._engine, "keys may be missing", "require state")
        except Unsynced as doubt:
            return doubt
        return None

    @overload
    def get(self, key: Data) -> bytes | None: ...
    @overload
    def get[T](self, key: Data, default: T) -> bytes | T: ...

    def get[T](self, key: Data, default: T | None = None) -> bytes | T | None:
        """The value; of concurrent values, the one that wins on all members. Raises Unsynced as entries() does."""
        entries = self.entries(key)
        return entries[0].value if entries else default

    def entries(self, key: Data) -> list[Entry]:
        """All concurrent values of the key, the winner first.

        Raises Unsynced if we lack it and are not synced, and Incomplete if we have had no room for its newest value.
        """
        rows = read_certainly(self._engine, f"{key!r} may well exist with a value that we lack", "get", key)
        return [Entry(*fields) for fields in rows]

    def items(self, prefix: Data = "") -> Iterator[tuple[str, bytes]]:
        """The keys that begin with `prefix`, in byte order, with their values. Raises Unsynced in doubt."""
        read_certainly(self._engine, "any key may be missing", "require prefix", prefix)
        return self._held_items(prefix)

    def _held_entries(self, key: Data) -> list[Entry]:
        return [Entry(*fields) for fields in self._engine.call("get", key)]

    def _held_items(self, prefix: Data) -> Iterator[tuple[str, bytes]]:
        last = ""
        while page := self._engine.call("list", prefix, last):
            for last, value, *_ in page:
                yield last, value

    def __getitem__(self, key: Data) -> bytes:
        value = self.get(key)
        if value is None:
            raise KeyError(key)
        return value

    def __contains__(self, key: Data) -> bool:
        return self.get(key) is not None

    def __iter__(self) -> Iterator[str]:
        return (key for key, _ in self.items())


def write_options(ack: int, ack_zones: int, timeout: float, version: int | None) -> Any:
    how = ffi.new("struct bruit_kv_write *")
    how.struct_size = ffi.sizeof(how[0])
    how.ack = to_count("ack", ack, 0, lib.BRUIT_KV_ACK_MAX)
    how.ack_zones = to_count("ack_zones", ack_zones, 0, lib.BRUIT_KV_ACK_MAX)
    how.ack_timeout = max(1, to_nanoseconds("timeout", timeout))
    if version is not None:
        how.mode, how.version = lib.BRUIT_KV_COMPARE, to_count("version", version, 0, 2**64 - 1)
    return how


class Store(LocalStore):
    """`Member.kv`. Every member holds all keys in memory, and may write.

    `kv[key]`, `key in kv` and `for key in kv` read our copy as if it were a dict.
    """

    def __init__(self, inbox: Inbox) -> None:
        super().__init__(inbox.engine)
        self._inbox = inbox

    async def put(self, key: Data, value: Data, *, ack: int = 0, ack_zones: int = 0, timeout: float = 5,
                  ttl: float | None = None, owned: bool = False, version: int | None = None,
                  seen: bytes | None = None) -> None:
        """Writes, and waits for the initial sync and until a second member holds the write, if there is one.

        Nothing was written if it raises Unsynced, or Unreachable for a member that is cut off or has lost its seeds.
        After Timeout the write still spreads. With `ack` it waits for that many members instead, including us. So
        `ack=1` needs no other member, and neither does an `owned` value.

        With a data directory, the write is on our disk when this returns. With `ack_zones`, members with that many
        different values of the tag `zone` must hold it, on a disk in each zone that has a live one.

        The value ends after `ttl` seconds. With `owned` it is an ephemeral key: others hide it 30 s after this member
        has failed or left, or as soon as another process has its name, and show it again after a partition. With
        `version` (0: no value) it raises Changed if our copy has another one. With `seen` of an Entry it replaces only
        the values read then.

        An ephemeral write waits up to 3 s for the initial sync, so that it replaces the cluster's value.
        """
        if version is not None and seen is not None:
            raise Invalid("pass version or seen, not both")
        if ttl is not None and (owned or ttl < 0.001):
            raise Invalid("ttl must be at least 0.001 seconds, and an owned value cannot have one")
        arena = Arena()
        how = write_options(ack, ack_zones, timeout, version)
        if seen is not None:
            how.mode, how.seen = lib.BRUIT_KV_SEEN, arena.borrow(seen)
        if ttl is not None:
            how.lifetime, how.ttl = lib.BRUIT_KV_EXPIRES, to_nanoseconds("ttl", ttl)
        if owned:
            how.lifetime = lib.BRUIT_KV_OWNED
        await self._write("put", key, value, how)

    async def delete(self, key: Data, *, ack: int = 0, ack_zones: int = 0, timeout: float = 5,
                     version: int | None = None) -> bool:
        """Deletes a key, with options as for put(). Returns whether the key had a value."""
        try:
            await self._write("delete", key, b"", write_options(ack, ack_zones, timeout, version))
        except Error as error:
            if error.code != "BRUIT_ENOENT":
                raise
            return False
        return True

    @overload
    def watch(self, prefix: Data = "", *, mark_synced: Literal[False] = False) -> AsyncIterator[Change]: ...
    @overload
    def watch(self, prefix: Data = "", *, mark_synced: bool) -> AsyncIterator[Change | Mark]: ...

    def watch(self, prefix: Data = "", *, mark_synced: bool = False) -> AsyncIterator[Change | Mark]:
        """Yields (key, value) for the current keys, and then for each change; a deleted key has the value None.

        A slow reader skips intermediate values, never the last one. The iteration ends when the member stops.

        With `mark_synced` it yields (None, None) once, when we are synced and it has yielded all current keys.
        """
        return Watch(self, self._inbox, prefix, mark_synced)

    async def wait_synced(self, timeout: float | None = None) -> None:
        """Waits until we have the cluster's keys and services. Raises Timeout, or Incomplete if they do not fit."""
        await within(timeout, self._until_synced, lambda: f"not synced in {timeout} s: {self._doubt()}")
        if (doubt := self._doubt()) is not None:
            raise doubt

    async def _until_synced(self) -> None:
        """Also returns if the state does not fit, or this member is shut out."""
        while type(self._doubt()) is Unsynced:
            await self._inbox.news()

    async def _write(self, operation: str, key: Data, value: Data, how: Any) -> None:
        self._inbox.require_open()
        began_at = time.monotonic()
        is_missing = operation == "delete" and not self._held_entries(key)
        if (how.mode == lib.BRUIT_KV_COMPARE or is_missing) and not self.synced:
            with self._inbox.before_engine("writes"):
                await within(how.ack_timeout / 1e9, self._until_synced,
                             lambda: f"{key!r} is unchanged: this member has not got the cluster's state yet")
            self.entries(key)  # raises Incomplete if we lack the key, and it may exist
        try:
            outcome = await self._inbox.writes.write(operation, key, value, how, began_at)
        except Error as refusal:
            if refusal.code != Unsynced.code:
                raise
            raise Unsynced(str(refusal)) from None
        if outcome is None or outcome[0] == 0:
            return
        error, held, zones, why = outcome
        if why:
            raise Timeout(f"{key!r}: {why}")
        if -error == lib.BRUIT_ETIMEOUT and zones < how.ack_zones:
            raise Timeout(f"only {zones} of {how.ack_zones} zones hold the write of {key!r}; it continues to spread "
                          "(a member counts only with the tag 'zone', and with a disk if its zone has a live one)")
        if -error == lib.BRUIT_ETIMEOUT:
            raise Timeout(f"only {held} of {how.ack} members hold the write of {key!r}; it continues to spread "
                          "(none counts in the place of a live member with a disk)")
        if -error == lib.BRUIT_EBUSY:
            raise Timeout(f"our disk has not taken the write of {key!r} in time; it spreads when the disk answers")
        check(-error, f"the write of {key!r} spreads from memory, but our disk has failed or is full: check data_dir")


class Watch(AsyncIterator[Change | Mark]):
    """A class instead of a generator, because a timeout around one step would end a generator."""

    def __init__(self, store: Store, inbox: Inbox, prefix: Data, owes_mark: bool) -> None:
        self._store, self._inbox, self._prefix = store, inbox, prefix
        self._cursor = 0
        self._versions: dict[str, int] = {}  # as last reported
        self._pending: list[str] = []  # the next key is the last
        self._was_incomplete = False
        self._owes_mark = owes_mark
        self._is_mark_due = False  # after the pending keys

    async def __anext__(self) -> Change | Mark:
        with self._inbox.until_stopped():
            return (self._next_change() if self._pending else None) or await watch_until(
                self._inbox, lib.BR_PARK_KEY, to_bytes(self._prefix), self._look, self._skip_to)

    def _look(self) -> Change | Mark | None:
        if (change := self._next_change()) is None:
            self._report_incomplete()
        return change

    def _skip_to(self, cursor: int) -> None:
        self._cursor = max(self._cursor, cursor)

    def _report_incomplete(self) -> None:
        """Raises once each time that the store stops fitting, so a program that catches it can go on watching."""
        doubt, was_incomplete = self._store._doubt(), self._was_incomplete
        self._was_incomplete = isinstance(doubt, Incomplete)
        if isinstance(doubt, Incomplete) and not was_incomplete:
            raise doubt

    def _next_change(self) -> Change | Mark | None:
        while self._pending or self._fetch_keys():
            key = self._pending.pop()
            entries = self._store._held_entries(key)
            if not entries and self._versions.pop(key, 0):
                return key, None
            if entries and self._versions.get(key) != entries[0].version:
                self._versions[key] = entries[0].version
                return key, entries[0].value
        if self._is_mark_due:
            self._owes_mark = self._is_mark_due = False
            return None, None
        return None

    def _fetch_keys(self) -> bool:
        if self._is_mark_due:  # steady writes must not postpone the mark
            return False
        is_last = self._owes_mark and self._store.synced  # asked first, because the sync may end during the fetch
        *keys, self._cursor = self._inbox.engine.call("changes", self._prefix, number=self._cursor)
        if None in keys:  # the engine no longer has all changes, so any key may differ
            keys = [*self._versions, *(key for key, _ in self._store._held_items(self._prefix))]
        self._pending = list(reversed(dict.fromkeys(keys)))
        self._is_mark_due = is_last
        return bool(keys)
