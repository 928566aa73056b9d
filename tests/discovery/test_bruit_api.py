"""/v1/bruit, its stream, and the files of the page."""
import json
import os
import re
import signal
import time
from pathlib import Path
from urllib.parse import quote

from harness import SECONDS, Node, becomes, cluster, discovery, same, write_file
from support import Network


class Stream:
    def __init__(self, node):
        self.response = node.send("GET", "bruit/stream").connection.getresponse()
        assert self.response.headers["Content-Type"].startswith("text/event-stream")
        self.unclaimed = []
        self.expect("ready")

    def expect(self, kind, **fields):
        """Takes the oldest event of this kind that has these fields."""
        while True:
            for event in self.unclaimed:
                if event[0] == kind and all(event[1].get(key) == value for key, value in fields.items()):
                    self.unclaimed.remove(event)
                    return event[1]
            line = self.response.readline().decode()
            assert line, "the stream ended"
            if line.startswith("event: "):
                self.unclaimed.append((line[7:-1], json.loads(self.response.readline()[6:])))
                print(self.unclaimed[-1])


def put_key(node, key, value):
    node.rpc().call("kv-put", {"Key": key, "Value": value}, has_answer=True)


@discovery()
def test_the_life_of_a_member(lab):
    alpha = Node(lab, flags=["-watch=off"])     # so that a suspicion comes before the failure
    stream = Stream(alpha)
    same(alpha.read("bruit/doctor"), {"healthy": True, "findings": []})
    beta = Node(lab, "beta", join=alpha, tags={"zone": "a\nb"})
    joined = stream.expect("member", Name="beta", Status="alive", Addr=beta.gossip_address, Tags={"zone": "a\nb"})
    assert abs(joined["Since"] / 1000 - time.time()) < SECONDS
    beta.register("web")
    stream.expect("member", Services=[{"ID": "web", "Name": "web", "Health": "passing"}])
    becomes(lambda: list(alpha.read("bruit/distances")), ["beta"])
    beta.kill()
    stream.expect("member", Name="beta", Status="suspect")
    accusation = stream.expect("why", About="beta", Kind="suspected")
    stream.expect("member", Status="failed", Services=[{"ID": "web", "Name": "web", "Health": "critical"}])
    assert accusation in alpha.read("bruit/why/beta")["Lines"]
    same({row["Name"]: row["Status"] for row in alpha.read("bruit/members")["Members"]},
         {"alpha": "alive", "beta": "failed"})
    finding = alpha.read("bruit/doctor")["findings"][-1]
    same((finding["id"], finding["who"]), ("failed", "beta (%s)" % beta.gossip_address))
    alpha.rpc().call("force-leave", {"Node": "beta", "Prune": True})
    stream.expect("member", Name="beta", Status="none")


@discovery()
def test_the_doctor_knows_of_a_failed_join(lab):
    node = Node(lab, flags=["-retry-join=" + lab.block.address(9)])
    becomes(lambda: [finding["id"] for finding in node.read("bruit/doctor")["findings"]], ["alone"])


@discovery()
def test_events_and_queries(lab):
    alpha, beta = cluster(lab, 2, flags=["-event-handler=query:echo=cat"], tags={"role": "db"})
    stream = Stream(beta)
    alpha.put("bruit/event/a%0A%0Aevent:%20b", b"\xff")
    stream.expect("user", Name="a\n\nevent: b", Payload_base64="/w==")
    answers = alpha.put("bruit/query/echo?node=beta&tag=role=d.&timeout=25s", "hello").json["Answers"]
    same(answers, [{"From": "beta", "Payload": "", "Type": "ack"},
                   {"From": "beta", "Payload": "hello\n", "Type": "response"}])
    stream.expect("query", Name="echo", Payload="hello")
    same(alpha.put("bruit/query/echo?tag=role=web&timeout=100ms").json, {"Answers": []})


@discovery()
def test_open_requests_end_with_their_client_or_the_agent(lab):
    node = Node(lab)
    stream = Stream(node)

    def count_descriptors():
        return len(os.listdir("/proc/%d/fd" % node.process.pid))
    before = count_descriptors()
    pending = node.send("PUT", "bruit/query/first?timeout=1h")
    stream.expect("query", Name="first")
    pending.connection.close()
    becomes(lambda: count_descriptors() <= before, True)
    pending = node.send("PUT", "bruit/query/second?timeout=1h")
    stream.expect("query", Name="second")
    node.process.send_signal(signal.SIGINT)
    same(node.process.wait(SECONDS), 0)


