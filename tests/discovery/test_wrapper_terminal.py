"""The command of `bruit service run` has the terminal, under the job control of a real shell."""
import os
import re
import select
import shlex
import signal
import subprocess
import sys
import termios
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

    def echoes(self) -> bool:
        return bool(termios.tcgetattr(self.keyboard)[3] & termios.ECHO)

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
    shell.type(CTRL_Z, "Stopped.*prompt>")
    becomes(lambda: is_suspended(pid), True)
    shell.type("bg\n", "prompt>")
    becomes(lambda: is_suspended(pid), False)
    shell.type("echo $((6 * 8))th\n", "48th")
    shell.type("fg\ntwo\n", "got-two")
    shell.type(CTRL_C, "prompt>")
    becomes(lambda: shell.node.read("agent/services"), {})


@discovery()
def test_ctrl_c_drains_after_a_question_and_a_suspension(lab: Any) -> None:
    shell = Shell(lab, "-drain=1h")
    pid = shell.type(f"""{shell.run} sh -c 'read word; echo "pid=$$."; exec sleep 1000'\n\n""", r"pid=(\d+)\.")[1]
    await_passing(shell.node)
    shell.type(CTRL_Z, "Stopped.*prompt>")
    becomes(lambda: is_suspended(pid), True)
    same(shell.node.instances("web?passing"), [])
    shell.type("fg\n", "sleep")
    becomes(lambda: is_suspended(pid), False)
    await_passing(shell.node)
    shell.type(CTRL_C, "is taken out; the command gets the signal in 1h")
    same((is_suspended(pid), shell.node.instances("web")), (False, []))


def decrypt_key(lab: Any) -> str:
    """Returns a command that asks for the passphrase "sesame"."""
    openssl, key = program("openssl"), write_file(lab, "key", "")
    subprocess.run([openssl, "genpkey", "-algorithm", "ed25519", "-aes128", "-pass", "pass:sesame", "-out", key],
                   check=True)
    return f"{openssl} pkey -pubout -in {key}"


@discovery()
def test_openssl_asks_once_and_without_echo_after_the_registration(lab: Any) -> None:
    shell, go, ask = Shell(lab, "-drain=200ms"), write_file(lab, "go", ""), decrypt_key(lab)
    shell.type(f"{shell.run} sh -c 'while [ -e {go} ]; do sleep 0.02; done; {ask}; exec cat'\n", "is registered")
    os.remove(go)
    shell.type("", "pass phrase for .*key:")
    becomes(shell.echoes, False)
    same(shell.type("sesame\n", "(.*)-----BEGIN")[1].strip(), "")
    becomes(shell.echoes, True)
    shell.type(CTRL_C, "gets the signal in 200ms.*prompt>")


@discovery({"from_a_pipe": {"line": "echo sesame | {}\n"},
            "under_timeout_in_a_script": {"line": "(timeout 100 {}; exit)\nsesame\n"}})
def test_openssl_reads_its_passphrase_on_stdin(lab: Any, line: str) -> None:
    shell = Shell(lab)
    shell.type(line.format(f"{shell.run} {decrypt_key(lab)}"), "BEGIN PUBLIC KEY")


@discovery()
def test_a_job_in_the_background_gets_its_answer_after_fg(lab: Any) -> None:
    shell = Shell(lab)
    shell.type(f"{shell.run} {ECHO} &\n", r"pid=\d+")
    shell.type("fg\none\n", "got-one")
    shell.type("\x04", "prompt>")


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


@discovery(PHASES)
def test_the_first_process_of_a_namespace_shares_the_terminal_while_the_command(lab: Any, flags: str) -> None:
    shell = Shell(lab, flags)
    shell.type(f"{shlex.join(need_pid_namespaces())} {shell.run} {ECHO}\none\n", "got-one")
    shell.type(CTRL_Z, "Stopped.*prompt>")   # only unshare is suspended
    shell.type("fg\ntwo\n", "got-two")
    shell.type(CTRL_C, "prompt>")


