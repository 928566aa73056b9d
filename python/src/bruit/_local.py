"""What a member does without waiting for others. It is the same for asyncio, threads and the simulator."""
from collections.abc import Mapping
from dataclasses import dataclass
from types import MappingProxyType
from typing import Literal, get_args

from ._config import check_meta, choose, encode_tags
from ._convert import Data, Engine, to_count
from ._errors import Error, Invalid
from ._events import Peer
from ._ffi import lib

Function = Literal["count", "sum", "mean", "min", "max", "variance", "quantile", "distinct"]
FUNCTIONS = {name: getattr(lib, "BRUIT_AGGREGATE_" + name.upper()) for name in get_args(Function)}


@dataclass(frozen=True, slots=True)
class Aggregate:
    """A value over `nodes` of the `members` that we list. It may be wrong by `error`, and `age` seconds old.

    `is_exact` is False for an estimate, and in a minority, where the values of the other side are missing.
    """

    value: float
    error: float
    age: float
    nodes: int
    is_exact: bool
    members: int = 0


@dataclass(frozen=True, slots=True)
class Reach:
    """We reach `reached` of `total` members, including us. Those that left or crashed do not count."""

    reached: int
    total: int
    is_cut_off: bool


class LocalMember:
    _engine: Engine

    @property
    def addr(self) -> str:
        """Our address as "ip:port", for others to join."""
        return Peer(*self._engine.call("self")[0]).addr

    @property
    def members(self) -> list[Peer]:
        """All members by name, as `bruit members` lists them: also ourselves, and those that failed or left."""
        return [Peer(*fields) for fields in sorted(self._engine.call("members"))]

    @property
    def alive(self) -> list[Peer]:
        """The members whose state is "alive"."""
        return [peer for peer in self.members if peer.state == "alive"]

    @property
    def tags(self) -> Mapping[str, str]:
        """Our tags, read-only: use set_tags()."""
        return MappingProxyType(Peer(*self._engine.call("self")[0]).tags)

    def set_tags(self, tags: Mapping[str, str]) -> None:
        """Replaces all our tags. Members receive Updated."""
        self._engine.call("set meta", value=encode_tags(tags))

    def set_meta(self, meta: Data) -> None:
        """Replaces our metadata, for a plain memberlist cluster. The tags are a format of the same bytes."""
        self._engine.call("set meta", value=check_meta(meta))

    @property
    def reach(self) -> Reach:
        """How much of the cluster we reach. With at most half we are in the minority."""
        return Reach(*self._engine.call("reach"))

    @property
    def stats(self) -> dict[str, int]:
        """The main counters of <bruit/stats.h>, with the sum of all `drops`, and the `watch_links` that are up."""
        return dict(self._engine.call("stats")[0])

    def rtt(self, name: str) -> float | None:
        """The estimated round-trip time to a member in seconds, or None until we have probed it."""
        return next(iter(self._engine.call("rtt", name)), None)

    def owners(self, key: Data, count: int = 1, *, tags: Mapping[str, str] | None = None) -> list[Peer]:
        """Up to `count` live members that own `key`, the first owner first. The tags `weight` and `zone` count.
        With `tags`, it chooses only among members that have all these values, so the list may be empty.
        It passes over members that are leaving, unless all are.

        Raises Unsynced before the initial sync. While that is about to end, it first blocks for up to a second.
        """
        count = to_count("count", count, 1, lib.BRUIT_OWNERS_MAX)
        wanted = encode_tags(tags) if tags else b""
        rows = self._engine.call_synced(f"the owners of {key!r} are unknown", "owners", key, wanted, number=count)
        return [Peer(*fields) for fields in rows]

    def set_number(self, name: str, number: float) -> None:
        """Sets our value of `name`, for aggregate() and top() on all members."""
        if isinstance(number, str):
            raise TypeError(f"{number!r} is no number: use set_text()")
        self._set_value(name, number)

    def set_text(self, name: str, text: str) -> None:
        """As set_number(), for a text."""
        if not isinstance(text, str):
            raise TypeError(f"{text!r} is no str: use set_number()")
        self._set_value(name, text)

    def _set_value(self, name: str, value: float | str) -> None:
        try:
            if isinstance(value, str):
                self._engine.call("publish text", name, value)
            else:
                self._engine.call("publish number", name, real=value)
        except Error as error:
            if isinstance(error, Invalid):
                error.args = (f"cannot publish {value!r} as {name!r}: names and texts have 1 to 64 bytes, numbers lie "
                              "within 1e150 of zero, and no name begins with 'tag:'",)
            elif error.code == "BRUIT_EFULL":
                error.args = ("a member publishes at most 16 names: withdraw one",)
            raise

    def withdraw(self, name: str) -> None:
        """Removes our value of `name`, if there is one."""
        try:
            self._engine.call("withdraw", name)
        except Error as error:
            if error.code != "BRUIT_ENOENT":
                raise

    def aggregate(self, name: str, function: Function = "mean", q: float = 0.5) -> Aggregate | None:
        """A function of all members' values of `name`, or None without values. "tag:role" means the tag `role`.

        The functions are "count", "sum", "mean", "min", "max", "variance", "distinct", and "quantile" with `q`.
        It waits for the initial sync as owners() does. In a minority that has no value, it raises Unreachable.
        """
        if not 0 <= q <= 1:
            raise Invalid(f"the quantile q must be 0 to 1, not {q}")
        fields = self._engine.call_synced(f"the values of {name!r} are unknown", "aggregate", name,
                                          number=choose("function", function, FUNCTIONS), real=q)
        return Aggregate(*fields) if fields else None

    def top(self, name: str, count: int = 10) -> list[tuple[str, float]]:
        """The most frequent texts with their counts, or the members with the largest numbers. Raises as aggregate()."""
        return self._engine.call_synced(f"the values of {name!r} are unknown", "top", name,
                                        number=to_count("count", count, 1, 65536))
