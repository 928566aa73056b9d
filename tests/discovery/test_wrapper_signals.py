"""Signals pass through `bruit service run` as if it were not there (docs/reference/processes.md)."""
import os
import select
import signal
import subprocess
import sys
from typing import Any

from harness import SECONDS, Node, becomes, discovery, same
from processes import await_note, command, need_pid_namespaces, next_line, refused, signal_first_process, wrap

# Prints the number of each signal but SIGCONT, and ends when its input or output does.
LISTENER = (sys.executable, "-IS", "-c", """
import os, signal, threading
wanted = signal.valid_signals() - {signal.SIGCONT, signal.SIGPIPE}
signal.signal(signal.SIGPIPE, signal.SIG_DFL)
signal.pthread_sigmask(signal.SIG_BLOCK, wanted)
threading.Thread(target=lambda: (os.read(0, 1), os.write(1, b"finished\\n"), os._exit(0))).start()
os.write(1, b"ready\\n")
while True:
    os.write(1, b"%d\\n" % signal.sigwait(wanted))
""")
# Like the shell behind `npm start`, it dies of a signal, and passes none on.
LAUNCHER = (sys.executable, "-IS", "-c", "import resource, subprocess, sys\n"
            "resource.setrlimit(resource.RLIMIT_CORE, (0, 0)); subprocess.run(sys.argv[1:])")
AS_UNIT = ("sh", "-c", 'SYSTEMD_EXEC_PID=$$ exec "$@"', "sh")


def wrap_listener(lab: Any, node: Node, *words: str, prefix: tuple[str, ...] = ()) -> Any:
    wrapper = wrap(lab, node, *words, *LISTENER, prefix=prefix)
    same(next_line(wrapper.stdout), "ready")
    await_note(wrapper, "is registered")
    return wrapper


@discovery()
def test_a_named_stop_signal_drains_and_arrives_as_it_was_sent(lab: Any) -> None:
    node = Node(lab)
    flags = [f"-stop-signal={name}" for name in ("QUIT", "sigwinch", "1", "SIGRTMIN+3")]
    real_time = [] if "BRUIT_TEST_EMULATED" in os.environ else [signal.SIGRTMIN + 3]    # qemu renumbers these
    for number in (signal.SIGQUIT, signal.SIGWINCH, signal.SIGHUP, *real_time, signal.SIGTERM):
        wrapper = wrap_listener(lab, node, *flags, "-drain=10ms", "--", prefix=("nohup",))
        wrapper.send_signal(number)
        same((int(next_line(wrapper.stdout)), node.instances("web")), (number, []))
    wrapper = wrap_listener(lab, node, *flags, "-drain=1h", "--")
    wrapper.send_signal(signal.SIGQUIT)
    await_note(wrapper, "is taken out")
    for number in (signal.SIGUSR1, signal.SIGWINCH):
        wrapper.send_signal(number)
        same(int(next_line(wrapper.stdout)), number)


@discovery()
def test_a_stop_signal_that_cannot_wait_is_refused(lab: Any) -> None:
    node = Node(lab)
    for name in ("KILL", "9", "CHLD", "QUITE", "", "0", "-3", "65", "RTMIN+2147483647", "QUIT,HUP"):
        refused([*command(node, "run"), "-name=web", "-stop-signal=" + name, "--", "true"], "such as QUIT")


@discovery()
def test_other_signals_arrive_at_once_but_no_hangup_under_nohup(lab: Any) -> None:
    """A script starts its background jobs with SIGQUIT ignored, and their own handlers work all the same."""
    node = Node(lab)
    wrapper = wrap_listener(lab, node, "--", prefix=("sh", "-c", 'trap "" QUIT HUP; exec "$@"', "sh"))
    wrapper.send_signal(signal.SIGHUP)
    for number in (signal.SIGQUIT, signal.SIGABRT, signal.SIGALRM, signal.SIGTTIN, signal.SIGTTOU, signal.SIGTSTP,
                   signal.SIGUSR2, signal.SIGRTMAX):
        wrapper.send_signal(number)
        same(int(next_line(wrapper.stdout)), number)
    same(node.instances("web?passing"), ["web"])


@discovery()
def test_the_command_inherits_which_signals_are_ignored_and_blocked(lab: Any) -> None:
    prefix = ["env", "--default-signal", "--ignore-signal=HUP,QUIT", "--block-signal=USR1"]
    show = ["grep", "^Sig[IB]", "/proc/self/status"]
    same(subprocess.check_output([*prefix, *command(Node(lab), "run"), "-name=web", "--", *show]),
         subprocess.check_output([*prefix, *show]))


