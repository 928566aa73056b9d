"""`bruit init`, `bruit invite` and `bruit accept`, and the agents that they set up. Each host is a folder."""
import json
import os
import pty
import quopri
import re
import socket
import subprocess
import termios
import textwrap
from collections.abc import Callable
from pathlib import Path
from typing import Any

from certificates import openssl
from harness import SECONDS, discovery, folder, same
from programs import start
from support import PATIENCE, until
from trust import Pair

from rig.http_client import HttpClient


class Site:
    """The operator's directory, in which all commands run."""

    def __init__(self, lab: Any) -> None:
        self.lab, self.program, self.top = lab, lab.binaries["ours"], Path(folder(lab))
        self.a, self.b, self.c = (Host(self, name, lab.block.address(index)) for index, name in enumerate("abc"))
        # Nothing listens there. Without it, `invite` would ask whatever runs at the default address.
        self.environment = {"PATH": os.environ["PATH"], "SERF_RPC_ADDR": lab.block.address(9) + ":7373"}

    def run(self, code: int, *words: str, text: str | bytes = b"") -> tuple[str, str]:
        result = subprocess.run([self.program, *words], input=text.encode() if isinstance(text, str) else text,
                                capture_output=True, cwd=self.top, env=self.environment, timeout=SECONDS * PATIENCE,
                                check=False)
        assert result.returncode == code, result
        return result.stdout.decode(), result.stderr.decode()

    def init(self, *words: str) -> None:
        self.run(0, "init", "-node=a", "-config-dir=a", self.a.address, *words)

    def invite(self, *words: str) -> str:
        [line] = self.run(0, "invite", *words)[0].splitlines()
        return line

    def files(self) -> dict[Path, bytes | None]:
        """Without the logs and the data directories of running agents, which change by themselves."""
        busy = {host.folder / "data" for host in (self.a, self.b, self.c) if host.is_running()}
        return {path: path.read_bytes() if path.is_file() else None for path in self.top.rglob("*")
                if path.suffix != ".log" and busy.isdisjoint(path.parents)}

    def refuses(self, sentence: str, *words: str, text: str | bytes = b"") -> str:
        before = self.files()
        output, error = self.run(1, *words, text=text)
        assert sentence in output + error, (output, error)
        after = self.files()
        same([path for path in after | before if after.get(path, "absent") != before.get(path, "absent")], [])
        return output + error


class Host(HttpClient):
    namespace = None

    def __init__(self, site: Site, name: str, address: str) -> None:
        self.site, self.name, self.address, self.folder = site, name, address, site.top / name
        self.http_address, self.tokens, self.log = (address, 8500), self.folder / "tokens", site.top / f"{name}.log"
        self.accept_words = ["accept", f"-node={name}", f"-config-dir={name}"]
        self.agent_words = ["agent", f"-bind={address}", f"-rpc-addr={address}:7373", f"-http-addr={address}:8500",
                            "-profile=local", "-retry-interval=1s"]

    def accept(self, line: str | bytes) -> None:
        self.site.run(0, *self.accept_words, text=line)

    def start(self, *flags: str, **variables: str) -> None:
        with open(self.log, "a", encoding="utf-8") as log:
            self.process = start(self.site.lab, self.site.program, *self.agent_words,
                                 *(flags or [f"-config-dir={self.folder}"]), stdout=log, stderr=log, cwd=self.site.top,
                                 env=self.site.environment | variables)
        until(self.listens, SECONDS, self.log.read_text)

    def is_running(self) -> bool:
        return hasattr(self, "process") and self.process.poll() is None

    def listens(self) -> bool:
        assert self.process.poll() is None, self.log.read_text()
        with socket.socket() as probe:
            return probe.connect_ex((self.address, 7373)) == 0

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    @property
    def login(self) -> list[str]:
        return [f"-rpc-addr={self.address}:7373", f"-token-file={self.tokens}"]

    def ask(self, command: str, *words: str, code: int = 0) -> str:
        return "".join(self.site.run(code, *command.split(), *self.login, *words))

    def await_members(self, count: int) -> None:
        self.ask("wait", "-synced", f"-members={count}", f"-timeout={SECONDS * PATIENCE:.0f}s")

    def revocations(self) -> list[dict[str, Any]]:
        rows: list[dict[str, Any]] = json.loads(self.ask("revoke", "-list", "-format=json"))["revocations"]
        return rows


