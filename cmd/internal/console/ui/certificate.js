// The page of a certificate: what it is valid for, who serves it, and what is wrong with it.

/** @import { Certificate, CertificateUse, Context } from "./types.d.ts" */
import { orRefusal } from "./api.js";
import { h } from "./dom.js";
import { recentChanges } from "./history.js";
import * as p from "./parts.js";

/** The number of findings above the panels. The table of listeners marks the others. */
const shownFindings = 4;

/** The history of the last page. Finding it reads the whole log, so it is kept while the certificate stays the same. */
let kept = { key: "", found: /** @type {Parameters<typeof recentChanges>[0]} */ ([]) };

/** @param {Context} context */
export async function certificateView({ params, get }) {
  const { cluster, namespace, name = "" } = Object.fromEntries(params);
  const ref = { cluster, kind: "Secret", namespace, name };
  const use = await get("certificate", { cluster, namespace, name });
  const key = JSON.stringify([ref, use.certificate]);
  if (kept.key !== key || (Array.isArray(kept.found) && kept.found[0]?.live?.state === "Waiting")) {
    kept = { key, found: await orRefusal(get("history", { ...ref, limit: "5" })) };
  }
  const changes = recentChanges(kept.found, ref);
  const title = h("div.title", h("h1", h("span.kind", "Certificate"), " ", p.nameOf(ref)), p.clusterTag(cluster));
  if (!use.certificate) {
    const why = use.unchecked
      ? `This replica is still checking ${p.plural(use.unchecked, "object")}.`
      : "No listener serves a certificate from this Secret: it is missing, invalid or not in use.";
    return [title, h("div.callout.warn", p.mark("warn"), why), changes];
  }
  return [
    title,
    use.findings.slice(0, shownFindings).map((f) => p.callout(p.findingTone(f), f.reason, p.describe(f))),
    h("div.columns", h("div.stack", facts(use.certificate, use.notBefore ?? ""), changes), listeners(use)),
  ];
}

/**
 * @param {Certificate} c
 * @param {string} notBefore
 */
function facts(c, notBefore) {
  const left = (Date.parse(c.notAfter) - Date.now()) / 1000;
  const distance = left > 0 ? `in ${p.duration(left)}` : `${p.duration(-left)} ago`;
  const names = c.names.map((name) => h("code", name));
  const rows = [
    ["Names", names.length > 0 ? h("div.addresses", names) : "none"],
    ["Issuer", c.issuer],
    ["Valid from", p.date(notBefore)],
    ["Valid until", [p.date(c.notAfter), " ", p.badge(p.certificateTone(c), distance)]],
  ];
  const list = rows.map(([term, value]) => [h("dt", term), h("dd", value)]);
  return p.panel("Certificate", null, h("div.body", h("dl", list)));
}

/** @param {CertificateUse} use */
function listeners(use) {
  const rows = use.listeners.map((l) => [
    p.objectLink(l.owner),
    l.name,
    h("code", `${l.hostname ?? "*"}:${l.port}`),
    l.problem ? p.badge("bad", l.problem) : p.badge("good", "Valid"),
  ]);
  const more = use.moreListeners ? p.note(`And ${p.plural(use.moreListeners, "more listener")}.`) : null;
  return p.panel("Served by", null, p.table(["Owner", "Listener", "Accepts", "State"], rows), more);
}
