"""`validate` with an agent's flags refuses exactly the starts that the agent refuses, and in the agent's words."""
import contextlib
import json
import os
import shlex
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

from harness import SECONDS, Node, discovery, folder, same, write_file
from support import PATIENCE, Skip

KEY, OTHER_KEY, ZEROS = "MDEyMzQ1Njc4OWFiY2RlZg==", "Z2dnZ2dnZ2dnZ2dnZ2dnZw==", "AAAAAAAAAAAAAAAAAAAAAA=="
CERTIFICATES = "bruit tls ca; bruit tls cert -domain=test a"
TLS = "-node=a -tls-ca-file=ca.pem -tls-cert-file=a.pem -tls-key-file=a-key.pem -tls-name={name}.test"
INVITATION = "bruit init -node=a -config-dir=a 10.0.0.2; bruit invite b >line"
COMMANDS = {"agent": ("agent", "consul agent"), "validate": ("validate -start", "consul validate -start --")}
HOST = """ip link set lo up; ip link add net up type veth peer name far; ip link set far up
          ip address add "$0"/24 dev net; exec unshare --user "$@" """


class Start(NamedTuple):
    refusal: str        # a part of the sentence; empty if the agent starts
    words: str          # variables, "consul" for Consul's agent, and flags
    files: str = ""     # a script that makes them
    earlier: str = ""   # the flags of a run before this one
    address: str = "10.0.0.1"


def settings(**keys: Any) -> str:
    return f"mkdir -p conf; echo {shlex.quote(json.dumps(keys))} >conf/a.json"


