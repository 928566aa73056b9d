"""Files that change under a running agent: tokens, certificates and gossip keys, replaced as by a kubelet."""
import json
import os
import shutil
import signal
import time
from typing import Any

from certificates import Authority, Secure, ask
from harness import SECONDS, Node, becomes, discovery, folder, same
from processes import states, write
from support import random_key, until

OLD, NEW = random_key(32), random_key(16)


class Volume:
    """A mounted secret: each file is a link into `..data`, and an update swaps that one link."""

    def __init__(self, lab: Any, **files: str) -> None:
        self.path, self.version = folder(lab), 0
        self.update(**files)
        for name in files:
            os.symlink(f"..data/{name.replace('_', '.')}", f"{self.path}/{name.replace('_', '.')}")

    def update(self, **files: str) -> None:
        self.version += 1
        os.mkdir(f"{self.path}/..{self.version}")
        for name, text in files.items():
            with open(f"{self.path}/..{self.version}/{name.replace('_', '.')}", "w", encoding="ascii") as file:
                file.write(text)
        os.symlink(f"..{self.version}", self.path + "/..next")
        os.rename(self.path + "/..next", self.path + "/..data")
        shutil.rmtree(f"{self.path}/..{self.version - 1}", ignore_errors=True)


def settings_of(*keys: str) -> str:
    return json.dumps({"encrypt_key": keys[0], "decrypt_keys": keys[1:]})


def keyring_of(*keys: str) -> str:
    return json.dumps(keys)


def listed_keys(node: Node) -> dict[str, int]:
    keys: dict[str, int] = node.rpc().call("list-keys", has_answer=True)["Keys"]
    return keys


def warnings_of_reload(node: Node) -> str:
    return str(node.put("agent/reload").text)


def refusal_of_reload(node: Node) -> str:
    code, _, error = node.lab.command("ours", "reload", "-rpc-addr=" + node.rpc_text)
    same(code, 1)
    return str(error)


def not_applied(node: Node, query: str = "") -> list[str]:
    return [finding["who"] for finding in node.read("bruit/doctor" + query)["findings"] if finding["id"] == "reload"]


@discovery()
def test_tokens_change_beside_a_broken_file_and_the_doctor_knows_of_a_failed_reload(lab: Any) -> None:
    tokens, settings = Volume(lab, tokens="write old"), Volume(lab, key_json=settings_of(OLD))
    node = Node(lab, flags=[f"-http-token-file={tokens.path}/tokens", "-config-dir=" + settings.path])
    for token_text, text, wanted in (("write new", "{", ["everything except the HTTP tokens"]),
                                     ("", settings_of(OLD), ["everything except the gossip keys"]),
                                     ("write new", settings_of(OLD), [])):
        tokens.update(tokens=token_text)
        settings.update(key_json=text)
        lab.command("ours", "reload", "-rpc-addr=" + node.rpc_text)
        same([node.get("agent/self?token=" + token).status for token in ("old", "new")], [403, 200])
        same(not_applied(node, "?token=new"), wanted)
        same(lab.command("ours", "doctor", "-rpc-addr=" + node.rpc_text)[0], 2 if wanted else 0)


@discovery()
def test_the_doctor_knows_of_a_setting_that_needs_a_restart(lab: Any) -> None:
    settings = Volume(lab, rpc_json="{}")
    node = Node(lab, flags=["-config-dir=" + settings.path])
    for text, wanted in (('{"label": "new"}', ["settings that need a restart ('label')"]), ("{}", [])):
        settings.update(rpc_json=text)
        node.put("agent/reload")
        same(not_applied(node), wanted)


@discovery()
def test_changed_tokens_and_keys_are_noticed(lab: Any) -> None:
    tokens, keys = Volume(lab, tokens="write old"), Volume(lab, key_json=settings_of(OLD))
    node = Node(lab, flags=["-auto-reload-config", f"-http-token-file={tokens.path}/tokens",
                            "-config-dir=" + keys.path])
    tokens.update(tokens="write new")
    becomes(lambda: [node.get("agent/self?token=" + token).status for token in ("old", "new")], [403, 200])
    keys.update(key_json=settings_of(OLD, NEW))
    becomes(lambda: listed_keys(node), {OLD: 1, NEW: 1})


