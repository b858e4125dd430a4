// The console stays useful with few rights, behind a proxy, in many tabs, and while nodes fail.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, request } from "node:http";
import { acquire, addWaiter } from "./data.js";
import { act, click, panel, see } from "./steps.js";

export async function aNarrowTokenSeesItsOwnObjectsUntilItIsRevoked(t) {
  const { token } = await t.api("POST", "auth/tokens?name=narrow&policies=mail-team");
  const page = await t.newTab("", { token });
  await see(page, `${panel("Nodes")} .forbidden`, "forbidden");
  await see(page, `${panel("Needs attention")} tr`, "mail");
  await click(page, "Queues");
  await see(page, "tbody tr:only-child", "mail");
  await click(page, "mail");
  await see(page, `${panel("Workers")} tr`, "mailer-1");
  assert.equal(await page.locator("button:disabled", { hasText: /^Pause$/ }).getAttribute("title"), "Requires manage on /queues/mail.");
  await t.api("DELETE", "auth/tokens/narrow");
  await see(page, ".sign-in", "unauthenticated");
  assert.doesNotMatch(await page.locator("body").innerText(), /mailer-1/);
}

export async function campaignANarrowTokenLearnsNothingAboutOtherTeams(t) {
  await t.api("PUT", "auth/policies/blue", { rules: ["locks", "queues", "groups", "kv"].map((kind) => ({ path: `/${kind}/blue/*`, may: ["read"] })) });
  const { token } = await t.api("POST", "auth/tokens?name=blue&policies=blue");
  await acquire(t, "blue/lock", "blue-1");
  await addWaiter(t, "locks", "blue/lock", "blue-2");
  const get = async (path) => (await fetch(`${t.nodes.n1}/v1/${path}`, { headers: { Authorization: `Bearer ${token}`, Accept: "application/json" } })).json();
  const { counts, tasks, members, queues, groups, locks, at_least } = await get("summary");
  assert.deepEqual(Object.entries({ ...counts, ...tasks, ...members }).filter(([, count]) => count), [["locks", 1], ["contended_locks", 1]]);
  assert.deepEqual([queues, groups, at_least, locks.map(({ name }) => name)], [[], [], [], ["blue/lock"]]);
  const waiting = await get("locks?waiting=true&limit=1");
  assert.deepEqual([waiting.locks.map(({ name }) => name), waiting.cursor], [["blue/lock"], null]);
  assert.deepEqual((await get("kv?separator=/")).prefixes ?? [], []);
}

export async function campaignAHiddenTabSendsNothingAndMissesNoEvent(t) {
  const { revision } = await t.api("PUT", "kv/hidden/first", "x");
  const page = await t.newTab(`watch?prefix=/kv/hidden/&since=${revision - 1}`);
  await see(page, "tbody tr:only-child", "/kv/hidden/first");
  // A headless browser never hides a tab.
  const hide = (value) => page.evaluate((value) => {
    Object.defineProperty(document, "hidden", { value, configurable: true });
    document.dispatchEvent(new Event("visibilitychange"));
  }, value);
  await hide(true);
  await t.api("PUT", "kv/hidden/second", "x");
  await assert.rejects(page.waitForRequest(/\/v1\//, { timeout: 4000 }), { name: "TimeoutError" });
  await hide(false);
  await see(page, "tbody tr:nth-child(2):last-child", "/kv/hidden/first");
}

export async function aPathPrefixNeedsNoSetting(t) {
  const proxy = createServer((incoming, outgoing) => {
    const [, path] = /^\/tools\/coordd(\/.*)$/.exec(incoming.url) ?? [];
    if (!path) return outgoing.writeHead(404).end();
    const forward = (response) => response.pipe(outgoing.writeHead(response.statusCode, response.headers));
    return incoming.pipe(request(t.nodes.n1, { path, method: incoming.method, headers: incoming.headers }, forward));
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  try {
    await acquire(t, "behind/proxy", "me");
    const page = await t.newTab("locks/behind%2Fproxy", { base: `http://127.0.0.1:${proxy.address().port}/tools/coordd` });
    await act(page, "Break", { Reason: "a test" });
    await see(page, panel("Holders"), "taken away");
  } finally {
    proxy.close();
  }
}

export async function campaignSevenTabsThatWatchDoNotBlockEachOther(t) {
  const { revision } = await t.api("PUT", "kv/tabs/start", "x");
  const pages = [];
  while (pages.length < 7) pages.push(await t.newTab(`watch?prefix=/kv/tabs/&since=${revision}`));
  for (const page of pages) await see(page, ".empty", "No event has arrived yet");
  await t.api("PUT", "kv/tabs/first", "x");
  for (const page of pages) await see(page, "tbody tr:only-child", "/kv/tabs/first");
}

export async function aWatchResumesWithoutLosingOrRepeatingAnEvent(t) {
  const { revision } = await t.api("PUT", "kv/watched/first", "x");
  const page = await t.open(`watch?prefix=/kv/watched/&since=${revision - 1}`);
  await see(page, "tbody tr:only-child", "/kv/watched/first");
  await click(page, "Pause");
  await t.api("PUT", "kv/watched/second", "x");
  await click(page, "Resume");
  await see(page, "tbody tr:nth-child(2):last-child", "/kv/watched/first");
  const [download] = await Promise.all([page.waitForEvent("download"), click(page, "Save")]);
  const saved = Buffer.concat(await (await download.createReadStream()).toArray()).toString();
  assert.deepEqual(saved.trim().split("\n").map((line) => JSON.parse(line).path), ["/kv/watched/first", "/kv/watched/second"]);
}

export async function pagesSurviveTheLossOfTheLeaderAndOfTheQuorum(t) {
  const [leader, survivor, third] = await t.cluster("roles");
  const overview = await t.newTab("", { base: t.nodes[survivor] });
  const onLeader = await t.newTab("keys?key=app%2Fconfig", { base: t.nodes[leader] });
  const allHealthy = () => overview.locator(`${panel("Nodes")} td:text-is("healthy")`).nth(2).waitFor();
  await allHealthy();
  await see(onLeader, "pre", "debug");

  await t.cluster("kill9", leader);
  await see(overview, ".banner", "The cluster is degraded");
  await see(overview, ".banner.warn", `Events of ${leader}`);
  await see(overview, '.banner a[href="../guide/reference/problems.html#member_down"]', "About member_down");
  await see(overview, `${panel("Nodes")} tr:has(button:disabled)`, leader, "127.0.0.1:", "down since", /refused/i);
  await t.screenshot(overview, "node-down");
  await see(overview, `${panel("Nodes")} tr`, third, /no(?!de)/);
  await see(onLeader, "main", "The node does not respond", "debug");

  await t.cluster("kill9", third);
  await see(overview, ".banner.bad", "The cluster has no leader", "Actions are off");
  await see(overview, `${panel("Nodes")} tr`, survivor, "cannot spare a running node");
  await t.screenshot(overview, "no-quorum");
  const page = await t.newTab("keys?key=app%2Fconfig", { base: t.nodes[survivor] });
  await see(page, "main", "The cluster has no leader", "debug");
  assert.ok(await page.getByRole("button", { name: "Delete" }).isDisabled());

  await t.cluster("launch", leader, third);
  await allHealthy();
  for (const tab of [page, onLeader]) await see(tab, "main:not(:has(.banner)) button:enabled", "Delete");
}
