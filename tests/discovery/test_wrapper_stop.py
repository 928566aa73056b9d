"""What a stop costs under `bruit service run`: how long the command waits for its signal, and the wrapper's CPU."""
import contextlib
import os
import signal
import socket
import subprocess
import time
from pathlib import Path
from typing import Any

from harness import SECONDS, Node, becomes, discovery, folder, same
from processes import PORT, Wrapped, await_passing, command, states
from programs import start
from support import until

LINGERS = "trap 'echo got; read line; exit' TERM; echo ready; read line"


def state_of(pid: int) -> str:
    return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0]


def wrap_lingering_command(lab: Any, node: Node, drain: str) -> Any:
    wrapper = start(lab, *command(node, "run"), "-name=web", "-drain=" + drain, "--", "sh", "-c", LINGERS,
                    stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    lab.cleanup.callback(wrapper.stdin.close)
    assert "is registered" in wrapper.stderr.readline()
    wrapper.stdout.readline()
    return wrapper


@discovery({"drained": {"how": "drained"}, "deregistered": {"how": "deregistered"}, "at_once": {"how": "at_once"}})
def test_a_wrapper_sleeps_while_its_command_ends_that_was(lab: Any, how: str) -> None:
    node = Node(lab)
    wrapper = wrap_lingering_command(lab, node, "0s" if how == "at_once" else "10ms")
    if how == "deregistered":
        subprocess.run([*command(node, "deregister"), "web"], check=True, capture_output=True)
        assert "was deregistered" in wrapper.stderr.readline()
    wrapper.send_signal(signal.SIGTERM)
    assert "got" in wrapper.stdout.readline()
    until(lambda: all(state_of(wrapper.pid) == "S" for _ in range(100)), SECONDS, lambda: "the wrapper sleeps")


@discovery()
def test_a_late_confirmation_shortens_the_drain(lab: Any) -> None:
    node = Node(lab)
    wrapper = wrap_lingering_command(lab, node, "1h")
    lab.cleanup.callback(wrapper.send_signal, signal.SIGINT)
    node.agent.kill()
    wrapper.send_signal(signal.SIGTERM)
    assert any("has not confirmed yet" in note for note in wrapper.stderr)
    time.sleep(4.1)     # the input: longer than the wrapper allows for an absent agent
    node.start()
    note = wrapper.stderr.readline()
    assert "the command gets the signal in 59m" in note, note


@discovery()
def test_an_instance_that_waits_for_room_in_the_store_gets_its_drain(lab: Any) -> None:
    """It is listed the moment that there is room, and its wrapper hears of that up to 2 s later."""
    node = Node(lab, flags=["-kv-memory=128KiB"])
    node.register("large", Tags=[f"{i:0200}" for i in range(50)])   # it uses up the share of services
    first = Wrapped(lab, node)  # a full store refuses only a new ID
    await_passing(node)
    os.kill(first.pid, signal.SIGKILL)
    first.wrapper.wait(SECONDS)
    for size in (100000, 10000, 1000, 100, 10, 0):
        count = 0
        while node.request("PUT", f"kv/{size}/{count}", "x" * size).status == 200:
            count += 1
    web = Wrapped(lab, node, "-drain=1h", "-meta=note=" + "x" * 300)
    becomes(lambda: states(node), {"process": "passing"})
    becomes(lambda: "unpublished" in [found["id"] for found in node.read("bruit/doctor")["findings"]], True)
    web.wrapper.send_signal(signal.SIGTERM)
    web.await_log("the command gets the signal in 1h")


@discovery()
def test_a_wrapper_dials_once_more_if_its_command_ends_during_the_drain(lab: Any) -> None:
    node = Node(lab, flags=["-data-dir=" + folder(lab)])
    web = Wrapped(lab, node, "-drain=1h")
    web.await_log("is registered")
    node.agent.stop(signal.SIGTERM)
    web.wrapper.send_signal(signal.SIGTERM)
    web.await_log("has not confirmed yet")
    web.wrapper.send_signal(signal.SIGSTOP)
    lab.cleanup.callback(web.wrapper.send_signal, signal.SIGCONT)
    node.start()
    os.kill(web.pid, signal.SIGKILL)
    until(lambda: not os.path.exists(f"/proc/{web.pid}/fd/0"), SECONDS, "the command has ended")
    web.wrapper.send_signal(signal.SIGCONT)
    web.wrapper.wait(SECONDS)
    same(node.read("agent/services"), {})


@discovery()
def test_a_silent_agent_hardly_delays_the_end_of_the_wrapper(lab: Any) -> None:
    """Each further attempt to reach it would take 2 s, and there is one at least."""
    node = Node(lab)
    web = Wrapped(lab, node, "-drain=0s")
    web.await_log("is registered")
    node.pause()
    lab.cleanup.callback(node.resume)
    web.wrapper.send_signal(signal.SIGTERM)
    web.await_note("signal")
    web.wrapper.wait(SECONDS)
    assert time.time() - os.path.getmtime(web.path("signal")) < 2
    web.await_log("no agent has confirmed that web is out")


@discovery()
def test_a_wrapper_that_has_never_met_its_agent_drains(lab: Any) -> None:
    """The others may still name a predecessor with the same ID, and so send requests to this command."""
    node = Node(lab)
    node.agent.kill()
    web = Wrapped(lab, node, "-drain=1h")
    until(lambda: accepts(web.address, PORT), SECONDS, "the server listens")
    web.wrapper.send_signal(signal.SIGTERM)
    web.await_log("has not confirmed yet")
    node.start()
    web.await_log("is taken out; the command gets the signal in")


def accepts(host: str, port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((host, port)) == 0


@discovery({"first": {"drain": "0s"}, "second": {"drain": "1h"}})
def test_a_suspended_command_is_woken_for_a_stop_signal_that_is_the(lab: Any, drain: str) -> None:
    web = Wrapped(lab, Node(lab), "-drain=" + drain)
    web.await_log("is registered")
    os.kill(web.pid, signal.SIGSTOP)
    until(lambda: state_of(web.pid) == "T", SECONDS, "the command is suspended")
    web.wrapper.send_signal(signal.SIGTERM)
    if drain == "1h":
        web.await_log("the command gets the signal in 1h")
        web.wrapper.send_signal(signal.SIGINT)
    same(web.wrapper.wait(SECONDS), 7)


@discovery()
def test_a_suspended_command_is_critical_and_keeps_its_registration_and_reports(lab: Any) -> None:
    node = Node(lab, config={"check_deregister_interval_min": "1ms"})
    web = Wrapped(lab, node, "-ttl=1h")
    becomes(lambda: len(node.read("agent/checks")), 2)
    node.put("agent/check/pass/service:web")
    await_passing(node)
    os.kill(web.pid, signal.SIGSTOP)
    becomes(lambda: node.instances("web?passing"), [])
    same(node.read("agent/checks")["service:web:process"]["Output"], "The command is suspended")
    node.put("agent/check/register", {"Name": "impatient", "ServiceID": "web", "TTL": "1h",
                                      "DeregisterCriticalServiceAfter": "1ms"})
    node.register("witness", Check={"TTL": "1h", "DeregisterCriticalServiceAfter": "200ms"})
    becomes(lambda: list(node.read("agent/services")), ["web"])
    node.put("agent/check/deregister/impatient")
    os.kill(web.pid, signal.SIGCONT)
    await_passing(node)


@discovery({"once": {"is_repeated": False}, "repeated": {"is_repeated": True}})
def test_ctrl_c_reaches_the_program_that_a_script_waits_for(lab: Any, is_repeated: bool) -> None:
    """A shell acts on SIGINT only after its program has ended, so a terminal signals both."""
    keyboard, terminal = os.openpty()
    lab.cleanup.callback(os.close, keyboard)
    lab.cleanup.callback(os.close, terminal)
    wrapper = start(lab, "setsid", "--ctty", *command(Node(lab), "run"), "-name=web", "-drain=1s", "--",
                    "bash", "-c", "sh -c 'echo ready; exec sleep 1000'; echo never",
                    stdin=terminal, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    wrapper.stdout.readline()
    assert "is registered" in wrapper.stderr.readline()
    os.write(keyboard, b"\x03")
    assert "is taken out" in wrapper.stderr.readline()
    if is_repeated:     # as `timeout` does
        wrapper.send_signal(signal.SIGINT)
    same(wrapper.wait(SECONDS), -signal.SIGINT)


@discovery()
def test_notes_wait_for_room_in_a_stderr_that_does_not_block(lab: Any) -> None:
    """The command shares the wrapper's stderr, and Node.js, for one, makes a pipe non-blocking."""
    node = Node(lab)
    reader, writer = os.pipe2(os.O_NONBLOCK)
    lab.cleanup.callback(os.close, reader)
    lab.cleanup.callback(os.close, writer)
    with contextlib.suppress(BlockingIOError):
        while os.write(writer, b"x"):
            pass
    start(lab, *command(node, "run"), "-name=web", "-drain=0s", "--", "sleep", "1000", stderr=writer)
    await_passing(node)
    seen = bytearray()

    def has_note() -> bool:
        with contextlib.suppress(BlockingIOError):
            seen.extend(os.read(reader, 1 << 20))
        return b"is registered" in seen
    until(has_note, SECONDS, "the note arrives")
