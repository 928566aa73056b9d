"""Rows about members: lists, joins and leaves, tags, keys and certificates, sharding and aggregates."""
import base64
import contextlib
import os
import random
import socket
import subprocess
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Any

from rig.msgpack import pack

from .acts import (FILLER, Act, Row, Scene, Work, after, beside, command, driven, each, event_stream, first, http, in_c,
                   libraries, node, reading, rpc, rpc_stream, serf, shared_by)
from .lab import ADDRESSES, GOSSIP_PORT, NODES, RPC_PORT, Lab, Server, Stream, name_of, require, wait

SILENT_PORT = 7999
VERSIONS = bytes([1, 5, 2, 2, 5, 4])    # of Serf's protocols
ALONE = 0, 2    # the exit codes of `revoke`, which warns if no other member has confirmed
OLD_KEY, NEW_KEY = (base64.b64encode(text.encode()).decode() for text in (FILLER[1:33], FILLER[:32]))


def made_up(lab: Lab) -> None:
    """Members that never answer. Each 99th is a worker, and all workers are in one of the three zones."""
    lab.subject = lab.start(lab.kind)
    silent = lab.enter_context(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
    silent.bind(("", SILENT_PORT))    # or the kernel would refuse the probes, which fails a member at once
    members = [pack({"Addr": bytes([127, 90, i // 250, i % 250 + 1]), "Incarnation": 1, "Name": f"host-{i}", "State": 0,
                     "Port": SILENT_PORT, "Vsn": VERSIONS, "Meta": b"\xff" + pack(
                         {"zone": f"z{i % 3}", "build": f"{lab.mix(i):08x}", "role": "web" if i % 99 else "worker"})})
               for i in random.Random(lab.seed).sample(range(lab.size), lab.size)]
    with lab.subject.dial(GOSSIP_PORT) as stream:
        stream.sendall(b"\x06" + pack({"Join": False, "Nodes": lab.size, "UserStateLen": 0}) + b"".join(members))
        while stream.recv(1 << 20):
            pass
    if lab.kind in NODES:
        lab.subject.order("draw")
    wait(lambda: count_members(lab.subject) > lab.size, "all members are listed", 0.05)


def count_members(server: Server) -> int:
    return server.order("members") if server.kind in NODES else server.call("members").count(b"\xa6Status")


def agents(lab: Lab, count: int, **settings: Any) -> None:
    """Real agents. The second join gives each the complete list, for which Serf might otherwise need half a minute."""
    lab.others = [lab.start("Serf" if lab.kind == "Serf" else "bruit", **settings) for _ in range(count)]
    for other in lab.others[1:] * 2:
        other.join(lab.others[0])


def newcomer(lab: Lab, **settings: Any) -> None:
    lab.subject = lab.start(lab.kind, **settings)
    for other in lab.others if lab.kind == "Serf" else lab.others[:1]:
        lab.subject.join(other)
    wait(lambda: all(other.lists(lab.subject.name, "alive") for other in lab.others), "all list the newcomer")


def cluster(lab: Lab) -> None:
    agents(lab, lab.size - 1, key=OLD_KEY)
    newcomer(lab, key=OLD_KEY)


def pair(*flags: str, **settings: Any) -> Callable[[Lab], None]:
    """The other member of a bruit is a node in C. A broker is alone."""
    def build(lab: Lab) -> None:
        is_agent = lab.kind in ("bruit", "Serf")
        lab.subject = lab.start(lab.kind, *(flag.replace("$folder", str(lab.folder)) for flag in flags if is_agent),
                                **settings)
        if lab.kind not in ("Redis", "NATS"):
            lab.others = [lab.start(lab.kind if lab.kind in ("Serf", "memberlist") else "C", **settings)]
            lab.others[0].join(lab.subject)
    return build


def tool(lab: Lab, *words: str) -> None:
    done = subprocess.run([*lab.programs.of("bruit"), *words], cwd=lab.folder, check=False, capture_output=True)
    require(done.returncode in ALONE, f"{' '.join(words)}: {done.stdout + done.stderr!r}")


def certify(lab: Lab, name: str) -> None:
    tool(lab, "tls", "cert", "-domain=bench.example", name)


def certificates(lab: Lab) -> None:
    """The subject has so many revocations in force. An agent outside of its cluster makes the records."""
    def start(kind: str) -> Server:
        certify(lab, name := name_of(address := next(ADDRESSES)))
        return lab.start(kind, address=address, ca=f"{lab.folder}/ca.pem", cert=f"{lab.folder}/{name}.pem",
                         cert_key=f"{lab.folder}/{name}-key.pem")

    tool(lab, "tls", "ca")
    lab.subject = start(lab.kind)
    lab.others = [start("bruit") if lab.kind in NODES else lab.subject]
    lab.words["folder"] = str(lab.folder)
    for _ in range(lab.size):
        revoke_another(lab)
        if lab.kind in NODES:
            lab.subject.order("note", text=lab.words["note"])


def certify_another(lab: Lab) -> None:
    lab.words["name"] = f"gone-{next(lab.turns)}"
    certify(lab, lab.words["name"])


def revoke_another(lab: Lab) -> None:
    certify_another(lab)
    name = lab.words["name"]
    lab.words["note"] = f"{lab.folder}/{name}.note"
    tool(lab, "revoke", f"-rpc-addr={lab.others[0].address}:{RPC_PORT}", f"-out={name}.note", f"-cert={name}.pem", name)


def start_seed(lab: Lab) -> None:
    lab.others = [lab.start(lab.kind if lab.kind in ("Serf", "memberlist") else "bruit")]
    lab.words["seed"] = lab.others[0].address


def fail_another(lab: Lab) -> None:
    """All hear of a made-up member and of its failure. A node cannot be asked, but it hears first."""
    lab.words["failed"] = name = f"host-{next(lab.turns)}"
    alive = {"Incarnation": 1, "Node": name, "Addr": bytes([127, 90, 0, 1]), "Port": SILENT_PORT, "Vsn": VERSIONS}
    dead = {"Incarnation": 1, "Node": name, "From": lab.others[0].name}
    witness = lab.others[-1] if lab.kind in NODES else lab.subject
    for packet, status in (b"\x04" + pack(alive), "alive"), (b"\x05" + pack(dead), "failed"):
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
            for server in lab.subject, *lab.others:
                sender.sendto(packet, (server.address, GOSSIP_PORT))
        wait(partial(witness.lists, name, status + "|failed"), f"the member is {status}")


def unsealed_cluster(lab: Lab) -> None:
    agents(lab, lab.size - 1)
    newcomer(lab)


def find_probed(lab: Lab) -> None:
    def has_one() -> bool:
        for other in lab.others:
            lab.words["probed"] = other.name
            if (lab.subject.order("rtt", text=other.name) if lab.kind in NODES else
                    b"\xa2Ok\xc3" in lab.subject.call("get-coordinate", {"Node": other.name})):
                return True
        return False
    wait(has_one, "a member is probed", 0.05)


def leaving(kind: str, send: Callable[[Lab], object]) -> Act:
    """Each step has a new subject. It only sends the request, because a member lingers after the others know."""
    def begin(lab: Lab) -> Work:
        def step(_: int) -> None:
            send(lab)
            for other in lab.others:
                wait(partial(other.lists, lab.subject.name, "left"), "all know of the leave", 0.001)
        return Work(step, before=lambda: newcomer(lab))
    return Act(kind, begin)


def told_to_leave(lab: Lab) -> None:
    lab.subject.tell("leave")


def leave_by_rpc(lab: Lab) -> None:
    lab.subject.connect().send(pack({"Command": "leave", "Seq": 2}))


def leave_by_http(lab: Lab) -> None:
    lab.enter_context(contextlib.closing(lab.subject.client())).request("PUT", "/v1/agent/leave")


def leave_by_command(lab: Lab) -> None:
    lab.spawn([*lab.programs.of("bruit"), "leave", f"-rpc-addr={lab.subject.address}:{RPC_PORT}"])


def handler_output(lab: Lab) -> Stream:
    """The handlers of HANDLED write into this pipe."""
    os.mkfifo(lab.folder / "pipe")
    return Stream(lab.enter_context(open(lab.folder / "pipe", "r+b", buffering=0)).fileno())


def everybody(size: int) -> int:
    return size + 1


def all_made_up(size: int) -> int:
    return size


MEMBERS = Scene("members", made_up, 1000, is_shared=True)
SOME_MEMBERS = replace(MEMBERS, size=300)
CLUSTER = Scene("agents", cluster, 2, is_shared=True)
UNSEALED = Scene("agents", unsealed_cluster, 2, is_shared=True)
OTHERS = Scene("agents", lambda lab: agents(lab, lab.size - 1), 5)
TAGGED = Scene("bytes", pair("-coalesce-period=0s"), 40)
HANDLED = Scene("bytes", pair("-coalesce-period=0s", "-event-handler=member-update=cat >$folder/pipe"), 40)
SERF_PAIR = Scene("bytes", pair(), 40)
PLAIN = Scene("bytes", pair(mode="memberlist"), 100)
KEYS = [f"job-{i}" for i in range(256)]
WORKERS = {"Keys": KEYS, "Count": 2, "Tags": {"role": "worker"}}

ROWS = [
    Row("list members; cause and evidence", "list all members in a program", SOME_MEMBERS,
        libraries("members", everybody), [node("memberlist", "members", everybody)]),
    Row("list members", "list the live members in Go", SOME_MEMBERS, {"Go": node("Go", "alive")},
        [node("Go", "copy-alive", name="copying the result")], goals={"copying the result": 2}),
    Row("list members", "list all members", MEMBERS,
        {"RPC": rpc("members", None, b"host-", all_made_up), "HTTP": http("GET bruit/members", "host-", all_made_up),
         "command": command("members", "host-", all_made_up)},
        [serf("members", None, b"host-", all_made_up), command("members", "host-", all_made_up, "Serf")]),
    Row("list members", "list all members as Consul does", MEMBERS,
        {"HTTP": http("GET agent/members", "host-", all_made_up),
         "command": command("consul members", "host-", all_made_up)}),
    Row("list members", "list members by tag", MEMBERS, {"command": command("members -tag role=worker", "host-0 ")},
        [command("members -tag role=worker", "host-0 ", kind="Serf")]),
    Row("cause and evidence", "why a member has its state", MEMBERS,
        {"command": command("why host-7", "host-7"), "HTTP": http("GET bruit/why/host-7", "Lines")}),
    Row("conflicts of names", "why of all members", MEMBERS,
        {"command": command("why", "host-"), "HTTP": http("GET bruit/why", "host-")}),
    Row("history", "the history of one member", MEMBERS,
        {"command": command("history host-7", "host-7"), "HTTP": http("GET bruit/history?name=host-7", "Entries")}),
    Row("know of being in the minority", "the reach of a member", SOME_MEMBERS, libraries("reach")),
    Row("know of being in the minority", "the doctor among members", MEMBERS,
        {"command": command("doctor -format=json", "findings", codes=(0, 1, 2)),
         "HTTP": http("GET bruit/doctor", "findings")}),
    Row("statistics", "the counters of a member", SOME_MEMBERS, libraries("stats")),
    Row("statistics", "the counters among members", MEMBERS,
        {"command": command("info", "members"), "RPC": rpc("stats", None, b"\xa7members"),
         "HTTP": http("GET agent/metrics", "Gauges")},
        [command("info", "members", kind="Serf"), serf("stats", None, b"\xa7members")]),

    Row("join", "join a member that has the same list", SOME_MEMBERS, each(first(start_seed), {
        **driven("join", text="$seed"), "command": command("join $seed", "joined"),
        "HTTP": http("PUT agent/join/$seed"), "RPC": rpc("join", {"Existing": ["$seed"]}, b"\xa3Num\x01")}),
        [first(start_seed)(act) for act in (node("memberlist", "join", text="$seed"),
                                            serf("join", {"Existing": ["$seed"]}, b"\xa3Num\x01"),
                                            command("join $seed", "joined", kind="Serf"))], size=100, is_apart=True),
    Row("leave", "a leave, until all list it as left", OTHERS, {
        "C, thread": leaving("C", told_to_leave), "Python": leaving("Python", told_to_leave),
        "Go": leaving("Go", told_to_leave), "RPC": leaving("bruit", leave_by_rpc),
        "HTTP": leaving("bruit", leave_by_http), "command": leaving("bruit", leave_by_command)},
        [leaving("Serf", leave_by_rpc)], is_wall=True, goals={"ms": 30}),
    Row("announce a restart", "stop for a restart", OTHERS, each(after(newcomer), driven("restart")), size=2),
    Row("remove a failed member", "remove a failed member", UNSEALED, each(after(fail_another), {
        **libraries("force-leave", text="$failed"), "command": command("force-leave $failed"),
        "HTTP": http("PUT agent/force-leave/$failed"), "RPC": rpc("force-leave", {"Node": "$failed"})}),
        [after(fail_another)(act) for act in (serf("force-leave", {"Node": "$failed"}),
                                              command("force-leave $failed", kind="Serf"))]),

    Row("set tags", "set a tag", SERF_PAIR, {
        **libraries("tags"), "command": command("tags -set t=$payload", "updated"),
        "RPC": rpc("tags", {"Tags": {"t": "$payload"}})},
        [serf("tags", {"Tags": {"t": "$payload"}}), command("tags -set t=$payload", "updated", kind="Serf")]),
    Row("follow members", "learn of another's new tag", TAGGED, each(beside("tags", together=1), {
        **driven("follow"), "HTTP": event_stream("bruit/stream", b"event: member"),
        "RPC": rpc_stream("stream", {"Type": "member-update"}, b"member-update")})),
    Row("follow members", "run a handler for another's new tag", HANDLED,
        {"command": beside("tags", together=1)(reading(handler_output, b"\n"))}),
    Row("values in heartbeats", "set a value in the heartbeats", Scene("bytes", pair(mode="heartbeat"), 50),
        {**in_c("heartbeat"), "command": command("heartbeat set k $payload")}),
    Row("memberlist's broadcasts and state", "queue a broadcast of memberlist", PLAIN, libraries("broadcast"),
        [node("memberlist", "broadcast")]),
    Row("memberlist's broadcasts and state", "set memberlist's state", PLAIN, libraries("state"), size=10_000),

    Row("round-trip times", "estimate a round trip", CLUSTER, each(first(find_probed), {
        **libraries("rtt", text="$probed"), "command": command("rtt $probed", "rtt"),
        "HTTP": http("GET coordinate/nodes", "$probed"), "RPC": rpc("get-coordinate", {"Node": "$probed"}, b"Ok\xc3")}),
        [first(find_probed)(act) for act in (serf("get-coordinate", {"Node": "$probed"}, b"Ok\xc3"),
                                             command("rtt $probed", "rtt", kind="Serf"))]),
    Row("change the cluster's keys", "install a gossip key on all", CLUSTER, {
        **driven("install"), "command": command("keys -install=" + NEW_KEY),
        "HTTP": http("PUT operator/keyring", body={"Key": OLD_KEY}), "RPC": rpc("install-key", {"Key": NEW_KEY})},
        [serf("install-key", {"Key": NEW_KEY}), command("keys -install=" + NEW_KEY, kind="Serf")]),
    Row("revoke a member", "revoke one more member", Scene("revocations", certificates, 1), {
        **each(after(revoke_another), driven("note", text="$note")),
        "command": after(certify_another)(command("revoke -signer=$folder/ca.pem -cert=$folder/$name.pem $name",
                                                  "Revoked the name $name", codes=ALONE))}),

    Row("sharding", "the owner of a key in a program", SOME_MEMBERS, libraries("owner"),
        [node("Go", "rendezvous", name="go-rendezvous")]),
    Row("sharding", "the owner of a key in a small cluster", SOME_MEMBERS, {"Go": node("Go", "owner")},
        [node("Go", "rendezvous", name="go-rendezvous")], size=10, goals={"go-rendezvous": 5}),
    Row("sharding", "two owners among each 99th member, for each key", SOME_MEMBERS, {
        **libraries("among", 2), "RPC": shared_by(len(KEYS))(rpc("owner", WORKERS, b"host-", 2 * len(KEYS)))},
        [node("Python", "plain-among", 2, name="plain Python")], goals={"plain Python": 1}),
    Row("sharding", "the owners of 256 keys", MEMBERS, {
        "RPC": rpc("owner", {"Keys": KEYS, "Count": 3}, b"\xa4Zone", 3 * len(KEYS)),
        "command": command("owner -n=2 -tag role=worker " + " ".join(KEYS), "host-", 2 * len(KEYS))}),
    Row("sharding", "the owners of 60 keys", MEMBERS,
        {"HTTP": http("GET bruit/owners?key=" + "&key=".join(KEYS[:60]), "Zone", 60)}),
    Row("sharding", "the shares of all members", MEMBERS,
        {"HTTP": http("GET bruit/shares", "host-", lambda n: n // 2)}),
    Row("aggregates", "count the values of a tag in a program", SOME_MEMBERS, libraries("zones", 3)),
    Row("aggregates", "count the values of a tag", MEMBERS, {
        "command": command("agg distinct -format=json tag:zone", "3"),
        "HTTP": http("GET bruit/aggregate/tag:zone?what=distinct", '"Value":3')}),
]
