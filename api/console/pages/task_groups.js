// The task groups of a queue, and the page of one task group.

import { at } from "../api.js";
import { action, destructiveAction } from "../dialog.js";
import { badge, count, name, number, plural } from "../format.js";
import { banner, facts, filter, loaded, objectHeading, panel, tabs } from "../layout.js";
import { assumeDead, nextGrantFields } from "../next_grant.js";
import { lacks } from "../rights.js";
import { href, route } from "../route.js";
import { editSettings } from "../settings.js";
import { read } from "../store.js";
import { capped, paged, table } from "../table.js";
import { countUnfinished, inBatches, tasksPanel } from "./task_list.js";

/** @import {Json} from "../api.js" */
/** @import {Content} from "../dom.js" */

/** @type {(group: Json) => Content} */
const status = ({ paused }) => badge(paused ? "paused" : "active");

/** @type {(response: Json) => Content} */
const indexingNotice = ({ incomplete }) =>
  incomplete && banner("warn", "The counts are incomplete.", "The tasks from before the upgrade are still being indexed.");

/** A queue that uses no groups gets no panel. @type {(queue: string) => Content} */
export function taskGroupsPanel(queue) {
  const [url, { group_prefix: prefix, groups: show = "" }] = [at`queues/${queue}/groups`, route().query];
  const probe = read(url, { limit: 1 }).data;
  if (!probe?.groups.length && !probe?.incomplete) return null;
  const rows = paged(url, { prefix, only_paused: show === "paused" || null }, ({ groups }) =>
    table(groups, (group) => group.group, [
      ["Task group", 0, ({ group }) => name(group, href(at`queues/${queue}/groups/${group}`))],
      ["Status", 100, status],
      ["Ready", 96, (group) => count(group.ready), "number", (group) => group.ready],
      ["Claimed", 86, (group) => count(group.claimed), "number"],
      ["Scheduled", 96, (group) => count(group.scheduled), "number"],
      ["Blocked", 86, (group) => count(group.blocked), "number"],
      ["Done", 96, (group) => count(group.done), "number"],
      ["Dead", 86, (group) => count(group.dead, "bad"), "number", (group) => group.dead],
    ], "No task group matches the filters."), "groups_cursor");
  return capped(panel("Task groups", [indexingNotice(probe), rows], tabs("groups", show, { "": "All", paused: "Paused" }), filter("group_prefix", "Group prefix")));
}

/** @type {(view: Json) => Content} */
function actions(view) {
  const { queue, group, paused } = view;
  const [path, label] = [`/queues/${queue}`, paused ? "Resume" : "Pause"];
  return [
    action(label, lacks("manage", path), () => ({
      title: `${label} the task group ${group} in ${queue}`,
      text: paused ? "Workers receive its tasks again." : "Workers receive no more of its tasks. Running tasks continue, and producers can still enqueue.",
      call: () => ({ method: "PATCH", path: at`queues/${queue}/groups/${group}`, query: { paused: !paused } }),
    })),
    (countUnfinished(view) > 0 || view.incomplete) && destructiveAction("Cancel tasks", lacks("use", path), () => ({
      title: `Cancel the tasks of ${group} in ${queue}`,
      text: `This cancels every task of the group that is unfinished when you confirm. It has ${plural(countUnfinished(view), "such task")} now.`,
      fields: view.claimed ? nextGrantFields() : [],
      typed: group,
      call: (values) => ({ path: at`queues/${queue}/cancel`, query: { group, reason: values.reason, ...assumeDead(values) } }),
      perform: inBatches("cancelled", Infinity),
      result: ({ done, requested }) => `Cancelled ${plural(done, "task")}.${requested ? ` Asked workers to stop ${plural(requested, "running task")}.` : ""}`,
    })),
  ];
}

/** @type {(view: Json) => Content} */
function details(view) {
  const { queue, group, config, overrides } = view;
  const own = (/** @type {string} */ setting) => (overrides.includes(setting) ? config[setting] : null);
  const limit = (/** @type {string} */ setting) => [config[setting] ? number(config[setting]) : "no limit", own(setting) === null && " (as the queue)"];
  const target = { operation: "queue.patch_group", kind: "queues", name: queue, path: at`queues/${queue}/groups/${group}`, title: group };
  return [
    indexingNotice(view),
    facts({ Status: status(view), "Unfinished tasks": number(countUnfinished(view)) }),
    capped(tasksPanel(view)),
    panel("Settings", facts({ Concurrency: limit("concurrency"), Rate: limit("rate") }), editSettings(target, { concurrency: own("concurrency"), rate: own("rate") })),
  ];
}

/** @type {(queue: string, group: string) => Content} */
export function taskGroup(queue, group) {
  const resource = read(at`queues/${queue}/groups/${group}`);
  return [
    objectHeading([["Queues", "queues"], [queue, at`queues/${queue}`], ["task groups", at`queues/${queue}`]], group, resource.data ? actions(resource.data) : null),
    loaded(resource, details),
  ];
}
