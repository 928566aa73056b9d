"""The scenes of test_names.py. Each runs in namespaces of its own: lookups.py PROGRAM SCENE [ARGUMENT...]."""
import json
import os
import select
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

PROGRAM = sys.argv[1]
INSIDE, OUTSIDE, SILENT = "127.0.0.53", "127.0.0.54", "127.0.0.55"   # the second knows no name
A, AAAA, SRV = 1, 28, 33
SERVFAIL, NXDOMAIN = 2, 3
PORT = 7946
addresses = {name + ".corp.test": ["127.0.0.1"] for name in ("db", "db.prod", "v4", "slow")}
addresses["many.corp.test"] = [f"127.0.0.{i}" for i in range(1, 201)]
asked: list[str] = []


def record(kind: int, data: bytes) -> bytes:
    return struct.pack(">HHHIH", 0xc00c, kind, 1, 0, len(data)) + data


def respond(query: bytes, server: str, is_tcp: bool) -> bytes:
    labels, at = [], 12
    while query[at]:
        labels.append(query[at + 1:at + 1 + query[at]].decode().lower())
        at += 1 + query[at]
    name, kind, records = ".".join(labels), query[at + 2], []
    rcode = 0 if server == INSIDE and name in addresses else NXDOMAIN
    asked.append(name)
    if name.endswith(".signed.test"):    # a signed zone has empty answers for unknown names (RFC 9824)
        rcode = 0
    elif name.endswith(".broken.test") or (name, kind) == ("v4.corp.test", AAAA) or addresses.get(name) == []:
        rcode = SERVFAIL
    elif rcode == 0 and kind == A:
        records = [record(A, socket.inet_aton(address)) for address in addresses[name]]
    elif rcode == 0 and kind == SRV:
        records = [record(SRV, struct.pack(">3H", 1, 1, PORT) + b"\2db\4corp\4test\0")]
    if name == "slow.corp.test" and server == INSIDE:
        time.sleep(0.05)
    is_cut = len(records) > 25 and not is_tcp
    records = [] if is_cut else records
    return (query[:2] + struct.pack(">BB4H", 0x81 | 2 * is_cut, 0x80 | rcode, 1, len(records), 0, 0)
            + query[12:at + 5] + b"".join(records))


def in_thread(function: Callable[..., None], *arguments: Any) -> None:
    threading.Thread(target=function, args=arguments, daemon=True).start()


def serve_datagrams(udp: socket.socket, server: str) -> None:
    while True:
        query, client = udp.recvfrom(512)
        if server != SILENT:
            udp.sendto(respond(query, server, False), client)


def serve_connection(connection: socket.socket, server: str) -> None:
    with connection, connection.makefile("rb") as stream:
        while size := stream.read(2):
            response = respond(stream.read(int.from_bytes(size, "big")), server, True)
            connection.sendall(len(response).to_bytes(2, "big") + response)


def serve_connections(listener: socket.socket, server: str) -> None:
    while True:
        in_thread(serve_connection, listener.accept()[0], server)


def bound(host: str, port: int) -> socket.socket:
    udp = socket.socket(type=socket.SOCK_DGRAM)
    udp.bind((host, port))
    return udp


def prepare_host(resolv_conf: str) -> None:
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for name, text in (("resolv.conf", resolv_conf), ("nsswitch.conf", "hosts: files dns"),
                       ("hosts", "127.0.0.1 localhost listed")):
        with tempfile.NamedTemporaryFile("w") as file:
            print(text, file=file, flush=True)
            subprocess.run(["mount", "--bind", file.name, "/etc/" + name], check=True)
    for server in INSIDE, OUTSIDE, SILENT:
        in_thread(serve_datagrams, bound(server, 53), server)
        in_thread(serve_connections, socket.create_server((server, 53)), server)


def run(*words: str, **variables: str) -> subprocess.CompletedProcess[str]:
    environment = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}
    return subprocess.run([PROGRAM, *words], capture_output=True, text=True, check=False, env=environment | variables)


