/* Formats, and the pieces that several views share. */
import { agent, cached } from "./agent.js";
import { STATES, cluster, compareNames, compareStates, distances, knowsServices, releases, stateOf }
  from "./cluster.js";
import { h } from "./dom.js";
import { encodeName, nameOf, visible } from "./names.js";

/** @import {Content, Item} from "./dom.js" */
/** @import {Member, Service} from "./cluster.js" */

export const ROWS = 50;
const withSeconds = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });
const calendar = new Intl.DateTimeFormat("en-GB", { month: "short", day: "numeric" });
export const number = new Intl.NumberFormat("en").format;

/** @param {number} count @param {string} noun */
export const plural = (count, noun) => `${number(count)} ${noun}${count === 1 ? "" : "s"}`;

/** @param {number | undefined} ms */
export const roundTrip = (ms) => (ms === undefined ? "–" : `${number(+ms.toPrecision(2))} ms`);

/** The date; empty for today. @param {number} ms */
export const dayOf = (ms) => (new Date(ms).toDateString() === new Date().toDateString() ? "" : calendar.format(ms));

/** @param {number} ms */
export const moment = (ms) => `${dayOf(ms)} ${withSeconds.format(ms)}`.trim();

/** @param {number} ms */
export const time = (ms, text = moment(ms)) => h("time", "", text);

/** The time of day. Without seconds, midnight is its date. @param {number} ms */
export const clock = (ms, hasSeconds = true) =>
  (hasSeconds ? withSeconds.format(ms) : withSeconds.format(ms).slice(0, 5).replace("00:00", calendar.format(ms)));

/** @param {number} seconds */
export function duration(seconds, isShort = false) {
  /** @type {[number, string, string][]} */
  const units = [[86400, "day", "days"], [3600, "hour", "h"], [60, "minute", "min"]];
  const [size, unit, short] = units.find(([each]) => seconds >= 2 * each) ?? [1, "second", "s"];
  const count = seconds / size;
  return isShort ? `${Math.max(1, Math.round(count))}\u00a0${short}` : plural(Math.floor(count), unit);
}

/** @param {string} key */
export const folderOf = (key) => key.slice(0, key.lastIndexOf("/") + 1);

/** @param {string} view */
export const address = (view, name = "") => `#/${view}${name && `/${encodeName(name)}`}`;

/** @param {string} view @param {string} name @param {Content} text */
export const link = (view, name, text = visible(name)) => h("a", { href: address(view, name) }, text);

const options = () => new URLSearchParams(location.hash.split("?")[1]);

/** A setting of the view, which follows the "?" of its address. @param {string} name */
export const option = (name) => options().get(name) ?? "";

/** This address with other settings; an empty one is dropped. @param {Record<string, string | number>} changes */
export function addressWith(changes) {
  const pairs = Object.entries({ ...Object.fromEntries(options()), ...changes }).filter((pair) => pair[1]);
  const query = `${new URLSearchParams(pairs.map(([name, value]) => [name, `${value}`]))}`;
  return (location.hash.split("?")[0] || "#/") + (query && `?${query}`);
}

/** Edits the option "filter". @param {string} label */
export const filterBox = (label) => h("input", {
  class: "filter", "aria-label": label, placeholder: label, spellcheck: "false", value: option("filter"),
  oninput({ target }) {
    history.replaceState(null, "", addressWith({ filter: target.value }));
    agent.draw();
  },
});

/** Tests whether some fields have all words of a query. A word with "=" must be a whole tag. @param {string} query */
export function matcher(query) {
  const words = query.toLowerCase().split(/\s+/);
  return (/** @type {(string | undefined)[]} */ ...fields) => {
    const text = ` ${fields.join(" ").toLowerCase()} `;
    return words.every((word) => text.includes(/=./.test(word) ? ` ${word} ` : word));
  };
}

/** Only a long host name may break, and never near its port. @param {string} text */
export const endpoint = (text) => h("code", "", text.slice(0, -21), h("span", "whole", text.slice(-21)));

/** A state has a shape as well as a colour. @param {string} state @param {Content} text */
export const badge = (state, text = state) => h("span", `state ${state}`, text);

/** @param {Content[]} content */
export const note = (...content) => h("p", "muted", ...content);

/** @param {string} title @param {Content} aside @param {Content[]} content */
export const card = (title, aside, ...content) =>
  h("section", { class: "card", "aria-label": title }, h("div", "title", h("h2", "", title), aside), ...content);

/** @param {Content} title @param {Content[]} summary */
export const heading = (title, ...summary) => h("div", "heading", h("h1", "", title), note(...summary));

/** @param {Content[]} content */
export const sheet = (...content) => h("div", "card", ...content);

/** @param {Content[]} content */
export const toolbar = (...content) => h("div", "title", ...content);

/** @param {string} label @param {() => unknown} onclick @param {string} [name] by which the focus follows it */
export const button = (label, onclick, name) => h("button", { type: "button", onclick, name }, label);

/** @param {string} summary @param {Content[]} content */
export const fold = (summary, ...content) => h("details", "", h("summary", "muted", summary), ...content);

