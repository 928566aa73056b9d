#!/usr/bin/env python3
"""The commands run, replay, swarm and shrink of bruit-sim, as somebody types them.

    typed.py --bruit-sim PROGRAM

Each function is a story; a failed assertion ends the test with its traceback.
"""
import argparse
import json
import os
import pty
import re
import signal
import subprocess
import tempfile
import time

GOOD, WRONG, STUCK, CRASH, REFUSED, INTERRUPTED = 0, 1, 2, 3, 4, 130


class Lab:
    def __init__(self, program):
        self.program = program
        self.folder = tempfile.TemporaryDirectory()

    def path(self, name):
        return os.path.join(self.folder.name, name)

    def write(self, name, text):
        with open(self.path(name), "w", encoding="utf-8") as file:
            file.write(text)
        return self.path(name)

    def run(self, *words):
        return subprocess.run([self.program, *words], capture_output=True, text=True, check=False, timeout=300,
                              cwd=self.folder.name)


def the_scenario_of_the_readme_ends_with_a_plain_verdict(lab):
    with open(os.path.join(os.path.dirname(__file__), "../../../README.md"), encoding="utf-8") as file:
        scenario, verdict = re.findall(r"\$ cat first.scn\n([^$]*)\$ .*\n *\.\.\.\n *(.*)", file.read())[0]
    out = lab.run("run", lab.write("first.scn", scenario)).stdout
    assert out.splitlines()[-1].strip() == verdict == "Verdict: nothing wrong.", out


def exit_codes_tell_what_kind_of_thing_was_found(lab):
    good = lab.write("good.scn", "nodes 5\nfor 10s\n")
    wrong = lab.write("wrong.scn", "nodes 5\nfor 1m\nat 5s kill n1\nnever failed n1\n")
    stuck = lab.write("stuck.scn", "nodes 5\nat 5s expect n1 dead within 5s\n")
    mistake = lab.write("mistake.scn", "nodes 5\nat 5s kil n1\n")
    assert lab.run("run", good).returncode == GOOD
    assert lab.run("run", wrong).returncode == WRONG
    assert lab.run("run", stuck).returncode == STUCK
    assert lab.run("run", mistake).returncode == REFUSED
    assert lab.run("run").returncode == REFUSED
    assert lab.run("run", lab.path("nowhere.scn")).returncode == REFUSED


def help_is_asked_for_with_one_dash_or_two(lab):
    for word in ("-help", "--help", "-h", "help"):
        done = lab.run(word)
        assert done.returncode == GOOD and done.stdout.startswith("Usage: "), (word, done)
    assert lab.run("-version").stdout == lab.run("--version").stdout != ""


def a_mistake_has_file_line_and_nearest_word(lab):
    path = lab.write("mistake.scn", "nodes 5\n# a comment\nat 5s kil n1\n")
    said = lab.run("run", path).stderr
    assert said.startswith(path + ":3: "), said
    assert "\"kill\"" in said, said


def what_a_run_is_made_of_comes_first(lab):
    path = lab.write("good.scn", "nodes 5\nseed 42\nfor 10s\n")
    lines = [line.split() for line in lab.run("run", path).stdout.splitlines()]
    head = [line for line in lines[:lines.index(["What", "happened"])] if line]
    for words in (["seed", "42"], ["nodes", "5"], ["probe_interval", "1s"], ["suspicion_mult", "4"]):
        assert words in head, (words, head)
    assert any(line[0] == "revision" for line in head), head
    assert ["seed", "7"] in [line.split() for line in lab.run("run", "--seed", "7", path).stdout.splitlines()]
    share = "nodes 4\nnode 25% but n0,n1 probe_interval 2s\nfor 1s\nseed "
    empty, full = lab.write("empty.scn", share + "1\n"), lab.write("full.scn", share + "3\n")
    assert "names no node" in lab.run("run", "--seed", "1", full).stderr
    assert "names no node" not in lab.run("run", "--seed", "3", empty).stderr


