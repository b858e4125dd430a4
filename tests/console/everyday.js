// Everyday tasks can be finished, and each reason reaches the audit trail.

import assert from "node:assert/strict";
import { MARKUP, acquire, addDeadTask, addWaiter } from "./data.js";
import { SKIP_WAIT, STOPPED, act, click, panel, see, submit } from "./steps.js";

const confirm = (name) => ({ Reason: `remove ${name}`, [`Type ${name} to confirm`]: name });

async function checkAudited(t, path, operation, reason) {
  const { events } = await t.api("GET", `events?kind=action&path=${encodeURIComponent(path)}`);
  assert.deepEqual([events[0]?.operation, events[0]?.by, events[0]?.reason], [operation, "admin", reason]);
}

export async function aKeyGetsATtlAndABinaryValueAndIsDeletedForAReason(t) {
  const page = await t.open("keys");
  const read = () => t.api("GET", "kv/daily");
  /** An action is conditional on the revision that the page shows. */
  const shown = async () => see(page, ".facts", String((await read()).revision));
  const choose = (...bytes) => page.getByLabel("File").setInputFiles({ name: "a.json", mimeType: "application/json", buffer: Buffer.from(bytes) });
  await click(page, "New key");
  await choose(0, 255, 13);
  await t.screenshot(page, "new-key");
  await submit(page, { Key: "daily", Value: "both", TTL: "1h" });
  await see(page, "dialog .problem", "not both");
  await submit(page, { Value: "" });
  await page.locator("dialog").waitFor({ state: "detached" });
  await t.visit(page, "keys?key=daily");
  await see(page, panel("Value"), "00 ff 0d", "use Upload");
  await t.screenshot(page, "binary-key");
  const [download] = await Promise.all([page.waitForEvent("download"), click(page, "Download")]);
  assert.deepEqual([...Buffer.concat(await (await download.createReadStream()).toArray())], [0, 255, 13]);

  await act(page, "Set TTL", { TTL: "3d" });
  await shown();
  await click(page, "Upload");
  await choose(111, 107);
  await submit(page);
  await see(page, "main pre", "ok");
  assert.ok((await read()).expires_in_ms > 2 * 86_400_000);
  await shown();
  await act(page, "Set TTL", { TTL: "" });
  assert.deepEqual([(await read()).value, (await read()).lease], ["ok", null]);

  await shown();
  await page.getByRole("button", { name: "Delete" }).press("Enter");
  for (const [Reason, error] of [[" \u00a0", "only white space"], ["é".repeat(128), "longer than 255 bytes"]]) {
    await submit(page, { Reason });
    await see(page, "dialog .problem", error);
  }
  await page.getByLabel("Reason").fill(" 主机 ");
  await page.keyboard.press("Enter");
  await see(page, "dialog .result", "deleted");
  await t.visit(page, "events?path=/kv/daily");
  await see(page, "tr", "kv.delete", "/kv/daily", "admin", "主机");
  await t.screenshot(page, "audited");
}

export async function objectsAreCreatedCheckedAndDeleted(t) {
  const page = await t.open("schedules");
  await click(page, "New schedule");
  await submit(page, { Name: "nightly-report", queue: "daily", cron: "30 3 1 1 *", time_zone: "Asia/Kolkata" });
  await see(page, "dialog .problem", "already exists");
  await t.screenshot(page, "new-schedule");
  await t.checkAccessibility(page);
  await submit(page, { Name: "daily" });
  await page.locator("dialog .result a").press("Enter");
  await see(page, `${panel("Next runs")} tr:nth-child(5)`, /1 Jan \d+, 03:30:00 GMT\+5:30/);
  await t.screenshot(page, "schedule");
  for (const [time_zone, expected] of [["GMT-3:30", "03:30:00 GMT-3:30"], ["AAA-2", "01:30:00 UTC"]]) {
    await t.api("PATCH", "schedules/daily", { time_zone });
    await see(page, panel("Next runs"), expected);
  }
  await act(page, "Delete", confirm("daily"));
  await checkAudited(t, "/schedules/daily", "schedule.delete", "remove daily");

  for (const [noun, fields] of [["queue", { max_attempts: "3" }], ["group", { shards: "4" }]]) {
    await t.visit(page, `${noun}s`);
    await act(page, `New ${noun}`, { Name: "daily", ...fields });
    assert.equal(String((await t.api("GET", `${noun}s/daily`)).config[Object.keys(fields)[0]]), Object.values(fields)[0]);
    await t.visit(page, `${noun}s/daily`);
    await act(page, "Delete", confirm("daily"));
    await see(page, ".problem", `${noun}_not_found`);
  }

  await t.visit(page, "storage");
  await act(page, "New quota", { Name: "daily" });
  await act(page, "Edit settings", { max_bytes: "2048" });
  await see(page, `${panel("Quotas")} tr`, "/kv/team-a/*", "2 KiB");
  await t.screenshot(page, "quotas");
  await act(page, "Delete", confirm("daily"));
  await see(page, panel("Quotas"), "no storage quotas");

  await t.api("PUT", "counters/daily?value=1");
  await t.visit(page, "more/counters/daily");
  await act(page, "Set", { "New value": "5", Reason: "recount" });
  await checkAudited(t, "/counters/daily", "counter.set", "recount");
  await act(page, "Delete", confirm("daily"));
  await checkAudited(t, "/counters/daily", "counter.delete", "remove daily");
}