STARTS = {
    "no_flags": Start("", ""),
    "new_folder": Start("", "-data-dir=data -snapshot=data/members -log-file=log -http-addr=:8500 -dns-addr=:8600"),
    "foreign_file": Start("", "-config-dir=conf", "mkdir conf; echo 'job \"web\" {}' >conf/nomad.hcl"),
    "public_address": Start("is a public address", "-advertise=203.0.113.1"),
    "public_host": Start("no private address", "-data-dir=data", address="8.8.8.8"),
    "public_seed": Start("only with private addresses", "-join=203.0.113.1"),
    "opened_range": Start("", "BRUIT_OPEN_TO=203.0.113.0/24 -advertise=203.0.113.1"),
    "public_host_with_key": Start("", "-encrypt=" + KEY, address="8.8.8.8"),
    "wrong_range": Start("BRUIT_OPEN_TO", "BRUIT_OPEN_TO=all"),
    "wrong_ack": Start("BRUIT_KV_ACK", "BRUIT_KV_ACK=many"),
    "key_of_zeros": Start("zeros", "-encrypt=" + ZEROS),
    "keyring_of_zeros": Start("zeros", "-keyring-file=ring", f"echo '[\"{ZEROS}\"]' >ring"),
    "empty_secret": Start("-encrypt is empty", "-encrypt="),
    "swallowed_secret": Start("-bind has no value", "-bind -encrypt=" + KEY),
    "secret_as_a_word": Start("would run unprotected", "-rejoin encrypt=" + KEY),
    "secret_behind_an_empty_one": Start("-rpc-auth has no value", "-rpc-auth -encrypt " + KEY),
    "secret_behind_a_blank": Start("-encrypt is empty", "-encrypt= " + KEY),
    "secret_as_a_path": Start("-token-file has no value", "-token-file -encrypt=" + KEY),
    "swallowed_secret_and_a_mistake": Start("-profile has no value", f"-profile -encrypt={KEY} -tls-mode=bad"),
    "two_keys": Start("behind the secret", f"-encrypt {OTHER_KEY} {KEY}"),
    "consul_two_keys": Start("behind the secret", f"consul -dev -encrypt {OTHER_KEY} {KEY}"),
    "ignored_secret": Start("key.conf", "-config-dir=conf", f"mkdir conf; echo 'encrypt = \"{KEY}\"' >conf/key.conf"),
    "unreadable_file": Start("key.hcl", "-config-dir=conf", "mkdir conf; install -m 0 /dev/null conf/key.hcl"),
    "unused_word": Start("is not a flag", "-config-file conf/a.json conf/a.json", settings()),
    "empty_invitation": Start("BRUIT_JOIN_TOKEN is empty", "BRUIT_JOIN_TOKEN="),
    "wrong_invitation": Start("BRUIT_JOIN_TOKEN", "BRUIT_JOIN_TOKEN=nonsense -data-dir=data"),
    "new_invitation": Start("", "-join-token=line -data-dir=data -require-encryption", INVITATION),
    "used_invitation": Start("", "-join-token=line -data-dir=data", INVITATION, "-join-token=line -data-dir=data"),
    "lost_key": Start("key-in-use", "-data-dir=data", earlier="-data-dir=data -encrypt=" + KEY),
    "other_key": Start("", "-data-dir=data -encrypt=" + OTHER_KEY, earlier="-data-dir=data -encrypt=" + KEY),
    "damaged_key_record": Start("it is damaged", "-data-dir=. -encrypt=" + KEY, "echo x >key-in-use"),
    "lost_certificates": Start("-tls-mode=off", "-node=a -data-dir=data", CERTIFICATES, "-data-dir=data " + TLS),
    "missing_certificates": Start("ca.pem", TLS),
    "others_certificate": Start("has the wrong name", TLS.removeprefix("-node=a"), CERTIFICATES),
    "incomplete_tls": Start("needs -tls-cert-file", "-tls-ca-file=ca.pem"),
    "missing_https_key": Start("a.pem", "-https-addr=:8501 -https-cert-file=a.pem -https-key-file=a-key.pem"),
    "missing_keyring": Start("ring", "-keyring-file=ring"),
    "missing_tokens": Start("tokens", "-token-file=tokens"),
    "damaged_tags": Start("tags file", "-tags-file=tags", "echo x >tags"),
    "closed_folder": Start("cannot be written", "-data-dir=data", "mkdir -m 500 data"),
    "closed_state": Start("state.db cannot be written", "-data-dir=.", "install -m 400 /dev/null state.db"),
    "consul_closed_state": Start("state.db cannot be written", "consul -data-dir=.",
                                 "install -D -m 400 /dev/null bruit/state.db"),
    "link_to_a_missing_disk": Start("cannot be written", "-data-dir=data", "ln -s /no/disk data"),
    "folder_without_parent": Start("cannot be created", "-data-dir=no/data"),
    "log_without_folder": Start("log file", "-log-file=no/log"),
    "snapshot_without_folder": Start("snapshot", "-snapshot=no/members"),
    "forbidden_script": Start("script", "-config-dir=conf",
                              settings(check={"name": "a", "args": ["true"], "interval": "1s"})),
    "wrong_grace": Start("-service-grace", "-service-grace=soon"),
    "wrong_datacenter": Start("Invalid datacenter", "-dns-addr=:8600 -datacenter=" + "a" * 70),
    "consul_first_start": Start("", "consul -data-dir=new/data -log-file=logs/ -encrypt=" + KEY),
    "consul_without_folder": Start("data_dir cannot be empty", "consul"),
    "consul_in_memory": Start("", "BRUIT_IN_MEMORY=1 consul"),
    "consul_closed_folder": Start("cannot create", "consul -data-dir=data", "mkdir -m 500 data"),
    "consul_empty_path": Start("-config-dir is empty", "consul -dev -config-dir="),
    "consul_verify_incoming": Start("verify_incoming", "consul -dev -hcl=verify_incoming=true -encrypt=" + KEY),
    "consul_unverified_key": Start("is a public address", "consul -data-dir=data -advertise=203.0.113.1 "
                                   f"-hcl=encrypt_verify_incoming=false -encrypt={KEY}"),
    "consul_lost_key": Start("key-in-use", "consul -data-dir=data", earlier="consul -data-dir=data "
                             f"-disable-keyring-file -encrypt={KEY}"),
}


