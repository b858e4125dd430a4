// The list of member groups, and the page of one group.

import { at } from "../api.js";
import { action, destructiveAction, ifUnchanged } from "../dialog.js";
import { h } from "../dom.js";
import { NONE, badge, brief, count, duration, name, plural, time } from "../format.js";
import { allFacts, banner, each, empty, facts, filter, heading, loaded, note, objectHeading, panel, tabs } from "../layout.js";
import { waitFact } from "../next_grant.js";
import { lacks, may } from "../rights.js";
import { href, route } from "../route.js";
import { createObject, deleteObject, editSettings } from "../settings.js";
import { read } from "../store.js";
import { PAGE_SIZE, paged, table } from "../table.js";

/** @import {Json} from "../api.js" */
/** @import {Content} from "../dom.js" */

const STATES = { "": "All", alive: "Alive", suspect: "Suspect", failed: "Failed", recovered: "Recovered", draining: "Draining", left: "Left" };
const SHARD_CELLS = 256;

/** @type {{[state: string]: string}} */
const SHARD_TONES = { free: "bad", revoking: "warn" };

/** @type {() => Content} */
function list() {
  const { prefix } = route().query;
  const example = { method: "PUT", path: "groups/web/members/web-1", query: { address: "10.0.0.1:8080", ttl: "1m" } };
  const rows = paged("groups", { prefix }, ({ groups }) =>
    table(groups, (group) => group.group, [
      ["Group", 0, (group) => [name(group.group, href(at`groups/${group.group}`)), group.guarded > 0 && [" ", badge("guarded")]]],
      ["Alive", 90, (group) => count(group.alive), "number"],
      ["Unhealthy", 100, (group) => count(group.unhealthy, "warn"), "number"],
      ["Suspect", 90, (group) => count(group.suspect, "warn"), "number"],
      ["Failed", 90, (group) => count(group.failed, "bad"), "number"],
      ["Ejected", 90, (group) => count(group.ejected, "warn"), "number"],
      ["Shards", 90, (group) => count(group.config.shards), "number"],
      ["Leader", 0, (group) => name(group.leader)],
    ], prefix ? "No group has this prefix." : empty("There are no groups yet. Join one:", example)),
  );
  return [heading("Groups", createObject("group", { ttl_ms: null, shards: null, leader: false })), panel("By name", rows, filter("prefix", "Name prefix"))];
}

/** @type {(member: Json) => boolean} */
const hasDeparted = ({ state }) => ["failed", "left"].includes(state);

/** @type {(group: string, member: Json) => Content} */
function memberActions(group, member) {
  const { id, state, token, sticky } = member;
  const departed = hasDeparted(member);
  if (departed && !sticky) return null;
  const [path, url, undo] = [`/groups/${group}/members/${id}`, at`groups/${group}/members/${id}`, sticky || state === "draining"];
  // Without `manage`, an identity can drain its own members. The API does not report which identity a member belongs to.
  const manages = may("manage", path);
  return [
    action(undo ? "End drain" : "Drain", lacks(departed ? "manage" : "use", path), () => ({
      title: `${undo ? "End the drain of" : "Drain"} ${id} in ${group}`,
      text: undo ? "The member receives work again." : "The member stays in the group, but receives no new work and hands over its shards.",
      condition: !manages && `You lack manage on ${path}, so this succeeds only if the member joined with your identity.`,
      call: () => ({ path: `${url}/drain`, query: { [manages ? "if_token" : "token"]: token, undo: undo || null } }),
    })),
    !departed && destructiveAction("Fail", lacks("manage", path), () => ({
      title: `Mark ${id} in ${group} as failed`,
      text: "Its shards and leadership move to other members. Do this only if its process has stopped. If it has joined again, nothing happens.",
      call: () => ({ path: `${url}/fail`, query: { token } }),
    })),
  ];
}

/** @type {(group: string) => Content} */
function membersPanel(group) {
  const { state = "", zone } = route().query;
  const rows = paged(at`groups/${group}/members`, { state, zone }, ({ members }) =>
    table(members, (member) => member.id, [
      ["Member", 0, (member) => [name(member.id), member.leads && [" ", badge("leader")]]],
      ["State", 160, (member) => [badge(member.state), member.breaker === "open" && [" ", badge("ejected")], member.sticky && [" ", badge("sticky")]]],
      ["Since", 120, (member) => time(member.since)],
      ["Health", members.some((/** @type {Json} */ member) => member.health_reason) ? 0 : 76,
        (member) => (hasDeparted(member) ? NONE : [badge(member.health), member.health_reason && [" ", name(member.health_reason)]])],
      ["Zone", 110, (member) => name(member.zone)],
      ["Address", 0, (member) => name(member.address)],
      ["Version", 84, (member) => name(member.version)],
      ["Actions", 150, (member) => memberActions(group, member), "actions"],
    ], state || zone ? "No member matches the filters." : "The group has no members."),
  );
  return panel("Members", [tabs("state", state, STATES), rows], filter("zone", "Zone"));
}

/** @type {(shard: Json) => Content} */
const shardCell = ({ number, state, owner, next }) =>
  h(
    "li",
    { key: number, class: SHARD_TONES[state], title: `Shard ${number}: ${owner ?? "free"}${next ? ` to ${next}` : ""}` },
    h("b", {}, number, state === "revoking" && " →"),
    h("span.name", {}, owner ?? "free"),
  );

