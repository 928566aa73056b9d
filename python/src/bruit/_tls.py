"""TLS between members: a certificate for each, and revocation."""
import os
from dataclasses import dataclass
from typing import Any, Literal

from ._config import choose
from ._convert import Arena, Data, call_explained, to_bytes
from ._errors import Invalid, check
from ._ffi import ffi, lib
from ._thread import EngineThread

Mode = Literal["accept", "send", "require"]
MODES: dict[Any, int] = {"accept": lib.BRUIT_TLS_ACCEPT, "send": lib.BRUIT_TLS_SEND, "require": lib.BRUIT_TLS_REQUIRE}
STANDINGS: dict[int, Literal["expired", "revoked"]] = {lib.BRUIT_EEXPIRED: "expired", lib.BRUIT_EREVOKED: "revoked"}


@dataclass(frozen=True, slots=True, kw_only=True)
class TLS:
    """The files of a member in PEM, as `bruit tls` makes them. Renewed files take effect within seconds.

    ca_file    the CAs that we trust
    cert_file  our certificate, and then any intermediates
    key_file   its key, without a password
    name       the DNS name or URI that each member's certificate must have, such as "{name}.prod.example"
    mode       the step on the way from a shared key. None: the present one, or "require" in a new cluster without a key
    """

    ca_file: str | os.PathLike[str]
    cert_file: str | os.PathLike[str]
    key_file: str | os.PathLike[str]
    name: str
    mode: Mode | None = None


@dataclass(frozen=True, slots=True)
class TLSStatus:
    """`notes` counts the revocations in force, and `expires_in` the seconds for which our certificate lasts.

    `refusal` is the cause of the latest refusal by either side, and `files_error` says why renewed files are not taken.
    `shut_out` says why this member no longer hears the others: "expired", "revoked" or None.
    """

    mode: Mode | Literal["off"]
    notes: int
    handshakes: int
    expires_in: float
    refusal: str | None
    files_error: str | None
    shut_out: Literal["expired", "revoked"] | None = None


def to_struct(tls: TLS | None, arena: Arena) -> Any:
    """A struct bruit_thread_tls, or NULL."""
    if tls is None:
        return ffi.NULL
    if not isinstance(tls, TLS):
        raise TypeError("tls is a bruit.TLS(ca_file=..., cert_file=..., key_file=..., name=...), or None")
    fields = {"name": arena.text("the name", tls.name),
              "mode": 0 if tls.mode is None else choose("mode of TLS", tls.mode, MODES)}
    for field in "ca_file", "cert_file", "key_file":
        path = os.fsencode(getattr(tls, field))
        if b"\0" in path:
            raise Invalid(f"{field} is no path: {path!r}")
        fields[field] = arena.new("char[]", path)
    return arena.new("struct bruit_thread_tls *", fields)


class Trust:
    """`Member.tls`. Its calls do not wait for others, and any thread may make them."""

    def __init__(self, engine: EngineThread) -> None:
        self._engine = engine

    def configure(self, tls: TLS | None) -> None:
        """Takes another step or other files, and reads them at once. None switches TLS off.

        After an error the old settings stay in force.
        """
        arena = Arena()
        call_explained(lib.br_py_tls_configure, self._engine.require_running(), to_struct(tls, arena))

    @property
    def status(self) -> TLSStatus:
        """The present mode, the expiry of our certificate, and the latest problems."""
        raw = ffi.new("struct bruit_thread_tls_status *")
        check(lib.br_py_tls_status(self._engine.require_running(), raw))
        refusal, files_error = (os.fsdecode(ffi.string(text)) or None for text in (raw.refusal, raw.files_error))
        mode = next((mode for mode, number in MODES.items() if number == raw.mode), None)
        return TLSStatus(mode or "off", raw.notes, raw.handshakes, raw.lasts / 1e9, refusal, files_error,
                         STANDINGS.get(raw.standing))

    def add_note(self, note: Data) -> None:
        """Puts a revocation of `bruit revoke -out` in force, stores it, and spreads it."""
        self._engine.call("add note", value=to_bytes(note))
