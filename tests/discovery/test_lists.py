"""Large lists of keys, over HTTP and for configured watches: they let others pass, and each shows one moment."""
import json
import signal
import struct
import subprocess
import threading
import time
import zlib
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from harness import Node, discovery, folder, same
from stories import Site
from test_size import begin
from test_tokens import ADMIN, Guarded

KEYS = [f"app/m{i:05}/k" for i in range(8000)]


def backup_of(keys: list[str], value: bytes = b"v") -> bytes:
    records = [struct.pack(">BBQQHB", 2, 0, 0, 0, len(key), 0) + key.encode() + value for key in keys]
    parts, checksum = [b"bruit backup\r\n\x1a\n\x01"], 0
    for body in [struct.pack(">BQ", 1, int(time.time() * 1000)), *records, struct.pack(">BQ", 3, len(records))]:
        part = struct.pack(">I", len(body)) + body
        checksum = zlib.crc32(struct.pack(">I", checksum) + part)
        parts.append(part + struct.pack(">I", checksum))
    return b"".join(parts)


def fill(node: Node, keys: list[str], *flags: str) -> None:
    subprocess.run([node.program, "restore", "-rpc-addr=" + node.rpc_text, *flags, "-"], input=backup_of(keys),
                   stdout=subprocess.DEVNULL, check=True, timeout=60)


@discovery()
def test_lists_let_writes_pass_and_have_the_index_of_their_moment(lab: Any) -> None:
    node = Node(lab)
    fill(node, KEYS)

    def shows_a_later_write(number: int) -> bool:
        path = f"kv/app/?recurse&copy={number}"
        pending = begin(node, path)
        node.put(f"kv/{KEYS[0]}?flags={number}", "new")
        listed = pending.answer()
        same([row["Key"] for row in listed.json], KEYS)
        is_shown = bool(listed.json[0]["Flags"] == number)
        same(node.get(f"{path}&stale").index == listed.index, is_shown)
        return is_shown

    assert any(shows_a_later_write(number) for number in range(1, 20))     # a stall of this process can hide it
    unfinished = [begin(node, f"kv/app/?recurse&pretty&copy={i}") for i in range(6)]
    same(node.stop(signal.SIGINT), 0)
    for pending in unfinished:
        pending.connection.close()


@discovery()
def test_lists_end_and_show_one_moment_under_steady_writes(lab: Any) -> None:
    """The writer moves one folder at the start of the list, and one at its end."""
    node, is_over = Node(lab), threading.Event()
    fill(node, KEYS)
    moments: list[set[str]] = [set()]

    def write() -> None:
        number = 0
        while not is_over.is_set():
            number += 1
            for name in f"a{number}", f"z{number}":
                moments.append(moments[-1] | {name})
                node.put(f"kv/app/{name}/k", "v")
            for name in f"a{number - 1}", f"z{number - 1}":
                moments.append(moments[-1] - {name})
                node.request("DELETE", f"kv/app/{name}/k").expect(200)

    with ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            queries = ["recurse", "keys", "keys&separator=/", "keys&separator=/k", "keys&pretty", "keys"]
            answers = [pending.answer() for pending in [node.send("GET", "kv/app/?" + query) for query in queries]]
        finally:
            is_over.set()
        writer.result()
    for answer in answers:
        names = [row if isinstance(row, str) else row["Key"] for row in answer.json]
        moved = {name.split("/")[1] for name in names if not name.startswith("app/m")}
        assert moved in moments, moved
        assert names == sorted(set(names)) and len(names) == len(KEYS) + len(moved)
    assert answers[4].text == json.dumps(answers[4].json, indent=4) + "\n"


@discovery()
def test_lists_keep_to_the_scopes_of_a_token_that_changes_meanwhile(lab: Any) -> None:
    def tokens(**scopes: str) -> str:
        return ADMIN + "".join(f"read {name} {scope}\n" for name, scope in scopes.items())

    both = "key:app/m key:app/a/mine"
    node = Guarded(lab, tokens(removed=both, narrowed=both, widened=both, kept=both))
    fill(node, KEYS, "-rpc-auth=adm1n")
    ahead = [node.send("GET", f"kv/app/?recurse&pretty&copy={i}") for i in range(3)]     # they slow the list down
    lists = {name: node.send("GET", "kv/app/?keys&separator=/", None, {"X-Consul-Token": name})
             for name in ("removed", "narrowed", "widened", "kept")}
    node.put("kv/app/a/secret", "v")
    node.put("kv/app/b", "v")
    node.change(tokens(narrowed="key:app/a/mine", widened=both + " key:app/y", kept=both))
    was_open = {name for name, pending in lists.items() if not pending.is_answered()}
    for name, pending in lists.items():
        answer = pending.answer()
        if name in ("removed", "narrowed") and (name in was_open or answer.status != 200):
            answer.expect(403)
        else:
            same(answer.json, [key[:-1] for key in KEYS])
            same(answer.headers["X-Consul-Results-Filtered-By-ACLs"], "true")
    for pending in ahead:
        pending.connection.close()


@discovery()
def test_lists_of_a_configured_watch_miss_no_change_across_a_reload(lab: Any) -> None:
    """Each handler leaves its input in a file with the name of its watch's type."""
    files = Path(folder(lab))
    (files / "keys").write_bytes(backup_of(KEYS))
    watches = [{"type": "keyprefix", "prefix": "app/"}, {"type": "checks"}]
    (files / "a.json").write_text(json.dumps({
        "services": [{"name": f"s{i}", "check": {"ttl": "1h"}} for i in range(500)],
        "watches": [{**watch, "handler": "cat > " + watch["type"]} for watch in watches]}))
    put = "curl -so /dev/null -XPUT localhost:8500/v1/"
    Site(lab, lab.binaries["ours"], str(files)).play(f"""
box& consul agent -dev -config-file=a.json
box$ curl -sfo /dev/null -T keys localhost:8500/v1/snapshot
box$ for i in 1 2 3 4; do {put}kv/app/a$i; {put}agent/check/pass/service:s$i; done; {put}agent/reload
box$ grep -o '"Key"' keyprefix | wc -l; grep -o '"ServiceID":"s' checks | wc -l; grep -o '"passing"' checks | wc -l
{len(KEYS) + 4}
500
5
""")
