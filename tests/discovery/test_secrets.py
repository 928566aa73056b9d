"""The secrets in the URLs and headers of checks reach only the server that they were meant for."""
from typing import Any

from harness import Node, becomes, discovery, same
from programs import WebServer
from stories import Site
from test_check_kinds import expect_results


@discovery()
def test_a_check_shows_no_query_and_sends_nothing_to_another_origin(lab: Any) -> None:
    web, nobody = WebServer(lab.block.address(10)), f"http://{lab.block.address(11)}:8080/"
    others = WebServer(lab.block.address(12)), WebServer(web.host, 8081)
    request = {"header": {"X-Key": ["tulip"], "Host": ["tulip.test"]}, "method": "POST", "body": "tulip"}
    login = f"http://me:tulip@{web.host}:8080"
    node = Node(lab)
    expect_results(
        node,
        ({"http": login + "/health?key=tulip#tulip"}, "passing", f"HTTP GET {web.url}/health: 200 OK"),
        ({"http": web.url + "/health?mail=a@b&key=tulip"}, "passing", f"HTTP GET {web.url}/health: 200 OK"),
        ({"http": web.url + "/echo?a=b&key=tulip"}, "passing", 'Output: <a href="/echo">Why?</a>'),
        ({"http": web.url + "/echo?tulip"}, "passing", 'Output: <a href="/echo">Why?</a>'),
        ({"http": web.url + "/hang?key=tulip", "timeout": "100ms"}, "critical", "/hang: timed out"),
        ({"http": nobody + "?key=tulip"}, "critical", nobody + ": connection refused"),
        ({"http": f"{web.url}/to?{nobody}?key=tulip"}, "critical", "connection refused"),
        ({"http": login + "/307?/same", **request}, "passing", "200 OK"),
        ({"http": f"{login}/307?{others[0].url}/", **request}, "passing", "200 OK"),
        ({"http": f"{login}/308?//{web.host}:8081/", **request}, "passing", "200 OK"))
    _, headers, body = web.requests["/same"]
    same([headers["X-Key"], headers["Host"], body], ["tulip", "tulip.test", b"tulip"])
    for other in others:
        _, headers, body = other.requests["/"]
        same([headers["X-Key"], headers["Authorization"], headers["Host"], body], [None, None, other.url[7:], b""])
    for kind in "http", "tcp", "grpc":
        refusal = node.put("agent/check/register", {"name": "x", kind: "me:tulip@h?tulip", "interval": "1s"}, 400)
        assert "tulip" not in refusal.text, refusal.text
    becomes(lambda: node.get("health/state/any").text.count("HTTP "), 10)
    same(["tulip" in node.get(path).text for path in ("agent/checks", "health/state/any")], [False, False])
    same(node.log_since(0, "tulip"), [])


@discovery()
def test_a_watch_fails_rather_than_lose_its_body_at_a_redirect(lab: Any) -> None:
    """An agent redirects a path with two slashes, but only with 301. So a script answers."""
    watch = ('watches = [{type = "nodes", handler_type = "http", '
             'http_handler_config {path = "http://127.0.0.1:9000/?key=tulip"}}]')
    server = ("import http.server as s; s.HTTPServer(('127.0.0.1', 9000), type('H', (s.BaseHTTPRequestHandler,), "
              "{'do_POST': lambda h: (h.rfile.read(int(h.headers['Content-Length'])), h.send_response(307), "
              "h.send_header('Location', 'http://127.0.0.1:9001/?key=tulip'), h.end_headers())})).serve_forever()")
    Site(lab, lab.binaries["ours"]).play(f"""
box& python3 -c "{server}"
box$ curl -s -d '' -w '%{{http_code}}\\n' 127.0.0.1:9000
307
box& consul agent -dev -hcl='{watch}' > log
box$ grep -o 'HTTP POST.*' log | head -n 1
HTTP POST http://127.0.0.1:9000/: the body follows no redirect to another origin: write the URL \
'http://127.0.0.1:9001/' itself
""")
