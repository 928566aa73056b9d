/* The page's copy of the cluster: members with their services, and the user events that it has heard. */
import { cached, fetchJson, follow, outdate } from "./agent.js";
import { outdateJournals } from "./journal.js";

/** @typedef {{ID: string, Name: string, Health: string, OwnHealth?: string}} Instance */
/** @typedef {{Name: string, Status: string, Addr: string, Since: number, Incarnation: number,
 *             Cause?: string, Evidence?: string, Tags: Record<string, string>, OwnHealth?: string,
 *             Services: Instance[]}} Member */
/** @typedef {{name: string, states: string[], health: string}} Service */
/** @typedef {{Node: string, CheckID: string, Name: string, Status: string, Output: string, Notes: string,
 *             ServiceID: string}} Check */

const EVENTS_MAX = 1000;

/** The states of members and checks, the most urgent first. */
export const STATES =
  ["failed", "critical", "suspect", "warning", "maintenance", "leaving", "alive", "passing", "left"];

export const cluster = {
  Self: "",
  Datacenter: "",
  Version: "",
  /** @type {Map<string, Member>} */
  members: new Map(),
  /** The journal has no user events and queries. @type {import("./journal.js").Entry[]} */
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
export const MARKS_PATH = "bruit/maintenance";

/** One of this agent's checks as it is now, with its whole output. @param {string} id
 * @returns {{Output: string, Notes: string, Age?: number} | undefined} */
export const localCheck = (id) => cached(LOCAL_PATH).data?.Services.flatMap((/** @type {any} */ each) => each.Checks)
  .find((/** @type {any} */ check) => check.ID === id);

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

/** The states of each service's instances, by serviceKey(). @type {Map<string, Omit<Service, "health">>} */
const catalogue = new Map();
/** @type {Service[] | undefined} */
let sortedServices;

/** @type {{Name: string, Addr: string, OwnHealth?: string, Services: Instance[]}[]} */
const NO_NODES = [];
/** The nodes without an agent that `catalogue` counts. */
let external = NO_NODES;

export function externalNodes() {
  const before = external;
  external = cached(SERVICES_PATH).data ?? NO_NODES;
  if (external === before) return external;
  for (const node of before) countInstances(node, -1);
  for (const node of external) countInstances(node, 1);
  return external;
}

/** Empty also if the page cannot tell: see knowsServices(). */
export function services() {
  externalNodes();
  if (!knowsServices()) return [];
  return (sortedServices ??= [...catalogue.values()]
    .map((service) => ({ ...service, health: healthOf(service.states) }))
    .sort((a, b) => compareStates(a.health, b.health) || compareNames(a.name, b.name)));
}

/** The agent calls an instance in maintenance critical.
 * @param {{OwnHealth?: string}} node @param {Instance} instance */
export const stateOf = (node, { Health, OwnHealth }) =>
  (OwnHealth === "maintenance" || node.OwnHealth === "maintenance" ? "maintenance" : Health);

/** A service is critical only if no instance can serve. @param {string[]} states */
function healthOf(states) {
  if (!states.includes("passing") && !states.includes("warning")) return "critical";
  if (states.includes("critical") || states.includes("warning")) return "warning";
  return states.includes("maintenance") ? "maintenance" : "passing";
}

/** @param {{OwnHealth?: string, Services?: Instance[]} | undefined} node @param {1 | -1} change */
function countInstances(node = {}, change) {
  for (const instance of node.Services ?? []) {
    const key = serviceKey(instance.Name), { name = instance.Name, states = [] } = catalogue.get(key) ?? {};
    if (change > 0) states.push(stateOf(node, instance));
    else states.splice(states.indexOf(stateOf(node, instance)), 1);
    catalogue.set(key, { name, states });
    if (states.length === 0) catalogue.delete(key);
    sortedServices = undefined;
    outdate(`health/service/${encodeURIComponent(key)}`);
  }
}

/** The agent sends bytes that are no text as FIELD_base64. @param {any} object @param {string} field */
export const bytesOf = (object, field) => `${object[field] ?? `base64: ${object[`${field}_base64`]}`}`;

/** @param {Member} member */
function updateMember(member) {
  const before = cluster.members.get(member.Name);
  if (member.Status === "none") cluster.members.delete(member.Name);
  else cluster.members.set(member.Name, member);
  if (before?.Status !== member.Status) ["bruit/doctor", "bruit/releases"].forEach(outdate);
  countInstances(before, -1);
  countInstances(member, 1);
  [checksPath(member.Name), "bruit/instances", MARKS_PATH].forEach(outdate);
  if (member.Name === cluster.Self) outdate(LOCAL_PATH);
}

/** @param {string} type @param {any} data */
function applyEvent(type, data) {
  if (type === "member") updateMember(data);
  if (type === "external") [SERVICES_PATH, "health/node/", "bruit/instances", MARKS_PATH].forEach(outdate);
  if (type === "kv") ["bruit/key", "bruit/folder", MARKS_PATH].forEach(outdate);
  if (type === "member" || type === "external" || type === "kv") outdateJournals();
  if (type !== "user" && type !== "query") return;
  const payload = bytesOf(data, "Payload");
  const Text = `${type === "user" ? "Event" : "Query"} ${data.Name}${payload && `: ${payload}`}`;
  if (cluster.events.push({ Time: data.Time, Kind: "event", Action: type, Text }) > EVENTS_MAX) cluster.events.shift();
}

async function loadCluster() {
  /** @type {{Members: Member[]}} */
  const { Members, ...about } = await fetchJson("bruit/members");
  Object.assign(cluster, about);
  cluster.members = new Map(Members.map((member) => [member.Name, member]));
  catalogue.clear();
  external = NO_NODES;
  sortedServices = undefined;
  for (const member of Members) countInstances(member, 1);
}

export const followCluster = () => follow(loadCluster, applyEvent);
