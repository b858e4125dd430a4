// The values of named tasks travel as plain JSON without type tags. `encode` produces it, and a codec checks and restores a value.

import { inspect, types } from "node:util";
import { INTEGER } from "./json.js";

/** Checks a JSON value, in which large integers are bigints, and converts it. It throws if the value is invalid. */
export interface Codec<T> {
  parse(json: unknown): T;
}

/** The type that a codec returns. */
export type Decoded<C> = C extends Codec<infer T> ? T : never;

/** The type with which a value arrives if it has no codec. */
export type Plain<T> = T extends bigint ? number | bigint
  : T extends Uint8Array ? string
  : T extends { toJSON(): infer Json } ? Json
  : T extends object ? { [Name in keyof T]: Plain<T[Name]> }
  : T;

type Shape<Fields> = { [Name in keyof Fields as undefined extends Decoded<Fields[Name]> ? never : Name]: Decoded<Fields[Name]> }
  & { [Name in keyof Fields as undefined extends Decoded<Fields[Name]> ? Name : never]?: Decoded<Fields[Name]> };

const TIME = /^(\d{4}-\d\d-\d\d)(T\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d))?$/i;
const UUID = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i;
const ISO_DURATION = /^(-?)P(?!$)(?:(-?\d+)D)?(?:T(?!$)(?:(-?\d+)H)?(?:(-?\d+)M)?(?:(-?\d+(?:\.\d+)?)S)?)?$/;
const DEPTH_MAX = 100; // This is above the limit of the nodes.

/** Returns a copy that consists of JSON values and bigints. Unless `convert` is set, it rejects what only a codec can restore. */
export function encode(value: unknown, convert: boolean, path: string, depth = 0): unknown {
  if (depth > DEPTH_MAX) throw new TypeError(`${path.slice(0, 80)}... is circular or nested too deeply`);
  if (!convert && typeof value === "number" && !Number.isSafeInteger(value) && INTEGER.test(String(value))) {
    throw new TypeError(`${path} would reach the handler as a bigint; declare a codec in the task's option args`);
  }
  if (value === null || ["undefined", "string", "boolean"].includes(typeof value) || Number.isFinite(value)) return value;
  if (Array.isArray(value)) return value.map((item, index) => encode(item, convert, `${path}[${index}]`, depth + 1));
  const { toJSON } = value as { toJSON?: unknown };
  if (!convert && (typeof value === "bigint" || types.isUint8Array(value) || typeof toJSON === "function")) {
    throw new TypeError(`${path} would reach the handler with a different type; declare a codec in the task's option args`);
  }
  if (typeof value === "bigint") return value;
  if (types.isUint8Array(value)) return Buffer.from(value).toString("base64");
  const invalidDate = types.isDate(value) && Number.isNaN(value.getTime());
  if (typeof toJSON === "function" && !invalidDate) return encode(toJSON.call(value), convert, path, depth + 1);
  if (Object.prototype.toString.call(value) !== "[object Object]") {
    throw new TypeError(`${path} cannot be written as JSON: ${inspect(value, { depth: -1 })}`);
  }
  const fields = Object.entries(value as object);
  return Object.fromEntries(fields.map(([name, item]) => [name, encode(item, convert, `${path}.${name}`, depth + 1)]));
}

/** Applies a codec, and names the place of the value in its error. */
export function decode<T>(inner: Codec<T>, json: unknown, place: string): T {
  try {
    return inner.parse(json);
  } catch (cause) {
    throw new TypeError(`${place}: ${(cause as Error | undefined)?.message ?? cause}`, { cause });
  }
}

/** `convert` returns undefined for an invalid value. The error omits the value, which may be confidential. */
function expecting<T>(expected: string, convert: (json: unknown) => T | undefined): Codec<T> {
  return {
    parse(json) {
      const value = convert(json);
      if (value === undefined) throw new TypeError(`expected ${expected}${json === undefined ? ", but it is missing" : ""}`);
      return value;
    },
  };
}

