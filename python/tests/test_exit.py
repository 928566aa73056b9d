"""What the others are told when a program ends without leave(), and what the program prints."""
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from support import HOST, PATIENCE, blocking_member, wait_until

import bruit

HEAD = f"""
import asyncio, multiprocessing, os, sys, threading, time
import bruit
options = dict(bind="{HOST}:0", join=os.environ["SEED"])
def work(**more):
    job = bruit.BlockingMember("job", **options, **more).start()
    job.services.register("web", 80); job.services.register("web", 81, id="tied", tied=True)
    job.flush()
    while not job.stats["watch_links"]:
        time.sleep(0.01)
    for n in range(50):
        job.kv.put(f"flags/{{n}}", "on" * 2000)
    return job
async def work_on_a_loop():
    job = await bruit.Member("job", **options).start()
    job.services.register("web", 80); job.services.register("web", 81, id="tied", tied=True)
    await job.flush()
    while not job.stats["watch_links"]:
        await asyncio.sleep(0.01)
    for n in range(50):
        await job.kv.put(f"flags/{{n}}", "on" * 2000)
def work_and_raise(error):
    work()
    raise error
def in_worker(method, error):
    if __name__ == "__main__":
        multiprocessing.get_context(method).Process(target=work_and_raise, args=[error]).start()
"""


@pytest.fixture
def seed(monkeypatch: pytest.MonkeyPatch) -> Iterator[bruit.BlockingMember]:
    """Its suspicions last many minutes, so it hears of a failure at once or not at all."""
    with blocking_member("seed", config={"suspicion_mult": 1000}, service_grace=0) as member:
        monkeypatch.setenv("SEED", member.addr)
        yield member


def run(folder: Path, text: str, command: str = "job.py") -> subprocess.CompletedProcess[str]:
    (folder / "job.py").write_text(HEAD + text)
    return subprocess.run([sys.executable, *command.split()], cwd=folder, input="", capture_output=True, text=True,
                          timeout=PATIENCE, check=False)


def end_of_job(seed: bruit.BlockingMember) -> type:
    assert len(list(seed.kv.items("flags/"))) == 50
    return next(type(event) for event in seed.events(PATIENCE) if isinstance(event, bruit.Failed | bruit.Left))


@pytest.mark.parametrize(("text", "command"), [
    ("work(); 1 / 0", "job.py"),
    ("work(); 1 / 0", "-m job"),
    ("work(data_dir='data'); 1 / 0", "job.py"),
    ("work(); sys.excepthook = lambda *_: sys.exit(7); 1 / 0", "job.py"),
    ("async def main(): await work_on_a_loop(); 1 / 0\nasyncio.run(main())", "job.py"),
    ("loop = asyncio.new_event_loop(); loop.run_until_complete(work_on_a_loop())\n"
     "try: 1 / 0\nfinally: loop.close(); import gc; gc.collect(); time.sleep(0.05)", "job.py"),
    ("if os.fork() == 0: work(); 1 / 0\nos.wait()", "job.py"),
    ("in_worker('fork', ValueError)", "job.py"),
    ("in_worker('spawn', ValueError)", "job.py"),
    ("in_worker('forkserver', ValueError)", "job.py"),
])
def test_an_uncaught_exception_is_a_failure(seed: bruit.BlockingMember, tmp_path: Path, text: str,
                                            command: str) -> None:
    assert "bruit" not in run(tmp_path, text, command).stderr.replace(str(tmp_path), "")
    assert end_of_job(seed) is bruit.Failed
    wait_until(lambda: [each.health for each in seed.services.find("web", health="critical")] == ["critical"] * 2)


@pytest.mark.parametrize(("text", "command"), [
    ("work(); sys.exit(1)", "job.py"),
    ("work(); raise KeyboardInterrupt", "job.py"),
    ("work(); raise BaseExceptionGroup('', [KeyboardInterrupt()])", "job.py"),
    ("work(); 1 / 0", "-i job.py"),
    ("def test_job(): work(); 1 / 0", "-m pytest job.py"),
    ("work(); import code; code.InteractiveInterpreter().runsource('1 / 0')", "job.py"),
    ("threading.Thread(target=work_and_raise, args=[ValueError]).start()", "job.py"),
    ("import contextlib\nwith contextlib.ExitStack() as block: block.push(work()); 1 / 0", "job.py"),
    ("in_worker('fork', KeyboardInterrupt)", "job.py"),
    ("in_worker('spawn', SystemExit(1))", "job.py"),
])
def test_each_other_exit_is_a_leave(seed: bruit.BlockingMember, tmp_path: Path, text: str, command: str) -> None:
    run(tmp_path, text, command)
    assert end_of_job(seed) is bruit.Left


@pytest.mark.parametrize("body", [
    "for _ in job.kv.watch(): pass",
    "for _ in job.events(): pass",
    "for _ in job.services.watch('web'): pass",
    "while True: next(job.topic('t')); job.members",
    "while True: job.kv.get('k'); time.sleep(0.001)",
    "with contextlib.ExitStack() as block:\n        block.push(job)\n"
    "        while True: job.kv.put('k', ''); time.sleep(0.001)",
])
def test_a_good_exit_is_quiet_beside_a_daemon_thread(seed: bruit.BlockingMember, tmp_path: Path, body: str) -> None:
    """The first handler of atexit runs last, and gives the thread the time to complain."""
    (tmp_path / "slow.py").write_text("import atexit, time; atexit.register(time.sleep, 0.1); import job")
    result = run(tmp_path, f"import contextlib; job = work()\ndef use():\n    {body}\n"
                           "threading.Thread(target=use, daemon=True).start(); time.sleep(0.005)", "slow.py")
    assert (result.returncode, result.stderr) == (0, "")
    assert end_of_job(seed) is bruit.Left
