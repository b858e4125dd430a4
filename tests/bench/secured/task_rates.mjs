// Processes tasks with coordd, BullMQ or bare Redis. README.md describes the arguments and the input.

import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

const [system, address, ca, secret] = process.argv.slice(2);
const [queue, concurrency, sizes] = ["bench-typescript", 16, { small: 100, large: 20_000 }];
const [host, port] = address.split(":");
const connection = { host, port: Number(port), tls: { ca: readFileSync(ca) }, username: "bench", password: secret };
const waiting = [];
const handle = (payload) => void waiting.shift()(payload);
const nextHandled = () => new Promise((resolve) => waiting.push(resolve));

/** Each function starts a worker, and returns the function that enqueues one task for a caller. */
const SYSTEMS = {
  async Coordd() {
    const { Coordd } = await import("coordd");
    const client = new Coordd(`https://${address}`, { ca, token: secret });
    void client.work(queue, { concurrency }, (task) => handle(task.payload));
    return (payload) => client.enqueue(queue, payload);
  },
  async BullMQ() {
    const { Queue, Worker } = await import("bullmq");
    const jobs = new Queue(queue, { connection });
    new Worker(queue, async (job) => handle(job.data), { connection, concurrency }).on("error", console.error);
    return (payload) => jobs.add("job", payload);
  },
  async Redis() {
    const { Redis } = await import("ioredis");
    const client = new Redis({ ...connection, enableAutoPipelining: true });
    return async (payload, caller) => {
      await client.lpush(queue, payload);
      const task = await client.lmove(queue, `${queue}-${caller}`, "RIGHT", "LEFT");
      await client.lrem(`${queue}-${caller}`, 1, task);
      handle(task);
    };
  },
};

async function closedLoop(callers, payload, seconds) {
  const start = performance.now();
  let count = 0;
  await Promise.all(Array.from({ length: callers }, async (_, caller) => {
    do {
      await Promise.all([nextHandled(), enqueue(payload, caller)]);
      count++;
    } while (performance.now() - start < seconds * 1000);
  }));
  return [(count * 1000) / (performance.now() - start)];
}

/** Returns the rate and the latencies. Each payload is the time of its call. */
async function arrivals(perSecond, seconds) {
  const [start, calls, latencies] = [performance.now(), [], []];
  for (let due = start; calls.length < perSecond * seconds; ) {
    due -= (Math.log(1 - Math.random()) * 1000) / perSecond;
    if (due > performance.now()) await sleep(due - performance.now());
    latencies.push(nextHandled().then((called) => performance.now() - Number(called)));
    calls.push(enqueue(String(performance.now()).padStart(sizes.small, "0"), 0));
  }
  const [results] = await Promise.all([Promise.all(latencies), ...calls]);
  return [(calls.length * 1000) / (performance.now() - start), ...results];
}

const enqueue = await SYSTEMS[system]();
for await (const line of createInterface({ input: process.stdin })) {
  const [work, ...numbers] = line.split(" ");
  const [callers, , seconds] = numbers.map(Number);
  const payload = "0123456789".repeat(sizes[work] / 10);
  const round = work === "arrivals" ? arrivals(callers, seconds) : closedLoop(callers, payload, seconds);
  console.log((await round).join(" "));
}
