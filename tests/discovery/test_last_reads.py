"""What clients read at an agent that stops: all that it has accepted or a gap."""
import contextlib
import signal
import subprocess
import time
from collections.abc import Iterator
from typing import Any

from harness import SECONDS, Node, cluster, discovery, same
from support import PATIENCE, Lab
from test_topics import Events

from rig.rpc import Rpc

COUNT, PAYLOAD = 400, b"x" * 40000  # four times what the kernel holds for one connection
STOPS = {"restart": {"how": signal.SIGTERM, "code": 1}, "leave": {"how": signal.SIGINT, "code": 0}}


def read_events(events: Events) -> Iterator[str]:
    while (kind := events.next()[0]) != "end":
        yield kind


def read_records(client: Any) -> Iterator[str]:
    with contextlib.suppress(ConnectionError):
        while client.read():
            yield "gap" if client.read()["Gap"] else "message"


def fall_behind(lab: Lab, node: Node, count: int = COUNT) -> list[Iterator[str]]:
    """Returns readers of a topic over HTTP and RPC and of keys, which have `count` messages each to read."""
    events = Events(node, "t")
    subscriber, watcher = (lab.cleanup.enter_context(contextlib.closing(Rpc(node.rpc_address))) for _ in range(2))
    subscriber.call("topic-subscribe", {"Prefix": "t"})
    watcher.call("kv-watch", {"Prefix": "k"})
    changes = read_records(watcher)
    same(next(changes), "gap")  # as each watch without a cursor begins
    for number in range(count):
        node.put("bruit/topic/t", PAYLOAD)
        node.put(f"kv/k{number}", PAYLOAD[:10000])
    return [read_events(events), read_records(subscriber), changes]


@discovery(STOPS)
def test_readers_that_are_behind_get_everything_at_a(lab: Lab, how: signal.Signals, code: int) -> None:
    node, count = Node(lab), COUNT // 2  # so that a busy host reads them in time
    readers = fall_behind(lab, node, count)
    node.process.send_signal(how)
    with contextlib.suppress(subprocess.TimeoutExpired):
        node.process.wait(1.2)  # longer than a leave lingers for probes
    for reader in readers:
        same([kind for _, kind in zip(range(count), reader, strict=False)], ["message"] * count)
    same((node.process.wait(SECONDS), [list(reader) for reader in readers]), (code, [[], [], []]))


@discovery(STOPS)
def test_slow_readers_get_a_gap_and_change_no_exit_code_of_a(lab: Lab, how: signal.Signals, code: int) -> None:
    node, peer = cluster(lab, 2)
    readers = fall_behind(lab, node)
    node.process.send_signal(how)
    deadline = time.monotonic() + 8 * PATIENCE
    while node.process.poll() is None:  # at this pace, the first would need 10 s; the others have stopped
        assert time.monotonic() < deadline, "the agent still waits for its readers"
        same(next(readers[0]), "message")
        time.sleep(0.025)
    same((node.process.returncode, [list(reader)[-1] for reader in readers]), (code, ["gap"] * 3))
    same(peer.members()["alpha"].status, "left" if how == signal.SIGINT else "alive")


@discovery()
def test_a_second_signal_ends_the_wait_for_readers_and_keeps_the_exit_code(lab: Lab) -> None:
    node = Node(lab)
    readers = fall_behind(lab, node)
    node.process.send_signal(signal.SIGINT)
    with contextlib.suppress(subprocess.TimeoutExpired):
        node.process.wait(2)
    same((node.process.poll(), node.stop(signal.SIGINT)), (None, 0))
    same([list(reader)[-1] for reader in readers[1:]], ["gap"] * 2)
