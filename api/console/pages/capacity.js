// How full each bounded resource of this node is.

import { h } from "../dom.js";
import { NONE, badge, count, number, size } from "../format.js";
import { loaded, note, panel } from "../layout.js";
import { read } from "../store.js";
import { capped, table } from "../table.js";

/** @import {Json} from "../api.js" */
/** @import {Content} from "../dom.js" */

const NOTABLE_PERCENT = 75;

/** @type {(row: Json, value: number | null) => Content} */
function amount(row, value) {
  if (value === null) return NONE;
  return row.unit === "bytes" ? size(value) : number(value);
}

/** @type {(row: Json) => number} */
const percent = (row) => (row.limit ? Math.round((100 * row.used) / row.limit) : 0);

/** @type {(row: Json) => Content} */
function fullness(row) {
  if (!row.limit) return NONE;
  return percent(row) >= NOTABLE_PERCENT ? badge(`${percent(row)}%`, "bad") : `${percent(row)}%`;
}

/** @type {(data: Json) => Content} */
const resources = (data) => [
  table(data.resources, (row) => row.name, [
    ["Resource", 190, (row) => h("span", { title: row.description }, row.name)],
    ["Used", 100, (row) => amount(row, row.used), "number"],
    ["Limit", 100, (row) => amount(row, row.limit), "number"],
    ["Full", 80, fullness, "number", percent],
    ["Rejected", 100, (row) => count(row.rejected, "bad"), "number", (row) => row.rejected],
    ["When it is full", 0, (row) => row.when_full, "wrap"],
  ], null),
  note(`The resources use ${size(data.used_bytes)} of their common ceiling of ${size(data.ceiling_bytes)}.`),
];

/** @type {() => Content} */
export const capacity = () => capped(panel("Capacity", loaded(read("capacity"), resources)));
