"""/metrics, and the examples and the manual that name its metrics."""
import json
import os
import re
import shutil
import socket
import subprocess
from pathlib import Path

from harness import SECONDS, Node, becomes, cluster, discovery, folder, same, write_file
from support import Skip, until
from trust import Pair, settings_for

ROOT = Path(__file__).resolve().parents[2]
EXAMPLES = ROOT / "examples" / "monitoring"
SAMPLE = re.compile(r'(\w+(?:\{(?:\w+="(?:[^"\\\n]|\\["\\n])*",?)+\})?) ([-+.e0-9]+)')
IS_CI = os.environ.get("CI", "") not in ("", "false", "0")
AWKWARD_NAME = "a%22%7D%0Ab%5C%FF"


def scrape(node):
    """The value of each series. The text must be valid, and have no series twice."""
    answer = node.get("/metrics").expect(200)
    assert answer.headers["Content-Type"].startswith("text/plain; version=0.0.4")
    lines = [line for line in answer.body.decode().split("\n")[:-1] if not line.startswith("#")]
    same([line for line in lines if not SAMPLE.fullmatch(line)], [])
    values = {match[1]: float(match[2]) for match in map(SAMPLE.fullmatch, lines)}
    same(len(values), len(lines))
    return values


def reaches(node, *names):
    becomes(lambda: set(names) - {name for name, value in scrape(node).items() if value > 0}, set())


def with_all_certificates(lab):
    settings = settings_for(Pair(lab))
    return {**settings, "https_addr": lab.block.address(0), "https_cert_file": settings["tls_cert_file"],
            "https_key_file": settings["tls_key_file"]}


def dashboard_queries():
    dashboard = json.loads((EXAMPLES / "grafana.json").read_text())
    return [target["expr"].replace("$__rate_interval", "1m")
            for panel in dashboard["panels"] for target in panel["targets"]]


def documented_metrics():
    """From the table in the manual: each metric, with its names in statsd."""
    page = (ROOT / "docs/reference/metrics.md").read_text()
    rows = re.findall(r"^\| (`(?:bruit|process)_.*?) \|.*\|(.*)\|$", page, re.M)
    return {name: re.findall(r"`(.*?)`", keys) for names, keys in rows for name in re.findall(r"`(\w+)", names)}


@discovery()
def test_a_failure_shows_in_members_and_services(lab):
    alpha, beta = cluster(lab, 2, flags=["-watch=off"])     # for the counters of SWIM
    beta.register("web")
    reaches(alpha, 'bruit_service_instances{service="web",health="passing"}', 'bruit_claims_total{state="alive"}',
            *('bruit_%s{direction="%s"}' % (name, direction) for direction in ("in", "out")
              for name in ("sync_size_bytes", "messages_total", "message_bytes_total", "udp_bytes_total")))
    same(scrape(alpha)['bruit_members{state="failed"}'], 0)
    beta.kill()
    reaches(alpha, 'bruit_members{state="failed"}', 'bruit_member_events_total{type="failed"}',
            'bruit_service_instances{service="web",health="critical"}', "bruit_degraded_probes_total",
            'bruit_claims_total{state="suspect"}', 'bruit_claims_total{state="dead"}')
    same(sum(value for name, value in scrape(alpha).items() if name.startswith("bruit_members{")), 2)


@discovery()
def test_latency_counts_answers_and_foreign_writes(lab):
    alpha, beta = cluster(lab, 2)
    alpha.put("bruit/query/up?until=acked&timeout=25s")
    beta.rpc().call("kv-put", {"Key": b"k", "Value": b"v"}, has_answer=True)
    reaches(alpha, 'bruit_event_latency_seconds_bucket{type="kv",le="60"}')
    same(scrape(beta)['bruit_event_latency_seconds_count{type="kv"}'], 0)
    same(scrape(alpha)['bruit_event_latency_seconds_bucket{type="ack",le="60"}'], 1)
    assert 0 < scrape(alpha)['bruit_event_latency_seconds_sum{type="ack"}'] < 50


