// Processes tasks with the Node.js library of coordd or Redis. README.md describes the arguments and the input.

import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";

const [system, address, ca, secret] = process.argv.slice(2);
const [queue, value, workerConcurrency] = ["bench-typescript", "0123456789".repeat(10), 16];

/** Each function returns the function that processes one task for a caller. */
const SYSTEMS = {
  async Coordd() {
    const { Coordd } = await import("coordd");
    const client = new Coordd(`https://${address}`, { ca, token: secret });
    const waiting = [];
    void client.work(queue, { concurrency: workerConcurrency }, () => void waiting.shift()());
    return () => Promise.all([new Promise((resolve) => waiting.push(resolve)), client.enqueue(queue, value)]);
  },
  async Redis() {
    const { Redis } = await import("ioredis");
    const options = { tls: { ca: readFileSync(ca) }, username: "bench", password: secret, enableAutoPipelining: true };
    const client = new Redis(`rediss://${address}`, options);
    return async (name) => {
      await client.lpush(queue, value);
      await client.lrem(name, 1, await client.lmove(queue, name, "RIGHT", "LEFT"));
    };
  },
};

const work = await SYSTEMS[system]();
for await (const line of createInterface({ input: process.stdin })) {
  const [, callers, , seconds] = line.split(" ").map(Number);
  const start = Date.now();
  let count = 0;
  const caller = async (_, number) => {
    do {
      await work(`bench-${number}`);
      count++;
    } while (Date.now() - start < seconds * 1000);
  };
  await Promise.all(Array.from({ length: callers }, caller));
  console.log(String((count * 1000) / (Date.now() - start)));
}
