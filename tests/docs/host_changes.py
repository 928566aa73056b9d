"""Follows operating/hosts.md; see sections.py. Each section begins with the cluster of start.md."""
from hosts import Host, Lan
from manual import shell_blocks
from sections import follows, on_new_cluster


def pull_plugs(survivor: Host, *hosts: Host) -> None:
    for host in hosts:
        host.run("ip link set eth0 down")
    for host in hosts:
        host.kill_agent()
        survivor.run(f"bruit wait -node={host.name} -status=failed")


@follows("hosts.md", "Add a host")
@on_new_cluster
def add_host(network: Lan, block: str) -> None:
    network.new_host()
    network.follow(block)


@follows("hosts.md", "Remove a host")
@on_new_cluster
def remove_and_replace_host(network: Lan, *blocks: str) -> None:
    network.follow(*blocks)
    replace_web3(network)


@follows("hosts.md", "Replace a dead host")
@on_new_cluster
def replace_dead_host(network: Lan) -> None:
    pull_plugs(network.hosts[0], network.hosts[2])
    replace_web3(network)


def replace_web3(network: Lan) -> None:
    """A host with another address and an empty disk takes the name."""
    successor = network.new_host()
    successor.run("hostname web3")
    successor.run(shell_blocks("start.md")[1] + "bruit wait -synced -members=3\nbruit kv get colour    # prints green")
    network.follow(f"bruit members    # prints web3  {successor.address}:7946  alive")


@follows("hosts.md", "Remove a dead host")
@on_new_cluster
def remove_dead_hosts(network: Lan, by_name: str, all_failed: str) -> None:
    web1, web2, web3 = network.hosts
    pull_plugs(web1, web3)
    network.follow(by_name, "bruit members -status=left    # prints web3")
    web2.kill_agent()
    network.follow("bruit wait -node=web2 -status=failed", all_failed, "bruit members -status=left    # prints web2")


@follows("hosts.md", "Lose half of the hosts at once")
@on_new_cluster
def lose_majority(network: Lan, block: str) -> None:
    # web1 has started first, so its join may still be failing. `doctor` would report that once web1 is alone.
    network.follow("sudo systemctl restart bruit\nbruit wait -synced\nbruit wait -members=3")
    pull_plugs(*network.hosts)
    ready = "curl -sS localhost:8500/v1/bruit/ready    # prints "
    network.follow(ready + '"CutOff":true', "bruit kv put -ack=1 shape round",
                   "if bruit force-leave -failed >said; then exit 1; fi\ngrep web2 said\ngrep web3 said",
                   block, ready + '"CutOff":false', "bruit kv put shape square")


@follows("hosts.md", "Autoscaling")
@on_new_cluster
def scale_in(network: Lan, settings: str) -> None:
    network.follow(settings)
    web3 = network.hosts[2]
    web3.write("/etc/bruit/leave.json", '{"leave_on_terminate": true}')
    web3.run('systemctl restart bruit\nbruit wait -synced -members=3\nkill -TERM "$(cat "$HOST_ROOT/pid")"\n'
             'rm "$HOST_ROOT/pid"')
    network.follow("bruit wait -node=web3 -status=left")
