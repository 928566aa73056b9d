/* The lists of members, services and topics, their details, and the search. */
import { cached } from "./agent.js";
import { SERVICES_PATH, bytesOf, checksPath, cluster, compareStates, distances, externalNodes, knowsServices, releases,
  serviceKey, services, stateOf } from "./cluster.js";
import { h } from "./dom.js";
import { failureReport } from "./failure.js";
import { checkList, filteredInstances, instanceTable, lateNote } from "./instances.js";
import { journal } from "./journal.js";
import { folderView, keyView } from "./keys.js";
import { agentCard } from "./local.js";
import { isMaintenanceCheck, maintenanceOf, marksCard } from "./maintenance.js";
import { encodeName, nameOf } from "./names.js";
import { overview, serviceList } from "./overview.js";
import { answer, badge, card, chips, endpoint, factList, fold, heading, keyTable, lackNote, legend, link, matcher,
  memberTable, note, number, pairTexts, plural, prose, roundTrip, rowLimit, serviceTable, sheet, table, time,
  whyUnknown } from "./parts.js";
import { mayGet, readablePrefixes, token } from "./rights.js";
import { clusterTimeline, entryList, latestEntries, memberTimeline, serviceTimeline, whyNoJournal }
  from "./timeline.js";

/** @import {Content} from "./dom.js" */
/** @import {Check, Instance} from "./cluster.js" */

const FOUND_INSTANCES_MAX = 1000; /* as in api/cluster.c */

/** @param {{Name: string, OwnHealth?: string, Services: Instance[]}} node */
function servicesCard(node) {
  const name = node.Name;
  if (!knowsServices()) return card("Services", "", note(whyUnknown(SERVICES_PATH)));
  /** @type {Check[]} */
  const checks = cached(checksPath(name)).data ?? [];
  const checksOf = new Map(checks.map((check) => [check.ServiceID, /** @type {Check[]} */ ([])]));
  for (const check of checks) checksOf.get(check.ServiceID)?.push(check);
  const rows = node.Services.map((instance) =>
    ({ ...instance, Node: name, Health: stateOf(node, instance), Checks: checksOf.get(instance.ID) }));
  return card("Services", "", h("div", "", lackNote("Checks", checksPath(name)), checkList(checksOf.get("") ?? [])),
    filteredInstances(["Instance", "Health", "Checks"], rows) || note("None."), lateNote(checks));
}

/** @param {string} name of a node */
const nodeMaintenance = (name) => h("div", "", maintenanceOf({ Node: name }, cached(checksPath(name)).data ?? []));

function membersView() {
  const members = [...cluster.members.values()];
  return [
    heading("Members", legend(members.map((member) => member.Status))),
    sheet(memberTable(members), lackNote("Services", SERVICES_PATH)),
  ];
}

/** @param {ReturnType<typeof externalNodes>[0]} node */
function externalView(node) {
  const { bands, list } = memberTimeline(node.Name);
  return [
    heading(node.Name, "An external node at ", h("code", "", node.Addr), ". It has no agent of its own."),
    h("div", "stack", nodeMaintenance(node.Name), bands, servicesCard(node), list),
  ];
}

/** The steps by which members come to declare one failed. An operator needs only the result. @param {string} name */
function protocolDetails(name) {
  const { Cause, Evidence, Incarnation } = cluster.members.get(name) ?? {};
  /** @param {{Lines: {Time: number, Text: string}[]}} why */
  const lines = ({ Lines }) => h("ol", "timeline",
    Lines.slice(-rowLimit()).reverse().map((line) => h("li", "", time(line.Time), line.Text)));
  return fold("Protocol details", factList({ Cause, Evidence, Incarnation: Incarnation || "–" }),
    answer(`bruit/why?name=${encodeName(name)}`, lines));
}

/** @param {string} name */
function memberView(name) {
  const external = externalNodes().find((node) => node.Name === name);
  if (external) return externalView(external);
  const member = cluster.members.get(name), isSelf = name === cluster.Self, { bands, list } = memberTimeline(name);
  if (!member) {
    return [heading(name, "This agent lists no member of this name."),
      h("div", "stack", lackNote("External nodes", SERVICES_PATH), bands, list)];
  }
  return [
    heading(name, badge(member.Status), " since ", time(member.Since)),
    h("div", "stack",
      bands,
      h("div", "columns",
        h("div", "stack",
          card("Member", "", h("div", "", member.Status === "failed" && failureReport(member)), factList({
            Address: endpoint(member.Addr),
            Release: releases()(member),
            "Round trip": isSelf ? "this agent" : roundTrip(distances()(member)),
            Tags: chips(pairTexts(member.Tags)),
          }), nodeMaintenance(name), protocolDetails(name)),
          isSelf && agentCard()),
        servicesCard(member)),
      list),
  ];
}

