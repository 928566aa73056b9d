"""The DNS server, where no recording shows the answer: transports, limits, broken queries and recursors."""
import collections
import ipaddress
import json
import signal
import socket

from dns_client import Message, Recursor, connect, exchange, framed, make_query, read_framed, resolve
from harness import Node, becomes, discovery, same, write_file
from support import enter

WEB = "web.service.consul"


def node_with_instances(lab, count, **options):
    services = [{"id": "web-%d" % i, "name": "web", "address": "127.64.%d.%d" % divmod(i + 1, 256), "port": 80}
                for i in range(count)]
    node = Node(lab, dns=True, config={"services": services}, **options)
    becomes(lambda: len(resolve(node, WEB, tcp=True).answers), count)
    return node


@discovery()
def test_dns_1_one_connection_carries_many_queries(lab):
    node = node_with_instances(lab, 1)
    same(resolve(node, WEB).data, ["127.64.0.1"])
    with connect(node.dns_address, tcp=True) as client:
        stream = client.makefile("rb")
        client.sendall(framed(make_query(WEB)) + framed(make_query("alpha.node.consul")))
        same([Message(read_framed(stream)).data for _ in range(2)], [["127.64.0.1"], [node.address]])
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for byte in framed(make_query(WEB)):
            client.sendall(bytes([byte]))
            resolve(node, WEB)      # lets the agent read each byte by itself
        client.shutdown(socket.SHUT_WR)
        same(Message(read_framed(stream)).data, ["127.64.0.1"])


@discovery()
def test_dns_1_21_wildcard_address_and_public_clients(lab, network):
    network.ip(network.sides[0], "addr add 11.0.0.1/32 dev lo")
    enter(network.sides[0])
    services = [{"id": str(port), "name": "web", "port": port} for port in range(1, 150)]
    node = Node(lab, flags=["-dns-addr=0.0.0.0:53", "-recursor=127.0.0.7"], config={"services": services})
    query = make_query(WEB, "SRV", edns=8192)
    becomes(lambda: len(exchange(("127.0.0.9", 53), query).answers), 149)   # a connected socket checks the source
    public = exchange(("11.0.0.1", 53), query)
    assert 4000 < len(public.raw) <= 4096 and "tc" in public.flags
    becomes(lambda: len(node.log_since(0, "Ignoring the recursor 127.0.0.7")), 1)


@discovery({"dc1": {"datacenter": "dc1"}, "dc": {"datacenter": "dc"}})
def test_dns_6_the_datacenter_may_have_its_label(lab, datacenter):
    node = Node(lab, dns=True, flags=["-datacenter=" + datacenter])
    node.register("web", Port=80)
    for name in ("web.service.%s.dc", "web.service.%s.DC", "web.service.%s", "alpha.node.%s.dc"):
        same((name, resolve(node, name % datacenter + ".consul").data), (name, [node.address]))
    same(len(resolve(node, f"_web._tcp.{datacenter}.dc.consul", "SRV").answers), 1)
    for above in ("dc", f"{datacenter}.dc", f"service.{datacenter}.dc"):    # RFC 8020
        same((above, resolve(node, above + ".consul").rcode), (above, "NOERROR"))
    for name in ("web.service.other.dc", f"web.service.x{datacenter}.dc", f"web.service.{datacenter}.peer"):
        same((name, resolve(node, name + ".consul").rcode), (name, "NXDOMAIN"))


@discovery({"dots": {"name": "db1.rack.Service"}, "unfit": {"name": "my node " + "x" * 70}})
def test_dns_8_9_each_srv_target_resolves(lab, name):
    node = Node(lab, name, ["-domain=corp.internal.", "-alt-domain=internal", "-datacenter=east"], dns=True)
    node.register("db", Address="127.64.0.7")
    for port, address in enumerate(("", "127.64.0.1", "fd00::1", "db.service.internal"), 1):
        node.register("web", ID=str(port), Port=port, Address=address)
    reply = resolve(node, "web.service.east.corp.internal", "SRV", edns=1232)
    targets = [data.split()[3] for data in reply.data]
    own = name + ".node" if " " not in name else socket.inet_aton(node.address).hex() + ".addr"
    same(targets[0], own + ".east.corp.internal.")
    wanted = [node.address, "127.64.0.1", "fd00::1", "127.64.0.7"]
    same([resolve(node, target, "ANY").data for target in targets], [[address] for address in wanted])
    same({record.name: record.data for record in reply.additionals}, dict(zip(targets, wanted, strict=True)))
    same(resolve(node, WEB).rcode, "REFUSED")


