"""Marks of maintenance wake the blocking queries that they concern, and no others (docs/spec/services.md, S66)."""
from typing import Any

from harness import becomes, discovery, same
from test_marks import bruit, enable, hosts, serving


def nodes_of(answer: Any) -> list[str]:
    return [row["Node"]["Node"] for row in answer.json]


@discovery()
def test_a_mark_wakes_queries_as_it_begins_expires_and_follows_a_tag(lab: Any) -> None:
    alpha, beta, gamma = serving(lab)
    alpha.put("catalog/register", {"Node": "RDS", "Address": "10.9.0.7", "Service": {"Service": "db"}})
    gamma.register("cache")
    becomes(lambda: (hosts(beta, "db"), hosts(beta, "cache")), (["RDS"], ["gamma"]))
    other = beta.watch("health/service/cache")

    for node, service, rest in ("gamma", "web", ["alpha", "beta"]), ("RDS", "db", []):
        path = f"health/service/{service}?passing"
        watch = beta.watch(path)
        enable(alpha, "-node=" + node, "-service=" + service, "-force", "-for=2s")
        marked = watch.answer()
        same(nodes_of(marked), rest)
        same(nodes_of(beta.get(f"{path}&index={marked.index}")), [*rest, node])

    enable(alpha, "-tag=zone=a")
    becomes(lambda: hosts(beta), ["beta", "gamma"])
    watch = beta.watch("health/service/web?passing")
    bruit(alpha, "tags", "-set", "zone=c")
    same(nodes_of(watch.answer()), ["alpha", "beta", "gamma"])
    assert not other.is_answered()
