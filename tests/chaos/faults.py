"""What goes wrong. Each fault begins before its `yield`, and is mended after it."""
import contextlib
import shutil
import signal
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from cluster import Cluster, Member, new_key, present
from network import FAR_SITE, run
from rig.lines import REGION_COUNT
from rig.rpc import RpcError
from rig.waiting import Failure, until

Fault = Callable[[Cluster, list[Member]], Iterator[None]]  # with its victims
DAY = 86400


def restart(cluster: Cluster, victims: list[Member], how: signal.Signals,
            meanwhile: Callable[[Member], None] = lambda member: None) -> Iterator[None]:
    for member in victims:
        member.is_touched = True
        member.end(how)
        meanwhile(member)
    yield
    for member in victims:
        member.start()


def move_host(member: Member) -> None:
    """Serf exits if it starts at a new address while the others list the old one, so its host stays."""
    if member.kind != "serf":
        member.host.move()


def lose_disk(cluster: Cluster, victims: list[Member]) -> Iterator[None]:
    """Writes wait for two copies, so only one disk may be lost in a round."""
    yield from restart(cluster, victims[:1], signal.SIGKILL, lambda member: shutil.rmtree(member.data, True))


def unplug(member: Member) -> None:
    run(f"ip link set {member.host.port} nomaster")


def take_hosts(victims: list[Member], how: signal.Signals) -> None:
    """All at once. A host that loses its power sends nothing more, so its network goes before its agent."""
    def take(member: Member) -> None:
        member.end(how)
        unplug(member)

    for member in victims:
        member.is_touched = member.is_gone = True
        if how == signal.SIGKILL:
            unplug(member)
    with ThreadPoolExecutor(len(victims)) as pool:
        list(pool.map(take, victims))


def scale_out(victims: list[Member]) -> None:
    """New hosts take the names, with new addresses and empty disks."""
    for member in victims:
        shutil.rmtree(member.data, True)
        move_host(member)
        member.host.plug()
        member.start()
        member.is_gone = member.is_doomed = False


def scale_in(cluster: Cluster, victims: list[Member], how: signal.Signals) -> Iterator[None]:
    take_hosts(victims, how)
    yield
    scale_out(victims)


def lose_hosts_in_turn(cluster: Cluster, victims: list[Member]) -> Iterator[None]:
    """Each host dies after the last one was declared failed, so they never add up to a partition."""
    def is_known(victim: Member) -> bool:
        return all(agent.members()[victim.name].status == "failed" for agent in present(cluster.agents))

    for victim in victims:
        take_hosts([victim], signal.SIGKILL)
        until(partial(is_known, victim), 180, f"all have declared {victim} failed")
    if cut_off := [agent.name for agent in present(cluster.agents) if agent.read("bruit/ready")["CutOff"]]:
        raise Failure(f"{', '.join(cut_off)} take hosts that died one after the other for a partition")
    yield
    scale_out(victims)


def stop_on_slow_link(cluster: Cluster, victims: list[Member], how: signal.Signals) -> Iterator[None]:
    member = victims[0]
    with contextlib.contextmanager(slow_link)(cluster, [member]):
        member.is_flooded = True
        yield
        is_quiet = member.end(how)
        is_alone = any(other.is_touched for other in cluster.members if other is not member)
        member.run.owes_its_messages = is_quiet and not is_alone and member.kind != "serf"
    member.is_flooded = False
    member.start()


def pause(cluster: Cluster, victims: list[Member]) -> Iterator[None]:
    for member in victims:
        member.is_touched = True
        member.pause()
    yield
    for member in victims:
        member.resume()


def firewall(cluster: Cluster, victims: list[Member], action: str, both_ways: bool = True) -> Iterator[None]:
    """The rules act on arrival, so that a sender learns no more than it would from a router."""
    others = [member for member in cluster.members if member not in victims]
    sides = [(member, others) for member in victims] + [(member, victims) for member in others if both_ways]
    table = f"table inet fault{victims[0].host.number}"
    is_rest_outnumbered = len(victims) >= sum(not member.is_touched for member in others)
    for member in cluster.members if is_rest_outnumbered else victims:
        member.is_touched = True
    for member, sources in sides:
        rule = f"ip saddr {{ {', '.join(source.host.range for source in sources)} }} {action}"
        member.host.run("nft -f -", f"{table} {{\nchain in {{ type filter hook input priority 0\n{rule}\n}}\n}}\n")
    yield
    for member, _ in sides:
        member.host.run("nft delete " + table)


