// A dialog belongs to its page, and stays usable with the largest value.

import assert from "node:assert/strict";
import { click, see, submit } from "./steps.js";

export async function backClosesADialog(t) {
  const page = await t.open("keys?key=app%2Fflags%2Fcheckout");
  await t.visit(page, "keys?key=app%2Fconfig");
  await click(page, "Delete");
  await see(page, "dialog", "app/config");
  await page.goBack();
  await page.locator("dialog").waitFor({ state: "detached" });
}

export async function aLargeValueIsEditedInSmallBoxes(t) {
  const value = `${"a line of a large value\r\n".repeat(8000)}last`;
  await t.api("PUT", "kv/large", value);
  const page = await t.open("keys?key=large");
  await click(page, "Edit");
  await page.locator("textarea").last().press("Control+End");
  await page.keyboard.type("end");
  await page.locator("textarea").first().press("Control+Home");
  const pasted = `${"word ".repeat(6553)}ab😀`.repeat(3);
  await page.keyboard.insertText(pasted);
  await page.keyboard.type("typed");
  // The cost of a key grows with the length of its box.
  const lengths = await page.locator("textarea").evaluateAll((boxes) => boxes.map((box) => box.value.isWellFormed() && box.value.length));
  assert.ok(lengths.every((length) => length > 0 && length <= 65_536), String(lengths));
  assert.match(await page.locator("dialog pre").innerText(), /^curl .{0,200} --data-binary @FILE$/);
  await t.screenshot(page, "large-value");
  await submit(page);
  await page.locator("dialog").waitFor({ state: "detached" });
  assert.ok((await t.api("GET", "kv/large")).value === `${pasted}typed${value}end`);
  await t.api("DELETE", "kv/large");
}