export async function aWaitForAFormerHolderIsShownAndCanBeEnded(t) {
  await acquire(t, "daily", "first");
  for (const owner of ["second", "third"]) await addWaiter(t, "locks", "daily", owner);
  const page = await t.open("locks/daily");
  await act(page, "Ask to yield", { Reason: "please" });
  await checkAudited(t, "/locks/daily", "lock.yield", "please");
  await act(page, "Transfer", { Reason: "moved", ...STOPPED });
  await checkAudited(t, "/locks/daily", "lock.transfer", "moved");
  await see(page, `${panel("Holders")} tr`, "second");
  await act(page, "Break", { Reason: "frozen" });
  await see(page, ".facts", "Waiting for the former holder");
  await t.screenshot(page, "former-holder");
  await act(page, "End the wait", { Reason: "powered off", ...STOPPED });
  await see(page, `${panel("Holders")} tr`, "third");

  await t.api("POST", "queues/running/tasks", {});
  const [{ id }] = (await t.api("POST", "queues/running/claim?ttl=1h")).tasks;
  await t.visit(page, `queues/running/tasks/${id}`);
  await act(page, "Cancel task", { Reason: "host is gone", ...SKIP_WAIT });
  assert.equal((await t.api("GET", `queues/running/tasks/${id}`)).state, "cancelled");
  await checkAudited(t, "/queues/running", "queue.cancel", "host is gone");
  await t.api("POST", "queues/running/tasks", {});
  await t.api("POST", "queues/running/claim?ttl=1h");
  await t.visit(page, "queues/running?state=claimed");
  await click(page, "Delete");
  await submit(page, confirm("running"));
  await see(page, "dialog .result", "The next grant waits");
}

export async function aWorkerIsFoundAmongManyAndADeadLetterQueueIsRedriven(t) {
  await t.api("PUT", "queues/crowd?dead_letter=crowd-dead");
  for (const payload of ["1", "2"]) await addDeadTask(t, "crowd", payload, "failed");
  const work = (index) => [{ op: "queue.enqueue", queue: "crowd" }, { op: "queue.claim", queue: "crowd", worker: `w${1000 + index}`, ttl: "1h" }];
  await t.api("POST", "txn", { then: Array.from({ length: 105 }, (_, index) => work(index)).flat() });
  const page = await t.open("queues/crowd");
  await page.locator(panel("Workers")).getByRole("link", { name: "Next page" }).press("Enter");
  await see(page, `${panel("Workers")} tr`, "w1104");
  await page.getByLabel("Worker prefix").fill("w1003");
  await see(page, `${panel("Workers")} tbody tr:only-child`, "w1003");
  await t.screenshot(page, "workers");

  await t.until(async () => (await t.api("GET", "queues/crowd-dead")).ready === 2);
  await t.visit(page, "queues/crowd-dead");
  await t.screenshot(page, "dead-letters");
  await click(page, "Redrive all");
  await submit(page);
  await see(page, "dialog .result", "Redrove 2 tasks");
  assert.equal((await t.api("GET", "queues/crowd")).ready, 2);
  for (const queue of ["crowd", "crowd-dead"]) await t.api("DELETE", `queues/${queue}?force=true&assume_dead=true`);
}

export async function aCustomersTaskGroupIsFoundCountedPausedAndCancelled(t) {
  const tasks = (group, length) => Array.from({ length }, () => ({ group }));
  await t.api("POST", "queues/tenants/tasks", tasks(MARKUP, 3));
  await t.api("POST", "queues/tenants/claim?ttl=1h");
  await t.api("POST", "queues/tenants/tasks", tasks("other", 2));
  const read = (group) => t.api("GET", `queues/tenants/groups/${encodeURIComponent(group)}`);
  const page = await t.open("queues/tenants");
  await page.getByLabel("Group prefix").fill("a/");
  await see(page, `${panel("Task groups")} tbody tr:only-child`, MARKUP, "active21");
  await t.screenshot(page, "task-groups");
  await page.locator(`${panel("Task groups")} tbody a`).press("Enter");
  await see(page, ".facts", "Unfinished tasks3");
  await act(page, "Pause");
  await act(page, "Edit settings", { concurrency: "5" });
  await see(page, ".facts", "paused");
  await see(page, panel("Settings"), "Concurrency5Rateno limit (as the queue)");
  await t.screenshot(page, "task-group");
  await t.checkAccessibility(page);

  await click(page, "Cancel tasks");
  await t.screenshot(page, "cancel-group");
  await submit(page, confirm(MARKUP));
  await see(page, "dialog .result", "Cancelled 2 tasks. Asked workers to stop 1 running task.");
  await click(page, "Close");
  await checkAudited(t, "/queues/tenants", "queue.cancel_many", `remove ${MARKUP}`);
  await t.api("DELETE", `queues/tenants/tasks/${(await t.api("GET", "queues/tenants/tasks?group=other")).tasks[0].id}`);
  await t.api("POST", "queues/tenants/cancel", { group: MARKUP, assume_dead: true }); // Otherwise the count would change when the grace ends.
  await page.getByRole("link", { name: "Cancelled 3" }).click();
  await see(page, `${panel("Tasks")} tbody tr:nth-child(3):last-child`);
  await act(page, "Purge", confirm("tenants"));
  const [own, other] = [await read(MARKUP), await read("other")];
  assert.deepEqual([own.cancelled, other.cancelled, other.ready, other.paused], [0, 1, 1, false]);
  await t.visit(page, "queues/tenants?groups=paused");
  await see(page, `${panel("Task groups")} tbody tr:only-child`, MARKUP);
  await t.api("DELETE", "queues/tenants?force=true&assume_dead=true");
}

export async function aNewUserIsToldAboutInitAndTheToken(t) {
  const waiting = await t.newTab("", { base: await t.stage("start_without_init"), token: null });
  await see(waiting, ".banner code", "coordd init");
  await t.screenshot(waiting, "init");
  const page = await t.newTab("", { token: null });
  await see(page, ".sign-in pre", "cat /etc/coordd/admin-token");
  await t.screenshot(page, "sign-in");
}
