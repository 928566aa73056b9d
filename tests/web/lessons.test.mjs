/* Each lesson's answer is what the page measures, and what the output of bruit-sim says without the page's gauges. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { SECOND } from "../../web/src/engine.js";
import { LESSONS } from "../../web/src/lessons.js";
import { bruitSim, cluster, ROOT, runNative } from "./support.mjs";

/** @typedef {(output: string, file: string) => number} Reader */

/** The times of the trace lines that match, in seconds. @param {string} output @param {RegExp} pattern */
const timesOf = (output, pattern) => output.split("\n").filter((line) => pattern.test(line)).map(parseFloat);

/** @param {RegExp} pattern @returns {Reader} */
const roundsUntilAllWrote = (pattern) => (output) => {
  const heard = new Set(["n0"]);
  const last = output.split("\n").find((line) =>
    pattern.test(line) && heard.add(line.trim().split(/ +/)[2]).size === cluster.size);
  return Math.ceil(parseFloat(last ?? ""));
};

/** @type {Reader} */
const datagrams = (output) => Number(output.match(/datagrams sent +(\d+)/)?.[1]);

/** An expectation that fails names the true number. @param {string} key @returns {Reader} */
const valuesOf = (key) => (_, file) => {
  const { output } = runNative(`${file}at ${cluster.now / SECOND}s expect values ${key} 0\n`);
  return Number(output.match(/values at n0 is (\d+)/)?.[1]);
};

/** The first millisecond after 1 s at which all have two messages. @type {Reader} */
const untilSecondMessage = (_, file) => {
  let [early, late] = [0, 256];
  while (late - early > 1) {
    const middle = (early + late) / 2;
    const time = `${1000.5 + middle}ms`;
    const { status } = runNative(`${file.replace(/^for .*/m, `for ${time}`)}at ${time} expect messages 2\n`);
    [early, late] = status === 0 ? [early, middle] : [middle, late];
  }
  return late;
};

/** @type {Reader[]} */
const READERS = [
  roundsUntilAllWrote(/messageUserEventType: rumour/),
  roundsUntilAllWrote(/EventMemberUpdate: n0/),
  roundsUntilAllWrote(/messageUserEventType: rumour/),
  datagrams,
  (output) => timesOf(output, / s +n15 .*EventMemberJoin: (?!n15)/).length,
  (output) => Math.round(Number(output.match(/ s +n7 .*Marking n3 as failed.* for ([\d.]+) ?s/)?.[1])),
  (output) => Math.round(timesOf(output, /Marking n3 as failed/)[0] - timesOf(output, /Suspect n3 has failed/)[0]),
  datagrams,
  valuesOf("colour"),
  valuesOf("seat"),
  (output) => Math.round(1000 * (Math.max(...timesOf(output, /EventMemberFailed: n3/)) - 1)),
  untilSecondMessage,
];

/** What the texts claim of the results of all steps. NaN: no verdict. @type {((results: number[]) => boolean)[]} */
const CLAIMS = [
  ([one, two, lossy]) => one > two && lossy >= two,
  ([push, pull, both]) => both < push && both < pull,
  ([ten, hundred, thousand]) => hundred - ten === 3 && thousand - hundred === 3,
  ([small, , all]) => small === 40 && Math.abs(all - 1993) < 200 && cluster.seen.rumour.heard.size === 100,
  ([before]) => before === 0 && cluster.seen.rumour.heard.has(15),
  ([paused, killed, impatient]) => Number.isNaN(paused) && impatient < killed,
  ([cut, paused]) => Number.isNaN(cut) && Number.isNaN(paused),
  ([quiet, riding, gossiping]) => quiet === riding && gossiping > riding,
  (values) => values.join() === "1,1,2,1",
  ([late]) => late === 1,
  ([probes, crash, frozen, proxy]) => 50 * crash < probes && frozen > 2000 && frozen < probes && Number.isNaN(proxy),
  ([first, second, stopped, healed]) => first > second && stopped > 250 && stopped < 1000 && healed < 1000 &&
    cluster.engine.head(19) === 5,
];

/** Runs nothing: the program stops at the first wrong flag, which must be ours. @param {string} command */
function assertFlagsExist(command) {
  assert.match(bruitSim([...command.split(" "), "--end-of-test"]).stderr, /end-of-test/, command);
}

LESSONS.forEach(({ title, steps, gauge, question, command }, index) => {
  test(`lesson ${index + 1}: ${title}`, () => {
    const results = steps.map((step, number) => {
      cluster.load(step.scenario);
      cluster.seek(step.until * SECOND);
      const result = gauge.read(cluster);
      const { output, hash } = runNative(cluster.replayFile(), "--trace");
      assert.equal(cluster.hash(), hash, step.label);
      if (number === question.step) {
        assert.deepEqual([result, READERS[index](output, cluster.replayFile())], [question.answer, question.answer]);
      }
      return result ?? NaN;
    });
    assert.ok(CLAIMS[index](results), `the text does not fit the results ${results}`);
    assertFlagsExist(command.replace("bruit sim ", ""));
  });
});

test("the scenario and the commands of docs/simulator/start.md work", () => {
  const page = readFileSync(`${ROOT}docs/simulator/start.md`, "utf8");
  const scenario = page.split("```scenario\n")[1].split("```")[0];
  assert.equal(runNative(scenario).status, 0);
  assert.equal(runNative(scenario.replace("within 20s", "within 2s")).status, 2);
  for (const [, command] of page.matchAll(/`((?:spread|detect|state|watch|tune) [^`]+)`/g)) assertFlagsExist(command);
  assert.throws(() => assertFlagsExist("spread --shove"));
});
