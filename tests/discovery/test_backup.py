"""bruit backup and restore, and the export and import of Consul's command."""
import fcntl
import json
import os
import random
import select
import struct
import subprocess
import time
import zlib

from harness import Node, discovery, folder, same
from support import Lab, Network, enter, until


def run(lab, *words, data=b""):
    done = subprocess.run([lab.binaries["ours"], *words], input=data, capture_output=True, timeout=120, check=False)
    return done.returncode, done.stdout, done.stderr.decode()


def command(lab, node, name, *words, code=0, data=b""):
    """Returns the output of a success, or the error of a failure."""
    found, out, err = run(lab, name, "-rpc-addr=" + node.rpc_text, *words, data=data)
    assert found == code, (found, out[:300], err)
    return err if code else out


def consul(lab, node, verb, *words, data=b""):
    return run(lab, "consul", "kv", verb, f"-http-addr={node.agent.rpc_address[0]}:8500", *words, data=data)


def call(node, name, **body):
    return node.agent.rpc().call(name, body or None, has_answer=True)


def put(node, key, value, **how):
    same(call(node, "kv-put", Key=key, Value=value, **how)["Error"], "")


def contents(node):
    """All values of all keys, with what a backup keeps of them."""
    found, page = {}, {"Last": False, "Entries": [{"Key": b""}]}
    while not page["Last"]:
        page = call(node, "kv-list", After=page["Entries"][-1]["Key"], Values=True)
        for entry in page["Entries"]:
            values = [entry] if entry["Count"] == 1 else call(node, "kv-get", Key=entry["Key"], All=True)["Entries"]
            found[entry["Key"]] = [(v["Value"], v["Flags"], v["Lifetime"], v["Owner"]) for v in values]
    return {key: values for key, values in found.items() if not key.startswith(b".consul-flags/")}


def expect_caveat(lab, node, clause, backup=None):
    """Each command says that the agent cannot vouch for its store, and a restore relies on no comparison."""
    if backup is None:
        put(node, b"app/key", b"good")
        code, backup, err = run(lab, "backup", "-rpc-addr=" + node.rpc_text, "-stale", "-")
        assert code == 0 and clause in err, err
    assert clause in consul(lab, node, "export", "-stale")[2]
    assert clause in command(lab, node, "restore", "-prune", "-prefix=app/", "-", code=1, data=backup)
    assert clause in command(lab, node, "restore", "-missing", "-prefix=app/", "-", code=1, data=backup)
    command(lab, node, "restore", "-missing", "-stale", "-prefix=app/", "-", data=backup)
    assert clause in run(lab, "consul", "snapshot", "save", f"-http-addr={node.agent.rpc_address[0]}:8500", "-")[2]
    for flags in ([], ["-prune", "-stale"]):
        code, out, err = run(lab, "restore", "-rpc-addr=" + node.rpc_text, "-prefix=app/", *flags, "-", data=backup)
        assert code == 0 and clause in err and b" equal." not in out and b"can know: 1 key wr" in out, (out, err)


def write_at_random(node, chance, count):
    for _ in range(count):
        key = chance.choice([b"a/", b"b/", b"\xff", b"\0"]) + bytes([chance.randrange(256)])
        value, kind = chance.randbytes(chance.choice([0, 10, 10, 3000, 3000, 100000])), chance.randrange(6)
        if kind == 0:
            node.put(f"kv/{chance.choice('ab')}/f{chance.randrange(40)}?flags={chance.getrandbits(64)}", value)
        else:
            put(node, key, value, **{1: {"Lifetime": "expires", "TTL": 3600 * 10**9}, 2: {"Lifetime": "owned"},
                                     3: {"Mode": "seen"}}.get(kind, {}))


def backup_of_many_keys(count: int, size: int) -> bytes:
    """As docs/spec/wire/backup.md says. An agent would take longer to write so many keys one by one."""
    records = [struct.pack(">BBQQHB", 2, 0, 0, 0, 9, 0) + b"k/%07d" % number + b"v" * size for number in range(count)]
    parts, checksum = [b"bruit backup\r\n\x1a\n\x01"], bytes(4)
    for body in (struct.pack(">BQ", 1, int(time.time() * 1000)), *records, struct.pack(">BQ", 3, count)):
        framed = struct.pack(">I", len(body)) + body
        checksum = struct.pack(">I", zlib.crc32(checksum + framed))
        parts.append(framed + checksum)
    return b"".join(parts)


