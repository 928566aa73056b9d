"""Follows the sections whose commands stand within sentences and tables; see sections.py and sentences.py."""
import json
import re

from hosts import Lan
from manual import DOCS, inline_code
from rig.waiting import until
from sections import SECONDS, follows, need, on_new_cluster, start_agent, start_as_consul

CONFIGURE = "operating/configure.md"
CONSUL_RULES = "reference/consul-agent.md"
FROM_CONSUL = "operating/from-consul.md"
MONITORING = "operating/monitoring.md"
PROCESSES = "operating/processes.md"
TOPICS = "concepts/topics.md"
TROUBLESHOOTING = "operating/troubleshooting.md"
AS_CONSUL = 'mkdir -p /usr/local/bin; ln -sf "$(command -v bruit)" /usr/local/bin/consul; PATH=/usr/local/bin:$PATH\n'
HAPROXY = """
printf 'defaults\\n timeout client 1s\\nfrontend web\\n bind :8081\\n' >haproxy.cfg
haproxy_options="-D -f haproxy.cfg -p $PWD/haproxy.pid"
"""


@follows("configure.md", "Read the log")
@on_new_cluster
def change_tag_and_monitor(network: Lan) -> None:
    host = network.hosts[0]
    host.run(inline_code(CONFIGURE, "bruit tags -set") + "\nbruit members -tag role=db      # prints web1\n" +
             inline_code("reference/packages.md", "bruit reload -pid") + '="$(cat "$HOST_ROOT/pid")"\n'
             "bruit members | grep -c role=db      # prints 1")
    host.write("/etc/bruit/handler.json", '{"event_handlers": ["user:deploy=echo handled $SERF_USER_EVENT"]}')
    host.run("systemctl reload bruit")
    log = host.start(inline_code(CONFIGURE, "bruit monitor"))
    host.run(f"bruit event -coalesce=false deploy; cat {log}      # prints handled deploy")


@follows("monitoring.md", "Metrics")
@on_new_cluster
def explain_and_remove_member(network: Lan) -> None:
    failed = """curl -fsS localhost:8500/metrics      # prints bruit_members{state="failed"} """
    network.hosts[2].kill_agent()
    network.follow(failed + "1",
                   inline_code(TROUBLESHOOTING, "bruit why NAME").replace("NAME", "web3") + "      # prints Evidence",
                   inline_code(MONITORING, "bruit force-leave NAME").replace("NAME", "web3"), failed + "0")


@follows("troubleshooting.md", "An agent hangs or crashes")
@on_new_cluster
def take_backtrace(network: Lan, block: str) -> None:
    need("gdb")
    network.hosts[0].run(block.strip() + "      # prints br_cli_main")    # an optimised main() leaves no frame


@follows("monitoring.md", "The web page")
def show_demo(network: Lan) -> None:
    host = network.new_host()
    # On a busy host the first agent may be the last to listen, and the others need it as their seed.
    host.run("""printf '%s\\n' '#!/bin/sh' '[ "$3" != n1 ] || sleep 1' 'exec bruit "$@"' > late; chmod +x late""")
    log = host.start(f'export BRUIT="$PWD/late"; cd {DOCS.parent}; ' + inline_code(MONITORING, "./demo"))
    page = until(lambda: re.search(r"The page: (\S+)", log.read_text()), 2 * SECONDS, log.read_text)
    host.run(f"curl -fsS {page[1]}      # prints <html")


@follows("joining.md", "Addresses that change hands")
def join_on_purpose(network: Lan) -> None:
    seed, host = network.new_host(), network.new_host()
    for each in seed, host:
        start_agent(each, "bruit agent")
    host.run(inline_code("operating/joining.md", "bruit join ADDRESS").replace("ADDRESS", seed.address))
    seed.run("bruit wait -members=2\n" + inline_code("operating/regions.md", "bruit wait -converged"))


@follows("concepts/topics.md", "Watch and size")
def resume_and_list_topic(network: Lan) -> None:
    host = network.new_host()
    start_agent(host, "bruit agent")
    host.run("for word in first second; do echo $word | bruit topic publish words; done")
    host.run(inline_code(TOPICS, "bruit topic list") + "      # prints words")
    cursor = json.loads(host.output_of("bruit topic subscribe -replay -count=1 -format=json"))["cursor"]
    resume = inline_code(TOPICS, "bruit topic subscribe -cursor")
    assert host.output_of(f"{resume}={cursor} -count=1 -raw") == "second\n"


