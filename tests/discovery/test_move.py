"""The move from Consul: `preflight` before it, the takeover of data_dir, and what clients still ask for after it."""
import glob
import http.server
import json
import os
import re
import sys
import threading
import unittest.mock
import urllib.parse
from pathlib import Path
from typing import Any

from harness import SECONDS, VECTORS, Node, becomes, discovery, folder, same, write_file
from programs import missing, program
from stories import Site, real_consul
from support import until

SERVER = "agent -server -bootstrap -data-dir=data -pid-file=pid -hcl='performance { raft_multiplier = 1 }'"
API = "curl -s localhost:8500/v1"
PUT = "curl -sf -o /dev/null -X PUT localhost:8500/v1"

sys.path.append(str(Path(__file__).resolve().parents[1] / "docs"))

from manual import DOCS, inline_code  # noqa: E402

PAGE = "operating/from-consul.md"

OLD_KEY, NEW_KEY = "c2l4dGVlbiBieXRlcyBvaw==", "AQEBAQEBAQEBAQEBAQEBAQ=="

# Names, contents, modes and times of all that is Consul's.
FINGERPRINT = "find data -mindepth 1 -path data/bruit -prune -o -printf '%p %m %T@\\n' -type f -exec cksum {} + | sort"
VERDICT = ("bruit consul preflight %s > report; echo $?; "
           "grep -o '^BLOCKS *[a-z_]*\\|^[A-Za-z]* needs\\|^move:\\|^not yet:' report")


def check_report_of_the_page(report: str) -> None:
    """Numbers vary, and the page leaves lines out."""
    shown = (DOCS / PAGE).read_text().partition("$ bruit consul preflight /etc/consul.d\n")[2].partition("```")[0]
    assert shown
    printed = re.sub(r"\d+", "N", report).splitlines()
    same([line for line in re.sub(r"\d+", "N", shown).splitlines() if line != "..." and line not in printed], [])


def recorded_site(lab: Any) -> Site:
    return Site(lab, lab.binaries["ours"], os.path.join(VECTORS, "takeover"))


@discovery()
def test_registrations_and_maintenance_are_taken_over_once(lab: Any) -> None:
    """The first start fails, as it does while Consul holds a port. Scripts are off, and there is no mesh."""
    agent = f"consul {SERVER} -hcl='service {{ name = \"filed\" }}'"
    states = (f"{API}/agent/checks?pretty | sed -n 's/.*\"\\(CheckID\\|Status\\)\": \"\\(.*\\)\",/\\2/p' | "
              "paste -d' ' - - | sort")
    recorded_site(lab).play(f"""
box$ cd data && echo '{{"Check":' > checks/{"0" * 32} && echo unfinished > services/{"1" * 32}.tmp
box$ mkfifo data/checks/{"2" * 32}
box$ {FINGERPRINT} > before
box$ {agent} -http-port=8301 | grep -c 'Took over'
0
box& {agent} > log
box$ grep -o 'service "[a-z-]*" is not taken over\\|0 is not taken over: it is damaged\\|\
services 3, checks 6, maintenance 2' log | sort
0 is not taken over: it is damaged
service "job" is not taken over
service "web-proxy" is not taken over
services 3, checks 6, maintenance 2
box$ {states}
_node_maintenance critical
_service_maintenance:api critical
disk warning
extra critical
service:api:1 passing
service:api:2 passing
service:web-1 passing
service:web-2 critical
box$ consul maint | grep -o 'broken disk\\|new release'
broken disk
new release
box$ {API}/agent/service/web-1 | grep -o 'größe\\|"Port":80,\\|"team":"shop"\\|"Passing":3\\|10.9.9.9' | sort
"Passing":3
"Port":80,
"team":"shop"
10.9.9.9
größe
box$ consul maint -disable > /dev/null && consul services deregister -id=web-2 > /dev/null
box$ test ! -e data/bruit/take-over && kill "$(cat pid)"
box$ test ! -e pid
box& {agent} > second.log
box$ {API}/health/service/web?pretty | grep -o '"ID": "web-.*"\\|_node_maintenance'
"ID": "web-1"
box$ {FINGERPRINT} | cmp - before && ! grep -rq secret-token log data/bruit
box$ ! grep 'Took over\\|Consul has changed' second.log
box$ kill "$(cat pid)"
box$ test ! -e pid && touch -d tomorrow data/checks
box& {agent} > third.log
box$ grep -o 'Consul has changed registrations or maintenance' third.log
Consul has changed registrations or maintenance
""")


@discovery()
def test_a_service_from_a_file_does_not_pass_without_its_refused_check(lab: Any) -> None:
    """A client had given the service job a script, and scripts are off at first."""
    agent = f"consul {SERVER} -hcl='service {{ name = \"job\" }}'"
    health = f"{API}/health/checks/job | grep -o '\"Status\":\"[a-z]*\"\\|Scripts are disabled'"
    recorded_site(lab).play(f"""
box& {agent} > log
box$ {health}
"Status":"critical"
Scripts are disabled
box$ test ! -e data/bruit/take-over && kill "$(cat pid)"
box$ test ! -e pid && touch data/bruit/take-over
box& {agent} -enable-script-checks > log
box$ {health}
"Status":"passing"
""")


