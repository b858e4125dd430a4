// The addresses of one endpoint, each of which counts as a node. Node.js resolves names in a thread pool that the application
// can fill, so connections use the last known addresses, and only the very first one waits for a lookup.

import { ADDRCONFIG, promises as dns } from "node:dns";
import { isIP } from "node:net";
import type { Config, Endpoint } from "./config.js";
import { Connections, type Resolver } from "./connection.js";
import { now } from "./time.js";

export const LOOKUP_INTERVAL = 1000;

export class Host implements Resolver {
  /** Until the name has been resolved, this is one node without an address. */
  nodes: [Connections, ...Connections[]];
  readonly named: boolean;
  #lookup: Promise<void> | undefined;
  #lookedUpAt = -Infinity;

  constructor(private readonly endpoint: Endpoint, private readonly config: Config, private readonly onChange: () => void) {
    const [first, ...others] = endpoint.addresses ?? [];
    this.named = !endpoint.socketPath && !isIP(endpoint.host);
    this.nodes = [this.#newNode(first), ...others.map((address) => this.#newNode(address))];
  }

  /** A lookup that fails leaves the addresses unchanged. */
  resolve(): Promise<void> {
    return (this.#lookup ??= this.#update().finally(() => (this.#lookup = undefined)));
  }

  async refresh(): Promise<void> {
    if (!this.#lookup && now() - this.#lookedUpAt >= LOOKUP_INTERVAL) await this.resolve().catch(() => {});
  }

  #newNode(address?: string): Connections {
    return new Connections(this.endpoint, this.config, this.named ? this : undefined, address);
  }

  async #update(): Promise<void> {
    this.#lookedUpAt = now();
    const found = await dns.lookup(this.endpoint.host, { all: true, hints: process.platform === "win32" ? 0 : ADDRCONFIG });
    const before = this.nodes.map((node) => node.address).join();
    // Grouping the families keeps the two addresses of one failed machine apart.
    const addresses = new Set(this.config.inOrderOfUse(found).sort((a, b) => a.family - b.family).map(({ address }) => address));
    // Known nodes keep their order, because a name server that rotates its records could lead back to a failed node.
    const nodes = this.nodes.filter((node) => addresses.delete(node.address));
    for (const address of addresses) {
      nodes.push(Object.assign(this.nodes[0].address ? this.#newNode() : this.nodes[0], { address }));
    }
    const [first, ...others] = nodes;
    if (!first) throw new Error(`${this.endpoint.host} has no address`);
    for (const node of this.nodes) if (!nodes.includes(node)) node.close();
    this.nodes = [first, ...others];
    if (nodes.map((node) => node.address).join() !== before) this.onChange();
  }
}
