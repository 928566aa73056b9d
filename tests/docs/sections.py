"""Follows the sections of the operating pages whose blocks need something around them, or do not return.

Each function gets the network, whose first three hosts have the cluster of start.md, and the blocks of its section.
"""
import json
import re
import shutil
from collections.abc import Callable
from pathlib import Path

from hosts import Host, Network, run_shell
from manual import only_block
from rig.waiting import Skip, until

SECONDS = 60
FOLLOWERS: dict[tuple[str, str], Callable[..., None]] = {}


def follows(page: str, heading: str) -> Callable[[Callable[..., None]], Callable[..., None]]:
    return lambda function: FOLLOWERS.setdefault(("operating/" + page, heading), function)


def start_agent(host: Host, script: str) -> Path:
    log = host.start(script)
    host.run(f"bruit wait -node={host.name}")
    return log


@follows("joining.md", "Joining: seeds, names and datacenters")
def join_by_name(network: Network, agent: str) -> None:
    hosts = [network.new_host() for _ in range(2)]
    (network.top / "hosts").write_text("127.0.0.1 localhost\n" +
                                       "".join(f"{host.address} bruit.example.internal\n" for host in hosts))
    run_shell(f"mount --bind {network.top}/hosts /etc/hosts")   # the test has mounts of its own
    for host in hosts:
        start_agent(host, agent)
    hosts[0].run("bruit wait -members=2")


@follows("joining.md", "Datacenters")
def refuse_other_datacenter(network: Network, sentence: str) -> None:
    seed, newcomer = network.new_host(), network.new_host()
    start_agent(seed, "bruit agent -datacenter=prod")
    log = start_agent(newcomer, "bruit agent -datacenter=staging -retry-join=" + seed.address)
    until(lambda: sentence.strip() in log.read_text(), SECONDS, "the refusal")


@follows("monitoring.md", "Monitoring")
def serve_metrics(network: Network, agent: str) -> None:
    host = network.new_host()
    start_agent(host, agent)
    host.run("curl -fsS localhost:8500/             # prints <html\n"
             "curl -fsS localhost:8500/metrics      # prints bruit_members")


@follows("security.md", "Encrypt the gossip")
def encrypt(network: Network, agent: str) -> None:
    host = network.new_host()
    start_agent(host, agent)
    host.run("""bruit keys -list | grep -F "$(cut -d '"' -f 2 keyring)" """)


def install_agent(host: Host, seeds: list[str]) -> None:
    host.write("/etc/bruit/cluster.json", json.dumps({"retry_join": seeds}))
    host.run("mkdir -p /var/lib/bruit; systemctl start bruit")


@follows("security.md", "Begin the state anew")
def begin_state_anew(network: Network, back_up: str, delete: str, start: str, restore: str) -> None:
    hosts = [network.new_host() for _ in range(2)]
    for host in hosts:
        install_agent(host, [each.address for each in hosts])
    hosts[0].run("bruit wait -members=2 -synced; bruit kv put -ack=2 kept yes\n" + back_up)
    hosts[0].run("bruit kv put -ack=2 forged yes")
    for step in delete, start:
        for host in hosts:
            host.run(step)
    hosts[0].run(restore)
    hosts[1].run("bruit kv get kept      # prints yes")
    assert "forged" not in hosts[1].output_of("bruit kv list")


@follows("backup.md", "Restore a data directory")
def restore_lone_host(network: Network, restore: str) -> None:
    """All disks are lost, and this host is the first to come back. It waits 30 s for its seed."""
    host, seed = network.new_host(), network.new_host()
    for each in seed, host:
        install_agent(each, [seed.address])
    host.run("bruit wait -members=2 -synced; bruit kv put colour green\n" +
             only_block("operating/backup.md", "Copy a data directory"))
    seed.run('kill -9 "$(cat "$HOST_ROOT/pid")"')
    host.run(restore)


@follows("certificates.md", "A new cluster")
def start_with_certificate(network: Network, script: str) -> None:
    host = network.new_host()
    start_agent(host, f"mkdir {host.folder}/own; cd {host.folder}/own\n{script}")
    host.run("bruit info      # prints mode = require")


@follows("sizing.md", "From 1,000 members on")
def simulate(network: Network, command: str) -> None:
    network.hosts[0].run(command)


@follows("processes.md", "Run a command as a service")
def wrap_command(network: Network, script: str) -> None:
    assert "ended with 143" in network.new_host().output_of(script)


