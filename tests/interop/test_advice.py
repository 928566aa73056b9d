"""`bruit doctor`: each test causes a fault, follows the advice, and expects the finding to go away."""
import json
import re
import resource
import shlex
import shutil
import socket
import tempfile
from pathlib import Path

from support import GOSSIP_PORT, Failure, interop, random_key, step, until


def bruit(lab, agent, command, *words):
    return lab.command("ours", *command.split(), "-rpc-addr=" + agent.rpc_text, *words)


def await_findings(lab, agent, *ids):
    """Waits until doctor has exactly these findings, and returns them. A busy machine may add `starved`."""
    found = []

    def are_found():
        findings = json.loads(bruit(lab, agent, "doctor", "-format=json")[1])["findings"]
        found[:] = [finding for finding in findings if finding["id"] != "starved"]
        return tuple(finding["id"] for finding in found) == ids
    until(are_found, 90, lambda: f"{ids} at {agent}, but {found}")
    step(f"{agent}: {found}")
    return found


def follow(lab, agent, finding, placeholder, value):
    """Runs the command of the advice that ends in the placeholder."""
    command = re.search(f"`bruit ([^`]*){placeholder}`", finding["do"])[1] + value
    result = bruit(lab, agent, *shlex.split(command))
    if result[0] != 0:
        raise Failure(f"bruit {command}: {result}")


@interop(ours_only=True, needs_serf=False)
def test_failing_join(lab):
    address = lab.block.address(1)
    lonely = lab.agent("ours", flags=["-retry-join=" + address])
    finding, = await_findings(lab, lonely, "alone")
    if address not in finding["who"] or "refused" not in finding["who"]:
        raise Failure(f"address or reason is missing: {finding}")
    lab.agent("ours", address=address)
    follow(lab, lonely, finding, "ADDRESS", address)
    await_findings(lab, lonely)


# The seed accepts connections and never answers, so the two agents cannot know whether it has keys.
@interop(ours_only=True, needs_serf=False, long=True)
def test_silent_seed(lab):
    address = lab.block.address(9)
    with socket.create_server((address, GOSSIP_PORT)):
        first = lab.agent("ours", flags=["-retry-join=" + address])
        lab.agent("ours", flags=["-retry-join=" + address, "-retry-join=" + first.gossip_address])
        stat = first.rpc().call("kv-stat", has_answer=True)
        if stat.get("synced") != "no" and stat.get("seeds") != "silent":
            raise Failure(f"nothing says that keys may be missing: {stat}")
        await_findings(lab, first, "seeds-silent")
        if "synced" in first.rpc().call("kv-stat", has_answer=True):
            raise Failure("an agent that serves says that it is not synced")
    lab.agent("ours", address=address)  # a seed that is only down may still have the keys
    await_findings(lab, first)


@interop(ours_only=True, needs_serf=False)
def test_full_disk(lab):
    with tempfile.TemporaryDirectory() as folder:
        agent = lab.agent("ours", flags=["-data-dir=" + folder])
        resource.prlimit(agent.process.pid, resource.RLIMIT_FSIZE, (4096, resource.RLIM_INFINITY))
        bruit(lab, agent, "kv put", "key", "x" * 9000)
        await_findings(lab, agent, "disk")
        resource.prlimit(agent.process.pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY,) * 2)
        await_findings(lab, agent)
        agent.kill()


@interop(ours_only=True, needs_serf=False)
def test_missed_key_change(lab):
    old, new = random_key(32), random_key(32)
    with tempfile.TemporaryDirectory() as folder:
        rings = [Path(folder, name) for name in ("healthy", "stale")]
        for ring, key in zip(rings, (new, old), strict=True):
            ring.write_text(json.dumps([key]))
        healthy = lab.agent("ours", flags=[f"-keyring-file={rings[0]}"])
        lab.agent("ours", flags=["-encrypt=" + new], join=healthy)
        stale = lab.agent("ours", flags=[f"-keyring-file={rings[1]}", "-retry-join=" + healthy.gossip_address])
        await_findings(lab, stale, "own-key")
        await_findings(lab, healthy, "strangers")
        stale.kill()
        shutil.copy(rings[0], rings[1])
        stale.start()
        lab.agree(what="back with the new key")
        await_findings(lab, stale)


@interop(ours_only=True, needs_serf=False)
def test_unfinished_key_change_and_failed_member(lab):
    old, new = random_key(32), random_key(32)
    flags = ["-encrypt=" + old, "-profile=local"]
    first = lab.agent("ours", flags=flags)
    bruit(lab, first, "keys", "-install=" + new)
    second = lab.agent("ours", flags=flags, join=first)
    follow(lab, first, *await_findings(lab, first, "keys"), "KEY", new)
    follow(lab, first, *await_findings(lab, first, "spare-keys"), "KEY", new)
    bruit(lab, first, "keys", "-remove=" + old)
    await_findings(lab, first)
    second.kill()
    follow(lab, first, *await_findings(lab, first, "failed"), "NAME", second.name)
    await_findings(lab, first)


@interop(ours_only=True, needs_serf=False)
def test_cloned_writer(lab):
    agent = lab.agent("ours")
    bruit(lab, agent, "kv put", "key", "original")
    actor = bytes.fromhex(json.loads(bruit(lab, agent, "kv stat", "-format=json")[1])["actor"])
    # What a copy of this machine would gossip: another first write of the same actor (docs/spec/wire/kv.md).
    write = b"\x08\xb1\1\1\0" + b"\0\3key" + actor + b"\1" + (1).to_bytes(8, "big") + b"\4copy"
    host, port = agent.gossip_address.rsplit(":", 1)
    with socket.socket(type=socket.SOCK_DGRAM) as copy:
        copy.sendto(write, (host, int(port)))
    await_findings(lab, agent, "cloned-writer")
    values = bruit(lab, agent, "kv get", "-all", "key")[1]
    if "original" not in values or "copy" not in values:
        raise Failure(f"a write is lost: {values}")


@interop(ours_only=True, needs_serf=False)
def test_full_store(lab):
    writer = lab.agent("ours")
    small = lab.agent("ours", flags=["-kv-memory=10kB"], join=writer)
    lab.agree(what="joined")
    bruit(lab, writer, "kv put", "large", "v" * 20000)
    for agent in writer, small:
        await_findings(lab, agent, "store-full")
    bruit(lab, writer, "kv delete", "large")
    for agent in writer, small:
        await_findings(lab, agent)
