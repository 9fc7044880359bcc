// Tells how old the data on the page is, and what the replica that answers cannot know.

/** @import { Overview } from "./types.d.ts" */
import { h, part, patch } from "./dom.js";
import { clock, duration, mark, number, toneOf } from "./parts.js";

/** How long an update may be overdue before the page counts as stale, in milliseconds. */
const patience = 8000;

const last = { at: 0, due: Number.POSITIVE_INFINITY, failure: "", notice: "" };

/**
 * Notes an update.
 * @param {Overview} overview
 * @param {number} next in how many milliseconds the next one begins
 */
export function updated(overview, next) {
  Object.assign(last, { at: Date.now(), due: Date.now() + next + patience, failure: "", notice: noticeOf(overview) });
  const problems = overview.errors || overview.warnings;
  patch(part("#alarm"), h("span", problems > 0 && h(`span.badge.${toneOf(overview)}`, number(problems))));
  showFreshness();
}

/**
 * Notes that an update has failed.
 * @param {string} why
 */
export function failed(why) {
  last.failure = why;
  showFreshness();
}

/** @param {Overview} overview */
function noticeOf({ notice = "", edgeReplica: edge }) {
  if (!edge) return notice;
  const since = edge.current ? `at ${clock(new Date(edge.current))}` : "at an unknown time";
  const copy = edge.connected ? "" : ` It is cut off from the group; its copy was current ${since}.`;
  return `This is an edge replica, which knows only the cluster ${edge.cluster}.${copy}`;
}

export function showFreshness() {
  const stale = last.failure !== "" || Date.now() > last.due;
  if (last.at === 0 && !stale) return;
  const age = duration((Date.now() - last.at) / 1000);
  const label = last.at === 0 ? "No data" : `${stale ? "Stale" : "Live"} · ${age} ago`;
  patch(part("#freshness"), h("span", mark(stale ? "bad" : "good"), label));
  document.body.classList.toggle("stale", stale);
  const why = last.failure || "the update is overdue";
  const old = stale && last.at > 0 && `This page is stale: it shows the state of ${clock(new Date(last.at))} (${why}).`;
  const text = old || last.notice;
  patch(part("#notice"), h("div", text && h(old ? "p.bad" : "p.warn", text)));
}
