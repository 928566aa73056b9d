"""What a restart keeps of the gossip keys, and which keys an agent refuses."""
from __future__ import annotations

import base64
import json
import signal
from pathlib import Path
from typing import Any

from harness import SECONDS, Node, becomes, discovery, folder, same, write_file
from programs import start
from rig.rpc import RpcError
from support import random_key, until
from trust import Pair, trusting_cluster

OLD, NEW, THIRD = random_key(32), random_key(16), random_key(24)
ROTATION = (("install-key", NEW), ("use-key", NEW), ("remove-key", OLD))


def change(node: Node, command: str, key: str) -> str:
    """Returns the error, or an empty text."""
    try:
        node.rpc().call(command, {"Key": key}, has_answer=True)
    except RpcError as error:
        return str(error)
    return ""


def listed(node: Node) -> Any:
    return node.rpc().call("list-keys", has_answer=True)["Keys"]


def restart(node: Node) -> None:
    node.stop(signal.SIGKILL)
    node.start()


def refusal(lab: Any, *words: str) -> str:
    code, out, error = lab.command("ours", *words, "-bind=" + lab.block.address(9), timeout=10)
    same(code, 1)
    return str(out + error)


@discovery()
def test_a_changed_keyring_outlasts_restarts_until_the_configuration_changes(lab: Any) -> None:
    data, settings = folder(lab), Path(write_file(lab, "key.json", {"encrypt_key": OLD}))
    flags = ["-data-dir=" + data, f"-config-file={settings}"]
    node = Node(lab, flags=flags)
    other = Node(lab, "beta", join=node, flags=["-data-dir=" + folder(lab), "-encrypt=" + OLD])
    lab.meet()
    assert base64.b64decode(OLD) not in Path(data, "key-in-use").read_bytes()
    same([change(other, *step) for step in ROTATION], ["", "", ""])
    for _ in range(2):
        restart(node)
        node.put("agent/reload")
        becomes(lambda: listed(node), {NEW: 2})
    same(Path(data, "key-in-use").stat().st_mode & 0o777, 0o600)

    other.kill()
    settings.write_text(json.dumps({"encrypt_key": THIRD, "decrypt_keys": [OLD, NEW]}))
    node.put("agent/reload")
    restart(node)
    same(listed(node), {THIRD: 1, NEW: 1})
    settings.write_text(json.dumps({"encrypt_key": OLD, "decrypt_keys": [THIRD]}))
    node.put("agent/reload", status=500).expect(500, "was removed from the cluster")
    node.kill()
    assert "was removed from the cluster" in refusal(lab, "agent", *flags)

    settings.write_text(json.dumps({"encrypt_key": THIRD}))
    node.start()
    same(change(node, "install-key", OLD), "")
    settings.write_text(json.dumps({"encrypt_key": OLD}))
    restart(node)
    same(listed(node), {OLD: 1})


@discovery()
def test_an_old_keyring_file_brings_no_removed_key_back(lab: Any) -> None:
    ring = write_file(lab, "keyring", [OLD])
    flags = ["-data-dir=" + folder(lab), "-keyring-file=" + ring]
    node = Node(lab, flags=flags)
    same([change(node, *step) for step in ROTATION], ["", "", ""])
    node.kill()
    Path(ring).write_text(json.dumps([OLD]))
    assert "was removed from the cluster" in refusal(lab, "agent", *flags)


@discovery({"lost_keyring": {"more": []}, "no_keyring": {"more": ["-disable-keyring-file"]}})
def test_consuls_agent_does_not_start_with_a_removed_key(lab: Any, more: list[str]) -> None:
    data, host = folder(lab), lab.block.address(0)
    words = ["consul", "agent", "-data-dir=" + data, "-client=" + host, *more]
    agent = start(lab, lab.binaries["ours"], *words, "-bind=" + host, "-encrypt=" + OLD)
    keyring = ("consul", "keyring", f"-http-addr={host}:8500")
    until(lambda: lab.command("ours", *keyring, "-list")[0] == 0, SECONDS, "the agent answers")
    same([lab.command("ours", *keyring, f"-{command[:-4]}={key}")[0] for command, key in ROTATION], [0, 0, 0])
    agent.kill()
    agent.wait()
    Path(data, "bruit/local.keyring").unlink(missing_ok=bool(more))
    assert base64.b64decode(NEW) not in Path(data, "bruit/key-in-use").read_bytes()
    assert "has run with a gossip key" in refusal(lab, *words)
    assert "was removed from the cluster" in refusal(lab, *words, "-encrypt=" + OLD)


