import type { ServerResponse } from "node:http";
import { Readable } from "node:stream";
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import type { FastifyReply } from "fastify";
import type { Clock } from "@bulrush/base";
import { ROUTES, TOKEN_HEADER } from "@bulrush/proto/admin";
import type { FlowQuery, FlowRecord } from "@bulrush/proto/flows";
import { type Auth, type HttpApp, httpError, tenantOf, type UserInfo } from "@bulrush/server";
import { FairPool } from "@bulrush/service";
import type { FlowRecorder } from "../record/create-record.ts";
import { queryAs } from "./tenant-view.ts";

/** Adds the routes that query the record. */
export type FlowRoutes = ReturnType<typeof flowRoutes>;

/** Each query keeps its answer in memory until the caller has read it. */
const MAX_QUERIES = 8;
const STALLED_READER_MS = 30_000;
const FLOWS_PER_CHUNK = 100;

export function flowRoutes(
  { authorizer, reviewer }: Auth,
  record: Pick<FlowRecorder, "query">,
  clock: Pick<Clock, "nowMs">,
) {
  const queries = new FairPool<ServerResponse>(MAX_QUERIES);

  /** Sends what `user` may read, or everything if authentication is disabled and there is no user. */
  async function answer(query: FlowQuery, user: UserInfo | undefined, reply: FastifyReply): Promise<void> {
    const { raw } = reply;
    const closed = new AbortController();
    const caller = tenantOf(user?.username ?? "");
    const read = (authorized: FlowQuery, readable?: ReadonlySet<string>): Promise<FlowRecord> => {
      const evicted = raw.destroyed ? raw : queries.offer(caller, raw);
      if (evicted === raw) throw httpError(429, "Too many flow queries are in progress; try again");
      evicted?.destroy();
      raw.once("close", () => queries.delete(raw)).once("close", () => closed.abort());
      return record.query(authorized, { readable, caller, signal: closed.signal });
    };
    const result = await (user ? queryAs(user, query, reviewer, read, clock.nowMs()) : read(query));
    raw.setTimeout(STALLED_READER_MS, () => raw.destroy());
    await reply.type("application/json").send(Readable.from(jsonChunks(result), { objectMode: false }));
  }

  return {
    /** The app must authenticate the user. */
    addToApi(app: HttpApp): void {
      app.route({
        ...ROUTES.flows,
        handler: (request, reply) => answer(request.body, request.getDecorator("user"), reply),
      });
    },
    /** Adds the route for the API server's Service proxy, which anyone can reach. It exists only if tokens are checked. */
    addForTenants(app: HttpApp): void {
      if (authorizer === undefined) return;
      app.decorateRequest("user", undefined);
      app.route({
        ...ROUTES.tenantFlows,
        onRequest: async (request) => {
          const decision = await authorizer.authenticateSigned(String(request.headers[TOKEN_HEADER]), request.ip);
          if ("error" in decision) throw httpError(decision.status, decision.error);
          request.setDecorator("user", decision.user);
        },
        handler: (request, reply) => answer(request.body, request.getDecorator<UserInfo>("user"), reply),
      });
    },
  };
}

/** Encodes a record in parts, so that a large one delays no upload. */
async function* jsonChunks({ flows, ...rest }: FlowRecord): AsyncGenerator<string> {
  yield '{"flows":[';
  for (let i = 0; i < flows.length; i += FLOWS_PER_CHUNK) {
    yield (i === 0 ? "" : ",") + JSON.stringify(flows.slice(i, i + FLOWS_PER_CHUNK)).slice(1, -1);
    await yieldToEventLoop();
  }
  yield `],${JSON.stringify(rest).slice(1)}`;
}
