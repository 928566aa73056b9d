"""`bruit token add`, `remove`, `list` and `sign` among real agents (docs/reference/tokens.md)."""
import json
import os
import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from hashlib import sha256
from typing import Any

from harness import SECONDS, becomes, discovery, folder, same, write_file
from processes import Wrapped
from programs import start
from rig.rpc import Rpc
from support import until
from test_tokens import error_of, is_closed, login
from trust import NAMES, Pair, Peer, replace, text_of, trusting_cluster

FILE = "write adm1n name=admin\nwrite f1le name=legacy key:shop/\n"


class Host(Peer):
    """An agent with certificates and a token file. Its helpers send the administrator's token."""

    def __init__(self, lab: Any, name: str, root: Pair, seed: Peer | None = None, **settings: Any) -> None:
        self.root = root
        super().__init__(lab, name, [root], root.issue(name), seed, token_file=write_file(lab, "tokens", FILE),
                         **settings)
        self.says(0, "", "wait", "-synced")

    def send(self, method: str, path: str, body: Any = None, headers: dict[str, str] | None = None) -> Any:
        return super().send(method, path, body, {"X-Consul-Token": "adm1n", **(headers or {})})

    def run(self, command: str, *words: str) -> tuple[int, str]:
        return super().run(command, "-rpc-auth=adm1n", *words)

    def token(self, verb: str, *words: str, signer: Pair | None = None) -> dict[str, Any]:
        code, text = self.run("token " + verb, "-format=json", "-signer=" + (signer or self.root).certificate, *words)
        result: dict[str, Any] = json.loads(text)
        same(code, 1 if "error" in result else 0 if result["complete"] else 2)
        return result

    def add(self, name: str = "shop") -> str:
        result = self.token("add", name, "write", "key:shop/", "read", "key:config/")
        assert result.get("complete"), result
        return str(result["token"])

    def listed(self) -> dict[str, dict[str, str]]:
        return {row["id"]: row for row in json.loads(self.says(0, "", "token list", "-format=json"))["tokens"]}

    def writes(self, *tokens: str, key: str = "shop/a") -> list[int]:
        return [self.request("PUT", "kv/" + key, "1", {"X-Consul-Token": token}).status for token in tokens]


def cluster(lab: Any, count: int, **settings: Any) -> list[Host]:
    first = Host(lab, NAMES[0], Pair(lab), **settings)
    return [first, *(Host(lab, name, first.root, first, **settings) for name in NAMES[1:count])]


def id_of(token: str) -> str:
    return sha256(token.encode()).hexdigest()[:16]


@discovery()
def test_a_removal_ends_streams_and_reaches_files_and_a_host_that_was_down(lab: Any) -> None:
    alpha, beta, gamma = cluster(lab, 3)
    shop = alpha.add()
    same(gamma.writes(shop, "f1le") + gamma.writes(shop, key="config/a"), [200, 200, 403])
    rpc = login(beta, shop)
    index = beta.get("kv/shop/none").index
    waiting = beta.send("GET", f"kv/shop/none?index={index}", None, {"X-Consul-Token": shop})
    gamma.kill()
    becomes(lambda: "failed" in alpha.run("members")[1], True)
    for name in "shop", "legacy":
        result = alpha.token("remove", name)
        same((result["complete"], result["down"]), (True, ["gamma"]))
    same((is_closed(rpc), waiting.connection.getresponse().status), (True, 403))
    beta.reload()
    same(beta.writes(shop, "f1le"), [403, 403])
    gamma.start()
    becomes(lambda: gamma.writes(shop, "f1le"), [403, 403])
    kept = alpha.add()
    for host in alpha, beta, gamma:
        host.kill()
    beta.start()
    same([beta.request("GET", "agent/members", None, {"X-Consul-Token": token}).status
          for token in (shop, "f1le", kept)], [403, 403, 200])


@discovery()
def test_a_restore_brings_tokens_and_removals_and_undoes_none(lab: Any) -> None:
    alpha, = cluster(lab, 1)
    old, new = folder(lab) + "/old", folder(lab) + "/new"
    shop, kept = alpha.add(), alpha.add("kept")
    alpha.says(0, "their removals: 2", "backup", old)
    alpha.token("remove", "shop")
    alpha.says(0, "", "backup", new)
    beta = Host(lab, "beta", alpha.root)
    for flag in "-dry-run", "-keys-only":
        beta.says(0, "", "restore", flag, old)
    same(beta.writes(kept), [403])
    for path in new, old:
        beta.says(0, "signed tokens restored: 2 of 2", "restore", path)
    for host in beta, Host(lab, "gamma", alpha.root, beta):
        same(host.writes(shop, kept), [403, 200])


