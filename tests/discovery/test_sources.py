"""Without a secret, each listener serves only private sources. Two hosts share a link with several ranges."""
from __future__ import annotations

import contextlib
import http.client
import ipaddress
import json
import os
import re
import socket
import ssl
import struct
import subprocess
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from certificates import Authority
from dns_client import encode_name, framed, make_query, read_framed
from harness import SECONDS, Node, becomes, discovery, folder, same, write_file
from rig import msgpack
from support import PATIENCE, Failure, Network, Skip, enter, inside, until
from trust import PATTERN, Pair

os.environ.pop("BRUIT_OPEN_TO", None)

KEY = "-encrypt=MDEyMzQ1Njc4OWFiY2RlZg=="
TOKEN = "a-token-for-this-test"
OPENED = "192.0.2.0/24,2001:db8:2::/64"


class Link(NamedTuple):
    """Our address, and that of the other host."""
    ours: str
    theirs: str


PRIVATE = [Link("10.81.1.1", "10.81.1.9"), Link("100.64.0.1", "100.64.0.9"), Link("fd00::1", "fd00::9")]
# Serf's choice of an address takes 2002::/16 for private.
PUBLIC = [Link("203.0.113.1", "203.0.113.9"), Link("2001:db8:1::1", "2001:db8:1::9"),
          Link("2002:c000::1", "2002:c000::9")]
IN_OPENED = [Link("192.0.2.1", "192.0.2.9"), Link("2001:db8:2::1", "2001:db8:2::9")]


class Hosts:
    def __init__(self) -> None:
        network = Network()
        self.ours, self.theirs = network.sides[0], network.router
        for link in PRIVATE + PUBLIC + IN_OPENED:
            for namespace, address, device in (self.ours, link.ours, "net"), (self.theirs, link.theirs, "side1"):
                try:
                    network.ip(namespace, f"addr add {address}{'/64 nodad' if ':' in address else '/24'} dev {device}")
                except subprocess.CalledProcessError as error:
                    raise Skip(f"no address {address}: {error.stderr}") from error
        network.ip(self.theirs, "link set lo up")


def dial(link: Link, port: int, kind: int = socket.SOCK_STREAM) -> socket.socket:
    client = socket.socket(socket.AF_INET6 if ":" in link.ours else socket.AF_INET, kind)
    client.settimeout(SECONDS * PATIENCE)
    client.bind((link.theirs, 0))
    client.connect((link.ours, port))
    return client


def served_or(refusal: bytes, is_served: bool) -> bool:
    """A refusal must name the setting that opens a range."""
    if not is_served and b"-open-to or BRUIT_OPEN_TO" not in refusal:
        raise Failure(f"a refusal without the ways out: {refusal!r:.400}")
    return is_served


def is_answered(ask: Callable[[Link], socket.socket], link: Link) -> bool:
    """For a listener that refuses in silence. It reads in order, so it has judged `link` when it answers the next."""
    with ask(link) as client, ask(PRIVATE[2 if ":" in link.ours else 0]) as later:
        later.recv(9000)
        if link in PUBLIC:
            client.setblocking(False)
        with contextlib.suppress(BlockingIOError):
            return bool(client.recv(9000))
    return False


PING = b"\0" + msgpack.pack({"SeqNo": 7, "Node": "alpha"})


def gossip_udp(link: Link) -> bool:
    def ping(over: Link) -> socket.socket:
        client = dial(over, 7946, socket.SOCK_DGRAM)
        client.send(PING)
        return client
    return is_answered(ping, link)


def gossip_tcp(link: Link) -> bool:
    with dial(link, 7946) as client:
        client.sendall(PING)
        answer = client.recv(9000)
    return served_or(answer, b"SeqNo" in answer)


