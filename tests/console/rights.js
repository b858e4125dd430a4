// A button is enabled exactly if the server accepts its action. Where the console cannot know that, its dialog explains the error.

import assert from "node:assert/strict";
import { addDeadTask, addWaiter } from "./data.js";
import { STOPPED, click, see, submit } from "./steps.js";

const ALL = ["read", "use", "manage", "operate"];
const KINDS = ["locks", "elections", "queues", "schedules", "groups", "counters", "latches", "once", "breakers", "auth/policies", "auth/tokens"];
const everywhere = (...may) => [{ path: "*", may }];

/** The rules of each kind of caller. The team has no right on objects named `other-...`, on leases or on guards. */
const CALLERS = {
  reader: everywhere("read"),
  user: everywhere("read", "use"),
  manager: everywhere("read", "manage"),
  operator: everywhere("read", "operate"),
  team: [...KINDS.map((kind) => `/${kind}/team-*`), "/kv/team-*", "/kv/é*"].map((path) => ({ path, may: ALL })),
  scheduler: [...everywhere("read"), { path: "/schedules/", may: ["use", "manage"] }, { path: "/queues/team-*", may: ["manage"] }],
  anonymous: everywhere("read", "use"),
  admin: null,
};

/** Sends a request with a caller's token, and returns the response. */
async function request(t, token, method, path, body) {
  const headers = { Accept: "application/json", ...(token && { Authorization: `Bearer ${token}` }) };
  const response = await fetch(`${t.nodes.n1}/v1/${path}`, { method, headers, body: body && JSON.stringify(body) });
  return { status: response.status, data: response.status === 204 ? {} : await response.json() };
}

async function createToken(t, name, rules) {
  await t.api("PUT", `auth/policies/${name}`, { rules });
  return name === "anonymous" ? null : (await t.api("POST", `auth/tokens?name=${name}&policies=${name}`)).token;
}

/*
 * A scenario creates objects named `n`, as the admin with `t.api` or as the caller with `own`. It returns:
 *   route, label  The page and the button.
 *   call          The request that performs the action with the fewest rights.
 *   fields, row   What to type into the dialog, and the table row of the button.
 *   unknown       Text that the dialog must show if the server denies the action although the button was enabled.
 */

const Reason = "a test";

const held = (kind, label, verb, byCaller) => async (t, n, own) => {
  const { token } = await (byCaller ? own : t.api.bind(t))("POST", `${kind}/${n}/${kind === "locks" ? "acquire?owner" : "campaign?candidate"}=a&ttl=1h`);
  if (verb === "transfer") await addWaiter(t, kind, n, "b");
  const query = verb === "transfer" ? `?token=${token}&to=b` : "";
  return { route: `${kind}/${n}`, label, call: ["POST", `${kind}/${n}/${verb}${query}`], fields: { Reason, ...(verb === "transfer" && STOPPED) } };
};

const revoke = ({ lease }) => ({ route: `leases/${lease}`, label: "Revoke", call: ["DELETE", `leases/${lease}`], fields: { Reason } });

const onQueue = (label, verb, prepare, more) => async (t, n) => {
  await t.api("POST", `queues/${n}/tasks`, { payload: 1 });
  if (prepare) await t.api("POST", `queues/${n}/${prepare}`);
  return { route: `queues/${n}`, label, call: ["POST", `queues/${n}/${verb}`, verb === "tasks" ? { payload: 1 } : undefined], ...more?.(n) };
};

const cancel = (n, id) => ({ route: `queues/${n}/tasks/${id}`, label: "Cancel task", call: ["DELETE", `queues/${n}/tasks/${id}`], fields: { Reason } });
const redrive = (n, id) => ({ route: `queues/${n}/tasks/${id}`, label: "Redrive", call: ["POST", `queues/${n}/redrive?id=${id}`] });

