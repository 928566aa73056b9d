/*
 * Talks to the agent: follows its stream, and caches the answers that the current view needs.
 *
 * Nothing stays on a live page unless the agent keeps vouching for it. Each answer is read again after REFRESH_MS, a
 * failed read drops the answer before it, and a stream that is silent for SILENCE_MS ends the state "live".
 */
import { mayGet, token } from "./rights.js";

const RETRY_MS = 1000;
const REFRESH_MS = 5000; /* no event tells that the agent has begun to refuse a read */
const POLL_MS = 2000; /* the stream tells of everything, so a token with scopes does not get it */
const SILENCE_MS = 8000; /* the agent writes to a stream every 2 s, and holds a read back for up to 3 s */
const WRITE_SILENCE_MS = 15000;
const NO_ANSWER = "The agent does not answer.";

export const agent = {
  /** @type {"connecting" | "live" | "offline" | "locked"} */
  state: "connecting",
  problem: "",
  /** When the page last knew that it was current, by the browser's clock. */
  currentAt: 0,
  onChange() {},
  /** Draws the page at once. */
  draw() {},
  /** The page holds what an earlier token has read. Nothing may follow this call. */
  onTokenLost() {},
};

/** @typedef {{data?: any, error?: string, status?: number, receivedAt?: number}} Answer */
/** @type {Map<string, Answer & {isStale: boolean, isBusy?: boolean, isUsed?: boolean}>} */
const cache = new Map();
let rightsInUse = ""; /* with which the page has read what it holds; empty before the first read */

/** What the token may read. A write token that becomes a read token has lost none of it. */
const readRights = () => JSON.stringify(token.ReadsAll || token.Scopes.map(({ Kind, Name }) => [Kind, Name]));

/**
 * Yields the text of an answer as it arrives. Throws a sentence for the user, with the status as its cause if the
 * request was refused. The token travels in a header, so that no URL, history or log has it.
 * @param {string} path @param {RequestInit} [options]
 */
async function* receive(path, options) {
  const secret = sessionStorage.getItem("token"), request = new AbortController();
  /** @type {<T>(step: Promise<T>) => Promise<T>} */
  const inTime = (step) => {
    const timer = setTimeout(() => request.abort(), options ? WRITE_SILENCE_MS : SILENCE_MS);
    return step.catch(() => Promise.reject(new Error(NO_ANSWER))).finally(() => clearTimeout(timer));
  };
  try {
    const response = await inTime(fetch(new URL(`../v1/${path}`, import.meta.url), {
      ...options,
      headers: secret ? { Authorization: `Bearer ${secret}` } : {},
      cache: "no-store",
      signal: request.signal,
    }));
    const { ok, status } = response, type = response.headers.get("Content-Type") ?? "";
    const isReadiness = path === "bruit/ready" && type.includes("json"); /* its 503 is an answer too */
    if (!ok && !isReadiness) {
      const reason = type.startsWith("text/plain") && (await inTime(response.text())).trim();
      if (reason) throw new Error(reason, { cause: status });
      throw new Error(`A proxy answers in place of the agent, with status ${status}.`, { cause: status < 500 && status });
    }
    const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
    for (let chunk; reader && !(chunk = await inTime(reader.read())).done;) yield chunk.value;
  } finally {
    request.abort();
  }
}

/** @param {string} path @param {RequestInit} [options] */
async function fetchText(path, options) {
  let text = "";
  for await (const chunk of receive(path, options)) text += chunk;
  return text;
}

/** Versions and flags have 64 bits, which a number would round, so they become strings. The pattern cannot match within
 * a string, whose quotes are escaped. @param {string} path */
export async function fetchJson(path) {
  const json = await fetchText(path);
  try {
    return JSON.parse(path.startsWith("bruit/key") ? json.replace(/("(?:Version|Flags)": ?)(\d+)/g, '$1"$2"') : json);
  } catch {
    throw new Error("The answer is cut short, or not the agent's.");
  }
}

