"""Tokens with scopes, and changing tokens, over HTTP, RPC and the commands (docs/reference/tokens.md).

tests/agent/access/test_rules.c walks all routes and commands. Here the requests name real keys, topics and services.
"""
import hashlib
import json
import os
import re
import shutil
import subprocess
import threading
from typing import Any

from harness import SECONDS, Answer, Node, becomes, discovery, folder, same, write_file
from processes import Wrapped, command, refused, restart, run, write
from programs import python_with
from rig.rpc import Rpc, RpcError
from support import Failure, Skip, until

ADMIN = "write adm1n name=admin\n"
TEAM = "write te4m name=shop service:web key:app/web/ topic:orders.\nread te4m key:config/\n"


class Guarded(Node):
    """An agent with -token-file, whose helpers of the harness send the administrator's token."""

    def __init__(self, lab: Any, text: str = ADMIN + TEAM, flags: tuple[str, ...] = ()) -> None:
        self.file, self.admin = write_file(lab, "tokens", text), "adm1n"
        super().__init__(lab, flags=["-token-file=" + self.file, *flags])

    def send(self, method: str, path: str, body: Any = None, headers: dict[str, str] | None = None) -> Any:
        return super().send(method, path, body, {"X-Consul-Token": self.admin, **(headers or {})})

    def ask(self, token: str, method: str, path: str, body: Any = None) -> Answer:
        return self.request(method, path, body, {"X-Consul-Token": token})

    def change(self, text: str) -> None:
        write(self.file, text)
        self.put("agent/reload")

    def await_line(self, pattern: str) -> None:
        until(lambda: self.log_since(0, pattern), SECONDS, "the log has " + pattern)


def login(node: Node, token: str) -> Rpc:
    rpc = Rpc(node.rpc_address)
    node.lab.cleanup.callback(rpc.close)
    rpc.call("auth", {"AuthKey": token})
    return rpc


def error_of(rpc: Rpc, name: str, body: Any = None, has_answer: bool = False) -> str:
    try:
        rpc.call(name, body, has_answer)
    except RpcError as error:
        return str(error)
    return ""


def is_closed(rpc: Rpc) -> bool:
    """Skips what the streams of the connection have sent."""
    try:
        mark = rpc.send("stop", {"Stop": 0})
        while rpc.read().get("Seq") != mark:
            pass
    except ConnectionError:
        return True
    return False


def bruit(node: Node, *words: str, **variables: str) -> tuple[int, str]:
    """Runs a command. Its flags follow the words of its name, which are all in the first."""
    done = subprocess.run([node.program, *words[0].split(), "-rpc-addr=" + node.rpc_text, *words[1:]], text=True,
                          env={**os.environ, **variables}, capture_output=True, timeout=SECONDS, check=False)
    return done.returncode, done.stdout + done.stderr


def expect(result: tuple[int, str], code: int, words: str = "") -> None:
    if result[0] != code or words not in result[1]:
        raise Failure(f"got {result}, wanted code {code} and {words!r}")


@discovery()
def test_a_list_has_only_the_keys_of_its_token(lab: Any) -> None:
    node = Guarded(lab, ADMIN + "write one key:a/z,p/ key:a/b/c key:a/b/\nread two key:a/bb/\nread all key:a")
    for key in "a", "a/b/1", "a/b/c", "a/bb/1", "a/z,p/1":
        node.put(f"kv/{key}?flags=1", "x")
    node.put("catalog/register", {"Node": "db", "Address": "127.0.0.9"})
    for token, path, keys in (("all", "a/?keys&separator=/", ["a/b/", "a/bb/", "a/z,p/"]),
                              ("one", "a/?keys&separator=/", ["a/b/", "a/z,p/"]),
                              ("one", "?keys", ["a/b/1", "a/b/c", "a/z,p/1"]), ("two", "?keys", ["a/bb/1"])):
        same(json.loads(node.ask(token, "GET", "kv/" + path).text), keys)
    for path in "kv/a", "kv/a?raw", "kv/.?keys", "kv/.consul-flags/?recurse", "snapshot", "bruit/folder":
        node.ask("one", "GET", path).expect(403)
    for token, count in ("two", 1), ("adm1n", 5):
        done = subprocess.run([node.program, "consul", "kv", "export", "-http-addr=" + node.url, "-token=" + token],
                              text=True, capture_output=True, timeout=SECONDS, check=True)
        same((len(json.loads(done.stdout)), "within the scopes" in done.stderr), (count, token == "two"))

    one, two, whole = (node.send("GET", f"kv/a?keys&index={node.ask(token, 'GET', 'kv/a?keys').index}",
                                 headers={"X-Consul-Token": token}) for token in ("one", "two", "all"))
    node.get("status/leader")
    node.change(ADMIN + "write one key:a/b/\nread two key:a\nread all key:a/bb/")
    one.answer().expect(403)
    whole.answer().expect(403)
    node.put("kv/a/b/2", "x")
    node.put("kv/a/bb/2", "x")
    for answer in two.answer(), node.ask("all", "GET", "kv/a?keys"):    # the wider token has rendered it for both
        same(json.loads(answer.text), ["a/bb/1", "a/bb/2"])


