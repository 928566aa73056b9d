/* Describes elements as data, and changes the document only where it differs. A string always becomes a text node. */

/** @typedef {Record<string, string | number | undefined | ((event: any) => unknown)>} Attributes */
/** @typedef {{tag: string, attributes: Attributes, children: (Tag | string)[]}} Tag */
/** @typedef {Tag | string | number | false | undefined} Item */
/** @typedef {Item | (Item | Item[])[]} Content */

/** @type {WeakMap<Node, Tag>} */
const shown = new WeakMap();

/** @param {string} selector */
export const element = (selector) => /** @type {HTMLElement} */ (document.querySelector(selector));

/** @param {Content[]} content */
const flatten = (content) =>
  content.flat(2).filter((item) => item || item === 0).map((item) => (typeof item === "object" ? item : `${item}`));

/**
 * Describes an element. A string in place of the attributes is its class.
 * @param {string} tag @param {Attributes | string} attributes @param {Content[]} content @returns {Tag}
 */
export function h(tag, attributes, ...content) {
  if (typeof attributes === "string") attributes = attributes ? { class: attributes } : {};
  return { tag, attributes, children: flatten(content) };
}

/** Replaces the content of an element. Unchanged parts keep their focus and selection.
 * @param {Element} parent @param {Content[]} content */
export function show(parent, ...content) {
  patchChildren(parent, flatten(content));
}

/** @param {Element} parent @param {(Tag | string)[]} children */
function patchChildren(parent, children) {
  let node = parent.firstChild;
  for (const child of children) {
    if (!node || shown.get(node)?.tag !== (typeof child === "string" ? undefined : child.tag)) {
      const fresh = parent.insertBefore(createNode(parent, child), node);
      node?.remove();
      node = fresh;
    }
    if (typeof child !== "string") patchElement(/** @type {Element} */ (node), child);
    else if (node.nodeValue !== child) node.nodeValue = child;
    node = node.nextSibling;
  }
  while (node?.nextSibling) node.nextSibling.remove();
  node?.remove();
}

/** @param {Element} parent @param {Tag | string} child */
function createNode(parent, child) {
  if (typeof child === "string") return new Text();
  return document.createElementNS(child.tag === "svg" ? "http://www.w3.org/2000/svg" : parent.namespaceURI, child.tag);
}

/** @param {Element} element @param {Tag} wanted */
function patchElement(element, wanted) {
  if (shown.get(element) === wanted) return;
  const before = shown.get(element)?.attributes ?? {};
  for (const name in { ...before, ...wanted.attributes }) {
    const value = wanted.attributes[name];
    if (value === before[name]) continue;
    const isProperty = name.startsWith("on") || (name === "value" && wanted.tag === "input");
    if (isProperty) Object.assign(element, { [name]: value });
    else if (value === undefined) element.removeAttribute(name);
    else element.setAttribute(name, `${value}`);
  }
  shown.set(element, wanted);
  patchChildren(element, wanted.children);
}
