// The rates of requests and errors on a graph.

/** @import { Context, Graph, Rate, Traffic } from "./types.d.ts" */
import { h } from "./dom.js";
import * as p from "./parts.js";

/** The age from which rates are no longer shown, in milliseconds. A view updates at least every 30 s. */
const oldest = 45_000;

/** The last answer. It has no traffic if the request failed, as it does at a replica of an earlier release. */
let last = { key: "", at: 0, traffic: /** @type {Traffic | undefined} */ (undefined) };

/**
 * Asks for the rates of the graph that the address names. It never fails.
 * @param {Context} context
 */
export async function readTraffic({ params, get }) {
  try {
    last = { key: params.toString(), traffic: await get("traffic", Object.fromEntries(params)), at: performance.now() };
  } catch (err) {
    if (!(err instanceof DOMException && err.name === "AbortError")) last.traffic = undefined;
  }
}

/**
 * Returns the rates that were read last, if they are recent and of the graph that the address names.
 * @param {Context} context
 */
export function knownTraffic({ params }) {
  return last.key === params.toString() && performance.now() - last.at < oldest ? last.traffic : undefined;
}

/**
 * Returns what the rates on a graph stand for, or that there are none.
 * @param {Graph} graph
 */
export function trafficScope({ gateways, traffic }) {
  if (!gateways.some((g) => g.listeners.some((l) => l.protocol.startsWith("HTTP")))) return "";
  if (!traffic || traffic.proxies.good === 0) return "Requests: no data";
  const { good, total } = traffic.proxies;
  const of = good < total ? `, from only ${p.number(good)} of ${p.number(total)} proxies` : "";
  return `Requests of the last ${p.duration(traffic.seconds)}${of}`;
}

/**
 * Returns the line of a node with its rate, or nothing if it has no data.
 * @param {Rate | undefined} rate
 * @param {string} [scope] what it counts, if that is more than the node
 */
export function rateLine(rate, scope) {
  if (!rate) return null;
  const { requests, errors } = rate;
  const share = errors > 0 ? h("b.problem", `${p.percent((100 * errors) / requests)} 5xx`) : "no 5xx";
  return h(
    "div.rate",
    requests > 0 ? [h("b", perSecond(requests)), " · ", share] : "no requests",
    scope && [" ", h("span.muted.nowrap", `(${scope})`)],
  );
}

/**
 * Returns a line with the rate of refusals, or nothing if none was counted.
 * @param {number | undefined} rate
 * @param {string} how
 */
export function refusalLine(rate, how) {
  return rate ? h("div.refused", p.badge("warn", `${perSecond(rate)} refused`), " ", h("span.muted", how)) : null;
}

/** @param {number} rate */
function perSecond(rate) {
  return `${rate >= 100 ? p.number(Math.round(rate)) : Number(rate.toPrecision(2))}/s`;
}
