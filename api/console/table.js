// Tables, and lists that the server filters and returns by pages.

import { h } from "./dom.js";
import { identity } from "./identity.js";
import { loaded, note } from "./layout.js";
import { readsAll } from "./rights.js";
import { bytesFromRoute, bytesParameter, changed } from "./route.js";
import { read, redraw } from "./store.js";

/** @import {Json, Query} from "./api.js" */
/** @import {Content} from "./dom.js" */
/**
 * A column has a heading, a width in pixels, a function that returns a row's cell, and optionally a class and a number to
 * sort by. Columns of width 0 share the remaining space.
 * @typedef {[string, number, (row: Json) => Content, ("number" | "actions" | "wrap")?, ((row: Json) => number)?]} Column
 */

export const PAGE_SIZE = 100;
export const LARGEST_PAGE = 1000;
/** These columns fit a token, revision or task ID of 15 digits, and a lease ID. */
export const ID_WIDTH = 145, LEASE_WIDTH = 160;
const FLEXIBLE_MIN_WIDTH = 150;
const WIDE = 180;

/** @type {(id: string, column: Column) => Content} */
function header(id, [title, width, , kind, sortBy]) {
  const order = identity.orders.get(id);
  const sign = order?.title === title ? order.sign : 0;
  const onclick = () => {
    identity.orders.set(id, { title, sign: [1, -1, 0][sign + 1] });
    redraw();
  };
  const attributes = { scope: "col", class: kind, style: width ? `width:${width}px` : null, "aria-sort": ["descending", null, "ascending"][sign + 1] };
  return h("th", attributes, sortBy ? h("button", { onclick, title: "Sort the rows of this page" }, title) : title);
}

/** Limits the height of a table, so that the next panel stays in sight. @type {(panel: Content) => Content} */
export const capped = (panel) => h("div.capped", {}, panel);

/**
 * Shows `ifEmpty` if there are no rows. `key` identifies a row across refreshes, so that a focused button stays with its object.
 * @type {(rows: Json[], key: (row: Json) => unknown, columns: Column[], ifEmpty: Content) => Content}
 */
export function table(rows, key, columns, ifEmpty) {
  if (!rows.length) return typeof ifEmpty === "string" ? note(ifEmpty) : ifEmpty;
  const minWidth = columns.reduce((sum, [, width]) => sum + (width || FLEXIBLE_MIN_WIDTH), 0);
  const head = columns.map((column) => header(columns[0][0], column));
  const order = identity.orders.get(columns[0][0]);
  const sortBy = columns.find(([title]) => title === order?.title)?.[4];
  const sorted = order && sortBy ? rows.toSorted((a, b) => order.sign * (sortBy(a) - sortBy(b))) : rows;
  // On a phone, each row becomes a card. The style sheet then uses the labels, and gives wide cells a line of their own.
  const cells = (/** @type {Json} */ row) =>
    columns.map(([title, width, cell, kind]) => h("td", { class: kind ?? (!width || width >= WIDE ? "wide" : null), "data-label": title }, cell(row)));
  const body = sorted.map((row) => h("tr", { key: JSON.stringify(key(row)) }, cells(row)));
  const content = h("table", { style: `--min-width:${minWidth}px` }, h("thead", {}, h("tr", {}, head)), h("tbody", {}, body));
  return h("div.scroll", { tabindex: 0 }, content);
}

/**
 * Reads the page of a list that the route selects, and adds links to the first and the next page. Each further list on a page
 * keeps its cursor in a `parameter` of its own, such as "workers_cursor".
 * @type {(path: string, query: Query, show: (data: Json) => Content, parameter?: string) => Content}
 */
export function paged(path, query, show, parameter = "cursor") {
  const cursor = bytesFromRoute(parameter);
  const first = cursor && h("a.button", { href: changed({}, parameter) }, "First page");
  const resource = read(path, { limit: PAGE_SIZE, ...query, cursor });
  const following = resource.data?.cursor;
  const next = following ? h("a.button", { key: "next", href: changed(bytesParameter(parameter, following), parameter) }, "Next page") : null;
  const rows = loaded(resource, (data) => {
    if (Object.values(data).some((value) => Array.isArray(value) && value.length)) return show(data);
    // A filtered request inspects a limited number of objects, so it can return an empty page that is not the last.
    if (next) return note("This page has no match, but the next page may have one.");
    if (cursor) return note("There are no further matches.");
    const mayHide = "prefix" in query && !readsAll(decodeURIComponent(path), typeof query.prefix === "string" ? query.prefix : "");
    return mayHide ? note("There is no match among the objects that you may read.") : show(data);
  });
  return [rows, (first || next) && h("footer.tools", {}, first, next)];
}
