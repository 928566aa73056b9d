"""Names, values and answers of other members reach a terminal as text, and a pipe byte for byte."""
import os
import pty
import re
import select
import subprocess
import tty
from typing import Any

from harness import SECONDS, Node, discovery, same
from programs import start
from support import PATIENCE

HOSTILE = "a\x1b]0;title\x07\r\x9b2J\x7fz"
CONTROL = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f]")


def on_terminal(lab: Any, *words: str, end: str | None = None) -> str:
    """What a command writes to a terminal until it exits, or until it has written `end`."""
    screen, device = pty.openpty()
    tty.setraw(device)
    process = start(lab, lab.binaries["ours"], *words, stdout=device, stderr=device)
    os.close(device)
    shown = b""
    with open(screen, "rb", buffering=0) as reader:
        while end is None or end.encode() not in shown:
            assert select.select([reader], [], [], SECONDS * PATIENCE)[0], (words, shown)
            try:
                shown += reader.read(65536)
            except OSError:     # the command has closed the terminal
                break
        process.kill()
    return shown.decode()


@discovery()
def test_no_command_sends_control_characters_to_a_terminal(lab: Any) -> None:
    node = Node(lab, flags=["-tag=note=" + HOSTILE, "-event-handler=query=cat"])
    rpc, http = "-rpc-addr=" + node.rpc_text, "-http-addr={}:{}".format(*node.http_address)
    raw = [["kv", "get", rpc, HOSTILE], ["consul", "kv", "get", http, HOSTILE], ["info", rpc], ["event", rpc, HOSTILE],
           ["query", rpc, "-until=responded", "echo", HOSTILE],
           *(["consul", "kv", "get", http, flag, "a"] for flag in ("-recurse", "-keys"))]
    for words in ["kv", "put", http, HOSTILE, HOSTILE], ["maint", http, "-enable", "-reason=" + HOSTILE]:
        same(lab.command("ours", "consul", *words)[0], 0)
    for words in raw:
        piped = subprocess.run([lab.binaries["ours"], *words], capture_output=True, check=True).stdout.decode()
        assert HOSTILE in piped, (words, piped)
        shown = on_terminal(lab, *words)
        assert r"a\x1b]0;title\a\r\u009b2J\u007fz" in shown and not CONTROL.search(shown), (words, shown)
    for words in (["members", rpc, "-format=json"], ["consul", "kv", "export", http],
                  ["consul", "kv", "get", http, HOSTILE + "?"], ["consul", "watch", http, "-type=checks"],
                  ["consul", "maint", http]):
        shown = on_terminal(lab, *words)
        assert "title" in shown and not CONTROL.search(shown), (words, shown)


@discovery()
def test_the_banner_sends_no_control_characters_to_a_terminal(lab: Any) -> None:
    address = lab.block.address(0)
    shown = on_terminal(lab, "agent", "-node=" + HOSTILE, "-bind=" + address, f"-rpc-addr={address}:7373",
                        end="EventMemberJoin")
    assert r"Node name: 'a\x1b]0;title" in shown and not CONTROL.search(shown), shown
