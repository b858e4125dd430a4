import assert from "node:assert/strict";
import { test } from "node:test";
import { Coordd, defineTask, Lost, Retry } from "coordd";
import { startNode } from "coordd/testing";

const c = new Coordd();
const report = defineTask("report", { queue: "reports" }, (_: null, task) => {
  if (task.attempt <= 3) throw new Retry("the database is busy");
  return "sent";
});

test("the nightly job is retried", async () => {
  await using node = await startNode();
  await c.schedule("nightly", report, null, { cron: "0 3 * * *" });
  await node.advance("24h");
  for (let attempt = 1; attempt <= 4; attempt++) {
    await node.drain([report]);
    await node.advance("1m"); // This skips the backoff.
  }
  assert.equal(await c.result(report, "1", { wait: 0 }), "sent");
});

test("a lost lock", async () => {
  await using node = await startNode();
  const held = await c.lock("billing");
  await node.lose("lock", "billing");
  assert.throws(() => held.check(), Lost);
});
