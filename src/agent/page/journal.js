/* Copies of the newest part of the agent's journal: one for each question that the current view asks. */
import { agent, fetchJson } from "./agent.js";
import { encodeName } from "./names.js";

/**
 * @typedef {{ID?: number, Replaces?: number, Time: number, Earliest?: number, Count?: number, Kind: string,
 *            Action: string, Text: string, Member?: string, Service?: string, Instance?: string, Key?: string,
 *            Health?: string, Was?: string, Instances?: {Service: string, Instance: string}[],
 *            InstanceCount?: number, By?: string, Written?: number, Prefix?: boolean}} Entry
 */

const PAGE_SIZE = 500;
const POLL_MS = 2000;
const SPACING_MS = 300; /* the least time between two reads of what is new */

/** @type {Map<string, Journal>} */
const journals = new Map();

export class Journal {
  /** The oldest first. @type {Entry[]} */
  entries = [];
  /** From and until when `entries` lack nothing. Both are 0 before the first answer. */
  from = 0;
  now = 0;
  /** From when the agent has lost nothing. It has entries before `from` if `hasOlder`. */
  complete = 0;
  hasOlder = false;
  disk = "";
  diskError = "";
  error = "";
  last = 0;
  isStale = true;
  isBusy = false;
  isUsed = true;

  /** @param {string} path @param {number} sizeMax */
  constructor(path, sizeMax) {
    this.path = path;
    this.sizeMax = sizeMax;
  }

  /** @param {string} cursor */
  async read(cursor) {
    const answer = await fetchJson(this.path + cursor);
    this.complete = Math.max(0, ...Object.values(answer.Complete));
    this.disk = answer.Disk;
    this.diskError = answer.DiskError ?? "";
    return answer;
  }

  /** A page that has fallen behind begins anew, because it may never catch up with a flood. */
  async readNewer() {
    this.isStale = false;
    let answer = this.now ? await this.read(`&after=${this.last || 1}`) : undefined;
    if (!answer || answer.More) {
      answer = await this.read("");
      this.entries = [];
      this.hasOlder = answer.More;
    }
    const replaced = new Set(answer.Entries.map((/** @type {Entry} */ entry) => entry.Replaces));
    const kept = this.entries.filter((entry) => !replaced.has(entry.Replaces ?? entry.ID));
    this.entries = [...kept, ...answer.Entries].slice(-this.sizeMax);
    this.hasOlder ||= kept.length + answer.Entries.length > this.sizeMax;
    this.last = answer.Last;
    this.now = answer.Now;
  }

  async readOlder() {
    const { Entries, More } = await this.read(`&before=${this.entries[0].ID}`);
    this.entries = [...Entries, ...this.entries];
    this.hasOlder = More;
  }

  /** Whether entries after `since` are still to come. @param {number} since */
  lacks(since) {
    return this.hasOlder && this.entries[0]?.Time > since && this.entries.length + PAGE_SIZE <= this.sizeMax;
  }

  /** Fetches older entries, if the copy lacks some after `since`. @param {number} since */
  reach(since) {
    if (!this.error && this.lacks(since)) this.run(() => this.readOlder(), 0);
  }

  /** One read at a time. @param {() => Promise<void>} read @param {number} pauseMs */
  async run(read, pauseMs) {
    if (this.isBusy || agent.state !== "live") return;
    this.isBusy = true;
    this.error = await read().then(() => "", (error) => (agent.state === "live" ? error.message : ""));
    this.from = Math.max(this.complete, this.hasOlder ? this.entries[0]?.Time ?? this.now : 0);
    agent.onChange();
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
    this.isBusy = false;
    if (this.isStale || this.hasOlder) agent.onChange();
  }
}

/**
 * Returns what the page has at once, and fetches newer entries if that is due.
 * @param {{kinds: string[], name?: string, isPrefix?: boolean, until?: number, sizeMax?: number}} question
 */
export function journal({ kinds, name = "", isPrefix, until, sizeMax = 20 * PAGE_SIZE }) {
  const path = `bruit/history?limit=${PAGE_SIZE}&name=${encodeName(name)}${isPrefix || !name ? "" : "&exact"}` +
    kinds.map((kind) => `&kind=${kind}`).join("") + (until ? `&until=${until}` : "");
  const copy = journals.get(path) ?? new Journal(path, sizeMax);
  journals.set(path, copy);
  copy.isUsed = true;
  if (copy.isStale) copy.run(() => copy.readNewer(), SPACING_MS);
  return copy;
}

export function outdateJournals() {
  for (const copy of journals.values()) copy.isStale = true;
  agent.onChange();
}

/** Forgets the copies that no view has read since the last call. */
export function sweepJournals() {
  for (const [path, copy] of journals) {
    if (!copy.isUsed) journals.delete(path);
    copy.isUsed = false;
  }
}

setInterval(outdateJournals, POLL_MS);
