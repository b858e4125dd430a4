// Keeps the order of requests that a program starts without awaiting them.

import { Unavailable, Unknown } from "./errors.js";
import { onAbort } from "./signals.js";

export class Sequences {
  /** Each promise resolves when the last request of its sequence has ended, with the outage that ended it, if any. */
  readonly #tails = new Map<string, Promise<Error | undefined>>();

  /** An outage also fails the requests that are waiting. They could otherwise overtake one whose outcome is unknown. */
  run<T>(name: string, signal: AbortSignal | undefined, send: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const previous = this.#tails.get(name);
      const forget = onAbort(signal, () => reject(signal?.reason));
      const takeTurn = async (outage?: Error) => {
        forget();
        try {
          if (outage) throw new Unavailable(`an earlier request for the same group failed: ${outage.message}`);
          signal?.throwIfAborted();
          resolve(await send());
        } catch (error) {
          reject(error);
          if (error instanceof Unavailable || error instanceof Unknown) outage ??= error;
        }
        if (this.#tails.get(name) === tail) this.#tails.delete(name);
        return outage;
      };
      const tail: Promise<Error | undefined> = Promise.resolve(previous).then(takeTurn);
      this.#tails.set(name, tail);
    });
  }
}
