// The addresses of one endpoint, each of which counts as a node. Node.js resolves names in a thread pool that the application
// can fill, so connections use the last known addresses, and only the very first one waits for a lookup.

import { ADDRCONFIG, promises as dns } from "node:dns";
import type { Config, Endpoint } from "./config.js";
import { Connections } from "./connection.js";

export class Host {
  /** Until the name has been resolved, this is one node without an address. */
  nodes: [Connections, ...Connections[]];
  readonly named: boolean;
  #lookup: Promise<void> | undefined;

  constructor(private readonly endpoint: Endpoint, private readonly config: Config, private readonly onChange: () => void) {
    this.nodes = [this.#newNode()];
    this.named = !this.nodes[0].resolved;
  }

  /** A lookup that fails leaves the addresses unchanged. */
  resolve(): Promise<void> {
    return (this.#lookup ??= this.#update().finally(() => (this.#lookup = undefined)));
  }

  #newNode(): Connections {
    return new Connections(this.endpoint, this.config, () => this.resolve());
  }

  async #update(): Promise<void> {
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
