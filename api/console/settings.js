// The form that edits the settings of a queue, schedule, group or breaker.

import { Problem, send } from "./api.js";
import { action, typedJson } from "./dialog.js";
import { exactDuration } from "./format.js";
import { identity } from "./identity.js";
import { lacks } from "./rights.js";

/** @import {Json} from "./api.js" */
/** @import {Content} from "./dom.js" */
/** @typedef {{obstacle?: import("./rights.js").Obstacle, condition?: string}} Requirement What a change needs besides `manage`. */

/** The parameters whose name is not the response field's name without its unit. @type {{[field: string]: string}} */
const PARAMETERS = { eject_ms: "eject_for", eject_max_ms: "eject_for_max" };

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
  if (field === "payload") return JSON.stringify(value);
  return field.endsWith("_ms") ? exactDuration(value) : String(value);
}

/** @type {(name: string, source: string, current: Json) => Json} */
function fromText(name, source, current) {
  if (source === "") return null;
  const isLiteral = typeof current !== "string" && current !== null && /^(true|false|-?\d+(\.\d+)?)$/.test(source);
  return name === "payload" || isLiteral ? typedJson(name, source) : source;
}

/**
 * A button that edits `settings`, which are fields of a response. Only the changed settings are sent. If `revision` is given, the
 * change fails when another client has changed the settings in the meantime.
 * @type {(target: {operation: string, kind: string, name: string, revision?: number}, settings: Json, requirement?: Requirement) => Content}
 */
export const editSettings = ({ operation, kind, name, revision }, settings, { obstacle = false, condition } = {}) =>
  action("Edit settings", lacks("manage", `/${kind}/${name}`) || obstacle, async () => {
    const parameters = await parametersOf(operation);
    const fields = Object.entries(settings).map(([field, current]) => {
      const parameter = PARAMETERS[field] ?? field.replace(/_(ms|percent)$/, "");
      const described = parameters.find((candidate) => candidate.name === parameter);
      const choices = typeof current === "boolean" ? ["false", "true"] : described?.schema?.enum?.filter(Boolean);
      return { name: parameter, label: parameter, value: toText(field, current), hint: described?.description?.replaceAll("`", ""), choices, current };
    });
    return {
      title: `Edit the settings of ${name}`,
      text: "Only the settings that you change are sent. An empty field resets a setting to its default.",
      condition,
      fields,
      call(values) {
        const changes = fields.filter((field) => values[field.name] !== field.value);
        if (!changes.length) throw new Problem(0, "unchanged", "No setting has been changed yet.");
        const body = JSON.stringify(Object.fromEntries(changes.map((field) => [field.name, fromText(field.name, values[field.name], field.current)])));
        return { method: "PATCH", path: `${kind}/${encodeURIComponent(name)}`, query: { if_match: revision }, body };
      },
    };
  });
