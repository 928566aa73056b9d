"""bruit.limits with the real limits, Flask-Limiter and slowapi."""
import contextlib
import itertools
import os
import signal
import time

import pytest
from support import HOST, NOBODY, PATIENCE, blocking_member, wait_until
from test_servers import FILES, SECOND_SEED, SEED, ask, server

pytest.importorskip("limits")
import limits.aio.strategies  # noqa: E402

import bruit.limits  # noqa: E402, F401

FIVE = limits.parse("5/hour")
ranges = (f"{port}-{port + 7}" for port in itertools.count(7500, 8))


@pytest.fixture
def worker():
    """Makes the limiter of another worker of one application."""
    url, numbers = f"bruit://{SEED}:{next(ranges)}", itertools.count()

    def make(url=url, **options):
        storage = limits.storage.storage_from_string(url, tags={"worker": str(next(numbers))}, **options)
        stack.callback(storage.member.close)
        return (limits.aio if url.startswith("async+") else limits).strategies.FixedWindowRateLimiter(storage)

    with contextlib.ExitStack() as stack:
        yield make


def remaining(limiter, *identifiers):
    return limiter.get_window_stats(FIVE, *identifiers).remaining


def test_workers_share_a_window_and_clear_it(worker):
    a, b = worker(), worker()
    began = time.time()
    assert a.hit(FIVE, "ada", cost=4) and a.storage.check()
    wait_until(lambda: remaining(b, "ada") == 1)
    assert [b.test(FIVE, "ada"), b.hit(FIVE, "ada"), b.hit(FIVE, "ada")] == [True, True, False]
    assert began + 3599 < b.get_window_stats(FIVE, "ada").reset_time < time.time() + 3601
    assert b.hit(FIVE, "bob")
    b.clear(FIVE, "ada")
    wait_until(lambda: (remaining(a, "ada"), remaining(a, "bob")) == (5, 4))


def test_a_reset_spares_the_programs_own_counters(worker):
    limiter = worker()
    limiter.storage.member.counters.add("views", ttl=60)
    for user in "abc":
        limiter.hit(FIVE, user)
    assert (limiter.storage.reset(), limiter.storage.reset(), remaining(limiter, "a")) == (3, 0, 5)
    assert limiter.storage.member.counters.get("views") == 1


def test_any_text_of_a_client_is_a_key_of_its_own(worker, caplog):
    limiter, users = worker(), ["", "a\0b", "a\0c", "\ud800", "x" * 10_000, "x" * 10_001]
    assert all(limiter.hit(FIVE, user, cost=5) and not limiter.hit(FIVE, user) for user in users)
    assert limiter.hit(limits.parse("1 per 20 years")) and "this process" not in caplog.text


def test_above_the_share_of_counters_a_worker_counts_alone_and_says_so_once(worker, caplog):
    limiter = worker(config={"kv_memory": 64 << 10})
    assert all(limiter.hit(FIVE, user) for user in range(2000))
    assert [limiter.hit(FIVE, "late") for _ in range(6)] == [True] * 5 + [False]
    assert limiter.get_window_stats(FIVE, "late").reset_time > time.time() + 3500
    limiter.clear(FIVE, "late")
    assert (remaining(limiter, "late"), remaining(limiter, 0), remaining(limiter, 1999)) == (5, 4, 4)
    assert caplog.text.count("count only the requests of this process: no room") == 1
    limiter.storage.member.kv.put("key", "has room")


def test_no_call_of_a_request_fails_while_the_seeds_are_down(worker, monkeypatch):
    monkeypatch.setattr("bruit._url.SYNC_TIME", 0)
    limiter = worker(f"bruit://{NOBODY}", bind=f"{HOST}:0")
    assert not limiter.storage.member.kv.synced and remaining(limiter) == 5
    assert [limiter.hit(FIVE) for _ in range(6)] == [True] * 5 + [False]
    limiter.clear(FIVE)
    assert remaining(limiter) == 5


