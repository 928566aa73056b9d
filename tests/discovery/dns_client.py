"""A DNS client and a recursor for tests. They share no code with the agent, and can send broken messages."""
import collections
import contextlib
import io
import ipaddress
import socket
import socketserver
import struct
import threading

from harness import SECONDS, same
from support import PATIENCE, inside

TYPES = {"A": 1, "NS": 2, "CNAME": 5, "SOA": 6, "PTR": 12, "MX": 15, "TXT": 16, "AAAA": 28, "SRV": 33, "OPT": 41,
         "AXFR": 252, "ANY": 255}
TYPE_NAMES = {number: name for name, number in TYPES.items()}
RCODES = {0: "NOERROR", 1: "FORMERR", 2: "SERVFAIL", 3: "NXDOMAIN", 4: "NOTIMP", 5: "REFUSED", 16: "BADVERS"}
FLAGS = {"qr": 0x8000, "aa": 0x400, "tc": 0x200, "rd": 0x100, "ra": 0x80}

Record = collections.namedtuple("Record", "name type klass ttl data")


def encode_name(name):
    return b"".join(bytes([len(label)]) + label for label in name.encode().split(b".") if label) + b"\0"


def make_query(name, kind="A", edns=None, version=0):
    header = struct.pack(">6H", 0x1234, FLAGS["rd"], 1, 0, 0, edns is not None)
    opt = b"" if edns is None else struct.pack(">BHHIH", 0, TYPES["OPT"], edns, version << 16, 0)
    return header + encode_name(name) + struct.pack(">HH", TYPES[kind], 1) + opt


class Message:
    def __init__(self, raw):
        self.raw, self.stream = raw, io.BytesIO(raw)
        self.id, bits, questions, *counts = self.unpack(">6H")
        self.flags = {name for name, bit in FLAGS.items() if bits & bit}
        self.questions = [(self.read_name(), *self.unpack(">HH")) for _ in range(questions)]
        self.answers, self.authorities, rest = ([self.read_record() for _ in range(count)] for count in counts)
        same(self.stream.read(), b"")
        self.additionals = [record for record in rest if record.type != "OPT"]
        self.opt = next((record for record in rest if record.type == "OPT"), None)
        self.rcode = RCODES[bits & 15 | (self.opt.ttl >> 24 << 4 if self.opt else 0)]

    @property
    def data(self):
        return sorted(record.data for record in self.answers)

    def unpack(self, layout):
        return struct.unpack(layout, self.stream.read(struct.calcsize(layout)))

    def read_name(self):
        size, = self.unpack("B")
        if size < 0xc0:
            return self.stream.read(size).decode() + "." + self.read_name() if size else ""
        target, behind = (size & 0x3f) << 8 | self.unpack("B")[0], self.stream.tell()
        self.stream.seek(target)
        name = self.read_name()
        self.stream.seek(behind)
        return name

    def read_record(self):
        name, (kind, klass, ttl, size) = self.read_name(), self.unpack(">HHIH")
        kind, end = TYPE_NAMES[kind], self.stream.tell() + size
        if kind in ("A", "AAAA"):
            data = str(ipaddress.ip_address(self.stream.read(size)))
        elif kind == "SRV":
            data = "%d %d %d %s" % (*self.unpack(">3H"), self.read_name())
        elif kind == "SOA":     # without the serial, which is the time
            data = "%s %s %d %d %d %d" % (self.read_name(), self.read_name(), *self.unpack(">5I")[1:])
        elif kind in ("NS", "CNAME", "PTR"):
            data = self.read_name()
        else:
            data = ""
            while self.stream.tell() < end:
                data += self.stream.read(self.unpack("B")[0]).decode()
        same(self.stream.tell(), end)
        return Record(name, kind, klass, ttl, data)


def connect(address, tcp=False):
    client = socket.socket(socket.AF_INET6 if ":" in address[0] else socket.AF_INET,
                           socket.SOCK_STREAM if tcp else socket.SOCK_DGRAM)
    client.settimeout(SECONDS * PATIENCE)
    client.connect(address)
    return client


def framed(message):
    return struct.pack(">H", len(message)) + message


def read_framed(stream):
    return stream.read(struct.unpack(">H", stream.read(2))[0])


def exchange(address, query, tcp=False):
    with connect(address, tcp) as client:
        client.sendall(framed(query) if tcp else query)
        return Message(read_framed(client.makefile("rb")) if tcp else client.recv(65536))


def resolve(node, name, kind="A", tcp=False, **options):
    with inside(node.namespace):
        return exchange(node.dns_address, make_query(name, kind, **options), tcp)


class Recursor:
    """Answers A with 127.60.0.200; names with "missing" do not exist, and those with "large" have 50 addresses.

    Other behaviours are "silent", "refusing", and "forged", which sends a wrong ID and a wrong question first.
    """

    def __init__(self, lab, host, behaviour="good"):
        self.behaviour, self.names, self.address = behaviour, [], "%s:8653" % host
        socketserver.TCPServer.allow_reuse_address = True
        for server in (socketserver.UDPServer((host, 8653), self.serve_datagram),
                       socketserver.TCPServer((host, 8653), self.serve_connection)):
            lab.kept.append(server)
            threading.Thread(target=server.serve_forever, daemon=True).start()

    def serve_datagram(self, request, client, _):
        for response in self.respond(request[0]):
            request[1].sendto(response, client)

    def serve_connection(self, connection, *_):
        with contextlib.suppress(OSError, struct.error):
            connection.sendall(b"".join(map(framed, self.respond(read_framed(connection.makefile("rb"))))))
            connection.recv(1)

    def respond(self, raw):
        query = Message(raw)
        name, kind, _ = query.questions[0]
        self.names.append(name)
        rcode = 5 if self.behaviour == "refusing" else 3 if "missing" in name else 0
        count = 0 if rcode or kind != TYPES["A"] else 50 if "large" in name else 1

        def response(number, about, first):
            records = (struct.pack(">HHHIH4B", 0xc00c, 1, 1, 300, 4, 127, 60, 0, first + i) for i in range(count))
            return (struct.pack(">6H", number, 0x8180 | rcode, 1, count, 0, 0) + encode_name(about)
                    + struct.pack(">HH", kind, 1) + b"".join(records))
        if self.behaviour == "forged":
            yield response(query.id ^ 1, name, 66)
            yield response(query.id, "other." + name, 66)
        if self.behaviour != "silent":
            yield response(query.id, name, 200)
