"""`bruit revoke` with members that it cannot ask, and keys that nobody remembers."""
from typing import Any

from harness import becomes, discovery, same
from trust import Pair, Peer, trusting_cluster


def states(peer: Peer) -> list[str]:
    return sorted(line.split()[1] for line in peer.says(0, "", "revoke", "-list").splitlines()[1:])


@discovery()
def test_a_repeat_outlasts_the_undo_of_a_member_that_the_agent_does_not_list(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta = trusting_cluster(lab, root, 2)
    alpha.revoke(root, "gamma")
    beta.says(0, "", "leave")
    alpha.revoke(root, "-undo", "gamma")
    beta.kill()
    beta.write_settings(retry_join=[])
    beta.start()
    same(list(beta.members()), ["beta"])
    beta.revoke(root, "gamma")
    beta.says(0, "", "join", alpha.gossip_address)
    for peer in (alpha, beta):
        becomes(lambda: states(peer), ["revoked", "undone"])  # noqa: B023


@discovery()
def test_repeats_replace_each_other_in_whatever_order_the_keys_are_found(lab: Any) -> None:
    root = Pair(lab)
    [alpha] = trusting_cluster(lab, root, 1)
    flags = ["-cert=" + root.issue("beta").certificate for _ in range(3)]
    same(len({alpha.revoke(root, flag, "beta")["id"] for flag in flags * 2}), 6)
    same(alpha.tls()["notes"], "3")     # with one key, with two, and with all


@discovery()
def test_a_member_that_is_leaving_is_listed(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta = trusting_cluster(lab, root, 2)
    beta.pause()
    alpha.says(0, "", "force-leave", "beta")
    same(alpha.revoke(root, "-timeout=1ms", "gamma")["left"], ["beta"])


@discovery()
def test_a_member_that_has_missed_an_undo_of_its_seed_is_told_to_join_another(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta, gamma = trusting_cluster(lab, root, 3)
    beta.revoke(root, "alpha")
    gamma.says(0, "", "leave")
    alpha.kill()
    beta.says(2, '"bruit join" it to another member', "revoke", "-signer=" + root.certificate, "-undo", "alpha")
    alpha.start()
    alpha.says(0, "", "join", beta.gossip_address)
    gamma.kill()
    gamma.start()
    gamma.logs("it has been revoked")
    gamma.says(2, "`bruit join` this agent to another member", "doctor")
    gamma.says(0, "", "join", beta.gossip_address)
    gamma.says(0, "", "join", alpha.gossip_address)
