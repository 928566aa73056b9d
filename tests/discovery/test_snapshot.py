"""`consul snapshot` and /v1/snapshot."""
import gzip
import http.client
import json
import os
import pathlib
import signal
import socket
from typing import Any

from harness import SECONDS, Node, becomes, discovery, folder, same, write_file
from stories import Site, real_consul


def snapshot(lab: Any, node: Any, verb: str, *words: Any, code: int = 0) -> str:
    address = [] if verb == "inspect" else ["-http-addr=" + node.url]
    found, out, err = lab.command("ours", "consul", "snapshot", verb, *address, *map(str, words))
    assert found == code, (found, out, err)
    return str(out + err)


def connect(node: Any) -> http.client.HTTPConnection:
    connection = http.client.HTTPConnection(*node.http_address, timeout=SECONDS)
    connection.connect()
    connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 17)
    return connection


def ask(node: Any, method: str, body: Any = None) -> http.client.HTTPResponse:
    connection = connect(node)
    connection.request(method, "/v1/snapshot", body, {"X-Consul-Token": "reader" if method == "GET" else "admin"})
    return connection.getresponse()


def children(node: Any) -> list[int]:
    found = []
    for path in pathlib.Path("/proc").glob("[0-9]*/status"):
        try:
            found += [int(path.parent.name)] * (f"PPid:\t{node.process.pid}\n" in path.read_text())
        except OSError:
            continue
    return found


def is_broken(answer: http.client.HTTPResponse) -> bool:
    try:
        answer.read()
    except (http.client.IncompleteRead, ConnectionError):
        return True
    return False


@discovery()
def test_a_snapshot_is_a_backup_and_its_restore_turns_the_keys_back(lab: Any) -> None:
    node, path = Node(lab), pathlib.Path(folder(lab), "a.snap")
    node.put("kv/gone?flags=7", "a")
    node.put("kv/changed", "a")
    index = snapshot(lab, node, "save", path).removeprefix("Saved and verified snapshot to index ")
    assert f"\nIndex        {index}" in snapshot(lab, node, "inspect", path)
    same(json.loads(snapshot(lab, node, "inspect", "-format=json", path))["Keys"], 2)
    assert "2 are equal" in lab.command("ours", "restore", "-rpc-addr=" + node.rpc_text, str(path))[1]
    node.request("DELETE", "kv/gone").expect(200)
    node.put("kv/changed", "b")
    node.put("kv/later", "b")
    whole = path.read_bytes()
    for content, advice in ((whole[:-1], "cut short"), (b"", "no file of"), (gzip.compress(b"meta.json"), "kv export")):
        path.write_bytes(content)
        answer = ask(node, "PUT", content)
        same(answer.status, 500)
        for text in (answer.read().decode(), *(snapshot(lab, node, v, path, code=1) for v in ("restore", "inspect"))):
            assert advice in text, text
    same(node.read("kv/?keys"), ["changed", "later"])
    path.write_bytes(whole)
    assert snapshot(lab, node, "restore", path).startswith("Restored snapshot\n")
    same([(row["Key"], row["Value"], row["Flags"]) for row in node.read("kv/?recurse")],
         [("changed", "YQ==", 0), ("gone", "YQ==", 7)])


@discovery()
def test_a_snapshot_keeps_the_file_of_consul_and_the_last_one_with_keys(lab: Any) -> None:
    node, path = Node(lab), pathlib.Path(folder(lab), "a.snap")
    earlier = [gzip.compress(b"meta.json")]
    path.write_bytes(earlier[0])
    node.put("kv/a", "a")
    assert "kept as" in snapshot(lab, node, "save", path)
    assert "kept as" not in snapshot(lab, node, "save", path)
    earlier.append(path.read_bytes())
    node.request("DELETE", "kv/a").expect(200)
    assert "kept as" in snapshot(lab, node, "save", path)
    snapshot(lab, node, "save", "-datacenter=other", path, code=1)
    snapshot(lab, node, "inspect", path)
    same(sorted(kept.read_bytes() for kept in path.parent.glob("a.snap.*")), earlier)


