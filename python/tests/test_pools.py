"""The manual's files for multiprocessing.Pool and the real Celery. Only their addresses are changed."""
import contextlib
import os
import re
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from support import HOST, PATIENCE, blocking_member, wait_until

import bruit

PAGE = (Path(__file__).parents[2] / "docs/library/python.md").read_text()
FILES = {name: text for text, name in re.findall(r"```py\n(# (work\.py|tasks\.py).*?)```", PAGE, re.DOTALL)}
SQUARES = {f"squares/{number}": str(number**2).encode() for number in range(8)}
# Celery's broker and its results are folders, so it needs no server.
CELERY_CONFIG = """
broker_url = "filesystem://"
broker_transport_options = {"data_folder_in": "queue", "data_folder_out": "queue", "polling_interval": 0.05}
result_backend = "file://results"
worker_prefetch_multiplier = 0
worker_enable_remote_control = False
worker_proc_alive_timeout = 60
"""


@pytest.fixture
def seed(tmp_path: Path) -> Iterator[bruit.BlockingMember]:
    with blocking_member("seed") as member:
        for name, text in FILES.items():
            (tmp_path / name).write_text(text.replace("0.0.0.0", HOST).replace("10.0.0.1", member.addr))
        yield member


def expect_all_to_leave(seed: bruit.BlockingMember) -> None:
    wait_until(lambda: len(seed.alive) == 1)
    assert {peer.state for peer in seed.members if peer.name != "seed"} == {"left"}


def test_the_workers_of_a_pool_deliver_and_leave(seed: bruit.BlockingMember, tmp_path: Path) -> None:
    result = subprocess.run([sys.executable, "work.py"], cwd=tmp_path, capture_output=True, timeout=PATIENCE)
    assert (result.returncode, result.stderr, dict(seed.kv.items())) == (0, b"", SQUARES)
    expect_all_to_leave(seed)


def test_a_pool_that_terminates_its_workers_loses_nothing(seed: bruit.BlockingMember, tmp_path: Path) -> None:
    text = "import multiprocessing, work\n" \
           "with multiprocessing.Pool(2, work.connect) as pool: pool.map(work.square, range(8))"
    subprocess.run([sys.executable, "-c", text], cwd=tmp_path, check=True, timeout=PATIENCE)
    assert dict(seed.kv.items()) == SQUARES


@pytest.mark.long
@pytest.mark.parametrize("leaves", [True, False])
def test_celery_delivers_with_one_task_for_each_child(seed: bruit.BlockingMember, tmp_path: Path, leaves: bool) -> None:
    """Without the recipe's leave, only its flush saves the writes."""
    if not leaves:
        (tmp_path / "tasks.py").write_text(FILES["tasks.py"].partition("@signals.worker_process_shutdown")[0])
    (tmp_path / "settings.py").write_text(CELERY_CONFIG)
    for name in "queue", "results":
        (tmp_path / name).mkdir()
    env = os.environ | {"CELERY_CONFIG_MODULE": "settings"}
    client = "import tasks\nfor result in [tasks.square.delay(n) for n in range(8)]: result.get(interval=0.05)"
    with subprocess.Popen([sys.executable, "-m", "celery", "-A", "tasks", "worker", "--concurrency=2",
                           "--max-tasks-per-child=1", "--without-mingle", "--without-gossip", "--without-heartbeat"],
                          cwd=tmp_path, env=env, start_new_session=True) as celery:
        try:
            subprocess.run([sys.executable, "-c", client], cwd=tmp_path, env=env, check=True, timeout=2 * PATIENCE)
            assert dict(seed.kv.items()) == SQUARES
            assert len(seed.members) > len(SQUARES)
            celery.terminate()
            assert celery.wait(PATIENCE) == 0
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(celery.pid, signal.SIGKILL)
    if leaves:
        expect_all_to_leave(seed)
