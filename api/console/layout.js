// The parts that pages are built from: headings, panels, tabs, filters and lists of facts.

import { curl } from "./api.js";
import { h } from "./dom.js";
import { NONE, brief, code, copyButton, duration, number, time } from "./format.js";
import { identity } from "./identity.js";
import { changed, href, route } from "./route.js";

/** @import {Call, Json, Problem} from "./api.js" */
/** @import {Content} from "./dom.js" */
/** @import {Resource} from "./store.js" */

/**
 * Maps a list from a response to content.
 * @type {(items: Json[], show: (item: Json, index: number) => Content) => Content[]}
 */
export const each = (items, show) => items.map(show);

/** @type {(title: string, ...tools: Content[]) => Content} */
export const heading = (title, ...tools) => h("div.heading", {}, h("h1", {}, title), h("div.tools", {}, tools));

/**
 * The heading of one object's page. `parents` are the labels and paths of the pages above it.
 * @type {(parents: [string, string][], title: string, ...tools: Content[]) => Content}
 */
export const objectHeading = (parents, title, ...tools) => [
  h("nav.crumbs", { "aria-label": "Breadcrumbs" }, parents.map(([label, path]) => [h("a", { href: href(path) }, label), " / "])),
  h("div.heading", {}, h("div.title", {}, h("h1.name", {}, title), copyButton(title)), h("div.tools", {}, tools)),
];

/** @type {(title: string, content: Content, ...tools: Content[]) => Content} */
export const panel = (title, content, ...tools) =>
  h("section.panel", { key: title, "aria-label": title }, h("header", {}, h("h2", {}, title), h("div.tools", {}, tools)), content);

/** @type {(...panels: Content[]) => Content} */
export const columns = (...panels) => h("div.columns", {}, panels);

/** @type {(...content: Content[]) => Content} */
export const note = (...content) => h("p.note", {}, content);

/** @type {(tone: string, title: string, ...content: Content[]) => Content} */
export const banner = (tone, title, ...content) => h("p.banner", { key: title, class: tone }, h("strong", {}, title), " ", content);

/** The server puts commands between backticks. @type {(sentence: string) => Content} */
export const withCommands = (sentence) => sentence.split("`").map((part, index) => (index % 2 ? h("code", {}, part) : part));

/** @type {(error: Problem) => Content} */
export const problem = (error) =>
  h("p.problem", { class: error.status === 403 ? "forbidden" : "bad" }, h("code", {}, error.code), " ", error.message);

/**
 * Shows a response, or that it is loading or has failed. Each panel therefore fails by itself.
 * @type {(resource: Resource, show: (data: Json) => Content) => Content}
 */
export function loaded(resource, show) {
  if (resource.data !== undefined) return show(resource.data);
  return resource.error ? problem(resource.error) : h("p.note.loading", {}, "Loading…");
}

/**
 * An empty list, with the command that would fill it.
 * @type {(message: string, call: Call) => Content}
 */
export const empty = (message, call) => h("div.empty", {}, h("p", {}, message), code(curl(call)));

/** @type {(entries: {[label: string]: Content}) => Content} */
export const facts = (entries) =>
  h("dl.facts", {}, Object.entries(entries).map(([label, value]) => h("div", {}, h("dt", {}, label), h("dd", {}, value ?? NONE))));

/** @type {(value: Json) => Content} */
function plain(value) {
  if (typeof value === "boolean") return value ? "yes" : "no";
  if (typeof value === "number") return number(value);
  return brief(Array.isArray(value) && value.every((item) => typeof item === "string") ? value.join(", ") : value);
}

/**
 * Shows every field of a response as a fact, except for those in `omitted`.
 * @type {(object: Json, ...omitted: string[]) => Content}
 */
export function allFacts(object, ...omitted) {
  const entries = Object.entries(object).filter(([field]) => !omitted.includes(field)).map(([field, value]) => {
    const label = field.replace(/_ms$/, "").replaceAll("_", " ").replace(/\bttl\b/, "TTL");
    const isTime = typeof value === "string" && /^\d{4}-\d\d-\d\dT[\d:.]+Z$/.test(value);
    return [label[0].toUpperCase() + label.slice(1), field.endsWith("_ms") ? duration(value) : isTime ? time(value) : plain(value)];
  });
  return facts(Object.fromEntries(entries));
}

/** @type {(label: string, links: [Content, string, boolean][]) => Content} */
export const tabLinks = (label, links) =>
  h("nav.tabs", { "aria-label": label }, links.map(([title, to, current]) => h("a", { href: to, "aria-current": current && "true" }, title)));

/**
 * Tabs that set one parameter of the route. `labels` maps its values to their labels.
 * @type {(parameter: string, current: string, labels: {[value: string]: Content}) => Content}
 */
export const tabs = (parameter, current, labels) =>
  tabLinks(`Select the ${parameter}`, Object.entries(labels).map(([value, label]) => [label, changed({ [parameter]: value }), value === current]));

/**
 * A text box that sets one parameter of the route while the user types.
 * @type {(parameter: string, label: string) => Content}
 */
export function filter(parameter, label) {
  const { path, query } = route();
  const oninput = (/** @type {{target: HTMLInputElement}} */ { target }) => {
    clearTimeout(identity.filterTimer);
    identity.filterTimer = setTimeout(() => route().path === path && location.replace(changed({ [parameter]: target.value })), 200);
  };
  const value = query[parameter];
  return h("input", { key: parameter, type: "search", placeholder: label, "aria-label": label, spellcheck: "false", value, oninput });
}
