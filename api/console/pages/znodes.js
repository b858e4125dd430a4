// The tree of znodes, and the sessions of ZooKeeper clients.

import { at } from "../api.js";
import { destructiveAction } from "../dialog.js";
import { NONE, code, count, duration, name, number, plural, size, text, time } from "../format.js";
import { allFacts, each, facts, filter, heading, loaded, note, objectHeading, panel, tabLinks } from "../layout.js";
import { lacks, may } from "../rights.js";
import { href, route } from "../route.js";
import { read } from "../store.js";
import { LEASE_WIDTH, paged, table } from "../table.js";

/** @import {Json} from "../api.js" */
/** @import {Content} from "../dom.js" */

const PERMISSIONS = ["read", "write", "create", "delete", "admin"];

/** @type {(znode: string) => string} */
const pageOf = (znode) => at`znodes/tree/${znode}`;

/** The list of sessions begins after its cursor. @type {(session: string | null) => Content} */
const sessionLink = (session) => name(session, session && href("znodes/sessions", { cursor: `L${(BigInt(`0x${session.slice(1)}`) - 1n).toString(16)}` }));

/**
 * A user who may read only some subtrees gets all descendants, because their ancestors are hidden.
 * @type {(folder: string) => Content}
 */
function children(folder) {
  const { prefix = "" } = route().query;
  const rows = paged("znodes", { prefix: folder + prefix.replace(/^\/+/, ""), shallow: may("read", `/znodes/${folder}*`) }, (data) =>
    table(data.znodes, (znode) => znode.name, [
      ["Znode", 0, (znode) => name(znode.name.slice(folder.length), href(pageOf(znode.name)))],
      ["Kind", 110, (znode) => znode.kind],
      ["Session", LEASE_WIDTH, ({ stat }) => sessionLink(stat.session)],
      ["Children", 100, ({ stat }) => count(stat.children), "number", ({ stat }) => stat.children],
      ["Size", 100, ({ stat }) => size(stat.size), "number", ({ stat }) => stat.size],
      ["Modified", 130, ({ stat }) => time(stat.modified)],
    ], folder || prefix ? "There are no such znodes." : "There are no znodes yet. ZooKeeper clients connect to the address of --zookeeper-listen."),
  );
  return panel("Children", rows, filter("prefix", "Name prefix"));
}

/** @type {(znode: Json) => Content} */
const details = ({ kind, ttl_ms, stat, data, acl }) => [
  allFacts({ kind, ttl_ms, ...stat }),
  panel("Data", data ? code(text(data)) : note("None.")),
  panel("ACL", table(acl, (entry) => acl.indexOf(entry), [
    ["Identity", 0, ({ scheme, id }) => name(`${text(scheme)}:${text(id)}`)],
    ["Permissions", 0, ({ permissions }) => PERMISSIONS.filter((_, bit) => permissions & (1 << bit)).join(", ")],
  ], "")),
];

/** @type {(znode: Json) => Content} */
const remove = ({ name, stat }) =>
  destructiveAction("Delete", lacks("manage", `/znodes/${name}`), () => ({
    title: `Delete the znode /${name}`,
    text: `${stat.children ? "This also deletes all znodes below it." : "If it has gained a child, nothing happens."} This cannot be undone.`,
    typed: `/${name}`,
    call: () => ({ method: "DELETE", path: at`znodes/${name}`, query: { recursive: stat.children > 0 || null } }),
    result: ({ deleted, more }) => `Deleted ${plural(deleted, "znode")}.${more ? " More remain, so delete it again." : ""}`,
  }));

/** @type {(row: Json) => Content} */
const endSession = ({ session }) =>
  destructiveAction("End", lacks("manage", "/znodes/*"), () => ({
    title: `End the session ${session}`,
    text: "Its ephemeral znodes are deleted, so its locks pass to other clients immediately. Do this only if its process has stopped.",
    call: () => ({ method: "DELETE", path: at`zookeeper/sessions/${session}` }),
    result: ({ ended }) => !ended && "The session had already ended.",
  }));

/** @type {(data: Json) => Content} */
const sessions = (data) =>
  table(data.sessions, (row) => row.session, [
    ["Session", LEASE_WIDTH, (row) => name(row.session)],
    ["Client", 180, (row) => name(row.client)],
    ["First ephemeral znodes", 0, ({ ephemerals }) =>
      (ephemerals.length ? each(ephemerals, (path, index) => [index > 0 && ", ", name(path, href(pageOf(path.slice(1))))]) : NONE)],
    ["Opened", 130, (row) => time(row.created)],
    ["Expires in", 100, (row) => duration(row.expires_in_ms), "number"],
    ["Timeout", 90, (row) => duration(row.timeout_ms), "number"],
    ["Actions", 80, endSession, "actions"],
  ], "No session is open.");

/** @type {(data: Json) => Content} */
const totals = (data) =>
  facts({ Znodes: number(data.znodes), Ephemeral: number(data.ephemerals), Data: size(data.data_bytes), Sessions: number(data.sessions) });

/** @type {(tab?: string, znode?: string) => Content} */
export function znodes(tab, znode) {
  if (znode) {
    /** @type {[string, string][]} */
    const parents = znode.split("/").slice(0, -1).map((part, index, parts) => [part, pageOf(parts.slice(0, index + 1).join("/"))]);
    const resource = read(at`znodes/${znode}`);
    const tools = resource.data ? remove(resource.data) : null;
    return [objectHeading([["Znodes", "znodes"], ...parents], `/${znode}`, tools), loaded(resource, details), children(`${znode}/`)];
  }
  const showsSessions = tab === "sessions";
  return [
    heading("Znodes"),
    may("read", "/znodes/*") && loaded(read("zookeeper"), totals),
    tabLinks("Views", [["Tree", href("znodes"), !showsSessions], ["Sessions", href("znodes/sessions"), showsSessions]]),
    showsSessions ? panel("Sessions", paged("zookeeper/sessions", {}, sessions)) : children(""),
  ];
}
