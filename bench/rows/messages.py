"""Rows about user events, queries, topics and direct messages."""
import contextlib
import json
import time
from collections.abc import Callable

from rig.rpc import Rpc

from .acts import (FILLER, VALUE, Act, Row, Scene, Work, beside, command, command_stream, driven, each, event_stream,
                   first, http, libraries, ordered, redis, repeated, rpc, rpc_stream, serf)
from .lab import BURST, NODES, RPC_PORT, Lab, Server, Stream, call, require, resp
from .members import pair

READERS = 100
IDLE_EACH = 50      # idle subscriptions on one connection


def many_topics(lab: Lab) -> None:
    lab.subject = lab.start(lab.kind)
    if lab.kind in NODES:
        lab.subject.order("draw")
        lab.subject.order("open-topic", lab.size)
    else:
        requests = (call("topic-publish", {"Topic": lab.key(i), "Payload": VALUE}) for i in range(lab.size))
        lab.subject.connect().ask(requests, b"\xa3Seq")


def alone(lab: Lab) -> None:
    lab.subject = lab.start(lab.kind)


def subscribe(lab: Lab, topics: list[str]) -> Stream:
    stream = lab.subject.connect()
    if lab.kind == "Redis":
        stream.ask((resp(b"SUBSCRIBE", topic.encode()) for topic in topics), b"subscribe")
    elif lab.kind == "NATS":
        stream.ask((b"SUB %s %d\r\nPING\r\n" % (topic.encode(), i) for i, topic in enumerate(topics)), b"PONG")
    else:
        stream.ask((call("topic-subscribe", {"Prefix": topic, "Exact": True}, sequence=i + 2)
                    for i, topic in enumerate(topics)), b"\xa3Seq")
    return stream


def deliveries(kind: str, readers: int = 1, idle: int = 0) -> Act:
    """A client publishes bursts of 64, and others read them at the same server."""
    def begin(lab: Lab) -> Work:
        for number in range(0, idle, IDLE_EACH):
            subscribe(lab, [f"idle{number + i}" for i in range(IDLE_EACH)])
        payload = b"#" + FILLER[:lab.size - 1].encode()
        request, mark = {"Redis": (resp(b"PUBLISH", b"t", payload), b":"),
                         "NATS": (b"PUB t %d\r\n%s\r\n" % (len(payload), payload), b""),
                         "bruit": (call("topic-publish", {"Topic": "t", "Payload": payload}), b"\xa3Seq")}[kind]
        publisher, streams = lab.subject.connect(), [subscribe(lab, ["t"]) for _ in range(readers)]

        def step(count: int) -> int:
            for _ in range(count):
                publisher.send(request * 64)
                publisher.read(mark, 64 * bool(mark))
                for stream in streams:
                    stream.read(payload[:8], 64)
            return count * 64 * readers
        return Work(step)
    return Act(kind, begin)


def burst(kind: str) -> Act:
    """The CPU time of the publisher, the reader, and any broker."""
    def begin(lab: Lab) -> Work:
        ends = [lab.subject, *lab.others] if kind == "C" else [
            lab.start("Redis client", address=lab.subject.address) for _ in range(2)]
        lab.also_timed += [end.process.pid for end in ends if end is not lab.subject]
        ends[1].order("subscribe")

        def step(count: int) -> int:
            for _ in range(count):
                ends[1].tell("read", 2000)
                require(ends[0].order("publish", 2000) == ends[1].hear() == 2000, "messages were lost")
            return count * 2000
        return Work(step)
    return Act(kind, begin)


def client_of(lab: Lab, server: Server) -> Rpc:
    return lab.enter_context(contextlib.closing(Rpc((server.address, RPC_PORT))))


def answering(lab: Lab, server: Server) -> Callable[[], None]:
    client = client_of(lab, server)
    client.call("stream", {"Type": "query"})

    def answer() -> None:
        while "Payload" not in (query := client.read()):
            pass
        client.send("respond", {"ID": query["ID"], "Payload": query["Payload"]})
    return answer


def serf_query(is_asking: bool) -> Act:
    def begin(lab: Lab) -> Work:
        asker, asked = (lab.subject, lab.others[0]) if is_asking else (lab.others[0], lab.subject)
        answer, stream = answering(lab, asked), asker.connect()

        def once() -> None:
            stream.send(call("query", {"Name": "q", "Payload": FILLER[:lab.size], "FilterNodes": [asked.name]},
                             sequence=next(lab.turns) + 2))
            answer()
            stream.read(b"response")
        return Work(repeated(once))
    return Act("Serf", begin)


def served_by_http(lab: Lab) -> Work:
    client = lab.enter_context(contextlib.closing(lab.subject.client()))
    client.request("PUT", "/v1/bruit/direct/receive")   # the agent refuses requests until somebody receives
    time.sleep(0.1)

    def once() -> None:
        request = json.loads(client.getresponse().read())
        lab.subject.fetch("PUT", f"bruit/direct/respond/{request['Handle']}", request["Payload"], client)
        client.request("PUT", "/v1/bruit/direct/receive")
    return Work(repeated(once), most=500)


