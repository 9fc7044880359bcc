// Keys, forms and buttons. The handlers are on the document, so that views can be replaced freely.

import { part } from "./dom.js";
import { href } from "./parts.js";

function switchTheme() {
  const system = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
  const root = document.documentElement;
  root.dataset.theme = (root.dataset.theme ?? system) === "dark" ? "light" : "dark";
  localStorage.setItem("theme", root.dataset.theme);
}

function focusSearch() {
  const field = document.querySelector("input");
  field?.focus();
  field?.select();
}

function showKeys() {
  document.querySelector("dialog")?.showModal();
}

/** @param {1 | -1} step */
function focusEntry(step) {
  const entries = [...document.querySelectorAll("main a.entry")].filter((e) => e.checkVisibility());
  const at = document.activeElement ? entries.indexOf(document.activeElement) : -1;
  const next = entries[Math.max(at + step, 0)];
  if (next instanceof HTMLElement) next.focus();
}

/** @type {Map<string, () => void>} */
const keys = new Map([
  ["/", focusSearch],
  ["j", () => focusEntry(1)],
  ["k", () => focusEntry(-1)],
  ["t", switchTheme],
  ["?", showKeys],
]);

/** @param {KeyboardEvent} event */
function onKey(event) {
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  if (event.target instanceof HTMLInputElement) {
    if (event.key === "Escape") part("main").focus({ preventScroll: true });
    return;
  }
  const action = keys.get(event.key);
  if (!action) return;
  event.preventDefault();
  action();
}

/** @param {SubmitEvent} event */
function onSubmit(event) {
  event.preventDefault();
  if (!(event.target instanceof HTMLFormElement)) return;
  const fields = [...new FormData(event.target)].map(([name, value]) => [name, String(value).trim()]);
  location.hash = href(event.target.dataset.view ?? "", Object.fromEntries(fields));
}

/** @param {MouseEvent} event */
async function onClick({ target }) {
  if (!(target instanceof HTMLElement) || !target.matches("button.copy") || !target.previousElementSibling) return;
  getSelection()?.selectAllChildren(target.previousElementSibling);
  try {
    await navigator.clipboard.writeText(target.previousElementSibling.textContent);
    target.textContent = "Copied";
  } catch {
    target.textContent = "Ctrl-C"; // it is selected
  }
}

export function installControls() {
  const theme = localStorage.getItem("theme");
  if (theme) document.documentElement.dataset.theme = theme;
  document.querySelectorAll("nav a").forEach((a, i) => {
    keys.set(String(i + 1), () => location.assign(a.getAttribute("href") ?? ""));
  });
  document.addEventListener("keydown", onKey);
  document.addEventListener("submit", onSubmit);
  document.addEventListener("click", onClick);
  part("#theme").addEventListener("click", switchTheme);
  part("#help").addEventListener("click", showKeys);
  part("#skip").addEventListener("click", () => part("main").focus());
}
