"""examples/web_workers.py under uvicorn: four workers on each of two hosts, which are network namespaces."""
import contextlib
import http.client
import os
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from support import PATIENCE, wait_until

ROOT = Path(__file__).parents[2]
sys.path.append(str(ROOT / "tests"))
from rig import linux, waiting  # noqa: E402

ADDRESSES = ["10.0.0.1", "10.0.0.2"]
LOGINS_MAX = 20


class Worker:
    """A connection stays with the worker that has accepted it."""

    def __init__(self, host: int) -> None:
        self.connection = http.client.HTTPConnection("127.0.0.1", 8000, timeout=PATIENCE)
        with linux.inside(host):
            self.connection.connect()
        self.connection.auto_open = 0  # a new connection would be outside the namespace
        self.pid = int(self.ask("GET", "/pages/none")[0].headers["X-Worker"])

    def ask(self, method: str, path: str, body: str | None = None) -> tuple[http.client.HTTPResponse, str]:
        self.connection.request(method, path, body)
        response = self.connection.getresponse()
        return response, response.read().decode()

    def await_page(self, text: str, cache: str) -> None:
        def has_page() -> bool:
            response, body = self.ask("GET", "/pages/home")
            return (body, response.headers["X-Cache"]) == (text, cache)
        wait_until(has_page)

    def log_in(self) -> int:
        return self.ask("POST", "/login/ada")[0].status


class Site:
    def __init__(self, hosts: list[int]) -> None:
        self.hosts = hosts
        self.workers: list[Worker] = []  # the oldest first
        self.seen: set[int] = set()

    def count_workers(self) -> int:
        """Looks for new workers."""
        for host in self.hosts * 8:
            with contextlib.suppress(ConnectionError):
                worker = Worker(host)
                if worker.pid in self.seen:
                    worker.connection.close()
                else:
                    self.seen.add(worker.pid)
                    self.workers.append(worker)
        return len(self.workers)

    def await_page(self, text: str, cache: str = "hit") -> None:
        for worker in self.workers:
            worker.await_page(text, cache)


def ip(host: int, *commands: str) -> None:
    with linux.inside(host):
        subprocess.run(["ip", "-batch", "-"], input="\n".join(commands), text=True, check=True,
                       env={"PATH": os.environ["PATH"] + ":/usr/sbin:/sbin"})


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    pytest.importorskip("fastapi")
    try:
        hosts = [linux.new_namespace() for _ in ADDRESSES]
    except waiting.Skip as reason:
        pytest.skip(str(reason))
    ip(hosts[0], f"link add eth0 type veth peer name eth0 netns /proc/{os.getpid()}/fd/{hosts[1]}")
    with contextlib.ExitStack() as stack:
        for host, address in zip(hosts, ADDRESSES, strict=True):
            stack.callback(os.close, host)
            ip(host, "link set lo up", f"address add {address}/24 dev eth0", "link set eth0 up")
            with linux.inside(host):
                server = stack.enter_context(subprocess.Popen(
                    [sys.executable, "-m", "uvicorn", "--workers=4", f"--app-dir={ROOT}/examples", "--no-access-log",
                     "--timeout-keep-alive=600", "web_workers:app"],
                    env=os.environ | {"SEEDS": ",".join(ADDRESSES), "LOGIN_SECONDS": "3600"}, cwd=tmp_path,
                    start_new_session=True))
            stack.callback(os.killpg, server.pid, signal.SIGKILL)
        started = Site(hosts)
        wait_until(lambda: started.count_workers() == 8)
        started.workers[0].ask("PUT", "/pages/home", "0")
        started.await_page("0")
        yield started
        for worker in started.workers:
            worker.connection.close()


@pytest.mark.parametrize("rounds", [4, pytest.param(60, marks=pytest.mark.long)])
def test_caches_and_the_rate_limit_hold_while_a_worker_is_recycled_each_second(site: Site, rounds: int) -> None:
    admitted = 0
    for number in range(1, rounds + 1):
        end = time.monotonic() + 1
        oldest = site.workers.pop(0)
        admitted += oldest.log_in() == 200
        assert oldest.ask("PUT", "/pages/home", str(number))[0].status == 200
        os.kill(oldest.pid, signal.SIGTERM)
        oldest.connection.close()
        site.await_page(str(number))
        time.sleep(max(0, end - time.monotonic()))
        wait_until(lambda: site.count_workers() >= 6)  # a slow machine must not run out of workers
        site.await_page(str(number))
    wait_until(lambda: site.count_workers() == 8)
    site.await_page(str(rounds))
    admitted += sum(site.workers[-1].log_in() == 200 for _ in range(LOGINS_MAX))
    assert admitted == LOGINS_MAX
    time.sleep(1)  # to poll the limit would use it up
    assert [worker.log_in() for worker in site.workers] == [429] * 8


@pytest.mark.long
def test_workers_in_a_minority_do_not_cache(site: Site) -> None:
    ip(site.hosts[0], "neighbour replace 10.0.0.2 lladdr 02:00:00:00:00:01 dev eth0")
    site.await_page("0", "miss")
    site.workers[0].ask("PUT", "/pages/home", "1")
    site.await_page("1", "miss")
    ip(site.hosts[0], "neighbour delete 10.0.0.2 dev eth0")
    site.await_page("1")
