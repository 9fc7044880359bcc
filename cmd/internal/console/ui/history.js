// What changed, by whom, and when it was live.

/** @import { Change, Child, Context, Liveness, Parameters } from "./types.d.ts" */
import { Refusal } from "./api.js";
import { command, named } from "./commands.js";
import { element, h } from "./dom.js";
import * as p from "./parts.js";

const page = 50;
const most = 1000;

/** @param {Context} context */
export async function historyView({ params, get }) {
  const filters = Object.fromEntries(params);
  const limit = Math.min(Math.max(Math.trunc(Number(filters.limit)) || page, 1), most);
  const changes = await get("history", { ...filters, limit: String(limit + 1) });
  const rows = changes
    .slice(0, limit)
    .map((c) => [
      [h("span.nowrap", time(c)), h("div.muted.nowrap", `index ${c.index}`)],
      [subject(c), h("div", p.clusterTag(c.cluster))],
      [differences(c, 8), rollback(c)],
      c.by,
      liveness(c.live),
    ]);
  const older =
    limit < most
      ? p.link(p.href("history", { ...filters, limit: String(limit * 4) }), "Older changes")
      : "Use a filter to see older changes.";
  const actions = filters.actions
    ? p.link(p.href("history"), "All changes")
    : p.link(p.href("history", { actions: "true" }), "Only operators' actions");
  return [
    h("div.title", h("h1", "History"), h("span.links", actions)),
    p.form(
      "history",
      "Filter",
      p.field(params, "host", "Hostname", "any"),
      p.field(params, "cluster", "Cluster", "all"),
      p.field(params, "namespace", "Namespace", "all"),
      p.field(params, "kind", "Kind", "any"),
      p.field(params, "name", "Name", "any"),
    ),
    h(
      "section.panel",
      rows.length > 0 ? p.table(["Time", "Object", "Change", "By", "Live"], rows) : p.note("No changes found."),
      changes.length > limit && p.note(older),
    ),
  ];
}

/**
 * Returns a panel with a few changes.
 * @param {Change[] | Refusal} changes
 * @param {Parameters} filters that selected them
 */
export function recentChanges(changes, filters) {
  if (changes instanceof Refusal) return p.panel("Recent changes", null, p.note(changes.message));
  const items = changes.map((c) =>
    h(
      "li",
      h("span.muted.nowrap", time(c)),
      h(
        "div",
        h(
          "div.line.wrap",
          !filters.name && subject(c),
          !filters.cluster && c.kind !== "Cluster" && p.clusterTag(c.cluster),
          c.by && h("span.muted", `by ${c.by}`),
        ),
        differences(c, 3),
      ),
      h("div.live", liveness(c.live)),
    ),
  );
  const all = p.link(p.href("history", filters), "History");
  return p.panel("Recent changes", all, items.length > 0 ? h("ul.changes", items) : p.note("The history has none."));
}

/** @param {Change} c */
function time(c) {
  const at = new Date(c.time);
  if (at.getFullYear() < 2000) return "unknown";
  return element("time", { datetime: c.time, title: c.time }, p.clock(at));
}

/** @param {Change} c */
function subject(c) {
  const object = p.objectLink(c.kind === "Namespace" ? { ...c, namespace: "" } : c);
  return c.operation ? [object, " ", p.badge("plain", c.operation)] : object;
}

/**
 * @param {Change} c
 * @param {number} shown how many are not folded
 * @returns {Child}
 */
function differences(c, shown) {
  const { action } = c;
  const lines = p.differencesOf(c);
  if (action === "Created") return h("div.difference", h("ins", "created"));
  if (action === "Deleted") return h("div.difference", h("del", "deleted"));
  if (lines.length === 0) return h("div.muted", "nothing that concerns Envoy");
  const rest = lines.slice(shown).map(p.difference);
  return [
    lines.slice(0, shown).map(p.difference),
    rest.length > 0 && h("details", h("summary", `${rest.length} more`), rest),
  ];
}

/** @param {Change} c */
function rollback(c) {
  if (!p.isRoute(c.kind) || c.action === "Created" || c.operation) return null;
  const byOthers = ["NewProblem", "SolvedProblem", "OfPolicy"]; // a rollback serves the route with today's objects
  if (c.details?.every(({ type = "" }) => byOthers.includes(type))) return null;
  const words = ["rollback", ...named(c), "--to", String(c.index - 1)];
  return h("details", h("summary", "Take it back"), command(words, "Serve the version before this change"));
}

/** @param {number} seconds */
function latency(seconds) {
  return seconds < 1 ? `${Math.round(seconds * 1000)} ms` : `${seconds.toFixed(1)} s`;
}

/**
 * @param {Liveness | undefined} live
 * @returns {Child}
 */
function liveness(live) {
  if (!live) return null;
  const count = `${live.proxies?.good ?? 0}/${p.plural(live.proxies?.total ?? 0, "proxy", "proxies")}`;
  const proxies = h("div.muted.nowrap", count, live.time && ` at ${p.clock(new Date(live.time))}`);
  const stages = (live.stages ?? []).map((s) => `${s.name} ${latency(s.seconds)}`);
  const title = stages.join(", ");
  switch (live.state) {
    case "Live":
      return [element("span.badge.good", { title }, `live after ${latency(live.seconds ?? 0)}`), proxies];
    case "Waiting":
      return [p.badge("warn", "waiting"), proxies];
    case "Rejected":
      return [p.badge("bad", "rejected"), h("p.message", live.reason)];
    default: {
      /** @type {Record<string, string>} */
      const texts = { NoProxies: "no proxies", NothingSent: "nothing to send", Global: "global rollout" };
      const text = texts[live.state] ?? "live time unknown";
      return element("span.muted.nowrap", { title: live.reason }, text);
    }
  }
}
