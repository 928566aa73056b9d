"""The exceptions, and the error codes of the C library that raise them."""
from ._ffi import ffi, lib


class Error(Exception):
    """The base of bruit's exceptions. `code` is the name of the error in <bruit/error.h>."""

    __module__ = "bruit"
    code = ""


class Invalid(Error, ValueError):
    """An argument is malformed, out of range or too large."""

    __module__ = "bruit"
    code = "BRUIT_EINVAL"


class Timeout(Error, TimeoutError):
    """The time ran out. A write that was waiting for its `ack` still spreads."""

    __module__ = "bruit"
    code = "BRUIT_ETIMEOUT"


class Closed(Error):
    """The member has not started, has stopped, or has lost its name to another member."""

    __module__ = "bruit"
    code = "BRUIT_ECLOSED"


class Changed(Error):
    """A conditional write found another version of the key."""

    __module__ = "bruit"
    code = "BRUIT_ECHANGED"


class Unsynced(Error):
    """The member has not got the cluster's state yet, so an answer could be incomplete."""

    __module__ = "bruit"
    code = "BRUIT_EBUSY"


class Incomplete(Unsynced):
    """The cluster's state does not fit into this member, so it has only a part. Waiting does not help."""

    __module__ = "bruit"
    code = "BRUIT_EFULL"


class ShutOut(Unsynced):
    """This member's certificate has expired (the code BRUIT_EEXPIRED), or it has been revoked (BRUIT_EREVOKED).

    Reads that find nothing raise it, and so do the writes of a revoked member.
    """

    __module__ = "bruit"
    code = "BRUIT_EREVOKED"


class Unreachable(Error):
    """The other member has failed, has left or is unknown, or a partition hides it or all instances of a service."""

    __module__ = "bruit"
    code = "BRUIT_EUNREACHABLE"


class Refused(Error):
    """The other member does not listen for direct messages, or its inbox is full."""

    __module__ = "bruit"
    code = "BRUIT_EREFUSED"


class RemoteError(Error):
    """The other program has answered a request with fail(). The message is its text."""

    __module__ = "bruit"
    code = "BRUIT_EREMOTE"


class Unsent(Error):
    """A flush to a peer has failed, and the message says what is unsent. After leave(), the member has stopped."""

    __module__ = "bruit"
    code = "BRUIT_EUNSENT"


CLASSES: dict[int, type[Error]] = {
    lib.BRUIT_EINVAL: Invalid,
    lib.BRUIT_ETOOBIG: Invalid,
    lib.BRUIT_ETIMEOUT: Timeout,
    lib.BRUIT_ECLOSED: Closed,
    lib.BRUIT_ECHANGED: Changed,
    lib.BRUIT_EUNREACHABLE: Unreachable,
    lib.BRUIT_EREFUSED: Refused,
    lib.BRUIT_EREMOTE: RemoteError,
    lib.BRUIT_EUNSENT: Unsent,
    lib.BRUIT_EEXPIRED: ShutOut,
    lib.BRUIT_EREVOKED: ShutOut,
}


def check(code: int, why: str = "") -> None:
    """Raises the exception for a negative code, with `why` or else the library's general sentence."""
    if code < 0:
        error = CLASSES.get(code, Error)(why or ffi.string(lib.bruit_strerror(code)).decode())
        error.code = ffi.string(lib.bruit_error_name(code)).decode()
        raise error
