// The journal: what happened to the cluster, and what people did.

import { h } from "../dom.js";
import { badge, brief, json, name, now, objectLink, utcTime } from "../format.js";
import { filter, heading, note, panel, tabs } from "../layout.js";
import { href, route } from "../route.js";
import { ID_WIDTH, paged, table } from "../table.js";

/** @import {Json} from "../api.js" */
/** @import {Content} from "../dom.js" */

const KINDS = { "": "All", action: "Actions", leader: "Leaders", member: "Members", disk: "Disks", backup: "Backups", level: "Feature levels" };

/** @type {(entry: Json) => Content} */
const why = (entry) => [
  [entry.reason, entry.detail].filter(Boolean).join(": "),
  entry.arguments && h("details", {}, h("summary.muted", {}, "Arguments"), json(entry.arguments)),
];

/** @type {(entries: Json[]) => Content} */
export const eventTable = (entries) =>
  table(entries, (entry) => [entry.revision, entry.path], [
    ["When (UTC)", 180, (entry) => utcTime(entry.time)],
    ["What", 150, (entry) => (entry.operation ? name(entry.operation) : badge(entry.kind, ""))],
    ["Object", 190, (entry) => objectLink(entry.path), "wrap"],
    ["Who", 150, (entry) => brief(entry.by && `${entry.by}${entry.address ? ` at ${entry.address}` : ""}`), "wrap"],
    ["Why", 0, why, "wrap"],
    ["Revision", ID_WIDTH, (entry) => name(entry.revision), "number"],
  ], "There are no such events.");

/**
 * Completes a UTC time with the end of `rest`. Without a date, it means the latest such time. Returns null if it is invalid.
 * @type {(typed: string, rest: string, offsetMs?: number) => string | null}
 */
function completed(typed, rest, offsetMs = 0) {
  const [all, date, hour, clock = ""] = /^(\d{4}-\d\d-\d\d)?[ T]?(?:(\d\d?)(:\d\d(?::\d\d(?:\.\d{3})?)?)Z?)?$/.exec(typed.trim()) ?? [];
  const given = (hour?.padStart(2, "0") ?? "") + clock;
  const ms = offsetMs + Date.parse(`${date ?? new Date(now()).toISOString().slice(0, 10)}T${given}${rest.slice(given.length)}Z`);
  // The next hour still counts as today, so that a range can end in the near future.
  return all ? new Date(!date && ms > now() + 3_600_000 ? ms - 86_400_000 : ms).toJSON() : null;
}

/** @type {() => Content} */
export function events() {
  const { kind = "", path, from = "", until = "" } = route().query;
  const [since_time, until_time] = [completed(from, "00:00:00.000", -1), completed(until, "23:59:59.999")]; // since_time is exclusive.
  const rows = (from && !since_time) || (until && !until_time)
    ? note("Write a time as 03:12 or 2026-01-31 03:12, in UTC.")
    : paged("events", { kind, path, since_time, until_time }, (data) => eventTable(data.events ?? []));
  const filters = [filter("from", "From, e.g. 03:10 (UTC)"), filter("until", "Until (UTC)"), filter("path", "Object, e.g. /locks")];
  const changes = since_time && h("a", { href: href("watch", { prefix: path, since: since_time }) }, "Changes of the data since then");
  return [heading("Events", changes), panel("Newest first", [tabs("kind", kind, KINDS), rows], filters)];
}
