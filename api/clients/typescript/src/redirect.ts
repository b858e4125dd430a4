// Lets the test fixture serve the clients that were created without endpoints, such as an application's module-level client.

import type { Nodes } from "./nodes.js";

const open: Nodes[] = [];
const listeners = new Set<() => void>();

/** Returns the connections to the test node that was started last and is still running. */
export function testNode(): Nodes | undefined {
  return open.at(-1);
}

/** Returns a function that ends the redirection. */
export function redirectTo(nodes: Nodes): () => void {
  open.push(nodes);
  for (const listener of listeners) listener();
  return () => {
    open.splice(open.indexOf(nodes), 1);
    for (const listener of listeners) listener();
  };
}

/** Calls the listener after a test node has started or stopped. Returns a function that removes it. */
export function onRedirect(listener: () => void): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}
