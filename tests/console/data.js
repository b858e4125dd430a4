// The data that the cases share. A case that changes something creates objects of its own.

export const MARKUP = "a/<img src=x onerror=alert(1)> & \"é\"?#%41";
export const BIG = "9007199254740993";

/** Queues a waiter for a lock or election, and returns when the cluster lists it. */
export async function addWaiter(t, kind, name, owner, lease) {
  const path = `${kind}/${encodeURIComponent(name)}`;
  const [verb, field, list] = kind === "locks" ? ["acquire", "owner", "waiters"] : ["campaign", "candidate", "candidates"];
  t.api("POST", `${path}/${verb}`, { [field]: owner, wait: "10m", ...(lease ? { lease } : { ttl: "1h" }) }).catch(() => {});
  await t.until(async () => (await t.api("GET", path))[list].some((waiter) => waiter[field] === owner));
}

export const acquire = (t, name, owner, more) => t.api("POST", `locks/${encodeURIComponent(name)}/acquire`, { owner, ttl: "1h", ...more });

/** Enqueues a task and lets it fail permanently. */
export async function addDeadTask(t, queue, payload, error) {
  await t.api("POST", `queues/${queue}/tasks`, `{"payload": ${payload}}`);
  const [task] = (await t.api("POST", `queues/${queue}/claim`, { worker: "mailer-1", ttl: "1h" })).tasks;
  await t.api("POST", `queues/${queue}/tasks/${task.id}/fail`, { token: task.token, error, permanent: true });
  return task.id;
}

async function addLocks(t) {
  await acquire(t, "db/migrate", "deploy-7f3a", { meta: { release: "v2.41.0" } });
  for (const owner of ["deploy-91c2", "backfill-1"]) await addWaiter(t, "locks", "db/migrate", owner);
  await acquire(t, "accounts/17", "billing-1");
  await acquire(t, "accounts/42", "billing-2");
  await addWaiter(t, "locks", "accounts/42", "billing-1", (await t.api("POST", "leases?owner=billing-1&ttl=1h")).lease);
  await addWaiter(t, "locks", "accounts/17", "billing-2");
  for (const owner of ["report-1", "report-2"]) await acquire(t, "catalog", owner, { mode: "shared" });
  await acquire(t, "nightly-export", "cron-3");
  await t.api("POST", "locks/nightly-export/break?reason=host+cron-3+is+frozen&assume_dead=true");
  await t.api("POST", "elections/scheduler/campaign", { candidate: "sched-a", value: "10.0.3.7:9000", ttl: "1h" });
  await addWaiter(t, "elections", "scheduler", "sched-b");
}

async function addQueues(t) {
  await addDeadTask(t, "mail", `{"to": "ada@example.com", "account": ${BIG}}`, "SMTP 550: mailbox unavailable");
  await addDeadTask(t, "mail", '{"to": "bob@example.com"}', "SMTP 421: too many connections");
  await Promise.all(Array.from({ length: 6 }, (_, index) => t.api("POST", "queues/mail/tasks", { payload: { template: "receipt", order: 8100 + index } })));
  const [done] = (await t.api("POST", "queues/mail/claim", { worker: "mailer-2", ttl: "1h", max: 2 })).tasks;
  await t.api("POST", `queues/mail/tasks/${done.id}/complete`, { token: done.token, result: { sent: true } });
  await t.api("PUT", "schedules/nightly-report", { queue: "reports", cron: "0 3 1 1 *", time_zone: "Europe/Berlin" });
  await t.api("POST", "schedules/nightly-report/run");
}

async function addGroup(t) {
  await t.api("PUT", "groups/web", { shards: 12, rebalance: "1s", ttl: "1h" });
  const join = (number) => t.api("PUT", `groups/web/members/web-${number}`, { address: `10.0.1.${number}:8080`, zone: `eu-${number}`, version: "2.41" });
  for (const number of [1, 2, 3]) await join(number);
  await t.api("POST", "groups/web/members/web-3/fail");
  await t.until(async () => (await t.api("GET", "groups/web/shards")).free === 0);
  await t.api("POST", "groups/web/members/web-1/drain"); // It never releases its shards, so they are stuck.
}

async function addSmallObjects(t) {
  await t.api("PUT", "kv/app/config", `{"debug": false, "account": ${BIG}}`);
  await t.api("PUT", "kv/app/flags/checkout", "on");
  await t.api("PUT", "kv/app/%FF", Buffer.from([0, 255, 65]));
  await t.api("PUT", "breakers/payments?turn=held_open");
  await t.api("POST", "limits/api/take?rate=100&per=1m");
  await t.api("POST", "once/migration-42/begin?owner=deploy-7f3a&ttl=1h");
  await t.api("POST", "counters/invoices/add?by=48213");
  await t.api("PUT", "latches/startup?count=3");
  await t.api("POST", "barriers/phase-1/enter?id=a&parties=1&ttl=1h");
  await t.api("POST", "commits/order-17?participants=stock,billing&timeout=1h");
  await t.api("PUT", "auth/policies/mail-team", { rules: [{ path: "/queues/mail", may: ["read"] }] });
  await t.api("POST", "auth/tokens?name=grafana&policies=mail-team&ttl=90d");
}

export async function fill(t) {
  await t.until(async () => (await t.api("GET", "cluster")).level >= 5);
  await Promise.all([addLocks(t), addQueues(t), addGroup(t), addSmallObjects(t)]);
}

export const LISTS = ["locks", "leases", "elections", "queues", "schedules", "groups", "keys", "more", "access", "watch"];
export const SMALL_LISTS = ["limits", "once", "counters", "latches", "barriers", "commits"].map((kind) => `more/${kind}`);

/** Returns one route for each kind of page. */
export async function routes(t) {
  const { holders } = await t.api("GET", "locks/db%2Fmigrate");
  const { tasks } = await t.api("GET", "queues/mail/tasks?state=dead");
  return [
    "", ...LISTS, "events", "clients", "storage", "locks/db%2Fmigrate", `leases/${holders[0].lease}`, "elections/scheduler", "queues/mail?state=dead",
    `queues/mail/tasks/${tasks[0].id}`, "schedules/nightly-report", "groups/web", "keys?key=app%2Fconfig", "more/commits/order-17",
  ];
}
