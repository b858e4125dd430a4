// Runs the browser cases for test_browser.py, all in one Chromium process.
// Each line of standard input is a JSON command. While a case runs, it can send requests to Python to stop and start nodes.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { createInterface } from "node:readline";

const [packages, chromiumPath] = process.argv.slice(2);
const require = createRequire(join(packages, "package.json"));
const axeSource = readFileSync(require.resolve("axe-core/axe.min.js"), "utf8");
const browser = await require("playwright-core").chromium.launch({ executablePath: chromiumPath, args: ["--disable-gpu"] });
const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();

const TIMEOUT_MS = Number(process.env.TEST_CONSOLE_TIMEOUT_MS ?? 90_000);
const POLICY = "default-src 'self'; require-trusted-types-for 'script'; frame-ancestors 'none'; base-uri 'none'; form-action 'none'";

const context = await browser.newContext({ viewport: { width: 1280, height: 800 }, ignoreHTTPSErrors: true }); // The tests have their own CA.
context.setDefaultTimeout(TIMEOUT_MS);
if (process.env.TEST_CONSOLE_FILES) {
  await context.route(/\/ui\//, (route) => {
    const path = join(process.env.TEST_CONSOLE_FILES, new URL(route.request().url()).pathname.split("/ui/")[1] || "index.html");
    return route.fulfill({ path, headers: { "Content-Security-Policy": POLICY } });
  });
}

const errors = [];
let sharedTab = null;

async function exchange(message) {
  console.log(JSON.stringify(message));
  return JSON.parse((await lines.next()).value ?? "null");
}

/** What a case works with: the cluster, its API, and the browser. */
class Session {
  constructor({ nodes, token, emptyNode }) {
    Object.assign(this, { nodes, token, emptyNode });
  }

  /** Calls a method of the Python Cluster. */
  cluster(method, ...args) {
    return exchange({ method, args });
  }

  /** Calls a method of the Python Stage. */
  stage(method, ...args) {
    return exchange({ method, args, stage: true });
  }

  async screenshot(page, name) {
    if (!process.env.TEST_CONSOLE_SHOTS) return;
    const path = join(process.env.TEST_CONSOLE_SHOTS, name);
    await page.setViewportSize({ width: 360, height: 740 });
    await page.screenshot({ path: `${path}-phone.png` });
    await page.setViewportSize({ width: 1280, height: 800 });
    await page.screenshot({ path: `${path}.png`, fullPage: true });
  }

  /** Calls the API as the admin. It retries while the cluster has no leader, and throws on any other error. */
  async api(method, path, body, node = "n1") {
    const headers = { Authorization: `Bearer ${this.token}`, Accept: "application/json", "Idempotency-Key": crypto.randomUUID() };
    const options = { method, headers, body: typeof body === "object" && !Buffer.isBuffer(body) ? JSON.stringify(body) : body };
    const { response, data } = await this.until(async () => {
      const response = await fetch(`${this.nodes[node]}/v1/${path}`, options);
      const data = response.status === 204 ? {} : await response.json();
      return ![503, 504].includes(response.status) && data.code !== "duplicate_in_flight" && { response, data };
    });
    if (!response.ok) throw Object.assign(new Error(`${method} ${path}: ${JSON.stringify(data)}`), { code: data.code });
    return data;
  }

  async until(condition) {
    for (const end = Date.now() + TIMEOUT_MS; Date.now() < end; await new Promise((resolve) => setTimeout(resolve, 25))) {
      const value = await condition();
      if (value) return value;
    }
    throw new Error(`timed out: ${condition}`);
  }

  /** Shows a route as the admin. Loading the console is the most expensive step, so the cases share one tab for this. */
  async open(route = "") {
    sharedTab ??= await this.newTab("nowhere");
    await this.visit(sharedTab, route);
    return sharedTab;
  }

  /** Opens the console in a new tab. All tabs share one profile, and therefore its six connections to a node. */
  async newTab(route = "", { base = this.nodes.n1, token = this.token } = {}) {
    const page = await context.newPage();
    page.on("pageerror", (error) => errors.push(error.stack));
    page.on("console", (message) => /Content Security Policy|Trusted/.test(message.text()) && errors.push(message.text()));
    page.on("request", (request) => {
      if (!request.url().startsWith(`${base}/`) || (token && request.url().includes(token))) errors.push(`requested ${request.url()}`);
    });
    await page.goto(`${base}/ui/#/${route}`);
    if (token) {
      await page.getByLabel("Access token").fill(token);
      await page.keyboard.press("Enter");
    }
    return page;
  }

  /** Shows another route, and waits until all its panels have loaded. */
  async visit(page, route) {
    await page.evaluate((hash) => new Promise((resolve) => {
      if (location.hash === hash) resolve();
      addEventListener("hashchange", () => resolve(), { once: true });
      location.hash = hash;
    }), `#/${route}`);
    await page.locator("main:has(h1):not(:has(.loading, .sign-in))").waitFor();
  }

  async checkAccessibility(page) {
    if (!(await page.evaluate("'axe' in window"))) await page.evaluate(axeSource);
    const { violations } = await page.evaluate("axe.run({resultTypes: ['violations']})");
    assert.deepEqual(violations.map(({ id, nodes }) => `${page.url()}: ${id}: ${nodes[0].html}: ${nodes[0].failureSummary}`), []);
  }
}

async function screens() {
  return Promise.all(context.pages().map(async (page) => `--- ${page.url()}\n${await page.locator("body").innerText()}`));
}

for (let command = await exchange({ ready: true }); command; ) {
  const session = new Session(command);
  let failure = null;
  try {
    await (await import(command.module))[command.name](session);
    if (sharedTab) {
      await sharedTab.keyboard.press("Escape"); // This closes any dialog.
      await session.visit(sharedTab, "nowhere");
    }
    assert.deepEqual(errors, []);
  } catch (error) {
    failure = [error.stack, ...errors.splice(0), ...(await screens())].join("\n");
    sharedTab = null;
  }
  await Promise.all(context.pages().map((page) => page === sharedTab || page.close()));
  command = await exchange({ failure });
}
await browser.close();
process.exit(0); // Requests that wait for locks are still open.
