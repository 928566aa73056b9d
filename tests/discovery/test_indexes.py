"""The index of Consul's routes: a client that picks keys by their ModifyIndex misses no change."""
import base64
import glob
import os
import random
from typing import Any

from harness import Node, becomes, discovery, folder, same
from programs import missing


class Follower:
    """Follows a prefix as Consul's clients do, but never begins again at 0."""

    def __init__(self, node: Node, prefix: str) -> None:
        self.node, self.path = node, f"kv/{prefix}?recurse"
        self.index, self.values = 0, {}

    def poll(self, wait: str = "20ms") -> dict[str, str]:
        answer = self.node.get(f"{self.path}&index={self.index}&wait={wait}")
        if answer.status == 500:  # the agent has just restarted
            return self.values
        rows = answer.json if answer.status == 200 else []
        assert self.index <= answer.index < 2**31 and all(row["ModifyIndex"] <= answer.index for row in rows)
        self.values = {row["Key"]: base64.b64decode(row["Value"]).decode() if row["ModifyIndex"] > self.index
                       else self.values.get(row["Key"]) for row in rows}
        self.index = answer.index
        return self.values


def start_with_clock(lab: Any, name: str, offset: str, seed: Node) -> Node:
    libraries = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
    if not libraries:
        raise missing("libfaketime", "tools/needs ci")
    node = Node(lab, name, wait=False)
    node.kill()
    clock = {"LD_PRELOAD": libraries[0], "FAKETIME": offset, "FAKETIME_DONT_FAKE_MONOTONIC": "1"}
    node.spawn(node.argv(seed), env=os.environ | clock)
    node.wait_ready()
    return node


@discovery({"a disk": {"has_disk": True}, "memory": {"has_disk": False}})
def test_a_follower_misses_nothing_and_never_spins_at_an_agent_with(lab: Any, has_disk: bool) -> None:
    dice, truth = random.Random(119), {}
    seed = Node(lab, "seed")
    writers = [seed, start_with_clock(lab, "late", "-2", seed), start_with_clock(lab, "early", "+600", seed)]
    node = Node(lab, "reader", ["-data-dir=" + folder(lab)] if has_disk else [], join=seed)
    becomes(lambda: len(node.read("agent/members")), 4)
    follower = Follower(node, "app/")
    for turn in range(60):
        if turn % 15 == 14:
            node.kill()
        for number in dice.sample(range(12), dice.randint(1, 4)):
            key, writer = f"app/{number}", writers[number % 3]  # one writer for each key leaves one truth
            if key in truth and dice.random() < 0.3:
                writer.request("DELETE", f"kv/{key}?ack=1").expect(200)
                del truth[key]
            else:
                truth[key] = f"{turn}"
                writer.put(f"kv/{key}?ack=1&flags={dice.randint(0, 1)}", truth[key])
            dice.choice(writers).put(f"kv/other/{number}?ack=1", "noise")
        if not node.is_running:
            node.start(join=seed)
        becomes(follower.poll, truth)

    def waits() -> bool:  # the last flags may still be on their way
        follower.poll()
        pending = node.send("GET", f"{follower.path}&index={follower.index}&wait=1m")
        seed.put("kv/other/last", "noise")
        return not pending.is_answered(0.3)
    becomes(waits, True)


@discovery()
def test_a_list_has_the_highest_index_of_its_keys_and_deletes(lab: Any) -> None:
    node = Node(lab)
    for key in "a/1", "a/2", "b/1", "b/2":
        node.put("kv/" + key, "v")
    indexes = [row["ModifyIndex"] for row in node.read("kv/?recurse")]
    same(indexes, sorted(set(indexes)))
    node.request("DELETE", "kv/b/1").expect(200)
    same([node.get(path).index for path in ("kv/a/?recurse", "kv/a/?keys", "kv/a/1")],
         [indexes[1], indexes[1], indexes[0]])
    shown = node.get("kv/b/?recurse").index
    assert shown > indexes[3]
    node.register("web")
    service = node.get("health/service/web").index
    node.put("kv/a/1", "w")
    assert shown < service < node.get("kv/a/1").index


@discovery()
def test_a_delete_that_the_agent_has_forgotten_still_ends_a_wait(lab: Any) -> None:
    node = Node(lab)
    keys = ["a/1", "a/2", *(f"b/{number}" for number in range(1100))]
    for write in [node.send("PUT", "kv/" + key, "v") for key in keys[:2]]:
        write.answer().expect(200)
    for key in keys[2:]:
        node.put("kv/" + key, "v")
    before = node.get("kv/a/?recurse").index
    node.request("DELETE", "kv/a/1").expect(200)
    node.request("DELETE", "kv/b/?recurse").expect(200)
    answer = node.get(f"kv/a/?recurse&index={before}&wait=1m")
    assert answer.index > before and len(answer.json) == 1


@discovery()
def test_after_a_restart_all_lies_above_the_earlier_run(lab: Any) -> None:
    """The agent is alone, so only its file can tell that the run has been busier than the clock."""
    node = Node(lab, flags=["-data-dir=" + folder(lab)])
    node.put("kv/old", "v")
    node.register("web")
    for _ in range(50):
        for path in "kv/old", "coordinate/nodes":
            node.get(path)
        node.put("kv/busy", "v")
    shown = node.get("kv/?recurse").index
    node.kill()
    node.start()
    [row] = node.read("catalog/service/web")
    assert min(node.read("kv/old")[0]["ModifyIndex"], row["ModifyIndex"], node.get("catalog/nodes").index) > shown


@discovery()
def test_a_large_catalogue_takes_no_indexes_from_the_next_run_without_a_disk(lab: Any) -> None:
    seed = Node(lab, "seed")
    crowded = Node(lab, "crowded", join=seed)
    for number in range(300):
        crowded.register("web", ID=f"web{number}")
    seed.put("kv/app/a?flags=1", "old")  # flags have a counter in the store, which counts no writes
    node = Node(lab, "reader", join=seed)
    becomes(lambda: node.get("kv/app/a").status, 200)
    becomes(lambda: len(node.instances("web")), 300)
    follower = Follower(node, "app/")
    seed.put("kv/app/b", "old")
    becomes(follower.poll, {"app/a": "old", "app/b": "old"})
    crowded.kill()
    becomes(lambda: node.instances("web?passing"), [])
    seed.put("agent/force-leave/crowded?prune")
    becomes(lambda: node.instances("web"), [])
    seed.put("kv/app/b", "new")
    becomes(follower.poll, {"app/a": "old", "app/b": "new"})
    node.kill()
    seed.put("kv/app/a?ack=1", "new")
    node.start(seed)
    becomes(follower.poll, {"app/a": "new", "app/b": "new"})
