"""Programs of the last release live through ordinary days, and each day ends as well as with that release.

The programs are in programs/, one for each language. Each prints `starting`, becomes a member, and prints `started`. It
answers each line of its input with one line: `members` with their number, `put KEY ACK` with `done`, and `get KEY` with
`stored` or `none`. Any other answer is an error. At the end of its input it leaves, and exits with 0.
"""
import contextlib
import itertools
import os
import select
import shutil
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from unittest import SkipTest

from support import (
    HERE,
    ROOT,
    UPGRADE_STEPS,
    Case,
    build_unoptimised,
    last_program,
    last_source,
    output_of,
    python_of_today,
)

from rig.waiting import PATIENCE, Failure, now, until

PROGRAMS = HERE / "programs"
LANGUAGES = ("python", "go", "c", "shell")
# These limits are below the waits of 10 s and 30 s that a seed which is down can cause.
START_SECONDS = 8
ANSWER_SECONDS = 20
SECONDS = 60  # ends only a test that hangs
NETWORKS = itertools.count(100)


@dataclass
class Program:
    label: str
    command: list[str]  # without name, address and seeds
    environment: dict[str, str]


class Member:
    """One run of a program, with its children."""

    def __init__(self, program: Program, name: str, address: str, seeds: list[str], log: Path) -> None:
        self.name = name
        with open(log, "ab") as errors:
            self.process = subprocess.Popen([*program.command, name, address, *seeds], stdin=subprocess.PIPE,
                                            stdout=subprocess.PIPE, stderr=errors, bufsize=0, start_new_session=True,
                                            env={**os.environ, **program.environment})

    def read(self, seconds: float, what: str) -> str:
        if not select.select([self.process.stdout], [], [], seconds * PATIENCE)[0]:
            raise Failure(f"{self.name} needs more than {seconds * PATIENCE:.0f} s for: {what}")
        return self.process.stdout.readline().decode().strip()

    def await_start(self) -> None:
        said = self.read(SECONDS, "loading the program"), self.read(START_SECONDS, "its start")
        if said != ("starting", "started"):
            raise Failure(f"{self.name} has not started")

    def ask(self, command: str) -> str:
        self.process.stdin.write(command.encode() + b"\n")
        return self.read(ANSWER_SECONDS, command)

    def expect(self, command: str, wanted: str) -> None:
        if (answer := self.ask(command)) != wanted:
            raise Failure(f"{self.name} answers '{command}' with '{answer}', and not with '{wanted}'")

    def leave(self) -> None:
        self.process.stdin.close()
        until(lambda: self.process.poll() is not None, ANSWER_SECONDS, f"{self.name} ends")
        if self.process.returncode != 0:
            raise Failure(f"{self.name} ends with {self.process.returncode}")

    def signal(self, number: signal.Signals) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, number)

    def close(self) -> None:
        self.signal(signal.SIGKILL)
        with self.process:
            pass


class Cluster:
    """Host N runs the member nN, without a disk. Host 9 is a seed that never starts."""

    def __init__(self, program: Program, folder: Path) -> None:
        self.program, self.folder = program, folder
        self.network = f"127.{next(NETWORKS)}.{os.getpid() % 250}"
        self.seeds = [1, 2, 9]
        self.members: dict[int, Member] = {}
        self.all: list[Member] = []

    def start(self, *hosts: int) -> None:
        seeds = [f"{self.network}.{host}" for host in self.seeds]
        for host in hosts:
            address = f"{self.network}.{host}"
            self.members[host] = Member(self.program, f"n{host}", address, seeds, self.folder / f"{address}.log")
            self.all.append(self.members[host])
        for host in hosts:
            self.members[host].await_start()

    def agree(self) -> None:
        count = str(len(self.members))
        until(lambda: all(member.ask("members") == count for member in self.members.values()), SECONDS,
              f"all list {count} members")

    def work(self) -> None:
        """Each member has the first key, knows that another does not exist, and gets a second copy of a write."""
        self.agree()
        for member in self.members.values():
            until(lambda member=member: member.ask("get order") == "stored", ANSWER_SECONDS,
                  f"{member.name} has the key")
            member.expect("get flag", "none")
            member.expect(f"put by-{member.name} 2", "done")

    def logs(self) -> str:
        return "".join(f"\n--- {path.name}\n{path.read_text()[-1500:]}"
                       for path in sorted(self.folder.glob(f"{self.network}.*.log")))


# ---- the days: each function yields the name of the next one


def serve_in_production(cluster: Cluster) -> Iterator[str]:
    yield "a seed is down"
    cluster.start(1, 2)
    cluster.agree()
    for member in cluster.members.values():
        member.expect("get flag", "none")
    cluster.members[1].expect("put order 2", "done")

    yield "a scale-out"
    cluster.start(3, 4, 5)
    cluster.work()

    yield "a deploy"
    for host in (1, 2):
        cluster.members[host].leave()
        cluster.start(host)
        cluster.work()

    yield "a scale-in"
    cluster.members.pop(5).signal(signal.SIGTERM)
    cluster.members.pop(4).leave()
    cluster.work()

    yield "a host is lost"
    lost = cluster.members.pop(3)
    lost.signal(signal.SIGSTOP)
    cluster.work()

    yield "the last member ends"
    # The host is back, without the program. While it is silent it may be the other side of a partition, and a stop
    # reports the writes that it lacks (docs/spec/shutdown.md).
    lost.close()
    for host in (2, 1):
        cluster.members.pop(host).leave()


