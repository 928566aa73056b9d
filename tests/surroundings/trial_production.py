"""production.md under systemd: five hosts, a change of all tokens under load, and a stolen host."""
import contextlib
import json
import re
import shlex
from collections.abc import Iterator
from pathlib import Path

from client import HEALTHY, Question, asking, by_http
from lab import Host, Lab, say
from manual import DOCS, only_block, place_of, section_blocks
from rig.waiting import until
from supplies import ROOT

PAGE = "operating/production.md"
HOME = "/root"
COMMANDS_MAX, WORDS_MAX = 15, 700
# Each loop counts its rounds, and notes each command that fails.
LOOP = """
while [ ! -e /run/load/stop ]; do
    said=$(bruit kv put -token-file=shop.token "shop/$(hostname)" 1 2>&1) || echo "shop: $said" >>/run/load/failed
    said=$(bruit kv get shop/colour 2>&1) || echo "admin: $said" >>/run/load/failed
    echo >>/run/load/rounds
    sleep 0.2
done
"""
STATUS = "curl -s -o /dev/null -w '%{http_code}' --cacert /etc/bruit/ca.pem"


def file_of(host: Host, path: str) -> Path:
    return host.folder / "upper" / path.lstrip("/")


def follow(hosts: list[Host], blocks: list[str]) -> None:
    """The reader copies the tokens that a block has made on the first host to the others."""
    for block in blocks:
        for host in hosts:
            if (place_of(block) or hosts[0].name) in (host.name, "each host"):
                host.run(block, HOME)
        for name in re.findall(r"keygen > ([\w.]+)", block):
            for host in hosts[1:]:
                host.write(f"{HOME}/{name}", hosts[0].run("cat " + name, HOME) + "\n")


def paste(host: Host, block: str, line: str) -> None:
    """Runs the block in a terminal, and pastes the line when it is asked for."""
    host.write("/run/block", block)
    host.write("/run/line", line + "\n")
    host.run("""{ until grep -qs 'Paste the invitation' /run/screen; do sleep 0.1; done; cat /run/line
                  until [ -e /run/done ]; do sleep 0.1; done
                } | { script -qfec 'sh -e /run/block' /run/screen && code=0 || code=$?; touch /run/done; exit $code; }
                if grep bruit1- /run/screen; then exit 1; fi
                rm /run/block /run/line /run/screen /run/done""", HOME, seconds=120)


def new_host(lab: Lab, number: int) -> Host:
    host = lab.new_host(number)
    host.run(only_block("start.md", "1. Install"), "/share/new")
    host.run("for n in 1 2 3 4 5; do echo 10.0.0.$n web$n; done >>/etc/hosts")      # in place of DNS
    return host


def start_cluster(hosts: list[Host]) -> list[str]:
    """Returns the invitations."""
    init, invite, accept, check = section_blocks(PAGE, "Start the cluster")
    typed, lines = [init], []
    hosts[0].run(init, HOME)
    for host in hosts[1:]:
        typed += [invite.replace("web2", host.name), accept]
        lines.append(hosts[0].run(typed[-2], HOME))
        paste(host, accept, lines[-1])
    hosts[0].run(check.partition("#")[0], HOME)     # at the first try
    hosts[0].run(check, HOME)
    count = len(re.findall(r"^[^#\n]", "".join([*typed, check]), re.MULTILINE))
    assert count <= COMMANDS_MAX, count
    hosts[0].run("mv bruit-ca /share/safe", HOME)
    say(f"five hosts are healthy after {count} commands")
    return lines


def try_strangers(host: Host) -> None:
    host.run("""useradd stranger
                if sudo -u stranger bruit members; then exit 1; fi
                if sudo -u stranger cat /etc/bruit/member-key.pem; then exit 1; fi
                usermod -aG bruit stranger
                sudo -u stranger bruit members
                if sudo -u stranger cat /etc/bruit/member-key.pem; then exit 1; fi""")
    host.expect(STATUS + " 127.0.0.1:8500/v1/kv/shop/colour", "403")
    host.run("""if bruit kv put -token-file=shop.token other/colour red; then exit 1; fi
                if bruit leave -token-file=shop.token; then exit 1; fi""", HOME)
    say("a local user needs the group bruit, and the team's token stays within its scopes")


def query(host: Host, expression: str) -> list[float]:
    answer = host.run(f"curl -fsS 127.0.0.1:9090/api/v1/query --data-urlencode query={shlex.quote(expression)}")
    return [float(row["value"][1]) for row in json.loads(answer)["data"]["result"]]


