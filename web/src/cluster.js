/*
 * The running scenario, and all that the page has seen of it. This file knows no DOM.
 *
 * The whole state is the text of the scenario and a time. An action of the reader adds a line to the text. Going back
 * runs the text again from time 0.
 */
import { Belief, exactTime, MILLISECOND, Pace, passScenario, Purpose, readText, Refusal, SECOND, startEngine }
  from "./engine.js";
import { Evidence } from "./evidence.js";
import { Contents } from "./opened.js";

export const TIME_MAX = 3600 * SECOND;
const ROUND_MIN = 50 * MILLISECOND; // bounds the list of rounds
const FLIGHTS_KEPT = 4000;
const BELIEFS = Object.keys(Belief).length;

/**
 * A message. `serial` counts those of a run from 1. `arrival` is null if the network loses it.
 * @typedef {{serial: number, sent: number, arrival: number | null, from: number, to: number, purpose: number,
 *   cargo: number}} Flight
 * @typedef {{sent: number, from: number, to: number, sign: number}} Sign of a kernel
 * @typedef {{messages: number, heard: number, up: number}} Round
 */

/** trimEnd() would also remove a no-break space, which is part of a word. @param {string} text @param {string} line */
export const withLine = (text, line) => `${text}${text.endsWith("\n") ? "" : "\n"}${line}\n`;

/** What is seen of one run from its start. */
class Observation {
  /** @param {number} size */
  constructor(size) {
    this.size = size;
    this.isUp = new Uint8Array(size);
    this.upCount = 0;
    /** At observer * size + subject. */
    this.beliefs = new Uint8Array(size * size).fill(Belief.NONE);
    /** At subject * BELIEFS + belief: how many others believe this. */
    this.tally = new Int32Array(size * BELIEFS);
    /** The time of the latest change of a belief about each member. */
    this.changed = new Float64Array(size);
    /** @type {Flight[]} */
    this.flights = [];
    this.flightCount = 0;
    /** The flight with this serial number stays in `watched`. */
    this.watchedSerial = 0;
    /** @type {Flight | undefined} */
    this.watched = undefined;
    this.contents = new Contents();
    /** @type {Sign[]} */
    this.signs = [];
    /** @type {Round[]} */
    this.rounds = [];
    this.messages = 0;
    this.messagesInRound = 0;
    /** The latest rumour, with the time at which each member heard it. */
    this.rumour = { since: -1, heard: /** @type {Map<number, number>} */ (new Map()) };
    /** For each member, the start of the oldest rumour since it last had the latest one. Infinity: it has that. */
    this.behindSince = new Float64Array(size).fill(Infinity);
    /** The longest time that any member took to catch up. */
    this.longestWait = 0;
    this.evidence = new Evidence();
    /** @type {string[]} */
    this.findings = [];
  }

  /** @param {number} observer @param {number} subject @param {number} belief */
  setBelief(observer, subject, belief) {
    const index = observer * this.size + subject;
    if (observer !== subject) {
      this.tally[subject * BELIEFS + this.beliefs[index]]--;
      this.tally[subject * BELIEFS + belief]++;
    }
    this.beliefs[index] = belief;
  }

  /** @param {number} observer @param {number} belief */
  setAllBeliefs(observer, belief) {
    for (let subject = 0; subject < this.size; subject++) this.setBelief(observer, subject, belief);
  }

  /** @param {number} time @param {number} member @param {number} since the start of the rumour */
  hear(time, member, since) {
    if (since !== this.rumour.since) {
      this.rumour = { since, heard: new Map() };
      this.behindSince = this.behindSince.map((earlier) => Math.min(earlier, since));
    }
    if (this.rumour.heard.has(member)) return;
    this.rumour.heard.set(member, time);
    this.longestWait = Math.max(this.longestWait, time - this.behindSince[member]);
    this.behindSince[member] = Infinity;
  }

