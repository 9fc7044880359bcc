// What differs between clusters.

/** @import { Context, Drift } from "./types.d.ts" */
import { element, h } from "./dom.js";
import * as p from "./parts.js";

const shown = 100;

/** @param {Context} context */
export async function driftView({ params, overview, get }) {
  const [o, all] = await Promise.all([overview, get("drift", Object.fromEntries(params))]);
  const none = o.clusterCount.total > 1 ? "All clusters serve the same." : "There is only one member cluster.";
  return [
    h(
      "div.title",
      h("h1", "Drift"),
      h("span.muted", "Objects that are not served alike in all clusters with their namespace"),
    ),
    p.form(
      "drift",
      "Filter",
      p.field(params, "namespace", "Namespace", "all"),
      p.field(params, "kind", "Kind", "any"),
      p.field(params, "name", "Name", "any"),
    ),
    p.unreadClusters(o),
    all.length > 0 ? all.slice(0, shown).map(object) : h("div.callout.good", p.mark("good"), none),
    all.length > shown && p.note(`And ${p.plural(all.length - shown, "more object")}: use a filter.`),
  ];
}

/** @param {Drift} d */
function object(d) {
  /** @type {Record<string, string>} */
  const marks = { RolledBack: " (rolled back)", NotLive: " (newest version not live)" };
  /** @type {(names: string[], missing?: boolean) => Node} */
  const clusters = (names, missing) => {
    const tags = names.map((cluster) => {
      const hasGraph = !missing && (d.kind === "Gateway" || p.isRoute(d.kind));
      const href = hasGraph
        ? p.href("graph", p.refParameters({ ...d, cluster }))
        : p.href("cluster", { name: cluster });
      return element("a.tag.entry", { href }, cluster, marks[d.outdated?.[cluster] ?? ""]);
    });
    return p.clusterTags(tags);
  };
  const others = d.others.map((g) => {
    const lines = g.differences ? p.differencesOf(g).map(p.difference) : "in a detail that is not shown";
    return [clusters(g.clusters, g.missing), g.missing ? p.badge("warn", "missing") : lines];
  });
  const rows = [[clusters(d.same), h("span.muted", "the most common version")], ...others];
  return p.panel(
    [h("span.kind", d.kind), " ", p.nameOf(d)],
    null,
    h("div.drift", p.table(["Clusters", "Difference"], rows)),
  );
}
