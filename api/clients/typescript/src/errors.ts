// The errors that the library throws, and those with which a task handler ends an attempt.

import { stringify } from "./json.js";
import type { Duration, ElectionLeader, LockHolder, Task } from "./types.js";

/** The body of an error response. */
export interface Problem {
  status: number;
  code?: string;
  detail?: string;
  retryable?: boolean;
  [field: string]: unknown;
}

function describe(problem: Problem): string {
  return `${problem.detail ?? "the request was rejected"} (${problem.status} ${problem.code ?? "without a code"})`;
}

/** The base class of the errors that the library throws. */
export class CoorddError extends Error {}

/** Another client holds the lock or leads the election, and the wait has ended. */
export class Held extends CoorddError {
  override readonly name = "Held";
  /** The holder or leader, if the node reported one. */
  readonly holder: Partial<LockHolder & ElectionLeader> | null;

  constructor(readonly problem: Problem) {
    super(describe(problem));
    const holder = problem.holder ?? problem.leader;
    this.holder = typeof holder === "object" ? holder : null;
  }
}

/** The cluster rejected the request and changed nothing. `code` identifies the cause. */
export class Refused extends CoorddError {
  override readonly name = "Refused";
  readonly status: number;
  readonly code: string;

  constructor(readonly problem: Problem) {
    super(describe(problem));
    this.status = problem.status;
    this.code = problem.code ?? "";
  }
}

/** The grant has ended or may end soon, so the work that it protects must stop. */
export class Lost extends CoorddError {
  override readonly name = "Lost";

  constructor(grant: string, readonly reason: string) {
    super(`lost ${grant}: ${reason}`);
  }
}

/** No node could serve the request. It was certainly not executed. */
export class Unavailable extends CoorddError {
  override readonly name = "Unavailable";
}

/** The request may have been executed. Repeat it with `idempotencyKey` within 10 minutes to find out. */
export class Unknown extends CoorddError {
  override readonly name = "Unknown";

  constructor(message: string, readonly idempotencyKey: string | undefined) {
    super(message);
  }
}

/** The task whose result was requested is dead, was cancelled or has expired. */
export class TaskFailed extends CoorddError {
  override readonly name = "TaskFailed";

  constructor(readonly task: Task) {
    const reason = task.cancel_reason ?? task.error ?? task.dead_reason;
    super(`task ${task.queue}/${task.id} is ${task.state}${reason ? `: ${reason}` : ""}`);
  }
}

/** Fails the attempt. The task runs again `after` the given time instead of after the queue's backoff. */
export class Retry extends Error {
  override readonly name = "Retry";
  readonly after: Duration | undefined;

  constructor(message?: string, options: { after?: Duration | undefined; cause?: unknown } = {}) {
    super(message, options);
    this.after = options.after;
  }
}

/** Returns the task to the queue without counting a failure. */
export class Release extends Error {
  override readonly name = "Release";
  readonly delay: Duration | undefined;

  constructor(options: { delay?: Duration | undefined } = {}) {
    super("the handler released the task");
    this.delay = options.delay;
  }
}

/** Fails the task without further attempts. */
export class Permanent extends Error {
  override readonly name = "Permanent";
}

export function isTooLarge(error: unknown): boolean {
  return error instanceof Refused && error.status === 413;
}

export function requireCallback(options: unknown, callback: unknown): void {
  if (typeof options !== "object" || typeof callback !== "function") {
    throw new TypeError("the last two arguments must be the options, which may be {}, and a function");
  }
  if (Object.prototype.toString.call(callback).endsWith("GeneratorFunction]")) {
    throw new TypeError("a generator function would run only after its grant has ended; pass an ordinary or async function");
  }
}

/** Rejects the generator that an ordinary function has returned in place of doing its work. */
export function requireStarted<T>(result: T, Failure: new (message: string) => Error = TypeError): T {
  if (!Object.prototype.toString.call(result).endsWith("Generator]")) return result;
  throw new Failure("the function returned a generator, whose body would not run under the grant");
}

/** Rejects a truncated response, whose missing fields would look like absent values. */
export function requireComplete<T>(value: T): T {
  if (!(value as { response_truncated?: boolean } | null)?.response_truncated) return value;
  throw new Error(`the request was executed, but only part of its response was stored: ${stringify(value)}`);
}
