"""Finds the commands within sentences and tables of the operating pages that no test runs.

A command counts as run if a test takes it from a page with `inline_code`, or if a block that runs, or a step of
./check, has it word for word. For the bare name of a command, such as `bruit doctor`, any use in a test of the pages
is enough. Code of one word is not looked at.
"""
import ast
import re
from pathlib import Path

from manual import DOCS, blocks_of, inline_code, inline_codes

ROOT = DOCS.parent
TESTS = ("tests/docs/*.py", "tests/surroundings/trial_*.py", "tests/discovery/test_move.py")
STEPS = ROOT / "tools/check/long.cmake"
# Code of several words that begins like a command is one, unless it is listed here. So an unknown program is noticed.
LIKE_A_COMMAND = re.compile(r"(?:\w+=\S* )*[a-z./][\w./-]* (?!= )")
NO_COMMANDS = (
    # The words of a log or a report.
    "another member answers", "brought a TLS", "complete no", "connection refused", "does not merge", "no answer by",
    "no installed key", "no majority in", "no member that", "no verdict", "nobody answers", "not yet",
    "remote state is", "requires TLS", "store failed", "sync behind", "two members have",
    # Settings of HAProxy and Vault, and steps of an address template.
    "accepted_payload_size",
    "timeout resolve", 'storage "', 'service_registration "', 'include "', 'exclude "', 'sort "default"',
    # Python, which has tests of its own.
    "await member.", "async with",
    # A search of the web page, and the patterns of a Compose file's `command`.
    "failed zone=", "agent ...", "consul agent ...", "sh -c ...",
)
BARE_NAME = re.compile(r"[a-z][a-z-]*(?: [a-z][a-z-]*)+")
# A page may leave out `sudo`, and the first words of a command of bruit.
START = r"(?:^|[;|&(]|\$ | -- |\b(?:if|until|exec) )\s*(?:sudo |bruit |consul )*"
END = r" *(?:$|[;|&>#)])"


def read_test(path: Path) -> tuple[list[str], list[str]]:
    """What the test takes from the pages, and its other texts, without those that only document it."""
    nodes = list(ast.walk(ast.parse(path.read_text())))
    constants = {node.targets[0].id: node.value for node in nodes
                 if isinstance(node, ast.Assign) and isinstance(node.targets[0], ast.Name)}
    calls = [node for node in nodes if isinstance(node, ast.Call) and ast.unparse(node.func) == "inline_code"]
    taken = [inline_code(*(ast.literal_eval(constants.get(ast.unparse(word), word)) for word in call.args))
             for call in calls]
    unused = {word for call in calls for word in call.args}
    unused |= {node.value for node in nodes if isinstance(node, ast.Expr)}
    return taken, [node.value for node in nodes
                   if isinstance(node, ast.Constant) and isinstance(node.value, str) and node not in unused]


def is_command(code: str) -> bool:
    return LIKE_A_COMMAND.match(code) is not None and not code.startswith(NO_COMMANDS)


def find_untested_commands(pages: list[str]) -> list[str]:
    """`pages` are the operating pages, all of whose blocks run."""
    run = [block.text for page in ["start.md", *pages] for block in blocks_of(page)]
    run += [f"{command} {word}" for command, words in re.findall(r'each\(all (\S+) "?([^")]+)', STEPS.read_text())
            for word in words.split(", ")]
    used = []
    for path in (path for pattern in TESTS for path in ROOT.glob(pattern) if path.name != "sentences.py"):
        taken, texts = read_test(path)
        run += taken
        used += texts
    whole, any_use = "\n".join(run), "\n".join(run + used)

    def is_run(command: str) -> bool:
        if BARE_NAME.fullmatch(command):
            return re.search(START + re.escape(command) + r"(?![\w-])", any_use, re.MULTILINE) is not None
        return re.search(START + re.escape(command) + END, whole, re.MULTILINE) is not None
    return [f"{page}: {code}" for page in pages for code in dict.fromkeys(inline_codes(page))
            if is_command(code) and not is_run(code)]
