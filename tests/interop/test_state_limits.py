"""Replicated state at the limits that -kv-memory and -kv-rate set."""
from support import Failure, interop, now, until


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
