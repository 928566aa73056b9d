"""A server that listens only on loopback, but is registered elsewhere. Each test has a network of its own."""
import subprocess
import sys
from typing import Any

from harness import SECONDS, discovery
from processes import need_pid_namespaces

# The script itself listens in the place of the server.
PREAMBLE = """
import socket, subprocess, sys, time
subprocess.run("ip link set lo up && ip address add 10.0.0.1/32 dev lo", shell=True, check=True)
def bruit(*words):
    return subprocess.check_output([sys.argv[1], *words], text=True)
def start_agent():
    agent = subprocess.Popen([sys.argv[1], "agent", "-node=a", "-bind=10.0.0.1"], stdout=subprocess.DEVNULL)
    bruit("wait", "-members=1")
    return agent
def wrap(*flags):
    argv = [sys.argv[1], "service", "run", "-name=web", "-port=8080", "-drain=0s", *flags, "--", "sleep", "1000"]
    return subprocess.Popen(argv, stderr=subprocess.PIPE, text=True)
def await_note(wrapper, words):
    assert any(words in note for note in wrapper.stderr), words
def await_doctor(warns):
    while ("Warning: web (10.0.0.1): " in bruit("doctor")) != warns:
        time.sleep(0.05)
WARNING = "only on loopback, but its address is 10.0.0.1"
agent = start_agent()
"""
CASES = {
    "lasts_until_the_server_listens_elsewhere": """
server, wrapper = socket.create_server(("127.0.0.1", 8080)), wrap()
await_note(wrapper, WARNING)
await_doctor(True)
assert "passing" in bruit("service", "show", "web")
agent.kill()
agent.wait()
start_agent()
await_doctor(True)
public = socket.create_server(("10.0.0.1", 8080))
await_note(wrapper, "now listens beyond loopback")
await_doctor(False)
""",
    "comes_for_a_late_listener": """
for family, kind, host in ((socket.AF_INET6, socket.SOCK_STREAM, "::1"),
                           (socket.AF_INET6, socket.SOCK_STREAM, "::ffff:127.0.0.1"),
                           (socket.AF_INET, socket.SOCK_DGRAM, "127.0.1.1")):
    wrapper = wrap("-no-wait")
    await_note(wrapper, "is registered")
    with socket.socket(family, kind) as server:
        server.bind((host, 8080))
        if kind == socket.SOCK_STREAM:
            server.listen()
        await_note(wrapper, WARNING)
    wrapper.terminate()
    wrapper.wait()
""",
    "says_why_a_given_address_does_not_accept": """
server = socket.create_server(("127.0.0.1", 8080))
await_note(wrap("-address=10.0.0.1"), WARNING)
""",
    "spares_a_server_that_its_clients_reach": """
other = socket.create_server(("127.0.0.1", 8081))
for host, address in ("0.0.0.0", "10.0.0.1"), ("10.0.0.1", "10.0.0.1"), ("127.0.0.1",) * 2, ("127.0.0.1", "localhost"):
    with socket.create_server((host, 8080)):
        wrapper = wrap("-address=" + address)
        assert "is registered" in wrapper.stderr.readline(), address    # a warning would come first
        wrapper.terminate()
        wrapper.wait()
""",
}


@discovery({name: {"script": script} for name, script in CASES.items()})
def test_the_warning_of_loopback(lab: Any, script: str) -> None:
    subprocess.run([*need_pid_namespaces(), "-n", sys.executable, "-IS", "-c", PREAMBLE + script, lab.binaries["ours"]],
                   timeout=3 * SECONDS, check=True)
