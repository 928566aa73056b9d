"""The parts of a lab: a Debian root and the programs of Kubernetes, which are kept between runs, and bruit's packages.

Packages and images are made by the project's own rules, around programs that are built already. No image is pulled.
"""
import email.utils
import platform
import shutil
from dataclasses import dataclass
from pathlib import Path

from lab import Lab, output_of, say
from rig.waiting import Skip

ROOT = Path(__file__).resolve().parents[2]
DEBIAN_PACKAGES = ("systemd-sysv,dbus,sudo,procps,iproute2,iptables,conntrack,curl,bind9-dnsutils,openssl,"
                   "ca-certificates,libuv1,libjansson4,libsqlite3-0,libmicrohttpd12,docker.io,"
                   "containernetworking-plugins,ufw,openssh-server")
CONDA_PACKAGES = ("kubernetes-server=1.34.3 kubernetes-node=1.34.3 kubernetes-client=1.34.3 kubernetes-helm=4 etcd "
                  "coredns docker-compose prometheus")
STAMP = "installed-packages"
NO_COMPILER = "override_dh_auto_configure override_dh_auto_build override_dh_auto_install override_dh_missing:\n"


@dataclass
class Release:
    name: str           # of its folder in /share, which stands for a clone with its package and image built
    version: str        # of its package
    build: Path         # the folder with its programs
    commit: str | None  # of its packaging; None for the working tree


def need(*programs: str) -> None:
    for program in programs:
        if shutil.which(program) is None:
            raise Skip("needs " + program)


def is_complete(folder: Path, packages: str) -> bool:
    """Removes a folder that is unfinished, or has other packages."""
    if (folder / STAMP).exists() and (folder / STAMP).read_text() == packages:
        return True
    shutil.rmtree(folder, ignore_errors=True)
    return False


def fetch_programs(folder: Path) -> None:
    if is_complete(folder, CONDA_PACKAGES):
        return
    need("micromamba")
    say("installing Kubernetes, Helm, Compose and Prometheus from conda-forge, once")
    output_of(["micromamba", "create", "-q", "-y", "-p", str(folder), "-c", "conda-forge", *CONDA_PACKAGES.split()],
              1800)
    (folder / STAMP).write_text(CONDA_PACKAGES)


def fetch_root(root: Path) -> None:
    """The root has this machine's release of Debian, because the programs were linked against its libraries."""
    if is_complete(root, DEBIAN_PACKAGES):
        return
    need("mmdebstrap", "apt-get")
    release = platform.freedesktop_os_release().get("VERSION_CODENAME", "")
    mirrors = output_of(["apt-get", "indextargets", "--format", "$(REPO_URI)", "Release: " + release,
                         "Origin: Debian"]).split()
    if not mirrors:
        raise Skip("needs Debian, and a mirror that apt knows")
    say("making a Debian root, once")
    output_of(["unshare", "--mount", "mmdebstrap", "--variant=apt", "--dpkgopt=force-unsafe-io",
               "--dpkgopt=path-exclude=/usr/share/locale/*", "--include=" + DEBIAN_PACKAGES, release, str(root),
               f"deb {mirrors[0]} {release} main"], 1800)
    settle_root(root)
    (root / STAMP).write_text(DEBIAN_PACKAGES)


def settle_root(root: Path) -> None:
    for words in ("enable systemd-networkd.service", "disable docker.service docker.socket containerd.service",
                  "mask apt-daily.timer apt-daily-upgrade.timer console-getty.service fstrim.timer"):
        output_of(["systemctl", f"--root={root}", *words.split()])
    (root / "etc/apt/sources.list").write_text("")
    (root / "etc/apt/apt.conf.d/yes").write_text('APT::Get::Assume-Yes "true";\n')
    (root / "etc/machine-id").write_text("")
    (root / "usr/local/lib/docker/cli-plugins").mkdir(parents=True)
    (root / "usr/local/lib/docker/cli-plugins/docker-compose").symlink_to("/programs/docker-compose")


def share_release(lab: Lab, release: Release) -> None:
    clone = lab.share / release.name
    clone.mkdir()
    if release.commit is None:
        shutil.copytree(ROOT / "packaging", clone / "packaging", symlinks=True)
    else:
        output_of(["sh", "-ec", 'git archive "$0" packaging | tar -xC "$1"', release.commit, str(clone)], folder=ROOT)
    shutil.copy(ROOT / "LICENSE", clone)
    output_of([str(clone / "packaging/container-files"), str(release.build), str(clone / "build/container/root")])
    if release.commit is None:
        archive_images(clone)
    wrap_package(clone, release)


def archive_images(clone: Path) -> None:
    (clone / "build/packages").mkdir()
    version = (clone / "packaging/chart/Chart.yaml").read_text().split("appVersion:")[1].split()[0]
    for target, name in ("agent", "bruit"), ("consul", "bruit-consul"):
        output_of(["packaging/images/archive", "build/container/root", target, "amd64", f"{name}:{version}",
                   f"build/packages/{name}-image-{version}-x86_64.tar"], folder=clone)


def wrap_package(clone: Path, release: Release) -> None:
    """Makes the package `bruit` with its unit, settings and maintainer scripts, but without its documents."""
    debian = clone / "source/debian"
    shutil.copytree(clone / "packaging/debian", debian)
    shutil.copytree(clone / "packaging/systemd", debian, dirs_exist_ok=True)
    (debian / "tmp/usr/bin").mkdir(parents=True)
    shutil.copy(release.build / "bruit", debian / "tmp/usr/bin")
    paths = (debian / "bruit.install").read_text().splitlines(keepends=True)
    (debian / "bruit.install").write_text("".join(line for line in paths if not line.startswith("usr/share/")))
    (debian / "bruit.docs").unlink()
    (debian / "bruit.links").unlink()
    (debian / "changelog").write_text(f"bruit ({release.version}) unstable; urgency=medium\n\n  * Test.\n\n"
                                      f" -- Test <test@bruit.example>  {email.utils.formatdate(localtime=True)}\n")
    rules = (debian / "rules").read_text().splitlines(keepends=True)
    kept = [line for line in rules if "dh_auto_configure" not in line]
    (debian / "rules").write_text("".join(kept) + "\noverride_dh_prep " + NO_COMPILER)
    output_of(["env", "DH_OPTIONS=-pbruit", "debian/rules", "binary"], folder=debian.parent)
