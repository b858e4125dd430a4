// Requests to the public API of the node that served the page.

import { identity } from "./identity.js";

/** @typedef {any} Json A value from a response. */
/** @typedef {string | {base64: string}} Bytes The API uses base64 for bytes that are not UTF-8. */
/** @typedef {{[name: string]: Bytes | number | boolean | null | undefined}} Query */
/**
 * @typedef {object} Call
 * @property {string} path The path below /v1/, with its names already encoded.
 * @property {string} [method]
 * @property {Query} [query]
 * @property {string | Blob} [body]
 * @property {string} [fence]
 * @property {string} [reason]
 * @property {string} [idempotencyKey]
 */

// The URL is relative, so the console works behind any path prefix.
const BASE = new URL("../v1/", location.href).href;
const TIMEOUT_MS = 20_000;
const INLINE_BODY_MAX = 10_000; // A longer command would slow down typing, because each key changes it.
const DOT_SEGMENT = /(^|\/)\.\.?(\/|$)/;

/** What the latest response reported about the node. `skew` is the node's clock minus the browser's clock. */
export const node = { name: "", leader: "", skew: 0 };

/** An error response, or with status 0, a failure that the console detected itself. */
export class Problem extends Error {
  constructor(/** @type {number} */ status, /** @type {string} */ code, /** @type {string} */ detail) {
    super(detail);
    this.status = status;
    this.code = code;
    this.progress = ""; // What an action with several requests had done before it failed.
  }
}

/** @type {(error: unknown) => Problem} */
export const asProblem = (error) => (error instanceof Problem ? error : new Problem(0, "error", String(error)));

/** A number whose digits JavaScript would change, such as 9007199254740993. It prints and serializes as it was written. */
class ExactNumber extends Number {
  constructor(/** @type {string} */ source) {
    super(source);
    this.source = source;
  }

  toString() {
    return this.source;
  }

  toJSON() {
    return /** @type {any} */ (JSON).rawJSON(this.source);
  }
}

/** @type {(key: string, value: Json, context?: {source: string}) => Json} */
const keepDigits = (_key, value, context) =>
  typeof value === "number" && context && String(value) !== context.source ? new ExactNumber(context.source) : value;

/** @type {(text: string) => Json} */
export const parse = (text) => JSON.parse(text, keepDigits);

/** @type {(value: Bytes) => Uint8Array} */
export const bytesOf = (value) =>
  typeof value === "string" ? new TextEncoder().encode(value) : Uint8Array.from(atob(value.base64), (letter) => letter.charCodeAt(0));

/** @type {(byte: number) => string} */
export const hex = (byte) => byte.toString(16).padStart(2, "0");

/** @type {(value: Bytes | number | boolean) => string} */
const encode = (value) =>
  typeof value === "object" && "base64" in value
    ? Array.from(bytesOf(value), (byte) => `%${hex(byte)}`).join("")
    : encodeURIComponent(String(value));

/**
 * A template tag that percent-encodes the names in a path.
 * @type {(parts: TemplateStringsArray, ...names: (Bytes | number)[]) => string}
 */
export const at = (parts, ...names) => String.raw(parts, ...names.map(encode));

/**
 * Appends the parameters that have a value to a path.
 * @type {(path: string, query?: Query) => string}
 */
export function withQuery(path, query = {}) {
  const pairs = Object.entries(query).flatMap(([name, value]) => ((value ?? "") === "" ? [] : `${name}=${encode(value ?? "")}`));
  return pairs.length ? `${path}?${pairs.join("&")}` : path;
}

/** @type {(call: Call) => [string, string][]} */
const headersOf = ({ fence, reason }) =>
  /** @type {[string, string][]} */ (Object.entries({ "Coord-Fence": fence, "Coord-Reason": reason }).filter(([, value]) => value));

// A terminal interprets control characters in pasted text, and directional controls would disguise what a command does.
const UNSAFE_TO_PASTE = /[^\P{Cc}\n]|\p{Bidi_Control}/u;

/** @type {(text: string) => string} */
const quote = (text) => `'${text.replaceAll("'", "'\\''")}'`;

/**
 * Returns a command that prints the text, and that is itself printable.
 * @type {(text: string) => string}
 */
