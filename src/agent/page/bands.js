/*
 * Draws tracks as bands over a period of time. The background of a band is hatched, and only time that the journal has
 * seen is painted over it. A band has a few hundred columns, and each shows the worst moment within it.
 */
import { h } from "./dom.js";
import { addressWith, clock, duration, moment, option, plural } from "./parts.js";

/** @import {Content} from "./dom.js" */
/** @import {Entry} from "./journal.js" */
/** @import {Gap, Step} from "./tracks.js" */
/** @typedef {{start: number, end: number, isLive?: boolean}} Period */
/** @typedef {{label: Content, track: Step[], entries: Entry[], gaps: Gap[]}} Lane */
/** @typedef {Period & {state: string, detail?: string}} Stretch */
/** @typedef {{labels: Content[], columns: Stretch[], marks: Entry[][], totals: Record<string, number>,
 *             last: string}} Band */

const MINUTE = 6e4, HOUR = 60 * MINUTE, DAY = 24 * HOUR;
const TICK_STEPS = [1e4, 3e4, ...[1, 2, 5, 15, 30].map((n) => n * MINUTE), ...[1, 2, 3, 6, 12].map((n) => n * HOUR),
  ...[1, 2, 7, 28].map((n) => n * DAY)];
const SPAN_MIN = MINUTE;
const ZOOM = 8;
const BANDS_SHOWN = 6;
const NAMES_MAX = 100;

/** The states, the worst first: their words, and their height in a band, so that colour is not the only sign. */
const LOOKS = new Map(/** @type {[string, [string, number]][]} */ ([
  ["failed", ["failed", 20]], ["down", ["down", 20]], ["critical", ["critical", 20]], ["flapping", ["flapping", 20]],
  ["degraded", ["degraded", 13]], ["warning", ["warning", 13]], ["maintenance", ["in maintenance", 20]],
  ["drained", ["partly in maintenance", 13]], ["unseen", ["not seen", 0]], ["unknown", ["health unknown", 6]],
  ["passing", ["healthy", 6]], ["quiet", ["seen", 2]], ["absent", ["absent", 0]],
]));
const LEGEND = [["healthy", "passing"], ["degraded or warning", "degraded", "warning"],
  ["failed, critical or down", "failed", "critical", "down"], ["flapping", "flapping"],
  ["maintenance", "maintenance", "drained"], ["health unknown", "unknown"], ["not seen: cannot tell", "unseen"]];
const RANKS = Object.fromEntries([...LOOKS.keys()].map((state, rank) => [state, rank]));
const isTrouble = (state = "") => RANKS[state] < RANKS.unseen;
const wordFor = (state = "") => LOOKS.get(state)?.[0] ?? state;

export const bandLimit = () => Number(option("bands")) || BANDS_SHOWN;
export const columnCount = () => Math.min(200, Math.round(innerWidth / 4));

/** The lane's track within the period, with its gaps cut out. @param {Lane} lane @param {Period} period */
function stretchesOf({ track, gaps }, period) {
  /** @type {Stretch[]} */
  const stretches = [];
  let time = period.start, index = 0;
  /** @type {(end: number, what: {state: string, detail?: string}) => void} */
  const paintUntil = (end, { state, detail }) => {
    if (Math.min(end, period.end) <= time) return;
    stretches.push({ start: time, end: (time = Math.min(end, period.end)), state, detail });
  };
  for (const gap of [...gaps, { start: Infinity, end: Infinity, why: "" }]) {
    for (; track[index + 1]?.time <= gap.start; index++) paintUntil(track[index + 1].time, track[index]);
    paintUntil(gap.start, track[index]);
    paintUntil(gap.end, { state: "unseen", detail: gap.why });
  }
  return stretches;
}

/** @param {Stretch | undefined} a @param {Stretch} b */
const worse = (a, b) => (a && RANKS[a.state] <= RANKS[b.state] ? a : b);

