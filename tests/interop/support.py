"""What every interop test stands on: agents as child processes, their RPC, their logs, and waiting with a deadline.

A test gets a Lab. The Lab owns a block of addresses nobody else uses, starts agents of both kinds ("real" is the serf
program, "ours" is bruit) and knows what each of them should be seen as; `lab.agree()` then asks every running agent of
both kinds over RPC until all of them say so. Nothing here sleeps in the hope that something has happened by then: one
waits for a condition until a deadline, or holds a condition for a time.

Each test runs in a process of its own (run.py), whose children die with it (PR_SET_PDEATHSIG).
"""
import base64
import contextlib
import os
import random
import re
import selectors
import signal
import socket
import subprocess
import sys
import threading
import time

sys.path.append(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

# The tests take these names from here, also those that this file does not use.
import rig.agent  # noqa: E402
from rig import msgpack  # noqa: E402
from rig.agent import GOSSIP_PORT, RPC_PORT, skip_if_static  # noqa: E402,F401
from rig.linux import (LIBC, PR_SET_PDEATHSIG, become_root_of_own_namespace, die_with_parent, enter,  # noqa: E402,F401
                       inside, new_namespace)
from rig.rpc import Member, Rpc, RpcError, plain_address  # noqa: E402,F401
from rig.waiting import PATIENCE, Failure, Late, Skip, now, until  # noqa: E402

# What gossip has lost, only the periodic sync of a real agent repairs: every 30 s with a peer drawn by lot, so that one
# missed join took up to 87 s. Tests about something else than speed wait this long for agreement.
SYNC_SECONDS = 100


# ------------------------------------------------------------------------------------------------- the test registry

TESTS = []


class Test:
    def __init__(self, function, case, arguments, options):
        self.area = function.__module__[len("test_"):]
        self.name = "%s: %s" % (self.area, function.__name__) + ("[%s]" % case if case else "")
        self.function = function
        self.arguments = arguments
        self.is_long, self.is_alone = (value if isinstance(value, bool) else case in value for value in
                                       (options.get("long", False), options.get("alone", False)))
        self.is_ours_only = options.get("ours_only", False)
        self.is_once = options.get("once", False)
        self.needs_serf = options.get("needs_serf", True)
        self.talk = options.get("talk", [])
        self.seconds_max = options.get("seconds_max", 300)


def interop(cases=None, **options):
    """Registers a test, once per case. A case's value is the dict of keyword arguments it is called with.

    long: only with --long; or the cases that are. alone: never beside another test; or the cases that are.
    once: no second try, not even if its agents were late (rig.waiting.Late).
    ours_only: says nothing when serf plays our part.
    needs_serf=False: runs without the real program. seconds_max: killed after that.
    talk: what real agents log in this test at [WARN] and [ERR] besides USUAL_TALK, as regular expressions.
    """
    def register(function):
        for case, arguments in (cases or {None: {}}).items():
            TESTS.append(Test(function, case, arguments, options))
        return function
    return register


# ------------------------------------------------------------------------------------------------------------ waiting

def hold(seconds, check):
    """Lets time pass while `check` (which raises when something is wrong) goes on holding."""
    end = now() + seconds
    while now() < end:
        check()
        time.sleep(0.2)
    check()


def step(text):
    """Marks in the test's output how far the story has come; shown when it fails or with --verbose."""
    print("%7.2f s  %s" % (now() - step.start, text), flush=True)


step.start = now()


# ----------------------------------------------------------------------------------------------- logs and event streams

LOG_RULES = [(re.compile(rule), kind) for rule, kind in (
    (r"EventMemberJoin: (\S+)", "join"),
    (r"EventMemberFailed: (\S+)", "failed"),
    (r"EventMemberLeave(?: \(forced\))?: (\S+)", "leave"),
    (r"EventMemberUpdate: (\S+)", "update"),
    (r"EventMemberReap(?: \(forced\))?: (\S+)", "reap"),
    (r"Suspect (\S+) has failed", "suspect"),
    (r"Refuting an? (\S+) message", "refute"),
    (r"[Cc]onflicting address for (\S+?)\.? ", "conflict"),
    (r"[Nn]ode name conflicts? with (\S+)", "conflict-own"),
)]


# Left out where the last lines of an agent are shown: they come by the dozen and tell nothing.
IDLE_TALK = r"messageJoinType|agent: Received event|Stream connection from|^\s*$"


# What real agents log at [WARN] and [ERR] of each other when somebody dies, stops, leaves or comes back: with serf in
# our part (BRUIT=/usr/bin/serf) they say the same. Whatever else they say at these levels is a complaint about us.
USUAL_TALK = [
    r"memberlist: Failed fallback ping: .*(i/o timeout|EOF|reset by peer)",      # of a stopped or dying member
    r"memberlist: Refuting a (suspect|dead) message",       # from one who was stopped, cut off, or just restarted
    r"memberlist: Refuting an alive message",               # about itself, from its last life
    r"agent: Serf shutdown detected",                       # of one that was told to leave
    r"memberlist: Push/[Pp]ull with \S+ failed: dial tcp",  # with one who has just died
    # An answer that came too late: from one who was stopped when it was asked, or from a busy machine. Who never
    # answers in time is missed by the tests that count answers.
    r"serf: reply for non-running query",
    # A command that has heard enough hangs up, while the agent may still have an answer for it.
    r"agent.ipc: Failed to stream (ack|response|query end) to ipc.client: .*(broken pipe|reset by peer|closed network)",
    r"agent.ipc: failed to decode request header: .*reset by peer",
]
# On a busy machine a datagram may come too late where a connection does not, once or twice in a story. A member that
# answers no datagrams brings this line at each probe.
RARE_TALK = re.compile(r"memberlist: Was able to connect to \S+ but other probes failed")
RARE_MAX = 2
# A connection that broke: usual for a while after somebody was killed, stopped, continued or told to leave, be it the
# one who says so. At any other time it is a complaint.
BROKEN_TALK = re.compile(r"i/o timeout|EOF|reset by peer|broken pipe|closed network connection|connection refused")
BROKEN_SECONDS = 12     # memberlist gives a stream 10 s
CONFLICT_TALK = [r"memberlist: Conflicting address for", r"serf: Name conflict for", r"serf: Node name conflicts with",
                 r"serf: minority in name conflict resolution", r"serf: Shutdown without a Leave"]
KEY_TALK = [r"memberlist: failed to receive: No installed keys could decrypt", r"memberlist: Decrypt packet failed",
            r"failed to receive: (Encryption is configured but|Remote state is encrypted and)", r"error joining"]
# From one who takes the place of one of ours at its address, until the others hear of it
# (docs/spec/differences.md).
REPLACED_TALK = [r"serf: Received message of unknown type: 17[78]$"]
# The areas whose tests tell stories of members. In the others real agents are sent nonsense on purpose.
STORIES = {"doctor", "events", "files", "keys", "membership", "mixed", "network", "rest", "start", "state", "variants"}


class Report:
    """Something an agent said about a member: from its log ("log") or over a stream of events ("stream")."""

    def __init__(self, observer, source, kind, subject, text):
        self.time, self.observer, self.source = now(), observer, source
        self.kind, self.subject, self.text = kind, subject, text

    def __str__(self):
        return "%s (%s): %s" % (self.observer, self.source, self.text)


# Agents of Serf's suspect each other when the whole machine stood still for about as long as an answer may take. Then
# the watcher stood still, too; so many seconds later all that comes of it is over.
STALL_SECONDS = 0.3
STALL_FELT_SECONDS = 3


class Watcher(threading.Thread):
    """Reads all logs and event streams as they come, so that no pipe fills up and every report has its time."""

    def __init__(self):
        super().__init__(daemon=True)
        self.selector = selectors.DefaultSelector()
        self.lock = threading.Lock()
        self.reports = []
        self.stalls = []    # when each was over
        self.start()

    def add(self, source, handler):
        """Calls handler(data) with what arrives; the source is a pipe or a socket, in non-blocking mode."""
        with self.lock:
            self.selector.register(source, selectors.EVENT_READ, handler)

    def run(self):
        looked = now()
        while True:
            if now() - looked > STALL_SECONDS:
                self.stalls.append(now())
            looked = now()
            with self.lock:
                ready = self.selector.select(0)
            for key, _ in ready:
                self.read(key)
            if not ready:
                time.sleep(0.01)

    def was_stalled(self, when):
        """Had the machine just stood still at that time?"""
        return any(0 <= when - stall < STALL_FELT_SECONDS for stall in list(self.stalls))

    def read(self, key):
        try:
            data = os.read(key.fd, 65536)
        except BlockingIOError:
            return
        except OSError:
            data = b""
        if data:
            key.data(data)
            return
        with self.lock:
            self.selector.unregister(key.fileobj)

    def report(self, observer, source, kind, subject, text):
        self.reports.append(Report(observer, source, kind, subject, text))


# ------------------------------------------------------------------------------------------------------------- agents

class Agent(rig.agent.Agent):
    """An agent of a Lab: what it was told to be, and what it has said."""

    def __init__(self, lab, kind, name, address, port, rpc_address, tags, flags, namespace, bind):
        super().__init__(lab.binaries[kind], name, address, flags, port, rpc_address, namespace)
        self.lab, self.kind, self.tags = lab, kind, dict(tags)
        self.bind = bind or self.gossip_address
        self.expected = "alive"     # how everybody should see it; None: not in the list at all
        self.never_met = set()
        self.lines = []

    def __str__(self):
        return "%s (%s)" % (self.name, self.kind)

    def argv(self, join):
        tags = ["-tag=%s=%s" % pair for pair in self.tags.items()]
        return [self.lab.binaries[self.kind], "agent", "-node=" + self.name, "-bind=" + self.bind,
                "-rpc-addr=" + self.rpc_text, "-log-level=debug"] + tags + \
            (["-join=" + join.gossip_address] if join else []) + self.flags

    def start(self, join=None, wait=True):
        """Starts the process, by default until its RPC answers."""
        self.spawn(self.argv(join), stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.note("started: " + " ".join(self.process.args))
        os.set_blocking(self.process.stdout.fileno(), False)
        self.expected = "alive"
        # memberlist takes nobody into its list who is dead or left when first heard of.
        self.never_met = {other.name for other in self.lab.agents if other.expected != "alive"}
        for other in self.lab.agents:
            other.never_met.discard(self.name)
        self.lab.watcher.add(self.process.stdout, self.take_log(self.process))
        if wait:
            self.wait_ready()
        return self

    def take_log(self, process):
        rest = [b""]

        def take(data):
            *lines, rest[0] = (rest[0] + data).split(b"\n")
            for line in lines:
                self.take_line(line.decode("utf-8", "replace"))
        return take

    def take_line(self, line):
        self.lines.append((now(), line))
        for rule, kind in LOG_RULES:
            match = rule.search(line)
            if match:
                self.lab.watcher.report(self.name, "log", kind, match.group(1), line.strip())
                return

    def note(self, text):
        self.lines.append((now(), "--- " + text))

    def log_since(self, since, pattern):
        return [line for when, line in self.lines if when >= since and re.search(pattern, line)]

    def lines_as_real(self):
        """What it said in those of its lives in which it was the real program."""
        is_real = False
        for when, line in list(self.lines):
            if line.startswith("--- started: "):
                is_real = line.split()[2] == self.lab.binaries["real"]
            elif is_real:
                yield when, line

    # ---- control

    def kill(self):
        """kill -9; everybody is to see it failed."""
        super().kill()
        self.note("killed with SIGKILL")
        self.expected = "failed"

    def pause(self):
        super().pause()
        self.note("stopped with SIGSTOP")

    def resume(self):
        super().resume()
        self.note("continued with SIGCONT")

    def leave(self, how):
        """Leaves by "signal" (SIGINT) or "rpc"; everybody is to see it left. Returns the exit code."""
        self.note("told to leave by " + how)
        if how == "rpc":
            self.rpc().call("leave")
        else:
            self.process.send_signal(signal.SIGINT)
        try:
            code = self.process.wait(15 * PATIENCE)
        except subprocess.TimeoutExpired:
            raise Failure("%s still runs 15 s after it was told to leave" % self)
        self.note("ended with exit code %d" % code)
        self.expected = "left"
        self.drop_rpc()
        return code

    # ---- questions

    def stream(self, kinds="*"):
        """Follows the agent's events over RPC; they become reports of source "stream"."""
        connection = Rpc(self.rpc_address, self.namespace)
        sequence = connection.sequence + 1
        connection.follow(kinds, lambda header: self.take_event(header, connection.read(), sequence))
        connection.socket.setblocking(False)
        rest = [connection.buffer]

        def take(data):
            rest[0] += data
            while True:
                try:
                    header, used = msgpack.unpack(rest[0])
                    body, used = msgpack.unpack(rest[0], used)
                except msgpack.Incomplete:
                    return
                rest[0] = rest[0][used:]
                self.take_event(header, body, sequence)
        if rest[0]:
            take(b"")
        self.lab.watcher.add(connection.socket, take)
        self.lab.kept.append(connection)

    def take_event(self, header, body, sequence):
        wrong = header.get("Seq") != sequence or header.get("Error")
        kind = "broken-stream" if wrong else body["Event"].replace("member-", "")
        for row in body.get("Members") or [{"Name": body.get("Name", "")}]:
            self.lab.watcher.report(self.name, "stream", kind, row["Name"], "%s of %s" % (body["Event"], row["Name"]))


# ---------------------------------------------------------------------------------------------------------- addresses

class Block:
    """A range of loopback addresses, 127.81.x.1 to .250, held by a listening socket so that no other run takes it."""

    def __init__(self):
        for octet in random.sample(range(1, 255), 254):
            guard = socket.socket()
            try:
                guard.bind(("127.81.%d.254" % octet, GOSSIP_PORT))
                guard.listen(1)
            except OSError:
                guard.close()
                continue
            self.guard, self.prefix = guard, "127.81.%d." % octet
            return
        raise Skip("no free block of addresses in 127.81.0.0/16")

    def address(self, index):
        return self.prefix + str(index + 1)


def free_ports6(count):
    """Ports of ::1 that are free for UDP and TCP, below the range the kernel hands out by itself."""
    for first in random.sample(range(11000, 31000, 50), 200):
        held = []
        try:
            for port in range(first, first + count):
                for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
                    probe = socket.socket(socket.AF_INET6, kind)
                    held.append(probe)
                    probe.bind(("::1", port))
            return list(range(first, first + count))
        except OSError:
            continue
        finally:
            for probe in held:
                probe.close()
    raise Skip("no free ports at ::1 (is IPv6 switched off?)")


def random_key(size):
    return base64.b64encode(os.urandom(size)).decode()


# ---------------------------------------------------------------------------------------------------------------- lab

class Lab:
    """One test's world: its agents, their addresses, and what everybody should see."""

    def __init__(self, binaries):
        self.binaries = binaries
        self.is_rehearsal = is_serf(binaries["ours"])
        self.watcher = Watcher()
        self.block = Block()
        self.ports6 = None
        self.agents = []
        self.kept = []
        self.cleanup = contextlib.ExitStack()   # closed after the agents have ended
        self.talk = []      # what real agents may say besides, as it turned out

    def agent(self, kind, name=None, tags=None, flags=(), address=None, port=GOSSIP_PORT, rpc_address=None,
              namespace=None, bind=None, is_ipv6=False, **start):
        """Starts one agent. Without an address it gets the next one of the test's block."""
        index = len(self.agents)
        if is_ipv6:
            self.ports6 = self.ports6 or free_ports6(40)
            address, port, rpc_address = "::1", self.ports6[index], ("::1", self.ports6[index + 20])
        name = name or "%s-%d" % (kind, 1 + sum(agent.kind == kind for agent in self.agents))
        address = address or self.block.address(index)
        tags = {"kind": kind, "name": name} if tags is None else tags
        agent = Agent(self, kind, name, address, port, rpc_address or (address, RPC_PORT), tags, flags, namespace, bind)
        self.agents.append(agent)
        return agent.start(**start)

    def cluster(self, real=3, ours=3, seed="real", real_flags=(), our_flags=(), **options):
        """Starts a cluster whose first agent is of kind `seed`; the kinds take turns. Returns when all agree."""
        kinds = [seed]
        left = {"real": real, "ours": ours}
        left[seed] -= 1
        while left["real"] or left["ours"]:
            kind = max(left, key=lambda each: (left[each], each != kinds[-1]))
            left[kind] -= 1
            kinds.append(kind)
        first = None
        for kind in kinds:
            flags = our_flags if kind == "ours" else real_flags
            agent = self.agent(kind, flags=flags, join=first, **options)
            first = first or agent
        self.meet()
        return self.of("real"), self.of("ours")

    def of(self, kind):
        return [agent for agent in self.agents if agent.kind == kind]

    def speaking(self):
        """Those who can be asked: they run, and nobody holds them."""
        return [agent for agent in self.agents if agent.is_running and not agent.is_paused]

    # ---- agreement

    def meet(self):
        """The first agreement of a cluster. A missing member may be late, but a wrong row is a wrong answer."""
        def have_met():
            return not any(" does not list " in text for agent in self.speaking() for text in self.differences(agent))
        until(have_met, SYNC_SECONDS, "all agents list each other", Late)
        self.agree(what="all joined")

    def agree(self, seconds=SYNC_SECONDS, what="agreement", among=None):
        """Waits until every running agent sees every agent as it should be: status, tags, address, and nobody else."""
        started = now()
        differences = []

        def all_agree():
            differences[:] = [text for agent in among or self.speaking() for text in self.differences(agent)]
            return not differences
        until(all_agree, seconds, lambda: what + ":\n    " + "\n    ".join(differences))
        took = now() - started
        step("%s: agreed after %.1f s" % (what, took))
        return took

    def differences(self, agent):
        """What is wrong in one agent's member list, as sentences."""
        expected = {other.name: other for other in self.agents if other.expected and other.name not in agent.never_met}
        seen = agent.members()
        if any(flag.startswith("-data-dir") for flag in agent.flags):   # it may remember who has failed, without tags
            failed = {other.name for other in self.agents if other.expected == "failed"} & agent.never_met
            seen = {name: row for name, row in seen.items() if name not in failed or row.status != "failed"}
        wrong = ["%s does not list %s" % (agent, name) for name in expected if name not in seen]
        wrong += ["%s lists %s as %s" % (agent, name, seen[name].status) for name in seen if name not in expected]
        for name in expected.keys() & seen.keys():
            wrong += self.row_differences(agent, expected[name], seen[name])
        return wrong

    @staticmethod
    def row_differences(agent, other, row):
        wanted = {"status": other.expected, "tags": other.tags, "address": other.address, "port": other.port}
        return ["%s sees %s of %s as %r, not %r" % (agent, field, other, getattr(row, field), value)
                for field, value in wanted.items() if getattr(row, field) != value]

    # ---- reports

    def reports(self, kinds, since=0.0, about=None, by=None, source=None):
        kinds = (kinds,) if isinstance(kinds, str) else kinds
        return [report for report in list(self.watcher.reports)
                if report.kind in kinds and report.time >= since and (about is None or report.subject in about)
                and (by is None or report.observer == by) and (source is None or report.source == source)]

    def nobody_reported(self, kinds, since=0.0, except_about=()):
        """Raises when anybody said one of `kinds` about anybody but the named ones. A suspicion is forgiven when the
        machine had just stood still; that it comes to more is not."""
        wrong = [report for report in self.reports(kinds, since) if report.subject not in except_about
                 and not (report.kind in ("suspect", "refute") and self.watcher.was_stalled(report.time))]
        if wrong:
            raise Failure("nobody should have said:\n    " + "\n    ".join(map(str, wrong[:12])))

    def everybody_reports(self, kind, subject, since, seconds=30):
        """Waits until each running agent's log names `subject` with `kind`."""
        def missing():
            said = {report.observer for report in self.reports(kind, since, {subject.name}, source="log")}
            return [agent.name for agent in self.speaking() if agent is not subject and agent.name not in said]
        until(lambda: not missing(), seconds,
              lambda: "%s of %s in the log of %s" % (kind, subject, ", ".join(missing())))

    def nobody_complained(self, talk):
        """Raises when a real agent has logged something at [WARN] or [ERR] that is neither usual nor of this test."""
        usual = re.compile("|".join(USUAL_TALK + list(talk) + self.talk) or "$^")
        wrong = ["%s: %s" % (agent, line.strip()) for agent in self.agents for when, line in agent.lines_as_real()
                 if re.search(r"\[(WARN|ERR)\]", line) and not usual.search(line)
                 and not (BROKEN_TALK.search(line) and (self.was_upset(when) or self.watcher.was_stalled(when)))]
        if len(wrong) <= RARE_MAX:
            wrong = [line for line in wrong if not RARE_TALK.search(line)]
        if wrong:
            raise Failure("real agents should not have had to say:\n    " + "\n    ".join(wrong[:12]))

    def was_upset(self, when):
        """Had an agent been killed, stopped, continued or told to leave just before that time?"""
        return any(line.startswith("--- ") and not line.startswith("--- started: ")
                   and -BROKEN_SECONDS < since - when < 1       # a death is noted after it has happened
                   for agent in self.agents for since, line in list(agent.lines))

    # ---- commands

    def command(self, kind, *words, namespace=None, timeout=30):
        """Runs the command line of one kind; returns exit code, what it wrote to stdout, and to stderr."""
        done = subprocess.run([self.binaries[kind], *words], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, timeout=timeout * PATIENCE,
                              preexec_fn=None if namespace is None else lambda: enter(namespace))
        return done.returncode, done.stdout.decode("utf-8", "replace"), done.stderr.decode("utf-8", "replace")

    # ---- the end

    def close(self):
        for agent in self.agents:
            if agent.is_running:
                agent.process.send_signal(signal.SIGCONT)
                agent.process.kill()
                agent.process.wait()
        self.cleanup.close()

    def last_words(self, count):
        """The newest log lines of each agent, for the reader of a failure."""
        for agent in self.agents:
            state = "runs" if agent.is_running else "ended with %s" % agent.process.returncode
            print("\n  -- %s at %s, %s, should be seen %s; its last lines:" %
                  (agent, agent.gossip_address, state, agent.expected))
            lines = [pair for pair in agent.lines if not re.search(IDLE_TALK, pair[1])]
            for when, line in lines[-count:]:
                print("  %7.2f s  %s" % (when - step.start, line))


def is_serf(program):
    """Does serf play our part? Then what is asked of ours alone is not asked."""
    return os.path.basename(os.path.realpath(program)) == "serf"


# ----------------------------------------------------------------------------------------------------------- namespaces

class Network:
    """Two networks, 10.81.1.0/24 and 10.81.2.0/24, and a router between them that can stop forwarding.

    The namespaces have no names: they vanish with the processes and descriptors that hold them, whatever happens.
    A cut is silent, as a broken trunk line is: packets vanish, nobody gets an error.
    """

    def __init__(self):
        if os.geteuid() != 0:
            become_root_of_own_namespace()
        self.sides = [self.new_namespace(), self.new_namespace()]
        self.router = self.new_namespace()
        for number, side in enumerate(self.sides, 1):
            self.connect(number, side)
        self.heal()

    new_namespace = staticmethod(new_namespace)

    def connect(self, number, side):
        try:
            self.ip(side, "link set lo up")
            self.ip(side, "link add net type veth peer name side%d" % number)
            self.ip(side, "link set side%d netns /proc/%d/fd/%d" % (number, os.getpid(), self.router))
            self.ip(side, "link set net up")
            self.ip(self.router, "link set side%d up" % number)
            self.ip(self.router, "addr add 10.81.%d.254/24 dev side%d" % (number, number))
        except (OSError, subprocess.CalledProcessError) as error:
            raise Skip("no veth pair in a network namespace: %s" % (getattr(error, "stderr", "") or error))

    def add_address(self, number, host):
        """Gives side `number` (1 or 2) another address and returns it."""
        address = "10.81.%d.%d" % (number, host)
        self.ip(self.sides[number - 1], "addr replace %s/24 dev net" % address)
        self.ip(self.sides[number - 1], "route replace default via 10.81.%d.254" % number)
        return address

    @staticmethod
    def ip(namespace, words):
        subprocess.run(["ip"] + words.split(), check=True, capture_output=True, text=True,
                       preexec_fn=lambda: enter(namespace))

    def forward(self, switch):
        try:
            with inside(self.router), open("/proc/sys/net/ipv4/ip_forward", "w", encoding="ascii") as file:
                file.write(switch)
        except OSError as error:
            raise Skip("the router of the test may not be set up: %s" % error)

    def drop_udp(self, source, target):
        """From now on datagrams from one address to another on the other side vanish; connections go on working."""
        self.ip(self.router, "route replace blackhole default table 66")
        self.ip(self.router, "rule add from %s to %s ipproto udp table 66" % (source, target))

    def cut(self):
        self.forward("0")

    def heal(self):
        self.forward("1")
