// Combines the first attempts of concurrent calls into batches. Each call has its own idempotency key, and retries singly.

import { setImmediate } from "node:timers";
import type { BatchItem, Request } from "./request.js";
import { onAbort } from "./signals.js";
import { now } from "./time.js";

export const DIRECT_CALLS = 4; // This many concurrent calls of a lane are sent singly.
const CONCURRENT_BATCHES = 4;
const BATCH_CALLS = 250;
const BATCH_LENGTH = 256 * 1024;
const BATCH_PAUSE = 10_000; // How long calls are sent singly after a node or a proxy has rejected a batch.

/** `outcomes` has one element for each call, or none if the batch was rejected as a whole. */
export interface BatchResult<Outcome> {
  served: boolean;
  outcomes: Outcome[];
}

interface Call<Outcome> {
  item: BatchItem;
  limit: number;
  withdrawn: boolean;
  batch: Promise<void> | undefined;
  resolve(outcome: Outcome | undefined): void;
  forgetSignal: (() => void) | undefined;
}

function conclude<Outcome>(calls: Call<Outcome>[], outcomes: Outcome[]): void {
  calls.forEach((call, index) => {
    call.forgetSignal?.();
    call.resolve(outcomes[index]);
  });
}

/** Splits the items of a request that was too large. */
export function halves<T>(items: T[]): [T[], T[]] {
  const middle = Math.floor(items.length / 2);
  return [items.slice(0, middle), items.slice(middle)];
}

/** The calls of a lane are of one kind and have similar time limits, so that none waits behind a much more patient one. */
export class BatchLane<Outcome> {
  /** The number of calls that are being sent singly. A burst of enqueues counts as one. */
  direct = 0;
  /** The batches that wait to be sent. New calls join the last one, whose items have `#lastLength` characters. */
  readonly #queue: Call<Outcome>[][] = [];
  #lastLength = 0;
  #batches = 0;
  #pausedUntil = 0;
  /** The queue was started by an enqueue that could have been sent singly. */
  #burst = false;

  constructor(private readonly send: (items: BatchItem[], limit: number) => Promise<BatchResult<Outcome>>) {}

  get #busy(): boolean {
    return this.#batches > 0 || this.#queue.length > 0 || this.direct >= DIRECT_CALLS;
  }

  /**
   * Whether a new call should join a batch. An enqueue always looks for others that have started with it,
   * because their group is one log entry and wakes a worker only once.
   */
  accepts({ mayGroup }: Request): boolean {
    return (mayGroup || this.#busy) && !(this.#pausedUntil && now() < this.#pausedUntil);
  }

  /** Returns nothing if the call was not executed and must be sent singly. */
  attempt(item: BatchItem, limit: number, signal: AbortSignal | undefined): Promise<Outcome | undefined> {
    return new Promise((resolve, reject) => {
      const call: Call<Outcome> = { item, limit, withdrawn: false, batch: undefined, resolve, forgetSignal: undefined };
      call.forgetSignal = signal && onAbort(signal, () => {
        call.withdrawn = true;
        item.request.abandonedBatch = call.batch;
        if (call.batch) item.request.doubtfulWaits.add(0);
        reject(signal.reason);
      });
      this.#add(call);
    });
  }

  #add(call: Call<Outcome>): void {
    const last = this.#queue.at(-1);
    if (last && last.length < BATCH_CALLS && this.#lastLength < BATCH_LENGTH) {
      this.#lastLength += call.item.text.length;
      if (last.push(call) === BATCH_CALLS || this.#lastLength >= BATCH_LENGTH) this.#flush();
    } else {
      this.#lastLength = call.item.text.length;
      this.#burst = !this.#busy;
      this.#queue.push([call]);
      // The call may be alone, so it must not wait for the other callbacks of this event-loop iteration.
      if (this.#burst) void Promise.resolve().then(() => this.#flush());
      else if (!this.#batches) setImmediate(() => this.#flush());
    }
  }

  #flush(): void {
    if (this.#batches === CONCURRENT_BATCHES) return;
    let calls: Call<Outcome>[] | undefined;
    do calls = this.#queue.shift()?.filter(({ withdrawn }) => !withdrawn);
    while (calls?.length === 0);
    if (!calls) return;
    const burst = this.#burst && !this.#queue.length;
    this.#burst = false;
    if (burst && calls.length === 1) return conclude(calls, []);
    const batch = this.#run(calls, burst);
    for (const call of calls) call.batch = batch;
  }

  /** Later calls do not queue behind a burst. */
  async #run(calls: Call<Outcome>[], burst: boolean): Promise<void> {
    if (burst) this.direct++;
    else this.#batches++;
    const { served, outcomes } = await this.send(calls.map(({ item }) => item), Math.min(...calls.map(({ limit }) => limit)));
    if (burst) this.direct--;
    else this.#batches--;
    if (!outcomes.length) this.#pausedUntil = now() + BATCH_PAUSE;
    conclude(served ? calls : calls.concat(this.#queue.splice(0).flat()), outcomes);
    if (!burst) setImmediate(() => this.#flush()); // By then, these callers have made their next calls.
  }
}
