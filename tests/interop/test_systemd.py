"""The agent under a service manager. The test plays systemd's side of the notification protocol."""
import os
import signal
import socket
import tempfile
from unittest import mock

from support import GOSSIP_PORT, interop, until


def start_supervised(lab, path, flags=(), **environment):
    manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    manager.bind(path.replace("@", "\0"))
    manager.settimeout(120)
    with mock.patch.dict(os.environ, NOTIFY_SOCKET=path, WATCHDOG_USEC="400000", **environment):
        return lab.agent("ours", flags=flags), lambda: manager.recv(1000).decode()


def next_news(receive):
    return next(message for message in iter(receive, None) if message != "WATCHDOG=1")


# With nobody to join, the agent is ready at once. The watchdog belongs to another process, so it gets nothing.
@interop(needs_serf=False, ours_only=True)
def test_a_lone_agent_is_ready_and_announces_its_stop(lab):
    with tempfile.TemporaryDirectory() as folder:
        agent, receive = start_supervised(lab, folder + "/notify", WATCHDOG_PID="1")
        assert receive() == "READY=1\nSTATUS=Live members: 1"
        agent.process.send_signal(signal.SIGHUP)
        assert receive().startswith("RELOADING=1\nMONOTONIC_USEC=")
        assert receive() == "READY=1\nSTATUS=Live members: 1"
        agent.leave("rpc")
        assert receive().startswith("STATUS=Stopping\nEXTEND_TIMEOUT_USEC=")
        assert receive() == "STOPPING=1"


# The seed accepts the connection and is silent. The agent is ready when that attempt has failed, and not before.
@interop(needs_serf=False, ours_only=True)
def test_readiness_waits_for_the_first_attempt_to_join(lab):
    address = lab.block.address(1)
    with socket.create_server((address, GOSSIP_PORT)) as seed:
        _, receive = start_supervised(lab, "@bruit-" + address, ["-retry-join=" + address])
        with seed.accept()[0]:
            assert [receive(), receive()] == ["WATCHDOG=1"] * 2
    assert next_news(receive).startswith("READY=1\nSTATUS=Alone, still trying to join: ")
    lab.agent("ours")
    until(lambda: next_news(receive).endswith("Live members: 2"), 60, "the status shows the join")


@interop({"join": {"flag": "-join="}, "retry-join": {"flag": "-retry-join="}}, needs_serf=False, ours_only=True)
def test_a_ready_agent_knows_the_cluster(lab, flag):
    seed = lab.agent("ours")
    _, receive = start_supervised(lab, "@bruit-" + seed.address, [flag + seed.gossip_address])
    assert next_news(receive) == "READY=1\nSTATUS=Live members: 2"


@interop({name: {"detector": name} for name in ("swim", "heartbeat")}, needs_serf=False, ours_only=True)
def test_signs_of_life_go_on_over_several_rounds(lab, detector):
    _, receive = start_supervised(lab, "@bruit-" + lab.block.address(0), ["-detector=" + detector])
    assert [receive() for _ in range(25)].count("WATCHDOG=1") > 20
