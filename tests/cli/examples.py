#!/usr/bin/env python3
"""Runs the example in the help of each command against real agents: examples.py BRUIT.

Where docs/reference/commands.md gives the JSON of a command, the example runs with -format=json, and the page must name
each key of the outer object. All runs in namespaces of its own, which end the agents too.
"""
import json
import os
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path

PAGE = Path(__file__).resolve().parents[2] / "docs/reference/commands.md"
ISOLATED = ["unshare", "--map-root-user", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
PATIENCE_SECONDS = 60
SECTIONS: dict[str, str] = dict(re.findall(r"^## (.+)\n((?:(?!## ).*\n)*)", PAGE.read_text(), re.MULTILINE))
untried = {"agent", "sim", *(name for name, text in SECTIONS.items() if "Available commands" not in text)}


def shell(line: str) -> str:
    done = subprocess.run(line, shell=True, capture_output=True, text=True, timeout=PATIENCE_SECONDS, check=False)
    assert done.returncode == 0, f"{line}\n{done.stdout}{done.stderr}"
    return done.stdout


def start(line: str, awaited: str = "") -> subprocess.Popen[bytes]:
    """Starts a command that does not end by itself, and waits until it has printed `awaited`."""
    deadline = time.monotonic() + PATIENCE_SECONDS
    with tempfile.NamedTemporaryFile() as log:
        process = subprocess.Popen(f"exec {line}", shell=True, stdout=log, stderr=log)
        while awaited not in (output := Path(log.name).read_text()):
            assert process.poll() is None and time.monotonic() < deadline, f"{line}\n{output}"
            time.sleep(0.02)
    return process


def start_agent(number: int, flags: str) -> None:
    start(f"bruit agent -node=web-{number} -bind=10.0.0.{number} -rpc-addr=127.0.0.{number}:7373 {flags}", "RPC addr")


def example_of(command: str) -> str:
    untried.discard(command)
    found = re.search(rf"^Example:\n\n    (bruit {command}\b.*)", shell(f"bruit help {command}"), re.MULTILINE)
    assert found, f"the help of {command} has no example"
    return found[1]


def run(*commands: str) -> None:
    for command in commands:
        line, remark = example_of(command), SECTIONS.get(command, "").rpartition("```")[2].strip()
        if ">" in line or not remark.startswith("JSON"):
            shell(line)
            continue
        keys = set(json.loads(shell(line.replace(f"bruit {command}", f"bruit {command} -format=json"))))
        missing = keys - set(re.findall(r"\w+", " ".join(re.findall(r"`(.*?)`", remark))))
        assert not missing, f"{PAGE.name} lacks these keys of {command}: {missing}"


def try_without_cluster() -> None:
    Path("agent.json").write_text('{"node_name": "web-1"}')
    shell("bruit keygen > shop.token")
    run("version", "keygen", "token hash", "completion", "validate", "sim", "tls ca", "tls cert")
    os.mkdir("invited")
    os.chdir("invited")     # `invite` would take the ca.pem of the current directory
    run("init", "invite", "accept")
    os.chdir("..")
    agent = start(example_of("agent"), "RPC addr")
    agent.kill()
    agent.wait()


def try_membership() -> None:
    for number in (1, 2):
        start_agent(number, f"-data-dir=data-{number} -http-addr=127.0.0.{number}:8500 -tls-ca-file=ca.pem "
                            f"-tls-cert-file=web-{number}.pem -tls-key-file=web-{number}-key.pem "
                            "-tls-name={name}.bruit.internal -event-handler='query:uptime=echo up'")
    run("join", "wait", "tags", "members", "info", "event", "query", "reachability", "owner", "why", "consul", "reload")
    run("history")
    shell("until bruit rtt web-2 && bruit doctor && bruit agg mean load; do sleep 0.1; done")
    run("rtt", "agg", "doctor")
    start(example_of("monitor"), "web-2")


def try_data() -> None:
    run("kv put", "kv cas", "kv get", "kv list", "kv stat", "backup", "kv delete", "restore")
    writer = start("sh -c 'while bruit kv put app/color red; do sleep 0.1; done'")
    start(example_of("kv watch"), "red")
    writer.kill()
    Path("message.json").write_text("[42]")
    run("counter add", "counter get", "counter list", "counter reset")
    run("topic publish", "topic list")
    start(example_of("topic subscribe"), "[42]")


def try_services() -> None:
    start("python3 -u -m http.server 8080", "Serving")
    start(example_of("service run"))
    run("service register")
    shell("bruit service register -name=worker -ttl=1m && bruit wait -service=web -service=files")
    run("service list", "service show", "check pass", "check warn", "check fail", "check list", "maintenance",
        "service deregister")


def try_examples() -> None:
    shell("ip link set lo up && for n in 1 2 5; do ip addr add 10.0.0.$n/32 dev lo; done")
    try_without_cluster()
    try_membership()
    try_data()
    try_services()
    shell("mkdir -p new && cp ca.pem ca-key.pem new")      # the agents trust no other CA
    run("token add", "token list", "token remove", "token sign")
    run("revoke", "force-leave")
    start_agent(5, "-detector=heartbeat -encrypt=$(bruit keygen)")
    os.environ["SERF_RPC_ADDR"] = "127.0.0.5:7373"
    run("heartbeat", "keys", "leave")
    assert not untried, f"no step runs the examples of {untried}"


def main() -> int:
    if sys.argv[1] == "--isolated":
        try_examples()
        return 0
    environment = {"PATH": f"{Path(sys.argv[1]).resolve().parent}:{os.environ['PATH']}:/usr/sbin:/sbin"}
    if subprocess.run([*ISOLATED, "ip", "link", "set", "lo", "up"], env=environment, check=False).returncode != 0:
        print("[  SKIPPED ] test_examples: this system allows no namespaces")
        return 0
    with tempfile.TemporaryDirectory() as folder:
        command = [*ISOLATED, sys.executable, str(Path(__file__).resolve()), "--isolated"]
        return subprocess.run(command, cwd=folder, env=environment, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
