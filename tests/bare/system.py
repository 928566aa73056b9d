"""A Debian that has only apt, with a copy of the working tree.

It takes this host's mirror, resolver and certificates, and nothing else. Its files are layers of an overlay, so several
systems can go on from one state. It has a network of its own, from which slirp4netns leads to the mirror.
"""
import contextlib
import os
import shutil
import socket
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

from rig.waiting import Failure, Skip

ROOT = Path(__file__).resolve().parents[2]
CLONE = "/src/bruit"
CERTIFICATES = "/etc/ssl/certs/ca-certificates.crt"
RESOLVER = "10.0.2.3"   # where slirp4netns passes questions on to the host's resolver
ENVIRONMENT = {"HOME": "/root", "PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"}
# A process in a mere chroot may not make user namespaces, which tests need, so the mount becomes the namespace's root.
# The shell stays as the first process, and collects orphans.
BOOT = """
mount -t overlay -o "lowerdir=$1,upperdir=changes,workdir=work" overlay root
cd root
mount --rbind /dev dev
mount -t tmpfs tmpfs dev/shm
mount -t sysfs -o ro sysfs sys
mount -t proc proc proc
mount --move . /
exec chroot . sh -c 'echo running; sleep infinity & wait'
"""

Layers = tuple[Path, ...]   # the newest first


def output_of(*command: str | Path) -> str:
    result = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if result.returncode != 0:
        raise Failure(f"{command[0]} ended with {result.returncode}:\n{result.stderr.strip()}")
    return result.stdout


def find_mirror() -> str:
    """Until apt has fetched its lists, as in a new container, only the path tells which source is Debian."""
    ask = ["apt-get", "indextargets", "--format", "$(REPO_URI)"]
    mirrors = output_of(*ask, "Origin: Debian", "Label: Debian").split()
    mirrors += [source for source in output_of(*ask, "--no-release-info").split() if source.endswith("/debian/")]
    if not mirrors:
        raise Skip("needs a mirror of Debian among the sources of apt")
    return mirrors[0]


def make_base(suite: str, *packages: str) -> Layers:
    root = Path(tempfile.mkdtemp()) / "base"
    # A mirror that is a cache may serve lists whose date has passed.
    output_of("mmdebstrap", "--variant=apt", "--dpkgopt=force-unsafe-io", '--aptopt=Acquire::Check-Valid-Until "false"',
              *(f"--include={package}" for package in packages), suite, root, f"deb {find_mirror()} {suite} main")
    (root / "etc/hosts").write_text(f"127.0.0.1 localhost {socket.gethostname()}\n::1 localhost\n")
    (root / "etc/resolv.conf").unlink(missing_ok=True)
    (root / "etc/resolv.conf").write_text(f"nameserver {RESOLVER}\n")
    # The package ca-certificates makes the first file anew, from Debian's certificates and the local ones.
    for path in (Path(CERTIFICATES), *Path("/usr/local/share/ca-certificates").rglob("*.crt")):
        if path.exists():
            copy_file(path.resolve(), root / path.relative_to("/"))
    (root / "etc/pip.conf").write_text(f"[global]\ncert = {CERTIFICATES}\n")  # conda's Python has a list of its own
    copy_working_tree(root / CLONE.lstrip("/"))
    return (root,)


def copy_file(source: Path, target: Path) -> None:
    target.parent.mkdir(parents=True, exist_ok=True)
    shutil.copy(source, target, follow_symlinks=False)


def copy_working_tree(clone: Path) -> None:
    output_of("git", "clone", "--quiet", "--no-checkout", "--no-hardlinks", ROOT, clone)
    output_of("git", "-C", clone, "read-tree", "HEAD")
    names = output_of("git", "-C", ROOT, "ls-files", "-z", "--cached", "--others", "--exclude-standard")
    for name in names.split("\0"):
        if (ROOT / name).is_symlink() or (ROOT / name).is_file():
            copy_file(ROOT / name, clone / name)


class System:
    """Runs within `boot`. Afterwards, other systems can start from its `layers`."""

    def __init__(self, first_process: int, layers: Layers) -> None:
        spaces = f"/proc/{first_process}/ns"
        self.enter = ["nsenter", f"--mount={spaces}/mnt", f"--net={spaces}/net", f"--pid={spaces}/pid_for_children"]
        self.layers = layers

    def run_as_root(self, script: str) -> None:
        code = subprocess.run([*self.enter, "sh", "-ec", f"cd {CLONE}\n{script}"], env=ENVIRONMENT,
                              stdin=subprocess.DEVNULL, check=False).returncode
        if code != 0:
            raise Failure(f"`{script}` ended with {code}")


@contextlib.contextmanager
def started(command: list[str], folder: Path) -> Iterator[int]:
    """Waits until the command prints something, and gives its process ID."""
    with tempfile.TemporaryFile("w+") as errors, \
            subprocess.Popen(command, cwd=folder, env=ENVIRONMENT, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                             stderr=errors) as process:
        try:
            assert process.stdout
            if not process.stdout.read(1):
                errors.seek(0)
                raise Skip(f"this host cannot run a system of its own: {' '.join(errors.read().split())}")
            yield process.pid
        finally:
            process.kill()


@contextlib.contextmanager
def boot(layers: Layers) -> Iterator[System]:
    folder = Path(tempfile.mkdtemp())
    for name in ("changes", "work", "root"):
        (folder / name).mkdir()
    # The path of the clone could hold a comma or a colon, which separate the options of a mount.
    lower = ":".join(os.path.relpath(layer, folder) for layer in layers)
    isolated = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child"]
    with started([*isolated, "sh", "-ec", BOOT, "-", lower], folder) as pid, \
            started(["sh", "-c", f"exec slirp4netns --configure --disable-host-loopback --mtu=65520 --ready-fd=3 {pid} "
                                 "eth0 3>&1 >&2"], folder):
        yield System(pid, (folder / "changes", *layers))


def discard(system: System) -> None:
    """Frees the memory of what a system that has ended wrote."""
    shutil.rmtree(system.layers[0], ignore_errors=True)
