// What only the TypeScript library has. test_typescript.py runs this file, and requires that it writes nothing to stderr.

import assert from "node:assert/strict";
import { once } from "node:events";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { inspect } from "node:util";
import { Coordd, Lost, Refused, Unavailable } from "coordd";
import { BatchLane } from "./node_modules/coordd/dist/batch.js";
import { Response } from "./node_modules/coordd/dist/response.js";

const ttl = "10m";
const client = (warnings = []) => new Coordd({ timeout: "100s", onWarning: (message) => warnings.push(message) });
const c = client();
const holders = async (name) => (await c.call("lock.get", { name })).holders;

async function until(condition) {
  while (!(await condition())) await sleep(30);
}

// The grants of the last case stay held, so the process exits only if their timers and connections let it.
describe("the TypeScript library", { concurrency: true }, () => {
  it("reports a blocked event loop", async ({ mock }) => {
    const held = await new Coordd({ timeout: "100s", standby: false }).lock("blocked", { ttl });
    const later = performance.now() + 480_000;
    mock.method(performance, "now", () => later); // No other case can run before the clock is restored.
    assert.equal(held.signal.aborted, false);
    assert.throws(() => held.check(), { name: "Lost", message: /event loop was blocked .* at least [\d.]+ s; .* standby is off/ });
    mock.restoreAll();
    assert.ok(held.signal.reason instanceof Lost);
    await assert.rejects(held.release(), Lost);
    await held.release();
  });

  it("keeps the lock until cancelled work has ended, and passes on its error", async () => {
    const cancel = new AbortController();
    const work = c.withLock("cancelled", { ttl, signal: cancel.signal }, async (held) => {
      cancel.abort(new RangeError("enough"));
      assert.equal(held.signal.reason, cancel.signal.reason);
      await c.put("cancelled", "cleaned up", { fence: held });
      held.check();
    });
    await assert.rejects(work, RangeError);
    assert.deepEqual(await holders("cancelled"), []);
  });

  it("warns about a candidate that cannot outrank any leader", async () => {
    const cases = [[{ askToYield: true }, 1], [{ preempt: true }, 1], [{ askToYield: true, priority: 1 }, 0], [{}, 0]];
    for (const [options, count] of cases) {
      const warnings = [];
      await (await client(warnings).campaign("outrank", { ttl, ...options })).release();
      assert.equal(warnings.filter((each) => each.includes("no effect at priority 0")).length, count);
    }
  });

  it("asks only the right lock of a batch of renewals to yield", async () => {
    const [asked, other] = [await c.lock("asked", { ttl }), await c.lock("not asked", { ttl })];
    await c.call("lock.yield", { name: "asked" });
    await asked.keeper.renew([asked.tenure, other.tenure]); // This avoids a short TTL, which a busy machine would miss.
    assert.deepEqual([asked.yieldSignal.aborted, other.yieldSignal.aborted], [true, false]);
  });

  it("does not mistake an error of a leader's work for its own", async () => {
    const failure = new Unavailable("another cluster is down");
    await assert.rejects(c.lead("failing", { ttl }, () => Promise.reject(failure)), (error) => error === failure);
    assert.equal((await c.call("election.get", { name: "failing" })).leader, null);
  });

  it("ends everything when it is closed", async () => {
    const other = client();
    const stopped = (grant) => once(grant.signal, "abort");
    const id = await c.enqueue("closed");
    let started = 0;
    const start = (grant) => (started++, stopped(grant));
    const lock = assert.rejects(other.withLock("closed", { ttl }, start), Lost);
    const rest = [other.lead("closed", { ttl }, start), other.work("closed", { ttl }, start)];
    rest.push(other.watch({ prefix: "/kv/closed" }).next());
    rest.push(assert.rejects(other.withMember("closed", "m", { ttl }, start), Lost));
    await until(() => started === 4);
    const { signal } = new AbortController(); // Node would warn on stderr if each waiter added a listener.
    const waiters = Array.from({ length: 12 }, () => assert.rejects(other.lock("closed", { ttl, signal }), Unavailable));
    await other.close();
    await Promise.all([lock, ...rest, ...waiters]);
    await assert.rejects(other.get("closed"), Unavailable);
    await until(async () => (await holders("closed")).length === 0);
    const { state, failures } = await c.call("queue.get_task", { queue: "closed", id });
    assert.deepEqual([state, failures], ["ready", 0]);
  });

  it("fails only the task whose result cannot be stored", async () => {
    const results = [{ toJSON: assert.fail }, "\ud800", JSON.parse("[".repeat(3000) + "]".repeat(3000)), undefined, "fine"];
    const ids = await Promise.all(results.map((_, index) => c.enqueue("results", index, { maxAttempts: 3 })));
    const states = () => Promise.all(ids.map(async (id) => (await c.call("queue.get_task", { queue: "results", id })).state));
    const stop = new AbortController();
    const worker = c.work("results", { ttl, concurrency: 5, signal: stop.signal }, (task) => results[task.payload]);
    await Promise.race([worker, until(async () => (await states()).every((state) => state === "done" || state === "dead"))]);
    stop.abort();
    await worker;
    assert.deepEqual(await states(), ["dead", "dead", "dead", "done", "done"]);
  });

  it("does not release the task of a handler that ignores its signal", async () => {
    const [warnings, stop, id] = [[], new AbortController(), await c.enqueue("stuck")];
    await client(warnings).work("stuck", { ttl, grace: 0, signal: stop.signal }, () => new Promise(() => stop.abort()));
    assert.match(warnings.join(), /ignores its stop signal/);
    assert.equal((await c.call("queue.get_task", { queue: "stuck", id })).state, "claimed");
  });

  it("gives the timeout of enqueue to the task", async () => {
    await c.enqueue("limited", null, { timeout: "1h" });
    assert.equal((await c.call("queue.claim", { queue: "limited" })).tasks[0].timeout_ms, 3_600_000);
  });

  it("keeps binary keys and values intact, and reads all pages", async () => {
    const key = (number) => Buffer.from([0x62, 0xff, number >> 8, number & 255]);
    const steps = Array.from({ length: 1001 }, (_, number) => ({ op: "kv.put", key: key(number), value: key(number) }));
    while (steps.length) await c.txn({ then: steps.splice(0, 100) });
    await c.put(key(1001), key(1001));
    const expected = Array.from({ length: 1002 }, (_, number) => [key(number), key(number)]);
    assert.deepEqual((await c.entries(key(0).subarray(0, 2))).map((each) => [each.rawKey, each.value]), expected);
  });

  it("parses responses however they are split, and rejects damaged ones", () => {
    const parse = (text, step) => {
      const [response, bytes] = [new Response(), Buffer.from(text)];
      for (let start = 0; start < bytes.length; start += step) {
        assert.equal(response.complete, false);
        response.feed(bytes.subarray(start, start + step));
      }
      if (!response.complete) response.end();
      return [response.status, response.take().toString(), response.reusable];
    };
    const ok = "HTTP/1.1 200 OK\r\n";
    const chunked = `${ok}Transfer-Encoding: chunked\r\n\r\n`;
    const valid = [
      [`HTTP/1.1 100 Continue\r\n\r\n${ok}CONTENT-LENGTH: 3\r\n\r\näb`, 200, "äb", true],
      [`${chunked}2;x=y\r\n\r\n\r\nA\r\n0\r\n\r\n56789\r\n0\r\nTrailer: 1\r\n\r\n`, 200, "\r\n0\r\n\r\n56789", true],
      [`${chunked}0\r\n\r\n`, 200, "", true],
      [`${ok}\r\nuntil the end`, 200, "until the end", false],
      [`${ok}Connection: close\r\nContent-Length: 0\r\n\r\n`, 200, "", false],
      ["HTTP/1.1 304 Not Modified\r\nContent-Length: 9\r\n\r\n", 304, "", true],
    ];
    const damaged = ["", "SSH-2.0", ok, `${ok}Content-Length: 3\r\n\r\nab`, `${ok}Content-Length: -1\r\n\r\n`,
      `${chunked}1\r\na\r\n`, `${chunked}1\r\nab\r\n0\r\n\r\n`, `${chunked}x\r\n`];
    for (const step of [1, 2, 3, 7, 1000]) {
      for (const [text, ...expected] of valid) assert.deepEqual(parse(text, step), expected);
      for (const text of damaged) assert.throws(() => parse(text, step), /not valid HTTP|closed before/, text);
    }
  });

  it("sends a lone enqueue before the other callbacks of its event-loop iteration", async () => {
    const others = new Promise((resolve) => setImmediate(resolve, "too late"));
    assert.equal(await Promise.race([new BatchLane(assert.fail).attempt({ text: "{}" }, 1000), others]), undefined);
  });

  it("rejects invalid arguments", async () => {
    for (const wait of ["15", "soon", "", -1, NaN]) {
      await assert.rejects(c.lock("invalid", { wait }), { name: "TypeError", message: /wait/ });
    }
    await assert.rejects(c.withLock("invalid", () => {}), /options/);
    await assert.rejects(c.lock("invalid", { onConflict: "takeover" }), /owner/);
    await assert.rejects(c.lock("invalid", { tll: "1m" }), Refused);
    await assert.rejects(c.put("invalid", { not: "bytes" }), /value must be a string/);
    await assert.rejects(c.put("invalid", "x", { fence: null }), /fence/);
    await assert.rejects(c.call("counter.add", { name: "invalid" }, { idempotency_key: "k" }), /idempotency_key/);
    await assert.rejects(c.call("constructor"), /not an operation/);
    assert.throws(() => new Coordd("https://127.0.0.1:1", { ca: process.argv[1] }), /cannot load the TLS files/);
    assert.throws(() => new Coordd("http://ann:secret@127.0.0.1:1"), (error) => !error.message.includes("secret"));
  });

  it("lets the process exit while grants are held", async () => {
    const held = await c.lock("forgotten", { ttl: "1h30m" });
    assert.ok(held.data.expires_in_ms > 5_000_000);
    assert.equal(inspect(held), `<coordd lock "forgotten", token ${held.token}>`);
    await c.join("forgotten", "m", { ttl });
  });
});
