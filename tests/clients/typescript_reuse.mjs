// Checks that a TLS connection is reused if its response is read before Node.js has reported the end of the write.

import assert from "node:assert/strict";
import { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { Coordd } from "coordd";

const used = new Set();
let finishWrite;

// A process that is preempted after a write sees the events in this order.
TLSSocket.prototype._write = function (data, encoding, callback) {
  used.add(this);
  const written = new Promise((resolve) => Socket.prototype._write.call(this, data, encoding, resolve));
  finishWrite = () => written.then(callback);
};

const client = new Coordd();
for (let count = 0; count < 3; count++) {
  await client.get("key");
  await finishWrite();
}
await client.close();
assert.equal(used.size, 1);
