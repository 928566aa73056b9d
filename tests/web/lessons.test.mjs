/* Each lesson's answer is what the page measures, and what the output of bruit-sim says without the page's gauges. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { SECOND } from "../../web/src/engine.js";
import { curveOf, experiment, meanField, SEEDS, Survey } from "../../web/src/experiment.js";
import { SIGNS } from "../../web/src/kernel.js";
import { LESSONS, playground } from "../../web/src/lessons.js";
import { placeTree } from "../../web/src/tree.js";
import { bruitSim, cluster, openMessage, ROOT, runNative } from "./support.mjs";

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

/** A member's answer names the counters that it holds. @param {string} drop @param {RegExp} counter @returns {Reader} */
const counterIn = (drop, counter) => (_, file) => Number(runNative(file + drop, "--trace").output.match(counter)?.[1]);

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
  counterIn("at 30.3s drop message from n3 to n4", /drop: +higher counters: .*n1: (\d+)/),
  counterIn("at 36.3s drop message from n2 to n3", /drop: +row: n3, generation 2, counter (\d+)/),
  roundsUntilAllWrote(/messageUserEventType: rumour/),
];

/** What the texts claim of the results of all steps. NaN: words. @type {((results: number[]) => boolean)[]} */
const CLAIMS = [
  ([one, two, lossy]) => one > two && lossy >= two,
  ([push, pull, both]) => both < push && both < pull,
  ([ten, hundred, thousand]) => hundred - ten === 3 && thousand - hundred === 3,
  ([small, , all]) => small === 40 && Math.abs(all - 1993) < 200 && cluster.seen.rumour.heard.size === 100,
  ([before]) => before === 0 && cluster.seen.rumour.heard.has(15),
  ([paused, killed, impatient, measured]) => Number.isNaN(paused) && impatient < killed && measured < killed,
  ([cut, paused]) => Number.isNaN(cut) && Number.isNaN(paused),
  ([quiet, riding, gossiping]) => quiet === riding && gossiping > riding,
  (values) => values.join() === "1,1,2,1",
  ([late]) => late === 1,
  ([probes, crash, frozen, proxy]) => 50 * crash < probes && frozen > 2000 && frozen < probes && Number.isNaN(proxy),
  ([first, second, stopped, healed]) => first > second && stopped > 250 && stopped < 1000 &&
    Math.round(healed / 1000) === 2 && cluster.engine.head(19) === 5,
  (results) => results.join() === "32,17,17,4",
  (counters) => counters.join() === "32,2,4",
  (rounds) => rounds.join() === "12,7,5,7",
];

/** By lesson and step: the results that are words, and the rules that the opened messages are to show. */
const WORDS = { "6.1": "nobody accused", "7.1": "nobody accused", "7.2": "refuted in time", "11.4": "nobody accused" };
const SHOWN = {
  "5.2": "new rumour, new member, unknown member",
  "7.1": "",
  "7.2": "higher incarnation",
  "9.3": "concurrent versions",
  "9.4": "newer version",
  "13.2": "higher counter, lower counter, same counter",
  "13.3": "not mentioned, higher counter",
  "14.2": "not mentioned, newer generation",
  "14.3": "lower counter, older generation",
};

/** @param {import("../../web/src/lessons.js").Step} step */
function rulesShownBy({ opens }) {
  const flight = opens && cluster.seen.flights.find(opens);
  if (!flight) return undefined;
  const { dataRows, memberRows } = openMessage(flight);
  return [...new Set([...dataRows, ...memberRows].map(({ rule }) => rule))].join(", ");
}

/** Runs nothing: the program stops at the first wrong flag, which must be ours. @param {string} command */
function assertFlagsExist(command) {
  assert.match(bruitSim([...command.split(" "), "--end-of-test"]).stderr, /end-of-test/, command);
}

LESSONS.forEach(({ title, steps, gauge, question, command }, index) => {
  test(`lesson ${index + 1}: ${title}`, () => {
    const results = steps.map((step, number) => {
      cluster.load(step.scenario);
      cluster.seek(Math.round(step.until * SECOND));
      const result = (step.gauge ?? gauge).read(cluster);
      const place = `${index + 1}.${number + 1}`;
      assert.equal(typeof result === "string" ? result : undefined, Reflect.get(WORDS, place), place);
      assert.equal(rulesShownBy(step), Reflect.get(SHOWN, place), place);
      const { output, hash } = runNative(cluster.replayFile(), "--trace");
      assert.equal(cluster.hash(), hash, step.label);
      if (number === question.step) {
        assert.deepEqual([result, READERS[index](output, cluster.replayFile())], [question.answer, question.answer]);
      }
      return Number(result);
    });
    assert.ok(CLAIMS[index](results), `the text does not fit the results ${results}`);
    assertFlagsExist(command.replace("bruit sim ", ""));
  });
});

test("the menu has the speed of each step", () => {
  const page = readFileSync(`${ROOT}web/index.html`, "utf8");
  const menu = page.split('<select id="speed"')[1].split("</select>")[0];
  for (const { speed = 1 } of LESSONS.flatMap(({ steps }) => steps)) assert.match(menu, RegExp(`value="${speed}"`));
});

test("lesson 6 derives its timeout from the settings that it names", () => {
  const limitWith = (/** @type {string} */ setting) => {
    cluster.load(LESSONS[5].steps[1].scenario + setting);
    cluster.seek(30 * SECOND);
    return cluster.engine.silenceLimit(7, 3) / SECOND;
  };
  const perSecond = limitWith("heartbeat_deviation_min 2s") - limitWith("");
  assert.deepEqual([perSecond.toFixed(1), (limitWith("") - perSecond).toFixed(1)], ["5.6", "1.8"]);
});

