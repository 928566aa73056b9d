"""A rolling upgrade under load. With BRUIT_RELEASED, the agents begin as that program."""
import contextlib
import http.client
import os
import threading
from typing import Any

from harness import Node, becomes, discovery, folder, same, write_file
from programs import WebServer, program, start
from support import enter, until

COUNT = 20
PROXY = ("127.60.3.1", 8000)

HAPROXY = """
defaults
  mode http
  retries 0
  timeout connect 30s
  timeout client 30s
  timeout server 30s
resolvers bruit
  nameserver first 127.60.0.1:8600
  nameserver second 127.60.0.2:8600
  accepted_payload_size 8192
  hold nx 0s
  timeout resolve 100ms
listen web
  bind 127.60.3.1:8000
  balance roundrobin
  server-template web 20 _web._tcp.service.consul resolvers bruit resolve-prefer ipv4 init-addr none
"""


def fetch() -> tuple[int, str]:
    connection = http.client.HTTPConnection(*PROXY, timeout=60)
    try:
        connection.request("GET", "/")
        response = connection.getresponse()
        return response.status, response.read().decode()
    except OSError as error:
        return 0, str(error)
    finally:
        connection.close()


def watch(node: Node, restarting: set[str], done: threading.Event, faults: list[str]) -> None:
    """A blocking query that may fail only while its own agent is down."""
    index = 0
    while not done.is_set():
        was_down = node.name in restarting
        try:
            answer = node.get(f"health/service/web?passing&index={index}&wait=1s")
        except (OSError, http.client.HTTPException) as error:
            if not was_down and node.name not in restarting:
                faults.append(f"{node.name}: {error!r}")
            done.wait(0.01)
            continue
        index = answer.index
        if answer.status == 503 and "shutting down" in answer.text:
            continue
        if answer.status != 200 or len(answer.json) != COUNT:
            faults.append(f"{node.name}: {answer.status} {answer.text[:80]}")


def load(done: threading.Event, faults: list[str]) -> None:
    while not done.wait(0.01):
        status, text = fetch()
        if status != 200:
            faults.append(f"HAProxy: {status} {text[:80]}")


@discovery(long=True, alone=True)
def test_a_rolling_upgrade_changes_no_answer(lab: Any, network: Any) -> None:
    enter(network.sides[0])
    os.environ["no_proxy"] = os.environ["NO_PROXY"] = "*"
    today = lab.binaries["ours"]
    lab.binaries["ours"] = os.environ.get("BRUIT_RELEASED", today)
    nodes: list[Node] = []
    for number in range(1, COUNT + 1):
        server = WebServer(f"127.60.0.{number}")
        service = {"name": "web", "port": 8080, "check": {"http": server.url + "/health", "interval": "2s"}}
        flags = ["-profile=lan", "-data-dir=" + folder(lab), "-retry-join=127.60.0.1", "-retry-join=127.60.0.2"]
        nodes.append(Node(lab, f"n{number}", flags, dns=True, config={"service": service}, address=server.host))
    for node in nodes:
        becomes(lambda node=node: node.get("health/service/web?passing").text.count('"Service":{'), COUNT, 60)
    start(lab, program("haproxy"), "-db", "-f", write_file(lab, "haproxy.cfg", HAPROXY))
    becomes(lambda: len({text for status, text in (fetch() for _ in range(COUNT)) if status == 200}), COUNT, 60)
    lab.binaries["ours"] = today
    restarting: set[str] = set()
    faults: list[str] = []
    done = threading.Event()
    threads = [threading.Thread(target=watch, args=(node, restarting, done, faults)) for node in nodes]
    threads.append(threading.Thread(target=load, args=(done, faults)))
    with contextlib.ExitStack() as stack:
        for thread in threads:
            thread.start()
            stack.callback(thread.join)
        stack.callback(done.set)
        for node in nodes:
            restarting.add(node.name)
            node.process.terminate()
            node.process.wait()
            node.start()
            until(lambda node=node: node.get("bruit/ready").status == 200, 60, f"{node.name} is synced")
            restarting.remove(node.name)
    same(faults, [])
