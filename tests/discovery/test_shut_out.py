"""An agent that is expired or revoked says so, and a backup keeps a revoked host out."""
from __future__ import annotations

import json
import shutil
from pathlib import Path
from typing import Any

from harness import SECONDS, Node, becomes, discovery, folder, same
from support import until
from test_endings import DAY, dated, metric
from trust import Pair, Peer, await_cluster, trusting_cluster

SAMPLE = Path(__file__).resolve().parents[1] / "release" / "formats" / "backup-2"
FORMAT_AT = 16


def expect_doubt(peer: Peer, cause: str) -> None:
    """The agent has the key `held` and the service `own`, and no others."""
    peer.get("bruit/ready").expect(503, cause)
    same(peer.read("status/leader"), "")
    for path in "kv/none", "kv/none/?recurse", "kv/none/?keys", "health/service/web", "catalog/service/web":
        peer.get(path).expect(500, cause)
    peer.request("DELETE", "kv/none").expect(503, cause)
    for command, words in (("kv get", ["none"]), ("kv list", ["none/"]), ("kv delete", ["none"]),
                           ("service show", ["web"]), ("wait", ["-synced", "-timeout=200ms"])):
        code, text = peer.run(command, *words)
        assert code != 0 and cause in text, text
    same((peer.get("kv/held?raw").text, peer.read("kv/?keys"), peer.instances("own")), ("v", ["held"], ["own"]))
    peer.says(0, "held", "kv list")
    peer.says(0, "is shut out", "backup", peer.files + "/backup")


def hold_something(peer: Peer) -> None:
    peer.put("kv/held", "v")
    peer.register("own")
    peer.get("kv/none").expect(404)     # the agent must not go on answering from its cache


@discovery()
def test_a_revoked_agent_is_unready_and_refuses_writes_until_the_undo(lab: Any) -> None:
    root = Pair(lab)
    alpha, beta, gamma = peers = trusting_cluster(lab, root, 3)
    hold_something(gamma)
    alpha.revoke(root, "-cert=" + gamma.own.certificate, "gamma")
    becomes(lambda: metric(gamma, 'bruit_tls_shut_out{reason="revoked"}'), 1)
    expect_doubt(gamma, "has been revoked")
    for path, body in (("kv/held", "new"), ("bruit/topic/t", "m"), ("bruit/event/e", ""), ("event/fire/e", ""),
                       ("agent/service/register", {"Name": "new"})):
        answer = gamma.request("PUT", path, body)
        assert answer.status >= 500 and "has been revoked" in answer.text, (path, answer.status, answer.text)
    gamma.says(1, "has been revoked", "kv put", "held", "new")
    assert "tls-shut-out" in gamma.findings()

    becomes(beta.alive, ["alpha", "beta"])
    for peer in peers:
        story = peer.says(0, "Cause: it has been revoked", "why", "gamma")
        assert "says gamma" not in story, story

    alpha.revoke(root, "-undo", "gamma")
    await_cluster(peers)
    gamma.put("kv/held", "new")
    gamma.get("kv/none").expect(404)
    story = beta.says(0, "gamma has been revoked, so this agent lists it as left", "why", "gamma")
    assert "Cause:" not in story, story


@discovery()
def test_an_expired_agent_is_unready_and_still_writes_until_it_is_renewed(lab: Any) -> None:
    root = Pair(lab)
    [alpha] = trusting_cluster(lab, root, 1)
    hold_something(alpha)
    alpha.show(dated(root, root.issue("alpha"), -DAY, 3))
    alpha.reload()
    becomes(lambda: metric(alpha, 'bruit_tls_shut_out{reason="expired"}'), 1)
    expect_doubt(alpha, "has expired")
    alpha.put("kv/held", "new")
    alpha.show(root.issue("alpha"))
    alpha.reload()
    alpha.get("bruit/ready").expect(200)
    alpha.get("kv/none").expect(404)


@discovery()
def test_a_restore_after_the_loss_of_all_disks_keeps_the_revoked_host_out(lab: Any) -> None:
    root, file = Pair(lab), folder(lab) + "/backup"
    [alpha] = trusting_cluster(lab, root, 1)
    thief = root.issue("thief")
    alpha.put("kv/colour", "green")
    alpha.says(0, "Saved 1 key", "backup", file)
    same(Path(file).read_bytes()[FORMAT_AT], 1)
    alpha.revoke(root, "-cert=" + thief.certificate, "thief")
    alpha.revoke(root, "-cert=" + root.issue("beta").certificate, "beta")
    alpha.revoke(root, "-undo", "beta")
    alpha.says(0, "Saved 1 key", "backup", "-keys-only", file)
    same(Path(file).read_bytes()[FORMAT_AT], 1)
    alpha.says(0, "3 revocation records", "backup", file)
    same(Path(file).read_bytes()[FORMAT_AT], 2)
    alpha.kill()

    lone = Peer(lab, "thief", [root], thief)
    lone.says(1, "revokes the asked agent itself", "restore", file)
    lone.kill()
    alpha, beta = trusting_cluster(lab, root, 2)
    alpha.says(0, "to restore: 3 of 3", "restore", "-dry-run", file)
    alpha.says(0, "revocations are left out", "restore", "-prefix=col", file)
    same(alpha.tls()["notes"], "0")
    for _ in range(2):
        alpha.says(0, "restored: 3 of 3", "restore", file)
    becomes(lambda: beta.tls()["notes"], "3")
    same(alpha.log_since(0, "EventMemberLeave.* beta"), [])
    stolen = Peer(lab, "thief", [root], thief, beta)
    until(lambda: "has been revoked" in stolen.get("bruit/ready").text, SECONDS, "the refusal")
    assert stolen.run("kv get", "colour")[0] != 0


@discovery()
def test_the_stored_backup_of_format_2_restores_and_says_what_it_leaves_out(lab: Any) -> None:
    def restore(node: Node) -> dict[str, Any]:
        code, out, _ = lab.command("ours", "restore", "-format=json", "-rpc-addr=" + node.rpc_text,
                                   str(SAMPLE / "backup"))
        same((code, node.get("kv/colour?raw").text), (0, "green"))
        result: dict[str, Any] = json.loads(out)
        return result
    files, other = shutil.copytree(SAMPLE, folder(lab) + "/sample"), Pair(lab)
    node = Node(lab, "stored-a", config={
        "tls_ca_file": files + "/ca.pem", "tls_cert_file": files + "/stored-a.pem",
        "tls_key_file": files + "/stored-a-key.pem", "tls_name": "{name}.bruit.internal"})
    same(restore(node)["revocations"], 1)
    assert "stolen" in lab.command("ours", "revoke", "-list", "-rpc-addr=" + node.rpc_text)[1]
    for node in Node(lab, "plain"), Peer(lab, "alpha", [other], other.issue("alpha")):
        plan = lab.command("ours", "restore", "-dry-run", "-rpc-addr=" + node.rpc_text, str(SAMPLE / "backup"))[1]
        assert "to restore: 0 of 1" in plan, plan
        same(restore(node)["revocations_left_out"], 1)