@discovery()
def test_names_are_escaped_and_bounded(lab):
    node = Node(lab)
    for name in [AWKWARD_NAME, "(other)", "x" * 200, "x" * 201, *range(70)]:
        node.put("bruit/event/%s" % name)
    events = {name: value for name, value in scrape(node).items() if name.startswith("bruit_events_total")}
    same((len(events), sum(events.values())), (65, 74))
    same(events[r'bruit_events_total{name="a\"}\\x0ab\\\\xff"}'], 1)
    same(events['bruit_events_total{name="(other)"}'], 9)


@discovery()
def test_the_manual_has_each_metric_and_all_that_statsd_gets(lab):
    statsd = lab.cleanup.enter_context(socket.socket(type=socket.SOCK_DGRAM))
    statsd.bind((lab.block.address(9), 0))
    statsd.settimeout(2 * SECONDS)
    node = Node(lab, dns=True, config={"statsd_addr": "%s:%d" % statsd.getsockname(), **with_all_certificates(lab)},
                flags=["-event-handler=echo secret", "-snapshot=%s/snapshot" % folder(lab)])
    node.put("bruit/event/deploy")
    node.put("bruit/query/up?timeout=25s")
    node.put("bruit/topic/news")
    node.rpc().call("kv-put", {"Key": b"k", "Value": b"v"}, has_answer=True)
    reaches(node, 'bruit_handler_duration_seconds_count{script="echo"}')
    documented = documented_metrics()
    same(set(re.findall(r"# TYPE (\w+)", node.get("/metrics").text)) ^ set(documented), set())
    lines = []
    until(lambda: lines.extend(statsd.recv(2000).decode().split()) or "queue.Query" in str(lines), SECONDS, "statsd")
    keys = [key.rstrip("*") for keys in documented.values() for key in keys]
    same([line for line in lines if not any(key in line for key in keys)], [])


@discovery()
def test_dashboard_and_alerts_use_real_metrics_and_labels(lab):
    node = Node(lab, config=with_all_certificates(lab))
    node.register("web", Check={"TTL": "1h"})
    beta = Node(lab, "beta")
    gamma = Node(lab, "gamma", join=beta)
    becomes(lambda: scrape(beta)['bruit_links{purpose="watch",state="up"}'], 1)
    gamma.kill()
    reaches(beta, 'bruit_member_failed{member="gamma",maintenance="false"}')
    series = [*scrape(node), *scrape(beta)]
    for query in dashboard_queries() + re.findall(r"expr: (?!up\b|>-)(.*)", (EXAMPLES / "alerts.yml").read_text()):
        selectors = re.findall(r"(?<![\w:])((?:bruit|process)_\w+)(\{.*?\})?", query)
        grouping = " ".join(re.findall(r"(?:by|without) \((.*?)\)", query))
        assert selectors, query
        for name, matchers in selectors:
            parts = re.findall(r'\w+=".*?"', matchers.replace("!=", "="))
            parts += [label + "=" for label in re.findall(r"\w+", grouping)]
            parts = [part for part in parts if not part.startswith(("job=", "instance="))]
            assert any(each.split("{")[0] == name and all(part in each for part in parts) for each in series), query


def outages(node):
    return {name: value for name, value in scrape(node).items()
            if name.startswith(("bruit_member_failed", "bruit_instance_critical", "bruit_service_maintenance"))}


def services_down(node):
    findings = node.read("bruit/doctor")["findings"]
    return [each["who"] for each in findings if each["id"] == "service-down"]


