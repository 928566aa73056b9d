/* The panels beside the picture: beliefs side by side, the evidence for one of them, and the latest events. */
import { showCounters } from "./counters.js";
import { byId, count, element, find, setChildren, setText } from "./dom.js";
import { Belief, BELIEF_NAMES, Pace, seconds } from "./engine.js";
import { describeClue } from "./evidence.js";

/**
 * @typedef {import("./cluster.js").Cluster} Cluster
 * @typedef {{observer: number, subject: number}} Focus
 */

const TABLE_SIZE = 12;
const SIGNS = ["·", "?", "×", "–", "", ""];

/** @param {Cluster} cluster @param {Focus} focus @param {boolean} [hidesCounters] */
export function showInspector(cluster, focus, hidesCounters) {
  const names = Array.from({ length: cluster.size }, (_, member) => `n${member}`);
  for (const [role, member] of Object.entries(focus)) {
    setChildren(role, names, (name) => element("option", {}, name));
    const select = find(role, HTMLSelectElement);
    if (select.selectedIndex !== member) select.selectedIndex = member;
  }
  const members = membersOfInterest(cluster, focus);
  showBeliefs(cluster, focus, members);
  byId("counters-card").hidden = hidesCounters || cluster.pace !== Pace.CALLS;
  if (!byId("counters-card").hidden) showCounters(cluster, members, focus);
  showCopies(cluster, members);
  showSpread(cluster);
  showEvidence(cluster, focus);
  setChildren("headlines", cluster.seen.evidence.headlines, renderClue);
  setChildren("findings", cluster.seen.findings, (text) => element("li", {}, text));
}

/** The two in focus, those that changed last, then the first. @param {Cluster} cluster @param {Focus} focus */
function membersOfInterest(cluster, { observer, subject }) {
  const all = Array.from({ length: cluster.size }, (_, member) => member);
  const { changed } = cluster.seen;
  const recent = all.filter((member) => changed[member] > 0).sort((a, b) => changed[b] - changed[a]);
  const chosen = new Set([observer, subject, ...recent.slice(0, TABLE_SIZE / 2), ...all.slice(0, TABLE_SIZE)]);
  return [...chosen].slice(0, TABLE_SIZE).sort((a, b) => a - b);
}

/** @param {Cluster} cluster @param {Focus} focus @param {number[]} members */
function showBeliefs(cluster, focus, members) {
  setText("beliefs-part", members.length < cluster.size ? `${members.length} of ${count(cluster.size)} members` : "");
  setChildren("beliefs-head", ["", ...members], (member) => element("th", { scope: "col" }, `${member}`));
  const rows = members.map((observer) => ({
    observer,
    cells: members.map((subject) => [subject, cluster.belief(observer, subject)]),
    chosen: observer === focus.observer ? focus.subject : -1,
  }));
  setChildren("beliefs", rows, ({ observer, cells, chosen }) =>
    element("tr", {}, element("th", { scope: "row" }, `n${observer}`), ...cells.map(([subject, belief]) => {
      const name = BELIEF_NAMES[belief] ?? "none";
      const title = belief === Belief.NONE ? `n${observer} is down` : `To n${observer}, n${subject} is ${name}`;
      return element("td", {
        class: subject === chosen ? `${name} chosen` : name,
        title,
        "aria-label": title,
        "data-pair": `${observer} ${subject}`,
      }, SIGNS[belief]);
    })));
}

/** The rounds from the start of the rumour until all know it. @param {Cluster} cluster */
function showSpread({ seen: { rumour, rounds }, round, fanout, pace, engine }) {
  byId("spread-card").hidden = rumour.since < 0 || engine.publisher() >= 0; // a tree needs no rounds
  if (byId("spread-card").hidden) return;
  const bound = `With a fan-out of ${fanout}, gossip grows by at most ×\u00a0${fanout + 1} a round.`;
  setText("spread-note", {
    [Pace.PURE]: bound,
    [Pace.PROBES]: fanout > 0 ? `${bound} Pings and acks carry news too, and can add to that.`
      : "Here members gossip only in their pings and acks. News can make several such hops in one round.",
    [Pace.EAGER]: `${bound} But here members pass fresh news on at once, and do not wait for the next round.`,
    [Pace.CALLS]: "With heartbeats, answers carry news too. And a member may need a second message to fetch it.",
  }[pace]);
  const first = Math.floor(rumour.since / round);
  /** @type {string[][]} */
  const rows = [];
  let before = 1;
  for (const { heard, up, messages } of rounds.slice(first, first + TABLE_SIZE + 1)) {
    rows.push([count(first + rows.length + 1), count(messages), count(heard), `× ${(heard / before).toFixed(1)}`]);
    if (heard >= up) break;
    before = Math.max(heard, 1);
  }
  setChildren("spread", rows.slice(0, TABLE_SIZE), renderRow);
  setText("spread-cut", rows.length <= TABLE_SIZE ? ""
    : `These are only the first ${TABLE_SIZE} rounds. The chart below the picture has the later ones.`);
}

