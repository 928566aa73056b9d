"""Four nodes of btcd, each with a bridge, among 20 members: `unshare -rn python bitcoin_story.py BTCD FOLDER`.

The nodes get 200 transactions, with chains and one of 90 kB. Meanwhile a quarter of the members that carry them crash,
and one bridge is cut off for 20 s. The mempools must end equal, and each node's only peer must be its bridge.
"""
import base64
import contextlib
import json
import logging
import random
import socket
import subprocess
import sys
import time
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

from bitcoin_wallet import ADDRESS, REWARD, Coin, spend

import bruit

BRIDGE = Path(__file__).parents[2] / "examples/bitcoin_bridge.py"
NODES, CARRIERS, COINS, CUT_SECONDS = 4, 16, 40, 20
PATIENCE = 180  # only ends a test that hangs
SEED = "10.0.2.1"
# The first bridge has a network of its own, behind the link `cable`. A cut spares only the connection with its node.
NEAR_END, FAR_END = "10.0.1.1", "10.0.1.2"
CUT = """table ip cut {
    chain input { type filter hook input priority 0; iif cable tcp dport 18000 accept; iif cable drop; }
    chain output { type filter hook output priority 0; oif cable tcp sport 18000 accept; oif cable drop; }
}"""


def rpc(node: int, method: str, *params: object) -> Any:
    body = json.dumps({"jsonrpc": "1.0", "id": 1, "method": method, "params": params})
    request = urllib.request.Request(f"http://127.0.0.1:{19000 + node}", body.encode(),
                                     {"Authorization": "Basic " + base64.b64encode(b"u:p").decode()})
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as response:
        answer = json.load(response)
    assert answer["error"] is None, answer["error"]
    return answer["result"]


def wait_until(what: str, condition: Callable[[], object]) -> None:
    start = time.monotonic()
    while not condition():
        assert time.monotonic() < start + PATIENCE, f"still not true: {what}"
        time.sleep(0.2)
    print(f"after {time.monotonic() - start:.1f} s: {what}", flush=True)


def start(stack: contextlib.ExitStack, *words: str | Path, **options: Any) -> "subprocess.Popen[Any]":
    process = stack.enter_context(subprocess.Popen(words, **options))
    stack.callback(process.kill)
    return process


def make_networks(stack: contextlib.ExitStack) -> list[str]:
    """Returns the words that run a command in the far network."""
    assert [name for _, name in socket.if_nameindex()] == ["lo"], "run this in a network namespace of its own"
    holder = start(stack, "unshare", "-n", "sh", "-c", "echo; exec sleep infinity", stdout=subprocess.PIPE)
    assert holder.stdout is not None and holder.stdout.readline()
    enter = ["nsenter", f"--net=/proc/{holder.pid}/ns/net"]
    subprocess.run(["ip", "-batch", "-"], text=True, check=True, input=f"""link set lo up
        route add local 10.0.2.0/24 dev lo
        link add cable type veth peer name far netns {holder.pid}
        address add {NEAR_END}/24 dev cable
        link set cable up\n""")
    subprocess.run([*enter, "ip", "-batch", "-"], text=True, check=True, input=f"""link set lo up
        address add {FAR_END}/24 dev far
        link set far up
        route add default via {NEAR_END}\n""")
    return enter


def start_nodes(stack: contextlib.ExitStack, btcd: str, folder: Path) -> list[Coin]:
    """The nodes never connect, so their common chain is copied."""
    def all_answer() -> bool:
        with contextlib.suppress(OSError):
            return all(rpc(node, "getblockcount") == 0 for node in range(NODES))
        return False

    (folder / "empty").touch()
    for node in range(NODES):
        start(stack, btcd, "--regtest", "--nodnsseed", "--noonion", "--notls", "--rejectnonstd", "--rpcuser=u",
              "--rpcpass=p", "--trickleinterval=50ms", f"--configfile={folder}/empty", f"--datadir={folder}/{node}",
              f"--logdir={folder}/{node}", f"--listen={NEAR_END}:{18000 + node}", f"--miningaddr={ADDRESS}",
              f"--rpclisten=127.0.0.1:{19000 + node}", stdout=subprocess.DEVNULL, env={"HOME": str(folder)})
    wait_until("the nodes answer", all_answer)
    blocks = rpc(0, "generate", 100 + COINS)
    for block in blocks:
        raw = rpc(0, "getblock", block, 0)
        for node in range(1, NODES):
            rpc(node, "submitblock", raw)
    return [Coin(rpc(0, "getblock", block, 1)["tx"][0], REWARD) for block in blocks[:COINS]]


