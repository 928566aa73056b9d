"""Topics and direct messages through the agent: commands, HTTP, metrics and findings."""
import base64
import contextlib
import json
import os
import signal
import subprocess
from typing import Any
from urllib.parse import quote

from harness import SECONDS, Node, becomes, cluster, discovery, folder, same, write_file
from support import PATIENCE, Lab

MIB = 1 << 20
HOSTILE = 'a"b\n\ndata: <i>\x1b[2J'


class Events:
    """A client of server-sent events, which like a browser discards an event that is incomplete."""

    def __init__(self, node: Node, path: str, last_id: str = "") -> None:
        headers = {"Last-Event-ID": last_id} if last_id else {}
        self.response = node.send("GET", "bruit/topic/" + path, headers=headers).connection.getresponse()
        self.last_id = ""
        same(self.next()[0], "ready")

    def next(self) -> tuple[str, Any]:
        fields: dict[str, str] = {}
        while line := self.response.readline():
            if line != b"\n":
                name, _, value = line.decode(errors="replace").removesuffix("\n").partition(": ")
                fields[name] = fields.get(name, "") + value if name == "data" else value
                continue
            self.last_id = fields.get("id", self.last_id)
            if "data" in fields:
                return fields["event"], json.loads(fields["data"])
        return "end", None

    def payload(self) -> bytes:
        kind, data = self.next()
        same(kind, "message")
        return str(data["Payload"]).encode() if "Payload" in data else base64.b64decode(data["Payload_base64"])


def topic(node: Node, *words: str, given: bytes = b"", code: int = 0) -> bytes:
    """Standard output of `bruit topic WORDS`; standard error if it must fail."""
    done = subprocess.run([node.argv(None)[0], "topic", *words, "-rpc-addr=" + node.rpc_text], input=given,
                          capture_output=True, timeout=SECONDS * PATIENCE, check=False)
    same((done.returncode, done.stderr if done.returncode != code else b""), (code, b""))
    return done.stderr if code else done.stdout


@discovery()
def test_messages_cross_between_commands_and_http(lab: Lab) -> None:
    alpha, beta = cluster(lab, 2)
    events = Events(beta, "a")
    binary, text = os.urandom(8 * MIB), ('€"\n' * 50000).encode()
    topic(alpha, "publish", "other", given=b"x")
    topic(alpha, "publish", "a/big", given=binary)
    assert events.payload() == binary
    alpha.put("bruit/topic/a/big", text)
    assert events.payload() == text
    assert topic(beta, "subscribe", "a/", "-replay", "-count=2", "-raw") == binary + text
    topic(alpha, "publish", HOSTILE, write_file(lab, "message", HOSTILE))
    message = events.next()[1]
    same([message[key] for key in ("Topic", "Payload", "Publisher", "Number")], [HOSTILE, HOSTILE, "alpha", 1])
    beta.put("bruit/topic/a", b"")
    same(events.payload(), b"")

    same(topic(beta, "subscribe", "-replay", "-count=1", 'a"'),
         b'a"b  data: <i> [2J  alpha  1  "a\\"b\\n\\ndata: <i>\\x1b[2J"\n')
    listed = json.loads(topic(beta, "list", "a/", "-format=json"))["topics"]
    same([(row["topic"], row["messages"], row["bytes"]) for row in listed], [("a/big", 2, len(binary + text))])
    same(len(topic(beta, "list", "-feeds").splitlines()), 5)
    metrics = beta.get("/metrics").text
    assert 'bruit_topic_messages_total{topic="a/big"} 2\n' in metrics and "\ndata:" not in metrics

    assert b"8 MiB" in topic(alpha, "publish", "a", given=binary + b"x", code=1)
    assert b"pipe it in" in topic(alpha, "publish", "a", os.path.join(folder(lab), "hello"), code=1)
    assert b"255" in topic(alpha, "publish", "a" * 256, code=1)
    alpha.put("bruit/topic/" + "a" * 256, b"", status=400)
    too_long = {"Content-Length": str(8 * MIB + 1), "Expect": "100-continue"}
    alpha.request("PUT", "bruit/topic/a", headers=too_long).expect(413)
    alpha.get("bruit/topic/a", {"Last-Event-ID": "x"}).expect(400, "Last-Event-ID")


@discovery()
def test_the_command_goes_on_from_a_cursor_that_it_has_shown(lab: Lab) -> None:
    [alpha] = cluster(lab, 1)
    for payload in (b"first", b"second"):
        alpha.put("bruit/topic/t", payload)
    cursor = json.loads(topic(alpha, "subscribe", "-replay", "-count=1", "-format=json"))["cursor"]
    same(topic(alpha, "subscribe", f"-cursor={cursor}", "-count=1", "-raw"), b"second")
    assert b"Invalid cursor" in topic(alpha, "subscribe", "-cursor=-1", code=1)


