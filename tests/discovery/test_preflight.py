"""`preflight` blocks each setting that the start refuses, also if only the running Consul shows it."""
import base64
import http.server
import json
import pathlib
import re
import threading
from typing import Any

from harness import discovery, folder, same, write_file

KEYS = pathlib.Path(__file__).parents[2] / "src/agent/config/consul_keys.def"


def rpc(name: str) -> Any:
    return {"TLS": {"InternalRPC": {name: True}}}


# How a refused key shows in "DebugConfig". The names are those of Consul 1.7 and 1.16.
SHOWN = {
    "acl.enabled acl_datacenter": {"ACLsEnabled": True},
    "auto_config.enabled": {"AutoConfig": {"Enabled": True}},
    "cloud": {"Cloud": {"ResourceID": "cluster1"}},
    "config_entries.bootstrap": {"ConfigEntryBootstrap": [{"Kind": "proxy-defaults"}]},
    "connect.enable_mesh_gateway_wan_federation": {"ConnectMeshGatewayWANFederationEnabled": True},
    "http_config.block_endpoints": {"HTTPBlockEndpoints": ["/v1/kv"]},
    "primary_datacenter": {"PrimaryDatacenter": "far"},
    "primary_gateways": {"PrimaryGateways": ["127.0.0.5:443"]},
    "retry_join_ec2 retry_join_gce retry_join_azure": {"RetryJoinLAN": ["provider=none"]},
    "retry_join_wan": {"RetryJoinWAN": ["127.0.0.5"]},
    "segment": {"SegmentName": "a"},
    "segments": {"Segments": [{"Name": "a"}]},
    "serf_lan_allowed_cidrs": {"SerfAllowedCIDRsLAN": ["10.0.0.0/8"]},
    "start_join_wan": {"StartJoinAddrsWAN": ["127.0.0.5"]},
    "tls.defaults.verify_incoming tls.internal_rpc.verify_*": rpc("VerifyIncoming"),
    "tls.defaults.verify_outgoing": rpc("VerifyOutgoing"),
    "tls.defaults.verify_server_hostname": rpc("VerifyServerHostname"),
    "verify_incoming": {"VerifyIncoming": True},
    "verify_incoming_rpc": {"VerifyIncomingRPC": True},
    "verify_outgoing": {"VerifyOutgoing": True},
    "verify_server_hostname": {"VerifyServerHostname": True},
}
# Only Consul Enterprise has these, and that gets no verdict.
ENTERPRISE = {"audit.enabled", "partition"}
AUTO_ENCRYPT = {"AutoEncryptTLS": True, "HTTPSAddrs": ["tcp://127.0.0.1:8501"]}


def mock_consul(lab: Any, answers: Any) -> http.server.HTTPServer:
    class Consul(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            body = json.dumps(answers.get(self.path[4:].split("?")[0], [])).encode()
            self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))

    return http.server.HTTPServer((lab.block.address(1), 8500), Consul)


def refused_keys() -> Any:
    rows = re.findall(r'^REFUSED(?:_IF)?\(((?:"[^"]*"\s*)+),', KEYS.read_text(), re.MULTILINE)
    return {key for row in rows for key in row.replace('"', " ").split()}


@discovery()
def test_preflight_blocks_each_running_setting_that_the_start_refuses(lab: Any) -> None:
    same(sorted(refused_keys() ^ (set(" ".join(SHOWN).split()) | ENTERPRISE)), [])
    answers: Any = {"catalog/services": {}, "catalog/datacenters": ["dc1"]}

    def verdict(settings: Any) -> Any:
        answers["agent/self"] = {"Config": {"NodeName": "a", "Datacenter": "dc1"},
                                 "DebugConfig": {"DevMode": True, "ACLsEnabled": False, **settings}}
        code, out, _ = lab.command("ours", "consul", "preflight", f"-http-addr={lab.block.address(1)}:8500",
                                   "/dev/null")
        return code, "is refused" in out or "ACLs are on" in out

    with mock_consul(lab, answers) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        same([shown for shown in (*SHOWN.values(), AUTO_ENCRYPT) if verdict(shown) != (2, True)], [])
        for harmless in ({"AutoEncryptTLS": True}, {**AUTO_ENCRYPT, "TLS": {"HTTPS": {"CertFile": "a.pem"}}},
                         {"AutoConfig": {"Enabled": False}, "Cloud": {"ResourceID": "", "ClientSecret": "hidden"}}):
            same(verdict(harmless), (0, False))
        server.shutdown()


