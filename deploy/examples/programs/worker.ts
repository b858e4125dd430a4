import { Coordd, Permanent } from "coordd";

const stop = new AbortController();
process.once("SIGTERM", () => stop.abort());

const client = new Coordd();
await client.work<{ to: string }>("mail", { concurrency: 8, grace: "20s", signal: stop.signal }, async (task) => {
  if (!task.payload.to.includes("@")) throw new Permanent("invalid address");
  task.check(); // Pass task.signal to calls that can take long.
  return `sent to ${task.payload.to}`;
});
await client.close();
