"""Registers and finds services; docs/concepts/services.md has the guarantees."""
from collections.abc import AsyncIterator, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, Literal

from ._config import choose
from ._convert import Arena, Engine, host_of, to_bytes, to_count, to_list
from ._errors import Incomplete, Invalid, Unreachable, Unsynced
from ._ffi import ffi, lib
from ._inbox import Inbox
from ._reader import watch_until
from ._store import read_certainly
from ._unpatched import RLock

Health = Literal["passing", "warning", "critical"]
HEALTHS = {"passing": lib.BRUIT_HEALTH_PASSING, "warning": lib.BRUIT_HEALTH_WARNING,
           "critical": lib.BRUIT_HEALTH_CRITICAL}
COUNT_MAX = 65535  # of the C struct's fields; the engine has lower limits


@dataclass(frozen=True, slots=True)
class Instance:
    """A service on one member. `host` is the address of the service, or else that of the member.

    If it is `external`, `member` names a node that runs no agent and is in no member list.
    """

    name: str
    member: str
    id: str
    host: str
    port: int
    tags: tuple[str, ...]
    meta: dict[str, str] = field(hash=False)
    health: Health
    external: bool = False

    @property
    def addr(self) -> str:
        """The text "host:port", as URLs have it."""
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


class LocalServices:
    """The calls on services that do not wait, from any thread."""

    def __init__(self, engine: Engine) -> None:
        self._engine = engine
        self._own: dict[str, tuple[Any, Arena]] = {}  # by ID: a struct bruit_service, and the memory of its fields
        self._lock = RLock()

    def register(self, name: str, port: int = 0, *, id: str | None = None, address: str = "",
                 tags: str | Iterable[str] = (), meta: Mapping[str, str] | None = None,
                 health: Health = "passing", tied: bool = False) -> None:
        """Offers a service until we stop, or replaces ours with this `id`, which is by default the name.

        A `tied` service is bound to this process. A crash makes it critical without a grace, and so does `close()`.
        A leave or an announced restart removes it.
        """
        id = name if id is None else id
        if not name or not id:
            raise Invalid("a service needs a name, and its ID must not be empty")
        arena = Arena()
        texts = [arena.text("a tag", tag) for tag in to_list(tags)]
        pairs = [(arena.text("a key of meta", key), arena.text("a value of meta", value))
                 for key, value in (meta or {}).items()]
        service = arena.new("struct bruit_service *", {
            "struct_size": ffi.sizeof("struct bruit_service"),
            "name": arena.text("the name", name), "id": arena.text("the ID", id),
            "address": arena.text("the address", address), "port": to_count("port", port, 0, 65535),
            "tags": arena.new("char *[]", texts), "tag_count": min(len(texts), COUNT_MAX),
            "meta": arena.new("struct bruit_service_pair[]", pairs), "meta_count": min(len(pairs), COUNT_MAX),
            "check_count": 1, "weight_passing": 1, "weight_warning": 1, "flags": lib.BRUIT_SERVICE_TIED if tied else 0,
        })
        with self._lock:
            self._put(id, service, health, "")
            self._own[id] = service, arena

    def set_health(self, id: str, health: Health, output: str = "") -> None:
        """Tells all members the result of our own check. Keep `output` short: every member stores it."""
        with self._lock:
            if id not in self._own:
                raise Invalid(f"we have no service with the ID {id!r}: register it first")
            self._put(id, self._own[id][0], health, output)

    def deregister(self, id: str) -> bool:
        """Removes a service of ours. Returns whether there was one."""
        arena = Arena()
        with self._lock:
            [existed] = self._engine.call("remove service", options=arena.text("the ID", id))
            self._own.pop(id, None)
        return bool(existed)

    def find(self, name: str, *, tag: str | None = None, health: Health = "passing") -> list[Instance]:
        """The instances whose health is `health` or better, by member and ID. An empty list means that there is none.

        It includes external services. An instance under a mark of `bruit maintenance` is critical.

        In doubt it raises: Unsynced before the initial sync, Incomplete if instances may have found no room in
        `kv_memory`, Unreachable if a partition hides all that were healthy, ShutOut if we know none and our certificate
        is expired or revoked.
        """
        if not name:
            raise Invalid("the name of the service is empty: names() lists them")
        worst, wanted = choose("health", health, HEALTHS), b"" if tag is None else to_bytes(tag) + b"\0"
        try:
            rows = read_certainly(self._engine, "services may be missing", "instances", name, wanted, number=worst)
        except Unreachable:
            raise Unreachable(f"we are cut off from all instances of {name!r}; they may be well: keep your last "
                              "list") from None
        rows.sort()  # no two have the same member and ID
        return [Instance(name, member, id, address or host_of(member_addr), port, tags, meta, health, external)
                for member, id, name, member_addr, address, port, tags, meta, health, external in rows]

    def names(self) -> list[str]:
        """The names of all services, whatever their health. Raises Unsynced as find() does."""
        return sorted(set(read_certainly(self._engine, "services may be missing", "service names")))

    def _put(self, id: str, service: Any, health: Health, output: str) -> None:
        arena = Arena()
        service.checks = arena.new("struct bruit_check *", {
            "id": arena.text("the ID", "service:" + id), "name": service.name,
            "output": arena.text("the output", output), "health": choose("health", health, HEALTHS)})
        self._engine.call("put service", options=service)


class Services(LocalServices):
    """`Member.services`: the catalogue that agents serve by DNS and HTTP."""

    def __init__(self, inbox: Inbox) -> None:
        super().__init__(inbox.engine)
        self._inbox = inbox

    def watch(self, name: str, *, tag: str | None = None, health: Health = "passing") -> AsyncIterator[list[Instance]]:
        """Yields the result of find() now and after each change. In doubt it yields nothing, so the last list stands.

        It raises Incomplete once when find() begins to, and can then go on. It ends when the member stops.
        """
        return ServiceWatch(self, name, tag, health)


class ServiceWatch(AsyncIterator[list[Instance]]):
    """A class instead of a generator, because a timeout around one step would end a generator."""

    def __init__(self, services: Services, name: str, tag: str | None, health: Health) -> None:
        self._services, self._name, self._tag, self._health = services, name, tag, health
        self._last: list[Instance] | None = None
        self._was_incomplete = False

    async def __anext__(self) -> list[Instance]:
        inbox = self._services._inbox
        with inbox.until_stopped():
            self._last = await watch_until(inbox, lib.BR_PARK_SERVICE, to_bytes(self._name), self._look)
        return list(self._last)

    def _look(self) -> list[Instance] | None:
        was_incomplete, self._was_incomplete = self._was_incomplete, False
        try:
            found = self._services.find(self._name, tag=self._tag, health=self._health)
            return found if found != self._last else None
        except Incomplete:
            self._was_incomplete, self._last = True, None  # the next list tells the program that it is over
            if not was_incomplete:
                raise
        except (Unsynced, Unreachable):
            pass
        return None
