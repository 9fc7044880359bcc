// The commands that the console shows in place of buttons that act.

/** @import { Child, Finding, Ref } from "./types.d.ts" */
import { flags } from "./api.js";
import { element, h, invisible } from "./dom.js";

/**
 * Returns a word that a shell passes on unchanged.
 * @param {string} word
 */
export function quote(word) {
  if (/^[\w@%+:,./-][\w@%+=:,./-]*$/.test(word)) return word;
  const quoted = `'${word.replaceAll("'", "'\\''")}'`;
  return quoted.replace(invisible, (c) => {
    const bytes = [...new TextEncoder().encode(c)].map((b) => `\\x${b.toString(16).padStart(2, "0")}`);
    return `'$'${bytes.join("")}''`; // a pasted line break would run the command
  });
}

/**
 * Returns a fleetgate command with a button that copies it.
 * @param {string[]} words its arguments
 * @param {string} [purpose]
 */
export function command(words, purpose) {
  const line = ["fleetgate", ...words, ...flags].map(quote).join(" ");
  const copy = element("button.copy", { type: "button", "aria-label": `Copy: ${line}` }, "Copy");
  return h("div.command", purpose && h("span.purpose", purpose), h("div", h("code", line), copy));
}

/**
 * Returns the flags that select the namespace and the cluster of an object.
 * @param {Ref} ref
 */
export function scope(ref) {
  return ["-n", ref.namespace ?? "", "--cluster", ref.cluster ?? ""];
}

/**
 * Returns the arguments that name an object as KIND/NAME.
 * @param {Ref} ref
 */
export function named(ref) {
  return [`${ref.kind.toLowerCase()}/${ref.name}`, ...scope(ref)];
}

/**
 * Returns the command that ends a finding, or that tells more about it than the console can.
 * @param {Finding} finding
 * @returns {Child}
 */
export function remedy({ subject, reason }) {
  if (subject.kind === "Hostname") return reason === "DeletionsHeld" && command(["host", "prune", "--dry-run"]);
  if (reason === "Paused" || reason === "DeletionsHeld") return command(["cluster", "resume", subject.name]);
  if (reason === "Drained") return command(["replica", "drain", subject.name, "--undo"]);
  if (reason === "ClusterDrained") return command(["cluster", "drain", subject.name, "--undo"]);
  if (reason === "RolledBack") return command(["rollback", ...named(subject), "--undo"]);
  if (reason === "NotSynced" || reason === "Disconnected") return command(["cluster", "check", subject.name]);
  return null;
}