@discovery()
def test_a_change_of_a_token_under_load_fails_no_request(lab: Any) -> None:
    hosts = alpha, beta = cluster(lab, 2)
    tokens, is_over = [alpha.add()], threading.Event()
    used: dict[str, list[str]] = {host.name: [] for host in hosts}

    def load(host: Host, rpc: Rpc) -> None:
        while not is_over.is_set():
            token = tokens[-1]
            same((host.writes(token), error_of(rpc, "members", None, True)), ([200], ""))
            used[host.name].append(token)

    bystander = alpha.add("other")
    with ThreadPoolExecutor() as pool:
        clients = [pool.submit(load, host, login(host, bystander)) for host in hosts]
        try:
            for _ in range(3):
                tokens.append(alpha.add())
                until(lambda: all(each.count(tokens[-1]) > 10 for each in used.values()), SECONDS, "all have moved")
                assert "2 tokens are named shop" in beta.token("remove", "shop")["error"]
                same(beta.token("remove", id_of(tokens[-2]))["complete"], True)
        finally:
            is_over.set()
            for client in clients:
                client.result()
    same(alpha.writes(*tokens), [403, 403, 403, 200])
    unused = alpha.add()
    same(["last_used" in beta.listed()[id_of(token)] for token in (tokens[-1], unused)], [True, False])


@discovery()
def test_mistakes_and_other_signers_change_nothing(lab: Any) -> None:
    alpha, = cluster(lab, 1)
    path, middle = folder(lab) + "/shop.token", Pair(lab, alpha.root)
    for signer in alpha.own, Pair(lab), middle, Pair(lab, middle, "URI:urn:bruit:admin"):
        assert "neither an authority" in alpha.token("add", "-out=" + path, "a", "write", signer=signer)["error"]
        assert "neither an authority" in alpha.token("remove", "legacy", signer=signer)["error"]
    for scope in "", "#key:a", "\u00a0", "key:", "name=b", "keys:a", "key:" + "a" * 5000:
        assert "error" in alpha.token("add", "a", "write", scope), scope
    for words in ("write", "key:a"), ("a #", "write"), ("", "write"), ("a", "write", "read", "key:a"), \
            ("a", "read", "write", "key:a"):
        assert "error" in alpha.token("add", *words), words
    assert "argument 3 is no scope" in alpha.token("add", "a", "write", "keys:a")["error"]
    assert "lock you out" in alpha.token("remove", "admin")["error"]
    assert "f1le" not in alpha.token("remove", "f1le")["error"]
    same({row["state"] for row in alpha.listed().values()}, {"file"})
    administrator = Pair(lab, alpha.root, "URI:urn:bruit:admin")
    assert "token" not in alpha.token("add", "-out=" + path, "a", "write", signer=administrator)
    assert "exists" in alpha.token("add", "-out=" + path, "a", "write")["error"]
    same((os.stat(path).st_mode & 0o777, alpha.writes(text_of(path).strip())), (0o600, [200]))


@discovery()
def test_signed_tokens_count_only_where_an_agent_asks_for_one(lab: Any) -> None:
    root = Pair(lab)
    alpha, = trusting_cluster(lab, root, 1)
    token = alpha.says(0, "asks for no token", "token add", "-signer=" + root.certificate, "a", "read", "metrics")[:40]
    alpha.put("kv/a", "1")
    same(error_of(login(alpha, token), "stats", None, True), "")
    beta = Host(lab, "beta", root, alpha, rpc_auth="serf")
    assert "Permission denied" in error_of(login(beta, token), "stats")
    rpc = login(beta, "serf")
    web = Wrapped(lab, beta, "-rpc-auth=serf", "-drain=10ms")
    web.await_log("is registered")
    serf = "sha256:" + sha256(b"serf").hexdigest()
    assert "lock you out" in beta.token("remove", "-rpc-auth=serf", serf)["error"]
    beta.token("remove", serf)
    same(is_closed(rpc), True)
    web.await_log("token")


