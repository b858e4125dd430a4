import { once } from "node:events";
import { hostname } from "node:os";
import { Coordd } from "coordd";

const stop = new AbortController();
process.once("SIGTERM", () => stop.abort());

const client = new Coordd();
await client.withMember("web", hostname(), { address: "10.0.0.1:8080", signal: stop.signal }, async (me) => {
  await once(me.signal, "abort"); // SIGTERM has arrived, or another process has taken this ID.
  await me.drain(); // Stop the server after this call.
});
await client.close();
