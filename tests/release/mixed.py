"""Today's agent forms a cluster with the agent of the last release."""
import signal
import subprocess
from pathlib import Path

from agents import PATIENCE, Agent, address, wait_until
from support import Case, last_program, output_of


class MixedCluster(Case):
    def start(self, program, name, port, *flags):
        return Agent(self, program, name, port, "-encrypt=" + "AQEB" * 5 + "AQ==", "-data-dir=" + name,
                     "-event-handler=query=echo answer of $SERF_SELF_NAME", *flags)

    def test_both_releases_share_members_queries_and_state(self):
        released, today = last_program(), self.build / "bruit"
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
        listing = [today, "members", "-detailed", "-name=old", "-rpc-addr=" + new.rpc_text]
        wait_until(lambda: output_of(*listing).endswith(f"Release: {self.release.version}+\n"))
        self.assertIn("Release", old.command("members", "-detailed"))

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

    def test_the_release_carries_the_name_of_a_writer_and_gives_it_to_no_other_write(self) -> None:
        def writers(agent: Agent) -> dict[str, tuple[str, str | None]]:
            return {key: (entry["value"], entry.get("writer")) for key, entry in agent.entries().items()}

        def restart(agent: Agent, program: Path) -> Agent:
            agent.stop(signal.SIGTERM)
            return self.start(program, agent.name, agent.port)
        released, today = last_program(), self.build / "bruit"
        new, old = self.start(today, "new", 17001), self.start(released, "old", 17002, "-join", address(17001))
        for key in "kept", "replaced", "deleted":
            new.command("kv", "put", "-ack=2", "-timeout=60s", key, "from new")
        new.command("kv", "delete", "-ack=2", "-timeout=60s", "deleted")
        old.command("kv", "put", "-ack=2", "-timeout=60s", "replaced", "from old")
        expected = {"kept": ("from new", "new"), "replaced": ("from old", None)}
        wait_until(lambda: writers(new) == expected and new.json("kv", "stat")["sync"] == "equal")

        # Only the release, after a start from its disk, can tell a newcomer of the keys.
        new.kill()
        old.wait("-node=new", "-status=failed")
        old = restart(old, released)
        late = self.start(today, "late", 17003, "-join", address(17002))
        wait_until(lambda: writers(late) == {**expected, "kept": ("from new", None)})  # it has not seen that name
        new = self.start(today, "new", 17001)
        wait_until(lambda: writers(late) == expected)

        # A rollback opens the disk of today, and the next upgrade finds the name among the remembered members.
        new.kill()
        old.kill()
        late = restart(late, released)
        late.wait_for_values({"kept": "from new", "replaced": "from old"})
        late = restart(late, today)
        wait_until(lambda: writers(late) == expected)


class Files(Case):
    """The last release opens what this build has written."""

    def start(self, program: Path, name: str, port: int) -> Agent:
        return Agent(self, program, name, port, "-server", "-bootstrap-expect=2", f"-data-dir=data-{name}",
                     f"-retry-join={address(17001)}", f"-retry-join={address(17002)}", as_consul=True)

    def test_servers_keep_an_external_node_there_and_back(self) -> None:
        def shows_node(agent: Agent) -> bool:
            return [each["Node"] for each in agent.read("catalog/service/db")] == ["rds"]
        today, ports = self.build / "bruit", {"a": 17001, "b": 17002}
        agents = {name: self.start(today, name, port) for name, port in ports.items()}
        agents["a"].wait("-synced", "-members=2")
        agents["a"].put("catalog/register", {"Node": "rds", "Address": "10.9.0.7", "Service": {"Service": "db"}})
        wait_until(lambda: not list(self.scratch.glob("data-*/bruit/awaits-server")))
        for program in last_program(), today:
            for name, port in ports.items():
                agents[name].stop(signal.SIGTERM)
                agents[name] = self.start(program, name, port)
                agents[name].wait("-synced", "-members=2")
                wait_until(lambda: all(map(shows_node, agents.values())))
            agents["a"].command("backup", self.scratch / "backup")
            agents["a"].put("catalog/deregister", {"Node": "rds"})
            wait_until(lambda: not shows_node(agents["b"]))
            output_of(last_program(), "restore", self.scratch / "backup", SERF_RPC_ADDR=agents["b"].rpc_text)
            wait_until(lambda: all(map(shows_node, agents.values())))

    def test_the_commands_of_each_release_keep_flags_at_the_agent_of_the_other(self) -> None:
        programs = [last_program(), self.build / "bruit"]
        for port, (program, client) in enumerate([programs, programs[::-1]], 17001):
            agent = Agent(self, program, "a", port, "-http-addr", address(port + 200))
            agent.client = client
            agent.put("kv/colour?flags=7", "red")
            agent.command("backup", self.scratch / "backup")
            agent.command("kv", "delete", "colour")
            agent.command("restore", self.scratch / "backup")
            self.assertEqual(agent.read("kv/colour")[0]["Flags"], 7)

    def test_a_wrapper_keeps_its_check_over_crashes_there_and_back(self) -> None:
        def start(program: Path) -> Agent:
            return Agent(self, program, "a", 17001, "-http-addr", address(17201), "-data-dir=data")

        def checks() -> list[tuple[str, str]]:
            return [(each["Type"], each["Status"]) for each in agent.read("agent/checks").values()]
        today = self.build / "bruit"
        agent = start(today)
        wrapper = self.enterContext(subprocess.Popen(
            [today, "service", "run", "-rpc-addr=" + agent.rpc_text, "-name=web", "-drain=0s", "--", "sleep", "600"],
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        self.addCleanup(wrapper.terminate)
        wait_until(lambda: checks() == [("process", "passing")])
        agent.put("agent/service/register", {"Name": "db"})  # the answer says that the file is saved
        for program in last_program(), today:
            agent.kill()
            agent = start(program)
            wait_until(lambda: checks() == [("process", "passing")])

    def test_the_release_joins_with_the_files_of_accept(self) -> None:
        def start(program: Path, name: str, port: int, *flags: str) -> Agent:
            return Agent(self, program, name, port, "-tls-name={name}.bruit.internal", f"-tls-ca-file={name}/ca.pem",
                         f"-tls-cert-file={name}/member.pem", f"-tls-key-file={name}/member-key.pem", *flags)
        today, folder = self.build / "bruit", self.scratch
        output_of("sh", "-ec", f"cd {folder}; {today} init -node=a -config-dir=a {address(17001)}")
        first = start(today, "a", 17001)
        output_of("sh", "-ec", f"""cd {folder}; {today} invite -rpc-addr={first.rpc_text} -group=worker >line
                                   {today} accept -node=b -config-dir=b.worker line""")
        start(last_program(), "b.worker", 17002, "-join", address(17001)).wait("-synced", "-members=2")
