"""An agent that does not know never says that there is nothing: before its first sync, and while it is cut off."""
from pathlib import Path
from typing import Any

from dns_client import Message, connect, make_query, resolve
from harness import Node, becomes, discovery, folder, same
from programs import start
from support import Failure, Rpc, until

DB = "db.service.consul"


def run(node: Node, command: str, *words: str) -> tuple[int, str]:
    code, out, error = node.lab.command("ours", *command.split(), "-rpc-addr=" + node.rpc_text, *words)
    return code, out + error


def fails(outcome: tuple[int, str], words: str, code: int = 1) -> None:
    if outcome[0] != code or words not in outcome[1]:
        raise Failure(f"got {outcome!r}, wanted exit code {code} and {words!r}")


def newcomer_of_a_frozen_seed(lab: Any) -> tuple[Node, Node]:
    seed = Node(lab, "seed")
    seed.register("db")
    seed.put("kv/limit", "500")
    seed.pause()
    return seed, Node(lab, dns=True, flags=["-retry-join=" + seed.gossip_address, "-retry-interval=1s"])


@discovery()
def test_reads_fail_before_the_first_sync(lab: Any) -> None:
    _, node = newcomer_of_a_frozen_seed(lab)
    paths = ("health/service/db?passing", "health/service/db?stale", "catalog/services", "catalog/nodes", "kv/limit",
             "kv/?keys", "health/state/any", "bruit/keys", "bruit/key/limit", "bruit/shares")
    requests = [node.send("GET", path) for path in paths] + [node.send("DELETE", "kv/limit")]
    calls = [Rpc(node.rpc_address) for _ in range(4)]
    calls[0].send("kv-get", {"Key": "limit"})
    calls[1].send("kv-list", {})
    calls[2].send("service-show", {"Name": "db"})
    calls[3].send("agg-size")
    same([resolve(node, DB).rcode, resolve(node, "seed.node.consul", tcp=True).rcode], ["SERVFAIL"] * 2)
    same(resolve(node, "alpha.node.consul").data, [node.address])
    same((node.get("bruit/ready").status, node.read("status/leader"), node.read("status/peers")), (503, "", []))
    same(node.get("bruit/ready").json.get("Why", "")[:28], "this agent has not got the s")
    fails(run(node, "wait", "-synced", "-timeout=0s"), "not synced yet")
    fails(run(node, "wait", "-service=db", "-passing=0", "-timeout=0s"), "not synced yet")
    fails(run(node, "kv cas", "-version=0", "-timeout=1ms", "limit", "default"), "nothing was written")
    node.register("own")
    node.put("kv/mine?ack=1", "1")
    same((node.get("kv/mine?raw").text, node.read("bruit/key/mine")["Entries"][0]["Value"]), ("1", "1"))
    for request in requests:
        same(request.answer().expect(500, "No cluster leader").headers["X-Consul-KnownLeader"], "false")
    for call in calls:
        same(call.read()["Error"][:28], "this agent has not got the s")


@discovery()
def test_requests_wait_for_the_first_sync(lab: Any) -> None:
    seed, node = newcomer_of_a_frozen_seed(lab)
    rpc = Rpc(node.rpc_address)
    rpc.send("kv-put", {"Key": "limit", "Value": "default", "Mode": "compare", "Version": 0, "Timeout": 60 * 10**9})
    behind = rpc.send("kv-get", {"Key": "limit"})
    request = node.send("GET", "health/service/db?passing")
    write = node.send("PUT", "catalog/register", '{"Node": "rds", "Address": "10.9.0.7"}')
    with connect(node.dns_address) as client:
        client.send(make_query(DB))
        node.read("status/leader")      # the agent has taken the requests when it answers a later one
        seed.resume()
        answers = request.answer(), Message(client.recv(4096))
    same("read it again" in rpc.read()["Error"], True)
    same((rpc.read()["Seq"], rpc.read()["Entries"][0]["Value"]), (behind, b"500"))
    # A busy machine may outlast the patience of a read.
    same(answers[0].status == 500 or len(answers[0].json) == 1, True)
    same(write.answer().text[:17] in ("true", "true\n", "No cluster leader"), True)
    same(answers[1].rcode == "SERVFAIL" or answers[1].data == [seed.address], True)
    same((run(node, "wait", "-synced")[0], node.read("bruit/ready")), (0, {"CutOff": False, "Synced": True}))


@discovery()
def test_a_value_with_a_lifetime_waits_for_the_value_that_it_replaces(lab: Any) -> None:
    seed, node = newcomer_of_a_frozen_seed(lab)
    same(run(node, "kv put", "-ack=1", "-ttl=1h", "-timeout=500ms", "cut-off", "written all the same")[0], 0)
    rpc = Rpc(node.rpc_address)
    rpc.send("kv-put", {"Key": "limit", "Value": "brief", "Lifetime": "owned"})
    node.read("status/leader")      # the agent has taken the write when it answers a later request
    seed.resume()
    same((rpc.read()["Error"], rpc.read()["Error"], run(node, "wait", "-synced")[0]), ("", "", 0))
    same([entry["Value"] for entry in node.read("bruit/key/limit")["Entries"]], ["brief"])


