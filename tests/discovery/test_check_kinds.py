"""Each kind of health check against a real server. tests/agent/check has the schedule, and lookups that hang."""
import os
import shutil
import signal
import socket
import ssl
import subprocess

from harness import Node, becomes, discovery, folder, same
from programs import WebServer, program, python_with, start

# grpcio's server. The messages of grpc.health.v1 are bytes here, so no generated code is needed.
GRPC_SERVER = r"""
import concurrent.futures, sys, grpc
host, certificate, key = sys.argv[1], open(sys.argv[2], "rb").read(), open(sys.argv[3], "rb").read()
answers = {b"\n\0": b"\10\1", b"\n\4down": b"\10\2", b"\n\3new": b"", b"\n\xc8\1" + b"x" * 200: b"\10\1"}
def check(request, context):
    return answers[request] if request in answers else context.abort(grpc.StatusCode.NOT_FOUND, "unknown")
methods = {"Check": grpc.unary_unary_rpc_method_handler(check)}
pool = concurrent.futures.ThreadPoolExecutor()
server = grpc.server(pool, [grpc.method_handlers_generic_handler("grpc.health.v1.Health", methods)])
server.add_insecure_port(host + ":9000")
server.add_secure_port(host + ":9443", grpc.ssl_server_credentials([(key, certificate)]))
server.start()
bare = grpc.server(pool)
bare.add_insecure_port(host + ":9001")
bare.start()
server.wait_for_termination()
"""


def expect_results(node, *cases):
    """A case is a definition, the status that it must reach, and a part of its output."""
    for number, (definition, _, _) in enumerate(cases):
        node.put("agent/check/register", {"name": str(number), "interval": "1s", **definition})

    def wrong():
        checks = node.read("agent/checks")
        results = [(checks[str(number)]["Status"], checks[str(number)]["Output"]) for number in range(len(cases))]
        return [(case, got) for case, got in zip(cases, results, strict=True)
                if got[0] != case[1] or case[2] not in got[1]]
    becomes(wrong, [])


def make_certificate(lab):
    """For the name web.test."""
    certificate, key = (os.path.join(folder(lab), name) for name in ("certificate.pem", "key.pem"))
    subprocess.run([program("openssl"), "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
                    "-nodes", "-subj", "/CN=web.test", "-addext", "subjectAltName=DNS:web.test", "-out", certificate,
                    "-keyout", key], check=True, capture_output=True)
    return certificate, key


@discovery()
def test_http_54_statuses_redirects_and_requests(lab):
    web, nobody = WebServer(lab.block.address(10)), "http://%s:8080/" % lab.block.address(11)
    other = WebServer(lab.block.address(12))
    os.environ.update(http_proxy=nobody, no_proxy="")
    node = Node(lab)
    expect_results(
        node,
        ({"http": web.url + "/200"}, "passing", "HTTP GET %s/200: 200 OK Output: %s" % (web.url, web.host)),
        ({"http": web.url + "/204"}, "passing", "204 No Content"),
        ({"http": web.url + "/429"}, "warning", "429 Too Many Requests"),
        ({"http": web.url + "/503"}, "critical", "503 Service Unavailable"),
        ({"http": web.url + "/to?/200"}, "passing", ": 200 OK"),
        ({"http": web.url + "/to?/200", "disable_redirects": True}, "critical", "302 Found"),
        ({"http": web.url + "/to"}, "critical", "redirects"),
        ({"http": web.url + "/to?file://" + __file__}, "critical", '"file"'),
        ({"http": web.url + "/to?ftp://%s:8080/" % web.host}, "critical", '"ftp"'),
        ({"http": web.url + "/hang", "timeout": "200ms"}, "critical", "timed out after 200ms"),
        ({"http": web.url + "/hang", "timeout": "1h", "status": "warning"}, "warning", ""),
        ({"http": web.url + "/endless"}, "passing", "xxxx"),
        ({"http": nobody}, "critical", "connection refused"),
        ({"http": web.url + "/short"}, "passing", "200 OK"),
        ({"http": web.url + "/open", "timeout": "1s"}, "passing", "200 OK"),
        ({"http": web.url + "/303?/other", "method": "PUT", "body": "x"}, "passing", "200 OK"),
        ({"http": web.url + "/307?/same", "method": "PUT", "body": "x"}, "passing", "200 OK"),
        ({"http": "http://me:p@ss@%s:8080/to?%s/login" % (web.host, web.url)}, "passing", "200 OK"),
        ({"http": web.url + "/a b", "header": {"X-Empty": [""]}}, "passing", "200 OK"),
        ({"http": "%s/to?%s/" % (web.url, other.url), "header": {"Authorization": ["a"], "X-A": ["b"]}},
         "passing", other.host),
        ({"http": web.url + "/head", "method": "HEAD"}, "passing", "HTTP HEAD"),
        ({"http": web.url + "/put", "method": "PUT"}, "passing", "HTTP PUT"),
        ({"http": web.url + "/post", "method": "POST", "body": "{}",
          "header": {"X-A": ["b", "c"], "Host": ["web.test"], "Content-Type": ["application/json"]}}, "passing", "OK"))
    same([web.requests[path][0] for path in ("/200", "/head", "/put", "/post")], ["GET", "HEAD", "PUT", "POST"])
    same([web.requests[path][::2] for path in ("/other", "/same")], [("GET", b""), ("PUT", b"x")])
    same([web.requests["/login"][1]["Authorization"], web.requests["/a%20b"][1]["X-Empty"]], ["Basic bWU6cEBzcw==", ""])
    same([other.requests["/"][1][name] for name in ("Authorization", "X-A")], [None, None])
    _, headers, body = web.requests["/post"]
    same([body, *map(headers.get_all, ("X-A", "Host", "Content-Type", "User-Agent"))],
         [b"{}", ["b", "c"], ["web.test"], ["application/json"], ["Consul Health Check"]])
    same(node.leave("signal"), 0)


