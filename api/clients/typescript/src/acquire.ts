// Acquires every kind of grant except a task, and undoes an attempt that was interrupted.

import { DIRECT_CALLS } from "./batch.js";
import { messageOf } from "./config.js";
import { Held, Refused, requireComplete } from "./errors.js";
import { Gate, Gates } from "./gate.js";
import type { Keeper } from "./keeper.js";
import { POOL_SIZE, type Reply, type SendOptions } from "./nodes.js";
import type { Pin } from "./pin.js";
import { Request, type Fields } from "./request.js";
import { either } from "./signals.js";
import { Tenure, type Granted } from "./tenure.js";
import { now, waitOf } from "./time.js";

export const WAIT_MAX = 600_000; // The longest wait that a node accepts in one request.
const CLEANUP_LIMIT = 15_000; // A node that has died keeps its waiting requests for 10 s.
const LOCK_WAITS = 512; // How many requests for locks may wait at a node.
const POLL_SPACING = 5; // The other callers poll, and each caller adds this much to their interval.
const PREEMPT_FAILED = "preempt did not end the term"; // This begins the detail of an error that names the obstacle.
const OPERATIONS = {
  lock: "lock.acquire", locks: "lock.acquire_many", election: "election.campaign", member: "group.join", session: "lease.create",
  once: "once.begin",
};

export interface Goal {
  kind: keyof typeof OPERATIONS;
  name: string;
  args: Fields;
  wait: number;
  /** That of the session whose lease it uses. */
  pin?: Pin;
  /** Called when an interrupted attempt is being undone. The promise reports whether it certainly left nothing held. */
  onUndo?: (undone: Promise<boolean>) => void;
}

/** Uses up the request's key before it reports a conflict, so that a delayed attempt cannot be granted later. */
export async function sendAcquire<T>(keeper: Keeper, request: Request, options: SendOptions): Promise<Reply<T>> {
  for (; ; request.wait = 0) {
    try {
      return await keeper.nodes.send<T>(request, options);
    } catch (rejection) {
      const conflict = rejection instanceof Held || (rejection instanceof Refused && rejection.status === 409);
      if (!(conflict && request.mayHaveRun)) throw rejection;
      try {
        await keeper.nodes.send(new Request("txn", {}, { key: request.key, lane: request.lane }), options);
      } catch (error) {
        if (!(error instanceof Refused)) throw error;
        if (error.code === "idempotency_key_reused") continue;
      }
      throw rejection;
    }
  }
}

/**
 * Repeats an interrupted request with its key and without waiting, to learn what it was granted.
 * Returns null if it was granted nothing, and undefined if that stays unknown.
 */
export async function recover<T>(keeper: Keeper, request: Request, signal?: AbortSignal): Promise<Reply<T> | null | undefined> {
  request.wait = 0;
  try {
    return await sendAcquire<T>(keeper, request, { patience: CLEANUP_LIMIT, signal });
  } catch (error) {
    if (error instanceof Held || error instanceof Refused) return null;
    keeper.warn(`could not undo an interrupted ${request.operation}; its grant, if any, expires: ${messageOf(error)}`);
    return undefined;
  }
}

/** Each request that waits has its own connection. This class keeps a burst of locks from opening thousands of them. */
export class LockRequests {
  readonly #lines = new Gates(POOL_SIZE);
  readonly #waits = new Gate(LOCK_WAITS - DIRECT_CALLS); // The first DIRECT_CALLS callers bypass both gates.
  #pending = 0;

  constructor(private readonly keeper: Keeper) {}

