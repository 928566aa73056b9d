"""`consul kv import` and `consul catalog import` read their input in parts, in bounded memory."""
import base64
import json
import os
import subprocess
from typing import Any

from harness import SECONDS, Node, discovery, same
from support import PATIENCE, Skip

ENTRY = {"key": "a", "Node": "a", "Address": "10.0.0.1"}


def run_import(lab: Any, node: Node, kind: str, feed: str, data: bytes = b"", mib: int | None = None) -> str:
    """Returns the exit code and the errors. `feed` is a shell command that prints the input."""
    limit = f"ulimit -d {mib * 1024}; " if mib else ""
    bruit = os.path.abspath(lab.binaries["ours"])
    if mib and subprocess.run(["sh", "-c", limit + '"$0" version', bruit], capture_output=True, check=False).returncode:
        raise Skip("this build does not run in little memory")
    done = subprocess.run(["sh", "-c", f'({feed}) | ({limit}"$0" consul {kind} import -http-addr=$1 -)', bruit,
                           "%s:%d" % node.http_address],
                          input=data, capture_output=True, timeout=SECONDS * PATIENCE, check=False)
    return f"{done.returncode} {done.stderr.decode()}"


def keys_of(node: Node) -> list[str]:
    answer = node.get("kv/?keys")
    return [] if answer.status == 404 else list(node.read("kv/?keys"))


@discovery()
def test_an_import_larger_than_its_memory_is_written_in_batches(lab: Any) -> None:
    """Blanks make each entry large, so that few requests carry 144 MB."""
    node = Node(lab)
    feed = ("echo [; for i in $(seq 48); do echo '{\"key\": \"k'$i'\",'; head -c 3000000 /dev/zero | tr '\\0' ' '; "
            "echo '\"value\": \"cmVk\"},'; done; ")
    same(run_import(lab, node, "kv", feed + "echo '{\"key\": \"last\"}]'", mib=128), "0 ")
    same(len(keys_of(node)), 49)
    said = run_import(lab, node, "kv", feed.replace("seq 48", "seq 22"), mib=128)
    assert said.startswith("1 ") and "ends before the list" in said and "stopped after entry 21" in said, said


@discovery()
def test_imports_refuse_what_has_no_end_and_name_a_lack_of_memory(lab: Any) -> None:
    node = Node(lab)
    for kind in "kv", "catalog":
        for feed, wanted, mib in [("yes ''", "no list", 256), ("echo [; yes ''", "4 MiB", 256),
                                  ("echo [; yes [", "4 MiB", 256), ("echo '[\"'; yes", "4 MiB", 256),
                                  ("echo []; yes ''", "follows the list", 256),
                                  ("echo [[; yes '{},' | head -n 1000000; echo {}]]", "out of memory", 64)]:
            said = run_import(lab, node, kind, feed, mib=mib)
            assert said.startswith("1 ") and wanted in said, (kind, feed, said)


@discovery()
def test_a_damaged_import_writes_nothing(lab: Any) -> None:
    node, good = Node(lab), json.dumps(ENTRY)
    for kind in "kv", "catalog":
        for text, wanted in [(f"[{good},\n{good}", "entry 2, at line 2: the input ends"), (f"[{good},]", "the comma"),
                             (f"[{good} {good}]", "entry 1"), (f"[{good}, {{}}]", "entry 2, at line 1: it has no"),
                             (f"[{good}}}]", "entry 1"), (f"[{good}\0]", "zero byte"),
                             (f"[{good}][]", "follows the list"), (good, "no list"), ("", "no list")]:
            said = run_import(lab, node, kind, "cat", text.encode())
            assert said.startswith("1 ") and wanted in said, (kind, text, said)
        same(run_import(lab, node, kind, "echo ' [ ] '"), "0 ")
    same((keys_of(node), len(node.read("catalog/nodes"))), ([], 1))


@discovery()
def test_an_import_splits_entries_in_any_encoding(lab: Any) -> None:
    node = Node(lab)
    for encoding in "utf-8", "utf-16-le", "utf-16-be":
        keys = sorted(encoding + ending for ending in ['"],', "\\", '\\"}', "é\U0001f600\u2c5d", "[{"])
        entries = [{"key": key, "flags": 2**64 - 1, "value": base64.b64encode(key.encode()).decode()} for key in keys]
        text = "\ufeff" + json.dumps(entries, ensure_ascii=False, indent=1)
        same(run_import(lab, node, "kv", "cat", text.encode(encoding)), "0 ")
        same([{"key": row["Key"], "flags": row["Flags"], "value": row["Value"]}
              for row in node.read(f"kv/{encoding}?recurse")], entries)
