"""The tables of matrix.py's results. A cell is one row through one interface; its gap is its ratio to the best peer."""
import math
from collections.abc import Iterable, Iterator
from typing import Any

Cell = dict[str, Any]
DNS_WAIT, DNS_WAIT_GOAL_MS = "DNS wait, ms", 10


def figure(value: float | None) -> str:
    """Two significant digits are all that a shared machine supports."""
    if not value:
        return "" if value is None else "0"
    return f"{float(f'{value:.2g}'):,.{max(0, 1 - math.floor(math.log10(value)))}f}"


def table(head: Iterable[str], rows: Iterable[Iterable[str]]) -> str:
    head = list(head)
    return "\n".join(["| " + " | ".join(head) + " |", "|" + "---|" * len(head),
                      *("| " + " | ".join(row) + " |" for row in rows)])


def best_peer(cell: Cell) -> str | None:
    peers: dict[str, list[float]] = cell["peers"]
    return min(peers, key=lambda name: peers[name][-1], default=None)


def gap(cell: Cell) -> float | None:
    peer = best_peer(cell)
    return None if peer is None else float(cell["seconds"][-1] / cell["peers"][peer][-1])


def growth(cell: Cell) -> float:
    return float(cell["seconds"][-1] / cell["seconds"][0])


def what(cell: Cell) -> str:
    return str(cell["what"]) + (" (on the clock)" if cell["is_wall"] else "")


def by_gap(cells: list[Cell]) -> list[Cell]:
    """Those without a peer come last, by their growth."""
    return sorted(cells, key=lambda cell: (-(gap(cell) or 0), -growth(cell)))


def listing(cells: list[Cell]) -> str:
    def row(cell: Cell) -> list[str]:
        peer = best_peer(cell)
        return [figure(gap(cell)), what(cell), cell["interface"], f"{cell['sizes'][-1]:,} {cell['unit']}",
                figure(cell["seconds"][-1] * 1e6), f"{peer}: {figure(cell['peers'][peer][-1] * 1e6)}" if peer else "",
                figure(growth(cell)), "" if cell["wait"] is None else f"{cell['wait'] * 1e3:.1f}"]
    return table(["gap", "what", "interface", "size", "µs", "best peer, µs", "growth", DNS_WAIT], map(row, cells))


def ends(cells: list[Cell], count: int = 10) -> str:
    """Each row appears once at each end, with its worst or best interface."""
    def distinct(ordered: list[Cell]) -> list[Cell]:
        firsts = {cell["what"]: cell for cell in reversed(ordered)}
        return [cell for cell in ordered if firsts[cell["what"]] is cell][:count]

    def half(cell: Cell) -> list[str]:
        return [f"{what(cell)}; {cell['interface']}", f"{figure(gap(cell))} × {best_peer(cell)}"]

    compared = [cell for cell in by_gap(cells) if gap(cell)]
    pairs = zip(distinct(compared), distinct(compared[::-1]), strict=True)
    text = table(["slowest", "cost", "fastest", "cost"], (half(slow) + half(fast) for slow, fast in pairs))
    return (f"{text}\n\nOf {len(cells)} cells, {len(compared)} have a peer. Of those, "
            f"{sum((gap(cell) or 0) <= 0.5 for cell in compared)} cost at most half of their best peer, and "
            f"{sum((gap(cell) or 0) > 1 for cell in compared)} cost more than it.")


def results_of_goals(cells: list[Cell]) -> Iterator[tuple[str, str, float, dict[str, float]]]:
    """What is compared with what, the goal, and the result by interface. A ratio is that at the large size."""
    seconds = {(cell["what"], cell["interface"]): cell["seconds"] for cell in cells}
    found: dict[tuple[str, str, float], dict[str, float]] = {}
    for cell in cells:
        subject = f"{what(cell)}, {cell['sizes'][-1]:,} {cell['unit']}"
        own = {"growth": growth(cell), "ms": cell["seconds"][-1] * 1e3, DNS_WAIT: (cell["wait"] or 0) * 1e3}
        for name, goal in cell["goals"].items():
            if name in own:
                found.setdefault((subject, name, goal), {})[cell["interface"]] = own[name]
            elif base := cell["peers"].get(name) or seconds.get((name, cell["interface"])):
                found.setdefault((subject, "× " + name, goal), {})[cell["interface"]] = cell["seconds"][-1] / base[-1]
    yield from ((*key, results) for key, results in found.items())
    waiting = [cell for cell in cells if cell["wait"] is not None and DNS_WAIT not in cell["goals"]]
    if worst := max(waiting, key=lambda cell: cell["wait"], default=None):
        yield f"all other rows; the worst: {worst['what']}", DNS_WAIT, DNS_WAIT_GOAL_MS, {
            worst["interface"]: worst["wait"] * 1e3}


def goals(cells: list[Cell]) -> str:
    def marked(value: float, goal: float) -> str:
        return figure(value) if value <= goal else f"**{figure(value)}**"
    return table(["what", "measure", "goal", "result; a miss is bold"],
                 ([subject, measure, f"{goal:g}", "; ".join(f"{name} {marked(value, goal)}"
                                                            for name, value in results.items())]
                  for subject, measure, goal, results in results_of_goals(cells)))


def report(cells: list[Cell]) -> str:
    return f"\n{listing(by_gap(cells))}\n\n{goals(cells)}\n"