  async acquire(goal: Goal, signal: AbortSignal | undefined): Promise<Tenure> {
    const { keeper } = this;
    const crowded = (++this.#pending > DIRECT_CALLS || keeper.nodes.current.hasManyWaits) && goal.wait > 0;
    const end = now() + goal.wait;
    try {
      // Most locks are free, and an attempt that does not wait can share a batch.
      return await acquire(keeper, goal, { signal }, crowded ? 0 : goal.wait);
    } catch (error) {
      if (!(crowded && error instanceof Held) || now() >= end) throw error;
      return await this.#inTurn(goal, end, signal);
    } finally {
      this.#pending--;
    }
  }

  /** Equal requests line up in this process. They then wait at a node, or poll if too many requests already wait. */
  async #inTurn(goal: Goal, end: number, caller: AbortSignal | undefined): Promise<Tenure> {
    const { keeper } = this;
    const { mode, priority, permits, any, on_conflict: onConflict } = goal.args;
    const [signal, detach] = either(keeper.closing, caller);
    const line = [mode, priority, permits, any, onConflict, goal.name].join();
    let leave: (() => void) | undefined;
    try {
      leave = await this.#lines.enter(line, end, signal);
      for (;;) {
        const pollAt = Math.min(end, now() + POLL_SPACING * this.#waits.demand);
        if (await this.#waits.enter(() => pollAt, signal)) break;
        try {
          return await acquire(keeper, goal, { signal }, 0);
        } catch (error) {
          if (!(error instanceof Held) || now() >= end) throw error;
        }
      }
      return await acquire(keeper, goal, { signal }, end - now()).finally(() => this.#waits.leave());
    } finally {
      detach();
      leave?.();
    }
  }
}

/** Returns a grant that the keeper is not renewing yet. */
export async function acquire(keeper: Keeper, goal: Goal, options: SendOptions, wait = goal.wait): Promise<Tenure> {
  const { patience, background } = options;
  waitOf(goal.args.max_stall, "maxStall"); // An invalid value must fail before anything is granted.
  const [signal, detach] = either(keeper.closing, options.signal);
  try {
    let start = now();
    for (const end = start + wait; ; start = now()) {
      const left = Math.max(Math.round(end - start), 0);
      // In Node 20, a spread that is followed by more properties is much slower than Object.assign.
      const args = Object.assign({}, goal.args, { wait: Math.min(left, WAIT_MAX) || undefined, max_stall: undefined });
      const request = new Request(OPERATIONS[goal.kind], args, { pin: goal.pin });
      try {
        const tenure = await attempt(keeper, goal, request, { patience, background, signal });
        if (tenure) return tenure;
      } catch (error) {
        // `lease_over` means that an attempt whose response was lost had been granted, and that the grant has ended.
        const expired = error instanceof Refused && error.code === "lease_over" && request.mayHaveRun;
        if (!expired && !(error instanceof Held && left > WAIT_MAX)) throw error;
        const detail = String(error.problem.detail);
        if (detail.startsWith(PREEMPT_FAILED)) keeper.nodes.warnings.notice(request.operation, `${goal.name}: ${detail}`);
      }
    }
  } finally {
    detach();
  }
}

/** Returns nothing if the grant ended before it could be confirmed. */
async function attempt(keeper: Keeper, goal: Goal, request: Request, options: SendOptions): Promise<Tenure | undefined> {
  const tenureOf = ({ value, sent }: Reply<Granted>) => new Tenure(goal.kind, goal.name, goal.args, value, sent, request.pin);
  let tenure: Tenure | undefined;
  try {
    const reply = await sendAcquire<Granted>(keeper, request, options);
    requireComplete(reply.value);
    tenure = tenureOf(reply);
    const confirmed = await keeper.confirm(tenure, options);
    options.signal?.throwIfAborted();
    return confirmed ? tenure : undefined;
  } catch (error) {
    const decided = error instanceof Held || error instanceof Refused;
    if (tenure || (request.mayHaveRun && !decided)) {
      const undone = new Promise<boolean>((resolve) => keeper.later(async () => {
        const reply = tenure ? undefined : await recover<Granted>(keeper, request);
        if (reply?.value.token) tenure = tenureOf(reply); // A truncated response may lack the token. That grant expires.
        if (!tenure) return resolve(reply === null);
        tenure.onRelease = resolve;
        await keeper.release(tenure);
      }));
      goal.onUndo?.(undone);
    }
    throw error;
  }
}
