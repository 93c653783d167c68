import { existsSync } from "node:fs";
import type { ServerResponse } from "node:http";
import { isIPv4 } from "node:net";
import { resolve } from "node:path";
import type { Clock } from "@bulrush/base";
import {
  type CachesView,
  type ClientsView,
  type CompareRequest,
  type CompareResponse,
  forecastLimit,
  type PeerState,
  ROUTES,
  type StatusView,
} from "@bulrush/proto/admin";
import { type AdminAuthorizer, createHttpApp, type HttpApp, requestListener, type UserInfo } from "@bulrush/server";
import { FairPool, type HttpServerHandle, type Logger, serveHttp } from "@bulrush/service";
import type { Fleet } from "../fleet/fleet.ts";
import type { SyncTlsSettings } from "../server/tls-material.ts";
import { snapshotBody, type SnapshotView } from "./snapshot-body.ts";

/** The data behind the admin API. `compare` and `snapshot` return undefined for an unknown syncer type. */
export interface AdminViews {
  readonly status: () => StatusView;
  readonly clients: () => ClientsView;
  readonly caches: () => CachesView;
  readonly compare: (request: CompareRequest) => CompareResponse | undefined;
  readonly snapshot: (syncer: string) => SnapshotView | undefined;
}

export interface AdminApiOptions extends AdminViews {
  readonly state: () => PeerState;
  readonly fleet: Pick<Fleet, "state" | "view" | "clients">;
  readonly host: string;
  /** Port to listen on, or 0 for any free port. */
  readonly port: number;
  readonly tls: SyncTlsSettings | undefined;
  /** Checks the bearer token of every API request. If absent, no token is required. */
  readonly authorizer?: AdminAuthorizer | undefined;
  /** Directory of the built console, or empty for none. */
  readonly consoleDir: string;
  /** Idle time after which a snapshot download is aborted. Default: 30 seconds. */
  readonly stalledReaderMs?: number;
  readonly clock: Clock;
  readonly logger: Logger;
}

const MAX_CONNECTIONS = 1024;
/** Maximum number of concurrent snapshot downloads. Each download keeps its snapshot in memory. */
const MAX_SNAPSHOTS = 2;
/** Maximum body size of a compare request. It fits 10,000 KVs with the longest paths. */
const MAX_COMPARE_BYTES = 24 * 1024 * 1024;
const LOOPBACK_HOSTS: ReadonlySet<string> = new Set(["localhost", "127.0.0.1", "[::1]"]);
/** Routes of the console's static files. They hold no cluster data, and include the sign-in form. */
const PUBLIC_ROUTES: ReadonlySet<string | undefined> = new Set(["/", "/*"]);
const CONSOLE_HEADERS = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; worker-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  "x-content-type-options": "nosniff",
  "referrer-policy": "no-referrer",
  "cache-control": "no-cache",
};

/**
 * Serves the read-only admin API and the console: plain HTTP on loopback, mutual TLS on any other address. Logs an
 * error and returns undefined if the address requires TLS and none is configured.
 */
export function serveAdminApi(options: AdminApiOptions): HttpServerHandle | undefined {
  const { host, port, tls, clock, logger } = options;
  const isLoopback = host === "localhost" || host === "::1" || (isIPv4(host) && host.startsWith("127."));
  if (!isLoopback && tls === undefined) {
    logger.error("Admin API disabled: configure TLS or set AdminHost to a loopback address", { host });
    return undefined;
  }
  const app = createHttpApp(logger);
  if (isLoopback) preventDnsRebinding(app, host);
  app.decorateRequest("user", undefined);
  if (options.authorizer !== undefined) requireToken(app, options.authorizer);
  addJsonRoutes(app, options);
  addSnapshotRoute(app, options);
  addConsole(app, options);
  return serveHttp({
    name: "admin",
    host,
    port,
    tls: isLoopback || tls === undefined ? undefined : { ...tls, clientAuth: "RequireAndVerifyClientCert" },
    maxConnections: MAX_CONNECTIONS,
    handler: requestListener(app),
    clock,
    logger,
  });
}

