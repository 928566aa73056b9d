"""-https-addr: certificates, their reload, and real clients."""
from __future__ import annotations

import base64
import hashlib
import http.client
import json
import os
import shutil
import signal
import socket
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

from certificates import HTTPS_PORT, Authority, Secure, ask, openssl
from harness import SECONDS, Answer, becomes, discovery, folder, same, write_file
from programs import output_of, program, start
from support import enter
from trust import Pair, replace, text_of


def served_name(secure: Secure) -> str:
    return str(secure.connect().sock.getpeercert()["subject"][0][0][1])


def is_refused(action: Callable[[], object]) -> bool:
    try:
        action()
    except (OSError, http.client.HTTPException):
        return True
    return False


def replace_certificate(secure: Secure, certificate: str, key: str) -> None:
    shutil.copy(certificate, secure.certificate)
    shutil.copy(key, secure.key)


@discovery()
def test_https_serves_what_http_does(lab: Any) -> None:
    secure = Secure(lab)
    stalled = lab.cleanup.enter_context(socket.create_connection((secure.host, HTTPS_PORT)))
    stalled.send(b"\x16")
    client, waiting = secure.connect(), secure.connect()
    value = os.urandom(200_000)
    ask(client, "PUT", "/v1/kv/small", "old").expect(200)
    ask(client, "PUT", "/v1/kv/large", value).expect(200)
    same(ask(client, "GET", "/v1/kv/large?raw").body, value)
    index = ask(client, "GET", "/v1/kv/small").index
    waiting.request("GET", f"/v1/kv/small?raw&index={index}")
    secure.node.put("kv/small", "new")
    same(Answer(waiting.getresponse()).text, "new")
    ask(client, "PUT", "/v1/bruit/event/large", value).expect(413)
    ask(client, "GET", "/metrics").expect(200, "bruit_members")
    ask(client, "GET", "/").expect(200, "<html")
    ask(secure.connect(), "GET", "/v1/kv/a?" + "a&" * 100).expect(414, "64 parameters")
    client.request("GET", "/v1/bruit/stream")
    same(client.getresponse().read(15), b":\n\nevent: ready")
    ask(http.client.HTTPConnection(secure.host, HTTPS_PORT), "GET", "/").expect(400)
    secure.node.process.send_signal(signal.SIGINT)
    same(secure.node.process.wait(SECONDS), 0)


@discovery()
def test_https_reload_takes_a_good_certificate_and_keeps_the_old_for_a_bad(lab: Any) -> None:
    secure = Secure(lab)
    old = secure.connect()
    second = secure.authority.issue("second")
    replace_certificate(secure, *second)
    secure.node.process.send_signal(signal.SIGHUP)
    becomes(lambda: served_name(secure), "second")
    third = secure.authority.issue("third")
    cut = write_file(lab, "cut", Path(third[0]).read_text()[:200])
    locked = write_file(lab, "locked", openssl("pkey", "-in", third[1], "-aes128", "-passout", "pass:word").decode())
    for files, words in (((third[0], second[1]), "is not the key of"), ((third[1], third[0]), "is no PEM file"),
                         ((cut, third[1]), "is damaged"), ((third[0], locked), "has a passphrase"),
                         (secure.authority.issue("expired", days=-1), "expired at")):
        replace_certificate(secure, *files)
        ask(old, "PUT", "/v1/agent/reload").expect(500, words).expect(500, "Keeping the old HTTPS certificate")
        same(served_name(secure), "second")


@discovery()
def test_https_admits_other_hosts_by_certificate(lab: Any, network: Any) -> None:
    secure = Secure(lab, verifies=True, flags=("-enable-script-checks",), address=network.add_address(1, 1),
                    namespace=network.sides[0])
    other = Authority(lab, "other")
    ours, theirs = secure.authority.issue("client"), other.issue("client")
    for identity in (None, theirs, secure.authority.issue("server", purpose="serverAuth"),
                     secure.authority.issue("expired", days=-1)):
        assert is_refused(lambda: ask(secure.connect(identity), "GET", "/")), identity    # noqa: B023
    secure.node.get("status/leader").expect(403, "only clients on loopback")
    client, streaming = secure.connect(ours), secure.connect(ours)
    ask(client, "PUT", "/v1/kv/a", "1").expect(200)
    ask(client, "GET", "/v1/operator/keyring").expect(403, "needs a write token")
    code, out, err = lab.command("ours", "consul", "kv", "get", "-http-addr=https://" + secure.address,
                                 "-ca-file=" + secure.authorities, "-client-cert=" + ours[0], "-client-key=" + ours[1],
                                 "a", namespace=network.sides[0])
    same((code, out, err), (0, "1\n", ""))
    streaming.request("GET", "/v1/bruit/stream")
    stream = streaming.getresponse()
    shutil.copy(other.certificate, secure.authorities)
    ask(client, "PUT", "/v1/agent/reload").expect(200)
    ask(client, "GET", "/v1/kv/a").expect(503, "connect again")
    assert is_refused(stream.read)
    assert is_refused(lambda: ask(secure.connect(ours), "GET", "/"))
    ask(secure.connect(theirs), "GET", "/v1/kv/a").expect(200)


