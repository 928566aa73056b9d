/* The page's copy of the cluster: members with their services, and the latest events. */
import { agent, cached, fetchJson, follow, outdate } from "./agent.js";
import { token } from "./rights.js";

/** @typedef {{ID: string, Name: string, Health: string}} Instance */
/** @typedef {{Name: string, Status: string, Addr: string, Since: number, Incarnation: number,
 *             Cause?: string, Evidence?: string, Tags: Record<string, string>, Services: Instance[]}} Member */
/** @typedef {{About: string, Kind: string, Text: string, Time: number}} Line */
/** @typedef {{time: number, state: string, member?: string, title: string, detail?: string, line?: Line,
 *             isStep?: boolean, isGap?: boolean}} Entry */
/** @typedef {{name: string, states: string[], health: string}} Service */
/** @typedef {{Node: string, CheckID: string, Name: string, Status: string, Output: string, Notes: string,
 *             ServiceID: string}} Check */

const EVENTS_MAX = 1000;
const ESCAPES = new Map([["x", "%"], ["n", "\n"], ["r", "\r"], ["t", "\t"]]);

/** The states of members and checks, the most urgent first. */
export const STATES = ["failed", "critical", "suspect", "warning", "leaving", "alive", "passing", "left"];

/** State and title for the kinds of the agent's flight recorder. @type {Record<string, string[]>} */
const KINDS = {
  member_join: ["alive", "joined"],
  member_leave: ["left", "left"],
  member_leave_forced: ["left", "was made to leave"],
  member_failed: ["failed", "failed"],
  member_reap: ["left", "was forgotten"],
  member_reap_forced: ["left", "was removed"],
  probe_failed: ["suspect", "did not answer this agent"],
  datagrams_lost: ["suspect", "answers only over TCP"],
  suspected: ["suspect", "was accused"],
  confirmed: ["suspect", "was accused again"],
  cleared: ["alive", "refuted the accusation"],
  refuting: ["alive", "refuted a claim"],
  suspicion_expired: ["failed", "did not refute in time"],
  heart_silent: ["failed", "sends no heartbeat"],
  declared: ["failed", "was declared dead"],
  examining: ["suspect", "is being checked"],
  evidence: ["suspect", "shows a sign of failure"],
  witness: ["suspect", "was probed by another member"],
  examined: ["note", "was checked"],
  cause: ["failed", "was declared failed"],
  roll_call: ["warning", "checked for a quorum"],
  cut_off: ["failed", "is in the minority of a partition"],
  cut_ended: ["alive", "is in the majority again"],
  patience: ["warning", "asks its link monitors for more time"],
  gone: ["left", "sent a leave message"],
  reborn: ["alive", "restarted"],
  stalled: ["warning", "was stalled"],
};

/** The steps by which members come to declare one failed. An operator needs only the result. */
const PROTOCOL_KINDS = new Set(["probe_failed", "suspected", "confirmed", "cleared", "refuting", "suspicion_expired",
  "heart_silent", "declared", "examining", "evidence", "witness", "examined", "cause", "roll_call", "patience",
  "link_stalled", "link_replaced", "link_inviting"]);

/** @param {Entry} entry */
export const isProtocolStep = (entry) => entry.isStep || PROTOCOL_KINDS.has(entry.line?.Kind ?? "");

export const cluster = {
  Self: "",
  Datacenter: "",
  Version: "",
  /** @type {Map<string, Member>} */
  members: new Map(),
  /** The newest first. @type {Entry[]} */
  events: [],
};

export const compareNames = new Intl.Collator("en", { numeric: true }).compare;

/** @param {string} a @param {string} b */
export const compareStates = (a, b) => STATES.indexOf(a) - STATES.indexOf(b);

/** @param {Member} member */
export const isTroubled = (member) => member.Status === "failed" || member.Status === "suspect";

/** Round-trip times in milliseconds. @returns {(member: Member) => number | undefined} */
export function distances() {
  const known = cached("bruit/distances").data ?? {};
  return ({ Name }) => (Object.hasOwn(known, Name) ? known[Name] : undefined);
}

