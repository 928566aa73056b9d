/* Keeps the trace records that explain beliefs, and answers "why does n7 think that n3 is dead?" with them. */
import { seconds } from "./engine.js";

/**
 * `member` wrote a record of src/base/trace.def `about` another one, on the word of `source`.
 * @typedef {{time: number, kind: string, member: number, about: number, source: number, number: number}} Clue
 */

const CLUES_KEPT = 100_000;
const HEADLINES_KEPT = 30;
const OWN_CLUES_SHOWN = 7;
/** What a member found out by itself, as opposed to hearsay. */
const FIRST_HAND = new Set(["ping_timeout", "probe_failed", "suspicion_expired", "refuting", "heart_silent",
  "examining"]);
/** By bit of enum bruit_evidence. @type {Record<number, string>} */
const SIGNS = { 1: "has closed the idle connection", 2: "refuses a new connection", 4: "has no process at the port" };
/** For each kind of hearsay, the records with which it began at its source. @type {Record<string, string[]>} */
const ORIGINS = {
  suspected: ["ping_timeout", "probe_failed", "suspected"],
  declared: ["suspicion_expired", "examining", "evidence"],
  cleared: ["refuting"],
};

export class Evidence {
  /** @type {Clue[]} */
  clues = [];
  /** The latest first-hand clues, newest first. @type {Clue[]} */
  headlines = [];
  /** Clues before this time were dropped. */
  keptSince = 0;

  /** @param {Clue} clue */
  add(clue) {
    if (repeatsOwnVerdict(clue, this.clues.at(-1))) return;
    if (this.clues.length === 2 * CLUES_KEPT) {
      this.clues.splice(0, CLUES_KEPT);
      this.keptSince = this.clues[0].time;
    }
    this.clues.push(clue);
    if (FIRST_HAND.has(clue.kind) && this.headlines.unshift(clue) > HEADLINES_KEPT) this.headlines.pop();
  }

  /**
   * The observer's latest records about the subject, and the origin of each hearsay, in order.
   * @param {number} observer @param {number} subject
   */
  explain(observer, subject) {
    const all = this.clues.filter((clue) => clue.about === subject);
    const own = all.filter((clue) => clue.member === observer).slice(-OWN_CLUES_SHOWN);
    const chosen = new Set(own);
    for (const hearsay of own) {
      const witness = hearsay.kind === "cleared" ? subject : hearsay.source;
      for (const kind of ORIGINS[hearsay.kind] ?? []) {
        const origin = all.filter((clue) => clue.member === witness && clue.kind === kind && clue.time <= hearsay.time);
        if (origin.length > 0) chosen.add(origin[origin.length - 1]);
      }
    }
    return all.filter((clue) => chosen.has(clue));
  }
}

/** An engine handles its own verdict like hearsay, and records it again. @param {Clue} clue @param {Clue} [last] */
function repeatsOwnVerdict(clue, last) {
  if (last?.time !== clue.time || last.member !== clue.member || last.about !== clue.about) return false;
  return FIRST_HAND.has(last.kind) && !FIRST_HAND.has(clue.kind) && clue.source === clue.member;
}

/** @param {Clue} clue */
export function describeClue(clue) {
  const [member, about, source] = [clue.member, clue.about, clue.source].map((n) => (n < 0 ? "a stranger" : `n${n}`));
  const others = `${clue.number} other${clue.number === 1 ? "" : "s"}`;
  if (source === member && (clue.kind === "suspected" || clue.kind === "confirmed")) {
    return `${member} exchanges its member list with another member, and takes over a suspicion of ${about}.`;
  }
  if (source === member && clue.kind === "declared") return `${member} has enough evidence. It declares ${about} dead.`;
  switch (clue.kind) {
    case "examining":
      return `${member} misses ${about}, and probes it with pings and new connections.`;
    case "evidence":
      return `${member} finds that the kernel of ${about} ${SIGNS[clue.number]}.`;
    case "examined":
      return `${member} could not confirm that ${about} has failed.`;
    case "ping_timeout":
      return `${member} has pinged ${about} and got no ack in time.`;
    case "probe_failed":
      return `${member} asked ${others} to ping ${about}, in vain. It suspects ${about}.`;
    case "suspected":
      return `${member} hears that ${source} suspects ${about}, and starts a timer.`;
    case "confirmed":
      return `${member} hears that ${source} suspects ${about} too, and shortens its timer.`;
    case "refuting":
      return `${member} hears that it is accused. It refutes: "I am alive, incarnation ${clue.number}".`;
    case "cleared":
      return `${member} hears the refutation of ${about} (incarnation ${clue.number}) and drops the suspicion.`;
    case "suspicion_expired":
      return `The timer of ${member} ends without a refutation. It declares ${about} dead.`;
    case "heart_silent":
      return `${member} has seen no new heartbeat of ${about} for ${seconds(clue.number)}. It declares ${about} dead.`;
    case "revived":
      return `${member} gets a newer heartbeat of ${about}, and believes it alive again.`;
    default:
      return `${member} hears that ${source === about ? `${about} has left` : `${source} has declared ${about} dead`}.`;
  }
}