@discovery()
def test_a_scope_covers_a_family_of_services(lab: Any) -> None:
    node = Guarded(lab, ADMIN + "write te4m service:shop-* service:pay-")
    for name, status in ("shop-cart", 200), ("shop", 403), ("pay-in", 403):
        node.ask("te4m", "PUT", "agent/service/register", {"Name": name}).expect(status)
        external = {"Node": "db", "Address": "127.0.0.9", "Service": {"Service": name}}
        node.ask("te4m", "PUT", "catalog/register", external).expect(status)


@discovery()
def test_the_log_warns_of_a_comma_after_a_scope_and_of_a_hash_in_clear(lab: Any) -> None:
    node = Guarded(lab, ADMIN + "write one name=shop key:shop/, key:a,b/")
    node.await_line("'key:shop/,' of the token 'shop' ends in a comma")
    node.change(ADMIN + "write sha256:c0ffee name=hashed")
    node.await_line("the token 'hashed' begins with sha256:")
    assert not node.log_since(0, "c0ffee|key:a,b")


@discovery()
def test_the_members_have_services_only_for_tokens_that_read_services(lab: Any) -> None:
    node = Guarded(lab, ADMIN + TEAM + "write keys key:*\nread scraper metrics\nread all")
    node.put("agent/service/register", {"Name": "payroll"})
    for token, count in ("te4m", 1), ("all", 1), ("keys", 0), ("scraper", 0):
        same(len(node.ask(token, "GET", "bruit/members").json["Members"][0]["Services"]), count)


@discovery()
def test_the_log_names_removed_unknown_and_guessable_tokens(lab: Any) -> None:
    node = Guarded(lab, ADMIN + TEAM + "write ${A} name=a\nread {{b}} name=b\nread <c> name=c\nread CHANGE_ME name=d")
    for name in "abcd":
        node.await_line(f"the token '{name}', which looks like a placeholder")
    expect(bruit(node, "doctor", "-rpc-auth=adm1n"), 0, "placeholder")
    node.change(ADMIN)
    node.await_line("The reload has removed the token 'shop'")
    assert "placeholder" not in bruit(node, "doctor", "-rpc-auth=adm1n")[1]
    expect(bruit(node, "members", "-rpc-auth=te4m"), 1)
    for _ in range(100):
        node.ask("te4m", "GET", "kv/a").expect(403)
    for protocol in "RPC", "HTTP":
        node.await_line(f"unknown token over {protocol} from 127")
    assert len(node.log_since(0, "unknown token")) < 60 and not node.log_since(0, "te4m|removed the token 'admin'")


@discovery(long=True)
def test_a_forgotten_reload_is_reported(lab: Any) -> None:
    node = Guarded(lab)
    assert "unapplied" not in bruit(node, "doctor", "-rpc-auth=adm1n", "-format=json")[1]
    write(node.file, ADMIN)
    until(lambda: node.log_since(0, "tokens has changed, and is not applied"), 60, "the warning")
    expect(bruit(node, "doctor", "-rpc-auth=adm1n", "-format=json"), 0, "unapplied")
    node.put("agent/reload")
    assert "unapplied" not in bruit(node, "doctor", "-rpc-auth=adm1n", "-format=json")[1]


