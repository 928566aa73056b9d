"""Replicated counters; docs/concepts/counters.md has the guarantees."""
import operator

from ._convert import Data, to_bytes, to_nanoseconds
from ._errors import Invalid
from ._store import Store, read_certainly, write_options
from ._thread import EngineThread


class LocalCounters:
    """Adds and reads, which never wait, from any thread."""

    def __init__(self, engine: EngineThread) -> None:
        self._engine = engine

    def add(self, name: Data, n: int = 1, *, ttl: float) -> int:
        """Adds `n`, which may be negative, and returns the new count. It neither waits nor fails for other members.

        The first add begins a counter, which ends `ttl` seconds later; later adds keep that end. Adds leave in batches,
        which flush() and leave() include. Raises Error with the code BRUIT_EFULL if counters have used up their share
        of the store, and this member has not added to this one yet.
        """
        if not -2**63 <= operator.index(n) < 2**63:
            raise Invalid(f"n must fit into a signed 64-bit number, not {n!r}")
        return self._engine.add(to_bytes(name), n, to_nanoseconds("ttl", ttl))

    def get(self, name: Data) -> int:
        """The count that we know, or 0 if there is no such counter. Raises Unsynced in doubt."""
        return int(read_certainly(self._engine, "adds may be missing", "get counter", name)[0])

    def ttl(self, name: Data) -> float | None:
        """The seconds until the counter ends, or None if there is none. Raises Unsynced in doubt."""
        return read_certainly(self._engine, "the counter may be missing", "get counter", name)[1] or None

    def list(self, prefix: Data = "") -> dict[str, int]:
        """The counts of the counters whose names begin with `prefix`, in byte order. Raises Unsynced in doubt."""
        counts: dict[str, int] = {}
        last = ""
        while page := read_certainly(self._engine, "counters may be missing", "list counters", prefix, last):
            counts.update(page)
            last = page[-1][0]
        return counts


class Counters(LocalCounters):
    """`Member.counters`. Their names are apart from those of keys. Only reset() waits, so only it needs `await`."""

    def __init__(self, store: Store) -> None:
        super().__init__(store._inbox.engine)
        self._store = store

    async def reset(self, name: Data, *, ack: int = 0, ack_zones: int = 0, timeout: float = 5) -> None:
        """Takes back the adds that we have seen. The counter keeps its end. It waits and fails as Store.put() does."""
        await self._store._write("reset counter", name, b"", write_options(ack, ack_zones, timeout, None))
