// Opens each URL from standard input with an empty cache, and prints how many milliseconds passed until all its panels had data.
// The page stays open until the next URL arrives.

import { createRequire } from "node:module";
import { join } from "node:path";
import { createInterface } from "node:readline";

const [packages, executablePath] = process.argv.slice(2);
const { chromium } = createRequire(join(packages, "package.json"))("playwright-core");
const browser = await chromium.launch({ executablePath, args: ["--disable-gpu"] });

let context;
for await (const url of createInterface({ input: process.stdin })) {
  await context?.close();
  context = await browser.newContext({ viewport: { width: 1280, height: 800 } });
  const page = await context.newPage();
  const failures = [];
  page.on("response", (response) => response.status() >= 400 && failures.push(`${response.status()} ${response.url()}`));
  await page.addInitScript(() => {
    globalThis.shown = new Promise((resolve) => {
      const isComplete = () => document.querySelector("main:has(h1):not(:has(.loading))");
      // The timeout runs after the next frame has been painted.
      const finish = () => requestAnimationFrame(() => setTimeout(() => resolve(performance.now())));
      new MutationObserver(() => isComplete() && finish()).observe(document, { childList: true, subtree: true });
      setTimeout(resolve, 60_000, null);
    });
  });
  await page.goto(url);
  const shownMs = await page.evaluate(() => globalThis.shown);
  if (shownMs === null || failures.length) throw new Error(`${url} did not show: ${failures.join(", ")}`);
  console.log(shownMs);
}
await browser.close();
