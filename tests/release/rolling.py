"""A cluster of release 0.2 is upgraded agent by agent, while keys are written and deleted at all others."""
import os
import random
import subprocess
from pathlib import Path

from agents import Agent, address
from support import ROOT, Case, build_unoptimised, output_of

COMMIT = "f009fde"
PORTS = range(17001, 17005)


class RollingUpgrade(Case):
    def released_program(self) -> Path:
        if "BRUIT_RELEASED_0_2" in os.environ:
            return Path(os.environ["BRUIT_RELEASED_0_2"]).resolve()
        archive = self.scratch / "released.tar"
        if subprocess.run(["git", "-C", ROOT, "archive", "--prefix=released/", "-o", archive, COMMIT],
                          check=False).returncode != 0:
            self.skipTest(f"git has no commit {COMMIT}: use a full clone, or set BRUIT_RELEASED_0_2 to that program")
        output_of("tar", "-xf", archive, "-C", self.scratch)
        return Path(build_unoptimised(self.scratch / "released", "bruit") / "bruit")

    def start(self, program: Path, port: int) -> None:
        seeds = [f"-join={address(other)}" for other in self.agents]
        self.agents[port] = Agent(self, program, f"n{port}", port, f"-data-dir=n{port}", *seeds)
        self.agents[port].client = self.build / "bruit"

    def change_keys(self, count: int) -> None:
        """Each change is made at an agent that shows the key's last write, so the expected values are exact."""
        for _ in range(count):
            agent, key = self.draw.choice(list(self.agents.values())), f"key-{self.draw.randrange(30):02}"
            shown = agent.entries().get(key)
            if (shown and (shown["value"], shown["values"])) != (self.values.get(key) and (self.values[key], 1)):
                continue
            if shown and self.draw.random() < 0.4:
                agent.command("kv", "delete", "-timeout=60s", key)
                del self.values[key]
            else:
                self.values[key] = f"{self.draw.random()}" * self.draw.choice([1, 1, 300])
                agent.command("kv", "put", "-timeout=60s", key, self.values[key])

    def put_large(self, port: int) -> subprocess.CompletedProcess[str]:
        return subprocess.run([self.build / "bruit", "kv", "put", f"-rpc-addr={self.agents[port].rpc}", "large", "-"],
                              input="x" * 524288, capture_output=True, text=True, check=False)

    def wait_for_all(self) -> None:
        for agent in self.agents.values():
            agent.wait_for_values(self.values)

    def test_every_step_agrees(self) -> None:
        released, today = self.released_program(), self.build / "bruit"
        self.assertIn("0.2.0", output_of(released, "version"))
        self.agents: dict[int, Agent] = {}
        self.values = {"owned": "by the first"}
        self.draw = random.Random(1)
        for port in PORTS:
            self.start(released, port)
        self.agents[PORTS[0]].command("kv", "put", f"-owner=n{PORTS[0]}", "owned", self.values["owned"])
        self.change_keys(40)
        for port in PORTS:
            process = self.agents.pop(port).process
            process.kill() if port == PORTS[1] else process.terminate()
            process.wait()
            self.change_keys(15)
            self.start(today, port)
            self.change_keys(15)
            self.wait_for_all()
            if port == PORTS[-2]:
                self.assertIn(f"member n{PORTS[-1]}", self.put_large(port).stderr)

        # An old member that comes after a large value gets all other keys, and takes nothing away.
        self.assertEqual(self.put_large(PORTS[0]).stderr, "")
        self.start(released, PORTS[-1] + 1)
        late = self.agents.pop(PORTS[-1] + 1)
        late.wait_for_values(self.values)
        late.command("kv", "put", "late", "yes")
        self.values |= {"late": "yes", "large": "x" * 524288}
        self.wait_for_all()
