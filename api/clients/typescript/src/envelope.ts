// Unwraps the response to a wait. A node that sends keepalives puts it into the body of another response, after the newlines.
// This module does no I/O.

import { Response } from "./response.js";

const NEWLINE = 10;

export class Envelope {
  /** The response that counts. It is the same as the outer one unless that has announced keepalives. */
  response = new Response();
  readonly outer = this.response;
  #begun = false;

  /** Takes null when the connection has closed. It throws if the bytes are not a complete response. */
  feed(input: Buffer | null): void {
    const { outer } = this;
    if (input) outer.feed(input);
    else outer.end();
    if (outer.status < 200 || !outer.keepaliveInterval) return;
    if (this.response === outer) this.response = new Response();
    const body = outer.take();
    const start = this.#begun ? 0 : body.findIndex((byte) => byte !== NEWLINE);
    if (start >= 0) {
      this.#begun = true;
      this.response.feed(body.subarray(start));
    }
    if (this.response.keepaliveInterval || (outer.complete && !this.response.complete)) {
      throw new Error("the keepalives were not followed by a complete response");
    }
  }

  /** The connection can carry another request. */
  get reusable(): boolean {
    return this.outer.complete && this.outer.reusable && this.response.reusable;
  }
}
