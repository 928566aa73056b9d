/* The table of instances, as a member, a service and the search show it. */
import { cached } from "./agent.js";
import { LOCAL_PATH, cluster, compareStates } from "./cluster.js";
import { h } from "./dom.js";
import { maintenanceButton } from "./local.js";
import { ROWS, badge, chips, duration, endpoint, filterBox, link, matcher, note, option, prose, table }
  from "./parts.js";

/** @import {Content} from "./dom.js" */
/** @import {Check} from "./cluster.js" */
/**
 * @typedef {{Node: string, ID: string, Name: string, Health: string, Addr?: string, Tags?: string[],
 *            Checks?: Check[]}} Row
 */

const CUT_SIZE_MIN = 253; /* members publish 256 bytes of an output, less a character that this would split */

/** The catalogue has only the start of an output, and gets a new one late. This agent has its own checks whole.
 * @param {Check} check @returns {{output: string, aside?: Content}} */
function latestOutput({ Node, CheckID, Output }) {
  const { data, receivedAt = 0 } = Node === cluster.Self ? cached(LOCAL_PATH) : {};
  const own = data?.Services.flatMap((/** @type {any} */ service) => service.Checks)
    .find((/** @type {any} */ check) => check.ID === CheckID);
  if (own) {
    const seconds = own.Age / 1e9 + (Date.now() - receivedAt) / 1000;
    return { output: own.Output, aside: own.Age > 0 && `${duration(seconds)} ago` };
  }
  const isCut = cluster.members.has(Node) && new Blob([Output]).size >= CUT_SIZE_MIN;
  return isCut ? { output: `${Output}…`, aside: "only its start" } : { output: Output };
}

/** @param {Check[]} checks */
export const checkList = (checks) =>
  checks.filter((check) => check.CheckID !== "serfHealth" || check.Status !== "passing").map((check) => {
    const { output, aside } = latestOutput(check);
    return h("div", "", badge(check.Status, check.Name), aside && h("span", "muted", " · ", aside),
      (output || check.Notes) && h("pre", "muted", output || check.Notes));
  });

/** @param {Check[]} checks */
export const lateNote = (checks) =>
  checks.some(({ Node, CheckID, Output }) =>
    Output && CheckID !== "serfHealth" && Node !== cluster.Self && cluster.members.has(Node)) &&
  note(prose("Another member's output may be minutes old, and is cut at 256 bytes. That member's page has the " +
    "latest, as does `bruit check list` there."));

/** @param {Row} row */
const zoneOf = (row) => cluster.members.get(row.Node)?.Tags.zone;

/** @type {Record<string, (row: Row) => Content>} */
const COLUMNS = {
  Service: ({ Name }) => link("services", Name),
  Instance: ({ Name, ID }) => link("services", Name, ID),
  Member: ({ Node }) => link("members", Node),
  Zone: (row) => zoneOf(row) || "–",
  Health: ({ Health }) => badge(Health),
  ID: ({ ID }) => ID,
  Address: ({ Addr }) => Addr && endpoint(Addr),
  Tags: ({ Tags = [] }) => chips(Tags),
  Checks: (row) => [checkList(row.Checks ?? []), row.Node === cluster.Self && maintenanceButton(row)],
};

/** The least healthy come first, and among equals those of this agent. @param {string[]} titles @param {Row[]} rows */
export function instanceTable(titles, rows) {
  const columns = titles.filter((title) => title !== "Zone" || rows.some(zoneOf));
  rows.sort((a, b) => compareStates(a.Health, b.Health) || +(b.Node === cluster.Self) - +(a.Node === cluster.Self));
  return table(columns, rows, (row) => columns.map((title) => COLUMNS[title](row)));
}

/** The same, with a filter if the list is long. @param {string[]} titles @param {Row[]} rows */
export function filteredInstances(titles, rows) {
  const query = option("filter"), matches = matcher(query);
  const found = rows.filter((row) =>
    matches(row.Node, row.ID, row.Name, row.Health, row.Addr, zoneOf(row), ...row.Tags ?? []));
  return rows.length > 0 && [
    h("div", "", (rows.length > ROWS / 5 || !!query) && filterBox("Filter the instances")),
    h("div", "", instanceTable(titles, found) || note("No instance matches the filter.")),
  ];
}