/** Returns the ID of a dead-letter copy in the queue `n`, whose source is outside the team's rules. */
async function addCopy(t, n, failure) {
  await t.api("PUT", `queues/other-${n}?dead_letter=${n}`);
  await addDeadTask(t, `other-${n}`, "1", "failed");
  if (!failure) return (await t.api("GET", `queues/${n}/tasks?state=ready`)).tasks[0].id;
  const [{ id, token }] = (await t.api("POST", `queues/${n}/claim?ttl=1h`)).tasks;
  await t.api("POST", `queues/${n}/tasks/${id}/fail`, { token, ...failure });
  return id;
}

const putSchedule = (n) => ["PUT", `schedules/${n}`, { queue: `other-${n}`, cron: "0 0 1 1 *" }];
const onSchedule = (n, label, verb) => ({ route: `schedules/${n}`, label, call: ["POST", `schedules/${n}/${verb}`] });

const edit = (route, path, setting, value) => ({ route, label: "Edit settings", call: ["PATCH", path, { [setting]: value }], fields: { [setting]: value } });

const onKey = (key, label) =>
  ({ route: `keys?key=${key}`, label, call: [label === "Edit" ? "PUT" : "DELETE", `kv/${key}`], fields: label === "Edit" ? { Value: "y" } : { Reason } });
const newKey = (prefix, key) => ({ route: `keys?prefix=${prefix}`, label: "New key", call: ["PUT", `kv/${key}`], fields: { Key: key } });
const deletePrefix = (prefix) =>
  ({ route: `keys?prefix=${prefix}`, label: "Delete prefix", call: ["DELETE", `kv?prefix=${prefix}`], fields: { Reason, [`Type ${prefix} to confirm`]: prefix } });

const guarded = (action) => async (t, n, _own, caller) => {
  await t.api("PUT", `kv/${n}/a`, "x");
  await t.api("PUT", `guards/${n}/?lock=${n}`);
  return { ...action(n), unknown: caller === "team" && "A guard protects" };
};

/** Creates the objects with one request of the admin. */
const after = (prepare, action) => async (t, n) => action(n, await t.api(...prepare(n)));
const onTaskGroup = (label, call, fields) =>
  after((n) => ["POST", `queues/${n}/tasks?group=g`, {}], (n) => ({ route: `queues/${n}/groups/g`, label, call: call(n), fields }));
const remove = (path, n, route = path) => ({ route, label: "Delete", call: ["DELETE", path], fields: { Reason, [`Type ${n} to confirm`]: n } });
const join = (n) => ["PUT", `groups/${n}/members/m?ttl=1h`];
const putKey = (n) => ["PUT", `kv/${n}/a`, "x"];
const putPolicy = (n) => ["PUT", `auth/policies/${n}`, { rules: [{ path: `/kv/${n}`, may: ["read"] }] }];
const rulesOf = (n) => ({ "Rules (JSON)": JSON.stringify(putPolicy(n)[2].rules) });

