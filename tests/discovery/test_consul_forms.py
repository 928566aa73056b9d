"""Parameters, headers and settings that Consul's HTTP handlers read, and that its clients rely on."""
import os
import sys
from typing import Any

from certificates import Secure, ask
from harness import Node, becomes, discovery, same
from programs import start
from support import now
from test_check_kinds import expect_results, make_certificate
from test_cut_off import PASSING, cut_one_from_two


@discovery({"default": {"key": "default_query_time", "wait": ""},
            "negative": {"key": "default_query_time", "wait": "&wait=-1h"},
            "maximum": {"key": "max_query_time", "wait": "&wait=1h"}})
def test_http_19_the_settings_limit_a_wait(lab: Any, key: str, wait: str) -> None:
    """A proxy that cuts idle connections after a minute needs a shorter wait than the client asks for."""
    node = Node(lab, config={key: "300ms"})
    index, started = node.get("catalog/services").index, now()
    node.get(f"catalog/services?index={index}{wait}").expect(200)
    assert now() - started >= 0.3


@discovery()
def test_max_stale_is_stale_until_the_partition_is_older(lab: Any) -> None:
    _, node, _ = cut_one_from_two(lab, "on")
    node.get(PASSING + "&max_stale=0s").expect(500, "cut off")
    same(len(node.read(PASSING + "&max_stale=1h")), 2)
    becomes(lambda: node.get(PASSING + "&stale&max_stale=1ms").status, 500)
    node.get(PASSING + "&max_stale=soon").expect(400, "Invalid max_stale")
    node.get(PASSING + "&max_stale=1h&consistent").expect(400, "conflicting")


@discovery()
def test_a_route_without_its_final_slash_is_redirected(lab: Any) -> None:
    node = Node(lab)
    for method, path, location in (("GET", "kv?recurse", "/v1/kv/?recurse="),
                                   ("GET", "health/state", "/v1/health/state/"),
                                   ("PUT", "agent/service/deregister", "/v1/agent/service/deregister/")):
        same(node.request(method, path).expect(301).headers["Location"], location)
    node.get("k").expect(404)
    node.request("OPTIONS", "query").expect(200)


@discovery()
def test_only_an_external_node_has_null_for_its_empty_maps(lab: Any) -> None:
    """Orbitz's client demands "wan" in any TaggedAddresses. Scripts iterate over the Meta of agents."""
    node = Node(lab)
    node.put("catalog/register", {"Node": "rds", "Address": "10.0.0.9", "Service": {"Service": "db"}})
    member, external = node.read("catalog/nodes")
    same((member["Meta"], external["Meta"], external["TaggedAddresses"]), ({}, None, None))
    row, = node.read("catalog/service/db")
    same((row["NodeMeta"], row["TaggedAddresses"]), (None, None))
    same(node.read("health/service/db")[0]["Node"]["TaggedAddresses"], None)


@discovery()
def test_accept_chooses_the_format(lab: Any) -> None:
    node = Node(lab)
    for accept in ("text/html, Application/OpenMetrics-Text; version=1.0.0", "text/plain;version=0.0.4;q=1,*/*;q=0.1"):
        node.get("agent/metrics", {"Accept": accept}).expect(200, "# TYPE")
    node.get("agent/metrics", {"Accept": "application/json, text/plain, */*"}).expect(200, '"Gauges"')
    node.register("web")
    same(node.get("agent/health/service/id/web?format=json", {"Accept": "text/plain"}).text, "passing")


@discovery()
def test_a_request_for_the_wan_pool_or_the_mesh_is_not_served_from_here(lab: Any) -> None:
    node = Node(lab)
    node.register("web")
    node.put("agent/force-leave/alpha?wan", status=501)
    node.get("query/web/execute?connect=true").expect(501, "mesh")
    same(len(node.read("query/web/execute?connect=false")["Nodes"]), 1)
    same((node.read("agent/members?wan=1"), len(node.read("agent/members?wan="))), (None, 1))


