// The user's rights, computed from `auth/me` by the same rules as on the server.

import { bytesOf } from "./api.js";
import { text } from "./format.js";
import { read } from "./store.js";

/** @import {Bytes, Json} from "./api.js" */
/** @typedef {string | false} Obstacle The reason why a button is disabled. */

const me = () => read("auth/me").data;

/**
 * Returns a string with one character for each byte, so that binary keys can be compared with text.
 * @type {(value: Bytes) => string}
 */
const raw = (value) => String.fromCharCode(...bytesOf(value));

/** @type {(value: Bytes, prefix: Bytes) => boolean} */
export const hasPrefix = (value, prefix) => raw(value).startsWith(raw(prefix));

/**
 * Returns the path of a key. The suffix "*" makes it the path of all keys with that prefix.
 * @type {(key: Bytes, suffix?: string) => Bytes}
 */
export const keyPath = (key, suffix = "") => (typeof key === "string" ? `/kv/${key}${suffix}` : { base64: btoa(`/kv/${raw(key)}${suffix}`) });

/** @type {(rule: string, path: string) => boolean} */
const covers = (rule, path) =>
  rule.endsWith("*") ? path.startsWith(rule.slice(0, -1)) : path === rule || path.startsWith(rule.endsWith("/") ? rule : `${rule}/`);

/** @type {(right: string, matches: (rule: string) => boolean) => boolean} */
const hasRule = (right, matches) => Boolean(me()?.all || me()?.rules.some((/** @type {Json} */ rule) => rule.may.includes(right) && matches(raw(rule.path))));

/** @type {(right: string, path: Bytes) => boolean} */
export const may = (right, path) => hasRule(right, (rule) => covers(rule, raw(path)));

/**
 * Returns whether the user has a right on at least one path with a prefix.
 * @type {(right: string, prefix: string) => boolean}
 */
export const maySome = (right, prefix) => hasRule(right, (rule) => covers(rule, `${raw(prefix)}*`) || rule.startsWith(raw(prefix)));

/**
 * The server omits what the user may not read, so an empty list proves nothing unless this is true.
 * @type {(kind: string, prefix?: string) => boolean}
 */
export const readsAll = (kind, prefix = "") => may("read", `/${kind}/${prefix}*`);

/** @type {(right: string, path: Bytes) => Obstacle} */
export const lacks = (right, path) => !may(right, path) && `Requires ${right} on ${text(path)}.`;

/**
 * The obstacle for a dialog in which the user chooses the name of the object.
 * @type {(right: string, prefix: string) => Obstacle}
 */
export const lacksEverywhere = (right, prefix) => !maySome(right, prefix) && `Requires ${right} on a path below ${prefix}.`;

/** @type {(identity?: string | null) => boolean} */
export const isMe = (identity) => Boolean(identity) && identity === me()?.identity;

/**
 * The obstacle for an action that only the identity `by`, which owns the object, or the admin can take.
 * @type {(by?: string | null) => Obstacle}
 */
export const belongsToAnother = (by) => Boolean(by) && !me()?.all && !isMe(by) && `Requires the identity ${by}, or the admin token.`;
