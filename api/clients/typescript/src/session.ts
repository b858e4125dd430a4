// A session: one renewed lease that holds several locks and keys.

import type { Goal, LockRequests } from "./acquire.js";
import type * as api from "./api.js";
import { Held, Refused, requireCallback } from "./errors.js";
import { Gates } from "./gate.js";
import { hold, LockHandle, ReleasableHandle } from "./grants.js";
import type { Keeper } from "./keeper.js";
import { snakeCase } from "./request.js";
import { either } from "./signals.js";
import type { Tenure } from "./tenure.js";
import { now, waitOf } from "./time.js";

type Put = (key: api.Bytes, value: api.Bytes, options: api.PutOptions) => Promise<number>;

export class SessionHandle extends ReleasableHandle<unknown> implements api.Session {
  readonly #put: Put;
  readonly #requests: LockRequests;
  readonly #locks = new Set<Tenure>();
  /** The nodes treat a lease as one holder, and would grant it a lock that it already holds. */
  readonly #names = new Gates(1);

  constructor(keeper: Keeper, tenure: Tenure, put: Put, requests: LockRequests) {
    super(keeper, tenure);
    this.#put = put;
    this.#requests = requests;
    tenure.onLost = () => this.#endLocks();
  }

  async put(key: api.Bytes, value: api.Bytes, options: api.SessionPutOptions = {}): Promise<number> {
    this.tenure.check();
    return this.#put(key, value, { ...options, lease: this.lease }).catch((error) => this.#fail(error));
  }

  async withLock<T>(name: string, options: api.SessionLockOptions, work: (held: api.Lock) => T | PromiseLike<T>): Promise<T> {
    requireCallback(options, work);
    return hold(this.keeper, await this.lock(name, options), options.signal, work);
  }

  async lock(name: string, { signal: caller, wait, ...options }: api.SessionLockOptions = {}): Promise<LockHandle> {
    if (typeof name !== "string" || ["ttl", "lease", "reentrant", "onConflict", "maxStall"].some((option) => option in options)) {
      throw new TypeError("a lock of a session has one name, and does not accept ttl, lease, reentrant, onConflict or maxStall");
    }
    this.check();
    const end = now() + waitOf(wait);
    const [signal, detach] = either(this.signal, caller);
    try {
      const leave = await this.#names.enter(name, end, signal);
      if (!leave) throw new Held({ status: 423, code: "lock_held", detail: "this session already holds or awaits the lock" });
      const args = { ...snakeCase(options), name, lease: this.lease, max_stall: this.tenure.args.max_stall };
      return await this.#acquire({ kind: "lock", name, args, wait: end - now(), pin: this.tenure.pin }, signal, leave);
    } finally {
      detach();
    }
  }

  /** Calls `leave` when the lease is known not to hold the lock any more. */
  async #acquire(goal: Goal, signal: AbortSignal, leave: () => void): Promise<LockHandle> {
    const ended = (released: boolean) => {
      // The lock would stay held for as long as the lease is renewed.
      if (!released) this.tenure.lose(`its lock ${JSON.stringify(goal.name)} could not be released`);
      leave();
    };
    let undone = Promise.resolve(true);
    const lock = await this.#requests.acquire({ ...goal, onUndo: (outcome) => (undone = outcome) }, signal).catch((error) => {
      void undone.then(ended);
      return this.#fail(error);
    });
    this.#locks.add(lock);
    lock.onRelease = (released) => {
      this.#locks.delete(lock);
      ended(released && !lock.mayReturn);
    };
    if (!this.tenure.valid()) this.#endLocks();
    return new LockHandle(this.keeper, lock);
  }

  #endLocks(): void {
    for (const lock of this.#locks) lock.lose(`its session has ended: ${this.tenure.reason}`);
  }

  #fail(error: unknown): never {
    if (!(error instanceof Refused && ["lease_over", "lease_not_found", "other_cluster"].includes(error.code))) throw error;
    this.tenure.lose(error.message, error.code);
    throw this.tenure.error;
  }
}
