/* The timeline of the cluster, a member, a service or keys: bands of health, and below them the journal's sentences. */
import { agent, fetchJson } from "./agent.js";
import { bandLimit, bandsOf, columnCount, drawAxis, drawBand, drawKey, zoomAddress } from "./bands.js";
import { SERVICES_PATH, cluster, compareNames, knowsServices, serviceKey } from "./cluster.js";
import { h } from "./dom.js";
import { journal } from "./journal.js";
import { encodeName, nameOf, visible } from "./names.js";
import { addressWith, badge, button, card, clock, dayOf, fold, lackNote, link, moment, moreLink, note, number, option,
  prose, rowLimit, time } from "./parts.js";
import { token } from "./rights.js";
import { beginningOf, gapsOf, obtain, pastOf, serviceTrack } from "./tracks.js";

/** @import {Content, Item} from "./dom.js" */
/** @import {Lane, Period} from "./bands.js" */
/** @import {Entry, Journal} from "./journal.js" */
/** @import {Gap, InstancePast} from "./tracks.js" */
/** @typedef {Period & {isLive: boolean}} Shown */
/** @typedef {{name?: string, isPrefix?: boolean}} Subject */
/** @typedef {{title?: string, noun: string, lanes: Lane[]}} Group */

/** In seconds. Without a choice, the period is the shortest that has all of the journal, but at most a day. */
const SPANS = { "5 min": 300, "1 h": 3600, "6 h": 21600, "24 h": 86400, "7 days": 604800 };
const DAY = SPANS["24 h"];
const HEALTH_KINDS = ["member", "service", "agent"];
const KEY_ENTRIES_MAX = 2000;
const ALIKE_MIN = 4; /* so many entries in a row that say the same of different names are one line */

/** The kinds that the list of the cluster can be narrowed to. */
const KIND_TITLES = { "": "All", member: "Members", service: "Services", key: "Keys", security: "Security",
  request: "Requests" };

/** The sign of an entry without a Health. @type {Record<string, string>} */
const SIGNS = { joined: "alive", failed: "failed", left: "left", forgotten: "left", deregistered: "left",
  deleted: "failed", minority: "warning", stopped: "left" };

/* ------------------------------------------------------------------ the list */