def nats_request(lab: Lab) -> Work:
    asker, asked = subscribe(lab, ["reply"]), subscribe(lab, ["t"])
    payload = FILLER[:lab.size - 1].encode() + b"#"

    def once() -> None:
        asker.send(b"PUB t reply %d\r\n%s\r\n" % (len(payload), payload))
        asked.read(b"#")
        asked.send(b"PUB reply %d\r\n%s\r\n" % (len(payload), payload))
        asker.read(b"#")
    return Work(repeated(once))


def all_topics(size: int) -> int:
    return size


SMALL = Scene("bytes", pair(), 40)
PAIR = Scene("bytes", pair(), 200)
BROKER = Scene("bytes", alone, 200)
TOPICS = Scene("topics", many_topics, 400, is_shared=True)
EVENT = {"Name": "e", "Payload": "$payload"}
MESSAGE = {"Topic": "t", "Payload": "$payload"}
NATS_REQUEST = Act("NATS", nats_request)
BESIDE_BURST = beside("publish", least=BURST)
SUBSCRIBED = first(lambda lab: lab.others[0].order("subscribe"))

ROWS = [
    Row("user events", "send a user event", SMALL, each(beside("hear"), {
        **driven("event"), "command": command("event -coalesce=false e $payload"), "RPC": rpc("event", EVENT),
        "HTTP": http("PUT bruit/event/e", body="$payload")}),
        [serf("event", EVENT), command("event -coalesce=false e $payload", kind="Serf")]),
    Row("user events", "receive a user event", SMALL, each(beside("event", together=100), {
        **driven("hear"), "HTTP": event_stream("bruit/stream", b"event: user"),
        "RPC": rpc_stream("stream", {"Type": "user"}, b"\xa7Payload")})),
    Row("ask queries", "ask another member a query", SMALL, {
        **driven("ask", text="$other"), "command": command("query -node=$other -until=responded q $payload", "abc"),
        "HTTP": http("PUT bruit/query/q?node=$other", "response", body="$payload")}, [serf_query(is_asking=True)]),
    Row("answer queries", "answer a query", SMALL, each(beside("ask"), {
        **driven("answer"), "RPC": Act("bruit", lambda lab: Work(repeated(answering(lab, lab.subject))))}),
        [serf_query(is_asking=False)]),
    Row("answer queries", "answer a query by a handler", Scene("bytes", pair("-event-handler=query=cat"), 40),
        {"command": beside("ask")(Act("bruit", lambda _: Work(lambda _: None)))}),

    Row("publish on topics", "publish to a reader on another member", PAIR, each(SUBSCRIBED, each(beside("read"), {
        **each(ordered("subscribe"), driven("publish")), "command": command("topic publish t", given="$payload"),
        "HTTP": http("PUT bruit/topic/t", body="$payload"), "RPC": rpc("topic-publish", MESSAGE)})),
        [command("publish t $payload", "0", kind="Redis")]),
    Row("publish on topics", "publish in a pipeline, without readers", BROKER,
        {"RPC": rpc("topic-publish", MESSAGE, depth=BURST)}, [redis("PUBLISH t $payload", b":0", depth=BURST)]),
    Row("read topics", "read the burst of another member", PAIR, each(BESIDE_BURST, {
        **each(ordered("subscribe"), driven("read")), "command": command_stream("topic subscribe t", b"\n"),
        "HTTP": event_stream("bruit/topic/t", b"event: message"),
        "RPC": rpc_stream("topic-subscribe", {"Prefix": "t"}, b"\xa7Payload")})),
    Row("publish on topics; read topics", "a burst between two C programs, all processes", PAIR,
        {"C, thread": burst("C")}, [burst("Redis")]),
    Row("read topics", "deliver a burst to one client", BROKER, {"RPC": deliveries("bruit")},
        [deliveries("Redis"), deliveries("NATS")]),
    Row("read topics", f"deliver a burst to {READERS} clients", BROKER, {"RPC": deliveries("bruit", READERS)},
        [deliveries("Redis", READERS), deliveries("NATS", READERS)]),
    Row("read topics", "deliver a burst beside 2,000 idle subscriptions", BROKER,
        {"RPC": deliveries("bruit", idle=2000)}, [deliveries("Redis", idle=2000), deliveries("NATS", idle=2000)]),
    Row("validate messages of topics", "validate and read a burst", Scene("bytes", pair(mode="validating"), 200),
        each(BESIDE_BURST, each(ordered("validate"), driven("read")))),
    Row("list topics", "list all topics", TOPICS, {
        **libraries("topics", all_topics), "command": command("topic list", "app/", all_topics),
        "HTTP": http("GET bruit/topics?feeds", "app/", all_topics)}),

    Row("send direct messages and requests", "make a request of another member", PAIR, each(beside("serve"), {
        **driven("request", text="$other"),
        "HTTP": http("PUT bruit/direct/send/$other?request", "abc", body="$payload"),
        "RPC": rpc("direct-send", {"To": "$other", "Payload": "$payload", "Request": True}, b"\xa7Payload")}),
        [NATS_REQUEST]),
    Row("receive and answer them", "answer a request", PAIR,
        each(beside("request"), {**driven("serve"), "HTTP": Act("bruit", served_by_http)}), [NATS_REQUEST]),
]
