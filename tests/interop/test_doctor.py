"""`bruit doctor`: real troubles, each made on purpose, and the finding that names it; and none where all is well."""
import json
import os
import signal
import tempfile
import time

from support import CONFLICT_TALK, KEY_TALK, Failure, interop, random_key, step, until
from test_network import agent_on
from test_watch import add_rules


def findings(lab, agent, notes=None):
    """What the doctor says when it asks this agent: who, by the kind of trouble. Its notes replace `notes`."""
    code, out, err = lab.command("ours", "doctor", "-rpc-addr=" + agent.rpc_text, "-format=json",
                                 namespace=agent.namespace)
    if code not in (0, 2) or err:
        raise Failure("bruit doctor at %s: exit code %d, %r, stderr %r" % (agent, code, out, err))
    answer = json.loads(out)
    found = {finding["id"]: finding["who"] for finding in answer["findings"] if "warning" not in finding}
    if answer["healthy"] != (code == 0) or answer["healthy"] != (not found):
        raise Failure("exit code %d, but %r" % (code, answer))
    if notes is not None:
        notes[:] = ["%(who)s: %(what)s" % note for note in answer["notes"]]
    step("asked at %s: %s" % (agent, found or "nothing"))
    return found


def expect(lab, agent, trouble, about, seconds=5):
    """The doctor finds this trouble about this member, and nothing else. There is time for a second look: a busy
    machine may delay an answer."""
    found = {}

    def is_found():
        found.clear()
        found.update(findings(lab, agent))
        return about in found.get(trouble, "") and len(found) == 1
    until(is_found, seconds, lambda: "only %s of %s at %s, but %r" % (trouble, about, agent, found))


# Who: clusters in which all is well: one agent alone, three of ours, a mixture, with keys, and 50. A doctor that finds
# something there is worth nothing. On a busy machine an answer may be late once; and 50 agents beside other tests may
# really be starved.
@interop({"one": {"real": 0, "ours": 1}, "three": {"real": 0, "ours": 3}, "mixed": {"real": 3, "ours": 3},
          "keys": {"real": 2, "ours": 2, "flags": ["-encrypt=" + random_key(32)]}, "fifty": {"real": 5, "ours": 45}},
         ours_only=True, long={"fifty"}, alone={"fifty"})
def test_nothing_is_found_where_all_is_well(lab, network, real, ours, flags=()):
    lab.cluster(real=real, ours=ours, seed="ours", real_flags=flags, our_flags=flags)
    for _ in range(3):
        for agent in lab.agents[:6]:
            if findings(lab, agent) and findings(lab, agent):
                raise Failure("something is found in a healthy cluster")


def two_sides(lab, network, left=("ours", "real"), right=("ours", "real"), **options):
    sides = [[], []]
    for number, kinds in enumerate((left, right), 1):
        for host, kind in enumerate(kinds, 1):
            seed = sides[0][0] if sides[0] else None
            sides[number - 1].append(agent_on(lab, network, number, host, kind, join=seed, **options))
    lab.agree(what="both sides together")
    return sides


# Who: datagrams to and from one member vanish, connections work. Everybody else finds that of it, it of itself.
@interop(ours_only=True, talk=["network may be misconfigured"])
def test_udp_that_is_blocked(lab, network):
    (first, second), (lonely,) = two_sides(lab, network, right=("ours",))
    for other in first, second:
        network.drop_udp(other.address, lonely.address)
        network.drop_udp(lonely.address, other.address)
    expect(lab, first, "no-udp", lonely.name)
    expect(lab, second, "no-udp", lonely.name)
    expect(lab, lonely, "no-udp-here", lonely.name)


# Who: the same, but there is one more who hears both sides. That it passes answers on must not look like half a way.
@interop(ours_only=True)
def test_udp_that_is_blocked_with_a_way_around(lab, network):
    (first, _), (third, fourth) = two_sides(lab, network)
    network.drop_udp(first.address, third.address)
    network.drop_udp(third.address, first.address)
    expect(lab, first, "no-udp", third.name)
    expect(lab, third, "no-udp", first.name)
    if findings(lab, fourth):
        raise Failure("%s has no trouble" % fourth)


# Who: datagrams from one member to another vanish, and nothing else. SWIM hides that: others probe in its place.
@interop(ours_only=True)
def test_a_network_that_is_open_one_way(lab, network):
    (first, _), (third, _) = two_sides(lab, network)
    network.drop_udp(first.address, third.address)
    expect(lab, first, "one-way-out", third.name)
    expect(lab, third, "one-way-in", first.name)


def drop(network, pairs, what=""):
    """The router drops such packets from the first agent of each pair to the second."""
    addresses = ", ".join("%s . %s" % (source.address, target.address) for source, target in pairs)
    add_rules(network.router, "chain through { type filter hook forward priority 0; ip saddr . ip daddr { %s } %s "
              "drop; }" % (addresses, what))


