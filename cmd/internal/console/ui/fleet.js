// The fleet and one cluster: what is wrong, what changed, and all Gateways.

/** @import { ClusterSummary, Context, Count, Finding, Overview } from "./types.d.ts" */
import { orRefusal } from "./api.js";
import { command, remedy } from "./commands.js";
import { element, h } from "./dom.js";
import { recentChanges } from "./history.js";
import * as p from "./parts.js";

/** The number of findings that the first page shows before the others are unfolded. */
const unfolded = 8;

/** @param {Context} context */
export async function fleetView({ overview, get }) {
  const [o, changes] = await Promise.all([overview, orRefusal(get("history", { limit: "5" }))]);
  const many = o.clusters.length > 6;
  const totals = h(
    "div.totals",
    total("clusters synced", o.clusterCount),
    total("Gateways programmed", o.gateways),
    total("routes live", o.routes),
    total("proxies current", o.proxies),
    total("replicas up", o.replicas),
  );
  const tiles = h(
    "div.tiles",
    o.clusters.map((c) => tile(c, many ? 2 : 8)),
  );
  const more = o.moreClusters ? p.note(`And ${p.plural(o.moreClusters, "more cluster")}.`) : null;
  const clusters = p.panel(
    "Clusters",
    "the worst first",
    o.clusters.length > 0 ? tiles : p.note("There is no cluster yet."),
    more,
  );
  const recent = recentChanges(changes, {});
  return [
    h(`section.verdict.${p.toneOf(o)}`, verdict(o), totals),
    h("div.columns", h("div.stack", findings(o), many && recent), h("div.stack", clusters, !many && recent)),
  ];
}

/** @param {Context} context */
export async function clusterView({ params, get }) {
  const name = params.get("name") ?? "";
  const [o, changes] = await Promise.all([
    get("overview", { cluster: name }),
    orRefusal(get("history", { cluster: name, limit: "5" })),
  ]);
  const c = o.clusters.find((other) => other.name === name);
  if (!c) return [h("h1", "No such cluster"), p.note(`There is no member cluster “${name}”.`)];
  const rows = c.gateways.map((g) => [
    h("span.line", p.mark(p.toneOf(g)), p.entry(gatewayHref(c, g), `${g.namespace}/${g.name}`)),
    p.number(g.routes),
    `${g.proxies.good} of ${g.proxies.total}`,
    tally(g) || "none",
  ]);
  const more = c.moreGateways ? p.note(`And ${p.plural(c.moreGateways, "more Gateway")}.`) : null;
  const paused = c.state === "Paused";
  const commands = [
    command(["cluster", "check", name], "Check what Fleetgate needs of this cluster"),
    command(["cluster", paused ? "resume" : "pause", name], paused ? "Apply its changes again" : "Hold its changes"),
  ];
  return [
    h("div.title", h("h1", h("span.kind", "Cluster"), " ", name), stateBadge(c) || p.badge("good", "Synced")),
    h(
      "div.columns",
      h("div.stack", findings(o), recentChanges(changes, { cluster: name })),
      h(
        "div.stack",
        p.panel("Gateways", null, p.table(["Gateway", "Routes", "Proxies current", "Problems"], rows), more),
        p.panel("Commands", null, h("div.body", commands)),
      ),
    ),
  ];
}

/** @param {{errors: number, warnings: number}} counts */
function tally({ errors, warnings }) {
  return [errors && p.plural(errors, "error"), warnings && p.plural(warnings, "warning")].filter(Boolean).join(", ");
}

/** @param {Overview} o */
function verdict(o) {
  const affected = o.clusters.filter((c) => p.toneOf(c) !== "good");
  const where = affected.length > 3 ? p.plural(affected.length, "cluster") : affected.map((c) => c.name).join(", ");
  const leader = o.leader ? `leader ${o.leader}` : "no leader";
  const detail = [where && `In ${where}`, `index ${o.index}`, leader].filter(Boolean).join(" · ");
  const calm = o.unchecked ? "No problems so far" : "No problems";
  return h("div.line", p.mark(p.toneOf(o)), h("div", h("h1", tally(o) || calm), h("p.muted", detail)));
}

