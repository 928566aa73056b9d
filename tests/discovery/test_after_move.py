"""Answers of Consul on which resolvers, start scripts and monitors depend."""
import json
from typing import Any

from harness import becomes, cluster, discovery
from stories import Site

GET = "curl -s localhost:8500/v1"


def new_site(lab: Any) -> Site:
    return Site(lab, lab.binaries["ours"])


@discovery()
def test_plain_udp_gets_a_sample_and_tc_only_if_enabled(lab: Any) -> None:
    services = [{"name": "web", "id": f"w{i}", "address": f"10.1.0.{i}", "port": 80} for i in range(40)]
    services.append({"name": "alias", "address": "web.service.consul"})
    config = json.dumps({"services": services, "node_meta": dict.fromkeys("abcde", "v")})
    dig = "dig @127.0.0.1 -p 8600 +ignore +noedns"
    edns = "+edns +bufsize=512"
    head = "| grep -oE ' tc |(ANSWER|ADDITIONAL): [0-9]+' | xargs"
    new_site(lab).play(f"""
box$ echo '{config}' > a.json
box& consul agent -dev -config-dir=.
box$ for q in '' SRV '{edns}' 'SRV {edns}' +tcp; do {dig} web.service.consul $q {head}; done
ANSWER: 3 ADDITIONAL: 0
ANSWER: 3 ADDITIONAL: 3
ANSWER: 29 ADDITIONAL: 1
ANSWER: 7 ADDITIONAL: 8
ANSWER: 40 ADDITIONAL: 0
box$ {dig} alias.service.consul {head}; {dig} box.node.consul TXT {head}
ANSWER: 3 ADDITIONAL: 0
ANSWER: 5 ADDITIONAL: 0
box$ test $({dig} +short {'web.service.consul ' * 20} | sort -u | wc -l) -gt 15
box$ echo 'dns_config {{ enable_truncate = "true" }}' > b.hcl && consul reload && {dig} web.service.consul {head}
Configuration reload triggered
tc ANSWER: 3 ADDITIONAL: 0
box$ echo 'dns_config {{ udp_answer_limit = 0 }}' > c.hcl && consul reload && {dig} web.service.consul {head}
Configuration reload triggered
tc ANSWER: 29 ADDITIONAL: 0
""")


@discovery()
def test_all_name_the_first_live_server_at_its_own_port(lab: Any) -> None:
    agent = "consul agent -pid-file=pid -retry-interval=1s -retry-join=c"
    site = new_site(lab)
    site.play(f"""
c& consul agent -pid-file=pid -server
c$ consul members > /dev/null
b& {agent} -server
a& {agent} -server -server-port=9300
client& {agent}
plain& bruit agent -http-addr=127.0.0.1:8500 -retry-join=c:8301
""")
    for host in ("a", "b", "c", "client"):
        site.play(f"""
{host}$ echo $({GET}/status/leader) $({GET}/status/peers)
"10.82.0.3:9300" ["10.82.0.3:9300","10.82.0.2:8300","10.82.0.1:8300"]
""")
    site.play(f"""
client$ consul operator raft list-peers | awk '{{ $2 = length($2); print }}'
Node 2 Address State Voter RaftProtocol
a 36 10.82.0.3:9300 leader true 3
b 36 10.82.0.2:8300 follower true 3
c 36 10.82.0.1:8300 follower true 3
client$ {GET}/operator/autopilot/health | grep -o '"Healthy":true,"FailureTolerance":.'
"Healthy":true,"FailureTolerance":1
client$ consul members -detailed | grep -o 'port=[0-9]*' | xargs; bruit members | grep -c port=
port=9300 port=8300 port=8300
0
a$ {GET}/agent/self | grep -oE '"(port|ConnectEnabled|GRPCPort|SerfAdvertiseAddrLAN)":[^,]*' | xargs
ConnectEnabled:false GRPCPort:-1 SerfAdvertiseAddrLAN:tcp://10.82.0.3:8301 port:9300
a$ {GET}/operator/raft/configuration -X PUT -o /dev/null -w '%{{http_code}}\\n'
501
plain$ bruit members | grep -c role=consul; {GET}/status/peers | xargs; {GET}/agent/members | grep -c '"port"'
3
[10.82.0.5:7946]
0
a$ kill -9 $(cat pid)
client$ {GET}/status/leader | xargs
10.82.0.2:8300
b$ kill -9 $(cat pid) $(cat ../c/pid)
client$ {GET}/status/peers | xargs; consul operator raft list-peers 2>&1 | grep -o 501
[10.82.0.4:8301]
501
""")


