// What the application's thread and the standby thread exchange.

import type { MessagePort } from "node:worker_threads";
import type { Route } from "./config.js";
import { Pin } from "./pin.js";
import { Tenure, type Kind, type Renewal } from "./tenure.js";
import type { SharedClock } from "./time.js";
import type { Page } from "./standby_slot.js";

export interface Startup {
  port: MessagePort;
  clock: SharedClock;
}

/** A client without a route has been closed, or has no grants left. */
export type Command = { page: Page } | { scanAt: number } | { client: number; route?: Route };

export interface Renewed {
  sent: number;
  response: Renewal;
  /** Shared memory with the time at which the latest renewal with an equivalent response was sent, or 0. */
  repeated: BigInt64Array;
}

/** The outcome of one renewal. Reports travel in arrays, and the thread sends an empty array when it has started. */
export type Report = { id: number } & (Renewed | { lost: string; code: string } | { failed: string } | { warning: string });

/** Returns the text of a slot, with one field in each line. The server accepts no control characters in names. */
export function describeGrant(client: number, { kind, ownsLease, data, args, name, names, maxStall, pin }: Tenure): string {
  const start = `${client}\n${pin.cluster}\n${kind}\n${ownsLease ? 1 : ""}\n${maxStall}\n${data.token}\n${data.lease}\n`;
  if (kind === "task" || kind === "member") return `${start}${args.queue ?? args.group}\n${data.id}`;
  return start + (kind === "locks" ? names.join("\n") : name);
}

/** Returns a copy of the grant that has enough fields to be renewed, but no times. */
export function parseGrant(text: string): { client: number; copy: Tenure } {
  const [client, cluster, kind, ownsLease, maxStall, token, lease = "", ...names] = text.split("\n");
  const [name = "", id = ""] = names;
  const locks = (kind === "locks" ? names : [name]).map((each) => ({ name: each }));
  const data = { token: Number(token), lease, id, locks, expires_in_ms: 0 };
  const args = { queue: name, group: name, max_stall: Number(maxStall) };
  const copy = new Tenure(kind as Kind, name, args, data, 0, new Pin(cluster));
  copy.ownsLease = Boolean(ownsLease);
  return { client: Number(client), copy };
}
