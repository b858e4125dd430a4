// Actions do what they say, and nothing if their target has changed.

import assert from "node:assert/strict";
import { BIG, MARKUP, acquire, addWaiter } from "./data.js";
import { STOPPED, act, click, panel, see, submit } from "./steps.js";

const Reason = "a test";

export async function aBreakFailsIfTheHolderHasChanged(t) {
  const { token } = await acquire(t, "handover", "first");
  const page = await t.open("locks/handover");
  await click(page, "Break");
  await see(page, "dialog", "first", `Coord-Fence: handover:${token}`);
  await t.api("POST", `locks/handover/release?token=${token}`);
  await acquire(t, "handover", "second", { mode: "shared" });
  await see(page, `${panel("Holders")} tr`, "second");
  await submit(page, { Reason });
  await see(page, "dialog .problem", "fenced");
  await click(page, "Cancel");

  await click(page, "Break");
  await acquire(t, "handover", "third", { mode: "shared" });
  await submit(page, { Reason });
  await see(page, "dialog .problem", "stale_token");
  assert.equal((await t.api("GET", "locks/handover")).holders.length, 2);
}

export async function theNextGrantWaitsForTheFormerHolderByDefault(t) {
  const page = await t.open();
  for (const label of ["Break", "Revoke"]) {
    const name = `waits-${label}`;
    const { lease, token } = await acquire(t, name, "old");
    await addWaiter(t, "locks", name, "new");
    await t.visit(page, label === "Revoke" ? `leases/${lease}` : `locks/${name}`);
    await click(page, label);
    await submit(page, { Reason });
    await see(page, "dialog .result", "The next grant waits");
    await click(page, "Close");
    await t.visit(page, `locks/${name}`);
    await see(page, ".facts", "Waiting for the former holder");
    await see(page, panel("Holders"), "taken away");
    await t.api("POST", `locks/${name}/release?token=${token}`).catch(() => {});
    await see(page, `${panel("Holders")} tr`, "new");
  }
}

export async function groupsAndRunsShowTheWaitForAFormerHolder(t) {
  await t.api("PUT", "groups/replaced?leader=true");
  for (const address of ["old:1", "new:1"]) await t.api("PUT", "groups/replaced/members/a", { address, ttl: "5m" });
  const page = await t.open("groups/replaced");
  await see(page, ".facts", "Waiting for the former holder");
  const { lease } = await t.api("POST", "once/taken-away/begin?ttl=1h");
  await t.api("DELETE", `leases/${lease}?assume_dead=false`);
  await t.visit(page, "more/once");
  await see(page, "tr", "taken-away", "revoking");
}

export async function aKeyEditDoesNotOverwriteAnotherWrite(t) {
  const { lease } = await t.api("POST", "leases?ttl=1h");
  await t.api("PUT", `kv/edit/me?lease=${lease}`, "one");
  const page = await t.open("keys?key=edit%2Fme");
  await click(page, "Edit");
  await page.locator("textarea").fill("mine");
  await t.api("PUT", `kv/edit/me?lease=${lease}`, "theirs\r\n");
  await see(page, "main pre", "theirs");
  await submit(page);
  await see(page, "dialog .problem", "precondition_failed");
  assert.equal(await page.locator("textarea").inputValue(), "mine");
  await click(page, "Cancel");

  await act(page, "Edit", { Value: "a\nb" });
  const entry = await t.api("GET", "kv/edit/me");
  assert.deepEqual([entry.value, entry.lease], ["a\r\nb", lease]);
  await see(page, ".facts", "Version3");
  await click(page, "Previous version");
  await see(page, "main pre", "theirs");
}

