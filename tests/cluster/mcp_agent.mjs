// An agent for test_mcp_clients.py: node mcp_agent.mjs sdk|client NAME URL...
// It takes turns on a lock and works through a queue, and prints one line of JSON for each step. It stops after the task "stop".
import { setTimeout as sleep } from "node:timers/promises";

const [kind, name, ...urls] = process.argv.slice(2);
const { Client, StreamableHTTPClientTransport } =
  kind === "client"
    ? await import("@modelcontextprotocol/client")
    : {
        ...(await import("@modelcontextprotocol/sdk/client/index.js")),
        ...(await import("@modelcontextprotocol/sdk/client/streamableHttp.js")),
      };
const report = (step) => console.log(JSON.stringify(step));
let client = null;
let attempts = 0;

async function connect() {
  const options = kind === "client" ? { versionNegotiation: { mode: "auto" } } : {};
  const connected = new Client({ name, version: "1" }, options);
  const transport = new StreamableHTTPClientTransport(new URL(urls[attempts++ % urls.length]));
  await connected.connect(transport);
  report({ version: transport.protocolVersion, tools: (await connected.listTools()).tools.length });
  return connected;
}

// Repeats a call at the next node, with the same idempotency key, until it has a definite result.
async function call(tool, args) {
  let key;
  for (;;) {
    try {
      client ??= await connect();
      key ??= (await client.callTool({ name: "idempotency_key_create" })).structuredContent.idempotency_key;
      const result = (await client.callTool({ name: tool, arguments: { ...args, idempotency_key: key } })).structuredContent;
      if (!result.retryable && result.code !== "outcome_unknown") return result;
    } catch (error) {
      console.error(String(error));
      client = null;
    }
    await sleep(20);
  }
}

for (;;) {
  const claim = await call("queue_claim", { queue: "work", worker: name, wait: "20s" });
  const task = claim.tasks?.[0];
  if (!task) continue;
  if (task.payload === "stop") break;
  let grant;
  do grant = await call("lock_acquire", { name: "shared", owner: name, wait: "20s" });
  while (grant.code);
  const write = await call("kv_put", { key: "last", value: name, fence: `shared:${grant.token}` });
  const release = await call("lock_release", { name: "shared", token: grant.token });
  const done = await call("queue_complete", { queue: "work", id: task.id, token: task.token, result: name });
  report({ task: task.payload, token: grant.token, revision: write.revision, errors: [write, release, done].flatMap((r) => r.code ?? []) });
}
await client.close();
