"""Rows about services, health checks, DNS, and the HTTP server itself."""
import contextlib
import json
import os
import signal
import socket
import ssl
import subprocess
import threading
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from .acts import (Act, Count, Row, Scene, Work, after, bindings, command, consul, dns, each, first, http, libraries,
                   ordered, paced)
from .keys import block, only_once
from .lab import A, AAAA, DNS_PORT, NODES, SRV, Lab, require, wait

AUTHORITIES = Path("/etc/ssl/certs/ca-certificates.crt")
WATCHED, SCRIPTS = 50, 20


def address_of(i: int) -> str:
    return f"10.{i // 62500}.{i // 250 % 250}.{i % 250 + 1}"


def register(lab: Lab, name_of: Callable[[int], str]) -> None:
    """External instances, each with a node and a passing check."""
    def parts(i: int) -> tuple[dict[str, object], dict[str, object], dict[str, object]]:
        node, name = f"host-{lab.mix(i):08x}", name_of(i)
        return ({"Node": node, "Address": address_of(i)}, {"ID": name, "Service": name, "Port": 80},
                {"Node": node, "CheckID": "up", "Name": "up", "Status": "passing", "ServiceID": name})

    records = [parts(i) for i in range(lab.size)]
    if lab.kind != "Consul":
        lab.subject.put_all("catalog/register", [{**node, "Service": service, "Check": check}
                                                 for node, service, check in records])
        return
    steps = [step for node, service, check in records for step in (
        {"Node": {"Verb": "set", "Node": node}}, {"Service": {"Verb": "set", "Node": node["Node"], "Service": service}},
        {"Check": {"Verb": "set", "Check": check}})]
    lab.subject.put_all("txn", [steps[i:i + 63] for i in range(0, len(steps), 63)])


def catalogue(lab: Lab) -> None:
    """Each service has three instances. A node offers them itself."""
    lab.subject = lab.start(lab.kind)
    if lab.kind in NODES:
        lab.subject.order("draw")
        lab.subject.order("c:register" if lab.kind == "C" else "register", lab.size)
    else:
        register(lab, lambda i: f"app{i // 3}")


def fetched(lab: Lab) -> None:
    """A new agent joins a member that has the instances. That one is paused until finish_sync()."""
    lab.others = [source := lab.start("C")]
    source.order("draw")
    source.order("c:register", lab.size)
    source.process.send_signal(signal.SIGSTOP)
    lab.subject = lab.start(lab.kind, "-retry-join=" + source.address)


def finish_sync(lab: Lab) -> None:
    lab.others[0].process.send_signal(signal.SIGCONT)
    wait(lambda: lab.subject.fetch("GET", "bruit/ready")[0].status == 200, "the agent is synced", 0.02)


def one_service(lab: Lab) -> None:
    if lab.kind == "dnsmasq":
        (hosts := lab.folder / "hosts").write_text("".join(f"{address_of(i)} web.service.consul\n"
                                                           for i in range(lab.size)))
        lab.subject = lab.start(lab.kind, "--local=/consul/", f"--addn-hosts={hosts}")
    else:
        lab.subject = lab.start(lab.kind)
        register(lab, lambda _: "web")


def forwarding(lab: Lab) -> None:
    upstream = lab.start("dnsmasq", "--address=/#/10.0.0.1", "--local-ttl=60").address
    flag = f"--server={upstream}#{DNS_PORT}" if lab.kind == "dnsmasq" else f"-recursor={upstream}:{DNS_PORT}"
    lab.subject = lab.start(lab.kind, flag)


def idle_connections(lab: Lab) -> None:
    lab.subject = lab.start(lab.kind)
    for _ in range(lab.size):
        lab.subject.fetch("GET", "bruit/ready", None, lab.enter_context(contextlib.closing(lab.subject.client())))


