"""What an agent registers: definition files, reloads, restarts, and the command line."""
import json
import os
import signal
import subprocess

from harness import SECONDS, Node, becomes, cluster, discovery, folder, same, write_file
from support import Failure, until

PASSING = {"TTL": "1h", "Status": "passing"}
SCRIPT = {"name": "script", "args": ["true"], "interval": "1s"}


def states(node):
    return {key: check["Status"] for key, check in node.read("agent/checks").items()}


def run(agent, command, *words):
    return agent.lab.command("ours", *command.split(), "-rpc-addr=" + agent.rpc_text, *words)


def result(agent, command, *words):
    code, out, error = run(agent, command, "-format=json", *words)
    same((code, error, code and out), (0, "", 0))
    return json.loads(out)


def refused(outcome, *phrases):
    if outcome[0] != 1 or not all(phrase in outcome[1] + outcome[2] for phrase in phrases):
        raise Failure("got %r, wanted exit code 1 and %r" % (outcome, phrases))


def start_fails(lab, flag, *phrases):
    address = lab.block.address(9)
    refused(lab.command("ours", "agent", "-bind=" + address, "-rpc-addr=%s:7373" % address, flag), *phrases)


def save(path, content):
    with open(path, "w", encoding="utf-8") as file:
        file.write(content if isinstance(content, str) else json.dumps(content))


def logs(node, pattern):
    until(lambda: node.log_since(0, pattern), SECONDS, "the log has " + pattern)


@discovery()
def test_http_45_registrations_survive_a_crash(lab):
    data = folder(lab)
    node = Node(lab, flags=["-data-dir=" + data, "-config-dir=" + data], config={"service": {"name": "filed"}})
    node.register("web", Port=80, Tags=["é"], Meta={"a": ""}, Weights={"Passing": 3, "Warning": 0}, Check=PASSING)
    node.register("gone")
    node.put("agent/service/deregister/gone")
    node.put("agent/service/maintenance/filed?enable=true&reason=a%FFb")
    services = node.read("agent/services")
    result(node, "maintenance", "-enable")
    node.kill()
    node.start()
    same(node.read("agent/services"), services)
    same(states(node), {"service:web": "passing", "_node_maintenance": "critical",
                        "_service_maintenance:filed": "critical"})
    same(os.stat(data + "/services.state").st_mode & 0o777, 0o600)
    node.kill()
    for content in ('{"version": 1, "services": [{', '{"version": 2}'):
        save(data + "/services.state", content)
        start_fails(lab, "-data-dir=" + data, "services.state", "move the file away")


@discovery({"fails": {"block": os.mkdir}, "hangs": {"block": os.mkfifo}}, long=["hangs"])
def test_client_hears_when_the_disk(lab, block):
    data = folder(lab)
    node = Node(lab, flags=["-data-dir=" + data])
    block(data + "/services.state.new")
    refused(run(node, "service register", "-name=web"), "in effect, but not saved")
    same(node.instances("web"), ["web"])
    if block is os.mkdir:
        os.rmdir(data + "/services.state.new")
        node.register("web")
        node.kill()
        node.start()
        same(node.instances("web"), ["web"])


