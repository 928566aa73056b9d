#!/usr/bin/env python3
"""TLS between members beside the shared key, among 50 agents with data directories.

    bench/tls.py [PART...]          all parts, in about six minutes
    bench/tls.py --quick --n 5      shows that it runs

    rest      private memory and CPU of an idle agent
    topics    CPU of all agents for a message
    crash     from kill -9 until the last agent knows
    revoke    from the start of `bruit revoke` until the last agent has shut the member out; beside a change of the key
    move      the move to TLS and a change of authority, under writes and messages; beside a change of the key in files

Prints a Markdown table: medians, with the range in brackets. It fails if a write or a message is lost, if a healthy
agent is reported as failed, or if a revoked one learns a later write. bench/README.md has the methods.
"""
import argparse
import base64
import contextlib
import json
import os
import statistics
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import agents
import common
from common import now
from rig.rpc import RpcError
from rig.waiting import until

KEY, TLS = "shared key", "TLS"
NETWORKS = {KEY: 74, TLS: 75}
OLD_KEY, NEW_KEY = (base64.b64encode(os.urandom(32)).decode() for _ in range(2))
SETTLING_S = 12
# Bytes of a message, how many make a round, and the seconds between two.
MESSAGES = {"200 B": (200, 100, 0.02), "10 kB": (10_000, 50, 0.04), "1 MiB": (1 << 20, 3, 0.5)}

Rows = dict[str, dict[str, list[float]]]    # by row, whose name ends in its unit, and by column


class SecuredCluster:
    """Each agent has certificates of two authorities at hand, which the shared key leaves unused."""

    def __init__(self, stack: contextlib.ExitStack, options: argparse.Namespace, kind: str) -> None:
        self.kind, self.program = kind, os.path.abspath(options.build + "/bruit")
        self.folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.agents = [agents.Agent(self.program, NETWORKS[kind], i) for i in range(options.n)]
        self.logs = agents.Logs()
        stack.callback(self.logs.stop)
        for authority in ("old", "new"):
            self.run("tls", "ca", "-out=" + authority)
            self.run("tls", "cert", "-out=" + authority, f"-ca-file={authority}/ca.pem",
                     f"-ca-key-file={authority}/ca-key.pem", *(agent.name for agent in self.agents))
        (self.folder / "both.pem").write_text("".join((self.folder / f"{each}/ca.pem").read_text()
                                                      for each in ("old", "new")))
        self.settings: dict[str, Any] = {"tls_name": "{name}.bruit.internal", "tls_ca_file": "old/ca.pem"}
        self.settings |= {"tls_mode": "require"} if kind == TLS else {"tls_mode": "off", "encrypt_key": OLD_KEY}
        self.issuer = "old"
        for agent in self.agents:
            self.start(agent)
            stack.callback(common.end, agent.process)
        self.await_alive()

    def write_settings(self, agent: agents.Agent) -> None:
        stem = f"{self.issuer}/{agent.name}"
        own = {"tls_cert_file": stem + ".pem", "tls_key_file": stem + "-key.pem"}
        (self.folder / f"{agent.name}.json").write_text(json.dumps(self.settings | own))

    def start(self, agent: agents.Agent) -> None:
        self.write_settings(agent)
        seeds = [] if agent is self.agents[0] else ["-retry-join=" + self.agents[0].gossip_address]
        agent.start(f"-config-file={agent.name}.json", "-data-dir=" + agent.name, *seeds, cwd=self.folder)
        self.logs.add(agent)
        agent.wait_ready()

    def run(self, *words: str) -> str:
        done = subprocess.run([self.program, *words], cwd=self.folder, capture_output=True, text=True, check=False,
                              env=os.environ | {"SERF_RPC_ADDR": self.agents[0].rpc_text})
        if done.returncode != 0:
            raise SystemExit(f"bruit {' '.join(words)} has failed:\n{done.stdout}{done.stderr}")
        return done.stdout

    def await_alive(self) -> None:
        until(lambda: all(agent.alive_count() == len(self.agents) for agent in self.agents), 90, "all agree")

    def cpu_seconds(self) -> list[float]:
        """By the clock of each process, which also has the threads that have ended."""
        return [time.clock_gettime(~agent.process.pid << 3 | 2) for agent in self.agents]

    def await_report(self, mark: int, what: str, subject: agents.Agent) -> float:
        """When the last agent has logged it."""
        missing = {agent.name for agent in self.agents}
        times = [0.0]

        def is_last(report: tuple[float, str, str, str]) -> bool:
            if report[2:] == (what, subject.name) and report[1] in missing:
                missing.remove(report[1])
                times.append(report[0])
            return not missing
        if not self.logs.wait(mark, is_last, 30):
            raise SystemExit(f"{sorted(missing)} do not report '{what}' of {subject.name}")
        return max(times)

    def expect_no_failure(self, mark: int) -> None:
        names = {agent.name for agent in self.agents}
        wrong = [report for report in self.logs.since(mark)
                 if report[2] in ("failed", "leave") and report[1] in names and report[3] in names]
        if wrong:
            raise SystemExit(f"{self.kind}: healthy agents were reported: {wrong[:5]}")


