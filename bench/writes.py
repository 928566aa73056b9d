#!/usr/bin/env python3
"""What it costs that a plain write waits for a second member, beside Consul.

    bench/writes.py build/release/bruit [--consul PATH] [--python PYTHON]

Prints a Markdown table of medians. The programs take turns in each run, and each gets a new cluster. The interpreter
of --python must have the package installed. Needs a network namespace, which it makes itself.
"""
import argparse
import base64
import contextlib
import http.client
import json
import os
import select
import signal
import statistics
import subprocess
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterator

import common
from rig import msgpack
from rig.agent import Agent
from rig.waiting import Failure, until

VALUE = b"v" * 100
SINGLE_WRITES, AT_ONCE, IMPORTED, RESTORED = 1000, 10_000, 5000, 50_000
FAULT_SECONDS, FAULT_PAUSE = 6, 0.01
ASYNCIO = """
import asyncio, sys, time, bruit
async def main():
    async with bruit.Member("job", bind="127.0.0.9", join="127.0.0.1") as member:
        await member.kv.wait_synced(30)
        await asyncio.sleep(1)
        begun = time.monotonic()
        await asyncio.gather(*(member.kv.put(f"job/{i}", b"v" * 100) for i in range(int(sys.argv[1]))))
        print(time.monotonic() - begun)
asyncio.run(main())
"""

Seconds = dict[str, float]


def timed(work: Callable[..., object], *arguments: object) -> float:
    begun = time.monotonic()
    work(*arguments)
    return time.monotonic() - begun


def read_stat(agent: Agent, name: str) -> object:
    return agent.rpc().call("kv-stat", has_answer=True)[name]


@contextlib.contextmanager
def start_cluster(program: str, count: int, has_disks: bool) -> Iterator[list[Agent]]:
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        agents = [Agent(program, f"n{i}", f"127.0.0.{i}") for i in range(1, count + 1)]
        for agent in agents:
            agent.flags = [agent.http_flag, "-retry-join=127.0.0.1", *[f"-data-dir={folder}/{agent}"] * has_disks]
            agent.spawn(env=os.environ | {"BRUIT_IN_MEMORY": "1"})
            stack.callback(common.end, agent.process)
            stack.callback(agent.drop_rpc)
            agent.wait_ready()
        until(lambda: all(read_stat(agent, "peers") == count - 1 for agent in agents), 30, "the agents have met")
        time.sleep(2)  # for the comparisons that follow a join
        yield agents


def await_equal_stores(agents: list[Agent]) -> None:
    """So that the spreading of one measurement does not slow the next."""
    until(lambda: len({read_stat(agent, "root") for agent in agents}) == 1, 60, "the stores are equal")
    time.sleep(0.5)


def write_one(agent: Agent, key: str) -> None:
    error = agent.rpc().call("kv-put", {"Key": key, "Value": VALUE}, has_answer=True)["Error"]
    if error:
        raise Failure(error)


def write_at_once(agent: Agent, prefix: str, count: int) -> float:
    """The requests are encoded beforehand, and the answers only counted, so the client takes little of the time."""
    requests = [msgpack.pack({"Command": "kv-put", "Seq": i}) + msgpack.pack({"Key": f"{prefix}{i:06}", "Value": VALUE})
                for i in range(count)]
    line, received, unsent, answered = agent.rpc().socket, bytearray(), memoryview(b"".join(requests)), 0
    begun = time.monotonic()
    while answered < count:
        readable, writable, _ = select.select([line], [line] if unsent else [], [], 30)
        if not readable and not writable:
            raise Failure(f"{answered} of {count} writes were answered")
        if writable:
            unsent = unsent[line.send(unsent[:262144]):]
        if readable:
            start = max(0, len(received) - len(b"Wante"))
            received += line.recv(1 << 20)
            answered += received.count(b"Wanted", start)
    seconds = time.monotonic() - begun
    agent.drop_rpc()
    if received.count(b"\xa5Error\xa0") != 2 * count:
        raise Failure("some writes have failed")
    return seconds


def put_over_http(address: tuple[str, int]) -> float:
    with contextlib.closing(http.client.HTTPConnection(*address, timeout=30)) as line:
        def put(number: int) -> None:
            line.request("PUT", f"/v1/kv/http/{number}", VALUE)
            if (answer := line.getresponse().read()).strip() != b"true":
                raise Failure(answer.decode())
        return statistics.median(timed(put, i) for i in range(SINGLE_WRITES))


