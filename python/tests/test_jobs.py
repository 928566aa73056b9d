"""Short programs: what they write and publish arrives, or they are told."""
import contextlib
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from support import HOST, NOBODY, PATIENCE, blocking_member, wait_until

import bruit

# The first handler of atexit runs last, so the script prints how long bruit's has taken.
HEAD = f"""
import asyncio, atexit, os, sys, time
atexit.register(lambda: print(time.monotonic() - ended[0]))
import bruit
ended = []
atexit.register(lambda: ended.append(time.monotonic()))
options = dict(bind="{HOST}:0", join=sys.argv[1:])
def work(name="job", **more):
    job = bruit.BlockingMember(name, **options, **more).start()
    for n in range(50):
        job.kv.put(f"flags/{{n}}", "on" * 2000, ack=1)
    return job
async def work_on_a_loop():
    job = await bruit.Member("job", **options).start()
    for n in range(50):
        await job.kv.put(f"flags/{{n}}", "on" * 2000, ack=1)
"""


def run(text: str, *seeds: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([sys.executable, "-c", HEAD + text, *seeds], capture_output=True, text=True,
                          timeout=PATIENCE, check=False)


@pytest.fixture
def seed() -> Iterator[bruit.BlockingMember]:
    with blocking_member("seed") as member:
        yield member


@pytest.fixture
def mute() -> Iterator[str]:
    with socket.create_server((HOST, 0)) as server:
        yield f"{HOST}:{server.getsockname()[1]}"


@pytest.mark.parametrize(("text", "code"), [
    ("work(); sys.exit(3)", 3),
    ("asyncio.run(work_on_a_loop()); import gc; gc.collect()", 0),
    ("import multiprocessing; multiprocessing.get_context('fork').Process(target=work).start()", 0),
    ("import multiprocessing, concurrent.futures as futures\n"
     "def with_pool(): global kept; kept = futures.ThreadPoolExecutor(), work(); kept[0].submit(int)\n"
     "multiprocessing.get_context('fork').Process(target=with_pool).start()", 0),
    ("import multiprocessing, threading\n"
     "def join_all(job):\n"
     "    threading.main_thread().join()\n"
     "    [other.join() for other in threading.enumerate()\n"
     "     if not other.daemon and other is not threading.current_thread()]\n"
     "def with_thread(): threading.Thread(target=join_all, args=[work()]).start()\n"
     "multiprocessing.get_context('fork').Process(target=with_thread).start()", 0),
    ("import multiprocessing, threading\n"
     "def late():\n"
     "    threading.main_thread().join(); job = work()\n"
     "    [other.join() for other in threading.enumerate()\n"
     "     if not other.daemon and other is not threading.current_thread()]\n"
     "    global kept; kept = job\n"
     "multiprocessing.get_context('fork').Process(target=lambda: threading.Thread(target=late).start()).start()", 0),
    ("import multiprocessing, threading\n"
     "def late():\n"
     "    threading.main_thread().join(); global kept; kept = work()\n"
     "    [other.join() for other in threading.enumerate() if other is not threading.current_thread()]\n"
     "multiprocessing.get_context('fork').Process(target=lambda: threading.Thread(target=late).start()).start()", 0),
    ("import multiprocessing\n"
     "def with_handler():\n"
     "    atexit.register(lambda: job.kv.put('last', 'a handler of atexit still has the member')); job = work()\n"
     "multiprocessing.get_context('fork').Process(target=with_handler).start()", 0),
])
def test_the_exit_flushes_and_leaves(seed: bruit.BlockingMember, text: str, code: int) -> None:
    result = run(text, seed.addr)
    assert (result.returncode, result.stderr) == (code, "")
    assert len(list(seed.kv.items("flags/"))) == 50
    wait_until(lambda: len(seed.alive) == 1)
    assert [peer.state for peer in seed.members if peer.name == "job"] == ["left"]


def test_a_spawned_worker_has_its_member_at_exit(seed: bruit.BlockingMember) -> None:
    work = f"import atexit, bruit; job = bruit.BlockingMember('job', bind='{HOST}:0', join=['{seed.addr}']).start()\n" \
           "atexit.register(job.kv.put, 'last', 'word')"
    result = run("import multiprocessing\n"
                 f"multiprocessing.get_context('spawn').Process(target=exec, args=[{work!r}]).start()")
    assert (result.stderr, seed.kv.get("last")) == ("", b"word")


@pytest.mark.parametrize("method", ["forkserver", "spawn"])
def test_a_worker_stops_the_member_that_an_import_has_started(seed: bruit.BlockingMember, tmp_path: Path,
                                                              method: str) -> None:
    """The fork server has imported bruit, so its worker gets no handler of atexit from an import of its own."""
    (tmp_path / "tasks.py").write_text(f"""
import bruit, sys
if sys.modules["__main__"].__name__ != "__main__":
    job = bruit.BlockingMember("job", bind="{HOST}:0", join="{seed.addr}").start()
def work():
    job.kv.put("last", "word", ack=1)
""")
    (tmp_path / "main.py").write_text(f"""
import bruit, multiprocessing
if __name__ == "__main__":
    import tasks
    worker = multiprocessing.get_context("{method}").Process(target=tasks.work)
    worker.start(); worker.join()
""")
    result = subprocess.run([sys.executable, tmp_path / "main.py"], capture_output=True, timeout=PATIENCE, check=True)
    assert (result.stderr, seed.kv.get("last")) == (b"", b"word")
    wait_until(lambda: len(seed.alive) == 1)
    assert [peer.state for peer in seed.members if peer.name == "job"] == ["left"]


def test_the_exit_of_the_last_member_is_quiet() -> None:
    assert run("work()").stderr == ""
    assert "WARNING:bruit:job" in run("import logging; logging.basicConfig(); job = work()").stderr


def test_a_member_with_a_disk_rejoins_after_the_exit(seed: bruit.BlockingMember, tmp_path: Path) -> None:
    bind = f"{HOST}:17957"
    assert run(f"options.update(bind={bind!r}); work(data_dir={str(tmp_path)!r})", seed.addr).stderr == ""
    assert len(list(seed.kv.items("flags/"))) == 50
    with blocking_member("job", bind=bind, data_dir=tmp_path) as job:
        job.wait(2, PATIENCE)


def test_the_exit_of_a_forked_child_leaves_the_member_alone(seed: bruit.BlockingMember) -> None:
    result = run("job = work()\nif os.fork() == 0: sys.exit()\nos.wait(); job.kv.put('after', '', ack=2)", seed.addr)
    assert result.returncode == 0 and seed.kv.get("after") == b""


def test_a_dropped_member_frees_its_port_for_the_next(seed: bruit.BlockingMember) -> None:
    text = f"import gc; options['bind'] = '{HOST}:17956'\nasyncio.run(work_on_a_loop()); gc.collect(); work('next')"
    assert run(text, seed.addr).returncode == 0


def test_all_members_share_the_time_of_the_exit_and_report_their_loss(mute: str) -> None:
    result = run("for name in 'abcde': work(name, join_in_background=True)", mute)
    assert result.returncode == 0 and result.stderr.count("writes: 50; this member could not join") == 5
    assert float(result.stdout) < 4  # two seconds, and as much for a loaded machine


@pytest.mark.parametrize("count", [4, pytest.param(200, marks=pytest.mark.long)])
def test_jobs_in_a_row_lose_nothing(seed: bruit.BlockingMember, count: int) -> None:
    """Half of them have to look their seed up, and half end without leave()."""
    reports = seed.topic("reports", timeout=PATIENCE)
    for n in range(count):
        result = run(f"job = bruit.BlockingMember('job{n}', **options, join_in_background=True).start()\n"
                     "job.kv.put(job.name, 'done', ack=1); job.topic('reports').publish(job.name)" +
                     "; job.leave()" * (n % 2),
                     f"exec://sleep 0.05; echo {seed.addr}" if n & 2 else seed.addr)
        assert (result.returncode, result.stderr) == (0, "")
        assert seed.kv.get(f"job{n}") == b"done"
        assert next(reports).payload == f"job{n}".encode()


def test_a_job_with_nothing_to_deliver_does_not_wait() -> None:
    with blocking_member("job", join="exec://sleep 20", join_in_background=True) as job:
        job.kv.put("online/job", "", owned=True)
        job.kv.put("draft", "", ack=1)
        job.kv.delete("draft", ack=1)
        job.services.register("web", port=80)
        begun = time.monotonic()
    assert time.monotonic() - begun < 6


def test_a_disk_excuses_writes_but_no_messages(tmp_path: Path) -> None:
    with blocking_member("job", join=NOBODY, join_in_background=True, data_dir=tmp_path) as job:
        job.kv.put("report", "done", ack=1)
    job = blocking_member("job", join=NOBODY, join_in_background=True, data_dir=tmp_path).start()
    job.topic("reports").publish("done")
    with pytest.raises(bruit.Unsent, match=r"\(messages on topics: 1"):
        job.leave()


def test_a_seed_is_excused_also_at_another_address_than_it_advertises() -> None:
    own = f"{HOST}:17958"
    with blocking_member("job", bind=own, advertise="127.61.0.3", join=[own, NOBODY], join_in_background=True) as job:
        job.kv.put("report", "done", ack=1)


def test_a_stop_finishes_a_running_lookup(seed: bruit.BlockingMember, tmp_path: Path) -> None:
    command = f"exec://echo run >>{tmp_path}/runs; sleep 1.2; echo {seed.addr}"
    with blocking_member("job", join=command, join_in_background=True) as job:
        job.kv.put("report", "done", ack=1)
    assert seed.kv.get("report") == b"done" and (tmp_path / "runs").read_text() == "run\n"


def test_the_same_event_of_two_jobs_arrives_twice(seed: bruit.BlockingMember) -> None:
    events = (event for event in seed.events(PATIENCE) if isinstance(event, bruit.UserEvent))
    for name in "first", "second":
        with blocking_member(name, join=f"exec://sleep 0.05; echo {seed.addr}", join_in_background=True) as job:
            job.send("reload")
        assert next(events).name == "reload"


def test_equal_events_arrive_once_each_after_a_failed_attempt(seed: bruit.BlockingMember, tmp_path: Path,
                                                              caplog: pytest.LogCaptureFixture) -> None:
    events = (event.name for event in seed.events(PATIENCE) if isinstance(event, bruit.UserEvent))
    for name in "first", "second":
        with blocking_member(name, join=[NOBODY, f"file://{tmp_path}/{name}"], join_in_background=True) as job:
            own = (event for event in job.events(PATIENCE) if isinstance(event, bruit.UserEvent))
            job.send("reload")
            next(own)
            # A stop takes the result of a running lookup, which may have found no file.
            wait_until(lambda failure=f"{name}: Cannot join yet": failure in caplog.text)
            (tmp_path / name).write_text(seed.addr)
    seed.send("end")
    assert list(iter(events.__next__, "end")) == ["reload", "reload"]


def test_a_wide_range_that_is_silent_hides_no_seed_from_a_stop() -> None:
    with contextlib.ExitStack() as servers, blocking_member("seed", bind="127.61.0.9:18120") as seed:
        for port in range(18100, 18200):
            servers.enter_context(socket.create_server((HOST, port)))
        with blocking_member("job", join=[f"{HOST}:18100-18199", seed.addr], join_in_background=True) as job:
            job.kv.put("color", "red", ack=1)
        assert seed.kv.get("color") == b"red"