@discovery({flag: {"flag": flag} for flag in ("join", "retry-join")})
def test_an_agent_is_synced_at_once_if_it_is_its_own(lab: Any, flag: str) -> None:
    node = Node(lab, flags=[f"-{flag}={lab.block.address(0)}"])
    same(run(node, "wait", "-synced", "-timeout=20s")[0], 0)
    same(node.instances("db"), [])


def start_seeds(lab: Any, count: int) -> list[Node]:
    """Starts `count` of three seeds, each with a disk."""
    seeds = [f"-retry-join={lab.block.address(number)}" for number in range(3)]
    return [Node(lab, f"n{number}", flags=["-data-dir=" + folder(lab), *seeds]) for number in range(count)]


@discovery()
def test_two_of_three_seeds_serve_and_say_that_one_was_never_heard(lab: Any) -> None:
    first, second = start_seeds(lab, 2)
    same(run(first, "wait", "-synced", "-members=2", "-timeout=20s")[0], 0)
    first.put("kv/color", "red")
    second.process.terminate()
    second.process.wait()
    second.start()
    same(run(second, "wait", "-synced", "-timeout=20s")[0], 0)
    same(second.read("kv/?keys"), ["color"])
    fails(run(second, "backup", "-"), "a seed was never heard")
    until(lambda: "seeds-silent" in run(second, "doctor", "-format=json")[1], 20, "the finding")


@discovery()
def test_the_last_member_serves_after_a_restart_and_is_backed_up(lab: Any) -> None:
    *others, last = start_seeds(lab, 3)
    same(run(last, "wait", "-synced", "-members=3", "-timeout=20s")[0], 0)
    same(run(last, "kv put", "-ack=3", "color", "red")[0], 0)
    until(lambda: run(last, "backup", folder(lab) + "/before")[0] == 0, 20, "a complete store")
    for node in others:
        node.leave("rpc")
    same(run(last, "wait", "-members=2", "-status=left", "-timeout=20s")[0], 0)
    last.leave("rpc")
    last.start()
    same(run(last, "wait", "-synced", "-timeout=20s")[0], 0)
    same(run(last, "backup", folder(lab) + "/after")[0], 0)


@discovery()
def test_a_sole_survivor_lists_the_keys_of_its_disk(lab: Any) -> None:
    node = Node(lab, flags=["-data-dir=" + folder(lab)])
    other = Node(lab, "other", join=node)
    node.put("kv/color", "red")
    lab.agree()
    for each in (node, other):
        each.process.terminate()
        each.process.wait()
    node.start()
    until(lambda: node.log_since(0, "Failed to re-join"), 30, "the attempt to join")
    same((node.read("kv/?keys"), node.get("bruit/ready").status), (["color"], 503))
    same(run(node, "kv list"), (0, "color\n"))
    becomes(lambda: node.members()["other"].status, "failed")


@discovery()
def test_an_empty_agent_says_which_seed_refuses_it(lab: Any) -> None:
    seed = Node(lab, "seed", flags=["-label=shop"])
    node = Node(lab, flags=["-retry-join=" + seed.gossip_address])
    until(lambda: node.log_since(0, "-start-empty"), 30, "the warning")
    ready = node.get("bruit/ready")
    same((ready.status, f"the seed {seed.address}:7946 refuses it" in ready.json["Why"]), (503, True))
    fails(run(node, "wait", "-synced", "-timeout=0s"), "-start-empty")
    Node(lab, "other", flags=["-retry-join=" + seed.gossip_address, "-retry-join=" + node.gossip_address])
    becomes(lambda: "held-back" in [found["id"] for found in node.read("bruit/doctor")["findings"]], True)
    same(run(node, "doctor")[0], 2)


@discovery(long=True)
def test_doctor_says_why_a_lone_namesake_stays_unready(lab: Any) -> None:
    seed = Node(lab, "seed", flags=["-profile=wan", "-watch=off"])    # so that it lists the holder to the end
    Node(lab, "twin", join=seed).kill()
    node = Node(lab, "twin", join=seed)
    same(run(seed, "leave")[0], 0)
    becomes(lambda: "held-back" in [found["id"] for found in node.read("bruit/doctor")["findings"]], True)


