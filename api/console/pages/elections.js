// The list of elections, and the page of one election.

import { at } from "../api.js";
import { badge, brief, copyable, count, duration, name, time } from "../format.js";
import { empty, facts, filter, heading, loaded, objectHeading, panel } from "../layout.js";
import { waitFact } from "../next_grant.js";
import { href, route } from "../route.js";
import { read } from "../store.js";
import { ID_WIDTH, LEASE_WIDTH, paged, table } from "../table.js";
import { leaseLink, ownerLink } from "./leases.js";
import { historyPanel, holderActions, yieldNotice } from "./locks.js";

/** @import {Json} from "../api.js" */
/** @import {Content} from "../dom.js" */

/** @type {(election: Json) => Content} */
const leaderOf = ({ leader }) => (leader ? ownerLink(leader.candidate) : badge("no leader", "warn"));

/** @type {() => Content} */
function list() {
  const { prefix } = route().query;
  const example = { method: "POST", path: "elections/scheduler/campaign", query: { candidate: "me", ttl: "1m" } };
  const rows = paged("elections", { prefix }, ({ elections }) =>
    table(elections, (election) => election.name, [
      ["Election", 0, (election) => name(election.name, href(at`elections/${election.name}`))],
      ["Leader", 0, leaderOf],
      ["Value", 0, (election) => brief(election.leader?.value ?? null)],
      ["Elected", 130, (election) => time(election.leader?.since)],
      ["Candidates", 100, (election) => count(election.candidates), "number"],
      ["Token", ID_WIDTH, (election) => name(election.token), "number"],
    ], prefix ? "No election has this prefix." : empty("There are no elections yet. Campaign in one:", example)),
  );
  return [heading("Elections"), panel("By name", rows, filter("prefix", "Name prefix"))];
}

/** @type {(election: Json) => Content} */
const details = (election) => [
  yieldNotice(election.yield),
  facts({
    Leader: leaderOf(election),
    "Latest token": copyable(election.token),
    ...waitFact(election),
    ...(election.leader && {
      Value: brief(election.leader.value),
      Elected: time(election.leader.since),
      Lease: leaseLink(election.leader.lease),
      "Expires in": duration(election.leader.expires_in_ms),
    }),
  }),
  panel("Candidates", table(election.candidates, (candidate) => candidate.position, [
    ["Candidate", 0, (candidate) => ownerLink(candidate.candidate)],
    ["Position", 100, (candidate) => candidate.position, "number"],
    ["Waiting for", 100, (candidate) => duration(candidate.waited_ms), "number"],
    ["Lease", LEASE_WIDTH, (candidate) => leaseLink(candidate.lease)],
    ["Priority", 120, (candidate) => candidate.priority, "number"],
    ["Value", 0, (candidate) => brief(candidate.value)],
  ], "No candidate is waiting."), election.candidate_count > election.candidates.length && `The first ${election.candidates.length}`),
  historyPanel(election.history, "Leader", "candidate"),
];

/** @type {(election: Json) => Content} */
function actions(election) {
  const { leader, candidates } = election;
  const waiting = candidates.map((/** @type {Json} */ { candidate, lease }) => candidate || lease).filter(Boolean);
  return holderActions("election", election, leader ? [{ owner: leader.candidate, token: leader.token, by: leader.by }] : [], waiting);
}

/** @type {(electionName?: string) => Content} */
export function elections(electionName) {
  if (!electionName) return list();
  const resource = read(at`elections/${electionName}`);
  return [objectHeading([["Elections", "elections"]], electionName, resource.data ? actions(resource.data) : null), loaded(resource, details)];
}
