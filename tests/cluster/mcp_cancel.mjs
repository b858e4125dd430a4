// For test_mcp_clients.py: node mcp_cancel.mjs URL...
// Each official client cancels a waiting call while its requests go to the nodes in turn, as behind a load balancer.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import * as second from "@modelcontextprotocol/client";
import { Client } from "@modelcontextprotocol/sdk/client/index.js";
import { StreamableHTTPClientTransport } from "@modelcontextprotocol/sdk/client/streamableHttp.js";

const urls = process.argv.slice(2);
const api = async (method, path) => (await fetch(`${urls[0]}/v1/${path}`, { method })).json();

async function connect(sdk, options) {
  let turn = 0;
  const balanced = (_, init) => fetch(`${urls[turn++ % urls.length]}/mcp`, init);
  const client = new sdk.Client({ name: "agent", version: "1" }, options);
  await client.connect(new sdk.StreamableHTTPClientTransport(new URL(`${urls[0]}/mcp`), { fetch: balanced }));
  return client;
}

// The calls wait for 50 s, so a waiter that leaves within this limit was cancelled.
async function untilWaiters(name, count) {
  for (const end = Date.now() + 30000; (await api("GET", `locks/${name}`)).waiter_count !== count; await sleep(10))
    assert.ok(Date.now() < end, `${name} does not get ${count} waiters`);
}

for (const [name, sdk, options] of [
  ["first", { Client, StreamableHTTPClientTransport }, {}],
  ["second", second, {}],
  ["modern", second, { versionNegotiation: { mode: "auto" } }],
]) {
  const [cancelling, patient] = [await connect(sdk, options), await connect(sdk, options)];
  const held = await api("POST", `locks/${name}/acquire?ttl=5m`);
  const call = { name: "lock_acquire", arguments: { name, owner: "agent", wait: "50s" } };
  const controller = new AbortController();
  const request = { signal: controller.signal };
  const cancelled = assert.rejects(sdk === second ? cancelling.callTool(call, request) : cancelling.callTool(call, undefined, request));
  await untilWaiters(name, 1);
  const granted = patient.callTool(call); // It has the same JSON-RPC ID.
  await untilWaiters(name, 2);
  controller.abort();
  await cancelled;
  await untilWaiters(name, 1);
  await api("POST", `locks/${name}/release?token=${held.token}`);
  assert.equal((await granted).structuredContent.token, (await api("GET", `locks/${name}`)).holders[0].token);
  await Promise.all([cancelling.close(), patient.close()]);
}
