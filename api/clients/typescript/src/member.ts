// A place in a group: it reports load and health, and joins again after its membership has expired.

import { AsyncResource } from "node:async_hooks";
import { acquire, type Goal } from "./acquire.js";
import type { Member, MemberOptions, Membership } from "./api.js";
import { messageOf } from "./config.js";
import { Lost, Refused, Unavailable, Unknown } from "./errors.js";
import { GrantHandle, type Scoped } from "./grants.js";
import { hasEnded, responseLimit, type Keeper } from "./keeper.js";
import { KEY_RETENTION, type SendOptions } from "./nodes.js";
import { isOtherCluster, Pin } from "./pin.js";
import { Request, snakeCase, type Fields } from "./request.js";
import { either, LazyAbort, onAbort } from "./signals.js";
import { Tenure, type Renewal } from "./tenure.js";
import { milliseconds, now, sleep } from "./time.js";
import type { Duration } from "./types.js";

const DRAIN_LIMIT = 5000;
const LOAD_MAX = 1_000_000_000;
const HEALTH = ["pass", "warn", "fail"];
const GONE_CODES = ["member_gone", "member_unknown", "group_not_found"];
const REPLACED_CODES = ["member_fenced", "member_alive"];

export async function join(keeper: Keeper, group: string, id: string, options: MemberOptions): Promise<MemberHandle> {
  const { load, health, rejoin = true, joinLater, signal, ...others } = options;
  const goal: Goal = { kind: "member", name: `${group}/${id}`, args: { ...snakeCase(others), group, id }, wait: 0 };
  // All grants share one timer, whose AsyncLocalStorage context may be that of another caller.
  const heartbeat = AsyncResource.bind((): Fields => {
    try {
      const fields = { load: load?.(), health: health?.() };
      const amount = fields.load ?? 0;
      if (!Number.isFinite(amount) || amount < 0 || amount > LOAD_MAX) {
        throw new TypeError(`load must return a number from 0 to ${LOAD_MAX}`);
      }
      if (!HEALTH.includes(fields.health ?? "pass")) throw new TypeError(`health must return one of ${HEALTH.join(", ")}`);
      return fields;
    } catch (error) {
      keeper.warn(`the load or health function of member ${goal.name} failed`, error);
      return {};
    }
  });
  if (joinLater) {
    if (!rejoin) throw new TypeError("joinLater cannot be combined with rejoin: false");
    // The end of this placeholder makes the member join in the background.
    const data = { id, token: 0, lease: "", expires_in_ms: 0 };
    const absent = new Tenure("member", goal.name, goal.args, data, now() - 1, new Pin());
    absent.lose("it has not joined yet", "member_unknown");
    const member = new MemberHandle(keeper, absent, goal, heartbeat, rejoin);
    absent.onLost?.();
    return member;
  }
  return new MemberHandle(keeper, await begin(keeper, goal, health ? heartbeat() : {}, { signal }), goal, heartbeat, rejoin);
}

/** Starts a membership with the current health, so that an unhealthy member is not eligible even briefly. */
function begin(keeper: Keeper, goal: Goal, { health }: Fields, options: SendOptions): Promise<Tenure> {
  const initial = health === "warn" || health === "fail" ? health : undefined;
  return acquire(keeper, initial ? { ...goal, args: { ...goal.args, initial_health: initial } } : goal, options);
}

export class MemberHandle implements Member, Scoped {
  readonly stop = new LazyAbort();
  readonly #drained = new AbortController();
  readonly #leaving = new AbortController();
  readonly #keeper: Keeper;
  readonly #goal: Goal;
  readonly #heartbeat: () => Fields;
  readonly #rejoin: boolean;
  #current: GrantHandle<Membership["data"]>;
  /** Set when the place is lost permanently. */
  #lost: Lost | undefined;
  #health: unknown;
  #mayHaveStalled = false;
  #draining = false;

  constructor(keeper: Keeper, tenure: Tenure, goal: Goal, heartbeat: () => Fields, rejoin: boolean) {
    this.#keeper = keeper;
    this.#goal = goal;
    this.#heartbeat = heartbeat;
    this.#rejoin = rejoin;
    this.#current = this.#adopt(tenure);
  }

  get current(): Membership {
    return this.#current;
  }

  get token(): number {
    return this.#current.token;
  }

  get joinsLater(): boolean {
    return !this.token;
  }

  get signal(): AbortSignal {
    return this.stop.signal;
  }

  get yieldSignal(): AbortSignal {
    return this.#drained.signal;
  }

  check(): void {
    this.stop.throwIfAborted();
    this.#current.check();
  }

