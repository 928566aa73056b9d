"""Three real agents and three of ours: join, kill, stop, leave, return, new tags, as every one of the six sees it."""
import contextlib

from story import (change_tags, kill_and_see_failed, leave_and_see_left, restart_and_see_alive, stop_for_a_while,
                   wait_for_stream)
from support import CONFLICT_TALK, SYNC_SECONDS, Failure, RpcError, Skip, hold, interop, now, step, until

KINDS = {"real": {"kind": "real"}, "ours": {"kind": "ours"}}


def other(kind):
    return "ours" if kind == "real" else "real"


# Who: a cluster whose first member is of one kind, joined by all the others. Everybody must list everybody as alive,
# with the tags each was given, and say so on the stream of events too.
@interop({"ours-joins-real": {"seed": "real"}, "real-joins-ours": {"seed": "ours"}})
def test_joiners_are_alive_with_their_tags_everywhere(lab, seed):
    since = now()
    first = lab.agent(seed)
    first.stream("member-join")
    for kind in (other(seed), seed, other(seed), seed, other(seed)):
        lab.agent(kind, join=first)
    lab.agree(what="all joined")
    for agent in lab.agents[1:]:
        wait_for_stream(lab, "join", agent, [first], since)
    lab.nobody_reported(("failed", "leave", "conflict"), since)


# Who: an agent with no tags, one with an empty value, one with odd characters and one near the limit of 512 bytes.
# What a real agent shows of ours and ours of a real one must be the same, byte for byte.
@interop()
def test_odd_tags_arrive_unchanged_on_both_sides(lab):
    sets = [{}, {"empty": ""}, {"a-b.c": "x,y", "Größe": "drei Fuß", "dc": "east one"}, {"long": "v" * 480},
            {"k%02d" % number: "v%d" % number for number in range(30)}]
    first = None
    for tags in sets:
        for kind in KINDS:
            agent = lab.agent(kind, tags=tags, join=first)
            first = first or agent
    lab.agree(what="tags of every sort")


# Who: a member without a join flag is told to join over RPC, by an address of the other kind.
@interop(KINDS)
def test_join_over_rpc_reaches_the_other_kind(lab, kind):
    here = lab.agent(kind)
    there = lab.agent(other(kind))
    third = lab.agent(other(kind), join=there)
    answer = here.rpc().call("join", {"Existing": [there.gossip_address, third.gossip_address], "Replay": False},
                                has_answer=True)
    if answer != {"Num": 2}:
        raise Failure("joining two addresses answered %r" % answer)
    lab.agree(what="joined over RPC")


# Who: one member of either kind dies by kill -9. All others must call it failed, nobody else must be; started again
# under the same name and address it must be alive everywhere.
@interop(KINDS)
# conformance: memberlist 45
# conformance: serf 20
def test_killed_member_is_failed_everywhere_and_comes_back(lab, kind):
    lab.cluster(seed=other(kind))
    victim = lab.of(kind)[-1]
    for agent in lab.agents:
        if agent is not victim:
            agent.stream("member-failed,member-join")
    since = now()
    kill_and_see_failed(lab, victim)
    wait_for_stream(lab, "failed", victim, lab.speaking(), since)
    since = now()
    seed = next(agent for agent in lab.of(other(kind)) if agent.is_running)
    restart_and_see_alive(lab, seed, victim)
    wait_for_stream(lab, "join", victim, [agent for agent in lab.agents if agent is not victim], since)


# Who: a member dies and is back before anybody missed it, with other tags. Its incarnation starts at 1 again, so the
# others hold newer news about it than it knows: it must outbid them, and everybody must see the new tags.
@interop(KINDS)
def test_quick_restart_with_other_tags_is_seen_everywhere(lab, kind):
    lab.cluster(seed=other(kind))
    victim = lab.of(kind)[-1]
    since = now()
    victim.kill()
    victim.tags = {"kind": kind, "life": "second"}
    victim.start(join=lab.of(other(kind))[0])
    lab.agree(what="the second life of %s" % victim)
    lab.nobody_reported(("conflict", "leave"), since)
    lab.nobody_reported("failed", since, except_about={victim.name})


# Who: one member of either kind, or one of each, is stopped for 20 s and continued. It must end alive everywhere; that
# it was called failed meanwhile is right, that anybody else is, is not: a sleeper must not accuse the waking world.
@interop({"real": {"kinds": ["real"]}, "ours": {"kinds": ["ours"]}, "both": {"kinds": ["real", "ours"]}})
def test_stopped_for_20_s_ends_alive_and_accuses_nobody(lab, kinds):
    lab.cluster()
    victims = [lab.of(kind)[-1] for kind in kinds]
    since = now()
    stop_for_a_while(lab, *victims)
    for victim in victims:
        if not lab.reports(("refute",), since, by=victim.name):
            raise Failure("%s came back without a word of refuting" % victim)