/** @param {Lane} lane @param {Period} period @returns {Band} */
function bandOf(lane, period) {
  const count = columnCount(), width = (period.end - period.start) / count;
  /** @type {Band} */
  const band = { labels: [lane.label], columns: [], marks: [], totals: {}, last: "unseen" };
  for (const stretch of stretchesOf(lane, period)) {
    const last = Math.min(count, Math.ceil((stretch.end - period.start) / width));
    for (let i = Math.floor((stretch.start - period.start) / width); i < last; i++)
      band.columns[i] = worse(band.columns[i], stretch);
    band.totals[stretch.state] = (band.totals[stretch.state] ?? 0) + stretch.end - stretch.start;
    band.last = stretch.state;
  }
  for (const entry of lane.entries.filter(({ Time }) => Time >= period.start && Time <= period.end))
    (band.marks[Math.min(count - 1, Math.floor((entry.Time - period.start) / width))] ??= []).push(entry);
  return band;
}

/** Adds a band to another one, which then shows the worst of both. @param {Band} into @param {Band} band */
function absorb(into, band) {
  into.labels.push(...band.labels);
  if (RANKS[band.last] < RANKS[into.last]) into.last = band.last;
  band.columns.forEach((stretch, i) => {
    const worst = worse(into.columns[i], stretch), isOwn = worst.state !== "unseen" && worst.detail;
    into.columns[i] = isOwn ? { ...worst, detail: undefined } : worst;
  });
  band.marks.forEach((entries, i) => (into.marks[i] ??= []).push(...entries));
  for (const state in band.totals) into.totals[state] = Math.max(into.totals[state] ?? 0, band.totals[state]);
  return into;
}

/** @param {Band} band */
const troublesOf = (band) => [...LOOKS.keys()].filter((state) => isTrouble(state) && band.totals[state]);

/**
 * Lanes that look the same share a band, such as the services of a failed host. The worst come first, and all that
 * have no room share the last band.
 * @param {Lane[]} lanes @param {Period} period
 */
export function bandsOf(lanes, period) {
  /** @type {Map<string, Band>} */
  const byLook = new Map();
  for (const band of lanes.map((lane) => bandOf(lane, period))) {
    const isVoid = Object.keys(band.totals).every((state) => state === "absent" || state === "unseen");
    if (isVoid && lanes.length > 1 && band.marks.length === 0) continue;
    const look = `${band.columns.map(({ state }) => RANKS[state])} ${Object.keys(band.marks)}`, same = byLook.get(look);
    byLook.set(look, same ? absorb(same, band) : band);
  }
  const rank = (/** @type {Band} */ band) => RANKS[troublesOf(band)[0]] ?? LOOKS.size + +(band.marks.length === 0);
  const length = (/** @type {Band} */ band) => band.totals[troublesOf(band)[0]] ?? 0;
  const bands = [...byLook.values()].sort((a, b) => rank(a) - rank(b) || length(b) - length(a));
  const limit = bandLimit();
  if (bands.length <= limit) return { bands, hasMore: false };
  return { bands: [...bands.slice(0, limit - 1), bands.slice(limit - 1).reduce(absorb)], hasMore: true };
}

/** The address of a shorter period around a time. @param {number} time @param {number} span */
export function zoomAddress(time, span) {
  const seconds = Math.round(Math.max(SPAN_MIN, span) / 1000);
  return addressWith({ span: seconds, until: Math.round(time / 1000 + seconds / 2), rows: "" });
}

/** @param {number} column */
const percent = (column) => `${((100 * column) / columnCount()).toFixed(2)}%`;

/** One rectangle for each run of columns in one state. @param {Band} band */
function drawRuns({ columns }) {
  const starts = [...columns.keys()].filter((i) => columns[i].state !== columns[i - 1]?.state);
  return starts.map((first, i) => {
    const end = starts[i + 1] ?? columns.length, { state, start, detail } = columns[first];
    const height = LOOKS.get(state)?.[1] ?? 0, place = { x: percent(first), width: percent(end - first) };
    const isUniform = columns.slice(first, end).every((stretch) => stretch.detail === detail);
    return h("g", `run ${state}`,
      h("title", "", `${moment(start)} to ${moment(columns[end - 1].end)}: ${wordFor(state)}`,
        detail && isUniform && ` (${detail})`),
      h("rect", { ...place, class: "ground", height: "100%" }),
      height > 0 && h("rect", { ...place, y: 26 - height, height }));
  });
}

