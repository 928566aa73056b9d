"""Real nginx, gunicorn, npm and supervisord around `bruit service run`."""
import json
import os
import shlex
import signal
import socket
import subprocess
from pathlib import Path
from typing import Any

from harness import SECONDS, Node, becomes, discovery, folder, same
from processes import PORT, await_note, await_passing, command, need_pid_namespaces, signal_first_process, wrap, write
from programs import program, start

NEEDS = "tools/needs all"
# Each server answers a request only when it has its body, so a client decides how long the request stays open.
NGINX = """
daemon off; worker_processes 2; pid nginx.pid; error_log stderr;
events {}
http {
    access_log off; client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .;
    scgi_temp_path .;
    server { listen %s:8080; root .; dav_methods PUT; }
}
"""
WSGI = """
def application(request, respond):
    request["wsgi.input"].read()
    respond("201 Created", [])
    return []
"""
NODE = """
const server = require("http").createServer((request, response) =>
    request.resume().on("end", () => response.writeHead(201).end())).listen(8080, "%s");
process.on("SIGTERM", () => server.close());
"""
SUPERVISOR = """
[supervisord]
nodaemon=true
childlogdir=%(here)s
[unix_http_server]
file=%(here)s/socket
[supervisorctl]
serverurl=unix://%(here)s/socket
[rpcinterface:supervisor]
supervisor.rpcinterface_factory=supervisor.rpcinterface:make_main_rpcinterface
[program:web]
startsecs=0
stopwaitsecs=2
"""
STOP_SIGNALS = {"nginx": signal.SIGQUIT, "gunicorn": signal.SIGTERM, "npm": signal.SIGTERM}


def words_for(lab: Any, server: str) -> list[str]:
    """The flags of the wrapper, and its command."""
    place, address = folder(lab), lab.block.address(9)
    flags = [f"-address={address}", f"-port={PORT}", "-drain=500ms", "-stop-signal=" + STOP_SIGNALS[server].name, "--",
             program(server, NEEDS)]
    if server == "nginx":
        write(place + "/nginx.conf", NGINX % address)
        return [*flags, "-p", place, "-c", "nginx.conf", "-e", "stderr"]
    if server == "gunicorn":
        write(place + "/web.py", WSGI)
        return [*flags, "--chdir", place, f"--bind={address}:{PORT}", "--workers=2", "--timeout=600",
                "--graceful-timeout=600", "web"]
    write(place + "/server.js", NODE % address)
    write(place + "/package.json", json.dumps({"scripts": {"start": "node server.js"}}))
    return [*flags, "--prefix", place, "--cache", place, "--offline", "--no-update-notifier", "start"]


def open_request(lab: Any) -> Any:
    client = lab.cleanup.enter_context(socket.create_connection((lab.block.address(9), PORT), SECONDS))
    client.sendall(b"PUT /file HTTP/1.1\r\nHost: web\r\nContent-Length: 1\r\nExpect: 100-continue\r\n"
                   b"Connection: close\r\n\r\n")
    same(client.recv(100)[:12], b"HTTP/1.1 100")
    return client


def accepts(lab: Any) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((lab.block.address(9), PORT)) == 0


def children_of(pid: int) -> list[int]:
    return [int(word) for word in Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]


@discovery({server: {"server": server} for server in STOP_SIGNALS}, long=True)
def test_an_open_request_outlasts_the_stop_of_a_container_with(lab: Any, server: str) -> None:
    node, prefix = Node(lab), need_pid_namespaces()
    # A namespace of users has no `nobody`, whom nginx needs if it starts as root.
    prefix = ("unshare", "-pf" if os.getuid() == 0 else "-cpf", *prefix[2:])
    unshare = wrap(lab, node, *words_for(lab, server), prefix=prefix)
    await_passing(node)
    client = open_request(lab)
    signal_first_process(unshare, STOP_SIGNALS[server])
    await_note(unshare, "is taken out")
    if server == "gunicorn":    # its busy worker keeps the port open
        await_note(unshare, "Handling signal: term")
    else:
        becomes(lambda: accepts(lab), False)
    client.sendall(b"x")
    same(client.recv(1000)[:12], b"HTTP/1.1 201")
    client.close()
    same((unshare.wait(SECONDS) == 0 or server == "npm", node.instances("web")), (True, []))


@discovery({f"{server}_{setting}": {"server": server, "setting": setting}
            for server, setting in (("nginx", "autostart"), ("gunicorn", "killasgroup"))},
           long=True)
def test_supervisord_kills_and_restarts_a_server_that_stops_too_slowly(lab: Any, server: str, setting: str) -> None:
    node, place = Node(lab), folder(lab)
    argv = [os.path.abspath(node.program), *command(node, "run")[1:], "-name=web", *words_for(lab, server)]
    write(place + "/conf",
          f"{SUPERVISOR}command={shlex.join(argv)}\nstopsignal={STOP_SIGNALS[server].name}\n{setting}=true\n")
    supervisor = start(lab, program("supervisord", NEEDS), "-c", place + "/conf", cwd=place)
    lab.cleanup.callback(supervisor.wait, SECONDS)
    lab.cleanup.callback(supervisor.terminate)
    await_passing(node)
    client = open_request(lab)
    subprocess.run(["supervisorctl", "-c", place + "/conf", "stop", "web"], check=True, timeout=SECONDS)
    assert "with SIGKILL" in Path(place, "supervisord.log").read_text()
    same((client.recv(100), node.instances("web?passing")), (b"", []))
    becomes(lambda: accepts(lab), False)
    subprocess.run(["supervisorctl", "-c", place + "/conf", "start", "web"], check=True, timeout=SECONDS)
    await_passing(node)
    open_request(lab)


@discovery(long=True)
def test_gunicorn_changes_its_workers_at_signals_to_the_wrapper(lab: Any) -> None:
    node = Node(lab)
    wrapper = wrap(lab, node, *words_for(lab, "gunicorn"))
    await_passing(node)
    [master] = children_of(wrapper.pid)
    wrapper.send_signal(signal.SIGTTIN)
    becomes(lambda: len(children_of(master)), 3)
    wrapper.send_signal(signal.SIGTTOU)
    becomes(lambda: len(children_of(master)), 2)
    same(node.instances("web?passing"), ["web"])
