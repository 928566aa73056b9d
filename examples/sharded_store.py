#!/usr/bin/env python3
"""A sharded key-value store with hinted handoff, as in Amazon's Dynamo and in Riak, on owners and direct messages.

    sharded_store.py serve s1 s1.db --bind 127.0.0.1           start at least four, each with its own address
    sharded_store.py serve s2 s2.db --bind 127.0.0.2 --join 127.0.0.1
    sharded_store.py put color red --join 127.0.0.1
    sharded_store.py get color --join 127.0.0.1

Each key lives on its three owners, and a write succeeds when three servers have it on their disks. The write for an
owner that is down goes to the next server, with a hint: the name of that owner. When the owner returns, the stand-in
hands the write over and deletes its own copy.

The newest write wins, by the clocks of the servers. Hints repair only an absence: keys do not move to a server that is
new, and nothing restores a lost disk. Dynamo compares hash trees for that.
"""
import argparse
import asyncio
import contextlib
import json
import os
import sqlite3
import sys
import time
from typing import Any

import bruit

COPIES = 3
QUORUM = 2  # of a read; one of any two owners has the last write, unless both were down
HANDOFF_PAUSE = 0.25  # seconds between looks for owners that have returned
OWNERS_MAX = 32  # of Member.owners()

Record = tuple[int, str]  # the time of the write in nanoseconds, and the value


async def ask(member: bruit.Member, to: str, *words: Any, timeout: float = 5) -> Any:
    return json.loads(await member.direct.request(to, json.dumps(words), timeout=timeout))


class Server:
    """Stores its share of the keys, and coordinates the reads and writes that clients ask of it."""

    def __init__(self, name: str, path: str, **options: Any) -> None:
        self.member = bruit.Member(name, tags={"role": "store"}, **options)
        self.db = sqlite3.connect(path)
        self.db.executescript("""
            PRAGMA journal_mode = WAL;
            CREATE TABLE IF NOT EXISTS records (key TEXT PRIMARY KEY, time INTEGER, value TEXT);
            CREATE TABLE IF NOT EXISTS hints (owner TEXT, key TEXT, PRIMARY KEY (owner, key));""")

    async def run(self) -> None:
        requests = self.member.direct.listen()  # before the join, which makes us an owner
        async with self.member:
            tasks = {asyncio.ensure_future(self.hand_off_forever())}
            try:
                async for request in requests:
                    if isinstance(request, bruit.Request):
                        tasks.add(task := asyncio.ensure_future(self.answer(request)))
                        task.add_done_callback(tasks.discard)
            finally:
                for task in tasks:
                    task.cancel()

    async def answer(self, request: bruit.Request) -> None:
        result: object
        try:
            match json.loads(request.payload):
                case "put", str(key), str(value):
                    result = await self.put(key, value)
                case "get", str(key):
                    result = await self.get(key)
                case "store", str(key), [int(written), str(value)], list(hints):
                    result = self.store(key, (written, value), hints)
                case "load", str(key):
                    result = self.load(key)
                case _:
                    raise ValueError("not a request of this store")
            request.respond(json.dumps(result))
        except (bruit.Error, ValueError, sqlite3.Error) as error:
            request.fail(str(error))

    # ---- our own copies ----

    def load(self, key: str) -> Record | None:
        record: Record | None = self.db.execute("SELECT time, value FROM records WHERE key = ?", [key]).fetchone()
        return record

    def store(self, key: str, record: Record, hints: list[str]) -> bool:
        """Returns whether the record is newer than ours."""
        is_newer = record > (self.load(key) or (0, ""))
        with self.db:
            if is_newer:
                self.db.execute("REPLACE INTO records VALUES (?, ?, ?)", [key, *record])
            self.db.executemany("REPLACE INTO hints VALUES (?, ?)", [(owner, key) for owner in hints])
        return is_newer

    # ---- coordination ----

    def absent(self) -> set[str]:
        return {peer.name for peer in self.member.members if peer.state != "alive" and peer.tags.get("role") == "store"}

    async def put(self, key: str, value: str) -> list[str]:
        """Returns the servers that have the write."""
        record = time.time_ns(), value
        absent = self.absent()
        servers = [peer.name for peer in self.member.owners(key, OWNERS_MAX)]
        absent |= self.absent()  # a server may have failed between the two calls
        stand_ins = iter(servers[COPIES:])

        async def place(server: str, hints: set[str]) -> str:
            while True:
                try:
                    await ask(self.member, server, "store", key, record, sorted(hints))
                    return server
                except bruit.Error as error:  # the server has only just failed, so it is still listed
                    hints = hints | {server}
                    server = next(stand_ins, "")
                    if not server:
                        raise bruit.Error(f"fewer than {COPIES} servers have taken the write: {error}") from None

        if len(servers) < COPIES:
            raise bruit.Error(f"a write needs {COPIES} servers, and {len(servers)} are alive")
        # owners() skips the absent, so as many of the last owners may be stand-ins. The handoff finds out for whom.
        return await asyncio.gather(*(place(server, absent if rank >= COPIES - len(absent) else set())
                                      for rank, server in enumerate(servers[:COPIES])))

    async def get(self, key: str) -> str | None:
        loads = (ask(self.member, peer.name, "load", key) for peer in self.member.owners(key, COPIES))
        answers = [each for each in await asyncio.gather(*loads, return_exceptions=True)
                   if not isinstance(each, BaseException)]
        if len(answers) < QUORUM:
            raise bruit.Error(f"a read needs {QUORUM} owners, and {len(answers)} have answered")
        newest: Record | None = max(filter(None, answers), default=None)
        return None if newest is None else newest[1]

    # ---- hinted handoff ----

    async def hand_off_forever(self) -> None:
        while True:
            for peer in self.member.alive:
                with contextlib.suppress(bruit.Error):  # the owner has failed again, and its hints stay
                    for (key,) in self.db.execute("SELECT key FROM hints WHERE owner = ?", [peer.name]).fetchall():
                        await self.hand_off(key, peer.name)
            await asyncio.sleep(HANDOFF_PAUSE)

    async def hand_off(self, key: str, owner: str) -> None:
        record = self.load(key)
        owners = [peer.name for peer in self.member.owners(key, COPIES)]
        if owner in owners:
            await ask(self.member, owner, "store", key, record, [])
        elif owner in self.absent():
            return
        if self.load(key) != record:  # a newer write came meanwhile, and the next round hands that over
            return
        with self.db:
            self.db.execute("DELETE FROM hints WHERE owner = ? AND key = ?", [owner, key])
            if self.member.name not in owners:
                self.db.execute("DELETE FROM records WHERE key = ?1 AND ?1 NOT IN (SELECT key FROM hints)", [key])


