"""Follows "Change the CA" of certificates.md: runs the commands that `bruit doctor -new-ca` prints."""
import json
from collections.abc import Callable, Iterator
from typing import Any

from hosts import Lan
from revocations import GUIDE, move_to_certificates
from rig.waiting import until
from sections import follows, on_new_cluster

STEPS = ("trust", "sign", "renew", "drop", "finished")


def doctors_steps(block: str, output_of: Callable[[str], str]) -> Iterator[dict[str, Any]]:
    """Asks with the last command of the guide's block. Yields each step once, and then waits for a later one."""
    ask = block.splitlines()[-1].partition("#")[0] + "-format=json"
    change: dict[str, Any] = {}
    done = -1

    def has_moved_on() -> bool:
        change.update(json.loads(output_of(ask))["change"])
        return not change["wait"] and STEPS.index(change["step"]) > done

    while done < STEPS.index("finished"):
        until(has_moved_on, 120, lambda: f"doctor names the next step: {change}")
        done = STEPS.index(change["step"])
        yield change


@follows(GUIDE, "Change the CA")
@on_new_cluster
def change_ca(network: Lan, block: str) -> None:
    move_to_certificates(network)
    network.follow("bruit token add shop write", block)
    steps = []
    for change in doctors_steps(block, network.hosts[0].output_of):
        steps.append(change["step"])
        network.follow(*(f"# on {command.get('on', 'web1')}\n{command['run']}" for command in change["commands"]))
    assert tuple(steps) == STEPS, steps
    network.follow("# on each host\ncmp /etc/bruit/ca.pem new/ca.pem; bruit wait -members=3")
