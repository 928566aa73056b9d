"""Network namespaces, and children that end with their parent.

A namespace is a descriptor. It has no name, so it vanishes with the processes that hold it, whatever happens.
"""
import contextlib
import ctypes
import os
import signal
import subprocess
from collections.abc import Iterator

from .waiting import Skip

LIBC = ctypes.CDLL(None, use_errno=True)
PR_SET_PDEATHSIG = 1
CLONE_NEWUSER = 0x10000000
CLONE_NEWNET = 0x40000000


def die_with_parent() -> None:
    """For a new child. Its parent is the *thread* that started it, so start children from one that lasts."""
    LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


def enter(namespace: int) -> None:
    if LIBC.setns(namespace, CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), "setns: " + os.strerror(ctypes.get_errno()))


@contextlib.contextmanager
def inside(namespace: int | None) -> Iterator[None]:
    """This thread looks at the network from inside the namespace; sockets and children made there stay there."""
    if namespace is None:
        yield
        return
    home = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
    enter(namespace)
    try:
        yield
    finally:
        enter(home)
        os.close(home)


def new_namespace() -> int:
    home = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
    if LIBC.unshare(CLONE_NEWNET) != 0:
        raise Skip("no network namespaces: " + os.strerror(ctypes.get_errno()))
    made = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
    enter(home)
    os.close(home)
    return made


def become_root_of_own_namespace() -> None:
    """A user other than root may still own a network, if the kernel allows user namespaces."""
    uid, gid = os.geteuid(), os.getegid()
    if LIBC.unshare(CLONE_NEWUSER | CLONE_NEWNET) != 0:
        raise Skip(f"no network namespaces: not root, and no user namespaces ({os.strerror(ctypes.get_errno())})")
    for name, text in (("setgroups", "deny"), ("uid_map", f"0 {uid} 1"), ("gid_map", f"0 {gid} 1")):
        with open("/proc/self/" + name, "w", encoding="ascii") as file:
            file.write(text)
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
