"""Other people's programs, and a web server, beside the agents of a test."""
import contextlib
import http.server
import os
import shutil
import socketserver
import subprocess
import threading

from harness import SECONDS
from support import PATIENCE, Failure, Skip, die_with_parent

CLIENTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "build", "clients", "bin")


def missing(what, command):
    is_ci = os.environ.get("CI", "") not in ("", "0", "false")
    return (Failure if is_ci else Skip)("%s is not installed: run sh %s" % (what, command))


def program(name, command="tools/needs ci"):
    path = shutil.which(name, path=os.pathsep.join((CLIENTS, os.environ["PATH"], "/usr/sbin")))
    if path is None:
        raise missing(name, command)
    return path


def python_with(module):
    """An interpreter that has the module. Debian's modules belong to Debian's Python, which may not be in PATH."""
    for python in filter(shutil.which, ("python3", "/usr/bin/python3")):
        if subprocess.run([python, "-c", "import " + module], capture_output=True, check=False).returncode == 0:
            return python
    raise missing("the Python module " + module, "tools/needs ci")


def output_of(*argv):
    return subprocess.run(argv, stdout=subprocess.PIPE, text=True, timeout=SECONDS * PATIENCE, check=False).stdout


def start(lab, *argv, **options):
    """The program runs until the test ends. Its output is shown if the test fails."""
    process = subprocess.Popen(argv, preexec_fn=die_with_parent, text=True, **options)
    lab.cleanup.callback(process.wait)
    lab.cleanup.callback(process.kill)
    return process


class WebHandler(http.server.BaseHTTPRequestHandler):
    """/health has the server's status, and /NNN that status. /to?URL and /NNN?URL redirect.

    /hang and /endless never end. The body of /short is shorter than announced, and that of /open stays open.
    /echo quotes the request's path and query.
    """

    def respond(self):
        path, _, target = self.path[1:].partition("?")
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.requests[self.path] = (self.command, self.headers, body)
        self.server.resumed.append(getattr(self.connection, "session_reused", False))
        if path == "hang":
            self.rfile.read(1)
            return
        self.send_response(int(path) if path.isdigit() else {"to": 302, "health": self.server.status}.get(path, 200))
        if path == "to" or (path.isdigit() and target):
            self.send_header("Location", target or "/to")
        if path in ("short", "open"):
            self.send_header("Content-Length", "100")
        self.end_headers()
        with contextlib.suppress(OSError):
            text = f'<a href="{self.path}">Why?</a>' if path == "echo" else self.server.host
            self.wfile.write(b"" if self.command == "HEAD" else text.encode())
            if path == "open":
                self.rfile.read(1)
            while path == "endless":
                self.wfile.write(b"x" * 65536)

    do_GET = do_HEAD = do_POST = do_PUT = respond

    def log_message(self, *_):
        pass


class WebServer(socketserver.ThreadingTCPServer):
    """Answers with its own address."""
    allow_reuse_address = daemon_threads = True
    request_queue_size = 128

    def __init__(self, host, port=8080, tls=None):
        super().__init__((host, port), WebHandler)
        self.host, self.status, self.requests, self.resumed = host, 200, {}, []
        self.url = "%s://%s:%d" % ("https" if tls else "http", host, port)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, daemon=True).start()
