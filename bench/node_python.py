"""The member in Python that matrix.py times, with asyncio. rows/lab.py describes the orders that it takes."""
import asyncio
import inspect
import os
import string
import sys
import zlib
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import bruit

FILLER = string.ascii_lowercase.encode() * 40_000
VALUE = FILLER[:100]


class Node:
    """Each public method is an operation."""

    def __init__(self, member: Any, seed: int) -> None:
        self.member, self.seed, self.turn, self.number, self.text = member, seed, 0, 0, ""
        self.inbox = None if os.environ.get("NODE_MODE") == "memberlist" else member.direct.listen()
        self.tasks: list[asyncio.Task[None]] = []
        self.events: Any = None

    def _mix(self, i: int) -> int:
        return (i * 2654435761 + self.seed) % 2**32

    def _payload(self) -> bytes:
        return FILLER[self.turn % 26:self.turn % 26 + self.number]

    async def _next(self, kind: type) -> Any:
        self.events = self.events or self.member.events()
        while not isinstance(event := await anext(self.events), kind):
            pass
        return event

    async def _keep_reading(self, changes: AsyncIterator[object]) -> int:
        async def drain() -> None:
            async for _ in changes:
                pass
        self.tasks.append(asyncio.create_task(drain()))
        await asyncio.sleep(0)
        return 1

    def draw(self) -> int:
        self.keys = [f"app/{i % 100:02}/{self._mix(i):08x}" for i in range(self.number)]
        self.workers = [f"host-{i}".encode() for i in range(0, self.number, 99)]
        self.turn = -1
        return 1

    def members(self) -> int:
        return len(self.member.members)

    async def join(self) -> int:
        await self.member.join(self.text, timeout=20)
        return 1

    async def leave(self) -> int:
        await self.member.leave()
        return 1

    async def restart(self) -> int:
        await self.member.close(restart=True)
        return 1

    async def flush(self) -> int:
        await self.member.kv.put("app/k", self._payload(), ack=1)
        await self.member.flush()
        return 1

    def tags(self) -> int:
        self.member.set_tags({"t": self._payload().decode()})
        return 1

    async def follow(self) -> int:
        return len((await self._next(bruit.Updated)).member.tags["t"]) == self.number

    async def force_leave(self) -> int:
        await self.member.force_leave(self.text)
        return 1

    def reach(self) -> int:
        return bool(self.member.reach.total > 0)

    def rtt(self) -> int:
        return self.member.rtt(self.text) is not None

    def stats(self) -> int:
        return len(self.member.stats) > 0

    async def install(self) -> int:
        await self.member.keyring.install(FILLER[:32])
        return 1

    def note(self) -> int:
        self.member.tls.add_note(Path(self.text).read_bytes())
        return 1

    async def event(self) -> int:
        await self.member.send("e", self._payload())
        return 1

    async def hear(self) -> int:
        return len((await self._next(bruit.UserEvent)).payload) == self.number

    async def ask(self) -> int:
        return len((await self.member.query("q", self._payload(), nodes=[self.text]))[self.text]) == self.number

    async def answer(self) -> int:
        query = await self._next(bruit.Query)
        return bool(query.respond(query.payload))

    def subscribe(self) -> int:
        self.topic = self.member.topic("t")
        return 1

    def validate(self) -> int:
        self.topic = self.member.topic("t", check=lambda _: True)
        return 1

    async def publish(self) -> int:
        await self.topic.publish(self._payload())
        return 1

    async def read(self) -> int:
        return len((await anext(self.topic)).payload) == self.number

    async def open_topic(self) -> int:
        topic = self.member.topic(self.keys[self.turn % self.number])
        await topic.publish(VALUE)
        topic.close()
        return 1

    def topics(self) -> int:
        return len(self.member.topics)

    async def request(self) -> int:
        return len(await self.member.direct.request(self.text, self._payload())) == self.number

    async def serve(self) -> int:
        assert self.inbox is not None
        request = await anext(self.inbox)
        return bool(request.respond(request.payload))

    def get(self) -> int:
        return len(self.member.kv.get(self.keys[self.turn % self.number]))

    async def put(self) -> int:
        await self.member.kv.put(self.keys[self.turn % self.number], VALUE)
        return 1

    def list(self) -> int:
        return sum(1 for _ in self.member.kv.items("app/07/"))

    async def watch(self) -> int:
        self.changes = self.member.kv.watch("app/", mark_synced=True)
        await anext(self.changes)
        return 1

    async def changed(self) -> int:
        return len((await anext(self.changes))[1]) == self.number

    async def watch_idle_key(self) -> int:
        return await self._keep_reading(self.member.kv.watch(f"idle/{self.turn}/"))

    def register(self) -> int:
        i = self.turn % self.number
        self.member.services.register(f"app{i // 3}", 1 + self.turn // self.number, id=self.keys[i][7:])
        return 1

    def change(self) -> int:
        self.member.services.register("other", 1 + self.turn % 60000)
        return 1

    def find(self) -> int:
        return len(self.member.services.find(f"app{self._mix(self.turn) % (self.number // 3)}"))

    async def watch_idle_service(self) -> int:
        return await self._keep_reading(self.member.services.watch(f"app{self.turn % (self.number // 3)}"))

    def owner(self) -> int:
        return len(self.member.owners(self.keys[self.turn % self.number]))

    def among(self) -> int:
        return len(self.member.owners(self.keys[self.turn % self.number], 2, tags={"role": "worker"}))

    def plain_among(self) -> int:
        key = self.keys[self.turn % self.number].encode()
        return len(sorted(self.workers, key=lambda name: zlib.crc32(name + key))[:2])

    def zones(self) -> int:
        return int(round(self.member.aggregate("tag:zone", "distinct").value))

    def state(self) -> int:
        self.member.set_state(self._payload())
        return 1

    def broadcast(self) -> int:
        self.member.broadcast(self._payload(), name="b")
        return 1


async def main(name: str, address: str, seed: str) -> None:
    setting = os.environ.get
    tls = bruit.TLS(ca_file=setting("NODE_CA", ""), cert_file=setting("NODE_CERT", ""),
                    key_file=setting("NODE_CERT_KEY", ""), name="{name}.bench.example")
    is_plain = setting("NODE_MODE") == "memberlist"
    member = bruit.Member(name, bind=address, key=setting("NODE_KEY"), data_dir=setting("NODE_DATA_DIR"),
                          tls=tls if tls.ca_file else None, memberlist=is_plain,
                          config=None if is_plain else {"kv_memory": 512 << 20})
    node, orders = Node(member, int(seed)), asyncio.StreamReader()
    await member.start()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(orders), sys.stdin)
    os.write(1, b"0\n")
    async for line in orders:
        word, count, number, node.text = line.decode().split()
        operation, node.number, total = getattr(node, word.replace("-", "_")), int(number), 0
        is_awaited = inspect.iscoroutinefunction(operation)
        for _ in range(int(count)):
            total += await operation() if is_awaited else operation()
            node.turn += 1
        os.write(1, b"%d\n" % total)


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
