// The state of a grant, and the times at which it is renewed and given up. This module does no I/O.

import { Lost } from "./errors.js";
import type { Pin } from "./pin.js";
import { Request, type Fields } from "./request.js";
import { LazyAbort } from "./signals.js";
import { now, waitOf } from "./time.js";

const RENEW_AT = 1 / 3; // These are fractions of the TTL.
export const STOP_AT = 3 / 4;
const STALL_TTLS = 3; // A term or a membership then expires after one more TTL.
export const TIMED_OUT = "the task's timeout is about to end";
const DEADLINE_NEAR = "the task's deadline is about to pass";
const GRACE_ENDING = "the task was cancelled, and its grace period is about to end";
const OPERATIONS = {
  lock: { renew: "lock.renew", release: "lock.release" },
  locks: { renew: "lock.renew", release: "lock.release_many" },
  election: { renew: "election.renew", release: "election.resign" },
  task: { renew: "queue.extend", release: "queue.release" },
  member: { renew: "group.heartbeat", release: "group.leave" },
  session: { renew: "lease.renew", release: "lease.revoke" },
  once: { renew: "lease.renew", release: "once.fail" },
};

export type Kind = keyof typeof OPERATIONS;

/** The fields that the library reads from the response to a renewal. */
export interface Renewal {
  expires_in_ms: number;
  heartbeat_in_ms?: number;
  max_hold_left_ms?: number | null;
  timeout_left_ms?: number | null;
  ends_in_ms?: number | null;
  /** A request to yield, or a list of them in a batch of renewals. */
  yield?: object | null;
  cancel_requested?: boolean;
  draining?: boolean;
}

/** The fields that the library reads from the response that grants something. */
export interface Granted extends Renewal {
  token: number;
  lease: string;
  id?: string;
  locks?: { name: string }[];
  timeout_ms?: number;
  deadline?: string | null;
}

/** The standby thread's protection of one grant. */
export interface Cover {
  /** The standby does not renew the grant before this time. */
  readonly overdueAt: number;
  /** Why the standby is not working, or an empty string. */
  readonly problem: string;
  /** Passes on the times of a new renewal. */
  update(): void;
  /** The program counts as stalled if it has not attended to the grant again by this time. */
  expect(time: number): void;
  /** Shows that the program is attending to a due renewal itself. Returns when to call this again. */
  postpone(time: number): number;
  /** Applies what the standby has reported. */
  collect(): void;
  end(): void;
}

function seconds(duration: number): string {
  return `${Number((duration / 1000).toFixed(2))} s`;
}

/** One lock, list of locks, leadership term, task claim, membership, session or run of `once`. */
export class Tenure {
  readonly names: string[];
  readonly stop = new LazyAbort();
  readonly yield = new LazyAbort();
  /** Renewing the lease proves that the grant exists only if nothing else keeps that lease alive. */
  ownsLease: boolean;
  ttl = 0;
  renewedAt = 0;
  renewAt = 0;
  stopAt = 0;
  expiresAt = 0;
  /** An end that no renewal postpones. */
  limit = Infinity;
  limitReason = "";
  /** Why the grant has ended. */
  reason: string | undefined;
  /** The error code with which a node reported the end. */
  code = "";
  lastError = "";
  renewing = false;
  /** Its item in a joint renewal has failed, so it joins none until it has been renewed. */
  alone = false;
  /** The number of upgrades and downgrades in flight. They can invalidate the token before their response arrives. */
  changes = 0;
  /** When the renewal timer should fire next, and the most that it has been late since the last renewal. */
  tickAt = Infinity;
  stall = 0;
  /** Returns what a member reports with its heartbeat. */
  heartbeat: (() => Fields) | undefined;
  /** The load in the latest heartbeat. */
  load = 0;
  onLost: (() => void) | undefined;
  /** Reports whether a release has certainly ended the grant. */
  onRelease: ((released: boolean) => void) | undefined;
  /** A node may still execute an upgrade, which would acquire the lock again after its release. */
  mayReturn = false;
  /** Work that must not be repeated has started, so a release must not reopen it. */
  unrepeatable = false;
  /** The release of this membership reports a failure. */
  crashed = false;
  cover: Cover | undefined;
  #error: Lost | undefined;

