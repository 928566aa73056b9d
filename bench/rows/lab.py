"""The processes that the rows time: agents, peers, and members inside programs.

A *node* is such a program: node_thread.c, node_python.py or go/node. It starts as `PROGRAM NAME ADDRESS SEED`, takes
its settings from variables that begin with NODE_, and prints 0 when it is ready. Then it obeys orders of one line,
`OPERATION COUNT NUMBER TEXT`: it runs the operation COUNT times, and prints the sum of the results. The order `draw`
makes NUMBER keys and names from the seed, as Lab.key() does.
"""
import contextlib
import http.client
import itertools
import json
import os
import re
import select
import shutil
import socket
import struct
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import common
from rig.msgpack import pack
from rig.waiting import Failure, Skip

AGENTS = ("bruit", "static")
NODES = ("C", "Python", "Go", "memberlist")
GOSSIP_PORT, RPC_PORT, HTTP_PORT, DNS_PORT = 7946, 7373, 8500, 8600
PORTS = {"Redis": 6379, "NATS": 4222, "nginx": HTTP_PORT, "Consul": HTTP_PORT}
A, AAAA, SRV = 1, 28, 33
PATIENCE_S = 60
BURST = 500     # requests that a client sends before it reads their answers

ADDRESSES = (f"127.{100 + i // 62500}.{i // 250 % 250}.{i % 250 + 1}" for i in itertools.count())


def require(holds: object, what: str) -> None:
    if not holds:
        raise Failure(what)


def wait(condition: Callable[[], object], what: str, pause_s: float = 0.005) -> None:
    end = common.now() + PATIENCE_S
    while True:
        with contextlib.suppress(ConnectionError, TimeoutError):
            if condition():
                return
        require(common.now() < end, f"not within {PATIENCE_S} s: {what}")
        time.sleep(pause_s)


def call(command: str, body: object = None, sequence: int = 1) -> bytes:
    """A request of Serf's RPC."""
    return bytes(pack({"Command": command, "Seq": sequence}) + (b"" if body is None else pack(body)))


def resp(*words: bytes) -> bytes:
    """A request of Redis."""
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)


def question(name: str, kind: int) -> bytes:
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    return struct.pack(">6H", 1, 0x100, 1, 0, 0, 0) + labels + struct.pack(">B2H", 0, kind, 1)


class Stream:
    """Counts what comes from a socket or a pipe by a mark. A client that decoded it would be too slow for a burst."""

    REFUSAL = re.compile(rb"\xa5Error(?:[\xa1-\xbf]|\xd9|\xda).*|-ERR.*|HTTP/1.1 [345].*", re.DOTALL)

    def __init__(self, descriptor: int) -> None:
        self.descriptor, self.rest = descriptor, b""
        self.poll = select.poll()
        self.poll.register(descriptor, select.POLLIN)

    def read(self, mark: bytes, count: int = 1) -> None:
        """Reads to the end of so many marks."""
        while (found := self.rest.count(mark)) < count:
            count -= found
            kept = self.rest[max(self.rest.rfind(mark) + len(mark) if found else 0, len(self.rest) - len(mark)):]
            require(self.poll.poll(PATIENCE_S * 1000), f"{count} times {mark!r} did not come")
            self.rest = kept + (data := os.read(self.descriptor, 1 << 18))
            require(data, f"the stream has ended before {mark!r}")
            if refusal := self.REFUSAL.search(data):
                raise Failure(f"a request was refused: {refusal[0][:200]!r}")
        self.rest = self.rest.split(mark, count)[-1] if count else self.rest

    def send(self, data: bytes) -> None:
        while data:
            data = data[os.write(self.descriptor, data):]

    def ask(self, requests: Iterator[bytes], mark: bytes, each: int = 1, depth: int = BURST) -> None:
        """The answer to a request has the mark `each` times."""
        while batch := list(itertools.islice(requests, depth)):
            self.send(b"".join(batch))
            self.read(mark, each * len(batch))


@dataclass
class Programs:
    """Each kind of process has the words that start it. One that is absent has the reason instead."""

    words: dict[str, list[str]]
    absent: dict[str, str]

    def of(self, kind: str) -> list[str]:
        if kind in self.absent:
            raise Skip(self.absent[kind])
        if shutil.which(self.words[kind][0]) is None:
            raise Skip(f"{self.words[kind][0]} is missing")
        return self.words[kind]