def develop_alone(cluster: Cluster) -> Iterator[str]:
    yield "a developer works alone"
    cluster.start(1)
    cluster.members[1].expect("put order 1", "done")
    cluster.members[1].leave()


Life = Callable[[Cluster], Iterator[str]]


def live(life: Life, program: Program, folder: Path) -> tuple[str, str]:
    """Returns the day that went wrong, or "", and a report."""
    cluster, day, begun = Cluster(program, folder), "", now()
    try:
        for day in life(cluster):  # noqa: B007  (the handler names it)
            pass
    except (Failure, BrokenPipeError) as failure:
        return day, f"{program.label}, {day}: {failure}{cluster.logs()}"
    finally:
        for member in cluster.all:
            member.close()
    return "", f"{program.label}, {life.__name__}: well, in {now() - begun:.0f} s"


# ---- the tests


class Ordinary(Case):
    """All lives run at once, because they mostly wait."""

    stem = "member"  # of the files in programs/

    def prepare(self, language: str) -> Program:
        """It runs with what the methods python(), tree(), libraries() and agent() return."""
        command, environment = getattr(self, "prepare_" + language)()
        return Program(language, [*map(str, command)], UPGRADE_STEPS | environment)

    def headers(self) -> Path:
        return self.release.tree / "include"

    def prepare_python(self) -> tuple[list[object], dict[str, str]]:
        return [self.python(), PROGRAMS / f"{self.stem}.py"], {}

    def prepare_go(self) -> tuple[list[object], dict[str, str]]:
        if not shutil.which("go"):
            raise SkipTest("needs Go")
        module = self.scratch / "go"
        module.mkdir()
        shutil.copy(PROGRAMS / f"{self.stem}.go", module)
        (module / "go.mod").write_text("module member\ngo 1.27\nrequire bruit v0.0.0\n"
                                       f'replace bruit => "{self.tree()}"\n')
        # With the flags of tools/test-go, Go's cache has the engine.
        output_of("go", "build", "-C", module, f"{self.stem}.go", CGO_CFLAGS=os.environ.get("CGO_CFLAGS", "-O0"))
        return [module / self.stem], {}

    def prepare_c(self) -> tuple[list[object], dict[str, str]]:
        program, libraries = self.scratch / self.stem, self.libraries()
        output_of("cc", "-Wall", "-Werror", "-I", self.headers(), PROGRAMS / f"{self.stem}.c",
                  "-o", program, "-L", libraries, "-lbruit-uv", "-lbruit-openssl", "-lbruit", "-luv")
        return [program], {"LD_LIBRARY_PATH": str(libraries)}

    def prepare_shell(self) -> tuple[list[object], dict[str, str]]:
        return ["sh", PROGRAMS / "member.sh"], {"BRUIT": str(self.agent())}

    def test_no_day_goes_wrong(self) -> None:
        programs, lives = [], (serve_in_production, develop_alone)
        for language in LANGUAGES:
            with self.subTest(language=language):  # one that is missing skips only itself
                programs.append(self.prepare(language))
        with ThreadPoolExecutor(len(LANGUAGES) * len(lives)) as pool:
            futures = [pool.submit(live, life, program, self.scratch) for program in programs for life in lives]
        results = [future.result() for future in futures]
        print("", *(report.partition("\n")[0] for _, report in results), sep="\n", file=sys.stderr)
        if wrong := [report for day, report in results if day]:
            self.fail("\n\n".join(wrong))


class Today(Ordinary):
    def python(self) -> Path:
        return python_of_today()

    def tree(self) -> Path:
        return ROOT

    def libraries(self) -> Path:
        return self.build

    def agent(self) -> Path:
        return self.build / "bruit"


class OwnRelease(Ordinary):
    """Shows that the programs and the days ask for nothing that the release did not give."""

    def python(self) -> Path:
        environment = self.tree() / "venv"
        if not (environment / "installed").exists():
            output_of(sys.executable, "-m", "venv", environment)
            output_of(environment / "bin/pip", "install", self.tree(), SKBUILD_CMAKE_BUILD_TYPE="None",
                      SKBUILD_CMAKE_DEFINE="BRUIT_AGENT=OFF")
            (environment / "installed").touch()
        return environment / "bin/python"

    def tree(self) -> Path:
        return last_source()

    def libraries(self) -> Path:
        folder = self.agent().parent
        if (folder / "libbruit-uv.so").exists():
            return folder
        return build_unoptimised(self.tree(), "bruit-uv-shared", "bruit-openssl-shared", "bruit-shared")

    def agent(self) -> Path:
        return last_program()
