"""The command of `bruit service run` has the terminal, under the job control of a real shell."""
import os
import re
import select
import shlex
from pathlib import Path
from typing import Any

from harness import SECONDS, Node, becomes, discovery, same, write_file
from processes import PORT, await_passing, command, need_pid_namespaces
from programs import program, start

CTRL_C, CTRL_Z = "\x03", "\x1a"
ECHO = """sh -c 'echo "pid=$$."; while read -r word </dev/tty; do echo "got-$word"; done'"""
ASK = """sh -c 'read -r word </dev/tty; echo "got-$word"'"""
# Nobody listens at the port, so that service never gets past its start.
PHASES = {"starts": {"flags": f"-port={PORT + 1}"}, "serves": {"flags": "-drain=300ms"}}


class Shell:
    """An interactive bash on a terminal of its own. `run` is the start of a wrapper's command line."""

    def __init__(self, lab: Any, flags: str = "") -> None:
        self.node, self.unread = Node(lab), ""
        self.run = f"{shlex.join(command(self.node, 'run'))} -name=web -address={lab.block.address(9)} {flags} --"
        self.keyboard, terminal = os.openpty()
        bash = start(lab, "env", "--default-signal", "PS1=prompt>", "LC_ALL=C", "HISTFILE=", "setsid", "--ctty",
                     "bash", "--norc", "--noediting", "-ib", stdin=terminal, stdout=terminal, stderr=terminal)
        os.close(terminal)
        lab.cleanup.callback(bash.wait, SECONDS)
        lab.cleanup.callback(os.close, self.keyboard)
        self.type("", "prompt>")

    def await_phase(self) -> None:
        if "-port" not in self.run:
            await_passing(self.node)

    def type(self, keys: str, answer: str) -> re.Match[str]:
        os.write(self.keyboard, keys.encode())
        while not (found := re.search(answer, self.unread, re.DOTALL)):
            assert select.select([self.keyboard], [], [], SECONDS)[0], f"no {answer!r} in {self.unread!r}"
            self.unread += os.read(self.keyboard, 4096).decode()
        self.unread = self.unread[found.end():]
        return found


def is_suspended(pid: str) -> bool:
    return ") T " in Path(f"/proc/{pid}/stat").read_text()


@discovery(PHASES)
def test_ctrl_z_bg_and_fg_work_while_the_command(lab: Any, flags: str) -> None:
    shell = Shell(lab, flags)
    pid = shell.type(f"{shell.run} {ECHO} | cat\n", r"pid=(\d+)\.")[1]
    shell.await_phase()
    shell.type("one\n", "got-one")
    shell.type(CTRL_Z, "Stopped")
    assert is_suspended(pid)
    shell.type("bg\n", "Stopped")
    shell.type("fg\ntwo\n", "got-two")
    shell.type(CTRL_C, "prompt>")
    becomes(lambda: shell.node.read("agent/services"), {})


@discovery()
def test_ctrl_c_drains_after_a_question_and_a_suspension(lab: Any) -> None:
    shell = Shell(lab, "-drain=1h")
    pid = shell.type(f"""{shell.run} sh -c 'read word; echo "pid=$$."; exec sleep 1000'\n\n""", r"pid=(\d+)\.")[1]
    await_passing(shell.node)
    becomes(lambda: os.tcgetpgrp(shell.keyboard) == int(pid), False)
    shell.type(CTRL_Z, "Stopped")
    assert is_suspended(pid)
    shell.type("fg\n", "sleep")
    becomes(lambda: is_suspended(pid), False)
    shell.type(CTRL_C, "is taken out; the command gets the signal in 1h")
    same((is_suspended(pid), shell.node.instances("web")), (False, []))


@discovery()
def test_openssl_asks_for_its_passphrase_and_is_drained_later(lab: Any) -> None:
    shell, openssl, key = Shell(lab, f"-port={PORT} -drain=200ms"), program("openssl"), write_file(lab, "key", "")
    shell.type(f"{openssl} req -x509 -newkey ed25519 -subj /CN=a -passout pass:sesame -keyout {key} -out {key}.crt\n",
               "prompt>")
    shell.type(f"{shell.run} {openssl} s_server -www -key {key} -cert {key}.crt "
               f"-accept {lab.block.address(9)}:{PORT}\n", "pass phrase")
    shell.type("sesame\n", "is registered")
    shell.type(CTRL_C, "gets the signal in 200ms.*prompt>")