@discovery()
def test_preflight_does_not_block_a_mesh_without_sidecars(lab: Any) -> None:
    answers: Any = {"catalog/services": {}, "catalog/datacenters": ["dc1"]}

    def is_blocked(version: str, text: str = "") -> bool:
        answers["agent/self"] = {"Config": {"NodeName": "a", "Datacenter": "dc1", "Version": version},
                                 "DebugConfig": {"DevMode": False, "ACLsEnabled": False, "ConnectEnabled": True}}
        return bool(lab.command("ours", "consul", "preflight", f"-http-addr={lab.block.address(1)}:8500",
                                write_file(lab, "a.hcl", text))[0] == 2)

    with mock_consul(lab, answers) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        same([is_blocked(version) for version in ("1.9.17", "1.13.9", "1.14.0", "2.0.0")], [False] * 4)
        same(is_blocked("1.14.0", "connect { enabled = true }"), False)
        same(is_blocked("1.14.0", 'service { name = "a" connect { sidecar_service {} } }'), True)
        server.shutdown()


@discovery()
def test_preflight_tells_the_keys_of_programs_from_similar_ones(lab: Any) -> None:
    answers: Any = {"catalog/services": {}, "catalog/datacenters": ["dc1"], "agent/self": {
        "Config": {"NodeName": "a", "Datacenter": "dc1"}, "DebugConfig": {"DevMode": True, "ACLsEnabled": False}}}
    with mock_consul(lab, answers) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        for key, value, code in (("ci", '{"terraform_version":"1.5.0"}', 0), ("app", '{"current-hash":"a"}', 0),
                                 ("app/status", "up", 0), ("app/history", "[[1]]", 0),
                                 ("game/highscore/lock", "", 0), ("core/lock", "", 2),
                                 ("prod", '{"version":4,"terraform_version":"1.5.0","serial":1}', 2),
                                 ("prod", '{"chunks":["prod/0"],"current-hash":"a"}', 2), ("vault/core/lock", "", 2),
                                 ("service/a/status", '{"optime":1}', 2), ("service/a/optime/leader", "1", 2),
                                 ("service/a/history", '[[1,2,"no recovery target specified"]]', 2)):
            answers["kv/"] = [{"Key": key, "Flags": 0, "Value": base64.b64encode(value.encode()).decode()}]
            same((key, lab.command("ours", "consul", "preflight", f"-http-addr={lab.block.address(1)}:8500",
                                   "/dev/null")[0]), (key, code))
        server.shutdown()


@discovery()
def test_preflight_sees_acls_that_only_the_servers_have(lab: Any) -> None:
    answers: Any = {"catalog/services": {}, "catalog/datacenters": ["dc1"], "agent/self": {
        "Config": {"NodeName": "a", "Datacenter": "dc1"}, "DebugConfig": {"DevMode": True, "ACLsEnabled": False}}}

    def verdict(tags: Any, nodes: list[str]) -> Any:
        answers["agent/members"] = [{"Name": "a", "Tags": {"role": "node"}},
                                    {"Name": "s", "Tags": {"role": "consul", **tags}}]
        answers["catalog/nodes"] = [{"Node": name} for name in nodes]
        return lab.command("ours", "consul", "preflight", f"-http-addr={lab.block.address(1)}:8500", "/dev/null")[0]

    with mock_consul(lab, answers) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        same([verdict({"acls": mode}, ["a", "s"]) for mode in "012"], [0, 2, 2])
        same(verdict({}, []), 1)
        server.shutdown()


