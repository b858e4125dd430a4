// Keys as a tree, one level at a time, and the page of one key.

import { Problem, at, bytesOf, hex, parse, send } from "../api.js";
import { action, destructiveAction } from "../dialog.js";
import { h } from "../dom.js";
import { NONE, code, copyButton, download, duration, name, number, plural, text } from "../format.js";
import { identity } from "../identity.js";
import { decodeKubernetes, isKubernetes, isSecret } from "../kubernetes.js";
import { empty, facts, filter, heading, loaded, note, panel, tabs } from "../layout.js";
import { hasPrefix, keyPath, lacks, lacksEverywhere, may, maySome } from "../rights.js";
import { bytesFromRoute, bytesParameter, href, route } from "../route.js";
import { read, redraw } from "../store.js";
import { ID_WIDTH, LARGEST_PAGE, LEASE_WIDTH, paged, table } from "../table.js";
import { leaseLink } from "./leases.js";

/** @import {Bytes, Json} from "../api.js" */
/** @import {Content} from "../dom.js" */
/** @import {Obstacle} from "../rights.js" */

const HEX_BYTES = 65_536;
const DELETE_LIMIT = 10_000;
const TTL = { name: "ttl", label: "TTL", hint: "For example, 1h. Leave it empty for a permanent key." };
const FILE = { name: "file", label: "File", file: true, hint: "Its bytes become the value unchanged, so use it for binary values." };

/** The slice has no media type, which could change how the request is read. @type {(file?: File) => Blob} */
const contentOf = (file) => file?.slice() ?? new Blob();

addEventListener("hashchange", () => {
  if (text(bytesFromRoute("key")) !== identity.revealed) identity.revealed = "";
});

/** @type {(path: string) => string} */
const folderOf = (path) => path.slice(0, path.lastIndexOf("/") + 1);

