// The list of schedules, and the page of one schedule.

import { at } from "../api.js";
import { action, lacks } from "../dialog.js";
import { badge, brief, count, duration, name, time } from "../format.js";
import { allFacts, empty, facts, filter, heading, loaded, objectHeading, panel } from "../layout.js";
import { href, route } from "../route.js";
import { editSettings } from "../settings.js";
import { read } from "../store.js";
import { paged, table } from "../table.js";
import { taskLink } from "./task.js";

/** @import {Json} from "../api.js" */
/** @import {Content} from "../dom.js" */

const SETTINGS = [
  "queue", "cron", "every_ms", "time_zone", "payload", "priority", "key", "group", "ttl_ms", "timeout_ms", "overlap", "misfire",
  "misfire_max", "jitter_ms", "start", "end",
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
      ["Rule", 240, rule],
      ["Queue", 0, queueLink],
      ["Last run", 130, (schedule) => time(schedule.last)],
      ["Outcome", 140, (schedule) => badge(schedule.last_outcome)],
      ["Next run", 130, nextRun],
    ], prefix ? "No schedule has this prefix." : empty("There are no schedules yet. Create one:", example)),
  );
  return [heading("Schedules"), panel("By name", rows, filter("prefix", "Name prefix"))];
}

/** @type {(schedule: Json) => Content} */
function actions({ schedule, queue, paused }) {
  /** @type {(label: string, right: string, verb: string, text: string) => Content} */
  const simple = (label, right, verb, text) =>
    action(label, right, `/schedules/${schedule}`, () => ({ title: `${label}: ${schedule}`, text, call: () => ({ path: at`schedules/${schedule}/${verb}` }) }));
  return [
    simple("Run now", "use", "run", `This enqueues one task in ${queue}, in addition to the scheduled runs.`),
    paused
      ? simple("Resume", "manage", "resume", "The schedule fires again.")
      : simple("Pause", "manage", "pause", "The schedule stops firing until you resume it."),
  ];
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
    panel("Recent runs", table(schedule.runs, (run) => [run.nominal, run.fired], [
      ["Due", 130, (run) => time(run.nominal)],
      ["Processed", 130, (run) => time(run.fired)],
      ["Outcome", 170, (run) => [badge(run.outcome), run.count > 1 && ` × ${run.count}`]],
      ["Task", 160, (run) => taskLink(schedule.queue, run.task)],
      ["Detail", 0, (run) => brief(run.detail)],
    ], "The schedule has not run yet.")),
    panel("Settings", allFacts(settings), editSettings(target, settings, lacks("use", `/queues/${schedule.queue}`))),
  ];
}

/** @type {(scheduleName?: string) => Content} */
export function schedules(scheduleName) {
  if (!scheduleName) return list();
  const resource = read(at`schedules/${scheduleName}`);
  return [objectHeading([["Schedules", "schedules"]], scheduleName, resource.data ? actions(resource.data) : null), loaded(resource, details)];
}
