"""bruit.socketio with the real python-socketio: servers in processes of their own, and real clients."""
import contextlib
import itertools
import queue
import subprocess
import sys

import pytest
from support import HOST, PATIENCE, wait_until
from test_servers import FILES, SEED, server

import bruit

socketio = pytest.importorskip("socketio")
import bruit.socketio  # noqa: E402

# The handlers serve both kinds of server: `wait` is "await" or nothing.
HANDLERS = """
@sio.event
{define} who(sid):
    return [os.getpid(), len(manager.member.alive)]

@sio.event
{define} call(sid, method, arguments, options):
    {wait} getattr(sio, method)(*arguments, **options)

@sio.event
{define} ask(sid, other):
    return {wait} sio.call("question", to=other)
"""
APPS = {
    "threads": """
import os, bruit.socketio, socketio
manager = bruit.socketio.Manager(os.environ["URL"])
sio = socketio.Server(async_mode=os.environ["MODE"], client_manager=manager)
app = socketio.WSGIApp(sio)
""" + HANDLERS.format(define="def", wait=""),
    "flask": """
import os, bruit.socketio, flask, flask_socketio
manager, app = bruit.socketio.Manager(os.environ["URL"]), flask.Flask("app")
sio = flask_socketio.SocketIO(app, async_mode=os.environ["MODE"], client_manager=manager).server
""" + HANDLERS.format(define="def", wait=""),
    "asyncio": """
import os, bruit.socketio, socketio
manager = bruit.socketio.AsyncManager(os.environ["URL"])
sio = socketio.AsyncServer(async_mode="asgi", client_manager=manager)
app = socketio.ASGIApp(sio)
""" + HANDLERS.format(define="async def", wait="await"),
}
SERVERS = {
    "threads, preloaded": ("threads", "threading", "gunicorn", "--threads=20", "--preload"),
    "flask on gevent": ("flask", "gevent", "gunicorn", "--worker-class=gevent"),
    "asyncio": ("asyncio", "", "uvicorn"),
}
ranges = (f"{port}-{port + 7}" for port in itertools.count(7700, 8))


class Client:
    def __init__(self, port):
        self.events = queue.Queue()
        self.sio = socketio.Client(reconnection=False, request_timeout=PATIENCE,
                                   websocket_extra_options={"http_no_proxy": ["*"]})
        self.sio.on("*", lambda *event: self.events.put(event))
        self.sio.on("question", lambda: "answer")
        self.sio.connect(f"http://{HOST}:{port}", transports=["websocket"], wait_timeout=PATIENCE)
        self.sid = self.sio.get_sid()

    def ask(self, event, *data):
        return self.sio.call(event, data, timeout=PATIENCE)

    def tell_server(self, method, *arguments, **options):
        self.ask("call", method, list(arguments), options)

    def next(self):
        return self.events.get(timeout=PATIENCE)


def connect(stack, port):
    client = Client(port)
    stack.callback(client.sio.disconnect)
    return client


def on_two_workers(stack, port):
    clients = {}

    def has_two():
        client = Client(port)
        if clients.setdefault(client.ask("who")[0], client) is client:
            stack.callback(client.sio.disconnect)
        else:
            client.sio.disconnect()
        return len(clients) == 2

    wait_until(has_two)
    wait_until(lambda: all(client.ask("who")[1] >= 2 for client in clients.values()))
    return clients.values()


@pytest.mark.parametrize("kind", SERVERS)
def test_clients_of_two_workers_reach_each_other(kind, tmp_path, monkeypatch):
    app, mode, program, *arguments = SERVERS[kind]
    url = f"bruit://{SEED}:{next(ranges)}"
    monkeypatch.setenv("URL", url)
    monkeypatch.setenv("MODE", mode)
    (tmp_path / "app.py").write_text(APPS[app])
    (tmp_path / "no_hooks.py").touch()
    arguments += ["--config=no_hooks.py"] * (program == "gunicorn")
    with server(tmp_path, program, *arguments, "app:app") as (process, port), contextlib.ExitStack() as stack:
        ada, bob = on_two_workers(stack, port)
        ada.tell_server("emit", "all", {"text": "grüß", "bytes": b"\0\xff"})
        assert ada.next() == bob.next() == ("all", {"text": "grüß", "bytes": b"\0\xff"})

        ada.tell_server("enter_room", bob.sid, "red")
        ada.tell_server("emit", "in the room", 1, to="red")
        assert bob.next() == ("in the room", 1)
        ada.tell_server("leave_room", bob.sid, "red")
        ada.tell_server("emit", "in the room", 2, to="red")
        assert ada.ask("ask", bob.sid) == "answer"

        job = f"import bruit.socketio, os; bruit.socketio.Manager({url!r}, write_only=True).emit('job', 7); os._exit(0)"
        subprocess.run([sys.executable, "-c", job], check=True, timeout=PATIENCE)
        assert ada.next() == bob.next() == ("job", 7)  # so neither has got anything else, or anything twice

        ada.tell_server("disconnect", bob.sid)
        wait_until(lambda: not bob.sio.connected)
        stack.close()
        process.terminate()
        process.wait(PATIENCE)
    log = (tmp_path / "log").read_text()
    assert "pubsub" not in log and "/bruit/" not in log


def test_the_manuals_server_carries_events_while_a_seed_is_down(tmp_path, monkeypatch):
    monkeypatch.setitem(FILES, "live.py", FILES["live.py"].replace('.2")', f'.2", bind="{SEED}:7960-7999")'))
    with server(tmp_path, "uvicorn", "live:app") as (_, port), contextlib.ExitStack() as stack:
        clients = [connect(stack, port) for _ in range(6)]
        clients[0].sio.emit("say", "hello")
        assert [client.next() for client in clients] == [("said", "hello")] * 6


async def test_a_job_learns_that_no_worker_runs(monkeypatch):
    monkeypatch.setattr(bruit.socketio, "FLUSH_TIME", 0.1)
    manager = bruit.socketio.AsyncManager(f"bruit://{SEED}:{next(ranges)}", write_only=True)
    with contextlib.closing(manager.member), pytest.raises(bruit.Unsent):
        await manager.emit("job", 7)


def test_a_gap_is_logged_and_later_events_arrive(caplog):
    manager = bruit.socketio.Manager(f"bruit://{SEED}:{next(ranges)}", config={"topic_memory": 1 << 20})
    with contextlib.closing(manager.member):
        for number in range(100):
            manager._publish({"number": number, "padding": "x" * 50_000})
        assert any(b'"number": 99' in payload for payload in manager._listen())
    assert "have missed events" in caplog.text


def test_gevent_without_its_patches_is_refused():
    pytest.importorskip("gevent")
    manager = bruit.socketio.Manager(f"bruit://{SEED}:{next(ranges)}")
    socketio.Server(async_mode="gevent", client_manager=manager)
    with contextlib.closing(manager.member), pytest.raises(RuntimeError, match="patch_all"):
        manager.initialize()


def test_the_package_imports_none_of_its_extras():
    program = "import bruit, sys; assert not {'socketio', 'limits'} & set(sys.modules)"
    subprocess.run([sys.executable, "-c", program], check=True)
