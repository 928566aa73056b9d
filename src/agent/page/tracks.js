/*
 * Health over time, from the journal's changes and the present state. A track is a list of steps in the order of time.
 *
 * The journal has three layers: a member's status, the checks and maintenance of its node, and those of one instance.
 * A layer without a change has always been as it is now. The track of an instance combines all three.
 */
import { cluster, externalNodes, knowsServices, readiness, serviceKey } from "./cluster.js";

/** @import {Entry, Journal} from "./journal.js" */
/** @typedef {{time: number, state: string, detail?: string}} Step */
/** @typedef {{start: number, end: number, why: string}} Gap */
/** @typedef {{time: number, start: number, before?: string, after: string, isSum: boolean}} Change */
/** @typedef {{node: string, id: string, service: string, track: Step[], entries: Entry[]}} InstancePast */

/** What a member is after an entry's Action, or with a Status; and before that entry. @type {Record<string, string>} */
const MEMBER_AFTER = { joined: "passing", alive: "passing", suspect: "passing", leaving: "passing", failed: "failed" };
/** @type {Record<string, string>} */
const MEMBER_BEFORE = { failed: "passing", left: "passing" };
/** The first of these that one of its layers has is the state of an instance. */
const PRECEDENCE =
  ["absent", "unseen", "maintenance", "failed", "critical", "flapping", "warning", "unknown", "passing"];
/** @type {Record<string, string>} */
const GAP_REASONS = { started: "the agent did not run", stalled: "the agent was stalled",
  majority: "the agent was in a minority", synced: "the agent had not synced" };

/** A start that knows of no earlier run. @param {Entry} entry */
const isFirstStart = ({ Kind, Action, Earliest }) => Kind === "agent" && Action === "started" && !Earliest;

/** The agent knows nothing of the time before this. @param {Journal} copy */
export const beginningOf = ({ entries, complete }) => Math.max(complete, entries.filter(isFirstStart).pop()?.Time ?? 0);

/** The times in which this agent may have missed changes. @param {Entry[]} entries @returns {Gap[]} */
export function gapsOf(entries) {
  const gaps = [], { CutOff, Synced } = readiness();
  let minoritySince, startedAt = 0;
  for (const entry of entries.filter(({ Kind }) => Kind === "agent")) {
    const { Action, Time, Earliest } = entry;
    if (isFirstStart(entry)) gaps.push({ start: 0, end: Time, why: "not in the journal" });
    if (Earliest) gaps.push({ start: Earliest, end: Time, why: GAP_REASONS[Action] ?? "" });
    if (Action === "minority") minoritySince ??= Earliest ?? Time;
    if (Action === "started") startedAt = Time;
    if (Action !== "started" && Action !== "majority") continue;
    if (minoritySince) gaps.push({ start: minoritySince, end: Time, why: GAP_REASONS.majority });
    minoritySince = undefined;
  }
  if (minoritySince || CutOff)
    gaps.push({ start: minoritySince ?? startedAt, end: Infinity, why: GAP_REASONS.majority });
  if (Synced === false) gaps.push({ start: startedAt, end: Infinity, why: GAP_REASONS.synced });
  return gaps.sort((a, b) => a.start - b.start);
}

/** @param {Entry} entry @returns {Change} */
function changeOf({ Kind, Action, Time, Earliest, Count = 1, Health, Was }) {
  const times = { time: Time, start: Earliest ?? Time, isSum: Count > 1 };
  if (Kind === "service") return { ...times, before: Was ?? "absent", after: Health ?? "absent" };
  const before = Was ? MEMBER_AFTER[Was] ?? "absent" : MEMBER_BEFORE[Action];
  return { ...times, before, after: MEMBER_AFTER[Action] ?? "absent" };
}

/**
 * @param {Entry[]} entries of one layer @param {string | undefined} present @param {Gap[]} gaps
 * @returns {Step[]} the first is at the beginning of time
 */
function layerTrack(entries, present, gaps) {
  const changes = entries.filter(({ Action }) => Action !== "changed").map(changeOf);
  const track = [{ time: 0, state: (changes.length ? changes[0].before ?? "absent" : present) ?? "unknown" }];
  /** What differs from the last change has happened in a gap.
   * @type {(state: string | undefined, by: number) => void} */
  const catchUp = (state, by) => {
    const { time, state: known } = track[track.length - 1];
    const gap = state && state !== known && gaps.find(({ end }) => end > time && end <= by);
    if (gap) track.push({ time: gap.end, state });
  };
  for (const { time, start, before, after, isSum } of changes) {
    catchUp(before, start);
    const meanwhile = start < time && before !== after && (isSum ? "flapping" : "unseen");
    const add = (at = 0, state = "") => track.push({ time: Math.max(at, track[track.length - 1].time), state });
    while (meanwhile === "flapping" && track[track.length - 1].time > start) track.pop(); /* its two sums overlap */
    if (meanwhile) add(start, meanwhile);
    add(time, after);
  }
  catchUp(present, Number.MAX_VALUE);
  return track;
}

