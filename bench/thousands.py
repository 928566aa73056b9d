#!/usr/bin/env python3
"""What the life of a large cluster costs one real agent. The other members are made up: see crowd.py.

    unshare -rn sh -c 'ip link set lo up && bench/thousands.py bruit=build/release/bruit'

Each column is a new agent of one program, with the settings that --columns names. All the while 20 checks change each
second, and a client asks DNS every 10 ms. Times are the agent's CPU time, also for the wait of a query, unless the
clock shows less. The rest has no such client, and the rows for one other member have neither. Prints a Markdown table.
"""
import argparse
import asyncio
import contextlib
import random
import socket
import struct
import subprocess
import sys
import tempfile
import time
from collections.abc import Awaitable, Callable, Iterable
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "tests"))
import crowd
from crowd import Face, Member
from rig.agent import Agent

CHANGES_A_SECOND = 20
MEETINGS = 16    # about so many members compare with a newcomer
REPEATS_S = (2, 4, 8, 16)    # a member waits so long for the answer to each attempt
SO_TIMESTAMPNS = 35


async def until(condition: Callable[[], object], seconds: float, what: str) -> None:
    end = time.monotonic() + seconds
    while not await asyncio.to_thread(condition):
        if time.monotonic() > end:
            raise SystemExit(f"after {seconds} s it is not true that {what}")
        await asyncio.sleep(0.1)


async def pace(members: Iterable[Member], rate: float, act: Callable[[Member], object]) -> None:
    began = time.monotonic()
    for i, member in enumerate(members):
        await asyncio.sleep(max(began + i / rate - time.monotonic(), 0))
        act(member)


def holds(agent: Agent, member: Member) -> bool:
    """Whether the agent is synced, and shows the services of the member."""
    if agent.get("bruit/ready").status != 200:
        return False
    checks = agent.get("health/node/" + member.name.decode()).json
    return len(checks) == 1 + crowd.SERVICES and all(check["Status"] == "passing" for check in checks)


def private_memory(agent: Agent) -> str:
    status = Path(f"/proc/{agent.process.pid}/status").read_text()
    return f"{int(status.split('RssAnon:')[1].split()[0]) * 1024 / 1e6:.0f}"


class Life:
    """One agent among the members."""

    def __init__(self, agent: Agent, face: Face) -> None:
        self.agent, self.face, self.members = agent, face, list(face.members.values())
        self.rows: dict[str, str] = {}
        self.longest_wait = 0.0

    def cpu(self) -> float:
        return time.clock_gettime((~self.agent.process.pid << 3) | 2)

    def loop_cpu(self) -> float:
        """Without the threads that write to the disk."""
        return int(Path(f"/proc/{self.agent.process.pid}/schedstat").read_text().split()[0]) / 1e9

    def gossip(self, member: Member, messages: list[bytes], is_alive: bool = False) -> None:
        for face in self.face, self.face.other:
            face.send(member, crowd.compound([member.alive(face.port)] * is_alive + messages))

    def restart(self, member: Member) -> None:
        member.start()
        self.gossip(member, member.writes(), is_alive=True)

    async def change_checks(self) -> None:
        while True:
            await asyncio.sleep(1 / CHANGES_A_SECOND)
            member = random.choice(self.members[100:])
            self.gossip(member, [member.write(0, random.choice((0, 2)))])

    async def ask_dns(self) -> None:
        """Asks for the agent's own node. A lookup of a service waits for the initial sync, however idle the loop is."""
        query = struct.pack(">6H", 1, 0x100, 1, 0, 0, 0) + b"\5agent\4node\6consul\0\0\1\0\1"
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
            client.setsockopt(socket.SOL_SOCKET, SO_TIMESTAMPNS, 1)
            client.connect((self.agent.address, 8600))
            client.setblocking(False)
            while True:
                before, sent_at = self.loop_cpu(), time.time()
                client.send(query)
                await asyncio.sleep(0.01)
                while not (stamps := receive_stamps(client)):
                    await asyncio.sleep(0.005)
                self.longest_wait = max(self.longest_wait, min(self.loop_cpu() - before, stamps[0] - sent_at))

    async def settle(self) -> None:
        """Waits until the agent takes less than a fifth of a core."""
        for _ in range(120):
            before = self.cpu()
            await asyncio.sleep(0.25)
            if self.cpu() - before < 0.05:
                return

    async def measure(self, what: str, work: Awaitable[object], is_start: bool = False) -> None:
        before, self.longest_wait = 0 if is_start else self.cpu(), 0
        client = asyncio.create_task(self.ask_dns())
        await work
        await self.settle()
        client.cancel()
        cpu, wait = self.cpu() - before, self.longest_wait
        self.rows[what + ": CPU, s; longest wait of DNS, ms"] = f"{cpu:.2f}; {1e3 * wait:.0f}"

    async def measure_each(self, what: str, members: list[Member], act: Callable[[Member], object]) -> None:
        before = self.cpu()
        await pace(members, 2, act)
        await asyncio.sleep(0.5)
        self.rows[what + ", ms"] = f"{1e3 * (self.cpu() - before) / len(members):.2f}"

    async def start(self, what: str) -> None:
        async def sync() -> None:
            await until(lambda: holds(self.agent, self.members[1]), 120, "the agent is synced")
            await self.ask(random.sample(self.members, MEETINGS))

        self.face.make_listing()
        self.agent.spawn()
        await asyncio.to_thread(self.agent.wait_ready)
        await self.measure(what, sync(), is_start=True)

    async def ask(self, members: list[Member]) -> None:
        """They begin within half a second."""
        self.face.unanswered = set(members)
        for seconds in REPEATS_S:
            end = time.monotonic() + seconds
            await pace(list(self.face.unanswered), 2 * len(members), lambda each: self.face.send(each, each.question()))
            while self.face.unanswered and time.monotonic() < end:
                await asyncio.sleep(0.05)

    def count_members(self) -> None:
        alive = sum(member.status == "alive" for member in self.agent.members().values())
        assert alive == len(self.face.members) + 1, f"the agent lists {alive} members as alive"

    async def live(self, parts: list[str], rest: float) -> None:
        changes = asyncio.create_task(self.change_checks())
        await self.start("it joins")
        if "rest" in parts:
            await asyncio.sleep(5)
            before = self.cpu()
            await asyncio.sleep(rest)
            self.rows["rest: % of a core"] = f"{100 * (self.cpu() - before) / rest:.2f}"
            self.rows["private memory, with the catalogue, MB"] = private_memory(self.agent)
        if "others" in parts:
            changes.cancel()
            await asyncio.sleep(2)
            new = [Member(len(self.members) + i) for i in range(10)]
            self.face.members.update((member.address, member) for member in new)
            await self.measure_each("another member joins", new, self.restart)
            await self.measure_each("it crashes", new, lambda member: self.gossip(self.members[0], [member.dead()]))
            await self.measure_each("it returns", new, self.restart)
            changes = asyncio.create_task(self.change_checks())
        if "restarts" in parts:
            await self.measure("a tenth restarts, 100 a second", pace(self.members[::10], 100, self.restart))
        if "deploy" in parts:
            await self.measure("a deploy of all services, 2,000 a second",
                               pace(self.members, 2000 / crowd.SERVICES, lambda each: self.gossip(each, each.writes())))
        if "return" in parts:
            self.agent.kill()
            await self.start("it returns after `kill -9`")
        if "crowd" in parts:
            await self.measure("all members compare with it at once", self.ask(self.members))
            self.rows["of these get an answer, %"] = f"{100 - 100 * len(self.face.unanswered) / len(self.members):.0f}"
        await asyncio.to_thread(self.count_members)
        changes.cancel()


