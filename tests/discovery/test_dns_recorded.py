"""Sends the queries of tests/vectors/consul/dns, and compares each field of the replies with Consul's.

The agents run in a network namespace, where they have the addresses of the recording.
"""
import glob
import json
import os

from dns_client import Message, Record, Recursor, exchange, resolve
from harness import VECTORS, Node, becomes, discovery, same
from support import Failure, enter

SECTIONS = ("answers", "authorities", "additionals")


def recorded(state):
    path, = glob.glob(os.path.join(VECTORS, "dns", state + "-*.json"))
    with open(path, encoding="utf-8") as file:
        return json.load(file)


def as_intended(entry, negative_ttl):
    """Consul's reply with the differences that docs/spec/wire/consul-dns.md lists."""
    reply = Message(bytes.fromhex(entry["answer_hex"]))
    name, kind, domain = reply.questions[0][0], entry["question"].split()[-1], "consul."
    reply.answers = [record for record in reply.answers if record.data != "consul-network-segment="]
    reply.additionals = [record for record in set(reply.additionals)
                         if record.type != "TXT" and record.name not in (name, "files.example.test.")]
    reply.opt = reply.opt or Message(bytes.fromhex(entry["query_hex"])).opt
    reply.answers = [record._replace(ttl=0) if record.type == "CNAME" else record for record in reply.answers]
    if name in ("consul.", "service.consul.", "node.consul.", "dc1.consul."):
        reply.rcode = "NOERROR"
    if name == "consul.service.consul.":
        reply.rcode, reply.answers, reply.additionals = "NXDOMAIN", [], []
    if kind == "TXT" and ".service." in name:
        reply.answers = []
    if kind == "PTR" and reply.rcode == "SERVFAIL":
        reply.rcode, reply.flags, domain = "NXDOMAIN", {"qr", "aa", "rd"}, ".".join(name.split(".")[-3:])
    if kind == "SOA" and entry["agent"] == "gamma":
        reply.authorities = [reply.authorities[0]._replace(data="gamma.node.dc1.consul.")]
        reply.additionals = [reply.additionals[0]._replace(name="gamma.node.dc1.consul.", data="127.60.0.3")]
    if "aa" in reply.flags and not reply.answers and not reply.authorities:
        soa = "ns.%s hostmaster.%s 3600 600 86400 %d" % (domain, domain, negative_ttl)
        reply.authorities = [Record(domain, "SOA", 1, negative_ttl, soa)]
    return reply


def fields(reply):
    return {"id": reply.id, "rcode": reply.rcode, "flags": reply.flags, "questions": reply.questions,
            "edns": reply.opt is not None, **{section: sorted(getattr(reply, section)) for section in SECTIONS}}


def replay_entry(node, entry):
    return exchange(node.dns_address, bytes.fromhex(entry["query_hex"]), entry["transport"] == "tcp")


def compare(nodes, entries):
    """Each comparison is repeated until gossip has arrived."""
    assert entries
    for entry in entries:
        wanted = fields(as_intended(entry, 15 if entry["agent"] == "gamma" else 0))
        try:
            becomes(lambda entry=entry: fields(replay_entry(nodes[entry["agent"]], entry)), wanted, seconds=60)
        except Failure as failure:
            raise Failure("%s/%s: %s" % (entry["state"], entry["name"], failure)) from None


def start_nodes(lab, beta=None, gamma=None):
    nodes = {"alpha": Node(lab, "alpha", dns=True, address="127.60.0.1")}
    for number, (name, config) in enumerate((("beta", beta), ("gamma", gamma)), 1):
        nodes[name] = Node(lab, name, ["-node-meta=rack=r%d" % number], dns=True, config=config,
                           address="127.60.0.%d" % (number + 1), join=nodes["alpha"])
    lab.agree()
    return nodes