@discovery(once=True)
def test_a_large_store_needs_no_folder_but_its_own(lab: Lab) -> None:
    """The newcomer folds a log of 48 MiB in slices, while further keys arrive."""
    first, backup = Node(lab, flags=["-data-dir=" + folder(lab)]), backup_of_many_keys(60000, 950)
    command(lab, first, "restore", "-", data=backup)
    newcomer = Node(lab, "newcomer", ["-data-dir=" + folder(lab)], join=first.agent)
    command(lab, newcomer, "wait", "-synced", "-timeout=100s")
    same(len(command(lab, newcomer, "backup", "-")), len(backup))
    for _ in range(6):  # each write folds one slice
        put(newcomer, b"late", b"1")


@discovery()
def test_a_restore_of_missing_keys_changes_no_other(lab):
    node = Node(lab)
    for key in ("a/gone", "a/grown", "a/emptied", "a/equal", "b/gone"):
        node.put(f"kv/{key}?flags=7", "saved")
    put(node, b"a/gone", b"sibling", Mode="seen")
    saved, backup = contents(node), command(lab, node, "backup", "-")
    for key in ("a/gone", "b/gone"):
        node.request("DELETE", "kv/" + key).expect(200)
    for key, value in (("a/grown", "much longer"), ("a/emptied", ""), ("a/new", "new")):
        node.put("kv/" + key, value)
    wanted = contents(node)
    assert "only one" in command(lab, node, "restore", "-missing", "-prune", "-prefix=", "-", code=1, data=backup)
    plan = json.loads(command(lab, node, "restore", "-missing", "-dry-run", "-format=json", "-", data=backup))
    same([plan[count] for count in ("add", "replace", "equal", "kept")], [2, 0, 1, 2])
    for flags, key in ((["-prefix=a/"], b"a/gone"), ([], b"b/gone")):
        assert b"1 key written" in command(lab, node, "restore", "-missing", *flags, "-", data=backup)
        wanted[key] = saved[key]
        same(contents(node), wanted)


@discovery()
def test_a_restore_of_missing_keys_leaves_a_key_that_is_written_meanwhile(lab):
    node, path = Node(lab), os.path.join(folder(lab), "keys")
    for i in range(20):
        put(node, b"%02d" % i, bytes(300_000))
    command(lab, node, "backup", path)
    node.request("DELETE", "kv/?recurse").expect(200)
    with subprocess.Popen([lab.binaries["ours"], "restore", "-missing", "-rpc-addr=" + node.rpc_text, path],
                          stdout=subprocess.DEVNULL) as restore:
        while restore.poll() is None and not call(node, "kv-list", Limit=1)["Entries"]:
            pass
        put(node, b"19", b"new")
    same((restore.returncode, [value[0] for value in contents(node)[b"19"]]), (0, [b"new"]))


@discovery()
def test_a_restore_counts_the_keys_that_it_does_not_name(lab):
    node, path = Node(lab), os.path.join(folder(lab), "keys")
    for i in range(35):
        node.put(f"kv/{i:02}", "saved")
    command(lab, node, "backup", path)
    for i in range(25):
        node.request("DELETE", f"kv/{i:02}").expect(200)
    for i in range(25, 35):
        node.put(f"kv/{i:02}", "later")
    assert b" more" not in command(lab, node, "restore", "-dry-run", path)
    same(json.loads(command(lab, node, "restore", "-dry-run", "-format=json", path))["changes"],
         [{"change": "add" if i < 25 else "replace", "key": f"{i:02}"} for i in range(35)])
    lines = command(lab, node, "restore", path).decode().splitlines()
    same([line for line in lines if " more" in line], ["... and 15 more to add; -dry-run lists all."])
    for prefix, is_missing in (("0", False), ("zz/", True)):
        code, _, err = run(lab, "restore", "-rpc-addr=" + node.rpc_text, "-prune", "-prefix=" + prefix, path)
        same((code, "no key that begins with" in err), (0, is_missing))


