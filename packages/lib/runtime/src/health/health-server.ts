import { type Reply, simpleRouter, textReply } from "../http/router.ts";
import { type HttpServerHandle, serveHttp, type TcpAddress } from "../http/server.ts";
import type { DaemonRuntime } from "../runtime.ts";

type HealthServerOptions = TcpAddress & Pick<DaemonRuntime, "health" | "clock" | "logger">;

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