@discovery()
def test_a_definition_that_gives_way_to_a_file_is_named_and_leaves_no_report(lab: Any) -> None:
    """Consul's service:web-1 belongs to the service web-1, and has passed. The file gives that ID to the node."""
    files = 'service { name = "api" } check { id = "service:web-1" name = "ours" ttl = "1h" }'
    recorded_site(lab).play(f"""
box& consul {SERVER} -hcl='{files}' > log
box$ {API}/health/state/critical | grep -o '"Name":"ours"'
"Name":"ours"
box$ grep -o 'registered the [a-z]* "[^"]*"' log
registered the service "api"
registered the check "service:web-1"
""")


@discovery()
def test_a_check_without_its_service_is_named(lab: Any) -> None:
    recorded_site(lab).play(f"""
box$ rm data/services/*
box& consul {SERVER} > log
box$ {API}/agent/checks > /dev/null; grep -o 'check "service:web-1" is left out.*' log
check "service:web-1" is left out: there is no service "web-1"
""")


@discovery()
def test_a_takeover_is_not_repeated_though_its_first_save_failed(lab: Any) -> None:
    recorded_site(lab).play(f"""
box$ mkdir -p data/bruit/services.state.new
box& consul {SERVER} > log
box$ grep -q 'Cannot save the registered services' log && rmdir data/bruit/services.state.new
box$ consul maint -disable > /dev/null && consul services deregister -id=web-2 > /dev/null
box$ kill "$(cat pid)"
box$ test ! -e pid
box& consul {SERVER} > second.log
box$ {API}/health/service/web?pretty | grep -o '"ID": "web-.*"\\|_node_maintenance'
"ID": "web-1"
""")


@discovery({name: {"lost": lost} for name, lost in (("store", "state.db*"), ("keyring", "local.keyring"),
                                                    ("states", "state.db* data/bruit/[mc]*.state"))})
def test_a_file_that_is_moved_away_brings_nothing_of_consul_back(lab: Any, lost: str) -> None:
    """Since the move, the key has changed, a service has gone, and another maintenance has begun."""
    recorded_site(lab).play(f"""
box$ mkdir -p data/serf && echo '["{OLD_KEY}"]' > data/serf/local.keyring
box& consul {SERVER} > first
box$ consul maint -enable -service=web-1 -reason=ours > /dev/null && consul services deregister -id=web-2 > /dev/null
box$ for change in install={NEW_KEY} use={NEW_KEY} remove={OLD_KEY}; do consul keyring -$change > /dev/null; done
box$ test ! -e data/bruit/take-over && kill "$(cat pid)"
box$ test ! -e pid && rm data/bruit/{lost}
box& consul {SERVER} -encrypt={NEW_KEY} > log
box$ {API}/agent/services | grep -o '"ID":"web-."'; consul maint | grep -o ours; \
grep -o '"[^"]*"' data/bruit/local.keyring
"ID":"web-1"
ours
"{NEW_KEY}"
""")


@discovery()
def test_a_request_in_a_new_folder_is_a_first_takeover(lab: Any) -> None:
    recorded_site(lab).play(f"""
box$ mkdir data/bruit && touch data/bruit/take-over
box& consul {SERVER} > log
box$ consul maint | grep -o 'broken disk'
broken disk
""")


@discovery()
def test_consuls_keyring_counts_until_a_start_succeeds_and_then_gets_a_warning(lab: Any) -> None:
    """Consul's node has its ID from a setting, and no registration. So serf/ is all that it has left."""
    Site(lab, lab.binaries["ours"]).play(f"""
box$ mkdir -p data/serf && echo '["{OLD_KEY}"]' > data/serf/local.keyring && ! consul {SERVER} -dns-port=8301 > first
box$ echo '["{NEW_KEY}"]' > data/serf/local.keyring
box& consul {SERVER} > second
box$ consul members > /dev/null && test ! -e data/bruit/take-over && cat data/bruit/local.keyring && kill "$(cat pid)"
["{NEW_KEY}"]
box$ test ! -e pid && rm data/bruit/local.keyring && ! grep 'is missing' second
box& consul {SERVER} > third
box$ grep -o 'local.keyring is missing' third
local.keyring is missing
""")


@discovery()
def test_a_further_takeover_revives_no_report_and_no_maintenance(lab: Any) -> None:
    recorded_site(lab).play(f"""
box& consul {SERVER} > log
box$ {PUT}/agent/check/fail/service:web-1 && consul maint -disable > /dev/null
box$ test ! -e data/bruit/take-over && kill "$(cat pid)"
box$ test ! -e pid && touch data/bruit/take-over
box& consul {SERVER} > second.log
box$ grep -o 'maintenance of this node' second.log && {API}/health/checks/web | grep -o '"passing"' | wc -l
maintenance of this node
0
box$ consul maint | grep -o 'broken disk' | wc -l
0
""")