class Spender:
    """Each coin is spent again and again at one random node, which makes chains."""

    def __init__(self, coins: list[Coin]) -> None:
        self.purses = [(random.randrange(NODES) if i >= NODES else i, coin) for i, coin in enumerate(coins)]
        self.sent: dict[str, tuple[int, bytes]] = {}

    def submit(self, purse: int, output_count: int = 1) -> str:
        node, coin = self.purses[purse]
        tx, made = spend(coin, output_count)
        assert rpc(node, "sendrawtransaction", tx.hex()) == made.txid
        self.purses[purse], self.sent[made.txid] = (node, made), (node, tx)
        return made.txid

    def submit_any(self, count: int) -> set[str]:
        """The first few go to one node each. The last purse is kept for the large transaction."""
        return {self.submit(i if i < NODES else random.randrange(COINS - 1)) for i in range(count)}

    def all_have_all(self) -> bool:
        return all(set(rpc(node, "getrawmempool")) == set(self.sent) for node in range(NODES))


def main(btcd: str, folder: Path, stack: contextlib.ExitStack) -> None:
    far = make_networks(stack)
    logging.getLogger("bruit").setLevel(logging.CRITICAL)
    spender = Spender(start_nodes(stack, btcd, folder))
    early = spender.submit(0)
    assert [rpc(node, "getrawmempool") for node in range(NODES)] == [[early], [], [], []]

    carriers = [bruit.BlockingMember(f"carrier{i}", bind=f"10.0.2.{1 + i}", join=SEED).start()
                for i in range(CARRIERS)]
    for node in range(NODES):
        if node == NODES - 1:
            wait_until("a transaction has spread before the last bridge starts", lambda: rpc(1, "getrawmempool"))
        enter, address = (far, FAR_END) if node == 0 else ([], f"10.0.2.{100 + node}")
        start(stack, *enter, sys.executable, BRIDGE, f"bridge{node}", f"--node={NEAR_END}:{18000 + node}",
              f"--bind={address}", f"--join={SEED}")
    carriers[0].wait(CARRIERS + NODES, PATIENCE)
    wait_until("the transaction from before the bridges is everywhere", spender.all_have_all)
    carriers[0].topic("bitcoin/tx").publish(b"no transaction")

    for carrier in random.sample(carriers[1:], CARRIERS // 4):
        spender.submit_any(25)
        carrier.close()
    assert len(spender.sent[spender.submit(COINS - 1, 2100)][1]) > 90_000
    wait_until("the mempools are equal despite the crashes", spender.all_have_all)

    subprocess.run(["nft", CUT], check=True)
    healing = time.monotonic() + CUT_SECONDS
    during = spender.submit_any(200 - len(spender.sent))
    inside = {txid for txid in during if spender.sent[txid][0] == 0}
    wait_until("three nodes agree during the cut",
               lambda: all(set(rpc(node, "getrawmempool")) & during == during - inside for node in range(1, NODES)))
    time.sleep(max(0, healing - time.monotonic()))
    assert set(rpc(0, "getrawmempool")) & during == inside
    subprocess.run(["nft", "delete table ip cut"], check=True)
    wait_until("the mempools are equal after the cut", spender.all_have_all)

    for node in range(NODES):
        assert [peer["subver"] for peer in rpc(node, "getpeerinfo")] == ["/bruit-bridge/"]
        assert all(rpc(node, "getrawtransaction", txid) == tx.hex() for txid, (_, tx) in spender.sent.items())
    print(f"{NODES} nodes have the same {len(spender.sent)} transactions, byte for byte")


if __name__ == "__main__":
    with contextlib.ExitStack() as processes:
        main(sys.argv[1], Path(sys.argv[2]), processes)
