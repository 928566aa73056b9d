"""What `bruit doctor` says during a change of the CA, with `-new-ca` and without, among real agents."""
import json
import shlex
import time
from typing import Any

from certificates import openssl
from harness import becomes, discovery, same, write_file
from support import PATIENCE
from test_groups import new_site
from test_signed_tokens import Host, cluster, id_of
from trust import Pair, replace, text_of


def trust_check(host: Host, *flags: str) -> tuple[str, str]:
    [check] = [row for row in json.loads(host.run("doctor", "-format=json", *flags)[1])["checks"]
               if row["check"] == "trust"]
    return check["result"], check["text"]


def change_at(host: Host, new: Pair) -> dict[str, Any]:
    change: dict[str, Any] = json.loads(host.run("doctor", "-format=json", "-new-ca=" + new.certificate)[1])["change"]
    return change


def stand(host: Host, new: Pair) -> list[str]:
    """The step of the cluster, and then those of its members."""
    change = change_at(host, new)
    return ["wait " * change["wait"] + change["step"], *(member["step"] for member in change["members"])]


def switch(host: Host, *trusted: Pair, issuer: Pair | None = None) -> None:
    host.trust(*trusted)
    if issuer is not None:
        host.show(issuer.issue(host.name))
    host.reload()


@discovery()
def test_doctor_does_not_take_the_old_ca_for_the_new_one(lab: Any) -> None:
    alpha, = cluster(lab, 1)
    old, new = alpha.root, Pair(lab, days=9000)
    text = trust_check(alpha, "-new-ca=" + old.certificate)[1]
    assert "If it is the old one, nothing has changed" in text and "finished" not in text, text
    switch(alpha, old, new)
    same(["expires before another" in trust_check(alpha, "-new-ca=" + ca.certificate)[1] for ca in (old, new)],
         [True, False])


@discovery(long=True)
def test_doctor_leads_through_a_change_to_a_ca_that_is_listed_first_and_ends_sooner(lab: Any) -> None:
    alpha, beta = cluster(lab, 2)
    old, new = alpha.root, Pair(lab, days=60)
    alpha.add()
    switch(alpha, new, old)
    same(stand(alpha, new), ["trust", "renew", "trust"])
    same([command["on"] for command in change_at(alpha, new)["commands"]], ["beta"])
    switch(beta, new, old)
    alpha.token("remove", "legacy", signer=new)
    same(stand(alpha, new), ["sign", "renew", "renew"])
    assert "the tokens need" in trust_check(alpha)[1]
    alpha.token("sign", old.certificate, signer=new)
    same(stand(alpha, new), ["renew", "renew", "renew"])
    for flags in [], ["-new-ca=" + new.certificate]:
        result, text = trust_check(alpha, *flags)
        assert result == "ok" and "token sign" not in text and text.index("HTTPS") < text.index("go on"), text
    switch(alpha, new, old, issuer=new)
    assert "do not go on yet; not all certificates are from the same CA" in trust_check(alpha)[1]
    switch(beta, new, old, issuer=new)
    late = beta.add("late")
    same(stand(alpha, new), ["sign", "drop", "drop"])
    alpha.says(0, f"late ({id_of(late)}): only a CA that no member's certificate is from", "doctor")
    alpha.token("sign", old.certificate, signer=new)
    switch(alpha, new)
    becomes(lambda: stand(alpha, new), ["drop", "finished", "drop"])
    switch(beta, new)
    becomes(lambda: stand(alpha, new), ["finished"] * 3)


