"""The HTTP server: the protocol, who may, and the limits."""
import base64
import contextlib
import os
import resource
import socket

from dns_client import resolve
from harness import Answer, Node, becomes, discovery, same, write_file
from support import until


def exchange(node, text):
    """Sends raw text, and reads until the agent closes the connection."""
    received = b""
    with node.connect().sock as connection, contextlib.suppress(ConnectionError):
        connection.sendall(text.encode())
        while piece := connection.recv(65536):
            received += piece
    return received.decode()


def anonymous_kib(node):
    with open("/proc/%d/status" % node.process.pid, encoding="utf-8") as file:
        return next(int(line.split()[1]) for line in file if line.startswith("RssAnon"))


def gauge(node, name):
    return int(node.get("/metrics").text.split("\nbruit_http_%s " % name)[1].split()[0])


@discovery()
def test_ambiguous_heads_are_refused(lab):
    node = Node(lab)
    for more, status in (("Host: localhost", " 400 "), ("Content-Length: 1", " 400 "), ("X: y", " 200 ")):
        head = "PUT /v1/kv/a HTTP/1.0\r\nHost: localhost \r\nContent-Length: 2\r\n%s\r\n\r\nab" % more
        same(exchange(node, head)[8:13], status)


@discovery()
def test_http_5_forms_of_requests(lab):
    node = Node(lab)
    connection = node.connect()
    first_socket = connection.sock
    for headers in ({"Upgrade": "h2c", "Connection": "Upgrade, HTTP2-Settings"}, {"X-Consul-Token": ""},
                    {"Expect": "100-continue"}, {"Content-Type": "application/x-www-form-urlencoded"}):
        connection.request("PUT", "/v1/kv/a", str(headers), headers)
        Answer(connection.getresponse()).expect(200)
        connection.request("GET", "/v1/kv/a?raw", headers={"Content-Length": "0", **headers})
        same(Answer(connection.getresponse()).text, str(headers))
    assert connection.sock is first_socket
    waiting = "GET /v1/kv/a?index=%d&wait=10ms HTTP/1.1\r\nHost: localhost\r\n\r\n" % node.get("kv/a").index
    same(exchange(node, waiting * 3 + "GET %s/v1/kv/a HTTP/1.0\r\n\r\n" % node.url).count("200 OK"), 4)


@discovery({"answers": {}, "memory": {"awaits_trim": True}}, long=["memory"], seconds_max=300)
def test_http_5_a_thousand_queries_wait(lab, awaits_trim=False):
    resource.setrlimit(resource.RLIMIT_NOFILE, (4096, 4096))
    node = Node(lab)
    index = node.get("health/service/web").index
    queries = [node.send("GET", "health/service/web?index=%d&n=%d" % (index, n % 700)) for n in range(1200)]
    becomes(lambda: gauge(node, "waiting_requests"), 1200)
    for query in queries[:200]:
        query.connection.close()
    becomes(lambda: gauge(node, "connections"), 1000 + 1)
    assert not any(query.is_answered() for query in queries[200:])
    node.register("web")
    same({query.answer().body for query in queries[200:]}, {node.get("health/service/web").body})
    with open("/proc/%d/maps" % node.process.pid, encoding="utf-8") as file:
        has_plain_heap = "[heap]" in file.read()    # a sanitizer has its own allocator
    if awaits_trim and has_plain_heap:
        until(lambda: anonymous_kib(node) < 8000, 90, "the connections' memory is returned")


@discovery()
def test_a_leave_ends_open_requests(lab):
    node = Node(lab)
    query = node.watch("kv/a")
    unfinished = node.send("PUT", "kv/a", "half", {"Content-Length": "8"})
    node.put("agent/leave")
    query.answer().expect(503, "shutting down")
    becomes(node.process.poll, 0)
    unfinished.connection.close()   # only now: it must not have delayed the exit