const SCENARIOS = {
  ...Object.fromEntries(["locks", "elections"].flatMap((kind) => [
    [`${kind}Yield`, held(kind, "Ask to yield", "yield")],
    [`${kind}Break`, held(kind, "Break", "break")],
    [`${kind}Transfer`, held(kind, "Transfer", "transfer")],
    [`${kind}TransferOwn`, held(kind, "Transfer", "transfer", true)],
  ])),
  async transferOwnSharedLock(t, n, own) {
    const { token } = await own("POST", `locks/${n}/acquire?owner=a&mode=shared&ttl=1h`);
    await addWaiter(t, "locks", n, "b");
    return { route: `locks/${n}`, label: "Transfer", call: ["POST", `locks/${n}/transfer?token=${token}&to=b`], fields: { Reason, ...STOPPED } };
  },
  ownLease: async (_t, _n, own) => revoke(await own("POST", "leases?ttl=1h")),
  othersLease: async (t) => revoke(await t.api("POST", "leases?ttl=1h")),
  leaseWithoutOwner: async (t) => revoke(t.leasesWithoutOwner.pop()),

  enqueue: onQueue("Enqueue", "tasks"),
  enqueueWhileDraining: onQueue("Enqueue", "tasks", "drain"),
  pauseQueue: onQueue("Pause", "pause"),
  resumeQueue: onQueue("Resume", "resume", "pause"),
  drainQueue: onQueue("Drain", "drain"),
  purge: onQueue("Purge", "purge?state=ready", null, (n) => ({ fields: { Reason, [`Type ${n} to confirm`]: n } })),
  editQueue: after((n) => ["PUT", `queues/${n}?dead_letter=other-${n}`], (n) => edit(`queues/${n}`, `queues/${n}`, "lease", "2m")),
  setDeadLetter: after((n) => ["PUT", `queues/${n}`], (n) =>
    ({ ...edit(`queues/${n}`, `queues/${n}`, "dead_letter", `other-${n}`), unknown: `may not use /queues/other-${n}` })),
  newQueue: async (_t, n) => ({ route: "queues", label: "New queue", call: ["PUT", `queues/${n}`], fields: { Name: n } }),
  deleteQueue: after((n) => ["PUT", `queues/${n}`], (n) => remove(`queues/${n}`, n)),
  pauseTaskGroup: onTaskGroup("Pause", (n) => ["PATCH", `queues/${n}/groups/g?paused=true`]),
  editTaskGroup: onTaskGroup("Edit settings", (n) => ["PATCH", `queues/${n}/groups/g?rate=1`], { rate: "1" }),
  cancelTaskGroup: onTaskGroup("Cancel tasks", (n) => ["POST", `queues/${n}/cancel?group=g`], { Reason, "Type g to confirm": "g" }),
  cancelTask: after((n) => ["POST", `queues/${n}/tasks`, { payload: 1 }], (n, { id }) => cancel(n, id)),
  async cancelClaimedTask(t, n) {
    await t.api("POST", `queues/${n}/tasks`, { payload: 1 });
    const [{ id }] = (await t.api("POST", `queues/${n}/claim?ttl=1h`)).tasks;
    return cancel(n, id);
  },
  redriveTask: async (t, n) => redrive(n, await addDeadTask(t, n, "1", "failed")),
  redriveCopy: async (t, n) => redrive(n, await addCopy(t, n)),
  redriveDeadCopy: async (t, n) => redrive(n, await addCopy(t, n, { permanent: true })),
  redriveDelayedCopy: async (t, n) => redrive(n, await addCopy(t, n, { retry_after: "1h" })),
  async runTaskNow(t, n) {
    const { id } = await t.api("POST", `queues/${n}/tasks?delay=1h`, { payload: 1 });
    return { route: `queues/${n}/tasks/${id}`, label: "Run now", call: ["POST", `queues/${n}/redrive?id=${id}&force=true`] };
  },
  async redriveAllDeadCopies(t, n) {
    await addCopy(t, n, { permanent: true });
    return { route: `queues/${n}?state=dead`, label: "Redrive", call: ["POST", `queues/${n}/redrive?state=dead`] };
  },
  async redriveTaskOfSchedule(t, n) {
    await t.api("PUT", `schedules/other-${n}%2F1`, { queue: n, cron: "0 0 1 1 *" });
    await t.api("POST", `schedules/other-${n}%2F1/run`);
    const [{ id, token }] = (await t.api("POST", `queues/${n}/claim?ttl=1h`)).tasks;
    await t.api("POST", `queues/${n}/tasks/${id}/fail`, { token, permanent: true });
    return redrive(n, id);
  },

  run: after(putSchedule, (n) => onSchedule(n, "Run now", "run")),
  async runOwn(_t, n, own) {
    await own(...putSchedule(n));
    return onSchedule(n, "Run now", "run");
  },
  async runOfRevokedCreator(t, n) {
    await request(t, await createToken(t, `other-${n}`, everywhere(...ALL)), ...putSchedule(n));
    await t.api("DELETE", `auth/tokens/other-${n}`);
    return { ...onSchedule(n, "Run now", "run"), unknown: `only if other-${n}` };
  },
  newSchedule: async (_t, n) =>
    ({ route: "schedules", label: "New schedule", call: ["PUT", `schedules/${n}?queue=${n}&every=1d`], fields: { Name: n, queue: n, every: "1d" } }),
  deleteSchedule: after(putSchedule, (n) => remove(`schedules/${n}`, n)),
  pauseSchedule: after(putSchedule, (n) => onSchedule(n, "Pause", "pause")),
  resumeSchedule: after((n) => ["PUT", `schedules/${n}?paused=true`, putSchedule(n)[2]], (n) => onSchedule(n, "Resume", "resume")),
  moveSchedule: after(putSchedule, (n) => edit(`schedules/${n}`, `schedules/${n}`, "queue", n)),
  editSchedule: after(putSchedule, (n) => ({ ...edit(`schedules/${n}`, `schedules/${n}`, "ttl", "1h"), unknown: "only if you change queue" })),

  async drainOwnMember(_t, n, own) {
    const { token } = await own(...join(n));
    return { route: `groups/${n}`, label: "Drain", call: ["POST", `groups/${n}/members/m/drain?token=${token}`] };
  },
  async endDrainOfOwnMember(_t, n, own) {
    const drain = `groups/${n}/members/m/drain?token=${(await own(...join(n))).token}`;
    await own("POST", drain);
    return { route: `groups/${n}`, label: "End drain", call: ["POST", `${drain}&undo=true`] };
  },
  drainMember: after(join, (n) =>
    ({ route: `groups/${n}`, label: "Drain", call: ["POST", `groups/${n}/members/m/drain`], unknown: "only if the member joined with your identity" })),
  failMember: after(join, (n) => ({ route: `groups/${n}`, label: "Fail", call: ["POST", `groups/${n}/members/m/fail`], fields: { Reason } })),
  deleteGroup: after((n) => ["PUT", `groups/${n}`], (n) => remove(`groups/${n}`, n)),
  deleteCounter: after((n) => ["PUT", `counters/${n}?value=1`], (n) => remove(`counters/${n}`, n, `more/counters/${n}`)),
  async endWait(t, n) {
    await t.api("POST", `locks/${n}/acquire?ttl=1h`);
    await t.api("POST", `locks/${n}/break`);
    return { route: `locks/${n}`, label: "End the wait", call: ["POST", `locks/${n}/break?assume_dead=true`], fields: { Reason, ...STOPPED } };
  },
  editGroup: after(join, (n) => edit(`groups/${n}`, `groups/${n}`, "probation", "45s")),
  async forceFailures(t, n) {
    await t.api("PUT", `groups/${n}?guard_min=1&guard_max=1h`);
    await t.api("POST", "txn", { then: [..."abcdef"].map((id) => ({ op: "group.join", group: n, id, ttl: "1s" })) });
    await t.until(async () => (await t.api("GET", `groups/${n}`)).guarded === 5);
    return { route: `groups/${n}`, label: "Force failures", call: ["POST", `groups/${n}/force`], fields: { Reason } };
  },

  newKey: async (_t, n) => newKey("", n),
  editKey: after(putKey, (n) => onKey(`${n}/a`, "Edit")),
  setTtl: after(putKey, (n) => ({ route: `keys?key=${n}/a`, label: "Set TTL", call: ["PUT", `kv/${n}/a?ignore_value=true`] })),
  deleteKey: after(putKey, (n) => onKey(`${n}/a`, "Delete")),
  deletePrefix: after(putKey, (n) => deletePrefix(`${n}/`)),
  async editKeyOnOthersLease(t, n) {
    const { lease } = await t.api("POST", "leases?ttl=1h");
    await t.api("PUT", `kv/${n}?lease=${lease}`, "x");
    return { ...onKey(n, "Edit"), check: async () => assert.equal((await t.api("GET", `kv/${n}`)).lease, lease) };
  },
  deleteBinaryKey: after((n) => ["PUT", `kv/%C3%A9${n}%FF`, "x"], (n, { key }) =>
    ({ ...onKey(`%C3%A9${n}%FF`, "Delete"), route: `keys?key64=${encodeURIComponent(key.base64)}` })),
  newGuardedKey: guarded((n) => newKey(`${n}/`, `${n}/b`)),
  editGuardedKey: guarded((n) => onKey(`${n}/a`, "Edit")),
  deleteGuardedKey: guarded((n) => onKey(`${n}/a`, "Delete")),
  deleteGuardedPrefix: guarded((n) => deletePrefix(`${n}/`)),

  ...Object.fromEntries([["counters", "value"], ["latches", "count"]].map(([kind, field]) => [kind, after((n) => ["PUT", `${kind}/${n}?${field}=1`], (n) =>
    ({ route: `more/${kind}/${n}`, label: "Set", call: ["PUT", `${kind}/${n}?${field}=2`], fields: { Reason, [`New ${field}`]: "2" } }))])),
  async forget(t, n) {
    await t.api("POST", `once/${n}/complete?token=${(await t.api("POST", `once/${n}/begin?ttl=1h`)).token}`);
    return { route: `more/once/${n}`, label: "Forget", call: ["DELETE", `once/${n}`], fields: { Reason } };
  },
  setBreaker: after((n) => ["PUT", `breakers/${n}`], (n) => ({ route: `more/breakers/${n}`, label: "Set state", call: ["PATCH", `breakers/${n}?turn=closed`] })),
  editBreaker: after((n) => ["PUT", `breakers/${n}`], (n) => edit(`more/breakers/${n}`, `breakers/${n}`, "open_for", "1h")),

  newPolicy: async (_t, n) => ({ route: "access", label: "New policy", call: putPolicy(n), fields: { Name: n, ...rulesOf(n) } }),
  editPolicy: after(putPolicy, (n) => ({ route: `access?list=policies&prefix=${n}`, row: n, label: "Edit", call: putPolicy(n) })),
  deletePolicy: after(putPolicy, (n) =>
    ({ route: `access?list=policies&prefix=${n}`, row: n, label: "Delete", call: ["DELETE", `auth/policies/${n}`], fields: { Reason } })),
  newToken: after(putPolicy, (n) =>
    ({ route: "access", label: "New token", call: ["POST", `auth/tokens?name=${n}&policies=${n}`], fields: { Name: n, Policies: n } })),
  revokeToken: after((n) => ["POST", `auth/tokens?name=${n}&policies=mail-team`], (n) =>
    ({ route: `access?prefix=${n}`, row: n, label: "Revoke", call: ["DELETE", `auth/tokens/${n}`], fields: { Reason } })),
  // This scenario is the last one, because it interrupts writes.
  async makeLeader(t) {
    const [, follower] = await t.cluster("roles");
    return { route: "", row: new RegExp(`^${follower}`), label: "Make leader", call: ["POST", `cluster/transfer?to=${follower}`] };
  },
};

