"""Real agents for the page, and a thousand members at little cost: one socket that answers the pings for all."""
import contextlib
import socket
import sys
import threading
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[1] / name) for name in ("interop", "discovery")]

from harness import Node, becomes, folder, write_file  # noqa: E402
from support import Lab, msgpack  # noqa: E402
from trust import Pair, settings_for  # noqa: E402

__all__ = ["Crowd", "Node", "Pair", "becomes", "folder", "open_lab", "settings_for", "write_file"]

PING, ACK, ALIVE, DEAD, COMPOUND, CHECKSUM = 0, 2, 4, 5, 7, 12
ZONES = ["frankfurt", "dublin", "virginia", "singapore"]


def open_lab(program):
    return contextlib.closing(Lab({"ours": str(Path(program).resolve()), "real": None}))


class Crowd:
    """The agent `node`, and the members in `names` that it believes to be alive."""

    def __init__(self, lab, size):
        self.node = Node(lab, "node-0", tags={"zone": ZONES[0]},
                         flags=["-profile=wan", "-disable-compression"])
        self.names = [f"node-{i}" for i in range(1, size)]
        self.socket = lab.cleanup.enter_context(socket.socket(type=socket.SOCK_DGRAM))
        self.socket.bind((self.node.address, 0))
        threading.Thread(target=self.answer_pings, daemon=True).start()
        for i, name in enumerate(self.names, 1):
            self.send(ALIVE, Node=name, Incarnation=1, Vsn=bytes([1, 5, 2, 2, 5, 5]),
                      Addr=socket.inet_aton(self.node.address), Port=self.socket.getsockname()[1],
                      Meta=b"\xff" + msgpack.pack({"zone": ZONES[i % len(ZONES)], "rack": f"r{i % 40}"}))
            if i % 100 == 0 or i == size - 1:  # or the agent's socket would overflow
                becomes(lambda: self.node.rpc().call("stats", has_answer=True)["serf"]["members"], str(i + 1))

    def send(self, kind, **fields):
        self.socket.sendto(bytes([kind]) + msgpack.pack(fields), (self.node.address, self.node.port))

    def kill(self, name):
        self.send(DEAD, Node=name, Incarnation=1, From=self.names[-1])

    def answer_pings(self):
        with contextlib.suppress(OSError):
            while packet := self.socket.recv(65536):
                packet = packet[5:] if packet[0] == CHECKSUM else packet
                packet = packet[2 + 2 * packet[1]:] if packet[0] == COMPOUND else packet  # a ping is the first part
                if packet[0] == PING:
                    self.send(ACK, SeqNo=msgpack.unpack(packet, packet.index(b"SeqNo") + 5)[0])
