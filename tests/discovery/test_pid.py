"""Which process a number or a PID file means, and which reports count for it."""
import json
import os
import random
import signal
import socket
import time
from pathlib import Path
from typing import Any

from harness import Node, becomes, discovery, folder, same, write_file
from processes import PORT, command, end, need_pid_namespaces, refused, restart, run, sleeper, states, tie, write
from programs import start
from stories import Site

STEPS = ("start", "register", "register", "repeat", "report", "report", "untie", "crash", "restart")


class Model:
    """What processes.md says about the reports to a TTL check, and an agent that must agree after each step."""

    def __init__(self, lab: Any, seed: int) -> None:
        self.lab, self.random = lab, random.Random(seed)
        self.node = Node(lab, flags=["-data-dir=" + folder(lab)])
        self.subject: Any = None    # the process that the results are about
        self.waiting: Any = None    # it has started, and is not registered yet
        self.is_tied = self.is_reported = self.is_reported_since_start = False
        self.steps: list[str] = []
        self.register()

    def put(self, checks: list[dict[str, Any]]) -> None:
        """Default IDs follow the order, so a tie often gets the ID that a check of another type has had."""
        self.random.shuffle(checks)
        ttl = {"CheckID": "ttl", "TTL": "1h", "Status": "passing"}
        checks.insert(self.random.randint(0, len(checks)), ttl)
        self.node.put("agent/service/register?replace-existing-checks", {"Name": "web", "Checks": checks})

    def start(self) -> None:
        time.sleep(0.03)    # the kernel rounds the start of a process down to 10 ms
        self.waiting, self.is_reported_since_start = sleeper(self.lab), False

    def register(self) -> None:
        if self.waiting is None:
            self.start()
        self.is_reported = self.subject is None and self.is_reported_since_start
        self.subject, self.waiting, self.is_tied = self.waiting, None, True
        self.repeat()

    def repeat(self) -> None:
        if self.is_tied and self.subject is not None:
            self.put([{"Pid": self.subject.pid}, *[{"AliasService": "web"}] * self.random.randint(0, 1)])

    def report(self) -> None:
        self.node.put("agent/check/pass/ttl")
        self.is_reported = self.is_reported_since_start = True

    def untie(self) -> None:
        self.put([{"AliasService": "web"}] * self.random.randint(0, 1))
        self.is_tied = False

    def crash(self) -> None:
        if self.is_tied and self.subject is not None:
            end(self.subject)
            becomes(lambda: states(self.node)["process"], "critical")
            self.subject, self.is_reported, self.is_reported_since_start = None, False, False

    def restart(self) -> None:
        restart(self.node)

    def step(self) -> None:
        self.steps.append(self.random.choice(STEPS))
        getattr(self, self.steps[-1])()
        same((states(self.node)["ttl"], self.steps), ("passing" if self.is_reported else "critical", self.steps))


@discovery({str(seed): {"seed": seed} for seed in (1, 2, 3)})
def test_a_report_counts_for_the_process_that_the_manual_names_with_seed(lab: Any, seed: int) -> None:
    model = Model(lab, seed)
    for _ in range(int(os.environ.get("BRUIT_TEST_RUNS", "60"))):
        model.step()


@discovery()
def test_a_new_check_does_not_pass_on_its_status_for_the_next_process(lab: Any) -> None:
    node = Node(lab)
    for name in ("first", "second"):
        checks = [{"Pid": sleeper(lab).pid}, {"CheckID": name, "TTL": "1h", "Status": "passing"}]
        node.put("agent/service/register?replace-existing-checks", {"Name": "web", "Checks": checks})
        same(states(node), {"process": "passing", "ttl": "critical"})


@discovery({"later": {"is_down": False}, "meanwhile": {"is_down": True}})
def test_a_report_counts_over_a_restart_of_the_agent_if_the_pid_file_comes(lab: Any, is_down: bool) -> None:
    node, path, process = Node(lab, flags=["-data-dir=" + folder(lab)]), folder(lab) + "/pid", sleeper(lab)
    node.register("web", pid_file=path, Check={"TTL": "1h"})
    node.put("agent/check/pass/service:web")
    node.agent.stop(signal.SIGTERM)
    if is_down:
        write(path, process.pid)
    node.start()
    write(path, process.pid)
    becomes(lambda: states(node), {"process": "passing", "ttl": "passing"})


