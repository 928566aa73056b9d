"""`bruit consul` chooses its proxy and its certificate authorities as a Go program does."""
import os
import shutil
import subprocess
import sys
from typing import Any

from certificates import Authority, Secure
from harness import SECONDS, becomes, discovery, folder, same
from programs import output_of, start
from stories import Site
from test_check_kinds import make_certificate
from test_consul_forms import LEGACY_SERVER

# The variables, the agent's address, and whether the request goes to the proxy.
CASES = [
    ("http_proxy=$P", "box:8500", True),
    ("HTTP_PROXY=$P", "10.82.0.1:8500", True),
    ("HTTP_PROXY=127.0.0.1 http_proxy=:1", "box:8500", True),
    ("HTTPS_PROXY=$P", "https://box:8500", True),
    ("https_proxy=$P", "box:8500", False),
    ("all_proxy=$P ALL_PROXY=$P", "box:8500", False),
    ("http_proxy=$P", "127.0.0.2:8500", False),
    ("http_proxy=$P", "localhost:8500", False),
    ("http_proxy=$P", ":8500", False),
    ("http_proxy=$P", "localhost.box:8500", True),
    ("http_proxy=$P no_proxy='x, *'", "box:8500", False),
    ("http_proxy=$P no_proxy='x,, BOX '", "a.box:8500", False),
    ("http_proxy=$P no_proxy=ox", "box:8500", True),
    ("http_proxy=$P no_proxy=.box", "box:8500", True),
    ("http_proxy=$P no_proxy='*.box'", "a.box:8500", False),
    ("http_proxy=$P no_proxy=box:8500", "http://me:pass@box:8500/", False),
    ("http_proxy=$P no_proxy=box:8501", "box:8500", True),
    ("http_proxy=$P NO_PROXY=x no_proxy=box", "box:8500", True),
    ("http_proxy=$P NO_PROXY= no_proxy=box", "box:8500", False),
    ("http_proxy=$P no_proxy=10.82.0.0/16", "10.82.0.1:8500", False),
    ("http_proxy=$P no_proxy=10.82.0.0/16", "box:8500", True),
    ("http_proxy=$P no_proxy=10.82.0.1:8500", "'[::ffff:10.82.0.1]:8500'", False),
    ("http_proxy=$P no_proxy=0.1", "10.82.0.1:8500", True),
    ("http_proxy=$P no_proxy=fd00:0::1", "'[fd00::1]:8500'", False),
    ("http_proxy=$P no_proxy='[fd00::1]:8500'", "'[fd00::1]:8500'", False),
    ("http_proxy=$P no_proxy=fd01::/16", "'[fd00::1]:8500'", True),
    ("https_proxy=$P no_proxy=box CONSUL_TLS_SERVER_NAME=other", "https://box:8500", False),
    ("HTTP_PROXY=$P REQUEST_METHOD=GET", "box:8500", False),
]


@discovery()
def test_the_token_passes_by_the_proxies_that_consul_avoids(lab: Any) -> None:
    """The proxy is a web server that logs each request. No agent is needed to see which requests it gets."""
    steps = "".join(f"""box$ P=http://127.0.0.1:80; before=$(wc -l < log); {variables} consul members \
-http-addr={address} > /dev/null 2>&1; [ $(wc -l < log) -gt $before ] && echo True || echo False
{is_proxied}
""" for variables, address, is_proxied in CASES)
    Site(lab, lab.binaries["ours"]).play(f"""
box& python3 -m http.server 80 --bind 127.0.0.1 2> log
box$ echo '10.82.0.1 a.box localhost.box' >> /etc/hosts; curl -so /dev/null -w '%{{http_code}}\\n' 127.0.0.1
200
{steps}box$ HTTP_PROXY=127.0.0.1 REQUEST_METHOD=GET consul members -http-addr=box 2>&1 | grep -o 'NO_PROXY'
NO_PROXY
""")


@discovery()
def test_a_folder_of_authorities_needs_no_hashed_names(lab: Any) -> None:
    secure, ours, others = Secure(lab), folder(lab), folder(lab)
    os.mkdir(ours + "/below")
    shutil.copy(secure.authority.certificate, ours + "/below/any name")
    shutil.copy(Authority(lab).certificate, others)

    def is_trusted(**variables: str) -> bool:
        return subprocess.run([secure.node.program, "consul", "members", "-http-addr=https://" + secure.address],
                              env=variables, capture_output=True, timeout=SECONDS, check=False).returncode == 0

    system = {"SSL_CERT_FILE": secure.authority.certificate}
    same([is_trusted(CONSUL_CAPATH=ours), is_trusted(**system), is_trusted()], [True, True, False])
    same([is_trusted(CONSUL_CAPATH=path, **system) for path in (others, folder(lab))], [False, False])


@discovery()
def test_commands_reach_a_proxy_below_a_path_and_without_secure_renegotiation(lab: Any) -> None:
    host, (certificate, key) = lab.block.address(10), make_certificate(lab)
    start(lab, sys.executable, "-c", LEGACY_SERVER, host, certificate, key)
    becomes(lambda: output_of(lab.binaries["ours"], "consul", "reload", f"-http-addr=https://{host}:8443/consul",
                              "-ca-file=" + certificate, "-tls-server-name=web.test"),
            "Configuration reload triggered\n")
