// A client of the types that openapi-typescript generates. test_openapi_tools.py compiles and runs it.
import createClient from "openapi-fetch";
import type { paths } from "./coordd.js";

declare const process: { argv: string[] };
const [baseUrl, secret] = process.argv.slice(2);
const anonymous = createClient<paths>({ baseUrl });
const client = createClient<paths>({ baseUrl, headers: { Authorization: `Bearer ${secret}` } });

function check(condition: unknown, what: string): asserts condition {
  if (!condition) throw new Error(what);
}

const lock = { path: { name: "deploy" } };
const denied = await anonymous.POST("/v1/locks/{name}/acquire", { params: lock, body: { ttl: "10m" } });
check(denied.error?.code === "unauthenticated", "a request without a token is rejected");

const grant = await client.POST("/v1/locks/{name}/acquire", { params: lock, body: { ttl: "10m", owner: "first" } });
check(grant.data, "the lock is granted");
const token: number = grant.data.token;
const held = await client.POST("/v1/locks/{name}/acquire", { params: lock, body: { ttl: "10m" } });
check(held.error?.code === "lock_held", "the lock is held");
check((await client.POST("/v1/locks/{name}/release", { params: lock, body: { token } })).response.ok, "the lock is released");

const queue = { path: { queue: "mail" } };
const enqueued = await client.POST("/v1/queues/{queue}/tasks", { params: queue, body: { payload: { to: "ann" } } });
const claimed = await client.POST("/v1/queues/{queue}/claim", { params: queue, body: { worker: "w", ttl: "10m" } });
const task = claimed.data?.tasks[0];
check(task && task.id === enqueued.data?.id, "the task is claimed");
const done = await client.POST("/v1/queues/{queue}/tasks/{id}/complete", {
  params: { path: { queue: "mail", id: task.id } },
  body: { token: task.token },
});
check(done.data?.state === "done", "the task is completed");

const key = { path: { key: "config/mode" } };
const put = await client.PUT("/v1/kv/{key}", { params: key, body: "active", bodySerializer: (value) => value });
const read = await client.GET("/v1/kv/{key}", { params: key, parseAs: "text" });
check(read.data === "active" && read.response.headers.get("ETag") === `"${put.data?.revision}"`, "the key is read back");
const transaction = await client.POST("/v1/txn", { body: { then: [{ op: "kv.delete", key: "config/mode" }] } });
check(transaction.data?.results[0]?.status === 200, "the transaction is applied");
check((await anonymous.GET("/healthz")).data?.ready, "the node is ready");

// The compiler fails if one of these calls is accepted. They are never sent.
export async function mistakes(): Promise<void> {
  // @ts-expect-error: there is no body, so the token is missing
  await client.POST("/v1/locks/{name}/release", { params: lock });
  // @ts-expect-error: the token is missing
  await client.POST("/v1/locks/{name}/release", { params: lock, body: {} });
  // @ts-expect-error: the token is missing from the query string
  await client.GET("/v1/locks/{name}/check", { params: lock });
  // @ts-expect-error: this operation of a transaction needs a token
  await client.POST("/v1/txn", { body: { then: [{ op: "lock.release", name: "deploy" }] } });
}
