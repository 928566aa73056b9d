/* Opened messages: their contents against what the engines do and what bruit-sim reads, and dropping them. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { withLine } from "../../web/src/cluster.js";
import { Purpose, SECOND } from "../../web/src/engine.js";
import { LESSONS, playground } from "../../web/src/lessons.js";
import { RULES } from "../../web/src/rules.js";
import { cluster, opener, openMessage, ROOT, runNative } from "./support.mjs";

/** @param {number} lesson @param {number} step */
const scenarioOf = (lesson, step) => LESSONS[lesson - 1].steps[step - 1].scenario;

/** About `most` messages from these seconds. @param {string} scenario @param {number} from @param {number} until */
function flightsOf(scenario, from, until, most = 150) {
  cluster.load(scenario);
  cluster.seek(Math.round(until * SECOND));
  const flights = cluster.seen.flights.filter(({ sent }) => sent >= from * SECOND);
  return flights.filter((_, index) => index % Math.ceil(flights.length / most) === 0);
}

/** @typedef {import("../../web/src/opened.js").Cell} Cell */
const [ALIVE, SUSPECT, DEAD] = [0, 1, 2];
/** @param {Cell} a @param {Cell} b */
const level = (a, b) => a.state >= 0 && b.state >= 0 && a.incarnation === b.incarnation;

/**
 * What the text of each rule claims. The message's cell comes from the decoder, and the other two from the receiver's
 * engine. @type {Record<string, (before: Cell, said: Cell, after: Cell, isOwn: boolean) => boolean>}
 */
const OF_CHANGED_MEMBERS = {
  "higher counter": (before, said, after) =>
    level(before, said) && said.counter > before.counter && after.counter === said.counter,
  "newer generation": (before, said, after) =>
    said.counter > 0 && said.incarnation > before.incarnation && level(said, after),
  "higher incarnation": (before, said, after) =>
    said.counter === 0 && said.incarnation > before.incarnation && level(said, after),
  "newer metadata": (before, said, after) =>
    level(before, said) && before.meta !== said.meta && after.meta === said.meta,
  "graver state": (before, said, after) =>
    level(before, said) && said.state > before.state && after.state === said.state,
  "death at second hand": (before, said, after) =>
    before.state === ALIVE && said.state === DEAD && after.state === SUSPECT,
  "refutation": (_, said, after, isOwn) => isOwn && said.state >= 0 && after.incarnation > said.incarnation,
  "new member": (before, said, after) => before.state < 0 && level(said, after),
  "row changes": () => true,
};
/** @type {typeof OF_CHANGED_MEMBERS} */
const OF_UNCHANGED_MEMBERS = {
  "lower counter": (before, said) => level(before, said) && said.counter > 0 && said.counter < before.counter,
  "same counter": (before, said) => level(before, said) && said.counter > 0 && said.counter === before.counter,
  "older generation": (before, said) => said.counter > 0 && said.incarnation < before.incarnation,
  "older incarnation": (before, said) => said.state >= 0 && said.counter === 0 && said.incarnation < before.incarnation,
  "milder state": (before, said) => level(before, said) && said.state < before.state,
  "known already": (before, said) => level(before, said) && said.state === before.state,
  "unknown member": (before, said) => before.state < 0 && said.state > ALIVE,
  "not mentioned": (_, said) => said.state < 0,
  "only a question": () => opener.contents.parts.some(({ name }) => name === "pull"),
  "only a check": () => opener.flight?.purpose === Purpose.STREAM,
  "other checksum": (before, said) => (!level(before, said) || said.counter > before.counter) &&
    opener.contents.parts.some(({ name }) => name === "digest" || name === "higher counters"),
  "row stays": () => true,
};