@discovery()
def test_http_52_53_files_load_with_default_ids(lab):
    files = folder(lab)
    save(files + "/a.json", {"service": {"name": "one", "check": {"ttl": "1h"}}, "check": {"name": "n", "ttl": "1h"},
                             "services": [{"name": "two", "id": "2", "checks": [{"ttl": "1h"}, {"ttl": "1h"}]}],
                             "checks": [{"id": "extra", "service_id": "web", "ttl": "1h"}]})
    save(files + "/b.hcl", '\ufeff# web\rservice {\r\n name = "web" // a\n port = 80\n tags = ["a\\"b",]\n'
         ' meta { k = <<-E\r\n   x\r\n  E \r\n }\n tagged_addresses "wan" { address = "::1", port = 1 }\n'
         ' /* b */ check { ttl = "1h" }\n check = { ttl = "1h" }\n}\nservice { name = "db" }')
    save(files + "/other.hcl", 'job "x" { count = var.n }')
    save(files + "/disk.hcl", 'device = "sda"')
    node = Node(lab, flags=["-config-dir=" + files, "-node-meta=rack:r=1"])
    logs(node, "other.hcl' is ignored")
    same({key: (check["Name"], check["ServiceID"]) for key, check in node.read("agent/checks").items()},
         {"service:one": ("Service 'one' check", "one"), "n": ("n", ""), "extra": ("extra", "web"),
          "service:2:1": ("Service 'two' check", "2"), "service:2:2": ("Service 'two' check", "2"),
          "service:web:1": ("Service 'web' check", "web"), "service:web:2": ("Service 'web' check", "web")})
    web = node.read("agent/service/web")
    same([web["Port"], web["Tags"], web["Meta"], web["TaggedAddresses"]["wan"]],
         [80, ['a"b'], {"k": " x\n"}, {"Address": "::1", "Port": 1}])
    same(node.read("catalog/service/db")[0]["NodeMeta"]["rack"], "r=1")


MISTAKES = [
    ("json", '{"services": [{"name": "a"},\n{"name": "b", "checks": [{\n"intervall": "1s"}]}]}',
     'line 3: unknown key "intervall": did you mean "interval"?'),
    ("json", '{\n"servce": {}}', "line 2: did you mean 'service'?"),
    ("json", '{"service": {"name": "a",\n"port": "80"}}', "line 2: for 'port', write a whole number"),
    ("json", '{"service": {"name": "a",\n"port": 1,\n"Port": 2}}', "line 3: 'port' is there twice"),
    ("json", '{"service": {"Name": "a",\n"Check": {"TCP": "a:1"}}}', "line 2: Invalid check: Interval must be"),
    ("json", '{"check": {"name": "a"}}', "give one of http, tcp, grpc, args, ttl, alias_service, pid and pid_file"),
    ("json", '{"check": {"name": "a", "udp": "a:1"}}', "are http, tcp, grpc, args, ttl, alias_service, pid and"),
    ("json", '{"services": [\n{"port": 1}]}', "line 2: Missing service name"),
    ("json", '{"services": [{"name": "a", "port": 1},\n{"name": "a", "port": 2}]}', "line 2: another service has"),
    ("json", '{\n"check": {"id": "a", "ttl": "1s", "service_id": "b"}}', "configuration: see the check in line 2"),
    ("json", '{"dns_config": {"service_ttl": {\n"*": "5"}}}', "line 2"),
    ("json", '{"dns_config": {"soa": {\n"min_tl": 5}}}', "min_ttl"),
    ("hcl", 'service {\n name = "a"\n prot = 1\n}', 'line 3: unknown key "prot": did you mean "port"?'),
    ("hcl", 'service {\n name = \u201ca\u201d\n}', "line 2: outside plain double quotes"),
    ("hcl", 'servce {\n}', "line 1: did you mean 'service'?"),
    ("hcl", 'service {\n name = web\n}', "line 2: near 'web': put texts and durations in double quotes"),
    ("hcl", 'service {\n name: "web"\n}', "line 2: near ': \"web\"': write ="),
    ("hcl", 'service {\n name = "a"', "line 2: unexpected EOF"),
    ("hcl", 'check {\n id = "a"\n ttl = 10\n}', "line 3: for 'ttl', write a duration"),
    ("hcl", 'service {\n name = "a"\n connect { sidecar_service {} }\n}', "line 3: 'connect' is not supported"),
    ("hcl", '# web\nservice: {\n}', "line 2: near ': {': write ="),
    ("hcl", '/* web\nservice {\n}', "line 1: near '/* web': close this comment"),
    ("hcl", '{"service": {\n"name": "a",}}', "line 2"),
    ("hcl", "service = " + "[" * 100000, "too many brackets"),
]


