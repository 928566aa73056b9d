/* What the tab's token may do. The agent decides; the page only keeps refusals out of its log. */

/** @typedef {"key" | "topic" | "service" | "metrics"} Kind */
/** @typedef {{Kind: Kind, Name: string, Writes: boolean}} Scope */

export const token = { ReadsAll: false, WritesAll: false, Scopes: /** @type {Scope[]} */ ([]) };

/** @param {Kind} kind @param {string} name */
const scopesOver = (kind, name) => token.Scopes.filter(({ Kind, Name }) =>
  Kind === kind && (kind === "service" && /[^*]$/.test(Name) ? name === Name : name.startsWith(Name.replace("*", ""))));

/** @param {Kind} kind @param {string} name */
export const mayRead = (kind, name) => token.ReadsAll || scopesOver(kind, name).length > 0;

/** @param {Kind} kind @param {string} name */
export const mayWrite = (kind, name) => token.WritesAll || scopesOver(kind, name).some((scope) => scope.Writes);

/** The token's scopes, without those that lie within another one. @param {Kind} kind */
export function readablePrefixes(kind) {
  const names = token.ReadsAll ? [""] : token.Scopes.filter(({ Kind }) => Kind === kind).map(({ Name }) => Name).sort();
  return names.filter((name, i) => !names.slice(0, i).some((earlier) => name.startsWith(earlier)));
}

/** @param {string} path below /v1/ */
export function mayGet(path) {
  const params = new URLSearchParams(path.split("?")[1]), name = params.get("key") ?? params.get("prefix") ?? "";
  if (/^bruit\/(key|folder)/.test(path)) return mayRead("key", name);
  if (path.startsWith("bruit/topics")) return mayRead("topic", name);
  if (/^(health|bruit\/(external|instances|local|maintenance))/.test(path))
    return readablePrefixes("service").length > 0;
  return token.ReadsAll || path === "bruit/releases" || path === "bruit/ready";
}