def two_members(lab: Any) -> Site:
    site = Site(lab)
    site.init()
    site.b.accept(site.invite("b"))
    site.a.start()
    site.b.start()
    site.a.await_members(2)
    return site


@discovery()
def test_invite_refuses_a_ca_that_the_cluster_has_dropped(lab: Any) -> None:
    site = Site(lab)
    site.init()
    site.a.start()
    site.run(0, "tls", "ca", "-out=new")
    new = ["-ca-file=new/ca.pem", "-ca-key-file=new/ca-key.pem"]
    site.run(0, "tls", "cert", "-out=new", *new, "a")
    (site.top / "both.pem").write_text("".join((site.top / name / "ca.pem").read_text() for name in ("new", "a")))
    both = ["-ca-file=both.pem", new[1]]
    invite = ["invite", *site.a.login, "-seed=" + site.a.address]

    def install(**files: str) -> None:
        for name, source in files.items():
            (site.a.folder / f"{name.replace('_', '-')}.pem").write_text((site.top / source).read_text())
        site.a.ask("reload")
    install(ca="both.pem")
    for flags in [], new, both:
        site.run(0, *invite, *flags, "b")
    install(ca="new/ca.pem", member="new/a.pem", member_key="new/a-key.pem")
    for words in ["c"], ["-group=web"], ["-out=c", "c"], [*both, "c"]:
        site.refuses("has dropped", *invite, *words)
    site.run(0, *invite, *new, "c")


@discovery()
def test_three_hosts_get_tls_and_tokens(lab: Any) -> None:
    """The third has no settings, and gets its invitation in a variable. It restarts without that."""
    site = two_members(lab)
    a, b, c = site.a, site.b, site.c
    line = site.invite("c")
    c.tokens = c.folder / "tls/tokens"
    c.start("-data-dir=c", BRUIT_JOIN_TOKEN=line)
    c.await_members(3)
    a.ask("kv put", "-ack=3", "colour", "green")
    tokens = [host.tokens.read_text().split()[1] for host in (a, b, c)]
    same(len(set(tokens)), 3)
    for host, token in zip((a, b, c), tokens, strict=True):
        assert "mode = require" in host.ask("info") and "notes_stored = true" in host.ask("info")
        site.run(1, "members", host.login[0])
        same([host.get("kv/colour", headers={"X-Consul-Token": each}).status for each in ("", *tokens)],
             [403, *(200 if each == token else 403 for each in tokens)])
        seen = host.log.read_text() + "".join(Path(f"/proc/{host.process.pid}/{name}").read_text()
                                              for name in ("cmdline", "environ"))
        assert token not in seen
        assert line[-40:] not in seen or "BRUIT_TEST_EMULATED" in os.environ    # /proc shows qemu's own variables
    for secret in ("bruit-ca/ca-key.pem", "a/member-key.pem", "b/tokens", "c/tls/member-key.pem"):
        same((site.top / secret).stat().st_mode & 0o777, 0o600)
    c.kill()
    c.start("-data-dir=c")
    c.await_members(3)
    assert "mode = require" in c.ask("info")


