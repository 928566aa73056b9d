"""What a planted bug has to survive: the tests, stories and seeds that CI runs for its room.

All of it happens in a copy of the source, so that an interrupted run leaves no bug in the checkout. Limits are in CPU
time, so that a busy machine gives the same result as a quiet one.
"""
import json
import math
import os
import re
import resource
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

SECONDS_MAX = 60
MEMORY_MAX = 4 << 30
# As in CI, unit tests run with the slow assertions, and campaigns are optimised.
BUILDS = {"dev": ["--preset", "dev"],
          "fast": ["-G", "Ninja", "-B", "build/fast", "-DBRUIT_TESTS=OFF", "-DCMAKE_BUILD_TYPE=RelWithDebInfo",
                   "-DCMAKE_C_FLAGS_RELWITHDEBINFO=-O2 -g1"]}
# Those of part_campaigns in ./check.
CAMPAIGNS = {"campaign/stories": "stories --nodes 3 --steps 2",
             "campaign/longer-stories": "stories --nodes 5 --steps 3 --every 100",
             "campaign/swarm": "swarm --seeds 200",
             "campaign/topics": "swarm --from 1000M --seeds 200",
             "campaign/state": "state --nodes 10 --keys 20 --seeds 24"}

MEMBERSHIP = (r"member/|detect/|spread/|engine/(?!kv/|aggregate|coord|owner|topic|direct|requests)|scenario/(?!topic)"
              r"|sim/world/(watch|life|faults|forming|hosts)|fuzz/(engine|watch|heartbeat)|campaign/(stories|swarm)")
TOPICS = r"engine/(topic|stop|links)|scenario/(topic|stop|message)|fuzz/topic|campaign/(topics|stories)"
# The folders of src/ that get bugs, and the names of their trials.
ROOMS = {
    "member": MEMBERSHIP,
    "detect": MEMBERSHIP,
    "link": TOPICS + r"|engine/(direct|hostile|kv/burst)|sim/world/watch|fuzz/(watch|direct)",
    "spread": MEMBERSHIP,
    "engine": MEMBERSHIP + r"|engine/",
    "module/kv": r"module/kv/|engine/(kv/|stop)|sim/world/(store|service)|scenario/.*(key|stop|leave)|fuzz/kv"
                 r"|campaign/(state|stories|swarm)",
    "module/topic": TOPICS,
    "module/direct": r"engine/(direct|requests|stop|links)|fuzz/direct",
    "module/service": r"engine/service|sim/world/service|scenario/(?!topic)|fuzz/service|campaign/(.*stories|swarm)",
    "module/serf/status": MEMBERSHIP,
}


@dataclass
class Trial:
    name: str
    build: str
    command: list[str]
    seconds: float = 0  # of CPU, without a bug


class Workshop:
    """A copy of the checkout, with its builds."""

    def __init__(self, root: Path, folder: Path) -> None:
        self.folder = folder
        self.copy_from(root)
        for arguments in BUILDS.values():
            subprocess.run(["cmake", *arguments], cwd=folder, stdout=subprocess.DEVNULL, check=True)
        self.trials: dict[str, Trial] = {}

    def copy_from(self, root: Path) -> None:
        """Leaves equal files alone, so that a second run compiles only what has changed."""
        listing = subprocess.run(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], cwd=root,
                                 capture_output=True, text=True, check=True).stdout
        names = {name for name in listing.split("\0") if (root / name).is_file()}
        for name in names:
            copy = self.folder / name
            if not copy.exists() or copy.read_bytes() != (root / name).read_bytes():
                copy.parent.mkdir(parents=True, exist_ok=True)
                shutil.copy(root / name, copy)
        for copy in [*self.folder.glob("src/**/*"), *self.folder.glob("tests/**/*")]:
            if copy.is_file() and str(copy.relative_to(self.folder)) not in names:
                copy.unlink()

    def makes(self, build: str, *targets: str) -> bool:
        command = ["ninja", "-C", f"build/{build}", *targets]
        return subprocess.run(command, cwd=self.folder, stdout=subprocess.DEVNULL, check=False).returncode == 0

    def list_trials(self) -> list[Trial]:
        if not self.makes("dev", "all") or not self.makes("fast", "bruit-sim-program"):
            sys.exit("The source does not compile without a bug. Run ./check to see why.")
        sets = self.folder / "tests" / "sets"
        long = "|".join(line for line in (sets / "long").read_text().splitlines() if line and line[0] != "#")
        listing = subprocess.run(["ctest", "--test-dir", "build/dev", "--show-only=json-v1", "-LE", "realtime", "-E",
                                  f"^({long})$"], cwd=self.folder, capture_output=True, check=True).stdout
        tests = [Trial(test["name"], "dev", test["command"]) for test in json.loads(listing)["tests"]
                 if "/known-gaps/" not in test["command"][-1]]
        simulator = str(self.folder / "build" / "fast" / "bruit-sim")
        return tests + [Trial(name, "fast", [simulator, *words.split(), "--jobs", "1"])
                        for name, words in CAMPAIGNS.items()]

    def trials_of(self, room: str) -> list[Trial]:
        """The quickest first, and as many as fit into the limit."""
        self.trials = self.trials or {trial.name: trial for trial in self.list_trials()}
        trials = [trial for name, trial in self.trials.items() if re.match(ROOMS[room], name)]
        for trial in trials:
            if trial.seconds == 0:
                has_passed, trial.seconds = self.run(trial, 10 * SECONDS_MAX)
                if not has_passed:
                    sys.exit(f"{trial.name} fails without a bug. Mend that first: {' '.join(trial.command)}")
        trials.sort(key=lambda trial: trial.seconds)
        while sum(trial.seconds for trial in trials) > SECONDS_MAX:
            trials.pop()
        return trials

    def passes(self, trial: Trial) -> bool:
        """A trial that takes many times its usual CPU time hangs, and CI would end it."""
        program = os.path.relpath(trial.command[0], self.folder / "build" / trial.build)
        if not self.makes(trial.build, program):
            sys.exit(f"{program} does not link.")
        return self.run(trial, 5 + 5 * trial.seconds)[0]

    def run(self, trial: Trial, seconds_max: float) -> tuple[bool, float]:
        def limit() -> None:
            resource.setrlimit(resource.RLIMIT_CPU, (math.ceil(seconds_max),) * 2)
            resource.setrlimit(resource.RLIMIT_AS, (MEMORY_MAX,) * 2)
            resource.setrlimit(resource.RLIMIT_CORE, (0, 0))

        process = subprocess.Popen(trial.command, cwd=self.folder / "build", preexec_fn=limit,
                                   env=os.environ | {"BRUIT_TEST_RUNS": "10"}, stdin=subprocess.DEVNULL,
                                   stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        _, process.returncode, usage = os.wait4(process.pid, 0)
        return process.returncode == 0, max(usage.ru_utime + usage.ru_stime, 0.001)