@discovery()
def test_preflight_judges_the_values_of_files_that_the_running_agent_does_not_have(lab: Any) -> None:
    answers: Any = {"catalog/services": {}, "catalog/datacenters": ["dc1"], "agent/self": {
        "Config": {"NodeName": "a", "Datacenter": "dc1"}, "Stats": {"serf_lan": {"encrypted": "true"}},
        "DebugConfig": {"DevMode": True, "ACLsEnabled": False, "Datacenter": "dc1"}}}
    data = pathlib.Path(folder(lab))
    (data / "serf").mkdir(parents=True)
    (data / "serf/local.keyring").write_text('["Z2dnZ2dnZ2dnZ2dnZ2dnZw=="]')

    def verdict(text: str, words: str) -> Any:
        (data / "a.hcl").write_text(f'data_dir = "{data}"\n{text}\n')
        code, out, _ = lab.command("ours", "consul", "preflight", f"-http-addr={lab.block.address(1)}:8500",
                                   str(data / "a.hcl"))
        return code == 0, words in out

    with mock_consul(lab, answers) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        same(verdict('encrypt = "changeme"', "is no key"), (False, True))
        same(verdict('datacenter = "far"\nprimary_datacenter = "dc1"', "is refused"), (False, True))
        same(verdict("verify_outgoing = true", "overrides"), (True, False))
        server.shutdown()


@discovery()
def test_preflight_asks_for_a_tls_mode_under_verify_incoming(lab: Any) -> None:
    answers: Any = {"catalog/services": {}, "catalog/datacenters": ["dc1"], "agent/self": {
        "Config": {"NodeName": "a", "Datacenter": "dc1"}, "Stats": {"serf_lan": {"encrypted": "true"}},
        "DebugConfig": {"DevMode": True, "ACLsEnabled": False, "VerifyIncoming": True}}}

    def verdict(text: str) -> Any:
        code, out, _ = lab.command("ours", "consul", "preflight", f"-http-addr={lab.block.address(1)}:8500",
                                   write_file(lab, "a.hcl", text))
        return code, 'tls_mode = "require"' in out and 'tls_mode = "off"' in out

    with mock_consul(lab, answers) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        for text in "", "verify_incoming = true\n":
            same([verdict(text), verdict(text + 'tls_mode = "off"')], [(2, True), (0, False)])
        server.shutdown()


@discovery()
def test_validate_gives_the_warnings_of_the_start(lab: Any) -> None:
    data = pathlib.Path(folder(lab))
    (data / "serf").mkdir(parents=True)
    (data / "serf/local.keyring").write_text('["Z2dnZ2dnZ2dnZ2dnZ2dnZw=="]')
    for text, words, is_wanted in (
            ("encrypt_verify_incoming = false", "every host may join without it", True),
            ("encrypt_verify_incoming = false\nverify_outgoing = true", "whoever has the gossip key", False),
            ("encrypt_verify_outgoing = false", "sent in the clear", True),
            ('encrypt = "AQEBAQEBAQEBAQEBAQEBAQ=="', "overrides", True),
            ('encrypt = "Z2dnZ2dnZ2dnZ2dnZ2dnZw=="', "Warning", False),
            ('client_addr = "0.0.0.0"', "without a token", True),
            ("connect { enabled = true }", "no service mesh", True),
            ('connect { enabled = "false" }', "no service mesh", False),
            ("ports { http = -1 }", "cannot reach this agent", True)):
        (data / "a.hcl").write_text(f'data_dir = "{data}"\n{text}\n')
        code, _, error = lab.command("ours", "consul", "validate", str(data / "a.hcl"))
        same((text, code, words in error), (text, 0, is_wanted))


