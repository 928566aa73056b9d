/*
 * Names as text and in URLs. A key is any bytes, so a byte that is no UTF-8 becomes one of the lone surrogates U+DC80
 * to U+DCFF, as in Python's "surrogateescape". No text has these, so the way back gives the same bytes.
 */

const STRAY = 0xdc00;
/** One character of UTF-8 (RFC 3629, section 4), or else one byte. */
const CHARACTER = new RegExp([
  /[\xc2-\xdf][\x80-\xbf]/,
  /(?:\xe0[\xa0-\xbf]|\xed[\x80-\x9f]|[\xe1-\xec\xee\xef][\x80-\xbf])[\x80-\xbf]/,
  /(?:\xf0[\x90-\xbf]|\xf4[\x80-\x8f]|[\xf1-\xf3][\x80-\xbf])[\x80-\xbf]{2}/,
  /[\x80-\xff]/,
].map((pattern) => pattern.source).join("|"), "g");

/** @param {string} letter */
const hex = (letter) => (letter.charCodeAt(0) & 0xff).toString(16).padStart(2, "0");

/** @param {string} bytes one in each letter, as atob() gives them */
const fromBytes = (bytes) => bytes.replace(CHARACTER, (part) => part.length === 1
  ? String.fromCharCode(STRAY + part.charCodeAt(0))
  : decodeURIComponent(part.replace(/./gs, (byte) => `%${hex(byte)}`)));

/** The agent sends a name that is no text as FIELD_base64. @param {any} object @param {string} field
 * @returns {string} */
export const nameOf = (object, field) => object[field] ?? fromBytes(atob(object[`${field}_base64`] ?? ""));

/** @param {string} name */
export const encodeName = (name) => name.replace(/(\p{Cs})|\P{Cs}+/gu,
  (part, stray) => (stray ? `%${hex(stray)}` : encodeURIComponent(part)));

/** @param {string} part of a URL */
export const decodeName = (part) =>
  fromBytes(part.replace(/%([\da-f]{2})/gi, (_, digits) => String.fromCharCode(parseInt(digits, 16))));

/** Spells out what the reader would not see: stray bytes, control characters, and blanks at an end.
 * @param {string} name */
export const visible = (name) => name.replace(/[\p{Cs}\p{Cc}]/gu, (letter) => `\\x${hex(letter)}`)
  .replace(/^\s+|\s+$/g, (blanks) => "␣".repeat(blanks.length));
