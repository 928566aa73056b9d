"""Files that a release wrote at different times lie in one data directory when today's agent starts."""
import os
import random
import shutil
import subprocess

from agents import address, wait_until
from stored import DAY, Stored
from support import having, output_of

ROUNDS = 10
MIXTURES = 12
VALUES = {f"order/{number}/{count}": "paid" for number in range(ROUNDS) for count in range(5)} | {"heartbeat": "299"}


class Mixtures(Stored):
    """The agent `old` was stopped or killed after each round of writes, and its files were copied to ROUND-SIGNAL.

    A round had five orders, and three hundred writes of one key, which make an agent save its context.
    The folder `peer` is that of the other member, after the last round.
    """

    releases = having("stored/mixtures.tar.xz")

    def test_no_mixture_deletes_a_key_of_another_member(self) -> None:
        output_of("tar", "-x", "--no-same-owner", "-f", self.scratch / "mixtures.tar.xz", "-C", self.scratch)
        self.peer = self.start("peer", 17001, "-data-dir=peer")
        self.peer.wait_for_values(VALUES)
        draw, data, opened = random.Random(1), self.scratch / "data", 0
        for _ in range(MIXTURES):
            shutil.copytree(draw.choice(sorted(self.scratch.glob("*-SIGKILL"))), data)
            shutil.copy(draw.choice(sorted(self.scratch.glob("*-SIG*"))) / "state.db", data)
            opened += self.try_start()
            shutil.rmtree(data)
        self.assertGreater(opened, 0)

    def try_start(self) -> bool:
        """Returns whether the agent has accepted the files. It then gets the keys of its peer, which keeps them."""
        command = [self.peer.program, "agent", "-node=old", f"-bind={address(17002)}", f"-rpc-addr={address(17102)}",
                   "-data-dir=data", f"-join={address(17001)}"]
        with subprocess.Popen(command, cwd=self.scratch, env={**os.environ, **self.clock(DAY)}, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True) as process:
            try:
                wait_until(lambda: process.poll() is not None or self.has_root_of_peer())
                self.assertEqual({key: entry["value"] for key, entry in self.peer.entries().items()}, VALUES)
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
