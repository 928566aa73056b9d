"""A program for the last release: member.py NAME ADDRESS SEED... See ../ordinary.py for its commands."""
import asyncio
import sys

import bruit

NAME, ADDRESS, *SEEDS = sys.argv[1:]


async def answer(member: bruit.Member, command: str, key: str = "", ack: str = "1") -> str:
    if command == "members":
        return str(len(member.alive))
    if command == "put":
        await member.kv.put(key, "stored", ack=int(ack))
        return "done"
    await member.kv.wait_synced()
    return member.kv.get(key, b"none").decode()


async def main() -> None:
    print("starting", flush=True)
    async with bruit.Member(NAME, bind=ADDRESS, join=SEEDS, join_in_background=True) as member:
        print("started", flush=True)
        while line := await asyncio.to_thread(sys.stdin.readline):
            try:
                print(await answer(member, *line.split()), flush=True)
            except bruit.Error as error:
                print(repr(error), flush=True)


asyncio.run(main())
