// The small primitives: once, counters, latches, barriers, rate limits, circuit breakers and commits.

import { at } from "../api.js";
import { action, destructiveAction, ifUnchanged, transaction, typedJson } from "../dialog.js";
import { NONE, badge, brief, count, duration, json, name, now, number, time } from "../format.js";
import { allFacts, empty, filter, heading, loaded, objectHeading, panel, tabLinks } from "../layout.js";
import { lacks } from "../rights.js";
import { href, route } from "../route.js";
import { deleteObject, editSettings } from "../settings.js";
import { read } from "../store.js";
import { paged, table } from "../table.js";

/** @import {Call, Json} from "../api.js" */
/** @import {Content} from "../dom.js" */
/** @typedef {{label: string, example: Call, columns: import("../table.js").Column[], actions?: (item: Json) => Content}} Kind */

/** @type {(counter: Json, values: {[name: string]: string}) => Call} */
const setCounter = ({ name, value }, typed) =>
  transaction({
    then: [
      { op: "counter.add", name, by: 0, min: value, max: value },
      { op: "counter.set", name, value: typedJson("The value", typed.value || "0"), ttl: typed.ttl || undefined },
    ],
  });

/** @type {(latch: Json, values: {[name: string]: string}) => Call} */
const setLatch = ({ name }, { count, ttl }) => ({ method: "PUT", path: at`latches/${name}`, query: { count, ttl } });

/** @type {(item: Json) => string} */
const remainingTtl = ({ expires }) => (expires ? `${Math.max(1, Math.ceil((Date.parse(expires) - now()) / 1000))}s` : "");

/**
 * The actions that replace the number of a counter or latch, and delete it.
 * @type {(kind: string, field: string, set: typeof setCounter) => (item: Json) => Content}
 */
const setNumber = (kind, field, set) => (item) => [
  destructiveAction("Set", lacks("use", `/${kind}/${item.name}`), () => ({
    title: `Set the ${field} of ${item.name}`,
    text: `The ${field} is ${number(item[field])}. If it has changed, nothing happens.`,
    fields: [
      { name: field, label: `New ${field}`, required: true },
      { name: "ttl", label: "TTL", value: remainingTtl(item), hint: "For example, 1h. If it is empty, the object never expires." },
    ],
    call: (values) => set(item, values),
    // The transaction of a counter contains the check, so a retry can get the stored response.
    perform: set === setCounter ? undefined : ifUnchanged(at`${kind}/${item.name}`, item, (current) => current[field]),
  })),
  deleteObject(kind, item.name, `Its ${field} is ${number(item[field])}. Afterwards, it reads as if it had never been set.`, { right: "use" }),
];

/** @type {(item: Json) => Content} */
const forget = (item) =>
  ["done", "lost"].includes(item.state) && destructiveAction("Forget", lacks("manage", `/once/${item.name}`), () => ({
    title: `Forget the run of ${item.name}`,
    text: `Its state is ${item.state}. After it is forgotten, the next client runs the job again.`,
    call: () => ({ method: "DELETE", path: at`once/${item.name}`, query: { if_match: item.revision } }),
    result: () => "The run has been forgotten.",
  }));

/** @type {(breaker: Json) => Content} */
function breakerActions(breaker) {
  const { window_ms, percent, requests, consecutive, open_for_ms, probes } = breaker;
  return [
    action("Set state", lacks("manage", `/breakers/${breaker.name}`), () => ({
      title: `Set the state of the breaker ${breaker.name}`,
      fields: [{ name: "turn", label: "State", choices: ["closed", "open", "half_open", "held_open"], hint: "held_open stays open until you change it." }],
      call: ({ turn }) => ({ method: "PATCH", path: at`breakers/${breaker.name}`, query: { turn } }),
    })),
    editSettings({ operation: "breaker.patch", kind: "breakers", name: breaker.name }, { window_ms, percent, requests, consecutive, open_for_ms, probes }),
  ];
}