@discovery()
def test_a_snapshot_needs_a_token_without_scopes_and_no_port_for_rpc(lab: Any) -> None:
    Site(lab, lab.binaries["ours"]).play("""
box$ (echo write admin; echo read reader; echo 'write team key:*') > tokens
box& env BRUIT_TOKEN_FILE=absent consul agent -dev -hcl='http_token_file = "tokens"'
box$ consul kv put -token=admin a 1 > /dev/null && ! bruit members > /dev/null 2>&1
box$ for t in wrong team reader admin; do consul snapshot save -token=$t s 2>&1 | grep -o ' 403 \\|^Saved'; done | xargs
403 403 Saved Saved
box$ for t in x team reader admin; do consul snapshot restore -token=$t s 2>&1 | grep -o ' 403 \\|d snap'; done | xargs
403 403 403 d snap
""")


@discovery()
def test_a_snapshot_that_ends_early_does_not_look_whole(lab: Any) -> None:
    """The store is larger than the buffers of the sockets, so each backup waits for its reader."""
    tokens = pathlib.Path(write_file(lab, "tokens", "write admin\nread reader\n"))
    node = Node(lab, flags=[f"-token-file={tokens}"])
    for i in range(20):
        node.put(f"kv/{i}?token=admin", bytes(500_000))
    answer = ask(node, "GET")
    node.put("agent/reload?token=admin")
    same(ask(node, "PUT", iter([answer.read()])).status, 200)
    ask(node, "GET").close()
    becomes(lambda: children(node), [])

    answer = ask(node, "GET")
    os.kill(children(node)[0], signal.SIGKILL)
    assert is_broken(answer)

    answer = ask(node, "GET")
    for text in ("write admin\n", "write admin\nread reader\n"):
        tokens.write_text(text)
        node.put("agent/reload?token=admin")
    assert is_broken(answer)

    answer = ask(node, "GET")
    node.process.send_signal(signal.SIGINT)
    assert node.process.wait(SECONDS) in (0, 69)
    assert is_broken(answer)


@discovery()
def test_snapshots_are_restored_one_at_a_time_and_up_to_the_size_of_the_store(lab: Any) -> None:
    node = Node(lab, flags=["-kv-memory=1MiB"])
    whole, slow = ask(node, "GET").read(), connect(node)
    slow.request("GET", "/v1/status/leader")    # a new connection might be read after a later request
    slow.getresponse().read()
    slow.request("PUT", "/v1/snapshot", whole[:9], {"Content-Length": "100"})
    node.get("status/leader")   # the agent has taken the upload when it answers a later request
    same(ask(node, "PUT", whole).status, 429)
    slow.close()
    becomes(lambda: ask(node, "PUT", whole).status, 200)
    same(ask(node, "PUT", bytes(42 << 20)).status, 413)


@discovery(long=True)
def test_snapshots_between_consul_and_bruit(lab: Any) -> None:
    """Consul's command sends any file, but saves only one in its own format."""
    Site(lab, real_consul()).play("""
old& consul agent -dev
new& bruit consul agent -dev
old$ consul snapshot save ../new/real.snap > /dev/null
new$ consul kv put a saved > /dev/null && bruit consul snapshot save s > /dev/null && consul kv put a later > /dev/null
new$ consul snapshot restore real.snap 2>&1 | grep -o 'consul kv export'
consul kv export
new$ consul snapshot restore s && consul kv get a
Restored snapshot
saved
new$ consul snapshot save t 2>&1 | grep -o 'Error verifying snapshot'
Error verifying snapshot
old$ bruit consul snapshot save t 2>&1 | grep -o 'snapshot of Consul'; ls
snapshot of Consul
""")