/** The team cannot read these pages, so it has no button to compare. */
const HIDDEN_FROM_TEAM = ["othersLease", "leaseWithoutOwner", "makeLeader"];

/** Performs an action with its button if that is enabled, and otherwise with the API. Returns how the two disagree, if they do. */
async function disagreement(t, page, token, { route, label, call, fields, row, unknown, check }) {
  await t.visit(page, route);
  const button = page.locator(row ? "main tr" : "main", { hasText: row }).locator(`button:text-is("${label}"):not([title^="Loading"])`);
  if (await button.isDisabled()) {
    const { status, data } = await request(t, token, ...call);
    const isDenied = ["forbidden", "unauthenticated", "guarded", "queue_draining"].includes(data.code);
    return !isDenied && `is disabled (${await button.getAttribute("title")}), but the server responds with ${status} ${data.code ?? ""}`;
  }
  await button.click();
  await submit(page, fields);
  await page.waitForFunction(() => document.querySelector("dialog .problem") || !document.querySelector("dialog :is(.primary, .danger)"));
  const [shown = ""] = await page.locator("dialog:has(.problem)").allInnerTexts();
  const [error] = await page.locator("dialog .problem").allInnerTexts();
  await page.keyboard.press("Escape");
  await page.locator("dialog").waitFor({ state: "detached" });
  if (!error) return check?.();
  return !(unknown && shown.includes(unknown) && shown.includes("changed nothing")) && `is enabled, but fails with ${error}`;
}