def serve_checks(lab: Lab, context: ssl.SSLContext | None) -> int:
    """Returns the port. Each run of a check adds a byte to the file `runs`."""
    listener = lab.enter_context(socket.create_server(("127.0.0.1", 0), backlog=1000))
    runs = lab.enter_context(open(lab.folder / "runs", "ab", buffering=0))

    def serve() -> None:
        with contextlib.suppress(OSError, ValueError):    # the end of the lab closes the socket and the file
            while True:
                plain = listener.accept()[0]
                with contextlib.suppress(OSError), context.wrap_socket(plain, True) if context else plain as stream:
                    if stream.recv(4096):
                        stream.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
                    runs.write(b"x")
    threading.Thread(target=serve, daemon=True).start()
    lab.callback(listener.shutdown, socket.SHUT_RDWR)
    return int(listener.getsockname()[1])


def checking(scheme: str) -> Callable[[Lab], None]:
    def build(lab: Lab) -> None:
        context, variables = None, {}
        if scheme == "https":
            subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", "key.pem", "-out",
                            "cert.pem", "-subj", "/CN=localhost", "-addext", "subjectAltName=IP:127.0.0.1"],
                           cwd=lab.folder, check=True, capture_output=True)
            (lab.folder / "all.pem").write_text(AUTHORITIES.read_text() + (lab.folder / "cert.pem").read_text())
            context, variables = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), {"SSL_CERT_FILE": f"{lab.folder}/all.pem"}
            context.load_cert_chain(lab.folder / "cert.pem", lab.folder / "key.pem")
        target = f"127.0.0.1:{serve_checks(lab, context)}"
        check = {"tcp": target} if scheme == "tcp" else {"http": f"{scheme}://{target}/"}
        (config := lab.folder / "checks.json").write_text(json.dumps(
            {"services": [{"name": f"c{i}", "check": {"interval": "1s", "timeout": "60s", **check}}
                          for i in range(lab.size)]}))
        lab.subject = lab.start(lab.kind, f"-config-file={config}", variables=variables)
    return build


def scripts(megabytes: Callable[[int], int]) -> Callable[[Lab], None]:
    def build(lab: Lab) -> None:
        lab.subject, value = lab.start(lab.kind, "-enable-script-checks"), os.urandom(500_000)
        for i in range(2 * megabytes(lab.size)):
            require(lab.subject.fetch("PUT", f"kv/blob/{i}", value)[0].status == 200, "a value was refused")
        (lab.folder / "runs").touch()
        lab.subject.put_all("agent/check/register", [
            {"Name": f"c{i}", "Args": ["sh", "-c", f"echo >>{lab.folder}/runs"], "Interval": "1s"}
            for i in range(SCRIPTS)])
    return build


def runs(kind: str, count: int = 0, is_reloaded: bool = False) -> Act:
    """One run of a check; or a reload, and a run of each check after it."""
    def begin(lab: Lab) -> Work:
        def step(_: int) -> int:
            if is_reloaded:
                require(lab.subject.fetch("PUT", "agent/reload")[0].status == 200, "the reload has failed")
            before = (lab.folder / "runs").stat().st_size
            wait(lambda: (lab.folder / "runs").stat().st_size >= before + (count or lab.size), "the checks run", 0.02)
            return 1 if is_reloaded else (lab.folder / "runs").stat().st_size - before
        step(1)
        require(b'"passing"' in lab.subject.fetch("GET", "agent/checks")[1], "no check passes")
        return Work(step, most=1)
    return Act(kind, begin)


def change_one(lab: Lab) -> None:
    """Or the agent would repeat its last answer."""
    turn = next(lab.turns) % 60000
    lab.subject.fetch("PUT", "catalog/register", {"Node": "extra", "Address": address_of(turn),
                                                  "Service": {"Service": "web", "Port": 1 + turn},
                                                  "Check": {"Name": "up", "Status": "passing", "Output": str(turn)}})


def block_on_services(lab: Lab) -> None:
    block(lab, [f"health/service/app{i}" for i in range(WATCHED)])


def all_instances(size: int) -> int:
    return size


def with_consul(request: str, mark: str = "", count: Count = 1) -> tuple[dict[str, Act], list[Act]]:
    """The same read after a change, of both."""
    return {"HTTP": CHANGED(http(request, mark, count))}, [CHANGED(consul(request, mark, count))]