# RPC has always accepted keys below the prefix of the flags. Only the records of flags are not saved as keys.
@discovery()
def test_a_key_among_the_flags_is_saved(lab):
    node, mine = Node(lab), {b".consul-flags/mine": b"hi", b".consul-flags/near": b"1 2 3 4", b".consul-flags/": b""}
    node.put("kv/flagged?flags=7", "v")
    for key, value in mine.items():
        put(node, key, value)
    backup = command(lab, node, "backup", "-")
    for key in mine:
        call(node, "kv-delete", Key=key)
    put(node, b".consul-flags/later", b"x")
    assert b"3 keys written, 1 deleted" in command(lab, node, "restore", "-prune", "-prefix=", "-", data=backup)
    for key, value in mine.items():
        same(call(node, "kv-get", Key=key, All=True)["Entries"][0]["Value"], value)
    same(contents(node)[b"flagged"][0][1], 7)


# Two stores are written at random, with every kind of key and value. A restore merges, and with -prune makes equal.
@discovery()
def test_a_restore_merges_or_makes_a_prefix_equal(lab):
    chance, path = random.Random(os.environ.get("BRUIT_TEST_SEED", "1")), os.path.join(folder(lab), "keys")
    node = Node(lab)
    write_at_random(node, chance, 500)
    saved = contents(node)
    command(lab, node, "backup", path)
    same(os.stat(path).st_mode & 0o777, 0o600)
    assert f"0 to replace and 0 to delete; {len(saved)} are equal" in command(lab, node, "restore", path).decode()
    write_at_random(node, chance, 300)
    for key in chance.sample(sorted(saved), 50):
        call(node, "kv-delete", Key=key)
    later = contents(node)
    assert b"delete   " in command(lab, node, "restore", "-dry-run", "-prune", "-prefix=", path)
    assert "needs -prefix" in command(lab, node, "restore", "-prune", path, code=1)
    assert contents(node) == later
    command(lab, node, "restore", "-prune", "-prefix=a/", path)
    later = {key: values for store, inside in ((saved, True), (later, False))
             for key, values in store.items() if key.startswith(b"a/") == inside}
    assert contents(node) == later
    command(lab, node, "restore", path)
    assert contents(node) == later | saved
    with open(path, "rb") as file:
        command(lab, node, "restore", "-prune", "-prefix=", "-", data=file.read())
    assert contents(node) == saved


@discovery()
def test_a_restore_revives_nothing_that_has_ended(lab):
    node, other = Node(lab), Node(lab, name="other")
    put(node, b"hour", b"1", Lifetime="expires", TTL=3600 * 10**9)
    put(node, b"owned", b"2", Lifetime="owned")
    put(node, b"second", b"3", Lifetime="expires", TTL=10**9)
    backup = command(lab, node, "backup", "-")
    until(lambda: b"second" not in contents(node), 10, "the value expires")
    told = command(lab, other, "restore", "-", data=backup)
    assert b"1 value that has expired, and 1 whose owner is not alive" in told
    same(list(contents(other)), [b"hour"])
    assert 3500 * 10**9 < call(other, "kv-get", Key=b"hour")["Entries"][0]["TTL"] < 3599.5 * 10**9


@discovery()
def test_a_damaged_backup_changes_nothing(lab):
    chance = random.Random(os.environ.get("BRUIT_TEST_SEED", "1"))
    node, other = Node(lab), Node(lab, name="other")
    for i in range(600):
        put(node, b"%03d" % i, b"v")
    put(other, b"mine", b"stays")
    whole = command(lab, node, "backup", "-")
    places = [*range(0, 40, 3), *chance.sample(range(len(whole)), 15), len(whole) - 17, len(whole) - 1]
    for data in [whole + b"\0", whole[:34] + whole[67:], *(whole[:at] for at in places),
                 *(whole[:at] + bytes([whole[at] ^ 4]) + whole[at + 1:] for at in places)]:
        assert "Nothing was changed" in command(lab, other, "restore", "-prune", "-prefix=", "-", code=1, data=data)
    same(list(contents(other)), [b"mine"])


@discovery(once=True)
def test_flags_survive_many_deletes_and_restores_while_an_owner_is_away(lab):
    """Such a restore adds to the records of flags, of which a key has at most 64."""
    source, node = Node(lab), Node(lab, name="target")
    put(source, b"away", b"1", Lifetime="owned")
    source.put("kv/flagged?flags=7", "v")
    backup = command(lab, source, "backup", "-")
    Node(lab, name="peer", join=node.agent)
    until(lambda: call(node, "kv-stat")["peers"] == 1 and call(node, "readiness")["Synced"], 40, "it has a peer")
    for _ in range(66):
        command(lab, node, "restore", "-", data=backup)
        same(node.read("kv/flagged")[0]["Flags"], 7)
        call(node, "kv-delete", Key=b"flagged")


