// What uses the disk, and the storage quotas.

import { h } from "../dom.js";
import { brief, count, name, number, objectLink, size, text } from "../format.js";
import { facts, heading, note, objectHeading, panel } from "../layout.js";
import { may } from "../rights.js";
import { bytesFromRoute, bytesParameter, href } from "../route.js";
import { createObject, deleteObject, editSettings } from "../settings.js";
import { LARGEST_PAGE, paged, table } from "../table.js";

/** @import {Json} from "../api.js" */
/** @import {Content} from "../dom.js" */

const onPaths = () => (may("manage", "/*") ? {} : { condition: "You also need manage on the paths of the quota." });

/** @type {(value: number, max: number) => Content} */
const share = (value, max) => [`${Math.round((100 * value) / (max || 1))}% `, h("progress", { value, max, "aria-hidden": "true" })];

/** @type {(data: Json) => Content} */
const usage = ({ bytes, count: total, children, complete, cursor }) => [
  facts({ Size: size(bytes), Objects: number(total) }),
  !complete && note("The count is incomplete, so these are lower bounds."),
  cursor && note("The next page may have larger entries."),
  table(children.toSorted((/** @type {Json} */ a, /** @type {Json} */ b) => b.bytes - a.bytes), (row) => row.path, [
    ["Path", 0, ({ path }) => (text(path).endsWith("/") ? name(path, href("storage", bytesParameter("path", path))) : objectLink(path))],
    ["Size", 110, (row) => size(row.bytes), "number"],
    ["Count", 110, (row) => count(row.count), "number", (row) => row.count],
    ["Share", 160, (row) => share(row.bytes, bytes), "number"],
  ], "Nothing is stored here."),
];

/** @type {(data: Json) => Content} */
const quotas = (data) =>
  table(data.quotas, (row) => row.name, [
    ["Quota", 180, (row) => name(row.name)],
    ["Paths", 0, (row) => brief(row.paths.map(text).join(", "))],
    ["Size", 110, (row) => size(row.bytes), "number"],
    ["Limit", 110, (row) => size(row.max_bytes), "number"],
    ["Used", 160, (row) => share(row.bytes, row.max_bytes), "number", (row) => row.bytes / row.max_bytes],
    ["Actions", 200, ({ name, paths, max_bytes, revision }) => [
      editSettings({ operation: "quota.put", kind: "quotas", name, revision }, { paths, max_bytes }, onPaths()),
      deleteObject("quotas", name, "The quota is removed, and its objects stay."),
    ], "actions"],
  ], "There are no storage quotas.");

/** @type {() => Content} */
export function storage() {
  const path = bytesFromRoute("path");
  const prefix = typeof path === "string" && path.startsWith("/kv/") && href("keys", { prefix: path.slice(4) });
  return [
    path ? objectHeading([["Storage", "storage"]], text(path)) : heading("Storage"),
    panel("Largest first", paged("usage", { path, limit: LARGEST_PAGE }, usage), prefix && h("a", { href: prefix }, "Browse the keys")),
    !path && panel("Quotas", paged("quotas", { prefix: "" }, quotas, "quotas_cursor"),
      createObject("quota", { paths: ["/kv/team-a/*"], max_bytes: 1_000_000_000 }, onPaths())),
  ];
}
