#!/usr/bin/env python3
"""How long small things wait: beside a burst of replicated state, and in a small partition.

    bench/delays.py --client build/release/bench/kv_client now=build/release/bruit before=OLD/bruit

Prints a Markdown table with two columns for each program: in memory, and with -data-dir. A cell has the median and the
maximum. Stopped processes stand for the other side of the partition: like it, they answer nothing.
"""
import contextlib
import signal
import statistics
import time
from collections.abc import Callable

import common
import state
from rig.rpc import Rpc

TRIALS = 100
PAUSE = 0.03
ACK_TIMEOUT = 5 * 10**9
MEMBERS, CUT_OFF = 80, 10

# Bytes of a value, keys, and writes a second in memory and with a disk.
LOADS = {"at rest": None,
         "beside small values": (100, state.KEYS, 50_000, 15_000),
         "beside large values": (64_000, 500, 500, 150)}


def time_trials(trial: Callable[[int], bool], count: int = TRIALS) -> str:
    times, failures = [], 0
    for i in range(count):
        begun = time.monotonic()
        failures += not trial(i)
        times.append(1000 * (time.monotonic() - begun))
        time.sleep(PAUSE)
    cell = f"{statistics.median(times):.1f}, {max(times):.0f}"
    return cell + (f"; {failures} of {count} timed out" if failures else "")


def write_with_ack(line: Rpc, number: int) -> bool:
    request = {"Key": b"ack-%d" % number, "Value": b"x", "Ack": 2, "Timeout": ACK_TIMEOUT}
    return not line.call("kv-put", request, has_answer=True)["Error"]


def measure_beside(load: str, programs: list[str], has_disk: bool, client: str) -> state.Column:
    with contextlib.ExitStack() as stack:
        cluster = state.KvCluster(stack, programs, has_disk, client)
        cluster.grow_to_three()
        listener = stack.enter_context(contextlib.closing(Rpc((cluster.ip(2), state.CLIENT_PORT))))
        listener.call("stream", {"Type": "user"})

        def send_event(number: int) -> bool:
            cluster.lines[0].call("event", {"Name": f"e{number}"})
            listener.read()
            return bool(listener.read()["Name"] == f"e{number}")

        writer = None
        if shape := LOADS[load]:
            size, keys, *rates = shape
            rate = rates[has_disk]
            writer = state.start(stack, cluster.write_command(rate * 600, size, rate, keys=keys))
            state.wait(lambda: cluster.stat("writes")[0] >= rate, 10)
        column = {f"{load}: a write with `-ack=2`": time_trials(lambda i: write_with_ack(cluster.lines[0], i)),
                  f"{load}: a user event to another agent": time_trials(send_event)}
        return column if writer is None or writer.poll() is None else dict.fromkeys(column, "the burst was refused")


def without_noise(column: state.Column) -> state.Column:
    """Load makes nothing faster, so a median below that at rest is noise."""
    shown = dict(column)
    for row, cell in column.items():
        load, _, what = row.partition(": ")
        median, comma, rest = cell.partition(", ")
        if LOADS[load] and comma and float(median) <= float(column[f"at rest: {what}"].partition(", ")[0]):
            shown[row] = f"no delay, {rest}"
    return shown


def measure_partition(programs: list[str], has_disk: bool, client: str) -> state.Column:
    with contextlib.ExitStack() as stack:
        cluster = state.KvCluster(stack, programs, has_disk, client)
        for _ in range(MEMBERS - 1):
            cluster.add()
        state.wait(lambda: set(cluster.stat("peers")) == {MEMBERS - 1}, 60)
        for process in cluster.processes[CUT_OFF:]:
            process.send_signal(signal.SIGSTOP)
        row = f"{CUT_OFF} of {MEMBERS} agents cut off: three writes of each with `-ack=2`"
        return {row: time_trials(lambda i: write_with_ack(cluster.lines[i // 3], i), 3 * CUT_OFF)}


def main() -> None:
    options = state.make_parser(__doc__).parse_args()
    columns: dict[str, state.Column] = {}
    for name, setup in state.read_setups(options.programs).items():
        common.progress(name)
        columns[name] = {}
        for load in LOADS:
            columns[name] |= measure_beside(load, *setup, options.client)
        columns[name] = without_noise(columns[name]) | measure_partition(*setup, options.client)
    state.print_table("ms: median, maximum", columns)


if __name__ == "__main__":
    main()