@discovery()
def test_autopilot_is_unhealthy_until_a_failed_server_is_replaced(lab: Any) -> None:
    agent = "consul agent -pid-file=pid -retry-interval=1s -retry-join=a"
    health = (f"{GET}/operator/autopilot/health -w 'status:%{{http_code}}' | "
              """grep -oE '^."Healthy[^[]*,|"failed"|status:.*' | xargs""")
    new_site(lab).play(f"""
a& {agent} -server -bootstrap-expect=3
b& {agent} -server -bootstrap-expect=3
c& {agent} -server -bootstrap-expect=3
client& {agent}
client$ {health}
{{Healthy:true,FailureTolerance:1, status:200
c$ kill -9 $(cat pid)
a$ {health}
{{Healthy:false,FailureTolerance:0, failed status:429
client$ {health}
{{Healthy:false,FailureTolerance:0, failed status:429
d& {agent} -server -bootstrap-expect=3
client$ {health}; consul members | grep -c failed
{{Healthy:true,FailureTolerance:1, status:200
1
d$ kill -9 $(cat pid) $(cat ../a/pid) $(cat ../b/pid)
client$ {health}
{{Healthy:false,FailureTolerance:0, failed failed failed failed status:429
""")


@discovery(long=True)
def test_a_host_is_forgotten_after_its_advertised_timeout(lab: Any) -> None:
    new_site(lab).play("""
a& consul agent -server
spot$ echo 'advertise_reconnect_timeout = 5' > a.hcl
spot& consul agent -pid-file=pid -retry-join=a -retry-interval=1s -config-file=a.hcl > log 2>&1
spot$ grep -q 'advertise_reconnect_timeout.*no effect' log
spot$ echo 'advertise_reconnect_timeout = "1s"' > a.hcl && consul reload
Configuration reload triggered
a$ consul members -detailed | grep -q rc_tm=1s
spot$ kill -9 $(cat pid)
a$ consul catalog nodes | cut -d' ' -f1 | xargs
Node a
""")


@discovery()
def test_a_deregistration_at_the_wrong_agent_names_the_right_one(lab: Any) -> None:
    alpha, beta = cluster(lab, 2)
    alpha.put("agent/check/register", {"Name": "disk", "TTL": "1h"})
    alpha.register("web", Check={"CheckID": "pulse", "TTL": "1h"})
    becomes(lambda: len(beta.read("health/node/alpha")), 3)
    for path in ("service/deregister/web", "check/deregister/pulse", "check/deregister/disk",
                 "service/maintenance/web?enable=true"):
        beta.send("PUT", "agent/" + path).answer().expect(404, 'at the agent "alpha"')
    for unknown in ("absent", "x" * 900):
        beta.send("PUT", "agent/service/deregister/" + unknown).answer().expect(404, "Ensure that")
    code, _, errors = lab.command("ours", "consul", "services", "deregister", "-http-addr=" + beta.url, "-id=web")
    assert code == 0 and '"alpha"' in errors, errors


@discovery()
def test_consul_commands_read_token_files_as_bruit_does(lab: Any) -> None:
    new_site(lab).play(r"""
box$ printf 'read r\nwrite s3cret\n' > tokens; printf '# team\nold\ns3cret\n' > two; : > empty; echo a b > bad
box$ printf 's3cret\r\n' | iconv -t UTF-16 > wide; printf 's3cret\nof the shop\n' > noted
box& consul agent -dev -hcl='token_file = "tokens"'
open& consul agent -dev
box$ for file in tokens two wide noted; do consul kv put -token-file=$file a 1; done | grep -c Success
4
box$ CONSUL_HTTP_TOKEN_FILE=bad consul kv put a 1 2>&1 | grep -o 'token file bad: line 1'
token file bad: line 1
open$ consul kv put -token-file=../box/empty a 1 > /dev/null
""")


@discovery()
def test_consul_commands_refuse_a_huge_file_unread(lab: Any) -> None:
    new_site(lab).play("""
box$ echo state | gzip > huge && truncate -s 1G huge
box$ ulimit -v 262144; for verb in inspect restore; do consul snapshot $verb huge; \
cat huge | consul snapshot $verb -; done 2>&1 | grep -c 'snapshot of Consul'
4
box$ ulimit -v 262144; (consul kv put a @huge; consul kv put -base64 a - < /dev/zero; consul kv import @huge; \
cat huge | consul kv import -) 2>&1 | grep -oE 'too large|no list' | xargs
too large too large no list no list
""")