@follows("from-serf.md", "Replace the agents")
def replace_serf(network: Network, validate: str, agent: str, gate: str) -> None:
    if shutil.which("serf") is None:
        raise Skip("needs serf")
    hosts = [network.new_host() for _ in range(5)]
    for host in hosts:
        settings = {"bind": host.address, "snapshot_path": str(host.folder / "snapshot")}
        host.write("/etc/serf/serf.json", json.dumps(settings))
        start_agent(host, "exec serf agent -config-dir=/etc/serf")
        host.run("serf join " + hosts[0].address)
    for host in hosts[:2]:
        host.run("serf members | grep -c alive      # prints 5\n" + validate)
        host.terminals[0].terminate()
        host.terminals[0].wait()
        host.start(agent)
        host.run(gate)


def start_as_consul(host: Host, settings: str, command: str = "bruit consul agent -config-dir=/etc/consul.d") -> None:
    host.write("/etc/consul.d/consul.hcl", f'data_dir = "{host.folder}/data"\n' + settings)
    start_agent(host, command)


@follows("from-consul.md", "Move a cluster as a whole")
def link_program(network: Network, script: str) -> None:
    host = network.new_host()
    host.write("/usr/bin/consul", "#!/bin/false\n")
    host.run(script)
    start_as_consul(host, "", "/usr/bin/consul agent -server -config-dir=/etc/consul.d")


@follows("from-consul.md", "Move side by side")
def run_beside_consul(network: Network, agent: str) -> None:
    host = network.new_host()
    start_as_consul(host, "server = true", agent)
    host.run("curl -fsS localhost:9500/v1/agent/members      # prints 9301")


@follows("from-consul.md", "Addresses")
def find_addresses(network: Network, bind: str, join: str) -> None:
    """A script stands in for `discover`, which would ask a cloud."""
    seed, host = network.new_host(), network.new_host()
    start_as_consul(seed, "server = true\n" + bind)
    host.write("/usr/local/bin/discover", f"#!/bin/sh\necho {seed.address}\n")
    start_as_consul(host, bind + join, "PATH=/usr/local/bin:$PATH bruit consul agent -config-dir=/etc/consul.d")
    seed.run(f"bruit members      # prints {host.address}:8301")


@follows("from-consul.md", "Watches")
def run_watches(network: Network, watches: str) -> None:
    host = network.new_host()
    host.write("/usr/local/bin/update-proxy", "#!/bin/sh\ncat >>instances\n")
    requests = host.start("python3 -u -m http.server 8000")
    start_as_consul(host, "server = true\n" + watches)
    host.run("bruit service register -name=web -port=8080\ncat instances      # prints 8080")
    host.run(f"bruit kv put config/time $(date +%N); cat {requests}      # prints POST /changed")


def parse_session(block: str) -> tuple[list[str], str]:
    """The commands after `$ `, and what the last of them prints."""
    return re.findall(r"^\$ (.*)", block, re.MULTILINE), block[block.rindex("$ "):].partition("\n")[2]


def expect_stream(log: Path, wanted: str, publish: Callable[[], object]) -> None:
    """Nothing tells when a subscription stands, so this publishes until it prints. Numbers and feeds may differ."""
    pattern = re.sub(r"\w+…|(?:(?<=:)|(?<=[: ] ))\d+", r"\\w+", re.escape(wanted.strip()).replace("\\ ", " "))

    def has_printed() -> bool:
        publish()
        return re.match(pattern, log.read_text().removeprefix(":\n\n")) is not None
    until(has_printed, SECONDS, lambda: f"{wanted!r} in {log.read_text()!r}")


@follows("topics.md", "Publish and subscribe")
def use_topics(network: Network, subscribe: str, publish: str, hand_out: str) -> None:
    publisher, reader = network.hosts[:2]
    ([subscription], stream), ([publication], receipt) = parse_session(subscribe), parse_session(publish)
    assert publisher.output_of(publication) == receipt
    expect_stream(reader.start(subscription), stream, lambda: publisher.output_of(publication))
    send, receive = hand_out.splitlines()
    publisher.run("head -c 8388608 /dev/urandom >rules.tar\n" + send + "\nmv rules.tar sent.tar")
    reader.run(receive + "\ncmp rules.tar sent.tar")


@follows("topics.md", "Over HTTP")
def use_topics_over_http(network: Network, first: str, rest: str) -> None:
    publisher, reader = network.hosts[:2]
    (put, get), stream = parse_session(first + "\n" + rest)
    reader.run(f"echo new rules >rules.tar\n{put}")
    publisher.run("bruit topic subscribe rules -exact -replay -count=2 -raw | tail -c 10 | grep 'new rules'")
    expect_stream(reader.start(get + " --silent"), stream,
                  lambda: publisher.output_of("echo drop 42 | bruit topic publish cache/users"))
