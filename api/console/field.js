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
 * @property {boolean} [file] The value is the chosen file, or undefined.
 * @property {boolean} [required]
 */
/** @typedef {{value: () => any, read: (control: HTMLInputElement) => void, draw: (disabled?: boolean) => Content}} Editor */

// After each key, a browser lays out the whole text of a box again. A long text is therefore edited in several boxes.
const PART_LENGTH = 32_768;

/**
 * Splits after a line break if there is one, and never within a character.
 * @type {(text: string) => {text: string, id: number}[]}
 */
function split(text) {
  const parts = [];
  while (text.length > 2 * PART_LENGTH) {
    const end = text.lastIndexOf("\n", PART_LENGTH) + 1;
    const length = end > PART_LENGTH / 2 ? end : PART_LENGTH + Number(/[\udc00-\udfff]/.test(text[PART_LENGTH]));
    parts.push(text.slice(0, length));
    text = text.slice(length);
  }
  return [...parts, text].map((part) => ({ text: part, id: Math.random() }));
}

/** @type {(field: Field) => Editor} */
export function editor({ name, label, hint, choices, multiline, file, required, value = choices?.[0] ?? "" }) {
  const id = `field-${name}`;
  /** @type {any} */
  let current = file ? undefined : value;
  let parts = split(multiline ? value.replaceAll("\r\n", "\n") : "");

  function readPart(/** @type {HTMLInputElement} */ control) {
    const { parentElement, selectionEnd } = control;
    let index = [...(parentElement?.children ?? [])].indexOf(control);
    const pieces = split(control.value);
    if (pieces.length === 1) return void (parts[index].text = control.value);
    // A paste has made the part too long. The caret moves to the same place in the new boxes, once they are drawn.
    parts = parts.toSpliced(index, 1, ...pieces);
    let caret = selectionEnd ?? 0;
    while (caret > parts[index].text.length) caret -= parts[index++].text.length;
    queueMicrotask(() => {
      const box = /** @type {HTMLTextAreaElement} */ (parentElement?.children[index]);
      box.setSelectionRange(caret, caret);
      box.focus();
    });
  }

  function draw(/** @type {boolean | undefined} */ disabled) {
    const common = { name, id, required, disabled, "aria-describedby": hint && `hint-${name}`, spellcheck: "false" };
    const isSplit = parts.length > 1;
    const box = (/** @type {typeof parts[0]} */ part, /** @type {number} */ index) =>
      h("textarea", { ...common, key: part.id, id: !index && id, rows: 8, required: required && !isSplit, "aria-label": isSplit && `${label}, part ${index + 1}` }, part.text);
    const control = choices
      ? h("select", common, choices.map((choice) => h("option", { value: choice, selected: choice === value }, choice)))
      : multiline
        ? h("div.parts", {}, parts.map(box))
        : h("input", file ? { ...common, type: "file" } : { ...common, value, autocomplete: "off" });
    const remark = isSplit && h("small", { key: "parts" }, `This long text is shown in ${parts.length} boxes, which are joined without a separator.`);
    return h("div.field", {}, h("label", { for: id }, label), control, remark, hint ? h("small", { id: `hint-${name}` }, hint) : null);
  }

  return {
    value: () => (multiline ? parts.map(({ text }) => text).join("") : current),
    read: (control) => (multiline ? readPart(control) : (current = file ? control.files?.[0] : control.value)),
    draw,
  };
}