/** Throws a sentence for the user. @param {"PUT" | "DELETE"} method @param {string} path @param {BodyInit} [body] */
export async function write(method, path, body) {
  await fetchText(path, { method, body }).catch((error) => {
    throw error.cause ? error : new Error("The agent did not answer. The change may or may not have been made.");
  }).finally(() => outdate(""));
}

/** Returns the latest answer at once, and fetches a newer one if that is due.
 * @param {string} path @param {number} spacingMs the least time between two requests @returns {Answer} */
export function cached(path, spacingMs = 500) {
  if (!mayGet(path)) return { error: "The scopes of this token do not cover this.", status: 403 };
  const entry = cache.get(path) ?? { isStale: true };
  cache.set(path, entry);
  entry.isUsed = true;
  if (!entry.isStale || entry.isBusy || agent.state !== "live") return entry;
  Object.assign(entry, { isStale: false, isBusy: true });
  fetchJson(path).then(
    (data) => Object.assign(entry, { data, error: undefined, status: 200, receivedAt: Date.now() }),
    ({ message, cause }) => agent.state === "live" && /* an offline page keeps its last state, and says so */
      Object.assign(entry, { data: undefined, error: message, status: cause }),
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

/** EventSource can neither send a header nor tell why it failed.
 * @param {AsyncIterable<string>} stream @param {string} rest what has come already @param {Listener} onEvent */
async function readEvents(stream, rest, onEvent) {
  let type = "";
  const take = (chunk = "") => {
    const lines = (rest + chunk).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) {
      if (line.startsWith("event:")) type = line.slice(6).trim();
      if (line.startsWith("data:")) onEvent(type, JSON.parse(line.slice(5)));
    }
    agent.currentAt = Date.now();
    agent.onChange();
  };
  take();
  for await (const chunk of stream) take(chunk);
  throw new Error(NO_ANSWER);
}

/**
 * Throws when the connection ends. The stream speaks before `onOpen` reads the state, so no change is lost, and a proxy
 * that holds the stream back never makes the page live.
 * @param {() => Promise<void>} onOpen @param {Listener} onEvent
 */
async function stayCurrent(onOpen, onEvent) {
  for (; ; await pause(POLL_MS)) {
    Object.assign(token, await fetchJson("bruit/token"));
    if (rightsInUse && rightsInUse !== readRights()) throw new Error("The token has other scopes.", { cause: 403 });
    const stream = token.ReadsAll ? receive("bruit/stream") : undefined;
    try {
      const first = await stream?.next();
      await onOpen();
      rightsInUse = readRights();
      if (agent.state !== "live") cache.clear(); /* these answers are from before the gap */
      Object.assign(agent, { state: "live", problem: "", currentAt: Date.now() });
      outdate("");
      if (stream) await readEvents(stream, first?.value ?? "", onEvent);
    } finally {
      await stream?.return();
    }
  }
}

/** Follows the agent until it asks for a token. @param {() => Promise<void>} onOpen @param {Listener} onEvent */
export async function follow(onOpen, onEvent) {
  for (agent.state = "connecting"; ; await pause(RETRY_MS)) {
    const error = await stayCurrent(onOpen, onEvent).catch((reason) => reason);
    const isRefused = [401, 403].includes(error.cause);
    if (isRefused && rightsInUse) return agent.onTokenLost();
    agent.state = isRefused ? "locked" : "offline";
    agent.problem = error.message;
    agent.onChange();
    if (agent.state === "locked") return;
  }
}

/** A write token that becomes a read token keeps its stream. Any other change ends it, and stayCurrent() sees that. */
async function refreshWriteRights() {
  const fresh = agent.state === "live" && token.ReadsAll && await fetchJson("bruit/token").catch(() => undefined);
  if (fresh?.ReadsAll) Object.assign(token, fresh);
  agent.onChange();
}

setInterval(() => {
  outdate("");
  refreshWriteRights();
}, REFRESH_MS);

/* Readiness and rates have no event, and cost the agent little. */
setInterval(() => ["bruit/ready", "bruit/topics"].forEach(outdate), 1000);
