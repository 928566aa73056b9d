#!/usr/bin/env python3
"""How often a slow line carries 1 MB of keys or messages.

An office has three agents, and each shop has one behind a line whose router queues a second. Shops reach only the
office, unless the case says that they are part of a full mesh. The figures are those of the busiest line, from the
first write until all agents have everything and the line is quiet. They include the headers of Ethernet, and what the
cluster sends at rest.
"""
import argparse
import contextlib
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from typing import NamedTuple

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "tests"))
from regions import GOSSIP_KEY, follow
from rig.agent import RPC_PORT, Agent
from rig.lines import run_ip
from rig.linux import become_root_of_own_namespace, inside, new_namespace
from rig.rpc import RpcError
from rig.waiting import Failure, Skip, now, until

TOTAL = 1_000_000
OFFICES = ["10.44.1.1", "10.44.1.2", "10.44.1.3"]
SETTLING_SECONDS = 25  # the shops find their uplinks
QUIET_BYTES = 10_000  # in a second
TAIL_SECONDS_MAX = 20


class Case(NamedTuple):
    what: str  # keys, messages, or newcomer: keys that are there before the shops start
    items: int
    shops: int = 6
    is_mesh: bool = False
    is_upwards: bool = False
    has_tls: bool = False
    has_zones: bool = False


CASES = {
    "keys": Case("keys", 10),
    "large-keys": Case("keys", 2),
    "medium-keys": Case("keys", 100),
    "small-keys": Case("keys", 1000),
    "keys-tls": Case("keys", 10, has_tls=True),
    "keys-zones": Case("keys", 10, has_zones=True),
    "keys-mesh": Case("keys", 10, shops=1, is_mesh=True),
    "keys-up": Case("keys", 10, is_upwards=True),
    "newcomer": Case("newcomer", 1000, shops=1),
    "newcomer-large": Case("newcomer", 2, shops=1),
    "message": Case("messages", 1),
    "messages": Case("messages", 1000),
    "message-tls": Case("messages", 1, has_tls=True),
    "message-mesh": Case("messages", 1, shops=1, is_mesh=True),
    "message-up": Case("messages", 1, is_upwards=True),
}


def run_in(namespace: int, command: str, text: str = "") -> None:
    with inside(namespace):
        subprocess.run(command.split(), input=text, text=True, check=True)


def add_host(router: int, name: str, address: str, rate: str | None) -> int:
    host = new_namespace()
    run_ip(router, f"link add name {name} type veth peer name eth0 netns /proc/{os.getpid()}/fd/{host}",
           f"addr add 10.44.0.1/32 dev {name}", f"link set {name} up", f"route add {address} dev {name}")
    run_ip(host, "link set lo up", f"addr add {address}/32 dev eth0", "link set eth0 up",
           "route add 10.44.0.1 dev eth0", "route add 10.44.0.0/16 via 10.44.0.1")
    for namespace, device in ((router, name), (host, "eth0")) if rate else ():
        run_in(namespace, f"tc qdisc add dev {device} root tbf rate {rate} burst 3100 latency 1s")
    return host


def make_agents(program: str, case: Case, rate: str, router: int, folder: str) -> list[Agent]:
    addresses = {f"office{i + 1}": address for i, address in enumerate(OFFICES)}
    addresses |= {f"shop{i}": f"10.44.2.{i}" for i in range(1, case.shops + 1)}
    with inside(router):
        Path("/proc/sys/net/ipv4/ip_forward").write_text("1", encoding="ascii")
    if not case.is_mesh:
        run_in(router, "nft -f -", "table ip t {\nchain c {\ntype filter hook forward priority 0\n"
                                   "ip saddr 10.44.2.0/24 ip daddr 10.44.2.0/24 drop\n}\n}\n")
    for words in (["ca"], ["cert", "-ca-file=ca.pem", "-ca-key-file=ca-key.pem", *addresses]) if case.has_tls else ():
        subprocess.run([program, "tls", *words], cwd=folder, check=True, stdout=subprocess.DEVNULL)
    agents = []
    for name, address in addresses.items():
        is_shop = name.startswith("shop")
        flags = ["-retry-join=" + seed for seed in OFFICES]
        if case.has_tls:
            flags += ["-tls-mode=require", "-tls-name={name}.bruit.internal", f"-tls-ca-file={folder}/ca.pem",
                      f"-tls-cert-file={folder}/{name}.pem", f"-tls-key-file={folder}/{name}-key.pem"]
        else:
            flags += ["-encrypt=" + GOSSIP_KEY]
        flags += ["-tag=zone=" + (name if is_shop else "office")] if case.has_zones else []
        host = add_host(router, name, address, rate if is_shop else None)
        agents.append(Agent(program, name, address, flags, rpc_address=("127.0.0.1", RPC_PORT), namespace=host))
    return agents


