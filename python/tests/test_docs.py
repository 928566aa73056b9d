"""The programs in the documentation run."""
import itertools
import re
import signal
import subprocess
import sys
from pathlib import Path

import pytest

PAGES = sorted((Path(__file__).parents[2] / "docs").glob("*/python.md"))
PROGRAMS = {f"{page.parent.name}-{number}": text for page in PAGES
            for number, text in enumerate(re.findall(r"```python\n(.*?)```", page.read_text(), re.DOTALL))}
assert PROGRAMS


@pytest.mark.parametrize("name", PROGRAMS)
def test_the_program_runs(name, tmp_path):
    (tmp_path / "program.py").write_text(PROGRAMS[name])
    subprocess.run([sys.executable, "program.py"], cwd=tmp_path, check=True, timeout=240)


def test_the_workers_share_the_jobs_and_take_over_those_of_one_that_leaves(tmp_path):
    text = re.search(r"```py\n(# worker.py.*?)```", PAGES[0].read_text(), re.DOTALL)[1]
    (tmp_path / "worker.py").write_text(text.replace("10.0.0.", "127.61.9."))
    a, b = workers = [subprocess.Popen([sys.executable, "worker.py", name, f"127.61.9.{number}"], cwd=tmp_path,
                                       stdout=subprocess.PIPE, text=True,
                                       preexec_fn=lambda: signal.signal(signal.SIGINT, signal.default_int_handler))
                      for number, name in enumerate("ab", 1)]

    def rounds(worker):
        return ([part.split() for part in line.split("jobs:")] for line in itertools.islice(worker.stdout, 60))
    try:
        shares = [next(jobs for online, jobs in rounds(each) if online == ["online/a", "online/b"]) for each in workers]
        assert all(shares) and sorted(shares[0] + shares[1]) == ["backup", "billing", "mail", "report"]
        b.send_signal(signal.SIGINT)
        assert b.wait(60) == 0
        assert any(len(jobs) == 4 for _, jobs in rounds(a))
    finally:
        for worker in workers:
            worker.kill()
            worker.communicate()