def start_prometheus(hosts: list[Host], settings: str) -> None:
    """It runs on the first host, and scrapes often enough to meet each step of a change."""
    host = hosts[0]
    host.write(HOME + "/prometheus.yml", settings + "global: {scrape_interval: 2s}\n")
    host.write(HOME + "/alerts.yml", (ROOT / "examples/monitoring/alerts.yml").read_text())
    host.run("cp /etc/bruit/ca.pem .; systemd-run -u prometheus --same-dir /programs/prometheus", HOME)
    host.wait_for(f"curl -s 127.0.0.1:9090/api/v1/query -d 'query=sum(up)' | grep '\"{len(hosts)}\"'")
    host.run("curl -fsS 127.0.0.1:9090/api/v1/rules | grep bruit_members")
    say("Prometheus scrapes all hosts by HTTPS, and has the alerts")


def questions_of(host: Host) -> list[Question]:
    def token(name: str) -> str:
        return file_of(host, f"{HOME}/{name}.token").read_text().strip()
    return [by_http("127.0.0.1", "kv/shop/colour", lambda: token("shop")),
            by_http("127.0.0.1", "health/service/web?passing", lambda: token("prometheus"))]


@contextlib.contextmanager
def load(trial: str, hosts: list[Host]) -> Iterator[None]:
    """Clients with each of the tokens, by RPC, HTTP and HTTPS. None of their requests may fail."""
    for host in hosts:
        host.write("/run/loop", LOOP)
        host.run("rm -rf /run/load; mkdir /run/load; touch /run/load/failed\n"
                 "systemd-run -u load --same-dir sh /run/loop", HOME)
        host.wait_for("test -s /run/load/rounds")
    began = float(hosts[0].run("date +%s"))
    with asking(trial, hosts[1], questions_of(hosts[1])):
        yield
        for host in hosts:      # each loop makes one whole round after the last step
            host.wait_for(f"test $(wc -l </run/load/rounds) -ge {int(host.run('wc -l </run/load/rounds')) + 2}")
        ended = float(hosts[0].run("date +%s.%N"))
        until(lambda: query(hosts[0], f"count(timestamp(up) > {ended})") == [len(hosts)], 60, "all are scraped again")
    rounds = 0
    for host in hosts:
        host.run("touch /run/load/stop; while systemctl -q is-active load; do sleep 0.1; done")
        host.expect("cat /run/load/failed", "")
        rounds += int(host.run("wc -l </run/load/rounds"))
    seconds = float(hosts[0].run("date +%s")) - began
    window = f'instance=~"({"|".join(host.name for host in hosts)}):.*"}}[{seconds:.0f}s]'
    assert query(hosts[0], f"min_over_time(up{{{window})") == [1] * len(hosts), "a scrape has failed"
    passing = query(hosts[0], f'min_over_time(bruit_service_instances{{service="web",health="passing",{window})')
    assert min(passing) >= len(hosts), f"an instance under `service run` was out: {passing}"
    scrapes = sum(query(hosts[0], f"count_over_time(up{{{window})"))
    say(f"{trial}: none of {2 * rounds} commands and {scrapes:.0f} scrapes has failed")


def tokens_of(hosts: list[Host]) -> set[str]:
    return {line.split()[1] for host in hosts for line in file_of(host, "/etc/bruit/tokens").read_text().splitlines()
            if not line.startswith("#")}


def expect_refused(tokens: set[str], hosts: list[Host], asker: Host) -> None:
    for token in tokens:
        for host in hosts:
            asker.expect(f"{STATUS} -H 'X-Consul-Token: {token}' https://{host.name}:8501/v1/kv/shop/colour", "403")
            host.expect(f"{STATUS} -H 'X-Consul-Token: {token}' 127.0.0.1:8500/v1/kv/shop/colour", "403")
            host.run(f"bruit members -rpc-auth='{token}' | grep -i 'invalid authentication token'")


def change_tokens(hosts: list[Host]) -> None:
    old = tokens_of(hosts)
    assert len(old) == len(hosts) + 2, "each host has its own token, and those of the team and of Prometheus"
    with load("production, change of all tokens", hosts):
        make, *steps = section_blocks(PAGE, "Change the tokens")
        follow(hosts, [make, *(step for step in steps for _ in range(2))])      # a repeat does no harm
    assert not old & tokens_of(hosts)
    expect_refused(old, hosts[:1], hosts[1])
    for host in hosts:
        host.run("systemctl is-active web")


