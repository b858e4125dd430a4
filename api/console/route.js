// The route is the part of the URL after "#". It holds the page, its filters and its tabs, so that any view can be shared.

import { at, withQuery } from "./api.js";

/** @import {Bytes, Query} from "./api.js" */

/** @type {(text: string) => string} */
function decode(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

export function route() {
  const [path, ...search] = location.hash.replace(/^#\/?/, "").split("?");
  return { path, parts: path.split("/").map(decode), query: Object.fromEntries(new URLSearchParams(search.join("?"))) };
}

/** @type {(path: string, query?: Query) => string} */
export const href = (path, query) => `#/${withQuery(path, query)}`;

/**
 * Returns the current route with some parameters changed. A change returns to the first page of every list, or only of the list
 * whose cursor is named.
 * @type {(changes: Query, cursor?: string) => string}
 */
export function changed(changes, cursor) {
  const { path, query } = route();
  const kept = Object.entries(query).filter(([name]) => !new RegExp(`^${cursor ?? "(.*_)?cursor"}(64)?$`).test(name));
  return href(path, { ...Object.fromEntries(kept), ...changes });
}

/**
 * Returns the parameter for a value that may be binary. Binary values use base64, and their parameter's name ends in "64".
 * @type {(name: string, value: Bytes) => Query}
 */
export const bytesParameter = (name, value) => (typeof value === "string" ? { [name]: value } : { [`${name}64`]: value.base64 });

/** @type {(name: string) => Bytes} */
export function bytesFromRoute(name) {
  const { query } = route();
  return query[`${name}64`] ? { base64: query[`${name}64`] } : (query[name] ?? "");
}

/**
 * Returns the route for an object's path as it appears in events and leases, or null if the object has no page.
 * @type {(path: Bytes) => string | null}
 */
export function hrefOfObject(path) {
  if (typeof path !== "string") return null;
  const [, kind, name = ""] = /^\/([^/]+)(?:\/(.*))?$/s.exec(path) ?? [];
  if (kind === "kv") return href("keys", name.endsWith("*") ? { prefix: name.slice(0, -1) } : { key: name });
  if (kind === "znodes") return href(at`znodes/tree/${name.replace(/\/?\*$/, "")}`);
  const task = kind === "queues" && /^(.*)\/tasks\/(\d+)$/s.exec(name);
  if (task) return href(at`queues/${task[1]}/tasks/${task[2]}`);
  if (kind === "groups") return href(at`groups/${name.replace(/\/(members|shards|broadcasts)\/.*$/s, "")}`);
  if (["locks", "leases", "elections", "queues", "schedules"].includes(kind)) return href(at`${kind}/${name}`);
  if (["once", "counters", "latches", "barriers", "limits", "breakers", "commits"].includes(kind)) return href(at`more/${kind}/${name}`);
  return { cluster: href(""), auth: href("access"), quotas: href("storage") }[kind] ?? null;
}
