"""Recursors that fall silent, wholly or for one zone."""
import itertools
from collections.abc import Iterator
from functools import partial
from typing import Any

from dns_client import Message, Recursor, connect, make_query, resolve
from harness import Node, becomes, discovery, same

ANSWER = ["127.60.0.200"]
numbers = itertools.count()


class Partial(Recursor):
    """Is silent about the names with "broken"."""

    def respond(self, raw: bytes) -> Iterator[bytes]:
        responses = list(super().respond(raw))
        return iter([] if b"broken" in raw else responses)


class Denying(Recursor):
    """Knows no name: those with "empty" have no records, and the others do not exist."""

    def respond(self, raw: bytes) -> Iterator[bytes]:
        for response in super().respond(raw):
            flags = b"\x81\x80" if b"empty" in raw else b"\x81\x83"
            yield response[:2] + flags + b"\0\1" + bytes(6) + response[12:response.index(0, 12) + 5]


def node_with(lab: Any, recursors: list[Recursor], timeout: str) -> Node:
    return Node(lab, dns=True, config={"recursors": [each.address for each in recursors],
                                       "dns_config": {"recursor_timeout": timeout}})


def named_by_doctor(node: Node) -> list[str]:
    return [row["who"].split()[0] for row in node.read("bruit/doctor")["findings"] if row["id"] == "silent-recursor"]


def send_until_heard(client: Any, recursor: Recursor, zone: str) -> None:
    """One more query for a new name, whose reply nobody waits for."""
    name = f"h{next(numbers)}.{zone}."
    client.send(make_query(name))
    becomes(lambda: name in recursor.names, True)


@discovery()
def test_dns_25_a_silent_recursor_comes_last_until_it_answers(lab: Any) -> None:
    """With a timeout of ten minutes, the second is only asked if the order has changed."""
    first, second = Recursor(lab, lab.block.address(10), "silent"), Recursor(lab, lab.block.address(11))
    node = node_with(lab, [first, second], "10m")
    with connect(node.dns_address) as client:
        becomes(lambda: send_until_heard(client, first, "example.test") or bool(second.names), True)
    same([resolve(node, "www.example.test").data for _ in range(50)], [ANSWER] * 50)
    assert first.names.count("www.example.test.") <= 8, first.names


@discovery()
def test_dns_25_doctor_names_a_silent_recursor_until_it_answers(lab: Any) -> None:
    first, second = Recursor(lab, lab.block.address(10), "silent"), Recursor(lab, lab.block.address(11))
    node = node_with(lab, [first, second], "1s")
    same(named_by_doctor(node), [])
    becomes(lambda: resolve(node, "www.example.test").data and named_by_doctor(node), [first.address])
    first.behaviour = "good"
    becomes(lambda: resolve(node, "www.example.test").data and named_by_doctor(node), [])
    resolve(node, "last.example.test")
    same(first.names[-1], "last.example.test.")


@discovery()
def test_dns_25_a_silent_zone_fails_no_other_name(lab: Any) -> None:
    recursor = Partial(lab, lab.block.address(10))
    node = node_with(lab, [recursor], "10m")
    with connect(node.dns_address) as client:
        for _ in range(256):
            client.send(make_query(f"h{next(numbers)}.broken.test"))
            resolve(node, "alpha.node.consul")      # the agent has read the query
        becomes(lambda: resolve(node, "www.example.test").data, ANSWER)     # once the oldest has waited 250 ms
        reply = Message(client.recv(512))
        same((reply.rcode, reply.questions[0][0]), ("SERVFAIL", recursor.names[0]))


@discovery()
def test_dns_25_a_silent_zone_leaves_the_first_recursor_its_names(lab: Any) -> None:
    first, second = Partial(lab, lab.block.address(10)), Recursor(lab, lab.block.address(11))
    node = node_with(lab, [first, second], "500ms")
    becomes(lambda: resolve(node, "www.broken.test").data and named_by_doctor(node), [first.address])
    resolve(node, "private.test")
    becomes(lambda: "private.test." in first.names, True)


@discovery()
def test_dns_25_a_skipped_recursor_is_asked_before_another_denies_its_name(lab: Any) -> None:
    """With a timeout of ten minutes, the queries for the silent zone keep all probes."""
    first, second = Partial(lab, lab.block.address(10)), Denying(lab, lab.block.address(11))
    node = node_with(lab, [first, second], "10m")
    for name in ("private.test", "empty.test"):
        second.names.clear()
        with connect(node.dns_address) as client:
            becomes(lambda: send_until_heard(client, first, "broken.test") or bool(second.names), True)
        same([resolve(node, "www.broken.test").rcode for _ in range(4)], ["NXDOMAIN"] * 4)
        becomes(partial(lambda asked: resolve(node, asked).data, name), ANSWER)


@discovery()
def test_dns_25_doctor_forgets_a_later_recursor_that_was_silent_for_one_zone(lab: Any) -> None:
    recursors: list[Recursor] = [Partial(lab, lab.block.address(10 + i)) for i in range(2)]
    node = node_with(lab, recursors, "200ms")
    becomes(lambda: resolve(node, "www.broken.test").rcode and len(recursors[1].names) >= 3, True)
    recursors[1].behaviour = "silent"
    becomes(lambda: resolve(node, "www.example.test").data and named_by_doctor(node), [recursors[1].address])
    recursors[1].behaviour = "good"
    becomes(lambda: resolve(node, "www.example.test").data and named_by_doctor(node), [])
