// One field of a dialog.

import { h } from "./dom.js";

/** @import {Content} from "./dom.js" */
/**
 * @typedef {object} Field
 * @property {string} name
 * @property {string} label
 * @property {string} [value]
 * @property {string} [hint]
 * @property {string[]} [choices]
 * @property {boolean} [multiline]
 * @property {boolean} [required]
 */

/** @type {(field: Field, disabled?: boolean) => Content} */
export function input({ name, label, value, hint, choices, multiline, required }, disabled) {
  const common = { name, id: `field-${name}`, required, disabled, "aria-describedby": hint && `hint-${name}`, spellcheck: "false" };
  const control = choices
    ? h("select", common, choices.map((choice) => h("option", { value: choice, selected: choice === value }, choice)))
    : multiline
      ? h("textarea", { ...common, rows: 8 }, value)
      : h("input", { ...common, value, autocomplete: "off" });
  return h("div.field", {}, h("label", { for: common.id }, label), control, hint ? h("small", { id: `hint-${name}` }, hint) : null);
}