/** @type {{[kind: string]: Kind}} */
const KINDS = {
  breakers: {
    label: "Circuit breakers",
    example: { method: "POST", path: "breakers/payments/report", query: { ok: 1 } },
    columns: [
      ["State", 140, (breaker) => [badge(breaker.state), breaker.held && " (held)"]],
      ["Succeeded", 110, (breaker) => count(breaker.ok), "number"],
      ["Failed", 110, (breaker) => count(breaker.failed, "bad"), "number"],
      ["Retry in", 110, (breaker) => duration(breaker.retry_after_ms || null), "number"],
    ],
    actions: breakerActions,
  },
  limits: {
    label: "Rate limits",
    example: { method: "POST", path: "limits/api/take", query: { rate: 10, per: "1m" } },
    columns: [
      ["Rate", 160, (limit) => `${number(limit.rate)} per ${duration(limit.per_ms)}`, "number"],
      ["Burst", 110, (limit) => number(limit.burst), "number"],
      ["Left", 110, (limit) => number(limit.left), "number"],
    ],
  },
  once: {
    label: "Once",
    example: { method: "POST", path: "once/migration-42/begin", query: { owner: "me" } },
    columns: [
      ["State", 110, (once) => (once.next_grant_in_ms ? badge("revoking") : badge(once.state, once.state === "open" ? "" : undefined))],
      ["Owner", 0, (once) => name(once.owner)],
      ["Started", 130, (once) => time(once.since)],
      ["Reopens", 130, (once) => time(once.reopens)],
    ],
    actions: forget,
  },
  counters: {
    label: "Counters",
    example: { method: "POST", path: "counters/invoices/add" },
    columns: [["Value", 230, (counter) => number(counter.value), "number"], ["Expires", 130, (counter) => time(counter.expires)]],
    actions: setNumber("counters", "value", setCounter),
  },
  latches: {
    label: "Latches",
    example: { method: "PUT", path: "latches/startup", query: { count: 3 } },
    columns: [
      ["State", 110, (latch) => badge(latch.open ? "open" : "closed", "")],
      ["Count", 110, (latch) => number(latch.count), "number"],
      ["Expires", 130, (latch) => time(latch.expires)],
    ],
    actions: setNumber("latches", "count", setLatch),
  },
  barriers: {
    label: "Barriers",
    example: { method: "POST", path: "barriers/phase-1/enter", query: { id: "a", parties: 1, ttl: "1m" } },
    columns: [
      ["Parties", 110, (barrier) => number(barrier.parties), "number"],
      ["Broken", 200, (barrier) => (barrier.broken ? [badge("broken"), " ", name(barrier.broken_by)] : NONE)],
    ],
  },
  commits: {
    label: "Commits",
    example: { method: "POST", path: "commits/order-17", query: { participants: "stock,billing" } },
    columns: [
      ["State", 120, (commit) => badge(commit.state)],
      ["Started", 130, (commit) => time(commit.since)],
      ["Waiting for", 0, (commit) => brief(commit.missing.join(", "))],
    ],
  },
};

/** @type {(kind: string, itemName: string) => Content} */
function page(kind, itemName) {
  const resource = read(at`${kind}/${itemName}`);
  const tools = resource.data ? (KINDS[kind].actions?.(resource.data) ?? null) : null;
  return [
    objectHeading([[KINDS[kind].label, `more/${kind}`]], itemName, tools),
    loaded(resource, (item) => {
      const nested = ["participants", "people", "result", "meta"].filter((field) => item[field]);
      return [allFacts(item, "name", ...nested), nested.map((field) => panel(field[0].toUpperCase() + field.slice(1), json(item[field])))];
    }),
  ];
}

/** @type {(kind?: string, itemName?: string) => Content} */
export function more(requested = "", itemName) {
  const kind = Object.hasOwn(KINDS, requested) ? requested : "breakers";
  if (itemName) return page(kind, itemName);
  const { label, example, columns, actions } = KINDS[kind];
  const { prefix } = route().query;
  const rows = paged(kind, { prefix }, (data) =>
    table(data[kind], (item) => item.name, [
      ["Name", 0, (item) => name(item.name, href(at`more/${kind}/${item.name}`))],
      ...columns,
      ...(actions ? [/** @type {import("../table.js").Column} */ (["Actions", kind === "breakers" ? 210 : 140, actions, "actions"])] : []),
    ], prefix ? "No name has this prefix." : empty("There are none yet. Create one:", example)),
  );
  const kinds = tabLinks("Primitives", Object.entries(KINDS).map(([each, { label }]) => [label, href(`more/${each}`), each === kind]));
  return [heading("More primitives"), panel(label, [kinds, rows], filter("prefix", "Name prefix"))];
}