@discovery()
def test_beside_http_token_file_the_rpc_takes_only_signed_tokens_with_scopes(lab: Any) -> None:
    alpha, = cluster(lab, 1)
    beta = Peer(lab, "beta", [alpha.root], alpha.root.issue("beta"), alpha, rpc_auth="serf",
                http_token_file=write_file(lab, "tokens", FILE))
    becomes(lambda: "beta" in alpha.run("members")[1], True)
    rpc, unscoped = login(beta, alpha.add()), alpha.token("add", "all", "write")["token"]
    assert "Invalid" in error_of(rpc, "auth", {"AuthKey": unscoped})
    own = alpha.root.issue("gamma")
    gamma = lab.agent("ours", name="gamma", flags=[
        "-rpc-auth=serf", "-tls-name=" + beta.settings["tls_name"], "-tls-ca-file=" + alpha.root.certificate,
        "-tls-cert-file=" + own.certificate, "-tls-key-file=" + own.key, "-join=" + alpha.gossip_address])
    address = "-rpc-addr={}:{}".format(*gamma.rpc_address)
    becomes(lambda: lab.command("ours", "members", address, "-rpc-auth=" + unscoped)[0], 0)


@discovery()
def test_a_removal_may_come_between_the_head_and_the_body_of_a_request(lab: Any) -> None:
    alpha, = cluster(lab, 1)
    token = alpha.token("add", "web", "write", "service:web")["token"]
    apart = Host(lab, "beta", alpha.root)
    apart.token("remove", "sha256:" + sha256(token.encode()).hexdigest())
    record, = login(apart, "adm1n").call("token-records", None, True)["Records"]
    rpc, body = login(alpha, "adm1n"), b'{"Name": "web"}'
    request = alpha.send("PUT", "agent/service/register", None,
                         {"X-Consul-Token": token, "Content-Length": str(len(body))}).connection
    becomes(lambda: "last_used" in alpha.listed()[id_of(token)], True)
    alpha.process.send_signal(signal.SIGSTOP)       # so that one turn of the agent's loop reads both
    os.waitpid(alpha.process.pid, os.WUNTRACED)
    rpc.send("token-give", {"Records": len(record).to_bytes(4, "big") + record})
    request.send(body)
    alpha.process.send_signal(signal.SIGCONT)
    assert request.getresponse().status in (200, 403)
    same(alpha.request("PUT", "agent/service/register", body, {"X-Consul-Token": token}).status, 403)


@discovery(long=True)
def test_doctor_holds_a_change_of_the_ca_back_until_all_is_signed(lab: Any) -> None:
    hosts = alpha, beta = cluster(lab, 2)
    old, new, shop = alpha.root, Pair(lab, days=60), alpha.add()
    for host in hosts:
        host.trust(old, new)
        host.reload()
    assert 'do not go on yet; the tokens need "bruit token sign"' in alpha.run("doctor")[1]
    result = alpha.token("sign", Pair(lab).certificate, signer=new)
    same((result["signed"], result["left_out"], result["complete"]), (0, 1, False))
    same(alpha.token("sign", old.certificate, signer=new)["complete"], True)
    becomes(lambda: "0 from no. 2: go on" in alpha.run("doctor")[1], True)
    beta.token("remove", "legacy")      # a second administrator, who still signs with the old CA
    for host in hosts:
        host.show(new.issue(host.name))
        host.reload()
    assert "bruit token sign" in alpha.run("doctor")[1]
    same(alpha.token("sign", old.certificate, signer=new)["signed"], 2)
    becomes(lambda: "2 from no. 2: go on" in alpha.run("doctor")[1], True)
    late = beta.add("late")
    beta.token("remove", "sha256:" + "0" * 64)
    for host in hosts:
        host.trust(new)
        host.reload()
    for host in beta, Host(lab, "gamma", new, alpha):
        same(host.writes(shop, "f1le", late), [200, 403, 403])
    assert "a dropped CA has removed" in alpha.run("doctor")[1]
    same(alpha.token("sign", old.certificate, signer=new)["complete"], True)
    same(beta.writes(late), [200])
    assert "a dropped CA" not in alpha.run("doctor")[1]


