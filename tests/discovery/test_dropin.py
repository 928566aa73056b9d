"""Configurations that run unchanged on Consul 1.7.3 and on bruit.

Each folder of configurations/ has a story.txt (stories.py), and each host of that story has a copy of the folder.
"""
import json
import os
from typing import Any

from harness import discovery, folder, same, write_file
from stories import Site, real_consul

HERE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "configurations")
NAMES = sorted(os.listdir(HERE))
LONG = ("checks", "compose-json", "dns", "restart")


def play_configuration(lab: Any, consul: str, name: str) -> None:
    with open(os.path.join(HERE, name, "story.txt"), encoding="utf-8") as file:
        Site(lab, consul, os.path.join(HERE, name)).play(file.read())


@discovery({name: {"name": name} for name in NAMES}, long=LONG)
def test_bruit_runs_the_configuration(lab: Any, name: str) -> None:
    play_configuration(lab, lab.binaries["ours"], name)


@discovery({name: {"name": name} for name in NAMES}, long=True)
def test_consul_gives_the_same_answers(lab: Any, name: str) -> None:
    play_configuration(lab, real_consul(), name)


@discovery(long=True)
def test_variables_rotation_and_reload_at_a_change(lab: Any) -> None:
    """Consul 1.7.3 lacks auto_reload_config, and only the script of its container reads these variables."""
    Site(lab, lab.binaries["ours"]).play("""
box$ mkdir -p config && echo 'auto_reload_config = true' > config/a.hcl
box& env CONSUL_CONFIG_DIR=config CONSUL_DATA_DIR=data CONSUL_CLIENT_INTERFACE=eth0 \
CONSUL_LOCAL_CONFIG='{"node_name": "boxed"}' consul agent -log-file=logs/a.log -log-rotate-bytes=1 \
-log-rotate-max-files=1
box$ consul members -http-addr=10.82.0.1:8500 | cut -d' ' -f1 && ls data
Node
boxed
bruit
box$ echo 'service { name = "late" }' > config/b.hcl
box$ consul catalog services -http-addr=10.82.0.1:8500
late
box$ ls logs | sed 's/[0-9][0-9]*/TIME/'
a-TIME.log
a-TIME.log
""")


@discovery({"bruit": {}, "consul": {"is_real": True}}, long=["consul"])
def test_files_override_each_other_as_in_consul(lab: Any, is_real: bool = False) -> None:
    """The script of Consul's container writes the variable to local.json, and names the folder."""
    local = '{"node_meta": {"b": "local", "c": "local"}}'
    agent = ("sh -c 'cp local d/local.json; exec consul agent -dev -config-dir=d \"$@\"' sh" if is_real
             else 'env CONSUL_CONFIG_DIR=d CONSUL_LOCAL_CONFIG="$(cat local)" consul agent -dev')
    files = {"a": {"node_meta": {"a": "a"}, "service": {"name": "web", "port": 1}},
             "b": {"node_meta": {"a": "b", "b": "b"}, "service": {"name": "web", "port": 2}},
             "local": {"node_meta": {"d": "stale"}}, "m": {"node_meta": {"c": "m"}}}
    write = " && ".join(f"echo '{json.dumps(content)}' > d/{name}.json" for name, content in files.items())
    meta = """curl -s localhost:8500/v1/agent/self?pretty | grep -o '"[a-d]": "[a-z]*"' | sort -u | xargs"""
    Site(lab, real_consul() if is_real else lab.binaries["ours"]).play(f"""
one$ mkdir d && {write} && echo '{local}' > local
one& {agent} -config-file=d/a.json
two$ mkdir d && {write} && rm d/local.json d/m.json && echo '{local}' > local
two& {agent} -config-dir=./d/
three$ mkdir d && {write} && rm d/local.json && echo '{local}' > local
three& {agent} -config-file=d/local.json
one$ {meta}; curl -s localhost:8500/v1/agent/service/web?pretty | grep -o '"Port": .'
a: a b: local c: m
"Port": 1
two$ {meta}
a: b b: local c: local
three$ {meta}
a: b b: local c: local
""")


