"""Commands of a working day: a deploy waits for its instances, and a clean-up deletes a folder of keys."""
import json
import subprocess
from typing import Any

from harness import SECONDS, Node, becomes, cluster, discovery, same


def begin(node: Node, command: str, *words: str) -> subprocess.Popen[str]:
    return subprocess.Popen([node.program, *command.split(), "-rpc-addr=" + node.rpc_text, *words],
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def outcome(process: subprocess.Popen[str]) -> tuple[int, str]:
    text = process.communicate(timeout=3 * SECONDS)[0]
    return process.returncode, text.strip()


def bruit(node: Node, command: str, *words: str) -> tuple[int, str]:
    return outcome(begin(node, command, *words))


@discovery()
def test_wait_counts_the_passing_instances_of_all_members(lab: Any) -> None:
    alpha, beta = cluster(lab, 2)
    same(bruit(alpha, "wait", "-service=web", "-passing=0"), (0, "no instance of 'web' is listed."))
    waiting = begin(alpha, "wait", "-service=WEB", "-passing=2")
    beta.register("web", Check={"TTL": "1h"})
    alpha.register("web")
    alpha.register("web2")
    for count in 2, 0:
        code, text = bruit(alpha, "wait", "-service=web", f"-passing={count}", "-timeout=2s")
        same((code, "web has 1 of" in text, text.endswith(f"passing, not {count}.")), (1, True, True))
    same(waiting.poll(), None)
    beta.put("agent/check/pass/service:web")
    same(outcome(waiting), (0, "WEB has 2 of 2 instances passing."))
    same(bruit(alpha, "wait", "-service=web", "-members=2"),
         (0, "2 members are alive; web has 2 of 2 instances passing."))
    same(bruit(alpha, "wait", "-service=db", "-service=web", "-timeout=0s")[0], 1)
    for words in ["-passing=3"], ["-service="]:
        same(bruit(alpha, "wait", *words), (1, "The name of the service is missing: write -service=NAME"))


@discovery()
def test_a_recursive_delete_takes_one_folder_and_counts_its_keys(lab: Any) -> None:
    alpha, beta = cluster(lab, 2)
    for number in range(300):
        alpha.put(f"kv/app/{number}?flags={number % 2}", "v")
    alpha.put("kv/apple?flags=7", "v")
    for words, advice in ([""], "would delete all keys"), (["-version=0", "app/"], "Only one of"):
        code, text = bruit(alpha, "kv delete", "-recurse", *words)
        same((code, advice in text), (1, True))
    code, text = bruit(alpha, "kv delete", "-recurse", "-ack=3", "-timeout=50ms", "app/29")
    same((code, "after 11 of them: only" in text), (1, True))
    code, text = bruit(alpha, "kv delete", "-recurse", "-ack=2", "-timeout=30s", "app/")
    same((code, text.splitlines()[-1]), (0, "Deleted 289 keys with the prefix app/"))
    flags_key, = set(bruit(alpha, "kv list")[1].split()) - {"apple"}
    same(json.loads(bruit(alpha, "kv delete", "-recurse", "-format=json", flags_key[0])[1])["deleted"], 0)
    becomes(lambda: set(bruit(beta, "kv list")[1].split()), {flags_key, "apple"})


@discovery(long=True)
def test_a_recursive_delete_takes_the_hidden_keys_of_an_absent_owner(lab: Any) -> None:
    alpha, beta, _ = cluster(lab, 3)
    same(bruit(beta, "kv put", "-owner=beta", "-ack=3", "jobs/1", "v")[0], 0)
    beta.kill()
    becomes(lambda: bruit(alpha, "kv list"), (0, ""), 30 + 2 * SECONDS)
    same(bruit(alpha, "kv delete", "-recurse", "jobs/"), (0, "Deleted 1 key with the prefix jobs/"))
    same("hidden" in bruit(alpha, "kv stat")[1], False)