@discovery()
def test_a_stream_resumes_and_reports_a_restart(lab: Lab) -> None:
    node = Node(lab)
    node.put("bruit/topic/t", b"old")
    first, quiet = Events(node, "t"), Events(node, "quiet?replay")
    for payload in (b"1", b"2"):
        node.put("bruit/topic/t", payload)
    same(first.payload(), b"1")
    same(Events(node, "t?replay", first.last_id).payload(), b"2")
    same(Events(node, "t?replay").payload(), b"old")
    node.kill()
    node.start()
    for payload in (b"3", b"4", b"5"):
        node.put("bruit/topic/t", payload)
    resumed = Events(node, "t", first.last_id)
    same(resumed.next()[1]["Gap"], "overrun")
    same(resumed.payload(), b"3")
    same(Events(node, "quiet?replay", quiet.last_id).next()[0], "gap")


@discovery(once=True)
def test_a_replay_that_breaks_before_its_first_message_reads_a_gap(lab: Lab) -> None:
    node = Node(lab, flags=["-topic-memory=2MiB"])
    node.put("bruit/topic/t", b"old")
    ready_id = Events(node, "t?replay").last_id
    for _ in range(4):
        node.put("bruit/topic/t", b"x" * MIB)
    same(Events(node, "t?replay", ready_id).next()[0], "gap")


@discovery(once=True)
def test_an_id_is_exact_as_a_number_of_javascript(lab: Lab) -> None:
    node = Node(lab)
    node.put("bruit/topic/t", b"old")
    for query in ("", "?newest", "?replay"):
        assert 0 < int(Events(node, "t" + query).last_id) < 2 ** 53, query


@discovery()
def test_slow_subscribers_read_a_gap(lab: Lab) -> None:
    node = Node(lab, flags=["-topic-memory=2MiB"])
    events, client = Events(node, "t"), node.rpc()
    client.call("topic-subscribe", {"Prefix": "t"})
    for number in range(30):
        node.put("bruit/topic/t", b"%02d" % number * 400000)
    numbers: list[int] = []
    while numbers[-1:] != [30]:
        kind, data = events.next()
        assert kind == "gap" or len(data["Payload"]) == 800000, kind
        numbers.append(data["Number"])
    records = [(client.read(), client.read())[1]]
    while records[-1]["Number"] != 30:
        records.append((client.read(), client.read())[1])
    for got in (numbers, [record["Number"] for record in records]):  # a gap has the number 0
        assert 0 in got and all(0 in pair or pair[1] == pair[0] + 1 for pair in zip(got, got[1:], strict=False)), got


@discovery()
def test_a_half_written_message_arrives_whole_or_as_a_gap(lab: Lab) -> None:
    """Ten readers stop amid a message each, which the engine then drops. The agent keeps copies of eight."""
    node, readers = Node(lab, flags=["-topic-memory=16MiB"]), []
    for number in range(10):
        readers.append(Events(node, f"t{number}"))
        node.put(f"bruit/topic/t{number}", b"x" * 8 * MIB)
    for number, reader in enumerate(readers):
        node.put(f"bruit/topic/t{number}", b"next")
        kind, data = reader.next()
        wanted = ("gap", "overrun", 1) if number < 2 else ("message", None, 8 * MIB)
        same((kind, data.get("Gap"), data.get("Lost", len(data["Payload"]))), wanted)
        same(reader.payload(), b"next")


@discovery()
def test_tokens_and_the_limit_of_feeds(lab: Lab) -> None:
    alpha = Node(lab, flags=["-http-token-file=" + write_file(lab, "tokens", "read look\nwrite touch\n")])
    beta = Node(lab, "beta", join=alpha, flags=["-topic-feeds=1"])
    for path in ("bruit/topic/t", "bruit/topics"):
        alpha.get(path).expect(403)
    for path in ("topic/t", "direct/receive", "direct/send/beta"):
        alpha.put(f"bruit/{path}?token=look", status=403)
    Events(alpha, "t?token=look")
    beta.put("bruit/topic/one")
    beta.put("bruit/topic/two", status=503).expect(503, "-topic-feeds")
    alpha.put("bruit/topic/" + quote(HOSTILE) + "?token=touch")
    same(Events(beta, "a?replay").next()[1]["Gap"], "refused")
    becomes(lambda: [finding["id"] for finding in beta.read("bruit/doctor")["findings"]], ["feeds-full"])


