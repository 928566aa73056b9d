"""Today's agent opens whole what each release stored, and the files have their effect."""
import functools
import json
import os
import re
import shutil
import socket
import sqlite3
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Any
from unittest import mock

from agents import PATIENCE, Agent, address, wait_until
from support import HERE, RELEASES, Case, having, output_of, since

DAY = 86400
TLS_OF_STORED_A = ("-tls-ca-file=ca.pem", "-tls-cert-file=stored-a.pem", "-tls-key-file=stored-a-key.pem",
                   "-tls-name={name}.bruit.internal")


@functools.cache
def wall_clock_library() -> bytes:
    with tempfile.TemporaryDirectory() as folder:
        output_of("cc", "-shared", "-fPIC", HERE.parent / "rig/wall_clock.c", "-o", f"{folder}/library")
        return Path(folder, "library").read_bytes()


class Stored(Case):
    """The scratch folder begins as a copy of the release's `folder`."""

    releases = RELEASES
    folder = "stored"

    def setUp(self) -> None:
        super().setUp()
        shutil.copytree(self.record / self.folder, self.scratch, dirs_exist_ok=True)
        (self.scratch / "wall_clock.so").write_bytes(wall_clock_library())

    def recorded(self, name: str) -> Any:
        return json.loads((self.record / self.folder / name).read_bytes())

    def clock(self, age: int) -> dict[str, str]:
        """The environment of a program whose clock shows `age` seconds after the recording, whenever the test runs."""
        return {"LD_PRELOAD": str(self.scratch / "wall_clock.so"),
                "WALL_CLOCK_SHIFT": str(int(self.release.stored_at + age - time.time()))}

    def start(self, name: str, port: int, *flags: str, age: int = DAY, as_consul: bool = False) -> Agent:
        return Agent(self, self.build / "bruit", name, port, *flags, as_consul=as_consul, **self.clock(age))

    def move_members_here(self, path: Path) -> None:
        """The recorded member at 127.90.0.N becomes the one at this run's port 1700N."""
        path.write_text(re.sub(r"127\.90\.0\.(\d):7946", lambda old: address(17000 + int(old[1])), path.read_text()))

    def assert_has(self, shown: dict[str, Any], expected: dict[str, Any], *changing: str) -> None:
        """Both have the same items. Today's may have more fields, and may differ in those of `changing`."""
        self.assertEqual(shown.keys(), expected.keys())
        for name, fields in expected.items():
            kept = {field: value for field, value in fields.items() if field not in changing}
            self.assertEqual({field: shown[name].get(field) for field in kept}, kept)

    def recorded_entries(self) -> dict[str, Any]:
        return {entry["key"]: entry for entry in self.recorded("expected-list.json")["entries"]}

    def assert_entries(self, agent: Agent, expected: dict[str, Any]) -> None:
        self.assert_has(agent.entries(), expected, "ttl_seconds")
        if "both" in expected:
            self.assertRegex(agent.command("kv", "get", "-all", "both"), "(?s)from-b.*from-a")

    def assert_revocations(self, agent: Agent) -> None:
        shown, expected = agent.json("revoke", "-list"), self.recorded("expected-revocations.json")
        self.assert_has(*({each["id"]: each for each in listed["revocations"]} for listed in (shown, expected)))

    def command(self, *words: str | Path) -> str:
        return output_of(self.build / "bruit", *words, **self.clock(DAY))

    def restore(self, agent: Agent) -> None:
        self.command("restore", f"-rpc-addr={agent.rpc_text}", self.scratch / "backup")