def sha256(token: str) -> str:
    return hashlib.sha256(token.encode()).hexdigest()


@discovery()
def test_a_hash_admits_its_token_and_is_none_itself(lab: Any) -> None:
    tokens = ["x" * size for size in (1, 55, 56, 63, 64, 65, 119, 120, 255)]    # around the ends of SHA-256's blocks
    node = Guarded(lab, ADMIN + TEAM + "".join(f"read-hash {sha256(token)}\n" for token in ["", *tokens]))
    for token in tokens:
        node.ask(token, "GET", "kv/a").expect(404)
        node.ask(token, "PUT", "kv/a").expect(403)
        node.ask(sha256(token), "GET", "kv/a").expect(403)
    rpc = login(node, "te4m")
    for wrong in "", sha256("x"):
        same(error_of(rpc, "auth", {"AuthKey": wrong}), "Invalid authentication token")

    def hash_line(text: str, *words: str) -> str:
        return subprocess.run([node.program, "token", "hash", *words], input=text, text=True, capture_output=True,
                              timeout=SECONDS, check=False).stdout

    line = hash_line("te4m\r\n", "write", "key:app/")
    same(line, f"write-hash {sha256('te4m')} key:app/\n")
    for mistake in ("", "read"), (line, "read"), ("a\nb", "read"), ("a",), ("a", "write", ""), ("a", "read", "key:"):
        same(hash_line(*mistake), "")
    for _ in range(2):
        node.change(line + ADMIN)
        same(is_closed(rpc), False)
    expect(bruit(node, "members", "-token-file=" + write_file(lab, "hashes", line)), 1, "has only hashes")
    mixed = write_file(lab, "mixed", f"write-hash {sha256('adm1n')}\n" + TEAM)
    expect(bruit(node, "kv put", "-token-file=" + mixed, "app/a", "1"), 0)
    node.change(ADMIN)
    same(is_closed(rpc), True)


@discovery()
def test_a_team_has_its_keys_and_topics_over_http(lab: Any) -> None:
    node = Guarded(lab)
    for key in ("app/db/a", "app/web2", "config/a"):
        node.put("kv/" + key, "theirs")
    for method, path in (("PUT", "kv/app/web/a?flags=7"), ("GET", "kv/app/web/?recurse"), ("GET", "kv/config/a"),
                         ("GET", "bruit/key/?key=app/web/a"), ("GET", "bruit/keys?prefix=config/"),
                         ("PUT", "bruit/topic/orders.new"), ("PUT", "bruit/topic/?name=orders.new"),
                         ("GET", "bruit/topics?prefix=orders."), ("DELETE", "kv/app/web/?recurse")):
        node.ask("te4m", method, path, "x" if method == "PUT" else None).expect(200)
    for method, path, scope in (
            ("PUT", "kv/config/a", "write key:config/a"), ("GET", "kv/app/db/a", "read key:app/db/a"),
            ("GET", "kv/app/d?keys", "read key:app/d"), ("DELETE", "kv/app/web?recurse", "write key:app/web"),
            ("DELETE", "kv/?recurse", "write key:*"), ("GET", "bruit/keys", "read key:*"),
            ("GET", "bruit/key/app/db/a?key=app/web/a", "read key:app/db/a"),
            ("GET", "bruit/keys?prefix=app/&prefix=app/web/", "read key:app/"),
            ("PUT", "bruit/topic/other?name=orders.new", "write topic:other"),
            ("GET", "bruit/topic/?name=orders.", "read topic:*")):
        node.ask("te4m", method, path).expect(403, f"the token 'shop' lacks the scope '{scope}'")
    node.ask("te4m", "PUT", "kv/app/web/../db/a", "ours").expect(200)    # a key is no path
    same([node.get(f"kv/{key}?raw").text for key in ("app/db/a", "app/web2", "config/a")], ["theirs"] * 3)
    node.await_line("Refused PUT /v1/kv/.* the token 'shop' lacks the scope 'write key:config/a'")
    node.await_line("Deleting all keys under 'app/web/', by the token 'shop' from 127")


