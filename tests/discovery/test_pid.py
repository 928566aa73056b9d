"""Which process a number or a PID file means, when the agent or the client sees less than usual."""
import os
import signal
from pathlib import Path
from typing import Any

from harness import Node, becomes, discovery, folder, same
from processes import command, end, need_pid_namespaces, refused, restart, sleeper, states, tie, write
from stories import Site


@discovery()
def test_a_first_status_is_no_report_for_the_next_process(lab: Any) -> None:
    node, first = Node(lab), sleeper(lab)
    node.register("web", Pid=first.pid, Check={"TTL": "1h", "Status": "passing"})
    same(states(node), {"process": "passing", "ttl": "passing"})
    end(first)
    becomes(lambda: states(node)["process"], "critical")
    check = {"CheckID": "other", "TTL": "1h", "Status": "passing"}
    node.put("agent/service/register?replace-existing-checks", {"Name": "web", "Pid": sleeper(lab).pid, "Check": check})
    same(states(node), {"process": "passing", "ttl": "critical"})


@discovery()
def test_a_report_ahead_of_the_pid_file_counts_after_a_restart_of_the_agent(lab: Any) -> None:
    node, path, process = Node(lab, flags=["-data-dir=" + folder(lab)]), folder(lab) + "/pid", sleeper(lab)
    node.register("web", pid_file=path, Check={"TTL": "1h"})
    node.put("agent/check/pass/service:web")
    restart(node)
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
