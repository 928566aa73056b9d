"""Only a client that may write an external service sees the credentials of its checks (docs/reference/tokens.md)."""
import base64
import json
import os
import subprocess
from typing import Any
from urllib.parse import quote

from harness import SECONDS, Node, becomes, discovery, folder, same
from test_external import RDS, RECORDS
from test_tokens import ADMIN, Guarded, bruit, login

TOKENS = ADMIN + """read look
write db service:db
write prefix service:web service:d*
write all service:*
write web service:web service:DB key:*
read web service:db
"""
WHOLE = {"HTTP": "https://me:tulip@localhost/up?key=tulip", "Header": {"X-Key": ["tulip"]}, "Method": "POST",
         "Body": "tulip", "Interval": "5s"}
HIDDEN = {"HTTP": "https://localhost/up", "Method": "POST", "Interval": "5s", "CredentialsHidden": True}
PLAIN = {"HTTP": "https://localhost/up", "Header": {}, "Body": ""}
CHECKS = [{"Name": "sql", "ServiceID": "db", "Status": "passing", "Definition": WHOLE},
          {"Name": "plain", "ServiceID": "db", "Status": "passing", "Definition": PLAIN},
          {"Name": "host", "Status": "passing", "Definition": WHOLE}]
DATABASE = {**RDS, "Service": {"Service": "db"}, "Checks": CHECKS}
RECORD = RECORDS + "rds/db/sql"


def definitions(answer: Any) -> dict[str, Any]:
    rows = answer["Nodes"] if isinstance(answer, dict) else answer
    return {check["Name"]: check["Definition"] for row in rows for check in row.get("Checks", [row])
            if check["Node"] == "rds"}


def consul(node: Node, token: str, *words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([node.program, "consul", *words], capture_output=True, text=True, timeout=SECONDS,
                          env={"CONSUL_HTTP_ADDR": node.url, "CONSUL_HTTP_TOKEN": token}, check=False)


@discovery()
def test_each_view_shows_credentials_only_to_writers_of_the_service(lab: Any) -> None:
    node = Guarded(lab, TOKENS)
    node.put("catalog/register", DATABASE)
    stored = definitions(node.read("health/node/rds"))
    same(stored["sql"], WHOLE)
    for path in ("health/service/db", "health/service/DB?pretty", "health/checks/db", "health/node/rds",
                 "health/state/any", "query/db/execute", "health/service/db?filter=Service.ID==db"):
        for token, of_service, of_node in (("adm1n", WHOLE, WHOLE), ("look", HIDDEN, HIDDEN), ("db", WHOLE, HIDDEN),
                                           ("web", HIDDEN, HIDDEN), ("prefix", WHOLE, HIDDEN), ("all", WHOLE, WHOLE)):
            wanted = {"sql": of_service, "plain": stored["plain"], **({} if "checks" in path else {"host": of_node})}
            same((path, token, definitions(node.ask(token, "GET", path).json)), (path, token, wanted))
    for path in "catalog/service/db", "catalog/node/rds", "catalog/nodes", "bruit/external":
        assert "tulip" not in node.ask("look", "GET", path).expect(200).text
    node.ask("look", "GET", "health/node/rds?filter=" + quote('Definition.Body == "tulip"')).expect(500, "not valid")


@discovery()
def test_waiting_readers_and_large_services_share_no_credentials(lab: Any) -> None:
    node = Guarded(lab, TOKENS)
    waiting = {"adm1n": node.watch("health/service/db")}
    index = waiting["adm1n"].index

    def wait(token: str) -> Any:
        return node.send("GET", f"health/service/db?index={index}", None, {"X-Consul-Token": token})

    waiting |= {token: wait(token) for token in ("look", "db", "web", "prefix")}
    node.change(TOKENS.replace("service:d*", "service:x*"))
    waiting.pop("prefix").answer().expect(503, "ask again")
    node.put("catalog/register", DATABASE)
    same({token: "tulip" in pending.answer().expect(200).text for token, pending in waiting.items()},
         {"adm1n": True, "look": False, "db": True, "web": False})
    for number in range(256):   # so many instances keep their rendered text
        node.put("catalog/register", {**RDS, "Service": {"Service": "db", "ID": str(number)}})
    answers = [node.ask(token, "GET", "health/service/db") for token in ("adm1n", "db", "look", "all")]
    same([answer.text.count("me:tulip") for answer in answers], [258, 1, 0, 258])


@discovery()
def test_raw_reads_hide_credentials_and_copies_keep_them_or_fail(lab: Any) -> None:
    node = Guarded(lab, TOKENS)
    node.put("catalog/register", DATABASE)
    for token, sees in ("look", False), ("adm1n", True):
        rpc = login(node, token)
        values = [rpc.call("kv-get", {"Key": RECORD.encode(), "All": True}, True),
                  rpc.call("kv-list", {"Prefix": b"", "Values": True}, True)]
        rpc.call("kv-watch", {"Prefix": RECORD.encode(), "Cursor": values[0]["Entries"][0]["Index"] - 1})
        for path in "bruit/key/" + RECORD, "bruit/keys?values=true&prefix=" + RECORD:
            values += decoded(node.ask(token, "GET", path).expect(200).json)
        same([("tulip" in str(value), "/up" in str(value)) for value in values], [(sees, True)] * 4)
        node.put("catalog/register", {**DATABASE, "Checks": [{**CHECKS[0], "Output": token}]})
        while token not in str(record := rpc.read()):
            pass
        same("tulip" in str(record), sees)

        path = os.path.join(folder(lab), "backup")
        code, output = bruit(node, "backup", "-rpc-auth=" + token, path)
        same((code == 0, os.path.exists(path), "write token" in output), (sees, sees, not sees))
        same(consul(node, token, "snapshot", "save", path + ".snap").returncode == 0, sees)
    rows = node.ask("look", "GET", f"bruit/folder?prefix={RECORDS}rds/db/").json["Entries"]
    same({row.get("Preview") for row in rows}, {""})

    for token in "look", "db":
        done = consul(node, token, "catalog", "export")
        same((done.returncode, done.stdout, "may write" in done.stderr), (1, "", True))
    same(json.loads(consul(node, "all", "catalog", "export").stdout)[0]["Checks"][0]["Definition"], WHOLE)
    node.put("catalog/register", {**RDS, "Check": {"Name": "a", "Definition": HIDDEN}}, 400).expect(400, "credentials")


def decoded(answer: Any) -> list[Any]:
    return [base64.b64decode(entry["Value_base64"]) if "Value_base64" in entry else entry["Value"]
            for entry in answer["Entries"]]


@discovery()
def test_an_address_that_may_not_write_sees_no_credentials(lab: Any) -> None:
    writer = Node(lab)
    reader = Node(lab, "beta", join=writer, flags=["-http-writer=10.0.0.0/8"])
    writer.put("catalog/register", DATABASE)
    becomes(lambda: definitions(reader.read("health/checks/db")).get("sql"), HIDDEN)
    same(definitions(writer.read("health/checks/db"))["sql"], WHOLE)
    assert "tulip" not in str(decoded(reader.read("bruit/key/" + RECORD)))
    same(consul(reader, "", "snapshot", "save", folder(lab) + "/snap").returncode, 1)
