// The list of leases, and the page of one lease.

import { at } from "../api.js";
import { destructiveAction } from "../dialog.js";
import { h } from "../dom.js";
import { NONE, badge, brief, duration, name, objectLink, plural, text, time } from "../format.js";
import { each, empty, facts, filter, heading, loaded, objectHeading, panel } from "../layout.js";
import { assumeDead, nextGrantFields, waitNotice } from "../next_grant.js";
import { isMe, lacks, may } from "../rights.js";
import { href, route } from "../route.js";
import { read } from "../store.js";
import { LEASE_WIDTH, paged, table } from "../table.js";

/** @import {Json} from "../api.js" */
/** @import {Content} from "../dom.js" */

/** @type {(lease: string | null) => Content} */
export const leaseLink = (lease) => name(lease, lease && href(at`leases/${lease}`));

/** @type {(owner: string | null) => Content} */
export const ownerLink = (owner) => name(owner, href("leases", { prefix: owner }));

/** @type {(hold: Json) => Content} */
const attachment = (hold) => [objectLink(hold.path), Boolean(hold.waiting) && [" ", badge("waiting")]];

/** @type {() => Content} */
function list() {
  const { prefix } = route().query;
  const rows = paged("leases", { prefix }, ({ leases }) =>
    table(leases, (lease) => lease.lease, [
      ["Lease", LEASE_WIDTH, (lease) => leaseLink(lease.lease)],
      ["Owner", 200, (lease) => name(lease.owner)],
      ["Kind", 90, (lease) => lease.kind],
      ["Attached", 0, ({ holds }) => (holds.length ? each(holds.slice(0, 5), (hold, index) => [index > 0 && ", ", attachment(hold)]) : NONE)],
      ["Objects", 80, (lease) => lease.holds.length, "number"],
      ["Expires in", 100, (lease) => duration(lease.expires_in_ms), "number"],
      ["TTL", 80, (lease) => duration(lease.ttl_ms), "number"],
    ], prefix
      ? "No lease has an owner with this prefix."
      : empty("There are no leases yet. Create one:", { method: "POST", path: "leases", query: { owner: "me", ttl: "1m" } })),
  );
  return [heading("Leases"), panel("By ID", rows, filter("prefix", "Owner prefix"))];
}

/**
 * An identity needs no rule to revoke its own lease. For a lease without an identity, `use` is enough.
 * @type {(lease: Json) => import("../rights.js").Obstacle}
 */
function mayNotRevoke({ lease, by }) {
  const path = `/leases/${lease}`;
  return !(by ? isMe(by) : may("use", path)) && lacks("manage", path);
}

/** @type {(lease: Json) => Content} */
const revoke = (lease) =>
  destructiveAction("Revoke", mayNotRevoke(lease), () => ({
    title: `Revoke the lease ${lease.lease}${lease.owner ? ` of ${lease.owner}` : ""}`,
    text: [
      `This ends the lease and everything that is attached to it when you confirm. It has ${plural(lease.holds.length, "attachment")} now.`,
      h("ul", {}, each(lease.holds, (hold) => h("li", {}, name(hold.path), Boolean(hold.waiting) && " (waiting)"))),
    ],
    fields: nextGrantFields(),
    call: (values) => ({ method: "DELETE", path: at`leases/${lease.lease}`, query: assumeDead(values) }),
    result: (response) => ["The lease has been revoked. ", waitNotice(response)],
  }));

/** @type {(lease: Json) => Content} */
const details = (lease) => [
  facts({
    Owner: ownerLink(lease.owner),
    Identity: name(lease.by),
    Kind: lease.kind,
    "Expires in": duration(lease.expires_in_ms),
    TTL: duration(lease.ttl_ms),
    Created: time(lease.created),
    Metadata: brief(lease.meta),
  }),
  panel("Attached objects", table(lease.holds, (hold) => [hold.path, hold.waiting], [
    ["Object", 0, (hold) => objectLink(hold.path)],
    ["State", 110, (hold) => badge(hold.waiting ? "waiting" : "held")],
  ], "Nothing is attached to this lease.")),
  lease.on_expire?.length > 0 && panel("Runs on expiry", table(lease.on_expire, (step) => step.op + text(step.path ?? ""), [
    ["Operation", 180, (step) => name(step.op)],
    ["Object", 0, (step) => objectLink(step.path)],
  ], "")),
];

/** @type {(id?: string) => Content} */
export function leases(id) {
  if (!id) return list();
  const resource = read(at`leases/${id}`);
  return [objectHeading([["Leases", "leases"]], id, resource.data ? revoke(resource.data) : null), loaded(resource, details)];
}