export async function namesWithSlashesAndMarkupStayText(t) {
  await acquire(t, MARKUP, MARKUP);
  await t.api("PUT", `kv/${encodeURIComponent(MARKUP)}`, MARKUP);
  const page = await t.open("locks");
  await click(page, MARKUP);
  await see(page, "h1", MARKUP);
  await act(page, "Break", { Reason: MARKUP });
  await see(page, `${panel("History")} tr`, "broken", MARKUP);
  await click(page, "Keys");
  await click(page, "a/");
  await click(page, MARKUP.slice(2));
  await see(page, "pre", MARKUP);
  assert.equal(await page.locator("main img").count(), 0);
  await act(page, "Delete", { Reason: `主机 ${MARKUP}` });
  await see(page, ".problem", "key_not_found");
  await t.visit(page, "keys?prefix=app%2F");
  await click(page, "\\xff");
  await see(page, "pre", "00 ff 41");
}

export async function queueActions(t) {
  await t.api("PUT", "queues/scratch?max_attempts=7");
  const page = await t.open("queues/scratch");
  await act(page, "Enqueue", { "Payload (JSON)": `[${BIG}]` });
  await see(page, `${panel("Tasks")} tr`, `[${BIG}]`);
  await act(page, "Edit settings", { lease: "2m", concurrency: "3" });
  const { config } = await t.api("GET", "queues/scratch");
  assert.deepEqual([config.lease_ms, config.concurrency, config.max_attempts], [120_000, 3, 7]);
  await see(page, `${panel("Settings")} .facts`, /Retain dead\s*–\s*Retain max\s*–/);
  await act(page, "Edit settings", { retain_dead: "14d", retain_max: "10000" });
  await see(page, `${panel("Settings")} .facts`, /Retain dead\s*14d\s*Retain max\s*10,000/);
  await act(page, "Pause");
  await see(page, ".facts", "paused");
  await click(page, "Purge");
  await see(page, "dialog h2", "1 ready task in scratch");
  assert.ok(await page.locator("dialog .danger").isDisabled());
  await t.api("POST", "queues/scratch/tasks", { payload: "not confirmed" });
  await submit(page, { Reason: "主机", "Type scratch to confirm": "scratch" });
  await see(page, "dialog", "Purged 1 task");
  assert.deepEqual((await t.api("GET", "queues/scratch/tasks?state=ready&payload=true")).tasks.map(({ payload }) => payload), ["not confirmed"]);
  assert.equal((await t.api("GET", "events?kind=action&limit=1")).events[0].reason, "主机");
  await t.api("DELETE", "queues/scratch?force=true");
}

export async function campaignOtherActionsOnLocksLeasesAndElections(t) {
  await acquire(t, "moved", "old");
  await addWaiter(t, "locks", "moved", "new");
  await t.api("POST", "elections/vote/campaign?candidate=old&ttl=1h");
  await addWaiter(t, "elections", "vote", "new");
  const page = await t.open();
  for (const route of ["elections/vote", "locks/moved"]) {
    await t.visit(page, route);
    await act(page, "Ask to yield", { Reason });
    await see(page, ".banner", "asked to yield", Reason);
    await act(page, "Transfer", { Reason, ...STOPPED });
    await see(page, `${panel("History")} tr`, "old", "transferred");
  }
  await page.locator(`${panel("Holders")} a[href^="#/leases/"]`).click();
  await act(page, "Revoke", { Reason });
  assert.deepEqual((await t.api("GET", "locks/moved")).holders, []);
  await t.visit(page, "elections/vote");
  await act(page, "Break", { Reason });
  await see(page, ".facts", "no leader");
}

export async function aStickyDrainOfAFailedMemberCanBeEnded(t) {
  await t.api("PUT", "groups/idle/members/m?ttl=1h");
  await t.api("POST", "groups/idle/members/m/drain?sticky=true");
  await t.api("POST", "groups/idle/members/m/fail");
  const page = await t.open("groups/idle");
  await see(page, "main", "The group has no eligible member.");
  await see(page, `${panel("Members")} tr`, "failed", "sticky");
  await act(page, "End drain");
  assert.equal((await t.api("GET", "groups/idle/members/m")).sticky, false);
  await t.api("DELETE", "groups/idle");
}