@discovery()
def test_a_team_has_its_keys_and_topics_over_rpc(lab: Any) -> None:
    node = Guarded(lab)
    team = "-token-file=" + write_file(lab, "token", "te4m\r\n")
    for words in (("wait", "-synced"), ("members",), ("kv put", "app/web/a", "1"), ("kv get", "app/web/a"),
                  ("kv list", "app/web/"), ("kv delete", "app/web/a"), ("topic publish", "orders.new", node.file),
                  ("service list",)):
        expect(bruit(node, words[0], team, *words[1:]), 0)
    for words, lack in ((("kv put", "config/a", "1"), "'write key:config/a'"),
                        (("kv watch", "app/"), "'read key:app/'"),
                        (("kv put", "-owner=alpha", "app/web/a", "1"), "an owner needs"),
                        (("topic subscribe", "orders"), "'read topic:orders'"), (("keys", "-list"), "without scopes"),
                        (("wait", "-converged"), "without scopes"), (("leave",), "without scopes")):
        expect(bruit(node, words[0], team, *words[1:]), 1, lack)
    expect(bruit(node, "members", "-rpc-auth="), 1, "Authentication required")
    node.await_line("Refused kv-put from 127.* 'write key:config/a'")


@discovery()
def test_a_team_cannot_reach_another_service_by_its_id(lab: Any) -> None:
    node = Guarded(lab, flags=("-enable-script-checks",))
    node.register("db", ID="one", Check={"CheckID": "db-ttl", "TTL": "1h"})
    node.put("agent/check/register", {"Name": "disk", "TTL": "1h"})
    before = node.read("agent/services"), node.read("agent/checks")
    rpc, ttl, theirs = login(node, "te4m"), {"TTL": "1h"}, "'write service:db'"
    for key, definition, lack in (
            ("service", {"Name": "db"}, theirs), ("service", {"Name": "web", "ID": "one"}, theirs),
            ("service", {"Name": "web", "Check": {"CheckID": "db-ttl", **ttl}}, theirs),
            ("service", {"Name": "web", "Check": {"CheckID": "disk", **ttl}}, "of the node"),
            ("service", {"Name": "web", "Check": {"Args": ["true"], "Interval": "1s"}}, "a script"),
            ("service", {"Name": "web", "PidFile": "/run/web.pid"}, "a pid_file"),
            ("check", {"Name": "new", "ServiceID": "one", **ttl}, theirs),
            ("check", {"Name": "new", **ttl}, "of the node")):
        node.ask("te4m", "PUT", f"agent/{key}/register", definition).expect(403, lack)
        for name in ("service-register", "service-wrap"):
            assert lack in error_of(rpc, name, {"Definitions": json.dumps({key: definition}), "Token": "1"})
    for path in ("service/deregister/one", "service/maintenance/one?enable=true", "check/deregister/db-ttl",
                 "check/pass/db-ttl", "check/warn/db-ttl", "check/fail/db-ttl", "check/update/db-ttl"):
        node.ask("te4m", "PUT", "agent/" + path, {"Status": "passing"}).expect(403, theirs)
    for path in ("check/pass/disk", "check/deregister/disk", "service/maintenance/?enable=true"):
        node.ask("te4m", "PUT", "agent/" + path).expect(403, "of the node")
    for name, body in (("service-deregister", {"ID": "one"}), ("service-unwrap", {"ID": "one"}),
                       ("maintenance", {"ID": "one", "Enable": True}),
                       ("check-update", {"ID": "db-ttl", "Status": "passing"})):
        assert theirs in error_of(rpc, name, body)
    same((node.read("agent/services"), node.read("agent/checks")), before)
    node.ask("te4m", "PUT", "agent/check/pass/service:web").expect(404)    # on which clients register again
    node.ask("te4m", "PUT", "agent/service/register", {"Name": "web", "ID": "two", "Check": ttl}).expect(200)
    for path in ("check/pass/service:two", "service/maintenance/two?enable=true", "service/deregister/two"):
        node.ask("te4m", "PUT", "agent/" + path).expect(200)


