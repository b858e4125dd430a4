// Buttons that change something, and the dialog that confirms each change.

import { Problem, asProblem, bytesOf, curl, hex, parse, send } from "./api.js";
import { h, render, visible } from "./dom.js";
import { editor } from "./field.js";
import { code } from "./format.js";
import { identity } from "./identity.js";
import { banner, problem } from "./layout.js";
import { health, refresh } from "./store.js";

/** @import {Call, Json} from "./api.js" */
/** @import {Content} from "./dom.js" */
/** @import {Field} from "./field.js" */
/** @import {Obstacle} from "./rights.js" */
/** @typedef {{[name: string]: any}} Values Each value is a string, or a file. */
/**
 * @typedef {object} Dialog
 * @property {string} title Names the object.
 * @property {Content} [text] Explains the consequences.
 * @property {string | false} [condition] What the server requires of this user, if the console cannot check it in advance.
 * @property {string} [conflict] Explains a failed precondition that does not mean that the object has changed.
 * @property {Field[]} [fields]
 * @property {string} [typed] A name that the user must type to confirm.
 * @property {(values: Values) => Call} call
 * @property {(call: Call, isOpen: () => boolean) => Promise<Json>} [perform] Replaces the single request, for actions that need several.
 * @property {(data: Json) => Content} [result] Stays on the screen after the action has succeeded.
 */

/** The dialog sends the field of this name to the audit trail. */
export const REASON = { name: "reason", label: "Reason", hint: "For the audit trail. For example, a ticket number." };
const REASON_MAX = 255;

const CONFLICT = "The request no longer matches the object, so nothing was done. Close the dialog to see the current state.";
const UNCERTAIN = "An attempt got no definite response, so the action may have been applied. Submitting it again does not apply it twice.";
const DENIED = "You lack a right that this request needs, so it changed nothing.";
const GUARDED = "A guard protects a key, and the console does not write with the fencing token of another client. The request changed nothing.";

// No error claims that nothing was done. Only the dialog knows whether an earlier attempt may have been applied.
const changed = () => new Problem(0, "changed", "This has changed since it was shown.");

/** @type {(error: Problem) => boolean} */
const leavesOutcomeUnknown = ({ status, code }) => [500, 504].includes(status) || ["unreachable", "duplicate_in_flight"].includes(code);

/** @type {(error: Problem, conflict?: string) => string | false} */
function adviceFor({ status, code, progress }, conflict = CONFLICT) {
  if (progress) return progress;
  if (status === 412 || ["changed", "stale_token", "member_fenced", "out_of_bounds"].includes(code)) return conflict;
  if (["forbidden", "unauthenticated"].includes(code)) return DENIED;
  return code === "guarded" && GUARDED;
}

/** The second click of a double click would land on whatever the first click has put there. */
const ignoreRepeatedClick = (/** @type {MouseEvent} */ event) => {
  if (event.detail < 2 || !(/** @type {Element} */ (event.target).closest("footer"))) return;
  event.preventDefault();
  event.stopPropagation();
};

const randomKey = () => Array.from(crypto.getRandomValues(new Uint8Array(16)), hex).join("");

/** @type {(typed: string) => string} */
function checkedReason(typed) {
  if (!/[^\s\p{Cc}\p{DI}]/u.test(typed)) throw new Problem(0, "invalid_reason", "The reason contains only white space. Say why you do this.");
  const reason = typed.replace(/\p{Cc}/gu, " ").trim();
  if (bytesOf(reason).length > REASON_MAX) throw new Problem(0, "invalid_reason", `The reason is longer than ${REASON_MAX} bytes. Shorten it.`);
  return reason;
}

/** @type {(build: () => Call) => Content} */
function command(build) {
  try {
    return code(curl(build()));
  } catch (error) {
    return h("p.muted", {}, asProblem(error).message);
  }
}

