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

export async function aLargeValueIsNotRepeatedInTheCommand(t) {
  const value = "a line of a large value\n".repeat(1000);
  await t.api("PUT", "kv/large", value);
  const page = await t.open("keys?key=large");
  await click(page, "Edit");
  await page.locator("textarea").press("Control+End");
  await page.keyboard.type("end");
  assert.match(await page.locator("dialog pre").innerText(), /^curl .{0,200} --data-binary @FILE$/);
  await t.screenshot(page, "large-value");
  await submit(page);
  await page.locator("dialog").waitFor({ state: "detached" });
  assert.equal((await t.api("GET", "kv/large")).value, `${value}end`);
  await t.api("DELETE", "kv/large");
}