function printf(text) {
  const octal = (/** @type {string} */ letter) => Array.from(bytesOf(letter), (byte) => `\\0${byte.toString(8).padStart(3, "0")}`).join("");
  return `printf %b ${quote(text.replace(/[\\!\p{Cc}\p{Bidi_Control}]/gu, octal))}`;
}

/**
 * Returns the curl command that is equivalent to a call. It never contains the access token.
 * @type {(call: Call) => string}
 */
export function curl(call) {
  const body = typeof call.body === "string" && call.body.length <= INLINE_BODY_MAX ? call.body : undefined;
  const isPiped = UNSAFE_TO_PASTE.test(body ?? "");
  const word = (/** @type {string} */ text) => (UNSAFE_TO_PASTE.test(text) ? `"$(${printf(text)})"` : quote(text));
  return [
    ...(isPiped ? [printf(body ?? ""), "|"] : []),
    `curl ${call.method ? `-X ${call.method} ` : ""}${quote(BASE + withQuery(call.path, call.query))}`,
    ...(DOT_SEGMENT.test(call.path) ? ["--path-as-is"] : []),
    ...(identity.token ? ['-H "Authorization: Bearer $COORDD_ACCESS_TOKEN"'] : []),
    ...headersOf(call).map(([name, value]) => `-H ${word(`${name}: ${value}`)}`),
    ...(body === undefined ? [] : [isPiped ? "--data-binary @-" : `--data-raw ${quote(body)}`]),
    ...(call.body !== body ? ["--data-binary @FILE"] : []),
  ].join(" ");
}

/** @type {(error: unknown) => never} */
function unreachable(error) {
  throw new Problem(0, "unreachable", `The node did not respond (${error instanceof Error ? error.message : error}).`);
}

/** @type {(response: Response) => Promise<Problem>} */
async function problemOf(response) {
  const body = await response.json().catch(() => null);
  const refused = body?.code === "txn_refused" && body.refused[0];
  if (refused) return new Problem(response.status, refused.code, `The step ${refused.op} failed.`);
  if (body?.code) return new Problem(response.status, body.code, body.detail ?? body.title);
  // Only a proxy responds without a problem document.
  return new Problem(response.status, response.status >= 500 ? "unreachable" : "error", `The response was HTTP ${response.status}.`);
}

/**
 * Sends a call and returns the response with its body unread. Throws a Problem if the call fails.
 * @type {(call: Call, accept: string, abort: AbortSignal) => Promise<Response>}
 */
export async function open(call, accept, abort) {
  if (DOT_SEGMENT.test(call.path)) {
    throw new Problem(0, "unsupported_name", 'A browser cannot address an object named "." or "..". Use curl --path-as-is.');
  }
  const headers = new Headers({ Accept: accept });
  // A browser sends each character of a header as one byte, so the text is converted to its UTF-8 bytes first.
  for (const [name, value] of headersOf(call)) headers.set(name, String.fromCharCode(...bytesOf(value)));
  if (identity.token) headers.set("Authorization", `Bearer ${identity.token}`);
  if (call.idempotencyKey) headers.set("Idempotency-Key", call.idempotencyKey);
  const signal = AbortSignal.any([abort, identity.requests.signal]);
  const options = { method: call.method, body: call.body, headers, signal, cache: /** @type {const} */ ("no-store") };
  const response = await fetch(BASE + withQuery(call.path, call.query), options).catch(unreachable);
  if (response.headers.has("Coord-Node")) {
    const skew = Date.parse(response.headers.get("Date") ?? "") - Date.now();
    node.name = response.headers.get("Coord-Node") ?? "";
    node.leader = response.headers.get("Coord-Leader") ?? "";
    node.skew = Math.abs(skew) > 3000 ? skew : 0; // The header has a resolution of one second.
  }
  if (!response.ok && response.status !== 304) throw await problemOf(response); // 304 means an empty list of events.
  return response;
}

/** @type {(call: Call) => Promise<{data: Json, headers: Headers}>} */
export async function send(call) {
  const response = await open(call, "application/json", AbortSignal.timeout(TIMEOUT_MS));
  const text = await response.text().catch(unreachable);
  return { data: text ? parse(text) : {}, headers: response.headers };
}
