"""The few results that open docs/reference/performance.md, and the fewer that the README shows."""
import re
import statistics
from typing import Any, NamedTuple

import gaps

Results = dict[str, Any]
CONSUL = "Consul 1.7.3"     # what tools/clients installs; the results name only Debian's packages
README_BLOCK = re.compile(r"(<!-- bench/render.py writes this table\. -->\n\n)(?:\|.*\n)+")
README_ENDS = re.compile(r"(<!-- bench/render.py writes the ends of the matrix\. -->\n\n)(?:\|.*\n)+\n.*")


class Headline(NamedTuple):
    what: str
    ours: str
    theirs: str
    section: str            # the anchor of the table with the method
    is_in_readme: bool = False


def rounded(value: float) -> str:
    """Two significant digits are all that a shared machine supports."""
    return f"{float(f'{value:.2g}'):,g}"


def duration(seconds: float) -> str:
    if seconds < 0.001:
        return f"{rounded(seconds * 1e6)} µs"
    return f"{rounded(seconds * 1e3)} ms" if seconds < 1 else f"{rounded(seconds)} s"


def peer(results: Results, part: str, name: str, package: str) -> str:
    """The name with the version that this part has measured, without Debian's additions to the number."""
    version = re.search(rf"\b{package} (?:\d+:)?(\d[\d.]*)", results[part]["machine"]["peers"])
    return f"{name} {version[1]}" if version else name


def failure(results: Results, fault: str, what: str) -> Headline:
    ours, theirs = (duration(results[f"detect-{fault}"]["figures"][f"{fault}, 50 of {kind}"]["median"])
                    for kind in ("bruit", "serf"))
    serf = peer(results, f"detect-{fault}", "Serf", "serf")
    return Headline(what, ours, f"{serf}: {theirs}", "agents-that-fail", True)


def beside_consul(results: Results, part: str, row_pattern: str) -> tuple[float, float]:
    for row in results[part]["rows"]:
        if re.fullmatch(row_pattern, row["what"]):
            return row["bruit"]["median"], row["consul"]["median"]
    raise KeyError(row_pattern)


def crashed_agent(results: Results) -> Headline:
    return failure(results, "crash", "an agent is killed, until all 49 others list it as failed")


def dead_host(results: Results) -> Headline:
    return failure(results, "silent", "a host falls silent, until the same")


def crashed_agent_in_discovery(results: Results) -> Headline:
    ours, theirs = beside_consul(results, "discovery-large", r"50 nodes: kill -9 to the last client, s")
    return Headline("an agent of 50 is killed, until no client is sent to its services", duration(ours),
                    f"{CONSUL}: {duration(theirs)}", "service-discovery", True)


def crashed_service(results: Results) -> Headline:
    ours, theirs = beside_consul(results, "processes-crash", r"kill -9 of a service .*, ms; checks every 10s")
    return Headline("a service under `bruit service run` is killed, until no client is sent to it",
                    duration(ours / 1e3), f"{CONSUL}, with a check every 10 s: {duration(theirs / 1e3)}",
                    "service-discovery", True)


def user_event(results: Results) -> Headline:
    ours, theirs = (duration(results["events-50"]["kinds"][kind]["all_s"]["median"]) for kind in ("bruit", "serf"))
    serf = peer(results, "events-50", "Serf", "serf")
    return Headline("a user event, until all 50 agents have it", ours, f"{serf}: {theirs}", "a-user-event", True)


def topic_message(results: Results) -> Headline:
    systems = results["topics"]["systems"]
    ours, theirs = (duration(statistics.median(systems[kind]["200 B: ms to the last receiver"]) / 1e3)
                    for kind in ("bruit", "nats"))
    nats = peer(results, "topics", "NATS", "nats-server")
    return Headline("a message of 200 bytes on a topic, until 49 receivers have it", ours, f"{nats}: {theirs}",
                    "topics")


def packet(results: Results) -> Headline:
    cases = {(case["case"], case["variant"]): case["us"] for case in results["packets"]["cases"]}
    ours, theirs = (duration(cases["ping", "plain"][kind]["median"] / 1e6) for kind in ("bruit", "memberlist"))
    memberlist = peer(results, "packets", "memberlist", "memberlist")
    return Headline("CPU time of the library to answer a ping", ours, f"{memberlist}: {theirs}", "one-packet")


def lookups(results: Results) -> Headline:
    ours, theirs = beside_consul(results, "discovery-rate", r"DNS A: requests a second")
    return Headline("DNS answers a second on one core", rounded(ours), f"{CONSUL}: {rounded(theirs)}",
                    "service-discovery")


def at_rest(results: Results, key: str, scale: float) -> list[str]:
    kinds = results["idle-50"]["kinds"]
    return [rounded(scale * statistics.median(window[key]["median"] for window in kinds[kind]["idle"]))
            for kind in ("bruit", "serf")]


def idle_memory(results: Results) -> Headline:
    ours, theirs = at_rest(results, "rss_kib", 1 / 1024)
    serf = peer(results, "idle-50", "Serf", "serf")
    return Headline("resident memory of an idle agent among 50, without HTTP and DNS", f"{ours} MiB",
                    f"{serf}: {theirs} MiB", "agents-at-rest", True)


def idle_cpu(results: Results) -> Headline:
    ours, theirs = at_rest(results, "cpu", 100)
    serf = peer(results, "idle-50", "Serf", "serf")
    return Headline("its share of one core", f"{ours} %", f"{serf}: {theirs} %", "agents-at-rest")


def headlines(results: Results) -> list[Headline]:
    """A run of single steps lacks the other results, and then has fewer headlines."""
    found = []
    for make in (crashed_agent, dead_host, crashed_agent_in_discovery, crashed_service, user_event, topic_message,
                 packet, lookups, idle_memory, idle_cpu):
        try:
            found.append(make(results))
        except KeyError:
            continue
    return found


def summary(results: Results) -> str:
    rows = [f"| [{line.what}](#{line.section}) | {line.ours} | {line.theirs} |" for line in headlines(results)]
    return "\n".join(["| median | bruit | peer |", "|---|---|---|", *rows])


def with_headlines(readme: str, results: Results) -> str:
    rows = [f"| {line.what} | {line.ours} | {line.theirs} |\n" for line in headlines(results) if line.is_in_readme]
    text, count = README_BLOCK.subn(
        lambda block: "".join([block[1], "| median | bruit | peer |\n|---|---|---|\n", *rows]), readme)
    assert count == 1, "README.md has lost the comment that marks its table of figures"
    text, count = README_ENDS.subn(lambda block: block[1] + gaps.ends(results["matrix"]["cells"], 3), text)
    assert count == 1, "README.md has lost the comment that marks the ends of the matrix"
    return text
