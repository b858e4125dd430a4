// Enqueues tasks singly, in batches and on a schedule, and waits for their results.

import { setImmediate } from "node:timers/promises";
import type * as api from "./api.js";
import { halves } from "./batch.js";
import { CoorddError, isTooLarge, Refused, TaskFailed } from "./errors.js";
import { Gate } from "./gate.js";
import { parseExactly, stringify } from "./json.js";
import type { Keeper } from "./keeper.js";
import { aroundEnqueue } from "./middleware.js";
import type { NamedTask } from "./named.js";
import { POOL_SIZE } from "./nodes.js";
import { Pin } from "./pin.js";
import { ENQUEUE_BATCH, Request, snakeCase, type Fields } from "./request.js";
import { Sequences } from "./sequence.js";
import { either } from "./signals.js";
import { TaskKeys, wasReplaced } from "./task_keys.js";
import { now, waitOf } from "./time.js";
import type { Task, TaskEnqueued } from "./types.js";

const BATCH_TASKS = 1000;
const BATCH_BYTES = 1_000_000;
const BATCH_DEPENDENCIES = 10_000;
const ORDERED_CALLS = 64; // Ordered enqueues take one round trip each, so further ones of a group bypass them and are batched.
const RESULT_WAIT = 30_000;
const FAILED_STATES = ["dead", "cancelled", "expired"];

export type Target = string | NamedTask;
type Call = <T>(operation: string, args: object, options: api.WriteOptions) => Promise<T>;

interface Pending {
  fields: Fields;
  size: number;
  dependencies: number;
  resolve(id: string): void;
  reject(error: unknown): void;
}

function queueOf(target: Target): string {
  if (typeof target === "string") return target;
  if (typeof target?.payload !== "function") throw new TypeError("expected the name of a queue, or a task from defineTask");
  return target.queue;
}

/** Later options override earlier ones, and their headers are merged. */
function outgoing(target: Target, value: unknown, ...layers: (api.TaskOptions | undefined)[]): api.OutgoingTask {
  const named = typeof target === "string" ? undefined : target;
  const queue = queueOf(target);
  const headers = {};
  const options: Fields = {};
  for (const layer of [named?.defaults, ...layers]) {
    for (const [name, option] of Object.entries(layer ?? {})) {
      if (name === "headers") Object.assign(headers, option);
      else if (option !== undefined) options[name] = option;
    }
  }
  return { queue, name: named?.name, payload: named ? named.payload(value as never) : value, headers, options };
}

function fieldsOf({ name, payload, headers, options }: api.OutgoingTask): Fields {
  const named = name && options.debounce ? true : undefined; // The node then compares the names.
  return Object.assign(snakeCase(options), { payload, named, headers: Object.keys(headers).length ? headers : undefined });
}

/** Collects tasks as they leave the middleware, and sends them in order. After a failure, it sends nothing more. */
class Batches {
  failure: { error: unknown } | undefined;
  readonly #batches: Pending[][] = [];
  #size = 0;
  #dependencies = 0;
  #sending = false;
  #sent = 0;

  /** `part` distinguishes the idempotency keys of the requests, and is the same when the caller repeats the call. */
  constructor(private readonly send: (tasks: Fields[], part: string) => Promise<TaskEnqueued[]>) {}

  add(task: api.OutgoingTask): Promise<string> {
    const json = stringify(task.payload); // The copy protects the payload from changes while it waits.
    const fields = Object.assign(fieldsOf(task), { payload: parseExactly(json) });
    const size = Buffer.byteLength(json + stringify([task.headers, task.options]));
    const after = task.options.after ?? [];
    if (after.some((id) => String(id).startsWith("#"))) {
      throw new TypeError("enqueueMany may split its tasks into batches, so after must list task IDs instead of positions");
    }
    return new Promise((resolve, reject) => {
      this.#append({ fields, size, dependencies: after.length, resolve, reject });
      if (!this.#sending) void this.#flush();
    });
  }

  #append(task: Pending): void {
    const last = this.#batches.at(-1);
    this.#size += task.size;
    this.#dependencies += task.dependencies;
    if (last && last.length < BATCH_TASKS && this.#size <= BATCH_BYTES && this.#dependencies <= BATCH_DEPENDENCIES) {
      last.push(task);
    } else {
      this.#batches.push([task]);
      this.#size = task.size;
      this.#dependencies = task.dependencies;
    }
  }

