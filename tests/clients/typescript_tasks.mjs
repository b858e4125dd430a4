// The TypeScript library's codecs, middleware, bursts of waits and test helper. test_typescript.py runs this file.

import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { subscribe } from "node:diagnostics_channel";
import { after, describe, it, mock } from "node:test";
import { setImmediate, setTimeout as sleep } from "node:timers/promises";
import { SpanKind, SpanStatusCode, trace } from "@opentelemetry/api";
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from "@opentelemetry/sdk-trace-node";
import { codec, Coordd, defineTask, Held, Lost, Permanent, Refused, TaskFailed, Unavailable } from "coordd";
import { tracing } from "coordd/opentelemetry";
import { startNode } from "coordd/testing";

const ttl = "10m";
const quiet = { timeout: "100s", onWarning() {} };
const node = await startNode(quiet);
const c = node.client;
const range = (length) => Array.from({ length }, (_, index) => index);
const ready = async (queue) => (await c.call("queue.get", { queue })).ready;

let [sockets, mostSockets] = [0, 0];
subscribe("net.client.socket", ({ socket }) => {
  mostSockets = Math.max(mostSockets, ++sockets);
  socket.once("close", () => sockets--);
});

async function withFewConnections(burst) {
  mostSockets = sockets;
  const results = await burst();
  assert.ok(mostSockets > 0 && mostSockets < 200, `${mostSockets} connections`);
  return results;
}

