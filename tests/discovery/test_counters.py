"""Counters among real agents, in the commands, RPC and HTTP (docs/spec/counters.md)."""
import json
from typing import Any

from harness import Node, becomes, cluster, discovery, folder, same
from rig import msgpack
from test_marks import start_released
from test_plain_writes import REMEDIES, fails, run
from test_tokens import Guarded, error_of, login

HOUR = 3600 * 10**9


def says(lab: Any, node: Node, words: str) -> str:
    code, text = run(lab, node, words)
    assert code == 0, text
    return text


def count_at(node: Node, name: str) -> int:
    return int(node.read("bruit/counter/" + name)["Count"])


@discovery()
def test_each_interface_adds_reads_lists_and_resets(lab: Any) -> None:
    alpha, beta = cluster(lab, 2)
    same(says(lab, alpha, "counter get views/home"), "0\n")
    same(says(lab, alpha, "counter add -ttl=1h views/home"), "1\n")
    same(says(lab, beta, "counter add -ttl=9h views/home -8"), "-7\n")  # each add has waited for the other agent
    answer = alpha.request("POST", "bruit/counter/views/home?ttl=9h&amount=-300").expect(200).json
    same((answer["Count"], answer["Held"], HOUR - 120 * 10**9 < answer["TTL"] < HOUR + 10**9), (-307, 2, True))
    largest = {"Name": "views/a|b", "Amount": 2**63 - 1, "TTL": HOUR}
    same(beta.rpc().call("counter-add", largest, True)["Count"], 2**63 - 1)
    same([line.split()[:2] for line in says(lab, alpha, "counter list views/").splitlines()[1:]],
         [["views/a|b", str(2**63 - 1)], ["views/home", "-307"]])
    shown = json.loads(says(lab, beta, "counter get -format=json views/home"))
    same((shown["count"], shown["entries"]), (-307, 2))
    page = alpha.read("bruit/counters?limit=1&after=views/a")
    same(([each["Name"] for each in page["Counters"]], page["Last"]), (["views/a|b"], False))
    same(says(lab, alpha, "counter reset views/home"), "views/home is reset\n")
    same(count_at(beta, "views/home"), 0)
    beta.request("DELETE", "bruit/counter/?name=views/a|b").expect(200)
    same(count_at(alpha, "views/a|b"), 0)
    assert "is no counter" in says(lab, alpha, "counter reset other")
    says(lab, alpha, "counter add -ttl=200ms brief")
    becomes(lambda: says(lab, beta, "counter list brief"), "")


@discovery()
def test_mistakes_change_nothing_and_say_what_to_do(lab: Any) -> None:
    alpha = Node(lab)
    fails(run(lab, alpha, "counter add n"), "-ttl=1h")
    fails(run(lab, alpha, "counter add -ttl=1h n 1.5"), "whole number")
    fails(run(lab, alpha, "counter add -ttl=1h n 9223372036854775808"), "whole number")
    fails(run(lab, alpha, "counter add -ttl=90000h n"), "5 years")
    fails(run(lab, alpha, "counter add -ttl=1h -ack=0 n"), "-ack=1")
    fails(run(lab, alpha, "counter get " + "n" * 401), "400 bytes")
    for query, words in [("", "TTL"), ("?ttl=1h&amount=x", "whole number"), ("?ttl=1h&ack=65", "64 members"),
                         ("?ttl=1h&timeout=x", "duration"), ("?ttl=1h&n=1", "parameter")]:
        alpha.request("POST", "bruit/counter/n" + query).expect(400, words)
    alpha.request("PUT", "bruit/counter/n?ttl=1h").expect(405)
    alpha.request("POST", "bruit/counter/n?ttl=1h", headers={"Origin": "http://example.org"}).expect(403)
    same(alpha.read("bruit/counters"), {"Counters": [], "Last": True})


@discovery()
def test_adds_outlast_a_crash_and_a_list_has_many_pages(lab: Any) -> None:
    alpha = Node(lab)
    flags = ["-data-dir=" + folder(lab)]
    beta = Node(lab, "beta", flags=flags, join=alpha)
    lab.meet()
    count, rpc = 3000, beta.rpc()
    rpc.socket.sendall(b"".join(msgpack.pack({"Command": "counter-add", "Seq": 100 + number}) +
                                msgpack.pack({"Name": f"c{number % 1500}", "Amount": 1, "TTL": HOUR})
                                for number in range(count)))
    same({rpc.read()["Error"] for _ in range(2 * count)}, {""})
    beta.kill()
    beta = Node(lab, "beta", flags=flags, address=beta.address, join=alpha)
    same(says(lab, beta, "counter add -ttl=1h -timeout=60s c0"), "3\n")
    same([each["count"] for each in json.loads(says(lab, alpha, "counter list -format=json"))["counters"]],
         [3] + [2] * 1499)