def serve_tls(lab):
    certificate, key = make_certificate(lab)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate, key)
    return WebServer(lab.block.address(10), tls=tls), certificate


@discovery()
def test_http_54_certificates_are_verified(lab):
    web, certificate = serve_tls(lab)
    expect_results(Node(lab),
                   ({"http": web.url, "tls_server_name": "web.test"}, "critical", "certificate"),
                   ({"http": web.url, "method": "HEAD", "tls_skip_verify": True}, "passing", "200 OK"))
    os.environ["SSL_CERT_FILE"] = certificate
    expect_results(Node(lab, "beta"),
                   ({"http": web.url}, "critical", "certificate"),
                   ({"tcp": web.host + ":8080", "tcp_use_tls": True}, "critical", "certificate"),
                   ({"tcp": web.host + ":8080", "tcp_use_tls": True, "tls_server_name": "web.test"}, "passing", "TLS"),
                   ({"http": web.url + "/named", "tls_server_name": "web.test"}, "passing", "200 OK"),
                   ({"http": "%s/to?%s/" % (web.url, web.url), "tls_server_name": "web.test"}, "passing", "200 OK"))
    same(web.requests["/named"][1]["Host"], web.host + ":8080")
    same(any(web.resumed), False)   # a resumed session would hide that the certificate has expired


@discovery()
def test_http_54_a_reload_reads_the_plain_files_of_the_authorities_again(lab):
    web, certificate = serve_tls(lab)
    private = folder(lab)
    shutil.copy(make_certificate(lab)[0], os.path.join(private, "old.pem"))
    with open(os.path.join(private, "damaged.pem"), "w", encoding="ascii") as file:
        file.write("-----BEGIN CERTIFICATE-----\nMIIBAAAA\n-----END CERTIFICATE-----\n")
    os.environ.update(SSL_CERT_FILE="", SSL_CERT_DIR="/no/such/folder:" + private)
    node = Node(lab)
    expect_results(node, ({"http": web.url, "tls_server_name": "web.test"}, "critical", "certificate"))
    os.replace(certificate, os.path.join(private, "old.pem"))
    node.process.send_signal(signal.SIGHUP)
    becomes(lambda: node.read("agent/checks")["0"]["Status"], "passing")


