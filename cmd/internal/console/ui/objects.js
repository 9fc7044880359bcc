// Lists of routes, tenants, policies and certificates, and the pages of the objects that have no graph.

/** @import { Child, Condition, Context, Finding, ListenerOwner, Parent, Ref, Tone, View } from "./types.d.ts" */
import { orRefusal } from "./api.js";
import { element, h } from "./dom.js";
import { recentChanges } from "./history.js";
import * as p from "./parts.js";
import { policyPanels } from "./policy.js";

const pageSize = "100";
const certificateHeads = ["Secret", "Names", "Issuer", "Valid until", "Served by", "Cluster"];

/**
 * The lists, each with the objects that it asks for.
 * @type {Map<string, {title: string, only: string, heads: string[], rows: (view: View) => Child[][]}>}
 */
const lists = new Map(
  Object.entries({
    routes: {
      title: "Routes",
      only: "routes",
      heads: ["Route", "Hostnames", "Requests", "Cluster"],
      rows: (/** @type {View} */ { routes }) =>
        routes.map((r) => [
          p.objectLink(r),
          p.hostnamesOf(r).join(", ") || "any host",
          state(ourConditions(r.parents), r.failure, r.parents.length > 0 ? "Served" : ""),
          p.clusterTag(r.cluster),
        ]),
    },
    tenants: {
      title: "Tenants",
      only: "listenersets",
      heads: ["ListenerSet", "Hostnames", "Gateway", "State", "Cluster"],
      rows: (/** @type {View} */ { listenerSets }) =>
        listenerSets.map((s) => [
          p.objectLink({ ...s, kind: "ListenerSet" }),
          [...new Set(s.listeners.map((l) => l.hostname ?? "any host"))].join(", "),
          s.gateway,
          state(setConditions(s), s.failure, setConditions(s).length > 0 ? "Served" : ""),
          p.clusterTag(s.cluster),
        ]),
    },
    policies: {
      title: "Policies",
      only: "policies",
      heads: ["Policy", "Applies at", "State", "Cluster"],
      rows: (/** @type {View} */ { policies }) =>
        policies.map((policy) => [
          p.objectLink(policy),
          policy.ancestors.map((a) => a.parent).join(", "),
          state(ourConditions(policy.ancestors), policy.failure, policy.ancestors.length > 0 ? "Accepted" : ""),
          p.clusterTag(policy.cluster),
        ]),
    },
    certificates: {
      title: "Certificates of Gateways",
      only: "gateways",
      heads: certificateHeads,
      rows: (/** @type {View} */ { gateways }) => gateways.flatMap((g) => certificates(g, "Gateway")),
    },
    "tenant-certificates": {
      title: "Certificates of tenants",
      only: "listenersets",
      heads: certificateHeads,
      rows: (/** @type {View} */ { listenerSets }) => listenerSets.flatMap((s) => certificates(s, "ListenerSet")),
    },
  }),
);

/** @param {Parent[]} parents */
function ourConditions(parents) {
  return parents.filter((parent) => !parent.controller).flatMap((parent) => parent.conditions);
}

/**
 * Returns the message of a bad condition, or of the condition ResolvedRefs that it refers to. As in api.Cause, a
 * condition without a code may refer to ResolvedRefs too.
 * @param {Condition} bad
 * @param {Condition[]} conditions
 */
function messageOf(bad, conditions) {
  const references = conditions.find((c) => c.type === "ResolvedRefs" && c.status === "False");
  if (!references) return bad.message;
  if (bad.code === "UnresolvedRefs") return references.message;
  const mayRefer = !bad.code && bad.type === "Accepted" && ["Invalid", "NoValidCACertificate"].includes(bad.reason);
  return mayRefer ? `${bad.message}; ${references.message}` : bad.message;
}

/**
 * Returns the worst problem of an object.
 * @param {Condition[]} conditions
 * @param {Finding} [failure]
 * @returns {{tone: Tone, reason: string, message: string} | undefined}
 */
function worstProblem(conditions, failure) {
  const [bad, warning] = ["bad", "warn"].map((tone) => conditions.find((c) => p.conditionTone(c) === tone));
  if (bad) return { tone: "bad", reason: bad.reason, message: messageOf(bad, conditions) };
  if (failure) return { tone: "bad", reason: failure.reason, message: p.describe(failure) };
  return warning && { tone: "warn", reason: warning.reason, message: warning.message };
}

/**
 * Returns the worst problem of an object with its message, or else a word that says that it has none.
 * @param {Condition[]} conditions
 * @param {Finding | undefined} failure
 * @param {string} fine "" = the object has no status
 */
function state(conditions, failure, fine) {
  const problem = worstProblem(conditions, failure);
  if (problem) return [p.badge(problem.tone, problem.reason), h("p.message", problem.message)];
  if (conditions.some((c) => !c.severity)) return p.badge("plain", "Unknown");
  return fine ? p.badge("good", fine) : p.badge("plain", "No status");
}

/** @param {ListenerOwner} set */
function setConditions({ listeners, conditions }) {
  return [...listeners.flatMap((l) => l.conditions), ...conditions];
}

/**
 * Returns a row for each certificate of a Gateway or a ListenerSet.
 * @param {ListenerOwner} owner
 * @param {string} kind
 */
