// The list of queues, and the page of one queue.

import { at } from "../api.js";
import { action, typedJson } from "../dialog.js";
import { h } from "../dom.js";
import { NONE, badge, count, duration, name, now, number, time } from "../format.js";
import { identity } from "../identity.js";
import { allFacts, banner, each, empty, facts, filter, heading, loaded, objectHeading, panel, tabs } from "../layout.js";
import { plot } from "../plot.js";
import { lacks } from "../rights.js";
import { href, route } from "../route.js";
import { createObject, deleteObject, editSettings } from "../settings.js";
import { ROUND_MS, read } from "../store.js";
import { capped, paged, table } from "../table.js";
import { task } from "./task.js";
import { taskGroup, taskGroupsPanel } from "./task_groups.js";
import { countUnfinished, tasksPanel } from "./task_list.js";

/** @import {Json} from "../api.js" */
/** @import {Content} from "../dom.js" */

const MINUTE = 60_000;
const PLOTTED_MS = 15 * MINUTE;
const UNSET_RETAIN_DEAD_MS = 14 * 24 * 60 * MINUTE;

/** A queue is behind if its oldest ready task has waited this long. */
export const BEHIND_MS = 30_000;

/** @type {(queue: Json) => Content} */
const status = (queue) => badge(queue.paused ? "paused" : queue.draining ? "draining" : "active");

/** @type {(queue: Json) => Content} */
const oldestReady = (queue) => (queue.ready ? h("span", { class: queue.oldest_ready_ms >= BEHIND_MS && "warn" }, duration(queue.oldest_ready_ms)) : NONE);

/** @type {() => Content} */
function list() {
  const { prefix } = route().query;
  const example = { method: "POST", path: "queues/mail/tasks", body: '{"payload": {"to": "ada@example.com"}}' };
  const rows = paged("queues", { prefix }, ({ queues }) =>
    table(queues, (queue) => queue.queue, [
      ["Queue", 0, (queue) => name(queue.queue, href(at`queues/${queue.queue}`))],
      ["Status", 100, status],
      ["Oldest ready", 110, oldestReady, "number", (queue) => queue.oldest_ready_ms],
      ["Ready", 96, (queue) => count(queue.ready), "number", (queue) => queue.ready],
      ["Claimed", 86, (queue) => count(queue.claimed), "number"],
      ["Scheduled", 96, (queue) => count(queue.scheduled), "number"],
      ["Blocked", 86, (queue) => count(queue.blocked), "number"],
      ["Done", 96, (queue) => count(queue.done), "number"],
      ["Dead", 86, (queue) => count(queue.dead, "bad"), "number", (queue) => queue.dead],
      ["Idle workers", 120, (queue) => count(queue.waiting_claims), "number"],
    ], prefix ? "No queue has this prefix." : empty("There are no queues yet. Enqueue a task to create one:", example)),
  );
  return [heading("Queues", createObject("queue", { max_attempts: null, concurrency: null, dead_letter: null })), panel("By name", rows, filter("prefix", "Name prefix"))];
}

/** @type {(queue: Json) => Content} */
function actions(queue) {
  const [path, url] = [`/queues/${queue.queue}`, at`queues/${queue.queue}`];
  const unfinished = countUnfinished(queue);
  /** @type {(label: string, text: string) => Content} */
  const simple = (label, text) =>
    action(label, lacks("manage", path), () => ({ title: `${label} the queue ${queue.queue}`, text, call: () => ({ path: `${url}/${label.toLowerCase()}` }) }));
  return [
    action("Enqueue", lacks("use", path) || (queue.draining && "The queue is draining, so it rejects new tasks."), () => ({
      title: `Enqueue a task in ${queue.queue}`,
      fields: [
        { name: "payload", label: "Payload (JSON)", value: "{}", multiline: true, required: true },
        { name: "delay", label: "Delay", hint: "Optional, for example 10m." },
        { name: "key", label: "Deduplication key", hint: "Optional." },
      ],
      call: ({ payload, delay, key }) => ({
        path: `${url}/tasks`, query: { delay, key }, body: JSON.stringify({ payload: typedJson("The payload", payload) }),
      }),
      result: ({ id, deduplicated }) => (deduplicated ? `Task ${id} already has this key, so no task was added.` : `Task ${id} has been enqueued.`),
    })),
    (queue.paused || queue.draining) && simple("Resume", "The queue accepts and dispatches tasks again."),
    !queue.paused && simple("Pause", "Workers receive no more tasks. Running tasks continue, and producers can still enqueue."),
    !queue.draining && simple("Drain", "The queue rejects new tasks. Workers finish the tasks that it already has."),
    deleteObject("queues", queue.queue, unfinished ? `The queue is deleted with all its tasks, of which ${number(unfinished)} are unfinished.`
      : "The queue is deleted with its finished and dead tasks. If it has received a task in the meantime, nothing happens.", { isInUse: unfinished > 0 }),
  ];
}

