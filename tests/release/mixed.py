"""Today's agent forms a cluster with the agent of each release."""
import json
import subprocess
from pathlib import Path

from agents import PATIENCE, Agent, address, wait_until
from support import FIRST, Case, output_of, since

from rig.waiting import until


class Cluster(Case):
    def start(self, program, name, port, *flags):
        return Agent(self, program, name, port, "-encrypt=" + "A" * 22 + "==", "-data-dir=" + name,
                     "-event-handler=query=echo answer of $SERF_SELF_NAME", *flags)


class MixedCluster(Cluster):
    def test_both_releases_share_members_queries_and_state(self):
        released, today = self.released_program(), self.build / "bruit"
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
        shown = "unknown" if self.release.version in ("0.1", "0.2") else self.release.version + "+"
        listing = [today, "members", "-detailed", "-name=old", "-rpc-addr=" + new.rpc_text]
        wait_until(lambda: output_of(*listing).endswith(f"Release: {shown}\n"))
        self.assertEqual("Release" in old.command("members", "-detailed"), self.release in since("0.5"))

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


class ServicesThroughTheFirstRelease(Cluster):
    releases = [FIRST]

    def test_it_stores_services_but_cannot_take_them_away_or_keep_them_after_a_downgrade(self):
        released, today = self.released_program(), self.build / "bruit"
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


class ExternalServices(Cluster):
    releases = since("0.5")[:1]

    def test_the_release_keeps_them_and_still_exports_and_restores(self):
        released, today = self.released_program(), self.build / "bruit"
        (self.scratch / "short.json").write_text('{"reconnect_timeout": "5s"}')

        def start(program, name, port, *flags):
            return self.start(program, name, port, "-config-file=short.json", "-http-addr", address(port + 200), *flags)

        old, new = start(released, "old", 17001), start(today, "new", 17002, "-join", address(17001))
        start(released, "second", 17003, "-join", address(17001))  # half of a cluster forgets nobody
        new.put("catalog/register", {"Node": "rds", "Address": "10.9.0.7", "Service": {"Service": "db"}})
        new.put("agent/service/register", {"Name": "web"})
        new.put("kv/colour", "red")
        wait_until(lambda: len(old.json("kv", "list")["entries"]) == 4 and old.read("catalog/services") == {"web": []})
        size = old.json("kv", "stat")["bytes"]
        new.kill()
        until(lambda: old.json("kv", "stat")["bytes"] < size, 300, "the sweep of the records of the killed agent")
        export = json.loads(old.command("consul", "kv", "export", "-http-addr=" + address(17201)))
        self.assertEqual([entry["key"] for entry in export], ["colour"])
        old.request("DELETE", "kv/?recurse").expect(200)
        later = start(today, "later", 17004, "-join", address(17001))
        wait_until(lambda: later.read("catalog/services") == {"db": []})
        for saver, restorer in ((old, later), (later, old)):
            saver.command("backup", self.scratch / "backup")
            later.put("catalog/deregister", {"Node": "rds"})
            wait_until(lambda: not old.json("kv", "list")["entries"])
            restorer.command("restore", self.scratch / "backup")
            wait_until(lambda: later.read("catalog/services") == {"db": []})


class ServicesAboveTheLimit(Cluster):
    releases = since("0.5")[:1]

    def test_a_store_that_keys_and_services_fill_restores_and_opens_in_the_release(self) -> None:
        def start(program: Path, name: str, port: int) -> Agent:
            return Agent(self, program, name, port, "-data-dir=" + name, "-kv-memory=32000", "-http-addr",
                         address(port + 200))

        full, empty = start(self.build / "bruit", "full", 17001), start(self.build / "bruit", "empty", 17002)
        full.put("kv/k", "x" * 31999)
        for agent in full, empty:
            agent.put("agent/service/register", {"Name": "web"})
        full.put("catalog/register", {"Node": "rds", "Address": "10.9.0.7", "Service": {"Service": "db"}})
        full.command("backup", self.scratch / "backup")
        empty.command("restore", self.scratch / "backup")
        wait_until(lambda: empty.read("catalog/services") == {"db": [], "web": []})
        for number in range(100):
            full.request("PUT", "agent/service/register", {"Name": f"s{number}"})
        self.assertGreater(full.json("kv", "stat")["bytes"], 33900)
        full.kill()
        self.assertEqual(start(self.released_program(), "full", 17001).entries()["k"]["value"], "x" * 31999)


class CrlWithDistributionPoint(Case):
    """Release 0.4 cannot verify such a CRL, and would refuse each member that has it."""

    releases = since("0.4")[:1]

    def start(self, program, name, port, *flags):
        return Agent(self, program, name, port, "-data-dir=" + name, "-tls-name={name}.bruit.internal",
                     "-tls-ca-file=ca.pem", f"-tls-cert-file={name}.pem", f"-tls-key-file={name}-key.pem", *flags)

    def test_it_waits_for_the_upgrade_and_does_not_bar_a_rollback(self):
        released, today, folder = self.released_program(), self.build / "bruit", self.scratch
        output_of("sh", "-ec", f"""cd {folder}; {today} tls ca; {today} tls cert old new; : >index
            printf '[ca]\\ndefault_ca=c\\n[c]\\ndatabase=index\\n[e]\\n' >conf
            echo 'issuingDistributionPoint=critical,fullname:URI:https://ca.test/crl,onlyuser:TRUE' >>conf
            openssl ca -config conf -cert ca.pem -keyfile ca-key.pem -gencrl -md sha256 -crldays 1 -crlexts e >crl""")
        old = self.start(released, "old", 17001)
        new = self.start(today, "new", 17002, "-join", address(17001))
        new.wait("-members=2", "-synced")

        def give():
            return subprocess.run([today, "revoke", "-rpc-addr=" + new.rpc_text, "-crl=crl"], cwd=folder, text=True,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False).stdout

        self.assertIn("members of release 0.4", give())
        old.kill()
        old = self.start(today, "old", 17001, "-join", address(17002))
        wait_until(lambda: "2 of 2 live members have confirmed" in give())
        old.kill()
        new.kill()
        self.start(released, "old", 17001)
        self.start(released, "new", 17002, "-join", address(17001)).wait("-members=2", "-synced")


class AckZones(Cluster):
    releases = since("0.5")[:1]

    def test_an_old_agent_holds_for_its_zone_and_cannot_confirm_zones(self) -> None:
        today, backup = self.build / "bruit", self.scratch / "backup"
        old = self.start(self.released_program(), "old", 17001, "-tag=zone=eu")
        new = self.start(today, "new", 17002, "-tag=zone=us", "-join=" + address(17001))
        for key in ["a", "b", "c/1"]:
            self.assertIn("in 2 zones", new.command("kv", "put", "-ack-zones=2", "-timeout=60s", key, "v"))
        new.command("backup", backup)
        old.client = today
        for words in ["kv put {} a w", "kv put {} -format=json a w", "kv delete {} b", "kv cas {} -version=0 d w",
                      "kv delete {} -recurse c/", "restore {} " + str(backup)]:
            with self.subTest(words), self.assertRaisesRegex(AssertionError, "(?s)ended with 1:.*0.6 or later"):
                old.command(*words.format("-ack-zones=2").split())
        self.assertEqual(set(old.entries()), {"a", "d"})
        old.command("restore", "-ack=2", backup)