/** @returns {(member: Member) => string} */
export function releases() {
  const known = cached("bruit/releases").data ?? {};
  return ({ Name }) => (Object.hasOwn(known, Name) ? known[Name] : "–");
}

/** @param {string} name of a member */
export const checksPath = (name) => `health/node/${encodeURIComponent(name)}`;

/** The list of members has their services even if the agent knows that some are missing. The agent refuses this read
 * then, so the page shows services only while it succeeds. */
export const SERVICES_PATH = "bruit/external";

export const LOCAL_PATH = "bruit/local";

export const knowsServices = () => !!cached(SERVICES_PATH).data;

/** @returns {{Synced?: boolean, CutOff?: boolean, Why?: string}} */
export const readiness = () => cached("bruit/ready").data ?? {};

/** The members by their tag "zone". */
export function zones() {
  /** @type {Map<string, Member[]>} */
  const groups = new Map();
  for (const member of cluster.members.values()) {
    const zone = member.Tags.zone ?? "", group = groups.get(zone);
    if (group) group.push(member);
    else groups.set(zone, [member]);
  }
  return [...groups].sort((a, b) => compareNames(a[0], b[0]));
}

/** The agent ignores the case of ASCII letters only. @param {string} name */
export const serviceKey = (name) => name.replace(/[A-Z]/g, (letter) => letter.toLowerCase());

/** The states of each service's instances, by serviceKey(). @type {Map<string, Service>} */
const catalogue = new Map();
/** @type {Service[] | undefined} */
let sortedServices;

/** @type {{Name: string, Addr: string, Services: Instance[]}[]} */
const NO_NODES = [];
/** The nodes without an agent that `catalogue` counts. */
let external = NO_NODES;

export function externalNodes() {
  const before = external;
  external = cached(SERVICES_PATH).data ?? NO_NODES;
  if (external === before) return external;
  for (const instance of before.flatMap((node) => node.Services)) countInstance(instance, -1);
  for (const instance of external.flatMap((node) => node.Services)) countInstance(instance, 1);
  return external;
}

/** Empty also if the page cannot tell: see knowsServices(). */
export function services() {
  externalNodes();
  if (!knowsServices()) return [];
  return (sortedServices ??=
    [...catalogue.values()].sort((a, b) => compareStates(a.health, b.health) || compareNames(a.name, b.name)));
}

/** A service is critical only if all its instances are. @param {Instance} instance @param {1 | -1} change */
function countInstance({ Name, Health }, change) {
  const key = serviceKey(Name), { name = Name, states = [] } = catalogue.get(key) ?? {};
  if (change > 0) states.push(Health);
  else states.splice(states.indexOf(Health), 1);
  catalogue.set(key, { name, states, health: states.every((state) => state === states[0]) ? states[0] : "warning" });
  if (states.length === 0) catalogue.delete(key);
  sortedServices = undefined;
  outdate(`health/service/${encodeURIComponent(key)}`);
}

/** @param {Line} line @returns {Entry} */
export function entryOf(line) {
  const kind = line.Text.startsWith(`${line.About} is gone`) ? "gone" : line.Kind;
  const [state, title] = KINDS[kind] ?? ["warning", `reports: ${kind.replaceAll("_", " ")}`];
  const detail = line.Kind.startsWith("member_") ? "" : line.Text;
  return { time: line.Time, state, member: unescapeName(line.About), title, detail, line };
}

/** The recorder escapes names as the log does. @param {string} name */
function unescapeName(name) {
  try {
    return decodeURIComponent(name.replaceAll("%", "%25").replace(/\\(.)/g, (_, c) => ESCAPES.get(c) ?? c));
  } catch {
    return name;
  }
}

/** The agent sends bytes that are no text as FIELD_base64. @param {any} object @param {string} field */
export const bytesOf = (object, field) => `${object[field] ?? `base64: ${object[`${field}_base64`]}`}`;

/** @param {Entry} entry */
function addEvent(entry) {
  if (cluster.events.unshift(entry) > EVENTS_MAX) cluster.events.pop();
}