@discovery()
def test_dns_8_members_whose_names_differ_only_in_case(lab):
    first = Node(lab, "host", dns=True)
    nodes = [first, Node(lab, "HOST", join=first)]
    for port, node in enumerate(nodes, 1):
        node.register("web", Port=port)
    becomes(lambda: len(resolve(first, WEB, "SRV").answers), 2)
    same([resolve(first, data.split()[3].lower()).data for data in resolve(first, WEB, "SRV").data],
         [[node.address] for node in nodes])


@discovery()
def test_dns_9_10_11_addresses_and_metadata(lab):
    node = Node(lab, dns=True, config={"node_meta": {"long": '"\n' * 200, "rfc1035-a": "plain"}})
    same(resolve(node, "alpha.node.consul", "TXT", tcp=True).data, ["long=" + '"\n' * 200, "plain"])
    same(resolve(node, "7F40000A.addr.consul").data, ["127.64.0.10"])
    for digits in ("7f40000", "7f40000a0", "7f40000g", "f" * 63, "7f40.000a"):
        reply = resolve(node, digits + ".addr.consul", "ANY")
        same((reply.rcode, reply.data), ("NOERROR", []))
    node.register("six", Address="fd00::a1")
    same(resolve(node, ipaddress.ip_address("fd00::a1").reverse_pointer, "PTR").data, ["six.service.dc1.consul."])
    for name in ("1.127.in-addr.arpa", "1.2.3.999.in-addr.arpa", "g.ip6.arpa"):
        same(resolve(node, name, "PTR").rcode, "NXDOMAIN")
    same(resolve(node, "six.service\0x.consul", "AAAA").rcode, "NXDOMAIN")


@discovery()
def test_dns_13_a_recovered_instance_is_in_the_next_answer(lab):
    node = Node(lab, dns=True)
    node.register("web", Check={"TTL": "30m"})
    for _ in range(3):
        same(resolve(node, WEB).rcode, "NXDOMAIN")
        node.put("agent/check/pass/service:web")
        same(resolve(node, WEB).data, [node.address])
        node.put("agent/check/fail/service:web")


@discovery()
def test_dns_14_each_order_is_equally_likely(lab):
    node = node_with_instances(lab, 3)
    for kind in ("A", "SRV"):
        orders = collections.Counter(tuple(resolve(node, WEB, kind).answers) for _ in range(900))
        assert len(orders) == 6 and all(80 < count < 220 for count in orders.values()), orders     # 150, +- 6 sigma


@discovery()
def test_dns_15_a_reload_changes_the_ttl(lab):
    path = write_file(lab, "dns.json", {})
    node = node_with_instances(lab, 1, flags=["-config-file=" + path])
    same(resolve(node, WEB).answers[0].ttl, 0)
    with open(path, "w", encoding="utf-8") as file:
        json.dump({"dns_config": {"service_ttl": {"WEB": "1m", "web*": "2m", "we": "3m"}}}, file)
    node.process.send_signal(signal.SIGHUP)
    becomes(lambda: resolve(node, WEB).answers[0].ttl, 60)


@discovery()
def test_dns_20_21_replies_fill_the_size_and_say_when_they_are_cut(lab):
    node = node_with_instances(lab, 40)
    whole = 36 + 40 * 16 + 11
    for edns, count in ((None, 29), (0, 29), (whole - 1, 39), (whole, 40), (65535, 40)):
        reply = resolve(node, WEB, edns=edns)
        same((len(set(reply.data)), "tc" in reply.flags, reply.opt is None), (count, count < 40, edns is None))
        assert len(reply.raw) <= max(edns or 0, 512)
    reply = resolve(node, WEB, "SRV", edns=2000)
    assert len(reply.answers) == 40 and 0 < len(reply.additionals) < 40 and "tc" not in reply.flags
    reply = resolve(node, WEB, edns=1232, version=1)
    same((reply.rcode, reply.answers, reply.opt.ttl >> 16 & 255), ("BADVERS", [], 0))


