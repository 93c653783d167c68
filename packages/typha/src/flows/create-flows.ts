import type { ServerResponse } from "node:http";
import { Readable } from "node:stream";
import type { FastifyReply } from "fastify";
import type { Clock } from "@bulrush/base";
import type { PeerFlowQuery } from "@bulrush/proto/admin";
import { type FlowQuery, type FlowRecord, recordLines } from "@bulrush/proto/flows";
import { type AccessReviewer, tenantOf, type UserInfo } from "@bulrush/server";
import { FairPool } from "@bulrush/service";
import type { Fleet } from "../fleet/fleet.ts";
import type { Pipeline } from "../pipeline/pipeline.ts";
import type { ClientSession } from "../server/client-session.ts";
import type { SyncTlsSettings } from "../server/tls-material.ts";
import { AgentFlows } from "./agent-flows.ts";
import { FleetFlows } from "./fleet-flows.ts";
import type { FlowAccess } from "./flow-access.ts";
import { FlowNames } from "./flow-names.ts";
import { queryAs } from "./tenant-view.ts";
import { createTurns, inTurns } from "./turns.ts";

/** Each response keeps its record in memory until it has been read. */
const MAX_RESPONSES = 32;
const STALLED_READER_MS = 30_000;

/** The handlers of the flow routes. */
export interface FlowRoutes {
  /** Sends what `user` may read, or everything if authentication is disabled and there is no user. */
  query(query: FlowQuery, user: UserInfo | undefined, reply: FastifyReply): Promise<void>;
  queryAgents(request: PeerFlowQuery, reply: FastifyReply): Promise<void>;
  nodes(): string[];
}

interface Components {
  readonly clock: Clock;
  readonly felix: Pipeline;
  readonly fleet: Fleet;
  readonly reviewer: AccessReviewer;
  readonly tls: SyncTlsSettings | undefined;
  /** Returns the secret with which all replicas sign the names of a node's pods. */
  readonly signingKey: () => Buffer | undefined;
  readonly sessions: () => readonly ClientSession[];
  readonly nodes: () => readonly string[] | undefined;
}

/** Connects Typha's part of the flow record. See docs/design/flows.md. */
export function createFlows(components: Components): { agents: AgentFlows; access: FlowAccess; routes: FlowRoutes } {
  const nextTurn = createTurns();
  const names = new FlowNames(components.felix, components.signingKey);
  const agents = new AgentFlows({ ...components, names, nextTurn });
  const fleet = new FleetFlows({ ...components, agents, nextTurn });
  const access: FlowAccess = {
    query: (query, options) => fleet.query(query, options),
    canRead: (user, namespace) => components.reviewer.canReadFlows(user, namespace),
  };
  const responses = new FairPool<ServerResponse>(MAX_RESPONSES);

  async function send(reply: FastifyReply, caller: string, parts: Iterable<string>): Promise<void> {
    const { raw } = reply;
    if (raw.destroyed) return;
    responses.add(tenantOf(caller), raw)?.destroy();
    raw.once("close", () => responses.delete(raw));
    raw.setTimeout(STALLED_READER_MS, () => raw.destroy());
    await reply.send(Readable.from(inTurns(parts, nextTurn)).map((slice: string[]) => slice.join("")));
  }

  const routes: FlowRoutes = {
    nodes: () => agents.nodes(),
    async query(query, user, reply) {
      const caller = user?.username ?? "";
      const record = await (user ? queryAs(user, query, access, nextTurn) : access.query(query, { caller }));
      await send(reply.type("application/json"), caller, jsonParts(record));
    },
    async queryAgents(request, reply) {
      const record = await fleet.queryAgents(request);
      await send(reply.type("application/x-ndjson"), request.caller, recordLines(record));
    },
  };
  return { agents, access, routes };
}

/** Yields the JSON of a record, one flow at a time. */
function* jsonParts({ flows, ...rest }: FlowRecord): Generator<string> {
  yield '{"flows":[';
  for (const [i, flow] of flows.entries()) yield (i === 0 ? "" : ",") + JSON.stringify(flow);
  yield `],${JSON.stringify(rest).slice(1)}`;
}
