// Chooses the request with which a worker claims its next tasks. This module does no I/O.

import { Refused } from "./errors.js";
import type { Fields } from "./request.js";
import { now } from "./time.js";

const QUEUES_MAX = 100; // The limit of queue.claim_any.
const TURN_WAIT = 1000;
const ROUND_WAIT = 5000;
const SKIP_TIME = 50; // While other queues have tasks, an empty one is skipped for this time multiplied by the number of queues.
const FALLBACK_PERIOD = 60_000;
export const REPORT_WAIT = 20; // How long the claim of a report waits for tasks.

/** One claim waits at all queues. If a proxy does not forward that claim, the queues take turns. */
export class Claims {
  #supported = false;
  #fallbackUntil = 0;
  #turn = -1;
  readonly #skipUntil = new Map<number, number>();
  #emptyTurns = 0;
  #busyUntil = -Infinity;

  constructor(private readonly queues: string[], private readonly args: Fields) {}

  next(max: number, pollWait: number): [operation: string, args: Fields] {
    const { queues } = this;
    const args = { ...this.args, max, wait: pollWait };
    if (queues.length === 1) return ["queue.claim", { ...args, queue: queues[0] }];
    if (queues.length <= QUEUES_MAX && now() >= this.#fallbackUntil) return ["queue.claim_any", { ...args, queues }];
    do this.#turn = (this.#turn + 1) % queues.length;
    while (!this.#emptyTurns && now() < (this.#skipUntil.get(this.#turn) ?? 0));
    this.#skipUntil.set(this.#turn, now() + SKIP_TIME * queues.length);
    const wait = this.#emptyTurns++ < queues.length ? undefined : Math.min(TURN_WAIT, ROUND_WAIT / queues.length);
    return ["queue.claim", { ...args, queue: queues[this.#turn], wait }];
  }

  /** Returns the `claim` of a report, unless it would starve the other queues. */
  withReport(max: number): Fields | undefined {
    if (this.queues.length === 1) return { ...this.args, max };
    return this.#supported ? { ...this.args, max, queues: this.queues } : undefined;
  }

  /** Takes the outcome of a claim that waits. */
  waited(sent: number, found: boolean): void {
    this.#busyUntil = found && now() - sent < REPORT_WAIT ? now() + REPORT_WAIT : -Infinity;
  }

  /** Whether tasks keep arriving. Otherwise a report does not wait, because a wait that times out costs a log entry. */
  get reportsWait(): boolean {
    return this.queues.length === 1 && now() < this.#busyUntil;
  }

  gotTasks(operation: string): void {
    this.#supported ||= operation === "queue.claim_any";
    this.#emptyTurns = 0;
    this.#skipUntil.delete(this.#turn);
  }

  /** Returns whether the error only means that the queues must take turns. */
  fallBack(operation: string, error: unknown): boolean {
    const missing = error instanceof Refused && [404, 405].includes(error.status);
    if (operation !== "queue.claim_any" || !missing) return false;
    this.#supported = false;
    this.#fallbackUntil = now() + FALLBACK_PERIOD;
    return true;
  }
}
