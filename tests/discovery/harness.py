"""Agents with HTTP for the tests of service discovery. Processes and waiting are in tests/interop/support.py.

A test named test_http_11_12_what or test_dns_3_what covers those items of docs/internals/wire/consul-*.md.
"""
import http.client
import json
import os
import select
import socket
import tempfile

from support import PATIENCE, Failure, inside, interop, until

HTTP_PORT = 8500
DNS_PORT = 8600
SECONDS = 30    # for what happens at once on an idle machine
VECTORS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "vectors", "consul")


def discovery(cases=None, **options):
    """Registers a test, like support.interop()."""
    return interop(cases, **{"ours_only": True, "needs_serf": False, **options})


def same(got, wanted):
    if got != wanted:
        raise Failure("got %.1500r, wanted %.1500r" % (got, wanted))


def becomes(question, wanted, seconds=SECONDS):
    until(lambda: question() == wanted, seconds, lambda: "got %.1500r, wanted %.1500r" % (question(), wanted))


def folder(lab):
    """A directory that is removed at the end of the test."""
    return lab.cleanup.enter_context(tempfile.TemporaryDirectory(prefix="bruit-discovery-"))


def write_file(lab, name, content):
    path = os.path.join(folder(lab), name)
    with open(path, "w", encoding="utf-8") as file:
        file.write(content if isinstance(content, str) else json.dumps(content))
    return path


class Answer:
    def __init__(self, response):
        self.status, self.headers, self.body = response.status, response.headers, response.read()
        self.text = self.body.decode("utf-8", "replace")
        self.index = int(self.headers.get("X-Consul-Index", 0))

    @property
    def json(self):
        return json.loads(self.body)

    def expect(self, status, words=""):
        if self.status != status or words not in self.text:
            raise Failure("got %d %.500r, wanted %d %r" % (self.status, self.text, status, words))
        return self


class Pending:
    """A request that was sent, and whose answer has not been read."""

    def __init__(self, connection):
        self.connection = connection

    def is_answered(self, seconds=0.0):
        poll = select.poll()
        poll.register(self.connection.sock, select.POLLIN)
        return bool(poll.poll(seconds * 1000))

    def answer(self):
        try:
            return Answer(self.connection.getresponse())
        finally:
            self.connection.close()


class Node:
    """A bruit agent with HTTP, and with DNS if asked. It has all attributes of support.Agent, such as kill().

    A path without a leading slash is below /v1/. A body that is a dict is sent as JSON.
    """

    def __init__(self, lab, name="alpha", flags=(), dns=False, config=None, client_address=None, **options):
        address = client_address or options.get("address") or lab.block.address(len(lab.agents))
        self.http_address, self.dns_address = (address, HTTP_PORT), (address, DNS_PORT)
        self.url = "http://%s:%d" % self.http_address
        flags = ["-profile=local", "-http-addr=%s:%d" % self.http_address, *flags]
        flags += ["-dns-addr=%s:%d" % self.dns_address] if dns else []
        flags += ["-config-file=" + write_file(lab, "config.json", config)] if config else []
        self.agent = lab.agent("ours", name=name, flags=flags, **{"tags": {}, **options})

    def __getattr__(self, name):
        return getattr(self.agent, name)

    def connect(self):
        connection = http.client.HTTPConnection(*self.http_address)
        with inside(self.agent.namespace):
            connection.sock = socket.create_connection(self.http_address, SECONDS * PATIENCE)
        return connection

    def send(self, method, path, body=None, headers=None):
        connection = self.connect()
        connection.request(method, path if path.startswith("/") else "/v1/" + path,
                           json.dumps(body) if isinstance(body, dict) else body, headers or {})
        return Pending(connection)

    def request(self, method, path, body=None, headers=None):
        return self.send(method, path, body, headers).answer()

    def get(self, path, headers=None):
        return self.request("GET", path, headers=headers)

    def read(self, path):
        """The JSON of a GET that must succeed."""
        return self.get(path).expect(200).json

    def put(self, path, body=None, status=200):
        return self.request("PUT", path, body).expect(status)

    def register(self, name, **fields):
        self.put("agent/service/register", {"Name": name, **fields})

    def instances(self, name_and_query):
        """The IDs that health/service lists."""
        return [row["Service"]["ID"] for row in self.read("health/service/" + name_and_query)]

    def watch(self, path, wait="5m"):
        """Begins a blocking query at the current index, which the result has as `index`."""
        index = self.get(path).index
        pending = self.send("GET", "%s%sindex=%d&wait=%s" % (path, "&" if "?" in path else "?", index, wait))
        pending.index = index
        self.get("status/leader")   # the agent has taken the query when it answers a later request
        return pending


def cluster(lab, count, **options):
    """Nodes named alpha, beta and gamma that know each other."""
    first = Node(lab, **options)
    others = [Node(lab, name, join=first, **options) for name in ("beta", "gamma")[:count - 1]]
    lab.agree()
    return [first, *others]
