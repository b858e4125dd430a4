// Holds 3,000 locks without the standby thread, and checks that the renewal timer does not inspect all of them for each arrival.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { Coordd } from "coordd";
import { Tenure } from "./node_modules/coordd/dist/tenure.js";

const [COUNT, TTL, CALLERS] = [3000, 6000, 4];
const { valid } = Tenure.prototype;
let inspections = 0;
Tenure.prototype.valid = function () {
  inspections++;
  return valid.call(this);
};

const c = new Coordd({ standby: false });
const locks = [];
const start = performance.now();
await Promise.all(Array.from({ length: CALLERS }, async (_, caller) => { // So few callers share no batches.
  for (let number = caller; number < COUNT; number += CALLERS) locks.push(await c.lock(`lock-${number}`, { ttl: TTL }));
}));
await sleep(TTL);
for (const lock of locks) lock.check();
const ticks = inspections / COUNT; // About two per second are normal.
assert.ok(ticks < (performance.now() - start) / 100, `each lock was inspected ${ticks} times`);
await c.close();
