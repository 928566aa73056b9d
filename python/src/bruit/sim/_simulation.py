"""What World and Network share: the time, the network and the faults of <bruit/sim.h>."""
import os
import threading
from collections.abc import Callable, Iterable
from typing import Any, Self

from .._convert import Arena, call_explained, take_blob, to_count, to_nanoseconds, unpack
from .._errors import Closed, Invalid, Timeout, check
from .._ffi import ffi, lib

Nodes = int | Iterable[int]


def to_millionths(name: str, fraction: float) -> int:
    if isinstance(fraction, str) or not 0 <= fraction <= 1:
        raise Invalid(f"{name} must be 0 to 1, such as 0.05 for 5 %, not {fraction!r}")
    return round(fraction * 1e6)


def new_config(nodes: int, seed: int, latency: float, jitter: float, loss: float) -> Any:
    config = ffi.new("struct bruit_sim_config *")
    lib.bruit_sim_config_default(config)
    config.nodes = to_count("nodes", nodes, 1, lib.BRUIT_SIM_NODES_MAX)
    config.seed = to_count("seed", seed, 0, 2**64 - 1)
    config.link.latency = to_nanoseconds("latency", latency)
    config.link.jitter = to_nanoseconds("jitter", jitter)
    config.link.loss = to_millionths("loss", loss)
    config.memory_max = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    return config


