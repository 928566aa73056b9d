"""Who gets the gossip keys."""
from __future__ import annotations

import os
import shutil
import signal
import socket
import subprocess
from pathlib import Path
from typing import Any

from harness import SECONDS, Node, discovery, folder, same, write_file
from programs import start
from rig import msgpack
from support import PATIENCE, Skip, random_key, until

NOBODY, STRANGER = 65534, 4711
OLD, NEW = random_key(32), random_key(32)


class Users:
    """Runs the program as other users, from a folder that they may all use."""

    def __init__(self, lab: Any) -> None:
        if os.geteuid() != 0 or "4294967295" not in Path("/proc/self/uid_map").read_text():
            raise Skip("only root can act as other users")
        self.lab, self.folder = lab, folder(lab)
        os.chmod(self.folder, 0o777)
        self.program = shutil.copy(lab.binaries["ours"], self.folder)

    def run(self, user: int, *words: str) -> tuple[int, str]:
        done = subprocess.run([self.program, *words], user=user, cwd=self.folder, text=True, check=False,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=SECONDS * PATIENCE)
        return done.returncode, done.stdout

    def start_consul(self, prefix: list[str], *flags: str) -> tuple[str, list[tuple[str, ...]]]:
        """Starts an agent, and returns its address and the commands that list its keys over RPC, HTTP and a socket."""
        host, path = self.lab.block.address(0), f"unix://{self.folder}/socket"
        settings = (f'rpc_addr = "{host}:7373" ports {{ dns = -1 }} addresses {{ http = "{host} {path}" }} '
                    'unix_sockets { mode = "0777" }')
        start(self.lab, *prefix, self.program, "consul", "agent", "-dev", "-bind=" + host, "-hcl", settings, *flags,
              stdout=subprocess.DEVNULL, cwd=self.folder)
        until(lambda: self.run(0, "members", f"-rpc-addr={host}:7373")[0] == 0, SECONDS, "the agent answers")
        return host, [("keys", "-list", f"-rpc-addr={host}:7373"),
                      *(("consul", "keyring", "-list", "-http-addr=" + where) for where in (host + ":8500", path))]


def as_user(user: int) -> list[str]:
    return ["setpriv", f"--reuid={user}", "--pdeathsig=KILL"]


@discovery()
def test_only_root_and_the_agents_user_use_the_keyring(lab: Any) -> None:
    users = Users(lab)
    _, listings = users.start_consul(as_user(NOBODY), "-encrypt=" + OLD)
    for listing in listings:
        for action in ("-list", "-install=" + NEW, "-use=" + OLD, "-remove=" + NEW):
            code, said = users.run(STRANGER, *(action if word == "-list" else word for word in listing))
            same((code, "another user: use sudo" in said, OLD in said), (1, True, False))
            assert listing[0] == "keys" or "403" in said, said
        for user in (0, NOBODY):
            code, said = users.run(user, *listing)
            same((code, OLD in said, NEW in said), (0, True, False))
    code, said = users.run(STRANGER, "query", listings[0][2], "_serf_list-keys")
    same((code, OLD in said), (1, False))


@discovery()
def test_users_that_a_namespace_does_not_map_are_not_its_nobody(lab: Any) -> None:
    """The kernel shows them all under the number that the agent has there."""
    users, prefix = Users(lab), ["unshare", f"--map-user={NOBODY}", "--map-group=0"]
    if subprocess.run([*prefix, "true"], check=False, capture_output=True).returncode != 0:
        raise Skip("no user namespaces")
    for listing in users.start_consul(prefix, "-encrypt=" + OLD)[1]:
        code, said = users.run(STRANGER, *listing)
        same((code, "cannot tell the user" in said), (1, True))


@discovery()
def test_a_client_that_has_closed_its_socket_is_not_root(lab: Any) -> None:
    """The agent reads the request only after the socket has lost its owner."""
    node = Node(lab, flags=["-encrypt=" + OLD])
    node.pause()
    with socket.create_connection(node.rpc_address) as client:
        client.sendall(b"".join(map(msgpack.pack, ({"Command": "handshake", "Seq": 1}, {"Version": 1},
                                                   {"Command": "install-key", "Seq": 2}, {"Key": NEW}))))
    node.resume()
    until(lambda: node.log_since(0, "Refused install-key .* cannot tell the user"), SECONDS, "the refusal")
    same(node.rpc().call("list-keys", has_answer=True)["Keys"], {OLD: 1})