@follows("processes.md", "Bind a service to its process")
def tie_in_each_way(network: Lan) -> None:
    host = network.new_host()
    start_agent(host, "bruit agent -in-memory")
    host.write("/etc/bruit/filed.json", '{"service": {"name": "filed"}}')
    wrap = inline_code(PROCESSES, "bruit service run -- ").replace("COMMAND", "sleep 600")
    register = inline_code(PROCESSES, "bruit service register -pid=")
    for name, start in (
            ("wrapped", wrap.replace(" -- ", " -name=wrapped -- ") + " &"),
            ("filed", inline_code(PROCESSES, "bruit service run -file") + "=/etc/bruit/filed.json -- sleep 600 &"),
            ("numbered", "sleep 600 &\n" + register.replace("NUMBER", "$!") + " -name=numbered"),
            ("flagged", "sleep 600 &\n" + inline_code(PROCESSES, "bruit service register -pid") + " $! -name=flagged"),
            ("defined", """sleep 600 &\necho '{"service": {"name": "defined", "pid": '$!'}}' >defined.json\n""" +
             inline_code(PROCESSES, "bruit service register FILE").replace("FILE", "defined.json"))):
        host.run(f"{start}\nbruit service show {name}      # prints passing\n{inline_code(PROCESSES, 'kill -9')} $!\n"
                 f"bruit service show {name} || true      # prints critical")
    host.run(inline_code("operating/security.md", "bruit service list") + "      # prints numbered")
    host.run("bruit service run -name=silent -port=9 -- sleep 600 &\n" +
             inline_code(PROCESSES, "bruit service list -local") + "      # prints silent\nkill $!")


@follows("reference/processes.md", "The other checks of the service")
def reload_haproxy(network: Lan) -> None:
    """The service follows the new process, and passes once the old one has ended."""
    need("haproxy")
    host = network.new_host()
    start_agent(host, "bruit agent -in-memory")
    host.run(f"""cd {host.folder}{HAPROXY}haproxy $haproxy_options
bruit service register -name=proxy -tcp=localhost:8081 -pid-file="$PWD/haproxy.pid"
bruit service show proxy      # prints passing
old=$(cat haproxy.pid)
{inline_code("reference/processes.md", "haproxy -sf")} "$old" $haproxy_options
[ "$(cat haproxy.pid)" != "$old" ]
ps -o stat= -p "$old" | grep -vc Z || true      # prints 0
bruit service show proxy      # prints passing
kill "$(cat haproxy.pid)"
bruit service show proxy || true      # prints critical""")


@follows("reference/consul-agent.md", "Settings under `consul agent`")
def change_key_as_consul(network: Lan) -> None:
    host = network.new_host()
    old, new = host.output_of("bruit keygen; bruit keygen").split()
    start_as_consul(host, f'server = true\nencrypt = "{old}"')
    host.run(inline_code(FROM_CONSUL, "bruit consul validate").replace("PATH", "/etc/consul.d"))
    for step in (inline_code(CONSUL_RULES, "consul keyring -install"),
                 "consul keyring " + inline_code(CONSUL_RULES, "-use="),
                 "consul keyring " + inline_code(CONSUL_RULES, "-remove=")):
        host.run(AS_CONSUL + re.sub("OLD|NEW", lambda word: old if word[0] == "OLD" else new, step))
    assert "overrides" in host.output_of("bruit doctor || true")
    host.run(f"{AS_CONSUL}sed -i 's,{old},{new},' /etc/consul.d/consul.hcl\n"
             "consul validate /etc/consul.d\nconsul reload")
    assert "overrides" not in host.output_of("bruit doctor")
    assert set(re.findall(r"(\S+) +\[1/1\]", host.output_of(AS_CONSUL + "consul keyring -list"))) == {new}


@follows("reference/consul-agent.md", "Commands and variables")
def use_commands_of_consul(network: Lan) -> None:
    host = network.new_host()
    start_as_consul(host, "server = true")
    host.run(f"""{AS_CONSUL}cd {host.folder}
consul members      # prints {host.name}
{inline_code(CONSUL_RULES, "consul info")}      # prints {inline_code(CONSUL_RULES, "leader =")}
consul operator raft list-peers      # prints leader
touch .bashrc
HOME=$PWD {inline_code(CONSUL_RULES, "consul -autocomplete-install")}
grep complete .bashrc
{inline_code(CONSUL_RULES, "consul tls ca create")}
{inline_code(CONSUL_RULES, "consul tls cert create")} -client -node=web
openssl verify -CAfile consul-agent-ca.pem -verify_hostname web.client.dc1.consul dc1-client-consul-0.pem""")


@follows("from-consul.md", "Snapshots")
def restore_snapshot(network: Lan, block: str) -> None:
    host = network.new_host()
    start_as_consul(host, "server = true")
    host.run(f"""{AS_CONSUL}cd {host.folder}
consul kv put colour green
{block}
consul kv delete colour
{inline_code(FROM_CONSUL, "bruit restore -missing")}
consul kv get colour      # prints green""")


@follows("upgrade.md", "Which release a member runs")
def show_releases(network: Lan) -> None:
    host = network.new_host()
    start_as_consul(host, "server = true")
    host.run(inline_code("operating/upgrade.md", "bruit members -detailed") + "      # prints Release: 0.8+")
