// The server's diagnosis: the status of the cluster, and its problems with the gravest first.

import { h } from "../dom.js";
import { plural } from "../format.js";
import { banner, each, note, withCommands } from "../layout.js";
import { href, hrefOfObject } from "../route.js";
import { health } from "../store.js";

/** @import {Json} from "../api.js" */
/** @import {Content} from "../dom.js" */

/** @type {{[statusOrSeverity: string]: string}} */
export const TONES = { healthy: "good", degraded: "warn", failing: "bad", info: "info", warning: "warn", critical: "bad" };

/** @type {(problem: Json) => [string, string | null]} */
function linkOf({ code, object, member }) {
  if (object) return [`Open ${object}`, hrefOfObject(object)];
  if (/_(full|low)$/.test(code)) return ["What uses the disk?", href("storage")];
  if (code.startsWith("client")) return ["Which clients?", href("clients", { sort: "errors" })];
  if (code === "elections_frequent") return ["Leader changes", href("events", { kind: "leader" })];
  if (code === "link_flapping") return ["Interruptions", href("events", { path: "/cluster/links" })];
  return [`Events of ${member}`, member && href("events", { path: `/cluster/members/${member}` })];
}

/** @type {(cluster: Json, ...severities: string[]) => Content} */
export const problems = (cluster, ...severities) =>
  each(cluster?.problems ?? [], (problem) => {
    const [label, to] = linkOf(problem);
    const advice = withCommands(problem.advice);
    const manual = h("a", { href: `../guide/reference/problems.html#${problem.code}` }, `About ${problem.code}`);
    return severities.includes(problem.severity) && banner(TONES[problem.severity], problem.detail, advice, " ", to && [h("a", { href: to }, label), " · "], manual);
  });

/** @type {(cluster: Json) => Content} */
export function diagnosis(cluster) {
  const { stale, unreachable, hangs } = health();
  if (!cluster?.status || unreachable || hangs) return null; // The frame shows its own warning.
  const leader = cluster.leader ? `${cluster.leader} is the leader in term ${cluster.term}. ` : "";
  const notices = cluster.problems.filter((/** @type {Json} */ each) => each.severity === "info").length;
  return h(
    "div.banners",
    {},
    !stale && banner(`${TONES[cluster.status]} verdict`, `The cluster is ${cluster.status}.`, leader, notices > 0 && `It has ${plural(notices, "notice")}, shown above “Latest events”. `, cluster.note),
    problems(cluster, "critical", "warning"),
    cluster.problems_omitted > 0 && note(`The list omits ${plural(cluster.problems_omitted, "more problem")}.`),
  );
}