def admits(secure: Secure, client: Pair) -> bool:
    return not is_refused(lambda: ask(secure.connect((client.certificate, client.key)), "GET", "/"))


def crl_against(issuer: Pair, revoked: Pair, *words: str) -> str:
    issuer.run_ca("-revoke", revoked.certificate)
    return issuer.run_ca("-gencrl", *words).decode()


@discovery()
def test_https_refuses_the_clients_that_a_crl_lists(lab: Any) -> None:
    root, trusted = Pair(lab), folder(lab)
    listed, shown, retired = (Pair(lab, root) for _ in range(3))    # `shown` is only in the chains of its clients
    clients = {"good": root.issue("a"), "stolen": root.issue("b"), "of listed": listed.issue("c"),
               "of shown": shown.issue("d"), "of retired": retired.issue("e")}
    authorities = "".join(text_of(each.certificate) for each in (root, listed, retired))
    replace(trusted + "/ca.pem", authorities)
    secure = Secure(lab, flags=("-https-client-ca-file=" + trusted,))

    def admitted() -> list[str]:
        return [name for name, client in clients.items() if admits(secure, client)]
    same(admitted(), list(clients))
    thief = secure.connect((clients["stolen"].certificate, clients["stolen"].key))
    ask(thief, "PUT", "/v1/kv/a", "1").expect(200)
    expired = crl_against(root, clients["stolen"], "-crl_lastupdate", "20200101000000Z",
                          "-crl_nextupdate", "20200102000000Z")
    replace(trusted + "/ca.pem", expired + authorities)
    secure.node.put("agent/reload")
    assert is_refused(lambda: ask(thief, "GET", "/v1/kv/a"))
    same(admitted(), ["good", "of listed", "of shown", "of retired"])
    becomes(lambda: len(secure.node.log_since(0, "a CRL has revoked the client's certificate")), 1)
    replace(trusted + "/more.crl", crl_against(root, retired) + crl_against(listed, clients["of listed"]) +
            crl_against(shown, clients["of shown"]))
    secure.node.put("agent/reload")
    same(admitted(), ["good"])
    os.remove(trusted + "/ca.pem")
    secure.node.request("PUT", "agent/reload").expect(500, "has only CRLs")


@discovery()
def test_https_admits_no_client_of_a_ca_whose_crl_is_damaged(lab: Any) -> None:
    root, other = Pair(lab), Pair(lab)
    below = Pair(lab, root)
    clients = {"good": root.issue("a"), "stolen": root.issue("b"), "below": below.issue("c"), "other": other.issue("d")}
    authorities = "".join(text_of(each.certificate) for each in (root, below, other))
    crl = crl_against(root, clients["stolen"])
    first, *body, last = crl.splitlines(keepends=True)
    cut = "".join([first, *body[:-1]])
    der = base64.b64decode("".join(body))
    digit = der.index(b"\x17\x0d") + 13    # of a date, so that the CRL stays readable
    changed = first + base64.encodebytes(der[:digit] + bytes([der[digit] ^ 1]) + der[digit + 1:]).decode() + last
    path = write_file(lab, "ca.pem", cut + authorities)
    secure = Secure(lab, flags=("-https-client-ca-file=" + path,))

    def admitted() -> list[str]:
        return [name for name, client in clients.items() if admits(secure, client)]
    becomes(lambda: len(secure.node.log_since(0, "WARN.*a CRL in -https-client-ca-file is damaged")), 1)
    same(admitted(), ["other"])
    assert "https-crl" in [finding["id"] for finding in secure.node.read("bruit/doctor")["findings"]]
    for damaged, rest in (cut, ["other"]), (changed, ["other"]), (first + last, []), ("".join([*body, last]), []):
        replace(path, authorities + crl)
        secure.node.put("agent/reload")
        same(admitted(), ["good", "below", "other"])
        replace(path, authorities + damaged)
        secure.node.request("PUT", "agent/reload").expect(500, "a CRL in -https-client-ca-file is damaged")
        same((damaged, admitted()), (damaged, rest))


