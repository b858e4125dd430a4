// The pool of connections to one node, and single exchanges on it. It uses plain sockets, because a request through
// node:http takes much more CPU time.

import { connect, isIP, type LookupFunction, type Socket } from "node:net";
import { connect as connectTls, TLSSocket } from "node:tls";
import { NodeState, PATIENCE } from "./choice.js";
import { isError, messageOf, type Config, type Endpoint } from "./config.js";
import type { Crowd } from "./crowd.js";
import type { Message } from "./request.js";
import { Response } from "./response.js";
import { onAbort } from "./signals.js";
import { deadline, now } from "./time.js";

export const RESPONSE_LIMIT = 6000; // A node responds with 504 after 5 s.
export const PROBE_INTERVAL = 3000;
const QUIET_LIMIT = 5500; // Renewals or bookmarks that arrive every 5 s make probes unnecessary.
const QUIET_PROBE_LIMIT = 3500;
const IDLE_LIMIT = 60_000; // By default, a node closes a connection after 75 idle seconds.
const FRESH_LIMIT = 50_000;
const IDLE_CONNECTIONS = 32;
const MANY_WAITS = 256; // Further waits and watches do not get the last connections of a node.
export const PROBE: Message = { method: "GET", target: "/livez", headers: "", body: "", anonymous: true };

export interface Failure {
  cause: string;
  /** The request may have reached the node. */
  sent: boolean;
  /** One side rejected the certificate of the other. */
  tlsRejected: boolean;
}

/** Starts to watch over a request, which it may fail later. Returns a function that ends the supervision. */
export type Supervisor = (socket: Socket, fail: (error: Error) => void) => () => void;

interface ExchangeOptions {
  crowd: Crowd;
  /** It is added to the limit. */
  slack: number;
  signal?: AbortSignal | undefined;
  /** It uses the connection that is reserved for renewals. */
  reserved?: boolean;
  /** It does not keep the process alive. */
  background?: boolean;
  /** It runs from when the response is late until it begins. */
  supervise?: Supervisor | undefined;
  /** Receives the node's responses to the probes during a wait. */
  onProbe?: (response: Response, sent: number) => void;
}

interface Link {
  socket: Socket;
  established: boolean;
  /** The request to send when the connection is established. */
  unsent?: Message | undefined;
  /** It was opened for the reserved pool. */
  reserved: boolean;
  /** Its handshake has a separate time limit, and may outlive the request. */
  mayOutlive: boolean;
  idleSince: number;
  /** The exchange that is using the socket. It receives null when the connection has closed. */
  receive: ((input: Buffer | Error | null) => void) | undefined;
}

/** With TLS 1.3, the rejection of a client certificate arrives only after the request has been written. */
function isTlsRejection(error: NodeJS.ErrnoException, socket: Socket): boolean {
  return /ALERT.*(CERTIFICATE|UNKNOWN_CA)/.test(error.code ?? "") || (socket instanceof TLSSocket && !!socket.authorizationError);
}

/** Each connection carries one request at a time, so a renewal never queues behind a wait. */
export class Connections extends NodeState {
  /** The IP address, if the endpoint has a host name and that name has been resolved. */
  address: string;
  /** When a response or a part of a stream last arrived. */
  lastResponse = -Infinity;
  #waits = 0;
  readonly #idle: Link[] = [];
  /** An idle connection that only renewals use, so that they work when no new connection can be opened. */
  #reserved: Link | undefined;
  /** Connections whose handshakes continue although their requests have ended. */
  readonly #orphans = new Set<Link>();
  #closed = false;
  #probe: Promise<boolean> | undefined;

  constructor(readonly endpoint: Endpoint, private readonly config: Config, private readonly resolve: () => Promise<void>) {
    super();
    this.address = endpoint.address ?? "";
  }

  /** Whether a connection needs no name lookup. */
  get resolved(): boolean {
    return Boolean(this.endpoint.socketPath || this.address || isIP(this.endpoint.host));
  }

  get label(): string {
    return this.address ? `${this.endpoint.url} (${this.address})` : this.endpoint.url;
  }

