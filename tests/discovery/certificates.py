"""An authority for the tests of HTTPS, and agents that use it."""
from __future__ import annotations

import http.client
import os
import shutil
import socket
import ssl
import subprocess
import time
from typing import Any

from harness import SECONDS, Answer, Node, folder
from programs import program
from support import PATIENCE, inside

HTTPS_PORT = 8501
NEW_KEY = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]


def openssl(*words: str, text: bytes = b"") -> bytes:
    return subprocess.run([program("openssl"), *words], input=text, check=True, capture_output=True).stdout


def validity(days: int) -> list[str]:
    """The options of `openssl x509`. Since 3.4 it refuses an end before the start, and takes both dates instead."""
    if days >= 0 or "-not_after" not in subprocess.getoutput("openssl x509 -help"):
        return ["-days", str(days)]
    start, end = (time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + 86400 * day)) for day in (days - 1, days))
    return ["-not_before", start, "-not_after", end]


class Authority:
    def __init__(self, lab: Any, name: str = "authority") -> None:
        self.folder = folder(lab)
        self.certificate, self.key = self.paths(name)
        openssl("req", "-x509", *NEW_KEY, "-subj", "/CN=" + name, "-addext", "keyUsage=keyCertSign",
                "-out", self.certificate, "-keyout", self.key)

    def paths(self, name: str) -> tuple[str, str]:
        return os.path.join(self.folder, name + ".pem"), os.path.join(self.folder, name + ".key")

    def issue(self, name: str, address: str = "127.0.0.1", purpose: str = "serverAuth,clientAuth",
              days: int = 2) -> tuple[str, str]:
        """The paths of a certificate for agent.test and the address, and of its key."""
        certificate, key = self.paths(name)
        request = openssl("req", "-new", *NEW_KEY, "-subj", "/CN=" + name, "-keyout", key, "-addext",
                          f"subjectAltName=DNS:agent.test,IP:{address}", "-addext", "extendedKeyUsage=" + purpose)
        openssl("x509", "-req", "-CA", self.certificate, "-CAkey", self.key, *validity(days), "-copy_extensions",
                "copy", "-out", certificate, text=request)
        return certificate, key

    def postdate(self, certificate: str, seconds: int) -> None:
        """Signs a certificate again, so that it becomes valid in some seconds. Only `openssl ca` can say when."""
        settings, index = os.path.join(self.folder, "ca.cnf"), os.path.join(self.folder, "index")
        with open(settings, "w", encoding="utf-8") as file, open(index, "w", encoding="utf-8"):
            file.write(f"[ca]\ndefault_ca=own\n[own]\ndatabase={index}\nnew_certs_dir={self.folder}\npolicy=names\n"
                       "default_md=sha256\ncopy_extensions=copy\nrand_serial=yes\n[names]\ncommonName=supplied\n")
        request = openssl("x509", "-x509toreq", "-copy_extensions", "copy", "-ext", "subjectAltName", "-in",
                          certificate, "-key", certificate.removesuffix(".pem") + ".key")
        openssl("ca", "-batch", "-notext", "-config", settings, "-cert", self.certificate, "-keyfile", self.key,
                "-startdate", time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + seconds)), "-days", "2",
                "-in", "/dev/stdin", "-out", certificate, text=request)


class Secure:
    """An agent with HTTP and HTTPS. A test may replace its `certificate`, `key` and `authorities`."""

    def __init__(self, lab: Any, verifies: bool = False, flags: tuple[str, ...] = (), **options: Any) -> None:
        self.host = options.get("address") or lab.block.address(len(lab.agents))
        self.authority = Authority(lab)
        self.certificate, self.key = self.authority.issue("first", self.host)
        self.authorities = shutil.copy(self.authority.certificate, os.path.join(self.authority.folder, "clients.pem"))
        self.address = f"{self.host}:{HTTPS_PORT}"
        flags += ("-https-addr=" + self.host, "-https-cert-file=" + self.certificate, "-https-key-file=" + self.key)
        flags += ("-https-client-ca-file=" + self.authorities,) if verifies else ()
        self.node = Node(lab, flags=flags, **options)

    def connect(self, identity: tuple[str, str] | None = None) -> http.client.HTTPConnection:
        context = ssl.create_default_context(cafile=self.authority.certificate)
        if identity:
            context.load_cert_chain(*identity)
        connection = http.client.HTTPConnection("agent.test", HTTPS_PORT)
        with inside(self.node.namespace):
            plain = socket.create_connection((self.host, HTTPS_PORT), SECONDS * PATIENCE)
        connection.sock = context.wrap_socket(plain, server_hostname="agent.test")
        return connection


def ask(connection: http.client.HTTPConnection, method: str, path: str, body: Any = None,
        headers: dict[str, str] | None = None) -> Answer:
    connection.request(method, path, body, headers or {})
    return Answer(connection.getresponse())
