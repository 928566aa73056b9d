#!/usr/bin/env python3
"""Plays a bad night among ten agents with tokens and disks. test_night.py reads its story from one of them.

    tests/discovery/night.py BRUIT FOLDER

plays it, and keeps the agents up until Ctrl-C, for a person who wants to read it. `FOLDER/bruit` then is the command on
the host ops-1 with the administrator's token, and `FOLDER/on-ops-1` runs any program there, such as a browser.
"""
import os
import re
import shlex
import signal
import sys
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1] / "interop"))

from harness import SECONDS, Node, becomes, folder, write_file  # noqa: E402
from rig import msgpack  # noqa: E402
from rig.rpc import Rpc  # noqa: E402
from support import Failure, Lab, Network, step, until  # noqa: E402

TOKENS = {"admin": ("write", ""), "deploy": ("write", "service:web key:app/web/"),
          "cleanup-cron": ("write", "key:app/"), "importer": ("write", "key:import/"),
          "web-team": ("read", "service:web key:app/web/")}
WEST = ("ops-1", "web-1", "web-2", "api-1", "db-1", "db-2", "cache-1")
EAST = ("web-3", "api-2", "batch-1")
CACHES = 20
FLAPS = 40
WRITES = 100_000


def secret_of(name: str) -> str:
    return f"the-secret-of-{name}"


class Host(Node):
    """An agent with a disk and TOKENS. The helpers of the harness send the administrator's."""

    def __init__(self, lab: Any, name: str, flags: tuple[str, ...] = (), **options: Any) -> None:
        lines = (f"{right} {secret_of(token)} name={token} {scopes}\n" for token, (right, scopes) in TOKENS.items())
        super().__init__(lab, name, ["-token-file=" + write_file(lab, "tokens", "".join(lines)),
                                     "-data-dir=" + folder(lab), "-log-level=info", *flags], **options)

    def send(self, method: str, path: str, body: Any = None, headers: dict[str, str] | None = None) -> Any:
        return super().send(method, path, body, {"X-Consul-Token": secret_of("admin"), **(headers or {})})

    def change(self, token: str, method: str, path: str, body: Any = None) -> None:
        self.request(method, path, body, {"X-Consul-Token": secret_of(token)}).expect(200)

    def words(self, command: str, *words: str, token: str = "admin") -> list[str]:
        return [*command.split(), "-rpc-addr=" + self.rpc_text, "-rpc-auth=" + secret_of(token), *words]

    def run(self, command: str, *words: str, token: str = "admin") -> tuple[int, str, str]:
        return self.lab.command("ours", *self.words(command, *words, token=token), namespace=self.namespace)

    def history(self, *words: str, token: str = "admin") -> str:
        code, output, errors = self.run("history", *words, token=token)
        if code != 0:
            raise Failure(f"history {words} exits with {code}: {output}{errors}")
        return output + errors

    def tells(self, words: tuple[str, ...], *patterns: str) -> str:
        """Waits until the history has all these regular expressions, and returns it."""
        told = [""]

        def missing() -> list[str]:
            return [pattern for pattern in patterns if not re.search(pattern, told[-1])]
        until(lambda: told.append(self.history(*words)) or not missing(), SECONDS,
              lambda: f"{self.name} tells {missing()} in:\n{told[-1]}")
        return told[-1]

    def write_rows(self, prefix: str, count: int) -> None:
        rpc = Rpc(self.rpc_address, self.namespace, timeout=4 * SECONDS)
        rpc.call("auth", {"AuthKey": secret_of("importer")})
        for first in range(0, count, 500):
            numbers = range(first, min(first + 500, count))
            rpc.socket.sendall(b"".join(msgpack.pack({"Command": "kv-put", "Seq": 10 + number}) +
                                        msgpack.pack({"Key": f"{prefix}{number}", "Value": b"x"})
                                        for number in numbers))
            for _ in numbers:
                if error := rpc.read()["Error"] or rpc.read().get("Error"):
                    raise Failure(f"a write of the flood fails: {error}")
        rpc.close()

    def await_ready(self) -> None:
        until(lambda: self.get("bruit/ready").status == 200, 4 * SECONDS, f"{self.name} is ready")

    def alive(self) -> int:
        return sum(member["Status"] == 1 for member in self.read("agent/members"))

    def healthy(self, service: str) -> list[str]:
        return sorted(self.instances(service + "?passing&stale"))

    def has(self, key: str) -> bool:
        return self.get(f"kv/{key}?stale").status == 200


def service(name: str, instance: str) -> dict[str, Any]:
    return {"Name": name, "ID": instance, "Port": 8080, "Check": {"TTL": "24h", "Status": "passing"}}


