// Checks those rules for a crowded cluster that would take minutes to observe from outside.

import assert from "node:assert/strict";
import { Crowd } from "./node_modules/coordd/dist/crowd.js";
import { Response } from "./node_modules/coordd/dist/response.js";

const crowd = new Crowd();

function windowAfter(second, status, reported) {
  const response = new Response();
  response.feed(Buffer.from(`HTTP/1.1 ${status} X\r\nCoord-Node: n1\r\nCoord-Reconnect-Ms: ${reported}\r\n\r\n`));
  crowd.observe(response, second * 1000);
  return crowd.window;
}

assert.equal(windowAfter(0, 200, "-5"), 0);
assert.equal(windowAfter(0, 503, "9000"), 9000);
assert.equal(windowAfter(59, 200, "500"), 9000);
assert.equal(windowAfter(61, 504, ""), 9000);
assert.equal(windowAfter(61, 200, ""), 0);
assert.equal(crowd.claimWait(3), 30_000);
assert.equal(windowAfter(62, 200, "999999"), 60_000);

crowd.claimInterrupted(180_000, 20_000);
crowd.claimInterrupted(30_000, 36_000);
assert.ok(crowd.claimWait(3) >= 120_000);
crowd.claimInterrupted(180_000, 60_000);
assert.equal(crowd.claimWait(3), 30_000);
