"""certificates.md under systemd: three hosts and a group of two change their CA under load, and again without bruit-ca.

The trial types the guide's block and what `bruit doctor -new-ca` prints. It only adds the copying of files.
"""
import shlex

import trial_groups
import trial_production as production
from ca_change import STEPS, doctors_steps
from client import HEALTHY
from lab import Host, Lab, say
from manual import inline_code, only_block, section_blocks
from trial_production import HOME, file_of

PAGE = "operating/certificates.md"
COMMANDS_MAX = 36


def copy_files(command: str, source: Host, target: Host) -> None:
    for word in shlex.split(command):
        if source is not target and not word.startswith("/") and (file := file_of(source, f"{HOME}/{word}")).is_file():
            target.write(f"{HOME}/{word}", file.read_text())


def change_ca(members: dict[str, Host], is_lost: bool) -> int:
    """Returns the number of commands, with one `doctor` for each step. Prometheus reads its ca.pem again by itself."""
    first, block = members["web1"], only_block(PAGE, "Change the CA")
    first.run("rm -rf old; cp -a bruit-ca old" + ("; rm -r bruit-ca" if is_lost else ""), HOME)
    first.run(block, HOME)
    if is_lost:
        first.write(f"{HOME}/new/cluster.json", inline_code(PAGE, '{"domain"'))
    count, steps = len(block.splitlines()) - 1, []
    for change in doctors_steps(block, lambda command: first.run(command, HOME)):
        steps.append(change["step"])
        by_the_guide = {"renew": ["cp both.pem ca.pem.new && mv ca.pem.new ca.pem"],
                        "finished": ["cp new/ca.pem ca.pem.new && mv ca.pem.new ca.pem",
                                     "rm -rf bruit-ca && mv new bruit-ca", "systemctl start bruit-backup"]}
        commands = [*({"run": text} for text in by_the_guide.get(change["step"], [])), *change["commands"]]
        for command in commands:
            host = members[command.get("on", "web1")]
            print(f"         {command.get('on', 'here')}: {command['run']}", flush=True)
            copy_files(command["run"], first, host)
            host.run(command["run"], HOME)
        count += 1 + len(commands)
    assert tuple(steps) == STEPS, steps
    return count


def expect_old_ca_refused(outsider: Host, members: dict[str, Host]) -> None:
    """The outsider trusts both CAs, so only the members can refuse."""
    first = members["web1"]
    invite = "bruit invite -ca-file=both.pem -ca-key-file=old/ca-key.pem"
    first.run(f"{invite} outsider 2>&1 | grep 'has dropped'", HOME)
    line = first.run(f"{invite} -rpc-addr=127.0.0.1:1 outsider 2>/dev/null", HOME)  # a thief asks no agent
    outsider.run(f"""systemctl stop bruit; rm -rf /var/lib/bruit/* /etc/bruit/member* /etc/bruit/*.pem
                     echo {line} | bruit accept -node=outsider; systemctl start bruit""")
    for host in members.values():
        outsider.run(f"bruit join {host.address} 2>&1 | grep 'unknown authority'")
        host.run("if bruit members | grep outsider; then exit 1; fi")
        host.expect("cat /etc/bruit/ca.pem", first.run("cat bruit-ca/ca.pem", HOME))
    outsider.run("systemctl stop bruit")


def run(lab: Lab) -> None:
    hosts = [production.new_host(lab, number) for number in (1, 2, 3)]
    first = hosts[0]
    init, invite, accept, _ = section_blocks(production.PAGE, "Start the cluster")
    first.run(init + only_block(trial_groups.PAGE, "Invite a group of hosts"), HOME)
    for host in hosts[1:]:
        production.paste(host, accept, first.run(invite.replace("web2", host.name), HOME))
    template = first.run("cat worker.invitation", HOME)
    group = {f"ip-{number}.worker": trial_groups.boot_from_template(lab, number, f"ip-{number}", template)
             for number in (4, 5)}
    members = {**{host.name: host for host in hosts}, **group}
    for host in members.values():
        host.run("bruit wait -synced -members=5")
    production.add_token(hosts, "shop")
    production.hand_out(list(members.values()), "shop")
    *blocks, settings = section_blocks(production.PAGE, "Alerts")
    production.follow(hosts, blocks)
    for host in hosts:
        host.run(f"systemd-run -u web --same-dir bruit service run -token-file=shop.token -name=web {HEALTHY} "
                 "-- sleep infinity", HOME)
    for host in hosts:
        host.wait_for(f"bruit service show web | grep -c passing | grep {len(hosts)}")
    production.start_prometheus(hosts, settings.replace(', "web4:8501", "web5:8501"', ""))
    outsider = production.new_host(lab, 6)
    for is_lost in False, True:
        with production.load("a change of the CA" + " without bruit-ca" * is_lost, hosts, list(group.values())):
            count = change_ca(members, is_lost)
        assert count <= COMMANDS_MAX, count
        expect_old_ca_refused(outsider, members)
        say(f"five hosts have changed their CA with {count} commands, and the old CA admits nobody")
    late = trial_groups.boot_from_template(lab, 7, "late", first.run("cat worker.invitation", HOME))
    late.run("bruit wait -synced -members=6")
    late.expect("cat /etc/bruit/ca.pem", first.run("cat bruit-ca/ca.pem", HOME))
    say("a new host of the group joins, and trusts only the new CA")