@discovery()
def test_owners_aggregates_and_keys(lab):
    node = Node(lab)
    same(node.read("bruit/owners?key=a&key=b&count=2"),
         node.rpc().call("owner", {"Keys": ["a", "b"], "Count": 2}, has_answer=True))
    same(node.read("bruit/owners?key=a&tag=pool=mail")["Owners"], [[]])
    same(node.read("bruit/shares")["Members"][0]["Share"], 1)
    node.put("bruit/aggregate/heat?number=-1.5")
    node.put("bruit/aggregate/version?text=v2")
    same(node.read("bruit/aggregate/heat?what=sum")["Value"], -1.5)
    same(node.read("bruit/top/version")["Items"][0]["Text"], "v2")
    node.request("DELETE", "bruit/aggregate/heat").expect(200)
    same(node.read("bruit/aggregates?name=heat")["Values"], [])
    put_key(node, b"a/1", b"one")
    stream = Stream(node)
    put_key(node, b"a/2", b"\xff")
    stream.expect("kv", Keys=["a/2"], More=False)
    same(node.read("bruit/key/a/1")["Entries"][0]["Value"], "one")
    same([row["Value_base64"] for row in node.read("bruit/keys?prefix=a/&after=a/1&values")["Entries"]], ["/w=="])


@discovery({"swim": {"flags": []}, "unwatched": {"flags": ["-watch=off"]},
            "heartbeat": {"flags": ["-detector=heartbeat"], "release": "0.7+"}})
def test_members_show_their_release(lab, flags, release="0.8+"):
    alpha, _ = cluster(lab, 2, flags=flags)
    becomes(lambda: alpha.read("bruit/releases"), {"alpha": release, "beta": release})

    def members(*words):
        return lab.command("ours", "members", "-rpc-addr=" + alpha.rpc_text, "-name=beta", *words)[1]
    assert members("-detailed").endswith(f"[2, 5]  Release: {release}\n")
    same(json.loads(members("-detailed", "-format=json"))["members"][0]["release"], release)
    assert "elease" not in members() + members("-format=json")


@discovery({watch: {"watch": watch} for watch in ("on", "off")})
def test_a_member_behind_a_blocked_line_shows_its_release(lab, watch):
    """No packet passes between alpha and gamma, so each has only what beta tells of the other."""
    network, nodes = Network(), []
    network.ip(network.router, "route add blackhole default table 66")
    for ends in ("10.81.1.1", "10.81.2.3"), ("10.81.2.3", "10.81.1.1"):
        network.ip(network.router, "rule add from %s to %s table 66" % ends)
    for name, side, host in ("beta", 2, 2), ("alpha", 1, 1), ("gamma", 2, 3):
        nodes.append(Node(lab, name, ["-watch=" + watch], address=network.add_address(side, host),
                          namespace=network.sides[side - 1], client_address="127.0.0.%d" % host,
                          join=nodes[0] if nodes else None))
    becomes(lambda: [node.read("bruit/releases") for node in nodes],
            [dict.fromkeys(("alpha", "beta", "gamma"), "0.8+")] * 3)


@discovery()
def test_the_pages_of_a_folder_have_each_name_once(lab):
    node = Node(lab)
    folders, keys = ["a/%03d/" % i for i in range(99)], ["a/k\0%03d" % i for i in range(200)]
    for key in ["a", "a/", "a0", *keys, *(name + "x/y" for name in folders)]:
        put_key(node, key.encode(), ("x" + "é" * 100).encode())
    put_key(node, b"a/098/".ljust(512, b"\xff"), b"")   # in the folder that ends the first page
    node.put("kv/flagged?flags=1", "")
    same([(row["Key"], row["Folder"]) for row in node.read("bruit/folder")["Entries"]],
         [("a", False), ("a/", True), ("a0", False), ("flagged", False)])
    pages = [node.read("bruit/folder?prefix=a/")]
    while "Next" in pages[-1]:
        pages.append(node.read("bruit/folder?prefix=a/&page=" + quote(pages[-1]["Next"])))
    same((len(pages), [row["Key"] for page in pages for row in page["Entries"]]), (3, ["a/", *folders, *keys]))
    same(pages[0]["Entries"][0]["Preview"], "x" + "é" * 60)