@discovery()
def test_a_newcomer_refuses_a_revoked_seed(lab: Any) -> None:
    """No agent can tell the newcomer of the revocation, so it must come from the file beside the CA's key."""
    site = two_members(lab)
    a, thief, c = site.a, site.b, site.c
    for _ in range(2):
        a.ask("revoke", "-cert=bruit-ca/members/b.pem", "b")
    same((site.top / "bruit-ca/revocations.pem").read_text().count("BEGIN BRUIT NOTE"), 1)
    c.accept(site.invite(f"-seed={thief.address}", "c"))
    c.start()
    [row] = c.revocations()
    same((row["name"], row["state"], row["signer"].split()[:2]), ("b", "revoked", ["bruit", "authority"]))
    assert "revoked" in c.ask("join", thief.address, code=1)
    assert thief.address not in c.ask("members")


@discovery()
def test_no_file_is_replaced_and_no_foreign_invitation_taken(lab: Any) -> None:
    site = Site(lab)
    site.init()
    site.run(0, "init", "-node=x", "-config-dir=x", "-ca-dir=other", site.a.address)
    line, accept = site.invite("b"), site.b.accept_words
    foreign = site.invite("-ca-file=other/ca.pem", "-ca-key-file=other/ca-key.pem", "b")
    site.refuses("bruit-ca exists already", "init", "-node=c", "-config-dir=c", site.a.address)
    site.refuses("has the files of a member already", "init", "-config-dir=a", "-ca-dir=third", site.a.address)
    site.refuses("is no DNS name", "init", "-node=c d", "-config-dir=c", "-ca-dir=third", site.a.address)
    site.refuses("is no seed", "invite", "-seed=exec://true", "c")
    site.refuses("the invitation is for b, but this member is c", *site.c.accept_words, text=line)
    site.refuses("the invitation is for b, but this host is", "accept", "-config-dir=b", text=line)
    for words in ([*accept, line], [*site.b.agent_words, "-data-dir=b", "-join-token=" + line]):
        assert line[20:60] not in site.refuses("not the invitation", *words)
    site.b.folder.mkdir()
    (site.b.folder / "key.json").write_text(json.dumps({"keyring_file": "keyring"}))
    site.refuses("has a gossip key", *accept, text=line)
    (site.b.folder / "key.json").rename(site.b.folder / "member-key.pem")
    site.refuses("member-key.pem exists already", *accept, text=line)
    (site.b.folder / "member-key.pem").unlink()
    assert f"has the seeds {site.a.address}." in site.run(0, *accept, text=line)[0]
    before = site.files()
    site.b.accept(line)
    same(site.files(), before)
    assert "remove member.json, ca.pem" in site.refuses("from another cluster", *accept, text=foreign)
    site.refuses("has another certificate of this member", *accept, text=site.invite("b"))
    site.refuses("has the files of b", "accept", "-config-dir=b", text=site.invite("c"))


@discovery()
def test_the_log_warns_of_a_comma_in_a_signed_token(lab: Any) -> None:
    site = two_members(lab)
    for name, scope in ("shop", "key:shop/,"), ("other", "key:other/"):
        site.a.ask("token add", name, "write", scope)
    until(lambda: site.b.log.read_text().count("ends in a comma") == 1, SECONDS, site.b.log.read_text)


def wrapped(line: str, start: str = "", end: str = "\n") -> str:
    return "".join(start + part + end for part in textwrap.wrap(line, 72))


JOURNEYS: dict[str, Callable[[str], bytes]] = {
    "Notepad": lambda line: (line + "\r\n").encode("utf-8-sig"),
    "PowerShell": lambda line: wrapped(line, end="\r\n").encode("utf-16"),
    "a terminal": lambda line: ("bruit1:~# bruit invite b\n\033[0m" + wrapped(line, end="  │\n") + "# ").encode(),
    "a reply to a mail": lambda line: f"Here: {line}.\nOn Monday you wrote:\n{wrapped(line, '> > ')}Bye".encode(),
    "quoted-printable": lambda line: quopri.encodestring(line.encode()),
    "Word": lambda line: ("\u201cB" + wrapped(line[1:], end="\u00ad\u200b").replace("-", "\u2013")).encode(),
    "JSON": lambda line: json.dumps({"invitation": line, "name": "b"}).encode(),
}