@discovery(long=True)
def test_a_removal_by_name_tells_of_a_token_that_got_the_name_meanwhile(lab: Any) -> None:
    alpha, beta = cluster(lab, 2)
    first, other = alpha.add(), Pair(lab)
    alpha.trust(alpha.root, other)
    alpha.reload()
    with ThreadPoolExecutor() as pool:      # the removal waits until beta trusts its signer
        removal = pool.submit(alpha.says, 2, "added meanwhile", "token remove", "-signer=" + other.certificate, "shop")
        alpha.logs("removed the token 'shop'")
        second = beta.token("add", "-timeout=500ms", "shop", "write")["token"]     # the two differ until then
        beta.trust(alpha.root, other)
        beta.reload()
        removal.result()
    becomes(lambda: beta.writes(first, second), [403, 200])


@discovery()
def test_the_list_has_the_signer(lab: Any) -> None:
    alpha, = cluster(lab, 1)
    tokens = alpha.add(), alpha.token("add", "b", "read", signer=Pair(lab, alpha.root, "URI:urn:bruit:admin"))["token"]
    by_ca, by_administrator, of_file = (alpha.listed()[id_of(token)] for token in (*tokens, "f1le"))
    same((by_ca["signer_id"], by_administrator["authority"]), (by_ca["authority"],) * 2)
    assert by_administrator["signer_id"] != by_ca["signer_id"]
    assert by_ca["signer"] and "signer" not in of_file
    alpha.says(0, by_administrator["signer_id"], "token list", "-detailed")
    same(alpha.says(0, "", "token list").split()[:6], ["Name", "ID", "State", "Last", "used", "Rights"])


@discovery()
def test_sign_names_what_it_signs(lab: Any) -> None:
    alpha, = cluster(lab, 1)
    old, new = alpha.root, Pair(lab, days=60)
    alpha.add()
    alpha.trust(old, new)
    alpha.reload()
    alpha.token("sign", old.certificate, signer=new)
    alpha.add("intruder")
    for flags, is_new in (["-dry-run"], True), ([], True), ([], False):
        named = alpha.token("sign", *flags, old.certificate, signer=new)["tokens"]
        same({row["name"]: row["new"] for row in named}, {"shop": False, "intruder": is_new})
    code, out, error = lab.command("ours", "token", "sign", "-rpc-addr=" + alpha.rpc_text, "-rpc-auth=adm1n",
                                   "-signer=" + new.certificate, old.certificate)
    same((code, "intruder" in out, "intruder" in error), (0, False, True))


@discovery()
def test_list_and_remove_know_of_a_use_at_another_member(lab: Any) -> None:
    alpha, beta, gamma = cluster(lab, 3)
    many = [f"many-{number}" for number in range(150)]      # three questions
    for host in alpha, beta:
        with open(host.settings["token_file"], "a", encoding="utf-8") as file:
            file.writelines(f"write {token} key:shop/\n" for token in many)
        host.reload()
    shop, streaming, unused = alpha.add(), alpha.add("streaming"), alpha.add("unused")
    same(beta.writes(shop, *many), [200] * 151)
    rpc = login(gamma, streaming)
    listed = alpha.listed()
    same([listed[id_of(token)].get("last_member") for token in (streaming, unused, shop, *many)],
         ["gamma", None] + ["beta"] * 151)
    rpc.close()
    alpha.says(0, "s ago, at beta", "token remove", "-signer=" + alpha.root.certificate, "shop")
    gamma.pause()
    same(json.loads(alpha.says(0, "", "token list", "-format=json"))["uses_unknown"], ["gamma"])
    gamma.resume()


@discovery()
def test_a_given_secret_is_added_once_and_never_after_its_removal(lab: Any) -> None:
    alpha, = cluster(lab, 1)
    secret = "a-secret-from-a-vault"
    given = "-secret-file=" + write_file(lab, "secret", secret + "\n")
    results = [alpha.token("add", given, "shop", "write", "key:shop/") for _ in range(2)]
    same([(each["added"], each["complete"], "token" in each) for each in results],
         [(True, True, False), (False, True, False)])
    for words in ("shop", "write"), ("shop", "write", "key:z/"), ("other", "write", "key:shop/"):
        assert "never changes" in alpha.token("add", given, *words)["error"]
    for text in "", "${TOKEN}", "one\ntwo", "write abc key:a/":
        assert "error" in alpha.token("add", "-secret-file=" + write_file(lab, "wrong", text), "a", "write"), text
    for text in "12345", "\ufefffifteen-letters  \r\n":
        weak = "-secret-file=" + write_file(lab, "weak", text)
        assert "fewer than 16" in alpha.token("add", weak, "a", "write")["error"]
    assert alpha.token("add", "-secret-file=" + write_file(lab, "enough", "sixteen-letters!"), "b", "read")["added"]
    same(alpha.writes(secret) + alpha.writes(secret, key="z/a"), [200, 403])
    alpha.token("remove", "shop")
    assert "removed for good" in alpha.token("add", given, "shop", "write", "key:shop/")["error"]
    same(alpha.writes(secret), [403])