@discovery()
def test_the_entrypoints_keep_a_first_flag_that_has_a_path(lab: Any) -> None:
    """The script does not run as root here, so it needs no /consul. The other entrypoint is `consul` itself."""
    script = f"unshare --map-user=65532 sh {os.path.abspath(HERE + '/../../../packaging/consul-entrypoint')}"
    Site(lab, lab.binaries["ours"]).play(f"""
a$ mkdir conf && echo 'node_name = "filed"' > conf/a.hcl
a& {script} -config-dir=./conf -server
b& {script} -data-dir=./consul -server
c& consul -data-dir=./consul -server
a$ consul members | grep -o filed
filed
b$ test -d consul/bruit
c$ test -d consul/bruit
c$ {script} env echo another program
another program
""")


@discovery()
def test_a_reload_applies_a_setting_or_says_that_it_needs_a_restart(lab: Any) -> None:
    changes = ('tls_min_version = "tls13" unix_sockets { mode = "0600" } log_json = true log_rotate_bytes = 9 '
               'disable_keyring_file = true addresses { http = "127.0.0.1 unix://sock" } pid_file = "pid"')
    Site(lab, lab.binaries["ours"]).play(f"""
box$ : > a.hcl
box& consul agent -config-file=a.hcl
box$ consul members > /dev/null && echo 'log_json = false log_level = "warn" server = true' > a.hcl && consul reload
Configuration reload triggered
box$ consul info | grep -o 'server = .*'; curl -s localhost:8500/v1/agent/services; echo
server = true
{{}}
box$ echo '{changes}' > a.hcl && consul reload 2>&1 | grep -o "'.*'" | sort | xargs
addresses.http disable_keyring_file log_json log_rotate_bytes pid_file tls_min_version unix_sockets.mode
box$ bruit doctor | grep -o -m1 'need a restart'
need a restart
box$ echo 'datacenter = "other"' > a.hcl && consul reload > /dev/null 2>&1 && consul members | grep -o 'dc1\\|other'
dc1
""")


@discovery()
def test_a_new_file_is_reloaded_once_it_is_repaired(lab: Any) -> None:
    Site(lab, lab.binaries["ours"]).play("""
box$ mkdir -p config && echo 'auto_reload_config = true' > config/a.hcl
box& consul agent -dev -config-dir=config > log
box$ consul members > /dev/null
box$ echo 'service { name = ' > config/b.hcl
box$ grep -o 'Failed to reload' log | head -n 1
Failed to reload
box$ consul catalog services | grep late || { echo 'service { name = "late" }' > config/b.hcl; sleep 3; }
late
""")


@discovery()
def test_a_watch_runs_one_handler_at_a_time_across_a_reload(lab: Any) -> None:
    """Each handler waits for a line from the pipe `go`."""
    Site(lab, lab.binaries["ours"]).play("""
box$ mkfifo go && echo 'echo begin >> runs; read line < go; echo end >> runs' > slow.sh
box& consul agent -dev -hcl='watches = [{type = "key", key = "k", args = ["sh", "slow.sh"]}]'
box$ cat runs
begin
box$ consul reload > /dev/null && consul kv put k v > /dev/null && sleep 0.3 && echo > go
box$ cat runs
begin
end
begin
""")


