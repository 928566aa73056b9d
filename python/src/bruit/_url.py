"""The member behind a bruit:// URL. Each process has its own, which all users of that URL in the process share."""
import asyncio
import contextlib
import os
import re
import secrets
import socket
from typing import Any

from ._background import background
from ._blocking import BlockingMember
from ._errors import Error, Invalid, Timeout, Unsynced
from ._exit import disown_all
from ._inbox import logger

PORTS = "7960-7999"  # apart from 7946, so that workers do not join their host's agent by accident
SYNC_TIME = 1.0  # a start waits so long for the cluster's state; a worker must also serve while its seeds are down
SEED = re.compile(r"(?P<host>[\w.-]+|\[[0-9a-fA-F:.]+\])?(?::(?P<ports>\d+(?:-\d+)?))?")


def parse(url: str) -> dict[str, Any]:
    """The arguments `join` and `bind` of a member. The message omits the URL, which may have a password."""
    scheme, separator, rest = url.partition("://")
    matches = [SEED.fullmatch(seed.strip()) for seed in rest.removesuffix("/").split(",")]
    seeds = [(match["host"] or "127.0.0.1", match["ports"] or PORTS)
             for match in matches if match and (match["host"] or len(matches) == 1)]
    if scheme != "bruit" or not separator or len(seeds) < len(matches):
        raise Invalid("write the URL as bruit:// for one host, or as bruit://HOST,HOST with two or three of your "
                      "hosts; it has no password, path or query, and a gossip key is the option `key`")
    ports = next((ports for _, ports in seeds if "-" in ports), None)  # one port means an agent: we then bind port 0
    if ports and all(re.fullmatch(r"localhost|127(\.\d+){3}|\[::1\]", host) for host, _ in seeds):
        address = seeds[0][0].replace("localhost", "127.0.0.1")
    else:
        address = "[::]" if seeds[0][0].startswith("[") else "0.0.0.0"
    return {"join": [f"{host}:{ports}" for host, ports in seeds], "bind": f"{address}:{ports or 0}"}


class ProcessMember:
    """Starts a member at the first get(), and another one in each forked process that calls it."""

    def __init__(self, options: dict[str, Any]) -> None:
        self._options = options
        self._pid = 0
        self._member: BlockingMember | None = None
        self._starting: dict[int, asyncio.Task[BlockingMember]] = {}  # by process

    def get(self) -> BlockingMember:
        if self._member is not None:
            if self._pid == os.getpid():
                return self._member
            if not self._member._member._engine.is_inherited:  # uWSGI forks without Python's handlers
                background.reset()
                disown_all()
        return background.complete(self._start_once())

    async def _start_once(self) -> BlockingMember:
        """A task instead of a lock, which under gevent could stop the greenlet that holds it."""
        pid = os.getpid()
        if pid not in self._starting:
            self._starting[pid] = asyncio.ensure_future(self._start())
        try:
            self._member = await asyncio.shield(self._starting[pid])
        except Exception:
            self._starting.pop(pid, None)
            raise
        self._pid = pid
        return self._member

    async def _start(self) -> BlockingMember:
        try:
            member = await self._open(self._options)
        except Error as error:
            address, _, ports = self._options["bind"].rpartition(":")
            if error.code != "BRUIT_EEXIST" or "-" not in ports:
                raise
            logger.warning("all ports of %s are in use, so this worker takes another one, which a firewall may block: "
                           "put a larger range into the URL, as in bruit://HOST:7700-7899", ports)
            member = await self._open(self._options | {"bind": f"{address}:0"})
        with contextlib.suppress(Timeout, Unsynced):
            await member._member.kv.wait_synced(SYNC_TIME)
        return member

    @staticmethod
    async def _open(options: dict[str, Any]) -> BlockingMember:
        # Containers and cloned machines repeat both the name of the host and the process ID.
        member = BlockingMember(f"{socket.gethostname()}-{os.getpid()}-{secrets.token_hex(2)}", **options)
        await member._member.start()
        return member


shared: dict[str, ProcessMember] = {}


def process_member(url: str, options: dict[str, Any], *, is_job: bool = False) -> ProcessMember:
    """A job binds port 0. Within the range it would be a seed itself, and could succeed although no worker runs."""
    for name in options.keys() & {"name", "data_dir"}:
        raise Invalid(f"omit the option {name}: each worker process has a member of its own, and they cannot share it")
    options = parse(url) | {"join_in_background": True} | options
    options["tags"] = {"rc_tm": "1m", **(options.get("tags") or {})}  # a crashed worker never returns under its name
    if is_job:
        options["bind"] = re.sub(r":\d+-\d+$", ":0", options["bind"])
    return shared.setdefault(repr(sorted(options.items())), ProcessMember(options))