@discovery()
def test_ctrl_z_reaches_neither_the_wrapper_nor_its_command(lab: Any) -> None:
    keyboard, terminal = os.openpty()
    lab.cleanup.callback(os.close, keyboard)
    lab.cleanup.callback(os.close, terminal)
    take_terminal = ("setsid", "sh", "-c", 'exec "$@" 3<>"$0"', os.ttyname(terminal))
    wrapper = wrap_listener(lab, Node(lab), "--", prefix=take_terminal)
    same(os.tcgetpgrp(keyboard), wrapper.pid)
    os.write(keyboard, b"\x1a")
    assert select.select([keyboard], [], [], SECONDS)[0], "the terminal echoes the key once it has sent the signal"
    wrapper.send_signal(signal.SIGWINCH)
    same(int(next_line(wrapper.stdout)), signal.SIGWINCH)


@discovery({"serves": {"is_stopped": False}, "hangs_in_its_shutdown": {"is_stopped": True}})
def test_a_killed_wrapper_leaves_no_server_behind_a_launcher_that(lab: Any, is_stopped: bool) -> None:
    wrapper = wrap_listener(lab, Node(lab), "-drain=0s", "--", *LAUNCHER, prefix=("setsid", *AS_UNIT))
    if is_stopped:
        os.killpg(wrapper.pid, signal.SIGTERM)
        same(int(next_line(wrapper.stdout)), signal.SIGTERM)
        await_note(wrapper, "waiting for the processes")
    os.killpg(wrapper.pid, signal.SIGKILL)
    same(next_line(wrapper.stdout), "")


@discovery({"term": {"number": signal.SIGTERM, "detach": ()}, "quit": {"number": signal.SIGQUIT, "detach": ()},
            "detached": {"number": signal.SIGTERM, "detach": ("setsid",)}})
def test_the_first_process_waits_for_the_server_behind_a_launcher(lab: Any, number: signal.Signals,
                                                                  detach: tuple[str, ...]) -> None:
    unshare = wrap_listener(lab, Node(lab), "-drain=0s", "-stop-signal=QUIT", "--", *LAUNCHER, *detach,
                            prefix=need_pid_namespaces())
    for each in (number, signal.SIGUSR1, signal.SIGINT):
        signal_first_process(unshare, each)
        same(next_line(unshare.stdout), str(each.value))
    unshare.stdin.close()
    same((next_line(unshare.stdout), unshare.wait(SECONDS)), ("finished", 128 + number))


@discovery()
def test_a_killed_wrapper_lets_a_launcher_tell_its_server_in_another_session(lab: Any) -> None:
    script = 'exec 3<&0; trap "kill \\$!" TERM; setsid "$@" <&3 & wait'
    wrapper = wrap_listener(lab, Node(lab), "--", "sh", "-c", script, "sh")
    wrapper.kill()
    same(int(next_line(wrapper.stdout)), signal.SIGTERM)
    wrapper.stdin.close()


@discovery({"under_systemd": {"prefix": AS_UNIT, "trap": "exit 7", "code": 7},
            "elsewhere": {"prefix": (), "trap": "-", "code": -signal.SIGTERM}})
def test_a_stop_does_not_wait_for_a_helper(lab: Any, prefix: tuple[str, ...], trap: str, code: int) -> None:
    script = f'trap "{trap}" TERM; exec 3<&0; "$@" <&3 & wait'
    wrapper = wrap_listener(lab, Node(lab), "-drain=0s", "--", "sh", "-c", script, "sh", prefix=prefix)
    wrapper.terminate()
    same((wrapper.wait(SECONDS), int(next_line(wrapper.stdout))), (code, signal.SIGTERM))
    wrapper.stdin.close()
    same(next_line(wrapper.stdout), "finished")


@discovery()
def test_a_crash_neither_waits_for_the_workers_nor_kills_them(lab: Any) -> None:
    node = Node(lab)
    wrapper = wrap_listener(lab, node, "--", *LAUNCHER)
    wrapper.send_signal(signal.SIGUSR1)
    same((wrapper.wait(SECONDS), int(next_line(wrapper.stdout))), (-signal.SIGUSR1, signal.SIGTERM))
    becomes(lambda: node.instances("web?passing"), [])
    wrapper.stdin.close()
    same(next_line(wrapper.stdout), "finished")
