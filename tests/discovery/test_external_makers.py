"""Which tokens with scopes may move and remove an external node (docs/reference/tokens.md)."""
import os
from typing import Any

from harness import discovery, folder, same
from test_external import RDS, RECORDS
from test_tokens import ADMIN, Guarded, bruit, expect

TOKENS = ADMIN + """write web service:web
write db service:db
write team service:web service:shop-* key:a/
read team service:db
write wider service:web service:sh*
write narrower service:web service:shop-cart
write all service:*
"""
MOVED = {"Address": "10.6.6.6"}


def ask(node: Guarded, token: str, verb: str, status: int, **fields: Any) -> None:
    node.ask(token, "PUT", "catalog/" + verb, {**RDS, **fields}).expect(status)


def is_refused(node: Guarded, token: str) -> None:
    for fields in MOVED, {"NodeMeta": {"a": "b"}}, {"Check": {"Name": "down"}}, {"TaggedAddresses": {"a": "b"}}:
        ask(node, token, "register", 403, **fields)
    ask(node, token, "deregister", 403)


@discovery()
def test_a_node_belongs_to_the_scopes_of_its_maker(lab: Any) -> None:
    node = Guarded(lab, TOKENS)
    for maker, service, heir, strangers in (("adm1n", None, "all", ["web", "team"]), ("adm1n", "web", "web", []),
                                            ("team", None, "wider", ["web", "narrower"]), ("web", None, "team", []),
                                            ("team", "shop-cart", "narrower", ["web"])):
        ask(node, maker, "register", 200, Service=service and {"Service": service})
        ask(node, "db", "register", 200, Service={"Service": "db"})
        ask(node, "adm1n", "register", 200)
        ask(node, "db", "deregister", 200, CheckID="bruit:maker")
        ask(node, "db", "register", 400, Check={"Name": "bruit:maker", "ServiceID": "db"})
        for stranger in "db", *strangers:
            is_refused(node, stranger)
        for token, fields in (maker, MOVED), (heir, {}):
            ask(node, token, "register", 200, **fields)
        same(node.read("health/node/rds"), [])
        ask(node, heir, "deregister", 200)
        same(bruit(node, "kv list", "-rpc-auth=adm1n", RECORDS)[1].count("rds"), 0)


@discovery()
def test_a_stranger_adds_a_service_without_repeating_all_fields_of_the_node(lab: Any) -> None:
    node = Guarded(lab, TOKENS)
    fields = {"ID": "0" * 8 + "-0000" * 3 + "-" + "1" * 12, "NodeMeta": {"a": "b", "d": "e"},
              "TaggedAddresses": {"wan": "c"}}
    ask(node, "web", "register", 200, **fields)

    def shown() -> Any:
        found = node.read("catalog/node/rds")
        return [found["Node"][field] for field in ("Node", "ID", "Meta", "TaggedAddresses")], list(found["Services"])

    before = shown()[0]
    empty = {"ID": "", "NodeMeta": None, "TaggedAddresses": {}}
    for some in {}, empty, {"Node": "RDS"}, {"NodeMeta": {"d": "e"}}, *({name: fields[name]} for name in fields):
        ask(node, "db", "register", 200, Service={"Service": "db"}, **some)
        same(shown(), (before, ["db"]))
    for other in {"ID": fields["ID"].replace("1", "2")}, {"NodeMeta": {"a": "e"}}, {"TaggedAddresses": {"wan": "e"}}:
        ask(node, "db", "register", 403, **other)
    for malformed in {"NodeMeta": "x"}, {"TaggedAddresses": [1]}:
        ask(node, "db", "register", 400, **malformed)
    ask(node, "web", "register", 200)
    assert "a" not in (shown()[0][2] or {}), "its maker still replaces the whole node"


@discovery()
def test_a_backup_has_the_maker_and_a_node_without_one_needs_each_service(lab: Any) -> None:
    node, backup = Guarded(lab, TOKENS), os.path.join(folder(lab), "backup")
    ask(node, "web", "register", 200)
    expect(bruit(node, "backup", "-rpc-auth=adm1n", backup), 0)
    ask(node, "web", "deregister", 200)
    expect(bruit(node, "restore", "-rpc-auth=adm1n", backup), 0)
    is_refused(node, "db")
    expect(bruit(node, "kv delete", "-rpc-auth=adm1n", RECORDS + "rds//bruit:maker"), 0)
    ask(node, "db", "register", 200, Service={"Service": "db"}, Address="10.9.0.8")
    is_refused(node, "web")
    ask(node, "db", "deregister", 200)
