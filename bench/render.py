#!/usr/bin/env python3
"""Tables from results: those of the last run in build/bench/, or the committed ones.

    bench/render.py              build/bench/*.json -> build/bench/performance.md, which is printed
    bench/render.py --publish    replaces these results in bench/results.json, and writes the page from it
    bench/render.py --committed  the page from bench/results.json, measuring and reading nothing else

The page is docs/reference/performance.md. Its words stand in page.md; a line `{{NAME}}` there becomes the table NAME
of this file. Whenever the page is written, so is the table of figures in README.md (see headlines.py).
"""
import argparse
import functools
import glob
import json
import math
import os

import common
import gaps
import headlines

ROOT = os.path.join(common.HERE, "..")
OUT = os.path.join(ROOT, "build", "bench")
COMMITTED = os.path.join(common.HERE, "results.json")
PAGE = os.path.join(ROOT, "docs", "reference", "performance.md")
README = os.path.join(ROOT, "README.md")
IN_SIMULATED_TIME = ("simulated", "simulated_topics")
SCATTER_MAX = 10    # the median of runs that differ by more than this factor is a matter of luck
NAMES = {"plain": "plain", "comp": "compressed", "sealed": "sealed", "comp+seal": "compressed and sealed",
         "nocomp": "compression off"}
CASES = {"ping": "ping, answered", "known": "20 known members", "new": "20 new members"}


# ---------------------------------------------------------------------------------------------------------- small parts


def number(value, digits=2):
    """With `digits` significant digits, and all that stand before the point."""
    if value is None:
        return "-"
    if value == 0:
        return "0"
    return "%.*f" % (max(0, digits - 1 - math.floor(math.log10(abs(value)))), value)


def spread(figure, scale=1.0, digits=3):
    """Median (smallest-largest)."""
    if not figure or not figure.get("n", 1):
        return "-"
    return "%s (%s–%s)" % tuple(number(figure[key] * scale, digits) for key in ("median", "min", "max"))


