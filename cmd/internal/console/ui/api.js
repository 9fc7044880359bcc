// Reads the admin API.

/** @import { Pages, Parameters } from "./types.d.ts" */

/** The error of a request that was answered, and that would be refused again. */
export class Refusal extends Error {}

/** The flags with which commands reach the replicas that the console shows. @type {string[]} */
export let flags = [];

/** Moves the secret of `fleetgate console` from the address to the storage of this origin, so links do not have it. */
export function takeSecret() {
  const secret = new URLSearchParams(location.hash.slice(1)).get("secret");
  if (secret === null || !location.hash.startsWith("#secret=")) return;
  localStorage.setItem("secret", secret.replace(/\W/g, ""));
  history.replaceState(null, "", "#/");
}

/**
 * Returns a query string of the parameters that have a value.
 * @param {Parameters} parameters
 */
export function query(parameters) {
  const out = new URLSearchParams();
  for (const [name, values] of Object.entries(parameters)) {
    for (const value of [values].flat()) {
      if (value) out.append(name, value);
    }
  }
  return out.size > 0 ? `?${out}` : "";
}

/**
 * @template {keyof Pages} P
 * @param {P} page
 * @param {Parameters} parameters
 * @param {AbortSignal} signal
 * @returns {Promise<Pages[P]>}
 */
export async function get(page, parameters, signal) {
  const response = await fetch(`../v1/${page}${query(parameters)}`, {
    headers: { Accept: "application/json", "Fleetgate-Secret": localStorage.getItem("secret") ?? "" },
    cache: "no-store",
    signal: AbortSignal.any([signal, AbortSignal.timeout(30_000)]),
  });
  if (response.ok) {
    flags = new URLSearchParams(response.headers.get("Fleetgate-Flags") ?? "").getAll("flag");
    return response.json();
  }
  const isJSON = response.headers.get("Content-Type")?.startsWith("application/json");
  const why = String(isJSON ? (await response.json()).message : await response.text()).trim();
  throw response.status < 500 ? new Refusal(why) : new Error(why);
}

/**
 * Returns the refusal of a request in place of its answer, for parts that a view can do without.
 * @template T
 * @param {Promise<T>} request
 * @returns {Promise<T | Refusal>}
 */
export async function orRefusal(request) {
  try {
    return await request;
  } catch (err) {
    if (err instanceof Refusal) return err;
    throw err;
  }
}