@discovery(PHASES)
def test_a_job_in_the_background_waits_for_the_terminal_and_can_be_killed_while_it(lab: Any, flags: str) -> None:
    shell = Shell(lab, flags)
    pid = shell.type(f"{shell.run} {ECHO} &\n", r"pid=(\d+)\..*Stopped")[1]
    shell.type("kill %1\n", "kill")
    becomes(lambda: os.path.exists("/proc/" + pid), False)


@discovery(PHASES)
def test_a_script_gets_its_terminal_back_and_ends_by_ctrl_c_while_the_command(lab: Any, flags: str) -> None:
    shell = Shell(lab, flags)
    script = write_file(lab, "script", f"{shell.run} {ASK}; {ASK}; {shell.run} {ECHO}; exit 3")
    shell.type(f"bash {script}\none\ntwo\nthree\n", "got-one.*got-two.*got-three")
    shell.await_phase()
    shell.type(CTRL_C, "prompt>")
    shell.type("echo code=$?\n", "code=130")


@discovery({"pipeline": {"line": "{0} | {{ read up; {1}; kill 0; }}"},
            "script": {"line": "bash {script}"}})
def test_the_terminal_stays_open_to_the_rest_of_a(lab: Any, line: str) -> None:
    shell = Shell(lab, f"-port={PORT + 1}")
    server = shell.run + " sh -c 'echo up; exec sleep 1000'"
    script = write_file(lab, "script", f"read up < <({server} &); {ASK}; kill 0")
    shell.type(line.format(server, ASK, script=script) + "\none\n", "got-one")


@discovery()
def test_a_worker_gets_the_terminal_although_its_master_handles_sigttin(lab: Any) -> None:
    shell, go = Shell(lab), write_file(lab, "go", "")
    shell.type(f"""{shell.run} sh -c 'trap : TTIN; while [ -e {go} ]; do sleep 0.02; done; "$@"; exit' sh {ASK}\n""",
               "is registered")
    os.remove(go)
    shell.type("one\n", "got-one")


@discovery()
def test_a_read_fails_if_no_shell_can_bring_the_job_to_the_foreground(lab: Any) -> None:
    shell, go = Shell(lab), write_file(lab, "go", "")
    shell.type(f"""({shell.run} sh -c 'while [ -e {go} ]; do sleep 0.02; done; cat /dev/tty' &); rm {go}\n""",
               "Input/output error")


@discovery(PHASES)
def test_the_first_process_of_a_namespace_lends_the_terminal_while_the_command(lab: Any, flags: str) -> None:
    shell = Shell(lab, flags)
    shell.type(f"{shlex.join(need_pid_namespaces())} {shell.run} {ECHO}\none\n", "got-one")
    shell.type(CTRL_Z, r"\^Z")
    shell.type("two\n", "got-two")
    shell.type(CTRL_C, "prompt>")


@discovery()
def test_a_command_substitution_reads_the_terminal(lab: Any) -> None:
    shell = Shell(lab)
    shell.type(f'echo "<$({shell.run} {ASK})>"\none\n', "<got-one>")


@discovery()
def test_ctrl_c_drains_a_command_that_reads_single_keys_without_echo(lab: Any) -> None:
    shell = Shell(lab, "-drain=1h")
    pid = shell.type(f"""{shell.run} sh -c 'stty -echo -icanon; "$@"; exit' sh {ECHO}\n""", r"pid=(\d+)\.")[1]
    await_passing(shell.node)
    shell.type("one\n", "got-one")
    becomes(lambda: os.tcgetpgrp(shell.keyboard) == os.getpgid(int(pid)) or is_suspended(pid), False)
    shell.type(CTRL_C, "is taken out; the command gets the signal in 1h")


@discovery()
def test_without_the_terminal_a_command_that_ignores_sigttin_reads_and_is_drained(lab: Any) -> None:
    shell = Shell(lab, "-no-terminal -drain=1h")
    shell.type(f"""{shell.run} sh -c 'trap "" TTIN; while read word; do echo "got-$word"; done'\n""", "is registered")
    shell.type("one\ntwo\n", "got-two")
    shell.type(CTRL_C, "is taken out; the command gets the signal in 1h")
