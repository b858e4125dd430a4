// Live events. This is the only page that uses a stream.

import { asProblem, open, parse } from "../api.js";
import { h } from "../dom.js";
import { badge, brief, download, name, number, objectLink } from "../format.js";
import { identity } from "../identity.js";
import { isSecret } from "../kubernetes.js";
import { banner, empty, filter, heading, note, panel, problem } from "../layout.js";
import { route } from "../route.js";
import { ROUND_MS, redraw } from "../store.js";
import { ID_WIDTH, table } from "../table.js";

/** @import {Json, Problem} from "../api.js" */
/** @import {Content} from "../dom.js" */
/**
 * @typedef {object} Session
 * @property {string} id The filters that the session belongs to.
 * @property {Json[]} events Newest first.
 * @property {number} received
 * @property {number | string} [since]
 * @property {boolean} [paused]
 * @property {boolean} [pausesWhenFull] Keeps the start of a replay on the page.
 * @property {boolean} [running]
 * @property {boolean} [gap]
 * @property {Problem} [error]
 */

const KEPT = 1000;
const DRAW_MS = 250;
// A browser has six connections to a host for all its tabs. The stream is reopened at this interval, so that other tabs get a turn.
const STREAM_MS = 3000;

/** @type {(own: Session) => boolean} */
const isWanted = (own) => own === identity.watch && route().path === "watch" && !document.hidden && !own.paused && !identity.paused;

/**
 * Reads one stream. Events are kept only when their revision is complete, so that resuming neither loses nor repeats one.
 * @type {(own: Session, query: import("../api.js").Query) => Promise<void>}
 */
async function stream(own, query) {
  const abort = new AbortController();
  const call = { path: "watch", query: { ...query, [String(own.since).includes("T") ? "since_time" : "since"]: own.since } };
  const response = await open(call, "application/x-ndjson", abort.signal);
  const reader = /** @type {ReadableStream} */ (response.body).pipeThrough(new TextDecoderStream()).getReader();
  const [started, pending] = [Date.now(), /** @type {Json[]} */ ([])];
  let drawn = own.since;
  const timer = setInterval(() => {
    if (!isWanted(own) || (own.since !== undefined && !pending.length && Date.now() - started > STREAM_MS)) abort.abort();
    if (drawn !== own.since) redraw();
    drawn = own.since;
  }, DRAW_MS);
  own.error = undefined;
  try {
    for (let rest = "", chunk; !(chunk = await reader.read()).done && isWanted(own); ) {
      const lines = (rest + chunk.value).split("\n");
      rest = lines.pop() ?? "";
      for (const event of lines.filter(Boolean).map(parse)) {
        if (event.type === "reset") return void Object.assign(own, { gap: true, since: undefined });
        if (event.type === "end") throw new Error("The node ended the stream.");
        if (event.type !== "bookmark") pending.push({ number: ++own.received, event });
        if (event.more) continue;
        own.events = [...pending.splice(0).reverse(), ...own.events].slice(0, KEPT);
        own.since = event.revision;
        if (own.pausesWhenFull && own.events.length === KEPT) return void Object.assign(own, { paused: true, pausesWhenFull: false });
      }
    }
    if (isWanted(own)) throw new Error("The connection was closed.");
  } catch (error) {
    if (!abort.signal.aborted) throw error;
  } finally {
    clearInterval(timer);
    abort.abort();
  }
}

/** @type {(own: Session, query: import("../api.js").Query) => Promise<void>} */
async function follow(own, query) {
  own.running = true;
  while (isWanted(own)) {
    try {
      await stream(own, query);
    } catch (thrown) {
      own.error = asProblem(thrown);
      redraw();
      if (own.error.code === "revision_gone") Object.assign(own, { gap: true, since: undefined });
      else if ([400, 401, 403, 422].includes(own.error.status)) return; // Only other filters or another token can help.
      await new Promise((resolve) => setTimeout(resolve, ROUND_MS));
    }
  }
  own.running = false;
}

function save() {
  const lines = identity.watch.events.toReversed().map(({ event }) => `${JSON.stringify(event)}\n`);
  download("coordd-events.ndjson", lines);
}

/** @type {() => Content} */
export function watch() {
  const { prefix, types, since } = route().query;
  const id = JSON.stringify([prefix, types, since]);
  if (identity.watch.id !== id) identity.watch = { id, events: [], received: 0, since, pausesWhenFull: since?.includes("T") };
  const session = identity.watch;
  if (!session.running) follow(session, { prefix, types });
  const { events, paused, gap, error } = session;
  const togglePause = () => {
    session.paused = !paused;
    redraw();
  };
  const waiting = empty("No event has arrived yet. Cause one:", { method: "PUT", path: "kv/hello", body: "world" });
  const rows = table(events, (row) => row.number, [
    ["Time (UTC)", 120, ({ event }) => name(event.time.slice(11, 23))],
    ["Revision", ID_WIDTH, ({ event }) => name(event.revision), "number"],
    ["Type", 130, ({ event }) => badge(event.type)],
    ["Object", 260, ({ event }) => objectLink(event.path)],
    ["Data", 0, ({ event }) => (isSecret(event.path) ? "(secret)" : brief(event.data))],
  ], error ? null : session.since === undefined ? h("p.note.loading", {}, "Connecting…") : waiting);
  const filters = [filter("prefix", "Prefix, e.g. /locks/"), filter("types", "Types, e.g. put,expired"), filter("since", "Replay after revision")];
  return [
    heading("Watch", h("button", { onclick: togglePause }, paused ? "Resume" : "Pause"), h("button", { onclick: save, disabled: !events.length }, "Save")),
    gap ? banner("warn", "Some events are missing.", "The node had already trimmed them from its history.") : null,
    panel("Live events", [error ? problem(error) : null, rows, events.length === KEPT && note(`The page keeps the last ${number(KEPT)} events.`)], filters),
  ];
}