@discovery(long=True)
def test_an_agent_with_a_disk_stays_unready_while_its_lookup_runs(lab: Any) -> None:
    node = Node(lab, flags=["-data-dir=" + folder(lab)])
    Node(lab, "other", join=node)
    node.put("kv/color", "red")
    lab.agree()
    node.leave("rpc")
    node.flags += ["-retry-join=exec://sleep 100"] * 4  # each command has a time limit, and they run in turn
    node.start()
    until(lambda: node.log_since(0, "Not ready"), 60, "the end of the wait for a sync")
    ready = node.get("bruit/ready")
    same((ready.status, ready.json["Synced"], "gets no answer" in ready.json["Why"]), (503, True, True))


@discovery(long=True)
def test_an_agent_that_restarts_behind_a_cut_says_that_it_is_cut_off(lab: Any) -> None:
    seed = Node(lab, "seed")
    node = Node(lab, flags=["-data-dir=" + folder(lab), "-retry-join=" + seed.gossip_address])
    lab.agree()
    node.put("kv/color", "red")
    node.kill()
    seed.pause()
    node.start()
    until(lambda: "reaches 1 of 2 members" in node.get("bruit/ready").json.get("Why", ""), 28, "the reason")


@discovery(long=True)
def test_an_agent_with_a_disk_stays_unready_while_its_seed_refuses_it(lab: Any) -> None:
    seed = Node(lab, "seed")
    node = Node(lab, flags=["-data-dir=" + folder(lab), "-retry-join=" + seed.gossip_address, "-retry-interval=1s"])
    lab.agree()
    node.put("kv/color", "red")
    node.leave("rpc")
    node.flags.append("-label=wrong")
    node.start()
    until(lambda: node.log_since(0, "Not ready"), 90, "the end of the wait for a sync")
    ready = node.get("bruit/ready")
    same((ready.status, ready.json["Synced"], "refuses it" in ready.json["Why"]), (503, True, True))
    same((node.read("kv/?keys"), seed.get("bruit/ready").status), (["color"], 200))


@discovery(long=True)
def test_two_agents_that_left_stay_unready_while_as_many_seeds_refuse_them(lab: Any) -> None:
    seeds = [Node(lab, "seed1"), Node(lab, "seed2")]
    flags = ["-retry-interval=1s", *("-retry-join=" + seed.gossip_address for seed in seeds)]
    first = Node(lab, "first", flags=["-data-dir=" + folder(lab), *flags])
    second = Node(lab, "second", flags=["-data-dir=" + folder(lab), "-retry-join=" + first.gossip_address, *flags])
    lab.agree()
    for node in first, second:
        node.put("kv/" + node.name, "here")
        node.leave("rpc")
    for node in first, second:
        node.flags.append("-label=wrong")
        node.start()
    until(lambda: second.get("bruit/ready").json["Synced"], 90, "the end of the wait for a sync")
    until(lambda: len(second.read("agent/members")) == 2, 30, "the two have met")
    same(second.get("bruit/ready").status, 503)


@discovery()
def test_an_agent_that_is_too_small_from_its_start_stops_a_rollout(lab: Any) -> None:
    large = Node(lab)
    same(run(large, "kv put", "large", "v" * 50000)[0], 0)
    small = Node(lab, "small", flags=["-kv-memory=20kB"], join=large)
    becomes(lambda: small.get("bruit/ready").json["Synced"], True)
    ready = small.get("bruit/ready")
    same((ready.status, "raise kv_memory" in ready.json.get("Why", "")), (503, True))
    fails(run(small, "wait", "-synced", "-timeout=0s"), "raise kv_memory")
    same(run(large, "kv delete", "large")[0], 0)
    same(run(small, "wait", "-synced", "-timeout=20s")[0], 0)
    same(run(large, "kv put", "-ack=1", "large", "v" * 50000)[0], 0)
    becomes(lambda: small.get("kv/large").status, 500)
    same((small.get("bruit/ready").status, run(small, "wait", "-synced")[0]), (200, 0))


@discovery()
def test_an_agent_that_is_too_small_denies_no_service(lab: Any) -> None:
    large = Node(lab)
    large.register("web")
    small = Node(lab, "small", flags=["-kv-memory=20kB"], dns=True, join=large)
    becomes(lambda: (small.get("bruit/ready").status, small.instances("web")), (200, ["web"]))
    same(small.read("health/service/db"), [])
    large.register("db", Tags=[f"{i:0200}" for i in range(150)])
    becomes(lambda: resolve(small, DB).rcode, "SERVFAIL")
    for path in ("health/service/db", "health/service/web?tag=new", "catalog/service/db", "health/checks/db",
                 "catalog/services?filter=ServiceName==db", "catalog/node/alpha?filter=Service==db",
                 "catalog/node-services/alpha?filter=Service==db", "health/state/critical"):
        small.get(path).expect(500, "no room")
    for path in ("catalog/services", "catalog/node/alpha", "health/service/web"):
        small.get(path).expect(500, "no room")
        small.get(path + "?stale").expect(200)
    small.get("catalog/nodes?node-meta=a:b").expect(200)
    for words in (["service list"], ["service show", "web"], ["service show", "db"]):
        fails(run(small, *words), "no room")
    code, text = run(small, "service show", "-stale", "web")
    same((code, "web" in text, "may be short" in text), (0, True, True))
    same("may be short" in run(large, "service show", "-stale", "web")[1], False)
    same(resolve(small, "web.service.consul").rcode, "SERVFAIL")
    large.put("agent/service/deregister/db")
    becomes(lambda: small.get("health/service/db").status, 200)