def count_messages(agent: agents.Agent, topic: str) -> int:
    return sum(row["Messages"] for row in agent.ask("topic-list", {"Prefix": topic})["Topics"])


def add(rows: Rows, row: str, column: str, *values: float) -> None:
    rows.setdefault(row, {}).setdefault(column, []).extend(values)


def measure_rest(clusters: list[SecuredCluster], options: argparse.Namespace, rows: Rows) -> None:
    before, begun = [cluster.cpu_seconds() for cluster in clusters], now()
    time.sleep(options.seconds)
    for cluster, earlier in zip(clusters, before, strict=True):
        used = [after - first for first, after in zip(earlier, cluster.cpu_seconds(), strict=True)]
        add(rows, "CPU of an idle agent, % of a core", cluster.kind, *(100 * each / (now() - begun) for each in used))
        add(rows, "its private memory, MiB", cluster.kind,
            *(common.memory(agent.process.pid)["private"] / 1024 for agent in cluster.agents))


def publish_round(cluster: SecuredCluster, topic: str, size: int, count: int, pause: float) -> float:
    """Seconds of CPU for each message. Asking whether all have arrived comes afterwards, since it costs CPU too."""
    before = sum(cluster.cpu_seconds())
    with contextlib.closing(cluster.agents[0].open_rpc()) as rpc:
        for _ in range(count):
            rpc.call("topic-publish", {"Topic": topic, "Payload": os.urandom(size)})
            time.sleep(pause)
    time.sleep(0.5)
    used = sum(cluster.cpu_seconds()) - before
    until(lambda: all(count_messages(agent, topic) == count for agent in cluster.agents), 30, "all messages")
    return used / count


def measure_topics(clusters: list[SecuredCluster], options: argparse.Namespace, rows: Rows) -> None:
    for cluster in clusters:
        publish_round(cluster, "first", 200, 10, 0.1)   # the links open
    for turn in range(options.runs):
        for label, shape in MESSAGES.items():
            for cluster in clusters:
                add(rows, f"CPU of all agents for a message of {label}, ms", cluster.kind,
                    1000 * publish_round(cluster, f"{label}/{turn}/", *shape))


def measure_crashes(clusters: list[SecuredCluster], options: argparse.Namespace, rows: Rows) -> None:
    for _ in range(options.runs):
        for cluster in clusters:
            victim, mark = cluster.agents.pop(), cluster.logs.mark()
            killed_at = victim.crash()
            add(rows, "a crash is known to all, ms", cluster.kind,
                1000 * (cluster.await_report(mark, "failed", victim) - killed_at))
            time.sleep(3)   # the ring of watch links closes
            cluster.expect_no_failure(mark)
            cluster.run("force-leave", victim.name)


def revoke_one(cluster: SecuredCluster, rows: Rows) -> None:
    thief, mark, begun = cluster.agents.pop(), cluster.logs.mark(), now()
    cluster.run("revoke", "-signer=old/ca.pem", thief.name)
    add(rows, "the commands for a revocation or a new key return, ms", TLS, 1000 * (now() - begun))
    add(rows, "a revocation is in force on all, ms", TLS, 1000 * (cluster.await_report(mark, "leave", thief) - begun))
    cluster.run("kv", "put", f"-ack={len(cluster.agents)}", "after/" + thief.name, "secret")
    time.sleep(3)
    with contextlib.suppress(RpcError):     # it may refuse to say that there is nothing
        if thief.ask("kv-get", {"Key": "after/" + thief.name})["Entries"]:
            raise SystemExit(f"the revoked {thief.name} has learnt a later write")
    cluster.expect_no_failure(mark)


def measure_revocations(clusters: list[SecuredCluster], options: argparse.Namespace, rows: Rows) -> None:
    keys = [OLD_KEY, NEW_KEY]
    for _ in range(options.runs):
        begun = now()
        for step in ("-install=" + keys[1], "-use=" + keys[1], "-remove=" + keys[0]):
            clusters[0].run("keys", step)
        add(rows, "the commands for a revocation or a new key return, ms", KEY, 1000 * (now() - begun))
        keys.reverse()
        revoke_one(clusters[1], rows)


