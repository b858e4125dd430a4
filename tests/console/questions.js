// The questions of an engineer on call. Each is answered from the overview in a fixed number of clicks.

import assert from "node:assert/strict";
import { BIG, acquire, addDeadTask, addWaiter } from "./data.js";
import { SKIP_WAIT, click, panel, see, submit } from "./steps.js";

export async function theOverviewAnswersWithoutAClick(t) {
  const page = await t.open();
  await see(page, ".banner", "is the leader in term");
  await see(page, `${panel("Needs attention")} tr`, "payments", "open");
  await t.until(async () => page.locator(`${panel("Nodes")} tr`, { hasText: await t.cluster("wait_leader") }).getByText("leader", { exact: true }).count());
  await see(page, `${panel("Nodes")} tr`, "n2", "peer 127.", "yes");
  await see(page, `${panel("Latest events")} tr`, "admin");
  await see(page, `${panel("Needs attention")} tr`, "mail", "2 dead tasks");
  await see(page, `${panel("Needs attention")} tr`, "web", "1 failed member");
  await click(page, "mail");
  await see(page, ".facts", /Oldest ready task\d/);
  await see(page, `${panel("Workers")} tr`, "mailer-2");
  await see(page, ".plot", "Tasks per minute", /Enqueued \d/);
}

export async function deadTasksAreExplainedInOneClickAndRedrivenInThree(t) {
  await addDeadTask(t, "invoices", "1", "the older error");
  await addDeadTask(t, "invoices", "2", "the newer error");
  const page = await t.open();
  await click(page.locator("tr", { hasText: "invoices" }), "2 dead tasks");
  await see(page, `${panel("Tasks")} tbody tr:first-child`, "the newer error");
  await click(page, "Redrive");
  await see(page, "dialog h2", "2 dead tasks in invoices");
  await submit(page);
  await see(page, "dialog", "Redrove 2 tasks");
  assert.equal((await t.api("GET", "queues/invoices")).ready, 2);
  await t.api("DELETE", "queues/invoices?force=true");
}

export async function aLockIsExplainedInTwoClicksAndFreedInFour(t) {
  await acquire(t, "stuck", "frozen-host");
  await addWaiter(t, "locks", "stuck", "next-host");
  const page = await t.open();
  await click(page, "Locks");
  await see(page, ".sentences li", "possible deadlock", "billing-1 waits for accounts/42, held by billing-2");
  assert.equal(await page.locator(".graph .edge.bad").count(), 4);
  assert.equal(await page.locator(".graph .edge[stroke-dasharray]").count(), 2);
  await click(page, "stuck");
  await see(page, `${panel("Holders")} tr`, "frozen-host");
  await see(page, `${panel("Waiters")} tr`, "next-host");
  await see(page, ".sentences", /^next-host waits for stuck, held by frozen-host.$/);
  await click(page, "Break");
  await submit(page, { Reason: "主机 is frozen", ...SKIP_WAIT });
  await see(page, `${panel("Holders")} tr`, "next-host");
  await click(page, "Events");
  await see(page, "tr", "lock.break", "/locks/stuck", "admin", "主机 is frozen");
}

export async function clientsElectionsSchedulesBreakersAndMembers(t) {
  const page = await t.open();
  await click(page, "Leases");
  await page.getByLabel("Owner prefix").fill("billing-1");
  await see(page, "tbody:not(:has(tr:nth-child(3)))", "/locks/accounts/17", "/locks/accounts/42 waiting");
  await click(page, "Elections");
  await see(page, "tr", "scheduler", "sched-a", "10.0.3.7:9000");
  await click(page, "Schedules");
  await see(page, "tr", "nightly-report", "manual");
  await click(page, "More");
  await see(page, "tr", "payments", "open");
  await click(page, "Groups");
  await click(page, "web");
  await see(page, `${panel("Members")} tr`, "web-3", "failed");
  await see(page, `${panel("Shards")} tr`, "moving", "web-2", "web-1");
}

export async function theJumpBoxFindsATaskAndAKeyWithExactNumbers(t) {
  const [{ id }] = (await t.api("GET", "queues/mail/tasks?state=dead")).tasks;
  const page = await t.open();
  await see(page, "h1", "Overview");
  await page.keyboard.press("/");
  await page.keyboard.type(id);
  await page.getByRole("option", { name: `mail/${id} (dead)` }).click();
  await see(page, panel("Payload"), `"account": ${BIG}`);
  await see(page, `${panel("Attempts")} tr`, "mailer-1", "failed", "SMTP 550");
  await page.keyboard.press("/");
  await page.keyboard.type("app/con");
  await page.getByRole("option", { name: "app/config" }).waitFor();
  await page.keyboard.press("Enter");
  await click(page, "JSON");
  await see(page, "pre", new RegExp(`\\n  "account": ${BIG}\\n`));
}
