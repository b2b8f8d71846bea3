// SPDX-License-Identifier: Apache-2.0
// Builds and updates elements. Names and messages come from shared storage, and this page can act
// as root. So a string becomes a text node or the value of an attribute, and never markup.

export const byId = id => document.getElementById(id);

/** Replaces the characters that could reverse a sentence, or act as keys if pasted into a terminal. */
export const printable = text => text.replace(/(?![\t\n\r])[\p{Cc}\p{Bidi_Control}]/gu, "?");

const present = children =>
  children.flat(Infinity).filter(Boolean).map(child => (typeof child === "string" ? printable(child) : child));

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith("on")) element[name] = value;
    else if (value !== undefined && value !== false) element.setAttribute(name, value);
  }
  element.append(...present(children));
  return element;
}

/** Returns an HTML element. Children may be nested in arrays, and falsy ones are left out. */
export const el = (tag, attributes, ...children) =>
  fill(document.createElement(tag), attributes, children);

/** Returns an SVG element, with the same arguments as el(). */
export const svg = (tag, attributes, ...children) =>
  fill(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);

/**
 * Gives an element new content, but keeps the nodes that are still needed, so that the focus and
 * the selected text survive a refresh. An element is reused only for one with the same data-key and
 * data-action: the button that has the focus must not turn into the button of another guest.
 */
export function draw(parent, ...children) {
  const focused = document.activeElement;
  updateChildren(parent, el("div", {}, children));
  // An element loses the focus when it is moved.
  if (focused !== document.activeElement) focused?.focus({ preventScroll: true });
}

const identity = node => [node.nodeName, node.dataset?.action, node.dataset?.key].join(" ");

function updateChildren(parent, model) {
  const unused = Map.groupBy(parent.childNodes, identity);
  const wanted = [...model.childNodes].map(node => {
    const old = unused.get(identity(node))?.shift();
    return old ? update(old, node) : node;
  });
  [...unused.values()].flat().forEach(node => node.remove());
  wanted.forEach((node, index) => {
    const there = parent.childNodes[index] ?? null;
    if (there !== node) parent.insertBefore(node, there);
  });
}

function update(node, model) {
  if (node instanceof Text) {
    if (node.data !== model.data) node.data = model.data;
    return node;
  }
  for (const name of node.getAttributeNames()) {
    if (!model.hasAttribute(name)) node.removeAttribute(name);
  }
  for (const { name, value } of model.attributes) {
    if (node.getAttribute(name) !== value) node.setAttribute(name, value);
  }
  node.onclick = model.onclick;
  updateChildren(node, model);
  return node;
}

/** Has main.js draw the page again, after a change other than a new report. */
export const redraw = () => window.dispatchEvent(new Event("redraw"));
