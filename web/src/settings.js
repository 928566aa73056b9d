/* The playground's form: the settings for a new cluster. */
import { find } from "./dom.js";
import { MILLISECOND, Pace } from "./engine.js";
import { USUAL } from "./lessons.js";

/** @param {string} name */
const field = (name) =>
  /** @type {HTMLInputElement | HTMLSelectElement} */ (find("world", HTMLFormElement).elements.namedItem(name));

/** Settings that the form does not allow give way to its defaults. */
export function readSettings() {
  const form = find("world", HTMLFormElement);
  if (!form.checkValidity()) form.reset();
  const [size, loss, fanout, interval, seed] =
    ["size", "loss", "fanout", "interval", "seed"].map((name) => Number(field(name).value));
  return { size, loss, fanout, interval, seed, detector: field("detector").value };
}

/** An interval that the menu lacks leaves it blank. @param {import("./cluster.js").Cluster} cluster */
export function showSettings({ scenario, size, fanout, round, pace }) {
  const loss = scenario.match(/^loss ([\d.]+)%/m)?.[1] ?? 0;
  const seed = scenario.match(/^seed (\d+)/m)?.[1] ?? 1;
  const detector = pace === Pace.CALLS ? "heartbeat" : "swim";
  for (const [name, value] of Object.entries({ size, loss, fanout, interval: round / MILLISECOND, seed, detector })) {
    field(name).value = `${value}`;
  }
}

/** After a change of the detector, replaces the defaults of the other one. What the reader has chosen stays. */
export function followDetector() {
  const { value } = field("detector");
  const former = USUAL[value === "swim" ? "heartbeat" : "swim"];
  for (const name of /** @type {const} */ (["fanout", "interval"])) {
    if (Number(field(name).value) === former[name]) field(name).value = `${USUAL[value][name]}`;
  }
}