@discovery()
def test_a_write_takes_the_options_of_the_command(lab):
    alpha, beta = cluster(lab, 2)

    def entry(key):
        [only] = beta.read("bruit/key/" + key)["Entries"]
        return only
    for value in "old", "new":
        answer = alpha.put("bruit/key/k", value).json
        same((entry("k")["Value"], entry("k")["VersionText"]), (value, answer["VersionText"]))
    alpha.put("bruit/key/k?ttl=1h&version=" + answer["VersionText"], "brief")
    assert entry("k")["Lifetime"] == "expires" and 3500e9 < entry("k")["TTL"] <= 3600e9
    alpha.put("bruit/key/k", "lasting")
    same(entry("k")["Lifetime"], "")
    same(alpha.put("bruit/key/online?owner=beta&ack=2", "1").json["Held"], 2)
    same(entry("online")["Owner"], "beta")
    for method in "PUT", "DELETE":
        for key, option, reason in ("a", "ack=3", "of 3 members"), ("b", "ack-zones=1", "0 of 1 zones"):
            alpha.request(method, f"bruit/key/{key}?timeout=100ms&{option}").expect(500, reason)
    for wrong in "ttl=30 ttl=0s ttl= ack=0 ack=65 ack-zones=x owner= owner=beta&ttl=1s version=".split():
        alpha.request("PUT", "bruit/key/k?" + wrong, "wrong").expect(400, wrong.partition("=")[0])
    alpha.request("DELETE", "bruit/key/k?ttl=1s").expect(400, "ttl")
    same(alpha.read("bruit/key/k")["Entries"][0]["Value"], "lasting")
    alpha.request("DELETE", "bruit/key/k").expect(200)
    beta.get("bruit/key/k").expect(404)
    alpha.request("DELETE", "bruit/key/k").expect(404)


@discovery()
def test_an_edit_changes_only_the_bytes_of_the_version_that_it_names(lab):
    tokens = write_file(lab, "tokens", "write all\nwrite team key:a/\n")
    node = Node(lab, flags=["-data-dir=" + os.path.dirname(tokens) + "/data", "-http-token-file=" + tokens])

    def entry():
        return node.read("bruit/key/a/k?token=all")["Entries"][0]
    for fields in ({"Flags": 2**64 - 1}, {"Lifetime": "expires", "TTL": 3600 * 10**9}, {"Lifetime": "owned"}):
        node.rpc().call("kv-put", {"Key": b"a/k", "Value": b"old", **fields}, has_answer=True)
        written, old = time.monotonic_ns(), entry()
        path = "bruit/key/a/k?version=%d&token=" % old["Version"]
        if old["Owner"]:
            node.put(path + "team", "new", status=403)
        time.sleep(0.05)    # an idle engine does not see this time pass
        idle = time.monotonic_ns() - written
        node.put(path + "all", "new")
        for method in ("PUT", "DELETE"):
            node.request(method, path + "all").expect(409, "Nothing was written")
        new = entry()
        same([new[name] for name in ("Value", "Flags", "Lifetime", "Owner")],
             ["new", old["Flags"], old["Lifetime"], old["Owner"]])
        assert old["TTL"] == 0 or old["TTL"] / 2 < new["TTL"] < fields["TTL"] - idle / 2
    node.put("bruit/key/b?key=a/b&version=0&token=team", status=403)
    node.request("DELETE", "bruit/key/a/k?token=team&version=%d" % new["Version"]).expect(200)
    same(node.read("bruit/keys?token=all")["Entries"], [])