@discovery()
def test_an_encrypt_that_is_overridden_or_not_enforced_is_reported(lab: Any) -> None:
    Site(lab, lab.binaries["ours"]).play(f"""
box$ echo 'encrypt = "c2l4dGVlbiBieXRlcyBvaw=="' > key.hcl
box& consul {SERVER} -config-file=key.hcl -hcl='encrypt_verify_incoming = false' > log
box$ bruit doctor | grep -o 'overrides\\|encrypt_verify_incoming'
encrypt_verify_incoming
box$ echo 'encrypt = "AQEBAQEBAQEBAQEBAQEBAQ=="' > key.hcl && consul reload > /dev/null 2>&1
box$ grep -o overrides log && bruit doctor | grep -o overrides
overrides
overrides
box$ for change in install={NEW_KEY} use={NEW_KEY}; do consul keyring -$change > /dev/null; done
box$ bruit doctor | grep -o overrides | wc -l
0
box$ consul keyring -use={OLD_KEY} > /dev/null && grep -c overrides log && bruit doctor | grep -o overrides
2
overrides
""")


@discovery()
def test_an_import_goes_on_after_429(lab: Any) -> None:
    statuses, bodies = [200, 429, 429, 200], []

    class Agent(http.server.BaseHTTPRequestHandler):
        def do_PUT(self) -> None:
            bodies.append(self.rfile.read(int(self.headers["Content-Length"])))
            self.wfile.write(b"HTTP/1.0 %d Any\r\nContent-Length: 4\r\n\r\ntrue" % statuses.pop(0))

    with http.server.HTTPServer((lab.block.address(1), 8500), Agent) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        code, out, _ = lab.command("ours", "consul", "kv", "import", f"-http-addr={lab.block.address(1)}:8500",
                                   '[{"key": "a", "value": "eA=="}, {"key": "b", "value": "eQ=="}]')
        server.shutdown()
    same((code, out, bodies), (0, "Imported: a\nImported: b\n", [b"x", b"y", b"y", b"y"]))


@discovery()
def test_preflight_holds_the_store_against_the_limits_of_the_files(lab: Any) -> None:
    """A stand-in answers for Consul, so that no 13 MiB must go through Raft."""
    answers: Any = {
        "agent/self": {"Config": {"NodeName": "a", "Datacenter": "dc1"},
                       "DebugConfig": {"DevMode": True, "ACLsEnabled": False}},
        "catalog/services": {}, "catalog/datacenters": ["dc1"], "peerings": [{"Name": "far"}],
        "kv/": [{"Key": f"app/{i}", "Flags": 0, "Value": "eHh4" * 170000} for i in range(26)]}

    class Consul(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            body = json.dumps(answers.get(self.path[4:].split("?")[0], [])).encode()
            self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))

    def preflight(path: str) -> Any:
        return lab.command("ours", "consul", "preflight", f"-http-addr={lab.block.address(1)}:8500", path)

    with http.server.HTTPServer((lab.block.address(1), 8500), Consul) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        for limit, wanted in (("8MiB", 2), ("32MiB", 0)):
            code, out, _ = preflight(write_file(lab, "limit.json", {"kv_memory": limit}))
            same((code, "raise kv_memory" in out, "?recurse" in out), (wanted, wanted == 2, True))
        answers["kv/"] = [{"Key": f"k{i}", "Flags": 42, "Value": ""} for i in range(10000)]
        same(preflight(write_file(lab, "limit.json", {"kv_memory": "1MiB"}))[0], 2)

        for key, words in (("lat\ufffda", "is not UTF-8"), (".consul-flags/a", "reserves"), ("a\0b", "zero byte")):
            answers["kv/"] = [{"Key": key, "Flags": 0, "Value": ""}]
            code, out, _ = preflight("/dev/null")
            same((code, words in out), (2, True))

        answers["kv/"] = [{"Key": f"k{i}", "Flags": 0, "Value": "eHh4" * 33000} for i in range(7)]
        limit = write_file(lab, "limit.json", {"kv_memory": "1MiB"})
        same(preflight(limit)[0], 0)
        meta = {f"k{i}": "v" * 500 for i in range(40)}
        instances = [{"Node": {"Node": "a"}, "Service": {"ID": f"s{i}", "Service": "db", "Meta": meta}}
                     for i in range(30)]
        for more in ({"catalog/services": {"db": []}, "health/service/db": instances},
                     {"health/state/any": [{"CheckID": f"c{i}", "Notes": "n" * 900} for i in range(400)]}):
            with unittest.mock.patch.dict(answers, more):
                code, out, _ = preflight(limit)
                same((code, "raise kv_memory" in out), (2, True))

        answers.update({"kv/": [], "catalog/services": {"db": []}, "health/service/db": [
            {"Node": {"Node": "a"}, "Service": {"ID": "db", "Service": "db", "EnableTagOverride": True}}]})
        same(preflight("/dev/null")[0], 0)
        tokens = os.path.join(folder(lab), "tokens")
        for settings in ({"http_token_file": tokens}, {"ports": {"https": 1}, "cert_file": tokens, "key_file": tokens}):
            code, out, _ = preflight(write_file(lab, "secrets.json", settings))
            same((code, "The start needs it" in out), (1, True))
        malformed = {"http_token_file": write_file(lab, "tokens", "rw secret")}
        code, out, _ = preflight(write_file(lab, "secrets.json", malformed))
        same((code, "must be 'read TOKEN'" in out, "rw secret" in out), (2, True, False))
        running = answers["agent/self"]["DebugConfig"]
        running["CertFile"] = "cert.pem"
        for where, name, value, wanted in ((running, "HTTPAddrs", ["tcp://127.0.0.1:8500", "unix://a"], 0),
                                           (running, "HTTPAddrs", ["unix://a", "unix://b"], 2),
                                           (running, "HTTPSAddrs", ["unix://a"], 2),
                                           (answers, "session/list", {"error": "none of yours"}, 1),
                                           (answers["agent/self"], "DebugConfig", {}, 1),
                                           (answers["agent/self"]["Config"], "Version", "1.7.3+ent", 1),
                                           (answers["agent/self"]["DebugConfig"], "PeeringEnabled", True, 2)):
            with unittest.mock.patch.dict(where, {name: value}):
                same((name, preflight("/dev/null")[0]), (name, wanted))
        answers["agent/self"]["DebugConfig"]["Services"] = [{"Name": "db"}]
        code, out, _ = preflight(write_file(lab, "db.json", {"service": {"name": "db"}}))
        same((code, "lets others set its tags" in out), (0, True))
        answers["agent/self"]["DebugConfig"]["Services"].append({"Name": "web"})
        part = write_file(lab, "db.json", {"service": {"name": "db"}})
        same([preflight(path)[0] for path in (part, folder(lab), "/no/such/folder")], [1, 1, 1])
        server.shutdown()


