// Incidents that an engineer on call diagnoses from the console alone. questions.js has those of one lock or task, and failures.js a dead node.

import assert from "node:assert/strict";
import { acquire, addDeadTask } from "./data.js";
import { act, click, panel, see } from "./steps.js";

const firstRow = (title) => `${panel(title)} tbody tr:first-child`;

/** Starts a dedicated node, and opens its console. */
async function stage(t, ...flags) {
  const { base, etcd } = await t.stage("start", ...flags);
  const call = async (method, path, body, headers) => (await fetch(`${base}/v1/${path}`, { method, body, headers })).text();
  await t.until(async () => JSON.parse(await call("GET", "cluster")).level >= 6);
  return { etcd, call, page: await t.newTab("", { base, token: null }) };
}

export async function aFullDiskComesFirstAlsoOnAPhone(t) {
  const { call, page } = await stage(t, "--label", "production");
  await see(page, ".verdict", "is the leader");
  await see(page, `${panel("Nodes")} td:text-is("healthy")`, "disk low");
  await call("PUT", "kv/blue/small", "x");
  await call("PUT", "kv/red/large", "x".repeat(500_000));
  await call("PUT", "quotas/red", '{"paths": ["/kv/red/*"], "max_bytes": 1000000}');
  await t.stage("fill_disk");
  await t.until(async () => {
    const isRejected = (await call("PUT", "kv/blue/small", "x")).includes("storage_full");
    return isRejected && JSON.parse(await call("GET", "cluster")).members[0].disk_free_bytes < 16e6;
  });
  await see(page, ".verdict.bad", "The cluster is failing");
  await see(page, firstRow("Nodes"), "disk full");
  await see(page, ".plot", "Storage", /State [\d.]+ [KM]iB/);
  await t.checkAccessibility(page);
  await t.screenshot(page, "full-disk");
  await page.setViewportSize({ width: 360, height: 740 });
  assert.ok((await page.locator("main").boundingBox()).y < 130);
  const { y, height } = await page.locator(".banner.bad", { hasText: "What uses the disk?" }).first().boundingBox();
  assert.ok(y + height < 740);
  await click(page, "What uses the disk?");
  await see(page, firstRow("Quotas"), "red", "50%");
  await click(page, "/kv/");
  await see(page, firstRow("Largest first"), "/kv/red/", /48[89](\.\d)? KiB/);
  await see(page, ".top", "production", "failing");
  assert.match(await page.title(), /production/);
  await t.screenshot(page, "storage");
}

export async function aFloodAndASlowRequestNameTheirClient(t) {
  const { call, page } = await stage(t, "--slow-request", "1ms");
  // The status also depends on the disk of the machine that runs the tests.
  await t.until(async () => page.locator(".verdict", { hasText: `The cluster is ${JSON.parse(await call("GET", "cluster")).status}` }).count());
  const trace = "4bf92f3577b34da6a3ce929d0e0e4736";
  await click(page, "Clients");
  await t.until(async () => {
    await call("PUT", "kv/slow", "x".repeat(1_000_000), { traceparent: `00-${trace}-00f067aa0ba902b7-01` });
    return (await call("GET", "slow-requests")).includes(trace);
  });
  await see(page, `${panel("Slow requests")} tr`, "127.0.0.1", "kv.put", "/kv/slow", /consensus [\d.,]+ ms/, trace);
  await t.screenshot(page, "clients");

  const { token } = await t.api("POST", "auth/tokens?name=flooder&policies=mail-team");
  const options = { headers: { Authorization: `Bearer ${token}` } };
  const shared = await t.open("clients");
  await t.until(async () => {
    for (let sent = 0; sent < 20; sent++) await (await fetch(`${t.nodes.n1}/v1/queues/mail`, options)).text();
    return shared.locator(firstRow("Top clients"), { hasText: "flooder at 127.0.0.1" }).count();
  });
  await t.until(async () => {
    for (let sent = 0; sent < 20; sent++) await (await fetch(`${t.nodes.n2}/v1/queues/mail`, options)).text();
    return shared.locator(`${panel("All nodes")} tr`, { hasText: /n2.*flooder at 127/ }).count();
  });
}