  readonly #lookup: LookupFunction = (_, { all }, callback) => {
    (this.address ? Promise.resolve() : this.resolve()).then(() => {
      const found = { address: this.address, family: isIP(this.address) };
      callback(null, all ? [found] : found.address, found.family);
    }, (error) => callback(error, ""));
  };

  #timeout(): Error {
    if (this.resolved) return new Error("timed out");
    return new Error("the name lookup timed out, because the name server is slow or the thread pool of Node.js is busy");
  }

  get hasReserve(): boolean {
    return this.#reserved?.socket.destroyed === false;
  }

  /** Whether the connection for renewals is open, and is not about to reach the idle limit. */
  get hasFreshReserve(): boolean {
    return !!this.#reserved && !this.#reserved.socket.destroyed && now() - this.#reserved.idleSince < FRESH_LIMIT;
  }

  get hasManyWaits(): boolean {
    return this.#waits >= MANY_WAITS;
  }

  /** Lowers the priority of a wait or watch if many are open. */
  #asWait(message: Message): Message {
    return this.hasManyWaits ? { ...message, headers: `${message.headers}Priority: u=7\r\n` } : message;
  }

  openStream(message: Message): Socket {
    const wait = this.#asWait(message);
    const socket: Socket = this.#open(() => this.#write(socket, wait));
    this.#waits++;
    return socket.once("close", () => this.#waits--);
  }

  /** Opens a connection, and calls `onReady` when the node's certificate has been verified. The caller handles `error`. */
  #open(onReady: () => void): Socket {
    const { socketPath, tls, host, port } = this.endpoint;
    const servername = isIP(host) ? "" : host;
    const lookup = this.#lookup;
    const socket = tls
      ? connectTls({ host, port, lookup, servername, secureContext: this.config.tlsContext(), rejectUnauthorized: true })
      : connect(socketPath ? { path: socketPath } : { host, port, lookup });
    return socket.setNoDelay().once(tls ? "secureConnect" : "connect", onReady);
  }

  #write(socket: Socket, { method, target, headers, body, cluster, anonymous }: Message): void {
    const { prefix, authority } = this.endpoint;
    const token = anonymous ? "" : this.config.token();
    const pin = cluster ? `Coord-Cluster: ${cluster}\r\n` : "";
    const authorization = token && `Authorization: Bearer ${token}\r\n`;
    const head = `${method} ${prefix}${target} HTTP/1.1\r\nHost: ${authority}\r\n${headers}${pin}${authorization}\r\n`;
    socket.write(typeof body === "string" ? head + body : Buffer.concat([Buffer.from(head), body]));
  }

  /** The sockets do not keep the process alive. During an exchange, its timer does. */
  #send(message: Message, renewal: boolean, crowd: Crowd): Link {
    if (renewal && this.#reserved) {
      this.#idle.push(this.#reserved);
      this.#reserved = undefined;
    }
    for (let idle; (idle = this.#idle.pop()); idle.socket.destroy()) {
      if (idle.socket.destroyed || now() - idle.idleSince > IDLE_LIMIT) continue;
      this.#write(idle.socket, message);
      return idle;
    }
    const link = [...this.#orphans].find((each) => each.reserved === renewal) ?? this.#dial(renewal, crowd);
    this.#orphans.delete(link);
    link.unsent = message;
    return link;
  }

  #dial(reserved: boolean, { window }: Crowd): Link {
    const socket: Socket = this.#open(() => {
      cancelLimit?.();
      link.established = true;
      link.idleSince = now();
      if (this.#orphans.delete(link)) this.#keep(link, reserved);
      else if (link.unsent) this.#write(socket, link.unsent);
      link.unsent = undefined;
    }).unref();
    const link: Link = { socket, established: false, reserved, mayOutlive: window > 0, idleSince: 0, receive: undefined };
    const receive = (input: Buffer | Error | null) => {
      if (!link.established) {
        cancelLimit?.();
        this.#orphans.delete(link);
      }
      if (!link.established || !link.receive) socket.destroy();
      link.receive?.(input);
    };
    const cancelLimit = window ? deadline(RESPONSE_LIMIT + window, () => receive(this.#timeout()), true) : undefined;
    socket.on("data", receive).on("error", receive).on("end", () => receive(null)).on("close", () => receive(null));
    return link;
  }

  /** A socket that is still connecting has cost the node nothing, and would keep the process alive. */
  #abandon(link: Link): void {
    const { socket, established, mayOutlive } = link;
    if (mayOutlive && !established && !socket.connecting && !socket.destroyed && !this.#closed) this.#orphans.add(link);
    else socket.destroy();
  }

  #keep(link: Link, renewal: boolean): void {
    if (renewal && !this.hasReserve) this.#reserved = link;
    else if (this.#idle.length < IDLE_CONNECTIONS) this.#idle.push(link);
    else link.socket.destroy();
  }

  /**
   * The node may keep the request waiting for `wait`, and is probed while it is quiet. It has `limit` to accept the connection,
   * and to respond after the wait. The promise is rejected only if the signal is aborted.
   */
  exchange(message: Message, wait: number, limit: number, options: ExchangeOptions): Promise<Response | Failure> {
    const { crowd, slack, signal, reserved = false, background, supervise } = options;
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const start = now();
      const link = this.#send(wait ? this.#asWait(message) : message, reserved, crowd);
      if (wait) this.#waits++;
      const response = new Response();
      let active = true;
      const finish = (keep: boolean) => {
        active = false;
        if (wait) this.#waits--;
        link.receive = undefined;
        cancelTimer();
        endSupervision?.();
        forgetSignal();
        if (keep && !this.#closed) this.#keep(link, reserved);
        else this.#abandon(link);
      };
      const fail = (error: Error) => {
        if (!active) return;
        resolve({ cause: messageOf(error).trim(), sent: link.established, tlsRejected: isTlsRejection(error, link.socket) });
        finish(false);
      };
      const review = () => {
        const left = start + limit + slack + (link.established ? wait : 0) - now();
        if (left <= 0) return fail(this.#timeout());
        const [quiet, probeLimit] = limit < RESPONSE_LIMIT ? [PROBE_INTERVAL, limit] : [QUIET_LIMIT, QUIET_PROBE_LIMIT];
        const untilProbe = Math.max(start, this.lastResponse) + quiet + crowd.slack - now();
        if (untilProbe <= 0 && left > limit + slack) {
          void this.#responds(probeLimit, options).then((alive) => alive || fail(new Error("the node stopped responding")));
        }
        cancelTimer = deadline(Math.min(left, untilProbe > 0 ? untilProbe : quiet), review, background);
      };
      let endSupervision: (() => void) | undefined;
      const firstReview = Math.min(limit, PROBE_INTERVAL);
      const late = () => { // A prompt exchange needs only one timer.
        cancelTimer = deadline(Math.max(start + firstReview - now(), 1), review, background);
        if (!response.status) endSupervision = supervise?.(link.socket, fail);
      };
      let cancelTimer = deadline(Math.min(firstReview, PATIENCE), late, background);
      const forgetSignal = onAbort(signal, () => {
        finish(false);
        reject(signal?.reason);
      });
      link.receive = (input) => {
        if (isError(input)) return fail(input);
        try {
          if (input) response.feed(input);
          else response.end();
        } catch (error) {
          return fail(error as Error);
        }
        if (response.status) endSupervision?.();
        if (!response.complete) return;
        this.lastResponse = link.idleSince = now();
        finish(response.reusable && !link.socket.writableNeedDrain); // A response can precede the callback of its write.
        resolve(response);
      };
    });
  }

  /** All requests that wait at this node share one probe. */
  #responds(limit: number, { crowd, onProbe }: ExchangeOptions): Promise<boolean> {
    const sent = now();
    this.#probe ??= this.exchange(PROBE, 0, limit, { crowd, slack: crowd.slack }).then((outcome) => {
      this.#probe = undefined;
      if (outcome instanceof Response && outcome.fromNode) onProbe?.(outcome, sent);
      return this.lastResponse >= sent;
    });
    return this.#probe;
  }

  /** Closes the idle connections now, and the others when their requests have ended. */
  close(): void {
    this.#closed = true;
    for (const { socket } of this.#orphans) socket.destroy();
    this.#orphans.clear();
    this.closeReserved();
    this.closeIdle();
  }

  closeReserved(): void {
    this.#reserved?.socket.destroy();
    this.#reserved = undefined;
  }

  closeIdle(): void {
    for (const { socket } of this.#idle.splice(0)) socket.destroy();
  }
}
