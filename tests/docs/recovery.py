"""Follows the sections that mend a cluster after a loss or a theft; see sections.py."""
import re

from hosts import Host, Lan
from manual import DOCS, inline_code, only_block, section_blocks
from revocations import move_to_certificates
from sections import follows, on_new_cluster

SECURITY = "operating/security.md"
BACKUP = "operating/backup.md"
BACKUP_RULES = "reference/backups.md"
HAS_KEY = "bruit wait -synced -timeout=1m\nbruit kv get colour      # prints green\n"


def change_key_in_files(network: Lan, column: int, path: str) -> None:
    """Takes the files from a column of the table. All members must answer after each single reload."""
    rows = re.findall(r'^\| [^|]+ \| `(\{"encrypt_key.*)` \| `(.*)` \|$', (DOCS / SECURITY).read_text(), re.MULTILINE)
    assert len(rows) == 3
    first = network.hosts[0]
    old, new = first.output_of("bruit keys -list | awk '/\\[/ {print $1}'; bruit keygen").split()
    for row in rows:
        for host in network.hosts:
            host.write(path, re.sub("OLD|NEW", lambda word: old if word[0] == "OLD" else new, row[column]))
            host.run("systemctl reload bruit; bruit reachability")
    assert re.findall(r"(\S+) +\[3/3\]", first.output_of("bruit keys -list")) == [new]


@follows("security.md", "Change the key in files")
@on_new_cluster
def change_key(network: Lan) -> None:
    change_key_in_files(network, 1, "/var/lib/bruit/keyring")
    network.follow("""# on each host
        sed -i /keyring_file/d /etc/bruit/cluster.json
        echo "{\\"encrypt_key\\": $(tr -d '[]' </var/lib/bruit/keyring)}" >/etc/bruit/key.json
        systemctl restart bruit
        bruit wait -members=3""")
    change_key_in_files(network, 0, "/etc/bruit/key.json")


@follows(BACKUP_RULES, "Reset the store")
@on_new_cluster
def reset_store(network: Lan, back_up: str, delete: str, start: str, restore: str, revoke: str) -> None:
    """web3 is stolen, and writes a key after the backup."""
    *kept, stolen = network.hosts
    move_to_certificates(network)
    network.follow(back_up, "# on web3\nbruit kv put -ack=3 forged yes", "bruit revoke web3")
    stolen.kill_agent()
    network.follow(inline_code(SECURITY, "bruit restore -dry-run") + "      # prints forged",
                   inline_code(BACKUP_RULES, "bruit revoke -list") + "      # prints web3")
    for step in """sed -i 's/, "10.0.0.3"//' /etc/bruit/cluster.json""", delete, start:
        for host in kept:
            host.run(step)
    network.follow(restore, revoke, "# on web2\n" + HAS_KEY)
    stolen.run("systemctl start bruit; if bruit join 10.0.0.2; then exit 1; fi")
    assert "forged" not in kept[1].output_of("bruit kv list")


def lose_all_disks(network: Lan) -> None:
    """Leaves each host with only a new keyring."""
    for host in network.hosts:
        host.kill_agent()
    network.follow(section_blocks("start.md", "3. Configure and start")[0],
                   "# on each host\nrm -r /var/lib/bruit/*; install -m 600 keyring /var/lib/bruit/")


@follows("backup.md", "Restore keys")
@on_new_cluster
def restore_into_empty_cluster(network: Lan, restore: str) -> None:
    network.follow(only_block(BACKUP, "Take a backup"))
    lose_all_disks(network)
    network.follow("# on each host\nsystemctl start bruit", "# on web2\nbruit wait -synced")
    network.follow(re.sub(".*# the mistake", "", restore), HAS_KEY)
    network.follow("bruit kv put later yes",
                   "bruit " + inline_code(BACKUP_RULES, "restore -prune") + " -prefix= keys.backup",
                   "bruit kv list | grep -c later || true      # prints 0")


@follows("backup.md", "Rebuild a cluster from its CA")
def rebuild_from_ca(network: Lan, rebuild: str) -> None:
    """The commands know only the real /etc/bruit, so they are told where this host has it."""
    host = network.new_host()
    start = f"cd {host.folder}; mkdir -p /var/lib/bruit; export BRUIT_TOKEN_FILE=/etc/bruit/tokens\n"
    host.run(start + """bruit init -config-dir=/etc/bruit; systemctl start bruit; bruit wait -synced
                        bruit kv put colour green; bruit backup bruit.backup; systemctl kill -s KILL bruit
                        rm -r /var/lib/bruit/* /etc/bruit/*.pem /etc/bruit/member.json /etc/bruit/tokens""")
    rebuild = rebuild.replace("10.0.0.1 web1", f"{host.address} {host.name}")
    rebuild = rebuild.replace("sudo bruit invite", "env -u BRUIT_TOKEN_FILE bruit invite")    # that file is lost
    host.run(start + rebuild.replace("accept", "accept -config-dir=/etc/bruit") + HAS_KEY)
    host.kill_agent()


@follows(BACKUP_RULES, "Restore a data directory")
@on_new_cluster
def restore_lone_host(network: Lan, restore: str) -> None:
    """web3 is the first to come back, and waits 30 s for its seeds. The others then start empty."""
    network.follow(only_block(BACKUP_RULES, "Copy a data directory"))
    lose_all_disks(network)
    network.follow(restore)
    for host in network.hosts[:2]:
        host.run("systemctl start bruit\n" + HAS_KEY)


def expect_refusal(host: Host) -> None:
    host.run("cd /var/lib/bruit; timeout 30 bruit agent -config-dir=/etc/bruit 2>&1 | grep '^==>.*state.db'")


@follows("troubleshooting.md", "A disk fails")
@on_new_cluster
def mend_disk(network: Lan, move_away: str) -> None:
    """The two faults with which the agent refuses to start."""
    host = network.hosts[0]
    host.run("cp /var/lib/bruit/state.db-wal earlier-wal; bruit kv put later yes; systemctl stop bruit\n"
             "cp earlier-wal /var/lib/bruit/state.db-wal")
    expect_refusal(host)
    host.run(inline_code("operating/troubleshooting.md", "sudo rm") + "\nsystemctl start bruit\n" + HAS_KEY)
    host.kill_agent()
    host.run("yes | head -c 8192 >/var/lib/bruit/state.db")
    expect_refusal(host)
    host.run(move_away + HAS_KEY)