@discovery({"at_once": {"is_early": False}, "once_it_is_valid": {"is_early": True}})
def test_a_renewed_certificate_is_noticed(lab: Any, is_early: bool) -> None:
    secure = Secure(lab, flags=("-auto-reload-config",))

    def subject() -> Any:
        connection = secure.connect()
        lab.cleanup.callback(connection.close)
        return connection.sock.getpeercert()["subject"][0][0][1]     # type: ignore[attr-defined]
    renewed = secure.authority.issue("second", secure.host)
    if is_early:
        secure.authority.postdate(renewed[0], 5)
    for new, old in zip(renewed, (secure.certificate, secure.key), strict=True):
        shutil.copy(new, old)
    becomes(subject, "second")
    same(not_applied(secure.node), [])


@discovery({"settings": {"flag": "-config-file", "text_of": settings_of},
            "keyring": {"flag": "-keyring-file", "text_of": keyring_of}})
def test_the_key_changes_in_three_steps_and_not_in_one(lab: Any, flag: str, text_of: Any) -> None:
    volumes = [Volume(lab, key_json=text_of(OLD)) for _ in range(2)]
    first = Node(lab, flags=[f"{flag}={volumes[0].path}/key.json"])
    second = Node(lab, "beta", join=first, flags=[f"{flag}={volumes[1].path}/key.json"])
    lab.agree()
    volumes[0].update(key_json=text_of(NEW))
    assert "none of the present keys" in refusal_of_reload(first)
    volumes[0].update(key_json=text_of(OLD, "no key"))
    assert "gossip keys stay as they were" in refusal_of_reload(first)
    same((listed_keys(second), not_applied(first)), ({OLD: 2}, ["the gossip keys"]))
    for keys in ((OLD, NEW), (NEW, OLD), (NEW,)):
        for node, volume in zip((first, second), volumes, strict=True):
            volume.update(key_json=text_of(*keys))
            same(warnings_of_reload(node), "")
            same(max(listed_keys(node).values()), 2)    # both have read the question, and are understood
    same(listed_keys(first), {NEW: 2})


@discovery()
def test_a_reload_of_unchanged_files_keeps_what_bruit_keys_did(lab: Any) -> None:
    node = Node(lab, flags=["-encrypt=" + OLD])
    node.rpc().call("install-key", {"Key": NEW}, has_answer=True)
    same((warnings_of_reload(node), listed_keys(node)), ("", {OLD: 1, NEW: 1}))


@discovery()
def test_a_reload_that_would_ignore_the_key_applies_nothing(lab: Any) -> None:
    volume = Volume(lab, key_json=settings_of(OLD))
    node = Node(lab, flags=["-config-dir=" + volume.path])
    volume.update(key_json='{"service": {"name": "late"}}\n' + settings_of(OLD))
    assert "'encrypt_key' in line 2" in refusal_of_reload(node)
    same((listed_keys(node), node.instances("late")), ({OLD: 1}, []))


@discovery()
def test_a_reload_fails_for_a_secret_that_needs_a_restart(lab: Any) -> None:
    volume = Volume(lab, new_json="{}", tokens="write a-long-enough-secret\n", keyring=json.dumps([OLD]))
    node = Node(lab, flags=["-config-dir=" + volume.path])
    for key, value in {"rpc_auth": "secret", "token_file": volume.path + "/tokens", "http_writers": ["10.0.0.0/8"],
                       "keyring_file": volume.path + "/keyring"}.items():
        volume.update(new_json=json.dumps({key: value}), tokens="write a-long-enough-secret\n",
                      keyring=json.dumps([OLD]))
        assert f"'{key}' protects nothing yet" in refusal_of_reload(node)


@discovery()
def test_an_agent_with_a_wrong_key_joins_once_its_file_is_right(lab: Any) -> None:
    seed, volume = Node(lab, "seed", flags=["-encrypt=" + OLD]), Volume(lab, key_json=settings_of(NEW))
    node = Node(lab, flags=["-config-dir=" + volume.path, "-retry-join=" + seed.gossip_address, "-retry-interval=1s"])
    until(lambda: node.log_since(0, "refuses it"), SECONDS, "the refusal")
    volume.update(key_json=settings_of(OLD))
    same(warnings_of_reload(node), "")
    lab.agree()


