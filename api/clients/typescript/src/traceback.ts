// Turns what a handler has thrown into the `error` of its task. This module does no I/O.

import { inspect } from "node:util";
import { isError, printed } from "./config.js";
import { Permanent, Retry } from "./errors.js";

const ERROR_BYTES = 16_384;
const CAUSES_MAX = 8;

/** Returns the start of the text, without the characters that a node rejects. */
export function truncate(text: string, bytes: number): string {
  const printable = text.slice(0, bytes).replace(/(?![\n\t])[\p{Cc}\p{Cs}\p{Zl}\p{Zp}]/gu, " ");
  return printable.slice(0, new TextEncoder().encodeInto(printable, new Uint8Array(bytes)).read);
}

function summaryOf(error: unknown): string {
  if (typeof error === "string") return error;
  return printed(() => (isError(error) ? Error.prototype.toString.call(error) : inspect(error)));
}

/** Unlike `inspect`, this omits the properties of an error, in which HTTP clients keep their credentials. */
function framesOf(error: unknown, depth = 0): string {
  if (!isError(error)) return "";
  const frames = String(error.stack).match(/\n +at .*/g)?.join("") ?? "";
  if (!isError(error.cause) || depth === CAUSES_MAX) return frames;
  return `${frames}\nCaused by: ${summaryOf(error.cause)}${framesOf(error.cause, depth + 1)}`;
}

/** If the message and the stack trace are both long, each gets half of the space. */
export function describe(error: unknown): string {
  const summary = summaryOf(error);
  const deliberate = error instanceof Permanent || error instanceof Retry;
  const trace = deliberate ? "" : printed(() => framesOf(error));
  const frames = truncate(trace, Math.max(ERROR_BYTES / 2, ERROR_BYTES - Buffer.byteLength(summary)));
  return truncate(summary, ERROR_BYTES - Buffer.byteLength(frames)) + frames;
}