CATALOGUE = Scene("instances", catalogue, 2000, is_shared=True)
LARGE_CATALOGUE = replace(CATALOGUE, size=5000)
FETCHED = Scene("instances", fetched, 17_000)
WATCHED_CATALOGUE = Scene("instances", catalogue, 300)
ONE_SERVICE = Scene("instances", one_service, 200, is_shared=True)
FORWARDING = Scene("names", forwarding, 10, is_shared=True)
CONNECTIONS = Scene("idle connections", idle_connections, 40, is_shared=True)
HTTPS_CHECKS = Scene("checks", checking("https"), 5, is_shared=True)
CHANGED = after(change_one)
OTHER = {"Name": "other", "Meta": {"turn": "$turn"}}
TTL_CHECK = {"Name": "c", "TTL": "1h", "Notes": "$turn"}
CHANGES = {**bindings("change"), "HTTP": http("PUT agent/service/register", body=OTHER)}
CONSUL_CHANGE = consul("PUT agent/service/register", body=OTHER)
ORDINARY = "the ordinary program"
SOME, THREE, NONE = range(1, 256), range(3, 4), range(1)

ROWS = [
    Row("find services", "find 3 instances", LARGE_CATALOGUE,
        {**libraries("find", 3), "HTTP": http("GET health/service/$service", "host-", 3)},
        [consul("GET health/service/$service", "host-", 3)], goals={"Consul": 0.25, "growth": 1.5}),
    Row("find services", "the first lookup by name, which builds the index", LARGE_CATALOGUE,
        {"thread": only_once(libraries("find", 3)["thread"])}, is_apart=True),
    Row("find services", "look up 3 instances", CATALOGUE, {"DNS": dns("$service.service.consul", A, THREE)},
        [dns("$service.service.consul", A, THREE, "Consul")]),
    Row("find services", "list all services", CATALOGUE, {
        "command": command("service list", "app", lambda size: size // 3),
        "HTTP": CHANGED(http("GET catalog/services", "app", lambda size: size // 3))},
        [command("catalog services", "app", lambda size: size // 3, "Consul"),
         CHANGED(consul("GET catalog/services", "app", lambda size: size // 3))]),
    Row("find services", "all checks after a change", CATALOGUE,
        *with_consul("GET health/state/any", "host-", all_instances)),
    Row("find services", "the critical checks after a change, which are none", CATALOGUE,
        *with_consul("GET health/state/critical", "[]")),
    Row("find services", "all nodes after a change", CATALOGUE,
        *with_consul("GET catalog/nodes", "host-", all_instances)),
    Row("find services", "the page's external nodes", CATALOGUE,
        {"HTTP": http("GET bruit/external", "host-", all_instances)}),
    Row("know of being in the minority", "the doctor beside services", CATALOGUE,
        {"HTTP": http("GET bruit/doctor", "findings"),
         "command": command("doctor -format=json", "findings", codes=(0, 1, 2))}),
    Row("statistics", "the counters beside services", CATALOGUE,
        {"HTTP": http("GET agent/metrics", "Gauges"), "command": command("info", "members")},
        [consul("GET agent/metrics", "Gauges"), command("info", "members", kind="Consul")]),
    Row("statistics", "a scrape with each service's series", CATALOGUE,
        {"HTTP": http("GET /metrics", 'service="app', lambda size: size // 3 * 3)}),
    Row("find services", "the first read of a catalogue", FETCHED,
        {"HTTP": only_once(after(finish_sync)(http("GET health/service/app1", '"Service":"app1"', 3)))},
        goals={"DNS wait, ms": 50}),
    Row("join", "fetch a catalogue while DNS asks", FETCHED,
        {"command": only_once(Act("bruit", lambda lab: Work(lambda _: finish_sync(lab))))}, goals={"DNS wait, ms": 50}),

    Row("register services", "register a service", CATALOGUE, {
        **libraries("register"), "HTTP": CHANGES["HTTP"],
        "command": command("service register -name=other -meta=t=$turn")},
        [CONSUL_CHANGE, command("services register -name=other -meta=t=$turn", kind="Consul")]),
    Row("register services", "a single change of a service", WATCHED_CATALOGUE, each(paced, CHANGES),
        [paced(CONSUL_CHANGE)]),
    Row("find services", f"a change beside {WATCHED} idle watches of services", WATCHED_CATALOGUE, each(paced, {
        **each(ordered("watch-idle-service", WATCHED), bindings("change")),
        "HTTP": first(block_on_services)(CHANGES["HTTP"])}), [paced(first(block_on_services)(CONSUL_CHANGE))],
        goals={"Consul": 0.5, "a single change of a service": 1.5}),

    Row("find services", "the addresses of a large service", ONE_SERVICE, {"DNS": dns("web.service.consul", A, SOME)},
        [dns("web.service.consul", A, SOME, kind) for kind in ("dnsmasq", "Consul")]),
    Row("find services", "the SRV records of a large service", ONE_SERVICE,
        {"DNS": dns("web.service.consul", SRV, SOME)}, [dns("web.service.consul", SRV, SOME, "Consul")]),
    Row("find services", "an empty AAAA answer", ONE_SERVICE, {"DNS": dns("web.service.consul", AAAA, NONE)},
        [dns("web.service.consul", AAAA, NONE, "dnsmasq")], goals={"dnsmasq": 1.5}),
    Row("find services", "a large service after a change", ONE_SERVICE,
        *with_consul("GET health/service/web", "host-", all_instances)),
    Row("find services", "the static program lists all checks", ONE_SERVICE,
        {"HTTP": CHANGED(http("GET health/state/any", "host-", all_instances, kind="static"))},
        [replace(CHANGED(http("GET health/state/any", "host-", all_instances)), name=ORDINARY)],
        goals={ORDINARY: 1.3}),
    Row("statistics", "the static program's metrics", ONE_SERVICE,
        {"HTTP": http("GET /metrics", "# TYPE", kind="static")},
        [replace(http("GET /metrics", "# TYPE"), name=ORDINARY)], goals={ORDINARY: 1.3}),
    Row("find services", "a repeated name through a recursor", FORWARDING,
        {"DNS": dns("$service.example.test", A, SOME)}, [dns("$service.example.test", A, SOME, "dnsmasq")]),
    Row("find services", "a new name through a recursor", FORWARDING, {"DNS": dns("n$turn.example.test", A, SOME)},
        [dns("n$turn.example.test", A, SOME, "dnsmasq")]),

    Row("find services", "the smallest request on a kept connection", CONNECTIONS,
        {"HTTP": http("GET bruit/ready", "true")}, [http("GET bruit/ready", "true", kind="nginx")]),
    Row("find services", "the smallest request on a new connection", CONNECTIONS,
        {"HTTP": http("GET bruit/ready", "true", is_kept=False)},
        [http("GET bruit/ready", "true", kind="nginx", is_kept=False)]),

    Row("run health checks", "register a check", ONE_SERVICE, {
        "HTTP": http("PUT agent/check/register", body=TTL_CHECK),
        "command": command("service register -name=other -ttl=1h -meta=t=$turn")},
        [consul("PUT agent/check/register", body=TTL_CHECK)]),
    Row("run health checks", "a TCP check", Scene("checks", checking("tcp"), 30), {"HTTP": runs("bruit")},
        [runs("Consul")]),
    Row("run health checks", "an HTTP check", Scene("checks", checking("http"), 30), {"HTTP": runs("bruit")},
        [runs("Consul")]),
    Row("run health checks", "an HTTPS check", HTTPS_CHECKS, {"HTTP": runs("bruit")}, [runs("Consul")]),
    Row("run health checks", "a reload, and the next HTTPS checks", HTTPS_CHECKS,
        {"HTTP": runs("bruit", is_reloaded=True)}, [runs("Consul", is_reloaded=True)], goals={"Consul": 2}),
    Row("run health checks", "the agent's part of a script check", Scene("(no keys)", scripts(lambda _: 0), 40),
        {"HTTP": runs("bruit", SCRIPTS)}, [runs("Consul", SCRIPTS)]),
    Row("run health checks", "the agent's part of a script check beside keys", Scene("MB", scripts(int), 40),
        {"HTTP": runs("bruit", SCRIPTS)}, goals={"the agent's part of a script check": 1.2}),
]
