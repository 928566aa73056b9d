"""In the morning after a bad night (night.py), one agent tells what failed, when and why, and who deleted a key."""
import json
from typing import Any

from harness import discovery, same
from night import CACHES, FLAPS, Night
from support import Failure, Network


@discovery(long=True, seconds_max=900)
def test_one_agent_tells_the_night(lab: Any, network: Network) -> None:
    night = Night(lab, network)
    night.play()
    story = night.ops.tells(
        ("-since=12h",),
        r'instance web-v1 of web on web-3 was put into maintenance: "deploy of v2"',
        r"instance web-v2 of web on web-3 was registered",
        r'service api on api-1 turned critical, \d+ times: "service:api: connection pool exhausted"',
        rf"member cache-1 \({CACHES} instances of cache\) failed: crashed",
        r"member web-3 \(1 instance of web\) failed: unreachable",
        r"key app/api/timeout was deleted by (batch-1|an unknown member)",
        r"key app/api/db_url was deleted by db-2 \(token cleanup-cron, client 127\.",
        r"this agent started, and may have missed changes",
        r"member web-1 changed: it has announced a restart")
    print(story)
    if story.count("\n") > 120 or "may hold" in story:
        raise Failure("the story is too long to read, or has a value")
    night.ops.tells(("web",), r"instance web-v2 of web on web-1 was registered.* \(token deploy, ")
    night.ops.tells(("shard-7",), "member cache-1 .* failed", "member cache-1 .* joined again")
    night.hosts["batch-1"].tells((), "was cut off from the majority", "reached the majority again")

    entries = json.loads(night.ops.history("-format=json", "api"))["entries"]
    same(sum(entry.get("count", 1) for entry in entries if entry.get("health") == "critical"), FLAPS)
