// Hedges a renewal: while one attempt is slow, it stays in flight and a further node is asked.

import type { Connections } from "./connection.js";
import { Refused } from "./errors.js";
import type { Attempt, Router } from "./router.js";
import { deadline, now } from "./time.js";

/** Each attempt may take this many intervals. */
export const ATTEMPT_INTERVALS = 3;

export interface Hedged<T> {
  interval: number;
  background: boolean | undefined;
  /** Asked before each further attempt. */
  wanted(): boolean;
  /** Returns nothing if the attempt has not decided the renewal. */
  send(attempt: Attempt): Promise<T | undefined>;
}

export function retryPause(interval: number): number {
  return (0.1 + Math.random() / 5) * interval;
}

/** Settles like the first attempt that decides. Returns nothing when all attempts have failed, or no further one is wanted. */
export function hedge<T>(router: Router, first: Attempt, renewal: Hedged<T>): Promise<T | undefined> {
  const { interval, background, wanted, send } = renewal;
  const { choice } = router;
  const inFlight = new Set<Attempt>();
  let latest = first;
  let cancelTimer = () => {};
  let onNodes = () => {};
  const end = (winner?: Attempt) => {
    cancelTimer();
    router.nodeListeners.delete(onNodes);
    if (winner && winner.node !== first.node && inFlight.has(first)) choice.overtook(winner.node, first.node);
    for (const each of inFlight) each.obsolete = true;
  };
  /** If all nodes are busy, one is asked twice, because an endpoint may be a load balancer. In a crowd, only a sole node is. */
  const nextNode = (): Connections | undefined => {
    const next = latest === first ? choice.spare : (choice.successors(latest.node)[0] ?? latest.node);
    const nodes = [next, ...choice.successors(next)];
    const free = nodes.find((node) => ![...inFlight].some((each) => each.node === node));
    return free ?? (router.crowd.window && nodes.length > 1 ? undefined : next);
  };
  /** A firewall may have forgotten all idle connections, so only the second attempt takes one, and only the spare one. */
  const nextAttempt = (node: Connections): Attempt => {
    if (latest !== first || node === first.node || !node.hasReserve) {
      node.closeReserved(first.sent);
      node.closeIdle(first.sent);
    }
    return { node, purpose: "renewal", sent: now() };
  };
  return new Promise((resolve, reject) => {
    const continueAfter = (delay: number): void => {
      cancelTimer();
      cancelTimer = deadline(delay, () => {
        if (wanted()) {
          const node = nextNode();
          return node ? start(nextAttempt(node)) : continueAfter(interval);
        }
        choice.leave(first.node, "renewal");
        end();
        resolve(undefined);
      }, background);
    };
    const start = (attempt: Attempt) => {
      inFlight.add((latest = attempt));
      continueAfter(interval);
      send(attempt).then((result) => {
        if (attempt.obsolete) return;
        inFlight.delete(attempt);
        if (result !== undefined || !inFlight.size) {
          end(attempt);
          resolve(result);
        } else if (attempt === latest) {
          continueAfter(retryPause(interval));
        }
      }, (error) => {
        if (!attempt.obsolete) end(error instanceof Refused ? attempt : undefined);
        reject(error);
      });
    };
    onNodes = () => {
      if (!choice.nodes.includes(latest.node)) continueAfter(0); // The name has moved.
    };
    router.nodeListeners.add(onNodes);
    start(first);
  });
}
