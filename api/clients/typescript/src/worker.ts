// The worker loop: it claims tasks for its free slots, runs their handlers, and reports the results in batches.

import { hostname } from "node:os";
import { setImmediate } from "node:timers";
import { inspect } from "node:util";
import { recover } from "./acquire.js";
import type { OnHung, Task, WorkOptions } from "./api.js";
import { isError, messageOf } from "./config.js";
import { Permanent, Refused, Release, Retry, Unavailable, Unknown } from "./errors.js";
import { TaskHandle } from "./grants.js";
import { parseExactly, stringify } from "./json.js";
import { responseLimit, type Keeper } from "./keeper.js";
import { aroundHandler } from "./middleware.js";
import { Request, type Fields } from "./request.js";
import { onAbort } from "./signals.js";
import { Slots, type Claimer } from "./slots.js";
import { Tenure, type Cover, type Granted, type Renewal } from "./tenure.js";
import { milliseconds, now, settle, sleep } from "./time.js";
import type { Queue, TaskFinished } from "./types.js";

const BATCH_ITEMS = 256;
const BATCH_BYTES = 1_000_000;
const RESULT_BYTES = 65_536;
const ERROR_BYTES = 1024;
const POLL_WAIT = 30_000;
const CLAIM_AGE_MAX = 5000; // The most that a task may lose of its timeout if the age of its claim is unknown.
const SIGNAL_GRACE = 1000; // How long handlers have to react to the stop signal before their tasks are released.
const REPORT_GRACE = 3000; // How long the last reports and releases may take after that.
const HUNG_AFTER = 5000;
const IDLE_PAUSE_MAX = 250;
const TIMED_OUT = "the task's timeout is about to end";

type Outcome = { result: unknown } | { error: unknown };

interface Report {
  tenure: Tenure;
  field: "done" | "failed";
  item: Fields;
  size: number;
  /** A node has rejected a batch with this report, so it is sent by itself to find the one that is at fault. */
  alone?: boolean;
  /** Keeps the claim if another handler blocks the event loop before the report has been sent. */
  cover: Cover | undefined;
}

/** A truncated replay may lack any of these fields. Its claim is undone if it has a lease. */
interface Claimed {
  lease?: string | null;
  tasks?: Granted[];
  finished?: TaskFinished[];
}

function describe(error: unknown): string {
  const text = isError(error) ? Error.prototype.toString.call(error) : typeof error === "string" ? error : inspect(error);
  const printable = text.slice(0, ERROR_BYTES).replace(/[\p{Cc}\p{Cs}\p{Zl}\p{Zp}]/gu, " ");
  return printable.slice(0, new TextEncoder().encodeInto(printable, new Uint8Array(ERROR_BYTES)).read);
}

/** What the queues of one worker share. */
interface Crew<Payload> {
  handler: (task: Task<Payload>) => unknown;
  claim: Fields;
  slots: Slots;
  grace: number;
  onHung: OnHung;
  bigints: boolean | undefined;
  stopping: AbortSignal;
  /** Aborted when a worker that is stopping must not wait for the cluster any longer. */
  overdue: AbortSignal;
  /** Stops the worker, which then throws the error. */
  fail(error: unknown): void;
}

/** Serves the queues until the signal is aborted. Closing the client stops the worker without a grace period. */
export async function work<Payload>(
  keeper: Keeper, queues: string[], options: WorkOptions, handler: Crew<Payload>["handler"],
): Promise<void> {
  const { concurrency = 1, ttl, worker = hostname(), onHung = "wait", bigints, signal } = options;
  if (!Number.isInteger(concurrency) || concurrency < 1) throw new TypeError("concurrency must be an integer of at least 1");
  if (!["wait", "free", "stop"].includes(onHung)) throw new TypeError('onHung must be "wait", "free" or "stop"');
  const grace = milliseconds(options.grace ?? "20s", "grace");
  keeper.closing.throwIfAborted();
  const [stopping, overdue] = [new AbortController(), new AbortController()];
  const failures: unknown[] = [];
  const crew: Crew<Payload> = {
    handler: aroundHandler(keeper.nodes.config.middleware, handler),
    claim: { worker, ttl },
    slots: new Slots(concurrency),
    grace, onHung, bigints,
    stopping: stopping.signal,
    overdue: overdue.signal,
    fail(error) {
      failures.push(error);
      stopping.abort();
    },
  };
  const links = [signal, keeper.closing].map((each) => onAbort(each, () => stopping.abort()));
  onAbort(stopping.signal, async () => {
    for (const forget of links) forget();
    await sleep(grace, keeper.closing, true);
    await sleep(SIGNAL_GRACE + REPORT_GRACE, undefined, true);
    overdue.abort(new Unavailable("the worker's grace period has ended"));
  });
  const loops = queues.map((queue) => new QueueLoop(keeper, queue, crew));
  await keeper.scope(() => Promise.all(loops.map((loop) => loop.run())));
  if (failures.length) throw failures[0];
}

