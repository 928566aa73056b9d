"""Agents with TLS between members, their certificates from `openssl`, and traffic that must not be lost."""
from __future__ import annotations

import json
import os
import subprocess
import threading
from typing import Any

from certificates import NEW_KEY, openssl, validity
from harness import SECONDS, Node, becomes, folder, same
from programs import start
from support import PATIENCE, Failure, until

PATTERN = "{name}.test"
NAMES = ("alpha", "beta", "gamma", "delta", "epsilon")


def text_of(path: str) -> str:
    with open(path, encoding="ascii") as file:
        return file.read()


def replace(path: str, text: str) -> None:
    with open(path + ".new", "w", encoding="ascii") as file:
        file.write(text)
    os.rename(path + ".new", path)


class Pair:
    """A certificate with its key. Without an issuer, it is a root."""

    def __init__(self, lab: Any, issuer: Pair | None = None, name: str = "", days: int = 90,
                 key: tuple[str, ...] = tuple(NEW_KEY)) -> None:
        """`name` is an alternative name such as DNS:a.test. Without one, this is an authority."""
        self.lab, self.folder = lab, folder(lab)
        self.certificate, self.key = self.folder + "/it.pem", self.folder + "/it-key.pem"
        request = ["req", "-config", "/dev/null", *key, "-subj", "/CN=" + os.path.basename(self.folder), "-keyout",
                   self.key, "-addext", "subjectAltName=" + name if name else "basicConstraints=critical,CA:TRUE"]
        self.chain = ""     # what a certificate that this one issues needs behind it
        if issuer is None:
            openssl(*request, "-x509", "-days", str(days), "-out", self.certificate)
            return
        own = openssl("x509", "-req", "-CA", issuer.certificate, "-CAkey", issuer.key, *validity(days),
                      "-copy_extensions", "copy", text=openssl(*request, "-new")).decode()
        self.chain = own + issuer.chain
        replace(self.certificate, self.chain)

    def issue(self, member: str, **options: Any) -> Pair:
        return Pair(self.lab, self, f"DNS:{member}.test", **options)

    def again(self, issuer: Pair, days: int = 90) -> Pair:
        """This authority's name and key in another certificate. A root is its own issuer."""
        other = Pair(self.lab)
        signer = ["-key", self.key] if issuer is self else ["-CA", issuer.certificate, "-CAkey", issuer.key]
        request = openssl("x509", "-x509toreq", "-copy_extensions", "copy", "-ext", "basicConstraints", "-in",
                          self.certificate, "-key", self.key)
        own = openssl("x509", "-req", *signer, *validity(days), "-copy_extensions", "copy", text=request).decode()
        other.chain = "" if issuer is self else own + issuer.chain
        replace(other.certificate, other.chain or own)
        replace(other.key, text_of(self.key))
        return other

    def run_ca(self, *words: str, text: bytes = b"", extensions: str = "") -> bytes:
        """Only `openssl ca` makes CRLs, and certificates that last for seconds. `extensions` is the section e."""
        if not os.path.exists(self.folder + "/index"):
            replace(self.folder + "/index", "")
        number = f"crlnumber={self.folder}/number\n" if os.path.exists(self.folder + "/number") else ""
        replace(self.folder + "/conf", f"[ca]\ndefault_ca=c\n[c]\ndatabase={self.folder}/index\ndefault_md=sha256\n"
                f"default_crl_days=1\nnew_certs_dir={self.folder}\ncopy_extensions=copy\nrand_serial=yes\npolicy=p\n"
                f"unique_subject=no\n{number}[p]\ncommonName=supplied\n[e]\n{extensions}\n")
        return openssl("ca", "-batch", "-config", self.folder + "/conf", "-cert", self.certificate,
                       "-keyfile", self.key, *words, text=text)


def settings_for(authority: Pair, name: str = "alpha") -> dict[str, str]:
    own = authority.issue(name)
    return {"tls_ca_file": authority.certificate, "tls_cert_file": own.certificate, "tls_key_file": own.key,
            "tls_name": PATTERN}


