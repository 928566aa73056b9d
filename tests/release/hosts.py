"""Hosts on a private network. Each has a network namespace, so an agent's peers are neither loopback nor its own."""
import os
import subprocess
from pathlib import Path
from unittest import SkipTest

from agents import Agent
from support import Case

import rig.agent
from rig.linux import become_root_of_own_namespace, inside, new_namespace
from rig.waiting import Skip


def address_of(host: int) -> str:
    return f"10.91.0.{host}"


class PrivateNetwork:
    """It lasts as long as the test."""

    def __init__(self, case: Case, hosts: range) -> None:
        try:
            if os.geteuid() != 0:
                become_root_of_own_namespace()
            switch, self.namespaces = new_namespace(), {host: new_namespace() for host in hosts}
        except Skip as reason:
            raise SkipTest(str(reason)) from None
        for namespace in switch, *self.namespaces.values():
            case.addCleanup(os.close, namespace)
        ip(switch, "link add switch type bridge", "link set switch up")
        for host, namespace in self.namespaces.items():
            ip(switch, f"link add host{host} type veth peer name net netns /proc/{os.getpid()}/fd/{namespace}",
               f"link set host{host} master switch up")
            ip(namespace, "link set lo up", f"addr add {address_of(host)}/24 dev net", "link set net up")


def ip(namespace: int, *commands: str) -> None:
    with inside(namespace):
        subprocess.run(["ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)


class HostAgent(Agent):
    """The agent nHOST. It chooses its addresses for gossip and RPC itself."""

    def __init__(self, case: Case, program: Path, network: PrivateNetwork, host: int, *flags: str) -> None:
        rig.agent.Agent.__init__(self, str(program), f"n{host}", address_of(host),
                                 rpc_address=("127.0.0.1", rig.agent.RPC_PORT), namespace=network.namespaces[host])
        self.client = program
        self.spawn([str(program), "agent", "-node=" + self.name, self.http_flag, *flags], cwd=case.scratch)
        case.addCleanup(self.kill)
        self.wait("-node", self.name)
