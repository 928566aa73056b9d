"""Agents with HTTP for the tests of service discovery. Processes and waiting are in tests/interop/support.py.

A test named test_http_11_12_what or test_dns_3_what covers those items of docs/spec/wire/consul-*.md.
"""
import json
import os
import tempfile

from support import Failure, interop, until

# support has put the rig on the path. The tests take Answer and Pending from here.
from rig.agent import HTTP_PORT
from rig.http_client import Answer, HttpClient, Pending  # noqa: F401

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


class Node(HttpClient):
    """A bruit agent with HTTP, and with DNS if asked. It has all attributes of support.Agent, such as kill()."""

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
    lab.meet()
    return [first, *others]
