"""Network namespaces, and children that end with their parent.

A namespace is a descriptor. It has no name, so it vanishes with the processes that hold it, whatever happens.
"""
import contextlib
import ctypes
import errno
import os
import shutil
import signal
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path

from .waiting import Skip

LIBC = ctypes.CDLL(None, use_errno=True)
PR_SET_PDEATHSIG = 1
CLONE_NEWUSER = 0x10000000
CLONE_NEWNET = 0x40000000

# A user's PATH may lack the folders of ip, nft and tc.
os.environ["PATH"] = os.environ.get("PATH", os.defpath) + ":/usr/sbin:/sbin"


class HasThreads(Exception):
    """The user namespace was asked for too late. A runner may start the test again, and ask for it first."""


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
    require_ip()
    home = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
    if LIBC.unshare(CLONE_NEWNET) != 0:
        raise Skip("no network namespaces: " + os.strerror(ctypes.get_errno()))
    made = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
    try:
        enter(home)
    except PermissionError as error:
        raise Skip("no network namespaces: this root is a container's, and does not own its network") from error
    os.close(home)
    return made


def become_root_of_own_namespace() -> None:
    """A user other than root may still own a network, if the system allows it."""
    if reason := why_no_user_namespace():
        raise Skip(reason)
    if threading.active_count() > 1:
        raise HasThreads("a process with threads cannot get a user namespace: ask for it before the first thread")
    enter_user_namespace()


def why_no_user_namespace() -> str:
    """Empty if this user can have one. A child tries it, because nobody can leave a namespace that proves useless."""
    reader, writer = os.pipe()
    child = os.fork()
    if child == 0:
        try:
            enter_user_namespace()
        except Skip as reason:
            os.write(writer, str(reason).encode())
        finally:
            os._exit(0)
    os.close(writer)
    os.waitpid(child, 0)
    with open(reader, encoding="utf-8") as answer:
        return answer.read()


def enter_user_namespace() -> None:
    uid, gid = os.geteuid(), os.getegid()
    require_ip()
    if LIBC.unshare(CLONE_NEWUSER | CLONE_NEWNET) != 0:
        code = ctypes.get_errno()
        cause = "the limit in /proc/sys/user is reached" if code == errno.ENOSPC else os.strerror(code)
        raise Skip(f"no network namespaces: not root, and no user namespaces ({cause})")
    # The AppArmor of Ubuntu 24.04 grants the namespace, and denies the capabilities in it.
    denied = "no network namespaces: not root, and this system grants no privileges in a user namespace"
    for name, text in (("setgroups", "deny"), ("uid_map", f"0 {uid} 1"), ("gid_map", f"0 {gid} 1")):
        try:
            Path("/proc/self", name).write_text(text, encoding="ascii")
        except OSError as error:
            raise Skip(f"{denied} ({name}: {error.strerror})") from error
    loopback = subprocess.run(["ip", "link", "set", "lo", "up"], capture_output=True, text=True, check=False)
    if loopback.returncode != 0:
        raise Skip(f"{denied} ({loopback.stderr.strip()})")


def require_ip() -> None:
    if shutil.which("ip") is None:
        raise Skip("no network namespaces: the program ip (iproute2) is not installed")
