"""Commands of a working day: a deploy waits for its instances, and a clean-up deletes a folder of keys."""
import subprocess
from typing import Any

from harness import SECONDS, Node, cluster, discovery, same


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
    same(bruit(alpha, "wait", "-service=web", "-passing=0"), (0, "there is no service 'web'."))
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
    for words in ["-passing=3"], ["-service="]:
        same(bruit(alpha, "wait", *words), (1, "The name of the service is missing: write -service=NAME"))
