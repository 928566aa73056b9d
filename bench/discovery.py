#!/usr/bin/env python3
"""Service discovery beside a real Consul. bench/README.md has the methods.

    bench/discovery.py [PART...]

    small    3 nodes: cost at rest; time from a failing check and from kill -9 to the last client; two nodes dead
    large    50 nodes: the same but the last
    rate     one agent on one core: HTTP and DNS requests a second; 1,000 blocking queries
    checks   CPU of health checks of each kind
    rest     50 agents of bruit with and without HTTP and DNS

It needs wrk, dnsperf, openssl, and Consul from `tools/clients consul`.
"""
import argparse
import collections
import concurrent.futures
import os
import random
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from typing import Any

import common
import render
from discovery_agents import CONSUL_SERVERS, DNS_PORT, HTTP_PORT, RPC_PORT, Agent, Kind, Watchers, clusters, wait_for
from rig.waiting import Failure

SETTLING_S = 8      # until the gossip about a start has ended

Clusters = dict[str, list[Agent]]


class Part:
    """The settings of a run, and the samples of one of its parts."""

    def __init__(self, options: argparse.Namespace) -> None:
        self.options, self.is_quick = options, options.quick
        self.bruit = Kind("bruit", os.path.join(options.build, "bruit"), 66)
        self.kinds = [Kind("consul", options.consul, 65), self.bruit]
        self.samples: dict[str, dict[str, list[Any]]] = {}

    def add(self, what: str, kind: str, value: float | str) -> None:
        self.samples.setdefault(what, collections.defaultdict(list))[kind].append(value)

    def runs(self, count: int) -> range:
        return range(1 if self.is_quick else count)

    def sleep(self, seconds: float) -> None:
        time.sleep(min(seconds, 2) if self.is_quick else seconds)

    def cpu_percent(self, agents: list[Agent], seconds: float) -> dict[Agent, float]:
        before = {agent: (agent.cpu_seconds(), common.now()) for agent in agents}
        self.sleep(seconds)
        return {agent: 100 * (agent.cpu_seconds() - cpu) / (common.now() - start)
                for agent, (cpu, start) in before.items()}

    def rows(self) -> list[dict[str, Any]]:
        return [{"what": what,
                 **{kind: each[0] if isinstance(each[0], str) else common.share(each) for kind, each in kinds.items()}}
                for what, kinds in self.samples.items()]


# ------------------------------------------------------------------------------------------------------------- clusters


def measure_at_rest(part: Part, agents: list[Agent], label: str, seconds: float) -> None:
    for agent, percent in part.cpu_percent(agents, seconds).items():
        memory = common.memory(agent.process.pid)
        part.add(label + "RSS minus shared, MiB", agent.kind.name, memory["private"] / 1024)
        part.add(label + "RSS, MiB", agent.kind.name, memory["rss"] / 1024)
        part.add(label + "CPU, % of a core", agent.kind.name, percent)


def time_failing_check(owner: Agent, watchers: Watchers, check: str) -> float:
    start = common.now()
    report = owner.send("PUT", "agent/check/fail/" + check)
    seconds = watchers.time_of_last_answer() - start
    report.answer().expect(200)
    return seconds


def choose_victim(agents: list[Agent]) -> Agent:
    """Never Consul's leader, whose death would add an election."""
    leader = agents[0].read("status/leader").partition(":")[0]
    return next(agent for agent in reversed(agents) if agent.ip != leader)


def time_kill(agents: list[Agent], service: str) -> tuple[Agent, float]:
    victim = choose_victim(agents)
    victim.register(service)
    watchers = Watchers([agent for agent in agents if agent is not victim], service, 1)
    time.sleep(random.random())     # any phase of the probe round
    start = common.now()
    victim.process.kill()
    return victim, watchers.time_of_last_answer() - start


def measure_kills(part: Part, made: Clusters, label: str) -> None:
    """Both kinds wait at the same time. A small cluster gets its victim back."""
    living = [list(agents) for agents in made.values()]
    for run in part.runs(3):
        with concurrent.futures.ThreadPoolExecutor() as pool:
            results = list(pool.map(time_kill, living, ["victim%d" % run] * len(living)))
        for agents, (victim, seconds) in zip(living, results, strict=True):
            part.add(label + "kill -9 to the last client, s", victim.kind.name, seconds)
            common.end(victim.process)
            if len(agents) > CONSUL_SERVERS:
                agents.remove(victim)
                continue
            victim.start()
            victim.wait_for_members(len(agents))
            victim.register("web")
            victim.put("agent/check/pass/service:web")     # Consul restores the check as critical
            victim.wait_for_instances("web", len(agents))


