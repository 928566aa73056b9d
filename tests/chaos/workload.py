"""What the users of the cluster have in common: threads that act, and a record of what they found wrong."""
import collections
import http.client
import random
import threading
import time
import traceback
from collections.abc import Callable

from cluster import Cluster, Member
from rig.rpc import RpcError


class Workload:
    """Uses one feature, remembers what the agents confirmed, and judges them by that alone, never by their speed.

    An error or a broken connection is no fault: it leaves open whether the call had its effect.
    """

    def __init__(self, cluster: Cluster, seed: int) -> None:
        self.cluster, self.draw = cluster, random.Random(seed)
        self.counts: collections.Counter[str] = collections.Counter()
        self.wrong: list[str] = []  # what no later event can make right
        self.is_working = False
        self.lock = threading.Lock()  # held during a step
        self.repeat(self.step_if_working)

    def step(self, agent: Member) -> None:
        """One act of a user. It counts "confirmed" when it succeeds."""
        raise NotImplementedError

    def unsettled(self) -> list[str]:
        """What is not yet as it must become once all faults are mended and the users rest."""
        raise NotImplementedError

    def on_settled(self) -> None:
        """All is as it must be, so what the faults of this round have left open is now decided."""

    def step_if_working(self) -> None:
        with self.lock:
            agent = self.draw.choice(self.cluster.agents)
            if self.is_working and not agent.is_paused:
                self.step(agent)

    def rest(self) -> None:
        self.is_working = False
        with self.lock:
            pass

    def repeat(self, action: Callable[[], None]) -> None:
        def loop() -> None:
            while True:
                try:
                    action()
                except (OSError, RpcError, http.client.HTTPException):
                    self.counts["errors"] += 1
                except Exception:
                    self.wrong.append(traceback.format_exc())
                time.sleep(0.05)
        threading.Thread(target=loop, daemon=True).start()
