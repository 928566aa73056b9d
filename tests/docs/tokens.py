"""Follows tokens.md on a host of its own; see sections.py."""
from hosts import Host, Lan
from manual import shell_blocks
from sections import follows

PAGE = "operating/tokens.md"


def set_up(network: Lan, sections: int, has_ca: bool = True) -> tuple[Host, str]:
    """A host that has followed the first sections, and the start of a script for it."""
    host = network.new_host()
    # The hosts of this test have their /etc/bruit in a folder, where a command does not look by itself.
    start = f"cd {host.folder}; export BRUIT_TOKEN_FILE={host.folder}/tokens\n"
    host.run("mkdir -p /var/lib/bruit; systemctl start bruit")
    if has_ca:      # the first section replaces the token file, and restarts the agent
        host.run(f"cd {host.folder}; bruit init -config-dir=/etc/bruit 10.0.0.{len(network.hosts)}")
    host.run(start + "".join(shell_blocks(PAGE)[:sections]))
    return host, start


@follows("tokens.md", "Tokens")
def ask_for_tokens(network: Lan, _script: str) -> None:
    host, _ = set_up(network, 1, has_ca=False)
    host.run("bruit members || true      # prints Authentication required")
    host.kill_agent()


@follows("tokens.md", "A token for a team")
def add_team(network: Lan, script: str) -> None:
    host, start = set_up(network, 1)
    host.run(start + script + "bruit leave -token-file=shop.token || true      # prints Permission denied")
    host.kill_agent()


@follows("tokens.md", "Change a token")
def change_token(network: Lan, change: str) -> None:
    host, start = set_up(network, 2)
    log = host.start(start + "bruit service run -token-file=shop.token -name=web -port=1 -no-wait -- sleep 600")
    host.run(start + "bruit service show web      # prints passing\ncp shop.token old.token\n" + change + """
        bruit kv get -token-file=shop.token app/web/colour      # prints red
        bruit kv put -token-file=shop.token config/a 1 2>&1 || true      # prints write key:config/a
        bruit members -token-file=old.token || true      # prints Invalid authentication token
        bruit service show web      # prints passing""")
    assert "trying again" in log.read_text()
    host.kill_agent()


@follows("tokens.md", "Without certificates")
def add_line(network: Lan, script: str) -> None:
    host, start = set_up(network, 1, has_ca=False)
    host.run(start + script + "bruit kv put -token-file=pay.token pay/a 1")
    host.kill_agent()