/** @param {string} cell */
const siblings = (cell) => cell.split(" + ").filter(Boolean);
/** @param {string} cell @param {string} other */
const shared = (cell, other) => siblings(cell).filter((sibling) => siblings(other).includes(sibling)).length;
/** @param {string} cell such as "#3" or "#3 to #5" */
const numbers = (cell) => Array.from(cell.matchAll(/#(\d+)/g), ([, number]) => Number(number));

/** @type {Record<string, (before: string, said: string, after: string) => boolean>} */
const OF_DATA = {
  "new rumour": (before, said, after) => before === "" && after === said,
  "heard already": (before, said, after) => before === said && after === said,
  "read together": (before, said, after) => before === "?" && after === said,
  "new key": (before, said, after) => before === "" && shared(after, said) > 0,
  "newer version": (before, said, after) =>
    before !== "" && shared(before, after) === 0 && (shared(after, said) > 0 || said.includes("deleted")),
  "concurrent versions": (before, said, after) =>
    shared(before, after) > 0 && shared(after, said) > shared(before, said),
  "known already": (before, said, after) => before === after && shared(said, before) === siblings(said).length,
  "next number": (before, said, after) =>
    numbers(said)[0] === numbers(before)[0] + 1 && numbers(after)[0] === numbers(said).at(-1),
  "old number": (before, said, after) => before === after && Math.max(...numbers(said)) <= numbers(before)[0],
  "row stays": (before, _, after) => before === after,
  "row changes": (before, _, after) => before !== after,
};

const MISSED_DEATH = "nodes 4\nat 0s cut between n0 and n1..n3 for 20s\nat 0s pause n0 for 20s\nat 1s kill n2\n" +
  "at 20s join n0 to n1";
/** @param {string} detector @param {string} faults */
const troubled = (detector, faults) => `${playground({ size: 6, loss: 0, seed: 1, detector })}${faults}\n`;
const HEAL = "at 2s partition n3\nat 20s heal";
const PAUSED = "nodes 4\nlatency 100ms\nmodules event\nat 1s pause n1 for 2s\n" +
  "at 1200ms event n0 e1\nat 1500ms event n2 e2";
const TWO_FEEDS = "nodes 4\nlatency 20ms\nmodules status topic\nat 1s publish n0 t 10 every 1s for 5s\n" +
  "at 4010ms publish n1 t 10";
const KEYS = "nodes 4\nlatency 100ms\nmodules status kv\nat 1s put n0 a red\nat 3s put n1 a blue\n" +
  "at 3s put n2 a green\nat 4s put n2 c own owned\nat 5s put n3 d v ttl 50ms\nat 6s leave n2";

test("each message can be read, and each rule says what the receiver's engine did", () => {
  /** @type {[string, number, number][]} */
  const runs = [[MISSED_DEATH, 20, 21], [scenarioOf(1, 3), 0, 4],
    [scenarioOf(2, 2), 3, 4], [scenarioOf(5, 2), 22, 23], [scenarioOf(7, 2), 1, 5],
    [scenarioOf(9, 3), 7.8, 8], [scenarioOf(9, 4), 31, 32], [scenarioOf(11, 2), 1, 2], [scenarioOf(12, 1), 0, 0.5],
    [scenarioOf(12, 2), 1, 2], [scenarioOf(14, 3), 30, 37], [troubled("swim", HEAL), 20, 24],
    [troubled("heartbeat", HEAL), 20, 24], [troubled("heartbeat", "at 1s meta n0 hi\nat 2s leave n1"), 1, 5],
    [troubled("swim", "at 0s partition n3 for 12s\nat 12s join n3 to n0"), 12, 13], [PAUSED, 1, 3.5],
    [TWO_FEEDS, 3.9, 4.5], [KEYS, 1, 9]];
  const seen = new Set();
  for (const [scenario, from, until] of runs) {
    for (const flight of flightsOf(scenario, from, until, 200)) {
      const { parts, memberRows, dataRows } = openMessage(flight);
      const where = (/** @type {object} */ row) => `message ${flight.serial}, ${JSON.stringify(row)} in\n${scenario}`;
      assert.ok(parts.length > 0 && !parts.some(({ name }) => name === "unreadable"), where(parts));
      for (const row of memberRows) {
        const [before, said, after] = row.cells;
        const meanings = isDeepStrictEqual(before, after) ? OF_UNCHANGED_MEMBERS : OF_CHANGED_MEMBERS;
        assert.ok(meanings[row.rule]?.(before, said, after, row.about === flight.to), where(row));
      }
      for (const row of dataRows) assert.ok(OF_DATA[row.rule]?.(row.cells[0], row.cells[1], row.cells[2]), where(row));
      for (const { rule } of [...memberRows, ...dataRows]) seen.add(rule);
    }
  }
  assert.deepEqual(Object.keys(RULES).filter((rule) => !seen.has(rule) && !rule.startsWith("row ")), []);
});

test("each row of a message in the lessons on heartbeats has its rule", () => {
  for (const [lesson, step] of [[2, 1], [2, 2], [2, 3], [13, 4], [14, 3]]) {
    const { scenario, from = 0, until } = LESSONS[lesson - 1].steps[step - 1];
    for (const flight of flightsOf(scenario, from - 1, until, 60)) {
      const unexplained = openMessage(flight).memberRows.filter(({ rule }) => rule.startsWith("row "));
      assert.deepEqual(unexplained, [], `message ${flight.serial} of lesson ${lesson}, step ${step}`);
    }
  }
});

test("the page explains exactly the rules that the bridge names", () => {
  const code = ["member_rows", "data_rows"].map((name) => readFileSync(`${ROOT}src/sim/web/${name}.c`, "utf8")).join();
  const named = new Set(Array.from(code.matchAll(/(?:return|\?|:|=) "([a-z][a-z ]+)"/g), ([, rule]) => rule));
  assert.deepEqual([...named].sort(), Object.keys(RULES).sort());
});

test("opening a message does not change the run", () => {
  for (const scenario of [scenarioOf(9, 3), scenarioOf(14, 3), scenarioOf(12, 4)]) {
    for (const flight of flightsOf(scenario, 0, 35, 4)) {
      openMessage(flight);
      opener.cluster.seek(50 * SECOND);
      cluster.seek(50 * SECOND);
      assert.equal(opener.cluster.hash(), cluster.hash());
    }
  }
});

test("the line that drops a message hits that message, on the page and in bruit-sim", () => {
  const lines = [];
  for (const [lesson, step, from, until] of [[7, 2, 4, 4.001], [9, 3, 7, 8], [14, 3, 34, 36], [11, 2, 1, 1.1]]) {
    const scenario = scenarioOf(lesson, step);
    for (const flight of flightsOf(scenario, from, until, 12).filter(({ purpose }) => purpose !== Purpose.STREAM)) {
      cluster.load(scenario);
      const { bytes, parts } = openMessage(flight);
      lines.push(opener.dropLine);
      cluster.load(withLine(scenario, opener.dropLine));
      cluster.seek(Math.ceil(until + 1) * SECOND);
      assert.deepEqual(cluster.seen.flights.find(({ serial }) => serial === flight.serial), { ...flight, arrival: null });
      const { output, hash } = runNative(cluster.replayFile(), "--trace");
      assert.equal(hash, cluster.hash());
      assert.equal(output.match(/drop: .* bytes (\w+)/)?.[1], Buffer.from(bytes).toString("hex"));
      assert.deepEqual(output.match(/(?<=drop: {3}).*/g), parts.map(({ name, text }) => `${name}: ${text}`));
    }
  }
  assert.ok(lines.some((line) => /drop message \d/.test(line)), "none of these shares its millisecond with another");
});

test("a message that nobody reads has contents and no rows", () => {
  for (const fault of ["kill n3", "pause n3"]) {
    const [flight] = flightsOf(`nodes 4\nwatch off\nat 1s ${fault}`, 1, 6).filter(({ to }) => to === 3);
    const { parts, memberRows, takenAt } = openMessage(flight);
    assert.deepEqual([opener.state, parts.length > 0, memberRows, takenAt], ["open", true, [], -1]);
  }
});

test("a corrupted datagram is not shown as read", () => {
  const scenario = "nodes 3\nmodules event\nat 1s corrupt 100% from n0 to all\nat 1s event n0 e1";
  const flights = flightsOf(scenario, 1, 2).filter(({ purpose }) => purpose !== Purpose.STREAM);
  assert.deepEqual(new Set(flights.map(({ from }) => from === 0)), new Set([true, false]));
  for (const flight of flights) {
    const { isCorrupted, takenAt } = openMessage(flight);
    assert.deepEqual([isCorrupted, takenAt < 0], [flight.from === 0, flight.from === 0]);
  }
});

test("after a pause, a message has rows only for its own events, and is not taken for the first copy", () => {
  const waiting = flightsOf(PAUSED, 1.2, 2.8).filter(({ to, cargo }) => to === 1 && cargo !== 0);
  assert.ok(waiting.length > 2);
  for (const flight of waiting) {
    const { parts, dataRows } = openMessage(flight);
    const events = parts.filter(({ name }) => name === "user event").map(({ text }) => text.split(",")[0]);
    assert.deepEqual(dataRows.map(({ cells, rule }) => [cells[1], rule]),
      events.map((name) => [name, "read together"]));
  }
});

test("the row of a topic is that of the message's own publisher", () => {
  const rows = flightsOf(TWO_FEEDS, 3.9, 4.5).flatMap((flight) => openMessage(flight).dataRows);
  const taken = rows.filter(({ rule }) => rule === "next number").map(({ name, cells }) => `${name}: ${cells}`);
  assert.deepEqual(new Set(taken), new Set(["topic, from n0: #3,#4,#4", "topic, from n1: #0,#1,#1"]));
});

test("a delete is called one, and rows that are left out are announced", () => {
  const said = flightsOf(KEYS, 5, 9).flatMap((flight) => openMessage(flight).dataRows).map(({ cells }) => cells[1]);
  assert.ok(said.some((cell) => /^deleted \(n\d:\d\)$/.test(cell)), `${said}`);
  for (const count of [16, 17]) {
    const events = Array.from({ length: count }, (_, index) => `at 1s event n0 e${index}\n`).join("");
    const [flight] = flightsOf(`nodes 2\nmodules event\nin_rounds yes\nwatch off\n${events}`, 1, 1.3)
      .filter(({ from, cargo }) => from === 0 && cargo !== 0);
    const { dataRows, areRowsCut } = openMessage(flight);
    assert.deepEqual([dataRows.length, areRowsCut], [16, count > 16]);
  }
});

test("bruit-sim says of a dropped datagram under TLS that it is encrypted", () => {
  const scenario = "nodes 3\nlike agent\ntls require\nat 5s drop message from all to all\nfor 8s";
  const { output } = runNative(scenario, "--trace");
  assert.match(output, /drop: +encrypted: \d+ bytes/);
});

test("a message closes when the run no longer has it", () => {
  const [flight] = flightsOf(scenarioOf(1, 1), 3, 4);
  openMessage(flight);
  opener.work(withLine(cluster.scenario, "at 5s kill n0"), Infinity);
  assert.equal(opener.state, "open");
  opener.work(withLine(cluster.scenario, "at 0.5s kill n0"), Infinity);
  assert.equal(opener.state, "closed");
  openMessage({ ...flight, serial: 1e9 });
  assert.equal(opener.state, "closed");
});
