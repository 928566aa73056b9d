"""Certificates that look right and are not: the types of names, and authorities that resemble each other."""
from pathlib import Path
from typing import Any

from certificates import NEW_KEY, openssl
from harness import SECONDS, discovery, same, write_file
from support import until
from trust import Pair, Peer, await_cluster, replace, s_client, settings_for, text_of, trusting_cluster


def root_named(lab: Any, subject: str, key_of: Pair | None = None) -> Pair:
    root = Pair(lab)
    replace(root.key, text_of((key_of or root).key))
    openssl("req", "-config", "/dev/null", "-x509", "-key", root.key, "-subj", "/CN=" + subject, "-days", "90",
            "-addext", "basicConstraints=critical,CA:TRUE", "-addext", "subjectKeyIdentifier=hash", "-out",
            root.certificate)
    return root


def issue(root: Pair, name: str, identifier: str) -> Pair:
    own = Pair(root.lab)
    replace(own.folder + "/e", f"subjectAltName=DNS:{name}.test\nauthorityKeyIdentifier={identifier}\n")
    request = openssl("req", "-config", "/dev/null", *NEW_KEY, "-subj", "/CN=" + name, "-keyout", own.key, "-new")
    openssl("x509", "-req", "-CA", root.certificate, "-CAkey", root.key, "-days", "90", "-extfile", own.folder + "/e",
            "-out", own.certificate, text=request)
    return own


@discovery()
def test_the_type_of_an_alternative_name_counts(lab: Any) -> None:
    root = Pair(lab)
    for pattern, name, wanted in (("spiffe://test/a", "URI:spiffe://test/a", 0), ("a.test", "DNS:a.test", 0),
                                  ("spiffe://test/a", "DNS:spiffe://test/a", 1), ("a.test", "URI:a.test", 1)):
        own = Pair(lab, root, name)
        config = write_file(lab, "it.json", {**settings_for(root), "tls_cert_file": own.certificate,
                                             "tls_key_file": own.key, "tls_name": pattern, "node_name": "a"})
        same((name, lab.command("ours", "validate", config)[0]), (name, wanted))
    [alpha] = trusting_cluster(lab, root, 1)
    for kind, notes in (("DNS", "0"), ("URI", "1")):
        alpha.revoke(Pair(lab, root, kind + ":urn:bruit:admin"), "beta")
        same(alpha.tls()["notes"], notes)


@discovery()
def test_both_sides_call_an_authority_of_the_same_name_unknown(lab: Any) -> None:
    root, other = root_named(lab, "it"), root_named(lab, "it")
    alpha = Peer(lab, "alpha", [root], issue(root, "alpha", "none"))
    beta = Peer(lab, "beta", [other], issue(other, "beta", "none"), alpha)
    alpha.logs("it says that our certificate is from an unknown authority")
    beta.logs("its certificate is from an unknown authority")


@discovery()
def test_the_refusal_of_an_authority_with_a_new_serial_number_leads_out(lab: Any) -> None:
    old = root_named(lab, "it")
    new, identifier = root_named(lab, "it", old), "keyid,issuer:always"
    alpha = Peer(lab, "alpha", [old], issue(old, "alpha", identifier))
    alpha.trust(new)
    alpha.says(1, "list the authority's old and new certificate", "reload")
    alpha.trust(old)
    beta = Peer(lab, "beta", [new], issue(new, "beta", identifier), alpha)
    alpha.logs("it refuses our certificate")
    until(lambda: "old and new certificate" in str(beta.findings()), SECONDS, beta.findings)
    for peer, order in ((alpha, (old, new)), (beta, (new, old))):
        peer.trust(*order)
        peer.reload()
    await_cluster([alpha, beta])


@discovery({"name": {"subject": "other", "identifier": "keyid"},
            "serial": {"subject": "it", "identifier": "keyid,issuer:always"}})
def test_doctor_goes_on_only_after_handshakes(lab: Any, subject: str, identifier: str) -> None:
    """The asked agent gets on with both others, who refuse each other."""
    old = root_named(lab, "it")
    new = root_named(lab, subject, old)
    alpha = Peer(lab, "alpha", [old, new], issue(old, "alpha", identifier), tls_mode="accept")
    beta = Peer(lab, "beta", [old], issue(old, "beta", identifier), alpha, tls_mode="accept")
    gamma = Peer(lab, "gamma", [old, new], issue(new, "gamma", identifier), alpha, tls_mode="accept")
    await_cluster([alpha, beta, gamma])
    text = alpha.run("doctor")[1]
    assert "not all handshakes between them succeed: do not go on yet" in text and "beta, gamma: it" in text, text
    beta.reload(tls_mode="send")
    until(lambda: beta.run("join", gamma.gossip_address)[0] == 1 and "gamma at " in str(beta.findings()), SECONDS,
          beta.findings)
    beta.trust(old, new)
    beta.reload(tls_mode="accept")
    alpha.says(0, "go on with send", "doctor")


@discovery()
def test_an_empty_crl_revokes_nobody_and_a_damaged_file_may_have_revocations(lab: Any) -> None:
    root = Pair(lab)
    [alpha] = trusting_cluster(lab, root, 1)
    crl = write_file(lab, "it.crl", root.run_ca("-gencrl").decode())
    assert "tokens" not in alpha.says(2, "revokes nobody", "revoke", "-signer=" + root.certificate, "-crl=" + crl)
    alpha.says(0, "empty", "revoke", "-list")
    alpha.kill()
    for path in Path(alpha.files, "data").glob("state.db*"):
        path.write_bytes(b"?" * 4096)
    alpha.start(wait=False)
    alpha.logs("repeat each revocation")


@discovery()
def test_a_certificate_that_can_issue_others_is_no_members_and_no_administrators(lab: Any) -> None:
    root = Pair(lab)
    [alpha] = trusting_cluster(lab, root, 1)
    for right in ("keyUsage=digitalSignature,keyCertSign", "basicConstraints=CA:TRUE"):
        own = Pair(lab, root, "DNS:alpha.test,URI:urn:bruit:admin", key=(*NEW_KEY, "-addext", right))
        assert "can issue others" in alpha.revoke(own, "beta").get("error", "")
        assert "can issue others" in alpha.revoke(root, "-cert=" + own.certificate, "alpha")["error"]
        alpha.show(own)
        alpha.says(1, "basicConstraints=CA:FALSE", "reload")
    s_client(alpha, "-cert", own.certificate, "-key", own.key)
    alpha.logs("its certificate can issue others")
