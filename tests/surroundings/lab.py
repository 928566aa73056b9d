"""Hosts with a real systemd as PID 1, on a bridge that has no way out.

Host N is webN at 10.0.0.N, and the bridge is 10.0.0.254. The folder `share` is /share on all hosts. Every process runs
in one new subtree of the cgroups, and every mount and network is in a namespace of those processes. So ending the
subtree leaves nothing behind. The hosts see /sys and the settings of the whole kernel read-only.
"""
import contextlib
import os
import resource
import shlex
import shutil
import subprocess
from pathlib import Path

from manual import script_of
from rig.waiting import PATIENCE, Failure, Skip, now, until

BRIDGE = "10.0.0.254"
HOST_PATH = "/usr/local/bin:/usr/sbin:/usr/bin:/programs"
# An overlay cannot hold another overlay, so these folders of /var/lib are plain ones.
ENGINE_FOLDERS = ("docker", "containerd", "kubelet")
STARTED = now()

OPEN_NETWORK = f"""
umount -R /sys/fs/cgroup
mount -t sysfs sysfs /sys
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mount -t tmpfs tmpfs /run
ip link set lo up
# Without an address of its own, the bridge may take that of a new host, and the others lose it for half a minute.
ip link add br0 up address 02:00:00:00:00:fe type bridge
ip address add {BRIDGE}/24 dev br0
echo ready
exec sleep infinity
"""


def say(text: str) -> None:
    print(f"{now() - STARTED:5.0f} s  {text}", flush=True)


def output_of(command: list[str], seconds: float = 600, folder: Path | None = None) -> str:
    """Runs a command that must succeed."""
    try:
        result = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False,
                                timeout=seconds * PATIENCE, cwd=folder)
    except subprocess.TimeoutExpired as expired:
        raise Failure(f"not within {expired.timeout:.0f} s: {command[-1]}\n{expired.stdout!r}") from None
    if result.returncode != 0:
        raise Failure(f"exit code {result.returncode}: {command[-1]}\n{result.stdout[-3000:]}{result.stderr[-3000:]}")
    return result.stdout.strip()


def in_cgroup(cgroup: Path, *command: str) -> list[str]:
    cgroup.mkdir(parents=True, exist_ok=True)
    return ["sh", "-ec", 'echo $$ >"$0/cgroup.procs"; exec "$@"', str(cgroup), *command]


def end_cgroup(cgroup: Path) -> None:
    """Kills all processes of the subtree at once, and removes it."""
    if not cgroup.exists():
        return
    (cgroup / "cgroup.kill").write_text("1")
    until(lambda: "populated 0" in (cgroup / "cgroup.events").read_text(), 60, f"the processes of {cgroup} end")
    for folder, _, _ in os.walk(cgroup, topdown=False):
        os.rmdir(folder)


def child_of(pid: int) -> int | None:
    with contextlib.suppress(OSError, IndexError):
        return int(Path(f"/proc/{pid}/task/{pid}/children").read_text().split()[0])
    return None


def new_cgroup() -> Path:
    """Raises Skip unless this machine can run a lab."""
    if os.geteuid() != 0:
        raise Skip("needs root")
    mounts = subprocess.run(["findmnt", "-n", "-t", "cgroup2", "-o", "TARGET"], capture_output=True, text=True,
                            check=False).stdout.split()
    if not mounts:
        raise Skip("needs cgroups of version 2")
    cgroup = Path(mounts[0]) / f"bruit-lab-{os.getpid()}"
    try:
        cgroup.mkdir()
    except OSError as error:
        raise Skip(f"cannot make a cgroup: {error.strerror}") from None
    if not (cgroup / "cgroup.kill").exists():
        cgroup.rmdir()
        raise Skip("needs Linux 5.14, which can kill a cgroup")
    return cgroup


