"""An agent whose own keys fill its volume."""
import os
import random
import signal
import subprocess
import tempfile

from support import Failure, Skip, interop, until
from test_state import everything


def on_volume(folder, size):
    """The start of a command line that runs its rest with a volume of this size, in a mount namespace of its own."""
    return ["unshare", "-rm", "sh", "-ec", f'mount -t tmpfs -o size={size} none "{folder}"; exec "$@"', "sh"]


def write(agent, command, key, value=b""):
    return agent.rpc().call(command, {"Key": key, "Value": value}, has_answer=True)["Error"]


def stat(agent):
    return agent.rpc().call("kv-stat", has_answer=True)


def fill(agent, keys, sizes, chance):
    """Writes until the disk refuses, and some more, which exist only in memory."""
    refusals = 0
    while refusals < 3:
        key, value = b"%08x" % chance.getrandbits(32), chance.randbytes(chance.choice(sizes))
        keys[key] = value
        error = write(agent, "kv-put", key, value)
        if error and "disk" not in error:
            raise Failure(f"a write was refused with {error!r}")
        refusals += bool(error)


CASES = {
    "large": {"size": "6m", "sizes": [100000, 500000]},
    "pages": {"size": "2m", "sizes": [1100, 5000]},
    "mixed": {"size": "3m", "sizes": [10, 10, 300, 1000, 70000]},
}


# Twice the volume is filled, and most keys are deleted. The agent writes again, and its files have the others.
@interop(CASES, once=True, ours_only=True, needs_serf=False)
def test_a_full_volume_recovers_when_keys_are_deleted(lab, size, sizes):
    chance, keys = random.Random(os.environ.get("BRUIT_TEST_SEED", "1")), {}
    with tempfile.TemporaryDirectory() as folder, tempfile.TemporaryDirectory() as copy:
        if subprocess.run([*on_volume(folder, size), "true"], capture_output=True, check=False).returncode != 0:
            raise Skip("needs a mount namespace")
        peer = lab.agent("ours", name="peer")
        agent = lab.agent("ours", name="small", flags=["-data-dir=" + folder], wait=False)
        agent.kill()
        argv = agent.argv(peer)
        agent.argv = lambda join: on_volume(folder, size) + argv
        agent.start()
        lab.agree(what="joined")
        for is_first in (True, False):
            fill(agent, keys, sizes, chance)
            if is_first:
                until(lambda: stat(peer).get("full_limit") == "disk", 30, "the other agent hears of the disk")
            for key in chance.sample(sorted(keys), len(keys) * 2 // 3):
                write(agent, "kv-delete", key)
                del keys[key]
            keys[b"again"] = b"yes"
            until(lambda: not write(agent, "kv-put", b"again", b"yes"), 30, "the agent writes again")
        agent.pause()
        subprocess.run(f"cp /proc/{agent.process.pid}/root{folder}/state.db* {copy}", shell=True, check=True)
        agent.kill()
        alone = lab.agent("ours", name="alone", flags=["-data-dir=" + copy])
        found = everything(alone.rpc())
        alone.kill()
        if found != keys:
            raise Failure(f"the files have {len(found)} keys instead of {len(keys)}, or other values")


# Without a write after the removal, only the stop can tell.
@interop(once=True, ours_only=True, needs_serf=False)
def test_a_stop_names_a_removed_database(lab):
    with tempfile.TemporaryDirectory() as folder:
        agent = lab.agent("ours", flags=["-data-dir=" + folder])
        assert not write(agent, "kv-put", b"only", b"here")
        os.remove(folder + "/state.db")
        assert agent.stop(signal.SIGTERM) == 1
        until(lambda: agent.log_since(0, "keys, which may end with it"), 20, "the log names the keys")
        until(lambda: agent.log_since(0, "keys that no other member has are gone"), 20, "the log names the file")


@interop(once=True, ours_only=True, needs_serf=False)
def test_a_write_waits_only_for_the_disks_of_live_members(lab):
    with tempfile.TemporaryDirectory() as folder:
        writer = lab.agent("ours")
        lab.agent("ours", join=writer)
        with_disk = lab.agent("ours", flags=["-data-dir=" + folder], join=writer)
        request = {"Key": b"k", "Value": b"v", "Ack": 3, "Timeout": 200_000_000}
        until(lambda: not writer.rpc().call("kv-put", request, has_answer=True)["Error"], 30, "all hold a write")
        with_disk.pause()
        if not writer.rpc().call("kv-put", request | {"Ack": 2}, has_answer=True)["Error"]:
            raise Failure("a write is acknowledged without the disk of a live member")
        with_disk.kill()
        until(lambda: not writer.rpc().call("kv-put", request | {"Ack": 2}, has_answer=True)["Error"], 30,
              "the two members without disks acknowledge a write")
