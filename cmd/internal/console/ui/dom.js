// Builds and updates elements. Strings only ever become text nodes or attribute values, never markup.

/** @import { Child } from "./types.d.ts" */

/** Control characters, and those that reorder or hide text. */
export const invisible = /[\p{Cc}\p{Cf}\u2028\u2029]/gu;

/**
 * Returns text with its invisible characters spelled out, so that it cannot pass for other text.
 * @param {string} text
 */
function visible(text) {
  return text.replace(invisible, (c) => (c === "\n" ? c : `\\u{${c.codePointAt(0)?.toString(16)}}`));
}

/**
 * @param {Element} parent
 * @param {Child} child
 */
function append(parent, child) {
  if (Array.isArray(child)) {
    for (const c of child) append(parent, c);
  } else if (child instanceof Node) {
    parent.append(child);
  } else if (child || child === 0) {
    parent.append(visible(String(child)));
  }
}

/**
 * Returns an element.
 * @param {string} selector its tag and classes, such as "p.note"
 * @param {Record<string, string | undefined>} attributes
 * @param {Child[]} children
 */
export function element(selector, attributes, ...children) {
  const [tag = "", ...classes] = selector.split(".");
  const e = document.createElement(tag);
  if (classes.length > 0) e.className = classes.join(" ");
  for (const [name, value] of Object.entries(attributes)) {
    if (value !== undefined) e.setAttribute(name, value);
  }
  append(e, children);
  return e;
}

/**
 * Returns an element without attributes.
 * @param {string} selector
 * @param {Child[]} children
 */
export function h(selector, ...children) {
  return element(selector, {}, children);
}

/**
 * Returns an element of index.html.
 * @param {string} selector
 */
export function part(selector) {
  const e = document.querySelector(selector);
  if (!(e instanceof HTMLElement)) throw new Error(`the page has no ${selector}`);
  return e;
}

/**
 * Makes the children of an element equal to those of another. It keeps the nodes that stay, and with them the focus,
 * the selection, what was typed and what was unfolded.
 * @param {Element} shown
 * @param {Element} next
 */
export function patch(shown, next) {
  const wanted = [...next.childNodes];
  const present = [...shown.childNodes];
  wanted.forEach((node, i) => {
    const old = present[i];
    if (!old) {
      shown.append(node);
    } else if (old.nodeName !== node.nodeName) {
      old.replaceWith(node);
    } else if (old instanceof Element && node instanceof Element) {
      patchAttributes(old, node);
      patch(old, node);
    } else if (old.nodeValue !== node.nodeValue) {
      old.nodeValue = node.nodeValue;
    }
  });
  for (const old of present.slice(wanted.length)) old.remove();
}

/**
 * @param {Element} shown
 * @param {Element} next
 */
function patchAttributes(shown, next) {
  for (const name of shown.getAttributeNames()) {
    if (name !== "open" && !next.hasAttribute(name)) shown.removeAttribute(name);
  }
  for (const { name, value } of next.attributes) {
    if (shown.getAttribute(name) !== value) shown.setAttribute(name, value);
  }
}