@discovery()
def test_a_reload_runs_only_the_watches_that_are_new_or_changed(lab: Any) -> None:
    """Handlers start in the order of their watches, and the last watch changes with each reload."""
    kinds = [{"type": "event"}, {"type": "key", "key": "k"}, {"type": "keyprefix", "prefix": "p"}, {"type": "nodes"},
             {"type": "services"}, {"type": "service", "service": "web"}, {"type": "checks"}, {"type": "checks"}]
    config = json.dumps({"watches": [{**kind, "handler": "cat >> runs"} for kind in kinds],
                         "service": {"name": "web", "check": {"ttl": "1h"}}})
    last = """echo '{"watches": [{"type": "nodes", "handler": "touch %s"}]}' > d/z.json && consul reload > /dev/null"""
    Site(lab, lab.binaries["ours"]).play(f"""
box$ mkdir d && echo '{config}' > d/a.json
box& consul agent -dev -config-dir=d
box$ test $(wc -l < runs) -ge 8 && consul event -name=deploy > /dev/null
box$ grep -q deploy runs && cp runs before && {last % "first"}
box$ test -e first && mv d/a.json d/b.json && {last % "second"}
box$ test -e second && consul event -name=next > /dev/null
box$ grep -q next runs && grep -v next runs | diff before - && grep -c deploy runs
1
""")


@discovery()
def test_a_reload_runs_a_watch_again_whose_handler_has_failed(lab: Any) -> None:
    Site(lab, lab.binaries["ours"]).play("""
box$ echo 'exit 3' > handler.sh
box& consul agent -dev -hcl='watches = [{type = "key", key = "k", args = ["sh", "handler.sh"]}]' > log
box$ grep -q 'exit status 3' log && echo 'touch done' > handler.sh && consul reload > /dev/null
box$ test -e done
""")


@discovery(long=True)
def test_a_lone_client_names_no_leader_until_it_has_reached_a_seed(lab: Any) -> None:
    """The agents that answer alone start last, so the 30 s of the others are over by then."""
    agent, leader = "consul agent -data-dir=data -retry-interval=1s", "curl -s localhost:8500/v1/status/leader"
    site = Site(lab, lab.binaries["ours"])
    site.play(f"""
seed$ true
client& {agent} -retry-join=seed > log
silent& {agent} -retry-join=10.82.0.99
client$ consul members > /dev/null
silent$ consul members > /dev/null
server& {agent} -retry-join=10.82.0.99 -retry-join=server -server
founder& {agent} -retry-join=10.82.0.99 -hcl='start_empty = true'
server$ bruit wait -synced -timeout=20s > /dev/null 2>&1; true
server$ {leader} | grep -q 8300
founder$ {leader} | grep -q 8301
""")
    for host in ("client", "silent"):
        site.play(f"""
{host}$ {leader}; echo; consul kv get a 2>&1 | grep -o 'No cluster leader'
""
No cluster leader
{host}$ dig @127.0.0.1 -p 8600 web.service.consul | grep -o SERVFAIL
SERVFAIL
""")
    site.play(f"""
client$ grep -q 'has reached no other agent' log
seed& {agent} -server
client$ {leader} | grep -q 8300
""")


LEADER = "curl -s localhost:8500/v1/status/leader"
STOP = "kill $(cat pid); while test -e pid; do sleep 0.05; done"


@discovery(long=True)
def test_a_server_that_expects_others_founds_no_cluster_alone(lab: Any) -> None:
    """The keyless server `old` has been complete. It starts last, so the 30 s of the others are over when it leads."""
    agent = "consul agent -data-dir=data -pid-file=pid -retry-interval=1s"
    server = agent + " -server -bootstrap-expect=3"
    site = Site(lab, lab.binaries["ours"])
    site.play(f"""
old& {server} -hcl='start_empty = true'
old$ {LEADER} | grep -q 8300 && {{ {STOP}; }}
old& {server} -retry-join=10.82.0.99
old$ consul members > /dev/null && {{ {STOP}; }}
seedless& {server}
seedless$ bruit kv put -ack=1 a default > /dev/null && {{ {STOP}; }}
seedless& {server} > log
itself& {server} -retry-join=itself > log
client& {agent} -retry-join=itself
itself$ consul members | grep -q client
old& {server} -retry-join=10.82.0.99 -retry-join=old
old$ bruit wait -synced -timeout=20s > /dev/null 2>&1; true
old$ {LEADER} | grep -q 8300
""")
    for host in ("seedless", "itself", "client"):
        site.play(f"""
{host}$ {LEADER}; echo; consul kv get b 2>&1 | grep -o 'No cluster leader'
""
No cluster leader
""")
    site.play(f"""
seedless$ grep -q 'has met no other server' log
itself$ consul join seedless > /dev/null
client$ {LEADER} | grep -q 8300 && consul kv get a
default
seedless$ consul snapshot save all.snap > /dev/null
""")