class Host:
    """A folder, and for each command a network of its own. The mode of a file holds there for root too."""

    def __init__(self, lab: Any, start: Start) -> None:
        self.folder, self.address = Path(folder(lab)), start.address
        programs = folder(lab)
        os.symlink(os.path.abspath(lab.binaries["ours"]), programs + "/bruit")
        self.variables = {"PATH": f"{programs}:{os.environ['PATH']}:/usr/sbin"}
        if subprocess.run(self.isolated("true"), env=self.variables, check=False).returncode != 0:
            raise Skip("this system allows no namespaces")
        subprocess.run(["unshare", "--map-root-user", "--net", "sh", "-ec", start.files], cwd=self.folder,
                       env=self.variables, stdout=subprocess.DEVNULL, check=True)

    def isolated(self, *command: str) -> list[str]:
        return ["unshare", "--map-root-user", "--net", "sh", "-ec", HOST, self.address, *command]

    @contextlib.contextmanager
    def running(self, command: str, line: str) -> Iterator[subprocess.Popen[str]]:
        variables = [word for word in line.split() if word.startswith("BRUIT_")]
        flags = [word for word in line.split() if word not in (*variables, "consul")]
        words = COMMANDS[command]["consul" in line.split()].split()
        with subprocess.Popen(self.isolated("env", *variables, "timeout", str(SECONDS * PATIENCE), "bruit", *words,
                                            *flags), cwd=self.folder, env=self.variables, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True) as process:
            try:
                yield process
            finally:
                process.terminate()

    def start(self, line: str) -> tuple[int, str]:
        """Returns 0 and stops the agent as soon as it runs."""
        output = ""
        with self.running("agent", line) as agent:
            assert agent.stdout is not None
            for text in agent.stdout:
                output += text
                if "agent running!" in text and "-join=" not in line:   # the join follows that message
                    return 0, output
            return agent.wait(), output

    def validate(self, line: str) -> tuple[int, str]:
        before = self.files()
        with self.running("validate", line) as process:
            output = process.communicate()[0]
        same(self.files(), before)
        assert KEY.rstrip("=") not in output, output
        return process.returncode, output

    def files(self) -> dict[Path, int]:
        return {path: path.lstat().st_mtime_ns for path in (self.folder, *self.folder.rglob("*"))}


def refusals_in(report: str) -> list[str]:
    return [line.removeprefix("Config validation failed: ") for line in report.splitlines() if "Warning: " not in line]


@discovery({name: {"start": start} for name, start in STARTS.items()})
def test_validate_agrees_with_the_start(lab: Any, start: Start) -> None:
    host = Host(lab, start)
    if start.earlier:
        code, output = host.start(start.earlier)
        assert code == 0, output
    (verdict, report), (code, output) = host.validate(start.words), host.start(start.words)
    assert verdict == code == (1 if start.refusal else 0), (report, output)
    if start.refusal:
        sentences = refusals_in(report)
        assert len(sentences) == 1, report
        assert start.refusal in sentences[0] and sentences[0] in output, (report, output)


@discovery()
def test_validate_names_each_refusal(lab: Any) -> None:
    starts = [STARTS[name] for name in ("wrong_ack", "ignored_secret", "empty_secret", "public_address", "lost_key",
                                        "missing_tokens", "log_without_folder", "wrong_datacenter", "wrong_grace")]
    host = Host(lab, STARTS["ignored_secret"])
    same(host.start(STARTS["lost_key"].earlier)[0], 0)
    code, report = host.validate(" ".join(start.words for start in starts))
    refusals = refusals_in(report)
    same((code, len(refusals)), (1, len(starts)))
    assert all(any(start.refusal in line for line in refusals) for start in starts), report


@discovery()
def test_validate_takes_a_word_as_the_agent_does_and_warns_of_a_public_seed(lab: Any) -> None:
    code, _, error = lab.command("ours", "validate", "-bind=127.0.0.1", write_file(lab, "a.json", {}))
    assert code == 1 and "is not a flag" in error, error
    code, _, error = lab.command("ours", "validate", "-bind=127.0.0.1", "-retry-join=203.0.113.1")
    assert code == 0 and "a seed has a public address" in error, error


@discovery()
def test_validate_names_each_file_with_a_mistake(lab: Any) -> None:
    paths = [write_file(lab, name, "{") for name in ("a.json", "b.json")]
    code, _, error = lab.command("ours", "validate", *paths)
    assert code == 1 and all(path in error for path in paths), error


@discovery()
def test_validate_works_beside_the_agent_and_judges_files_for_another_host(lab: Any) -> None:
    path = write_file(lab, "a.json", {"data_dir": folder(lab)})
    node = Node(lab, flags=["-config-file=" + path, "-encrypt=" + KEY])
    same(lab.command("ours", "validate", "-encrypt", KEY, "-bind=" + node.address, "-format=json", "-config-file",
                     path)[0], 0)
    code, _, error = lab.command("ours", "validate", path, "-encrypt=" + KEY)
    assert code == 1 and KEY not in error, error
    for flags, wanted in ((), 0), (("-node=a",), 0), (("-config-file",), 1):
        code, _, error = lab.command("ours", "validate", *flags, path)
        assert code == wanted and "key-in-use" in error, error
    elsewhere = {"data_dir": "/no/data", "bind": "10.9.9.9", "log_file": "/no/log", "keyring_file": "/no/ring"}
    same(lab.command("ours", "validate", write_file(lab, "a.json", elsewhere))[::2], (0, ""))
