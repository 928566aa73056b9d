"""What the commands for certificates tell an operator, where a wrong word would lead to a wrong step."""
import os
import time
from pathlib import Path
from typing import Any

from certificates import openssl
from harness import SECONDS, becomes, discovery, folder, same, write_file
from support import random_key, until
from trust import Pair, Peer, await_cluster, replace, settings_for, text_of, trusting_cluster


@discovery()
def test_doctor_waits_for_a_member_that_has_left_or_is_refused(lab: Any) -> None:
    root, new = Pair(lab), Pair(lab)
    alpha = Peer(lab, "alpha", [root, new], root.issue("alpha"), tls_mode="accept")
    beta, gamma = (Peer(lab, name, [root, new], root.issue(name), alpha, tls_mode="accept")
                   for name in ("beta", "gamma"))
    await_cluster([alpha, beta, gamma])
    for peer in (beta, gamma):
        peer.says(0, "", "leave")
    becomes(lambda: {member.status for member in alpha.members().values()}, {"alive", "left"})
    same(alpha.run("doctor")[1].count("and 1 more would miss the step: do not go on yet"), 2)
    alpha.revoke(root, "-cert=" + gamma.own.certificate, "gamma")
    same(alpha.run("doctor")[1].count("beta would miss the step: do not go on yet"), 2)
    alpha.says(0, "", "force-leave", "-prune", "beta")
    until(lambda: "beta" not in alpha.members(), SECONDS, "beta is removed")
    text = alpha.run("doctor")[1]
    assert "go on with send" in text and "no. 2: go on" in text, text
    alpha.reload(tls_mode="require")
    delta = Peer(lab, "delta", [root, new], root.issue("delta"), alpha, tls_mode="accept")
    until(lambda: "tls-mode" in delta.findings() and "alone" not in delta.findings(), SECONDS, delta.findings)
    same(delta.run("doctor")[1].count("has not joined the others: do not go on yet"), 2)
    why = delta.get("bruit/ready").json["Why"]
    assert "lets it into no cluster" in why, why


@discovery()
def test_a_file_in_the_way_ends_a_command_before_it_acts(lab: Any) -> None:
    root, out = Pair(lab), folder(lab)
    [alpha] = trusting_cluster(lab, root, 1)
    key = text_of(root.key)
    assert "already exists" in alpha.revoke(root, "-out=" + root.key, "beta").get("error", "")
    same((text_of(root.key), alpha.tls()["notes"]), (key, "0"))
    replace(out + "/note.new", key)
    alpha.revoke(root, f"-out={out}/note", "beta")
    same((Path(out, "note").read_bytes()[:10], text_of(out + "/note.new")), (b"bruit note", key))
    for names in (("q", "q"), ("z-key", "z")):
        code, _, error = lab.command("ours", "tls", "cert", "-ca-file=" + root.certificate, "-ca-key-file=" + root.key,
                                     "-out=" + out, *names)
        same((code, "two of the names" in error, sorted(os.listdir(out))), (1, True, ["note", "note.new"]))


@discovery()
def test_an_undo_names_the_note_that_still_bans_the_key(lab: Any) -> None:
    root = Pair(lab)
    alpha, _, gamma = trusting_cluster(lab, root, 3)
    alpha.revoke(root, "gamma")
    first = alpha.revoke(root, "-readmit", "-cert=" + root.issue("gamma").certificate, "gamma")
    assert "-undo " + first["id"] in alpha.revoke(root, "-undo", "gamma")["error"]
    alpha.revoke(root, "-cert=" + gamma.own.certificate, "gamma")
    result = alpha.revoke(root, "-undo", "gamma")
    same((result["complete"], result["still_banned"]), (True, [{"key": first["keys"][0], "id": first["id"]}]))
    result = alpha.revoke(root, "-undo", first["id"].upper())
    same((result["complete"], result["still_banned"], result["left"], result["freed"]), (True, [], [], first["keys"]))