/** @param {string[]} row */
function renderRow(row) {
  return element("tr", {}, ...row.map((text) => element("td", { title: text }, text)));
}

/** @param {Cluster} cluster @param {number[]} members */
function showCopies(cluster, members) {
  const copies = members.map((member) => ({ member, ...cluster.values(member) }));
  const key = copies.find((copy) => copy.key !== "")?.key;
  byId("copies-card").hidden = key === undefined;
  if (key === undefined) return;
  setText("copies-key", key);
  const rows = copies.map(({ member, values, key: ownKey }) => {
    const text = values.length > 2 ? `${values.length} siblings` : values.join(" + ");
    return [`n${member}`, ownKey === key ? text : "", `{${cluster.versionVector(member)}}`];
  });
  setChildren("copies", rows, renderRow);
}

/** @param {Cluster} cluster @param {Focus} focus */
function showEvidence(cluster, focus) {
  const { observer, subject } = focus;
  const clues = cluster.seen.isUp[observer] ? cluster.seen.evidence.explain(observer, subject) : [];
  setText("belief", BELIEF_NAMES[cluster.belief(observer, subject)] ?? "…");
  setChildren("evidence", clues, renderClue);
  setText("conclusion", conclude(cluster, focus, clues.at(-1)?.kind));
  setText("truth", describeMember(cluster, subject));
}

/** What the records leave unsaid. @param {Cluster} cluster @param {Focus} focus @param {string} [lastKind] */
function conclude(cluster, { observer, subject }, lastKind) {
  const belief = cluster.belief(observer, subject);
  const phi = cluster.engine.phi(observer, subject);
  const { keptSince } = cluster.seen.evidence;
  if (belief === Belief.NONE) return `n${observer} is down and believes nothing.`;
  if (observer === subject) return "A member knows its own state.";
  if (belief === Belief.UNKNOWN) return `n${observer} ${lastKind ? "has forgotten" : "does not know"} n${subject}.`;
  if (belief !== Belief.ALIVE) {
    return keptSince > 0 ? `For evidence before ${seconds(keptSince)}, move the time slider back.` : "";
  }
  if (phi >= 0) {
    return `n${observer} checks φ once a round, and last found it low. Now it is ${phi.toFixed(1)}. It would pass ` +
      `the threshold after ${seconds(cluster.engine.silenceLimit(observer, subject))} without a higher counter.`;
  }
  if (lastKind === undefined) return `n${observer} has seen and heard nothing against n${subject}.`;
  if (lastKind === "ping_timeout") return "One missing ack proves nothing. An indirect probe must fail too.";
  return lastKind === "cleared" ? "" : `Since then, n${observer} has learned that n${subject} is back.`;
}

/** @param {Cluster} cluster @param {number} member */
export function describeMember(cluster, member, hasOpinions = true) {
  const opinions = [...(hasOpinions ? cluster.opinions(member) : [])]
    .flatMap((holders, belief) => (holders > 0 ? [`${BELIEF_NAMES[belief]} to ${count(holders)}`] : []));
  const truth = `In truth, n${member} is ${cluster.condition(member)}`;
  const cut = cluster.engine.side(member) !== 0 ? " and partitioned" : "";
  return `${truth}${cut}.${opinions.length > 0 ? ` It is ${opinions.join(", ")} of the others.` : ""}`;
}

/** @param {import("./evidence.js").Clue} clue */
function renderClue(clue) {
  return element("li", {}, element("span", {}, seconds(clue.time)), describeClue(clue));
}
