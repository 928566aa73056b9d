"""What a planted bug has to survive: the tests, stories and seeds that CI runs for its room.

All of it happens in a copy of the source, so that an interrupted run leaves no bug in the checkout. Limits are in CPU
time, so that a busy machine gives the same result as a quiet one. Only a trial that sleeps meets a limit of wall time.
"""
import json
import math
import os
import re
import resource
import signal
import subprocess
import sys
import tempfile
from dataclasses import dataclass, field
from pathlib import Path

from bugs import Bug, with_bugs

SECONDS_MAX = 60
SECONDS_MIN = 0.2  # that each trial gets
OUT_OF_TIME = (-signal.SIGPROF, -signal.SIGKILL)
WALL_SECONDS_MAX = 600
MEMORY_MAX = 4 << 30
# As in ./check, unit tests run with the slow assertions, and campaigns are optimised.
BUILDS = {"dev": (["--preset", "dev"], "all"),
          "fast": (["-G", "Ninja", "-B", "build/fast", "-DBRUIT_TESTS=OFF", "-DCMAKE_BUILD_TYPE=RelWithDebInfo",
                    "-DCMAKE_C_FLAGS_RELWITHDEBINFO=-O2 -g1"], "bruit-sim-program")}
# CI also runs the unit tests with UBSan. Of its checks, that of array indexes costs little and needs no library.
BOUNDS = "$<$<CONFIG:Debug>:-fsanitize=bounds> $<$<CONFIG:Debug>:-fsanitize-undefined-trap-on-error>"
# Those of the part campaigns in tools/check/steps.cmake.
CAMPAIGNS = {"campaign/stories": "stories --nodes 3 --steps 2",
             "campaign/longer-stories": "stories --nodes 5 --steps 3 --every 170",
             "campaign/swarm": "swarm --seeds 200",
             "campaign/topics": "swarm --from 1000M --seeds 200",
             "campaign/tls": "swarm --from 3000M --seeds 50",
             "campaign/tls-stories": "stories --tls --every 25",
             "campaign/state": "state --nodes 10 --keys 20 --seeds 24"}

ALL_MODULES = r"engine/(limits|shortage|memory|stop|misuse)|sim/world/(stop|verify)|"
MEMBERSHIP = (r"member/|detect/|spread/|engine/|module/(serf|partition|service|delegate|kv/synced)|scenario/(?!topic)"
              r"|sim/world/(watch|life|faults|forming|hosts|stop|path|delivery|heartbeat|verify|service)"
              r"|fuzz/(engine|watch|heartbeat|remembered|snapshot)|campaign/(stories|swarm)")
TOPICS = ALL_MODULES + r"engine/links|(module|scenario|fuzz)/topic|scenario/shutdown|campaign/(topics|stories)"
# The folders of src/ that get bugs, and the names of their trials.
ROOMS = {
    "member": MEMBERSHIP,
    "detect": MEMBERSHIP,
    "link": TOPICS + r"|engine/(hostile|watch)|module/(direct|kv/(burst|flood|rules))|sim/world/watch"
            r"|fuzz/(watch|direct|link)",
    "spread": MEMBERSHIP + r"|module/kv/rules",
    "engine": MEMBERSHIP + r"|module/|fuzz/(direct|topic|kv_module|tunnel)|campaign/tls",
    "module/kv": ALL_MODULES + r"module/(kv|service)/|sim/world/(store|service)|scenario/(?!topic)"
                 r"|fuzz/kv|campaign/(state|stories|swarm)",
    "module/topic": TOPICS,
    "module/direct": ALL_MODULES + r"module/direct|engine/(requests|links)|fuzz/direct|campaign/stories",
    "module/service": ALL_MODULES + r"module/service|sim/world/service|scenario/(?!topic)|fuzz/service"
                      r"|campaign/(stories|longer-stories|swarm)",
    "module/serf/status": MEMBERSHIP,
    "module/partition": MEMBERSHIP,
}


@dataclass
class Trial:
    name: str
    command: list[str]
    seconds: float = 0  # of CPU, without a bug
    bugs_met: set[int] = field(default_factory=set)  # no other bug can change its result


