"""Nothing ends unannounced: certificates, the store, and the last instance of a service."""
from __future__ import annotations

import json
import re
import shutil
import time
import urllib.request
from pathlib import Path
from typing import Any

from certificates import Secure, openssl
from harness import SECONDS, Node, becomes, discovery, folder, same, write_file
from programs import program, start
from support import until
from trust import Pair, Peer, await_cluster, replace

ALERTS = Path(__file__).resolve().parents[2] / "examples" / "monitoring" / "alerts.yml"
HOUR, DAY = 3600, 86400


def stamp(seconds: int) -> str:
    return time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + seconds))


def dated(root: Pair, pair: Pair, begin: int, end: int) -> Pair:
    """Gives the certificate of `pair` these dates, in seconds from now."""
    request = openssl("x509", "-x509toreq", "-copy_extensions", "copy", "-ext", "subjectAltName,basicConstraints",
                      "-in", pair.certificate, "-key", pair.key)
    pair.chain = root.run_ca("-notext", "-startdate", stamp(begin), "-enddate", stamp(end), "-in", "/dev/stdin",
                             text=request).decode()
    replace(pair.certificate, pair.chain)
    return pair


def metric(node: Node, name: str) -> float | None:
    found = re.search(f"^{re.escape(name)} (.*)", node.get("/metrics").text, re.MULTILINE)
    return float(found[1]) if found else None


def findings(node: Node) -> dict[str, str]:
    return {finding["id"]: finding["who"] for finding in node.read("bruit/doctor")["findings"]}


def start_https(lab: Any, own: Pair, *flags: str) -> Node:
    return Node(lab, flags=["-https-addr=" + lab.block.address(len(lab.agents)), "-https-cert-file=" + own.certificate,
                            "-https-key-file=" + own.key, *flags])


