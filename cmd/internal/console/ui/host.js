// The list of hostnames, and the page of one: where it is served, its DNS records, and what differs.

/** @import { Child, Context, Host, HostDNS, HostGateway, Tone } from "./types.d.ts" */
import { command } from "./commands.js";
import { element, h } from "./dom.js";
import * as p from "./parts.js";
import { rateLine, refusalLine } from "./traffic.js";

/**
 * The tones of the states in DNS and of the results of probes. All others are warnings.
 * @type {Record<string, Tone>}
 */
const tones = {
  Published: "good",
  Written: "good",
  Alive: "good",
  Unmanaged: "plain",
  Standby: "plain",
  Unprobed: "plain",
  NotPublished: "bad",
  NotInZone: "bad",
  Dead: "bad",
};

/** @param {string} state */
function stateBadge(state) {
  return p.badge(tones[state] ?? "warn", state);
}

/** @param {string[]} all */
function codes(all) {
  return h(
    "div.addresses",
    all.map((text) => h("code", text)),
  );
}

/** @param {Context} context */
export async function hostsView({ params, get }) {
  const { q, cluster, from } = Object.fromEntries(params);
  const page = await get("hosts", { q, cluster, limit: "100", continue: from });
  const rows = page.items.map(({ hostname, clusters, routes, dns }) => [
    p.entry(p.hostHref(hostname), hostname),
    p.clusterTags(clusters.map((name) => h("span", p.clusterTag(name)))),
    p.number(routes),
    [stateBadge(dns.state), codes(dns.targets ?? [])],
    (dns.findings ?? []).map((f) => [p.badge(p.findingTone(f), f.reason), h("p.message", f.message)]),
  ]);
  const heads = ["Hostname", "Clusters", "Routes", "DNS", "Problem in DNS"];
  return [
    h("div.title", h("h1", "Hostnames")),
    p.form(
      "hosts",
      "Filter",
      p.field(params, "q", "Part of the name", "any"),
      p.field(params, "cluster", "Cluster", "all"),
    ),
    p.panel(
      `${p.number(rows.length)} on this page`,
      page.continue && p.link(p.href("hosts", { q, cluster, from: page.continue }), "Next page"),
      rows.length > 0 ? p.table(heads, rows) : p.note("None is found."),
    ),
  ];
}

/** @param {Context} context */
export async function hostView({ params, get, overview }) {
  const name = params.get("name") ?? "";
  const [host, summary] = await Promise.all([get("host", { name }), overview]);
  const title = h("h1", h("span.kind", "Hostname"), " ", host.hostname);
  if (!host.found) return [h("div.title", title), h("div.callout.warn", p.mark("warn"), "No route serves it.")];
  const example = host.hostname.replace("*", "www");
  const scheme = host.gateways.some((g) => g.certificates) ? "https" : "http";
  const links = [
    p.link(p.href("explain", { url: `${scheme}://${example}` }), "Explain a request"),
    p.link(p.href("history", { host: example }), "Changes of this host"),
    p.link(p.href("hosts"), "All hostnames"),
  ];
  const covered = host.hostname.startsWith("*") && host.hostname !== name;
  const heads = ["Gateway", "Working matches", "DNS", "Addresses and probes", "Certificates", "Policies"];
  return [
    h("div.title", title, h("span.links", links)),
    covered && h("p.facts", `${name} has no route of its own, and is served as ${host.hostname}`),
    p.unreadClusters(summary),
    (host.dns.findings ?? []).slice(0, 6).map((f) => p.callout(p.findingTone(f), f.reason, f.message)),
    differences(host),
    p.panel("Gateways", null, p.table(heads, host.gateways.map(gatewayRow)), more(host.moreGateways)),
    rates(host),
    h("div.columns", h("div.stack", records(host.dns), commands(host)), routes(host)),
  ];
}

/** @param {number | undefined} n */
function more(n) {
  return n ? p.note(`And ${p.number(n)} more.`) : null;
}

/** @param {HostGateway} g */
function gatewayName(g) {
  return h("div.line.wrap", p.clusterTag(g.cluster), p.link(p.href("graph", p.refParameters(g)), p.nameOf(g)));
}

/**
 * @param {HostGateway} g
 * @returns {Child[]}
 */
