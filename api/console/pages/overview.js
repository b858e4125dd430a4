// The overview: whether the cluster is healthy, what needs attention, and what happened last.

import { at, node } from "../api.js";
import { action } from "../dialog.js";
import { h } from "../dom.js";
import { NONE, badge, brief, count, duration, latency, name, now, number, plural, size, time } from "../format.js";
import { facts, heading, loaded, note, panel } from "../layout.js";
import { plot } from "../plot.js";
import { lacks, maySome, readsAll } from "../rights.js";
import { href } from "../route.js";
import { read } from "../store.js";
import { LARGEST_PAGE, table } from "../table.js";
import { openAccessWarning } from "./access.js";
import { eventTable } from "./events.js";
import { links } from "./links.js";
import { diagnosis, problems } from "./problems.js";
import { BEHIND_MS } from "./queues.js";

/** @import {Json} from "../api.js" */
/** @import {Content} from "../dom.js" */

const LATEST_EVENTS = 6;
const BUSIEST_OPERATIONS = 8;
const NOTABLE_RATE = 20;
const COUNTED = ["locks", "leases", "elections", "queues", "groups", "kv"];

/** @type {(member: Json) => Content} */
function memberHealth({ healthy, problem, link, disk, down_since }) {
  const causes = [link !== "up" && link, problem, disk === "full" && "disk full"].filter(Boolean).join("; ");
  if (down_since) return [badge("down"), " since ", time(down_since), causes && `: ${causes}`];
  if (causes || healthy === false) return [badge("unhealthy", "bad"), " ", causes];
  return healthy ? ["healthy ", /low|slow/.test(disk) && badge(`disk ${disk}`, "warn")] : NONE;
}

/** Only a leader can compute the verdict. @type {(cluster: Json, member: Json) => Content} */
function canStop(cluster, member) {
  if (!cluster.leader) return member.down_since ? NONE : [badge("no", "warn"), " Without a leader, the cluster cannot spare a running node."];
  const { data, error } = read("cluster/can-stop", { node: member.name });
  if (!data) return error ? h("span.muted", { title: error.message }, "unknown") : h("span.loading", {}, "…");
  return data.can_stop ? "yes" : h("span", { title: data.reason }, badge("no", "warn"), " ", data.reason);
}

/** @type {(member: Json) => Content} */
const transfer = (member) =>
  member.role === "follower" && action("Make leader", lacks("operate", "/cluster") || (!member.healthy && "The node is not healthy."), () => ({
    title: `Make ${member.name} the Raft leader`,
    text: "Writes pause briefly during the transfer. Locks and leases are not affected.",
    call: () => ({ path: "cluster/transfer", query: { to: member.name } }),
  }));

/** @type {(cluster: Json) => Content} */
const nodes = (cluster) =>
  table(cluster.members, (member) => member.name, [
    ["Node", 190, (member) => [name(member.name), h("div.muted", {}, `peer ${member.peer}`)], "wrap"],
    ["Role", 90, (member) => badge(member.role)],
    ["Health", 0, memberHealth, "wrap"],
    ["Data", 85, (member) => size(member.data_bytes), "number"],
    ["Free disk", 85, (member) => size(member.disk_free_bytes), "number"],
    ["Lag", 70, ({ lag, match_index }) => (match_index ? count(lag) : NONE), "number"],
    ["Version", 80, (member) => name(member.version)],
    ["Safe to stop", 0, (member) => canStop(cluster, member), "wrap"],
    ["Actions", 130, transfer, "actions"],
  ], "This node does not know the members yet.");

/** A flood may be at another node than the one that serves this console. @type {(cluster: Json) => Content} */
function busiestClient(cluster) {
  /** @type {Json[]} */
  const members = cluster?.members ?? [];
  const [top] = members.toSorted((a, b) => b.busiest_client_rate - a.busiest_client_rate);
  return top?.busiest_client_rate >= NOTABLE_RATE && note(`${top.busiest_client} sends ${number(top.busiest_client_rate)} requests per second to ${top.name}.`);
}

/** @type {(stats: Json) => Content} */
function lastHour({ series }) {
  const to = now();
  const scale = { from: to - 3_600_000, to, gapMs: 150_000, format: (/** @type {number} */ rate) => number(Number(rate.toFixed(2))) };
  /** @type {(label: string, value: (row: Json) => number) => import("../plot.js").Series} */
  const line = (label, value) => ({ label, points: series.map((/** @type {Json} */ row) => [to - row.age_ms, value(row)]) });
  /** @type {(field: string) => (row: Json) => number} */
  const rate = (field) => (row) => (1000 * row[field]) / Math.max(1000, row.passed_ms);
  return h(
    "div.plots.four",
    {},
    plot(`Requests to ${node.name}`, [line("Per second", rate("requests"))], scale),
    plot("Errors (5xx and 429)", [line("Per second", rate("errors"))], scale),
    plot("Latency", [line("p99", (row) => row.p99_us), line("p50", (row) => row.p50_us)], { ...scale, format: latency }),
    plot("Storage", [line("State", (row) => row.state_bytes)], { ...scale, format: size, binary: true }),
  );
}

