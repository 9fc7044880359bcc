// Shows the view that the address names, and keeps it up to date.

/** @import { Child, Context } from "./types.d.ts" */
import { get, orRefusal, Refusal, takeSecret } from "./api.js";
import { certificateView } from "./certificate.js";
import { installControls } from "./controls.js";
import { drawEdges } from "./diagram.js";
import { h, part, patch } from "./dom.js";
import { driftView } from "./drift.js";
import { explainView } from "./explain.js";
import { clusterView, fleetView } from "./fleet.js";
import { failed, showFreshness, updated } from "./freshness.js";
import { graphView } from "./graph.js";
import { historyView } from "./history.js";
import { hostsView, hostView } from "./host.js";
import { objectsView, objectView } from "./objects.js";
import { mark } from "./parts.js";
import { replicasView } from "./replicas.js";
import { searchView } from "./search.js";

/** @type {Map<string, (context: Context) => Promise<Child>>} */
const views = new Map(
  Object.entries({
    "": fleetView,
    cluster: clusterView,
    search: searchView,
    graph: graphView,
    explain: explainView,
    history: historyView,
    drift: driftView,
    replicas: replicasView,
    objects: objectsView,
    object: objectView,
    certificate: certificateView,
    hosts: hostsView,
    host: hostView,
  }),
);

const main = part("main");
let loading = new AbortController();
let timer = 0;
/** The address whose view is on the page. @type {string | undefined} */
let shown;

/**
 * Returns the pause before the next update, in milliseconds. Views that are costly for the replica update less often.
 * @param {number} took the time of the last update
 */
function pauseAfter(took) {
  return Math.min(Math.max(2000, 10 * took), 30_000);
}

/** Returns the view that the address names, and its parameters. */
function route() {
  const [, name = "", parameters] = /^#?\/?([^?]*)\??(.*)$/s.exec(location.hash) ?? [];
  return { name, params: new URLSearchParams(parameters) };
}

/**
 * @param {string} title
 * @param {string} why
 */
function errorPage(title, why) {
  return [h("div.title", h("h1", title)), h("div.callout.bad", mark("bad"), why)];
}

/** @param {Child} content */
function show(content) {
  const next = h("main", content);
  if (shown === location.hash) {
    patch(main, next);
  } else {
    main.replaceChildren(...next.childNodes);
    scrollTo(0, 0);
    const typing = document.activeElement instanceof HTMLInputElement && route().name !== "search";
    if (shown !== undefined && !typing) main.focus({ preventScroll: true });
    shown = location.hash;
  }
  main.removeAttribute("aria-busy");
  document.title = `${main.querySelector("h1")?.textContent} · Fleetgate`;
  drawEdges();
}

async function update() {
  clearTimeout(timer);
  loading.abort();
  loading = new AbortController();
  const { signal } = loading;
  const { name, params } = route();
  const view = views.get(name) ?? (async () => errorPage("No such view", "The address names no view of the console."));
  const began = performance.now();
  let pause = pauseAfter(0);
  let done = false;
  /** @type {Child} */
  let amended;
  try {
    const overview = get("overview", {}, signal);
    /** @type {Context["amend"]} */
    const amend = (later) => {
      amended = later;
      if (done && !signal.aborted) show(later);
    };
    const content = orRefusal(
      view({ params, overview, amend, get: (page, parameters) => get(page, parameters ?? {}, signal) }),
    );
    const [summary, page] = await Promise.all([overview, content]);
    signal.throwIfAborted();
    pause = pauseAfter(performance.now() - began);
    show(page instanceof Refusal ? errorPage("The request was refused", page.message) : (amended ?? page));
    done = true;
    updated(summary, pause);
  } catch (err) {
    if (signal.aborted) return;
    const message = err instanceof Error ? err.message : String(err);
    const why = err instanceof TypeError ? `the server does not answer: ${message}` : message;
    if (shown !== location.hash) show(errorPage("No data", why));
    failed(why);
  }
  timer = setTimeout(() => document.hidden || update(), pause);
}

function navigate() {
  takeSecret();
  const { name, params } = route();
  for (const a of document.querySelectorAll("nav a")) {
    a.ariaCurrent = a.getAttribute("href") === `#/${name}` ? "page" : null;
  }
  const search = document.querySelector("input");
  if (search) search.value = (name === "search" && params.get("q")) || "";
  main.setAttribute("aria-busy", "true");
  update();
}

installControls();
addEventListener("hashchange", navigate);
addEventListener("online", update);
addEventListener("resize", drawEdges);
document.addEventListener("visibilitychange", () => document.hidden || update());
setInterval(showFreshness, 1000);
navigate();
