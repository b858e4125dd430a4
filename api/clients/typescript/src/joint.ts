// Joint renewals: one batch renews grants of every kind. This module does no I/O.

import type { Part } from "./enqueue_groups.js";
import type { Response } from "./response.js";
import type { Tenure } from "./tenure.js";
import { now } from "./time.js";

const ITEMS_MAX = 64; // A node gives no larger batch the priority of a renewal.
const LEASES_MAX = 32; // More leases are cheaper to renew as a list of IDs.
const REJECTION_PAUSE = 60_000; // A proxy may block only the path of batches.

export class JointRenewals {
  #offered = false;
  #pausedUntil = 0;

  /** Records the response to any renewal. */
  observe({ status, fromNode, offersJointRenewals }: Response): void {
    if (status >= 500 || (fromNode && status < 300)) this.#offered = offersJointRenewals;
  }

  /** Distributes the grants over batches, the most urgent first. It leaves out those that are renewed in other ways. */
  pack(candidates: Tenure[]): Tenure[][] {
    if (!this.#offered || now() < this.#pausedUntil) return [];
    const fitting = candidates.filter((each) => !each.alone && each.names.length <= ITEMS_MAX);
    const others = fitting.filter((each) => !each.ownsLease);
    const chosen = others.length && fitting.length - others.length <= LEASES_MAX ? fitting : others;
    const batches: Tenure[][] = [];
    let items = Infinity;
    for (const tenure of chosen.sort((a, b) => a.stopAt - b.stopAt)) {
      if (items + tenure.names.length > ITEMS_MAX) {
        batches.push([]);
        items = 0;
      }
      batches.at(-1)?.push(tenure);
      items += tenure.names.length;
    }
    return batches;
  }

  /** Records that a node or a proxy has rejected a batch as a whole. */
  rejected(): void {
    this.#pausedUntil = now() + REJECTION_PAUSE;
  }
}

/** Returns the responses in the body of a batch of renewals, or none if the body is malformed. */
export function partsOf(text: string): Part[] {
  try {
    const parts: { status: number; body: { expires_in_ms?: unknown } }[] = JSON.parse(text).responses;
    const valid = parts.every(({ status, body }) => status >= 400 || (status === 200 && typeof body.expires_in_ms === "number"));
    return valid ? parts : [];
  } catch {
    return [];
  }
}