@discovery()
def test_http_55_scripts_inherit_neither_sockets_nor_the_service_manager(lab):
    web = WebServer(lab.block.address(10))
    os.environ.update(NOTIFY_SOCKET=os.path.join(folder(lab), "notify"), WATCHDOG_USEC="60000000")
    node = Node(lab, flags=["-enable-script-checks"])
    expect_results(node, ({"http": web.url}, "passing", "200 OK"))
    script = 'echo "<$NOTIFY_SOCKET$WATCHDOG_USEC$(ls -l /proc/$$/fd | grep socket)>"'
    expect_results(node, ({"args": ["sh", "-c", script]}, "passing", "<>"))


@discovery()
def test_http_55_tcp_and_scripts(lab):
    host = lab.block.address(10)
    WebServer(host)
    full = socket.create_server((host, 8081), backlog=0)    # after one connection, it drops further attempts
    lab.kept += [full, socket.create_connection((host, 8081))]
    node = Node(lab, flags=["-enable-script-checks"])
    expect_results(
        node,
        ({"tcp": host + ":8080"}, "passing", "TCP connect %s:8080: Success" % host),
        ({"tcp": host + ":8099"}, "critical", "dial tcp %s:8099: connect: connection refused" % host),
        ({"tcp": host + ":8081", "timeout": "200ms"}, "critical", "timed out after 200ms"),
        ({"args": ["echo", "fine"]}, "passing", "fine\n"),
        ({"args": ["sh", "-c", "echo slow; exit 1"]}, "warning", "slow\n"),
        ({"args": ["sh", "-c", "echo broken >&2; exit 2"]}, "critical", "broken\n"),
        ({"args": ["sh", "-c", "echo begun; sleep 60"], "timeout": "1s"}, "critical",
         "Timed out (1s) running check\n\nbegun"),
        ({"args": ["sleep", "100"], "timeout": "1h"}, "critical", ""))
    same(node.leave("signal"), 0)


@discovery()
def test_http_55_ttl_and_alias(lab):
    node = Node(lab)
    node.register("db", Check={"TTL": "30m"})
    node.register("proxy", Check={"AliasService": "db"})
    node.register("brief", Check={"TTL": "200ms", "Status": "passing"})
    for report, status in (("pass", "passing"), ("warn", "warning"), ("fail", "critical")):
        node.put("agent/check/%s/service:db" % report)
        becomes(lambda: [node.read("agent/checks")["service:" + name]["Status"] for name in ("db", "proxy")],
                [status] * 2)
    becomes(lambda: [node.read("agent/checks")["service:brief"][key] for key in ("Status", "Output")],
            ["critical", "TTL expired"])


@discovery()
def test_a_leave_fails_no_alias(lab):
    node = Node(lab)
    Node(lab, "other", join=node)
    node.register("db")
    node.register("proxy", Check={"AliasService": "db"})
    becomes(lambda: node.read("agent/checks")["service:proxy"]["Status"], "passing")
    node.leave("rpc")
    assert not node.log_since(0, "is now critical")


@discovery()
def test_http_55_grpc(lab):
    host, (certificate, key) = lab.block.address(10), make_certificate(lab)
    start(lab, python_with("grpc"), "-c", GRPC_SERVER, host, certificate, key)
    WebServer(host)
    os.environ["SSL_CERT_FILE"] = certificate
    expect_results(
        Node(lab),
        ({"grpc": host + ":9000"}, "passing", "gRPC check %s:9000: success" % host),
        ({"grpc": host + ":9000/" + "x" * 200}, "passing", "success"),
        ({"grpc": host + ":9000/down"}, "critical", "status NOT_SERVING"),
        ({"grpc": host + ":9000/new"}, "critical", "status UNKNOWN"),
        ({"grpc": host + ":9000/other"}, "critical", "does not know this service"),
        ({"grpc": host + ":9001"}, "critical", "does not offer grpc.health.v1.Health"),
        ({"grpc": host + ":9002"}, "critical", "connection refused"),
        ({"grpc": host + ":8080"}, "critical", "gRPC check"),
        ({"grpc": host + ":9443", "grpc_use_tls": True}, "critical", "certificate"),
        ({"grpc": host + ":9443", "grpc_use_tls": True, "tls_skip_verify": True}, "passing", "success"),
        ({"grpc": host + ":9443", "grpc_use_tls": True, "tls_server_name": "web.test"}, "passing", "success"))
