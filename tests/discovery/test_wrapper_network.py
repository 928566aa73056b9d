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
import os, select, socket, subprocess, sys, tempfile, time
subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
def wrap(*flags):
    argv = [sys.argv[1], "service", "run", "-name=web", *flags, "--", "sleep", "1000"]
    return subprocess.Popen(argv, stderr=subprocess.DEVNULL)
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
wrapper = wrap("-address=127.0.0.1", "-port=50000")
while resets() < 3 and not lingering():
    time.sleep(0.01)
wrapper.terminate()
wrapper.wait()
print(lingering())
"""

# Asks for a name at a name server that answers late or never. A lookup without an answer takes 30 s.
NAME_SERVER = """
for name, text in ("resolv.conf", "nameserver 127.0.0.1\\noptions timeout:30"), ("nsswitch.conf", "hosts: dns"):
    with tempfile.NamedTemporaryFile("w") as file:
        print(text, file=file, flush=True)
        subprocess.run(["mount", "--bind", file.name, "/etc/" + name], check=True)
server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
server.bind(("127.0.0.1", 53))
wrapper = wrap("-address=web.test", "-port=8080")
"""
SILENT_NAME_SERVER = NAME_SERVER + """
server.recv(512)
wrapper.terminate()
print(wrapper.wait(20))
"""

# The answer comes after the wrapper has given its attempt up, which it does after 0.5 s.
SLOW_NAME_SERVER = NAME_SERVER + """
web = socket.create_server(("127.0.0.1", 8080))
queries = [server.recvfrom(512) for _ in ("A", "AAAA")]
time.sleep(0.8)
for query, sender in queries:
    record = bytes.fromhex("c00c 0001 0001 00000000 0004 7f000001") if query[-3] == 1 else b""
    server.sendto(query[:2] + bytes([0x81, 0x80, 0, 1, 0, bool(record), 0, 0, 0, 0]) + query[12:] + record, sender)
print(len(select.select([web], [], [], 20)[0]))
"""


def in_namespaces(lab: Any, script: str) -> Any:
    argv = [*need_pid_namespaces(), "-n", sys.executable, "-IS", "-c", PREAMBLE + script, lab.binaries["ours"]]
    return json.loads(subprocess.run(argv, stdout=subprocess.PIPE, timeout=SECONDS, check=True).stdout)


@discovery()
def test_a_port_that_answers_only_its_own_probe_does_not_accept(lab: Any) -> None:
    same(in_namespaces(lab, SELF_CONNECTION), 0)


@discovery()
def test_a_silent_name_server_holds_no_signal_back(lab: Any) -> None:
    same(in_namespaces(lab, SILENT_NAME_SERVER), -signal.SIGTERM)


@discovery()
def test_a_slow_name_server_is_heard(lab: Any) -> None:
    same(in_namespaces(lab, SLOW_NAME_SERVER), 1)