class State(Stored):
    def test_state_opens_whole_and_survives_another_crash(self) -> None:
        expected = self.recorded_entries()
        for _ in range(2):
            agent = self.start("stored-a", 17001, "-data-dir=data-dir")
            self.assert_entries(agent, expected)
            self.assertAlmostEqual(agent.entries()["long"]["ttl_seconds"], expected["long"]["ttl_seconds"] - DAY,
                                   delta=600)
            agent.command("kv", "put", "new", "value")
            agent.command("kv", "delete", "new")
            agent.kill()

    def test_years_later_only_the_expired_value_is_gone(self) -> None:
        expected = self.recorded_entries()
        age = int(expected.pop("long")["ttl_seconds"]) + 600 * DAY
        self.assert_entries(self.start("stored-a", 17001, "-data-dir=data-dir", age=age), expected)

    def test_agent_rejoins_with_its_snapshot_keys_and_tags(self) -> None:
        snapshot, keys, expected = self.scratch / "snapshot", self.recorded("keyring.json"), self.recorded_entries()
        self.move_members_here(snapshot)
        has_peer = "stored-b" in snapshot.read_text()  # only 0.1 was recorded in a cluster, and after an event
        peer = self.start("stored-b", 17002, "-encrypt", keys[0])
        agent = self.start("stored-a", 17001, "-data-dir=data-dir", "-snapshot=snapshot", "-tags-file=tags.json",
                           "-keyring-file=keyring.json", *([] if has_peer else ["-join", address(17002)]))
        peer.wait("-members=2")
        self.assertEqual(peer.json("members", "-name=stored-a")["members"][0]["tags"], self.recorded("tags.json"))
        self.assertEqual(agent.json("info")["serf"]["event_time"], "2" if has_peer else "1")
        wait_until(lambda: peer.entries().keys() == expected.keys())
        self.assert_entries(peer, expected)
        self.assertIn(keys[1], agent.command("keys", "-list"))


class Services(Stored):
    releases = since("0.2")

    def test_services_checks_and_flags_open_whole_and_survive_another_crash(self) -> None:
        has_results = (self.scratch / "data-dir/checks.state").exists()  # 0.2 saved no results of checks
        for _ in range(2):
            agent = self.start("stored-a", 17001, "-data-dir=data-dir", "-http-addr", address(17201))
            checks = agent.read("agent/checks")
            self.assert_has(agent.read("agent/services"), self.recorded("expected-services.json"))
            self.assert_has(checks, self.recorded("expected-checks.json"),
                            *([] if has_results else ["Status", "Output"]))
            self.assertEqual(checks["_service_maintenance:db"]["Status"], "critical")
            self.assertEqual(agent.read("kv/flagged")[0]["Flags"], 42)
            agent.kill()


