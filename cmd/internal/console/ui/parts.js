// Small parts that several views share.

/** @import { Child, Condition, Difference, Parameters, Policy, Ref, Tally, Tone } from "./types.d.ts" */
/** @import { Certificate, Finding, ListedRoute, Overview } from "./types.d.ts" */
import { query } from "./api.js";
import { element, h } from "./dom.js";

/**
 * Returns the address of a view.
 * @param {string} view
 * @param {Parameters} [parameters]
 */
export function href(view, parameters = {}) {
  return `#/${view}${query(parameters)}`;
}

/** @param {Ref} ref */
export function refParameters({ cluster, kind, namespace, name }) {
  return { cluster, kind, namespace, name };
}

/** @param {string} kind */
export function isRoute(kind) {
  return kind.endsWith("Route");
}

/** @param {Ref} ref */
export function nameOf({ namespace, name }) {
  return namespace ? `${namespace}/${name}` : name;
}

/**
 * @param {string} to
 * @param {Child[]} children
 */
export function link(to, ...children) {
  return element("a", { href: to }, children);
}

/**
 * Returns a link that the keys j and k stop at.
 * @param {string} to
 * @param {Child[]} children
 */
export function entry(to, ...children) {
  return element("a.entry", { href: to }, children);
}

/**
 * Returns the kind and the name of an object, as a link if it has a page.
 * @param {Ref} ref
 */
export function objectLink(ref) {
  const text = [h("span.kind", ref.kind), " ", nameOf(ref)];
  const hasGraph = ref.kind === "Gateway" || isRoute(ref.kind);
  if (hasGraph) return entry(href("graph", refParameters(ref)), text);
  const hasPage = ref.cluster && (ref.kind === "ListenerSet" || ref.kind.endsWith("Policy"));
  return hasPage ? entry(href("object", refParameters(ref)), text) : h("span.object", text);
}

/** @param {string | undefined} cluster */
export function clusterTag(cluster) {
  return cluster && element("a.tag", { href: href("cluster", { name: cluster }) }, cluster);
}

/**
 * Returns the tags of some clusters, folded if there are many.
 * @param {Node[]} tags
 */
export function clusterTags(tags) {
  const all = h("div.line.wrap", tags);
  return tags.length > 6 ? h("details", h("summary", plural(tags.length, "cluster")), all) : all;
}

const marks = { good: "OK", warn: "Warning", bad: "Error", plain: "Note" };

/**
 * Returns a sign whose shape and name tell the tone, besides its colour.
 * @param {Tone} tone
 */
export function mark(tone) {
  return element(`span.mark.${tone}`, { role: "img", "aria-label": marks[tone] });
}

/**
 * @param {Tone} tone
 * @param {Child[]} children
 */
export function badge(tone, ...children) {
  return h(`span.badge.${tone}`, children);
}

/**
 * Returns a problem as a box of its own.
 * @param {Tone} tone
 * @param {string} reason
 * @param {string} message
 */
export function callout(tone, reason, message) {
  return h(`div.callout.${tone}`, mark(tone), h("p", h("b", reason), " ", message));
}

export function noSuchObject() {
  return h("div.callout.warn", mark("warn"), "This cluster has no such object, or no longer has it.");
}

/**
 * @param {Finding} finding
 * @returns {Tone}
 */
export function findingTone({ severity }) {
  return severity === "Error" ? "bad" : "warn";
}

/**
 * @param {Tally} tally
 * @returns {Tone}
 */
export function toneOf({ errors, warnings }) {
  if (errors > 0) return "bad";
  return warnings > 0 ? "warn" : "good";
}

/**
 * @param {Tone[]} tones
 * @returns {Tone}
 */
export function worst(tones) {
  return toneOf({ errors: Number(tones.includes("bad")), warnings: Number(tones.includes("warn")) });
}

/** @type {Record<string, Tone>} */
const severityTones = { Error: "bad", Warning: "warn", None: "good" };

/**
 * Returns the tone of a condition. It is plain for a notice, and if the replica has sent no severity.
 * @param {Condition} condition
 * @returns {Tone}
 */
export function conditionTone({ severity = "" }) {
  return severityTones[severity] ?? "plain";
}

/** @param {number} n */
export function number(n) {
  return n.toLocaleString("en");
}

/**
 * @param {number} n
 * @param {string} one
 * @param {string} [many]
 */
export function plural(n, one, many = `${one}s`) {
  return `${number(n)} ${n === 1 ? one : many}`;
}

/** @param {number} share */
export function percent(share) {
  return `${Number(share.toPrecision(3))}%`;
}

