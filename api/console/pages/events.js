// The journal: what happened to the cluster, and what people did.

import { badge, brief, name, objectLink, time } from "../format.js";
import { heading, panel, tabs } from "../layout.js";
import { route } from "../route.js";
import { paged, table } from "../table.js";

/** @import {Json} from "../api.js" */
/** @import {Content} from "../dom.js" */

const KINDS = { "": "All", action: "Actions", leader: "Leaders", member: "Members", disk: "Disks", backup: "Backups", level: "Feature levels" };

/** @type {(entries: Json[]) => Content} */
export const eventTable = (entries) =>
  table(entries, (entry) => [entry.revision, entry.path], [
    ["When", 130, (entry) => time(entry.time)],
    ["What", 160, (entry) => (entry.operation ? name(entry.operation) : badge(entry.kind, ""))],
    ["Object", 0, (entry) => objectLink(entry.path)],
    ["Who", 190, (entry) => brief(entry.by && `${entry.by}${entry.address ? ` at ${entry.address}` : ""}`)],
    ["Why", 0, (entry) => brief([entry.reason, entry.detail].filter(Boolean).join(": "))],
  ], "There are no such events.");

/** @type {() => Content} */
export function events() {
  const { kind = "" } = route().query;
  return [heading("Events"), panel("Newest first", [tabs("kind", kind, KINDS), paged("events", { kind }, (data) => eventTable(data.events))])];
}
