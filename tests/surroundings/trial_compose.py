"""The image under Docker: the manual's commands, the Compose file through restarts, and Compose files for Consul."""
import json
import shlex

from client import HEALTHY, KEY_COUNT, allow_failures, asking, by_dns, by_http, expect_keys, put_keys
from lab import Host, Lab, say
from manual import inline_code, only_block

PAGE = "operating/install.md"
COMPOSE = "docker compose -f /share/new/packaging/compose/compose.yaml"
AGENTS = ("agent1", "agent2", "agent3")
SERVER = "-server -bootstrap-expect=1"
# As public Compose files have them. Consul's image has the user 100, and Docker makes a missing folder for root.
CONSUL_SERVICES: dict[str, dict[str, object]] = {
    "none": {"healthcheck": {"test": ["CMD", "curl", "-f", "http://localhost:8500/v1/status/leader"],
                             "interval": "2s", "retries": 100}},
    "agent": {"command": "agent " + SERVER, "volumes": ["/srv/of-consul:/consul/data"]},
    "program": {"command": "consul agent " + SERVER, "volumes": ["/srv/missing:/consul/data"]},
    "flags": {"command": SERVER, "depends_on": {"none": {"condition": "service_healthy"}}},
    "shell": {"command": ["sh", "-c", "exec consul agent " + SERVER]},
}
HEALTH_CHECKS = (
    "curl -f http://localhost:8500/v1/status/leader",
    "/usr/bin/curl -sf http://127.0.0.1:8500/v1/status/leader | grep -q :",
    'test "$(curl -s localhost:8500/v1/catalog/nodes | jq length)" = 1',
    "wget -qO- http://localhost:8500/v1/status/leader",
    "wget --no-verbose --tries=1 --spider http://localhost:8500/v1/status/leader",
    "wget -q -T 30 -O /dev/null http://localhost:8500/v1/status/leader",
    "wget -qT30 --header 'X-Consul-Token: a b' -O- http://localhost:8500/v1/status/leader",
    "/usr/bin/wget --quiet --timeout=30 --spider http://localhost:8500/v1/status/leader",
    "nc -z localhost 8500",
    "timeout 30 nc -w 30 -vz 127.0.0.1 8500",
    "nc localhost 8500 </dev/null",
    "nc localhost 8500 -e test -z ''",
    "netstat -ltn | grep -q :8500",
    "pgrep -x consul",
    "pidof consul",
    "consul members | grep alive",
)
# The manual's lines follow these.
WRAPPED_IMAGE = """FROM {image}
COPY server /
WORKDIR /
"""
START_WRAPPED = r"""
printf '#!/bin/sh\nexec httpd -f -p 8080\n' >server
chmod +x server
docker build -t wrapped .
docker run -d --name host-agent --network host {image} agent -rpc-addr=172.17.0.1:7373 -rpc-auth=secret
docker run -d --name wrapped --hostname one -e SERF_RPC_AUTH=secret wrapped
bruit() {{ docker exec -e BRUIT_RPC_ADDR=172.17.0.1:7373 -e SERF_RPC_AUTH=secret host-agent bruit "$@"; }}
bruit service show web | grep 'web-one.*172.17.0'      # prints passing
docker kill wrapped
bruit service show web || true      # prints critical
docker rm -f host-agent
"""


def restart(host: Host, agent: str) -> None:
    host.run(f"{COMPOSE} restart {agent}; {COMPOSE} exec -T {agent} bruit wait -synced -members=3 -timeout=2m")


def try_container(host: Host) -> None:
    host.run(only_block(PAGE, "Container"), "/share/new")
    for count, command in enumerate((inline_code(PAGE, "docker restart"), inline_code(PAGE, "docker stop")), 1):
        host.run(f"docker exec bruit bruit members      # prints alive\n{command} bruit")
        host.expect("docker logs bruit | grep -c EventMemberLeave", str(count))
    host.run("docker rm bruit")
    say("a restart and a stop of the container each make its agent leave")


