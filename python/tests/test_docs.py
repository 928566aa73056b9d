"""The programs in the documentation run."""
import re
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
