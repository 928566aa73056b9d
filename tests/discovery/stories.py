"""Stories of commands on hosts with networks of their own.

In a story, `HOST& command` starts a program, and `HOST$ command` is repeated until it prints the lines below it. Each
host has a folder, its name, and the next address of 10.82.0.0/24.
"""
import os
import re
import shutil
import subprocess
from typing import Any

from harness import SECONDS, folder
from programs import program, start
from support import PATIENCE, Network, become_root_of_own_namespace, step, until

STEP = re.compile(r"^(\w+)([&$]) (.*)\n((?:(?!\w+[&$] ).*\n)*)", re.MULTILINE)
ENTER = 'mount --bind ../hosts /etc/hosts && hostname "$0" && exec sh -c "$1"'


class Site:
    """Hosts on one bridge. On them, `consul` is the given program, and `bruit` is bruit."""

    def __init__(self, lab: Any, consul: str, files: str | None = None) -> None:
        if os.geteuid() != 0:
            become_root_of_own_namespace()
        self.lab, self.files, self.root = lab, files, folder(lab)
        self.hosts: dict[str, int] = {}
        self.hub = Network.new_namespace()
        Network.ip(self.hub, "link add hub up type bridge")
        os.mkdir(self.root + "/bin")
        os.symlink(os.path.abspath(consul), self.root + "/bin/consul")
        os.symlink(os.path.abspath(lab.binaries["ours"]), self.root + "/bin/bruit")
        self.environment = {"PATH": self.root + "/bin:" + os.environ["PATH"], "CHECKPOINT_DISABLE": "1",
                            "BRUIT_IN_MEMORY": "1", "TMPDIR": self.root}
        for name in ("curl", "dig", "mount"):
            program(name)

    def add_host(self, name: str) -> None:
        number = len(self.hosts) + 1
        self.hosts[name] = namespace = Network.new_namespace()
        Network.ip(namespace, f"link add eth0 type veth peer name port{number} netns /proc/{os.getpid()}/fd/{self.hub}")
        Network.ip(self.hub, f"link set port{number} up master hub")
        for words in ("link set lo up", "link set eth0 up", f"addr add 10.82.0.{number}/24 dev eth0"):
            Network.ip(namespace, words)
        if self.files is not None:
            shutil.copytree(self.files, f"{self.root}/{name}")
        os.makedirs(f"{self.root}/{name}", exist_ok=True)
        with open(self.root + "/hosts", "a", encoding="ascii") as file:
            file.write(("127.0.0.1 localhost\n" if number == 1 else "") + f"10.82.0.{number} {name}\n")

    def argv(self, host: str, command: str) -> list[str]:
        return ["nsenter", f"--net=/proc/{os.getpid()}/fd/{self.hosts[host]}", "unshare", "--mount", "--uts",
                "sh", "-c", ENTER, host, command]

    def expect(self, host: str, command: str, wanted: str) -> None:
        """A command without output must succeed."""
        outputs = []

        def answers() -> bool:
            done = subprocess.run(self.argv(host, command), cwd=f"{self.root}/{host}", env=self.environment,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False,
                                  timeout=SECONDS * PATIENCE)
            outputs.append(done.stdout)
            return done.stdout == wanted and (wanted != "" or done.returncode == 0)
        until(answers, SECONDS, lambda: f"{command}\nprints\n{outputs[-1]}and not\n{wanted}")

    def play(self, story: str) -> None:
        steps = STEP.findall(story)
        assert steps
        for host in dict.fromkeys(host for host, *_ in steps if host not in self.hosts):
            self.add_host(host)
        for host, kind, command, wanted in steps:
            step(f"{host}{kind} {command}")
            if kind == "$":
                self.expect(host, command, wanted)
            else:
                start(self.lab, *self.argv(host, "exec " + command), cwd=f"{self.root}/{host}", env=self.environment)


def real_consul() -> str:
    return str(program("consul", "tools/clients consul"))
