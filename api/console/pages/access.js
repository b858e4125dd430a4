// The user's identity, and the policies and access tokens of the cluster.

import { at } from "../api.js";
import { action, destructiveAction, ifAbsent, ifUnchanged, typedJson } from "../dialog.js";
import { h } from "../dom.js";
import { badge, brief, code, name, now, text, time } from "../format.js";
import { banner, empty, facts, filter, heading, loaded, panel, tabs } from "../layout.js";
import { lacks, lacksEverywhere } from "../rights.js";
import { route } from "../route.js";
import { read } from "../store.js";
import { paged, table } from "../table.js";

/** @import {Json} from "../api.js" */
/** @import {Content} from "../dom.js" */

const EXAMPLE_RULES = [{ path: "*", may: ["read"] }];
const EXAMPLE_TOKEN = { method: "POST", path: "auth/tokens", query: { name: "ada", policies: "viewer" } };

/** @type {() => Content} */
export const openAccessWarning = () =>
  read("auth/me").data?.access_control === false &&
  banner("info", "Access control is off.", [
    "Any client that reaches a node can do everything. Start the nodes with ", h("code", {}, "--admin-token-file"), " to turn it on.",
  ]);

/** @type {(rules: Json[]) => import("../field.js").Field} */
const rulesField = (rules) => ({
  name: "rules", label: "Rules (JSON)", multiline: true, hint: "The rights are read, use, manage and operate.",
  value: `[\n${rules.map((rule) => `  ${JSON.stringify(rule)}`).join(",\n")}\n]`,
});

/** @type {(policy: string, rules: string) => import("../api.js").Call} */
const putPolicy = (policy, rules) => ({ method: "PUT", path: at`auth/policies/${policy}`, body: JSON.stringify({ rules: typedJson("The rules", rules) }) });

/** @type {(policy: Json) => Content} */
function policyActions(policy) {
  const [path, url] = [`/auth/policies/${policy.name}`, at`auth/policies/${policy.name}`];
  return [
    action("Edit", lacks("manage", path), () => ({
      title: `Edit the policy ${policy.name}`,
      fields: [rulesField(policy.rules)],
      call: ({ rules }) => putPolicy(policy.name, rules),
      perform: ifUnchanged(url, policy, ({ rules }) => rules),
    })),
    destructiveAction("Delete", lacks("manage", path), () => ({
      title: `Delete the policy ${policy.name}`,
      text: "Every identity that has this policy loses its rights immediately.",
      call: () => ({ method: "DELETE", path: url }),
      perform: ifUnchanged(url, policy, ({ rules }) => rules),
    })),
  ];
}

/** @type {(prefix: string) => Content} */
const policies = (prefix) =>
  paged("auth/policies", { prefix }, (data) =>
    table(data.policies, (policy) => policy.name, [
      ["Policy", 200, (policy) => name(policy.name)],
      ["Rules", 0, (policy) => brief(policy.rules.map((/** @type {Json} */ rule) => `${rule.may.join(", ")} on ${text(rule.path)}`).join("; "))],
      ["Actions", 140, policyActions, "actions"],
    ], prefix ? "No policy has this prefix." : empty("There are no policies yet. Create one:", putPolicy("viewer", JSON.stringify(EXAMPLE_RULES)))),
  );

/** @type {(token: Json) => Content} */
const revoke = (token) =>
  destructiveAction("Revoke", lacks("manage", `/auth/tokens/${token.name}`), () => ({
    title: `Revoke the token ${token.name}`,
    text: "Every client that uses this token is rejected from now on.",
    call: () => ({ method: "DELETE", path: at`auth/tokens/${token.name}` }),
    perform: ifUnchanged(at`auth/tokens/${token.name}`, token, ({ created }) => created),
  }));

/** @type {(token: Json) => Content} */
function expiry({ expires }) {
  const left = Date.parse(expires) - now();
  return expires ? [time(expires), left < 7 * 86_400_000 && [" ", badge(left < 0 ? "expired" : "soon", "warn")]] : "never";
}

/** @type {(prefix: string) => Content} */
const tokens = (prefix) =>
  paged("auth/tokens", { prefix }, (data) =>
    table(data.tokens, (token) => token.name, [
      ["Token", 200, (token) => name(token.name)],
      ["Policies", 0, (token) => brief(token.policies.join(", "))],
      ["Created", 130, (token) => time(token.created)],
      ["Created by", 130, (token) => name(token.by)],
      ["Expires", 190, expiry],
      ["Actions", 100, revoke, "actions"],
    ], prefix ? "No token has this prefix." : empty("There are no tokens yet. Create a policy, and then a token:", EXAMPLE_TOKEN)),
  );

/** @type {() => Content} */
const creators = () => [
  action("New policy", lacksEverywhere("manage", "/auth/policies/") || lacksEverywhere("read", "/auth/policies/"), () => ({
    title: "Create a policy",
    text: "If a policy with this name exists, nothing happens.",
    fields: [{ name: "policy", label: "Name", required: true }, rulesField(EXAMPLE_RULES)],
    call: ({ policy, rules }) => putPolicy(policy, rules),
    perform: ifAbsent,
  })),
  action("New token", lacksEverywhere("manage", "/auth/tokens/"), () => ({
    title: "Create an access token",
    fields: [
      { name: "token", label: "Name", required: true },
      { name: "policies", label: "Policies", required: true, hint: "Separate several names with commas." },
      { name: "ttl", label: "TTL", hint: "Optional, for example 90d." },
    ],
    call: ({ token, policies, ttl }) => ({ path: "auth/tokens", query: { name: token, policies: policies.trim().replace(/\s*,\s*/g, ","), ttl } }),
    result: ({ token }) =>
      token
        ? [h("p", {}, "Copy the token now. It cannot be shown again."), code(token)]
        : "An earlier attempt created the token, but its response with the secret was lost. Revoke the token and create it again.",
  })),
];

/** @type {() => Content} */
export function access() {
  const { prefix, list = "tokens" } = route().query;
  const identity = loaded(read("auth/me"), (me) => [
    facts({ Identity: name(me.identity), Policies: brief(me.policies.join(", ")) }),
    table(me.all ? [{ path: "*", may: ["read", "use", "manage", "operate"] }] : me.rules, (rule) => rule, [
      ["Path", 0, (rule) => name(rule.path)],
      ["Rights", 0, (rule) => rule.may.join(", ")],
    ], "You have no rights."),
  ]);
  const rows = [tabs("list", list, { tokens: "Tokens", policies: "Policies" }), list === "policies" ? policies(prefix) : tokens(prefix)];
  return [
    heading("Access", creators()),
    openAccessWarning(),
    panel("Your rights", identity),
    panel("Tokens and policies", rows, filter("prefix", "Name prefix")),
  ];
}
