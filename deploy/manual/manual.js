// The search, the menu and the copy buttons of the manual. This is a classic script, because browsers load no modules from file: URLs.
"use strict";

/** @typedef {{url: string, part: string, page: string, heading: string, text: string}} Section */

const RESULTS_MAX = 20;
const COPIED_MS = 2000;
/** @type {{[part: string]: number}} */
const WEIGHTS = { Guide: 1.3, Benchmarks: 0.6 };
const FILLERS = /^(a|an|the|i|my|it|is|are|do|does|can|should|how|what|why|when|where|which|mean|means|to|of|on|in|for|with)$/;

/** Returns an element of page.html.
 * @param {string} selector @returns {HTMLElement} */
const element = (selector) => /** @type {HTMLElement} */ (document.querySelector(selector));

const root = new URL(".", /** @type {HTMLScriptElement} */ (document.currentScript).src);
const input = /** @type {HTMLInputElement} */ (element("input"));
const [search, results, summary, matches, menu] = ["[role=search]", ".results", "[role=status]", ".matches", "#Menu"].map(element);
/** @type {Promise<Section[] | null> | null} */
let loading = null;

/** Loads the index on first use. After a failure, it returns null and the next call tries again.
 * @returns {Promise<Section[] | null>} */
function loadSections() {
  return (loading ??= new Promise((resolve) => {
    const script = document.createElement("script");
    script.src = new URL("search-index.js", root).href;
    script.onload = () => resolve(Reflect.get(window, "manualSections"));
    script.onerror = () => resolve((loading = null));
    document.head.append(script);
  }));
}

/** Makes "dead letter" find "dead-letter" and "dead_letter".
 * @param {string} text @returns {string} */
const normalize = (text) => text.toLowerCase().replace(/[-_]/g, " ");

/** Returns the words of a query, without the quotes and punctuation around them.
 * @param {string} query @returns {string[]} */
const wordsOf = (query) => query.split(/\s+/).map((word) => normalize(word).replace(/^["'`“‘„( ]+|["'`”’“),.:;?! ]+$/g, "")).filter(Boolean);

/** Makes "retrying" find "retries". A stem matches the start of any longer word. Error codes stay whole.
 * @param {string} word @returns {string} */
const stemOf = (word) => word.replace(/^([a-z]{4,}?)(ying|ies|ied|ing|ed|es|[esy])$/, "$1");

/** Returns the stems of the words that say what a question is about.
 * @param {string[]} words @returns {string[]} */
function keywordsOf(words) {
  const keywords = words.filter((word) => !FILLERS.test(word));
  return [...new Set((keywords.length ? keywords : words).map(stemOf))];
}

/** Titles and headings count most. A section may lack a third of the keywords, because a question often uses other words than its answer.
 * @param {Section} section @param {string[]} words @param {string} phrase @returns {number} */
function score(section, words, phrase) {
  const [heading, page, text] = [section.heading, section.page, section.text].map(normalize);
  const titlePoints = page === heading ? 12 : 2;
  const points = (/** @type {string} */ term) =>
    (` ${heading}`.includes(` ${term}`) ? 5 + (10 * term.length) / heading.length : Number(heading.includes(term))) +
    (page.includes(term) ? titlePoints : 0) + Math.log2(text.split(term, 8).length);
  const each = words.map(points);
  const missing = each.filter((one) => !one).length;
  if (missing > words.length / 3) return 0;
  const total = each.reduce((sum, one) => sum + one, 2 * Math.max(points(phrase), points(words.join(" "))));
  return total * (1 - missing / words.length) * (WEIGHTS[section.part] ?? 1);
}

/** @param {Section} section @param {string[]} words @returns {HTMLElement} */
function resultLink({ url, part, page, heading, text }, words) {
  const found = [words.join(" "), ...words].map((term) => normalize(text).indexOf(term)).find((at) => at >= 0) ?? 0;
  const start = text.lastIndexOf(" ", found - 40) + 1, end = found + 110;
  const excerpt = `${start ? "…" : ""}${text.slice(start, end)}${end < text.length ? "…" : ""}`;
  const link = Object.assign(document.createElement("a"), { href: new URL(url, root).href });
  for (const [tag, textContent] of [["b", heading], ["small", page === heading ? part : `${part} › ${page}`], ["div", excerpt]]) {
    link.append(Object.assign(document.createElement(tag), { textContent }));
  }
  return link;
}

/** @returns {Promise<void>} */
async function showResults() {
  const query = input.value, typed = wordsOf(query), words = keywordsOf(typed);
  results.hidden = !words.length;
  summary.textContent = "Searching…";
  const sections = await loadSections();
  if (!words.length || query !== input.value) return;
  const found = (sections ?? []).map((section) => ({ section, points: score(section, words, typed.join(" ")) })).filter(({ points }) => points);
  const best = found.sort((a, b) => b.points - a.points).slice(0, RESULTS_MAX);
  matches.replaceChildren(...best.map(({ section }) => resultLink(section, words)));
  if (!sections) summary.textContent = "The search index could not be loaded. Type again to retry.";
  else summary.textContent = found.length ? `Results: ${best.length} of ${found.length}` : `No results for “${query}”`;
}

/** Browsers offer no clipboard API over plain HTTP, so the fallback copies a selection.
 * @param {HTMLElement} block @returns {Promise<boolean>} */
async function copy(block) {
  try {
    await navigator.clipboard.writeText(block.innerText.trimEnd());
    return true;
  } catch {
    getSelection()?.selectAllChildren(block);
    return document.execCommand("copy");
  }
}

/** @param {HTMLElement} block @returns {void} */
function addCopyButton(block) {
  const frame = Object.assign(document.createElement("div"), { className: "example" });
  const button = Object.assign(document.createElement("button"), { textContent: "Copy", ariaLive: "polite" });
  button.addEventListener("click", async () => {
    button.textContent = (await copy(block)) ? "Copied" : "Copy failed";
    setTimeout(() => (button.textContent = "Copy"), COPIED_MS);
  });
  block.replaceWith(frame);
  frame.append(button, block);
}

for (const block of document.querySelectorAll("pre")) {
  const isOutput = block.matches(".example + :has(.language-json, .language-text)");
  if (!isOutput) addCopyButton(block);
}

search.hidden = false;
input.addEventListener("input", showResults);
input.addEventListener("focus", showResults);
search.addEventListener("keydown", (event) => {
  if (results.hidden) return;
  const stops = [input, ...matches.querySelectorAll("a")], step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (step) {
    event.preventDefault();
    stops[stops.findIndex((stop) => stop === event.target) + step]?.focus();
  } else if (event.key === "Enter" && event.target === input) {
    stops[1]?.click();
  } else if (event.key === "Escape") {
    input.focus();
    results.hidden = true;
  }
});
document.addEventListener("keydown", (event) => {
  if (event.key !== "/" || event.target === input || event.ctrlKey || event.metaKey) return;
  event.preventDefault();
  input.focus();
});
document.addEventListener("click", ({ target }) => {
  if (target !== input) results.hidden = true;
  if (target instanceof Element && target.closest("a")) menu.togglePopover(false);
});

const current = menu.querySelector("[aria-current]");
if (current instanceof HTMLElement) element("nav.pages").scrollTop = current.offsetTop - innerHeight / 2;
