"""Today's agent has the released commands, opens the released files, and forms a cluster with the released agent."""
import http.client
import json
import os
import re
import shutil
import sqlite3
import subprocess
import time
from contextlib import closing
from datetime import datetime, timezone
from typing import Any

from support import COMMIT, HERE, RELEASED, RELEASED_0_2, ROOT, Case, build_unoptimised, output_of

STORED_AT = datetime(2026, 12, 23, 8, 35, tzinfo=timezone.utc).timestamp()
DAY = 86400
PATIENCE = 120  # seconds; ends only a test that hangs


def flags_of(program, command):
    text = subprocess.run([program, *command, "--help"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert re.match(rf"Usage: bruit.{' '.join(command)}\b", text.stdout), f"no help for {command}: {text.stdout}"
    return re.findall(r"^  --?(\w[\w-]*)", text.stdout, re.M)


class Commands(Case):
    def test_released_commands_keep_their_flags(self):
        for line in ((RELEASED / "flags.txt").read_text() + (RELEASED_0_2 / "flags.txt").read_text()).splitlines():
            command, flags = line.split(":")
            with self.subTest(command=command):
                self.assertEqual(set(flags.split()) - set(flags_of(self.build / "bruit", command.split())), set())

    def test_released_routes_answer(self):
        Agent(self, self.build / "bruit", "a", 17001, "-http-addr", address(17201))
        for line in (RELEASED_0_2 / "routes.txt").read_text().splitlines():
            with self.subTest(request=line), closing(http.client.HTTPConnection(address(17201))) as connection:
                connection.request(*line.split(" ", 2))
                self.assertEqual(connection.getresponse().status, 200)


def address(port):
    """Each run has its own loopback address, so that several can run at once."""
    return f"127.91.{os.getpid() // 250 % 250}.{os.getpid() % 250 + 1}:{port}"


class Agent:
    def __init__(self, case, program, name, port, *flags, **environment):
        self.client = program
        self.rpc = address(port + 100)
        self.process = subprocess.Popen(
            [program, "agent", "-node", name, "-bind", address(port), "-rpc-addr", self.rpc, *flags],
            cwd=case.scratch, env={**os.environ, **environment}, stdout=subprocess.DEVNULL)
        case.addCleanup(self.kill)
        self.wait("-node", name)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def command(self, *words):
        return output_of(self.client, *words, SERF_RPC_ADDR=self.rpc)

    def json(self, *words):
        return json.loads(self.command(*words, "-format=json"))

    def wait(self, *condition):
        self.command("wait", f"-timeout={PATIENCE}s", *condition)

    def entries(self):
        return {entry["key"]: entry for entry in self.json("kv", "list", "-values")["entries"]}

    def wait_for_values(self, expected):
        deadline = time.monotonic() + PATIENCE
        while (values := {key: entry["value"] for key, entry in self.entries().items()}) != expected:
            assert time.monotonic() < deadline, f"{self.rpc} has {values!r:.500}"
            time.sleep(0.2)


class StoredData(Case):
    def setUp(self):
        super().setUp()
        shutil.copytree(RELEASED / "stored", self.scratch, dirs_exist_ok=True)
        output_of("cc", "-shared", "-fPIC", HERE / "wall_clock.c", "-o", self.scratch / "wall_clock.so")
        self.expected = {entry["key"]: entry for entry in self.stored("expected-list.json")["entries"]}
        self.ttl = self.expected["long"].pop("ttl_seconds")

    def stored(self, name):
        return json.loads((RELEASED / "stored" / name).read_bytes())

    def start(self, name, port, *flags, age=DAY):
        return Agent(self, self.build / "bruit", name, port, *flags, LD_PRELOAD=self.scratch / "wall_clock.so",
                     WALL_CLOCK_SHIFT=str(int(STORED_AT + age - time.time())))

    def assert_whole(self, agent):
        entries = agent.entries()
        self.assertEqual(list(entries), list(self.expected))
        for key, expected in self.expected.items():
            self.assertEqual({field: entries[key][field] for field in expected}, expected)
        self.assertRegex(agent.command("kv", "get", "-all", "both"), "(?s)from-b.*from-a")

    def test_state_opens_whole_and_survives_another_crash(self):
        for _ in range(2):
            agent = self.start("stored-a", 17001, "-data-dir=data-dir")
            self.assert_whole(agent)
            self.assertAlmostEqual(agent.entries()["long"]["ttl_seconds"], self.ttl - DAY, delta=600)
            agent.command("kv", "put", "new", "value")
            agent.command("kv", "delete", "new")
            agent.kill()

    def test_years_later_only_the_expired_value_is_gone(self):
        del self.expected["long"]
        self.assert_whole(self.start("stored-a", 17001, "-data-dir=data-dir", age=1000 * DAY))

    def test_agent_rejoins_with_its_snapshot_keys_and_tags(self):
        snapshot = self.scratch / "snapshot"
        snapshot.write_text(re.sub(r"127\.90\.0\.(\d):7946", lambda old: address(17000 + int(old[1])),
                                   snapshot.read_text()))
        keys = self.stored("keyring.json")
        peer = self.start("stored-b", 17002, "-encrypt", keys[0])
        agent = self.start("stored-a", 17001, "-data-dir=data-dir", "-snapshot=snapshot", "-tags-file=tags.json",
                           "-keyring-file=keyring.json")
        peer.wait("-members=2")
        self.assertEqual(peer.json("members", "-name=stored-a")["members"][0]["tags"], self.stored("tags.json"))
        self.assertEqual(agent.json("info")["serf"]["event_time"], "2")
        peer.wait_for_values({key: entry["value"] for key, entry in self.expected.items()})
        self.assert_whole(peer)
        self.assertIn(keys[1], agent.command("keys", "-list"))


class StoredServices(Case):
    def get(self, path: str) -> Any:
        with closing(http.client.HTTPConnection(address(17201))) as connection:
            connection.request("GET", "/v1/" + path)
            return json.load(connection.getresponse())

    def assert_shown(self, kind: str, *changing: str) -> None:
        expected = json.loads((RELEASED_0_2 / "stored" / f"expected-{kind}.json").read_bytes())
        shown = self.get("agent/" + kind)
        self.assertEqual(shown.keys(), expected.keys())
        for name, fields in expected.items():
            kept = {field: value for field, value in fields.items() if field not in changing}
            self.assertEqual({field: shown[name][field] for field in kept}, kept)

    def test_services_checks_and_flags_open_whole_and_survive_another_crash(self) -> None:
        shutil.copytree(RELEASED_0_2 / "stored" / "data-dir", self.scratch / "data-dir")
        for _ in range(2):
            agent = Agent(self, self.build / "bruit", "stored-a", 17001, "-data-dir=data-dir",
                          "-http-addr", address(17201))
            self.assert_shown("services")
            self.assert_shown("checks", "Status", "Output")  # release 0.2 saved no results of checks
            self.assertEqual(self.get("agent/checks")["_service_maintenance:db"]["Status"], "critical")
            self.assertEqual(self.get("kv/flagged")[0]["Flags"], 42)
            agent.kill()


class Migration(Case):
    """The files of format 1, as both releases left them after SIGKILL."""

    def setUp(self) -> None:
        super().setUp()
        output_of("cc", "-shared", "-fPIC", HERE / "wall_clock.c", "-o", self.scratch / "wall_clock.so")

    def rows(self, name: str) -> tuple[int, list[tuple[object, ...]]]:
        database = sqlite3.connect(self.scratch / name)
        self.addCleanup(database.close)
        return database.execute("PRAGMA user_version").fetchone()[0], database.execute("SELECT * FROM state").fetchall()

    def kill_when(self, folder: str, name: str) -> None:
        process = subprocess.Popen([self.build / "bruit", "agent", "-node=stored-a", "-bind", address(17001),
                                    "-rpc-addr", address(17101), "-data-dir", folder],
                                   cwd=self.scratch, stdout=subprocess.DEVNULL)
        paths = [self.scratch / folder / file for file in (name, "state.db.format-1")]
        while process.poll() is None and not any(path.exists() for path in paths):
            time.sleep(0.0001)
        process.kill()
        process.wait()

    def test_killed_migration_loses_nothing_and_leaves_the_old_file(self) -> None:
        for commit in ("704d50f", "f009fde"):
            stored = HERE / commit / "stored"
            shutil.copytree(stored / "data-dir", self.scratch / commit)
            shutil.copytree(stored / "data-dir", self.scratch / f"{commit}-original")
            self.kill_when(commit, "state.db.format-1.tmp")
            self.kill_when(commit, "state.db.format-1")
            agent = Agent(self, self.build / "bruit", "stored-a", 17001, "-data-dir=" + commit,
                          LD_PRELOAD=self.scratch / "wall_clock.so",
                          WALL_CLOCK_SHIFT=str(int(STORED_AT + DAY - time.time())))
            entries = agent.entries()
            agent.kill()
            expected = json.loads((stored / "expected-list.json").read_bytes())["entries"]
            self.assertEqual(list(entries), [entry["key"] for entry in expected])
            for entry in expected:
                entry.pop("ttl_seconds", None)
                self.assertEqual({field: entries[entry["key"]][field] for field in entry}, entry)
            self.assertEqual(self.rows(f"{commit}/state.db")[0], 2)
            self.assertEqual(self.rows(f"{commit}/state.db.format-1"), self.rows(f"{commit}-original/state.db"))


class MixedCluster(Case):
    def released_program(self):
        if "BRUIT_RELEASED" in os.environ:
            return os.path.abspath(os.environ["BRUIT_RELEASED"])
        archive = self.scratch / "released.tar"
        if subprocess.run(["git", "-C", ROOT, "archive", "--prefix=released/", "-o", archive, COMMIT]).returncode != 0:
            self.skipTest(f"git has no commit {COMMIT}: use a full clone, or set BRUIT_RELEASED to that program")
        output_of("tar", "-xf", archive, "-C", self.scratch)
        return build_unoptimised(self.scratch / "released", "bruit") / "bruit"

    def start(self, program, name, port, *flags):
        return Agent(self, program, name, port, "-encrypt=" + "A" * 22 + "==", "-data-dir=" + name,
                     "-event-handler=query=echo answer of $SERF_SELF_NAME", *flags)

    def test_both_releases_share_members_queries_and_state(self):
        released, today = self.released_program(), self.build / "bruit"
        self.assertIn("0.1.0", output_of(released, "version"))
        old, new = self.start(released, "old", 17001), self.start(today, "new", 17002)
        old.client, new.client = today, released
        agents = {"old": old, "new": new}

        # Writes before the join travel by comparison of the stores, later ones by gossip.
        values = {"both": "from new"}
        for name, agent in agents.items():
            agent.command("kv", "put", "both", "from " + name)
            for index in range(40):
                values[f"{name}/{index}"] = name * index * 100
                agent.command("kv", "put", f"{name}/{index}", values[f"{name}/{index}"])
        new.command("join", address(17001))
        for agent in agents.values():
            agent.wait_for_values(values)
            self.assertEqual(agent.entries()["both"]["values"], 2)
        for name, other in [("old", "new"), ("new", "old")]:
            agents[name].command("kv", "put", "-ack=2", "-timeout=60s", "-ttl=1h", name, "expires")
            agents[name].command("kv", "delete", "-ack=2", "-timeout=60s", other + "/1")
            values[name] = "expires"
            del values[other + "/1"]
            agents[other].wait_for_values(values)
            self.assertIn("answer of " + other, agents[name].command("query", "-timeout=5s", "who"))

        # The upgrade: the old member leaves, misses a delete, and returns as today's program with its files.
        old.command("leave")
        new.wait("-node=old", "-status=left")
        old.process.wait(PATIENCE)
        new.command("kv", "delete", "both")
        upgraded = self.start(today, "old", 17001)
        upgraded.wait_for_values(values)
        upgraded.command("join", address(17002))
        del values["both"]
        upgraded.wait_for_values(values)
        self.start(released, "late", 17003, "-join", address(17001)).wait_for_values(values)
        self.check_services_pass_through(released, today)

    def check_services_pass_through(self, released, today):
        """A released member stores services, but cannot take them away or keep them after a downgrade."""
        def wait_until(condition):
            deadline = time.monotonic() + PATIENCE
            while not condition():
                self.assertLess(time.monotonic(), deadline)
                time.sleep(0.1)

        old = self.start(released, "carrier", 17004)
        owner = self.start(today, "owner", 17005, "-join", address(17004))
        owner.command("service", "register", "-name=web")
        wait_until(lambda: old.json("kv", "list")["entries"])
        old.command("kv", "delete", "-ack=2", "-timeout=60s", b"\xffbruit:s\x05ownerweb")
        wait_until(lambda: old.json("kv", "list")["entries"])
        reader = self.start(today, "reader", 17006, "-join", address(17004))
        wait_until(lambda: reader.json("service", "list")["services"])
        self.assertEqual(reader.entries(), {})
        owner.kill()
        for path in (self.scratch / "owner").glob("state.db*"):  # a rollback: the release refuses format 2
            path.unlink()
        self.start(released, "owner", 17005, "-join", address(17004))
        wait_until(lambda: not reader.json("service", "list")["services"])