let serial = 0;

/** Returns the disagreements for one caller. The caller has all rights while it creates its own objects. */
async function compare(t, caller, scenarios) {
  const policy = caller === "anonymous" ? caller : `${caller}-${++serial}`;
  const token = caller === "admin" ? t.token : await createToken(t, policy, everywhere(...ALL));
  async function own(...call) {
    const { status, data } = await request(t, token, ...call);
    assert.ok(status < 300, JSON.stringify(data));
    return data;
  }
  const actions = await Promise.all(scenarios.map((scenario) => SCENARIOS[scenario](t, `team-${++serial}-x`, own, caller)));
  if (caller !== "admin") await t.api("PUT", `auth/policies/${policy}`, { rules: CALLERS[caller] });
  const page = await t.newTab("nowhere", { token });
  const found = [];
  for (const [index, action] of actions.entries()) {
    const how = await disagreement(t, page, token, action);
    if (how) found.push(`${caller}, ${scenarios[index]}: ${action.label} ${how}`);
  }
  await page.close();
  if (caller !== "admin") await t.api("DELETE", `auth/policies/${policy}`);
  return found;
}

export async function buttonsAgreeWithTheServerAboutOwnersAndOtherObjects(t) {
  const team = await compare(t, "team", ["ownLease", "runOwn", "runOfRevokedCreator", "redriveDeadCopy", "editKeyOnOthersLease"]);
  const user = await compare(t, "user", ["othersLease", "locksTransfer", "drainOwnMember", "deleteGuardedKey"]);
  assert.deepEqual([...team, ...user], []);
}

