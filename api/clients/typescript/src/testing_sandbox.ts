// Calls the operations of a sandbox for the test fixture, and reserves a sandbox that several test runs share.

import { randomBytes } from "node:crypto";
import { hostname } from "node:os";
import { Crowd } from "./crowd.js";
import type { Nodes } from "./nodes.js";
import type { Response } from "./response.js";
import { now, sleep } from "./time.js";

const WAIT_LIMIT = 300_000; // How long a test waits for a sandbox that other runs use.
const RESERVATION = "30s";
const PROLONG_INTERVAL = 2000;
const RESPONSE_LIMIT = 60_000;
const ADVANCE_LIMIT = 3_600_000;

class InUse extends Error {}

export async function exchange(nodes: Nodes, method: string, target: string, limit = RESPONSE_LIMIT, body = ""): Promise<Response> {
  const headers = `Content-Length: ${Buffer.byteLength(body)}\r\n`;
  for (let attempt = 1; ; attempt++) {
    const node = nodes.current;
    const outcome = await node.exchange({ method, target, headers, body }, 0, limit, { crowd: new Crowd(), slack: 0 });
    if ("status" in outcome) return outcome;
    if (outcome.sent || attempt >= nodes.all.length) throw new Error(`cannot reach the sandbox at ${node.label}: ${outcome.cause}`);
    nodes.router.choice.leave(node, "call"); // A name such as localhost has several addresses.
  }
}

export interface DrainState {
  empty?: boolean;
  advanced?: boolean;
}

function parse(body: string): DrainState & { time?: string; code?: string; detail?: string } {
  try {
    return { ...JSON.parse(body) };
  } catch {
    return {};
  }
}

export class Sandbox {
  /** The URLs that this process has reserved. */
  static readonly #shared = new Set<string>();
  #owner: { owner?: string } = {};

  constructor(private readonly url: string, private readonly nodes: Nodes) {}

  /** Returns the sandbox's time. */
  async call(operation: string, args: Record<string, string> = {}): Promise<Date> {
    const target = `/v1/sandbox/${operation}?${new URLSearchParams({ ...args, ...this.#owner })}`;
    const response = await exchange(this.nodes, "POST", target, operation === "advance" ? ADVANCE_LIMIT : RESPONSE_LIMIT);
    return this.#resultOf(operation, response).time;
  }

  /** Skips the waits of the queues' ready tasks. Returns nothing during an outage. */
  async drain(queues: string[]): Promise<DrainState | undefined> {
    const body = JSON.stringify({ queues, ...this.#owner });
    const response = await exchange(this.nodes, "POST", "/v1/sandbox/drain", ADVANCE_LIMIT, body);
    return response.status === 503 ? undefined : this.#resultOf("drain", response);
  }

  #resultOf(operation: string, response: Response): DrainState & { time: Date } {
    const body = response.take().toString();
    const { time, code, detail = body, ...state } = parse(body);
    if (response.status === 200 && time) return { ...state, time: new Date(time) };
    if (code !== "sandbox_in_use") {
      throw new Error(`${operation} failed with status ${response.status} at the sandbox ${this.url}: ${detail}`);
    }
    if (operation === "reset") throw new InUse(detail);
    throw new Error(`another run has taken the sandbox at ${this.url}, so this test's result is invalid: ${detail}`);
  }

  /** Empties the sandbox and keeps other runs out. Returns the release, which fails if a run has displaced this one. */
  async reserve(): Promise<() => Promise<void>> {
    if (!(await exchange(this.nodes, "GET", "/livez")).fromSandbox) {
      throw new Error(`COORDD_SANDBOX_URL is ${this.url}, which is not a sandbox; start one with \`coordd sandbox\``);
    }
    this.#owner = { owner: `${hostname()}:${process.pid}:${randomBytes(6).toString("hex")}` };
    await this.#reset();
    Sandbox.#shared.add(this.url);
    const ended = new AbortController();
    const prolonging = this.#prolong(ended.signal);
    return async () => {
      Sandbox.#shared.delete(this.url);
      ended.abort();
      await prolonging;
      await this.call("reserve", { for: "0" });
    };
  }

  /** A node of this process may belong to a concurrent test, so it is awaited like that of another run. */
  async #reset(): Promise<void> {
    for (let end = now() + WAIT_LIMIT, first = true; ; first = false) {
      try {
        return void (await this.call("reset"));
      } catch (error) {
        if (!(error instanceof InUse)) throw error;
        const own = "this process already has a test node there, and a shared sandbox serves only one at a time";
        const why = Sandbox.#shared.has(this.url) ? own : error.message;
        if (now() >= end) {
          throw new Error(`the sandbox at ${this.url} is still in use after ${WAIT_LIMIT / 1000} s: ${why}`, { cause: error });
        }
        if (first) this.nodes.config.warn(`waiting for the sandbox at ${this.url}: ${why}`);
      }
      await sleep(20 + 60 * Math.random());
    }
  }

  async #prolong(ended: AbortSignal): Promise<void> {
    for (;;) {
      await sleep(PROLONG_INTERVAL, ended, true);
      if (ended.aborted) return;
      await this.call("reserve", { for: RESERVATION }).catch(() => {}); // The release reports a displacement.
    }
  }
}