@discovery()
def test_an_invitation_survives_its_journey_or_is_refused(lab: Any) -> None:
    site = Site(lab)
    site.init()
    line, accept = site.invite("b"), site.b.accept_words
    changed = line[:900] + ("a" if line[900] != "a" else "b") + line[901:]
    for sentence, text in (("this is no invitation", ""), ("lacks 1 of its characters", line[:-1]),
                           ("is damaged", changed), ("is damaged", line[:900] + line[901:] + " regards"),
                           ("later release", line.replace("bruit1", "bruit3")),
                           ("several invitations", line + "\n" + site.invite("c"))):
        assert line[20:60] not in site.refuses(sentence, *accept, text=text)
    site.b.accept(line)
    for journey in JOURNEYS.values():
        site.b.accept(journey(line))    # any other than the first invitation would be refused


@discovery()
def test_a_terminal_takes_a_long_invitation_and_does_not_show_it(lab: Any) -> None:
    site = Site(lab)
    site.init()
    line = site.invite(*(f"-dns=name-{number}.{'x' * 50}.example" for number in range(40)), "b")
    assert len(line) > 4096     # where a terminal cuts lines off
    outer, inner = pty.openpty()
    process = start(lab, site.program, *site.b.accept_words, stdin=inner, stdout=inner, stderr=inner, cwd=site.top)
    until(lambda: not termios.tcgetattr(inner)[3] & termios.ECHO, SECONDS, "the echo is off")
    with open(outer, "wb", closefd=False) as keyboard:
        keyboard.write(line.encode() + b"\n")
    same(process.wait(SECONDS * PATIENCE), 0)
    assert termios.tcgetattr(inner)[3] & termios.ECHO
    assert b"bruit1" not in os.read(outer, 65536) and (site.b.folder / "member.json").exists()


@discovery()
def test_certificates_get_further_names_and_validate_knows_their_host(lab: Any) -> None:
    site = Site(lab)
    site.init()
    site.run(0, "tls", "cert", "-ip=10.0.0.1", "-ip=fd00::1", "-dns=api.example", "not-this-host")
    names = openssl("x509", "-noout", "-ext", "subjectAltName", "-in", str(site.top / "not-this-host.pem")).decode()
    assert "DNS:not-this-host.bruit.internal, DNS:not-this-host, DNS:api.example, " in names, names
    assert "IP Address:10.0.0.1, IP Address:FD00:" in names, names
    site.refuses("would admit a second member", "tls", "cert", "-dns=c.bruit.internal", "b")
    site.refuses("is no IP address", "invite", "-ip=b", "b")
    (site.top / "tls.json").write_text(json.dumps({
        "tls_name": "{name}.bruit.internal", "tls_ca_file": "bruit-ca/ca.pem", "tls_cert_file": "not-this-host.pem",
        "tls_key_file": "not-this-host-key.pem"}))
    assert "an agent on this host will not start" in site.run(0, "validate", "tls.json")[1]
    site.refuses("has the wrong name", "validate", "-node=b", "tls.json")
    same(site.run(0, "validate", "-node=not-this-host", "tls.json")[1], "")
    same(site.run(0, "validate", "a")[1], "")
    (site.a.folder / "revocations.pem").write_text("-----BEGIN BRUIT NOTE-----\nYnJ1aXQ=\n")
    site.refuses("is damaged at its revocation no. 1", "validate", "a")


def names_and_years(path: Path) -> tuple[list[str], int]:
    text = openssl("x509", "-noout", "-text", "-in", str(path)).decode()
    begin, end = re.findall(r"Not \w+ ?: .* (\d+) GMT", text)
    return re.findall(r"DNS:([\w.-]+)", text), int(end) - int(begin)