@discovery()
def test_an_import_does_not_shorten_a_key_with_a_zero_byte(lab: Any) -> None:
    node = Node(lab)
    entries = json.dumps([{"key": "a\0b"}])
    code, _, err = lab.command("ours", "consul", "kv", "import", "-http-addr=" + node.url, entries)
    same((code, "zero byte" in err, node.get("kv/a").status), (1, True, 404))


@discovery()
def test_each_kind_of_501_is_logged_once_and_listed_by_the_doctor(lab: Any) -> None:
    node = Node(lab)
    same(node.read("bruit/doctor")["findings"], [])
    for client in ("Patroni/3.0", "vault", "Patroni/3.0"):
        node.request("PUT", "session/create", "{}", {"User-Agent": client}).expect(501)
    node.request("PUT", "kv/a?cas=0", "b", {"User-Agent": "x" * 500}).expect(501)
    node.get("acl/info/secret-token").expect(501)
    node.request("PUT", "agent/token/default", "{}").expect(501)
    code, report, _ = lab.command("ours", "doctor", "-rpc-addr=" + node.rpc_text)
    [finding] = node.read("bruit/doctor")["findings"]
    same((code, finding["id"], finding["warning"]), (0, "unsupported", True))
    same(finding["who"], "locks, check-and-set, acls")
    for text in (report, finding["details"]):
        same([line.strip().split(",")[0] for line in text.splitlines() if ", the last " in line],
             ["locks: 3 requests", "check-and-set: 1 request", "acls: 2 requests"])
        for words in ("from Patroni/3.0 at 127.", " and vault at "):
            assert words in text, (words, text)
    until(lambda: node.log_since(0, "has no ACLs"), SECONDS, "the last refusal in the log")
    lines = node.log_since(0, "Answered 501")
    assert len(lines) == 3 and "Patroni/3.0 at 127." in lines[0] and "secret-token" not in lines[2], lines


@discovery()
def test_unclean_paths_are_redirected_but_stored_names_stay(lab: Any) -> None:
    node = Node(lab)
    for path, clean in (("health/service//web?tag=a%26b&passing", "health/service/web?tag=a%26b&passing="),
                        ("/v1//catalog/./x/../services", "catalog/services"), ("//v1/kv/a%20b//", "kv/a%20b/")):
        same(node.get(path).expect(301).headers["Location"], "/v1/" + clean)
    node.register("web", ID="http://a")
    node.request("PUT", "agent/service/deregister/http://a").expect(200)
    node.request("PUT", "kv/a//b", "1", {"User-Agent": "joiner"}).expect(200)
    same((node.get("kv/a//b?raw").text, node.get("kv/a/b").status, node.get("kv/a//c").status), ("1", 404, 404))
    [finding] = node.read("bruit/doctor")["findings"]
    assert "key-path-cleaning: 3 requests" in finding["details"], finding
    [line] = until(lambda: node.log_since(0, "Got a key with"), SECONDS, "the warning")
    assert "joiner at 127." in line, line


@discovery()
def test_no_route_leads_away_from_a_name_that_exists(lab: Any) -> None:
    node = Node(lab, "/odd//node")
    for path in ("catalog/node/", "catalog/node-services/", "health/node/"):
        assert node.read(path + node.name), path
    for name in ("/a/b/", "//", "a//b", "..", "/./x", "a/../b"):
        for spelt in (name, urllib.parse.quote(name, safe="")):
            node.register(name)
            node.put("agent/check/register", {"ID": name + "/c", "Name": "c", "TTL": "1h", "ServiceID": name})
            for verb in ("warn", "fail", "pass"):
                node.put(f"agent/check/{verb}/{spelt}/c")
            node.put(f"agent/check/update/{spelt}/c", {"Status": "passing"})
            becomes(lambda spelt=spelt: node.instances(spelt + "?passing"), [name])
            for path in ("agent/service/", "agent/health/service/id/", "agent/health/service/name/", "catalog/service/",
                         "health/checks/"):
                assert node.read(path + spelt), path + spelt
            node.put("kv/" + spelt, "1")
            for path in ("kv/", "agent/service/deregister/", "health/service/", "bruit/topic/"):
                same([node.request(method, path + spelt).status for method in ("OPTIONS", "PATCH")], [200, 405])
            node.put(f"agent/service/maintenance/{spelt}?enable=true")
            node.put(f"agent/check/deregister/{spelt}/c")
            node.put("agent/service/deregister/" + spelt)
            same((node.read("agent/services"), node.read("agent/checks")), ({}, {}))
    same([node.get(path).status for path in ("agent/service//a/b/", "health/service//a/b/")], [301, 301])


