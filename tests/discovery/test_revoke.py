"""`bruit revoke` among real agents. The revoked one keeps running with all that it had."""
import os
import re
import resource
import signal
import subprocess
import time
from base64 import b64decode
from hashlib import sha256
from pathlib import Path
from typing import Any

from certificates import openssl
from harness import SECONDS, becomes, discovery, same, write_file
from support import now, random_key, skip_if_static, until
from trust import PATTERN, Pair, Peer, await_cluster, replace, text_of, trusting_cluster


def write_secret(writer: Peer, holders: int, key: str) -> None:
    writer.says(0, "", "kv put", f"-ack={holders}", key, "secret")
    writer.put("bruit/topic/" + key, "secret")
    writer.says(0, "", "event", key)


def expect_shut_out(thief: Peer, members: list[Peer], key: str) -> None:
    """A join is a whole sync, so the thief would have the key after it."""
    thief.run("kv put", "-ack=1", "forged", "1")  # it takes the write only until it has heard of its revocation
    for member in members:
        thief.says(1, "this member has been revoked", "join", member.gossip_address)
        assert thief.tls()["key_id"] != member.tls()["key_id"]
        assert member.get("kv/forged").status != 200 and thief.name not in member.alive()
    assert thief.get("kv/" + key).status != 200
    assert key not in thief.run("topic list")[1]
    same(thief.log_since(0, "user-event: " + key), [])


def states(peer: Peer) -> list[tuple[str, str]]:
    rows = [line.split() for line in peer.says(0, "", "revoke", "-list").splitlines()[1:]]
    return sorted((row[0], row[1]) for row in rows)


