"""/v1/kv on replicated state."""
import base64

from harness import Node, becomes, cluster, discovery, folder, same
from stories import Site
from support import until


def kv_command(lab, node, verb, *words):
    code, out, err = lab.command("ours", "kv", verb, "-rpc-addr=" + node.rpc_text, *words)
    same((code, err), (0, ""))
    return out


def flags_of(node, key):
    answer = node.get("kv/" + key)
    return answer.json[0]["Flags"] if answer.status == 200 else None


@discovery()
def test_http_4_63_64_65_keys_are_those_of_the_command_line(lab):
    node = Node(lab)
    node.put("kv/a%2Fb+c%20d", "from HTTP")
    same(kv_command(lab, node, "get", "a/b+c d").strip(), "from HTTP")
    kv_command(lab, node, "put", "a/x/y", "<script>")
    raw = node.get("kv/a/x/y?raw&pretty")
    same([raw.text, *map(raw.headers.get, ("Content-Type", "X-Content-Type-Options", "Content-Security-Policy"))],
         ["<script>", "text/plain", "nosniff", "sandbox"])
    node.put("kv/a/x/z", bytes(range(256)))
    node.put("kv/ab")
    same(base64.b64decode(node.read("kv/a/x/z")[0]["Value"]), bytes(range(256)))
    same(node.read("kv/ab")[0]["Value"], None)
    same([row["Key"] for row in node.read("kv/a?recurse")], ["a/b+c d", "a/x/y", "a/x/z", "ab"])
    same(node.read("kv/a/?keys&separator=/"), ["a/b+c d", "a/x/"])
    for key in ("ab%00x", "ab%", "k" * 513, ".consul-flags/ab", "%FFbruit:s/x"):
        node.put("kv/" + key, "x", status=400)


@discovery()
def test_http_66_flags_and_sizes(lab):
    alpha, beta = cluster(lab, 2)
    for flags in (2 ** 64 - 1, 0, 42):
        same(alpha.put("kv/a?flags=%d" % flags, "x").json, True)
        becomes(lambda: flags_of(beta, "a"), flags)
    same((beta.read("kv/?keys"), beta.get("kv/a?raw").text), (["a"], "x"))
    kv_command(lab, beta, "put", "a", "another writer")
    same(flags_of(beta, "a"), 0)
    same(beta.request("DELETE", "kv/a").json, True)
    same(beta.rpc().call("kv-stat", has_answer=True)["keys"], 0)
    alpha.put("kv/large", "x" * 524288)
    alpha.put("kv/large", "y" * 524289, status=413).expect(413, "524288")
    becomes(lambda: beta.get("kv/large?raw").text, "x" * 524288)


@discovery(once=True)
def test_flags_go_with_the_value_that_the_command_line_removes(lab):
    node = Node(lab)
    for words, keys in ((("delete", "a"), 0), (("put", "a", "y"), 1)):
        node.put("kv/a?flags=7", "x")
        kv_command(lab, node, *words)
        same(node.rpc().call("kv-stat", has_answer=True)["keys"], keys)


@discovery()
def test_http_67_blocking(lab):
    alpha, beta = cluster(lab, 2)
    missing, prefix, other = map(beta.watch, ("kv/app/a", "kv/app?recurse", "kv/other"))
    alpha.put("kv/app/a", "1")
    first = missing.answer()
    same((first.json[0]["ModifyIndex"], prefix.answer().json), (first.index, first.json))
    key, names = beta.watch("kv/app/a?raw"), beta.watch("kv/app?keys")
    beta.put("kv/app/a", "1")
    assert not key.is_answered(0.2)
    alpha.put("kv/app/a", "2")
    same((key.answer().text, names.is_answered(0.2)), ("2", False))
    alpha.request("DELETE", "kv/app?recurse")
    assert names.answer().expect(404).index > names.index
    kv_command(lab, beta, "put", "-ttl=1s", "app/brief", "x")
    becomes(lambda: beta.get("kv/app?keys").status, 404)
    assert not other.is_answered()


@discovery(once=True)
def test_confirmed_writes_survive_a_crash(lab):
    node = Node(lab, flags=["-data-dir=" + folder(lab)])
    for write in [node.send("PUT", "kv/old/%d?flags=%d" % (number, number % 2), "x") for number in range(300)]:
        write.answer().expect(200)
    node.put("kv/older?flags=7", "kept")
    node.request("DELETE", "kv/old/?recurse=false").expect(200)
    same(len(node.read("kv/?keys")), 301)
    node.request("DELETE", "kv/old/?recurse").expect(200, "true")
    node.kill()
    node.start()
    same((node.read("kv/?keys"), flags_of(node, "older")), (["older"], 7))


@discovery(once=True)
def test_a_repeated_value_wins_against_an_earlier_unseen_write(lab):
    alpha, beta = Node(lab), Node(lab, "beta")
    for node, value in ((alpha, "stable"), (beta, "broken"), (alpha, "stable")):
        node.put("kv/release", value)
    same(lab.command("ours", "join", "-rpc-addr=" + beta.rpc_text, alpha.address)[0], 0)
    becomes(lambda: len(beta.read("bruit/key/release")["Entries"]), 2)
    same(beta.get("kv/release?raw").text, "stable")