export async function aQueueNamesItsCauseAndItsSlowWorker(t) {
  await t.api("PUT", "queues/exports?concurrency=2");
  for (let payload = 0; payload < 6; payload++) await t.api("POST", "queues/exports/tasks", { payload });
  const claim = async (worker) => (await t.api("POST", "queues/exports/claim", { worker, ttl: "1h" })).tasks[0];
  const complete = ({ id, token }) => t.api("POST", `queues/exports/tasks/${id}/complete`, { token });
  const slow = await claim("tortoise");
  await complete(await claim("hare"));
  await claim("hare");
  const page = await t.open("queues/exports");
  await see(page, ".banner", "Why tasks wait", "concurrency");
  await complete(slow);
  await see(page, firstRow("Workers"), "tortoise");
  await t.screenshot(page, "queue");
  await click(page, "Working");
  await see(page, firstRow("Workers"), "hare", "working");
  await click(page, "All");
  for (const worker of ["tortoise", "hare", "tortoise"]) {
    await click(page, "Average run");
    await see(page, firstRow("Workers"), worker);
  }
  await t.api("DELETE", "queues/exports?force=true");
}

export async function tasksAreGroupedSearchedAndRunNow(t) {
  for (const [order, error] of [["A-1", "timeout"], ["B-2", "timeout"], ["C-3", "declined"]]) await addDeadTask(t, "charges", `"${order}"`, error);
  const { id } = await t.api("POST", "queues/charges/tasks?delay=3h", { payload: 1 });
  const page = await t.open();
  await page.locator(panel("Needs attention")).getByRole("link", { name: "charges", exact: true }).click();
  await click(page, "By error");
  await see(page, firstRow("Tasks"), /^timeout2$/);
  await page.getByRole("link", { name: "timeout" }).click();
  await see(page, `${panel("Tasks")} tr:nth-child(2):last-child`, "A-1");
  assert.equal(await page.getByRole("button", { name: "Purge" }).count(), 0);
  await page.getByLabel("Search the tasks").fill("b-2");
  await see(page, `${firstRow("Tasks")}:last-child`, "B-2");
  await t.visit(page, "queues/charges?state=scheduled");
  await see(page, firstRow("Tasks"), /in [23]h/);
  await act(page, "Run now");
  assert.equal((await t.api("GET", `queues/charges/tasks/${id}`)).state, "ready");
  await t.api("DELETE", "queues/charges?force=true");
}

export async function aLongTracebackIsShownWhole(t) {
  const id = await addDeadTask(t, "tracebacks", 1, `Traceback\n${"  in handler\n".repeat(1200)}KeyError: 42`);
  const page = await t.open("queues/tracebacks?state=dead&order=error");
  await page.getByRole("link", { name: /^Traceback in/ }).click();
  await see(page, `${panel("Last error")} pre`, "KeyError: 42");
  await t.api("POST", `queues/tracebacks/redrive?id=${id}`);
  const { token } = await t.api("POST", "queues/tracebacks/claim");
  await t.api("POST", `queues/tracebacks/tasks/${id}/complete`, { token });
  await see(page, `${panel("Earlier errors")} pre`, "KeyError: 42");
  await t.api("DELETE", "queues/tracebacks");
}

export async function eventsAreFoundByTimeAndObject(t) {
  const [{ time, revision }] = (await t.api("GET", "events?path=/locks/nightly-export")).events;
  const page = await t.open("events?path=/locks/nightly-export&until=2001-01-01");
  await see(page, ".note", "no such events");
  await page.getByLabel("Until").fill("25:61");
  await see(page, ".note", "Write a time");
  await page.getByLabel("Until").blur();
  const minute = time.slice(11, 16);
  await t.visit(page, `events?path=/locks/nightly-export&from=${minute}&until=${minute}`);
  await see(page, "tbody tr:only-child", time.slice(0, 19).replace("T", " "), "lock.break", String(revision));
  await t.screenshot(page, "events");
  await t.visit(page, "events?from=2100-01-01");
  await see(page, ".note", "no such events");
  await t.api("PUT", "kv/changed-later", "x");
  await t.visit(page, `events?path=/kv/changed-later&from=${time}`);
  await click(page, "Changes of the data since then");
  await see(page, firstRow("Live events"), "/kv/changed-later");
}

