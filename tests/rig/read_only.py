"""A test's process as in the shipped containers, whose root cannot be written."""
import contextlib
import ctypes
import os
import shutil
import tempfile

from .linux import LIBC, become_root_of_own_namespace
from .waiting import Skip

CLONE_NEWNS = 0x20000
MS_RDONLY, MS_REMOUNT, MS_BIND, MS_REC, MS_PRIVATE = 1, 32, 4096, 16384, 1 << 18
MNT_DETACH = 2
# statvfs() reports these flags with the values that mount() takes. A user namespace may not clear them.
KEPT_FLAGS = os.ST_NOSUID | os.ST_NODEV | os.ST_NOEXEC


def mount(path: str, flags: int) -> None:
    if LIBC.mount(path.encode(), path.encode(), None, ctypes.c_ulong(flags), None) != 0:
        raise OSError(ctypes.get_errno(), f"mount {path}: {os.strerror(ctypes.get_errno())}")


def enter_mount_namespace() -> bool:
    """Call it before the first thread. Returns False where the system grants none."""
    try:
        if os.geteuid() != 0:
            become_root_of_own_namespace()
    except Skip:
        return False
    if LIBC.unshare(CLONE_NEWNS) != 0:
        return False
    try:
        mount("/", MS_REC | MS_PRIVATE)
    except OSError:
        return False
    return True


def forbid_temporary_files() -> contextlib.ExitStack:
    """Programs can then write only below the folders that this process makes with `tempfile`.

    Closing the result removes those. Without a mount namespace the test runs with a writable /tmp.
    """
    cleanup, parent = contextlib.ExitStack(), tempfile.gettempdir()
    writable_parent = os.open(parent, os.O_RDONLY)  # stays in the mounts of the first namespace
    if not enter_mount_namespace():
        return cleanup
    own = tempfile.tempdir = tempfile.mkdtemp(prefix="bruit-test-")
    cleanup.callback(shutil.rmtree, f"/proc/self/fd/{writable_parent}/{os.path.basename(own)}", ignore_errors=True)
    cleanup.callback(LIBC.umount2, own.encode(), MNT_DETACH)
    for folder in filter(os.path.isdir, ("/tmp", "/var/tmp", "/usr/tmp", os.getcwd())):
        mount(folder, MS_BIND | MS_REC)
        mount(folder, MS_REMOUNT | MS_BIND | MS_RDONLY | os.statvfs(folder).f_flag & KEPT_FLAGS)
    mount(own, MS_BIND)
    mount(own, MS_REMOUNT | MS_BIND | os.statvfs(own).f_flag & KEPT_FLAGS)
    os.chdir(os.getcwd())
    for name in ("TMPDIR", "SQLITE_TMPDIR"):
        os.environ.pop(name, None)
    return cleanup
