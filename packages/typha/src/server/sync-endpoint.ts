import { createServer, type RequestListener, type Server } from "node:http";
import { createServer as createHttpsServer } from "node:https";
import type { Socket } from "node:net";
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import type { TLSSocket } from "node:tls";
import { type Clock, hasCode, must } from "@bulrush/base";
import { setServerTlsContext } from "@bulrush/base/tls";
import { isCalicoProtocol, type RejectCode, SYNC_PATH } from "@bulrush/proto";
import {
  type CompareResponse,
  type PeerState,
  type ReplicaCompareRequest,
  ROUTES,
  type ScopeView,
  type ServerLoad,
} from "@bulrush/proto/admin";
import {
  createHttpApp,
  type HttpApp,
  httpError,
  type LocalUserCheck,
  type NodeIdentity,
  requestListener,
  requireLocalUser,
  takeTurns,
} from "@bulrush/server-runtime";
import type { Logger } from "@bulrush/runtime";
import { awaitIdentity } from "./await-identity.ts";
import { type CertificateExpiry, clientCertificateExpiry, clientCertificateProblem } from "./client-identity.ts";
import type { RateLimitedLog } from "./rate-limited-log.ts";
import { remoteAddressOf } from "./peer-name.ts";
import type { ServerMetrics } from "./server-metrics.ts";
import { readTlsMaterial, serverContextOptions, type SyncTlsSettings } from "./tls-material.ts";
import { TlsReloader } from "./tls-reloader.ts";
import type { Transport } from "./transport.ts";
import { createWebsocketUpgrader } from "./websocket-transport.ts";

/** Why a client that has opened a WebSocket is not served. */
export interface Refusal {
  readonly code: RejectCode;
  readonly reason: string;
}

/** The data that a replica serves to its peers. `compare` returns undefined for another process or an unknown syncer type. */
export interface PeerViews {
  /** A brief state may omit the clients. */
  readonly state: (isBrief?: boolean) => PeerState;
  /** Returns undefined if the node is not connected to this replica. */
  readonly scope: (node: string) => ScopeView | undefined;
  readonly compare: (request: ReplicaCompareRequest) => Promise<CompareResponse> | undefined;
}

export interface SyncEndpointOptions {
  /** Mutual TLS settings, or undefined for plain HTTP. */
  readonly tls: SyncTlsSettings | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Rate-limited log for events that unauthenticated peers can cause. */
  readonly log: RateLimitedLog;
  readonly metrics: ServerMetrics;
  /**
   * Identifies a client's node from the Authorization header of its WebSocket upgrade request. The promise never
   * rejects. This option is undefined if node authentication is disabled.
   */
  readonly identifyNode?: ((authorization: string | undefined, address: string) => Promise<NodeIdentity>) | undefined;
  /** Restricts the users of a loopback port without TLS. */
  readonly checkLocalUser?: LocalUserCheck | undefined;
  /** Returns the value of `POD_REVISION_HEADER`, or undefined if replicas do not share revisions. */
  readonly podRevision?: () => bigint | undefined;
  /** Handles `/v1/load`. Undefined if rebalancing is disabled. */
  readonly load?: ((reserve: string | undefined) => ServerLoad) | undefined;
  /** Handles the routes for other replicas. The handlers must report local state only, so that requests cannot loop. */
  readonly peerViews?: PeerViews;
  /** Adds the routes that only the manager may call. */
  readonly addManagerRoutes?: (app: HttpApp) => void;
}

/** The owner of the connections that serve more than one request. */
interface KeepAlive {
  /** Asks to keep the connection of an authenticated replica open. Returns false if it must close after its request. */
  readonly keep: (peer: string) => boolean;
  /** Closes the kept connections, so that their certificates are verified again. */
  readonly closeAll: () => void;
}