# Who: a member leaves, by signal or RPC. Everybody must show it as left, on the stream too, and go on doing so; under
# the same name it is alive again everywhere.
@interop({"%s-by-%s" % (kind, how): {"kind": kind, "how": how} for kind in KINDS for how in ("signal", "rpc")})
# conformance: memberlist 45
def test_leaver_is_left_everywhere_and_comes_back(lab, kind, how):
    lab.cluster()
    leaver = lab.of(kind)[-1]
    watchers = [agent for agent in lab.agents if agent is not leaver]
    for agent in watchers:
        agent.stream("*")
    since = now()
    leave_and_see_left(lab, how, leaver)
    wait_for_stream(lab, "leave", leaver, watchers, since)
    # A left member must stay left: not be found failed once its time of suspicion has passed.
    since = now()
    hold(6, lambda: lab.nobody_reported("failed", since))
    lab.agree(what="%s still left" % leaver)
    come_back_and_be_seen(lab, leaver, watchers, lab.of(other(kind))[0])
    lab.nobody_reported("failed", since)


def come_back_and_be_seen(lab, leaver, watchers, seed):
    """Alive at once for all of ours, and in the end for everybody but those real agents Serf's own flaw strikes.

    The time of a left member creeps up by one with each push/pull, until it may be newer than the join intent of the
    member's next life. A real agent that merges such a list just after the member came back calls it leaving, until
    the member joins again (docs/spec/differences.md): that is forgiven, of a real agent about a real one,
    after all others have
    agreed. Ours must see the member alive within seconds, so that no list of ours can be what brings the flaw about
    later, and nobody may see any of ours other than alive.
    """
    since = now()
    leaver.start(join=seed)
    lab.agree(10, "%s back, seen alive by ours" % leaver, among=[agent for agent in watchers if agent.kind == "ours"])
    flaw = {"%s sees status of %s as 'leaving', not 'alive'" % (agent, leaver) for agent in watchers
            if agent.kind == leaver.kind == "real"}

    def differences():
        return {text for agent in lab.speaking() for text in lab.differences(agent)}
    until(lambda: not differences() - flaw, SYNC_SECONDS, lambda: "%s back:\n    %s" %
          (leaver, "\n    ".join(differences() - flaw)))
    wait_for_stream(lab, "join", leaver, watchers, since)
    lab.everybody_reports("join", leaver, since)
    # What is stuck is stuck by now; what ours think must not change any more.
    hold(5, lambda: demand_none(differences() - flaw))
    with contextlib.suppress(Failure):
        until(lambda: not differences(), 5, "everybody")
    step("%d of %d real agents went on calling %s leaving: Serf's own flaw" % (len(differences()), len(flaw), leaver))


def demand_none(differences):
    if differences:
        raise Failure("in the end:\n    " + "\n    ".join(differences))


# Who: somebody joins after a member has left and another has failed. He never met them, so he must not list them; the
# others, who now sync with him, must keep them as left and as failed.
@interop(KINDS)
def test_newcomer_is_not_told_of_the_left_and_the_failed(lab, kind):
    # During the grace of its services, a crashed member is passed on to newcomers on purpose.
    lab.cluster(seed=other(kind), our_flags=["-service-grace=0s"])
    kill_and_see_failed(lab, lab.of("ours")[-1])
    leave_and_see_left(lab, "signal", lab.of("real")[-1])
    for seed in ("real", "ours"):
        lab.agent(kind, name="%s-new-by-%s" % (kind, seed), join=lab.of(seed)[0])
    lab.agree(what="the newcomers are in")
    # Gossip to the dead goes on for a while, and with it talk about them: nothing of it may change the picture.
    since = now()
    hold(8, lambda: lab.nobody_reported(("failed", "leave"), since))
    lab.agree(what="the picture is the same")


# Who: a real agent's tags change at run time. Ours must show the new ones and report member-update, and log it.
# And the other way round, as soon as our agent has the command.
@interop(KINDS)
def test_tag_change_is_seen_and_reported_everywhere(lab, kind):
    lab.cluster()
    agent = lab.of(kind)[-1]
    watchers = [each for each in lab.agents if each is not agent]
    for each in watchers:
        each.stream("member-update")
    since = now()
    try:
        change_tags(lab, agent, {"role": "db", "kind": "changed"}, ["name"])
    except RpcError as error:
        if kind == "ours" and "Unsupported command" in str(error):
            raise Skip("our agent has no RPC command for tags yet")
        raise
    wait_for_stream(lab, "update", agent, watchers, since)
    lab.nobody_reported(("failed", "leave"), since)


