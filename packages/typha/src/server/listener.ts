import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { Backoff, type CancelTimer, messageOf } from "@bulrush/base";
import { HandshakeLimiter } from "./handshake-limiter.ts";
import { type HandshakeTimer, startHandshakeTimer } from "./handshake-timer.ts";
import { remoteAddressOf } from "./peer-name.ts";
import { ReplicaConnections } from "./replica-connections.ts";
import { type Refusal, SyncEndpoint, type SyncEndpointOptions } from "./sync-endpoint.ts";
import { expiryProblem, type TlsMaterial } from "./tls-material.ts";
import type { Transport } from "./transport.ts";

interface ListenerOptions extends SyncEndpointOptions {
  /** Address to listen on, or empty for all addresses. */
  readonly host: string;
  /** Port to listen on, or 0 for any free port. */
  readonly port: number;
  /** Time allowed for TLS, the upgrade and the hello together. */
  readonly handshakeTimeoutMs: number;
  readonly random: () => number;
  /** Receives an authenticated client. Its hello must arrive within `timeoutMs`. */
  readonly onAccepted: (transport: Transport, timeoutMs: number) => void;
  /** Called when a client's certificate or token is rejected, so that the server can send the reason to the client. */
  readonly onRefused: (transport: Transport, refusal: Refusal) => void;
}

type State =
  | { readonly name: "closed"; readonly problem: string }
  | { readonly name: "open"; readonly problem: string | undefined; readonly server: Server }
  | { readonly name: "backoff"; readonly problem: string; readonly cancelRetry: CancelTimer };

interface Handshake {
  /** Absent while the handshake is queued. */
  timer?: HandshakeTimer;
  readonly socket: Socket;
  /** Cancels the handshake timeout and releases the concurrency slot. Idempotent. */
  readonly finish: () => void;
}

/** Holds a reconnect storm. With the default of 511, the other nodes would wait for their SYN retransmissions. */
const LISTEN_BACKLOG = 4096;
/** Bounds `yieldToNewConnections`, so that a flood of connections cannot hold up its caller. */
const MAX_ACCEPTS_PER_YIELD = 128;
/** Connections start paused, so that data stays in the kernel while the handshake is queued. */
const SOCKET_OPTIONS = { noDelay: true, keepAlive: true, keepAliveInitialDelay: 30_000, pauseOnConnect: true };

/**
 * Owns the sync port, and bounds the number and duration of handshakes.
 *
 * ```
 *  closed --start--> open --listen or accept error--> backoff --> open
 *
 *  accept --> HandshakeLimiter --> SyncEndpoint (TLS, HTTP upgrade) --> onAccepted or onRefused
 * ```
 * During backoff the kernel refuses new clients, which then try another replica. Existing streams continue.
 *
 * Invariant: `#handshakes` holds every open connection that has not been upgraded or moved to `#replicas`, by peer address.
 */
export class SyncListener {
  readonly #options: ListenerOptions;
  readonly #backoff: Backoff;
  readonly #limiter: HandshakeLimiter;
  readonly #replicas: ReplicaConnections;
  readonly #handshakes = new Map<string, Handshake>();
  readonly #listening = Promise.withResolvers<AddressInfo>();
  /** Resolves once the port is open. Never rejects. */
  readonly listening: Promise<AddressInfo> = this.#listening.promise;
  #state: State = { name: "closed", problem: "Not listening yet" };
  /** The HTTP(S) server of the sync port. Undefined until the certificates have loaded. */
  #endpoint: SyncEndpoint | undefined;
  #accepted = 0;

  constructor(options: ListenerOptions) {
    this.#options = options;
    this.#limiter = new HandshakeLimiter(options.clock);
    this.#replicas = new ReplicaConnections(options.clock);
    this.#backoff = new Backoff({ initialMs: 100, maxMs: 5000 }, options.random);
  }

  /** Returns why clients cannot connect, or undefined if they can. */
  problem(): string | undefined {
    const material = this.tlsMaterial();
    return this.#state.problem ?? (material && expiryProblem(material, this.#options.clock.nowMs()));
  }

  /** Returns the certificates in use, or undefined without TLS. */
  tlsMaterial(): TlsMaterial | undefined {
    return this.#endpoint?.certificates?.material;
  }

  /** Returns why the certificate files on disk were not loaded, or undefined if they were. */
  certificateProblem(): string | undefined {
    return this.#endpoint?.certificates?.problem();
  }

  /**
   * Yields to the event loop until the listen queue is empty. Node.js accepts only one connection per iteration, so if each
   * iteration also encoded a snapshot, the last nodes of a reconnect storm would time out before their handshake.
   */
  async yieldToNewConnections(): Promise<void> {
    for (let i = 0, before = -1; i < MAX_ACCEPTS_PER_YIELD && before !== this.#accepted; i++) {
      before = this.#accepted;
      await yieldToEventLoop();
    }
  }