@discovery(long=True)
def test_doctor_names_the_tokens_of_a_ca_that_has_expired(lab: Any) -> None:
    alpha, beta = cluster(lab, 2)
    old, new, shop = alpha.root, Pair(lab), alpha.add()
    brief = Pair(lab)
    request = openssl("x509", "-x509toreq", "-copy_extensions", "copy", "-ext", "basicConstraints", "-in",
                      old.certificate, "-key", old.key)
    end = time.strftime("%y%m%d%H%M%SZ", time.gmtime(time.time() + 4 * PATIENCE))
    replace(brief.certificate, old.run_ca("-selfsign", "-notext", "-in", "/dev/stdin", "-enddate", end,
                                          text=request).decode())
    switch(alpha, brief)
    beta.kill()
    becomes(lambda: stand(alpha, new), ["expired", "expired", "away"])
    same([(command["on"], command["run"].split("/")[-1]) for command in change_at(alpha, new)["commands"]
          if "on" in command],
         [(host, file) for host in ("alpha", "beta") for file in ("ca.pem", "member.pem", "member-key.pem")])
    alpha.says(0, "", "force-leave", "-prune", "beta")
    alpha.says(1, "has expired", "doctor", "-new-ca=" + brief.certificate)
    switch(alpha, new, issuer=new)
    text = alpha.says(0, f"shop ({id_of(shop)}): only a CA that this agent no longer trusts", "doctor")
    assert "bruit token sign" in text, text
    same((stand(alpha, new), alpha.writes(shop)), (["sign", "finished"], [403]))
    later = Pair(lab)
    switch(alpha, new, later)
    same(stand(alpha, later), ["renew", "renew"])       # tokens that are dead already hold no later change up
    switch(alpha, new)
    both = write_file(lab, "both.pem", text_of(brief.certificate) + text_of(new.certificate))
    alpha.token("sign", both, signer=new)
    same((stand(alpha, new), alpha.writes(shop)), (["finished", "finished"], [200]))
    alpha.says(1, "give the new one alone", "doctor",
               "-new-ca=" + write_file(lab, "two.pem", text_of(old.certificate) + text_of(new.certificate)))
    alpha.says(1, "no CA's", "doctor", "-new-ca=" + alpha.own.certificate)
    alpha.says(1, "undamaged certificates", "doctor", "-new-ca=" + new.key)


@discovery(long=True)
def test_doctor_says_how_to_remove_a_host_of_a_group_that_has_scaled_in(lab: Any) -> None:
    alpha, = cluster(lab, 1)
    old, new = alpha.root, Pair(lab)
    replace(new.folder + "/cluster.json", "{}")
    gone = Host(lab, "ip-1.worker", old, alpha)
    for host in alpha, gone:
        switch(host, old, new)
    becomes(lambda: stand(alpha, new), ["renew"] * 3)
    text = alpha.says(0, "on ip-1.worker: sudo bruit accept -replace -node=ip-1 worker.invitation", "doctor",
                      "-new-ca=" + new.certificate)
    assert "invite -group=worker -ca-file=both.pem -ca-key-file=" + new.key in text, text
    assert f"600 {new.folder}/issued/alpha-key.pem" in text, text    # apart from ca-key.pem, whatever the name
    gone.says(0, "", "leave")
    becomes(lambda: stand(alpha, new), ["wait renew", "renew", "away"])
    same(change_at(alpha, new)["commands"], [{"run": "sudo bruit force-leave -prune ip-1.worker"}])
    alpha.says(0, "", "force-leave", "-prune", "ip-1.worker")
    becomes(lambda: stand(alpha, new), ["renew", "renew"])


@discovery()
def test_a_new_certificate_keeps_the_further_names_and_a_revoked_host_is_forgotten(lab: Any) -> None:
    site = new_site(lab)
    a, b, c = site.a, site.b, site.c
    b.accept(site.invite("-dns=api.example.org", "-ip=192.0.2.7", "b"))
    c.accept(site.invite("c"))
    for host in a, b, c:
        host.start()
    a.await_members(3)
    a.ask("revoke", "c")
    site.run(0, "tls", "ca", "-out=new")

    both = "".join((site.top / folder / "ca.pem").read_text() for folder in ("bruit-ca", "new"))

    def commands() -> list[str]:
        text = site.run(0, "doctor", *a.login, "-new-ca=new/ca.pem", "-format=json")[0]
        return [command["run"] for command in json.loads(text)["change"]["commands"]]

    for host in a, b:
        replace(str(host.folder / "ca.pem"), both)
        host.ask("reload")
    renewals = [shlex.split(line)[1:] for line in commands() if line.startswith("bruit tls cert")]
    same([words[5:] for words in renewals], [["a"], ["-dns=api.example.org", "-ip=192.0.2.7", "b"]])
    for host, words in zip((a, b), renewals, strict=True):
        site.run(0, *words)
        for end in ".pem", "-key.pem":
            replace(str(host.folder / f"member{end}"), (site.top / f"new/issued/{words[-1]}{end}").read_text())
        host.ask("reload")
    becomes(lambda: "sudo bruit force-leave -prune c" in commands(), True)