def try_restarts(host: Host) -> None:
    put_keys(host, f"{COMPOSE} exec -T agent1 sh")
    for agent in AGENTS:
        host.run(f"{COMPOSE} exec -T {agent} bruit service register -name=on-{agent} {HEALTHY}")
    questions = [by_dns("127.0.0.1", 8600, "on-" + agent) for agent in AGENTS] + [by_http("127.0.0.1", "kv/stored/1")]
    web = by_http("127.0.0.1", "health/service/web?passing")
    with asking("Compose, restart of the other agents", host, [*questions, web]):
        restart(host, "agent3")
        restart(host, "agent2")
    with asking("Compose, restart of the agent that is asked", host, allow_failures(*questions, web)):
        restart(host, "agent1")
    # The container `web` is really down meanwhile, so it must only return.
    with asking("Compose, restart of Docker", host, allow_failures(*questions)):
        host.run("systemctl restart docker")
        host.wait_for("curl -fsS 'localhost:8500/v1/health/service/web?passing' | grep Address")
    for agent in AGENTS:
        expect_keys(host, f"{COMPOSE} exec -T {agent} sh")
    say(f"all {KEY_COUNT} keys are at each agent")


def try_health_checks(host: Host, image: str) -> None:
    host.run(f"docker run -d --name no-agent {image} sleep 3600")
    for check in map(shlex.quote, HEALTH_CHECKS):
        host.run(f"docker compose exec -T none /bin/sh -c {check}\n! docker exec no-agent /bin/sh -c {check}")
    host.run("docker exec -d no-agent nc -ll -p 80 -e sleep 3600\n"
             "docker exec no-agent wget -T 1 -O- http://127.0.0.1/ || echo code $?      # prints code 124\n"
             "docker rm -f no-agent")
    say(f"{len(HEALTH_CHECKS)} kinds of health checks pass with an agent, and fail without one")


def try_consuls_files(host: Host) -> None:
    host.run(only_block(PAGE, "In the place of Consul's image"), "/share/new")
    image = host.run("docker images bruit-consul --format '{{.Repository}}:{{.Tag}}'")
    services = {name: {"image": image, **service} for name, service in CONSUL_SERVICES.items()}
    (host.lab.share / "compose.yaml").write_text(json.dumps({"services": services}))
    host.run("install -d -o 100 -g 1000 -m 700 /srv/of-consul; docker compose up -d")
    for name in services:
        host.wait_for(f"docker compose exec -T {name} consul kv put colour green", 60)
    default = inline_code("reference/packages.md", "consul agent -dev")
    host.run(f"docker compose exec -T none xargs -0 -a /proc/1/cmdline | grep '{default}$'")
    host.expect("stat -c %u /srv/of-consul/bruit /srv/missing/bruit | xargs", "100 100")
    try_health_checks(host, image)
    host.run("docker compose down")
    say(f"{len(services)} kinds of Compose files for Consul run, also on a volume of its user")


def try_wrapper(host: Host) -> None:
    image = host.run("docker images bruit --format '{{.Repository}}:{{.Tag}}'")
    folder = host.lab.share / "wrapped"
    folder.mkdir()
    (folder / "Dockerfile").write_text(WRAPPED_IMAGE.format(image=image) +
                                       only_block("operating/processes.md", "In a container"))
    host.run(START_WRAPPED.format(image=image), "/share/wrapped")
    say("a wrapped container registers with the agent of its host, and is critical when it is killed")


def run(lab: Lab) -> None:
    host = lab.new_host(3)
    host.run("systemctl start docker")
    try_container(host)
    host.run(only_block(PAGE, "Compose"), "/share/new")
    try_restarts(host)
    host.run(f"{COMPOSE} down")
    try_consuls_files(host)
    try_wrapper(host)