class Members(Stored):
    """When stored-a was killed, stored-b was alive, stored-c had failed, and stored-d had left."""

    releases = having("stored/members.state")

    def start_with_members(self, age: int = DAY // 2) -> Agent:
        self.move_members_here(self.scratch / "members.state")
        shutil.move(self.scratch / "members.state", self.scratch / "data-dir")
        return self.start("stored-a", 17001, "-data-dir=data-dir", age=age)  # the failed are kept for a day

    def test_agent_rejoins_the_living_and_remembers_the_failed(self) -> None:
        self.start("stored-b", 17002, age=DAY // 2)
        self.start("stored-d", 17004, age=DAY // 2)
        agent = self.start_with_members()
        agent.wait("-node=stored-b")
        agent.wait("-node=stored-c", "-status=failed")
        self.assertEqual(sorted(member["name"] for member in agent.json("members")["members"]),
                         ["stored-a", "stored-b", "stored-c"])

    def test_agent_forgets_a_member_that_failed_more_than_a_day_ago(self) -> None:
        """An agent that read the real clock would fail this test or the one before, whatever the date."""
        self.start("stored-b", 17002, age=2 * DAY)
        agent = self.start_with_members(age=2 * DAY)
        agent.wait("-node=stored-b")
        self.assertEqual(sorted(member["name"] for member in agent.json("members")["members"]),
                         ["stored-a", "stored-b"])

    def test_agent_finds_a_member_that_had_failed(self) -> None:
        self.start("stored-c", 17003, age=DAY // 2)
        self.start_with_members().wait("-node=stored-c")


class CopiedDisk(Stored):
    """The fate 4 marks stored-a as the writer of `snapshot` and of `members.state`."""

    releases = since("0.7")

    def test_agent_under_another_name_does_not_wait_for_its_former_self(self) -> None:
        """Only the mark can tell the writer of a `-snapshot`. An unmarked stored-a would count as a lost member."""
        self.move_members_here(self.scratch / "snapshot")
        agent = self.start("copy", 17002, "-data-dir=data-dir", "-snapshot=snapshot", "-http-addr", address(17202))
        agent.wait("-synced")
        self.assertEqual([member["name"] for member in agent.json("members")["members"]], ["copy"])
        self.assert_entries(agent, self.recorded_entries())
        wait_until(lambda: "#fate: 0 0 4 copy" in (self.scratch / "snapshot").read_text())
        self.assertRegex((self.scratch / "snapshot").read_text(), r"#failed: \d+ stored-a ")


class NewServer(Stored):
    """stored-a was a new server with `-bootstrap-expect=3`, and had met nobody."""

    releases = having("stored/new-server")
    folder = "stored/new-server"

    def start_server(self, name: str, port: int, *flags: str) -> Agent:
        return self.start(name, port, "-server", "-bootstrap-expect=3", *flags, as_consul=True)

    def test_server_has_no_leader_until_it_meets_another(self) -> None:
        mark = self.scratch / "data-dir/bruit/awaits-server"
        agent = self.start_server("stored-a", 17001, "-data-dir=data-dir")
        self.assertEqual(agent.read("status/leader"), "")
        self.assertTrue(mark.exists())
        self.start_server("stored-b", 17002, "-join", address(17001))
        wait_until(lambda: agent.read("status/leader") and not mark.exists())

    def test_only_the_file_makes_it_wait(self) -> None:
        mark = self.scratch / "data-dir/bruit/awaits-server"
        mark.unlink()
        self.start_server("stored-a", 17001, "-data-dir=data-dir")
        self.assertFalse(mark.exists())


class ConsulAgent(Stored):
    releases = having("stored/consul")
    folder = "stored/consul"

    def start_server(self, name: str, port: int, key: str, *flags: str) -> Agent:
        return self.start(name, port, "-server", "-encrypt", key, *flags, as_consul=True)

    def test_folder_opens_whole_and_survives_another_crash(self) -> None:
        first_key = self.recorded("data-dir/bruit/local.keyring")[1]
        self.move_members_here(self.scratch / "data-dir/bruit/members.state")
        for _ in range(2):
            agent = self.start_server("stored-a", 17001, first_key, "-data-dir=data-dir")
            self.assert_entries(agent, self.recorded_entries())
            self.assert_has(agent.read("agent/services"), self.recorded("expected-services.json"))
            self.assert_has(agent.read("agent/checks"), self.recorded("expected-checks.json"))
            export = agent.command("consul", "kv", "export", "-stale", "-http-addr", address(17201))
            self.assertEqual(json.loads(export), self.recorded("expected-export.json"))
            agent.kill()

    def test_agent_rejoins_with_the_stored_key_and_shares_its_data(self) -> None:
        """The cluster had changed its key, so the one of the command line alone would be refused."""
        primary_key, first_key = self.recorded("data-dir/bruit/local.keyring")
        self.move_members_here(self.scratch / "data-dir/bruit/members.state")
        peer = self.start_server("stored-b", 17002, primary_key)
        self.start_server("stored-a", 17001, first_key, "-data-dir=data-dir")
        peer.wait("-members=2")
        wait_until(lambda: peer.entries().keys() == self.recorded_entries().keys())
        self.assert_entries(peer, self.recorded_entries())
        wait_until(lambda: peer.read("health/service/web?passing&stale"))


class Backup(Stored):
    releases = having("stored/backup")

    def test_backup_restores_every_key_with_its_flags_and_expiry(self) -> None:
        expected = self.recorded_entries()
        agent = self.start("new", 17001, "-http-addr", address(17201))
        self.restore(agent)
        restored = agent.entries()
        del expected[".consul-flags/flagged"], restored[".consul-flags/flagged"]  # names the write that it belongs to
        self.assert_has(restored, expected, "version", "written", "actor", "counter", "ttl_seconds")
        self.assertAlmostEqual(restored["long"]["ttl_seconds"], expected["long"]["ttl_seconds"] - DAY, delta=600)
        self.assertEqual(agent.read("kv/flagged")[0]["Flags"], 42)


class External(Stored):
    releases = having("stored/expected-external.json")

    def assert_service(self, agent: Agent) -> None:
        wait_until(lambda: "managed" in agent.read("catalog/services"))
        shown, expected = agent.read("catalog/service/managed"), self.recorded("expected-external.json")
        for each in expected:  # an empty map of a node is shown as null, as in Consul
            each.update({field: each[field] or None for field in ("TaggedAddresses", "NodeMeta")})
        self.assert_has(*({each["ServiceID"]: each for each in listed} for listed in (shown, expected)),
                        "CreateIndex", "ModifyIndex")

    def test_external_service_opens_whole_and_survives_another_crash(self) -> None:
        for _ in range(2):
            agent = self.start("stored-a", 17001, "-data-dir=data-dir", "-http-addr", address(17201))
            self.assert_service(agent)
            agent.kill()

    def test_backup_restores_the_external_service(self) -> None:
        agent = self.start("new", 17001, "-http-addr", address(17201))
        self.restore(agent)
        self.assert_service(agent)


class Maker(Stored):
    """The token `maker` had made the external node rds, and `guest` had added its only service.

    On a node without the record of its maker, the two tokens would get each other's answers.
    """

    releases = having("stored/maker")
    folder = "stored/maker"

    def start_with_tokens(self, *flags: str) -> Agent:
        return self.start("stored-a", 17001, "-http-token-file=tokens", "-http-addr", address(17201), *flags)

    def assert_only_the_maker_removes_the_node(self, agent: Agent) -> None:
        agent.wait("-synced")
        self.assertEqual([agent.request("PUT", f"catalog/deregister?token=sample-{name}-token", {"Node": "rds"}).status
                          for name in ("guest", "maker")], [403, 200])

    def test_maker_opens_and_survives_another_crash(self) -> None:
        self.start_with_tokens("-data-dir=data-dir").kill()
        self.assert_only_the_maker_removes_the_node(self.start_with_tokens("-data-dir=data-dir"))

    def test_backup_restores_the_maker(self) -> None:
        agent = self.start_with_tokens()
        self.restore(agent)
        self.assert_only_the_maker_removes_the_node(agent)


class Sealed(Stored):
    """stored-a ran with certificates, and had revoked the member `stolen`. The clock of `start` keeps them valid."""

    releases = having("stored/sealed")
    folder = "stored/sealed"

    def test_revocation_opens_and_survives_another_crash(self) -> None:
        for _ in range(2):
            agent = self.start("stored-a", 17001, "-data-dir=data-dir", *TLS_OF_STORED_A)
            self.assert_revocations(agent)
            agent.kill()

    def test_agent_does_not_start_without_its_certificates(self) -> None:
        ended = subprocess.run([self.build / "bruit", "agent", "-node=stored-a", "-bind", address(17001), "-rpc-addr",
                                address(17101), "-data-dir=data-dir"], cwd=self.scratch, capture_output=True, text=True,
                               timeout=PATIENCE, check=False)
        self.assertEqual(ended.returncode, 1)
        self.assertIn("-tls-mode=off", ended.stdout + ended.stderr)


class SealedBackup(Stored):
    releases = having("stored/sealed/backup")
    folder = "stored/sealed"

    def test_backup_restores_the_key_and_the_revocation(self) -> None:
        agent = self.start("stored-a", 17001, *TLS_OF_STORED_A)
        self.restore(agent)
        self.assertEqual(list(agent.entries()), ["sealed"])
        self.assert_revocations(agent)

    def test_file_of_revocations_has_its_effect(self) -> None:
        self.assert_revocations(self.start("stored-a", 17001, *TLS_OF_STORED_A, "-tls-notes-file=revocations.pem"))


class TokenRecords(Stored):
    """stored-a had signed the tokens `shop` and `gone`, and had then removed `gone`."""

    releases = having("stored/sealed/shop.token")
    folder = "stored/sealed"

    def secret(self, name: str) -> str:
        return (self.scratch / f"{name}.token").read_text().strip()

    def start_with_tokens(self, *flags: str) -> Agent:
        """The file admits `gone`, so only the record of its removal can refuse it."""
        (self.scratch / "tokens").write_text(f"write {self.secret('gone')}\n")
        return self.start("stored-a", 17001, *TLS_OF_STORED_A, "-http-token-file=tokens", "-http-addr", address(17201),
                          *flags)

    def assert_records(self, agent: Agent) -> None:
        for name, method, path, body, status in (
                ("shop", "PUT", "kv/shop/a", "1", 200), ("shop", "PUT", "kv/other", "1", 403),
                ("shop", "GET", "agent/members", None, 200), ("gone", "GET", "agent/members", None, 403)):
            answer = agent.request(method, path, body, {"X-Consul-Token": self.secret(name)})
            self.assertEqual(answer.status, status, (name, method, path, body))

    def test_token_and_removal_open_and_survive_another_crash(self) -> None:
        for _ in range(2):
            agent = self.start_with_tokens("-data-dir=data-dir")
            self.assert_records(agent)
            self.assertIn("sealed", agent.entries())
            agent.kill()

    def test_backup_restores_the_token_and_the_removal(self) -> None:
        agent = self.start_with_tokens()
        self.assertEqual(agent.request("GET", "agent/members?token=" + self.secret("gone")).status, 200)
        self.restore(agent)
        self.assert_records(agent)


class Invitations(Stored):
    folder = "stored/invited"

    def accept_and_start(self, name: str, port: int, invitation: str, *flags: str) -> Agent:
        """The agent takes only the certificates: the settings have addresses that are not this run's."""
        self.command("accept", f"-node={name}", f"-config-dir={self.scratch / name}", self.scratch / invitation)
        settings = json.loads((self.scratch / name / "member.json").read_bytes())
        self.assertEqual(settings["retry_join"], self.recorded("bruit-ca/cluster.json")["seeds"])
        tls = [f"-{key.replace('_', '-')}={value}" for key, value in settings.items() if key.startswith("tls_")]
        self.assertIn("-tls-mode=require", tls)
        return self.start(settings["node_name"], port, *tls, *flags)


class Invited(Invitations):
    releases = having("stored/invited")

    def test_old_invitation_and_new_one_of_the_old_ca_make_a_cluster(self) -> None:
        first = self.accept_and_start("stored-b", 17001, "invitation.txt")
        ca = self.scratch / "bruit-ca"
        invitation = self.command("invite", f"-ca-file={ca}/ca.pem", f"-ca-key-file={ca}/ca-key.pem",
                                  f"-rpc-addr={first.rpc_text}", "new")
        (self.scratch / "new.txt").write_text(invitation)
        self.accept_and_start("new", 17002, "new.txt", "-join", address(17001))
        first.wait("-node=new")

    def test_tokens_keep_their_scopes(self) -> None:
        with mock.patch.dict(os.environ, SERF_RPC_AUTH="sample-admin-token"):
            agent = self.start("stored-a", 17001, "-token-file=tokens", "-http-addr", address(17201))
        for name, method, path, body, status in (
                ("admin", "PUT", "kv/config/a", "1", 200), ("admin", "PUT", "kv/other", "1", 200),
                ("shop", "GET", "kv/config/a", None, 200), ("shop", "PUT", "kv/config/a", "2", 403),
                ("shop", "PUT", "kv/shop/a", "1", 200), ("shop", "GET", "kv/other", None, 403),
                ("shop", "PUT", "bruit/topic/orders.new", "1", 200), ("shop", "PUT", "bruit/topic/news", "1", 403),
                ("shop", "PUT", "agent/service/register", {"Name": "web"}, 200),
                ("shop", "PUT", "agent/service/register", {"Name": "db"}, 403)):
            answer = agent.request(method, path, body, {"X-Consul-Token": f"sample-{name}-token"})
            self.assertEqual(answer.status, status, (name, method, path, body))


class InvitedGroup(Invitations):
    releases = having("stored/invited/group-invitation.txt")

    def test_host_of_the_group_joins_an_invited_host(self) -> None:
        first = self.accept_and_start("stored-b", 17001, "invitation.txt")
        self.accept_and_start("new", 17002, "group-invitation.txt", "-join", address(17001))
        first.wait("-node=new.worker")


class Accepted(Invitations):
    """`accept -node=chosen` had taken the group's invitation on stored-host, as a remark in member.pem says."""

    releases = having("stored/invited/accepted")

    def setUp(self) -> None:
        super().setUp()
        self.replace_in("member.json", "/tmp/stored", str(self.scratch))

    def replace_in(self, name: str, old: str, new: str) -> None:
        path = self.scratch / "accepted" / name
        path.write_text(path.read_text().replace(old, new))

    def differences(self) -> Any:
        ended = subprocess.run([self.build / "bruit", "accept", "-config-dir=accepted", "-format=json",
                                "group-invitation.txt"], cwd=self.scratch, env={**os.environ, **self.clock(DAY)},
                               stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, timeout=PATIENCE, check=False)
        return json.loads(ended.stdout)["differences"]

    def test_remark_tells_a_chosen_name_from_that_of_an_image(self) -> None:
        self.assertEqual(self.differences(), ["host_name"])
        self.replace_in("member.pem", "stored-host", socket.gethostname())
        self.assertEqual(self.differences(), [])

    def test_agent_joins_with_the_folder(self) -> None:
        first = self.accept_and_start("stored-b", 17001, "invitation.txt")
        self.replace_in("member.json", "127.90.0.1", address(17001))
        with mock.patch.dict(os.environ, BRUIT_TOKEN_FILE=str(self.scratch / "accepted/tokens")):
            self.start("chosen.worker", 17002, "-config-dir=accepted", "-http-addr", address(17202))
        first.wait("-node=chosen.worker")


class HashedToken(Stored):
    releases = since("0.6")
    folder = "stored/invited"

    def test_hash_admits_its_token_within_its_scope(self) -> None:
        agent = self.start("stored-a", 17001, "-http-token-file=tokens", "-http-addr", address(17201))
        self.assertEqual([agent.request("PUT", f"kv/{key}?token=sample-pay-token-0123456789", "1").status
                          for key in ("pay/a", "shop/a")], [200, 403])


class Migration(Stored):
    releases = RELEASES[:2]  # those that stored format 1

    def rows(self, name: str) -> tuple[int, list[tuple[object, ...]]]:
        database = sqlite3.connect(self.scratch / name)
        self.addCleanup(database.close)
        return database.execute("PRAGMA user_version").fetchone()[0], database.execute("SELECT * FROM state").fetchall()

    def kill_when(self, name: str) -> None:
        process = subprocess.Popen([self.build / "bruit", "agent", "-node=stored-a", "-bind", address(17001),
                                    "-rpc-addr", address(17101), "-data-dir=data-dir"],
                                   cwd=self.scratch, stdout=subprocess.DEVNULL)
        paths = [self.scratch / "data-dir" / file for file in (name, "state.db.format-1")]
        while process.poll() is None and not any(path.exists() for path in paths):
            time.sleep(0.0001)
        process.kill()
        process.wait()

    def test_killed_migration_loses_nothing_and_leaves_the_old_file(self) -> None:
        shutil.copytree(self.scratch / "data-dir", self.scratch / "original")
        self.kill_when("state.db.format-1.tmp")
        self.kill_when("state.db.format-1")
        agent = self.start("stored-a", 17001, "-data-dir=data-dir")
        self.assert_entries(agent, self.recorded_entries())
        agent.kill()
        self.assertEqual(self.rows("data-dir/state.db")[0], 2)
        self.assertEqual(self.rows("data-dir/state.db.format-1"), self.rows("original/state.db"))
