"""Replicated state at the limits that -kv-memory and -kv-rate set."""
import contextlib
import http.client
import subprocess
import tempfile

from support import Failure, Skip, interop, now, until


def stat(agent):
    return agent.rpc().call("kv-stat", has_answer=True)


def put(agent, key, size):
    return agent.rpc().call("kv-put", {"Key": key, "Value": b"v" * size}, has_answer=True)


# One agent has a lower limit than the writer. Both say so, and so does the writer's next write.
@interop(once=True, ours_only=True, needs_serf=False, talk=["refuses writes"])
def test_a_full_store_is_reported_to_the_writer(lab):
    writer = lab.agent("ours", name="writer")
    small = lab.agent("ours", name="small", flags=["-kv-memory=10kB"], join=writer)
    lab.agree(what="joined")
    put(writer, b"large", 20000)
    until(lambda: stat(writer).get("full_member") == "small", 30, "the writer knows of the full store")
    if (stat(small).get("limit"), stat(small)["sync"]) != ("memory", "behind"):
        raise Failure(f"the full store says {stat(small)}")
    if "small refuses writes" not in put(writer, b"next", 1).get("Warning", ""):
        raise Failure("the next write has no warning")
    code, out, err = lab.command("ours", "kv", "put", "-rpc-addr=" + small.rpc_text, "k", "v" * 20000)
    if code != 1 or "raise -kv-memory" not in err:
        raise Failure(f"a write beyond the limit: {code}, {out + err!r}")


# 300 MB are more than an engine has by default. They reach a newcomer, and open again from its disk.
@interop(once=True, ours_only=True, needs_serf=False)
def test_a_raised_limit_holds_what_it_says(lab):
    holder = lab.agent("ours", flags=["-kv-memory=320MiB"])
    for i in range(600):
        put(holder, b"%d" % i, 500000)
    with tempfile.TemporaryDirectory() as folder:
        newcomer = lab.agent("ours", flags=["-kv-memory=320MiB", "-data-dir=" + folder], join=holder)
        until(lambda: stat(newcomer)["keys"] == 600, 120, "the newcomer has all keys")
        put(newcomer, b"answered when all before it is on the disk", 1)
        holder.kill()
        newcomer.kill()
        newcomer.start()
        if stat(newcomer)["keys"] != 601:
            raise Failure(f"after a restart: {stat(newcomer)}")
        newcomer.kill()


# 1 MB at 200 kB a second takes four seconds after the first second's allowance; without a limit it takes one at most.
@interop(once=True, ours_only=True, needs_serf=False)
def test_kv_rate_slows_a_transfer(lab):
    holder = lab.agent("ours", flags=["-kv-rate=200kB"])
    for i in range(100):
        put(holder, b"%d" % i, 10000)
    begun = now()
    newcomer = lab.agent("ours", join=holder)
    until(lambda: stat(newcomer)["keys"] == 100, 60, "the newcomer has all keys")
    if now() - begun < 3:
        raise Failure("the rate was not kept")
    for size in ("64", "64M", "-1MB", "nan", "100GB"):
        code, out, err = lab.command("ours", "agent", "-bind=" + holder.rpc_text, "-kv-rate=" + size)
        if code != 1 or "Invalid size for -kv-rate" not in out + err:
            raise Failure(f"-kv-rate={size}: {code}, {out + err!r}")


# Who: an operator who writes sizes as for Kubernetes, or in bytes.
@interop(ours_only=True, needs_serf=False)
def test_sizes_are_typed_as_elsewhere(lab):
    exit_codes = {'"64Ki"': 0, '"63Ki"': 1, '"256Mi"': 0, '"64Gi"': 0, '"65Gi"': 1, 65536: 0, 65535: 1}
    for size, wanted in exit_codes.items():
        with tempfile.NamedTemporaryFile("w", suffix=".json") as file:
            print(f'{{"kv_memory": {size}, "kv_rate": {size}, "topic_memory": {size}}}', file=file, flush=True)
            code, out, err = lab.command("ours", "validate", file.name)
        if code != wanted:
            raise Failure(f"{size}: {code}, {out + err!r}")


# Runs a command that sees a control group of 8 MiB, in a mount namespace of its own.
IN_SMALL_CONTAINER = ["unshare", "-rm", "sh", "-ec", """
    group=/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup)
    mount -t tmpfs none /sys/fs/cgroup; mkdir -p "$group"; echo 8388608 >"$group/memory.max"; exec "$@"
""", "sh"]


@interop(once=True, ours_only=True, needs_serf=False)
def test_a_small_container_lowers_the_limit_and_keeps_old_data(lab):
    if subprocess.run([*IN_SMALL_CONTAINER, "true"], capture_output=True, check=False).returncode != 0:
        raise Skip("needs a mount namespace")
    with tempfile.TemporaryDirectory() as folder:
        agent = lab.agent("ours", flags=["-data-dir=" + folder])
        for i in range(30):
            put(agent, b"%d" % i, 60000)
        agent.kill()
        argv = agent.argv(None)
        agent.argv = lambda join: [*IN_SMALL_CONTAINER, *argv, f"-http-addr={agent.rpc_address[0]}:8500"]
        agent.start()
        code, out, err = lab.command("ours", "kv", "put", "-rpc-addr=" + agent.rpc_text, "k", "v")
        if stat(agent)["keys"] != 30 or code != 1 or "1048576 bytes" not in err:
            raise Failure(f"{stat(agent)['keys']} keys, and a write: {code}, {out + err!r}")
        with contextlib.closing(http.client.HTTPConnection(agent.rpc_address[0], 8500, timeout=60)) as probe:
            probe.request("GET", "/v1/bruit/ready")
            if b"no room" not in (answer := probe.getresponse()).read() or answer.status != 503:
                raise Failure("a rollout would go on")
        agent.kill()
