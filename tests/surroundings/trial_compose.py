"""The image under Docker: the manual's commands, the Compose file through restarts, and Compose files for Consul."""
import json

from client import HEALTHY, KEY_COUNT, asking, by_dns, by_http, expect_keys, put_keys
from lab import Host, Lab, say
from manual import section_blocks

PAGE = "operating/install.md"
COMPOSE = "docker compose -f /share/new/packaging/compose/compose.yaml"
AGENTS = ("agent1", "agent2", "agent3")
SERVER = "-server -bootstrap-expect=1"
# As public Compose files have them. Consul's image has the user 100, and Docker makes a missing folder for root.
CONSUL_SERVICES: dict[str, dict[str, object]] = {
    "none": {},
    "agent": {"command": "agent " + SERVER, "volumes": ["/srv/of-consul:/consul/data"]},
    "program": {"command": "consul agent " + SERVER, "volumes": ["/srv/missing:/consul/data"]},
    "flags": {"command": SERVER},
    "shell": {"command": ["sh", "-c", "exec consul agent " + SERVER]},
}


def try_restarts(host: Host) -> None:
    put_keys(host, f"{COMPOSE} exec -T agent1 sh")
    for agent in AGENTS:
        host.run(f"{COMPOSE} exec -T {agent} bruit service register -name=on-{agent} {HEALTHY}")
    questions = [by_dns("127.0.0.1", 8600, "on-" + agent) for agent in AGENTS] + [by_http("127.0.0.1", "kv/stored/1")]
    web = by_http("127.0.0.1", "health/service/web?passing")
    with asking("Compose, restart of each agent", host, [*questions, web]):
        for agent in reversed(AGENTS):
            host.run(f"{COMPOSE} restart {agent}; {COMPOSE} exec -T {agent} bruit wait -synced -members=3 -timeout=2m")
    # The container `web` is really down meanwhile, so it must only return.
    with asking("Compose, restart of Docker", host, questions):
        host.run("systemctl restart docker")
        host.wait_for("curl -fsS 'localhost:8500/v1/health/service/web?passing' | grep Address")
    for agent in AGENTS:
        expect_keys(host, f"{COMPOSE} exec -T {agent} sh")
    say(f"all {KEY_COUNT} keys are at each agent")


def try_consuls_files(host: Host) -> None:
    host.run(section_blocks(PAGE, "In the place of Consul's image")[0], "/share/new")
    image = host.run("docker images bruit-consul --format '{{.Repository}}:{{.Tag}}'")
    services = {name: {"image": image, **service} for name, service in CONSUL_SERVICES.items()}
    (host.lab.share / "compose.yaml").write_text(json.dumps({"services": services}))
    host.run("install -d -o 100 -g 1000 -m 700 /srv/of-consul; docker compose up -d")
    for name in services:
        host.wait_for(f"docker compose exec -T {name} consul kv put colour green", 60)
    host.expect("stat -c %u /srv/of-consul/bruit /srv/missing/bruit | xargs", "100 65532")
    host.run("docker compose down")
    say(f"{len(services)} kinds of Compose files for Consul run, also on a volume of its user")


def run(lab: Lab) -> None:
    host = lab.new_host(3)
    host.run("systemctl start docker")
    host.run(section_blocks(PAGE, "Container")[0] + "docker rm -f bruit", "/share/new")
    host.run(section_blocks(PAGE, "Compose")[0], "/share/new")
    try_restarts(host)
    host.run(f"{COMPOSE} down")
    try_consuls_files(host)