@discovery()
def test_dns_22_a_thousand_instances(lab):
    node = node_with_instances(lab, 1000, flags=["-alt-domain=" + "x" * 60])
    reply = resolve(node, WEB, "SRV", tcp=True)
    same((len(set(reply.data)), "tc" in reply.flags), (1000, False))
    assert len(reply.additionals) > 500     # beyond the 16 KiB that a pointer reaches
    for record in reply.additionals:
        same(record.name, socket.inet_aton(record.data).hex() + ".addr.dc1.consul.")
    reply = resolve(node, "web.service." + "x" * 60, "SRV", tcp=True)
    assert len(reply.raw) > 65400 and "tc" in reply.flags
    with connect(node.dns_address, tcp=True) as slow:   # asks for more than the sockets hold, and reads late
        slow.sendall(framed(make_query(WEB, "SRV")) * 100)
        for _ in range(200):
            same(resolve(node, "alpha.node.consul").data, [node.address])
        stream = slow.makefile("rb")
        same({read_framed(stream)[:8] for _ in range(100)}, {bytes.fromhex("12348500000103e8")})


@discovery()
def test_dns_23_broken_queries_get_a_bare_header_or_nothing(lab):
    node = node_with_instances(lab, 1)
    good, edns = make_query(WEB), make_query(WEB, edns=1232)
    broken = [good[:4] + bytes(8), good[:5] + b"\2" + good[6:] + good[12:], good[:12] + b"\xc0\x0c\0\1\0\1",
              good[:12] + b"\1a\xc0\x0c\0\1\0\1", good + b"\0", make_query("a." * 130),
              edns[:11] + b"\2" + edns[12:] + edns[-11:], *(good[:size] for size in range(12, len(good)))]
    for tcp in (False, True):
        for query, rcode in [(query, "FORMERR") for query in broken] + [(good[:2] + b"\x28" + good[3:], "NOTIMP")]:
            reply = exchange(node.dns_address, query, tcp)
            same((reply.id, reply.rcode, len(reply.raw)), (0x1234, rcode, 12))
    same(exchange(node.dns_address, good + bytes(9000)).rcode, "FORMERR")
    same(resolve(node, "consul", "AXFR", tcp=True).rcode, "NOTIMP")
    for ignored in (b"", good[:11], b"\0\0\x81" + good[3:]):
        with connect(node.dns_address) as client:
            client.send(ignored)
            client.send(good)
            reply = Message(client.recv(512))
            same((reply.id, reply.rcode), (0x1234, "NOERROR"))
        with connect(node.dns_address, tcp=True) as client:
            client.sendall(framed(ignored))
            same(client.recv(1), b"")


@discovery()
def test_dns_23_idle_connections_make_room_and_end(lab):
    node = node_with_instances(lab, 1)
    idle = [connect(node.dns_address, tcp=True) for _ in range(300)]
    same(resolve(node, WEB, tcp=True).data, ["127.64.0.1"])
    idle[0].settimeout(5)   # less than the idle time
    same((idle[0].recv(1), idle[-1].recv(1)), (b"", b""))


@discovery()
def test_dns_24_host_names_and_their_loops(lab):
    node = Node(lab, dns=True)
    node.register("a", Address="b.service.consul")
    node.register("b", Address="A.service.consul.")
    same([(record.name, record.type, record.data) for record in resolve(node, "a.service.consul").answers],
         [("a.service.consul.", "CNAME", "b.service.consul."), ("b.service.consul.", "CNAME", "A.service.consul.")])
    same(resolve(node, "a.service.consul", "SRV").additionals, [])
    node.register("a", ID="a-2", Address="127.64.0.1")
    for _ in range(20):
        same([resolve(node, "a.service.consul", kind).data for kind in ("A", "AAAA")], [["127.64.0.1"], []])


@discovery()
def test_dns_24_a_service_whose_address_is_its_own_name(lab):
    node = Node(lab, dns=True)
    node.register("vault", Address="vault.service.consul", Port=8200, Tags=["active"])
    same(resolve(node, "vault.service.consul").data, [node.address])
    same(resolve(node, "vault.service.consul", "SRV").data, ["1 1 8200 alpha.node.dc1.consul."])
    same(resolve(node, "active.vault.service.consul").data, [node.address, "vault.service.consul."])