/** @type {(path: Bytes) => Content} */
function crumbs(path) {
  const folders = typeof path === "string" ? (path.match(/[^/]*\//g) ?? []) : [];
  const links = folders.map((folder, index) => [name(folder.slice(0, -1) || "(empty)", href("keys", { prefix: folders.slice(0, index + 1).join("") })), " / "]);
  return h("nav.crumbs", { "aria-label": "Breadcrumbs" }, h("a", { href: href("keys") }, "Keys"), " / ", links);
}

/**
 * Returns the guard that applies to a key, which is the one with the longest prefix. `isCertain` is false if the console could not read
 * every guard.
 * @type {(key: Bytes) => {guard?: Json, isLoading?: boolean, isCertain?: boolean}}
 */
function guardOf(key) {
  if (!maySome("read", "/guards/")) return {};
  const { data, time } = read("guards", { limit: LARGEST_PAGE });
  const guard = data?.guards.findLast((/** @type {Json} */ { prefix }) => hasPrefix(key, prefix));
  return { guard, isLoading: !time, isCertain: data && !data.cursor && may("read", "/guards/*") };
}

/**
 * A guard rejects every write without the holder's fencing token, even a write of the admin.
 * @type {(keyOrPrefix: Bytes) => Obstacle}
 */
function guarded(keyOrPrefix) {
  const { guard, isLoading } = guardOf(keyOrPrefix);
  if (!guard) return Boolean(isLoading) && "Loading the guards…";
  return `A guard requires the fencing token of the ${guard.lock ? `lock ${guard.lock}` : `election ${guard.election}`}.`;
}

/** @type {(folder: string) => Content} */
const create = (folder) =>
  action("New key", lacksEverywhere("use", `/kv/${folder}`) || (folder !== "" && guarded(folder)), () => ({
    title: "Create a key",
    text: "If the key already exists, nothing happens.",
    conflict: "This key already exists, so nothing was done. To change its value, open the key and click Edit.",
    fields: [{ name: "key", label: "Key", value: folder, required: true }, { name: "value", label: "Value", multiline: true }, FILE, TTL],
    call({ key, value, file, ttl }) {
      if (value && file) throw new Problem(0, "two_values", "Either type a value or choose a file, but not both.");
      return { method: "PUT", path: at`kv/${key}`, query: { if_none_match: true, ttl }, body: file ? contentOf(file) : value };
    },
  }));

/**
 * The user must be able to read the whole prefix. Otherwise the count would omit keys that the request deletes.
 * @type {(prefix: Bytes) => Content}
 */
const deletePrefix = (prefix) =>
  destructiveAction("Delete prefix", lacks("manage", keyPath(prefix, "*")) || lacks("read", keyPath(prefix, "*")) || guarded(prefix), async () => {
    const countKeys = async () => (await send({ path: "kv", query: { prefix, count_only: true } })).data.count;
    const total = await countKeys();
    return {
      title: `Delete ${plural(total, "key")} with the prefix ${text(prefix)}`,
      text: `This includes all levels below the prefix, and cannot be undone. One request deletes at most ${number(DELETE_LIMIT)} keys.`,
      typed: text(prefix),
      call: () => ({ method: "DELETE", path: "kv", query: { prefix, limit: Math.max(1, Math.min(total, DELETE_LIMIT)) } }),
      async perform(call) {
        if ((await countKeys()) > total) {
          throw new Problem(0, "changed", "Keys have been added since they were counted.");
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
  /** @type {Json[]} */
  const children = read("usage", { path: `/kv/${folder}`, limit: LARGEST_PAGE }).data?.children ?? [];
  const usage = new Map(children.map((child) => [text(child.path), child]));
  /** @type {(row: Json, field: string) => string} */
  const total = (row, field) => number(usage.get(text(keyPath(row.prefix)))?.[field] ?? "–");
  const rows = paged("kv", { prefix, separator: "/", keys_only: true }, ({ keys, prefixes }) =>
    table([...prefixes, ...keys], (row) => row.key ?? [row.prefix], [
      ["Name", 0, ({ key, prefix }) =>
        h("span", { class: key ? "key" : "folder" }, name(relative(key ?? prefix), href("keys", bytesParameter(key ? "key" : "prefix", key ?? prefix))))],
      ["Keys", 90, (row) => row.key ? null : total(row, "count"), "number"],
      ["Bytes", 130, (row) => row.key ? number(row.size) : total(row, "bytes"), "number"],
      ["Version", 90, (row) => row.key ? number(row.version) : null, "number"],
      ["Revision", ID_WIDTH, (row) => row.key ? name(row.revision) : null, "number"],
      ["Lease", LEASE_WIDTH, (row) => row.key ? leaseLink(row.lease) : null],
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
  if (format === "kubernetes") return code(decodeKubernetes(value) || "The value is not a Kubernetes object.");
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

/**
 * A text box reports every line break as LF. CRLF is restored if the value used it throughout; other values with CR are not editable.
 * @type {(value: Bytes) => boolean}
 */
const isEditable = (value) => typeof value === "string" && !(value.includes("\r") && /\r(?!\n)|(?<!\r)\n/.test(value));

/** @type {(entry: Json) => Content} */
function actions({ key, value, revision, lease, expires_in_ms }) {
  const [obstacle, url] = [lacks("use", keyPath(key)) || guarded(key), at`kv/${key}`];
  const usesCrLf = typeof value === "string" && value.includes("\r");
  const condition = `The key changes only if it is still at revision ${revision}.`;
  /** @type {(label: string, field: import("../field.js").Field, body: (typed: any) => string | Blob) => Content} */
  const replace = (label, field, body) =>
    action(label, obstacle, () => ({
      title: `Change the value of ${text(key)}`,
      text: `${condition}${lease ? " It keeps its lease or TTL." : ""}`,
      fields: [field],
      call: (typed) => ({ method: "PUT", path: url, query: { if_match: revision, ignore_lease: lease && true }, body: body(typed[field.name]) }),
    }));
  return [
    isEditable(value) && replace("Edit", { name: "value", label: "Value", value, multiline: true }, (typed) => (usesCrLf ? typed.replaceAll("\n", "\r\n") : typed)),
    replace("Upload", { ...FILE, required: true }, contentOf),
    action("Set TTL", obstacle, () => ({
      title: `Set the TTL of ${text(key)}`,
      text: `${condition} It keeps its value${lease ? `, and no longer ends with the lease ${lease}` : ""}.`,
      fields: [{ ...TTL, value: lease ? `${Math.max(1, Math.ceil(expires_in_ms / 1000))}s` : "" }],
      call: ({ ttl }) => ({ method: "PUT", path: url, query: { if_match: revision, ignore_value: true, ttl } }),
    })),
    destructiveAction("Delete", obstacle, () => ({
      title: `Delete the key ${text(key)}`,
      text: `The key is deleted only if it is still at revision ${revision}.`,
      call: () => ({ method: "DELETE", path: url, query: { if_match: revision } }),
      result: () => "The key has been deleted.",
    })),
  ];
}

/** @type {(key: Bytes) => Content} */
function guardLink(key) {
  const { guard, isCertain } = guardOf(key);
  if (!guard) return isCertain ? NONE : h("span.muted", {}, "unknown");
  return name(guard.lock || guard.election, href(guard.lock ? at`locks/${guard.lock}` : at`elections/${guard.election}`));
}

/** @type {(key: Bytes) => Content} */
function page(key) {
  const { at: revision, format: chosen } = route().query;
  const resource = read(at`kv/${key}`, { at: revision });
  const entry = resource.data;
  /** @type {(label: string, older: number | null) => Content} */
  const revisionLink = (label, older) => h("a.button", { key: label, href: href("keys", { ...bytesParameter("key", key), at: older }) }, label);
  const reveal = () => {
    identity.revealed = text(key);
    redraw();
  };
  const tools = [
    entry?.version > 1 && revisionLink("Previous version", entry.revision - 1),
    revision ? revisionLink("Current version", null) : entry ? actions(entry) : null,
  ];
  return [
    crumbs(key),
    h("div.heading", {}, h("div.title", {}, h("h1.name", {}, text(key)), copyButton(text(key))), h("div.tools", {}, tools)),
    loaded(resource, ({ value, size, version, lease }) => {
      const format = chosen ?? (isKubernetes(value) ? "kubernetes" : typeof value === "string" ? "text" : "hex");
      const formats = { ...(isKubernetes(value) && { kubernetes: "Kubernetes" }), text: "Text", json: "JSON", hex: "Hex" };
      const isHidden = isSecret(key) && identity.revealed !== text(key);
      return [
        facts({
          Size: plural(size, "byte"),
          Version: [number(version), revision ? ` (at revision ${revision})` : null],
          Revision: name(entry.revision),
          Lease: leaseLink(lease),
          "Expires in": duration(entry.expires_in_ms),
          "Guarded by": guardLink(key),
        }),
        panel("Value", isHidden
          ? note("The value is hidden because it is a secret. ", h("button", { onclick: reveal }, "Reveal"))
          : [tabs("format", format, formats), formatted(value, format), !isEditable(value) && note("A text box would alter these bytes. To change them, use Upload.")],
        !isHidden && h("button", { onclick: () => download(text(key), [Uint8Array.from(bytesOf(value))]) }, "Download")),
      ];
    }),
  ];
}

/** @type {() => Content} */
export function keys() {
  const key = bytesFromRoute("key");
  return key ? page(key) : list(bytesFromRoute("prefix"));
}