@discovery()
def test_another_host_needs_a_token_for_the_keyring(lab: Any, network: Any) -> None:
    address = network.add_address(1, 1)
    node = Node(lab, address=address, namespace=network.sides[0], flags=["-encrypt=" + OLD])
    network.add_address(2, 2)
    words = ("keys", "-list", "-rpc-addr=" + node.rpc_text)
    code, said, _ = lab.command("ours", *words, namespace=network.sides[1])
    same((code, OLD in said, "token_file" in said), (1, False, True))
    assert OLD in lab.command("ours", *words, namespace=network.sides[0])[1]
    node.stop(signal.SIGKILL)
    node.flags.append("-rpc-auth=" + NEW)
    node.flags.append("-http-token-file=" + write_file(lab, "tokens", "write " + NEW))
    node.start(wait=False)
    until(lambda: OLD in lab.command("ours", *words, "-rpc-auth=" + NEW, namespace=network.sides[1])[1], SECONDS,
          "the token gets the keys")


@discovery()
def test_the_doctor_compares_keys_for_a_user_who_may_not_read_them(lab: Any) -> None:
    users = Users(lab)
    first = Node(lab, flags=["-keyring-file=" + write_file(lab, "keyring", [OLD, NEW])])
    Node(lab, "beta", join=first, flags=["-encrypt=" + OLD])
    lab.meet()
    for user, name in ((STRANGER, "a key"), (0, NEW[:4] + "...")):
        code, said = users.run(user, "doctor", "-rpc-addr=" + first.rpc_text)
        same((code, name + " (1 of 2 members)" in said), (2, True))
    same(first.rpc().call("compare-keys", has_answer=True)["Keys"],
         [{"Members": 2, "Start": OLD[:4]}, {"Members": 1, "Start": NEW[:4]}])


@discovery()
def test_the_command_line_shows_no_secret_and_reloads_still_know_it(lab: Any) -> None:
    host = lab.block.address(0)
    rpc = f"-rpc-addr={host}:7373"
    for words in (["agent", rpc, "--encrypt", OLD, "-rpc-auth=" + NEW],
                  ["consul", "agent", "-dev", "-client=" + host, "-encrypt=" + OLD,
                   "-hcl", f'rpc_auth = "{NEW}" rpc_addr = "{host}:7373" ports {{ http = -1 }}']):
        agent = start(lab, lab.binaries["ours"], *words, "-bind=" + host, stdout=subprocess.DEVNULL)
        until(lambda: lab.command("ours", "members", rpc, "-rpc-auth=" + NEW)[0] == 0, SECONDS, "the agent answers")
        line = Path(f"/proc/{agent.pid}/cmdline").read_text()
        same((OLD in line, NEW in line, "-bind=" + host in line), (False, False, True))
        login = [f"-pid={agent.pid}"] if words[0] == "agent" else [rpc, "-rpc-auth=" + NEW]
        same(lab.command("ours", "reload", *login), (0, "Configuration reloaded\n", ""))
        assert OLD in lab.command("ours", "keys", "-list", rpc, "-rpc-auth=" + NEW)[1]
        agent.kill()
        agent.wait()


@discovery()
def test_a_failed_reload_quotes_no_key(lab: Any) -> None:
    """Every client may ask for a reload, and read the log."""
    path = write_file(lab, "key.hcl", f'encrypt_key = "{OLD}"')
    node = Node(lab, flags=["-config-file=" + path])
    for text in (f"encrypt_key = {OLD}", f'encrypt_key = "{OLD}', f'encrypt_key = "{OLD}" ] x = "{OLD}"'):
        Path(path).write_text(text)
        code, _, said = lab.command("ours", "reload", "-rpc-addr=" + node.rpc_text)
        same((code, "line 1" in said, OLD[:8] in said), (1, True, False))
