// Runs a function under a run-once record, and marks the record as done.

import { acquire, type Goal } from "./acquire.js";
import type { Run } from "./api.js";
import { Lost, Refused, requireStarted } from "./errors.js";
import { GrantHandle, hold } from "./grants.js";
import { hasEnded, responseLimit, type Keeper } from "./keeper.js";
import { Request } from "./request.js";

class RunHandle extends GrantHandle<Run["data"]> {
  #succeeded = false;

  async complete(): Promise<void> {
    const { keeper, tenure, name, token } = this;
    this.check(); // A function that returns after its stop signal may have skipped part of its work.
    this.#succeeded = true;
    try {
      const request = new Request("once.complete", { name, token }, { lane: "ending", pin: tenure.pin });
      await keeper.track(keeper.nodes.send(request, { limit: responseLimit(tenure.ttl, 500) }));
    } catch (error) {
      throw hasEnded(error) ? new Lost(tenure.label, error.message) : error;
    }
  }

  /** A release would reopen the work, while its completion may still be on the way. */
  override async end(): Promise<Lost | undefined> {
    if (!this.#succeeded) return super.end();
    this.keeper.drop(this.tenure);
    this.tenure.lose("the run has ended");
    return undefined;
  }
}

export async function once(
  keeper: Keeper, goal: Goal, signal: AbortSignal | undefined, work: (run: Run) => unknown,
): Promise<boolean> {
  const tenure = await acquire(keeper, goal, { signal }).catch((error) => {
    if (error instanceof Refused && error.code === "already_done") return undefined;
    throw error;
  });
  if (!tenure) return false;
  await hold(keeper, new RunHandle(keeper, tenure), signal, async (run) => {
    tenure.unrepeatable = run.data.at_most_once;
    requireStarted(await work(run));
    await run.complete();
  });
  return true;
}
