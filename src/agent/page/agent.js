/* Talks to the agent: follows its stream, and caches the answers that the current view needs. */

const RETRY_MS = 1000;
const REFRESH_MS = 5000; /* distances and findings change without an event */
const PATIENCE_MS = 15000;

export const agent = {
  /** @type {"connecting" | "live" | "offline" | "locked"} */
  state: "connecting",
  problem: "",
  onChange() {},
};

/** @type {Map<string, {data?: any, error?: string, isStale: boolean, isBusy?: boolean, isUsed?: boolean}>} */
const cache = new Map();
let connection = new AbortController();

/** The token travels in a header, so that no URL, history or log has it. @param {string} path */
async function request(path) {
  const token = sessionStorage.getItem("token");
  const current = connection;
  const timer = setTimeout(() => current.abort(), PATIENCE_MS);
  const response = await fetch(new URL(`../v1/${path}`, import.meta.url), {
    headers: token ? { Authorization: `Bearer ${token}` } : {},
    cache: "no-store",
    signal: current.signal,
  }).finally(() => clearTimeout(timer));
  if (!response.ok) throw new Error(await response.text(), { cause: response.status });
  return response;
}

/** @param {string} path */
export const fetchJson = async (path) => (await request(path)).json();

/** Returns the latest answer at once, and fetches a newer one if that is due.
 * @param {string} path @param {number} spacingMs the least time between two requests */
export function cached(path, spacingMs = 500) {
  const entry = cache.get(path) ?? { isStale: true };
  cache.set(path, entry);
  entry.isUsed = true;
  if (!entry.isStale || entry.isBusy || agent.state !== "live") return entry;
  Object.assign(entry, { isStale: false, isBusy: true });
  fetchJson(path).then(
    (data) => Object.assign(entry, { data, error: undefined }),
    (error) => error.cause && Object.assign(entry, { data: undefined, error: error.message }),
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
 * Follows the agent until it asks for a token. The stream opens before `onOpen` reads the state, so no change is lost.
 * @param {() => Promise<void>} onOpen @param {Listener} onEvent
 */
export async function follow(onOpen, onEvent) {
  for (agent.state = "connecting"; ; await pause(RETRY_MS)) {
    connection = new AbortController();
    const error = await request("bruit/stream").then(async (stream) => {
      await onOpen();
      Object.assign(agent, { state: "live", problem: "" });
      outdate("");
      await readEvents(stream, onEvent);
    }).catch((reason) => reason);
    connection.abort();
    agent.state = [401, 403].includes(error?.cause) ? "locked" : "offline";
    agent.problem = error?.cause ? error.message : "The agent does not answer. This is its last state. Retrying…";
    agent.onChange();
    if (agent.state === "locked") return;
  }
}

setInterval(() => {
  for (const entry of cache.values()) entry.isStale ||= !entry.data;
  outdate("bruit/distances");
  outdate("bruit/doctor");
}, REFRESH_MS);

/* Rates have no event. */
setInterval(() => location.hash.startsWith("#/topics") && outdate("bruit/topics"), 1000);
