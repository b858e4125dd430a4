// The jump box finds objects by their name, tasks by their ID, and leases by their ID or owner.

import { at, send } from "./api.js";
import { h } from "./dom.js";
import { text } from "./format.js";
import { identity } from "./identity.js";
import { bytesParameter, href } from "./route.js";
import { redraw } from "./store.js";
import { LARGEST_PAGE } from "./table.js";

/** @import {Json, Query} from "./api.js" */
/** @typedef {{kind: string, label: string, target: string}} Match */

const LIMIT = 5;
const QUEUES_SEARCHED = 50;
const NAMED = [["lock", "name"], ["queue", "queue"], ["election", "name"], ["schedule", "schedule"], ["group", "group"]];

/**
 * A source that fails, for example because the token may not read it, contributes no matches.
 * @type {(path: string, query?: Query) => Promise<Json>}
 */
const get = (path, query) => send({ path, query: { ...query, consistency: "stale" } }).then(({ data }) => data, () => null);

/** @type {(path: string, field: string, query: Query) => Promise<Json[]>} */
const list = async (path, field, query) => (await get(path, { limit: LIMIT, ...query }))?.[field] ?? [];

/**
 * The API finds a task only in a given queue, so a bare ID is looked up in each of the first queues.
 * @type {(typed: string) => Promise<Match[]>}
 */
export async function findTasks(typed) {
  const [, given, id] = /^(?:(.+)\/)?(\d+)$/.exec(typed) ?? [];
  if (!id) return [];
  const queues = given ? [given] : (await list("queues", "queues", { limit: QUEUES_SEARCHED })).map(({ queue }) => queue);
  const paths = queues.map((queue) => at`queues/${queue}/tasks/${id}`);
  const tasks = await Promise.all(paths.map((path) => get(path)));
  return tasks.flatMap((task, index) => (task ? { kind: "task", label: `${task.queue}/${id} (${task.state})`, target: href(paths[index]) } : []));
}

/**
 * The server finds names by their start. Other parts of a name are searched only in the first page of the list.
 * @type {(path: string, plural: string, field: string, prefix: string, query?: Query) => Promise<Json[]>}
 */
async function byName(path, plural, field, prefix, query) {
  const found = await list(path, plural, { ...query, prefix });
  const others = found.length < LIMIT ? await list(path, plural, { ...query, limit: LARGEST_PAGE }) : [];
  const contains = (/** @type {string} */ name) => !name.startsWith(prefix) && name.toLowerCase().includes(prefix.toLowerCase());
  return [...found, ...others.filter((item) => contains(text(item[field])))].slice(0, LIMIT);
}

/** @type {(prefix: string) => Promise<Match[]>} */
async function find(prefix) {
  const named = NAMED.map(async ([kind, field]) =>
    (await byName(`${kind}s`, `${kind}s`, field, prefix)).map((item) => ({ kind, label: item[field], target: href(at`${kind}s/${item[field]}`) })),
  );
  const keys = byName("kv", "keys", "key", prefix, { keys_only: true }).then((items) =>
    items.map(({ key }) => ({ kind: "key", label: text(key), target: href("keys", bytesParameter("key", key)) })),
  );
  const owners = list("leases", "leases", { prefix }).then((items) =>
    [...new Set(items.map(({ owner }) => owner))].map((owner) => ({ kind: "client", label: owner, target: href("leases", { prefix: owner }) })),
  );
  const lease = /^L[0-9a-f]+$/.test(prefix) ? [{ kind: "lease", label: prefix, target: href(at`leases/${prefix}`) }] : [];
  return (await Promise.all([findTasks(prefix), lease, ...named, keys, owners])).flat();
}

function close() {
  clearTimeout(identity.jump.timer);
  Object.assign(identity.jump, { matches: null, search: identity.jump.search + 1 });
  redraw();
}

/** @type {(event: {target: HTMLInputElement}) => void} */
function oninput({ target }) {
  close();
  const { jump } = identity;
  const { search } = jump;
  const typed = target.value.trim();
  if (!typed) return;
  jump.timer = setTimeout(async () => {
    const matches = await find(typed);
    const remark = /^\d+$/.test(typed) ? `No match in the first ${QUEUES_SEARCHED} queues. Try QUEUE/${typed}.` : "No match. Try the start of the name.";
    if (search === jump.search) Object.assign(jump, { matches, remark, selected: 0 });
    redraw();
  }, 200);
}

/** @type {(match: Match) => void} */
function choose(match) {
  const box = /** @type {HTMLInputElement} */ (document.getElementById("jump"));
  box.value = "";
  box.blur();
  location.hash = match.target;
}

/** @type {(event: KeyboardEvent) => void} */
function onkeydown(event) {
  const { matches, selected } = identity.jump;
  if (event.key === "Escape") close();
  if (!matches?.length) return;
  if (event.key === "Enter") choose(matches[selected]);
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (!step) return;
  event.preventDefault();
  identity.jump.selected = (selected + step + matches.length) % matches.length;
  document.getElementById(`match-${identity.jump.selected}`)?.scrollIntoView({ block: "nearest" });
  redraw();
}

export function jumpBox() {
  const { matches, selected } = identity.jump;
  const options = (matches ?? []).map((match, index) => {
    const attributes = { id: `match-${index}`, role: "option", "aria-selected": String(index === selected), onclick: () => choose(match) };
    return h("li", attributes, h("span.muted", {}, match.kind), " ", h("span.name", {}, match.label));
  });
  const box = h("input", {
    id: "jump", role: "combobox", placeholder: "Jump to a name, key or task ID", autocomplete: "off", spellcheck: "false",
    "aria-label": "Jump to", "aria-controls": "matches", "aria-expanded": String(options.length > 0),
    "aria-activedescendant": options.length > 0 && `match-${selected}`, oninput, onkeydown, onblur: close,
  });
  // The box must keep the focus during a click on an option, because the list closes when it loses the focus.
  const listbox = { id: "matches", role: "listbox", "aria-label": "Matches", hidden: !options.length };
  return h(
    "div.jump",
    {},
    box,
    h("kbd", { "aria-hidden": "true" }, "/"),
    h("ul.matches", { ...listbox, onmousedown: (event) => event.preventDefault() }, options),
    matches?.length === 0 && h("p.matches.note", { role: "status" }, identity.jump.remark),
  );
}