def line_bytes(router: int) -> list[tuple[int, int]]:
    """What each shop's line has carried down, and up."""
    with inside(router):
        rows = [row.split() for row in Path("/proc/thread-self/net/dev").read_text(encoding="ascii").splitlines()]
    return [(int(row[9]), int(row[1])) for row in rows if row[0].startswith("shop")]


def most_since(router: int, before: list[tuple[int, int]]) -> list[int]:
    after = line_bytes(router)
    return [max(new[way] - old[way] for new, old in zip(after, before, strict=True)) for way in (0, 1)]


def await_quiet(router: int) -> None:
    """Copies that nobody needs may still be on their way."""
    for _ in range(TAIL_SECONDS_MAX):
        before = line_bytes(router)
        time.sleep(1)
        if max(most_since(router, before)) < QUIET_BYTES:
            return


def send(writer: Agent, case: Case) -> None:
    for number in range(case.items):
        data = os.urandom(TOTAL // case.items)
        if case.what == "messages":
            writer.rpc().call("topic-publish", {"Topic": "t/x", "Payload": data})
        else:
            writer.rpc().call("kv-put", {"Key": b"w/%06d" % number, "Value": data}, True)


def arrivals_at(agent: Agent, case: Case) -> Callable[[], int]:
    if case.what == "messages":
        return follow(agent, "topic-subscribe", "t/", "Payload").__len__
    request = {"Prefix": "w/", "Limit": case.items, "Hidden": True}  # the keys alone

    def count_keys() -> int:
        with contextlib.suppress(RpcError):  # a newcomer answers only when it has the store
            return len(agent.rpc().call("kv-list", request, True)["Entries"] or ())
        return 0

    return count_keys


def measure(program: str, name: str, rate: str) -> str:
    case, router = CASES[name], new_namespace()
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as cleanup:
        agents = make_agents(program, case, rate, router, folder)

        def start(some: list[Agent]) -> None:
            for agent in some:
                agent.spawn(start_new_session=True)
                cleanup.callback(agent.kill)
                agent.wait_ready()

        first = agents[:len(OFFICES)] if case.what == "newcomer" else agents
        start(first)
        until(lambda: all(len(agent.members()) == len(first) for agent in first), 60, "all agents know each other")
        time.sleep(SETTLING_SECONDS)
        counts = [arrivals_at(agent, case) for agent in first]
        before, began = line_bytes(router), now()
        send(agents[-1 if case.is_upwards else 0], case)
        start(agents[len(first):])
        counts += [arrivals_at(agent, case) for agent in agents[len(first):]]
        while counts and now() < began + 180:
            if counts[-1]() == case.items:
                counts.pop()
            else:
                time.sleep(1)
        seconds = "over 180" if counts else f"{now() - began:.0f}"
        if not counts:
            await_quiet(router)
        down, up = most_since(router, before)
    return f"{down / TOTAL:.2f} | {up / TOTAL:.2f} | {seconds}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", metavar="BRUIT", nargs="+")
    parser.add_argument("--cases", nargs="+", choices=CASES, default=list(CASES), metavar="CASE", help=", ".join(CASES))
    parser.add_argument("--rate", default="256kbit", help="of each shop's line, as tc takes it")
    parser.add_argument("--jobs", type=int, default=4, choices=range(1, 33), metavar="1..32", help="cases at once")
    options = parser.parse_args()
    for program in (*options.programs, "tc", "nft"):
        if not shutil.which(program):
            parser.error(f"{program} is not a program: this needs tc, nft, and paths such as build/release/bruit")
    if os.geteuid() != 0:
        become_root_of_own_namespace()
    heads = ["copies down | up | seconds"] + ["other build: down | up | seconds"] * (len(options.programs) - 1)
    print(f"| case | {' | '.join(heads)} |\n" + "|---" * (1 + 3 * len(heads)) + "|")
    with ProcessPoolExecutor(options.jobs) as pool:
        rows = {name: [pool.submit(measure, os.path.abspath(program), name, options.rate)
                       for program in options.programs] for name in options.cases}
        for name, cells in rows.items():
            print(f"| {name} | {' | '.join(cell.result() for cell in cells)} |", flush=True)


if __name__ == "__main__":
    try:
        main()
    except (Failure, Skip) as reason:
        sys.exit(str(reason))
