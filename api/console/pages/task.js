// The page of one task.

import { at } from "../api.js";
import { action, destructiveAction, ifUnchanged } from "../dialog.js";
import { h } from "../dom.js";
import { NONE, badge, brief, code, duration, json, name, time } from "../format.js";
import { identity } from "../identity.js";
import { findTasks } from "../jump.js";
import { columns, each, facts, loaded, objectHeading, panel } from "../layout.js";
import { assumeDead, nextGrantFields, waitFact, waitNotice } from "../next_grant.js";
import { lacks } from "../rights.js";
import { href } from "../route.js";
import { read, redraw } from "../store.js";
import { table } from "../table.js";
import { leaseLink } from "./leases.js";

/** @import {Json} from "../api.js" */
/** @import {Content} from "../dom.js" */

/**
 * Links to a task. The reference is an ID in `queue`, or has the form QUEUE/ID.
 * @type {(queue: string, reference: string | null) => Content}
 */
export function taskLink(queue, reference) {
  const [, other, id] = /^(?:(.*)\/)?([^/]+)$/s.exec(reference ?? "") ?? [];
  return id ? name(reference, href(at`queues/${other ?? queue}/tasks/${id}`)) : NONE;
}

/**
 * Returns the source queue of a dead-letter copy, or null for any other task. An origin is QUEUE/ID or @SCHEDULE. A queue's name can
 * also start with "@", but only a copy has a cause of death before it dies, or an attempt that ended before it was enqueued.
 * @type {(task: Json) => string | null}
 */
function sourceQueue({ origin, state, dead_reason, history, enqueued_at }) {
  const hasInherited = (dead_reason && state !== "dead") || history.some((/** @type {Json} */ { ended }) => ended <= enqueued_at);
  const isCopy = /\/\d+$/.test(origin ?? "") && (!origin.startsWith("@") || hasInherited);
  return isCopy ? origin.slice(0, origin.lastIndexOf("/")) : null;
}

/**
 * Without that evidence, an origin such as "@a/17" can be a schedule or a task of the queue "@a".
 * @type {(task: Json) => boolean}
 */
const hasAmbiguousOrigin = (task) => !sourceQueue(task) && /\/\d+$/.test(task.origin ?? "");

/** @type {(task: Json) => string} */
function redriveText(task) {
  if (sourceQueue(task)) return `This returns the dead-letter copy to its source, ${task.origin}.`;
  if (!hasAmbiguousOrigin(task)) return "The task becomes ready to run again.";
  return `The task runs again. If it is a dead-letter copy, it returns to ${task.origin}, and you also need manage on that queue.`;
}

/** @type {(task: Json) => {[label: string]: Content}} */
function originFact(task) {
  if (sourceQueue(task)) return { "Copy of": taskLink(task.queue, task.origin) };
  if (hasAmbiguousOrigin(task)) return { Origin: name(task.origin) };
  const schedule = task.origin?.slice(1);
  return schedule ? { Schedule: name(schedule, href(at`schedules/${schedule}`)) } : {};
}

/** @type {(queue: string, task: Json) => Content} */
export const runNow = (queue, task) =>
  task.state === "scheduled" && !/\/\d+$/.test(task.origin ?? "") && action("Run now", lacks("manage", `/queues/${queue}`), () => ({
    title: `Run task ${task.id} in ${queue} now`,
    text: "The task becomes ready without waiting until it is due.",
    call: () => ({ path: at`queues/${queue}/redrive`, query: { id: task.id, force: true } }),
    perform: ifUnchanged(at`queues/${queue}/tasks/${task.id}`, task, (current) => current.state),
    result: ({ redriven }) => (redriven ? "The task is ready." : "Nothing changed. The task is no longer scheduled, or the rate of its group delays it."),
  }));

/** @type {(task: Json) => Content} */
function actions(task) {
  const { queue, id, state, token } = task;
  const condition = state === "claimed" ? { token } : { if_unclaimed: true };
  const url = at`queues/${queue}/tasks/${id}`;
  const isUnfinished = ["scheduled", "blocked", "ready", "claimed"].includes(state);
  const source = sourceQueue(task);
  const canRedrive = state === "dead" || (state === "scheduled" && task.attempts > 0) || (state === "ready" && source !== null);
  return [
    runNow(queue, task),
    canRedrive && action("Redrive", lacks("manage", `/queues/${queue}`) || (source !== null && lacks("manage", `/queues/${source}`)), () => ({
      title: `Redrive task ${id} in ${queue}`,
      text: redriveText(task),
      call: () => ({ path: at`queues/${queue}/redrive`, query: { id } }),
      result: ({ redriven }) => (redriven ? "The task has been redriven." : "The task was skipped, because its work may already be done or queued."),
    })),
    isUnfinished && destructiveAction("Cancel task", lacks("use", `/queues/${queue}/tasks/${id}`), () => ({
      title: `Cancel task ${id} in ${queue}`,
      text: state === "claimed" ? `This asks the worker ${task.worker ?? ""} to stop the task.` : `The task is ${state}, and will not run.`,
      fields: state === "claimed" ? nextGrantFields() : [],
      call: (values) => ({ method: "DELETE", path: url, query: { reason: values.reason, ...condition, ...assumeDead(values) } }),
      result: waitNotice,
    })),
  ];
}