const servicesView = () => [
  heading("Services", "The instances on a failed member are critical."),
  h("div", "stack", sheet(serviceList()), marksCard(Infinity)),
];

/** @param {{Node: any, Service: any, Checks: Check[]}[]} instances */
function serviceInstances(instances) {
  const rows = instances.map(({ Node, Service, Checks }) => ({
    Node: Node.Node,
    ID: Service.ID,
    Name: Service.Service,
    Health: Checks.some(isMaintenanceCheck) ? "maintenance"
      : Checks.map((check) => check.Status).sort(compareStates)[0] ?? "passing",
    Addr: `${(Service.Address || Node.Address).replace(/.*:.*/, "[$&]")}:${Service.Port ?? 0}`,
    Tags: [...(Service.Tags ?? []), ...pairTexts(Service.Meta ?? {})],
    Checks,
  }));
  return [
    filteredInstances(["Member", "Zone", "Health", "ID", "Address", "Tags", "Checks"], rows) ||
      note("No member offers this service."),
    lateNote(rows.flatMap((row) => row.Checks)),
  ];
}

/** @param {string} name */
function serviceView(name) {
  const { bands, list } = serviceTimeline(name), key = serviceKey(name);
  return [
    heading(name, legend(services().find((service) => serviceKey(service.name) === key)?.states ?? [])),
    h("div", "stack", bands, sheet(answer(`health/service/${encodeURIComponent(key)}`, serviceInstances)), list),
  ];
}

const timelineView = () => [
  heading("Timeline", "What ", link("members", cluster.Self), " has seen. Another agent may have seen more."),
  h("div", "stack", Object.values(clusterTimeline())),
];

/** @param {number} rate @param {string} unit */
const perSecond = (rate, unit = "") => `${number(+rate.toPrecision(3))}${unit}/s`;

/** @param {{Behind: number, Lag: number}} item */
const lag = ({ Behind, Lag }) =>
  Lag < 1e9 ? badge("alive", "level") : badge("warning", `${number(Behind)} behind for ${Math.round(Lag / 1e9)} s`);

/** @param {any[]} topics */
function topicTable(topics) {
  topics.sort((a, b) => bytesOf(a, "Topic").localeCompare(bytesOf(b, "Topic")));
  return table(["Topic", "Lag", "Rate", "Payload", "Messages", "Lost", "Publishers"], topics, (topic) => [
    topic.Topic === undefined ? bytesOf(topic, "Topic") : link("topics", topic.Topic),
    lag(topic),
    perSecond(topic.Rate),
    perSecond(topic.ByteRate / 1000, " kB"),
    number(topic.Messages),
    topic.Lost > 0 ? badge("warning", number(topic.Lost)) : "0",
    number(topic.Publishers),
  ]) || note(prose("This agent has heard of no topic in the last hour. `bruit topic publish NAME FILE` begins one."));
}

const topicsView = () => [
  heading("Topics", "As this agent has counted them. Rates are means over five seconds."),
  h("div", "stack", readablePrefixes("topic").map((prefix) =>
    sheet(answer(`bruit/topics?prefix=${encodeURIComponent(prefix)}`, ({ Topics }) => topicTable(Topics))))),
  readablePrefixes("topic").length === 0 && sheet(note("This token has no scope for topics.")),
];

/** @param {any[]} feeds */
const feedTable = (feeds) => table(["Publisher", "Lag", "Rate", "Newest", "From", "Passed on to"], feeds, (feed) => [
  link("members", feed.Publisher),
  feed.State === "open" ? lag(feed) : badge(feed.State === "ended" ? "left" : "failed", feed.State),
  perSecond(feed.Rate),
  number(feed.Head),
  feed.Parent ? link("members", feed.Parent) : "–",
  plural(feed.Children, "member"),
]) || note("This agent has heard of no such topic in the last hour.");

/** @param {string} name */
const topicView = (name) => [
  heading(name, link("topics", "", "All topics")),
  sheet(answer(`bruit/topics?feeds&prefix=${encodeURIComponent(name)}`,
    (/** @type {{Feeds: any[]}} */ { Feeds }) => feedTable(Feeds.filter((feed) => feed.Topic === name)))),
];

