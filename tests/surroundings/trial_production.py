"""production.md under systemd: five hosts, tokens that come, change under load and go, and a stolen host."""
import contextlib
import hashlib
import json
import re
import shlex
from collections.abc import Iterator, Sequence
from pathlib import Path

from client import HEALTHY, Question, asking, by_http
from lab import Host, Lab, say
from manual import DOCS, only_block, place_of, section_blocks
from rig.waiting import until
from supplies import ROOT

PAGE = "operating/production.md"
HOME = "/root"
COMMANDS_MAX, WORDS_MAX = 15, 560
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
    for block in blocks:
        for host in hosts:
            if (place_of(block) or hosts[0].name) in (host.name, "each host"):
                host.run(block, HOME)


def one_command(host: Host, block: str) -> str:
    """Runs the block once, without the retries of a `# prints`."""
    [command] = re.findall(r"^[^#\n]+", block, re.MULTILINE)
    assert re.fullmatch(r"sudo bruit [^;&|]+", command), command
    return host.run(command + " 2>&1", HOME)


def token_of(host: Host, name: str) -> str:
    return file_of(host, f"{HOME}/{name}.token").read_text().strip()


def admin_token_of(host: Host) -> str:
    [line] = re.findall(r"^[^#\n]+", file_of(host, "/etc/bruit/tokens").read_text(), re.MULTILINE)
    return str(line.split()[1])


def hand_out(hosts: list[Host], name: str) -> None:
    """Copies a token from the first host to the others. No program sees half a file."""
    for host in hosts[1:]:
        host.write(f"{HOME}/copy", token_of(hosts[0], name) + "\n")
        host.run(f"mv copy {name}.token", HOME)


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
    host.run("curl -fsS 127.0.0.1:9090/api/v1/rules | grep BruitMemberFailed")
    host.run("if bruit kv get -token-file=prometheus.token shop/colour; then exit 1; fi", HOME)
    say("Prometheus scrapes all hosts by HTTPS, has the alerts, and can read no key")


def questions_of(host: Host) -> list[Question]:
    return [by_http("127.0.0.1", path, lambda: token_of(host, "shop"))
            for path in ("kv/shop/colour", "health/service/web?passing")]


def await_whole_round(hosts: list[Host]) -> None:
    for host in hosts:
        host.wait_for(f"test $(wc -l </run/load/rounds) -ge {int(host.run('wc -l </run/load/rounds')) + 2}")


@contextlib.contextmanager
def load(trial: str, hosts: list[Host], unscraped: Sequence[Host] = ()) -> Iterator[None]:
    """Clients with each of the tokens, by RPC, HTTP and HTTPS. None of their requests may fail."""
    writers = [*hosts, *unscraped]
    for host in writers:
        host.write("/run/loop", LOOP)
        host.run("rm -rf /run/load; mkdir /run/load; touch /run/load/failed\n"
                 "systemd-run -u load --same-dir sh /run/loop", HOME)
        host.wait_for("test -s /run/load/rounds")
    began = float(hosts[0].run("date +%s"))
    with asking(trial, hosts[1], questions_of(hosts[1])):
        yield
        await_whole_round(writers)
        ended = float(hosts[0].run("date +%s.%N"))
        until(lambda: query(hosts[0], f"count(timestamp(up) > {ended})") == [len(hosts)], 60, "all are scraped again")
    rounds = 0
    for host in writers:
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


def expect_refused(tokens: set[str], hosts: list[Host], asker: Host) -> None:
    for token in tokens:
        for host in hosts:
            asker.expect(f"{STATUS} -H 'X-Consul-Token: {token}' https://{host.name}:8501/v1/kv/shop/colour", "403")
            host.expect(f"{STATUS} -H 'X-Consul-Token: {token}' 127.0.0.1:8500/v1/kv/shop/colour", "403")
            host.run(f"bruit members -rpc-auth='{token}' | grep -i 'invalid authentication token'")


def add_token(hosts: list[Host], team: str) -> str:
    """Each host takes the token the moment that the command ends."""
    add, use = (block.replace("shop", team) for block in section_blocks(PAGE, "Give a team a token"))
    one_command(hosts[0], add)
    token = token_of(hosts[0], team)
    for host in hosts:
        host.expect(f"{STATUS} -H 'X-Consul-Token: {token}' -X PUT 127.0.0.1:8500/v1/kv/{team}/{host.name}", "200")
    hosts[0].run(use, HOME)
    return token


def withdraw_tokens(hosts: list[Host]) -> set[str]:
    """Once among all hosts, and once while the last is down. That host then restarts without any peer."""
    remove, away = only_block(PAGE, "Withdraw a token"), hosts[-1]
    first, second = add_token(hosts, "first"), add_token(hosts, "second")
    one_command(hosts[0], remove.replace("shop", "first"))
    expect_refused({first}, hosts, hosts[1])
    away.crash()
    hosts[0].run(f"bruit wait -node={away.name} -status=failed")
    said = one_command(hosts[0], remove.replace("shop", "second"))
    assert away.name in said, said
    late = add_token(hosts[:-1], "late")
    away.boot()
    away.run(f"bruit wait -synced -members={len(hosts)}")
    expect_refused({first, second}, hosts, hosts[1])
    rule = "INPUT -i host0 -j DROP"
    away.run(f"iptables -I {rule}; systemctl restart bruit; bruit members -rpc-auth='{late}'")
    expect_refused({first, second}, [away], away)
    away.run("iptables -D " + rule)
    for host in hosts:
        host.run(f"bruit wait -synced -members={len(hosts)} -timeout=2m")
    say("one command adds a token, and one withdraws it, also from a host that was down")
    return {first, second, late}


