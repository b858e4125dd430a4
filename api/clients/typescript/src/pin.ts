// Ties requests to one cluster, because a different cluster repeats its tokens, IDs and revisions.

import { Refused } from "./errors.js";

/** It takes the cluster of its first successful request. */
export class Pin {
  constructor(public cluster = "") {}

  /** Returns the pin of a request that combines others. If they differ, every cluster rejects it. */
  static joint(parts: { pin: Pin | undefined }[]): Pin {
    return new Pin([...new Set(parts.map(({ pin }) => pin?.cluster))].filter(Boolean).join());
  }

  learn(cluster: string): void {
    this.cluster ||= cluster;
  }
}

export function isOtherCluster(error: unknown): boolean {
  return error instanceof Refused && error.code === "other_cluster";
}
