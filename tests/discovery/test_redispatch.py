"""Real HAProxy, with the manual's configuration, hides the loss of one of three instances from its clients."""
import http.client
import os
import re
import sys
import threading
from pathlib import Path
from typing import Any

from harness import Node, becomes, discovery, same, write_file
from programs import program, start
from support import Network, enter, inside, until

PAGE = Path(__file__).resolve().parents[2] / "docs/concepts/services.md"
# It answers with its address, in one write: no proxy can repeat a request whose answer has begun. It takes a moment, so
# that the fault meets requests on their way.
SERVER = """
import http.server, sys, time
class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def do_GET(self):
        time.sleep(0.05)
        self.wfile.write(b"HTTP/1.1 200 OK\\r\\nContent-Length: 9\\r\\n\\r\\n" + sys.argv[1].encode())
    do_POST = do_GET
http.server.ThreadingHTTPServer((sys.argv[1], 8080), Handler).serve_forever()
"""


class Client(threading.Thread):
    def __init__(self, method: str, connection: str) -> None:
        super().__init__(daemon=True)
        self.method, self.headers = method, {"Connection": connection}
        self.answers: list[str] = []
        self.is_done = False
        self.start()

    def run(self) -> None:
        connection = http.client.HTTPConnection("127.0.0.1", 8000)
        while not self.is_done:
            try:
                connection.request(self.method, "/", headers=self.headers)
                self.answers.append(connection.getresponse().read().decode())
            except (OSError, http.client.HTTPException) as error:
                self.answers.append(repr(error))
                connection.close()


def start_instances(lab: Any, network: Network) -> tuple[Node, dict[str, Any]]:
    """The first agent, and the server at each address. The last is alone on the second side of the network."""
    nodes: list[Node] = []
    servers = {}
    for number, side in (1, 1), (2, 1), (3, 2):
        address, namespace = network.add_address(side, number), network.sides[side - 1]
        node = Node(lab, f"web{number}", dns=True, address=address, namespace=namespace,
                    client_address=f"127.0.0.{number}", join=nodes[0] if nodes else None)
        with inside(namespace):
            servers[address] = start(lab, sys.executable, "-c", SERVER, address)
        node.register("web", Port=8080, Check={"HTTP": f"http://{address}:8080/", "Interval": "2s"})
        nodes.append(node)
    becomes(lambda: len(nodes[0].instances("web?passing")), 3)
    return nodes[0], servers


@discovery({"crash": {"is_crash": True}, "dead_host": {"is_crash": False}}, long=True, once=True)
def test_haproxy_redispatches(lab: Any, is_crash: bool) -> None:
    haproxy, network = program("haproxy"), Network()
    enter(network.sides[0])
    os.environ["no_proxy"] = os.environ["NO_PROXY"] = "*"
    agent, servers = start_instances(lab, network)
    [settings] = re.findall(r"haproxy.cfg <<END\n(.*?)^END", PAGE.read_text(), re.DOTALL | re.MULTILINE)
    start(lab, haproxy, "-db", "-n", "100", "-f", write_file(lab, "haproxy.cfg", settings))
    first = Client("GET", "close")
    until(lambda: set(first.answers[-20:]) >= set(servers), 60, "HAProxy uses all instances")
    first.is_done = True

    clients = [Client("GET", connection) for connection in ("close", "keep-alive") * 4]
    until(lambda: all(len(client.answers) > 5 for client in clients), 60, "all clients get answers")
    if is_crash:
        servers["10.81.2.3"].kill()
        servers["10.81.2.3"].wait()
    else:
        network.cut()
    clients.append(Client("POST", "close"))
    becomes(lambda: len(agent.instances("web?passing")), 2)
    # These further requests last until after HAProxy's next lookup.
    counts = {client: len(client.answers) + 40 for client in clients}
    until(lambda: all(len(client.answers) > count for client, count in counts.items()), 120, "all clients go on")
    same([(client.method, answer) for client in clients for answer in client.answers if answer not in servers], [])