function certificates(owner, kind) {
  const all = owner.listeners.flatMap((l) => l.certificates ?? []);
  return [...new Map(all.map((c) => [`${c.secret} ${c.problem}`, c])).values()].map((c) => [
    h("span.line", p.mark(p.certificateTone(c)), p.entry(p.certificateHref(owner.cluster, c.secret), c.secret)),
    c.names.join(", "),
    c.issuer,
    [p.date(c.notAfter), " ", c.problem && p.badge(p.certificateTone(c), c.problem)],
    p.objectLink({ ...owner, kind }),
    p.clusterTag(owner.cluster),
  ]);
}

/** @param {Context} context */
export async function objectsView({ params, get }) {
  const { list: name = "routes", cluster, namespace, name: object, selector } = Object.fromEntries(params);
  const list = lists.get(name);
  if (!list) return [h("div.title", h("h1", "No such list")), p.link(p.href("objects"), "Routes")];
  const filters = { cluster, namespace, name: object, selector };
  const view = await get("view", { ...filters, only: list.only, limit: pageSize, continue: params.get("from") ?? "" });
  const rows = list.rows(view);
  const others = [...lists].map(([id, { title }]) => p.link(p.href("objects", { list: id, ...filters }), title));
  return [
    h("div.title", h("h1", list.title), h("span.links.wrap", p.link(p.href("hosts"), "Hostnames"), others)),
    p.form(
      "objects",
      "Filter",
      element("input", { type: "hidden", name: "list", value: name }),
      p.field(params, "cluster", "Cluster", "all"),
      p.field(params, "namespace", "Namespace", "all"),
      p.field(params, "name", "Whole name", "any"),
      p.field(params, "selector", "Labels", "team=shop"),
    ),
    p.panel(
      `${p.number(rows.length)} on this page`,
      view.continue && p.link(p.href("objects", { list: name, ...filters, from: view.continue }), "Next page"),
      rows.length > 0 ? p.table(list.heads, rows) : p.note("None is found."),
    ),
  ];
}

/**
 * Returns the panel of some conditions, each with what it is about.
 * @param {[string, Condition[]][]} parts
 */
function conditionsPanel(parts) {
  const rows = parts.flatMap(([of, all]) =>
    all.map((c) => [
      [h("span.line.nowrap", p.mark(p.conditionTone(c)), `${c.type}: ${c.status}`), h("div.muted", of)],
      [c.reason, h("p.message", c.message)],
    ]),
  );
  return p.panel("Conditions", null, rows.length > 0 ? p.table(["Condition", "Reason"], rows) : p.note("It has none."));
}

/** @param {ListenerOwner} set */
function tenantPage(set) {
  const [namespace, name = ""] = (set.gateway ?? "").split("/");
  const served = certificates(set, "ListenerSet");
  const listeners = set.listeners.map((l) => [
    l.name,
    h("code", `${l.protocol} ${l.hostname ?? "*"}:${l.port}`),
    p.plural(l.attachedRoutes, "route"),
  ]);
  const routes = p.href("objects", { cluster: set.cluster, namespace: set.namespace });
  return [
    p.panel(
      "Listeners",
      h(
        "span.links",
        p.objectLink({ cluster: set.cluster, kind: "Gateway", namespace, name }),
        p.link(routes, "Routes of its namespace"),
      ),
      p.table(["Name", "Accepts", "Attached"], listeners),
    ),
    served.length > 0 && p.panel("Certificates", null, p.table(certificateHeads, served)),
    conditionsPanel([
      ["", set.conditions],
      ...set.listeners.map((l) => /** @type {[string, Condition[]]} */ ([`Listener ${l.name}`, l.conditions])),
    ]),
  ];
}

/** The history of the last page. Finding it reads the whole log, so it is kept while the object stays the same. */
let kept = { key: "", found: /** @type {Parameters<typeof recentChanges>[0]} */ ([]) };

/** @param {Context} context */
export async function objectView({ params, get, overview }) {
  const { cluster, kind = "", namespace, name = "" } = Object.fromEntries(params);
  /** @type {Ref} */
  const ref = { cluster, kind, namespace, name };
  const only = kind === "ListenerSet" ? "listenersets" : "policies";
  const view = await get("view", { only, cluster, namespace, name, limit: pageSize });
  const [set] = view.listenerSets;
  const policy = view.policies.find((each) => each.kind === kind);
  const key = JSON.stringify([ref, set, policy]);
  if (kept.key !== key || (Array.isArray(kept.found) && kept.found[0]?.live?.state === "Waiting")) {
    kept = { key, found: await orRefusal(get("history", { ...p.refParameters(ref), limit: "5" })) };
  }
  // Only a leader has the details, and the page must also work without one.
  const asks = policy && kind === "AccessPolicy" && (await overview).leader;
  const details = asks && (await get("policy", p.refParameters(ref)).then(policyPanels, (err) => p.note(err.message)));
  const conditions = set ? setConditions(set) : ourConditions(policy?.ancestors ?? []);
  const problem = worstProblem(conditions, (set ?? policy)?.failure);
  return [
    h("div.title", h("h1", h("span.kind", kind), " ", p.nameOf(ref)), p.clusterTag(cluster)),
    problem && p.callout(problem.tone, problem.reason, problem.message),
    set && tenantPage(set),
    details,
    policy && conditionsPanel(policy.ancestors.map((a) => [`At ${a.parent}`, a.conditions])),
    !set && !policy && p.noSuchObject(),
    recentChanges(kept.found, p.refParameters(ref)),
  ];
}