function preventDnsRebinding(app: HttpApp, boundHost: string): void {
  app.addHook("onRequest", async (request, reply) => {
    const host = request.host.replace(/:\d+$/, "");
    if (host !== boundHost && !LOOPBACK_HOSTS.has(host))
      await reply.code(403).send({ error: "The Host header must be localhost, 127.0.0.1 or [::1]" });
  });
}

function requireToken(app: HttpApp, authorizer: AdminAuthorizer): void {
  app.addHook("onRequest", (request, reply, proceed) => {
    if (PUBLIC_ROUTES.has(request.routeOptions.url)) {
      proceed();
      return;
    }
    void authorizer.authorize(request.headers.authorization, request.ip).then((decision) => {
      // Skip the route handler if the client disconnected during authorization. The handler would miss the close event
      // and never release its resources.
      if (request.socket.destroyed) return;
      if ("user" in decision) {
        request.setDecorator("user", decision.user);
        proceed();
        return;
      }
      if (decision.status === 401) void reply.header("www-authenticate", authorizer.challenge);
      void reply.code(decision.status).send({ error: decision.error });
    });
  });
}

function addJsonRoutes(app: HttpApp, views: AdminApiOptions): void {
  app.route({ ...ROUTES.status, handler: views.status });
  app.route({ ...ROUTES.clients, handler: views.clients });
  app.route({ ...ROUTES.caches, handler: views.caches });
  app.route({ ...ROUTES.state, handler: views.state });
  app.route({ ...ROUTES.fleetState, handler: () => views.fleet.state() });
  app.route({ ...ROUTES.fleet, handler: () => views.fleet.view() });
  app.route({ ...ROUTES.fleetClients, handler: () => views.fleet.clients() });
  // The OpenAPI document is rarely requested, so its libraries are loaded on demand.
  app.route({ ...ROUTES.openApi, handler: async () => (await import("./open-api.ts")).openApiDocument() });
  app.route({ ...ROUTES.forecast, handler: ({ query }) => forecastLimit(query) });
  app.route({
    ...ROUTES.compare,
    bodyLimit: MAX_COMPARE_BYTES,
    handler: async ({ body }, reply) =>
      views.compare(body) ?? reply.code(404).send({ error: `Unknown syncer type ${body.syncer}` }),
  });
}

function addSnapshotRoute(app: HttpApp, { snapshot, stalledReaderMs = 30_000 }: AdminApiOptions): void {
  const downloads = new FairPool<ServerResponse>(MAX_SNAPSHOTS);
  app.route({
    ...ROUTES.snapshot,
    handler: (request, reply) => {
      const { params } = request;
      const evicted = downloads.offer(
        request.getDecorator<UserInfo | undefined>("user")?.username ?? request.ip,
        reply.raw,
      );
      if (evicted === reply.raw)
        return reply.code(503).header("retry-after", "5").send({ error: "Too many snapshot downloads; try again" });
      evicted?.destroy();
      reply.raw.once("close", () => downloads.delete(reply.raw));
      const view = snapshot(params.syncer);
      if (view === undefined) return reply.code(404).send({ error: `Unknown syncer type ${params.syncer}` });
      // Detect stalled downloads with the socket's idle timeout. It counts partial progress of a large write as
      // activity, so a slow reader is not disconnected.
      reply.raw.setTimeout(stalledReaderMs, () => reply.raw.destroy());
      return reply
        .type("application/octet-stream")
        .header("x-bulrush-epoch", view.epoch)
        .header("x-bulrush-sequence", view.sequence)
        .header("x-bulrush-keys", view.kvs.length)
        .send(snapshotBody(view));
    },
  });
}

function addConsole(app: HttpApp, { consoleDir, logger }: AdminApiOptions): void {
  if (consoleDir === "" || !existsSync(resolve(consoleDir, "index.html"))) {
    if (consoleDir !== "") logger.error("Console disabled: ConsoleDir has no index.html", { consoleDir });
    app.get("/", (_, reply) =>
      reply.code(404).send("Console not available. Set TYPHA_CONSOLEDIR to a built console.\n"),
    );
    return;
  }
  void app.register(import("@fastify/static"), {
    root: resolve(consoleDir),
    dotfiles: "ignore",
    cacheControl: false,
    setHeaders: (reply) => void reply.headers(CONSOLE_HEADERS),
  });
}
