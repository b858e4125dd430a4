// Actions stay safe if their target changes at the last moment, a response is lost, or the user clicks twice or cancels.

import assert from "node:assert/strict";
import { addDeadTask } from "./data.js";
import { act, click, loseResponse, onNextWrite, panel, see, submit } from "./steps.js";

const Reason = "a test";

/** Submits an action, and runs `change` after the console's own check but before the write reaches the node. */
async function race(t, route, label, fields, change) {
  const page = await t.newTab(route);
  await click(page.locator("main"), label);
  await onNextWrite(page, (write) => change().then(() => write.continue()));
  await submit(page, fields);
  await see(page, "dialog", "nothing was done");
}

export async function creatingNeverReplacesWhatAnotherClientHasJustCreated(t) {
  const page = await t.open();
  for (const [route, label, path, theirs, fields] of [
    ["schedules", "New schedule", "schedules/raced", { queue: "theirs", cron: "0 0 1 1 *" }, { queue: "mine", every: "1d" }],
    ["access", "New policy", "auth/policies/raced", { rules: [{ path: "/kv/theirs", may: ["read"] }] }, {}],
  ]) {
    await t.visit(page, route);
    await click(page, label);
    await onNextWrite(page, (write) => t.api("PUT", path, theirs).then(() => write.continue()));
    await submit(page, { Name: "raced", ...fields });
    await see(page, "dialog .problem", "already exists");
    assert.match(JSON.stringify(await t.api("GET", path)), /theirs/);
    await t.api("DELETE", path);
  }
}

export async function campaignARemovalFailsIfTheMemberHasRejoined(t) {
  const join = () => t.api("PUT", "groups/rejoined/members/m?ttl=1h");
  await join();
  await t.api("POST", "groups/rejoined/members/m/fail");
  const page = await t.open("groups/rejoined");
  await click(page, "Remove");
  await join();
  await submit(page, { Reason });
  await see(page, "dialog", "nothing was done");
  assert.notEqual((await t.api("GET", "groups/rejoined/members/m")).state, "left");
  await t.api("DELETE", "groups/rejoined?force=true&assume_dead=true");
}

export async function campaignADrainFailsIfTheMemberHasRejoined(t) {
  const join = () => t.api("PUT", "groups/raced/members/m?ttl=1h");
  await join();
  await race(t, "groups/raced", "Drain", {}, () => t.api("POST", "groups/raced/members/m/fail").then(join));
  assert.notEqual((await t.api("GET", "groups/raced/members/m")).state, "draining");
  await act(await t.open("groups/raced"), "Drain");
  assert.equal((await t.api("GET", "events?kind=action&limit=1")).events[0].operation, "group.drain");
  await t.api("DELETE", "groups/raced?force=true");
}

export async function campaignABreakFailsIfASharedLockHasGainedAHolder(t) {
  const acquire = () => t.api("POST", "locks/raced/acquire?mode=shared&ttl=1h");
  await acquire();
  await race(t, "locks/raced", "Break", { Reason }, acquire);
  assert.equal((await t.api("GET", "locks/raced")).holders.length, 2);
}

export async function campaignABreakFailsIfAnExclusiveLockHasBecomeShared(t) {
  const { lease } = await t.api("POST", "locks/downgraded/acquire?ttl=1h");
  const share = (query) => t.api("POST", `locks/downgraded/acquire?mode=shared&${query}`);
  await race(t, "locks/downgraded", "Break", { Reason }, () => share(`lease=${lease}`).then(() => share("ttl=1h")));
  assert.equal((await t.api("GET", "locks/downgraded")).holders.length, 2);
}

export async function campaignACancellationFailsIfAnotherWorkerHasTheTask(t) {
  const { id } = await t.api("POST", "queues/raced/tasks", { payload: 1 });
  const claim = async () => (await t.api("POST", "queues/raced/claim?ttl=1h")).tasks[0];
  const path = `queues/raced/tasks/${id}`;
  await race(t, path, "Cancel task", { Reason }, claim);
  const { token } = await t.api("GET", path);
  await race(t, path, "Cancel task", { Reason }, () => t.api("POST", `${path}/release`, { token }).then(claim));
  assert.equal((await t.api("GET", path)).cancel_requested, false);
  await act(await t.open(path), "Cancel task", { Reason });
  assert.equal((await t.api("GET", path)).cancel_reason, Reason);
  await t.api("DELETE", "queues/raced?force=true");
}