@discovery()
def test_http_52_mistake_gets_file_line_and_nearest_word(lab):
    for suffix, text, phrase in MISTAKES:
        path = write_file(lab, "web." + suffix, text)
        refused(lab.command("ours", "validate", os.path.dirname(path)), path, phrase)
        start_fails(lab, "-config-file=" + path, path, phrase)
    code, out, _ = lab.command("ours", "validate", "-format=json", write_file(lab, "a.json", {"check": SCRIPT}))
    same((code, json.loads(out)["checks"], len(json.loads(out)["warnings"])), (0, 1, 1))


@discovery()
def test_validate_reads_a_keyring_that_exists(lab):
    keyring = write_file(lab, "keyring", "no list")
    path = write_file(lab, "a.json", {"keyring_file": keyring})
    refused(lab.command("ours", "validate", path), keyring)
    os.remove(keyring)
    same(lab.command("ours", "validate", path)[0], 0)


@discovery()
def test_info_shows_the_handlers_of_the_last_reload(lab):
    path = write_file(lab, "a.json", {"event_handlers": ["user:old=true", "query:kept=true"]})
    node = Node(lab, flags=["-config-file=" + path])
    save(path, {"event_handlers": ["query:kept=true", "user:new=false"]})
    result(node, "reload")
    same(result(node, "info")["event_handlers"], {"query:kept": "true", "user:new": "false"})


@discovery()
def test_an_unknown_service_may_be_on_another_host(lab):
    node = Node(lab)
    refused(run(node, "maintenance", "-enable", "-service=web"), "Unknown service ID", "on the host")


@discovery()
def test_a_failed_reload_is_an_error_and_changes_nothing(lab):
    path = write_file(lab, "a.json", {})
    node = Node(lab, flags=["-config-file=" + path])
    same(result(node, "reload")["warnings"], [])
    save(path, {"check": SCRIPT, "tags": {"a": "b"}})
    node.put("agent/reload", status=500).expect(500, "Scripts are disabled")
    refused(lab.command("ours", "reload", "-pid=%d" % node.process.pid), "Scripts are disabled")
    same(node.read("agent/self")["Member"]["Tags"], {})
    save(path, {"service": {"name": "new"}, "label": "x"})
    node.put("agent/reload").expect(200, "'label' takes effect only after a restart")
    same(list(node.read("agent/services")), ["new"])


@discovery()
def test_what_would_be_dropped_is_refused(lab):
    files = folder(lab)
    save(files + "/a.hcl", 'datacenter = "Paris"')
    node = Node(lab, flags=["-config-dir=" + files])
    same(node.read("catalog/datacenters"), ["paris"])
    node.register("one", Check={"CheckID": "c", "TTL": "1h"})
    node.put("agent/service/register", {"Name": "two", "Check": {"CheckID": "c", "TTL": "1h"}}, 400)
    node.put("agent/service/register", {"Name": "two", "Checks": [{"TTL": "1h"}] * 300}, 400).expect(400, "255")
    for text, phrase in (('datacenter = "a"\nserver = true', "server"), ('log_file = "/"', "is a directory"),
                         ('encrypt = "a"\nbind_addr = "b"', "did you mean 'bind'")):
        save(files + "/a.hcl", text)
        refused(lab.command("ours", "validate", files), phrase)


@discovery()
def test_reload_replaces_only_what_files_define(lab):
    kept = {"name": "kept", "check": {"ttl": "1h"}}
    path = write_file(lab, "a.json", {"services": [kept, {"name": "old"}, {"name": "back"}]})
    node = Node(lab, flags=["-config-file=" + path])
    node.register("client")
    node.put("agent/check/pass/service:kept")
    node.put("agent/service/deregister/back")
    index = node.get("health/service/kept").index
    save(path, {"check": SCRIPT})
    node.process.send_signal(signal.SIGHUP)
    logs(node, "Failed to reload services: Scripts are disabled")
    same(sorted(node.read("catalog/services")), ["client", "kept", "old"])
    save(path, {"services": [kept, {"name": "new"}, {"name": "back"}]})
    node.process.send_signal(signal.SIGHUP)
    becomes(lambda: sorted(node.read("catalog/services")), ["back", "client", "kept", "new"])
    same((states(node), node.get("health/service/kept").index), ({"service:kept": "passing"}, index))