@discovery()
def test_an_add_waits_as_a_write_does_and_a_read_for_the_sync(lab: Any) -> None:
    seed = Node(lab, "seed", flags=["-watch=off", "-profile=wan"])
    says(lab, seed, "counter add -ttl=1h n 10")
    seed.pause()
    node = Node(lab, flags=["-watch=off", "-profile=wan", "-retry-join=" + seed.gossip_address])
    for words in "counter add -ttl=1h -timeout=100ms n", "counter reset -timeout=100ms n":
        fails(run(lab, node, words), "nothing was written")
    node.request("POST", "bruit/counter/n?ttl=1h&timeout=100ms").expect(503, "nothing was written")
    fails(run(lab, node, "counter get n"), "has not got the state")
    add, read = node.send("POST", "bruit/counter/n?ttl=1h&timeout=60s"), node.rpc()
    read.send("counter-add", {"Name": "m", "Amount": 1, "TTL": HOUR, "Timeout": 60 * 10**9})
    node.read("status/leader")  # the agent has taken both when it answers a later request
    seed.resume()
    same((add.answer().json["Count"], read.read()["Error"], read.read()["Count"]), (11, "", 1))
    seed.pause()
    fails(run(lab, node, "counter add -ttl=1h -timeout=100ms n"), "do not repeat", *REMEDIES)
    node.request("POST", "bruit/counter/n?ttl=1h&timeout=100ms").expect(500, "The counter has changed")
    same(says(lab, node, "counter add -ttl=1h -ack=1 n"), "14\n")


@discovery()
def test_keys_the_history_and_backups_have_no_counters(lab: Any) -> None:
    alpha = Node(lab, flags=["-data-dir=" + folder(lab)])
    backup = folder(lab) + "/backup"
    alpha.put("kv/views", "a key")
    watch = alpha.watch("kv/?recurse")
    says(lab, alpha, "counter add -ttl=1h views 5")
    says(lab, alpha, f"backup {backup}")
    says(lab, alpha, "counter reset views")
    says(lab, alpha, "counter add -ttl=1h views 2")
    same(watch.is_answered(0.1), False)
    same(says(lab, alpha, "kv list") + says(lab, alpha, "kv list .consul-flags/.consul-flags/"), "views\n")
    same([entry["Key"] for entry in alpha.read("bruit/keys")["Entries"]], ["views"])
    stat = alpha.read("bruit/store")
    same((stat["keys"], stat["counter_keys"]), (1, 2))
    history = json.dumps(alpha.read("bruit/history"))
    assert "views" in history and "counter" not in history and "live/" not in history, history
    says(lab, alpha, "kv delete -recurse .consul-flags/")
    says(lab, alpha, f"restore -prune -prefix= {backup}")
    same(count_at(alpha, "views"), 2)


@discovery()
def test_counters_above_their_share_fail_and_keys_do_not(lab: Any) -> None:
    alpha = Node(lab, flags=["-kv-memory=64kB"])
    errors = [error_of(alpha.rpc(), "counter-add", {"Name": f"{n:036}", "TTL": HOUR}, True) for n in range(200)]
    assert 150 <= errors.count("") <= 165 and "kv_memory" in errors[-1], errors
    alpha.request("POST", "bruit/counter/more?ttl=1h").expect(503, "quarter of the store")
    alpha.put("kv/large", "x" * 45000)


@discovery()
def test_the_scopes_of_keys_cover_counters(lab: Any) -> None:
    node = Guarded(lab)
    node.ask("te4m", "POST", "bruit/counter/app/web/n?ttl=1h").expect(200)
    node.ask("te4m", "GET", "bruit/counters?prefix=app/web/").expect(200, "app/web/n")
    node.ask("te4m", "GET", "bruit/counter/config/n").expect(200)
    for method, path in [("POST", "counter/config/n?ttl=1h"), ("DELETE", "counter/?name=config/n"),
                         ("GET", "counter/app/other"), ("GET", "counters?prefix=app/")]:
        node.ask("te4m", method, "bruit/" + path).expect(403)
    rpc = login(node, "te4m")
    same(error_of(rpc, "counter-reset", {"Name": "app/web/n"}, True), "")
    for command in "counter-add", "counter-reset", "counter-get", "counter-list":
        assert error_of(rpc, command, {"Name": "app/", "Prefix": "app/", "TTL": HOUR}).startswith("Permission denied")


@discovery()
def test_a_member_of_the_last_release_carries_counters(lab: Any) -> None:
    alpha = Node(lab)
    old = start_released(lab, "old", alpha)
    lab.meet()
    says(lab, alpha, "counter add -ttl=1h -ack=2 n 7")
    says(lab, alpha, "counter reset -ack=2 n")
    says(lab, alpha, "counter add -ttl=1h -ack=2 n 5")
    fails(run(lab, old, "counter get n"), "older bruit")
    same(len(old.read("bruit/keys")["Entries"]), 2)
    same(says(lab, old, "kv list"), "")
    alpha.kill()
    beta = Node(lab, "beta", join=old)
    same(count_at(beta, "n"), 5)