function gatewayRow(g) {
  const { good, total } = g.matches;
  return [
    [gatewayName(g), g.drained ? p.badge("warn", `Drained ${g.drained}%`) : null],
    h("span.line.nowrap", p.mark(good < total || total === 0 ? "bad" : "good"), `${good} of ${total}`),
    [stateBadge(g.reason), h("p.message", g.message)],
    g.addresses.map((a) =>
      h(
        "div.line.nowrap",
        h("code", a.address),
        stateBadge(a.probe),
        a.unchecked ? h("span.muted", "not checked from outside,") : null,
        h("span.muted", a.inDNS ? "in DNS" : "not in DNS"),
      ),
    ),
    (g.certificates ?? []).map((c) =>
      h(
        "div",
        p.link(p.certificateHref(g.cluster, c.secret), c.secret),
        " ",
        h("span.muted.nowrap", `until ${c.notAfter.slice(0, 10)}`),
        " ",
        c.problem && p.badge(p.certificateTone(c), c.problem),
      ),
    ),
    (g.policies ?? []).map((policy) => {
      const list = p.href("objects", { list: "policies", namespace: policy.namespace, name: policy.name });
      return h(
        "div",
        policy.global ? p.link(list, `${policy.name} (global)`) : p.objectLink(policy),
        " ",
        policy.reports && p.badge("plain", "Report"),
      );
    }),
  ];
}

/** @param {string[]} fleets Gateways, as cluster/namespace/name */
function gatewayTags(fleets) {
  return p.clusterTags(
    fleets.map((fleet) => {
      const [cluster, namespace, name] = fleet.split("/");
      return element("a.tag", { href: p.href("graph", { cluster, kind: "Gateway", namespace, name }) }, fleet);
    }),
  );
}

/** @param {Host} host */
function differences(host) {
  const rows = host.differences.map(({ match, worksAt, gaps }) => [
    h("code", match),
    gaps.map(({ reason, message, gateways }) => [
      h("div.line.wrap", p.badge(reason === "BroaderMatch" ? "warn" : "bad", reason), gatewayTags(gateways)),
      h("p.message", message),
    ]),
    worksAt.length > 0 ? gatewayTags(worksAt) : "no Gateway",
  ]);
  const table = p.table(["Match", "Fails or is missing at", "Works at"], rows);
  return rows.length > 0 && p.panel("Matches that do not work everywhere", null, table, more(host.moreDifferences));
}

/** @param {Host} host */
function rates({ gateways }) {
  const noData = () => h("span.muted", "no data");
  const rows = gateways.map((g) => {
    const { proxies, seconds, routes, routesRefused, backends, ports, gatewayRefused } = g.rates;
    const period = proxies.good > 0 ? `, last ${p.duration(seconds)}` : "";
    return [
      [gatewayName(g), h("div.muted", `${proxies.good} of ${p.plural(proxies.total, "proxy", "proxies")}${period}`)],
      [rateLine(routes) ?? noData(), refusalLine(routesRefused, "with 401, 403 or 429")],
      rateLine(backends) ?? noData(),
      rateLine(ports) ?? noData(),
      refusalLine(gatewayRefused, "by policies") ?? h("span.muted", "none counted"),
    ];
  });
  const heads = ["Gateway", "Its routes (needs routeMetrics)", "Its backends", "Its ports", "The whole Gateway"];
  return p.panel("Requests", "each figure may include other hostnames", p.table(heads, rows));
}

/** @param {HostDNS} dns */
function records({ state, targets, answer }) {
  const answered = answer?.targets ? codes(answer.targets) : "nothing";
  /** @type {[string, Child][]} */
  const rows = [
    ["State", stateBadge(state)],
    ["DNSEndpoint", targets ? codes(targets) : "none"],
    ["Name servers answer", answer ? (answer.error ?? answered) : "not asked"],
  ];
  const list = rows.map(([term, value]) => [h("dt", term), h("dd", value)]);
  return p.panel("DNS", null, h("div.body", h("dl", list)));
}

/** @param {Host} host */
function commands({ hostname, dns }) {
  return p.panel(
    "Commands",
    null,
    h(
      "div.body",
      command(["host", "show", hostname], "Show it in a terminal"),
      dns.state === "Unused" && command(["host", "prune"], "Delete the records of all unused hostnames now"),
    ),
  );
}

/** @param {Host} host */
function routes(host) {
  const rows = host.routes.map((r) => [
    p.objectLink(r),
    p.clusterTag(r.cluster),
    r.finding ? p.badge(p.findingTone(r.finding), r.finding.reason) : p.badge("good", "Valid"),
  ]);
  const table = rows.length > 0 ? p.table(["Route", "Cluster", "State"], rows) : p.note("It has none.");
  return p.panel("Routes", null, table, more(host.moreRoutes));
}
