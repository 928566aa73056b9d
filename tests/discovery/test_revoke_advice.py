"""What `bruit revoke` and `bruit doctor` tell an operator to do."""
from typing import Any

from harness import becomes, discovery, same
from trust import Pair, Peer, trusting_cluster


@discovery()
def test_the_keys_of_a_name_are_found_in_any_capitals(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta = trusting_cluster(lab, root, 2)
    for name, own in (("Beta", beta.own), ("BETA", root.issue("beta"))):
        Peer(lab, name, [root], own, alpha)
        becomes(lambda: name in alpha.alive(), True)  # noqa: B023
    result = alpha.revoke(root, "beta")
    same((len(result["keys"]), result["shares_key"]), (2, []))