WITH_A_CLIENT = """client& consul agent -data-dir=data -retry-join=new -retry-interval=1s
new$ consul members | grep -q client && bruit kv put -ack=1 a 1 > /dev/null
"""


@discovery({"seedless": {}, "seed-down": {"seed": "-retry-join=10.82.0.99"}, "with-a-client": {"work": WITH_A_CLIENT}})
def test_a_new_server_still_waits_after_a_restart(lab: Any, seed: str = "", work: str = "") -> None:
    """Without the file `awaits-server`, the disk is like that of a server which has led."""
    server = f"consul agent -data-dir=data -pid-file=pid -server -bootstrap-expect=3 {seed}"
    Site(lab, lab.binaries["ours"]).play(f"""
new& {server}
{work}new$ consul members > /dev/null && {{ {STOP}; }}
new& {server} > log
new$ grep -q 'no leader until this new server' log && {LEADER} && echo
""
new$ {STOP}; rm data/bruit/awaits-server
new& {server} > old.log
new$ grep -q 'Registered service consul' old.log && ! grep 'no leader until' old.log
""")


@discovery(long=True)
def test_a_server_that_has_met_another_restarts_alone(lab: Any) -> None:
    """The third seed never answers, so the stores stay incomplete. One of two servers serves, but names no leader."""
    server = ("consul agent -data-dir=data -pid-file=pid -server -bootstrap-expect=3 -retry-join=10.82.0.1 "
              "-retry-join=10.82.0.2 -retry-join=10.82.0.99")
    Site(lab, lab.binaries["ours"]).play(f"""
one& {server}
two& {server}
one$ {LEADER} | grep -q 8300 && test ! -e data/bruit/awaits-server
two$ {LEADER} | grep -q 8300 && consul kv put a 1 > /dev/null && {{ {STOP}; }}
one$ {STOP}
two& {server}
two$ bruit wait -synced -timeout=20s > /dev/null && {LEADER} && echo && consul kv get a
""
1
""")


@discovery()
def test_a_new_server_is_content_with_a_complete_client(lab: Any) -> None:
    Site(lab, lab.binaries["ours"]).play(f"""
client& consul agent -data-dir=data
client$ consul kv put a 1 > /dev/null
server& consul agent -data-dir=data -server -bootstrap-expect=3 -retry-join=client
server$ {LEADER} | grep -q 8300 && consul kv get a
1
""")


@discovery({"marked": {"edit": "true"}, "of-0.6": {"edit": "sed -i /^#fate/d data/bruit/members.state"}})
def test_a_copied_disk_serves_alone_until_its_original_answers(lab: Any, edit: str) -> None:
    """The copy restarts once, and must still know the address of the original."""
    server = "consul agent -data-dir=data -pid-file=pid -server -retry-interval=1s"
    alone = f"""\
copy& {server}
copy$ {LEADER} | grep -q 0.2:8300 && consul kv get a && consul members | grep -o 'copy\\|original'
1
copy
copy$ curl -s localhost:8500/v1/catalog/service/web | grep -o '"Node":"[a-z]*"'
"Node":"copy"
"""
    Site(lab, lab.binaries["ours"]).play(f"""
original& {server}
original$ consul kv put a 1 > /dev/null && consul services register -name=web > /dev/null && {{ {STOP}; }}
copy$ cp -r ../original/data . && {edit}
{alone}copy$ {STOP}
{alone}original& {server}
copy$ curl -s localhost:8500/v1/health/service/web?passing | grep -o '"ServiceName":""' | wc -l
2
""")