@discovery()
def test_mistakes_get_a_sentence(lab):
    node = Node(lab)
    for method, path, status, words in [
        ("PUT", "event/", 400, "'name' must be given"),
        ("PUT", "event/x?coalesce=perhaps", 400, "true or false"),
        ("PUT", "query/x?timeout=5", 400, "duration"),
        ("PUT", "query/x?tag=role", 400, "key=value"),
        ("PUT", "query/x?until=never", 400, "acked"),
        ("PUT", "query/x?relay-factor=256", 400, "too large"),
        ("PUT", "query/_serf_install-key", 400, "prefix"),
        ("PUT", "aggregate/x?number=many", 400, "a number"),
        ("PUT", "aggregate/x", 400, "must not be empty"),
        ("GET", "owners?key=a&count=-1", 400, "whole number"),
        ("GET", "owners?key=a&count=33", 400, "1 to 32"),
        ("GET", "aggregate/load?what=avg", 400, "mean"),
        ("GET", "aggregate/load?what=quantile&quantile=nan", 400, "0 to 1"),
        ("GET", "key/nothing", 404, "no such key"),
        ("DELETE", "key/nothing?version=0", 404, "no such key"),
        ("PUT", "key/x?version=-1", 400, "'version' must be"),
        ("PUT", "key/x?version=%d" % 2**64, 400, "'version' must be"),
        ("PUT", "key/?version=0", 400, "1 to 512 bytes"),
        ("PUT", "key/.consul-flags/x?version=0", 400, "reserved"),
        ("GET", "folder?page=" + "A" * 700, 400, "'page' must be"),
    ]:
        node.request(method, "bruit/" + path).expect(status, words)
    node.request("PUT", "bruit/event/x", "x" * 60000).expect(400, "limit")
    node.request("PUT", "bruit/event/x", "x" * 70000).expect(413, "datagram")


@discovery()
def test_each_route_takes_its_documented_parameters_and_refuses_other_input(lab):
    node = Node(lab)
    page = (Path(__file__).resolve().parents[2] / "docs/reference/http.md").read_text()
    rows = re.findall(r"^\| ((?:GET|PUT|DELETE)[A-Z, ]*) `(.+?)`.*?\|(.*?)\|", page.split("## bruit's own")[1], re.M)
    assert len(rows) > 25
    for methods, path, cell in rows:
        names = re.findall(r"`([a-z-]+)[`=]", re.sub(r"\(or .*?\)", "", cell))
        for method in methods.split(", "):  # the first unknown parameter is the one that is named
            query = "&".join([*names, "_=1", "", "pretty", "token=", "zzzzzz"])
            node.request(method, f"bruit/{path}?{query}").expect(400, "Unknown parameter 'zzzzzz'. This route takes")
    for method, path, body, words in [
        ("PUT", "event/x?coalese", "", "did you mean 'coalesce'? This route takes the parameters name, coalesce"),
        ("GET", "members?prety", None, "did you mean 'pretty'? This route takes no parameters"),
        ("GET", "keys?=a", None, "Unknown parameter ''"),
        ("PUT", "aggregate/x?number=1&number=2", "", "'number' has two values"),
        ("PUT", "aggregate/x?name=y&number=1", "", "'name' differs from the end of the path"),
        ("PUT", "aggregate/x?number=1", '{"text": "a"}', "Unexpected body"),
        ("DELETE", "key/x?version=0", '{"ack": 2}', "Unexpected body"),
    ]:
        node.request(method, "bruit/" + path, body).expect(400, words)
    same(node.read("bruit/aggregates?name=x&_=17&")["Values"], [])
    node.put("bruit/aggregate/x?name=x&number=1&number=1", "{}")
    node.get("catalog/nodes?zzzzzz").expect(200)


@discovery()
def test_only_the_files_of_the_page_need_no_token(lab):
    node = Node(lab, flags=["-http-token-file=" + write_file(lab, "tokens", "read look\nwrite touch\n")])
    for path in (Path(__file__).resolve().parents[2] / "src/agent/page").iterdir():
        answer = node.get("/" if path.name == "index.html" else "/page/" + path.name).expect(200)
        same(answer.body, path.read_bytes())
        policy = answer.headers["Content-Security-Policy"]
        assert "default-src 'none'" in policy and "frame-ancestors 'none'" in policy and "unsafe" not in policy
    node.get("/page/missing.js").expect(404)
    for path in ["/metrics", "bruit/members", "bruit/stream", "bruit/distances", "bruit/doctor", "bruit/keys"]:
        node.get(path).expect(403)
    for path in ["event/x?", "query/x?until=acked&", "aggregate/x?number=1&"]:
        node.put("bruit/%stoken=look" % path, status=403)
        node.put("bruit/%stoken=touch" % path)