  /** `args` belong to the request that acquired the grant, and `data` is its response. */
  constructor(
    readonly kind: Kind, readonly name: string, readonly args: Fields, public data: Granted, sent: number, readonly pin: Pin,
  ) {
    this.names = data.locks?.map((each) => each.name) ?? [name];
    this.ownsLease = (kind === "lock" || kind === "election") && !this.inSession;
    this.countFrom(sent, data);
  }

  get inSession(): boolean {
    return this.args.lease !== undefined;
  }

  /** How long the standby renews the grant while the event loop is blocked. */
  get maxStall(): number {
    const bounded = this.kind === "election" || this.kind === "member";
    return waitOf(this.args.max_stall ?? (bounded ? STALL_TTLS * this.ttl : Infinity));
  }

  /** How long the claim of a task can last at most. A cluster of 0.10.0 reports only the timeout. */
  get timeLimit(): number {
    return this.data.ends_in_ms || this.data.timeout_ms || Infinity;
  }

  get label(): string {
    return `${this.kind} ${JSON.stringify(this.name)}`;
  }

  get error(): Lost {
    return (this.#error ??= new Lost(this.label, this.reason ?? ""));
  }

  countFrom(sent: number, response: Renewal): void {
    const lifetime = response.expires_in_ms;
    this.ttl = Math.max(this.ttl, lifetime);
    this.renewedAt = sent;
    this.renewAt = sent + Math.min(lifetime * RENEW_AT, response.heartbeat_in_ms ?? Infinity);
    this.stopAt = sent + lifetime * STOP_AT;
    this.expiresAt = sent + lifetime;
    this.lastError = "";
    this.alone = false;
    this.stall = 0;
    if (typeof response.max_hold_left_ms === "number") {
      this.limit = sent + 0.99 * response.max_hold_left_ms - this.ttl * (1 - STOP_AT); // Clocks may differ by 1%.
      this.limitReason = "its maxHold is about to end";
    }
    if (response.ends_in_ms) this.limitClaim(sent, response.ends_in_ms, response.cancel_requested);
  }

  /** Makes the stop signal fire shortly before the node ends the claim, which is no sooner than `left` after `start`. */
  limitClaim(start: number, left: number, cancelled = false): void {
    const limit = start + 0.99 * left - Math.min(cancelled ? left : this.timeLimit, this.ttl) / 10; // Clocks may differ by 1%.
    if (cancelled && limit >= this.limit) return;
    const byDeadline = this.data.deadline && this.timeLimit !== this.data.timeout_ms;
    this.limit = limit;
    this.limitReason = cancelled ? GRACE_ENDING : byDeadline ? DEADLINE_NEAR : TIMED_OUT;
  }

  renewed(sent: number, response: Renewal): void {
    // While this response was waiting to be read, the standby may have sent a later renewal.
    if (this.valid() && sent >= this.renewedAt) {
      this.countFrom(sent, response);
      this.cover?.update();
    }
    this.#notice(sent, response);
  }

  /** The regular renewal stays due, so that it relieves the standby as soon as the event loop runs again. */
  renewedByStandby(sent: number, response: Renewal): void {
    const { renewAt } = this;
    if (sent >= this.renewedAt) this.countFrom(sent, response);
    this.renewAt = renewAt;
    this.#notice(sent, response);
  }

  failed(error: string, retryAt: number): void {
    this.lastError = error;
    this.renewAt = retryAt;
  }

  /** The standby continues to renew the grant until the caller ends the cover. */
  takeCover(): Cover | undefined {
    const { cover } = this;
    this.cover = undefined;
    return cover;
  }

  #notice(sent: number, response: Renewal): void {
    if (this.kind === "member" && sent >= this.renewedAt) this.data = { ...this.data, ...response };
    const asked = Array.isArray(response.yield) ? response.yield.length > 0 : response.yield;
    if (asked) this.askToYield("another client asks the holder to yield");
    if (response.cancel_requested) this.askToYield("a client has cancelled the task");
    if (response.draining) this.askToYield("the member is being drained");
  }

