// Starts a real node for an application's tests. It works with every test runner.

import { spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import type { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { ClientOptions, Middleware, Task } from "./api.js";
import { Coordd } from "./client.js";
import { Permanent, Refused, Release, Retry } from "./errors.js";
import { renewLocksNamed } from "./keeper.js";
import { queuesOf, type NamedTask } from "./named.js";
import { deadline, sleep } from "./time.js";

const START_LIMIT = 60_000;
const DRAIN_INTERVAL = 10;

type Worker = (signal: AbortSignal) => Promise<void>;
type Handler = (task: Task<never>) => unknown;

export interface TestNodeOptions extends Pick<ClientOptions, "middleware" | "onWarning" | "timeout"> {
  /** The coordd program (default: the variable COORD_BINARY, or else `coordd` on the PATH). */
  binary?: string | undefined;
}

export interface DrainOptions {
  /** Throws the first error of a task that has not succeeded since, except Retry, Release and Permanent (default: true). */
  raiseErrors?: boolean | undefined;
}

export interface TestNode extends AsyncDisposable {
  readonly url: string;
  readonly client: Coordd;
  /** Breaks a lock. When this returns, its holders in this process have received their stop signal. */
  loseLock(name: string): Promise<void>;
  /** Runs tasks one at a time until none is ready or claimed. It does not wait for a delay or a backoff. */
  drain(tasks: readonly NamedTask[], options?: DrainOptions): Promise<void>;
  drain<Payload>(queue: string, handler: (task: Task<Payload>) => unknown, options?: DrainOptions): Promise<void>;
  /** Closes the client, ends the node and deletes its data. */
  stop(): Promise<void>;
}

/** Returns the node's URL when it is ready, and a function that ends it. */
async function launch(binary: string): Promise<[string, () => Promise<void>]> {
  const directory = mkdtempSync(join(tmpdir(), "coordd-test-"));
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("COORDD_")));
  const args = ["serve", "--data-dir", join(directory, "data"), "--listen", "127.0.0.1:0", "--log-format", "json"];
  const child = spawn(binary, args, { env, stdio: ["ignore", "ignore", "pipe"] });
  const handles = [child, child.stderr as Socket];
  const closed = new Promise<undefined>((resolve) => child.once("close", () => resolve(undefined)));
  const remove = () => {
    if (child.pid) child.kill("SIGKILL");
    rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
  };
  const stop = async () => {
    process.off("exit", remove);
    for (const handle of handles) handle.ref();
    remove();
    await closed;
  };
  process.once("exit", remove);
  let problem = "it did not become ready";
  child.on("error", (error) => (problem = error.message));
  const ready = new Promise<string>((resolve) => createInterface({ input: child.stderr }).on("line", (line) => {
    problem = line;
    if (line.includes('"fact":"ready"')) resolve(JSON.parse(line).listen);
  }));
  const address = await Promise.race([ready, closed]).finally(deadline(START_LIMIT, remove));
  if (!address) {
    await stop();
    throw new Error(`cannot start ${binary}: ${problem}; put coordd on the PATH, or set COORD_BINARY to its path`);
  }
  for (const handle of handles) handle.unref(); // A test that forgets to stop the node still ends.
  return [`http://${address}`, stop];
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

async function runUntilEmpty(client: Coordd, queues: string[], work: Worker): Promise<void> {
  const stop = new AbortController();
  const watch = async () => {
    // Two equal rounds prove that no handler has enqueued a task into a queue that had already been read.
    for (let previous; !stop.signal.aborted; await sleep(DRAIN_INTERVAL)) {
      const states = await Promise.all(queues.map((queue) => restingState(client, queue)));
      if (states.every(Boolean) && states.join() === previous) return;
      previous = states.join();
    }
  };
  await Promise.all([work(stop.signal), watch()].map((each) => each.finally(() => stop.abort())));
}

/** Starts an empty node on a free port. The node and its client ignore the COORDD_* variables. */
export async function startNode({ binary, ...options }: TestNodeOptions = {}): Promise<TestNode> {
  const [url, end] = await launch(binary || process.env.COORD_BINARY || "coordd");
  const drains = new Set<Failures>();
  const middleware = [recordFailures(drains), ...(options.middleware ?? [])];
  const client = new Coordd(url, { ...options, middleware, token: "", ca: "", cert: "", key: "" });
  const stop = () => client.close().finally(end);
  const drain = async (queues: string[], work: Worker, { raiseErrors = true }: DrainOptions = {}) => {
    const failures: Failures = { queues, errors: new Map() };
    drains.add(failures);
    await runUntilEmpty(client, queues, work).finally(() => drains.delete(failures));
    if (raiseErrors && failures.errors.size) throw failures.errors.values().next().value;
  };
  return {
    url, client, stop,
    [Symbol.asyncDispose]: stop,
    async loseLock(name) {
      await client.call("lock.break", { name });
      await renewLocksNamed(name);
    },
    drain(target: string | readonly NamedTask[], second?: Handler | DrainOptions, third?: DrainOptions) {
      return typeof target === "string"
        ? drain([target], (signal) => client.work(target, { signal }, second as Handler), third)
        : drain(queuesOf(target), (signal) => client.serve(target, { signal }), second as DrainOptions);
    },
  };
}
