// The list of a queue's tasks, and the actions on many tasks.

import { asProblem, at, send } from "../api.js";
import { action, destructiveAction } from "../dialog.js";
import { h } from "../dom.js";
import { brief, count, name, plural, time } from "../format.js";
import { filter, note, panel, tabs } from "../layout.js";
import { assumeDead, nextGrantFields, waitNotice } from "../next_grant.js";
import { lacks, may } from "../rights.js";
import { changed, href, route } from "../route.js";
import { ID_WIDTH, paged, table } from "../table.js";
import { runNow, taskLink } from "./task.js";

/** @import {Call, Json} from "../api.js" */
/** @import {Content} from "../dom.js" */

const STATES = ["ready", "claimed", "scheduled", "blocked", "done", "dead", "cancelled", "expired"];
const BATCH = 1000;

/** @type {(queue: Json) => string} */
const placeOf = ({ queue, group }) => (group ? `the group ${group} of ${queue}` : queue);

/** @type {(word: string) => string} */
const capitalized = (word) => word[0].toUpperCase() + word.slice(1);

/** @type {(counts: Json) => number} */
export const countUnfinished = ({ scheduled, blocked, ready, claimed }) => scheduled + blocked + ready + claimed;

/**
 * Repeats a bulk call until it has processed `total` tasks, which is the number that the user confirmed, or the dialog is closed.
 * @type {(field: string, total: number) => (call: Call, isOpen: () => boolean) => Promise<Json>}
 */
export function inBatches(field, total) {
  const sum = { done: 0, kept: 0, requested: 0, cursor: null, batch: 0, next_grant_in_ms: 0 }; // A retry after an error continues with the batch that failed.
  const fail = (/** @type {unknown} */ error) => {
    throw Object.assign(asProblem(error), { progress: sum.done ? `Earlier requests have already ${field} ${plural(sum.done, "task")}.` : "" });
  };
  return async (call, isOpen) => {
    for (let more = true; more && sum.done < total && isOpen(); sum.batch++) {
      const query = { ...call.query, limit: Math.min(BATCH, total - sum.done), cursor: sum.cursor };
      const { data } = await send({ ...call, query, idempotencyKey: `${call.idempotencyKey}-${sum.batch}` }).catch(fail);
      Object.assign(sum, { done: sum.done + data[field], kept: sum.kept + (data.kept ?? 0), cursor: data.cursor });
      sum.requested += data.requested ?? 0;
      sum.next_grant_in_ms = Math.max(sum.next_grant_in_ms, data.next_grant_in_ms ?? 0);
      more = data.more;
    }
    return sum;
  };
}

/** @type {(verb: string) => (sum: Json) => Content} */
const report = (verb) => (sum) => h("p", {}, `${verb} ${plural(sum.done, "task")}. `, sum.kept > 0 && `Skipped ${plural(sum.kept, "task")}. `, waitNotice(sum));

/** A ready task has a cause of death only if it is a copy. @type {(queue: Json) => Content} */
function redriveCopies(queue) {
  const total = queue.ready + queue.scheduled + queue.dead;
  return note("This queue holds dead-letter copies. ", action("Redrive all", lacks("manage", `/queues/${queue.queue}`), () => ({
    title: `Redrive up to ${plural(total, "task")} in ${placeOf(queue)}`,
    text: "Each dead-letter copy returns to its source queue, where its task runs again. Other dead tasks run again here. The list's filters do not apply.",
    condition: !may("manage", "/queues/*") && "You also need manage on the source queues.",
    call: () => ({ path: at`queues/${queue.queue}/redrive`, query: { group: queue.group, limit: Math.min(BATCH, total) } }),
    perform: inBatches("redriven", total),
    result: report("Redrove"),
  })));
}

