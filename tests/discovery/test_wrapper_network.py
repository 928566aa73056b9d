"""`bruit service run` on a host whose ports or name server behave badly."""
import json
import signal
import subprocess
import sys
from typing import Any

from harness import SECONDS, discovery, same
from processes import need_pid_namespaces

# Runs in namespaces of its own, with the program as its argument.
PREAMBLE = """
import os, select, signal, socket, subprocess, sys, tempfile, time
subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
def wrap(*flags, command=("sleep", "1000"), **options):
    return subprocess.Popen([sys.argv[1], "service", "run", "-name=web", *flags, "--", *command], **options)
"""

# Two ports are left for connections, so the wrapper's probe soon gets the port that it asks for.
SELF_CONNECTION = """
def resets():
    names, values = (line.split() for line in open("/proc/net/snmp") if line.startswith("Tcp:"))
    return int(values[names.index("EstabResets")])
def lingering():
    return sum(line.split()[1] == line.split()[2] for line in open("/proc/net/tcp") if line.split()[3] == "06")
with open("/proc/sys/net/ipv4/ip_local_port_range", "w") as file:
    file.write("50000 50001")
wrapper = wrap("-address=127.0.0.1", "-port=50000", stderr=subprocess.DEVNULL)
while resets() < 3 and not lingering():
    time.sleep(0.01)
wrapper.terminate()
wrapper.wait()
print(lingering())
"""


def in_namespaces(lab: Any, script: str, *words: str) -> Any:
    argv = [*need_pid_namespaces(), "-n", sys.executable, "-IS", "-c", PREAMBLE + script, lab.binaries["ours"], *words]
    return json.loads(subprocess.run(argv, stdout=subprocess.PIPE, timeout=SECONDS, check=True).stdout)


@discovery()
def test_a_port_that_answers_only_its_own_probe_does_not_accept(lab: Any) -> None:
    same(in_namespaces(lab, SELF_CONNECTION), 0)