  /** Starts listening on the sync port. Retries failures until `close` is called. */
  start(): void {
    try {
      this.#endpoint ??= new SyncEndpoint(this.#options, (transport, refusal) => this.#onUpgraded(transport, refusal), {
        keep: (peer) => this.#keepReplica(peer),
        closeAll: () => this.#replicas.closeAll(),
      });
      this.#listen(this.#endpoint);
    } catch (error) {
      this.#retryLater(error);
    }
  }

  /** Stops accepting connections on the sync port. The connections of clients stay open. */
  close(): void {
    this.#stopListening();
    this.#endpoint?.certificates?.close();
    this.#state = { name: "closed", problem: "Closed" };
  }

  #listen(endpoint: SyncEndpoint): void {
    const { host, port, logger } = this.#options;
    const server = createServer(SOCKET_OPTIONS, (socket) => this.#onConnection(socket, endpoint));
    this.#state = { name: "open", server, problem: this.#state.problem };
    server.on("error", (error) => {
      if (this.#state.name === "open" && this.#state.server === server) this.#retryLater(error);
    });
    server.listen({ port, backlog: LISTEN_BACKLOG, ...(host !== "" && { host }) }, () => {
      const address = server.address() as AddressInfo;
      this.#state = { name: "open", server, problem: undefined };
      this.#backoff.reset();
      logger.info("Listening for sync clients", { address: address.address, port: address.port });
      this.#listening.resolve(address);
    });
  }

  #stopListening(): void {
    // Other replicas must notice that clients cannot connect.
    this.#replicas.closeAll();
    if (this.#state.name === "open") this.#state.server.close();
    if (this.#state.name === "backoff") this.#state.cancelRetry();
  }

  #retryLater(error: unknown): void {
    const { clock, logger, metrics } = this.#options;
    const retryInMs = Math.round(this.#backoff.nextMs());
    metrics.acceptErrors.inc();
    logger.error("Cannot accept sync clients", { error, retryInMs });
    this.#stopListening();
    this.#state = {
      name: "backoff",
      problem: `Cannot accept sync clients: ${messageOf(error)}`,
      cancelRetry: clock.after(retryInMs, () => this.start()),
    };
  }

  #onConnection(socket: Socket, endpoint: SyncEndpoint): void {
    this.#accepted++;
    if (socket.remoteAddress === undefined) {
      socket.destroy();
      return;
    }
    const { metrics, clock, log, handshakeTimeoutMs: timeoutMs } = this.#options;
    const peer = remoteAddressOf(socket);
    metrics.accepted.inc();
    // Socket errors can be ignored, because a close event follows every error.
    socket.on("error", () => {});
    const timeOut = (): void => {
      metrics.rejected("handshake-timeout");
      log.warn("Handshake timed out", { peer, code: "handshake-timeout", timeoutMs });
      socket.destroy();
    };
    const start = (): void => {
      if (socket.destroyed) return;
      handshake.timer = startHandshakeTimer(clock, timeoutMs, timeOut);
      endpoint.accept(socket);
    };
    const evict = (): void => {
      metrics.rejected("overload");
      log.warn("Rejected connection: too many pending handshakes", {
        peer,
        code: "overload",
        open: this.#limiter.total,
      });
      socket.destroy();
    };
    const release = this.#limiter.enqueue(socket.remoteAddress, () => setImmediate(start), evict);
    const handshake: Handshake = {
      socket,
      finish: () => {
        handshake.timer?.cancel();
        release();
        if (this.#handshakes.get(peer) === handshake) this.#handshakes.delete(peer);
      },
    };
    this.#handshakes.set(peer, handshake);
    metrics.active.inc(1);
    socket.once("close", this.#decrementActive).once("close", handshake.finish);
  }

  readonly #decrementActive = (): void => this.#options.metrics.active.inc(-1);

  #keepReplica(peer: string): boolean {
    const handshake = this.#handshakes.get(peer);
    if (handshake === undefined || this.#state.name !== "open") return false;
    if (!this.#replicas.add(handshake.socket)) return false;
    handshake.finish();
    // Operators compare the gauge of active connections with the number of clients.
    handshake.socket.off("close", this.#decrementActive);
    this.#decrementActive();
    return true;
  }

  #onUpgraded(transport: Transport, refusal: Refusal | undefined): void {
    const handshake = this.#handshakes.get(transport.peer);
    handshake?.finish();
    if (handshake?.timer === undefined) transport.destroy();
    else if (refusal === undefined) this.#options.onAccepted(transport, handshake.timer.remainingMs());
    else this.#options.onRefused(transport, refusal);
  }
}
