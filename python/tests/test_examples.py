"""The programs in examples/."""
import asyncio
import contextlib
import importlib.util
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from support import HOST, OPTIONS, until

EXAMPLES = Path(__file__).parents[2] / "examples"
BTCD = "github.com/btcsuite/btcd@v0.26.2"


def load_example(name):
    spec = importlib.util.spec_from_file_location(name, EXAMPLES / f"{name}.py")
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


@contextlib.contextmanager
def killed_afterwards(*words):
    with subprocess.Popen([sys.executable, *words]) as process:
        try:
            yield process
        finally:
            process.kill()


async def test_an_owner_that_was_killed_during_writes_gets_every_acknowledged_one(tmp_path):
    example = load_example("sharded_store")
    acknowledged = {}

    async def write(client, keys, value):
        for key in keys:
            assert len(set(await example.call(client, "put", key, value))) == 3
            acknowledged[key] = value

    def rows(table):
        return [row for server in servers for row in server.db.execute(f"SELECT * FROM {table}")]

    async with example.client(**OPTIONS) as client:
        servers = [example.Server(name, tmp_path / name, join=client.addr, **OPTIONS) for name in "abc"]
        running = asyncio.gather(*(server.run() for server in servers))
        await client.wait(4)
        serve = EXAMPLES / "sharded_store.py", "serve", "victim", tmp_path / "victim", "--join", client.addr, "--bind"
        keys = [f"key{number}" for number in range(40)]
        with killed_afterwards(*serve, f"{HOST}:0") as victim:
            await asyncio.gather(client.wait(5), *(server.member.wait(5) for server in servers))
            addr = client.members[-1].addr
            owned = [key for key in keys if "victim" in (peer.name for peer in client.owners(key, 3))]
            writers = asyncio.gather(*(write(client, keys[start::4], "first") for start in range(4)))
            await until(lambda: len(acknowledged) >= 12)
            victim.kill()
            await writers
        await until(lambda: all(server.absent() == {"victim"} for server in servers))
        await write(client, keys[-10:], "second")
        assert await example.call(client, "get", keys[-1]) == "second"
        assert {key for _, key in rows("hints")} >= set(keys[-10:])

        with killed_afterwards(*serve, addr):
            await client.wait(5)
            await until(lambda: not rows("hints"))
            for key in owned:
                assert (await example.ask(client, "victim", "load", key))[1] == acknowledged[key]
        assert len(rows("records")) == 3 * len(keys) - len(owned)  # the stand-ins have deleted their copies
        await asyncio.gather(*(server.member.close() for server in servers))
        await running


@pytest.mark.long
def test_bitcoin_nodes_that_are_connected_only_through_bruit_end_with_equal_mempools(tmp_path):
    """$BTCD names the program; otherwise Go compiles it."""
    for tool in "unshare", "nsenter", "nft", "ip", os.environ.get("BTCD", "go"):
        if shutil.which(tool) is None:
            pytest.skip(f"needs {tool}")
    if "BTCD" not in os.environ:
        subprocess.run(["go", "install", BTCD], env=os.environ | {"GOBIN": str(tmp_path)}, check=True)
    story = Path(__file__).with_name("bitcoin_story.py")
    subprocess.run(["unshare", "-rn", sys.executable, story, os.environ.get("BTCD", tmp_path / "btcd"), tmp_path],
                   check=True)
