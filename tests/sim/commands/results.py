#!/usr/bin/env python3
"""The results of bruit-sim as the author of a paper uses them: whole, checkable and repeatable.

    results.py --bruit-sim PROGRAM [unittest's arguments]
"""
import argparse
import csv
import json
import math
import os
import pathlib
import shlex
import signal
import statistics
import subprocess
import tempfile
import time
import unittest

parser = argparse.ArgumentParser()
parser.add_argument("--bruit-sim", required=True)
OPTIONS, REST = parser.parse_known_args()


def simulate(line, scenario=""):
    return subprocess.run([OPTIONS.bruit_sim, *shlex.split(line)], input=scenario, capture_output=True,
                          encoding="utf-8", check=False, timeout=600)


def report_of(line, scenario=""):
    done = simulate(line + " --json", scenario)
    assert done.returncode == 0, done
    return json.loads(done.stdout)


def cpu_seconds(child):
    fields = pathlib.Path(f"/proc/{child.pid}/stat").read_text(encoding="utf-8").rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


class Data(unittest.TestCase):
    def test_no_curve_is_dropped(self):
        charts = report_of("spread --mode push,pull,push-pull --nodes 10,20,100,1K --trials 2")["charts"]
        for chart in ("informed", "uninformed"):
            self.assertEqual(len({line["name"] for line in charts[chart]["lines"]}), 12)
        known = report_of("detect --nodes 3 --trials 210 --watch 1s --only swim")["charts"]["known"]
        self.assertEqual(len(known["lines"][0]["points"]), 210)

    def test_a_table_is_plain_csv_and_its_command_repeats_it(self):
        done = simulate("spread --nodes 10,20,30 --trials 2 --threads 2 --table summary")
        rows = list(csv.DictReader(done.stdout.splitlines()))
        self.assertEqual([row["nodes"] for row in rows], ["10", "20", "30"])
        self.assertRegex(rows[0]["commit"], "^([0-9a-f]{12}(-dirty)?|unknown)$")
        self.assertEqual(simulate(rows[0]["command"].split(" ", 1)[1]).stdout, done.stdout)

    def test_csv_keeps_all_tables_and_points_to_the_selector(self):
        done = simulate("spread --trials 2 --csv")
        self.assertIn("\n\n# table: theory\ncase,rounds,formula,", done.stdout)
        self.assertIn("--table NAME prints one of: summary, theory", done.stderr)

    def test_raw_trials_give_the_mean_and_its_error(self):
        for line, table, column in (("spread --topology grid", "summary", "rounds"),
                                    ("spread --engine", "summary", "all"), ("detect --only swim", "theory", "first")):
            tables = report_of(line + " --nodes 16 --trials 9 --raw")["tables"]
            values = [row[column] for row in tables["trials"]]
            self.assertAlmostEqual(tables[table][0][column], statistics.mean(values))
            self.assertAlmostEqual(tables[table][0][column + "_error"], statistics.stdev(values) / 3)

    def test_a_page_begins_with_its_verdict(self):
        with tempfile.TemporaryDirectory() as folder:
            path = pathlib.Path(folder, "it's <b>.html")
            command = report_of("run - --html " + shlex.quote(str(path)))["configuration"]["command"]
            self.assertIn(str(path), shlex.split(command))
            page = path.read_text(encoding="utf-8")
        self.assertIn("</h1>\n<h2>Verdict: nothing wrong.</h2>\n<details>", page)
        self.assertNotIn("<b>", page)

    def test_mistakes_are_refused_before_the_run(self):
        for line, sentence in (("spread --table sumary", "summary|"), ("spread --engine --table theory", "summary|"),
                               ("aggregate --table answers --json", "choose one"), ("spread --mode psh", '"push"?'),
                               ("spread --topology torus", "choose from"), ("spread --hunt 2", "--connection-limit"),
                               ("spread --topology ring --degree 3", "even"), ("spread --rounds 5k", "1 to 2000"),
                               ("spread --engine --topology ring", "plain model"), ("detect --slow 3", "--lifeguard"),
                               ("topic --size 9M", "8388608"), ("topic --publishers 300", "--nodes"),
                               ("detect --nodes 10,2", "3 to 10000"), ("detect --lifeguard --delay 5", "500ms,16s")):
            done = simulate(line)
            self.assertEqual((done.returncode, done.stdout), (1, ""), line)
            self.assertIn(sentence, done.stderr)