def cookies(size: int, header: str = "X-Session") -> dict[str, str]:
    """Newer releases of libmicrohttpd copy all cookies, so the header Cookie may have only half of the limit."""
    return {header: "; ".join(f"sso{i:04}=" + "x" * 90 for i in range(size // 100))}


@discovery()
def test_long_heads_are_served(lab: Any) -> None:
    secure = Secure(lab)
    node = secure.node
    node.put("agent/check/register", {"Name": "job", "TTL": "1h"})
    node.get("catalog/services", cookies(30_000, "Cookie")).expect(200)
    node.get("catalog/services", cookies(65_000)).expect(200)
    for client in (node.connect(), secure.connect()):
        ask(client, "GET", "/v1/kv/absent").expect(404)
        ask(client, "PUT", "/v1/agent/check/fail/job?note=" + "x" * 65_000).expect(200)
        ask(client, "GET", "/v1/agent/checks", None, cookies(65_000)).expect(200, "critical")
    reader = node.connect()
    ask(reader, "GET", "/v1/catalog/services?index=1&wait=1ms").expect(200)
    ask(reader, "GET", "/v1/catalog/services", None, cookies(12_000)).expect(200)
    ask(reader, "GET", "/v1/catalog/services", None, cookies(13_000)).expect(431, "A new connection")


@discovery({"catalog": {"path": "catalog/services"}, "agent": {"path": "agent/services"}})
def test_short_heads_pay_nothing_for_long_ones(lab: Any, path: str) -> None:
    """The library maps the 85 KiB of each roomy connection. Unlike resident memory, a sanitizer adds little to that."""
    node = Node(lab)

    def mapped_kib() -> int:
        with open(f"/proc/{node.process.pid}/status", encoding="ascii") as file:
            return next(int(line.split()[1]) for line in file if line.startswith("VmData"))
    node.read(path)
    before, clients = mapped_kib(), []
    for _ in range(600):
        clients.append(node.connect())
        ask(clients[-1], "GET", "/v1/" + path).expect(200)
    assert mapped_kib() - before < 600 * 60, mapped_kib() - before


# Python's own TLS always offers secure renegotiation. GnuTLS can leave it out.
# This server also asks to renegotiate, and answers only a client that declines.
LEGACY_SERVER = r"""
import ctypes, socket, sys
tls, credentials = ctypes.CDLL("libgnutls.so.30"), ctypes.c_void_p()
tls.gnutls_certificate_allocate_credentials(ctypes.byref(credentials))
tls.gnutls_certificate_set_x509_key_file(credentials, sys.argv[2].encode(), sys.argv[3].encode(), 1)
server, answer = socket.create_server((sys.argv[1], 8443)), b"HTTP/1.0 200 OK\r\nContent-Length: 3\r\n\r\nold"
while True:
    client, session = server.accept()[0], ctypes.c_void_p()
    tls.gnutls_init(ctypes.byref(session), 1)
    tls.gnutls_priority_set_direct(session, b"NORMAL:-VERS-TLS1.3:%DISABLE_SAFE_RENEGOTIATION", None)
    tls.gnutls_credentials_set(session, 1, credentials)
    tls.gnutls_transport_set_int2(session, client.fileno(), client.fileno())
    if tls.gnutls_handshake(session) == 0:
        tls.gnutls_record_recv(session, ctypes.create_string_buffer(4096), ctypes.c_size_t(4096))
        if tls.gnutls_rehandshake(session) == 0 and tls.gnutls_handshake(session) != 0:
            tls.gnutls_record_send(session, answer, ctypes.c_size_t(len(answer)))
    client.close()
"""


@discovery()
def test_a_check_accepts_a_server_without_secure_renegotiation(lab: Any) -> None:
    host, (certificate, key) = lab.block.address(10), make_certificate(lab)
    start(lab, sys.executable, "-c", LEGACY_SERVER, host, certificate, key)
    os.environ["SSL_CERT_FILE"] = certificate
    expect_results(Node(lab), ({"http": f"https://{host}:8443/", "tls_server_name": "web.test"}, "passing", "old"),
                   ({"http": f"https://{host}:8443/"}, "critical", "certificate"))
