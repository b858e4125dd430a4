// Checks the library's rules for retries and waits against the file of vectors that the argument names.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import * as retry from "./node_modules/coordd/dist/retry.js";

let keepalives;

function assertVerdict(verdict, expected) {
  const words = typeof verdict === "string" ? [verdict] : ["retry", ...["doubtful", "stay", "full"].filter((each) => verdict[each])];
  assert.equal(words.join(), expected);
}

const pauses = (pause) => (first, second, ...expected) =>
  assert.deepEqual([0, 1].map((draw) => Math.round(pause(first, second, draw))), expected);

const steps = {
  failure: (sent, expected) => assertVerdict(retry.verdictOnFailure(sent === 1), expected),
  foreign: (status, expected) => assertVerdict(retry.verdictOnForeign(status), expected),
  problem: (status, code, retryable, expected) => assertVerdict(retry.verdictOnProblem(status, code, retryable === 1), expected),
  backoff: pauses(retry.backoff),
  stagger: pauses(retry.stagger),
  search: pauses(retry.searchPause),
  case: () => (keepalives = new retry.Keepalives()),
  response: (echoed) => keepalives.responded(echoed === 1),
  silent: (head, fresh, time) => keepalives.silent(head === 1, fresh === 1, time),
  reuses: (idle, time, expected) => assert.equal(keepalives.reuses(idle, time), expected === 1),
  allows: (interval, limit, slack, time, expected) =>
    assert.equal(keepalives.allows(interval, limit, slack, time) ?? "probe", expected),
};

readFileSync(process.argv[2], "utf8").split("\n").forEach((line, index) => {
  if (!line || line.startsWith("#")) return;
  const [step, ...words] = line.split(/ +/);
  try {
    steps[step](...words.map((word) => (/^\d+$/.test(word) ? Number(word) : word.replace(/^-$/, ""))));
  } catch (cause) {
    throw new Error(`line ${index + 1}: ${line}`, { cause });
  }
});
assert.ok(keepalives, "the file has no case");
