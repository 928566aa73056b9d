"""Orderly stops of real agents on slow links: nothing that was accepted is missing, unless the stop reports it."""
import base64
import concurrent.futures
import os
import resource
import signal
import subprocess
from typing import Any

from harness import SECONDS, Node, becomes, discovery, folder, same
from support import PATIENCE, Network, enter, step

UNSENT = 69
WAYS = ("SIGTERM", "SIGINT", "leave")


def slow_cluster(lab: Any, mbit: int, *flags: str) -> tuple[Network, list[Node]]:
    """Two agents on one side, and a third whose uplink has this rate. All have disks."""
    network = Network()
    nodes: list[Node] = []
    for name, side in (("alpha", 1), ("beta", 1), ("slow", 2)):
        nodes.append(Node(lab, name, ["-profile=lan", "-data-dir=" + folder(lab), *flags],
                          address=network.add_address(side, 1 + len(nodes)), namespace=network.sides[side - 1],
                          client_address=f"127.0.0.{1 + len(nodes)}", join=nodes[0] if nodes else None))
    subprocess.run(f"tc qdisc add dev net root tbf rate {mbit}mbit burst 32kb latency 50ms".split(), check=True,
                   preexec_fn=lambda: enter(network.sides[1]))
    await_sync(lab, nodes)
    return network, nodes


def await_sync(lab: Any, nodes: list[Node]) -> None:
    lab.agree()
    for node in nodes:
        becomes(lambda node=node: node.get("bruit/ready").status, 200)


def begin_stop(node: Node, way: str) -> None:
    if way == "leave":
        node.rpc().send("leave")
    else:
        node.process.send_signal(getattr(signal, way))


def exit_code(node: Node) -> int:
    code = int(node.process.wait(2 * SECONDS * PATIENCE))
    node.drop_rpc()
    return code


def received(node: Node) -> int:
    """How many messages of the topic "t" a node has had. Gaps do not count."""
    lines = node.get("/metrics").text.splitlines()
    return sum(int(line.split()[1]) for line in lines if line.startswith('bruit_topic_messages_total{topic="t"}'))


def stop_under_load(nodes: list[Node], way: str, number: int, size: int) -> None:
    """The slow agent accepts writes, messages and the answer to a request, and is stopped at once."""
    alpha, beta, slow = nodes
    value, before = os.urandom(size), received(alpha)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        taking = slow.send("PUT", "bruit/direct/receive")
        slow.get("status/leader")   # the agent listens when it answers a later request
        asking = alpha.send("PUT", "bruit/direct/send/slow?request&timeout=60s", b"?")
        answer = pool.submit(asking.answer)
        handle = taking.answer().expect(200).json["Handle"]
        for i in range(3):
            slow.put(f"kv/load/{i}?ack=1", value + b"%d" % number)
            slow.put("bruit/topic/t", value)
        slow.put(f"bruit/direct/respond/{handle}", value)
        begin_stop(slow, way)
        same(exit_code(slow), 1 if way == "SIGTERM" else 0)
        assert base64.b64decode(answer.result().expect(200).json["Payload_base64"]) == value
    for node in (alpha, beta):
        becomes(lambda node=node: received(node), before + 3)
        for i in range(3):
            becomes(lambda node=node, i=i: node.get(f"kv/load/{i}?raw").body == value + b"%d" % number, True)


@discovery({"3 Mbit/s": {"mbit": 3, "stops": 1}, "100 Mbit/s": {"mbit": 100, "stops": 3}}, once=True)
def test_what_was_accepted_arrives(lab: Any, mbit: int, stops: int) -> None:
    _, nodes = slow_cluster(lab, mbit)
    for number in range(stops):
        if number > 0:
            nodes[2].start(join=nodes[0])
            await_sync(lab, nodes)
        stop_under_load(nodes, WAYS[number % 3], number, 400_000 if mbit == 100 else 100_000)
        step(f"stop {number + 1} of {stops}, by {WAYS[number % 3]}")


@discovery(once=True)
def test_all_stop_at_once_and_disks_have_all_writes(lab: Any) -> None:
    _, nodes = slow_cluster(lab, 3)
    value = os.urandom(400_000)
    for node in nodes:
        node.put(f"kv/{node.name}?ack=1", value)
    for node in nodes:
        begin_stop(node, "SIGTERM")
    same([exit_code(node) for node in nodes], [1, 1, 1])
    for node in nodes:
        node.start()
        assert base64.b64decode(node.read(f"kv/{node.name}?stale")[0]["Value"]) == value


