// Fetches the results of dependencies that did not fit into a claim.

import { messageOf } from "./config.js";
import { CoorddError } from "./errors.js";
import type { Nodes } from "./nodes.js";
import type { Pin } from "./pin.js";
import { Request } from "./request.js";
import type { Task, TaskInput } from "./types.js";

/** Completes the inputs in place, or throws. */
export function fetchInputs(nodes: Nodes, omitted: TaskInput[], pin: Pin, signal: AbortSignal): Promise<unknown> {
  return Promise.all(omitted.map(async (input) => {
    const { queue, id } = input;
    try {
      const { value } = await nodes.send<Task>(new Request("queue.get_task", { queue, id }, { pin }), { signal });
      Object.assign(input, { result: value.result, result_omitted: false, result_truncated: value.result_truncated });
    } catch (cause) {
      throw new CoorddError(`cannot fetch the result of the dependency ${queue}/${id}: ${messageOf(cause)}`, { cause });
    }
  }));
}
