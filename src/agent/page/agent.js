/* Talks to the agent: follows its stream, and caches the answers that the current view needs. */
import { mayGet, token } from "./rights.js";

const RETRY_MS = 1000;
const REFRESH_MS = 5000;
const WITHOUT_EVENT = ["distances", "doctor", "releases", "store", "certificates", "key/"]; /* the last for its TTL */
const POLL_MS = 2000; /* the stream tells of everything, so a token with scopes does not get it */
const PATIENCE_MS = 15000;

export const agent = {
  /** @type {"connecting" | "live" | "offline" | "locked"} */
  state: "connecting",
  problem: "",
  onChange() {},
  /** The page holds what an earlier token has read. Nothing may follow this call. */
  onTokenLost() {},
};

/** @typedef {{data?: any, error?: string, status?: number, receivedAt?: number}} Answer */
/** @type {Map<string, Answer & {isStale: boolean, isBusy?: boolean, isUsed?: boolean}>} */
const cache = new Map();
let connection = new AbortController();
let rightsInUse = ""; /* with which the page has read what it holds; empty before the first read */

/** What the token may read. A write token that becomes a read token has lost none of it. */
const readRights = () => JSON.stringify(token.ReadsAll || token.Scopes.map(({ Kind, Name }) => [Kind, Name]));

/** The token travels in a header, so that no URL, history or log has it.
 * @param {string} path @param {RequestInit} [options] */
async function request(path, options) {
  const secret = sessionStorage.getItem("token");
  const current = connection;
  const timer = setTimeout(() => current.abort(), PATIENCE_MS);
  const response = await fetch(new URL(`../v1/${path}`, import.meta.url), {
    ...options,
    headers: secret ? { Authorization: `Bearer ${secret}` } : {},
    cache: "no-store",
    signal: current.signal,
  }).finally(() => clearTimeout(timer));
  if (!response.ok) throw new Error(await response.text(), { cause: response.status });
  return response;
}

/** Versions and flags have 64 bits, which a number would round, so they become strings. The pattern cannot match within
 * a string, whose quotes are escaped. @param {string} path */
export async function fetchJson(path) {
  const json = await (await request(path)).text();
  return JSON.parse(path.startsWith("bruit/key") ? json.replace(/("(?:Version|Flags)": ?)(\d+)/g, '$1"$2"') : json);
}

/** Throws a sentence for the user. @param {"PUT" | "DELETE"} method @param {string} path @param {BodyInit} [body] */
export async function write(method, path, body) {
  await request(path, { method, body }).catch((error) => {
    throw error.cause ? error : new Error("The agent did not answer. The change may or may not have been made.");
  }).finally(() => outdate(""));
}

/** Returns the latest answer at once, and fetches a newer one if that is due.
 * @param {string} path @param {number} spacingMs the least time between two requests @returns {Answer} */
export function cached(path, spacingMs = 500) {
  if (!mayGet(path)) return { error: "The scopes of this token do not cover this." };
  const entry = cache.get(path) ?? { isStale: true };
  cache.set(path, entry);
  entry.isUsed = true;
  if (!entry.isStale || entry.isBusy || agent.state !== "live") return entry;
  Object.assign(entry, { isStale: false, isBusy: true });
  fetchJson(path).then(
    (data) => Object.assign(entry, { data, error: undefined, status: 200, receivedAt: Date.now() }),
    (error) => error.cause && Object.assign(entry, { data: undefined, error: error.message, status: error.cause }),
  ).then(async () => {
    agent.onChange();
    await pause(spacingMs);
    entry.isBusy = false;
    if (entry.isStale) agent.onChange();
  });
  return entry;
}

/** Marks the answers whose path starts with `prefix` as outdated. @param {string} prefix */
export function outdate(prefix) {
  for (const [path, entry] of cache) entry.isStale ||= path.startsWith(prefix);
  agent.onChange();
}

/** Forgets the answers that no view has read since the last call. */
export function sweepCache() {
  for (const [path, entry] of cache) {
    if (!entry.isUsed) cache.delete(path);
    entry.isUsed = false;
  }
}

/** @param {number} ms */
const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/** @typedef {(type: string, data: any) => void} Listener */

/** EventSource can neither send a header nor tell why it failed. @param {Response} stream @param {Listener} onEvent */
async function readEvents(stream, onEvent) {
  const reader = stream.body?.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "", type = "";
  for (let chunk; (chunk = await reader?.read()) && !chunk.done; agent.onChange()) {
    const lines = (rest + chunk.value).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) {
      if (line.startsWith("event:")) type = line.slice(6).trim();
      if (line.startsWith("data:")) onEvent(type, JSON.parse(line.slice(5)));
    }
  }
}

/**
 * Lasts as long as the connection. The stream opens before `onOpen` reads the state, so no change is lost.
 * @param {() => Promise<void>} onOpen @param {Listener} onEvent
 */
async function stayCurrent(onOpen, onEvent) {
  for (; ; await pause(POLL_MS)) {
    Object.assign(token, await fetchJson("bruit/token"));
    if (rightsInUse && rightsInUse !== readRights()) throw new Error("The token has other scopes.", { cause: 403 });
    const stream = token.ReadsAll && await request("bruit/stream");
    await onOpen();
    rightsInUse = readRights();
    Object.assign(agent, { state: "live", problem: "" });
    outdate("");
    if (stream) return readEvents(stream, onEvent);
  }
}

/** Follows the agent until it asks for a token. @param {() => Promise<void>} onOpen @param {Listener} onEvent */
export async function follow(onOpen, onEvent) {
  for (agent.state = "connecting"; ; await pause(RETRY_MS)) {
    connection = new AbortController();
    const error = await stayCurrent(onOpen, onEvent).catch((reason) => reason);
    connection.abort();
    const isRefused = [401, 403].includes(error?.cause);
    if (isRefused && rightsInUse) return agent.onTokenLost();
    agent.state = isRefused ? "locked" : "offline";
    agent.problem = error?.cause ? error.message : "The agent does not answer. This is its last state. Retrying…";
    agent.onChange();
    if (agent.state === "locked") return;
  }
}

setInterval(() => {
  for (const entry of cache.values()) entry.isStale ||= !entry.data;
  for (const route of WITHOUT_EVENT) outdate(`bruit/${route}`);
}, REFRESH_MS);

/* Rates have no event. */
setInterval(() => location.hash.startsWith("#/topics") && outdate("bruit/topics"), 1000);
