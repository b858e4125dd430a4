// The forms that create, edit and delete an object that has settings, such as a queue or a schedule.

import { Problem, at, send } from "./api.js";
import { action, destructiveAction, ifAbsent, typedJson } from "./dialog.js";
import { h } from "./dom.js";
import { exactDuration, name as link } from "./format.js";
import { identity } from "./identity.js";
import { assumeDead, nextGrantFields, waitNotice } from "./next_grant.js";
import { lacks, lacksEverywhere } from "./rights.js";
import { hrefOfObject } from "./route.js";

/** @import {Json} from "./api.js" */
/** @import {Content} from "./dom.js" */
/**
 * @typedef {{operation: string, kind: string, name: string, revision?: number, path?: string, title?: string}} Target
 * `path` and `title` select a part of the object, such as a task group.
 */
/** @typedef {{obstacle?: import("./rights.js").Obstacle, condition?: string}} Requirement What a change needs besides `manage`. */

/** The parameters whose name is not the response field's name without its unit. @type {{[field: string]: string}} */
const PARAMETERS = { eject_ms: "eject_for", eject_max_ms: "eject_for_max" };
const JSON_FIELDS = ["payload", "paths"];

/**
 * Returns the parameters of an operation. The specification is large, so it is loaded on first use. The form works without it.
 * @type {(operationId: string) => Promise<Json[]>}
 */
async function parametersOf(operationId) {
  identity.specification ??= send({ path: "openapi.json" }).catch(() => (identity.specification = undefined));
  const operations = Object.values((await identity.specification)?.data.paths ?? {}).flatMap((path) => Object.values(path));
  return operations.find((operation) => operation.operationId === operationId)?.parameters ?? [];
}

/** @type {(field: string, value: Json) => string} */
function toText(field, value) {
  if (value === null) return "";
  if (JSON_FIELDS.includes(field)) return JSON.stringify(value);
  return field.endsWith("_ms") ? exactDuration(value) : String(value);
}

/** @type {(name: string, source: string, current: Json) => Json} */
function fromText(name, source, current) {
  if (source === "") return null;
  const isLiteral = typeof current !== "string" && current !== null && /^(true|false|-?\d+(\.\d+)?)$/.test(source);
  return JSON_FIELDS.includes(name) || isLiteral ? typedJson(name, source) : source;
}

/** @type {(operation: string, settings: Json) => Promise<Json[]>} */
async function fieldsOf(operation, settings) {
  const parameters = await parametersOf(operation);
  return Object.entries(settings).map(([field, current]) => {
    const parameter = PARAMETERS[field] ?? field.replace(/_(ms|percent)$/, "");
    const described = parameters.find((candidate) => candidate.name === parameter);
    const choices = typeof current === "boolean" ? ["false", "true"] : described?.schema?.enum?.filter(Boolean);
    return { name: parameter, label: parameter, value: toText(field, current), hint: described?.description?.replaceAll("`", ""), choices, current };
  });
}

/** @type {(fields: Json[], values: import("./dialog.js").Values) => string} */
const bodyOf = (fields, values) => JSON.stringify(Object.fromEntries(fields.map(({ name, current }) => [name, fromText(name, values[name], current)])));

/**
 * A button that edits `settings`, which are fields of a response. A PATCH sends only the changed settings, and a PUT sends all of them.
 * If `revision` is given, the change fails when another client has changed the settings in the meantime.
 * @type {(target: Target, settings: Json, requirement?: Requirement) => Content}
 */
export const editSettings = ({ operation, kind, name, revision, path = at`${kind}/${name}`, title = name }, settings, { obstacle = false, condition } = {}) =>
  action("Edit settings", lacks("manage", `/${kind}/${name}`) || obstacle, async () => {
    const [fields, isPut] = [await fieldsOf(operation, settings), operation.endsWith(".put")];
    return {
      title: `Edit the settings of ${title}`,
      text: !isPut && "Only the settings that you change are sent. An empty field resets a setting to its default.",
      condition,
      fields,
      call(values) {
        const changes = fields.filter((field) => values[field.name] !== field.value);
        if (!changes.length) throw new Problem(0, "unchanged", "No setting has been changed yet.");
        return { method: isPut ? "PUT" : "PATCH", path, query: { if_match: revision }, body: bodyOf(isPut ? fields : changes, values) };
      },
    };
  });

/**
 * A button that creates a `noun`, such as "queue". `settings` are the most important ones, with their initial values.
 * @type {(noun: string, settings: Json, requirement?: Requirement) => Content}
 */
export const createObject = (noun, settings, { obstacle = false, condition } = {}) =>
  action(`New ${noun}`, lacksEverywhere("manage", `/${noun}s/`) || lacksEverywhere("read", `/${noun}s/`) || obstacle, async () => {
    const fields = await fieldsOf(`${noun}.put`, settings);
    return {
      title: `Create a ${noun}`,
      text: `If a ${noun} with this name exists, nothing happens.`,
      condition,
      fields: [{ name: "name", label: "Name", required: true }, ...fields],
      call: (values) => ({ method: "PUT", path: at`${noun}s/${values.name}`, body: bodyOf(fields.filter(({ name }) => values[name]), values) }),
      perform: ifAbsent,
      result: (data) => h("p", {}, `The ${noun} `, link(data[noun] ?? data.name, hrefOfObject(`/${noun}s/${data[noun] ?? data.name}`)), " has been created."),
    };
  });

/**
 * A button that deletes the object with the path /KIND/NAME. `isInUse` means that the deletion also ends the work of its clients.
 * @type {(kind: string, name: string, text: string, options?: {right?: string, isInUse?: boolean}) => Content}
 */
export const deleteObject = (kind, name, text, { right = "manage", isInUse } = {}) =>
  destructiveAction("Delete", lacks(right, `/${kind}/${name}`), () => ({
    title: `Delete /${kind}/${name}`,
    text: `${text} This cannot be undone.`,
    fields: isInUse ? nextGrantFields() : [],
    typed: name,
    call: (values) => ({ method: "DELETE", path: at`${kind}/${name}`, query: { force: isInUse || null, ...assumeDead(values) } }),
    result: (response) => h("p", {}, "It has been deleted. ", waitNotice(response)),
  }));
