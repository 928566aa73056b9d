"""Watching among real agents: the kernel's evidence, signals that lie, restarts, and Serf agents beside them."""
import json
import os
import shutil
import signal
import subprocess

from story import kill_and_see_failed, restart_and_see_alive
from support import GOSSIP_PORT, Network, Skip, die_with_parent, enter, hold, interop, now, until

LINK_UP = "The watch link with .* is up"


def wait_until_watched(agent, since=0.0):
    until(lambda: len(agent.log_since(since, LINK_UP)) >= 3, 30, "%s is watched" % agent)


def cluster(lab, flags=()):
    first = lab.agent("ours", flags=flags)
    others = [lab.agent("ours", join=first) for _ in range(3)]
    lab.agent("real", join=first)
    lab.agree(what="joined")
    wait_until_watched(others[0])
    return first, others[0]


def ask(lab, agent, *words):
    _, output, _ = lab.command("ours", words[0], "-format=json", "-rpc-addr=" + agent.rpc_text, *words[1:],
                               namespace=agent.namespace)
    return json.loads(output)


@interop(ours_only=True)
def test_a_crash_is_known_from_the_kernel(lab):
    first, victim = cluster(lab)
    since = now()
    kill_and_see_failed(lab, victim)
    for agent in lab.of("ours"):
        if agent is not victim:
            until(lambda agent=agent: agent.log_since(since, victim.name + " has failed: crashed"), 30,
                  "%s knows the cause" % agent)
    why = ask(lab, first, "why", victim.name)
    assert why["cause"] == "crashed" and "connection refused" in why["evidence"], why
    failed = [finding["who"] for finding in ask(lab, first, "doctor")["findings"] if finding["id"] == "failed"]
    assert len(failed) == 1 and "crashed: link closed by its kernel" in failed[0], failed
    restart_and_see_alive(lab, first, victim)


@interop(ours_only=True)
def test_an_announced_restart_is_no_failure(lab):
    first, victim = cluster(lab)
    since = now()
    victim.process.send_signal(signal.SIGTERM)
    victim.process.wait(30)
    victim.start(join=first)
    lab.agree(what="back")
    wait_until_watched(victim, since)
    lab.nobody_reported(("failed", "leave"), since)


@interop(ours_only=True)
def test_streams_see_a_crash_that_a_quick_start_follows(lab):
    first, victim = cluster(lab, flags=["-coalesce-period=1h"])
    first.stream()
    since = now()
    victim.kill()
    victim.start(join=first)
    until(lambda: lab.reports("failed", since, {victim.name}, first.name, "stream"), 30, "the failure on the stream")


# ------------------------------------------------------------------------------------------------- signals that lie

def run_in(namespace, *argv, **options):
    if shutil.which(argv[0]) is None:
        raise Skip("%s is not installed" % argv[0])
    return subprocess.run(argv, text=True, capture_output=True, preexec_fn=lambda: enter(namespace), **options)


def add_rules(namespace, rules):
    done = run_in(namespace, "nft", "-f", "-", input="table ip test {\n%s\n}" % rules)
    if done.returncode != 0:
        raise Skip("the kernel does not take the rules: " + done.stderr.strip())


def cluster_with_one_apart(lab, network, **options):
    """Four agents on one side of the router, and the one that is returned on the other."""
    first = None
    for host in range(1, 5):
        agent = lab.agent("ours", address=network.add_address(1, host), namespace=network.sides[0], join=first)
        first = first or agent
    apart = lab.agent("ours", address=network.add_address(2, 1), namespace=network.sides[1], join=first, **options)
    lab.agree(what="joined")
    wait_until_watched(apart)
    return apart


def said(lab, since, pattern):
    return [line for agent in lab.agents for line in agent.log_since(since, pattern)]


def stay_well(lab, since, seconds):
    until(lambda: said(lab, since, "Examining "), 30, "the fault causes an examination")
    hold(seconds, lambda: lab.nobody_reported("failed", since))