@discovery({"the limit": {"signals": 1}, "a second signal": {"signals": 2}})
def test_a_stop_says_what_stays_behind(lab: Any, signals: int) -> None:
    _, (alpha, _, slow) = slow_cluster(lab, 3, "-stop-timeout=" + ("2s" if signals == 1 else "1m"))
    slow.put("bruit/topic/t", b"first")
    becomes(lambda: received(alpha), 1)
    slow.put("bruit/topic/t", os.urandom(8_000_000))
    begin_stop(slow, "SIGTERM")
    becomes(lambda: "is stopping" in slow.request("PUT", "kv/late?ack=1", b"").text, True)
    slow.request("PUT", "bruit/topic/t", b"late").expect(503, "this agent is stopping")
    if signals == 2:
        begin_stop(slow, "SIGTERM")
    same(exit_code(slow), UNSENT)
    becomes(lambda: len(slow.log_since(0, "stays behind.*messages on topics")), 1)
    becomes(lambda: len(slow.log_since(0, "has stopped before.*" + ("stop-timeout" if signals == 1 else "signal"))), 1)


@discovery()
def test_a_stop_says_that_the_agent_is_cut_off(lab: Any) -> None:
    alpha = Node(lab, "alpha", ["-stop-timeout=1s"])
    beta = Node(lab, "beta", join=alpha)
    await_sync(lab, [alpha, beta])
    beta.pause()
    alpha.put("kv/unconfirmed?ack=1", b"v")
    becomes(lambda: alpha.request("GET", "bruit/ready").json["CutOff"], True)
    begin_stop(alpha, "SIGTERM")
    same(exit_code(alpha), UNSENT)
    becomes(lambda: len(alpha.log_since(0, "has stopped before.*is cut off")), 1)
    beta.resume()


@discovery()
def test_a_leave_outlasts_a_second_leave_and_a_first_signal(lab: Any) -> None:
    """The write waits for the paused member, although another one has it and so nothing would stay behind."""
    alpha = Node(lab, "alpha")
    beta, gamma = Node(lab, "beta", join=alpha), Node(lab, "gamma", join=alpha)
    await_sync(lab, [alpha, beta, gamma])
    gamma.pause()
    alpha.rpc().send("kv-put", {"Key": "k", "Value": "v", "Ack": 3})
    becomes(lambda: beta.get("kv/k?raw&stale").body, b"v")
    leave = [lab.binaries["ours"], "leave", "-rpc-addr=" + alpha.rpc_text]
    with subprocess.Popen(leave, stdout=subprocess.DEVNULL) as first:
        becomes(lambda: len(alpha.log_since(0, "requesting graceful leave")), 1)
        second = subprocess.run(leave, capture_output=True, check=False)
        assert b"already in progress" in second.stdout + second.stderr, second
        begin_stop(alpha, "SIGTERM")
        becomes(lambda: len(alpha.log_since(0, "Caught signal")), 1)
        gamma.resume()
        same((exit_code(alpha), first.wait()), (0, 0))


@discovery()
def test_a_reload_does_not_end_a_stop(lab: Any) -> None:
    alpha = Node(lab, "alpha")
    beta = Node(lab, "beta", join=alpha)
    await_sync(lab, [alpha, beta])
    beta.pause()
    alpha.put("kv/unconfirmed?ack=1", b"so the stop waits")
    begin_stop(alpha, "SIGTERM")
    becomes(lambda: "is stopping" in alpha.request("PUT", "kv/late?ack=1", b"").text, True)
    alpha.process.send_signal(signal.SIGHUP)
    becomes(lambda: len(alpha.log_since(0, "Caught signal: hangup")), 1)
    beta.resume()
    same(exit_code(alpha), 1)
    becomes(lambda: beta.get("kv/unconfirmed?raw&stale").body, b"so the stop waits")


@discovery()
def test_the_leave_of_consuls_api_says_what_stays_behind(lab: Any) -> None:
    _, (alpha, _, slow) = slow_cluster(lab, 3, "-stop-timeout=2s")
    slow.put("bruit/topic/t", os.urandom(8_000_000))
    slow.request("PUT", "agent/leave").expect(500, "messages on topics: 1")
    same(exit_code(slow), UNSENT)
    alpha.put("kv/last?ack=1", b"words")
    alpha.put("agent/leave")
    same(exit_code(alpha), 0)


@discovery({way: {"way": way} for way in WAYS})
def test_the_last_agent_succeeds_and_logs_its_keys_after(lab: Any, way: str) -> None:
    alpha = Node(lab, "alpha")
    beta = Node(lab, "beta", join=alpha)
    await_sync(lab, [alpha, beta])
    begin_stop(alpha, "SIGTERM")
    same(exit_code(alpha), 1)
    beta.put("kv/order?ack=1", b"paid")
    if way == "leave":
        subprocess.run([lab.binaries["ours"], "leave", "-rpc-addr=" + beta.rpc_text], capture_output=True, check=True)
    else:
        begin_stop(beta, way)
    same(exit_code(beta), 1 if way == "SIGTERM" else 0)
    becomes(lambda: len(beta.log_since(0, "what it holds: keys, which it has only in memory: 1")), 1)


