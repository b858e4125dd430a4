// The wait-for graph: which client waits for which lock, and which client holds that lock.

import { at } from "./api.js";
import { h } from "./dom.js";
import { name } from "./format.js";
import { note } from "./layout.js";
import { readsAll } from "./rights.js";
import { href } from "./route.js";

/** @import {Json} from "./api.js" */
/** @import {Content} from "./dom.js" */
/** @typedef {{name: string, holders: Json[], waiters: Json[]}} ContendedLock */
/** @typedef {{isLock: boolean, label: string, target: string, out: Edge[], leases: Set<string>, column: number, y: number}} Vertex */
/** @typedef {{from: Vertex, to: Vertex, lease?: string, cyclic?: boolean, backward?: boolean}} Edge */

const [WIDTH, HEIGHT, COLUMN, ROW, MARGIN] = [156, 28, 216, 40, 16];
const LABEL_LENGTH = 18;
const PICTURE_VERTICES = 40;
const LISTED_CLIENTS = 5;

/**
 * A `coordd lock` that runs inside others has the metadata "nested in LEASE:PATH LEASE:PATH".
 * @type {(waiter: Json) => string[]}
 */
const enclosingLeases = ({ meta }) => (typeof meta === "string" && meta.startsWith("nested in ") && meta.match(/(?<= )\w+(?=:)/g)) || [];

/**
 * Builds the graph. Leases with the same owner are one vertex, because a client may use a separate lease for each lock.
 * @type {(locks: ContendedLock[]) => Vertex[]}
 */
function build(locks) {
  /** @type {Map<string, Vertex>} */
  const vertices = new Map();
  /** @type {(isLock: boolean, label: string, target: string) => Vertex} */
  const vertex = (isLock, label, target) => {
    const found = vertices.get(target) ?? { isLock, label, target, out: [], leases: new Set(), column: 0, y: 0 };
    vertices.set(target, found);
    return found;
  };
  /** @type {(party: Json, fallback: string) => Vertex} */
  const client = ({ owner, lease }, fallback) =>
    vertex(false, owner || lease || "(no owner)", owner ? href("leases", { prefix: owner }) : lease ? href(at`leases/${lease}`) : fallback);
  const holderOf = new Map(locks.flatMap(({ holders }) => holders).map((holder) => [holder.lease, holder]));
  for (const { name, holders, waiters } of locks) {
    const lock = vertex(true, name, href(at`locks/${name}`));
    for (const holder of holders) {
      const to = client(holder, "");
      to.leases.add(holder.lease);
      lock.out.push({ from: lock, to });
    }
    // The holders that enclose a waiter cannot finish before it, so they wait for this lock too.
    const enclosing = waiters.flatMap(enclosingLeases).flatMap((lease) => holderOf.get(lease) ?? []);
    for (const waiter of [...enclosing, ...waiters]) {
      const from = client(waiter, href(at`locks/${name}`, { waiter: waiter.position }));
      if (!from.out.some(({ to }) => to === lock)) from.out.push({ from, to: lock, lease: waiter.lease });
    }
  }
  return [...vertices.values()];
}

/**
 * Marks the edges of cycles, and puts each vertex in a column to the right of the vertices that wait for it.
 * @type {(vertices: Vertex[]) => void}
 */
function arrange(vertices) {
  /** @type {Set<Vertex>} */
  const seen = new Set();
  /** @type {Vertex[]} */
  const finished = [];
  /** @type {(vertex: Vertex, trail: Edge[]) => void} */
  function visit(vertex, trail) {
    if (seen.has(vertex)) return;
    seen.add(vertex);
    for (const edge of vertex.out) {
      const path = [...trail, edge];
      const start = path.findIndex(({ from }) => from === edge.to);
      edge.backward = start >= 0;
      if (edge.backward) path.slice(start).forEach((step) => (step.cyclic = true));
      else visit(edge.to, path);
    }
    finished.push(vertex);
  }
  for (const vertex of vertices.filter(({ isLock }) => !isLock)) visit(vertex, []);
  for (const { from, to, backward } of finished.reverse().flatMap(({ out }) => out)) {
    if (!backward) to.column = Math.max(to.column, from.column + 1);
  }
  // A client that only waits moves next to its lock, so that its edge crosses no other column.
  for (const vertex of vertices.filter(({ isLock, leases }) => !isLock && !leases.size)) {
    vertex.column = Math.min(...vertex.out.map(({ to }) => to.column)) - 1;
  }
}

/**
 * Splits the graph into its connected parts, with possible deadlocks first.
 * @type {(vertices: Vertex[]) => Vertex[][]}
 */
function components(vertices) {
  const parts = new Map(vertices.map((vertex) => [vertex, [vertex]]));
  for (const { from, to } of vertices.flatMap(({ out }) => out)) {
    const [kept, merged] = [parts.get(to) ?? [], parts.get(from) ?? []];
    if (kept === merged) continue;
    kept.push(...merged);
    for (const vertex of merged) parts.set(vertex, kept);
  }
  return [...new Set(parts.values())].sort((a, b) => Number(hasCycle(b)) - Number(hasCycle(a)));
}

/** @type {(part: Vertex[]) => boolean} */
const hasCycle = (part) => part.some(({ out }) => out.some(({ cyclic }) => cyclic));

