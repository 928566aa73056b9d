"""Files that a release wrote at different times lie in one data directory when today's agent starts."""
import random
import shutil
import signal
import subprocess

from agents import Agent, address, wait_until
from support import Case, since

ROUNDS = 5
MIXTURES = 12


class Mixtures(Case):
    """The released agent `old` is stopped or killed after each round of writes, and its files are copied then."""

    releases = since("0.3")

    def setUp(self) -> None:
        super().setUp()
        self.draw, self.data = random.Random(1), self.scratch / "data"
        self.peer = Agent(self, self.build / "bruit", "peer", 17001)
        self.values: dict[str, str] = {}

    def flags(self) -> list[str]:
        return ["-data-dir=data", f"-join={address(17001)}"]

    def write(self, agent: Agent, key: str, value: str) -> None:
        self.assertEqual(agent.rpc().call("kv-put", {"Key": key, "Value": value, "Ack": 2}, True)["Error"], "")
        self.values[key] = value

    def play_round(self, number: int, end: signal.Signals) -> None:
        """Three hundred writes of one key make the agent save its context."""
        old = Agent(self, self.released_program(), "old", 17002, *self.flags())
        old.wait("-synced", "-members=2")
        for count in range(5):
            self.write(old, f"order/{number}/{count}", "paid")
        for count in range(300):
            self.write(old, "heartbeat", str(count))
        old.stop(end)
        shutil.copytree(self.data, self.scratch / f"{number}-{end.name}")

    def test_no_mixture_deletes_a_key_of_another_member(self) -> None:
        for number in range(2 * ROUNDS):
            self.play_round(number, signal.SIGKILL if number % 2 else signal.SIGTERM)
        opened = 0
        for _ in range(MIXTURES):
            shutil.rmtree(self.data)
            shutil.copytree(self.draw.choice(sorted(self.scratch.glob("*-SIGKILL"))), self.data)
            shutil.copy(self.draw.choice(sorted(self.scratch.glob("*-SIG*"))) / "state.db", self.data)
            opened += self.try_start()
        self.assertGreater(opened, 0)

    def try_start(self) -> bool:
        """Returns whether the agent has accepted the files. It then gets the keys of its peer, which keeps them."""
        command = self.peer.command_line()[:2] + ["-node=old", f"-bind={address(17002)}", f"-rpc-addr={address(17102)}"]
        with subprocess.Popen(command + self.flags(), cwd=self.scratch, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True) as process:
            try:
                wait_until(lambda: process.poll() is not None or self.has_root_of_peer())
                self.assertEqual({key: entry["value"] for key, entry in self.peer.entries().items()}, self.values)
                has_opened = process.poll() is None
            finally:
                process.kill()
            if not has_opened:
                self.assertIn("remove state.db-wal", process.communicate()[0])
        return has_opened

    def has_root_of_peer(self) -> bool:
        stat = subprocess.run([self.build / "bruit", "kv", "stat", f"-rpc-addr={address(17102)}"], text=True,
                              capture_output=True, check=False)
        return str(self.peer.rpc().call("kv-stat", None, True)["root"]) in stat.stdout