@discovery()
def test_an_agent_that_lacks_keys_replaces_no_backup(lab):
    path, node = os.path.join(folder(lab), "keys"), Node(lab)
    put(node, b"large", b"v" * 50000)
    command(lab, node, "backup", path)
    before = os.stat(path)
    small = Node(lab, name="small", flags=["-kv-memory=20kB"], join=node.agent)
    until(lambda: call(small, "kv-stat")["complete"] == "no" and call(small, "readiness")["Synced"], 40, "it is full")
    assert "incomplete" in command(lab, small, "backup", path, code=1)
    code, _, err = consul(lab, small, "export")
    assert code == 1 and "incomplete" in err, err
    early = Node(lab, name="early", flags=[f"-retry-join={node.agent.rpc_address[0]}:1"])
    assert "not synced" in command(lab, early, "backup", path, code=1)
    assert "remove the file first" in command(lab, Node(lab, name="empty"), "backup", path, code=1)
    database = os.path.join(folder(lab), "state.db")
    for content in (b"SQLite format 3\0", b"bruit"):
        with open(database, "wb") as file:
            file.write(content)
        assert "is no backup" in command(lab, node, "backup", database, code=1)
        same(os.stat(database).st_size, len(content))
    os.truncate(database, 0)
    command(lab, node, "backup", database)
    same((os.stat(path).st_ino, os.listdir(os.path.dirname(path))), (before.st_ino, ["keys"]))


# The backup is longer than its pipe holds, so it stands still while the agent ends.
@discovery()
def test_a_backup_says_that_its_agent_has_stopped(lab):
    node = Node(lab)
    put(node, b"large", bytes(200000))
    with subprocess.Popen([lab.binaries["ours"], "backup", "-rpc-addr=" + node.rpc_text, "-"], stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE) as backup:
        backup.stdout.read(1)
        node.agent.kill()
        assert b"No backup was made: the agent has stopped" in backup.communicate(timeout=120)[1]


# The agent has no room for the write that is to be undone, so its own copy still equals the backup.
@discovery()
def test_a_restore_at_a_full_agent_undoes_what_it_has_refused(lab):
    node = Node(lab)
    put(node, b"app/key", b"good")
    small = Node(lab, name="small", flags=["-kv-memory=20kB"], join=node.agent)
    until(lambda: call(small, "readiness")["Synced"] and call(node, "kv-stat")["peers"] == 1, 40, "both hold keys")
    code, backup, err = run(lab, "backup", "-rpc-addr=" + node.rpc_text, "-")
    same((code, err), (0, ""))  # although the cluster has just formed
    put(node, b"app/key", b"bad" * 20000, Ack=1)
    until(lambda: call(small, "kv-stat")["complete"] == "no", 40, "it is full")
    until(lambda: "full_member" in call(node, "kv-stat"), 40, "the other knows")
    put(node, b"large", b"x" * 30000, Ack=1)
    large = command(lab, node, "backup", "-")
    call(node, "kv-delete", Key=b"large")
    assert "small refuses writes" in run(lab, "restore", "-ack=1", "-rpc-addr=" + node.rpc_text, "-", data=large)[2]
    expect_caveat(lab, small, "incomplete", backup)
    until(lambda: contents(node)[b"app/key"][0][0] == b"good", 40, "the restored value wins")


# The plan is longer than its pipe holds, so the restore stands still between its comparison and its writes.
@discovery()
def test_a_prune_fails_if_keys_change_behind_its_back(lab):
    node, other, path = Node(lab), Node(lab, name="other"), os.path.join(folder(lab), "keys")
    put(node, b"app/key", b"good")
    command(lab, node, "backup", path)
    for number in range(10):
        put(node, b"\xff" * 200 + b"%d" % number, b"junk")
    reader, writer = os.pipe()
    fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, 4096)
    with subprocess.Popen([lab.binaries["ours"], "restore", "-rpc-addr=" + node.rpc_text, "-prune", "-prefix=", path],
                          stdout=writer, stderr=subprocess.PIPE) as restore, open(reader, "rb") as output:
        os.close(writer)
        assert select.select([output], [], [], 40)[0]
        command(lab, other, "join", node.agent.gossip_address)
        until(lambda: b"app/key" in contents(other), 40, "both have the key")
        call(other, "kv-delete", Key=b"app/key")
        until(lambda: b"app/key" not in contents(node), 40, "the delete arrives")
        output.read()
        assert b"1 key differs from the backup again" in restore.stderr.read()
    same(restore.returncode, 1)