@discovery()
def test_a_receiver_that_has_gone_takes_no_message(lab: Lab) -> None:
    node = Node(lab)
    gone = node.send("PUT", "bruit/direct/receive")
    becomes(lambda: "bruit_http_waiting_requests 1" in node.get("/metrics").text, True)
    gone.connection.close()
    becomes(lambda: "bruit_http_waiting_requests 0" in node.get("/metrics").text, True)
    sending = node.send("PUT", "bruit/direct/send/alpha?timeout=1m", b"hello")
    same(node.put("bruit/direct/receive").json, {"From": "alpha", "Payload": "hello"})
    sending.answer().expect(200)


@discovery()
def test_direct_messages_and_requests(lab: Lab) -> None:
    alpha, beta = cluster(lab, 2)
    alpha.put("bruit/direct/send/gamma", status=404)
    alpha.put("bruit/direct/send/beta", status=503).expect(503, "does not listen")
    receiving = beta.send("PUT", "bruit/direct/receive")
    becomes(lambda: alpha.request("PUT", "bruit/direct/send/beta", b"x" * 2 * MIB).status, 200)
    same(receiving.answer().json, {"From": "alpha", "Payload": "x" * 2 * MIB})
    for query, status, words in (("", 200, '"yes"'), ("?error", 502, "yes")):
        asking = alpha.send("PUT", "bruit/direct/send/beta?request&timeout=1m", b"well?")
        request = beta.put("bruit/direct/receive").json
        same(request["Payload"], "well?")
        beta.put(f"bruit/direct/respond/{request['Handle']}{query}", b"yes")
        asking.answer().expect(status, words)
    alpha.put("bruit/direct/send/beta?timeout=50ms", status=504)
    beta.put("bruit/direct/respond/12", status=400)


def findings(node: Node) -> list[str]:
    return [finding["id"] for finding in json.loads(node.get("bruit/doctor").text)["findings"]]


@discovery()
def test_a_subscriber_chooses_its_topic_and_its_beginning(lab: Lab) -> None:
    [alpha] = cluster(lab, 1)
    for name, payload in ("rules", b"old"), ("rules", b"new"), ("rules-staging", b"other"):
        alpha.put("bruit/topic/" + name, payload)
    same(topic(alpha, "subscribe", "rules", "-exact", "-newest", "-count=1", "-raw"), b"new")
    assert json.loads(topic(alpha, "subscribe", "rules", "-replay", "-count=1", "-format=json"))["age"] > 0
    assert b"choose one" in topic(alpha, "subscribe", "rules", "-replay", "-newest", code=1)
    newest, exact = Events(alpha, "rules?newest"), Events(alpha, "rules?exact")
    same([newest.payload(), newest.payload()], [b"new", b"other"])
    alpha.put("bruit/topic/rules-staging", b"x")
    alpha.put("bruit/topic/rules", b"y")
    same(exact.payload(), b"y")


@discovery()
def test_a_body_far_above_the_limit_is_answered(lab: Lab) -> None:
    [alpha] = cluster(lab, 1)
    same(alpha.send("PUT", "bruit/topic/big", bytes(80 * MIB)).connection.getresponse().status, 413)
    same(findings(alpha), [])


@discovery()
def test_one_refused_upload_makes_room_for_the_others(lab: Lab) -> None:
    [alpha] = cluster(lab, 1)
    headers = {"Content-Length": str(8 * MIB)}
    clients = [alpha.send("PUT", "bruit/topic/t", b"", headers=headers).connection for _ in range(20)]
    for _ in range(128):
        for client in clients:
            client.send(bytes(MIB // 16))
        alpha.get("bruit/topics")  # so that the agent reads all bodies at the same pace
    statuses = [client.getresponse().status for client in clients]
    assert statuses.count(200) >= 15 and set(statuses) <= {200, 503}, statuses
    same("uploads-refused" in findings(alpha), 503 in statuses)


@discovery()
def test_stopped_subscribers_hold_up_no_publisher(lab: Lab) -> None:
    [alpha] = cluster(lab, 1)
    with contextlib.ExitStack() as stack:
        for number in range(26):
            name = f"t{number}/"
            subscriber = stack.enter_context(subprocess.Popen(
                [alpha.argv(None)[0], "topic", "subscribe", "-replay", name, "-rpc-addr=" + alpha.rpc_text],
                stdout=subprocess.PIPE))
            stack.callback(subscriber.kill)
            alpha.put("bruit/topic/" + name, b"first")
            assert subscriber.stdout is not None and b"first" in subscriber.stdout.readline()
            subscriber.send_signal(signal.SIGSTOP)
            topic(alpha, "publish", name, given=bytes(8 * MIB))
        same(findings(alpha), ["stopped-subscriber"])