@discovery()
def test_http_55_alias_follows_another_node(lab):
    alpha, beta = cluster(lab, 2)
    beta.register("db", Check=PASSING)
    alpha.register("web", Checks=[{"CheckID": "db", "AliasNode": "beta", "AliasService": "db"},
                                  {"CheckID": "node", "AliasNode": "beta"}])
    becomes(lambda: states(alpha), {"db": "passing", "node": "passing"})
    beta.put("agent/check/warn/service:db")
    becomes(lambda: states(alpha), {"db": "warning", "node": "passing"})
    beta.kill()
    becomes(lambda: states(alpha), {"db": "critical", "node": "critical"})


@discovery()
def test_http_55_56_58_expired_ttl_takes_the_service_away(lab):
    node = Node(lab, config={"check_deregister_interval_min": "1ms"})
    node.register("web", Check={"TTL": "100ms", "Status": "passing", "DeregisterCriticalServiceAfter": "100ms"})
    logs(node, "service:web is now critical: TTL expired")
    becomes(lambda: node.read("catalog/services"), {})


@discovery()
def test_http_59_scripts_run_only_when_enabled(lab):
    start_fails(lab, "-config-file=" + write_file(lab, "a.json", {"check": SCRIPT}), "-enable-local-script-checks")
    node = Node(lab, flags=["-data-dir=" + folder(lab), "-enable-local-script-checks", "-enable-script-checks"],
                config={"check": SCRIPT})
    node.register("web", Check=SCRIPT)
    becomes(lambda: states(node), {"script": "passing", "service:web": "passing"})
    node.kill()
    node.flags.remove("-enable-script-checks")
    node.start()
    becomes(lambda: states(node), {"script": "passing", "service:web": "critical"})
    same(node.read("agent/checks")["service:web"]["Output"][:20], "Scripts are disabled")
    node.put("agent/check/register", SCRIPT, 400)
    node.put("agent/service/register", {"Name": "db", "Check": {"ScriptArgs": ["true"], "Interval": "1s"}}, 400)
    refused(run(node, "service register", write_file(lab, "a.json", {"check": SCRIPT})), "Scripts are disabled")


@discovery()
def test_http_60_output_is_cut_and_wakes_nobody(lab):
    node = Node(lab)
    node.register("web", Check=PASSING)
    watch = node.watch("health/service/web")
    node.put("agent/check/update/service:web", {"Status": "passing", "Output": "€" * 2000})
    same(node.read("agent/checks")["service:web"]["Output"], "€" * 1365)
    same((node.get("health/service/web").index, watch.is_answered()), (watch.index, False))
    node.put("agent/check/update/service:web", {"Status": "warning", "Output": "€" * 2000})
    same(watch.answer().json[0]["Checks"][1]["Output"], "€" * 85)