def mdns(link: Link) -> bool | None:
    """Over IPv6 it answers only link-local addresses, with or without a secret."""
    def ask(over: Link) -> socket.socket:
        client = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        client.settimeout(SECONDS * PATIENCE)
        client.bind((over.theirs, 0))
        client.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, socket.inet_aton(over.theirs))
        question = encode_name("_serf_demo._tcp.local") + struct.pack(">HH", 12, 1)
        client.sendto(struct.pack(">6H", 1, 0, 1, 0, 0, 0) + question, ("224.0.0.251", 5353))
        return client
    return None if ":" in link.ours else is_answered(ask, link)


def rpc(link: Link) -> bool:
    with dial(link, 7373) as client:
        client.sendall(msgpack.pack({"Command": "handshake", "Seq": 1}) + msgpack.pack({"Version": 1}))
        answer = client.recv(9000)
    return served_or(answer, not msgpack.unpack(answer)[0]["Error"])


def get(client: socket.socket, path: str) -> bool:
    connection = http.client.HTTPConnection("localhost")
    connection.sock = client
    with contextlib.closing(connection):
        connection.request("GET", path, headers={"X-Consul-Token": TOKEN})
        answer = connection.getresponse()
        return served_or(answer.read(), answer.status == 200)


def plain_http(link: Link) -> bool:
    is_served = get(dial(link, 8500), "/v1/catalog/nodes")
    same(get(dial(link, 8500), "/ui/"), is_served)  # the page needs no token, but has the rule
    return is_served


def https(link: Link) -> bool:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return get(context.wrap_socket(dial(link, 8501)), "/v1/catalog/nodes")


QUERY = make_query("alpha.node.consul", edns=1232)


def has_address(answer: bytes) -> bool:
    rcode, answers = answer[3] & 15, struct.unpack_from(">H", answer, 6)[0]
    if (rcode, answers) not in [(0, 1), (5, 0)]:
        raise Failure(f"neither an address nor REFUSED: {answer!r}")
    return served_or(answer, answers == 1)


def dns_udp(link: Link) -> bool:
    with dial(link, 8600, socket.SOCK_DGRAM) as client:
        client.send(QUERY)
        return has_address(client.recv(9000))


def dns_tcp(link: Link) -> bool:
    with dial(link, 8600) as client, client.makefile("rb") as stream:
        client.sendall(framed(QUERY))
        return has_address(read_framed(stream))


class Listener(NamedTuple):
    protocol: str
    port: int
    flag: str
    serves: Callable[[Link], bool | None]


LISTENERS = [Listener("udp", 7946, "-bind", gossip_udp), Listener("tcp", 7946, "-bind", gossip_tcp),
             Listener("udp", 5353, "-discover", mdns), Listener("tcp", 7373, "-rpc-addr", rpc),
             Listener("tcp", 8500, "-http-addr", plain_http), Listener("tcp", 8501, "-https-addr", https),
             Listener("udp", 8600, "-dns-addr", dns_udp), Listener("tcp", 8600, "-dns-addr", dns_tcp)]
# The flags with an address at which the agent does not listen.
DIALLED = {"-statsd-addr", "-statsite-addr"}


def start_with_all_listeners(lab: Any, hosts: Hosts, *flags: str) -> Any:
    """Each listener is on all addresses, so the agent sees IPv4 in its mapped form."""
    certificate, key = Authority(lab).issue("alpha")
    agent = lab.agent("ours", name="alpha", tags={}, address="10.81.1.1", namespace=hosts.ours, bind="0.0.0.0", flags=[
        "-advertise=10.81.1.1", "-rpc-addr=:7373", "-http-addr=0.0.0.0:8500", "-https-addr=0.0.0.0:8501",
        "-dns-addr=0.0.0.0:8600", "-https-cert-file=" + certificate, "-https-key-file=" + key, "-discover=demo",
        "-mdns-iface=net", "-disable-compression", *flags])
    return agent