def measure_cluster(part: Part, made: Clusters) -> None:
    count = len(made["bruit"])
    label = "%d nodes: " % count
    for agents in made.values():
        for agent in agents:
            agent.register("web")
        for agent in agents:
            agent.wait_for_instances("web", count)
    part.sleep(SETTLING_S)
    measure_at_rest(part, (made["consul"][CONSUL_SERVERS:] or made["consul"]) + made["bruit"], label, 10)
    for _ in part.runs(7):
        for kind, agents in made.items():
            owner = choose_victim(agents)
            owner.register("single")
            owner.put("agent/check/pass/service:single")
            seconds = time_failing_check(owner, Watchers(agents, "single", 1), "service:single")
            part.add(label + "failing check to the last client, ms", kind, 1e3 * seconds)
    measure_kills(part, made, label)


def describe_outcome(action: Callable[[], object]) -> str:
    start = common.now()
    try:
        outcome = action()
    except (OSError, Failure) as error:
        outcome = "`%s`" % error
    return "%s, after %.0f ms" % (outcome if isinstance(outcome, str) else "accepted", 1e3 * (common.now() - start))


def measure_survivor(part: Part, agent: Agent) -> None:
    def is_listed(query: str) -> str:
        answer = agent.get("health/service/" + query)
        if answer.status != 200:
            return "`%d %s`" % (answer.status, answer.text.strip())
        return "yes" if any(row["Node"]["Address"] == agent.ip for row in answer.json) else "no"
    agent.wait_for_members(1)
    steps: dict[str, Callable[[], object]] = {
        "register a service": lambda: agent.register("late"),
        "is it found?": lambda: is_listed("late"),
        "is it found with `?stale`?": lambda: is_listed("late?stale"),
        "report a failing check": lambda: agent.put("agent/check/fail/service:web"),
        "is its instance still passing, with `?stale`?": lambda: is_listed("web?stale&passing")}
    for what, action in steps.items():
        part.add("2 of 3 nodes dead: " + what, agent.kind.name, describe_outcome(action))


def measure_small(part: Part) -> None:
    with clusters(part.kinds, 3) as made:
        measure_cluster(part, made)
        for agents in made.values():
            for agent in agents[1:]:
                common.end(agent.process)
        for agents in made.values():
            measure_survivor(part, agents[0])


def measure_large(part: Part) -> None:
    with clusters(part.kinds, 6 if part.is_quick else 50) as made:
        measure_cluster(part, made)


def measure_rest(part: Part) -> None:
    kinds = [Kind("off", part.bruit.program, 67, listens=False), Kind("on", part.bruit.program, 68)]
    count = 6 if part.is_quick else 50
    with clusters(kinds, count) as made:
        part.sleep(SETTLING_S)
        seconds = 2 if part.is_quick else 60    # some traffic comes once a minute
        taps = {kind.name: common.Tap(kind.network, RPC_PORT) for kind in kinds if os.geteuid() == 0}
        with concurrent.futures.ThreadPoolExecutor() as pool:
            rates = {name: pool.submit(tap.run, seconds) for name, tap in taps.items()}
            measure_at_rest(part, [agent for agents in made.values() for agent in agents], "", seconds)
        for name, tap in taps.items():
            tap.close()
            for key, what in (("udp", "UDP packets"), ("udp_bytes", "UDP bytes"), ("tcp_bytes", "TCP bytes")):
                part.add(what + " a second", name, rates[name].result()[key] / count)


# ------------------------------------------------------------------------------------------------------------ one agent


def generate_load(argv: list[str], pattern: str) -> tuple[int, float]:
    """The successful requests and their rate, which `pattern` finds in the output."""
    process = common.spawn(argv, common.cores()[1], stdout=subprocess.PIPE, text=True)
    output = process.communicate()[0]
    match = re.search(pattern, output, re.DOTALL)
    if match is None or "Non-2xx" in output:
        sys.exit("bench/discovery.py: requests have failed:\n" + output)
    return int(match[1]), float(match[2])


def load_http(agent: Agent, query: str = "") -> tuple[int, float]:
    url = "http://%s:%d/v1/health/service/web%s" % (agent.ip, HTTP_PORT, query)
    return generate_load(["wrk", "-t1", "-c32", "-d2s", url], r"(\d+) requests in.*Requests/sec: +([\d.]+)")


def load_dns(agent: Agent) -> tuple[int, float]:
    with tempfile.NamedTemporaryFile("w") as queries:
        print("web.service.consul A\n" * 1000, end="", file=queries, flush=True)
        return generate_load(["dnsperf", "-s", agent.ip, "-p", str(DNS_PORT), "-d", queries.name, "-l2", "-q64"],
                             r"NOERROR (\d+) \(100.00%\).*Queries per second: +([\d.]+)")