class Lab:
    """The bridge, and the programs that run beside the hosts. `close` must follow, also after a failed `open`."""

    def __init__(self, folder: Path, name: str) -> None:
        self.cgroup = new_cgroup()
        self.root, self.programs = folder / "root", folder / "programs/bin"
        self.folder, self.share = folder / name, folder / name / "share"
        self.hosts: list[Host] = []
        self.enter: list[str] = []
        self.namespace = -1

    def open(self) -> None:
        shutil.rmtree(self.folder, ignore_errors=True)
        self.share.mkdir(parents=True)
        holder = subprocess.Popen(in_cgroup(self.cgroup, "unshare", "--net", "--mount", "--cgroup", "sh", "-ec",
                                            OPEN_NETWORK), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        assert holder.stdout is not None
        if (line := holder.stdout.readline().strip()) != "ready":
            raise Skip("cannot make the namespaces: " + line)
        self.enter = ["nsenter", f"--target={holder.pid}", "--net", "--mount", "--cgroup"]
        self.namespace = os.open(f"/proc/{holder.pid}/ns/net", os.O_RDONLY)

    def close(self) -> None:
        end_cgroup(self.cgroup)

    def run(self, *command: str) -> str:
        return output_of(in_cgroup(self.cgroup, *self.enter, *command))

    def start(self, name: str, *command: str, cgroup: Path | None = None) -> subprocess.Popen[bytes]:
        """Starts a program in the background, with the log NAME.log, and without this machine's proxies and homes."""
        with open(self.folder / f"{name}.log", "ab") as log:
            environment = ["env", "-i", "-C", str(self.folder), "PATH=" + os.environ["PATH"], f"HOME={self.folder}"]
            return subprocess.Popen(in_cgroup(cgroup or self.cgroup, *self.enter, *environment, *command),
                                    stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)

    def new_host(self, number: int) -> "Host":
        """Boots a fresh Debian, in place of the host that had this number."""
        for old in [host for host in self.hosts if host.number == number]:
            old.crash()
            self.hosts.remove(old)
        host = Host(self, number)
        self.hosts.append(host)
        try:
            host.install()
            host.boot()
        except Failure as failure:
            raise Skip("cannot boot a host: " + " ".join(str(failure).split())[-200:]) from None
        return host


class Host:
    def __init__(self, lab: Lab, number: int) -> None:
        self.lab, self.number = lab, number
        self.name, self.address = f"web{number}", f"10.0.0.{number}"
        self.folder, self.cgroup = lab.folder / self.name, lab.cgroup / self.name
        self.init: int | None = None

    def install(self) -> None:
        """The host's root is an overlay on the one that all share."""
        if self.folder.exists():
            self.lab.run("umount", str(self.folder / "root"))
            shutil.rmtree(self.folder)
        for name in ("upper/etc/systemd/network", "work", "root", *ENGINE_FOLDERS):
            (self.folder / name).mkdir(parents=True)
        settings = self.folder / "upper/etc"
        (settings / "hostname").write_text(self.name + "\n")
        (settings / "hosts").write_text(f"127.0.0.1 localhost\n{self.address} {self.name}\n")
        (settings / "resolv.conf").write_text(f"nameserver {BRIDGE}\n")
        (settings / "systemd/network/10-host0.network").write_text(
            f"[Match]\nName=host0\n[Network]\nAddress={self.address}/24\nGateway={BRIDGE}\nLinkLocalAddressing=no\n")
        self.lab.run("mount", "-t", "overlay", "overlay", str(self.folder / "root"), "-o",
                     f"lowerdir={self.lab.root},upperdir={self.folder}/upper,workdir={self.folder}/work")

    def boot(self) -> None:
        files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        outer = self.lab.start(
            self.name, "SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1", "unshare", "--pid", "--fork", "--mount-proc",
            "systemd-nspawn", "--quiet", "--boot", f"--directory={self.folder}/root", f"--machine={self.name}",
            "--register=no", "--keep-unit", "--console=passive", "--link-journal=no", "--resolv-conf=off",
            "--timezone=off", "--network-bridge=br0", f"--rlimit=RLIMIT_NOFILE=1024:{files_max}",
            "--system-call-filter=@keyring bpf", f"--bind={self.lab.share}:/share",
            f"--bind-ro={self.lab.programs}:/programs",
            *(f"--bind={self.folder / name}:/var/lib/{name}" for name in ENGINE_FOLDERS), cgroup=self.cgroup)

        def is_up() -> bool:
            if outer.poll() is not None:
                raise Failure((self.lab.folder / f"{self.name}.log").read_text())
            self.init = child_of(child_of(outer.pid) or 0)
            with contextlib.suppress(OSError):
                if Path(f"/proc/{self.init}/comm").read_text() == "systemd\n":
                    return self.succeeds("systemctl is-active multi-user.target && ip route | grep default")
            return False
        until(is_up, 180, f"{self.name} has booted")

    def crash(self) -> None:
        """Like a loss of power: the network goes first, so nobody hears that a connection has ended."""
        if self.init is not None:
            self.lab.run("ip", "link", "delete", "vb-" + self.name)
        end_cgroup(self.cgroup)
        self.init = None

    def network(self) -> int:
        return os.open(f"/proc/{self.init}/ns/net", os.O_RDONLY)

    def run(self, script: str, folder: str = "/share", seconds: float = 600) -> str:
        """Runs a script, or a block of the manual, as root. Each command must succeed."""
        assert self.init is not None
        command = in_cgroup(self.cgroup / "payload/login", "nsenter", f"--target={self.init}", "--all", "env", "-i",
                            "-C", folder, "HOME=/root", "PATH=" + HOST_PATH, "KUBECONFIG=/share/kubeconfig",
                            "sh", "-ec", script_of(script))
        try:
            return output_of(command, seconds)
        except Failure as failure:
            raise Failure(f"on {self.name}: " + str(failure).replace(script_of(""), "")) from None

    def write(self, path: str, text: str) -> None:
        self.run(f"printf %s {shlex.quote(text)} | install -D -m 644 /dev/stdin {path}")

    def succeeds(self, script: str) -> bool:
        try:
            self.run(script)
        except Failure:
            return False
        return True

    def wait_for(self, script: str, seconds: int = 300) -> None:
        """Repeats the script until it succeeds. The loop runs on the host, which is much cheaper than entering it."""
        self.run(f"until {{ {script}; }} >/dev/null 2>&1; do sleep 1; done", seconds=seconds)

    def expect(self, script: str, wanted: str) -> None:
        if (got := self.run(script)) != wanted:
            raise Failure(f"on {self.name}: {script}\nprinted {got!r}, and not {wanted!r}")