  askToYield(why: string): void {
    this.yield.abort(() => new DOMException(why, "AbortError"));
  }

  /** Reads the clock, because the timer has not fired yet if the process was paused or the event loop is blocked. */
  valid(): boolean {
    if (this.reason !== undefined) return false;
    let time = now();
    if (this.cover && time >= Math.min(this.cover.overdueAt, this.stopAt)) {
      this.cover.collect();
      time = now();
    }
    if (time >= this.limit) {
      this.lose(this.limitReason);
    } else if (time >= this.stopAt) {
      const stall = Math.max(this.stall, time - Math.min(this.tickAt, this.stopAt));
      const blocked = `the event loop was blocked or the process was paused for at least ${seconds(stall)}`;
      const exceeded = stall > this.maxStall ? `maxStall is ${seconds(this.maxStall)}` : "";
      const standby = this.cover ? this.cover.problem || exceeded : "the option standby is off";
      const causes = stall > this.ttl / 10 ? [blocked, standby, this.lastError] : [this.lastError];
      const cause = causes.filter(Boolean).join("; ") || "no node responded";
      this.lose(`not renewed for ${seconds(time - this.renewedAt)} of a ${seconds(this.ttl)} TTL: ${cause}`);
    }
    return this.reason === undefined;
  }

  check(): void {
    if (!this.valid()) throw this.error;
  }

  lose(reason: string, code = ""): void {
    if (this.reason !== undefined) return;
    this.reason = reason;
    this.code = code;
    this.takeCover()?.end();
    this.stop.abort(() => this.error);
    this.onLost?.();
  }

  fence(name = this.names[0] ?? ""): string {
    if (this.kind === "session") throw new TypeError("a session has no fence; use one of its locks");
    if (!this.names.includes(name)) throw new TypeError(`this grant does not include ${JSON.stringify(name)}`);
    const { kind, args, data: { id, token } } = this;
    const parts = kind === "task" ? [args.queue, id] : kind === "member" ? [args.group, id] : [name];
    const prefix = kind === "lock" || kind === "locks" ? "" : `${kind}/`;
    return `${prefix}${parts.map((each) => encodeURIComponent(String(each))).join("/")}:${token}`;
  }

  /** The arguments that identify the grant in a request. */
  identity(name = this.name): Fields {
    const { token, id } = this.data;
    if (this.kind === "session" || this.kind === "once") return { id: this.data.lease };
    if (this.kind === "task") return { queue: this.args.queue, id, token };
    return this.kind === "member" ? { group: this.args.group, id, token } : { name, token };
  }

  /** Each lock of a list can be broken separately, so each one has its own renewal. */
  renewal(name = this.names[0]): Request {
    const args = this.#renewalArgs(name);
    return new Request(OPERATIONS[this.kind].renew, args, { repeatable: true, lane: "renewal", pin: this.pin });
  }

  /** Returns the renewals of all names as items of a batch. */
  renewalItems(): Fields[] {
    return this.names.map((name) => ({ op: OPERATIONS[this.kind].renew, ...this.#renewalArgs(name) }));
  }

  #renewalArgs(name: string | undefined): Fields {
    const args = { ...this.heartbeat?.(), ...this.identity(name) };
    this.load = Number(args.load ?? 0);
    return args;
  }

  release(): Request {
    const { kind, name, data: { lease, token } } = this;
    const options = { repeatable: true, lane: "ending", pin: this.pin } as const;
    if (this.unrepeatable) return new Request("lease.revoke", { id: lease }, options);
    if (this.crashed) return new Request("group.leave", { ...this.identity(), failed: true }, options);
    // The delay keeps the task from starting again before the deadline ends it.
    if (this.reason === DEADLINE_NEAR) return new Request("queue.release", { ...this.identity(), delay: this.timeLimit }, options);
    const args = kind === "locks" ? { lease, token } : kind === "once" ? { name, token } : this.identity();
    return new Request(OPERATIONS[kind].release, args, options);
  }
}