def measure_blocking(part: Part, agent: Agent) -> None:
    label, kind = "1,000 blocking queries: ", agent.kind.name
    watchers = Watchers([agent] * 1000, "web", 3)
    part.add(label + "RSS while they wait, MiB", kind, common.memory(agent.process.pid)["rss"] / 1024)
    part.add(label + "change to the last answer, ms", kind, 1e3 * time_failing_check(agent, watchers, "service:web1"))
    agent.put("agent/check/pass/service:web1")


def measure_rate(part: Part) -> None:
    loads: dict[str, Callable[[Agent], tuple[int, float]]] = {
        "`health/service/web`": load_http, "the same with `?cached`": lambda agent: load_http(agent, "?cached"),
        "DNS A": load_dns}
    with clusters(part.kinds, 1, common.cores()[0]) as made:
        agents = made["consul"] + made["bruit"]
        for agent in agents:
            for number in "123":
                agent.register("web", number, Address="127.65.1." + number)
            agent.wait_for_instances("web", 3)
        for what, load in loads.items():
            for agent in agents * len(part.runs(3)):
                before = agent.cpu_seconds()
                count, rate = load(agent)
                part.add(what + ": requests a second", agent.kind.name, rate)
                part.add(what + ": CPU a request, µs", agent.kind.name, 1e6 * (agent.cpu_seconds() - before) / count)
        for agent in agents * len(part.runs(3)):
            measure_blocking(part, agent)


def start_tls_server(folder: str, address: str) -> Any:
    pem = os.path.join(folder, "server.pem")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                    "-subj", "/CN=web.test", "-out", pem, "-keyout", pem], check=True, capture_output=True)
    return common.spawn(["openssl", "s_server", "-quiet", "-www", "-cert", pem, "-accept", address],
                        stderr=subprocess.DEVNULL)


def measure_check(part: Part, agents: list[Agent], what: str, check: dict[str, object]) -> None:
    count = 20 if what == "HTTPS" else 100      # OpenSSL's server takes one connection at a time
    for agent in agents:
        agent.register("web", Check=None, Checks=[{**check, "Interval": "1s"}] * count)
    wait_for(lambda: all(agent.read("health/service/web?passing") for agent in agents), what + " checks pass")
    for _ in part.runs(3):
        for agent, percent in part.cpu_percent(agents, 1).items():
            part.add("%d %s checks a second: CPU, %% of a core" % (count, what), agent.kind.name, percent)
    for agent in agents:
        agent.put("agent/service/deregister/web")


def measure_checks(part: Part) -> None:
    os.environ["OPENSSL_CONF"] = os.devnull     # the default key exchange, since Go ignores this file too
    with clusters([*part.kinds, Kind("target", part.bruit.program, 67)], 1) as made, \
            tempfile.TemporaryDirectory() as folder:
        ip = made["target"][0].ip
        server = start_tls_server(folder, ip + ":18443")
        checks: dict[str, dict[str, object]] = {
            "TCP": {"TCP": "%s:%d" % (ip, HTTP_PORT)},
            "script": {"Args": ["true"]},
            "HTTP": {"HTTP": "http://%s:%d/v1/status/leader" % (ip, HTTP_PORT)},
            "HTTPS": {"HTTP": "https://%s:18443/" % ip, "TLSSkipVerify": True}}
        for what, check in checks.items():
            measure_check(part, made["consul"] + made["bruit"], what, check)
        common.end(server)


PARTS = {"small": measure_small, "large": measure_large, "rate": measure_rate, "checks": measure_checks,
         "rest": measure_rest}


def main() -> None:
    parser = common.paths(argparse.ArgumentParser(description=__doc__,
                                                  formatter_class=argparse.RawDescriptionHelpFormatter))
    parser.add_argument("parts", nargs="*", default=list(PARTS), metavar="PART", help="default: all")
    parser.add_argument("--consul", default=os.path.join(common.HERE, "..", "build", "clients", "bin", "consul"))
    options = parser.parse_args()
    for name in set(options.parts) - set(PARTS):
        parser.error("there is no part '%s': use %s" % (name, ", ".join(PARTS)))
    for program in (os.path.join(options.build, "bruit"), options.consul, "wrk", "dnsperf", "openssl"):
        if shutil.which(program) is None:
            parser.error("%s is missing: `bench/run discovery` builds and installs all that is needed" % program)
    common.allow_files(8192)
    for name in options.parts:
        common.progress(name)
        part = Part(options)
        common.restart_clock()
        PARTS[name](part)
        common.save(options.out, "discovery-" + name, {"rows": part.rows()}, "bench/discovery.py " + name)
    results = {key: result for key, result in render.load(options.out).items()
               if key.removeprefix("discovery-") in options.parts}
    print(render.discovery(results), render.discovery_rest(results), sep="\n\n")


if __name__ == "__main__":
    main()
