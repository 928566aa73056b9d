/* The views of a folder and of a key. */
import { createKey, deleteKey, editKey, keyPath } from "./edit.js";
import { h } from "./dom.js";
import { storeUse } from "./local.js";
import { encodeName, visible } from "./names.js";
import { address, answer, badge, button, folderOf, heading, keyTable, link, note, option, prose, sheet, toolbar }
  from "./parts.js";
import { mayRead, mayWrite, readablePrefixes, token } from "./rights.js";
import { keyTimeline } from "./timeline.js";
import { valueCard } from "./value.js";

/** Links to the folders above a key or folder. @param {string} name */
function trail(name) {
  const folders = [...name.matchAll(/[^/]*\/(?!$)/g)]
    .map(({ 0: part, index }) => [" › ", link("folder", name.slice(0, index) + part, visible(part))]);
  return [link("keys", "", "Keys"), ...folders.flat()];
}

/** @param {string} prefix */
function folderPage(prefix) {
  const page = encodeURIComponent(option("page"));
  const path = `bruit/folder?prefix=${encodeName(prefix)}&page=${page}`;
  return answer(path, ({ Entries, Next, Warning }) => [
    Warning && note(badge("warning", Warning)),
    keyTable(Entries, folderOf(prefix), Infinity) ||
      (!Warning && note(prose("There are no keys here. `bruit kv put KEY VALUE` writes one."))),
    (page || Next) && h("div", "title",
      page && link("folder", prefix, "First page"),
      note("The search finds any key by its start."),
      Next && h("a", { href: `${address("folder", prefix)}?page=${encodeURIComponent(Next)}` }, "Next page")),
  ]);
}

/** The agent lists nothing above a scope, so the scopes stand in for the folders there. @param {string} prefix */
const scopeTable = (prefix) =>
  keyTable(readablePrefixes("key").filter((Key) => Key.startsWith(prefix)).map((Key) => ({ Key, Folder: true }))) ||
  note("This token has no scope for keys here.");

/** @param {string} prefix */
export const folderView = (prefix) => [
  toolbar(
    heading(visible(prefix) || "Keys", prefix ? trail(prefix) : token.ReadsAll ? storeUse() : "This token's scopes."),
    mayWrite("key", prefix) && button("New key", () => createKey(prefix))),
  mayRead("key", prefix) ? h("div", "stack", sheet(folderPage(prefix)), Object.values(keyTimeline(prefix, true)))
    : sheet(scopeTable(prefix)),
];

/** @param {string} key */
export const keyView = (key) => [
  heading(visible(key), trail(key)),
  h("div", "stack", answer(keyPath(key), ({ Entries }) => [
    mayWrite("key", key)
      ? h("div", "buttons",
        button("Edit", () => editKey(key, Entries)), button("Delete", () => deleteKey(key, Entries)))
      : note("This token may only read this key."),
    Entries.length > 1 && note(badge("warning",
      "The writers of these values did not see each other. Readers get the first; the next write replaces all.")),
    Entries.map(valueCard),
  ]), mayRead("key", key) && Object.values(keyTimeline(key, false))),
];
