"""-ack-zones among real agents, in each command that writes keys."""
import json
import os
import subprocess
from typing import Any

from harness import Node, discovery, folder, same


def output(lab: Any, node: Node, words: str, code: int = 0) -> str:
    done = subprocess.run([lab.binaries["ours"], *words.split()], env={**os.environ, "BRUIT_RPC_ADDR": node.rpc_text},
                          text=True, capture_output=True, timeout=120, check=False)
    assert done.returncode == code, done
    return done.stdout + done.stderr


@discovery()
def test_each_command_waits_for_zones(lab: Any) -> None:
    eu = Node(lab, "alpha", tags={"zone": "eu"})
    us = Node(lab, "beta", join=eu, tags={"zone": "us"})
    backup = folder(lab) + "/backup"
    lab.agree()
    assert ", held in 2 zones\n" in output(lab, eu, "kv put -ack-zones=2 a 1")
    assert ", held by 2 members in 2 zones\n" in output(lab, eu, "kv cas -version=0 -ack=2 -ack-zones=2 b 1")
    answer = eu.agent.rpc().call("kv-put", {"Key": "c/1", "Value": "1", "Flags": 7, "AckZones": 2}, has_answer=True)
    [held] = us.agent.rpc().call("kv-get", {"Key": "c/1"}, has_answer=True)["Entries"]
    same((answer["Error"], answer["Zones"], held["Flags"]), ("", 2, 7))
    output(lab, eu, "backup " + backup)
    same(json.loads(output(lab, eu, "restore -ack-zones=2 -format=json " + backup))["written"], 3)
    assert "the agent counts 2" in output(lab, eu, "restore -ack-zones=3 -dry-run " + backup, code=1)
    for words in ("kv put {} a 2", "kv cas {} -version=0 d 1", "kv delete {} b", "kv delete {} -recurse c/"):
        error = output(lab, eu, words.format("-ack-zones=3 -timeout=10ms"), code=1)
        assert "of 3 zones confirmed" in error and "-tag zone=NAME" in error, error
    for words in ("kv put -ack-zones=65 a 3", "restore -ack-zones=-1 " + backup):
        assert "Invalid number of zones" in output(lab, eu, words, code=1)
