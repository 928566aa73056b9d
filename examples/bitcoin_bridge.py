#!/usr/bin/env python3
"""Relays Bitcoin's transactions between nodes that are connected only through bruit. Tested with btcd in regtest.

    bitcoin_bridge.py bridge1 --node 127.0.0.1:18444 --bind 10.0.0.1 --join 10.0.0.2

Each bridge is a peer of one node that its operator trusts. It publishes the transactions that this node has accepted on
a topic, and offers the node those of the other bridges. A topic keeps each publisher's order, so parents come before
their children. The bridge relays no blocks, and leaves validation to the nodes.

This is a lesson, not a product. Every member of the cluster can publish anything: bruit is not for open networks.
$BRUIT_KEY, from `bruit keygen`, encrypts the cluster and keeps strangers out.
"""
import argparse
import asyncio
import hashlib
import logging
import os
import struct
import sys
import time

import bruit

TOPIC = "bitcoin/tx"
REGTEST = bytes.fromhex("fabfb5da")
HEADER = struct.Struct("<4s12sI4s")  # magic, command, size, checksum
BODY_MAX = 4_000_000
# An announcement has the first type. A request needs the second, or the node strips the witnesses.
TX, WITNESS_TX = 1, 0x40000001
KEEP_SECONDS = 120

log = logging.getLogger("bridge")


# ---- Bitcoin's wire ----

def double_hash(data: bytes) -> bytes:
    return hashlib.sha256(hashlib.sha256(data).digest()).digest()


def encode_count(count: int) -> bytes:
    if count < 253:
        return bytes([count])
    return b"\xfd" + struct.pack("<H", count) if count <= 0xffff else b"\xfe" + struct.pack("<I", count)


class Cursor:
    """Reads a message, and raises ValueError at its end."""

    def __init__(self, data: bytes) -> None:
        self.data, self.at = data, 0

    def take(self, size: int) -> bytes:
        if self.at + size > len(self.data):
            raise ValueError("the message is cut")
        self.at += size
        return self.data[self.at - size:self.at]

    def count(self) -> int:
        first = self.take(1)[0]
        return first if first < 253 else int.from_bytes(self.take(2 ** (first - 252)), "little")


def txid(tx: bytes) -> bytes:
    """The hash of a transaction without its witnesses. Raises ValueError for other bytes."""
    cursor = Cursor(tx)
    has_witnesses = tx[4:6] == b"\0\1"
    cursor.take(6 if has_witnesses else 4)
    start, inputs = cursor.at, cursor.count()
    for _ in range(inputs):
        cursor.take(36)  # the output that it spends
        cursor.take(cursor.count() + 4)  # script and sequence
    for _ in range(cursor.count()):
        cursor.take(8)  # the amount
        cursor.take(cursor.count())
    end = cursor.at
    for _ in range(inputs if has_witnesses else 0):
        for _ in range(cursor.count()):
            cursor.take(cursor.count())
    lock_time = cursor.take(4)
    if inputs == 0 or cursor.at != len(tx) or len(tx) > BODY_MAX:
        raise ValueError("not a transaction")
    return double_hash(tx[:4] + tx[start:end] + lock_time)


def encode_inventory(kind: int, hashes: list[bytes]) -> bytes:
    return encode_count(len(hashes)) + b"".join(struct.pack("<I", kind) + each for each in hashes)


def transactions_in(inventory: bytes) -> list[bytes]:
    cursor = Cursor(inventory)
    items = [struct.unpack("<I32s", cursor.take(36)) for _ in range(cursor.count())]
    return [each for kind, each in items if kind in (TX, WITNESS_TX)]


