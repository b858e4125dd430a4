// The clock, durations and timers. All times are in milliseconds.
// The library imports its timers and its clock, because Jest's fake timers replace the global ones.

import { uptime } from "node:os";
import { performance } from "node:perf_hooks";
import { clearImmediate, clearTimeout, setImmediate, setTimeout } from "node:timers";
import { onAbort } from "./signals.js";

const UNITS: Record<string, number> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };
const DURATION_PART = /(\d+(?:\.\d+)?)(ms|s|m|h|d)/g;
const TIMER_MAX = 2 ** 31 - 1; // Node fires a longer timer immediately.
const CLOCK_JUMP = 250;

const boot = performance.now() - uptime() * 1000;
let wallClockOffset = Date.now() - performance.now();
/** The only element is the total time for which the machine was suspended. */
let suspended: Float64Array = new Float64Array(1);
/** What this thread adds to its own clock. */
let threadOffset = 0;

/** What another thread needs to read the same clock. */
export interface SharedClock {
  origin: number;
  sharedAt: number;
  suspended: Float64Array;
}

export function shareClock(): SharedClock {
  suspended = new Float64Array(new SharedArrayBuffer(suspended.byteLength)).fill(suspended[0] ?? 0);
  return { origin: performance.timeOrigin, sharedAt: performance.now(), suspended };
}

/** In Bun and Deno, each thread has its own clock. This one then lags by its startup time, so its renewals only look older. */
export function adoptClock(clock: SharedClock): void {
  if (clock.origin !== performance.timeOrigin) threadOffset = clock.sharedAt - performance.now();
  suspended = clock.suspended;
}

/**
 * A monotonic clock that also counts the time for which the machine was suspended. A jump of the wall clock is the cheap
 * hint that this may have happened, and the uptime tells a suspend from a clock that was set.
 */
export function now(): number {
  const time = performance.now();
  const offset = Date.now() - time;
  if (Math.abs(offset - wallClockOffset) > CLOCK_JUMP) {
    wallClockOffset = offset;
    suspended[0] = Math.max(suspended[0] ?? 0, boot + uptime() * 1000 - performance.now());
  }
  return time + threadOffset + (suspended[0] ?? 0);
}

export function milliseconds(duration: unknown, name: string): number {
  let total = typeof duration === "number" ? duration : NaN;
  if (typeof duration === "string" && duration && !duration.replace(DURATION_PART, "")) {
    total = 0;
    for (const [, amount, unit = ""] of duration.matchAll(DURATION_PART)) total += Number(amount) * (UNITS[unit] ?? NaN);
  }
  if (!(total >= 0 && total < Infinity)) {
    throw new TypeError(`${name} must be a number of milliseconds or a string such as "15s", but it is ${String(duration)}`);
  }
  return Math.ceil(Math.round(total * 1000) / 1000);
}

/** A wait that is left out lasts forever. */
export function waitOf(wait: unknown, name = "wait"): number {
  return wait === undefined || wait === Infinity ? Infinity : milliseconds(wait, name);
}

/** Resolves after the delay, or early if the signal is aborted. A `background` pause does not keep the process alive. */
export function sleep(delay: number, signal?: AbortSignal, background = false): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => {
      forget();
      resolve();
    }, Math.min(delay, TIMER_MAX));
    if (background) timer.unref();
    const forget = onAbort(signal, () => {
      clearTimeout(timer);
      resolve();
    });
  });
}

/**
 * Calls `expire` after the delay, and returns a function that cancels it. Pending input is processed first, so that a
 * response that arrived while the event loop was blocked does not count as a timeout.
 * A `background` deadline does not keep the process alive.
 */
export function deadline(delay: number, expire: () => void, background = false): () => void {
  let immediate: NodeJS.Immediate | undefined;
  const timer = setTimeout(() => (immediate = setImmediate(expire)), Math.min(Math.ceil(delay), TIMER_MAX));
  if (background) timer.unref();
  return () => {
    clearTimeout(timer);
    clearImmediate(immediate);
  };
}

/** Waits until the promises have settled, but at most for `limit`, and only until the signal is aborted. */
export async function settle(promises: Iterable<Promise<unknown>>, limit: number, signal?: AbortSignal): Promise<void> {
  const done = new AbortController();
  const forget = onAbort(signal, () => done.abort());
  void Promise.allSettled(promises).then(() => done.abort());
  await sleep(limit, done.signal);
  forget();
}