@discovery()
def test_an_agent_that_is_too_small_denies_no_key(lab: Any) -> None:
    large, path = Node(lab), folder(lab) + "/keys"
    same(run(large, "kv put", "app/held", "x")[0], 0)
    same(run(large, "backup", path)[0], 0)
    small = Node(lab, "small", flags=["-kv-memory=20kB"], join=large)
    becomes(lambda: run(small, "kv list"), (0, "app/held\n"))
    same(small.get("kv/app/large").status, 404)
    errors = Path(folder(lab), "errors")
    with errors.open("w") as file:
        start(lab, lab.binaries["ours"], "kv", "watch", "-rpc-addr=" + small.rpc_text, stderr=file)
    same(run(large, "kv put", "-ack=1", "app/large", "v" * 50000)[0], 0)
    becomes(lambda: small.get("kv/app/large").status, 500)
    becomes(lambda: errors.read_text().count("may miss writes"), 1)
    for route in ("kv/app/?recurse", "kv/?keys", "kv/app/l?keys&stale", "bruit/key/app/large", "bruit/keys?prefix=b"):
        small.get(route).expect(500, "no room")
    fails(run(small, "kv get", "app/large"), "no room", 2)
    for words in (["kv delete", "app/large"], ["kv list"], ["kv cas", "-version=0", "app/large", "y"]):
        fails(run(small, *words), "no room")
    small.request("DELETE", "kv/app/large").expect(500, "no room")
    # What it holds is still there to be read, restored and deleted.
    fails(run(small, "kv list"), "app/held\n")
    same((run(small, "kv get", "app/held"), small.read("kv/?keys&stale")), ((0, "x"), ["app/held"]))
    small.request("DELETE", "kv/app/?recurse").expect(500, "no room")
    same(small.get("kv/app/held").status, 500)
    same((run(small, "restore", path)[0], run(small, "kv get", "app/held")), (0, (0, "x")))
    same(run(large, "kv delete", "app/large")[0], 0)
    becomes(lambda: (small.get("kv/app/large").status, run(small, "kv list")), (404, (0, "app/held\n")))


@discovery()
def test_an_agent_that_waits_for_its_name_says_so(lab: Any) -> None:
    seed = Node(lab, "seed", ["-watch=off"])
    holder = Node(lab, "beta", ["-watch=off"], join=seed)
    lab.agree()
    holder.kill()
    node = Node(lab, "beta", ["-watch=off", "-retry-join=" + seed.gossip_address])
    becomes(lambda: "name was listed at another address" in node.get("bruit/ready").json.get("Why", ""), True)
    fails(run(node, "wait", "-synced", "-timeout=0s"), "name was listed at another address")


@discovery()
def test_the_survivor_of_crashes_does_not_blame_its_network(lab: Any) -> None:
    node = Node(lab)
    others = [Node(lab, name, join=node) for name in ("beta", "gamma")]
    lab.agree()
    for other in others:
        until(lambda other=other: node.log_since(0, f"The watch link with {other.name} is up"), 30, "the link")
        other.kill()
        becomes(lambda other=other: "crashed" in run(node, "why", other.name)[1], True)
    same([finding["id"] for finding in node.get("bruit/doctor").json["findings"]], ["failed"])
    report = run(node, "doctor")[1]
    same(("it failed and has not returned" in report, "The network of this host" in report), (True, False))


@discovery()
def test_an_agent_at_a_new_address_publishes_nothing_until_it_has_its_name(lab: Any) -> None:
    seed = Node(lab, "seed")
    flags = ["-data-dir=" + folder(lab)]
    old = Node(lab, "beta", flags, config={"service": {"name": "db", "port": 1}}, join=seed)
    seen = set()

    def has_instance(node: Node, port: int) -> bool:
        seen.update((row["Node"]["Address"], row["Service"]["Port"]) for row in seed.read("health/service/db?stale"))
        return (node.address, port) in seen

    until(lambda: has_instance(old, 1), 30, "the instance")
    old.process.terminate()
    old.process.wait()
    new = Node(lab, "beta", flags, config={"service": {"name": "db", "port": 2}})
    until(lambda: has_instance(new, 2), 30, "the instance at its new address")
    same((old.address, 2) in seen, False)