def sparse_cluster(lab, network, count, paths, last_flags=()):
    """A full mesh, of which only the paths between these pairs of numbers stay."""
    agents = []
    for number in range(count):
        if number == len(network.sides):
            network.sides.append(network.new_namespace())
            network.connect(number + 1, network.sides[-1])
        agents.append(agent_on(lab, network, number + 1, 1, "ours", join=agents[0] if agents else None,
                               flags=["-http-addr=127.0.0.1:8500", *(last_flags if number == count - 1 else ())]))
    lab.agree(what="joined")
    drop(network, [(agents[a], agents[b]) for a in range(count) for b in range(count)
                   if a != b and (a, b) not in paths and (b, a) not in paths])
    return agents


def uplink_of(agent):
    return agent.rpc().call("stats", has_answer=True).get("uplink", {})


def expect_note(lab, agent, *phrases):
    notes = []
    until(lambda: not findings(lab, agent, notes) and all(phrase in " ".join(notes) for phrase in phrases), 60,
          lambda: "no finding at %s, and a note with %r, but %r" % (agent, phrases, notes))


STAR = [(0, site) for site in range(1, 7)]


# Who: a site of a hub. That it reaches no other site is no fault. That it cannot dial its uplink is one.
@interop(ours_only=True, needs_serf=False)
def test_a_site_of_a_hub(lab, network):
    hub, site, *_ = sparse_cluster(lab, network, 7, STAR)
    until(lambda: uplink_of(site) == {"name": hub.name, "level": "2", "levels": "2"}, 90, "info shows the uplink")
    expect_note(lab, site, hub.name + ": it is this agent's uplink", "a hub with sites", "5 members only through")
    expect_note(lab, hub, "this agent is the root")
    until(lambda: site.read("bruit/doctor")["healthy"], 30, lambda: "the page agrees: %r" % site.read("bruit/doctor"))
    drop(network, [(site, hub)], "tcp flags syn")
    expect(lab, site, "no-link", hub.name, seconds=30)


# Who: an office in a tree of three levels. Later a path between two of its sites loses UDP in one direction.
@interop(ours_only=True, needs_serf=False, long=True)
def test_an_office_in_a_tree(lab, network):
    hub = [(0, office) for office in (1, 2, 3, 4, 9)]   # with fewer paths, an office that is the root first stays it
    agents = sparse_cluster(lab, network, 10, [*hub, (1, 5), (1, 6), (2, 7), (2, 8), (5, 6)])
    until(lambda: uplink_of(agents[8]).get("level") == "3", 90, "the tree has formed")
    expect_note(lab, agents[1], "a tree of 3 levels", "6 members only through")
    expect_note(lab, agents[0], "4 members only through")
    drop(network, [(agents[5], agents[6])], "meta l4proto udp")
    expect(lab, agents[5], "one-way-out", agents[6].name, seconds=30)


# Who: one member of a mesh whose firewall admits only one other. It causes a tree, and all the rest can tell why.
@interop(ours_only=True, needs_serf=False, long=True)
def test_a_firewall_that_causes_a_tree(lab, network):
    agents = sparse_cluster(lab, network, 7, [(0, 6), *((a, b) for a in range(6) for b in range(a))])
    until(lambda: "levels" in uplink_of(agents[1]), 90, "the tree has formed")
    expect(lab, agents[1], "no-path", agents[6].name, seconds=30)


# Who: a hub with one site that cannot take part in a tree, so that there is none.
@interop(ours_only=True, needs_serf=False, long=True)
def test_a_member_that_prevents_the_tree(lab, network):
    agents = sparse_cluster(lab, network, 7, STAR, last_flags=["-watch=off"])
    until(lambda: uplink_of(agents[1]) == {"name": agents[0].name}, 90, "info shows the uplink")
    expect(lab, agents[1], "no-tree", agents[6].name, seconds=30)
    if "no-tree" not in [finding["id"] for finding in agents[1].read("bruit/doctor")["findings"]]:
        raise Failure("the page does not name the member")


# Who: an agent whose process is stopped. First it is silent, then it has failed; and when it goes on, it knows why.
@interop(ours_only=True)
def test_a_process_that_is_stopped(lab, network):
    first, _, third = [lab.agent("ours")] + [lab.agent(kind, join=lab.agents[0]) for kind in ("real", "ours")]
    lab.agree(what="joined")
    third.pause()
    expect(lab, first, "silent", third.name)
    until(lambda: first.members()[third.name].status == "failed", 60, "it is called failed")
    expect(lab, first, "failed", third.name)
    third.resume()
    lab.agree(what="it is back")
    expect(lab, third, "starved", third.name)


