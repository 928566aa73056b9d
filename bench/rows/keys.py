"""Rows about replicated state."""
import base64
import contextlib
from collections.abc import Callable
from dataclasses import replace

from .acts import (VALUE, Act, Row, Scene, Work, after, beside, bindings, command, command_stream, consul, driven, each,
                   first, http, libraries, ordered, paced, redis, repeated, rpc, rpc_stream, shared_by)
from .lab import BURST, NODES, Lab, call, require, resp
from .members import pair

WATCHES_EACH = 50   # on one RPC connection


def fill(lab: Lab) -> None:
    """The keys are in 100 folders, and come in no order."""
    keys = (lab.key(i) for i in range(lab.size))
    if lab.kind in NODES:
        lab.subject.order("draw")
        lab.subject.order("c:put" if lab.kind == "C" else "put", lab.size)
    elif lab.kind == "Redis":
        lab.subject.connect().ask((resp(b"SET", key.encode(), VALUE) for key in keys), b"+OK")
    elif lab.kind == "Consul":
        writes = [{"KV": {"Verb": "set", "Key": key, "Value": base64.b64encode(VALUE).decode()}} for key in keys]
        lab.subject.put_all("txn", [writes[i:i + 64] for i in range(0, lab.size, 64)])
    else:
        model = call("kv-put", {"Key": lab.key(0), "Value": VALUE})
        lab.subject.connect().ask((model.replace(lab.key(0).encode(), key.encode()) for key in keys), b"\xa3Seq")


def in_memory(lab: Lab) -> None:
    lab.subject = lab.start(lab.kind)
    fill(lab)


def on_disk(lab: Lab) -> None:
    lab.subject = lab.start(lab.kind, data_dir=f"{lab.folder}/data")
    fill(lab)


def emptied(lab: Lab) -> None:
    in_memory(lab)
    deleting(lab.kind).begin(lab).step(1)


def deleting(kind: str) -> Act:
    def by_redis(lab: Lab) -> Work:
        keys = [lab.key(i).encode() for i in range(lab.size)]
        requests = [resp(b"DEL", *keys[i:i + BURST]) for i in range(0, lab.size, BURST)]
        return Work(lambda _: lab.subject.connect().ask(iter(requests), b":%d" % BURST))
    return Act(kind, by_redis) if kind == "Redis" else http("DELETE kv/app/?recurse", "true", kind=kind)


def only_once(act: Act) -> Act:
    return replace(act, begin=lambda lab: replace(act.begin(lab), is_once=True))


def block(lab: Lab, paths: list[str]) -> None:
    """Leaves a blocking query open for each path."""
    for path in paths:
        client = lab.enter_context(contextlib.closing(lab.subject.client()))
        index = lab.subject.fetch("GET", path, None, client)[0].headers["X-Consul-Index"]
        client.request("GET", f"/v1/{path}{'&' if '?' in path else '?'}index={index}")


def block_on_keys(lab: Lab) -> None:
    for i in range(lab.size):
        lab.subject.fetch("PUT", f"kv/idle/{i}", "1")
    block(lab, [f"kv/idle/{i}" for i in range(lab.size)])


def watch_by_rpc(lab: Lab) -> None:
    for number in range(0, lab.size, WATCHES_EACH):
        lab.subject.connect().ask((call("kv-watch", {"Prefix": f"idle/{i}/"}, sequence=i + 2)
                                   for i in range(number, min(number + WATCHES_EACH, lab.size))), b"\xa3Seq")


def blocking_reader(lab: Lab) -> Work:
    client, index = lab.enter_context(contextlib.closing(lab.subject.client())), "0"
    lab.others[0].order("flush")

    def once() -> None:
        nonlocal index
        response, answer = lab.subject.fetch("GET", f"kv/app/k?raw&index={index}", None, client)
        require(len(answer) == lab.size, f"a blocking query got {answer[:200]!r}")
        index = response.headers["X-Consul-Index"]
    once()
    return Work(repeated(once))


def restarting(kind: str, answer: Callable[[Lab], object]) -> Act:
    """The CPU time of a new process, until it gives a stored value."""
    def begin(lab: Lab) -> Work:
        def step(_: int) -> None:
            lab.subject = lab.start(kind, address=lab.subject.address, data_dir=f"{lab.folder}/data")
            answer(lab)

        def stop() -> None:
            lab.subject.process.kill()
            lab.subject.process.wait()
        return Work(step, before=stop, is_once=True)
    return Act(kind, begin)


def rewrite_one(lab: Lab) -> None:
    """Or the agent would repeat its last answer."""
    lab.subject.fetch("PUT", f"kv/{lab.key(7)}", f"{next(lab.turns):0100}")


def hundredth(size: int) -> int:
    return size // 100


def all_keys(size: int) -> int:
    return size


KEYS = Scene("keys", in_memory, 10_000, is_shared=True)
ON_DISK = Scene("keys", on_disk, 5000, is_shared=True)
SMALL_ON_DISK = replace(ON_DISK, size=100)
EMPTIED = Scene("deleted keys", emptied, 10_000, is_shared=True)
WATCHES = Scene("watches", in_memory, 40)
PAIR = Scene("bytes", pair(), 100)
PUT = {"Key": "$key", "Value": "$value"}
WRITES = {**bindings("put"), "HTTP": http("PUT kv/$key", "true", body="$turn"), "RPC": rpc("kv-put", PUT)}
CONSUL_WRITE = consul("PUT kv/$key", "true", body="$turn")
CHANGED = after(rewrite_one)
FIRST_LIST = "GET kv/app/?recurse"