def pooled(figures):
    """One figure over several windows' shares: the median of their medians, the extremes of all."""
    medians = sorted(f["median"] for f in figures)
    middle = medians[len(medians) // 2] if len(medians) % 2 else sum(medians[len(medians) // 2 - 1:][:2]) / 2
    return {"n": len(figures), "median": middle, "min": min(f["min"] for f in figures),
            "max": max(f["max"] for f in figures)}


def ratio(ours, theirs):
    """Of two figures' medians, as `1/14` or `1.2`. Where their runs do not support one number, it says what they do."""
    if not ours.get("median") or not theirs.get("median"):
        return "-"
    if common.overlap(ours, theirs):
        return "ranges overlap"
    if any(figure["max"] > SCATTER_MAX * figure["min"] for figure in (ours, theirs)):
        return "lower" if ours["median"] < theirs["median"] else "higher"
    ours, theirs = ours["median"], theirs["median"]
    return "1/%s" % number(theirs / ours, 2) if ours < theirs else number(ours / theirs, 2)


def added(with_feature, without):
    """What a feature adds to the median, unless that is within a tenth, or within the range of the runs without it."""
    difference = with_feature["median"] - without["median"]
    if abs(difference) <= without["median"] / 10 or without["min"] <= with_feature["median"] <= without["max"]:
        return "nothing measurable"
    return ("+" if difference > 0 else "") + "%.2g" % difference


def table(head, rows):
    lines = ["| " + " | ".join(head) + " |", "|" + "---|" * len(head)]
    return "\n".join(lines + ["| " + " | ".join(str(cell) for cell in row) + " |" for row in rows])


def on_real_clocks(results):
    """The results that depend on their machine; all, if there are no others."""
    return [r for name, r in results.items() if name not in IN_SIMULATED_TIME] or list(results.values())


def newest_machine(results):
    return max((r["machine"] for r in on_real_clocks(results)), key=lambda m: m["when"])


def source(results, *names):
    """Under each table: how to do it again."""
    parts = []
    for name in names:
        if name in results:
            r = results[name]
            processor = r["machine"]["processor"]
            is_alike = name in IN_SIMULATED_TIME or processor == newest_machine(results)["processor"]
            other = "" if is_alike else " (on an %s)" % processor
            parts.append("`%s`%s" % (r["command"], other))
    return "\n\n" + "; ".join(parts) + "." if parts else ""


# --------------------------------------------------------------------------------------------------------------- tables


def packet_cases(results):
    """(case, variant) -> its row in packets.json."""
    return {(c["case"], c["variant"]): c for c in results.get("packets", {}).get("cases", [])}


def alone_of(results, case, variant):
    return results.get("alone", {}).get("cases", {}).get("%s %s" % (case, variant))


def packets(results):
    rows = []
    for (case, variant), c in packet_cases(results).items():
        us, alone = c["us"], alone_of(results, case, variant)
        rows.append([CASES[case], NAMES[variant], "%.0f" % c["packet_bytes"], spread(us["memberlist"]),
                     spread(us["bruit"]), _echo(us), spread(alone),
                     ratio(us["bruit"], us["memberlist"]), us["bruit"]["n"]])
    return table(["packet", "variant", "bytes", "memberlist, µs", "bruit, µs", "bare echo, µs", "engine alone, µs",
                  "bruit / memberlist", "n"], rows) \
        + _losses(results) + source(results, "packets", "alone")


def _echo(us):
    return "within bruit's range" if common.overlap(us["echo"], us["bruit"]) else spread(us["echo"])


def _losses(results):
    """Floods that a receiver did not take all of: their figures would be too low."""
    counts = {}
    for c in packet_cases(results).values():
        for name, count in c["lost"].items():
            counts[name] = counts.get(name, 0) + count
    lossy = ["%d of %s's" % (count, name) for name, count in counts.items() if count]
    return "\n\nRuns in which packets or messages were lost: %s." % (", ".join(lossy) or "none")


def agents(results):
    rows = []
    for (case, variant), c in packet_cases(results).items():
        us = c["us"]
        if "serf agent" in us:
            rows.append([CASES[case], spread(us["serf agent"]), spread(us["bruit agent"]),
                         ratio(us["bruit agent"], us["serf agent"]), us["bruit agent"]["n"]])
    return table(["packet", "serf agent, µs", "bruit agent, µs", "ratio", "n"], rows) + source(results, "packets")


def _rate(limit):
    """A receiver that drops nothing and leaves its core idle has waited for the sender, so its limit is higher."""
    if limit["messages_dropped"] >= 0.005:
        return "%.0f, and drops %.0f %% of their messages" % (limit["packets_s"], 100 * limit["messages_dropped"])
    return "%s%.0f" % ("at least " if limit["busy"] < 0.9 else "", limit["packets_s"])


def limits(results):
    rows = []
    for (case, variant), c in packet_cases(results).items():
        if c["limits"]:
            rows.append([CASES[case], NAMES[variant]] + [_rate(c["limits"][name]) for name in ("memberlist", "bruit")])
    text = table(["packet", "variant", "memberlist, packets/s", "bruit"], rows) + source(results, "packets")
    if "at least" in text:
        text += ' "At least" means that the receiver had time to spare and waited for the sender.'
    return text


def pushpull(results):
    rows = []
    for c in results.get("pushpull", {}).get("cases", []):
        variant = {"nocomp": "compression off", "plain": "compressed", "sealed": "compressed and sealed"}[c["variant"]]
        theirs, ours = (c["libraries"][name] for name in ("memberlist", "bruit"))
        for what, text in (("sync", "both know all"), ("join", "the initiator knows nobody")):
            alone = alone_of(results, "sync", c["variant"]) if what == "sync" else None
            rows.append([text, variant, spread(theirs[what]["both_s"], 1e3), spread(ours[what]["both_s"], 1e3),
                         spread(alone, 1e-3) if alone else "-",
                         ratio(ours[what]["both_s"], theirs[what]["both_s"]),
                         "%s / %s" % (number(theirs[what]["wall_s"]["median"] * 1e3, 3),
                                      number(ours[what]["wall_s"]["median"] * 1e3, 3)),
                         ours[what]["both_s"]["n"]])
    return table(["exchange", "variant", "memberlist, ms CPU of both sides", "bruit", "engine alone", "ratio",
                  "wall ms, memberlist / bruit", "n"], rows) + source(results, "pushpull", "alone")


def kinds_of(results, name):
    """(kind, its figures): the peer first, whatever order a file keeps."""
    kinds = results.get(name, {}).get("kinds", {})
    return [(kind, kinds[kind]) for kind in ("serf", "bruit", "mixed") if kind in kinds]


def of_serfs(kind, ours, kinds, figure_of):
    """A median as a share of that of real Serf in the same run; "-" for Serf itself, and where it has none."""
    theirs = figure_of(kinds["serf"]) if kind != "serf" and "serf" in kinds else None
    return ratio(ours, theirs) if ours and theirs else "-"


def converge(results):
    rows = []
    for name in ("converge-50", "converge-100"):
        for kind, of in kinds_of(results, name):
            for how in of:
                unfinished = sum(r["all_s"] is None for r in of[how]["rows"])
                rows.append([results[name]["n"], {"mixed": "half Serf, half bruit"}.get(kind, kind),
                             {"cold": "started at once", "warm": "told to join at once"}[how],
                             spread(of[how]["all_s"]) + ("; %d took over 120" % unfinished if unfinished else ""),
                             of_serfs(kind, of[how]["all_s"], results[name]["kinds"],
                                      lambda serf, how=how: serf.get(how, {}).get("all_s")),
                             number(max(r["busy_cores"] for r in of[how]["rows"]), 2), len(of[how]["rows"])])
    return table(["agents", "of", "how", "full view everywhere, s", "ratio to Serf", "cores busy, at most", "n"],
                 rows) \
        + source(results, "converge-50", "converge-100")


def events(results):
    rows = []
    for name in ("events-50",):
        for kind, of in kinds_of(results, name):
            cost = of["packets"]
            rows.append([results[name]["n"], {"mixed": "half Serf, half bruit"}.get(kind, kind),
                         spread(of["half_s"], 1e3), spread(of["all_s"], 1e3),
                         of_serfs(kind, of["all_s"], results[name]["kinds"], lambda serf: serf["all_s"]),
                         number(1e3 * of["p99_s"], 3) if of["p99_s"] else "-", of["late"],
                         of.get("very_late", "-"), of["never"],
                         number(cost.get("udp"), 3), number(cost.get("udp_bytes"), 3), of["events"]])
    return table(["agents", "of", "half have it, ms", "all have it, ms", "ratio to Serf", "99 %, ms",
                  "events later than 250 ms", "than 5 s", "than 45 s", "packets an event", "bytes an event", "n"],
                 rows) \
        + source(results, "events-50")


def idle(results):
    rows = []
    rest = results.get("idle-50", {})
    for kind, of in kinds_of(results, "idle-50"):
        if of["idle"]:
            windows = of["idle"]
            rows.append([kind, rest["n"]])
            for key, scale in (("cpu", 100), ("rss_kib", 1 / 1024), ("private_kib", 1 / 1024)):
                figure = pooled([w[key] for w in windows])
                rows[-1] += [spread(figure, scale), of_serfs(
                    kind, figure, rest["kinds"], lambda serf, key=key: pooled([w[key] for w in serf["idle"]]))]
            rows[-1].append(number(windows[0].get("wakeups_s"), 3))
            rows[-1] += [number(windows[0].get(key), 3) for key in ("udp_s", "udp_bytes_s", "tcp_bytes_s")] + \
                        ["%d × %.0f s" % (len(windows), windows[0]["seconds"])]
    return table(["agent", "agents", "CPU, % of a core", "ratio to Serf", "RSS, MiB", "ratio to Serf",
                  "RSS minus shared, MiB", "ratio to Serf", "wake-ups/s", "UDP packets/s", "UDP bytes/s",
                  "TCP bytes/s", "measured"], rows) + source(results, "idle-50")


def failures(results):
    kinds = {"bruit": "bruit", "fast": "bruit, `-watch=fast`", "serf": "Serf", "erlang": "Erlang nodes"}
    rows = []
    for fault, text in (("crash", "`kill -9`"), ("silent", "dead host"), ("stall", "stopped process")):
        figures = results.get("detect-" + fault, {}).get("figures", {})
        for count in sorted({int(name.split()[1]) for name in figures}):
            rows.append([text, count] + [spread(figures.get("%s, %d of %s" % (fault, count, kind)), digits=2)
                                         for kind in kinds])
    return table(["seconds", "agents", *kinds.values()], rows) \
        + source(results, "detect-crash", "detect-silent", "detect-stall")


def groups(results):
    texts = (("detect-cut", "the others", "%s are partitioned: the others have failed them"),
             ("detect-cut", "they", "%s are partitioned: they know it"),
             ("detect-mass", "the others", "%s are killed: the others have failed them"))
    rows = [[text % name.split(" bruit")[0], spread(figure, digits=2), figure["n"]] for result, who, text in texts
            for name, figure in results.get(result, {}).get("figures", {}).items() if name.endswith(": " + who)]
    return table(["what", "seconds", "n"], rows) + source(results, "detect-cut", "detect-mass")


def watching(results):
    figures = results.get("detect-rest", {}).get("figures", {})
    texts = {"CPU": "CPU, % of a core", "CPU with the kernel": "the same with the kernel's timers",
             "packets": "packets a second, with keepalives", "private memory": "RSS minus shared, MiB"}
    rows = [[text, added(figures["bruit: " + name], figures["off: " + name])]
            for name, text in texts.items() if "bruit: " + name in figures]
    return table(["one agent of 50", "link monitoring adds"], rows) + source(results, "detect-rest")


def forming(results):
    names = [name for name in ("forming-500", "forming-1000") if name in results]
    columns = {"agents": "agents", "starting_s": "starting them, s",
               "complete_after_last_start_s": "then until all views are complete, s",
               "at_rest_after_complete_s": "then until rest, s",
               "kb_each_until_rest": "kB sent by each agent until then",
               "cpu_ms_each_until_rest": "its ms of CPU"}
    # The traffic is sampled in windows, so a 0 only says that the first window was quiet already.
    rows = [[number(results[name][key]) if results[name][key] else "too short to measure" for key in columns]
            for name in names]
    return table(list(columns.values()), rows) + source(results, *names)


def topics(results):
    kinds = {"bruit": "bruit", "bruit-sealed": "bruit, sealed", "tree": "TCP tree", "nats": "NATS",
             "gossipsub": "gossipsub"}
    systems = results.get("topics", {}).get("systems", {})

    def cell(values):
        if not values or math.inf in values:
            return "-"
        return spread(common.figure(values)) if len(set(values)) > 1 else number(values[0], 3)

    names = results.get("topics", {}).get("rows", [])
    rows = [[name] + [cell(systems.get(kind, {}).get(name)) for kind in kinds] for name in names]
    return table(["", *kinds.values()], rows) + source(results, "topics")


def stopped(results):
    rows = []
    for kind, of in kinds_of(results, "rest-50"):
        for what, text in (("pause", "stopped for %.0f s"), ("flap", "8 s stopped, 60 ms awake, for %.0f s")):
            for r in of[what]:
                rows.append([kind, text % r["seconds"], r["stopped"], r["failed_stopped"], r["failed_healthy"],
                             r["suspected_healthy"], number(r["healed_s"], 2)])
    return table(["agents", "what", "how many", "failed reports about them", "failed reports about the others",
                  "suspicions of the others", "all agree again after, s"], rows) + source(results, "rest-50")


def memory(results):
    rows = []
    alone = results.get("alone", {})
    if alone:
        rows.append(["engine: view, roster and indexes, with spare capacity", "-",
                     "%.0f bytes" % alone["memory"]["plain"], "engine's own count"])
        rows.append(["the same with Serf's status of each member", "-", "%.0f bytes" % alone["memory"]["serf"],
                     "engine's own count"])
    for c in results.get("pushpull", {}).get("cases", []):
        if c["variant"] == "nocomp":
            rows.append(["process: private memory per member"] +
                        ["%.0f bytes" % c["libraries"][name]["bytes_a_member"] for name in ("memberlist", "bruit")] +
                        ["growth of RSS minus shared"])
    return table(["10,000 members", "memberlist", "bruit", "how"], rows) + source(results, "alone", "pushpull")


def simulator(results):
    rows = []
    for row in results.get("sim", {}).get("rows", []):
        rows.append(["%d engines" % row["nodes"], "%d" % row["shards"], "%.0f s" % row["virtual_s"],
                     spread(row["wall_s"]), spread(row["cpu_s"]), number(row["speed"]["median"], 2),
                     number(row["make_s"]["median"], 2), number(row["events_m"], 3),
                     number(row["rate_m"]["median"], 3), number(row["gib"]["max"], 2), row["wall_s"]["n"]])
    return table(["world", "cores", "simulated time", "wall time, s", "CPU, s", "times real time", "setup, s",
                  "million events", "million events/s of CPU", "GiB", "n"], rows) + source(results, "sim")


def _discovery_row(row):
    theirs, ours = row["consul"], row["bruit"]
    if isinstance(ours, str):
        return [row["what"], theirs, ours, "", 1]
    return [row["what"], spread(theirs), spread(ours), ratio(ours, theirs), ours["n"]]


def _is_mostly_zero(row):
    return all(isinstance(row[kind], dict) and row[kind].get("median") == 0 for kind in ("consul", "bruit"))


def discovery(results):
    return _beside_consul(results, "discovery-small", "discovery-large", "discovery-rate", "discovery-checks")


def processes(results):
    return _beside_consul(results, "processes-crash", "processes-balancer", "processes-rolling")


def _beside_consul(results, *parts):
    names = [name for name in parts if name in results]
    if not names:
        return "The comparison with Consul was not measured."
    rows = [_discovery_row(row) for name in names for row in results[name]["rows"] if not _is_mostly_zero(row)]
    return table(["what", headlines.CONSUL, "bruit", "ratio", "n"], rows) + source(results, *names)


def discovery_rest(results):
    if "discovery-rest" not in results:
        return "The cost of HTTP and DNS at rest was not measured."
    rows = results["discovery-rest"]["rows"]
    cells = [[row["what"], added(row["on"], row["off"]), row["on"]["n"]] for row in rows]
    return table(["one agent", "HTTP and DNS add", "n"], cells) + source(results, "discovery-rest")


def describe_machine(m):
    """A peer that was not installed has no version, and was not measured."""
    peers = ", ".join(peer for peer in m["peers"].split(", ") if not peer.endswith(("unknown", " ")))
    return ("%(processor)s, %(cores)d cores, %(memory_gib)d GiB, Linux %(kernel)s, %(system)s; %(compiler)s, "
            "Python %(python)s; peers: %(peers)s." % {**m, "peers": peers})


def machine(results):
    """The machines, the newest first. After a run of some steps, the others keep their figures from an older one."""
    if not results:
        return "Nothing was measured."
    machines = {}
    for m in sorted((r["machine"] for r in on_real_clocks(results)), key=lambda m: m["when"], reverse=True):
        # A run of one step may have had only some of the peers installed.
        machines[m["processor"]] = max(machines.get(m["processor"], ""), describe_machine(m), key=len)
    noise = max((r.get("neighbours", 0) for r in on_real_clocks(results)), default=0)
    few = any(r.get("quick") for r in results.values())
    warning = "\n\n%sOther programs used at most %s cores during a measurement." % (
        "These are the figures of a quick run. " if few else "", number(noise, 2))
    return "\n\nWhere a table says so: ".join(machines.values()) + warning


def program(results):
    p = results.get("alone", {}).get("program")
    if not p:
        return "-"
    return ("`bruit`, agent and command line, is %d KiB stripped and starts with %s; libcrypto is loaded when there "
            "are keys." % (round(p["bytes"] / 1024), ", ".join("`%s`" % name for name in p["libraries"])))


def kept(results, name):
    """A table as its benchmark printed it: see keep.py."""
    return "\n".join(results[name]["table"]) + source(results, name) if name in results else "Not measured."


def of_matrix(results, make):
    return make(results["matrix"]["cells"]) if "matrix" in results else "Not measured."


TABLES = {f.__name__: f for f in (packets, agents, limits, pushpull, converge, forming, events, topics, idle, watching,
                                  failures, groups, stopped, memory, simulator, discovery, discovery_rest, processes,
                                  machine, program, headlines.summary)}
TABLES.update({name: functools.partial(kept, name=name)
               for name in (*IN_SIMULATED_TIME, "state", "backup", "writers", "delays", "store", "python",
                            "tls", "changes", "regions", "memberlist", "counter_adds", "counter_reads", "rate_limit",
                            "site_line")})
TABLES.update({make.__name__: functools.partial(of_matrix, make=make) for make in (gaps.ends, gaps.goals)})


# ----------------------------------------------------------------------------------------------------------------- page


def load(folder):
    results = {}
    for path in sorted(glob.glob(os.path.join(folder, "*.json"))):
        with open(path) as f:
            results[os.path.basename(path)[:-5]] = json.load(f)
    return results


def slim(value):
    """Without what no table shows: raw rows of the flooder, ten digits behind the point."""
    if isinstance(value, dict):
        return {k: slim(v) for k, v in value.items() if k != "each" and not (k == "rows" and isinstance(v, dict))}
    if isinstance(value, list):
        return [slim(v) for v in value]
    return float("%.6g" % value) if isinstance(value, float) else value


def page(results):
    with open(os.path.join(common.HERE, "page.md")) as f:
        lines = f.read().replace("](../bench/", "](../../bench/").replace("](../docs/", "](../").split("\n")
    out = []
    for line in lines:
        name = line[2:-2] if line.startswith("{{") and line.endswith("}}") else None
        out.append(TABLES[name](results) if name else line)
    return "\n".join(out)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--publish", action="store_true")
    parser.add_argument("--committed", action="store_true")
    parser.add_argument("--out", default=OUT, help="where the results are")
    options = parser.parse_args()
    results = {}
    if options.committed or options.publish:
        with open(COMMITTED) as f:
            results = json.load(f)
    if not options.committed:
        results.update(slim(load(options.out)))
    text = page(results)
    if options.publish:
        with open(COMMITTED, "w") as f:
            json.dump(results, f, separators=(",", ":"), sort_keys=True)
            f.write("\n")
    if options.publish or options.committed:
        with open(PAGE, "w") as f:
            f.write(text)
        with open(README) as f:
            readme = headlines.with_headlines(f.read(), results)
        with open(README, "w") as f:
            f.write(readme)
    else:
        with open(os.path.join(options.out, "performance.md"), "w") as f:
            f.write(text)
    print(text)


if __name__ == "__main__":
    main()
