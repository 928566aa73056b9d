#!/usr/bin/env python3
"""The time from a request for a mark of maintenance until blocking queries at all of 50 agents have its effect.

Each agent has a data directory and an instance of one service. An agent's own maintenance is timed for comparison.
"""
import argparse
import os
import statistics
import subprocess
from collections.abc import Sequence

import common
from discovery_agents import RPC_PORT, Agent, Kind, Watchers, clusters

RUNS = 7
MARKS, OWN = "bruit/maintenance?", "agent/maintenance?enable="


def time_change(agents: list[Agent], method: str, path: str, passing: int) -> tuple[float, float]:
    """`passing` instances are in rotation before the change. Returns its time, and the CPU time of all agents."""
    watchers = Watchers(agents, "web", passing)
    cpu, start = sum(agent.cpu_seconds() for agent in agents), common.now()
    request = agents[-1].send(method, path)
    seconds = watchers.time_of_last_answer() - start
    request.answer().expect(200)
    return seconds, sum(agent.cpu_seconds() for agent in agents) - cpu


def report(what: str, samples: Sequence[tuple[float, float]]) -> None:
    times, cpus = zip(*samples, strict=True)
    print(f"{what:32} median {1000 * statistics.median(times):5.1f} ms, worst {1000 * max(times):5.1f} ms; "
          f"CPU of all agents {1000 * statistics.median(cpus):5.1f} ms")


def main() -> None:
    parser = common.paths(argparse.ArgumentParser(description=__doc__))
    parser.add_argument("--agents", type=int, default=50)
    options = parser.parse_args()
    common.enter_own_network()
    with clusters([Kind("bruit", os.path.join(options.build, "bruit"), 66, has_disk=True)], options.agents) as made:
        agents = made["bruit"]
        for agent in agents:
            agent.register("web")
        zone = agents[::3]
        for agent in zone:
            subprocess.run([agent.kind.program, "tags", f"-rpc-addr={agent.ip}:{RPC_PORT}", "-set", "zone=b"],
                           check=True, stdout=subprocess.DEVNULL)
        for what, begin, end, count in (
                ("an instance", ("PUT", MARKS + "node=n1&id=web"), ("DELETE", MARKS + "node=n1&id=web"), 1),
                ("a zone", ("PUT", MARKS + "tag=zone=b"), ("DELETE", MARKS + "tag=zone=b"), len(zone)),
                ("an agent's own maintenance", ("PUT", OWN + "true"), ("PUT", OWN + "false"), 1)):
            runs = [(time_change(agents, *begin, len(agents)), time_change(agents, *end, len(agents) - count))
                    for _ in range(1 if options.quick else RUNS)]
            report(what + ", out", [run[0] for run in runs])
            report(what + ", back", [run[1] for run in runs])


if __name__ == "__main__":
    main()