@interop(ours_only=True, needs_serf=False, long=True)
def test_an_agent_behind_reject_rules_is_unreachable_and_not_crashed(lab):
    network = Network()
    apart = cluster_with_one_apart(lab, network)
    since = now()
    add_rules(apart.namespace, """chain input { type filter hook input priority 0;
              iif net meta l4proto tcp reject with tcp reset; iif net meta l4proto udp reject; }""")
    until(lambda: len(said(lab, since, apart.name + " has failed: unreachable")) >= 4, 30, "all find it unreachable")
    run_in(apart.namespace, "nft", "flush ruleset", check=True)
    lab.agree(what="healed")
    assert not said(lab, since, "has failed: crashed")


# The other agent has failed in silence. Only a refusal by its own host shows that it has ended.
@interop({"down": {"is_rejected": False}, "rejected": {"is_rejected": True}}, ours_only=True, needs_serf=False)
def test_a_stop_takes_no_reject_rule_for_an_agent_that_is_down(lab, is_rejected):
    network = Network()
    last = lab.agent("ours", address=network.add_address(1, 1), namespace=network.sides[0])
    other = lab.agent("ours", address=network.add_address(2, 1), namespace=network.sides[1], join=last)
    until(lambda: last.log_since(0, LINK_UP), 30, "the link is up")
    other.pause()
    until(lambda: last.log_since(0, "EventMemberFailed: " + other.name), 30, "the failure is known")
    other.kill()
    if is_rejected:
        add_rules(other.namespace, """chain input { type filter hook input priority 0;
                  iif net meta l4proto tcp reject; }""")
    last.rpc().call("kv-put", {"Key": b"order", "Value": b"paid", "Ack": 1}, has_answer=True)
    code = last.stop(signal.SIGINT)
    assert code == (69 if is_rejected else 0), code


@interop(ours_only=True, needs_serf=False, long=True)
def test_an_agent_that_rejects_only_connections_stays_alive(lab):
    apart = cluster_with_one_apart(lab, Network())
    since = now()
    add_rules(apart.namespace, """chain input { type filter hook input priority 0;
              iif net meta l4proto tcp reject with tcp reset; }""")
    stay_well(lab, since, 10)
    until(lambda: any(finding["id"] == "no-link" and apart.name in finding["who"]
                      for agent in lab.agents[:4] for finding in ask(lab, agent, "doctor")["findings"]),
          60, "a doctor names the links that do not open")


@interop(ours_only=True, needs_serf=False, long=True)
def test_a_flushed_nat_table_fails_nobody(lab):
    network = Network()
    add_rules(network.router, """chain out { type nat hook postrouting priority 100;
              meta l4proto tcp masquerade random; }""")
    cluster_with_one_apart(lab, network)
    since = now()
    run_in(network.router, "conntrack", "--flush", check=True)
    stay_well(lab, since, 10)


@interop(ours_only=True, needs_serf=False, long=True)
def test_a_proxy_that_dies_fails_nobody(lab):
    network = Network()
    address = network.add_address(2, 1)
    run_in(network.sides[1], "socat", "-V")
    add_rules(network.sides[1], """chain in { type nat hook prerouting priority -100;
              tcp dport %d redirect to :15006; }""" % GOSSIP_PORT)
    proxy = subprocess.Popen(["socat", "TCP-LISTEN:15006,fork", "TCP:%s:%d" % (address, GOSSIP_PORT)],
                             preexec_fn=lambda: (die_with_parent(), enter(network.sides[1])), start_new_session=True)
    try:
        cluster_with_one_apart(lab, network)
        since = now()
    finally:
        os.killpg(proxy.pid, signal.SIGKILL)
        proxy.wait()
    until(lambda: said(lab, since, "link closed by its kernel"), 30, "the watchers see a FIN")
    stay_well(lab, since, 10)


@interop(ours_only=True, needs_serf=False, long=True)
def test_a_minority_knows_that_it_is_cut_off(lab):
    network = Network()
    apart = cluster_with_one_apart(lab, network)
    lab.agent("ours", address=network.add_address(2, 2), namespace=network.sides[1], join=apart)
    lab.agree(what="joined")
    network.cut()
    until(lambda: apart.log_since(0, "This member is cut off: 2 of 6"), 30, "it knows")
    findings = {finding["id"]: finding["who"] for finding in ask(lab, apart, "doctor")["findings"]}
    assert findings.get("minority") == "2 of 6 members are within reach", findings