@discovery()
def test_the_revoked_agent_learns_nothing_also_through_a_member_that_was_down(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta, gamma, thief = trusting_cluster(lab, root, 4)
    write_secret(alpha, 4, "before")
    thief.logs("user-event: before")
    gamma.kill()
    becomes(alpha.alive, ["alpha", "beta", "delta"])
    result = alpha.revoke(root, "delta")
    same([result[key] for key in ("complete", "confirmed", "down", "unconfirmed")], [True, 2, ["gamma"], []])
    same(len(result["keys"]), 1)
    write_secret(beta, 2, "after")
    expect_shut_out(thief, [alpha, beta], "after")
    until(lambda: "this member has been revoked" in str(thief.findings()), SECONDS, thief.findings)
    alpha.logs("it has been revoked")

    thief.pause()       # whom gamma meets first is a race, and until then it trusts the thief
    gamma.start()
    await_cluster([alpha, beta, gamma])
    becomes(lambda: gamma.get("kv/after").status, 200)
    thief.resume()
    expect_shut_out(thief, [gamma], "after")
    same(alpha.revoke(root, "delta")["keys"], result["keys"])
    same(states(gamma), [("delta", "revoked")])
    alpha.says(0, "(it has been revoked): TLS with this address failed", "doctor")


@discovery()
def test_a_member_that_meets_the_thief_first_has_nothing_to_give_it(lab: Any) -> None:
    """It can get a later write only from a member that knows, and that one tells it the note first."""
    root = Pair(lab)
    alpha, beta, thief = trusting_cluster(lab, root, 3)
    beta.kill()
    thief.kill()  # else it would get the note, and pass it on as no thief would
    becomes(alpha.alive, ["alpha"])
    same(alpha.revoke(root, "gamma")["down"], ["beta"])
    write_secret(alpha, 1, "after")
    alpha.kill()
    beta.start()
    thief.start()
    thief.says(0, "", "join", beta.gossip_address)
    thief.says(0, "", "kv put", "-ack=2", "meanwhile", "1")
    alpha.start()
    alpha.says(0, "", "join", beta.gossip_address)
    until(lambda: beta.get("kv/after").status == 200, SECONDS, "beta has the write")
    expect_shut_out(thief, [beta, alpha], "after")


@discovery()
def test_doctor_tells_a_revoked_agent_that_has_no_links(lab: Any) -> None:
    root = Pair(lab)
    alpha, _, thief = trusting_cluster(lab, root, 3, detector="heartbeat", retry_join_once=True)
    same(alpha.revoke(root, "gamma")["complete"], True)
    thief.says(2, "has been revoked): members are out of this agent's reach", "doctor")


@discovery()
def test_a_revocation_survives_a_restart_of_all(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta, thief = trusting_cluster(lab, root, 3)
    same(alpha.revoke(root, "gamma")["without_data_dir"], [])
    write_secret(alpha, 2, "after")
    for peer in (alpha, beta):
        peer.kill()
    for peer in (beta, alpha):
        peer.start()
        expect_shut_out(thief, [peer], "after")
    thief.kill()
    thief.write_settings(data_dir=None)     # with a disk, it would first wait 30 s for its seeds
    thief.start()
    until(lambda: "revoked" in thief.get("bruit/ready").expect(503).json.get("Why", ""), SECONDS, "the reason")


@discovery(long=True)     # a member with a disk waits 30 s for a silent seed
def test_a_revoked_seed_that_still_runs_holds_no_restart_back(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta = trusting_cluster(lab, root, 2)
    alpha.revoke(root, "beta")
    alpha.kill()
    alpha.write_settings(retry_join=[beta.gossip_address])
    alpha.start()
    until(lambda: alpha.get("bruit/ready").status == 200, 2 * SECONDS, "it is ready")


@discovery()
def test_only_an_authority_or_an_administrator_revokes(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta = trusting_cluster(lab, root, 2, data_dir=None)
    for signer in (beta.own, Pair(lab), Pair(lab, Pair(lab), "URI:urn:bruit:admin")):
        assert "neither an authority" in alpha.revoke(signer, "beta")["error"]
    assert "belongs to the key" in alpha.revoke(root, "-signer-key=" + beta.own.key, "beta")["error"]
    assert "itself" in alpha.revoke(root, "alpha")["error"]
    assert "an authority's" in alpha.revoke(root, "-cert=" + root.certificate, "beta")["error"]
    assert "no certificate of betta" in alpha.revoke(root, "-cert=" + beta.own.certificate, "betta")["error"]
    assert "not revoked" in alpha.revoke(root, "-undo", "beta")["error"]
    alpha.says(0, "Nothing is revoked", "revoke", "-list")
    alpha.says(2, "Check the spelling", "revoke", "-signer=" + root.certificate, "betta")
    result = alpha.revoke(Pair(lab, root, "URI:urn:bruit:admin"), "beta")
    same((result["complete"], result["without_data_dir"], "tls-unstored" in alpha.findings()), (True, ["alpha"], True))
    assert "neither an authority" in alpha.revoke(Pair(lab), "beta")["error"]
    same((alpha.revoke(root, "beta")["keys"], alpha.tls()["notes"]), (result["keys"], "2"))
    assert "all 1 live members require it" in alpha.run("doctor")[1]


@discovery()
def test_a_mistake_is_undone_and_a_name_is_readmitted(lab: Any) -> None:
    root = Pair(lab)
    peers = alpha, beta, gamma = trusting_cluster(lab, root, 3)
    same(len(alpha.revoke(root, "GAMMA")["keys"]), 1)
    gamma.logs("this member has been revoked")
    same(beta.revoke(root, "-undo", "gamma")["complete"], True)
    await_cluster(peers)
    alpha.revoke(root, "gamma")
    renewed = root.issue("gamma")
    same(alpha.revoke(root, "-readmit", "-cert=" + renewed.certificate, "gamma")["complete"], True)
    gamma.says(1, "this member has been revoked", "join", beta.gossip_address)
    gamma.show(renewed)
    gamma.reload()
    gamma.says(0, "", "join", beta.gossip_address)      # or it waits for its next sync
    await_cluster(peers)
    same(states(gamma), [("gamma", "readmitted"), ("gamma", "replaced"), ("gamma", "undone")])
    assert "not banned" not in alpha.says(0, "", "revoke", "-signer=" + root.certificate,
                                          "-cert=" + gamma.own.certificate, "gamma")


@discovery()
def test_the_key_of_a_host_that_is_off_is_banned_under_any_name(lab: Any) -> None:
    root = Pair(lab)
    alpha = Peer(lab, "alpha", [root], root.issue("any"), tls_name="any.test")
    beta = Peer(lab, "beta", [root], root.issue("any"), alpha, tls_name="any.test")
    await_cluster([alpha, beta])
    beta.kill()
    same(alpha.revoke(root, "beta")["complete"], True)
    Peer(lab, "mallory", [root], beta.own, alpha, tls_name="any.test").logs("this member has been revoked")
    unused = root.issue("any")
    same(alpha.revoke(root, "-cert=" + unused.certificate, "spare")["complete"], True)
    Peer(lab, "eve", [root], unused, alpha, tls_name="any.test").logs("this member has been revoked")


@discovery()
def test_an_outdated_certificate_does_not_pass_for_the_key_in_use(lab: Any) -> None:
    root = Pair(lab)
    alpha, _, _ = trusting_cluster(lab, root, 3)
    outdated = "-cert=" + root.issue("gamma").certificate
    text = alpha.says(2, "also seen it with the key", "revoke", "-signer=" + root.certificate, outdated, "gamma")
    same(text.count(" and the key "), 1)
    same(len(alpha.revoke(root, "gamma")["keys"]), 2)
    same(alpha.revoke(root, outdated, "gamma")["complete"], True)


@discovery()
def test_an_undo_that_a_member_has_missed_does_not_end_its_new_revocation(lab: Any) -> None:
    """Repeats at one agent replace each other, so a script does not fill the table while a member is away."""
    root = Pair(lab)
    alpha, beta, gamma, delta = trusting_cluster(lab, root, 4)
    gamma.kill()
    delta.kill()
    for _ in range(9):
        beta.revoke(root, "-timeout=1ms", "gamma")
    same(beta.revoke(root, "gamma")["confirmed"], 2)
    beta.pause()
    alpha.revoke(root, "-timeout=1ms", "-undo", "gamma")
    beta.kill()
    alpha.stop(signal.SIGTERM)  # a crash could lose the note, since the command has not waited for the disk
    beta.start()
    for _ in range(2):
        beta.revoke(root, "-timeout=1ms", "gamma")
    alpha.start()
    for peer in (alpha, beta):
        becomes(lambda: states(peer), [("gamma", "revoked"), ("gamma", "undone")])  # noqa: B023


@discovery()
def test_a_key_that_several_members_have_is_banned_only_on_demand(lab: Any) -> None:
    root = Pair(lab)
    shared = root.issue("any")
    alpha = Peer(lab, "alpha", [root], root.issue("any"), tls_name="any.test")
    beta, gamma = (Peer(lab, name, [root], shared, alpha, tls_name="any.test") for name in ("beta", "gamma"))
    await_cluster([alpha, beta, gamma])
    alpha.says(0, "beta, gamma: it has the same private key", "doctor")
    assert "itself" in beta.revoke(root, "-shared", "gamma")["error"]
    result = alpha.revoke(root, "gamma")
    same([result[key] for key in ("complete", "keys", "shares_key", "confirmed")], [False, [], ["beta"], 2])
    result = alpha.revoke(root, "-shared", "gamma")
    same([result["complete"], len(result["keys"]), result["also_out"]], [True, 1, ["beta"]])
    becomes(alpha.alive, ["alpha"])


@discovery()
def test_a_crl_revokes_and_its_successor_replaces_it(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta, gamma = trusting_cluster(lab, root, 3)
    empty = write_file(lab, "empty.crl", root.run_ca("-gencrl", "-crl_lastupdate", "20200101000000Z").decode())
    same(alpha.revoke(root, "-crl=" + empty)["confirmed"], 3)
    root.run_ca("-revoke", gamma.own.certificate)
    crl = write_file(lab, "it.crl", root.run_ca("-gencrl").decode())
    assert "has signed the CRL" in alpha.revoke(Pair(lab), "-crl=" + crl)["error"]
    assert "the asked agent itself" in gamma.revoke(root, "-crl=" + crl)["error"]
    result = alpha.revoke(root, "-crl=" + crl)
    same([result[key] for key in ("complete", "confirmed", "also_out", "left")], [True, 2, ["gamma"], []])
    write_secret(beta, 2, "after")
    expect_shut_out(gamma, [alpha, beta], "after")
    assert "a newer CRL" in beta.revoke(root, "-crl=" + empty)["error"]
    same(states(beta), [("(CRL)", "revoked")])
    assert "a CRL may list its certificate" in alpha.revoke(root, "-undo", "gamma")["error"]
    alpha.says(0, "also those that earlier CRLs had", "revoke", "-signer=" + root.certificate, "-undo", result["id"])
    assert "this CRL was undone" in beta.revoke(root, "-crl=" + crl)["error"]


@discovery()
def test_a_failed_member_that_a_crl_lists_has_left_unless_it_has_renewed(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta, gamma, delta = trusting_cluster(lab, root, 4)
    for peer in (gamma, delta):
        root.run_ca("-revoke", peer.own.certificate)
    delta.says(0, "", "join", beta.gossip_address)
    beta.pause()        # so it misses the renewal
    delta.kill()
    delta.show(root.issue("delta"))
    delta.start()
    for peer in (gamma, delta):
        peer.says(0, "", "join", alpha.gossip_address)
        peer.kill()
    beta.resume()
    await_cluster([alpha, beta])
    result = beta.revoke(root, "-crl=" + write_file(lab, "it.crl", root.run_ca("-gencrl").decode()))
    same([result[key] for key in ("complete", "also_out", "down")], [True, ["gamma"], ["delta"]])
    becomes(lambda: [alpha.members()[name].status for name in ("gamma", "delta")], ["left", "failed"])


@discovery()
def test_a_crl_from_the_future_blocks_no_later_one(lab: Any) -> None:
    root = Pair(lab)
    alpha, _ = trusting_cluster(lab, root, 2)
    assert "dated more than an hour ahead" in alpha.revoke(root, "-crl=" + crl_of(root, 9000))["error"]
    same(alpha.revoke(root, "-crl=" + crl_of(root, 2020))["complete"], True)


@discovery()
def test_a_crl_from_before_1970_blocks_no_later_one(lab: Any) -> None:
    root = Pair(lab)
    alpha, _ = trusting_cluster(lab, root, 2)
    same([alpha.revoke(root, "-crl=" + crl_of(root, year)).get("complete") for year in (1969, 2020, 1968)],
         [True, True, None])


@discovery()
def test_a_delta_or_a_part_replaces_no_crl_even_if_not_marked_critical(lab: Any) -> None:
    root = Pair(lab)
    [alpha] = trusting_cluster(lab, root, 1)
    for extension in ("2.5.29.27=DER:020101", "2.5.29.28=DER:30038201FF", "1.2.3.4=critical,DER:0500"):
        crl = write_file(lab, "it.crl", root.run_ca("-gencrl", "-crlexts", "e", extensions=extension).decode())
        assert "give a complete one" in alpha.revoke(root, "-crl=" + crl).get("error", ""), extension


@discovery()
def test_of_crls_from_one_second_the_greater_number_wins(lab: Any) -> None:
    root = Pair(lab)
    alpha, _ = trusting_cluster(lab, root, 2)
    replace(root.folder + "/number", "FD\n")
    crls = [write_file(lab, f"{i}.crl", root.run_ca("-gencrl", "-crl_lastupdate", "20200101000000Z").decode())
            for i in range(6)]
    same([alpha.revoke(root, "-crl=" + crl).get("complete") for crl in [*crls, crls[4]]], [True] * 6 + [None])


@discovery({form: {"form": form} for form in ("uncompressed", "compressed")})
def test_a_root_that_is_issued_again_keeps_its_revocations(lab: Any, form: str) -> None:
    root, extended = Pair(lab), Pair(lab)
    openssl("ec", "-in", root.key, "-conv_form", form, "-out", extended.key)
    openssl("x509", "-in", root.certificate, "-signkey", extended.key, "-days", "7300", "-out", extended.certificate)
    alpha, beta, gamma, delta = trusting_cluster(lab, root, 4)
    same(alpha.revoke(root, "delta")["complete"], True)
    alpha.trust(extended)
    alpha.reload()
    same(alpha.revoke(extended, "gamma")["confirmed"], 2)
    beta.trust(root, extended)
    for peer in (alpha, beta):
        peer.kill()
    for peer in (alpha, beta):
        peer.start()
        same(states(peer), [("delta", "revoked"), ("gamma", "revoked")])
    becomes(alpha.alive, ["alpha", "beta"])
    for thief in (gamma, delta):
        for peer in (alpha, beta):
            thief.says(1, "this member has been revoked", "join", peer.gossip_address)
    assert "2 authorities" not in beta.run("doctor")[1]


@discovery()
def test_a_crl_counts_against_the_certificates_that_a_member_shows(lab: Any) -> None:
    """Beta still lists earlier certificates of the root and of the intermediate, which nobody shows."""
    old_root = Pair(lab)
    old = Pair(lab, old_root)
    root, middle = old_root.again(old_root), old.again(old_root)
    alpha = Peer(lab, "alpha", [root, middle], middle.issue("alpha"))
    beta = Peer(lab, "beta", [old_root, old], middle.issue("beta"), alpha)
    await_cluster([alpha, beta])
    for outdated in (old, old_root):
        root.run_ca("-revoke", outdated.certificate)
    same(alpha.revoke(root, "-crl=" + crl_of(root, 2020))["confirmed"], 2)
    beta.says(0, "", "join", alpha.gossip_address)
    for name, forged in (("gamma", old.again(Pair(lab))), ("delta", old.again(root, days=-1))):
        thief = Peer(lab, name, [root, middle], forged.issue(name))     # beta's own copy vouches for it
        thief.says(1, "this member has been revoked", "join", beta.gossip_address)


@discovery()
def test_an_intermediate_that_a_crl_has_revoked_cannot_undo_that(lab: Any) -> None:
    root = Pair(lab)
    middle = Pair(lab, root)
    alpha, _ = trusting_cluster(lab, root, 2)
    root.run_ca("-revoke", middle.certificate)
    crl = alpha.revoke(root, "-crl=" + write_file(lab, "it.crl", root.run_ca("-gencrl").decode()))
    for signer in (middle, Pair(lab, middle, "URI:urn:bruit:admin")):
        for words in (["-undo", crl["id"]], ["beta"]):
            assert "neither an authority" in alpha.revoke(signer, *words)["error"]
    same(states(alpha), [("(CRL)", "revoked")])


@discovery()
def test_an_intermediate_that_has_revoked_stays_listed_until_it_is_retired(lab: Any) -> None:
    root = Pair(lab)
    middle, successor = Pair(lab, root), Pair(lab, root)
    alpha = Peer(lab, "alpha", [middle, root], middle.issue("alpha"))
    thief = Peer(lab, "beta", [middle, root], middle.issue("beta"), alpha)
    await_cluster([alpha, thief])
    alpha.revoke(middle, "beta")
    alpha.trust(root)
    alpha.says(1, "lacks the intermediate", "reload")
    alpha.kill()
    code, out, error = lab.command("ours", "agent", "-node=alpha", "-bind=" + alpha.gossip_address,
                                   "-rpc-addr=" + alpha.rpc_text, f"-config-file={alpha.files}/settings.json")
    assert code == 1 and "lacks the intermediate" in out + error, out + error
    alpha.trust(middle, successor, root)
    alpha.show(successor.issue("alpha"))
    alpha.start()
    assert "beta: it is revoked only by" in alpha.run("doctor")[1]
    alpha.revoke(successor, "beta")
    alpha.trust(successor, root)
    alpha.reload()
    thief.says(1, "this member has been revoked", "join", alpha.gossip_address)


def crl_of(issuer: Pair, year: int) -> str:
    return write_file(issuer.lab, "it.crl", issuer.run_ca("-gencrl", "-crl_lastupdate", f"{year}0101000000Z").decode())


@discovery()
def test_the_crl_of_an_intermediate_outlasts_its_place_in_the_file(lab: Any) -> None:
    root = Pair(lab)
    middle = Pair(lab, root)
    alpha, stolen = Peer(lab, "alpha", [middle, root], root.issue("alpha")), middle.issue("beta")
    middle.run_ca("-revoke", stolen.certificate)
    alpha.revoke(middle, "-crl=" + crl_of(middle, 2020))
    alpha.trust(root)
    alpha.reload()
    Peer(lab, "beta", [root], stolen).says(1, "this member has been revoked", "join", alpha.gossip_address)


@discovery()
def test_an_issuer_has_one_crl_under_whichever_authorities(lab: Any) -> None:
    root = Pair(lab)
    middle = Pair(lab, root)
    low = Pair(lab, middle)
    listed = Pair(lab)
    replace(listed.certificate, low.chain.removesuffix(middle.chain))
    alpha, beta = Peer(lab, "alpha", [listed, root], root.issue("alpha")), Peer(lab, "beta", [root], low.issue("beta"))
    undone, mended = "-crl=" + crl_of(low, 2020), crl_of(low, 2022)
    low.run_ca("-revoke", beta.own.certificate)
    wrong = "-crl=" + crl_of(low, 2021)
    alpha.revoke(low, "-undo", alpha.revoke(low, undone)["id"])
    alpha.trust(middle, listed, root)
    alpha.reload()
    assert "this CRL was undone" in alpha.revoke(low, undone).get("error", "")
    alpha.trust(listed, root)
    alpha.reload()
    alpha.revoke(low, wrong)
    alpha.trust(middle, listed, root)
    alpha.reload()
    beta.says(1, "this member has been revoked", "join", alpha.gossip_address)
    alpha.revoke(low, "-crl=" + mended)
    same(states(alpha), [("(CRL)", "empty"), ("(CRL)", "replaced")])
    beta.says(0, "", "join", alpha.gossip_address)


@discovery()
def test_a_file_with_several_crls_or_certificates_is_not_taken_in_part(lab: Any) -> None:
    root = Pair(lab)
    [alpha] = trusting_cluster(lab, root, 1)
    first, second = (text_of(crl_of(root, year)).encode() for year in (2020, 2021))
    der, path = openssl("crl", "-outform", "der", text=first), Path(root.folder, "all.crl")
    for text in (first + second, first + second[:-100], second[10:] + first, der + der):
        path.write_bytes(text)
        assert "several CRLs" in alpha.revoke(root, f"-crl={path}").get("error", "")
    for text in (der, b"a comment\n" + second + text_of(root.certificate).encode()):
        path.write_bytes(text)
        same(alpha.revoke(root, f"-crl={path}")["confirmed"], 1)
    both = write_file(lab, "both.pem", root.issue("beta").chain + root.issue("beta").chain)
    assert "several members' certificates" in alpha.revoke(root, "-cert=" + both, "beta").get("error", "")


def split_crl(crl: bytes) -> tuple[bytes, bytes]:
    """The signed part, which must be shorter than 128 bytes, and the two fields of its signature."""
    start = crl.index(0x30, 1)
    end = start + 2 + crl[start + 1]
    return crl[start:end], crl[end:]


def mark_of(pair: Pair) -> bytes:
    return sha256(openssl("pkey", "-in", pair.key, "-pubout", "-outform", "der")[-65:]).digest()


@discovery()
def test_an_intermediate_that_signs_the_crl_of_its_root_does_not_take_its_place(lab: Any) -> None:
    root = Pair(lab)
    middle = Pair(lab, root)
    [alpha] = trusting_cluster(lab, root, 1)
    real = root.run_ca("-gencrl").decode()
    text, fields = split_crl(b64decode(real.split("-----")[2]))
    Path(alpha.files, "text").write_bytes(text)
    signature = b"\0" + openssl("dgst", "-sha256", "-sign", middle.key, alpha.files + "/text")
    twin = text + fields[:2 + fields[1]] + bytes([3, len(signature)]) + signature
    Path(alpha.files, "twin.crl").write_bytes(bytes([0x30, 0x81, len(twin)]) + twin)
    first = alpha.revoke(middle, f"-crl={alpha.files}/twin.crl")
    second = alpha.revoke(root, "-crl=" + write_file(lab, "it.crl", real))
    assert first["id"] != second["id"]
    same(states(alpha), [("(CRL)", "empty")] * 2)


@discovery(long=True)
def test_doctor_warns_before_the_table_is_full(lab: Any) -> None:
    """Bytes after a signer's certificate do not count, but take room. So 49 notes fill three quarters."""
    root = Pair(lab)
    [alpha] = trusting_cluster(lab, root, 1, data_dir=None)
    rpc = alpha.rpc()
    head = b"bruit note 1\n\1" + rpc.call("tls-notes", has_answer=True)["Authorities"]
    for _ in range(49):
        same("tls-full" in alpha.findings(), False)
        issuer = Pair(lab, root)
        crl, signer = (b64decode(pem.split("-----")[2]) for pem in (issuer.run_ca("-gencrl").decode(), issuer.chain))
        text, signature = split_crl(crl)
        text = mark_of(issuer) + text
        note = head + len(text).to_bytes(4, "big") + text + len(signature).to_bytes(2, "big") + signature + signer
        rpc.call("tls-note", {"Note": note.ljust(65000)}, has_answer=True)
    same(alpha.findings()["tls-full"], "alpha (75 %)")


@discovery()
def test_another_signature_does_not_bring_an_undone_crl_back(lab: Any) -> None:
    root = Pair(lab)
    [alpha] = trusting_cluster(lab, root, 1)
    dates = ("-crl_lastupdate", "20200101000000Z", "-crl_nextupdate", "20200102000000Z")
    first, second = ("-crl=" + write_file(lab, "it.crl", root.run_ca("-gencrl", *dates).decode()) for _ in range(2))
    alpha.revoke(root, "-undo", alpha.revoke(root, first)["id"])
    assert "this CRL was undone" in alpha.revoke(root, second).get("error", "")


@discovery()
def test_a_name_without_a_banned_key_is_not_readmitted(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta, gamma = trusting_cluster(lab, root, 3)
    until(lambda: "gamma" in text_of(alpha.files + "/data/members.state"), SECONDS, "alpha stores its members")
    for peer in (gamma, beta, alpha):
        peer.kill()
    for peer in (alpha, beta):
        peer.start()
    await_cluster([alpha, beta])
    until(lambda: "gamma" in alpha.members(), SECONDS, "alpha knows its members again")
    text = alpha.says(2, "Nobody knows its key", "revoke", "-signer=" + root.certificate, "gamma")
    assert "2 of 2 live members" in text, text
    renewed = "-cert=" + root.issue("gamma").certificate
    assert "no key of gamma is banned" in alpha.revoke(root, "-readmit", renewed, "gamma")["error"]
    alpha.revoke(root, "-cert=" + gamma.own.certificate, "gamma")
    readmitted = alpha.revoke(root, "-readmit", renewed, "gamma")
    assert readmitted["complete"], readmitted


@discovery()
def test_the_keys_of_an_earlier_host_do_not_readmit_a_name(lab: Any) -> None:
    old, new = Pair(lab), Pair(lab)
    alpha = Peer(lab, "alpha", [old, new], old.issue("alpha"))
    alpha.revoke(old, "-cert=" + old.issue("beta").certificate, "beta")
    renewed = "-cert=" + new.issue("beta").certificate
    alpha.revoke(new, "-readmit", renewed, "beta")
    same(alpha.revoke(new, "beta")["keys"], [])
    assert "no key of beta is banned" in alpha.revoke(new, "-readmit", renewed, "beta")["error"]


@discovery()
def test_more_keys_than_a_report_has_room_for_are_banned_by_a_repeat(lab: Any) -> None:
    root = Pair(lab)
    alpha, gamma = trusting_cluster(lab, root, 3)[::2]
    for _ in range(9):
        gamma.show(root.issue("gamma"))
        gamma.reload()
        gamma.says(0, "", "join", alpha.gossip_address)
    alpha.says(2, "more keys than they can report", "revoke", "-signer=" + root.certificate, "gamma")
    result = alpha.revoke(root, "gamma")
    same((result["complete"], len(result["keys"])), (True, 10))


@discovery()
def test_a_name_lapses_with_its_pattern_and_is_revoked_again(lab: Any) -> None:
    root = Pair(lab)
    alpha = Peer(lab, "alpha", [root], Pair(lab, root, "DNS:alpha.test,URI:spiffe://prod/alpha"))
    first = alpha.revoke(root, "-cert=" + root.issue("beta").certificate, "beta")
    alpha.reload(tls_name="spiffe://prod/{name}")
    same(states(alpha), [("beta", "lapsed")])
    same(alpha.revoke(root, "beta")["keys"], first["keys"])
    same(states(alpha), [("beta", "lapsed"), ("beta", "revoked")])
    alpha.revoke(root, "-undo", "beta")
    alpha.reload(tls_name=PATTERN)
    same(states(alpha), [("beta", "undone")] * 2)


@discovery()
def test_a_repeat_under_a_wider_pattern_outlasts_the_first_pattern(lab: Any) -> None:
    root = Pair(lab)
    alpha = Peer(lab, "alpha", [root], Pair(lab, root, "DNS:alpha.test,DNS:alpha.next"))
    alpha.revoke(root, "beta")
    alpha.reload(tls_name=PATTERN + ",{name}.next")
    for _ in range(2):
        alpha.revoke(root, "beta")
    alpha.reload(tls_name="{name}.next")
    same(states(alpha), [("beta", "lapsed"), ("beta", "revoked")])


@discovery()
def test_what_ends_with_an_authority_is_announced(lab: Any) -> None:
    old, new = Pair(lab), Pair(lab)
    alpha = Peer(lab, "alpha", [old, new], new.issue("alpha"))
    await_cluster([alpha, Peer(lab, "beta", [old, new], new.issue("beta"), alpha)])
    alpha.revoke(old, "gamma")
    assert "first see the warnings" in alpha.says(0, "gamma: it is revoked only by an authority", "doctor")
    alpha.revoke(new, "gamma")
    assert "revoked only by" not in alpha.run("doctor")[1]
    stolen = "-cert=" + new.issue("delta").certificate
    for signer in (old, new):
        alpha.revoke(signer, stolen, "delta")
        alpha.revoke(signer, "-readmit", "-cert=" + new.issue("delta").certificate, "delta")
        same("delta: it is revoked only by" in alpha.run("doctor")[1], signer is old)
    second = int(time.time())
    until(lambda: int(time.time()) > second + 1, 5, "a new certificate has a later date")
    later = "-cert=" + new.issue("delta").certificate
    for signer in (old, new):
        alpha.revoke(signer, "-readmit", later, "delta")
        same("delta: it is revoked only by" in alpha.run("doctor")[1], signer is old)
    alpha.says(0, "sign with the one that stays", "revoke", "-signer=" + old.certificate, "-undo", "gamma")


@discovery()
def test_a_crl_and_a_lift_that_end_with_an_intermediate_are_announced(lab: Any) -> None:
    root = Pair(lab)
    old, new = Pair(lab, root), Pair(lab, root)
    low = Pair(lab, old)
    alpha = Peer(lab, "alpha", [old, new, root], old.issue("alpha"))
    await_cluster([alpha, beta := Peer(lab, "beta", [root, new, old], new.issue("beta"), alpha)])
    lifts = (("-readmit", "-cert=" + new.issue("gamma").certificate, "gamma"), ("-undo", "delta"))
    for *lift, name in lifts:
        alpha.revoke(root, "-cert=" + old.issue(name).certificate, name)
        alpha.revoke(old, *lift, name)
    crl = alpha.revoke(low, "-crl=" + crl_of(low, 2020))["id"]
    alpha.says(0, "1 from no. 1, 1 from no. 2, 2 from no. 3: go on, but drop only those with 0", "doctor")
    alpha.show(new.issue("alpha"))
    alpha.reload()
    text = alpha.says(0, "0 from no. 1, 2 from no. 2, 2 from no. 3", "doctor")
    assert f"CRL {crl}: it is revoked only by" in text, text
    assert re.search("(gamma, delta|delta, gamma): its revocation is lifted only by", text), text
    for words in (*lifts, ("-undo", crl)):
        alpha.revoke(new if words in lifts else old, *words)
    assert "only by" not in beta.says(0, "2 from no. 1, 2 from no. 2, 0 from no. 3", "doctor")
    alpha.trust(new, root)
    alpha.reload()
    same(states(alpha), [("(CRL)", "untrusted"), ("delta", "undone"), ("gamma", "readmitted"), ("gamma", "replaced"),
                         ("gamma", "untrusted")])


@discovery()
def test_a_note_that_only_one_agent_has_is_no_success(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta, gamma, delta = trusting_cluster(lab, root, 4)
    same(alpha.revoke(root, "delta")["alone"], False)
    delta.says(2, "Only this agent has confirmed it", "revoke", "-signer=" + root.certificate, "-timeout=200ms", "beta")
    newcomer = Peer(lab, "epsilon", [root], root.issue("epsilon"))
    result = newcomer.revoke(root, "-cert=" + gamma.own.certificate, "gamma")
    same((result["alone"], result["complete"]), (True, False))
    alpha.says(0, "", "leave")
    same(states(beta), [("delta", "revoked")])


@discovery()
def test_members_that_have_left_or_cannot_write_do_not_pass_for_holders(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta, _ = trusting_cluster(lab, root, 3)
    beta.says(0, "", "leave")
    becomes(alpha.alive, ["alpha", "gamma"])
    resource.prlimit(alpha.process.pid, resource.RLIMIT_FSIZE, (0, 0))
    result = alpha.revoke(root, "-timeout=200ms", "gamma")
    same((result["alone"], result["left"], result["unsaved"]), (True, ["beta"], ["alpha"]))


HUNG_SYNC = """
#include <sys/syscall.h>
#include <unistd.h>
int fdatasync(int fd) { while (access(HANG, F_OK) == 0) usleep(10000); return syscall(SYS_fdatasync, fd); }
int fsync(int fd) { return fdatasync(fd); }
"""


@discovery()
def test_a_note_that_waits_for_a_disk_is_no_success(lab: Any) -> None:
    root, binaries = Pair(lab), lab.binaries
    skip_if_static(binaries["ours"])
    alpha, _ = trusting_cluster(lab, root, 2)
    source = write_file(lab, "disk.c", HUNG_SYNC)
    hang, library = source + ".hang", source + ".so"
    subprocess.run(["cc", "-shared", "-fPIC", f'-DHANG="{hang}"', "-o", library, source], check=True)
    program = write_file(lab, "bruit", f"""#!/bin/sh
        LD_PRELOAD={library} ASAN_OPTIONS=verify_asan_link_order=0 exec "{binaries["ours"]}" "$@" """)
    os.chmod(program, 0o700)
    lab.binaries = dict(binaries, ours=program)
    gamma = Peer(lab, "gamma", [root], root.issue("gamma"), alpha)
    lab.binaries = binaries
    until(lambda: "gamma" in alpha.alive() and gamma.get("bruit/ready").status == 200, SECONDS, "gamma has joined")
    replace(hang, "")
    result = alpha.revoke(root, "-timeout=500ms", "beta")
    os.unlink(hang)
    same(result["complete"], False)
    assert "gamma" in result["unsaved"] + result["unconfirmed"] and result["without_data_dir"] == [], result
    same(alpha.revoke(root, "beta")["complete"], True)


@discovery(long=True)
def test_doctor_blames_no_address_for_a_member_that_has_returned_once(lab: Any) -> None:
    root, other = Pair(lab), Pair(lab)
    alpha, beta, gamma = trusting_cluster(lab, root, 3)
    started = 0.0
    for _ in range(2):
        await_cluster([alpha, beta, gamma])
        until(lambda since=started: alpha.log_since(since, "The watch link with gamma is up"), SECONDS,
              "the link, whose end proves a crash")
        gamma.kill()
        alpha.says(0, "", "wait", "-node=gamma", "-status=failed")
        assert "-advertise" not in alpha.says(2, "has not returned", "doctor")
        started = now()
        gamma.start()
    await_cluster([alpha, beta, gamma])
    gamma.trust(other)
    gamma.show(other.issue("gamma"))
    gamma.reload()
    alpha.says(0, "", "wait", "-node=gamma", "-status=failed")
    until(lambda: re.search(r"\A(?!.*-advertise).*TLS with this address fails", alpha.run("doctor")[1], re.DOTALL),
          SECONDS, "doctor names the refusal, and no address")


@discovery()
def test_doctor_tells_members_that_were_revoked_together(lab: Any) -> None:
    root = Pair(lab)
    shared = root.issue("any")
    alpha = Peer(lab, "alpha", [root], root.issue("any"), tls_name="any.test")
    beta, gamma = (Peer(lab, name, [root], shared, alpha, tls_name="any.test") for name in ("beta", "gamma"))
    await_cluster([alpha, beta, gamma])
    alpha.revoke(root, "-shared", "gamma")
    beta.logs("this member has been revoked")
    text = beta.says(2, "has been revoked): members are out of this agent's reach", "doctor")
    assert "Allow TCP" not in text and "stopped or starved" not in text


@discovery()
def test_it_acts_but_fails_while_members_lack_require_or_are_silent(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta, gamma, _ = trusting_cluster(lab, root, 4, encrypt_key=random_key(16), tls_mode="require")
    beta.reload(tls_mode="send")
    gamma.pause()
    result = alpha.revoke(root, "-timeout=500ms", "delta")
    same((result["complete"], result["not_requiring"]), (False, ["beta"]))
    same((result["unconfirmed"] + result["down"], states(beta)), (["gamma"], [("delta", "revoked")]))