CONSUL_CLIENT = """
import consul, sys
c = consul.Consul(host=sys.argv[1], token="te4m")
assert c.agent.service.register("web", port=7001, check={"ttl": "30m", "status": "passing"}, token="te4m")
assert c.health.service("web", passing=True)[1][0]["Service"]["Port"] == 7001
assert c.kv.put("app/web/colour", "red") and c.kv.get("app/web/", recurse=True)[1][0]["Value"] == b"red"
for call in (lambda: c.kv.put("app/db/colour", "red"), lambda: c.kv.delete("app", recurse=True),
             lambda: c.agent.service.register("db", token="te4m"), lambda: c.event.fire("deploy")):
    try:
        raise SystemExit("admitted: %s" % call())
    except consul.ACLPermissionDenied as error:
        assert "the token 'shop'" in str(error)
"""


@discovery(long=True)
def test_a_team_uses_consuls_client(lab: Any) -> None:
    node = Guarded(lab)
    same(run("env", "no_proxy=*", python_with("consul"), "-c", CONSUL_CLIENT, node.http_address[0])[0], 0)


@discovery()
def test_a_reload_ends_only_what_a_token_may_no_longer_do(lab: Any) -> None:
    node = Guarded(lab, ADMIN + TEAM + "write g0ne\n")
    idle, kept, narrowed = login(node, "g0ne"), login(node, "te4m"), login(node, "te4m")
    kept.call("kv-watch", {"Prefix": "app/web/"})
    narrowed.call("kv-watch", {"Prefix": "config/"})
    index = node.get("kv/?keys").index
    queries = [node.send("GET", f"kv/{key}?index={index}", headers={"X-Consul-Token": "te4m"})
               for key in ("app/web/a", "config/a")]
    node.get("status/leader")
    node.change("write te4m name=shop key:app/web/\n" + ADMIN)
    queries[1].answer().expect(403, "'read key:config/a'")
    same([is_closed(idle), is_closed(narrowed), is_closed(kept), queries[0].is_answered()], [True, True, False, False])
    assert "'write topic:orders.new'" in error_of(kept, "topic-publish", {"Topic": "orders.new"})
    node.await_line("Closed client .*: the token of line 4 was removed")
    write(node.file, "write n3w\n")
    expect(bruit(node, "reload", "-rpc-auth=adm1n"), 0, "reloaded")    # it hears of the end of its own token
    same([node.ask(token, "GET", "agent/self").status for token in ("adm1n", "n3w")], [403, 200])


@discovery({"both_for_a_while": {"overlaps": True}, "at_once": {"overlaps": False}})
def test_a_wrapped_service_stays_in_while_its_token_changes(lab: Any, overlaps: bool) -> None:
    node, token = Guarded(lab), write_file(lab, "token", "te4m")
    web = Wrapped(lab, node, "-drain=0s", prefix=("env", "BRUIT_TOKEN_FILE=" + token))
    web.await_log("is registered")
    with open(f"/proc/{web.pid}/environ", encoding="utf-8", errors="replace") as file:
        assert not re.search("BRUIT_TOKEN_FILE|te4m", file.read())
    health = node.watch("health/service/web")
    if overlaps:
        node.change(ADMIN + TEAM + TEAM.replace("te4m", "n3w"))
    write(token, "n3w")
    node.change(ADMIN + TEAM.replace("te4m", "n3w"))
    until(lambda: web.read("log").count("is registered") == 2, SECONDS, "the wrapper is back")
    same((health.is_answered(0.1), node.instances("web?passing")), (False, ["web"]))
    web.stop()
    same(node.instances("web"), [])


@discovery(long=True)
def test_a_wrapper_follows_a_token_that_changes_with_a_restart(lab: Any) -> None:
    node, token = Guarded(lab, flags=("-data-dir=" + folder(lab),)), write_file(lab, "token", "te4m")
    web = Wrapped(lab, node, "-drain=0s", "-token-file=" + token)
    web.await_log("is registered")
    write(token, "n3w")
    write(node.file, ADMIN + TEAM.replace("te4m", "n3w"))
    restart(node)
    until(lambda: web.read("log").count("is registered") == 2, SECONDS, "the wrapper is back")
    same(node.instances("web?passing"), ["web"])


