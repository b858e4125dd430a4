// The wait-for graph leads to the real blocker.

import assert from "node:assert/strict";
import { acquire, addWaiter } from "./data.js";
import { see } from "./steps.js";

export async function theGraphFollowsANestedLockToTheBlocker(t) {
  await acquire(t, "inner", "blocker");
  await t.stage("nest_locks", t.nodes.n1, "outer", "inner");
  await t.until(async () => (await t.api("GET", "locks/inner")).waiters.length);
  await addWaiter(t, "locks", "outer", "victim");
  const [{ owner }] = (await t.api("GET", "locks/outer")).holders;
  const page = await t.open("locks/outer");
  await see(page, ".sentences li", `victim waits for outer, held by ${owner}.`);
  await see(page, ".sentences li", owner, "for inner, held by blocker.");
  assert.equal(await page.locator(".graph .edge:is(.bad, [stroke-dasharray])").count(), 0);
  await t.screenshot(page, "nested-locks");
}

export async function aLockBeyondTheFirstPageHasItsGraph(t) {
  const page = await t.newTab("nowhere");
  await page.route(/\/v1\/locks\?waiting=true/, (route) => route.continue({ url: route.request().url().replace(/limit=\d+/, "limit=1") }));
  await t.visit(page, "locks/db%2Fmigrate");
  await see(page, ".sentences li", "wait for db/migrate, held by deploy-7f3a.");
}
