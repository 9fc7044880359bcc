// What the proxies do with a request.

/** @import { Child, Context, Explanation, Outcome, Tone } from "./types.d.ts" */
import { orRefusal, Refusal } from "./api.js";
import { command } from "./commands.js";
import { h } from "./dom.js";
import * as p from "./parts.js";

/** @type {Record<string, string>} */
const requirements = {
  ProxyProtocol: "the connection begins with a PROXY header",
  ClientCertificate: "the client has a trusted certificate",
  Authorization: "external authorization allows it",
  AllowedAddress: "the client's address is allowed",
  Credentials: "the client has valid credentials",
  Claims: "its token has the required claims",
  WithinLimits: "no rate limit is reached",
  PassesFirewall: "the firewall allows it",
};

/** @param {Context} context */
export async function explainView({ params, overview, get }) {
  const head = [
    h("div.title", h("h1", "Explain a URL")),
    p.form(
      "explain",
      "Explain",
      p.field(params, "method", "Method", "GET"),
      p.field(params, "url", "URL", "https://shop.example.com/cart"),
      p.field(params, "header", "Header", "x-beta: 1"),
      p.field(params, "from", "Client address"),
      p.field(params, "cluster", "Cluster", "all"),
    ),
  ];
  const { url: typed, method, from, cluster } = Object.fromEntries(params);
  if (!typed) return [head, p.note("This follows a request through the configuration of the proxies. None is sent.")];
  const url = typed.includes("://") ? typed : `https://${typed}`;
  const header = params.getAll("header");
  const found = await orRefusal(get("explain", { url, method: method?.toUpperCase() ?? "GET", header, from, cluster }));
  if (found instanceof Refusal) return [head, h("div.callout.bad", p.mark("bad"), found.message)];
  const options = [
    ["-X", method?.toUpperCase()],
    ["--from", from],
    ["--cluster", cluster],
    ...header.map((v) => ["-H", v]),
  ];
  const given = options.flatMap(([flag = "", value]) => (value ? [flag, value] : []));
  return [
    head,
    p.unreadClusters(await overview, cluster),
    found.length > 0 ? group(found).map(answer) : p.note("No Gateway listens on that port."),
    command(["explain", url, ...given], "The same in a terminal"),
  ];
}

/**
 * Groups the Gateways that answer alike. Failures come first.
 * @param {Explanation[]} all
 */
function group(all) {
  const groups = Map.groupBy(all, (e) =>
    JSON.stringify({ ...e, cluster: "", namespace: "", gateway: "", index: 0, failure: e.failure?.message }),
  );
  /** @type {(gateways: Explanation[]) => number} */
  const fails = ([e]) => Number(e?.failure !== undefined || e?.outcomes?.some((o) => outcomeTone(o) === "bad"));
  return [...groups.values()].sort((a, b) => fails(b) - fails(a));
}

/**
 * @param {Outcome} o
 * @returns {Tone}
 */
function outcomeTone({ action, status = 0 }) {
  if (action === "Close" || status >= 500) return "bad";
  return status >= 400 ? "warn" : "good";
}

/**
 * @param {Outcome} o
 * @param {boolean} refused whether clients give up before they get this far
 */
function outcome(o, refused) {
  const { backend: b } = o;
  const texts = {
    Forward: b && `Forwards to ${b.kind} ${p.nameOf(b)}${b.port ? `:${b.port}` : ""}`,
    Redirect: `Redirects (${o.status}) to ${o.location}`,
    Respond: `Answers ${o.status}`,
    Close: "Accepts no connection",
  };
  const rewritten = (o.host ?? "") + (o.path ?? "");
  const details = [
    o.action === "Forward" && b && p.plural(b.endpoints, "ready endpoint"),
    rewritten && `as ${rewritten}`,
  ];
  const tone = refused && outcomeTone(o) === "good" ? "plain" : outcomeTone(o);
  return h(
    "div",
    h("div.line", p.mark(tone), h("b", o.percent < 100 && `${p.percent(o.percent)}: `, texts[o.action])),
    h("p.message", [...details, o.reason, o.body].filter(Boolean).join(" · ")),
  );
}

/** @param {Explanation} e */
function refusal({ failure }) {
  return failure && [h("div.line", p.mark("bad"), h("b", failure.reason)), h("p.message", p.describe(failure))];
}

/** @param {Explanation[]} gateways that answer alike */
function answer(gateways) {
  const [e] = gateways;
  if (!e) return null;
  const { kind, namespace, name = "" } = e.routeRef ?? {};
  /** @type {(label: string, ...content: Child[]) => Child} */
  const step = (label, ...content) => h("div", h("h3", label), content);
  /** @type {(g: Explanation) => string} */
  const graph = ({ cluster, namespace: own, gateway }) =>
    p.href(
      "graph",
      kind ? { cluster, kind, namespace, name } : { cluster, kind: "Gateway", namespace: own, name: gateway },
    );
  const names = [...new Set(gateways.map((g) => `${g.namespace}/${g.gateway}`))];
  const clusters = [...new Map(gateways.map((g) => [g.cluster, g])).values()];
  const provided = (e.requires ?? []).map((r) => requirements[r] ?? r);
  return p.panel(
    `In ${p.plural(clusters.length, "cluster")}`,
    h(
      "span.links.wrap",
      clusters.map((g) => p.entry(graph(g), g.cluster)),
    ),
    h(
      "div.steps",
      step("Gateway", names.join(", "), h("div.muted", e.listener && `listener ${e.listener}`)),
      step("Hostname", h("code", e.hostname || "none matches")),
      step("Route", kind ? p.link(graph(e), e.route) : e.route || "none matches"),
      step(
        "Answer",
        refusal(e),
        e.outcomes?.map((o) => outcome(o, e.failure !== undefined)),
        provided.length > 0 && h("p", `Only if ${provided.join(", and ")}.`),
      ),
    ),
    e.notes?.map((text) => p.note(text)),
    e.others && p.note(`These match too, with a lower precedence: ${e.others.join("; ")}`),
    e.policies && p.policyTable(e.policies, e.cluster),
  );
}