/** @param {number} limit */
const keysPath = (limit, prefix = "") => `bruit/keys?values&limit=${limit}&prefix=${encodeName(prefix)}`;

/** @param {string} query */
function searchView(query) {
  const matches = matcher(query);
  const instancesPath = `bruit/instances?${query.split(/\s+/).map((word) => `word=${encodeName(word)}`).join("&")}`;
  /** @type {import("./instances.js").Row[]} */
  const instances = cached(instancesPath).data ?? [];
  /* The agent finds any key by its start. Other matches are looked for among the first keys only. */
  const lists = readablePrefixes("key").map((prefix) => keysPath(1000, prefix));
  const paths = [keysPath(rowLimit() + 1, query), ...lists].filter(mayGet);
  const loaded = paths.flatMap((path) => cached(path).data?.Entries ?? [])
    .filter(({ Key }) => !Key?.startsWith(".consul-flags/"));
  const keys = [...new Map(loaded.map((entry) => [nameOf(entry, "Key"), entry])).values()];
  const latest = latestEntries(), deletes = journal({ kinds: ["delete"], name: query, isPrefix: true });
  const whyNoPast = whyNoJournal(latest.copy) || whyNoJournal(deletes);
  /** The agent has sent no more than so many. @type {Record<string, number>} */
  const caps = { Keys: rowLimit() + 1, Instances: FOUND_INSTANCES_MAX };
  /** @type {<T>(title: string, found: T[], draw: (found: T[]) => Content) => import("./dom.js").Item} */
  const section = (title, found, draw) => found.length > 0 &&
    card(title, note(found.length, found.length >= (caps[title] ?? Infinity) && " or more"), draw(found));
  const sections = [
    section("Services", services().filter(({ name, states }) => matches(name, ...new Set(states))), serviceTable),
    section("Members", [...cluster.members.values()].filter(({ Name, Status, Addr, Tags, Services }) =>
      matches(Name, Status, Addr, ...pairTexts(Tags), ...Services.map((instance) => instance.Name))), memberTable),
    section("External nodes", externalNodes().filter(({ Name, Addr }) => matches(Name, Addr)), (found) =>
      table(["Node", "Address"], found, ({ Name, Addr }) => [link("members", Name), endpoint(Addr)])),
    section("Instances", instances.filter(({ Node, ID, Name, Health, Addr, Tags = [] }) =>
      matches(Node, ID, Name, Health, Addr, ...Tags)),
    (found) => instanceTable(["Service", "ID", "Member", "Health", "Address", "Tags"], found)),
    section("Keys", keys.filter(({ Key, Value }) => Key?.startsWith(query) || matches(Key, Value)), keyTable),
    section("Timeline", [...latest.entries.filter(({ Text }) => matches(Text)), ...deletes.entries], entryList),
  ];
  /** @type {import("./dom.js").Item[]} */
  const unsearched = [
    lackNote("Services", SERVICES_PATH) || lackNote("Instances", instancesPath),
    paths.map((path) => lackNote("Keys", path)).find(Boolean) ?? (lists.some((path) => !cached(path).data.Last) &&
      note("Only some keys were searched by their value, or by the middle of their name.")),
    whyNoPast ? note(h("strong", "", "Timeline"), " – ", whyNoPast)
      : latest.copy.hasOlder && note("Only the latest changes of the timeline were searched."),
    !token.ReadsAll && note("What is beyond this token's scopes was not searched."),
  ].filter(Boolean);
  const hint = unsearched.length ? "No match in the rest."
    : "Nothing matches. Try a name, an address, a state such as failed, a tag, or the start of a key.";
  return [
    heading(`Results for “${query}”`),
    h("div", "stack", unsearched.length > 0 && sheet(unsearched), sections.some(Boolean) ? sections : note(hint)),
  ];
}

/** The view at the address #/SECTION/NAME. @param {string} section @param {string} name */
export function viewOf(section, name) {
  switch (section) {
    case "members": return name ? memberView(name) : membersView();
    case "services": return name ? serviceView(name) : servicesView();
    case "timeline": return timelineView();
    case "topics": return name ? topicView(name) : topicsView();
    case "keys": return name ? keyView(name) : folderView("");
    case "folder": return folderView(name);
    default: return name ? searchView(name) : overview();
  }
}