@discovery()
def test_a_number_in_a_flag_means_a_process_that_is_older_than_the_agent(lab: Any) -> None:
    Site(lab, lab.binaries["ours"]).play(f"""
box& consul agent -dev -hcl='service {{ name = "web" pid = {sleeper(lab).pid} }}'
box$ curl -s localhost:8500/v1/agent/checks | grep -o 'passing'
passing
""")


@discovery()
def test_a_client_without_proc_is_refused_a_number(lab: Any) -> None:
    node = Node(lab)
    hide = ["sh", "-ec", 'mount -t tmpfs none /proc; exec "$@"', "sh"]
    refused([*need_pid_namespaces(), *hide, *command(node, "register"), "-name=web", "-pid=1"], "cannot see process 1")
    same(states(node), {})


@discovery()
def test_a_new_process_is_found_though_logs_beside_its_file_overflow_the_queue_of_the_kernel(lab: Any) -> None:
    node, place, old, new = Node(lab), folder(lab), sleeper(lab), sleeper(lab)
    queue_size = int(Path("/proc/sys/fs/inotify/max_queued_events").read_text(encoding="ascii"))
    write(place + "/pid", old.pid)
    with open(place + "/a", "wb", buffering=0) as a, open(place + "/b", "wb", buffering=0) as b:
        node.register("web", pid_file=place + "/pid")
        becomes(lambda: tie(node), ("passing", f"Process {old.pid} runs"))
        os.kill(node.process.pid, signal.SIGSTOP)
        os.waitid(os.P_PID, node.process.pid, os.WSTOPPED | os.WNOWAIT)
        for _ in range(queue_size):     # the kernel merges equal events in a row
            a.write(b".")
            b.write(b".")
        write(place + "/pid", new.pid)
    os.kill(node.process.pid, signal.SIGCONT)
    becomes(lambda: tie(node), ("passing", f"Process {new.pid} runs"))


@discovery()
def test_a_tie_that_is_added_while_the_agent_is_down_voids_an_older_report(lab: Any) -> None:
    service = {"name": "web", "check": {"ttl": "1h"}}
    path = write_file(lab, "web.json", {"service": service})
    node = Node(lab, flags=["-data-dir=" + folder(lab), "-config-file=" + path])
    node.put("agent/check/pass/service:web")
    node.agent.stop(signal.SIGTERM)
    time.sleep(0.03)    # the kernel rounds the start of a process down to 10 ms
    write(path, json.dumps({"service": {**service, "pid": sleeper(lab).pid}}))
    node.start()
    same(states(node), {"process": "passing", "ttl": "critical"})


@discovery()
def test_the_end_of_a_process_matters_that_was_replaced_while_the_agent_was_down(lab: Any) -> None:
    node, path, old = Node(lab, flags=["-data-dir=" + folder(lab)]), folder(lab) + "/pid", sleeper(lab)
    write(path, old.pid)
    node.register("web", pid_file=path, Check={"TTL": "1h"})
    node.agent.stop(signal.SIGTERM)
    write(path, sleeper(lab).pid)
    node.start()
    node.put("agent/check/pass/service:web")
    end(old)
    becomes(lambda: states(node), {"process": "passing", "ttl": "critical"})


@discovery()
def test_an_alias_does_not_pass_on_its_status(lab: Any) -> None:
    node = Node(lab)
    node.register("web", Pid=sleeper(lab).pid, Check={"AliasService": "absent", "Status": "passing"})
    same(states(node), {"process": "passing", "alias": "critical"})


@discovery()
def test_a_second_tie_that_was_removed_voids_nothing_at_a_restart(lab: Any) -> None:
    node = Node(lab, flags=["-data-dir=" + folder(lab)])
    node.register("web", Pid=sleeper(lab).pid, Check={"TTL": "1h"})
    node.put("agent/check/register", {"Name": "second", "ServiceID": "web", "Pid": sleeper(lab).pid})
    node.put("agent/check/deregister/second")
    node.put("agent/check/pass/service:web")
    restart(node)
    same(states(node), {"process": "passing", "ttl": "passing"})


@discovery()
def test_each_of_two_ties_voids_a_result_from_its_own_gap(lab: Any) -> None:
    node, place, address = Node(lab), folder(lab), (lab.block.address(9), PORT)
    checks = [{"CheckID": name, "PidFile": f"{place}/{name}"} for name in "ab"]
    node.register("web", Checks=[*checks, {"TCP": f"{address[0]}:{PORT}", "Interval": "1h"}])
    with socket.create_server(address):
        write(place + "/a", sleeper(lab).pid)
        becomes(lambda: (node.read("agent/checks")["a"]["Status"], states(node)["tcp"]), ("passing", "passing"))
    write(place + "/b", sleeper(lab).pid)
    becomes(lambda: states(node), {"process": "passing", "tcp": "critical"})


