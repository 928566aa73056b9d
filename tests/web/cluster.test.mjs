/* The page without its DOM: stories, time, evidence, links and limits. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Belief, Cargo, Purpose, Refusal, SECOND } from "../../web/src/engine.js";
import { describeClue } from "../../web/src/evidence.js";
import { LESSONS, playground } from "../../web/src/lessons.js";
import { decodeLink, encodeLink } from "../../web/src/link.js";
import { Player } from "../../web/src/player.js";
import { bruitSim, cluster, runNative } from "./support.mjs";

const RUNS = Number(process.env.BRUIT_TEST_RUNS ?? 12);

/** @param {() => unknown} attempt @param {RegExp} sentence */
const assertRefused = (attempt, sentence) =>
  assert.throws(attempt, (error) => error instanceof Refusal && sentence.test(error.message));

/** Also asks all that the page asks, which must not change the run. */
function assertBeliefsAreTheEngines() {
  for (let about = 0; about < cluster.size; about++) {
    const opinions = [0, 0, 0, 0, 0];
    cluster.values(about);
    cluster.versionVector(about);
    for (let member = 0; member < cluster.size; member++) {
      cluster.engine.phi(member, about);
      if (cluster.condition(member) === "down" || member === about) continue;
      const state = cluster.engine.belief(member, about);
      assert.equal(cluster.belief(member, about), state < 0 ? Belief.UNKNOWN : state, cluster.replayFile());
      opinions[cluster.belief(member, about)]++;
    }
    assert.deepEqual([...cluster.opinions(about)], opinions);
  }
}

test("random clicks and jumps give a file that bruit-sim plays to the same hash", () => {
  for (let seed = 1; seed <= RUNS; seed++) {
    let state = seed;
    const below = (/** @type {number} */ bound) => (state = (state * 48271) % 2147483647) % bound;
    cluster.load(playground({ size: 3 + below(12), loss: below(20), seed, detector: seed % 3 ? "swim" : "heartbeat" }));
    for (let click = 0; click < 25; click++) {
      const actions = ["kill N", "restart N", "pause N", "resume N", "partition N", "heal", `meta N news${click}`];
      cluster.seek(cluster.act(actions[below(actions.length)].replace("N", `n${below(cluster.size)}`)));
      cluster.seek(Math.max(1, cluster.now + (below(8) - 1) * below(SECOND)));
      assertBeliefsAreTheEngines();
    }
    assert.equal(cluster.hash(), runNative(cluster.replayFile()).hash, cluster.replayFile());
  }
});

test("a click keeps a no-break space at the end of a pasted scenario", () => {
  cluster.load("nodes 3\nat 1s meta n1 news\u00a0");
  cluster.act("kill n0");
  cluster.seek(3 * SECOND);
  assert.equal(cluster.hash(), runNative(cluster.replayFile()).hash);
});

test("a click at the end of the hour is refused, because no link could hold it", () => {
  cluster.load("nodes 1\n");
  cluster.seek(3600 * SECOND);
  assertRefused(() => cluster.act("kill n0"), /first hour/);
});

test("scenarios of the swarm give the native hash", () => {
  let compared = 0;
  for (let seed = 1; compared < RUNS; seed++) {
    const scenario = bruitSim(["swarm", "--show", `${seed}`]).stdout;
    if (/^keys |clone|replace n\d+$|memory/m.test(scenario)) continue; // the page refuses these
    cluster.load(scenario);
    cluster.seek(90 * SECOND);
    assert.equal(cluster.hash(), runNative(cluster.replayFile()).hash, scenario);
    compared++;
  }
});

test("the evidence for hearsay leads to the member that probed", () => {
  cluster.load(LESSONS[6].steps[2].scenario);
  cluster.seek(7 * SECOND);
  const story = cluster.seen.evidence.explain(0, 3).map(describeClue).join("\n");
  assert.match(story, /^n7 has pinged n3.*\nn7 asked 3 others.*\nn0 hears that n7 suspects n3/);
  assert.match(story, /declare[sd] n3 dead\.$/);
  assert.deepEqual(cluster.seen.evidence.explain(0, 4), []);
});

test("messages show their purpose, their cargo and their loss", () => {
  cluster.load(LESSONS[6].steps[0].scenario);
  cluster.seek(2 * SECOND);
  const lost = cluster.seen.flights.filter((flight) => flight.arrival === null);
  assert.deepEqual(lost.map(({ from, to, purpose }) => [from, to, purpose]), [[7, 3, Purpose.PING]]);
  assert.equal(cluster.seen.flights.filter((flight) => flight.purpose === Purpose.PING_REQUEST).length, 3);
  cluster.load(LESSONS[7].steps[1].scenario);
  cluster.seek(5 * SECOND);
  const carriers = cluster.seen.flights.filter((flight) => flight.cargo & Cargo.RUMOUR);
  assert.deepEqual(new Set(carriers.map((flight) => flight.purpose)), new Set([Purpose.PING, Purpose.ACK]));
  assert.equal(cluster.seen.rumour.heard.size, 12);
});

test("the sides of a partition have vectors that do not cover each other", () => {
  cluster.load(LESSONS[8].steps[1].scenario);
  cluster.seek(6 * SECOND);
  assert.deepEqual([cluster.versionVector(0), cluster.versionVector(3)], ["n0: 2", "n0: 1, n3: 1"]);
  assert.deepEqual(cluster.values(4), { key: "colour", values: ["blue"] });
});