def run_command(agent: Agent, *words: str) -> float:
    addresses = {"BRUIT_RPC_ADDR": agent.rpc_text, "CONSUL_HTTP_ADDR": agent.http_flag.partition("=")[2]}
    begun = time.monotonic()
    done = subprocess.run([agent.program, *words], env=os.environ | addresses, check=False, text=True,
                          stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
    if done.returncode != 0:
        raise Failure(done.stderr)
    return time.monotonic() - begun


def measure_bulk(agents: list[Agent], store: str) -> Seconds:
    first, column = agents[0], {}
    with tempfile.TemporaryDirectory() as folder:
        entries = [{"key": f"import/{i}", "value": base64.b64encode(VALUE).decode()} for i in range(IMPORTED)]
        with open(f"{folder}/export", "w", encoding="ascii") as file:
            json.dump(entries, file)
        write_at_once(first, "bulk/", RESTORED)
        await_equal_stores(agents)
        run_command(first, "backup", f"{folder}/backup")
        for name, words in [(f"`kv delete -recurse` of {RESTORED:,} keys", ["kv", "delete", "-recurse", "bulk/"]),
                            (f"`restore` of {RESTORED:,} keys", ["restore", f"{folder}/backup"]),
                            (f"`consul kv delete -recurse` of {RESTORED:,} keys",
                             ["consul", "kv", "delete", "-recurse", "bulk/"]),
                            (f"`consul kv import` of {IMPORTED:,} keys",
                             ["consul", "kv", "import", f"@{folder}/export"])]:
            column[f"{name}, {store}"] = run_command(first, *words)
            await_equal_stores(agents)
    return column


def measure_three(program: str, has_disks: bool) -> Seconds:
    store, column = "with disks" if has_disks else "in memory", {}
    with start_cluster(program, 3, has_disks) as agents:
        if has_disks:
            column["one write after the other by RPC, with disks"] = statistics.median(
                timed(write_one, agents[0], f"one/{i}") for i in range(SINGLE_WRITES))
            column["one PUT after the other, with disks"] = put_over_http(agents[0].http_address)
        await_equal_stores(agents)
        column[f"{AT_ONCE:,} writes at once by RPC, {store}"] = write_at_once(agents[0], "many/", AT_ONCE)
        return column | measure_bulk(agents, store)


def measure_asyncio(program: str, python: str) -> Seconds:
    with start_cluster(program, 2, False):
        seconds = subprocess.run([python, "-c", ASYNCIO, str(AT_ONCE)], check=True, capture_output=True).stdout
    return {f"{AT_ONCE:,} writes at once by asyncio, in memory": float(seconds)}


def measure_fault(program: str, fault: signal.Signals, name: str) -> Seconds:
    """The four others write in turn, so that the lost member is the one on which some of them rely."""
    with start_cluster(program, 5, True) as agents:
        for agent in agents:
            write_one(agent, "first")
        agents[-1].process.send_signal(fault)
        times: list[float] = []
        end = time.monotonic() + FAULT_SECONDS
        while time.monotonic() < end:
            times += [timed(write_one, agent, f"{agent}/{len(times)}") for agent in agents[:-1]]
            time.sleep(FAULT_PAUSE)
    return {f"a write while one of five members is {name}: 99th percentile": statistics.quantiles(times, n=100)[-1],
            f"a write while one of five members is {name}: the slowest": max(times)}


def measure_consul(program: str) -> Seconds:
    """The client asks the leader, which is Consul's best case."""
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        servers = [Agent(program, f"n{i}", f"127.0.0.{i}") for i in (1, 2, 3)]
        for server in servers:
            server.spawn([program, "agent", "-server", "-bootstrap-expect=3", f"-node={server}",
                          f"-bind={server.address}", f"-client={server.address}", f"-data-dir={folder}/{server}",
                          "-retry-join=127.0.0.1", "-retry-interval=1s", "-hcl=disable_update_check=true"],
                         stderr=subprocess.DEVNULL)
            stack.callback(common.end, server.process)

        def find_leader() -> str:
            line = http.client.HTTPConnection("127.0.0.1", 8500)
            with contextlib.suppress(OSError), contextlib.closing(line):
                line.request("GET", "/v1/status/leader")
                return line.getresponse().read().decode().strip('"\n').partition(":8300")[0]
            return ""
        until(lambda: find_leader().startswith("127."), 60, "Consul has a leader")
        time.sleep(2)
        return {"one PUT after the other, with disks": put_over_http((find_leader(), 8500))}


def print_table(samples: dict[str, dict[str, list[float]]]) -> None:
    print("| ms | bruit | Consul |\n|---|---|---|")
    for name, row in samples.items():
        cells = [f"{1000 * statistics.median(row[each]):.4g}" if each in row else "" for each in ("bruit", "consul")]
        print("|", " | ".join([name, *cells]), "|")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bruit", type=os.path.abspath)
    parser.add_argument("--consul", type=os.path.abspath, help="Consul 1.7.3")
    parser.add_argument("--python")
    parser.add_argument("--runs", type=int, default=5, help="default 5; the faults are measured once")
    parser.add_argument("--only", choices=["memory", "disks", "asyncio", "faults"])
    options = parser.parse_args()
    common.enter_own_network()
    samples: dict[str, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))

    def take(part: str, column: str, measure: Callable[..., Seconds], *arguments: object) -> None:
        for row, seconds in measure(*arguments).items() if options.only in (None, part) else ():
            samples[row][column].append(seconds)

    for run in range(options.runs):
        common.progress(f"run {run + 1}")
        take("disks", "bruit", measure_three, options.bruit, True)
        take("memory", "bruit", measure_three, options.bruit, False)
        if options.python:
            take("asyncio", "bruit", measure_asyncio, options.bruit, options.python)
        if options.consul:
            take("disks", "consul", measure_consul, options.consul)
    take("faults", "bruit", measure_fault, options.bruit, signal.SIGSTOP, "paused")
    take("faults", "bruit", measure_fault, options.bruit, signal.SIGKILL, "dead")
    print_table(samples)


if __name__ == "__main__":
    main()
