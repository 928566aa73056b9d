"""Short programs: what they write and publish arrives, or they are told."""
import socket
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from support import HOST, PATIENCE, blocking_member, wait_until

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
        job.kv.put(f"flags/{{n}}", "on" * 2000)
    return job
async def work_on_a_loop():
    job = await bruit.Member("job", **options).start()
    for n in range(50):
        await job.kv.put(f"flags/{{n}}", "on" * 2000)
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
    ("work(); sys.excepthook = lambda *_: None; 1 / 0", 1),
    ("asyncio.run(work_on_a_loop()); import gc; gc.collect()", 0),
    ("import multiprocessing; multiprocessing.get_context('fork').Process(target=work).start()", 0),
])
def test_the_exit_flushes_and_leaves(seed: bruit.BlockingMember, text: str, code: int) -> None:
    result = run(text, seed.addr)
    assert (result.returncode, result.stderr) == (code, "")
    assert len(list(seed.kv.items("flags/"))) == 50
    wait_until(lambda: len(seed.alive) == 1)
    assert [peer.state for peer in seed.members if peer.name == "job"] == ["left"]


def test_the_exit_of_the_last_member_is_quiet() -> None:
    assert run("work()").stderr == ""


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