/** @type {(group: string) => Content} */
const shardsPanel = (group) =>
  panel("Shards", loaded(read(at`groups/${group}/shards`), (data) => {
    const { shard: wanted } = route().query;
    const shards = data.shards.filter((/** @type {Json} */ { number, owner }) => !wanted || String(number) === wanted || owner?.startsWith(wanted));
    const unsettled = shards.filter((/** @type {Json} */ shard) => shard.state !== "owned");
    return [
      h("ul.shards", {}, each(shards.slice(0, SHARD_CELLS), shardCell)),
      shards.length > SHARD_CELLS && note(`The grid shows the first ${SHARD_CELLS} of ${plural(shards.length, "shard")}.`),
      table(unsettled.slice(0, PAGE_SIZE), (shard) => shard.number, [
        ["Shard", 80, (shard) => shard.number, "number"],
        ["State", 110, (shard) => (shard.state === "free" && !shard.next_grant_in_ms ? badge("free", "bad") : badge("moving", "warn"))],
        ["Since", 130, (shard) => time(shard.since)],
        ["Waiting for release by", 0, (shard) => (shard.next_grant_in_ms ? ["its former owner, for up to ", duration(shard.next_grant_in_ms)] : name(shard.owner))],
        ["Next owner", 0, (shard) => name(shard.next)],
      ], wanted ? "No free or moving shard matches the filter." : "Every shard has an owner, and none is moving."),
      unsettled.length > PAGE_SIZE && note(`${plural(unsettled.length - PAGE_SIZE, "more shard")} are free or moving.`),
    ];
  }), filter("shard", "Number or owner"));

/** @type {(availability: Json) => Content} */
const percent = (availability) => ((availability?.percent ?? null) === null ? NONE : `${Math.floor(availability.percent * 100) / 100}%`);

/** @type {(group: string) => Content} */
const availabilityPanel = (group) =>
  panel("Availability", paged(at`groups/${group}/history`, {}, ({ members }) =>
    table(members, (member) => member.id, [
      ["Member", 0, (member) => name(member.id)],
      ["Last hour", 100, (member) => percent(member.last_1h), "number"],
      ["Last day", 100, (member) => percent(member.last_24h), "number"],
      ["Last 30 days", 110, (member) => percent(member.last_30d), "number"],
      ["Failures", 90, (member) => count(member.failures, "bad"), "number"],
      ["Longest outage", 130, (member) => duration(member.longest_outage_ms || null), "number"],
    ], "No member has joined yet."), "history_cursor"));

/** @type {(group: string) => Content} */
const broadcastsPanel = (group) =>
  panel("Broadcasts", loaded(read(at`groups/${group}/broadcasts`), ({ broadcasts }) =>
    table(broadcasts, (broadcast) => broadcast.number, [
      ["Name", 0, (broadcast) => name(broadcast.name || broadcast.number)],
      ["State", 110, (broadcast) => badge(broadcast.state, broadcast.state === "open" ? "accent" : undefined)],
      ["Sent", 130, (broadcast) => time(broadcast.sent)],
      ["Acknowledged", 130, (broadcast) => `${broadcast.acked} of ${broadcast.targeted}`, "number"],
      ["Missing", 0, (broadcast) => brief(broadcast.missing?.join(", ") ?? null)],
    ], "There are no recent broadcasts."),
  ));

/** @type {(group: Json) => Content} */
const force = (group) =>
  destructiveAction("Force failures", lacks("manage", `/groups/${group.group}`), () => ({
    title: `Mark the guarded members of ${group.group} as failed`,
    text: `The group has ${plural(group.suspect, "suspect member")}. Those that the guard protects fail, and their shards move.`,
    call: () => ({ path: at`groups/${group.group}/force` }),
    perform: ifUnchanged(at`groups/${group.group}`, group, ({ suspect, guarded_since }) => [suspect, guarded_since]),
  }));

/** @type {(group: Json) => Content} */
function actions(group) {
  const live = group.alive + group.suspect;
  const text = live ? `The group is deleted, which ends ${plural(live, "membership")}.` : "The group is deleted with its history, unless a member has joined in the meantime.";
  return [group.guarded > 0 && force(group), deleteObject("groups", group.group, text, { isInUse: live > 0 })];
}

/** @type {(group: Json) => Content} */
const details = (group) => [
  group.eligible === 0 && group.unhealthy + group.suspect + group.failed > 0 &&
    banner("bad", "The group has no eligible member.", "Check the instances and their health checks."),
  group.guarded > 0 &&
    banner("warn", "The mass-failure guard is active.", "Many members missed their heartbeats together, so they stay suspect instead of failing."),
  facts({
    Alive: count(group.alive),
    Eligible: count(group.eligible),
    Unhealthy: count(group.unhealthy, "warn"),
    Suspect: count(group.suspect, "warn"),
    Failed: count(group.failed, "bad"),
    Ejected: count(group.ejected, "warn"),
    Left: count(group.left),
    Leader: name(group.leader),
    ...waitFact(group),
  }),
  membersPanel(group.group),
  group.config.shards > 0 && shardsPanel(group.group),
  availabilityPanel(group.group),
  broadcastsPanel(group.group),
  panel("Settings", allFacts(group.config),
    editSettings({ operation: "group.patch", kind: "groups", name: group.group, revision: group.revision }, group.config)),
];

/** @type {(groupName?: string) => Content} */
export function groups(groupName) {
  if (!groupName) return list();
  const resource = read(at`groups/${groupName}`);
  return [objectHeading([["Groups", "groups"]], groupName, resource.data ? actions(resource.data) : null), loaded(resource, details)];
}
