// The list of schedules, and the page of one schedule.

import { at } from "../api.js";
import { action } from "../dialog.js";
import { badge, brief, count, duration, name, time, zonedTime } from "../format.js";
import { allFacts, empty, facts, filter, heading, loaded, objectHeading, panel } from "../layout.js";
import { isMe, lacks, lacksEverywhere, may, maySome } from "../rights.js";
import { href, route } from "../route.js";
import { createObject, deleteObject, editSettings } from "../settings.js";
import { read } from "../store.js";
import { paged, table } from "../table.js";
import { taskLink } from "./task.js";

/** @import {Json} from "../api.js" */
/** @import {Content} from "../dom.js" */
/** @import {Obstacle} from "../rights.js" */

const SETTINGS = [
  "queue", "cron", "every_ms", "time_zone", "payload", "priority", "key", "group", "ttl_ms", "timeout_ms", "overlap", "misfire",
  "misfire_max", "jitter_ms", "start", "end", "max_attempts",
];

/** @type {(schedule: Json) => Content} */
const rule = (schedule) => name(schedule.cron ? `${schedule.cron} (${schedule.time_zone})` : `every ${duration(schedule.every_ms)}`);

/** @type {(schedule: Json) => Content} */
const nextRun = (schedule) => (schedule.paused ? badge("paused") : time(schedule.next));

/** @type {(schedule: Json) => Content} */
const queueLink = ({ queue }) => name(queue, href(at`queues/${queue}`));

/** @type {() => Content} */
function list() {
  const { prefix } = route().query;
  const example = { method: "PUT", path: "schedules/nightly", body: '{"queue": "reports", "cron": "0 3 * * *"}' };
  const rows = paged("schedules", { prefix }, ({ schedules }) =>
    table(schedules, (schedule) => schedule.schedule, [
      ["Schedule", 0, (schedule) => name(schedule.schedule, href(at`schedules/${schedule.schedule}`))],
      ["Rule", 0, rule, "wrap"],
      ["Queue", 0, queueLink],
      ["Last run", 110, (schedule) => time(schedule.last)],
      ["Outcome", 130, (schedule) => badge(schedule.last_outcome)],
      ["Next run", 130, nextRun],
      ["In its time zone", 270, (schedule) => zonedTime(schedule.next, schedule.time_zone), "wrap"],
    ], prefix ? "No schedule has this prefix." : empty("There are no schedules yet. Create one:", example)),
  );
  const create = createObject("schedule", { queue: "", cron: "", time_zone: "", every_ms: null, payload: null }, {
    obstacle: lacksEverywhere("use", "/queues/"), condition: may("use", "/queues/*") ? undefined : "You also need use on the schedule's queue.",
  });
  return [heading("Schedules", create), panel("By name", rows, filter("prefix", "Name prefix"))];
}

/** @type {(schedule: Json) => Content} */
function actions({ schedule, queue, paused, by }) {
  const path = `/schedules/${schedule}`;
  /** @type {(label: string, obstacle: Obstacle, verb: string, text: string, condition?: string | false) => Content} */
  const simple = (label, obstacle, verb, text, condition) =>
    action(label, obstacle, () => ({ title: `${label}: ${schedule}`, text, condition, call: () => ({ path: at`schedules/${schedule}/${verb}` }) }));
  // A run needs `use` on the queue, either from the user or from the credential that last set the schedule. The console knows only the
  // user's rights. Two JWTs of one identity can have different rights.
  const lacksQueue = Boolean(by) && by !== "admin" && lacks("use", `/queues/${queue}`);
  const obstacle = lacks("use", path) || (isMe(by) && !by.startsWith("jwt:") && lacksQueue);
  const condition = lacksQueue && `You lack use on /queues/${queue}, so the run succeeds only if ${by}, which last set the schedule, still has that right.`;
  return [
    simple("Run now", obstacle, "run", `This enqueues one task in ${queue}, in addition to the scheduled runs.`, condition),
    paused
      ? simple("Resume", lacks("manage", path), "resume", "The schedule fires again.")
      : simple("Pause", lacks("manage", path), "pause", "The schedule stops firing until you resume it."),
    deleteObject("schedules", schedule, "The schedule stops firing, and its tasks stay in their queue."),
  ];
}

/**
 * Every change of a schedule needs `use` on the queue that the schedule has afterwards.
 * @type {(queue: string) => {obstacle?: Obstacle, condition?: string}}
 */
function queueRequirement(queue) {
  const path = `/queues/${queue}`;
  if (may("use", path)) return {};
  if (!maySome("use", "/queues/")) return { obstacle: lacks("use", path) };
  return { condition: `You lack use on ${path}, so you can save the settings only if you change queue to a queue that you may use.` };
}

/** @type {(schedule: Json) => Content} */
function details(schedule) {
  const { counts } = schedule;
  const settings = Object.fromEntries(SETTINGS.map((field) => [field, schedule[field]]));
  const target = { operation: "schedule.patch", kind: "schedules", name: schedule.schedule, revision: schedule.revision };
  return [
    facts({
      Rule: rule(schedule),
      Queue: queueLink(schedule),
      "Next run": nextRun(schedule),
      Fired: count(counts.fired + counts.manual),
      Skipped: count(counts.skipped_overlap + counts.skipped_misfire + counts.deduplicated, "warn"),
      Refused: count(counts.refused, "bad"),
    }),
    panel("Next runs", table(schedule.upcoming ?? [], (due) => due, [
      ["Due", 0, (due) => zonedTime(due, schedule.time_zone), "wrap"],
      ["When", 130, time],
    ], schedule.paused ? "The schedule is paused." : "The schedule has no further run."), schedule.jitter_ms > 0 && "Without jitter"),
    panel("Recent runs", table(schedule.runs, (run) => [run.nominal, run.fired], [
      ["Due", 270, (run) => zonedTime(run.nominal, schedule.time_zone), "wrap"],
      ["Processed", 130, (run) => time(run.fired)],
      ["Outcome", 170, (run) => [badge(run.outcome), run.count > 1 && ` × ${run.count}`]],
      ["Task", 160, (run) => taskLink(schedule.queue, run.task)],
      ["Detail", 0, (run) => brief(run.detail)],
    ], "The schedule has not run yet.")),
    panel("Settings", allFacts(settings), editSettings(target, settings, queueRequirement(schedule.queue))),
  ];
}

/** @type {(scheduleName?: string) => Content} */
export function schedules(scheduleName) {
  if (!scheduleName) return list();
  const resource = read(at`schedules/${scheduleName}`);
  return [objectHeading([["Schedules", "schedules"]], scheduleName, resource.data ? actions(resource.data) : null), loaded(resource, details)];
}