export async function campaignForgettingFailsIfTheJobHasRunAgain(t) {
  const run = async () => t.api("POST", `once/raced/complete?token=${(await t.api("POST", "once/raced/begin?ttl=1h")).token}`);
  await run();
  await race(t, "more/once/raced", "Forget", { Reason }, () => t.api("DELETE", "once/raced").then(run));
  assert.equal((await t.api("GET", "once/raced")).state, "done");
}

export async function campaignSettingACounterFailsIfItHasChanged(t) {
  await t.api("PUT", "counters/raced?value=1");
  await race(t, "more/counters/raced", "Set", { Reason, "New value": "7" }, () => t.api("POST", "counters/raced/add"));
  assert.equal((await t.api("GET", "counters/raced")).value, 2);
}

export async function campaignSettingACounterOrLatchKeepsItsTtl(t) {
  for (const [kind, field] of [["counters", "value"], ["latches", "count"]]) {
    await t.api("PUT", `${kind}/expiring?${field}=1&ttl=1h`);
    await act(await t.open(`more/${kind}/expiring`), "Set", { Reason, [`New ${field}`]: "7" });
    assert.ok((await t.api("GET", `${kind}/expiring`)).expires, kind);
  }
}

export async function campaignALeaseCanBeRevokedWhileItsClientIsBusy(t) {
  const { lease } = await t.api("POST", "leases?ttl=1h");
  const page = await t.open(`leases/${lease}`);
  await click(page, "Revoke");
  await t.api("POST", `locks/busy/acquire?lease=${lease}`);
  await submit(page, { Reason });
  await see(page, "dialog", "has been revoked");
}

export async function campaignARetryChecksItsTargetAgain(t) {
  await t.api("PUT", "latches/retried?count=1");
  const page = await t.newTab("more/latches/retried");
  await click(page, "Set");
  await onNextWrite(page, (route) => route.abort());
  await submit(page, { Reason, "New count": "7" });
  await see(page, "dialog .problem", "unreachable");
  await t.api("PUT", "latches/retried?count=2");
  await submit(page);
  await see(page, "dialog", "has changed", "may have been applied");
  assert.equal((await t.api("GET", "latches/retried")).count, 2);
}

export async function campaignALostResponseNeverRepeatsAnAction(t) {
  await t.api("PUT", "queues/lost");
  const page = await t.newTab("queues/lost");
  await click(page, "Enqueue");
  await onNextWrite(page, loseResponse);
  await submit(page);
  await see(page, "dialog .problem", "unreachable");
  await onNextWrite(page, (route) => route.fulfill({ status: 429, json: { code: "rate_limited", detail: "slow down" } }));
  await submit(page);
  await see(page, "dialog .problem", "rate_limited");
  await submit(page);
  await see(page, "dialog", "has been enqueued");
  assert.equal((await t.api("GET", "queues/lost")).ready, 1);

  await click(page, "Close");
  await click(page, "Purge");
  await onNextWrite(page, loseResponse);
  await submit(page, { Reason, "Type lost to confirm": "lost" });
  await see(page, "dialog .problem", "unreachable");
  assert.ok(await page.locator("dialog").getByLabel("Reason").isDisabled());
  await t.api("POST", "queues/lost/tasks", { payload: "not confirmed" });
  await submit(page);
  await see(page, "dialog", "Purged 1 task");
  assert.equal((await t.api("GET", "queues/lost")).ready, 1);
  await t.api("DELETE", "queues/lost?force=true");
}

export async function campaignATokenWhoseSecretWasLostIsExplained(t) {
  const page = await t.newTab("access");
  await click(page, "New token");
  await onNextWrite(page, loseResponse);
  await submit(page, { Name: "lost", Policies: "mail-team" });
  await see(page, "dialog .problem", "unreachable");
  await submit(page);
  await see(page, "dialog .result", "Revoke the token");
}

export async function campaignClosingTheDialogStopsAPurge(t) {
  const then = Array.from({ length: 126 }, () => ({ op: "queue.enqueue", queue: "long", payload: 1 }));
  for (let batch = 0; batch < 8; batch++) await t.api("POST", "txn", { then });
  const page = await t.newTab("queues/long");
  await click(page, "Purge");
  await onNextWrite(page, async (route) => {
    await page.keyboard.press("Escape");
    await page.locator("dialog").waitFor({ state: "detached" });
    await route.continue();
  });
  await submit(page, { Reason, "Type long to confirm": "long" });
  await see(page, ".tabs a", /^Ready \d$/);
  assert.equal((await t.api("GET", "queues/long")).ready, 8);
  await t.api("DELETE", "queues/long?force=true");
}

