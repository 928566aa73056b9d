"""The Debian package under systemd: a cluster of the last release, its upgrade and rollback, and the manual."""
from client import HEALTHY, KEY_COUNT, asking, by_http, expect_keys, put_keys
from lab import Host, Lab, say
from manual import place_of, section_blocks, shell_blocks

# Counts what would page somebody.
ALARM = r"""
mkdir -p /etc/systemd/system/bruit.service.d
printf '[Unit]\nOnFailure=alarm.service\n' >/etc/systemd/system/bruit.service.d/alarm.conf
printf '[Service]\nType=oneshot\nExecStart=touch /run/alarm\n' >/etc/systemd/system/alarm.service
systemctl daemon-reload
"""
PROCESS_CHECK = """
cat >/etc/bruit/process.json <<END
{"enable_local_script_checks": true,
 "check": {"name": "journal", "args": ["pgrep", "-x", "systemd-journal"], "interval": "1s"}}
END
systemctl reload bruit
bruit check list | grep ^journal      # prints passing
"""


def follow(hosts: list[Host], blocks: list[str]) -> None:
    """Runs blocks of the manual where they say, or else on the first host."""
    for block in blocks:
        for host in hosts:
            if (place_of(block) or hosts[0].name) in (host.name, "each host"):
                host.run(block)


def replace_package(hosts: list[Host], heading: str, release: str) -> None:
    """Follows the blocks of a section of upgrade.md on one host after the other. The first host comes last."""
    for host in reversed(hosts):
        for block in section_blocks("operating/upgrade.md", heading):
            host.run(block, "/share/" + release)
        host.run(f"cmp /proc/$(systemctl show -P MainPID bruit)/exe /share/{release}/source/debian/bruit/usr/bin/bruit")
    for host in hosts:
        expect_keys(host, "sh")
    say(f"all {KEY_COUNT} keys are on each host")


def start_cluster(hosts: list[Host]) -> None:
    for host in hosts:
        host.run(section_blocks("start.md", "1. Install")[0], "/share/old")
    follow(hosts, shell_blocks("start.md"))
    put_keys(hosts[0], "sh")
    for host in hosts:
        host.run(f"bruit service register -name=on-{host.name} {HEALTHY}")


def try_unit(host: Host) -> None:
    host.run(ALARM + "systemctl restart bruit; apt install --reinstall ./new/bruit_*.deb; bruit wait -synced")
    host.run("test ! -e /run/alarm")
    host.run(PROCESS_CHECK)
    host.run("""chmod 600 /etc/bruit/process.json
                bruit validate /etc/bruit 2>&1 | grep 'user bruit cannot read'
                if systemctl reload bruit; then exit 1; fi
                rm /etc/bruit/process.json
                systemctl reload bruit""")
    host.wait_for("journalctl -u bruit -p warning | grep 'Failed to reload configs'")
    host.run("! journalctl -u bruit -p warning | grep -e 'agent running' -e INFO")
    say("a restart is no failure; checks see all processes; validate and the journal tell of an unreadable file")


def try_stopped_agent(host: Host, other: Host) -> None:
    host.run("bruit leave")
    host.wait_for("! systemctl is-active bruit")
    host.expect("apt install ./new/bruit_*.deb >/dev/null 2>&1; systemctl show -P ActiveState bruit", "inactive")
    host.run("systemctl start bruit; bruit wait -members=3; apt purge bruit; test -s /var/lib/bruit/state.db")
    other.run(f"bruit wait -node={host.name} -status=left")
    say("an upgrade starts no agent that has left; a purge makes it leave, and keeps its data")


def run(lab: Lab) -> None:
    hosts = [lab.new_host(number) for number in (1, 2, 3)]
    start_cluster(hosts)
    questions = [by_http("127.0.0.1", f"health/service/on-{host.name}?passing") for host in hosts]
    questions.append(by_http("127.0.0.1", "kv/colour"))
    with asking("systemd, upgrade from the last release", hosts[0], questions):
        replace_package(hosts, "Upgrade", "new")
    try_unit(hosts[2])
    with asking("systemd, change of the key", hosts[0], questions):
        follow(hosts, section_blocks("operating/security.md", "Change the key"))
    with asking("systemd, rollback", hosts[0], questions):
        replace_package(hosts, "Roll back", "old")
    try_stopped_agent(hosts[2], hosts[1])
    hosts[0].run("apt install ./new/bruit_*.deb")
    follow(hosts, shell_blocks("operating/configure.md"))
    follow(hosts, section_blocks("operating/security.md", "Protect the HTTP API"))
    say("configure.md and HTTPS work in the sandbox")