/** @param {Band} band */
const drawMarks = ({ marks }) => marks.flatMap((entries, i) => [
  h("svg", { x: percent(i + 0.5), class: entries.some(({ Action }) => Action === "deleted") ? "mark delete" : "mark" },
    h("title", "", entries.slice(-3).map(({ Time, Text }) => `${moment(Time)} ${Text}`).join("\n"),
      entries.length > 3 && `\nand ${entries.length - 3} before`),
    h("circle", { cy: 24, r: 3.5 })),
]);

/** @param {Band} band @param {boolean} isLive */
function summaryOf(band, isLive) {
  const troubles = troublesOf(band).slice(0, 2), { passing, unknown, unseen, quiet } = band.totals;
  const count = band.marks.flat().reduce((sum, entry) => sum + (entry.Count ?? 1), 0);
  if (troubles.length) {
    return troubles.map((state) => `${wordFor(state)} for ${duration(band.totals[state] / 1000, true)}` +
      (isLive && band.last === state ? " so far" : ""));
  }
  if (quiet) return [count ? `${plural(count, "change")} seen` : "no change seen"];
  if (!passing && !unknown) return [wordFor(band.last)];
  return [(unknown ? wordFor("unknown") : `healthy${unseen ? " when seen" : ""}`) +
    (band.last === "absent" ? ", then gone" : "")];
}

/** @param {Content[]} labels @param {string} noun */
function drawLabel(labels, noun) {
  const list = labels.slice(0, NAMES_MAX).flatMap((label, i) => [i > 0 && ", ", h("span", "", label)]);
  return labels.length <= 2 ? list
    : h("details", "", h("summary", "", plural(labels.length, noun)), list, labels.length > NAMES_MAX && ", …");
}

/** @param {Band} band @param {string} noun for one of its labels @param {Period} period */
export function drawBand(band, noun, period) {
  const { start, end, isLive = false } = period, summary = summaryOf(band, isLive);
  /** @param {MouseEvent & {currentTarget: Element}} event */
  const onclick = ({ clientX, currentTarget }) => {
    const { left, width } = currentTarget.getBoundingClientRect();
    location.hash = zoomAddress(start + ((end - start) * (clientX - left)) / width, (end - start) / ZOOM);
  };
  return h("div", "lane",
    h("div", "name", drawLabel(band.labels, noun)),
    h("svg", { class: "band", role: "img", "aria-label": summary.join("; "), onclick },
      drawRuns(band), ticksOf(period).map(({ x }) => h("line", { x1: x, x2: x, y2: "100%" })), drawMarks(band)),
    h("div", troublesOf(band).length ? "summary" : "summary muted", summary.map((text) => h("div", "", text))));
}

/** Round times of the browser's zone. @param {Period} period */
function ticksOf({ start, end }) {
  const step = TICK_STEPS.find((size) => (end - start) / size <= (innerWidth < 640 ? 5 : 8)) ?? end - start;
  const offset = new Date(end).getTimezoneOffset() * MINUTE, ticks = [];
  for (let time = Math.ceil((start - offset) / step) * step + offset; time < end; time += step) {
    const share = (100 * (time - start)) / (end - start), label = clock(time, step < MINUTE);
    if (share > 4 && share < 96) ticks.push({ x: `${share.toFixed(2)}%`, label });
  }
  return ticks;
}

/** @param {Period} period */
export const drawAxis = (period) => h("div", "lane axis",
  h("svg", { "aria-hidden": "true" }, ticksOf(period).map(({ x, label }) => h("text", { x, y: 12 }, label))));

/** Explains the colours that the bands have. @param {Band[]} bands */
export const drawKey = (bands) => h("p", "legend muted",
  LEGEND.filter(([, ...states]) => bands.some(({ totals }) => states.some((state) => totals[state])))
    .map(([words, state]) => h("span", `swatch run ${state}`, words)),
  bands.some(({ marks }) => marks.length) && h("span", "swatch dotted", "a change"));
