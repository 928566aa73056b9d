#!/usr/bin/env python3
"""How many requests Flask-Limiter admits under a limit of 100 a minute, with bruit://, redis:// and memory://.

Two hosts, which are network namespaces, each run gunicorn with two workers. A run sends 250 requests of one client to
the hosts in turn, each on a new connection and without waiting for answers. A reload is a SIGHUP, which comes at
another request in each run.

Run it with a Python that has bruit[limits], flask-limiter, gunicorn and redis. Needs redis-server and iproute2 (apt).
"""
import argparse
import contextlib
import itertools
import os
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import common
import counters
from rig import linux

ADDRESSES = ["10.0.0.1", "10.0.0.2"]
URLS = {"bruit": "bruit://10.0.0.1,10.0.0.2", "Redis": f"redis://10.0.0.1:{counters.PORT}", "memory": "memory://"}
REQUESTS, WORKERS, PORT = 250, 2, 8000
APP = """
import os, bruit.limits, flask, flask_limiter
app = flask.Flask("app")
limiter = flask_limiter.Limiter(lambda: flask.request.args["client"], app=app, storage_uri=os.environ["URL"])

@app.get("/")
@limiter.limit("100/minute")
def index():
    return str(os.getpid())
"""
clients = itertools.count()


@dataclass(frozen=True)
class Case:
    what: str
    pause: float = 0.02
    reloads: int = 0  # hosts
    is_preloaded: bool = False
    others: int = 0  # requests of other clients after each one
    more_seeds: str = ""


CASES = [
    Case("20 ms apart"),
    Case("20 ms apart; one host reloads", reloads=1),
    Case("20 ms apart; both hosts reload, with `--preload`", reloads=2, is_preloaded=True),
    Case("20 ms apart; one host reloads while a third seed is down", reloads=1, more_seeds=",10.0.0.3"),
    Case("20 ms apart, among 400 requests a second of other clients", others=8),
    Case("all at once", pause=0),
]


def make_hosts() -> list[int]:
    hosts = [linux.new_namespace() for _ in ADDRESSES]
    cable = [f"link add eth0 type veth peer name eth0 netns /proc/{os.getpid()}/fd/{hosts[1]}"]
    for host, address, first in zip(hosts, ADDRESSES, (cable, []), strict=True):
        lines = [*first, "link set lo up", f"address add {address}/24 dev eth0", "link set eth0 up"]
        with linux.inside(host):
            subprocess.run(["ip", "-batch", "-"], input="\n".join(lines), text=True, check=True,
                           env={"PATH": os.environ["PATH"] + ":/usr/sbin:/sbin"})
    return hosts


def send(host: int, client: int) -> socket.socket:
    with linux.inside(host):
        connection = socket.create_connection(("127.0.0.1", PORT), timeout=counters.PATIENCE)
    connection.sendall(b"GET /?client=%d HTTP/1.0\r\n\r\n" % client)
    connection.shutdown(socket.SHUT_WR)  # or gunicorn's worker waits for our close, and takes no further request
    return connection


def receive(connection: socket.socket) -> tuple[int, bytes]:
    with connection, connection.makefile("rb") as answer:
        head, _, body = answer.read().partition(b"\r\n\r\n")
    status = int(head.split()[1])
    if status not in (200, 429):
        sys.exit(f"a request has got the status {status}")
    return status, body


def await_workers(host: int) -> None:
    pids: set[bytes] = set()
    deadline = common.now() + counters.PATIENCE
    while len(pids) < WORKERS:
        if common.now() > deadline:
            sys.exit("gunicorn's workers have not started")
        time.sleep(0.1)
        with contextlib.suppress(ConnectionError):
            pids = {receive(connection)[1] for connection in [send(host, next(clients)) for _ in range(20)]}


@contextlib.contextmanager
def site(hosts: list[int], system: str, case: Case) -> Iterator[list[Any]]:
    """Yields gunicorn's masters."""
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        Path(folder, "app.py").write_text(APP)
        if system == "Redis":
            with linux.inside(hosts[0]):
                stack.callback(common.end, counters.start_redis(ADDRESSES[0]))
        command = [sys.executable, "-m", "gunicorn", f"--workers={WORKERS}", f"--bind=127.0.0.1:{PORT}",
                   "--log-level=error", *["--preload"] * case.is_preloaded, "app:app"]
        environment = os.environ | {"URL": URLS[system] + case.more_seeds * (system == "bruit"), "HOME": folder}
        masters = []
        for host in hosts:
            with linux.inside(host):
                masters.append(common.spawn(command, cwd=folder, env=environment, start_new_session=True))
            stack.callback(common.end, masters[-1])
            stack.callback(os.killpg, masters[-1].pid, signal.SIGKILL)
        yield masters


def count_admitted(hosts: list[int], masters: list[Any], case: Case, reload_at: int) -> int:
    for host in hosts:
        await_workers(host)
    time.sleep(1)  # the batches of those requests pass
    client, began, ours, others = next(clients), common.now(), [], []
    for number in range(REQUESTS):
        time.sleep(max(0, began + number * case.pause - common.now()))
        for master in masters[:case.reloads * (number == reload_at)]:
            master.send_signal(signal.SIGHUP)
        ours.append(send(hosts[number % 2], client))
        others += [send(hosts[other % 2], next(clients)) for other in range(case.others)]
    for connection in others:
        receive(connection)
    return sum(receive(connection)[0] == 200 for connection in ours)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--quick", action="store_true", help="two runs instead of five")
    parser.add_argument("--systems", nargs="+", choices=URLS, default=list(URLS))
    options = parser.parse_args()
    common.enter_own_network()
    common.allow_files(4096)
    hosts = make_hosts()
    print("| requests | " + " | ".join(f"`{URLS[system].partition(':')[0]}://`" for system in options.systems) + " |")
    print("|---" * (1 + len(options.systems)) + "|")
    for case in CASES:
        cells = []
        for system in options.systems:
            moments = [50] if system != "bruit" else [30, 90] if options.quick else [10, 30, 50, 70, 90]
            with site(hosts, system, case) as masters:
                admitted = [count_admitted(hosts, masters, case, moment) for moment in moments]
            cells.append(", ".join(map(str, admitted)))
        print(f"| {case.what} | " + " | ".join(cells) + " |", flush=True)


if __name__ == "__main__":
    main()
