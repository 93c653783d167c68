import { Readable } from "node:stream";
import type { Clock } from "@bulrush/base";
import type { FlowText } from "@bulrush/explain";
import type { DriftReport, HostReport, StagedConnections } from "@bulrush/dataplane";
import { type Logger, type Reply, type Routes, serveUnixSocket, simpleRouter, textReply } from "@bulrush/service";
import type { HostExplanation } from "../pipeline/live-dataplane.ts";
import type { FlowLine, FlowRing } from "./flow-ring.ts";

/** A follower who is this far behind misses lines, and is told how many. */
const MAX_BEHIND_BYTES = 1024 * 1024;

export interface AdminSocketOptions {
  readonly path: string;
  readonly clock: Clock;
  readonly logger: Logger;
  /** `undefined` while there is no dataplane. */
  readonly inspect: () => Promise<DriftReport> | undefined;
  /** `undefined` while there is no dataplane. */
  readonly report: () => HostReport | undefined;
  /** `undefined` while there is no dataplane. */
  readonly explain: (flow: FlowText) => HostExplanation | undefined;
  /** `undefined` while there is no dataplane. */
  readonly staged: () => Promise<StagedConnections> | undefined;
  /** `undefined` while the flow log is off. */
  readonly flows: () => FlowRing | undefined;
}

/**
 * Serves the agent's admin API on a Unix socket and returns a function that closes it.
 *
 *     GET /api/v1/drift             differences between the desired and actual kernel state
 *     GET /api/v1/endpoints         local endpoints and their status
 *     GET /api/v1/explain?from=...  the verdict for a flow, given as `from`, `to`, `protocol`, `port` and so on
 *     GET /api/v1/staged            connections whose verdict staged policies would change
 *     GET /api/v1/flows[?follow=1]  denied and logged flows as JSON lines; `follow` keeps streaming
 */
export function serveAdminSocket(options: AdminSocketOptions): () => Promise<void> {
  const { clock, logger, path } = options;
  const routes: Routes = {
    "/api/v1/drift": async () => jsonReply(await options.inspect()),
    "/api/v1/endpoints": () => jsonReply(options.report()),
    "/api/v1/explain": (query) => {
      const result = options.explain({ from: "", to: "", protocol: "tcp", ...Object.fromEntries(query) });
      if (result !== undefined && "problem" in result) return textReply(400, `${result.problem}\n`);
      return jsonReply(result?.verdict);
    },
    "/api/v1/staged": async () => jsonReply(await options.staged()),
    "/api/v1/flows": (query) => {
      const flows = options.flows();
      if (flows === undefined)
        return textReply(404, "The flow log is off: the setting FlowLogsLocalReporter switches it on\n");
      const body = query.has("follow") ? followFlows(flows) : textOf(flows.recent());
      return { status: 200, contentType: "application/x-ndjson", body };
    },
  };
  const server = serveUnixSocket(path, { name: "admin", handler: simpleRouter(routes, logger), clock, logger });
  return () => server.close();
}

function jsonReply(report: object | undefined): Reply {
  if (report === undefined) return textReply(503, "The dataplane has not started\n");
  return { status: 200, contentType: "application/json", body: `${JSON.stringify(report)}\n` };
}

function followFlows(flows: FlowRing): Readable {
  const stream = new Readable({ read() {} });
  stream.push(textOf(flows.recent()));
  let missed = 0;
  const unsubscribe = flows.follow((lines) => {
    if (stream.readableLength > MAX_BEHIND_BYTES) missed += lines.length;
    else {
      stream.push(textOf(missed > 0 ? [{ lost: missed }, ...lines] : lines));
      missed = 0;
    }
  });
  return stream.once("close", unsubscribe);
}

function textOf(lines: readonly FlowLine[]): string {
  return lines.map((line) => `${JSON.stringify(line)}\n`).join("");
}