# A restore leaves out the value of a failed owner, and must not take that for a key which the backup lacks.
@discovery(long=True)
def test_a_prune_spares_the_keys_of_a_failed_owner(lab):
    node = Node(lab, config={"cut_off_timeout": "2s"})
    owner, third = (Node(lab, name=name, join=node.agent) for name in ("owner", "third"))
    put(owner, b"owned", b"1", Lifetime="owned")
    put(node, b"shared", b"mine")
    put(owner, b"shared", b"theirs", Lifetime="owned", Mode="seen")
    until(lambda: len(contents(node)) == 2 and len(contents(node)[b"shared"]) == 2, 40, "the keys arrive")
    backup = command(lab, node, "backup", "-")
    owner.agent.pause()
    until(lambda: node.agent.members()[owner.agent.name].status == "failed", 60, "the owner fails")
    assert b"0 keys written, 0 deleted" in command(lab, node, "restore", "-prune", "-prefix=", "-", data=backup)
    put(node, b"shared", b"later", Mode="seen")
    assert b"1 key written, 0 deleted" in command(lab, node, "restore", "-prune", "-prefix=", "-", data=backup)
    same([value[0] for value in contents(node)[b"shared"]], [b"mine", b"theirs"])
    third.agent.pause()
    until(lambda: call(node, "readiness")["CutOff"], 60, "the agent is cut off")
    assert "cut off" in command(lab, node, "restore", "-prune", "-prefix=", "-", code=1, data=backup)
    until(lambda: not call(node, "readiness")["CutOff"], 60, "cut_off_timeout has passed")
    code, _, err = run(lab, "backup", "-rpc-addr=" + node.rpc_text, "-")
    assert code == 0 and "cut off" not in err, err
    third.agent.resume()
    owner.agent.resume()


# A key that is equal here may be on no other member.
@discovery()
def test_a_restore_with_ack_confirms_every_key(lab):
    node = Node(lab)
    put(node, b"key", b"value")
    backup = command(lab, node, "backup", "-")
    assert "Nothing was changed: -ack is 2" in command(lab, node, "restore", "-ack=2", "-", code=1, data=backup)
    other = Node(lab, name="other", join=node.agent)
    until(lambda: call(node, "kv-stat")["peers"] == 1, 40, "both hold keys")
    assert b"1 key written" in command(lab, node, "restore", "-ack=2", "-", data=backup)
    same(call(other, "kv-get", Key=b"key")["Entries"][0]["Counter"], 2)


@discovery()
def test_a_restore_that_waits_for_a_member_keeps_the_flags(lab):
    node = Node(lab)
    other = Node(lab, name="other", join=node.agent)
    until(lambda: call(node, "kv-stat")["peers"] == 1, 40, "both hold keys")
    node.put("kv/key?flags=7", "v")
    path, saved = os.path.join(folder(lab), "keys"), contents(node)
    command(lab, node, "backup", path)
    other.pause()
    with subprocess.Popen([lab.binaries["ours"], "restore", "-rpc-addr=" + node.rpc_text, "-ack=2", path],
                          stdout=subprocess.DEVNULL) as restore:
        try:
            until(lambda: call(node, "kv-get", Key=b"key")["Entries"][0]["Counter"] > 1, 20, "the key is rewritten")
            same(contents(node), saved)
        finally:
            other.resume()
        same(restore.wait(), 0)
    same(contents(other), saved)


@discovery()
def test_flags_take_the_same_room_whoever_writes_them(lab):
    source, busy = Node(lab), Node(lab, name="busy")
    source.put("kv/key?flags=7", "v")
    for _ in range(10):
        put(busy, b"key", b"old")
    command(lab, busy, "restore", "-", data=command(lab, source, "backup", "-"))
    same(contents(busy), contents(source))
    same(call(busy, "kv-stat")["bytes"], call(source, "kv-stat")["bytes"])


