"""Certificates that look right and are not: the types of names, and authorities that resemble each other."""
from pathlib import Path
from typing import Any

from certificates import NEW_KEY, openssl
from harness import SECONDS, discovery, same, write_file
from support import until
from trust import Pair, Peer, await_cluster, replace, settings_for, text_of, trusting_cluster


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