def expect_alone(thief: Host, hosts: list[Host]) -> None:
    for host in hosts:
        thief.run(f"bruit join {host.address} 2>&1 | grep revoked")
        host.run(f"! bruit members -status=alive | grep {thief.address}\n")
        host.run("if bruit kv get forged; then exit 1; fi")
    thief.run("if bruit kv get shop/secret; then exit 1; fi")


def steal(lab: Lab, hosts: list[Host], thief: Host) -> None:
    """The thief keeps the host running, and then tries it without the stored revocation, and under another name."""
    stolen = tokens_of([thief])
    keys = thief.run("grep -rlsF 'PRIVATE KEY' /etc/bruit /var/lib/bruit /root /home /var/log /tmp /var/tmp || true")
    assert keys == "/etc/bruit/member-key.pem", keys
    thief.expect(f"{STATUS} -H \"X-Consul-Token: $(cat {HOME}/shop.token)\" https://web1:8501/v1/kv/shop/colour", "200")
    hosts[0].run(f"""sed -i 's/, "{thief.name}:8501"//' prometheus.yml; systemctl kill -s HUP prometheus""", HOME)
    with load("production, a theft", hosts):
        follow(hosts, section_blocks(PAGE, "Change the tokens"))
        hosts[0].run("mv /share/safe bruit-ca", HOME)
        follow(hosts, section_blocks(PAGE, "After a host is stolen"))
    hosts[0].run("bruit kv put -ack=4 shop/secret 1")
    expect_refused(stolen, hosts, thief)
    thief.run("bruit kv put forged 1 || true")
    expect_alone(thief, hosts)
    thief.run("systemctl kill -s KILL bruit; systemctl stop bruit; rm -r /var/lib/bruit/*; systemctl start bruit")
    expect_alone(thief, hosts)
    thief.run(f"""systemctl kill -s KILL bruit; systemctl stop bruit; rm -r /var/lib/bruit/*
                  sed -i 's/"{thief.name}"/"web9"/; s/{{name}}/{thief.name}.bruit.internal,&/' /etc/bruit/member.json
                  systemctl start bruit""")
    expect_alone(thief, hosts)
    hosts[0].run("bruit doctor")
    say("the stolen tokens, key and certificate admit nobody, also without the state and under another name")
    newcomer = new_host(lab, 6)
    accept = section_blocks(PAGE, "Start the cluster")[2]
    paste(newcomer, accept, hosts[0].run("sudo bruit invite web6", HOME))
    newcomer.run(f"grep 'BEGIN BRUIT NOTE' /etc/bruit/revocations.pem; bruit wait -synced -members={len(hosts) + 1}")
    expect_alone(thief, [newcomer])
    say("a host that is invited afterwards has the revocation from its start")


def run(lab: Lab) -> None:
    assert len((DOCS / PAGE).read_text().split()) <= WORDS_MAX
    hosts = [new_host(lab, number) for number in range(1, 6)]
    secrets = {line[-60:] for line in start_cluster(hosts)}
    follow(hosts, section_blocks(PAGE, "Give a team a token"))
    try_strangers(hosts[1])
    follow(hosts, section_blocks(PAGE, "Back up"))
    hosts[0].run("""bruit kv delete shop/colour; bruit restore /var/lib/bruit-backups/latest.backup
bruit kv get shop/colour      # prints green""", HOME)
    *blocks, settings = section_blocks(PAGE, "Alerts")
    follow(hosts, blocks)
    for host in hosts:
        host.run(f"systemd-run -u web --same-dir bruit service run -token-file=shop.token -name=web {HEALTHY} "
                 "-- sleep infinity", HOME)
    for host in hosts:
        host.wait_for(f"bruit service show web | grep -c passing | grep {len(hosts)}")
    start_prometheus(hosts, settings)
    secrets |= tokens_of(hosts)
    change_tokens(hosts)
    secrets |= tokens_of(hosts)
    steal(lab, hosts[:4], hosts[4])
    for host in hosts:
        journal = host.run("journalctl -u bruit -u web -u init.scope; journalctl -t sudo; ps -efww")
        assert "agent running" in journal and not [secret for secret in secrets if secret in journal]
    say("no token and no invitation is in a journal or in the list of processes")
