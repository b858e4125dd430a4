// Starts and stops the standby thread that all clients share, and exchanges messages with it.

import { clearTimeout, setTimeout } from "node:timers";
import { MessageChannel, receiveMessageOnPort, Worker, type MessagePort } from "node:worker_threads";
import { messageOf, type Route } from "./config.js";
import { now, shareClock } from "./time.js";
import type { Command, Report, Startup } from "./standby_protocol.js";
import { SlotPool } from "./standby_slot.js";
import { SOURCE } from "./standby_source.js";

const IDLE_LIMIT = 30_000; // Test runners load the library again for each file, so an unused thread must end.
const SCAN_HORIZON = 1000; // The grants of this period share one request for a scan.

let shared: StandbyThread | undefined;

export function standbyThread(): StandbyThread {
  return (shared ??= new StandbyThread());
}

export class StandbyThread {
  readonly slots = new SlotPool((page) => this.#send({ page }));
  /** The recipients of reports, by the IDs of their slots. */
  readonly recipients = new Map<number, { receive(report: Report): void }>();
  /** Why the thread could not start or has ended. */
  failure: string | undefined;
  started = false;
  readonly #clients = new Set<number>();
  #worker: Worker | undefined;
  #port: MessagePort | undefined;
  #unread: Report[] = [];
  #scanAt = 0;
  #idleTimer: NodeJS.Timeout | undefined;

  constructor() {
    try {
      const { port1, port2 } = new MessageChannel();
      this.#port = port1;
      // A script in a string survives bundlers, and is loaded without the thread pool of Node.js.
      this.#worker = new Worker(SOURCE, {
        eval: true,
        workerData: { port: port2, clock: shareClock() } satisfies Startup,
        transferList: [port2],
        execArgv: [], env: {}, // The thread must not run the application's preloads.
        stdout: true, stderr: true, // These disconnect the thread from the output of the process.
        resourceLimits: { codeRangeSizeMb: 16, maxYoungGenerationSizeMb: 4 },
      });
      this.#worker.on("error", (error) => (this.failure = `failed: ${messageOf(error)}`));
      this.#worker.on("exit", () => (this.failure ??= "was terminated")).unref();
    } catch (error) {
      this.failure = `could not start: ${messageOf(error)}`;
    }
  }

  setRoute(client: number, route: Route): void {
    clearTimeout(this.#idleTimer);
    this.#clients.add(client);
    this.#send({ client, route });
  }

  removeClient(client: number): void {
    this.#clients.delete(client);
    this.#send({ client });
    if (this.#clients.size) return;
    this.#idleTimer = setTimeout(() => {
      shared = undefined;
      this.#port?.close();
      void this.#worker?.terminate();
    }, IDLE_LIMIT).unref();
  }

  /** Ensures that the thread inspects the slots between now and the deadline. */
  scanBy(deadline: number): void {
    const time = now();
    if (time < this.#scanAt && this.#scanAt <= deadline) return;
    this.#scanAt = Math.min(deadline, time + SCAN_HORIZON);
    this.#send({ scanAt: this.#scanAt });
  }

  /** Delivers all reports synchronously. It is reentrant, because the listener of a signal may check another grant. */
  collect(): void {
    for (;;) {
      for (let report; (report = this.#unread.pop()); ) this.recipients.get(report.id)?.receive(report);
      const received = this.#port && receiveMessageOnPort(this.#port);
      if (!received) return;
      this.started = true;
      this.#unread = (received.message as Report[]).reverse();
    }
  }

  #send(command: Command): void {
    if (!this.failure) this.#port?.postMessage(command);
  }
}
