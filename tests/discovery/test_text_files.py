"""Each kind of file that people save is read alike, however their editor or shell has encoded it."""
import base64
import json
import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

from certificates import HTTPS_PORT
from harness import SECONDS, Node, discovery, folder, same
from support import random_key, until
from trust import Pair, Peer, text_of

SPELLINGS: dict[str, Callable[[str], bytes]] = {
    "notepad": lambda text: text.replace("\n", "\r\n").encode("utf-8-sig"),
    "powershell": lambda text: ("\ufeff" + text.replace("\n", "\r\n")).encode("utf-16-le"),
    "big-endian": lambda text: ("\ufeff" + text).encode("utf-16-be"),
    "old-mac": lambda text: text.replace("\n", "\r").encode(),
    "converted-twice": lambda text: text.replace("\n", "\r\r\n").encode(),
}
each_spelling = discovery({name: {"spelling": name} for name in SPELLINGS})

FOREIGN = "# \u4e0a\u6d77 \u017b\n"  # in UTF-16, its bytes are also a line end and a bracket
WORD = "z\u00fcrich \U0001f600"


def save(lab: Any, spelling: str, name: str, *parts: object) -> str:
    """Several parts are saved one by one and then joined, as by `cat`. A part that is no text is saved as JSON."""
    path = Path(folder(lab), name)
    texts = [part if isinstance(part, str) else json.dumps(part, indent=1, ensure_ascii=False) for part in parts]
    path.write_bytes(b"".join(map(SPELLINGS[spelling], texts)))
    return str(path)


def succeed(lab: Any, *words: str) -> str:
    code, out, error = lab.command("ours", *words)
    same((code, error if code else ""), (0, ""))
    return str(out)


@each_spelling
def test_an_agent_and_its_clients_read_their_files(lab: Any, spelling: str) -> None:
    root, key = Pair(lab), random_key(32)
    seed = Peer(lab, "beta", [root], root.issue("beta"), encrypt_key=key, tls_mode="require")
    own = Pair(lab, root, "DNS:alpha.test")
    # The authority that counts comes second, behind a byte order mark in the middle of the file.
    authorities = save(lab, spelling, "ca.pem", text_of(Pair(lab).certificate), text_of(root.certificate))
    certificate, private = (save(lab, spelling, "own.pem", text_of(path)) for path in (own.certificate, own.key))
    tokens = save(lab, spelling, "tokens", "# ours\nread for-a-reader\nwrite for-a-writer\n")
    host = lab.block.address(len(lab.agents))
    settings = {"tls_ca_file": authorities, "tls_cert_file": certificate, "tls_key_file": private,
                "tls_name": "{name}.test", "https_addr": f"{host}:{HTTPS_PORT}", "https_cert_file": certificate,
                "https_key_file": private, "https_client_ca_file": authorities, "http_token_file": tokens,
                "tls_mode": "require", "data_dir": folder(lab), "keyring_file": save(lab, spelling, "keyring", [key]),
                "tags_file": save(lab, spelling, "tags", {"site": WORD}),
                "retry_join": ["file://" + save(lab, spelling, "seeds", f"# ours\n{seed.gossip_address}\n")]}
    service = f'# ours\nservice {{\n  name = "web"\n  tags = ["{WORD}"]\n}}\n'
    Node(lab, flags=["-config-file=" + save(lab, spelling, "a.json", settings),
                     "-config-file=" + save(lab, spelling, "web.hcl", service)])
    until(lambda: "web" in seed.read("catalog/services"), SECONDS, "the service")
    same(seed.read("catalog/services")["web"], [WORD])
    same(seed.members()["alpha"].tags["site"], WORD)

    flags = [f"-http-addr=https://{host}:{HTTPS_PORT}", "-tls-server-name=alpha.test", "-ca-file=" + authorities,
             "-client-cert=" + certificate, "-client-key=" + private,
             "-token-file=" + save(lab, spelling, "token", "for-a-writer\n")]
    value = base64.b64encode(b"red").decode()
    succeed(lab, "consul", "kv", "import", *flags, "@" + save(lab, spelling, "kv", [{"key": WORD, "value": value}]))
    succeed(lab, "consul", "kv", "put", "-base64", *flags, "color", "@" + save(lab, spelling, "value", value + "\n"))
    same([succeed(lab, "consul", "kv", "get", *flags, name) for name in (WORD, "color")], ["red\n"] * 2)


