"""The manual's files for web servers, under the real gunicorn and uvicorn. Only their addresses are changed."""
import contextlib
import http.client
import json
import os
import re
import signal
import socket
import subprocess
import sys
from pathlib import Path

import pytest
from support import HOST, PATIENCE, blocking_member, wait_until

DOCS = Path(__file__).parents[2] / "docs"
PAGE = (DOCS / "reference/recipes.md").read_text() + (DOCS / "library/web.md").read_text()
FILES = {name: text for text, name in re.findall(r"```py\n(# ([\w./]+\.py).*?)```", PAGE, re.DOTALL)}
SEED = "127.61.0.9"
SECOND_SEED = "127.61.0.10"  # is down


def write_files(folder: Path) -> None:
    for name, text in FILES.items():
        text = text.replace("0.0.0.0:7946", SEED + ":7946").replace("0.0.0.0", HOST)
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text.replace("10.0.0.1", SEED).replace("10.0.0.2", SECOND_SEED))


@contextlib.contextmanager
def server(folder, program, *arguments):
    """Yields the process and its port. The socket is open already, so an early request waits for a worker."""
    pytest.importorskip(program)
    write_files(folder)
    with socket.create_server((HOST, 0)) as listener, open(folder / "log", "w") as log:
        bind = f"--bind=fd://{listener.fileno()}" if program == "gunicorn" else f"--fd={listener.fileno()}"
        process = subprocess.Popen([sys.executable, "-m", program, "--workers=2", bind, *arguments], cwd=folder,
                                   env=os.environ | {"HOME": str(folder)}, pass_fds=[listener.fileno()], stdout=log,
                                   stderr=log, start_new_session=True)
        try:
            yield process, listener.getsockname()[1]
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()
            print((folder / "log").read_text())


def ask(port, method, key, body=None):
    with contextlib.closing(http.client.HTTPConnection(HOST, port, timeout=PATIENCE)) as connection:
        connection.request(method, "/" + key, body)
        response = connection.getresponse()
        return response.status, response.read()


def workers(seed, state="alive"):
    return [int(peer.name.rpartition("-")[2]) for peer in seed.members if peer.name != "seed" and peer.state == state]


def expect_orderly_end(process, seed, folder):
    running = set(workers(seed))
    process.terminate()
    process.wait(PATIENCE)
    wait_until(lambda: running <= set(workers(seed, "left")))
    assert "Traceback" not in (folder / "log").read_text()


@pytest.mark.parametrize("kind", ["sync", "gthread", "gevent"])
def test_gunicorn_serves_whether_or_not_the_seed_is_up(kind, tmp_path):
    with server(tmp_path, "gunicorn", f"--worker-class={kind}", "web:app") as (process, port):
        status, text = ask(port, "GET", "color")
        assert status == 503 and b"has not got the cluster's state" in text
        with blocking_member("seed", bind=SEED) as seed:
            seed.wait(3, PATIENCE)
            wait_until(lambda: len(seed.services.find("web")) == 2)
            assert ask(port, "PUT", "color", b"red") == (200, b"")
            wait_until(lambda: ask(port, "GET", "color") == (200, b"red"))
            replaced = workers(seed)[0]
            os.kill(replaced, signal.SIGTERM)
            wait_until(lambda: replaced in workers(seed, "left") and len(seed.services.find("web")) == 2)
            expect_orderly_end(process, seed, tmp_path)


@pytest.mark.parametrize("loop", ["asyncio", "uvloop"])
def test_uvicorn_carries_a_chat_between_its_workers(loop, tmp_path):
    connect = pytest.importorskip("websockets.sync.client").connect
    with server(tmp_path, "uvicorn", f"--loop={loop}", "chat:app") as (process, port), contextlib.ExitStack() as stack:
        def enter(room):
            return stack.enter_context(connect(f"ws://{HOST}:{port}/{room}", proxy=None, open_timeout=PATIENCE))

        first = enter("a")
        first.send("before the seed")
        assert first.recv(PATIENCE) == "before the seed"
        with blocking_member("seed", bind=SEED) as seed:
            seed.wait(3, PATIENCE)
            clients, stranger = [enter("b") for _ in range(6)], enter("bb")
            chat = seed.topic("chat", timeout=PATIENCE)
            clients[0].send("hello")
            assert [client.recv(PATIENCE) for client in clients] == ["hello"] * 6
            assert json.loads(next(chat).payload) == ["b", "hello"]
            chat.publish(json.dumps(["bb", "from the seed"]))
            assert stranger.recv(PATIENCE) == "from the seed"
            assert [topic.name for topic in seed.topics] == ["chat"]  # streams must not grow with the rooms
            stack.close()
            expect_orderly_end(process, seed, tmp_path)


def test_fastapi_workers_know_who_is_online(tmp_path: Path) -> None:
    pytest.importorskip("fastapi")
    connect = pytest.importorskip("websockets.sync.client").connect
    with (blocking_member("seed", bind=SECOND_SEED) as seed,
          server(tmp_path, "uvicorn", "online:app") as (process, port)):
        seed.wait(3, PATIENCE)
        with connect(f"ws://{HOST}:{port}/ada", proxy=None, open_timeout=PATIENCE):
            wait_until(lambda: seed.kv.synced and list(seed.kv.items("online/ada/")))
            wait_until(lambda: ask(port, "GET", "online") == (200, b'["ada"]'))
        wait_until(lambda: ask(port, "GET", "online") == (200, b"[]"))
        assert len(seed.owners("job", 3, tags={"role": "web"})) == 2
        expect_orderly_end(process, seed, tmp_path)


def test_the_recipe_for_pytest_passes(tmp_path: Path) -> None:
    pytest.importorskip("fastapi")
    write_files(tmp_path)
    subprocess.run([sys.executable, "-m", "pytest", "test_online.py"], cwd=tmp_path, check=True, timeout=PATIENCE)


def test_a_management_command_reaches_the_workers_of_django(tmp_path: Path) -> None:
    pytest.importorskip("django")
    subprocess.run([sys.executable, "-m", "django", "startproject", "shop", tmp_path], check=True)
    with open(tmp_path / "shop/settings.py", "a") as settings:
        settings.write(f"INSTALLED_APPS += ['shop']\nALLOWED_HOSTS = [{HOST!r}]\n")
    (tmp_path / "no_hooks.py").touch()
    with (blocking_member("seed", bind=SECOND_SEED) as seed,
          server(tmp_path, "gunicorn", "--config=no_hooks.py", "shop.wsgi") as (process, port)):
        seed.wait(3, PATIENCE)
        subprocess.run([sys.executable, "manage.py", "banner", "Sale"], cwd=tmp_path, check=True, timeout=PATIENCE)
        wait_until(lambda: all(ask(port, "GET", "banner") == (200, b"Sale") for _ in range(10)))
        expect_orderly_end(process, seed, tmp_path)