/** @param {Member} before @param {Member} after */
function addChangeEvents(before, after) {
  const common = { time: Date.now(), member: after.Name };
  const old = new Map(before.Services.map(({ ID, Health }) => [ID, Health]));
  for (const { ID, Health } of after.Services) {
    const title = old.has(ID) ? `reports ${ID} as ${Health}` : `registered ${ID}`;
    if (old.get(ID) !== Health) addEvent({ ...common, state: Health, title });
    old.delete(ID);
  }
  for (const id of old.keys()) addEvent({ ...common, state: "left", title: `deregistered ${id}` });
  if (JSON.stringify(before.Tags) !== JSON.stringify(after.Tags))
    addEvent({ ...common, state: "note", title: "changed its tags" });
}

/** @param {Member} member */
function updateMember(member) {
  const before = cluster.members.get(member.Name);
  if (member.Status === "none") cluster.members.delete(member.Name);
  else cluster.members.set(member.Name, member);
  if (before?.Status !== member.Status) ["bruit/doctor", "bruit/releases"].forEach(outdate);
  else if (member.Status === "alive" && readiness().Synced) addChangeEvents(before, member); /* else it is no news */
  for (const instance of before?.Services ?? []) countInstance(instance, -1);
  for (const instance of member.Services ?? []) countInstance(instance, 1);
  [checksPath(member.Name), "bruit/instances"].forEach(outdate);
  if (member.Name === cluster.Self) outdate(LOCAL_PATH);
}

/** The newest of the agent's lines that the page has taken. @type {Line | undefined} */
let lastLine;
/** The members that were alive before a gap. A restarted agent records a join for each, although none has joined. */
const aliveBeforeGap = new Set();

/** @param {Line | undefined} a @param {Line | undefined} b */
const isSameLine = (a, b) => a?.Time === b?.Time && a?.Text === b?.Text;

/** @param {Line} line */
function addLine(line) {
  const entry = entryOf(line), isSelf = entry.member === cluster.Self;
  if (line.Kind.startsWith("member_") && aliveBeforeGap.delete(entry.member) && line.Kind === "member_join")
    Object.assign(entry, isSelf ? { title: "started" } : { title: "was found again by this agent", isStep: true });
  addEvent(entry);
  lastLine = line;
}

/** Attempts to reconnect that bring nothing new share one line. */
function markGap() {
  const detail = "User events, queries and changes of services are missing from here to the reconnection. " +
    "So are changes of members while the agent was down.";
  if (!cluster.events[0]?.isGap)
    addEvent({ time: agent.currentAt, state: "warning", title: "Gap: this page lost its agent", detail, isGap: true });
  for (const { Name, Status } of cluster.members.values())
    if (Status === "alive" || Status === "suspect") aliveBeforeGap.add(Name);
}

/** @param {string} type @param {any} data */
function applyEvent(type, data) {
  if (type === "member") updateMember(data);
  if (type === "external") [SERVICES_PATH, "health/node/", "bruit/instances"].forEach(outdate);
  if (type === "kv") ["bruit/key", "bruit/folder"].forEach(outdate);
  if (type === "user" || type === "query") {
    const title = `${type === "user" ? "Event" : "Query"} ${data.Name}`;
    addEvent({ time: data.Time, state: "note", title, detail: bytesOf(data, "Payload") });
  }
  if (type === "why" && !cluster.events.some(({ line }) => isSameLine(line, data))) {
    addLine(data);
    outdate("bruit/why");
  }
}

async function loadCluster() {
  /** @type {[{Members: Member[]}, {Lines: Line[]}]} */
  const [{ Members, ...about }, { Lines }] =
    await Promise.all([fetchJson("bruit/members"), token.ReadsAll ? fetchJson("bruit/why") : { Lines: [] }]);
  if (token.ReadsAll && agent.currentAt) markGap();
  Object.assign(cluster, about);
  cluster.members = new Map(Members.map((member) => [member.Name, member]));
  Lines.slice(Lines.map((line) => isSameLine(line, lastLine)).lastIndexOf(true) + 1).forEach(addLine);
  catalogue.clear();
  external = NO_NODES;
  sortedServices = undefined;
  for (const instance of Members.flatMap((member) => member.Services)) countInstance(instance, 1);
}

export const followCluster = () => follow(loadCluster, applyEvent);