class QueueLoop<Payload> implements Claimer {
  readonly #running = new Map<Tenure, Promise<void>>();
  /** Those running tasks whose handlers have neither returned nor been abandoned. */
  readonly #handling = new Set<Tenure>();
  readonly #reports: Report[] = [];
  #poll: Promise<void> | undefined;
  /** The number of claims since the last one that returned tasks. */
  #emptyClaims = 0;
  #finished = false;
  wake = () => {};

  constructor(private readonly keeper: Keeper, private readonly queue: string, private readonly crew: Crew<Payload>) {
    crew.slots.register(this);
  }

  async run(): Promise<void> {
    const dispatcher = this.#dispatch();
    await new Promise<void>((resolve) => onAbort(this.crew.stopping, resolve));
    await this.keeper.track(this.#stop(dispatcher));
  }

  async #stop(dispatcher: Promise<void>): Promise<void> {
    for (const tenure of this.#running.keys()) tenure.askToYield("the worker is stopping");
    await settle(this.#running.values(), this.crew.grace, this.keeper.closing);
    for (const tenure of this.#running.keys()) tenure.lose("the worker is stopping");
    await settle(this.#running.values(), SIGNAL_GRACE);
    const releases = [...this.#running].map(([tenure, ending]) => {
      if (!this.#handling.delete(tenure)) return ending;
      this.keeper.warn(`releasing ${tenure.label}, whose handler ignores its stop signal`);
      return this.keeper.release(tenure, this.crew.overdue);
    });
    this.#finished = true;
    this.wake();
    await Promise.all([dispatcher, this.#poll, ...releases]);
  }

  #freeSlots(): number {
    return this.crew.stopping.aborted ? 0 : Math.min(this.crew.slots.availableTo(this), BATCH_ITEMS);
  }

  /** Reports results together with a claim that does not wait. A claim that waits runs concurrently with the reports. */
  async #dispatch(): Promise<void> {
    while (this.#reports.length || !this.#finished) {
      if (this.#reports.length) {
        await new Promise(setImmediate); // Handlers that end in the same event-loop iteration share one request.
        await this.#report();
      } else if (!this.#poll && !this.crew.stopping.aborted && (this.#freeSlots() || this.crew.slots.isIdle(this))) {
        this.#poll = this.#waitForTasks().finally(() => {
          this.#poll = undefined;
          this.wake();
        });
      } else {
        await new Promise<void>((resolve) => (this.wake = resolve));
      }
    }
  }

  /** With several queues, a claim must not wait, because another queue may need its slots first. */
  async #waitForTasks(): Promise<void> {
    const { slots, claim, stopping } = this.crew;
    const max = this.#freeSlots();
    try {
      if (max) await this.#exchange("queue.claim", { ...claim, max, wait: slots.shared ? undefined : POLL_WAIT }, max, stopping);
      else await this.#awaitBacklog().then(() => slots.lineUp(this));
    } catch (error) {
      if (error !== stopping.reason) await this.#handleFailure(error);
    }
  }

  /** Reads the queue with long polls, and returns when a claim is worth trying. */
  async #awaitBacklog(): Promise<void> {
    const { queue, crew: { stopping: signal } } = this;
    // A rate limit can hold back tasks that are ready, so the pause grows with each claim that gets nothing.
    let pause = Math.min(2 ** this.#emptyClaims, IDLE_PAUSE_MAX);
    for (let since: number | undefined; ; ) {
      await sleep(pause, signal);
      try {
        const request = new Request("queue.get", { queue, since, wait: since === undefined ? undefined : POLL_WAIT });
        const { value } = await this.keeper.nodes.send<Queue | null>(request, { signal });
        if (!value || (value.ready && !value.paused)) return;
        since = value.revision;
      } catch (error) {
        if (!(error instanceof Refused)) throw error;
        if (error.code !== "queue_not_found") return; // A worker that may not read the queue polls it with claims.
        since = 0;
      }
      pause = Math.min(2 * pause, IDLE_PAUSE_MAX);
    }
  }

  async #report(): Promise<void> {
    const batch = this.#reports.splice(0, 1);
    const alone = batch[0]?.alone;
    for (let size = 0, next; !alone && (next = this.#reports[0]) && !next.alone; this.#reports.shift()) {
      size += next.size;
      if (batch.length === BATCH_ITEMS || size > BATCH_BYTES) break;
      batch.push(next);
    }
    const max = alone ? 0 : this.#freeSlots();
    const args: Record<string, Fields[]> = {};
    for (const { field, item } of batch) (args[field] ??= []).push(item);
    try {
      const claim = max ? { ...this.crew.claim, max } : undefined;
      await this.#exchange("queue.next", { ...args, claim }, max, this.crew.overdue).finally(() => {
        for (const { cover } of batch) cover?.end();
      });
    } catch (error) {
      if (error instanceof Refused && [400, 413, 422].includes(error.status)) return this.#isolate(batch, error);
      await this.#handleFailure(error);
      if (!this.crew.stopping.aborted) this.#reports.push(...batch.filter((each) => now() < each.tenure.expiresAt));
    }
  }

  /** A report that the node rejects affects only its own task. */
  #isolate(batch: Report[], error: Refused): void {
    for (const report of batch) {
      if (!report.alone) this.#reports.push({ ...report, alone: true });
      else if (report.field === "done") this.#reports.push(this.#unstorable(report.tenure, error));
      else this.#warnUnreported(report.tenure, error);
    }
  }

  async #handleFailure(error: unknown): Promise<void> {
    if (error instanceof Unavailable || error instanceof Unknown) {
      this.keeper.warn(`the worker for queue ${JSON.stringify(this.queue)} cannot reach the cluster: ${error.message}`);
      await sleep(200, this.crew.stopping);
    } else {
      this.crew.fail(error);
    }
  }

  /** Sends a request that may claim tasks, and starts their handlers. */
  async #exchange(operation: string, args: Fields, reserved: number, signal: AbortSignal): Promise<void> {
    const { queue, crew: { slots, bigints, stopping } } = this;
    const request = new Request(operation, { ...args, queue }, { lane: "ending", bigints });
    let unused: string | null | undefined; // The lease of tasks that were not started. It is undefined without a response.
    if (reserved) {
      slots.beginClaim(this, reserved);
      this.#emptyClaims++;
    }
    try {
      const start = now();
      const { value, sent } = await this.keeper.nodes.send<Claimed | null>(request, { signal });
      unused = value?.lease ?? null;
      for (const { id, code } of value?.finished ?? []) {
        if (code === "claim_lost") this.keeper.warn(`the result of task ${queue}/${id} was discarded: its claim had ended`);
      }
      const tenures = (value?.tasks ?? []).map((task) => new Tenure("task", `${queue}/${task.id}`, { queue }, task, sent));
      const [first] = tenures;
      if (!first) return;
      this.#emptyClaims = 0;
      slots.lineUp(this);
      const claimed = await this.#claimTime(tenures, start, signal);
      if (claimed !== undefined && (await this.keeper.confirm(first, { signal })) && !stopping.aborted) {
        unused = null;
        for (const tenure of tenures) this.#start(tenure, first, claimed);
      }
    } catch (error) {
      // 410 means that an attempt whose response was lost was executed, and that its claim has ended since.
      // A queue that was deleted has taken its tasks with it, and the next claim waits for it to be created again.
      if (!(error instanceof Refused && (error.status === 410 || error.code === "queue_not_found"))) throw error;
      unused ??= null;
    } finally {
      slots.add(reserved);
      if (unused || (unused === undefined && reserved && request.mayHaveRun)) {
        this.keeper.later(() => this.#undoClaim(request, unused));
      }
    }
  }

  /**
   * Returns when the timeouts of the claimed tasks began at the earliest, or nothing if the claim must be undone.
   * The request was first sent at `start`. It may have waited since, and its response may have been delayed.
   */
  async #claimTime(tenures: Tenure[], start: number, signal?: AbortSignal): Promise<number | undefined> {
    const received = now();
    const timeout = Math.min(...tenures.map((each) => each.data.timeout_ms || Infinity));
    const shortest = tenures.find((each) => each.data.timeout_ms === timeout);
    if (!shortest || received - start <= timeout / 20) return start;
    try {
      const limit = responseLimit(shortest.ttl, 100);
      const { value, sent } = await this.keeper.nodes.send<Renewal>(shortest.renewal(), { signal, limit });
      tenures[0]?.countFrom(sent, value);
      if (value.timeout_left_ms) return Math.max(start, Math.min(sent + value.timeout_left_ms - timeout, received));
      // The node is too old to report the time left. A new claim gets the task without a wait.
      return received - start <= Math.min(timeout / 4, CLAIM_AGE_MAX) ? start : undefined;
    } catch (error) {
      if (error instanceof Refused) return undefined;
      throw error;
    }
  }

  /** Ending the lease of a claim returns its tasks to their places in the queue. */
  async #undoClaim(request: Request, lease: string | null | undefined): Promise<void> {
    const id = lease ?? (await recover<Claimed | null>(this.keeper, request, this.crew.overdue))?.value?.lease;
    if (!id) return;
    await recover(this.keeper, new Request("lease.revoke", { id }, { repeatable: true, lane: "ending" }), this.crew.overdue);
  }

  /** The tasks of one claim share a lease, so the renewal that confirmed one of them counts for all. */
  #start(tenure: Tenure, confirmed: Tenure, claimed: number): void {
    tenure.countFrom(confirmed.renewedAt, { expires_in_ms: confirmed.expiresAt - confirmed.renewedAt });
    const timeout = tenure.data.timeout_ms;
    if (timeout) {
      tenure.limit = claimed + 0.99 * timeout - Math.min(timeout, tenure.ttl) / 10; // Clocks may differ by 1%.
      tenure.limitReason = TIMED_OUT;
    }
    tenure.onLost = () => {
      if (this.#handling.has(tenure)) void sleep(HUNG_AFTER, undefined, true).then(() => this.#checkHung(tenure));
    };
    this.#handling.add(tenure);
    this.crew.slots.add(-1);
    const task = new TaskHandle<Payload>(this.keeper, tenure);
    this.#running.set(tenure, this.#attempt(task).then((outcome) => this.#finish(tenure, outcome)));
  }

  #checkHung(tenure: Tenure): void {
    if (!this.#handling.has(tenure)) return;
    const { onHung } = this.crew;
    const problem = `the handler of ${tenure.label} ignores its stop signal (${tenure.reason})`;
    const effect = { wait: "it keeps its slot; see the option onHung", free: "freeing its slot", stop: "stopping the worker" };
    this.keeper.warn(`${problem}; ${effect[onHung]}`);
    if (onHung === "wait") return;
    if (onHung === "stop") this.crew.fail(new Error(problem));
    this.#handling.delete(tenure);
    this.#vacate(tenure);
  }

  #vacate(tenure: Tenure): void {
    this.#running.delete(tenure);
    this.crew.slots.add(1);
  }

  async #attempt(task: Task<Payload>): Promise<Outcome> {
    await undefined; // The handler may stop the worker, so all tasks of the claim must be registered first.
    try {
      task.check();
      return { result: await this.crew.handler(task) };
    } catch (error) {
      return { error };
    }
  }

  async #finish(tenure: Tenure, outcome: Outcome): Promise<void> {
    this.keeper.drop(tenure);
    if (!this.#handling.delete(tenure)) return;
    try {
      // A handler that returns after the stop signal may have skipped part of its work, so its result does not count.
      if (!tenure.valid() && tenure.reason === TIMED_OUT) {
        this.#reports.push(this.#failed(tenure, tenure.error));
      } else if (tenure.reason !== undefined) {
        this.keeper.warn(tenure.error.message);
        if (!tenure.code) await this.keeper.release(tenure, this.crew.overdue);
      } else if ("result" in outcome) {
        this.#reports.push(this.#done(tenure, outcome.result));
      } else if (outcome.error instanceof Release) {
        tenure.takeCover()?.end();
        const request = new Request("queue.release", { ...tenure.identity(), delay: outcome.error.delay }, { lane: "ending" });
        await this.keeper.nodes.send(request, { signal: this.crew.overdue });
      } else {
        this.#reports.push(this.#failed(tenure, outcome.error));
      }
    } catch (error) {
      this.#warnUnreported(tenure, error);
    }
    tenure.lose("the attempt has ended");
    this.#vacate(tenure);
  }

  #done(tenure: Tenure, result: unknown): Report {
    try {
      const json = stringify(result);
      const size = Buffer.byteLength(json);
      if (size > RESULT_BYTES) throw new RangeError(`it has ${size} bytes, and the limit is ${RESULT_BYTES}`);
      const item = { id: tenure.data.id, token: tenure.data.token, result: parseExactly(json) ?? undefined };
      return { tenure, field: "done", item, size, cover: tenure.takeCover() };
    } catch (error) {
      return this.#unstorable(tenure, error);
    }
  }

  #unstorable(tenure: Tenure, cause: unknown): Report {
    return this.#failed(tenure, new Permanent(`the handler's result cannot be stored: ${messageOf(cause)}`));
  }

  #failed(tenure: Tenure, error: unknown): Report {
    const item: Fields = { id: tenure.data.id, token: tenure.data.token, error: describe(error) };
    if (error instanceof Permanent) item.permanent = true;
    if (!(error instanceof Retry)) this.keeper.warn(`${tenure.label} failed`, error);
    else if (error.after !== undefined) item.retry_after = milliseconds(error.after, "after");
    return { tenure, field: "failed", item, size: 2 * ERROR_BYTES, cover: tenure.takeCover() };
  }

  #warnUnreported(tenure: Tenure, cause: unknown): void {
    this.keeper.warn(`could not report ${tenure.label}, which runs again when its lease has expired: ${messageOf(cause)}`);
  }
}