@discovery()
def test_https_a_refused_handshake_says_why_on_both_sides(lab: Any) -> None:
    secure = Secure(lab, verifies=True)
    lab.cleanup.enter_context(socket.create_connection((secure.host, HTTPS_PORT))).shutdown(socket.SHUT_WR)
    good = secure.authority.issue("client")
    cases = ((None, [], "alert certificate required", "sent no certificate"),
             (None, ["-tls1_2"], "alert bad certificate", "DEBUG.*sent no certificate"),
             (Authority(lab, "other").issue("client"), [], "alert unknown ca", "unknown authority"),
             (secure.authority.issue("old", days=-1), [], "alert certificate expired", "has expired"),
             (secure.authority.issue("web", purpose="serverAuth"), [], "alert unsupported certificate", "clientAuth"),
             (good, ["-tls1_2", "-cipher", "AES128-SHA"], "alert handshake failure", "no version, cipher"),
             (good, ["-verify_return_error"], "verify failed", "refuses this agent with the alert: CA is unknown"))
    for identity, flags, alert, reason in cases:
        flags += ["-cert", identity[0], "-key", identity[1]] if identity else []
        client = subprocess.run([program("openssl"), "s_client", "-quiet", "-connect", secure.address, *flags],
                                stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=SECONDS, check=False)
        assert alert in client.stderr, (alert, client.stderr)
        becomes(lambda: len(secure.node.log_since(0, reason)), 1)    # noqa: B023
    ask(http.client.HTTPConnection(secure.host, HTTPS_PORT), "GET", "/").expect(400, "use https://")
    becomes(lambda: len(secure.node.log_since(0, "WARN. agent: The TLS handshake with 127.")), 7)
    for flags, advice in (([], "CONSUL_CACERT"), (["-ca-file=" + secure.authority.certificate], "CONSUL_CLIENT_CERT")):
        code, _, error = lab.command("ours", "consul", "members", "-http-addr=https://" + secure.address, *flags)
        assert code == 1 and advice in error, error


