"""Agents on unusual hosts. Each test has network namespaces of its own."""
import contextlib
import socket
import subprocess

from support import Skip, inside, interop, until


def add_ipv6(network, address):
    try:
        network.ip(network.sides[0], f"addr add {address}/64 dev net nodad")
    except subprocess.CalledProcessError as error:
        raise Skip(f"no IPv6: {error.stderr}") from error


# The host has no IPv4 address. Agents on 0.0.0.0 advertise the IPv6 address, and gossip and RPC work over it.
@interop(needs_serf=False)
def test_the_default_address_includes_ipv6(lab, network):
    add_ipv6(network, "fd81::1")
    host = {"address": "fd81::1", "namespace": network.sides[0]}
    first = lab.agent("ours", bind="0.0.0.0:7946", rpc_address=("::1", 7373), flags=["-rpc-addr=:7373"], **host)
    lab.agent("ours", bind="0.0.0.0:7947", port=7947, rpc_address=("127.0.0.1", 7374), join=first,
              flags=["-rpc-addr=:7374", "-advertise=[fd81::1]:7947"], **host)
    lab.agree()
    until(lambda: first.log_since(0, "RPC addr: '0.0.0.0:7373'"), 60, "the banner that scripts read")
    # Only datagrams carry the acknowledgements.
    until(lambda: lab.command("ours", "reachability", "-rpc-addr=[::1]:7373", namespace=first.namespace)[0] == 0,
          60, "both agents answer a query")


# IPv6 is switched off. Agents on 0.0.0.0 still work, and know each other by plain IPv4 addresses.
@interop(needs_serf=False)
def test_the_default_address_works_without_ipv6(lab, network):
    try:
        with inside(network.sides[0]), open("/proc/sys/net/ipv6/conf/all/disable_ipv6", "w") as setting:
            setting.write("1")
    except OSError as error:
        raise Skip(f"cannot switch IPv6 off: {error}") from error
    agent = None
    for port in (7946, 7947):
        agent = lab.agent("ours", namespace=network.sides[0], address="127.0.0.9", port=port, bind=f"0.0.0.0:{port}",
                          rpc_address=("127.0.0.9", port + 10), join=agent,
                          flags=[f"-rpc-addr=:{port + 10}", f"-advertise=127.0.0.9:{port}"])
    lab.agree()
    until(lambda: lab.command("ours", "reachability", "-rpc-addr=127.0.0.9:7956", namespace=agent.namespace)[0] == 0,
          60, "both agents answer a query")


# While the agent is stalled, 400 clients and 400 members connect. The kernel must complete all connections.
@interop(needs_serf=False)
def test_connections_wait_for_a_stalled_agent(lab, network):
    agent = lab.agent("ours", namespace=network.sides[0])
    agent.pause()
    for address in (agent.rpc_address, (agent.address, agent.port)):
        with inside(agent.namespace), contextlib.ExitStack() as connections:
            for _ in range(400):
                connections.enter_context(socket.create_connection(address, 20))