/** Go writes a slice, map or pointer that is nil as null. */
function nullAs<T>(empty: unknown, inner: Codec<T>): Codec<T> {
  return { parse: (json) => inner.parse(json === null ? empty : json) };
}

function fromString<T>(expected: string, convert: (text: string) => T | undefined): Codec<T> {
  return expecting(expected, (json) => (typeof json === "string" ? convert(json) : undefined));
}

function fromObject<T>(convert: (fields: Map<string, unknown>) => [string, unknown][]): Codec<T> {
  return nullAs({}, expecting("an object", (json) => {
    if (typeof json !== "object" || !json || Array.isArray(json)) return undefined;
    return Object.fromEntries(convert(new Map(Object.entries(json))).filter(([, value]) => value !== undefined)) as T;
  }));
}

function dateOf(text: string): Date | undefined {
  const day = TIME.exec(text)?.[1];
  const date = new Date(text);
  // Date would turn February 30 into a day in March.
  return day && !Number.isNaN(date.getTime()) && new Date(day).toISOString().startsWith(day) ? date : undefined;
}

function bytesOf(text: string): Uint8Array | undefined {
  const bytes = Buffer.from(text, "base64");
  return bytes.toString("base64") === text ? bytes : undefined;
}

function numberOf(json: unknown): number | undefined {
  if (typeof json !== "bigint") return typeof json === "number" ? json : undefined;
  return String(Number(json)) === String(json) ? Number(json) : undefined;
}

function secondsOf(json: unknown): number | undefined {
  const match = typeof json === "string" && ISO_DURATION.exec(json);
  if (!match) return numberOf(json);
  const total = [86_400, 3600, 60, 1].reduce((sum, unit, index) => sum + unit * Number(match[index + 2] ?? 0), 0);
  return match[1] ? -total : total;
}

function bigintOf(json: unknown): bigint | undefined {
  const exact = typeof json === "bigint" || Number.isSafeInteger(json) || (typeof json === "string" && INTEGER.test(json));
  return exact ? BigInt(json as bigint | number | string) : undefined;
}

/** The building blocks for the options `args` and `result` of a named task. */
export const codec = {
  string: fromString("a string", (text) => text),
  boolean: expecting("a boolean", (json) => (typeof json === "boolean" ? json : undefined)),
  number: expecting("a number that needs no rounding", numberOf),
  bigint: expecting("an integer", bigintOf),
  /** A Date keeps milliseconds. A day without a time becomes midnight in UTC. */
  date: fromString("an RFC 3339 time with a time zone, or a date", dateOf),
  /** A duration as a number of seconds. It also reads the ISO 8601 form that Java writes. */
  seconds: expecting("a number of seconds or an ISO 8601 duration", secondsOf),
  uuid: fromString("a UUID", (text) => (UUID.test(text) ? text.toLowerCase() : undefined)),
  bytes: nullAs("", fromString("bytes in base64", bytesOf)),
  /** Accepts null and a missing value, and returns undefined for both. */
  optional: <T>(inner: Codec<T>): Codec<T | undefined> => ({
    parse: (json) => (json === undefined || json === null ? undefined : inner.parse(json)),
  }),
  array: <T>(inner: Codec<T>): Codec<T[]> => nullAs([], expecting("an array", (json) =>
    Array.isArray(json) ? json.map((item, at) => decode(inner, item, `item ${at}`)) : undefined)),
  record: <T>(inner: Codec<T>): Codec<Record<string, T>> =>
    fromObject((found) => [...found].map(([name, item]) => [name, decode(inner, item, name)])),
  /** Ignores other fields, which a newer producer may send. */
  object: <Fields extends Record<string, Codec<unknown>>>(fields: Fields): Codec<Shape<Fields>> =>
    fromObject((found) => Object.entries(fields).map(([name, inner]) => [name, decode(inner, found.get(name), name)])),
};