describe("tasks and bursts", () => {
  after(() => node.stop());

  it("restores every type of a codec", async () => {
    const { array, bigint, boolean, bytes, date, number, object, optional, record, string } = codec;
    const all = object({ ids: array(bigint), numbers: array(number), at: record(date), bytes, boolean, note: optional(string) });
    const echo = defineTask("echo", { queue: "codecs", args: all, result: all }, (args) => args);
    const value = {
      ids: [0n, 2n ** 53n, -(10n ** 29n) - 1n], numbers: [0.1234567890123456, 1e20, 1e300], boolean: false,
      at: { '\\"9007199254740993': new Date(1), ["__proto__"]: new Date(2) }, bytes: Buffer.from([0, 255]),
    };
    const id = await c.enqueue(echo, value);
    await node.drain([echo]);
    assert.deepEqual(await c.result(echo, id), value);
  });

  it("rejects values that would change on the way", async () => {
    const circular = {};
    circular.self = circular;
    for (const value of [new Date(), 1n, 1e18, -(2 ** 53), Buffer.alloc(1), NaN, new Map(), new Set(), () => {}, circular]) {
      await assert.rejects(c.enqueue(defineTask("plain", {}), { value }), { name: "TypeError", message: /^args\.value/ });
    }
    const invalid = { date: ["2026-02-30", "2026-01-02T03:04:05", 5], bigint: [1.5, "", 1e30], number: [2n ** 53n + 1n, "1"],
      uuid: ["1"], bytes: ["!"], string: [null] };
    for (const [name, values] of Object.entries(invalid)) {
      const task = defineTask("typed", { args: codec.object({ list: codec.array(codec[name]) }) });
      for (const value of values) await assert.rejects(c.enqueue(task, { list: [value] }), /"typed": list: item 0: expected/);
    }
  });

  it("rounds no integer of an unnamed task", async () => {
    const payload = [2n ** 53n + 1n, 2 ** 53 - 1, 0.5];
    for (const options of [{}, { bigints: true }]) {
      const stop = new AbortController();
      const id = await c.enqueue("integers", payload);
      const reads = await Promise.all(Array.from({ length: 20 }, () => c.call("queue.get_task", { queue: "integers", id })));
      for (const task of reads) assert.deepEqual(task.payload, payload); // Most of these reads share a batch.
      await c.work("integers", { ...options, signal: stop.signal }, (task) => stop.abort(task.payload));
      assert.deepEqual(stop.signal.reason, payload);
    }
  });

  it("rejects generators, and tasks that it cannot serve", async () => {
    for (const generator of [function* () {}, async function* () {}]) {
      for (const method of ["withLock", "lead", "work"]) await assert.rejects(c[method]("generator", {}, generator), /generator/);
      assert.throws(() => defineTask("generator", {}, generator), /generator/);
    }
    const task = defineTask("twice", { maxLosses: 2 }, () => {});
    await assert.rejects(c.serve([task, task]), /two tasks/);
    await assert.rejects(c.serve([defineTask("remote", {})]), /no handler/);
    await assert.rejects(c.serve([task], { onHung: "kill" }), /onHung/);
    await assert.rejects(c.schedule("twice", task, {}, { every: "1h" }), /set it on the queue/);
  });

  it("schedules a task with its maxAttempts", async () => {
    await c.schedule("limited", defineTask("limited", { maxAttempts: 2 }), {}, { every: "1d" });
    assert.equal((await c.call("schedule.get", { schedule: "limited" })).max_attempts, 2);
  });

  it("passes null and absent arguments to the codec", async () => {
    const onlyObjects = { parse: (json) => Object.keys(json) };
    for (const [args, expected] of [[codec.optional(codec.string), undefined], [onlyObjects, []], [undefined, {}]]) {
      const received = [];
      const task = defineTask("absent", { queue: "absent", args }, (value) => received.push(value));
      await c.enqueueMany(task, [null, undefined]);
      await c.enqueueMany("absent", [{ task: "absent", args: null }, { task: "absent" }]);
      await node.drain([task]);
      assert.deepEqual(received, Array(4).fill(expected));
    }
    await assert.rejects(c.enqueue(defineTask("required", { args: codec.string })), /expected a string/);
  });

  it("keeps the order of a batch behind slow middleware, and stops at an error", async () => {
    const enqueue = async ({ payload }, next) => {
      if (payload === "bad") throw new RangeError("rejected");
      await sleep(payload % 3);
      return next();
    };
    const other = new Coordd(node.url, { ...quiet, middleware: [{ enqueue }] });
    await other.enqueueMany("order", range(10), { each: (_, index) => ({ key: `k${index}` }), timeout: "1h" });
    await assert.rejects(other.enqueueMany("order", ["bad", 1]), RangeError);
    await assert.rejects(c.enqueueMany("order", range(1001), { each: (item) => ({ priority: item ? 1 : 999 }) }), Refused);
    const { tasks } = await c.call("queue.claim", { queue: "order", max: 99 });
    assert.deepEqual(tasks.map((each) => [each.payload, each.key, each.timeout_ms]), range(10).map((n) => [n, `k${n}`, 3_600_000]));
    assert.deepEqual(await c.enqueueMany("order", []), []);
  });

  it("repeats a batch safely with an idempotency key", async () => {
    const send = () => c.enqueueMany("repeated", range(1500), { idempotencyKey: "import" });
    assert.deepEqual(await send(), await send());
    assert.equal(await ready("repeated"), 1500);
  });

  it("reports why there is no result", async () => {
    const id = await c.enqueue("unfinished");
    for (const wait of [0, 20]) await assert.rejects(c.result("unfinished", id, { wait }), { name: "TimeoutError" });
    const other = new Coordd(node.url);
    const waits = [other.result("unfinished", id), other.call("queue.get_task", { queue: "unfinished", id, wait: ttl })];
    await Promise.all([...waits.map((each) => assert.rejects(each, Unavailable)), other.close()]);
    await c.call("queue.cancel", { queue: "unfinished", id });
    await assert.rejects(c.result("unfinished", id), (error) => error instanceof TaskFailed && error.task.state === "cancelled");
  });

  it("shares its slots between queues, and awaits many results on few connections", async () => {
    let [running, most] = [0, 0];
    const tasks = range(3).map((number) => defineTask(`slots${number}`, { queue: `slots${number}` }, async ({ item }) => {
      most = Math.max(most, ++running);
      await setImmediate();
      running--;
      return item;
    }));
    const stop = new AbortController();
    const worker = c.serve(tasks, { ttl, concurrency: 4, signal: stop.signal });
    const run = async (item) => c.result(tasks[item % 3], await c.enqueue(tasks[item % 3], { item }, { maxAttempts: 1 }));
    const results = await withFewConnections(() => Promise.all(range(400).map(run))).finally(() => stop.abort());
    await worker;
    assert.deepEqual([results, most], [range(400), 4]);
  });

  it("costs no attempt when tasks arrive in more queues than there are slots", async () => {
    const tasks = range(3).map((number) => defineTask(`idle${number}`, { queue: `idle${number}` }, async (_, task) => {
      await sleep(20);
      return task.attempt;
    }));
    for (const { queue } of tasks) await c.call("queue.put", { queue, rate: 10, rate_burst: 1 });
    const stop = new AbortController();
    const worker = c.serve(tasks, { ttl, signal: stop.signal });
    const round = () => Promise.all(tasks.map(async (task) => c.result(task, await c.enqueue(task, {}))));
    const attempts = [...(await round()), ...(await round()), ...(await round())];
    stop.abort();
    assert.deepEqual(attempts, Array(9).fill(1));
    await worker;
  });

  it("drains the retries of a queue without a backoff", async () => {
    await c.call("queue.put", { queue: "retries", backoff: 0 });
    const id = await c.enqueue("retries");
    await node.drain("retries", ({ attempt }) => (attempt < 3 ? assert.fail() : attempt));
    assert.equal(await c.result("retries", id, { wait: 0 }), 3);
  });

  it("fails a drain with the error of a handler, and stores its stack trace", async () => {
    const error = Object.assign(new Error("outer", { cause: new RangeError("inner") }), { password: "secret" });
    const task = defineTask("failing", { queue: "failing", maxAttempts: 1 }, () => Promise.reject(error));
    const id = await c.enqueue(task, {});
    await assert.rejects(node.drain([task]), error);
    const stored = (await c.call("queue.get_task", { queue: "failing", id })).error;
    assert.match(stored, /^Error: outer\n +at .*typescript_tasks[^]*\nCaused by: RangeError: inner\n +at /);
    assert.doesNotMatch(stored, /secret/);
    await c.enqueue(task, {});
    await node.drain([task], { raiseErrors: false });
  });

  it("serves more queues than one claim can list", async () => {
    const tasks = range(101).map((number) => defineTask(`many${number}`, { queue: `many${number}` }, (_, task) => task.queue));
    const id = await c.enqueue(tasks[2], {});
    await node.drain(tasks);
    assert.equal(await c.result(tasks[2], id), "many2");
  });

  it("continues a group's enqueues after a rejection or a cancellation, but not after an outage", async () => {
    const cancel = new AbortController();
    const payload = {};
    const calls = [{}, { priority: 999 }, { signal: cancel.signal }, {}].map((options, index) =>
      c.enqueue("fifo", Object.assign(payload, { index }), { ...options, group: "g" }));
    cancel.abort();
    const ids = (await Promise.allSettled(calls)).flatMap(({ value }) => value ?? []);
    const tasks = await Promise.all(ids.map((id) => c.call("queue.get_task", { queue: "fifo", id })));
    assert.deepEqual(tasks.map((task) => task.payload.index), [0, 3]);
    const down = new Coordd("unix:./no-node.socket", { timeout: 50 });
    await Promise.all([/no node/, /earlier request/].map((text) => assert.rejects(down.enqueue("fifo", 1, { group: "g" }), text)));
  });

  it("delivers the write that follows a watch's ready", async () => {
    const changes = c.watch({ path: "/kv/ready" });
    await changes.ready();
    const revision = await c.put("ready", "");
    assert.equal((await changes.next()).value.revision, revision);
    await changes.return();
    await assert.rejects(c.watch({ path: "/kv/a", since: -1 }).ready(), Refused);
  });

  it("calls a health function in the context of its member", async () => {
    const [storage, seen] = [new AsyncLocalStorage(), []];
    const health = () => void seen.push(storage.getStore());
    const member = await storage.run("mine", () => c.join("context", "a", { ttl, health }));
    await storage.run("other", () => member.current.keeper.renew([member.current.tenure]));
    assert.deepEqual(seen.slice(0, 2), ["mine", "mine"]); // A regular heartbeat may have followed.
    await member.leave();
  });

  it("leaves a run open after an invalid option, a generator or a cancellation", async () => {
    const cancel = new AbortController();
    await assert.rejects(c.once("open", { ttl, maxStall: "long" }, () => {}), /maxStall must be/);
    await assert.rejects(c.once("open", { ttl }, () => (function* () {})()), /generator/);
    await assert.rejects(c.once("open", { ttl, signal: cancel.signal }, () => cancel.abort()), { name: "AbortError" });
    assert.equal(await c.once("open", { ttl, wait: 0 }, () => {}), true);
  });

  it("takes a burst of locks on few connections", async () => {
    for (const name of [(number) => `burst/${number}`, () => "burst"]) {
      const take = (number) => c.withLock(name(number), { ttl }, (held) => held.token);
      assert.equal(new Set(await withFewConnections(() => Promise.all(range(300).map(take)))).size, 300);
    }
    await c.withLock("burst", { ttl }, () => Promise.all(range(99).map(() => assert.rejects(c.lock("burst", { wait: 50 }), Held))));
  });

  it("ends queued requests when they are cancelled or the node is down", async () => {
    const cancel = new AbortController();
    const calls = range(100).map((number) => c.enqueue("queued", null, number < 50 ? {} : { signal: cancel.signal }));
    cancel.abort();
    await Promise.allSettled(calls);
    assert.equal(await ready("queued"), 50);
    const down = new Coordd("unix:./no-node.socket", { timeout: 200 });
    await Promise.all(range(100).map(() => assert.rejects(down.enqueue("queued"), Unavailable)));
  });

  it("lets the callers of one session take turns at a lock", () => c.withSession({ ttl }, async (session) => {
    const tokens = await Promise.all(range(5).map(() => session.withLock("turns", {}, (held) => held.token)));
    assert.equal(new Set(tokens).size, 5);
    const shared = await session.lock("turns", { mode: "shared" });
    await shared.upgrade();
    await shared.release();
    assert.deepEqual((await c.call("lock.get", { name: "turns" })).holders, []);
  }));

  const ordinary = new Coordd(process.env.COORDD_ENDPOINTS, quiet); // A sandbox's client inspects its grants every 100 ms.
  it("renews the locks of a large session in linear time", () => ordinary.withSession({ ttl }, async (session) => {
    const tenures = await Promise.all(range(400).map(async (number) => (await session.lock(`large/${number}`)).tenure));
    const start = performance.now();
    const inspections = mock.method(tenures[0], "valid").mock;
    for (const tenure of tenures) tenure.renewAt = 0;
    while (tenures.some((tenure) => !tenure.renewAt)) await sleep(10);
    assert.ok(inspections.callCount() < 10 + (performance.now() - start) / 500, `${inspections.callCount()} inspections`);
  }));

  it("reads the nil slices and maps of Go as empty", async () => {
    const args = codec.object({ list: codec.array(codec.string), map: codec.record(codec.string), bytes: codec.bytes });
    const echo = defineTask("nil", { queue: "nil", args }, (value) => value);
    const id = await c.enqueue("nil", { task: "nil", args: { list: null, map: null, bytes: null } });
    await node.drain([echo]);
    assert.deepEqual(await c.result(echo, id), { list: [], map: {}, bytes: "" });
    assert.throws(() => args.parse({}), /missing/);
  });

  it("carries a trace through a chain of tasks", async (test) => {
    const exporter = new InMemorySpanExporter();
    new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register();
    const traced = await startNode({ ...quiet, middleware: [tracing()] });
    test.after(traced.stop);
    const last = defineTask("last", { queue: "b" }, () => Promise.reject(new Permanent("no")));
    const first = defineTask("first", { queue: "a" }, (args, _, client) => client.enqueueMany(last, [args], { group: "ann" }));
    await trace.getTracer("test").startActiveSpan("request", (span) => traced.client.enqueue(first, {}).finally(() => span.end()));
    await traced.drain([last, first]);
    const names = ["request", "send a", "process a", "send b", "process b"];
    const spans = names.map((name) => exporter.getFinishedSpans().find((span) => span.name === name));
    for (const index of range(4)) assert.equal(spans[index + 1].parentSpanContext.spanId, spans[index].spanContext().spanId);
    assert.deepEqual([spans[3].kind, spans[4].kind], [SpanKind.PRODUCER, SpanKind.CONSUMER]);
    assert.equal(spans[4].status.code, SpanStatusCode.ERROR);
    assert.deepEqual({ ...spans[3].attributes, "coordd.task.attempt": 1 }, spans[4].attributes);
    assert.deepEqual([spans[4].attributes["coordd.task.name"], spans[4].attributes["coordd.task.group"]], ["last", "ann"]);
  });

  it("makes any client of the process lose a lock", async () => {
    const held = await new Coordd(node.url).lock("lose", { ttl });
    await node.loseLock("lose");
    assert.throws(() => held.check(), Lost);
  });

  it("drains neither delayed tasks nor a paused queue", async () => {
    await c.enqueue("delayed", null, { delay: "1h" });
    await c.enqueue("paused");
    await c.call("queue.pause", { queue: "paused" });
    const ran = [];
    for (const queue of ["delayed", "paused", "missing"]) await node.drain(queue, () => ran.push(queue));
    assert.deepEqual(ran, []);
  });

  it("explains why a node does not start", async () => {
    await assert.rejects(startNode({ binary: "./no-such-program" }), /ENOENT.*COORD_BINARY/);
    await assert.rejects(startNode({ binary: "false" }), /did not become ready/);
  });
});