class Node:
    """The connection to a Bitcoin node."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, magic: bytes) -> None:
        self.reader, self.writer, self.magic = reader, writer, magic

    def send(self, command: str, body: bytes = b"") -> None:
        self.writer.write(HEADER.pack(self.magic, command.encode(), len(body), double_hash(body)[:4]) + body)

    async def receive(self) -> tuple[str, bytes]:
        magic, command, size, checksum = HEADER.unpack(await self.reader.readexactly(HEADER.size))
        if magic != self.magic or size > BODY_MAX:
            raise ValueError("the node speaks for another network: check --magic")
        body = await self.reader.readexactly(size)
        if checksum != double_hash(body)[:4]:
            raise ValueError("a message of the node has a wrong checksum")
        return command.rstrip(b"\0").decode(), body

    async def shake_hands(self) -> None:
        """We claim witnesses (8) but no blocks, and the height 0; otherwise the node would wait for our headers."""
        agent = b"/bruit-bridge/"
        self.send("version", struct.pack("<IQQ52x", 70016, 8, int(time.time())) + os.urandom(8)
                  + encode_count(len(agent)) + agent + struct.pack("<I?", 0, True))
        while (command := (await self.receive())[0]) != "verack":
            if command == "version":
                self.send("verack")


# ---- the bridge ----

def is_transaction(message: bruit.Message) -> bool:
    """A node closes the connection at a malformed transaction, so no bridge reads one or passes it on."""
    try:
        txid(message.payload)
    except ValueError:
        return False
    return True


class Bridge:
    def __init__(self, node: Node, topic: bruit.Topic) -> None:
        self.node, self.topic = node, topic
        self.recent: dict[bytes, tuple[float, bytes]] = {}  # by txid, the oldest first: when it came, and its bytes

    def remember(self, tx: bytes) -> bool:
        """Returns whether the transaction is new."""
        now, key = time.monotonic(), txid(tx)
        while self.recent and self.recent[oldest := next(iter(self.recent))][0] < now - KEEP_SECONDS:
            del self.recent[oldest]
        if key in self.recent:
            return False
        self.recent[key] = now, tx
        return True

    async def serve_node(self) -> None:
        self.node.send("mempool")  # asks for what the node had before we came
        while True:
            match await self.node.receive():
                case "ping", nonce:
                    self.node.send("pong", nonce)
                case "inv", inventory:
                    if wanted := [each for each in transactions_in(inventory) if each not in self.recent]:
                        self.node.send("getdata", encode_inventory(WITNESS_TX, wanted))
                case "tx", tx:
                    if self.remember(tx):
                        await self.topic.publish(tx)
                case "getdata", inventory:
                    for each in transactions_in(inventory):
                        if each in self.recent:
                            self.node.send("tx", self.recent[each][1])
                        else:
                            self.node.send("notfound", encode_inventory(WITNESS_TX, [each]))
            await self.node.writer.drain()

    async def serve_topic(self) -> None:
        async for message in self.topic:
            if isinstance(message, bruit.Lost):
                log.warning("the node may miss transactions until they are in a block: %s", message)
            elif self.remember(message.payload):
                self.node.send("inv", encode_inventory(TX, [txid(message.payload)]))
                await self.node.writer.drain()


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("name", help="of this member, unique in the cluster")
    parser.add_argument("--node", default="127.0.0.1:18444", metavar="HOST:PORT", help="its port for peers, not RPC")
    parser.add_argument("--magic", default=REGTEST, type=bytes.fromhex, help="of the node's network; default: regtest")
    parser.add_argument("--bind", default="0.0.0.0", metavar="ADDRESS")
    parser.add_argument("--join", action="append", default=[], metavar="ADDRESS")
    args = parser.parse_args()
    host, _, port = args.node.rpartition(":")
    if not host or not port.isdigit():
        parser.error("write --node as HOST:PORT")

    node = Node(*await asyncio.open_connection(host.strip("[]"), int(port)), args.magic)
    await node.shake_hands()
    member = bruit.Member(args.name, bind=args.bind, join=args.join, key=os.environ.get("BRUIT_KEY"))
    # The replay brings the transactions that the other bridges have published shortly before our start.
    bridge = Bridge(node, member.topic(TOPIC, check=is_transaction, replay=True))
    async with member:
        print(f"{args.name} relays for {args.node}", flush=True)
        await asyncio.gather(bridge.serve_node(), bridge.serve_topic())


if __name__ == "__main__":
    try:
        asyncio.run(main())
    except asyncio.IncompleteReadError:
        sys.exit("bitcoin_bridge: the node has closed the connection: check --node and --magic, and the node's log")
    except (bruit.Error, OSError, ValueError) as error:
        sys.exit(f"bitcoin_bridge: {error}")
    except KeyboardInterrupt:
        sys.exit(130)