interface Peer {
  readonly name: string;
  readonly certificate?: CertificateExpiry | undefined;
  /** Why the peer's certificate is not acceptable for a sync client. */
  readonly refusal: string | undefined;
  /**
   * True if the peer is another Typha replica: its certificate has the same identity as this server's. Always true
   * without TLS.
   */
  readonly isReplica: boolean;
  /** Whether the connection may serve further requests. Undefined before its first. */
  isKept?: boolean;
  /** Why the peer's HTTP request was refused. */
  requestProblem?: string;
  /** True if the peer sent Calico's sync protocol instead of HTTP. */
  isCalico?: boolean;
}

/** Size of a request's HTTP headers. A request with larger headers is rejected. */
const MAX_HEAD_BYTES = 8 * 1024;
/** The first byte of a TLS ClientHello (RFC 8446, section 5.1). */
const TLS_HANDSHAKE_RECORD = 22;

/**
 * The HTTP(S) server behind the sync port. It authenticates each connection and serves one request on it: the WebSocket
 * upgrade, `/v1/load`, or a route for replicas or the manager. Only a replica that has authenticated with TLS may send
 * further requests. `SyncListener` listens and enforces deadlines.
 *
 * Invariant: `#peers` holds a connection from the end of its TLS handshake until its upgrade.
 */
export class SyncEndpoint {
  /** Reloads the certificate files. Undefined without TLS. */
  readonly certificates: TlsReloader | undefined;
  readonly #options: SyncEndpointOptions;
  readonly #keepAlive: KeepAlive | undefined;
  readonly #server: Server;
  readonly #peers = new WeakMap<Socket, Peer>();

