import { setTimeout as sleep } from "node:timers/promises";
import { Coordd } from "coordd";

const stop = new AbortController();
process.once("SIGTERM", () => stop.abort());

const client = new Coordd();
await client.lead("scheduler", { value: "10.0.0.1:8080", ttl: "15s", signal: stop.signal }, async (term) => {
  console.log("leading with token", term.token);
  for (;;) {
    await client.put("scheduler/state", "running", { fence: term, signal: term.signal });
    await sleep(1000, undefined, { signal: term.signal }); // Throws when the term is lost or `stop` is aborted.
  }
});
await client.close();
