import type { ServerResponse } from "node:http";
import type { FastifyReply, FastifyRequest } from "fastify";
import type { Clock } from "@bulrush/base";
import { FairPool, type HttpServerHandle, type Logger, serveHttp } from "@bulrush/runtime";
import type { UserInfo } from "./access-reviewer.ts";
import type { AdminAuthorizer } from "./admin-authorizer.ts";
import { createHttpApp, type HttpApp, httpError, requestListener, requireLocalUser, takeTurns } from "./http-app.ts";
import { isLoopback, type LocalUserCheck } from "./local-users.ts";

export interface AdminServerOptions {
  readonly host: string;
  /** Port to listen on, or 0 for any free port. */
  readonly port: number;
  readonly tls: Readonly<Record<"keyFile" | "certFile" | "caFile", string>> | undefined;
  /** Checks the bearer token of each request, and sets its `user` decorator. If absent, no token is required. */
  readonly authorizer?: AdminAuthorizer | undefined;
  /** Restricts the users of a loopback port that requires no token. */
  readonly checkLocalUser?: LocalUserCheck | undefined;
  /** The routes that need less than the admin permission, by URL pattern. */
  readonly openTo?: Readonly<Record<string, "anyone" | "users">>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Open admin API connections. Beyond this number, the address with the most loses its oldest. */
const MAX_CONNECTIONS = 1024;
const LOOPBACK_HOSTS: ReadonlySet<string> = new Set(["localhost", "127.0.0.1", "[::1]"]);

/**
 * Serves an API for administrators: plain HTTP on loopback, mutual TLS on any other address. Logs an error and returns
 * undefined if the address requires TLS and none is configured.
 */
export function serveAdmin(
  options: AdminServerOptions,
  addRoutes: (app: HttpApp) => void,
): HttpServerHandle | undefined {
  const { host, port, tls, clock, logger } = options;
  const isLocal = isLoopback(host);
  if (!isLocal && tls === undefined) {
    logger.error("Admin API disabled: configure TLS or set AdminHost to a loopback address", { host });
    return undefined;
  }
  const app = createHttpApp(logger);
  if (isLocal) preventDnsRebinding(app, host);
  app.decorateRequest("user", undefined);
  if (options.authorizer !== undefined) requireToken(app, options.authorizer, options);
  else if (isLocal) requireLocalUser(app, options.checkLocalUser);
  takeTurns(app);
  addRoutes(app);
  return serveHttp({
    name: "admin",
    host,
    port,
    tls: isLocal || tls === undefined ? undefined : { ...tls, clientAuth: "RequireAndVerifyClientCert" },
    maxConnections: MAX_CONNECTIONS,
    handler: requestListener(app),
    clock,
    logger,
  });
}

/** Returns a route hook that shares a number of simultaneous requests fairly between the users of `serveAdmin`. */
export function limitRequests(
  capacity: number,
  what: string,
): (request: FastifyRequest, reply: FastifyReply, proceed: () => void) => void {
  const pool = new FairPool<ServerResponse>(capacity);
  return (request: FastifyRequest, { raw }: FastifyReply, proceed: () => void): void => {
    const evicted = pool.offer(request.getDecorator<UserInfo | undefined>("user")?.username ?? request.ip, raw);
    if (evicted === raw) throw httpError(429, `Too many ${what}; try again`);
    evicted?.destroy();
    raw.once("close", () => pool.delete(raw));
    proceed();
  };
}

function preventDnsRebinding(app: HttpApp, boundHost: string): void {
  app.addHook("onRequest", async (request, reply) => {
    const host = request.host.replace(/:\d+$/, "");
    if (host !== boundHost && !LOOPBACK_HOSTS.has(host))
      await reply.code(403).send({ error: "The Host header must be localhost, 127.0.0.1 or [::1]" });
  });
}

function requireToken(app: HttpApp, authorizer: AdminAuthorizer, { openTo }: AdminServerOptions): void {
  app.addHook("onRequest", (request, reply, proceed) => {
    const audience = openTo?.[request.routeOptions.url ?? ""];
    if (audience === "anyone") {
      proceed();
      return;
    }
    const check = audience === "users" ? "authenticate" : "authorize";
    void authorizer[check](request.headers.authorization, request.ip).then((decision) => {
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
