"""Follows the sections of the operating pages whose blocks need something around them, or do not return.

Each function gets the network, whose first three hosts have the cluster of start.md, and the blocks of its section.
"""
import json
import re
import shutil
from collections.abc import Callable
from functools import wraps
from pathlib import Path

from hosts import Host, Lan, run_shell
from manual import DOCS, inline_code, path_of, script_of, shell_blocks
from rig.waiting import Skip, until

SECONDS = 60
FOLLOWERS: dict[tuple[str, str], Callable[..., None]] = {}


def follows(page: str, heading: str) -> Callable[[Callable[..., None]], Callable[..., None]]:
    return lambda function: FOLLOWERS.setdefault((path_of(page), heading), function)


def on_new_cluster(follow: Callable[..., None]) -> Callable[..., None]:
    """Gives the function a network of its own, with the cluster as start.md leaves it."""
    @wraps(follow)
    def follow_apart(shared: Lan, *blocks: str) -> None:
        with shared.another() as network:
            for _ in range(3):
                network.new_host()
            network.follow(*shell_blocks("start.md"))
            follow(network, *blocks)
    return follow_apart


def need(*programs: str) -> None:
    if missing := [program for program in programs if shutil.which(program) is None]:
        raise Skip("needs " + " and ".join(missing))


def start_agent(host: Host, script: str) -> Path:
    log = host.start(script)
    host.run(f"bruit wait -node={host.name}")
    return log


@follows("joining.md", "Joining: seeds, names and datacenters")
def join_by_name(network: Lan, agent: str) -> None:
    hosts = [network.new_host() for _ in range(2)]
    (network.top / "hosts").write_text("127.0.0.1 localhost\n" +
                                       "".join(f"{host.address} bruit.example.internal\n" for host in hosts))
    run_shell(f"mount --bind {network.top}/hosts /etc/hosts")   # the test has mounts of its own
    for host in hosts:
        start_agent(host, agent)
    hosts[0].run("bruit wait -members=2")


@follows("joining.md", "Datacenters")
def refuse_other_datacenter(network: Lan, sentence: str) -> None:
    seed, newcomer = network.new_host(), network.new_host()
    start_agent(seed, "bruit agent -datacenter=prod")
    log = start_agent(newcomer, "bruit agent -datacenter=staging -retry-join=" + seed.address)
    until(lambda: sentence.strip() in log.read_text(), SECONDS, "the refusal")


@follows("monitoring.md", "Monitoring")
def serve_metrics(network: Lan, agent: str) -> None:
    host = network.new_host()
    start_agent(host, agent)
    host.run("curl -fsS localhost:8500/             # prints <html\n"
             "curl -fsS localhost:8500/metrics      # prints bruit_members")


@follows("security.md", "Encrypt the gossip")
def encrypt(network: Lan, agent: str) -> None:
    host = network.new_host()
    start_agent(host, agent)
    host.run("""bruit keys -list | grep -F "$(cut -d '"' -f 2 keyring)" """)


@follows("certificates.md", "A new cluster")
def start_with_certificate(network: Lan, script: str) -> None:
    host = network.new_host()
    start_agent(host, f"mkdir {host.folder}/own; cd {host.folder}/own\n{script}")
    host.run("bruit info      # prints mode = require")


@follows("certificates.md", "Invitations")
def start_with_invitation(network: Lan, script: str) -> None:
    host = network.new_host()
    host.run(f"mkdir {host.folder}/own; cd {host.folder}/own; bruit init -node=first -config-dir=first")
    host.start(f"cd {host.folder}/own\n{script}")
    token = inline_code("operating/certificates.md", "-token-file=")
    host.run(f"cd {host.folder}/own\nbruit info {token}      # prints name = web4")


@follows("reference/large-clusters.md", "10,000 members and a million instances")
def simulate(network: Lan, command: str) -> None:
    network.hosts[0].run(command)


@follows("health-checks.md", "Health checks")
def check_web_server(network: Lan, register: str) -> None:
    host = network.new_host()
    start_agent(host, "bruit agent -in-memory")
    host.start(f"cd {host.folder}; touch health; python3 -m http.server 8080")
    host.run(register + "bruit check list      # prints passing")


@follows("processes.md", "Run a command as a service")
def wrap_command(network: Lan, script: str) -> None:
    assert "ended with 143" in network.new_host().output_of(script)


@follows("from-serf.md", "Replace the agents")
def replace_serf(network: Lan, validate: str, agent: str, gate: str, way_back: str) -> None:
    need("serf")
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
        host.start("exec " + agent)
        host.run(gate)
    hosts[0].terminals[1].terminate()
    hosts[0].terminals[1].wait()
    start_agent(hosts[0], way_back)
    hosts[0].run("serf members | grep -c alive      # prints 5")
    hosts[1].run(gate)