/** @type {(label: string, destructive: boolean, dialog: Dialog) => void} */
function show(label, destructive, dialog) {
  const element = document.body.appendChild(document.createElement("dialog"));
  const fields = [...(dialog.fields ?? [])];
  if (destructive) fields.push({ ...REASON, required: true });
  if (dialog.typed) fields.push({ name: "typed", label: `Type ${dialog.typed} to confirm`, required: true });
  const editors = new Map(fields.map((field) => [field.name, editor(field)]));
  const values = Object.fromEntries([...editors].map(([name, { value }]) => [name, value()]));
  function build() {
    const reason = values.reason && checkedReason(values.reason);
    return { method: "POST", reason, ...dialog.call({ ...values, reason }) };
  }
  /** @type {{key: string, busy?: boolean, uncertain?: boolean, error?: Problem, result?: Content}} */
  const state = { key: randomKey() };

  const oninput = (/** @type {{target: HTMLInputElement}} */ { target }) => {
    editors.get(target.name)?.read(target);
    values[target.name] = editors.get(target.name)?.value();
    state.key = randomKey();
    draw();
  };

  async function onsubmit(/** @type {Event} */ event) {
    event.preventDefault();
    Object.assign(state, { busy: true, error: undefined });
    draw();
    try {
      const call = { ...build(), idempotencyKey: state.key };
      const data = dialog.perform ? await dialog.perform(call, () => element.open) : (await send(call)).data;
      state.result = dialog.result?.(data);
      if (!state.result) element.close();
    } catch (error) {
      state.error = asProblem(error);
      // Once an outcome is unknown, every further attempt sends the same request with the same key, so that it is applied only once.
      state.uncertain ||= leavesOutcomeUnknown(state.error);
      if (!state.uncertain && state.error.status >= 400 && state.error.status < 500) state.key = randomKey();
    }
    state.busy = false;
    draw();
    // The submit button lost the focus when it was disabled.
    /** @type {HTMLElement | null} */ (element.querySelector("footer button:last-child"))?.focus();
    element.querySelector("[role=alert]")?.scrollIntoView({ block: "nearest" });
    refresh();
  }

  function draw() {
    const isSent = state.busy || state.uncertain;
    const close = h("button", { key: "close", type: "button", onclick: () => element.close() }, state.result || isSent ? "Close" : "Cancel");
    const disabled = state.busy || (Boolean(dialog.typed) && visible(values.typed) !== visible(dialog.typed ?? ""));
    const advice = state.error && (state.uncertain ? `${state.error.progress} ${UNCERTAIN}` : adviceFor(state.error, dialog.conflict));
    const form = [
      dialog.text ? h("div.text", {}, dialog.text) : null,
      dialog.condition ? banner("warn", "This request may be denied.", dialog.condition) : null,
      h("div.fields", { class: fields.length > 6 && "many" }, [...editors.values()].map((each) => each.draw(isSent))),
      h("div.field", {}, h("span", {}, "Equivalent command"), command(build)),
      h("div", { role: "alert" }, state.error ? [problem(state.error), advice && h("p", {}, advice)] : null),
    ];
    const submit = h("button", { class: destructive ? "danger" : "primary", disabled }, label);
    const content = state.result ? h("div.result", { role: "status" }, state.result) : form;
    const footer = h("footer.tools", {}, close, !state.result && submit);
    render(element, h("form", { oninput, onsubmit }, h("h2", { id: "dialog-title" }, dialog.title), content, footer));
  }

  element.setAttribute("aria-labelledby", "dialog-title");
  element.addEventListener("click", ignoreRepeatedClick, true);
  element.onclose = () => element.remove();
  draw();
  element.showModal();
}

export const closeDialog = () => document.querySelector("dialog")?.close();

/** @type {(destructive: boolean) => (label: string, missing: Obstacle, dialog: () => Dialog | Promise<Dialog>) => Content} */
const button = (destructive) => (label, missing, dialog) => {
  const { stale, unreachable } = health();
  const obstacle = stale || unreachable ? "Actions are off until the cluster responds." : missing;
  async function onclick() {
    const [opener, { hash }] = [identity, location];
    let described;
    try {
      described = await dialog();
    } catch (error) {
      const failure = asProblem(error);
      described = { title: label, call: () => { throw failure; } };
    }
    if (opener === identity && hash === location.hash && !document.querySelector("dialog")) show(label, destructive, described);
  }
  return h("button", { key: label, type: "button", class: destructive && "destructive", disabled: Boolean(obstacle), title: obstacle, onclick }, label);
};

/**
 * A button that opens a dialog, unless an obstacle disables it. The dialog keeps the data that was on the screen at the click, so a
 * later refresh cannot change its target.
 */
export const action = button(false);

/** Like action(), but the dialog is marked as dangerous and requires a reason. */
export const destructiveAction = button(true);

/**
 * Returns a `perform` function that first reads an object again, and fails if the part that `select` returns has changed.
 * @type {(path: string, shown: Json, select: (data: Json) => unknown) => (call: Call) => Promise<Json>}
 */
export function ifUnchanged(path, shown, select) {
  return async (call) => {
    if (JSON.stringify(select((await send({ path })).data)) !== JSON.stringify(select(shown))) throw changed();
    const { data } = await send(call);
    if (data.succeeded === false) throw changed();
    return data;
  };
}

/**
 * A `perform` function for a PUT that would also replace an object, and has no parameter to prevent that.
 * @type {(call: Call) => Promise<Json>}
 */
export async function ifAbsent(call) {
  try {
    await send({ path: call.path });
  } catch (error) {
    if (!asProblem(error).code.endsWith("_not_found")) throw error;
    return (await send(call)).data;
  }
  throw new Problem(0, "exists", "An object with this name already exists. Choose another name, or edit that object.");
}

/**
 * Returns a transaction. It makes an operation atomic with a check, which is either a condition or a write that changes nothing.
 * @type {(steps: {if?: Json[], then: Json[]}) => Call}
 */
export const transaction = (steps) => ({ path: "txn", body: JSON.stringify(steps) });

/**
 * Parses the JSON that a user has typed.
 * @type {(label: string, source: string) => Json}
 */
export function typedJson(label, source) {
  try {
    return parse(source);
  } catch (error) {
    throw new Problem(0, "invalid_json", `${label} must be JSON: ${/** @type {Error} */ (error).message}`);
  }
}