def client(**options: Any) -> bruit.Member:
    """A member that owns no keys."""
    return bruit.Member(f"client-{os.urandom(4).hex()}", tags={"weight": "0"}, **options)


async def call(member: bruit.Member, command: str, key: str, *arguments: str) -> Any:
    """Has an owner of the key coordinate a "put" or a "get". Servers know who is absent, and a new client does not."""
    error = bruit.Error("no server is alive")
    for peer in member.owners(key, COPIES):
        try:
            return await ask(member, peer.name, command, key, *arguments, timeout=20)
        except bruit.Error as failure:
            error = failure
    raise error


async def main() -> None:
    common = argparse.ArgumentParser(add_help=False)
    common.add_argument("--bind", default="127.0.0.1:0", metavar="ADDRESS")
    common.add_argument("--join", action="append", default=[], metavar="ADDRESS")
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    commands = parser.add_subparsers(dest="command", required=True)
    for command, names in {"serve": ["name", "file"], "put": ["key", "value"], "get": ["key"]}.items():
        subparser = commands.add_parser(command, parents=[common])
        for name in names:
            subparser.add_argument(name)
    args = parser.parse_args()
    if args.command == "serve":
        await Server(args.name, args.file, bind=args.bind, join=args.join).run()
        return
    async with client(bind=args.bind, join=args.join) as member:
        if args.command == "put":
            print("stored on", *await call(member, "put", args.key, args.value))
        elif (value := await call(member, "get", args.key)) is not None:
            print(value)
        else:
            raise bruit.Error(f"there is no key {args.key!r}")


if __name__ == "__main__":
    try:
        asyncio.run(main())
    except (bruit.Error, sqlite3.Error) as error:
        sys.exit(f"sharded_store: {error}")
    except KeyboardInterrupt:
        sys.exit(130)
