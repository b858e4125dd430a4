// The pool of connections to one node, and single exchanges on it.

import { Agent, request, type ClientRequest, type IncomingMessage } from "node:http";
import { connect, isIP, type Socket } from "node:net";
import { connect as connectTls, TLSSocket } from "node:tls";
import { messageOf, type Config, type Endpoint } from "./config.js";
import type { Message } from "./request.js";
import { onAbort } from "./signals.js";
import { deadline, now } from "./time.js";

export const PROBE_INTERVAL = 3000;
const IDLE_LIMIT = 60_000; // By default, a node closes a connection after 75 idle seconds.
const IDLE_CONNECTIONS = 16;
const PROBE: Message = { method: "GET", target: "/livez", headers: [] };

export interface Response {
  status: number;
  fromNode: boolean;
  retryAfter: number;
  body: string;
}

export interface Failure {
  cause: string;
  /** The request may have reached the node. */
  sent: boolean;
  /** One side rejected the certificate of the other. */
  tlsRejected: boolean;
}

export function responseOf(incoming: IncomingMessage, body: string): Response {
  const { "coord-node": node, "retry-after": seconds = "" } = incoming.headers;
  const retryAfter = /^\d+$/.test(seconds) ? Number(seconds) * 1000 : 0;
  return { status: incoming.statusCode ?? 0, fromNode: node !== undefined, retryAfter, body };
}

/** With TLS 1.3, the rejection of a client certificate arrives only after the request has been written. */
function isTlsRejection(error: NodeJS.ErrnoException, socket: Socket | null): boolean {
  return /ALERT.*(CERTIFICATE|UNKNOWN_CA)/.test(error.code ?? "") || (socket instanceof TLSSocket && !!socket.authorizationError);
}

/** Each connection carries one request at a time, so a renewal never queues behind a wait. Idle ones let the process exit. */
export class Connections {
  readonly #agent = new Agent({ keepAlive: true, maxFreeSockets: IDLE_CONNECTIONS, timeout: IDLE_LIMIT });
  readonly #established = new WeakSet<Socket>();
  #lastResponse = -Infinity;
  #probe: Promise<boolean> | undefined;

  constructor(readonly endpoint: Endpoint, private readonly config: Config) {
    Object.assign(this.#agent, { createConnection: () => this.#connect() });
  }

  #connect(): Socket {
    const { socketPath, tls, host, port } = this.endpoint;
    const servername = isIP(host) ? "" : host;
    const socket = tls
      ? connectTls({ host, port, servername, secureContext: this.config.tlsContext(), rejectUnauthorized: true })
      : connect(socketPath ? { path: socketPath } : { host, port });
    return socket.setNoDelay().once(tls ? "secureConnect" : "connect", () => this.#established.add(socket));
  }

  /** Sends a request. The caller must listen for its `error` event. */
  open({ method, target, headers, body }: Message): ClientRequest {
    const all = ["host", this.endpoint.authority, ...headers];
    const token = this.config.token();
    if (token) all.push("authorization", `Bearer ${token}`);
    return request({ agent: this.#agent, method, path: this.endpoint.prefix + target, headers: all }).end(body);
  }

  /**
   * The node may keep the request waiting for `wait`, and is probed meanwhile. It has `limit` to accept the connection,
   * to respond to a probe, and to respond after the wait. The promise is rejected only if the signal is aborted.
   */
  exchange(message: Message, wait: number, limit: number, signal?: AbortSignal): Promise<Response | Failure> {
    return new Promise((resolve, reject) => {
      const start = now();
      const outgoing = this.open(message);
      const sent = () => outgoing.socket !== null && this.#established.has(outgoing.socket);
      let active = true;
      const finish = () => {
        active = false;
        cancelTimer();
        forgetSignal();
      };
      const fail = (error: Error) => {
        if (!active) return;
        finish();
        resolve({ cause: messageOf(error).trim(), sent: sent(), tlsRejected: isTlsRejection(error, outgoing.socket) });
        outgoing.destroy();
      };
      const review = () => {
        const left = start + limit + (sent() ? wait : 0) - now();
        if (left <= 0) return fail(new Error("timed out"));
        if (left > limit) void this.#responds(limit).then((alive) => alive || fail(new Error("the node stopped responding")));
        cancelTimer = deadline(Math.min(left, PROBE_INTERVAL), review);
      };
      let cancelTimer = deadline(Math.min(limit, PROBE_INTERVAL), review);
      const forgetSignal = onAbort(signal, () => {
        active = false;
        cancelTimer();
        reject(signal?.reason);
        outgoing.destroy();
      });
      outgoing.on("error", fail).on("response", (incoming) => {
        const chunks: Buffer[] = [];
        incoming.on("error", fail).on("data", (chunk: Buffer) => chunks.push(chunk)).on("end", () => {
          finish();
          this.#lastResponse = now();
          resolve(responseOf(incoming, Buffer.concat(chunks).toString()));
        });
      });
    });
  }

  /** All requests that wait at this node share one probe. */
  async #responds(limit: number): Promise<boolean> {
    if (now() - this.#lastResponse < PROBE_INTERVAL) return true;
    this.#probe ??= this.exchange(PROBE, 0, limit).then((outcome) => {
      this.#probe = undefined;
      return "status" in outcome;
    });
    return this.#probe;
  }

  /** Closes the idle connections now, and the others when their requests have ended. */
  close(): void {
    this.#agent.maxFreeSockets = 0;
    for (const socket of Object.values(this.#agent.freeSockets).flat()) socket?.destroy();
  }
}