  /**
   * @param onUpgraded Also receives peers with a refused certificate or token, so that the reason can be sent to them.
   * @throws TyphaError TYPHA_TLS_FILE if the certificate files cannot be loaded.
   */
  constructor(
    options: SyncEndpointOptions,
    onUpgraded: (transport: Transport, refusal: Refusal | undefined) => void,
    keepAlive?: KeepAlive,
  ) {
    this.#options = options;
    this.#keepAlive = options.tls === undefined ? undefined : keepAlive;
    if (options.tls === undefined) {
      this.#server = createServer({ maxHeaderSize: MAX_HEAD_BYTES });
      this.#server.on("connection", (socket) => {
        this.#track(socket, { name: remoteAddressOf(socket), refusal: undefined, isReplica: true });
        socket.resume();
      });
    } else [this.#server, this.certificates] = this.#createHttpsServer(options.tls);

    const upgrade = createWebsocketUpgrader();
    const route = this.#createRoutes();
    // The listener enforces the deadline of every connection.
    this.#server.keepAliveTimeout = 0;
    this.#server.on("request", (request, response) => {
      const peer = this.#peers.get(request.socket);
      if (peer === undefined || peer.isKept === false) {
        response.writeHead(503).end();
        return;
      }
      peer.isKept ??= peer.isReplica && this.#keepAlive?.keep(peer.name) === true;
      if (!peer.isKept) response.setHeader("connection", "close");
      route(request, response);
    });
    this.#server.on("upgrade", (request, socket, head) => {
      const peer = must(this.#peers.get(request.socket), "the peer of an upgrade");
      const finish = ({ refusal, isTransient, ...identity }: NodeIdentity): void => {
        const client = { peer: peer.name, ...identity, certificate: peer.certificate };
        const podRevision = refusal === undefined ? options.podRevision?.() : undefined;
        const result = upgrade(request, socket, head, client, podRevision);
        if ("problem" in result) peer.requestProblem = result.problem;
        else {
          this.#peers.delete(request.socket);
          // A client avoids a replica that has refused its identity, but retries this code promptly.
          const code = isTransient === true ? "not-in-sync" : "identity";
          onUpgraded(result.transport, refusal === undefined ? undefined : { code, reason: refusal });
        }
      };
      const { checkLocalUser, identifyNode, clock } = options;
      const authenticate = (refusal: string | undefined): void => {
        if (refusal !== undefined || identifyNode === undefined) return finish({ refusal });
        const identify = (): Promise<NodeIdentity> =>
          identifyNode(request.headers.authorization, request.socket.remoteAddress ?? "");
        void awaitIdentity(identify, socket, clock).then(finish);
      };
      if (checkLocalUser === undefined) authenticate(peer.refusal);
      else void checkLocalUser(request.socket).then(authenticate);
    });
  }

  /** Takes over a paused TCP connection. */
  accept(socket: Socket): void {
    if (this.#options.tls === undefined) {
      this.#server.emit("connection", socket);
      return;
    }
    // A TLS error does not include the offending bytes, so look for a Calico client without TLS first.
    socket.once("data", (head: Buffer) => {
      if (isCalicoProtocol(head)) {
        this.#reportCalicoClient(remoteAddressOf(socket));
        socket.destroy();
        return;
      }
      void this.#startTls(socket, head);
    });
    socket.resume();
  }

  /** Starts the costly part of the handshake, unless the client has given up while it was in the listen queue. */
  async #startTls(socket: Socket, head: Buffer): Promise<void> {
    socket.pause();
    if (head[0] === TLS_HANDSHAKE_RECORD) {
      // The end of the stream is read in the next poll phase, which lies between these two iterations.
      await yieldToEventLoop();
      await yieldToEventLoop();
      if (!socket.readable) {
        socket.destroy();
        return;
      }
    }
    socket.unshift(head);
    this.#server.emit("connection", socket);
  }

  #createHttpsServer(settings: SyncTlsSettings): [Server, TlsReloader] {
    const { clock, logger, metrics } = this.#options;
    const material = readTlsMaterial(settings);
    const server = createHttpsServer({
      requestCert: true,
      // We check the client's certificate after the handshake, so that the client can be told why it is refused.
      rejectUnauthorized: false,
      // The listener has its own timeout. This one cannot be disabled, so it gets the longest delay that Node.js allows.
      handshakeTimeout: 2 ** 31 - 1,
      maxHeaderSize: MAX_HEAD_BYTES,
    });
    setServerTlsContext(server, serverContextOptions(material));
    const certificates = new TlsReloader({
      settings,
      material,
      clock,
      logger,
      onResult: (result) => metrics.certificates(result),
      onReloaded: (renewed) => {
        setServerTlsContext(server, serverContextOptions(renewed));
        this.#keepAlive?.closeAll();
      },
    });
    server.prependListener("tlsClientError", (error, socket) => this.#onTlsError(error, socket));
    server.prependListener("secureConnection", (socket) => {
      const { replicaRule } = certificates.material;
      this.#track(socket, {
        name: remoteAddressOf(socket),
        certificate: clientCertificateExpiry(socket),
        refusal: clientCertificateProblem(socket, settings.clientRule),
        isReplica: replicaRule !== undefined && clientCertificateProblem(socket, replicaRule) === undefined,
      });
    });
    return [server, certificates];
  }

  #createRoutes(): RequestListener {
    const { load, peerViews, addManagerRoutes, identifyNode, logger } = this.#options;
    const app = createHttpApp(logger);
    requireLocalUser(app, this.#options.checkLocalUser);
    takeTurns(app);
    app.route({
      ...ROUTES.load,
      handler: async ({ socket, query }, reply) => {
        const peer = this.#peers.get(socket);
        if (peer === undefined || (!peer.isReplica && peer.refusal !== undefined))
          return reply.code(403).send({ error: "A Typha or client certificate is required" });
        if (load === undefined) return reply.code(404).send({ error: "Rebalancing is disabled" });
        // Sync clients may read `/v1/load`, but only another Typha replica may reserve a connection slot.
        return load(peer.isReplica ? query.reserve : undefined);
      },
    });
    if (peerViews !== undefined) {
      const requireReplica = async ({ socket }: { readonly socket: Socket }): Promise<void> => {
        if (this.#peers.get(socket)?.isReplica !== true) throw httpError(403, "A Typha certificate is required");
      };
      app.route({
        ...ROUTES.peerState,
        onRequest: requireReplica,
        handler: ({ query }) => ({
          ...peerViews.state(Boolean(query.brief)),
          ...(query.brief && { clients: [], objects: [] }),
        }),
      });
      app.route({
        ...ROUTES.peerScope,
        onRequest: requireReplica,
        handler: async ({ query }, reply) =>
          peerViews.scope(query.node) ?? reply.code(404).send({ error: "The node is not connected" }),
      });
      app.route({
        ...ROUTES.peerCompare,
        onRequest: requireReplica,
        handler: async ({ body }, reply) =>
          peerViews.compare(body) ?? reply.code(404).send({ error: "Unknown process or syncer type" }),
      });
    }
    void app.register(async (routes: HttpApp) => {
      // The callers are those who may read the full stream. The body is read only after this hook has accepted one.
      routes.addHook("onRequest", async ({ socket, headers }) => {
        const peer = this.#peers.get(socket);
        if (peer === undefined || peer.refusal !== undefined) throw httpError(403, "A client certificate is required");
        const identity = await identifyNode?.(headers.authorization, socket.remoteAddress ?? "");
        if (identity !== undefined && identity.isManager !== true)
          throw httpError(
            identity.isTransient === true ? 503 : 403,
            identity.refusal ?? "A token of ManagerServiceAccount is required",
          );
      });
      addManagerRoutes?.(routes);
    });
    app.setNotFoundHandler(({ socket, url }, reply) => {
      const error = `Expected a WebSocket upgrade at ${SYNC_PATH}`;
      const peer = this.#peers.get(socket);
      if (peer !== undefined) peer.requestProblem = error;
      return reply
        .code(url === SYNC_PATH ? 426 : 404)
        .header("upgrade", "websocket")
        .send({ error });
    });
    return requestListener(app);
  }

  #track(socket: Socket, peer: Peer): void {
    this.#peers.set(socket, peer);
    // Node.js responds to a malformed HTTP request itself, then destroys the socket with the parser's error.
    socket.on("error", (error: NodeJS.ErrnoException & { readonly rawPacket?: Buffer }) => {
      if (error.code?.startsWith("HPE_") !== true) return;
      peer.requestProblem = error.message;
      peer.isCalico ||= error.rawPacket !== undefined && isCalicoProtocol(error.rawPacket);
    });
    socket.once("close", () => {
      if (this.#peers.has(socket)) this.#reportRefusal(peer);
    });
  }

  /**
   * Logs and counts a connection that closed without a WebSocket upgrade. Ignores port probes and requests in which
   * another replica asks for this Typha's load.
   */
  #reportRefusal({ name: peer, refusal, isReplica, requestProblem, isCalico }: Peer): void {
    const { log, metrics } = this.#options;
    // A different certificate would not help a Calico client, so report its protocol first.
    if (isCalico === true) this.#reportCalicoClient(peer);
    else if (refusal !== undefined && !isReplica) {
      metrics.rejected("identity");
      log.warn("Client certificate refused", { peer, code: "identity", reason: refusal });
    } else if (requestProblem !== undefined) {
      metrics.rejected("upgrade");
      log.warn("WebSocket upgrade refused", { peer, code: "upgrade", reason: requestProblem });
    }
  }

  #reportCalicoClient(peer: string): void {
    const { log, metrics } = this.#options;
    metrics.rejected("calico-protocol");
    log.warn("Rejected a client that speaks Calico's sync protocol", {
      peer,
      code: "calico-protocol",
      remedy: "Point Felix and confd on that host at Calico's Typha or directly at the datastore",
    });
  }

  #onTlsError(error: Error, socket: TLSSocket & { readonly _parent?: Socket }): void {
    const { logger, log, metrics } = this.#options;
    // After a failed TLS handshake, only the underlying TCP socket has the client's address. Node.js has no public
    // accessor for that socket.
    const peer = remoteAddressOf(socket._parent ?? socket);
    socket.destroy();
    // Log a connection reset only at debug level, because TCP health checks disconnect without sending anything.
    if (hasCode(error, "ECONNRESET")) logger.debug("Peer disconnected during the TLS handshake", { peer });
    else {
      metrics.rejected("tls");
      log.warn("TLS handshake failed", { peer, code: "tls", reason: error.message });
    }
  }
}
