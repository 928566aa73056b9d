#!/usr/bin/env python3
"""Services that are tied to their process, beside Consul's health checks. bench/README.md has the methods.

    bench/processes.py [PART...]

    crash      50 nodes: from kill -9 of a service to the last blocking query
    balancer   failed requests through HAProxy and Traefik when one of three instances is killed
    rolling    failed requests while 20 instances under `bruit service run` are replaced one by one

Each takes about two minutes. It needs haproxy, openssl, and Consul and Traefik from `tools/clients consul traefik`.
"""
import argparse
import asyncio
import contextlib
import os
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass

import common
import render
from discovery import SETTLING_S, Part
from discovery_agents import DNS_PORT, HTTP_PORT, RPC_PORT, Agent, Watchers, clusters, wait_for

WEB_PORT = 18080
BALANCER_PORTS = {"HAProxy": 18001, "Traefik": 18002}
RATE = 200              # requests a second, through each balancer
QUIET_S = 2.5           # longer than Traefik's pause between two updates, and than HAProxy's between two lookups
RESTING_S = 3.5         # and then Traefik has finished the two updates that a registration causes
ROLLING_COUNT = 20

# Prints its process number, and answers each request with its address.
SERVER = """
import os, socket, sys
server = socket.create_server((sys.argv[1], int(sys.argv[2])))
print(os.getpid(), flush=True)
while True:
    with server.accept()[0] as client:
        try:
            if client.recv(4096):
                client.sendall(b"HTTP/1.0 200 OK\\r\\n\\r\\n" + sys.argv[1].encode())
        except OSError:
            pass
"""

# Without retries, so that each request to a dead instance shows. The lookups keep their default of one a second.
HAPROXY = """
resolvers agent
  nameserver local {ip}:{dns_port}
  accepted_payload_size 8192
listen web
  bind {ip}:{port}
  mode http
  balance roundrobin
  retries 0
  timeout connect 2s
  timeout client 30s
  timeout server 30s
  server-template web 30 _web._tcp.service.consul resolvers agent resolve-prefer ipv4 init-addr none
"""

# Without a default certificate, Traefik makes an RSA key at each update. On a busy machine that takes seconds.
TRAEFIK_TLS = "tls: {{stores: {{default: {{defaultCertificate: {{certFile: {0}, keyFile: {0}}}}}}}}}"
TRAEFIK = """
global: {{checkNewVersion: false, sendAnonymousUsage: false}}
entryPoints: {{web: {{address: "{ip}:{port}"}}}}
providers:
  file: {{filename: {folder}/tls.yml}}
  consulCatalog: {{watch: true, endpoint: {{address: "{ip}:{http_port}"}}}}
"""