@discovery()
def test_https_serves_with_any_key_usage_and_keeps_its_certificate_for_a_useless_one(lab: Any) -> None:
    secure = Secure(lab)

    def renew(name: str, *flags: str) -> Answer:
        openssl("req", "-x509", "-nodes", "-subj", "/CN=" + name, *flags, "-keyout", secure.key,
                "-out", secure.certificate)
        return secure.node.request("PUT", "agent/reload")

    def subject() -> str:
        return openssl("s_client", "-connect", secure.address).decode().partition("subject=")[2].split("\n")[0]
    renew("enciphers", "-newkey", "rsa:2048", "-addext", "keyUsage=keyEncipherment").expect(200)
    assert subject().endswith("enciphers")
    renew("short", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-224").expect(500, "no handshake succeeds")
    assert subject().endswith("enciphers")


@discovery()
def test_https_mistakes_end_the_start_with_advice(lab: Any) -> None:
    certificate, key = Authority(lab).issue("agent")
    free = lab.block.address(1)
    files = ["-https-cert-file=" + certificate, "-https-key-file=" + key]
    for flags, words in (([], "-https-addr needs -https-cert-file"), (files[:1], "-https-addr needs -https-key-file"),
                         ([*files, "-https-client-ca-file=/nonexistent"], "no such file"),
                         ([*files, "-https-client-ca-file=" + key], "is no PEM file"),
                         ([*files, "-rpc-auth=secret"], "set -http-token-file too"),
                         ([*files, f"-http-addr={free}:8501"], "give another -https-addr")):
        code, out, err = lab.command("ours", "agent", "-bind=" + free, f"-rpc-addr={free}:0", "-https-addr=" + free,
                                     *flags)
        assert code == 1 and words in out and not err, (flags, code, out, err)
    config = {"https_addr": ":8501", "https_cert_file": certificate, "https_key_file": certificate}
    code, out, err = lab.command("ours", "validate", write_file(lab, "a.json", config))
    assert code == 1 and "-https-key-file" in out + err, (out, err)


def start_for_clients(lab: Any, network: Any, verifies: bool = True) -> tuple[Secure, str, str]:
    """An agent with the service web, in a network without a way out; and a client's certificate and key."""
    enter(network.sides[0])
    secure = Secure(lab, verifies=verifies)
    secure.node.register("web", Port=8080)
    return secure, *secure.authority.issue("client")


@discovery(long=True)
def test_https_prometheus(lab: Any, network: Any) -> None:
    prometheus = program("prometheus", "tools/clients prometheus")
    secure, certificate, key = start_for_clients(lab, network)
    tls = {"scheme": "https", "tls_config": {"ca_file": secure.authorities, "cert_file": certificate, "key_file": key}}
    config = {"global": {"scrape_interval": "1s"}, "scrape_configs": [
        {"job_name": "agent", "static_configs": [{"targets": [secure.address]}], **tls},
        {"job_name": "web", "consul_sd_configs": [{"server": secure.address, **tls}]}]}
    start(lab, prometheus, "--config.file=" + write_file(lab, "prometheus.yml", config),
          "--storage.tsdb.path=" + folder(lab), "--web.listen-address=127.0.0.1:9090")

    def targets() -> dict[str, str]:
        try:
            data = ask(http.client.HTTPConnection("127.0.0.1", 9090), "GET", "/api/v1/targets").json["data"]
        except (OSError, json.JSONDecodeError):
            return {}
        return {row["labels"]["instance"]: row["health"] for row in data["activeTargets"]}
    becomes(targets, {secure.address: "up", secure.host + ":8080": "down"})


@discovery(long=True)
def test_https_consul_template(lab: Any, network: Any) -> None:
    template = program("consul-template", "tools/clients consul-template")
    secure, certificate, key = start_for_clients(lab, network)
    out = write_file(lab, "out", "")
    start(lab, template, "-consul-addr", secure.address, "-consul-ssl", "-consul-ssl-ca-cert", secure.authorities,
          "-consul-ssl-cert", certificate, "-consul-ssl-key", key,
          "-template", write_file(lab, "in", '{{range service "web"}}{{.Port}}{{end}}') + ":" + out)
    becomes(Path(out).read_text, "8080")
    secure.node.register("web", Port=8081)
    becomes(Path(out).read_text, "8081")


@discovery(long=True)
def test_https_consul_command_line(lab: Any, network: Any) -> None:
    consul = program("consul", "tools/clients consul")
    secure, certificate, key = start_for_clients(lab, network)
    flags = ["-http-addr=https://" + secure.address, "-ca-file=" + secure.authorities]
    identity = ["-client-cert=" + certificate, "-client-key=" + key]
    same(output_of(consul, "catalog", "services", *flags, *identity).split(), ["web"])
    assert "Success" in output_of(consul, "kv", "put", *flags, *identity, "a", "1")
    same(output_of(consul, "kv", "get", *flags, *identity, "a"), "1\n")
    same(output_of(consul, "kv", "get", *flags, "a"), "")


@discovery(long=True)
def test_https_chromium(lab: Any, network: Any) -> None:
    """The page's scripts load, and open the stream of events, under a name that only the certificate allows."""
    chromium = program("chromium")
    secure, _, _ = start_for_clients(lab, network, verifies=False)
    pin = base64.b64encode(hashlib.sha256(openssl("pkey", "-in", secure.key, "-pubout", "-outform", "DER")).digest())
    browser = start(lab, chromium, "--headless", "--no-sandbox", "--disable-gpu", "--remote-debugging-port=0",
                    "--user-data-dir=" + folder(lab), "--ignore-certificate-errors-spki-list=" + pin.decode(),
                    "--no-proxy-server", "--host-resolver-rules=MAP agent.test " + secure.host,
                    f"https://agent.test:{HTTPS_PORT}/", stderr=subprocess.DEVNULL)
    becomes(lambda: "bruit_http_waiting_requests 1" in secure.node.get("/metrics").text, True, 3 * SECONDS)
    secure.node.get("/metrics").expect(200, "bruit_http_refused_total 0")
    browser.terminate()
    browser.wait(SECONDS)
