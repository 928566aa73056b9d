"""Changes the encryption keys of the whole cluster."""
import asyncio
from typing import Any

from ._config import decode_key
from ._errors import Error, Timeout
from ._ffi import lib
from ._inbox import Inbox


class Keyring:
    """`Member.keyring`. To replace a key: install the new one, use it, and remove the old one.

    Each step raises unless all live members have done it, and can be repeated. A member with `data_dir` keeps the
    change over a restart. Without it, pass the new key at the next start.
    """

    def __init__(self, inbox: Inbox) -> None:
        self._inbox = inbox
        self._asking = asyncio.Lock()  # the engine runs one request at a time

    async def install(self, key: str | bytes) -> None:
        """Adds a key with which all members decrypt."""
        await self._ask(lib.BRUIT_KEYS_INSTALL, decode_key(key))

    async def use(self, key: str | bytes) -> None:
        """All members encrypt with this installed key."""
        await self._ask(lib.BRUIT_KEYS_USE, decode_key(key))

    async def remove(self, key: str | bytes) -> None:
        """Removes a key that is not in use."""
        await self._ask(lib.BRUIT_KEYS_REMOVE, decode_key(key))

    async def list(self) -> dict[str, tuple[str, ...]]:
        """The keys of each member in base64, the one in use first."""
        return {name: tuple(sorted(keys, key=lambda key: key != primary))
                for name, (_, _, primary, *keys) in (await self._ask(lib.BRUIT_KEYS_LIST, b"")).items()}

    async def _begin(self, command: int, key: bytes) -> int:
        """Waits for the end of a request whose caller was cancelled."""
        while True:
            self._inbox.require_open()
            try:
                return int(self._inbox.engine.call("keyring", value=key, number=command)[0])
            except Error as error:
                if error.code != "BRUIT_EBUSY":
                    raise
            await self._inbox.news()

    async def _ask(self, command: int, key: bytes) -> dict[str, tuple[Any, ...]]:
        inbox = self._inbox
        async with self._asking:
            request = await self._begin(command, key)
            inbox.keys_answers[request] = {}
            try:
                [asked] = await inbox.result("keys", request)
            finally:
                answers = inbox.keys_answers.pop(request)
        if refusals := [f"{name}: {message}" for name, (is_good, message, *_) in answers.items() if not is_good]:
            raise Error(f"{len(refusals)} of {asked} members have refused; {refusals[0]}")
        if len(answers) < asked:
            raise Timeout(f"only {len(answers)} of {asked} members have answered: repeat this step")
        return answers
