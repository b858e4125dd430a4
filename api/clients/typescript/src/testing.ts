// Provides a real node for an application's tests. It works with every test runner.

import type { ClientOptions, Middleware, Task } from "./api.js";
import { Coordd } from "./client.js";
import { Config } from "./config.js";
import { Permanent, Refused, Release, Retry } from "./errors.js";
import { queuesOf, type NamedTask } from "./named.js";
import { Nodes } from "./nodes.js";
import { redirectTo } from "./redirect.js";
import { end as endGrant, endNamed, Holders, type GrantKind } from "./testing_grants.js";
import { startProgram, type Program } from "./testing_program.js";
import { exchange, Sandbox } from "./testing_sandbox.js";
import { milliseconds, sleep } from "./time.js";
import type { Duration } from "./types.js";

const DRAIN_INTERVAL = 10;
const ENDLESS = "36500d";
const NO_CREDENTIALS = { token: "", ca: "", cert: "", key: "" };

type Worker = (signal: AbortSignal) => Promise<void>;
type Handler = (task: Task<never>) => unknown;

export type { GrantKind };

export interface TestNodeOptions extends Pick<ClientOptions, "middleware" | "onWarning" | "timeout"> {
  /**
   * The coordd program. The default is the sandbox at COORDD_SANDBOX_URL, or else the program in COORD_BINARY, or else that of
   * the package coordd-server, or else `coordd` on the PATH.
   */
  binary?: string | undefined;
  /** The time at which the node's clock starts. A string is in RFC 3339 format (default: the real time). */
  time?: Date | string | undefined;
}

export interface DrainOptions {
  /** Throws the first error of a task that has not succeeded since, except Retry, Release and Permanent (default: true). */
  raiseErrors?: boolean | undefined;
}

export interface Outage extends AsyncDisposable {
  /** Returns when the node serves again. A second call does nothing. */
  end(): Promise<void>;
}

export interface TestNode extends AsyncDisposable {
  readonly url: string;
  readonly client: Coordd;
  /**
   * Moves the node's clock, and returns its new time when everything that was due has happened. Holders keep their grants,
   * unless the node is in an outage that lasts too long for their TTL.
   */
  advance(duration: Duration): Promise<Date>;
  /** Makes the node unavailable until the outage is ended. Its data stays. */
  outage(): Promise<Outage>;
  /** Ends a grant at the node. When this returns, its holders in this process have received their stop signal. */
  lose(grant: { check(): void }): Promise<void>;
  /** The name of a task is QUEUE/ID, that of a member is GROUP/ID, and that of a session is its owner. */
  lose(kind: GrantKind, name: string): Promise<void>;
  /** Breaks a lock. When this returns, its holders in this process have received their stop signal. */
  loseLock(name: string): Promise<void>;
  /** Runs tasks one at a time until none is ready or claimed, and skips rate limits. Use `advance` to skip a delay or a backoff. */
  drain(tasks: readonly NamedTask[], options?: DrainOptions): Promise<void>;
  drain<Payload>(queue: string, handler: (task: Task<Payload>) => unknown, options?: DrainOptions): Promise<void>;
  /** Closes the client, and ends the node or releases the shared sandbox. */
  stop(): Promise<void>;
}

/** Returns a string that changes whenever the queue does, or nothing while the queue has work. */
async function restingState(client: Coordd, queue: string): Promise<string | undefined> {
  try {
    const found = await client.call("queue.get", { queue });
    return !found || found.claimed || (found.ready && !found.paused) ? undefined : `revision ${found.revision}`;
  } catch (error) {
    if (error instanceof Refused && error.code === "queue_not_found") return "missing";
    throw error;
  }
}

/** The first error of each task of the queues that one call of `drain` runs. */
interface Failures {
  queues: string[];
  errors: Map<string, unknown>;
}

function recordFailures(drains: Set<Failures>): Middleware {
  return {
    async handle({ queue, name }, next) {
      const errors = [...drains].find(({ queues }) => queues.includes(queue))?.errors;
      try {
        const result = await next();
        errors?.delete(name);
        return result;
      } catch (error) {
        if (![Retry, Release, Permanent].some((kind) => error instanceof kind) && !errors?.has(name)) errors?.set(name, error);
        throw error;
      }
    },
  };
}

/** Returns whether the clock has moved. */
async function runUntilEmpty({ sandbox }: Server, client: Coordd, queues: string[], work: Worker): Promise<boolean> {
  let advanced = false;
  const stop = new AbortController();
  const watch = async () => {
    for (let previous; !stop.signal.aborted; await sleep(DRAIN_INTERVAL)) {
      const state = await sandbox.drain(queues);
      if (state?.advanced) advanced = true;
      if (state?.empty) return;
      if (state) continue;
      // Two equal rounds prove that no handler has enqueued a task into a queue that had already been read.
      const states = await Promise.all(queues.map((queue) => restingState(client, queue)));
      if (states.every(Boolean) && states.join() === previous) return;
      previous = states.join();
    }
  };
  await Promise.all([work(stop.signal), watch()].map((each) => each.finally(() => stop.abort())));
  return advanced;
}