# An agent hides the keys of an owner 30 s after its failure.
@discovery(long=True)
def test_hidden_keys_are_counted_by_a_backup_and_can_be_deleted(lab):
    node = Node(lab)
    owner, _ = (Node(lab, name=name, join=node.agent) for name in ("owner", "third"))
    put(node, b"stays", b"0")
    backup = command(lab, node, "backup", "-")
    until(lambda: contents(owner), 40, "the owner has the key")
    for key in (b"one", b"tree/a", b"tree/b", b"stays"):
        put(owner, key, b"1", Lifetime="owned")
    until(lambda: contents(node) == contents(owner), 40, "the keys arrive")
    owner.agent.pause()
    until(lambda: not contents(node), 90, "the keys are hidden")
    assert "hidden while their owner is away: 4" in run(lab, "backup", "-rpc-addr=" + node.rpc_text, "-")[2]
    assert "hidden while their owner is away: 4" in consul(lab, node, "export", "-stale")[2]
    same(consul(lab, node, "delete", "one")[0], 0)
    same(consul(lab, node, "delete", "-recurse", "tree/")[0], 0)
    same(call(node, "kv-stat")["keys"], 1)
    command(lab, node, "restore", "-", data=backup)
    owner.agent.resume()
    until(lambda: list(contents(node)) == list(contents(owner)) == [b"stays"], 60, "only one key is back")
    until(lambda: [value[0] for value in contents(node)[b"stays"]] == [b"0", b"1"], 60, "the restore has spared it")


# An agent hides the keys of an owner 30 s after its failure, and shows them as soon as it is back.
@discovery(long=True)
def test_a_prune_deletes_the_formerly_hidden_keys_of_an_owner_that_is_back(lab):
    node = Node(lab)
    owner = Node(lab, name="owner", flags=["-data-dir=" + folder(lab)], join=node.agent)
    Node(lab, name="third", join=node.agent)
    put(node, b"app/keep", b"0")
    backup = command(lab, node, "backup", "-")
    until(lambda: contents(owner), 40, "the owner has the key")
    put(owner, b"app/wrong", b"1", Lifetime="owned", Ack=3)
    owner.process.terminate()
    owner.process.wait()
    until(lambda: call(node, "kv-stat").get("hidden"), 90, "the key is hidden")
    owner.start()
    until(lambda: node.members()["owner"].status == "alive", 40, "the owner is back")
    assert b"1 deleted" in command(lab, node, "restore", "-prune", "-prefix=app/", "-", data=backup)
    until(lambda: list(contents(owner)) == [b"app/keep"], 40, "the owner has lost the key too")


# An agent waits 30 s for its seeds.
@discovery(long=True)
def test_an_agent_that_gave_up_on_its_seeds_needs_stale(lab):
    node = Node(lab, flags=["-start-empty", f"-retry-join={Node(lab, name='seed').agent.rpc_address[0]}:1"])
    put(node, b"only", b"here", Ack=1)
    until(lambda: call(node, "readiness")["Synced"], 60, "it gives up")
    assert "-stale" in command(lab, node, "backup", "-", code=1)
    assert "-stale" in consul(lab, node, "export")[2]
    assert b"only" in command(lab, node, "backup", "-stale", "-")
    assert b"only" in consul(lab, node, "export", "-stale")[1]
    expect_caveat(lab, node, "has not been synced")
    assert node.log_since(0, "answers from what it has") and not node.log_since(0, "Synced: reads")


@discovery(long=True)
def test_an_agent_that_fetches_late_says_so(lab):
    network = Network()
    seed = Node(lab, "seed", address=network.add_address(1, 1), namespace=network.sides[0], client_address="127.0.0.1")
    for number in range(40):
        put(seed, b"%d" % number, os.urandom(60000))
    network.cut()
    late = Node(lab, "late", [f"-retry-join={seed.agent.gossip_address}", "-retry-interval=1s", "-start-empty"],
                address=network.add_address(2, 2), namespace=network.sides[1], client_address="127.0.0.2")
    until(lambda: call(late, "readiness")["Synced"], 60, "it gives up")
    subprocess.run("tc qdisc add dev net root tbf rate 1mbit burst 32kb latency 50ms".split(), check=True,
                   preexec_fn=lambda: enter(network.sides[0]))
    network.heal()
    until(lambda: call(late, "kv-stat")["keys"] > 0, 60, "it begins to fetch")

    def ask(name, *words):
        return subprocess.run([lab.binaries["ours"], name, "-rpc-addr=" + late.rpc_text, *words], capture_output=True,
                              timeout=120, check=False, preexec_fn=lambda: enter(network.sides[1]))
    # If a ping of the seed overtakes the answer to its join, the agent has proof of a cluster, and is unsynced again.
    if call(late, "readiness")["Synced"]:
        assert b"may lack writes" in ask("backup", "-stale", "-").stderr
        assert b"store-behind" in ask("doctor", "-format=json").stdout
    else:
        assert b"is not synced" in ask("backup", "-stale", "-").stderr
    same(ask("wait", "-synced", "-timeout=100s").returncode, 0)
    same(call(late, "kv-stat")["keys"], 40)


