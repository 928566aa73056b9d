"""Seeds, checks, statsd and the commands find the same names, in the ordinary program and in the static one."""
import os
import subprocess
import sys
from typing import Any

from harness import SECONDS, discovery
from processes import need_pid_namespaces
from support import PATIENCE

INSIDE = "nameserver 127.0.0.53\n"


def play(lab: Any, scene: str, resolv_conf: str, *arguments: str) -> None:
    script = os.path.join(os.path.dirname(__file__), "lookups.py")
    subprocess.run([*need_pid_namespaces(), "-n", sys.executable, "-IS", script, lab.binaries["ours"], scene,
                    resolv_conf, *arguments], timeout=SECONDS * PATIENCE, check=True)


@discovery({name: {"host": host, "resolv_conf": resolv_conf} for name, host, resolv_conf in (
    ("hosts_file", "listed", INSIDE),
    ("dotted_name", "db.prod", INSIDE + "search corp.test"),
    ("empty_answer", "db.corp.test", INSIDE + "search signed.test\noptions ndots:5"),
    ("failing_domain", "db", INSIDE + "search broken.test corp.test"),
    ("root_domain", "db.corp.test", INSIDE + "search .\noptions ndots:5"),
    ("faster_second_server", "slow.corp.test", INSIDE + "nameserver 127.0.0.54"),
    ("silent_first_server", "db.corp.test", "nameserver 127.0.0.55\n" + INSIDE + "options timeout:1"),
    ("failure_for_ipv6", "v4.corp.test", INSIDE))})
def test_everybody_finds_a_name(lab: Any, host: str, resolv_conf: str) -> None:
    play(lab, "everybody_finds", resolv_conf, host)


@discovery()
def test_a_seed_gets_a_long_answer_whole(lab: Any) -> None:
    play(lab, "seed_has_all_addresses", INSIDE)


@discovery({key: {"key": key} for key in ("statsd_addr", "statsite_addr")})
def test_metrics_follow_their_name_and_outlast_its_failure(lab: Any, key: str) -> None:
    play(lab, "metrics_follow", INSIDE, key)


@discovery()
def test_a_statsd_that_starts_late_gets_the_next_metric(lab: Any) -> None:
    play(lab, "late_statsd_misses_nothing", INSIDE)
