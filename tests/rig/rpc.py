"""A client of Serf's RPC protocol, version 1, which bruit's agent speaks too."""
import ipaddress
import socket
from collections.abc import Callable
from typing import Any

from . import msgpack
from .linux import inside
from .waiting import PATIENCE, Failure


class RpcError(Exception):
    """The agent answered with an error text."""


class Rpc:
    """One blocking connection to an agent's RPC port."""

    def __init__(self, address: tuple[str, int], namespace: int | None = None, timeout: float | None = 15.0) -> None:
        with inside(namespace):
            self.socket = socket.create_connection(address, timeout and timeout * PATIENCE)
        self.buffer = b""
        self.sequence = 0
        self.call("handshake", {"Version": 1})

    def send(self, command: str, body: object = None) -> int:
        self.sequence += 1
        request = msgpack.pack({"Command": command, "Seq": self.sequence})
        self.socket.sendall(request + (msgpack.pack(body) if body is not None else b""))
        return self.sequence

    def read(self) -> Any:
        while True:
            try:
                value, used = msgpack.unpack(self.buffer)
                self.buffer = self.buffer[used:]
                return value
            except msgpack.Incomplete:
                data = self.socket.recv(65536)
                if not data:
                    raise ConnectionError("the agent closed the RPC connection") from None
                self.buffer += data

    def call(self, command: str, body: object = None, has_answer: bool = False) -> Any:
        sequence = self.send(command, body)
        header = self.read()
        if header.get("Seq") != sequence:
            raise Failure(f"{command} was answered with sequence {header!r}, not {sequence}")
        if header["Error"] and not command.endswith(("-key", "-keys")):  # theirs have a body even then
            raise RpcError(header["Error"])
        answer = self.read() if has_answer else None
        if header["Error"]:
            raise RpcError(header["Error"])
        return answer

    def follow(self, kinds: str, take: Callable[[Any], None]) -> None:
        """Starts a stream of events; take(header) gets what comes at once. An agent of Serf's answers first and listens
        then: it does when it has answered another command, here one that stops nothing."""
        self.call("stream", {"Type": kinds})
        mark = self.send("stop", {"Stop": 0})
        header = self.read()
        while header["Seq"] != mark:
            take(header)
            header = self.read()

    def close(self) -> None:
        self.socket.close()


class Member:
    """One row of an agent's member list."""

    def __init__(self, row: dict[str, Any]) -> None:
        self.name: str = row["Name"]
        self.status: str = row["Status"]
        self.tags = row["Tags"] or {}
        self.port = row["Port"]
        self.address_bytes = row["Addr"]
        self.address = plain_address(row["Addr"])
        self.memberlist_versions = row["ProtocolMin"], row["ProtocolMax"], row["ProtocolCur"]
        self.serf_versions = row["DelegateMin"], row["DelegateMax"], row["DelegateCur"]


def plain_address(raw: bytes) -> str:
    """IPv4 travels in 4 bytes or, from agents bound to 0.0.0.0, in the 16-byte mapped form: both are one address."""
    if len(raw) not in (4, 16):
        raise Failure(f"an address of {len(raw)} bytes in a member list: {raw!r}")
    address = ipaddress.ip_address(raw)
    return str(getattr(address, "ipv4_mapped", None) or address)