@discovery()
def test_a_folder_is_followed_that_was_made_anew_while_the_old_process_holds_it(lab: Any) -> None:
    node, place = Node(lab), folder(lab) + "/run"
    os.mkdir(place)
    old, new = start(lab, "sleep", "1000", cwd=place), sleeper(lab)
    write(place + "/pid", old.pid)
    node.register("web", pid_file=place + "/pid")
    os.remove(place + "/pid")
    for _ in range(3):      # these turns of its loop let the agent see the file go
        node.get("status/leader")
    os.rmdir(place)
    os.mkdir(place)
    write(place + "/pid", new.pid)
    becomes(lambda: tie(node), ("passing", f"Process {new.pid} runs"))


@discovery()
def test_the_path_of_a_pid_file_must_be_utf_8(lab: Any) -> None:
    node, place = Node(lab), folder(lab)
    Path(place, "web.hcl").write_bytes(b'service { name = "web" pid_file = "/run/\xe9.pid" }')
    for words in (["-name=web", os.fsdecode(b"-pid-file=/run/\xe9.pid")], [place + "/web.hcl"]):
        refused([*command(node, "register"), *words], "not UTF-8")
    same(states(node), {})
    write(place + "/\u00e9.pid", sleeper(lab).pid)
    node.register("web", pid_file=place + "/\u00e9.pid")
    becomes(lambda: states(node), {"process": "passing"})


@discovery()
def test_a_new_alias_does_not_pass_on_its_status_for_the_next_process(lab: Any) -> None:
    node = Node(lab)
    node.register("web", Pid=sleeper(lab).pid)
    node.register("web", Pid=sleeper(lab).pid, Check={"AliasService": "absent", "Status": "passing"})
    same(node.instances("web?passing"), [])


@discovery({"later": {"is_down": False}, "meanwhile": {"is_down": True}})
def test_the_end_of_a_replaced_process_voids_a_report_over_a_restart(lab: Any, is_down: bool) -> None:
    node, old = Node(lab, flags=["-data-dir=" + folder(lab)]), sleeper(lab)
    for process in (old, sleeper(lab)):
        node.register("web", Pid=process.pid, Check={"TTL": "1h"})
    node.put("agent/check/pass/service:web")
    node.agent.stop(signal.SIGTERM)
    if not is_down:
        node.start()
        same(states(node)["ttl"], "passing")
    end(old)
    if is_down:
        node.start()
    becomes(lambda: states(node)["ttl"], "critical")
    node.put("agent/check/pass/service:web")
    restart(node)
    same(states(node)["ttl"], "passing")


@discovery({"register": {"verb": "register"}, "run": {"verb": "run"}})
def test_a_number_means_no_process_that_is_newer_than_the_file_of(lab: Any, verb: str) -> None:
    node = Node(lab)
    path = write_file(lab, "web.json", {"service": {"name": "web", "check": {"pid": sleeper(lab).pid}}})
    argv = [*command(node, verb), *([path] if verb == "register" else ["-file=" + path, "--", "true"])]
    os.utime(path, (time.time() - 60,) * 2)     # as if the number had been used again since
    refused(argv, f"it started after {path} was written")
    same(states(node), {})
    os.utime(path)
    same(run(*argv)[0], 0)


@discovery()
def test_an_empty_pid_file_is_refused_and_null_is_none(lab: Any) -> None:
    node = Node(lab)
    for keys in {"pid_file": ""}, {"check": {"ttl": "1h", "pid_file": ""}}:
        service = {"name": "web", **keys}
        refused([*command(node, "register"), write_file(lab, "web.json", {"service": service})], "for 'pid_file'")
        node.put("agent/service/register", service, status=400)
    node.register("web", pid_file=None)
    same((node.instances("web"), states(node)), (["web"], {}))


@discovery()
def test_a_number_is_not_cut_by_the_length_of_its_line(lab: Any) -> None:
    node, place, number = Node(lab), folder(lab), str(sleeper(lab).pid)
    for size, words in (32, f"Process {number} runs"), (254, f"Process {number} runs"), (256, "no process number"):
        write(f"{place}/{size}", number.rjust(size) + "\n")
        node.register("web", pid_file=f"{place}/{size}")
        becomes(lambda words=words: words in str(node.read("agent/checks")), True)