@discovery()
def test_a_refused_command_says_where_the_token_goes(lab: Any) -> None:
    Site(lab, lab.binaries["ours"]).play("""
box$ echo 'write writer' > tokens
box& bruit agent -bind=127.0.0.1 -http-addr=127.0.0.1:8500 -http-token-file=tokens
box$ consul kv put a 1 2>&1 | grep -o 'the token in CONSUL_HTTP_TOKEN'
the token in CONSUL_HTTP_TOKEN
box$ CONSUL_HTTP_TOKEN=writer consul kv put a 1
Success! Data written to: a
""")


@discovery()
def test_secrets_and_false_successes_stay_out_of_checks_and_seeds(lab: Any) -> None:
    """With one port to choose from, each connection to it comes from itself."""
    checks = ('checks = [{name = "url", http = "http://admin:hunter/2@localhost/", interval = "1s"}, '
              '{name = "dead", tcp = "127.0.0.1:40010", interval = "1s"}]')
    Site(lab, lab.binaries["ours"]).play(f"""
box$ echo 40010 40010 > /proc/sys/net/ipv4/ip_local_port_range
box& consul agent -dev -hcl='{checks}' -retry-join='exec://echo 127.0.0.9; exit 3 # hunter' > log
box$ grep -o 'exec://echo: the command exited with status 3' log | head -n 1
exec://echo: the command exited with status 3
box$ bruit check list | grep -o 'is not a URL\\|connection refused' | sort
connection refused
is not a URL
box$ bruit check list -format=json | cat - log | grep -c 'Output.*hunter\\|INFO.*hunter\\|WARN.*hunter'
0
""")


@discovery()
def test_validate_refuses_a_socket_that_the_start_would_refuse(lab: Any) -> None:
    Site(lab, lab.binaries["ours"]).play("""
box$ echo 'data_dir = "data" addresses { http = "unix://api.sock" } unix_sockets { user = "elsewhere" }' > a.hcl
box$ consul validate -quiet a.hcl
box$ echo 'unix_sockets { mode = "rw" }' > b.hcl; consul validate a.hcl b.hcl 2>&1 | grep -o 'an octal mode'
an octal mode
box$ echo 'unix_sockets { group = "web" }' > b.hcl; consul validate a.hcl b.hcl 2>&1 | grep -o 'the numeric ID'
the numeric ID
""")


@discovery(long=True)
def test_a_socket_a_folder_of_authorities_and_a_taken_port(lab: Any) -> None:
    tls = ('cert_file = "cas/a/cert.pem" key_file = "key.pem" ca_path = "cas" verify_incoming_https = true '
           'tls_min_version = "tls13"')
    socket = 'addresses { http = "unix://api.sock" } unix_sockets { mode = "0640" user = "root" }'
    curl = "curl -s --cacert cas/a/cert.pem --cert cas/a/cert.pem --key key.pem https://localhost:8501/v1/kv/a?raw"
    Site(lab, lab.binaries["ours"]).play(f"""
box$ mkdir -p cas/a && touch cas/a/README && openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \
-subj /CN=localhost -keyout key.pem -out cas/a/cert.pem 2>/dev/null
box& consul agent -dev -https-port=8501 -hcl='{tls} {socket}'
box$ CONSUL_HTTP_ADDR=unix://api.sock consul kv put a b && stat -c %a api.sock
Success! Data written to: a
640
box$ {curl}; {curl} --tls-max 1.2 || echo ' only with TLS 1.3'
b only with TLS 1.3
box$ consul agent -dev -node=second -serf-lan-port=1 | grep -o 'ports.dns'
ports.dns
""")


