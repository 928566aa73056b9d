"""`bruit invite -group`, the hosts that accept it, and `bruit revoke -group`. Each host is a folder."""
import base64
import hmac
import json
import re
import shutil
import socket
import ssl
from pathlib import Path
from typing import Any

from certificates import NEW_KEY, openssl
from harness import SECONDS, becomes, discovery, same
from support import until
from test_invite import Host, Site


def new_site(lab: Any) -> Site:
    site = Site(lab)
    site.init()
    return site


def alive(host: Host) -> list[str]:
    return sorted(row["name"] for row in json.loads(host.ask("members", "-status=alive", "-format=json"))["members"])


def chain_of(host: Host) -> list[str]:
    """The certificates of the host, of the invitation, and of the group's CA."""
    return re.findall(r"-----BEGIN.*?END CERTIFICATE-----\n", (host.folder / "member.pem").read_text(), re.DOTALL)


def key_of(line: str) -> bytes:
    """In PEM, read by docs/spec/wire/invitation.md."""
    digits = line.removeprefix("bruit2-invite-").upper()
    body = base64.b32decode(digits + "=" * (-len(digits) % 8))[4:]
    for _ in "name", "pattern":
        body = body[1 + body[0]:]
    return openssl("pkey", "-inform", "DER", text=body[4:4 + int.from_bytes(body[:4], "big")])


@discovery()
def test_groups_are_revoked_apart_and_from_an_old_copy_of_the_ca(lab: Any) -> None:
    site = new_site(lab)
    a, b, c, late = site.a, site.b, site.c, Host(site, "late", lab.block.address(3))
    shutil.copytree(site.top / "bruit-ca", site.top / "copy")
    for host, group in (b, "blue"), (c, "green"), (late, "blue"):
        host.accept(site.invite(f"-group={group}"))
    for host in a, b, c:
        host.start()
    c.await_members(3)
    becomes(lambda: alive(a), ["a", "b.blue", "c.green"])
    assert "asked agent itself" in b.ask("revoke", "-group=blue", code=1)
    assert "Revoked the group blue" in a.ask("revoke", "-group=blue", "-signer=copy/ca.pem")
    becomes(lambda: alive(a), ["a", "c.green"])
    assert "Check the spelling" in a.ask("revoke", "-group=geen", code=2)
    late.start()
    until(lambda: "revoked" in late.log.read_text(), SECONDS, late.log.read_text)
    same(alive(a), ["a", "c.green"])
    assert "choose a new name" in a.ask("invite", "-group=blue", code=1)
    [record] = [row["id"] for row in a.revocations() if row["signer"].startswith("group blue ")]
    a.ask("revoke", "-undo", record)
    site.invite(*a.login, "-group=blue")


def is_shut_out(host: Host) -> bool:
    answer = host.request("GET", "bruit/ready")
    return answer.status == 503 and "has been revoked" in answer.text


@discovery()
def test_a_revoked_majority_refuses_writes_also_after_a_restart_alone(lab: Any) -> None:
    site = new_site(lab)
    a, group = site.a, [site.b, site.c]
    a.start()
    for host in group:
        host.accept(site.invite("-group=blue"))
        host.start(f"-config-dir={host.folder}", f"-data-dir={host.folder}/data")
    for host in a, *group:
        host.await_members(3)
    a.ask("revoke", "-group=blue")
    becomes(lambda: [is_shut_out(host) for host in group], [True, True])
    a.kill()
    for host in group:
        assert "has been revoked" in host.ask("kv put", "key", "lost", code=1)
        host.process.terminate()
        host.process.wait()
        host.start(f"-config-dir={host.folder}", f"-data-dir={host.folder}/data")
        assert is_shut_out(host)


