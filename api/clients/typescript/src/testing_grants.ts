// Ends grants at the node for the test fixture, and lets their holders in this process notice it immediately.

import type { Coordd } from "./client.js";
import { GrantHandle } from "./grants.js";
import { allGrants, hasEnded } from "./keeper.js";
import { MemberHandle } from "./member.js";
import type { Nodes } from "./nodes.js";
import { STOP_AT, type Tenure } from "./tenure.js";

const KINDS = ["lock", "election", "task", "member", "once", "session"] as const;

export type GrantKind = (typeof KINDS)[number];

export async function end(grant: unknown): Promise<void> {
  const handle = grant instanceof MemberHandle ? grant.current : grant;
  if (!(handle instanceof GrantHandle)) throw new TypeError('lose needs a grant, or its kind and name, as in lose("lock", "a")');
  const { tenure, keeper } = handle;
  if (!tenure.valid()) throw new Error(`the ${tenure.label} is not held: ${tenure.reason}`);
  tenure.crashed = tenure.kind === "member";
  await keeper.nodes.send(tenure.release());
}

export async function endNamed(client: Coordd, kind: GrantKind, name: string): Promise<void> {
  if (!KINDS.includes(kind)) throw new TypeError(`the kind of a grant must be one of ${KINDS.join(", ")}, not "${kind}"`);
  const problem = `the ${kind} ${JSON.stringify(name)} is not held`;
  const held = await endIfHeld(client, kind, name).catch((cause) => {
    throw hasEnded(cause) ? new Error(`${problem}: ${cause.message}`, { cause }) : cause;
  });
  if (!held) throw new Error(problem);
}

async function endIfHeld(client: Coordd, kind: GrantKind, name: string): Promise<boolean> {
  const [, parent = "", id = ""] = /^(.+)\/([^/]+)$/s.exec(name) ?? [];
  if ((kind === "task" || kind === "member") && !id) {
    throw new TypeError(`the name of a task is QUEUE/ID, and that of a member is GROUP/ID, but this name is "${name}"`);
  }
  if (kind === "lock") return Boolean((await client.call("lock.break", { name })).ended);
  if (kind === "election") return client.call("election.break", { name }).then(() => true);
  if (kind === "member") return client.call("group.fail", { group: parent, id }).then(() => true);
  if (kind === "task") {
    const token = (await client.call("queue.get_task", { queue: parent, id }))?.token;
    if (token) await client.call("queue.release", { queue: parent, id, token });
    return Boolean(token);
  }
  const found = kind === "once"
    ? [await client.call("once.get", { name })]
    : (await client.call("lease.list", { prefix: name, limit: 1000 }))?.leases
      .filter((each) => each.owner === name && each.kind === "named");
  const leases = (found ?? []).flatMap((each) => each?.lease ?? []);
  for (const lease of leases) await client.call("lease.revoke", { id: lease });
  return leases.length > 0;
}

/** The grants that one node has given to the clients of this process. */
export class Holders {
  constructor(private readonly cluster: string) {}

  #all(): [Nodes, Tenure][] {
    return allGrants().filter(([, tenure]) => tenure.pin.cluster === this.cluster && tenure.valid());
  }

  /** Sends the renewals of all grants now, and signals those that the node has ended. */
  async signalEnded(): Promise<void> {
    for (const [nodes, tenure] of this.#all()) {
      const { token } = tenure.data;
      try {
        for (const name of tenure.names) await nodes.send(tenure.renewal(name));
      } catch (error) {
        if (!hasEnded(error)) throw error;
        if (!tenure.changes && tenure.data.token === token) tenure.lose(error.message, error.code);
      }
    }
  }

  /** Signals the holders that would have given up during an outage of this length. */
  signalOutlasted(outage: number): void {
    for (const [, tenure] of this.#all()) {
      if (outage >= tenure.ttl * STOP_AT) tenure.lose(`not renewed during an outage of ${outage / 1000} s`);
    }
  }

  /** Redirected clients return to their own cluster, which a member must not join. The code prevents that. */
  signalRedirected(): void {
    for (const [nodes, tenure] of this.#all()) {
      if (!nodes.testNode) continue;
      tenure.expiresAt = -Infinity; // There is nothing to release.
      tenure.lose("the test node has stopped", tenure.kind === "member" ? "member_fenced" : "");
    }
  }
}
