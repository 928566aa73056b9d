"""An agent with many services appends each change to services.state and checks.state."""
import json
import resource
import time
from pathlib import Path
from typing import Any

from harness import SECONDS, Node, becomes, discovery, folder, same, write_file

COUNT = 60


def crowded(lab: Any) -> tuple[Node, Path, Path]:
    data = folder(lab)
    node = Node(lab, flags=["-data-dir=" + data])
    services = [{"name": f"s{i}", "port": 80, "check": {"ttl": "1h", "status": "passing"}} for i in range(COUNT)]
    path = write_file(lab, "many.json", {"services": services})
    same(lab.command("ours", "service", "register", "-rpc-addr=" + node.rpc_text, path)[0], 0)
    for i in range(COUNT):
        node.put(f"agent/check/pass/service:s{i}?note=report{i}")
    checks = Path(data, "checks.state")
    becomes(lambda: checks.exists() and f"report{COUNT - 1}" in checks.read_text(), True)
    stop(node)  # the files then begin without patches
    stopped = checks.read_text()
    node.start()
    becomes(lambda: checks.read_text() != stopped, True)
    node.register("first")
    return node, Path(data, "services.state"), checks


def stop(node: Node) -> None:
    node.process.terminate()
    node.process.wait(SECONDS)
    node.kill()


def change_three(node: Node, checks: Path) -> None:
    node.register("s7", Port=81, Tags=["é},\n@"], Check={"TTL": "2h"})
    node.put("agent/service/deregister/s50")
    node.put("agent/check/warn/service:s30?note=news")
    becomes(lambda: "news" in checks.read_text(), True)


@discovery()
def test_patches_are_small_and_survive_a_torn_tail_and_other_line_ends(lab: Any) -> None:
    node, services, checks = crowded(lab)
    before = {path: path.read_bytes() for path in (services, checks)}
    change_three(node, checks)
    wanted = node.read("agent/services"), node.read("agent/checks")
    node.kill()
    for path, old in before.items():
        fresh = path.read_bytes()
        same((fresh.startswith(old), len(fresh) - len(old) < 2000), (True, True))
        path.write_bytes(fresh.replace(b"\n", b" \r\n") + fresh.splitlines()[-1][:30] + bytes(100))
    node.start()
    same((node.read("agent/services"), node.read("agent/checks")), wanted)
    node.register("later")
    node.kill()
    node.start()
    same(node.instances("later"), ["later"])


@discovery()
def test_patches_are_gone_after_a_graceful_stop(lab: Any) -> None:
    node, services, checks = crowded(lab)
    change_three(node, checks)
    wanted = set(node.read("agent/services"))
    stop(node)
    same({service["id"] for service in json.loads(services.read_text())["services"]}, wanted)
    states = json.loads(checks.read_text())
    same((states["checks"]["service:s30"]["status"], "elapsed_ms" in states), ("warning", False))


@discovery()
def test_patches_never_follow_one_that_a_full_disk_has_torn(lab: Any) -> None:
    node, services, _ = crowded(lab)
    limits = resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE)
    resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, (services.stat().st_size + 20, limits[1]))
    code, out, error = lab.command("ours", "service", "register", "-rpc-addr=" + node.rpc_text, "-name=torn")
    same((code, "not saved" in out + error), (1, True))
    resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, limits)
    node.register("later")
    node.kill()
    node.start()
    same({"first", "torn", "later"} - set(node.read("agent/services")), set())


@discovery()
def test_patches_behind_a_damaged_one_stop_the_start(lab: Any) -> None:
    node, services, _ = crowded(lab)
    node.register("second")
    node.kill()
    services.write_text(services.read_text().replace("first", "worst"))
    address = lab.block.address(9)
    code, out, error = lab.command("ours", "agent", "-node=alpha", "-bind=" + address, f"-rpc-addr={address}:7373",
                                   f"-data-dir={services.parent}")
    same((code, "damaged or was edited" in out + error), (1, True))


@discovery()
def test_patches_lengthen_no_ttl(lab: Any) -> None:
    node, _, checks = crowded(lab)

    def deadline_ms() -> int:
        states = json.loads(checks.read_text().splitlines()[0])
        return int(states["uptime_ms"] + states["checks"]["service:s0"]["valid_ms"])
    before = deadline_ms()
    time.sleep(0.5)  # what a reader would add that overlooks "elapsed_ms"
    change_three(node, checks)
    node.kill()
    node.start()
    stop(node)
    same(-60_000 < deadline_ms() - before < 400, True)


@discovery()
def test_patches_are_dropped_only_with_a_warning(lab: Any) -> None:
    node, services, _ = crowded(lab)
    node.kill()
    node.start()
    node.register("second")
    assert not node.log_since(0, "services.state is incomplete or damaged")
    node.kill()
    services.write_text(services.read_text().replace("second", "secant"))
    node.start()
    becomes(lambda: len(node.log_since(0, "services.state is incomplete or damaged")), 1)
    stop(node)
    services.write_bytes(services.read_bytes() + bytes(100))     # what a lost block leaves of the only patch
    node.start()
    becomes(lambda: len(node.log_since(0, "services.state is incomplete or damaged")), 2)