export async function etcdLocksAreListedAndKubernetesSecretsAreMasked(t) {
  const { etcd, call, page } = await stage(t, "--label", "staging");
  const rpc = async (path, body) => (await fetch(`${etcd}/v3/${path}`, { method: "POST", body: JSON.stringify(body) })).json();
  const [waiter, holder] = [await rpc("lease/grant", { TTL: 3600 }), await rpc("lease/grant", { TTL: 3600 })];
  await rpc("lock/lock", { name: btoa("jobs/backup"), lease: holder.ID });
  rpc("lock/lock", { name: btoa("jobs/backup"), lease: waiter.ID }).catch(() => {});
  await click(page, "Locks");
  await see(page, firstRow("Locks and elections of etcd clients"), "jobs/backup", `L${BigInt(holder.ID).toString(16)}`, /1$/);
  await t.screenshot(page, "etcd-locks");

  const field = (number, bytes) => String.fromCharCode(number * 8 + 2, bytes.length) + bytes;
  const pair = (first, second) => field(1, first) + field(2, second);
  const key = encodeURIComponent("/registry/secrets/shop/db");
  const { revision } = JSON.parse(await call("PUT", `kv/${key}`, `k8s\0${pair(pair("v1", "Secret"), pair(field(1, "db"), pair("password", "hunter2")))}`));
  await t.visit(page, "keys?prefix=/registry/");
  await see(page, "tbody tr", /^secrets\/1\d+$/);
  const hides = async (route, text) => {
    await t.visit(page, route);
    await see(page, "main", text);
    assert.doesNotMatch(await page.content(), /hunter2/);
  };
  await hides(`keys?key=${key}`, "Reveal");
  await click(page, "Reveal");
  await see(page, "pre", 'kind: "Secret"', 'name: "db"', '"hunter2"');
  await t.screenshot(page, "kubernetes");
  await hides(`watch?prefix=/kv/&since=${revision - 1}`, "/registry/secrets/shop/db");
  await hides(`keys?key=${key}&format=text`, "Reveal");
}

export async function similarNamesLookDifferentAndAreFoundByAPart(t) {
  for (const end of ["a b", "a  b", "a b ", "a\u200b b", "a\u00a0b", "a\nb", "a␣␣b"]) await t.api("PUT", `kv/alike/${encodeURIComponent(end)}`, "x");
  await acquire(t, "db/schema", "me");
  const page = await t.open("keys?prefix=alike/");
  const names = (await page.locator(".key").allInnerTexts()).map((name) => name.replace(/[^!-~␣]/g, ""));
  assert.equal(new Set(names).size, 7);
  await page.getByLabel("Jump to").fill("schema");
  await page.getByRole("option", { name: "db/schema" }).click();
}

export async function aHungNodeIsReportedBeforeItsRequestsTimeOut(t) {
  const page = await t.newTab();
  await see(page, ".verdict", "is the leader");
  await new Promise((resolve) => page.route(/\/v1\/cluster$/, resolve));
  await page.evaluate(() => {
    const later = Date.now() + 8000;
    Date.now = () => later;
  });
  const timedOut = page.waitForEvent("requestfailed").catch(() => {}).then(() => "timed out");
  assert.equal(await Promise.race([see(page, ".verdict.bad", "The node does not respond"), timedOut]), undefined);
}

export async function theOverviewShowsTheLinksBetweenTheNodes(t) {
  await see(await t.newTab(""), firstRow("Links"), "n1", /\d+ ms/);
}

export async function theClientsPageShowsHowFullEachResourceIs(t) {
  await see(await t.newTab("clients"), firstRow("Capacity"), "bytes_in_flight", /\d+%/, "fail with 503");
}

export async function anEphemeralZnodeLeadsToItsSession(t) {
  const { page } = await stage(t);
  await click(page, "Znodes");
  await see(page, panel("Children"), "--zookeeper-listen");
  await t.stage("hold_znode", "/solr", "leader?<b>#1", "<i>host-7</i>");
  await click(page, "solr");
  await page.locator(`${firstRow("Children")} [data-label="Session"] a`).click();
  await see(page, firstRow("Sessions"), "127.0.0.1");
  await t.screenshot(page, "znode-sessions");
  await click(page, "/solr/leader?<b>#1");
  await see(page, panel("Data"), "<i>host-7</i>");
  await see(page, firstRow("ACL"), "world:anyone", "read, write, create, delete, admin");
  await t.screenshot(page, "znode");
}
