// Programs that block their event loops. test_typescript_standby.py passes the name of one as the argument.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { closeSync, open, openSync, rmSync } from "node:fs";
import { setImmediate as nextIteration, setTimeout as sleep } from "node:timers/promises";
import { Coordd } from "coordd";

const ttl = 4000;
const name = `standby-${process.pid}`;
const c = new Coordd();
const block = (time = 1.25 * ttl) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, time);
const untilFree = (lock) => c.withLock(lock, { wait: "1m" }, () => {});

async function workOnce(handler) {
  const stop = new AbortController();
  await c.work(name, { ttl, signal: stop.signal }, (task) => handler(task).finally(() => stop.abort()));
}

const programs = {
  async firstGrant() {
    await c.withLock(name, { ttl }, () => block());
  },

  /** In Bun and Deno, the clock of a thread starts later than that of the process. */
  async ownClock() {
    Object.defineProperty(performance, "timeOrigin", { value: 0 });
    await programs.firstGrant();
  },

  async slowNode() {
    await c.call("group.put", { group: name, fall: 1, rise: 100 });
    await c.withMember(name, "a", { ttl }, async ({ current: { keeper, tenure } }) => {
      const { renewedAt } = tenure;
      const { send } = keeper.nodes;
      keeper.nodes.send = () => sleep(ttl / 6).then(() => assert.fail("timed out"));
      while (tenure.valid() && tenure.renewedAt === renewedAt) await sleep(50);
      keeper.nodes.send = send;
      assert.equal((await c.call("group.get_member", { group: name, id: "a" })).health, "pass");
    });
  },

  async fullPoolAndDeletedCredentials() {
    await c.withLock(name, { ttl }, () => {
      for (let i = 0; i < 8; i++) open("fifo", "r", () => {});
      rmSync(process.env.COORDD_CA);
      rmSync(process.env.COORDD_TOKEN_FILE);
      block();
      openSync("fifo", "r+");
    });
  },

  async allKinds() {
    const session = await c.session({ ttl });
    const grants = await Promise.all([
      c.lock(`${name}-upgraded`, { ttl, mode: "shared" }),
      c.lock(`${name}-with-key`, { ttl }),
      c.lock([1, 2, 3].map((i) => `${name}-${i}-${"ü".repeat(80)}`), { ttl }),
      c.campaign(name, { ttl }),
      session.lock(name),
      ...Array.from({ length: 300 }, (_, i) => c.lock(`${name}/${i}`, { ttl })),
    ]);
    const member = await c.join(name, "a", { ttl, rejoin: false });
    await grants[0].upgrade();
    await c.put(name, "", { lease: grants[1].lease });
    const id = await c.enqueue(name);
    await workOnce(async () => block());
    await c.result(name, id, { wait: 0 });
    await Promise.all([member.leave(), ...grants.map((each) => each.release())]);
    await session.release();
  },

  async lateResponse() {
    await c.withLock(name, { ttl }, async (held) => {
      const renewal = held.keeper.renew([held.tenure]);
      block();
      await renewal;
    });
  },

  async boundedReports() {
    await c.withLock(name, { ttl }, (held) => {
      const { cover } = held.tenure;
      const receive = cover.receive.bind(cover);
      let renewals = 0;
      cover.receive = (report) => {
        if ("sent" in report) renewals++;
        receive(report);
      };
      block();
      held.check();
      assert.equal(renewals, 1);
    });
  },

  async unsentResult() {
    const id = await c.enqueue(name);
    await workOnce(async () => void nextIteration().then(() => block()));
    await c.result(name, id, { wait: 0 });
  },

  async lossAndYield() {
    const [broken, member] = await Promise.all([c.lock(name, { ttl }), c.join(name, "a", { ttl, load: () => 7 })]);
    await member.current.keeper.renew([member.current.tenure]);
    await Promise.all([c.call("lock.break", { name }), c.call("group.drain", { group: name, id: "a" })]);
    block();
    assert.throws(() => broken.check(), /\(4\d\d \w+\)/);
    member.check();
    assert.ok(broken.signal.aborted && member.yieldSignal.aborted);
    const read = `fetch("${process.env.COORDD_ENDPOINTS}/v1/groups/${name}/members/a").then((r) => r.text()).then(console.log)`;
    assert.equal(JSON.parse(execFileSync(process.execPath, ["-e", read])).load, 7);
  },

  async stalledLeader() {
    const warnings = [];
    const logged = new Coordd({ onWarning: (message) => warnings.push(message) });
    const short = { ttl: 1500 };
    const [term, patient, lock, member] = await Promise.all([
      logged.campaign(name, short), logged.campaign(`${name}-patient`, { ...short, maxStall: Infinity }), logged.lock(name, short),
      logged.join(name, "a", { ...short, maxStall: "1m" }),
    ]);
    block(3 * short.ttl);
    term.check();
    block(1.5 * short.ttl);
    assert.throws(() => term.check(), /maxStall is 4.5 s/);
    for (const grant of [patient, lock, member]) grant.check();
    assert.deepEqual(warnings.map((each) => each.includes("stalled")), [true]);
    const health = async () => (await c.call("group.get_member", { group: name, id: "a" })).health;
    assert.equal(await health(), "fail");
    await c.campaign(name, { wait: short.ttl });
    while ((await health()) !== "pass") await sleep(50);
  },

  async limitedStall() {
    const quiet = new Coordd({ onWarning() {} });
    const options = { ttl, maxStall: 0 };
    const session = await quiet.session(options);
    const grants = [session, await session.lock(name), await quiet.lock(`${name}-single`, options)];
    const stop = new AbortController();
    await c.enqueue(name);
    await quiet.work(name, { ...options, signal: stop.signal }, (task) => (grants.push(task), block(), stop.abort()));
    for (const grant of grants) assert.throws(() => grant.check(), /maxStall/);
    await c.lock(name, { wait: 0 });
  },

  async endedGrants() {
    const closed = new Coordd();
    const [limited, abandoned] = await Promise.all([
      c.lock(name, { ttl, maxHold: ttl }), c.lock(`${name}-abandoned`, { ttl }), closed.lock(`${name}-closed`, { ttl }),
    ]);
    await closed.close();
    abandoned.tenure.lose("it was given up");
    block();
    assert.throws(() => limited.check(), /maxHold/);
    await Promise.all([name, `${name}-abandoned`, `${name}-closed`].map(untilFree));
  },

  async stopped() {
    const held = await c.lock("stopped", { ttl });
    closeSync(openSync("holding", "w"));
    process.kill(process.pid, "SIGSTOP");
    assert.throws(() => held.check(), /the process was paused/);
  },

  async terminatedThread() {
    const terminated = new Promise((resolve) => process.once("worker", (worker) => resolve(worker.terminate())));
    await assert.rejects(c.withLock(name, { ttl }, () => terminated.then(() => block(ttl))), /standby thread was terminated/);
  },

  async forbiddenThread() {
    await assert.rejects(c.withLock(name, { ttl }, () => block(ttl)), /standby thread could not start: .*restricted/);
  },
};

programs[process.argv[2]]().then(() => console.log("passed"));