def test_two_unsynced_workers_that_clear_at_once_take_nothing_twice(worker, monkeypatch):
    monkeypatch.setattr("bruit._url.SYNC_TIME", 0)
    a, b = (worker(f"bruit://{NOBODY}", bind=f"{HOST}:0", label="two") for _ in "ab")
    b.storage.member.join(a.storage.member.addr, trusted=True)
    assert a.hit(FIVE, cost=4)
    wait_until(lambda: remaining(b) == 1)
    a.clear(FIVE)
    b.clear(FIVE)
    for sender, reader in (a, b), (b, a):
        sender.hit(FIVE, "later")
        wait_until(lambda reader=reader, sender=sender: remaining(reader, "later") == remaining(sender, "later"))
    assert a.storage.get(FIVE.key_for()) == b.storage.get(FIVE.key_for()) == 0


@pytest.mark.parametrize("strategy", ["moving-window", "sliding-window-counter"])
def test_other_strategies_are_refused_at_the_start(worker, strategy):
    with pytest.raises(NotImplementedError, match="bruit.limits.Storage"):
        limits.strategies.STRATEGIES[strategy](worker().storage)


async def test_asyncio_has_the_same_storage(worker):
    limiter = worker(f"async+bruit://{SEED}:{next(ranges)}")
    assert [await limiter.hit(FIVE) for _ in range(6)] == [True] * 5 + [False]
    await limiter.clear(FIVE)
    assert await limiter.hit(FIVE) and (await limiter.get_window_stats(FIVE)).remaining == 4
    assert await limiter.storage.check() and await limiter.storage.reset() == 1


SLOWAPI = """
import bruit.limits, fastapi, slowapi, slowapi.errors, slowapi.util
app = fastapi.FastAPI()
limiter = app.state.limiter = slowapi.Limiter(slowapi.util.get_remote_address, headers_enabled=True,
                                              storage_uri="bruit://10.0.0.1,10.0.0.2")
app.add_exception_handler(slowapi.errors.RateLimitExceeded, slowapi._rate_limit_exceeded_handler)

@app.get("/search")
@limiter.limit("100/minute")
async def search(request: fastapi.Request, response: fastapi.Response):
    return "found"
"""
KNOWN = """
@app.get("/known")
def known():
    import os
    storage = limiter.limiter.storage
    return f"{os.getpid()} {sum(storage.member.counters.list().values()) if storage.member.kv.synced else -1}"
"""


@pytest.mark.parametrize("program, option", [("gunicorn", "--threads=1"), ("gunicorn", "--preload"),
                                             ("uvicorn", f"--timeout-worker-healthcheck={PATIENCE}")])
def test_a_limit_outlasts_a_reload_while_one_seed_is_down(program, option, tmp_path, monkeypatch):
    """bench/rate_limit.py measures requests that do not wait for the counts."""
    pytest.importorskip("flask_limiter" if program == "gunicorn" else "slowapi")
    ports = next(ranges)
    text = (FILES["limited.py"] if program == "gunicorn" else SLOWAPI).replace("100/minute", "10/hour")
    monkeypatch.setitem(FILES, "limited.py", text.replace("10.0.0.1,10.0.0.2", f"{SEED}:{ports},{SECOND_SEED}") + KNOWN)
    (tmp_path / "no_hooks.py").touch()
    options = [option, *["--config=no_hooks.py"] * (program == "gunicorn")]

    def await_workers(count, but=()):
        """Returns two workers that know the count."""
        def has_both():
            pid, known = map(int, ask(port, "GET", "known")[1].strip(b'"').split())
            found.update({pid} - set(but) if known == count else ())
            return len(found) == 2

        found = set()
        wait_until(has_both)
        return found

    with (blocking_member("other host", bind=f"{SEED}:{ports}") as other,
          server(tmp_path, program, *options, "limited:app") as (process, port)):
        assert [ask(port, "GET", "search")[0] for _ in range(6)] == [200] * 6
        old = await_workers(6)
        os.kill(process.pid, signal.SIGHUP)
        await_workers(6, but=old)
        assert [ask(port, "GET", "search")[0] for _ in range(4)] == [200] * 4
        await_workers(10, but=old)
        assert [ask(port, "GET", "search")[0] for _ in range(4)] == [429] * 4
        process.terminate()
        process.wait(PATIENCE)
        wait_until(lambda: list(other.counters.list().values()) == [14])
    assert "Traceback" not in (tmp_path / "log").read_text()
