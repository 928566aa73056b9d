"""Confirmed writes last, deleted values stay deleted, and owned keys last and end with their owner."""
import signal
from contextlib import closing
from dataclasses import dataclass
from typing import Any

from cluster import Cluster, Member, Run, present
from rig.rpc import Rpc
from workload import Workload


@dataclass
class Key:
    possible: set[bytes | None]  # None stands for no value; a write without a confirmation adds a possibility
    owner: Member | None = None
    run: Run | None = None
    shown: bytes | None = None  # by one of the agents, at the last comparison


def write(rpc: Rpc, name: str, value: bytes | None, **fields: object) -> bool:
    body = {"Key": name, "Timeout": 10**9, **fields, **({} if value is None else {"Value": value})}
    return not rpc.call("kv-delete" if value is None else "kv-put", body, has_answer=True)["Error"]


def store_of(agent: Member) -> dict[str, Any]:
    entries: list[Any] = []
    while True:
        page = agent.rpc().call("kv-list", {"After": entries[-1]["Key"] if entries else "", "Values": True}, True)
        entries += page["Entries"] or []
        if page["Last"]:
            return {as_bytes(entry["Key"]).decode(): entry for entry in entries}


def as_bytes(field: str | bytes) -> bytes:
    """Serf's MessagePack does not tell text from bytes."""
    return field.encode() if isinstance(field, str) else field


class Keys(Workload):
    def __init__(self, cluster: Cluster, seed: int) -> None:
        self.keys: dict[str, Key] = {}
        super().__init__(cluster, seed)

    def step(self, agent: Member) -> None:
        rpc, run = agent.open()
        with closing(rpc):
            name, chance = f"k{len(self.keys)}", self.draw.random()
            value: bytes | None = f"{chance} ".encode() * self.draw.choices([1, 50, 5000], [80, 19, 1])[0]
            fields: dict[str, object] = {}
            certain = [name for name, key in self.keys.items()
                       if not key.owner and len(key.possible) == 1 and None not in key.possible]
            if chance < 0.6 and certain:
                # Only an agent that shows the last write may replace it, so no key may ever have siblings.
                name, value = self.draw.choice(certain), value if chance < 0.4 else None
                shown = rpc.call("kv-get", {"Key": name}, has_answer=True)["Entries"] or []
                if {as_bytes(entry["Value"]) for entry in shown} != self.keys[name].possible:
                    return
            elif chance < 0.9:
                self.keys[name] = Key({None})
            else:
                self.keys[name], fields = Key({None}, agent, run), {"Lifetime": "owned", "Owner": agent.name}
                fields["Ack"] = 2  # an ephemeral key waits for no other member by itself
            self.keys[name].possible.add(value)
            if write(rpc, name, value, **fields) and not agent.is_doomed:
                self.keys[name].possible = {value}
                self.counts["confirmed"] += 1

    def note_ends_of_owners(self) -> None:
        """An owner that was out of reach, or announced its restart, keeps its keys only if it is back in time."""
        for key in self.keys.values():
            has_ended = key.run and key.run.ended_by in (signal.SIGKILL, signal.SIGINT)
            if has_ended or (key.owner and key.owner.is_gone):
                key.possible = {None}
            elif key.owner and key.owner.is_touched:
                key.possible.add(None)

    def on_settled(self) -> None:
        """An owned key that has come through belongs to the present process. A hidden one may still show again."""
        for key in self.keys.values():
            if key.owner and key.shown is not None:
                key.possible, key.run = {key.shown}, key.owner.run

    def unsettled(self) -> list[str]:
        self.note_ends_of_owners()
        stores = {agent: store_of(agent) for agent in present(self.cluster.agents)}
        found = []
        for name, key in self.keys.items():
            entries = {agent.name: store.get(name) for agent, store in stores.items()}
            shown = {agent: entry and as_bytes(entry["Value"]) for agent, entry in entries.items()}
            key.shown = next(iter(shown.values()))
            has_siblings = any(entry and entry["Count"] > 1 for entry in entries.values())
            if len(set(shown.values())) > 1 or not set(shown.values()) <= key.possible or has_siblings:
                found.append(f"{name} (owner: {key.owner}; siblings: {has_siblings}) should be one of "
                             f"{[value and value[:12] for value in key.possible]}, and is "
                             f"{ {agent: value and value[:12] for agent, value in shown.items()} }")
        return found
