/* The table of instances, as a member, a service and the search show it. */
import { cached } from "./agent.js";
import { LOCAL_PATH, cluster, compareStates, localCheck } from "./cluster.js";
import { h } from "./dom.js";
import { isMaintenanceCheck, maintenanceOf } from "./maintenance.js";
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
  const own = Node === cluster.Self && localCheck(CheckID);
  if (own) {
    const readMsAgo = Date.now() - (cached(LOCAL_PATH).receivedAt ?? 0);
    return { output: own.Output, aside: !!own.Age && `${duration(own.Age / 1e9 + readMsAgo / 1000)} ago` };
  }
  const isCut = cluster.members.has(Node) && new Blob([Output]).size >= CUT_SIZE_MIN;
  return isCut ? { output: `${Output}…`, aside: "only its start" } : { output: Output };
}

/** @param {Check} check */
const isOrdinary = (check) => check.CheckID !== "serfHealth" && !isMaintenanceCheck(check);

/** @param {Check[]} checks */
export const checkList = (checks) => checks
  .filter((check) => isOrdinary(check) || (check.CheckID === "serfHealth" && check.Status !== "passing"))
  .map((check) => {
    const { output, aside } = latestOutput(check);
    return h("div", "", badge(check.Status, check.Name), aside && h("span", "muted", " · ", aside),
      (output || check.Notes) && h("pre", "muted", output || check.Notes));
  });

/** @param {Check[]} checks */
export const lateNote = (checks) =>
  checks.filter(isOrdinary).some(({ Node, Output }) => Output && Node !== cluster.Self && cluster.members.has(Node)) &&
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
  Checks: (row) => maintenanceOf(row, row.Checks ?? [], checkList(row.Checks ?? [])),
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
