"""Members leave while the early syncs of their join still run."""
import random
import signal
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

from support import PATIENCE, Failure, interop, step, until

CLUSTERS = 20
OBSERVERS = 3
LEAVES = 2000


def visit(lab, observers, name, address, stay):
    """An agent at the lowest priority joins, and leaves `stay` seconds later. Returns when all have seen it go."""
    # setpriv ends the agent with this process; Python's preexec_fn is not safe among threads.
    argv = ["setpriv", "--pdeathsig=KILL", "nice", "-n19", lab.binaries["ours"], "agent", f"-node={name}",
            f"-bind={address}", f"-rpc-addr={address}:7373", f"-join={observers[0].gossip_address}"]
    with subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
        try:
            if not any(b"Join completed" in line for line in process.stdout):
                raise Failure(f"{name} did not join")
            time.sleep(stay)
            process.send_signal(signal.SIGINT)
            process.communicate(timeout=60 * PATIENCE)
        finally:
            process.kill()
    for observer in observers:
        until(lambda at=observer: not is_listed_live(at, name), 60, f"{observer} sees {name} go")


def is_listed_live(observer, name):
    return observer.rpc().call("members-filtered", {"Name": name, "Status": "alive|leaving"}, True)["Members"]


@interop(long=True, once=True, ours_only=True, needs_serf=False, seconds_max=1800)
def test_no_leave_right_after_a_join_is_a_failure(lab):
    clusters = []
    for _ in range(CLUSTERS):
        first = lab.agent("ours")
        clusters.append([first] + [lab.agent("ours", join=first) for _ in range(OBSERVERS - 1)])

    def visit_often(index):
        draw = random.Random(index)
        address = lab.block.address(CLUSTERS * OBSERVERS + index)
        for number in range(LEAVES // CLUSTERS):    # each name comes twice: new, and after a former life
            visit(lab, clusters[index], f"visitor-{index}-{number // 2}", address, draw.random())

    with ThreadPoolExecutor(CLUSTERS) as pool:
        list(pool.map(visit_often, range(CLUSTERS)))
    failed, left = lab.reports("failed"), lab.reports("leave")
    step(f"{LEAVES} leaves: {len(left)} reports of a leave, {len(failed)} of a failure, "
         f"about {len({report.subject for report in failed})} names")
    lab.nobody_reported("failed")
    if len(left) < LEAVES:
        raise Failure(f"only {len(left)} leaves were reported")
