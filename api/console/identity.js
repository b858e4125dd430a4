// Everything that the console remembers belongs to one identity. It is kept in one object, which is replaced when the token changes.

/** @import {Json, Problem} from "./api.js" */

const TOKEN = `coordd token for ${new URL("../v1/", location.href).href}`;
const SERIAL = `serial of the ${TOKEN}`;

const create = () => ({
  token: sessionStorage.getItem(TOKEN) ?? "",
  /** Numbers the identities of this tab, to tell their entries in the browser's history apart. */
  serial: sessionStorage.getItem(SERIAL) ?? "0",
  /** Whether the user has just typed the token, and no node has accepted it yet. */
  isUntried: false,
  /** Why the previous token was dropped. @type {Problem | undefined} */
  rejection: undefined,
  requests: new AbortController(),
  /** The responses of the current drawing. @type {Map<string, import("./store.js").Resource>} */
  inView: new Map(),
  /** The responses of the drawing before it. @type {Map<string, import("./store.js").Resource>} */
  previous: new Map(),
  paused: false,
  /** @type {Promise<Json> | undefined} */
  specification: undefined,
  /** @type {{matches: import("./jump.js").Match[] | null, remark: string, selected: number, search: number, timer: number}} */
  jump: { matches: null, remark: "", selected: 0, search: 0, timer: 0 },
  filterTimer: 0,
  /** The chosen order of each table, by the heading of its first column. @type {Map<string, {title: string, sign: number}>} */
  orders: new Map(),
  /** The key whose secret value is shown. It is not part of the route, so a shared link does not reveal the value. */
  revealed: "",
  /** The depths that have been seen of the latest queue. @type {{queue: string, samples: Json[]}} */
  depths: { queue: "", samples: [] },
  /** The latest search for a task that was not in the queue of its route. @type {{missing?: object, isOver?: boolean}} */
  taskSearch: {},
  /** @type {import("./pages/watch.js").Session} */
  watch: { id: "", events: [], received: 0 },
});

export let identity = create();

/** Discards the current state, and continues with the token that the tab has stored. */
export function resetIdentity() {
  identity.requests.abort();
  clearTimeout(identity.jump.timer);
  clearTimeout(identity.filterTimer);
  identity = create();
}

/** @type {(token: string) => void} */
export function storeToken(token) {
  sessionStorage.setItem(TOKEN, token);
  sessionStorage.setItem(SERIAL, String(Number(identity.serial) + 1));
}
