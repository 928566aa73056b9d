"""The CAs that companies have: an intermediate as the anchor, CRLs as step-ca writes them, and former signers."""
import time
from pathlib import Path
from typing import Any

from certificates import NEW_KEY, openssl
from harness import SECONDS, becomes, discovery, same, write_file
from rig.rpc import RpcError
from support import until
from trust import Pair, Peer, await_cluster, replace, settings_for, text_of, trusting_cluster

ADMIN = "URI:urn:bruit:admin"


def alone(pair: Pair) -> Pair:
    """The same certificate and key, without the intermediates behind it."""
    bare = Pair(pair.lab)
    end = "-----END CERTIFICATE-----\n"
    replace(bare.certificate, text_of(pair.certificate).partition(end)[0] + end)
    replace(bare.key, text_of(pair.key))
    return bare


def crl_of(issuer: Pair, year: int, address: str = "", fields: str = "onlyuser=TRUE") -> str:
    """The argument for `revoke`. With an address, the CRL has the extensions of step-ca's."""
    point = f"issuingDistributionPoint=critical,@i\n[i]\nfullname=URI:https://ca.test/{address}\n{fields}"
    text = issuer.run_ca("-gencrl", "-crl_lastupdate", f"{year}0101000000Z", "-crlexts", "e",
                         extensions=point if address else "")
    return "-crl=" + write_file(issuer.lab, "it.crl", text.decode())


def administrator(issuer: Pair, start: float, end: float) -> Pair:
    """Valid between these two times, in seconds from now."""
    own = Pair(issuer.lab)
    request = openssl("req", "-config", "/dev/null", *NEW_KEY, "-subj", "/CN=" + Path(own.folder).name, "-keyout",
                      own.key, "-addext", "subjectAltName=" + ADMIN, "-new")
    first, last = (time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + offset)) for offset in (start, end))
    issuer.run_ca("-in", "/dev/stdin", "-notext", "-out", own.certificate, "-startdate", first, "-enddate", last,
                  text=request)
    return own


def refusal(peer: Peer, signer: Pair, *words: str) -> str:
    return str(peer.revoke(signer, *words).get("error", ""))


def give(peer: Peer, path: str, **fields: bool) -> str:
    """Returns the error."""
    try:
        peer.rpc().call("tls-note", {"Note": Path(path).read_bytes(), **fields}, has_answer=True)
    except RpcError as error:
        return str(error)
    return ""


@discovery()
def test_an_intermediate_alone_admits_its_members_and_not_those_of_its_siblings(lab: Any) -> None:
    root = Pair(lab)
    ours, sibling = Pair(lab, root), Pair(lab, root)
    alpha = Peer(lab, "alpha", [ours], alone(ours.issue("alpha")))
    beta = Peer(lab, "beta", [ours], Pair(lab, ours).issue("beta"), alpha)
    await_cluster([alpha, beta])
    Peer(lab, "gamma", [root, ours], sibling.issue("gamma")).says(1, "unknown authority", "join", alpha.gossip_address)
    same(alpha.revoke(Pair(lab, ours, ADMIN), "beta")["confirmed"], 1)
    same(alpha.alive(), ["alpha"])


@discovery(long=True)
def test_which_chains_an_intermediate_anchors(lab: Any) -> None:
    root, other = Pair(lab), Pair(lab)
    ours = Pair(lab, root)
    low, sibling = Pair(lab, ours), Pair(lab, root)
    with_root = ours.issue("a")
    replace(with_root.certificate, with_root.chain + text_of(root.certificate))
    for listed, own, wanted in (([ours], with_root, ""), ([other, ours], ours.issue("a"), ""),
                                ([sibling, ours], ours.issue("a"), ""), ([low, ours], alone(low.issue("a")), ""),
                                ([ours], root.issue("a"), "none of the trusted"),
                                ([ours], sibling.issue("a"), "none of the trusted"),
                                ([low], ours.issue("a"), "none of the trusted"),
                                ([ours], ours.issue("a", days=-1), "has expired"),
                                ([ours.again(root, days=-1)], ours.issue("a"), "has expired"),
                                ([root.again(root, days=-1), ours], ours.issue("a"), "has expired")):
        authorities = write_file(lab, "ca.pem", "".join(text_of(alone(one).certificate) for one in listed))
        config = write_file(lab, "it.json", {**settings_for(root), "tls_ca_file": authorities, "node_name": "a",
                                             "tls_cert_file": own.certificate, "tls_key_file": own.key})
        code, out, error = lab.command("ours", "validate", config)
        assert (code == 0) == (wanted == "") and wanted in out + error, (wanted, out, error)


