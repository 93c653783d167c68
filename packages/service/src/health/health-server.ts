import type { Clock } from "@bulrush/base";
import { type Reply, simpleRouter, textReply } from "../http/router.ts";
import { type HttpServerHandle, serveHttp, type TcpAddress } from "../http/server.ts";
import type { Logger } from "../log/logger.ts";
import type { HealthAggregator } from "./aggregator.ts";

interface HealthServerOptions extends TcpAddress {
  readonly health: HealthAggregator;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Serves `/liveness` and `/readiness`: 200 or 503 with the table of reporters, or 204 if there are no reporters. */
export function serveHealth({ health, ...options }: HealthServerOptions): HttpServerHandle {
  const probe = (check: "live" | "ready"): Reply => {
    const summary = health.summary();
    if (!summary[check]) return textReply(503, summary.text);
    return textReply(summary.text === "" ? 204 : 200, summary.text);
  };
  const routes = { "/liveness": () => probe("live"), "/readiness": () => probe("ready") };
  return serveHttp({ ...options, name: "health", handler: simpleRouter(routes, options.logger) });
}