@discovery()
def test_dns_25_recursors_are_tried_in_turn(lab):
    recursors = [Recursor(lab, lab.block.address(10 + i), behaviour)
                 for i, behaviour in enumerate(("silent", "refusing", "forged"))]
    itself, nobody = "%s:8600" % lab.block.address(0), "%s:8653" % lab.block.address(20)
    node = Node(lab, dns=True, config={"recursors": [itself, nobody, *(each.address for each in recursors)],
                                       "dns_config": {"recursor_timeout": "1s"}})
    for tcp in (False, True):
        reply = resolve(node, "www.example.test", tcp=tcp)
        same((reply.id, reply.data, reply.flags), (0x1234, ["127.60.0.200"], {"qr", "rd", "ra"}))
    same([each.names for each in recursors], [["www.example.test."] * 2] * 3)

    recursors[0].behaviour = "refusing"
    assert "tc" in resolve(node, "large.example.test").flags
    same(len(resolve(node, "large.example.test", tcp=True).answers), 50)
    for i in range(5):
        node.register("web", ID=str(i), Address="host%d.example.test" % i)
    for _ in range(10):
        same([record.type for record in resolve(node, WEB).answers], ["CNAME", "A"])

    recursors[2].behaviour = "refusing"
    same(resolve(node, "www.example.test").rcode, "SERVFAIL")
    same([record.type for record in resolve(node, WEB).answers], ["CNAME"])


@discovery()
def test_dns_25_waiting_queries_are_bounded_and_delay_nothing(lab):
    silent = Recursor(lab, lab.block.address(10), "silent")
    node = Node(lab, dns=True, config={"recursors": [silent.address], "dns_config": {"recursor_timeout": "10m"}})
    with connect(node.dns_address) as udp, connect(node.dns_address, tcp=True) as tcp:
        tcp.sendall(framed(make_query("example.test")))
        becomes(lambda: len(silent.names), 1)
        for _ in range(255):
            udp.send(make_query("example.test"))
            same(resolve(node, "alpha.node.consul").data, [node.address])
        same(resolve(node, "example.test").rcode, "SERVFAIL")
        same(node.leave("signal"), 0)


@discovery()
def test_wrong_dns_settings_are_explained(lab):
    host = lab.block.address(0)
    with socket.create_server((host, 8601)):
        for flag, words in (("-dns-addr=%s:8601" % host, "address already in use"), ("-domain=a..b", "a..b"),
                            ("-recursor=dns.example.test", "IP address"), ("-datacenter=a.b", "datacenter")):
            code, out, error = lab.command("ours", "agent", "-bind=" + host, "-rpc-addr=%s:7373" % host,
                                           "-dns-addr=%s:8601" % host, flag)
            assert code == 1 and words in out + error, (flag, code, out, error)


@discovery()
def test_names_above_services_aliases_and_both_families(lab):
    second = lab.block.address(9)
    node = Node(lab, dns=True, config={"dns_config": {"service_ttl": {"*": "10s"}}},
                flags=["-dns-addr=%s:8600" % second, "-http-addr=%s:8500" % second])
    node.register("web", Address="127.64.0.1", Tags=["a.b"], TaggedAddresses={"lan_ipv6": {"Address": "::1"}})
    node.register("lost", Address="nobody.node.consul")
    same([len(resolve(node, WEB, kind).answers) for kind in ("A", "AAAA")], [1, 1])
    for name in ("", "service.", "dc1.", "node.dc1.", "_tcp.service.", "_web._tcp.", "b.web.service."):
        same((name, resolve(node, name + "consul").rcode), (name, "NOERROR"))
    lost = resolve(node, "lost.service.consul")
    same((lost.rcode, lost.answers[0].ttl), ("NXDOMAIN", 0))
    node.dns_address, node.http_address = (second, 8600), (second, 8500)
    same((resolve(node, WEB).data, node.instances("web")), (["127.64.0.1"], ["web"]))


@discovery()
def test_record_limits_make_a_sample_of_a_large_service(lab):
    services = [{"name": "web", "id": "web-%d" % i, "address": "127.60.2.%d" % i, "port": 80} for i in range(1, 9)]
    limits = {"a_record_limit": 2, "srv_record_limit": 3}
    node = Node(lab, dns=True, config={"services": services, "dns_config": limits})
    becomes(lambda: len(node.instances("web")), 8)
    replies = [resolve(node, "web.service.consul", kind, tcp=True) for kind in ("A", "SRV")]
    same([(len(reply.answers), "tc" in reply.flags) for reply in replies], [(2, False), (3, False)])