@discovery(long=True)
def test_a_host_of_a_group_is_reinstalled_and_revoked_alone(lab: Any) -> None:
    """The host `c` has no settings, and gets the invitation in a variable."""
    site = new_site(lab)
    a, b, c, line = site.a, site.b, site.c, site.invite("-group=worker")
    site.refuses("end in .worker", *c.agent_words, "-data-dir=c", "-node=c", "-join-token=/dev/stdin", text=line)
    a.start()
    c.start("-data-dir=c", BRUIT_JOIN_TOKEN=line)
    c.kill()
    c.start("-data-dir=c", BRUIT_JOIN_TOKEN=line)
    a.await_members(2)
    for is_reinstalled in False, True:
        if is_reinstalled:
            b.kill()
            shutil.rmtree(b.folder)
        b.accept(line)
        b.start()
        b.await_members(3)
    a.ask("revoke", "b.worker")
    becomes(lambda: alive(a), sorted(["a", socket.gethostname() + ".worker"]))
    b.kill()
    shutil.rmtree(b.folder)
    b.accept(line)    # its date would also admit the keys that the name had before
    assert "date of its group's invitation" in a.ask("revoke", "-readmit", "-cert=b/member.pem", "b.worker", code=1)
    for _ in range(2):    # hosts that have left need not confirm the end of their own group
        a.ask("revoke", "-group=worker")
        becomes(lambda: alive(a), ["a"])


@discovery(long=True)
def test_a_group_belongs_to_the_ca_that_invited_it(lab: Any) -> None:
    site = new_site(lab)
    a, b, c = site.a, site.b, site.c
    site.run(0, "tls", "ca", "-out=new")
    both = (site.top / "bruit-ca/ca.pem").read_text() + (site.top / "new/ca.pem").read_text()
    for folder in "a", "bruit-ca", "new":
        (site.top / folder / "ca.pem").write_text(both)
    line = site.invite("-group=worker", "-ca-file=new/ca.pem", "-ca-key-file=new/ca-key.pem", f"-seed={a.address}")
    b.accept(site.invite("-group=worker"))
    site.refuses("another certificate", *b.accept_words, text=line)
    c.accept(line)
    for host in a, b, c:
        host.start()
    a.await_members(3)
    assert "Still in the cluster: c.worker\n" in a.ask("revoke", "-group=worker", code=2)
    becomes(lambda: alive(a), ["a", "c.worker"])


@discovery()
def test_accept_names_the_host_and_keeps_no_secret_of_the_group(lab: Any) -> None:
    site = new_site(lab)
    line, warning = site.run(0, "invite", "-group=worker")
    assert "Its hosts end with it" in warning and "3653 days" in warning
    newer = site.invite("-group=worker")
    names = ["ip-10-0-3-7.ec2.internal", "WIN_7F3", "x" * 64, "a.bruit.internal", "worker", "named.worker"]
    for number, name in enumerate(names):
        for text, is_new in (line, True), (line, False), (newer, False):
            words = ["accept", f"-node={name}", f"-config-dir={number}", "-format=json"]
            answer = json.loads(site.run(0, *words, text=text)[0])
            same((answer["name"], answer["changed"]), (name.removesuffix(".worker") + ".worker", is_new))
        same((site.top / f"{number}/ca.pem").read_text(), (site.top / "bruit-ca/ca.pem").read_text())
    same(len({path.read_text() for path in site.top.glob("[0-9]/member-key.pem")}), len(names))
    assert "keeps its certificate" in site.run(0, "accept", "-config-dir=0", text=newer)[0]
    secret = key_of(line.strip()).splitlines()[1]
    assert not any(secret in content for content in site.files().values() if content)
    for name in "a*", "a,DNS:a", "a b", "x" * 240:
        site.refuses("another name with -node", "accept", f"-node={name}", "-config-dir=b", text=line)
    site.refuses("end in .other", "accept", "-config-dir=0", text=site.invite("-group=other"))
    site.refuses("no authority", "invite", "-ca-file=0/member.pem", "-ca-key-file=0/member-key.pem", "-seed=a", "x")
    for group in "", "a.b", "Worker", "x" * 41:
        site.refuses("small letters", "invite", f"-group={group}")
    for word in "b", "-ip=10.0.0.1", "-dns=b", "-out=b":
        site.refuses("do not go with -group", "invite", "-group=worker", word)


