import type { Clock } from "@bulrush/base";
import type { Rejection } from "@bulrush/calc";
import type { FlowText } from "@bulrush/verdict";
import type { DriftReport, HostReport, Resolution, ShadowReport, StandaloneReport } from "@bulrush/dataplane";
import {
  type HealthAggregator,
  type Logger,
  type Reply,
  type Routes,
  serveUnixSocket,
  simpleRouter,
  textReply,
} from "@bulrush/runtime";
import type { HostExplanation } from "../report/explain-on-host.ts";
import { type GraphOutput, graphReply } from "./graph-stream.ts";

/** A shadow report, or the reason why the agent cannot produce one yet. */
export type ShadowResult = ShadowReport | { readonly problem: string };

export interface AdminSocketOptions {
  readonly path: string;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly health: HealthAggregator;
  /** Compares the desired and actual kernel state. Returns undefined until the dataplane has started. */
  readonly inspect: () => Promise<DriftReport> | undefined;
  /** Returns the local endpoints and their status, or undefined until the dataplane has started. */
  readonly report: () => HostReport | undefined;
  /** Returns the state of a standalone host, or undefined for any other host. */
  readonly standalone: (withKeys: boolean) => StandaloneReport | undefined;
  /** Returns the calculation graph's output, or undefined until the dataplane has started. */
  readonly graph: () => GraphOutput | undefined;
  readonly rejected: () => readonly Rejection[];
  /** Evaluates a flow against local policy. Returns undefined until the dataplane has started. */
  readonly explain: (flow: FlowText, resolutions?: readonly Resolution[]) => HostExplanation | undefined;
  /** Returns the addresses that the local pods have resolved, or undefined until the dataplane has started. */
  readonly resolutions: () => Promise<readonly Resolution[]> | undefined;
  /** Pauses or resumes the node. Returns the reason if that failed. Absent if the agent programs no rules. */
  readonly setPaused?: (isPaused: boolean) => Promise<string | undefined>;
  /** Evaluates the agent's rules against current connections. Present only in shadow mode. */
  readonly shadow?: () => Promise<ShadowResult>;
}

/**
 * Serves the agent's admin API on a Unix socket and returns a function that closes it.
 *
 *     GET /api/v1/dns               the addresses that pods with domain name rules have resolved
 *     GET /api/v1/drift             differences between the desired and actual kernel state
 *     GET /api/v1/endpoints         local endpoints and their status
 *     GET /api/v1/explain?from=...  the verdict for a flow, given as `from`, `to`, `protocol`, `port` and so on
 *     GET /api/v1/graph             the calculation graph's state and then its changes, as JSON lines
 *     GET /api/v1/health            the components of the readiness and liveness probes
 *     GET /api/v1/rejected          policies that failed closed on this node, with the reasons
 *     GET /api/v1/shadow            connections that the agent would deny, in shadow mode
 *     GET /api/v1/standalone        the state of a standalone host, or null; `keys` adds what the agent has read
 *     POST /api/v1/pause            lets denied traffic pass, and responds once the kernel does so
 *     POST /api/v1/resume           the reverse
 */
export function serveAdminSocket(options: AdminSocketOptions): () => Promise<void> {
  const { clock, logger, path, shadow } = options;
  const notEnforcing = shadow && textReply(409, "The agent is in shadow mode and programs no rules\n");
  const setPaused = async (isPaused: boolean): Promise<Reply> => {
    if (options.setPaused === undefined) return textReply(409, "This agent programs no rules\n");
    const problem = await options.setPaused(isPaused);
    return problem === undefined ? jsonReply({ isPaused }) : textReply(409, `${problem}\n`);
  };
  const routes: Routes = {
    "/api/v1/dns": async () => notEnforcing ?? jsonReply(await options.resolutions()),
    "/api/v1/drift": async () => notEnforcing ?? jsonReply(await options.inspect()),
    "/api/v1/endpoints": () => jsonReply(options.report()),
    "/api/v1/explain": async (query) => {
      const flow = { from: "", to: "", protocol: "tcp", ...Object.fromEntries(query) };
      const result = options.explain(flow, await options.resolutions());
      if (result !== undefined && "problem" in result) return textReply(400, `${result.problem}\n`);
      return jsonReply(result?.verdict);
    },
    "/api/v1/graph": () => {
      const graph = options.graph();
      return graph === undefined ? jsonReply(undefined) : graphReply(graph, clock, logger);
    },
    "/api/v1/health": () => jsonReply({ components: options.health.rows() }),
    "/api/v1/rejected": () => jsonReply({ rejected: options.rejected() }),
    "/api/v1/shadow": async () => {
      if (shadow === undefined) return textReply(409, "The agent is not in shadow mode (FELIX_SHADOWMODE=true)\n");
      const result = await shadow();
      return "problem" in result ? textReply(503, `${result.problem}\n`) : jsonReply(result);
    },
    "/api/v1/standalone": (query) => jsonReply(options.standalone(query.has("keys")) ?? null),
    "POST /api/v1/pause": () => setPaused(true),
    "POST /api/v1/resume": () => setPaused(false),
  };
  const server = serveUnixSocket(path, { name: "admin", handler: simpleRouter(routes, logger), clock, logger });
  return () => server.close();
}

function jsonReply(report: object | null | undefined): Reply {
  if (report === undefined) return textReply(503, "The dataplane has not started\n");
  return { status: 200, contentType: "application/json", body: `${JSON.stringify(report)}\n` };
}