/** @param {Step[][]} tracks @param {(counts: Record<string, number>) => Omit<Step, "time">} judge @returns {Step[]} */
function combine(tracks, judge) {
  /** @type {Record<string, number>} */
  const counts = {};
  const steps = tracks.flatMap((track) => track.map((step, i) => ({ ...step, before: track[i - 1]?.state })));
  return steps.sort((a, b) => a.time - b.time).flatMap(({ time, state, before }, i) => {
    counts[state] = (counts[state] ?? 0) + 1;
    if (before) counts[before]--;
    return steps[i + 1]?.time === time ? [] : [{ time, ...judge(counts) }];
  });
}

/** @param {Step[][]} layers @param {string[]} order */
function overlay(layers, order = PRECEDENCE) {
  const telling = layers.filter((track) => track.length > 1 || track[0].state !== "passing");
  return telling.length < 2 ? telling[0] ?? layers[0]
    : combine(telling, (counts) => ({ state: order.find((state) => counts[state]) ?? "unknown" }));
}

/** A service is down only while no instance can serve. @param {InstancePast[]} instances */
export const serviceTrack = (instances) => combine(instances.map(({ track }) => track), (counts) => {
  const any = (/** @type {string[]} */ ...states) => states.some((state) => counts[state]);
  const detail = PRECEDENCE.slice(1).filter((state) => counts[state]).map((state) => `${counts[state]} ${state}`);
  const serves = any("passing", "warning", "flapping", "unknown", "unseen");
  const state = any("failed", "critical") ? (serves ? "degraded" : "down")
    : any("flapping", "warning") ? "degraded"
      : any("maintenance") ? (serves ? "drained" : "maintenance")
        : ["unseen", "unknown", "passing"].find((each) => counts[each]) ?? "absent";
  return { state, detail: detail.join(", ") };
});

/** @template T @param {Map<string, T>} map @param {string} key @param {() => T} make */
export const obtain = (map, key, make) => map.get(key) ?? /** @type {T} */ (map.set(key, make()).get(key));

/**
 * The past of the nodes and instances that exist or that `entries` name.
 * @param {Entry[]} entries @param {(node: string, service: string) => boolean} [isWanted] which instances
 */
export function pastOf(entries, isWanted = () => true) {
  const gaps = gapsOf(entries), hasServices = knowsServices();
  /** @typedef {{id: string, service: string, entries: Entry[], present?: string}} Own */
  /** @type {Map<string, {status: Entry[], checks: Entry[], instances: Map<string, Own>, present?: string[]}>} */
  const nodes = new Map();
  const nodeOf = (name = "") => obtain(nodes, name, () => ({ status: [], checks: [], instances: new Map() }));
  /** @type {(node: string | undefined, id: string, service: string) => Own} */
  const instanceOf = (node, id, service) =>
    obtain(nodeOf(node).instances, `${serviceKey(service)}\0${id}`, () => ({ id, service, entries: [] }));
  for (const node of [...cluster.members.values(), ...externalNodes()]) {
    const status = "Status" in node ? MEMBER_AFTER[`${node.Status}`] ?? "absent" : "passing";
    nodeOf(node.Name).present = [status, node.OwnHealth ?? "passing"];
    for (const { ID, Name, OwnHealth } of node.Services)
      if (isWanted(node.Name, Name)) instanceOf(node.Name, ID, Name).present = OwnHealth ?? "passing";
  }
  for (const entry of entries.filter(({ Kind, Health, Was }) => Kind === "member" || Health || Was)) {
    const { Member, Instance, Service = "", Instances = [] } = entry;
    if (Instance) instanceOf(Member, Instance, Service).entries.push(entry);
    else nodeOf(Member)[entry.Kind === "member" ? "status" : "checks"].push(entry);
    for (const each of Instances) instanceOf(Member, each.Instance, each.Service);
    if (!Instance && entry.Action === "deregistered") /* a large external node takes its instances with it */
      for (const own of nodeOf(Member).instances.values()) own.entries.push(entry);
  }
  return [...nodes].map(([node, { status, checks, instances, present }]) => {
    const layers = [
      layerTrack(status, present?.[0] ?? (status.length ? "absent" : "passing"), gaps),
      layerTrack(checks, present?.[1] ?? (checks.length ? undefined : "passing"), gaps)
        .map((step) => (step.state === "absent" ? { ...step, state: "passing" } : step)),
    ];
    return {
      node,
      isMember: cluster.members.has(node) || status.length > 0,
      track: overlay(layers, ["absent", "unseen", "failed", ...PRECEDENCE]),
      entries: [...status, ...checks],
      /** @type {InstancePast[]} */
      instances: [...instances.values()].filter(({ service }) => hasServices && isWanted(node, service))
        .map((own) => ({ ...own, node, track: overlay([...layers, layerTrack(own.entries, own.present, gaps)]) })),
    };
  });
}
