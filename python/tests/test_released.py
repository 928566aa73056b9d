"""The names of the last release still exist, and their functions take their parameters in the same order."""
import functools
import inspect
from pathlib import Path

import bruit
import bruit.sim

RECORDS = Path(__file__).parents[2] / "tests/release"
# The upgrade page says what to write in their place.
REMOVED = ["bruit.BlockingMember.publish", "bruit.Member.publish", "bruit.sim.Node.publish"]


def is_kept(name, parameters):
    *path, last = name.split(".")[1:]
    owner = functools.reduce(getattr, path, bruit)
    if not parameters or not hasattr(owner, last):
        bases = getattr(owner, "__mro__", ())
        return hasattr(owner, last) or any(last in inspect.get_annotations(base) for base in bases)
    today = list(inspect.signature(getattr(owner, last)).parameters.values())
    by_place = [each.name for each in today if each.kind is each.POSITIONAL_OR_KEYWORD and each.name != "self"]
    by_name = {each.name for each in today if each.kind is each.KEYWORD_ONLY}
    ordered = [each for each in parameters if each not in by_name]
    required = {each.name for each in today if each.default is each.empty and each.name in (*by_place, *by_name)}
    return by_place[:len(ordered)] == ordered and required <= set(parameters)


def test_all_annotations_can_be_evaluated():
    """Python evaluates them only when a tool asks, so an import does not notice a wrong name."""
    exported = [getattr(package, name) for package in (bruit, bruit.sim) for name in package.__all__]
    parts = [part for each in exported if inspect.isclass(each) for base in each.__mro__
             if base.__module__.startswith("bruit") for part in (base, *vars(base).values())]
    for each in exported + [getattr(part, "fget", part) for part in parts]:
        if inspect.isclass(each) or inspect.isfunction(each):
            inspect.get_annotations(each)


def test_released_names_are_kept():
    lines = [line.split() for path in RECORDS.glob("*/python-names.txt") for line in path.read_text().splitlines()]
    assert len(lines) > 100
    assert [name for name, *parameters in lines if not is_kept(name, parameters)] == REMOVED
