// The list of locks, and the page of one lock.

import { at } from "../api.js";
import { REASON, action, destructiveAction } from "../dialog.js";
import { NONE, badge, brief, copyable, count, duration, name, number, time } from "../format.js";
import { waitForGraph } from "../graph.js";
import { banner, empty, facts, filter, heading, loaded, note, objectHeading, panel, tabs } from "../layout.js";
import { assumeDead, nextGrantFields, waitFact, waitNotice } from "../next_grant.js";
import { belongsToAnother, lacks } from "../rights.js";
import { href, route } from "../route.js";
import { read } from "../store.js";
import { ID_WIDTH, LEASE_WIDTH, PAGE_SIZE, capped, paged, table } from "../table.js";
import { etcdLocks } from "./etcd_locks.js";
import { leaseLink, ownerLink } from "./leases.js";

/** @import {Json} from "../api.js" */
/** @import {Content} from "../dom.js" */

/** @type {(lock: Json) => Content} */
const modeOf = ({ mode, next_grant_in_ms }) => (mode ? badge(mode, "accent") : next_grant_in_ms ? badge("revoking") : badge("free", ""));

/** The lock in `focus` is always part of the graph, even if the list ends before it. @type {(focus?: Json) => Content} */
function graphPanel(focus) {
  const graph = (/** @type {Json} */ { locks, cursor }) => {
    /** @type {Json[]} */
    const listed = locks.map((/** @type {Json} */ lock) => ({ name: lock.name, holders: lock.holder_list ?? [], waiters: lock.waiter_list }));
    return [
      waitForGraph(focus && !listed.some((lock) => lock.name === focus.name) ? [focus, ...listed] : listed, focus?.name),
      cursor && note(`The graph follows only ${PAGE_SIZE} of the locks that have waiters.`),
    ];
  };
  const query = { waiting: true, limit: PAGE_SIZE };
  return panel("Who waits for whom", focus ? loaded(read("locks", query), graph) : paged("locks", query, graph, "graph_cursor"));
}

/** @type {() => Content} */
function list() {
  const { prefix, owner, older_than, show = "all" } = route().query;
  const query = { prefix, owner, older_than, held: show === "held" || null, waiting: show === "waiting" || null };
  const rows = paged("locks", query, ({ locks }) =>
    table(locks, (lock) => lock.name, [
      ["Lock", 0, (lock) => name(lock.name, href(at`locks/${lock.name}`))],
      ["Mode", 110, modeOf],
      ["Holder", 0, (lock) => (lock.holder ? [ownerLink(lock.holder.owner), lock.holders > 1 && ` and ${lock.holders - 1} more`] : NONE)],
      ["Acquired", 130, (lock) => time(lock.holder?.since)],
      ["Expires in", 100, (lock) => duration(lock.holder?.expires_in_ms ?? null), "number"],
      ["Waiters", 80, (lock) => count(lock.waiters, "warn"), "number", (lock) => lock.waiters],
      ["Token", ID_WIDTH, (lock) => name(lock.token), "number"],
    ], Object.values(query).some(Boolean)
      ? "No lock matches the filters."
      : empty("There are no locks yet. Acquire one:", { method: "POST", path: "locks/deploy/acquire", query: { owner: "me", ttl: "1m" } })),
  );
  const filters = [filter("prefix", "Name prefix"), filter("owner", "Exact owner"), filter("older_than", "Minimum age, e.g. 5m")];
  const selection = tabs("show", show, { all: "All", held: "Held", waiting: "With waiters" });
  return [heading("Locks"), capped(panel("By name", [selection, rows], filters)), etcdLocks(), graphPanel()];
}

/**
 * The actions that locks and elections share. `holders` are the owners and fencing tokens that the page shows.
 * @type {(kind: "lock" | "election", object: Json, holders: {owner: string, token: number, by: string | null}[], waiters: string[]) => Content}
 */
