// The benchmark's client for the TypeScript library. client_asyncio.py describes the modes.

import { once } from "node:events";
import { Agent, request } from "node:http";
import { createInterface } from "node:readline";
import { Coordd } from "coordd";

const client = new Coordd();
const agent = new Agent({ keepAlive: true });
const { hostname, port } = new URL(process.env.COORDD_ENDPOINTS);

function post(path) {
  return new Promise((resolve, reject) => {
    request({ agent, hostname, port, path, method: "POST" }, (response) => {
      let body = "";
      response.setEncoding("utf8");
      response.on("data", (chunk) => (body += chunk));
      response.on("end", () => (response.statusCode < 300 ? resolve(JSON.parse(body)) : reject(new Error(body))));
    }).on("error", reject).end();
  });
}

async function raw() {
  const { token } = await post("/v1/locks/bench/acquire?ttl=15s");
  await post(`/v1/locks/bench/release?token=${token}`);
}

function library(name = "bench") {
  return client.withLock(name, { ttl: 15_000 }, () => {});
}

async function locks(pairs) {
  for await (const line of createInterface({ input: process.stdin })) {
    const pair = line === "raw" ? raw : library;
    for (let number = 0; number < pairs; number++) await pair();
    console.log();
  }
}

async function crowd(callers, milliseconds) {
  const value = "x".repeat(100);
  const operations = { locks: library, writes: (key) => client.put(key, value) };
  for await (const line of createInterface({ input: process.stdin })) {
    const end = Date.now() + milliseconds;
    let count = 0;
    await Promise.all(Array.from({ length: callers }, async (_, number) => {
      for (const name = `bench-${number}`; Date.now() < end; count++) await operations[line](name);
    }));
    console.log(String(count));
  }
}

async function work(tasksPerLine) {
  let handled = 0;
  await client.work("bench", { concurrency: 16 }, () => {
    if (++handled % tasksPerLine === 0) console.log();
  });
}

async function hold(count, ttl) {
  for (let number = 0; number < count; number++) await client.lock(`${process.pid}-${number}`, { ttl: ttl * 1000 });
  console.log();
  await once(process.stdin.resume(), "end");
}

await { locks, crowd, work, hold }[process.argv[2]](...process.argv.slice(3).map(Number));
await client.close();
