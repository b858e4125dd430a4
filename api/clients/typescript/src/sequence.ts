// Keeps the order of requests that a program starts without awaiting them.

import { Unavailable, Unknown } from "./errors.js";
import { onAbort } from "./signals.js";

export class Sequences {
  /** Each promise resolves when the last request of its sequence has ended, with the outage that ended it, if any. */
  readonly #tails = new Map<string, Promise<Error | undefined>>();
  readonly #lengths = new Map<string, number>();

  /** Further requests bypass a sequence that has `lengthMax` of them. */
  constructor(private readonly kind: string, private readonly lengthMax: number) {}

  /** An outage also fails the requests that are waiting. They could otherwise overtake one whose outcome is unknown. */
  run<T>(name: string, signal: AbortSignal | undefined, send: () => Promise<T>): Promise<T> {
    const length = this.#lengths.get(name) ?? 0;
    if (length >= this.lengthMax) return send();
    this.#lengths.set(name, length + 1);
    return new Promise((resolve, reject) => {
      const previous = this.#tails.get(name);
      const forget = onAbort(signal, () => reject(signal?.reason));
      const takeTurn = async (outage?: Error) => {
        forget();
        try {
          if (outage) throw new Unavailable(`an earlier request for the same ${this.kind} failed: ${outage.message}`);
          signal?.throwIfAborted();
          resolve(await send());
        } catch (error) {
          reject(error);
          if (error instanceof Unavailable || error instanceof Unknown) outage ??= error;
        }
        this.#leave(name);
        return outage;
      };
      this.#tails.set(name, Promise.resolve(previous).then(takeTurn));
    });
  }

  #leave(name: string): void {
    const length = (this.#lengths.get(name) ?? 0) - 1;
    if (length > 0) return void this.#lengths.set(name, length);
    this.#lengths.delete(name);
    this.#tails.delete(name);
  }
}
