/*
 * The form through which every write goes. Only a button opens it: another site can choose the page's address.
 * Its fields stand in index.html, so drawing never touches what the user has typed.
 */
import { agent } from "./agent.js";
import { element, h, show } from "./dom.js";

/**
 * @typedef {object} Task
 * @property {string} title
 * @property {string} verb for the button that writes
 * @property {{label: string, value: string}} [line] a field of one line
 * @property {{label: string, value: string, options: Record<string, string>}} [choice] one of a few values
 * @property {{label: string, value: string}} [text] a field of many lines
 * @property {() => {content: import("./dom.js").Content, isBlocked?: boolean}} draw
 * @property {() => Promise<unknown>} submit if it throws, the form stays open with the error
 */

const dialog = /** @type {HTMLDialogElement} */ (element("dialog"));
export const line = /** @type {HTMLInputElement} */ (element("#line"));
export const choice = /** @type {HTMLSelectElement} */ (element("#choice"));
export const text = /** @type {HTMLTextAreaElement} */ (element("#text"));
const FIELDS = /** @type {const} */ ([["line", line], ["choice", choice], ["text", text]]);

/** @type {Task | undefined} */
let task;
let isBusy = false, failure = "";

/** @param {Task} next */
export function openDialog(next) {
  task = next;
  failure = "";
  show(choice, Object.entries(next.choice?.options ?? {}).map(([value, label]) => h("option", { value }, label)));
  for (const [name, field] of FIELDS) {
    field.hidden = !next[name];
    field.value = next[name]?.value ?? "";
  }
  text.setSelectionRange(0, 0);
  agent.draw();
}

/** Drops the form with its text, so that the browser does not offer to stay on the page. */
export function discardDialog() {
  task = undefined;
  line.value = text.value = "";
}

export function drawDialog() {
  if (!task) {
    show(element("#about"));
    return dialog.close();
  }
  const { content, isBlocked } = task.draw(), isLive = agent.state === "live";
  show(element("#task"), task.title);
  for (const [name] of FIELDS) show(element(`[for=${name}]`), task[name]?.label);
  if (!isBusy) show(element("#about"), content); /* or our own write would show as somebody else's */
  show(element("#failure"), failure || (!isLive && `${agent.problem} Retrying…`));
  show(element("#submit"), task.verb, isBusy && "…");
  element("#submit").toggleAttribute("disabled", isBusy || isBlocked || !isLive);
  element("#cancel").toggleAttribute("disabled", isBusy);
  if (!dialog.open) dialog.showModal();
}

const hasUnsavedText = () => task?.text !== undefined && text.value !== task.text.value;

/** @param {Event} event */
function cancel(event) {
  event.preventDefault();
  if (!isBusy && (!hasUnsavedText() || confirm("Discard your changes?"))) task = undefined;
  agent.onChange();
}

dialog.addEventListener("cancel", cancel);
element("#cancel").addEventListener("click", cancel);
dialog.addEventListener("input", () => agent.onChange());
addEventListener("beforeunload", (event) => hasUnsavedText() && event.preventDefault());

dialog.addEventListener("submit", async (event) => {
  event.preventDefault();
  isBusy = true;
  failure = "";
  agent.draw();
  await task?.submit().then(() => (task = undefined), (error) => (failure = error.message));
  isBusy = false;
  agent.draw();
});
