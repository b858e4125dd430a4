// The clients that cause the load of this node, and its slow requests.

import { node } from "../api.js";
import { brief, count, duration, latency, name, objectLink, size, utcTime } from "../format.js";
import { heading, loaded, note, panel, tabs } from "../layout.js";
import { route } from "../route.js";
import { read } from "../store.js";
import { capped, table } from "../table.js";
import { capacity } from "./capacity.js";

/** @import {Json} from "../api.js" */
/** @import {Content} from "../dom.js" */

/** @type {(row: Json) => Content} */
const client = ({ identity, address }) => name(identity ? `${identity} at ${address}` : address);

/** @type {(data: Json) => Content} */
const topClients = ({ clients, more, passed_ms }) => [
  table(clients, (row) => [row.identity, row.address], [
    ["Client", 0, client],
    ["Latest operation", 150, (row) => name(row.operation)],
    ["Requests", 90, (row) => count(row.requests), "number"],
    ["Errors", 80, (row) => count(row.errors, "bad"), "number"],
    ["Throttled", 90, (row) => count(row.rejected, "bad"), "number"],
    ["Waits", 70, (row) => count(row.waits), "number"],
    ["Bytes in", 90, (row) => size(row.bytes_in), "number"],
    ["Bytes out", 90, (row) => size(row.bytes_out), "number"],
    ["Cost", 110, (row) => latency(row.cost_us), "number"],
  ], "There were no requests."),
  note(`This covers the last ${duration(passed_ms)}${more ? ", and omits smaller clients" : ""}. The console of each node shows its own clients.`),
];

/** @type {(row: Json) => string} */
const phases = (row) =>
  Object.entries(row.phases).toSorted(([, a], [, b]) => b - a).map(([phase, us]) => `${phase.replace("_us", "")} ${latency(us)}`).join(", ");

/** @type {(data: Json) => Content} */
const slowRequests = ({ requests, threshold_ms }) =>
  table(requests, (row) => [row.time_ms, row.duration_us], [
    ["When (UTC)", 180, (row) => utcTime(new Date(row.time_ms).toISOString())],
    ["Client", 0, client, "wrap"],
    ["Request", 0, (row) => [name(row.operation), " ", objectLink(row.object), " ", brief(row.code)], "wrap"],
    ["Took", 100, (row) => latency(row.duration_us), "number", (row) => row.duration_us],
    ["Phases", 0, phases, "wrap"],
    ["Trace ID", 160, (row) => name(row.trace_id), "wrap"],
  ], threshold_ms ? `No request has taken longer than ${duration(threshold_ms)}.` : "The slow-request log is off.");

/** @type {(data: Json) => Content} */
const memberLoads = ({ members }) =>
  table(members, (row) => [row.name], [
    ["Node", 150, (row) => name(row.name)],
    ["Requests/s", 110, (row) => (row.request_rate ? count(row.request_rate) : "–"), "number"],
    ["Busiest client", 0, (row) => name(row.busiest_client)],
    ["Its requests/s", 130, (row) => (row.busiest_client ? count(row.busiest_client_rate) : "–"), "number"],
  ], "There are no members.");

/** @type {() => Content} */
export function clients() {
  const { sort = "requests" } = route().query;
  const cluster = read("cluster").data;
  const orders = tabs("sort", sort, { requests: "By requests", bytes: "By bytes", errors: "By errors", cost: "By cost" });
  return [
    heading(`Clients of ${node.name}`),
    cluster && panel("All nodes", memberLoads(cluster)),
    capped(panel("Top clients", [orders, loaded(read("clients", { sort }), topClients)])),
    panel("Slow requests", loaded(read("slow-requests"), slowRequests)),
    capacity(),
  ];
}
