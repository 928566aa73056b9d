"""Today's agent forms a cluster with the agent of each release."""
from agents import PATIENCE, Agent, address, wait_until
from support import FIRST, Case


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
