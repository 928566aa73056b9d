"""What `bruit accept` says to a host that differs from its invitation, and what -replace does. Hosts are folders."""
import json
import shutil
import socket
import time
from typing import Any

from certificates import openssl
from harness import SECONDS, becomes, discovery, same
from support import until
from test_groups import alive, chain_of, new_site
from test_invite import Host


def accept(host: Host, line: str, *words: str) -> tuple[str, bool, list[str]]:
    answer = json.loads(host.site.run(0, "accept", f"-config-dir={host.name}", "-format=json", *words, text=line)[0])
    same("-replace" in answer.get("remedy", ""), bool(answer["differences"]) and "-replace" not in words)
    return answer["name"], answer["changed"], answer["differences"]


@discovery()
def test_running_hosts_follow_a_change_of_the_ca(lab: Any) -> None:
    site = new_site(lab)
    a, b = site.a, site.b
    b.accept(site.invite("-group=worker"))
    settings, tokens = b.folder / "member.json", b.tokens.read_text()
    edits = {"tags": {"edited": "yes"}, "retry_max_attempts": 50}
    settings.write_text(json.dumps(json.loads(settings.read_text()) | edits))
    a.start()
    b.start()
    a.await_members(2)
    site.run(0, "tls", "ca", "-out=new")
    shutil.copy(site.top / "bruit-ca/cluster.json", site.top / "new")
    both = (site.top / "bruit-ca/ca.pem").read_text() + (site.top / "new/ca.pem").read_text()
    (site.top / "both.pem").write_text(both)
    for cas, key, differences in (("both.pem", "bruit-ca", ["missing_ca"]), ("both.pem", "new", None),
                                  ("new/ca.pem", "new", ["extra_ca"])):
        for host, name, whom in (a, "a", "a"), (b, "b.worker", "-group=worker"):
            line = site.invite(f"-ca-file={cas}", f"-ca-key-file={key}/ca-key.pem", whom)
            if host is b and differences:
                same(accept(b, line), (name, False, differences))
            else:
                site.refuses("accept -replace", *host.accept_words, text=line)
            for is_new in True, False:
                same(accept(host, line, "-replace"), (name, is_new, []))
            same((host.folder / "ca.pem").read_text(), (site.top / cas).read_text())
            host.ask("reload")
        b.ask("kv put", "-ack=2", "step", cas)
    same((b.tokens.read_text(), (b.folder / "member-key.pem").stat().st_mode & 0o777), (tokens, 0o600))
    line = site.invite("-ca-file=new/ca.pem", "-ca-key-file=new/ca-key.pem", "-group=other", "-seed=" + b.address)
    same(accept(b, line, "-replace", "-node=b"), ("b.other", True, []))
    site.run(0, "validate", "b")
    same(json.loads(settings.read_text())["tags"], {"edited": "yes"})
    (b.folder / "own.json").write_text(json.dumps({"tls_ca_file": str(site.top / "both.pem")}))
    same(accept(b, line, "-replace"), ("b.other", False, ["extra_ca"]))


@discovery()
def test_a_host_from_a_members_image_gets_its_own_name_key_and_token(lab: Any) -> None:
    site = new_site(lab)
    a, b, c, line = site.a, site.b, site.c, site.invite("-group=worker")
    b.accept(line)
    same(accept(b, line), ("b.worker", False, []))
    own_line = "read " + "5" * 32 + " name=pay\n"
    (b.folder / "tokens").write_text(own_line + (b.folder / "tokens").read_text().strip())
    shutil.copytree(b.folder, c.folder)
    (c.folder / "member.pem").write_text("".join(chain_of(b)))    # without the remark, which names this host
    (c.folder / "member.json").write_text((b.folder / "member.json").read_text().replace(str(b.folder), str(c.folder)))
    same(accept(c, line), ("b.worker", False, ["host_name"]))
    site.refuses("accept -replace", *c.accept_words, text=line)
    own = socket.gethostname() + ".worker"
    for is_new in True, False:
        same(accept(c, line, "-replace"), (own, is_new, []))
    for name in "member-key.pem", "tokens":
        assert (b.folder / name).read_text() != (c.folder / name).read_text()
    assert (c.folder / "tokens").read_text().startswith(own_line + "write ")
    for host in a, b, c:
        host.start()
    becomes(lambda: alive(a), sorted(["a", "b.worker", own]))


@discovery()
def test_replace_keeps_revocations_and_changes_nothing_if_it_fails(lab: Any) -> None:
    site = new_site(lab)
    a, b, older = site.a, site.b, site.invite("b")
    site.invite("c")
    b.accept(older)
    a.start()
    a.ask("revoke", "c", code=2)    # no other member confirms it
    for line in site.invite("b"), older:
        same(accept(b, line, "-replace"), ("b", True, []))
        same((b.folder / "revocations.pem").read_text().count("BEGIN"), 1)
    site.refuses("the invitation is for d", *b.accept_words, "-replace", text=site.invite("d"))
    (b.folder / "member-key.pem.new").mkdir()
    site.refuses("member-key.pem.new", *b.accept_words, "-replace", text=site.invite("b"))


@discovery()
def test_a_hosts_certificate_has_the_dates_of_its_invitation(lab: Any) -> None:
    site = new_site(lab)
    line = site.invite("-group=worker")
    start = int(time.time())
    until(lambda: time.time() > start + 1, SECONDS, "the clock has moved on")
    site.b.accept(line)
    same(*(openssl("x509", "-noout", "-dates", text=one.encode()) for one in chain_of(site.b)[:2]))