@discovery()
def test_provisioning_scripts_install_completion_and_find_one_leader(lab: Any) -> None:
    Site(lab, lab.binaries["ours"]).play("""
a$ printf 'alias x=y' > .bashrc; for n in 1 2; do HOME=. consul -autocomplete-install; done && cat .bashrc && ls -A
alias x=y
complete -o default -C consul consul
.bashrc
a$ HOME=. consul -autocomplete-uninstall && cat .bashrc
alias x=y
a$ for words in k 'kv e' 'agent -data' 'kv get -rec' 'kv get '; do COMP_LINE="consul $words" consul consul; done
keygen
keyring
kv
export
-datacenter
-data-dir
-recurse
a& consul agent -server -hcl='gossip_lan { gossip_interval = "20ms" }'
b& consul agent -server -retry-join=a -retry-interval=1s
a$ consul info | grep -o 'leader = .*\\|num_peers = .*'
leader = true
num_peers = 1
b$ consul info | grep -o 'leader = .*\\|num_peers = .*'
leader = false
num_peers = 1
""")


@discovery()
def test_unsafe_and_ineffective_settings_are_told_at_the_start_and_by_the_doctor(lab: Any) -> None:
    findings = "bruit doctor -format=json %s | grep -o 'open-rpc\\|no-effect\\|verify_[a-z]*\\|-watch[a-z-]*'"
    Site(lab, lab.binaries["ours"]).play(f"""
a& bruit agent -rpc-addr=:7373 -detector=heartbeat -watch=on -watch-window=5s > log
a$ grep -o 'reaches the RPC at :7373\\|-watch[a-z-]* has no effect' log
-watch has no effect
-watch-window has no effect
reaches the RPC at :7373
a$ {findings % ""}
open-rpc
no-effect
-watch
-watch-window
b& bruit agent -rpc-addr=:7373 -rpc-auth=invented -detector=heartbeat > log
b$ bruit doctor -rpc-auth=invented > report && cat log report | grep -ci warn
0
c$ echo 'verify_incoming = true verify_outgoing = true tls_mode = "off"' > a.hcl
c& consul agent -dev -config-file=a.hcl -encrypt=c2l4dGVlbiBieXRlcyBvaw== > log
c$ {findings % ""}
no-effect
verify_incoming
verify_outgoing
c$ echo > a.hcl && consul reload > /dev/null && ! {findings % ""}
d$ echo 'write invented' > tokens
d& consul agent -dev -hcl='http_token_file = "tokens"' > log
d$ grep -o 'Set rpc_auth' log
Set rpc_auth
""")


@discovery()
def test_only_an_explicit_false_ends_the_automatic_reloads_of_consul_agent(lab: Any) -> None:
    Site(lab, lab.binaries["ours"]).play("""
a$ mkdir conf && echo 'auto_reload_config = true service { name = "web" }' > conf/a.hcl
a& consul agent -dev -config-dir=conf > log
a$ consul catalog services | grep web
web
a$ rm conf/a.hcl && while consul catalog services | grep -q web; do sleep 0.1; done
a$ echo 'auto_reload_config = false service { name = "web" }' > a.hcl && mv a.hcl conf
a$ until consul catalog services | grep -q web && grep -q 'is off now' log; do sleep 0.1; done
a$ grep -c 'auto_reload_config is off now' log
1
""")


