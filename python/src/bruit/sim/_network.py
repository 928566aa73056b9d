"""Runs a protocol written in Python. Its datagrams cross the same simulated network as those of the engines."""
import random
from collections.abc import Callable, Hashable, Iterator
from typing import Any

import msgpack

from .._config import configure
from .._convert import to_nanoseconds
from .._errors import Invalid, check
from .._ffi import ffi, lib
from ._checks import CheckedSimulation, Message
from ._simulation import Nodes, new_config

MESSAGE_SIZE_MAX = 1300  # fits into a datagram of 1,400 bytes with all headers
SILENT_ENGINE = {"probe_interval": 0, "gossip_interval": 0, "push_pull_interval": 0, "compression": False}


class Protocol:
    """The program of one node. Override the on_ methods; each node has its own instance.

    id      the number of this node, from 0
    count   the number of nodes, including dead ones
    round   the number of on_round() calls since this node started
    random  a generator that follows the seed: use no other, or runs do not repeat
    """

    id: int
    count: int
    round: int
    random: random.Random
    _network: "Network[Any]"

    def on_start(self) -> None:
        """The node has started or restarted, and remembers nothing. Create its state here."""

    def on_rumour(self, rumour: Any) -> None:
        """Network.tell() gives this node a rumour to spread."""
        raise NotImplementedError(f"{type(self).__name__} needs a method on_rumour(self, rumour)")

    def on_message(self, sender: int, message: Any) -> None:
        """A message has arrived. It is a copy, in which lists have become tuples."""
        raise NotImplementedError(f"{type(self).__name__} needs a method on_message(self, sender, message)")

    def on_round(self) -> None:
        """Called once in each interval."""

    @property
    def now(self) -> float:
        """Simulated seconds since the start of the network."""
        return self._network.now

    def pick(self, count: int = 1) -> list[int]:
        """Up to `count` different other nodes, at random."""
        picked = self.random.sample(range(self.count - 1), min(count, self.count - 1))
        return [node + (node >= self.id) for node in picked]

    def send(self, to: Nodes, message: object) -> None:
        """Sends one datagram to each of the nodes. It may be lost, late or doubled.

        A message consists of numbers, texts, bytes, lists and dicts, and may take 1,300 bytes in MessagePack.
        """
        self._network._send(self.id, to, message)

    def deliver(self, rumour: Hashable) -> None:
        """Tells the checkers that this node has heard the rumour."""
        self._network._note_delivery(self.id, rumour)


class Network[P: Protocol](CheckedSimulation):
    """`nodes` instances of a Protocol. A round takes `interval` seconds, at all nodes at once if `in_step`.

    A datagram takes `latency` seconds and up to `jitter` more, and the fraction `loss` is lost.
    An exception in the protocol ends run() in the middle of a round, so make a new network after it.
    """

    def __init__(self, protocol: Callable[[], P], nodes: int, *, seed: int = 1, latency: float = 0.0005,
                 jitter: float = 0.0005, loss: float = 0, interval: float = 1, in_step: bool = True) -> None:
        if isinstance(protocol, Protocol):
            raise TypeError(f"each node needs its own instance: pass {type(protocol).__name__} without ()")
        self._interval = to_nanoseconds("interval", interval)
        if self._interval == 0:
            raise Invalid("interval must be more than 0 seconds")
        options = new_config(nodes, seed, latency, jitter, loss)
        engine = ffi.addressof(options, "engine")
        configure(engine, "lan", SILENT_ENGINE)
        lib.br_py_config_carrier(engine)
        options.memory_max = 0  # the library's estimate is for engines that know each other
        super().__init__(options)
        self._protocol = protocol
        self._random = random.Random(options.seed)
        self._phases = [0 if in_step else self._random.randrange(self._interval) for _ in range(nodes)]
        self._instances: dict[int, P] = {}
        self.restart(range(nodes))

    def __getitem__(self, node: int) -> P:
        """The instance of this node, to look at its state."""
        return self._instances[self._number(node)]

    def __iter__(self) -> Iterator[P]:
        """The instances of the running nodes."""
        return (self._instances[node] for node in self.running)

    def restart(self, nodes: Nodes) -> None:
        """Starts the nodes with new instances. They must hear all rumours again."""
        for node in self._numbers(nodes):
            check(lib.bruit_sim_restart(self._sim, node, False))
            instance = self._instances[node] = self._protocol()
            instance._network, instance.id, instance.count, instance.round = self, node, len(self), 0
            instance.random = random.Random(self._random.getrandbits(64))
            self._note_start(node)
            self._schedule_round(node)
            instance.on_start()

    def tell(self, node: int, rumour: Hashable) -> None:
        """Calls on_rumour() of one node. The checkers measure delays from this moment."""
        self._engine_of(node)
        self._note_origin(node, rumour)
        self[node].on_rumour(rumour)

    def _schedule_round(self, node: int) -> None:
        now = lib.bruit_sim_now(self._sim)
        lib.bruit_sim_alarm(self._sim, node, now + self._interval - (now - self._phases[node]) % self._interval)

    def _send(self, sender: int, to: Nodes, message: object) -> None:
        try:
            content = msgpack.packb(message)
        except TypeError as error:
            raise TypeError(f"{error}: a message consists of numbers, texts, bytes, None, lists, tuples and dicts. "
                            "Send a set as sorted(the_set).") from None
        if len(content) > MESSAGE_SIZE_MAX:
            raise Invalid(f"node {sender} sends a message of {len(content)} bytes at {self.now:g} s, but a datagram "
                          f"holds {MESSAGE_SIZE_MAX}: split it, or send only what the receiver lacks")
        for receiver in self._numbers(to):
            datagram = bytes([lib.BR_PY_MESSAGE_TYPE]) + len(self._messages).to_bytes(4, "big") + content
            check(lib.br_py_sim_send(self._sim, sender, receiver, datagram, len(datagram)))
            self._messages.append(Message(self.now, sender, receiver, content))

    def _advance(self, end: int) -> None:
        # The protocol runs between two moments and not in a C callback, so its exceptions simply reach the caller.
        while self._news.size or lib.bruit_sim_step(self._sim, end):
            for time, node, record in self._take_news():
                instance = self._instances[node]
                if record[0] == "round":
                    self._schedule_round(node)
                    instance.round += 1
                    instance.on_round()
                else:
                    message = self._messages[int.from_bytes(record[1][:4], "big")]
                    message.arrived = message.arrived or time / 1e9
                    instance.on_message(message.sender, message.decode())
