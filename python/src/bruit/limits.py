"""Importing this module gives `limits`, and so Flask-Limiter and slowapi, the storages bruit:// and async+bruit://."""
import asyncio
import hashlib
import math
import time
from typing import Any

import limits.aio.storage
import limits.storage

from ._blocking import BlockingMember
from ._errors import Closed, Error
from ._inbox import logger
from ._url import process_member

NAME_MAX = 200  # bytes; a client chooses parts of a key, so longer ones are hashed
TTL_MAX = 5 * 365 * 86400
LOG_PAUSE = 60.0


class Storage(limits.storage.Storage):
    """`Limiter(storage_uri="bruit://10.0.0.1,10.0.0.2")`, for the strategy "fixed-window".

    The names of its counters begin with `key_prefix`. Further storage options are those of Member, such as `key`.
    What the cluster's counters cannot take, it counts in this process, and logs that.
    """

    STORAGE_SCHEME = ["bruit"]

    def __init__(self, uri: str = "bruit://", wrap_exceptions: bool = False, key_prefix: str = "limits",
                 **options: Any) -> None:
        super().__init__(uri, wrap_exceptions=wrap_exceptions)
        self._prefix = f"{key_prefix}/".encode()
        if len(self._prefix) > NAME_MAX or b"\0" in self._prefix:
            raise ValueError(f"key_prefix must have fewer than {NAME_MAX} bytes, and no zero byte")
        self._local: limits.storage.MemoryStorage | None = None
        self._logged_at = -math.inf
        self._members = process_member(uri, options)
        self._members.get()  # a worker without requests must hold the counts too, or a reload of the others loses them

    @property
    def member(self) -> BlockingMember:
        """The member of this process."""
        return self._members.get()

    @property
    def base_exceptions(self) -> type[Exception]:
        return Error

    def _name(self, key: str) -> bytes:
        raw = key.encode("utf-8", "surrogatepass")
        return self._prefix + (hashlib.sha256(raw).hexdigest().encode() if len(raw) > NAME_MAX or 0 in raw else raw)

    def _read(self, key: str) -> tuple[int, float]:
        """The count and its remaining seconds. Unlike counters.get(), it answers while the seeds are down."""
        count, ttl = self.member._engine.call("get counter", self._name(key))
        if self._local is not None:
            return count + self._local.get(key), ttl or max(0, self._local.get_expiry(key) - time.time())
        return count, ttl

    def _warn(self, effect: str, error: Error) -> None:
        if time.monotonic() > self._logged_at + LOG_PAUSE:
            self._logged_at = time.monotonic()
            logger.warning("%s: %s", effect, error)

    def incr(self, key: str, expiry: float, amount: int = 1) -> int:
        counters = self.member.counters
        try:
            count = counters.add(self._name(key), amount, ttl=min(expiry, TTL_MAX))
        except Closed:
            raise
        except Error as error:
            self._warn("some rate limits count only the requests of this process", error)
            self._local = self._local or limits.storage.MemoryStorage()
            self._local.incr(key, expiry, amount)
            return self._read(key)[0]
        return count if self._local is None else count + self._local.get(key)

    def get(self, key: str) -> int:
        return self._read(key)[0]

    def get_expiry(self, key: str) -> float:
        return time.time() + self._read(key)[1]

    def check(self) -> bool:
        return self.member._member._engine.is_running

    def clear(self, key: str) -> None:
        if self._local is not None:
            self._local.clear(key)
        try:
            self.member._engine.call("reset counter unsynced", self._name(key))  # also while the seeds are down
        except Closed:
            raise
        except Error as error:
            self._warn("some rate limits cannot be cleared before their window ends", error)

    def reset(self) -> int:
        names = [name for name, count in self.member.counters.list(self._prefix).items() if count != 0]
        for name in names:
            self.member.counters.reset(name, ack=1)
        return len(names) + (0 if self._local is None else self._local.reset() or 0)


class AsyncStorage(limits.aio.storage.Storage):
    """As Storage, for `limits.aio` and async+bruit://."""

    STORAGE_SCHEME = ["async+bruit"]

    def __init__(self, uri: str = "async+bruit://", wrap_exceptions: bool = False, **options: Any) -> None:
        super().__init__(uri, wrap_exceptions=wrap_exceptions)
        self._storage = Storage(uri.removeprefix("async+"), **options)

    @property
    def member(self) -> BlockingMember:
        """The member of this process."""
        return self._storage.member

    @property
    def base_exceptions(self) -> type[Exception]:
        return Error

    async def incr(self, key: str, expiry: int, amount: int = 1) -> int:
        return self._storage.incr(key, expiry, amount)

    async def get(self, key: str) -> int:
        return self._storage.get(key)

    async def get_expiry(self, key: str) -> float:
        return self._storage.get_expiry(key)

    async def check(self) -> bool:
        return self._storage.check()

    async def clear(self, key: str) -> None:
        await asyncio.to_thread(self._storage.clear, key)

    async def reset(self) -> int:
        return await asyncio.to_thread(self._storage.reset)
