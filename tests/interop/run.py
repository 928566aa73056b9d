#!/usr/bin/env python3
"""Runs the tests of bruit among real Serf agents.

    tests/interop/run.py                      all but the long ones, against build/release/bruit
    BRUIT=/usr/bin/serf tests/interop/run.py  the rehearsal: serf plays our part too, so the tests themselves are tested
    tests/interop/run.py --only PATTERN       those whose name contains it (or matches it as a regular expression)
    tests/interop/run.py --short              the short set of ./check, named in tests/sets/short-interop
    tests/interop/run.py --long --list        what there is

Every test is a process of its own, with its own addresses, so several run side by side; those whose subject is time
itself run alone, afterwards. The last line is `N passed, N failed`; the exit code is 0 when nothing failed.
"""
import argparse
import glob
import importlib
import inspect
import os
import re
import selectors
import shutil
import signal
import sys
import time
import traceback

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, HERE)
sys.modules.setdefault("run", sys.modules[__name__])

import support  # noqa: E402  (the path above comes first)
from rig.linux import HasThreads  # noqa: E402
from rig.read_only import forbid_temporary_files  # noqa: E402

SKIPPED = 77        # the exit code of a test process that cannot run here, as automake has it
LATE = 75           # that of one whose agents were late; EX_TEMPFAIL
LOG_LINES = 20      # of each agent, in the output of a failure
AGAIN_MAX = 6       # that many late tests may be chance; more are not, nor is a crash of ours
AGAIN_PATIENCE = 2  # and deadlines are that much longer then: the machine may be slow as well as busy
READ_ONLY_AREAS = ("backup", "disk", "snapshot", "volume")  # they run without /tmp, as the shipped containers do
CRASH = re.compile(r"\(ours\) at .*, ended with -(4|6|7|8|11),|Sanitizer|runtime error")


def main(folder=HERE):
    sys.path.insert(0, folder)
    options = parse_options()
    if signal.getsignal(signal.SIGHUP) == signal.SIG_IGN:
        signal.signal(signal.SIGHUP, lambda *_: None)   # under nohup, the programs that we test would ignore it too
    area = options.one.partition(":")[0] if options.one else "*"
    for path in sorted(glob.glob(os.path.join(folder, "test_%s.py" % area))):
        importlib.import_module(os.path.basename(path)[:-3])
    if options.one:
        run_one(options)
    tests = [test for test in support.TESTS if matches(test, options)]
    if options.short:
        tests = short_set(tests, "short-" + os.path.basename(folder))
    if options.list:
        for test in tests:
            print(test.name + (" (long)" if test.is_long else "") + (" (alone)" if test.is_alone else ""))
        return 0
    return Runner(options, tests).run()