def json_is_json(lab):
    path = lab.write("wrong.scn", "nodes 5\nfor 1m\nat 5s kill n1\nnever failed n1\n")
    done = lab.run("run", "--json", path)
    assert done.returncode == WRONG
    assert "line 4" in json.dumps(json.loads(done.stdout)), done.stdout


def a_run_that_does_not_fit_says_so_at_once(lab):
    path = lab.write("large.scn", "nodes 1000000\nfor 10s\n")
    start = time.monotonic()
    done = lab.run("run", path)
    assert done.returncode == REFUSED
    assert re.search(r"need some [0-9.]+ [GM]iB, and [0-9.]+ [GM]iB are free", done.stderr), done.stderr
    assert "1.0 KiB are allowed" in lab.run("run", "--memory", "1024", path).stderr
    assert time.monotonic() - start < 60


def what_does_not_fit_is_told_before_it_starts(lab):
    limited = ["sh", "-c", 'ulimit -v 1500000 && exec "$0" "$@"', lab.program]
    if subprocess.run([*limited, "-version"], capture_output=True, check=False).returncode != 0:
        return  # ASan wants terabytes of addresses for itself
    for words in (["detect", "--nodes", "10k"], ["watch", "--nodes", "10k", "--for", "1s"],
                  ["spread", "--engine", "--nodes", "10k"], ["spread", "--heartbeat", "--nodes", "10k"],
                  ["run", lab.write("ten.scn", "nodes 10000\nfor 1s\n")]):
        done = subprocess.run([*limited, *words], capture_output=True, text=True, check=False, timeout=60)
        assert done.returncode in (WRONG, REFUSED), (words, done)
        assert re.search(r"need .*[0-9.]+ GiB.* 1\.[0-9] .*(free|allowed)", done.stderr), (words, done.stderr)


def flags_may_stand_behind_the_file(lab):
    path = lab.write("good.scn", "nodes 5\nfor 10s\n")
    for words in (["--seed", "7", path, "--json"], [path, "--json", "--seed=7"], ["--json", "--seed", "7", "--", path]):
        done = lab.run("run", *words)
        assert json.loads(done.stdout)["configuration"]["seed"] == "7", (words, done)
    assert "one file" in lab.run("run", path, "--", "--json").stderr
    assert "wants a whole number" in lab.run("run", path, "--seed").stderr
    assert "up to 9e15" in lab.run("swarm", "--from", "18446744073709551614").stderr


def what_cannot_be_is_refused_before_it_starts(lab):
    for words, why in ((["detect", "--trials", "0"], "from 1 on"), (["spread", "--trials", "0"], "from 1 on"),
                       (["swarm", "--seeds", "0"], "from 1 on"), (["swarm", "--minutes", "0"], "or 0.5"),
                       (["swarm", "--seeds", "5", "--into", lab.path("nowhere")], "a folder that is there and"),
                       (["detect", "--html", lab.path("nowhere/page.html")], "a file that can be written")):
        done = lab.run(*words)
        assert done.returncode in (WRONG, REFUSED) and why in done.stderr and done.stdout == "", (words, done)


def the_advice_of_tune_can_be_followed(lab):
    done = lab.run("tune", "--detect-within", "4s", "--bandwidth", "1B/s")
    assert "--detect-within 4s fights with --bandwidth" in done.stderr, done
    assert "Allow --bandwidth 450B/s.\n" in done.stderr, done.stderr


def let_it_work(child):
    """Until it has had a second of processor time: what a busy machine gives it in a second may not even start it."""
    while child.poll() is None:
        with open("/proc/%d/stat" % child.pid, encoding="utf-8") as file:
            used = file.read().rpartition(")")[2].split()[11]
        if int(used) >= os.sysconf("SC_CLK_TCK"):
            return
        time.sleep(0.05)