export async function campaignOtherActionsOnTasksSchedulesAndGroups(t) {
  await t.api("PUT", "schedules/hourly?queue=chores&every=1h");
  await t.api("PUT", "groups/pool/members/m1?ttl=1h");
  const page = await t.open("schedules/hourly");
  await act(page, "Edit settings", { every: "", cron: "0 0 1 1 *", payload: `{"n": ${BIG}}`, ttl: "1h" });
  await see(page, ".facts", "0 0 1 1 *");
  await act(page, "Run now");
  await act(page, "Pause");
  await act(page, "Resume");
  await page.locator(`${panel("Recent runs")} a`).click();
  await see(page, panel("Payload"), BIG);
  await act(page, "Cancel task", { Reason });
  await see(page, ".facts", "cancelled", Reason);
  await click(page, "chores");
  await act(page, "Drain");
  await see(page, ".facts", "draining");
  await act(page, "Resume");
  await see(page, ".facts", "active");
  await t.visit(page, "groups/pool");
  await act(page, "Edit settings", { eject: "50", eject_for: "45s", guard: "60" });
  const { config } = await t.api("GET", "groups/pool");
  assert.deepEqual([config.eject_ms, config.guard_percent], [45_000, 60]);
  for (const label of ["Drain", "End drain"]) await act(page, label);
  await act(page, "Fail", { Reason });
  await see(page, `${panel("Members")} tr`, "m1", "failed");
  await t.api("DELETE", "groups/pool?force=true");
}

export async function campaignOtherActionsOnKeysSmallPrimitivesAndAccess(t) {
  for (const path of ["counters/z?value=1", "latches/z?count=1", "breakers/z", "kv/tmp/deep/a", "kv/tmpx"]) await t.api("PUT", path);
  await t.api("POST", `once/z/complete?token=${(await t.api("POST", "once/z/begin?ttl=1h")).token}`);
  const page = await t.open("keys?prefix=tmp%2F");
  await act(page, "New key", { Key: "tmp/b", Value: "x" });
  await click(page, "Delete prefix");
  await see(page, "dialog h2", "2 keys with the prefix tmp/");
  await submit(page, { Reason, "Type tmp/ to confirm": "tmp/" });
  await click(page, "Close");
  assert.deepEqual((await t.api("GET", "kv?prefix=tmp")).keys.map(({ key }) => key), ["tmpx"]);
  for (const [kind, field] of [["counters", "value"], ["latches", "count"]]) {
    await t.visit(page, `more/${kind}/z`);
    await act(page, "Set", { [`New ${field}`]: "5", Reason });
    assert.equal((await t.api("GET", `${kind}/z`))[field], 5);
  }
  await t.visit(page, "more/once/z");
  await act(page, "Forget", { Reason });
  await t.visit(page, "more/breakers/z");
  await act(page, "Edit settings", { open_for: "1h" });
  await click(page, "Set state");
  await page.locator("dialog select").selectOption("open");
  await submit(page);
  await see(page, ".facts", "Stateopen", "Open for1h");

  await t.visit(page, "access");
  await act(page, "New policy", { Name: "viewer" });
  await click(page, "New token");
  await submit(page, { Name: "ada", Policies: "viewer, mail-team" });
  const token = await page.locator("dialog .result pre").innerText();
  const me = () => fetch(`${t.nodes.n1}/v1/auth/me`, { headers: { Authorization: `Bearer ${token}` } });
  assert.equal((await (await me()).json()).identity, "ada");
  await click(page, "Close");
  await act(page, "Revoke", { Reason }, page.locator("tr", { hasText: "ada" }));
  assert.equal((await me()).status, 401);
  await click(page, "Policies");
  await act(page, "Edit", { "Rules (JSON)": '[{"path": "/kv/x", "may": ["use"]}]' }, page.locator("tr", { hasText: "viewer" }));
  await see(page, "tr", "viewer", "use on /kv/x");
  await act(page, "Delete", { Reason }, page.locator("tr", { hasText: "viewer" }));
  await assert.rejects(t.api("GET", "auth/policies/viewer"), { code: "policy_not_found" });

  await t.visit(page, "");
  const [, follower] = await t.cluster("roles");
  await act(page, "Make leader", {}, page.locator(`${panel("Nodes")} tr`, { hasText: follower }));
  assert.equal(await t.cluster("wait_leader"), follower);
}
