"""An agent that was paused has learnt nothing about its services. tests/agent/service has the deadlines."""
import socket
import time
from typing import Any

from harness import SECONDS, Node, becomes, cluster, discovery, same
from programs import WebServer
from support import PATIENCE


def listen(lab: Any) -> tuple[socket.socket, str]:
    server = lab.cleanup.enter_context(socket.create_server((lab.block.address(10), 8080)))
    server.settimeout(SECONDS * PATIENCE)
    return server, "http://%s:8080/" % lab.block.address(10)


def take_request(server: socket.socket) -> socket.socket:
    client = server.accept()[0]
    client.recv(4096)
    return client


def answer(client: socket.socket, status: int) -> None:
    with client:
        client.sendall(b"HTTP/1.0 %d Whatever\r\nContent-Length: 0\r\n\r\n" % status)


def status_of(node: Node, check: str) -> str | None:
    return dict(node.read("agent/checks").get(check, {})).get("Status")


@discovery()
def test_what_has_waited_during_a_pause_counts(lab: Any) -> None:
    """A report and the answer to a check lie in the agent's sockets until its TTL and timeout are over."""
    server, url = listen(lab)
    node = Node(lab)
    node.register("web", Check={"HTTP": url, "Interval": "1h", "Timeout": "3s", "Status": "warning"})
    request = take_request(server)
    node.register("job", Check={"TTL": "3s", "Status": "passing"})
    node.pause()
    answer(request, 200)
    report = node.send("PUT", "agent/check/warn/service:job")
    time.sleep(3.5)
    node.resume()
    report.answer().expect(200)
    becomes(lambda: status_of(node, "service:web"), "passing")
    becomes(lambda: status_of(node, "service:job"), "critical")
    becomes(lambda: ["warning" in line for line in node.log_since(0, "service:job is now")], [True, False])


@discovery()
def test_only_a_fresh_failure_deregisters(lab: Any) -> None:
    """Both services fail their first run, and the next regular one is far away. One has recovered meanwhile."""
    server, url = listen(lab)
    broken = WebServer(lab.block.address(11))
    node = Node(lab, config={"check_deregister_interval_min": "300ms"})
    for name, target in (("recovered", url), ("broken", broken.url + "/503")):
        node.register(name, Check={"HTTP": target, "Interval": "1000h", "Timeout": "1h", "Status": "passing",
                                   "DeregisterCriticalServiceAfter": "300ms"})
    answer(take_request(server), 503)
    becomes(lambda: status_of(node, "service:broken"), None)
    answer(take_request(server), 200)
    becomes(lambda: status_of(node, "service:recovered"), "passing")
    same(list(node.read("agent/services")), ["recovered"])


@discovery()
def test_an_agent_that_is_always_late_still_fails_checks(lab: Any) -> None:
    """As under a CPU quota, the agent runs only for moments. The server takes the check's request and never answers."""
    _, url = listen(lab)
    node = Node(lab)
    node.register("job", Check={"TTL": "300ms", "Status": "passing"})
    node.register("web", Check={"HTTP": url, "Interval": "1h", "Timeout": "100ms", "Status": "passing"})

    def failures_after_a_pause() -> int:
        node.pause()
        time.sleep(0.2)
        node.resume()
        time.sleep(0.005)
        node.pause()
        return len(node.log_since(0, "is now critical"))
    deadline = time.monotonic() + SECONDS * PATIENCE
    while failures_after_a_pause() < 2:
        assert time.monotonic() < deadline
    node.resume()


@discovery()
def test_a_consistent_read_that_has_waited_during_a_pause_is_not_old(lab: Any) -> None:
    node, other, _ = cluster(lab, 3)
    node.put("kv/k", "old")
    node.pause()
    becomes(lambda: [row["Status"] for row in other.read("agent/members") if row["Name"] == "alpha"], [4])
    other.put("kv/k", "new")
    other.put("kv/fresh", "new")
    reads = [node.send("GET", f"kv/{key}?consistent&raw") for key in ("k", "fresh")]
    time.sleep(2)  # a shorter pause is no stall
    node.resume()
    for reply in (read.answer() for read in reads):
        assert reply.status == 500 or reply.text == "new", reply
    becomes(lambda: node.get("kv/k?consistent&raw").text, "new")
