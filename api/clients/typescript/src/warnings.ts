// Logs the warnings that nodes attach to their responses, without flooding the log.

import { now } from "./time.js";

const REPEAT_AFTER = 3_600_000;
const TEXTS_MAX = 100;
const LENGTH_MAX = 1000;

export class Warnings {
  /** When each text was logged, with the oldest one first. */
  readonly #logged = new Map<string, number>();

  constructor(private readonly warn: (message: string) => void, private readonly clock = now) {}

  /** Logs the warning in the header or else in the parsed body of a response, if there is one. */
  notice(operation: string, header: string, body?: unknown): void {
    const warning = header || (body as { warning?: unknown } | null | undefined)?.warning;
    if (!warning || typeof warning !== "string") return;
    const text = warning.slice(0, LENGTH_MAX).replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, " ");
    const key = text.replace(/\d+/g, "0"); // Some warnings quote a number of the request, or a position in a list.
    const time = this.clock();
    for (const [each, loggedAt] of this.#logged) {
      if (time - loggedAt < REPEAT_AFTER) break;
      this.#logged.delete(each);
    }
    if (this.#logged.has(key) || this.#logged.size >= TEXTS_MAX) return;
    this.#logged.set(key, time);
    this.warn(`${operation}: ${text}`);
  }
}
