"""The Debian package under systemd: a cluster of the last release, its upgrade and rollback, and the manual."""
import shutil

from client import HEALTHY, KEY_COUNT, Question, allow_failures, asking, by_http, expect_keys, put_keys
from lab import Host, Lab, say
from manual import inline_code, only_block, place_of, section_blocks, shell_blocks
from rig.waiting import Skip
from supplies import ROOT

CONFIGURE = "operating/configure.md"
FROM_CONSUL = "operating/from-consul.md"
INSTALL = "operating/install.md"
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
WEB_SERVER = r"""
printf '#!/bin/sh\nexec python3 -m http.server 8080\n' >/usr/local/bin/web
chmod +x /usr/local/bin/web
"""
USE_WEB_UNIT = """
systemctl daemon-reload
systemctl start web
bruit service show web | grep web3      # prints passing
kill -9 "$(pgrep -f '^python3 -m http.server')"
bruit service show web | grep web3      # prints critical
systemctl restart web
bruit service show web | grep web3      # prints passing
systemctl stop web
bruit service show web | grep -c web3 || true      # prints 0
"""
USE_PID_FILE = """
systemctl reload bruit
systemd-run -u nginx sleep infinity
systemctl show -P MainPID nginx >/run/nginx.pid
bruit service show web | grep web3      # prints passing
systemctl stop nginx
bruit service show web | grep web3      # prints critical
rm /etc/bruit/web.hcl
systemctl reload bruit
"""
# Two versions of a package that has only the paths of Consul's.
CONSUL_PACKAGES = r"""
mkdir -p consul/DEBIAN consul/lib/systemd/system
install -D /bin/false consul/usr/bin/consul
printf '[Service]\nExecStart=/usr/bin/consul agent\n' >consul/lib/systemd/system/consul.service
for version in 1 2; do
    printf 'Package: consul\nVersion: %s\nArchitecture: all\n' $version >consul/DEBIAN/control
    dpkg-deb --build consul consul$version.deb
done
"""
OPEN_SANDBOX = """
install -d -o bruit /etc/haproxy
echo '{"dns_addr": ":53", "event_handlers": ["user:deploy=touch /etc/haproxy/new"]}' >/etc/bruit/opened.json
systemctl restart bruit
dig +short @127.0.0.1 web1.node.consul      # prints 10.0.0.1
bruit event -coalesce=false deploy
ls /etc/haproxy                             # prints new
"""
# Both releases start with these settings. Only the unit shows all of them, and its other commands must not run.
OWN_UNIT = r"""
mkdir -p /etc/systemd/system/bruit.service.d
cat >/etc/systemd/system/bruit.service.d/own.conf <<'END'
[Unit]
OnFailure=alarm.service
[Service]
EnvironmentFile=/etc/default/%N
RuntimeDirectory=bruit
LoadCredential=secret.json:/var/lib/bruit/relative.json
ExecStartPre=touch /var/lib/bruit/prepared
ExecStartPre=cp relative.json /tmp/private.json
ExecStart=
ExecStart=/usr/bin/bruit \
    agent -config-dir=/etc/bruit -config-file=relative.json -config-file=/tmp/private.json \
    -config-file=/run/credentials/bruit.service/secret.json $OPTIONS
END
printf '[Service]\nType=oneshot\nExecStart=touch /run/alarm\n' >/etc/systemd/system/alarm.service
echo '{}' >/var/lib/bruit/relative.json
printf 'OPTIONS=-rpc-auth=\nBRUIT_KV_ACK=many\n' >/etc/default/bruit
systemctl daemon-reload
systemctl restart bruit
rm /var/lib/bruit/prepared
"""
WRAPPED_UNIT = r"""
cat >/etc/systemd/system/bruit.service.d/own.conf <<'END'
[Service]
ExecStart=
ExecStart=sh -c 'echo >>starts; exec bruit agent -config-dir=/etc/bruit'
END
systemctl daemon-reload
systemctl restart bruit
"""
RUNS = "cmp /proc/$(systemctl show -P MainPID bruit)/exe /share/{}/source/debian/bruit/usr/bin/bruit"
MAIN_PID = "systemctl show -P MainPID bruit"


def follow(hosts: list[Host], blocks: list[str]) -> None:
    """Runs blocks of the manual where they say, or else on the first host."""
    for block in blocks:
        for host in hosts:
            if (place_of(block) or hosts[0].name) in (host.name, "each host"):
                host.run(block)


def replace_package(hosts: list[Host], questions: list[Question], heading: str, release: str) -> None:
    """Follows the blocks of a section of upgrade.md on one host after the other."""
    def replace_on(host: Host) -> None:
        for block in section_blocks("operating/upgrade.md", heading):
            host.run(block, "/share/" + release)
        host.run(RUNS.format(release))
    with asking(f"systemd, {heading.lower()}: the other hosts", hosts[0], questions):
        for host in hosts[1:]:
            replace_on(host)
    with asking(f"systemd, {heading.lower()}: the host that is asked", hosts[0], allow_failures(*questions)):
        replace_on(hosts[0])
    for host in hosts:
        expect_keys(host, "sh")
    say(f"all {KEY_COUNT} keys are on each host")