@discovery()
def test_a_command_substitution_reads_the_terminal(lab: Any) -> None:
    shell = Shell(lab)
    shell.type(f'echo "<$({shell.run} {ASK})>"\none\n', "<got-one>")


@discovery()
def test_ctrl_c_drains_a_command_that_reads_single_keys_without_echo(lab: Any) -> None:
    shell = Shell(lab, "-drain=1h")
    shell.type(f"""{shell.run} sh -c 'stty raw -echo </dev/tty; "$@"; exit' sh {ECHO}\n""", r"pid=\d+")
    await_passing(shell.node)
    shell.type("one\n", "got-one")
    shell.type(CTRL_C, "is taken out; the command gets the signal in 1h")


@discovery({"ignores": {"how": "ignore", "source": "&0"}, "blocks": {"how": "block", "source": "/dev/tty"}})
def test_sigttin_is_not_needed_by_a_command_that(lab: Any, how: str, source: str) -> None:
    shell = Shell(lab, "-drain=1h")
    shell.type(f"{shell.run} env --{how}-signal=TTIN sh -c 'exec sed s/^/got-/ <{source}'\n", "is registered")
    for word in "one", "two", "three":
        shell.type(word + "\n", f"^\\s*{word}\r\ngot-{word}")
    shell.type(CTRL_C, "is taken out; the command gets the signal in 1h")


@discovery()
def test_lines_that_are_typed_ahead_reach_the_terminal_stdin_and_the_shell(lab: Any) -> None:
    """The second line waits for longer than UNREAD_TIME."""
    shell = Shell(lab)
    shell.type(f"{shell.run} sh -c 'exec 3</dev/tty; read a <&3; sleep 0.7; read b; read c <&3; echo $a$b$c'\n"
               "x\ny\nz\necho code=$?\n", "xyz.*code=0")


@discovery()
def test_a_command_that_polls_gets_its_line(lab: Any) -> None:
    shell, ask = Shell(lab), 'import select; t = open("/dev/tty"); select.select([t], [], []); print(1, t.readline())'
    shell.type(f"{shell.run} {sys.executable} -ISc '{ask}'\none\n", "1 one")


@discovery()
def test_the_last_output_precedes_the_prompt(lab: Any) -> None:
    shell = Shell(lab)
    shell.type(f"{shell.run} sh -c 'seq 9000 >/dev/tty'\n", r"\n9000\r.*prompt>")


@discovery()
def test_the_size_follows_the_window(lab: Any) -> None:
    shell = Shell(lab)
    shell.type(f"stty rows 11 cols 71; {shell.run} sh -c 'while sleep 0.05; do stty size </dev/tty; done'\n", "11 71")
    subprocess.run(["stty", "rows", "12"], stdin=shell.keyboard, check=True)
    shell.type("", "12 71")


def has_ended(pid: int) -> bool:
    try:
        return ") Z " in Path(f"/proc/{pid}/stat").read_text()
    except (FileNotFoundError, ProcessLookupError):
        return True


@discovery({"command": {"victim": 1}, "wrapper": {"victim": 2}})
def test_no_sighup_comes_and_no_process_stays_after_sigkill_of_the(lab: Any, victim: int) -> None:
    shell = Shell(lab)
    script = write_file(lab, "script", """(trap 'sleep 0.1; echo finished; exit' TERM; echo "pids=$$,$PPID."
                                           while :; do sleep 0.02; done) & wait""")
    pids = shell.type(f"{shell.run} sh {script}\n", r"pids=(\d+),(\d+)\.")
    await_passing(shell.node)
    same(Path(f"/proc/{pids[2]}/task/{pids[2]}/children").read_text().split(), [pids[1]])
    leader = os.getsid(int(pids[1]))
    os.kill(int(pids[victim]), signal.SIGKILL)
    shell.type("", "finished" if victim == 1 else "Killed")
    becomes(lambda: has_ended(leader), True)
