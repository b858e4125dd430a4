// Chooses the node for each request, and the cluster that the client belongs to. This module has neither a clock nor I/O.
// The other libraries and the command line have the same decision. tests/clients/choice_vectors.txt checks all five.

/** A stream counts as a wait. */
export type Purpose = "call" | "wait" | "renewal" | "release" | "probe";

export const PATIENCE = 250; // A node becomes suspect after this time, and silent after the same time again.
const PATIENCE_WHEN_UP = 500;
const PROMPT = 1000; // A healthy node responds within this time, however distant it is.
const PROBE_VALID = 2000;
const WASTE_LIMIT = 1500;
const SURVEY_PAUSE = 1000;
const SURVEY_PAUSE_MAX = 16_000;

export class NodeState {
  health: "new" | "up" | "suspect" | "silent" | "down" = "new";
  heardAt = -Infinity;
  /** When a suspect node becomes silent. */
  silentAt = Infinity;
  probedAt = -Infinity;
  probing = false;
  /** Its latest probe succeeded within PROMPT. */
  prompt = false;
  /** How long cancelled calls have waited for it since it last served a call promptly. */
  wasted = 0;
  wastedUntil = -Infinity;
  /** Its latest Coord-Cluster and Coord-Node. They outlast its failures. */
  cluster = "";
  name = "";
  clusterSince = -Infinity;
  /** It served a different cluster while the client's cluster was running. */
  stray = false;
  /** It has failed to respond since its last response, and since a foreign node last appeared. */
  missed = false;

  get doubted(): boolean {
    return this.health === "suspect" || this.health === "silent";
  }
}

export class Choice<N extends NodeState> {
  cluster = "";
  current: N;
  /** It is set while the client holds grants. */
  #renewals: N | undefined;
  /** By default, the spare is the node after that of the renewals. */
  #spare: N | undefined;
  /** The nodes that `current` has overtaken, in the order of preference. */
  #passed: N[] = [];
  #surveyAt = Infinity;
  #surveyPause = SURVEY_PAUSE;

  constructor(public nodes: [N, ...N[]]) {
    this.current = nodes[0];
  }

  foreign(node: N): boolean {
    return node.cluster !== this.cluster && !!node.cluster && !!this.cluster;
  }

  /** Returns the other nodes that are not foreign, starting after this one. */
  successors(node: N): N[] {
    const start = Math.max(this.nodes.indexOf(node), 0);
    return [...this.nodes.slice(start), ...this.nodes.slice(0, start)].filter((each) => each !== node && !this.foreign(each));
  }