# Who: an agent that starts slowly after SIGTERM. It refutes a suspicion, but that was about its predecessor.
@interop(ours_only=True)
def test_a_slow_start_is_not_blamed_for_the_suspicion_of_a_restart(lab, network):
    first = lab.agent("ours")
    second = lab.agent("ours", join=first)
    lab.agree(what="joined")
    second.stop(signal.SIGTERM)
    until(lambda: first.log_since(0, "Suspect %s has failed" % second.name), 30, "it is suspected")
    first.pause()       # or it finds the new process before the stall
    second.start()

    def has_stalled():
        second.pause()
        time.sleep(0.5)     # the length of the stall; until() waits for its effect
        second.resume()
        return second.log_since(0, "was stalled")
    until(has_stalled, 30, "it notices a stall")
    first.resume()
    lab.command("ours", "join", "-rpc-addr=" + second.rpc_text, first.address)
    until(lambda: first.log_since(0, "%s is alive after all" % second.name), 30, "the suspicion ends")
    if second.name in findings(lab, second).get("starved", ""):
        raise Failure("it is called starved")


# Who: an agent that tells an address that is not its own. It comes back with each of its exchanges of state.
@interop(ours_only=True)
def test_an_address_that_nobody_reaches(lab, network):
    (first, second), _ = two_sides(lab, network, right=())
    lost = agent_on(lab, network, 2, 1, "ours", name="lost", join=first, flags=["-advertise=10.81.2.77"])
    expect(lab, lost, "own-address", "lost")
    expect(lab, first, "address", "lost", seconds=120)
    if not {"silent", "failed"} & set(findings(lab, second)):       # Serf's agent does not remember that it was back
        raise Failure("%s finds nothing" % second)


# Who: an agent behind a router that gives each flow a random port, and lets nothing else in. -advertise cannot help.
@interop({"advertised": {"flags": ["-advertise=10.81.1.254"]}, "private": {"flags": []},
          "tcp_passes": {"flags": [], "closed": "meta l4proto udp"}},
         ours_only=True, needs_serf=False, long=True)
def test_a_nat_that_changes_ports(lab, network, flags, closed=""):
    add_rules(network.router, """chain out { type nat hook postrouting priority 100;
              oifname side1 masquerade fully-random; }
              chain through { type filter hook forward priority 0; iifname side1 %s ct state new drop; }""" % closed)
    (first, _), _ = two_sides(lab, network, left=("ours", "ours"), right=())
    hidden = agent_on(lab, network, 2, 1, "ours", name="hidden", join=first, flags=flags)
    for agent in hidden, first:
        until(lambda agent=agent: "hidden" in findings(lab, agent).get("nat", ""), 90, "%s names the NAT" % agent)
        _, out, _ = lab.command("ours", "doctor", "-rpc-addr=" + agent.rpc_text, namespace=agent.namespace)
        if "NAT that changes ports" not in out or "-advertise" in out:
            raise Failure("wrong advice at %s: %s" % (agent, out))


# Who: an agent with another key wants to join. It cannot, and the one it asked knows that somebody was there.
@interop(ours_only=True, talk=KEY_TALK)
def test_another_key(lab, network):
    first = lab.agent("ours", flags=["-encrypt=" + random_key(32)])
    lab.agent("ours", flags=["-encrypt=" + random_key(32), "-retry-join=" + first.gossip_address])
    expect(lab, first, "strangers", "no installed key opens it", seconds=10)


# Who: a key was brought in while one agent was away, which so holds the old one alone.
@interop(ours_only=True, talk=KEY_TALK)
def test_a_change_of_keys_that_missed_one(lab, network):
    old, new = random_key(32), random_key(32)
    with tempfile.TemporaryDirectory() as folder:
        ring = os.path.join(folder, "keys")
        with open(ring, "w", encoding="ascii") as file:
            json.dump([old, new], file)
        first = lab.agent("ours", flags=["-keyring-file=" + ring])
        lab.agent("real", flags=["-keyring-file=" + ring], join=first)
        lab.agent("ours", flags=["-encrypt=" + old], join=first)
    lab.agree(what="joined")
    for agent in lab.agents:
        expect(lab, agent, "keys", new[:4] + "... (2 of 3 members)")


# Who: a second agent of the same name.
@interop(ours_only=True, talk=CONFLICT_TALK)
def test_two_of_one_name(lab, network):
    first, second = lab.agent("ours"), lab.agent("ours", name="twin")
    second.rpc().call("join", {"Existing": [first.gossip_address], "Replay": False}, has_answer=True)
    lab.agree(what="joined")
    lab.agent("ours", name="twin", join=first, wait=False)
    expect(lab, first, "name-conflict", "twin", seconds=20)
