// The manual at /guide/: its navigation and search, on a desktop and on a phone.

import assert from "node:assert/strict";
import { click, see } from "./steps.js";

async function openManual(t, path) {
  const page = await t.newTab("nowhere", { token: null });
  await page.goto(`${t.nodes.n1}/guide/${path}`);
  return page;
}

export async function theManualIsNavigatedAndSearched(t) {
  const page = await openManual(t, "");
  await click(page.locator("nav.pages"), "Python");
  await see(page, "h1", "coordd for Python");
  await page.waitForLoadState();
  await page.route("**/search-index.js", (route) => route.abort());
  const input = page.getByLabel("Search the manual");
  await input.fill("lock");
  await see(page, "[role=status]", "could not be loaded");
  await page.unrouteAll();
  await input.fill("<img src=x> ((");
  await see(page, "[role=status]", "No results for “<img src=x> ((”");
  await input.fill("ADD an observer");
  await see(page, ".matches a", "Add an observer");
  await page.keyboard.press("ArrowDown");
  await page.keyboard.press("Enter");
  await page.waitForURL("**/guide/replace-a-node.html#add-an-observer");
  await t.checkAccessibility(page);

  await page.setViewportSize({ width: 360, height: 740 });
  await click(page, "Menu");
  await click(page.locator("nav.outline"), "Remove a node");
  await page.locator("nav.pages").waitFor({ state: "hidden" });
}

export async function theSearchPutsTheRightPageFirst(t) {
  const page = await openManual(t, "");
  const pages = {
    cron: "schedules", '"lock_held"': "reference/errors", mutex: "locks", "what does lock_held mean?": "reference/errors",
    celery: "libraries/python/celery", link_flapping: "reference/problems", "run one job on one machine": "locks",
  };
  for (const [query, path] of Object.entries(pages)) {
    await page.getByLabel("Search the manual").fill(query);
    await page.locator(`.matches a:first-child[href*="/guide/${path}.html"]`).waitFor();
  }
}

export async function anExampleIsHighlightedAndCopied(t) {
  const page = await openManual(t, "locks.html");
  await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
  const sources = (await (await fetch(`${t.nodes.n1}/guide/locks.md`)).text()).match(/(?<=```sh\n).*?(?=\n```)/gs);
  const clipboard = await page.evaluateHandle(() => navigator.clipboard);
  for (const index of [0, 1]) {
    await click(page.locator(".example:has(.language-sh)").nth(index), "Copy");
    assert.equal((await clipboard.evaluate((each) => each.readText())).trimEnd(), sources[index]);
    await page.evaluate(() => delete Navigator.prototype.clipboard); // The second round acts like plain HTTP.
  }
  const colour = (selector) => page.locator(selector).first().evaluate((each) => getComputedStyle(each).color);
  assert.notEqual(await colour("pre .string"), await colour("pre"));
}

export async function aTableFitsAPhone(t) {
  const page = await openManual(t, "monitoring.html");
  await page.setViewportSize({ width: 360, height: 740 });
  assert.ok(await page.locator("table", { hasText: "/v1/slow-requests" }).evaluate((table) => table.scrollWidth <= table.clientWidth));
}

export async function campaignEveryPageOfTheManualFitsAPhone(t) {
  const page = await openManual(t, "");
  await page.setViewportSize({ width: 360, height: 740 });
  const paths = (await (await fetch(`${t.nodes.n1}/llms.txt`)).text()).match(/(?<=\]\()guide\/[^)]+/g);
  for (const path of paths) {
    await page.goto(`${t.nodes.n1}/${path}`);
    await page.locator("main h1").waitFor();
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 360, path);
  }
}