@discovery()
def test_a_new_host_says_try_again_until_it_has_the_tokens(lab: Any) -> None:
    alpha, = cluster(lab, 1)
    token = alpha.token("add", "web", "write", "service:web", "key:shop/")["token"]
    flag = "-token-file=" + write_file(lab, "web.token", token)
    alpha.pause()
    beta = Peer(lab, "beta", [alpha.root], alpha.root.issue("beta"), alpha, token_file=write_file(lab, "tokens", FILE))

    def statuses() -> list[int]:
        return [beta.request("GET", "agent/members", None, {"X-Consul-Token": each}).status
                for each in (token, "wrong", "", "f1le")]

    same(statuses(), [503, 503, 403, 200])
    code, _, error = lab.command("ours", "consul", "members", f"-http-addr={beta.address}:8500", flag)
    assert code == 1 and "try again" in error, error
    rpc = Rpc(beta.rpc_address)
    assert "try again" in error_of(rpc, "auth", {"AuthKey": token})
    same(error_of(rpc, "members"), "Authentication required")
    assert "try again" in error_of(rpc, "auth", {"AuthKey": "other"})
    same(error_of(rpc, "auth", {"AuthKey": "adm1n"}), "")
    both = "-token-file=" + write_file(lab, "both", "write unknown\nwrite adm1n\n")
    beta.says(0, "beta", "members", both)
    same(lab.command("ours", "consul", "members", f"-http-addr={beta.address}:8500", both)[0], 0)
    beta.says(1, "Not within", "wait", flag, "-synced", "-timeout=100ms")
    address = "-rpc-addr=" + beta.rpc_text
    wait = start(lab, beta.program, "wait", address, flag, "-synced")
    log = folder(lab) + "/log"
    with open(log, "w", encoding="utf-8") as file:
        run = start(lab, beta.program, "service", "run", address, flag, "-name=web", "--", "true", stderr=file)
    becomes(lambda: "waits until" in text_of(log), True)
    alpha.resume()
    same((wait.wait(SECONDS), run.wait(SECONDS), statuses()), (0, 0, [200, 403, 403, 200]))


@discovery()
def test_streams_outlive_a_change_of_their_token(lab: Any) -> None:
    alpha, = cluster(lab, 1)
    path, files = write_file(lab, "own.token", alpha.token("add", "old", "write")["token"]), folder(lab)
    alpha.says(0, "", "topic publish", "t", write_file(lab, "message", "earlier"))
    streams = {}
    for words in ("kv", "watch"), ("topic", "subscribe"), ("monitor",):
        with open(f"{files}/{words[0]}", "w", encoding="utf-8") as file:
            streams[words[0]] = start(lab, alpha.program, *words, "-rpc-addr=" + alpha.rpc_text, "-token-file=" + path,
                                      stdout=file, stderr=file)
    becomes(lambda: alpha.writes("adm1n") and "shop/a" in text_of(files + "/kv") and
            "agent" in text_of(files + "/monitor"), True)
    fresh = alpha.token("add", "fresh", "write")["token"]
    alpha.token("remove", "old")
    alpha.writes("adm1n", key="between")
    alpha.says(0, "", "topic publish", "t", write_file(lab, "message", "between"))
    replace(path, fresh)
    becomes(lambda: ["between" in text_of(f"{files}/{name}") for name in ("kv", "topic")], [True, True])
    same([word in text_of(files + "/topic") + text_of(files + "/kv") for word in ("earlier", "gap")], [False, False])
    becomes(lambda: "the token has changed" in text_of(files + "/monitor"), True)
    alpha.token("remove", "fresh")
    for name, stream in streams.items():
        same((stream.wait(SECONDS), "no longer takes this command's token" in text_of(f"{files}/{name}")), (1, True))
