"""A cluster of the last release is upgraded agent by agent, as docs/operating/upgrade.md says, while its users go on.

The hosts are on a private network, for which the upgrade has no further step.
"""
import http.client
import json
import os
import random
import signal
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import Any, Literal
from unittest import mock

from agents import PATIENCE, Agent, wait_until
from hosts import HostAgent, PrivateNetwork, address_of
from support import UPGRADE_STEPS, Case, last_program, output_of

HOSTS = range(1, 5)
OWNER_GRACE = 30


class Cluster(Case):
    secret: Literal["none", "key", "certificates"]

    def setUp(self) -> None:
        super().setUp()
        self.enterContext(mock.patch.dict(os.environ))
        for variable in UPGRADE_STEPS:
            os.environ.pop(variable, None)
        self.released, self.network = last_program(), PrivateNetwork(self, HOSTS)
        if self.secret == "certificates":
            output_of("sh", "-ec", 'cd "$1"; "$0" tls ca; shift; "$0" tls cert "$@"', self.released, self.scratch,
                      *(f"n{host}" for host in HOSTS))
        self.agents: dict[int, Agent] = {}
        self.values: dict[str, str] = {}
        self.draw = random.Random(1)
        for host in HOSTS:
            self.start(self.released, host)
        for agent in self.agents.values():
            agent.wait(f"-members={len(HOSTS)}")

    def put_owned(self, writer: Agent, owner: Agent | None = None, prefix: str = "owned") -> None:
        name = (owner or writer).name
        self.values[f"{prefix}/{name}"] = name
        writer.command("kv", "put", f"-owner={name}", f"{prefix}/{name}", name)

    def start(self, program: Path, host: int) -> None:
        seeds = [f"-join={address_of(other)}" for other in self.agents if other != host]
        secret = {"none": [], "key": ["-encrypt=" + "AQEB" * 5 + "AQ=="],
                  "certificates": ["-tls-name={name}.bruit.internal", "-tls-ca-file=ca.pem",
                                   f"-tls-cert-file=n{host}.pem", f"-tls-key-file=n{host}-key.pem"]}[self.secret]
        agent = HostAgent(self, program, self.network, host, f"-data-dir=n{host}", *secret, *seeds)
        agent.client = self.build / "bruit"
        self.agents[host] = agent

    def change_key(self, agent: Agent) -> None:
        """A change is only made at an agent that shows the key's last write, so the expected values are exact."""
        key = f"key-{self.draw.randrange(30):02}"
        shown = agent.entries().get(key)
        if (shown and (shown["value"], shown["values"])) != (self.values.get(key) and (self.values[key], 1)):
            return
        if shown and self.draw.random() < 0.4:
            agent.command("kv", "delete", "-timeout=60s", key)
            del self.values[key]
        else:
            self.values[key] = f"{self.draw.random()}" * self.draw.choice([1, 1, 300])
            agent.command("kv", "put", "-timeout=60s", key, self.values[key])

    def change_keys(self, count: int) -> None:
        for _ in range(count):
            self.change_key(self.draw.choice(list(self.agents.values())))

    def wait_for_all(self) -> None:
        for agent in self.agents.values():
            agent.wait_for_values(self.values)


