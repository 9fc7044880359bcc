// The replicas, and the shards that they compile.

/** @import { Context, Replica, Shard, View } from "./types.d.ts" */
import { command } from "./commands.js";
import { element, h } from "./dom.js";
import * as p from "./parts.js";

/** @param {Context} context */
export async function replicasView({ get }) {
  const view = await get("view", { only: "none", omitlive: "true" });
  const { format } = view;
  const level = format && `format level ${format.level}${format.target > format.level ? ` of ${format.target}` : ""}`;
  const clusters = [...new Set(view.shards.map((s) => s.cluster))].sort();
  const heads = ["Cluster", "Shards, by their owner", "Load", "Moves"];
  return [
    h(
      "div.title",
      h("h1", "Replicas and shards"),
      h("span.muted", [`index ${view.index}`, level].filter(Boolean).join(" · ")),
    ),
    format?.behind?.map((l) => h("div.callout.warn", p.mark("warn"), `${l.kind} ${l.name}: ${l.remedy}`)),
    h(
      "div.cards",
      view.replicas.map((r) => card(r, view)),
    ),
    p.panel(
      p.plural(view.shards.length, "shard"),
      "each is a part of a cluster's namespaces",
      p.table(
        heads,
        clusters.map((name) => row(name, view)),
      ),
    ),
  ];
}

/**
 * @param {Replica} r
 * @param {View} view
 */
function card(r, view) {
  const working = r.drained || (r.role === "Nonvoter" && !r.noVote) ? "warn" : "good";
  const tone = r.live ? working : "bad";
  const behind = Math.max(view.index - r.applied, 0);
  const load = loadOf(view.shards.filter((s) => s.owner === r.id));
  const reported = {
    Applied: `index ${r.applied}${behind > 0 ? `, ${p.number(behind)} behind` : ""}`,
    Shards: `${p.number(r.shards)}${load > 0 ? `, ${p.percent(load)} of the load` : ""}`,
    Proxies: p.number(r.proxies),
  };
  const facts = { ...(r.live ? reported : { State: "it does not answer" }), Version: r.version, Admin: r.admin };
  return p.panel(
    h("span.line", p.mark(tone), r.id, owner(r.id, view)),
    [r.drained && p.badge("warn", "Drained"), " ", p.badge(r.role === "Follower" ? "plain" : tone, r.role)],
    h(
      "div.body",
      h(
        "dl",
        Object.entries(facts).map(([name, value]) => [h("dt", name), h("dd", value)]),
      ),
      r.drained
        ? command(["replica", "drain", r.id, "--undo"], "Give it shards again")
        : command(["replica", "drain", r.id], "Move its shards away, for maintenance"),
    ),
  );
}

/** @param {Shard[]} shards */
function loadOf(shards) {
  return shards.reduce((sum, s) => sum + s.loadPercent, 0);
}

/**
 * Returns the sign of a replica: its position, and one of five colours.
 * @param {string} id
 * @param {View} view
 * @param {string} [title]
 */
function owner(id, view, title) {
  const at = view.replicas.findIndex((r) => r.id === id);
  return element(`span.owner.colour${at % 5}`, { title }, at < 0 ? "?" : at + 1);
}

/**
 * @param {string} cluster
 * @param {View} view
 */
function row(cluster, view) {
  const shards = view.shards.filter((s) => s.cluster === cluster).sort((a, b) => a.from.localeCompare(b.from));
  const owners = shards.map((s) =>
    owner(s.owner, view, `shard ${s.id} of ${s.owner}: ${p.percent(s.loadPercent)} of the load`),
  );
  const moves = shards.map((s) => [
    s.next && h("div", `Shard ${s.id} is moving to ${s.next}.`),
    s.placed && h("div", `Shard ${s.id} is placed on ${s.placed}.`),
  ]);
  const load = loadOf(shards);
  return [
    p.clusterTag(cluster),
    h("div.owners", owners),
    load > 0 ? p.percent(load) : h("span.muted", "not measured yet"),
    moves,
  ];
}
