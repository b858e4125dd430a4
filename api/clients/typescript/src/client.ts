// The public class.

import { hostname } from "node:os";
import { acquire, LockRequests, type Goal } from "./acquire.js";
import type * as api from "./api.js";
import { Config } from "./config.js";
import { discover } from "./discovery.js";
import { Held, Lost, Permanent, Refused, requireCallback, requireComplete, requireStarted, Unavailable, Unknown } from "./errors.js";
import { GrantHandle, hold, LockHandle, TermHandle } from "./grants.js";
import { Keeper } from "./keeper.js";
import { join } from "./member.js";
import { dispatcher, queuesOf, type NamedTask } from "./named.js";
import { Nodes } from "./nodes.js";
import { once } from "./once.js";
import { isOtherCluster, Pin } from "./pin.js";
import { Producer } from "./producer.js";
import { fromBytesField, Request, snakeCase } from "./request.js";
import { SessionHandle } from "./session.js";
import { causedBy, either } from "./signals.js";
import { Standby } from "./standby.js";
import { milliseconds, sleep, waitOf } from "./time.js";
import type { Arguments, KvEntries, KvEntry, Results, Txn, TxnArgs } from "./types.js";
import { watch } from "./watch.js";
import { work as runWorker } from "./worker.js";

type Names = string | readonly string[];
type StoredKey = KvEntry | KvEntries["keys"][number];
type Work<Handle, T> = (handle: Handle) => T | PromiseLike<T>;
type ArgsOf<T> = T extends NamedTask<infer Args> ? Args : unknown;
type ResultOf<T> = T extends NamedTask<never, infer Result> ? Result : unknown;
/** The arguments may be left out if none of them is required. */
type CallParameters<Args> = Record<never, never> extends Args
  ? [args?: Args, options?: api.WriteOptions]
  : [args: Args, options?: api.WriteOptions];

const DEFAULT_TTL = 15_000;
const PAGE_SIZE = 1000;

function entryOf({ key, value, revision, create_revision: createRevision, version, lease }: StoredKey): api.Entry {
  const rawKey = fromBytesField(key);
  const bytes = fromBytesField(value ?? "");
  return { key: rawKey.toString(), rawKey, value: bytes, text: bytes.toString(), revision, createRevision, version, lease };
}

function ifKeyIsMissing<T>(result: T): (error: unknown) => T {
  return (error) => {
    if (error instanceof Refused && error.code === "key_not_found") return result;
    throw error;
  };
}

/** A client for a coordd cluster. Create one and share it. */
export class Coordd implements AsyncDisposable {
  readonly #keeper: Keeper;
  readonly #locks: LockRequests;
  readonly #producer: Producer;
  readonly #processName = `${hostname()}:${process.pid}`;

  /** Endpoints and options that are left out come from the COORDD_* variables. */
  constructor(options?: api.ClientOptions);
  constructor(urls: string | readonly string[] | undefined, options?: api.ClientOptions);
  constructor(first?: Names | api.ClientOptions, options: api.ClientOptions = {}) {
    const onlyOptions = typeof first === "object" && !Array.isArray(first);
    const config = onlyOptions
      ? new Config(undefined, first as api.ClientOptions)
      : new Config(first as Names | undefined, options);
    const nodes = new Nodes(config);
    this.#keeper = new Keeper(nodes, config.standby ? new Standby(nodes) : undefined);
    this.#locks = new LockRequests(this.#keeper);
    this.#producer = new Producer(this.#keeper, (operation, args, write) => this.#call(operation, args, write));
  }