@discovery()
def test_a_renewal_is_like_the_invitation_only_with_the_ca_of_init(lab: Any) -> None:
    site = Site(lab)
    site.init("-domain=shop.example")
    site.invite("b")
    members = site.top / "bruit-ca/members"
    site.run(0, "tls", "cert", "-out=renewed", "b")
    same(names_and_years(site.top / "renewed/b.pem"), names_and_years(members / "b.pem"))
    same((members / "b~2.pem").read_text(), (site.top / "renewed/b.pem").read_text())
    site.run(0, "tls", "cert", "-out=flags", "-days=1461", "-domain=other.example", "b")
    same(names_and_years(members / "b~3.pem"), (["b.other.example", "b"], 4))
    site.refuses("-days must be", "tls", "cert", "-days=0", "b")
    site.run(0, "tls", "cert", "-admin", "alice")
    same(sorted(path.name for path in members.iterdir()), ["a.pem", "b.pem", "b~2.pem", "b~3.pem"])
    site.run(0, "tls", "ca")
    assert "valid for 365 days" in site.run(0, "tls", "cert", "c")[0]
    same(names_and_years(site.top / "c.pem")[0], ["c.bruit.internal"])
    assert not (site.top / "members").exists() and not (members / "c.pem").exists()


@discovery()
def test_the_manual_shuts_out_each_certificate_of_a_host(lab: Any) -> None:
    """The host has renewed its certificate, and also has an invitation that no member has seen."""
    site = two_members(lab)
    unused = site.invite("b")
    site.run(0, "tls", "cert", "-out=renewed", "b")
    for old, new in ("member.pem", "b.pem"), ("member-key.pem", "b-key.pem"):
        (site.top / "renewed" / new).replace(site.b.folder / old)
    site.b.ask("reload")
    site.c.accept(site.invite("c"))
    site.c.start()
    site.a.await_members(3)
    page = (Path(__file__).resolve().parents[2] / "docs/operating/production.md").read_text()
    [step] = re.findall(r"^.*bruit revoke .*", page, re.MULTILINE)
    script = step.replace("web5", "b").replace("sudo bruit revoke", '"$0" revoke "$@"')
    subprocess.run(["sh", "-c", script, site.program, *site.a.login], cwd=site.top, env=site.environment,
                   capture_output=True, timeout=SECONDS * PATIENCE, check=True)
    same(len({key for row in site.a.revocations() for key in row["keys"]}), 2)
    site.b.kill()
    site.b.folder.rename(site.top / "stolen")
    site.b.accept(unused)
    site.b.start()
    assert "revoked" in site.b.ask("join", site.a.address, code=1)
    (site.top / "bruit-ca").rename(site.top / "safe")
    assert "the directory bruit-ca" in site.a.ask("revoke", "b", code=1)


@discovery(long=True)
def test_an_invitation_has_the_revocations_of_an_administrator_elsewhere(lab: Any) -> None:
    site = two_members(lab)
    site.run(0, "tls", "cert", "-admin", "-out=alice", "alice")
    site.a.ask("revoke", "-signer=alice/alice.pem", "thief", code=2)    # no member has that name
    output, warning = site.run(0, "invite", "-format=json", "c")
    assert json.loads(output)["revocations"] == 0 and "no agent was asked" in warning
    site.c.accept(site.invite(*site.a.login, f"-seed={lab.block.address(8)}", "c"))
    site.c.start()
    same([(row["name"], row["signer"]) for row in site.c.revocations()], [("thief", "alice")])
    site.run(0, "invite", *site.a.login, "-out=program", "program")
    [note] = (site.top / "program/revocations").iterdir()
    assert note.read_bytes().startswith(b"bruit note 1\n") and not (site.top / "program/tokens").exists()
    site.refuses("no file is ever replaced", "invite", "-out=program", "program")


