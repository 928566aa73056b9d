"""Watching among real agents: the kernel's evidence, announced restarts, and Serf agents beside them."""
import signal

from story import kill_and_see_failed, restart_and_see_alive
from support import interop, now, until

WATCH = ["-watch=on", "-log-level=debug"]


def cluster(lab):
    first = lab.agent("ours", flags=WATCH)
    others = [lab.agent("ours", flags=WATCH, join=first) for _ in range(3)]
    lab.agent("real", join=first)
    lab.agree(what="joined")
    victim = others[0]
    until(lambda: len(victim.log_since(0, "The watch link with .* is up")) >= 3, 30, "the victim is watched")
    return first, victim


@interop(ours_only=True)
def test_a_crash_is_known_from_the_kernel(lab):
    first, victim = cluster(lab)
    since = now()
    kill_and_see_failed(lab, victim)
    for agent in lab.of("ours"):
        if agent is not victim:
            until(lambda agent=agent: agent.log_since(since, victim.name + " has failed: crashed"), 30,
                  "%s knows the cause" % agent)
    restart_and_see_alive(lab, first, victim)


@interop(ours_only=True)
def test_an_announced_restart_is_no_failure(lab):
    first, victim = cluster(lab)
    since = now()
    victim.process.send_signal(signal.SIGTERM)
    victim.process.wait(30)
    victim.start(join=first)
    lab.agree(what="back")
    until(lambda: len(victim.log_since(since, "The watch link with .* is up")) >= 3, 30, "it is watched again")
    lab.nobody_reported(("failed", "leave"), since)