@discovery()
def test_a_removed_file_is_a_change_and_tags_outlast_automatic_reloads(lab: Any) -> None:
    tokens = Volume(lab, tokens="write old")
    node = Node(lab, flags=["-auto-reload-config", f"-http-token-file={tokens.path}/tokens"])
    lab.command("ours", "tags", "-rpc-addr=" + node.rpc_text, "-set", "color=red")
    tokens.update()
    becomes(lambda: not_applied(node, "?token=old"), ["everything"])
    tokens.update(tokens="write new")
    becomes(lambda: node.get("agent/self?token=new").status, 200)
    assert "color=red" in lab.command("ours", "members", "-rpc-addr=" + node.rpc_text)[1]


@discovery()
def test_an_authority_in_a_folder_and_the_keyring_change_beside_a_broken_file(lab: Any) -> None:
    old, new, trusted = Authority(lab, "old"), Authority(lab, "new"), folder(lab)
    shutil.copy(old.certificate, trusted + "/ca.pem")
    settings, keys = Volume(lab, a_json="{}"), Volume(lab, keyring=keyring_of(OLD))
    secure = Secure(lab, flags=("-auto-reload-config", "-https-client-ca-file=" + trusted,
                                "-config-dir=" + settings.path, f"-keyring-file={keys.path}/keyring"))
    identities = [authority.issue("client") for authority in (old, new)]

    def is_admitted(identity: tuple[str, str]) -> bool:
        try:
            connection = secure.connect(identity)
            lab.cleanup.callback(connection.close)
            return bool(ask(connection, "GET", "/v1/agent/self").status == 200)
        except OSError:
            return False
    settings.update(a_json="{")
    keys.update(keyring=keyring_of(OLD, NEW))
    becomes(lambda: listed_keys(secure.node), {OLD: 1, NEW: 1})
    shutil.copy(new.certificate, trusted + "/ca.pem")
    becomes(lambda: [is_admitted(identity) for identity in identities], [False, True])


@discovery()
def test_files_that_keep_changing_put_no_reload_off(lab: Any) -> None:
    """The second file comes later, so that the two are polled at different times."""
    tokens, place = Volume(lab, tokens="write old"), folder(lab)
    write(place + "/a.json", "{}")
    node = Node(lab, flags=["-auto-reload-config", f"-http-token-file={tokens.path}/tokens", "-config-dir=" + place])
    time.sleep(0.4)
    write(place + "/b.json", "{}")
    node.put("agent/reload?token=old")

    def change_and_ask() -> Any:
        for name in "ab":
            os.utime(f"{place}/{name}.json")
        return node.get("agent/self?token=old").status
    tokens.update(tokens="write new")
    becomes(change_and_ask, 403)


@discovery()
def test_the_saves_of_the_agent_in_its_config_dir_start_no_reload(lab: Any) -> None:
    """A TTL is the clock: a reload would come within two seconds."""
    place = folder(lab)
    write(place + "/web.json", '{"service": {"name": "web", "port": 1}}')
    node = Node(lab, flags=["-auto-reload-config", "-config-dir=" + place, "-data-dir=" + place])
    node.register("web", Port=2, Check={"TTL": "3s", "Status": "passing"})
    becomes(lambda: states(node), {"ttl": "critical"})
    same(node.read("agent/service/web")["Port"], 2)
    write(place + "/api.hcl", 'service { name = "api" }')
    becomes(lambda: node.instances("api"), ["api"])
    os.remove(place + "/api.hcl")
    becomes(lambda: node.instances("api"), [])


@discovery()
def test_only_an_explicit_false_ends_automatic_reloads(lab: Any) -> None:
    place = folder(lab)
    write(place + "/a.json", '{"auto_reload_config": true, "service": {"name": "web"}}')
    node = Node(lab, flags=["-config-dir=" + place])
    os.remove(place + "/a.json")
    becomes(lambda: node.instances("web"), [])
    write(place + "/a.json", '{"auto_reload_config": false, "service": {"name": "web"}}')
    becomes(lambda: node.instances("web"), ["web"])
    becomes(lambda: bool(node.log_since(0, "auto_reload_config is off now")), True)


