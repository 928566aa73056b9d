/* Values as text and back, without a change of a byte that the user has not made. */
import { bytesOf } from "./cluster.js";
import { h } from "./dom.js";
import { card, duration, fold, link, note, plural, time } from "./parts.js";

/** @typedef {{Value?: string, Value_base64?: string, Version: string, Flags: string, Size: number, Stamp: number,
 *             Lifetime: string, TTL: number, Owner?: string, WriterName?: string}} Value */
/** @typedef {"text" | "crlf" | "base64"} Encoding */

const JSON_PART = /"[^"\\]*(?:\\.[^"\\]*)*"|[{[]\s*[}\]]|[{}[\],:]|\s+/g;
const INDENTS_MAX = 16; /* or a value of nothing but brackets would grow with the square of its size */

/** Whether the text is an object or array in JSON. @param {string} text */
export function isJson(text) {
  try {
    return JSON.parse(text) instanceof Object;
  } catch {
    return false;
  }
}

/** Changes only white space. JSON.stringify() would round large numbers, and move or drop fields.
 * @param {string} json */
export function formatJson(json) {
  let depth = 0;
  const newLine = (change = 0) => `\n${"  ".repeat(Math.min((depth += change), INDENTS_MAX))}`;
  return json.replace(JSON_PART, (part) => {
    switch (part) {
      case "{": case "[": return part + newLine(1);
      case "}": case "]": return newLine(-1) + part;
      case ",": return part + newLine();
      case ":": return ": ";
      default: return part.trim();
    }
  });
}

/** @param {string} text */
const toBase64 = (text) =>
  btoa(Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join(""));

/** A text field turns each line end into LF, and hides control characters.
 * @param {Partial<Value>} value @returns {{text: string, encoding: Encoding}} */
export function toEditable({ Value, Value_base64 = "" }) {
  if (Value === undefined) return { text: Value_base64, encoding: "base64" };
  const text = Value.replaceAll("\r\n", "\n"), isVisible = !/[^\P{Cc}\t\n]/u.test(text);
  if (isVisible && text === Value) return { text, encoding: "text" };
  if (isVisible && text.replaceAll("\n", "\r\n") === Value) return { text, encoding: "crlf" };
  return { text: toBase64(Value), encoding: "base64" };
}

/** @param {string} text @param {Encoding} encoding */
export function fromEditable(text, encoding) {
  if (encoding !== "base64") return encoding === "crlf" ? text.replaceAll("\n", "\r\n") : text;
  try {
    return Uint8Array.from(atob(text), (letter) => letter.charCodeAt(0));
  } catch {
    throw new Error("Nothing was written, because this is not base64.");
  }
}

/** The same bytes in the other form; undefined if base64 stands for no plain text.
 * @param {string} text @param {Encoding} encoding @returns {ReturnType<typeof toEditable> | undefined} */
export function recode(text, encoding) {
  try {
    const body = fromEditable(text, encoding);
    if (typeof body === "string") return { text: toBase64(body), encoding: "base64" };
    const editable = toEditable({ Value: new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(body) });
    return editable.encoding === "base64" ? undefined : editable;
  } catch {
    return undefined;
  }
}

/** The page is drawn many times a second, and a value may have half a megabyte. @type {WeakMap<Value, string>} */
const formatted = new WeakMap();

/** @param {Value} value @param {number} rank */
export function valueCard(value, rank) {
  const stored = bytesOf(value, "Value");
  const shown = formatted.get(value) ?? (isJson(stored) ? formatJson(stored) : stored);
  formatted.set(value, shown);
  return card(rank ? "Concurrent value" : "Value",
    note(`${plural(value.Size, "byte")}, written at `, time(value.Stamp / 1e6),
      value.WriterName && [" by ", link("members", value.WriterName)],
      value.Flags !== "0" && `, flags ${value.Flags}`,
      value.Lifetime === "expires" && `, expires in ${duration(value.TTL / 1e9)}`,
      value.Owner && [", ephemeral, owned by ", link("members", value.Owner)]),
    h("pre", "", shown),
    shown !== stored && fold("As stored", h("pre", "", stored)));
}
