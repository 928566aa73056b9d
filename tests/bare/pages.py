"""Follows the first steps of the README and the manual, word for word.

Every command comes from a page. Each page starts from a system that has only what the page links to as its
prerequisite, so none profits from what another has installed.
"""
import contextlib
import functools
import re
import shutil
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

from manual import blocks_of, inline_code, inline_codes, section_blocks
from rig.waiting import Failure, Skip
from sentences import is_command
from system import Layers, boot, copy_file, discard, output_of
from terminal import COMMAND_SECONDS_MAX, Terminal

README = "../README.md"
INSTALL = "operating/install.md"
C = "library/c.md"
PYTHON = "library/python.md"
GO = "library/go.md"
# How the README's blocks begin. The one in C is an excerpt, which cannot run.
README_BLOCKS = ("./demo", "sh tools/needs build", "bruit_recv_datagram(", "sh tools/needs python", "bruit agent",
                 "$ cat")
README_COMMANDS = ("./demo --stay", "tools/amalgamate build/engine", "bruit help", "bruit sim page")
# The README only gives the names of these commands.
README_NAMES = ("bruit service run", "bruit agent", "bruit doctor", "bruit consul agent", "packaging/build release",
                "bruit history")


def commands_of(block: str) -> list[str]:
    return re.findall(r"(?:.*\\\n)*.+", block)


def words_of(*blocks: str) -> list[str]:
    """What stays the same when commands are joined by `&&` or get comments."""
    return re.sub(r"#.*|&&|\bsh ", " ", "\n".join(blocks)).split()


def follow(terminal: Terminal, block: str) -> None:
    """A command that ends in `# prints TEXT` must print that line."""
    for command in commands_of(block):
        output = terminal.run(command)
        _, is_promised, text = command.partition("# prints ")
        if is_promised and text not in output.splitlines():
            raise terminal.failure(f"did not print '{text}'")


def follow_console(terminal: Terminal, block: str) -> None:
    """If the page shows the output of a command, the command must print that, apart from blanks at line ends.

    A line of `...` stands for any lines.
    """
    for command, shown in re.findall(r"^\$ ((?:.*\\\n)*.*)\n((?:(?!\$ ).*\n)*)", block, re.MULTILINE):
        output = terminal.run(command)
        pattern = "(?:.*\n)*".join(map(re.escape, re.split(r"(?m)^\.\.\.\n", shown)))
        if shown and not re.fullmatch(pattern, re.sub(r"(?m) +$", "", output)):
            raise terminal.failure(f"did not print {shown!r}")


def expect_lessons(terminal: Terminal, command: str) -> None:
    """There is no display, so the address is all that the reader gets."""
    address = re.search(r"file://(\S+)/index.html", terminal.run(command))
    if address is None:
        raise terminal.failure("did not print the address of the lessons")
    terminal.run(f"test -s {address[1]}/index.html -a -s {address[1]}/engine.js")


def line_of(text: str) -> str:
    return f"^{re.escape(text)}$"


class Reader:
    def __init__(self, bare: Layers, runs_check: bool) -> None:
        self.bare = bare
        self.runs_check = runs_check
        self.states: dict[tuple[Layers, str], Layers | None] = {}

    @contextlib.contextmanager
    def terminal(self, state: Layers) -> Iterator[Terminal]:
        """What is done here is forgotten afterwards."""
        with boot(state) as system:
            yield Terminal(system)
        discard(system)

    def after(self, state: Layers, block: str) -> Layers:
        """The files after these commands, which run only once for all pages that need them."""
        if (state, block) not in self.states:
            self.states[state, block] = None
            with boot(state) as system:
                follow(Terminal(system), block)
            self.states[state, block] = system.layers
        if (layers := self.states[state, block]) is None:
            raise Failure(f"its prerequisite has failed: {block}")
        return layers

    def built(self) -> Layers:
        return self.after(self.bare, inline_code(INSTALL, "tools/needs build"))

    def installed(self) -> Layers:
        return self.after(self.built(), inline_code(INSTALL, "sudo cmake --install"))


def readme_blocks() -> list[str]:
    """Fails if the README has a block or a command that `follow_readme` does not know."""
    blocks = [block.text for block in blocks_of(README)]
    if len(blocks) != len(README_BLOCKS) or not all(map(str.startswith, blocks, README_BLOCKS)):
        raise Failure(f"the README's blocks no longer begin with {README_BLOCKS}: adapt tests/bare/pages.py")
    for code in inline_codes(README):
        if is_command(code) and code not in README_COMMANDS + README_NAMES:
            raise Failure(f"the README's `{code}` is not followed: add it to tests/bare/pages.py")
    return blocks