/** @type {(vertex: Vertex) => number} */
const left = ({ column }) => MARGIN + column * COLUMN;

/** @type {(edge: Edge) => Content} */
function arrow({ from, to, lease, cyclic, backward }) {
  const [x1, x2] = [left(from) + WIDTH, left(to)];
  const below = Math.max(from.y, to.y) + HEIGHT / 2 + 18;
  const d = backward
    ? `M${x1 - WIDTH / 2} ${from.y + HEIGHT / 2}V${below}H${x2 + WIDTH / 2}V${to.y + HEIGHT / 2 + 1}`
    : `M${x1} ${from.y}C${x1 + 30} ${from.y} ${x2 - 36} ${to.y} ${x2 - 8} ${to.y}h7`;
  const byOwner = !from.isLock && from.leases.size > 0 && !from.leases.has(lease ?? "");
  return h("path.edge", { d, class: cyclic && "bad", "stroke-dasharray": byOwner && "5 4", "marker-end": "url(#arrow)" });
}

/** @type {(vertex: Vertex) => Content} */
function box(vertex) {
  const { isLock, label, target, y } = vertex;
  const letters = [...label];
  const short = letters.length > LABEL_LENGTH ? `${letters.slice(0, 8).join("")}…${letters.slice(9 - LABEL_LENGTH).join("")}` : label;
  return h(
    "a",
    { key: target, href: target, class: isLock ? "lock" : "client" },
    h("title", {}, `${isLock ? "Lock" : "Client"} ${label}`),
    h("rect", { x: left(vertex), y: y - HEIGHT / 2, width: WIDTH, height: HEIGHT, rx: isLock ? 4 : HEIGHT / 2 }),
    h("text", { x: left(vertex) + WIDTH / 2, y: y + 4 }, short),
  );
}

/** @type {(parts: Vertex[][]) => Content} */
function picture(parts) {
  let top = MARGIN / 2;
  for (const part of parts) {
    const stacks = [...new Set(part.map(({ column }) => column))].map((column) => part.filter((vertex) => vertex.column === column));
    const rows = Math.max(...stacks.map(({ length }) => length));
    for (const stack of stacks) stack.forEach((vertex, row) => (vertex.y = top + ROW * (row + (rows - stack.length + 1) / 2)));
    top += rows * ROW + (hasCycle(part) ? 28 : 8);
  }
  const vertices = parts.flat();
  const edges = vertices.flatMap(({ out }) => out).filter(({ to }) => vertices.includes(to));
  const marker = { id: "arrow", markerUnits: "userSpaceOnUse", markerWidth: 8, markerHeight: 8, refX: 8, refY: 4, orient: "auto" };
  const size = { width: Math.max(...vertices.map(left)) + WIDTH + MARGIN, height: top, role: "group", "aria-label": "Wait-for graph" };
  return h("div.scroll", {}, h("svg.graph", size, h("marker", marker, h("path", { d: "M0 0L8 4L0 8z" })), edges.map(arrow), vertices.map(box)));
}

/** @type {(vertices: Vertex[]) => Content} */
function names(vertices) {
  const shown = vertices.slice(0, LISTED_CLIENTS).map(({ label, target }, index) => [index > 0 && ", ", name(label, target)]);
  return [shown, vertices.length > LISTED_CLIENTS && ` and ${vertices.length - LISTED_CLIENTS} more`];
}

/** @type {(part: Vertex[]) => Content} */
const sentences = (part) =>
  part.filter(({ isLock }) => isLock).map((lock) => {
    const waiters = part.filter(({ out }) => out.some(({ to }) => to === lock));
    return h(
      "li",
      { key: lock.target },
      hasCycle([lock]) && [h("span.badge.bad", {}, "possible deadlock"), " "],
      [names(waiters), waiters.length === 1 ? " waits for " : " wait for ", names([lock])],
      lock.out.length ? [", held by ", names(lock.out.map(({ to }) => to)), "."] : ", which has no holder.",
    );
  });

/**
 * Shows the graph as a picture and as a list. If `focus` names a lock, only the part that is connected to that lock is shown.
 * @type {(locks: ContendedLock[], focus?: string) => Content}
 */
export function waitForGraph(locks, focus) {
  const vertices = build(locks);
  arrange(vertices);
  const parts = components(vertices).filter((part) => !focus || part.some(({ isLock, label }) => isLock && label === focus));
  if (!parts.length) return note(readsAll("locks") ? "No client is waiting for a lock." : "The locks that you may read have no waiters.");
  // If a part is too large to draw, the clients that only wait are the first to be left out.
  const onlyWaits = (/** @type {Vertex} */ { isLock, leases }) => Number(!isLock && !leases.size);
  let room = PICTURE_VERTICES;
  const drawn = parts.flatMap((part) => {
    const kept = room < 3 ? [] : part.toSorted((a, b) => onlyWaits(a) - onlyWaits(b)).slice(0, room);
    room -= kept.length;
    return kept.length ? [kept] : [];
  });
  return [
    picture(drawn),
    h("ul.sentences", {}, parts.map(sentences)),
    note(
      "Arrows lead from waiter to lock to holder, and follow nested locks. They are dashed if an owner holds and waits with different leases.",
      drawn.flat().length < parts.flat().length && " The picture shows only a part of the graph.",
    ),
  ];
}