@discovery()
def test_a_groups_key_signs_no_other_name_and_no_revocation(lab: Any) -> None:
    site = new_site(lab)
    a, b, line = site.a, site.b, site.invite("-group=worker")
    b.accept(line)
    above, group, key = "".join(chain_of(b)[1:]), site.top / "group.pem", site.top / "group-key.pem"
    group.write_text(above)
    key.write_bytes(key_of(line))

    def issue(subject: str, names: str) -> None:
        request = openssl("req", "-new", "-key", str(b.folder / "member-key.pem"), "-subj", subject, "-addext",
                          "subjectAltName=critical,DNS:b.worker.bruit.internal" + names)
        made = openssl("x509", "-req", "-CA", str(group), "-CAkey", str(key), "-copy_extensions", "copy", text=request)
        (b.folder / "member.pem").write_text(made.decode() + above)

    issue("/", "")
    site.run(0, "validate", "b")
    for subject, name in [("/CN=a", "DNS:c.worker.bruit.internal"), *(("/", name) for name in (
            "DNS:a.bruit.internal", "DNS:worker.bruit.internal", "DNS:coworker.bruit.internal", "DNS:*.bruit.internal",
            "DNS:a", "IP:10.0.0.1", "IP:::1", "URI:spiffe://bruit.internal/a", "email:a@bruit.internal"))]:
        issue(subject, "," + name)
        site.refuses("name constraints", "validate", "b")
    a.start()
    issue("/", ",URI:urn:bruit:admin")
    for signer in "group.pem", "b/member.pem":
        assert "neither an authority" in a.ask("revoke", f"-signer={signer}", "c", code=1)
    (site.top / "index").touch()
    (site.top / "crl.cnf").write_text(f"[ca]\ndefault_ca=ca\ndatabase={site.top}/index\ndefault_md=sha256\n")
    openssl("ca", "-gencrl", "-crldays", "1", "-config", str(site.top / "crl.cnf"), "-cert", str(group), "-keyfile",
            str(key), "-out", str(site.top / "crl"))
    assert "trusts neither" in a.ask("revoke", "-signer=group.pem", "-crl=crl", code=1)
    same(a.revocations(), [])


def secret_of(key: Path) -> bytes:
    text = openssl("pkey", "-text", "-noout", "-in", str(key)).decode()
    number = bytes.fromhex(re.findall(r"priv(?:ateExponent)?:\n((?: .*\n)+)", text)[0].replace(":", " "))
    return number if "ED25519" in text else number.lstrip(b"\0")


@discovery()
def test_a_groups_ca_is_derived_as_specified(lab: Any) -> None:
    """Otherwise this release could not revoke the groups of another. The domain needs DER's long sizes."""
    site = Site(lab)
    key = site.top / "ca-key.pem"
    files = ["-nodes", "-subj", "/CN=CA", "-days", "7000", "-keyout", str(key), "-out", str(site.top / "ca.pem")]
    for host, kind, labels in (site.a, NEW_KEY, 1), (site.b, ["-newkey", "rsa:2048"], 14), \
            (site.c, ["-newkey", "ed25519"], 24):
        openssl("req", "-x509", *kind, *files)
        domain = ".".join(["ninechars"] * labels)
        answer = json.loads(site.run(0, "invite", "-group=g", "-seed=a", f"-domain={domain}", "-format=json")[0])
        same(answer["days"], 7000)
        host.accept(answer["invitation"])
        digest = hmac.digest(secret_of(key), b"bruit group g", "sha512")
        der = bytes.fromhex(f"30310201010420{digest[0] & 127:02x}{digest[1:32].hex()}a00a06082a8648ce3d030107")
        certificate = ssl.PEM_cert_to_DER_cert(chain_of(host)[2])
        assert openssl("pkey", "-inform", "DER", "-pubout", "-outform", "DER", text=der) in certificate
        assert f"group g {digest[32:40].hex()}".encode() in certificate
    openssl("req", "-x509", *NEW_KEY, *files, "-config", "/dev/null", "-addext", "basicConstraints=CA:TRUE,pathlen:1")
    site.refuses("two intermediates", "invite", "-group=g", "-seed=a")