def start_long_run(lab):
    path = lab.write("long.scn", "nodes 50\nfor 300d\nat 5s kill n1\nnever failed n1\n")
    child = subprocess.Popen([lab.program, "run", path], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    let_it_work(child)
    return child


def ctrl_c_prints_what_was_found_so_far(lab):
    child = start_long_run(lab)
    child.send_signal(signal.SIGINT)
    out, _ = child.communicate(timeout=60)
    assert "n1 failed" in out and "Ended early" in out, out
    assert child.returncode == WRONG, child.returncode
    quiet = lab.write("quiet.scn", "nodes 50\nfor 300d\n")
    child = subprocess.Popen([lab.program, "run", quiet], stdout=subprocess.PIPE, text=True)
    let_it_work(child)
    child.send_signal(signal.SIGINT)
    out, _ = child.communicate(timeout=60)
    assert "Ended early" in out and child.returncode == INTERRUPTED, (child.returncode, out)
    assert "Verdict: nothing wrong, but not all was checked" in out, out


def no_output_overwrites_the_scenario(lab):
    path = lab.write("x.scn", "nodes 2\nfor 1s\n")
    for words in (["--record", "n0=x.scn"], ["--html", "./x.scn"]):
        done = lab.run("run", *words, path)
        assert done.returncode == REFUSED and "would overwrite the scenario" in done.stderr, done
    done = lab.run("run", "--record", "n0=a.rec", "--record", "n1=b.rec", path)
    assert done.returncode == GOOD and "only the last --record counts" in done.stdout, done


def a_few_stories_do_not_compare_the_detectors(lab):
    done = lab.run("stories", "--every", "350", "--table", "detection")
    assert done.returncode == GOOD and "Not checked: whether watching is worse" in done.stderr, done


def workers_end_with_their_parent(lab):
    child = subprocess.Popen([lab.program, "swarm", "--seeds", "1M", "--jobs", "1"], stdout=subprocess.DEVNULL,
                             stderr=subprocess.PIPE, cwd=lab.folder.name)
    assert b"this takes" in child.stderr.readline()  # so the worker is at work
    child.kill()
    child.communicate(timeout=120)  # the worker holds the pipe too


def in_a_terminal_a_bar_shows_how_long_and_ctrl_c_ends_it(lab):
    for words, early in ((["spread", "--nodes", "1M", "--trials", "1M"], b"Stopped early"),
                         (["spread", "--heartbeat", "--nodes", "2k", "--trials", "1k"], b"Stopped early"),
                         (["detect", "--loss", "30%", "--watch", "30m"], b"Ended early"),
                         (["swarm", "--seeds", "1M"], b"Ended early")):
        child, terminal = pty.fork()
        if child == 0:
            os.execv(lab.program, [lab.program, *words])
        said = b""
        while not re.search(rb"\[[^\]]*\] +\d+ %", said):
            said += os.read(terminal, 4096)
        os.write(terminal, b"\x03")
        try:
            while True:
                piece = os.read(terminal, 4096)
                said += piece
                if not piece:
                    break
        except OSError:
            pass  # how Linux says that the other side has gone
        _, status = os.waitpid(child, 0)
        os.close(terminal)
        assert os.waitstatus_to_exitcode(status) == INTERRUPTED and early in said, (words, status, said)


def a_crash_has_a_code_of_its_own(lab):
    child = start_long_run(lab)
    child.send_signal(signal.SIGABRT)
    _, said = child.communicate(timeout=60)
    assert child.returncode == CRASH, child.returncode
    assert "crashed" in said, said


def the_trace_is_lines_with_time_and_node(lab):
    path = lab.write("kill.scn", "nodes 5\nfor 30s\nat 5s kill n1\n")
    out = lab.run("run", "--trace", path).stdout
    assert re.search(r"^ +\d+\.\d{6} s  n0 +INFO +memberlist: Suspect n1 has failed", out, re.M), out[:2000]


def a_recording_is_replayed_with_the_same_hash(lab):
    path = lab.write("kill.scn", "nodes 8\nfor 1m\nat 5s kill n1\nat 20s restart n5\n")
    recorded = lab.run("run", "--record", "n5=" + lab.path("n5.rec"), path).stdout
    replay = lab.run("replay", lab.path("n5.rec"))
    recorded_hash = re.search(r"trace hash is ([0-9a-f]{16})", recorded).group(1)
    assert replay.returncode == GOOD and recorded_hash in replay.stdout, replay.stdout
    assert "decided the same" in replay.stdout
    assert lab.run("run", "--record", "n9=" + lab.path("x"), path).returncode == REFUSED
    assert lab.run("replay", path).returncode == REFUSED
    beats = lab.write("beats.scn", "nodes 2\ndetector heartbeat\nat 5s restart n1\n")
    assert lab.run("run", "--record", "n1=" + lab.path("n1.rec"), beats).returncode == GOOD
    assert lab.run("replay", lab.path("n1.rec")).returncode == GOOD
    tight = lab.write("tight.scn", "nodes 2\nnode n1 memory_max 220000\nat 1s meta n0 x\n")
    for node in "01":
        said = lab.run("run", "--record", f"n{node}=" + lab.path("tight.rec"), tight).stdout
        assert ("a replay may decide otherwise" in said) == (node == "1"), said
    short = lab.write("short.scn", "like agent\nnodes 3\nat 1s memory n1 90% for 20s\nfor 30s\n")
    lab.run("run", "--record", "n1=" + lab.path("short.rec"), short)
    replay = lab.run("replay", lab.path("short.rec"))
    assert replay.returncode == WRONG and "at byte" in replay.stderr, replay


def stories_are_counted_shown_and_replayed(lab):
    done = lab.run("stories", "--steps", "1")
    assert done.returncode == GOOD, done.stdout
    assert "16 stories in 32 runs, 0 failed" in done.stdout, done.stdout
    assert re.search(r"keys +100.0 ", done.stdout), done.stdout
    story = lab.run("stories", "--show", "1").stdout
    assert "at 12000ms kill n0\n" in story, story
    assert "seed 11\n" in lab.run("stories", "--show", "3", "--seeds", "5").stdout
    assert lab.run("run", lab.write("story.scn", story)).returncode == GOOD
    for words, advice in ((["--nodes", "7"], "2 to 6"), (["--nodes", "0"], "2 to 6"),
                          (["--steps", "0"], "1 to 4"), (["--steps", "5", "--every", "10M"], "1 to 4"),
                          (["--show", "9999"], "raise --steps"),
                          (["--without", "acuracy"], "accuracy"), (["--every", "9999"], "lower it")):
        done = lab.run("stories", *words)
        assert done.returncode == REFUSED and advice in done.stderr, (words, done.stderr)


def a_swarm_counts_seeds_and_events(lab):
    done = lab.run("swarm", "--seeds", "20", "--from", "100")
    assert re.search(r"20 seeds, \d+ engine events, 0 failed", done.stdout), done.stdout
    again = lab.run("swarm", "--seeds", "20", "--from", "100", "--jobs", "1")
    assert done.stdout.splitlines()[-1] == again.stdout.splitlines()[-1], (done.stdout, again.stdout)


def a_few_seeds_do_not_fail_for_checks_that_had_nothing_to_judge(lab):
    for first, count in ("1", "1"), ("1", "3"), ("2000M", "3"):
        done = lab.run("swarm", "--seeds", count, "--from", first)
        assert done.returncode == GOOD and "idle" not in done.stdout, done.stdout
        assert "That is usual with fewer than 200 seeds" in done.stdout, done.stdout


def a_result_that_cannot_be_written_is_no_finding(lab):
    path = lab.write("good.scn", "nodes 3\nfor 1s\n")
    assert lab.run("run", "--record", "n0=/dev/full", path).returncode == REFUSED
    assert lab.run("run", "--record", "n0=n0.rec", path).returncode == GOOD
    wrong = lab.write("wrong.scn", "nodes 3\nat 1s kill n1\nnever failed n1\nfor 20s\n")
    state = ["state", "--nodes", "5", "--keys", "5"]
    for code, *words in ([REFUSED, "run", path], [REFUSED, "run", "--language"], [WRONG, "run", wrong],
                         [REFUSED, "replay", "n0.rec"], [REFUSED, "swarm", "--seeds", "1"],
                         [REFUSED, "swarm", "--show", "1"], [REFUSED, "stories", "--steps", "1", "--every", "16"],
                         [REFUSED, "stories", "--show", "1"], [REFUSED, *state, "--seeds", "1"],
                         [REFUSED, *state, "--show", "1"], [1, "shrink", wrong], [1, "spread", "--trials", "1"],
                         [1, "tune", "--help"], [1, "--help"], [1, "--version"]):
        with open("/dev/full", "w", encoding="utf-8") as full:
            done = subprocess.run([lab.program, *words], stdout=full, stderr=subprocess.PIPE, text=True, check=False,
                                  cwd=lab.folder.name)
        assert done.returncode == code and done.stderr.count("could not be written") == 1, (words, done)


def settling_may_take_longer_than_an_hour(lab):
    done = lab.run("run", "--table", "totals", lab.write("long.scn", "nodes 1\nat 1s calm\nsettle 2h\n"))
    assert int(re.search(r"virtual milliseconds,(\d+)", done.stdout)[1]) > 7200000, done.stdout


def a_table_hides_no_warning(lab):
    path = lab.write("idle.scn", "nodes 3\nloss 2%\nat 1s start n0\n")
    for words in (["--table", "totals"], ["--csv"]):
        done = lab.run("run", *words, path)
        assert "Warning: line 3" in done.stderr and "Not checked" in done.stderr and "Warning" not in done.stdout, done
    done = lab.run("run", "--table", "findings", path)
    assert done.returncode == GOOD and done.stdout.splitlines() == ["time,kind,source,text,commit,command"], done


def a_recording_that_may_not_replay_says_so(lab):
    path = lab.write("memory.scn", "nodes 3\nat 1s memory n0 50% for 1s\n")
    assert "Warning: a replay" in lab.run("run", "--record", "n0=n0.rec", path).stdout
    assert "Warning" not in lab.run("run", "--record", "n1=n1.rec", path).stdout


def streams_that_time_out_owe_no_message(lab):
    slow = "nodes 3\nlike agent\nlatency 100ms\nstream_timeout 100ms\nat 5s publish n0 t 100\n"
    done = lab.run("run", lab.write("short.scn", slow + "for 6s\n"))
    assert done.returncode == GOOD and '"stream_timeout" is too short' in done.stdout, done
    done = lab.run("run", lab.write("long.scn", slow + "at 3m expect gap at n1,n2 within 1s\nfor 4m\n"))
    assert done.returncode == GOOD, done


def the_report_says_where_checks_are_off(lab):
    for text, why in (("nodes 3\nnode n2 probe_interval 0\n", "at all nodes"),
                      ("nodes 65\nwatch fast\nlatency 200ms\n", "the whole window")):
        assert why in lab.run("run", lab.write("off.scn", text + "for 1s\n")).stdout, text


def a_recording_leaves_the_trace_hash_alone(lab):
    path = lab.write("a.scn", "nodes 3\nlike agent\nat 1s put n0 k v\nat 2s restart n1\nfor 5s\n")
    plain, recorded = (re.search(r"Trace hash \w+", lab.run("run", *words, path).stdout).group()
                       for words in ([], ["--record", "n1=n1.rec"]))
    assert plain == recorded, (plain, recorded)


def a_clean_campaign_prints_an_empty_table_of_failures(lab):
    for words in (["stories", "--steps", "1", "--every", "16"], ["swarm", "--seeds", "1"],
                  ["state", "--nodes", "8", "--keys", "12", "--seeds", "1"]):
        done = lab.run(*words, "--table", "failures")
        assert done.returncode == GOOD and re.fullmatch(r".*,commit,command\n", done.stdout), done


def shrinking_keeps_the_failure_that_the_run_reports(lab):
    both = "nodes 3\nat 1s expect n1 dead within 1s\nat 5s kill n2\nnever failed n2\nfor 30s\n"
    short = lab.run("shrink", lab.write("both.scn", both)).stdout
    assert lab.run("run", lab.write("short.scn", short)).returncode == WRONG, short
    late = "nodes 5\nat 10s kill n3\nat 10s expect n3 dead within 3s\n"
    short = lab.run("shrink", lab.write("late.scn", late)).stdout
    assert "kill n3" in short and "\nnodes 4\n" in short, short
    cut = "nodes 4\nlike agent\nat 2s partition n0 for 9s\n"
    for request, wish in ("put n3 k v", "values k 1"), ("event n3 e", "heard e"):
        short = lab.run("shrink", lab.write("cut.scn", f"{cut}at 4s {request}\nat 4s expect {wish} within 2s\n")).stdout
        assert "partition" in short and f"s {request.split()[0]} " in short, short


def a_failing_scenario_is_shrunk_to_what_matters(lab):
    seed = lab.run("swarm", "--show", "3").stdout
    path = lab.write("long.scn", seed + "for 5m\nat 40s kill n0\nnever trace suspicion_expired\n")
    assert lab.run("run", path).returncode == WRONG
    done = lab.run("shrink", "--runs", "300", path)
    assert done.returncode == GOOD, done.stderr
    lines = [line for line in done.stdout.splitlines() if not line.startswith("#")]
    assert len(lines) < 20 and "never trace suspicion_expired" in lines, done.stdout
    assert lab.run("run", lab.write("short.scn", done.stdout)).returncode == WRONG
    assert lab.run("shrink", lab.write("good.scn", "nodes 3\nfor 5s\n")).returncode == WRONG


def replicated_state_is_put_through_faults(lab):
    done = lab.run("state", "--nodes", "8", "--keys", "12", "--seeds", "4")
    assert done.returncode == GOOD, done.stdout + done.stderr
    assert re.search(r"4 seeds, \d+ writes, \d+ engine events, 0 failed", done.stdout), done.stdout
    seen = json.loads(lab.run("state", "--nodes", "8", "--keys", "12", "--seeds", "4", "--json").stdout)
    assert "crashes" in json.dumps(seen), seen
    story = lab.run("state", "--nodes", "8", "--keys", "12", "--show", "2")
    assert story.returncode == GOOD and "All is well" in story.stdout, story.stdout[-500:]
    assert re.search(r"n\d writes key-\d+ \(w\d+, .*having seen nothing", story.stdout), story.stdout[:500]
    assert lab.run("state", "--nodes", "2").returncode == REFUSED


def aggregates_are_within_two_percent_under_loss_and_churn(lab):
    words = ("aggregate", "--nodes", "150", "--time", "1m", "--churn", "4%", "--json")
    done = lab.run(*words)
    assert done.returncode == GOOD, done.stderr
    rows = json.loads(done.stdout)["tables"]["answers"]
    for mode, row in zip(("exact", "estimate"), rows, strict=True):
        assert row["mode"] == mode and row["within"] < 20 and row["answers"] > 500, row
        assert row["rank_worst"] < 2 and row["mean_worst"] < 2 and row["count_worst"] < 3, row
    assert lab.run(*words).stdout == done.stdout
    wrong = lab.run("aggregate", "--mode", "exect")
    assert wrong.returncode == 1 and "--mode: exact, estimate or both." in wrong.stderr, wrong.stderr


def a_worker_that_is_killed_is_no_crash_of_its_seed(lab):
    child = subprocess.Popen([lab.program, "swarm", "--seeds", "1M", "--jobs", "1"], stdout=subprocess.PIPE,
                             stderr=subprocess.PIPE, text=True, cwd=lab.folder.name)
    assert "this takes" in child.stderr.readline()  # so the worker is at work
    with open(f"/proc/{child.pid}/task/{child.pid}/children", encoding="ascii") as workers:
        os.kill(int(workers.read()), signal.SIGKILL)
    said, _ = child.communicate(timeout=120)
    assert child.returncode == REFUSED and "killed from outside" in said and " 0 failed" in said, said
    assert not os.listdir(lab.folder.name)


def one_is_counted_in_the_singular(lab):
    assert "1 story in 2 runs" in lab.run("stories", "--steps", "1", "--every", "16").stdout
    assert " 1 seed, " in lab.run("swarm", "--seeds", "1").stdout


def shrinking_reads_the_whole_file_and_says_where_it_gave_up(lab):
    wrong = "nodes 3\nat 1s expect n1 dead\n"
    assert "--runs 0 is used up" in lab.run("shrink", "--runs", "0", lab.write("wrong.scn", wrong)).stderr
    assert "used up" not in lab.run("shrink", "wrong.scn").stderr
    assert lab.run("shrink", "--runs", "1", lab.write("long.scn", "at 0s calm\n" * 5000 + wrong)).returncode == GOOD
    assert "mistake.scn:3: " in lab.run("shrink", lab.write("mistake.scn", "# one\n\nat 1s kil n1\n")).stderr
    assert lab.run("shrink", "--seed", "1", "wrong.scn", "long.scn").returncode == REFUSED


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--bruit-sim", required=True)
    program = os.path.abspath(parser.parse_args().bruit_sim)
    stories = [help_is_asked_for_with_one_dash_or_two, exit_codes_tell_what_kind_of_thing_was_found,
               a_mistake_has_file_line_and_nearest_word,
               what_a_run_is_made_of_comes_first, json_is_json, a_run_that_does_not_fit_says_so_at_once,
               what_does_not_fit_is_told_before_it_starts, flags_may_stand_behind_the_file,
               what_cannot_be_is_refused_before_it_starts, the_advice_of_tune_can_be_followed,
               ctrl_c_prints_what_was_found_so_far, in_a_terminal_a_bar_shows_how_long_and_ctrl_c_ends_it,
               a_crash_has_a_code_of_its_own, no_output_overwrites_the_scenario,
               a_few_stories_do_not_compare_the_detectors, workers_end_with_their_parent,
               the_trace_is_lines_with_time_and_node, a_recording_is_replayed_with_the_same_hash,
               stories_are_counted_shown_and_replayed, a_swarm_counts_seeds_and_events,
               a_few_seeds_do_not_fail_for_checks_that_had_nothing_to_judge,
               a_result_that_cannot_be_written_is_no_finding, a_table_hides_no_warning,
               settling_may_take_longer_than_an_hour,
               a_recording_that_may_not_replay_says_so,
               shrinking_keeps_the_failure_that_the_run_reports, a_failing_scenario_is_shrunk_to_what_matters,
               streams_that_time_out_owe_no_message,
               the_report_says_where_checks_are_off,
               a_recording_leaves_the_trace_hash_alone,
               a_clean_campaign_prints_an_empty_table_of_failures,
               a_worker_that_is_killed_is_no_crash_of_its_seed, one_is_counted_in_the_singular,
               shrinking_reads_the_whole_file_and_says_where_it_gave_up,
               replicated_state_is_put_through_faults, the_scenario_of_the_readme_ends_with_a_plain_verdict,
               aggregates_are_within_two_percent_under_loss_and_churn]
    for story in stories:
        lab = Lab(program)
        story(lab)
        lab.folder.cleanup()
        print("ok", story.__name__.replace("_", " "))


if __name__ == "__main__":
    main()