export function holderActions(kind, object, holders, waiters) {
  const [path, url] = [`/${kind}s/${object.name}`, at`${kind}s/${object.name}`];
  if (!holders.length) {
    return Boolean(object.next_grant_in_ms) && destructiveAction("End the wait", lacks("manage", path), () => ({
      title: `Declare the former holder of ${object.name} dead`,
      text: `The next client gets the ${kind} immediately. If the former holder is still running, both then work at the same time.`,
      typed: "stopped",
      call: ({ reason }) => ({ path: `${url}/break`, query: { reason, if_token: object.token, assume_dead: true } }),
    }));
  }
  const fence = (kind === "election" ? "election/" : "") + at`${object.name}:${holders[0].token}`;
  const who = holders.map(({ owner, token }) => `${owner || "a client without an owner name"} (token ${token})`).join(", ");
  // The fence checks one holder atomically. A lock can also gain holders, even an exclusive one after a downgrade.
  const if_token = kind === "lock" ? object.token : null;
  return [
    action("Ask to yield", lacks("use", path), () => ({
      title: `Request the release of ${object.name}`,
      text: `This notifies ${who}. The holder decides whether to give up the ${kind}.`,
      fields: [{ ...REASON, hint: "For the holder and the audit trail." }],
      call: ({ reason }) => ({ path: `${url}/yield`, query: { reason }, fence }),
    })),
    holders.length === 1 && waiters.length > 0 && destructiveAction("Transfer", lacks("use", path) || belongsToAnother(holders[0].by), () => ({
      title: `Transfer the ${kind} ${object.name}`,
      text: `This declares that ${who} has stopped, and grants the ${kind} to a waiter immediately. If it may still be running, use Break.`,
      fields: [{ name: "to", label: "Recipient", choices: [...new Set(waiters)] }],
      typed: "stopped",
      call: ({ to }) => ({ path: `${url}/transfer`, query: { token: holders[0].token, to } }),
    })),
    destructiveAction("Break", lacks("manage", path), () => ({
      title: `Break the ${kind} ${object.name}`,
      text: `This takes the ${kind} from ${who}. If the holder has changed, nothing happens.`,
      fields: nextGrantFields(),
      call: (values) => ({ path: `${url}/break`, query: { reason: values.reason, if_token, ...assumeDead(values) }, fence }),
      result: waitNotice,
    })),
  ];
}

/** @type {(request: Json) => Content} */
export const yieldNotice = (request) =>
  request &&
  banner("warn", "The holder was asked to yield", time(request.since), request.owner && ` by ${request.owner}`, request.reason && `: ${request.reason}`);

/** @type {(history: Json[], title: string, field: string) => Content} */
export const historyPanel = (history, title, field) =>
  panel("History", table(history, (past) => past.token, [
    [title, 0, (past) => ownerLink(past[field])],
    ["Token", ID_WIDTH, (past) => name(past.token), "number"],
    ["Held for", 100, (past) => duration(Date.parse(past.ended) - Date.parse(past.since)), "number"],
    ["Ended", 130, (past) => time(past.ended)],
    ["How", 120, (past) => badge(past.reason)],
    ["Detail", 0, (past) => brief(past.detail)],
  ], "There is no earlier holder."));

/** @type {(lock: Json) => Content} */
const details = (lock) => [
  yieldNotice(lock.yield),
  facts({
    Mode: modeOf(lock),
    "Latest token": copyable(lock.token),
    Waiters: number(lock.waiter_count),
    ...(lock.mode === "semaphore" && { "Permits in use": `${lock.used} of ${lock.limit}` }),
    ...(lock.delayed_ms > 0 && { "Lock delay ends in": duration(lock.delayed_ms) }),
    ...waitFact(lock),
  }),
  panel("Holders", table(lock.holders, (holder) => holder.token, [
    ["Owner", 0, (holder) => ownerLink(holder.owner)],
    ["Identity", 120, (holder) => name(holder.by)],
    ["Token", ID_WIDTH, (holder) => name(holder.token), "number"],
    ["Lease", LEASE_WIDTH, (holder) => leaseLink(holder.lease)],
    ["Acquired", 130, (holder) => time(holder.since)],
    ["Expires in", 100, (holder) => duration(holder.expires_in_ms), "number"],
    ["Metadata", 0, (holder) => brief(holder.meta)],
  ], lock.next_grant_in_ms ? "The lock was taken away from its holder." : "The lock is free.")),
  panel("Waiters", table(lock.waiters, (waiter) => waiter.position, [
    ["Owner", 0, (waiter) => ownerLink(waiter.owner)],
    ["Mode", 120, (waiter) => waiter.mode],
    ["Position", 100, (waiter) => waiter.position, "number"],
    ["Lease", LEASE_WIDTH, (waiter) => leaseLink(waiter.lease)],
    ["Waiting for", 130, (waiter) => duration(waiter.waited_ms), "number"],
    ["Priority", 100, (waiter) => waiter.priority, "number"],
    ["Metadata", 0, (waiter) => brief(waiter.meta)],
  ], "No client is waiting."), lock.waiter_count > lock.waiters.length && `The first ${number(lock.waiters.length)}`),
  lock.waiter_count > 0 && graphPanel(lock),
  historyPanel(lock.history, "Owner", "owner"),
];

/** @type {(lockName?: string) => Content} */
export function locks(lockName) {
  if (!lockName) return list();
  const resource = read(at`locks/${lockName}`);
  const lock = resource.data;
  const waiters = lock?.waiters.map((/** @type {Json} */ waiter) => waiter.owner || waiter.lease).filter(Boolean);
  return [objectHeading([["Locks", "locks"]], lockName, lock ? holderActions("lock", lock, lock.holders, waiters) : null), loaded(resource, details)];
}