interface Server extends Pick<Program, "url" | "end"> {
  /** The connections of the sandbox's operations and of redirected clients. */
  nodes: Nodes;
  sandbox: Sandbox;
}

async function obtainServer({ binary, onWarning }: TestNodeOptions): Promise<Server> {
  const connect = (url: string) => new Nodes(new Config(url, { ...NO_CREDENTIALS, onWarning }));
  const shared = !binary && process.env.COORDD_SANDBOX_URL;
  if (shared) {
    const nodes = connect(shared);
    const sandbox = new Sandbox(shared, nodes);
    return { url: shared, nodes, sandbox, end: await sandbox.reserve() };
  }
  const { url, end } = await startProgram(binary);
  const nodes = connect(url);
  return { url, nodes, sandbox: new Sandbox(url, nodes), end };
}

/** The methods that control time and failures. */
function controls(sandbox: Sandbox, client: Coordd, holders: Holders) {
  /** The current outage, and how far the clock has been advanced during it. */
  let outage: { length: number } | undefined;
  const endOutage = async (which = outage) => {
    if (!outage || which !== outage) return;
    outage = undefined;
    await sandbox.call("outage", { for: "0" });
  };
  const requireService = () => {
    if (outage) throw new Error("lose cannot reach the node during an outage; advance the clock by the grant's TTL instead");
  };
  const methods: Pick<TestNode, "advance" | "outage" | "lose" | "loseLock"> = {
    async advance(duration) {
      const length = milliseconds(duration, "the duration");
      const time = await sandbox.call("advance", { by: `${length}ms` });
      if (outage) holders.signalOutlasted((outage.length += length));
      else await holders.signalEnded();
      return time;
    },
    async outage() {
      if (outage) throw new Error("an outage is already in progress");
      await sandbox.call("outage", { for: ENDLESS });
      const started = (outage = { length: 0 });
      const end = () => endOutage(started);
      return { end, [Symbol.asyncDispose]: end };
    },
    async lose(grant: unknown, name?: string) {
      requireService();
      await (typeof grant === "string" && name ? endNamed(client, grant as GrantKind, name) : endGrant(grant));
      await holders.signalEnded();
    },
    async loseLock(name) {
      requireService();
      await client.call("lock.break", { name });
      await holders.signalEnded();
    },
  };
  return { methods, endOutage };
}

/**
 * Provides an empty node. The node and its client ignore the COORDD_* variables of real clusters. Until the node is stopped,
 * it also serves all clients of this process that were created without endpoints.
 */
export async function startNode({ binary, time, ...options }: TestNodeOptions = {}): Promise<TestNode> {
  const server = await obtainServer({ binary, ...options });
  try {
    if (time !== undefined) await server.sandbox.call("reset", { time: typeof time === "string" ? time : time.toISOString() });
    return await attach(server, options);
  } catch (error) {
    await server.end();
    throw error;
  }
}

async function attach(server: Server, options: TestNodeOptions): Promise<TestNode> {
  const { url, nodes } = server;
  const drains = new Set<Failures>();
  const middleware = [recordFailures(drains), ...(options.middleware ?? [])];
  const client = new Coordd(url, { ...options, middleware, ...NO_CREDENTIALS });
  await client.delete("coordd-test/absent", { timeout: "60s" }); // After a write, the node knows its cluster.
  const holders = new Holders((await exchange(nodes, "GET", "/livez")).cluster);
  const { methods, endOutage } = controls(server.sandbox, client, holders);
  const endRedirect = redirectTo(nodes);
  const close = async () => {
    holders.signalRedirected();
    endRedirect();
    await client.close();
    nodes.close();
    await server.end();
  };
  let stopped: Promise<void> | undefined;
  const stop = () => (stopped ??= endOutage().finally(close));
  const drain = async (queues: string[], work: Worker, { raiseErrors = true }: DrainOptions = {}) => {
    const failures: Failures = { queues, errors: new Map() };
    drains.add(failures);
    if (await runUntilEmpty(server, client, queues, work).finally(() => drains.delete(failures))) await holders.signalEnded();
    if (raiseErrors && failures.errors.size) throw failures.errors.values().next().value;
  };
  return {
    url, client, stop, ...methods,
    [Symbol.asyncDispose]: stop,
    drain(target: string | readonly NamedTask[], second?: Handler | DrainOptions, third?: DrainOptions) {
      return typeof target === "string"
        ? drain([target], (signal) => client.work(target, { signal }, second as Handler), third)
        : drain(queuesOf(target), (signal) => client.serve(target, { signal }), second as DrainOptions);
    },
  };
}