test("in lesson 11 a crashed member's kernel closes and refuses, and a frozen one is silent", () => {
  const signs = [1, 2].map((step) => {
    cluster.load(LESSONS[10].steps[step].scenario);
    cluster.seek(5 * SECOND);
    return [...new Set(cluster.seen.signs.filter(({ from, sent }) => from === 3 && sent >= SECOND)
      .map(({ sign }) => SIGNS[sign].word))];
  });
  assert.deepEqual(signs, [["closed", "refused", "no port"], []]);
});

test("the last step of lesson 12 measures until the partitioned members have the third message", () => {
  const { scenario, until, gauge } = LESSONS[11].steps[3];
  cluster.load(scenario);
  cluster.seek(until * SECOND);
  const wait = Number(gauge?.read(cluster));
  // #3 is published at 2 s, and reaches n15 together with #4 and #5.
  for (const [time, what] of [[2000 + wait - 1, "2 at n15"], [2000 + wait + 1, "5"]]) {
    assert.equal(runNative(`${scenario}for ${time}ms\nat ${time}ms expect messages ${what}\n`).status, 0, `${what}`);
  }
});

test("a tree has each child below its parent, and members on a loop at the bottom", () => {
  const { points } = placeTree([1, -1, 0, 1, 5, 4, -1], 1);
  assert.ok(points[1].y < points[0].y && points[0].y === points[3].y && points[0].y < points[2].y);
  assert.deepEqual([4, 5, 6].map((member) => points[member].y), [1, 1, 1]);
  assert.equal(new Set(points.map(({ x, y }) => `${x} ${y}`)).size, points.length);
});

test("in a round of the playground, each member gossips once", () => {
  for (const [fanout, interval] of [[3, 200], [2, 1000], [1, 500]]) {
    const scenario = playground({ size: 100, loss: 0, seed: 1, detector: "swim", fanout, interval });
    cluster.load(`${scenario}probe_interval 0\npush_pull_interval 0\nat 0s meta n0 news\n`);
    cluster.seek(20 * SECOND);
    const { shares, round, isWhole } = curveOf(cluster);
    assert.deepEqual([round, isWhole, shares[1]], [interval / 1000, true, (1 + fanout) / 100]);
    assert.ok(shares.slice(1).every((share, before) => share <= (1 + fanout) * shares[before] + 1e-9), `${shares}`);
  }
});

test("the interval leaves the latency alone, and buys what lesson 15 says", () => {
  const [two, one, fifth, tenth] = [2000, 1000, 200, 100].map((interval) => {
    const parameters = { fanout: 2, interval, loss: 0, size: 100 };
    cluster.load(experiment(parameters));
    cluster.seek(40 * cluster.round);
    const rounds = curveOf(cluster).shares.length - 1;
    assert.match(cluster.scenario, /^latency 700ms$/m);
    assert.ok(Math.abs((meanField(parameters).length - 1) / rounds - 1) < 0.2, `${rounds} rounds of ${interval} ms`);
    return rounds * interval;
  });
  assert.ok(one === two / 2 && tenth > 0.85 * fifth, `${[two, one, fifth, tenth]}`);
});

test("100 seeds differ, lie around the mean field, and are the runs of bruit-sim", () => {
  const parameters = { fanout: 2, interval: 500, loss: 20, size: 50 };
  const survey = new Survey(cluster, parameters);
  survey.work(Infinity);
  const { least, most, rounds } = survey.summary();
  const { low, high } = survey.band();
  const expected = meanField(parameters);
  assert.equal(survey.curves.length, SEEDS);
  assert.ok(least < most && Math.abs(rounds - (expected.length - 1)) < 1, `${rounds} rounds`);
  assert.ok(expected.every((share, round) => low[round] <= share && share <= high[round]));
  const { output } = runNative(`${experiment(parameters, 37)}for ${(survey.curves[36].shares.length - 1) / 2}s`);
  assert.equal(survey.curves[36].messages, datagrams(output, ""));
});

test("lesson 15 gives the true reason why the engine lags behind the mean field", () => {
  const isInBand = (/** @type {number} */ fanout) => {
    const parameters = { fanout, interval: 100, loss: 0, size: 50 };
    const survey = new Survey(cluster, parameters);
    survey.work(Infinity);
    const { high } = survey.band();
    return meanField(parameters).every((share, round) => share <= high[round]);
  };
  assert.deepEqual([1, 2].map(isInBand), [true, false]);
  for (const fanout of [2, 4]) {
    cluster.load(experiment({ fanout, interval: 100, loss: 0, size: 100 }));
    cluster.seek(0.6 * SECOND); // no message has arrived, so n0 alone sends
    const firsts = cluster.seen.flights.filter((_, index) => index % fanout === 0).map(({ to }) => to);
    assert.deepEqual(firsts, [0, 1, 0, 1, 0, 1].map((round) => firsts[round]));
  }
});

test("the scenario and the commands of docs/simulator/start.md work", () => {
  const page = readFileSync(`${ROOT}docs/simulator/start.md`, "utf8");
  const scenario = page.split("```scenario\n")[1].split("```")[0];
  assert.equal(runNative(scenario).status, 0);
  assert.equal(runNative(scenario.replace("within 20s", "within 2s")).status, 2);
  for (const [, command] of page.matchAll(/`((?:spread|detect|state|watch|tune) [^`]+)`/g)) assertFlagsExist(command);
  assert.throws(() => assertFlagsExist("spread --shove"));
});