@discovery(long=True)
def test_a_wrapper_without_a_valid_token_loses_its_service_until_it_has_one(lab: Any) -> None:
    node, token = Guarded(lab), write_file(lab, "token", "te4m")
    refused([*command(node, "run"), "-token-file=" + token, "-name=db", "--", "true"], "'write service:db'")
    web = Wrapped(lab, node, "-drain=0s", "-token-file=" + token)
    for text in (ADMIN, ADMIN + "write te4m service:api"):
        becomes(lambda: node.instances("web?passing"), ["web"])
        node.change(text)
        becomes(lambda: node.instances("web?passing"), [])
        node.change(ADMIN + TEAM)
    becomes(lambda: node.instances("web?passing"), ["web"])
    assert web.wrapper.poll() is None


@discovery(long=True)
def test_no_request_fails_while_all_tokens_change(lab: Any) -> None:
    node = Guarded(lab, ADMIN + "write t0 key:app/")
    token, failures, done = write_file(lab, "token", "t0"), list[str](), threading.Event()
    turn = threading.Lock()    # an operator removes a token only when its clients have moved

    def load() -> None:
        while not done.is_set():
            with turn:
                code, text = bruit(node, "kv put", "-token-file=" + token, "app/a", "1")
            failures.extend([text] * (code != 0))
            done.wait(0.001)

    client = threading.Thread(target=load)
    client.start()
    try:
        for number in range(1, 30):
            node.change(f"{ADMIN}write t{number - 1} key:app/\nwrite t{number} key:app/")
            with turn:
                write(token, f"t{number}")
            node.change(f"{ADMIN}write t{number} key:app/")
    finally:
        done.set()
        client.join()
    same((failures, node.get("kv/app/a?raw").text), ([], "1"))


@discovery()
def test_a_new_rpc_auth_leaves_a_wrapper_its_own_service_and_nothing_else(lab: Any) -> None:
    path = write_file(lab, "agent.json", {"rpc_auth": "0ld"})
    node = Guarded(lab, flags=("-config-file=" + path,))
    web = Wrapped(lab, node, "-rpc-auth=0ld", "-drain=10ms")
    web.await_log("is registered")

    def wrapping(name: str) -> dict[str, str]:
        return {"Definitions": json.dumps({"service": {"name": name}}), "Token": "ab"}

    def refusal(rpc: Rpc, name: str, body: Any) -> str:
        mark = rpc.send(name, body)
        while (header := rpc.read()).get("Seq") != mark:    # records of the stream come in between
            pass
        return str(header["Error"])

    plain, watching = login(node, "0ld"), login(node, "0ld")
    for rpc, name in (plain, "plain"), (watching, "watching"):
        rpc.call("service-wrap", wrapping(name))
    same(refusal(watching, "stream", {"Type": "user"}), "")
    for secret in "n3w", "n3wer":
        write(path, json.dumps({"rpc_auth": secret}))
        same(lab.command("ours", "reload", f"-pid={node.process.pid}")[0], 0)
    assert is_closed(watching)
    for name, body in ("members", None), ("kv-get", {"Key": "a"}), ("service-deregister", {"ID": "web"}):
        assert "rpc_auth has changed" in refusal(plain, name, body)
    assert refusal(plain, "service-unwrap", {"ID": "watching", "Token": "ab"})
    same(refusal(plain, "service-process", {"Runs": False}), "")
    same(refusal(plain, "service-unwrap", {"ID": "plain", "Token": "ab"}), "")
    assert "rpc_auth has changed" in refusal(plain, "service-wrap", wrapping("plain"))
    same(node.instances("web?passing"), ["web"])
    web.wrapper.terminate()
    same((web.wrapper.wait(SECONDS), node.instances("web")), (7, []))


