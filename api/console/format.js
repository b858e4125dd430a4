// Formats single values: numbers, times, names and states.

import { bytesOf, hex, node } from "./api.js";
import { h } from "./dom.js";
import { hrefOfObject } from "./route.js";

/** @import {Bytes, Json} from "./api.js" */
/** @import {Content} from "./dom.js" */

const UNITS = /** @type {const} */ ([["d", 86_400_000], ["h", 3_600_000], ["m", 60_000], ["s", 1000]]);
const TONES = {
  bad: /^(dead|failed|fail|lost|down|broken|open|refused|aborted|unreachable|timeout|deadline)$/,
  warn: /^(suspect|warn|paused|draining|expired|revoking|revoked|half_open|partial|guarded|ejected|unhealthy|sticky|waiting|skipped_.*)$/,
  accent: /^(leader|held|claimed|running|preparing)$/,
};

/** @type {Intl.DateTimeFormatOptions} */
const ZONED = { weekday: "short", year: "numeric", month: "short", day: "numeric", hour: "2-digit", minute: "2-digit", second: "2-digit", timeZoneName: "short" };

export const NONE = h("span.muted", {}, "–");

/**
 * Groups the digits of an integer. It works on the text, so that large numbers stay exact.
 * @type {(value: Json) => string}
 */
export const number = (value) => String(value).replace(/^-?\d+/, (digits) => digits.replace(/\B(?=(\d{3})+$)/g, ","));

/** @type {(count: number, noun: string) => string} */
export const plural = (count, noun) => `${number(count)} ${noun}${count === 1 ? "" : "s"}`;

/**
 * Returns a duration in its two largest units.
 * @type {(ms: number | null) => string}
 */
export function duration(ms) {
  if (ms === null) return "–";
  const index = UNITS.findIndex(([, size]) => ms >= size);
  if (index < 0) return ms ? `${Math.round(ms)}ms` : "0";
  const [[unit, size], next] = [UNITS[index], UNITS[index + 1]];
  const rest = next ? Math.floor((ms % size) / next[1]) : 0;
  return `${Math.floor(ms / size)}${unit}${rest ? ` ${rest}${next[0]}` : ""}`;
}

/**
 * Returns a duration without rounding, in a form that the API accepts.
 * @type {(ms: number) => string}
 */
export function exactDuration(ms) {
  const [unit, size] = UNITS.find(([, size]) => ms && ms % size === 0) ?? ["ms", 1];
  return ms ? `${ms / size}${unit}` : "0";
}

/** @type {(us: number) => string} */
export const latency = (us) => `${number((us / 1000).toFixed(1))} ms`;

/** @type {(bytes: number | null) => string} */
export function size(bytes) {
  if (bytes === null) return "–";
  const power = Math.min(4, Math.floor(Math.log2(bytes || 1) / 10));
  return `${Number((bytes / 1024 ** power).toFixed(1))} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

/** @type {(iso: string) => string} */
const utc = (iso) => iso.slice(0, 19).replace("T", " ");

/** @type {(iso: string) => Content} */
export const utcTime = (iso) => h("span", { title: String(new Date(iso)) }, utc(iso));

/**
 * Shows a time in a schedule's zone. If the browser does not know that zone, such as a POSIX rule, the time is in UTC and says so.
 * @type {(iso: string | null, zone: string) => Content}
 */
export function zonedTime(iso, zone) {
  if (!iso) return NONE;
  const [, sign, hours, minutes = "00"] = /^(?:UTC|GMT)?([+-])(\d\d?)(?::?(\d\d))?$/.exec(zone) ?? [];
  const inZone = (/** @type {string} */ timeZone) => new Date(iso).toLocaleString("en-GB", { ...ZONED, timeZone });
  try {
    return inZone(sign ? `${sign}${hours.padStart(2, "0")}:${minutes}` : zone);
  } catch {
    return inZone("UTC");
  }
}

export const now = () => Date.now() + node.skew;

/**
 * Shows a time relative to now, and in UTC on hover and focus.
 * @type {(iso: string | null) => Content}
 */
export function time(iso) {
  if (!iso) return NONE;
  const ms = now() - Date.parse(iso);
  const relative = Math.abs(ms) < 1000 ? "now" : ms > 0 ? `${duration(ms)} ago` : `in ${duration(-ms)}`;
  return h("time", { datetime: iso, "data-utc": `${utc(iso)} UTC`, tabindex: 0 }, relative);
}

/**
 * Returns bytes as text. If they are not UTF-8, every byte outside printable ASCII is escaped.
 * @type {(value: Bytes) => string}
 */
export const text = (value) =>
  typeof value === "string"
    ? value
    : Array.from(bytesOf(value), (byte) => (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : `\\x${hex(byte)}`)).join("");

/** @type {(value: string, event: Event) => Promise<void>} */
async function copy(value, event) {
  const button = /** @type {HTMLElement} */ (event.currentTarget);
  // Browsers offer the clipboard only over HTTPS and on localhost. Elsewhere the text is selected instead.
  getSelection()?.selectAllChildren(/** @type {Element} */ (button.previousElementSibling));
  await navigator.clipboard?.writeText(value).catch(() => {});
}

/** @type {(fileName: string, parts: BlobPart[]) => void} */
export function download(fileName, parts) {
  const url = URL.createObjectURL(new Blob(parts, { type: "application/octet-stream" }));
  Object.assign(document.createElement("a"), { href: url, download: fileName }).click();
  URL.revokeObjectURL(url);
}

/** @type {(value: string) => Content} */
export const copyButton = (value) =>
  h("button.copy", { type: "button", title: "Copy", "aria-label": `Copy ${value.slice(0, 40)}`, onclick: (event) => copy(value, event) });

/**
 * Shows a name, optionally as a link.
 * @type {(value: Bytes | number | null, target?: string | null) => Content}
 */
export function name(value, target) {
  if (value === null || value === "") return NONE;
  const label = typeof value === "number" ? String(value) : text(value);
  return h(target ? "a.name" : "span.name", { href: target, title: label }, label);
}

/** @type {(value: string | number | null) => Content} */
export const copyable = (value) => (value === null ? NONE : [name(value), copyButton(String(value))]);

/** @type {(path: Bytes | null) => Content} */
export const objectLink = (path) => name(path, path && hrefOfObject(path));

/**
 * Shows a state. States that mean trouble are amber or red, unless `tone` specifies otherwise.
 * @type {(state: string | null, tone?: string) => Content}
 */
export function badge(state, tone) {
  if (!state) return NONE;
  return h("span.badge", { class: tone ?? Object.entries(TONES).find(([, states]) => states.test(state))?.[0] }, state.replaceAll("_", " "));
}

/**
 * Shows a count. Zero is muted, and any other count has the given tone.
 * @type {(value: number, tone?: string) => Content}
 */
export const count = (value, tone) => h("span", { class: value ? tone : "muted" }, number(value));

/**
 * Shows any value on one line.
 * @type {(value: Json) => Content}
 */
export function brief(value) {
  if (value === null || value === "") return NONE;
  const line = (typeof value === "string" ? value : JSON.stringify(value)).slice(0, 500);
  return h(typeof value === "string" ? "span" : "span.name", { title: line }, line);
}

/** @type {(content: string) => Content} */
export const code = (content) => h("div.code", {}, h("pre", { tabindex: 0 }, content), copyButton(content));

/** @type {(value: Json) => Content} */
export const json = (value) => (value === null ? h("p.note", {}, "None.") : code(JSON.stringify(value, null, 2)));
