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
box$ (consul bruit help; consul bruit backup -help; consul bruit consul x 2>&1) | grep -o '^Usage: [a-z ]*[a-z]'
Usage: consul bruit
Usage: consul bruit backup
Usage: consul
box$ echo '[]' > list; consul snapshot inspect list 2>&1 | grep -o '("[a-z ]*"'
("consul kv import"
box$ export BRUIT_TOKEN_FILE=tokens; consul kv put a '"bruit doctor"' > /dev/null; consul kv get a; consul bruit kv get a; echo
"bruit doctor"
"bruit doctor"
other& consul bruit agent -in-memory
other$ consul bruit reload -pid=$(pgrep --ns $$ --nslist net -f '^consul bruit agent')
Configuration reloaded
""".replace("\\\n", ""))