def receive_stamps(client: socket.socket) -> list[float]:
    """When the kernel had the answer, if there is one."""
    try:
        seconds, nanoseconds = struct.unpack("ll", client.recvmsg(4096, 64)[1][0][2])
    except BlockingIOError:
        return []
    return [seconds + nanoseconds / 1e9]


async def start_holder(stack: contextlib.ExitStack, program: str, members: dict[str, Member]) -> Face:
    face = Face(members, "127.0.0.1", 7950)
    face.is_holder = True
    await face.listen()
    holder = Agent(program, "holder", face.host, ["-disable-compression"])
    holder.flags.append(holder.http_flag)
    holder.spawn()
    stack.callback(holder.kill)
    holder.wait_ready()
    face.make_listing()
    await face.send_stream(next(iter(members.values())), face.listing)
    print(f"an agent with these members, and no service or disk, has {private_memory(holder)} MB", file=sys.stderr)
    await pace(members.values(), 2000, lambda member: face.send(member, crowd.compound(member.writes())))
    await until(lambda: len(holder.get("health/state/passing").json) == len(members) * (1 + crowd.SERVICES) + 1, 20,
                "the holder has all services")
    return face


async def measure_all(stack: contextlib.ExitStack, options: argparse.Namespace) -> dict[str, dict[str, str]]:
    folder = stack.enter_context(tempfile.TemporaryDirectory())
    programs = {name: str(Path(path).resolve()) for name, path in (each.split("=") for each in options.programs)}
    newest = list(programs.values())[-1]
    for words in ["ca"], ["cert", "member"]:
        subprocess.run([newest, "tls", *words], cwd=folder, check=True, capture_output=True)
    members = {member.address: member for member in map(Member, range(options.members))}
    holder = await start_holder(stack, newest, members)
    columns: dict[str, dict[str, str]] = {}
    for setting in options.columns.split(","):
        for name, program in programs.items():
            number = len(columns) + 2
            tls = crowd.Tls(folder + "/member.pem", folder + "/member-key.pem") if "tls" in setting else None
            face = Face(members, f"127.0.0.{number}", 7950 + number, tls)
            face.other, holder.other = holder, face
            await face.listen()
            agent = Agent(program, crowd.AGENT_NAME, face.host, [f"-dns-addr={face.host}:8600"])
            agent.flags += [agent.http_flag, f"-retry-join={next(iter(members))}:{face.port}"]
            agent.flags += [f"-data-dir={folder}/{number}"] if "disk" in setting else []
            agent.flags += [f"-tls-ca-file={folder}/ca.pem", f"-tls-cert-file={folder}/member.pem",
                            f"-tls-key-file={folder}/member-key.pem", "-tls-name=member.bruit.internal"] if tls else []
            life = Life(agent, face)
            try:
                await life.live(options.parts.split(","), options.rest)
            finally:
                agent.kill()
            columns[f"{name}, {setting}"] = life.rows
            print(f"{name}, {setting}: {life.rows}", file=sys.stderr)
    return columns


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", nargs="+", metavar="NAME=PROGRAM")
    parser.add_argument("--members", type=int, default=10000, help="at least 200")
    parser.add_argument("--columns", default="memory,disk,disk+tls")
    parser.add_argument("--rest", type=float, default=20, help="seconds")
    parser.add_argument("--parts", default="rest,others,restarts,deploy,return,crowd")
    with contextlib.ExitStack() as stack:
        columns = asyncio.run(measure_all(stack, parser.parse_args()))
    print("| what | " + " | ".join(columns) + " |\n|---|" + "---|" * len(columns))
    for row in next(iter(columns.values())):
        print(f"| {row} | " + " | ".join(rows[row] for rows in columns.values()) + " |")


if __name__ == "__main__":
    main()
