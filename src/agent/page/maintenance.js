/*
 * The switches for maintenance, and the marks that hold. A switch sets a mark, which any agent can end. Local
 * maintenance is separate: only the page of its own agent can end it.
 */
import { agent, cached, write } from "./agent.js";
import { MARKS_PATH, cluster, localCheck } from "./cluster.js";
import { choice, line, openDialog } from "./dialog.js";
import { h } from "./dom.js";
import { badge, button, card, duration, link, note, plural, prose, time } from "./parts.js";
import { mayWrite, token } from "./rights.js";

/** @import {Content} from "./dom.js" */
/** @import {Check} from "./cluster.js" */
/** A node, one of its instances, or a tag; the other fields are empty.
 * @typedef {{Node: string, ID: string, Service: string, Tag: string}} Target */
/** @typedef {Target & {Reason: string, By: string, Time: number, TTL: number}} Mark */

const DURATIONS = { "": "Until it is ended", "30m": "30 minutes", "2h": "2 hours", "8h": "8 hours", "24h": "1 day" };

/** @returns {Mark[] | undefined} */
const marks = () => cached(MARKS_PATH).data?.Marks;

/** @param {Target} target */
const pathOf = ({ Node, ID, Tag }) =>
  `${MARKS_PATH}?${new URLSearchParams(Tag ? { tag: Tag } : ID ? { node: Node, id: ID } : { node: Node })}`;

/** @param {Target} target */
const titleOf = ({ Node, ID, Tag }) => (Tag ? `all members with ${Tag}` : ID ? `${ID} on ${Node}` : Node);

/** @param {Target} target */
const mayChange = ({ ID, Service }) => (ID ? mayWrite("service", Service) : token.WritesAll);

/** @param {string} id of an instance; empty for the node */
const checkIdOf = (id) => (id ? `_service_maintenance:${id}` : "_node_maintenance");

function lagNote() {
  const { Lagging = [], LaggingCount = 0 } = cached(MARKS_PATH).data ?? {};
  return LaggingCount > 0 && note(badge("warning", `${plural(LaggingCount, "member")} of an older release still ` +
    `send${LaggingCount > 1 ? "" : "s"} traffic to what is marked: ${Lagging.join(", ")}`));
}

/** @param {Target} target */
function startMark(target) {
  let refusal = "", isForced = false;
  const accept = () => {
    isForced = true;
    agent.draw();
  };
  openDialog({
    title: `Start maintenance of ${titleOf(target)}?`,
    verb: "Start maintenance",
    line: { label: "Reason", value: "" },
    choice: { label: "Duration", value: "", options: DURATIONS },
    draw: () => ({
      isBlocked: !!refusal && !isForced,
      content: [
        note(target.ID ? "This instance" : "Each instance on this node",
          " counts as critical, so DNS and load balancers leave it out. Its process keeps running."),
        lagNote(),
        refusal && h("div", { class: "conflict", role: "alert" }, h("div", "title",
          h("strong", "", badge("warning", refusal)), !isForced && button("Go on anyway", accept))),
      ],
    }),
    submit: () => write("PUT", `${pathOf(target)}&${new URLSearchParams({ reason: line.value })}` +
      `${choice.value && `&for=${choice.value}`}${isForced ? "&force" : ""}`).catch((error) => {
      if (error.cause !== 409) throw error;
      refusal = error.message;
      throw new Error("Nothing was changed.");
    }),
  });
}

/** @param {Target} target @param {string} verb @param {() => Promise<void>} submit */
const endButton = (target, verb, submit, name = pathOf(target)) => mayChange(target) && button(verb, () => openDialog({
  title: `${verb} of ${titleOf(target)}?`,
  verb,
  draw: () => ({ content: note("It gets traffic again if its checks pass, and no other maintenance holds it out.") }),
  submit,
}), name);

/** @param {Mark} mark */
const endMarkButton = (mark) => endButton(mark, "End maintenance",
  () => write("DELETE", `${pathOf(mark)}&${new URLSearchParams({ name: mark.Service })}`));

/** Who, when and why. @param {Mark} mark @param {Content} subject @param {Content} [more] */
const drawMark = ({ Reason, By, Time, TTL }, subject, more) => h("div", "hold",
  h("div", "", badge("maintenance", subject), Reason && `: ${Reason}`,
    note("Set at ", time(Time), " by ", link("members", By),
      TTL ? `, ends in ${duration(TTL / 1e9)}` : ", without an end")),
  more);

/** @param {Target} target @param {Check | undefined} check that stands for its maintenance @param {boolean} isMarked */
function localHold(target, check, isMarked) {
  const isOwn = target.Node === cluster.Self;
  const local = isOwn ? localCheck(checkIdOf(target.ID)) : !isMarked && check;
  const path = target.ID ? `agent/service/maintenance/${encodeURIComponent(target.ID)}` : "agent/maintenance";
  return local && h("div", "hold",
    h("div", "", badge("maintenance", "Local maintenance"), `: ${local.Notes || local.Output}`,
      !isOwn && note(prose("End it on that member's page, or with `bruit maintenance -disable` there."))),
    isOwn && endButton(target, "End local maintenance", () => write("PUT", `${path}?enable=false`), path));
}

/** Whether a check only stands for a maintenance, which maintenanceOf() shows. @param {Check} check */
export const isMaintenanceCheck = ({ CheckID, ServiceID }) => CheckID === checkIdOf(ServiceID);

/**
 * What holds a node or an instance out of rotation, and its switch.
 * @param {{Node: string, ID?: string, Name?: string}} subject @param {Check[]} checks its own, and perhaps its node's
 * @param {Content} [beside] what stands before the switch
 */
export function maintenanceOf({ Node, ID = "", Name = "" }, checks, beside) {
  const target = { Node, ID, Service: Name, Tag: "" }, all = marks();
  const checkOf = (id = "") => checks.find(({ CheckID }) => CheckID === checkIdOf(id));
  const isOfNode = (/** @type {Mark} */ mark) => mark.Node.toLowerCase() === Node.toLowerCase();
  const own = all?.find((mark) => isOfNode(mark) && mark.ID === ID && mark.Service === Name);
  const tags = Object.entries(cluster.members.get(Node)?.Tags ?? {}).map((pair) => pair.join("="));
  const byTag = ID ? [] : all?.filter(({ Tag }) => tags.includes(Tag)) ?? [], ofNode = ID && checkOf();
  return [
    h("div", beside ? "hold" : "", h("div", "", beside),
      all && !own && mayChange(target) && button("Start maintenance", () => startMark(target), pathOf(target))),
    ofNode && h("div", "", badge("maintenance", "Its node is in maintenance"), ofNode.Notes && `: ${ofNode.Notes}`),
    ...byTag.map((mark) => drawMark(mark, `Maintenance of ${mark.Tag}`)),
    localHold(target, checkOf(ID), !!own || byTag.length > 0),
    own && drawMark(own, "Maintenance", endMarkButton(own)),
  ];
}

/** All marks, also those of tags and of members that are gone. @param {number} limit */
export function marksCard(limit) {
  const all = [...marks() ?? []].sort((a, b) => b.Time - a.Time);
  /** @type {(mark: Mark) => Content} */
  const subjectOf = ({ Node, ID, Service, Tag }) => (Tag ? ["All members with ", link("search", Tag)]
    : [ID && link("services", Service, ID), ID && " on ", link("members", Node)]);
  return all.length > 0 && card("Maintenance", all.length > limit && link("services", "", `All ${all.length} marks`),
    lagNote(), all.slice(0, limit).map((mark) => drawMark(mark, subjectOf(mark), endMarkButton(mark))));
}