def start_cluster(hosts: list[Host]) -> None:
    for host in hosts:
        host.run(only_block("start.md", "1. Install"), "/share/old")
        host.run(only_block("start.md", "2. Open the ports") + "ufw logging off; ufw --force enable")
    follow(hosts, shell_blocks("start.md"))
    put_keys(hosts[0], "sh")
    for host in hosts:
        host.run(f"bruit service register -name=on-{host.name} {HEALTHY}")


def expect_refusal(host: Host, command: str, *phrases: str) -> None:
    pid = host.run(MAIN_PID)
    output = host.run(f"if {command} 2>&1; then exit 1; fi")
    assert all(phrase in output for phrase in (*phrases, "dpkg --configure -a")), output
    host.expect(MAIN_PID, pid)


def try_refused_upgrade(host: Host) -> None:
    """The host runs the last release before and afterwards."""
    upgrade, finish = "apt install ./new/bruit_*.deb", inline_code("operating/upgrade.md", "sudo dpkg --configure")
    roll_back = "apt install --allow-downgrades ./old/bruit_*.deb"
    nothing_stays = "! find /run /usr/lib/systemd /usr/libexec | grep -e bruit-validate -e 'bruit.*/previous'"
    host.run(OWN_UNIT)
    expect_refusal(host, upgrade, "-rpc-auth is empty", "BRUIT_KV_ACK")
    host.run("test -d /run/bruit; test ! -e /var/lib/bruit/prepared; test ! -e /run/alarm; bruit reload")
    host.run(f"{roll_back}; {RUNS.format('old')}; {nothing_stays}")
    say("a refused upgrade leaves the old agent alone, and the old package can return")

    expect_refusal(host, upgrade, "-rpc-auth is empty")
    host.run(f"kill -9 $({MAIN_PID}); sleep 2")
    host.wait_for("systemctl is-active bruit && " + RUNS.format("old"), 30)
    host.run("systemctl enable bruit; sync")
    host.crash()
    host.boot()
    host.wait_for("systemctl is-active bruit && " + RUNS.format("old"), 30)
    say("until the upgrade is finished, a crash and a reboot bring the old agent back")

    host.run("echo >/etc/default/bruit; install -m 600 /dev/null /etc/bruit/closed.hcl")
    expect_refusal(host, finish, "closed.hcl", "permission denied")
    host.run(f"rm /etc/bruit/closed.hcl; {finish}; {RUNS.format('new')}; {nothing_stays}")
    host.expect("systemctl --failed --no-legend | grep -c bruit || true", "0")
    say("the rehearsal runs as the unit's user, and dpkg finishes the upgrade once the settings are mended")

    host.run(WRAPPED_UNIT)
    assert "not rehearsed" in host.run("apt install --reinstall ./new/bruit_*.deb 2>&1")
    host.expect("wc -l </var/lib/bruit/starts", "2")
    host.run(f"rm /etc/systemd/system/bruit.service.d/own.conf; {roll_back}; bruit wait -synced -members=3")
    say("a shell in ExecStart= runs only for the restart")


def try_unit(host: Host) -> None:
    host.run(ALARM + "systemctl restart bruit; apt install --reinstall ./new/bruit_*.deb; bruit wait -synced")
    host.run("test ! -e /run/alarm")
    host.run(PROCESS_CHECK)
    host.run("""chmod 600 /etc/bruit/process.json
                bruit validate /etc/bruit 2>&1 | grep 'user bruit cannot read'
                if systemctl reload bruit; then exit 1; fi
                rm /etc/bruit/process.json
                systemctl reload bruit""")
    problems = inline_code("reference/packages.md", "journalctl -u bruit -p")
    host.wait_for(f"{problems} | grep 'Failed to reload configs'")
    host.run(f"! {problems} | grep -e 'agent running' -e INFO")
    host.run(inline_code(CONFIGURE, "journalctl -u bruit") + " | grep 'agent running'")
    host.run(inline_code("operating/troubleshooting.md", "systemctl status") + " | grep 'active (running)'")
    host.run(inline_code("reference/packages.md", "systemd-analyze") + " | grep '^bruit.service  *[01][.]'")
    say("a restart is no failure; checks see all processes; validate and the journal tell of an unreadable file")


def try_ties(host: Host) -> None:
    host.run(WEB_SERVER)
    for unit in section_blocks("operating/processes.md", "Under systemd"):
        host.write("/etc/systemd/system/web.service", unit)
        host.run(USE_WEB_UNIT)
    host.write("/etc/bruit/web.hcl", only_block("operating/processes.md", "PID files"))
    host.run(USE_PID_FILE)
    say("both units and the PID file tie a service to its process")