class Theory(unittest.TestCase):
    def test_push_sends_n_k_messages_in_its_busiest_round(self):
        row, = report_of("spread --fanout 3 --trials 50")["tables"]["messages"]
        self.assertEqual(row["n_k"], 3000)
        self.assertTrue(row["a_round"] < 2950 < row["busiest_round"] <= 3000 < row["total"] < row["n_k_log2_n"], row)

    def test_a_limit_of_rounds_is_reported(self):
        report = report_of("spread --rounds 1 --trials 5")
        self.assertAlmostEqual(report["tables"]["summary"][0]["residue"], 0.998)
        self.assertIn("5 of 5 trials were cut off after round 1,", report["notes"][0])

    def test_detection_agrees_with_swim(self):
        rows = report_of("detect --nodes 16,24 --loss 0,1% --trials 40 --watch 1s --only swim")["tables"]["theory"]
        self.assertEqual([(row["nodes"], row["loss"]) for row in rows], [(16, 0), (16, 0.01), (24, 0), (24, 0.01)])
        for row in rows:
            self.assertAlmostEqual(row["periods_theory"], math.e / (math.e - 1), delta=0.04)
            for column in ("periods", "suspected", "first"):
                self.assertAlmostEqual(row[column], row[column + "_theory"], delta=4 * row[column + "_error"])

    def test_lifeguard_prevents_false_deaths(self):
        line = "detect --lifeguard --nodes 24 --slow 2 --delay 16s --gap 1s --watch 1m30s --only swim,memberlist"
        swim, lifeguard = report_of(line)["tables"]["lifeguard"]
        self.assertGreater(swim["false_positives"], 50)
        self.assertLess(lifeguard["percent_of_swim"], 2)


class Topics(unittest.TestCase):
    def rows_of(self, line):
        rows = {row["message"]: row for row in report_of("topic " + line)["tables"]["summary"]}
        self.assertEqual([row["missing"] for row in rows.values()], [0] * len(rows))
        return rows

    def test_a_settled_tree_takes_one_link_for_each_level_and_goes_round_a_stopped_member(self):
        rows = self.rows_of("--nodes 60 --latency 2ms --stop")
        self.assertAlmostEqual(rows["later"]["median"], 2 * rows["later"]["depth"], delta=0.01)
        self.assertEqual(rows["later"]["duplicates"], 0)
        self.assertTrue(250 < rows["parent stopped"]["median"] < 1000, rows)

    def test_regions_are_reached_almost_as_fast_as_by_direct_links(self):
        later = self.rows_of("--nodes 76 --regions --publishers 4 --messages 1")["later"]
        self.assertTrue(100 < later["direct"] <= later["p99"] < 202, later)

    def test_a_large_message_thins_out_the_tree_of_small_ones(self):
        later = self.rows_of("--nodes 40 --first-size 200 --size 1048576 --uplink 10M --messages 1")["later"]
        self.assertTrue(839 < later["median"] < 3500, later)
        self.assertLess(later["bytes"], 1.1)


class LongRuns(unittest.TestCase):
    def test_an_estimate_comes_first_and_ctrl_c_ends_a_trial(self):
        for line in ("detect --nodes 3k --watch 1h --threads 1", "aggregate --nodes 500 --time 10h",
                     "spread --topology grid --nodes 500k --threads 1", "spread --heartbeat --nodes 3k"):
            with subprocess.Popen([OPTIONS.bruit_sim, *line.split(), "--json"], stdout=subprocess.PIPE,
                                  stderr=subprocess.PIPE, text=True) as child:
                assert child.stdout and child.stderr
                estimate = child.stderr.readline()
                while child.poll() is None and cpu_seconds(child) < 0.2:
                    time.sleep(0.01)
                child.send_signal(signal.SIGINT)
                before = cpu_seconds(child)
                report = json.load(child.stdout)
                self.assertLess(cpu_seconds(child) - before, 1, line)
            self.assertIn("this takes roughly", estimate)
            self.assertEqual((child.returncode, report["complete"]), (130, False))
            self.assertIn(" early", " ".join(report["notes"]))


class Scenarios(unittest.TestCase):
    def test_a_restart_changes_the_configuration_from_then_on(self):
        report_of("run -", 'nodes 5\nnever failed n3 until 30s\nat 30s restart n3 with label "other"\n'
                           'at 1m restart n3\nat 1m30s expect n3 gone at n0\n'
                           'at 2m restart n3 with label "" with retransmit_mult 9\nat 2m expect one view within 2m\n')

    def test_the_keys_of_a_restart_are_checked_together(self):
        line = "at 1s restart n3 with probe_interval 200ms"
        self.assertIn("-:1: ", simulate("run -", line).stderr)
        report_of("run -", line + " with probe_timeout 100ms")
        done = simulate("run -", "node n3 probe_timeout 900ms\nat 1s restart n3 with probe_interval 600ms")
        self.assertEqual(done.returncode, 4)
        self.assertIn("-:2: the settings up to here do not go together", done.stderr)

    def test_other_spellings_mean_the_same(self):
        for text, plain in (("\ufeff# old Mac\rnodes 3\r", "nodes 3"), ("for 1m30s\nseed 2k", "for 90s\nseed 2000"),
                            ("dead_reclaim 0.5d", "dead_reclaim 12h")):
            self.assertEqual(report_of("run -", text), report_of("run -", plain))

    def test_messages_name_the_right_word(self):
        self.assertIn('"nodes N"', simulate("run -", "node 50").stderr)
        self.assertIn("a duration", simulate("run -", "for 1m30").stderr)
        self.assertIn('expect "gone"', simulate("run -", "at 10s kill n7\nat 2m expect n7 dead").stdout)
        self.assertIn("Warning", simulate("run -").stdout)


if __name__ == "__main__":
    unittest.main(argv=["results.py", *REST])
