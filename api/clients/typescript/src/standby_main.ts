// The program of the standby thread. It finds the grants whose renewals are overdue, and gives them to its own keepers.

import { writeSync } from "node:fs";
import { workerData } from "node:worker_threads";
import { Config, type Route } from "./config.js";
import { Keeper } from "./keeper.js";
import { Nodes } from "./nodes.js";
import { adoptClock, now } from "./time.js";
import { Deputy } from "./standby_deputy.js";
import { parseGrant, type Command, type Report, type Startup } from "./standby_protocol.js";
import { slotsOf, type Slot } from "./standby_slot.js";

const SCAN_DELAY = 5; // Timers can fire slightly early. The delay also lets grants share a scan.
const WARN_AFTER = 1.5; // TTLs since the first missed renewal.

const { port, clock } = workerData as Startup;
const slots: Slot[] = [];
const keepers = new Map<number, Keeper>();
/** The grant for which each client gets its one warning about the current stall. */
const witnesses = new Map<number, Deputy>();
const withLogger = new Set<number>();
/** The grant that each client has last left to this thread. A report reaches the client only through a grant. */
const latestIds = new Map<number, number>();
const deputies = new Map<Slot, Deputy>();
const reports: Report[] = [];
let nextScan: NodeJS.Timeout | undefined;

function report(outcome: Report): void {
  if (reports.push(outcome) === 1) queueMicrotask(() => port.postMessage(reports.splice(0)));
}

/** A blocked event loop cannot log. `onWarning` has to wait for it, but the standard error stream does not. */
function warn(client: number, warning: string, id = latestIds.get(client) ?? 0): void {
  if (withLogger.has(client)) return report({ id, warning });
  try {
    writeSync(2, `coordd: ${warning}\n`);
  } catch {
    // A closed or full stream must not end the renewals.
  }
}

function warnOfStall(client: number, deputy: Deputy): void {
  if (deputy.superseded || deputy.stalledFor < WARN_AFTER * deputy.ttl || witnesses.get(client)?.superseded === false) return;
  witnesses.set(client, deputy);
  const warning = `the event loop has stalled for ${Math.round(deputy.stalledFor)} ms while the program holds ${deputy.label}; `
    + "the option maxStall limits how long a grant is renewed meanwhile";
  warn(client, warning, deputy.id);
}

function takeOver(slot: Slot, id: number): void {
  const { client, copy } = parseGrant(slot.text);
  const keeper = keepers.get(client);
  const deputy = new Deputy(copy, slot, id, report);
  if (!keeper || deputy.superseded) return;
  deputies.set(slot, deputy);
  latestIds.set(client, id);
  keeper.keep(deputy);
  setTimeout(warnOfStall, WARN_AFTER * deputy.ttl + Math.max(-deputy.stalledFor, 0) + SCAN_DELAY, client, deputy);
}

function scanAt(time: number): NodeJS.Timeout {
  return setTimeout(scan, Math.max(time - now(), 0) + SCAN_DELAY);
}

function scan(): void {
  for (const [slot, deputy] of deputies) if (deputy.superseded) deputies.delete(slot);
  const time = now();
  let next = Infinity;
  for (const slot of slots) {
    const { id, renewAt } = slot;
    if (!id || deputies.has(slot)) continue;
    if (renewAt <= time) takeOver(slot, id);
    else next = Math.min(next, renewAt);
  }
  clearTimeout(nextScan);
  if (next < Infinity) nextScan = scanAt(next);
}

function setRoute(client: number, route: Route | undefined): void {
  const keeper = keepers.get(client);
  if (route?.hasLogger) withLogger.add(client);
  if (!route) {
    withLogger.delete(client);
    witnesses.delete(client);
    latestIds.delete(client);
    keepers.delete(client);
    return void keeper?.close();
  }
  keeper?.nodes.close();
  const nodes = new Nodes(Config.fromRoute(route, (warning) => warn(client, warning)));
  if (keeper) keeper.nodes = nodes;
  else keepers.set(client, new Keeper(nodes));
}

adoptClock(clock);
port.postMessage([]);
port.on("message", (command: Command) => {
  if ("page" in command) slots.push(...slotsOf(command.page));
  else if ("scanAt" in command) scanAt(command.scanAt);
  else setRoute(command.client, command.route);
});