/** Shows the tracebacks that do not fit into the table of attempts, each of them once. */
function earlierErrors(/** @type {Json} */ task) {
  const errors = [...new Set(task.history.map((/** @type {Json} */ attempt) => attempt.error))];
  const long = errors.filter((error) => error !== task.error && /\n|^.{200}/.test(error ?? ""));
  return long.length > 0 && panel("Earlier errors", each(long, code));
}

/** @type {(task: Json) => Content} */
const details = (task) => [
  facts({
    State: [badge(task.state), task.cancel_requested && task.state === "claimed" && [" ", badge("cancelling", "warn")]],
    Since: time(task.since),
    Enqueued: time(task.enqueued_at),
    Attempts: task.attempts,
    "Retry budget used": `${task.failures + task.losses} of ${task.max_attempts}`,
    Priority: task.priority,
    ...(task.dead_reason && { "Cause of death": task.dead_reason }),
    ...(task.cancel_reason && { "Reason for cancelling": task.cancel_reason }),
    ...(task.not_before && { "Not before": time(task.not_before) }),
    ...(task.deadline && { Deadline: time(task.deadline) }),
    ...(task.lease && { Worker: name(task.worker), Lease: leaseLink(task.lease), "Claim expires in": duration(task.expires_in_ms) }),
    ...waitFact(task),
    ...(task.key && { "Deduplication key": name(task.key) }),
    ...(task.group && { "Task group": name(task.group, href(at`queues/${task.queue}/groups/${task.group}`)) }),
    ...originFact(task),
    ...(task.dependants > 0 && { "Dependent tasks": task.dependants }),
    ...(task.by && { "Enqueued by": name(task.by) }),
  }),
  task.error && panel("Last error", code(task.error)),
  panel("Attempts", table(task.history, (attempt) => attempt.token, [
    ["Attempt", 80, (attempt) => attempt.attempt, "number"],
    ["Worker", 180, (attempt) => name(attempt.worker)],
    ["Started", 130, (attempt) => time(attempt.since)],
    ["Ran for", 100, (attempt) => (attempt.ended ? duration(Date.parse(attempt.ended) - Date.parse(attempt.since)) : NONE), "number"],
    ["Outcome", 110, (attempt) => badge(attempt.end ?? "running")],
    ["Error", 0, (attempt) => brief(attempt.error)],
  ], "No attempt has ended yet.")),
  earlierErrors(task),
  columns(panel("Payload", json(task.payload)), panel("Result", json(task.result)), task.progress !== null && panel("Progress", json(task.progress))),
  "headers" in task && panel("Headers", json(task.headers)),
  task.after.length > 0 &&
    panel(`Dependencies (${task.needs} unfinished)`, h("ul.sentences", {}, each(task.after, (other) => h("li", {}, taskLink(task.queue, other))))),
];

/**
 * A schedule does not record the queues of its earlier runs, so a link can name the wrong queue. IDs are unique across queues.
 * Returns whether the search is still in progress.
 * @type {(missing: import("../store.js").Resource, id: string) => boolean}
 */
function searchOtherQueues(missing, id) {
  if (identity.taskSearch.missing !== missing) {
    const search = { missing, isOver: false };
    identity.taskSearch = search;
    findTasks(id).then(([match]) => {
      if (match && [...identity.inView.values()].includes(missing)) location.replace(match.target);
      search.isOver = true;
      redraw();
    });
  }
  return !identity.taskSearch.isOver;
}

/** @type {(queue: string, id: string) => Content} */
export function task(queue, id) {
  const resource = read(at`queues/${queue}/tasks/${id}`);
  const tools = resource.data ? actions(resource.data) : null;
  const isSearching = resource.error?.status === 404 && searchOtherQueues(resource, id);
  return [
    objectHeading([["Queues", "queues"], [queue, at`queues/${queue}`], ["tasks", at`queues/${queue}`]], id, tools),
    isSearching ? h("p.note.loading", {}, "Searching the other queues…") : loaded(resource, details),
  ];
}