def change_token(hosts: list[Host]) -> None:
    """Follows tokens.md under load. The clients have moved when their requests with the old token have ended."""
    old = token_of(hosts[0], "shop")
    *add, remove = only_block("operating/tokens.md", "Change a token").replace("app/web/", "shop/").splitlines()
    variable = hosts[0].run("\n".join([*add, 'echo "old=$old"']), HOME).splitlines()[-1]
    hand_out(hosts, "shop")
    await_whole_round(hosts)
    hosts[0].run(f"{variable}\n{remove}", HOME)
    expect_refused({old}, hosts, hosts[1])
    for host in hosts:
        host.run("systemctl is-active web")


def admitted_from_disk(thief: Host, host: Host, tokens: set[str]) -> set[str]:
    """Offers each long word of the agent's and the user's files to `host`, and the hashes of all tokens."""
    words = {hashlib.sha256(token.encode()).hexdigest() for token in tokens}
    words |= set(thief.run(f"grep -rahoE '[A-Za-z0-9+/=_-]{{16,}}' /etc/bruit /var/lib/bruit {HOME}").split())
    assert admin_token_of(thief) in words
    thief.write("/run/words", "\n".join(words))
    answers = thief.run(f"""for word in $(cat /run/words); do
                                {STATUS} -H "X-Consul-Token: $word" https://{host.name}:8501/v1/agent/members
                                echo " $word"
                            done""")
    return {line.split()[1] for line in answers.splitlines() if not line.startswith("403")}


def expect_alone(thief: Host, hosts: list[Host]) -> None:
    for host in hosts:
        thief.run(f"bruit join {host.address} 2>&1 | grep revoked")
        host.run(f"! bruit members -status=alive | grep {thief.address}\n")
        host.run("if bruit kv get forged; then exit 1; fi")
    thief.run("if bruit kv get shop/secret; then exit 1; fi")


def steal(lab: Lab, hosts: list[Host], thief: Host, tokens: set[str]) -> None:
    """The thief keeps the host running, and then tries it without the stored revocation, and under another name."""
    shop = token_of(thief, "shop")
    stolen = {shop, admin_token_of(thief)}
    found = lab.run("grep", "-rahoF", "-e", "\n".join(tokens), str(file_of(thief, "/")))
    assert set(found.split()) == stolen, "the disk has a token of others"
    keys = thief.run("grep -rlsF 'PRIVATE KEY' /etc/bruit /var/lib/bruit /root /home /var/log /tmp /var/tmp || true")
    assert keys == "/etc/bruit/member-key.pem", keys
    hosts[0].run(f"""sed -i 's/, "{thief.name}:8501"//' prometheus.yml; systemctl kill -s HUP prometheus""", HOME)
    with load("production, a theft", hosts):
        assert "4 of 4 live members" in one_command(hosts[0], only_block(PAGE, "After a host is stolen"))
        expect_alone(thief, hosts)
        assert admitted_from_disk(thief, hosts[0], tokens) == {shop}
        say("after one command, only the token of the stolen host's own program admits anybody")
        change_token(hosts)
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
    newcomer.run(f"""bruit kv get -rpc-auth='{token_of(hosts[0], "shop")}' shop/colour
                     bruit members -rpc-auth='{shop}' | grep -i 'invalid authentication token'""")
    say("a host that is invited afterwards has the revocation and the tokens")


def run(lab: Lab) -> None:
    assert len((DOCS / PAGE).read_text().split()) <= WORDS_MAX
    hosts = [new_host(lab, number) for number in range(1, 6)]
    secrets = {line[-60:] for line in start_cluster(hosts)}
    tokens = {add_token(hosts, "shop"), *map(admin_token_of, hosts)}
    hand_out(hosts, "shop")
    try_strangers(hosts[1])
    follow(hosts, section_blocks(PAGE, "Back up"))
    hosts[0].run("""bruit kv delete shop/colour; bruit restore /var/lib/bruit-backups/latest.backup
bruit kv get shop/colour      # prints green""", HOME)
    *blocks, settings = section_blocks(PAGE, "Alerts")
    follow(hosts, blocks)
    tokens |= {token_of(hosts[0], "prometheus"), *withdraw_tokens(hosts)}
    for host in hosts:
        host.run(f"systemd-run -u web --same-dir bruit service run -token-file=shop.token -name=web {HEALTHY} "
                 "-- sleep infinity", HOME)
    for host in hosts:
        host.wait_for(f"bruit service show web | grep -c passing | grep {len(hosts)}")
    start_prometheus(hosts, settings)
    with load("production, a change of a token", hosts):
        change_token(hosts)
    tokens.add(token_of(hosts[0], "shop"))
    steal(lab, hosts[:4], hosts[4], tokens)
    secrets |= tokens
    for host in hosts:
        journal = host.run("journalctl -u bruit -u web -u init.scope; journalctl -t sudo; ps -efww")
        assert "agent running" in journal and not [secret for secret in secrets if secret in journal]
    say("no token and no invitation is in a journal or in the list of processes")