def follow_readme(reader: Reader) -> None:
    first, install, _, python, agents, scenario = readme_blocks()
    # Here the install comes after ./demo. The other pages show that the same commands work without it.
    if words_of(install) != words_of(inline_code(INSTALL, "tools/needs build"),
                                     inline_code(INSTALL, "sudo cmake --install")):
        raise Failure("the README and install.md install in different ways")
    if not reader.runs_check:
        first = re.sub(r"(?m)^\./check .*\n", "", first)
    with reader.terminal(reader.after(reader.bare, first + install)) as terminal:
        terminal.type(inline_code(README, "./demo --stay"))
        terminal.await_text("^The page: http", COMMAND_SECONDS_MAX)
        terminal.interrupt()
        terminal.finish()
        terminal.run(inline_code(README, "tools/amalgamate"))
        terminal.run(inline_code(README, "bruit help"))
        follow(terminal, agents)
        name, text = re.findall(r"^\$ cat (.*)\n([^$]*)", scenario)[0]
        terminal.save(name, text)
        follow_console(terminal, scenario)
        expect_lessons(terminal, inline_code(README, "bruit sim page"))
    install_python(reader, python)


def follow_start(reader: Reader) -> None:
    with reader.terminal(reader.installed()) as terminal:
        for block in section_blocks("start.md", blocks_of("start.md")[0].heading):
            follow_console(terminal, block)
        terminal.run(inline_code("start.md", "bruit leave"))


def follow_c(reader: Reader) -> None:
    example = blocks_of(C)[0].text
    with reader.terminal(reader.installed()) as terminal:
        follow(terminal, example)
    with reader.terminal(reader.built()) as terminal:
        terminal.run(inline_code(C, "cmake --install"))
        terminal.run(inline_code(C, "export PATH="))
        follow(terminal, example)


@functools.cache
def with_micromamba(state: Layers) -> Layers:
    """The page sends its reader to micromamba's site, which the system may not reach. So it gets this host's."""
    if not (program := shutil.which("micromamba")):
        raise Skip("needs micromamba on PATH, to get Python 3.15")
    layer = Path(tempfile.mkdtemp())
    copy_file(Path(program).resolve(), layer / "usr/local/bin/micromamba")
    return (layer, *state)


def install_python(reader: Reader, block: str) -> Layers:
    return reader.after(with_micromamba(reader.bare), inline_code(PYTHON, "micromamba create") + "\n" + block)


def follow_python(reader: Reader) -> None:
    install, program, commands = (block.text for block in blocks_of(PYTHON)[:3])
    with reader.terminal(install_python(reader, install)) as ada:
        bob = Terminal(ada.system)
        for terminal in ada, bob:
            terminal.run(inline_code(PYTHON, ". ~/"))
        ada.run(inline_code(PYTHON, "bruit keygen"))
        ada.save(inline_code(PYTHON, "presence.py"), program)
        first, second = commands_of(commands)
        ada.type(first)
        ada.await_text("join")
        bob.type(second)
        for terminal in ada, bob:
            terminal.await_text(line_of(inline_code(PYTHON, "online: ada bob")))
        ada.clear()
        bob.interrupt()
        ada.await_text(line_of(inline_code(PYTHON, "online: ada")))


def with_go(state: Layers) -> Layers:
    """The page sends its reader to Go's site, which the system may not reach. So the system gets this host's Go."""
    layer = Path(tempfile.mkdtemp())
    shutil.copytree(output_of("go", "env", "GOROOT").strip(), layer / "usr/local/go")
    (layer / "usr/local/bin").mkdir()
    (layer / "usr/local/bin/go").symlink_to("../go/bin/go")
    return (layer, *state)


def follow_go(reader: Reader) -> None:
    install, program, commands = (block.text for block in blocks_of(GO)[:3])
    with reader.terminal(with_go(reader.bare)) as a:
        follow(a, install)
        a.save(inline_code(GO, "first.go"), program)
        b = Terminal(a.system)
        b.run(inline_code(GO, "cd ~/"))
        first, second = commands_of(commands)
        a.type(first)
        a.await_text("^a joined", COMMAND_SECONDS_MAX)  # the first run compiles the engine
        b.type(second)
        a.await_text("^b joined")
        b.await_text("^a joined")
        b.interrupt()
        a.await_text("^" + re.escape(inline_code(GO, "b left")))


def follow_simulator(reader: Reader) -> None:
    with reader.terminal(reader.installed()) as terminal:
        follow(terminal, blocks_of("simulator/start.md")[0].text)
    with reader.terminal(reader.bare) as terminal:  # here no compiler of ./demo is installed
        expect_lessons(terminal, commands_of(blocks_of("simulator/start.md")[1].text)[1])


PAGES: dict[str, Callable[[Reader], None]] = {
    "readme": follow_readme, "start": follow_start, "c": follow_c, "simulator": follow_simulator,
    "python": follow_python, "go": follow_go,
}