def served(namespace: int, links: list[Link], listeners: list[Listener]) -> set[bool]:
    """Fails unless all listeners treat all links alike."""
    with inside(namespace):
        results = {(each.serves.__name__, link.theirs): each.serves(link) for each in listeners for link in links}
    verdicts = {result for result in results.values() if result is not None}
    if len(verdicts) != 1:
        raise Failure(f"the listeners differ: {results}")
    return verdicts


def listening_sockets(pid: int) -> Iterator[tuple[str, int]]:
    for protocol, state in ("tcp", "0A"), ("tcp6", "0A"), ("udp", "07"), ("udp6", "07"):
        with open(f"/proc/{pid}/net/{protocol}", encoding="ascii") as table:
            rows = [line.split() for line in table][1:]
        yield from ((protocol[:3], int(row[1].split(":")[1], 16)) for row in rows if row[3] == state)


@discovery()
def test_each_listener_serves_only_private_and_opened_sources(lab: Any) -> None:
    hosts = Hosts()
    agent = start_with_all_listeners(lab, hosts, "-http-open", "-open-to=" + OPENED)
    same(served(hosts.theirs, PRIVATE + IN_OPENED, LISTENERS), {True})
    same(served(hosts.theirs, PUBLIC, LISTENERS), {False})
    own = [Link(link.ours, link.ours) for link in PUBLIC]
    same(served(hosts.ours, own, [each for each in LISTENERS if each.serves not in (gossip_udp, mdns)]), {True})

    # A new listener shows as a socket or as a flag. mDNS asks from two ports that the kernel chooses.
    sockets = {each for each in listening_sockets(agent.process.pid) if each[0] == "tcp" or each[1] < 32768}
    same(sockets, {(each.protocol, each.port) for each in LISTENERS})
    flags = set(re.findall(r"^ +(-[a-z-]+-addr)\b", "".join(lab.command("ours", "agent", "-help")[1:]), re.MULTILINE))
    same(flags - DIALLED, {each.flag for each in LISTENERS if each.flag.endswith("-addr")})

    for safe_way in "gossip key", "token_file or rpc_auth", "tokens with token_file", "from a private network":
        becomes(lambda way=safe_way: len(agent.log_since(0, f"WARN.*Refused the address .*{way}.*-open-to")), 1)
    report = json.loads(lab.command("ours", "doctor", "-format=json", namespace=hosts.ours)[1])
    finding, = (each for each in report["findings"] if each["id"] == "public-source")
    for listener in "gossip (203.0.113.9)", "RPC", "HTTP", "DNS":
        same(listener in finding["who"], True)


@discovery()
def test_a_token_opens_its_listeners_and_no_other(lab: Any) -> None:
    hosts = Hosts()
    start_with_all_listeners(lab, hosts, "-token-file=" + write_file(lab, "tokens", f"write {TOKEN}\n"))
    with_tokens = [each for each in LISTENERS if each.serves in (rpc, plain_http, https)]
    same(served(hosts.theirs, PUBLIC, with_tokens), {True})
    same(served(hosts.theirs, PUBLIC, [each for each in LISTENERS if each not in with_tokens]), {False})


def certificate_flags(authority: Pair, name: str, mode: str) -> list[str]:
    pair = authority.issue(name)
    return ["-tls-ca-file=" + authority.certificate, "-tls-cert-file=" + pair.certificate, "-tls-key-file=" + pair.key,
            "-tls-name=" + PATTERN, "-tls-mode=" + mode]


@discovery({"key": {"secret": "key"}, "certificates": {"secret": "require"}})
def test_members_with_a_secret_meet_at_public_addresses(lab: Any, secret: str) -> None:
    hosts, authority = Hosts(), Pair(lab)
    nodes: list[Node] = []
    for name, namespace, address in zip(("alpha", "beta"), (hosts.ours, hosts.theirs), PUBLIC[0], strict=True):
        flags = [KEY] if secret == "key" else certificate_flags(authority, name, secret)
        nodes.append(Node(lab, name, flags, dns=True, address=address, namespace=namespace,
                          join=next(iter(nodes), None)))
    lab.meet()
    same(served(hosts.theirs, PUBLIC[:1], [each for each in LISTENERS if each.serves in (rpc, dns_udp)]), {False})