@discovery({"token_file": {"has_rpc_auth": False}, "rpc_auth": {"has_rpc_auth": True}})
def test_the_units_reload_applies_tokens_that_were_all_replaced(lab: Any, has_rpc_auth: bool) -> None:
    tokens = write_file(lab, "tokens", "write st0len")

    def settings(secret: str) -> str:
        return json.dumps({"rpc_auth": secret, "http_token_file": tokens} if has_rpc_auth else {"token_file": tokens})

    path = write_file(lab, "agent.json", settings("st0len-rpc"))
    node = Node(lab, flags=["-config-file=" + path])
    secret = "st0len-rpc" if has_rpc_auth else "st0len"
    thief = login(node, secret)
    write(tokens, "write n3w")
    write(path, settings("n3w-rpc"))
    same(lab.command("ours", "reload", f"-pid={node.process.pid}"), (0, "Configuration reloaded\n", ""))
    same([node.get("agent/self?token=" + token).status for token in ("st0len", "n3w")], [403, 200])
    assert is_closed(thief)
    expect(bruit(node, "members", "-rpc-auth=" + secret), 1, "Invalid authentication token")
    if has_rpc_auth:    # a reload never opens the RPC
        write(path, json.dumps({"http_token_file": tokens}))
        expect(bruit(node, "reload", "-rpc-auth=n3w-rpc"), 0, "only after a restart")
        expect(bruit(node, "members", "-rpc-auth="), 1, "Authentication required")


@discovery()
def test_rpc_asks_for_no_token_beside_an_http_token_file(lab: Any) -> None:
    node = Node(lab, flags=["-http-token-file=" + write_file(lab, "tokens", ADMIN + TEAM)])
    for token, code in (("", 0), ("not-yet-known", 0), ("te4m", 1)):
        expect(bruit(node, "kv put", "-rpc-auth=" + token, "a", "1"), code)
    node.get("kv/a").expect(403)
    assert node.log_since(0, "an RPC client without a token may do everything")


@discovery()
def test_an_http_token_without_scopes_does_not_open_the_rpc(lab: Any) -> None:
    tokens = write_file(lab, "tokens", ADMIN + TEAM + "read re4der\n")
    node = Node(lab, flags=["-rpc-auth=rpc", "-http-token-file=" + tokens])
    for token, code in (("rpc", 0), ("te4m", 0), ("adm1n", 1), ("re4der", 1)):
        expect(bruit(node, "members", "-rpc-auth=" + token), code)


@discovery()
def test_the_log_names_who_did_what_and_no_token(lab: Any) -> None:
    key = "MDEyMzQ1Njc4OWFiY2RlZg=="
    node = Guarded(lab, flags=("-encrypt=" + key, "-log-level=info"))
    rpc = login(node, "adm1n")
    for name in ("kv-put", "kv-delete"):
        for number in range(3):
            rpc.call(name, {"Key": str(number)}, has_answer=True)
    rpc.call("force-leave", {"Node": "web3"})
    rpc.close()
    node.put("operator/keyring", {"Key": key})
    for line in ("Deleted 3 keys over one connection, by", "The removal of web3 is ordered by",
                 "The primary key change is ordered by"):
        node.await_line(line + " the token 'admin' from 127")
    same(node.log_since(0, "adm1n|te4m|Accepted client"), [])


def with_own_etc(lab: Any) -> tuple[tuple[str, ...], str]:
    """The words that give a command an /etc of its own, and the path of its /etc/bruit/tokens."""
    etc = folder(lab)
    os.mkdir(etc + "/bruit")
    prefix = ("unshare", "-rm", "sh", "-c", 'mount --bind "$0" /etc && exec "$@"', etc)
    if shutil.which("unshare") is None or run(*prefix, "true")[0] != 0:
        raise Skip("no mount namespaces")
    return prefix, etc + "/bruit/tokens"


@discovery()
def test_commands_find_the_local_token(lab: Any) -> None:
    prefix, local = with_own_etc(lab)
    node, unguarded = Guarded(lab), Node(lab, "beta", flags=["-http-token-file=" + write_file(lab, "t", "read r")])
    consul_put = (*prefix, node.program, "consul", "kv", "put", "-http-addr=" + node.url, "a", "2")

    def put(agent: Node) -> tuple[int, str]:
        return run(*prefix, agent.program, "kv", "put", "-rpc-addr=" + agent.rpc_text, "a", "1")

    expect(put(node), 1, "Authentication required")
    write(local, TEAM + "write not-loaded-yet\n" + ADMIN)
    expect(put(node), 0)
    expect(run(*consul_put), 0)
    write(local, "read r")
    expect(put(unguarded), 0)    # it wants no token, so it gets none that would limit the command
    expect(put(node), 1, "none of those in /etc/bruit/tokens")
    write(local, ADMIN + "write te4m keys:app/")
    expect(put(unguarded), 0)
    for result in put(node), run(*consul_put):
        expect(result, 1, "cannot use /etc/bruit/tokens: line 2 must be")


