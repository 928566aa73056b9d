"""Signed tokens beside members of the last release without them, and through a rollback."""
import json
import subprocess
from pathlib import Path

from agents import PATIENCE, Agent, address
from support import Case, since


class SignedTokens(Case):
    releases = since("0.5")[:1]

    def start(self, program: Path, name: str, *flags: str) -> Agent:
        number = "abcdef".index(name)
        return Agent(self, program, name, 17001 + number, "-data-dir=" + name, "-tls-name={name}.bruit.internal",
                     "-tls-ca-file=ca.pem", f"-tls-cert-file={name}.pem", f"-tls-key-file={name}-key.pem",
                     "-http-addr=" + address(17201 + number), "-http-token-file=tokens", *flags)

    def run_bruit(self, code: int, *words: str | Path, text: str = "") -> str:
        done = subprocess.run(words, cwd=self.scratch, input=text, text=True, capture_output=True, timeout=PATIENCE,
                              check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stderr if code == 1 else done.stdout

    def test_old_members_stay_and_a_rollback_loses_no_record(self) -> None:
        released, today = self.released_program(), self.build / "bruit"
        (self.scratch / "tokens").write_text("write f1le name=legacy\n")
        self.run_bruit(0, today, "tls", "ca")
        self.run_bruit(0, today, "tls", "cert", *"abcdef")
        agents = {"a": self.start(today, "a")}
        for name in "bcdef":
            agents[name] = self.start(today if name == "d" else released, name, "-join", address(17001))
        for agent in agents.values():
            agent.wait("-members=6", "-synced")
        at_a = "-rpc-addr=" + agents["a"].rpc_text
        added = json.loads(self.run_bruit(2, today, "token", "add", at_a, "-format=json", "shop", "read"))
        self.assertEqual((added["confirmed"], added["not_covered"]), (2, list("bcef")))
        self.assertIn("Not covered: b, c, e, f", self.run_bruit(2, today, "token", "remove", at_a, "legacy"))

        def admitted(agent: Agent) -> list[int]:
            return [agent.request("GET", "agent/members?token=" + token).status for token in (added["token"], "f1le")]

        self.assertEqual((admitted(agents["d"]), admitted(agents["b"])), ([200, 403], [403, 200]))
        self.run_bruit(0, released, "kv", "put", at_a, "-ack=6", "colour", "red")
        self.assertIn("Nothing is revoked", self.run_bruit(0, released, "revoke", at_a, "-list"))
        self.run_bruit(0, today, "backup", at_a, "new.backup")
        self.run_bruit(0, released, "backup", at_a, "old.backup")
        invitation = self.run_bruit(0, today, "invite", at_a, "-seed=" + address(17001), "g")
        self.run_bruit(0, released, "accept", "-node=g", "-config-dir=g", text=invitation)

        agents["a"].kill()
        agents["a"] = self.start(released, "a", "-join", address(17004))
        agents["a"].wait("-members=6", "-synced")
        self.assertIn("it has format 3", self.run_bruit(1, released, "restore", at_a, "new.backup"))
        self.assertIn("tokens restored: 0 of 2", self.run_bruit(0, today, "restore", at_a, "new.backup"))
        self.run_bruit(0, released, "restore", at_a, "old.backup")
        for agent in agents.values():
            agent.kill()
        self.assertEqual(admitted(self.start(today, "a")), [200, 403])
