// Steps that many cases take. Each step waits until its element exists.

/** Clicks the first link or button with exactly this text. */
export const click = (scope, text) => scope.locator(`:is(a, button):text-is(${JSON.stringify(text)})`).first().click();

/** Waits until one element that matches the selector contains all the given strings. */
export const see = (page, selector, ...texts) =>
  texts.reduce((found, hasText) => found.filter({ hasText }), page.locator(selector)).first().waitFor();

export const panel = (title) => `section[aria-label="${title}"]`;

/** The field with which a dialog declares the holder dead. */
export const SKIP_WAIT = { "Next grant": "Immediately: the holder is dead" };

/** The field that confirms a transfer. */
export const STOPPED = { "Type stopped to confirm": "stopped" };

/** Fills in the open dialog and submits it. */
export async function submit(page, fields = {}) {
  for (const [label, value] of Object.entries(fields)) {
    const control = page.locator("dialog").getByLabel(label, { exact: true });
    await (label in SKIP_WAIT ? control.selectOption(value) : control.fill(value));
  }
  await page.locator("dialog :is(.primary, .danger)").click();
}

/** Opens a dialog, submits it, and waits until it has succeeded. */
export async function act(page, label, fields, scope = page.locator("main")) {
  await click(scope, label);
  await submit(page, fields);
  await page.waitForFunction(() => !document.querySelector("dialog :is(.primary, .danger)"));
  if (await page.locator("dialog[open]").count()) await click(page, "Close");
}

/** Passes the page's next write to `handle`, which decides what becomes of it. */
export async function onNextWrite(page, handle) {
  const intercept = async (route) => {
    if (route.request().method() === "GET") return route.fallback();
    await handle(route);
    return page.unroute(/\/v1\//, intercept);
  };
  await page.route(/\/v1\//, intercept);
}

export const loseResponse = (route) => route.fetch().then(() => route.abort());