@discovery()
def test_commands_and_watches_reach_a_name_with_slashes(lab: Any) -> None:
    Site(lab, lab.binaries["ours"]).play(f"""
box& consul {SERVER} > log
box$ consul services register -name=/a/b/ -id=/a//1 > /dev/null
box$ consul watch -type=service -service=/a/b/ | grep -c '"/a//1"'
1
box$ consul maint -enable -service=/a//1 > /dev/null && consul services deregister -id=/a//1 > /dev/null
box$ consul catalog services
consul
""")


@discovery()
def test_a_read_that_finds_nothing_is_led_to_the_cleaned_key(lab: Any) -> None:
    Site(lab, lab.binaries["ours"]).play(f"""
box& consul {SERVER} > log
box$ consul kv put cfg/one 1 > /dev/null && consul kv get cfg//one && consul kv get -recurse cfg//
1
cfg/one:1
box$ consul kv put cfg//one 2 > /dev/null && consul kv export > all && consul kv delete cfg//one > /dev/null
box$ consul kv get cfg//one && consul kv import @all > /dev/null && consul kv get cfg//one && consul kv get cfg/one
1
2
1
""")


@discovery()
def test_validate_points_a_person_to_preflight(lab: Any) -> None:
    program("script")
    Site(lab, lab.binaries["ours"]).play("""
box$ echo 'data_dir = "data"' > a.hcl && consul validate a.hcl
Configuration is valid!
box$ script -qc 'consul validate a.hcl' /dev/null < /dev/null | grep -o 'consul preflight'
consul preflight
""")


@discovery()
def test_preflight_gives_no_verdict_without_consul(lab: Any) -> None:
    node = Node(lab)
    for address, words in ((node.url, "is bruit already"),
                           (f"{lab.block.address(1)}:8500", "is an agent running there")):
        code, out, err = lab.command("ours", "consul", "preflight", "-http-addr=" + address)
        assert (code, out) == (1, "") and words in err, (code, out, err)


@discovery(long=True)
def test_preflight_lets_services_and_keys_move_and_names_all_else(lab: Any) -> None:
    note = "RabbitMQ Consul-based peer discovery plugin TTL check"
    Site(lab, real_consul()).play(f"""
old$ mkdir conf && echo 'service {{ name = "web" port = 80 check {{ ttl = "1h" }} }} \
verify_outgoing = false' > conf/web.hcl
old& consul {SERVER} -config-dir=conf -enable-script-checks -log-level=debug > log
old$ consul kv put -flags=7 config/shop red && consul services register -name=db > /dev/null
Success! Data written to: config/shop
old$ echo 'check {{ name = "late" ttl = "1h" }}' > conf/late.hcl && consul reload && consul maint -enable
Configuration reload triggered
Node maintenance is now enabled
old$ bruit consul preflight conf/web.hcl | grep -o '^unknown *[a-z_]*\\|"late"'
unknown  data_dir
"late"
old$ wc -l < log > lines
old$ {VERDICT % "conf"}
0
move:
old$ tail -n +"$(($(cat lines) + 1))" log | grep -o 'method=[A-Z]*' | sort -u
method=GET
old$ curl -sf -o /dev/null localhost:8500/v1/query -d '{{"Name": "nearest", "Service": {{"Service": "web"}}}}'
old$ {PUT}/catalog/register -d '{{"Node": "rds", "Address": "10.0.0.9", "Service": {{"Service": "sql"}}}}'
old$ {PUT}/agent/service/register -d '{{"Name": "native", "Connect": {{"Native": true}}}}'
old$ {PUT}/agent/service/register -d '{{"Name": "rabbitmq", "Check": {{"TTL": "1h", "Notes": "{note}"}}}}'
old$ {PUT}/kv/vault/core/seal-config -d '{{}}' && {PUT}/kv/prod -d '{{"terraform_version":"1.5.0","serial":1}}'
old$ {PUT}/kv/{"k" * 513} && {PUT}/session/create -d '{{"Name": "cron"}}'
old$ echo 'acl {{ enabled = true }}' > acl.hcl
old$ {VERDICT % "conf acl.hcl"}
2
BLOCKS   keys
BLOCKS   locks
BLOCKS   sessions
BLOCKS   queries
BLOCKS   mesh
BLOCKS   checks
BLOCKS   files
BLOCKS   data_dir
Vault needs
Terraform needs
RabbitMQ needs
not yet:
locked& consul agent -dev -hcl='acl {{ enabled = true default_policy = "deny" }}' > log
locked$ {VERDICT % ""}
2
BLOCKS   acls
not yet:
far& consul agent -server -bootstrap -datacenter=dc2 -data-dir=data -retry-join-wan=old > log
far$ {VERDICT % ""}
2
BLOCKS   wan
BLOCKS   flags
not yet:
lone& consul agent -data-dir=data > log
lone$ bruit consul preflight > report; echo $?; tail -n 1 report | cut -d: -f1
1
no verdict
""")