class RollingUpgrade(Cluster):
    """Nothing is lost, and no reader at any agent ever misses a service or an owned key."""

    def setUp(self) -> None:
        super().setUp()
        self.is_over = threading.Event()
        self.writable = threading.Lock()  # held during a write, and to change `restarting`
        self.restarting: int | None = None
        self.write_count = 0
        self.last_answers: dict[tuple[int, str], Any] = {}

    def keep_writing(self) -> None:
        while not self.is_over.wait(0.02):
            with self.writable:
                self.change_key(self.agents[self.draw.choice([host for host in HOSTS if host != self.restarting])])
                self.write_count += 1

    def keep_reading(self, host: int, path: str, is_whole: Callable[[Any], bool]) -> None:
        """A chain of blocking queries. Only its own agent's restart may interrupt it."""
        index = 0
        while not self.is_over.is_set():
            was_restarting, agent = self.restarting == host, self.agents[host]
            try:
                answer = agent.get(f"{path}&wait=2s&index={index}")
                status, body = answer.status, answer.body
            except (ConnectionError, http.client.HTTPException) as error:
                status, body = 503, repr(error).encode()
            if status >= 500 and (was_restarting or self.restarting == host or self.agents[host] is not agent):
                self.is_over.wait(0.02)
                continue
            self.assertTrue(status == 200 and is_whole(json.loads(body)),
                            f"{agent.name} answers {path} with {status} {body!r:.3000}; restarting: {self.restarting}")
            index = answer.index
            self.last_answers[host, path] = json.loads(body)

    def wait_with(self, users: list[Future[None]], condition: Callable[[], bool]) -> None:
        wait_until(lambda: any(user.done() for user in users) or condition())
        for user in users:
            if user.done():
                user.result()

    def replace(self, host: int, program: Path, users: list[Future[None]]) -> None:
        with self.writable:
            self.restarting = host
        self.agents[host].stop(signal.SIGTERM)
        self.start(program, host)
        self.agents[host].wait("-synced")
        with self.writable:
            self.restarting = None
        enough = self.write_count + 20
        self.wait_with(users, lambda: self.write_count >= enough)
        with self.writable:
            self.wait_for_all()
            self.values["step"] = str(host)
            self.agents[host].command("kv", "put", "step", str(host))
        self.wait_with(users, lambda: all(self.last_answers.get((each, "kv/step?raw")) == host for each in HOSTS))

    def roll(self, users: list[Future[None]]) -> None:
        for host in HOSTS:
            self.replace(host, self.build / "bruit", users)

    def test_nothing_is_lost_and_no_service_is_taken_out(self) -> None:
        for agent in self.agents.values():
            self.put_owned(agent)
            agent.command("service", "register", "-name=web", "-port=80", "-ttl=1h")
            agent.command("check", "pass", "service:web")
        self.values["step"] = "0"
        self.agents[HOSTS[0]].command("kv", "put", "step", "0")
        self.wait_for_all()
        wait_until(lambda: all(len(agent.read("health/service/web?passing")) == len(HOSTS)
                               for agent in self.agents.values()))
        queries = {"health/service/web?passing": lambda instances: len(instances) == len(HOSTS),
                   "kv/owned/?recurse": lambda entries: len(entries) == len(HOSTS),
                   "kv/step?raw": lambda step: step in (0, *HOSTS)}
        with ThreadPoolExecutor(1 + len(HOSTS) * len(queries)) as pool:
            users = [pool.submit(self.keep_reading, host, *query) for host in HOSTS for query in queries.items()]
            users.append(pool.submit(self.keep_writing))
            try:
                self.wait_with(users, lambda: self.write_count >= 40)
                self.roll(users)
            finally:
                self.is_over.set()
        for user in users:
            user.result()
        self.wait_for_all()


class WithoutKey(RollingUpgrade):
    secret = "none"


class WithKey(RollingUpgrade):
    secret = "key"


class WithCertificates(RollingUpgrade):
    secret = "certificates"


class ThereAndBack(RollingUpgrade):
    """Up to this build, back, and up again. Each step adds owned keys, and all must stay."""

    secret = "key"

    def roll(self, users: list[Future[None]]) -> None:
        for step, program in enumerate([self.build / "bruit", self.released, self.build / "bruit"]):
            for host, other in zip(HOSTS, [*HOSTS[1:], HOSTS[0]], strict=True):
                self.replace(host, program, users)
                with self.writable:
                    self.put_owned(self.agents[host], prefix=f"own-{step}")
                    self.put_owned(self.agents[host], self.agents[other], f"given-{step}")
                    self.wait_for_all()
        self.outlast_grace(users)

    def outlast_grace(self, users: list[Future[None]]) -> None:
        """No output shows when readers begin to filter an upgraded owner's keys, so this waits for that time."""
        end = time.monotonic() + OWNER_GRACE + 5
        self.wait_with(users, lambda: time.monotonic() >= end)
        with self.writable:
            self.wait_for_all()

    def test_nothing_is_lost_and_no_service_is_taken_out(self) -> None:
        super().test_nothing_is_lost_and_no_service_is_taken_out()
        crashed = self.agents[HOSTS[0]]
        crashed.stop(signal.SIGKILL)
        self.start(self.build / "bruit", HOSTS[0])
        self.values = {key: value for key, value in self.values.items() if not key.endswith("/" + crashed.name)}
        self.wait_for_all()


class Rollback(Cluster):
    """Hosts go back as the manual says, with their data directories, and are upgraded again. Nothing is lost."""

    secret = "certificates"

    def replace_all(self, program: Path) -> None:
        for host in HOSTS:
            process = self.agents[host].process
            if host == HOSTS[1]:
                process.kill()
            else:
                process.terminate()
            process.wait(PATIENCE)
            self.start(program, host)
            self.agents[host].wait("-synced", f"-members={len(HOSTS)}")
            self.wait_for_all()
            self.change_keys(10)
            self.wait_for_all()

    def test_the_release_opens_what_we_stored_and_we_open_it_again(self) -> None:
        self.change_keys(20)
        self.replace_all(self.build / "bruit")
        self.replace_all(self.released)
        agent = self.agents[HOSTS[0]]
        agent.command("backup", str(self.scratch / "keys"))
        agent.command("kv", "delete", min(self.values))
        agent.command("restore", str(self.scratch / "keys"))
        self.wait_for_all()
        self.replace_all(self.build / "bruit")