class Night:
    """Each act waits until ops-1 has seen it."""

    def __init__(self, lab: Any, network: Network) -> None:
        self.network, self.hosts = network, dict[str, Host]()
        for number, name in enumerate(WEST + EAST, 1):
            side = 1 if name in WEST else 2
            self.hosts[name] = Host(lab, name, config={"reconnect_interval": "1s"}, join=self.hosts.get("ops-1"),
                                    tags={"zone": "west" if side == 1 else "east"}, namespace=network.sides[side - 1],
                                    address=network.add_address(side, number), client_address=f"127.0.0.{number}")
        self.ops = self.hosts["ops-1"]

    def play(self) -> None:
        for act in (self.set_up, self.deploy, self.flap, self.lose_host, self.partition, self.delete_key, self.flood,
                    self.restart):
            step(act.__name__)
            act()

    def await_members(self, count: int) -> None:
        running = [host for host in self.hosts.values() if host.is_running]
        becomes(lambda: [host.alive() for host in running], [count] * len(running), 2 * SECONDS)

    def set_up(self) -> None:
        self.await_members(10)
        for name, host in self.hosts.items():
            role = name.partition("-")[0]
            instances = {"web": ["web-v1"], "cache": [f"shard-{n}" for n in range(CACHES)], "api": ["api"],
                         "db": ["db"]}
            for instance in instances.get(role, []):
                host.put("agent/service/register", service(role, instance))
        for key in "app/web/version", "app/api/db_url", "app/api/timeout":
            self.ops.put("kv/" + key, "a value that no journal may hold")
        becomes(lambda: [len(self.ops.healthy(name)) for name in ("web", "api", "db", "cache")], [3, 2, 2, CACHES])

    def deploy(self) -> None:
        for done, name in enumerate(("web-1", "web-2", "web-3"), 1):
            host = self.hosts[name]
            host.change("deploy", "PUT", "agent/service/maintenance/web-v1?enable=true&reason=deploy+of+v2")
            becomes(lambda: len(self.ops.healthy("web")), 2)
            host.change("deploy", "PUT", "agent/service/deregister/web-v1")
            host.change("deploy", "PUT", "agent/service/register", service("web", "web-v2"))
            becomes(lambda: self.ops.healthy("web"), ["web-v1"] * (3 - done) + ["web-v2"] * done)
        self.hosts["web-1"].change("deploy", "PUT", "kv/app/web/version", "v2")

    def flap(self) -> None:
        for _ in range(FLAPS):
            self.hosts["api-1"].put("agent/check/fail/service:api?note=connection+pool+exhausted")
            becomes(lambda: len(self.ops.healthy("api")), 1)
            self.hosts["api-1"].put("agent/check/pass/service:api?note=ok")
            becomes(lambda: len(self.ops.healthy("api")), 2)

    def lose_host(self) -> None:
        self.hosts["cache-1"].kill()
        self.await_members(9)

    def partition(self) -> None:
        """The east loses the west. Meanwhile a key is deleted there, which the west learns only afterwards."""
        self.network.cut()
        becomes(lambda: (self.ops.alive(), self.hosts["batch-1"].read("bruit/ready")["CutOff"]), (6, True), 2 * SECONDS)
        self.hosts["batch-1"].change("cleanup-cron", "DELETE", "kv/app/api/timeout?ack=1")
        self.network.heal()
        self.await_members(9)
        until(lambda: not self.ops.has("app/api/timeout"), 2 * SECONDS, "ops-1 learns of the delete")

    def delete_key(self) -> None:
        self.hosts["db-2"].change("cleanup-cron", "DELETE", "kv/app/api/db_url")
        until(lambda: not self.ops.has("app/api/db_url"), SECONDS, "ops-1 learns of the delete")

    def flood(self) -> None:
        """The agent that took the delete takes these writes too, each to a key of its own."""
        self.hosts["db-2"].write_rows("import/row-", WRITES)
        until(lambda: self.ops.has(f"import/row-{WRITES - 1}"), 4 * SECONDS, "ops-1 has the last write")

    def restart(self) -> None:
        """One host after the other, as in an upgrade. The dead host returns too."""
        for host in self.hosts.values():
            if host.is_running:
                host.agent.stop(signal.SIGTERM)
            host.start()
            host.await_ready()
        self.await_members(10)
        becomes(lambda: len(self.ops.healthy("cache")), CACHES)


def write_script(path: Path, line: str) -> None:
    path.write_text(f'#!/bin/sh\nexec {line} "$@"\n', encoding="utf-8")
    path.chmod(0o755)


def main(program: str, scripts: Path) -> None:
    network = Network()     # before the first thread
    lab = Lab({"ours": program})
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        night = Night(lab, network)
        night.play()
        as_root = "" if os.stat("/proc/1").st_uid == 0 else "--user --preserve-credentials "
        enter = f"nsenter --target {night.ops.process.pid} {as_root}--net env SERF_RPC_AUTH={secret_of('admin')} " \
                f"SERF_RPC_ADDR={night.ops.rpc_text}"
        scripts.mkdir(parents=True, exist_ok=True)
        write_script(scripts / "on-ops-1", enter)
        write_script(scripts / "bruit", f"{enter} {shlex.quote(program)}")
        print(f"The night is over. Ask {scripts / 'bruit'}. On ops-1 the page is {night.ops.url}, with the token "
              f"{secret_of('admin')}. Ctrl-C ends the agents.", flush=True)
        signal.pause()
    except KeyboardInterrupt:
        pass
    finally:
        lab.close()


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]), Path(sys.argv[2]).resolve())
