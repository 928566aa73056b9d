/* The lists of members, services, events and topics, their details, and the search. */
import { cached } from "./agent.js";
import { SERVICES_PATH, bytesOf, checksPath, cluster, compareStates, distances, entryOf, externalNodes, knowsServices,
  releases, serviceKey, services } from "./cluster.js";
import { h } from "./dom.js";
import { failureReport } from "./failure.js";
import { folderView, keyView } from "./keys.js";
import { agentCard, maintenanceButton } from "./local.js";
import { overview, serviceList } from "./overview.js";
import { answer, badge, card, chips, factList, heading, keyTable, lackNote, legend, link, memberTable, note, number,
  pairTexts, plural, prose, roundTrip, rowLimit, serviceTable, sheet, story, table, time, timeline, whyUnknown }
  from "./parts.js";
import { mayGet, readablePrefixes, token } from "./rights.js";

/** @import {Content} from "./dom.js" */
/** @import {Check} from "./cluster.js" */

const ELSEWHERE = note(prose("For maintenance, open this member's own page, or run `bruit maintenance` there."));

/** @param {Check[]} checks */
const checkList = (checks) => checks.filter((check) => check.CheckID !== "serfHealth" || check.Status !== "passing")
  .map(({ Status, Name, Output, Notes }) =>
    h("div", "", badge(Status, Name), (Output || Notes) && h("pre", "muted", Output || Notes)));

/** @param {string} name of a member @param {string} id of an instance; without it, the checks of the node */
const checksOf = (name, id = "") =>
  checkList(/** @type {Check[]} */ (cached(checksPath(name)).data ?? []).filter((check) => check.ServiceID === id));

/** @param {string} name of a member @param {Content} instances @param {Content} [more] */
const servicesCard = (name, instances, more) => card("Services", "", ...(knowsServices()
  ? [lackNote("Checks", checksPath(name)), checksOf(name), instances || note("None."), more]
  : [note(whyUnknown(SERVICES_PATH))]));

function membersView() {
  const members = [...cluster.members.values()];
  return [
    heading("Members", legend(members.map((member) => member.Status))),
    sheet(memberTable(members), lackNote("Services", SERVICES_PATH)),
  ];
}

/** @param {ReturnType<typeof externalNodes>[0]} node */
function externalView(node) {
  const instances = table(["Service", "Health", "Checks"], node.Services, ({ ID, Name, Health }) =>
    [link("services", Name, ID), badge(Health), checksOf(node.Name, ID)]);
  return [
    heading(node.Name, "An external node at ", h("code", "", node.Addr), ". It has no agent that runs its checks."),
    servicesCard(node.Name, instances),
  ];
}

/** @param {string} name */
function memberView(name) {
  const external = externalNodes().find((node) => node.Name === name);
  if (external) return externalView(external);
  const member = cluster.members.get(name), isSelf = name === cluster.Self;
  const evidence = member &&
    factList({ Cause: member.Cause, Evidence: member.Evidence, Incarnation: member.Incarnation || "–" });
  const past = card("Story", note("what this agent heard, the newest first"),
    h("div", "", member?.Status === "failed" && failureReport(member)),
    answer(`bruit/why?name=${encodeURIComponent(name)}`, ({ Lines }) => story(Lines.map(entryOf).reverse(), evidence)));
  if (!member) {
    return [heading(name, "This agent lists no member of this name."), h("div", "stack",
      lackNote("External nodes", SERVICES_PATH), past)];
  }
  const instances = table(["Service", "Health", "Checks"], member.Services, ({ ID, Name, Health }) =>
    [link("services", Name, ID), badge(Health), [checksOf(name, ID), isSelf && maintenanceButton({ ID, Name })]]);
  return [
    heading(name, badge(member.Status), " since ", time(member.Since)),
    h("div", "columns", past, h("div", "stack",
      card("Member", "", factList({
        Address: h("code", "", member.Addr),
        Release: releases()(member),
        "Round trip": isSelf ? "this agent" : roundTrip(distances()(member)),
        Tags: chips(pairTexts(member.Tags)),
      })),
      isSelf && agentCard(),
      servicesCard(name, instances, !isSelf && member.Status === "alive" && ELSEWHERE))),
  ];
}

const servicesView = () => [
  heading("Services", "The instances on a failed member are critical."),
  sheet(serviceList()),
];