  async #flush(): Promise<void> {
    this.#sending = true;
    await setImmediate();
    for (let batch: Pending[] | undefined; (batch = this.#batches.shift()); ) {
      try {
        if (this.failure) throw this.failure.error;
        await this.#deliver(batch, String(this.#sent++));
      } catch (error) {
        this.failure ??= { error };
        for (const task of batch) task.reject(error);
      }
    }
    this.#sending = false;
  }

  async #deliver(batch: Pending[], part: string): Promise<void> {
    try {
      const created = await this.send(batch.map(({ fields }) => fields), part);
      for (const [index, { id }] of created.entries()) batch[index]?.resolve(id);
    } catch (error) {
      if (batch.length === 1 || !isTooLarge(error)) throw error;
      const [first, second] = halves(batch);
      await this.#deliver(first, `${part}-a`);
      await this.#deliver(second, `${part}-b`);
    }
  }
}

export class Producer {
  readonly #longPolls = new Gate(POOL_SIZE);
  readonly #groups = new Sequences("group", ORDERED_CALLS);
  readonly #debounced = new Sequences("key", Infinity);

  constructor(private readonly keeper: Keeper, private readonly call: Call) {}

  async submit(target: Target, value: unknown, options: api.EnqueueOptions): Promise<api.Enqueued> {
    const { signal, fence, idempotencyKey, ...settings } = options;
    const task = outgoing(target, value, settings);
    const outcome = { id: "", deduplicated: false, replaced: false };
    outcome.id = await aroundEnqueue(this.keeper.nodes.config.middleware, task, async () => {
      const args = Object.assign(fieldsOf(task), { queue: task.queue });
      const send = () => this.#guard(target, [args], signal, async () =>
        [await this.call<TaskEnqueued>("queue.enqueue", args, { signal, fence, idempotencyKey })]);
      // The caller may change the payload while it waits.
      if (args.group || args.duplicate || args.debounce) args.payload &&= parseExactly(stringify(args.payload));
      const [sequences, name] = args.debounce ? [this.#debounced, args.key] : [this.#groups, args.group];
      const responses = await (name ? sequences.run(`${task.queue}\n${name}`, signal, send) : send());
      const [response] = responses as [TaskEnqueued];
      outcome.deduplicated = response.deduplicated;
      outcome.replaced = wasReplaced(args, response);
      return response.id;
    });
    return outcome;
  }