@discovery()
def test_what_is_down_is_named_and_a_maintenance_is_no_failure(lab):
    def critical(service, member, reason):
        return f'bruit_instance_critical{{service="{service}",member="{member}",id="{service}",reason="{reason}"}}'
    alpha, beta = cluster(lab, 2)
    alpha.register("fine")
    same((outages(alpha), services_down(alpha)), ({}, []))
    alpha.register("broken", Check={"TTL": "1h"})
    beta.register("web")
    beta.register("drained")
    beta.put("agent/service/maintenance/drained?enable=true")
    expected = {critical("broken", "alpha", "check"): 1, critical("drained", "beta", "maintenance"): 1,
                'bruit_service_maintenance_instances{service="drained"}': 1}
    becomes(lambda: (outages(alpha), len(alpha.read("catalog/service/web"))), (expected, 1))
    down = "broken (1 critical), drained (1 in maintenance, 0 failed)"
    same(services_down(alpha), [down])
    doctor = subprocess.run([alpha.program, "doctor", "-rpc-addr=" + alpha.rpc_text], capture_output=True, text=True)
    assert doctor.returncode == 0 and down + ": these services have no healthy instance" in doctor.stdout, doctor.stdout

    beta.kill()
    becomes(lambda: outages(alpha), {**expected, critical("web", "beta", "member"): 1,
                                     'bruit_member_failed{member="beta",maintenance="false"}': 1})
    alpha.put("bruit/maintenance?node=beta&force")
    becomes(lambda: outages(alpha), {**expected, critical("web", "beta", "maintenance"): 1,
                                     'bruit_service_maintenance_instances{service="web"}': 1,
                                     'bruit_member_failed{member="beta",maintenance="true"}': 1})


@discovery()
def test_many_instances_in_maintenance_hide_no_failed_one(lab):
    node = Node(lab)
    for i in range(130):    # more services than one step of a scrape writes
        node.register("s%03d" % i)
        node.put("agent/service/maintenance/s%03d?enable=true" % i)
    node.register("zulu", Check={"TTL": "1h"})
    named = [re.findall(r'"(.*?)"', name) for name in outages(node) if name.startswith("bruit_instance_critical")]
    same([(each[0], each[3]) for each in named],
         [("s%03d" % i, "maintenance") for i in range(100)] + [("zulu", "check")])
    same(len(outages(node)), 101 + 130)


def find_promtool():
    """Debian's package would start a server, so it is only unpacked."""
    home = ROOT / "build" / "promtool"
    for package in ("promtool", "prometheus", None):
        found = shutil.which("promtool") or shutil.which(home / "usr/bin/promtool")
        if found:
            return found
        if package:
            home.mkdir(parents=True, exist_ok=True)
            subprocess.run("apt-get -qq download {0} && dpkg -x {0}_*.deb .".format(package), shell=True, cwd=home)
    raise (AssertionError if IS_CI else Skip)("promtool is not in PATH, and apt-get cannot fetch it")


@discovery(long=not IS_CI)
def test_promtool_accepts_metrics_rules_and_dashboard(lab):
    def promtool(*arguments, text=b""):
        subprocess.run([find_promtool(), *arguments], cwd=EXAMPLES, input=text, check=True)
    node = Node(lab)
    node.register("web", Check={"TTL": "1h"})
    node.put("agent/maintenance?enable=true")
    node.put("bruit/event/" + AWKWARD_NAME)
    promtool("check", "metrics", text=node.get("/metrics").body)
    promtool("check", "config", "prometheus.yml")
    promtool("test", "rules", "alerts_test.yml", "alerts_day_test.yml")
    rules = [{"record": "panel%d" % i, "expr": query} for i, query in enumerate(dashboard_queries())]
    promtool("check", "rules", write_file(lab, "panels.yml", {"groups": [{"name": "panels", "rules": rules}]}))


@discovery()
def test_a_crash_has_its_cause_and_evidence(lab):
    alpha, beta = cluster(lab, 2)
    becomes(lambda: scrape(alpha)['bruit_links{purpose="watch",state="up"}'], 1)
    same(scrape(alpha)['bruit_links{purpose="watch",state="down"}'], 0)
    beta.kill()
    reaches(alpha, 'bruit_member_failures_total{cause="crashed"}', 'bruit_failure_evidence_members{evidence="refused"}')
    same(scrape(alpha)["bruit_cut_off"], 0)
    row = alpha.read("bruit/members")["Members"]
    same({member["Name"]: member.get("Cause") for member in row}, {"alpha": None, "beta": "crashed"})
