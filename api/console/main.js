// The frame around every page: navigation, the top bar, warnings about the connection, and signing in.

import { asProblem, node } from "./api.js";
import { closeDialog } from "./dialog.js";
import { h, render } from "./dom.js";
import { code, duration } from "./format.js";
import { identity, resetIdentity, storeToken } from "./identity.js";
import { jumpBox } from "./jump.js";
import { banner, heading, note, problem, withCommands } from "./layout.js";
import { access } from "./pages/access.js";
import { clients } from "./pages/clients.js";
import { elections } from "./pages/elections.js";
import { events } from "./pages/events.js";
import { groups } from "./pages/groups.js";
import { keys } from "./pages/keys.js";
import { leases } from "./pages/leases.js";
import { locks } from "./pages/locks.js";
import { more } from "./pages/more.js";
import { overview } from "./pages/overview.js";
import { TONES } from "./pages/problems.js";
import { queues } from "./pages/queues.js";
import { schedules } from "./pages/schedules.js";
import { storage } from "./pages/storage.js";
import { watch } from "./pages/watch.js";
import { znodes } from "./pages/znodes.js";
import { href, route } from "./route.js";
import { drawNow, health, read, redraw, refresh, run } from "./store.js";

/** @import {Json, Problem} from "./api.js" */
/** @import {Content} from "./dom.js" */

/** Each page receives the parts of the route after its own. @type {[string, string, (...parts: string[]) => Content][]} */
const PAGES = [
  ["", "Overview", overview],
  ["locks", "Locks", locks],
  ["leases", "Leases", leases],
  ["elections", "Elections", elections],
  ["queues", "Queues", queues],
  ["schedules", "Schedules", schedules],
  ["groups", "Groups", groups],
  ["keys", "Keys", keys],
  ["znodes", "Znodes", znodes],
  ["more", "More", more],
  ["clients", "Clients", clients],
  ["storage", "Storage", storage],
  ["access", "Access", access],
  ["events", "Events", events],
  ["watch", "Watch", watch],
];

const focusMain = () => document.querySelector("main")?.focus({ preventScroll: true });

const app = /** @type {Element} */ (document.getElementById("app"));

/** The elements are discarded too, because they hold typed text. */
function forget() {
  resetIdentity();
  closeDialog();
  render(app, null);
}

/**
 * The route is kept only while signing in, so that a shared link leads to its page.
 * @type {(token: string, rejection?: Problem) => void}
 */
function switchIdentity(token, rejection) {
  const keepsRoute = (!identity.token || identity.isUntried) && route().path !== "sign-in";
  history.replaceState(null, "", keepsRoute ? null : href(""));
  storeToken(token);
  forget();
  Object.assign(identity, { isUntried: Boolean(token), rejection });
  drawNow();
}

/** Marks an entry of the browser's history with its identity. An entry of an earlier identity leads to the overview instead. */
function claimRoute() {
  if (history.state !== identity.serial) history.replaceState(identity.serial, "", history.state === null ? null : href(""));
}

/** @type {() => Content} */
function signIn() {
  const onsubmit = (/** @type {SubmitEvent} */ event) => {
    event.preventDefault();
    switchIdentity(String(new FormData(/** @type {HTMLFormElement} */ (event.target)).get("token")).trim());
  };
  const attributes = { id: "token", name: "token", type: "password", required: true, autocomplete: "off", pattern: "\\s*[!-~]+\\s*" };
  return h(
    "form.panel.sign-in",
    { onsubmit },
    h("h1", {}, "Sign in"),
    h("p.muted", {}, "The console has the rights of your access token. The token is kept in this tab until you close it."),
    h("div.field", {}, h("label", { for: "token" }, "Access token"), h("input", attributes)),
    identity.rejection ? h("div", { role: "alert" }, problem(identity.rejection)) : null,
    h("button.primary", {}, "Sign in"),
    h("p.muted", {}, withCommands("On a new cluster, use the admin token from the node's `--admin-token-file`. With Docker Compose, this prints it:")),
    code("docker compose -f deploy/docker-compose.yml exec n1 cat /etc/coordd/admin-token"),
  );
}

/** @type {() => Content} */
function currentPage() {
  const [first, ...rest] = route().parts;
  const me = read("auth/me");
  const hasNoRights = me.data && !me.data.all && !me.data.rules.length && !identity.token;
  if (first === "sign-in" || identity.rejection || me.error?.status === 401 || hasNoRights) return signIn();
  if (me.error?.code === "starting") return [heading("This node is not serving yet"), banner("warn", "The node reports:", withCommands(me.error.message), ".")];
  if (!me.time) return h("p.note.loading", {}, "Loading…");
  const page = PAGES.find(([path]) => path === first)?.[2];
  try {
    return page ? page(...rest) : [heading("Page not found"), note("The console has no page at this address.")];
  } catch (error) {
    reportError(error);
    return [heading("This page cannot be shown"), problem(asProblem(error))];
  }
}