@discovery()
def test_a_write_that_a_stop_cuts_short_gets_a_true_answer(lab: Any) -> None:
    alpha = Node(lab, "alpha", ["-data-dir=" + folder(lab)])
    beta = Node(lab, "beta", join=alpha)
    await_sync(lab, [alpha, beta])
    taking = beta.send("PUT", "bruit/direct/receive")
    beta.get("status/leader")   # the agent listens when it answers a later request
    asking = alpha.send("PUT", "bruit/direct/send/beta?request&timeout=60s", b"?")
    taking.answer().expect(200)
    upload = alpha.send("PUT", "kv/half", "half", {"Content-Length": "8"})
    beta.pause()
    alpha.put("kv/unconfirmed?ack=1", b"so the stop waits")
    begin_stop(alpha, "SIGTERM")
    becomes(lambda: "is stopping" in alpha.request("PUT", "kv/late?ack=1", b"").text, True)
    upload.connection.send(b"rest")
    upload.answer().expect(503, "is stopping")
    begin_stop(alpha, "SIGTERM")
    asking.answer().expect(500, "may have taken effect")
    same(exit_code(alpha), UNSENT)
    beta.resume()
    alpha.start()
    becomes(lambda: [alpha.get("kv/" + key).status for key in ("half", "unconfirmed")], [404, 200])


@discovery({"with nothing": {"writes": False, "way": None}, "with a write": {"writes": True, "way": None},
            "amid a leave": {"writes": True, "way": "SIGINT"}}, once=True)
def test_an_agent_that_loses_its_name(lab: Any, writes: bool, way: str | None) -> None:
    alpha = Node(lab, "alpha")
    Node(lab, "beta", join=alpha)
    lab.agree()
    twin = Node(lab, "beta", ["-stop-timeout=" + ("4s" if way else "100ms")])
    if writes:
        twin.put("kv/order?ack=1", os.urandom(3000))   # too large for gossip
    twin.rpc().send("join", {"Existing": [alpha.address], "Replay": False})
    if way:
        becomes(lambda: len(twin.log_since(0, "Names must be unique")) > 0, True)
        begin_stop(twin, way)
    same(exit_code(twin), UNSENT if writes else 1)
    becomes(lambda: len(twin.log_since(0, "choose another -node")) > 0, True)
    becomes(lambda: len(twin.log_since(0, "before another member had all.*writes: 1.*name at another address")),
            int(writes))
    same([member["Status"] for member in alpha.read("agent/members")], [1, 1])


@discovery()
def test_an_agent_that_gives_up_on_its_seeds_logs_what_it_holds(lab: Any) -> None:
    seed = Node(lab, "seed")
    seed.kill()
    node = Node(lab, flags=["-retry-join=" + seed.address, "-retry-interval=1s", "-retry-max=2"])
    node.put("kv/order?ack=1", b"paid")
    same(exit_code(node), UNSENT)
    becomes(lambda: len(node.log_since(0, "what it holds: keys.*: 1")), 1)


@discovery()
def test_an_agent_that_has_not_joined_tries_its_seeds_when_it_stops(lab: Any) -> None:
    seed, path = Node(lab, "seed"), folder(lab) + "/seeds"
    node = Node(lab, flags=["-retry-join=file://" + path])
    node.put("kv/order?ack=1", b"paid")
    with open(path, "w") as file:
        file.write(seed.address)
    begin_stop(node, "SIGINT")
    same(exit_code(node), 0)
    same(seed.get("kv/order").status, 200)


@discovery({"stays full": {"gets_room": False}, "gets room": {"gets_room": True}})
def test_a_stop_saves_a_registration_or_says_so_if_the_disk(lab: Any, gets_room: bool) -> None:
    node = Node(lab, flags=["-data-dir=" + folder(lab)])
    resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, (0, resource.RLIM_INFINITY))
    node.request("PUT", "agent/service/register", {"Name": "web"}).expect(500, "not saved yet")
    if gets_room:
        resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY,) * 2)
    begin_stop(node, "SIGTERM")
    same(exit_code(node), 1)
    if gets_room:
        node.start()
        same(list(node.read("agent/services")), ["web"])
    else:
        becomes(lambda: len(node.log_since(0, "before it could save the registered services")), 1)