  #guard(
    target: Target, tasks: Fields[], signal: AbortSignal | undefined, send: () => Promise<TaskEnqueued[]>,
  ): Promise<TaskEnqueued[]> {
    if (typeof target === "string" || !tasks.some(({ key }) => key)) return send();
    const call = <T>(operation: string, args: object) => this.call<T>(operation, args, { signal });
    return new TaskKeys(target.queue, this.keeper.nodes.warnings, call).guard(tasks, send);
  }

  async enqueueMany<T>(target: Target, values: Iterable<T>, options: api.EnqueueManyOptions<T>): Promise<string[]> {
    const { signal, fence, idempotencyKey: key, each, ...shared } = options;
    const queue = queueOf(target);
    const batches = new Batches((tasks, part) => this.#guard(target, tasks, signal, async () => {
      const write = { signal, fence, idempotencyKey: key && `${key}-${part}` };
      return (await this.call<{ tasks: TaskEnqueued[] }>(ENQUEUE_BATCH, { queue, tasks }, write)).tasks;
    }));
    const ids: Promise<string>[] = [];
    for (const value of values) {
      // The next task starts when this one has passed the middleware, which keeps the tasks in order.
      await new Promise((passed) => {
        const submit = async () => {
          const task = outgoing(target, value, shared, each?.(value, ids.length));
          return aroundEnqueue(this.keeper.nodes.config.middleware, task, () => (passed(null), batches.add(task)));
        };
        const id = submit();
        ids.push(id);
        id.then(passed, (error) => passed((batches.failure ??= { error })));
      });
      // Encoding a long list in one go would block the event loop, and with it the renewals.
      if (ids.length % BATCH_TASKS === 0) await Promise.allSettled(ids.slice(-BATCH_TASKS));
      if (batches.failure) break;
    }
    await Promise.allSettled(ids);
    if (batches.failure) throw batches.failure.error;
    return Promise.all(ids);
  }

  async schedule(schedule: string, target: Target, value: unknown, options: api.ScheduleOptions): Promise<void> {
    await this.#prepareSchedule(schedule, target, value, options)();
  }

  /** The calls are concurrent, so they share batches. */
  async scheduleMany(schedules: readonly api.Scheduled<Target, unknown>[]): Promise<void> {
    const calls = new Map<string, () => Promise<unknown>>();
    for (const { name, task, args, ...options } of schedules) {
      if (calls.has(name)) throw new TypeError(`the schedule ${JSON.stringify(name)} is declared twice`);
      calls.set(name, this.#prepareSchedule(name, task, args, options));
    }
    const outcomes = [...calls].map(([name, call]) => call().catch((error) => {
      if (!(error instanceof Refused)) throw error;
      throw new Refused({ ...error.problem, detail: `schedule ${JSON.stringify(name)}: ${error.problem.detail}` });
    }));
    for (const outcome of await Promise.allSettled(outcomes)) if (outcome.status === "rejected") throw outcome.reason;
  }

  /** No middleware runs, because its headers would be repeated in every run. */
  #prepareSchedule(schedule: string, target: Target, value: unknown, options: api.ScheduleOptions): () => Promise<unknown> {
    const { signal, fence, idempotencyKey, ...settings } = options;
    const task = outgoing(target, value, settings);
    const fields = fieldsOf(task);
    for (const name of ["max_losses", "dedup"]) {
      if (name in fields) throw new TypeError(`a schedule cannot set ${name}; set it on the queue instead of on the task`);
    }
    if ("debounce" in fields) throw new TypeError("a schedule cannot set debounce; pass it to enqueue instead of defineTask");
    return () => this.call("schedule.put", { ...fields, schedule, queue: task.queue }, { signal, fence, idempotencyKey });
  }

  async status(target: Target, id: string, options: api.ReadOptions): Promise<Task> {
    return this.call("queue.get_task", { queue: queueOf(target), id }, options);
  }

  async cancel(target: Target, id: string, options: api.CancelOptions): Promise<boolean> {
    const { signal, fence, idempotencyKey, timeout, ...settings } = options;
    const args = { ...snakeCase(settings), queue: queueOf(target), id };
    return this.call("queue.cancel", args, { signal, fence, idempotencyKey, timeout }).then(() => true, (error) => {
      if (error instanceof Refused && error.code === "task_over") return false;
      throw error;
    });
  }

  async result(target: Target, id: string, options: api.ResultOptions): Promise<unknown> {
    const queue = queueOf(target);
    const end = now() + waitOf(options.wait);
    const [signal, detach] = either(this.keeper.closing, options.signal);
    try {
      const pin = new Pin();
      let until = 0; // The first read does not wait, so that it learns the cluster.
      do {
        const task = await this.#read(queue, id, until, signal, pin);
        until = end;
        if (task?.result_truncated) {
          const problem = "its result is truncated; queue.get_task returns the stored part";
          throw new CoorddError(`task ${queue}/${id} is done, but ${problem}`);
        }
        if (task?.state === "done") return typeof target === "string" ? task.result : target.parseResult(task.result);
        if (task && FAILED_STATES.includes(task.state ?? "")) throw new TaskFailed(task);
      } while (now() < end);
    } catch (error) {
      if (!(error instanceof Refused && error.code === "task_not_found")) throw error;
      const detail = `task ${queue}/${id} does not exist; a queue keeps finished tasks only within its retain_done and retain_max`;
      throw new Refused({ ...error.problem, detail });
    } finally {
      detach();
    }
    throw new DOMException(`task ${queue}/${id} has not finished within the wait`, "TimeoutError");
  }

  /** Only a few callers get a connection for a long poll. The others read periodically, and less often the more there are. */
  async #read(queue: string, id: string, end: number, signal: AbortSignal, pin: Pin): Promise<Task | null> {
    const pollAt = Math.min(end, now() + 5 * this.#longPolls.demand);
    const entered = end > 0 && (await this.#longPolls.enter(() => pollAt, signal));
    try {
      const left = Math.min(end - now(), RESULT_WAIT);
      const wait = entered && left > 0 ? left : undefined;
      const request = new Request("queue.get_task", { queue, id, wait }, { pin });
      return (await this.keeper.nodes.send<Task | null>(request, { signal })).value;
    } finally {
      if (entered) this.#longPolls.leave();
    }
  }
}