@discovery(long=True)
def test_a_cluster_moves_to_an_intermediate_and_then_drops_its_root(lab: Any) -> None:
    root = Pair(lab)
    ours, sibling = Pair(lab, root), Pair(lab, root)
    alpha = Peer(lab, "alpha", [root, ours], ours.issue("alpha"))
    beta = Peer(lab, "beta", [root, ours], ours.issue("beta"), alpha)
    await_cluster([alpha, beta, Peer(lab, "gamma", [root], sibling.issue("gamma"), alpha)])
    alpha.revoke(root, "delta")
    for peer in (alpha, beta):
        peer.trust(ours)
        peer.reload()
        peer.logs("revocations of the dropped authority end with it")
    becomes(alpha.alive, ["alpha", "beta"], 2 * SECONDS)
    same(alpha.log_since(0, "EventMemberFailed: beta"), [])
    ours.run_ca("-revoke", beta.own.certificate)
    alpha.revoke(ours, crl_of(ours, 2020, "1.0/crl"))
    becomes(alpha.alive, ["alpha"])


@discovery()
def test_a_crl_with_a_distribution_point_bans_and_frees_no_other_part(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta = trusting_cluster(lab, root, 2)
    empty_part, mended = crl_of(root, 2021, "2"), crl_of(root, 2024, "1")
    root.run_ca("-revoke", beta.own.certificate)
    alpha.revoke(root, crl_of(root, 2020, "1"))
    becomes(alpha.alive, ["alpha"])
    assert "only a part" in refusal(alpha, root, empty_part)
    for fields in ("onlysomereasons=keyCompromise", "indirectCRL=TRUE", "onlyCA=TRUE", "onlyAA=TRUE"):
        assert "give a complete one" in refusal(alpha, root, crl_of(root, 2021, "1", fields)), fields
    for crl in (crl_of(root, 2022, "moved", ""), crl_of(root, 2023, "1"), mended):
        same(refusal(alpha, root, crl), "")
    beta.says(0, "", "join", alpha.gossip_address)


@discovery()
def test_a_signer_that_has_expired_or_is_revoked_signs_nothing_new(lab: Any) -> None:
    root = Pair(lab)
    middle = Pair(lab, root)
    alpha = Peer(lab, "alpha", [root, middle], root.issue("alpha"))
    former, below = Pair(lab, root, ADMIN), Pair(lab, middle, ADMIN)
    same(refusal(alpha, former, "beta") + refusal(alpha, below, "gamma"), "")
    for pair in (former, middle):
        root.run_ca("-revoke", pair.certificate)
    crl = alpha.revoke(root, crl_of(root, 2020))["id"]
    for signer, why in ((former, "has been revoked"), (middle, "has been revoked"), (below, "has been revoked"),
                        (administrator(root, -9000, -5), "has expired"),
                        (administrator(root, 7200, 9000), "not valid yet")):
        assert why in refusal(alpha, signer, "-undo", crl), why
    assert "has been revoked" in refusal(alpha, former, "delta")
    same(alpha.tls()["notes"], "3")


@discovery(long=True)
def test_notes_outlast_their_signer(lab: Any) -> None:
    """They stay over a restart, reach a newcomer, may be given again, and come back by a restore."""
    root = Pair(lab)
    [alpha] = trusting_cluster(lab, root, 1)
    alice, note = administrator(root, -60, 10), alpha.files + "/note"
    same(refusal(alpha, alice, "-out=" + note, "delta"), "")
    until(lambda: "has expired" in refusal(alpha, alice, "epsilon"),
          3 * SECONDS, "the expiry")
    root.run_ca("-revoke", alice.certificate)
    crl = crl_of(root, 2020)
    alpha.revoke(root, crl)
    alpha.kill()
    alpha.start()
    beta = Peer(lab, "beta", [root], root.issue("beta"), alpha)
    await_cluster([alpha, beta])
    same(give(beta, note), "")
    restored = Peer(lab, "gamma", [root], root.issue("gamma"))
    restored.revoke(root, crl)
    assert "has been revoked" in give(restored, note)
    same(give(restored, note, Restored=True), "")
    thief = Peer(lab, "delta", [root], root.issue("delta"))
    for peer in (alpha, beta, restored):
        thief.says(1, "this member has been revoked", "join", peer.gossip_address)


@discovery(long=True)
def test_no_restore_ends_the_revocation_of_its_own_signer(lab: Any) -> None:
    """Alice has the ID of the CRL that lists her, and a cluster of her own, where the root has undone it."""
    root = Pair(lab)
    alpha, own = (Peer(lab, name, [root], root.issue(name)) for name in ("alpha", "beta"))
    alice, undo = Pair(lab, root, ADMIN), own.files + "/undo"
    root.run_ca("-revoke", alice.certificate)
    crl = crl_of(root, 2020)
    own.revoke(root, "-undo", own.revoke(root, crl)["id"])
    same(refusal(own, alice, "-out=" + undo, "-undo", alpha.revoke(root, crl)["id"]), "")
    assert "has been revoked" in give(alpha, undo, Restored=True)


@discovery(long=True)
def test_a_banned_key_signs_nothing(lab: Any) -> None:
    root = Pair(lab)
    [alpha] = trusting_cluster(lab, root, 1)
    both = Pair(lab, root, "DNS:beta.test," + ADMIN)
    alpha.revoke(root, "-cert=" + both.certificate, "beta")
    assert "has been revoked" in refusal(alpha, both, "-undo", "beta")
