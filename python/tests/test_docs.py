"""The programs in the documentation run."""
import contextlib
import itertools
import re
import signal
import subprocess
import sys
import threading
from pathlib import Path

import pytest
from support import PATIENCE

ROOT = Path(__file__).parents[2]


def blocks(page, language):
    found = re.findall(f"```{language}\n(.*?)```", (ROOT / "docs" / page).read_text(), re.DOTALL)
    assert found, f"{page} has no programs"
    return found


PROGRAMS = {f"{Path(page).parent}-{number}": text for page in ("library/python.md", "simulator/experiments.md")
            for number, text in enumerate(blocks(page, "python"))}


@contextlib.contextmanager
def running(text, *arguments):
    """The timer ends a wait for a line that never comes."""
    with subprocess.Popen([sys.executable, "-c", text, *arguments], stdout=subprocess.PIPE, text=True,
                          preexec_fn=lambda: signal.signal(signal.SIGINT, signal.default_int_handler)) as process:
        timer = threading.Timer(2 * PATIENCE, process.kill)
        timer.start()
        try:
            yield process
        finally:
            timer.cancel()
            process.kill()


@pytest.mark.parametrize("name", PROGRAMS)
def test_the_program_runs(name, tmp_path):
    (tmp_path / "program.py").write_text(PROGRAMS[name])
    subprocess.run([sys.executable, "program.py"], cwd=tmp_path, check=True, timeout=240)


def test_presence_shows_who_comes_and_goes():
    [text] = [block for block in blocks("library/python.md", "py") if block.startswith("# presence.py")]
    text = text.replace("127.0.0.", "127.61.10.").replace('"owner_grace": 5', '"owner_grace": 0.2')
    with running(text, "ada", "127.61.10.1") as ada, running(text, "bob", "127.61.10.2") as bob:
        assert "online: ada bob\n" in ada.stdout
        assert "online: ada bob\n" in bob.stdout
        bob.send_signal(signal.SIGINT)
        assert bob.wait() == 0
        assert "online: ada\n" in ada.stdout


def test_the_workers_share_the_jobs_and_take_over_those_of_one_that_leaves():
    [text] = [block.replace("10.0.0.", "127.61.9.") for block in blocks("reference/recipes.md", "py")
              if block.startswith("# worker.py")]

    def rounds(worker):
        return ([part.split() for part in line.split("jobs:")] for line in itertools.islice(worker.stdout, 60))

    with running(text, "a", "127.61.9.1") as a, running(text, "b", "127.61.9.2") as b:
        shares = [next(jobs for online, jobs in rounds(each) if online == ["online/a", "online/b"]) for each in (a, b)]
        assert all(shares) and sorted(shares[0] + shares[1]) == ["backup", "billing", "mail", "report"]
        b.send_signal(signal.SIGINT)
        assert b.wait() == 0
        assert any(len(jobs) == 4 for _, jobs in rounds(a))


def test_the_reference_has_the_present_docstrings():
    subprocess.run([sys.executable, ROOT / "tools/python-docs", "--check"], check=True)
