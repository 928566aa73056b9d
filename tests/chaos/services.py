"""All catalogues and blocking queries come to show what was registered, and nobody says that `pin` has no instance."""
import socket
import struct
from functools import partial

from cluster import DNS_PORT, Cluster, Member, Run, present
from rig.http_client import Answer
from rig.linux import inside
from workload import Workload

WEB = "health/service/web?passing"
SERVFAIL = 2


def resolve_pin(agent: Member) -> set[str] | None:
    """The addresses that DNS gives, or None if the agent says that it does not know."""
    query = struct.pack(">6H", 1, 0x100, 1, 0, 0, 0) + b"\3pin\7service\6consul\0\0\1\0\1"
    with inside(agent.namespace), socket.socket(type=socket.SOCK_DGRAM) as client:
        client.settimeout(10)
        client.connect(("127.0.0.1", DNS_PORT))
        client.send(query)
        reply = client.recv(512)
    if reply[3] & 15 == SERVFAIL:
        return None
    records = reply[len(query):][:16 * reply[7]]  # each is a pointer to the name, ten bytes of fields, and an address
    return {socket.inet_ntoa(records[end - 4:end]) for end in range(16, len(records) + 1, 16)}


def instances_of(answer: Answer) -> dict[str, tuple[str, int]]:
    rows = answer.json if answer.status == 200 else []
    return {row["Node"]["Node"]: (row["Node"]["Address"], row["Service"]["Port"]) for row in rows}


class Services(Workload):
    def __init__(self, cluster: Cluster, seed: int) -> None:
        self.ports: dict[Member, set[int | None]] = {agent: {None} for agent in cluster.agents}  # possible ones
        self.watched: dict[Member, tuple[Run, Answer]] = {}
        super().__init__(cluster, seed)
        for agent in cluster.agents:
            self.repeat(partial(self.watch, agent))

    def step(self, agent: Member) -> None:
        if self.draw.random() < 0.7:
            self.ask_for_pin(agent)
            return
        port = self.draw.randrange(2, 60000) if self.draw.random() < 0.8 else None
        self.ports[agent].add(port)
        answer = (agent.request("PUT", "agent/service/register", {"Name": "web", "Port": port}) if port else
                  agent.request("PUT", "agent/service/deregister/web"))
        if answer.status == 200:
            self.ports[agent] = {port}
            self.counts["confirmed"] += 1

    def ask_for_pin(self, agent: Member) -> None:
        """An empty answer counts while two instances are spared: one false verdict cannot cause it then."""
        answer = agent.get("health/service/pin?passing")
        by_http = {address for address, _ in instances_of(answer).values()} if answer.status == 200 else None
        real = {address for member in self.cluster.pinned for address in member.host.addresses}
        for way, addresses in (("HTTP", by_http), ("DNS", resolve_pin(agent))):
            self.counts[way + (" unknown" if addresses is None else " answers")] += 1
            spared = [member.name for member in self.cluster.pinned if not member.is_touched]
            if addresses is not None and (addresses - real or (not addresses and len(spared) >= 2)):
                self.wrong.append(f"{agent} answers {addresses or 'nothing'} by {way}, while pin runs on {spared}")

    def watch(self, agent: Member) -> None:
        run, (last_run, last) = agent.run, self.watched.get(agent, (None, None))
        answer = agent.get(f"{WEB}&wait=10m&index={last.index if last else 0}")
        if answer.status != 200:
            return
        if last and last_run is run is agent.run and not run.ended_by and answer.index < last.index:
            self.wrong.append(f"the index of {agent} went back from {last.index} to {answer.index}")
        self.watched[agent] = run, answer

    def forget(self, agent: Member) -> None:
        """Its registrations were on the disk that it has lost."""
        # A step that is under way must not undo this. One that takes longer waits at another agent, which is paused.
        is_locked = self.lock.acquire(timeout=5)
        self.ports[agent].add(None)
        if is_locked:
            self.lock.release()

    def unsettled(self) -> list[str]:
        agents = present(self.cluster.agents)
        ports = {agent: agent.read("agent/services").get("web", {}).get("Port") for agent in agents}
        wanted = {agent.name: (agent.address, port) for agent, port in ports.items() if port}
        found = [f"{agent} has the port {port}, and not one of {self.ports[agent]}" for agent, port in ports.items()
                 if port not in self.ports[agent]]
        for agent in agents:
            if (shown := instances_of(agent.get(WEB))) != wanted:
                found.append(f"{agent} lists {shown}, and not {wanted}")
            elif agent not in self.watched or instances_of(self.watched[agent][1]) != wanted:
                found.append(f"the blocking query at {agent} has an old answer")
            if (addresses := resolve_pin(agent)) != {member.address for member in present(self.cluster.pinned)}:
                found.append(f"{agent} resolves pin to {addresses}")
        return found