/** @type {(queue: Json) => Content} */
function causes(queue) {
  const tone = queue.oldest_ready_ms >= BEHIND_MS ? "warn" : "info";
  const found = read(at`queues/${queue.queue}`, { causes: true }).data?.causes ?? [];
  return h("div.banners", {}, each(found, ({ detail }, index) => banner(tone, index ? "Also:" : "Why tasks wait:", detail)));
}

/** @type {(worker: Json) => number} */
const averageRun = ({ run_ms, attempts, claimed }) => run_ms / Math.max(1, attempts - claimed);

/** @type {(queue: Json, seenAt: number, minutes: Json[]) => Content} */
function plots(queue, seenAt, minutes) {
  const to = now();
  const scale = { from: to - PLOTTED_MS, to, gapMs: MINUTE, format: number };
  const sampleTime = Math.round(to - (Date.now() - seenAt));
  const { depths } = identity;
  if (depths.queue !== queue.queue) Object.assign(depths, { queue: queue.queue, samples: [] });
  if (depths.samples.at(-1)?.seenAt !== seenAt) {
    depths.samples = [...depths.samples.filter((sample) => sample.time >= scale.from), { ...queue, seenAt, time: sampleTime }];
  }
  /** @type {(label: string, field: string, tone?: string) => import("../plot.js").Series} */
  const perMinute = (label, field, tone) => ({ label, tone, points: minutes.map((minute) => [Date.parse(minute.start), minute[field]]) });
  /** @type {(label: string, field: string) => import("../plot.js").Series} */
  const depth = (label, field) => ({ label, points: depths.samples.map((sample) => [sample.time, sample[field]]) });
  return h(
    "div.plots",
    {},
    plot("Tasks per minute", [perMinute("Enqueued", "enqueued"), perMinute("Done", "done"), perMinute("Failed", "failed", "bad")], scale),
    plot("Average time of a task", [perMinute("Waiting", "wait_ms"), perMinute("Running", "run_ms")], { ...scale, format: duration }),
    plot("Depth while this page is open", [depth("Ready", "ready"), depth("Claimed", "claimed")], { ...scale, gapMs: 5 * ROUND_MS }),
  );
}

/** @type {(queueName: string) => Content} */
const workersPanel = (queueName) =>
  panel("Workers", paged(at`queues/${queueName}/workers`, { state: route().query.workers, prefix: route().query.worker }, ({ workers }) =>
    table(workers.toSorted((/** @type {Json} */ a, /** @type {Json} */ b) => averageRun(b) - averageRun(a)), (worker) => worker.worker, [
      ["Worker", 0, (worker) => name(worker.worker)],
      ["State", 90, ({ state }) => badge(state, state === "gone" ? "warn" : "")],
      ["Since", 130, (worker) => time(worker.since ?? worker.last)],
      ["Average run", 120, (worker) => duration(averageRun(worker) || null), "number", averageRun],
      ["Running", 90, (worker) => count(worker.claimed), "number"],
      ["Done", 100, (worker) => count(worker.done), "number", (worker) => worker.done],
      ["Failed", 90, (worker) => count(worker.failed, "bad"), "number", (worker) => worker.failed],
      ["Lost", 90, (worker) => count(worker.lost, "bad"), "number"],
    ], "No named worker was found."), "workers_cursor"),
  tabs("workers", route().query.workers ?? "", { "": "All", working: "Working", waiting: "Waiting", gone: "Gone" }), filter("worker", "Worker prefix"));

/**
 * The API shows numbers for these two limits even while they are not set. Below level 11, `overrides` never lists `retain_dead`.
 * @type {(queue: Json) => Json}
 */
const settingsOf = ({ config, overrides = [] }) => ({
  ...config,
  retain_dead_ms: overrides.includes("retain_dead") || config.retain_dead_ms !== UNSET_RETAIN_DEAD_MS ? config.retain_dead_ms : null,
  retain_max: overrides.includes("retain_max") ? config.retain_max : null,
});

/** @type {(queueName?: string, part?: string, id?: string) => Content} */
export function queues(queueName, part, id) {
  if (!queueName) return list();
  if (part === "tasks" && id) return task(queueName, id);
  if (part === "groups" && id) return taskGroup(queueName, id);
  const resource = read(at`queues/${queueName}`, { minutes: true, overrides: true });
  const details = loaded(resource, (queue) => [
    causes(queue),
    facts({
      Status: status(queue),
      "Oldest ready task": oldestReady(queue),
      "Oldest claim": queue.claimed ? duration(queue.oldest_claimed_ms) : NONE,
      "Idle workers": number(queue.waiting_claims),
      "Done in 5 minutes": number(queue.rates["5m"].done),
      "Failed in 5 minutes": count(queue.rates["5m"].failed, "bad"),
    }),
    capped(workersPanel(queueName)),
    capped(tasksPanel(queue)),
    taskGroupsPanel(queueName),
    plots(queue, resource.dataTime || resource.time, queue.minutes),
    panel("Settings", allFacts(settingsOf(queue)),
      editSettings({ operation: "queue.patch", kind: "queues", name: queueName, revision: queue.revision }, settingsOf(queue))),
  ]);
  return [objectHeading([["Queues", "queues"]], queueName, resource.data ? actions(resource.data) : null), details];
}
