// Lists the grants of one client for the standby thread, and applies what that thread reports.
// That thread renews the grants whose renewals are overdue because the event loop is blocked; see standby_main.ts.

import type { Config, Endpoint } from "./config.js";
import type { Connections } from "./connection.js";
import type { Nodes } from "./nodes.js";
import type { Cover, Tenure } from "./tenure.js";
import { describeGrant, type Renewed, type Report } from "./standby_protocol.js";
import type { Slot } from "./standby_slot.js";
import { standbyThread, type StandbyThread } from "./standby_thread.js";

const OVERDUE_AFTER = 1 / 12; // This fraction of the TTL leaves the standby enough time to fail over once.
const ID_MAX = 2 ** 30;

let lastClient = 0;
let lastId = 0;

class ListedGrant implements Cover {
  overdueAt = Infinity;
  #slot: Slot | undefined;
  #renewed: Renewed | undefined;

  constructor(
    private readonly thread: StandbyThread, private readonly tenure: Tenure, client: number, private readonly config: Config,
  ) {
    if (thread.failure) return;
    do lastId = (lastId % ID_MAX) + 1;
    while (thread.recipients.has(lastId));
    thread.recipients.set(lastId, this);
    this.#slot = thread.slots.take(describeGrant(client, tenure));
    this.update(lastId);
  }

  get problem(): string {
    const { failure, started } = this.thread;
    return failure || !started ? `the standby thread ${failure ?? "had not started yet"}` : "";
  }

  update(newId?: number): void {
    if (!this.#slot) return;
    this.overdueAt = this.tenure.renewAt + this.tenure.ttl * OVERDUE_AFTER;
    this.expect(this.tenure.renewAt);
    this.#slot.setState(this.overdueAt, this.tenure);
    if (newId) this.#slot.id = newId;
    this.thread.scanBy(this.overdueAt);
  }

  postpone(time: number): number {
    if (!this.#slot || time >= this.overdueAt) return Infinity;
    this.overdueAt = Math.max(this.overdueAt, time + this.tenure.ttl * OVERDUE_AFTER);
    this.#slot.setState(this.overdueAt, this.tenure);
    this.thread.scanBy(this.overdueAt);
    return (time + this.overdueAt) / 2;
  }

  expect(time: number): void {
    if (this.#slot) this.#slot.expectedAt = time;
  }

  collect(): void {
    this.thread.collect();
    if (!this.#renewed) return;
    const { repeated, response: { expires_in_ms } } = this.#renewed;
    const sent = Number(Atomics.load(repeated, 0));
    if (sent > this.tenure.renewedAt) this.tenure.renewedByStandby(sent, { expires_in_ms });
  }

  receive(report: Report): void {
    const { tenure } = this;
    if ("sent" in report) {
      this.#renewed = report;
      tenure.renewedByStandby(report.sent, report.response);
    } else if ("failed" in report) {
      tenure.lastError = report.failed;
    } else if ("warning" in report) {
      this.config.warn(report.warning);
    } else if (!tenure.changes) {
      tenure.lose(report.lost, report.code);
    }
  }

  end(): void {
    if (!this.#slot) return;
    this.thread.recipients.delete(this.#slot.id);
    this.thread.slots.free(this.#slot);
    this.#slot = undefined;
  }
}

export class Standby {
  readonly #client = ++lastClient;
  #thread: StandbyThread | undefined;
  /** The nodes that the thread knows. */
  #all: Connections[] | undefined;
  #current: Connections | undefined;
  #cluster = "";

  constructor(private readonly nodes: Nodes) {}

  /** Lists the grant unless it is listed, and passes on changes of the nodes. The first call starts the thread. */
  cover(tenure: Tenure): void {
    if (tenure.reason !== undefined) return;
    const thread = (this.#thread ??= standbyThread());
    const { choice } = this.nodes.router;
    const moved = choice.choose("renewal") !== this.#current || choice.cluster !== this.#cluster;
    if (moved || this.nodes.all !== this.#all) this.#sendRoute(thread);
    tenure.cover ??= new ListedGrant(thread, tenure, this.#client, this.nodes.config);
  }

  /** Lets the thread close the client's connections, until the client has a grant again. */
  detach(): void {
    this.#thread?.removeClient(this.#client);
    this.#thread = this.#all = undefined;
  }

  /** The thread gets addresses, because its lookups wait in the same thread pool as those of the application. */
  #sendRoute(thread: StandbyThread): void {
    const { all, router: { choice }, config } = this.nodes;
    const current = choice.choose("renewal");
    const addresses = new Map<Endpoint, string[]>();
    for (const { resolved, endpoint, address } of [current, ...choice.successors(current)]) {
      if (resolved) addresses.set(endpoint, [...(addresses.get(endpoint) ?? []), address]);
    }
    const [first, ...others] = [...addresses].map(([endpoint, each]) => ({ ...endpoint, addresses: each }));
    if (first) thread.setRoute(this.#client, config.route([first, ...others], choice.cluster));
    this.#cluster = choice.cluster;
    this.#all = all;
    this.#current = current;
  }
}
