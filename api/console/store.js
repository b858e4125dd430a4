// Keeps the responses that the current page uses, and refreshes them in rounds. A page calls read() while it is drawn.

import { asProblem, node, send, withQuery } from "./api.js";
import { identity } from "./identity.js";

/** @import {Call, Json, Problem, Query} from "./api.js" */
/**
 * @typedef {object} Resource
 * @property {Call} call
 * @property {Json} [data] The latest response. It is kept while the node is unreachable.
 * @property {Problem} [error]
 * @property {number} time When the latest response or error arrived.
 * @property {number} [dataTime] When `data` was known to be current.
 * @property {boolean} [stale] Whether `data` came from the node's own copy because no leader responded.
 * @property {number} [sentTime] When the request in flight was sent.
 * @property {number} version Counts the requests, so that a late response cannot replace a newer one.
 */

export const ROUND_MS = 2000;
const HANG_MS = 7000;
const FORBIDDEN_RETRY_MS = 60_000; // Nodes log and throttle rejected requests, so the console rarely repeats them.
const LOCAL = /^(cluster|(stats|capacity|clients|slow-requests)$)/; // A node responds to these without a leader.

let draw = () => {};
let drawQueued = false;
let leaderless = false;

/** Draws the page again soon. Several calls are combined. */
export function redraw() {
  if (drawQueued) return;
  drawQueued = true;
  requestAnimationFrame(() => {
    drawQueued = false;
    drawNow();
  });
}

export function drawNow() {
  Object.assign(identity, { previous: identity.inView, inView: new Map() });
  draw();
}

/** @type {(call: Call) => Promise<Partial<Resource>>} */
async function fetchData(call) {
  const local = LOCAL.test(call.path);
  if (local || !leaderless || node.leader) {
    try {
      const { data } = await send(call);
      if (!local) leaderless = false;
      return { data, dataTime: Date.now(), stale: false };
    } catch (error) {
      const { status, code } = asProblem(error);
      if (local || ![503, 504].includes(status) || ["overloaded", "unreachable"].includes(code)) throw error;
      leaderless = true;
    }
  }
  const { data, headers } = await send({ ...call, query: { ...call.query, consistency: "stale" } });
  return { data, dataTime: Date.now() - Number(headers.get("Coord-Age-Ms") ?? NaN), stale: true };
}

/** @type {(resource: Resource) => Promise<void>} */
async function load(resource) {
  const version = ++resource.version;
  resource.sentTime ??= Date.now();
  const result = await fetchData(resource.call).catch((thrown) => {
    const error = asProblem(thrown);
    return error.code === "unreachable" ? { error } : { error, data: undefined, dataTime: undefined, stale: false };
  });
  if (version !== resource.version) return;
  Object.assign(resource, { error: undefined, sentTime: undefined, time: Date.now() }, result);
  redraw();
}

/**
 * Returns the current state of a GET request, and keeps it fresh for as long as each drawing of the page asks for it.
 * @type {(path: string, query?: Query) => Resource}
 */
export function read(path, query) {
  const { inView, previous } = identity;
  const url = withQuery(path, query);
  const resource = inView.get(url) ?? previous.get(url) ?? { call: { path, query }, time: 0, version: 0 };
  if (!resource.version) load(resource);
  inView.set(url, resource);
  return resource;
}

/** Reloads some resources, or everything in view. */
export async function refresh(resources = [...identity.inView.values()]) {
  const due = resources.filter(
    ({ error, time }) => time && (![401, 403].includes(error?.status ?? 0) || Date.now() - time > FORBIDDEN_RETRY_MS),
  );
  await Promise.all(due.map(load));
}

/** The token is checked even while updates are paused, so that a view does not outlast it. */
const poll = () => document.hidden || refresh(identity.paused ? [read("auth/me")] : undefined);

/** Summarizes the resources of the latest drawing. */
export function health() {
  const resources = [...identity.previous.values(), ...identity.inView.values()];
  const times = resources.flatMap(({ dataTime }) => dataTime ?? []);
  return {
    unreachable: resources.some(({ error }) => error?.code === "unreachable"),
    hangs: resources.some(({ call, sentTime }) => LOCAL.test(call.path) && sentTime && Date.now() - sentTime > HANG_MS),
    stale: resources.some(({ stale }) => stale),
    ageMs: times.length ? Date.now() - Math.min(...times) : NaN,
  };
}

/** @type {(drawPage: () => void) => Promise<never>} */
export async function run(drawPage) {
  draw = drawPage;
  drawNow();
  setInterval(redraw, 1000); // Relative times advance between rounds.
  document.addEventListener("visibilitychange", poll);
  for (;;) {
    await new Promise((resolve) => setTimeout(resolve, ROUND_MS));
    await poll();
  }
}