@discovery()
def test_foreign_pages_neither_read_nor_write(lab):
    node = Node(lab, flags=["-http-allow-host=proxy.example"])
    for headers in ({"Host": "evil.example:8500"}, {"Host": "localhost.evil.example"}, {"Host": "127.0.0.1.example"},
                    {"Host": "evil.example", "Origin": "http://evil.example", "Sec-Fetch-Site": "same-origin"},
                    {"Origin": "http://evil.example"}, {"Origin": "null"}, {"Origin": node.url + "0"},
                    {"Sec-Fetch-Site": "cross-site"}, {"Sec-Fetch-Site": "same-site"}):
        for method in ("GET", "PUT", "OPTIONS"):
            node.request(method, "kv/a", "x", headers).expect(403, "Permission denied")
    node.get("kv/a").expect(404)
    for headers in ({}, {"Content-Type": "text/plain;application/json"}, {"Content-Type": "multipart/form-data"}):
        node.request("POST", "query", "{}", headers).expect(415, "application/json")
    for headers in ({"Host": "LOCALHOST:1"}, {"Host": "[::1]:8500"}, {"Sec-Fetch-Site": "none"}, {"Origin": node.url},
                    {"Host": "proxy.example", "Origin": "https://proxy.example"}):
        node.request("PUT", "kv/a", "x", headers).expect(200)


@discovery()
def test_tokens_and_their_rotation(lab):
    path = write_file(lab, "tokens", "read reader\nwrite writer\n")
    node = Node(lab, flags=["-http-token-file=" + path])
    for token, read, write in (("writer", 200, 200), ("reader", 200, 403), ("write", 403, 403), ("", 403, 403)):
        basic = "Basic " + base64.b64encode(b"user:" + token.encode()).decode()
        for query, headers in (("?token=" + token, {"Host": "any.example"}), ("", {"X-Consul-Token": token}),
                               ("", {"Authorization": "Bearer " + token}), ("", {"Authorization": basic})):
            node.request("PUT", "kv/a" + query, "x", headers).expect(write)
            node.get("kv/a" + query, headers).expect(read)
    revoked, kept = node.watch("kv/a?token=reader"), node.watch("kv/a?token=writer")
    os.replace(write_file(lab, "tokens", ""), path)
    node.put("agent/reload?token=writer", status=500)
    until(lambda: node.log_since(0, "Keeping the old HTTP tokens"), 30, "a complaint about the empty file")
    same([node.get("kv/a" + query).status for query in ("", "?token=reader")], [403, 200])
    os.replace(write_file(lab, "tokens", "writer\nread next"), path)
    node.put("agent/reload?token=writer")
    revoked.answer().expect(403)
    same((node.get("kv/a?token=next").status, kept.is_answered()), (200, False))


@discovery()
def test_another_host_is_refused_without_a_token(lab, network):
    node = Node(lab, address=network.add_address(1, 1), namespace=network.sides[0])
    node.get("catalog/services", {"Host": "localhost", "X-Forwarded-For": "127.0.0.1"}).expect(403, "only clients on")


@discovery()
def test_mistakes_end_the_start_with_advice(lab):
    node = Node(lab)
    free = lab.block.address(1)
    for flag, words in (("-http-addr=%s:%d" % node.http_address, "give another -http-addr"),
                        ("-http-token-file=" + write_file(lab, "tokens", "#\nraed x"), "line 2 must be"),
                        ("-rpc-auth=secret", "set -http-token-file too"),
                        ("-http-token-file=/nonexistent", "no such file")):
        code, out, err = lab.command("ours", "agent", "-bind=" + free, "-rpc-addr=%s:0" % free,
                                     *([] if "-http-addr" in flag else ["-http-addr=" + free]), flag)
        assert code == 1 and words in out and not err, (code, out, err)


