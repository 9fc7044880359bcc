// The parts of a policy's page that `fleetgate policy show` prints: its rules, its rollout, and what it refuses.

/** @import { Child, GlobalPolicy, PolicyDetails, PolicyShare, Tone } from "./types.d.ts" */
import { h } from "./dom.js";
import * as p from "./parts.js";

/**
 * The tones of the states of a rollout and of a Gateway. All others are warnings.
 * @type {Record<string, Tone>}
 */
const tones = { Programmed: "good", Finished: "good", LeftOut: "plain", Stopped: "bad", PolicyNotEnforced: "bad" };

/** @param {PolicyDetails} details */
export function policyPanels({ global, requests }) {
  return [
    (global || requests) &&
      h(
        "div.columns",
        global && rules(global),
        h("div.stack", counts({ global, requests }), global && rollout(global)),
      ),
    global && clusters(global),
  ];
}

/**
 * Returns the terms that have a value.
 * @param {[string, Child][]} rows
 */
function terms(rows) {
  const list = rows.map(([term, value]) => (value ? [h("dt", term), h("dd", value)] : null));
  return h("div.body", h("dl", list));
}

/** @param {PolicyShare} share */
function shareText({ requests, refused }) {
  const part = requests > 0 ? ` (${p.percent((100 * refused) / requests)})` : "";
  return `${p.number(refused)} of ${p.plural(requests, "request")}${part}`;
}

/** @param {GlobalPolicy} g */
function rules(g) {
  return p.panel(
    "Global policy",
    `generation ${g.generation}`,
    terms([
      ["Mode", p.badge(g.mode === "Report" ? "warn" : "plain", g.mode)],
      ...(g.checks ?? []).map(({ field, value }) => /** @type {[string, Child]} */ ([field, value])),
      ["Clusters", g.clusterSelector || "all"],
      ["Gateways", g.gatewaySelector || "all"],
      ["Until", g.until && p.date(g.until)],
    ]),
  );
}

/** @param {PolicyDetails} details */
function counts({ global, requests }) {
  if (!requests) return null;
  const { envoys, enforced, reported } = requests;
  if (envoys.good === 0) return p.panel("Requests", null, p.note("No proxy has answered."));
  const enforces = global?.mode === "Enforce";
  return p.panel(
    "Requests",
    `of ${envoys.good} of ${p.plural(envoys.total, "proxy", "proxies")}, since they started`,
    terms([
      ["Refused", (enforces || enforced.requests > 0) && shareText(enforced)],
      ["Report would have refused", (!enforces || reported.requests > 0) && shareText(reported)],
    ]),
  );
}

/** @param {GlobalPolicy} g */
function rollout({ rollout: { state, wave, waiting, refused }, emergency, soakSeconds, maxRefusedPercent }) {
  const pace = `each wave soaks for ${p.duration(soakSeconds)}, and may refuse ${maxRefusedPercent}%`;
  return p.panel(
    "Rollout",
    null,
    terms([
      ["State", p.badge(tones[state] ?? "warn", state)],
      ["Pace", emergency ? "emergency: all clusters at once" : pace],
      ["Refused in its waves", refused.requests > 0 && shareText(refused)],
      ["Current wave", wave?.join(", ")],
      ["Waiting", waiting?.join(", ")],
    ]),
  );
}

/** @param {GlobalPolicy} global */
function clusters(global) {
  const rows = (global.clusters ?? []).flatMap((c) => [
    ...(c.leftOut ? [[p.clusterTag(c.name), "", [p.badge("plain", "LeftOut"), h("p.message", c.leftOut)], ""]] : []),
    ...(c.gateways ?? []).map((g) => [
      p.clusterTag(c.name),
      p.objectLink({ ...g, cluster: c.name, kind: "Gateway" }),
      [p.badge(tones[g.state] ?? "warn", g.state), g.reason && h("p.message", g.reason)],
      g.generation > 0
        ? `generation ${g.generation}; ${g.envoys.good} of ${g.envoys.total} proxies are current`
        : "none",
    ]),
  ]);
  return p.panel("Where it is in force", null, p.table(["Cluster", "Gateway", "State", "Version"], rows));
}