  /** @param {Flight} flight */
  addFlight(flight) {
    if (this.flights.length === 2 * FLIGHTS_KEPT) this.flights.splice(0, FLIGHTS_KEPT);
    this.flights.push(flight);
    if (flight.serial === this.watchedSerial) this.watched = flight;
    if (flight.purpose === Purpose.STREAM) return;
    this.messages++;
    this.messagesInRound++;
  }

  endRound() {
    this.rounds.push({ messages: this.messagesInRound, heard: this.rumour.heard.size, up: this.upCount });
    this.messagesInRound = 0;
  }
}

export class Cluster {
  engine = /** @type {import("./engine.js").Engine} */ ({});
  seen = new Observation(0);
  scenario = "";
  size = 0;
  now = 0;
  /** The time in which each member gossips once. */
  round = SECOND;
  fanout = 0;
  pace = Pace.PURE;
  /** The setting `for`, or 0. */
  length = 0;
  /** @type {Map<number, string>} */
  #recordNames = new Map();
  #listed = { key: "", values: /** @type {string[]} */ ([]) };

  /** @param {WebAssembly.Module} wasm */
  static async start(wasm) {
    const cluster = new Cluster();
    cluster.engine = await startEngine(wasm, cluster.#imports());
    return cluster;
  }

  /** Throws a Refusal; the cluster then needs another scenario. @param {string} scenario */
  load(scenario) {
    passScenario(this.engine, "load", scenario);
    this.scenario = scenario;
    this.now = 0;
  }

  /**
   * Goes to a time, also backwards. Returns false if the budget of real time ended first.
   * @param {number} time @param {number} [budgetMs]
   */
  seek(time, budgetMs = Infinity) {
    const deadline = performance.now() + budgetMs;
    if (time < this.now) this.load(this.scenario);
    while (this.now < time) {
      const roundEnd = (this.seen.rounds.length + 1) * this.round;
      this.now = this.engine.advance(Math.min(time, roundEnd));
      if (this.now === roundEnd) this.seen.endRound();
      if (performance.now() > deadline) break;
    }
    return this.now === time;
  }

  /** Adds an action such as "kill n3" to the scenario, and returns its time: just after now. @param {string} action */
  act(action) {
    const time = this.engine.freeTime();
    if (time > TIME_MAX) throw new Refusal("The page shows only the first hour. Go back in time, and click again.");
    const scenario = withLine(this.scenario, `at ${exactTime(time)} ${action}`);
    passScenario(this.engine, "append", scenario);
    this.scenario = scenario;
    return time;
  }

  hash() {
    return BigInt.asUintN(64, this.engine.hash()).toString(16).padStart(16, "0");
  }

  /** A file that `bruit-sim run` plays until now, and so to hash(). */
  replayFile() {
    if (this.now === 0) return this.scenario;
    const settings = this.scenario.replace(/^[ \t]*(for|settle)[ \t].*\n?/gm, "");
    return withLine(settings, `for ${exactTime(this.now)}`);
  }

  /** @param {number} member */
  condition(member) {
    if (!this.seen.isUp[member]) return "down";
    return this.engine.isPaused(member) ? "paused" : "running";
  }

  /** @param {number} observer @param {number} subject */
  belief(observer, subject) {
    return this.seen.beliefs[observer * this.size + subject];
  }

  /** By belief, how many other members hold it. @param {number} subject */
  opinions(subject) {
    return this.seen.tally.subarray(subject * BELIEFS, subject * BELIEFS + Belief.NONE);
  }

  /** @param {number} subject */
  commonestBelief(subject) {
    const { tally } = this.seen;
    let commonest = Belief.ALIVE;
    for (let belief = commonest; belief < Belief.NONE; belief++) {
      if (tally[subject * BELIEFS + belief] > tally[subject * BELIEFS + commonest]) commonest = belief;
    }
    return commonest;
  }

  /** The siblings of the member's first replicated key. @param {number} member */
  values(member) {
    this.#listed = { key: "", values: [] };
    this.engine.listValues(member);
    return this.#listed;
  }

  /** @param {number} member */
  versionVector(member) {
    const entries = Array.from({ length: this.size }, (_, writer) => [writer, this.engine.writesSeen(member, writer)]);
    return entries.filter(([, count]) => count > 0).map(([writer, count]) => `n${writer}: ${count}`).join(", ");
  }

  /** @returns {Record<string, (...numbers: number[]) => void>} */
  #imports() {
    const text = (/** @type {number} */ address) => readText(this.engine, address);
    return {
      begin: (size, round, length, fanout, pace) => {
        Object.assign(this, { size, length, fanout, pace, round: Math.max(round, ROUND_MIN) });
        this.seen = new Observation(size);
      },
      life: (member, isUp) => {
        this.seen.upCount += isUp - this.seen.isUp[member];
        this.seen.isUp[member] = isUp;
        this.seen.rumour.heard.delete(member);
        this.seen.setAllBeliefs(member, isUp ? Belief.UNKNOWN : Belief.NONE);
      },
      joined: () => {
        for (let member = 0; member < this.size; member++) this.seen.setAllBeliefs(member, Belief.ALIVE);
      },
      belief: (time, member, about, state) => {
        // The engine writes no record when a heartbeat revives a member, so its verdict would stay the last evidence.
        if (this.pace === Pace.CALLS && state === Belief.ALIVE && this.belief(member, about) === Belief.DEAD) {
          this.seen.evidence.add({ time, kind: "revived", member, about, source: about, number: 0 });
        }
        if (state >= 0 && state !== this.belief(member, about)) this.seen.changed[about] = time;
        this.seen.setBelief(member, about, state < 0 ? Belief.UNKNOWN : state);
      },
      heard: (time, member, since) => this.seen.hear(time, member, since),
      datagram: (sent, from, to, purpose, cargo) => {
        this.seen.addFlight({ serial: ++this.seen.flightCount, sent, arrival: null, from, to, purpose, cargo });
      },
      arrival: (time) => {
        this.seen.flights[this.seen.flights.length - 1].arrival = time;
      },
      stream: (sent, from, to, arrival) => {
        const serial = ++this.seen.flightCount;
        this.seen.addFlight({ serial, sent, arrival, from, to, purpose: Purpose.STREAM, cargo: 0 });
      },
      kernel: (sent, from, to, sign) => {
        if (this.seen.signs.push({ sent, from, to, sign }) > 2 * FLIGHTS_KEPT) this.seen.signs.splice(0, FLIGHTS_KEPT);
      },
      evidence: (time, name, member, about, source, number) => {
        let kind = this.#recordNames.get(name);
        if (kind === undefined) this.#recordNames.set(name, (kind = readText(this.engine, name)));
        this.seen.evidence.add({ time, kind, member, about, source, number });
      },
      finding: (line, text) => this.seen.findings.push(`Line ${line}: ${readText(this.engine, text)}.`),
      value: (key, keySize, value, valueSize) => {
        this.#listed.key = readText(this.engine, key, keySize);
        this.#listed.values.push(readText(this.engine, value, valueSize));
      },
      bytes: (address, size) => {
        this.seen.contents.bytes = new Uint8Array(this.engine.memory.buffer, address, size).slice();
      },
      part: (name, words) => this.seen.contents.parts.push({ name: text(name), text: text(words) }),
      cell: (state, incarnation, counter, meta) => {
        this.seen.contents.cells.push({ state, incarnation: incarnation >>> 0, counter, meta: text(meta) });
      },
      memberRow: (about, rule) => {
        this.seen.contents.memberRows.push({ about, cells: this.seen.contents.cells.splice(0), rule: text(rule) });
      },
      dataRow: (name, before, said, after, rule) => {
        const cells = [before, said, after].map(text);
        this.seen.contents.dataRows.push({ name: text(name), cells, rule: text(rule) });
      },
      rowsCut: () => (this.seen.contents.areRowsCut = true),
      corrupted: () => (this.seen.contents.isCorrupted = true),
      taken: (time) => (this.seen.contents.takenAt = time),
    };
  }
}