@discovery()
def test_a_daily_certificate_warns_only_in_its_last_quarter(lab: Any) -> None:
    root = Pair(lab, days=900)
    alpha = Peer(lab, "alpha", [root], dated(root, root.issue("alpha"), -16 * HOUR, 8 * HOUR))
    beta = Peer(lab, "beta", [root], dated(root, root.issue("beta"), -19 * HOUR, 4 * HOUR + HOUR // 2), alpha)
    await_cluster([alpha, beta])
    beta.logs(r"\[WARN\].* expires within 5 hours: renew")
    same(alpha.log_since(0, "expires within"), [])
    same([metric(peer, "bruit_tls_certificate_due") for peer in (alpha, beta)], [0, 1])
    for peer in alpha, beta:
        same(re.findall(r"Warning: (.*?): its certificate", peer.says(0, "", "doctor")), ["beta (in 4 h)"])


@discovery()
def test_an_old_intermediate_warns_beside_a_fresh_certificate_that_ends_first(lab: Any) -> None:
    root = Pair(lab, days=900)
    middle = dated(root, Pair(lab, root), -700 * DAY, 20 * DAY + HOUR)
    alpha = Peer(lab, "alpha", [root], middle.issue("alpha", days=1))
    same(alpha.findings(), {"tls-expiring": "alpha (in 20 days)"})


@discovery()
def test_https_warns_of_its_certificate_and_of_the_authority_of_clients(lab: Any) -> None:
    root = Pair(lab, days=900)
    node = start_https(lab, dated(root, root.issue("alpha"), -360 * DAY, 5 * DAY + HOUR))
    until(lambda: node.log_since(0, r"\[WARN\].*HTTPS: .* expires within 6 days"), SECONDS, "the warning")
    same(findings(node), {"https-expiring": "alpha (in 5 days)"})
    same(metric(node, "bruit_https_certificate_due"), 1)
    same(round((metric(node, "bruit_https_certificate_seconds_left") or 0) / DAY), 5)
    node.kill()

    old = dated(root, Pair(lab, root), -700 * DAY, -DAY)
    for authorities, expected in ([old], {"https-expired": "alpha"}), ([old, root], {}):
        clients = write_file(lab, "clients.pem", "".join(Path(each.certificate).read_text() for each in authorities))
        node = start_https(lab, root.issue("alpha", days=1), "-https-client-ca-file=" + clients)
        same(findings(node), expected)
        node.kill()


@discovery(long=True)
def test_https_takes_renewed_files_without_a_reload_and_keeps_the_old_for_bad_ones(lab: Any) -> None:
    secure = Secure(lab)
    certificate, key = secure.authority.issue("second", secure.host)

    def served() -> str:
        return str(secure.connect().sock.getpeercert()["subject"][0][0][1])
    shutil.copy(certificate, secure.certificate)
    until(lambda: "is not the key" in findings(secure.node).get("tls-files", ""), 2 * SECONDS, "the finding")
    same(served(), "first")
    shutil.copy(key, secure.key)
    becomes(served, "second", 2 * SECONDS)
    same((findings(secure.node), len(secure.node.log_since(0, "HTTPS keeps the old files"))), ({}, 1))


@discovery()
def test_a_store_that_fills_up_warns_before_it_refuses(lab: Any) -> None:
    node = Node(lab, flags=["-kv-memory=4MiB"])
    for number in range(9):
        same(findings(node), {})
        node.put(f"kv/k{number}", "x" * 400_000)
    same(findings(node), {"store-filling": "alpha (85 %)"})
    same((metric(node, "bruit_kv_used_percent"), metric(node, "bruit_kv_limit_bytes")), (85, 4 << 20))
    until(lambda: node.log_since(0, r"\[WARN\].*at least 80 % full"), SECONDS, "the warning")


@discovery()
def test_a_store_that_is_full_of_keys_takes_services(lab: Any) -> None:
    node = Node(lab, flags=["-kv-memory=32000"])
    node.put("kv/k", "x" * 31999)
    node.register("web")
    node.put("catalog/register", {"Node": "rds", "Address": "10.9.0.7", "Service": {"Service": "db"}})
    becomes(lambda: node.read("catalog/services"), {"db": [], "web": []})
    same(metric(node, "bruit_kv_used_percent"), 100)


@discovery()
def test_a_service_keeps_its_series_after_its_last_instance(lab: Any) -> None:
    node = Node(lab)
    node.get("/metrics")    # an agent that nobody reads keeps no catalogue
    for name in "pay", "Pay":
        node.register(name)
        node.put("agent/service/deregister/" + name)
    same(re.findall(r'^bruit_service_instances{service="(.*)",health="passing"} (.*)', node.get("/metrics").text,
                    re.MULTILINE), [("Pay", "0")])
    node.register("Pay")
    same(metric(node, 'bruit_service_instances{service="Pay",health="passing"}'), 1)


@discovery(long=True)
def test_prometheus_alerts_until_a_service_is_back_also_if_the_agent_restarts(lab: Any) -> None:
    prometheus = program("prometheus", "tools/clients prometheus")
    node = Node(lab)
    host, port = node.http_address
    rules = write_file(lab, "alerts.yml", ALERTS.read_text().replace("for: 1m", "for: 2s"))
    config = {"global": {"scrape_interval": "1s", "evaluation_interval": "1s"}, "rule_files": [rules],
              "scrape_configs": [{"job_name": "bruit", "static_configs": [{"targets": [f"{host}:{port}"]}]}]}
    start(lab, prometheus, "--config.file=" + write_file(lab, "prometheus.yml", config),
          "--storage.tsdb.path=" + folder(lab), f"--web.listen-address={host}:9090")

    def values(query: str) -> list[str]:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            with opener.open(f"http://{host}:9090/api/v1/query", ("query=" + query).encode(), SECONDS) as answer:
                return [row["value"][1] for row in json.load(answer)["data"]["result"]]
        except OSError:
            return []

    def is_firing() -> bool:
        return values('ALERTS{alertname="BruitServiceDown",alertstate="firing",service="pay"}') == ["1"]
    node.register("pay")
    becomes(lambda: values("job_service:bruit_service_instances:serving"), ["1"], 3 * SECONDS)
    same(is_firing(), False)
    node.put("agent/service/deregister/pay")
    becomes(is_firing, True)
    node.kill()
    node = Node(lab, address=host)
    becomes(lambda: (values("up"), values("job_service:bruit_service_instances:serving"), is_firing()),
            (["1"], [], True))
    node.register("pay")
    becomes(is_firing, False)


@discovery()
def test_a_list_of_a_full_store_shows_no_value_whose_successor_it_has_refused(lab: Any) -> None:
    large = Node(lab)
    small = Node(lab, "small", ["-kv-memory=1MiB"], join=large)
    lab.meet()
    for key, value in ("rules", "allow-all"), ("big1", "x" * 400_000), ("big2", "x" * 400_000):
        large.put("kv/" + key, value)
    large.put("kv/rules?ack=1", "d" * 400_000)
    becomes(lambda: small.get("kv/rules").status, 500)
    assert "rules" not in small.get("bruit/keys?prefix=r&values").text
