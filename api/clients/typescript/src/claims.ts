// Chooses the request with which a worker claims its next tasks. This module does no I/O.

import { Refused } from "./errors.js";
import type { Fields } from "./request.js";
import { now } from "./time.js";

const QUEUES_MAX = 100; // The limit of queue.claim_any.
const POLL_WAIT = 30_000;
const TURN_WAIT = 1000;
const ROUND_WAIT = 5000;
const FALLBACK_PERIOD = 60_000;

/** One claim waits at all queues. If the cluster is too old for that, the queues take turns. */
export class Claims {
  #supported = false;
  #fallbackUntil = 0;
  #turn = 0;
  #emptyTurns = 0;

  constructor(private readonly queues: string[], private readonly args: Fields) {}

  next(max: number): [operation: string, args: Fields] {
    const { queues } = this;
    const args = { ...this.args, max, wait: POLL_WAIT };
    if (queues.length === 1) return ["queue.claim", { ...args, queue: queues[0] }];
    if (queues.length <= QUEUES_MAX && now() >= this.#fallbackUntil) return ["queue.claim_any", { ...args, queues }];
    const wait = this.#emptyTurns++ < queues.length ? undefined : Math.min(TURN_WAIT, ROUND_WAIT / queues.length);
    return ["queue.claim", { ...args, queue: queues[this.#turn++ % queues.length], wait }];
  }

  /** Returns the `claim` of a report, unless it would starve the other queues. */
  withReport(max: number): Fields | undefined {
    if (this.queues.length === 1) return { ...this.args, max };
    return this.#supported ? { ...this.args, max, queues: this.queues } : undefined;
  }

  gotTasks(operation: string): void {
    this.#supported ||= operation === "queue.claim_any";
    this.#emptyTurns = 0;
  }

  /** Returns whether the error only means that the queues must take turns. */
  fallBack(operation: string, error: unknown): boolean {
    const missing = error instanceof Refused && ([404, 405].includes(error.status) || error.code === "cluster_level");
    if (operation !== "queue.claim_any" || !missing) return false;
    this.#supported = false;
    this.#fallbackUntil = now() + FALLBACK_PERIOD;
    return true;
  }
}