class Workshop:
    """A copy of the checkout with bugs that are switched off, and its builds."""

    def __init__(self, root: Path, folder: Path, bugs: dict[int, Bug]) -> None:
        self.folder = folder
        self.copy_from(root, bugs)
        for build, (arguments, target) in BUILDS.items():
            for command in ["cmake", *arguments], ["ninja", "-C", f"build/{build}", target]:
                result = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
                if result.returncode != 0:
                    sys.exit(f"{result.stdout[-2000:]}{result.stderr}The copy in {folder} does not compile.")
        self.trials = self.list_trials()

    def copy_from(self, root: Path, bugs: dict[int, Bug]) -> None:
        """Leaves equal files alone, so that a second run compiles only what has changed."""
        listing = subprocess.run(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], cwd=root,
                                 capture_output=True, text=True, check=True).stdout
        originals = {name: root / name for name in listing.split("\0") if (root / name).is_file()}
        originals["src/base/bug_switch.c"] = Path(__file__).with_name("switch.c")
        for name, original in originals.items():
            own_bugs = {number: bug for number, bug in bugs.items() if bug.path == name}
            content = with_bugs(original.read_bytes(), own_bugs) if own_bugs else original.read_bytes()
            if name == "CMakeLists.txt":  # the switched forms draw warnings
                paths = " ".join(sorted({bug.path for bug in bugs.values()}))
                content += f"set_property(SOURCE {paths} APPEND PROPERTY COMPILE_OPTIONS -w {BOUNDS})\n".encode()
            copy = self.folder / name
            if not copy.exists() or copy.read_bytes() != content:
                copy.parent.mkdir(parents=True, exist_ok=True)
                copy.write_bytes(content)
                copy.chmod(original.stat().st_mode)
        for copy in [*self.folder.glob("src/**/*"), *self.folder.glob("tests/**/*")]:
            if copy.is_file() and str(copy.relative_to(self.folder)) not in originals:
                copy.unlink()

    def list_trials(self) -> list[Trial]:
        sets = self.folder / "tests" / "sets"
        long = "|".join(line for line in (sets / "long").read_text().splitlines() if line and line[0] != "#")
        listing = subprocess.run(["ctest", "--test-dir", "build/dev", "--show-only=json-v1", "-LE", "realtime", "-E",
                                  f"^({long})$"], cwd=self.folder, capture_output=True, check=True).stdout
        tests = [Trial(test["name"], test["command"]) for test in json.loads(listing)["tests"]
                 if "/known-gaps/" not in test["command"][-1]]
        simulator = str(self.folder / "build" / "fast" / "bruit-sim")
        return tests + [Trial(name, [simulator, *words.split(), "--jobs", "1"]) for name, words in CAMPAIGNS.items()]

    def run_without_bug(self, trial: Trial) -> None:
        record = self.folder / "build" / "bugs-met"
        record.write_text("")
        status, trial.seconds = self.run(trial, SECONDS_MAX, {"BRUIT_BUGS_MET": str(record)})
        if status == 0:
            trial.bugs_met = {int(number) for number in record.read_text().split()}
        else:
            print(f"Left out, because it fails or is too slow without a bug: {' '.join(trial.command)}", flush=True)

    def trials_for(self, number: int, room: str) -> list[Trial]:
        """Those of the room that meet the bug: the quickest first, and as many as fit into the limit."""
        trials = [trial for trial in self.trials if re.match(ROOMS[room], trial.name)]
        for trial in trials:
            if trial.seconds == 0:
                self.run_without_bug(trial)
        trials = sorted((trial for trial in trials if number in trial.bugs_met), key=lambda trial: trial.seconds)
        while sum(trial.seconds for trial in trials) > SECONDS_MAX:
            trials.pop()
        return trials

    def find_catcher(self, trials: list[Trial], number: int) -> Trial | None:
        """The first trial that fails twice with the bug, within the bug's time.

        A trial that the bug slows down tenfold is stopped, so that it cannot use up the time of the others. If none of
        them fails, the last one that was stopped runs again.
        """
        variables, seconds_left = {"BRUIT_BUG": str(number)}, float(SECONDS_MAX)
        stopped = None
        for trial in trials:
            if seconds_left < trial.seconds:
                break
            status, seconds = self.run(trial, min(seconds_left, SECONDS_MIN + 10 * trial.seconds), variables)
            seconds_left -= seconds
            if status in OUT_OF_TIME:
                stopped = trial
            elif status != 0 and self.fails_again(trial, variables):
                return trial
        return stopped if stopped and self.fails_again(stopped, variables) else None

    def fails_again(self, trial: Trial, variables: dict[str, str]) -> bool:
        """It gets more time, so that a trial that hangs catches the bug, and one that is only slow does not."""
        return self.run(trial, max(SECONDS_MAX, 10 * trial.seconds), variables)[0] != 0

    def run(self, trial: Trial, seconds_max: float, variables: dict[str, str]) -> tuple[int, float]:
        """Returns the exit status, or the negated signal, and the seconds of CPU."""
        def limit() -> None:
            signal.setitimer(signal.ITIMER_PROF, seconds_max)  # is finer than RLIMIT_CPU, but binds no child
            resource.setrlimit(resource.RLIMIT_CPU, (math.ceil(seconds_max),) * 2)
            resource.setrlimit(resource.RLIMIT_AS, (MEMORY_MAX,) * 2)
            resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
            signal.alarm(WALL_SECONDS_MAX)

        with tempfile.TemporaryFile() as output:
            process = subprocess.Popen(trial.command, cwd=self.folder / "build", preexec_fn=limit,
                                       env=os.environ | {"BRUIT_TEST_RUNS": "10"} | variables, stdin=subprocess.DEVNULL,
                                       stdout=output if "swarm" in trial.command else subprocess.DEVNULL,
                                       stderr=subprocess.DEVNULL)
            _, status, usage = os.wait4(process.pid, 0)
            process.returncode = os.waitstatus_to_exitcode(status)
            output.seek(0)
            is_only_idle = b"has fallen idle" in output.read()  # which the swarm says only if no seed has failed
        return 0 if is_only_idle else process.returncode, max(usage.ru_utime + usage.ru_stime, 0.001)