@discovery(long=True)
def test_preflight_refuses_the_flags_that_the_start_refuses(lab: Any) -> None:
    flags = "-retry-join-wan=127.0.0.1:18302 -retry-join='provider=none'"
    refused = "grep -o 'no federation\\|asks no cloud'"
    Site(lab, real_consul()).play(f"""
old& consul {SERVER} {flags} > log
old$ consul kv put a b > /dev/null && {VERDICT % ""}; {refused} report
2
BLOCKS   flags
not yet:
no federation
asks no cloud
old$ bruit consul {SERVER} {flags} 2>&1 | {refused}
no federation
asks no cloud
bare& consul agent -dev > log
bare$ consul kv put a b > /dev/null && {VERDICT % ""}; {VERDICT % "/dev/null"}
1
0
move:
dev& consul agent -dev -hcl='service {{ name = "web" }}' > log
dev$ echo 'service {{ name = "web" }}' > web.hcl; {VERDICT % "web.hcl"}
0
move:
dev$ {VERDICT % ""}; grep -o '^unknown *[a-z]*' report
1
unknown  files
""")


@discovery(long=True)
def test_preflight_names_all_that_the_takeover_leaves_out(lab: Any) -> None:
    both = {"HTTP": "http://localhost:8500/", "TCP": "localhost:8500", "Interval": "1h"}
    services = [{"Name": "both", "Check": both}, {"Name": "port", "Port": 70000},
                {"Name": "script", "Check": {"Args": ["true"], "Interval": "1h"}}]
    agent = f"consul {SERVER} -enable-script-checks -config-file=filed.hcl"
    left_out = "grep -o '[a-z]* \"[a-z]*\" is not taken over' %s | sort"
    wanted = 'check "extra" is not taken over\nservice "both" is not taken over\nservice "port" is not taken over'
    Site(lab, real_consul()).play(f"""
old$ echo 'service {{ name = "filed" }}' > filed.hcl
old& {agent} > log
old$ {" && ".join(f"{PUT}/agent/service/register -d '{json.dumps(service)}'" for service in services)}
old$ {PUT}/agent/check/register -d '{json.dumps({"Name": "extra", "ServiceID": "filed", **both})}'
old$ {VERDICT % "filed.hcl"}; {left_out % "report"}
2
BLOCKS   services
BLOCKS   data_dir
not yet:
{wanted}
old$ {PUT}/agent/check/register -d '{{"Name": "quiet", "TTL": "1h", "Status": "passing"}}'
old$ bruit consul preflight filed.hcl | grep -o '"quiet" has no report'
"quiet" has no report
old$ CONSUL_DATA_DIR=elsewhere bruit consul preflight filed.hcl | grep -o '^unknown *[a-z_]*'
unknown  data_dir
old$ mkdir data/bruit && touch data/bruit/state.db
old$ bruit consul preflight filed.hcl | grep -o 'has run in data_dir before' && touch data/bruit/take-over
has run in data_dir before
old$ bruit consul preflight filed.hcl | grep -o 'has run in data_dir before'; rm -r data/bruit
has run in data_dir before
old$ {PUT}/agent/service/register -d '{{"Name": "filed", "Port": 8080}}'
old$ bruit consul preflight filed.hcl | grep -o 'registered the service "filed"'
registered the service "filed"
old$ kill "$(cat pid)"
old$ test ! -e pid
old& bruit {agent} > log
old$ {left_out % "log"}
{wanted}
""")


@discovery(long=True, seconds_max=300)
def test_preflight_says_not_yet_while_patroni_runs(lab: Any) -> None:
    """PostgreSQL refuses to run as root, so Patroni gets a user namespace in which it is the user postgres."""
    patroni = program("patroni", "tools/needs all")
    binaries = sorted(glob.glob("/usr/lib/postgresql/*/bin"))
    if not binaries:
        raise missing("PostgreSQL", "tools/needs all")
    settings = {"scope": "shop", "name": "pg1", "consul": {"host": "127.0.0.1:8500"},
                "restapi": {"listen": "127.0.0.1:8008", "connect_address": "10.82.0.1:8008"},
                "bootstrap": {"dcs": {"loop_wait": 2}, "initdb": ["no-sync"]},
                "postgresql": {"listen": "127.0.0.1:5432", "connect_address": "10.82.0.1:5432", "data_dir": "pg",
                               "bin_dir": binaries[-1], "pgpass": "pgpass",
                               "parameters": {"unix_socket_directories": "."},
                               "authentication": {"superuser": {"username": "postgres"},
                                                  "replication": {"username": "replica", "password": "invented"}}}}
    site = Site(lab, real_consul())
    site.play(f"""
db& consul {SERVER} > log
db$ consul kv put a b && echo '{json.dumps(settings)}' > patroni.yml
Success! Data written to: a
db& unshare --map-user=postgres --map-group=postgres --pid --kill-child --mount-proc \
sh -c '{patroni} patroni.yml & until test -e stop; do sleep 0.2; done; kill $!; wait; rm stop' \
> patroni.log 2>&1
db$ test -e pg/postmaster.pid
db$ curl -sf -o /dev/null localhost:8008/leader
db$ {VERDICT % ""}; grep -o '"shop-pg1" on the node db holds service/shop/' report
2
BLOCKS   locks
BLOCKS   sessions
Patroni needs
not yet:
"shop-pg1" on the node db holds service/shop/
""")
    check_report_of_the_page(Path(site.root, "db/report").read_text())
    site.play(f"""
db$ touch stop
db$ test ! -e stop && test ! -e pg/postmaster.pid
db$ for id in $({API}/session/list | grep -o '[0-9a-f-]\\{{36\\}}'); do {PUT}/session/destroy/$id; done
db$ {VERDICT % ""}
2
BLOCKS   locks
Patroni needs
not yet:
db$ consul kv delete -recurse service/shop > /dev/null; {VERDICT % "/dev/null"}
0
move:
""")


