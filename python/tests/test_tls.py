"""Members with certificates from `bruit tls`, alone and beside an agent. $BRUIT names the program."""
import contextlib
import dataclasses
import os
import subprocess
from pathlib import Path

import pytest
from support import PATIENCE, blocking_member, cluster, member, wait_until
from test_agents import HOST, KEY, RPC, find_program

import bruit

DAY = 86400


def run(*words):
    return subprocess.run([find_program("bruit"), *words], stdout=subprocess.PIPE, text=True, check=True).stdout


def files(name, mode=None):
    return bruit.TLS(ca_file="ca.pem", cert_file=Path(f"{name}.pem"), key_file=f"{name}-key.pem",
                     name="{name}.bruit.internal", mode=mode)


@pytest.fixture(autouse=True)
def _certificates(tmp_path, monkeypatch):
    monkeypatch.setenv("BRUIT", os.path.abspath(find_program("bruit")))
    monkeypatch.chdir(tmp_path)
    run("tls", "ca")
    run("tls", "cert", "agent", "a", "b", "c")


def expect_refusal(joining, seed, cause):
    def is_told():
        with pytest.raises(bruit.Timeout) as refusal:
            joining.join(seed.addr, timeout=0.2)
        return cause in str(refusal.value) and cause in (seed.tls.status.refusal or "")
    wait_until(is_told)


async def test_wrong_settings_name_their_cause():
    for options, cause in (({"tls": files("b")}, "lacks the name"), ({"tls": files("none")}, "cannot read cert_file"),
                           ({"tls": files("a"), "key": KEY}, "its TLS needs a mode")):
        with pytest.raises(bruit.Error, match=cause):
            await member("a", **options).start()
    with pytest.raises(bruit.Invalid, match="did you mean 'require'"):
        member("a", tls=files("a", "required"))


async def test_the_steps_from_a_shared_key_and_back():
    async with cluster("a", "b", key=KEY) as members:
        for mode in "accept", "send", "require", "send", "accept", "off":
            for each in members:
                each.tls.configure(None if mode == "off" else files(each.name, mode))
                assert each.tls.status.mode == mode
                await each.kv.put("mode", mode, ack=2, timeout=PATIENCE)
        assert members[0].tls.status.handshakes > 0


def test_renewed_files_and_a_second_authority_need_no_restart(caplog):
    run("tls", "ca", "-out=new")
    run("tls", "cert", "-out=new", "-ca-file=new/ca.pem", "-ca-key-file=new/ca-key.pem", "-days=9", "a", "c")
    Path("both.pem").write_text(Path("ca.pem").read_text() + Path("new/ca.pem").read_text())
    with (blocking_member("a", tls=files("a")) as a,
          blocking_member("b", tls=dataclasses.replace(files("b"), ca_file="both.pem"), join=a.addr) as b,
          blocking_member("c", tls=dataclasses.replace(files("new/c"), ca_file="both.pem")) as c):
        expect_refusal(c, a, "unknown authority")
        Path("ca.pem").write_text(Path("both.pem").read_text())
        for name in "a.pem", "a-key.pem":
            os.replace("new/" + name, name)
        os.remove("b-key.pem")
        wait_until(lambda: a.tls.status.expires_in < 10 * DAY and b.tls.status.files_error)
        assert "expires within" not in caplog.text  # it lasts for only nine days, but has all of them left
        wait_until(lambda: "b: tls: the old files stay in force: cannot read key_file" in caplog.text)
        c.join(a.addr, timeout=PATIENCE)
        b.kv.put("key", "value", ack=3, timeout=PATIENCE)


def test_members_confirm_a_revocation_and_the_revoked_one_learns_nothing():
    seed = f"{HOST}:17946"
    words = [find_program("bruit"), "agent", "-node=agent", f"-bind={seed}", RPC, "-tls-name={name}.bruit.internal",
             "-tls-ca-file=ca.pem", "-tls-cert-file=agent.pem", "-tls-key-file=agent-key.pem"]
    with subprocess.Popen(words) as agent, contextlib.closing(blocking_member("c", tls=files("c")).start()) as thief:
        try:
            thief.join(seed, timeout=PATIENCE)
            thief.kv.wait_synced(PATIENCE)  # a member that is revoked before its initial sync can list nothing
            thief.services.register("own", port=80)
            with blocking_member("a", tls=files("a"), data_dir="data", join=seed) as a:
                a.wait(3, PATIENCE)
                a.kv.put("before", "known", ack=3, timeout=PATIENCE)
                report = run("revoke", RPC, f"-timeout={PATIENCE}s", "-out=note", "c")
                assert "2 of 2 live members have confirmed" in report
                assert a.tls.status.notes == 1
                a.kv.put("after", "secret", ack=2, timeout=PATIENCE)
                expect_refusal(thief, a, "revoked")
        finally:
            agent.kill()
        with (blocking_member("a", tls=files("a"), data_dir="data", join_in_background=True) as a,
              blocking_member("b", tls=files("b")) as b):
            with pytest.raises(bruit.Error, match="this is no note"):
                b.tls.add_note("c")
            b.tls.add_note(Path("note").read_bytes())
            for each in a, b:
                expect_refusal(thief, each, "revoked")
            subprocess.run("openssl req -config /dev/null -x509 -key c-key.pem -subj /CN=b -CA ca.pem "
                           "-CAkey ca-key.pem -addext subjectAltName=DNS:b.bruit.internal -out c.pem".split(),
                           check=True)
            with pytest.raises(bruit.Error, match="has been revoked"):
                b.tls.configure(files("c"))
        assert dict(thief.kv.items()) == {"before": b"known"}
        assert (thief.tls.status.shut_out, thief.kv.synced, thief.kv["before"]) == ("revoked", False, b"known")
        assert [instance.member for instance in thief.services.find("own")] == ["c"]
        thief.services.set_health("own", "warning")
        for refused in (lambda: thief.kv.get("after"), lambda: thief.kv.items("none/"), lambda: thief.kv.put("k", "v"),
                        lambda: thief.kv.delete("before"), lambda: thief.topic("t").publish("m"),
                        lambda: thief.services.find("web"), lambda: thief.services.register("new", port=1)):
            with pytest.raises(bruit.ShutOut, match="has been revoked"):
                refused()


def test_an_intermediate_that_has_revoked_stays_listed() -> None:
    subprocess.run("openssl req -config /dev/null -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "
                   "-subj /CN=middle -addext basicConstraints=critical,CA:TRUE -CA ca.pem -CAkey ca-key.pem "
                   "-keyout middle-key.pem -out middle.pem".split(), check=True)
    Path("both.pem").write_text(Path("middle.pem").read_text() + Path("ca.pem").read_text())
    run("tls", "cert", "-ca-file=both.pem", "-ca-key-file=middle-key.pem", "d")
    seed = f"{HOST}:17946"
    words = [find_program("bruit"), "agent", "-node=agent", f"-bind={seed}", RPC, "-tls-name={name}.bruit.internal",
             "-tls-ca-file=both.pem", "-tls-cert-file=agent.pem", "-tls-key-file=agent-key.pem"]
    with subprocess.Popen(words) as agent:
        try:
            with blocking_member("d", tls=dataclasses.replace(files("d"), ca_file="both.pem")) as d:
                d.join(seed, timeout=PATIENCE)
                run("revoke", RPC, f"-timeout={PATIENCE}s", "-signer=middle.pem", "-cert=c.pem", "c")
                with pytest.raises(bruit.Error, match="lacks the intermediate"):
                    d.tls.configure(files("d"))
                assert d.tls.status.notes == 1
        finally:
            agent.kill()