@discovery({"bruit": {}, "consul": {"is_real": True}}, long=["consul"])
def test_templates_choose_what_consul_chooses(lab: Any, is_real: bool = False) -> None:
    """Both programs quote an invalid address, so x...x:1 around a template shows its result."""
    site = Site(lab, real_consul() if is_real else lab.binaries["ours"])
    site.play("""
box$ ip link add tun0 type veth peer name end && ip link set end up && ip link set tun0 up
box$ ip addr add 192.168.8.6/16 dev tun0 && ip addr add 100.64.0.9/32 dev tun0 && ip addr add 10.82.0.100/32 dev eth0
box$ ip route add default via 10.82.0.2 metric 5 && ip route add 0.0.0.0/1 via 192.168.0.1
box$ ip route add default dev tun0 metric 1 && echo 'data_dir = "data" bind_addr = "127.0.0.1"' > base.hcl
""")
    for steps, wanted in (("sort `default` | limit 1", "10.82.0.1"),
                          ("include `network` `192.168.0.0/16|10.0.0.0/8`", "192.168.8.6,10.82.0.1,10.82.0.100"),
                          ("include `network` `192.168.8.0/24`", ""),
                          ("include `rfc` `6598|1918` | limit 2", "100.64.0.9,10.82.0.1"),
                          ("exclude `rfc` `6598|1918` | limit 2", "127.0.0.1,10.82.0.1"),
                          ("include `address` `/24|100$`", "10.82.0.1,10.82.0.100"),
                          ("include `flags` `forwardable|up` | limit 1", "127.0.0.1"),
                          ("offset 1 | math `network` `+258`", "10.82.0.2,10.82.0.100,192.168.1.2,100.64.0.9"),
                          ("offset 1 | limit 1 | math `address` `-2`", "10.81.255.255"),
                          ("offset 1 | limit 1 | math `mask` `8` | math `network` `-1`", "10.255.255.255"),
                          ("exclude `flags` `loopback|link-local unicast` | limit 1", "10.82.0.1")):
        expect_template(site, f"{{{{ GetAllInterfaces | include `type` `IPv4` | {steps} | join `address` `,` }}}}",
                        wanted)
    expect_template(site, "{{ with GetInterfaceIP `none` }}{{ . }}{{ else }}{{ GetPrivateIP }}{{ end }}", "10.82.0.1")
    expect_template(site, "{{ GetDefaultInterfaces | include `type` `IPv4` | join `last_usable` `,` }}",
                    "10.82.0.254,10.82.0.100")
    site.expect("box", "ip link set tun0 down", "")
    expect_template(site, "{{ GetPrivateIPs }}", "192.168.8.6", end="")


def expect_template(site: Site, template: str, first_word: str, end: str = "x:1") -> None:
    site.expect("box", f"echo 'advertise_addr = \"x{template}{end}\"' > a.hcl; consul validate base.hcl a.hcl 2>&1 | "
                "grep -o '\\bx[0-9][0-9.,]*\\|\\bxx\\b' | head -n 1", f"x{first_word or 'x'}\n")


@discovery()
def test_validate_warns_of_timings_that_cannot_work(lab: Any) -> None:
    for timings, wanted in (({"probe_interval": "1ns"}, ["is below 10ms", "will not start"]),
                            ({"gossip_interval": "9ms"}, ["is below 10ms"]),
                            ({"gossip_nodes": 33}, ["will not start"]),
                            ({"probe_interval": "10ms", "gossip_nodes": 32}, [])):
        path = write_file(lab, "a.json", {"data_dir": folder(lab), "bind_addr": "127.0.0.1", "gossip_lan": timings})
        code, output, error = lab.command("ours", "consul", "validate", path)
        same((code, [words for words in ("is below 10ms", "will not start") if words in output + error]), (0, wanted))


@discovery()
def test_tags_give_the_agent_a_zone(lab: Any) -> None:
    Site(lab, lab.binaries["ours"]).play("""
box$ mkdir d && echo 'tags { zone = "east" }' > d/a.hcl
box& consul agent -dev -config-dir=d
box$ curl -s localhost:8500/v1/agent/members?pretty | grep -oE '"(role|zone)": "[a-z]*"' | xargs
role: consul zone: east
box$ sed -i s/east/west/ d/a.hcl && consul reload > /dev/null
box$ curl -s localhost:8500/v1/agent/members?pretty | grep -oE '"(role|zone)": "[a-z]*"' | xargs
role: consul zone: west
""")
    for text, code, words in (('tags { role = "web" }', 1, "the tag 'role' has a meaning"),
                              ('tags { zone = "%s" }' % ("x" * 500), 1, "limit of 512 bytes"),
                              ('locality { region = "eu" }', 0, 'Write tags { zone = "REGION" }')):
        path = write_file(lab, "a.hcl", f'data_dir = "{folder(lab)}"\nbind_addr = "127.0.0.1"\n{text}')
        got, out, error = lab.command("ours", "consul", "validate", path)
        assert got == code and words in out + error, (got, out, error)