/** The entry's sentence, in which the first mention of each name is a link. @param {Entry} entry @returns {Content} */
function sentenceOf(entry) {
  const { Text, Member, By, Service, Instances = [] } = entry, key = nameOf(entry, "Key");
  const targets = new Map([[key, entry.Prefix ? "folder" : "keys"], [By, "members"], [Member, "members"]]);
  for (const name of [Service, ...Instances.map((each) => each.Service)]) targets.set(name, "services");
  return Text.split(/([\s'"(),:;]+)/).map((word) => {
    const view = word && targets.get(word);
    targets.delete(word);
    return view ? link(view, word) : word;
  });
}

/** What other agents have said about the request behind an entry. @type {WeakMap<Entry, string>} */
const requesters = new WeakMap();

/** Only the agent that took a request knows its token. The question goes to all members, so it waits for a click.
 * @param {Entry} entry */
function requesterOf(entry) {
  const { By, Action, Written, Instance, Member = "", Time, Earliest = Time, Count = 1 } = entry;
  if (!token.ReadsAll || !Written || !By || By === cluster.Self || Action === "health") return false;
  if (requesters.has(entry)) return ` (${requesters.get(entry)})`;
  const name = encodeName(nameOf(entry, "Key") || Instance || Member);
  const change = `action=${Action}&written=${Written}&span=${Count > 1 ? Time - Earliest + 1 : 0}`;
  const tell = (text = "") => {
    requesters.set(entry, text);
    agent.onChange();
  };
  return button("Who?", () => {
    tell(`asking ${By}…`);
    fetchJson(`bruit/history/token?by=${encodeName(By)}&${change}&name=${name}`).then(
      ({ Token, Client, Remark }) => tell(Remark || `${Token ? `token ${Token}` : "no token"}, client ${Client}`),
      (error) => tell(error.message));
  });
}

/** @param {Entry} entry @param {Content} [more] */
function drawLine(entry, more) {
  const { Time, Earliest, Kind, Action, Health, Count = 1 } = entry;
  const since = Earliest && Time - Earliest >= 1000 && moment(Earliest);
  const href = zoomAddress(Time, 1000 * SPANS["5 min"]).replace(/^#\/(search[^?]*)?\?/, "#/timeline?");
  const isGap = Kind === "agent" && !!Earliest;
  return h("li", isGap ? "muted" : "",
    h("a", { class: "when", href, title: "Show the minutes around this" }, time(Time, clock(Time))),
    badge(isGap ? "gap" : Health ?? SIGNS[Action] ?? "note", ""),
    h("div", "", sentenceOf(entry), requesterOf(entry),
      since && h("span", "muted", ` · ${isGap || Count > 1 ? "" : "at some time "}since ${since}`),
      more));
}

/** The same change of several names, or the changes of one check. @param {Entry} a @param {Entry} b */
const areAlike = (a, b) => a.Kind === b.Kind && a.Kind !== "agent" && a.Action === b.Action &&
  a.Service === b.Service && new Date(a.Time).getDate() === new Date(b.Time).getDate() &&
  (a.Health === b.Health || (a.Member === b.Member && a.Instance === b.Instance));

/** The lines for a run of like entries. Each health within it stays in sight.
 * @param {Entry[]} run @returns {{entry: Entry, rest?: Entry[]}[]} */
function linesOf(run) {
  if (run.length < ALIKE_MIN) return run.map((entry) => ({ entry }));
  const firsts = [...new Set(run.map(({ Health }) => Health))].map((each) => run.find(({ Health }) => Health === each));
  const rest = run.filter((entry) => !firsts.includes(entry));
  return run.filter((entry) => firsts.includes(entry))
    .map((entry) => ({ entry, rest: entry === firsts.at(-1) ? rest : undefined }));
}

/** @param {Entry[]} rest */
const drawRest = (rest) => fold(`${number(rest.length)} more like this, since ${clock(rest[rest.length - 1].Time)}`,
  h("ol", "timeline", rest.slice(0, rowLimit()).map((entry) => drawLine(entry))), moreLink(rest.length));

/** The newest first. @param {Entry[]} entries */
export function entryList(entries, limit = rowLimit()) {
  /** @type {Entry[][]} */
  const runs = [];
  for (const entry of [...entries].reverse().sort((a, b) => b.Time - a.Time)) {
    const run = runs.at(-1);
    if (run && areAlike(run[0], entry)) run.push(entry);
    else if (runs.push([entry]) > limit) break;
  }
  const lines = runs.flatMap(linesOf), days = lines.map(({ entry }) => dayOf(entry.Time));
  return lines.length > 0 && [
    h("ol", "timeline", lines.slice(0, limit).flatMap(({ entry, rest }, i) => [
      days[i] !== (days[i - 1] ?? "") && h("li", "day", days[i]),
      drawLine(entry, rest && drawRest(rest)),
    ])),
    limit === rowLimit() && moreLink(lines.length),
  ];
}

/** Why a copy of the journal has nothing current; false if it has. @param {Journal} copy */
export const whyNoJournal = ({ now, error }) => (error ? `Cannot tell: ${error}`
  : !now && (agent.state === "live" ? "Loading…" : "Cannot tell while this page is offline."));

/** The newest changes of members and services, and the user events since the page was opened. */
export function latestEntries() {
  const copy = journal({ kinds: HEALTH_KINDS });
  return { copy, entries: [...copy.entries, ...cluster.events] };
}

/* ------------------------------------------------------------------ the period */

/** @param {Journal} copy @returns {Shown} */
function periodOf(copy) {
  const age = (copy.now - (copy.hasOlder ? 0 : beginningOf(copy))) / 1000;
  const span = Number(option("span")) || (Object.values(SPANS).slice(0, -1).find((each) => each >= age) ?? DAY);
  const end = Math.min(copy.now, 1000 * Number(option("until")) || Infinity);
  return { start: end - 1000 * Math.min(Math.max(span, 1), 366 * DAY), end, isLive: end === copy.now };
}

/** @param {string} label @param {Record<string, string | number>} changes @param {boolean} [isCurrent] */
const choice = (label, changes, isCurrent) => h("a",
  { href: addressWith({ ...changes, rows: "" }), name: label, "aria-current": isCurrent ? "true" : undefined }, label);

/** @param {Shown} period */
function periodChoices({ start, end, isLive }) {
  const span = Math.round((end - start) / 1000), until = Math.round(end / 1000);
  return h("div", "choices",
    choice("‹ Earlier", { span, until: until - Math.ceil(span / 2) }),
    Object.entries(SPANS).map(([label, each]) =>
      choice(label, { span: each, until: isLive ? "" : until + Math.round((each - span) / 2) }, each === span)),
    !isLive && [choice("Later ›", { span, until: until + Math.ceil(span / 2) }), choice("Now", { span, until: "" })]);
}

/** Says what the journal cannot tell of the period. @param {Journal[]} copies @param {Period} period */
function limitsOf([copy, ...others], { start }) {
  const beginning = beginningOf(copy), unread = [copy, ...others].find((each) => each.hasOlder && each.from > start);
  const forgetful = others.find((each) => each.complete > Math.max(start, beginning));
  const sentences = [
    copy.disk === "failing" && badge("critical", `The journal's disk fails. ${copy.diskError} `),
    beginning > start && `This agent's journal begins at ${moment(beginning)}. `,
    beginning > start && copy.disk === "none" && prose("Without `-data-dir`, it is lost at each restart. "),
    forgetful && `Some changes before ${moment(forgetful.complete)} are forgotten. `,
    unread && (unread.lacks(start) ? "Loading older entries… "
      : `Some ${unread.entries[0]?.Kind} entries before ${moment(unread.from)} are not shown, as there are too many. ` +
        "Choose an earlier period, or open one member, service or folder. "),
    !token.ReadsAll && "This token sees only what its scopes cover.",
  ].filter(Boolean);
  return sentences.length > 0 && note(...sentences);
}

/* ------------------------------------------------------------------ the bands */

/** The time that one of the copies lacks, and the agent's gaps, which `health` has.
 * @param {Journal} health @param {Journal[]} others @returns {Gap[]} */
const unseenOf = (health, ...others) => [
  ...[health, ...others].map(({ now, from, complete, error }) => ({
    start: -Infinity,
    end: now && !error ? from : Infinity,
    why: now && from === complete ? "not in the journal" : "not loaded",
  })),
  ...gapsOf(health.entries),
];

/** @param {Content} label @param {Entry[]} entries @param {Gap[]} gaps @returns {Lane} */
const plainLane = (label, entries, gaps) => ({ label, track: [{ time: 0, state: "quiet" }], entries, gaps });

/** @param {InstancePast[]} instances @param {Gap[]} gaps */
function serviceLanes(instances, gaps) {
  /** @type {Map<string, InstancePast[]>} */
  const services = new Map();
  for (const instance of instances) obtain(services, serviceKey(instance.service), () => []).push(instance);
  return [...services].sort((a, b) => compareNames(a[0], b[0])).map(([, all]) => ({
    label: link("services", all[0].service),
    track: serviceTrack(all),
    entries: all.flatMap((each) => each.entries),
    gaps,
  }));
}

/** The page is drawn many times a second, and a large cluster has many lanes. */
let drawn = { key: "", content: /** @type {Content} */ ([]) };

/** @param {Journal[]} copies @param {Period} period @param {() => Group[]} groupsOf */
function drawGroups(copies, period, groupsOf) {
  const key = `${[location.hash, columnCount(), knowsServices(), copies.map((c) => [c.now, c.from, c.error])]}`;
  if (key === drawn.key) return drawn.content;
  const groups = groupsOf().map((group) => ({ ...group, ...bandsOf(group.lanes, period) }));
  const content = h("div", "bands", drawAxis(period),
    groups.map(({ title, noun, bands }) => bands.length > 0 &&
      h("div", { role: "group", "aria-label": title ?? noun }, title && h("h3", "", title),
        bands.map((band) => drawBand(band, noun, period)))),
    h("div", "title", drawKey(groups.flatMap(({ bands }) => bands)),
      groups.some(({ hasMore }) => hasMore) && choice("More bands", { bands: 4 * bandLimit() })));
  drawn = { key, content };
  return content;
}

/** @param {Entry[]} entries @param {Shown} period */
function listOf(entries, { start, end, isLive }, isComplete = true) {
  const shown = entries.filter(({ Time, Earliest = Time }) => Time >= start && (isLive || Earliest <= end));
  const last = entries.reduce((latest, { Time, Kind }) =>
    (Time < start && Kind !== "agent" ? Math.max(latest, Time) : latest), 0);
  return [
    entryList(shown) || (isComplete && note("This agent has recorded nothing in this period.")),
    last > 0 && note("The last change before this period was at ",
      h("a", { href: zoomAddress(last, end - start) }, moment(last)), "."),
  ];
}

/**
 * The card with the bands, and the card with the entries.
 * @param {{name?: string, kinds?: string[]}} question for the copy that has the agent's gaps, and sets the period
 * @param {(health: Journal, period: Shown) =>
 *   {others?: Journal[], entries: Entry[], groups: () => Group[], aside?: Content}} compose
 * @returns {{bands: Item, list: Item}}
 */
function timelineCards({ name, kinds = HEALTH_KINDS }, compose) {
  const health = journal({ kinds, name }), period = periodOf(health);
  if (whyNoJournal(health)) return { bands: card("Timeline", "", note(whyNoJournal(health))), list: false };
  health.reach(period.start);
  const { others = [], entries, groups, aside } = compose(health, period), copies = [health, ...others];
  const why = others.map(whyNoJournal).find(Boolean);
  const end = period.isLive && agent.state === "live" ? "now" : moment(period.end);
  return {
    bands: card("Timeline", periodChoices(period),
      note(`${moment(period.start)} to ${end}. Click a band to zoom in.`),
      drawGroups(copies, period, groups),
      limitsOf(copies, period), why && note(why), kinds === HEALTH_KINDS && lackNote("Services", SERVICES_PATH)),
    list: card("Changes in this period", aside, ...listOf(entries, period, !why)),
  };
}

/** Each kind has its own copy, so that a flood of writes hides neither a delete nor an earlier period.
 * @param {string} kind @param {Shown} period @param {Subject} [subject] */
function copyWithin(kind, { start, end, isLive }, subject) {
  const copy = journal({ ...subject, kinds: [kind], until: isLive ? 0 : end, sizeMax: KEY_ENTRIES_MAX });
  copy.reach(start);
  return copy;
}

/** @param {Journal} health @param {Shown} period @param {Subject} [subject] */
function keysOf(health, period, subject) {
  const others = [copyWithin("write", period, subject), copyWithin("delete", period, subject)];
  const writes = others[0].entries, deletes = others[1].entries;
  /** @type {(title?: string) => Group[]} */
  const groups = (title) => [
    { title, noun: "writes", lanes: [plainLane("Writes", writes, unseenOf(health, others[0]))] },
    { noun: "deletes", lanes: [plainLane("Deletes", deletes, unseenOf(health, others[1]))] },
  ];
  return { others, entries: [...writes, ...deletes], groups };
}

/* ------------------------------------------------------------------ the four timelines */

export const clusterTimeline = () => timelineCards({}, (health, period) => {
  const kind = option("kind"), keys = keysOf(health, period);
  const extra = copyWithin(kind === "request" ? kind : "security", period);
  const entries = [...health.entries, ...keys.entries, ...extra.entries, ...cluster.events];
  return {
    others: [...keys.others, extra],
    entries: entries.filter(({ Kind }) => !kind || Kind === kind || Kind === "agent"),
    aside: h("div", "choices",
      Object.entries(KIND_TITLES).map(([each, label]) => choice(label, { kind: each }, each === kind))),
    groups() {
      const nodes = pastOf(health.entries).sort((a, b) => compareNames(a.node, b.node));
      const gaps = unseenOf(health), members = nodes.filter(({ isMember }) => isMember)
        .map((past) => ({ ...past, label: link("members", past.node), gaps }));
      return [
        { title: "Members", noun: "member", lanes: members },
        { title: "Services", noun: "service", lanes: serviceLanes(nodes.flatMap(({ instances }) => instances), gaps) },
        ...keys.groups("Keys"),
      ];
    },
  };
});

/** A service or a key may have the member's name. @param {string} name */
export const memberTimeline = (name) => timelineCards({ name }, (health) => {
  const entries = health.entries.filter(({ Kind, Member }) => Kind === "agent" || Member === name);
  return {
    entries,
    groups() {
      const past = pastOf(entries, (node) => node === name).find(({ node }) => node === name);
      const gaps = unseenOf(health);
      return past ? [
        { noun: "member", lanes: [{ ...past, label: h("strong", "", visible(name)), gaps }] },
        { title: "Its instances", noun: "instance",
          lanes: past.instances.map((each) => ({ ...each, label: link("services", each.service, each.id), gaps })) },
      ] : [];
    },
  };
});

/**
 * An entry about a whole node lists only so many of its instances, and only those that it has at that time. So the
 * bands take such entries from a copy of the whole cluster's.
 * @param {string} name
 */
export const serviceTimeline = (name) => timelineCards({ name }, (own, period) => {
  const isOurs = (service = "") => serviceKey(service) === serviceKey(name);
  const entries = own.entries.filter(({ Kind, Service, Instances = [], InstanceCount = 0 }) => Kind === "agent" ||
    isOurs(Service) || InstanceCount > Instances.length || Instances.some((each) => isOurs(each.Service)));
  const hasNodeChecks = entries.some(({ Kind, Instance }) => Kind === "service" && !Instance);
  const nodes = journal({ kinds: hasNodeChecks ? ["member", "service"] : ["member"] });
  nodes.reach(period.start);
  return {
    others: [nodes],
    entries,
    groups() {
      const gaps = unseenOf(own, nodes);
      const layers = [...entries.filter(({ Kind, Instance }) => Kind === "agent" || Instance),
        ...nodes.entries.filter(({ Instance }) => !Instance)];
      const instances = pastOf(layers, (_, service) => isOurs(service)).flatMap((past) => past.instances);
      const whole = { label: h("strong", "", visible(name)), track: serviceTrack(instances), gaps,
        entries: entries.filter(({ Kind }) => Kind !== "agent") };
      return [
        { noun: "service", lanes: instances.length ? [whole] : [] },
        { title: "Its instances", noun: "instance", lanes: instances.map((each) => ({ ...each, gaps,
          label: [each.id !== each.service && `${each.id} on `, link("members", each.node)] })) },
      ];
    },
  };
});

/** @param {string} name of a key or folder @param {boolean} isPrefix */
export const keyTimeline = (name, isPrefix) => timelineCards({ kinds: ["agent"] }, (health, period) => {
  const keys = keysOf(health, period, { name, isPrefix });
  return {
    ...keys,
    entries: [...health.entries, ...keys.entries],
    aside: note("The journal has no values, and leaves out ephemeral keys and keys with a TTL."),
  };
});