@discovery()
def test_validate_wants_tokens_beside_rpc_auth(lab):
    for more, wanted in (({}, 0), ({"http_addr": ":1"}, 1), ({"http_addr": ":1", "http_token_file": "tokens"}, 0)):
        code, out, err = lab.command("ours", "validate", write_file(lab, "a.json", {"rpc_auth": "secret", **more}))
        same((code, (out + err).count("set -http-token-file too")), (wanted, wanted))


@discovery()
def test_limits_of_size(lab):
    node = Node(lab)
    body = bytes(512 * 1024)
    node.put("agent/maintenance?enable=0", body)
    for larger in (body + b" ", iter([body, b" "]), body * 8):
        node.request("PUT", "agent/service/register", larger).expect(413, "the limit is 524288 bytes")
    node.request("PUT", "kv/a", None, {"Content-Length": str(10 ** 12)}).expect(413)
    node.get("catalog/services", {"Cookie": "a=" + "x" * 7000}).expect(200)
    node.get("catalog/services?" + "&tag=a" * 63).expect(200)
    node.get("catalog/services?" + "&tag=a" * 64).expect(414, "64 parameters")
    node.get("catalog/services", {"X-Long": "x" * 65536}).expect(431, "65536 bytes")
    for text in ("/" + "x" * 70000 + " HTTP/1.0", "/?" + "a&" * 3000 + " HTTP/1.0", "/ HTTP/1.0" + "\r\na: b" * 3000):
        assert exchange(node, "GET %s\r\n\r\n" % text).startswith(("HTTP/1.1 414", "HTTP/1.1 431")), text[:20]
    for text in ("GET", "GET  HTTP/1.0", "\0\1\2", "PUT /v1/kv/a HTTP/1.0\r\nContent-Length: -1",
                 "PUT /v1/kv/a HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\nzz"):
        assert "200 OK" not in exchange(node, text + "\r\n\r\nnonsense\r\n\r\n")
    node.get("kv/a").expect(404)


def hold_connections(node, count):
    """Each sends a byte, because the kernel would keep a silent one from the agent."""
    held = [node.connect() for _ in range(count)]
    for connection in held:
        connection.sock.send(b"G")
    return held


@discovery()
def test_limit_of_connections(lab):
    resource.setrlimit(resource.RLIMIT_NOFILE, (300, 300))
    node = Node(lab)
    held = hold_connections(node, 100)
    node.get("status/leader").expect(429, "this agent serves 100")
    held += hold_connections(node, 60)
    node.get("status/leader").expect(429, "this agent serves 100")
    same(list(node.members()), ["alpha"])
    for connection in held:     # these clients go in the middle of a request
        with contextlib.suppress(OSError):
            connection.sock.send(b"ET /v1", socket.MSG_MORE)
        connection.close()
    becomes(lambda: node.get("status/leader").status, 200)


@discovery()
def test_probes_are_answered_beyond_the_limit_of_connections(lab):
    """The probe waits in the kernel amid 600 other connections, which the agent finds all at once."""
    resource.setrlimit(resource.RLIMIT_NOFILE, (2000, 2000))
    node = Node(lab)
    node.get("bruit/ready").expect(200)
    held = hold_connections(node, 666)
    node.get("status/leader").expect(429)
    node.pause()
    held += hold_connections(node, 300)
    probes = [node.send("GET", path) for path in ("/", "bruit/ready")]
    held += hold_connections(node, 300)
    node.resume()
    for probe in probes:
        same((probe.answer().status, probe.connection.sock), (200, None))
    slow = node.connect()
    held = held[:666] + [node.connect() for _ in range(100)]
    for _ in range(10):
        node.get("status/leader").expect(429)
    slow.request("GET", "/v1/bruit/ready")
    same(slow.getresponse().status, 200)