@discovery()
def test_commands_work_without_http(lab):
    agent = lab.agent("ours", name="a")
    same(result(agent, "service register", "-name=web", "-id=w1", "-port=80", "-tag=v1", "-meta=a=b", "-ttl=1h"),
         {"services": ["w1"], "checks": ["service:w1"]})
    result(agent, "service register", write_file(lab, "w.hcl", 'service { name = "web", address = "::1", port = 81 }'))
    for verb, state in (("pass", "passing"), ("fail", "critical"), ("warn", "warning")):
        result(agent, "check " + verb, "-note=slow\x1b[2J", "service:w1")
        same(result(agent, "check list")["checks"][0]["status"], state)
    same(result(agent, "service list"), {"services": [{"name": "web", "passing": 1, "warning": 1, "critical": 0}]})
    same(run(agent, "service show", "-tag=V1", "web")[1],
         "a  w1  %s:80  warning  v1  service:w1: slow [2J\n" % agent.address)
    same(run(agent, "service show", "-passing", "WEB")[1], "a  web  [::1]:81  passing\n")
    same(result(agent, "service show", "web")["instances"][0]["meta"], {"a": "b"})
    result(agent, "maintenance", "-enable", "-service=web", "-reason=upgrade")
    same(result(agent, "maintenance"), {"maintenance": [{"service_id": "web", "reason": "upgrade"}]})
    same(result(agent, "service show", "-passing", "web"), {"instances": []})
    result(agent, "maintenance", "-disable", "-service=web")
    for words, offered in (("service show", "web"), ("service deregister", "w1 web"), ("check pass", "service:w1")):
        script = 'source <($0 completion bash); COMP_WORDS=($0 %s ""); COMP_CWORD=3; _bruit; echo ${COMPREPLY[@]}'
        becomes(lambda words=words, script=script: subprocess.check_output(
            ["bash", "-c", script % words, lab.binaries["ours"]], text=True,
            env={**os.environ, "SERF_RPC_ADDR": agent.rpc_text}).strip(), offered)
    refused(run(agent, "service show", "wbe"), "did you mean 'web'?")
    refused(run(agent, "check pass", "w1"), "did you mean its check 'service:w1'?")
    refused(run(agent, "service register", "db"), "write -name=db")
    for flag in ("-http", "-tcp", "-grpc"):
        refused(run(agent, "service register", "-name=db", flag + "="), flag + " is empty")
    refused(run(agent, "maintenance", "-enable", "-service="), "-service is empty")
    result(agent, "service deregister", "w1")
    same(result(agent, "service list", "-local"), {"services": [{"id": "web", "name": "web", "status": "passing"}]})


@discovery()
def test_register_refuses_what_would_be_lost_or_unreachable(lab):
    agent = lab.agent("ours", name="a")
    for text, phrase in (('{"service": {"name": "a"},\n"service": {"name": "b"}}', "line 2 repeats a key"),
                         ('{"service": {"name": "a"}}\n{"service": {"name": "b"}}', "line 2 has text after")):
        refused(run(agent, "service register", write_file(lab, "a.json", text)), phrase)
    for address in ("127.0.0.9:80", "[::1]:80", "http://localhost"):
        refused(run(agent, "service register", "-name=a", "-address=" + address), "-port")
    same(result(agent, "service list"), {"services": []})
    result(agent, "service register", "-name=a", "-address=::1")


@discovery(needs_serf=True)
def test_serf_agents_notice_no_service(lab):
    (serf, _), (first, second) = lab.cluster(real=2, ours=2)
    result(first, "service register", "-name=web", "-ttl=1h")
    for verb in ("pass", "fail") * 5:
        result(first, "check " + verb, "service:web")
        becomes(lambda: [row["passing"] for row in result(second, "service list")["services"]], [verb == "pass"])
    lab.agree()
    same(serf.log_since(0, "EventMemberUpdate|unknown type|Received event: user"), [])
    refused(run(serf, "service list"), "this is a Serf agent")


@discovery()
def test_a_check_inside_a_service_that_names_another_gets_a_warning(lab):
    service = {"name": "web", "checks": [{"ttl": "1h", "service_id": "db"}, {"ttl": "1h", "service_id": "web"}]}
    path, node = folder(lab) + "/web.json", Node(lab)
    save(path, {"service": service})
    for words in (["validate"], ["consul", "validate"], ["service", "register", "-rpc-addr=" + node.rpc_text]):
        code, output, error = lab.command("ours", *words, path)
        same((words, code, (output + error).count("in which it stands")), (words, 0, 1))
    node.put("agent/service/register", service)
    logs(node, "remove its service_id")
    same([check["ServiceID"] for check in node.read("agent/checks").values()], ["web", "web"])
