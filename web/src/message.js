/* The card of the opened message: what it holds, and what it does to the receiver's table. */
import { byId, count, element, find, setChildren, setText } from "./dom.js";
import { BELIEF_NAMES, Cargo, preciseSeconds, Purpose, seconds } from "./engine.js";
import { WAIT_MAX } from "./opened.js";
import { RULES } from "./rules.js";

/**
 * @typedef {import("./cluster.js").Flight} Flight
 * @typedef {import("./opened.js").Opener} Opener
 */

const LISTED_MAX = 100;
const ROWS_MAX = 40;
const PURPOSES = ["gossip", "ping", "ack", "ping request", "nack", "heartbeats", "over TCP"];

/** The latest messages; of very many, those of the chosen member. @param {Flight[]} flights @param {number} subject */
function listedFlights(flights, subject) {
  const own = flights.filter(({ from, to }) => from === subject || to === subject).slice(-LISTED_MAX / 4);
  const listed = new Set([...own, ...flights.slice(-LISTED_MAX)]);
  return [...listed].filter(({ to }) => to >= 0).sort((a, b) => b.serial - a.serial);
}

/** @param {Flight} flight */
function nameOf({ sent, from, to, purpose, cargo, arrival }) {
  const news = Object.entries(Cargo).flatMap(([name, bit]) => (cargo & bit ? [name.toLowerCase()] : []));
  const words = [PURPOSES[purpose], ...news, ...(arrival === null ? ["lost"] : [])];
  return `${preciseSeconds(sent)}: n${from} → n${to}, ${words.join(", ")}`;
}

/** @param {Opener} opener @param {import("./player.js").Player} player @param {number} subject */
export function showMessage(opener, { cluster, state }, subject) {
  const { flight } = opener;
  const choice = find("message-choice", HTMLSelectElement);
  if (state !== "seeking") {
    const flights = state === "paused" ? listedFlights(cluster.seen.flights, subject) : [];
    const hint = state === "playing" ? "Pause first" : flights.length > 0 ? "Click an arrow, or choose" : "None yet";
    if (flight && !flights.some(({ serial }) => serial === flight.serial)) flights.push(flight);
    const options = [{ serial: 0, name: hint }, ...flights.map((one) => ({ serial: one.serial, name: nameOf(one) }))];
    setChildren("message-choice", options, ({ serial, name }) => element("option", { value: `${serial}` }, name));
    choice.selectedIndex = Math.max(options.findIndex(({ serial }) => serial === opener.serial), 0);
  }
  byId("message").hidden = opener.state === "closed";
  byId("message").setAttribute("aria-busy", `${opener.state === "replaying"}`);
  if (opener.state === "replaying") setText("message-fate", `Replaying: ${Math.floor(100 * opener.progress)} %`);
  if (opener.state !== "open" || flight === undefined) return;
  const { bytes, parts } = opener.contents;
  setText("message-fate", fateOf(opener, flight));
  setText("message-size", `The ${count(bytes.length)} bytes on the wire`);
  setText("message-bytes", Array.from(bytes.subarray(0, 1500), (byte) => byte.toString(16).padStart(2, "0")).join(" "));
  setChildren("message-parts", parts, ({ name, text }) => element("li", {}, element("b", {}, name), `: ${text}`));
  showMerge(opener.contents, flight.to);
  byId("drop").setAttribute("aria-disabled", `${opener.dropLine === "" || flight.arrival === null}`);
}

/** @param {Opener} opener @param {Flight} flight */
function fateOf({ contents: { takenAt, isCorrupted }, cluster, dropLine }, { sent, from, to, arrival, purpose }) {
  const start = `n${from} sends it at ${preciseSeconds(sent)}`;
  const tcp = purpose === Purpose.STREAM ? " It cannot be dropped, because TCP would send it again." : "";
  if (arrival === null) {
    const isDropped = cluster.scenario.split("\n").includes(dropLine);
    return `${start}. ${isDropped ? "You have dropped it" : "The network loses it"}, so n${to} learns nothing from it.`;
  }
  if (isCorrupted) return `${start}. The network flips some of its bits, so n${to} does not get what you see here.`;
  if (takenAt >= 0) return `${start}, and n${to} reads it at ${preciseSeconds(takenAt)}.${tcp}`;
  return `${start}, but n${to} ${cluster.seen.isUp[to] ? `does not read it within ${seconds(WAIT_MAX)}` : "is down"}.`;
}

/** @param {import("./opened.js").Cell} cell */
function textOf({ state, incarnation, counter, meta }) {
  if (state < 0) return "";
  const numbers = counter > 0 ? `g${incarnation}\u00a0·\u00a0${counter}${state > 0 ? ` ${BELIEF_NAMES[state]}` : ""}`
    : `${BELIEF_NAMES[state]} ${incarnation}`;
  return meta === "" ? numbers : `${numbers} “${meta}”`;
}

/** @param {import("./opened.js").Contents} contents @param {number} receiver */
function showMerge({ memberRows, dataRows, areRowsCut, takenAt }, receiver) {
  const all = [...dataRows, ...memberRows.map(({ about, cells, rule }) =>
    ({ name: `n${about}`, cells: cells.map(textOf), rule }))];
  const hasChanged = (/** @type {{cells: string[]}} */ { cells }) => cells[0] !== cells[2];
  const rows = all.length <= ROWS_MAX ? all
    : [...all.filter(hasChanged), ...all.filter((row) => !hasChanged(row))].slice(0, ROWS_MAX);
  byId("merge").hidden = rows.length === 0;
  setChildren("merge-head", ["", `n${receiver} before`, "message", `n${receiver} after`, "rule"], (text) =>
    element("th", { scope: "col" }, text));
  setChildren("merge-rows", rows, (row) =>
    element("tr", { class: hasChanged(row) ? "changed" : "" }, element("th", { scope: "row" }, row.name),
      ...[...row.cells, row.rule].map((text) => element("td", {}, text || "–"))));
  const hasCounters = memberRows.some(({ cells }) => cells.some(({ counter }) => counter > 0));
  const notes = [
    takenAt >= 0 && rows.length === 0 ? `It changes no row of n${receiver}.` : "",
    hasCounters ? "“g1 · 17” is generation 1, counter 17. A digest saves bytes: it has the last byte of each " +
      "counter, and names and generations only in its checksum." : "",
    !hasCounters && memberRows.length > 0 ? "The number behind a state is the incarnation." : "",
    rows.length < all.length ? `${count(all.length - rows.length)} more rows are not shown.` : "",
    areRowsCut ? "The message has more keys, events or topics than this table has rows." : "",
  ];
  setText("merge-note", notes.join(" ").trim());
  setChildren("merge-rules", [...new Set(rows.map(({ rule }) => rule))], (rule) =>
    element("li", {}, element("b", {}, rule), `: ${RULES[rule]}`));
}
