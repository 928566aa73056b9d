/* The first view: one sentence about the cluster, the map, the doctor's findings, services and the latest changes. */
import { agent, cached } from "./agent.js";
import { SERVICES_PATH, cluster, distances, knowsServices, readiness, services, zones } from "./cluster.js";
import { h } from "./dom.js";
import { failureReport } from "./failure.js";
import { agentCard } from "./local.js";
import { marksCard } from "./maintenance.js";
import { drawMap } from "./map.js";
import { answer, badge, card, fold, heading, legend, link, note, number, plural, prose, roundTrip, serviceTable, table,
  whyUnknown } from "./parts.js";
import { token } from "./rights.js";
import { entryList, latestEntries, whyNoJournal } from "./timeline.js";

/** @import {Member} from "./cluster.js" */
/**
 * @typedef {{id: string, who: string, what: string, details?: string, means: string, do: string, warning?: true}}
 *   Finding
 */

const SHOWN = 6;
const FAILURES_SHOWN = 3;
const zoneList = new Intl.ListFormat("en-GB");

/** A large cluster changes often, so its agent is asked less often. @returns {Finding[] | undefined} */
const findings = () => cached("bruit/doctor", Math.max(500, 4 * cluster.members.size)).data?.findings;

/** A zone whose members have all left was closed, and is not lost. @param {[string, Member[]]} group */
const isLost = ([zone, members]) => zone !== "" && members.some(({ Status }) => Status === "failed") &&
  members.every(({ Status }) => Status === "failed" || Status === "left");

/** The most urgent fact, as a state and a sentence. */
export function verdict() {
  const members = [...cluster.members.values()];
  const found = findings() ?? [], { CutOff, Why } = readiness();
  const missing = ["bruit/ready", SERVICES_PATH, ...(token.ReadsAll ? ["bruit/doctor"] : [])].filter(whyUnknown);
  const [failed, suspect, alive] = ["failed", "suspect", "alive"]
    .map((state) => members.filter((member) => member.Status === state).map((member) => member.Name));
  const [down, degraded, drained] = ["critical", "warning", "maintenance"]
    .map((state) => services().filter((service) => service.health === state).map((service) => service.name));
  /** @type {(names: string[], noun: string, one?: string, many?: string) => string} */
  const subject = (names, noun, one = "is", many = "are") =>
    names.length === 1 ? `${names[0]} ${one}` : `${plural(names.length, noun)} ${many}`;
  const lost = failed.length ? zones().filter(isLost).map(([zone]) => zone) : [];
  const urgent = [
    lost.length === 1 && `Zone ${lost[0]} is lost`,
    lost.length > 1 && (lost.length > FAILURES_SHOWN ? `${lost.length} zones` : `Zones ${zoneList.format(lost)}`) +
      " are lost",
    failed.length && `${subject(failed, "member", "has", "have")} failed`,
    down.length && `${subject(down, "service")} down`,
  ].filter(Boolean);
  if (agent.state !== "live") return ["warning", "Cannot tell: this page has lost its agent"];
  if (CutOff) return ["failed", "This agent is in the minority of a partition"];
  if (urgent.length) return ["failed", urgent.join(", and ")];
  if (suspect.length) return ["suspect", `${subject(suspect, "member")} under suspicion`];
  if (degraded.length) return ["warning", `${subject(degraded, "service")} degraded`];
  if (Why !== undefined) return ["warning", "Cannot tell: this agent is not ready"];
  if (found.some(({ warning }) => !warning)) return ["warning", "The doctor has found a fault"];
  if (missing.some((path) => cached(path).error))
    return ["warning", `${plural(alive.length, "member")} alive, but this page cannot tell whether all is well`];
  if (missing.length) return ["note", "Loading…"];
  if (drained.length) return ["maintenance", `${subject(drained, "service")} partly in maintenance`];
  return alive.length > 1 ? ["alive", `All ${number(alive.length)} members are well`] : ["note", "This agent is alone"];
}

export const serviceList = (limit = Infinity) => answer(SERVICES_PATH, () => serviceTable(services().slice(0, limit)) ||
  note(prose("No service is registered. `bruit service register` adds one.")));

function failureCard() {
  const failed = [...cluster.members.values()].filter(({ Status }) => Status === "failed");
  return failed.length > 0 && card("What happened",
    failed.length > FAILURES_SHOWN && link("members", "", `All ${number(failed.length)} failures`),
    failed.sort((a, b) => b.Since - a.Since).slice(0, FAILURES_SHOWN).map(failureReport));
}

/** failureCard() tells of failed members, so the evidence against them is folded away. @param {Finding} finding */
function findingReport(finding) {
  const report = h("div", "finding",
    h("p", "", h("strong", "", finding.who), `: ${finding.what}.`),
    ...(finding.details?.trimEnd().split("\n") ?? []).map((line) => note(line)),
    note(finding.means),
    h("p", "", prose(finding.do)));
  return finding.id === "failed" ? fold("Failed members: the evidence, and how to remove one", report) : report;
}

function doctorCard() {
  const found = findings();
  const isWell = found?.length === 0 && readiness().Synced; /* the doctor gives a start some time before it complains */
  return card("Doctor", isWell && badge("passing", "no faults found"),
    answer("bruit/doctor", () => found?.map(findingReport)),
    !found?.length && note(prose("These checks read what this agent knows. `bruit doctor` also tests the network.")));
}

/** @param {[string, Member[]][]} groups */
function zoneTable(groups) {
  const distanceOf = distances();
  if (cluster.members.size === 1) return note(prose("`bruit join ADDRESS` joins a cluster."));
  if (!groups.some(([zone]) => zone)) return note(prose("Start agents with `-tag zone=NAME` to group them here."));
  return table(["Zone", "Median round trip", "Members"], groups, ([zone, members]) => {
    const times = Float64Array.from(members.map(distanceOf).filter((ms) => ms !== undefined)).sort();
    return [
      zone ? link("search", `zone=${zone}`, zone) : "no zone",
      isLost([zone, members]) ? badge("failed", "lost") : roundTrip(times[times.length >> 1]),
      legend(members.map((member) => member.Status)),
    ];
  });
}

function changesCard() {
  const { copy, entries } = latestEntries(), why = whyNoJournal(copy);
  return card("Latest changes", link("timeline", "", "Timeline"), why ? note(why) : entryList(entries, SHOWN));
}

export function overview() {
  const [state, sentence] = verdict(), groups = zones();
  const size = plural(cluster.members.size, "member") +
    (knowsServices() ? ` and ${plural(services().length, "service")}` : "");
  return [
    heading(badge(state, sentence), `${size}, as `, link("members", cluster.Self),
      agent.state === "live" ? " sees them" : " last saw them"),
    h("div", "columns",
      h("div", "stack",
        card("Members", legend([...cluster.members.values()].map((member) => member.Status)),
          drawMap(groups), zoneTable(groups)),
        agentCard()),
      h("div", "stack",
        failureCard(),
        marksCard(FAILURES_SHOWN),
        token.ReadsAll && doctorCard(),
        card("Services", link("services", "", "All services"), serviceList(SHOWN)),
        changesCard())),
  ];
}