export async function campaignEveryButtonAgreesWithTheServerForEveryKindOfCaller(t) {
  const callers = Object.keys(CALLERS);
  await t.api("DELETE", "auth");
  t.leasesWithoutOwner = await Promise.all(callers.map(() => t.api("POST", "leases?ttl=1h")));
  await t.cluster("kill9", "n3");
  await t.cluster("launch", "n3"); // A node that starts with the admin token turns access control on again.
  await t.until(async () => (await t.api("GET", "auth/me")).access_control);
  const found = [];
  for (const caller of callers) {
    found.push(...await compare(t, caller, Object.keys(SCENARIOS).filter((scenario) => caller !== "team" || !HIDDEN_FROM_TEAM.includes(scenario))));
  }
  assert.equal(found.join("\n"), "");
}

export async function campaignATaskOfAScheduleIsNotADeadLetterCopy(t) {
  const { id } = await t.api("POST", "schedules/nightly-report/run");
  const page = await t.open(`queues/reports/tasks/${id}`);
  await see(page, "button", "Cancel task");
  assert.doesNotMatch(await page.locator("main").innerText(), /Redrive|Copy of/);
  await click(page, "nightly-report");
  await see(page, "button", "Run now");
}

export async function campaignADeadCopyFromAQueueNamedLikeAScheduleIsACopy(t) {
  const kill = async (queue) => {
    const [{ id, token }] = (await t.api("POST", `queues/${queue}/claim?worker=w`)).tasks;
    await t.api("POST", `queues/${queue}/tasks/${id}/fail?token=${token}`);
    return id;
  };
  await t.api("PUT", "queues/at-dead?max_attempts=1");
  await t.api("PUT", "queues/%40at?max_attempts=1&dead_letter=at-dead");
  await t.api("POST", "queues/%40at/tasks", {});
  const original = await kill("%40at");
  await see(await t.open(`queues/at-dead/tasks/${await kill("at-dead")}`), "dt", "Copy of");
  await t.api("PUT", `schedules/at%2F${original}?queue=at-dead&every=24h`); // Its tasks have the same origin.
  await t.api("POST", `schedules/at%2F${original}/run`);
  await see(await t.newTab(`queues/at-dead/tasks/${await kill("at-dead")}`), "dt", "Origin");
}

export async function campaignAPrefixCannotBeDeletedIfSomeOfItsKeysAreHidden(t) {
  for (const key of ["hidden", "shown"]) await t.api("PUT", `kv/partly/${key}`, "x");
  const token = await createToken(t, "partly", [{ path: "/kv/partly/", may: ["manage"] }, { path: "/kv/partly/shown", may: ["read"] }]);
  await see(await t.newTab("keys?prefix=partly/", { token }), 'button:disabled[title="Requires read on /kv/partly/*."]', "Delete prefix");
}
