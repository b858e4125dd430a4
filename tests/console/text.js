// Users' text means the same on the screen, in a request and in a shell.

import assert from "node:assert/strict";
import { exec } from "node:child_process";
import { promisify } from "node:util";
import { acquire, addWaiter, MARKUP } from "./data.js";
import { STOPPED, act, click, panel, see, submit } from "./steps.js";

const HOSTILE = "javascript:alert(1)/../'\"$(false)`false`\\n%s %2F#?[1]{a,b}!";
const OVERRIDE = "\u202e";

/** Runs the dialog's equivalent command. A terminal would interpret control characters in pasted text. */
async function paste(t, page) {
  const command = await page.locator("dialog pre").textContent();
  assert.doesNotMatch(command, /[^\P{Cc}\n]/u);
  await promisify(exec)(command, { env: { ...process.env, COORDD_ACCESS_TOKEN: t.token } });
  await page.keyboard.press("Escape");
}

export async function campaignTheEquivalentCommandIsSafeToPaste(t) {
  const value = `@${HOSTILE}\x03false\r\n\x1b[201~\t1${OVERRIDE}é\r\n`;
  const key = encodeURIComponent(HOSTILE);
  await t.api("PUT", `kv/${key}`, value);
  const page = await t.open(`keys?key=${key}`);
  await click(page, "Edit");
  await paste(t, page);
  const entry = await t.api("GET", `kv/${key}`);
  assert.deepEqual([entry.value, entry.version], [value, 2]);

  await see(page, ".facts", "Version2");
  await click(page, "Delete");
  await page.getByLabel("Reason").fill(`${HOSTILE}${OVERRIDE}é`);
  await paste(t, page);
  await assert.rejects(t.api("GET", `kv/${key}`), { code: "key_not_found" });

  await acquire(t, HOSTILE, HOSTILE);
  await t.visit(page, `locks/${key}`);
  await click(page, "Break");
  await page.getByLabel("Reason").fill(HOSTILE);
  await paste(t, page);
  assert.equal((await t.api("GET", `locks/${key}`)).history[0].detail, HOSTILE);
  assert.equal(await page.locator('a[href]:not([href^="#/"], [href="../guide/"])').count(), 0);
}

export async function campaignRightToLeftTextCannotReorderASentence(t) {
  await acquire(t, "אבג", "דהו");
  await addWaiter(t, "locks", "אבג", "שלום");
  await addWaiter(t, "locks", "אבג", "עולם");
  const page = await t.open(`locks/${encodeURIComponent("אבג")}`);
  await see(page, ".sentences", "שלום, עולם wait for");
  const lefts = await page.locator(".sentences a").evaluateAll((links) => links.map((link) => link.getBoundingClientRect().left));
  assert.deepEqual(lefts, lefts.toSorted((a, b) => a - b));

  await t.api("PUT", `kv/${encodeURIComponent(`rtl${OVERRIDE}/x`)}`, "x");
  await t.visit(page, `keys?prefix=${encodeURIComponent(`rtl${OVERRIDE}/`)}`);
  await act(page, "Delete prefix", { Reason: "a test", "Type rtl\\u202e/ to confirm": "rtl\\u202e/" });
  await see(page, "main", "No key has this prefix");
  assert.ok(!(await page.locator("body").innerText()).includes(OVERRIDE));
}

export async function campaignATransferGoesToTheChosenWaiter(t) {
  await acquire(t, "spaces", "holder");
  for (const owner of ["a b", "a  b"]) await addWaiter(t, "locks", "spaces", owner);
  const page = await t.open("locks/spaces");
  await click(page, "Transfer");
  await page.locator("dialog select").selectOption({ index: 1 });
  await submit(page, { Reason: "a test", ...STOPPED });
  await see(page, `${panel("History")} tr`, "transferred");
  assert.equal((await t.api("GET", "locks/spaces")).holders[0].owner, "a  b");
}

export async function theReasonOfAFailedCheckIsText(t) {
  const { token } = await t.api("PUT", "groups/checked/members/a?ttl=1h&initial_health=fail");
  await t.api("POST", "groups/checked/members/a/heartbeat", { token, health: "fail", health_reason: MARKUP });
  await see(await t.open("groups/checked"), `${panel("Members")} tr`, "fail", MARKUP);
  await t.api("DELETE", "groups/checked?force=true");
}
