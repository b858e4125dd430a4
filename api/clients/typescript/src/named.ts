// Named tasks: their declaration, their payload, and the handler that dispatches them by name.

import type { Task, TaskOptions } from "./api.js";
import type { Coordd } from "./client.js";
import { decode, encode, type Codec, type Plain } from "./codec.js";
import { messageOf } from "./config.js";
import { Permanent, requireCallback } from "./errors.js";

export type TaskHandler<Args, Result> = (args: Args, task: Task, client: Coordd) => Result | PromiseLike<Result>;

/** The other options are the defaults for enqueuing the task. */
export type TaskDefinition<Args> = TaskOptions & {
  /** The queue of the task (default: "default"). */
  queue?: string | undefined;
  /** Checks the arguments at both ends, and restores the types that JSON lacks. */
  args?: Codec<Args> | undefined;
};

/** Without type arguments, this type matches every named task. */
export interface NamedTask<Args = never, Result = unknown> {
  readonly name: string;
  readonly queue: string;
  readonly defaults: TaskOptions;
  /** Returns the payload for these arguments, for example to enqueue the task in a transaction. */
  readonly payload: (args: Args) => unknown;
  /** Decodes a stored result, such as one in the `inputs` of a dependent task. */
  readonly parseResult: (json: unknown) => Result;
  /** Runs the handler, with JSON as its input and output. A task that another program serves has no handler. */
  readonly run: TaskHandler<unknown, unknown> | undefined;
}

/** Another attempt would fail in the same way. */
function orPermanent<T>(convert: () => T): T {
  try {
    return convert();
  } catch (cause) {
    throw new Permanent(messageOf(cause), { cause });
  }
}

/** Null or absent arguments become an empty object, unless the codec accepts them as they are. */
function orEmpty(inner: Codec<unknown>): Codec<unknown> {
  return {
    parse(json) {
      try {
        return inner.parse(json);
      } catch (error) {
        if (json !== null && json !== undefined) throw error;
        return inner.parse({});
      }
    },
  };
}

/** Declares a task that `enqueue` accepts in place of a queue, and that `serve` runs. */
export function defineTask<Args, Result>(
  name: string, definition: TaskDefinition<Args> & { result: Codec<Result> }, handler?: TaskHandler<Args, Result>,
): NamedTask<Args, Result>;
export function defineTask<Args, Result = unknown>(
  name: string, definition: TaskDefinition<Args>, handler?: TaskHandler<Args, Result>,
): NamedTask<Args, Plain<Result>>;
export function defineTask(
  name: string, definition: TaskDefinition<unknown> & { result?: Codec<unknown> }, handler?: TaskHandler<unknown, unknown>,
): NamedTask<unknown> {
  if (typeof name !== "string" || !name) throw new TypeError("the name of a task must be a non-empty string");
  requireCallback(definition, handler ?? (() => {}));
  const { queue = "default", args, result, ...defaults } = definition;
  const parser = (inner: Codec<unknown> | undefined, what: string) => (json: unknown) =>
    inner ? decode(inner, json, `invalid ${what} of task ${JSON.stringify(name)}`) : json;
  const parseArgs = parser(args && orEmpty(args), "arguments");
  const payload = (value: unknown) => {
    const json = encode(args ? value : value ?? {}, args !== undefined, "args");
    parseArgs(json);
    return { task: name, args: json };
  };
  const run: NamedTask["run"] = handler && (async (json, task, client) => {
    const value = await handler(parseArgs(args ? json : json ?? {}), task, client);
    return orPermanent(() => encode(value, true, "result"));
  });
  return { name, queue, defaults, payload, parseResult: parser(result, "result"), run };
}

export function queuesOf(tasks: readonly NamedTask[]): string[] {
  return [...new Set(tasks.map(({ queue }) => queue))];
}

/** Returns the handler for a worker that serves these tasks. What it cannot decode is retried, because a newer worker may. */
export function dispatcher(tasks: readonly NamedTask[], client: Coordd): (task: Task) => unknown {
  if (!Array.isArray(tasks) || !tasks.length) throw new TypeError("serve needs an array with at least one task from defineTask");
  const handlers = new Map<string, TaskHandler<unknown, unknown>>();
  for (const { name, run } of tasks) {
    if (!run) throw new TypeError(`task ${JSON.stringify(name)} has no handler; pass one to defineTask`);
    if (handlers.has(name)) throw new TypeError(`two tasks have the name ${JSON.stringify(name)}`);
    handlers.set(name, run);
  }
  return (task) => {
    const { task: name, args } = (task.payload ?? {}) as { task?: unknown; args?: unknown };
    if (typeof name !== "string") throw new TypeError('the payload of a named task must be {"task": NAME, "args": ARGUMENTS}');
    const run = handlers.get(name);
    if (run) return run(args, task, client);
    throw Object.assign(new Error(`unknown task ${JSON.stringify(name)}`), { name: "" });
  };
}