@discovery()
def test_preflight_names_the_commands_of_checks_and_watches_that_bruit_lacks(lab: Any) -> None:
    answers: Any = {"catalog/services": {}, "catalog/datacenters": ["dc1"], "agent/self": {
        "Config": {"NodeName": "a", "Datacenter": "dc1"}, "DebugConfig": {"DevMode": True, "ACLsEnabled": False}}}
    inner = write_file(lab, "inner", "# not; consul exec\nx=$(${CONSUL} \\\n  acl token list)\n")
    script = pathlib.Path(write_file(lab, "outer", ""))
    script.write_text(f"#!/bin/sh\n. {inner}\nconsul rtt a || consul rtt b || {script}\n")
    script.chmod(0o755)

    def named(config: Any) -> Any:
        path = write_file(lab, "a.json", {"enable_local_script_checks": True, **config})
        code, out, _ = lab.command("ours", "consul", "preflight", f"-http-addr={lab.block.address(1)}:8500", path)
        return code, re.findall(r'runs "consul ([^"]*)"', out)

    with mock_consul(lab, answers) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        for args, wanted in (
                (["/usr/bin/consul", "operator", "raft", "remove-peer"], ["operator"]),
                (["consul", "operator", "raft", "list-peers", "-stale"], []),
                (["sh", "-c", "sudo -u consul consul lock a b;consul snapshot agent"], ["lock", "snapshot agent"]),
                (["consul", "kv", "put", "-token", "t", "-cas", "a"], ["kv put -cas"]),
                ([str(script)], ["rtt", "acl"]),
                (["sh", "-c", "consul snapshot save -stale a || echo consul lock; consul kv put a -1"], [])):
            check = {"name": "c", "args": args, "interval": "1m"}
            for config in ({"check": check}, {"service": {"name": "web", "check": check}},
                           {"watches": [{"type": "nodes", "args": args}]}):
                same(named(config), (2 if wanted else 0, wanted))
        same(named({"watches": [{"type": "nodes", "handler": "consul exec a"}] * 12}), (2, ["exec"] * 12))
        server.shutdown()


@discovery()
def test_preflight_blocks_nothing_that_bruit_serves(lab: Any) -> None:
    agent = {"Config": {"NodeName": "a", "Datacenter": "dc1"}, "DebugConfig": {"DevMode": True, "ACLsEnabled": False}}
    answers: Any = {}

    def blocks(more: Any, text: str = "") -> Any:
        answers.clear()
        answers.update({"catalog/services": {}, "catalog/datacenters": ["dc1"], "agent/self": agent,
                        "agent/members": [{"Name": "a"}], "catalog/nodes": [{"Node": "a"}, {"Node": "rds"}], **more})
        code, out, _ = lab.command("ours", "consul", "preflight", f"-http-addr={lab.block.address(1)}:8500",
                                   write_file(lab, "a.hcl", text))
        assert code != 1 and "catalog export" in out, out
        return re.findall(r"(?m)^BLOCKS +(\w+)", out)

    def query(name: str, kind: str = "", **service: Any) -> Any:
        return blocks({"query": [{"Name": name, "Template": {"Type": kind}, "Service": service}]})

    def store(key_size: int, notes_size: int) -> Any:
        keys = [{"Key": str(n), "Value": base64.b64encode(bytes(key_size)).decode()} for n in range(4)]
        return blocks({"kv/": keys, "health/state/any": [{"Node": "a", "Notes": "n" * notes_size}]},
                      'kv_memory = "1MiB"')

    with mock_consul(lab, answers) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        same([blocks({"health/state/any": [{"Node": node, "Type": "udp"}]}) for node in ("rds", "a")], [[], ["checks"]])
        same([query("web", Service="web"), query("", "name_prefix_match", Service="${name.full}")], [[], []])
        same([query("near", Service="web"), query("web", Service="web", Tags=["main"]),
              query("web", Service="web", OnlyPassing=True), query("web", "name_prefix_match", Service="web"),
              query("geo-", "name_prefix_match", Service="${name.suffix}")], [["queries"]] * 5)
        same([store(260000, 50000), store(260000, 90000), store(265000, 0)], [[], ["memory"], ["memory"]])
        verifying = {"agent/self": {**agent, "DebugConfig": {"DevMode": True, "ACLsEnabled": False,
                                                             "VerifyOutgoing": True}}}
        same([blocks(verifying, text) for text in ('encrypt = "Z2dnZ2dnZ2dnZ2dnZ2dnZw=="', "")], [[], ["flags"]])
        server.shutdown()
