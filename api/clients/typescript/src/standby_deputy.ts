// The standby thread's copy of a grant whose renewal is overdue.

import { stringify } from "./json.js";
import { Tenure, type Renewal } from "./tenure.js";
import type { Report } from "./standby_protocol.js";
import type { Slot } from "./standby_slot.js";
import { now } from "./time.js";

/** Reports the outcome of each renewal. It ends after `maxStall`, or when the application has renewed or withdrawn the grant. */
export class Deputy extends Tenure {
  readonly #overdueAt: number;
  #reported: { news: string; lifetime: number; repeated: BigInt64Array } | undefined;

  constructor(copy: Tenure, private readonly slot: Slot, readonly id: number, private readonly report: (report: Report) => void) {
    super(copy.kind, copy.name, copy.args, copy.data, 0, copy.pin);
    Object.assign(this, slot.state, { ownsLease: copy.ownsLease });
    this.#overdueAt = this.renewAt;
    // A heartbeat without a load resets it to 0, which would direct requests to the blocked member.
    if (this.kind === "member") {
      this.heartbeat = () => ({ load: this.load, ...(this.stalledFor > 0 && { health: "fail", stalled: true }) });
    }
    this.onLost = () => {
      if (this.code) report({ id, lost: this.reason ?? "", code: this.code });
    };
  }

  get superseded(): boolean {
    return this.slot.id !== this.id || this.slot.renewAt !== this.#overdueAt;
  }

  get stalledFor(): number {
    return now() - this.slot.expectedAt;
  }

  override valid(): boolean {
    return !this.superseded && this.stalledFor <= this.maxStall && super.valid();
  }

  /** A renewal without news sends no message, because unread messages would accumulate while the application hangs. */
  override renewed(sent: number, response: Renewal): void {
    const { limit } = this;
    super.renewed(sent, response);
    const news = stringify(this.kind === "member" ? response : [response.yield, response.cancel_requested]);
    const graceIsShorter = response.cancel_requested && this.limit < limit;
    if (this.#reported?.news === news && !graceIsShorter && response.expires_in_ms >= this.#reported.lifetime) {
      Atomics.store(this.#reported.repeated, 0, BigInt(Math.floor(sent)));
    } else {
      const repeated = new BigInt64Array(new SharedArrayBuffer(BigInt64Array.BYTES_PER_ELEMENT));
      this.#reported = { news, lifetime: response.expires_in_ms, repeated };
      this.report({ id: this.id, sent, response, repeated });
    }
  }

  override failed(error: string, retryAt: number): void {
    this.report({ id: this.id, failed: error });
    super.failed(error, retryAt);
  }
}
