// Every page is complete and accessible, in both themes and on a phone.

import assert from "node:assert/strict";
import { exec } from "node:child_process";
import { promisify } from "node:util";
import { LISTS, SMALL_LISTS, routes } from "./data.js";
import { click, see } from "./steps.js";

/** A field that the API does not return would be shown as "undefined" or "NaN". */
async function checkText(page) {
  assert.doesNotMatch(await page.locator("body").innerText(), /undefined|NaN|\[object/, page.url());
  assert.deepEqual(await page.locator(".problem").allInnerTexts(), [], page.url());
}

/** The end of a token, revision or ID is the part that differs from the next one. */
async function checkNumbersAreWhole(page) {
  const cut = await page.locator("td").evaluateAll((cells) => cells
    .filter((cell) => /^(\d{13,}|L[0-9a-f]{15,})$/.test(cell.textContent) && cell.scrollWidth > cell.clientWidth)
    .map((cell) => cell.dataset.label));
  assert.deepEqual(cut, [], page.url());
}

async function checkAllPages(t, colorScheme) {
  const page = await t.newTab();
  await page.emulateMedia({ colorScheme });
  for (const route of await routes(t)) {
    await t.visit(page, route);
    await checkText(page);
    await checkNumbersAreWhole(page);
    await t.checkAccessibility(page);
  }
  await t.visit(page, "locks/db%2Fmigrate");
  await click(page, "Break");
  await see(page, "dialog", "Equivalent command");
  await t.checkAccessibility(page);
  await page.keyboard.press("Escape");
  await click(page, "Sign out");
  await see(page, "h1", "Sign in");
  await t.checkAccessibility(page);
}

export async function everyPageInTheLightTheme(t) {
  await checkAllPages(t, "light");
}

export async function campaignEveryPageInTheDarkTheme(t) {
  await checkAllPages(t, "dark");
}

export async function campaignEveryPageFitsAPhone(t) {
  const page = await t.newTab();
  await page.setViewportSize({ width: 360, height: 740 });
  for (const route of [...(await routes(t)), ...SMALL_LISTS]) {
    await t.visit(page, route);
    await checkText(page);
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 360, route);
  }
}

export async function campaignAnEmptyPageShowsACommandThatFillsIt(t) {
  const page = await t.newTab("", { base: t.emptyNode, token: null });
  await see(page, ".banner", "Access control is off");
  // Leases come first, because most other commands create one. A token needs a policy.
  const pages = new Set(["leases", "access?list=policies", ...LISTS, ...SMALL_LISTS]);
  for (const route of pages) {
    await t.visit(page, route);
    await promisify(exec)(await page.locator(".empty pre").innerText());
    await page.evaluate(() => document.dispatchEvent(new Event("visibilitychange"))); // This refreshes without waiting for the next round.
    await page.locator(".empty").waitFor({ state: "detached" });
    await checkText(page);
  }
}

export async function aRefreshKeepsFocusTypedTextAndSelection(t) {
  await t.api("PUT", "kv/live/b", "x");
  const page = await t.open("keys");
  await page.getByLabel("Key prefix").pressSequentially("live/");
  const link = await page.getByRole("link", { name: "b", exact: true }).elementHandle();
  await page.evaluate(() => document.activeElement.setSelectionRange(1, 3));
  await t.api("PUT", "kv/live/a", "x");
  await see(page, "tbody tr:nth-child(2)", "b");
  assert.ok(await link.evaluate((element) => element.isConnected && element.textContent === "b"));
  assert.deepEqual(await page.evaluate(() => ["value", "selectionStart", "selectionEnd"].map((name) => document.activeElement[name])), ["live/", 1, 3]);
}

export async function campaignALongListIsLoadedByPages(t) {
  await Promise.all(Array.from({ length: 101 }, (_, index) => t.api("PUT", `kv/many/${1000 + index}`, "x")));
  const page = await t.open("keys?prefix=many%2F");
  await see(page, "tbody tr:nth-child(100):last-child", "1099");
  await click(page, "Next page");
  await see(page, "tbody tr:only-child", "1100");
}