def slow_link(cluster: Cluster, victims: list[Member]) -> Iterator[None]:
    for member in victims:
        member.is_touched = True
        member.host.run("tc qdisc add dev eth0 root tbf rate 1mbit burst 8kb latency 400ms")
    yield
    for member in victims:
        member.host.run("tc qdisc del dev eth0 root")


def delay(cluster: Cluster, victims: list[Member]) -> Iterator[None]:
    for member in victims:
        member.is_touched = True
        member.host.plug(FAR_SITE)
    yield
    for member in victims:
        member.host.plug()


def change_line(cluster: Cluster, victims: list[Member], **change: float) -> Iterator[None]:
    """Changes the line from the victim's region to the next one. The third region still reaches both."""
    site, network = victims[0].host.site, cluster.network
    first, second = sorted((site, (site + 1) % REGION_COUNT))
    for member in cluster.members:
        member.is_touched |= member.host.site in (first, second)
    network.lines.set((first, second), network.usual_lines[first, second]._replace(**change))
    yield
    network.lines.set((first, second), network.usual_lines[first, second])


def clock_jump(cluster: Cluster, victims: list[Member], seconds: int) -> Iterator[None]:
    for member in victims:
        member.clock.symlink_to(str(seconds))
    yield
    for member in victims:
        member.clock.unlink()


def silent_resolver(cluster: Cluster, victims: list[Member]) -> Iterator[None]:
    cluster.network.resolves = False
    yield
    cluster.network.resolves = True


def change_key(cluster: Cluster, victims: list[Member]) -> Iterator[None]:
    """As an operator must, it repeats each step until all members confirm it. So it is the first fault of a round."""
    def at_all(command: str, key: str) -> None:
        def is_confirmed() -> bool:
            with contextlib.suppress(RpcError):
                answer = victims[0].rpc().call(command, {"Key": key}, has_answer=True)
                return bool(answer["NumResp"] == len(cluster.members))
            return False
        until(is_confirmed, 180, f"all members confirm {command}")

    old, cluster.key = cluster.key, new_key()
    at_all("install-key", cluster.key)
    at_all("use-key", cluster.key)
    yield
    until(lambda: not cluster.wrong_views(), 180, lambda: "\n".join(cluster.wrong_views()))
    at_all("remove-key", old)
    until(lambda: all(cluster.key in (text := member.keyring.read_text()) and old not in text
                      for member in cluster.members), 60, "all keyring files have only the new key")


FAULTS: dict[str, Fault] = {
    "key": change_key,
    "crash": partial(restart, how=signal.SIGKILL),
    "restart": partial(restart, how=signal.SIGTERM),
    "leave": partial(restart, how=signal.SIGINT),
    "move": partial(restart, how=signal.SIGKILL, meanwhile=move_host),
    "disk": lose_disk,
    "slow-restart": partial(stop_on_slow_link, how=signal.SIGTERM),
    "slow-leave": partial(stop_on_slow_link, how=signal.SIGINT),
    "pause": pause,
    "cut": partial(firewall, action="drop"),
    "deaf": partial(firewall, action="drop", both_ways=False),
    "reject": partial(firewall, action="reject"),
    "loss": partial(firewall, action="numgen random mod 100 < 20 drop"),
    "slow": slow_link,
    "delay": delay,
    "ahead": partial(clock_jump, seconds=30 * DAY),
    "behind": partial(clock_jump, seconds=-30 * DAY),
    "resolver": silent_resolver,
}
# The hosts of these are gone for good: the others must agree without them, before new hosts come.
SHRINKING: dict[str, Fault] = {
    "scale-leave": partial(scale_in, how=signal.SIGINT),
    "scale-term": partial(scale_in, how=signal.SIGTERM),
    "scale-plug": partial(scale_in, how=signal.SIGKILL),
    "attrition": lose_hosts_in_turn,
}
REGIONAL: dict[str, Fault] = {
    "line-down": partial(change_line, loss_percent=100),
    "line-thin": partial(change_line, mbit=1, queue_ms=1500),
}
FIREWALLS = {"cut", "deaf", "reject", "loss"}  # They stand between their victims and the other members.
ONE_VICTIM = {"key", "disk", "slow-restart", "slow-leave", *REGIONAL}
SPARING = {"key", "resolver"}  # They do nothing to their victims, so these may have another fault.
