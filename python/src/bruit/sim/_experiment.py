"""Runs the program bruit-sim, which comes with the package, and reads its JSON."""
import json
import os
import shlex
import subprocess
from collections.abc import Iterable
from dataclasses import dataclass
from decimal import Decimal
from pathlib import Path
from typing import TYPE_CHECKING, Any

from .. import _ffi
from .._config import choose
from .._errors import Error, Invalid
from ._table import Table

if TYPE_CHECKING:
    import pandas


@dataclass(frozen=True)
class Report:
    """The result of one command. `charts` have the columns line, x and y. `passed` is False if a check failed."""

    command: str
    passed: bool
    configuration: dict[str, Any]
    tables: dict[str, Table]
    charts: dict[str, Table]
    notes: list[str]

    def __repr__(self) -> str:
        return f"<Report of `{self.command}`: tables {list(self.tables)}, charts {list(self.charts)}>"

    def table(self, name: str | None = None) -> Table:
        """The table of this name, or else the chart; by default the first table."""
        table: Table = choose("table", name or next(iter(self.tables), ""), self.charts | self.tables)
        return table

    def frame(self, name: str | None = None) -> "pandas.DataFrame":
        """The result of table() as a pandas frame, with the configuration in `attrs`."""
        frame = self.table(name).frame()
        frame.attrs.update(self.configuration)
        return frame


def program() -> Path:
    return Path(_ffi.__file__).parent / "bin" / "bruit-sim"  # an editable installation keeps these two elsewhere


def flag_value(value: object) -> str:
    if isinstance(value, float):  # the program reads no exponents
        return format(Decimal(f"{value:.12g}"), "f")
    if isinstance(value, Iterable) and not isinstance(value, str):
        return ",".join(map(flag_value, value))
    return str(value)


def chart_table(chart: dict[str, Any]) -> Table:
    table, measured = Table(columns=["line", "x", "y"]), ""
    names = [line["name"] for line in chart["lines"]]
    for line in chart["lines"]:
        name = line["name"]
        if names.count(name) > 1:  # a line of theory follows each measured one, always under the same name
            name = f"{measured}: {name}"
        else:
            measured = name
        table.extend({"line": name, "x": x, "y": y} for x, y in line["points"])
    return table


def run_program(words: list[str], flags: dict[str, object], text: str = "") -> Report:
    for name, value in flags.items():
        if value is not None and value is not False:
            words = [*words, "--" + name.rstrip("_").replace("_", "-"), *([] if value is True else [flag_value(value)])]
    result = subprocess.run([str(program()), *words, "--json"], input=text, capture_output=True, encoding="utf-8")
    if result.returncode == 130:
        raise KeyboardInterrupt
    try:
        data = json.loads(result.stdout)
    except ValueError:
        if result.returncode < 0:
            raise Error(f"bruit-sim ended with signal {-result.returncode}: {result.stderr}") from None
        raise Invalid((result.stderr or result.stdout).strip()) from None
    return Report(shlex.join(["bruit-sim", *words]), result.returncode == 0, data["configuration"],
                  {name: Table(rows) for name, rows in data["tables"].items()},
                  {name: chart_table(chart) for name, chart in data["charts"].items()}, data["notes"])


def experiment(command: str, /, **flags: object) -> Report:
    """Runs a command such as "spread" or "detect"; `python -m bruit.sim COMMAND --help` lists its flags.

    push_pull=True is --push-pull, and nodes=[10, 100] is --nodes 10,100. Durations have a unit: watch="30s".
    """
    return run_program([command], flags)


def scenario(source: str | os.PathLike[str], /, **flags: object) -> Report:
    """Runs a scenario: its text, or a file that ends in .scn. `passed` says whether all its expectations held."""
    if isinstance(source, str) and ("\n" in source or not source.endswith(".scn")):
        return run_program(["run", "-"], flags, source)
    return run_program(["run", os.path.abspath(source)], flags)