/** Each label has its own color, so that two clusters look different. @type {(label: string) => Content} */
function clusterLabel(label) {
  const hue = 170 + [...label].reduce((sum, letter) => (sum * 81 + letter.charCodeAt(0)) % 157, 0);
  return h("b.label", { style: `--hue:${hue}`, title: label }, label);
}

/** @type {(cluster: Json) => Content} */
function topBar(cluster) {
  const me = read("auth/me").data;
  const { ageMs } = health();
  const togglePause = () => {
    identity.paused = !identity.paused;
    if (!identity.paused) refresh();
    redraw();
  };
  const fact = (/** @type {string} */ label, /** @type {string | undefined} */ value) =>
    value ? h("span", { class: label.toLowerCase() }, `${label} `, h("b.name", { title: value }, value)) : null;
  return h(
    "header.top",
    {},
    Boolean(cluster?.label) && clusterLabel(cluster.label),
    ["degraded", "failing"].includes(cluster?.status) && h("a.badge", { class: TONES[cluster.status], href: href("") }, cluster.status),
    jumpBox(),
    h("div.context", {}, fact("Cluster", cluster?.cluster_id?.slice(0, 8)), fact("Node", node.name), fact("User", me?.identity)),
    h(
      "div.tools",
      {},
      h("span.age", { class: identity.paused && "warn" }, ageMs >= 4000 ? `${duration(ageMs)} old` : identity.paused ? "Paused" : ageMs >= 0 && "Live"),
      h("button", { onclick: togglePause }, identity.paused ? "Resume updates" : "Pause updates"),
      identity.token && h("button", { key: "out", onclick: () => switchIdentity("") }, "Sign out"),
      !identity.token && Boolean(me?.access_control) && h("a.button", { href: href("sign-in") }, "Sign in"),
    ),
  );
}

/** @type {() => Content} */
function connectionWarning() {
  const { unreachable, hangs, stale, ageMs } = health();
  const age = ageMs >= 0 ? `is up to ${duration(ageMs)} old` : "may be outdated";
  if (unreachable || hangs) {
    return banner("bad verdict", "The node does not respond.", `The data ${age}. The console keeps trying; you can also open it on another node.`);
  }
  return stale && banner("bad verdict", "The cluster has no leader.", `The data is ${node.name}'s own copy and ${age}. Actions are off.`);
}

function draw() {
  const me = read("auth/me");
  if (identity.token && me.error?.status === 401) return switchIdentity("", me.error);
  if (me.data) identity.isUntried = false;
  claimRoute();
  const { path, parts } = route();
  const page = currentPage();
  const cluster = me.data && read("cluster").data;
  const links = PAGES.map(([to, label]) => h("a", { href: href(to), "aria-current": to === parts[0] && "page" }, label));
  render(app, [
    h(
      "nav.side",
      { "aria-label": "Pages" },
      h("button.skip", { onclick: focusMain }, "Skip to the content"),
      h("div.brand", {}, h("img", { src: "icon.svg", alt: "", width: 22, height: 22 }), "coordd"),
      h("div.links", {}, links, h("a", { href: "../guide/" }, "Manual")),
    ),
    topBar(cluster),
    h("main", { tabindex: -1 }, connectionWarning(), h("div.page", { key: path }, page)),
  ]);
  const title = `${document.querySelector("h1")?.textContent ?? "Console"} · ${cluster?.label ?? "coordd"}`;
  if (document.title !== title) document.title = title;
}

addEventListener("hashchange", ({ oldURL, newURL }) => {
  identity.rejection = undefined;
  closeDialog();
  drawNow();
  const pathOf = (/** @type {string} */ url) => new URL(url).hash.split("?")[0];
  if (pathOf(oldURL) === pathOf(newURL)) return;
  document.querySelector(".links [aria-current]")?.scrollIntoView({ inline: "center" });
  scrollTo(0, 0);
  focusMain();
});

// A document that the browser restores from its back/forward cache may belong to an earlier identity.
addEventListener("pageshow", ({ persisted }) => {
  if (!persisted) return;
  forget();
  drawNow();
});

addEventListener("keydown", (event) => {
  if (event.key !== "/" || /** @type {Element} */ (event.target).closest("input, textarea, select, dialog")) return;
  event.preventDefault();
  document.getElementById("jump")?.focus();
});

run(draw);
