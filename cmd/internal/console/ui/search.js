// Who serves a hostname, in all clusters.

/** @import { Context, Hit } from "./types.d.ts" */
import { element, h } from "./dom.js";
import * as p from "./parts.js";

/** @type {Record<string, string>} */
const matches = {
  Exact: "exact",
  Wildcard: "its wildcard covers it",
  Partial: "part of its hostname",
  Name: "name of the object",
  AnyHost: "serves any host",
};

/** @param {Context} context */
export async function searchView({ params, get }) {
  const text = (params.get("q") ?? "").trim();
  const { hits, more } = await get("search", { q: text });
  const url = text.includes("://") ? text : `https://${text}`;
  const whole = text.includes(".") && !text.includes("*") && URL.canParse(url);
  const next = whole && [
    p.link(p.hostHref(new URL(url).hostname), "Where it is served"),
    p.link(p.href("explain", { url }), "Explain a request"),
    p.link(p.href("history", { host: new URL(url).hostname }), "Changes of this host"),
  ];
  const clusters = new Set(hits.map((hit) => hit.cluster)).size;
  const heads = ["Hostname", "Object", "State", "Clusters"];
  return [
    h("div.title", h("h1", h("span.kind", "Search"), " ", text), h("span.links", next)),
    p.panel(
      p.plural(hits.length + (more ?? 0), "match", "matches"),
      more ? `the best ${hits.length} are listed` : `in ${p.plural(clusters, "cluster")}`,
      hits.length > 0
        ? p.table(heads, group(hits).map(row))
        : p.note("No route or Gateway has such a hostname or name."),
    ),
  ];
}

/**
 * Groups the objects that several clusters have alike. Those with a finding come first.
 * @param {Hit[]} hits
 */
function group(hits) {
  const groups = Map.groupBy(hits, (hit) => JSON.stringify({ ...hit, cluster: "", finding: hit.finding?.message }));
  return [...groups.values()].sort(([a], [b]) => Number(!a?.finding) - Number(!b?.finding));
}

/** @param {Hit[]} alike */
function row(alike) {
  const [hit] = alike;
  if (!hit) return [];
  const { finding } = hit;
  const hostname = h("code", hit.hostname || "*");
  const state = finding
    ? [p.badge(p.findingTone(finding), finding.reason), h("p.message", finding.message)]
    : p.isRoute(hit.kind) && p.badge("good", "Valid");
  return [
    [
      p.isRoute(hit.kind) ? p.link(p.hostHref(hit.hostname), hostname) : hostname,
      hit.match !== "Exact" && h("div.muted.nowrap", matches[hit.match]),
    ],
    [p.objectLink(hit), hit.gateways && h("div.muted", `at ${hit.gateways.join(", ")}`)],
    state,
    p.clusterTags(
      alike.map((other) => element("a.tag.entry", { href: p.href("graph", p.refParameters(other)) }, other.cluster)),
    ),
  ];
}
