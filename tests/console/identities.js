// Nothing of one identity survives the next.

import assert from "node:assert/strict";
import { click, see } from "./steps.js";

const SECRET = "keys?key=payroll%2Fsecrets%2Fpw";

async function createReader(t, name) {
  await t.api("PUT", "kv/payroll/secrets/pw", "hunter2");
  await t.api("PUT", "auth/policies/payroll", { rules: [{ path: "/kv/payroll/", may: ["read", "use"] }] });
  return (await t.api("POST", `auth/tokens?name=${name}&policies=payroll`)).token;
}

async function signIn(page, token) {
  await page.getByLabel("Access token").fill(token);
  await page.keyboard.press("Enter");
}

async function checkNothingRemains(page) {
  await see(page, "h1", "Sign in");
  const typed = await page.locator("input, textarea").evaluateAll((boxes) => boxes.map(({ value }) => value));
  assert.doesNotMatch([page.url(), await page.content(), ...typed].join("\n"), /payroll|hunter2/);
}

export async function signingOutLeavesNothingForTheNextUser(t) {
  const token = await createReader(t, "successor");
  const page = await t.newTab(SECRET);
  await click(page, "Reveal");
  await click(page, "Text"); // This adds an entry to the browser's history.
  await see(page, "pre", "hunter2");
  await click(page, "Pause updates");
  await page.locator("#jump").fill("payroll");
  await page.getByRole("button", { name: "Sign out" }).press("Enter");
  await checkNothingRemains(page);

  await signIn(page, token);
  await see(page, "header.top", "successor", "Pause updates");
  await page.reload();
  await page.goBack();
  await page.waitForURL(/#\/$/);
  await t.visit(page, SECRET);
  await see(page, "button", "Reveal");
}

export async function aRevokedTokenLeavesNothingEvenWhileUpdatesArePaused(t) {
  const page = await t.newTab(SECRET, { token: await createReader(t, "leaver") });
  await click(page, "Reveal");
  await click(page, "Pause updates");
  await click(page, "Edit");
  await see(page, "dialog", "hunter2");
  await t.api("DELETE", "auth/tokens/leaver");
  await see(page, ".sign-in", "unauthenticated");
  await checkNothingRemains(page);
  assert.doesNotMatch(await page.locator("header.top").innerText(), /Sign out/);
}

export async function aSharedLinkSurvivesAMistypedToken(t) {
  const page = await t.newTab("keys?key=app%2Fconfig", { token: "mistyped" });
  await see(page, ".sign-in", "unauthenticated");
  await signIn(page, t.token);
  await see(page, "pre", "debug");
}

export async function aReadOnlyJwtWorksOverTls(t) {
  const { base, issuer, jwt } = await t.stage("start_with_tls");
  const page = await t.newTab("keys?key=shown", { base, token: null });
  const headers = { Authorization: `Bearer ${t.token}` };
  const call = (method, path, data) => t.until(async () => (await page.request.fetch(`${base}/v1/${path}`, { method, data, headers })).ok());
  await call("PUT", "auth/policies/viewer", { rules: [{ path: "*", may: ["read"] }] });
  await call("PUT", "auth/issuers/ci", issuer);
  await call("PUT", "kv/shown", "over TLS");
  await signIn(page, jwt);
  await see(page, "pre", "over TLS");
  await see(page, "header.top", "builder");
  await see(page, 'button:disabled[title="Requires use on /kv/shown."]', "Edit");
  await call("DELETE", "auth/issuers/ci");
  await see(page, ".sign-in", "unauthenticated");
  await t.screenshot(page, "rejected-token");
}