def try_opened_sandbox(host: Host) -> None:
    lines = [inline_code(INSTALL, "ReadWritePaths="), inline_code(INSTALL, "MemoryDenyWriteExecute="),
             inline_code(INSTALL, "CapabilityBoundingSet="), inline_code(INSTALL, "AmbientCapabilities=")]
    host.write("/run/edited", "\n".join(["[Service]", *lines, ""]))
    # The command insists on a terminal, which `script` gives it.
    host.run(f"SYSTEMD_EDITOR='cp /run/edited' script -qec '{inline_code(INSTALL, 'systemctl edit')}' /dev/null")
    host.run(OPEN_SANDBOX)
    say("an opened sandbox allows port 53, and a handler that writes elsewhere")


def try_stolen_host(hosts: list[Host], stolen: Host) -> None:
    page = "operating/security.md"
    for host in hosts:
        host.run(only_block(page, "After a host is stolen or broken into"))
    hosts[0].run(inline_code(page, "bruit wait -node"))
    follow(hosts, section_blocks(page, "Change the key"))
    hosts[0].run(inline_code(page, "bruit force-leave").replace("NAME", stolen.name))
    for host in hosts:
        host.run(f"bruit wait -node={stolen.name} -status=absent")
    key = hosts[0].run("bruit keys -list | awk '/\\[/ {print $1}'")
    stolen.run(f"! grep -F '{key}' /var/lib/bruit/keyring")
    say("a stolen host is shut out, and does not learn the new key")


def try_tunnel(host: Host, other: Host) -> None:
    """The host stands for the reader's own machine, so its agent must not run."""
    host.run(f"""ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519
                 echo 'StrictHostKeyChecking accept-new' >~/.ssh/config
                 echo {other.address} {other.name} >>/etc/hosts""")
    other.write("~/.ssh/authorized_keys", host.run("cat ~/.ssh/id_ed25519.pub"))
    other.run(f"ufw allow from {host.address} to any port 22")
    host.run(inline_code("operating/certificates.md", "ssh -L") + " -N >/dev/null 2>&1 &\n"
             f"bruit info      # prints name = {other.name}\nkill $!\nwait $! || true")
    say("a tunnel leads to the agent of another host")


def try_held_package(host: Host) -> None:
    host.run(CONSUL_PACKAGES + "apt install ./consul1.deb", "/tmp")
    host.run(inline_code(FROM_CONSUL, "systemctl cat") + "      # prints ExecStart=/usr/bin/consul")
    host.run(inline_code(FROM_CONSUL, "apt-mark") + "\n" + only_block(FROM_CONSUL, "Move a cluster as a whole"))
    host.run("if apt install ./consul2.deb; then exit 1; fi\nconsul keygen", "/tmp")
    say("a package of Consul that is held does not put its program back")


def try_stopped_agent(host: Host, other: Host) -> None:
    host.run("bruit leave")
    host.wait_for("! systemctl is-active bruit")
    try_tunnel(host, other)
    host.expect("apt install ./new/bruit_*.deb >/dev/null 2>&1; systemctl show -P ActiveState bruit", "inactive")
    host.run("systemctl start bruit; bruit wait -members=2; apt purge bruit; test -s /var/lib/bruit/state.db")
    other.run(f"bruit wait -node={host.name} -status=left")
    say("an upgrade starts no agent that has left; a purge makes it leave, and keeps its data")


def run(lab: Lab) -> None:
    hosts = [lab.new_host(number) for number in (1, 2, 3)]
    start_cluster(hosts)
    try_refused_upgrade(hosts[1])
    questions = [by_http("127.0.0.1", f"health/service/on-{host.name}?passing") for host in hosts]
    questions.append(by_http("127.0.0.1", "kv/colour"))
    replace_package(hosts, questions, "Upgrade", "new")
    try_unit(hosts[2])
    try_ties(hosts[2])
    with asking("systemd, change of the key", hosts[0], questions):
        follow(hosts, section_blocks("operating/security.md", "Change the key"))
    replace_package(hosts, questions, "Roll back", "old")
    for host in hosts:
        host.run("apt install ./new/bruit_*.deb; bruit wait -synced -members=3")
    follow(hosts, shell_blocks("operating/configure.md"))
    follow(hosts, section_blocks("operating/security.md", "Protect the HTTP API"))
    say("configure.md and HTTPS work in the sandbox")
    try_opened_sandbox(hosts[1])
    try_held_package(hosts[1])
    try_stolen_host(hosts[:2], hosts[2])
    try_stopped_agent(hosts[1], hosts[0])


def run_tarball(lab: Lab) -> None:
    tarballs = sorted(ROOT.glob("build/packages/bruit-[0-9]*-x86_64.tar.gz"), key=lambda path: path.stat().st_mtime)
    if not tarballs:
        raise Skip("needs the result of `packaging/build static`")
    shutil.copy(tarballs[-1], lab.share)
    host = lab.new_host(1)
    host.run(only_block("operating/install.md", "The static program"))
    host.run("""systemctl enable --now bruit
                bruit kv put colour green
                systemctl reload bruit
                systemctl restart bruit""")
    host.expect("bruit wait -synced >/dev/null; bruit kv get colour", "green")
    host.run(only_block("operating/production.md", "Back up") + "test -s /var/lib/bruit-backups/latest.backup")
    say("the static program runs under its unit, and keeps a key over a restart")