def start_as_consul(host: Host, settings: str, command: str = "bruit consul agent -config-dir=/etc/consul.d") -> None:
    host.write("/etc/consul.d/consul.hcl", f'data_dir = "{host.folder}/data"\n' + settings)
    start_agent(host, command)


@follows("from-consul.md", "Move a cluster as a whole")
def link_program(network: Lan, script: str) -> None:
    host = network.new_host()
    host.write("/usr/bin/consul", "#!/bin/false\n")
    host.run(script)
    start_as_consul(host, "", "/usr/bin/consul agent -server -config-dir=/etc/consul.d")


@follows("from-consul.md", "With Ansible")
def compare_as_the_role_does(network: Lan, variables: str) -> None:
    """The role installs unless the first line of the program has its version. It then takes the zip of a release."""
    host = network.new_host()
    host.run(f'mkdir {host.folder}/role; ln -s "$(command -v bruit)" {host.folder}/role/consul')
    start_as_consul(host, "server = true", f"{host.folder}/role/consul agent -config-dir=/etc/consul.d")
    values = {name: value.strip('"') for name, value in re.findall(r"(\w+): (.*)", variables)}
    version = values["consul_version"].replace("{{ bruit_version }}", values["bruit_version"])
    host.run(f"PATH={host.folder}/role:$PATH\nconsul version | grep -x 'Consul v{version}'\nconsul bruit doctor")
    archives = (DOCS.parent / "packaging/static/archives.sh").read_text()
    name = values["consul_pkg"].replace("{{ bruit_version }}", "$version")
    name = name.replace("{{ ansible_architecture }}", "$machine")
    assert f"name={name.removesuffix('-consul.zip')}\n" in archives and "$name-consul.zip" in archives


@follows("from-consul.md", "Move side by side")
def run_beside_consul(network: Lan, agent: str) -> None:
    need("consul")
    host = network.new_host()
    host.write("/etc/consul.d/consul.hcl", f'data_dir = "{host.folder}/data"\nserver = true\nbootstrap = true')
    host.start("consul agent -config-dir=/etc/consul.d")
    host.run("consul kv put colour green      # prints Success")
    start_agent(host, agent)
    host.run("curl -fsS localhost:9500/v1/agent/members      # prints 9301")
    host.run(inline_code("operating/from-consul.md", "consul kv export |"))
    host.run("bruit kv get colour      # prints green")
    host.run("""curl -fsS -X PUT localhost:8500/v1/catalog/register -d '{"Node": "rds", "Address": "10.9.0.7"}'""")
    host.run(inline_code("operating/from-consul.md", "bruit consul catalog export |"))
    host.run("curl -fsS localhost:9500/v1/catalog/nodes      # prints rds")


@follows("from-consul.md", "Addresses")
def find_addresses(network: Lan, bind: str, join: str) -> None:
    """A script stands in for `discover`, which would ask a cloud."""
    seed, host = network.new_host(), network.new_host()
    start_as_consul(seed, "server = true\n" + bind)
    host.write("/usr/local/bin/discover", f"#!/bin/sh\necho {seed.address}\n")
    start_as_consul(host, bind + join, "PATH=/usr/local/bin:$PATH bruit consul agent -config-dir=/etc/consul.d")
    seed.run(f"bruit members      # prints {host.address}:8301")


@follows("reference/consul-agent.md", "Watches")
def run_watches(network: Lan, watches: str) -> None:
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


@follows("concepts/services.md", "Five minutes")
def take_tour(network: Lan, *blocks: str) -> None:
    """The steps share one shell, because the last one ends its jobs."""
    need("curl", "dig", "haproxy", "prometheus")
    host = network.new_host()
    (host.folder / "tour").write_text(script_of("".join(blocks)) + "wait\n")
    host.run(f"cd {host.folder}; bash -e tour")


@follows("concepts/topics.md", "Publish and subscribe")
def use_topics(network: Lan, subscribe: str, publish: str, hand_out: str) -> None:
    publisher, reader = network.hosts[:2]
    ([subscription], stream), ([publication], receipt) = parse_session(subscribe), parse_session(publish)
    assert publisher.output_of(publication) == receipt
    expect_stream(reader.start(subscription), stream, lambda: publisher.output_of(publication))
    send, receive = hand_out.splitlines()
    publisher.run("head -c 8388608 /dev/urandom >rules.tar\n" + send + "\nmv rules.tar sent.tar")
    reader.run(receive + "\ncmp rules.tar sent.tar")


@follows("concepts/topics.md", "Over HTTP")
def use_topics_over_http(network: Lan, first: str, rest: str) -> None:
    publisher, reader = network.hosts[:2]
    (put, get), stream = parse_session(first + "\n" + rest)
    reader.run(f"echo new rules >rules.tar\n{put}")
    publisher.run("bruit topic subscribe rules -exact -replay -count=2 -raw | tail -c 10 | grep 'new rules'")
    expect_stream(reader.start(get + " --silent"), stream,
                  lambda: publisher.output_of("echo drop 42 | bruit topic publish cache/users"))