/** Leaves out the facts that are missing. @param {Record<string, Content>} facts */
export const factList = (facts) => h("dl", "",
  Object.entries(facts).filter((pair) => pair[1]).map(([key, fact]) => [h("dt", "", key), h("dd", "", fact)]));

/** Marks the `commands` in one of our own sentences. @param {string} text */
export const prose = (text) => text.split("`").map((part, i) => (i % 2 ? h("code", "", part) : part));

/** Why the page has no answer; false if it has one. @param {string} path */
export function whyUnknown(path) {
  const { data, error, status } = cached(path);
  if (data) return false;
  if (!error) return agent.state === "live" ? "Loading…" : "Cannot tell while this page is offline.";
  return status === 404 ? error : `Cannot tell: ${error}`;
}

/** Says why a view lacks one of its parts. @param {string} part @param {string} path @returns {Item} */
export const lackNote = (part, path) => !!whyUnknown(path) && note(h("strong", "", part), " – ", whyUnknown(path));

/** Draws the agent's answer, or says why there is none. @param {string} path @param {(data: any) => Content} draw */
export function answer(path, draw) {
  const { data } = cached(path);
  return data ? draw(data) : note(whyUnknown(path));
}

/** @param {Record<string, string>} pairs */
export const pairTexts = (pairs) => Object.entries(pairs).map((pair) => pair.join("="));

/** @param {string[]} texts */
export const chips = (texts) => texts.map((text) => h("span", "chip", text));

/** The states that occur, with their numbers. @param {string[]} states */
function tally(states) {
  const counts = STATES.map((state) => ({ state, count: 0 }));
  for (const state of states) counts[STATES.indexOf(state)].count++;
  return counts.filter(({ count }) => count > 0);
}

/** @param {string[]} states */
export const legend = (states) => states.length > 0 &&
  h("span", "legend", tally(states).map(({ state, count }) => badge(state, `${number(count)} ${state}`)));

/** One in a thousand stays visible. @param {string[]} states */
export function bar(states) {
  let end = 0;
  const parts = tally(states).map(({ state, count }) => {
    const width = Math.max(4, Math.round((100 * count) / states.length));
    end += width + 2;
    return h("rect", { class: state, x: end - width - 2, width, height: 1 });
  });
  return h("svg", { class: "bar", viewBox: `0 0 ${end - 2} 1`, preserveAspectRatio: "none", role: "none" }, parts);
}

/** How many rows of a long list the address asks for. */
export const rowLimit = () => Number(option("rows")) || ROWS;

/** @param {number} count */
export const moreLink = (count, limit = rowLimit()) => count > limit &&
  h("a", { class: "more", href: addressWith({ rows: rowLimit() * 4 }) }, "Show more");

/** @template T @param {string[]} columns @param {T[]} items @param {(item: T) => Content[]} cellsOf */
export const table = (columns, items, cellsOf, limit = rowLimit()) => items.length > 0 && [
  h("table", "",
    h("thead", "", h("tr", "", columns.map((name) => h("th", { scope: "col" }, name)))),
    h("tbody", "", items.slice(0, limit).map((item) =>
      h("tr", "", cellsOf(item).map((cell) => h("td", "", cell)))))),
  moreLink(items.length, limit),
];

/** @param {Member[]} members */
export function memberTable(members) {
  const distanceOf = distances(), releaseOf = releases();
  members.sort((a, b) => compareStates(a.Status, b.Status) || compareNames(a.Name, b.Name));
  return table(["Member", "State", "Address", "Release", "Round trip", "Services", "Tags"], members, (member) => [
    link("members", member.Name),
    badge(member.Status, member.Cause ? `failed: ${member.Cause}` : member.Status),
    endpoint(member.Addr),
    releaseOf(member),
    member.Name === cluster.Self ? "this agent" : roundTrip(distanceOf(member)),
    knowsServices() ? legend(member.Services.map((each) => stateOf(member, each))) : h("span", "muted", "unknown"),
    chips(pairTexts(member.Tags)),
  ]);
}

/** @param {Service[]} services */
export const serviceTable = (services) => table(["Service", "Health", "Instances"], services,
  ({ name, states }) => [link("services", name), bar(states), legend(states)]);

/** No request can name a key that has a zero byte. @param {any} entry @param {string} folder */
function keyLink(entry, folder) {
  const key = nameOf(entry, "Key"), text = visible(key.slice(folder.length) || key);
  return key.includes("\0") ? text : link(entry.Folder ? "folder" : "keys", key, text);
}

/** @param {string | undefined} text */
const preview = (text) => text === undefined || /[^\P{Cc}\s]/u.test(text) ? h("span", "muted", "binary")
  : h("code", "", text.replace(/^(.{80}).+/su, "$1…"));

/** @param {any[]} entries of a list of keys, or of a `folder` */
export const keyTable = (entries, folder = "", limit = rowLimit()) =>
  table(["Key", "Value", "Size", "Written"], entries, (entry) => entry.Folder ? [
    keyLink(entry, folder), h("span", "muted", "folder"), "", "",
  ] : [
    keyLink(entry, folder),
    [preview(entry.Preview ?? entry.Value), " ",
      entry.Count > 1 && badge("warning", `${entry.Count} concurrent values`)],
    plural(entry.Size, "byte"),
    time(entry.Stamp / 1e6),
  ], limit);
