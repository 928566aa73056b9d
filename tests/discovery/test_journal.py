"""The journal of real agents: crashes, followers, tokens and full volumes (docs/reference/journal.md)."""
import json
import os
import signal
import subprocess
from pathlib import Path
from typing import Any

from harness import SECONDS, Node, becomes, discovery, folder, same
from support import Skip, until
from test_tokens import ADMIN, TEAM, Guarded


def entries(node: Node, query: str, *fields: str) -> list[Any]:
    found = node.read("bruit/history?" + query)["Entries"]
    return [tuple(entry.get(field) for field in fields) for entry in found]


def await_on_disk(path: Path, text: bytes) -> None:
    until(lambda: path.exists() and text in path.read_bytes() and not Path(f"{path}-journal").exists(), SECONDS,
          f"{text!r} is in {path}")


@discovery()
def test_a_failure_and_its_evidence_outlast_a_crash_and_are_told_once(lab: Any) -> None:
    data = folder(lab)
    alpha = Node(lab, flags=["-data-dir=" + data])
    beta, gamma = Node(lab, "beta", join=alpha), Node(lab, "gamma", join=alpha)
    lab.meet()
    beta.kill()
    await_on_disk(Path(data, "history.db"), b"crashed: ")
    alpha.kill()
    alpha.start(gamma)
    becomes(lambda: "gamma" in alpha.members(), True)
    beta.start(alpha)
    becomes(lambda: entries(alpha, "name=beta&kind=member", "Action", "Was"),
            [("joined", None), ("failed", "alive"), ("joined", "failed")])
    same(entries(alpha, "name=gamma&kind=member", "Action"), [("joined",)])
    assert "beta has failed: crashed" in lab.command("ours", "why", "-rpc-addr=" + alpha.rpc_text, "beta")[1]
    assert "cause" not in [line["Kind"] for line in alpha.read("bruit/why/beta?earlier=false")["Lines"]]

    gamma.stop(signal.SIGTERM)
    becomes(lambda: entries(alpha, "name=gamma&kind=member", "Detail")[1:2], [("it has announced a restart",)])


@discovery()
def test_a_follower_gets_what_its_token_may_read_now(lab: Any) -> None:
    node = Guarded(lab)
    path = f"bruit/history?kind=key&wait=5m&after={node.read('bruit/history')['Last']}"
    team, admin = node.send("GET", path, headers={"X-Consul-Token": "te4m"}), node.send("GET", path)
    node.put("kv/secret/a", "x")
    same([entry["Key"] for entry in admin.answer().json["Entries"]], ["secret/a"])
    node.change(ADMIN + TEAM.replace("key:app/web/", ""))
    node.put("kv/app/web/a", "x")
    node.put("kv/config/a", "x")
    same([entry["Key"] for entry in team.answer().json["Entries"]], ["config/a"])

    path = f"bruit/history?name=nothing&kind=key&after={node.read('bruit/history')['Last']}"
    same(node.read(path + "&wait=20ms")["Entries"], [])
    team = node.send("GET", path + "&wait=5m", headers={"X-Consul-Token": "te4m"})
    node.get("status/leader")
    node.change(ADMIN)
    team.answer().expect(403)
    for query, words in ("kind=keys", "use member, service"), ("wait=1s", "After"), ("since=2&until=1", "before"):
        node.get("bruit/history?" + query).expect(400, words)

    followers = [node.send("GET", path + "&wait=5m") for _ in range(128)]
    becomes(lambda: node.get(path + "&wait=1ms").status, 503)
    node.put("kv/nothing", "x")
    same({follower.answer().status for follower in followers} - {503}, {200})


@discovery()
def test_the_journal_gives_way_on_a_volume_that_fills(lab: Any) -> None:
    data = folder(lab)
    mount = ["unshare", "-rm", "sh", "-ec", f'mount -t tmpfs -o size=128m none "{data}"; exec "$@"', "sh"]
    if subprocess.run([*mount, "true"], capture_output=True, check=False).returncode != 0:
        raise Skip("needs a mount namespace")
    node = Node(lab, flags=["-data-dir=" + data], wait=False)
    node.kill()
    argv = node.argv(None)
    node.agent.argv = lambda join: mount + argv
    node.start()
    volume = Path(f"/proc/{node.process.pid}/root{data}")
    node.put("kv/victim", "x")
    node.request("DELETE", "kv/victim").expect(200)
    for i in range(2000):
        node.rpc().call("kv-put", {"Key": b"%0500d" % i, "Value": b""}, has_answer=True)
    file = volume / "history.db"
    becomes(lambda: file.exists() and file.stat().st_size > 2 << 20, True)

    def warnings() -> tuple[Any, ...]:
        code, text = lab.command("ours", "doctor", "-format=json", "-rpc-addr=" + node.rpc_text)[:2]
        report = json.loads(text)
        return (code, report["healthy"], [(check["check"], check["result"]) for check in report["checks"]],
                [each["warning"] for each in report["findings"] if each["id"] == "journal-disk"],
                "\nbruit_journal_disk_failed 1\n" in node.get("/metrics").text)
    before = warnings()
    same((before[:2], before[3:]), ((0, True), ([], False)))
    room = os.statvfs(volume)
    with open(volume / "logs", "wb") as logs:
        os.posix_fallocate(logs.fileno(), 0, room.f_bavail * room.f_frsize - (2 << 20))
    node.put("kv/late", "x")
    becomes(lambda: node.read("bruit/history?limit=1")["Disk"], "failing")
    assert "nearly full" in node.read("bruit/history?limit=1")["DiskError"]
    assert file.stat().st_size < 1 << 20
    same(entries(node, "name=victim&kind=key", "Action"), [("deleted",)])
    same(entries(node, "name=late&kind=key", "Action"), [("written",)])
    complete = node.read("bruit/history?kind=key")["Complete"]
    assert complete["write"] > complete["delete"]
    node.put("kv/later", "x")
    same(warnings(), (*before[:3], [True], True))
    (volume / "logs").unlink()
    becomes(warnings, before)


@discovery()
def test_the_last_release_opens_a_directory_with_a_journal(lab: Any) -> None:
    if "BRUIT_RELEASED" not in os.environ:
        raise Skip("BRUIT_RELEASED names no program of the last release")
    node = Node(lab, flags=["-data-dir=" + folder(lab)])
    node.put("kv/colour", "green")
    today = node.argv(None)
    for argv in [os.environ["BRUIT_RELEASED"], *today[1:]], today:
        node.stop(signal.SIGTERM)
        node.kill()
        node.agent.argv = lambda join, argv=argv: argv
        node.start()
        same(node.get("kv/colour?raw").text, "green")
    same(entries(node, "name=colour&kind=key", "Action"), [("written",)])