# Who: a member has failed and somebody forces it out. It must be left everywhere; with prune, gone everywhere.
@interop({"%s-forces-%s%s" % (by, whom, "-prune" if prune else ""): {"by": by, "whom": whom, "prune": prune}
          for by in KINDS for whom in KINDS for prune in (False, True)})
# conformance: serf 18
def test_force_leave_turns_failed_into_left_or_gone(lab, by, whom, prune):
    lab.cluster()
    victim = lab.of(whom)[-1]
    kill_and_see_failed(lab, victim)
    since = now()
    code, out, err = lab.command("real", "force-leave", "-rpc-addr=" + lab.of(by)[0].rpc_text,
                                 *(["-prune"] if prune else []), victim.name)
    if (code, out, err) != (0, "", ""):
        raise Failure("force-leave through %s: exit %d, %r, %r" % (lab.of(by)[0], code, out, err))
    victim.expected = None if prune else "left"
    lab.agree(what="%s forced out" % victim)
    lab.everybody_reports("leave", victim, since)
    if prune:
        lab.everybody_reports("reap", victim, since)


# Who: somebody forces out a member that is alive and well. It must object, and be alive everywhere.
@interop({"%s-forces-%s" % (by, whom): {"by": by, "whom": whom} for by in KINDS for whom in KINDS})
# conformance: serf 16
def test_force_leave_of_a_live_member_is_refuted(lab, by, whom):
    lab.cluster()
    victim = lab.of(whom)[-1]
    since = now()
    force_until_refused(lab.of(by)[0], victim, since)
    lab.agree(what="%s is alive after all" % victim)
    hold(5, lambda: lab.nobody_reported(("failed", "leave"), since))
    lab.agree(what="%s stays alive" % victim)


def force_until_refused(agent, victim, since):
    """An agent that has not yet heard the victim's join intent makes a leave intent that is too old to matter."""
    for _ in range(6):
        agent.rpc().call("force-leave", {"Node": victim.name, "Prune": False})
        with contextlib.suppress(Failure):
            until(lambda: victim.log_since(since, "Refuting an older leave intent"), 4, "a refutation")
            return
    raise Failure("%s never objects to its own leave intent" % victim)


# Who: somebody forces out a name nobody has. It must succeed and change nothing.
@interop(KINDS)
# conformance: serf 19
def test_force_leave_of_an_unknown_name_succeeds(lab, kind):
    lab.cluster(real=2, ours=2)
    since = now()
    lab.of(kind)[0].rpc().call("force-leave", {"Node": "nobody", "Prune": False})
    for agent in lab.agents:
        if agent is not lab.of(kind)[0]:
            until(lambda: agent.log_since(since, "messageLeaveType: nobody"), 15, "%s hears of it" % agent)
    lab.agree(what="nothing changed")


# Who: a second process comes under a name that is taken, at another address. Everybody keeps the first and says so.
@interop({"first-%s-second-%s" % (first, second): {"first": first, "second": second}
          for first in KINDS for second in KINDS}, talk=CONFLICT_TALK)
def test_second_of_a_name_is_a_conflict_and_the_first_stays(lab, first, second):
    lab.cluster(real=2, ours=2)
    owner = lab.agent(first, name="twice", join=lab.of("real")[0])
    lab.agree(what="the first twice is in")
    since = now()
    bystanders = [agent for agent in lab.agents if agent is not owner]
    usurper = lab.agent(second, name="twice", address=lab.block.address(40), join=lab.of("ours")[0], wait=False)
    lab.agents.remove(usurper)
    try:
        until(lambda: any(lab.reports("conflict", since, {"twice"}, by=agent.name) for agent in bystanders), 20,
              "somebody logs a conflict about twice")
        asked = lab.of("ours")[0]
        until(lambda: lab.reports("conflict", since, {"twice"}, by=asked.name), 20, "%s logs a conflict" % asked)
        hold(8, lambda: keeps_the_first(lab, bystanders, owner))
    finally:
        lab.agents.append(usurper)
        usurper.expected = None


def keeps_the_first(lab, bystanders, owner):
    for agent in bystanders:
        row = agent.members().get(owner.name)
        if row is None or (row.status, row.address) != ("alive", owner.address):
            raise Failure("%s sees twice as %s" % (agent, row and (row.status, row.address)))