class Simulation:
    """Nodes are numbered from 0. Wherever a method takes nodes, it takes one number or several."""

    _pointer: Any = None

    def __init__(self, config: Any) -> None:
        self._count: int = config.nodes
        self._thread = threading.get_ident()
        self._news = ffi.new("struct br_blob *")
        lib.br_py_sim_report_to(config, self._news)
        out = ffi.new("struct bruit_sim **")
        call_explained(lib.bruit_sim_new, out, config)
        self._pointer = out[0]

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __len__(self) -> int:
        return self._count

    def __reduce__(self) -> str:
        raise TypeError("a simulation cannot be copied or pickled: make another one with the same seed")

    def __del__(self) -> None:
        pointer, self._pointer = self._pointer, None
        if pointer is not None:
            lib.bruit_sim_free(pointer)
            lib.br_blob_release(self._news)

    def close(self) -> None:
        """Frees the memory now, instead of when the garbage collector comes."""
        if self._pointer is not None and self._sim:
            self.__del__()

    # ---- time

    @property
    def now(self) -> float:
        """Simulated seconds since the start."""
        return float(lib.bruit_sim_now(self._sim) / 1e9)

    def run(self, seconds: float) -> None:
        """Advances the simulated time."""
        self._advance(lib.bruit_sim_now(self._sim) + to_nanoseconds("seconds", seconds))
        if self._read_stats().short_of_memory:
            raise MemoryError("the simulation has lost data, so its results are invalid: use fewer nodes")

    def run_until(self, condition: Callable[[], object], timeout: float = 600, every: float = 0.01) -> float:
        """Runs until the condition holds, and returns the seconds that this took. Raises Timeout otherwise."""
        start = lib.bruit_sim_now(self._sim)
        end, step = start + to_nanoseconds("timeout", timeout), max(1000, to_nanoseconds("every", every))
        while not condition():
            now = lib.bruit_sim_now(self._sim)
            if now >= end:
                raise Timeout(f"the condition does not hold after {timeout} simulated seconds")
            self._advance(min(end, now + step))
        self.run(0)
        return float((lib.bruit_sim_now(self._sim) - start) / 1e9)

    # ---- faults

    def kill(self, nodes: Nodes) -> None:
        """Ends the processes without a word."""
        for node in self._numbers(nodes):
            lib.bruit_sim_kill(self._sim, node)

    def pause(self, nodes: Nodes) -> None:
        """Stops the processes as SIGSTOP does. Messages wait in their sockets."""
        for node in self._numbers(nodes):
            lib.bruit_sim_pause(self._sim, node)

    def resume(self, nodes: Nodes) -> None:
        """Lets paused processes go on, as SIGCONT does."""
        for node in self._numbers(nodes):
            lib.bruit_sim_resume(self._sim, node)

    def starve(self, nodes: Nodes, *, run: float, stall: float) -> None:
        """The nodes run for about `run` seconds, stand still for about `stall`, and so on. stall=0 ends this."""
        for node in self._numbers(nodes):
            lib.bruit_sim_starve(self._sim, node, to_nanoseconds("run", run), to_nanoseconds("stall", stall))

    def partition(self, nodes: Nodes, others: Nodes | None = None, *, one_way: bool = False) -> int:
        """Partitions `nodes` from `others`, by default from all the rest. Returns a number for heal()."""
        return self._add_rule(nodes, others, both_ways=not one_way, block=True)

    def disturb(self, nodes: Nodes | None = None, others: Nodes | None = None, *, loss: float = 0, duplicate: float = 0,
                delay: float = 0, jitter: float = 0, hold: float = 0, one_way: bool = False) -> int:
        """Worsens the links that partition() would cut, or all links. `hold` keeps traffic back for that long."""
        return self._add_rule(
            nodes, others, both_ways=not one_way, loss=to_millionths("loss", loss),
            duplicate=to_millionths("duplicate", duplicate), delay=to_nanoseconds("delay", delay),
            jitter=to_nanoseconds("jitter", jitter),
            clog=lib.bruit_sim_now(self._sim) + to_nanoseconds("hold", hold) if hold else 0)

    def heal(self, fault: int | None = None) -> None:
        """Ends one partition or disturbance, or all."""
        if fault is None:
            lib.bruit_sim_heal(self._sim)
        else:
            check(lib.bruit_sim_rule_remove(self._sim, fault), f"there is no fault {fault}, or it has been healed")

    # ---- observation

    @property
    def running(self) -> list[int]:
        """The nodes that have a process, including paused ones."""
        sim = self._sim
        return [node for node in range(self._count) if lib.bruit_sim_engine(sim, node)]

    @property
    def stats(self) -> dict[str, int]:
        """Counters of the traffic since the start."""
        stats = self._read_stats()
        return {name: getattr(stats, name) for name in dir(stats) if name != "short_of_memory"}

    @property
    def hash(self) -> str:
        """A hash of everything that has happened. Equal runs have equal hashes."""
        return f"{lib.bruit_sim_hash(self._sim):016x}"

    # ---- the C library trusts its arguments, so these check them

    @property
    def _sim(self) -> Any:
        if self._pointer is None:
            raise Closed("the simulation is closed")
        if threading.get_ident() != self._thread:
            raise RuntimeError("use a simulation only on the thread that made it")
        return self._pointer

    def _number(self, node: int) -> int:
        return to_count("a node", node, 0, self._count - 1)

    def _numbers(self, nodes: Any) -> list[int]:
        is_many = isinstance(nodes, Iterable) and not isinstance(nodes, str)
        return [self._number(node) for node in (nodes if is_many else [nodes])]

    def _engine_of(self, node: int) -> Any:
        engine = lib.bruit_sim_engine(self._sim, self._number(node))
        if not engine:
            raise Closed(f"node {node} is not running: restart it first")
        return engine

    def _add_rule(self, nodes: Nodes | None, others: Nodes | None, **fields: object) -> int:
        arena = Arena()
        sources = [] if nodes is None else self._numbers(nodes)
        targets = sources if others is None else self._numbers(others)
        fields["from"] = arena.new("uint32_t[]", sources), len(sources), nodes is None
        fields["to"] = arena.new("uint32_t[]", targets), len(targets), others is None
        rule, number = ffi.new("struct bruit_sim_rule *"), ffi.new("uint32_t *")
        lib.bruit_sim_rule_default(rule)
        for name, value in fields.items():
            setattr(rule, name, value)
        check(lib.bruit_sim_rule_add(self._sim, rule, number))
        return int(number[0])

    def _read_stats(self) -> Any:
        stats = ffi.new("struct bruit_sim_stats *")
        lib.bruit_sim_stats_get(self._sim, stats)
        return stats

    def _take_news(self) -> list[Any]:
        return unpack(take_blob(self._news)) if self._sim else []

    def _advance(self, end: int) -> None:
        raise NotImplementedError