/** @param {{Node: any, Service: any, Checks: Check[]}[]} instances */
function instanceTable(instances) {
  const rows = instances.map((each) =>
    ({ ...each, health: each.Checks.map((c) => c.Status).sort(compareStates)[0] ?? "passing" }));
  rows.sort((a, b) => compareStates(a.health, b.health));
  const zoneOf = (name = "") => cluster.members.get(name)?.Tags.zone;
  const zoneTitle = rows.some(({ Node }) => zoneOf(Node.Node)) ? ["Zone"] : [];
  const titles = ["Member", ...zoneTitle, "Health", "ID", "Address", "Tags", "Checks"];
  return table(titles, rows, ({ Node, Service, Checks, health }) => [
    link("members", Node.Node),
    ...zoneTitle.map(() => zoneOf(Node.Node) || "–"),
    badge(health),
    Service.ID,
    h("code", "", `${(Service.Address || Node.Address).replace(/.*:.*/, "[$&]")}:${Service.Port ?? 0}`),
    chips([...(Service.Tags ?? []), ...pairTexts(Service.Meta ?? {})]),
    [checkList(Checks), Node.Node === cluster.Self && maintenanceButton({ ID: Service.ID, Name: Service.Service })],
  ]) || note("No member offers this service.");
}

/** @param {string} name */
const serviceView = (name) => [
  heading(name, legend(services().find((service) => serviceKey(service.name) === serviceKey(name))?.states ?? [])),
  sheet(answer(`health/service/${encodeURIComponent(serviceKey(name))}`, instanceTable)),
];

const eventsView = () => [
  heading("Events", "Changes of members; and since this page was opened, user events, queries and services."),
  sheet(token.ReadsAll ? story(cluster.events) : note("Events need a token without scopes.")),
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
const keysPath = (limit, prefix = "") => `bruit/keys?values&limit=${limit}&prefix=${encodeURIComponent(prefix)}`;

/** Finds what has all words. A word with "=" must be a whole tag. @param {string} query */
function searchView(query) {
  const words = query.toLowerCase().split(/\s+/);
  const matches = (/** @type {(string | undefined)[]} */ ...fields) => {
    const text = ` ${fields.join(" ").toLowerCase()} `;
    return words.every((word) => text.includes(/=./.test(word) ? ` ${word} ` : word));
  };
  /* The agent finds any key by its start. Other matches are looked for among the first keys only. */
  const lists = readablePrefixes("key").map((prefix) => keysPath(1000, prefix));
  const paths = [keysPath(rowLimit() + 1, query), ...lists].filter(mayGet);
  const loaded = paths.flatMap((path) => cached(path).data?.Entries ?? [])
    .filter(({ Key }) => !Key?.startsWith(".consul-flags/"));
  const keys = [...new Map(loaded.map((entry) => [bytesOf(entry, "Key"), entry])).values()];
  /** @type {<T>(title: string, found: T[], draw: (found: T[]) => Content) => import("./dom.js").Item} */
  const section = (title, found, draw) => found.length > 0 &&
    card(title, note(found.length, title === "Keys" && found.length > rowLimit() && " or more"), draw(found));
  const sections = [
    section("Services", services().filter(({ name, states }) => matches(name, ...new Set(states))), serviceTable),
    section("Members", [...cluster.members.values()].filter(({ Name, Status, Addr, Tags, Services }) =>
      matches(Name, Status, Addr, ...pairTexts(Tags), ...Services.map((instance) => instance.Name))), memberTable),
    section("Keys", keys.filter(({ Key, Value }) => Key?.startsWith(query) || matches(Key, Value)), keyTable),
    section("Events", cluster.events.filter(({ member, title, detail }) => matches(member, title, detail)), timeline),
  ];
  /** @type {import("./dom.js").Item[]} */
  const unsearched = [
    lackNote("Services", SERVICES_PATH),
    paths.map((path) => lackNote("Keys", path)).find(Boolean) ?? (lists.some((path) => !cached(path).data.Last) &&
      note("Only some keys were searched by their value, or by the middle of their name.")),
    !token.ReadsAll && note("Events, and keys beyond this token's scopes, were not searched."),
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
    case "events": return eventsView();
    case "topics": return name ? topicView(name) : topicsView();
    case "keys": return name ? keyView(name) : folderView("");
    case "folder": return folderView(name);
    default: return name ? searchView(name) : overview();
  }
}