class Instance:
    """A web server of a service. Under bruit it has a wrapper; under Consul, a TCP check at `interval`."""

    def __init__(self, agent: Agent, service: str, number: int, interval: str = "10s") -> None:
        self.agent, self.id = agent, "%s%d" % (service, number)
        self.ip = "127.%d.1.%d" % (agent.kind.network, number + 1)
        argv = [sys.executable, "-IS", "-c", SERVER, self.ip, str(WEB_PORT)]
        if agent.kind.name == "bruit":
            argv = [agent.kind.program, "service", "run", "-rpc-addr=%s:%d" % (agent.ip, RPC_PORT), "-name=" + service,
                    "-id=" + self.id, "-address=" + self.ip, "-port=%d" % WEB_PORT, "--", *argv]
        self.process = common.spawn(argv, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        self.pid = int(self.process.stdout.readline())
        if agent.kind.name == "consul":
            agent.register(service, str(number), Address=self.ip, Port=WEB_PORT,
                           Check={"TCP": "%s:%d" % (self.ip, WEB_PORT), "Interval": interval, "Status": "passing"})

    def crash(self, watchers: Watchers) -> tuple[float, float]:
        """The time of the kill, and that of the last answer."""
        start = common.now()
        os.kill(self.pid, signal.SIGKILL)
        known = watchers.time_of_last_answer()
        common.end(self.process)
        return start, known

    def deregister(self) -> None:
        self.agent.put("agent/service/deregister/" + self.id)


@dataclass
class Outcome:
    sent_at: float
    server: str | None  # None: the request failed


class Load(threading.Thread):
    """RATE requests a second, each on a new connection and on time, however long the earlier ones take."""

    def __init__(self, ip: str, port: int) -> None:
        super().__init__(daemon=True)
        self.address, self.is_over = (ip, port), False
        self.outcomes: list[Outcome] = []
        self.start()

    async def request(self) -> None:
        sent_at, answer = common.now(), b""
        with contextlib.suppress(OSError, asyncio.TimeoutError):
            reader, writer = await asyncio.open_connection(*self.address)
            with contextlib.closing(writer):
                writer.write(b"GET / HTTP/1.0\r\nHost: web\r\n\r\n")
                answer = await asyncio.wait_for(reader.read(), 2)
        self.outcomes.append(Outcome(sent_at, answer.split()[-1].decode() if answer[9:12] == b"200" else None))

    async def generate(self) -> None:
        pending = set()
        due = common.now()
        while not self.is_over:
            pending.add(task := asyncio.create_task(self.request()))
            task.add_done_callback(pending.discard)
            due += 1 / RATE
            await asyncio.sleep(due - common.now())

    def run(self) -> None:
        asyncio.run(self.generate())

    def failures(self, since: float) -> list[float]:
        return [each.sent_at for each in self.outcomes if each.server is None and each.sent_at >= since]

    def wait_for_servers(self, instances: list[Instance]) -> None:
        wait_for(lambda: {each.server for each in self.outcomes[-RATE // 2:]} == {each.ip for each in instances},
                 "the balancer at %s:%d uses all %d instances" % (*self.address, len(instances)))


@contextlib.contextmanager
def balancers(part: Part, agent: Agent) -> Iterator[dict[str, Load]]:
    """Both balancers, which ask `agent`, each under load."""
    commands = {"HAProxy": (HAPROXY, ["haproxy", "-f"]), "Traefik": (TRAEFIK, [part.options.traefik, "--configFile"])}
    with tempfile.TemporaryDirectory(prefix="bruit-bench-") as folder, contextlib.ExitStack() as stack:
        loads = {}
        pem = os.path.join(folder, "web.pem")
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-subj", "/CN=web", "-keyout", pem, "-out", pem], check=True, stderr=subprocess.DEVNULL)
        with open(os.path.join(folder, "tls.yml"), "w", encoding="utf-8") as file:
            file.write(TRAEFIK_TLS.format(pem))
        for name, (text, argv) in commands.items():
            path, port = os.path.join(folder, name + ".yml"), BALANCER_PORTS[name]
            with open(path, "w", encoding="utf-8") as file:
                file.write(text.format(ip=agent.ip, port=port, dns_port=DNS_PORT, http_port=HTTP_PORT, folder=folder))
            stack.callback(common.end, common.spawn([*argv, path], stdout=subprocess.DEVNULL,
                                                    stderr=subprocess.DEVNULL))
            loads[name] = Load(agent.ip, port)
            stack.callback(setattr, loads[name], "is_over", True)
        yield loads


def measure_crash(part: Part) -> None:
    with clusters(part.kinds, 6 if part.is_quick else 50) as made:
        part.sleep(SETTLING_S)
        for number in part.runs(7):
            for interval in ("1s", "10s"):
                for kind, agents in made.items():
                    instance = Instance(random.choice(agents), "web", number, interval)
                    watchers = Watchers(agents, "web", 1)
                    time.sleep(random.random())     # any phase of the check, which Consul starts at a random time
                    start, known = instance.crash(watchers)
                    instance.deregister()
                    part.add("kill -9 of a service to the last of %d blocking queries, ms; checks every %s"
                             % (len(agents), interval), kind, 1e3 * (known - start))


def measure_balancer(part: Part) -> None:
    for kind in part.kinds:
        with clusters([kind], 3) as made, balancers(part, made[kind.name][0]) as loads:
            agents = made[kind.name]
            instances = [Instance(agent, "web", number) for number, agent in enumerate(agents)]
            for number in part.runs(5):
                for load in loads.values():
                    load.wait_for_servers(instances)
                watchers = Watchers(agents[:1], "web", len(instances))
                time.sleep(RESTING_S + random.random())
                start, known = instances[-1].crash(watchers)
                time.sleep(QUIET_S)
                for name, load in loads.items():
                    failures = load.failures(start)
                    part.add(name + ": failed requests after kill -9", kind.name, len(failures))
                    part.add(name + ": its own refresh, from the agent's answer to the last failure, ms", kind.name,
                             1e3 * (max([known, *failures]) - known))
                instances[-1].deregister()
                instances[-1] = Instance(agents[-1], "web", len(instances) + number)
            for instance in instances:
                common.end(instance.process)


def measure_rolling(part: Part) -> None:
    count = 3 if part.is_quick else ROLLING_COUNT
    with clusters([part.bruit], 3) as made, balancers(part, made["bruit"][0]) as loads:
        agents = made["bruit"]
        instances = [Instance(agents[number % 3], "web", number) for number in range(count)]
        for load in loads.values():
            load.wait_for_servers(instances)
        start = common.now()
        for number, old in enumerate(instances):
            instances[number] = Instance(old.agent, "web", count + number)
            agents[0].wait_for_instances("web", count + 1)
            old.process.terminate()
            old.process.wait()
            common.end(old.process)
        for load in loads.values():
            load.wait_for_servers(instances)
        for name, load in loads.items():
            what = "%s: failed requests while %d instances are replaced" % (name, count)
            part.add(what, "bruit", "%d of %d" % (len(load.failures(start)),
                                                  sum(each.sent_at >= start for each in load.outcomes)))
            part.add(what, "consul", "-")
        for instance in instances:
            common.end(instance.process)


PARTS = {"crash": measure_crash, "balancer": measure_balancer, "rolling": measure_rolling}


def main() -> None:
    parser = common.paths(argparse.ArgumentParser(description=__doc__,
                                                  formatter_class=argparse.RawDescriptionHelpFormatter))
    parser.add_argument("parts", nargs="*", default=list(PARTS), metavar="PART", help="default: all")
    for name in ("consul", "traefik"):
        parser.add_argument("--" + name, default=os.path.join(common.HERE, "..", "build", "clients", "bin", name))
    options = parser.parse_args()
    os.environ["PATH"] += ":/usr/sbin"
    for name in set(options.parts) - set(PARTS):
        parser.error("there is no part '%s': use %s" % (name, ", ".join(PARTS)))
    for program in (os.path.join(options.build, "bruit"), options.consul, options.traefik, "haproxy", "openssl"):
        if shutil.which(program) is None:
            parser.error("%s is missing: `bench/run processes` builds and installs all that is needed" % program)
    common.allow_files(8192)
    for name in options.parts:
        common.progress(name)
        part = Part(options)
        common.restart_clock()
        PARTS[name](part)
        common.save(options.out, "processes-" + name, {"rows": part.rows()}, "bench/processes.py " + name)
    print(render.processes(render.load(options.out)))


if __name__ == "__main__":
    main()
