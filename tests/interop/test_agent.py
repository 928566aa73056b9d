"""The agent in daily life: late networks, unusual parents, and handlers that must see every member."""
import os
import pathlib
import resource
import socket
import subprocess
import tempfile
import threading

from support import LIBC, RPC_PORT, Agent, Rpc, die_with_parent, inside, interop, msgpack, random_key, until

OURS = {"ours_only": True, "needs_serf": False}


def scratch_file(lab):
    lab.kept.append(tempfile.TemporaryDirectory())
    path = pathlib.Path(lab.kept[-1].name, "file")
    path.touch()
    return path


def await_text(path, text):
    until(lambda: text in path.read_text(), 30, lambda: f"{text!r} in {path.read_text()!r}")


# A new member sets a tag right after it has joined. The handler for joins must see it.
@interop(**OURS)
def test_join_followed_by_a_tag_is_a_join(lab):
    events = scratch_file(lab)
    first = lab.agent("ours", flags=[f"-event-handler=member-join=cut -f1 >>{events}"])
    second = lab.agent("ours", join=first)
    until(lambda: second.name in first.members(), 30, "the join")
    second.rpc().call("tags", {"Tags": {"role": "web"}})
    await_text(events, second.name)


def await_log(agent, pattern, count=1):
    until(lambda: len(agent.log_since(0, pattern)) >= count, 20, f"{agent} logs {pattern!r}")


def join_stats(agent):
    return agent.rpc().call("stats", has_answer=True).get("join")


# After a power failure two servers start before their network, with one list of seeds. Each reaches only itself, must
# say so, must outlive -retry-max, and must find the other one later.
@interop({"join": {"flag": "-join"}, "retry-join": {"flag": "-retry-join"}}, **OURS)
def test_agents_that_start_before_their_network_meet(lab, network, flag):
    seeds = [network.add_address(side, 1) for side in (1, 2)]
    for side in network.sides:
        network.ip(side, "route del default")
    flags = [f"{flag}={seed}" for seed in seeds] + ["-retry-interval=1s", "-retry-max=1"]
    agents = [lab.agent("ours", address=seeds[i], namespace=network.sides[i], flags=flags) for i in (0, 1)]
    for agent in agents:
        await_log(agent, "The join reached only this agent itself; Failed to join", 2)
        assert join_stats(agent)["state"] == "retrying"
        assert join_stats(agent)["targets"] == " ".join(seeds)
    for side in (1, 2):
        network.add_address(side, 1)
    lab.agree(20)
    assert join_stats(agents[0]) is None


# A seed listens on every address and is listed under a second one. A follower has joined it, so it is not alone; it
# must still look for the other seed, or the cluster stays split.
@interop(**OURS)
def test_seed_with_a_follower_still_looks_for_the_other_seed(lab, network):
    own, alias = network.add_address(1, 1), network.add_address(1, 2)
    other, follower = network.add_address(2, 1), network.add_address(2, 2)
    seed = lab.agent("ours", address=own, bind="0.0.0.0", namespace=network.sides[0], flags=[
        f"-advertise={own}", f"-retry-join={alias}", f"-retry-join={other}", "-retry-interval=1s"])
    lab.agent("ours", address=follower, namespace=network.sides[1], join=seed)
    lab.agree(20)
    await_log(seed, "only this agent", len(seed.log_since(0, "only this agent")) + 1)
    lab.agent("ours", address=other, namespace=network.sides[1])
    lab.agree(20)


# An agent starts just before its seed. It does not wait a whole interval, and its early attempts do not count.
@interop(**OURS)
def test_first_retries_come_early(lab):
    early = lab.agent("ours", flags=[f"-retry-join={lab.block.address(1)}", "-retry-interval=1h", "-retry-max=1"])
    await_log(early, "retrying in", 2)
    assert "connection refused" in join_stats(early)["last_error"]
    lab.agent("ours")
    lab.agree(30)


# The snapshot names one member that is not up yet, and one whose address this agent has got meanwhile.
@interop(**OURS)
def test_rejoin_from_the_snapshot_is_repeated(lab):
    snapshot = scratch_file(lab)
    snapshot.write_text(f"alive: gone {lab.block.address(0)}:7946\nalive: ours-2 {lab.block.address(1)}:7946\n")
    await_log(lab.agent("ours", flags=[f"-snapshot={snapshot}"]), "Failed to re-join any")
    lab.agent("ours")
    lab.agree(30)


# Commands that only this agent took part in succeed as in Serf, and leave a trace.
@interop(**OURS)
def test_commands_at_a_lone_agent_say_that_it_is_alone(lab):
    agent = lab.agent("ours", flags=["-encrypt=" + random_key(16)])
    assert agent.rpc().call("join", {"Existing": [agent.address]}, has_answer=True) == {"Num": 1}
    assert join_stats(agent) == {"attempts": "1", "last_error": "reached only this agent itself", "state": "failed",
                                 "targets": agent.address}
    agent.rpc().call("install-key", {"Key": random_key(16)}, has_answer=True)
    await_log(agent, "only its own keys change")


