"""The patches of services.state through a rollback to the last release without them."""
import json
from pathlib import Path

from agents import PATIENCE, Agent, address, wait_until
from support import Case, since


class Patches(Case):
    releases = since("0.5")[:1]

    def start(self, program: Path) -> Agent:
        return Agent(self, program, "a", 17001, "-data-dir=a", "-http-addr=" + address(17201))

    def has_patches(self) -> bool:
        return "\n@" in (self.scratch / "a/services.state").read_text()

    def register(self, agent: Agent, name: str) -> None:
        body = json.dumps({"Name": name, "Tags": ["x" * 200], "Check": {"TTL": "1h"}})
        self.assertEqual(agent.request("PUT", "agent/service/register", body).status, 200)

    def listed(self, agent: Agent) -> list[set[str]]:
        return [set(json.loads(agent.request("GET", "agent/" + kind).body)) for kind in ("services", "checks")]

    def setUp(self) -> None:
        super().setUp()
        self.released, self.today = self.released_program(), self.build / "bruit"
        self.agent = self.start(self.today)
        for i in range(18):
            self.register(self.agent, f"s{i}")
        self.assertTrue(self.has_patches())
        self.wanted = self.listed(self.agent)

    def test_graceful_stop_loses_nothing(self) -> None:
        self.agent.process.terminate()
        self.agent.process.wait(PATIENCE)
        self.assertEqual(self.listed(self.start(self.released)), self.wanted)

    def test_crash_of_a_quiet_agent_loses_nothing(self) -> None:
        wait_until(lambda: not self.has_patches())
        self.agent.kill()
        self.assertEqual(self.listed(self.start(self.released)), self.wanted)

    def test_upgrade_replays_nothing_stale(self) -> None:
        self.agent.kill()
        old = self.start(self.released)
        self.register(old, "later")
        wanted = self.listed(old)
        old.kill()
        self.assertEqual(self.listed(self.start(self.today)), wanted)