def wait_for(what: str, is_done: Callable[[], object]) -> None:
    print("waiting for", what, file=sys.stderr, flush=True)     # the test has the timeout
    while not is_done():
        time.sleep(0.05)


def start_agent(folder: str, config: dict[str, Any]) -> None:
    path = Path(folder, "agent.json")
    path.write_text(json.dumps(config), encoding="ascii")
    subprocess.Popen([PROGRAM, "agent", "-node=a", "-in-memory", "-bind=127.0.0.1", "-http-addr=127.0.0.1:8500",
                      f"-config-file={path}"], stdout=subprocess.DEVNULL)
    wait_for("the agent", lambda: run("members").returncode == 0)


def gets_metrics(collector: socket.socket) -> bool:
    run("event", "tick")
    return bool(select.select([collector], [], [], 0.2)[0])


def everybody_finds(folder: str, host: str) -> None:
    statsd, proxy = bound("0.0.0.0", 8125), socket.create_server(("0.0.0.0", 3128))
    start_agent(folder, {"statsd_addr": f"{host}:8125"})
    for words in (["members", f"-rpc-addr={host}:7373"], ["join", host],
                  *([["join", f"srv://{host}"]] if host != "listed" else []),
                  ["service", "register", "-name=tcp", f"-tcp={host}:8500", "-interval=1s"]):
        result = run(*words)
        assert result.returncode == 0, result
    wait_for("the check", lambda: "Success" in run("service", "show", "-format=json", "tcp").stdout)
    wait_for("metrics", lambda: gets_metrics(statsd))
    result = run("consul", "members", f"-http-addr={host}:8500")
    assert result.returncode == 0 or "Unexpected response code" in result.stderr, result  # it may refuse the name
    in_thread(lambda: run("consul", "members", "-http-addr=192.0.2.1:8500", HTTP_PROXY=f"http://{host}:3128"))
    wait_for("a request to the proxy", lambda: select.select([proxy], [], [], 0)[0])


def seed_has_all_addresses(folder: str) -> None:
    start_agent(folder, {})
    output = run("join", "many.corp.test:1")
    assert "200 errors occurred" in output.stdout, output


def metrics_follow(folder: str, key: str) -> None:
    old, new = ((bound(host, 8125) if key == "statsd_addr" else socket.create_server((host, 8125)))
                for host in ("127.0.0.11", "127.0.0.12"))
    addresses["stats.test"] = ["127.0.0.11"]
    start_agent(folder, {key: "stats.test:8125"})
    wait_for("metrics", lambda: gets_metrics(old))
    old = old if key == "statsd_addr" else old.accept()[0]

    addresses["stats.test"], before = [], len(asked)
    wait_for("a lookup that fails", lambda: run("event", "tick") and len(asked) > before)
    wait_for("metrics in spite of it", lambda: run("event", "outage") and select.select([old], [], [], 0.2)[0]
             and b"outage" in old.recv(65536))

    addresses["stats.test"] = ["127.0.0.12"]
    wait_for("metrics at the new address", lambda: gets_metrics(new))


def late_statsd_misses_nothing(folder: str) -> None:
    def refused_count() -> int:
        names, values = (line.split() for line in Path("/proc/net/snmp").read_text("ascii").splitlines()
                         if line.startswith("Udp:"))
        return int(values[names.index("NoPorts")])

    start_agent(folder, {"statsd_addr": "127.0.0.1:8125"})
    wait_for("a datagram that is refused", refused_count)
    statsd = bound("127.0.0.1", 8125)
    run("event", "first")
    wait_for("the event's metric", lambda: b"events.first" in statsd.recv(65536))


if __name__ == "__main__":
    prepare_host(sys.argv[3])
    with tempfile.TemporaryDirectory() as scratch:
        globals()[sys.argv[2]](scratch, *sys.argv[4:])
