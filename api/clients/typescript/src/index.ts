/// <reference lib="esnext.disposable" preserve="true" />
export type * from "./api.js";
export { Coordd } from "./client.js";
export { CoorddError, Held, Lost, Permanent, Refused, Release, Retry, Unavailable, Unknown, type Problem } from "./errors.js";
export type * as types from "./types.js";
export type { Duration, Step } from "./types.js";