@discovery()
def test_a_certificate_from_before_the_revocation_is_not_readmitted(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta = trusting_cluster(lab, root, 2)
    earlier = beta.own
    beta.show(root.issue("beta"))
    beta.reload()
    beta.says(0, "", "join", alpha.gossip_address)
    alpha.revoke(root, "-cert=" + beta.own.certificate, "beta")
    result = alpha.revoke(root, "-readmit", "-cert=" + earlier.certificate, "beta")
    assert "members have seen beta with its key" in result.get("error", ""), result
    assert "another name may ban its key" in alpha.revoke(root, "-undo", "gamma")["error"]


@discovery()
def test_revoke_tells_who_cannot_take_a_note_and_what_a_crl_frees(lab: Any) -> None:
    root, new = Pair(lab), Pair(lab)
    alpha, _ = trusting_cluster(lab, root, 2)
    for year in (2020, 2021):
        crl = write_file(lab, "it.crl", root.run_ca("-gencrl", "-crl_lastupdate", f"{year}0101000000Z").decode())
        text = alpha.says(0, "", "revoke", "-signer=" + root.certificate, "-crl=" + crl)
        same("only those listed is free" in text, year == 2021)
    alpha.trust(root, new)
    alpha.reload()
    becomes(lambda: alpha.revoke(new, "-timeout=300ms", "gamma").get("distrusting"), ["beta"])


@discovery()
def test_no_certificate_or_file_is_passed_over_without_a_word(lab: Any) -> None:
    root, other = Pair(lab), Pair(lab)
    settings = settings_for(root)
    path, first = Path(folder(lab), "ca.pem"), Path(root.certificate).read_bytes()
    config = write_file(lab, "it.json", {**settings, "tls_ca_file": str(path)})
    lines = Path(other.certificate).read_bytes().splitlines(keepends=True)
    for more, wanted, words in ((b"".join(b"  " + line for line in lines), 1, "an indented one"),
                                (openssl("x509", "-in", other.certificate, "-outform", "der"), 1, "in DER"),
                                (b"\n\xef\xbb\xbf" + b"".join(lines), 0, "is valid"),
                                (root.issue("beta").chain.encode(), 1, "no authority"),
                                (b"".join(b"# " + line for line in lines), 0, "is valid")):
        path.write_bytes(first + more)
        code, out, error = lab.command("ours", "validate", config)
        same((code, words in out + error), (wanted, True))
    os.remove(settings["tls_key_file"])
    code, _, error = lab.command("ours", "validate", config)
    same((code, settings["tls_key_file"] + "' does not exist here" in error), (0, True))


@discovery()
def test_an_expired_certificate_does_not_bar_the_way_back(lab: Any) -> None:
    root = Pair(lab)
    [alpha] = trusting_cluster(lab, root, 1, encrypt_key=random_key(32), tls_mode="require")
    request = openssl("x509", "-x509toreq", "-copy_extensions", "copy", "-ext", "subjectAltName", "-in",
                      alpha.own.certificate, "-key", alpha.own.key)
    end = time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + 4))
    brief = root.run_ca("-notext", "-enddate", end, "-in", "/dev/stdin", text=request)
    replace(alpha.files + "/own.pem", brief.decode())
    alpha.reload()
    until(lambda: "has expired" in alpha.run("reload")[1], SECONDS, "the expiry")
    until(lambda: "WRONG    tls " in alpha.run("doctor")[1], SECONDS, "doctor sees the expiry")
    for mode in ("send", "accept"):
        alpha.write_settings(tls_mode=mode)
        alpha.says(0, "", "reload")
        same(alpha.tls()["mode"], mode)
    alpha.write_settings(tls_mode="send")
    alpha.says(1, "has expired", "reload")


@discovery({"accept": {"ahead": "require", "behind": "accept"}, "off": {"ahead": "send", "behind": "off"}})
def test_doctor_names_modes_that_are_two_steps_apart_on_both_sides(lab: Any, ahead: str, behind: str) -> None:
    peers = alpha, beta = trusting_cluster(lab, Pair(lab), 2, encrypt_key=random_key(32), tls_mode=behind)
    alpha.reload(tls_mode=ahead)
    alpha.says(1, "tls_mode" if behind == "accept" else "", "join", beta.gossip_address)
    for peer in peers:
        until(lambda: "Compare tls_mode on both hosts" in peer.run("doctor")[1], SECONDS, peer.findings)  # noqa: B023
    alpha.logs("has skipped a step")
    beta.reload(tls_mode=ahead)
    alpha.says(0, "", "join", beta.gossip_address)
    await_cluster(peers)


@discovery()
def test_doctor_at_off_takes_the_visit_of_a_member_that_has_failed_since_for_no_gap(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta = trusting_cluster(lab, root, 2, encrypt_key=random_key(32), tls_mode="off")
    alpha.reload(tls_mode="accept")
    alpha.revoke(root, "-timeout=1ms", "gone")
    beta.logs("a TLS client hello")
    alpha.kill()
    becomes(beta.alive, ["beta"])
    assert "tls-mode" not in beta.findings(), beta.findings()
    alpha.write_settings(tls_mode="require", retry_join=[beta.gossip_address])
    alpha.start()
    until(lambda: "tls-mode" in beta.findings(), SECONDS, beta.findings)


@discovery()
def test_doctor_blames_no_firewall_for_an_authority_that_was_dropped_early(lab: Any) -> None:
    root, new = Pair(lab), Pair(lab)
    alpha = Peer(lab, "alpha", [root, new], new.issue("alpha"))
    beta = Peer(lab, "beta", [root, new], root.issue("beta"), alpha)
    gamma = Peer(lab, "gamma", [root, new], new.issue("gamma"), alpha)     # it passes the datagram key on
    await_cluster([alpha, beta, gamma])
    alpha.trust(new)
    alpha.reload()
    becomes(lambda: beta.findings().keys() & {"tls-shut-out", "no-link"}, {"tls-shut-out"})