@discovery()
def test_dns_2_3_4_5_6_7_9_11_12_16_18_19_26_recorded_story(lab, network):
    enter(network.sides[0])
    nodes = start_nodes(lab)
    alpha, beta, gamma = nodes.values()
    compare(nodes, recorded("01"))

    beta.register("web", ID="web-1", Tags=["v1", "primary"], Address="127.60.0.12", Port=8080,
                  Weights={"Passing": 10, "Warning": 1}, Check={"CheckID": "web", "TTL": "30m", "Status": "passing"})
    beta.register("db", Port=5432)
    beta.put("agent/check/register", {"ID": "node", "Name": "node", "TTL": "30m", "Status": "passing"})
    gamma.register("web", ID="web-2", Tags=["v2"], Port=8081)
    compare(nodes, recorded("03"))

    for change, undo, entries in (
            ("check/fail/web", "check/pass/web", recorded("05")[:2]),
            ("check/warn/web", "check/pass/web", recorded("05")[2:4]),
            ("check/fail/node", "check/pass/node", recorded("05")[4:]),
            ("service/maintenance/web-1?enable=true", "service/maintenance/web-1?enable=false", recorded("06")[:1]),
            ("maintenance?enable=true", "maintenance?enable=false", recorded("06")[1:])):
        beta.put("agent/" + change)
        compare(nodes, entries)
        beta.put("agent/" + undo)
        compare(nodes, recorded("03")[:2])

    gamma.kill()
    compare(nodes, recorded("07"))
    beta.kill()
    alpha.register("web", Address="127.60.5.1")
    compare(nodes, recorded("14"))


def compare_sample(nodes, entry, whole):
    """For a reply with a random part of the records in `whole`. alpha, unlike Consul, sends all answers that fit."""
    node = nodes[entry["agent"]]
    got, wanted = replay_entry(node, entry), as_intended(entry, 0)
    same((got.rcode, got.questions, got.authorities), (wanted.rcode, wanted.questions, []))
    same(got.opt is not None, entry["edns_size"] is not None)
    for section in ("answers", "additionals"):
        known = {record._replace(ttl=wanted.answers[0].ttl) for record in getattr(whole, section)}
        same(set(getattr(got, section)) - known, set())
    if node is nodes["gamma"]:
        same((got.flags, len(got.answers)), (wanted.flags, len(wanted.answers)))
    else:
        assert len(got.answers) >= len(wanted.answers), entry["name"]
        same(got.flags, wanted.flags | ({"tc"} if len(got.answers) < 12 else set()))


@discovery()
def test_dns_4_5_8_10_12_15_17_20_21_24_25_recorded_details(lab, network):
    enter(network.sides[0])
    services = [
        *({"id": "many-%d" % i, "name": "many", "address": "127.60.1.%d" % (i + 1), "port": 9000 + i}
          for i in range(12)),
        *({"id": "same-%d" % i, "name": "same", "port": 9100 + i} for i in range(3)),
        {"name": "outside", "address": "files.example.test", "port": 443},
        {"name": "six", "address": "::1", "port": 1},
        {"name": "inner", "address": "same.service.consul", "port": 1},
        {"name": "three", "address": "127.60.1.31", "port": 1, "tags": ["blue", "a.b", "x_y"]},
        {"name": "weighted", "port": 1, "weights": {"passing": 9, "warning": 2},
         "check": {"ttl": "30m", "status": "warning"}}]
    nodes = start_nodes(lab, beta={"services": services}, gamma={
        "alt_domain": "bruit", "recursors": [Recursor(lab, "127.60.0.53").address],
        "dns_config": {"only_passing": True, "enable_truncate": True, "a_record_limit": 4, "udp_answer_limit": 3,
                       "node_ttl": "30s", "service_ttl": {"same": "5s", "ma*": "7s", "m*": "8s", "*": "10s"},
                       "soa": {"min_ttl": 15}}})
    for node in nodes.values():
        becomes(lambda node=node: len(resolve(node, "many.service.consul", "SRV", tcp=True).answers), 12)
        becomes(lambda node=node: node.instances("weighted"), ["weighted"])
    entries = recorded("13")
    wholes = {entry["question"]: as_intended(entry, 0) for entry in entries if entry["name"].startswith("many-tcp")}
    for entry in entries:
        if entry["question"] in wholes and len(as_intended(entry, 0).answers) < 12:
            compare_sample(nodes, entry, wholes[entry["question"]])
        else:
            compare(nodes, [entry])