@discovery()
def test_a_removal_that_cannot_be_kept_fails_until_the_configuration_agrees(lab: Any) -> None:
    settings = write_file(lab, "key.json", {"encrypt_key": OLD})
    node = Node(lab, flags=["-config-file=" + settings])
    same([change(node, *step) for step in ROTATION[:2]], ["", ""])
    removal = ("keys", "-rpc-addr=" + node.rpc_text, "-remove=" + OLD)
    for _ in range(2):
        code, said, _ = lab.command("ours", *removal)
        same((code, "a restart would bring a removed key back" in said, listed(node)), (1, True, {NEW: 1}))
    Path(settings).write_text(json.dumps({"encrypt_key": NEW}))
    node.put("agent/reload")
    same(lab.command("ours", *removal)[0], 0)


@discovery()
def test_a_directory_that_had_a_key_needs_one_until_its_record_is_deleted(lab: Any) -> None:
    data = folder(lab)
    record, flag = Path(data, "key-in-use"), "-data-dir=" + data
    node = Node(lab, flags=[flag, "-encrypt=" + OLD])
    record.rename(record.with_name("kept"))
    record.mkdir()
    same(change(node, "install-key", NEW), "1/1 nodes reported failure")
    record.rmdir()
    node.kill()
    whole = record.with_name("kept").read_bytes()
    for content in (whole[:-1], whole[:20] + bytes([whole[20] ^ 1]) + whole[21:]):
        record.write_bytes(content)
        assert "it is damaged" in refusal(lab, "agent", flag, "-encrypt=" + OLD)
    record.write_bytes(whole)
    for more in ([], ["-tls-mode=off"], ["-config-file=" + write_file(lab, "key.json", {"encrypt_key": ""})]):
        assert f"delete {record}" in refusal(lab, "agent", flag, *more)
    record.unlink()
    node.flags.remove("-encrypt=" + OLD)
    node.start()
    assert not record.exists()


@discovery()
def test_required_certificates_replace_the_key_and_no_lower_mode_does(lab: Any) -> None:
    [peer] = trusting_cluster(lab, Pair(lab), 1, encrypt_key=OLD, tls_mode="require")
    peer.write_settings(encrypt_key="")
    restart(peer)
    peer.write_settings(tls_mode="send")
    peer.says(1, "has run with a gossip key", "reload")
    same(peer.tls()["mode"], "require")
    peer.kill()
    said = refusal(lab, "agent", "-node=alpha", f"-config-file={peer.files}/settings.json")
    assert "has run with a gossip key" in said
    peer.write_settings(encrypt_key=OLD)
    peer.start()


@discovery()
def test_a_key_of_zeros_is_refused_by_every_way_in(lab: Any) -> None:
    zeros = base64.b64encode(bytes(32)).decode()
    for words in (["agent", "-encrypt=" + zeros], ["agent", "-keyring-file=" + write_file(lab, "ring", [OLD, zeros])],
                  ["agent", "-config-file=" + write_file(lab, "a.json", {"encrypt_key": OLD, "decrypt_keys": [zeros]})],
                  ["consul", "agent", "-data-dir=" + folder(lab), "-encrypt=" + zeros]):
        assert "key of zeros" in refusal(lab, *words)
    settings = write_file(lab, "key.json", {"encrypt_key": OLD})
    node = Node(lab, flags=["-config-file=" + settings])
    assert "key of zeros" in change(node, "install-key", zeros)
    Path(settings).write_text(json.dumps({"encrypt_key": zeros}))
    node.put("agent/reload", status=500).expect(500, "key of zeros")
    same((listed(node), lab.command("ours", "validate", settings)[0]), ({OLD: 1}, 1))