ROWS = [
    Row("read and write state", "read a key", KEYS, {
        **libraries("get", len(VALUE)), "HTTP": http("GET kv/$key?raw", "$value"), "RPC": rpc("kv-get", PUT, VALUE),
        "command": command("kv get $key", "$value")},
        [redis("GET $key", VALUE), consul("GET kv/$key?raw", "$value"), command("get $key", "$value", kind="Redis"),
         command("kv get $key", "$value", kind="Consul")]),
    Row("read and write state", "read keys in a pipeline", KEYS,
        {"RPC": rpc("kv-get", {"Key": "$key"}, VALUE, depth=BURST)}, [redis("GET $key", VALUE, depth=BURST)]),
    Row("read and write state", "write a key", KEYS, {
        **libraries("put"), "HTTP": http("PUT kv/$key", "true", body="$value"), "RPC": rpc("kv-put", PUT),
        "command": command("kv put $key $value")},
        [redis("SET $key $value", b"+OK"), consul("PUT kv/$key", "true", body="$value"),
         command("set $key $value", "OK", kind="Redis"), command("kv put $key $value", kind="Consul")]),
    Row("read and write state", "write keys in a pipeline", KEYS, {"RPC": rpc("kv-put", PUT, depth=BURST)},
        [redis("SET $key $value", b"+OK", depth=BURST)]),
    Row("read and write state", "list a folder with a hundredth of the keys", KEYS, {
        **libraries("list", hundredth), "HTTP": CHANGED(http("GET kv/app/07/?recurse", "app/07/", hundredth)),
        "command": command("kv list app/07/", "app/07/", hundredth)},
        [CHANGED(consul("GET kv/app/07/?recurse", "app/07/", hundredth)),
         command("kv get -recurse app/07/", "app/07/", hundredth, "Consul")]),
    Row("read and write state", "list the names of all keys", KEYS,
        {"HTTP": CHANGED(http("GET kv/app/?keys", "app/", all_keys))},
        [redis("KEYS app/*", b"app/", all_keys), CHANGED(consul("GET kv/app/?keys", "app/", all_keys))]),
    Row("read and write state", "the page's list of keys", KEYS,
        {"HTTP": http("GET bruit/keys?values=true", "app/", 1000)}),
    Row("read and write state", "the page's folders", KEYS,
        {"HTTP": http("GET bruit/folder?prefix=app/", "app/", 100)}),
    Row("read and write state", "back up all keys", KEYS, {"HTTP": http("GET snapshot")}, [consul("GET snapshot")]),
    Row("read and write state", "the static program lists all keys", replace(KEYS, size=5000),
        {"HTTP": CHANGED(http(FIRST_LIST, "app/", all_keys, kind="static"))},
        [replace(CHANGED(http(FIRST_LIST, "app/", all_keys)), name="the ordinary program")],
        goals={"the ordinary program": 1.3}),
    Row("read and write state", "list an emptied folder", EMPTIED,
        {"HTTP": after(lambda lab: lab.subject.fetch("PUT", "kv/app/", str(next(lab.turns))))(
            http("GET kv/app/?keys", "app/"))}, [redis("KEYS app/*", b"*0")]),
    Row("flush, and stay", "write, and flush to another member", PAIR, driven("flush")),

    Row("follow state", "learn of another member's write", PAIR, each(beside("flush", together=1), {
        **each(ordered("watch"), driven("changed")), "command": command_stream("kv watch app/", b"\n"),
        "HTTP": Act("bruit", blocking_reader), "RPC": rpc_stream("kv-watch", {"Prefix": "app/"}, b"app/k")})),
    Row("follow state", "a single write", WATCHES, each(paced, WRITES), [paced(CONSUL_WRITE)]),
    Row("follow state", "a write beside idle watches", WATCHES, each(paced, {
        **each(ordered("watch-idle-key", all_keys), bindings("put")), "HTTP": first(block_on_keys)(WRITES["HTTP"]),
        "RPC": first(watch_by_rpc)(WRITES["RPC"])}), [paced(first(block_on_keys)(CONSUL_WRITE))],
        goals={"Consul": 0.5, "a single write": 1.5}),

    Row("state on a disk", "write a key to the disk", SMALL_ON_DISK, {
        **driven("put"), "command": command("kv put $key $value"), "RPC": rpc("kv-put", PUT)},
        [redis("SET $key $value", b"+OK"), command("set $key $value", "OK", kind="Redis")]),
    Row("state on a disk", "write keys to the disk in a pipeline", ON_DISK, {"RPC": rpc("kv-put", PUT, depth=BURST)},
        [redis("SET $key $value", b"+OK", depth=BURST)]),
    Row("state on a disk", "start from the disk", ON_DISK,
        {"command": restarting("bruit", lambda lab: rpc("kv-get", {"Key": "$key"}, VALUE).begin(lab).step(1))},
        [restarting("Redis", lambda lab: redis("GET $key", VALUE).begin(lab).step(1))], is_apart=True),
    Row("state on a disk", "delete a prefix on the disk, for each key", ON_DISK,
        {"HTTP": only_once(shared_by(all_keys)(deleting("bruit")))},
        [only_once(shared_by(all_keys)(deleting("Redis")))], is_apart=True),
]
