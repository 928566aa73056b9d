"""Converts values between Python and the bridge in python/native."""
import operator
import re
import time
from collections.abc import Callable, Iterable
from typing import Any

import msgpack

from ._errors import Error, Invalid, Unsynced, check
from ._ffi import ffi, lib

Data = str | bytes | bytearray | memoryview
BLOB = ffi.typeof("struct br_blob *")
SECONDS_MAX = 10 * 365 * 86400


def to_bytes(data: Data) -> bytes:
    # Peers may send names that are not UTF-8. Surrogates carry such bytes there and back, as in file names.
    if isinstance(data, str):
        return data.encode("utf-8", "surrogateescape")
    if isinstance(data, (bytes, bytearray, memoryview)):
        return bytes(data)
    raise TypeError(f"expected str or bytes, not {type(data).__name__}: convert it, for example with json.dumps()")


def to_address(address: str) -> bytes:
    if not isinstance(address, str) or "\0" in address:
        raise Invalid(f"write an address as 'host' or 'host:port', not {address!r}")
    return to_bytes(address)


def host_of(addr: str) -> str:
    return addr.rpartition(":")[0].strip("[]")


def to_list(texts: str | Iterable[str]) -> list[str]:
    return [texts] if isinstance(texts, str) else list(texts)


def to_nanoseconds(name: str, seconds: float) -> int:
    if not isinstance(seconds, str) and not hasattr(seconds, "__float__"):
        raise TypeError(f"{name} must be a number of seconds, not {seconds!r}")
    if isinstance(seconds, str) or not 0 <= seconds <= SECONDS_MAX:
        raise Invalid(f"{name} must be a number of seconds from 0 to ten years, not {seconds!r}")
    return round(seconds * 1e9)


def to_count(name: str, count: Any, lowest: int, highest: int) -> int:
    if not hasattr(count, "__index__") or not lowest <= count <= highest:
        raise Invalid(f"{name} must be a whole number from {lowest} to {highest}, not {count!r}")
    return operator.index(count)


class Arena:
    """Keeps alive the memory that C structs point to."""

    def __init__(self) -> None:
        self._kept: list[Any] = []

    def new(self, kind: str, value: Any) -> Any:
        self._kept.append(ffi.new(kind, value))
        return self._kept[-1]

    def borrow(self, data: Data) -> tuple[Any, int]:
        """The fields of a struct bruit_bytes."""
        raw = to_bytes(data)
        return self.new("uint8_t[]", raw), len(raw)

    def text(self, what: str, text: str) -> Any:
        """A C string."""
        if not isinstance(text, str):
            raise TypeError(f"{what} must be a str, not {text!r}")
        if "\0" in text:
            raise Invalid(f"{what} must not contain a zero character: {text!r}")
        return self.new("char[]", to_bytes(text))


def call_explained(function: Callable[..., int], *arguments: Any) -> None:
    """Calls a C function whose last parameters are `why` and `why_size`."""
    why = ffi.new("char[1024]")
    check(function(*arguments, why, len(why)), ffi.string(why).decode(errors="replace"))


def take_blob(blob: Any) -> bytes:
    data: bytes = ffi.buffer(blob.data, blob.size)[:] if blob.size else b""
    has_failed = blob.failed
    lib.br_blob_release(blob)
    if has_failed:
        raise MemoryError
    return data


def take_array(blob: Any) -> tuple[Any, ...]:
    items: tuple[Any, ...] = msgpack.unpackb(take_blob(blob), use_list=False, unicode_errors="surrogateescape")
    return items


def unpack(data: bytes) -> list[Any]:
    if not data:
        return []
    unpacker = msgpack.Unpacker(use_list=False, unicode_errors="surrogateescape", max_buffer_size=len(data))
    unpacker.feed(data)
    return list(unpacker)


class Engine:
    """An engine that runs the operations of python/native/operations.h."""

    def execute(self, *arguments: Any) -> int:
        """Takes the arguments of br_py_call() from `out` on."""
        raise NotImplementedError

    def call(self, operation: str, name: Data = b"", value: Data = b"", *, number: int = 0, real: float = 0,
             options: Any = ffi.NULL) -> list[Any]:
        name, value, out = to_bytes(name), to_bytes(value), ffi.new(BLOB)
        code = self.execute(out, operation.encode(), name, len(name), value, len(value), number, real, options)
        if code < 0:
            check(code, take_blob(out).decode(errors="replace"))
        return list(take_array(out))

    def await_sync(self, since: float) -> bool:
        """Sleeps for a moment and returns True, if a wait for the sync that began at `since` may end soon."""
        return False

    def call_synced(self, consequence: str, operation: str, *arguments: Any, **options: Any) -> list[Any]:
        """As call(), for an operation that the gate makes wait for the initial sync."""
        since = time.monotonic()
        while True:
            try:
                return self.call(operation, *arguments, **options)
            except Error as error:
                if error.code != Unsynced.code:
                    raise
                if not self.await_sync(since):
                    raise Unsynced(f"{consequence}, because {error}") from None


def shown_seed(seed: str) -> str:
    """What a message may show of a seed: of a command only the first word, since the rest may be credentials."""
    return re.split(r"[\s=]", seed)[0] if str(seed).startswith("exec://") else seed
