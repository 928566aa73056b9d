"""FastAPI workers that invalidate each other's caches and share a rate limit, without an agent.

    pip install fastapi uvicorn
    SEEDS=10.0.0.1,10.0.0.2 uvicorn --workers 4 web_workers:app       # on each host; without SEEDS on one
    curl -X PUT -d hello localhost:8000/pages/home; curl -i localhost:8000/pages/home
    curl -X POST localhost:8000/login/ada                             # the 21st within a minute gets 429

A file of SQLite stands for the database that your hosts share. docs/library/web.md explains the program.
"""
import asyncio
import contextlib
import logging
import os
import socket
import sqlite3
from collections.abc import AsyncIterator

import bruit
from fastapi import FastAPI, HTTPException, Request, Response

PORTS = "7946-7953"
SEEDS = [f"{host}:{PORTS}" for host in os.environ.get("SEEDS", "127.0.0.1").split(",")]
BIND = "0.0.0.0" if "SEEDS" in os.environ else "127.0.0.1"
LOGINS_MAX = 20
LOGIN_SECONDS = float(os.environ.get("LOGIN_SECONDS", 60))

database = sqlite3.connect("pages.db", isolation_level=None)
database.execute("CREATE TABLE IF NOT EXISTS pages (name PRIMARY KEY, text)")
cache: dict[str, bytes] = {}


async def drop_stale_pages(stale: bruit.Topic) -> None:
    async for message in stale:
        if isinstance(message, bruit.Lost):
            cache.clear()
        else:
            cache.pop(message.payload.decode(), None)


async def drop_all_after_faults(member: bruit.Member) -> None:
    """A partition holds invalidations back, and those of a failed worker may never come."""
    async for event in member.events():
        if isinstance(event, bruit.CutOff | bruit.Failed | bruit.Lost):
            cache.clear()


@contextlib.asynccontextmanager
async def lifespan(_: FastAPI) -> AsyncIterator[dict[str, object]]:
    try:
        async with bruit.Member(f"{socket.gethostname()}-{os.getpid()}", bind=f"{BIND}:{PORTS}", join=SEEDS,
                                join_in_background=True, tags={"role": "web", "rc_tm": "1m"},
                                key=os.environ.get("GOSSIP_KEY")) as member:
            stale = member.topic("stale")
            readers = asyncio.gather(drop_stale_pages(stale), drop_all_after_faults(member))
            with contextlib.suppress(bruit.Timeout):  # a worker must also serve while its seeds are down
                await member.kv.wait_synced(2)
            yield {"member": member, "stale": stale}
    except bruit.Unsent as error:
        logging.warning("%s", error)
    await readers  # they end with the member


app = FastAPI(lifespan=lifespan)


@app.get("/pages/{name}")
async def read_page(name: str, request: Request) -> Response:
    member = request.state.member
    headers = {"X-Worker": str(os.getpid()), "X-Cache": "hit" if name in cache else "miss"}
    if name in cache:
        return Response(cache[name], headers=headers)
    # Nothing is awaited between this read and the cache, or an invalidation could come in between and be missed.
    row = database.execute("SELECT text FROM pages WHERE name = ?", [name]).fetchone()
    if row is None:
        raise HTTPException(404, headers=headers)
    if member.kv.synced and not member.reach.is_cut_off:
        cache[name] = row[0]
    return Response(row[0], headers=headers)


@app.put("/pages/{name}")
async def write_page(name: str, request: Request) -> None:
    database.execute("REPLACE INTO pages VALUES (?, ?)", [name, await request.body()])
    cache.pop(name, None)
    await request.state.stale.publish(name)


@app.post("/login/{user}")
async def log_in(user: str, request: Request) -> None:
    """The count outlasts the worker that has taken an attempt. An add also works while the seeds are down."""
    try:
        attempts = request.state.member.counters.add(f"logins/{user}", ttl=LOGIN_SECONDS)
    except bruit.Invalid as error:  # the name is too long
        raise HTTPException(400, str(error)) from error
    except bruit.Error as error:
        raise HTTPException(503, str(error)) from error
    if attempts > LOGINS_MAX:
        raise HTTPException(429)