  #after(node: N): N {
    return this.successors(node)[0] ?? node;
  }

  choose(purpose: Purpose): N {
    return ((purpose === "renewal" || purpose === "release") && this.#renewals) || this.current;
  }

  /** The second node for renewals. It is the same as the first if there is no other. */
  get spare(): N {
    const [first, spare] = [this.choose("renewal"), this.#spare];
    return spare && spare !== first && !this.foreign(spare) ? spare : this.#after(first);
  }

  /** Applies a lookup. A current node that has vanished is replaced by the node that took its place in the order. */
  setNodes(nodes: [N, ...N[]]): void {
    if (!nodes.includes(this.current)) {
      const earlier = this.nodes.slice(0, this.nodes.indexOf(this.current)).filter((each) => nodes.includes(each)).at(-1);
      this.current = (earlier && nodes[nodes.indexOf(earlier) + 1]) ?? nodes[0];
    }
    if (this.#renewals && !nodes.includes(this.#renewals)) this.#renewals = this.current;
    [this.nodes, this.#spare, this.#passed] = [nodes, undefined, []];
    this.#settle();
  }

  hold(holding: boolean): void {
    this.#renewals = holding ? this.choose("renewal") : undefined;
  }

  /** Gives the client its first cluster. */
  assume(cluster: string, time: number): void {
    if (cluster && !this.cluster) [this.cluster, this.#surveyAt] = [cluster, time + SURVEY_PAUSE];
  }

  /** Records any response of a node. If the response is a reason to try another node, `leave` must follow. */
  responded(node: N, purpose: Purpose, sent: number, time: number, cluster: string, name: string): void {
    node.health = "up";
    node.heardAt = time;
    node.missed = false;
    if (purpose === "call" && time - sent <= PROMPT) node.wasted = 0;
    if (cluster) this.#identify(node, purpose, sent, time, cluster, name);
    if (purpose === "probe") {
      [node.probing, node.prompt] = [false, time - sent <= PROMPT];
      if (node.prompt && this.#passed.includes(node) && !this.foreign(node)) {
        if (this.#renewals === this.current) this.#renewals = node;
        this.#moveTo(node, this.#passed.slice(0, this.#passed.indexOf(node)));
      }
    }
    this.#settle();
  }

  #moveTo(node: N, passed: N[] = []): void {
    this.current = node;
    this.#passed = passed;
  }

  #identify(node: N, purpose: Purpose, sent: number, time: number, cluster: string, name: string): void {
    if (purpose !== "probe") this.assume(cluster, time);
    node.name = name;
    if (node.cluster !== cluster) {
      [node.cluster, node.clusterSince] = [cluster, time];
      if (this.foreign(node)) {
        [this.#surveyAt, this.#surveyPause] = [time, SURVEY_PAUSE];
        for (const each of this.nodes) each.missed = false;
      }
    }
    if (cluster !== this.cluster) return;
    for (const each of this.nodes) each.stray = this.foreign(each) && (each.stray || each.clusterSince <= sent);
  }

  /** Records an attempt or a probe that has ended without a response of a node. */
  failed(node: N, purpose: Purpose, sent: number): void {
    const { doubted } = node;
    if (doubted || node.heardAt <= sent) [node.health, node.missed] = ["down", true];
    if (purpose === "probe") {
      node.probing = false;
      if (node === this.spare) this.#spare = this.#after(node);
    }
    if (purpose !== "probe" || doubted) this.leave(node, purpose);
    this.#settle();
  }

  leave(node: N, purpose: Purpose): void {
    if (node === this.#renewals && (purpose === "renewal" || purpose === "release")) {
      [this.#renewals, this.#spare] = [this.spare, undefined];
    }
    if (node === this.current) this.#moveTo(this.#after(node));
  }

  /** Records that `node` has decided a renewal whose first attempt is still in flight at `slow`. */
  overtook(node: N, slow: N): void {
    if (!this.nodes.includes(node) || this.foreign(node)) return;
    if (slow === this.#renewals) [this.#renewals, this.#spare] = [node, undefined];
    if (slow === this.current) this.#moveTo(node);
  }

  /** Records that an attempt still has no response. That is normal for a wait at a node that is up. */
  pending(node: N, purpose: Purpose, sent: number, time: number): void {
    const expected = purpose === "call" || purpose === "release" || (purpose === "wait" && node.health !== "up");
    if (expected) this.#doubt(node, sent, time);
  }

  /** Records that the caller has given up an attempt. A node may respond to probes and yet serve no call in time. */
  cancelled(node: N, purpose: Purpose, sent: number, time: number): void {
    this.#doubt(node, -Infinity, time);
    if (purpose !== "call") return;
    node.wasted += time - Math.max(sent, node.wastedUntil);
    node.wastedUntil = time;
    if (node.wasted >= WASTE_LIMIT) {
      node.wasted = 0;
      this.leave(node, purpose);
    }
  }

  #doubt(node: N, since: number, time: number): void {
    const patience = node.health === "up" ? PATIENCE_WHEN_UP : PATIENCE;
    const overdue = time - Math.max(since, node.heardAt, node.probedAt) >= patience;
    if (overdue && !node.doubted && this.successors(node).length) [node.silentAt, node.health] = [time + patience, "suspect"];
  }

  /** Whether an attempt in flight should be closed and repeated at the chosen node. */
  abandons(node: N, purpose: Purpose, sent: number): boolean {
    if (purpose === "renewal" || node === this.choose(purpose)) return false;
    const established = purpose === "wait" && node.heardAt > sent;
    return this.foreign(node) || (node.health === "silent" && this.current.health === "up" && !established);
  }

  /** Returns the nodes to probe now. Each probe must end with `responded` or `failed`. */
  tick(time: number): N[] {
    const wanted = this.nodes.filter((node) => node.health === "suspect");
    for (const node of wanted) if (time >= node.silentAt) node.health = "silent";
    if (this.current.health === "silent") wanted.push(...this.#search(time));
    if (this.#renewals?.health === "silent" && this.current.health === "up") this.#renewals = this.current;
    if (time >= this.#surveyAt) wanted.push(...this.#survey(time));
    return this.nodes.filter((node) => wanted.includes(node) && this.beginProbe(node, time));
  }

  /** Returns false if a probe of the node is already in flight. */
  beginProbe(node: N, time: number): boolean {
    if (node.probing) return false;
    [node.probing, node.prompt, node.probedAt] = [true, false, time];
    return true;
  }

  /** Leaves a silent node only for one that is known to be faster. Each candidate has a head start over the next. */
  #search(time: number): N[] {
    const passed = [this.current];
    for (const node of this.successors(this.current)) {
      const age = time - node.probedAt;
      if (!node.probing && age >= PROBE_VALID) return [node];
      if (node.probing && age < PATIENCE) break;
      if (node.prompt && node.health === "up") {
        this.#moveTo(node, passed.filter((each) => each.probing));
        break;
      }
      passed.push(node);
    }
    return [];
  }

  /** Asks each node for its cluster once, and again while the client's cluster lacks a majority or is unreachable. */
  #survey(time: number): N[] {
    this.#surveyAt = time + this.#surveyPause;
    this.#surveyPause = Math.min(2 * this.#surveyPause, SURVEY_PAUSE_MAX);
    const others = this.nodes.filter((node) => node.cluster !== this.cluster);
    const settled = 2 * others.length < this.nodes.length && !this.current.missed;
    const wanted = others.filter((node) => node.health === "new" || !settled);
    // A response of the current node proves that a foreign node is a stray.
    return others.some((node) => this.foreign(node) && !node.stray) ? [...wanted, this.current] : wanted;
  }

  /** Several addresses may lead to one node. Only the client's own cluster keeps the votes of nodes that are down. */
  #votes(cluster: string): number {
    const voters = this.nodes.filter((node) => node.cluster === cluster && (cluster === this.cluster || node.health !== "down"));
    return new Set(voters.map((node) => node.name)).size;
  }

  /** Adopts a cluster that has more nodes than the client's own, or has replaced it. Then leaves foreign nodes. */
  #settle(): void {
    const rivals = this.nodes.filter((node) => this.foreign(node) && node.health !== "down");
    if (rivals.length) {
      const unknown = this.nodes.filter((node) => !node.cluster && !node.missed).length;
      const votes = Math.max(this.#votes(this.cluster) + unknown, 1);
      const gone = this.nodes.every((node) => node.missed || this.foreign(node));
      const [winner] = rivals.filter((node) => this.#votes(node.cluster) > votes || (gone && !node.stray))
        .sort((a, b) => this.#votes(b.cluster) - this.#votes(a.cluster));
      if (winner) {
        this.#moveTo(winner);
        this.cluster = winner.cluster;
        this.#renewals &&= winner;
      }
    }
    if (this.foreign(this.current)) this.leave(this.current, "call");
    if (this.#renewals && this.foreign(this.#renewals)) this.leave(this.#renewals, "renewal");
  }
}