@discovery(long=True)
def test_an_agent_follows_its_file_of_notes(lab: Any) -> None:
    """It is alone, so only the file can tell it. A damaged file leaves the old notes in force, and stops a start."""
    site = two_members(lab)
    c, notes = site.c, site.c.folder / "revocations.pem"
    c.accept(site.invite(f"-seed={lab.block.address(8)}", "c"))
    c.start()
    site.a.ask("revoke", "thief", code=2)
    notes.write_text((site.top / "bruit-ca/revocations.pem").read_text(), encoding="utf-8-sig", newline="\r\n")
    until(lambda: [row["name"] for row in c.revocations()] == ["thief"], SECONDS, "the agent has read the file")
    notes.write_text("thief\n")
    assert "is damaged" in c.ask("reload", code=1)
    same(len(c.revocations()), 1)
    c.kill()
    assert "is damaged" in site.run(1, *c.agent_words, "-config-dir=c")[0]


@discovery(long=True)
def test_a_revoked_name_is_invited_again(lab: Any) -> None:
    site = two_members(lab)
    a, b = site.a, site.b
    a.ask("revoke", "-cert=bruit-ca/members/b.pem", "b")
    b.kill()
    b.folder.rename(site.top / "stolen")
    line, warning = site.run(0, "invite", "b")
    words = warning.partition("run: bruit revoke ")[2].split()
    same(words, ["-readmit", "-cert=bruit-ca/members/b~2.pem", "b"])
    a.ask("revoke", *words)
    b.accept(line)
    b.start()
    b.await_members(2)
    b.ask("kv put", "-ack=2", "back", "yes")
    assert "the name b is revoked" not in site.run(0, "invite", "b")[1]


@discovery(long=True)
def test_a_join_token_of_another_cluster_or_name_replaces_nothing(lab: Any) -> None:
    site = Site(lab)
    site.init()
    site.run(0, "init", "-node=x", "-config-dir=x", "-ca-dir=other", site.a.address)
    b, agent = site.b, [*site.b.agent_words, "-data-dir=b"]
    for name, words in (("own", ["b"]), ("second", ["b"]), ("neighbour", ["c"]),
                        ("foreign", ["-ca-file=other/ca.pem", "-ca-key-file=other/ca-key.pem", "b"])):
        (site.top / name).write_text(site.invite(*words))
    site.refuses("needs -data-dir", *b.agent_words, "-join-token=@own")
    site.refuses("but this agent is named c", *agent, "-node=c", "-join-token=@own")
    for name in ("own", "own", "second"):
        b.start("-data-dir=b", f"-join-token=@{name}")
        b.kill()
        same((b.folder / "tls/member.pem").read_text(), (site.top / "bruit-ca/members/b.pem").read_text())
    site.refuses("has the files of b", *agent, "-join-token=@neighbour")
    site.refuses("from another cluster", *agent, "-join-token=@foreign")


@discovery(long=True)
def test_the_newest_crl_is_kept_and_listed_with_its_date(lab: Any) -> None:
    site, root = Site(lab), Pair(lab)
    authority = ["-ca-file=" + root.certificate, "-ca-key-file=" + root.key, "-seed=" + site.a.address]
    site.a.accept(site.invite(*authority, "a"))
    site.b.accept(site.invite(*authority, "b"))
    for host in (site.a, site.b):
        host.start()
    site.a.await_members(2)
    for date in ("20200101000000Z", "20210203040506Z"):
        (site.top / "crl").write_bytes(root.run_ca("-gencrl", "-crl_lastupdate", date))
        site.a.ask("revoke", "-signer=" + root.certificate, "-crl=crl")
    same(Path(root.folder, "revocations.pem").read_text().count("BEGIN BRUIT NOTE"), 1)
    site.c.accept(site.invite(*authority[:2], f"-seed={lab.block.address(8)}", "c"))
    site.c.start()
    same([(row["issued"], row["signer"]) for row in site.c.revocations()],
         [("2021-02-03T04:05:06Z", Path(root.folder).name)])