@discovery(long=True)
def test_a_cluster_moves_from_consul_and_back(lab: Any) -> None:
    Site(lab, real_consul()).play(f"""
old& consul {SERVER} -encrypt=c2l4dGVlbiBieXRlcyBvaw==
old$ consul kv put -flags=7 a/b c && {inline_code(PAGE, "consul kv export >")}
Success! Data written to: a/b
old$ consul kv put a/deleted-since e > /dev/null
old$ {PUT}/agent/service/register -d '{{"Name": "web", "Port": 80, "Check": {{"TTL": "1h"}}}}'
old$ {PUT}/agent/check/pass/service:web && consul maint -enable -reason=moving
Node maintenance is now enabled
new$ bruit consul agent -retry-join=old -encrypt=c2l4dGVlbiBieXRlcyBvaw== > log; echo $?; grep -c from-consul.md log
1
1
old$ kill "$(cat pid)"
old$ test ! -e pid && {FINGERPRINT} > before
old& bruit consul {SERVER} > log
old$ {inline_code(PAGE, "consul kv import")} && bruit consul kv export | cmp - keys.json
Imported: a/b
old$ grep -o 'keys were not taken over' log && grep -o 'Encrypted: .*' log
keys were not taken over
Encrypted: true
old$ consul maint | grep -o moving && {API}/health/service/web?passing && echo
moving
[]
old$ consul maint -disable > /dev/null && {API}/health/service/web?passing | grep -o '"Port":80'
"Port":80
old$ bruit kv put a//odd f > /dev/null && bruit {inline_code(PAGE, "consul kv export >")}
old$ {inline_code(PAGE, "grep -E")} | wc -l
1
old$ bruit kv delete a//odd > /dev/null && consul kv put a/new d > /dev/null
old$ bruit {inline_code(PAGE, "consul kv export >")} && ! {inline_code(PAGE, "grep -E")} && kill "$(cat pid)"
old$ test ! -e pid && {FINGERPRINT} | cmp - before
old& consul {SERVER}
old$ consul kv get a/deleted-since
e
old$ {inline_code(PAGE, "consul kv delete")} > /dev/null
old$ {inline_code(PAGE, "consul kv import")} > /dev/null && bruit consul kv get -recurse a
a/b:c
a/new:d
""")


@discovery(long=True)
def test_external_services_move_from_consul_and_back(lab: Any) -> None:
    node = {"Node": "rds", "Address": "10.9.0.7", "NodeMeta": {"cloud": "yes"}, "TaggedAddresses": {"wan": "192.0.2.1"}}
    first = {**node, "Service": {"Service": "db", "Port": 5432, "Tags": ["main"], "Meta": {"engine": "pg"}}, "Checks": [
        {"Name": "ping", "Status": "passing"},
        {"Name": "sql", "ServiceID": "db", "Status": "warning", "Definition": {"TCP": "db:5432", "Interval": "5s"}}]}
    later = {"Node": "mq", "Address": "mq.example.com", "Service": {"Service": "queue"},
             "Check": {"Name": "from-go", "Definition": {"GRPC": "", "TCPUseTLS": False, "Header": {"a": ["b"]}}}}
    facts = (f"{API}/health/service/db | grep -oE 'cloud|192.0.2.1|engine|:5432,|db:5432|5s|passing|warning' | "
             "LC_ALL=C sort | xargs\n192.0.2.1 5s :5432, cloud db:5432 engine passing warning")
    save, load = inline_code(PAGE, "bruit consul catalog export >"), inline_code(PAGE, "bruit consul catalog import")
    Site(lab, real_consul()).play(f"""
old& consul {SERVER} > log
old$ {PUT}/catalog/register -d '{json.dumps(first)}' && {save}
new& bruit consul {SERVER} > log
new$ bruit consul kv export && cp ../old/external.json .
[]
new$ {load}
Imported 2 of 2 nodes and services
new$ {facts}
new$ bruit consul kv export 2>&1 > keys.json | grep -o 'leaves out the external'; bruit consul kv export a/
leaves out the external
[]
new$ {PUT}/catalog/register -d '{json.dumps(later)}' && {save} && cp external.json ../old
old$ {PUT}/catalog/deregister -d '{{"Node": "rds", "ServiceID": "db"}}' && {load} && consul catalog services | xargs
Imported 4 of 4 nodes and services
consul db queue
old$ {facts}
new$ bruit consul catalog import '[{{"key": "a"}}]' 2>&1 | grep -o 'write a list'
write a list
new$ bruit consul catalog import '[{{"Node": "new"}}, {json.dumps(later)}]' 2> errors; echo $?
Imported 1 of 2 nodes and services
1
""")


