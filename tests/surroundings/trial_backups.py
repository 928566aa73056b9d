"""The timer for backups under systemd, on a host that `bruit init` has set up."""
from lab import Host, Lab, say
from manual import inline_code, only_block

PAGE = "reference/backups.md"
FOLDER = "/var/lib/bruit-backups"


def edit(host: Host, unit: str, *lines: str) -> None:
    host.write(f"/etc/systemd/system/{unit}.d/override.conf", "\n".join([*lines, ""]))
    host.run("systemctl daemon-reload")


def expect_failure(host: Host, words: str) -> None:
    before = host.run(f"cksum {FOLDER}/*")
    host.run("if systemctl start bruit-backup; then exit 1; fi\nsystemctl is-failed bruit-backup\n" +
             inline_code(PAGE, "journalctl -u bruit-backup") + "      # prints " + words)
    host.expect(f"cksum {FOLDER}/*", before)


def try_missed_day(host: Host) -> None:
    edit(host, "bruit-backup.timer", "[Timer]", "RandomizedDelaySec=0")
    host.run(f"rm {FOLDER}/*; touch -d '2 days ago' /var/lib/systemd/timers/stamp-bruit-backup.timer")
    host.crash()
    host.boot()
    host.wait_for(f"ls {FOLDER}/bruit-*")
    say("a host that was off makes up for the backup at its boot")


def try_rotation(host: Host) -> None:
    first = host.run(f"ls {FOLDER}/bruit-*")
    edit(host, "bruit-backup.service", "[Service]", "Environment=BRUIT_BACKUP_KEEP=2")
    edit(host, "bruit-backup.timer", "[Timer]", "OnCalendar=*:*:0/3", "RandomizedDelaySec=0", "AccuracySec=1ms")
    host.wait_for(f"test ! -e {first}")
    host.run("systemctl stop bruit-backup.timer; systemctl start bruit-backup")
    host.expect(f"ls {FOLDER}/bruit-* | wc -l", "2")
    host.run("systemctl stop bruit; rm -r /var/lib/bruit/*; systemctl start bruit")
    expect_failure(host, "has no keys")
    host.run(f"bruit restore {FOLDER}/latest.backup\nbruit kv get colour      # prints green")
    say("the timer keeps two backups, and an agent that has lost its disk removes none")


def try_other_folder(host: Host) -> None:
    folder = inline_code(PAGE, "Environment=BRUIT_BACKUP_DIR")
    host.run("install -d -o bruit /srv/backups")
    edit(host, "bruit-backup.service", "[Service]", folder)
    expect_failure(host, "ReadWritePaths")
    edit(host, "bruit-backup.service", "[Service]", folder, inline_code(PAGE, "ReadWritePaths=/srv"),
         "Environment=BRUIT_BACKUP_WAIT=1s")
    host.run("systemctl start bruit-backup; test -s /srv/backups/latest.backup; systemctl stop bruit")
    expect_failure(host, "onnection refused")
    host.expect("systemctl show -P ActiveState bruit", "inactive")
    say("another folder works, and a backup starts no agent")


def run(lab: Lab) -> None:
    host = lab.new_host(1)
    state = "systemctl show -P ActiveState bruit-backup.timer; systemctl show -P UnitFileState bruit-backup.timer"
    upgrade = "apt install --reinstall ./new/bruit_*.deb >/dev/null; "
    host.run(only_block("start.md", "1. Install"), "/share/new")
    host.run(f"bruit init {host.address}; systemctl enable --now bruit; bruit wait -synced; bruit kv put colour green")
    host.expect(upgrade + state, "inactive\ndisabled")
    host.run(only_block("operating/production.md", "Back up"))
    host.expect(f"stat -c %a {FOLDER} {FOLDER}/latest.backup", "700\n600")
    host.expect(upgrade + state, "active\nenabled")
    say("the timer is off at first, and an upgrade leaves it as it is")
    try_missed_day(host)
    try_rotation(host)
    try_other_folder(host)
    host.run("systemctl start bruit-backup.timer; apt purge bruit")
    host.expect("systemctl show -P ActiveState bruit-backup.timer; find /etc/systemd -name bruit-backup.timer",
                "inactive")
    host.run(f"test -s {FOLDER}/latest.backup")
    say("a purge removes the timer, and keeps the backups")
