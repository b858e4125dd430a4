// The wait between taking a grant away and the next grant.

import { duration } from "./format.js";
import { read } from "./store.js";

/** @import {Json, Query} from "./api.js" */
/** @import {Values} from "./dialog.js" */
/** @import {Content} from "./dom.js" */

const LEVEL = 11;
const NOW = "Immediately: the holder is dead";
const FIELD = {
  name: "next",
  label: "Next grant",
  choices: ["When the holder has stopped", NOW],
  hint: "Skip the wait only if you know that the holder's process has stopped.",
};

/** A cluster at a lower feature level never waits, and rejects assume_dead. */
export const nextGrantFields = () => (read("cluster").data?.level < LEVEL ? [] : [FIELD]);

/** @type {(values: Values) => Query} */
export const assumeDead = ({ next }) => (next ? { assume_dead: next === NOW } : {});

/** @type {(response: Json) => Content} */
export const waitNotice = (response) =>
  response?.next_grant_in_ms > 0 && ["The next grant waits until the former holder has stopped, for at most ", duration(response.next_grant_in_ms), "."];

/** @type {(object: Json) => {[label: string]: Content}} */
export const waitFact = ({ next_grant_in_ms }) => (next_grant_in_ms ? { "Waiting for the former holder": ["up to ", duration(next_grant_in_ms)] } : {});