/** @type {(stats: Json) => Content} */
function requests({ minute }) {
  const failures = (/** @type {Json} */ { errors }) => Object.entries(errors).map(([code, times]) => `${times} ${code}`).join(", ");
  const busiest = [...minute.operations, ...(minute.methods ?? [])].toSorted((/** @type {Json} */ a, /** @type {Json} */ b) => b.count - a.count);
  // An operation with errors is shown even if it is rare.
  const shown = busiest.filter((/** @type {Json} */ row, /** @type {number} */ index) => index < BUSIEST_OPERATIONS || failures(row));
  return table(shown, (row) => row.operation, [
    ["Operation", 180, (row) => name(row.operation)],
    ["Per second", 100, (row) => number(Number(row.rate).toFixed(1)), "number"],
    ["Median", 100, (row) => latency(row.p50_us), "number"],
    ["99th percentile", 130, (row) => latency(row.p99_us), "number"],
    ["Errors", 0, (row) => brief(failures(row))],
  ], "There were no requests in the last minute.");
}

/** @type {(summary: Json) => Content} */
function totals({ counts, tasks, at_least }) {
  /** @type {(value: number, kind: string, target: string) => Content} */
  const link = (value, kind, target) => h("a", { href: target }, number(value), at_least.includes(kind) && "+");
  return facts({
    "Held locks": link(counts.locks, "locks", href("locks", { show: "held" })),
    "With waiters": link(counts.contended_locks, "contended_locks", href("locks", { show: "waiting" })),
    Leases: link(counts.leases, "leases", href("leases")),
    Elections: link(counts.elections, "elections", href("elections")),
    "Ready tasks": link(tasks.ready, "queues", href("queues")),
    "Claimed tasks": link(tasks.claimed, "queues", href("queues")),
    Groups: link(counts.groups, "groups", href("groups")),
    Keys: link(counts.keys, "keys", href("keys")),
  });
}

/** @type {(summary: Json) => Content} */
function attention({ queues, locks, groups, at_least, queues_omitted = 0, locks_omitted = 0, groups_omitted = 0 }) {
  /** @type {(kind: string, object: string, state: string, text: string) => Json} */
  const finding = (kind, object, state, text) => ({ kind, object, state, text, path: at`${kind}s/${object}`, severe: /failed|dead/.test(state) });
  /** @type {(row: Json) => string} */
  const target = (row) => href(row.path, { state: row.state === "dead" ? "dead" : null });
  const findings = [];
  for (const group of groups) {
    const states = ["failed", "suspect", group.unhealthy > group.ejected ? "unhealthy" : "ejected"].filter((state) => group[state]);
    findings.push(...states.map((state) => finding("group", group.group, state, plural(group[state], `${state} member`))));
  }
  for (const { queue, dead, ready, oldest_ready_ms, paused } of queues) {
    const backlog = `${plural(ready, "ready task")}, the oldest waiting for ${duration(oldest_ready_ms)}`;
    if (dead) findings.push(finding("queue", queue, "dead", plural(dead, "dead task")));
    if (ready && (paused || oldest_ready_ms >= BEHIND_MS)) findings.push(finding("queue", queue, paused ? "paused" : "behind", backlog));
  }
  for (const { name, waiters, holder } of locks) {
    findings.push(finding("lock", name, "contended", plural(waiters, "waiter") + (holder?.owner ? `, held by ${holder.owner}` : "")));
  }
  const breakers = maySome("read", "/breakers/") ? read("breakers", { limit: LARGEST_PAGE }).data : null;
  for (const { name, state } of breakers?.breakers ?? []) {
    if (state !== "closed") findings.push({ ...finding("breaker", name, state, "Calls are being rejected"), path: at`more/breakers/${name}` });
  }
  const omitted = queues_omitted + locks_omitted + groups_omitted;
  const isPartial = Boolean(breakers?.cursor) || ["queues", "groups", "contended_locks"].some((kind) => at_least.includes(kind));
  const hidden = ["queues", "locks", "groups", "breakers"].filter((kind) => !readsAll(kind));
  const allClear = "No queue is behind or has dead tasks, no client waits for a lock, and no group member is down.";
  return [
    table(findings.toSorted((a, b) => b.severe - a.severe), (row) => [row.path, row.state], [
      ["Problem", 120, (row) => badge(row.state, row.severe ? "bad" : "warn")],
      ["Object", 220, (row) => [h("span.muted", {}, `${row.kind} `), name(row.object, target(row))]],
      ["Details", 0, (row) => h("a.quiet", { href: target(row), title: row.text }, row.text)],
    ], hidden.length || isPartial || omitted ? "The objects that could be inspected need no attention." : allClear),
    hidden.length > 0 && note(`You may not read all ${new Intl.ListFormat("en-GB").format(hidden)}, so this list may be incomplete.`),
    omitted > 0 && note(`And ${number(omitted)} more, on the pages of the queues, locks and groups.`),
    isPartial && note("The cluster has too many objects to inspect all of them here. Their own pages show the rest."),
  ];
}

/** @type {() => Content} */
export function overview() {
  const cluster = read("cluster");
  const summary = read("summary");
  const stats = read("stats");
  const events = loaded(read("events", { limit: LATEST_EVENTS }), (data) => eventTable(data.events));
  return [
    heading("Overview"),
    diagnosis(cluster.data),
    panel("Needs attention", loaded(summary, attention)),
    panel("Nodes", [loaded(cluster, nodes), busiestClient(cluster.data)], Boolean(cluster.data?.last_backup) && ["Last backup: ", time(cluster.data.last_backup)]),
    stats.data ? lastHour(stats.data) : null,
    links(cluster.data),
    summary.data ? h("div.panel.totals", {}, totals(summary.data), !COUNTED.every((kind) => readsAll(kind)) && note("These totals count only what you may read.")) : null,
    h("div.banners", { key: "notices" }, openAccessWarning(), problems(cluster.data, "info")),
    panel("Latest events", events, h("a", { href: href("events") }, "All events")),
    panel(`Requests to ${node.name} in the last minute`, loaded(stats, requests), h("a", { href: href("clients") }, "By client")),
  ];
}