export async function campaignADeniedPurgeReportsItsEarlierBatches(t) {
  const then = Array.from({ length: 126 }, () => ({ op: "queue.enqueue", queue: "halted", payload: 1 }));
  for (let batch = 0; batch < 8; batch++) await t.api("POST", "txn", { then });
  const allow = (...may) => t.api("PUT", "auth/policies/purger", { rules: [{ path: "/queues/halted", may }] });
  await allow("read", "manage");
  const page = await t.newTab("queues/halted", { token: (await t.api("POST", "auth/tokens?name=purger&policies=purger")).token });
  await click(page, "Purge");
  await onNextWrite(page, async (route) => {
    const response = await route.fetch();
    await allow("read");
    await route.fulfill({ response });
  });
  await submit(page, { Reason, "Type halted to confirm": "halted" });
  await see(page, "dialog .problem", "forbidden");
  const shown = await page.locator("dialog [role=alert]").innerText();
  assert.match(shown, /already purged 1,000 tasks/);
  assert.doesNotMatch(shown, /changed nothing/);
  await t.api("DELETE", "queues/halted?force=true");
}

export async function campaignANewPolicyDoesNotReplaceAnExistingOne(t) {
  const { rules } = await t.api("PUT", "auth/policies/taken", { rules: [{ path: "/kv/taken", may: ["use"] }] });
  const page = await t.open("access");
  await click(page, "New policy");
  await submit(page, { Name: "taken" });
  await see(page, "dialog .problem", "already exists");
  assert.deepEqual((await t.api("GET", "auth/policies/taken")).rules, rules);
}

export async function campaignADoubleClickActsOnceAndNeverConfirms(t) {
  await t.api("PUT", "queues/twice");
  const page = await t.open("queues/twice");
  await click(page, "Enqueue");
  const confirm = page.locator("dialog .primary");
  // On a small screen, the second click on a page's button can land on the button of the dialog that the first click opened.
  await confirm.hover();
  await page.mouse.down({ clickCount: 2 });
  await page.mouse.up({ clickCount: 2 });
  await page.getByLabel("Payload (JSON)").fill('"confirmed"');
  await confirm.dblclick();
  await see(page, "dialog", "has been enqueued");
  assert.deepEqual((await t.api("GET", "queues/twice/tasks?payload=true")).tasks.map(({ payload }) => payload), ["confirmed"]);
  await t.api("DELETE", "queues/twice?force=true");
}

export async function campaignRedrivingOneTaskAndDeadLetters(t) {
  await t.api("PUT", "queues/source?dead_letter=letters");
  const ids = [];
  for (const payload of ["1", "2", "3"]) ids.push(await addDeadTask(t, "source", payload, "failed"));
  const page = await t.open(`queues/source/tasks/${ids[0]}`);
  await act(page, "Redrive");
  await see(page, ".facts", "Stateready");
  await t.visit(page, `queues/letters/tasks/${(await t.api("GET", "queues/letters/tasks?state=ready")).tasks[0].id}`);
  await act(page, "Redrive");
  await t.visit(page, "queues/source?state=dead");
  await act(page, "Redrive");
  assert.deepEqual([(await t.api("GET", "queues/source")).ready, (await t.api("GET", "queues/letters")).ready], [3, 0]);
  for (const queue of ["source", "letters"]) await t.api("DELETE", `queues/${queue}?force=true`);
}

export async function campaignForcingFailuresEndsTheGuard(t) {
  await t.api("PUT", "groups/mass?guard_min=1&guard_max=1h");
  await t.api("POST", "txn", { then: [..."abcdef"].map((id) => ({ op: "group.join", group: "mass", id, ttl: "1s" })) });
  await t.until(async () => (await t.api("GET", "groups/mass")).guarded === 5);
  const page = await t.open("groups/mass");
  await act(page, "Force failures", { Reason });
  await see(page, ".facts", "Failed6");
  await see(page, `${panel("Members")} tr`, "failed");
  await t.api("DELETE", "groups/mass?force=true");
}
