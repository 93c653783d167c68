/**
 * On a node that starts, the API server's Service has no translation until kube-proxy's first sync. Conntrack remembers
 * an untranslated SYN, so its retransmissions are lost too, and only a new socket can connect.
 */
import http, { type AgentOptions, type ClientRequestArgs } from "node:http";
import https from "node:https";
import { connect, type Socket, type TcpNetConnectOpts } from "node:net";
import type { Duplex } from "node:stream";
import type { CancelTimer, Clock } from "@bulrush/base";

/** Time after which an unanswered TCP connect gets a second socket. */
const RETRY_MS = 1000;
/** Once the server has been reached, the time between further sockets doubles up to this limit. */
const MAX_RETRY_MS = 8000;

/** The request option that cancels a connect. Node.js does not pass a request's own `signal` to its agent. */
export interface DialOptions {
  readonly dialSignal?: AbortSignal;
}

/** Opens TCP connections to one server. */
export class Dialer {
  readonly #clock: Clock;
  readonly #connect: (address: TcpNetConnectOpts) => Socket;
  #hasConnected = false;

  constructor(clock: Clock, connectSocket: (address: TcpNetConnectOpts) => Socket = connect) {
    this.#clock = clock;
    this.#connect = connectSocket;
  }

  /**
   * Connects with at most two sockets at a time. The first stays open, so that a slow path works, and the second is
   * replaced while neither has an answer. The first socket that connects or fails decides the result.
   */
  async dial(address: TcpNetConnectOpts, signal: AbortSignal): Promise<Socket> {
    signal.throwIfAborted();
    const { promise, resolve, reject } = Promise.withResolvers<Socket>();
    const pending: Socket[] = [];
    let delayMs = RETRY_MS;
    let isSettled = false;
    let cancelRetry: CancelTimer | undefined;

    const attempt = (): void => {
      pending[1]?.destroy();
      const socket = this.#connect(address);
      pending.splice(1, 1, socket);
      socket.once("error", reject).once("connect", () => resolve(socket));
      // Waiting for the name's lookup keeps a slow resolver from collecting queries.
      socket.once("connectionAttempt", () => {
        if (isSettled) return;
        cancelRetry = this.#clock.after(delayMs, attempt);
        if (this.#hasConnected) delayMs = Math.min(2 * delayMs, MAX_RETRY_MS);
      });
    };
    const abort = (): void => reject(signal.reason);

    signal.addEventListener("abort", abort);
    let connected: Socket | undefined;
    try {
      attempt();
      connected = await promise;
      this.#hasConnected = true;
      return connected;
    } finally {
      isSettled = true;
      signal.removeEventListener("abort", abort);
      cancelRetry?.();
      for (const socket of pending) if (socket !== connected) socket.destroy();
    }
  }
}

/** Returns connection pools for both protocols whose sockets come from `dialer`. `closed` cancels every connect. */
export function dialingAgents(
  dialer: Dialer,
  options: AgentOptions,
  closed: () => AbortSignal,
): { readonly http: http.Agent; readonly https: https.Agent } {
  const agents = { http: new http.Agent(options), https: new https.Agent(options) };
  const startTls = agents.https.createConnection.bind(agents.https);

  async function open(request: ClientRequestArgs & DialOptions, isSecure: boolean): Promise<Duplex> {
    const address = { host: request.host ?? "", port: Number(request.port), noDelay: true };
    const signal = request.dialSignal ? AbortSignal.any([request.dialSignal, closed()]) : closed();
    const socket = await dialer.dial(address, signal);
    return isSecure ? (startTls({ ...request, socket } as https.RequestOptions) as Duplex) : socket;
  }

  for (const agent of [agents.http, agents.https])
    agent.createConnection = (request: ClientRequestArgs, done): undefined => {
      const deliver = done as (error: unknown, socket?: Duplex) => void;
      open(request, agent === agents.https).then((socket) => deliver(null, socket), deliver);
    };
  return agents;
}
