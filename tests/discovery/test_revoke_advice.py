"""What `bruit revoke` and `bruit doctor` tell an operator to do."""
import os
from typing import Any

from harness import becomes, discovery, same
from trust import Pair, Peer, await_cluster, trusting_cluster


@discovery()
def test_the_keys_of_a_name_are_found_in_any_capitals(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta = trusting_cluster(lab, root, 2)
    for name, own in (("Beta", beta.own), ("BETA", root.issue("beta"))):
        Peer(lab, name, [root], own, alpha)
        becomes(lambda: name in alpha.alive(), True)  # noqa: B023
    result = alpha.revoke(root, "beta")
    same((len(result["keys"]), result["shares_key"]), (2, []))


@discovery()
def test_a_revocation_tells_of_earlier_certificates_and_of_seeds(lab: Any) -> None:
    root = Pair(lab)
    alpha, _, _ = trusting_cluster(lab, root, 3)
    text = alpha.says(0, "with two names, it can return", "revoke", "-signer=" + root.certificate, "gamma")
    assert "Take the host out of all members' seeds" in text, text


@discovery()
def test_the_file_of_another_member_is_not_taken_for_a_shared_key(lab: Any) -> None:
    root = Pair(lab)
    alpha, shared = Peer(lab, "alpha", [root], root.issue("any"), tls_name="any.test"), root.issue("any")
    peers = [Peer(lab, name, [root], own, alpha, tls_name="any.test")
             for name, own in (("beta", shared), ("gamma", root.issue("any")), ("delta", shared))]
    await_cluster([alpha, *peers])
    words = ("revoke", "-signer=" + root.certificate, "-cert=" + shared.certificate)
    text = alpha.says(2, "repeat this with the right one", *words, "gamma")
    assert "repeat this with -shared" not in text and "another certificate, it can return" in text, text
    alpha.says(2, "repeat this with -shared", *words, "delta")
    alpha.revoke(root, "-shared", "delta")
    becomes(lambda: alpha.members()["beta"].status, "left")
    assert "is still banned stays out" in alpha.run(*words, "delta")[1]


@discovery()
def test_doctor_does_not_call_ok_what_must_wait(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta = trusting_cluster(lab, root, 2, tls_mode="accept")
    beta.trust(root, Pair(lab))
    beta.reload()
    rows = [line.split()[:2] for line in alpha.run("doctor")[1].splitlines() if "do not go on yet" in line]
    same(rows, [["wait", "tls"], ["wait", "trust"]])


@discovery()
def test_doctor_says_to_take_a_revoked_host_out_of_the_seeds(lab: Any) -> None:
    root = Pair(lab)
    alpha, _ = trusting_cluster(lab, root, 2)
    alpha.revoke(root, "beta")
    becomes(lambda: "tls-refusal" in alpha.findings(), True)
    alpha.says(0, "take it out of the seeds", "doctor")


@discovery()
def test_the_warning_of_a_lost_log_tells_of_revocations(lab: Any) -> None:
    root = Pair(lab)
    [alpha] = trusting_cluster(lab, root, 1)
    alpha.revoke(root, "beta")
    alpha.kill()
    os.unlink(alpha.files + "/data/state.db-wal")
    alpha.start()
    alpha.logs("repeat each revocation")