@discovery()
def test_an_export_has_every_key_or_fails(lab):
    node, other = Node(lab), Node(lab, name="other")
    odd = ["/app/config", "a//b", "a/../c", "a/", "é &+?#%\U0001f600", "\ufffd"]
    for key in [*odd, *(f"big/{i} &+" for i in range(30))]:
        put(node, key.encode(), os.urandom(450000 if key.startswith("big") else 5))
    node.put(f"kv/flagged?flags={2**64 - 1}", "x")
    code, text, err = consul(lab, node, "export")
    same((code, err, len(json.loads(text))), (0, "", 37))
    assert consul(lab, node, "export")[1] == text
    small = json.dumps([e for e in json.loads(text) if not e["key"].startswith("big")], ensure_ascii=False)
    same(consul(lab, other, "import", "-", data=small.encode("utf-16"))[::2], (0, ""))
    same(contents(other), {key: values for key, values in contents(node).items() if not key.startswith(b"big")})
    for key in (b"z\xe9", b"z\0"):
        put(node, key, b"v")
        code, text, err = consul(lab, node, "export", "z")
        assert code == 1 and "bruit backup" in err and not text.endswith(b"]\n"), err
        call(node, "kv-delete", Key=key)


@discovery()
def test_a_nearly_full_store_takes_its_own_backup(lab):
    """The keys that must grow come first in the file, and fit only when the later ones have shrunk."""
    node, path = Node(lab, flags=["-kv-memory=2MiB"]), os.path.join(folder(lab), "keys")
    for small, large in ((b"b", b"a"), (b"a", b"b")):
        for prefix, size in ((small, 1), (large, 500000)):
            for number in range(4):
                put(node, prefix + b"%d" % number, bytes(size))
        if large == b"a":
            saved = contents(node)
            command(lab, node, "backup", path)
    assert b"8 keys written" in command(lab, node, "restore", path)
    same(contents(node), saved)


@discovery()
def test_a_restore_that_is_one_byte_too_large_changes_nothing(lab):
    large, small = Node(lab), Node(lab, name="small", flags=["-kv-memory=100kB"])
    limit = call(small, "kv-stat")["bytes_max"]
    put(large, b"a", bytes(999))
    put(large, b"b", bytes(limit - 1001))
    backup = command(lab, large, "backup", "-")
    put(small, b"b", bytes(50000))
    put(small, b"c", b"")
    before = contents(small)
    for flags in ([], ["-dry-run"]):
        assert f"at least {limit + 1} bytes" in command(lab, small, "restore", *flags, "-", code=1, data=backup)
    same(contents(small), before)
    for flags in (["-prefix=b", "-dry-run"], ["-missing"], ["-prune", "-prefix="], []):
        command(lab, small, "restore", *flags, "-", data=backup)
    same(contents(small), contents(large))


@discovery()
def test_a_snapshot_with_too_many_keys_changes_nothing(lab):
    """Flags take a key of their own, and so does a service beyond the share of services."""
    large, small = Node(lab), Node(lab, name="small", flags=["-kv-memory=4KiB"])
    for number in range(call(small, "kv-stat")["keys_max"] // 2):
        put(large, b"%d" % number, b"", Flags=1)
    backup = command(lab, large, "backup", "-")
    command(lab, small, "restore", "-dry-run", "-", data=backup)
    for number in range(5):
        small.put("agent/service/register", {"Name": "web", "ID": str(number)})
    until(lambda: len(small.instances("web")) == 5, 40, "the services are stored")
    assert "keys, and this agent's limit" in small.request("PUT", "snapshot", backup).text
    same(contents(small), {})


@discovery(once=True)
def test_a_backup_does_not_replace_a_link_that_leads_nowhere(lab):
    node, link = Node(lab), folder(lab) + "/latest"
    os.makedirs(os.path.dirname(link), exist_ok=True)
    os.symlink("unmounted/state.backup", link)
    assert "cannot be written" in command(lab, node, "backup", link, code=1)
    assert os.path.islink(link)
