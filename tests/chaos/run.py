#!/usr/bin/env python3
"""Plays rounds of faults against real agents under load, and checks bruit's promises after each. See README.md."""
import argparse
import contextlib
import os
import random
import re
import shutil
import sys
import tempfile
import time
import unittest
from pathlib import Path

sys.dont_write_bytecode = True
sys.path += [str(Path(__file__).resolve().parents[1] / folder) for folder in (".", "release")]

from cluster import Cluster  # noqa: E402
from faults import FAULTS, FIREWALLS, ONE_VICTIM, REGIONAL, SHRINKING, SPARING  # noqa: E402
from keys import Keys  # noqa: E402
from messages import Requests, Topics  # noqa: E402
from rig.lines import NETWORKS  # noqa: E402
from rig.rpc import RpcError  # noqa: E402
from rig.waiting import Failure, Skip, now, until  # noqa: E402
from services import Services  # noqa: E402
from support import last_program  # noqa: E402

SHORT = ["key:1 delay:2 ahead:3 2", "crash:3 slow:1 behind:2 2", "resolver:1 disk:2 loss:4 2", "cut:1 5",
         "restart:4 leave:2 1", "pause:5 2", "reject:2 3", "slow:3 delay:4 3"]
# For six agents. The first three are the seeds, and the last three run the service that all ask for.
SHRINKING_SET = ["scale-leave:3,4,5,6 1", "scale-term:4,5,6 1", "scale-plug:1,4,5,6 1", "attrition:6,2,4,3 1"]
# For nine agents, which are dealt out to three regions. So 3, 6 and 9 are one region.
REGIONS_SET = ["line-down:3 10", "crash:1,5 5", "cut:3,6,9 10", "line-thin:1 disk:5 8", "crash:2,5,8 5",
               "restart:4,9 1"]
# For 16 agents. The first three are the hub.
HUB_SET = ["crash:1 15", "crash:9 restart:14 10", "cut:6 10", "disk:12 leave:5 2"]
# For 16 agents. The first is the head office, 2 to 4 are the offices, and 5, 8, 11 and 14 are the sites of 2.
TREE_SET = ["crash:9 restart:14 10", "cut:6 25", "disk:12 leave:5 2", "restart:3 2", "crash:2 30", "cut:4 30",
            "crash:1 15"]
ALL_FAULTS = FAULTS | SHRINKING | REGIONAL
SETTLING_SECONDS = 180  # ends only a test that hangs; Serf repairs a view every 30 s, with a peer drawn by lot
MISTAKE = 2  # as argparse has it
CANNOT_RUN = 77
INTERRUPTED = 130
STARTED = now()


def say(text: str) -> None:
    print(f"{now() - STARTED:6.1f} s  {text}", flush=True)


