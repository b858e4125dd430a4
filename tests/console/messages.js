// Every message is true. The console tells "nothing" from "you may not see it", and "failed" from "the outcome is unknown".

import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { addDeadTask } from "./data.js";
import { click, loseResponse, onNextWrite, panel, see, submit } from "./steps.js";

const VALUE_MAX = 1_572_864;

export async function creatingAKeyThatExistsBlamesNoOtherClient(t) {
  const page = await t.open("keys");
  await click(page, "New key");
  await submit(page, { Key: "app/config" });
  await see(page, "dialog [role=alert]", "This key already exists");
}

export async function aRetryNeverDeniesWhatALostResponseHasDone(t) {
  const page = await t.open();
  async function setTwice(kind, field) {
    await t.api("PUT", `${kind}/lost?${field}=1`);
    await t.visit(page, `more/${kind}/lost`);
    await click(page, "Set");
    await onNextWrite(page, loseResponse);
    await submit(page, { Reason: "a test", [`New ${field}`]: "7" });
    await see(page, "dialog .problem", "unreachable");
    await submit(page);
  }
  await setTwice("counters", "value");
  await page.locator("dialog").waitFor({ state: "detached" });
  await see(page, ".facts", "Value7");
  await setTwice("latches", "count");
  await see(page, "dialog [role=alert]", "has changed", "may have been applied");
  assert.doesNotMatch(await page.locator("dialog [role=alert]").innerText(), /nothing/i);
}

export async function aRepeatedCreationDoesNotMistakeItsObjectForAnother(t) {
  const page = await t.open("schedules");
  await click(page, "New schedule");
  for (const [fields, error] of [
    [{ Name: "..", queue: "lost" }, "cannot address"],
    [{ Name: "lost", every: "often" }, /^bad_field every /],
    [{ every: "" }, "exactly one of cron and every"],
  ]) {
    await submit(page, fields);
    await see(page, "dialog .problem", error);
  }
  await onNextWrite(page, loseResponse);
  await submit(page, { cron: "0 0 1 1 *" });
  await see(page, "dialog .problem", "unreachable");
  await submit(page);
  await see(page, "dialog .result", "has been created");
  await t.api("DELETE", "schedules/lost");
}

export async function aFileThatCannotBeSentIsNoUnknownOutcome(t) {
  const directory = await mkdtemp(join(tmpdir(), "console-"));
  const file = join(directory, "value");
  const page = await t.open("keys");
  await click(page, "New key");
  await writeFile(file, "gone");
  await page.getByLabel("File").setInputFiles(file);
  await see(page, "dialog pre", "@FILE");
  await rm(directory, { recursive: true });
  await submit(page, { Key: "upload" });
  await see(page, "dialog .problem", "could not be read");
  const choose = (size) => page.getByLabel("File").setInputFiles({ name: `${size}`, mimeType: "image/png", buffer: Buffer.alloc(size, 255) });
  await choose(VALUE_MAX + 1);
  await submit(page);
  await see(page, "dialog .problem", "at most 1,572,864 bytes");
  await choose(VALUE_MAX);
  await submit(page);
  await page.locator("dialog").waitFor({ state: "detached" });
  assert.ok((await t.api("GET", "kv/upload")).value.base64 === Buffer.alloc(VALUE_MAX, 255).toString("base64"));
  await t.api("DELETE", "kv/upload");
}

export async function whatATokenMayNotReadIsNotReportedAsAbsent(t) {
  await t.api("PUT", "auth/policies/few-rights", { rules: ["/kv/unused/", "/locks/unused"].map((path) => ({ path, may: ["read"] })) });
  const page = await t.newTab("", { token: (await t.api("POST", "auth/tokens?name=few-rights&policies=few-rights")).token });
  await see(page, panel("Needs attention"), "You may not read all queues, locks, groups");
  await see(page, ".totals", "only what you may read");
  await t.screenshot(page, "few-rights");
  for (const route of ["", "queues", "locks", "leases", "groups", "keys", "keys?prefix=app", "more/counters"]) {
    await t.visit(page, route);
    assert.doesNotMatch(await page.locator("main").innerText(), /No queue|No client|No key|There are no/, route);
  }
  await t.visit(page, "keys?prefix=unused/");
  await see(page, "main", "No key has this prefix");
}

export async function aRedrivenTaskHasItsWholeRetryBudget(t) {
  await t.api("PUT", "queues/budget?max_attempts=2");
  const id = await addDeadTask(t, "budget", "1", "failed");
  await t.api("POST", `queues/budget/redrive?id=${id}`);
  const page = await t.open(`queues/budget/tasks/${id}`);
  await see(page, ".facts", "Attempts1Retry budget used0 of 2");
  await t.screenshot(page, "redriven");
  await t.api("DELETE", "queues/budget?force=true");
}

export async function aFailedMemberHasNoHealth(t) {
  const page = await t.open("groups/web");
  await see(page, `${panel("Members")} tr`, "web-2", "pass");
  assert.doesNotMatch(await page.locator(`${panel("Members")} tr`, { hasText: "web-3" }).innerText(), /pass/);
  await t.screenshot(page, "failed-member");
}

export async function aRunLeadsToItsTaskAfterTheScheduleHasChangedItsQueue(t) {
  await t.api("PUT", "schedules/moved", { queue: "former", cron: "0 0 1 1 *" });
  const { id } = await t.api("POST", "schedules/moved/run");
  await t.api("PATCH", "schedules/moved", { queue: "latter" });
  await t.until(() => t.api("GET", `queues/former/tasks/${id}?consistency=stale`).catch(() => null));
  const page = await t.open("schedules/moved");
  await click(page, id);
  await page.waitForURL(`**/queues/former/tasks/${id}`);
  await see(page, ".facts", "Schedulemoved");
  await t.api("DELETE", "schedules/moved");
  await t.api("DELETE", "queues/former?force=true");
  await t.visit(page, `queues/mail/tasks/${id}`);
  await see(page, ".problem", "task_not_found");
}
