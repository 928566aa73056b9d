"""Members that answer the reads of reads.py, and the interfaces through which they are asked.

Each interface turns its answer into one word: `found`, `none`, `partial`, `waits`, or `fails: CAUSE`. What fits none of
these is passed on as it is, so it equals no cell.
"""
import json
import os
import re
import socket
import struct
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import quote

import ordinary

from rig.agent import Agent
from rig.http_client import Answer
from rig.waiting import PATIENCE, now

SECONDS = 60  # ends only a test that hangs
AGENT_WAITS, DNS_WAITS = 3.0, 0.75
EARLY = 0.95  # a timer counts from the start of its loop's turn
DNS_PORT = 8600
CAUSES = {"has been revoked": "fails: revoked", "has expired": "fails: expired", "no room": "fails: full",
          "has not got the state|has got this agent's name": "waits", "cut off|minority": "fails: cut off"}
MISSING = "no such key|there is no service|nobody publishes"
# SERVFAIL names no cause, and a busy machine can make any answer late.
SERVFAIL, LATE_SERVFAIL = "SERVFAIL", "SERVFAIL after a wait"


class Read(NamedTuple):
    kind: str  # key, keys, services, owners or aggregate
    name: str
    is_stale: bool = False


def found_if(anything: object) -> str:
    return "found" if anything else "none"


def refusal(text: str, begun: float) -> str:
    word = next((word for pattern, word in CAUSES.items() if re.search(pattern, text)), repr(text))
    return f"does not wait: {text!r}" if word == "waits" and now() - begun < AGENT_WAITS * EARLY else word


class AgentMember(Agent):
    http_timeout = SECONDS

    def __init__(self, program: Path, name: str, address: str, settings: dict[str, Any], folder: Path) -> None:
        file = folder / f"{address}.json"
        file.write_text(json.dumps(settings))
        super().__init__(str(program), name, address, [f"-config-file={file}", f"-dns-addr={address}:{DNS_PORT}"])
        self.flags.append(self.http_flag)
        with open(folder / f"{address}.log", "wb") as log:
            self.spawn(stdout=log, stderr=log)

    def run(self, *words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([self.program, *words], capture_output=True, text=True, check=False,
                              timeout=SECONDS * PATIENCE, env=os.environ | {"BRUIT_RPC_ADDR": self.rpc_text})

    def hold(self, key: str) -> None:
        self.put(f"bruit/key/{key}?ack=1", "old")
        self.put("agent/service/register", {"Name": "held"})
        self.put("bruit/aggregate/held?number=1")

    def join(self, address: str) -> None:
        self.run("join", address)

    def by_command(self, read: Read) -> str:
        words = {"key": "kv get", "keys": "kv list", "services": "service show -passing", "owners": "owner",
                 "aggregate": "agg sum"}[read.kind].split()
        begun = now()
        done = self.run(*words, *["-stale"] * read.is_stale, read.name)
        if done.returncode == 0:
            if read.kind == "key":
                return "found" if done.stdout.strip() == "old" else repr(done.stdout[:50])
            if read.kind == "services":
                return found_if(read.name in done.stdout)
            return "partial" if "partial" in done.stdout else found_if(done.stdout)
        is_missing = re.search(MISSING, done.stderr, re.IGNORECASE)
        if read.kind == "key" and done.returncode != (1 if is_missing else 2):
            return f"exit code {done.returncode}: {done.stderr!r}"
        return "none" if is_missing else refusal(done.stderr, begun)

    def by_http(self, path: str, word_for: Callable[[Answer], str]) -> str:
        begun = now()
        answer = self.get(path)
        if answer.status == 500:
            return refusal(answer.text, begun)
        if answer.status in (400, 404) and re.search("^$|" + MISSING, answer.text, re.IGNORECASE):
            return "none"
        return word_for(answer) if answer.status == 200 else f"HTTP {answer.status}: {answer.text!r}"

    def by_consul_route(self, read: Read) -> str:
        path = {"key": "kv/%s?raw", "keys": "kv/%s?recurse", "services": "health/service/%s?passing"}[read.kind]
        return self.by_http(path % read.name + "&stale" * read.is_stale,
                            lambda answer: found_if(answer.text == "old" if read.kind == "key" else answer.json))

    def by_own_route(self, read: Read) -> str:
        def list_from(after: str) -> str:
            def word_for(page: Answer) -> str:
                entries = page.json["Entries"]
                return found_if(after or entries) if page.json["Last"] else list_from(entries[-1]["Key"])
            return self.by_http(f"bruit/keys?prefix={read.name}&after={quote(after)}", word_for)

        if read.kind == "keys":
            return list_from("")
        if read.kind == "aggregate":
            return self.by_http(f"bruit/aggregate/{read.name}?what=sum",
                                lambda answer: "found" if answer.json["Exact"] else "partial")
        path, field = {"key": ("bruit/key/", "Entries"), "owners": ("bruit/owners?key=", "Owners")}[read.kind]
        return self.by_http(path + read.name, lambda answer: found_if(answer.json[field]))

    def by_dns(self, read: Read) -> str:
        labels = b"".join(bytes([len(label)]) + label.encode() for label in (read.name, "service", "consul", ""))
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
            client.settimeout(SECONDS * PATIENCE)
            client.connect((self.address, DNS_PORT))
            begun = now()
            client.send(struct.pack(">6H", 1, 0, 1, 0, 0, 0) + labels + struct.pack(">HH", 1, 1))
            _, bits, _, answers = struct.unpack_from(">4H", client.recv(65536))
        failure = SERVFAIL if now() - begun < DNS_WAITS * EARLY else LATE_SERVFAIL
        return {(0, True): "found", (3, False): "none", (2, False): failure}.get((bits & 15, answers > 0), hex(bits))


class LibraryMember(ordinary.Member):
    """One of programs/read.*. It answers each line `COMMAND NAME` with one line."""

    def __init__(self, program: ordinary.Program, name: str, address: str, seeds: list[str], folder: Path) -> None:
        super().__init__(program, name, address, seeds, folder / f"{address}.log")
        self.address = address

    def wait_ready(self, seconds: float) -> None:
        said = [self.read(seconds, "its start") for _ in range(2)]
        assert said == ["starting", "started"], f"{self.name} has not started"

    def hold(self, key: str) -> None:
        self.expect("hold " + key, "done")

    def join(self, address: str) -> None:
        self.ask("join " + address)

    def by_call(self, read: Read) -> str:
        return self.ask(f"{'stale-' * read.is_stale}{read.kind} {read.name}")

    def kill(self) -> None:
        self.close()


class Interface(NamedTuple):
    name: str
    member: str
    ask: Callable[[Any, Read], str]
    lacks: str  # the kinds of reads that it does not have
    stale: str  # those that it also has as stale reads
    stale_member: str = ""  # if that takes a setting


INTERFACES = [
    Interface("commands", "agent", AgentMember.by_command, lacks="", stale="key services"),
    Interface("Consul's routes", "agent", AgentMember.by_consul_route, lacks="owners aggregate",
              stale="key keys services"),
    Interface("bruit's routes", "agent", AgentMember.by_own_route, lacks="services", stale=""),
    Interface("DNS", "agent", AgentMember.by_dns, lacks="key keys owners aggregate", stale="services",
              stale_member="stale-agent"),
    Interface("C", "c", LibraryMember.by_call, lacks="", stale="key keys"),
    Interface("Python", "python", LibraryMember.by_call, lacks="", stale=""),
    Interface("Go", "go", LibraryMember.by_call, lacks="", stale=""),
]
