"""HTTPS checks parse their CAs once for each change. The tests count the bytes that the agent reads."""
import os
import ssl
from pathlib import Path
from typing import Any

from harness import Node, discovery, folder, same
from test_check_kinds import expect_results, make_certificate, serve_tls


def many_certificates(lab: Any) -> str:
    """About 200 kB of CAs that have signed nothing. They differ in the end of their signature."""
    der = ssl.PEM_cert_to_DER_cert(Path(make_certificate(lab)[0]).read_text())
    return "".join(ssl.DER_cert_to_PEM_cert(der[:-2] + number.to_bytes(2, "big")) for number in range(300))


@discovery()
def test_the_cas_are_parsed_once_for_each_change_and_no_old_one_stays(lab: Any) -> None:
    web, certificate = serve_tls(lab)
    others, own = many_certificates(lab), Path(certificate).read_text()
    file = Path(folder(lab), "all.pem")
    file.write_text(others + own)
    os.environ.update(SSL_CERT_FILE=str(file), SSL_CERT_DIR=folder(lab))
    node = Node(lab)

    def readings() -> float:
        return int(Path(f"/proc/{node.process.pid}/io").read_text().split()[1]) / len(others)

    def check(text: str, status: str) -> int:
        """Runs new checks after a reload. Returns how often the agent has read the CAs, also for libcurl's parser."""
        file.write_text(text)
        before = readings()
        node.put("agent/reload")
        expect_results(node, *[({"http": web.url, "tls_server_name": "web.test", "interval": "1h"}, status,
                                "200 OK" if status == "passing" else "certificate" if text else "")] * 10)
        for number in range(10):
            node.put(f"agent/check/deregister/{number}")
        return int(readings() - before)

    same(check(others + own, "passing"), 2)
    same(check(others + own, "passing"), 1)
    same(check(others, "critical"), 2)      # its file in memory may get the descriptor of the one before
    same(check(own + others, "passing"), 2)
    check("", "critical")
    same(check(others, "critical"), 2)