/**
 * @param {string} label
 * @param {Count} count
 */
function total(label, { good, total }) {
  const figure = [h(good < total ? "b.short" : "b", p.number(good)), ` / ${p.number(total)}`];
  return h("div", h("div.figure", figure), h("div.muted", label));
}

/** @param {Overview} o */
function findings(o) {
  const rest = o.findings.slice(unfolded);
  const count = rest.length + (o.moreFindings ?? 0);
  const omitted = o.moreFindings
    ? h("div.body", command(["status"], `${p.number(o.moreFindings)} are left out here`))
    : null;
  return p.panel(
    "Problems",
    o.unchecked ? `still checking ${p.plural(o.unchecked, "object")}` : null,
    o.findings.length === 0 && p.note("Nothing needs attention."),
    h("ul.findings", o.findings.slice(0, unfolded).map(finding)),
    count > 0 &&
      h("details.rest", h("summary", `${p.number(count)} more`), h("ul.findings", rest.map(finding)), omitted),
  );
}

/**
 * Returns the address of the view that tells most about a finding.
 * @param {Finding} finding
 */
function viewOf({ subject, graph }) {
  if (subject.kind === "Secret") {
    return p.certificateHref(subject.cluster, p.nameOf(subject));
  }
  if (subject.kind === "Hostname") return subject.name === "*" ? p.href("hosts") : p.hostHref(subject.name);
  if (graph) return p.href("graph", p.refParameters(graph));
  return subject.cluster ? p.href("cluster", { name: subject.cluster }) : p.href("replicas");
}

/** @param {Finding} f */
function finding(f) {
  const tone = p.findingTone(f);
  const { subject } = f;
  const [first, ...rest] = f.message.split("\n");
  const title = p.entry(viewOf(f), h("span.kind", subject.kind), " ", p.nameOf(subject));
  return h(
    "li",
    p.mark(tone),
    h(
      "div",
      h("div.line.wrap", title, p.badge(tone, f.reason), subject.kind !== "Cluster" && p.clusterTag(subject.cluster)),
      h("p.message", first),
      rest.length > 0 && h("details", h("summary", "More"), h("p.message", rest.join("\n"))),
      f.hostnames &&
        h(
          "p.hosts",
          f.hostnames.map((name, i) => [i > 0 && ", ", p.link(p.hostHref(name), name)]),
        ),
      remedy(f),
    ),
  );
}

/**
 * @param {ClusterSummary} c
 * @param {{namespace: string, name: string}} gateway
 */
function gatewayHref(c, { namespace, name }) {
  return p.href("graph", { cluster: c.name, kind: "Gateway", namespace, name });
}

/** @param {ClusterSummary} c */
function stateBadge({ state, drained, severity }) {
  if (state === "Synced" && drained) return p.badge("warn", `Drained ${drained}%`);
  return state !== "Synced" && p.badge(severity === "Error" ? "bad" : "warn", state);
}

/**
 * @param {ClusterSummary} c
 * @param {number} shown how many of its Gateways are listed
 */
function tile(c, shown) {
  const to = p.href("cluster", { name: c.name });
  const state = tally({ ...c, warnings: c.errors ? 0 : c.warnings }) || p.plural(c.proxies.total, "proxy", "proxies");
  const more = c.gateways.slice(shown).length + (c.moreGateways ?? 0);
  const gateways = c.gateways.slice(0, shown).map((g) => {
    const name = `${g.namespace}/${g.name}`;
    const routes = h("span.muted", p.plural(g.routes, "route"));
    return h("li.line", p.mark(p.toneOf(g)), element("a", { href: gatewayHref(c, g), title: name }, name), routes);
  });
  return h(
    `div.tile.${p.toneOf(c)}`,
    h("div.line", p.entry(to, c.name), stateBadge(c) || h("span.state", state)),
    h("ul", gateways, more > 0 && h("li", p.link(to, `${p.number(more)} more`))),
  );
}