@discovery({"key": {"path": "kv/lease?raw"}, "prefix": {"path": "kv/lease?keys"}})
def test_an_expiry_ends_the_wait_although_the_writer_is_dead(lab, path):
    """The survivor removes the value only 10 s after the expiry, which is later than the end of the wait."""
    alpha, beta = cluster(lab, 2)

    def renew_lease():
        kv_command(lab, alpha, "put", "-ttl=2s", "lease", "x")
        answer = beta.get(path)
        return answer.status == 200 and answer.index
    index = until(renew_lease, 30, "the value arrives")
    alpha.kill()
    beta.get("%s&index=%d&wait=8s" % (path, index)).expect(404)


@discovery(once=True)
def test_a_repeated_delete_fails_while_the_disk_does(lab):
    """The key is gone from memory after the first attempt, but a restart would bring it back."""
    status = "curl -s -o /dev/null -w '%{http_code}\\n' localhost:8500/v1/kv/"
    Site(lab, lab.binaries["ours"]).play(f"""
box& sh -c 'mkdir data && mount -t tmpfs -o size=2m none data && exec consul agent -data-dir=data -pid-file=pid'
box$ {status}a -X PUT -d b
200
box$ cat /dev/zero > "/proc/$(cat pid)/cwd/data/junk" 2> /dev/null; {status}c -X PUT -d "$(seq 9000)"
500
box$ {status}a -X DELETE; {status}a -X DELETE
500
500
box$ rm -f "/proc/$(cat pid)/cwd/data/junk"; {status}a -X DELETE
200
""")


@discovery(once=True)
def test_a_recursive_delete_is_whole_while_the_disk_fails(lab):
    """It takes several turns, and the disk refuses the first."""
    status = "curl -s -o /dev/null -w '%{http_code}\\n' localhost:8500/v1/kv/"
    Site(lab, lab.binaries["ours"]).play(f"""
box& sh -c 'mkdir data && mount -t tmpfs -o size=8m none data && exec consul agent -data-dir=data -pid-file=pid'
box$ {status}a -X PUT -d b
200
box$ curl -s -X PUT -d b 'localhost:8500/v1/kv/many/[1-300]' | grep -o true | wc -l
300
box$ cat /dev/zero > "/proc/$(cat pid)/cwd/data/junk" 2> /dev/null; true
box$ seq 80000 | {status}$$ -X PUT --data-binary @-
500
box$ {status}'many/?recurse' -X DELETE > /dev/null; {status}'many/?keys' > first
box$ cat first
404
""")


@discovery(once=True)
def test_a_recursive_delete_that_a_stop_interrupts_does_not_answer_503(lab):
    node = Node(lab, flags=["-data-dir=" + folder(lab)])
    rpc = node.agent.rpc()
    for batch in range(50):
        for number in range(100):
            rpc.send("kv-put", {"Key": f"app/{batch:02}{number:02}", "Value": b""})
        for _ in range(2 * 100):
            same(rpc.read()["Error"], "")
    rpc.call("kv-watch", {"Prefix": "app/0000"})
    same((rpc.read(), rpc.read())[1]["Gap"], True)
    delete = node.send("DELETE", "kv/app/?recurse")
    same((rpc.read(), rpc.read())[1]["Entries"], [])
    node.agent.process.terminate()
    answer = delete.answer()
    if answer.status != 200:  # the delete may have been faster than the signal
        answer.expect(500)


@discovery(once=True)
def test_a_put_whose_flags_find_no_room_gets_503_only_if_nothing_has_changed(lab):
    node = Node(lab, flags=["-kv-memory=1MiB"])
    node.put("kv/k", "old")
    for bit in range(19, -1, -1):
        for name in "ab":
            node.request("PUT", f"kv/{name}{bit}", "x" * 2 ** bit)
    node.put("kv/k?flags=42", "new", status=503)
    same(node.get("kv/k?raw").text, "old")
    node.put("kv/k?flags=42", "n", status=500).expect(500, "The value is written, but not its flags")
    same(node.get("kv/k?raw").text, "n")
    node.put("kv/a19?flags=42", "smaller")
    same(flags_of(node, "a19"), 42)


@discovery(once=True)
def test_a_huge_value_is_refused_with_an_answer(lab):
    node = Node(lab)
    rpc = node.agent.rpc()
    rpc.send("kv-put", {"Key": "huge", "Value": bytes(80 << 20)})
    assert "too large" in rpc.read()["Error"]
    node.agent.drop_rpc()


@discovery()
def test_a_full_store_names_the_flag_of_the_agent(lab):
    node = Node(lab, flags=["-kv-memory=20kB"])
    words = "the store is full at its limit of 20000 bytes: delete something, or raise -kv-memory on all agents"
    node.request("PUT", "kv/a", "x" * 30000).expect(507, words)
    service = {"Name": "db", "Tags": [f"{i:0200}" for i in range(150)]}
    node.request("PUT", "agent/service/register", service).expect(500, words)
