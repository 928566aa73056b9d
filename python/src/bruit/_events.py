"""The events of a member, and the backlog that keeps them for readers."""
from dataclasses import KW_ONLY, dataclass, field
from typing import Literal

from ._convert import Data, Engine, host_of
from ._errors import Timeout
from ._ffi import lib


@dataclass(frozen=True, slots=True)
class Peer:
    """A member of the cluster as we saw it at one moment. `addr` is "ip:port".

    state     "alive", "leaving", "left", "failed" or "none"
    cause     why it has failed: "silent", "crashed", "unreachable", "stalled" or "restarted"; otherwise ""
    evidence  why it was declared failed, as phrases such as "connection refused"
    life      the run ID of a live member, which a restart changes; 0 unless both sides monitor links
    meta      the metadata as bytes, which holds the tags
    """

    name: str
    addr: str
    state: Literal["alive", "leaving", "left", "failed", "none"]
    tags: dict[str, str] = field(hash=False)
    cause: Literal["", "silent", "crashed", "unreachable", "stalled", "restarted"] = field(default="", compare=False)
    evidence: tuple[str, ...] = field(default=(), compare=False)
    life: int = field(default=0, compare=False, repr=False)
    meta: bytes = field(default=b"", compare=False, repr=False)

    @property
    def host(self) -> str:
        """The IP address without the port."""
        return host_of(self.addr)


@dataclass(frozen=True)
class MemberEvent:
    """The base of the five events about a member."""

    member: Peer


class Joined(MemberEvent):
    """The member is new, or back. The first event is our own."""


class Left(MemberEvent):
    """The member has left on purpose."""


class Failed(MemberEvent):
    """The member is dead: see `member.cause`. If it has restarted, Joined follows at once."""


class Updated(MemberEvent):
    """The member has new tags."""


class Reaped(MemberEvent):
    """A member that failed or left is no longer listed."""


@dataclass(frozen=True, slots=True)
class CutOff:
    """We are in the minority: we reach at most half of the members. Those that count as failed here may be well."""

    reached: int
    total: int


@dataclass(frozen=True, slots=True)
class Reconnected:
    """We are no longer in the minority."""

    reached: int
    total: int


@dataclass(frozen=True, slots=True)
class UserEvent:
    """Some member has sent an event. `ltime` is its Lamport time."""

    name: str
    payload: bytes
    ltime: int = field(default=0, compare=False)


@dataclass(frozen=True, slots=True)
class Query:
    """The member `source` asks for a response."""

    name: str
    payload: bytes
    source: str
    _: KW_ONLY
    _engine: Engine = field(repr=False, compare=False)
    _handle: int = field(repr=False)

    def respond(self, payload: Data = b"") -> bool:
        """Sends the one response, from any thread. Returns False if the query's deadline has passed."""
        try:
            self._engine.call("respond", value=payload, number=self._handle)
        except Timeout:
            return False
        return True


@dataclass(frozen=True, slots=True)
class RemoteState:
    """In a plain memberlist cluster, a sync has brought another member's state. It comes only after set_state()."""

    state: bytes
    is_join: bool


@dataclass(frozen=True, slots=True)
class Lost:
    """The reader has missed `count` events, or messages of a topic; 0 if their number is unknown.

    Among events, the reader was too slow, and `members` has the current state. On a topic, `reason` is a word of
    bruit_gap_text(). `topic` and `publisher` are empty if the gap may concern any.
    """

    count: int
    topic: str = ""
    publisher: str = ""
    reason: Literal["overrun", "expired", "refused", "ignored", "unknown"] = "overrun"


Event = MemberEvent | CutOff | Reconnected | UserEvent | Query | RemoteState | Lost

MEMBER_EVENTS: dict[int, type[MemberEvent]] = {
    lib.BRUIT_MEMBER_JOIN: Joined,
    lib.BRUIT_MEMBER_LEAVE: Left,
    lib.BRUIT_MEMBER_FAILED: Failed,
    lib.BRUIT_MEMBER_UPDATE: Updated,
    lib.BRUIT_MEMBER_REAP: Reaped,
}


class Backlog:
    """The newest events, numbered from 0. Each reader has its own position."""

    def __init__(self, size: int) -> None:
        self.end = 0
        self.first_unread = 0
        self._size = size
        self._events: dict[int, Event] = {}

    def add(self, event: Event) -> None:
        self._events[self.end] = event
        self._events.pop(self.end - self._size, None)
        self.end += 1

    def read(self, position: int) -> tuple[Event, int]:
        """The event at `position`, and the next position."""
        assert position < self.end
        oldest = self.end - self._size
        following = max(oldest, position + 1)
        self.first_unread = max(self.first_unread, following)
        return Lost(oldest - position) if position < oldest else self._events[position], following