class Server:
    """Any process with an address, also a node."""

    def __init__(self, lab: "Lab", kind: str, address: str, argv: list[str], variables: dict[str, str]) -> None:
        self.lab, self.kind, self.address, self.name = lab, kind, address, name_of(address)
        self.process: Any = lab.spawn(argv, variables)
        self.control: Stream | None = None

    def cpu(self) -> float:
        """By the process's clock, which includes threads that have ended."""
        return time.clock_gettime(~self.process.pid << 3 | 2)

    def tell(self, operation: str, count: int = 1, number: int | None = None, text: str = "-") -> None:
        self.process.stdin.write(f"{operation} {count} {number or self.lab.size} {text}\n".encode())

    def hear(self) -> int:
        require(select.select([self.process.stdout], [], [], PATIENCE_S)[0], f"{self.kind} does not answer")
        line = os.read(self.process.stdout.fileno(), 100)
        require(line, f"{self.kind} has ended")
        return int(line)

    def order(self, operation: str, count: int = 1, number: int | None = None, text: str = "-") -> int:
        self.tell(operation, count, number, text)
        return self.hear()

    def dial(self, port: int) -> socket.socket:
        """From a new address each time, because an agent limits the rate of each."""
        connection = socket.create_connection((self.address, port), source_address=(next(ADDRESSES), 0))
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return connection

    def connect(self, port: int | None = None) -> Stream:
        """By default in the server's own protocol, which for an agent is RPC."""
        port = port or PORTS.get(self.kind, RPC_PORT)
        stream = Stream(self.lab.enter_context(self.dial(port)).fileno())
        if port == RPC_PORT:
            stream.ask(iter([call("handshake", {"Version": 1})]), b"\xa3Seq")
        if self.kind == "NATS":
            stream.ask(iter([b'CONNECT {"verbose":false}\r\nPING\r\n']), b"PONG")
        return stream

    def call(self, command: str, body: object = None) -> bytes:
        """The bytes of the answer, if that comes at once. An unknown stream is stopped to mark its end."""
        self.control = self.control or self.connect()
        self.control.send(call(command, body) + call("stop", {"Stop": 0}, 99))
        answer = b""
        while b"\xa3Seq\x63" not in answer[-16:]:
            answer += (data := os.read(self.control.descriptor, 1 << 18))
            require(data, f"{self.kind} has closed its RPC connection")
        return answer

    def lists(self, name: str, status: str) -> bool:
        return b"\xa4Name" in self.call("members-filtered", {"Name": name, "Status": status})

    def join(self, other: "Server") -> None:
        if self.kind in NODES:
            self.order("join", text=other.address)
        else:
            self.connect().ask(iter([call("join", {"Existing": [other.address]})]), b"\xa3Num")

    def client(self) -> http.client.HTTPConnection:
        client = http.client.HTTPConnection(self.address, HTTP_PORT)
        client.sock = self.dial(HTTP_PORT)
        client.sock.settimeout(PATIENCE_S)
        return client

    def fetch(self, method: str, path: str, body: Any = None,
              client: http.client.HTTPConnection | None = None) -> tuple[http.client.HTTPResponse, bytes]:
        """Without a client, on a new connection."""
        with contextlib.ExitStack() as stack:
            client = client or stack.enter_context(contextlib.closing(self.client()))
            client.request(method, path if path.startswith("/") else "/v1/" + path,
                           json.dumps(body) if isinstance(body, (dict, list)) else body)
            response = client.getresponse()
            return response, response.read()

    def put_all(self, path: str, bodies: Sequence[object]) -> None:
        def request(body: bytes) -> bytes:
            return b"PUT /v1/%s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s" % (
                path.encode(), len(body), body)
        for first in range(0, len(bodies), 5000):
            requests = (request(json.dumps(body).encode()) for body in bodies[first:first + 5000])
            self.connect(HTTP_PORT).ask(requests, b"HTTP/1.1 200", depth=1 if self.kind == "Consul" else 50)

    def resolver(self) -> socket.socket:
        client = self.lab.enter_context(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
        client.settimeout(PATIENCE_S)
        client.connect((self.address, DNS_PORT))
        return client

    def is_ready(self) -> bool:
        if self.kind in NODES or self.kind == "Redis client":
            return self.hear() == 0
        require(self.process.poll() is None, f"{self.kind} has ended at its start")
        if self.kind in AGENTS:
            is_held_back = any(word.startswith("-retry-join") for word in self.process.args)
            return self.fetch("GET", "bruit/ready")[0].status == 200 or is_held_back
        if self.kind == "Consul":
            return self.name.encode() in self.fetch("GET", "catalog/nodes")[1]
        if self.kind == "dnsmasq":
            self.dial(DNS_PORT).close()
            return True
        if self.kind == "Redis":    # it listens while it loads
            with self.dial(PORTS["Redis"]) as connection:
                connection.sendall(resp(b"PING"))
                return connection.recv(100).startswith(b"+PONG")
        return bool(self.connect())


def name_of(address: str) -> str:
    return "n" + address.replace(".", "-")


class Lab(contextlib.ExitStack):
    """The processes and files of one scene at one size, which end together. `subject` is the one that is timed."""

    def __init__(self, programs: Programs, kind: str, size: int, seed: int) -> None:
        super().__init__()
        self.programs, self.kind, self.size, self.seed = programs, kind, size, seed
        self.folder = Path(self.enter_context(tempfile.TemporaryDirectory(prefix="bruit-bench-")))
        self.subject: Server
        self.others: list[Server] = []
        self.also_timed: list[int] = []     # further processes whose CPU time counts
        self.words: dict[str, str] = {}     # what a scene or a preparation gives to the rows, as $name
        self.turns = itertools.count()

    def mix(self, i: int) -> int:
        return (i * 2654435761 + self.seed) % 2**32

    def key(self, i: int) -> str:
        return f"app/{i % 100:02}/{self.mix(i):08x}"

    def spawn(self, argv: list[str], variables: dict[str, str] | None = None) -> Any:
        """Only a node's errors show, and only its output and a command's are read."""
        is_node = "NODE_KIND" in (variables or {})
        is_read = is_node or variables is None
        process = common.spawn(argv, env={**os.environ, **(variables or {})}, bufsize=0, stdin=subprocess.PIPE,
                               stdout=subprocess.PIPE if is_read else subprocess.DEVNULL,
                               stderr=None if is_node else subprocess.DEVNULL)
        self.callback(common.end, process)
        return process

    def start(self, kind: str, *flags: str, address: str | None = None, variables: dict[str, str] | None = None,
              **settings: str) -> Server:
        """The settings are data_dir, key, mode, and ca with cert and cert_key. The flags are for one kind only."""
        address = address or next(ADDRESSES)
        name, words, variables = name_of(address), self.programs.of(kind), dict(variables or {})
        if kind in NODES or kind == "Redis client":
            argv = [name, address, str(self.seed)]
            variables |= {"NODE_" + key.upper(): value for key, value in {**settings, "kind": kind}.items()}
        else:
            argv = self.arguments(kind, name, address, settings)
        server = Server(self, kind, address, [*words, *argv, *flags], variables)
        wait(server.is_ready, f"{kind} is ready")
        return server

    def arguments(self, kind: str, name: str, address: str, settings: dict[str, str]) -> list[str]:
        if kind == "Consul":
            return ["agent", "-dev", "-node=" + name, "-log-level=err", "-bind=" + address, "-client=" + address,
                    "-hcl", "disable_update_check=true limits{http_max_conns_per_client=0} connect{enabled=false}"]
        if kind == "Redis":
            disk = ["--appendonly", "yes", "--appendfsync", "always"] * ("data_dir" in settings)
            return ["--bind", address, "--dir", str(self.folder), "--save", "", "--protected-mode", "no", *disk]
        if kind == "NATS":
            return ["--addr", address]
        if kind == "dnsmasq":
            return ["-d", "-C", "/dev/null", "--no-resolv", "--no-hosts", "-p", str(DNS_PORT), "--bind-interfaces",
                    "--listen-address=" + address]
        if kind == "nginx":
            folders = "".join(f"{each}_temp_path {self.folder}; "
                              for each in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
            (config := self.folder / "nginx.conf").write_text(
                f"user root; daemon off; master_process off; pid {self.folder}/pid; events {{}} "
                f"http {{ access_log off; {folders}"
                f"keepalive_requests 1000000; server {{ listen {address}:{HTTP_PORT}; return 200 true; }} }}")
            return ["-e", "stderr", "-c", str(config)]
        flags = {"data_dir": "-data-dir=", "key": "-encrypt=", "ca": "-tls-ca-file=", "cert": "-tls-cert-file=",
                 "cert_key": "-tls-key-file=", "mode": "-detector="}
        ours = [f"-http-addr={address}:{HTTP_PORT}", f"-dns-addr={address}:{DNS_PORT}", "-kv-memory=512MiB"]
        return ["agent", "-node=" + name, "-bind=" + address, f"-rpc-addr={address}:{RPC_PORT}",
                *ours * (kind in AGENTS), *["-tls-name={name}.bench.example"] * ("ca" in settings),
                *(flags[key] + value for key, value in settings.items())]
