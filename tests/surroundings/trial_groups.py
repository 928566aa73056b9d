"""groups.md under systemd: hosts with random names join from one template, scale in, and are revoked as a group.

The lab has no cloud, so the trial runs the script of the user data as cloud-init does: as a program, by root.
"""
import re
import secrets

from lab import Host, Lab, say
from manual import only_block, section_blocks
from supplies import need

PAGE = "operating/groups.md"
HOME = "/root"


def new_host(lab: Lab, number: int, name: str) -> Host:
    host = lab.new_host(number)
    host.run(f"hostname {name}; echo {host.address} {name} >>/etc/hosts\n" + only_block("start.md", "1. Install"),
             "/share/new")
    return host


def boot_from_template(lab: Lab, number: int, name: str, line: str) -> Host:
    host = new_host(lab, number, name)
    host.write("/run/user-data", only_block(PAGE, "With cloud-init").replace("INVITATION", line))
    host.run("install -m 700 /run/user-data /var/lib; /var/lib/user-data", "/")
    return host


def play_twice(lab: Lab, host: Host, line: str) -> None:
    """Ansible runs beside the hosts, and logs in by ssh."""
    key, playbook, inventory = (lab.folder / name for name in ("ssh-key", "playbook.yaml", "inventory"))
    lab.run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(key))
    host.write(f"{HOME}/.ssh/authorized_keys", key.with_suffix(".pub").read_text())
    (lab.folder / "worker.invitation").write_text(line + "\n")
    playbook.write_text(section_blocks(PAGE, "With Ansible")[0])
    inventory.write_text(f"[workers]\n{host.address}\n")
    ssh = f"-F /dev/null -o StrictHostKeyChecking=accept-new -o UserKnownHostsFile={lab.folder}/known-hosts"
    for changes in 2, 0:
        said = lab.run("env", "LC_ALL=C.UTF-8", f"ANSIBLE_HOME={lab.folder}", f"ANSIBLE_SSH_ARGS={ssh}",
                       "ansible-playbook", f"--inventory={inventory}", f"--private-key={key}", str(playbook))
        assert re.search(f"changed={changes} .*failed=0", said), said
    assert line[100:160] not in host.run("journalctl --all")
    host.expect(f"grep -rlF {line[100:160]} /etc /root /tmp /var/lib/bruit /var/log || true", "")


def run(lab: Lab) -> None:
    need("ansible-playbook", "ssh")
    seed = new_host(lab, 1, "web1")
    invite = only_block(PAGE, "Invite a group of hosts")
    seed.run(f"bruit init {seed.address}; systemctl enable --now bruit\n{invite}", HOME)
    line = seed.run("cat worker.invitation", HOME)
    names = [f"ip-{secrets.token_hex(4)}.ec2.internal", f"VM-{secrets.token_hex(4)}", secrets.token_hex(31)]
    hosts = [boot_from_template(lab, 2, names[0], line), boot_from_template(lab, 3, names[1], line),
             new_host(lab, 4, names[2])]
    play_twice(lab, hosts[2], line)
    for name in names:
        seed.run(f"bruit wait -node={name}.worker")
    hosts[0].run("bruit wait -synced -members=4; bruit kv put -ack=4 colour green")
    say("two hosts have joined by their user data, and one by Ansible: " + ", ".join(names))

    hosts[0].run("systemctl --no-block poweroff")
    seed.run(f"bruit wait -node={names[0]}.worker -status=left")
    hosts[0] = boot_from_template(lab, 5, names[0], line)
    hosts[0].run("bruit wait -synced -members=4; bruit kv get colour | grep green")
    say("a host has scaled in, and a new host has its name at another address")

    seed.run(invite.replace("worker", "next"), HOME)
    successor = boot_from_template(lab, 6, names[1], seed.run("cat next.invitation", HOME))
    successor.run("bruit wait -synced -members=5")
    seed.run(only_block(PAGE, "Replace a group"), HOME)
    for name in names:
        successor.run(f"bruit wait -node={name}.worker -status=left")
    successor.run("bruit kv put -ack=2 after secret")
    hosts.append(boot_from_template(lab, 7, "late", line))
    hosts[-1].wait_for("journalctl -u bruit | grep revoked")
    assert not any(host.succeeds("bruit kv get after | grep secret") for host in hosts)
    seed.expect("bruit members -status=alive | wc -l", "2")
    say("the group is revoked, its template admits nobody, and the next group stays")
