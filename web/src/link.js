/*
 * The part of a link after "#". It holds the whole state, and browsers send it to no server.
 *
 *     lesson=7              the lesson from its start
 *     v1.DATA.CHECKSUM      DATA is the JSON of a LinkState in base64url
 *
 * Mail programs cut long lines. Without the checksum, a damaged link could silently tell another story.
 */
import { TIME_MAX } from "./cluster.js";
import { Refusal, SCENARIO_BYTES_MAX } from "./engine.js";
import { ROUNDS_MAX, SEEDS } from "./experiment.js";

/**
 * @typedef {object} Moment
 * @property {string} scenario
 * @property {number} time
 * @property {number} lesson 0 is the playground
 * @property {number} subject
 * @property {number} observer
 * @property {number} message the serial number of the one that is open, or 0
 * @property {string} title of the run, for its curve
 * @property {number} speed
 * @property {number} horizon the end of the time slider; 0: that of the scenario
 * @property {number[]} clicks the length of the scenario before each click, for Undo
 *
 * @typedef {Moment & import("./course.js").Progress & import("./lab.js").Results} LinkState
 * @typedef {(value: any) => boolean} Check
 */

/** What a link means by a field that it leaves out. This keeps links short. */
const DEFAULTS = { message: 0, title: "The link's run", speed: 1, horizon: 0, clicks: [], step: -1, results: [],
  answer: "", isChecked: false, runs: [], runCount: 0, surveys: [], band: null };

/** JSON may double the size of a scenario, and base64 adds a third. The rest is for the curves. */
const LENGTH_MAX = 3 * SCENARIO_BYTES_MAX + 10_000;
const DAMAGED = "This link is damaged or cut short. Ask for it again, and copy all of it.";

/** @param {number} least @param {number} most @returns {Check} */
const number = (least, most) => (value) => typeof value === "number" && value >= least && value <= most;
/** @param {number} least @param {number} most @returns {Check} */
const integer = (least, most) => (value) => Number.isInteger(value) && number(least, most)(value);
/** @param {number} most @returns {Check} */
const text = (most) => (value) => typeof value === "string" && value.length <= most;
/** @param {number} least @param {number} most @param {Check} check @returns {Check} */
const list = (least, most, check) => (value) =>
  Array.isArray(value) && number(least, most)(value.length) && value.every(check);
/** @param {Record<string, Check>} checks @returns {Check} */
const record = (checks) => (value) => Object.entries(checks).every(([name, check]) => check(value?.[name]));

const COUNT = integer(0, Number.MAX_SAFE_INTEGER);
const AMOUNT = number(0, Number.MAX_SAFE_INTEGER);
const SHARES = list(1, ROUNDS_MAX + 1, number(0, 1));
/** The mean field would never end without a fan-out, or with all messages lost. */
const PARAMETERS =
  record({ fanout: integer(1, 8), interval: integer(100, 2000), loss: integer(0, 70), size: integer(10, 1000) });
const isLinkState = record({
  scenario: text(SCENARIO_BYTES_MAX),
  time: COUNT,
  lesson: COUNT,
  subject: COUNT,
  observer: COUNT,
  message: COUNT,
  title: text(80),
  speed: number(0.002, 20),
  horizon: COUNT,
  clicks: list(0, 500, COUNT),
  step: integer(-1, 9),
  results: list(0, 10, text(40)),
  answer: text(20),
  isChecked: (value) => typeof value === "boolean",
  runs: list(0, 5, record({
    title: text(100),
    key: text(8),
    curve: record({ shares: SHARES, round: number(0.05, 3600), messages: COUNT, busiest: COUNT }),
  })),
  runCount: COUNT,
  surveys: list(0, 4, record({ parameters: PARAMETERS, seeds: integer(1, SEEDS), least: COUNT, most: COUNT,
    rounds: AMOUNT, busiest: AMOUNT, messages: AMOUNT })),
  band: (value) => value === null || record({ low: SHARES, high: SHARES })(value),
});

/** FNV-1a. @param {string} text */
export function checksum(text) {
  let hash = 0x811c9dc5;
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193);
  return (hash >>> 0).toString(36);
}

/** @param {Partial<LinkState>} state */
export function encodeLink(state) {
  const fields = Object.entries(state)
    .filter(([name, value]) => JSON.stringify(value) !== JSON.stringify(Reflect.get(DEFAULTS, name)));
  const json = JSON.stringify(Object.fromEntries(fields), (_, value) =>
    typeof value === "number" && !Number.isInteger(value) ? Number(value.toFixed(4)) : value);
  const bytes = new TextEncoder().encode(json);
  const base64 = btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
  const data = base64.replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
  return `v1.${data}.${checksum(data)}`;
}

/** @param {string} data */
function parseData(data) {
  try {
    const bytes = Uint8Array.from(atob(data.replaceAll("-", "+").replaceAll("_", "/")), (c) => c.charCodeAt(0));
    return JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(bytes)) ?? {};
  } catch {
    throw new Refusal(DAMAGED);
  }
}

/**
 * Throws a Refusal.
 * @param {string} fragment @returns {LinkState | {lesson: number}}
 */
export function decodeLink(fragment) {
  if (fragment.length > LENGTH_MAX) throw new Refusal("This link is too long. A scenario may have at most 16 kB.");
  if (fragment === "") return { lesson: 0 };
  if (/^lesson=\d{1,3}$/.test(fragment)) return { lesson: Number(fragment.split("=")[1]) };
  const [, version, data, sum] = fragment.match(/^v(\d+)\.([\w-]+)\.(\w+)$/) ?? [];
  if (Number(version) > 1) throw new Refusal("This link is from a newer version of the page. Open it there.");
  if (version !== "1" || sum !== checksum(data)) throw new Refusal(DAMAGED);
  const state = { ...DEFAULTS, ...parseData(data) };
  if (!isLinkState(state)) throw new Refusal(DAMAGED);
  if (state.time > TIME_MAX) {
    throw new Refusal("This link points beyond the first hour, which is all that the page shows.");
  }
  return state;
}