@each_spelling
def test_consuls_agent_reads_its_settings(lab: Any, spelling: str) -> None:
    for name, text in ("a.hcl", '# ours\nlog_level = "{}"\n'), ("a.json", '{{\n"log_level": "{}"\n}}\n'):
        for level, code in ("debug", 0), ("loud", 1):
            path = save(lab, spelling, name, text.format(level))
            Path(path).with_name("b.json").write_text(json.dumps({"data_dir": folder(lab)}), "utf-8")
            got, out, error = lab.command("ours", "consul", "validate", os.path.dirname(path))
            same((got, "loud" in (out + error).lower()), (code, code == 1))


@each_spelling
def test_the_commands_of_an_authority_read_its_files(lab: Any, spelling: str) -> None:
    root, out = Pair(lab), folder(lab)
    authority = ["-ca-file=" + save(lab, spelling, "ca.pem", text_of(root.certificate)),
                 "-ca-key-file=" + save(lab, spelling, "ca-key.pem", text_of(root.key))]
    succeed(lab, "tls", "cert", *authority, "-out=" + out, "alpha")
    host = lab.block.address(0)
    line = succeed(lab, "invite", *authority, f"-rpc-addr={host}:7373", "-seed=" + host, "beta")
    invitation = save(lab, spelling, "invitation", line)
    succeed(lab, "accept", "-config-dir=" + folder(lab), "-node=beta", invitation)


@discovery()
def test_a_secret_in_text_that_cannot_be_decoded_stops_the_start(lab: Any) -> None:
    hcl, settings = f'encrypt_key = "{random_key(32)}"\n', '{"log_level": "info"}\n'
    secret = json.dumps({"encrypt_key": random_key(32)}) + "\n"
    for name, content in (("key.conf", secret.encode("utf-16-le")), ("key.conf", secret.encode("utf-32")),
                          ("key.conf", secret.encode("utf-16") + b"\n"), ("key.conf", b"# ours\r" + hcl.encode()),
                          ("a.hcl", hcl.encode("utf-16-le")), ("key.conf", (FOREIGN + hcl).encode("utf-16")),
                          ("key.conf", ("\ufeff" + FOREIGN + hcl).encode("utf-16-be")),
                          ("key.conf", "# ours\n".encode("utf-16-le") + hcl.encode("utf-16-be")),
                          ("a.hcl", b'log_level = "info"\n' + (FOREIGN + hcl).encode("utf-16-le")),
                          ("a.hcl", b'log_level = "info"\r\n' + hcl.encode("utf-16-le")),
                          ("a.hcl", "# ours\n".encode("utf-16") + hcl.encode()),
                          ("a.hcl", "# ours\n".encode("utf-16") + hcl.encode() + b"\n"),
                          ("a.json", settings.encode() + secret.encode("utf-16-le")),
                          ("a.json", settings.encode("utf-16") + secret.encode().ljust(100))):
        path = Path(folder(lab), name)
        path.write_bytes(content)
        code, out, error = lab.command("ours", "validate", str(path.parent))
        is_explained = any(words in out + error for words in ("would run unprotected", "damaged UTF-16"))
        same((content, code, is_explained), (content, 1, True))


@discovery()
def test_what_only_looks_like_an_ignored_secret_is_valid(lab: Any) -> None:
    service = {"services": [{"name": "web", "meta": {"encrypt_key": "x"}}]}
    for name, content in (("old.conf", (FOREIGN[:3] + ' encrypt_key = "x"\n').encode("utf-16")),
                          ("handler.ps1", '#!/usr/bin/env pwsh\nrpc_auth="x"\n'.encode("utf-16")),
                          ("a.json", (json.dumps(service) + "\n// caf\u00e9\n").encode())):
        path = Path(folder(lab), name)
        path.write_bytes(content)
        Path(path.parent, "b.json").write_text('{"log_level": "info"}', "utf-8")
        succeed(lab, "validate", str(path.parent))