@discovery()
def test_two_agents_with_the_same_wrong_key_stay_unready_and_take_the_right_one(lab: Any) -> None:
    volume = Volume(lab, key_json=settings_of(OLD))
    seeds = [f"-retry-join={lab.block.address(i)}" for i in range(5)]
    nodes = [Node(lab, f"pod{i}", flags=["-data-dir=" + folder(lab), "-config-dir=" + volume.path, *seeds,
                                         "-retry-interval=1s"]) for i in range(5)]
    lab.agree()
    nodes[0].put("kv/color", "red")
    becomes(lambda: [node.get("kv/color").status for node in nodes], [200] * 5)
    # The key may come by gossip first, and a store that has never been complete would wait like an empty one.
    becomes(lambda: [node.rpc().call("readiness", has_answer=True)["CaughtUp"] for node in nodes], [True] * 5)
    volume.update(key_json=settings_of(NEW))
    for node in nodes[3:]:
        node.agent.stop(signal.SIGTERM)
    for node in nodes[3:]:
        node.start()
    becomes(lambda: [node.get("bruit/ready").json["Synced"] for node in nodes[3:]], [True] * 2)
    same([node.get("bruit/ready").status for node in nodes], [200] * 3 + [503] * 2)
    same("only after a restart" in refusal_of_reload(nodes[0]), True)
    volume.update(key_json=settings_of(OLD))
    same([warnings_of_reload(node) for node in nodes[3:]], [""] * 2)
    becomes(lambda: [node.get("bruit/ready").status for node in nodes], [200] * 5)


@discovery()
def test_two_empty_agents_with_the_same_wrong_key_take_the_right_one(lab: Any) -> None:
    seed, volume = Node(lab, "seed", flags=["-encrypt=" + OLD]), Volume(lab, key_json=settings_of(NEW))
    flags = ["-config-dir=" + volume.path, "-retry-join=" + seed.gossip_address, "-retry-interval=1s"]
    first = Node(lab, "first", flags=flags)
    nodes = [first, Node(lab, "second", flags=[*flags, "-retry-join=" + first.gossip_address])]
    becomes(lambda: [len(node.members()) for node in nodes], [2, 2])
    becomes(lambda: ["refuses it" in node.get("bruit/ready").json.get("Why", "") for node in nodes], [True] * 2)
    volume.update(key_json=settings_of(OLD))
    same([warnings_of_reload(node) for node in nodes], [""] * 2)
    becomes(lambda: [node.get("bruit/ready").status for node in nodes], [200] * 2)


@discovery()
def test_one_seed_that_refuses_does_not_let_the_key_change_in_one_step(lab: Any) -> None:
    volume = Volume(lab, key_json=settings_of(OLD))
    first = Node(lab, "first", config={"encrypt_key": OLD})
    foreign = Node(lab, "foreign", config={"encrypt_key": NEW})
    node = Node(lab, flags=["-config-dir=" + volume.path, "-retry-join=" + foreign.gossip_address,
                            "-retry-join=" + first.gossip_address])
    becomes(lambda: node.get("bruit/ready").status, 200)
    volume.update(key_json=settings_of(random_key(32)))
    same("only after a restart" in refusal_of_reload(node), True)


@discovery()
def test_an_agent_whose_peers_are_silent_keeps_its_key(lab: Any) -> None:
    volume = Volume(lab, key_json=settings_of(OLD))
    peer = Node(lab, "peer", config={"encrypt_key": OLD})
    node = Node(lab, flags=["-config-dir=" + volume.path], join=peer)
    lab.agree()
    peer.kill()
    becomes(lambda: sorted(member["Status"] for member in node.read("agent/members")), [1, 4])
    volume.update(key_json=settings_of(NEW))
    same("only after a restart" in refusal_of_reload(node), True)


@discovery(once=True)
def test_an_agent_that_requires_encryption_starts_only_with_a_key(lab: Any) -> None:
    volume = Volume(lab, key_json=json.dumps({"encrypt_key": OLD}))
    flags = ["-require-encryption", "-config-dir=" + volume.path]
    Node(lab, flags=flags)
    for text in ("{}", '{"encrypt_key": ""}'):
        volume.update(key_json=text)
        code, out, err = lab.command("ours", "agent", "-bind=" + lab.block.address(2), *flags)
        same((code, "No gossip key is set" in out + err), (1, True))
