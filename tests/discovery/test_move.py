"""The move from Consul: `preflight` before it, the takeover of data_dir, and what clients still ask for after it."""
import glob
import json
import os
from typing import Any

from harness import SECONDS, VECTORS, Node, discovery, same
from programs import missing, program
from stories import Site, real_consul
from support import until

SERVER = "agent -server -bootstrap -data-dir=data -pid-file=pid -hcl='performance { raft_multiplier = 1 }'"
API = "curl -s localhost:8500/v1"
PUT = "curl -sf -o /dev/null -X PUT localhost:8500/v1"

# Names, contents, modes and times of all that is Consul's.
FINGERPRINT = "find data -mindepth 1 -path data/bruit -prune -o -printf '%p %m %T@\\n' -type f -exec cksum {} + | sort"
VERDICT = ("bruit consul preflight %s > report; echo $?; "
           "grep -o '^BLOCKS *[a-z]*\\|^[A-Za-z]* needs\\|^move:\\|^not yet:' report")


def recorded_site(lab: Any) -> Site:
    return Site(lab, lab.binaries["ours"], os.path.join(VECTORS, "takeover"))


@discovery()
def test_each_kind_of_501_is_logged_once_and_listed_by_the_doctor(lab: Any) -> None:
    node = Node(lab)
    same(node.read("bruit/doctor")["findings"], [])
    for client in ("Patroni/3.0", "vault", "Patroni/3.0"):
        node.request("PUT", "session/create", "{}", {"User-Agent": client}).expect(501)
    node.request("PUT", "kv/a?cas=0", "b", {"User-Agent": "x" * 500}).expect(501)
    node.get("acl/info/secret-token").expect(501)
    code, report, _ = lab.command("ours", "doctor", "-rpc-addr=" + node.rpc_text)
    [finding] = node.read("bruit/doctor")["findings"]
    same((code, finding["id"], finding["warning"]), (0, "unsupported", True))
    for text in (report, finding["who"]):
        for words in ("locks (3 requests", "from Patroni/3.0 at 127.", " and vault at ", "check-and-set (1 request",
                      "acls (1 request"):
            assert words in text, (words, text)
    until(lambda: node.log_since(0, "has no ACLs"), SECONDS, "the last refusal in the log")
    lines = node.log_since(0, "Answered 501")
    assert len(lines) == 3 and "Patroni/3.0 at 127." in lines[0] and "secret-token" not in lines[2], lines


