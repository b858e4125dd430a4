// Keeps a deduplication key from merging named tasks that have different names.
// A node compares only keys. They are sent unchanged, so that all producers share them, and the library compares the names.

import { Refused, Unavailable, Unknown } from "./errors.js";
import { ENQUEUE_BATCH, type Fields } from "./request.js";
import type { Task, TaskEnqueued } from "./types.js";
import type { Warnings } from "./warnings.js";

/** A named task with a key. `holder` is the ID of the task that has this key. */
interface Keyed {
  name: string;
  key: string;
  after: unknown;
  holder?: string | undefined;
}

/** A cluster of 0.10.0 does not report a replacement. */
export function wasReplaced(task: Fields, response: TaskEnqueued & { replaced?: boolean }): boolean {
  return response.deduplicated && (response.replaced ?? (task.duplicate === "replace" && response.state !== "claimed"));
}

export function nameOf(payload: unknown): string | undefined {
  const name = (payload as { task?: unknown } | null | undefined)?.task;
  return typeof name === "string" ? name : undefined;
}

function keyed({ key, payload, after, dedup }: Fields, holder?: string): Keyed[] {
  const name = nameOf(payload);
  return key && name && dedup !== "off" ? [{ name, key: String(key), after, holder }] : [];
}

function conflict({ name, key, holder: id }: Keyed, holder: string, other: string | undefined, note = ""): Refused {
  const detail = `task ${JSON.stringify(name)} was not enqueued, because its key ${JSON.stringify(key)} belongs to ${holder}, `
    + `which ${other ? `has the name ${JSON.stringify(other)}` : "has no name"}; include the task's name in the key${note}`;
  return new Refused({ status: 409, code: "task_duplicate", detail, id: id ?? null });
}

function refusal(error: unknown): Refused {
  if (error instanceof Refused) return error;
  throw error;
}

/** Checks the tasks of one request. */
export class TaskKeys {
  constructor(
    private readonly queue: string, private readonly warnings: Warnings,
    private readonly call: <T>(operation: string, args: object) => Promise<T>,
  ) {}

  /** Calls `send`, and throws `Refused` if a task with a different name holds one of the keys. */
  async guard(tasks: Fields[], send: () => Promise<TaskEnqueued[]>): Promise<TaskEnqueued[]> {
    const replacing = tasks.flatMap((task) => (task.duplicate === "replace" ? keyed(task) : []));
    if (replacing.length) await this.#checkReplacements(tasks.flatMap((task) => keyed(task)), replacing);
    const responses = await send();
    const dropped = responses.flatMap((response, index) => {
      const task = tasks[index] ?? {};
      return response.deduplicated && !wasReplaced(task, response) ? keyed(task, response.id) : [];
    });
    const note = tasks.length > 1 ? " (the other tasks of its batch were enqueued)" : "";
    await this.#checkHolders(dropped, note).catch((error) => {
      if (!(note && error instanceof Unavailable)) throw error; // That error would report that nothing was executed.
      throw new Unknown(`the name of a duplicate could not be checked${note}: ${error.message}`, undefined);
    });
    return responses;
  }

  /** Runs before the tasks are sent, because a replacement overwrites the name. */
  async #checkReplacements(tasks: Keyed[], replacing: Keyed[]): Promise<void> {
    const firsts = new Map(tasks.reverse().map((task) => [task.key, task]));
    const distinct = new Set(replacing.map((task) => {
      const first = firsts.get(task.key) ?? task;
      if (first.name !== task.name) throw conflict(task, "an earlier task of the list", first.name);
      return first;
    }));
    const withHolder = async (task: Keyed) => ({ ...task, holder: await this.#holderOf(task) });
    const found = await Promise.all([...distinct].map(withHolder));
    await this.#checkHolders(found.filter(({ holder }) => holder));
  }

  /** No operation looks up a key. This array always fails, since no task has the ID 0, but it first reports the key's holder. */
  async #holderOf({ key, after }: Keyed): Promise<string | undefined> {
    // A task that depends on the holder takes over its key.
    const tasks = [{ key, after, dedup: "live", duplicate: "reject" }, { after: ["0"] }];
    const error = await this.call(ENQUEUE_BATCH, { queue: this.queue, tasks }).then(() => undefined, (cause) => {
      if (cause instanceof Unknown) throw new Unavailable("the holder of the task's key could not be found", { cause });
      return refusal(cause);
    });
    return error?.code === "task_duplicate" ? String(error.problem.id) : undefined;
  }

  async #checkHolders(tasks: Keyed[], note?: string): Promise<void> {
    const read = (id: string | undefined) => this.call<Task>("queue.get_task", { queue: this.queue, id }).catch(refusal);
    const ids = [...new Set(tasks.map(({ holder }) => holder))];
    const holders = new Map(await Promise.all(ids.map(async (id) => [id, await read(id)] as const)));
    for (const task of tasks) {
      const holder = holders.get(task.holder);
      if (holder instanceof Refused) {
        this.warnings.notice("queue.enqueue", `cannot check for ${JSON.stringify(task.name)} that the task that holds its key `
          + `has the same name, because queue.get_task failed with ${holder.code}`);
      } else if (nameOf(holder?.payload) !== task.name) {
        throw conflict(task, `task ${this.queue}/${task.holder}`, nameOf(holder?.payload), note);
      }
    }
  }
}