def parse_options():
    parser = argparse.ArgumentParser(description="bruit among real Serf agents")
    parser.add_argument("--bruit", default=os.environ.get("BRUIT") or "build/release/bruit", metavar="PATH",
                        help="our program (environment BRUIT; default build/release/bruit)")
    parser.add_argument("--serf", default=os.environ.get("SERF") or "serf", metavar="PATH",
                        help="the real one (environment SERF; default: serf in PATH)")
    parser.add_argument("--only", metavar="PATTERN", help="run only tests whose name contains this")
    parser.add_argument("--long", action="store_true", help="run the long tests too")
    parser.add_argument("--short", action="store_true", help="run only the short set")
    parser.add_argument("--jobs", type=int, default=6, help="how many tests run side by side (default 6)")
    parser.add_argument("--list", action="store_true", help="list the tests and stop")
    parser.add_argument("--verbose", action="store_true", help="show the steps of tests that pass, too")
    parser.add_argument("--require-serf", action="store_true", help="without serf, or namespaces, fail instead of skip")
    parser.add_argument("--one", help=argparse.SUPPRESS)
    parser.add_argument("--own-namespace", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    options.bruit = find_program(options.bruit)
    options.serf = find_program(options.serf)
    return options


def find_program(name):
    """A path is taken from here or from the top of the tree; a bare name is looked up in PATH."""
    top = os.path.join(HERE, "..", "..")
    for path in (name, os.path.join(top, name)) if "/" in name else ():
        if os.access(path, os.X_OK):
            return os.path.abspath(path)
    found = None if "/" in name else shutil.which(name)
    # Debian keeps some programs where only root's PATH looks.
    if found is None and "/" not in name and os.access("/usr/sbin/" + name, os.X_OK):
        found = "/usr/sbin/" + name
    return found


def short_set(tests, name):
    with open(os.path.join(HERE, "..", "sets", name), encoding="utf-8") as file:
        prefixes = tuple(line.strip() for line in file if line.strip() and not line.startswith("#"))
    for prefix in prefixes:
        if not any(test.name.startswith(prefix) for test in support.TESTS):
            sys.exit("tests/sets/%s: no test's name begins with '%s'; --list names them" % (name, prefix))
    return [test for test in tests if test.name.startswith(prefixes)]


def matches(test, options):
    if test.is_long and not options.long:
        return False
    return options.only is None or options.only in test.name or re.search(options.only, test.name) is not None


# --------------------------------------------------------------------------------------- one test, in its process

def run_one(options):
    """Runs one test and ends the process: 0, SKIPPED, LATE, or 1 when it failed in any other way."""
    support.die_with_parent()
    test = next(test for test in support.TESTS if test.name == options.one)
    lab = folders = None
    try:
        if options.own_namespace:
            support.become_root_of_own_namespace()
        if test.area in READ_ONLY_AREAS:
            folders = forbid_temporary_files()
        if "network" in inspect.signature(test.function).parameters:
            # Before the first thread: a process with threads cannot get a user namespace.
            test.arguments = dict(test.arguments, network=support.Network())
        lab = support.Lab({"real": options.serf, "ours": options.bruit})
        test.function(lab, **test.arguments)
        if test.area in support.STORIES:
            lab.nobody_complained(test.talk)
        code = 0
    except HasThreads:  # the test makes a network by itself, and this user is not root
        lab.close()
        start_afresh(options, support.PATIENCE, "--own-namespace")
    except support.Skip as reason:
        print("skip: %s" % reason)
        code = SKIPPED
    except support.Failure as failure:
        print("\n%s: %s" % (where(failure), failure))
        code = LATE if isinstance(failure, support.Late) else 1
    except Exception:
        traceback.print_exc(file=sys.stdout)
        code = 1
    if lab:
        lab.close()
        if code in (1, LATE):
            lab.last_words(LOG_LINES)
    if folders:
        folders.close()
    sys.stdout.flush()
    os._exit(code)


def where(failure):
    """The line of the test that the failure came from."""
    frames = traceback.extract_tb(failure.__traceback__)
    ours = [frame for frame in frames if os.path.basename(frame.filename).startswith("test_")]
    frame = (ours or frames)[-1]
    return "%s:%d" % (os.path.basename(frame.filename), frame.lineno)


# ------------------------------------------------------------------------------------------------------------ all tests

def become_test(test, options, patience, output):
    """In a fork of the runner, which has imported everything. A new Python would cost more than most tests."""
    os.setsid()
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    os.dup2(output, 1)
    os.dup2(output, 2)
    os.closerange(3, 1024)
    options.one = test.name
    if patience == support.PATIENCE:
        run_one(options)
    # Modules read the patience when they are imported.
    start_afresh(options, patience)


def start_afresh(options, patience, *flags):
    """Replaces this process by a new Python that runs the one test."""
    argv = [sys.executable, os.path.abspath(sys.argv[0]), "--one", options.one, "--bruit", options.bruit, *flags]
    argv += ["--serf", options.serf] if options.serf else []
    os.execve(sys.executable, argv, dict(os.environ, INTEROP_PATIENCE=str(patience)))


class Job:
    """A test that runs: its process, and what it has written so far."""

    def __init__(self, test, options, patience):
        self.test, self.started, self.output, self.is_late = test, time.monotonic(), b"", False
        self.seconds_max = test.seconds_max * patience
        self.pipe, output = os.pipe()
        sys.stdout.flush()
        self.pid = os.fork()
        if self.pid == 0:
            try:
                become_test(test, options, patience, output)
            except BaseException:
                traceback.print_exc()
            finally:
                os._exit(1)
        os.close(output)

    def wait(self):
        return os.waitstatus_to_exitcode(os.waitpid(self.pid, 0)[1])

    @property
    def seconds(self):
        return time.monotonic() - self.started


class Runner:
    def __init__(self, options, tests):
        self.options, self.tests = options, tests
        self.selector = selectors.DefaultSelector()
        self.jobs = []
        self.again = []         # those that were late once
        self.passed_late = []   # the names of those that passed then
        self.is_second_time = False
        self.passed = self.failed = self.skipped = 0

    def run(self):
        try:
            self.run_all()
        except KeyboardInterrupt:
            print("interrupted")
            self.failed += 1
        finally:
            for job in self.jobs:
                os.killpg(job.pid, signal.SIGKILL)
                job.wait()
        if self.skipped:
            print("%d skipped (reasons above)" % self.skipped)
        if self.passed_late:
            print("Passed only the second time: " + "; ".join(self.passed_late))
        print("%d passed, %d failed" % (self.passed, self.failed))
        return 1 if self.failed else 0

    def run_all(self):
        if self.options.bruit is None:
            print("FAIL  there is no bruit to test: build it, or name it with --bruit or BRUIT")
            self.failed += 1
            return
        if not self.tests:
            print("FAIL  no story is called that: --list names them, with --long all of them")
            self.failed += 1
            return
        if self.options.require_serf and self.options.serf is None:
            print("FAIL  serf is required and not installed: apt-get install serf")
            self.failed += 1
        ready = [test for test in self.tests if self.can_run(test)]
        # The longest first, so that the end is not one test everybody waits for.
        beside = sorted((test for test in ready if not test.is_alone), key=lambda test: -test.seconds_max)
        self.work(beside, max(1, self.options.jobs))
        self.work([test for test in ready if test.is_alone], 1)
        self.is_second_time = True
        self.work(self.again, 1)

    def can_run(self, test):
        if test.needs_serf and self.options.serf is None:
            return self.skip(test, "serf is not installed (apt-get install serf)")
        if test.is_ours_only and support.is_serf(self.options.bruit):
            return self.skip(test, "says nothing when serf plays our part")
        return True

    def skip(self, test, reason):
        self.skipped += 1
        print("skip           %s: %s" % (test.name, reason), flush=True)
        return False

    def work(self, waiting, limit):
        waiting = list(waiting)
        patience = support.PATIENCE * (AGAIN_PATIENCE if self.is_second_time else 1)
        while waiting or self.jobs:
            while waiting and len(self.jobs) < limit:
                job = Job(waiting.pop(0), self.options, patience)
                self.jobs.append(job)
                self.selector.register(job.pipe, selectors.EVENT_READ, job)
            for key, _ in self.selector.select(0.5):
                self.read(key.data)
            for job in [job for job in self.jobs if job.seconds > job.seconds_max]:
                job.is_late = True
                os.killpg(job.pid, signal.SIGKILL)
                self.close(job)     # a process in another session may keep the output open for ever

    def read(self, job):
        data = os.read(job.pipe, 65536)
        if data:
            job.output += data
        else:
            self.close(job)

    def close(self, job):
        self.selector.unregister(job.pipe)
        os.close(job.pipe)
        self.jobs.remove(job)
        self.finish(job, job.wait())

    def finish(self, job, code):
        text = job.output.decode("utf-8", "replace").rstrip()
        took = "%6.1f s" % job.seconds
        if code == SKIPPED and not (self.options.require_serf and "network namespaces" in text):
            self.skipped += 1
            print("skip  %s  %s: %s" % (took, job.test.name, text.rpartition("skip: ")[2]), flush=True)
            return
        late = " (killed: over %d s)" % job.seconds_max if job.is_late else ""
        word = self.count(job.test, code, text)
        print("%-5s %s  %s%s%s" % (word, took, job.test.name, late, reason(text)), flush=True)
        if code != 0 or self.options.verbose:
            print("\n".join("    " + line for line in text.split("\n")), flush=True)

    def count(self, test, code, text):
        """The word for how a test ended, after it has been counted."""
        if code == 0:
            self.passed += 1
            if self.is_second_time:
                self.passed_late.append(test.name)
            return "ok"
        is_chance = code == LATE and len(self.again) < AGAIN_MAX and not test.is_once and not CRASH.search(text)
        if is_chance and not self.is_second_time:
            self.again.append(test)
            return "again"
        self.failed += 1
        return "FAIL"


def reason(text):
    """Why it failed, from all that a test wrote: the line that names its place, and the next."""
    match = re.search(r"^(\w+\.py:\d+: .*)(?:\n *(\S.*))?", text, re.MULTILINE)
    return ": " + " ".join(filter(None, match.groups()))[:300] if match else ""


if __name__ == "__main__":
    sys.exit(main())