def draw_round(draw: random.Random, member_count: int) -> str:
    """Up to three faults, each with victims of its own, who together stay fewer than half of the members."""
    victims = draw.sample(range(1, member_count + 1), (member_count - 1) // 2)
    names = sorted(draw.sample(list(FAULTS), draw.randint(1, min(3, len(victims)))), key=list(FAULTS).index)
    shares = {name: victims[place::len(names)][:1 if name in ONE_VICTIM else None] for place, name in enumerate(names)}
    faults = [f"{name}:{','.join(map(str, share))}" for name, share in shares.items()]
    return f"{' '.join(faults)} {draw.choice([0, 2, 8, 20, 75])}"


class Trial:
    def __init__(self, cluster: Cluster, seed: int, cut_off_seconds: float | None) -> None:
        self.cluster, self.cut_off_seconds = cluster, cut_off_seconds
        for member in cluster.members:
            member.start()
        self.services = Services(cluster, seed)
        self.workloads = [Keys(cluster, seed), self.services, Topics(cluster, seed), Requests(cluster, seed)]
        self.settle()

    def play(self, plan: str) -> None:
        say(plan)
        *faults, seconds = plan.split()
        hits = [(name, [self.cluster.members[int(number) - 1] for number in numbers.split(",")])
                for name, numbers in (fault.split(":") for fault in faults)]
        for name, victims in hits:
            for victim in victims:
                victim.is_doomed = name == "scale-plug"
                for member in victim.behind:
                    member.is_touched = True
        goals = {workload: workload.counts["confirmed"] + 3 for workload in self.workloads}
        for workload in self.workloads:
            workload.is_working = True
        until(lambda: all(workload.counts["confirmed"] >= goal for workload, goal in goals.items()), SETTLING_SECONDS,
              "each kind of user succeeds while there is no fault")
        with contextlib.ExitStack() as mending:
            for name, victims in hits:
                mending.enter_context(contextlib.contextmanager(ALL_FAULTS[name])(self.cluster, victims))
                for victim in victims:
                    if (name == "disk" or name in SHRINKING) and victim in self.cluster.agents:
                        self.services.forget(victim)
            time.sleep(float(seconds))
            if any(name in SHRINKING for name, _ in hits):
                self.rest_and_settle()
                say("the others agree; new hosts come")
                for workload in self.workloads:
                    workload.is_working = True
        time.sleep(1)  # users also meet the agents that have just returned
        self.rest_and_settle()

    def rest_and_settle(self) -> None:
        for workload in self.workloads:
            workload.rest()
        self.settle()

    def settle(self) -> None:
        """Waits until all is as it must be. What can no longer become right fails at once."""
        found: list[str] = []

        def is_settled() -> bool:
            self.cluster.check_processes()
            try:
                found[:] = self.cluster.wrong_views() or [text for each in self.workloads for text in each.unsettled()]
            except (OSError, RpcError) as error:
                found[:] = [repr(error)]
            if wrong := [text for workload in self.workloads for text in workload.wrong]:
                raise Failure("\n".join(wrong[:10]))
            return not found

        until(is_settled, SETTLING_SECONDS + (self.cut_off_seconds or 0),
              lambda: f"{len(found)} findings\n" + "\n".join(found[:10]))
        for workload in self.workloads:
            workload.on_settled()
        for member in self.cluster.members:
            member.is_touched = member.is_gone


def mistake_in(plan: str, member_count: int) -> str | None:
    *faults, seconds = plan.split() or [""]
    if not re.fullmatch(r"[0-9]+(\.[0-9]+)?", seconds):
        return "it must end with the seconds for which its faults last, as in 'crash:1 5'"
    hit: set[str] = set()
    names = [fault.partition(":")[0] for fault in faults]
    for name, _, numbers in (fault.partition(":") for fault in faults):
        victims = numbers.split(",")
        if name not in ALL_FAULTS:
            return f"there is no fault '{name}'; the faults are {', '.join(ALL_FAULTS)}"
        if len(set(victims) & {str(number + 1) for number in range(member_count)}) < len(victims):
            return f"'{name}' needs its victims, each once, from 1 to {member_count}, as in '{name}:1'"
        if name in ONE_VICTIM and len(victims) > 1:
            return f"'{name}' takes one victim"
        if name in FIREWALLS and len(victims) == member_count:
            return f"'{name}' parts its victims from the other members, so leave one out"
        if name in SHRINKING and (len(faults) > 1 or len(victims) > member_count - 2):
            return f"'{name}' must be the only fault of its round, and leave two members"
        if name in SPARING:
            continue
        if twice := hit & set(victims):
            return f"{min(twice)} is the victim of two faults; give each fault victims of its own"
        hit.update(victims)
    if names.count("disk") > 1:
        return "only one disk may be lost in a round, because writes wait for two copies"
    if "key" in names[names.count("key"):]:
        return "'key' must come first, because it waits until all members confirm the key"
    return None


def cut_off_seconds_for(plans: list[str]) -> float | None:
    """The default would outlast the test after a scale-in. But it must not end the doubt during another fault."""
    others = [plan for plan in plans if plan.partition(":")[0] not in SHRINKING]
    return None if others == plans else 20 + 2 * max((float(plan.split()[-1]) for plan in others), default=0)


def short_set(member_count: int) -> list[str]:
    """In a cluster of four, the fourth member stands in for the fifth."""
    return [plan.replace(":5", f":{min(5, member_count)}") for plan in SHORT]


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("bruit", type=Path, help="the program")
    parser.add_argument("plans", nargs="*", metavar="ROUND", help="such as 'cut:1,2 crash:3 20'. Default: the short "
                        "set. The faults are " + ", ".join(ALL_FAULTS))
    parser.add_argument("--rounds", type=int, help="draw this many rounds at random instead")
    parser.add_argument("--shrinking", action="store_true", help="play the scale-ins instead, among six agents")
    parser.add_argument("--network", choices=NETWORKS, help="deal the members out to three regions with such lines; "
                        "without other rounds, play those about regions among nine agents")
    shapes = parser.add_mutually_exclusive_group()
    shapes.add_argument("--hub", action="store_true", help="let the members reach each other only through the first "
                        "three; without other rounds, play those about a hub among 16 agents")
    shapes.add_argument("--tree", action="store_true", help="let the members reach each other only along a tree of "
                        "three levels; without other rounds, play those about a tree among 16 agents")
    parser.add_argument("--tls", action="store_true", help="give the agents certificates instead of a gossip key")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--agents", type=int, default=5, choices=range(4, 50), metavar="4..49", help="of the program")
    parser.add_argument("--old", action="store_true", help="add an agent of the last release")
    parser.add_argument("--serf", action="store_true", help="add an agent of Serf")
    options = parser.parse_intermixed_args()
    if options.shrinking:
        if options.plans or options.rounds is not None:
            parser.error("--shrinking has rounds of its own")
        options.plans, options.agents = SHRINKING_SET, max(6, options.agents)
    if options.network and not options.plans and options.rounds is None:
        options.plans, options.agents = REGIONS_SET, max(9, options.agents)
    is_sparse = options.hub or options.tree
    if is_sparse and not options.plans and options.rounds is None:
        options.plans, options.agents = HUB_SET if options.hub else TREE_SET, max(16, options.agents)
    if is_sparse and (options.agents < 5 or options.shrinking):
        parser.error("--hub and --tree need five agents or more, and no scale-ins")
    if options.tree and (options.old or options.serf or any("move:" in plan for plan in options.plans)):
        parser.error("--tree is for agents of the program at fixed addresses: leave out --old, --serf and 'move'")
    if options.tls and (options.old or options.serf):
        parser.error("--tls is for agents of the program alone: leave out --old and --serf")
    if (is_sparse or options.tls) and (not options.plans or any("key:" in plan for plan in options.plans)):
        parser.error("the fault 'key' needs a full mesh with a gossip key: name rounds without it")
    if options.plans and options.rounds is not None:
        parser.error("name the rounds, or draw them with --rounds, but not both")
    if options.rounds is not None and options.rounds < 1:
        parser.error("--rounds takes a number from 1 on")
    for plan in options.plans:
        if not options.network and any(name in plan for name in REGIONAL):
            parser.error(f"the round '{plan}' needs lines between regions: add --network regions")
        if mistake := mistake_in(plan, options.agents + options.old + options.serf):
            parser.error(f"the round '{plan}': {mistake}")
    return options


def programs_of(options: argparse.Namespace) -> list[tuple[str, str]]:
    programs = [("new", str(options.bruit.resolve()))] * options.agents
    if options.old:
        programs.append(("old", str(last_program())))
    if options.serf:
        if not (serf := shutil.which("serf")):
            raise Skip("serf is not installed (apt-get install serf)")
        programs.append(("serf", serf))
    return programs


def main() -> int:
    options = parse_options()
    if not shutil.which(options.bruit.resolve()):
        print(f"{options.bruit} is not a program: give the path of bruit, such as build/release/bruit", file=sys.stderr)
        return MISTAKE
    folder = Path(tempfile.mkdtemp(prefix="bruit-chaos-"))
    os.environ["PATH"] += ":/usr/sbin:/sbin"  # Debian has nft and tc where only root's PATH looks
    draw = random.Random(options.seed)
    cut_off_seconds = cut_off_seconds_for(options.plans)
    try:
        cluster = Cluster(folder, programs_of(options), cut_off_seconds, options.network)
        if options.hub:
            cluster.make_hub()
        if options.tree:
            cluster.make_tree()
        if options.tls:
            cluster.require_tls(folder, options.bruit.resolve())
    except (Skip, unittest.SkipTest) as reason:
        shutil.rmtree(folder)
        print(reason)
        return CANNOT_RUN
    plans = options.plans or [draw_round(draw, len(cluster.members)) for _ in range(options.rounds or 0)]
    plans = plans or short_set(len(cluster.members))
    try:
        trial = Trial(cluster, options.seed, cut_off_seconds)
        for plan in plans:
            trial.play(plan)
    except Failure as failure:
        say(f"FAILED: {failure}\nThe logs and files of the agents are in {folder}")
        return 1
    except KeyboardInterrupt:
        say(f"Interrupted. The logs and files of the agents are in {folder}")
        return INTERRUPTED
    finally:
        for member in cluster.members:
            if member.is_running:
                member.kill()
    for workload in trial.workloads:
        say(f"{type(workload).__name__}: {dict(workload.counts)}")
    shutil.rmtree(folder)
    print(f"{len(plans)} round{'' if len(plans) == 1 else 's'}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