@discovery()
def test_a_start_that_fails_to_join_does_not_use_up_the_takeover(lab: Any) -> None:
    """Consul runs on after that start: a service goes, another comes, and the node's maintenance ends."""
    recorded_site(lab).play(f"""
box$ consul {SERVER} -join=127.0.0.1:9 > first; echo $?
1
box$ rm data/services/* && find data/checks -type f -delete
box$ echo '{{"Service":{{"ID":"new","Service":"new"}}}}' > data/services/$(printf new | md5sum | cut -c1-32)
box$ consul {SERVER} -dns-port=8301 > second; echo $?; touch data/bruit/services.state
1
box& consul {SERVER} > log
box$ {API}/agent/services | grep -o '"ID":"[a-z0-9-]*"'; consul maint
"ID":"new"
""")


@discovery()
def test_a_registration_survives_a_first_start_that_is_killed_while_it_joins(lab: Any) -> None:
    silent = "import socket, time; s = socket.create_server((str(), 9999)); print(1, flush=True); time.sleep(600)"
    recorded_site(lab).play(f"""
box$ python3 -c '{silent}' > silent 2>&1 & until [ -s silent ]; do sleep 0.01; done
box$ consul {SERVER} -join=127.0.0.1:9999 > first 2>&1 & until {API}/agent/self > /dev/null; do sleep 0.01; done
box$ {API}/agent/service/register -X PUT -d '{{"Name":"early"}}'
box$ pid=$(cat pid); kill -9 $pid; while {API}/agent/self > /dev/null; do sleep 0.01; done
box& consul {SERVER} > log
box$ {API}/agent/services | grep -o '"ID":"early"'
"ID":"early"
""")


@discovery()
def test_a_start_that_meets_a_server_of_consul_does_not_count(lab: Any) -> None:
    """An agent with the tags of a server stands in for one. Consul then runs on, and changes its key."""
    recorded_site(lab).play(f"""
box$ mkdir -p data/serf && echo '["{OLD_KEY}"]' > data/serf/local.keyring
box& consul {SERVER} -encrypt={OLD_KEY} > first
box$ {PUT}/agent/service/register -d '{{"Name":"early"}}' && test ! -e data/bruit/take-over
box$ bruit agent -node=old -bind=0.0.0.0:9301 -rpc-addr=127.0.0.1:9373 -encrypt={OLD_KEY} \
-join=127.0.0.1:8301 -tag role=consul -tag vsn_min=2 > old.log 2>&1 & \
while test -e pid; do sleep 0.01; done; kill $!; wait
box$ rm data/services/* && find data/checks -type f -delete && echo '["{NEW_KEY}"]' > data/serf/local.keyring
box$ echo '{{"Service":{{"ID":"new","Service":"new"}}}}' > data/services/$(printf new | md5sum | cut -c1-32)
box& consul {SERVER} -encrypt={NEW_KEY} > log
box$ {API}/agent/services | grep -o '"ID":"[a-z0-9-]*"'; cat data/bruit/local.keyring
"ID":"early"
"ID":"new"
["{NEW_KEY}"]
""")


@discovery()
def test_only_a_start_that_counts_leaves_its_members_to_the_next(lab: Any) -> None:
    """The first start meets the stand-in for a server of Consul. The second one serves, and meets another member."""
    other = "bruit agent -bind=0.0.0.0:9301 -rpc-addr=127.0.0.1:9373 -join=127.0.0.1:8301"
    recorded_site(lab).play(f"""
box& consul {SERVER} > first
box$ consul members > /dev/null && test -e pid && test ! -e data/bruit/take-over
box$ {other} -node=theirs -tag role=consul -tag vsn_min=2 > theirs.log 2>&1 & \
while test -e pid; do sleep 0.01; done; kill -9 $!; wait; grep -q theirs data/bruit/members.state
box& consul {SERVER} > second
box$ consul members > /dev/null && test -e pid && test ! -e data/bruit/take-over
box$ {other} -node=friend > friend.log 2>&1 & \
until consul members | grep -q friend; do sleep 0.01; done; kill -9 $!; wait
box$ test ! -e data/bruit/take-over && kill "$(cat pid)"
box$ test ! -e pid
box& consul {SERVER} > third
box$ consul members > /dev/null && grep -o 'theirs\\|friend' data/bruit/members.state | sort -u
friend
""")


@discovery()
def test_a_reload_that_admits_every_host_is_logged(lab: Any) -> None:
    Site(lab, lab.binaries["ours"]).play(f"""
box$ openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=a -keyout key -out cert 2> made
box$ echo 'cert_file = "cert" key_file = "key" ports {{ https = 8501 }} addresses {{ https = "0.0.0.0" }}' > a.hcl
box$ echo 'verify_incoming_https = true ca_file = "cert"' > b.hcl
box& consul {SERVER} -config-file=a.hcl -config-file=b.hcl > log
box$ {API}/agent/self > /dev/null && ! grep 'Every host' log
box$ : > b.hcl && consul reload > /dev/null 2>&1 && grep -o -m1 'Every host' log
Every host
""")