/** @param {number} seconds */
export function duration(seconds) {
  if (seconds < 60) return `${Math.floor(Math.max(seconds, 0))} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  return seconds < 172800 ? `${Math.floor(seconds / 3600)} h` : `${Math.floor(seconds / 86400)} days`;
}

/**
 * Returns a local time, with its date unless that is today.
 * @param {Date} at
 */
export function clock(at) {
  const today = at.toDateString() === new Date().toDateString();
  return today ? at.toLocaleTimeString("sv") : at.toLocaleString("sv"); // Swedish has the format of ISO 8601
}

/**
 * Returns a local date and time.
 * @param {string} time in RFC 3339
 */
export function date(time) {
  return h("span.nowrap", new Date(time).toLocaleString("sv"));
}

/**
 * @param {Child} title
 * @param {Child} aside
 * @param {Child[]} children
 */
export function panel(title, aside, ...children) {
  return h("section.panel", h("div.head", h("h2", title), h("span.aside", aside)), children);
}

/** @param {Child[]} children */
export function note(...children) {
  return h("p.note", children);
}

/**
 * @param {string[]} heads
 * @param {Child[][]} rows
 */
export function table(heads, rows) {
  const head = h(
    "thead",
    h(
      "tr",
      heads.map((text) => element("th", { scope: "col" }, text)),
    ),
  );
  const body = h(
    "tbody",
    rows.map((cells) =>
      h(
        "tr",
        cells.map((cell) => h("td", cell)),
      ),
    ),
  );
  return h("div.scroll", h("table", head, body));
}

/**
 * Returns a text field of a form, with the value that the address has.
 * @param {URLSearchParams} params
 * @param {string} name
 * @param {string} label
 * @param {string} [placeholder]
 */
export function field(params, name, label, placeholder) {
  const attributes = { name, value: params.get(name) ?? "", placeholder, autocomplete: "off", spellcheck: "false" };
  return h(`label.${name}`, label, element("input", attributes));
}

/**
 * Returns a form that puts its fields into the address of a view.
 * @param {string} view
 * @param {string} action the text of its button
 * @param {Child[]} fields
 */
export function form(view, action, ...fields) {
  return element("form.filters", { "data-view": view }, fields, element("button.primary", { type: "submit" }, action));
}

/**
 * @param {Policy} policy
 * @returns {Tone}
 */
export function policyTone(policy) {
  return policy.problem ? "bad" : worst((policy.conditions ?? []).map(conditionTone));
}

/**
 * @param {Policy[]} policies
 * @param {string} [cluster] whose pages they link to
 */
export function policyTable(policies, cluster) {
  return table(
    ["Policy", "Applies by", "Settings"],
    policies.map((p) => {
      const failing = (p.conditions ?? []).filter((c) => conditionTone(c) !== "good");
      const settings = (p.settings ?? []).map(({ field, value, overriddenBy }) =>
        h("div", h("code.path", field), " ", overriddenBy ? [h("s", value), ` overridden by ${overriddenBy}`] : value),
      );
      const causes = p.problem ? [p.problem] : failing.filter((c) => c.code !== "UnresolvedRefs").map((c) => c.message);
      const problems = [...new Set(causes)].map((text) => h("div.problem", text));
      const replaced = p.replacedBy && h("div.muted", `Replaced by ${p.replacedBy}`);
      return [
        h("span.line", mark(policyTone(p)), objectLink({ ...p, cluster })),
        p.target,
        [problems, replaced, settings],
      ];
    }),
  );
}

/**
 * Returns the differences of an entry of the history, or of a drift. Earlier releases send only their text.
 * @param {{differences?: string[], details?: Difference[]}} entry
 * @returns {Difference[]}
 */
export function differencesOf({ differences = [], details }) {
  return details ?? differences.map((text) => ({ text }));
}

/**
 * Returns a line of the history or of a drift, with the old and the new value set apart.
 * @param {Difference} d
 */
export function difference(d) {
  if (d.type === "NewProblem") return h("div.difference.problem", d.text);
  if (d.type === "SolvedProblem") return h("div.difference.muted", d.text);
  if (!d.path) return h("div.difference", d.text);
  /** @type {Child} */
  let shown = d.text;
  if (d.type === "Added") shown = h("ins", `+ ${d.new ?? d.text}`);
  if (d.type === "Removed") shown = h("del", `− ${d.old ?? d.text}`);
  if (d.type === "Replaced") shown = [h("del", d.old), " → ", h("ins", d.new)];
  return h("div.difference", h("code.path", d.path), " ", shown);
}

/**
 * Returns the hostnames of a route, or else those of its listeners.
 * @param {ListedRoute} route
 */
export function hostnamesOf({ hostnames, parents }) {
  return [...new Set([...hostnames, ...parents.flatMap((parent) => parent.hostnames ?? [])])];
}

/**
 * Returns the message of a finding, after its subject unless the message names the backend itself.
 * @param {Finding} finding
 */
export function describe({ subject, reason, message }) {
  return reason === "NoEndpoints" ? message : `${subject.kind} ${nameOf(subject)}: ${message}`;
}

/**
 * Returns the address of the page of a certificate.
 * @param {string | undefined} cluster
 * @param {string} secret namespace/name
 */
export function certificateHref(cluster, secret) {
  const [namespace, name] = secret.split("/");
  return href("certificate", { cluster, namespace, name });
}

/**
 * Returns the address of the page of a hostname.
 * @param {string} name "" stands for any host
 */
export function hostHref(name) {
  return href("host", { name: name || "*" });
}

/**
 * @param {Certificate} certificate
 * @returns {Tone}
 */
export function certificateTone({ problem, severity }) {
  if (!problem) return "good";
  return severity === "Warning" ? "warn" : "bad";
}

/**
 * Returns a warning about the clusters whose changes do not arrive, since answers about them may be out of date.
 * @param {Overview} overview
 * @param {string} [only] the cluster that the view is limited to
 */
export function unreadClusters({ clusters }, only) {
  const unread = clusters.filter(
    ({ name, state }) => !["Synced", "Unknown"].includes(state) && (only || name) === name,
  );
  const names = unread.map(({ name, state }) => `${name} (${state})`).join(", ");
  const text = `The changes of these clusters are not applied, so their objects may differ from what is shown: ${names}`;
  return unread.length > 0 && h("div.callout.warn", mark("warn"), text);
}
