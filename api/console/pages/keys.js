// Keys as a tree, one level at a time, and the page of one key.

import { Problem, at, bytesOf, hex, parse, send } from "../api.js";
import { action, destructiveAction } from "../dialog.js";
import { h } from "../dom.js";
import { NONE, code, copyButton, duration, name, number, plural, text } from "../format.js";
import { empty, facts, filter, heading, loaded, note, panel, tabs } from "../layout.js";
import { bytesFromRoute, bytesParameter, href, route } from "../route.js";
import { read } from "../store.js";
import { paged, table } from "../table.js";
import { leaseLink } from "./leases.js";

/** @import {Bytes, Json} from "../api.js" */
/** @import {Content} from "../dom.js" */

const HEX_BYTES = 65_536;
const DELETE_LIMIT = 10_000;

/** @type {(path: string) => string} */
const folderOf = (path) => path.slice(0, path.lastIndexOf("/") + 1);

/** @type {(path: Bytes) => Content} */
function crumbs(path) {
  const folders = typeof path === "string" ? (path.match(/[^/]*\//g) ?? []) : [];
  const links = folders.map((folder, index) => [name(folder.slice(0, -1) || "(empty)", href("keys", { prefix: folders.slice(0, index + 1).join("") })), " / "]);
  return h("nav.crumbs", { "aria-label": "Breadcrumbs" }, h("a", { href: href("keys") }, "Keys"), " / ", links);
}

/** @type {(folder: string) => Content} */
const create = (folder) =>
  action("New key", "use", `/kv/${folder}`, () => ({
    title: "Create a key",
    text: "If the key already exists, nothing happens.",
    fields: [{ name: "key", label: "Key", value: folder, required: true }, { name: "value", label: "Value", multiline: true }],
    call: ({ key, value }) => ({ method: "PUT", path: at`kv/${key}`, query: { if_none_match: true }, body: value }),
  }));

/** @type {(prefix: Bytes) => Content} */
const deletePrefix = (prefix) =>
  destructiveAction("Delete prefix", "manage", `/kv/${text(prefix)}*`, async () => {
    const countKeys = async () => (await send({ path: "kv", query: { prefix, count_only: true } })).data.count;
    const total = await countKeys();
    return {
      title: `Delete ${plural(total, "key")} with the prefix ${text(prefix)}`,
      text: `This includes all levels below the prefix, and cannot be undone. One request deletes at most ${number(DELETE_LIMIT)} keys.`,
      typed: text(prefix),
      call: () => ({ method: "DELETE", path: "kv", query: { prefix, limit: Math.max(1, Math.min(total, DELETE_LIMIT)) } }),
      async perform(call) {
        if ((await countKeys()) > total) {
          throw new Problem(0, "changed", "Keys have been added since they were counted, so nothing was deleted.");
        }
        return (await send(call)).data;
      },
      result: ({ deleted, more }) => `Deleted ${plural(deleted, "key")}.${more ? " More keys with this prefix remain." : ""}`,
    };
  });

/** @type {(prefix: Bytes) => Content} */
function list(prefix) {
  const folder = folderOf(text(prefix));
  const relative = (/** @type {Bytes} */ path) => (text(path).startsWith(folder) && text(path).slice(folder.length)) || path;
  const rows = paged("kv", { prefix, separator: "/", keys_only: true }, ({ keys, prefixes }) =>
    table([...prefixes, ...keys], (row) => row.key ?? [row.prefix], [
      ["Name", 0, ({ key, prefix }) =>
        h("span", { class: key ? "key" : "folder" }, name(relative(key ?? prefix), href("keys", bytesParameter(key ? "key" : "prefix", key ?? prefix))))],
      ["Bytes", 100, (row) => row.key ? number(row.size) : null, "number"],
      ["Version", 90, (row) => row.key ? number(row.version) : null, "number"],
      ["Revision", 110, (row) => row.key ? name(row.revision) : null, "number"],
      ["Lease", 130, (row) => row.key ? leaseLink(row.lease) : null],
      ["Expires in", 100, (row) => row.key ? duration(row.expires_in_ms) : null, "number"],
    ], prefix ? "No key has this prefix." : empty("There are no keys yet. Write one:", { method: "PUT", path: "kv/app/config", body: "debug=off" })),
  );
  return [prefix && crumbs(prefix), heading("Keys", create(folder), prefix && deletePrefix(prefix)), panel("By name", rows, filter("prefix", "Key prefix"))];
}

/** @type {(bytes: Uint8Array) => string} */
function hexDump(bytes) {
  const lines = [];
  for (let offset = 0; offset < Math.min(bytes.length, HEX_BYTES); offset += 16) {
    const row = [...bytes.subarray(offset, offset + 16)];
    const letters = row.map((byte) => (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : ".")).join("");
    lines.push(`${offset.toString(16).padStart(6, "0")}  ${row.map(hex).join(" ").padEnd(47)}  ${letters}`);
  }
  return lines.join("\n");
}

/** @type {(value: Bytes, format: string) => Content} */
function formatted(value, format) {
  if (value === "") return note("The value is empty.");
  if (format === "text") return code(text(value));
  if (format === "hex") {
    const bytes = bytesOf(value);
    return [code(hexDump(bytes)), bytes.length > HEX_BYTES && note(`These are the first ${number(HEX_BYTES)} bytes.`)];
  }
  try {
    return code(JSON.stringify(parse(text(value)), null, 2));
  } catch {
    return note("The value is not JSON.");
  }
}

/** @type {(entry: Json) => Content} */
function actions({ key, value, revision, lease, expires_in_ms }) {
  const [path, url] = [`/kv/${text(key)}`, at`kv/${key}`];
  // A text box reports every line break as LF. CRLF is restored if the value used it throughout; other values with CR are not editable.
  const usesCrLf = typeof value === "string" && value.includes("\r\n") && !/\r(?!\n)|(?<!\r)\n/.test(value);
  const editable = typeof value === "string" && (usesCrLf || !value.includes("\r"));
  const ttl = lease === null && expires_in_ms !== null ? `${Math.max(1, Math.ceil(expires_in_ms / 1000))}s` : "";
  return [
    editable && action("Edit", "use", path, () => ({
      title: `Edit the key ${text(key)}`,
      text: `The value is saved only if the key is still at revision ${revision}.${lease ? ` It stays attached to the lease ${lease}.` : ""}`,
      fields: [
        { name: "value", label: "Value", value, multiline: true },
        ...(lease ? [] : [{ name: "ttl", label: "TTL", value: ttl, hint: "Leave it empty for a permanent key." }]),
      ],
      call: (typed) => ({
        method: "PUT", path: url, query: { if_match: revision, lease, ttl: typed.ttl },
        body: usesCrLf ? typed.value.replace(/\r?\n/g, "\r\n") : typed.value,
      }),
    })),
    destructiveAction("Delete", "use", path, () => ({
      title: `Delete the key ${text(key)}`,
      text: `The key is deleted only if it is still at revision ${revision}.`,
      call: () => ({ method: "DELETE", path: url, query: { if_match: revision } }),
      result: () => "The key has been deleted.",
    })),
  ];
}

/** @type {(key: Bytes) => Content} */
function guardsOf(key) {
  const resource = read("guards", { limit: 1000 });
  const guards = resource.data?.guards.filter((/** @type {Json} */ guard) => text(key).startsWith(text(guard.prefix)));
  if (!guards?.length) return guards && !resource.data.cursor ? NONE : h("span.muted", {}, "unknown");
  return guards.map((/** @type {Json} */ { lock, election }) => [name(lock || election, href(lock ? at`locks/${lock}` : at`elections/${election}`)), " "]);
}

/** @type {(key: Bytes) => Content} */
function page(key) {
  const { at: revision, format: chosen } = route().query;
  const resource = read(at`kv/${key}`, { at: revision });
  const entry = resource.data;
  /** @type {(label: string, older: number | null) => Content} */
  const revisionLink = (label, older) => h("a.button", { key: label, href: href("keys", { ...bytesParameter("key", key), at: older }) }, label);
  const tools = [
    entry?.version > 1 && revisionLink("Previous version", entry.revision - 1),
    revision ? revisionLink("Current version", null) : entry ? actions(entry) : null,
  ];
  return [
    crumbs(key),
    h("div.heading", {}, h("div.title", {}, h("h1.name", {}, text(key)), copyButton(text(key))), h("div.tools", {}, tools)),
    loaded(resource, ({ value, size, version, lease }) => {
      const format = chosen ?? (typeof value === "string" ? "text" : "hex");
      return [
        facts({
          Size: plural(size, "byte"),
          Version: [number(version), revision ? ` (at revision ${revision})` : null],
          Revision: name(entry.revision),
          Lease: leaseLink(lease),
          "Expires in": duration(entry.expires_in_ms),
          "Guarded by": guardsOf(key),
        }),
        panel("Value", [tabs("format", format, { text: "Text", json: "JSON", hex: "Hex" }), formatted(value, format)]),
      ];
    }),
  ];
}

/** @type {() => Content} */
export function keys() {
  const key = bytesFromRoute("key");
  return key ? page(key) : list(bytesFromRoute("prefix"));
}
