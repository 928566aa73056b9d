"""An ordinary user with sudo, who types commands into a login shell on a terminal."""
import contextlib
import os
import pty
import re
import shlex
import subprocess
import termios
import threading
import time

from rig.waiting import Failure, now, until
from system import CLONE, ENVIRONMENT, System

USER = "reader"
ADD_USER = f"""
useradd --create-home --shell /bin/bash {USER}
echo '{USER} ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/{USER}
chown -R {USER}: .
"""
PROMPT = re.compile(r"\[status (\d+)\]")
# Escape sequences, the terminal's line ends, and the shell's notices of jobs.
NOISE = re.compile(r"\033\[[0-9;?]*[A-Za-z]|\r|^\[\d+\][ +-].*\n", re.MULTILINE)
COMMAND_SECONDS_MAX = 3600  # only ends a command that hangs
ANSWER_SECONDS_MAX = 60
PROGRESS_SECONDS = 30


class Terminal:
    """Opens in the clone, and closes with its system."""

    def __init__(self, system: System) -> None:
        self.system = system
        self.command = "login"
        self.received = b""
        self.start = 0  # in `received`, of the answer to the last input
        self.keyboard, device = pty.openpty()
        settings = termios.tcgetattr(device)
        settings[3] &= ~termios.ECHO
        termios.tcsetattr(device, termios.TCSANOW, settings)
        # If this test runs in the background, it ignores SIGINT, and the shell's commands would ignore Ctrl-C.
        login = ["env", "--default-signal", "setsid", "--ctty", "--wait", "su", "--login", USER]
        self.shell = subprocess.Popen([*system.enter, *login], env={**ENVIRONMENT, "TERM": "dumb"},
                                      stdin=device, stdout=device, stderr=device)
        os.close(device)
        threading.Thread(target=self.listen, daemon=True).start()
        self.await_text(r"\$ $")
        self.press(f"PS1='[status $?]' PS2=; cd {CLONE}\n")
        self.finish()

    def listen(self) -> None:
        with contextlib.suppress(OSError):  # the terminal has closed
            while data := os.read(self.keyboard, 65536):
                self.received += data

    def screen(self) -> str:
        return NOISE.sub("", self.received[self.start:].decode(errors="replace"))

    def clear(self) -> None:
        self.start = len(self.received)

    def press(self, keys: str) -> None:
        self.clear()
        os.write(self.keyboard, keys.encode())

    def type(self, command: str) -> None:
        print("$", command, flush=True)
        self.command = command
        self.press(command + "\n")

    def failure(self, what: str) -> Failure:
        return Failure("\n".join([*self.screen().splitlines()[-40:], f"`{self.command}` {what}"]))

    def finish(self) -> str:
        """Waits for the command to succeed, and returns what it has printed."""
        started = reported = now()
        while not (prompt := PROMPT.search(screen := self.screen())):
            if self.shell.poll() is not None or now() - started > COMMAND_SECONDS_MAX:
                raise self.failure("did not return to the shell")
            if now() - reported > PROGRESS_SECONDS:
                reported = now()
                print(f"    {reported - started:4.0f} s  {screen.strip().rpartition(os.linesep)[2][:100]}", flush=True)
            time.sleep(min(1, 0.05 + (now() - started) / 20))
        if prompt[1] != "0":
            raise self.failure(f"ended with {prompt[1]}")
        return screen[:prompt.start()]

    def run(self, command: str) -> str:
        self.type(command)
        return self.finish()

    def await_text(self, pattern: str, seconds: float = ANSWER_SECONDS_MAX) -> None:
        """Waits for output of a command that keeps running."""
        def has_text() -> bool:
            return re.search(pattern, self.screen(), re.MULTILINE) is not None
        with contextlib.suppress(Failure):
            until(lambda: has_text() or PROMPT.search(self.screen()), seconds, pattern)
        if not has_text():
            raise self.failure(f"did not print '{pattern}'")

    def interrupt(self) -> None:
        print("Ctrl-C", flush=True)
        self.press("\003")

    def save(self, name: str, text: str) -> None:
        """Does the work of an editor, in the shell's current folder."""
        print("Saving", name, flush=True)
        self.command = f"saving {name}"
        self.press(f"printf %b {shlex.quote(text.encode('unicode_escape').decode())} >{name}\n")
        self.finish()
