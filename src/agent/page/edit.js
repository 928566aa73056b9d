/* Creates, edits and deletes a key. Each write names the version that the user has seen, and fails on any other. */
import { agent, cached, write } from "./agent.js";
import { line, openDialog, text } from "./dialog.js";
import { h } from "./dom.js";
import { encodeName, visible } from "./names.js";
import { address, badge, button, folderOf, note } from "./parts.js";
import { formatJson, fromEditable, isJson, recode, toEditable, valueCard } from "./value.js";

/** @import {Encoding, Value} from "./value.js" */

const ABSENT = "0"; /* the version of a key without a value */

/** A browser would take ".." out of a path, so the key is a parameter. @param {string} key */
export const keyPath = (key) => `bruit/key/?key=${encodeName(key)}`;

/** What the user has seen of a key. */
class Sighting {
  /** @param {string} key @param {string} version */
  constructor(key, version) {
    this.key = key;
    this.first = version;
    this.seen = version;
  }

  /** Shows what others have written since, and blocks the form until the user has accepted that. */
  draw() {
    const { data, status } = cached(keyPath(this.key));
    const version = status === 404 ? ABSENT : data?.Entries[0].Version ?? this.seen, isBlocked = version !== this.seen;
    const news = version === ABSENT ? "This key was deleted or has expired meanwhile, with its flags and lifetime."
      : this.first === ABSENT ? "This key exists already." : "This key was written meanwhile.";
    const accept = () => {
      this.seen = version;
      agent.onChange();
    };
    const content = (isBlocked || version !== this.first) && h("div", { class: "conflict", role: "alert" },
      h("div", "title", h("strong", "", badge("warning", news)), isBlocked && button("Go on anyway", accept)),
      data?.Entries.map(valueCard));
    return { content, isBlocked };
  }

  /** @param {"PUT" | "DELETE"} method @param {BodyInit} [body] */
  async write(method, body) {
    await write(method, `${keyPath(this.key)}&version=${this.seen}`, body).catch((error) => {
      throw error.cause === 409 ? new Error("Nothing was written, because another write came first.") : error;
    });
  }
}

/** The form's field for a value, which the user can switch between text and base64. */
class ValueField {
  /** @param {{text: string, encoding: Encoding}} editable */
  constructor({ text: value, encoding }) {
    this.value = value;
    this.encoding = encoding;
  }

  get label() {
    return this.encoding === "base64" ? "Value in base64" : "Value";
  }

  body() {
    return fromEditable(text.value, this.encoding);
  }

  draw() {
    const other = recode(text.value, this.encoding);
    const toggle = other && button(this.encoding === "base64" ? "Edit as text" : "Edit as base64", () => {
      if (text.value === this.value) this.value = other.text; /* nothing is unsaved yet */
      text.value = other.text;
      this.encoding = other.encoding;
      agent.draw();
    });
    return h("div", "buttons", toggle ?? note("This is not plain text."),
      isJson(text.value) && button("Format JSON", () => (text.value = formatJson(text.value))));
  }
}

/** @param {string} folder */
export function createKey(folder) {
  /** Of the name that was last sent. @type {Sighting | undefined} */
  let sighting;
  const field = new ValueField({ text: "", encoding: "text" });
  openDialog({
    title: "New key",
    verb: "Save",
    line: { label: "Key", value: folder },
    text: field,
    draw() {
      const news = sighting?.key === line.value ? sighting.draw() : undefined;
      return { content: [field.draw(), news?.content], isBlocked: news?.isBlocked };
    },
    async submit() {
      if (line.value === folderOf(line.value)) throw new Error("Give the key a name. A folder comes with its keys.");
      if (sighting?.key !== line.value) sighting = new Sighting(line.value, ABSENT);
      await sighting.write("PUT", field.body());
      location.hash = address("keys", sighting.key);
    },
  });
}

/** @param {string} key @param {Value[]} values */
export function editKey(key, values) {
  const [winner] = values, sighting = new Sighting(key, winner.Version);
  const field = new ValueField(toEditable(winner)), wasJson = isJson(field.value);
  const facts = [
    (winner.Flags !== "0" || winner.Lifetime) && note("The key keeps its flags and its lifetime."),
    ...(values.length > 1 ? [note("Your value replaces all of these."), ...values.map(valueCard)] : []),
  ];
  openDialog({
    title: `Edit ${visible(key)}`,
    verb: "Save",
    text: field,
    draw() {
      const { content, isBlocked } = sighting.draw();
      const isBroken = wasJson && field.encoding !== "base64" && !isJson(text.value);
      const json = isBroken && badge("warning", "This is no longer valid JSON.");
      return { content: [field.draw(), json, content || facts], isBlocked };
    },
    submit: async () => sighting.write("PUT", field.body()),
  });
}

/** @param {string} key @param {Value[]} values */
export function deleteKey(key, values) {
  const sighting = new Sighting(key, values[0].Version);
  openDialog({
    title: `Delete ${visible(key)}?`,
    verb: "Delete",
    draw() {
      const { content, isBlocked } = sighting.draw();
      const warning = note("It is deleted on all members. Only a backup can bring it back.");
      return { content: [warning, content || values.map(valueCard)], isBlocked };
    },
    async submit() {
      await sighting.write("DELETE");
      location.hash = address("folder", folderOf(key));
    },
  });
}