  /** Signals all grants, ends all waits, workers and watches, waits briefly for pending releases, and closes the connections. */
  close(): Promise<void> {
    return this.#keeper.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Holds a lock, or all locks of a list, while `work` runs, and returns its result. Throws `Held` if `wait` ends first. */
  async withLock<T>(name: Names, options: api.LockOptions, work: Work<api.Lock, T>): Promise<T> {
    requireCallback(options, work);
    return hold(this.#keeper, await this.#lock(name, options), options.signal, work);
  }

  /** Acquires a lock that the caller must release, for example with `await using`. Throws `Held` if `wait` ends first. */
  lock(name: Names, options: api.LockOptions = {}): Promise<api.Lock> {
    return this.#lock(name, options);
  }

  /** Like `lock`, but returns null if another client holds the lock. By default, it does not wait. */
  async tryLock(name: Names, options: api.LockOptions = {}): Promise<api.Lock | null> {
    try {
      return await this.#lock(name, { ...options, wait: options.wait ?? 0 });
    } catch (error) {
      if (error instanceof Held) return null;
      throw error;
    }
  }

  /** Keeps one lease for several locks and keys while `work` runs, and returns its result. */
  async withSession<T>(options: api.SessionOptions, work: Work<api.Session, T>): Promise<T> {
    requireCallback(options, work);
    return hold(this.#keeper, await this.#session(options), options.signal, work);
  }

  /** Starts a session that the caller must release, for example with `await using`. */
  session(options: api.SessionOptions = {}): Promise<api.Session> {
    return this.#session(options);
  }

  /** Waits for one leadership term that the caller must release, for example with `await using`. */
  campaign(name: string, options: api.CampaignOptions = {}): Promise<api.Term> {
    return this.#campaign(name, options);
  }

  /** Calls `work` in each leadership term, until `signal` is aborted or `work` returns without having been asked to. */
  async lead(name: string, options: api.LeadOptions, work: Work<api.Term, unknown>): Promise<void> {
    requireCallback(options, work);
    this.#keeper.closing.throwIfAborted();
    const [stop, detach] = either(this.#keeper.closing, options.signal);
    let { onConflict } = options;
    try {
      while (!stop.aborted) {
        try {
          const term = await this.#campaign(name, { ...options, onConflict, wait: undefined });
          onConflict = undefined; // Only the first term takes over from an earlier process.
          if (await this.#serveTerm(term, options.signal, work)) return;
        } catch (error) {
          if (stop.aborted && causedBy(error, stop.reason)) return;
          if (error instanceof WorkFailed) throw error.cause;
          if (!(error instanceof Unavailable || error instanceof Unknown)) throw error;
          this.#keeper.warn(`campaigning for ${JSON.stringify(name)} again: ${error.message}`);
          await sleep(1000, stop);
        }
      }
    } finally {
      detach();
    }
  }

  /** Runs `work` unless a client has already completed it in this period. Returns whether it ran here. */
  async once(name: string, options: api.OnceOptions, work: Work<api.Run, unknown>): Promise<boolean> {
    requireCallback(options, work);
    return once(this.#keeper, this.#goal("once", name, { name }, options, "owner"), options.signal, work);
  }

  /** Adds a task and returns its ID. */
  enqueue<T extends NamedTask>(task: T, args: ArgsOf<T>, options?: api.EnqueueOptions): Promise<string>;
  enqueue(queue: string, payload?: unknown, options?: api.EnqueueOptions): Promise<string>;
  async enqueue(target: string | NamedTask, value?: unknown, options: api.EnqueueOptions = {}): Promise<string> {
    return (await this.#producer.submit(target, value, options)).id;
  }

  /** Like `enqueue`, but it also reports whether the task was deduplicated. */
  submit<T extends string | NamedTask>(target: T, args: ArgsOf<T>, options: api.EnqueueOptions = {}): Promise<api.Enqueued> {
    return this.#producer.submit(target, args, options);
  }

  /** Adds a task for each item, in order and in batches, and returns their IDs. After an error, earlier batches stay enqueued. */
  enqueueMany<T extends string | NamedTask, Item extends ArgsOf<T>>(
    target: T, items: Iterable<Item>, options: api.EnqueueManyOptions<Item> = {},
  ): Promise<string[]> {
    return this.#producer.enqueueMany(target, items, options);
  }

  /** Waits until the task has finished, and returns its result. Throws `TaskFailed`, or a `TimeoutError` if `wait` ends first. */
  result<T extends string | NamedTask>(target: T, id: string, options: api.ResultOptions = {}): Promise<ResultOf<T>> {
    return this.#producer.result(target, id, options) as Promise<ResultOf<T>>;
  }

  /** Reads the task, which includes its `state` and `progress`. */
  status(target: string | NamedTask, id: string, options: api.ReadOptions = {}): Promise<Results["queue.get_task"]> {
    return this.#producer.status(target, id, options);
  }

  /** Cancels the task, or asks its worker to stop within `grace`. Returns false if the task has already finished. */
  cancel(target: string | NamedTask, id: string, options: api.CancelOptions = {}): Promise<boolean> {
    return this.#producer.cancel(target, id, options);
  }

  /** Creates or replaces a schedule that enqueues the task. Every process may call this when it starts. */
  schedule<T extends string | NamedTask>(name: string, target: T, args: ArgsOf<T>, options: api.ScheduleOptions): Promise<void> {
    return this.#producer.schedule(name, target, args, options);
  }

  /** Like `schedule` for each element, in few requests. If one fails, this throws after it has stored the others. */
  scheduleMany<T extends readonly (string | NamedTask)[]>(
    schedules: readonly [...{ [Index in keyof T]: api.Scheduled<T[Index], ArgsOf<T[Index]>> }],
  ): Promise<void> {
    return this.#producer.scheduleMany(schedules);
  }

  /** Runs the named tasks from all of their queues until `signal` is aborted. */
  async serve(tasks: readonly NamedTask[], options: api.ServeOptions = {}): Promise<void> {
    const handler = dispatcher(tasks, this);
    await runWorker(this.#keeper, queuesOf(tasks), options, handler);
  }

  /** Runs `handler` for each task until `signal` is aborted. Its result completes the task, and an error fails it. */
  async work<Payload = unknown>(
    queue: string, options: api.WorkOptions, handler: Work<api.Task<Payload>, unknown>,
  ): Promise<void> {
    requireCallback(options, handler);
    await runWorker<Payload>(this.#keeper, [queue], options, (task) => requireStarted(handler(task), Permanent));
  }

  /** Is a member of the group while `work` runs, and returns its result. */
  async withMember<T>(group: string, id: string, options: api.MemberOptions, work: Work<api.Member, T>): Promise<T> {
    requireCallback(options, work);
    return hold(this.#keeper, await join(this.#keeper, group, id, options), options.signal, work);
  }

  /** Joins a group that the caller must leave, for example with `await using`. */
  join(group: string, id: string, options: api.MemberOptions = {}): Promise<api.Member> {
    return join(this.#keeper, group, id, options);
  }

  /** Returns a watched list of the members that should receive traffic. Create it once, and share it. */
  discover(group: string, options: api.DiscoverOptions = {}): Promise<api.Discovery> {
    return discover(this.#keeper, group, options);
  }

  /** Yields one revision at a time, without gaps or repeats. */
  watch(options: api.WatchOptions): api.Watch {
    return watch(this.#keeper, options);
  }

  /** Returns null if the key does not exist. */
  get(key: api.Bytes, options: api.ReadOptions = {}): Promise<api.Entry | null> {
    return this.#call<KvEntry>("kv.get", { key }, options).then(entryOf, ifKeyIsMissing(null));
  }

  /** Returns all keys with the prefix, in order, as of one revision. */
  async entries(prefix: api.Bytes = "", { reverse, ...options }: api.EntriesOptions = {}): Promise<api.Entry[]> {
    const args = { prefix: prefix.length ? prefix : undefined, reverse: reverse || undefined, limit: PAGE_SIZE };
    const found: api.Entry[] = [];
    const pin = new Pin();
    for (let at: number | undefined, cursor: Uint8Array | undefined; ; ) {
      const page: KvEntries = await this.#call("kv.list", { ...args, at, cursor }, options, pin);
      found.push(...page.keys.map(entryOf));
      if (!page.more) return found;
      at ??= page.revision;
      cursor = fromBytesField(page.cursor ?? "");
    }
  }

  /** Sets a key and returns its new revision. */
  put(key: api.Bytes, value: api.Bytes, options: api.PutOptions = {}): Promise<number> {
    return this.#put(key, value, options);
  }

  /** Returns whether the key existed. */
  delete(key: api.Bytes, options: api.DeleteOptions = {}): Promise<boolean> {
    return this.#write<Results["kv.delete"]>("kv.delete", { key }, options).then(({ deleted }) => deleted, ifKeyIsMissing(false));
  }

  /** Atomically runs `then` if all conditions of `if` hold, and `else` otherwise. */
  txn(transaction: TxnArgs, options: api.WriteOptions = {}): Promise<Txn> {
    return this.#call("txn", transaction, options);
  }

  /** Calls any operation by its name, with the usual retries. It does not renew what it acquires. */
  call<Name extends keyof Results>(operation: Name, ...rest: CallParameters<Arguments[Name]>): Promise<Results[Name]>;
  call(operation: string, args: object = {}, options: api.WriteOptions = {}): Promise<unknown> {
    return this.#call(operation, { ...args }, options);
  }

  async #put(key: api.Bytes, value: api.Bytes, options: api.PutOptions, pin?: Pin): Promise<number> {
    return (await this.#write<Results["kv.put"]>("kv.put", { key, value }, options, pin)).revision;
  }

  #write<T>(operation: string, args: object, options: api.WriteOptions, pin?: Pin): Promise<T> {
    const { signal, timeout, fence, idempotencyKey, ...more } = options;
    return this.#call(operation, { ...snakeCase(more), ...args }, { signal, timeout, fence, idempotencyKey }, pin);
  }

  async #call<T>(operation: string, args: object, options: api.WriteOptions, given?: Pin): Promise<T> {
    const { signal, timeout, fence, idempotencyKey: key, ...others } = options;
    // A misspelled `fence` or `idempotencyKey` must not silently remove the protection.
    for (const name of Object.keys(others)) throw new TypeError(`${JSON.stringify(name)} is not an option of ${operation}`);
    const tenure = fence instanceof GrantHandle ? fence.tenure : undefined;
    if (fence !== undefined && typeof fence !== "string" && !tenure) {
      throw new TypeError("fence must be a grant or a fence string; for a member, pass member.current");
    }
    tenure?.check();
    this.#keeper.closing.throwIfAborted();
    const pin = given && tenure ? Pin.joint([tenure, { pin: given }]) : (given ?? tenure?.pin);
    const request = new Request(operation, args, { key, pin, fence: typeof fence === "string" ? fence : fence?.fence });
    const patience = timeout === undefined ? undefined : milliseconds(timeout, "timeout");
    const { closing } = this.#keeper;
    const [stop, detach] = request.wait ? either(closing, signal) : [signal];
    try {
      return requireComplete((await this.#keeper.nodes.send<T>(request, { patience, signal: stop })).value);
    } catch (error) {
      if (closing.aborted && error === closing.reason && request.mayHaveRun) {
        throw new Unknown(`${operation} may have been executed: the client was closed`, request.key);
      }
      if (!(tenure && error instanceof Refused && (error.code === "fenced" || isOtherCluster(error)))) throw error;
      tenure.lose(error.message, error.code);
      throw tenure.error;
    } finally {
      detach?.();
    }
  }

  async #lock(name: Names, options: api.LockOptions): Promise<LockHandle> {
    const goal = typeof name === "string"
      ? this.#goal("lock", name, { name }, options, "owner")
      : this.#goal("locks", name.join(", "), { names: [...name] }, options, "owner");
    return new LockHandle(this.#keeper, await this.#locks.acquire(goal, options.signal));
  }

  async #session({ signal, ttl = DEFAULT_TTL, owner = this.#processName, ...others }: api.SessionOptions): Promise<SessionHandle> {
    const goal: Goal = { kind: "session", name: owner, args: { ...snakeCase(others), ttl, owner }, wait: 0 };
    const tenure = await acquire(this.#keeper, goal, { signal });
    return new SessionHandle(this.#keeper, tenure, (...args) => this.#put(...args, tenure.pin), this.#locks);
  }

  async #campaign(name: string, options: api.CampaignOptions): Promise<TermHandle> {
    const goal = this.#goal("election", name, { name }, options, "candidate");
    if ((options.askToYield || options.preempt) && !options.priority) {
      const advice = "askToYield and preempt have no effect at priority 0; set priority above the leader's";
      this.#keeper.warn(`election ${JSON.stringify(name)}: ${advice}`);
    }
    return new TermHandle(this.#keeper, await acquire(this.#keeper, goal, { signal: options.signal }));
  }

  /** `holder` is the argument that names this process. */
  #goal(kind: Goal["kind"], name: string, target: object, options: api.LockOptions | api.CampaignOptions, holder: string): Goal {
    const args = snakeCase(options);
    Object.assign(args, target, { ttl: options.ttl ?? DEFAULT_TTL, signal: undefined });
    if (args.lease !== undefined || args.reentrant !== undefined) {
      throw new TypeError("each grant has its own lease and is not reentrant; to share a lease, use a session");
    }
    if (args[holder] === undefined && args.on_conflict === "takeover") {
      throw new TypeError(`onConflict: "takeover" needs a name in ${holder} that stays the same when the program restarts`);
    }
    args[holder] ??= this.#processName;
    return { kind, name, args, wait: waitOf(options.wait) };
  }

  /** Returns whether the work has finished, so that there is no reason to campaign again. */
  async #serveTerm(term: TermHandle, signal: AbortSignal | undefined, work: Work<api.Term, unknown>): Promise<boolean> {
    try {
      await hold(this.#keeper, term, signal, async () => {
        try {
          await requireStarted(work(term));
        } catch (cause) {
          // After a loss or a stop, an error is the usual way for the work to end.
          if (term.tenure.valid() && !(signal?.aborted && causedBy(cause, signal.reason))) throw new WorkFailed("", { cause });
        }
      });
      return !term.tenure.yield.aborted;
    } catch (error) {
      if (!(error instanceof Lost)) throw error;
      if (!signal?.aborted && !this.#keeper.closing.aborted) this.#keeper.warn(`${error.message}; campaigning again`);
      return false;
    }
  }
}

/** Wraps an error of a leader's work, so that `lead` does not mistake it for a failure of its own requests. */
class WorkFailed extends Error {}