test("a failed expectation names its line", () => {
  cluster.load("nodes 4\nat 1s expect n1 dead\n");
  cluster.seek(2 * SECOND);
  assert.match(cluster.seen.findings.join(), /^Line 2: .*n1 is alive/);
});

test("a refused scenario gets a sentence, and the former story stays", () => {
  const player = new Player(cluster);
  player.open("nodes 5\nat 1s kill n1\n");
  cluster.seek(9 * SECOND);
  const hash = cluster.hash();
  for (const [scenario, sentence] of Object.entries({
    "nodes 5\nat 1s kil n1": /line 2: .*"kill"/,
    "nodes 1001": /at most 1,000 members/,
    "at 1s clone n1": /cannot add members/,
    "at 1s memory n1 5%": /shortage of memory/,
    "memory_max 1MiB": /shortage of memory/,
    "retry_join 1ms": /at least 1s/,
    [`keys ${"00".repeat(16)}`]: /no cipher/,
    ["at 1s heal\n".repeat(501)]: /at most 500 statements/,
    ["#".repeat(16385)]: /at most 16 kB/,
  })) {
    assertRefused(() => player.open(scenario), sentence);
    while (player.state !== "paused") player.tick(16);
    assert.equal(cluster.hash(), hash);
  }
  cluster.load("at 1s heal\n".repeat(500));
  assertRefused(() => cluster.act("heal"), /at most 500 statements/);
});

test("the player stops at its goal, also after a jump", () => {
  const player = new Player(cluster);
  player.open("nodes 3\n");
  player.jump(5 * SECOND);
  player.play(player.nextRound());
  while (player.state !== "paused") player.tick(70);
  assert.equal(cluster.now, 5 * SECOND + cluster.round);
});

test("going back again and again needs no more memory", () => {
  const sizes = Array.from({ length: 5 }, () => {
    cluster.load(playground({ size: 400, loss: 0, seed: 1, detector: "swim" }));
    cluster.seek(SECOND);
    return cluster.engine.memory.buffer.byteLength;
  });
  assert.equal(sizes[4], sizes[1]);
});

test("a scenario with endless work gives control back", () => {
  cluster.load("modules event\nat 0s event all flood every 1us for 1h\n");
  assert.equal(cluster.seek(3600 * SECOND, 10), false);
});

test("a link holds the state, and every cut or changed character is refused", () => {
  const state = { scenario: "# <b>Grüße 🙂\r\nnodes 5\n", time: 1234567891, lesson: 2, subject: 1, observer: 4 };
  const link = encodeLink(state);
  assert.partialDeepStrictEqual(decodeLink(link), state);
  for (let i = 2; i < link.length; i++) {
    assertRefused(() => decodeLink(link.slice(0, i)), /damaged/);
    assertRefused(() => decodeLink(link.slice(0, i) + (link[i] === "A" ? "B" : "A") + link.slice(i + 1)), /damaged/);
  }
  for (const wrong of [{ time: -1 }, { time: 0.5 }, { subject: "1" }, { scenario: null }]) {
    assertRefused(() => decodeLink(encodeLink(Object.assign({ ...state }, wrong))), /damaged/);
  }
  assertRefused(() => decodeLink(encodeLink({ ...state, time: 3601 * SECOND })), /first hour/);
  assertRefused(() => decodeLink(encodeLink({ ...state, scenario: "#".repeat(50000) })), /too long/);
  assertRefused(() => decodeLink(link.replace("v1", "v2")), /newer version/);
});

test("a link with the reader's work is refused if a field is out of bounds", () => {
  const parameters = { fanout: 2, interval: 100, loss: 0, size: 100 };
  const survey = { parameters, seeds: 100, least: 29, most: 35, rounds: 31.52, busiest: 197, messages: 2050 };
  const curve = { shares: [0.25, 1], round: 1, messages: 3, busiest: 3, isWhole: true };
  const run = { title: "k = 3", key: "abc", curve };
  const state = { scenario: "nodes 5\n", time: 1, lesson: 15, subject: 1, observer: 4, message: 3, title: "k = 3",
    speed: 0.002, horizon: 9, clicks: [4], step: 1, results: ["", "7 rounds"], answer: "5", isChecked: true,
    runs: [run], runCount: 7, surveys: [survey], band: { low: [0.01, 1], high: [0.01, 1] } };
  assert.deepEqual(decodeLink(encodeLink(state)), state);
  const wrongs = [{ speed: 0 }, { step: 0.5 }, { results: ["x".repeat(41)] }, { runs: Array(6).fill(run) },
    { runs: [null] }, { runs: [{ ...run, curve: { ...curve, shares: [] } }] }, { band: { low: [2], high: [1] } },
    { runs: [{ ...run, curve: { ...curve, round: 0 } }] },
    { surveys: [{ ...survey, parameters: { ...parameters, loss: 100 } }] },
    ...Object.keys(state).map((name) => ({ [name]: {} }))];
  for (const wrong of wrongs) {
    assertRefused(() => decodeLink(encodeLink(Object.assign({ ...state }, wrong))), /damaged/);
  }
});