# A discovered agent has the wrong key at first. It comes back without it, and no longer announces itself.
@interop(**OURS)
def test_failed_join_of_a_discovered_agent_is_repeated(lab, network):
    def start(host, *flags):
        return lab.agent("ours", address=network.add_address(1, host), namespace=network.sides[0], flags=flags)
    first = start(1, "-discover=late", "-encrypt=" + random_key(16))
    await_log(start(2, "-discover=late"), "agent.mdns: Failed to join")
    first.kill()
    first.flags = []
    first.start()
    lab.agree(30)


def start_prepared(lab, prepare, *flags):
    """Starts an agent whose process calls `prepare` first."""
    address = lab.block.address(len(lab.agents))
    agent = Agent(lab, "ours", "prepared", address, 7946, (address, RPC_PORT), {}, flags, None, None)
    agent.process = subprocess.Popen(agent.argv(None), stdout=subprocess.DEVNULL,
                                     preexec_fn=lambda: (die_with_parent(), prepare()))
    lab.agents.append(agent)
    agent.wait_ready()
    return agent


# Over ssh an agent starts with closed standard descriptors. Its handlers run, and it leaves with exit code 0.
@interop({"stdin": {"count": 1}, "all": {"count": 3}}, **OURS)
def test_closed_standard_descriptors_are_like_dev_null(lab, count):
    ran = scratch_file(lab)
    agent = start_prepared(lab, lambda: os.closerange(0, count), f"-event-handler=user=cat >>{ran}")
    agent.rpc().call("event", {"Name": "e", "Payload": b"ran"})
    await_text(ran, "ran")
    assert agent.leave("rpc") == 0


# The agent raises its soft limit of files and sizes its thread pool. Its handlers inherit neither.
@interop(**OURS)
def test_settings_of_the_process_stay_inside(lab):
    seen = scratch_file(lab)
    os.environ.pop("UV_THREADPOOL_SIZE", None)
    agent = start_prepared(lab, lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (64, 512)),
                           f"-event-handler=user=echo $(ulimit -n) $(env | grep -c UV_THREADPOOL) >>{seen}")
    lab.kept += [Rpc(agent.rpc_address) for _ in range(100)]
    agent.rpc().call("event", {"Name": "e"})
    await_text(seen, "64 0\n")


# Like PID 1 of a container, a subreaper inherits the orphans of its handlers. None stays as a zombie.
@interop(**OURS)
def test_orphans_of_handlers_are_reaped(lab):
    pids, set_child_subreaper = scratch_file(lab), 36
    orphan = "(while kill -0 $$; do sleep 0.01; done) >/dev/null 2>&1"
    agent = start_prepared(lab, lambda: LIBC.prctl(set_child_subreaper, 1),
                           f"-event-handler=user={orphan} & echo $! >>{pids}")
    for _ in range(10):
        agent.rpc().call("event", {"Name": "e"})
    until(lambda: len(pids.read_text().split()) == 10, 20, "ten runs")
    until(lambda: not any(os.path.exists(f"/proc/{pid}") for pid in pids.read_text().split()), 10, "no zombies")


# An RPC address without a host serves IPv4 and IPv6, and takes a crowd that arrives while the agent is stalled.
@interop(**OURS)
def test_rpc_listener_is_dual_stack_with_a_long_backlog(lab, network):
    side = network.sides[0]
    agent = lab.agent("ours", address=network.add_address(1, 1), namespace=side, flags=[f"-rpc-addr=:{RPC_PORT}"])
    Rpc(("::1", RPC_PORT), side).close()
    agent.pause()
    with inside(side):
        lab.kept += [socket.create_connection(agent.rpc_address, 10) for _ in range(400)]


# A client sends 2,000 events at once, far more than gossip carries. Each one that is confirmed arrives.
@interop(**OURS)
def test_burst_of_events_arrives_whole(lab):
    _, (sender, receiver) = lab.cluster(real=0, ours=2, seed="ours")
    request = msgpack.pack({"Command": "event", "Seq": 9}) + msgpack.pack({"Name": "e", "Payload": b"x" * 20})
    receiver.stream("user")
    threading.Thread(target=sender.rpc().socket.sendall, args=(request * 2000,), daemon=True).start()
    assert all(sender.rpc().read()["Error"] == "" for _ in range(2000))
    until(lambda: len(lab.reports("user")) == 2000, 10, lambda: f"all events, not {len(lab.reports('user'))}")


@interop(**OURS)
def test_requested_help_goes_to_stdout(lab):
    code, out, errors = lab.command("ours", "agent", "-help")
    assert (code, errors) == (0, "") and "-retry-join" in out


@interop(**OURS)
def test_too_many_tags_name_the_limit(lab):
    address = lab.agent("ours").rpc_text
    code, out, errors = lab.command("ours", "tags", f"-rpc-addr={address}", *(f"-set=t{i}=" for i in range(257)))
    assert code == 1 and "more than 256 tags" in out + errors


# Readers copy event names and flags from the manual page.
@interop(**OURS)
def test_manual_page_switches_hyphenation_off(lab):
    assert ".nh" in lab.command("ours", "man")[1].splitlines()