@contextlib.contextmanager
def traffic(cluster: SecuredCluster, row: str, column: str, rows: Rows) -> Iterator[None]:
    """The agents in turn write a key and publish a message. At the end, each must have all of them."""
    is_over, sent, name = threading.Event(), [0], f"{row} ({column})"

    def send() -> None:
        while not is_over.wait(0.05):
            with contextlib.closing(cluster.agents[sent[0] % len(cluster.agents)].open_rpc()) as rpc:
                rpc.call("kv-put", {"Key": f"{name}/{sent[0]}", "Value": "v"}, has_answer=True)
                rpc.call("topic-publish", {"Topic": name, "Payload": b"m"})
            sent[0] += 1

    def has_all(agent: agents.Agent) -> bool:
        entries = agent.ask("kv-list", {"Prefix": name + "/", "After": "", "Limit": 100_000})
        count = len(entries["Entries"])
        while not entries["Last"]:
            entries = agent.ask("kv-list", {"Prefix": name + "/", "After": entries["Entries"][-1]["Key"]})
            count += len(entries["Entries"])
        return count == sent[0] == count_messages(agent, name)

    thread, mark, begun = threading.Thread(target=send, daemon=True), cluster.logs.mark(), now()
    thread.start()
    yield
    add(rows, f"{row}: time, s", column, now() - begun)
    time.sleep(6)   # until the last old connection has been replaced
    if not thread.is_alive():
        raise SystemExit(f"{name}: an agent has refused a write or a message")
    is_over.set()
    thread.join()
    until(lambda: all(map(has_all, cluster.agents)), 60, f"{name}: each agent has all writes and messages")
    cluster.expect_no_failure(mark)
    add(rows, f"{row}: writes meanwhile, and as many messages; none lost, nobody failed", column, sent[0])


def take_step(cluster: SecuredCluster, verdict: str, **settings: Any) -> None:
    cluster.settings |= settings
    for agent in cluster.agents:
        cluster.write_settings(agent)
        agent.ask("reload")
    doctor = [cluster.program, "doctor", "-rpc-addr=" + cluster.agents[0].rpc_text]
    until(lambda: verdict in subprocess.run(doctor, capture_output=True, text=True, check=False).stdout, 60,
          "doctor says: " + verdict)


def measure_move(cluster: SecuredCluster, rows: Rows) -> None:
    with traffic(cluster, "a new key or authority", KEY, rows):
        take_step(cluster, "that answer have the same", decrypt_keys=[NEW_KEY])
        take_step(cluster, "that answer have the same", encrypt_key=NEW_KEY, decrypt_keys=[OLD_KEY])
        take_step(cluster, "No faults", decrypt_keys=[])
    with traffic(cluster, "the move to TLS", TLS, rows):
        take_step(cluster, "go on with send", tls_mode="accept")
        take_step(cluster, "go on with require", tls_mode="send")
        take_step(cluster, "live members require it", tls_mode="require")
    with traffic(cluster, "a new key or authority", TLS, rows):
        take_step(cluster, "0 from no. 2: go on", tls_ca_file="both.pem")
        cluster.issuer = "new"
        take_step(cluster, f"{len(cluster.agents)} from no. 2: go on")
        take_step(cluster, "No faults", tls_ca_file="new/ca.pem")


def print_table(count: int, rows: Rows) -> None:
    def cell(values: list[float]) -> str:
        spread = f" ({min(values):.3g} to {max(values):.3g})" if len(values) > 1 else ""
        return f"{statistics.median(values):.3g}{spread}" if values else ""

    print(f"| {count} agents | {KEY} | {TLS} | difference | ratio |\n|---|---|---|---|---|")
    for row, columns in rows.items():
        key, tls = columns.get(KEY, []), columns.get(TLS, [])
        compared = [statistics.median(each) for each in (key, tls) if each and "writes" not in row]
        against = f"{compared[1] - compared[0]:+.3g} | {compared[1] / compared[0]:.2f}" if len(compared) == 2 else "|"
        if len(compared) == 2 and common.overlap(common.figure(key), common.figure(tls)):
            against = "ranges overlap |"
        print(f"| {row} | {cell(key)} | {cell(tls)} | {against} |")


def main() -> None:
    side_by_side = {"rest": measure_rest, "topics": measure_topics, "crash": measure_crashes,
                    "revoke": measure_revocations}
    parser = common.paths(argparse.ArgumentParser(description=__doc__,
                                                  formatter_class=argparse.RawDescriptionHelpFormatter))
    parser.add_argument("parts", nargs="*", metavar="PART")
    parser.add_argument("--n", type=int, default=50, help="agents in each cluster (default 50)")
    parser.add_argument("--runs", type=int, default=3, help="of messages, crashes and revocations (default 3)")
    parser.add_argument("--seconds", type=float, default=60, help="of rest (default 60)")
    options = parser.parse_args()
    if options.quick:
        options.runs, options.seconds = 1, 10
    parts = options.parts or [*side_by_side, "move"]
    if not set(parts) <= {*side_by_side, "move"} or options.n < 2 * options.runs + 2:
        parser.error("a part is unknown, or --n is too small: each run takes two agents away")
    common.allow_files(20 * options.n + 100)
    rows: Rows = {}
    if set(parts) & set(side_by_side):
        with contextlib.ExitStack() as stack:
            clusters = [SecuredCluster(stack, options, kind) for kind in (KEY, TLS)]
            time.sleep(SETTLING_S)
            for name in (name for name in side_by_side if name in parts):
                common.progress(name)
                side_by_side[name](clusters, options, rows)
    if "move" in parts:
        common.progress("move")
        with contextlib.ExitStack() as stack:
            measure_move(SecuredCluster(stack, options, KEY), rows)
    print_table(options.n, rows)


if __name__ == "__main__":
    main()
