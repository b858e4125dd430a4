// The objects through which a caller uses a grant, and the scope of the forms with a callback.

import { sendAcquire, WAIT_MAX } from "./acquire.js";
import type { Grant, Lock, Mode, Task, Term } from "./api.js";
import { Held, Refused, requireStarted, Unknown, type Lost } from "./errors.js";
import type { Keeper } from "./keeper.js";
import { Request, type Fields } from "./request.js";
import { causedBy, onAbort, type LazyAbort } from "./signals.js";
import type { Granted, Tenure } from "./tenure.js";
import { now, waitOf } from "./time.js";
import type { ClaimedTask, Duration } from "./types.js";

const ENDED_CODES = ["lease_over", "lease_not_found", "not_leader", "nobody_leads", "claim_lost", "other_cluster"];

/** What a scope needs from the object that it passes to its callback. */
export interface Scoped {
  readonly stop: LazyAbort;
  /** The work may start without a valid grant. */
  readonly joinsLater?: boolean;
  check(): void;
  /** Releases the grant once. Returns the error to throw if the grant ended before the work did. */
  end(): Promise<Lost | undefined>;
  /** Called before `end` if the work has failed although the caller did not stop it. */
  crashed?(): void;
}

/** Runs the work and then releases the grant. The caller's signal stops the work, but the grant is renewed until it returns. */
export async function hold<H extends Scoped, T>(
  keeper: Keeper, handle: H, signal: AbortSignal | undefined, work: (handle: H) => T | PromiseLike<T>,
): Promise<T> {
  const forget = onAbort(signal, () => handle.stop.abort(() => signal?.reason));
  let result: T;
  try {
    if (handle.joinsLater) handle.stop.throwIfAborted();
    else handle.check();
    result = await keeper.scope(() => requireStarted(work(handle)));
  } catch (error) {
    if (!signal?.aborted) handle.crashed?.();
    const lost = await handle.end();
    throw lost && causedBy(error, lost) ? lost : error;
  } finally {
    forget();
  }
  const lost = await handle.end();
  if (lost) throw lost;
  return result;
}

export class GrantHandle<Data> implements Grant<Data>, Scoped {
  readonly #keeper: Keeper;
  readonly #tenure: Tenure;
  #ended: Promise<unknown> | undefined;

  constructor(keeper: Keeper, tenure: Tenure) {
    this.#keeper = keeper;
    this.#tenure = tenure;
    keeper.keep(tenure);
  }

  // These are getters, so that logging a grant does not print the client with its credentials.
  get keeper(): Keeper {
    return this.#keeper;
  }

  get tenure(): Tenure {
    return this.#tenure;
  }

  get stop(): LazyAbort {
    return this.#tenure.stop;
  }

  get name(): string {
    return this.#tenure.name;
  }

  get token(): number {
    return this.#tenure.data.token;
  }

  get signal(): AbortSignal {
    return this.#tenure.stop.signal;
  }

  get yieldSignal(): AbortSignal {
    return this.#tenure.yield.signal;
  }

  get lease(): string {
    return this.#tenure.data.lease;
  }

  get fence(): string {
    return this.#tenure.fence();
  }

  get data(): Data {
    return this.#tenure.data as Data;
  }

  check(): void {
    this.#tenure.check();
    this.stop.throwIfAborted();
  }

  end(): Promise<Lost | undefined> {
    if (this.#ended) return this.#ended.then(() => undefined);
    return (this.#ended = this.#keeper.end(this.#tenure));
  }

  /** Calls an operation that needs the grant, and throws Lost if the node reports that the grant has ended. */
  protected async use<T>(operation: string, args: Fields, signal?: AbortSignal): Promise<T> {
    this.#tenure.check();
    const request = new Request(operation, args, { pin: this.#tenure.pin });
    const acquires = operation === "lock.acquire";
    try {
      const reply = acquires ? sendAcquire<T>(this.#keeper, request, { signal }) : this.#keeper.nodes.send<T>(request, { signal });
      return (await reply).value;
    } catch (error) {
      if (acquires && error instanceof Unknown) this.#tenure.mayReturn = true;
      if (!(error instanceof Refused && ENDED_CODES.includes(error.code))) throw error;
      this.#tenure.lose(error.message, error.code);
      throw this.#tenure.error;
    }
  }

  [Symbol.for("nodejs.util.inspect.custom")](): string {
    return `<coordd ${this.#tenure.label}, ${this.token ? `token ${this.token}` : `lease ${this.lease}`}>`;
  }
}

export class ReleasableHandle<Data> extends GrantHandle<Data> {
  async release(): Promise<void> {
    const lost = await this.end();
    if (lost) throw lost;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }
}

export class LockHandle extends ReleasableHandle<Lock["data"]> implements Lock {
  get names(): string[] {
    return [...this.tenure.names];
  }

  fenceFor(name: string): string {
    return this.tenure.fence(name);
  }

  upgrade(options: Parameters<Lock["upgrade"]>[0] = {}): Promise<void> {
    return this.#changeMode("exclusive", options.permits, options.wait);
  }

  downgrade(options: Parameters<Lock["downgrade"]>[0] = {}): Promise<void> {
    return this.#changeMode("shared", options.permits, 0);
  }

  async #changeMode(mode: Mode, permits: number | undefined, wait: Duration | undefined): Promise<void> {
    const { tenure } = this;
    if (tenure.kind !== "lock") throw new TypeError("only a single lock can be upgraded or downgraded");
    const { name, owner, priority, delay, meta, limit } = tenure.args;
    const { lease } = tenure.data;
    const args = { name, owner, priority, delay, meta, limit, permits, lease, mode: permits ? "semaphore" : mode };
    const end = now() + waitOf(wait);
    tenure.ownsLease = false; // An interrupted request may change the token, which only a renewal with the token reveals.
    // On a lease that outlived the lock, the request would acquire the lock again instead of changing it.
    await this.keeper.renew([tenure]);
    tenure.changes++;
    try {
      for (;;) {
        const left = Math.max(end - now(), 0);
        try {
          tenure.data = await this.use<Granted>("lock.acquire", { ...args, wait: Math.min(left, WAIT_MAX) }, this.signal);
          return tenure.check();
        } catch (error) {
          if (!(error instanceof Held && left > WAIT_MAX)) throw error;
        }
      }
    } finally {
      tenure.cover?.collect(); // While the change counts as in flight, a rejection of the old token is not a loss.
      tenure.changes--;
      this.keeper.refresh(tenure);
    }
  }
}

export class TermHandle extends ReleasableHandle<Term["data"]> implements Term {
  async proclaim(value: unknown): Promise<void> {
    await this.use("election.proclaim", { ...this.tenure.identity(), value });
  }
}

export class TaskHandle<Payload> extends GrantHandle<ClaimedTask> implements Task<Payload> {
  get id(): string {
    return this.data.id;
  }

  get payload(): Payload {
    return this.data.payload as Payload;
  }

  get queue(): string {
    return this.tenure.args.queue as string;
  }

  get headers(): Record<string, string> {
    return (this.data as { headers?: Record<string, string> | null }).headers ?? {};
  }

  get attempt(): number {
    return this.data.attempt;
  }

  get nominal(): Date | undefined {
    return this.data.nominal ? new Date(this.data.nominal) : undefined;
  }

  async progress(value: unknown): Promise<void> {
    await this.use("queue.progress", { ...this.tenure.identity(), progress: value });
  }
}