/** @type {(queue: Json, state: string) => Content} */
function bulkActions(queue, state) {
  const [path, url, total] = [`/queues/${queue.queue}`, at`queues/${queue.queue}`, queue[state]];
  const scope = `${plural(total, `${state} task`)} in ${placeOf(queue)}`;
  const query = { state, group: queue.group, limit: Math.min(BATCH, total) };
  return total > 0 && [
    state === "dead" && action("Redrive", lacks("manage", path), () => ({
      title: `Redrive ${scope}`,
      text: "The tasks become ready again, with a new retry budget.",
      call: () => ({ path: `${url}/redrive`, query }),
      perform: inBatches("redriven", total),
      result: report("Redrove"),
    })),
    destructiveAction("Purge", lacks("manage", path), () => ({
      title: `Purge ${scope}`,
      text: `This deletes up to ${plural(total, "task")} that are ${state} when you confirm. It cannot be undone.`,
      typed: queue.queue,
      fields: state === "claimed" ? nextGrantFields() : [],
      call: (values) => ({ path: `${url}/purge`, query: { ...query, ...assumeDead(values) } }),
      perform: inBatches("purged", total),
      result: report("Purged"),
    })),
  ];
}

/** @type {(queue: string, state: string) => import("../table.js").Column[]} */
const taskColumns = (queue, state) => [
  ["Task", ID_WIDTH, (item) => taskLink(queue, item.id)],
  state === "scheduled" ? ["Due", 130, (item) => time(item.not_before)] : ["Since", 130, (item) => time(item.since)],
  ["Attempts", 100, (item) => count(item.attempts), "number", (item) => item.attempts],
  ["Last error", 0, (item) => brief(item.error ?? item.cancel_reason ?? item.dead_reason)],
  ["Payload", 0, (item) => brief(item.payload)],
  state === "scheduled" ? ["Actions", 110, (item) => runNow(queue, item), "actions"] : ["Worker", 140, (item) => name(item.worker)],
];

const ERROR_IN_URL_MAX = 1024; // The link of a longer error leads to an example instead of a filtered list.

/** @type {(data: Json) => Content} */
const errorGroups = ({ errors = [], tasks, cursor }) => [
  cursor && note("These counts cover only some of the tasks. The next page counts further ones."),
  table(errors, (row) => row.error, [
    ["Error", 0, ({ error, id }) => h("a", {
      href: error.length > ERROR_IN_URL_MAX ? href(at`queues/${tasks[0].queue}/tasks/${id}`) : changed({ order: null, error }),
    }, brief(error)), "wrap"],
    ["Tasks", 100, (row) => count(row.count), "number"],
  ], "None of these tasks has an error."),
];

/** The response of a queue or of a task group selects the tasks. @type {(queue: Json) => Content} */
export function tasksPanel(queue) {
  const { key, group, search, error, order = "newest", state = "ready" } = route().query;
  const labels = STATES.map((word) => [word, [`${capitalized(word)} `, count(queue[word], word === "dead" ? "bad" : undefined)]]);
  const [isFiltered, by_error] = [Boolean(key || group || search || error), order === "error" || null];
  const query = { state, key, group: queue.group ?? group, search, error, by_error, payload: !by_error, order: order === "newest" ? order : null };
  const rows = paged(at`queues/${queue.queue}/tasks`, query, by_error ? errorGroups : ({ tasks }) => [
    state === "ready" && tasks.some((/** @type {Json} */ item) => item.dead_reason) && redriveCopies(queue),
    table(tasks, (item) => item.id, taskColumns(queue.queue, state), isFiltered ? `No ${state} task matches the filters.` : `No task is ${state}.`),
  ]);
  const filters = [filter("search", "Search the tasks"), filter("key", "Deduplication key"), !queue.group && filter("group", "Task group")];
  // Bulk actions would ignore the filters, so they are offered only for an unfiltered list.
  const tools = [filters, Boolean(error) && filter("error", "Exact error"), !isFiltered && bulkActions(queue, state)];
  const orders = tabs("order", order, { newest: "Newest", oldest: "Oldest", error: "By error" });
  return panel("Tasks", [h("div.split", {}, tabs("state", state, Object.fromEntries(labels)), orders), rows], tools);
}