@discovery({"512": {"files": 512}, "1024": {"files": 1024}})
def test_probes_and_members_are_answered_when_clients_fill_all_shares(lab, files):
    resource.setrlimit(resource.RLIMIT_NOFILE, (2048, 2048))
    program = lab.binaries["ours"]
    lab.binaries["ours"] = write_file(lab, "limited", f'#!/bin/sh\nulimit -n {files}; exec "{program}" "$@"\n')
    os.chmod(lab.binaries["ours"], 0o700)
    node = Node(lab, dns=True)
    node.get("bruit/ready").expect(200)
    held = [socket.create_connection(node.rpc_address) for _ in range(files * 9 // 16)]
    held += [socket.create_connection(node.dns_address) for _ in range(256)]
    held += hold_connections(node, files // 3)
    node.get("bruit/ready").expect(200)
    node.get("status/leader").expect(429, "open files")
    node.pause()
    held += [node.connect() for _ in range(200)]
    probe = node.send("GET", "bruit/ready")
    held += [node.connect() for _ in range(200)]
    node.resume()
    same(probe.answer().status, 200)
    same(resolve(node, "alpha.node.consul", tcp=True).rcode, "NOERROR")
    other = Node(lab, "beta", join=node)
    becomes(lambda: sorted(other.members()), ["alpha", "beta"])


@discovery(long=True)
def test_large_results_are_limited_and_small_reads_go_on(lab):
    """Each query has a result of its own, with 8 MiB. No client reads before all have their answer."""
    node = Node(lab)
    for number in range(96):
        node.put("kv/%d" % number, "x" * 65536)
    index = node.get("kv/?recurse").index
    queries = [node.send("GET", "kv/?recurse&index=%d&n=%d" % (index, n)) for n in range(24)]
    until(lambda: sum(query.is_answered() for query in queries) >= 6, 30, "the queries above the limit are refused")
    node.get("status/leader").expect(200)
    node.put("kv/new")
    until(lambda: all(query.is_answered() for query in queries), 30, "all answers")
    assert [query.answer().status for query in queries].count(200) <= 17
    becomes(lambda: node.get("kv/?recurse").status, 200)


@discovery()
def test_what_other_clients_and_proxies_expect(lab):
    node = Node(lab)
    node.register("web", SocketPath="/run/web", Locality={"Zone": "z"})
    service = node.read('health/service/web?filter=Service.Proxy.DestinationServiceName!=x')[0]["Service"]
    same((service["SocketPath"], service["Locality"]["Zone"], "TaggedAddresses" in service), ("/run/web", "z", False))
    same(node.read("catalog/node/" + node.read("catalog/nodes")[0]["ID"])["Node"]["Node"], "alpha")
    for path in ("agent/host", "agent/version", "coordinate/node/alpha", "coordinate/datacenters"):
        assert node.read(path)
    node.put("kv/a", "b")
    assert all(0 < node.get(path).index < 10 ** 14 for path in ("kv/a", "kv/none", "catalog/services"))
    same(exchange(node, "GET /v1/kv/a HTTP/1.1\r\n\r\n")[8:13], " 400 ")
    head = "PUT /v1/%s HTTP/1.1\r\nHost: localhost\r\n%s\r\n"
    with node.connect().sock as client:
        client.sendall((head % ("bruit/event/deploy", "")).encode())
        client.shutdown(socket.SHUT_WR)
        same(client.recv(12), b"HTTP/1.1 200")
    endless = head % ("kv/a", "Transfer-Encoding: chunked\r\n") + "100000\r\n" + "x" * 600000
    same(exchange(node, endless)[8:13], " 413 ")


@discovery()
def test_a_large_service_shows_each_change(lab):
    services = [{"id": "%03d" % n, "name": "web", "check": {"ttl": "1h", "status": "passing"}} for n in range(300)]
    node = Node(lab, config={"services": services})
    same(len(node.instances("web?passing")), 300)
    node.put("agent/check/fail/service:007")
    node.put("agent/service/deregister/008")
    node.put("agent/maintenance?enable=true")
    rows = node.read("health/service/web")
    same((len(rows), {len(row["Checks"]) for row in rows}, rows[7]["Checks"][-1]["Status"]), (299, {3}, "critical"))
    same(node.read("health/service/web?again"), rows)
