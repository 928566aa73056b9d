"""A host that has bruit only under the name `consul`, as from the zip or the image."""
from typing import Any

from harness import discovery
from stories import Site


def play(lab: Any, story: str) -> None:
    Site(lab, lab.binaries["ours"]).play(story)


@discovery()
def test_own_commands_run_as_consul_and_messages_name_that_form(lab: Any) -> None:
    play(lab, r"""
box$ echo 'write changeme' > tokens
box& consul agent -dev -hcl='token_file = "tokens"' > log
box$ consul bruit why -token-file=tokens box | grep -o 'box is alive'
box is alive
box$ grep -o 'one of ".*"' log | uniq
one of "consul bruit keygen"
box$ for format in text json; do consul bruit doctor -token-file=tokens -format=$format | grep -o '`.* keygen`'; done
`consul bruit keygen`
`consul bruit keygen`
box$ curl -s -H 'X-Consul-Token: changeme' localhost:8500/v1/bruit/doctor | grep -o '`.* keygen`'
`consul bruit keygen`
box$ bruit doctor -token-file=tokens | grep -o '`.* keygen`'
`bruit keygen`
box$ consul bruit doctor -token-file=tokens | grep -o 'a bruit agent'
a bruit agent
box$ consul bruit why -token-file=tokens nobody 2>&1 | grep -o '`.*`'
`consul bruit members`
box$ (consul doctor; consul rtt; consul bruit members -x; consul bruit agent -encrypt=AAAAAAAAAAAAAAAAAAAAAA==) 2>&1 | \
grep -oE '"[a-z ]*bruit [a-z]*'
"consul bruit doctor
"consul bruit help
"consul bruit rtt
"consul bruit members
"consul bruit keygen
box$ consul kv list 2>&1 | grep -o 'write ".*"'
write "consul bruit kv list"
box$ (consul bruit help; consul bruit backup -help; consul bruit consul x 2>&1) | grep -o '^Usage: [a-z ]*[a-z]'
Usage: consul bruit
Usage: consul bruit backup
Usage: consul
box$ echo '[]' > list; consul snapshot inspect list 2>&1 | grep -o '("[a-z ]*"'
("consul kv import"
box$ export BRUIT_TOKEN_FILE=tokens; consul kv put a '"bruit doctor"' > /dev/null; \
consul kv get a; consul bruit kv get a; echo
"bruit doctor"
"bruit doctor"
box$ mkdir bad; seq 1000 > bad/state.db; consul bruit agent -data-dir=bad -bind=127.0.0.9 -rpc-addr=127.0.0.9:7373 | \
grep -o '`.*`'
`consul bruit revoke -list`
other& consul bruit agent -in-memory
other$ consul bruit reload -pid=$(pgrep --ns $$ --nslist net -f '^consul bruit agent')
Configuration reloaded
""".replace("\\\n", ""))


@discovery()
def test_a_users_text_is_not_spelled_as_a_command(lab: Any) -> None:
    play(lab, r"""
box& consul agent -dev -log-level=debug -hcl='watches = [{type = "nodes", args = ["echo", "bruit members"]}]' > log
box$ consul kv get 'bruit doctor' 2>&1 | grep -o 'at: .*'
at: bruit doctor
box$ grep -m 1 'Output of the handler' log | grep -o ': [a-z ]*bruit members'
: bruit members
box$ curl -s localhost:8500/v1/agent/service/bruit%20doctor | grep -o 'ID: .*'
ID: bruit doctor
box$ consul bruit why 'bruit doctor' 2>&1 | grep -o '".*'
"bruit doctor": `consul bruit members` lists them
box$ consul bruit check pass 'bruit doctor' 2>&1 | grep -o 'ID "[a-z ]*"'
ID "bruit doctor"
box$ curl -s -X PUT localhost:8500/v1/session/create | grep -o '`.*`'
`consul bruit owner`
""")


@discovery()
def test_commands_take_the_flags_and_variables_of_consul_1_16(lab: Any) -> None:
    play(lab, r"""
box& consul agent -dev -encrypt=AQEBAQEBAQEBAQEBAQEBAQ==
box$ consul kv put -namespace=default -partition=default a 1 && consul members -partition=default | grep -c box
Success! Data written to: a
1
box$ ! consul kv put -namespace=shop a 2 2> /dev/null && ! consul kv delete -partition=shop a 2> /dev/null
box$ CONSUL_NAMESPACE=shop consul kv get -namespace=default a
1
box$ consul keyring -list -local-only -relay-factor=1 | grep -c 1/1; consul keyring -list -relay-factor=6 2>&1 | \
grep -o 'Invalid relay-factor'
1
Invalid relay-factor
box$ consul services register -name=web -socket=/run/web && \
curl -s localhost:8500/v1/agent/service/web | grep -o /run/web
Registered service: web
/run/web
box$ consul maint -enable -service=web > /dev/null
box$ for value in true false; do consul watch -passingonly $value -type service -service web | grep -c /run/web; done
0
1
box$ for shell in /bin/bash /usr/sbin/nologin /bin/false /absent/bash; do \
SHELL=$shell consul watch -type=nodes 'echo $0; kill $PPID'; done
/bin/bash
/bin/sh
/bin/sh
/bin/sh
box$ consul members -http-addr=htps://localhost:8500 2>&1 | grep -o 'Unknown protocol scheme'
Unknown protocol scheme
box$ consul tls ca create -common-name=Shop > /dev/null; \
openssl x509 -noout -subject -in consul-agent-ca.pem | grep -o Shop
Shop
box$ consul version -format=json | python3 -c 'import json, sys; print(json.load(sys.stdin)["Version"])'
1.14.0
box$ consul --version | grep -cx "Consul v1.14.0+bruit.$(bruit version | grep -oE '[0-9]+(\.[0-9]+){2}' | head -n 1)"
1
box& sh -c 'consul monitor -log-json -log-level=debug > lines; echo $? > code'
box$ grep -q '^{"@level"' lines
box$ consul leave > /dev/null
box$ cat code
1
""".replace("\\\n", ""))