  async drain(wait: Duration = "2s"): Promise<void> {
    const pause = milliseconds(wait, "wait");
    this.#draining = true;
    await this.#sendDrain();
    await sleep(pause, this.#keeper.closing);
    this.#current.tenure.askToYield("the member is being drained");
  }

  async #sendDrain(): Promise<void> {
    const [{ tenure }, { nodes, closing }] = [this.#current, this.#keeper];
    if (!tenure.data.token) return;
    const request = new Request("group.drain", tenure.identity(), { repeatable: true, lane: "ending", pin: tenure.pin });
    await nodes.send(request, { patience: Math.min(DRAIN_LIMIT, nodes.config.timeout), signal: closing }).catch((error) => {
      if (!hasEnded(error)) this.#keeper.warn(`could not drain ${tenure.label}: ${messageOf(error)}`);
    });
  }

  async end(): Promise<Lost | undefined> {
    const first = !this.#leaving.signal.aborted;
    this.#leaving.abort();
    this.stop.abort(() => this.#lost ?? new Lost(this.#current.tenure.label, "it has left the group"));
    const lost = await this.#current.end();
    return first ? (this.#lost ?? (this.#rejoin ? undefined : lost)) : undefined;
  }

  async leave(): Promise<void> {
    const lost = await this.end();
    if (lost) throw lost;
  }

  crashed(): void {
    this.#current.tenure.crashed = true;
  }

  fail(): Promise<void> {
    this.crashed();
    return this.leave();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.leave();
  }

  #adopt(tenure: Tenure): GrantHandle<Membership["data"]> {
    this.#health ??= tenure.args.initial_health;
    tenure.heartbeat = () => this.#report(tenure);
    tenure.onLost = () => {
      if (this.#leaving.signal.aborted) return;
      if (this.#rejoin && tenure.code !== "member_fenced" && !this.#keeper.closing.aborted) void this.#joinAgain(tenure);
      else this.#lose(tenure.error);
    };
    onAbort(tenure.yield.signal, () => this.#drained.abort(tenure.yield.signal.reason));
    return new GrantHandle(this.#keeper, tenure);
  }

  /** The standby reports the health `fail`, which stays in effect until heartbeats report a different one. */
  #report(tenure: Tenure): Fields {
    const fields = this.#heartbeat();
    this.#health = fields.health ?? this.#health;
    this.#mayHaveStalled ||= this.#keeper.nodes.config.standby && now() >= (tenure.cover?.overdueAt ?? 0);
    return this.#mayHaveStalled ? { ...fields, health: this.#health ?? "pass" } : fields;
  }

  #lose(error: Lost): void {
    this.#lost = error;
    this.stop.abort(() => error);
  }

  async #joinAgain(previous: Tenure): Promise<void> {
    const keeper = this.#keeper;
    const [signal, detach] = either(keeper.closing, this.#leaving.signal);
    const first = !previous.data.token;
    if (!first && !this.#draining) keeper.warn(`${previous.error.message}; joining again`);
    // With a takeover, two processes that use the same ID would keep displacing each other.
    const again = { on_conflict: "reject", assume_dead: undefined, resume: true };
    const goal = first ? this.#goal : { ...this.#goal, args: { ...this.#goal.args, ...again } };
    const options = { patience: KEY_RETENTION, signal, background: true };
    while (!this.#lost && !this.#draining && !this.#leaving.signal.aborted) {
      try {
        const next = (await this.#resume(previous, signal)) ?? (await begin(keeper, goal, this.#heartbeat(), options));
        if (this.#leaving.signal.aborted) keeper.later(() => keeper.release(next));
        else this.#current = this.#adopt(next);
        if (this.#draining) await this.#sendDrain();
        break;
      } catch (error) {
        if (this.#leaving.signal.aborted) break;
        const rejected = first && !(error instanceof Unavailable || error instanceof Unknown);
        if (signal.aborted || rejected || (error instanceof Refused && REPLACED_CODES.includes(error.code))) {
          this.#lose(new Lost(previous.label, messageOf(error)));
        } else {
          keeper.warn(`${previous.label} could not join again and keeps trying: ${messageOf(error)}`);
          await sleep(1000, signal, true);
        }
      }
    }
    detach();
  }

  /** Continues the previous membership as a new grant, unless it has ended. */
  async #resume(previous: Tenure, signal: AbortSignal): Promise<Tenure | undefined> {
    if (GONE_CODES.includes(previous.code)) return undefined;
    try {
      const options = { limit: responseLimit(previous.ttl), signal, background: true };
      const { value, sent } = await this.#keeper.nodes.send<Renewal>(previous.renewal(), options);
      return new Tenure("member", previous.name, previous.args, { ...previous.data, ...value }, sent, previous.pin);
    } catch (error) {
      if (error instanceof Refused && (error.status === 404 || error.status === 410 || isOtherCluster(error))) return undefined;
      throw error;
    }
  }
}