def start_briefly(lab: Any, namespace: int, *words: str, **variables: str) -> tuple[int | None, str]:
    """The exit code and output of an agent; None if it runs."""
    with subprocess.Popen([lab.binaries["ours"], *words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          env={**os.environ, **variables}, preexec_fn=lambda: enter(namespace)) as process:
        lines = []
        for line in process.stdout or ():
            lines.append(line)
            if "agent running" in line:
                process.kill()
                return None, "".join(lines)
        return process.wait(), "".join(lines)


@discovery({"bruit": {"agent": ["agent"]}, "consul": {"agent": ["consul", "agent"]}})
def test_no_agent_advertises_a_public_address_without_a_secret(lab: Any, agent: list[str]) -> None:
    hosts = Hosts()
    agent = [*agent, "-data-dir=" + folder(lab)]
    for flags in ["-bind=203.0.113.1"], ["-advertise=198.51.100.7"], ["-bind=203.0.113.1", "-open-to=" + OPENED]:
        code, said = start_briefly(lab, hosts.ours, *agent, *flags)
        same((code, bool(re.search("is a public address.* gossip key.*-open-to", said))), (1, True))
    code, said = start_briefly(lab, hosts.ours, *agent, BRUIT_OPEN_TO="everybody")
    same((code, "BRUIT_OPEN_TO has 'everybody'" in said), (1, True))
    same(start_briefly(lab, hosts.ours, *agent, "-bind=192.0.2.1", "-open-to=" + OPENED)[0], None)
    same(start_briefly(lab, hosts.ours, *agent, "-bind=203.0.113.1", BRUIT_OPEN_TO="0.0.0.0/0,::/0")[0], None)


@discovery()
def test_tls_that_admits_plain_members_is_no_secret(lab: Any) -> None:
    flags = certificate_flags(Pair(lab), "alpha", "send")
    code, said = start_briefly(lab, Hosts().ours, "agent", "-node=alpha", "-bind=203.0.113.1", *flags)
    same((code, "is a public address" in said), (1, True))


@discovery()
def test_a_join_says_on_either_side_why_a_public_address_is_refused(lab: Any) -> None:
    hosts = Hosts()
    ours = lab.agent("ours", name="alpha", address="10.81.1.1", bind="0.0.0.0", namespace=hosts.ours,
                     flags=["-advertise=10.81.1.1"])
    theirs = lab.agent("ours", name="beta", address="203.0.113.9", namespace=hosts.theirs,
                       flags=["-open-to=0.0.0.0/0"])
    for agent, seed in (theirs, "203.0.113.1"), (ours, "203.0.113.9"):
        code, *said = lab.command("ours", "join", "-rpc-addr=" + agent.rpc_text, seed, namespace=agent.namespace)
        same((code, bool(re.search("only with private addresses.* gossip key.*-open-to", "".join(said)))), (1, True))
    same((list(ours.members()), list(theirs.members())), (["alpha"], ["beta"]))
    same(theirs.log_since(0, "Stream connection from"), [])


@discovery()
def test_an_address_that_the_host_gains_counts_as_its_own(lab: Any) -> None:
    hosts = Hosts()
    start_with_all_listeners(lab, hosts, "-http-open")
    same(served(hosts.theirs, PUBLIC[:1], LISTENERS[3:4]), {False})
    address = str(ipaddress.ip_address(PUBLIC[0].ours) + 1)
    Network.ip(hosts.ours, f"addr add {address}/32 dev net")
    until(lambda: served(hosts.ours, [Link(address, address)], LISTENERS[3:4]) == {True}, SECONDS, "it is served")