class Peer(Node):
    """An agent whose settings and files a test can replace. It has a data directory unless `data_dir` is None."""

    def __init__(self, lab: Any, name: str, trusted: list[Pair], own: Pair, seed: Node | None = None,
                 wait: bool = True, **settings: Any) -> None:
        self.files = folder(lab)
        self.settings = {"tls_ca_file": self.files + "/ca.pem", "tls_cert_file": self.files + "/own.pem",
                         "tls_key_file": self.files + "/own-key.pem", "tls_name": PATTERN, "retry_interval": "1s",
                         "data_dir": self.files + "/data", "retry_join": [seed.gossip_address] if seed else []}
        self.trust(*trusted)
        self.show(own)
        self.write_settings(**settings)
        super().__init__(lab, name, flags=["-config-file=" + self.files + "/settings.json"], wait=wait)

    def trust(self, *authorities: Pair) -> None:
        replace(self.files + "/ca.pem", "".join(text_of(authority.certificate) for authority in authorities))

    def show(self, own: Pair) -> None:
        self.own = own
        replace(self.files + "/own.pem", text_of(own.certificate))
        replace(self.files + "/own-key.pem", text_of(own.key))

    def write_settings(self, **settings: Any) -> None:
        self.settings.update(settings)
        replace(self.files + "/settings.json", json.dumps(self.settings))

    def reload(self, **settings: Any) -> None:
        self.write_settings(**settings)
        self.put("agent/reload")

    def run(self, command: str, *words: str) -> tuple[int, str]:
        code, out, error = self.lab.command("ours", *command.split(), "-rpc-addr=" + self.rpc_text, *words)
        return code, out + error

    def says(self, code: int, words: str, command: str, *arguments: str) -> str:
        got = self.run(command, *arguments)
        if got[0] != code or words not in got[1]:
            raise Failure(f"{command} {arguments} ends with {got[0]}, not {code} and {words!r}:\n{got[1]}")
        return got[1]

    def revoke(self, signer: Pair, *words: str) -> dict[str, Any]:
        code, text = self.run("revoke", "-format=json", "-signer=" + signer.certificate, *words)
        result: dict[str, Any] = json.loads(text)
        same(code, 1 if "error" in result else 0 if result["complete"] else 2)
        return result

    def tls(self) -> dict[str, str]:
        stats: dict[str, str] = self.rpc().call("stats", has_answer=True).get("tls", {})
        return stats

    def findings(self) -> dict[str, str]:
        return {finding["id"]: finding["who"] for finding in self.read("bruit/doctor")["findings"]}

    def alive(self) -> list[str]:
        return sorted(name for name, member in self.members().items() if member.status == "alive")

    def logs(self, pattern: str) -> None:
        until(lambda: self.log_since(0, pattern), SECONDS, f"{pattern!r} in the log of {self.name}")


def await_cluster(peers: list[Peer]) -> None:
    for peer in peers:
        becomes(peer.alive, sorted(other.name for other in peers))
        until(lambda: peer.get("bruit/ready").status == 200, SECONDS, f"{peer.name} is ready")  # noqa: B023


def trusting_cluster(lab: Any, authority: Pair, count: int, **settings: Any) -> list[Peer]:
    peers: list[Peer] = []
    for name in NAMES[:count]:
        peers.append(Peer(lab, name, [authority], authority.issue(name), peers[0] if peers else None, **settings))
    await_cluster(peers)
    return peers


class Traffic(threading.Thread):
    """Each member in turn writes a key and publishes a message, and each has a subscriber."""

    def __init__(self, lab: Any, peers: list[Peer]) -> None:
        super().__init__(daemon=True)
        self.lab, self.peers, self.count = lab, peers, 0
        self.is_over, self.has_finished = threading.Event(), False
        for peer in peers:
            with open(peer.files + "/messages", "wb") as output:
                start(lab, peer.program, "topic", "subscribe", "-replay", "-raw", "-rpc-addr=" + peer.rpc_text, "t",
                      stdout=output)
        self.start()

    def run(self) -> None:
        while not self.is_over.wait(0.02):
            peer = self.peers[self.count % len(self.peers)]
            peer.put(f"kv/k/{self.count}", "v")
            peer.put("bruit/topic/t", f"{self.count}\n")
            self.count += 1
        self.has_finished = True

    def goes_on(self) -> None:
        goal = self.count + 2 * len(self.peers)
        until(lambda: self.count >= goal, SECONDS, "each member writes")

    def expect_no_loss(self) -> None:
        self.is_over.set()
        self.join(SECONDS * PATIENCE)
        same(self.has_finished, True)
        for peer in self.peers:
            becomes(lambda: len(peer.read("kv/k/?keys")), self.count)  # noqa: B023
            becomes(lambda: sorted(map(int, text_of(peer.files + "/messages").split())),  # noqa: B023
                    list(range(self.count)))
        self.lab.nobody_reported(("failed", "leave"))


def s_client(peer: Node, *words: str) -> str:
    """All that `openssl s_client` prints until the agent closes the connection."""
    done = subprocess.run(["openssl", "s_client", "-quiet", "-connect", peer.gossip_address, *words], input=b"\0" * 64,
                          capture_output=True, timeout=SECONDS * PATIENCE, check=False)
    same(done.stdout if "-cert" not in words else b"", b"")
    return (done.stdout + done.stderr).decode(errors="replace")