@discovery()
def test_a_user_who_may_not_read_the_local_token_is_told_what_to_do(lab: Any) -> None:
    prefix, local = with_own_etc(lab)
    node = Guarded(lab)
    as_user = (*prefix, "sh", "-c", 'exec setpriv --bounding-set=-all --inh-caps=-all "$0" "$@" >&2', node.program)
    expect(run(*as_user, "members", "-rpc-addr=" + node.rpc_text), 1, "Authentication required\n")
    write(local, ADMIN)
    os.chmod(local, 0)
    for words in "members", "doctor", "kv list", "keys -list", "wait -members=1":
        expect(run(*as_user, *words.split(), "-rpc-addr=" + node.rpc_text), 1, "use sudo, or -token-file")


@discovery()
def test_the_local_token_goes_to_no_other_port(lab: Any) -> None:
    """There may be a tunnel to another host. This agent knows the token, so a command that sent it would succeed."""
    prefix, local = with_own_etc(lab)
    write(local, ADMIN)
    address = lab.block.address(0)
    agent = lab.agent("ours", rpc_address=(address, 17373),
                      flags=["-token-file=" + local, f"-http-addr={address}:18500"])
    put = (*prefix, agent.program, "kv", "put", "-rpc-addr=" + agent.rpc_text)
    expect(run(*put, "a", "1"), 1, "Authentication required")
    expect(run(*put, "-token-file=/etc/bruit/tokens", "a", "1"), 0)
    expect(run(*prefix, agent.program, "consul", "kv", "put", f"-http-addr={address}:18500", "a", "1"), 1, "403")


@discovery()
def test_a_stray_word_is_no_token(lab: Any) -> None:
    node = Guarded(lab, "write adm1n\n")
    write(node.file, "write adm1n\nnew\n")
    expect(bruit(node, "reload", "-rpc-auth=adm1n"), 1, "line 2 has a single word")
    node.ask("new", "GET", "agent/self").expect(403)
    older = Node(lab, "beta", flags=["-http-token-file=" + node.file])
    older.get("agent/self?token=new").expect(200)


@discovery()
def test_a_command_reads_its_token_from_a_pipe_or_says_what_is_wrong(lab: Any) -> None:
    node = Guarded(lab)
    script = 'echo adm1n | "$0" wait -synced -token-file=/dev/stdin -rpc-addr="$1"'    # three connections
    expect(run("sh", "-c", script, node.program, node.rpc_text), 0)
    expect(bruit(node, "members", BRUIT_TOKEN_FILE=node.file + "s"), 1, "$BRUIT_TOKEN_FILE")
    expect(bruit(node, "members", "-rpc-auth=adm1n", BRUIT_TOKEN_FILE=node.file + "s"), 0)
    expect(bruit(node, "members", BRUIT_TOKEN_FILE=node.file, SERF_RPC_AUTH="wrong"), 0)


@discovery()
def test_an_agent_has_one_token_file(lab: Any) -> None:
    tokens = write_file(lab, "tokens", ADMIN)
    for other, code in ((tokens, 0), (write_file(lab, "tokens", TEAM), 1)):
        settings = {"http_addr": ":8500", "token_file": tokens, "http_token_file": other}
        same(lab.command("ours", "validate", write_file(lab, "agent.json", settings))[0], code)


@discovery()
def test_consul_agent_takes_a_token_file(lab: Any) -> None:
    for text, code in ((TEAM, 0), ("write te4m key:app/*", 1)):
        settings = {"data_dir": folder(lab), "token_file": write_file(lab, "tokens", text)}
        same(lab.command("ours", "consul", "validate", write_file(lab, "consul.json", settings))[0], code)
