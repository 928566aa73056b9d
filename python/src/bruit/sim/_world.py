"""A cluster of real engines on the simulated network."""
from collections.abc import Iterator
from typing import Any

from .._config import Profile, Settings, choose, configure, encode_tags
from .._convert import Arena, Data, Engine
from .._errors import check
from .._events import MEMBER_EVENTS
from .._ffi import ffi, lib
from .._local import LocalMember
from .._services import LocalServices
from .._store import LocalStore
from ._simulation import Nodes, Simulation, new_config
from ._table import Table

SLICE_NANOSECONDS = 100_000_000  # Python handles Ctrl-C between two slices
LEAVE_NANOSECONDS = 5_000_000_000
BELIEFS = {-1: None, 0: "alive", 1: "suspect", 2: "dead", 3: "left"}  # by enum bruit_state
MEMBER_KINDS = {change: event.__name__.lower() for change, event in MEMBER_EVENTS.items()}
KINDS = dict.fromkeys([*MEMBER_KINDS.values(), "suspected", "user"])
COLUMNS = "time", "node", "kind", "about", "name", "payload"


class World(Simulation):
    """`nodes` members named n0, n1, ... They know each other at time 0, unless `joined` is False.

    A datagram takes `latency` seconds and up to `jitter` more, and the fraction `loss` is lost. `profile` and `config`
    are those of bruit.Member. With `in_step`, all members probe at the same moments.

    Nodes are numbered from 0. Wherever a method takes nodes, it takes one number or several.
    Use a world on the thread that made it. It keeps all events, and a `with` block frees its memory at once.
    """

    def __init__(self, nodes: int, *, seed: int = 1, latency: float = 0.0005, jitter: float = 0.0005, loss: float = 0,
                 joined: bool = True, in_step: bool = False, profile: Profile = "lan",
                 config: Settings | None = None) -> None:
        options = new_config(nodes, seed, latency, jitter, loss)
        options.in_step = in_step
        engine = ffi.addressof(options, "engine")
        configure(engine, profile, {"compression": False, **(config or {})})
        lib.bruit_config_standard_modules(engine)
        self._arena = Arena()
        engine.meta = self._arena.borrow(encode_tags({}))
        super().__init__(options)
        self._events: list[tuple[Any, ...]] = []
        if joined:
            check(lib.bruit_sim_preload(self._sim))
        else:
            self.restart(range(nodes), disk=False)
        lib.br_blob_release(self._news)  # the events of the setup

    def __getitem__(self, node: int) -> "Node":
        return Node(self, self._number(node))

    def __iter__(self) -> Iterator["Node"]:
        """The running nodes."""
        return (Node(self, node) for node in self.running)

    def restart(self, nodes: Nodes, *, disk: bool = True) -> None:
        """Starts new processes. With their disk they keep their keys and join again; without it they are alone."""
        for node in self._numbers(nodes):
            check(lib.bruit_sim_restart(self._sim, node, disk))

    def join(self, nodes: Nodes, via: int = 0) -> None:
        """Each of the nodes tries once to join through the node `via`."""
        for node in self._numbers(nodes):
            self._engine_of(node)
            check(lib.bruit_sim_join(self._sim, node, [self._number(via)], 1, ffi.NULL))

    def leave(self, nodes: Nodes) -> None:
        """The nodes announce that they leave, and then end."""
        for node in self._numbers(nodes):
            self._engine_of(node)
            check(lib.bruit_sim_leave(self._sim, node, LEAVE_NANOSECONDS))

    def belief(self, node: int, about: int) -> str | None:
        """What `node` thinks of `about`: "alive", "suspect", "dead" or "left". None if it does not know it."""
        return BELIEFS[lib.bruit_sim_belief(self._sim, self._number(node), self._number(about))]

    def all_agree(self) -> bool:
        """Whether every running node considers exactly the running nodes alive."""
        return bool(lib.bruit_sim_all_agree(self._sim, ffi.NULL))

    def events(self, kind: str | None = None, *, about: int | None = None) -> Table:
        """What the nodes have noticed so far: joined, suspected, failed, left, updated, reaped, and user events."""
        if kind is not None:
            choose("kind of event", kind, KINDS)
        for time, node, record in self._take_news():
            match record:
                case "member", change, (name, *_):
                    self._events.append((time / 1e9, node, MEMBER_KINDS[change], int(name[1:]), None, None))
                case "suspected", name:
                    self._events.append((time / 1e9, node, "suspected", int(name[1:]), None, None))
                case "user", name, payload, _:
                    self._events.append((time / 1e9, node, "user", None, name, payload))
        return Table((dict(zip(COLUMNS, event, strict=True)) for event in self._events
                      if kind in (None, event[2]) and about in (None, event[3])), COLUMNS)

    def _advance(self, end: int) -> None:
        while (now := lib.bruit_sim_now(self._sim)) < end:
            lib.bruit_sim_run_until(self._sim, min(end, now + SLICE_NANOSECONDS))


class SimulatedEngine(Engine):
    def __init__(self, world: World, node: int) -> None:
        self._world, self._node = world, node

    def execute(self, *arguments: Any) -> int:
        sim, engine = self._world._sim, self._world._engine_of(self._node)
        code: int = lib.br_py_call_engine(engine, lib.bruit_sim_clock(sim, self._node), *arguments)
        lib.bruit_sim_kick(sim, self._node)
        return code


class SimulatedStore(LocalStore):
    def put(self, key: Data, value: Data) -> None:
        self._engine.call("put", key, value)

    def delete(self, key: Data) -> bool:
        """Returns whether the key had a value."""
        return key in self and bool(self._engine.call("delete", key))


class Node(LocalMember):
    """`world[3]`: one member, with the methods of bruit.Member that do not wait.

    Its `kv` has the reads of bruit.Store, and put(key, value) and delete(key) without `await`.
    """

    def __init__(self, world: World, node: int) -> None:
        self._engine = SimulatedEngine(world, node)
        self.id = node
        self.name = f"n{node}"
        self.kv = SimulatedStore(self._engine)
        self.services = LocalServices(self._engine)

    def __repr__(self) -> str:
        return f"<bruit.sim.Node {self.id}>"

    def send(self, name: str, payload: Data = b"") -> None:
        """Sends a user event to all members."""
        self._engine.call("send", name, payload)
