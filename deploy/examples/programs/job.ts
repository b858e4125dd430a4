import { Coordd, Held } from "coordd";

const client = new Coordd();
try {
  await client.withLock("billing", { ttl: "15s", wait: 0 }, async (held) => {
    for (const step of ["collect", "charge", "notify"]) {
      held.check(); // Throws Lost if the lock may have ended.
      await client.put("billing/step", step, { fence: held, signal: held.signal });
      console.log(step);
    }
  });
} catch (error) {
  if (!(error instanceof Held)) throw error;
  console.log("another host is running the job");
} finally {
  await client.close();
}
